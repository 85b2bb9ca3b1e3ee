/* Has this host's guests of one snapshot freeze their file systems: from the end of SNAP_PREPARE
 * until SNAP_FREEZE has stopped their disks. The answer to SNAP_COMMIT says how many did, and why
 * others didn't.
 *
 * A guest stays frozen for a few seconds only, so none freezes before the hooks of all have ended.
 */
#include "peer/daemon/snapshots/internal.h"

#include <stdio.h>
#include <stdlib.h>

#include "peer/daemon/host/quiesce.h"

struct frozen_guests {
    LIST_ENTRY(frozen_guests) link;
    struct vi_id snapshot;
    vi_time until;
    struct rpc_call *call; /* is answered when no guest is awaited any more; may be NULL */
    enum { PREPARES, FREEZES, THAWS } phase;
    bool awaits_leader; /* which knows when the hooks on the other hosts have ended */
    unsigned awaited, frozen, n_failures, n;
    char failure[FAILURES_TOLD][QUIESCE_FAILURE];
    struct frozen_guest {
        struct frozen_guests *all;
        struct quiesce *quiesce;
    } guest[];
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

    struct vi_writer *w = rpc_begin_map(call);
    put_uint(w, "frozen", f->frozen);
    put_array(w, "not_frozen");
    for (unsigned i = 0; i < f->n_failures; i++)
        vi_write_str(w, f->failure[i]);
    vi_close(w);
    rpc_end(call);
}

static void freeze(struct frozen_guests *f)
{
    f->phase = FREEZES;
    f->awaited = f->n;
    for (unsigned i = 0; i < f->n; i++)
        quiesce_freeze(f->guest[i].quiesce);
}

static void go_on(struct frozen_guests *f)
{
    if (!f->awaited && f->phase == PREPARES && !f->awaits_leader)
        freeze(f);
    if (!f->awaited)
        answer(f);
}

static void on_ready(void *arg)
{
    const struct frozen_guest *g = arg;

    g->all->awaited--;
    go_on(g->all);
}

static void on_thawed(void *arg, enum consistency is)
{
    struct frozen_guest *g = arg;
    struct frozen_guests *f = g->all;
    const char *failure = quiesce_failure(g->quiesce);

    f->frozen += is == CONSISTENCY_FROZEN;
    if (failure[0] && f->n_failures < FAILURES_TOLD)
        snprintf(f->failure[f->n_failures++], QUIESCE_FAILURE, "%s", failure);
    on_ready(g);
}

void snapshots_prepare_guests(struct daemon *d, const struct snap_order *o, bool only_hooks,
                              struct rpc_call *call)
{
    struct frozen_guests *f = calloc(1, sizeof *f + o->n * sizeof(struct frozen_guest));
    if (!f) {
        rpc_answer_nothing(call);
        return;
    }

    f->snapshot = o->id;
    f->until = daemon_now() + SNAP_SESSION_S * VI_SEC;
    f->call = call;
    f->awaits_leader = only_hooks;
    LIST_INSERT_HEAD(&d->snapshots->frozen, f, link);

    for (const struct snap_part *k = o->part; k < o->part + o->n; k++) {
        bool is_first_disk = k == o->part || !vi_id_equal(&k->guest, &k[-1].guest);
        struct frozen_guest *g = &f->guest[f->n];

        g->all = f;
        if (is_first_disk && (g->quiesce = quiesce_prepare(d, &k->guest, on_ready, g)))
            f->awaited = ++f->n;
    }
    go_on(f);
}

void snapshots_freeze_guests(struct daemon *d, const struct vi_id *snapshot, struct rpc_call *call)
{
    struct frozen_guests *f = find(d, snapshot);
    if (!f || f->call) {
        rpc_answer_nothing(call);
        return;
    }

    f->call = call;
    f->awaits_leader = false;
    go_on(f);
}

static void thaw(struct frozen_guests *f)
{
    if (!f || f->phase == THAWS)
        return;

    f->phase = THAWS;
    f->awaited = f->n;
    for (unsigned i = 0; i < f->n; i++)
        quiesce_end(f->guest[i].quiesce, on_thawed, &f->guest[i]);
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
