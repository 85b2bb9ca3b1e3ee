/* The source's end of one guest's round.
 *
 * It describes the guest as a backup does, and opens the stream when the receiver asks for the
 * disks. Once both directions are open, it freezes the guest and has the agent send them. It ends
 * when the receiver falls silent, or when another job needs disks that the agent still has.
 *
 * An offer that is over stays for a while, to answer the receiver's last questions. */
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "peer/base/fail.h"
#include "peer/base/fields.h"
#include "peer/base/file.h"
#include "peer/base/text.h"
#include "peer/daemon/core/rpc_takes.h"
#include "peer/daemon/host/quiesce.h"
#include "peer/daemon/replicas/internal.h"

#define FILE_METHOD "guest.file"

#define OFFERS_MAX 64
/* One receiver can't take all places, and the agent keeps some for backups and restores. */
#define ACTIVE_MAX (POINT_ROUNDS_MAX + 2)
_Static_assert(ACTIVE_MAX < DISK_SETS_MAX, "a restore finds a place");
/* The job that has ended a round asks again when the agent has let the disks go. */
#define WAY_STAYS_FREE (5 * VI_SEC)
#define GAVE_WAY       "its round has given way to another job"

enum phase { DESCRIBES, IS_READY, CONNECTS, FREEZES, SENDS, IS_OVER };

struct replica_offer {
    LIST_ENTRY(replica_offer) link;
    struct daemon *d;
    struct replica_question q; /* the first one, with the latest bandwidth */
    enum phase phase;
    vi_time heard;
    vi_time yields_until; /* no further round of its guest begins */
    unsigned refs;        /* callbacks and streams */
    bool has_disks;       /* so it is a job */
    struct disk_line line;
    int fd; /* for the agent, until that gets it; -1: none */
    struct quiesce *frozen, *thawing;
    bool is_taken;
    enum consistency consistency;
    bool freeze_failed;
    int err;
    char why[REPLICA_WHY];

    struct point_description description;
    struct manifest m;
    uint8_t described[POINT_DESCRIPTION_MAX];
    size_t len;
};

static void let_go(struct replica_offer *o)
{
    if (o->frozen)
        quiesce_end(o->frozen, NULL, NULL);
    file_close(o->fd);
    o->frozen = NULL;
    o->fd = -1;
    disk_line_end(&o->line);
}

__attribute__((format(printf, 3, 4))) static bool give_up(struct replica_offer *o, int err,
                                                          const char *fmt, ...)
{
    if (o->phase == IS_OVER)
        return false;

    o->err = err;
    VI_FORMAT_ARGUMENTS(o->why, sizeof o->why, fmt);

    readers_round_ended(o->d, &o->line.peer, &o->q, o->why);
    o->has_disks &= o->phase == SENDS; /* until the agent has answered */
    o->phase = IS_OVER;
    let_go(o);
    return false;
}

static bool has_just_given_way(const struct replica_offer *next)
{
    const struct replica_offer *o;

    LIST_FOREACH (o, &next->d->replicas->offers, link)
        if (daemon_now() < o->yields_until && vi_id_equal(&o->q.guest, &next->q.guest))
            return true;
    return false;
}

/* Whatever job is in its way, the receiver tries again. */
static bool may_go_on(struct replica_offer *o)
{
    char why[JOB_WHY];

    if (!source_find_guest(o->d, &o->q.env, &o->q.guest, &o->description.guest))
        return give_up(o, VI_EAGAIN, "it has left %s", o->d->me.name);
    if (has_just_given_way(o))
        return give_up(o, VI_EAGAIN, GAVE_WAY);
    return !host_job_admit(o->d, job_for_guest(JOB_REPLICATE, &o->q.guest), why, sizeof why) ||
           give_up(o, VI_EAGAIN, "%s", why);
}

/* ---- describing ---- */

static const struct rpc_entry manifest_method = {"guest.backup", backup_describe_for_round,
                                                 RPC_OPERATE | RPC_GUESTS, TAKES(NEEDED("guest"))};

static void call_method(struct replica_offer *o, const struct rpc_entry *method, rpc_done *done)
{
    const struct packed_params p = PACKED(P_UUID("guest", &o->q.guest));
    o->refs++;
    rpc_run(method, o->d, p.bytes, p.len, done, o);
}

static void read_field(const void *result, size_t len, const char *key, char *out, size_t cap)
{
    struct vi_reader map;

    vi_reader_init(&map, result, len);
    vi_field_text(map, key, out, cap);
}

/* A guest needn't have a file. */
static void on_file(void *offer, int err, const void *result, size_t len)
{
    struct replica_offer *o = offer;

    o->refs--;
    if (o->phase != DESCRIBES)
        return;

    if (!err)
        read_field(result, len, "text", o->description.file, sizeof o->description.file);
    o->len = codec_encode_fitting(&point_description_codec, &o->description, o->described,
                                  sizeof o->described);
    o->phase = IS_READY;
}

