/* Disks that migrate with their guest: whether they can leave this host, whether they may come to
 * it, and the core's operations on each of them. */
#include "peer/daemon/handover/internal.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/fail.h"
#include "peer/base/log.h"
#include "peer/daemon/handover/old_copies.h"
#include "policy/survive/survive.h"
#include "peer/daemon/apart/apart.h"

#define STREAMS_ELSE 8 /* of the BULK_STREAMS_MAX, kept free for streams that aren't a disk's */

/* ---- at the source: the offer ---- */

static int offer_one(struct daemon *d, const struct hv_disk *disk, struct handover_guest *g,
                     char *why, size_t cap)
{
    const struct disk_info *here = host_disk(d, &disk->id);
    struct handover_disk *k;
    if (g->n_disks == HANDOVER_DISKS)
        return vi_fail(VI_EUNSUPPORTED, why, cap,
                       "it has more than %d disks that would have to migrate with it",
                       HANDOVER_DISKS);
    if (!here || here->record.kind != DISK_TRUE)
        return vi_fail(
            here ? VI_ESTATE : VI_EAGAIN, why, cap, "its disk %s %s", disk->vdev,
            here ? "has no primary copy here; `violin disk list` shows the copies"
                 : "was removed, or isn't known to this host yet: see `violin disk list`");
    k = &g->disks[g->n_disks++];
    memset(k, 0, sizeof *k);
    k->id = disk->id;
    snprintf(k->name, sizeof k->name, "%s", here->record.name);
    snprintf(k->wish, sizeof k->wish, "%s", here->wish);
    k->sectors = here->record.sectors;
    k->generation = here->record.generation;
    /* Zero would rule out an old copy, but a disk that never migrated may have had a standby. */
    k->since = vi_id_is_zero(&here->record.by) ? disk->id : here->record.by;
    return 0;
}

int handover_disk_offer(struct daemon *d, const struct hv_description *desc,
                        struct handover_guest *g, char *why, size_t cap)
{
    int err = 0;
    for (unsigned i = 0; !err && i < desc->n_disks; i++)
        if (desc->disks[i].kind == HV_DISK_MOVABLE)
            err = offer_one(d, &desc->disks[i], g, why, cap);
    if (!err && g->n_disks &&
        handover_disk_streams(d) + 2 * g->n_disks > BULK_STREAMS_MAX - STREAMS_ELSE) {
        err = vi_fail(VI_EFULL, why, cap,
                      "at most %d disks can be copied to and from this host at a time",
                      (BULK_STREAMS_MAX - STREAMS_ELSE) / 2);
    }
    return err;
}

/* No summary says what a host's storage is like. So the policy learns it from a destination that
 * has admitted the guest, and then given up before the first byte. */
void handover_disk_learn(struct daemon *d, const struct handover_effect *fx)
{
    struct disk_demand demand;
    bool demands = false;

    for (unsigned i = 0; i < fx->guest->n_disks; i++) {
        disk_demand_read(fx->guest->disks[i].wish, &demand);
        demands |= demand.needs > DISK_THIN || demand.snapshots;
    }
    if (demands && fx->err == VI_EREFUSED && fx->state == HANDOVER_SOURCE_ABORTED)
        places_exclude(d, &fx->guest->uuid, &fx->peer, PLACE_STORAGE, fx->why);
}

/* ---- at the destination: may they come? ---- */

/* A wish without a demand doesn't tell whether the guest has seen a write cache. One that hasn't
 * sends no flushes, and a pool would lose its writes. A file always shows a cache, and a guest that
 * boots or is PV asks again. */
static bool may_never_flush(const struct handover_guest *g, const struct handover_disk *k)
{
    struct hv_description desc;
    struct home_wish wish;

    (void)home_wish_decode(&wish, k->wish);
    return !g->off && wish.home.kind != HOME_FILE && wish.home.kind != HOME_QCOW2 &&
           (hv_description_decode(&desc, g->description, g->description_len) || desc.type != HV_PV);
}

/* Another domain has no say in the names of this host's volumes and files, and gets no space for
 * snapshots. */
static const char *wish_of(const struct daemon *d, const struct handover_effect *fx,
                           const struct handover_disk *k, char out[HANDOVER_WISH])
{
    struct disk_demand demand;

    snprintf(out, HANDOVER_WISH, "%s", k->wish);
    if (d->cfg.disk_pool[0] && may_never_flush(fx->guest, k))
        disk_demand_default(out, HANDOVER_WISH, DISK_WRITE_THROUGH);
    if (net_is_member(d, &fx->peer))
        return out;

    disk_demand_read(out, &demand);
    demand.snapshots = 0;
    out[0] = '\0';
    disk_demand_write(out, HANDOVER_WISH, demand);
    return out;
}

