/* fencing.h for the simulated hypervisor.
 *
 * Its one watchdog timer is the file `watchdog`. A process of its own watches that file from
 * outside the host's network namespace, so that it goes on when all of the host's processes are
 * stopped. It resets the host by killing the agent, removing the guests and making a new boot id.
 */
#include "xen/simulated/internal.h"

#include <dirent.h>
#include <fcntl.h>
#include <net/if.h>
#include <sched.h>
#include <signal.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/base/system/netdev.h"

#define LOOK_US  50000
#define TIMER_ID 1

struct timer {
    vi_time fires;
    int64_t agent; /* the process that has set it */
    struct vi_id boot_id;
};

static struct sim *sim_of(struct fencing *f)
{
    return (struct sim *)(void *)((char *)f - offsetof(struct sim, fencing));
}

/* ---- the watchdog ---------------------------------------------------------------------------- */

/* False: it isn't set in this boot of the host. */
static bool read_timer(const char *dir, struct timer *t)
{
    struct vi_id boot_id;
    int fd = open(PATH_OF("%s/watchdog", dir), O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return false;
    bool whole = read(fd, t, sizeof *t) == (ssize_t)sizeof *t;
    close(fd);
    return whole && !sim_store_boot_id(dir, &boot_id) && vi_id_equal(&boot_id, &t->boot_id);
}

static int write_timer(const char *dir, const struct timer *t)
{
    return file_replace(PATH_OF("%s/watchdog", dir), t, sizeof *t, FILE_PUBLIC);
}

static void remove_veth(const char *uuid)
{
    char veth[IFNAMSIZ];

    snprintf(veth, sizeof veth, "vs-%.8s", uuid);
    (void)netdev_remove(veth);
}

/* Resets the host if its timer is over. No agent has the guests in its memory then. If the timer
 * still runs, it belongs to `next_agent` from now on, unless that is 0; then this returns true. */
static bool reset_if_due(const char *dir, pid_t next_agent)
{
    struct timer t;
    DIR *guests = opendir(PATH_OF("%s/guests", dir));
    if (!guests)
        return false;
    /* A new agent and the former one's watchdog may both come here. */
    bool set = !flock(dirfd(guests), LOCK_EX) && read_timer(dir, &t);
    if (set && t.fires <= vi_clock_boottime()) {
        for (struct dirent *e; (e = readdir(guests));)
            if (!unlinkat(dirfd(guests), e->d_name, 0))
                remove_veth(e->d_name);
        (void)sim_store_new_boot_id(dir, &t.boot_id);
        unlink(PATH_OF("%s/watchdog", dir));
        set = false;
    }
    t.agent = next_agent;
    set = set && next_agent && !write_timer(dir, &t);
    closedir(guests);
    return set;
}

/* The watchdog's process. It ends when its agent is gone and has left no timer. */
static void watch(const char *dir, pid_t agent)
{
    struct timer t;
    closefrom(0);
    signal(SIGTERM, SIG_DFL);
    signal(SIGCHLD, SIG_DFL);
    setsid();
    prctl(PR_SET_NAME, "sim-watchdog");
    int home = open("/proc/self/ns/net", O_RDONLY | O_CLOEXEC);
    bool away = home >= 0 && !unshare(CLONE_NEWNET);
    for (;; usleep(LOOK_US)) {
        bool alone = getppid() != agent, set = read_timer(dir, &t) && t.agent == agent;
        if (!set && alone)
            return;
        if (set && t.fires <= vi_clock_boottime())
            break;
    }
    while (getppid() == agent && !kill(agent, SIGKILL))
        usleep(LOOK_US / 10);
    if (away)
        (void)setns(home, CLONE_NEWNET);
    reset_if_due(dir, 0);
}

static int start_watching(struct sim *s)
{
    pid_t agent = getpid();
    if (s->watchdog <= 0 && (s->watchdog = fork()) == 0) {
        watch(s->dir, agent);
        _exit(0);
    }
    return s->watchdog > 0 ? 0 : VI_EIO;
}

static int set_watchdog(struct fencing *f, unsigned id, unsigned seconds)
{
    struct sim *s = sim_of(f);
    struct timer t;
    bool taken = read_timer(s->dir, &t);
    if (id ? id != TIMER_ID || !taken : !seconds)
        return VI_EINVAL;
    if (!id && taken)
        return VI_EFULL;
    if (!seconds)
        return unlink(PATH_OF("%s/watchdog", s->dir)) ? VI_EIO : TIMER_ID;
    t = (struct timer){vi_clock_boottime() + seconds * VI_SEC, getpid(), f->boot_id};
    if ((seconds < FENCING_FAR && start_watching(s)) || write_timer(s->dir, &t))
        return VI_EIO;
    return TIMER_ID;
}

void sim_watchdog_open(struct sim *s)
{
    if (reset_if_due(s->dir, getpid()))
        (void)start_watching(s);
}

void sim_watchdog_close(struct sim *s)
{
    struct timer t;
    if (s->watchdog > 0 && !read_timer(s->dir, &t) && !kill(s->watchdog, SIGKILL))
        waitpid(s->watchdog, NULL, 0);
}

/* ---- guests ---------------------------------------------------------------------------------- */

static int sim_model_domains(struct sim_model *m, struct fencing_domain out[FENCING_DOMAINS_MAX])
{
    unsigned n = sim_model_count(m);
    for (unsigned i = 0; i < n; i++) {
        const struct sim_guest *g = sim_model_at(m, i);
        out[i] = (struct fencing_domain){g->domid, g->cfg.uuid, g->state != HV_RUNNING};
    }
    return (int)n;
}

static int list_domains(struct fencing *f, struct fencing_domain out[FENCING_DOMAINS_MAX])
{
    uv_thread_t me = uv_thread_self();
    return uv_thread_equal(&me, &sim_of(f)->owner) ? sim_model_domains(sim_of(f)->model, out)
                                                   : VI_EAGAIN;
}

/* The model changes inside the call. Only the guest's network follows later. */
static int set_paused(struct fencing *f, const struct fencing_domain *d, bool pause)
{
    struct hypervisor *h = &sim_of(f)->hv;
    return (pause ? h->ops->pause : h->ops->unpause)(h, d->domid, &d->uuid, hv_ignore, NULL);
}

struct fencing *fencing_simulated(struct hypervisor *h)
{
    struct sim *s = (struct sim *)h;
    struct hv_host host;
    sim_model_host(s->model, &host);
    s->owner = uv_thread_self();
    s->fencing = (struct fencing){host.boot_id, list_domains, set_paused, set_watchdog};
    return &s->fencing;
}
