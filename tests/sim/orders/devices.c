/* What else a host has: bridges and TAPs that carry nothing, one CPU, and a drive. */
#include <glob.h>
#include <malloc.h>
#include <sys/eventfd.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "peer/base/stall.h"
#include "peer/common/link/client.h"
#include "peer/root/agent/bridges/firewall.h"
#include "peer/root/agent/internal.h"
#include "peer/root/agent/bridges/tap_check.h"
#include "tests/sim/orders/orders.h"

#define SYNC_LONGEST (2 * VI_MSEC)
#define DRIVE_BLOCK  4096
#define DRIVE_BLOCKS (1 << 24)

/* ---- the agent's bridges ---- */

STAND_IN(int, agent_bridge_open, const char *bridge, unsigned mtu, char *why, size_t cap)
{
    (void)bridge, (void)mtu, (void)why, (void)cap;
    return 0;
}

STAND_IN(int, agent_bridge_remove, const char *bridge, char *why, size_t cap)
{
    (void)bridge, (void)why, (void)cap;
    return 0;
}

STAND_IN(int, agent_bridge_forget, const char *tap, char *why, size_t cap)
{
    (void)tap, (void)why, (void)cap;
    return 0;
}

STAND_IN(int, agent_guard_set, const char *bridge, char *why, size_t cap)
{
    (void)bridge, (void)why, (void)cap;
    return 0;
}

STAND_IN(int, agent_owners_filter_set, const struct agent_owners_filter *f, char *why, size_t cap)
{
    (void)f, (void)why, (void)cap;
    return 0;
}

STAND_IN(bool, agent_owners_filter_stands, const struct agent_owners_filter *f)
{
    (void)f;
    return true;
}

STAND_IN(int, agent_links_read, struct agent_links *l)
{
    agent_links_free(l);
    return 0;
}

STAND_IN(bool, agent_tap_superframes, char *why, size_t cap)
{
    (void)why, (void)cap;
    return true;
}

STAND_IN(int, agent_tap_queue, const char *tap, char *why, size_t cap)
{
    (void)tap, (void)why, (void)cap;
    return eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
}

STAND_IN(int, agent_tap_open, const char *tap, const char *bridge, unsigned mtu, bool queues,
         char *why, size_t cap)
{
    (void)bridge, (void)mtu, (void)queues;
    return agent_tap_queue(tap, why, cap);
}

/* Nobody meddles with them. */
STAND_IN(void, agent_env_guard_all, struct agent *a)
{
    (void)a;
}

STAND_IN(void, agent_repair_all, struct agent *a)
{
    (void)a;
}

STAND_IN(void, agent_probe_all, struct agent *a)
{
    (void)a;
}

STAND_IN(int, agent_udp_buffers, struct agent_client *c, int fd, hv_done *done, void *arg)
{
    (void)c, (void)fd, (void)done, (void)arg;
    return VI_EUNSUPPORTED;
}

/* ---- the machine ---- */

STAND_IN(long, sysconf, int name)
{
    return name == _SC_NPROCESSORS_ONLN ? 1 : __real_sysconf(name);
}

/* The hosts share one heap, whose pages they would only clear again. */
STAND_IN(int, malloc_trim, size_t pad)
{
    (void)pad;
    return 0;
}

/* It has no loop devices, and no back ends of Xen. */
STAND_IN(int, glob, const char *pattern, int flags, int (*on_error)(const char *, int), glob_t *out)
{
    if (strncmp(pattern, "/sys/", strlen("/sys/")) != 0)
        return __real_glob(pattern, flags, on_error, out);
    *out = (glob_t){0};
    return GLOB_NOMATCH;
}

/* ---- the drive ---- */

/* So a process can be killed between two steps of its work, and others run meanwhile. */
STAND_IN(int, fsync, int fd)
{
    (void)fd;
    task_sleep(vi_rng_below(world_rng(lab.world), SYNC_LONGEST));
    return 0;
}

STAND_IN(int, fdatasync, int fd)
{
    return fsync(fd);
}

STAND_IN(int, statvfs, const char *path, struct statvfs *out)
{
    if (__real_statvfs(path, out))
        return -1;
    out->f_frsize = out->f_bsize = DRIVE_BLOCK;
    out->f_blocks = out->f_bfree = out->f_bavail = DRIVE_BLOCKS;
    if (process_here()->host->is_disk_full)
        out->f_bfree = out->f_bavail = 0;
    return 0;
}

STAND_IN(int, fstatvfs, int fd, struct statvfs *out)
{
    (void)fd;
    return statvfs("/", out);
}

STAND_IN(struct stall *, stall_open, const char *dir)
{
    (void)dir;
    return NULL;
}
