/* See stalled.h.
 *
 * A command's note is the file NOTES with its process id, and has "START PROGRAM GROUP". The time
 * of its start tells it from a later process with that id. */
#include "xen/disks/kernel/stalled.h"

#include <errno.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/base/log.h"
#include "peer/base/system/folder.h"

#define NOTES         "/run/violin-command."
#define GRACE         (10 * VI_SEC)
#define GRACE_EVERY   VI_MIN /* other disks' work waits meanwhile */
#define INHERIT_GRACE (5 * VI_SEC)
#define START_FIELD   22 /* of /proc/PID/stat; see proc(5) */

struct name {
    char text[128];
};

struct command {
    struct command *next;
    struct awaited is;
    unsigned long long inherited; /* its start; 0: it is a child of this process */
    vi_time next_grace;
};

/* They are children of the process, so the list is the process's, too. */
static struct command *commands;
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static pthread_once_t inheritance = PTHREAD_ONCE_INIT;

static struct name group_of(const char *subject)
{
    struct name g;

    if (!strncmp(subject, "/dev/", strlen("/dev/")))
        subject += strlen("/dev/");
    snprintf(g.text, sizeof g.text, "%.*s", (int)strcspn(subject, "/"), subject);
    return g;
}

void stalled_describe(const struct awaited *command, char *out, size_t cap)
{
    snprintf(out, cap,
             "%s (process %d) has stalled on %.64s: check that storage, and let it finish",
             command->program, command->pid, group_of(command->subject).text);
}

bool stalled_may_concern(const struct awaited *command, const char *place)
{
    const struct name group = group_of(command->subject);

    return strstr(place, PATH_OF("/%s/", group.text)) || !strcmp(group_of(place).text, group.text);
}

/* ---- notes */

static struct name note_of(pid_t pid)
{
    struct name path;

    snprintf(path.text, sizeof path.text, NOTES "%d", pid);
    return path;
}

/* In ticks since the boot. 0: it has ended. */
static unsigned long long start_of(pid_t pid)
{
    char line[1024];

    const char *at = file_read_line(PATH_OF("/proc/%d/stat", pid), line, sizeof line)
                         ? strrchr(line, ')')
                         : NULL;
    if (!at || !strncmp(at, ") Z", strlen(") Z")))
        return 0;

    for (int field = 2; at && field < START_FIELD; field++)
        at = strchr(at + 1, ' ');
    return at ? strtoull(at, NULL, 10) : 0;
}

void stalled_note_start(const struct awaited *command)
{
    FILE *note = fopen(note_of(command->pid).text, "we");

    if (!note)
        return;
    fprintf(note, "%llu %s %s\n", start_of(command->pid), command->program,
            group_of(command->subject).text);
    fclose(note);
}

void stalled_note_end(const struct awaited *command)
{
    unlink(note_of(command->pid).text);
}

/* ---- the list */

static bool add(const struct awaited *command, unsigned long long inherited)
{
    struct command *c = malloc(sizeof *c);

    vi_log(VI_LOG_WARN, "disk",
           "%s (process %d) has stalled on %s, and is left to finish: check that storage, and "
           "don't kill it",
           command->program, command->pid, command->subject);
    if (!c)
        return false;

    pthread_mutex_lock(&lock);
    *c = (struct command){.next = commands, .is = *command, .inherited = inherited};
    commands = c;
    pthread_mutex_unlock(&lock);
    return true;
}

void stalled_add(const struct awaited *command)
{
    if (add(command, 0))
        return;
    (void)TEMP_FAILURE_RETRY(waitpid(command->pid, NULL, 0));
    stalled_note_end(command);
}

/* Most of them aren't stalled: their agent has only ended at a bad moment. */
static void inherit_one(const char *note, vi_time until)
{
    struct awaited c = {.pid = atoi(note + strlen(NOTES)), .since = vi_clock_boottime()};
    unsigned long long start = 0;
    char line[256];
    bool valid = file_read_line(note, line, sizeof line) &&
                 sscanf(line, "%llu %15s %127s", &start, c.program, c.subject) == 3 && start;

    while (valid && start_of(c.pid) == start) {
        if (vi_clock_boottime() >= until && add(&c, start))
            return;
        usleep(WAITING_TICK_MS * VI_MSEC);
    }
    unlink(note);
}

static void inherit(void)
{
    vi_time until = vi_clock_boottime() + INHERIT_GRACE;

    EACH_MATCH (note, NOTES "*")
        inherit_one(note.path, until);
}

static bool still_runs(const struct command *c)
{
    return c->inherited ? start_of(c->is.pid) == c->inherited
                        : waitpid(c->is.pid, NULL, WNOHANG) == 0;
}

/* Call it with the lock. */
static void reap(void)
{
    for (struct command **p = &commands, *c; (c = *p);) {
        if (still_runs(c)) {
            p = &c->next;
            continue;
        }
        vi_log(VI_LOG_INFO, "disk", "the stalled %s on %s has ended", c->is.program, c->is.subject);
        stalled_note_end(&c->is);
        *p = c->next;
        free(c);
    }
}

/* Returns with the lock. */
static struct command *lock_and_find(const char *group)
{
    pthread_once(&inheritance, inherit);
    pthread_mutex_lock(&lock);
    reap();

    struct command *c = commands;
    while (c && group && strcmp(group_of(c->is.subject).text, group_of(group).text) != 0)
        c = c->next;
    return c;
}

bool stalled_in(const char *group, char *why, size_t cap)
{
    const struct command *c = lock_and_find(group);
    bool found = c != NULL;

    if (found && why)
        stalled_describe(&c->is, why, cap);
    pthread_mutex_unlock(&lock);
    return found;
}

bool stalled_after_waiting(const char *group, char *why, size_t cap)
{
    struct awaited command = {0};
    struct command *c = lock_and_find(group);
    vi_time now = vi_clock_boottime();
    bool waits = c && now >= c->next_grace;

    if (waits) {
        c->next_grace = now + GRACE_EVERY;
        command = c->is;
    }
    pthread_mutex_unlock(&lock);

    while (waits && stalled_in(group, NULL, 0) && vi_clock_boottime() < now + GRACE) {
        waits = waiting_tick(&command);
        usleep(WAITING_TICK_MS * VI_MSEC);
    }
    waiting_end();
    return stalled_in(group, why, cap);
}
