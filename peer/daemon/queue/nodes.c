/* This host's guests as the core of turns sees them, and what it does to the nodes of jobs. */
#include "peer/daemon/queue/internal.h"

#include "peer/base/amount.h"
#include "peer/base/log.h"
#include "peer/daemon/envs/lookup.h"
#include "peer/daemon/federation/visitors.h"
#include "peer/daemon/handover/scans.h"
#include "peer/daemon/host/saved.h"

#define NEW_FOR_MS 10000
#define REASON     "its job has its turn there"
#define VACATES    "a job needs the CPUs of its host"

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

uint32_t queue_serial_of(const struct daemon *d, const struct vi_id *guest)
{
    const struct kept_guest *made = keeper_kept(d->keeper, guest, ORIGIN_MADE);

    return made && !made->is.head ? made->node_job.serial : 0;
}

bool queue_places(struct daemon *d, const struct hv_guest *g, const struct env *e)
{
    if (!is_of_job(d, e, &g->uuid) || is_like_head(d, e, g) || e->n_rules)
        return false;

    const struct vi_id job = turn_job_id(&e->def.id, queue_serial_of(d, &g->uuid));
    return queue_here(d, &job).has_turn;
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

    const struct kept_guest *kept;
    for (unsigned pos = 0; (kept = keeper_next(d->keeper, &pos));)
        if (guest_awaits_turn(&kept->is))
            return true;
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
    if (!out->is_of_job && !turns_vacates(d->queue->core))
        return;

    struct guest_status s = guest_status(d->keeper, &g->uuid);
    out->disk_kb = host_disk_used_kb(d, g);
    out->is_new = host_guest_for(d, &g->uuid) < NEW_FOR_MS;
    out->cannot_park = g->cannot_park;
    out->is_movable = g->movable && s.view.running && !guest_is_ending(&s) &&
                      !handover_awaits_scan(d, g) && !envs_stands_too_long(d, g) &&
                      queue_is_free_to_go(d, found);
}

static enum turn_unsaved obstacle_of(struct daemon *d, const struct found_guest *g, bool is_head)
{
    char why[QUEUE_REASON];
    if (is_head)
        return g->kept && guest_record_has_fact(&g->kept->is, FACT_PREPARED) ? TURN_UNSAVED_NONE
                                                                             : TURN_UNSAVED_HEAD;
    if (g->kept && guest_awaits_turn(&g->kept->is))
        return TURN_UNSAVED_NONE;
    if (host_guest_protected(d, &g->uuid))
        return TURN_UNSAVED_PROTECTED;

    int err = host_saving(d)->save_kb_s ? host_check_save(d, &g->uuid, why, sizeof why) : VI_EAGAIN;
    return !err ? TURN_UNSAVED_NONE : err == VI_EAGAIN ? TURN_UNSAVED_BUSY : TURN_UNSAVED_DISK;
}

static uint32_t seconds_for(uint64_t kb, uint64_t kb_s)
{
    return kb_s ? (uint32_t)((kb + kb_s - 1) / kb_s) : 0;
}

static void describe_saving(struct daemon *d, const struct found_guest *g, struct turn_guest *out)
{
    out->obstacle = obstacle_of(d, g, out->is_head);
    out->has_head = g->kept && guest_record_has_fact(&g->kept->is, FACT_CLUSTER);
    out->save_s = seconds_for(out->kb, host_saving(d)->save_kb_s);
    out->restore_s = seconds_for(out->kb, host_saving(d)->restore_kb_s);
}

static void describe_job(const struct kept_guest *g, struct turn_guest *out)
{
    if (!g || g->is.origin != ORIGIN_MADE || g->is.head)
        return;

    out->number = g->is.number;
    out->serial = g->node_job.serial;
    out->run_time_s = (uint32_t)vi_lesser(g->node_job.run_time_s, TURN_RUN_TIME_MAX);
    out->has_new_turn = g->turn_came_at && daemon_now() - g->turn_came_at < NEW_FOR_MS * VI_MSEC;
}

/* Returns whether the queue has saved the guest, or is saving it, or has ordered it back. */
static bool is_saved_by_queue(const struct guest_record *g)
{
    return g->saved.phase != SAVE_NONE && g->saved.by != SAVER_COMMAND && g->want == WANT_RUN;
}

