/* See rebind.h. The other side is Linux's drivers/block/xen-blkback/xenbus.c. */
#include "xen/disks/copy/rebind.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/sysmacros.h>
#include <sys/utsname.h>
#include <unistd.h>
#include <xen/io/xenbus.h>

#include "peer/base/clock.h"
#include "peer/base/fail.h"
#include "peer/base/file.h"
#include "peer/base/log.h"
#include "xen/disks/copy/ring.h"
#include "xen/disks/internal.h"
#include "xen/disks/aliases/aliases.h"
#include "xen/disks/kernel/backends.h"

#define DRIVER          "/sys/bus/xen-backend/drivers/vbd/"
#define PARAMETERS      "/sys/module/xen_blkback/parameters/"
#define LINUX_LEAST     "5.6" /* earlier ones take the disk away from the guest */
#define NOTE            "violin-device"
#define NUMBER          24
#define TRIES           3
#define LOOK_US         2000
#define TRY_AGAIN_US    100000
#define CONNECTS_WITHIN (10 * VI_SEC)

struct vbd {
    struct xs_handle *xs;
    const char *back; /* its places in xenstore */
    char front[BACKEND_PATH], libxl[BACKEND_PATH];
    char name[40];          /* in sysfs */
    char device[DISK_PATH]; /* Violin's; "": it has no note */
};

static struct vbd vbd_at(struct xs_handle *xs, uint32_t domid, const char *back)
{
    struct vbd v = {.xs = xs, .back = back};
    const char *number = strrchr(back, '/') + 1;

    snprintf(v.name, sizeof v.name, "vbd-%u-%.16s", domid, number);
    snprintf(v.front, sizeof v.front, "/local/domain/%u/device/vbd/%.16s", domid, number);
    snprintf(v.libxl, sizeof v.libxl, "/libxl/%u/device/vbd/%.16s", domid, number);
    if (xs)
        (void)backends_text(xs, back, NOTE, v.device, sizeof v.device);
    return v;
}

static void fault_point(const char *name)
{
#ifdef VIOLIN_FAULTS
    if (file_has("/run/violin-rebind-dies", name) && !unlink("/run/violin-rebind-dies"))
        kill(getpid(), SIGKILL);
#endif
    (void)name;
}

/* ---- xenstore and sysfs */

/* 0 if it is missing. */
static uint64_t number_of(const struct vbd *v, const char *folder, const char *key)
{
    char text[NUMBER];
    return backends_text(v->xs, folder, key, text, sizeof text) ? strtoull(text, NULL, 10) : 0;
}

/* NULL removes the key. A plain write would bring back the directory of a destroyed guest. */
static bool put(const struct vbd *v, const char *folder, const char *key, const char *value)
{
    char path[BACKEND_PATH * 2];
    xs_transaction_t t;

    snprintf(path, sizeof path, "%s/%s", folder, key);
    if (!value)
        return xs_rm(v->xs, XBT_NULL, path);

    while ((t = xs_transaction_start(v->xs)) != XBT_NULL) {
        void *there = xs_read(v->xs, t, folder, NULL);
        bool written = there && xs_write(v->xs, t, path, value, (unsigned)strlen(value));

        free(there);
        if (xs_transaction_end(v->xs, t, !written))
            return written;
        if (errno != EAGAIN)
            break;
    }
    return false;
}

static bool tell_driver(const struct vbd *v, const char *file)
{
    int fd = open(file, O_WRONLY | O_CLOEXEC);
    bool told = fd >= 0 && file_write_all(fd, v->name, strlen(v->name));

    file_close(fd);
    return told;
}

static bool device_number(const char *device, char out[NUMBER])
{
    dev_t number;

    return !dm_number(device, &number, NULL, 0) &&
           snprintf(out, NUMBER, "%x:%x", major(number), minor(number)) > 0;
}

/* Only the kernel knows: xenstore calls an unbound disk connected. */
static bool has_open(const struct vbd *v, const char *device)
{
    char is[NUMBER], wanted[NUMBER];

    return file_read_line(PATH_OF(DRIVER "%s/physical_device", v->name), is, sizeof is) &&
           device_number(device, wanted) && !strcmp(is, wanted);
}

/* ---- may it be rebound? */

