/* See stalled.h. */
#include "xen/disks/kernel/stalled.h"

#include <errno.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "peer/base/clock.h"
#include "peer/base/log.h"

#define GRACE       (10 * VI_SEC)
#define GRACE_EVERY VI_MIN /* other disks' work waits meanwhile */
#define LOOK_US     50000

struct group {
    char name[128];
};

struct command {
    struct command *next;
    struct group group;
    char program[16];
    pid_t pid;
    vi_time next_grace;
};

/* They are children of the process, so the list is the process's, too. */
static struct command *commands;
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;

static struct group group_of(const char *name)
{
    struct group g;

    if (!strncmp(name, "/dev/", strlen("/dev/")))
        name += strlen("/dev/");
    snprintf(g.name, sizeof g.name, "%.*s", (int)strcspn(name, "/"), name);
    return g;
}

void stalled_add(const char *group, const char *program, pid_t pid)
{
    struct command *c = malloc(sizeof *c);

    vi_log(VI_LOG_WARN, "disk",
           "%s (process %d) has stalled on %s, and is left to finish: check that storage, and "
           "don't kill it",
           program, pid, group);
    if (!c) {
        (void)TEMP_FAILURE_RETRY(waitpid(pid, NULL, 0));
        return;
    }

    pthread_mutex_lock(&lock);
    *c = (struct command){.next = commands, .group = group_of(group), .pid = pid};
    snprintf(c->program, sizeof c->program, "%s", program);
    commands = c;
    pthread_mutex_unlock(&lock);
}

/* Call it with the lock. */
static void reap(void)
{
    for (struct command **p = &commands, *c; (c = *p);) {
        if (waitpid(c->pid, NULL, WNOHANG) == 0) {
            p = &c->next;
            continue;
        }
        vi_log(VI_LOG_INFO, "disk", "the stalled %s on %s has ended", c->program, c->group.name);
        *p = c->next;
        free(c);
    }
}

/* Call it with the lock. */
static struct command *find(const char *group)
{
    const struct group wanted = group_of(group);

    reap();
    struct command *c = commands;
    while (c && strcmp(c->group.name, wanted.name) != 0)
        c = c->next;
    return c;
}

bool stalled_in(const char *group, char *why, size_t cap)
{
    pthread_mutex_lock(&lock);
    const struct command *c = find(group);
    bool found = c != NULL;
    if (found)
        snprintf(why, cap,
                 "%s (process %d) has stalled on %s: check that storage, and let it finish",
                 c->program, c->pid, c->group.name);
    pthread_mutex_unlock(&lock);
    return found;
}

bool stalled_after_waiting(const char *group, char *why, size_t cap)
{
    vi_time now = vi_clock_boottime();

    pthread_mutex_lock(&lock);
    struct command *c = find(group);
    bool waits = c && now >= c->next_grace;
    if (waits)
        c->next_grace = now + GRACE_EVERY;
    pthread_mutex_unlock(&lock);

    while (waits && stalled_in(group, NULL, 0) && vi_clock_boottime() < now + GRACE)
        usleep(LOOK_US);
    return stalled_in(group, why, cap);
}
