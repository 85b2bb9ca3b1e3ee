/* Tells the policy how much a migration has yet to copy. */
#include "peer/daemon/handover/internal.h"

#include "peer/base/amount.h"

/* Holes take no time, and nobody knows where they are. */
static uint64_t disks_kb(struct daemon *d, const struct handover_view *v, const struct hv_guest *g)
{
    uint64_t sectors = 0, data_kb = host_disk_used_kb(d, g);
    bool has_stale_copy = false;
    struct disk_figures f;

    for (unsigned i = 0; i < v->guest->n_disks; i++) {
        sectors += v->guest->disks[i].sectors;
        has_stale_copy |= v->guest->disks[i].base != 0;
    }
    handover_disk_figures(d, &v->id, &f);

    uint64_t behind = vi_excess(sectors, f.in_sync), kb = vi_excess(data_kb, f.bytes / 1024);
    if (has_stale_copy && sectors) /* most data is only compared */
        return (uint64_t)((double)data_kb * (double)behind / (double)sectors);
    return kb < behind / 2 ? kb : behind / 2;
}

/* Only the first round counts, because rounds.c keeps the later ones short. */
static uint64_t memory_kb(const struct transit *t, const struct hv_guest *g)
{
    struct bulk_figures f = {0};

    if (t && t->dial)
        net_dial_figures(t->dial, &f);
    return t && t->copying.written_at ? 0 : vi_excess(g->current_kb, f.bytes / 1024);
}

static bool unsent_of(struct daemon *d, const struct handover_view *v, const struct hv_guest *g,
                      uint64_t *kb)
{
    switch (v->state) {
    case HANDOVER_SOURCE_ABORTED:
    case HANDOVER_SOURCE_REFUSED: return false;
    case HANDOVER_SOURCE_OFFERED:
    case HANDOVER_SOURCE_ACCEPTED:
    case HANDOVER_SOURCE_MIRRORING: *kb = g->current_kb + disks_kb(d, v, g); break;
    case HANDOVER_SOURCE_STREAMING: *kb = memory_kb(handover_transit(d, &v->id), g); break;
    default: *kb = 0; break;
    }
    return !v->undecided;
}

bool handover_unsent(struct daemon *d, const struct vi_id *guest, uint64_t *kb)
{
    struct handover_view v;
    bool begins = handover_begins(d, guest);
    const struct hv_guest *g =
        begins || handover_sends(d->handovers, guest) ? host_guest(d, guest) : NULL;
    if (!g)
        return false;

    for (unsigned pos = 0; handover_next(d->handovers, &pos, &v);)
        if (!v.over && v.role == HANDOVER_SOURCE && vi_id_equal(&v.guest->uuid, guest) &&
            unsent_of(d, &v, g, kb))
            return true;
    *kb = g->current_kb + host_disk_used_kb(d, g);
    return begins;
}
