/* This host's guests as the core of turns sees them, and what it does to the nodes of jobs. */
#include "peer/daemon/queue/internal.h"

#include "peer/base/log.h"
#include "peer/daemon/envs/lookup.h"
#include "peer/daemon/federation/visitors.h"
#include "peer/daemon/handover/scans.h"

#define NEW_FOR_MS 10000
#define REASON     "its job has its turn there"

/* ---- the list ---- */

/* A guest that this domain's operators have started in another domain's job is their own. */
static bool is_of_job(struct daemon *d, const struct env *e, const struct vi_id *guest)
{
    return e && e->migration.run_time_s && visitor_or_own_env(d, guest);
}

/* Returns whether the guest is no node of its environment, so that it is treated like the head. A
 * guest of `xl` is a node if it has a node's name, as it is for a grant. */
static bool is_like_head(const struct daemon *d, const struct env *e, const struct hv_guest *g)
{
    const struct kept_guest *made = keeper_kept(d->keeper, &g->uuid, ORIGIN_MADE);

    return made ? made->is.head : grant_node_number(e->def.name, g->name) <= 0;
}

bool queue_places(struct daemon *d, const struct hv_guest *g, const struct env *e)
{
    return is_of_job(d, e, &g->uuid) && !is_like_head(d, e, g) && !e->n_rules &&
           queue_here(d, &e->def.id).has_turn;
}

uint32_t queue_drain_cap(struct daemon *d, const struct vi_id *guest)
{
    const struct hv_guest *g = host_draining(d) ? host_guest(d, guest) : NULL;

    return g && queue_places(d, g, envs_of_guest(d, g)) ? HV_PARKED_PCT : 0;
}

bool queue_has_job_guests(const struct daemon *d)
{
    for (const struct hv_guest *g = host_first(d); g; g = host_next(d, g)) {
        const struct env *e = envs_of_guest(d, g);

        if (g->parked || (e && e->migration.run_time_s))
            return true;
    }
    return false;
}

bool queue_is_free_to_go(struct daemon *d, const struct found_guest *g)
{
    struct hv_disk disks[HV_DISKS_MAX];

    return !host_pinned(d, &g->uuid, g->name) && !host_guest_protected(d, &g->uuid) &&
           host_job_keeping(d, &g->uuid).verdict == JOB_RUNS_BESIDE &&
           !host_has_snapshots(d, disks, found_disks(g, disks));
}

static void describe_running(struct daemon *d, const struct found_guest *found,
                             struct turn_guest *out)
{
    const struct hv_guest *g = found->listed;

    out->vcpus = g->vcpus;
    out->kb = g->target_kb;
    out->is_parked = g->parked;
    if (!out->is_of_job)
        return;

    struct guest_status s = guest_status(d->keeper, &g->uuid);
    out->disk_kb = host_disk_used_kb(d, g);
    out->is_new = host_guest_for(d, &g->uuid) < NEW_FOR_MS;
    out->cannot_park = g->cannot_park;
    out->is_movable = g->movable && s.view.running && !guest_is_ending(&s) &&
                      !handover_awaits_scan(d, g) && !envs_stands_too_long(d, g) &&
                      queue_is_free_to_go(d, found);
}

/* A guest that migrates counts at its source until that has destroyed it, and so never nowhere. */
static bool describe(struct daemon *d, const struct found_guest *g, struct turn_guest *out)
{
    bool has_domain = g->listed && g->listed->state != HV_SHUTDOWN;
    const struct env *e = has_domain ? envs_of_found(d, g) : NULL;
    if (!e || g->listed->incoming)
        return false;

    *out = (struct turn_guest){g->uuid, e->def.id, .is_of_job = is_of_job(d, e, &g->uuid)};
    if (out->is_of_job) {
        out->is_head = is_like_head(d, e, g->listed);
        out->is_migrating = host_is_moving(d, &g->uuid);
    }
    describe_running(d, g, out);
    return true;
}

unsigned queue_list_guests(void *daemon, const struct turn_guest **out)
{
    struct daemon *d = daemon;
    struct turn_guest *all = d->queue->guest;
    struct found_guest g;
    unsigned n = 0;

    for (unsigned pos = 0; n < HV_GUESTS_MAX && host_find_next(d, &pos, &g);)
        n += describe(d, &g, &all[n]);
    *out = all;
    return n;
}

/* ---- orders ---- */

/* The core repeats an order until the list shows it. */
static void on_parked(void *arg, int err, const char *detail)
{
    if (err)
        vi_log(VI_LOG_DEBUG, "queue", "%s", detail);
    else
        host_look_again(arg);
}

void queue_park(struct daemon *d, const struct vi_id *guest, bool on)
{
    const struct hv_guest *g = host_guest(d, guest);
    struct hypervisor *h = host_hypervisor(d);

    if (g && h->ops->change)
        (void)h->ops->change(h, g->domid, guest, HV_SET_PARKED, on, on_parked, d);
}

int queue_migrate(struct daemon *d, const struct vi_id *guest, const struct vi_id *peer)
{
    const struct handover_wish wish = {0};
    char why[HANDOVER_WHY] = "";
    int err = handover_start(d, guest, peer, REASON, &wish, NULL, why, sizeof why);

    if (err)
        vi_log(VI_LOG_WARN, "queue", "a job's node can't migrate to %s: %s",
               net_member_name(d, peer), why[0] ? why : vi_strerror(err));
    return err;
}
