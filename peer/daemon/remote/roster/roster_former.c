/* The trails that this host leaves: where its former guests went. See roster.h. */
#include "peer/daemon/remote/internal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/daemon/apart/apart.h"
#include "peer/daemon/envmove/envmove.h"
#include "peer/daemon/federation/abroad.h"
#include "peer/daemon/federation/visitors.h"

/* By then all hosts know that the destination takes part, or that it is absent with guests. */
#define TRAIL_LASTS (10 * VI_MIN)
/* If a living host isn't seen to take part by then, it has done so only for a moment. */
#define SEEN_WITHIN (30 * VI_SEC)

static vi_time age_of(const struct kept_guest *g)
{
    return llabs(vi_clock_wall() - g->is.owner.at); /* the clock may have been set back */
}

static bool has_no_guests(struct daemon *d, const struct vi_id *host)
{
    return keyring_revoked(d->keyring, host) || sleep_sleeps(d, host);
}

/* Across domains, only hosts that take part can be asked. So there a trail ends when its
 * destination has come and gone. */
static bool may_still_host(struct daemon *d, struct kept_guest *g, const struct env *e)
{
    const struct vi_id *to = &g->is.owner.host;
    bool is_absent_member = net_is_listed(d, to) && !net_may_live(d, to);

    if (e && (envs_has_host(e, to) || abroad_has_host(d, e, to))) {
        g->watch.destination_seen = true;
        return true;
    }
    return is_absent_member || (!g->watch.destination_seen && age_of(g) < SEEN_WITHIN);
}

static bool has_trail(struct daemon *d, struct kept_guest *g, bool for_other_domain)
{
    const struct env *e = envs_by_id(d, &g->is.left.env);
    bool has_left_domain = !net_is_listed(d, &g->is.owner.host);

    if (keeper_owns(d->keeper, &g->is.uuid) || has_no_guests(d, &g->is.owner.host))
        return false;
    if (has_left_domain && !for_other_domain && !abroad_is_ours(d, e))
        return false; /* only its home follows a guest from one domain to another */
    if (handover_sends(d->handovers, &g->is.uuid))
        return true; /* it may be undecided for days */

    bool crosses_domains = for_other_domain || has_left_domain;
    return age_of(g) < TRAIL_LASTS && (!crosses_domains || may_still_host(d, g, e));
}

/* The record of a visitor that has left has NAME@DOMAIN. Returns out. */
static char *name_of(const struct kept_guest *g, char out[ROSTER_NAME])
{
    const char *name = g->watch.last_name[0] ? g->watch.last_name : g->is.name;

    _Static_assert(ROSTER_NAME >= sizeof g->is.name, "a name fits");
    snprintf(out, ROSTER_NAME, "%.*s", (int)strcspn(name, "@"), name);
    return out;
}

static struct roster_entry trail_of(const struct kept_guest *g)
{
    struct roster_entry e = {.id = g->is.uuid,
                             .env = g->is.left.env,
                             .epoch = g->is.owner.epoch,
                             .node = g->is.left.was_node ? (uint8_t)(g->is.left.number + 1) : 0,
                             .gone_to = g->is.owner.host};

    name_of(g, e.name);
    return e;
}

/* The record of a guest that was removed here no longer has its environment. */
static bool may_learn_outcome(struct daemon *d, const struct vi_id *home,
                              const struct roster_question *q, const struct kept_guest *g)
{
    return visit_from_home(d, home, envs_by_id(d, &q->env)) &&
           (g->is.origin == ORIGIN_UNKNOWN || vi_id_equal(&g->is.left.env, &q->env));
}

/* Who follows a trail asks for its guest's id. If the page has neither that guest nor a further
 * trail, all trails up to this epoch end here. */
static void add_outcome(struct daemon *d, const struct vi_id *home, const struct roster_question *q,
                        struct roster_page *p)
{
    struct vi_id id;
    const struct kept_guest *g = vi_id_parse(&id, q->name) ? NULL : keeper_find(d->keeper, &id);
    if (!g || !g->is.owner.known || (home && !may_learn_outcome(d, home, q, g)))
        return;

    struct roster_entry e = {.id = id, .epoch = g->is.owner.epoch, .gone_to = d->me.id};
    roster_page_add(p, &q->after, &e);
}

void roster_add_trails(struct daemon *d, const struct vi_id *home, const struct roster_question *q,
                       struct roster_page *p)
{
    struct kept_guest *g;
    char name[ROSTER_NAME];

    for (unsigned pos = 0; (g = keeper_next(d->keeper, &pos));) {
        const struct vi_id *env = &g->is.left.env;
        bool is_wanted = guest_has_left(&g->is) &&
                         roster_is_meant(q, name_of(g, name), &g->is.uuid) &&
                         (home ? roster_is_asked_for(d, home, q, envs_by_id(d, env))
                               : vi_id_is_zero(&q->env) || vi_id_equal(&q->env, env));

        if (is_wanted && has_trail(d, g, home != NULL)) {
            struct roster_entry e = trail_of(g);

            e.status = handover_sends(d->handovers, &e.id) ? STATUS_MIGRATING : STATUS_UNKNOWN;
            roster_page_add(p, &q->after, &e);
        }
    }
    add_outcome(d, home, q, p);
}

void roster_add_epoch(struct daemon *d, struct roster_entry *e)
{
    const struct kept_guest *g = keeper_find(d->keeper, &e->id);

    e->epoch = host_guest_epoch(d, &e->id);
    e->moves_with_env = envmove_would_take(d, &e->id);
    if (g && g->is.origin == ORIGIN_MADE && !apart_withholds(d, &e->id))
        e->node = (uint8_t)(g->is.number + 1);

    /* Until its domain is destroyed, a migration's source lists the guest that it has given away.
     */
    if (g && !keeper_owns(d->keeper, &e->id) && handover_sends(d->handovers, &e->id)) {
        e->gone_to = g->is.owner.host;
        e->node = trail_of(g).node;
    }
}
