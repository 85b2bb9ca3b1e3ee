/* This host's own guests: which of them should be protected and can be, and what
 * the core must know about them. */
#include "peer/daemon/protect/internal.h"

#include <stdio.h>
#include <string.h>

#include "peer/common/keeper/order.h"
#include "peer/common/keeper/standalone.h"

/* A guest that somebody has just started may yet turn out to be a copy of another host's. */
#define SETTLED_MS     3000
#define UNHEARD_LEASES 2 /* without a tenure, before other hosts are asked for the guest */

/* ---- which guests ---- */

void protect_guests_listed(struct daemon *d, const struct hv_guest *guests, unsigned n)
{
    for (unsigned i = 0; i < n; i++)
        strcpy(d->protect->indescribable[i], guests[i].movable ? "" : guests[i].why_not);
    d->protect->next_look = 0;
}

const struct env *protect_ordered(struct daemon *d, const struct hv_guest *g)
{
    const struct env *e = envs_of_guest(d, g);
    const struct kept_guest *record = keeper_find(d->keeper, &g->uuid);
    if (record && guest_is_released(&record->is))
        return NULL;

    return e && env_protects(&e->protection, &g->uuid, g->name) && !g->incoming &&
                   g->state != HV_SHUTDOWN && host_owns(d, &g->uuid) && !host_copy(d, &g->uuid)
               ? e
               : NULL;
}

/* NULL: its devices don't stand in the way. */
static const char *device_against(struct daemon *d, const struct hv_guest *g, bool disks)
{
    unsigned writable = 0;
    struct storage_id shared;
    for (unsigned i = 0; i < g->n_disks; i++) {
        if (g->disks[i].kind == HV_DISK_LOCAL)
            return "it has a disk that only this host knows; `violin guests` says what to do";
        const struct disk_info *k = host_disk(d, &g->disks[i].id);
        if (disks && k && k->direct && disk_is_qcow2(&k->record))
            return "QEMU serves its qcow2 file, which can't have a second copy; "
                   "`violin migrate` it once";
        if (storage_id_of(&g->disks[i], &shared) && shared.qcow2 && !g->disks[i].readonly)
            return "it has a shared qcow2 file, whose tables QEMU could still write after a "
                   "failover: convert it to raw";
        writable += g->disks[i].kind == HV_DISK_MOVABLE;
    }
    if (writable > HANDOVER_DISKS)
        return "it has more than 16 writable disks";
    if (writable && !disks)
        return "it has a writable disk, which needs a second copy: use `violin env protect` with "
               "`--disks`";
    for (unsigned i = 1; i < g->n_vifs; i++)
        if (!envs_by_bridge(d, g->vifs[i].bridge) &&
            (i > 1 || strcmp(g->vifs[i].bridge, d->cfg.outside_bridge) != 0))
            return "it has a network interface outside of environments; only the second one may "
                   "be, on the bridge that `outside-bridge` names";
    return NULL;
}

bool protect_impossible(struct daemon *d, const struct hv_guest *g, bool disks,
                        char why[PROTECT_WHY])
{
    const struct hv_guest *listed = host_guest(d, &g->uuid);
    const char *against = device_against(d, g, disks);
    if (!against && listed)
        against = d->protect->indescribable[listed - host_guests(d)->guest];
    snprintf(why, PROTECT_WHY, "%s", against ? against : "");
    return why[0];
}

/* ---- disks that guests use directly ---- */

#define REBIND_AGAIN (30 * VI_SEC) /* each attempt may pause the guest */

static const struct vi_id *direct_disk(const struct daemon *d, const struct hv_guest *g)
{
    for (unsigned i = 0; i < g->n_disks; i++) {
        const struct disk_info *k = host_disk(d, &g->disks[i].id);
        if (k && k->direct)
            return &k->record.id;
    }
    return NULL;
}

static void on_rebound(void *arg, int err, const char *detail)
{
    struct protected_guest *pg = arg;

    protected_step_ended(pg, err, detail);
    if (err && err != VI_EAGAIN) {
        pg->refused = true;
        pg->again = daemon_now() + REBIND_AGAIN;
    }
    pg->d->protect->next_look = 0;
}

