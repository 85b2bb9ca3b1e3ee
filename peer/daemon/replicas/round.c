/* The receiver's end of one guest's round.
 *
 * It fetches the description and the images, stores the description, and has the source send the
 * disks to the agent. Meanwhile it asks the source each second how that goes. In the end the
 * agent's list says whether there is a point.
 *
 * Callbacks only note what has happened. The turn takes the next step, and frees the round. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "peer/base/text.h"
#include "peer/daemon/apart/apart.h"
#include "peer/daemon/replicas/internal.h"

#define ASK_SOON     (50 * VI_MSEC)
#define ASK_EVERY    VI_SEC
#define PREPARE_MOST (2 * VI_MIN)  /* for the description and the stream */
#define CONFIRM_MOST (10 * VI_SEC) /* for the source's last word */

#define OVER_QUOTA                                                                                 \
    "the points would exceed their quota of %llu MiB, of which their images take %llu MiB: raise " \
    "`--quota`, or keep fewer points"

enum phase { DESCRIBES, FETCHES, CONNECTS, RECEIVES, CONFIRMS, ENDS, LISTS, IS_OVER };

struct replica_round {
    LIST_ENTRY(replica_round) link;
    struct daemon *d;
    struct replica *replica;   /* NULL once it is over */
    struct replica_question q; /* its `round` is the point's id */
    enum phase phase;
    vi_time phase_began, heard, ask_at;
    unsigned refs; /* calls and streams */
    bool asks, agent_works, is_taken;
    bool lacked_replies; /* their stream had failed when the source was last asked */
    struct disk_line line;
    uint64_t done, to_do; /* sectors */

    enum round_outcome outcome; /* if it makes no point */
    char why[REPLICA_WHY];
    bool reason_is_final;

    uint8_t described[POINT_DESCRIPTION_MAX];
    struct point_row row;
    struct manifest m;
};

static void enter(struct replica_round *r, enum phase phase)
{
    r->phase = phase;
    r->phase_began = r->ask_at = daemon_now();
}

__attribute__((format(printf, 3, 4))) static bool
give_up(struct replica_round *r, enum round_outcome outcome, const char *fmt, ...)
{
    if (r->phase >= ENDS)
        return false;

    if (!r->reason_is_final) {
        r->outcome = outcome;
        VI_FORMAT_ARGUMENTS(r->why, sizeof r->why, fmt);
    }
    r->reason_is_final = true;
    enter(r, ENDS);
    return false;
}

static const char *source_of(const struct replica_round *r)
{
    return r->row.label.source_name;
}

/* ---- the description and the images ---- */

static bool is_the_guest(struct replica_round *r)
{
    const struct point_description *is = &r->row.description;
    const struct hv_description *g = &r->m.guest;

    return !decode_as(point_description, &r->row.description, r->described, r->q.offset) &&
           !manifest_decode(&r->m, is->manifest, strlen(is->manifest)) && !r->m.left_out &&
           vi_id_equal(&g->uuid, &r->q.guest) && vi_id_equal(&is->guest.uuid, &r->q.guest) &&
           vi_id_equal(&g->vifs[0].environment, &r->q.env);
}

/* A recovered guest of this host has yielded to its original. No migration gives the epoch 1. */
static bool was_chosen(const struct replica_round *r)
{
    const struct guest_owner *owner = host_owner_find(r->d, &r->q.guest);

    return owner && owner->epoch == 1 && vi_id_equal(&owner->host, &r->line.peer) &&
           !vi_id_equal(&owner->host, &r->d->me.id);
}

/* Points of the copy that is going to yield must not displace any. */
static bool is_original_of_recovered(const struct replica_round *r)
{
    return apart_is_recovering(r->d, &r->q.env, &r->q.guest) && !was_chosen(r) &&
           r->row.description.guest.epoch < apart_recovered_epoch(r->d, &r->q.env);
}

/* A host that comes back may have a guest which has run elsewhere since. */
static bool is_outdated(const struct replica_round *r)
{
    const struct point *newest = replica_next_point(r->d, r->replica, &(unsigned){0});
    bool is_forced = r->replica->schedule.round_is_asked && r->replica->of->accepts_older;

    return newest && !is_forced && !was_chosen(r) &&
           vi_id_equal(&newest->label.guest.uuid, &r->q.guest) &&
           r->row.description.guest.epoch < newest->label.guest.epoch;
}