static hv_done on_rebound;

/* No snapshot sees the writes of a guest that uses its volume directly. */
static void give_devices(struct replica_offer *o)
{
    for (unsigned i = 0; i < o->m.disks.n && host_guest(o->d, &o->q.guest); i++) {
        const struct disk_info *k = host_disk(o->d, &o->m.disks.disk[i].id);
        if (!k || !k->direct)
            continue;

        o->refs++;
        if (host_disk_rebind(o->d, &k->record.id, on_rebound, o))
            on_rebound(o, VI_EIO, "its host's root process can't be reached");
        return;
    }
    call_method(o, rpc_find(o->d->replicas->methods, FILE_METHOD), on_file);
}

static void on_rebound(void *offer, int err, const char *detail)
{
    struct replica_offer *o = offer;

    o->refs--;
    if (err)
        give_up(o, err, "%s", detail);
    if (o->phase == DESCRIBES)
        give_devices(o);
}

static void on_manifest(void *offer, int err, const void *result, size_t len)
{
    struct replica_offer *o = offer;
    char *text = o->description.manifest;
    bool has_left = err == VI_ENOTFOUND;

    o->refs--;
    if (err)
        give_up(o, has_left ? VI_EAGAIN : err, "%.*s", (int)len, (const char *)result);
    if (o->phase != DESCRIBES)
        return;

    read_field(result, len, "manifest", text, sizeof o->description.manifest);
    if (manifest_decode(&o->m, text, strlen(text)))
        give_up(o, VI_EIO, "%s can't describe it", o->d->me.name);
    else
        give_devices(o);
}

/* ---- sending ---- */

static void on_thawed(void *offer, enum consistency is)
{
    struct replica_offer *o = offer;

    o->refs--;
    o->consistency = is;
    o->freeze_failed = quiesce_failure(o->thawing)[0];
    o->is_taken = true;
}

static void on_stage(void *offer, uint64_t stage, uint64_t stages, uint64_t unused)
{
    struct replica_offer *o = offer;
    (void)stages, (void)unused;

    if (stage == POINT_PREPARES)
        return;

    daemon_fault(o->d, "replica.taken");
    o->has_disks = stage != POINT_DETACHED;
    if (o->frozen) {
        o->refs++;
        o->thawing = o->frozen;
        quiesce_end(o->frozen, on_thawed, o);
        o->frozen = NULL;
    }
}

static void on_sent(void *offer, int err, const char *detail)
{
    struct replica_offer *o = offer;

    o->refs--;
    o->has_disks = false;
    if (err)
        give_up(o, err, "%s: %s", o->d->me.name, detail[0] ? detail : vi_strerror(err));
    else
        readers_round_ended(o->d, &o->line.peer, &o->q, NULL);
    o->phase = IS_OVER;
    o->d->replicas->have_disks_changed = true;
}

static bool has_described_disks(const struct replica_offer *o)
{
    struct hv_disk disks[HV_DISKS_MAX];
    struct found_guest g;

    if (!host_find_by_id(o->d, &o->q.guest, &g))
        return false;

    for (unsigned i = found_disks(&g, disks); i-- > 0;)
        if (disks[i].kind == HV_DISK_MOVABLE && !backup_uses_disk(&o->m.guest, &disks[i].id))
            return false;

    /* A disk that was detached meanwhile may be another environment's by now. */
    for (unsigned i = 0; i < o->m.disks.n; i++)
        if (!host_find_by_disk(o->d, &o->m.disks.disk[i].id, &g) ||
            !vi_id_equal(&g.uuid, &o->q.guest))
            return false;
    return true;
}

static void begin_sending(void *offer)
{
    struct replica_offer *o = offer;
    const struct point_order order = {.verb = POINT_SEND, .receiver = o->line.peer};
    struct disks *agent = host_disks(o->d)->ops;
    int fd = o->fd;

    if (!has_described_disks(o) || host_has_job(o->d, &o->q.guest, JOB_BIT(JOB_MIGRATE))) {
        give_up(o, VI_EAGAIN, "it has begun to migrate, or its disks have just changed");
        return;
    }

    o->fd = -1;
    o->phase = SENDS;
    o->refs++;
    if (agent->ops->point(agent, &order, &o->m.disks, fd, on_stage, on_sent, o))
        on_sent(o, VI_EIO, "its root process can't be reached");
}

/* One guest at a time: the store takes their snapshots one after another, while they wait. */
static bool is_any_frozen(const struct daemon *d)
{
    const struct replica_offer *o;

    LIST_FOREACH (o, &d->replicas->offers, link)
        if (o->frozen)
            return true;
    return false;
}

