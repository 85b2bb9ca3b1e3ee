/* Once after an upgrade, finds the weights and the memory that an earlier release has overwritten
 * without a note (trail.h), and tells the hypervisor that they are the guests' own. */
#include "peer/policy/internal.h"

#include <math.h>
#include <string.h>

#include "peer/base/log.h"
#include "peer/policy/trail.h"

/* In the store: the lowest domain id that is still to be looked at. Lists are sorted by it. */
#define NEXT    "recall-from"
#define ALL     INT64_MAX
#define AT_ONCE 32 /* the agent takes 200 requests a second */

struct recall {
    bool reweighted; /* this host has changed weights */
    bool pruned;     /* the history has lost its beginning */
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
    r->pruned = seq > 1;
    if (event_read(&ev, record, len))
        return true;

    r->reweighted |= trail_is_reweighting(&ev);
    for (struct recalled *c = r->of; c < r->of + r->n; c++)
        if (!strcmp(c->g->name, ev.subject))
            trail_follow(&c->weight, &c->mib, &ev);
    return true;
}

static void on_told(void *arg, int err, const char *detail)
{
    (void)arg;
    if (err)
        vi_log(VI_LOG_WARN, "policy", "a guest's configured weight or memory stays lost: %s",
               detail);
}

static void tell(struct daemon *d, const struct hv_guest *g, enum hv_setting what, double value)
{
    struct hypervisor *h = host_hypervisor(d);
    if (h->ops->change)
        (void)h->ops->change(h, g->domid, &g->uuid, what, (uint64_t)value, on_told, NULL);
    host_look_again(d);
}

static void conclude(struct daemon *d, const struct recall *r, const struct recalled *c)
{
    const struct hv_guest *g = c->g;
    if (r->reweighted &&
        (c->weight.state == TRAIL_ARRIVED || (c->weight.state == TRAIL_OPEN && r->pruned))) {
        tell(d, g, HV_SET_OWN_WEIGHT, 0);
        daemon_record(d, EVENT_OF_GUEST, g->name, HOST_WEIGHT_LOST, g->name, g->name);
    } else if (c->weight.value != g->own_weight) {
        tell(d, g, HV_SET_OWN_WEIGHT, fmin(c->weight.value, HV_WEIGHT_MAX));
    }

    /* Only the first release kept no note of a guest's memory. */
    if (g->own_kb == g->target_kb && c->mib.value * 1024 > (double)g->own_kb)
        tell(d, g, HV_SET_OWN_MEMORY, fmin(c->mib.value * 1024, (double)g->max_kb));
}

void policy_recall(struct daemon *d)
{
    if (d->orders->recalled || !host_guests(d)->known)
        return;

    int64_t from = store_number(d->store, NEXT, 0);
    const struct hv_guest *g = host_first(d);
    struct recall r = {0};
    for (; g && r.n < AT_ONCE; g = host_next(d, g))
        if (g->domid >= from && envs_of_guest(d, g))
            r.of[r.n++] =
                (struct recalled){g, {.value = g->own_weight}, {.value = (double)g->own_kb / 1024}};
    if (r.n && store_history_back(d->store, one_record, &r))
        return;

    for (unsigned i = 0; i < r.n; i++)
        conclude(d, &r, &r.of[i]);
    d->orders->recalled = !g;
    if (from != ALL)
        daemon_keep_number(d, NEXT, g ? g->domid : ALL);
}
