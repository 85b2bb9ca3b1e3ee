/* Copies a migrating guest's disks while it runs, each over the streams of disk_line.h.
 *
 * If a stream ends too early, the core hears of it as a reason to give up. Whether a copy is
 * complete is only known from the agents. A struct disk_move lives until its last stream has ended
 * and its agent has answered. */
#include "peer/daemon/handover/internal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/err.h"
#include "peer/base/log.h"
#include "peer/daemon/handover/disk_line.h"
#include "xen/disks/host/blocks.h"

struct moving_disk {
    struct disk_move *move;
    struct handover_disk disk;
    struct disk_line streams;
    bool settled;              /* the end of its streams means nothing any more */
    uint64_t in_sync, to_copy; /* sectors */
    uint64_t was_bytes;        /* of DISK_DATA, one second ago */
    double limit;              /* KiB/s; 0: not limited yet */
    struct disk_op *op;        /* HANDOVER_OP_MIRROR, until this disk has answered it */
    char cut[HANDOVER_WHY];    /* why a stream has ended before that; "": none has */
    unsigned cut_turns;        /* since then */
};

/* All disks of one handover. */
struct disk_move {
    LIST_ENTRY(disk_move) link;
    struct daemon *d;
    struct vi_id handover, peer;
    bool source, cancelled;
    unsigned n;
    unsigned refs; /* open streams, questions to the agent, and functions that use it now */
    struct moving_disk line[HANDOVER_DISKS];
};

static struct disk_move *find_disk_move(const struct daemon *d, const struct vi_id *handover)
{
    struct disk_move *m;
    LIST_FOREACH (m, &d->streams->disk_moves, link)
        if (vi_id_equal(&m->handover, handover))
            return m;
    return NULL;
}

/* ---- the life of a move */

static void on_stream_done(void *arg, enum disk_way way, int err, const char *why);

static struct disk_move *move_new(struct daemon *d, const struct vi_id *handover,
                                  const struct vi_id *peer, const struct handover_guest *g,
                                  bool source)
{
    struct disk_move *m = calloc(1, sizeof *m);
    if (!m)
        return NULL;
    m->d = d;
    m->handover = *handover;
    m->peer = *peer;
    m->source = source;
    m->n = g->n_disks;
    m->refs = 1;
    for (unsigned i = 0; i < m->n; i++) {
        struct moving_disk *l = &m->line[i];
        uint8_t index = (uint8_t)i;
        l->move = m;
        l->disk = g->disks[i];
        l->streams = (struct disk_line){.d = d,
                                        .peer = *peer,
                                        .source = source,
                                        .hashes = l->disk.base,
                                        .bandwidth = (uint64_t)d->cfg.migration_bandwidth * 1024,
                                        .resumes = true,
                                        .pack = packing_for(d, g, &disk_blocks),
                                        .refs = &m->refs,
                                        .ended = on_stream_done,
                                        .arg = l};
        disk_line_init(&l->streams, handover, &index, 1);
    }
    LIST_INSERT_HEAD(&d->streams->disk_moves, m, link);
    return m;
}

static uint64_t bytes_of(const struct disk_move *m)
{
    uint64_t bytes = 0;
    for (unsigned i = 0; i < m->n; i++)
        for (enum disk_way way = DISK_DATA; way <= DISK_HASHES; way++)
            bytes += disk_line_bytes(&m->line[i].streams, way);
    return bytes;
}

static void mirrored(struct moving_disk *l, int err, const char *why)
{
    struct disk_op *op = l->op;
    l->op = NULL;
    if (op)
        disk_op_part(op, err, why);
}

static void release_disk_move(struct disk_move *m)
{
    struct transit *t;
    if (--m->refs > 0)
        return;
    t = handover_transit(m->d, &m->handover);
    if (t)
        t->disk_bytes += bytes_of(m);
    LIST_REMOVE(m, link);
    for (unsigned i = 0; i < m->n; i++) {
        disk_line_end(&m->line[i].streams);
        /* If its stream was never opened, the core still waits for the mirror's end. */
        mirrored(&m->line[i], VI_ECANCELED, "the copy was given up");
    }
    free(m);
}

/* ---- giving up */

static void end_line(struct moving_disk *l)
{
    disk_line_end(&l->streams);
    if (!l->streams.asked)
        mirrored(l, VI_ECANCELED, "the copy was given up");
}

static void end_move(struct disk_move *m)
{
    if (m->cancelled)
        return;
    m->cancelled = true;
    m->refs++;
    for (unsigned i = 0; i < m->n; i++)
        end_line(&m->line[i]);
    release_disk_move(m);
}

