/* Finds out which of an environment's numbers have a guest, apart from a job's own guests.
 *
 * A job takes a census before it places guests, before it commits, and before it has a lost guest
 * made again. Its guests are on their hosts' disks before the second one, so of two jobs that make
 * the same guest, at least one sees the other's.
 *
 * A survey finds the guests that exist, and then all hosts say which they are making. Any doubt
 * begins the census anew. */
#include "peer/daemon/provision/core_internal.h"

#include <stdio.h>
#include <string.h>

#include "peer/base/err.h"

#define DOUBT_MOST (30 * VI_SEC) /* by then the gossip says whether a silent host is dead */

void provision_census_reset(struct provision_job *j)
{
    memset(&j->census, 0, offsetof(struct provision_census, host));
    j->search = (struct provision_search_state){0};
}

static void doubt(vi_time now, struct provision_job *j, const char *who, const char *what)
{
    vi_time since = j->census.doubted ? j->census.doubted : now;

    provision_census_reset(j);
    j->census.doubted = since;
    j->census.again = now + VI_SEC;
    snprintf(j->why, sizeof j->why, "%.40s%s%s", who, who[0] ? " " : "", what);
}

static bool is_own(const struct provision_job *j, const struct vi_id *uuid)
{
    for (unsigned i = 0; i < j->n; i++)
        if (vi_id_equal(&j->item[i].uuid, uuid))
            return true;
    return false;
}

/* False: it isn't decided yet whether the guest stays. */
static bool count(vi_time now, struct provision_job *j, const struct vi_id *host,
                  const struct provision_listed *l)
{
    char name[HV_NAME_MAX];

    if (is_own(j, &l->uuid))
        return true;
    j->census.taken[l->number] = true;
    j->census.by[l->number].uuid = l->uuid;
    j->census.by[l->number].host = *host;
    if (l->state != GUEST_MAKING && l->state != GUEST_MADE && l->state != GUEST_DROPPING)
        return true;

    provision_node_name(j, l->number, name);
    doubt(now, j, name, "is being made or removed by another command; try again later");
    return false;
}

void provision_census_surveyed(vi_time now, struct provision_job *j,
                               const struct provision_survey *s)
{
    char name[HV_NAME_MAX];

    if (s->missing[0]) {
        doubt(now, j, "", s->missing);
        return;
    }

    for (const struct provision_found *g = s->guest; g < s->guest + s->n_guests; g++) {
        struct provision_listed l = {g->uuid, g->number, .state = GUEST_MOVING};

        if (g->in_transit) { /* its destination may have removed it */
            provision_node_name(j, g->number, name);
            doubt(now, j, name, "is migrating: see `violin handover list`");
            return;
        }
        (void)count(now, j, &g->host, &l);
    }
    j->census.surveyed = true;
}

void provision_census_answered(struct provision *m, vi_time now, struct provision_job *j,
                               struct provision_visit *v, int err, const struct provision_answer *a)
{
    const struct provision_census *c = &j->census;

    v->token = 0;
    if (err == VI_EFULL)
        return;
    /* Only this job has asked that domain for guests of a new environment, and they never run. */
    if (err && j->fresh && provision_has_given_up(m, j, &c->host[v->host])) {
        v->used = false;
        return;
    }
    /* VI_EAGAIN: its hypervisor hasn't answered since its start, so no guest has come lately. */
    if (err && (err != VI_EAGAIN || v->host < c->known)) {
        doubt(now, j, provision_host_name(m, &c->host[v->host]),
              "may have guests of it, and doesn't answer");
        return;
    }

    if (a->state != GUEST_NONE) {
        doubt(now, j, "", a->why);
        return;
    }

    for (unsigned i = 0; i < a->n; i++)
        if (!count(now, j, &c->host[v->host], &a->listed[i]))
            return;
    v->used = a->more && a->n && a->listed[a->n - 1].number >= v->from;
    if (v->used)
        v->from = a->listed[a->n - 1].number + 1;
}

static void visit(struct provision *m, vi_time now, struct provision_job *j,
                  struct provision_visit *v)
{
    const struct vi_id *host = &j->census.host[v->host];
    struct provision_question q = {PROVISION_ASK_LIST, j->id, .env = j->env, .head = true,
                                   .committed = j->fresh};

    while (v->used && vi_id_equal(host, &m->cfg.self)) {
        struct provision_answer a = {0};
        q.number = v->from;
        provision_list(m, now, &m->cfg.self, &q, &a);
        provision_census_answered(m, now, j, v, 0, &a);
    }

    q.number = v->from;
    if (v->used && !provision_ask(m, host, v->token = ++m->next_token, &q))
        v->token = 0;
}

/* True: all hosts have answered. */
static bool go_round(struct provision *m, vi_time now, struct provision_job *j)
{
    const struct provision_hooks *h = &m->cfg.hooks;
    struct provision_census *c = &j->census;
    bool waits = false;

    if (!c->n) {
        c->n = c->known = h->hosts(h->arg, &j->env, c->host, PROVISION_COUNTED);
        if (h->others)
            c->n += h->others(h->arg, &j->env, c->host + c->n, PROVISION_COUNTED - c->n);
    }

    for (struct provision_visit *v = c->visit; v < c->visit + PROVISION_AT_ONCE; v++) {
        if (!v->used && c->next < c->n)
            *v = (struct provision_visit){true, .host = c->next++};
        if (v->used && !v->token)
            visit(m, now, j, v);
        waits |= v->used;
    }
    return !waits && c->n && c->next == c->n;
}

int provision_census(struct provision *m, vi_time now, struct provision_job *j)
{
    const struct provision_hooks *h = &m->cfg.hooks;
    struct provision_census *c = &j->census;

    if (c->again > now)
        return now - c->doubted > DOUBT_MOST ? VI_ETIMEDOUT : VI_EAGAIN;
    if (!c->n && h->unsure && h->unsure(h->arg, &j->env, j->fresh, j->why, sizeof j->why)) {
        bool has_left_meanwhile =
            c->doubted || c->surveyed || c->is_complete || j->counted; /* it may be restarting */

        c->again = now + VI_SEC;
        if (!has_left_meanwhile)
            return VI_ESTATE;
        c->doubted = c->doubted ? c->doubted : now;
        return VI_EAGAIN;
    }

    /* No guest of a new environment has migrated. */
    if (!j->fresh && !c->surveyed) {
        provision_survey(m, now, j);
        return VI_EAGAIN;
    }

    if (!c->is_complete && !go_round(m, now, j))
        return VI_EAGAIN;

    c->is_complete = true;
    c->n = c->next = 0;
    j->why[0] = '\0';
    return 0;
}
