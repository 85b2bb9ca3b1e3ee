/* Once after an upgrade, finds the weights and the memory that an earlier release has overwritten
 * without a note (trail.h), and tells the hypervisor that they are the guests' own. */
#include "peer/daemon/convert/convert.h"

#include <math.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/err.h"
#include "peer/base/log.h"
#include "peer/common/keeper/keeper.h"
#include "peer/daemon/convert/trail.h"
#include "peer/daemon/envs/envs.h"
#include "peer/daemon/host/host.h"

/* In the store: the lowest domain id that is still to be looked at. Lists are sorted by it. */
#define NEXT    "recall-from"
#define ALL     INT64_MAX
#define AT_ONCE 32 /* other requests to the agent shouldn't wait behind them */

/* A format that takes the guest's name twice. */
#define WEIGHT_LOST                                                                                \
    "an earlier release may have overwritten the CPU weight of %s, so it is reset: `xl "           \
    "sched-credit2 -d %s -w N` sets yours"

struct convert {
    int64_t from;       /* as NEXT */
    unsigned telling;   /* requests that are under way */
    vi_time told_at;    /* when the last of them has ended */
    vi_time figures_of; /* of the list that was looked at last */
};

struct recall {
    struct trail_host host;
    unsigned n;
    struct recalled {
        const struct hv_guest *g;
        struct trail weight, mib;
    } of[AT_ONCE];
};

static bool one_record(void *arg, uint64_t seq, vi_time wall, const void *record, size_t len)
{
    struct recall *r = arg;
    struct event ev;
    (void)wall;
    r->host.pruned = seq > 1;
    if (event_read(&ev, record, len))
        return true;

    r->host.reweighted |= trail_is_reweighting(&ev);
    for (struct recalled *c = r->of; c < r->of + r->n; c++)
        if (!strcmp(c->g->name, ev.subject))
            trail_follow(&c->weight, &c->mib, &ev);
    return true;
}

static void on_told(void *arg, int err, const char *detail)
{
    struct daemon *d = arg;
    if (err == VI_ECANCELED)
        return;

    d->convert->telling--;
    d->convert->told_at = daemon_now();
    host_look_again(d);
    if (err)
        vi_log(VI_LOG_WARN, "policy", "a guest's configured weight or memory stays lost: %s",
               detail);
}

static void tell(struct daemon *d, const struct hv_guest *g, enum hv_setting what, double value)
{
    struct hypervisor *h = host_hypervisor(d);
    if (h->ops->change && !h->ops->change(h, g->domid, &g->uuid, what, (uint64_t)value, on_told, d))
        d->convert->telling++;
}

static bool has_migrated(const struct daemon *d, const struct vi_id *guest)
{
    return host_guest_epoch(d, guest) > 1;
}

/* The weight in the record of a guest that was made here and never left; else 0. */
static uint32_t weight_as_made(const struct daemon *d, const struct hv_guest *g)
{
    const struct kept_guest *kept = keeper_kept(d->keeper, &g->uuid, ORIGIN_MADE);
    struct hv_description desc;
    return kept && !has_migrated(d, &g->uuid) && guest_described(&kept->is, &desc) ? desc.weight
                                                                                   : 0;
}

static void conclude(struct daemon *d, const struct trail_host *h, const struct recalled *c)
{
    const struct hv_guest *g = c->g;
    double weight = trail_weight(&c->weight, h, g->own_weight);
    double kb = 1024 * trail_mib(&c->mib, h, (double)g->own_kb / 1024);

    if (weight < 1) {
        tell(d, g, HV_SET_OWN_WEIGHT, weight_as_made(d, g));
        daemon_record(d, EVENT_OF_GUEST, g->name, WEIGHT_LOST, g->name, g->name);
    } else if (weight != g->own_weight) {
        tell(d, g, HV_SET_OWN_WEIGHT, fmin(weight, HV_WEIGHT_MAX));
    }
    if (kb != (double)g->own_kb)
        tell(d, g, HV_SET_OWN_MEMORY, fmin(kb, (double)g->max_kb));
}

/* The record of a guest that has migrated has the weight that the policy gave it then. */
static void reset_guests_that_are_off(struct daemon *d)
{
    struct hv_description desc;
    struct kept_guest *g;

    for (unsigned pos = 0; (g = keeper_next(d->keeper, &pos));) {
        if (host_guest(d, &g->is.uuid) || !host_owns(d, &g->is.uuid) ||
            !has_migrated(d, &g->is.uuid) || !guest_described(&g->is, &desc) ||
            desc.weight == HV_WEIGHT)
            continue;

        if (!keeper_change(d->keeper, g, &(struct guest_change){GUEST_WEIGH, .weight = HV_WEIGHT}))
            daemon_record(d, EVENT_OF_GUEST, g->is.name, WEIGHT_LOST, g->is.name, g->is.name);
    }
}

/* Returns the domain id with which to go on. */
static int64_t recall_from(struct daemon *d, int64_t from)
{
    const struct hv_guest *g = host_first(d);
    struct recall r = {.host.automatic = !strcmp(d->cfg.mode, "auto")};

    for (; g && r.n < AT_ONCE; g = host_next(d, g))
        if (g->domid >= from && envs_of_guest(d, g))
            r.of[r.n++] = (struct recalled){
                g, {.value = g->own_weight}, {.value = (double)g->target_kb / 1024}};
    if (store_history_back(d->store, one_record, &r))
        return from;

    for (unsigned i = 0; i < r.n; i++)
        conclude(d, &r.host, &r.of[i]);
    if (!from && r.host.reweighted)
        reset_guests_that_are_off(d);

    daemon_keep_number(d, NEXT, g ? g->domid : ALL);
    return g ? g->domid : ALL;
}

int convert_weights_open(struct daemon *d)
{
    if (!(d->convert = calloc(1, sizeof *d->convert)))
        return VI_ENOMEM;

    d->convert->from = store_number(d->store, NEXT, 0);
    if (d->convert->from == ALL)
        host_set_recalled(d);
    return 0;
}

/* Takes one step for each new list of guests. */
void convert_weights_turn(struct daemon *d)
{
    struct convert *c = d->convert;
    if (host_recalled(d) || !host_guests(d)->known || host_figures_of(d) == c->figures_of)
        return;

    c->figures_of = host_figures_of(d);
    if (c->from != ALL)
        c->from = recall_from(d, c->from);
    if (c->from == ALL && !c->telling && c->figures_of > c->told_at)
        host_set_recalled(d);
}
