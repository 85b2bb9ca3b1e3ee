/* The commands that change this host's disks: create, adopt and remove. Each refusal says
 * what the operator can do instead. */
#include "peer/daemon/disks/internal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/err.h"
#include "peer/daemon/core/rpc_fields.h"
#include "xen/disks/image/inspect.h"
#include "peer/daemon/guests/guests.h"

/* Longer than a disk's name may be, so that new_name() can say what is wrong with a long one. */
#define NAME_ASKED 256
/* A new disk appears in the list of disks within this time, unless it was removed again. */
#define SEEN_MOST (5 * VI_SEC)

/* A command that waits for the agent's answer. */
struct order {
    LIST_ENTRY(order) link; /* of a removal */
    struct daemon *d;
    struct rpc_call *call;
    struct vi_id disk;
    char name[DISK_NAME], guest_name[HV_NAME_MAX];
    uint64_t bytes;
    uint8_t image[HV_HASH_SIZE];
    bool has_image;
    char warning[OBJECTION_TEXT];
    bool unused; /* no guest has the disk, so what still holds it will let go */
};

static struct order *order_new(struct daemon *d, struct rpc_call *call)
{
    struct order *o = rpc_state(call, sizeof *o);
    if (o)
        *o = (struct order){.d = d, .call = call};
    return o;
}

static void said(const struct order *o, const char *what)
{
    daemon_tell(o->d, EVENT_OF_DISK, o->name, "disk %s %s", o->name, what);
    host_disks_changed(o->d);
}

static void failed(struct order *o, int err, const char *detail)
{
    rpc_error(o->call, err, "%s", detail && detail[0] ? detail : vi_strerror(err));
}

static bool disks_there(struct daemon *d, struct rpc_call *call)
{
    if (host_disks(d)->ops)
        return true;
    rpc_error(call, VI_EUNSUPPORTED,
              "this host has no writable disks: its root process doesn't support them");
    return false;
}

static bool new_name(struct daemon *d, struct rpc_call *call, const char *name)
{
    const struct disk_info *k = host_disk_holding(d, name);
    char advice[DISK_OLD_ADVICE];

    if (!disk_name_ok(name))
        rpc_error(call, VI_EINVAL,
                  "`%.64s` can't be a disk's name: use letters, digits, `_`, `.` and `-`, at most "
                  "%d in all, and begin with a letter or digit",
                  name, DISK_NAME - 17);
    else if (k && host_disk_home(d, &k->record.id))
        rpc_error(call, VI_EEXIST, "a guest of %s has a disk %s on this host: use another name",
                  host_disk_home(d, &k->record.id), name);
    else if (k && k->record.kind == DISK_OLD)
        rpc_error(call, VI_EEXIST,
                  "this host has a stale copy of a disk %s already: use another name, or %s", name,
                  disk_old_advice(&k->record, advice));
    else if (k)
        rpc_error(call, VI_EEXIST,
                  "there is a disk %s on this host already: use another name, or remove that disk "
                  "with `violin disk remove %s`",
                  name, name);
    else
        return true;
    return false;
}

/* ---- create ---- */

static struct disk_making *making_place(struct daemon *d)
{
    struct disk_making *old = NULL;
    for (unsigned i = 0; i < DISK_MAKINGS; i++) {
        struct disk_making *m = &d->disk_orders->making[i];
        if (!m->used)
            return m;
        if (m->over && (!old || m->ended < old->ended))
            old = m;
    }
    return old;
}

static void on_created(void *arg, int err, const char *detail)
{
    struct disk_making *m = arg;
    char text[400];
    m->over = true;
    m->ended = daemon_now();
    m->err = err;
    snprintf(m->why, sizeof m->why, "%s", err ? detail[0] ? detail : vi_strerror(err) : "");
    snprintf(text, sizeof text, err ? "disk %s can't be created: %s" : "disk %s is created%s",
             m->name, m->why);
    if (err == VI_ECANCELED)
        return; /* the daemon is ending */
    daemon_tell(m->d, EVENT_OF_DISK, m->name, "%s", text);
    host_disks_changed(m->d);
}

void disks_making_progress(void *arg, uint64_t in_sync, uint64_t sectors, uint64_t to_copy)
{
    struct disk_making *m = arg;
    (void)sectors;
    m->written = in_sync;
    m->of = to_copy;
}

struct disk_making *disks_making_new(struct daemon *d, struct rpc_call *call, const char *name,
                                     uint64_t sectors)
{
    struct disk_making *m = making_place(d);

    if (!m) {
        rpc_error(
            call, VI_EFULL,
            "%d disks are being created or moved, which is the most: try again when one is done",
            DISK_MAKINGS);
        return NULL;
    }
    *m = (struct disk_making){.used = true, .d = d, .sectors = sectors};
    vi_rng_id(&d->rng, &m->id);
    m->disk = m->id;
    snprintf(m->name, sizeof m->name, "%s", name);
    return m;
}

