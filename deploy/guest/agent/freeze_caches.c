/* Writes out the caches until writeout.h expects a short freeze.
 *
 * Linux can't interrupt syncfs(), so a process of its own calls it. If that one is late, it is left
 * behind, and its file system gets no other until it has ended. */
#include <fcntl.h>
#include <sys/select.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "deploy/guest/agent/freeze.h"

#define OPTIONAL_MS 500 /* for a file system that can't be frozen anyway */

static struct writer {
    pid_t pid; /* 0: this entry is free */
    int ended; /* a pipe that closes when it has written all */
    dev_t device;
} writers[FREEZE_MOUNTS];

static uint64_t dirty_kb(void)
{
    char text[4096];

    (void)figures_file("/proc/meminfo", text, sizeof text);
    return figures_number(text, "\nDirty:") + figures_number(text, "\nWriteback:");
}

/* Any other descriptor would keep a disk busy, or hide the agent's end from its guard. */
static _Noreturn void write_out(int fd, int to_agent)
{
    if (dup2(fd, STDIN_FILENO) < 0 || dup2(to_agent, STDOUT_FILENO) < 0)
        _exit(1);
    if (syscall(SYS_close_range, STDERR_FILENO, ~0U, 0)) /* Linux before 5.9 */
        for (int other = STDERR_FILENO; other < FD_SETSIZE; other++)
            close(other);

    (void)syncfs(STDIN_FILENO);
    _exit(0);
}

static bool start(struct writer *w, dev_t device, int fd)
{
    int ends[2];
    if (pipe2(ends, O_CLOEXEC))
        return false;

    pid_t pid = fork();
    if (pid == 0)
        write_out(fd, ends[1]);

    close(ends[1]);
    if (pid < 0)
        close(ends[0]);
    else
        *w = (struct writer){.pid = pid, .ended = ends[0], .device = device};
    return pid > 0;
}

static void forget(struct writer *w, int how_to_wait)
{
    (void)waitpid(w->pid, NULL, how_to_wait);
    close(w->ended);
    w->pid = 0;
}

/* Returns the one that still writes out this file system, or else a free entry, or else NULL. */
static struct writer *writer_for(dev_t device)
{
    struct writer *unused = NULL;

    for (struct writer *w = writers; w < writers + FREEZE_MOUNTS; w++) {
        if (w->pid && freeze_is_readable(w->ended, 0))
            forget(w, WNOHANG); /* another wait may have taken it */
        if (w->pid && w->device == device)
            return w;
        if (!w->pid && !unused)
            unused = w;
    }
    return unused;
}

/* A pass with a writer that began earlier may be quick although much is dirty, so that one is
 * waited for, and then another is started. */
static bool sync_in_time(dev_t device, int fd, int64_t until)
{
    struct writer *w = writer_for(device);

    if (w && w->pid && freeze_await(w->ended, until))
        forget(w, 0);
    if (!w || w->pid || !start(w, device, fd) || !freeze_await(w->ended, until))
        return false;

    forget(w, 0);
    return true;
}

/* They come in the order of their freezes. */
static bool pass(const struct freeze_journal *j, const int fd[FREEZE_MOUNTS])
{
    struct freeze_attempt *a = freeze_attempt();
    const uint64_t found_kb = dirty_kb();
    const int64_t began = freeze_now();

    for (unsigned i = j->n_mounts; i-- > 0;) {
        bool is_needed = fd[i] >= 0 && !find_is_optional(j, i);

        if (is_needed && !sync_in_time(j->mount[i].device, fd[i], a->until))
            return freeze_fail("%s takes too long to write out its cache", j->mount[i].path);
    }
    writeout_passed(&a->writeout, freeze_now() - began, found_kb);
    return true;
}

bool caches_write_out(const struct freeze_journal *j, const int fd[FREEZE_MOUNTS])
{
    const struct freeze_attempt *a = freeze_attempt();
    const int64_t soon = freeze_now() + OPTIONAL_MS;

    for (unsigned i = 0; i < j->n_mounts; i++)
        if (fd[i] >= 0 && find_is_optional(j, i))
            (void)sync_in_time(j->mount[i].device, fd[i], soon);

    if (writeout_lasts(&a->writeout, dirty_kb()))
        return true;
    do {
        if (!pass(j, fd))
            return false;
    } while (!writeout_suffices(&a->writeout, dirty_kb()));
    return true;
}
