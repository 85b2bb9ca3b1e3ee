/* See identity.h. The hashes are stored, so what goes into them must not change. */
#include "xen/disks/store/identity.h"

#include <fcntl.h>
#include <linux/magic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "xen/disks/internal.h"
#include "xen/disks/store/volumes.h"

#define BEGINNING (4 << 20) /* bytes; the first partition usually starts at 1 MiB */

static bool hash(struct vi_id *out, const void *data, size_t len)
{
    vi_id_hash(out, "violin disk's identity", data, len, "", 0);
    return true;
}

/* A new file often gets a deleted one's inode number, but never its handle. FUSE may number its
 * files anew at each mount. */
static bool of_file(const char *path, struct vi_id *out)
{
    _Alignas(struct file_handle) char space[sizeof(struct file_handle) + MAX_HANDLE_SZ];
    struct file_handle *handle = (struct file_handle *)space;
    struct statfs fs;
    struct statx x;
    int mount;

    if (statfs(path, &fs) ||
        statx(AT_FDCWD, path, AT_SYMLINK_NOFOLLOW, STATX_INO | STATX_BTIME, &x))
        return false;
    bool numbers_last = fs.f_type != FUSE_SUPER_MAGIC;

    handle->handle_bytes = MAX_HANDLE_SZ;
    if (numbers_last && !name_to_handle_at(AT_FDCWD, path, handle, &mount, 0))
        return hash(out, handle->f_handle, handle->handle_bytes);

    if (!(x.stx_mask & STATX_BTIME))
        x.stx_btime = (struct statx_timestamp){0};
    const uint64_t birth[] = {numbers_last ? x.stx_ino : 0, (uint64_t)x.stx_btime.tv_sec,
                              x.stx_btime.tv_nsec};
    return hash(out, birth, sizeof birth);
}

/* A whole drive has none of these, but it is adopted by a name with its serial number. */
static bool of_device(dev_t device, struct vi_id *out)
{
    char text[DM_TEXT];

    if (!disk_attribute(device, "dm/uuid", text, sizeof text) &&
        !disk_attribute(device, "md/uuid", text, sizeof text) &&
        !disk_attribute(device, "start", text, sizeof text))
        text[0] = '\0';
    return hash(out, text, strlen(text));
}

bool identity_of(const char *path, struct vi_id *out)
{
    char uuid[DISK_PATH];
    struct disk_home h;
    struct stat st;
    bool active = !stat(path, &st);

    if (home_of_spelling(&h, path, false) &&
        (h.kind == HOME_ZVOL || (h.kind == HOME_LVM && !active)))
        return volume_uuid(h.kind, h.path, uuid) && hash(out, uuid, strlen(uuid));
    return active && (S_ISBLK(st.st_mode) ? of_device(st.st_rdev, out) : of_file(path, out));
}

static bool of_beginning(const char *device, size_t len, struct vi_id *out)
{
    uint8_t *data = aligned_alloc(DISK_SECTOR_MAX, BEGINNING);
    int fd = disk_open_direct(device);
    bool known = data && fd >= 0 && file_read_all_at(fd, data, len, 0) && hash(out, data, len);

    file_close(fd);
    free(data);
    return known;
}

bool identity_of_contents(const char *path, struct vi_id *out)
{
    uint64_t sectors;
    struct stat st;

    if (stat(path, &st) || disk_sectors(path, &sectors))
        return false;
    if (S_ISBLK(st.st_mode))
        return of_beginning(
            path, sectors < BEGINNING / DISK_SECTOR ? sectors * DISK_SECTOR : BEGINNING, out);

    const int64_t written[] = {st.st_mtim.tv_sec, st.st_mtim.tv_nsec, st.st_size};
    return hash(out, written, sizeof written);
}

uint64_t identity_write_count(const char *path)
{
    uint64_t sectors;
    struct stat st;

    if (stat(path, &st) || !S_ISBLK(st.st_mode) || !disk_sectors_changed(st.st_rdev, &sectors))
        return IDENTITY_NO_VOLUME;
    return IDENTITY_UNWRITTEN + sectors;
}
