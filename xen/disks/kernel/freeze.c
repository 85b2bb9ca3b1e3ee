/* See freeze.h. The watchdog gets a byte for each device that is thawed. It closes its socket
 * before it resumes any, so a byte that can be sent proves that it hasn't. */
#include "xen/disks/kernel/freeze.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <sys/param.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "peer/base/fail.h"
#include "xen/disks/internal.h"

static const char *name_of(const struct freeze *f, unsigned i)
{
    return f->volumes ? f->volumes[i] : f->devices[i];
}

static void resume_from(const struct freeze *f, unsigned first)
{
    for (unsigned i = first; i < f->n; i++)
        (void)dm_resume(name_of(f, i), NULL, 0);
}

static bool hears_in_time(struct pollfd *caller, vi_time until)
{
    vi_time now = vi_clock_boottime();

    return now < until && poll(caller, 1, (int)MIN((until - now) / VI_MSEC, FREEZE_MS)) > 0;
}

/* It is the copy of one thread of many, and so must neither allocate nor log. */
static _Noreturn void watch(const struct freeze *f, int socket)
{
    struct pollfd caller = {.fd = 0, .events = POLLIN};
    unsigned thawed = 0;
    char byte;

    (void)dup2(socket, caller.fd);
    (void)close_range(1, ~0U, 0);
    (void)setsid();
    (void)prctl(PR_SET_NAME, "violin-thaw");

    while (hears_in_time(&caller, f->until) && read(caller.fd, &byte, 1) == 1)
        thawed++;
    shutdown(caller.fd, SHUT_RDWR);
    resume_from(f, thawed);
    _exit(0);
}

/* Unlike a child of fork(), it sends no SIGCHLD, which is libxl's. */
static bool start_watchdog(struct freeze *f)
{
    sigset_t all, before;
    int ends[2];

    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends))
        return false;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    pid_t child = (pid_t)syscall(SYS_clone, 0L, 0L, 0L, 0L, 0L);
    if (!child)
        watch(f, ends[1]);
    pthread_sigmask(SIG_SETMASK, &before, NULL);

    close(ends[1]);
    if (child < 0) {
        close(ends[0]);
        return false;
    }
    f->watchdog = child;
    f->socket = ends[0];
    return true;
}

static bool has_expired(const struct freeze *f)
{
    return poll(&(struct pollfd){.fd = f->socket, .events = POLLIN}, 1, 0) != 0;
}

static bool any_is_in_use(const struct freeze *f)
{
    struct dm_info info;

    for (unsigned i = 0; i < f->n; i++)
        if (dm_info(name_of(f, i), &info, NULL, 0) || info.users)
            return true;
    return false;
}

int freeze_begin(struct freeze *f, char *why, size_t cap)
{
    int err = 0;

    f->thawed = 0;
    f->until = any_is_in_use(f) ? vi_clock_boottime() + SNAP_WAIT_MOST_S * VI_SEC : INT64_MAX;
    if (!start_watchdog(f))
        return vi_fail(VI_ENOMEM, why, cap, "the root process can't start another process");

    for (unsigned i = 0; i < f->n && !err; i++) {
        err = dm_suspend(name_of(f, i), !f->volumes, why, cap);
        if (!err && has_expired(f))
            err = vi_fail(VI_ETIMEDOUT, why, cap, "%s doesn't finish its requests", name_of(f, i));
    }
    if (err)
        freeze_end(f);
    return err;
}

bool freeze_thaw_next(struct freeze *f)
{
    const char *device = name_of(f, f->thawed++);
    struct dm_info info;
    bool was_suspended = !dm_info(device, &info, NULL, 0) && info.suspended;

    (void)dm_resume(device, NULL, 0);
    return send(f->socket, "", 1, MSG_NOSIGNAL) == 1 && was_suspended;
}

void freeze_end(struct freeze *f)
{
    if (!f->watchdog)
        return;
    resume_from(f, f->thawed);

    kill(f->watchdog, SIGKILL);
    (void)TEMP_FAILURE_RETRY(waitpid(f->watchdog, NULL, __WALL));
    close(f->socket);
    f->watchdog = 0;
}