/* False: they are being fetched, or the round has failed. */
static bool has_images(struct replica_round *r)
{
    char why[REPLICA_WHY] = "";

    int err = images_needed(r->d, &r->m.guest, &r->line.peer, why, sizeof why);
    if (err && err != VI_EAGAIN)
        return give_up(r, ROUND_HAS_FAILED, "%s", why);
    return !err;
}

/* With those of the environment's other rounds that have got as far as their disks. */
static uint64_t images_with(const struct replica_round *r)
{
    const struct manifest *coming[POINT_ROUNDS_MAX + 1] = {&r->m};
    const struct replica_round *other;
    unsigned n = 1;

    LIST_FOREACH (other, &r->d->replicas->rounds, link)
        if (other->replica && other->replica->of == r->replica->of && other->row.label.name[0])
            coming[n++] = &other->m;
    return quota_images(r->d, r->replica->of, coming, n);
}

static void say_over_quota(const struct replica_round *r, char why[REPLICA_WHY])
{
    const struct replica *other;
    char name[HV_FULL_NAME_MAX];

    snprintf(why, REPLICA_WHY, OVER_QUOTA,
             (unsigned long long)(quota_of(r->d, r->replica->of) * DISK_SECTOR >> 20),
             (unsigned long long)(images_with(r) * DISK_SECTOR >> 20));

    LIST_FOREACH (other, &r->replica->of->replicas, link)
        if (other->gone_since && points_used(r->d, other->of, other)) {
            vi_text_add(why, REPLICA_WHY,
                        ". `violin guest points %s --remove all` deletes those of a removed guest",
                        replica_full_name(r->d, other, other->name, name));
            break;
        }
}

/* An image's size is only known once it is here. The cache evicts those that no point keeps. */
static bool has_room_for_images(struct replica_round *r)
{
    const struct replication *of = r->replica->of;
    uint64_t images = images_with(r);
    bool are_more = images > quota_images(r->d, of, NULL, 0);

    if (!are_more || points_used(r->d, of, NULL) + images <= quota_of(r->d, of))
        return true;

    char why[REPLICA_WHY];
    say_over_quota(r, why);
    return give_up(r, ROUND_WAS_REFUSED, "%s", why);
}

static void store_description(struct replica_round *r)
{
    if (!has_room_for_images(r))
        return;

    r->row.label.guest = r->row.description.guest;
    r->row.label.is_held = r->replica->schedule.round_is_asked && r->replica->of->holds;
    points_name(r->d, r->replica, &r->row.label);

    int err = points_store_row(r->d, &r->q.round, &r->row);
    daemon_fault(r->d, "replica.described");
    if (err)
        give_up(r, ROUND_HAS_FAILED, "its description can't be stored: %s",
                err == VI_EFULL ? "it is too long" : store_error(r->d->store));
    else
        enter(r, CONNECTS);
}

static void take_description(struct replica_round *r)
{
    if (!is_the_guest(r))
        give_up(r, ROUND_HAS_FAILED, "its description from %s can't be read", source_of(r));
    else if (is_original_of_recovered(r))
        give_up(r, ROUND_HAS_FAILED, "it was recovered, and only its original answers");
    else if (is_outdated(r))
        give_up(r, ROUND_HAS_FAILED,
                "%s has an older copy of the guest than the newest point: if that is right, use "
                "`violin env replicate %s --now --force`",
                source_of(r), r->replica->of->is.name);
    else if (has_images(r))
        store_description(r);
    else if (r->phase == DESCRIBES)
        enter(r, FETCHES);
}

static void take_piece(struct replica_round *r, const struct replica_answer *a)
{
    if (!a->total)
        return;
    if (!a->n || r->q.offset + a->n > a->total) {
        give_up(r, ROUND_HAS_FAILED, "its description from %s can't be read", source_of(r));
        return;
    }

    memcpy(r->described + r->q.offset, a->piece, a->n);
    r->q.offset += a->n;
    r->ask_at = daemon_now();
    if (r->q.offset == a->total)
        take_description(r);
}

/* ---- the disks ---- */

