/* This host's part of a snapshot: finds the guests' disks, keeps the guests here, and passes the
 * steps to the agent. */
#include "peer/daemon/snapshots/internal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/array.h"
#include "peer/base/index/lists.h"
#include "peer/base/text.h"
#include "peer/daemon/envs/lookup.h"
#include "peer/daemon/protect/protect.h"

#define STANDBY_WAIT (30 * VI_SEC)
#define COMMANDS     600 /* bytes of advice */
#define OF_DISK      "disk:"

const char *const snapshots_steps[] = {"prepare", "freeze", "take",  "commit",
                                       "undo",    "remove", "check", "rollback"};

struct part {
    LIST_ENTRY(part) link;
    vi_time again, until;
    struct daemon *d;
    struct rpc_call *call;
    char guest[DAEMON_NAME], env[DAEMON_NAME];
    bool of_disk; /* `guest` names a disk, whose id stands for a guest that has only this disk */
    bool is_half; /* of SNAP_PREPARE */
    uint64_t expected;   /* guests, as in this host's tally */
    uint64_t remembered; /* the leader has counted guests that are off and left to `xl` */
    unsigned n, n_skipped;
    struct vi_id guests[HV_GUESTS_MAX];
    struct snap_order order;
    struct tally tally;
};

int snapshots_open(struct daemon *d, const struct rpc_entry *methods)
{
    if (!(d->snapshots = calloc(1, sizeof *d->snapshots)))
        return VI_ENOMEM;
    d->snapshots->methods = methods;
    return 0;
}

/* ---- guests that stay here ---- */

static struct guest_job job_on(enum job_kind kind, const struct vi_id *id, bool of_disk)
{
    return of_disk ? (struct guest_job){kind, .n_disks = 1, .disks = {*id}}
                   : (struct guest_job){kind, .guest = *id};
}

static enum job_kind kind_of(const struct part *p)
{
    switch (p->order.step) {
    case SNAP_PREPARE: return JOB_SNAPSHOT;
    case SNAP_REMOVE: return JOB_SNAPSHOT_REMOVE;
    default: return JOB_ROLLBACK;
    }
}

void snapshots_report_jobs(const struct daemon *d, const struct guest_job *about,
                           struct job_search *search)
{
    const struct snapshots *s = d->snapshots;

    for (unsigned i = 0; s && i < s->n; i++) {
        const struct snapshot_pin *pin = &s->pin[i];
        bool may_meet = pin->of_disk || vi_id_equal(&pin->guest, &about->guest);

        if (may_meet && daemon_now() < pin->until)
            host_job_report(search,
                            &(struct host_job){.is = job_on(pin->kind, &pin->guest, pin->of_disk)});
    }
}

/* Returns whether the snapshot had pins. */
static bool renew_pins(struct snapshots *s, const struct vi_id *snapshot, vi_time until)
{
    bool had = false;

    for (unsigned i = s->n; i-- > 0;) {
        if (s->pin[i].until <= daemon_now()) {
            s->pin[i] = s->pin[--s->n];
        } else if (vi_id_equal(&s->pin[i].snapshot, snapshot)) {
            s->pin[i].until = until;
            had = true;
        }
    }
    return had;
}

static bool pin_guests(struct part *p)
{
    struct snapshots *s = p->d->snapshots;
    /* A host that has skipped all of its guests pins the zero id, so that it knows later steps. */
    unsigned n = p->n ? p->n : 1;

    if (renew_pins(s, &p->order.id, daemon_now() + SNAP_SESSION_S * VI_SEC) ||
        s->n + n > ARRAY_SIZE(s->pin))
        return rpc_refuse(p->call, VI_EAGAIN,
                          "another command works on snapshots: try again later");

    /* Only checking a rollback must not cost a standby copy, and the rollback itself asks again. */
    for (unsigned i = 0; i < n && p->order.step != SNAP_CHECK; i++)
        s->pin[s->n++] =
            (struct snapshot_pin){p->guests[i], p->order.id, VI_NEVER, kind_of(p), p->of_disk};
    return true;
}

/* ---- which guests and disks. After false the call has its error. ---- */

static void add_guest(struct part *p, const struct vi_id *guest)
{
    (void)vi_id_add(p->guests, &p->n, ARRAY_SIZE(p->guests), guest);
}

