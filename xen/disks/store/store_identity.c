/* Proves that a volume or file outside the folder is still the copy that its record means. See
 * store_internal.h.
 *
 * The proof is in the file ID.identity beside the record. A volume
 * of the pool has VOLUME.identity, since it may outlast its record. */
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "peer/base/fail.h"
#include "peer/base/file.h"
#include "peer/base/log.h"
#include "xen/disks/store/identity.h"
#include "xen/disks/internal.h"
#include "xen/disks/store/store_internal.h"
#include "xen/disks/store/volumes.h"

struct proof {
    struct vi_id object;
    struct vi_id contents; /* see looks_unused() */
};

static struct file proof_file(const struct disk_store *s, const struct disk_record *r)
{
    return r->below[0] ? file_of(&r->id, IDENTITY)
                       : file_of_volume(disk_store_outside(s, r).path, IDENTITY);
}

static bool read_file(const struct disk_store *s, struct file f, struct proof *out)
{
    int fd = openat(s->fd, f.name, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
    bool known = fd >= 0 && file_read_all(fd, out, sizeof *out);

    file_close(fd);
    return known;
}

static bool read_proof(const struct disk_store *s, const struct disk_record *r, struct proof *out)
{
    return read_file(s, proof_file(s, r), out);
}

static bool write_proof(const struct disk_store *s, const struct disk_record *r,
                        const struct proof *p)
{
    if (!file_replace_at(s->fd, proof_file(s, r).name, p, sizeof *p, FILE_DURABLE))
        return true;
    vi_log(VI_LOG_WARN, "disk", "the identity of %s can't be stored; check disk-folder", r->name);
    store_remove_file(s, r, IDENTITY);
    return false;
}

/* The old copy of an adopted disk keeps its name, so its operator may well put it to another use.
 */
static bool looks_unused(const struct disk_record *r)
{
    return r->kind == DISK_OLD && r->below[0] && r->home.kind == HOME_NONE;
}

bool store_record_identity(const struct disk_store *s, const struct disk_record *r)
{
    struct proof p = {0};

    return identity_of(disk_store_outside(s, r).path, &p.object) && write_proof(s, r, &p);
}

bool store_record_volume(const struct disk_store *s, const char *volume)
{
    struct proof p = {0};

    return identity_of(volume, &p.object) &&
           !file_replace_at(s->fd, file_of_volume(volume, IDENTITY).name, &p, sizeof p,
                            FILE_DURABLE);
}

void store_record_contents(const struct disk_store *s, const struct disk_record *r)
{
    struct proof p;

    if (looks_unused(r) && read_proof(s, r, &p) && identity_of_contents(r->below, &p.contents))
        write_proof(s, r, &p);
}

bool store_has_identity(const struct disk_store *s, const struct disk_record *r)
{
    struct proof p;

    return read_proof(s, r, &p);
}

/* ---- proving */

enum copy_identity store_identify_volume(const struct disk_store *s, const char *volume)
{
    struct proof was, is;

    if (!identity_of(volume, &is.object))
        return thin_is_gone(volume) ? COPY_GONE : COPY_UNPROVEN;
    if (!read_file(s, file_of_volume(volume, IDENTITY), &was))
        return COPY_UNPROVEN;
    return vi_id_equal(&was.object, &is.object) ? COPY_SAME : COPY_REPLACED;
}

enum copy_identity store_identify(const struct disk_store *s, const struct disk_record *r)
{
    struct proof was, is;

    if (disk_store_in_pool(s, r))
        return store_identify_volume(s, disk_store_outside(s, r).path);
    if (!r->below[0])
        return COPY_SAME;
    if (!identity_of(r->below, &is.object))
        return home_exists(disk_is_at_home(r) ? r->home.kind : HOME_DEVICE, r->below)
                   ? COPY_UNPROVEN
                   : COPY_GONE;
    if (!read_proof(s, r, &was))
        return COPY_UNPROVEN;
    if (!vi_id_equal(&was.object, &is.object))
        return COPY_REPLACED;

    if (looks_unused(r) &&
        !(identity_of_contents(r->below, &is.contents) && vi_id_equal(&was.contents, &is.contents)))
        return COPY_UNPROVEN;
    return COPY_SAME;
}

bool disk_store_seems_replaced(const struct disk_store *s, const struct disk_record *r)
{
    struct proof was, is;

    const struct disk_place at = disk_store_outside(s, r);
    if (!at.path[0] || !strncmp(at.path, "/dev/zvol/", strlen("/dev/zvol/")) ||
        access(at.path, F_OK))
        return false;
    return read_proof(s, r, &was) && identity_of(at.path, &is.object) &&
           !vi_id_equal(&was.object, &is.object);
}

int store_check_unused(const struct disk_store *s, const struct disk_record *r, char *why,
                       size_t cap)
{
    char bytes[DISK_PATH * 2];

    disk_store_bytes(s, r, bytes);
    foreign_lock_out(s->foreign, &r->id, NULL);

    /* A backup of this host must not keep a guest from its standby. */
    enum disk_whose whose = r->kind == DISK_STANDBY || !disk_store_outside(s, r).path[0]
                                ? USE_BY_WRITERS
                                : USE_BY_OTHERS;
    const char *use = store_device_state(s, r) == DEVICE_FITS ? NULL : disk_in_use(bytes, whose);
    return use ? vi_fail(VI_ESTATE, why, cap, "%s: %s", bytes, use) : 0;
}

int store_may_overwrite(const struct disk_store *s, const struct disk_record *r, char *why,
                        size_t cap)
{
    enum copy_identity is = store_identify(s, r);

    /* A stalled command may still make it, or rename it. */
    bool is_unsettled = is == COPY_UNPROVEN || disk_is_misnamed(r);
    if (is_unsettled && volume_is_stalled(disk_store_outside(s, r).path, why, cap))
        return VI_ESTATE;

    switch (is) {
    case COPY_SAME: return store_check_unused(s, r, why, cap);
    case COPY_GONE:
        return vi_fail(VI_ENOTFOUND, why, cap, "%s is gone", disk_store_outside(s, r).path);
    default:
        return vi_fail(VI_EREFUSED, why, cap, "%s may no longer be the copy of %s",
                       disk_store_outside(s, r).path, r->name);
    }
}

int store_destroy(const struct disk_store *s, const struct disk_record *r, char *why, size_t cap)
{
    int err = store_may_overwrite(s, r, why, cap);

    if (err == VI_EREFUSED)
        vi_log(VI_LOG_WARN, "disk", "%s; it is left alone", why);
    if (err == VI_EREFUSED || err == VI_ENOTFOUND)
        return 0;
    return err ? err : home_remove(r->home.kind, r->below, why, cap);
}

/* ---- a true copy */

int store_accept(struct disk_store *s, const struct disk_record *there, char *why, size_t cap)
{
    enum copy_identity is = store_identify(s, there);
    struct disk_record r = *there;
    struct disk_home home;

    if (is == COPY_REPLACED) {
        if (disk_is_at_home(&r) && home_of_path(&home, r.below, disk_is_qcow2(&r)) &&
            !strcmp(home.path, r.home.path))
            r.home = home;
        r.made = false;
        r.replacements++;
        store_remove_file(s, &r, UNCLEARED);
        int err = store_put_record(s, &r, why, cap);
        if (err)
            return err;
        vi_log(VI_LOG_WARN, "disk", "%s was replaced; the new one is the disk %s from now on",
               disk_store_outside(s, &r).path, r.name);
    }
    if (is == COPY_REPLACED || is == COPY_UNPROVEN)
        store_record_identity(s, &r);
    return 0;
}

int disk_store_check_true(struct disk_store *s, const struct disk_record *r, char *why, size_t cap)
{
    bool started = disk_store_used(s, &r->id) && store_device_state(s, r) == DEVICE_FITS;

    if (!started && store_identify(s, r) == COPY_REPLACED)
        return vi_fail(VI_ESTATE, why, cap,
                       "%s was replaced: start its guest anew to accept the new one",
                       disk_store_outside(s, r).path);
    return store_accept(s, r, why, cap);
}