struct admitting {
    struct daemon *d;
    struct vi_id peer;
    struct handover_guest guest;
    disks_admitted *done;
    void *arg;
};

static bool has_yielded_to(struct daemon *d, const struct vi_id *peer, const struct disk_record *r)
{
    struct cert c;
    if (!net_foreign(d, peer, &c))
        return false;

    const struct vi_id by = apart_yield_id(&r->id, c.domain);
    return vi_id_equal(&r->by, &by);
}

/* Another domain can work out the ids of disks that Violin has made for a guest. So it gets the
 * contents of such a copy only if it knows the handover that took the disk away, or if the disk's
 * guest has yielded to that domain. */
static bool may_build_on(struct daemon *d, const struct vi_id *peer, const struct disk_record *r,
                         const struct handover_disk *k)
{
    return net_is_member(d, peer) || r->below[0] || has_yielded_to(d, peer, r) ||
           (vi_id_equal(&r->by, &k->since) && !vi_id_equal(&r->by, &r->id));
}

/* The agent reserves the disk's size for each. A stale copy may have some of them already. */
static unsigned new_snapshots(const struct disk_info *here, unsigned all)
{
    unsigned kept = here ? here->snapshots : 0;
    return all > kept ? all - kept : 0;
}

static int admit_one(struct daemon *d, const struct vi_id *peer, const struct handover_disk *k,
                     uint64_t *sectors, struct vi_id *base, char *why, size_t cap)
{
    const struct disk_info *here = host_disk(d, &k->id);
    bool adopted = here && here->record.below[0];
    if (here && disk_kind_has_device(here->record.kind))
        return vi_fail(VI_EEXIST, why, cap,
                       here->record.kind == DISK_TRUE
                           ? "the primary copy of its disk %s is here already"
                           : "another migration is bringing its disk %s here",
                       here->record.name);
    if (here && here->record.kind == DISK_STANDBY && !net_is_member(d, peer))
        return vi_fail(VI_EEXIST, why, cap,
                       "a protected guest of this domain has a disk with the same id");
    /* The agent enlarges a smaller copy. Another domain has no say in the operator's files. */
    bool fits = here && (here->record.sectors == k->sectors ||
                         (here->record.sectors < k->sectors && net_is_member(d, peer)));
    if (adopted && !fits)
        return vi_fail(VI_EUNSUPPORTED, why, cap,
                       "the stale copy of its disk there has another size: `violin disk remove %s`",
                       here->record.name);
    /* Hashes find the differences of any copy. */
    bool builds = fits && may_build_on(d, peer, &here->record, k);
    if (builds)
        *base = k->since;

    struct disk_demand demand = {0};
    /* The agent finds out whether a home has room, when it makes the copy. */
    bool has_home = net_is_member(d, peer) && *disk_demand_read(k->wish, &demand);
    if (builds && host_disk_is_beside_pool(d, here)) { /* only snapshots take it to the pool */
        *sectors += demand.snapshots ? (1 + demand.snapshots) * k->sectors : 0;
        return 0;
    }
    *sectors += new_snapshots(here, demand.snapshots) * k->sectors;
    if (!adopted && (here ? disk_gives_way(&here->record) : !has_home))
        *sectors += k->sectors;
    else if (!adopted && fits)
        *sectors += k->sectors - here->record.sectors;
    return 0;
}

static int judge_offered_disks(struct daemon *d, const struct vi_id *peer,
                               const struct handover_guest *g, struct vi_id bases[HANDOVER_DISKS],
                               char *why, size_t cap)
{
    uint64_t sectors = 0, promised = host_disk_room_promised(d, &g->uuid);
    int err = 0;
    for (unsigned i = 0; !err && i < g->n_disks; i++)
        err = admit_one(d, peer, &g->disks[i], &sectors, &bases[i], why, cap);
    if (err)
        return err;
    if (host_disks(d)->n + g->n_disks > DISKS_MAX)
        return vi_fail(VI_EFULL, why, cap, "this host has %u disks already, and %d is the limit",
                       host_disks(d)->n, DISKS_MAX);
    if (sectors && sectors + promised > host_disks(d)->room)
        return vi_fail(
            VI_EFULL, why, cap,
            "its disks need %" PRIu64 " MiB, and this host has %" PRIu64 " MiB free for disks",
            sectors / 2048,
            (host_disks(d)->room > promised ? host_disks(d)->room - promised : 0) / 2048);
    /* This handover's own streams are counted already. */
    if (handover_disk_streams(d) > BULK_STREAMS_MAX - STREAMS_ELSE)
        return vi_fail(VI_EFULL, why, cap,
                       "at most %d disks can be copied to and from this host at a time",
                       (BULK_STREAMS_MAX - STREAMS_ELSE) / 2);
    return 0;
}

