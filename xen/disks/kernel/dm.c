/* Drives the kernel's device mapper through its ioctls, without dmsetup and
 * without waiting for udev. See disk.h. */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <linux/dm-ioctl.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "peer/base/clock.h"
#include "peer/base/fail.h"
#include "peer/base/file.h"
#include "peer/base/text.h"
#include "xen/disks/internal.h"

#define MAPPER         "/dev/mapper/"
#define CONTROL        MAPPER "control"
#define CLOSE_TRIES    10
#define CLOSE_PAUSE_MS 50
#define CHILD_STACK    (64 << 10)

struct request {
    struct dm_ioctl head;
    char data[1024]; /* a target and its parameters, or their status */
};

static int open_control(char *why, size_t cap)
{
    int fd = open(CONTROL, O_RDWR | O_CLOEXEC);
    if (fd < 0)
        snprintf(why, cap, "%s: %s; load the module dm-mod", CONTROL, strerror(errno));
    return fd;
}

/* error is the ioctl's errno, or 0. */
static int result(int error, const struct request *r, char *why, size_t cap)
{
    if (!error)
        return 0;
    snprintf(why, cap, "device mapper, %s: %s", r->head.name, strerror(error));
    return error == ENXIO ? VI_ENOTFOUND : error == EBUSY ? VI_ESTATE : VI_EIO;
}

static int control(unsigned long command, struct request *r, char *why, size_t cap)
{
    int fd = open_control(why, cap), err;
    if (fd < 0)
        return VI_EUNSUPPORTED;
    err = result(ioctl(fd, command, r) ? errno : 0, r, why, cap);
    close(fd);
    return err;
}

struct apart {
    int fd, error;
    struct request *request;
};

/* Its copies of the agent's streams must not outlast the agent. */
static int run_apart(void *arg)
{
    struct apart *a = arg;
    (void)dup2(a->fd, 0);
    (void)close_range(1, ~0U, 0);
    a->error = ioctl(0, DM_DEV_SUSPEND, a->request) ? errno : 0;
    return 0;
}

/* A suspension waits for pending I/O. If a signal interrupts that, a mirror isn't put back to work
 * (it has no presuspend_undo in Linux's dm-raid1.c), and fails what it should hold. So a process of
 * its own suspends it, and goes on if the agent is killed. The next agent waits for its lock.
 *
 * The process shares this thread's memory, and sends no SIGCHLD, which is libxl's. */
static int suspend_apart(struct request *r, char *why, size_t cap)
{
    _Alignas(16) char stack[CHILD_STACK];
    struct apart a = {.fd = open_control(why, cap), .error = EINTR, .request = r};
    sigset_t all, before;
    pid_t child;
    if (a.fd < 0)
        return VI_EUNSUPPORTED;

    (void)flock(a.fd, LOCK_SH);
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    child = clone(run_apart, stack + sizeof stack, CLONE_VM | CLONE_VFORK, &a);
    pthread_sigmask(SIG_SETMASK, &before, NULL);

    while (child > 0 && waitpid(child, NULL, __WALL) < 0 && errno == EINTR)
        ;
    (void)flock(a.fd, LOCK_UN);
    close(a.fd);
    return child < 0 ? control(DM_DEV_SUSPEND, r, why, cap) : result(a.error, r, why, cap);
}

bool dm_is_suspending(void)
{
    int fd = open_control(NULL, 0);
    if (fd < 0)
        return false;

    bool is = flock(fd, LOCK_EX | LOCK_NB) && errno == EWOULDBLOCK;
    (void)flock(fd, LOCK_UN);
    close(fd);
    return is;
}

static bool begin(struct request *r, const char *name)
{
    memset(r, 0, sizeof *r);
    r->head.version[0] = DM_VERSION_MAJOR;
    r->head.data_size = sizeof *r;
    r->head.data_start = sizeof r->head;
    if (!name[0] || strlen(name) >= DM_NAME_LEN || strchr(name, '/'))
        return false;
    strcpy(r->head.name, name);
    return true;
}

