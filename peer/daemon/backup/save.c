/* The method `guest.backup`, on the guest's host: finds out what the guest is made of, and has the
 * agent send its disks to the command. */
#include "peer/daemon/backup/internal.h"

#include <stdio.h>
#include <string.h>

#include "peer/base/text.h"
#include "peer/daemon/federation/visitors.h"
#include "peer/daemon/guests/guests.h"
#include "peer/daemon/host/quiesce.h"
#include "peer/common/keeper/edited.h"
#include "peer/daemon/host/gone.h"

__attribute__((format(printf, 3, 4))) static bool refuse(struct backup_job *j, int err,
                                                         const char *fmt, ...)
{
    VI_FORMAT_ARGUMENTS(j->why, sizeof j->why, fmt);

    rpc_error(j->call, err, "%s can't be backed up: %s", j->m.guest.name, j->why);
    backup_job_free(j);
    return false;
}

/* ---- may it be? After false the job has ended. ---- */

static bool may_go_on(struct backup_job *j)
{
    const struct job_request r = {backup_as_job(j), .ignores = JOB_BIT(JOB_BACKUP)};

    if (!host_job_may_begin(j->d, j->call, r)) {
        backup_job_free(j);
        return false;
    }
    return host_owns(j->d, &j->m.guest.uuid) ||
           refuse(j, VI_ENOTFOUND, "it belongs to another host");
}

static bool is_left_out(const struct backup_job *j, const struct hv_disk *k)
{
    return vi_text_has_word(j->without, k->vdev, ',');
}

static bool can_have_snapshot(struct backup_job *j, const struct hv_disk *k)
{
    const struct disk_info *copy = k->kind == HV_DISK_MOVABLE ? host_disk(j->d, &k->id) : NULL;
    if (k->kind == HV_DISK_IMAGE && is_left_out(j, k))
        return refuse(j, VI_EINVAL, "its disk %s is an image, which `--without` doesn't take",
                      k->vdev);
    if (k->readonly || k->kind == HV_DISK_IMAGE || (is_left_out(j, k) && k->kind != HV_DISK_LOCAL))
        return true;
    if (k->kind == HV_DISK_SHARED)
        return refuse(j, VI_EUNSUPPORTED,
                      "its disk %s is on shared storage: use that storage's own snapshots, and "
                      "leave it out with `--without %s`",
                      k->vdev, k->vdev);
    if (k->kind == HV_DISK_LOCAL)
        return refuse(j, VI_EUNSUPPORTED,
                      "Violin may not read its disk %s: `violin guests` says how to allow that",
                      k->vdev);
    if (copy && copy->direct && disk_is_qcow2(&copy->record) && host_guest(j->d, &j->m.guest.uuid))
        return refuse(j, VI_EUNSUPPORTED, "disk %s: " DISK_SERVED_BY_QEMU ", or use `--without %s`",
                      copy->record.name, k->vdev);
    return true;
}

static void note_storage(struct disk_of_set *k, const struct disk_info *copy)
{
    struct disk_demand demand = {0};
    const char *home = disk_demand_read(copy->wish, &demand);

    if (copy->record.below[0])
        strcpy(k->wish, home[0] ? home : copy->adopted);
    disk_demand_write(k->wish, sizeof k->wish, demand);
}

/* Its record follows the domain in a moment, except for a volume that the guest uses directly. */
static bool refuse_unrecorded(struct backup_job *j, const struct hv_disk *k)
{
    const struct disk_info *copy = host_disk(j->d, &k->id);

    if (copy && !copy->direct)
        return refuse(j, VI_EAGAIN, "its disks have just changed: try again");
    return refuse(j, VI_EUNSUPPORTED,
                  "Violin hasn't given it its disk %s: use `violin disk attach` for that", k->vdev);
}