static void on_listed(void *arg, int err)
{
    struct admitting *a = arg;
    struct vi_id bases[HANDOVER_DISKS] = {0};
    char why[HANDOVER_WHY] = "disk management is not available on this host";
    if (!err)
        err = judge_offered_disks(a->d, &a->peer, &a->guest, bases, why, sizeof why);
    a->done(a->arg, err, err ? why : "", bases);
    free(a);
}

int handover_disk_admit(struct daemon *d, const struct vi_id *peer, const struct handover_guest *g,
                        disks_admitted *done, void *arg)
{
    struct admitting *a = malloc(sizeof *a);
    int err;
    if (!a)
        return VI_ENOMEM;
    a->d = d;
    a->peer = *peer;
    a->guest = *g;
    a->done = done;
    a->arg = arg;
    err = host_disks_ask(d, on_listed, a);
    if (err)
        free(a);
    return err;
}

static bool brings(const struct handover_guest *g, const struct vi_id *disk)
{
    for (unsigned i = 0; i < g->n_disks; i++)
        if (vi_id_equal(&g->disks[i].id, disk))
            return true;
    return false;
}

static unsigned named(const struct hv_description *desc, const struct vi_id *disk)
{
    unsigned n = 0;
    for (unsigned i = 0; i < desc->n_disks; i++)
        n += desc->disks[i].kind == HV_DISK_MOVABLE && vi_id_equal(&desc->disks[i].id, disk);
    return n;
}

bool handover_disks_agree(const struct hv_description *desc, const struct handover_guest *g)
{
    bool agree = true;
    for (unsigned i = 0; i < desc->n_disks; i++)
        agree &= desc->disks[i].kind != HV_DISK_MOVABLE || brings(g, &desc->disks[i].id);
    for (unsigned i = 0; i < g->n_disks; i++)
        agree &= named(desc, &g->disks[i].id) == 1;
    return agree;
}

size_t handover_disk_ask_lacks(struct daemon *d, const struct vi_id *guest, uint8_t *out)
{
    const struct hv_guest *g = host_guest(d, guest);
    struct diskask q = {0};
    int n;
    for (unsigned i = 0; g && i < g->n_disks && q.n < DISKASK_MOST; i++) {
        const struct disk_info *k =
            g->disks[i].kind == HV_DISK_MOVABLE ? host_disk(d, &g->disks[i].id) : NULL;
        if (!k)
            continue;
        q.disk[q.n].id = k->record.id;
        q.disk[q.n].since = k->record.by;
        q.disk[q.n++].sectors = k->record.sectors;
    }
    n = q.n ? encode_as(diskask, &q, out, DISKASK_SIZE) : 0;
    return n > 0 ? (size_t)n : 0;
}

int handover_disk_lacks(struct daemon *d, const uint8_t *body, size_t len, uint8_t *out)
{
    struct diskask q;
    uint64_t lacks = 0;
    if (decode_as(diskask, &q, body, len))
        return VI_EPROTO;
    for (unsigned i = 0; i < q.n; i++) {
        const struct disk_info *k = host_disk(d, &q.disk[i].id);
        if (k && k->record.kind == DISK_STANDBY)
            continue;
        if (!k || k->record.kind != DISK_OLD || vi_id_is_zero(&q.disk[i].since) ||
            !vi_id_equal(&k->record.by, &q.disk[i].since) || k->record.sectors != q.disk[i].sectors)
            lacks += q.disk[i].sectors;
    }
    return diskask_answer_encode(lacks, out, DISKASK_SIZE);
}

/* ---- the core's operations ---- */

static void end_op(void *arg, int err_of_list)
{
    struct disk_op *op = arg;

    (void)err_of_list;
    host_disks_changed(op->d);
    op->done(op->arg, op->err, op->why);
    free(op);
}

void disk_op_part(struct disk_op *op, int err, const char *why)
{
    if (err && !op->err) {
        op->err = err;
        snprintf(op->why, sizeof op->why, "%s", why);
    }
    if (--op->left > 0)
        return;
    if (op->err && op->ends)
        handover_disk_end(op->d, &op->handover);

    /* A list may rename volumes, which must not prolong another guest's downtime. */
    bool lists = op->awaits_list && !op->err && !host_polls_wait(op->d);
    if (!lists || host_disks_ask(op->d, end_op, op))
        end_op(op, 0);
}

