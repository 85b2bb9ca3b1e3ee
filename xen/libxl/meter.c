/* Network and disk counters from sysfs. See meter.h. */
#include "xen/libxl/meter.h"

#include <dirent.h>
#include <fcntl.h>
#include <limits.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "peer/base/file.h"

#define SECTOR    512
#define MBIT      125000 /* bytes */
#define MBIT_MOST 10000000
/* A disk is only saturated while requests wait. One without a spindle serves many at once, and is
 * never idle long before it is full. These are the mean queue lengths from which it counts as full.
 */
#define QUEUE_ROTATING 2
#define QUEUE_SOLID    16
/* fields of a block device's `stat` */
enum { SECTORS_READ = 2, SECTORS_WRITTEN = 6, ACTIVE_MS = 9, QUEUED_MS, STAT_FIELDS };

unsigned meter_numbers(const char *text, uint64_t *out, unsigned most)
{
    unsigned n = 0;
    for (char *end; n < most; text = end) {
        text += strspn(text, " ");
        if (*text < '0' || *text > '9')
            break;
        out[n++] = strtoull(text, &end, 10);
    }
    return n;
}

static bool read_numbers(int dir, const char *file, uint64_t *out, unsigned n)
{
    char text[512];
    int fd = openat(dir, file, O_RDONLY | O_CLOEXEC);
    ssize_t len;
    if (fd < 0)
        return false;
    len = read(fd, text, sizeof text - 1);
    close(fd);
    text[len > 0 ? len : 0] = 0;
    return meter_numbers(text, out, n) == n;
}

static uint64_t number(int dir, const char *file)
{
    uint64_t n;
    return read_numbers(dir, file, &n, 1) ? n : 0;
}

