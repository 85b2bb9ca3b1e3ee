/* Freezes and thaws the file systems that are on the guest's disks.
 *
 * Linux can't interrupt a freeze or a thaw, so each file system gets a process of its own, its
 * keeper. The keeper freezes it through a descriptor, and thaws it through the same one when the
 * agent says so, when the agent has ended, or when the time is up.
 *
 * If the keeper is killed or its thaw fails, the mark in the journal stays. Whoever calls
 * mounts_thaw() next starts another process for that file system. */
#include <assert.h>
#include <errno.h>
#include <linux/fs.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "deploy/guest/agent/freeze.h"

#define UNREACHABLE "no mount leads to it, and its disk can't be mounted"

enum { THAWED, NOT_THAWED }; /* the exit status of a process that thaws */

/* What the agent has of each file system in the journal, from mounts_prepare() to mounts_thaw(). */
static struct opened {
    int fd;       /* -1: it was unmounted before it could be opened */
    pid_t keeper; /* 0: it has none */
    int channel;  /* to the keeper */
} opened[FREEZE_MOUNTS];
static unsigned n_opened;
static bool is_all_frozen;

/* ---- one file system, in a process of its own ---- */

/* Another file system's descriptor would keep its disk busy, and another keeper's channel would
 * hide the agent's end from that keeper. */
static void close_all_but(unsigned own)
{
    for (unsigned i = 0; i < n_opened; i++) {
        if (i != own && opened[i].fd >= 0)
            close(opened[i].fd);
        if (opened[i].keeper)
            close(opened[i].channel);
    }
}

/* Returns 0 or an errno. EBUSY means that somebody else has frozen it, so no mark stays. */
static int freeze(struct freeze_journal *j, unsigned i)
{
    if (!freeze_lock(i))
        return errno;

    snprintf(j->detail[i].problem, sizeof j->detail[i].problem, "its thaw was interrupted");
    j->mount[i].frozen = true;
    int error = ioctl(opened[i].fd, FIFREEZE, 0) ? errno : 0;
    j->mount[i].frozen = !error;
    freeze_unlock(i);
    return error;
}

/* Returns whether this call has thawed it. The mark stays unless it is known not to be frozen. */
static bool thaw_marked(struct freeze_journal *j, unsigned i)
{
    bool is_opened = i < n_opened;
    int fd = is_opened ? opened[i].fd : open_frozen(j, i);
    const char *problem = fd == FIND_UNREACHABLE ? UNREACHABLE : NULL;
    bool thawed = fd >= 0 && !ioctl(fd, FITHAW, 0);

    if (fd >= 0 && !thawed && errno != EINVAL) /* EINVAL: somebody else has thawed it */
        problem = strerror(errno);
    if (problem)
        snprintf(j->detail[i].problem, sizeof j->detail[i].problem, "%s", problem);
    else
        j->mount[i].frozen = false;

    if (fd >= 0 && !is_opened)
        close(fd);
    return thawed;
}

/* Linux answers EINVAL also while a freeze is under way, so the lock is waited for. If there is no
 * memory for a lock, a thaw is still better than none. */
static bool thaw(struct freeze_journal *j, unsigned i)
{
    (void)freeze_lock(i);
    bool thawed = j->mount[i].frozen && thaw_marked(j, i);
    freeze_unlock(i);
    return thawed;
}

/* It sends the result of the freeze, and takes a byte as the agent's request to thaw. */
static _Noreturn void keep(struct freeze_journal *j, unsigned i, int channel, int64_t until)
{
    char byte;
    int error = freeze_now() < until ? freeze(j, i) : ETIME;

    (void)send(channel, &error, sizeof error, MSG_NOSIGNAL);
    if (error)
        _exit(NOT_THAWED);

    bool is_asked = freeze_is_readable(channel, until) && read(channel, &byte, 1) == 1;
    bool thawed = thaw(j, i);
    _exit(thawed && is_asked ? THAWED : NOT_THAWED);
}

/* ---- freezing all ---- */

bool mounts_prepare(struct freeze_journal *j)
{
    int fd[FREEZE_MOUNTS];

    assert(!n_opened && !mounts_count_frozen(j));
    if (!find_all(j))
        return false;

    for (unsigned i = 0; i < j->n_mounts; i++) {
        fd[i] = open_listed(j, i);
        if (fd[i] == FIND_UNREACHABLE && !find_is_optional(j, i))
            return freeze_fail("%s can't be frozen: " UNREACHABLE, j->mount[i].path);
        opened[n_opened++] = (struct opened){.fd = fd[i] < 0 ? -1 : fd[i]};
    }
    return caches_write_out(j, fd);
}

