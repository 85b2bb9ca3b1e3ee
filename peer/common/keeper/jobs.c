/* The conflict table. Tests compare it with peer/daemon/operations/rules.md, and that with real
 * peers. */
#include "peer/common/keeper/jobs.h"

#include "peer/base/array.h"
#include "peer/base/assert.h"
#include "peer/base/err.h"
#include "peer/base/index/lists.h"

/* A row is the job that wants to begin, and a column the one that is under way.
 *
 *   .  It runs beside the other.
 *   W  It waits.            w  It waits if both have the same disk.
 *   R  It is refused.       r  It is refused if both have the same disk.
 *   E  It ends the other.   P  It is refused if the guest is protected.
 *
 * `P` is for new settings, after which a new standby copy is made, and that would end a backup. A
 * removal runs beside a backup or a move, because the agent keeps the disks until those are over.
 * The agent also lets only one snapshot at a time freeze a disk. An environment's move goes on
 * without a guest that is stopped by force. A verification holds nothing up: it fails if its
 * standby copy goes.
 *
 * A migration runs beside a round, because the agent has that let go of the disks. */
static const struct {
    const char *conflicts, *name, *phrase;
} kinds[] = {
    /* clang-format off */
    /*                        migrate
     *                        | env move
     *                        | | backup
     *                        | | | restore
     *                        | | | | restore plan
     *                        | | | | | snapshot
     *                        | | | | | | snapshot remove
     *                        | | | | | | | rollback
     *                        | | | | | | | | disk grow
     *                        | | | | | | | | | disk move
     *                        | | | | | | | | | | disk attach
     *                        | | | | | | | | | | | disk detach
     *                        | | | | | | | | | | | | disk verify
     *                        | | | | | | | | | | | | | replicate */
    [JOB_MIGRATE]         = {"R R R R . R R R W R W W . .", "migrate", "is migrating"},
    [JOB_ENV_MOVE]        = {"W R W W . W W W W W W W . .", "env.move",
                             "is migrating with its environment"},
    [JOB_BACKUP]          = {"W W R R . W . W W w W W . E", "guest.backup", "is being backed up"},
    [JOB_RESTORE]         = {"R R R R . W W W W R W W . E", "guest.restore", "is being restored"},
    [JOB_RESTORE_PLAN]    = {"R R R R . W W W W R W W . E", "guest.restore.plan",
                             "is being restored"},
    [JOB_SNAPSHOT]        = {"W W W W . . . W W W W W . E", "guest.snapshot",
                             "is getting a snapshot"},
    [JOB_SNAPSHOT_REMOVE] = {"W W . . . . . W . . . . . .", "guest.snapshot.remove",
                             "is having a snapshot removed"},
    [JOB_ROLLBACK]        = {"W W W W . . W W W W W W . E", "guest.rollback",
                             "is being rolled back"},
    [JOB_DISK_GROW]       = {"R R R R . R R R . w . . . E", "disk.grow",
                             "is busy with `disk grow`"},
    [JOB_DISK_MOVE]       = {"R R r R . W . W w r . . . E", "disk.move",
                             "is busy with `disk move`"},
    [JOB_DISK_ATTACH]     = {"R R . R r . . W . . W W . .", "disk.attach", "is getting a disk"},
    [JOB_DISK_DETACH]     = {"R R . R r . . W . . W W . .", "disk.detach", "is giving up a disk"},
    [JOB_DISK_VERIFY]     = {"W W . R . . . W W . W W r .", "disk.verify",
                             "is busy with `disk verify`"},
    [JOB_REPLICATE]       = {"W . W W W W . W W W W W . W", "env.replicate", "is being replicated"},
    [JOB_START]           = {"R R . R . . . W . . . . . .", "guest.start", NULL},
    [JOB_STOP]            = {"R R . . . . . . . . . . . .", "guest.stop", NULL},
    [JOB_FORCED_STOP]     = {"E . . . . . . . . . . . . .", "guest.stop.force", NULL},
    [JOB_REBOOT]          = {"R R . . . . . . . . . . . .", "guest.reboot", NULL},
    [JOB_SET]             = {"R R P R . . . . . . . . . .", "guest.set", NULL},
    [JOB_EJECT]           = {"R R . R . . . . . . . . . .", "guest.eject", NULL},
    [JOB_EDIT]            = {"R R P R . W . W . . W W . .", "guest.edit", NULL},
    [JOB_RENAME]          = {"R R P R . . . . . . . . . .", "guest.rename", NULL},
    [JOB_REMOVE]          = {"R R . R . W W W W . . . . E", "guest.remove", NULL},
    [JOB_LOCK]            = {"R R . R . . . W . . . . . .", "guest.lock", NULL},
    [JOB_RELEASE]         = {"R R R R R W W W W R W W . E", "guest.release", NULL},
    [JOB_DISK_REMOVE]     = {"r . r r . . . W w r w w . E", "disk.remove", NULL},
    /* clang-format on */
};
_Static_assert(ARRAY_SIZE(kinds) == JOB_KINDS, "every kind of job has its row");

static bool share_a_disk(const struct guest_job *a, const struct guest_job *b)
{
    for (unsigned i = 0; i < a->n_disks; i++)
        if (vi_id_among(b->disks, b->n_disks, &a->disks[i]))
            return true;
    return false;
}

bool jobs_meet(const struct guest_job *a, const struct guest_job *b)
{
    bool same_guest = vi_id_equal(&a->guest, &b->guest) && !vi_id_is_zero(&a->guest);

    return same_guest || share_a_disk(a, b);
}

enum job_verdict job_verdict(const struct guest_job *first, const struct guest_job *second,
                             bool is_protected)
{
    VI_ASSERT(first->kind < JOB_LASTING_KINDS && second->kind < JOB_KINDS);
    if (!jobs_meet(first, second))
        return JOB_RUNS_BESIDE;

    char cell = kinds[second->kind].conflicts[2 * (size_t)first->kind];
    switch (cell) {
    case 'E': return JOB_ENDS_IT;
    case 'W': return JOB_WAITS;
    case 'R': return JOB_IS_REFUSED;
    case 'w': return share_a_disk(first, second) ? JOB_WAITS : JOB_RUNS_BESIDE;
    case 'r': return share_a_disk(first, second) ? JOB_IS_REFUSED : JOB_RUNS_BESIDE;
    case 'P': return is_protected ? JOB_IS_REFUSED : JOB_RUNS_BESIDE;
    default: VI_ASSERT(cell == '.'); return JOB_RUNS_BESIDE;
    }
}

int job_error(enum job_kind first, enum job_kind second, enum job_verdict verdict)
{
    bool is_second_backup = second == JOB_BACKUP && (first == JOB_BACKUP || first == JOB_RESTORE);

    if (verdict == JOB_IS_REFUSED)
        return is_second_backup ? VI_EEXIST : VI_ESTATE;
    return verdict == JOB_RUNS_BESIDE ? 0 : VI_EAGAIN;
}

enum job_kind job_of_want(enum guest_want want, bool has_domain)
{
    if (want == WANT_RUN)
        return JOB_START;
    if (want == WANT_REMOVE)
        return JOB_REMOVE;

    /* Without a domain there is nothing to destroy, and so no reason to end another job. */
    return want == WANT_KILL && has_domain ? JOB_FORCED_STOP : JOB_STOP;
}

const char *job_name(enum job_kind kind)
{
    return kinds[kind].name;
}

const char *job_phrase(enum job_kind kind)
{
    VI_ASSERT(kind < JOB_LASTING_KINDS);
    return kinds[kind].phrase;
}
