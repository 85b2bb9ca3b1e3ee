/* Starts and stops the agent: its lock, the hypervisor, the control channel and the peer's link.
 * See agent.h.
 *
 * The lock comes first, because an earlier agent must have ended before this one looks at anything.
 * Then come the control channel and the hypervisor, which is tried again if there is none. A new
 * link on the control channel means a new peer. The old peer's streams are ended, and the
 * environments' TAPs are kept for the new one. The agent stops when the control channel ends, or at
 * SIGTERM. */
#include "peer/root/agent/internal.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/rtnetlink.h>
#include <malloc.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "peer/root/agent/bridges/owners.h"
#include "peer/root/agent/bridges/links.h"
#include "peer/base/log.h"
#include "peer/base/system/netdev.h"
#include "xen/disks/host/host.h"
#include "xen/libxl/backend.h"
#include "xen/simulated/simulated.h"

#define LOCK_TRIES  100 /* one every 100 ms */
#define RETRY_FIRST 1000
#define RETRY_MOST  30000
#define STOP_MS     5000
/* How often the environments' devices and firewall chains are checked, even if the kernel reports
 * no change. `nft flush ruleset` removes the chains. */
#define GUARD_MS       2000
#define GUARD_PARTS    50 /* see vi_rest(); a change of a link is looked at in any case */
#define GUARD_MOST     (20 * VI_SEC)
#define SETTLE_MS      300 /* from a change of an interface to the check: scripts make several */
#define UDEV_LINK      "/run/violin-disks"
#define EXIT_TRY_LATER 75
#define EXIT_CONFIG    78

/* ---- the lock -------------------------------------------------------------------------------- */

/* Returns a descriptor, or -1. The folder may belong to the peer's user, so symbolic links aren't
 * followed, and the locked file must still be the one in the folder. */
static int take_lock(const char *run_dir)
{
    char path[512];
    snprintf(path, sizeof path, "%s/agent.lock", run_dir);
    for (int i = 0; i < LOCK_TRIES; i++) {
        struct stat ours, there;
        int fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);
        if (fd < 0) {
            vi_log(VI_LOG_ERROR, "agent", "%s: %s; check run-dir", path, strerror(errno));
            return -1;
        }
        if (!flock(fd, LOCK_EX | LOCK_NB) && !fstat(fd, &ours) && !lstat(path, &there) &&
            ours.st_ino == there.st_ino && S_ISREG(there.st_mode))
            return fd;
        close(fd);
        usleep(100000);
    }
    vi_log(VI_LOG_ERROR, "agent", "%s: another root process still runs; end it first", path);
    return -1;
}

/* ---- the hypervisor -------------------------------------------------------------------------- */

static void tell_kind(struct agent *a, enum hv_event_kind kind)
{
    struct hv_event e = {.kind = kind};
    agent_tell(a, &e);
}

static void on_hv_event(void *arg, const struct hv_event *e)
{
    struct agent *a = arg;
    if (e->kind == HV_EV_LOST) {
        a->hv_up = false;
        snprintf(a->problem, sizeof a->problem, "the hypervisor no longer answers");
    } else if (e->kind == HV_EV_BACK) {
        a->hv_up = true;
    }
    agent_tell(a, e);
}

/* Makes the agent's own folder. Only root may write to it, because root starts guests from its
 * files. NULL: there is none. */
static const char *own_folder(const char *path)
{
    struct stat st;
    if ((mkdir(path, 0700) && errno != EEXIST) || lstat(path, &st)) {
        vi_log(
            VI_LOG_WARN, "agent",
            "%s: %s; set agent-dir, or a guest is lost if the root process dies while it reboots",
            path, strerror(errno));
        return NULL;
    }
    if (!S_ISDIR(st.st_mode) || st.st_uid != geteuid() || st.st_mode & (S_IWGRP | S_IWOTH)) {
        vi_log(VI_LOG_WARN, "agent",
               "%s isn't used: it must be a folder that only root can write to; set agent-dir",
               path);
        return NULL;
    }
    return path;
}

