/* Drains a host although its domain has no room: a guest that no other host of the domain takes
 * leaves with its whole environment for another domain, if that is allowed.
 *
 * This host only asks the domain's representative to begin the move (policy/envmove/envmove.h). It
 * asks for one environment at a time, and waits longer after each try. */
#include "peer/daemon/policy/internal.h"

#include <stdio.h>
#include <string.h>

#include "peer/base/err.h"

/* A host may have room again soon: summaries are some seconds old, and a host takes only a few
 * guests at a time. So nothing is done earlier. */
#define STUCK_FOR  (20 * VI_SEC)
#define AGAIN      VI_MIN /* between the first two tries; then twice as long each time */
#define AGAIN_MOST (10 * VI_MIN)

void policy_evacuate_anew(struct daemon *d)
{
    d->orders->evacuate = (struct evacuation){.wait = AGAIN};
}

/* Does no host of the domain take the guest, while its limit of downtime lets it migrate? */
static bool is_stuck(struct daemon *d, const struct hv_guest *g)
{
    bool stuck;
    if (!g->movable || host_has_snapshots(d, g->disks, g->n_disks) ||
        host_pinned(d, &g->uuid, g->name) ||
        guest_status(d->keeper, &g->uuid).state != STATUS_RUNNING)
        return false;
    (void)policy_drain_why(d->policy, daemon_now(), &g->uuid, &stuck);
    return stuck && !policy_drain_awaits_host(d->policy, &g->uuid) &&
           !policy_drain_spares(d->policy, daemon_now(), &g->uuid);
}

/* Is any guest of this host migrating? That may make the room for which another one waits. */
static bool some_leave(struct daemon *d)
{
    for (const struct hv_guest *g = host_first(d); g; g = host_next(d, g))
        if (host_is_moving(d, &g->uuid))
            return true;
    return false;
}

/* Adds up what the environment's guests on this host need. The representative counts those on other
 * hosts. */
static void needs_here(struct daemon *d, const struct env *e, uint64_t *kb, double *pct)
{
    *kb = 0;
    *pct = 0;
    for (const struct hv_guest *g = host_first(d); g; g = host_next(d, g)) {
        struct policy_needs needs = {.kb = g->current_kb};
        if (envs_of_guest(d, g) != e || hv_guest_stays(g) ||
            host_has_snapshots(d, g->disks, g->n_disks) || host_pinned(d, &g->uuid, g->name))
            continue;
        (void)policy_needs(d->policy, &g->uuid, &needs);
        *kb += needs.kb;
        *pct += needs.pct;
    }
}

static double rank_of(struct daemon *d, const char *domain, uint64_t kb, double pct)
{
    const struct federation_summary *s = &federation_find(d, domain)->view.summary;
    const struct place_domain is = {s->memory_free_mib * 1024, s->cpu_pct, s->cpu_used_pct};

    return place_rank_domain(&is, kb, pct);
}

/* Returns one of the domains that might take the environment: the best for an `nth` of 0, and then
 * each in turn. NULL: there is none, and why has the reason of the last one. */
static const char *domain_for(struct daemon *d, const struct env *e, unsigned nth, char *why,
                              size_t cap)
{
    const char *fit[ENV_ALLOWED + 1], *refused;
    char text[120];
    unsigned n = 0;
    uint64_t kb;
    double pct;
    needs_here(d, e, &kb, &pct);
    snprintf(why, cap, "its environment is not allowed in any other domain");
    for (unsigned i = 0; i <= e->def.n_allowed; i++) {
        const char *domain = i < e->def.n_allowed ? e->def.allowed[i] : e->def.home;
        if (!strcmp(domain, d->me.cert.domain))
            continue;
        refused = federation_refuses_env(d, e, domain, kb, pct, text, sizeof text);
        if (refused) {
            snprintf(why, cap, "%s doesn't take it either: %s", domain, refused);
            continue;
        }

        unsigned at = n++;
        for (; at > 0 && rank_of(d, fit[at - 1], kb, pct) < rank_of(d, domain, kb, pct); at--)
            fit[at] = fit[at - 1];
        fit[at] = domain;
    }
    return n ? fit[nth % n] : NULL;
}

