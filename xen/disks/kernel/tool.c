/* See tool.h. What a program prints goes to a file in memory: a pipe would never end if the program
 * leaves a daemon behind. */
#include "xen/disks/kernel/tool.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/pidfd.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include "peer/base/array.h"
#include "peer/base/assert.h"
#include "peer/base/clock.h"
#include "peer/base/fail.h"
#include "peer/base/file.h"
#include "peer/base/thread.h"
#include "xen/disks/kernel/stalled.h"

#define PATIENCE (60 * VI_SEC)
#define DYING_MS 5000
#define LOOK_MS  5

static const char *const folders[] = {"/usr/local/sbin", "/usr/local/bin", "/usr/sbin",
                                      "/usr/bin",        "/sbin",          "/bin"};

bool tool_find(const char *name, char path[TOOL_PATH])
{
    for (size_t i = 0; i < ARRAY_SIZE(folders); i++) {
        snprintf(path, TOOL_PATH, "%s/%s", folders[i], name);
        if (access(path, X_OK) == 0)
            return true;
    }
    return false;
}

/* The agent's threads block all signals, and a daemon must outlive the agent's session. */
static int start(pid_t *pid, const char *path, const char *const words[], int out, int errors)
{
    char *env[] = {"PATH=/usr/sbin:/usr/bin:/sbin:/bin", "LC_ALL=C", NULL};
    posix_spawn_file_actions_t files;
    posix_spawnattr_t how;
    sigset_t none, all;

    sigemptyset(&none);
    sigfillset(&all);
    posix_spawnattr_init(&how);
    posix_spawnattr_setsigmask(&how, &none);
    posix_spawnattr_setsigdefault(&how, &all);
    posix_spawnattr_setflags(&how,
                             POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF | POSIX_SPAWN_SETSID);

    posix_spawn_file_actions_init(&files);
    posix_spawn_file_actions_adddup2(&files, out, STDOUT_FILENO);
    posix_spawn_file_actions_adddup2(&files, errors, STDERR_FILENO);
    posix_spawn_file_actions_addopen(&files, STDIN_FILENO, "/dev/null", O_RDONLY, 0);
    posix_spawn_file_actions_addclosefrom_np(&files, STDERR_FILENO + 1);

    int err = posix_spawn(pid, path, &files, &how, (char *const *)words, env);
    posix_spawn_file_actions_destroy(&files);
    posix_spawnattr_destroy(&how);
    return err;
}

static bool manages_volumes(const char *const words[])
{
    if (!strcmp(words[0], "lvm") && !strcmp(words[1], "config"))
        return false;
    return !strncmp(words[0], "lv", 2) || !strncmp(words[0], "vg", 2) || !strcmp(words[0], "zfs");
}

/* A command of LVM or ZFS counts as a change unless it is known to be a report. */
static bool changes_volumes(const char *const words[])
{
    if (!strcmp(words[0], "zfs"))
        return strcmp(words[1], "get") != 0 && strcmp(words[1], "list") != 0;
    return manages_volumes(words) && strcmp(words[0], "lvs") != 0 && strcmp(words[0], "vgs") != 0;
}

static void *reap(void *pid)
{
    (void)waitpid((pid_t)(intptr_t)pid, NULL, 0);
    return NULL;
}

/* A killed program lasts until its reads are done, and those may wait for this very thread. */
static void end_program(pid_t pid, struct pollfd *ended)
{
    pthread_t reaper;

    kill(pid, SIGKILL);
    if (poll(ended, 1, DYING_MS) > 0 || vi_thread_start(&reaper, reap, (void *)(intptr_t)pid))
        (void)waitpid(pid, NULL, 0);
    else
        pthread_detach(reaper);
}

/* Frequent looks would take a busy CPU from the program, so they only stand in for a pidfd.
 * VI_EAGAIN: it runs on. A report does so if other work must not wait for it, or for the next one.
 */
static int await(const struct awaited *command, const char *const words[],
                 struct tool_limits limits)
{
    const pid_t pid = command->pid;
    struct pollfd p[] = {{.fd = limits.socket}, {.fd = pidfd_open(pid, 0), .events = POLLIN}};
    int status = 0;
    bool may_wait = true;
    pid_t ended;

    while ((ended = waitpid(pid, &status, WNOHANG)) == 0 && !p[0].revents && may_wait &&
           vi_clock_boottime() <= limits.until) {
        if (manages_volumes(words))
            may_wait = waiting_tick(command);
        (void)poll(p, ARRAY_SIZE(p), p[1].fd < 0 ? LOOK_MS : WAITING_TICK_MS);
    }
    bool runs_on = !ended && (changes_volumes(words) || !may_wait);
    if (!ended && !runs_on)
        end_program(pid, &p[1]);
    waiting_end();

