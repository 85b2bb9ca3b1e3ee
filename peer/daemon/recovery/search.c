/* The home searches for rivals on the hosts that a receiver abroad doesn't know.
 *
 * The receiver may not be federated with a third domain that has the same guests. So each host
 * that it asks asks those hosts in turn, and answers for them. The representative also asks the
 * members that take no part in the environment. One that has a rival begins to take part, and is
 * then asked by the receiver itself. */
#include "peer/daemon/recovery/internal.h"

#include <stdlib.h>
#include <string.h>

#include "peer/daemon/federation/abroad.h"

#define SEARCH_EVERY (2 * VI_SEC)
#define NAMED_WITHIN (30 * VI_SEC) /* by a receiver that still has the guest */

struct sought {
    struct claim_guest is;
    vi_time named_at;
    bool was_searched;
    struct vi_id found_on; /* zero: no host has said that it has the guest */
};

/* For one environment and one receiver's domain. */
struct search {
    LIST_ENTRY(search) link;
    struct vi_id env;
    char domain[CLAIM_DOMAIN];
    vi_time next; /* VI_NEVER: a survey is under way, which has the first of `guest` */
    unsigned n;
    struct sought guest[HV_GUESTS_MAX];
};

static bool next_third_host(struct daemon *d, const struct env *e, const char *receivers,
                            unsigned *pos, struct abroad_host *out)
{
    while (abroad_next(d, e, pos, out))
        if (strcmp(out->domain, receivers) != 0 && envs_has_host(e, &out->id))
            return true;
    return false;
}

/* ---- a receiver's question ---- */

/* NULL: out of memory. */
static struct search *search_for(struct daemon *d, const struct claim_question *q)
{
    struct search *s;

    LIST_FOREACH (s, &d->recovery->searches, link)
        if (vi_id_equal(&s->env, &q->env) && !strcmp(s->domain, q->domain))
            return s;
    if (!(s = calloc(1, sizeof *s)))
        return NULL;

    s->env = q->env;
    memcpy(s->domain, q->domain, sizeof s->domain);
    LIST_INSERT_HEAD(&d->recovery->searches, s, link);
    return s;
}

/* NULL: there are too many. */
static const struct sought *name_guest(struct search *s, const struct claim_guest *is)
{
    struct sought *g = s->guest;

    while (g < s->guest + s->n && !vi_id_equal(&g->is.uuid, &is->uuid))
        g++;
    if (g == s->guest + HV_GUESTS_MAX)
        return NULL;

    if (g == s->guest + s->n)
        s->guest[s->n++] = (struct sought){.is = *is};
    g->named_at = daemon_now();
    return g;
}

int recovery_search(struct daemon *d, const struct env *e, const struct claim_question *q,
                    uint16_t *abroad)
{
    struct abroad_host unused;
    bool has_third_hosts = next_third_host(d, e, q->domain, &(unsigned){0}, &unused);
    bool is_known = true;

    if (!q->n || (!has_third_hosts && !federation_represents(d)))
        return 0;

    struct search *s = search_for(d, q);
    if (!s)
        return VI_ENOMEM;

    for (unsigned i = 0; i < q->n; i++) {
        const struct sought *g = name_guest(s, &q->guest[i]);

        if (g && envs_has_host(e, &g->found_on))
            *abroad |= (uint16_t)(1U << i);
        is_known &= !g || g->was_searched;
    }
    return is_known || !has_third_hosts ? 0 : VI_EAGAIN;
}

/* ---- the survey ---- */

/* A host that falls silent still has what it had. */
static void on_heard(struct rival_survey *survey, unsigned host, int err,
                     const struct claim_answer *a, const struct claim_guest *guests, unsigned n)
{
    const struct vi_id *id = &survey->host[host].id;
    struct search *s = survey->arg;

    if (err || survey->d->stopping || net_is_listed(survey->d, id))
        return;

    struct sought *page = s->guest + (guests - survey->guest);
    for (unsigned i = 0; i < n; i++)
        if (a->rivals & 1U << i)
            page[i].found_on = *id;
        else if (vi_id_equal(&page[i].found_on, id))
            page[i].found_on = (struct vi_id){0};
}

static void on_done(struct rival_survey *survey)
{
    struct search *s = survey->arg;

    for (unsigned i = 0; i < survey->n_guests; i++)
        s->guest[i].was_searched = true;
    s->next = daemon_now() + SEARCH_EVERY;
}

static void begin_survey(struct daemon *d, struct search *s, const struct env *e)
{
    struct rival_survey *survey = rivals_new(d, e);
    struct gossip_member m;
    struct abroad_host h;
    if (!survey)
        return;

    for (unsigned pos = 0; next_third_host(d, e, s->domain, &pos, &h);)
        rivals_add_host(survey, &h.id);
    for (size_t pos = 0; federation_represents(d) && gossip_member_next(d->gossip, &pos, &m);)
        if (member_may_live(&m) && !envs_has_host(e, &m.id))
            rivals_add_host(survey, &m.id);
    for (unsigned i = 0; i < s->n; i++)
        rivals_add_guest(survey, s->guest[i].is);

    survey->heard = on_heard;
    survey->done = on_done;
    survey->arg = s;
    s->next = VI_NEVER;
    rivals_begin(survey);
}

/* ---- the turn ---- */

static void forget_unnamed(struct search *s, vi_time now)
{
    unsigned n = 0;

    for (unsigned i = 0; i < s->n; i++)
        if (now - s->guest[i].named_at < NAMED_WITHIN)
            s->guest[n++] = s->guest[i];
    s->n = n;
}

void recovery_searches_turn(struct daemon *d, vi_time now)
{
    for (struct search *s = LIST_FIRST(&d->recovery->searches), *next; s; s = next) {
        next = LIST_NEXT(s, link);
        if (now < s->next)
            continue;

        const struct env *e = envs_by_id(d, &s->env);
        forget_unnamed(s, now);
        if (e && s->n) {
            begin_survey(d, s, e);
        } else {
            LIST_REMOVE(s, link);
            free(s);
        }
    }
}

void recovery_searches_free(struct daemon *d)
{
    for (struct search *s = LIST_FIRST(&d->recovery->searches), *next; s; s = next) {
        next = LIST_NEXT(s, link);
        free(s);
    }
}
