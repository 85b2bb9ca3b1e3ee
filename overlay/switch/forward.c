/* Decides where one frame goes, within the rates. See switch.h. */
#include <float.h>
#include <string.h>

#include "overlay/switch/switch.h"
#include "peer/base/array.h"
#include "peer/base/index/lists.h"

#define MEGA 1048576.0
/* When an address that was reported to the switch is reported again. It needs a moment to change
 * the table. */
#define LEARN_KNOWN (60 * VI_SEC)
#define LEARN_NEW   VI_SEC
#define LEARN_MOVED (50 * VI_MSEC)
/* Systems ask again after a second (RFC 4861, RETRANS_TIMER; Linux for ARP, too). What is asked
 * sooner doesn't say that there was no answer. */
#define SAME_QUESTION (500 * VI_MSEC)
#define ASKS_AGAIN    (3 * VI_SEC)
/* Programs repeat a broadcast a few times at once, but only a loop goes on with it. */
#define SAME_FRAMES 3
#define SAME_WITHIN (50 * VI_MSEC)
/* A burst may have the frames of so many seconds. */
#define BURST_S 2
/* So many places are tried for a guest's rate. */
#define PLACES 8

const struct forward_limits forward_defaults = {.all = 10000, .guest = 5000, .unknown = 1000};
const struct forward_limits forward_least = {.all = 2000, .guest = 500, .unknown = 200};

static bool to_many(const uint8_t mac[6])
{
    return mac[0] & 1;
}

const char *forward_why_text(enum forward_why w)
{
    static const char *const text[FORWARD_REASONS] = {
        "ok",         "short",   "spoofed", "stays", "rate",     "not_member", "again",
        "guest_rate", "unknown", "address", "away",  "env_rate", "beacon",     "no_tap"};
    return (unsigned)w < FORWARD_REASONS ? text[w] : "?";
}

static bool spend(struct forward_rate *r, vi_time now, double per_s, double burst, double cost)
{
    if (r->at == 0)
        r->tokens = burst;
    else
        r->tokens += (double)(now - r->at) / 1e6 * per_s;
    r->at = now;
    if (r->tokens > burst)
        r->tokens = burst;
    if (r->tokens < cost)
        return false;
    r->tokens -= cost;
    return true;
}

/* A copy for each host is what a flooded frame costs, so there may be fewer if there are many
 * hosts, but not fewer than `least`. */
static bool allowed(const struct switch_env_table *t, struct forward_rate *r, vi_time now,
                    double per_s, double least)
{
    double rate = t->n_peers > FORWARD_CHEAP ? per_s * FORWARD_CHEAP / t->n_peers : per_s;
    if (rate < least)
        rate = per_s < least ? per_s : least;
    return spend(r, now, rate, BURST_S * rate, 1);
}

/* Is the frame within the environment's bandwidth, or this host's limit for each, whichever is
 * less? Bursts may have a quarter of a second's worth, but at least a few superframes. */
static bool within_bandwidth(struct forward_rates *r, const struct switch_env_table *t,
                             const struct forward_limits *l, vi_time now, size_t len)
{
    double most =
        t->bandwidth <= 0 || (l->bytes > 0 && l->bytes < t->bandwidth) ? l->bytes : t->bandwidth;
    return most <= 0 || spend(&r->bytes, now, most, most / 4 > MEGA ? most / 4 : MEGA, (double)len);
}

static bool is_beacon(const uint8_t *frame, size_t len)
{
    return len >= 14 + FORWARD_BEACON_MAGIC &&
           (frame[12] << 8 | frame[13]) == FORWARD_BEACON_TYPE &&
           !memcmp(frame + 14, FORWARD_BEACON_TEXT, FORWARD_BEACON_MAGIC);
}

static struct forward_decision drop(enum forward_why why)
{
    struct forward_decision d = {.to = FORWARD_DROP, .why = why};
    return d;
}

/* The frame is for a guest here. Its sender is learned all the same. */
static struct forward_decision stays(const struct forward_decision *d)
{
    struct forward_decision out = drop(FORWARD_STAYS);
    out.learn = d->learn;
    out.learn_again = d->learn_again;
    return out;
}

/* In a strict environment: does the frame use only its sender's own addresses? */
static enum forward_why honest(const struct switch_env_table *t, const uint8_t *frame, size_t len)
{
    const struct switch_ip *has;
    struct frame_says says;
    frame_says(&says, frame, len);
    if (says.forged)
        return FORWARD_ADDRESS;
    has = says.source ? switch_table_find_ip(t, says.ip) : NULL;
    return has && !has->many && memcmp(has->mac, frame + 6, 6) != 0 ? FORWARD_ADDRESS : FORWARD_OK;
}

