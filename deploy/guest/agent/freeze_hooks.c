/* Runs the administrator's programs before a freeze, and in reverse order after the thaw. */
#include <dirent.h>
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "deploy/guest/agent/freeze.h"

#define DIRECTORY    "/etc/violin-freeze.d/"
#define PATH_SIZE    (sizeof DIRECTORY + NAME_MAX)
#define HOOKS_MS     (QUIESCE_HOOKS_S * 1000)
#define DYING_MS     250 /* a process that waits for a disk doesn't end even by SIGKILL */
#define START_COLUMN 20  /* of /proc/PID/stat, counted from the one after the name */

enum outcome { SUCCEEDED, FAILED, LATE };

static const char *const outcomes[] = {[FAILED] = "has failed", [LATE] = "took too long"};

/* Editors and package managers leave copies behind. */
static int is_hook(const struct dirent *entry)
{
    const char *name = entry->d_name;
    char path[PATH_SIZE];
    struct stat st;

    if (name[0] == '.' || strchr(name, '~') || strstr(name, ".dpkg-") || strstr(name, ".rpm"))
        return false;
    snprintf(path, sizeof path, DIRECTORY "%s", name);
    return !stat(path, &st) && S_ISREG(st.st_mode) && !access(path, X_OK);
}

/* It tells a process from a later one with the same id. Returns 0 if there is none. */
static uint64_t start_time_of(pid_t pid)
{
    char path[32], text[512];

    snprintf(path, sizeof path, "/proc/%d/stat", pid);
    const char *at = strrchr(figures_file(path, text, sizeof text), ')');
    for (int i = 0; at && i < START_COLUMN; i++)
        at = strchr(at + 1, ' ');
    return at ? figures_number(at, "") : 0;
}

/* ---- one hook ---- */

/* It must not inherit the guard's protection, and pass that on to a service that it starts. */
static _Noreturn void become(const struct freeze_hook *hook, char *word)
{
    char path[PATH_SIZE];
    sigset_t none;

    snprintf(path, sizeof path, DIRECTORY "%s", hook->name);
    agent_set_oom_score(0);
    signal(SIGPIPE, SIG_DFL);
    sigemptyset(&none);
    sigprocmask(SIG_SETMASK, &none, NULL);
    execv(path, (char *const[]){path, word, NULL});
    agent_log("%s can't be started: %s", path, strerror(errno));
    _exit(1);
}

/* It gets a process group of its own. posix_spawn() would wait for the disk that has the program.
 * `mark` may be NULL. */
static pid_t start(const struct freeze_hook *hook, char *word, struct freeze_process *mark)
{
    pid_t pid = fork();

    if (pid >= 0)
        (void)setpgid(pid, pid); /* in both processes, because either may run first */
    if (pid != 0)
        return pid;

    if (mark) {
        mark->start_time = start_time_of(getpid());
        mark->pid = getpid();
    }
    become(hook, word);
}

static enum outcome await(pid_t pid, int64_t until)
{
    int status = -1;

    if (pid > 0 && !freeze_has_ended(pid, &status, until))
        return LATE;
    return status ? FAILED : SUCCEEDED;
}

static void end(pid_t pid)
{
    kill(-pid, SIGKILL);
    (void)freeze_has_ended(pid, NULL, freeze_now() + DYING_MS);
}

/* ---- before the freeze ---- */

static bool run_freeze(struct freeze_journal *j, struct freeze_hook *hook, const char *name)
{
    const int64_t until = freeze_attempt()->until;
    enum outcome outcome = LATE;

    if (freeze_now() < until) {
        strcpy(hook->name, name);
        hook->has_run = true;

        pid_t pid = start(hook, "freeze", &j->running_hook);
        outcome = await(pid, until);
        if (outcome == LATE)
            end(pid);
        j->running_hook.pid = 0;
    }
    return outcome == SUCCEEDED ||
           freeze_fail("`" DIRECTORY "%s freeze` %s", name, outcomes[outcome]);
}

bool hooks_freeze(struct freeze_journal *j)
{
    struct dirent **entries = NULL;
    int n = scandir(DIRECTORY, &entries, is_hook, alphasort);
    bool well = n < 0 ? errno == ENOENT : n <= FREEZE_HOOKS;

    if (!well)
        (void)freeze_fail(DIRECTORY " can't be read, or has more than %d hooks", FREEZE_HOOKS);
    for (int i = 0; i < n && well; i++)
        well = run_freeze(j, &j->hook[i], entries[i]->d_name);

    for (int i = 0; i < n; i++)
        free(entries[i]);
    free(entries);
    return well;
}

/* ---- after it ---- */

/* A hook whose agent has ended could otherwise take its lock after its own `thaw`. */
static void end_running_hook(struct freeze_journal *j)
{
    pid_t pid = atomic_exchange(&j->running_hook.pid, 0);

    if (pid && start_time_of(pid) == j->running_hook.start_time)
        kill(-pid, SIGKILL);
}

/* One that may only be waiting for a frozen file system is left to finish. */
static enum outcome run_thaw(struct freeze_journal *j, const struct freeze_hook *hook)
{
    bool may_wait_for_disk = mounts_count_frozen(j) > 0;
    pid_t pid = start(hook, "thaw", NULL);
    enum outcome outcome = await(pid, freeze_now() + HOOKS_MS);

    if (outcome == LATE && !may_wait_for_disk)
        end(pid);
    return outcome;
}

/* A mark stays until its hook has run, because a second `thaw` does less harm than none. The log
 * may still be frozen, so it comes last. */
void hooks_thaw(struct freeze_journal *j)
{
    enum outcome outcome[FREEZE_HOOKS] = {SUCCEEDED};

    (void)freeze_lock(FREEZE_LOCK_HOOKS);
    end_running_hook(j);
    for (unsigned i = FREEZE_HOOKS; i-- > 0;) {
        if (j->hook[i].has_run)
            outcome[i] = run_thaw(j, &j->hook[i]);
        j->hook[i].has_run = false;
    }
    freeze_unlock(FREEZE_LOCK_HOOKS);

    for (unsigned i = FREEZE_HOOKS; i-- > 0;)
        if (outcome[i] != SUCCEEDED)
            agent_log("`" DIRECTORY "%s thaw` %s", j->hook[i].name, outcomes[outcome[i]]);
}
