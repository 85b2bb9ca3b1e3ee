/* What the files of `violin-report --freeze` share. */
#ifndef DEPLOY_GUEST_AGENT_FREEZE_H
#define DEPLOY_GUEST_AGENT_FREEZE_H

#include <limits.h>
#include <stdatomic.h>
#include <sys/types.h>

#include "deploy/guest/agent/agent.h"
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
};

/* ---- freeze.c */

/* Both return the exit status. */
int freeze_serve(void);
int freeze_undo(void);

/* Milliseconds of the monotonic clock, in which all `until` are. */
int64_t freeze_now(void);

/* Like fork(), but the child outlives the usual ways to kill the agent. */
pid_t freeze_fork(void);

/* Waits until no other process freezes or thaws the journal's file system `i`. A process that is
 * killed keeps the lock until its system call has ended. Sets errno if it returns false. */
bool freeze_lock_mount(unsigned i);
void freeze_unlock_mount(unsigned i);

/* ---- freeze_find.c */

enum {
    FIND_GONE = -1,       /* there is nothing to freeze or to thaw */
    FIND_UNREACHABLE = -2 /* it may exist, but can't be opened */
};

/* Lists the mounted file systems in the journal. Returns NULL, or what is wrong. */
const char *find_all(struct freeze_journal *j);
/* Both return a descriptor of the journal's file system `i`, or one of the values above. Only the
 * second finds one that has been unmounted. */
int find_mounted(const struct freeze_journal *j, unsigned i);
int find_frozen(const struct freeze_journal *j, unsigned i);

/* ---- freeze_mounts.c. The log may be a frozen file, so nothing is logged during a freeze. */

/* Opens the file systems, and writes their caches out, so that the freeze itself is short. None may
 * be marked as frozen. Whatever it returns, mounts_thaw() must follow. */
bool mounts_prepare(struct freeze_journal *j);
/* Each thaws by itself at `until`. Before it returns false, it thaws what it has frozen. */
bool mounts_freeze(struct freeze_journal *j, int64_t until);
/* Thaws all side by side, and waits for them. Returns how many were frozen until this call and are
 * thawed now. Those whose thaw has failed stay marked. */
unsigned mounts_thaw(struct freeze_journal *j);
unsigned mounts_count_frozen(const struct freeze_journal *j);

/* ---- freeze_hooks.c */

/* Stops at the first one that fails. */
bool hooks_freeze(struct freeze_journal *j);
void hooks_thaw(struct freeze_journal *j);

/* ---- freeze_store.c. Each ends the process if xenstore fails; the guard thaws then. */

void requests_open(void);
/* Waits until the host's node may have changed. False: the time is up. */
bool requests_await(int64_t until);
struct quiesce_node requests_read(void);
void requests_answer(enum quiesce_word word, uint32_t number);
/* Tells the host not to wait for an agent any more. It needs no requests_open(). */
void requests_withdraw(void);

#endif