static void freeze(struct replica_offer *o)
{
    if (is_any_frozen(o->d) || !may_go_on(o))
        return;

    o->phase = FREEZES;
    o->has_disks = true;
    if (!(o->frozen = quiesce_begin(o->d, &o->q.guest, begin_sending, o)))
        give_up(o, VI_ENOMEM, "%s is out of memory", o->d->me.name);
}

/* The line keeps a descriptor, by which it can end the round. */
static void connect_here(struct replica_offer *o)
{
    int pair[2];

    if (bulk_pair(pair)) {
        give_up(o, VI_EIO, "%s can't open another stream", o->d->me.name);
        return;
    }
    o->fd = pair[0];
    o->line.fd = fcntl(o->fd, F_DUPFD_CLOEXEC, 0);
    round_connect(o->d, &o->q.round, pair[1]);
}

static void connect_to_receiver(struct replica_offer *o)
{
    char why[REPLICA_WHY];

    o->phase = CONNECTS;
    if (vi_id_equal(&o->line.peer, &o->d->me.id))
        connect_here(o);
    else if (replica_line_dial(&o->line, why, sizeof why))
        give_up(o, VI_EIO, "%s", why);
}

/* ---- the receiver's questions ---- */

static struct replica_offer *find(const struct daemon *d, const struct vi_id *from,
                                  const struct vi_id *round)
{
    struct replica_offer *o;

    LIST_FOREACH (o, &d->replicas->offers, link)
        if (vi_id_equal(&o->line.peer, from) && vi_id_equal(&o->q.round, round))
            break;
    return o;
}

static void offer_free(struct replica_offer *o)
{
    LIST_REMOVE(o, link);
    free(o);
}

/* A receiver that has restarted doesn't end its former round of the guest. */
static bool make_place(struct daemon *d, const struct vi_id *from, const struct vi_id *guest)
{
    struct replica_offer *o, *oldest = NULL;
    unsigned all = 0, active = 0, its = 0;

    LIST_FOREACH (o, &d->replicas->offers, link) {
        bool is_its = vi_id_equal(&o->line.peer, from);

        if (is_its && vi_id_equal(&o->q.guest, guest))
            give_up(o, VI_ECANCELED, "another round has begun");
        if (o->phase == IS_OVER && !o->refs)
            oldest = o;
        all++;
        active += o->phase != IS_OVER;
        its += o->phase != IS_OVER && is_its;
    }

    if (all == OFFERS_MAX && oldest) {
        let_go(oldest);
        offer_free(oldest);
        all--;
    }
    return all < OFFERS_MAX && active < ACTIVE_MAX && its < POINT_ROUNDS_MAX;
}

static struct replica_offer *begin(struct daemon *d, const struct vi_id *from,
                                   const struct replica_question *q)
{
    struct replica_offer *o = make_place(d, from, &q->guest) ? calloc(1, sizeof *o) : NULL;

    if (!o)
        return NULL;

    o->d = d;
    o->q = *q;
    o->fd = -1;
    replica_line_init(&o->line, d, from, &q->round, &o->refs);
    o->line.source = true;
    LIST_INSERT_HEAD(&d->replicas->offers, o, link);
    if (may_go_on(o)) {
        source_note_receiver(d, from, q);
        call_method(o, &manifest_method, on_manifest);
    }
    return o;
}

int offer_answer(struct daemon *d, const struct vi_id *from, const struct replica_question *q,
                 struct replica_answer *a)
{
    struct replica_offer *o = find(d, from, &q->round);
    bool is_first = !o && q->verb == REPLICA_DESCRIBE && !q->offset;

    if (is_first && !(o = begin(d, from, q)))
        return vi_fail(VI_EAGAIN, a->why, sizeof a->why, "%s is busy with other rounds",
                       d->me.name);
    if (!o || !vi_id_equal(&o->q.env, &q->env))
        return vi_fail(VI_EAGAIN, a->why, sizeof a->why,
                       "%s has given the round up, or has restarted Violin", d->me.name);

    o->heard = daemon_now();
    o->q.bandwidth = q->bandwidth;
    if (q->verb == REPLICA_END)
        give_up(o, VI_ECANCELED, "the receiver has ended the round");
    if (q->verb == REPLICA_SEND && o->phase == IS_READY)
        connect_to_receiver(o);
    if (q->verb == REPLICA_DESCRIBE && o->phase == IS_READY && q->offset <= o->len) {
        a->total = (uint32_t)o->len;
        a->n = (unsigned)MIN(o->len - q->offset, REPLICA_PIECE);
        memcpy(a->piece, o->described + q->offset, a->n);
    }

    a->is_taken = o->is_taken;
    a->consistency = o->consistency;
    a->freeze_failed = o->freeze_failed;
    memcpy(a->why, o->why, sizeof a->why);
    return o->err;
}