static bool list_disks(struct backup_job *j)
{
    struct manifest *m = &j->m;
    const struct hv_guest *listed = host_guest(j->d, &m->guest.uuid);
    if (!manifest_find_disks(m, j->without, &m->left_out))
        return refuse(j, VI_EINVAL, BACKUP_NO_SUCH_DISKS, j->without);
    if (!manifest_list(m))
        return refuse(j, VI_EUNSUPPORTED, "it has more than %d writable disks", BACKUP_DISKS_MAX);

    for (unsigned i = 0; i < m->guest.n_disks; i++)
        if (!can_have_snapshot(j, &m->guest.disks[i]))
            return false;
    for (unsigned i = 0; listed && i < listed->n_disks; i++)
        if (listed->disks[i].kind == HV_DISK_MOVABLE &&
            !backup_uses_disk(&m->guest, &listed->disks[i].id))
            return refuse_unrecorded(j, &listed->disks[i]);

    for (unsigned i = 0; i < m->disks.n; i++) {
        struct disk_of_set *k = &m->disks.disk[i];
        const struct disk_info *copy = host_disk(j->d, &k->id);
        if (!copy || copy->record.kind != DISK_TRUE)
            return refuse(
                j, VI_EIO,
                "%s hasn't the primary copy of its disk %s: `--without %s` leaves that out",
                j->d->me.name, manifest_vdev(m, i), manifest_vdev(m, i));
        memcpy(k->name, copy->record.name, sizeof k->name);
        note_storage(k, copy);
        k->sectors = copy->record.sectors;
    }
    return true;
}

/* ---- the steps, from the last to the first ---- */

/* consistency: NULL if only the manifest is wanted. */
static void answer(struct backup_job *j, const char *consistency, const char *not_frozen)
{
    struct vi_writer *w = rpc_begin_map(j->call);

    put_text(w, "host", j->d->me.name);
    vi_write_str(w, "manifest");
    vi_write_strn(w, j->text, j->len);
    put_text_if_any(w, "consistency", consistency);
    put_text_if_any(w, "not_frozen", not_frozen);
    rpc_end(j->call);
    j->call = NULL;
    if (!j->awaits)
        backup_job_free(j);
}

static void on_thawed(void *arg, enum consistency is)
{
    struct backup_job *j = arg;

    j->awaits--;
    answer(j, consistency_name(is), quiesce_failure(j->thawing));
}

static void thaw(struct backup_job *j)
{
    if (!j->quiesce)
        return;

    j->awaits++;
    quiesce_end(j->quiesce, on_thawed, j);
    j->thawing = j->quiesce;
    j->quiesce = NULL;
}

static void on_taken(void *job, uint64_t in_sync, uint64_t sectors, uint64_t to_copy)
{
    (void)in_sync, (void)sectors, (void)to_copy;
    thaw(job);
}

static void on_saved(void *arg, int err, const char *detail)
{
    struct backup_job *j = arg;
    const char *name = j->m.guest.name, *host = net_member_name(j->d, &j->to);
    const char *what = j->is_clone ? "copy for a clone" : "backup";

    daemon_history(j->d, err ? daemon_event(j->d, EVENT_OF_GUEST, name,
                                            "the %s of %s to %s has failed: %s", what, name, host,
                                            detail[0] ? detail : vi_strerror(err))
                             : daemon_event(j->d, EVENT_OF_GUEST, name, "a %s of %s was sent to %s",
                                            what, name, host));
    thaw(j);
    if (!--j->awaits)
        backup_job_free(j);
}

static void begin_sending(void *arg)
{
    struct backup_job *j = arg;
    struct disks *disks = host_disks(j->d)->ops;
    int fd = backup_stream_to(j->d, j->call, &j->to, &j->stream);

    if (fd < 0)
        backup_job_free(j);
    else if (disks->ops->backup(disks, &j->m.disks, fd, on_taken, on_saved, j))
        refuse(j, VI_EIO, "the root process of %s can't be reached", j->d->me.name);
    else if (quiesce_expected(j->quiesce) != CONSISTENCY_FROZEN)
        thaw(j); /* its answer needn't wait for the snapshots */
}