bool policy_evacuate_word(struct daemon *d, const struct hv_guest *g, char *out, size_t cap)
{
    const struct env *e = envs_of_guest(d, g);
    char why[DRAINWORD_WHY];
    const char *domain = e ? domain_for(d, e, d->orders->evacuate.tries, why, sizeof why) : NULL;
    if (!e || host_has_snapshots(d, g->disks, g->n_disks))
        return false;
    if (!domain)
        snprintf(out, cap, "%.*s", (int)cap - 1, why);
    else if (d->orders->evacuate.last[0] && vi_id_equal(&d->orders->evacuate.env, &e->def.id))
        snprintf(out, cap, "%.*s", (int)cap - 1, d->orders->evacuate.last);
    else
        snprintf(out, cap, "%s is asked to take all of %s", domain, e->def.name);
    return true;
}

/* The representative has answered. How the move itself goes on is shown by `violin env moves`. */
static void on_ordered(struct daemon *d, const struct vi_id *env, int err)
{
    if (!vi_id_equal(env, &d->orders->evacuate.env))
        return;
    if (err == VI_EEXIST)
        err = 0; /* the environment is moving already */
    if (err)
        snprintf(d->orders->evacuate.last, sizeof d->orders->evacuate.last,
                 "the move of its environment could not be begun: %s", vi_strerror(err));
}

static void send_away(struct daemon *d, const struct env *e)
{
    char why[DRAINWORD_WHY];
    const char *domain = domain_for(d, e, d->orders->evacuate.tries, why, sizeof why);
    d->orders->evacuate.env = e->def.id;
    if (!domain)
        return;
    d->orders->evacuate.tries++;
    snprintf(d->orders->evacuate.last, sizeof d->orders->evacuate.last,
             "%s was asked to take all of %s (`violin explain env:%s`)", domain, e->def.name,
             e->def.name);
    daemon_record(d, EVENT_OF_DRAIN, d->me.name,
                  "no host of this domain has room, so the environment %s is to go to %s",
                  e->def.name, domain);
    envmove_order(d, &e->def.id, domain, on_ordered);
}

void policy_evacuate_turn(struct daemon *d, vi_time now)
{
    const struct env *e = NULL;
    unsigned skip = d->orders->evacuate.tries + d->orders->evacuate.skipped, stuck = 0, at = 0;
    for (const struct hv_guest *g = host_first(d); g; g = host_next(d, g))
        stuck += is_stuck(d, g);
    if (stuck == 0 || some_leave(d)) {
        d->orders->evacuate.stuck_since = 0;
        return;
    }
    if (!d->orders->evacuate.stuck_since)
        d->orders->evacuate.stuck_since = now;
    if (now - d->orders->evacuate.stuck_since < STUCK_FOR || now < d->orders->evacuate.at)
        return;
    /* Takes another guest each time, so that one that can't leave doesn't hold up the others. */
    for (const struct hv_guest *g = host_first(d); g; g = host_next(d, g))
        if (is_stuck(d, g) && at++ == skip % stuck)
            e = envs_of_guest(d, g);
    d->orders->evacuate.skipped++;
    d->orders->evacuate.at = now + d->orders->evacuate.wait;
    if (!e)
        return;
    skip = d->orders->evacuate.tries;
    send_away(d, e);
    if (d->orders->evacuate.tries == skip) {
        d->orders->evacuate.at = now + 5 * VI_SEC; /* no domain takes it: soon tries the next one */
        return;
    }
    d->orders->evacuate.skipped--;
    d->orders->evacuate.wait = vi_backoff_next(d->orders->evacuate.wait, AGAIN, AGAIN_MOST);
}
