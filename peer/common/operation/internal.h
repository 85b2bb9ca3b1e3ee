/* What the kinds of operations are made with. A step ends with op_ask(), op_again(), op_order(),
 * op_done() or op_fail(). */
#ifndef PEER_OPERATION_INTERNAL_H
#define PEER_OPERATION_INTERNAL_H

#include "peer/base/err.h"
#include "peer/base/fields.h"
#include "peer/common/methods/params.h"
#include "peer/common/operation/operation.h"

#define OP_SKEW_S 3 /* a disk or snapshot has its time from the clock of its own host */
#define OP_SOON   (250 * VI_MSEC)

struct operation_answer {
    vi_time now;
    int err;
    enum vi_reason reason;
    const char *why;
    struct vi_reader is; /* without fields after an error */
};

/* operation.c */
/* A call with one parameter, which is left out if it is "". */
void op_ask(struct operation *o, operation_step *then, const char *method, const char *key,
            const char *text);
void op_cancels_by(struct operation *o, const char *method, const char *key, const char *text);
/* Adds a parameter to the call of op_ask(). */
void op_add_flag(struct operation *o, const char *key);
/* Makes the next call, which is the same if it wasn't changed, after that time. */
void op_again(struct operation *o, vi_time rest);
/* The same after OP_SOON, or sooner while the operation is young. */
void op_soon(struct operation *o);
void op_order(struct operation *o, vi_time rest);
/* The step that takes an order's answer. */
void op_on_ordered(struct operation *o, const struct operation_answer *a);
void op_done(struct operation *o);
void op_fail(struct operation *o, int err, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
/* Makes the answer the operation's progress. False: it is an error, and the step has ended. */
bool op_shows(struct operation *o, const struct operation_answer *a);
/* The same, but errors are borne for so long. */
bool op_shows_within(struct operation *o, const struct operation_answer *a, vi_time patience);
void op_counts(struct operation *o, double done, double of);
/* False: there is no memory, and the operation has failed. */
bool op_keep(struct operation *o, struct operation_value *v, struct vi_reader from);
struct vi_reader op_read(const struct operation_value *v);

/* A field's text, or "". It lasts until the end of the block. */
#define op_text(map, key) vi_field_text(map, key, (char[OPERATION_TEXT]){""}, OPERATION_TEXT)

/* recovery.c */
/* Deals with an answer that a restart has caused. False: the answer is for the present step. */
bool op_bears(struct operation *o, const struct operation_answer *a);
/* True: the host doesn't know the work that it was asked about, and the step has ended. */
bool op_is_forgotten(struct operation *o, const struct operation_answer *a);
/* As op_shows(), for an answer that is no progress. */
bool op_sees(struct operation *o, const struct operation_answer *a);
/* These end a step of a recovery: it begins anew soon, gives the order again, or gives up. */
operation_step op_look_again, op_repeat, op_abandon;
/* Whether it waits for its host, and may then repeat an order that deletes. */
bool op_may_delete_again(const struct operation *o);
/* Does this answer of `guest.show` say that the host no longer has the guest? */
bool op_guest_has_left(const struct operation_answer *a);

bool op_is_forced(const struct operation *o);
/* Makes up for a lost answer, which is also the order's if that has none. False: as op_keep(). */
bool op_reconstruct(struct operation *o, const char *method, struct vi_reader answer);
/* The same for an answer that is made here. */
bool op_reconstruct_from(struct operation *o, const char *method, const struct param *fields);
#define op_param(o, key) op_text(op_read(&(o)->params), key)
/* Of an answer that is an array. */
struct vi_items op_items(struct vi_reader array);

/* migrations.c */
operation_step op_recover_migration, op_recover_env_move;
operation_step op_migration, op_migration_cancelled, op_env_move;
/* Would another representative have taken it over by now? */
bool op_move_is_orphaned(const struct operation *o, const struct operation_answer *a);
bool op_handover_has_ended(struct vi_reader handover);
/* recall.c */
operation_step op_recall, op_recover_recall;
/* guests.c */
operation_step op_start, op_stop, op_reboot, op_remove;
operation_step op_recover_stop, op_recover_removal, op_recover_reboot;
void op_note_domain(struct operation *o);
/* The guest has migrated in order to start. */
void op_start_after(struct operation *o, struct vi_reader handover);
/* environments.c */
operation_step op_job, op_protect, op_rehearse;
operation_step op_recover_making, op_recover_env_removal, op_recover_env_start, op_recover_env_stop,
    op_recover_resize;
void op_take_over(struct operation *o);
void op_await_lan(struct operation *o);
/* hosts.c */
operation_step op_drain, op_clear, op_wake, op_reach;
/* storage.c */
operation_step op_image_fetch, op_image_add, op_disk_create, op_disk_move;
operation_step op_recover_disk_create, op_recover_attach, op_recover_detach;
operation_step op_disk_verify, op_recover_verify;
/* replicas.c */
operation_step op_replicate, op_replicas_remove, op_recover_replicas_removal;
/* snapshots.c */
operation_step op_recover_snapshot, op_recover_snapshot_removal;

#endif
