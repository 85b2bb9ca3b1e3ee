/* `violin-report --freeze`: freezes the file systems whenever the host asks (xen/quiesce.h).
 *
 * A frozen guest is useless, so three parties thaw it: this process; a guard, if this process dies
 * or hangs; and `--thaw` or the next agent, if both were killed. */
#include "deploy/guest/agent/freeze.h"

#include <fcntl.h>
#include <linux/magic.h>
#include <poll.h>
#include <signal.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/statfs.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#define FROZEN_MS     (QUIESCE_FROZEN_S * 1000)
#define GUARD_LATE_MS 300

int64_t freeze_now(void)
{
    struct timespec t;

    clock_gettime(CLOCK_MONOTONIC, &t);
    return (int64_t)t.tv_sec * 1000 + t.tv_nsec / 1000000;
}

/* ---- the journal ---- */

static bool is_in_memory(const char *directory)
{
    struct statfs fs;

    return !statfs(directory, &fs) && (fs.f_type == TMPFS_MAGIC || fs.f_type == RAMFS_MAGIC);
}

/* The file stays open. Another layout needs other names. */
static struct freeze_journal *open_journal(int *fd)
{
    struct freeze_journal *j = MAP_FAILED;
    int flags = O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC;

    *fd = is_in_memory("/run") ? open("/run/violin-freeze.1", flags, 0600) : -1;
    if (*fd < 0 && is_in_memory("/dev"))
        *fd = open("/dev/.violin-freeze.1", flags, 0600);
    if (*fd >= 0 && !posix_fallocate(*fd, 0, sizeof *j))
        j = mmap(NULL, sizeof *j, PROT_READ | PROT_WRITE, MAP_SHARED, *fd, 0);
    if (j != MAP_FAILED)
        return j;

    agent_log("freezing needs root, and a tmpfs with free space at /run or /dev");
    return NULL;
}

static void undo(struct freeze_journal *j)
{
    if (mounts_thaw(j))
        agent_log("thawed the file systems, because the agent has ended or hangs");
    hooks_thaw(j);
}

int freeze_undo(void)
{
    int fd;
    struct freeze_journal *j = open_journal(&fd);
    if (!j)
        return 1;

    undo(j);
    bool has_no_agent = !flock(fd, LOCK_EX | LOCK_NB);
    if (has_no_agent)
        requests_withdraw();
    return 0;
}

/* ---- the guard ---- */

/* A byte from the agent starts its clock. The agent may still be freezing when that runs out, so
 * the guard goes on until the pipe is closed. */
static _Noreturn void guard(struct freeze_journal *j, int from_agent)
{
    struct pollfd end = {.fd = from_agent, .events = POLLIN};
    sigset_t all;
    char byte;

    sigfillset(&all);
    sigprocmask(SIG_BLOCK, &all, NULL);
    (void)prctl(PR_SET_NAME, "thaw-guard"); /* killing the agent by its name spares it */
    agent_escape_oom_killer();

    if (read(from_agent, &byte, 1) == 1)
        for (int ms = FROZEN_MS + GUARD_LATE_MS; poll(&end, 1, ms) < 1; ms = GUARD_LATE_MS)
            if (mounts_count_frozen(j))
                undo(j);
    undo(j);
    _exit(0);
}

/* Returns its process, or -1. */
static pid_t start_guard(struct freeze_journal *j, int *to_guard)
{
    int ends[2];
    if (pipe2(ends, O_CLOEXEC))
        return -1;

    pid_t pid = fork();
    if (pid <= 0)
        close(ends[1]);
    if (pid == 0)
        guard(j, ends[0]);
    if (pid > 0)
        (void)setpgid(pid, pid);
    close(ends[0]);
    *to_guard = ends[1];
    return pid;
}

/* ---- one request ---- */

static bool is_request(struct quiesce_node node, enum quiesce_word word, uint32_t number)
{
    return node.word == word && node.number == number;
}

/* Returns whether all stayed frozen until the host asked for the thaw. */
static bool hold(struct freeze_journal *j, uint32_t number, int to_guard)
{
    struct quiesce_node request = requests_read();
    int64_t began = freeze_now(), until = began + FROZEN_MS;

    if (!is_request(request, QUIESCE_FREEZE, number) || write(to_guard, "", 1) != 1 ||
        !mounts_freeze(j, until))
        return false;

    unsigned frozen = mounts_count_frozen(j);
    bool is_in_time = freeze_now() < until; /* so the guard has thawed none before that count */
    requests_answer(QUIESCE_FROZEN, number);
    while (is_request(request, QUIESCE_FREEZE, number) && requests_await(until))
        request = requests_read();

    bool held = mounts_thaw(j) == frozen && is_in_time && is_request(request, QUIESCE_THAW, number);
    agent_log("froze %u file system(s) for %lld ms%s", frozen, (long long)(freeze_now() - began),
              held ? "" : ", which was too short for the host's snapshot");
    return held;
}

static void serve(struct freeze_journal *j, uint32_t number)
{
    int to_guard;
    pid_t pid = start_guard(j, &to_guard);

    if (pid < 0) {
        agent_log("nothing is frozen, because no process can be started");
        requests_answer(QUIESCE_FAILED, number);
        return;
    }

    requests_answer(QUIESCE_BUSY, number);
    bool held = hooks_freeze(j) && mounts_prepare(j) && hold(j, number, to_guard);
    requests_answer(held ? QUIESCE_HELD : QUIESCE_FAILED, number);
    hooks_thaw(j);
    close(to_guard);
    waitpid(pid, NULL, 0);
}

int freeze_serve(void)
{
    int fd;
    struct freeze_journal *j = open_journal(&fd);
    if (!j)
        return 1;

    if (flock(fd, LOCK_EX | LOCK_NB)) {
        agent_log("waiting for another `violin-report --freeze` to end");
        (void)flock(fd, LOCK_EX);
    }
    signal(SIGPIPE, SIG_IGN);
    undo(j);
    requests_open();

    /* A predecessor may have served this request. A second freeze would hide the thaw between. */
    uint32_t served = requests_read().number;
    requests_answer(QUIESCE_READY, 0);

    for (;;) {
        const struct quiesce_node request = requests_read();

        if (request.word == QUIESCE_FREEZE && request.number != served) {
            served = request.number;
            serve(j, served);
            continue;
        }
        if (request.word == QUIESCE_NOTHING) /* a migration leaves both nodes behind */
            requests_answer(QUIESCE_READY, 0);
        (void)requests_await(INT64_MAX);
    }
}
