/* This host's own guests: which of them should be protected and can be, what they are started from,
 * and what the core must know about them. */
#include "peer/daemon/protect/internal.h"

#include <stdio.h>
#include <string.h>

#include "peer/base/wire.h"

/* A guest that somebody has just started may yet turn out to be a copy of another host's. */
#define SETTLED_MS        3000
#define DESCRIBED_AT_ONCE 4
#define UNHEARD_LEASES    2 /* without a tenure, before other hosts are asked for the guest */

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
    return e && e->protection.on && !g->incoming && g->state != HV_SHUTDOWN &&
                   host_owns(d, &g->uuid) && !host_copy(d, &g->uuid)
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
                   "takeover: convert it to raw";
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

/* ---- their recipes ---- */

/* False: nothing was set. */
static bool settings_of(const struct daemon *d, const struct vi_id *guest, struct guest_settings *s)
{
    const struct kept_guest *kept = keeper_find(d->keeper, guest);
    struct hv_description desc;
    return kept && guest_described(&kept->is, &desc) && guest_settings_read(s, desc.options);
}

/* A hash of what may change about a guest while it runs, or when it comes to another host. */
static uint64_t made_of(const struct daemon *d, const struct hv_guest *g)
{
    uint8_t bytes[1280];
    struct guest_settings set;
    struct vi_writer w;
    vi_writer_init(&w, bytes, sizeof bytes);
    vi_write_str(&w, g->name);
    if (settings_of(d, &g->uuid, &set)) /* stored hashes of earlier releases must still fit */
        vi_write_bin(&w, &set, set.min_mib ? sizeof set : offsetof(struct guest_settings, min_mib));
    for (unsigned i = 0; i < g->n_vifs; i++) {
        vi_write_bin(&w, g->vifs[i].mac, sizeof g->vifs[i].mac);
        vi_write_str(&w, g->vifs[i].bridge);
    }
    for (unsigned i = 0; i < g->n_disks; i++) {
        const struct disk_info *disk = host_disk(d, &g->disks[i].id);
        vi_write_str(&w, g->disks[i].vdev);
        vi_write_bin(&w, g->disks[i].hash, HV_HASH_SIZE);
        vi_write_id(&w, &g->disks[i].id);
        vi_write_uint(&w, disk ? disk->record.generation : 0);
        if (storage_id_of(&g->disks[i], NULL))
            vi_write_uint(&w, recipe_hash((const uint8_t *)g->disks[i].storage_id,
                                          strlen(g->disks[i].storage_id)));
    }
    return recipe_hash(bytes, w.len);
}

bool protect_list_disks(const struct daemon *d, struct recipe *r)
{
    struct hv_description *desc = &r->description;

    for (unsigned i = 0; i < desc->n_disks; i++) {
        const struct disk_info *disk = host_disk(d, &desc->disks[i].id);
        struct handover_disk *k = &r->disk[r->n_disks];

        storage_set_proof(&desc->disks[i], 0); /* each standby asks for its own */
        if (desc->disks[i].kind != HV_DISK_MOVABLE)
            continue;
        if (!disk || disk->record.kind != DISK_TRUE || r->n_disks++ == HANDOVER_DISKS)
            return false;

        snprintf(k->name, sizeof k->name, "%s", disk->record.name);
        k->id = disk->record.id;
        k->sectors = disk->record.sectors;
        k->generation = disk->record.generation;
    }
    return true;
}

/* Completes what the hypervisor has said. False: the lists of guests or disks are behind it. */
static bool complete(struct daemon *d, const struct hv_guest *g, struct recipe *r)
{
    struct hv_description *desc = &r->description;

    guests_describe(d, &g->uuid, desc);
    if (desc->boot_kb) /* its present memory may be too little to boot with */
        desc->target_kb = desc->boot_kb;
    desc->boot_kb = desc->wanted_kb = 0;
    guest_settings_apply(desc);
    memset(desc->cpu_features, 0, sizeof desc->cpu_features); /* only a migration needs them */

    r->kb = desc->target_kb + g->extra_kb;
    r->made_of = made_of(d, g);

    if (!g->n_vifs && envs_of_guest(d, g))
        desc->vifs[0].environment = envs_of_guest(d, g)->def.id;
    for (unsigned i = 0; i < desc->n_vifs && i < g->n_vifs; i++) {
        const struct env *e = envs_by_bridge(d, g->vifs[i].bridge);
        desc->vifs[i].environment = e ? e->def.id : (struct vi_id){0};
    }

    return protect_list_disks(d, r) && desc->n_vifs == g->n_vifs;
}

static bool has_standby(const struct protected_guest *pg)
{
    struct survive_view v;
    return survive_find(pg->d->survive, &pg->guest, &v) && survive_has_standby(v.entry);
}

