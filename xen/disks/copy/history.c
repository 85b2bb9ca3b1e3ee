/* The source's side of a copy between pools. See history.h.
 *
 * Each stage brings the other copy from `base` to a snapshot, which is the next base. The last one
 * leads to the disk itself. The first also covers what has changed at the other host. */
#include "xen/disks/copy/history.h"

#include <sodium.h>
#include <stdlib.h>
#include <sys/param.h>
#include <sys/socket.h>
#include <unistd.h>

#include "peer/base/fail.h"
#include "peer/base/file.h"
#include "peer/base/log.h"
#include "xen/disks/internal.h"
#include "xen/disks/kernel/pool.h"

#define RANGES_FIRST 4 /* that are asked for in one round trip */
#define RANGES_MOST  4096
#define REST_PART    20 /* of the progress is left to the disk itself */

struct history {
    struct disk_source from;
    struct sender *sender;
    int hashes;

    struct disk_snap all[HISTORY_MOST];
    uint32_t is_there[HISTORY_MOST];
    unsigned n;
    struct history_pin base;
    bool knows_theirs; /* the other host has told its changes */

    /* The stage under way. The sender may store answers here for as long as it lives. */
    struct disk_source stage;
    struct disk_damage damage;
    struct copier *reader, *marked;
    uint32_t answer, ranges[RANGES_MOST][2];

    /* The sectors that the progress lacks at the stage's beginning, and at its end. */
    uint64_t lacks, will_lack;
};

/* The progress must grow through all stages, or the copy is given up. So each has a share of it. */
static void told(void *history, uint64_t in_sync, uint64_t to_copy)
{
    const struct history *h = history;
    double left = (double)MIN(h->stage.sectors - in_sync, to_copy) / (double)MAX(to_copy, 1);
    uint64_t lacks = h->will_lack + (uint64_t)(left * (double)(h->lacks - h->will_lack));
    char unwanted[DISK_BLOCK];

    while (h->hashes >= 0 && recv(h->hashes, unwanted, sizeof unwanted, MSG_DONTWAIT) > 0)
        ;
    if (h->from.told)
        h->from.told(h->from.arg, h->from.sectors - lacks, h->from.sectors);
}

/* LVM and thin_delta may take a while, and copy nothing. */
static void count_step(struct history *h)
{
    h->lacks -= h->lacks > h->will_lack;
    told(h, 0, 1);
}

struct history *history_new(struct disk_source *from, struct sender *sender, int hashes)
{
    struct history *h = calloc(1, sizeof *h);

    if (!h)
        return NULL;
    h->from = h->stage = *from;
    h->sender = sender;
    h->hashes = hashes;
    h->base.fd = -1;
    h->lacks = from->sectors;
    from->told = told;
    from->arg = h;
    return h;
}

static void unpin(struct history_pin *pin)
{
    file_close_once(&pin->fd);
}

void history_free(struct history *h)
{
    if (!h)
        return;
    unpin(&h->base);
    copier_free(h->reader);
    free(h);
}

/* ---- questions */

static void queue(struct history *h, enum history_question what, const struct disk_snap *snap,
                  uint64_t number, uint32_t *answer)
{
    struct disk_request q = {.command = DISK_HISTORY, .flags = (uint16_t)what, .token = number};
    char record[SNAP_TEXT] = "";
    int length = snap ? snap_encode(snap, record) : 0;

    q.length = (uint32_t)length;
    if (length < 0 || !sender_queue(h->sender, q, record, answer))
        sender_fail(h->sender, "the record of a snapshot can't be sent");
}

/* Also false if the sender has failed. */
static bool ask(struct history *h, enum history_question what, const struct disk_snap *snap,
                uint64_t number)
{
    queue(h, what, snap, number, &h->answer);
    bool yes = !sender_drain(h->sender) && h->answer;
    count_step(h);
    return yes;
}

/* ---- what a stage sends */

/* A snapshot from before the disk has grown goes on with zeros. */
static void mark(void *history, struct disk_range r)
{
    const uint64_t most = DISK_ZEROS_MAX / DISK_SECTOR;
    struct history *h = history;
    uint64_t end = MIN(r.first + r.sectors, h->from.sectors), inside = MIN(end, h->stage.sectors);

    if (r.first < inside)
        copier_wrote(h->marked, r.first * DISK_SECTOR, (inside - r.first) * DISK_SECTOR);
    for (uint64_t at = MAX(r.first, inside); at < end; at += most) {
        if (sender_room(h->sender, SENDER_COPIER) ||
            sender_write(h->sender, SENDER_COPIER, at * DISK_SECTOR, NULL,
                         MIN(end - at, most) * DISK_SECTOR))
            return;
        count_step(h);
    }
}

