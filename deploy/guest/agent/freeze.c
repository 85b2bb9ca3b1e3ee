/* `violin-report --freeze`: freezes the file systems whenever the host asks (xen/quiesce.h).
 *
 * A frozen guest is useless, so three parties thaw it. Each file system has a keeper
 * (freeze_mounts.c). A guard runs the hooks if this process dies or any step is late, and stands in
 * for keepers that are gone. `--thaw` or the next agent does both if all were killed. */
#include "deploy/guest/agent/freeze.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <poll.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/statfs.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#define MS            INT64_C(1000)
#define FIRST_SYNC_MS (20 * MS) /* before the hooks, while nothing waits in the guest */
#define SLOW_THAW_MS  MS        /* the hooks wait no longer for a disk */
#define GUARD_LATE_MS 300
#define NEVER         (INT64_MAX - GUARD_LATE_MS)
#define RETRY_MS      MS
#define LISTEN_MS     100
#define LOOK_US       10000

/* The journal is open twice. A mapping would keep the agent's flock() alive in every child, and a
 * child that waits for a stuck disk must not hold up the next agent. */
static int journal_fd = -1, agent_lock = -1;
static int to_guard = -1;
static struct freeze_attempt attempt;

int64_t freeze_now(void)
{
    struct timespec t;

    clock_gettime(CLOCK_MONOTONIC, &t);
    return (int64_t)t.tv_sec * 1000 + t.tv_nsec / 1000000;
}

bool freeze_is_readable(int fd, int64_t until)
{
    for (;;) {
        int64_t left = until - freeze_now();
        int ms = left < 0 ? 0 : left < INT_MAX ? (int)left : INT_MAX;

        if (poll(&(struct pollfd){.fd = fd, .events = POLLIN}, 1, ms) == 1)
            return true;
        if (!ms)
            return false;
    }
}

