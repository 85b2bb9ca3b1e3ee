/* `violin-report --freeze`: freezes the file systems whenever the host asks (xen/quiesce.h).
 *
 * A frozen guest is useless, so three parties thaw it. Each file system has a keeper
 * (freeze_mounts.c). A guard runs the hooks if this process dies or hangs, and stands in for
 * keepers that are gone. `--thaw` or the next agent does both if all were killed. */
#include "deploy/guest/agent/freeze.h"

#include <errno.h>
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
#define RETRY_MS      1000

/* The journal is open twice. A mapping would keep the agent's flock() alive in every child, and a
 * child that waits for a stuck disk must not hold up the next agent. */
static int journal_fd = -1, agent_lock = -1;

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

static bool open_twice(const char *path)
{
    int flags = O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC;

    journal_fd = open(path, flags, 0600);
    if (journal_fd < 0)
        return false;
    agent_lock = open(path, flags, 0600);
    if (agent_lock < 0)
        close(journal_fd);
    return agent_lock >= 0;
}

/* The file stays open. A layout that doesn't begin with the present one needs other names. */
static struct freeze_journal *open_journal(void)
{
    struct freeze_journal *j = MAP_FAILED;
    bool is_open = (is_in_memory("/run") && open_twice("/run/violin-freeze.1")) ||
                   (is_in_memory("/dev") && open_twice("/dev/.violin-freeze.1"));

    if (is_open && !posix_fallocate(journal_fd, 0, sizeof *j))
        j = mmap(NULL, sizeof *j, PROT_READ | PROT_WRITE, MAP_SHARED, journal_fd, 0);
    if (j != MAP_FAILED)
        return j;

    agent_log("freezing needs root, and a tmpfs with free space at /run or /dev");
    return NULL;
}

/* The lock of a file system is on the journal's byte with its index. */
static bool set_lock(unsigned i, short type)
{
    struct flock byte = {.l_type = type, .l_whence = SEEK_SET, .l_start = i, .l_len = 1};

    while (fcntl(journal_fd, F_SETLKW, &byte))
        if (errno != EINTR)
            return false;
    return true;
}

bool freeze_lock_mount(unsigned i)
{
    return set_lock(i, F_WRLCK);
}

void freeze_unlock_mount(unsigned i)
{
    (void)set_lock(i, F_UNLCK);
}

/* ---- undoing what others have left ---- */

static void thaw_leftovers(struct freeze_journal *j)
{
    if (mounts_thaw(j))
        agent_log("thawed the file systems that were left frozen");
}

static void log_leftovers(const struct freeze_journal *j)
{
    for (unsigned i = 0; i < j->n_mounts; i++)
        if (j->mount[i].frozen)
            agent_log("%s is still frozen: %s. Make sure that it is mounted, and run "
                      "`violin-report --thaw`",
                      j->mount[i].path, j->detail[i].problem);
}

static void undo(struct freeze_journal *j)
{
    thaw_leftovers(j);
    log_leftovers(j);
    hooks_thaw(j);
}

int freeze_undo(void)
{
    struct freeze_journal *j = open_journal();
    if (!j)
        return 1;

    undo(j);
    bool has_no_agent = !flock(agent_lock, LOCK_EX | LOCK_NB);
    if (has_no_agent)
        requests_withdraw();
    return mounts_count_frozen(j) ? 1 : 0;
}

/* ---- the guard ---- */

static pid_t fork_protected(void)
{
    sigset_t all;
    pid_t pid = fork();

    if (pid >= 0)
        (void)setpgid(pid, pid); /* in both processes, because either may run first */
    if (pid != 0)
        return pid;

    sigfillset(&all);
    sigprocmask(SIG_BLOCK, &all, NULL);
    (void)prctl(PR_SET_NAME, "thaw-guard"); /* killing the agent by its name spares it */
    agent_escape_oom_killer();
    return 0;
}

pid_t freeze_fork(void)
{
    pid_t pid = fork_protected();

    if (pid == 0)
        close(agent_lock);
    return pid;
}

