/* Follows the guests that an operator made and Violin has migrated, which he may still change or
 * end with `xl`.
 *
 * follow.c describes such a guest, so that it can be started again after a reboot of this host.
 * If somebody else ends it for good, it stays off until an operator starts or forgets it. One that
 * has left its environment is left to xendomains, and its record only serves `violin guest file`.
 */
#include "peer/daemon/guests/internal.h"

#include <string.h>

#include "peer/base/err.h"
#include "peer/common/keeper/edited.h"
#include "peer/daemon/shared/shared.h"

/* No file has what an operator has written into the record, so a name alone doesn't replace it. */
static bool is_only_namesake(const struct kept_guest *g, const struct hv_guest *have)
{
    struct hv_description desc;
    if (!guest_is_kept(&g->is) || !guest_described(&g->is, &desc) ||
        !guest_has_fact(desc.options, FACT_AUTHORED))
        return false;

    for (const struct hv_disk *k = have->disks; k < have->disks + have->n_disks; k++)
        if (!k->readonly && guest_same_data(&desc, k))
            return false;
    return true;
}

/* The operator has started the guest here again, so it is his. */
static void forget_named(struct daemon *d, const struct hv_guest *have)
{
    struct kept_guest *g;
    unsigned pos = 0;
    while ((g = keeper_next(d->keeper, &pos)))
        if (g->is.origin == ORIGIN_MIGRATED && !g->busy && !g->settings.locked &&
            !strcmp(g->is.name, have->name) && !vi_id_equal(&g->is.uuid, &have->uuid) &&
            !host_guest(d, &g->is.uuid) && !is_only_namesake(g, have) && !have->visits &&
            !host_guest_home(d, &g->is.uuid))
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

void guests_keep(struct daemon *d, const struct hv_guest *have)
{
    if (!host_owner_find(d, &have->uuid))
        host_owner_set(d, &have->uuid, &d->me.id, host_guest_epoch(d, &have->uuid));
    if (guest_status(d->keeper, &have->uuid).kept || !record_of(d, have))
        return;

    guests_file_read(d, &have->uuid);
    host_look_again(d);
}

static void seen(struct daemon *d, const struct hv_guest *have)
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

    g->watch.stopped = g->watch.stays_stopped = false;
    if (!g->starting)
        (void)keeper_seen_running(d->keeper, g);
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
        vi_id_equal(&g->is.env, &GUESTS_NO_ENVIRONMENT) || !guest_described(&g->is, &desc) ||
        desc.n_vifs != have->n_vifs)
        return;

    desc.vifs[0].environment = GUESTS_NO_ENVIRONMENT;
    if (!keeper_change(d->keeper, g, &(struct guest_change){GUEST_DESCRIBE, .description = &desc}))
        daemon_record(d, EVENT_OF_GUEST, g->is.name,
                      "%s is in no environment any more, so Violin won't start "
                      "it: `violin guest file %s --here` prints a file for `xl`",
                      g->is.name, g->is.name);
}

static bool has_just_ended(struct daemon *d, const struct kept_guest *g)
{
    return g->is.origin == ORIGIN_MIGRATED && g->is.want == WANT_RUN &&
           g->is.saved.phase == SAVE_NONE && vi_id_equal(&g->is.boot, &host_machine(d)->boot_id) &&
           !host_guest(d, &g->is.uuid) && !host_is_moving(d, &g->is.uuid);
}

bool guests_is_unlisted(const struct daemon *d, const struct kept_guest *g)
{
    return g->is.want != WANT_NOTHING && g->is.want != WANT_REMOVE &&
           keeper_owns(d->keeper, &g->is.uuid) && !host_guest(d, &g->is.uuid);
}

static void look_at_made(struct daemon *d, vi_time now, struct kept_guest *g)
{
    if (host_guest(d, &g->is.uuid))
        g->watch.missing = 0;
    else if (!g->watch.missing)
        g->watch.missing = now;
}

/* Notices a guest that has come back, and a node that has ended without an event: `xl` has
 * destroyed it, or it has powered off while this process didn't run. */
static void follow_ending(struct daemon *d, vi_time now, struct kept_guest *g)
{
    bool is_gone = g->is.origin == ORIGIN_MADE && g->watch.missing &&
                   now - g->watch.missing > KEEPER_GONE_FOR_GOOD &&
                   vi_id_equal(&g->is.boot, &host_machine(d)->boot_id);
    if (g->is.want != WANT_RUN || g->starting || (!is_gone && g->is.ending == ENDING_UNKNOWN))
        return;

    const struct guest_view v = guest_status(d->keeper, &g->is.uuid).view;
    bool may_return = !v.known || v.reboots || v.migrating || v.fenced || g->crashes.down ||
                      g->is.saved.phase != SAVE_NONE;

    if (v.running && v.domid != g->watch.shut_down)
        (void)keeper_set_ending(d->keeper, g, ENDING_UNKNOWN);
    else if (is_gone && !may_return && g->is.ending == ENDING_UNKNOWN)
        (void)keeper_set_ending(d->keeper, g, ENDING_OWN);
}

static void ended(struct daemon *d, struct kept_guest *g)
{
    g->watch.missing = 0;
    g->watch.stays_stopped = g->watch.stopped;
    g->watch.stopped = false;
    (void)keeper_off(d->keeper, g);
    if (guests_is_let_go(d, g))
        return;

    daemon_record(d, EVENT_OF_GUEST, g->is.name, "%s is off: `violin guest start %s` starts it",
                  g->is.name, GUEST_TYPED(d, &g->is.uuid, g->is.name));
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
            seen(d, have);
        else
            seen_outside(d, have);
    }

    while (!d->guests->host_shuts_down && (g = keeper_next(d->keeper, &pos))) {
        if (g->starting && !g->busy && guests_is_let_go(d, g))
            (void)keeper_off(d->keeper, g);
        if (g->is.origin == ORIGIN_MADE)
            look_at_made(d, now, g);
        follow_ending(d, now, g);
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