static int plain(unsigned long command, const char *name, uint32_t flags, char *why, size_t cap)
{
    struct request r;
    if (!begin(&r, name))
        return VI_EINVAL;
    r.head.flags = flags;
    return control(command, &r, why, cap);
}

int dm_info(const char *name, struct dm_info *info, char *why, size_t cap)
{
    struct request r;
    int err = begin(&r, name) ? control(DM_DEV_STATUS, &r, why, cap) : VI_EINVAL;
    *info = (struct dm_info){0};
    if (!err)
        *info = (struct dm_info){.number = r.head.dev,
                                 .users = r.head.open_count < 0 ? 0 : (unsigned)r.head.open_count,
                                 .events = r.head.event_nr,
                                 .live = r.head.flags & DM_ACTIVE_PRESENT_FLAG,
                                 .suspended = r.head.flags & DM_SUSPEND_FLAG,
                                 .marked = r.head.uuid[0] != '\0'};
    return err;
}

int dm_create(const char *name, char *why, size_t cap)
{
    return plain(DM_DEV_CREATE, name, 0, why, cap);
}

int dm_remove(const char *name, char *why, size_t cap)
{
    int err = plain(DM_DEV_REMOVE, name, 0, why, cap);
    /* udev opens a device for a moment after somebody has closed it */
    for (int i = 0; err == VI_ESTATE && i < CLOSE_TRIES; i++) {
        usleep(CLOSE_PAUSE_MS * VI_MSEC);
        err = plain(DM_DEV_REMOVE, name, 0, why, cap);
    }
    if (!err)
        unlink(PATH_OF(MAPPER "%s", name));
    return err;
}

/* The mark is the device's UUID, which can be set once. */
int dm_mark(const char *name, char *why, size_t cap)
{
    struct request r;
    if (!begin(&r, name))
        return VI_EINVAL;
    r.head.flags = DM_UUID_FLAG;
    snprintf(r.data, DM_UUID_LEN, "failed-%s", name);
    return control(DM_DEV_RENAME, &r, why, cap);
}

int dm_suspend(const char *name, bool flush, char *why, size_t cap)
{
    char target[DM_TARGET], status[DM_TEXT];
    struct request r;
    if (!begin(&r, name))
        return VI_EINVAL;
    r.head.flags = DM_SUSPEND_FLAG | DM_SKIP_LOCKFS_FLAG | (flush ? 0U : DM_NOFLUSH_FLAG);
    if (!dm_target(name, false, target, status, NULL, 0) && strcmp(target, "mirror") == 0)
        return suspend_apart(&r, why, cap);
    return control(DM_DEV_SUSPEND, &r, why, cap);
}

int dm_resume(const char *name, char *why, size_t cap)
{
    return plain(DM_DEV_SUSPEND, name, 0, why, cap);
}

int dm_clear(const char *name, char *why, size_t cap)
{
    return plain(DM_TABLE_CLEAR, name, 0, why, cap);
}

int dm_load(const char *name, const char *target, uint64_t sectors, const char *params, char *why,
            size_t cap)
{
    struct request r;
    struct dm_target_spec spec = {.length = sectors};
    if (!begin(&r, name) || sizeof spec + strlen(params) + 1 > sizeof r.data ||
        strlen(target) >= sizeof spec.target_type)
        return VI_EINVAL;
    strcpy(spec.target_type, target);
    memcpy(r.data, &spec, sizeof spec);
    strcpy(r.data + sizeof spec, params);
    r.head.target_count = 1;
    return control(DM_TABLE_LOAD, &r, why, cap);
}