/* Does it differ from the present recipe only in what each host has its own way? */
static bool starts_the_same(const struct protected_guest *pg, const struct recipe *r)
{
    struct recipe same = *r;
    uint8_t bytes[RECIPE_MAX];

    same.kb = pg->recipe.kb;
    same.made_of = pg->recipe.made_of;
    for (unsigned i = 0; i < same.n_disks; i++) {
        same.disk[i].generation = pg->recipe.disk[i].generation;
        memcpy(same.disk[i].name, pg->recipe.disk[i].name, sizeof same.disk[i].name);
    }

    int len = recipe_encode(&same, bytes);
    return len > 0 && recipe_hash(bytes, (size_t)len) == pg->hash;
}

/* A guest that has migrated keeps its recipe for as long as it keeps its standby copy. */
static int take_recipe(struct protected_guest *pg, struct recipe *r)
{
    uint8_t bytes[RECIPE_MAX];
    struct survive_view v;
    bool same_disks = r->n_disks == pg->recipe.n_disks;
    int len;
    for (unsigned i = 0; i < r->n_disks; i++)
        same_disks &= protected_has_disk(pg, &r->disk[i].id);
    if (survive_find(pg->d->survive, &pg->guest, &v)) {
        if (!same_disks || v.role != SURVIVE_OWNER)
            return VI_EAGAIN;
        /* A new weight isn't worth another recipe, which needs other standby copies. */
        uint32_t weight = r->description.weight;
        r->description.weight = pg->recipe.description.weight;
        if (!starts_the_same(pg, r))
            r->description.weight = weight;
    }
    pg->fits_also = r->n_disks && has_standby(pg) && starts_the_same(pg, r) ? r->made_of : 0;
    if (pg->fits_also)
        return 0;

    len = recipe_encode(r, bytes);
    if (len < 0)
        return len;
    return recipe_hash(bytes, (size_t)len) == pg->hash
               ? 0
               : protected_set_recipe(pg, bytes, (size_t)len);
}

static void on_described(void *arg, int err, const char *detail, const struct hv_description *desc)
{
    struct protected_guest *pg = arg;
    const struct hv_guest *g = host_guest(pg->d, &pg->guest);
    struct recipe r = {0};
    if (!err)
        r.description = *desc;
    if (!err && (!g || host_is_moving(pg->d, &pg->guest) || !complete(pg->d, g, &r)))
        err = VI_EAGAIN;
    if (!err) {
        err = take_recipe(pg, &r);
        pg->domid = err ? 0 : g->domid;
        detail = "its description can't be stored";
    }
    protected_step_ended(pg, err, detail);
    pg->d->protect->next_look = 0;
}

static void describe(struct protected_guest *pg, const struct hv_guest *g)
{
    struct hypervisor *h = host_hypervisor(pg->d);
    const struct protected_guest *other;
    unsigned busy = 0;
    LIST_FOREACH (other, &pg->d->protect->guests, link)
        busy += other->busy && vi_id_is_zero(&other->owner);
    if (!pg->busy && busy < DESCRIBED_AT_ONCE && daemon_now() >= pg->again)
        pg->busy = h->ops->describe(h, g->domid, &g->uuid, on_described, pg) == 0;
}