/* A node that is being saved has its memory until its domain is gone. */
static bool describe_saved(struct daemon *d, const struct found_guest *g, struct turn_guest *out)
{
    const struct guest_record *is = &g->kept->is;
    const struct env *e = envs_by_id(d, &is->env);
    struct hv_description description;
    struct hv_disk disks[HV_DISKS_MAX];
    if (!guest_described(is, &description))
        return false;

    *out = (struct turn_guest){g->uuid,
                               is->env,
                               .is_of_job = is_of_job(d, e, &g->uuid),
                               .is_migrating = host_is_moving(d, &g->uuid),
                               .vcpus = description.vcpus,
                               .kb = is->saved.kb,
                               .is_held = guest_awaits_turn(is),
                               .is_called = g->kept->save.is_called,
                               .is_saved = !g->listed || is->saved.phase == SAVE_RESTORED ||
                                           (guest_is_saved(is) && !guest_awaits_turn(is))};
    out->disk_kb = host_disk_space_kb(d, disks, found_disks(g, disks));
    out->is_movable =
        out->is_held && !g->listed && !handover_off_obstacle(d, is) && queue_is_free_to_go(d, g);
    describe_saving(d, g, out);
    describe_job(g->kept, out);
    return out->is_of_job || out->is_held;
}

/* A guest that migrates counts at its source until that has destroyed it, and so never nowhere. */
static bool describe(struct daemon *d, const struct found_guest *g, struct turn_guest *out)
{
    if (g->kept && is_saved_by_queue(&g->kept->is))
        return describe_saved(d, g, out);

    bool has_domain = g->listed && g->listed->state != HV_SHUTDOWN;
    const struct env *e = has_domain ? envs_of_found(d, g) : NULL;
    if (!e || g->listed->incoming)
        return false;

    *out = (struct turn_guest){g->uuid, e->def.id, .is_of_job = is_of_job(d, e, &g->uuid)};
    out->is_head = out->is_of_job && is_like_head(d, e, g->listed);
    out->is_migrating = host_is_moving(d, &g->uuid);
    describe_running(d, g, out);
    if (out->is_of_job) {
        describe_saving(d, g, out);
        describe_job(g->kept, out);
    }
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

static void note_saving(struct daemon *d, const struct kept_guest *g, bool on)
{
    const struct env *e = envs_by_id(d, &g->is.env);
    if (!e)
        return;

    struct event *ev = daemon_event(d, EVENT_OF_TURN, e->def.name,
                                    on ? "%s is being saved, since another job needs its memory"
                                       : "%s is being restored",
                                    g->is.name);
    event_word(ev, "change", on ? "saved" : "restored");
    daemon_history(d, ev);
}

/* The core learns of a failure by the next list, in which the node isn't held. */
void queue_save(struct daemon *d, const struct vi_id *guest, bool on)
{
    struct kept_guest *g = keeper_find(d->keeper, guest);
    char why[QUEUE_REASON] = "its record can't be written to the host's disk";
    if (!g || guest_awaits_turn(&g->is) == on)
        return;

    if (on ? host_save(d, guest, SAVER_QUEUE, why, sizeof why) : keeper_restore(d->keeper, g)) {
        vi_log(VI_LOG_WARN, "queue", "%s isn't %s: %s", g->is.name, on ? "saved" : "restored", why);
        return;
    }
    note_saving(d, g, on);
    host_look_again(d);
}

int queue_migrate(struct daemon *d, const struct vi_id *guest, const struct vi_id *peer)
{
    const struct hv_guest *g = host_guest(d, guest);
    const struct handover_wish wish = {.is_awaited = !g};
    bool is_node = !g || is_of_job(d, envs_of_guest(d, g), guest);
    const char *reason = is_node ? REASON : VACATES;
    char why[HANDOVER_WHY] = "";
    int err =
        g ? handover_start(d, guest, peer, reason, &wish, NULL, why, sizeof why)
          : handover_start_off(d, guest, peer, HANDOVER_STAYS_OFF, reason, &wish, why, sizeof why);

    if (err)
        vi_log(VI_LOG_WARN, "queue", "%s can't migrate to %s: %s",
               is_node ? "a job's node" : "a guest in a job's way", net_member_name(d, peer),
               why[0] ? why : vi_strerror(err));
    return err;
}