static bool guest_wants_it(const struct vbd *v)
{
    return number_of(v, v->back, "online") &&
           number_of(v, v->front, "state") == XenbusStateConnected;
}

/* In doubt it has. */
static bool process_has(uint64_t pid, const char *path)
{
    struct stat st;

    return stat(PATH_OF("/proc/%" PRIu64 "/exe", pid), &st) || stat(path, &st) ||
           disk_is_in_folder(PATH_OF("/proc/%" PRIu64 "/fd", pid), &st, false);
}

/* QEMU writes to an emulated disk past the back end. It closes the disk when the guest's driver
 * unplugs it, and only the guest's next QEMU opens it again. */
static bool is_emulated(const struct vbd *v, const struct disk_user *u, const char *path)
{
    char type[8];

    if (backends_text(v->xs, PATH_OF("/libxl/%u", u->domid), "type", type, sizeof type) &&
        strcmp(type, "hvm") != 0)
        return false;

    uint64_t qemu = number_of(v, PATH_OF("/local/domain/%u/image", u->domid), "device-model-pid");
    return process_has(qemu, path) || process_has(qemu, u->device);
}

/* The back end negotiates anew, but the guest doesn't. */
static bool would_agree_again(const struct vbd *v)
{
    char most[NUMBER];

    if (number_of(v, v->front, "feature-persistent") &&
        !number_of(v, v->back, "feature-persistent") &&
        file_has(PARAMETERS "feature_persistent", "Y"))
        return false;
    return file_read_line(PARAMETERS "max_queues", most, sizeof most) &&
           number_of(v, v->front, "multi-queue-num-queues") <= strtoull(most, NULL, 10);
}

static int check_connection(const struct vbd *v, char *why, size_t cap)
{
    if (!guest_wants_it(v) || number_of(v, v->back, "state") != XenbusStateConnected)
        return vi_fail(VI_EAGAIN, why, cap,
                       "its guest's driver isn't connected: try again when the guest has booted");
    if (!would_agree_again(v))
        return vi_fail(VI_EUNSUPPORTED, why, cap,
                       "xen-blkback's parameters have changed: reboot or migrate its guest");
    return 0;
}

int rebind_check(const struct disk_user *u, const char *path, char *why, size_t cap)
{
    struct utsname kernel;

    if (uname(&kernel) || strverscmp(kernel.release, LINUX_LEAST) < 0)
        return vi_fail(VI_EUNSUPPORTED, why, cap,
                       "this host's Linux is older than " LINUX_LEAST ": migrate its guest once");

    const struct vbd v = vbd_at(xs_open(0), u->domid, u->backend);
    if (!v.xs)
        return vi_fail(VI_EIO, why, cap, "xenstore doesn't answer");

    int err = is_emulated(&v, u, path)
                  ? vi_fail(VI_EUNSUPPORTED, why, cap,
                            "QEMU emulates it: wait until the guest has loaded Xen's drivers, or "
                            "`violin migrate` it once")
                  : check_connection(&v, why, cap);
    xs_close(v.xs);
    return err;
}

/* ---- rebinding */

static bool connects(const struct vbd *v, const char *device)
{
    vi_time until = vi_clock_boottime() + CONNECTS_WITHIN;
    uint64_t state;

    while ((state = number_of(v, v->back, "state")) == XenbusStateInitWait &&
           vi_clock_boottime() < until)
        usleep(LOOK_US);
    return state == XenbusStateConnected && has_open(v, device);
}

/* The back end answers a request just before it lets go of it. If it is unbound in between, it
 * keeps the event channel for a moment, and the next one fails. A paused guest doesn't see that. */
static bool bind_to(const struct vbd *v, const char *device)
{
    char number[NUMBER];

    for (int i = 0; i < TRIES && guest_wants_it(v) && device_number(device, number); i++) {
        if (!tell_driver(v, DRIVER "unbind") && errno != ENODEV)
            return false;
        fault_point("unbound");
        if (put(v, v->back, "physical-device", number) && tell_driver(v, DRIVER "bind") &&
            connects(v, device))
            return true;
        usleep(TRY_AGAIN_US);
    }
    return false;
}

