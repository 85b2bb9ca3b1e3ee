/* Asks hosts about their protected guests, page by page, and gathers the answers. */
#include "peer/daemon/answers/protection/protection.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/err.h"
#include "peer/base/index/lists.h"

#define OTHERS_MOST 64   /* hosts that are asked beside those that take part */
#define GUESTS_MOST 4096 /* so that the result fits; a host with further ones counts as silent */
#define PAGES_MOST  1024 /* of one host */

struct protection_surveys *protection_surveys(struct daemon *d)
{
    if (!d->surveys)
        d->surveys = calloc(1, sizeof *d->surveys);
    return d->surveys;
}

static void survey_free(void *state)
{
    struct protection_survey *s = state;
    free(s->host);
    free(s->guest);
}

/* ---- gathering ---- */

/* Several hosts tell of a guest while it migrates or is taken over. */
static bool is_surer(const struct protection_guest *a, const struct protection_guest *b)
{
    return a->source != b->source ? a->source < b->source : a->running && !b->running;
}

/* False: there is no room for it. */
static bool keep(struct protection_survey *s, const struct protection_guest *g)
{
    const struct env *e = envs_by_id(s->d, &g->is.env);
    if (!e || (g->source != PROTECTION_OWNED && !e->protection.on))
        return true;
    if (s->wanted.on && !env_protects(&s->wanted, &g->is.guest, g->is.name))
        return true;

    for (unsigned i = 0; i < s->n_guests; i++)
        if (vi_id_equal(&s->guest[i].is.guest, &g->is.guest)) {
            if (is_surer(g, &s->guest[i]))
                s->guest[i] = *g;
            else if (!s->guest[i].is.name[0]) /* of its witnesses, only a standby knows it */
                memcpy(s->guest[i].is.name, g->is.name, sizeof g->is.name);
            return true;
        }

    struct protection_guest *all = vi_grown(s->guest, s->n_guests, sizeof *all, GUESTS_MOST);
    if (!all)
        return false;
    s->guest = all;
    s->guest[s->n_guests++] = *g;
    return true;
}

static bool take_page(void *state, unsigned host, int err, const uint8_t *bytes, size_t len)
{
    struct protection_survey *s = state;
    struct protection_host *h = &s->host[host];
    struct protection_page p;
    if (err || protection_page_decode(&p, &h->after, bytes, len))
        return false;

    for (unsigned i = 0; i < p.n; i++) {
        if (!keep(s, &p.guest[i]))
            return false;
        h->after = p.guest[i].is.guest;
    }
    h->is = p.host;
    h->shared = p.shared;
    memcpy(h->refusal, p.refusal, sizeof h->refusal);
    /* A refused order must not be given again with the next page. */
    if (p.more && !(s->ask == PROTECTION_REHEARSE && p.refusal[0]))
        return ++h->pages < PAGES_MOST;
    h->reply = PROTECTION_ANSWERS;
    return false;
}

/* Adds what the host that told of the guest doesn't know. */
static void complete(struct daemon *d, struct protection_guest *g)
{
    uint8_t tag[POLICY_RULE_TAG];
    const char *name;
    if (g->source == PROTECTION_UNAWARE)
        snprintf(g->is.missing, sizeof g->is.missing,
                 "its host hasn't heard of the protection yet");
    if (!g->is.name[0])
        snprintf(g->is.name, sizeof g->is.name, "%s", protect_guest_name(d, &g->is.guest));
    if (g->is.name[0])
        return;
    policy_rule_tag(&g->is.guest, tag);
    name = places_guest_name(d, tag);
    snprintf(g->is.name, sizeof g->is.name, "%s", name ? name : UUID_TEXT_OF(&g->is.guest));
}

static int by_name(const void *a, const void *b)
{
    const struct protection_guest *x = a, *y = b;
    return strverscmp(x->is.name, y->is.name);
}

/* Its host may not have heard of the choice yet, or still has to tell the witnesses. */
static void note_ending(struct protection_guest *g)
{
    g->is.holds = false;
    snprintf(g->is.missing, sizeof g->is.missing, "it is left out, and its protection is ending");
}