int dm_table(const char *name, const char *target, uint64_t sectors, const char *params, bool flush,
             char *why, size_t cap)
{
    int err = dm_load(name, target, sectors, params, why, cap);
    if (err)
        return err;
    err = dm_suspend(name, flush, why, cap);
    if (!err)
        return dm_resume(name, why, cap);
    /* Otherwise the next dm_resume() would put the table to work. */
    (void)dm_clear(name, NULL, 0);
    return err;
}

static int read_target(const char *name, bool table, bool sole, char target[DM_TARGET],
                       char text[DM_TEXT], char *why, size_t cap)
{
    struct dm_target_spec spec;
    struct request r;
    int err;
    if (!begin(&r, name))
        return VI_EINVAL;
    /* Without DM_NOFLUSH_FLAG, some targets write to their disks before they answer. */
    r.head.flags = DM_NOFLUSH_FLAG | (table ? DM_STATUS_TABLE_FLAG : 0);
    err = control(DM_TABLE_STATUS, &r, why, cap);
    if (err)
        return err;
    bool has_more = r.head.target_count > 1 || r.head.flags & DM_BUFFER_FULL_FLAG;
    if (!r.head.target_count || (sole && has_more))
        return vi_fail(VI_EPROTO, why, cap, "%s must have exactly one target", name);
    memcpy(&spec, r.data, sizeof spec);
    snprintf(target, DM_TARGET, "%.*s", DM_TARGET - 1, spec.target_type);
    snprintf(text, DM_TEXT, "%.*s", DM_TEXT - 1, r.data + sizeof spec);
    return 0;
}

int dm_target(const char *name, bool table, char target[DM_TARGET], char text[DM_TEXT], char *why,
              size_t cap)
{
    return read_target(name, table, true, target, text, why, cap);
}

int dm_first_target(const char *name, char target[DM_TARGET], char table[DM_TEXT])
{
    return read_target(name, true, false, target, table, NULL, 0);
}

int dm_status(const char *name, bool table, char *out, size_t size, char *why, size_t cap)
{
    char target[DM_TARGET], text[DM_TEXT];
    int err = dm_target(name, table, target, text, why, cap);
    if (!err)
        snprintf(out, size, "%s", text);
    return err;
}

int dm_message(const char *name, char *answer, size_t size, const char *format, ...)
{
    const size_t text_at = sizeof(struct dm_target_msg);
    union {
        struct request r;
        char bytes[sizeof(struct dm_ioctl) + DM_ANSWER];
    } all;

    if (!begin(&all.r, name))
        return VI_EINVAL;
    all.r.head.data_size = sizeof all;
    VI_FORMAT_ARGUMENTS(all.r.data + text_at, sizeof all.r.data - text_at, format);

    int err = control(DM_TARGET_MSG, &all.r, NULL, 0);
    if (err || !size)
        return err;
    const char *said = all.r.head.flags & DM_DATA_OUT_FLAG ? all.bytes + all.r.head.data_start : "";
    if (all.r.head.flags & DM_BUFFER_FULL_FLAG || strlen(said) >= size)
        return VI_EFULL;
    strcpy(answer, said);
    return 0;
}

/* Linux's Documentation/block/stat.rst has the fields. */
bool dm_writes_of(const char *name, struct dm_writes *w)
{
    char line[DM_TEXT];
    struct dm_info info;

    if (dm_info(name, &info, NULL, 0))
        return false;
    return file_read_line(PATH_OF("/sys/block/dm-%u/stat", minor(info.number)), line,
                          sizeof line) &&
           sscanf(line, "%*s %*s %*s %*s %" SCNu64 " %*s %" SCNu64 " %" SCNu64, &w->requests,
                  &w->sectors, &w->ms) == 3;
}

int dm_events_open(void)
{
    return open_control(NULL, 0);
}

void dm_events_seen(int fd)
{
    struct request r;
    (void)begin(&r, "");
    (void)ioctl(fd, DM_DEV_ARM_POLL, &r);
}