static void tell_of_weight(struct protected_guest *pg, const struct hv_guest *g,
                           const struct env *e)
{
    if (!host_recalled(pg->d) || pg->told_weight == g->own_weight)
        return;

    pg->told_weight = g->own_weight;
    if (pg->recipe.description.weight != g->own_weight)
        daemon_record(pg->d, EVENT_OF_GUEST, g->name,
                      "a failover would start %s with CPU weight %u instead of %u: use `violin env "
                      "unprotect %s`, and protect it again",
                      g->name, pg->recipe.description.weight, g->own_weight, e->def.name);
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

/* True: a disk here has another size by now. `r` may be NULL, or gets the sizes. */
static bool has_other_sizes(const struct protected_guest *pg, struct recipe *r)
{
    bool has = false;
    for (unsigned i = 0; i < pg->recipe.n_disks; i++) {
        const struct disk_info *disk = host_disk(pg->d, &pg->recipe.disk[i].id);
        if (!disk || disk->record.kind != DISK_TRUE)
            continue;
        has |= disk->record.sectors != pg->recipe.disk[i].sectors;
        if (r)
            r->disk[i].sectors = disk->record.sectors;
    }
    return has;
}

/* This needs no description, so it works for a guest that is off, too. */
static void follow_growth(struct protected_guest *pg)
{
    if (!pg || !has_other_sizes(pg, NULL) || host_is_moving(pg->d, &pg->guest))
        return;
    struct recipe r = pg->recipe;
    (void)has_other_sizes(pg, &r);
    (void)take_recipe(pg, &r); /* if it fails, the next look tries again */
}

/* A guest that is off can't be described, but it may have migrated or got other settings. */
static void follow_record(struct protected_guest *pg)
{
    if (!pg || !pg->hash || host_guest(pg->d, &pg->guest) || host_is_moving(pg->d, &pg->guest))
        return;

    struct recipe r = pg->recipe;
    struct guest_settings set;
    if (settings_of(pg->d, &pg->guest, &set) && guest_settings_write(&set, r.description.options))
        guest_settings_apply(&r.description);
    r.kb = r.kb - pg->recipe.description.target_kb + r.description.target_kb;

    for (unsigned i = 0; i < r.n_disks; i++) {
        const struct disk_info *disk = host_disk(pg->d, &r.disk[i].id);
        if (disk && disk->record.kind == DISK_TRUE)
            r.disk[i].generation = disk->record.generation;
    }
    (void)take_recipe(pg, &r); /* if it fails, the next look tries again */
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
    if (!d->protect->fence_known || d->protect->fence.orphans || protected_shares_disk(pg) ||
        protect_step(d, &ev))
        return false;

    pg->renewal = RENEWAL_NONE;
    /* This makes the guest Violin's, so that xendomains neither saves nor starts it. */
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

/* A replica's writable disks never change: they are the ones that are released, retired or
 * discarded at its end. So if one is attached or detached, the protection ends and begins anew. It
 * does so, too, if `xl` has started the guest past the mirror. */
static void look_at(struct daemon *d, const struct hv_guest *g, const struct env *e)
{
    struct protected_guest *pg = protected_get(d, &g->uuid);
    struct survive_view v;
    bool has_replica = survive_find(d->survive, &g->uuid, &v), fits, impossible;
    char why[PROTECT_WHY];
    if (!pg || g->state != HV_RUNNING || (has_replica && v.role != SURVIVE_OWNER))
        return;
    fits = pg->hash && (pg->recipe.made_of == made_of(d, g) ||
                        (pg->fits_also == made_of(d, g) && has_standby(pg)));
    impossible = protect_impossible(d, g, e->protection.disks, why);
    const struct vi_id *direct = direct_disk(d, g);
    pg->ends = direct || device_against(d, g, e->protection.disks) || has_other_disks(pg, g) ||
               (!fits && (pg->refused || impossible));
    if (impossible || (has_replica && pg->ends) || host_is_moving(d, &g->uuid))
        return;
    if (direct)
        rebind(pg, direct);
    else if (!fits || pg->domid != g->domid) /* a new domain may have another configuration */
        describe(pg, g);
    else if (!has_replica && !pg->ends && host_guest_for(d, &g->uuid) >= SETTLED_MS)
        (void)protected_enrol(pg);
    else if (has_replica)
        tell_of_weight(pg, g, e);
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

bool protect_end_until_start(struct daemon *d, const struct vi_id *guest)
{
    struct protected_guest *pg = protected_find(d, guest);
    if (pg) {
        pg->ends = true;
        pg->renewal = RENEWAL_NONE;
    }
    return !host_guest_protected(d, guest);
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

    struct protected_guest *pg;
    LIST_FOREACH (pg, &d->protect->guests, link)
        protected_tend_renewal(pg);
    for (unsigned i = 0; i < host_guests(d)->n; i++) {
        const struct env *e = protect_ordered(d, &host_guests(d)->guest[i]);
        if (e)
            look_at(d, &host_guests(d)->guest[i], e);
    }
    while (survive_next(d->survive, &pos, &v)) {
        if (v.role == SURVIVE_OWNER) {
            look_for_missing(d, &v.entry->guest);
            follow_growth(protected_find(d, &v.entry->guest));
            follow_record(protected_find(d, &v.entry->guest));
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

/* Environments by their priority, and in each the head first. */
static unsigned start_order(const struct env *e, const struct hv_description *desc)
{
    bool head = desc->n_vifs > 1 && (desc->kept || vi_id_is_zero(&desc->vifs[1].environment));
    unsigned steps = SURVIVE_ORDER_LAST / 2;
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
    out->wanted = e->protection.on && !pg->ends && pg->renewal != RENEWAL_ENDS &&
                  !host_copy(d, guest) && (!g || !g->n_vifs || envs_of_guest(d, g) == e);
    add_keeping(pg, out);
    out->disk_failed =
        g ? standby_own_failed(d, guest) || (g->incoming && has_lost_disk(pg)) : lacks_disk(pg);
    out->salvaged = handover_salvages(d, guest);
    out->needs_copy = handover_needs_copy(d, guest);
    out->cannot_stay = !can_stay(pg);
    out->disk_grows = !out->disk_failed && (has_other_sizes(pg, NULL) || job_forbids_standby(pg));
    out->env = e->def.id;
    out->witnesses = e->protection.witnesses;
    out->order = start_order(e, &pg->recipe.description);
    out->epoch = host_guest_epoch(d, guest);
    out->recipe = pg->hash;
}
