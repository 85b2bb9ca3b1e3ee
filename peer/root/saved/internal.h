/* Shared by the files that carry out saved.h. */
#ifndef PEER_SAVED_INTERNAL_H
#define PEER_SAVED_INTERNAL_H

#include <pthread.h>

#include "xen/reply.h"
#include "peer/root/saved/file.h"
#include "peer/root/saved/saved.h"

/* So many saves and restores run at once, and others wait. Each takes about 40 MiB of dom0. */
#define SAVED_AT_ONCE 6

/* A file in the folder. */
struct saved_entry {
    struct saved_entry *next;
    struct hv_saved listed;
    bool is_partial; /* its name ends with FILE_UNFINISHED, and it isn't listed */
    vi_time since;   /* a list of guests that was asked for earlier says nothing about it */
    unsigned n_disks;
    struct vi_id disks[HV_DISKS_MAX]; /* the writable ones, as long as the stamp is valid */
    struct saved_stamp stamp;
};

/* Sums that fade, of the memory that was saved or restored and the time that it took. */
struct saved_rate {
    uint64_t kb, us;
};

struct saved_guests {
    uv_loop_t *loop;
    struct hypervisor *hv;
    struct disks *disks;
    char *path, *space_file;
    int folder;
    struct saved_entry *entries;
    struct saved_task *tasks; /* the oldest first */
    struct saved_rate saving, restoring;
    vi_time opened_at;
    vi_time counted_at; /* when watch.c has last read the volumes' counts of writes */
    vi_time charged_at; /* see saved_task.took */
    unsigned references;
    bool is_closing;
};

struct saved_task;
typedef void saved_step(struct saved_task *t);
/* Runs in the task's thread, and returns 0, or an error with a sentence in t->why. */
typedef int saved_work(struct saved_task *t);

/* An operation. A guest has at most one. It may wait for its thread and for the hypervisor at once,
 * and takes its next step when both have ended. */
struct saved_task {
    struct saved_task *next;
    struct saved_guests *s;
    struct hv_reply reply;
    struct vi_id uuid;
    uint32_t domid;
    uint64_t kb; /* of a restored domain */

    saved_step *then;
    uv_async_t wake;
    pthread_t thread;
    saved_work *work;
    bool is_working, is_asking, has_ended;
    enum { TURN_NONE, TURN_AWAITED, TURN_TAKEN } turn; /* one of SAVED_AT_ONCE */
    vi_time took; /* its part of the time since its turn began, which all with a turn share */

    int err, hv_err; /* of the latest work, and of the hypervisor's latest answer */
    char why[SAVED_WHY], hv_why[SAVED_WHY];
    int failure; /* the answer that follows the steps which clean up */
    char failure_why[SAVED_WHY];

    int file, stream; /* -1: none */
    struct saved_source source;
    struct saved_seal seal;
    struct saved_head head;
    struct hv_description wanted; /* the peer's, for a restore */
};

/* ---- task.c ---- */

/* Returns NULL if it has answered with an error instead. */
struct saved_task *saved_task_new(struct saved_guests *s, const struct vi_id *uuid,
                                  struct hv_reply reply);
struct saved_task *saved_task_of(const struct saved_guests *s, const struct vi_id *uuid);
void saved_task_await_turn(struct saved_task *t, saved_step *then);
void saved_task_work(struct saved_task *t, saved_work *work, saved_step *then);
/* Takes what an operation of the hypervisor has returned, whose callback is saved_task_answered()
 * or calls that. */
void saved_task_asked(struct saved_task *t, int err, saved_step *then);
hv_done saved_task_answered;
/* Makes t->stream one end of a new pair of sockets, and returns the other, or -1. */
int saved_task_connect(struct saved_task *t);
/* Answers, and frees the task soon. */
void saved_task_end(struct saved_task *t, int err, const char *why);
void saved_task_end_with_work(struct saved_task *t); /* with the result of its work */
/* Adds a task that has succeeded to the host's rate. */
void saved_task_measure(struct saved_task *t, struct saved_rate *rate);
void saved_tasks_cancel(struct saved_guests *s);

/* ---- folder.c ---- */

void saved_release(struct saved_guests *s);
struct saved_entry *saved_entry_of(const struct saved_guests *s, const struct vi_id *uuid);
/* Lists the task's file, which is complete. */
void saved_entry_complete(const struct saved_task *t);
void saved_entry_drop(struct saved_guests *s, const struct vi_id *uuid);
void saved_rates_store(const struct saved_guests *s);
/* Opens a partial file for the task, which gets an entry, and sets t->source.room. Returns as a
 * saved_work does. */
int saved_begin_file(struct saved_task *t);
saved_work saved_open_file;   /* also reads the seal and the head */
saved_work saved_commit_file; /* seals the partial file, and gives it its name */
saved_work saved_remove_file; /* the partial one, too */

/* ---- save.c: what an earlier agent or a failure has left of a save ---- */

void saved_finish(struct saved_task *t);
void saved_undo(struct saved_task *t);
/* Removes the file, and ends the task with t->failure if it has one. */
void saved_remove_and_end(struct saved_task *t);

/* ---- restore.c ---- */

/* Opens the file, and checks that the guest's disks are as they were. */
saved_work saved_check_file;
saved_work saved_send_file; /* into t->stream */

#endif