/* Gives the guest's name and its writable disks. */
static void describe(const struct daemon *d, const struct vi_id *guest, struct hv_description *out)
{
    struct hv_disk disks[HV_DISKS_MAX];
    struct found_guest g;

    if (!host_find_by_id(d, guest, &g)) {
        const struct disk_info *k = host_disk(d, guest);
        *out = (struct hv_description){
            .uuid = *guest, .n_disks = 1, .disks = {{.kind = HV_DISK_MOVABLE, .id = *guest}}};
        snprintf(out->name, sizeof out->name, "%s", k->record.name);
        return;
    }

    unsigned n = found_disks(&g, disks);

    memcpy(out->name, g.name, sizeof out->name);
    out->uuid = *guest;
    out->n_disks = 0;
    for (unsigned i = 0; i < n; i++)
        if (disks[i].kind == HV_DISK_MOVABLE ||
            (!disks[i].readonly && disks[i].kind != HV_DISK_IMAGE))
            out->disks[out->n_disks++] = disks[i];
}

static bool has_disk(const struct hv_description *g, const struct vi_id *disk)
{
    return guest_disk_by_id(g->disks, g->n_disks, disk) != NULL;
}

/* For a disk that no guest has, or a guest of `xl` that is off. */
static bool find_disk(struct part *p, const char *name)
{
    const struct disk_info *k = host_disk_named(p->d, name);
    struct found_guest user;

    if (!k || k->record.kind != DISK_TRUE)
        return rpc_refuse(
            p->call, VI_ESTATE,
            "%s lacks the primary copy of `%s`: see `violin disk show %s`, and use `-H`",
            p->d->me.name, name, name);

    if (host_find_by_disk(p->d, &k->record.id, &user) && !found_is_left_to_xl(&user))
        return rpc_refuse(p->call, VI_ESTATE, "%s has the disk %s: name that guest instead",
                          user.name, name);

    p->of_disk = true;
    add_guest(p, &k->record.id);
    return true;
}

/* Near the end of its migration, neither host keeps a guest that is off. */
static bool is_between_hosts(const struct daemon *d, const char *name_or_uuid)
{
    struct handover_view v;
    struct vi_id uuid;
    bool is_uuid = !vi_id_parse(&uuid, name_or_uuid);

    for (unsigned pos = 0; handover_next(d->handovers, &pos, &v);) {
        bool is_meant = is_uuid
                            ? vi_id_equal(&v.guest->uuid, &uuid)
                            : host_guest_is_called(d, name_or_uuid, &v.guest->uuid, v.guest->name);
        if (is_meant && handover_sends(d->handovers, &v.guest->uuid))
            return true;
    }
    return false;
}

static bool find_named(struct part *p)
{
    struct found_guest g;
    unsigned n = host_find_by_name(p->d, p->guest, &g);

    if (n && (g.listed || (n == 1 && (!g.kept || guests_is_unlisted(p->d, g.kept))))) {
        add_guest(p, &g.uuid);
        return true;
    }

    if (!strncmp(p->guest, OF_DISK, strlen(OF_DISK)))
        return find_disk(p, p->guest + strlen(OF_DISK));
    if (is_between_hosts(p->d, p->guest))
        return rpc_refuse(p->call, VI_EAGAIN, "%s is migrating: see `violin handover list`",
                          p->guest);
    return rpc_refuse_for(
        p->call, VI_GUEST_NOT_HERE, VI_ENOTFOUND,
        "%s has no guest `%s`, or several: see `violin guests --all`. Name a disk "
        "without a guest as `" OF_DISK "NAME`",
        p->d->me.name, p->guest);
}

/* A guest of `xl` may have ended for good, so it must not make its environment's snapshots fail. */
static bool has_or_takes_snapshots(const struct daemon *d, const struct vi_id *guest)
{
    struct hv_description g;
    bool is_pooled = true;

    describe(d, guest, &g);
    for (unsigned i = 0; i < g.n_disks; i++) {
        const struct disk_info *copy = host_disk(d, &g.disks[i].id);
        is_pooled &= copy && copy->volume[0];
    }
    return is_pooled || host_has_snapshots(d, g.disks, g.n_disks);
}