/* Returns whether the other host has any changes. Its ranges must rise, so they come to an end. */
static bool mark_theirs(struct history *h)
{
    uint64_t end = 0;

    h->knows_theirs = true;
    queue(h, HISTORY_CHANGES, h->base.fd < 0 ? NULL : &h->base.snap, 0, &h->answer);
    for (unsigned n = RANGES_FIRST;; n = MIN(n * 4, RANGES_MOST)) {
        for (unsigned i = 0; i < n; i++) {
            queue(h, HISTORY_LENGTH, NULL, 0, &h->ranges[i][1]);
            queue(h, HISTORY_FIRST, NULL, 0, &h->ranges[i][0]);
        }
        if (sender_drain(h->sender))
            return false;
        count_step(h);

        for (unsigned i = 0; i < n; i++) {
            const struct disk_range r = {(uint64_t)h->ranges[i][0] * DISK_REGION,
                                         (uint64_t)h->ranges[i][1] * DISK_REGION};
            if (!r.sectors)
                return end > 0;
            if (r.first < end || r.first >= h->from.sectors) {
                sender_fail(h->sender, "the disk's stream has an invalid reply");
                return false;
            }
            end = r.first + r.sectors;
            mark(h, r);
        }
    }
}

/* What has changed at both hosts was probably mirrored, so all of it is worth comparing. So is a
 * disk whose changes aren't known: what is written again is no longer shared with the base. */
static int begin_stage(struct history *h, const struct history_pin *to, struct copier *copier,
                       struct relay *relay, char *why, size_t cap)
{
    h->marked = copier;
    bool both = !h->knows_theirs && mark_theirs(h);
    if (sender_error(h->sender, why, cap))
        return VI_EIO;

    bool known = h->from.history->changes(h->from.arg, &h->base, to, mark, h);
    count_step(h);

    bool mostly_equal = both || (!known && h->base.fd >= 0);
    return mostly_equal ? copier_resume(copier, h->sender, relay, why, cap)
                        : copier_begin(copier, h->sender, relay, DISK_MARKED_DIFFERS, why, cap);
}

/* Violin's own snapshot must not keep the pool's last space from the guests. */
static int step(struct history *h, const struct history_pin *to, enum disk_copy_state *state,
                char *why, size_t cap)
{
    if (!to->snap.name[0] && pool_is_exhausted(to->path, to->fd))
        return vi_fail(VI_EFULL, why, cap,
                       "`disk-pool` is nearly full, so its snapshot gives way: try again");
    return copier_step(h->reader, state, why, cap);
}

static int copy_stage(struct history *h, const struct history_pin *to, char *why, size_t cap)
{
    enum disk_copy_state state = DISK_COPY_BUSY;

    copier_free(h->reader);
    h->stage = (struct disk_source){
        .device = h->from.device,
        .below = to->path,
        .sectors = to->snap.sectors,
        .damage = to->snap.name[0] || snap_is_base(&to->snap) ? &h->damage : h->from.damage,
        .told = told,
        .arg = h};
    if (!(h->reader = copier_new(&h->stage))) {
        close(to->fd);
        return vi_fail(VI_ENOMEM, why, cap, "out of memory");
    }

    int err = copier_open(h->reader, why, cap);
    if (!err)
        err = begin_stage(h, to, h->reader, NULL, why, cap);
    unpin(&h->base);
    while (!err && state != DISK_COPY_WHOLE)
        err = step(h, to, &state, why, cap);
    copier_close(h->reader);

    h->base = *to;
    h->lacks = h->will_lack;
    h->will_lack = 0;
    return err;
}

/* ---- the stages */

static int find_base(struct history *h, char *why, size_t cap)
{
    h->n = h->from.history->list(h->from.arg, h->all);
    for (unsigned i = 0; i < h->n; i++)
        queue(h, HISTORY_HAS, &h->all[i], 0, &h->is_there[i]);
    if (sender_drain(h->sender))
        return sender_error(h->sender, why, cap);

    for (unsigned i = h->n; i-- > 0 && h->base.fd < 0;) {
        h->base.snap = h->all[i];
        if (h->is_there[i] && h->from.history->confirm(h->from.arg, &h->all[i]))
            (void)h->from.history->pin(h->from.arg, &h->base, why, cap);
    }
    return 0;
}

static int cannot_migrate(struct history *h, const struct disk_snap *snap, const char *problem,
                          char *why, size_t cap)
{
    if (sender_error(h->sender, why, cap))
        return VI_EIO;
    return vi_fail(VI_EREFUSED, why, cap, "snapshot %s %s: remove it%s", snap->name, problem,
                   h->from.standby ? "" : ", or use `--drop-snapshots`");
}

/* A guest is protected even if its standby can't have a snapshot. */
static int leave_out(struct history *h, const struct disk_snap *snap, const char *problem,
                     char *why, size_t cap)
{
    if (!h->from.standby)
        return cannot_migrate(h, snap, problem, why, cap);

    vi_log(VI_LOG_WARN, "disk", "the standby doesn't get the snapshot %s: it %s", snap->name,
           problem);
    return sender_error(h->sender, why, cap);
}