void offers_withdraw(struct daemon *d, const struct vi_id *from, const struct vi_id *env)
{
    struct replica_offer *o;

    LIST_FOREACH (o, &d->replicas->offers, link)
        if (vi_id_equal(&o->line.peer, from) && vi_id_equal(&o->q.env, env))
            give_up(o, VI_ECANCELED, "the replication has ended");
}

bool offers_are_sending(const struct daemon *d, const struct vi_id *receiver,
                        const struct vi_id *guest)
{
    const struct replica_offer *o;

    LIST_FOREACH (o, &d->replicas->offers, link)
        if (o->phase == SENDS && vi_id_equal(&o->line.peer, receiver) &&
            vi_id_equal(&o->q.guest, guest))
            return true;
    return false;
}

struct disk_line *offer_awaiting(struct daemon *d, const struct vi_id *from, const struct vi_id *id)
{
    struct replica_offer *o = find(d, from, id);

    return o && disk_line_awaits(&o->line, from, DISK_REPLIES) ? &o->line : NULL;
}

bool replicas_offer_image(const struct daemon *d, const struct vi_id *to,
                          const uint8_t hash[HV_HASH_SIZE])
{
    const struct replica_offer *o;

    LIST_FOREACH (o, &d->replicas->offers, link)
        if (o->phase == IS_READY && vi_id_equal(&o->line.peer, to) &&
            manifest_has_image(&o->m, hash))
            return true;
    return false;
}

/* ---- as a job ---- */

static void give_way(struct daemon *d, const struct vi_id *guest)
{
    struct replica_offer *o;

    LIST_FOREACH (o, &d->replicas->offers, link)
        if (o->has_disks && vi_id_equal(&o->q.guest, guest)) {
            give_up(o, VI_EAGAIN, GAVE_WAY);
            o->yields_until = daemon_now() + WAY_STAYS_FREE;
        }
}

void replicas_report_jobs(const struct daemon *d, const struct guest_job *about,
                          struct job_search *search)
{
    const struct replica_offer *o;
    (void)about;

    LIST_FOREACH (o, &d->replicas->offers, link) {
        if (!o->has_disks)
            continue;

        struct host_job job = {{JOB_REPLICATE, o->q.guest, .n_disks = o->m.disks.n}, give_way};
        for (unsigned i = 0; i < job.is.n_disks; i++)
            job.is.disks[i] = o->m.disks.disk[i].id;
        host_job_report(search, &job);
    }
}

/* ---- the turn ---- */

/* All rounds of this host share its `migration-bandwidth`. */
static void share_bandwidth(struct daemon *d)
{
    struct replica_offer *o;
    unsigned n = 0;

    LIST_FOREACH (o, &d->replicas->offers, link)
        n += disk_line_data(&o->line) != NULL;

    uint64_t own = (uint64_t)d->cfg.migration_bandwidth * 1024 / MAX(n, 1);
    LIST_FOREACH (o, &d->replicas->offers, link) {
        uint64_t asked = o->q.bandwidth, limit = own && asked ? MIN(own, asked) : MAX(own, asked);

        if (disk_line_data(&o->line) && limit != o->line.bandwidth)
            net_dial_limit(disk_line_data(&o->line), limit);
        o->line.bandwidth = limit;
    }
}

static void go_on(struct replica_offer *o)
{
    int unused;

    if (o->phase == CONNECTS && (o->fd >= 0 || disk_line_take(&o->line, &o->fd, &unused)))
        freeze(o);
    else if (o->phase == CONNECTS && !disk_line_data(&o->line) && may_go_on(o))
        give_up(o, VI_EIO, "%s can't open a stream to the receiver: see `violin doctor` there",
                o->d->me.name);
    else if (o->phase == FREEZES && host_has_job(o->d, &o->q.guest, JOB_BIT(JOB_MIGRATE)))
        give_way(o->d, &o->q.guest);
}

void offers_turn(struct daemon *d, vi_time now)
{
    struct replica_offer *next;

    for (struct replica_offer *o = LIST_FIRST(&d->replicas->offers); o; o = next) {
        next = LIST_NEXT(o, link);
        go_on(o);
        if (now - o->heard <= ROUND_SILENCE)
            continue;

        give_up(o, VI_ETIMEDOUT, "the receiver has fallen silent");
        let_go(o);
        if (!o->refs)
            offer_free(o);
    }
    share_bandwidth(d);
}

void offers_close(struct daemon *d)
{
    struct replica_offer *o;

    LIST_FOREACH (o, &d->replicas->offers, link) {
        give_up(o, VI_ECANCELED, "%s is stopping", d->me.name);
        let_go(o);
    }
}

void offers_free(struct daemon *d)
{
    struct replica_offer *next;

    for (struct replica_offer *o = LIST_FIRST(&d->replicas->offers); o; o = next) {
        next = LIST_NEXT(o, link);
        offer_free(o);
    }
}