static bool find_guests(struct part *p)
{
    struct daemon *d = p->d;
    const struct env *e = envs_by_name(d, p->env);
    struct found_guest g;

    if (host_guests_unknown(d) || !host_recovered(d))
        return rpc_refuse(p->call, VI_EAGAIN, "%s doesn't know its guests now", d->me.name);
    if (p->guest[0])
        return find_named(p);
    if (!e)
        return rpc_refuse(p->call, VI_ENOTFOUND, "there is no environment `%s`", p->env);

    for (unsigned pos = 0; envs_find_guest(d, e, &pos, &g);) {
        bool is_left_to_xl =
            found_is_left_to_xl(&g) && guest_status(d->keeper, &g.uuid).state != STATUS_REBOOTING;

        if (!is_left_to_xl || (p->remembered && has_or_takes_snapshots(d, &g.uuid)))
            add_guest(p, &g.uuid);
        else if (p->remembered)
            p->n_skipped++;
    }
    return true;
}

static bool belongs_to(const struct disk_snap *snap, const struct hv_description *g)
{
    return has_disk(g, &snap->disk) || vi_id_equal(&snap->guest, &g->uuid);
}

static struct part *part_new(struct daemon *d, struct rpc_call *call)
{
    struct part *p = rpc_state(call, sizeof *p);

    if (!p || !rpc_copy_text(call, "guest", p->guest, sizeof p->guest) ||
        !rpc_copy_text(call, "env", p->env, sizeof p->env))
        return NULL;
    p->remembered = rpc_flag(call, "remembered");
    p->d = d;
    p->call = call;
    return p;
}

static void list_snapshots(struct part *p, disks_snaps_done *then)
{
    struct disks *agent = host_disks(p->d)->ops;

    if (p->d->stopping || agent->ops->snapshots(agent, then, p))
        rpc_error(p->call, VI_EAGAIN, "the root process can't be asked now: try again in a moment");
}

/* ---- snapshot.tally ---- */

static bool standby_lacks_any(const struct daemon *d, const struct hv_description *g)
{
    for (unsigned i = 0; i < g->n_disks; i++)
        if (host_standby_lacks_snapshots(host_disk(d, &g->disks[i].id)))
            return true;
    return false;
}

/* It is listed here, but its disks may not be the primary copies. */
static bool changes_hands(const struct daemon *d, const struct vi_id *guest)
{
    struct handover_view v;

    for (unsigned pos = 0; handover_next(d->handovers, &pos, &v);) {
        bool has_gone = v.state == HANDOVER_SOURCE_GO || v.state == HANDOVER_SOURCE_DESTROYING;
        bool is_coming = v.state == HANDOVER_DEST_COMPLETE || v.state == HANDOVER_DEST_CHECKING ||
                         v.state == HANDOVER_DEST_OWNED;

        if ((has_gone || is_coming) && !v.over && !v.undecided &&
            vi_id_equal(&v.guest->uuid, guest))
            return true;
    }
    return false;
}

static void answer_tally(void *arg, int err, const char *detail, const struct disk_snap *snaps,
                         unsigned n)
{
    struct part *p = arg;
    struct tally *t = &p->tally;
    struct hv_description g;

    /* A host without a directory for disks may have guests without disks. */
    if ((err != VI_EUNSUPPORTED && rpc_failed(p->call, err, detail)) || !find_guests(p))
        return;

    for (t->guests = 0; t->guests < p->n; t->guests++) {
        describe(p->d, &p->guests[t->guests], &g);
        if (changes_hands(p->d, &g.uuid)) {
            rpc_error(p->call, VI_EAGAIN, "%s is migrating: see `violin handover list`", g.name);
            return;
        }

        t->disks += g.n_disks;
        t->with_disks += g.n_disks > 0;
        if (g.n_disks && host_guest_protected(p->d, &g.uuid)) {
            t->protected ++;
            t->covered += !standby_lacks_any(p->d, &g);
        }
        for (const struct disk_snap *s = snaps; s < snaps + n; s++)
            if (belongs_to(s, &g))
                tally_add(t, &g.uuid, s, has_disk(&g, &s->disk));
    }
    t->guests += p->n_skipped;
    t->has_halves = true;
    t->wait_ms = t->disks * host_disks(p->d)->pool.snapshot_ms;
    codec_write(rpc_begin(p->call), &tally_codec, t);
    rpc_end(p->call);
}