static const char *folder_of_state(const struct agent *a)
{
    const struct agent_options *o = a->options;
    const char *folder = strcmp(o->hypervisor, "simulated") ? o->state_dir : o->simulated_dir;

    return folder ? own_folder(folder) : NULL;
}

/* Gives the folder of the disks: the configured one, or the default. */
static bool disk_folder(const struct agent_options *o, bool simulated, char *path, size_t cap)
{
    const char *in = simulated ? o->simulated_dir : o->state_dir;
    if (o->disk_folder)
        return (size_t)snprintf(path, cap, "%s", o->disk_folder) < cap;
    if (!in || (mkdir(in, 0700) && errno != EEXIST))
        return false;
    return (size_t)snprintf(path, cap, "%s/disks", in) < cap;
}

/* If this fails, the host has no disks that migrate, and everything else works. */
static void open_disks(struct agent *a)
{
    const struct agent_options *o = a->options;
    char folder[256];
    const char *adopt[ALLOWED_MAX], *images[ALLOWED_MAX];
    struct disk_host_config c = {.folder = folder,
                                 .adopt_folders = adopt,
                                 .n_adopt_folders = allowed_pointers(&a->allowed.disk_adopt, adopt),
                                 .image_folders = images,
                                 .n_image_folders =
                                     allowed_pointers(&a->allowed.image_dirs, images),
                                 .files = !strcmp(o->hypervisor, "simulated")};
    c.users = c.files || a->witness_only ? NULL : &disk_users_of_xen;
#ifdef VIOLIN_FAULTS
    c.files &= !getenv("VIOLIN_DEVICES"); /* for tests of commands on real LVM, without guests */
#endif
    snprintf(a->no_disks, sizeof a->no_disks, "there is no folder for disks; set disk-folder");
    if (disk_folder(o, c.files, folder, sizeof folder))
        a->disks = disk_host_open(&a->loop, &c, a->no_disks, sizeof a->no_disks);
    if (a->disks)
        disk_host_allow(a->disks, &a->allowed);
    else
        vi_log(VI_LOG_WARN, "agent", "this host has no disks that migrate with their guests: %s",
               a->no_disks);
}

void agent_open_for_points(struct agent *a)
{
    if (a->witness_only && !a->disks && a->allowed.disk_pool[0])
        open_disks(a);
}

/* deploy/violin.rules reads the disks' records there. */
static void show_disks_to_udev(const struct agent *a)
{
    char folder[256];
    if (!a->disks || strcmp(a->options->hypervisor, "libxl") != 0 ||
        !disk_folder(a->options, false, folder, sizeof folder))
        return;

    unlink(UDEV_LINK);
    if (symlink(folder, UDEV_LINK))
        vi_log(VI_LOG_WARN, "agent", UDEV_LINK ": %s; udev may read adopted disks",
               strerror(errno));
}

static bool is_filtered(void *agent, uint32_t domid, const struct vi_id *guest)
{
    char why[AGENT_WHY];

    return !agent_owners_prepare(agent, domid, guest, why, sizeof why);
}

static struct hypervisor *open_hypervisor(struct agent *a)
{
    const struct agent_options *o = a->options;
    if (!strcmp(o->hypervisor, "simulated")) {
        struct hypervisor_simulated_config c = {.dir = o->simulated_dir,
                                                .limbo = o->simulated_limbo,
                                                .outside_bridge = o->outside_bridge,
                                                .disks = a->disks};
        struct hypervisor *h =
            hypervisor_simulated_open(&a->loop, &c, a->problem, sizeof a->problem);
        if (h)
            hypervisor_simulated_allow(h, &a->allowed);
        return h;
    }
    struct hypervisor_libxl_config c = {
        .fence = {a, agent_fence_may_start, agent_fence_started, is_filtered, agent_fence_parked},
        .allowed = &a->allowed,
        .outside_bridge = o->outside_bridge,
        .user = o->user,
        .state_folder = own_folder(o->state_dir),
        .disks = a->disks};
    return hypervisor_libxl_open(&a->loop, &c, a->problem, sizeof a->problem);
}

