/* Renews all unchanged lines between a host and its representative by one exchange.
 *
 * The host's room has a digest of the lines on which each side has heard the other's state. If the
 * representative finds the same digest for its ends of them, it renews those, and answers with the
 * digest. The host then renews its own. After an answer without one, the lines repeat themselves.
 */
#include "policy/turns/internal.h"

#include <string.h>
#include <xxhash.h>

#include "peer/base/bytes.h"

static bool is_settled(const struct turns *s, vi_time now, const struct turn_line *l,
                       const struct vi_id *peer)
{
    return turn_line_is_acked(l) && l->heard_stamp && vi_id_equal(&l->peer, peer) &&
           turn_line_is_up(s, now, l);
}

/* Returns a hash of a line and of both its states, which is the same at both ends. */
static uint64_t tag_of(const struct vi_id *job, enum turn_kind kind, const struct turn_line *l,
                       enum turn_side side)
{
    uint8_t bytes[sizeof job->b + 16];

    memcpy(bytes, job->b, sizeof job->b);
    put_le(bytes + sizeof job->b, 8, (uint64_t)(side == TURN_CLIENT ? l->stamp : l->heard_stamp));
    put_le(bytes + sizeof job->b + 8, 8,
           (uint64_t)(side == TURN_CLIENT ? l->heard_stamp : l->stamp));
    return XXH3_64bits_withSeed(bytes, sizeof bytes, kind);
}

/* ---- the host ---- */

struct own_line {
    struct turn_line *line;
    struct turn_times *times;
    const struct vi_id *job;
    enum turn_kind kind;
    bool is_withdrawn;
};

/* Lists the lines of the host's reports and wishes, from *pos = 0 on. */
static bool next_own_line(struct turns *s, unsigned *pos, struct own_line *out)
{
    const unsigned at = (*pos)++;

    if (at < s->n_shares) {
        struct turn_share *x = &s->share[at];

        *out = (struct own_line){&x->line, &x->times, &x->id, TURN_MSG_REPORT, false};
    } else if (at < s->n_shares + s->n_askings) {
        struct turn_asking *a = &s->asking[at - s->n_shares];

        *out = (struct own_line){&a->line, &a->times, &a->id, TURN_MSG_WISH,
                                 a->wish.request.kind == TURN_WISH_NONE};
    }
    return at < s->n_shares + s->n_askings;
}

static uint64_t tag_to_offer(const struct turns *s, vi_time now, const struct own_line *own)
{
    const bool is_offered = !own->is_withdrawn && is_settled(s, now, own->line, &s->rep);

    return is_offered ? tag_of(own->job, own->kind, own->line, TURN_CLIENT) : 0;
}

vi_time turn_say_room(struct turns *s, vi_time now)
{
    struct turn_msg m = {.kind = TURN_MSG_ROOM, .room = s->room};
    struct own_line own;

    for (unsigned pos = 0; next_own_line(s, &pos, &own);)
        m.renewal.digest += tag_to_offer(s, now, &own);

    const vi_time due = turn_line_say(s, now, &s->room_line, TURN_CLIENT, &s->rep, &m);
    if (!m.wants_answer) /* it wasn't due, so the digest that is under way still counts */
        return due;

    s->renewal_digest = m.renewal.digest;
    for (unsigned pos = 0; next_own_line(s, &pos, &own);)
        own.line->tag = tag_to_offer(s, now, &own);
    return due;
}

void turn_renewal_answered(struct turns *s, vi_time now, const struct turn_renewal *r)
{
    const bool is_granted = r->digest && r->digest == s->renewal_digest;
    struct own_line own;

    for (unsigned pos = 0; next_own_line(s, &pos, &own);) {
        struct turn_line *l = own.line;
        const bool is_unchanged = l->tag && l->tag == tag_of(own.job, own.kind, l, TURN_CLIENT);

        if (!r->digest && l->renewed_at) {
            l->renewed_at = 0;
            *(own.kind == TURN_MSG_REPORT ? &s->look_at : &s->ask_at) = now;
        }
        if (!is_granted || !is_unchanged)
            continue;

        l->heard_at = l->renewed_at = now;
        for (unsigned i = 0; i < r->n_jobs; i++)
            if (r->job[i].tag == l->tag)
                *own.times = r->job[i].times;
    }
}

/* ---- the representative ---- */

struct booked_line {
    struct turn_job *job;
    struct turn_line *line;
    enum turn_kind kind;
};

static struct turn_line *line_of(const struct turns *s, struct turn_job *j, enum turn_kind kind,
                                 const struct turn_host *h)
{
    struct turn_spot *x;

    if (kind == TURN_MSG_WISH)
        return vi_id_equal(&j->wish_line.peer, &h->id) && turn_wish_holds(s, j) ? &j->wish_line
                                                                                : NULL;
    EACH_SPOT (j, x)
        if (x->host == h)
            return &x->line;
    return NULL;
}

/* Lists the settled lines with this host, from *pos = 0 on. Decisions don't change their order. */
static bool next_booked_line(const struct turns *s, vi_time now, const struct turn_host *h,
                             unsigned *pos, struct booked_line *out)
{
    while (*pos < 2 * s->book->n_slots) {
        const enum turn_kind kind = *pos % 2 ? TURN_MSG_WISH : TURN_MSG_REPORT;
        struct turn_job *j = s->book->by_slot[(*pos)++ / 2];
        struct turn_line *l = j ? line_of(s, j, kind, h) : NULL;

        if (l && is_settled(s, now, l, &h->id)) {
            *out = (struct booked_line){j, l, kind};
            return true;
        }
    }
    return false;
}

void turn_renewal_grant(struct turns *s, vi_time now, struct turn_host *h, uint64_t digest,
                        struct turn_renewal *out)
{
    struct booked_line booked;
    uint64_t found = 0;
    unsigned n = 0;

    for (unsigned pos = 0; digest && next_booked_line(s, now, h, &pos, &booked); n++) {
        booked.line->tag = tag_of(&booked.job->id, booked.kind, booked.line, TURN_SERVER);
        found += booked.line->tag;
    }
    if (!n || found != digest)
        return;

    /* The jobs' times take turns in the answers. */
    unsigned place = n - h->times_from % n;
    for (unsigned pos = 0; next_booked_line(s, now, h, &pos, &booked); place++) {
        booked.line->heard_at = now;
        if (place % n < TURN_RENEWED_TIMES)
            out->job[out->n_jobs++] = (struct turn_renewed){
                booked.line->tag, turn_times_to_tell(booked.job, booked.kind)};
    }
    h->times_from = h->times_from % n + out->n_jobs;
    out->digest = digest;
}
