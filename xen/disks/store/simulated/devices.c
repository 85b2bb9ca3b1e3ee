/* A simulated guest opens its disk's file itself. Locks and further files in the folder stand for
 * what the kernel knows of a device. See store_devices.h. */
#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "peer/base/err.h"
#include "peer/base/file.h"
#include "xen/disks/store/store_internal.h"

void disk_store_plain_files(struct disk_store *s)
{
    s->devices = &store_devices_plain;
    s->pooled = &storage_simulated;
}

/* ---- users */

/* Only the first byte, since QEMU's tools lock others. */
static const struct flock IN_USE = {.l_type = F_WRLCK, .l_whence = SEEK_SET, .l_len = 1};

bool disk_store_lock_plain(int fd)
{
    return !fcntl(fd, F_OFD_SETLK, &IN_USE);
}

/* Takes no lock, which would refuse a guest that starts just then. */
static bool locked(const char *path)
{
    struct flock lock = IN_USE;
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
    bool is = fd >= 0 && !fcntl(fd, F_OFD_GETLK, &lock) && lock.l_type != F_UNLCK;
    file_close(fd);
    return is;
}

static bool serves(enum home_kind kind)
{
    return kind == HOME_FILE;
}

static int open_plain(struct disk_store *s, const struct disk_record *r, const char *bytes,
                      char path[DISK_PATH], char below[DISK_PATH], char *why, size_t cap)
{
    (void)s;
    below[0] = '\0';
    if ((size_t)snprintf(path, DISK_PATH, "%s", bytes) >= DISK_PATH)
        return store_said(why, cap, VI_EINVAL, r, "the path of its file is too long");
    return 0;
}

static int release_plain(const struct disk_store *s, const struct disk_record *r, const char *bytes,
                         char *why, size_t cap)
{
    unlink(disk_store_written(s, &r->id).path);
    return locked(bytes) ? store_said(why, cap, VI_ESTATE, r, "a guest still uses it")
                         : disk_store_set_file_hold(s, &r->id, DISK_FREE);
}

static int nothing_below(const char *name, char below[DISK_PATH], char *why, size_t cap)
{
    (void)name, (void)why, (void)cap;
    below[0] = '\0';
    return VI_ENOTFOUND;
}

static bool is_open(const struct disk_store *s, const struct disk_record *r)
{
    (void)s, (void)r;
    return true;
}

static bool is_used(const struct disk_store *s, const struct disk_record *r)
{
    char bytes[DISK_PATH * 2];

    disk_store_bytes(s, r, bytes);
    return locked(bytes);
}

/* ---- standbys */

/* The file is empty, unless the disk has failed. */
enum disk_hold disk_store_file_hold(const struct disk_store *s, const struct vi_id *id)
{
    struct file f = file_of(id, ".held");
    struct stat st;
    if (fstatat(s->fd, f.name, &st, AT_SYMLINK_NOFOLLOW))
        return errno == ENOENT ? DISK_FREE : DISK_HELD;
    return st.st_size ? DISK_OWN_FAILED : DISK_HELD;
}

int disk_store_set_file_hold(const struct disk_store *s, const struct vi_id *id,
                             enum disk_hold hold)
{
    struct file f = file_of(id, ".held");
    int fd, err;
    if (hold == DISK_FREE)
        return unlinkat(s->fd, f.name, 0) && errno != ENOENT ? VI_EIO : 0;
    fd = openat(s->fd, f.name, O_WRONLY | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);
    if (fd < 0)
        return VI_EIO;
    err = hold == DISK_OWN_FAILED && ftruncate(fd, 1) ? VI_EIO : 0;
    close(fd);
    return err;
}

struct disk_file disk_store_written(const struct disk_store *s, const struct vi_id *id)
{
    struct disk_file f;
    snprintf(f.path, sizeof f.path, "%s/%s", s->folder, file_of(id, ".written").name);
    return f;
}

static int holds(const struct disk_store *s, const struct disk_record *r, enum disk_hold *hold,
                 char *why, size_t cap)
{
    (void)why, (void)cap;
    *hold = disk_store_file_hold(s, &r->id);
    return 0;
}

static int unhold(struct disk_store *s, const struct disk_record *r, enum disk_hold hold, char *why,
                  size_t cap)
{
    if (hold == DISK_OWN_FAILED)
        unlink(disk_store_written(s, &r->id).path);
    if (disk_store_set_file_hold(s, &r->id, DISK_FREE))
        return store_said(why, cap, VI_EIO, r, FOLDER_FAILS);
    return 0;
}

static void forget_writes(const struct disk_store *s, const struct disk_record *r,
                          const char *bytes)
{
    (void)bytes;
    unlink(disk_store_written(s, &r->id).path);
}

/* Several simulated hosts may have the same /run. */
static void place_note(const struct disk_store *s, const struct disk_record *r, struct note *note)
{
    snprintf(note->path, sizeof note->path, "%s/%s", s->folder, file_of(&r->id, ".note").name);
}

/* A simulation must not depend on the drives of the machine that runs it. */
static unsigned no_properties(const char *path, bool through)
{
    (void)path, (void)through;
    return 0;
}

const struct store_devices store_devices_plain = {
    .serves = serves,
    .open = open_plain,
    .release = release_plain,
    .below = nothing_below,
    .is_open = is_open,
    .is_used = is_used,
    .holds = holds,
    .unhold = unhold,
    .forget_writes = forget_writes,
    .place_note = place_note,
    .properties = no_properties,
};
