/* Asks several hosts for their rivals of some guests, page by page. */
#include "peer/daemon/recovery/internal.h"

#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "peer/base/array.h"

static unsigned next_page(const struct rival_survey *s, unsigned host)
{
    return MIN(s->n_guests - s->host[host].asked, CLAIM_PAGE);
}

static int ask(void *state, unsigned host, struct vi_id *to, uint8_t out[CALL_BODY_MAX])
{
    const struct rival_survey *s = state;
    struct claim_question q = s->question;

    q.n = next_page(s, host);
    memcpy(q.guest, s->guest + s->host[host].asked, q.n * sizeof *q.guest);
    *to = s->host[host].id;
    return encode_as(claim_question, &q, out, CALL_BODY_MAX);
}

static bool take(void *state, unsigned host, int err, const uint8_t *body, size_t len)
{
    struct rival_survey *s = state;
    const struct claim_guest *page = s->guest + s->host[host].asked;
    unsigned n = next_page(s, host);
    struct claim_answer a;

    if (!err)
        err = decode_as(claim_answer, &a, body, len);
    s->host[host].asked += err ? 0 : n;
    s->heard(s, host, err, err ? NULL : &a, page, n);
    return !err && next_page(s, host);
}

static void done(void *state)
{
    struct rival_survey *s = state;

    s->done(s);
}

static const struct gather_kind surveying = {.method = CALL_RECOVERY,
                                             .at_once = 16,
                                             .size = sizeof(struct rival_survey),
                                             .question = ask,
                                             .answer = take,
                                             .done = done};

struct rival_survey *rivals_new(struct daemon *d, const struct env *e)
{
    struct rival_survey *s = gather_new(d->gathers, &surveying);
    if (!s)
        return NULL;

    s->d = d;
    s->question.env = e->def.id;
    snprintf(s->question.domain, sizeof s->question.domain, "%s", d->me.cert.domain);
    return s;
}

void rivals_add_participants(struct rival_survey *s, const struct env *e, bool abroad_too)
{
    for (unsigned i = 0; i < e->n_participants; i++)
        if (abroad_too || net_is_listed(s->d, &e->participants[i]))
            rivals_add_host(s, &e->participants[i]);
}

void rivals_add_host(struct rival_survey *s, const struct vi_id *host)
{
    for (unsigned i = 0; i < s->n_hosts; i++)
        if (vi_id_equal(&s->host[i].id, host))
            return;
    if (s->n_hosts < ARRAY_SIZE(s->host) && !vi_id_is_zero(host) &&
        !vi_id_equal(host, &s->d->me.id))
        s->host[s->n_hosts++].id = *host;
}

void rivals_add_guest(struct rival_survey *s, struct claim_guest guest)
{
    if (s->n_guests < ARRAY_SIZE(s->guest))
        s->guest[s->n_guests++] = guest;
}

void rivals_begin(struct rival_survey *s)
{
    gather_begin(s, s->n_hosts);
}