void handover_disk_end(struct daemon *d, const struct vi_id *handover)
{
    struct disk_move *m = find_disk_move(d, handover);
    if (m)
        end_move(m);
}

void handover_disk_drop_peer(struct daemon *d, const struct vi_id *peer)
{
    struct disk_move *m, *next;
    for (m = LIST_FIRST(&d->streams->disk_moves); m; m = next) {
        next = LIST_NEXT(m, link);
        if (vi_id_equal(&m->peer, peer))
            end_move(m);
    }
}

void disk_streams_close(struct daemon *d)
{
    struct disk_move *m, *next;
    for (m = LIST_FIRST(&d->streams->disk_moves); m; m = next) {
        next = LIST_NEXT(m, link);
        end_move(m);
    }
}

void disk_move_settle(struct daemon *d, const struct vi_id *handover)
{
    struct disk_move *m = find_disk_move(d, handover);
    for (unsigned i = 0; m && i < m->n; i++)
        m->line[i].settled = true;
}

/* Tells the core once that a disk's copy has failed. The core decides what follows, and ends the
 * other disks' streams with handover_disk_end(). */
static void broken(struct moving_disk *l, int stream_err, const char *what, const char *why)
{
    struct disk_move *m = l->move;
    struct handover_event ev = {.kind = HANDOVER_EV_CANCEL, .id = m->handover, .err = stream_err};
    char text[HANDOVER_WHY];
    if (l->settled || m->cancelled)
        return;
    l->settled = true;
    snprintf(text, sizeof text, "its disk %.40s: %s%.105s", l->disk.name, what, why);
    vi_log(VI_LOG_INFO, "disk", "%s", text);
    ev.why = text;
    (void)handovers_step(m->d->handovers, daemon_now(), &ev);
}

static void was_cut(struct moving_disk *l)
{
    broken(l, VI_EIO, "", l->cut);
}

/* An agent that refuses a damaged disk ends the streams, and its answer says more than they do. So
 * that answer is waited for, for two turns at most. */
static void on_stream_done(void *arg, enum disk_way way, int err, const char *why)
{
    struct moving_disk *l = arg;
    if (l->move->source && (err || way != DISK_HASHES)) {
        if (!l->cut[0])
            snprintf(l->cut, sizeof l->cut, "%s%s",
                     err ? "the stream was cut: " : "the copy has ended early", err ? why : "");
        if (!l->op || !l->streams.asked)
            was_cut(l);
    }
    release_disk_move(l->move);
}

/* ---- the source ---- */

static void on_mirrored(void *arg, int err, const char *detail)
{
    struct moving_disk *l = arg;
    struct disk_move *m = l->move;
    if (!err)
        l->in_sync = l->disk.sectors;
    if (l->cut[0] && err != VI_EREFUSED)
        was_cut(l);
    mirrored(l, err, detail);
    /* If one disk can't go, the guest and all of its disks stay. */
    if (err)
        end_move(m);
    release_disk_move(m);
}

static void on_progress(void *arg, uint64_t in_sync, uint64_t sectors, uint64_t to_copy)
{
    struct moving_disk *l = arg;
    l->to_copy = to_copy < sectors ? to_copy : sectors;
    l->in_sync = in_sync < sectors ? in_sync : sectors;
}

static void on_lost(void *arg, const struct disk_damage *damage)
{
    const struct moving_disk *l = arg;
    salvage_lost(l->move->d, &l->move->handover, l->disk.name, damage);
}

static void begin_copy(struct moving_disk *l)
{
    struct disk_move *m = l->move;
    struct disks *k = host_disks(m->d)->ops;
    int fd, hashes, err;
    if (!disk_line_take(&l->streams, &fd, &hashes))
        return;
    m->refs++;
    if (salvage_is_ordered(m->d, &m->handover))
        err = k->ops->salvage(k, &m->handover, &l->disk.id, fd, hashes, on_progress, on_lost,
                              on_mirrored, l);
    else
        err = k->ops->mirror(k, &m->handover, &l->disk.id, fd, hashes, on_progress, on_mirrored, l);
    if (err)
        on_mirrored(l, err, "disk management is not available on this host");
}