static void on_progress(void *round, uint64_t done, uint64_t to_do, uint64_t to_copy)
{
    struct replica_round *r = round;
    (void)to_copy;

    r->done = done;
    r->to_do = to_do;
}

/* If the stream has broken off, the source may know why. Any other reason is the better one. */
static void on_received(void *round, int err, const char *detail)
{
    struct replica_round *r = round;

    daemon_fault(r->d, "replica.received");
    r->agent_works = false;
    if (err && (err != VI_ECANCELED || !r->reason_is_final)) {
        r->outcome = err == VI_EAGAIN                      ? ROUND_WAS_PUT_OFF
                     : err == VI_EFULL || err == VI_EQUOTA ? ROUND_WAS_REFUSED
                                                           : ROUND_HAS_FAILED;
        snprintf(r->why, sizeof r->why, "%s", detail[0] ? detail : vi_strerror(err));
        r->reason_is_final = err != VI_ECANCELED;
    }
    /* The agent names only its own part of the quota. */
    if (err == VI_EQUOTA)
        say_over_quota(r, r->why);
    if (r->phase == RECEIVES)
        enter(r, r->reason_is_final ? ENDS : CONFIRMS);
}

static void receive_from(struct replica_round *r, int fd)
{
    const struct replication *of = r->replica->of;
    bool verifies_all = r->replica->schedule.round_is_asked && of->verifies_all;
    uint64_t quota = quota_of(r->d, of), images = images_with(r);
    const struct point_order order = {
        .verb = POINT_RECEIVE,
        .id = r->q.round,
        .replica = r->replica->id,
        .env = of->is.env,
        .quota = quota - MIN(quota, images),
        .verify_parts = verifies_all ? 1 : schedule_verify_parts(of->schedule.every)};
    struct disks *agent = host_disks(r->d)->ops;

    enter(r, RECEIVES);
    r->agent_works = true;
    if (agent->ops->point(agent, &order, &r->m.disks, fd, on_progress, on_received, r))
        on_received(r, VI_EIO, "this host's root process can't be reached");
}

static struct replica_round *connecting(struct daemon *d, const struct vi_id *id)
{
    struct replica_round *r;

    LIST_FOREACH (r, &d->replicas->rounds, link)
        if (r->phase == CONNECTS && r->line.fd < 0 && vi_id_equal(&r->q.round, id))
            break;
    return r;
}

struct disk_line *round_awaiting(struct daemon *d, const struct vi_id *from, const struct vi_id *id)
{
    struct replica_round *r = connecting(d, id);

    return r && vi_id_equal(&r->line.peer, from) ? &r->line : NULL;
}

void round_connect(struct daemon *d, const struct vi_id *id, int fd)
{
    struct replica_round *r = connecting(d, id);

    if (r)
        receive_from(r, fd);
    else
        close(fd);
}

/* ---- asking the source ---- */

/* Until this is stored, the point claims only what holds after a power cut. */
static void take_consistency(struct replica_round *r, const struct replica_answer *a)
{
    if (r->is_taken || !a->is_taken)
        return;

    r->is_taken = true;
    if (r->replica)
        r->replica->freeze_failed = a->freeze_failed;
    r->row.label.consistency = a->consistency;
    if (a->consistency != CONSISTENCY_CRASH)
        (void)points_store_row(r->d, &r->q.round, &r->row);
}

static void on_answer(void *round, int err, const uint8_t *body, size_t len)
{
    struct replica_round *r = round;
    vi_time now = daemon_now();
    struct replica_answer a;

    r->refs--;
    r->asks = false;
    if (r->phase >= ENDS || (err == VI_ETIMEDOUT && now - r->heard < ROUND_SILENCE))
        return;

    replica_read_answer(r->d, &r->line.peer, err, body, len, &a);
    r->heard = now;
    r->ask_at = now + (r->phase == DESCRIBES || r->phase == CONFIRMS ? ASK_SOON : ASK_EVERY);
    if (r->phase >= CONNECTS)
        take_consistency(r, &a);

    if (a.code)
        give_up(r, -(int)a.code == VI_EAGAIN ? ROUND_WAS_PUT_OFF : ROUND_HAS_FAILED, "%s", a.why);
    else if (r->phase == DESCRIBES)
        take_piece(r, &a);
    else if (r->phase == RECEIVES && r->lacked_replies && !r->is_taken) /* it waits for them */
        give_up(r, ROUND_HAS_FAILED, "the round's stream has broken off");
    else if (r->phase == CONFIRMS && (r->is_taken || r->why[0]))
        enter(r, ENDS);
}

