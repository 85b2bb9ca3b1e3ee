/* Makes, logs and undoes the agent's changes to the guest.
 *
 * Each is recorded in a journal before it is made. The journal is a mapped file of a fixed size:
 * writing it needs no memory, and it outlives `kill -9`. Whoever holds its lock owns the changes.
 */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <spawn.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/time.h>
#include <unistd.h>

#include "deploy/guest/agent/agent.h"

/* Another layout needs other names. The second is for guests in which /run is missing or read-only.
 */
#define JOURNAL       CHANGES_DIRECTORY "/changes.1"
#define OTHER_JOURNAL "/dev/.violin-report.1"
#define CHANGES_MOST  1024
#define WRITE_US      5000
#define LOCK_TRIES    100 /* a predecessor may be ending, or its guard undoing */
#define LOCK_REST_US  50000
/* It is a shell, so that killing the agent by its name spares it. */
#define GUARD "trap '' HUP INT TERM; read -r line || exec \"$0\" --undo"

struct change {
    char setting[SETTING_MAX];
    char original[VALUE_MAX];
    /* The agent may be killed between recording a new value and writing it. */
    char ours[VALUE_MAX], ours_before[VALUE_MAX];
};

struct journal {
    char boot_id[40];
    atomic_bool raised;
    atomic_bool used[CHANGES_MOST];
    struct change changes[CHANGES_MOST];
};

static struct journal *journal;
static int guard = -1; /* its standard input */

static bool begins_with(const char *text, const char *prefix)
{
    return !strncmp(text, prefix, strlen(prefix));
}

/* ---- settings ---- */

static bool read_value(const char *setting, char value[VALUE_MAX])
{
    if (begins_with(setting, NICE_OF)) {
        errno = 0;
        int level = getpriority(PRIO_PROCESS, (id_t)figures_number(setting, NICE_OF));
        return !errno && snprintf(value, VALUE_MAX, "%d", level) > 0;
    }
    (void)figures_file(setting, value, VALUE_MAX);
    value[strcspn(value, "\n")] = '\0';
    return value[0] != '\0';
}

static void on_alarm(int number)
{
    (void)number;
}

/* Linux takes a lower memory.high at once, but then lets the writer reclaim for as long as the
 * cgroup refaults. A signal ends that, and the write succeeds. */
static bool write_briefly(int fd, const char *value)
{
    const struct timeval limit = {.tv_usec = WRITE_US};

    signal(SIGALRM, on_alarm);
    setitimer(ITIMER_REAL, &(struct itimerval){limit, limit}, NULL);
    bool written = write(fd, value, strlen(value)) > 0;
    setitimer(ITIMER_REAL, &(struct itimerval){0}, NULL);
    return written;
}

static bool write_value(const char *setting, const char *value)
{
    if (begins_with(setting, NICE_OF))
        return !setpriority(PRIO_PROCESS, (id_t)figures_number(setting, NICE_OF),
                            (int)strtol(value, NULL, 10));

    /* With O_NONBLOCK, recent kernels leave the reclaim for a lower memory.high to the cgroup. */
    int fd = open(setting, O_WRONLY | O_NONBLOCK | O_CLOEXEC);
    if (fd < 0)
        return false;

    bool written = write_briefly(fd, value);
    close(fd);
    return written;
}

/* ---- the journal ---- */

static bool lock(int fd)
{
    for (int i = 0; i < LOCK_TRIES; i++) {
        if (!flock(fd, LOCK_EX | LOCK_NB))
            return true;
        usleep(LOCK_REST_US);
    }
    return false;
}

