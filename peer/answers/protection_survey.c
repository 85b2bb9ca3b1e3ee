/* Asks hosts about their protected guests, page by page, and gathers the answers. */
#include "peer/answers/protection.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/err.h"

#define OTHERS_MOST 64   /* hosts that are asked beside those that take part */
#define AT_ONCE     6    /* questions of one survey, which leaves room for other calls */
#define GUESTS_MOST 4096 /* so that the result fits; a host with further ones counts as silent */
#define PAGES_MOST  1024 /* of one host */

struct protection_surveys *protection_surveys(struct daemon *d)
{
    if (!d->surveys)
        d->surveys = calloc(1, sizeof *d->surveys);
    return d->surveys;
}

/* Where a survey is in the table; for NULL, a free place. */
static struct protection_survey **place_of(struct daemon *d, const struct protection_survey *s)
{
    struct protection_surveys *all = protection_surveys(d);
    for (unsigned i = 0; all && i < PROTECTION_SURVEYS; i++)
        if (all->open[i] == s)
            return &all->open[i];
    return NULL;
}

static void survey_free(struct protection_survey *s)
{
    if (!s)
        return;
    free(s->host);
    free(s->guest);
    free(s);
}

void answers_protection_free(struct daemon *d)
{
    for (unsigned i = 0; d->surveys && i < PROTECTION_SURVEYS; i++)
        survey_free(d->surveys->open[i]);
    free(d->surveys);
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
    for (unsigned i = 0; i < s->n_guests; i++)
        if (vi_id_equal(&s->guest[i].is.guest, &g->is.guest)) {
            if (is_surer(g, &s->guest[i]))
                s->guest[i] = *g;
            return true;
        }
    if (s->n_guests == s->room) {
        unsigned room = s->room ? 2 * s->room : 16;
        struct protection_guest *more =
            room > GUESTS_MOST ? NULL : realloc(s->guest, room * sizeof *more);
        if (!more)
            return false;
        s->guest = more;
        s->room = room;
    }
    s->guest[s->n_guests++] = *g;
    return true;
}

/* Returns whether the next page should be asked for. */
static bool take_page(struct protection_host *h, const uint8_t *bytes, size_t len)
{
    struct protection_page p;
    if (protection_page_decode(&p, &h->after, bytes, len))
        return false;
    for (unsigned i = 0; i < p.n; i++) {
        if (!keep(h->survey, &p.guest[i]))
            return false;
        h->after = p.guest[i].is.guest;
    }
    h->is = p.host;
    memcpy(h->refusal, p.refusal, sizeof h->refusal);
    /* A refused order must not be given again with the next page. */
    if (p.more && !(h->survey->ask == PROTECTION_REHEARSE && p.refusal[0]))
        return ++h->pages < PAGES_MOST;
    h->reply = PROTECTION_ANSWERS;
    return false;
}

/* Adds what the host that told of the guest doesn't know. */
static void complete(struct daemon *d, struct protection_guest *g)
{
    uint8_t tag[POLICY_RULE_TAG];
    char uuid[VI_UUID_TEXT];
    const char *name;
    if (g->source == PROTECTION_UNAWARE)
        snprintf(g->is.missing, sizeof g->is.missing,
                 "its host hasn't heard of the protection yet");
    if (g->is.name[0])
        return;
    policy_rule_tag(&g->is.guest, tag);
    name = places_guest_name(d, tag);
    snprintf(g->is.name, sizeof g->is.name, "%s", name ? name : vi_uuid_format(&g->is.guest, uuid));
}

static int by_name(const void *a, const void *b)
{
    const struct protection_guest *x = a, *y = b;
    return strverscmp(x->is.name, y->is.name);
}