/* Has the same guest asked for this address a moment ago? Then it got no answer. */
static bool asks_again(struct forward_rates *r, vi_time now, const uint8_t from[6],
                       const uint8_t ip[IP_BYTES])
{
    uint8_t both[6 + IP_BYTES];
    uint64_t key;
    unsigned at;
    bool again;
    memcpy(both, from, 6);
    memcpy(both + 6, ip, IP_BYTES);
    key = vi_bucket(both, sizeof both);
    at = (unsigned)(key % (ARRAY_SIZE(r->asked)));
    if (r->asked[at].key == key && r->asked[at].at && now - r->asked[at].at < SAME_QUESTION)
        return false;
    again = r->asked[at].key == key && r->asked[at].at && now - r->asked[at].at < ASKS_AGAIN;
    r->asked[at].key = key;
    r->asked[at].at = now;
    return again;
}

/* If the frame asks for an address that exactly one guest has, it goes to that guest's host only;
 * `d` tells which. If that one doesn't answer, everybody is asked: another guest may have taken the
 * address over without a word. */
static bool answerer(const struct switch_env_table *t, struct forward_rates *r, vi_time now,
                     const uint8_t *frame, size_t len, struct forward_decision *d)
{
    const struct switch_ip *has;
    struct frame_says says;
    if (!frame_resolves(frame, len))
        return false;
    frame_says(&says, frame, len);
    has = says.asks ? switch_table_find_ip(t, says.asked) : NULL;
    if (!has || has->many || asks_again(r, now, frame + 6, says.asked))
        return false;
    if (has->local) {
        *d = stays(d);
        return true;
    }
    d->to = FORWARD_PEER;
    d->peer = has->peer;
    d->asked = true;
    return true;
}

/* Has the very same frame been sent again and again just now? */
static bool goes_round(struct forward_rates *r, vi_time now, const uint8_t *frame, size_t len)
{
    uint64_t hash = vi_bucket(frame, len);
    unsigned at = (unsigned)(hash % (ARRAY_SIZE(r->sent)));
    if (r->sent[at].hash != (uint32_t)(hash >> 32) || now - r->sent[at].since >= SAME_WITHIN) {
        r->sent[at].hash = (uint32_t)(hash >> 32);
        r->sent[at].times = 0;
        r->sent[at].since = now;
    }
    return ++r->sent[at].times > SAME_FRAMES;
}

/* A guest without a rate takes the one that has the most left. So it isn't held back by a guest
 * that floods. */
static struct forward_rate *rate_of(struct forward_rates *r, vi_time now, const uint8_t mac[6])
{
    uint64_t first = vi_bucket(mac, 6);
    struct forward_sender *best = NULL;
    double most = 0;

    for (unsigned i = 0; i < PLACES; i++) {
        struct forward_sender *s = &r->guest[(first + i) % ARRAY_SIZE(r->guest)];
        bool is_full = !s->rate.at || now - s->rate.at >= BURST_S * VI_SEC;
        double left = is_full ? DBL_MAX : s->rate.tokens;

        if (!memcmp(s->mac, mac, 6))
            return &s->rate;
        if (!best || left > most) {
            best = s;
            most = left;
        }
    }
    memcpy(best->mac, mac, 6);
    return &best->rate;
}

/* A broadcast, or a frame to an unknown address. Each guest has its own rate, and all guests share
 * one. */
static enum forward_why flood(const struct switch_env_table *t, struct forward_rates *r,
                              const struct forward_limits *l, vi_time now, const uint8_t *frame)
{
    struct forward_rate *guest = rate_of(r, now, frame + 6);
    if (!to_many(frame) && !allowed(t, &r->unknown, now, l->unknown, forward_least.unknown))
        return FORWARD_UNKNOWN;
    if (!allowed(t, guest, now, l->guest, forward_least.guest))
        return FORWARD_GUEST_RATE;
    return allowed(t, &r->all, now, l->all, forward_least.all) ? FORWARD_OK : FORWARD_RATE;
}

/* May the frame come from this MAC address? `d` tells whether it is known, and whether to learn
 * it. */
static enum forward_why sender(const struct switch_env_table *t, const uint8_t *frame, size_t len,
                               struct forward_decision *d)
{
    const struct switch_mac *src = switch_table_find(t, frame + 6);
    d->src_known = src && !src->learned;
    /* A LAN's stations needn't be learned: far hosts send all that is unknown to their carrier. */
    d->learn = !d->src_known && !t->strict && t->lan != SWITCH_LAN_NEAR;
    d->learn_again = !src ? LEARN_NEW : !src->local || src->doubt ? LEARN_MOVED : LEARN_KNOWN;
    if (d->src_known ? !src->local : t->strict)
        return FORWARD_SPOOFED;
    return t->strict ? honest(t, frame, len) : FORWARD_OK;
}

