/* See wire.h. Messages come from other hosts and domains, so every field is bounded. */
#include "policy/turns/internal.h"

#include <string.h>

#include "peer/base/codec.h"
#include "peer/base/err.h"

#define CPUS_MOST    65536
#define KB_MOST      ((uint64_t)1 << 42)
#define SECONDS_MOST (10 * TURN_RUN_TIME_MAX)
#define HARM_PARTS   1000000000
#define STAMP_MOST   ((uint64_t)1 << 61)
#define OF_A_JOB                                                                                   \
    (IS(TURN_MSG_REPORT) | IS(TURN_MSG_ORDER) | IS(TURN_MSG_WISH) | IS(TURN_MSG_ANSWER) |          \
     IS(TURN_MSG_ROW))

#define REPEAT_LEAST (300 * VI_MSEC)
/* A datagram is overtaken for so long at most. After that, a lower stamp is of a new boot. */
#define REORDERED_FOR (2 * VI_SEC)

/* clang-format off */
static const struct codec place_codec = CODEC(turn_place, TURN_MESSAGE_MAX,
    F_LIST(turn_place, on, n, F_TUPLE(
        F_BYTES(turn_place, on[0].host),
        F_RANGE(turn_place, on[0].nodes, 1, TURN_NODES))));

static const struct codec part_codec = CODEC(turn_part, TURN_MESSAGE_MAX,
    F_BOOL(turn_part, is_planned),
    F_UINT(turn_part, had, TURN_NODES),
    F_UINT(turn_part, gets, TURN_NODES));

static const struct codec renewal_codec = CODEC(turn_renewal, TURN_MESSAGE_MAX,
    F_ANY(turn_renewal, digest),
    F_LIST(turn_renewal, job, n_jobs, F_TUPLE(
        F_ANY(turn_renewal, job[0].tag),
        F_CLAMPED(turn_renewal, job[0].times.used_s, SECONDS_MOST),
        F_CLAMPED(turn_renewal, job[0].times.waited_s, SECONDS_MOST),
        F_CLAMPED(turn_renewal, job[0].times.until_s, SECONDS_MOST),
        F_CLAMPED(turn_renewal, job[0].times.parked_s, SECONDS_MOST),
        F_ANY(turn_renewal, job[0].times.account_cpu_s))));