static void finish(struct protection_survey *s)
{
    for (unsigned i = 0; i < s->n_guests; i++)
        complete(s->d, &s->guest[i]);
    if (s->n_guests)
        qsort(s->guest, s->n_guests, sizeof *s->guest, by_name);
    if (vi_id_is_zero(&s->env) || envs_by_id(s->d, &s->env))
        s->done(s);
    else
        rpc_error(s->call, VI_ENOTFOUND, "the environment was removed meanwhile");
    *place_of(s->d, s) = NULL;
    survey_free(s);
}

/* ---- asking ---- */

static call_done on_answer;

static size_t question(const struct protection_host *h, uint8_t out[CALL_BODY_MAX])
{
    const struct protection_survey *s = h->survey;
    struct protection_question q = {.ask = s->ask, .env = s->env, .after = h->after, .id = s->id};
    return (size_t)protection_question_encode(&q, out, CALL_BODY_MAX);
}

static void ask(struct protection_host *h)
{
    struct daemon *d = h->survey->d;
    uint8_t q[CALL_BODY_MAX], page[CALL_BODY_MAX];
    struct gossip_member m;
    int n;
    if (!gossip_member_find(d->gossip, &h->id, &m))
        return;
    if (m.self) {
        do
            n = answers_protection_answer(d, &h->id, q, question(h, q), page);
        while (n > 0 && take_page(h, page, (size_t)n));
    } else if (m.state == GOSSIP_ALIVE && /* nobody wants to wait for a suspected one */
               !calls_ask(d->calls, daemon_now(), &h->id, CALL_PROTECTION, q, question(h, q),
                          on_answer, h))
        h->survey->under_way++;
}

static void go_on(struct protection_survey *s)
{
    while (s->next < s->n_hosts && s->under_way < AT_ONCE)
        ask(&s->host[s->next++]);
    if (!s->under_way)
        finish(s);
}

static void on_answer(void *arg, int err, const uint8_t *body, size_t len)
{
    struct protection_host *h = arg;
    h->survey->under_way--;
    if (err == VI_EUNSUPPORTED)
        h->reply = PROTECTION_OLDER;
    else if (!err && take_page(h, body, len))
        ask(h);
    go_on(h->survey);
}

static bool takes_part(const struct protection_survey *s, const struct vi_id *host)
{
    for (unsigned i = 0; i < envs_places(s->d); i++) {
        const struct env *e = envs_at(s->d, i);
        if ((vi_id_is_zero(&s->env) ? e->protection.on : vi_id_equal(&e->def.id, &s->env)) &&
            answers_env_has(e, host))
            return true;
    }
    return false;
}

static void choose_hosts(struct protection_survey *s, unsigned most)
{
    struct gossip_member m;
    unsigned others = 0;
    for (size_t pos = 0; s->n_hosts < most && gossip_member_next(s->d->gossip, &pos, &m);) {
        if ((m.state != GOSSIP_ALIVE && m.state != GOSSIP_SUSPECT) ||
            (!vi_id_is_zero(&s->only) && !vi_id_equal(&s->only, &m.id)))
            continue;
        if (takes_part(s, &m.id) || others++ < OTHERS_MOST)
            s->host[s->n_hosts++] = (struct protection_host){.survey = s, .id = m.id};
        else
            s->unasked++;
    }
}

bool protection_may_survey(struct daemon *d)
{
    return place_of(d, NULL) != NULL;
}

void protection_survey(const struct protection_survey *plan)
{
    struct protection_survey **place = place_of(plan->d, NULL), *s = malloc(sizeof *s);
    unsigned most = gossip_alive(plan->d->gossip);
    struct protection_host *hosts = calloc(most, sizeof *hosts);
    if (!place || !s || !hosts) {
        rpc_error(plan->call, VI_EFULL,
                  "too many such questions are under way; try again in a moment");
        free(hosts);
        free(s);
        return;
    }
    *place = s;
    *s = *plan;
    s->host = hosts;
    vi_rng_id(&s->d->rng, &s->id);
    choose_hosts(s, most);
    go_on(s);
}