static void create(struct order *o)
{
    struct disks *all = host_disks(o->d)->ops;
    struct disk_making *m = disks_making_new(o->d, o->call, o->name, disks_sectors_for(o->bytes));
    if (!m)
        return;

    int err = all->ops->create(all, &m->id, m->name, m->sectors, o->has_image ? o->image : NULL,
                               disks_making_progress, on_created, m);
    m->used = !err;
    if (err) {
        failed(o, err, "the root process can't be asked now: try again in a moment");
        return;
    }

    strcpy(m->warning, o->warning);
    struct vi_writer *w = rpc_begin_map(o->call);
    put_id(w, "id", &m->id);
    rpc_end(o->call);
}

/* Without a size, the disk gets that of the image. This process knows it only if it can read the
 * image. */
static void size_and_create(struct order *o)
{
    const struct image_file *f = image_here(o->d, o->image);
    struct objections found = {.n = 0};
    if (f)
        image_inspect(f->path, f->name, IMAGE_FOR_DATA, &found);
    strcpy(o->warning, found.warning[0]);

    if (found.refusal[0]) {
        failed(o, VI_EINVAL, found.refusal);
    } else if (!o->bytes && !f) {
        failed(
            o, VI_EINVAL,
            "this image's size isn't known here: give the disk a size, as in `--copy root.img:4G`");
    } else if (f && o->bytes && o->bytes < f->size) {
        char why[120];
        snprintf(why, sizeof why, "the image has %llu MiB, more than the disk: use a larger size",
                 (unsigned long long)((f->size + (1 << 20) - 1) >> 20));
        failed(o, VI_EINVAL, why);
    } else {
        o->bytes = o->bytes ? o->bytes : f->size;
        create(o);
    }
}

static void on_image(void *arg, int err, const char *detail, const uint8_t hash[HV_HASH_SIZE])
{
    struct order *o = arg;
    if (err) {
        failed(o, err,
               err != VI_ENOTFOUND ? detail
                                   : "there is no such image on this host: use `violin image add "
                                     "FILE` or `violin image fetch IMAGE` first");
        return;
    }
    memcpy(o->image, hash, HV_HASH_SIZE);
    size_and_create(o);
}

/* Finds the image's hash: in the daemon's list, or else by asking the agent for the name. */
static void find_image(struct order *o, const char *image)
{
    struct daemon *d = o->d;
    char why[200];
    const struct image_file *f = image_by_text(d, image, why, sizeof why);
    int err;
    o->has_image = true;
    if (f)
        memcpy(o->image, f->hash, HV_HASH_SIZE);
    if (f || !image_hash_parse(o->image, image)) {
        size_and_create(o);
        return;
    }
    if (strchr(image, '/')) {
        failed(o, VI_EINVAL,
               "this is a path: add the file with `violin image add FILE` first, then use the "
               "image's name here");
        return;
    }
    err = strlen(image) < HV_NAME_MAX
              ? host_hypervisor(d)->ops->image(host_hypervisor(d), image, on_image, o)
              : VI_EINVAL;
    if (err)
        failed(o, err, vi_strerror(err));
}

void disks_do_disk_create(struct daemon *d, struct rpc_call *call)
{
    uint64_t size = rpc_number(call, "size");
    char name[NAME_ASKED], image[IMAGE_PATH_MAX];
    struct order *o;
    if (!rpc_copy_text(call, "name", name, sizeof name) ||
        !rpc_copy_text(call, "image", image, sizeof image) || !disks_there(d, call) ||
        !new_name(d, call, name))
        return;
    if (!size && !image[0]) {
        rpc_error(
            call, VI_EINVAL,
            "how large? Give the disk a size such as 10G, or an image to copy with `--copy IMAGE`");
        return;
    }
    o = order_new(d, call);
    if (!o)
        return;
    memcpy(o->name, name, sizeof o->name); /* it fits: new_name() has checked it */
    o->bytes = size;
    if (image[0])
        find_image(o, image);
    else
        create(o);
}

const struct disk_making *disks_making_named(struct daemon *d, struct rpc_call *call)
{
    const char *text = rpc_text(call, "id");
    struct vi_id id;

    for (unsigned i = 0; vi_id_parse(&id, text) == 0 && i < DISK_MAKINGS; i++)
        if (d->disk_orders->making[i].used && vi_id_equal(&d->disk_orders->making[i].id, &id))
            return &d->disk_orders->making[i];
    rpc_error(
        call, VI_ENOTFOUND,
        "no disk with this id was created lately: `violin disk list` shows those that are here");
    return NULL;
}

