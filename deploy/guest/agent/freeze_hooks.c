/* Runs the administrator's programs before a freeze, and in reverse order after the thaw. */
#include <dirent.h>
#include <errno.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "deploy/guest/agent/freeze.h"

#define DIRECTORY "/etc/violin-freeze.d/"
#define PATH_SIZE (sizeof DIRECTORY + NAME_MAX)
#define HOOKS_MS  (QUIESCE_HOOKS_S * 1000)
#define LOOK_US   10000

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

/* It gets a process group of its own, and the usual signals. Returns 0 or an errno. */
static int start(char *path, char *word, pid_t *pid)
{
    posix_spawnattr_t how;
    sigset_t signals;

    posix_spawnattr_init(&how);
    posix_spawnattr_setflags(&how, POSIX_SPAWN_SETPGROUP | POSIX_SPAWN_SETSIGMASK |
                                       POSIX_SPAWN_SETSIGDEF);
    sigemptyset(&signals);
    posix_spawnattr_setsigmask(&how, &signals);
    sigaddset(&signals, SIGPIPE);
    posix_spawnattr_setsigdefault(&how, &signals);

    int error = posix_spawn(pid, path, NULL, &how, (char *const[]){path, word, NULL}, environ);
    posix_spawnattr_destroy(&how);
    return error;
}

static bool run(const struct freeze_hook *hook, char *word, int64_t until)
{
    char path[PATH_SIZE];
    int status = -1;
    pid_t pid;

    snprintf(path, sizeof path, DIRECTORY "%s", hook->name);
    int error = start(path, word, &pid);
    if (error) {
        agent_log("%s can't be started: %s", path, strerror(error));
        return false;
    }

    while (!waitpid(pid, &status, WNOHANG)) {
        if (freeze_now() >= until)
            kill(-pid, SIGKILL);
        usleep(LOOK_US);
    }
    if (status)
        agent_log("`%s %s` %s", path, word, freeze_now() < until ? "has failed" : "took too long");
    return !status;
}

bool hooks_freeze(struct freeze_journal *j)
{
    int64_t until = freeze_now() + HOOKS_MS;
    struct dirent **entries = NULL;
    int n = scandir(DIRECTORY, &entries, is_hook, alphasort);
    bool well = n < 0 ? errno == ENOENT : n <= FREEZE_HOOKS;

    if (!well)
        agent_log(DIRECTORY " can't be read, or has more than %d hooks", FREEZE_HOOKS);
    for (int i = 0; i < n && well; i++) {
        strcpy(j->hook[i].name, entries[i]->d_name);
        j->hook[i].has_run = true;
        well = run(&j->hook[i], "freeze", until);
    }

    for (int i = 0; i < n; i++)
        free(entries[i]);
    free(entries);
    return well;
}

void hooks_thaw(struct freeze_journal *j)
{
    for (unsigned i = FREEZE_HOOKS; i-- > 0;)
        if (atomic_exchange(&j->hook[i].has_run, false))
            (void)run(&j->hook[i], "thaw", freeze_now() + HOOKS_MS);
}