static void on_part(void *arg, int err, const char *detail)
{
    struct disk_op *op = arg;
    if (err)
        vi_log(VI_LOG_INFO, "disk", "%s", detail);
    disk_op_part(op, err, detail);
}

static int ask_disk_layer(struct daemon *d, const struct handover_effect *fx,
                          const struct handover_disk *k, struct disk_op *op)
{
    struct disks *s = host_disks(d)->ops;
    const struct vi_id *h = &fx->id;
    char wish[HANDOVER_WISH];

    switch (fx->op) {
    case HANDOVER_OP_FINISH: return s->ops->finish(s, h, &k->id, on_part, op);
    case HANDOVER_OP_UNMIRROR: return s->ops->unmirror(s, h, &k->id, on_part, op);
    case HANDOVER_OP_RETIRE: return s->ops->retire(s, h, &k->id, k->generation, on_part, op);
    case HANDOVER_OP_MAKE:
        return s->ops->place(s, h, &k->id, k->name, k->sectors, k->base, wish_of(d, fx, k, wish),
                             on_part, op);
    case HANDOVER_OP_COMPLETE: return s->ops->complete(s, h, &k->id, on_part, op);
    case HANDOVER_OP_OWN: return s->ops->own(s, h, &k->id, k->generation + 1, on_part, op);
    case HANDOVER_OP_DISCARD: return s->ops->discard(s, h, &k->id, on_part, op);
    default: return VI_EINVAL;
    }
}

/* The standby's mirror has brought all writes, and goes on if the guest stays. To hold once more
 * proves that it is unbroken, and syncs the copy. */
static int ask_for_standby(struct daemon *d, const struct handover_effect *fx,
                           const struct vi_id *copy, const struct handover_disk *k,
                           struct disk_op *op)
{
    struct disks *s = host_disks(d)->ops;
    char wish[HANDOVER_WISH];

    switch (fx->op) {
    case HANDOVER_OP_MAKE:
        return s->ops->place(s, copy, &k->id, k->name, k->sectors, true, wish_of(d, fx, k, wish),
                             on_part, op);
    case HANDOVER_OP_FINISH:
        return s->ops->standby_step(s, copy, &k->id, DISK_STEP_HOLD, on_part, op);
    case HANDOVER_OP_OWN:
        return s->ops->standby_step(s, copy, &k->id, DISK_STEP_PROMOTE, on_part, op);
    case HANDOVER_OP_MIRROR:
    case HANDOVER_OP_COMPLETE: disk_op_part(op, 0, ""); return 0;
    default: return ask_disk_layer(d, fx, k, op);
    }
}

/* copy: the standby copy that the handover uses, or NULL. */
static void ask_all(struct daemon *d, const struct handover_effect *fx, const struct vi_id *copy,
                    struct disk_op *op)
{
    for (unsigned i = 0; i < fx->guest->n_disks; i++) {
        int err;
        op->left++;
        err = copy ? ask_for_standby(d, fx, copy, &fx->guest->disks[i], op)
                   : ask_disk_layer(d, fx, &fx->guest->disks[i], op);
        if (err)
            disk_op_part(op, err, "disk management is not available on this host");
    }
}

void handover_disk_do(struct daemon *d, const struct handover_effect *fx, hv_done *done, void *arg)
{
    struct disk_op *op = calloc(1, sizeof *op);
    struct vi_id copy;
    bool rides = survive_rides(d->survive, &fx->id, &fx->guest->uuid, &copy);
    if (!op || !host_disks(d)->ops) {
        done(arg, op ? VI_EUNSUPPORTED : VI_ENOMEM,
             op ? "this host has no disks" : "out of memory");
        free(op);
        return;
    }
    /* left begins at 1, so that answers which come at once don't end the operation before all disks
     * were asked. */
    *op = (struct disk_op){.d = d,
                           .handover = fx->id,
                           .ends = fx->op == HANDOVER_OP_FINISH,
                           .awaits_list = fx->op == HANDOVER_OP_RETIRE ||
                                          (fx->op == HANDOVER_OP_OWN && fx->guest->off),
                           .left = 1,
                           .done = done,
                           .arg = arg};
    if (fx->op == HANDOVER_OP_FINISH)
        disk_move_settle(d, &fx->id);
    if (fx->op == HANDOVER_OP_UNMIRROR || fx->op == HANDOVER_OP_DISCARD)
        handover_disk_end(d, &fx->id);
    if (fx->op == HANDOVER_OP_MIRROR && !rides)
        disk_move_mirror(d, fx, op);
    else
        ask_all(d, fx, rides ? &copy : NULL, op);
    disk_op_part(op, 0, "");
}