/* Returns 0 or an errno. */
static int start_keeper(struct freeze_journal *j, unsigned i, int64_t until)
{
    int ends[2];
    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends))
        return errno;

    pid_t pid = freeze_fork();
    int error = pid < 0 ? errno : 0;
    if (pid == 0) {
        close(ends[0]);
        close_all_but(i);
        keep(j, i, ends[1], until);
    }

    close(ends[1]);
    if (error) {
        close(ends[0]);
        return error;
    }
    opened[i].keeper = pid;
    opened[i].channel = ends[0];
    return 0;
}

/* Returns 0 or an errno. After ETIME, the keeper may still be freezing. */
static int freeze_by_keeper(struct freeze_journal *j, unsigned i, int64_t until)
{
    int error = start_keeper(j, i, until);
    if (error)
        return error;

    if (!freeze_await(opened[i].channel, until))
        return ETIME;
    return read(opened[i].channel, &error, sizeof error) == sizeof error ? error : ECANCELED;
}

/* The last one comes first, because it may write to earlier ones. FAT can't be frozen, and the
 * partition for UEFI must not spoil every snapshot. */
bool mounts_freeze(struct freeze_journal *j, int64_t until)
{
    assert(n_opened == j->n_mounts);

    for (unsigned i = n_opened; i-- > 0;) {
        const char *path = j->mount[i].path;
        int error = opened[i].fd >= 0 ? freeze_by_keeper(j, i, until) : 0;

        if (error == EOPNOTSUPP || (find_is_optional(j, i) && !j->mount[i].frozen))
            freeze_leaves_out(path, j->detail[i].type);
        else if (error == ETIME)
            return freeze_fail("%s takes too long to freeze", path);
        else if (error == EBUSY)
            return freeze_fail("somebody else has frozen %s", path);
        else if (error)
            return freeze_fail("%s can't be frozen: %s", path, strerror(error));
    }
    if (!mounts_count_frozen(j))
        return freeze_fail("Linux can freeze no file system of this guest");

    is_all_frozen = strays_begin(j);
    return is_all_frozen;
}

/* ---- thawing all ---- */

/* Returns the process that thaws it, 0 if there is nothing to do, or -1 if none can be started. */
static pid_t start_thaw(struct freeze_journal *j, unsigned i)
{
    if (!j->mount[i].frozen)
        return 0;

    pid_t pid = freeze_fork();
    if (pid == 0) {
        close_all_but(i);
        _exit(thaw(j, i) ? THAWED : NOT_THAWED);
    }
    return pid;
}

static pid_t keeper_of(unsigned i)
{
    return i < n_opened ? opened[i].keeper : 0;
}

static bool is_any_running(const pid_t *thawing, unsigned n)
{
    for (unsigned i = 0; i < n; i++)
        if (thawing[i] > 0)
            return true;
    return false;
}

/* Takes the processes in the order in which they end, so that a killed keeper is replaced at once.
 * Returns how many have thawed their file systems. */
static unsigned await_thaws(struct freeze_journal *j, pid_t *thawing, unsigned n)
{
    unsigned thawed = 0;
    int status;

    for (pid_t ended; is_any_running(thawing, n) && (ended = wait(&status)) > 0;) {
        for (unsigned i = 0; i < n; i++) {
            if (thawing[i] != ended)
                continue;

            bool is_killed_keeper = WIFSIGNALED(status) && ended == keeper_of(i);
            thawing[i] = is_killed_keeper ? start_thaw(j, i) : 0;
            thawed += WIFEXITED(status) && WEXITSTATUS(status) == THAWED;
        }
    }
    return thawed;
}

unsigned mounts_thaw(struct freeze_journal *j)
{
    pid_t thawing[FREEZE_MOUNTS] = {0};
    const unsigned n = j->n_mounts;

    assert(n <= FREEZE_MOUNTS);
    if (is_all_frozen)
        strays_end(j);
    for (unsigned i = 0; i < n; i++) {
        if (keeper_of(i))
            (void)send(opened[i].channel, "", 1, MSG_NOSIGNAL);
        thawing[i] = keeper_of(i) ? keeper_of(i) : start_thaw(j, i);
    }

    unsigned thawed = await_thaws(j, thawing, n);
    for (unsigned i = 0; i < n; i++)
        if (thawing[i] < 0) /* without a process of its own, it must take its turn */
            thawed += thaw(j, i);

    close_all_but(FREEZE_MOUNTS);
    n_opened = 0;
    if (is_all_frozen)
        strays_judge();
    is_all_frozen = false;
    return thawed;
}

unsigned mounts_count_frozen(const struct freeze_journal *j)
{
    unsigned n = 0;

    for (unsigned i = 0; i < j->n_mounts; i++)
        n += j->mount[i].frozen;
    return n;
}