static const struct codec turn_msg_codec = CODEC(turn_msg, TURN_MESSAGE_MAX, F_TUPLE(
    F_RANGE(turn_msg, kind, TURN_MSG_ROOM, TURN_MSG_ROW),
    F_BYTES(turn_msg, env),
    F_UINT(turn_msg, stamp, STAMP_MOST),
    F_UINT(turn_msg, ack, STAMP_MOST),
    F_BOOL(turn_msg, wants_answer),
    F_CLAMPED(turn_msg, times.used_s, SECONDS_MOST),
    F_CLAMPED(turn_msg, times.waited_s, SECONDS_MOST),
    F_CLAMPED(turn_msg, times.until_s, SECONDS_MOST),
    F_WHEN(turn_msg, kind, IS(TURN_MSG_ROOM),
        F_CLAMPED(turn_msg, room.cpus, CPUS_MOST),
        F_CLAMPED(turn_msg, room.lent, CPUS_MOST),
        F_CLAMPED(turn_msg, room.all_cpus, CPUS_MOST),
        F_CLAMPED(turn_msg, room.threads, CPUS_MOST),
        F_CLAMPED(turn_msg, room.yield_pct, 100),
        F_CLAMPED(turn_msg, room.kb, KB_MOST),
        F_CLAMPED(turn_msg, room.all_kb, KB_MOST),
        F_ANY(turn_msg, room.speed),
        F_BOOL(turn_msg, room.parks),
        F_BOOL(turn_msg, room.takes_nodes)),
    F_WHEN(turn_msg, kind, IS(TURN_MSG_REPORT),
        F_CLAMPED(turn_msg, report.running, POLICY_GUESTS),
        F_CLAMPED(turn_msg, report.vcpus, CPUS_MOST),
        F_CLAMPED(turn_msg, report.kb, KB_MOST),
        F_CLAMPED(turn_msg, report.node_vcpus, TURN_VCPUS),
        F_CLAMPED(turn_msg, report.node_kb, KB_MOST),
        F_CLAMPED(turn_msg, report.copied_kb, KB_MOST),
        F_CLAMPED(turn_msg, report.copy_s, SECONDS_MOST),
        F_CLAMPED(turn_msg, report.talk_pct, 100),
        F_BOOL(turn_msg, report.is_active),
        F_BOOL(turn_msg, report.is_movable),
        F_BOOL(turn_msg, report.is_parked),
        F_ANY(turn_msg, report.failures),
        F_STRUCT(turn_msg, report.part, part_codec),
        F_CLAMPED(turn_msg, report.all_nodes, CPUS_MOST)),
    F_WHEN(turn_msg, kind, IS(TURN_MSG_ORDER),
        F_BOOL(turn_msg, order.has_turn),
        F_BOOL(turn_msg, order.parks),
        F_NIL_IF_ZERO(turn_msg, order.parked_for, F_BYTES(turn_msg, order.parked_for)),
        F_STRUCT(turn_msg, order.part, part_codec),
        F_CLAMPED(turn_msg, order.all_nodes, CPUS_MOST),
        F_NIL_IF_ZERO(turn_msg, order.sends_to, F_BYTES(turn_msg, order.sends_to)),
        F_UINT(turn_msg, order.sends_at, POLICY_GUESTS)),
    F_WHEN(turn_msg, kind, IS(TURN_MSG_WISH),
        F_UINT(turn_msg, wish.request.kind, TURN_WISH_MOVE),
        F_ANY(turn_msg, wish.request.attempt),
        F_BOOL(turn_msg, wish.request.was_refused),
        F_UINT(turn_msg, wish.request.nodes, TURN_NODES),
        F_UINT(turn_msg, wish.request.vcpus, TURN_VCPUS),
        F_UINT(turn_msg, wish.request.kb, KB_MOST),
        F_UINT(turn_msg, wish.request.apart, TURN_NODES),
        F_STRUCT(turn_msg, wish.request.at, place_codec),
        F_BOOL(turn_msg, wish.request.stays),
        F_CLAMPED(turn_msg, wish.request.disk_kb, KB_MOST),
        F_NIL_IF_ZERO(turn_msg, wish.request.domain, F_BYTES(turn_msg, wish.request.domain)),
        F_BOOL(turn_msg, wish.is_firm),
        F_ROUNDED(turn_msg, wish.most_harm, HARM_PARTS, (uint64_t)TURN_ANY_HARM * HARM_PARTS),
        F_BOOL(turn_msg, wish.is_taken),
        F_BOOL(turn_msg, wish.is_parked)),
    F_WHEN(turn_msg, kind, IS(TURN_MSG_ANSWER),
        F_ANY(turn_msg, answer.attempt),
        F_UINT(turn_msg, answer.is, ANSWER_PLACED),
        F_UINT(turn_msg, answer.why, TURN_WHYS - 1),
        F_ANY(turn_msg, answer.quote.speed),
        F_ROUNDED(turn_msg, answer.quote.sharing_loss, 100, 99),
        F_UINT(turn_msg, answer.quote.hosts, TURN_NODES),
        F_ROUNDED(turn_msg, answer.quote.harm, HARM_PARTS, (uint64_t)TURN_ANY_HARM * HARM_PARTS),
        F_NIL_IF_ZERO(turn_msg, answer.domain, F_BYTES(turn_msg, answer.domain)),
        F_STRUCT(turn_msg, place, place_codec)),
    F_WHEN(turn_msg, kind, IS(TURN_MSG_ROW),
        F_UINT(turn_msg, row.state, TURN_STATES - 1),
        F_UINT(turn_msg, row.why, TURN_WHYS - 1),
        F_CLAMPED(turn_msg, row.nodes, CPUS_MOST),
        F_CLAMPED(turn_msg, row.vcpus, CPUS_MOST),
        F_UINT(turn_msg, row.hosts, TURN_HOSTS)),
    F_ADDED(
        F_WHEN(turn_msg, kind, IS(TURN_MSG_ROOM),
            F_BOOL(turn_msg, room.lacks_parking),
            F_ADDED(F_BOOL(turn_msg, room.knows_saving), F_ANY(turn_msg, renewal.digest))),
        F_WHEN(turn_msg, kind, IS(TURN_MSG_REPORT),
            F_CLAMPED(turn_msg, report.saved, POLICY_GUESTS),
            F_CLAMPED(turn_msg, report.saved_kb, KB_MOST),
            F_BOOL(turn_msg, report.is_held),
            F_CLAMPED(turn_msg, report.save_s, SECONDS_MOST),
            F_CLAMPED(turn_msg, report.restore_s, SECONDS_MOST),
            F_UINT(turn_msg, report.obstacle, INT8_MAX),
            F_BOOL(turn_msg, report.has_head),
            F_BOOL(turn_msg, report.is_head_here),
            F_BOOL(turn_msg, report.is_called),
            F_STRUCT(turn_msg, report.needs, place_request_codec),
            F_ANY(turn_msg, report.numbers),
            F_CLAMPED(turn_msg, report.run_time_s, TURN_RUN_TIME_MAX)),
        F_WHEN(turn_msg, kind, IS(TURN_MSG_ORDER),
            F_BOOL(turn_msg, order.saves),
            F_NIL_IF_ZERO(turn_msg, order.vacates_to, F_BYTES(turn_msg, order.vacates_to)),
            F_ANY(turn_msg, order.numbers),
            F_STRUCT(turn_msg, renewal, renewal_codec)),
        F_WHEN(turn_msg, kind, IS(TURN_MSG_WISH),
            F_CLAMPED(turn_msg, wish.run_time_s, TURN_RUN_TIME_MAX),
            F_STRUCT(turn_msg, wish.request.needs, place_request_codec),
            F_ANY(turn_msg, wish.request.numbers),
            F_UINT(turn_msg, wish.head, INT8_MAX)),
        F_WHEN(turn_msg, kind, IS(TURN_MSG_ANSWER),
            F_ANY(turn_msg, exact_why),
            F_UINT(turn_msg, answer.reason, INT8_MAX),
            F_CLAMPED(turn_msg, answer.quote.wait_s, SECONDS_MOST)),
        F_WHEN(turn_msg, kind, IS(TURN_MSG_ROW),
            F_ANY(turn_msg, exact_why),
            F_ANY(turn_msg, exact_state),
            F_CLAMPED(turn_msg, row.lost_nodes, CPUS_MOST),
            F_ANY(turn_msg, row.numbers),
            F_CLAMPED(turn_msg, row.run_time_s, TURN_RUN_TIME_MAX)),
        F_WHEN(turn_msg, kind, OF_A_JOB,
            F_ANY(turn_msg, serial),
            F_CLAMPED(turn_msg, times.parked_s, SECONDS_MOST),
            F_ANY(turn_msg, times.account_cpu_s))),
    F_LATER));