void disk_move_mirror(struct daemon *d, const struct handover_effect *fx, struct disk_op *op)
{
    struct disk_move *m =
        find_disk_move(d, &fx->id) ? NULL : move_new(d, &fx->id, &fx->peer, fx->guest, true);
    char why[HANDOVER_WHY];
    if (!m) {
        op->left++;
        disk_op_part(op, VI_ENOMEM, "out of memory");
        return;
    }
    op->left += m->n;
    for (unsigned i = 0; i < m->n; i++)
        m->line[i].op = op;
    for (unsigned i = 0; i < m->n && !m->cancelled; i++) {
        struct moving_disk *l = &m->line[i];
        int err = disk_line_dial(&l->streams, why, sizeof why);
        if (!err)
            continue;
        mirrored(l, err, why);
        end_move(m);
    }
    release_disk_move(m);
}

/* ---- the destination ---- */

static void on_served(void *arg, int err, const char *detail)
{
    struct moving_disk *l = arg;
    if (err)
        broken(l, 0, "", detail);
    l->settled = true;
    release_disk_move(l->move);
}

static bool serve(struct moving_disk *l)
{
    struct disk_move *m = l->move;
    struct disks *k = host_disks(m->d)->ops;
    char why[HANDOVER_WHY];
    int fd, hashes;
    if (disk_line_dial(&l->streams, why, sizeof why) ||
        !disk_line_take(&l->streams, &fd, &hashes)) {
        broken(l, 0, "its replies can't be sent: ", why);
        return false;
    }
    if (k->ops->serve(k, &m->handover, &l->disk.id, fd, hashes, on_served, l)) {
        broken(l, 0, "", "disk management is not available on this host");
        return false;
    }
    m->refs++;
    return true;
}

/* Lets in DISK_DATA, for a disk that this handover has made here. Returns the descriptor to write
 * it to, or -1. */
static int let_data_in(struct daemon *d, const struct vi_id *handover, const struct vi_id *peer,
                       unsigned i, bulk_done **done, void **done_arg)
{
    struct disk_move *m = find_disk_move(d, handover);
    struct handover_view v;
    int fd;
    if (!handover_find(d->handovers, handover, &v))
        return -1;
    if (!m)
        m = move_new(d, handover, peer, v.guest, false);
    else
        m->refs++;
    if (!m)
        return -1;
    fd = serve(&m->line[i]) ? disk_line_let_in(&m->line[i].streams, DISK_DATA, done, done_arg) : -1;
    if (fd < 0)
        end_line(&m->line[i]);
    else
        packing_let_in(d, v.guest, &m->line[i].disk, *done_arg);
    release_disk_move(m);
    return fd;
}

/* ---- incoming streams of either host ---- */

/* Returns the disk if this host is the source and waits for that stream, else NULL. */
static struct moving_disk *awaited(struct daemon *d, const struct vi_id *handover,
                                   const struct vi_id *peer, enum disk_way way, unsigned i)
{
    struct disk_move *m = find_disk_move(d, handover);
    struct moving_disk *l = m && i < m->n ? &m->line[i] : NULL;
    return l && disk_line_awaits(&l->streams, peer, way) ? l : NULL;
}

static bool data_expected(struct daemon *d, const struct vi_id *handover, const struct vi_id *peer,
                          unsigned i)
{
    struct disk_move *m = find_disk_move(d, handover);
    return host_disks(d)->ops && handover_expects_disk(d->handovers, handover, peer, i) &&
           (!m || (!m->source && !m->cancelled && i < m->n && !m->line[i].streams.asked &&
                   !m->line[i].settled));
}

bool handover_disk_expects(struct daemon *d, const struct vi_id *peer, const uint8_t *purpose,
                           size_t len)
{
    enum disk_way way = len == DISK_PURPOSE ? purpose[VI_ID_SIZE] : 0;
    struct vi_id handover;
    if (len != DISK_PURPOSE)
        return false;
    memcpy(handover.b, purpose, VI_ID_SIZE);
    if (way == DISK_DATA)
        return data_expected(d, &handover, peer, purpose[VI_ID_SIZE + 1]);
    return awaited(d, &handover, peer, way, purpose[VI_ID_SIZE + 1]);
}

int handover_disk_stream(struct daemon *d, const struct vi_id *peer, const uint8_t *purpose,
                         bulk_done **done, void **done_arg)
{
    enum disk_way way = purpose[VI_ID_SIZE];
    unsigned i = purpose[VI_ID_SIZE + 1];
    struct moving_disk *l;
    struct vi_id handover;
    int fd;
    memcpy(handover.b, purpose, VI_ID_SIZE);
    if (!handover_disk_expects(d, peer, purpose, DISK_PURPOSE))
        return -1;
    if (way == DISK_DATA)
        return let_data_in(d, &handover, peer, i, done, done_arg);
    l = awaited(d, &handover, peer, way, i);
    fd = disk_line_let_in(&l->streams, way, done, done_arg);
    if (fd >= 0)
        begin_copy(l);
    return fd;
}