static void freeze(struct backup_job *j)
{
    j->awaits++; /* until on_saved() */
    if (!(j->quiesce = quiesce_begin(j->d, &j->m.guest.uuid, begin_sending, j)))
        refuse(j, VI_ENOMEM, "out of memory");
}

static void add_names(struct daemon *d, struct manifest *m)
{
    for (unsigned i = 0; i < manifest_networks(m); i++) {
        const struct env *e = envs_by_id(d, &m->guest.vifs[i].environment);
        struct manifest_network *n = &m->network[i];
        if (!e)
            continue;

        strcpy(n->name, e->def.name);
        strcpy(n->bridge, e->def.bridge);
        n->shares = e->def.shares;
        n->strict = e->def.strict;
    }
    strcpy(m->environment, m->network[0].name);
    strcpy(m->owner,
           envs_owner(envs_if_granted(visitor_or_own_env(d, &m->guest.uuid), m->guest.name)));

    for (unsigned i = 0; i < m->n_images; i++) {
        const struct image_file *f = image_here(d, m->image[i].hash);
        snprintf(m->image[i].name, sizeof m->image[i].name, "%s", f ? f->name : "");
    }
}

static void on_disks(void *arg, int err);

/* The command would take VI_EAGAIN and VI_ENOTFOUND for a migration. */
static void on_rebound(void *job, int err, const char *detail)
{
    if (err)
        refuse(job, err == VI_EAGAIN || err == VI_ENOTFOUND ? VI_ESTATE : err, "%s", detail);
    else
        on_disks(job, 0);
}

/* False: the job waits for one more device, or has ended. */
static bool has_devices(struct backup_job *j)
{
    for (unsigned i = 0; i < j->m.disks.n && host_guest(j->d, &j->m.guest.uuid); i++) {
        const struct vi_id *id = &j->m.disks.disk[i].id;
        if (!host_disk(j->d, id)->direct)
            continue;
        if (host_disk_rebind(j->d, id, on_rebound, j))
            return refuse(j, VI_EIO, "the root process of %s can't be reached", j->d->me.name);

        j->awaits++;
        return false;
    }
    return true;
}

static void on_disks(void *arg, int err)
{
    struct backup_job *j = arg;

    j->awaits--;
    if (err) {
        refuse(j, VI_EIO, "%s can't list its disks", j->d->me.name);
        return;
    }
    /* Some jobs are in its way only if they have one of the disks that it lists. */
    if (!may_go_on(j) || !list_disks(j) || !may_go_on(j) ||
        (!vi_id_is_zero(&j->to) && !has_devices(j)))
        return;
    add_names(j->d, &j->m);
    int len = manifest_encode(&j->m, j->text);
    if (len < 0) {
        refuse(j, len, "its description can't be written down");
        return;
    }
    j->len = (size_t)len;
    if (vi_id_is_zero(&j->to))
        answer(j, NULL, NULL);
    else
        freeze(j);
}

/* Only Violin changes a pool's volumes, and then it asks for a new list. */
static bool has_its_disks_listed(const struct backup_job *j)
{
    const struct host_disks *all = host_disks(j->d);
    const struct hv_description *g = &j->m.guest;

    for (const struct hv_disk *k = g->disks; k < g->disks + g->n_disks; k++) {
        const struct disk_info *copy = host_disk(j->d, &k->id);
        bool is_pooled = copy && copy->record.kind == DISK_TRUE && copy->volume[0];

        if (k->kind == HV_DISK_MOVABLE && !is_pooled)
            return false;
    }
    return all->known && !all->again && !all->looking;
}

/* A list of all disks for each guest would make the rounds' cost grow with the square of them. */
static void ask_for_disks(struct backup_job *j)
{
    j->awaits++;
    if (j->kind == JOB_REPLICATE && has_its_disks_listed(j))
        on_disks(j, 0);
    else if (host_disks_ask(j->d, on_disks, j))
        on_disks(j, VI_EIO);
}