void snapshots_do_tally(struct daemon *d, struct rpc_call *call)
{
    struct part *p = part_new(d, call);

    if (p)
        list_snapshots(p, answer_tally);
}

/* ---- steps ---- */

static void record_rollback(const struct part *p)
{
    const char *subject = p->guest[0] ? p->guest : p->env;

    daemon_record(p->d, p->guest[0] ? EVENT_OF_GUEST : EVENT_OF_ENV, subject,
                  "%s: %u disk(s) on %s are rolled back to `%s`", subject, p->order.n,
                  p->d->me.name, p->order.name);
}

static void answer_step(void *arg, int err)
{
    struct part *p = arg;

    (void)err;
    if (p->order.step == SNAP_PREPARE && !p->d->stopping) {
        snapshots_prepare_guests(p->d, &p->order, p->is_half, p->call);
    } else if (p->order.step == SNAP_COMMIT) {
        snapshots_answer_commit(p->d, &p->order.id, p->call);
    } else if (p->order.step == SNAP_ROLL_BACK) {
        put_uint(rpc_begin_map(p->call), "rolled_back", p->order.n);
        rpc_end(p->call);
    } else {
        rpc_answer_nothing(p->call);
    }
}

/* The policy must see the new count of snapshots, and so must the operator's next command. */
static void on_stepped(void *arg, int err, const char *detail)
{
    struct part *p = arg;
    enum snap_step step = p->order.step;
    bool goes_on = !err && step < SNAP_COMMIT;

    if (step == SNAP_ROLL_BACK && err == VI_EAGAIN && daemon_now() < p->until && !p->d->stopping) {
        p->again = daemon_now() + VI_SEC / 2;
        LIST_INSERT_HEAD(&p->d->snapshots->waiting, p, link);
        return;
    }
    if (snap_step_follows(step))
        snapshots_thaw_guests(p->d, &p->order.id);
    (void)renew_pins(p->d->snapshots, &p->order.id,
                     goes_on ? daemon_now() + SNAP_SESSION_S * VI_SEC : 0);
    if (rpc_failed(p->call, err, detail))
        return;
    if (step == SNAP_ROLL_BACK && p->order.n)
        record_rollback(p);
    if (goes_on || host_disks_ask(p->d, answer_step, p))
        answer_step(p, 0);
}

static void tell_agent(struct part *p)
{
    struct disks *agent = host_disks(p->d)->ops;

    if (p->d->stopping || agent->ops->snapshot(agent, &p->order, on_stepped, p))
        on_stepped(p, VI_EIO, "the root process can't be asked now");
}

/* Until the witnesses have recorded that a standby copy no longer counts, a failover would undo the
 * rollback. */
static void try_rollback(struct part *p)
{
    bool off = true, waits = false;

    for (const struct snap_part *k = p->order.part; k < p->order.part + p->order.n; k++) {
        const struct guest_status s = guest_status(p->d->keeper, &k->guest);
        off &=
            p->of_disk || guest_stays_off(&s) || !s.view.known; /* the agent sees a disk's user */
        waits |= !s.view.known || protect_has_standby(p->d, &k->disk);
    }

    if (!off)
        on_stepped(p, VI_ESTATE, "a guest was started meanwhile");
    else if (waits)
        on_stepped(p, VI_EAGAIN, "a standby copy can't be given up yet: see `violin status`");
    else
        tell_agent(p);
}

void snapshots_turn(struct daemon *d, vi_time now)
{
    snapshots_frozen_turn(d, now);
    for (struct part *p = LIST_FIRST(&d->snapshots->waiting), *next; p; p = next) {
        next = LIST_NEXT(p, link);
        if (now < p->again)
            continue;
        LIST_REMOVE(p, link);
        try_rollback(p);
    }
}

void snapshots_close(struct daemon *d)
{
    if (d->snapshots)
        snapshots_frozen_turn(d, VI_NEVER);
    for (struct part *p; d->snapshots && (p = LIST_FIRST(&d->snapshots->waiting));) {
        LIST_REMOVE(p, link);
        on_stepped(p, VI_ECANCELED, "the peer is stopping");
    }
}