bool freeze_has_ended(pid_t pid, int *status, int64_t until)
{
    for (; !waitpid(pid, status, WNOHANG); usleep(LOOK_US))
        if (freeze_now() >= until)
            return false;
    return true;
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

bool freeze_lock(unsigned i)
{
    return set_lock(i, F_WRLCK);
}

void freeze_unlock(unsigned i)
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

/* A hook may hold a database's lock, so it doesn't wait for a slow disk. */
static void undo(struct freeze_journal *j)
{
    pid_t thawer = mounts_count_frozen(j) ? freeze_fork() : -1;

    if (thawer <= 0)
        thaw_leftovers(j);
    if (thawer == 0)
        _exit(0);

    bool is_slow = thawer > 0 && !freeze_has_ended(thawer, NULL, freeze_now() + SLOW_THAW_MS);
    hooks_thaw(j);
    if (is_slow)
        (void)waitpid(thawer, NULL, 0);
    log_leftovers(j);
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

/* The agent sends the end of each step before it begins that. The keepers inherit the pipe, so it
 * closes only when they have ended, too. The guard keeps the agent's lock, so that the next agent
 * doesn't run hooks beside it. */
static _Noreturn void guard(struct freeze_journal *j, int from_agent)
{
    int64_t until = NEVER;

    do {
        if (!freeze_is_readable(from_agent, until + GUARD_LATE_MS))
            undo(j);
    } while (read(from_agent, &until, sizeof until) == sizeof until);
    undo(j);
    _exit(0);
}

/* Returns its process, or -1. */
static pid_t start_guard(struct freeze_journal *j)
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
    to_guard = ends[1];
    return pid;
}

/* ---- what the steps of a request share ---- */

struct freeze_attempt *freeze_attempt(void)
{
    return &attempt;
}

static bool has_failed(void)
{
    return attempt.note.why[0] != '\0';
}

bool freeze_fail(const char *format, ...)
{
    va_list args;

    va_start(args, format);
    if (!has_failed())
        vsnprintf(attempt.note.why, sizeof attempt.note.why, format, args);
    va_end(args);
    return false;
}

void freeze_leaves_out(const char *path, const char *type)
{
    char *all = attempt.left_out, item[QUIESCE_WHY];
    size_t len = strlen(all);

    snprintf(item, sizeof item, " %.100s (%.30s)", path, type);
    bool fits = len + strlen(item) + sizeof "," <= sizeof attempt.left_out;
    if (fits && !strstr(all, item)) /* the file systems are listed several times */
        strcpy(stpcpy(all + len, len ? "," : ""), item);
}

/* Returns what the host asks for in this attempt; QUIESCE_NOTHING if it has begun another. */
static enum quiesce_word host_wants(void)
{
    const struct quiesce_node request = requests_read();

    return request.number == attempt.note.number ? request.word : QUIESCE_NOTHING;
}

static bool is_wanted(void)
{
    const enum quiesce_word word = host_wants();

    return word == QUIESCE_PREPARE || word == QUIESCE_FREEZE ||
           freeze_fail("the host has withdrawn its request");
}

/* Returns the host's next word, or the same one if the step's time is up. */
static enum quiesce_word await_other_than(enum quiesce_word present)
{
    enum quiesce_word word = host_wants();

    while (word == present && requests_await(attempt.until))
        word = host_wants();
    return word;
}

bool freeze_await(int fd, int64_t until)
{
    for (int64_t now; (now = freeze_now()) < until;) {
        if (freeze_is_readable(fd, until - now > LISTEN_MS ? now + LISTEN_MS : until))
            return true;
        if (!is_wanted())
            return false;
    }
    return false;
}

static bool tell_guard(int64_t until)
{
    return write(to_guard, &until, sizeof until) == sizeof until;
}

/* The time is compared after the guard has been told, so the guard can't have acted unnoticed. */
static bool begin_step(int64_t until)
{
    const int64_t due = attempt.until;

    attempt.until = until;
    if (!tell_guard(until))
        return freeze_fail("the agent's guard has ended");
    if (freeze_now() >= due + GUARD_LATE_MS)
        return freeze_fail("the agent was held up for too long");
    return is_wanted();
}

/* ---- the steps ---- */

static unsigned count_hooks(const struct freeze_journal *j)
{
    unsigned n = 0;

    for (unsigned i = 0; i < FREEZE_HOOKS; i++)
        n += j->hook[i].has_run;
    return n;
}

/* The caches are written out first, so that a hook's lock doesn't have to last through that. A hook
 * may unmount a disk and close it, so no file system stays open meanwhile. */
static bool run_hooks(struct freeze_journal *j, int64_t began)
{
    const int64_t last = began + QUIESCE_PREPARING_S * MS;

    if (!begin_step(began + FIRST_SYNC_MS) || !mounts_prepare(j))
        return false;
    (void)mounts_thaw(j);

    const int64_t until = freeze_now() + QUIESCE_HOOKS_S * MS;
    return begin_step(until < last ? until : last) && hooks_freeze(j) && begin_step(last) &&
           mounts_prepare(j);
}

/* The host asks for the freeze when the hooks of all other guests have ended. */
static bool await_others(struct freeze_journal *j, int64_t began)
{
    if (host_wants() != QUIESCE_PREPARE)
        return true;

    (void)mounts_thaw(j);
    if (!begin_step(began + QUIESCE_PREPARED_S * MS))
        return false;
    requests_answer(QUIESCE_PREPARED, attempt.note.number);
    if (await_other_than(QUIESCE_PREPARE) == QUIESCE_PREPARE)
        return freeze_fail("the host hasn't asked for the freeze in time");
    return begin_step(freeze_now() + QUIESCE_LAST_S * MS) && mounts_prepare(j);
}

/* Returns how many file systems were frozen until the host asked for the thaw. */
static unsigned hold(struct freeze_journal *j)
{
    if (!mounts_freeze(j, attempt.until))
        return 0;

    unsigned frozen = mounts_count_frozen(j);
    bool is_in_time = freeze_now() < attempt.until; /* so no keeper has thawed before that count */
    if (is_in_time)
        requests_answer(QUIESCE_FROZEN, attempt.note.number);
    if (!is_in_time || await_other_than(QUIESCE_FREEZE) != QUIESCE_THAW)
        (void)freeze_fail("the host hasn't taken its snapshot within %d s", QUIESCE_FROZEN_S);
    return frozen;
}

static void answer_failure(void)
{
    requests_note(&attempt.note);
    requests_answer(QUIESCE_FAILED, attempt.note.number);
}

/* The host learns of a failure before the thaw, which may wait for a disk. */
static void thaw_and_answer(struct freeze_journal *j, unsigned frozen)
{
    bool has_failed_before = has_failed();

    (void)tell_guard(freeze_now() + SLOW_THAW_MS);
    if (has_failed_before)
        answer_failure();
    if (mounts_thaw(j) != frozen)
        (void)freeze_fail("a file system was thawed too early, or can't be thawed");

    if (!has_failed())
        requests_answer(QUIESCE_HELD, attempt.note.number);
    else if (!has_failed_before)
        answer_failure();
}

static void log_outcome(unsigned frozen, int64_t ms)
{
    if (frozen)
        agent_log("froze %u file system(s) for %lld ms%s%s", frozen, (long long)ms,
                  attempt.left_out[0] ? "; Linux can't freeze" : "", attempt.left_out);
    if (has_failed())
        agent_log("the snapshot is crash-consistent: %s", attempt.note.why);
}

static void serve_under_guard(struct freeze_journal *j)
{
    const int64_t began = freeze_now();

    requests_answer(QUIESCE_BUSY, attempt.note.number);
    bool has_hooked = run_hooks(j, began);
    const unsigned hooks = count_hooks(j);
    bool is_ready = has_hooked && await_others(j, began);

    const int64_t froze_at = freeze_now();
    unsigned frozen = is_ready && begin_step(froze_at + QUIESCE_FROZEN_S * MS) ? hold(j) : 0;
    if (count_hooks(j) != hooks)
        (void)freeze_fail("the hooks have got their `thaw` too early");

    thaw_and_answer(j, frozen);
    const int64_t lasted = freeze_now() - froze_at;
    hooks_thaw(j);
    log_outcome(frozen, lasted);
}

static void serve(struct freeze_journal *j, uint32_t number)
{
    pid_t guard_pid = -1;

    attempt = (struct freeze_attempt){.note.number = number, .until = NEVER};
    thaw_leftovers(j);
    if (mounts_count_frozen(j)) /* a new list would overwrite its mark */
        (void)freeze_fail("a file system is still frozen: run `violin-report --thaw`");
    else if ((guard_pid = start_guard(j)) < 0)
        (void)freeze_fail("no process can be started");

    if (has_failed()) {
        answer_failure();
        log_outcome(0, 0);
        log_leftovers(j);
        return;
    }

    serve_under_guard(j);
    close(to_guard);
    (void)waitpid(guard_pid, NULL, 0);
    while (waitpid(-1, NULL, WNOHANG) > 0) /* those that were left waiting for a disk */
        continue;
}

/* The note tells the host that this agent knows `prepare`. */
static void offer(void)
{
    requests_note(&(struct quiesce_note){0});
    requests_answer(QUIESCE_READY, 0);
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
    offer();

    for (;;) {
        const struct quiesce_node request = requests_read();
        bool asks = request.word == QUIESCE_PREPARE || request.word == QUIESCE_FREEZE;

        if (asks && request.number != served) {
            served = request.number;
            serve(j, served);
            continue;
        }
        if (request.word == QUIESCE_NOTHING) /* a migration leaves all nodes behind */
            offer();

        int64_t retry_at = mounts_count_frozen(j) ? freeze_now() + RETRY_MS : INT64_MAX;
        if (!requests_await(retry_at))
            thaw_leftovers(j);
    }
}