/* Returns false if the time is up, or if the pipe is closed. */
static bool agent_reports(int from_agent, int ms)
{
    char byte;

    return poll(&(struct pollfd){.fd = from_agent, .events = POLLIN}, 1, ms) == 1 &&
           read(from_agent, &byte, 1) == 1;
}

/* The agent sends a byte before it freezes, and another after its thaw. The keepers inherit the
 * pipe, so it closes only when they have ended, too. The guard keeps the agent's lock, so that the
 * next agent doesn't run hooks beside it. */
static _Noreturn void guard(struct freeze_journal *j, int from_agent)
{
    bool has_begun = agent_reports(from_agent, -1);

    if (has_begun && !agent_reports(from_agent, FROZEN_MS + GUARD_LATE_MS)) {
        (void)mounts_thaw(j);

        bool has_waited_for_disk = agent_reports(from_agent, GUARD_LATE_MS);
        if (!has_waited_for_disk) {
            agent_log("ended the freeze, because the agent has ended or hangs");
            hooks_thaw(j);
        }
    }
    while (agent_reports(from_agent, -1))
        continue;
    undo(j);
    _exit(0);
}

/* Returns its process, or -1. */
static pid_t start_guard(struct freeze_journal *j, int *to_guard)
{
    int ends[2];
    if (pipe2(ends, O_CLOEXEC))
        return -1;

    pid_t pid = fork_protected();
    if (pid <= 0)
        close(ends[1]);
    if (pid == 0)
        guard(j, ends[0]);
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
static bool hold(struct freeze_journal *j, struct quiesce_node request)
{
    const uint32_t number = request.number;
    int64_t began = freeze_now(), until = began + FROZEN_MS;

    if (!mounts_freeze(j, until))
        return false;

    unsigned frozen = mounts_count_frozen(j);
    bool is_in_time = freeze_now() < until; /* so no keeper has thawed before that count */
    requests_answer(QUIESCE_FROZEN, number);
    while (is_request(request, QUIESCE_FREEZE, number) && requests_await(until))
        request = requests_read();

    bool held = mounts_thaw(j) == frozen && is_in_time && is_request(request, QUIESCE_THAW, number);
    agent_log("froze %u file system(s) for %lld ms%s", frozen, (long long)(freeze_now() - began),
              held ? "" : ", which was too short for the host's snapshot");
    return held;
}

static bool hold_under_guard(struct freeze_journal *j, uint32_t number, int to_guard)
{
    const struct quiesce_node request = requests_read();

    if (!is_request(request, QUIESCE_FREEZE, number) || write(to_guard, "", 1) != 1)
        return false;

    bool held = hold(j, request);
    if (write(to_guard, "", 1) != 1)
        agent_log("the guard has ended during the freeze");
    return held;
}

static void serve(struct freeze_journal *j, uint32_t number)
{
    thaw_leftovers(j);
    if (mounts_count_frozen(j)) { /* a new list would overwrite its mark */
        log_leftovers(j);
        requests_answer(QUIESCE_FAILED, number);
        return;
    }

    int to_guard;
    pid_t pid = start_guard(j, &to_guard);
    if (pid < 0) {
        agent_log("nothing is frozen, because no process can be started");
        requests_answer(QUIESCE_FAILED, number);
        return;
    }

    requests_answer(QUIESCE_BUSY, number);
    bool held = hooks_freeze(j) && mounts_prepare(j) && hold_under_guard(j, number, to_guard);
    (void)mounts_thaw(j); /* this closes the file systems if no freeze has begun */
    requests_answer(held ? QUIESCE_HELD : QUIESCE_FAILED, number);
    hooks_thaw(j);
    close(to_guard);
    waitpid(pid, NULL, 0);
}

int freeze_serve(void)
{
    struct freeze_journal *j = open_journal();
    if (!j)
        return 1;

    if (flock(agent_lock, LOCK_EX | LOCK_NB)) {
        agent_log("waiting for another `violin-report --freeze` to end");
        (void)flock(agent_lock, LOCK_EX);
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

        int64_t retry_at = mounts_count_frozen(j) ? freeze_now() + RETRY_MS : INT64_MAX;
        if (!requests_await(retry_at))
            thaw_leftovers(j);
    }
}