static void try_hypervisor(struct agent *a);

static void on_retry(uv_timer_t *t)
{
    try_hypervisor(t->data);
}

static void try_hypervisor(struct agent *a)
{
    bool was_said = a->retry_ms > RETRY_FIRST;
    agent_fence_open(a); /* on Xen at once, since opening the hypervisor lets parked guests run */
    a->hv = open_hypervisor(a);
    agent_fence_open(a);
    if (a->hv) {
        show_disks_to_udev(a);
        a->hv->on_event = on_hv_event;
        a->hv->event_arg = a;
        a->hv_up = true;
        agent_saved_open(a, folder_of_state(a));
        vi_log(VI_LOG_INFO, "agent", "the %s hypervisor answers", a->options->hypervisor);
        tell_kind(a, HV_EV_BACK);
        return;
    }
    vi_log(was_said ? VI_LOG_DEBUG : VI_LOG_WARN, "agent",
           "no hypervisor: %s; trying again, at most every 30 s", a->problem);
    tell_kind(a, HV_EV_LOST);
    uv_timer_start(&a->retry, on_retry, a->retry_ms, 0);
    a->retry_ms = (unsigned)vi_backoff_next(a->retry_ms, RETRY_FIRST, RETRY_MOST);
}

/* ---- the links ------------------------------------------------------------------------------- */

/* Guests may wait for memory, or be parked, only while the peer acts. Any request shows that it
 * does, and it sends one at least every 3 s (peer/daemon/policy/offers.c). Ticks are counted
 * instead of time, so that the agent's own stalls aren't blamed on the peer. */
#define PRESENCE_TICK_MS 1000
#define SILENT_TICKS     6

static void set_presence(struct agent *a, enum hv_peer peer)
{
    if (a->hv && a->presence.peer != peer)
        a->hv->ops->peer(a->hv, peer);
    a->presence.peer = peer;
    a->presence.silent_ticks = 0;
}

static void on_presence_tick(uv_timer_t *t)
{
    struct agent *a = t->data;

    if (a->presence.peer == HV_PEER_ACTS && ++a->presence.silent_ticks >= SILENT_TICKS)
        set_presence(a, HV_PEER_SILENT);
}

static void drop_peer(struct agent *a)
{
    link_close(a->peer);
    a->peer = NULL;
    a->generation++;
    agent_fence_end_lane(a);
    agent_end_streams(a);
    agent_disk_forget(a);
    saved_peer_gone(a->saved);
    set_presence(a, HV_PEER_GONE);
}

static void on_peer_message(void *arg, const struct link_message *m, int *fd)
{
    set_presence(arg, HV_PEER_ACTS);
    agent_on_request(arg, m, fd);
}

static void on_peer_lost(void *arg, const char *why)
{
    struct agent *a = arg;
    vi_log(VI_LOG_INFO, "agent", "the peer is gone: %s", why);
    drop_peer(a);
}

static void on_stop_timeout(uv_timer_t *t)
{
    uv_stop(t->loop);
}

static void stop(struct agent *a)
{
    if (a->stopping)
        return;
    a->stopping = true;
    agent_fence_close(a);
    drop_peer(a);
    link_close(a->control);
    a->control = NULL;
    saved_close(a->saved);
    a->saved = NULL;
    if (a->hv)
        a->hv->ops->close(a->hv);
    a->hv = NULL;
    if (a->disks)
        a->disks->ops->close(a->disks); /* after the hypervisor, which uses its devices */
    a->disks = NULL;
    uv_close((uv_handle_t *)&a->retry, NULL);
    uv_close((uv_handle_t *)&a->pace, NULL);
    uv_close((uv_handle_t *)&a->guard, NULL);
    uv_close((uv_handle_t *)&a->presence.timer, NULL);
    if (a->links_fd >= 0) {
        uv_poll_stop(&a->links);
        uv_close((uv_handle_t *)&a->links, NULL);
        close(a->links_fd);
    }
    uv_close((uv_handle_t *)&a->sigterm, NULL);
    uv_close((uv_handle_t *)&a->sigint, NULL);
    uv_timer_start(&a->stop_timer, on_stop_timeout, STOP_MS, 0);
    /* only a time limit, so the loop needn't wait for it */
    uv_unref((uv_handle_t *)&a->stop_timer);
}

