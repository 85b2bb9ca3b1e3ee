/* Whether a disk's writes wait for its standby. See store.h. */
#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "peer/base/err.h"
#include "xen/disks/store_internal.h"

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

int disk_store_holds(struct disk_store *s, const struct vi_id *id, enum disk_hold *hold, char *why,
                     size_t cap)
{
    const struct disk_record *r = disk_store_find(s, id);
    char name[DISK_NAME];
    *hold = r && s->plain ? disk_store_file_hold(s, id) : DISK_FREE;
    if (!r || s->plain)
        return 0;
    disk_device_name(r->name, name);
    return disk_holds(name, hold, why, cap);
}

int disk_store_unhold(struct disk_store *s, const struct vi_id *id, char *why, size_t cap)
{
    const struct disk_record *r = disk_store_find(s, id);
    char name[DISK_NAME];
    enum disk_hold hold;
    int err = disk_store_holds(s, id, &hold, why, cap);
    if (err || hold == DISK_FREE)
        return err;
    if (s->plain)
        return disk_store_set_file_hold(s, id, DISK_FREE);
    disk_device_name(r->name, name);
    return disk_settle(name, r->sectors, why, cap);
}