static void on_described(void *arg, int err, const char *detail, const struct hv_description *desc)
{
    struct backup_job *j = arg;
    uint8_t bytes[HV_DESCRIPTION_MAX];
    struct hv_description full;

    j->awaits--;
    if (!may_go_on(j))
        return;
    if (err) {
        refuse(j, host_retry_if_gone(err), "%s", detail[0] ? detail : vi_strerror(err));
        return;
    }

    full = *desc;
    if (full.boot_kb) /* its present memory may be too little to boot with */
        full.target_kb = full.boot_kb;
    int n = handover_describe(j->d, &j->m.guest.uuid, &full, bytes, sizeof bytes, &detail);
    if (n < 0 || hv_description_decode(&full, bytes, (size_t)n)) {
        refuse(j, VI_EUNSUPPORTED, "%s", detail);
        return;
    }
    j->m.guest = full;
    ask_for_disks(j);
}

/* A guest that Violin made is started from its record, and any other as it last ran. */
static void describe(struct backup_job *j, const struct hv_guest *listed,
                     const struct kept_guest *kept)
{
    struct hypervisor *h = host_hypervisor(j->d);
    struct hv_description desc;

    for (unsigned i = 0; listed && i < listed->n_disks; i++)
        if (!can_have_snapshot(j, &listed->disks[i]))
            return;

    bool has_record =
        kept && (!listed || kept->is.origin == ORIGIN_MADE || guest_edit_is_pending(&kept->is));
    if (has_record && guest_described(&kept->is, &desc)) {
        j->m.guest = desc;
        j->m.guest.kept = kept->is.origin == ORIGIN_MADE;
        ask_for_disks(j);
    } else if (!listed) {
        refuse(j, VI_EUNSUPPORTED, "Violin doesn't know what it is made of");
    } else if (!envs_of_guest(j->d, listed)) {
        refuse(j, VI_EREFUSED, "it is in no environment, so Violin leaves it alone");
    } else {
        j->awaits++;
        int err = h->ops->describe(h, listed->domid, &listed->uuid, on_described, j);
        if (err)
            on_described(j, err, "", NULL);
    }
}

static void begin(struct daemon *d, struct rpc_call *call, enum job_kind kind)
{
    uint64_t room = rpc_number(call, "room");
    bool clone = rpc_flag(call, "clone");
    struct vi_id stream, to;
    struct backup_job *j;
    const char *name = rpc_text(call, "guest"), *without = rpc_text(call, "without");
    if (!backup_param_id(call, "stream", false, &stream) ||
        !backup_param_id(call, "to", !vi_id_is_zero(&stream), &to))
        return;

    struct found_guest g;
    unsigned n = host_guests_unknown(d) ? 0 : host_find_by_name(d, name, &g);
    if (n && found_is_left_to_xl(&g)) {
        rpc_error(call, VI_ENOTFOUND, GUEST_LEFT_TO_XL, g.name, d->me.name);
        return;
    }
    if (!n || (!g.listed && (n > 1 || !guests_is_unlisted(d, g.kept)))) {
        rpc_error_for(call, VI_GUEST_NOT_HERE, VI_ENOTFOUND,
                      "%s has no guest `%s`, or several: `violin guests --all` shows all guests",
                      d->me.name, name);
        return;
    }

    if (!host_job_may_begin(d, call, job_for_guest(kind, &g.uuid)) ||
        !(j = backup_job_new(d, call, JOB_SAVES, &stream)))
        return;

    j->call = call;
    j->kind = kind;
    j->to = to;
    j->is_clone = clone;
    strcpy(j->without, without);
    j->m.disks.room = (room + DISK_SECTOR - 1) / DISK_SECTOR;
    j->m.guest.uuid = g.uuid;
    memcpy(j->m.guest.name, g.name, HV_NAME_MAX);
    if (may_go_on(j))
        describe(j, g.listed, g.kept);
}

void backup_do_backup(struct daemon *d, struct rpc_call *call)
{
    begin(d, call, JOB_BACKUP);
}

void backup_describe_for_round(struct daemon *d, struct rpc_call *call)
{
    begin(d, call, JOB_REPLICATE);
}