static void on_control_message(void *arg, const struct link_message *m, int *fd)
{
    struct agent *a = arg;
    struct vi_reader r = m->body;
    char level[16];
    if (m->kind == LINK_NOTIFICATION && !strcmp(m->method, "log-level")) {
        vi_read_cstr(&r, level, sizeof level);
        (void)vi_log_level(level);
        return;
    }
    if (m->kind == LINK_NOTIFICATION && !strcmp(m->method, "reload")) {
        agent_reload(a);
        return;
    }
    if (m->kind == LINK_NOTIFICATION && !strcmp(m->method, "ping")) {
        (void)link_notify(a->control, "pong", NULL, NULL, -1);
        return;
    }
    if (m->kind != LINK_NOTIFICATION || strcmp(m->method, "peer") || *fd < 0)
        return;
    if (a->peer)
        drop_peer(a);
    a->generation++;
    a->udp_buffers = 0;
    a->peer = link_open(&a->loop, *fd, on_peer_message, on_peer_lost, a);
    *fd = -1;
    if (!a->peer) {
        vi_log(VI_LOG_ERROR, "agent", "can't use the link to the new peer");
        return;
    }

    link_push_back(a->peer);
    agent_pace(a);
    if (!a->hv_up)
        tell_kind(a, HV_EV_LOST);
    agent_tell_troubles(a);
}

static void on_control_lost(void *arg, const char *why)
{
    (void)why;
    stop(arg);
}

/* This thread's CPU time. Unlike the clock, it does not grow while other processes have the CPU. */
static vi_time cpu_time(void)
{
    struct timespec t = {0};
    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &t);
    return t.tv_sec * VI_SEC + t.tv_nsec / 1000;
}

static void on_guard(uv_timer_t *t)
{
    struct agent *a = t->data;
    vi_time began = cpu_time(), rest;
    a->look_soon = false;
    agent_repair_all(a);
    agent_env_guard_all(a);
    agent_owners_check(a);
    agent_probe_all(a);
    /* Each copy and backup leaves its large buffers as holes in glibc's heap. A fixed
     * M_MMAP_THRESHOLD, as in the peer, would cost a mapping for each large write. */
    (void)malloc_trim(0);
    rest = vi_rest(cpu_time() - began, GUARD_PARTS, GUARD_MS * VI_MSEC, GUARD_MOST);
    uv_timer_start(t, on_guard, (uint64_t)(rest / VI_MSEC), GUARD_MS);
}

/* What exactly has changed doesn't matter, because agent_repair_all() looks at everything. */
static void on_links(uv_poll_t *p, int status, int events)
{
    struct agent *a = p->data;
    char ignored[8192];
    (void)status;
    (void)events;
    /* ENOBUFS: changes were lost, which is a change, too */
    while (recv(a->links_fd, ignored, sizeof ignored, 0) > 0 || errno == ENOBUFS)
        errno = 0;
    if (!a->look_soon && !a->stopping) {
        a->look_soon = true;
        uv_timer_start(&a->guard, on_guard, SETTLE_MS, GUARD_MS);
    }
}

static void watch_links(struct agent *a)
{
    a->links_fd = netlink_watch(RTMGRP_LINK);
    if (a->links_fd >= 0 && uv_poll_init(&a->loop, &a->links, a->links_fd)) {
        close(a->links_fd);
        a->links_fd = -1;
    }
    if (a->links_fd < 0)
        return;
    a->links.data = a;
    uv_poll_start(&a->links, UV_READABLE, on_links);
}

