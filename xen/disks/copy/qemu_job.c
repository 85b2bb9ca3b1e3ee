/* See qemu_job.h.
 *
 * QEMU mirrors the disk to a server of ours (qemu_server.h). In the mode `write-blocking` no write
 * of the guest is done before it has come there. If the server ends, as with the agent, the job
 * fails and the guest goes on. */
#include "xen/disks/copy/qemu_job.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "peer/base/clock.h"
#include "peer/base/fail.h"
#include "peer/base/file.h"
#include "xen/disks/internal.h"
#include "xen/disks/copy/qemu_server.h"
#include "xen/disks/kernel/qmp.h"
#include "xen/disks/copy/user.h"

#define WHY           160
#define NODE          64
#define LOOK_US       100000
#define ASK_EVERY     VI_SEC
#define ENDS_LOOKS    100
#define BEGINS_WITHIN (15 * VI_SEC)

enum { QEMU_END, OUR_END };

struct qemu_job {
    const struct disk_source *from;
    struct sender *sender;
    char node[NODE]; /* what the guest reads and writes */
    char name[NODE]; /* of the job, its target and its descriptor in QEMU */
    bool emulated, ready;
    int pair[2];
    struct qemu_server *server;
    vi_time asked_at;
    uint64_t copied; /* sectors; fewer than the disk has */
};

static int order(struct qmp *q, const char *command, json_t *arguments, int fd, char *why,
                 size_t cap)
{
    json_t *result = qmp_ask(q, command, arguments, fd, why, cap);
    int err = result ? 0 : VI_EIO;

    json_decref(result);
    return err;
}

/* An HVM guest has each disk twice until its driver unplugs the emulated one, which has a name. */
static void choose_node(struct qemu_job *j, json_t *drives, const struct stat *wanted)
{
    const char *drive_name, *file, *node;
    struct stat st;

    for (size_t i = 0; i < json_array_size(drives) && !j->emulated; i++) {
        if (json_unpack(json_array_get(drives, i), "{s:s, s:{s:s, s:s}}", "device", &drive_name,
                        "inserted", "file", &file, "node-name", &node) ||
            stat(file, &st) || !disk_is_same(wanted, &st))
            continue;
        snprintf(j->node, sizeof j->node, "%s", node);
        j->emulated = drive_name[0] != '\0';
    }
}

static bool has_job(const struct qemu_job *j, struct qmp *q)
{
    char why[WHY];
    const char *id;
    bool has = false;
    json_t *jobs = qmp_ask(q, "query-jobs", NULL, -1, why, sizeof why);

    for (size_t i = 0; i < json_array_size(jobs); i++)
        has |= !json_unpack(json_array_get(jobs, i), "{s:s}", "id", &id) && !strcmp(id, j->name);
    json_decref(jobs);
    return has;
}

/* Takes the job and its target away, also those of an earlier agent. */
static void clear(const struct qemu_job *j, struct qmp *q)
{
    char why[WHY];

    (void)order(q, "job-cancel", json_pack("{s:s}", "id", j->name), -1, why, sizeof why);
    for (int i = 0; i < ENDS_LOOKS && has_job(j, q); i++)
        if (order(q, "job-dismiss", json_pack("{s:s}", "id", j->name), -1, why, sizeof why))
            usleep(LOOK_US / 10);
    (void)order(q, "blockdev-del", json_pack("{s:s}", "node-name", j->name), -1, why, sizeof why);
}

static int find_node(struct qemu_job *j, const struct stat *wanted, char *why, size_t cap)
{
    struct qmp *q = qmp_open(j->from->user->monitor, why, cap);

    if (!q)
        return VI_EIO;
    clear(j, q);
    json_t *drives = qmp_ask(q, "query-block", NULL, -1, why, cap);
    qmp_close(q);

    int err = drives ? 0 : VI_EIO;
    choose_node(j, drives, wanted);
    json_decref(drives);
    return err;
}

static int check_one_way(const struct qemu_job *j, char *why, size_t cap)
{
    if (!j->emulated || !j->from->user->of->has_driver(j->from->user))
        return 0;
    return vi_fail(VI_ESTATE, why, cap,
                   "the guest has it both emulated and by Xen's driver; is it still booting?");
}