static void set_left_out_aside(struct protection_survey *s)
{
    for (unsigned i = s->n_guests; i-- > 0;) {
        struct protection_guest *g = &s->guest[i];
        const struct env *e = envs_by_id(s->d, &g->is.env);
        if (!e || choice_covers(&e->protection.chosen, &g->is.guest, g->is.name))
            continue;

        if (g->source == PROTECTION_OWNED) {
            note_ending(g);
        } else if (g->source == PROTECTION_UNAWARE) {
            const struct protection_guest left_out = *g;

            memmove(g, g + 1, (--s->n_guests - i) * sizeof *g);
            s->guest[s->n_guests] = left_out;
            s->n_left_out++;
        }
    }
}

static void finish(void *state)
{
    struct protection_survey *s = state;
    for (unsigned i = 0; i < s->n_guests; i++)
        complete(s->d, &s->guest[i]);
    if (s->n_guests)
        qsort(s->guest, s->n_guests, sizeof *s->guest, by_name);
    if (s->ask == PROTECTION_SHOW)
        set_left_out_aside(s);

    if (vi_id_is_zero(&s->env) || envs_by_id(s->d, &s->env))
        s->done(s);
    else
        rpc_error(s->call, VI_ENOTFOUND, "the environment was removed meanwhile");
}

/* ---- asking ---- */

static int page_question(const struct protection_survey *s, unsigned host, uint8_t *out)
{
    struct protection_question q = {
        .ask = s->ask, .env = s->env, .after = s->host[host].after, .id = s->id};
    return encode_as(protection_question, &q, out, CALL_BODY_MAX);
}

static void take_own_pages(struct protection_survey *s, unsigned host)
{
    uint8_t q[CALL_BODY_MAX], page[CALL_BODY_MAX];
    int n;
    do
        n = answers_protection_answer(s->d, &s->d->me.id, q, (size_t)page_question(s, host, q),
                                      page);
    while (n > 0 && take_page(s, host, 0, page, (size_t)n));
}

static int ask_for_page(void *state, unsigned host, struct vi_id *to, uint8_t out[CALL_BODY_MAX])
{
    struct protection_survey *s = state;
    struct gossip_member m;
    *to = s->host[host].id;
    if (!gossip_member_find(s->d->gossip, to, &m))
        return GATHER_SKIP;
    if (m.self)
        take_own_pages(s, host);

    /* nobody wants to wait for a suspected one */
    return m.self || m.state != GOSSIP_ALIVE ? GATHER_SKIP : page_question(s, host, out);
}

static const struct gather_kind survey_gathering = {.method = CALL_PROTECTION,
                                                    .at_once = 6,
                                                    .open_max = 6,
                                                    .size = sizeof(struct protection_survey),
                                                    .question = ask_for_page,
                                                    .answer = take_page,
                                                    .done = finish,
                                                    .release = survey_free};

static bool takes_part(const struct protection_survey *s, const struct vi_id *host)
{
    for (const struct env *e = envs_first(s->d); e; e = envs_next(s->d, e))
        if ((vi_id_is_zero(&s->env) ? e->protection.on : vi_id_equal(&e->def.id, &s->env)) &&
            envs_has_host(e, host))
            return true;
    return false;
}

static void choose_hosts(struct protection_survey *s, unsigned most)
{
    struct gossip_member m;
    unsigned others = 0;
    for (size_t pos = 0; s->n_hosts < most && gossip_member_next(s->d->gossip, &pos, &m);) {
        if (!member_may_live(&m) || (!vi_id_is_zero(&s->only) && !vi_id_equal(&s->only, &m.id)))
            continue;
        if (takes_part(s, &m.id) || others++ < OTHERS_MOST)
            s->host[s->n_hosts++] = (struct protection_host){.id = m.id};
        else
            s->unasked++;
    }
}

bool protection_may_survey(struct daemon *d)
{
    return gather_has_room(d->gathers, &survey_gathering);
}

void protection_survey(const struct protection_survey *plan)
{
    unsigned most = gossip_alive(plan->d->gossip);
    struct protection_host *hosts = calloc(most, sizeof *hosts);
    struct protection_survey *s = hosts ? gather_new(plan->d->gathers, &survey_gathering) : NULL;
    if (!s) {
        rpc_busy(plan->call);
        free(hosts);
        return;
    }

    *s = *plan;
    s->host = hosts;
    vi_rng_id(&s->d->rng, &s->id);
    choose_hosts(s, most);
    gather_begin(s, s->n_hosts);
}
