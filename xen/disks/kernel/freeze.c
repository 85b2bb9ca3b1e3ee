/* See freeze.h. The watchdog gets a byte for each device that is thawed. It closes its socket
 * before it resumes any, so a byte that can be sent proves that it hasn't. */
#include "xen/disks/kernel/freeze.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "peer/base/fail.h"
#include "xen/disks/internal.h"

static void resume_from(const struct freeze *f, unsigned first)
{
    for (unsigned i = first; i < f->n; i++)
        (void)dm_resume(f->devices[i], NULL, 0);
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

    while (poll(&caller, 1, FREEZE_MS) > 0 && read(caller.fd, &byte, 1) == 1)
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

int freeze_begin(struct freeze *f, char *why, size_t cap)
{
    int err = 0;

    f->thawed = 0;
    if (!start_watchdog(f))
        return vi_fail(VI_ENOMEM, why, cap, "the agent can't start another process");

    for (unsigned i = 0; i < f->n && !err; i++) {
        err = dm_suspend(f->devices[i], true, why, cap);
        if (!err && has_expired(f))
            err = vi_fail(VI_ETIMEDOUT, why, cap, "%s doesn't finish its requests", f->devices[i]);
    }
    if (err)
        freeze_end(f);
    return err;
}

bool freeze_thaw_next(struct freeze *f)
{
    const char *device = f->devices[f->thawed++];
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
    while (waitpid(f->watchdog, NULL, __WALL) < 0 && errno == EINTR)
        ;
    close(f->socket);
    f->watchdog = 0;
}