void disks_do_disk_making(struct daemon *d, struct rpc_call *call)
{
    const struct disk_making *m = disks_making_named(d, call);
    if (!m)
        return;

    const struct disk_info *k = host_disk(d, &m->disk);
    bool over =
        m->over &&
        (m->err || k || daemon_now() - m->ended > SEEN_MOST); /* in the new list, with its device */
    struct vi_writer *w = rpc_begin_map(call);
    put_id(w, "id", &m->id);
    put_text(w, "name", m->name);
    put_uint(w, "size", m->sectors * 512);
    put_uint(w, "done_bytes", m->written * 512);
    put_uint(w, "of_bytes", m->of * 512);
    put_bool(w, "over", over);
    put_text(w, "why", m->why);
    if (m->warning[0])
        put_texts(w, "warnings", &m->warning, 1);
    if (over && k && k->device[0])
        put_text(w, "device", k->device);
    rpc_end(call);
}

/* ---- adopt ---- */

static void on_adopted_list(void *arg, int err, const char *detail, const struct disk_info *all,
                            unsigned n, const struct disk_space *space)
{
    struct order *o = arg;
    const struct disk_info *k = NULL;
    (void)space;
    for (unsigned i = 0; i < n; i++)
        if (vi_id_equal(&all[i].record.id, &o->disk))
            k = &all[i];
    if (err || !k) {
        failed(o, err ? err : VI_ENOTFOUND,
               err ? detail : "the disk was adopted, but is gone again");
        return;
    }

    struct vi_writer *w = rpc_begin_map(o->call);
    disks_write(o->d, w, k);
    rpc_end(o->call);
}

static void on_adopted(void *arg, int err, const char *detail)
{
    struct order *o = arg;
    struct disks *all = host_disks(o->d)->ops;
    if (!err)
        said(o, "is adopted");
    if (!err && all->ops->list(all, on_adopted_list, o) == 0)
        return;
    failed(o, err ? err : VI_EIO,
           err ? detail : "the disk is adopted: `violin disk list` shows its device");
}

void disks_do_disk_adopt(struct daemon *d, struct rpc_call *call)
{
    struct disks *all = host_disks(d)->ops;
    char name[NAME_ASKED], path[DISK_PATH];
    struct order *o;
    int err;
    if (!rpc_copy_text(call, "name", name, sizeof name) ||
        !rpc_copy_text(call, "path", path, sizeof path) || !disks_there(d, call) ||
        !new_name(d, call, name))
        return;
    if (path[0] != '/') {
        rpc_error(
            call, VI_EINVAL,
            "`%s` is not a complete path: give that of a block device or file, beginning with `/`",
            path);
        return;
    }
    o = order_new(d, call);
    if (!o)
        return;
    vi_rng_id(&d->rng, &o->disk);
    memcpy(o->name, name, sizeof o->name);
    err = all->ops->adopt(all, &o->disk, name, path, on_adopted, o);
    if (err)
        failed(o, err, "the root process can't be asked now: try again in a moment");
}

/* ---- remove ---- */

bool disks_is_being_removed(const struct daemon *d, const struct vi_id *disk)
{
    const struct order *o;

    LIST_FOREACH (o, &d->disk_orders->removals, link)
        if (vi_id_equal(&o->disk, disk))
            return true;
    return false;
}

static void on_unlisted(void *arg, int err)
{
    struct order *o = arg;

    (void)err; /* the disk is gone in any case */
    LIST_REMOVE(o, link);
    put_text_if_any(rpc_begin_map(o->call), "stranded", o->guest_name);
    rpc_end(o->call);
}

static void on_removed(void *arg, int err, const char *detail)
{
    struct order *o = arg;
    if (err) {
        LIST_REMOVE(o, link);
        failed(o, err == VI_ESTATE && o->unused ? VI_EAGAIN : err, detail);
        return;
    }

    said(o, "is removed");
    if (host_disks_ask(o->d, on_unlisted, o))
        on_unlisted(o, VI_EIO);
}

/* Also of guests that Violin didn't make, whose disks an operator may remove while they are off. */
static const char *recorded_user(struct daemon *d, const struct disk_info *k)
{
    struct found_guest user;
    bool is_claimed = host_find_by_disk(d, &k->record.id, &user) && !found_is_left_to_xl(&user);

    return is_claimed ? user.name : NULL;
}

static bool is_in_no_record(struct daemon *d, struct rpc_call *call, const struct disk_info *k)
{
    const char *user = recorded_user(d, k);
    return !user || rpc_refuse(call, VI_ESTATE, "%s stays: %s has it, too", k->record.name, user);
}