/* ---- once a second ---- */

/* Sectors that were compared with an old copy. The hashes that have arrived say nothing about that:
 * they may be far ahead of the agent. */
static uint64_t compared(const struct moving_disk *l)
{
    uint64_t sectors = l->disk.base ? l->in_sync + l->to_copy : 0;
    return sectors < l->disk.sectors ? sectors : l->disk.sectors;
}

static void tell_progress(struct disk_move *m)
{
    struct handover_event ev = {.kind = HANDOVER_EV_PROGRESS, .id = m->handover};
    for (unsigned i = 0; i < m->n; i++) {
        ev.done += m->line[i].in_sync;
        ev.compared += compared(&m->line[i]);
    }
    (void)handovers_step(m->d->handovers, daemon_now(), &ev);
}

/* KiB/s that a stream should get. A new one, and one that uses 80 % of its limit, could use all of
 * the capacity; any other gets somewhat more than it uses. */
static double wanted_rate(const struct dial *dial, uint64_t *before, double had, double capacity)
{
    struct bulk_figures f;
    net_dial_figures(dial, &f);
    double used = (double)(f.sent - (*before < f.sent ? *before : f.sent)) / 1024;
    bool is_new = *before == 0;
    *before = f.sent;
    return is_new || used > 0.8 * had ? capacity : 1.5 * used + capacity / 32;
}

/* `migration-bandwidth` limits a migration as a whole, so a guest's memory and its disks share it.
 */
static void share_bandwidth(struct disk_move *m)
{
    struct transit *t = handover_transit(m->d, &m->handover);
    double capacity = (double)m->d->cfg.migration_bandwidth * 1024, want[1 + HANDOVER_DISKS],
           part[1 + HANDOVER_DISKS], shares[1 + HANDOVER_DISKS];
    struct dial *dials[1 + HANDOVER_DISKS];
    double *had[1 + HANDOVER_DISKS];
    uint64_t *before[1 + HANDOVER_DISKS];
    unsigned n = 0;
    if (t && t->dial) {
        dials[n] = t->dial;
        before[n] = &t->was_bytes;
        had[n++] = &t->limit;
    }
    for (unsigned i = 0; i < m->n; i++) {
        dials[n] = disk_line_data(&m->line[i].streams);
        if (!dials[n])
            continue;
        before[n] = &m->line[i].was_bytes;
        had[n++] = &m->line[i].limit;
    }
    for (unsigned i = 0; i < n; i++) {
        want[i] = wanted_rate(dials[i], before[i], *had[i], capacity);
        shares[i] = 1;
    }
    policy_divide(capacity, n, want, shares, part);
    for (unsigned i = 0; i < n; i++) {
        *had[i] = part[i];
        net_dial_limit(dials[i], (uint64_t)part[i] + 1);
    }
}

void handover_disks_turn(struct daemon *d, vi_time now)
{
    struct disk_move *m;
    if (now < d->streams->next_disks_turn)
        return;
    d->streams->next_disks_turn = now + VI_SEC;
    packing_tidy(d, false);
    LIST_FOREACH (m, &d->streams->disk_moves, link) {
        if (!m->source)
            continue;
        for (unsigned i = 0; i < m->n; i++)
            if (m->line[i].cut[0] && m->line[i].cut_turns++)
                was_cut(&m->line[i]);
        tell_progress(m);
        if (d->cfg.migration_bandwidth)
            share_bandwidth(m);
    }
}

void handover_disk_figures(const struct daemon *d, const struct vi_id *handover,
                           struct disk_figures *f)
{
    const struct disk_move *m = find_disk_move(d, handover);
    const struct transit *t = handover_transit((struct daemon *)d, handover);
    memset(f, 0, sizeof *f);
    f->bytes = t ? t->disk_bytes : 0;
    f->in_sync = t && !m ? t->standby_in_sync : 0;
    f->copying = f->in_sync > 0;
    if (!m)
        return;
    f->copying = true;
    f->bytes += bytes_of(m);
    for (unsigned i = 0; i < m->n; i++)
        f->in_sync += m->line[i].in_sync;
}

unsigned handover_disk_streams(const struct daemon *d)
{
    static struct handover_view v;
    unsigned n = 0, pos = 0;
    while (handover_next(d->handovers, &pos, &v))
        if (!v.over)
            n += v.role == HANDOVER_SOURCE ? 2 * v.guest->n_disks : 1 + v.guest->n_disks;
    return n;
}