/* clang-format on */

static enum turn_why *why_in(struct turn_msg *m)
{
    return m->kind == TURN_MSG_ROW ? &m->row.why : &m->answer.why;
}

static enum turn_why stand_in_for(enum turn_why why)
{
    switch (why) {
    case TURN_WHY_UNSUITED: return TURN_WHY_GUESTS;
    case TURN_WHY_SAVING:
    case TURN_WHY_RESTORING: return TURN_WHY_MEMORY;
    case TURN_WHY_REFUSED: return TURN_WHY_LIMITS;
    default: return why < TURN_WHY_LENDER ? why : TURN_WHY_JOBS;
    }
}

/* The same serial turns a job's id back into its environment's. */
struct vi_id turn_job_id(const struct vi_id *env, uint32_t serial)
{
    struct vi_id id = *env;

    for (unsigned i = 0; i < sizeof serial; i++)
        id.b[i] ^= (uint8_t)(serial >> 8 * i);
    return id;
}

/* The job's id takes the place of the environment's, so a reader that overlooks the serial still
 * tells the jobs apart. */
int turn_encode(const struct turn_msg *m, uint8_t out[TURN_MESSAGE_MAX])
{
    struct turn_msg sent = *m;

    sent.env = turn_job_id(&m->env, m->serial);
    sent.exact_why = (uint8_t)*why_in(&sent);
    *why_in(&sent) = stand_in_for(*why_in(&sent));
    sent.exact_state = (uint8_t)m->row.state;
    if (m->row.state == TURN_SAVED)
        sent.row.state = TURN_PARKED;

    int len = encode_as(turn_msg, &sent, out, TURN_MESSAGE_MAX);
    if (len >= 0)
        return len;

    /* Stopped nodes on some 60 hosts leave no room for their needs. The asker applies those anyway,
     * and gives back a place that doesn't suit. */
    sent.wish.request.needs = (struct place_request){0};
    return encode_as(turn_msg, &sent, out, TURN_MESSAGE_MAX);
}

/* Replaces what only a later release knows by the nearest that this one does. */
static void take_exact_values(struct turn_msg *m)
{
    if (m->exact_why && m->exact_why < TURN_WHYS)
        *why_in(m) = m->exact_why;
    if (m->exact_state && m->exact_state < TURN_STATES)
        m->row.state = m->exact_state;
    m->exact_why = m->exact_state = 0;

    if (m->answer.reason >= PLACE_REASONS)
        m->answer.reason = PLACE_REFUSED;
    if (m->wish.head > TURN_HEAD_PREPARED)
        m->wish.head = TURN_HEAD_UNKNOWN;
    if (m->report.obstacle >= TURN_UNSAVED_REASONS)
        m->report.obstacle = TURN_UNSAVED_BUSY;
}

int turn_decode(struct turn_msg *m, const uint8_t *data, size_t len)
{
    int err = decode_as(turn_msg, m, data, len);
    const struct turn_request *r = &m->wish.request;
    bool has_nodes = r->nodes || (r->kind == TURN_WISH_START && m->serial && r->numbers);
    bool lacks_shape = r->kind != TURN_WISH_NONE && !(has_nodes && r->vcpus && r->kb);

    m->env = turn_job_id(&m->env, m->serial);
    take_exact_values(m);
    return !err && lacks_shape ? VI_EPROTO : err;
}

