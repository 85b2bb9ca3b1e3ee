/* What the files of `violin-report --freeze` share. */
#ifndef DEPLOY_GUEST_AGENT_FREEZE_H
#define DEPLOY_GUEST_AGENT_FREEZE_H

#include <limits.h>
#include <stdatomic.h>
#include <sys/types.h>

#include "deploy/guest/agent/agent.h"
#include "deploy/guest/agent/writeout.h"
#include "xen/quiesce.h"

#define FREEZE_MOUNTS 64
#define FREEZE_HOOKS  64

/* What must be undone. It is a mapped file in memory, so it outlives `kill -9`, and can be written
 * while the disks are frozen. Each mark is set before its deed. An upgraded agent must undo what
 * its predecessor has left, so fields are only ever added at the end. */
struct freeze_journal {
    unsigned n_mounts;
    struct freeze_mount {
        atomic_bool frozen;
        dev_t device;    /* of the file system */
        dev_t disk;      /* 0 if it is unknown */
        char path[1024]; /* of its first mount, for messages */
    } mount[FREEZE_MOUNTS];
    struct freeze_hook {
        atomic_bool has_run;
        char name[NAME_MAX + 1];
    } hook[FREEZE_HOOKS];
    struct freeze_detail { /* of the mount with the same index */
        char type[32];
        char problem[96]; /* why it is still frozen after a thaw */
    } detail[FREEZE_MOUNTS];
    struct freeze_process {
        _Atomic pid_t pid; /* 0: there is none */
        uint64_t start_time;
    } running_hook; /* with `freeze` */
};

/* The request that the agent is serving. */
struct freeze_attempt {
    struct quiesce_note note; /* it has failed if that says why */
    int64_t until;            /* the end of the present step; then the guard undoes all */
    struct writeout writeout;
    char left_out[256]; /* the file systems that Linux can't freeze */
};

/* ---- freeze.c */

/* Both return the exit status. */
int freeze_serve(void);
int freeze_undo(void);

/* Milliseconds of the monotonic clock, in which all `until` are. */
int64_t freeze_now(void);

/* Like fork(), but the child outlives the usual ways to kill the agent. */
pid_t freeze_fork(void);

/* Waits for a child; false: the time is up. `status` may be NULL. */
bool freeze_has_ended(pid_t pid, int *status, int64_t until);
bool freeze_is_readable(int fd, int64_t until);

/* Waits until no other process freezes or thaws the journal's file system `i`, or thaws the hooks.
 * A process that is killed keeps the lock until its system call has ended. Sets errno if it returns
 * false. */
#define FREEZE_LOCK_HOOKS FREEZE_MOUNTS
bool freeze_lock(unsigned i);
void freeze_unlock(unsigned i);

/* These are for the agent's own process. The log may be a frozen file, so they only take notes. */
struct freeze_attempt *freeze_attempt(void);
/* Returns false. The first reason counts. */
__attribute__((format(printf, 1, 2))) bool freeze_fail(const char *format, ...);
void freeze_leaves_out(const char *path, const char *type);
/* Like freeze_is_readable(), but the attempt fails at once if the host withdraws its request. */
bool freeze_await(int fd, int64_t until);

/* Below, `false` means that freeze_fail() has the reason. */

/* ---- freeze_find.c */

/* Lists the file systems in the journal. One that writes to another comes after that one. */
bool find_all(struct freeze_journal *j);
/* Whether it has a type that Linux can't freeze, so that nothing about it fails the attempt. */
bool find_is_optional(const struct freeze_journal *j, unsigned i);
/* Returns the disk of a live file system that isn't marked as frozen, or 0. */
dev_t find_unfrozen(const struct freeze_journal *j);

/* ---- freeze_open.c */

enum {
    FIND_GONE = -1,       /* there is nothing to freeze or to thaw */
    FIND_UNREACHABLE = -2 /* it may exist, but can't be opened */
};

/* Both return a descriptor of the journal's file system `i`, or one of the values above. */
int open_listed(const struct freeze_journal *j, unsigned i);
int open_frozen(const struct freeze_journal *j, unsigned i);

/* ---- freeze_caches.c */

/* `fd` has a descriptor for each of the journal's file systems, or -1. */
bool caches_write_out(const struct freeze_journal *j, const int fd[FREEZE_MOUNTS]);

/* ---- freeze_strays.c. Call these when all is frozen, right before the thaw, and after it. */

bool strays_begin(const struct freeze_journal *j);
void strays_end(const struct freeze_journal *j);
/* It reads from disks, and may fail the attempt. */
void strays_judge(void);

/* ---- freeze_mounts.c */

/* Opens the file systems, and writes their caches out, so that the freeze itself is short. None may
 * be marked as frozen. Whatever it returns, mounts_thaw() must follow. */
bool mounts_prepare(struct freeze_journal *j);
/* Each thaws by itself at `until`. After false, some may be frozen or still be freezing. */
bool mounts_freeze(struct freeze_journal *j, int64_t until);
/* Thaws all side by side, waits for them, and closes them. Returns how many were frozen until this
 * call and are thawed now. Those whose thaw has failed stay marked. */
unsigned mounts_thaw(struct freeze_journal *j);
unsigned mounts_count_frozen(const struct freeze_journal *j);

/* ---- freeze_hooks.c */

/* Stops at the first one that fails. */
bool hooks_freeze(struct freeze_journal *j);
/* Any process may call it at any time. */
void hooks_thaw(struct freeze_journal *j);

/* ---- freeze_store.c. Each ends the process if xenstore fails; the guard thaws then. */

void requests_open(void);
/* Waits until the host's node may have changed. False: the time is up. */
bool requests_await(int64_t until);
struct quiesce_node requests_read(void);
void requests_answer(enum quiesce_word word, uint32_t number);
void requests_note(const struct quiesce_note *note);
/* Tells the host not to wait for an agent any more. It needs no requests_open(). */
void requests_withdraw(void);

#endif