static void rebind(struct protected_guest *pg, const struct vi_id *disk)
{
    if (!pg->busy && daemon_now() >= pg->again)
        pg->busy = host_disk_rebind(pg->d, disk, on_rebound, pg) == 0;
}

/* ---- disks that grow ---- */

static bool has_other_sizes(const struct protected_guest *pg)
{
    for (unsigned i = 0; i < pg->recipe.n_disks; i++) {
        const struct disk_info *disk = host_disk(pg->d, &pg->recipe.disk[i].id);

        if (disk && disk->record.kind == DISK_TRUE &&
            disk->record.sectors != pg->recipe.disk[i].sectors)
            return true;
    }
    return false;
}

bool protect_has_standby(struct daemon *d, const struct vi_id *disk)
{
    struct survive_view v;
    for (unsigned pos = 0; survive_next(d->survive, &pos, &v);) {
        const struct protected_guest *pg = protected_find(d, &v.entry->guest);
        if (pg && protected_has_disk(pg, disk) &&
            (survive_has_standby(v.entry) || standby_is_mirrored(d, &pg->guest)))
            return true;
    }
    return false;
}

/* ---- every second ---- */

bool protected_enrol(struct protected_guest *pg)
{
    struct daemon *d = pg->d;
    struct survive_event ev = {.kind = SURVIVE_EV_PROTECT, .id = pg->guest};
    const struct kept_guest *kept = keeper_find(d->keeper, &pg->guest);
    if (daemon_now() < pg->released_until || (kept && kept->is.saved.phase != SAVE_NONE))
        return false;
    if (!d->protect->fence_known || d->protect->fence.orphans || protected_shares_disk(pg) ||
        protect_step(d, &ev))
        return false;

    (void)keeper_set_renews(d->keeper, keeper_find(d->keeper, &pg->guest), false);
    if (!host_owner_find(d, &pg->guest))
        host_owner_set(d, &pg->guest, &d->me.id, host_guest_epoch(d, &pg->guest));
    return true;
}

static bool has_other_disks(const struct protected_guest *pg, const struct hv_guest *g)
{
    unsigned n = 0;
    for (unsigned i = 0; i < g->n_disks; i++) {
        if (g->disks[i].kind != HV_DISK_MOVABLE)
            continue;
        if (!protected_has_disk(pg, &g->disks[i].id))
            return true;
        n++;
    }
    return n != pg->recipe.n_disks;
}

bool protect_moves_other_disks(const struct daemon *d, const struct vi_id *handover)
{
    struct handover_view v;
    const struct protected_guest *pg =
        handover_find(d->handovers, handover, &v) ? protected_find(d, &v.guest->uuid) : NULL;
    for (unsigned i = 0; pg && i < v.guest->n_disks; i++)
        if (!protected_has_disk(pg, &v.guest->disks[i].id))
            return true;
    return pg && v.guest->n_disks != pg->recipe.n_disks;
}

/* The guest becomes Violin's first, so that xendomains neither saves nor starts it. */
static void begin_protection(struct protected_guest *pg, const struct found_guest *g)
{
    const struct protect *p = pg->d->protect;

    if (host_guest_for(pg->d, &g->uuid) < SETTLED_MS || !p->fence_known || p->fence.orphans)
        return;

    /* One that ends before it is described could be started neither by Violin nor as a guest of
     * `xl`. */
    if (!g->kept && guest_status(pg->d->keeper, &g->uuid).view.stops)
        return;

    if (!g->kept) {
        guests_keep(pg->d, g->listed);
    } else if (guests_has_followed(pg->d, g->kept, g->listed) && protected_follow(pg)) {
        pg->domid = g->listed->domid;
        pg->ends = has_other_disks(pg, g->listed);
        if (!pg->ends)
            (void)protected_enrol(pg);
    }
}

/* The protection ends if the domain has what no standby would give it, or if `xl` has started the
 * guest past the mirror. */