/* left: how many are still to be sent, with this one. */
static int send_named(struct history *h, const struct disk_snap *snap, unsigned left, char *why,
                      size_t cap)
{
    struct history_pin to = {.snap = *snap};

    if (snap->sectors > h->from.sectors || !ask(h, HISTORY_FITS, NULL, left))
        return leave_out(h, snap, "has no space there", why, cap);
    if (h->from.history->pin(h->from.arg, &to, why, cap))
        return leave_out(h, snap, "is missing or damaged", why, cap);

    h->will_lack = h->lacks - h->lacks / (left + 1);
    if (copy_stage(h, &to, why, cap)) {
        /* Half of it is no base for a further stage, so even a standby's copy must begin again. */
        if (history_met_failure(h))
            h->from.history->note_unreadable(h->from.arg, snap);
        return cannot_migrate(h, snap, "can't be read", why, cap);
    }

    /* A third host may still have it as it was taken, so the two must not pass for equal. */
    bool doubtful = !h->from.history->confirm(h->from.arg, snap);
    return ask(h, HISTORY_TAKE, snap, doubtful)
               ? 0
               : leave_out(h, snap, "can't be made there", why, cap);
}

/* Without it, a replica's next round compares all data. That is no reason to keep the guest here.
 */
static int send_base(struct history *h, const struct disk_snap *snap, char *why, size_t cap)
{
    const struct history_store *store = h->from.history;
    struct history_pin to = {.snap = *snap};

    if (snap->sectors > h->from.sectors || !store->confirm(h->from.arg, snap) ||
        !ask(h, HISTORY_FITS, NULL, 1) || store->pin(h->from.arg, &to, why, cap))
        return sender_error(h->sender, why, cap);

    h->will_lack = h->lacks / 2;
    int err = copy_stage(h, &to, why, cap);
    if (err)
        return err;

    (void)ask(h, HISTORY_TAKE, snap, !store->confirm(h->from.arg, snap));
    return sender_error(h->sender, why, cap);
}

static void drop_superseded(struct history *h)
{
    for (unsigned i = 0; i < h->n; i++)
        if (h->is_there[i] && !h->all[i].name[0] && !snap_is_base(&h->all[i])) {
            (void)ask(h, HISTORY_DROP, &h->all[i], 0);
            h->from.history->drop(h->from.arg, &h->all[i].id);
        }
}

/* Without space for it at either host, the former common snapshot stays. */
static int send_next_common(struct history *h, char *why, size_t cap)
{
    const struct history_store *store = h->from.history;
    struct history_pin to = {0};

    randombytes_buf(&to.snap.id, sizeof to.snap.id);
    if (!ask(h, HISTORY_FITS, NULL, 0) || !store->take(h->from.arg, &to.snap, false) ||
        store->pin(h->from.arg, &to, why, cap))
        return sender_error(h->sender, why, cap);

    h->will_lack = h->lacks / REST_PART;
    int err = copy_stage(h, &to, why, cap);
    if (err) {
        unpin(&h->base);
        store->drop(h->from.arg, &to.snap.id);
        return err;
    }
    if (ask(h, HISTORY_TAKE, &to.snap, 0))
        drop_superseded(h);
    return sender_drain(h->sender) ? sender_error(h->sender, why, cap) : 0;
}

static bool is_lacking(const struct history *h, unsigned i)
{
    return h->all[i].name[0] && !h->is_there[i] &&
           sender_knows(h->sender, DISK_WANTS_SNAPSHOTS | DISK_KEEPS_SNAPSHOTS);
}

static bool is_lacking_base(const struct history *h, unsigned i)
{
    return snap_is_base(&h->all[i]) && !h->is_there[i] && !h->from.standby && !h->from.salvage;
}

/* A salvage sends zeros for what it can't read, so no snapshot would be equal at both hosts. */
int history_send(struct history *h, char *why, size_t cap)
{
    unsigned left = 0;
    int err = find_base(h, why, cap);

    for (unsigned i = 0; !err && i < h->n; i++)
        left += is_lacking(h, i);
    for (unsigned i = 0; !err && i < h->n; i++)
        if (is_lacking(h, i))
            err = send_named(h, &h->all[i], left--, why, cap);
        else if (is_lacking_base(h, i))
            err = send_base(h, &h->all[i], why, cap);
    return err || h->from.salvage ? err : send_next_common(h, why, cap);
}

bool history_met_failure(const struct history *h)
{
    return h->damage.n > 0;
}

int history_begin_rest(struct history *h, struct copier *copier, struct relay *relay, char *why,
                       size_t cap)
{
    h->stage.sectors = h->from.sectors;
    int err = begin_stage(h, NULL, copier, relay, why, cap);
    unpin(&h->base);
    return err;
}
