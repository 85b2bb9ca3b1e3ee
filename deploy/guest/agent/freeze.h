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
 * while the disks are frozen. Each mark is set before its deed. */
struct freeze_journal {
    unsigned n_mounts;
    struct freeze_mount {
        atomic_bool frozen;
        dev_t device, source;
        char path[1024];
    } mount[FREEZE_MOUNTS];
    struct freeze_hook {
        atomic_bool has_run;
        char name[NAME_MAX + 1];
    } hook[FREEZE_HOOKS];
};

/* ---- freeze.c. Both return the exit status. */

int freeze_serve(void);
int freeze_undo(void);

/* Milliseconds of the monotonic clock, in which all `until` are. */
int64_t freeze_now(void);

/* ---- freeze_mounts.c. The log may be a frozen file, so nothing is logged during a freeze. */

/* Lists the file systems, and writes their caches out, so that the freeze itself is short. */
bool mounts_prepare(struct freeze_journal *j);
/* After false, none is frozen. */
bool mounts_freeze(struct freeze_journal *j, int64_t until);
/* Returns how many were still frozen. */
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