static void on_signal(uv_signal_t *s, int number)
{
    (void)number;
    stop(s->data);
}

/* ---- life ------------------------------------------------------------------------------------ */

static void start_handles(struct agent *a)
{
    uv_timer_init(&a->loop, &a->retry);
    uv_timer_init(&a->loop, &a->pace);
    uv_timer_init(&a->loop, &a->stop_timer);
    uv_timer_init(&a->loop, &a->guard);
    uv_timer_start(&a->guard, on_guard, GUARD_MS, GUARD_MS);
    watch_links(a);
    uv_timer_init(&a->loop, &a->presence.timer);
    a->presence.timer.data = a;
    uv_timer_start(&a->presence.timer, on_presence_tick, PRESENCE_TICK_MS, PRESENCE_TICK_MS);
    uv_signal_init(&a->loop, &a->sigterm);
    uv_signal_init(&a->loop, &a->sigint);
    a->retry.data = a->pace.data = a->guard.data = a->sigterm.data = a->sigint.data = a;
    uv_signal_start(&a->sigterm, on_signal, SIGTERM);
    uv_signal_start(&a->sigint, on_signal, SIGINT);
    a->retry_ms = RETRY_FIRST;
    a->rate = (struct agent_rate){AGENT_RATE, vi_clock_boottime()};
    for (unsigned i = 0; i < AGENT_STREAMS_MAX; i++)
        a->streams[i] = -1;
    for (unsigned i = 0; i < AGENT_HASHES_MAX; i++)
        a->hashes[i].fd = -1;
}

int agent_main(const struct agent_options *o)
{
    struct agent *a = calloc(1, sizeof *a);
    if (!a)
        return EXIT_FAILURE;
    int status = EXIT_SUCCESS;
    a->options = o;
    if (o->allowed)
        a->allowed = *o->allowed;
    a->witness_only = a->hv_up = !strcmp(o->hypervisor, "none");
    if (!a->witness_only && strcmp(o->hypervisor, "libxl") && strcmp(o->hypervisor, "simulated")) {
        vi_log(VI_LOG_ERROR, "agent", "hypervisor: `%s` isn't one: use libxl, simulated or none",
               o->hypervisor);
        free(a);
        return EXIT_CONFIG;
    }
    signal(SIGPIPE, SIG_IGN);
    a->lock_fd = take_lock(o->run_dir);
    if (a->lock_fd < 0) {
        free(a);
        return EXIT_TRY_LATER;
    }
    uv_loop_init(&a->loop);
    start_handles(a);
    a->control = link_open(&a->loop, o->control_fd, on_control_message, on_control_lost, a);
    if (!a->control) {
        vi_log(VI_LOG_ERROR, "agent",
               "the root process can't be started by hand: start `violin peer`, which starts it");
        status = EXIT_CONFIG;
        stop(a);
    } else if (a->witness_only) {
        agent_open_for_points(a);
    } else {
        agent_fence_open(a); /* first, because a former agent's watchdog may be running */
        agent_unfinished_load(a);
        /* before the hypervisor, which goes on with reboots when it is opened */
        agent_owners_load(a, folder_of_state(a));
        open_disks(a);
        try_hypervisor(a);
    }
    uv_run(&a->loop, UV_RUN_DEFAULT);
    agent_env_end_all(a);
    agent_vlans_end(a);
    free(a->tenants);
    if (!uv_loop_alive(&a->loop)) {
        uv_close((uv_handle_t *)&a->stop_timer, NULL);
        uv_run(&a->loop, UV_RUN_NOWAIT);
    }
    close(a->lock_fd);
    /* If the time limit was reached, operations still point into the agent. */
    if (uv_loop_close(&a->loop) == 0)
        free(a);
    return status;
}