int dm_number(const char *path, dev_t *number, char *why, size_t cap)
{
    struct stat st;
    if (stat(path, &st) || !S_ISBLK(st.st_mode))
        return vi_fail(VI_ENOTFOUND, why, cap, "%s isn't a block device", path);
    *number = st.st_rdev;
    return 0;
}

/* A partition has the queue of its drive. */
bool dm_caches(const char *path)
{
    char text[16];
    dev_t n;

    return !dm_number(path, &n, NULL, 0) &&
           (disk_attribute(n, "queue/write_cache", text, sizeof text) ||
            disk_attribute(n, "../queue/write_cache", text, sizeof text)) &&
           !strcmp(text, "write back");
}

/* ---- disk.h */

int disk_linear(const char *name, const char *below, uint64_t sectors, bool now, char *why,
                size_t cap)
{
    char params[64];
    dev_t n;
    int err = dm_number(below, &n, why, cap);
    if (err)
        return err;
    snprintf(params, sizeof params, "%u:%u 0", major(n), minor(n));
    return dm_table(name, "linear", sectors, params, !now, why, cap);
}

/* Makes the link /dev/mapper/NAME, which stays the same after a reboot. udev makes it, too, but
 * later. */
static void link_to(unsigned number, char path[DISK_PATH])
{
    char to[32], there[32], new[DISK_PATH + 8];
    ssize_t n = readlink(path, there, sizeof there - 1);
    snprintf(to, sizeof to, "../dm-%u", number);
    if (n > 0 && (size_t)n == strlen(to) && strncmp(there, to, (size_t)n) == 0)
        return;
    snprintf(new, sizeof new, "%s.new", path);
    unlink(new);
    if (symlink(to, new) || rename(new, path)) {
        unlink(new);
        snprintf(path, DISK_PATH, "/dev/dm-%u", number);
    }
}

static int where(const char *name, char path[DISK_PATH], bool *live, char *why, size_t cap)
{
    struct dm_info info;
    int err = dm_info(name, &info, why, cap);
    *live = info.live;
    snprintf(path, DISK_PATH, MAPPER "%s", name);
    if (!err)
        link_to(minor(info.number), path);
    return err;
}

int disk_users(const char *name, unsigned *n, char *why, size_t cap)
{
    struct dm_info info;
    int err = dm_info(name, &info, why, cap);
    *n = info.users;
    return err;
}

/* Xen's back end sees the new size at its next request, and tells the guest: xen_vbd_resize() in
 * Linux's xen-blkback. */
int disk_extend(const char *name, const char *below, uint64_t sectors, char *why, size_t cap)
{
    char path[DISK_PATH], target[DM_TARGET], table[DM_TEXT];
    uint64_t has;
    bool live;
    int err = where(name, path, &live, why, cap);

    if (err || disk_sectors(path, &has) || has >= sectors)
        return err;
    err = dm_target(name, true, target, table, why, cap);
    if (err || strcmp(target, "linear") != 0)
        return err;
    if (!disk_sectors(below, &has) && has < sectors)
        loop_follow_file(below);
    return disk_linear(name, below, sectors, false, why, cap);
}

int disk_open(const char *name, const char *below, uint64_t sectors, char path[DISK_PATH],
              char *why, size_t cap)
{
    uint64_t there;
    bool live = false;
    int err = disk_sectors(below, &there);
    if (err || there < sectors || sectors == 0 || sectors > DISK_SECTORS_MAX)
        return vi_fail(err ? err : VI_EINVAL, why, cap,
                       err ? "%s can't be read" : "%s is too small, or its size isn't valid",
                       below);
    err = where(name, path, &live, why, cap);
    if (err == VI_ENOTFOUND)
        err = dm_create(name, why, cap);
    if (!err && !live) {
        err = disk_linear(name, below, sectors, false, why, cap);
        if (err) {
            char ignored[128];
            (void)dm_remove(name, ignored, sizeof ignored);
        }
    }
    return err ? err : where(name, path, &live, why, cap);
}