static const char *map_journal(int fd)
{
    char boot_id[sizeof journal->boot_id] = "";

    if (!lock(fd))
        return "another violin-report is running";
    if (posix_fallocate(fd, 0, sizeof *journal))
        return "there is no space in " CHANGES_DIRECTORY;
    journal = mmap(NULL, sizeof *journal, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    if (journal == MAP_FAILED)
        return "the journal in " CHANGES_DIRECTORY " can't be mapped";

    (void)figures_file("/proc/sys/kernel/random/boot_id", boot_id, sizeof boot_id);
    if (memcmp(journal->boot_id, boot_id, sizeof boot_id) != 0) {
        memset(journal, 0, sizeof *journal);
        memcpy(journal->boot_id, boot_id, sizeof boot_id);
    }
    return NULL;
}

const char *changes_open(void)
{
    int flags = O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC;

    (void)mkdir(CHANGES_DIRECTORY, 0700);
    int fd = open(JOURNAL, flags, 0600);
    if (fd < 0)
        fd = open(OTHER_JOURNAL, flags, 0600);
    if (fd < 0)
        return CHANGES_DIRECTORY " can't be written";

    const char *failure = map_journal(fd);
    close(fd); /* the mapping keeps the file open, and so locked */
    return failure;
}

void changes_guard(void)
{
    char program[PATH_MAX] = "";
    char *const argv[] = {"sh", "-c", GUARD, program, NULL};
    posix_spawn_file_actions_t actions;
    int ends[2];

    if (readlink("/proc/self/exe", program, sizeof program - 1) < 0 || pipe2(ends, O_CLOEXEC))
        return;

    posix_spawn_file_actions_init(&actions);
    posix_spawn_file_actions_adddup2(&actions, ends[0], STDIN_FILENO);
    if (posix_spawn(NULL, "/bin/sh", &actions, NULL, argv, environ))
        agent_log("/bin/sh doesn't start, so if this agent is killed, run `violin-report --undo`");
    posix_spawn_file_actions_destroy(&actions);
    close(ends[0]);
    guard = ends[1];
}

void changes_close(void)
{
    if (guard >= 0)
        (void)!write(guard, "\n", 1);
}

/* ---- changing ---- */

/* The setting's entry, or else a free one, or else -1. */
static int entry_for(const char *setting)
{
    int unused = -1;

    for (int i = 0; i < CHANGES_MOST; i++) {
        if (journal->used[i] && !strcmp(journal->changes[i].setting, setting))
            return i;
        if (!journal->used[i] && unused < 0)
            unused = i;
    }
    return unused;
}

static bool is_ours(const struct change *c, const char *value)
{
    return !strcmp(value, c->ours) || !strcmp(value, c->ours_before);
}

bool changes_make(const char *setting, const char *value, const char *why)
{
    char present[VALUE_MAX];
    int i = entry_for(setting);
    if (i < 0 || strlen(setting) >= SETTING_MAX || !read_value(setting, present))
        return false;

    /* What somebody else has set meanwhile is the value to return to. */
    struct change *c = &journal->changes[i];
    bool is_new = !journal->used[i] || !is_ours(c, present);
    if (is_new) {
        journal->used[i] = false;
        snprintf(c->setting, sizeof c->setting, "%s", setting);
        snprintf(c->original, sizeof c->original, "%s", present);
    }
    snprintf(c->ours_before, sizeof c->ours_before, "%s", is_new ? value : present);
    snprintf(c->ours, sizeof c->ours, "%s", value);
    journal->used[i] = true;

    bool written = write_value(setting, value);
    if (written)
        agent_log("changed %s from %s to %s: %s", setting, present, value, why);
    else if (is_new)
        journal->used[i] = false;
    return written;
}

/* False: it must be tried again. */
static bool undo(const struct change *c)
{
    char present[VALUE_MAX];

    if (!read_value(c->setting, present)) /* its cgroup or process may have ended */
        return errno != ENOMEM && errno != ENFILE;
    if (!strcmp(present, c->original))
        return true;
    if (!is_ours(c, present)) {
        agent_log("left %s at %s, which somebody else has set", c->setting, present);
        return true;
    }

    bool written = write_value(c->setting, c->original);
    agent_log("%s %s to %s", written ? "restored" : "failed to restore", c->setting, c->original);
    return written;
}

void changes_undo(const char *prefix)
{
    for (int i = 0; i < CHANGES_MOST; i++)
        if (journal->used[i] && begins_with(journal->changes[i].setting, prefix) &&
            undo(&journal->changes[i]))
            journal->used[i] = false;
}

void changes_forget(const char *setting)
{
    int i = entry_for(setting);

    if (i >= 0)
        journal->used[i] = false;
}

void changes_note_raised(bool raised)
{
    journal->raised = raised;
}

bool changes_are_raised(void)
{
    return journal->raised;
}