static void ask(struct replica_round *r, vi_time now)
{
    uint32_t bandwidth = (uint32_t)r->d->cfg.migration_bandwidth * 1024;

    r->q.verb = r->phase < CONNECTS ? REPLICA_DESCRIBE : REPLICA_SEND;
    r->q.bandwidth = bandwidth / MAX(rounds_count(r->d), 1);
    r->ask_at = now + ASK_SOON;
    r->lacked_replies = r->line.stream[DISK_REPLIES - DISK_DATA].has_failed;
    r->asks = true;
    r->refs++;
    if (replica_ask(r->d, &r->line.peer, &r->q, on_answer, r)) {
        r->asks = false;
        r->refs--;
    }
}

/* ---- the end ---- */

static void tell_of_point(struct daemon *d, const struct replica *guest, const struct point *p)
{
    const char *name = guest->name;

    if (p->is.figures.repaired)
        daemon_record(d, EVENT_OF_GUEST, name,
                      "%llu KiB of the replica of %s differed from its disks: %s has the disks' "
                      "data, and the point before it is held",
                      (unsigned long long)p->is.figures.repaired >> 10, name, p->label.name);
    else if (point_way_is_unexpected(p->is.way))
        daemon_record(d, EVENT_OF_GUEST, name, "all data were compared for %s@%s, because %s", name,
                      p->label.name, point_way_reason(p->is.way));
    else if (p->is.way == POINT_FIRST || guest->schedule.has_failed)
        daemon_record(d, EVENT_OF_GUEST, name, "%s has the point %s", name, p->label.name);
}

/* A round that fails again and again is recorded once. */
static void tell_of_failure(const struct replica_round *r)
{
    struct replica *guest = r->replica;

    snprintf(guest->problem, sizeof guest->problem, "%s",
             r->why[0] ? r->why : "this host's root process doesn't list its point");
    if (r->outcome != ROUND_WAS_PUT_OFF && !guest->schedule.has_failed)
        daemon_record(r->d, EVENT_OF_GUEST, guest->name, "%s has got no point: %s", guest->name,
                      guest->problem);
}

static void on_listed(struct daemon *d, void *round, int err)
{
    struct replica_round *r = round;
    struct replica *guest = r->replica;
    const struct point *p = points_find(d, &r->q.round);
    bool has_point = p && p->label.name[0];

    if (d->stopping)
        return;
    if (!err && !p && r->row.label.name[0])
        (void)daemon_store_delete(d, STORE_POINT, &r->q.round);

    guest->problem[0] = '\0';
    if (has_point)
        tell_of_point(d, guest, p);
    else
        tell_of_failure(r);

    schedule_round_ended(&guest->of->schedule, &guest->schedule, daemon_now(),
                         has_point ? ROUND_MADE_POINT : r->outcome);
    guest->round = NULL;
    r->replica = NULL;
    enter(r, IS_OVER);
    d->replicas->have_disks_changed = true;
}

/* After a whole round the streams end by themselves, so that the source reads the last record. */
static void end(struct replica_round *r)
{
    if (r->q.verb != REPLICA_END && r->why[0]) {
        r->q.verb = REPLICA_END;
        disk_line_end(&r->line);
        (void)replica_ask(r->d, &r->line.peer, &r->q, NULL, NULL);
    }
    if (r->agent_works)
        return;

    enter(r, LISTS);
    points_list_of(r->d, &r->replica->id, on_listed, r);
}

static void round_free(struct replica_round *r)
{
    if (r->replica)
        r->replica->round = NULL;
    LIST_REMOVE(r, link);
    free(r);
}

/* ---- the turn ---- */

