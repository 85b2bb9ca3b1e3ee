/* Has this host's guests of one snapshot freeze their file systems: from the end of SNAP_PREPARE
 * until SNAP_FREEZE has stopped their disks. The answer to SNAP_COMMIT says how many did. */
#include "peer/daemon/snapshots/internal.h"

#include <stdlib.h>

#include "peer/daemon/host/quiesce.h"

struct frozen_guests {
    LIST_ENTRY(frozen_guests) link;
    struct vi_id snapshot;
    vi_time until;
    struct rpc_call *call; /* is answered when no guest is awaited any more; may be NULL */
    bool thaws;
    unsigned awaited, frozen, n;
    struct quiesce *guest[];
};

static struct frozen_guests *find(const struct daemon *d, const struct vi_id *snapshot)
{
    struct frozen_guests *f;

    LIST_FOREACH (f, &d->snapshots->frozen, link)
        if (vi_id_equal(&f->snapshot, snapshot))
            break;
    return f;
}

static void answer(struct frozen_guests *f)
{
    struct rpc_call *call = f->call;

    f->call = NULL;
    if (!call)
        return;
    put_uint(rpc_begin_map(call), "frozen", f->frozen);
    rpc_end(call);
}

static void on_ready(void *arg)
{
    struct frozen_guests *f = arg;

    if (!--f->awaited)
        answer(f);
}

static void on_thawed(void *arg, enum consistency is)
{
    struct frozen_guests *f = arg;

    f->frozen += is == CONSISTENCY_FROZEN;
    on_ready(f);
}

void snapshots_freeze_guests(struct daemon *d, const struct snap_order *o, struct rpc_call *call)
{
    struct frozen_guests *f = calloc(1, sizeof *f + o->n * sizeof(struct quiesce *));
    if (!f) {
        rpc_answer_nothing(call);
        return;
    }

    f->snapshot = o->id;
    f->until = daemon_now() + SNAP_SESSION_S * VI_SEC;
    f->call = call;
    LIST_INSERT_HEAD(&d->snapshots->frozen, f, link);

    for (const struct snap_part *k = o->part; k < o->part + o->n; k++) {
        bool is_first_disk = k == o->part || !vi_id_equal(&k->guest, &k[-1].guest);
        if (is_first_disk && (f->guest[f->n] = quiesce_begin(d, &k->guest, on_ready, f)))
            f->awaited = ++f->n;
    }
    if (!f->awaited)
        answer(f);
}

static void thaw(struct frozen_guests *f)
{
    if (!f || f->thaws)
        return;

    f->thaws = true;
    f->awaited = f->n;
    for (unsigned i = 0; i < f->n; i++)
        quiesce_end(f->guest[i], on_thawed, f);
}

void snapshots_thaw_guests(struct daemon *d, const struct vi_id *snapshot)
{
    thaw(find(d, snapshot));
}

void snapshots_answer_commit(struct daemon *d, const struct vi_id *snapshot, struct rpc_call *call)
{
    struct frozen_guests *f = find(d, snapshot);
    if (!f || f->call) {
        rpc_answer_nothing(call);
        return;
    }

    f->call = call;
    f->until = 0;
    if (!f->awaited)
        answer(f);
}

void snapshots_frozen_turn(struct daemon *d, vi_time now)
{
    for (struct frozen_guests *f = LIST_FIRST(&d->snapshots->frozen), *next; f; f = next) {
        next = LIST_NEXT(f, link);
        if (now < f->until)
            continue;

        thaw(f);
        if (f->awaited && !d->stopping)
            continue;
        LIST_REMOVE(f, link);
        answer(f);
        free(f);
    }
}