static int open_job(struct qemu_job **out, const struct disk_source *from, char *why, size_t cap)
{
    const struct disk_user *user = from->user;
    struct qemu_job *j;
    struct stat st;

    if (user->device[0] && (!from->file || !user->monitor[0]))
        return 0;
    snprintf(why, cap, "the guest's QEMU doesn't have it open");
    if (stat(from->file ? from->file : from->below, &st) || !(j = calloc(1, sizeof *j)))
        return VI_EIO;
    j->from = from;
    j->pair[QEMU_END] = j->pair[OUR_END] = -1;
    snprintf(j->name, sizeof j->name, "violin-%.16s", strrchr(user->backend, '/') + 1);

    int err = find_node(j, &st, why, cap);
    if (!err && !j->node[0] && !user->device[0]) {
        err = vi_fail(VI_ENOTFOUND, why, cap, "the guest's QEMU doesn't have it open");
    }
    if (!err)
        err = check_one_way(j, why, cap);
    if (err || !j->node[0])
        free(j);
    else
        *out = j;
    return err;
}

/* A job that has measured its work, or has failed, has run. */
static bool has_begun(const struct qemu_job *j, struct qmp *q)
{
    char why[WHY];
    const char *id, *status;
    json_int_t total;
    bool has = false;
    json_t *jobs = qmp_ask(q, "query-jobs", NULL, -1, why, sizeof why);

    for (size_t i = 0; i < json_array_size(jobs); i++)
        if (!json_unpack(json_array_get(jobs, i), "{s:s, s:s, s:I}", "id", &id, "status", &status,
                         "total-progress", &total) &&
            !strcmp(id, j->name))
            has = total > 0 || !strcmp(status, "ready") || !strcmp(status, "concluded");
    json_decref(jobs);
    return has;
}

struct start {
    struct qemu_job *job;
    struct qmp *monitor;
};

/* QEMU 7.2 crashes if a write comes after blockdev-mirror, and before the job has run in the disk's
 * thread: mirror_run() makes the bitmap that such a write needs. So the guest is held meanwhile. */
static int start_held(void *start, char *why, size_t cap)
{
    const struct qemu_job *j = ((struct start *)start)->job;
    struct qmp *q = ((struct start *)start)->monitor;
    vi_time until = vi_clock_boottime() + BEGINS_WITHIN;
    int err = order(q, "blockdev-mirror",
                    json_pack("{s:s, s:s, s:s, s:s, s:s, s:i, s:i, s:b}", "job-id", j->name,
                              "device", j->node, "target", j->name, "sync", "full", "copy-mode",
                              "write-blocking", "buf-size", QEMU_JOB_BUFFER, "granularity",
                              QEMU_JOB_GRAIN, "auto-dismiss", false),
                    -1, why, cap);

    while (!err && !has_begun(j, q)) {
        if (vi_clock_boottime() > until)
            return vi_fail(VI_ETIMEDOUT, why, cap, "the guest's QEMU doesn't begin the copy");
        usleep(LOOK_US / 10);
    }
    return err;
}

static int start_mirror(struct qemu_job *j, struct qmp *q, char *why, size_t cap)
{
    const struct disk_user *user = j->from->user;
    int err = order(q, "getfd", json_pack("{s:s}", "fdname", j->name), j->pair[QEMU_END], why, cap);

    if (!err)
        err = order(q, "blockdev-add",
                    json_pack("{s:s, s:s, s:s, s:{s:s, s:s}}", "driver", "nbd", "node-name",
                              j->name, "discard", "unmap", "server", "type", "fd", "str", j->name),
                    -1, why, cap);
    return err ? err : user->of->hold(user, start_held, &(struct start){j, q}, why, cap);
}

