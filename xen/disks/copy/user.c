/* Finds Xen's guests that use a volume or file. See user.h. */
#include "xen/disks/copy/user.h"

#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "peer/base/fail.h"
#include "peer/base/file.h"
#include "xen/disks/kernel/backends.h"
#include "xen/disks/internal.h"
#include "xen/disks/copy/qemu_job.h"
#include "xen/disks/copy/rebind.h"
#include "xen/disks/copy/ring.h"

#define TEXT 256

struct search {
    struct xs_handle *xs;
    struct stat wanted;
    const char *path;
    struct disk_user *found;
    char *why;
    size_t cap;
};

/* It passes a loop device's ioctls on, and so looks like one. */
static bool is_violins(dev_t number)
{
    char name[TEXT];

    return disk_attribute(number, "dm/name", name, sizeof name) &&
           !strncmp(name, "violin-", strlen("violin-"));
}

/* The device that the kernel's back end has open: the volume, or a loop device on the file. */
static bool kernel_has(const struct search *s, const struct disk_backend *b, char device[DISK_PATH])
{
    char text[TEXT];
    unsigned major_is, minor_is;

    if (!backends_text(s->xs, b->path, "physical-device", text, sizeof text) ||
        sscanf(text, "%x:%x", &major_is, &minor_is) != 2)
        return false;
    if (S_ISBLK(s->wanted.st_mode)) {
        snprintf(device, DISK_PATH, "%s", s->path);
        return s->wanted.st_rdev == makedev(major_is, minor_is);
    }

    ssize_t n =
        readlink(PATH_OF("/sys/dev/block/%u:%u", major_is, minor_is), text, sizeof text - 1);
    text[n > 0 ? n : 0] = '\0';
    const char *name = strrchr(text, '/');
    snprintf(device, DISK_PATH, "/dev%.32s", name ? name : "");
    return !is_violins(makedev(major_is, minor_is)) && disk_lies_on(device, s->path);
}

/* Its `params` are FORMAT:PATH. */
static bool qemu_has(const struct search *s, const struct disk_backend *b)
{
    char text[TEXT];
    struct stat st;
    const char *colon =
        backends_text(s->xs, b->path, "params", text, sizeof text) ? strchr(text, ':') : NULL;

    return colon && !stat(colon + 1, &st) && disk_is_same(&s->wanted, &st);
}

static int look_at(void *search, const struct disk_backend *b)
{
    struct search *s = search;
    struct disk_user u = {.of = &disk_users_of_xen, .domid = b->domid};
    char mode[8];

    if (!(b->qemu ? qemu_has(s, b) : kernel_has(s, b, u.device)) ||
        (backends_text(s->xs, b->path, "mode", mode, sizeof mode) && !strchr(mode, 'w')))
        return 0;
    if (s->found->of)
        return vi_fail(VI_ESTATE, s->why, s->cap, "the domains %u and %u both write to %s",
                       s->found->domid, u.domid, s->path);

    snprintf(u.backend, sizeof u.backend, "%s", b->path);
    snprintf(u.monitor, sizeof u.monitor, "/run/xen/qmp-libxl-%u", u.domid);
    if (access(u.monitor, F_OK))
        u.monitor[0] = '\0';
    *s->found = u;
    return 0;
}

static int find(const char *path, struct disk_user *u, char *why, size_t cap)
{
    struct search s = {.path = path, .found = u, .why = why, .cap = cap};
    int err = 0;

    *u = (struct disk_user){0};
    snprintf(why, cap, "xenstore doesn't answer");
    if (!access("/sys/hypervisor/type", F_OK) && !stat(path, &s.wanted)) {
        s.xs = xs_open(0);
        err = s.xs ? backends_each(s.xs, 0, look_at, &s) : VI_EIO;
    }
    if (s.xs)
        xs_close(s.xs);
    if (err || u->of)
        return err;

    return vi_fail(VI_ENOTFOUND, why, cap, "no guest has %s", path);
}

static int await(const struct disk_user *u, char *why, size_t cap)
{
    return ring_await(u->domid, u->backend, why, cap);
}

/* In doubt it has, since that makes a copy fail. */
static bool has_driver(const struct disk_user *u)
{
    struct xs_handle *xs = xs_open(0);
    bool has = !xs || backends_connected(xs, u->backend) != 0;

    if (xs)
        xs_close(xs);
    return has;
}

static int hold(const struct disk_user *u, disk_user_step *step, void *arg, char *why, size_t cap)
{
    return ring_hold(u->domid, u->backend, step, arg, why, cap);
}

const struct disk_users disk_users_of_xen = {.find = find,
                                             .await = await,
                                             .has_driver = has_driver,
                                             .hold = hold,
                                             .qemu = &qemu_jobs,
                                             .may_rebind = rebind_check,
                                             .rebind = rebind_to};