static void go_back(const struct vbd *v)
{
    char former[DISK_PATH] = "";

    (void)backends_text(v->xs, v->back, "physical-device-path", former, sizeof former);
    if (connects(v, former) || bind_to(v, former) || !guest_wants_it(v))
        (void)put(v, v->back, NOTE, NULL);
    else
        vi_log(VI_LOG_ERROR, "disk", "%s can't be connected again: restart its guest", v->name);
}

/* Xen's script removes its loop device at the guest's end, but only while `params` names a file. */
static bool publish(const struct vbd *v)
{
    char loop[DISK_PATH];

    if (!put(v, v->back, "physical-device-path", v->device) ||
        !put(v, v->libxl, "params", v->device) || !put(v, v->back, "params", v->device))
        return false;
    if (backends_text(v->xs, v->back, "node", loop, sizeof loop) && put(v, v->back, "node", NULL))
        (void)disk_loop_close(loop);
    return true;
}

static int while_paused(void *vbd, char *why, size_t cap)
{
    const struct vbd *v = vbd;
    uint64_t sectors;
    int err = check_connection(v, why, cap);

    if (err)
        return err;
    if (disk_sectors(v->device, &sectors) || sectors < number_of(v, v->back, "sectors") ||
        disk_sector_size(v->device) != number_of(v, v->back, "sector-size"))
        return vi_fail(VI_ESTATE, why, cap, "its guest sees another size: reboot the guest");
    if (put(v, v->back, NOTE, v->device) && bind_to(v, v->device))
        return 0;

    go_back(v);
    return vi_fail(VI_EIO, why, cap, "Xen's back end doesn't take Violin's device: see `dmesg`");
}

int rebind_to(const struct disk_user *u, const char *device, char *why, size_t cap)
{
    /* Xen must refuse a second guest on the volume or file at every step. */
    if (aliases_update(NULL) < 0)
        return vi_fail(VI_EAGAIN, why, cap, "xenstore doesn't answer, or is busy: try again");

    struct vbd v = vbd_at(xs_open(0), u->domid, u->backend);
    if (!v.xs)
        return vi_fail(VI_EIO, why, cap, "xenstore doesn't answer");
    snprintf(v.device, sizeof v.device, "%s", device);

    int err = ring_hold(u->domid, u->backend, while_paused, &v, why, cap);
    fault_point("bound");
    if (!err && !publish(&v))
        err = vi_fail(VI_EIO, why, cap, "its guest has ended, or xenstore doesn't answer");
    xs_close(v.xs);
    return err;
}

/* ---- notes */

static int recover(void *xs, const struct disk_backend *b)
{
    const struct vbd v = vbd_at(xs, b->domid, b->path);

    if (!v.device[0])
        return 0;
    vi_log(VI_LOG_INFO, "disk", "an earlier root process was giving %s the device %s", v.name,
           v.device);
    if (connects(&v, v.device) || (has_open(&v, v.device) && !guest_wants_it(&v)))
        (void)publish(&v);
    else
        go_back(&v);
    return 0;
}

void rebind_leftovers(void)
{
    struct xs_handle *xs = xs_open(0);

    if (!xs)
        return;
    (void)backends_each(xs, 0, recover, xs);
    xs_close(xs);
}

struct concluding {
    struct xs_handle *xs;
    rebind_store *store;
    void *arg;
    bool failed;
};

/* Another thread may still be working on one that isn't published. */
static int conclude(void *concluding, const struct disk_backend *b)
{
    struct concluding *c = concluding;
    const struct vbd v = vbd_at(c->xs, b->domid, b->path);
    char params[DISK_PATH], vdev[NUMBER];

    if (v.device[0] && backends_text(v.xs, v.back, "params", params, sizeof params) &&
        !strcmp(params, v.device) && backends_text(v.xs, v.back, "dev", vdev, sizeof vdev))
        c->failed |= !c->store(c->arg, b->domid, vdev, v.device) || !put(&v, v.back, NOTE, NULL);
    return 0;
}

bool rebind_conclude(rebind_store *store, void *arg)
{
    struct concluding c = {.xs = xs_open(0), .store = store, .arg = arg};

    if (!c.xs)
        return false;
    int err = backends_each(c.xs, 0, conclude, &c);
    xs_close(c.xs);
    return !err && !c.failed;
}