static bool add_disk(struct part *p, const struct vi_id *guest, const struct vi_id *disk)
{
    for (unsigned i = 0; i < p->order.n; i++)
        if (vi_id_equal(&p->order.part[i].disk, disk))
            return true;
    if (p->order.n == SNAP_PARTS)
        return rpc_refuse(p->call, VI_EFULL, "a snapshot has at most %d disks on one host",
                          SNAP_PARTS);
    p->order.part[p->order.n++] = (struct snap_part){*guest, *disk};
    return true;
}

/* Names each command that is still needed to bring the guest's disks into a pool. */
static bool refuse_outside_pool(struct part *p, const struct hv_description *g,
                                const struct disk_info *first)
{
    bool has_pool = p->d->cfg.disk_pool[0],
         is_simulated = !strcmp(p->d->cfg.hypervisor, "simulated");
    char steps[COMMANDS] = "";

    if (!has_pool && !is_simulated)
        vi_text_add(steps, sizeof steps,
                    "use `lvcreate -T -Zy -c 64k -l 90%%FREE GROUP/violin` with a group that `vgs` "
                    "lists, ");
    if (!has_pool)
        vi_text_add(steps, sizeof steps, "add `disk-pool = \"%s/violin\"` to violin.conf, and ",
                    is_simulated ? "simulated" : "GROUP");

    char commands[COMMANDS] = "";
    if (!has_pool)
        vi_text_add(commands, sizeof commands, "`violin config reload`");
    for (unsigned i = 0; i < g->n_disks; i++) {
        const struct disk_info *copy = host_disk(p->d, &g->disks[i].id);
        if (copy && !copy->volume[0])
            vi_text_item(commands, sizeof commands, " and ", "`violin disk move %s`",
                         copy->record.name);
    }

    return rpc_refuse(p->call, has_pool || first->direct ? VI_EUNSUPPORTED : VI_ESTATE,
                      "disk %s isn't in `disk-pool`, which snapshots need. On %s, %suse %s%s",
                      first->record.name, p->d->me.name, steps, commands,
                      first->hold == DISK_FREE ? ""
                                               : ". A move needs `violin env unprotect` first");
}

static bool add_all_disks(struct part *p, const struct hv_description *g)
{
    for (const struct hv_disk *k = g->disks; k < g->disks + g->n_disks; k++) {
        const struct disk_info *copy = k->kind == HV_DISK_MOVABLE ? host_disk(p->d, &k->id) : NULL;

        if (k->kind != HV_DISK_MOVABLE)
            return rpc_refuse(
                p->call, VI_EUNSUPPORTED,
                "the disk %s of %s %s, and only disks in `disk-pool` have snapshots", k->vdev,
                g->name, k->kind == HV_DISK_SHARED ? "is on shared storage" : "isn't Violin's");
        if (copy && !copy->volume[0])
            return refuse_outside_pool(p, g, copy);
        if (!add_disk(p, &g->uuid, &k->id))
            return false;
    }
    return true;
}

static bool may_roll_back(struct part *p, const struct hv_description *g)
{
    const struct guest_status s = guest_status(p->d->keeper, &g->uuid);
    /* Other hosts are rolling back by now, so try_rollback() waits for the list of domains. */
    bool awaits_list = p->order.step == SNAP_ROLL_BACK && !s.view.known;

    if (!guest_stays_off(&s) && !awaits_list)
        return rpc_refuse(p->call, s.state == STATUS_OFF || !s.view.known ? VI_EAGAIN : VI_ESTATE,
                          "%s isn't off: use `violin %s stop %s` first", g->name,
                          p->guest[0] ? "guest" : "env", p->guest[0] ? g->name : p->env);
    return true;
}