    file_close(p[1].fd);
    if (ended)
        return ended == pid && WIFEXITED(status) && WEXITSTATUS(status) == 0 ? 0 : VI_EIO;
    if (runs_on)
        return VI_EAGAIN;
    return p[0].revents ? VI_ECANCELED : VI_ETIMEDOUT;
}

static void read_text(int fd, char *out, size_t size)
{
    ssize_t n = pread(fd, out, size - 1, 0);
    out[n > 0 ? n : 0] = '\0';
}

/* Warnings come first, so the last line has the cause. */
void tool_complaint(const char *name, int errors, char *why, size_t cap)
{
    char text[1024];

    read_text(errors, text, sizeof text);
    for (size_t n = strlen(text); n && text[n - 1] == '\n'; n--)
        text[n - 1] = '\0';
    const char *line = strrchr(text, '\n');
    line = line ? line + 1 : text;
    snprintf(why, cap, "%s has failed: %s", name, line + strspn(line, " "));
}

/* The program runs already, but the limit also counts what it has by now. */
static void limit_memory(pid_t pid, size_t bytes)
{
    (void)prlimit(pid, RLIMIT_CORE, &(struct rlimit){0, 0}, NULL);
    (void)prlimit(pid, RLIMIT_DATA, &(struct rlimit){bytes, bytes}, NULL);
}

/* why gets a sentence only with VI_ETIMEDOUT. */
static int supervise(pid_t pid, const char *group, const char *const words[],
                     struct tool_limits limits, char *why, size_t cap)
{
    struct awaited command = {.pid = pid, .since = vi_clock_boottime()};
    bool changes = changes_volumes(words);

    snprintf(command.program, sizeof command.program, "%s", words[0]);
    snprintf(command.subject, sizeof command.subject, "%s", group);
    if (limits.memory)
        limit_memory(pid, limits.memory);
    if (changes)
        stalled_note_start(&command);

    int err = await(&command, words, limits);
    if (err == VI_EAGAIN) {
        stalled_add(&command);
        stalled_describe(&command, why, cap);
    } else if (changes) {
        stalled_note_end(&command);
    } else if (err == VI_ETIMEDOUT) {
        snprintf(why, cap, "%s didn't end in time", words[0]);
    }
    return err == VI_EAGAIN ? VI_ETIMEDOUT : err;
}

static int run(const char *group, const char *const words[], int printed, struct tool_limits limits,
               char *why, size_t cap)
{
    char path[TOOL_PATH];
    pid_t pid = 0;
    int err = VI_EIO;

    if (!tool_find(words[0], path))
        return vi_fail(VI_EUNSUPPORTED, why, cap, "%s isn't installed on this host", words[0]);

    /* A healthy ZFS may take minutes to destroy a volume, and answers meanwhile. */
    bool is_zfs_report = !changes_volumes(words) && !strcmp(words[0], "zfs");
    if (manages_volumes(words) && !is_zfs_report && stalled_in(group, why, cap))
        return VI_EIO;

    int errors = memfd_create("errors", MFD_CLOEXEC);
    if (printed < 0 || errors < 0 || start(&pid, path, words, printed, errors))
        snprintf(why, cap, "%s can't be started", words[0]);
    else if ((err = supervise(pid, group, words, limits, why, cap)) != 0 && err != VI_ETIMEDOUT)
        tool_complaint(words[0], errors, why, cap);

    file_close(errors);
    return err ? VI_EIO : 0;
}

int tool_run_into(const char *const words[], int printed, struct tool_limits limits, char *why,
                  size_t cap)
{
    VI_ASSERT(!changes_volumes(words));
    return run("", words, printed, limits, why, cap);
}

int tool_run_on(const char *group, const char *const words[], char *out, size_t size, char *why,
                size_t cap)
{
    const struct tool_limits limits = {.until = vi_clock_boottime() + PATIENCE, .socket = -1};
    int printed = memfd_create("out", MFD_CLOEXEC);
    int err = run(group, words, printed, limits, why, cap);

    if (!err && out)
        read_text(printed, out, size);
    file_close(printed);
    return err;
}

int tool_run(const char *const words[], char *out, size_t size, char *why, size_t cap)
{
    const char *const *last = words;

    while (last[1])
        last++;
    return tool_run_on(*last, words, out, size, why, cap);
}