/* Refuses what is wrong before the agent is asked. */
static bool may_remove(struct daemon *d, struct rpc_call *call, const struct disk_info *k,
                       bool force, bool unused)
{
    struct job_request job = job_for_disk(d, JOB_DISK_REMOVE, &k->record.id);
    char user[HV_NAME_MAX + 32], state[200], typed[HV_FULL_NAME_MAX];
    const char *name = k->record.name;

    /* The removal of its guest waits until the agent lets go of it: see on_removed(). */
    job.ignores = unused ? JOB_BIT(JOB_BACKUP) | JOB_BIT(JOB_DISK_MOVE) : 0;
    disks_user(d, &k->record.id, user, sizeof user);
    if (k->record.kind == DISK_ARRIVING && handover_has_disk(d->handovers, &k->record.id))
        rpc_error(call, VI_ESTATE,
                  "%s is %s: this copy is removed by itself if the migration fails (see `violin "
                  "handover list`)",
                  name, disks_state(d, k, state, sizeof state));
    else if (!host_job_may_begin(d, call, job))
        return false;
    else if (user[0])
        rpc_error(call, VI_ESTATE,
                  "%s has it: use `violin disk detach %s` first, or remove the guest", user,
                  host_disk_typed(d, &k->record.id, name, typed));
    else if (k->record.kind == DISK_STANDBY && (k->busy || !force))
        rpc_error(
            call, VI_ESTATE,
            "%s is the standby copy of a protected guest: use `violin env unprotect` first%s", name,
            k->busy ? "" : ". It may be the last copy; to remove it all the same, use --force");
    else if (k->record.kind == DISK_TRUE && !k->record.below[0] && !force)
        rpc_error(
            call, VI_ESTATE,
            "%s is the primary copy: its data%s would be lost, and a guest that isn't running may "
            "need it. To remove it all the same, use --force",
            name, k->snapshots ? " and snapshots" : "");
    else
        return true;
    return false;
}

static void remove_copy(struct daemon *d, struct rpc_call *call, const struct disk_info *k,
                        bool unused)
{
    struct disks *all = host_disks(d)->ops;
    struct order *o = order_new(d, call);
    int err;

    if (!o)
        return;
    memcpy(o->name, k->record.name, sizeof o->name);
    const char *user = k->record.kind == DISK_TRUE ? recorded_user(d, k) : NULL;
    bool outlasts_its_guest =
        k->record.kind == DISK_TRUE && !user && (k->hold != DISK_FREE || k->busy);
    o->unused = unused || outlasts_its_guest; /* its standby copy is about to be given up */
    snprintf(o->guest_name, sizeof o->guest_name, "%s", user ? user : "");
    host_disk_is_unwanted(d, &k->record.id);
    o->disk = k->record.id;
    LIST_INSERT_HEAD(&d->disk_orders->removals, o, link);
    if (k->record.kind == DISK_ARRIVING) /* its migration is forgotten, and can't discard it */
        err = all->ops->discard(all, &k->record.by, &k->record.id, on_removed, o);
    else
        err = all->ops->remove(all, &k->record.id, on_removed, o);
    if (err) {
        LIST_REMOVE(o, link);
        failed(o, err, "the root process can't be asked now: try again in a moment");
    }
}

static void remove_unless_last(struct disk_copies *q, const struct disk_info *k)
{
    bool confirmed = q->removed;

    for (unsigned i = 0; i < q->roll.n; i++)
        confirmed |= disks_supersedes(&q->copy[i], &k->record);
    if (!confirmed)
        rpc_error(
            q->call, VI_ESTATE,
            "this may be the last copy of %s: no host of this domain confirms that it has the true "
            "one. `violin disk revive %s` uses it again; `--force` deletes it for good",
            k->record.name, k->record.name);
    else if (may_remove(q->d, q->call, k, false, false))
        remove_copy(q->d, q->call, k, false);
}

static bool may_be_last(const struct disk_info *k)
{
    return k->record.kind == DISK_OLD && disk_is_deleted_by_remove(&k->record) && !k->replaced &&
           k->record.worth != DISK_IS_VISITORS;
}

void disks_do_disk_remove(struct daemon *d, struct rpc_call *call)
{
    const char *text = rpc_text(call, "disk");
    bool force = rpc_flag(call, "force");
    bool unused = rpc_flag(call, "unused");
    const struct disk_info *k;

    if (!(k = disks_named(d, call, text)) || (unused && !is_in_no_record(d, call, k)) ||
        !may_remove(d, call, k, force, unused))
        return;
    if (!force && may_be_last(k))
        (void)disks_ask_copies(d, call, &k->record.id, remove_unless_last);
    else
        remove_copy(d, call, k, unused);
}