static void look_at(struct daemon *d, const struct found_guest *found, const struct env *e)
{
    const struct hv_guest *g = found->listed;
    struct protected_guest *pg = protected_get(d, &g->uuid);
    struct survive_view v;
    bool has_replica = survive_find(d->survive, &g->uuid, &v);
    char why[PROTECT_WHY];
    if (!pg || g->state != HV_RUNNING || (has_replica && v.role != SURVIVE_OWNER))
        return;

    bool impossible = protect_impossible(d, g, e->protection.disks, why);
    bool cannot_follow = impossible || (found->kept && found->kept->watch.refusal[0]);
    const struct vi_id *direct = direct_disk(d, g);

    pg->ends = direct || device_against(d, g, e->protection.disks) || has_other_disks(pg, g) ||
               (cannot_follow && !guest_has_devices_of(&pg->recipe.description, g));
    if (host_is_moving(d, &g->uuid))
        return;

    if (has_replica) {
        if (survive_has_standby(v.entry))
            pg->former_standby = pg->ends ? v.entry->standby[0].host : (struct vi_id){0};
    } else if (!impossible && direct) {
        rebind(pg, direct);
    } else if (!impossible) {
        begin_protection(pg, found);
    }
}

/* `xl` may have given its disks to a new guest. */
const struct kept_guest *protected_kept(const struct protected_guest *pg)
{
    const struct kept_guest *kept = keeper_find(pg->d->keeper, &pg->guest);
    if (!kept || kept->is.want == WANT_NOTHING || kept->is.want == WANT_REMOVE || !kept->is.len)
        return NULL;

    for (unsigned i = 0; i < pg->recipe.n_disks; i++) {
        const struct hv_guest *user = host_disk_guest(pg->d, &pg->recipe.disk[i].id);
        if (user && !vi_id_equal(&user->uuid, &pg->guest))
            return NULL;
    }
    return kept;
}

/* A guest that is gone may only be rebooting, unless Violin itself has removed it. */
static void look_for_missing(struct daemon *d, const struct vi_id *guest)
{
    struct protected_guest *pg = protected_find(d, guest);
    if (pg && pg->recipe.description.kept && !host_guest(d, guest) && !host_is_moving(d, guest) &&
        !protected_kept(pg))
        pg->ends = true;
}

/* After a long absence all witnesses that this host knows may be gone. If the guest's Ethernet
 * shows it on another host with a later epoch, this host has lost it all the same. */
static void look_elsewhere(struct daemon *d, const struct survive_entry *e)
{
    struct survive_event ev = {.kind = SURVIVE_EV_ELSEWHERE, .id = e->guest};
    struct switch_place at;
    unsigned pos = 0;
    while (switch_place_next(d->vswitch, &e->env, &pos, &at))
        if (vi_id_equal(&at.guest, &e->guest) && at.epoch > e->epoch &&
            !vi_id_equal(&at.peer, &d->me.id)) {
            ev.peer = at.peer;
            (void)protect_step(d, &ev);
            return;
        }
}

void protect_look_at_guests(struct daemon *d, vi_time now)
{
    struct survive_view v;
    unsigned pos = 0;
    if (host_guests_unknown(d) || !host_recovered(d))
        return;

    struct found_guest g;
    for (unsigned at = 0; host_find_next(d, &at, &g) && g.listed;) {
        const struct env *e = protect_ordered(d, g.listed);
        if (e)
            look_at(d, &g, e);
    }
    protect_renew_stopped(d);

    while (survive_next(d->survive, &pos, &v)) {
        struct protected_guest *pg = protected_find(d, &v.entry->guest);

        if (pg && v.role == SURVIVE_OWNER) {
            look_for_missing(d, &pg->guest);
            if (protected_follow(pg) && host_guest(d, &pg->guest))
                pg->domid = host_guest(d, &pg->guest)->domid;
        }
        if (protect_owns(&v) && v.lack == SURVIVE_LACKS_TENURE &&
            now - v.since > UNHEARD_LEASES * v.entry->lease)
            look_elsewhere(d, v.entry);
    }
}

/* ---- for the core ---- */

static bool lacks_disk(const struct protected_guest *pg)
{
    for (unsigned i = 0; i < pg->recipe.n_disks; i++) {
        const struct disk_info *disk = host_disk(pg->d, &pg->recipe.disk[i].id);
        if (!disk || disk->record.kind != DISK_TRUE)
            return true;
    }
    return false;
}

/* A standby copy whose disk fails becomes an old one. */
static bool has_lost_disk(const struct protected_guest *pg)
{
    for (unsigned i = 0; i < pg->recipe.n_disks; i++) {
        const struct disk_info *disk = host_disk(pg->d, &pg->recipe.disk[i].id);
        if (disk && disk->record.kind == DISK_OLD)
            return true;
    }
    return false;
}