int turns_message_copy(const uint8_t *data, size_t len, uint8_t out[TURN_MESSAGE_MAX])
{
    struct turn_msg m;
    int err = turn_decode(&m, data, len);

    return err ? err : turn_encode(&m, out);
}

/* ---- places ---- */

static unsigned index_of(const struct turn_place *p, const struct vi_id *host)
{
    unsigned i = 0;

    while (i < p->n && memcmp(p->on[i].host, host->b, TURN_TAG) != 0)
        i++;
    return i;
}

void turn_place_add(struct turn_place *p, const struct vi_id *host)
{
    unsigned i = index_of(p, host);
    if (i == TURN_NODES)
        return;

    if (i == p->n) {
        memcpy(p->on[i].host, host->b, TURN_TAG);
        p->on[p->n++].nodes = 0;
    }
    p->on[i].nodes += p->on[i].nodes < TURN_NODES;
}

unsigned turn_place_nodes_on(const struct turn_place *p, const struct vi_id *host)
{
    unsigned i = index_of(p, host);

    return i < p->n ? p->on[i].nodes : 0;
}

/* ---- lines ---- */

static void connect_to(struct turn_line *l, const struct vi_id *peer)
{
    if (!vi_id_equal(&l->peer, peer))
        *l = (struct turn_line){.peer = *peer, .heard_at = l->heard_at};
}

static uint64_t digest_of(struct turn_msg *m)
{
    const struct turn_times times = m->times;
    const uint64_t renewed = m->renewal.digest;
    const unsigned n_renewed = m->renewal.n_jobs;
    uint8_t bytes[TURN_MESSAGE_MAX];

    m->times = (struct turn_times){0};
    m->renewal.digest = m->renewal.n_jobs = 0;
    int len = turn_encode(m, bytes);
    m->times = times;
    m->renewal.digest = renewed;
    m->renewal.n_jobs = n_renewed;
    return vi_bucket(bytes, len > 0 ? (size_t)len : 0);
}

/* Repetitions get rarer the longer the other side is silent. */
static vi_time next_due(const struct turns *s, const struct turn_line *l, enum turn_side side)
{
    bool is_unanswered = side == TURN_CLIENT && l->heard_at < l->sent_at;
    bool is_quiet = turn_line_is_acked(l) && !is_unanswered;
    if (is_quiet && side == TURN_SERVER)
        return VI_NEVER;
    if (is_quiet) /* the next renewal is due within a period, and may be a little late */
        return (l->renewed_at && l->renewed_at >= l->sent_at ? l->renewed_at + s->cfg.period / 2
                                                             : l->sent_at) +
               s->cfg.period;

    vi_time due_since = turn_line_is_acked(l) ? l->heard_at + s->cfg.period : l->stamp;
    vi_time overdue = l->sent_at > due_since ? l->sent_at - due_since : 0;
    return l->sent_at + turn_sooner(REPEAT_LEAST + overdue / 4, s->cfg.period);
}

vi_time turn_line_say(struct turns *s, vi_time now, struct turn_line *l, enum turn_side side,
                      const struct vi_id *peer, struct turn_msg *m)
{
    uint64_t digest = digest_of(m);

    connect_to(l, peer);
    bool has_changed = !l->stamp || digest != l->digest;
    if (has_changed) {
        l->digest = digest;
        l->stamp = now > l->stamp ? now : l->stamp + 1;
    }

    bool is_due = has_changed || now >= next_due(s, l, side);
    if (is_due || l->owes_answer) {
        m->stamp = l->stamp;
        m->ack = l->heard_stamp;
        m->wants_answer = is_due;
        turn_send(s, peer, m);
        l->owes_answer = false;
        l->sent_at = is_due ? now : l->sent_at;
    }
    return next_due(s, l, side);
}

enum turn_news turn_line_hear(struct turn_line *l, vi_time now, const struct vi_id *from,
                              const struct turn_msg *m)
{
    connect_to(l, from);
    if (m->stamp < l->heard_stamp && now - l->heard_at < REORDERED_FOR)
        return TURN_OUTDATED;

    bool is_news = m->stamp != l->heard_stamp;
    l->heard_stamp = m->stamp;
    l->heard_at = now;
    l->acked = m->ack;
    l->owes_answer |= m->wants_answer;
    return is_news ? TURN_NEWS : TURN_SAME;
}

bool turn_line_is_acked(const struct turn_line *l)
{
    return l->stamp && l->acked == l->stamp;
}

bool turn_line_is_up(const struct turns *s, vi_time now, const struct turn_line *l)
{
    return l->heard_at && now - l->heard_at < turn_lease(s);
}