static bool add_disks(struct part *p, const struct vi_id *guest, const struct disk_snap *snaps,
                      unsigned n)
{
    const struct guest_status status = guest_status(p->d->keeper, guest);
    struct job_request request = {.job = job_on(kind_of(p), guest, p->of_disk)};
    char why[JOB_WHY];
    bool removes = p->order.step == SNAP_REMOVE;
    struct hv_description g;

    /* Other hosts are rolling back by now. This ends a round, and on_stepped() waits for that. */
    if (p->order.step == SNAP_ROLL_BACK) {
        (void)host_job_admit(p->d, request, why, sizeof why);
        request.ignores = JOB_BIT(JOB_REPLICATE);
    }

    describe(p->d, guest, &g);
    if (!host_job_may_begin(p->d, p->call, request))
        return false;
    if (status.state == STATUS_REBOOTING || (status.state == STATUS_STARTING && status.view.here))
        return rpc_refuse(p->call, VI_EAGAIN, "%s is just starting: try again", g.name);
    if (p->order.step == SNAP_PREPARE && status.state == STATUS_REMOVING)
        return rpc_refuse(p->call, VI_EAGAIN, "%s gets no snapshot: it is being removed", g.name);
    if (p->order.step == SNAP_PREPARE && p->of_disk)
        return rpc_refuse(p->call, VI_EINVAL,
                          "only guests get new snapshots: start the guest of %s", g.name);
    if (p->order.step == SNAP_PREPARE)
        return add_all_disks(p, &g);
    if (!removes && !p->of_disk && !may_roll_back(p, &g))
        return false;

    for (const struct disk_snap *s = snaps; s < snaps + n; s++)
        if (vi_id_equal(&s->id, &p->order.id) &&
            (removes ? belongs_to(s, &g) : has_disk(&g, &s->disk)) && !add_disk(p, guest, &s->disk))
            return false;
    return true;
}

static void begin_part(void *arg, int err, const char *detail, const struct disk_snap *snaps,
                       unsigned n)
{
    struct part *p = arg;

    if (rpc_failed(p->call, err, detail) || !find_guests(p))
        return;
    if (p->n + p->n_skipped != p->expected) {
        rpc_error(p->call, VI_EAGAIN, "guests have come or gone meanwhile: try again");
        return;
    }

    for (unsigned i = 0; i < p->n; i++)
        if (!add_disks(p, &p->guests[i], snaps, n))
            return;
    p->until = daemon_now() + STANDBY_WAIT;
    if (pin_guests(p))
        (p->order.step == SNAP_ROLL_BACK ? try_rollback : tell_agent)(p);
}

static bool read_step(struct part *p, bool follows)
{
    const char *step = rpc_text(p->call, "step");
    const char *id = rpc_text(p->call, "snapshot_id");

    if (vi_id_parse(&p->order.id, id))
        return rpc_refuse(p->call, VI_EINVAL, "`%s` is not a snapshot's id", id);

    p->is_half = !strcmp(step, follows ? SNAPSHOTS_SECOND_HALF : SNAPSHOTS_FIRST_HALF);
    if (p->is_half) {
        p->order.step = SNAP_PREPARE;
        return true;
    }
    for (p->order.step = 0; p->order.step <= SNAP_ROLL_BACK; p->order.step++)
        if (!strcmp(step, snapshots_steps[p->order.step]) &&
            snap_step_follows(p->order.step) == follows)
            return true;
    return rpc_refuse(p->call, VI_EINVAL, "`%s` is not a step of this method", step);
}

void snapshots_do_part(struct daemon *d, struct rpc_call *call)
{
    uint64_t guests = rpc_number(call, "guests");
    struct part *p = part_new(d, call);

    if (!p || !read_step(p, false) ||
        !rpc_copy_text(call, "snapshot", p->order.name, sizeof p->order.name))
        return;
    p->expected = rpc_number(call, "here");
    p->order.guests = (uint32_t)guests;
    if (snap_name_ok(p->order.name))
        list_snapshots(p, begin_part);
    else
        rpc_error(call, VI_EINVAL, "that is not a snapshot's name");
}

/* Without its pins, a guest may have begun to migrate. */
void snapshots_do_step(struct daemon *d, struct rpc_call *call)
{
    struct part *p = part_new(d, call);

    if (!p || !read_step(p, true))
        return;

    vi_time until = p->is_half ? daemon_now() + SNAP_SESSION_S * VI_SEC : VI_NEVER;
    if (!renew_pins(d->snapshots, &p->order.id, until) && p->order.step != SNAP_UNDO)
        rpc_error(call, VI_ETIMEDOUT,
                  "it has given the snapshot up, or Violin was restarted there");
    else if (p->is_half)
        snapshots_freeze_guests(d, &p->order.id, call);
    else
        tell_agent(p);
}