static bool can_stay(const struct protected_guest *pg)
{
    for (unsigned i = 0; i < pg->recipe.n_disks; i++) {
        const struct disk_info *disk = host_disk(pg->d, &pg->recipe.disk[i].id);
        if (!disk || !disk_can_stay(&disk->record))
            return false;
    }
    return true;
}

/* Guests with a start order, then environments by their priority, and in each the head first. */
static unsigned start_order(const struct env *e, const struct hv_description *desc)
{
    bool head = desc->n_vifs > 1 && (desc->kept || vi_id_is_zero(&desc->vifs[1].environment));
    unsigned steps = SURVIVE_ORDER_LAST / 2;

    if (guest_start_of(desc).order)
        return 0; /* start_order.c tells them apart */
    return (ENV_PRIORITY_MAX - e->priority) * steps / ENV_PRIORITY_MAX * 2 + !head;
}

/* `xl destroy` is how an operator gets rid of a guest of his own that has nothing to lose. */
static bool was_thrown_away(const struct protected_guest *pg, const struct kept_guest *kept)
{
    struct survive_view v;
    return kept->is.origin == ORIGIN_MIGRATED && !pg->recipe.n_disks &&
           !protected_has_shared_disks(pg) && !(pg->domid && kept->watch.shut_down == pg->domid) &&
           !kept->starting && !kept->watch.moves_off && !pg->d->protect->leaving &&
           !(survive_find(pg->d->survive, &pg->guest, &v) && v.off);
}

static void add_keeping(const struct protected_guest *pg, struct survive_facts *out)
{
    const struct kept_guest *kept = protected_kept(pg);
    if (!kept || was_thrown_away(pg, kept))
        return;

    out->kept = true;
    out->ended = kept->is.want != WANT_RUN || pg->d->protect->leaving;
    out->starting = !out->ended && guest_status(pg->d->keeper, &pg->guest).start_pending;
}

/* A mirror has a fixed size, and a failover would undo a rollback. */
static bool job_forbids_standby(const struct protected_guest *pg)
{
    struct guest_job about = {.guest = pg->guest, .n_disks = pg->recipe.n_disks};

    for (unsigned i = 0; i < about.n_disks; i++)
        about.disks[i] = pg->recipe.disk[i].id;
    return host_has_job_on(pg->d, &about, JOB_BIT(JOB_DISK_GROW) | JOB_BIT(JOB_ROLLBACK));
}

void protect_facts(void *arg, const struct vi_id *guest, struct survive_facts *out)
{
    struct daemon *d = arg;
    const struct protected_guest *pg = protected_find(d, guest);
    const struct hv_guest *g = host_guest(d, guest);
    const struct env *e =
        pg && pg->hash ? envs_by_id(d, &pg->recipe.description.vifs[0].environment) : NULL;
    out->disks = pg && pg->recipe.n_disks;
    out->known = !host_guests_unknown(d) && (!out->disks || host_disks(d)->known);
    out->here = g && g->state != HV_SHUTDOWN;
    out->suspended = g && g->state == HV_SUSPENDED;
    if (!e)
        return;

    const struct kept_guest *record = keeper_find(d->keeper, guest);
    const char *name = pg->recipe.description.name;
    out->wanted = env_protects(&e->protection, guest, name) && !pg->ends &&
                  !(record && record->is.renews) && !host_copy(d, guest) &&
                  (!g || !g->n_vifs || envs_of_guest(d, g) == e);
    add_keeping(pg, out);
    out->disk_failed =
        g ? standby_own_failed(d, guest) || (g->incoming && has_lost_disk(pg)) : lacks_disk(pg);
    out->salvaged = handover_salvages(d, guest);
    out->needs_copy = handover_needs_copy(d, guest);
    out->cannot_stay = !can_stay(pg);
    out->disk_grows = !out->disk_failed && (has_other_sizes(pg) || job_forbids_standby(pg));
    out->env = e->def.id;
    out->witnesses = e->protection.witnesses;
    out->order = start_order(e, &pg->recipe.description);
    out->epoch = host_guest_epoch(d, guest);
    out->recipe = pg->hash;
    out->amends = pg->amends;
}