/* `rates` may be NULL unless forward_needs_rates(). */
struct forward_decision forward_from_tap(const struct switch_env_table *t,
                                         struct forward_rates *rates, vi_time now,
                                         const uint8_t *frame, size_t len)
{
    struct forward_decision d = {.to = FORWARD_ALL, .why = FORWARD_OK};
    const struct forward_limits *limits =
        rates && rates->limits ? rates->limits : &forward_defaults;
    const struct switch_mac *dst;
    if (len < 14)
        return drop(FORWARD_SHORT);
    if (t->away)
        return drop(FORWARD_AWAY);
    if (is_beacon(frame, len))
        return drop(FORWARD_BEACON);
    if (t->lan == SWITCH_LAN_NEAR && t->n_shut == t->n_peers)
        return drop(FORWARD_STAYS);
    d.why = sender(t, frame, len, &d);
    if (d.why != FORWARD_OK)
        return drop(d.why);
    if (!to_many(frame)) {
        dst = switch_table_find(t, frame);
        d.dst_known = dst && !dst->learned;
        if (dst && dst->local)
            return stays(&d);
        if (dst || t->has_carrier) {
            d.to = FORWARD_PEER;
            d.peer = dst ? dst->peer : t->carrier;
            return within_bandwidth(rates, t, limits, now, len) ? d : drop(FORWARD_ENV_RATE);
        }
    } else if (answerer(t, rates, now, frame, len, &d)) {
        return d.to == FORWARD_PEER && !within_bandwidth(rates, t, limits, now, len)
                   ? drop(FORWARD_ENV_RATE)
                   : d;
    }
    if (t->attached && goes_round(rates, now, frame, len))
        return drop(FORWARD_AGAIN);
    d.why = flood(t, rates, limits, now, frame);
    if (d.why == FORWARD_OK && !within_bandwidth(rates, t, limits, now, len))
        d.why = FORWARD_ENV_RATE;
    return d.why == FORWARD_OK ? d : drop(d.why);
}

bool forward_needs_rates(const struct switch_env_table *t, const struct forward_limits *limits,
                         const uint8_t *frame, size_t len)
{
    if (t->bandwidth > 0 || limits->bytes > 0)
        return true;
    return len >= 14 && (to_many(frame) || !(t->has_carrier || switch_table_find(t, frame)));
}

struct forward_decision forward_from_peer(const struct switch_env_table *t,
                                          const struct vi_id *peer, bool again,
                                          const uint8_t *frame, size_t len)
{
    struct forward_decision d = {.to = FORWARD_LOCAL, .why = FORWARD_OK};
    const struct switch_mac *dst, *src;
    int from = vi_id_place(t->peers, t->n_peers, peer);
    if (len < 14)
        return drop(FORWARD_SHORT);
    if (from < 0 || t->shut[from])
        return drop(FORWARD_NOT_MEMBER);
    if (is_beacon(frame, len))
        return drop(FORWARD_BEACON);
    src = switch_table_find(t, frame + 6);
    if (src && src->learned)
        src = NULL;
    d.src_known = src != NULL;
    /* A frame that was passed on comes from another host than its sender's. One from the address of
     * a guest here comes from a copy of it, or from a late datagram: the bridge would take the
     * guest for one behind the TAP, and no longer reach it. */
    if (src && !again && (src->local || (t->strict && !vi_id_equal(&t->peers[src->peer], peer))))
        return drop(FORWARD_SPOOFED);
    /* A far host with another carrier has sent it here, too, and this copy came over the LAN. */
    if (src && to_many(frame) && t->has_carrier && from == t->carrier && src->peer != from)
        return drop(FORWARD_AGAIN);
    dst = to_many(frame) ? NULL : switch_table_find(t, frame);
    d.dst_known = dst && !dst->learned;
    if (!dst || dst->local || dst->learned)
        return t->away ? drop(FORWARD_AWAY) : d;
    /* The guest has left this host: pass the frame on, but only once, and never back. Nor to a
     * LAN: after a late message, a sender that has the LAN may count as one that lacks it. */
    if (again || (t->has_carrier && dst->peer == t->carrier) ||
        vi_id_equal(&t->peers[dst->peer], peer))
        return drop(FORWARD_AGAIN);
    d.to = FORWARD_PEER;
    d.peer = dst->peer;
    return d;
}