static void go_on(struct replica_round *r, vi_time now)
{
    vi_time waited = now - r->phase_began;
    int fd, unused;

    if (r->phase == CONNECTS && disk_line_take(&r->line, &fd, &unused))
        receive_from(r, fd);
    else if ((r->phase == DESCRIBES || r->phase == CONNECTS) && waited > PREPARE_MOST)
        give_up(r, ROUND_HAS_FAILED, "%s doesn't begin to send it", source_of(r));
    else if (r->phase == FETCHES && has_images(r)) /* the guest may have changed meanwhile */
        give_up(r, ROUND_WAS_PUT_OFF, "its images had to be fetched first");
    else if (r->phase == CONFIRMS && waited > CONFIRM_MOST)
        enter(r, ENDS);

    if (r->phase < ENDS && !r->asks && now >= r->ask_at)
        ask(r, now);
    if (r->phase == ENDS)
        end(r);
}

void replica_rounds_turn(struct daemon *d, vi_time now)
{
    struct replica_round *next;

    for (struct replica_round *r = LIST_FIRST(&d->replicas->rounds); r; r = next) {
        next = LIST_NEXT(r, link);
        go_on(r, now);
        if (r->phase == IS_OVER && (!r->refs || now - r->phase_began > ROUND_SILENCE))
            disk_line_end(&r->line);
        if (r->phase == IS_OVER && !r->refs)
            round_free(r);
    }
}

vi_time replica_rounds_deadline(const struct daemon *d)
{
    const struct replica_round *r;
    vi_time first = VI_NEVER;

    LIST_FOREACH (r, &d->replicas->rounds, link)
        if (r->phase < ENDS && !r->asks)
            first = MIN(first, r->ask_at);
    return first;
}

/* ---- for the other files ---- */

void round_begin(struct daemon *d, struct replica *guest)
{
    struct replica_round *r = calloc(1, sizeof *r);

    guest->round = r;
    guest->round_began = daemon_now();
    schedule_round_began(&guest->schedule);
    if (!r) {
        snprintf(guest->problem, sizeof guest->problem, "this host is out of memory");
        schedule_round_ended(&guest->of->schedule, &guest->schedule, daemon_now(),
                             ROUND_HAS_FAILED);
        return;
    }

    r->d = d;
    r->replica = guest;
    r->outcome = ROUND_HAS_FAILED;
    r->heard = daemon_now();
    r->q = (struct replica_question){.env = guest->of->is.env, .guest = guest->guest};
    vi_rng_id(&d->rng, &r->q.round);
    r->row.label.source = guest->source;
    snprintf(r->row.label.source_name, sizeof r->row.label.source_name, "%s",
             net_member_name(d, &guest->source));
    replica_line_init(&r->line, d, &guest->source, &r->q.round, &r->refs);
    enter(r, DESCRIBES);
    LIST_INSERT_HEAD(&d->replicas->rounds, r, link);
}

void round_cancel(struct replica_round *r)
{
    give_up(r, ROUND_WAS_PUT_OFF, "its round was stopped");
}

unsigned rounds_count(const struct daemon *d)
{
    const struct replica_round *r;
    unsigned n = 0;

    LIST_FOREACH (r, &d->replicas->rounds, link)
        n += r->phase != IS_OVER;
    return n;
}

bool rounds_have(const struct daemon *d, const struct vi_id *point)
{
    const struct replica_round *r;

    LIST_FOREACH (r, &d->replicas->rounds, link)
        if (r->phase != IS_OVER && vi_id_equal(&r->q.round, point))
            return true;
    return false;
}

const char *rounds_need_image(const struct daemon *d, const uint8_t hash[HV_HASH_SIZE])
{
    const struct replica_round *r;

    LIST_FOREACH (r, &d->replicas->rounds, link)
        if (r->replica && manifest_has_image(&r->m, hash))
            return r->replica->name;
    return NULL;
}

void round_write_progress(struct vi_writer *w, const struct replica_round *r)
{
    put_uint(w, "done_bytes", r->done * DISK_SECTOR);
    put_uint(w, "of_bytes", r->to_do * DISK_SECTOR);
}

void replica_rounds_close(struct daemon *d)
{
    struct replica_round *r;

    LIST_FOREACH (r, &d->replicas->rounds, link) {
        round_cancel(r);
        disk_line_end(&r->line);
    }
}

void replica_rounds_free(struct daemon *d)
{
    struct replica_round *next;

    for (struct replica_round *r = LIST_FIRST(&d->replicas->rounds); r; r = next) {
        next = LIST_NEXT(r, link);
        round_free(r);
    }
}