static int begin_job(struct qemu_job *j, struct sender *sender, int hashes, char *why, size_t cap)
{
    j->sender = sender;

    snprintf(why, cap, "the root process has no memory, thread or descriptor left");
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, j->pair) ||
        !(j->server = qemu_server_start(j->pair[OUR_END], j->from, sender, hashes)))
        return VI_ENOMEM;

    struct qmp *q = qmp_open(j->from->user->monitor, why, cap);
    int err = q ? start_mirror(j, q, why, cap) : VI_EIO;
    if (q)
        qmp_close(q);
    close(j->pair[QEMU_END]);
    j->pair[QEMU_END] = -1;
    return err;
}

/* The guest's writes add to both of QEMU's figures, so only their difference tells the progress. */
static void note_progress(struct qemu_job *j, json_int_t done, json_int_t total)
{
    uint64_t left = done < total ? ((uint64_t)total - (uint64_t)done) / DISK_SECTOR : 0;

    if (left < j->from->sectors)
        j->copied = j->from->sectors - left - 1;
}

/* *level: nothing is left for the job to copy. */
static int ask_job(struct qemu_job *j, bool *level, char *why, size_t cap)
{
    struct qmp *q = qmp_open(j->from->user->monitor, why, cap);
    json_t *jobs = q ? qmp_ask(q, "query-jobs", NULL, -1, why, cap) : NULL;
    const char *id, *status, *error = NULL;
    json_int_t done, total;
    int err = VI_EIO;

    if (q)
        qmp_close(q);
    if (jobs)
        snprintf(why, cap, "somebody has ended the copy in the guest's QEMU");
    for (size_t i = 0; i < json_array_size(jobs); i++, error = NULL) {
        if (json_unpack(json_array_get(jobs, i), "{s:s, s:s, s:I, s:I, s?s}", "id", &id, "status",
                        &status, "current-progress", &done, "total-progress", &total, "error",
                        &error) ||
            strcmp(id, j->name) != 0)
            continue;
        note_progress(j, done, total);
        *level = (!strcmp(status, "ready") || !strcmp(status, "standby")) && done == total;
        if (error)
            snprintf(why, cap, "the guest's QEMU can't copy it: %s", error);
        else if (strcmp(status, "concluded") != 0 && strcmp(status, "aborting") != 0)
            err = 0;
    }
    json_decref(jobs);
    j->asked_at = vi_clock_boottime();
    return sender_error(j->sender, why, cap) ? VI_EIO : err;
}

static int step_job(struct qemu_job *j, enum disk_copy_state *state, char *why, size_t cap)
{
    uint64_t all = j->from->sectors, sent = qemu_server_taken(j->server) / DISK_SECTOR;
    int err = sender_error(j->sender, why, cap);

    if (!err && !j->ready && (sent >= all || vi_clock_boottime() - j->asked_at >= ASK_EVERY))
        err = ask_job(j, &j->ready, why, cap);
    if (j->from->told)
        j->from->told(j->from->arg, j->ready ? all : j->copied, all);
    if (!j->ready)
        usleep(LOOK_US);
    *state = j->ready ? DISK_COPY_WHOLE : DISK_COPY_BUSY;
    return err;
}

static int finish_job(struct qemu_job *j, char *why, size_t cap)
{
    const struct disk_user *user = j->from->user;
    bool level = false;
    int err = check_one_way(j, why, cap);

    if (!err)
        err = user->of->await(user, why, cap);
    for (int i = 0; !err && !level && i < ENDS_LOOKS; i++) {
        usleep(i ? LOOK_US : 0);
        err = ask_job(j, &level, why, cap);
    }
    if (err || level)
        return err;
    return vi_fail(VI_ETIMEDOUT, why, cap, "the guest's QEMU doesn't send its last writes");
}

static void end_job(struct qemu_job *j)
{
    char why[WHY];

    if (j->server) {
        qemu_server_end(j->server);
        struct qmp *q = qmp_open(j->from->user->monitor, why, sizeof why);
        if (q) {
            clear(j, q);
            qmp_close(q);
        }
    }
    for (int i = QEMU_END; i <= OUR_END; i++)
        file_close(j->pair[i]);
    free(j);
}

const struct qemu_jobs qemu_jobs = {open_job, begin_job, step_job, finish_job, end_job};