static int folder(int dir, const char *name)
{
    return openat(dir, name, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
}

/* An entry of a folder of devices. `link` is its place in the tree of devices. */
struct entry {
    int dir;
    const char *name, *link;
};

/* Most devices of a host are its guests' and never count. System calls are dear in a PV dom0, so
 * they are passed over by the beginnings of their names. */
static const char *const no_cards[] = {"vif", "vi-", "vt-", "xenbr", NULL};
static const char *const no_disks[] = {"loop", "nbd", "dm-", NULL};
static const char *const no_backends[] = {"console-", "vkbd-", "vfb-", NULL};

static bool is_passed_over(const char *name, const char *const *prefixes)
{
    for (; prefixes && *prefixes; prefixes++)
        if (!strncmp(name, *prefixes, strlen(*prefixes)))
            return true;
    return name[0] == '.';
}

static void each(int in, const char *path, const char *const *but,
                 void (*visit)(void *arg, const struct entry *e), void *arg)
{
    int fd = folder(in, path);
    DIR *list = fd < 0 ? NULL : fdopendir(fd);
    char link[PATH_MAX];
    for (const struct dirent *d; list && (d = readdir(list));) {
        struct entry e = {is_passed_over(d->d_name, but) ? -1 : folder(fd, d->d_name), d->d_name,
                          link};
        ssize_t len;
        if (e.dir < 0)
            continue;
        len = readlinkat(fd, e.name, link, sizeof link - 1);
        link[len > 0 ? len : 0] = 0;
        visit(arg, &e);
        close(e.dir);
    }
    if (list)
        closedir(list);
    else
        file_close(fd);
}

/* ---- the host ---- */

struct reading {
    struct meter *m;
    struct io_host step; /* since the last reading */
};

/* Replaces a device's counters by their increase. It is 0 for a new one, and after a reset. */
static void increase(struct reading *r, const char *class, const char *device, uint64_t counter[3])
{
    struct meter *m = r->m;
    struct meter_device now = {.at_us = r->step.at_us};
    unsigned i = 0;
    snprintf(now.name, sizeof now.name, "%s/%.40s", class, device);
    memcpy(now.counter, counter, sizeof now.counter);
    while (i < m->n && strcmp(m->device[i].name, now.name))
        i++;
    for (unsigned k = 0; k < 3; k++)
        counter[k] = i < m->n && counter[k] > m->device[i].counter[k]
                         ? counter[k] - m->device[i].counter[k]
                         : 0;
    if (i == METER_DEVICES)
        return;
    m->device[i] = now;
    m->n += i == m->n;
}

static void at_least(uint64_t *most, double value)
{
    if (value > (double)*most && value < 0x1p63)
        *most = (uint64_t)value;
}

/* Bridges, bonds and VLANs have no device: their traffic is counted at the cards below them. */
static void card(void *arg, const struct entry *e)
{
    struct reading *r = arg;
    uint64_t bytes[3] = {0}, mbit;
    if (faccessat(e->dir, "device", F_OK, 0) || strstr(e->link, "/vif-") ||
        !read_numbers(e->dir, "statistics/tx_bytes", &bytes[IO_SENT], 1) ||
        !read_numbers(e->dir, "statistics/rx_bytes", &bytes[IO_RECEIVED], 1))
        return;
    increase(r, "net", e->name, bytes);
    mbit = number(e->dir, "speed");
    mbit = mbit <= MBIT_MOST ? mbit : 0;
    at_least(&r->step.uplink_bytes_s, (double)mbit * MBIT);
    for (unsigned k = IO_SENT; k <= IO_RECEIVED; k++) {
        r->step.bytes[k] += bytes[k];
        if (mbit)
            at_least(&r->step.busy_us[k], (double)bytes[k] * 8 / (double)mbit);
    }
}

/* Storage behind iSCSI, Fibre Channel, NVMe over a fabric or Ceph is as busy from any other host.
 */
static bool is_remote(const struct entry *e)
{
    return strstr(e->link, "/session") || strstr(e->link, "/rport-") ||
           strstr(e->link, "/nvme-fabrics/") || strstr(e->link, "/rbd");
}

/* The busiest disk counts, because a mirror writes the same bytes to several. An NVMe disk with
 * several paths is counted at these. */
static void disk(void *arg, const struct entry *e)
{
    struct reading *r = arg;
    uint64_t stat[STAT_FIELDS], more[3];
    double queue;
    if (faccessat(e->dir, "device", F_OK, 0) || is_remote(e) ||
        strstr(e->link, "/nvme-subsystem/") || number(e->dir, "removable") ||
        !read_numbers(e->dir, "stat", stat, STAT_FIELDS))
        return;
    more[0] = stat[SECTORS_READ] + stat[SECTORS_WRITTEN];
    more[1] = stat[ACTIVE_MS];
    more[2] = stat[QUEUED_MS];
    increase(r, "block", e->name, more);
    queue = number(e->dir, "queue/rotational") ? QUEUE_ROTATING : QUEUE_SOLID;
    at_least(&r->step.bytes[IO_DISK], (double)more[0] * SECTOR);
    at_least(&r->step.busy_us[IO_DISK], 1000 * fmin((double)more[1], (double)more[2] / queue));
}

void meter_host(struct meter *m, const char *sys, vi_time now)
{
    struct reading r = {.m = m, .step.at_us = (uint64_t)now};
    int top = folder(AT_FDCWD, sys);
    unsigned kept = 0;
    if (top < 0)
        return;
    each(top, "class/net", no_cards, card, &r);
    each(top, "block", no_disks, disk, &r);
    close(top);
    for (unsigned i = 0; i < m->n; i++)
        if (m->device[i].at_us == r.step.at_us)
            m->device[kept++] = m->device[i];
    m->n = kept;
    for (unsigned k = 0; k < IO_KINDS; k++) {
        m->total.bytes[k] += r.step.bytes[k];
        m->total.busy_us[k] += r.step.busy_us[k];
    }
    m->total.at_us = r.step.at_us;
    m->total.uplink_bytes_s = r.step.uplink_bytes_s;
}

/* ---- guests ---- */

struct guests {
    int top;
    struct hv_guest *guest;
    unsigned n;
    meter_is_local *is_local;
    void *arg;
    struct hv_guest *present;
};

/* What dom0 receives on a guest's interface, the guest has sent. */
static void add_interface(struct hv_guest *g, int dir)
{
    g->io_bytes[IO_SENT] += number(dir, "statistics/rx_bytes");
    g->io_bytes[IO_RECEIVED] += number(dir, "statistics/tx_bytes");
}

/* An HVM guest without Xen's drivers uses the device model's interface beside it. */
static void vif(void *arg, const struct entry *e)
{
    struct guests *all = arg;
    int emulated;
    add_interface(all->present, e->dir);
    emulated = folder(all->top, PATH_OF("class/net/%.15s-emu", e->name));
    if (emulated < 0)
        return;
    add_interface(all->present, emulated);
    close(emulated);
}

static void backend(void *arg, const struct entry *e)
{
    struct guests *all = arg;
    unsigned domid, device;
    char kind[4];
    if (sscanf(e->name, "%3[a-z]-%9u-%9u", kind, &domid, &device) != 3)
        return;
    for (struct hv_guest *g = all->guest; g < all->guest + all->n; g++) {
        if (g->domid != domid)
            continue;
        all->present = g;
        if (!strcmp(kind, "vif"))
            each(e->dir, "net", NULL, vif, all);
        else if (!strcmp(kind, "vbd") && all->is_local(all->arg, g, device))
            g->io_bytes[IO_DISK] += SECTOR * (number(e->dir, "statistics/rd_sect") +
                                              number(e->dir, "statistics/wr_sect"));
    }
}

void meter_guests(const char *sys, struct hv_guest *guests, unsigned n, meter_is_local *is_local,
                  void *arg)
{
    struct guests all = {folder(AT_FDCWD, sys), guests, n, is_local, arg, NULL};
    if (all.top < 0)
        return;
    each(all.top, "bus/xen-backend/devices", no_backends, backend, &all);
    close(all.top);
}
