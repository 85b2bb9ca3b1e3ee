/* See flows.h. */
#include "overlay/datapath/flows.h"

#include <string.h>

#include "peer/base/bytes.h"

#define TCP     6
#define TCP_ACK 0x10
/* A flow that was heavy lately probably begins another large message with so much. It is heavy at
 * once then, because changing lanes within a message takes time. */
#define LARGE_START (16u << 10)

/* ---- keys ---- */

static uint64_t mix(uint64_t h, const uint8_t *p, size_t len)
{
    while (len) {
        size_t n = len < 8 ? len : 8;
        uint64_t v = 0;
        memcpy(&v, p, n);
        h = (h ^ v) * UINT64_C(0x9e3779b97f4a7c15);
        h ^= h >> 32;
        p += n;
        len -= n;
    }
    return h;
}

/* Where the source's IP address is, and how long. The destination's follows it. */
struct addresses {
    size_t at, len;
    uint8_t proto;
};

static struct addresses addresses_of(const uint8_t *frame, size_t len, const struct vnet_frame *f)
{
    unsigned type = get_be16(frame + 12);

    if (f->proto)
        return f->v6 ? (struct addresses){f->l3 + 8u, 16, f->proto}
                     : (struct addresses){f->l3 + 12u, 4, f->proto};
    if (type == 0x0800 && len >= 34)
        return (struct addresses){26, 4, frame[23]};
    if (type == 0x86dd && len >= 54)
        return (struct addresses){22, 16, frame[20]};
    return (struct addresses){0, 0, 0};
}

uint64_t flows_key(uint64_t seed, const uint8_t *frame, size_t len, const struct vnet_frame *f)
{
    if (len < 14)
        return seed;

    struct addresses a = addresses_of(frame, len, f);
    uint64_t from = mix(mix(seed, frame + 6, 6), frame + a.at, a.len);
    uint64_t to = mix(mix(seed, frame, 6), frame + a.at + a.len, a.len);
    uint8_t kind[] = {frame[12], frame[13], a.proto};

    if (f->proto) {
        from = mix(from, frame + f->l4, 2);
        to = mix(to, frame + f->l4 + 2, 2);
    }
    return mix(from + to, kind, sizeof kind);
}

/* ---- the table ---- */

static struct flow_set *set_of(struct flows *all, uint64_t key)
{
    return &all->set[(key >> 16) % FLOW_SETS];
}

static struct flow *find(struct flow_set *s, uint64_t key)
{
    for (struct flow *x = s->flow; x < s->flow + FLOW_WAYS; x++)
        if (x->key == key)
            return x;
    return NULL;
}

static bool is_silent(const struct flow *x, vi_time now)
{
    return !x->sent_at || now - x->sent_at > FLOW_REST;
}

bool flow_is_drained(const struct flow *x, vi_time now)
{
    return is_silent(x, now) || (x->is_acknowledged && x->burst == 0);
}

/* A heavy flow that is forgotten must not come back as a light one. Nobody knows it then, so for a
 * while all newcomers of its set begin as heavy. */
struct flow *flows_get(struct flows *all, vi_time now, uint64_t key)
{
    struct flow_set *s = set_of(all, key);
    struct flow *x = find(s, key);
    if (x)
        return x;

    x = s->flow;
    for (struct flow *other = x + 1; other < s->flow + FLOW_WAYS; other++)
        if (other->sent_at < x->sent_at)
            x = other;
    if (x->heavy && !flow_is_drained(x, now))
        s->crowded_at = now;

    *x = (struct flow){.key = key};
    if (s->crowded_at && now - s->crowded_at <= FLOW_REST) {
        x->heavy = true;
        x->sent_at = now;
    }
    return x;
}

/* ---- bursts ---- */

static bool is_before(uint32_t a, uint32_t b)
{
    return (a - b) >> 31; /* sequence numbers wrap: RFC 9293 §3.4 */
}

void flows_hear(struct flows *all, uint64_t key, const uint8_t *frame, const struct vnet_frame *f)
{
    struct flow *x = find(set_of(all, key), key);
    if (!x)
        return;

    if (f->proto != TCP) {
        x->burst = 0;
    } else if (frame[f->l4 + 13] & TCP_ACK) {
        x->is_acknowledged = true;
        if (!is_before(get_be32(frame + f->l4 + 8), x->awaited))
            x->burst = 0;
    }
}

static uint32_t burst_of(const struct flow *x, vi_time now)
{
    vi_time shrunk = x->is_acknowledged ? 0 : now - x->sent_at;

    return is_silent(x, now) || shrunk >= x->burst ? 0 : x->burst - (uint32_t)shrunk;
}

static bool is_too_large(const struct flow *x, vi_time now, const struct vnet_frame *f,
                         size_t queued)
{
    return burst_of(x, now) + queued > (f->proto == TCP ? FLOW_BURST_TCP : FLOW_BURST);
}

bool flow_is_heavy(const struct flow *x, vi_time now, const struct vnet_frame *f, size_t queued)
{
    bool was_heavy_lately = x->heavy_at && now - x->heavy_at <= FLOW_REST;

    return (x->heavy && !flow_is_drained(x, now)) || is_too_large(x, now, f, queued) ||
           (was_heavy_lately && queued >= LARGE_START);
}

/* By the IP header, because a short frame may be padded. */
static uint32_t tcp_payload(const uint8_t *frame, size_t len, const struct vnet_frame *f)
{
    size_t end = f->l3 + (f->v6 ? 40u + get_be16(frame + f->l3 + 4) : get_be16(frame + f->l3 + 2));

    return end > f->payload && end <= len ? (uint32_t)(end - f->payload) : 0;
}

void flow_sends(struct flow *x, vi_time now, const uint8_t *frame, size_t len,
                const struct vnet_frame *f, size_t queued)
{
    uint32_t before = burst_of(x, now), bytes = (uint32_t)len;

    x->heavy = flow_is_heavy(x, now, f, queued);
    if (is_too_large(x, now, f, queued))
        x->heavy_at = now;

    if (f->proto == TCP) {
        bytes = tcp_payload(frame, len, f);
        uint32_t end = get_be32(frame + f->l4 + 4) + bytes;
        if (before == 0 || is_before(x->awaited, end))
            x->awaited = end;
    }
    /* Beyond the limit the amount doesn't matter, and it must not wrap. */
    x->burst = before > FLOW_BURST_TCP ? before : before + bytes;
    x->sent_at = now;
}
