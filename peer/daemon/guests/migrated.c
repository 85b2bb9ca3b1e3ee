/* Follows the guests that an operator made and Violin has migrated, which he may still change or
 * end with `xl`.
 *
 * A guest that is here is described, so that it can be started again after a reboot of this host.
 * If somebody else ends it for good, it stays off until an operator starts or forgets it. One that
 * has left its environment is left to xendomains, and its record only serves `violin guest file`.
 */
#include "peer/daemon/guests/internal.h"

#include <stdlib.h>
#include <string.h>

#include "peer/base/err.h"
#include "peer/base/log.h"
#include "peer/daemon/shared/shared.h"

/* Not zero, which would mean that a guest without a card has no description. */
static const struct vi_id no_environment = {.b[VI_ID_SIZE - 1] = 1};

/* ---- what a guest is started from ---- */

/* A hash of its domain, and of what an operator may change about that. */
static uint64_t devices_of(const struct hv_guest *g)
{
    struct vi_id all;
    vi_id_hash(&all, g->name, g->disks, g->n_disks * sizeof *g->disks, g->vifs,
               g->n_vifs * sizeof *g->vifs);
    return vi_bucket(&all, sizeof all) + g->domid + (g->max_kb << 8) +
           ((uint64_t)g->own_weight << 32);
}

struct describing {
    struct daemon *d;
    struct vi_id guest;
};

/* After an error, what was known before still counts. */
static int take(struct daemon *d, struct kept_guest *g, const struct hv_description *desc,
                const char **why)
{
    struct hv_description full = *desc;
    uint8_t b[HV_DESCRIPTION_MAX];
    int n;
    g->watch.ends_at_crash = desc->on_crash == HV_ACT_DESTROY;
    /* Its present memory may be too little to boot with. */
    if (desc->boot_kb)
        full.target_kb = desc->boot_kb;
    n = handover_describe(d, &g->is.uuid, &full, b, sizeof b, why);
    if (n < 0)
        return n;

    *why = "its record can't be written";
    return hv_description_decode(&full, b, (size_t)n) ? VI_EPROTO
                                                      : keeper_describe(d->keeper, g, &full);
}

/* Soon at first: the agent may only have been restarted. */
static void describe_later(struct kept_guest *g, vi_time now)
{
    g->watch.describe_again = now + vi_backoff(g->watch.failures++, 2 * VI_SEC, 5 * VI_MIN);
}

static void on_described(void *arg, int err, const char *detail, const struct hv_description *desc)
{
    struct describing q = *(struct describing *)arg;
    struct kept_guest *g = keeper_find(q.d->keeper, &q.guest);
    free(arg);
    if (g)
        g->watch.describing = false;
    if (!(g = keeper_kept(q.d->keeper, &q.guest, ORIGIN_MIGRATED)))
        return;

    if (err || take(q.d, g, desc, &detail)) {
        g->watch.devices = 0;
        describe_later(g, daemon_now());
        vi_log(VI_LOG_INFO, "power", "%s isn't started again after a reboot as it is now: %s",
               g->is.name, detail);
    } else {
        g->watch.failures = 0;
    }
}

static void describe(struct daemon *d, vi_time now, struct kept_guest *g,
                     const struct hv_guest *have)
{
    struct hypervisor *h = host_hypervisor(d);
    struct describing *q;
    if (g->watch.describing || now < g->watch.describe_again || !(q = malloc(sizeof *q)))
        return;

    *q = (struct describing){d, g->is.uuid};
    if (h->ops->describe(h, have->domid, &have->uuid, on_described, q)) {
        free(q);
        describe_later(g, now);
        return;
    }
    g->watch.describing = true;
    g->watch.devices = devices_of(have);
}

/* ---- a new list ---- */

/* The operator has started the guest here again, so it is his. */
static void forget_named(struct daemon *d, const struct hv_guest *have)
{
    struct kept_guest *g;
    unsigned pos = 0;
    while ((g = keeper_next(d->keeper, &pos)))
        if (g->is.origin == ORIGIN_MIGRATED && !g->busy && !strcmp(g->is.name, have->name) &&
            !vi_id_equal(&g->is.uuid, &have->uuid) && !host_guest(d, &g->is.uuid))
            (void)keeper_forget(d->keeper, g);
}

/* Its record; a new one if this host only knew that it owns the guest. */
static struct kept_guest *record_of(struct daemon *d, const struct hv_guest *have)
{
    struct guest_record r = {.uuid = have->uuid, .origin = ORIGIN_MIGRATED};
    memcpy(r.name, have->name, sizeof r.name);
    if (!keeper_kept(d->keeper, &have->uuid, ORIGIN_MIGRATED))
        (void)keeper_arrived(d->keeper, vi_clock_wall(), &r, true);
    return keeper_kept(d->keeper, &have->uuid, ORIGIN_MIGRATED);
}

static void seen(struct daemon *d, vi_time now, const struct hv_guest *have)
{
    struct kept_guest *g;
    if (!host_owns(d, &have->uuid) || host_is_moving(d, &have->uuid) ||
        keeper_kept(d->keeper, &have->uuid, ORIGIN_MADE))
        return;
    if (!guests_is_ours(d, &have->uuid)) {
        forget_named(d, have);
        return;
    }

    g = record_of(d, have);
    if (!g)
        return;
    g->watch.missing = 0;
    g->watch.moves_off = false;
    if (d->guests->host_shuts_down && g->is.len)
        return; /* it may have been asked to power off, and shall start again */

    if (g->watch.stopped && guest_status(d->keeper, &have->uuid).view.stops)
        return; /* it is wanted to run again only if it ignores the request */

    g->watch.stopped = false;
    if (!g->starting)
        (void)keeper_seen_running(d->keeper, g);
    if (g->watch.devices != devices_of(have) || guests_is_let_go(d, g))
        describe(d, now, g, have);
}

bool guests_is_let_go(struct daemon *d, const struct kept_guest *g)
{
    return g->is.origin == ORIGIN_MIGRATED && g->is.want != WANT_NOTHING && g->is.len &&
           !envs_by_id(d, &g->is.env);
}

/* Its environment may go on without this host's bridge, so the record must say that it has left. */
static void seen_outside(struct daemon *d, const struct hv_guest *have)
{
    struct kept_guest *g = keeper_kept(d->keeper, &have->uuid, ORIGIN_MIGRATED);
    struct hv_description desc;
    forget_named(d, have);
    if (!g || have->unread || d->guests->host_shuts_down || host_is_moving(d, &have->uuid) ||
        vi_id_equal(&g->is.env, &no_environment) || !guest_described(&g->is, &desc) ||
        desc.n_vifs != have->n_vifs)
        return;

    desc.vifs[0].environment = no_environment;
    if (!keeper_describe(d->keeper, g, &desc))
        daemon_record(d, EVENT_OF_GUEST, g->is.name,
                      "%s is in no environment any more, so Violin won't start "
                      "it: `violin guest file %s --here` prints a file for `xl`",
                      g->is.name, g->is.name);
}

static bool has_just_ended(struct daemon *d, const struct kept_guest *g)
{
    return g->is.origin == ORIGIN_MIGRATED && g->is.want == WANT_RUN &&
           vi_id_equal(&g->is.boot, &host_machine(d)->boot_id) && !host_guest(d, &g->is.uuid) &&
           !host_is_moving(d, &g->is.uuid);
}

bool guests_is_unlisted(const struct daemon *d, const struct kept_guest *g)
{
    return g->is.want != WANT_NOTHING && g->is.want != WANT_REMOVE &&
           keeper_owns(d->keeper, &g->is.uuid) && !host_guest(d, &g->is.uuid);
}

/* Of a guest that Violin made, only the weight follows its domain. */
static void follow_weight(struct daemon *d, struct kept_guest *g, const struct hv_guest *have)
{
    struct hv_description desc;
    if (!host_recalled(d) || g->watch.devices == have->own_weight ||
        !guest_described(&g->is, &desc))
        return;

    g->watch.devices = have->own_weight;
    if (desc.weight == have->own_weight)
        return;
    desc.weight = have->own_weight;
    (void)keeper_describe(d->keeper, g, &desc);
}

static void look_at_made(struct daemon *d, vi_time now, struct kept_guest *g)
{
    const struct hv_guest *have = host_guest(d, &g->is.uuid);
    if (have && have->state == HV_RUNNING && g->is.want == WANT_RUN &&
        !host_is_moving(d, &have->uuid))
        follow_weight(d, g, have);
    if (have)
        g->watch.missing = 0;
    else if (!g->watch.missing)
        g->watch.missing = now;
}

static void ended(struct daemon *d, struct kept_guest *g)
{
    g->watch.missing = 0;
    g->watch.stopped = false;
    (void)keeper_off(d->keeper, g);
    if (guests_is_let_go(d, g))
        return;

    daemon_record(d, EVENT_OF_GUEST, g->is.name, "%s is off: `violin guest start %s` starts it",
                  g->is.name, g->is.name);
}

void guests_look(struct daemon *d, vi_time now)
{
    struct kept_guest *g;
    unsigned pos = 0;
    for (const struct hv_guest *have = host_first(d); have; have = host_next(d, have)) {
        if (have->state != HV_RUNNING || have->incoming)
            continue;
        shared_start_ended(d, &have->uuid);
        if (envs_of_guest(d, have))
            seen(d, now, have);
        else
            seen_outside(d, have);
    }

    while (!d->guests->host_shuts_down && (g = keeper_next(d->keeper, &pos))) {
        if (g->starting && !g->busy && guests_is_let_go(d, g))
            (void)keeper_off(d->keeper, g);
        if (g->is.origin == ORIGIN_MADE)
            look_at_made(d, now, g);
        if (g->watch.stopped && g->is.want == WANT_STOP && !host_guest(d, &g->is.uuid))
            ended(d, g);
        if (!has_just_ended(d, g))
            continue;
        if (!g->watch.missing)
            g->watch.missing = now;
        else if (now - g->watch.missing > KEEPER_GONE_FOR_GOOD)
            ended(d, g);
    }
}
