/* A LAN that is bridged into an environment: beacons, and who keeps the LAN. See attachment.h. */
#include "overlay/switch/attachment.h"

#include <sodium.h>
#include <string.h>

#include "overlay/switch/switch.h"
#include "peer/base/bytes.h"

#define VERSION 1
#define SIG     64
#define BODY    (ATTACH_FRAME - SIG)

_Static_assert(ATTACH_TYPE == FORWARD_BEACON_TYPE, "the switch knows beacons");
_Static_assert(BODY == 14 + FORWARD_BEACON_MAGIC + 1 + 16 + 16 + 8 + 8, "a beacon's fields");

static const char label[] = "violin attached";

static void input(crypto_sign_state *st, const uint8_t *frame)
{
    crypto_sign_init(st);
    crypto_sign_update(st, (const uint8_t *)label, sizeof label);
    crypto_sign_update(st, frame, BODY);
}

static void put_addresses(uint8_t *p, const struct attach_beacon *b)
{
    memset(p, 0xff, 6);
    p[6] = 2; /* a locally administered MAC address, made from the host's id */
    memcpy(p + 7, b->host.b, 5);
}

bool attach_beacon_has_addresses(const struct attach_beacon *b, const uint8_t frame[ATTACH_FRAME])
{
    uint8_t own[12];
    put_addresses(own, b);
    return memcmp(frame, own, sizeof own) == 0;
}

void attach_beacon_encode(const struct attach_beacon *b, const uint8_t sk[64],
                          uint8_t out[ATTACH_FRAME])
{
    crypto_sign_state st;
    uint8_t *p = out;
    put_addresses(p, b);
    put_be(p + 12, 2, ATTACH_TYPE);
    memcpy(p + 14, FORWARD_BEACON_TEXT, FORWARD_BEACON_MAGIC);
    p += 14 + FORWARD_BEACON_MAGIC;
    *p++ = (uint8_t)(VERSION + b->kind);
    memcpy(p, b->env.b, 16);
    memcpy(p + 16, b->host.b, 16);
    put_be(p + 32, 8, b->rank);
    put_be(p + 40, 8, b->count);
    input(&st, out);
    crypto_sign_final_create(&st, out + BODY, NULL, sk);
}

bool attach_beacon_decode(struct attach_beacon *b, const uint8_t *frame, size_t len)
{
    const uint8_t *p = frame + 14 + FORWARD_BEACON_MAGIC;
    if (len != ATTACH_FRAME || get_be16(frame + 12) != ATTACH_TYPE ||
        memcmp(frame + 14, FORWARD_BEACON_TEXT, FORWARD_BEACON_MAGIC) != 0 || p[0] < VERSION ||
        p[0] > VERSION + ATTACH_ANSWER)
        return false;
    b->kind = (enum attach_kind)(p[0] - VERSION);
    memcpy(b->env.b, p + 1, 16);
    memcpy(b->host.b, p + 17, 16);
    b->rank = get_be(p + 33, 8);
    b->count = get_be(p + 41, 8);
    return true;
}

bool attach_beacon_verify(const uint8_t frame[ATTACH_FRAME], const uint8_t pk[32])
{
    crypto_sign_state st;
    input(&st, frame);
    return crypto_sign_final_verify(&st, frame + BODY, pk) == 0;
}

/* ---- the state ---- */

void attach_begin(struct attach *a, const struct vi_id *self, uint64_t rank, bool on, vi_time now)
{
    memset(a, 0, sizeof *a);
    a->self = *self;
    a->rank = rank;
    a->state = on ? ATTACH_ON : ATTACH_LISTENING;
    a->until = on ? now : now + ATTACH_LISTEN;
    a->next = now;
}

void attach_heard(struct attach *a, vi_time now, const struct attach_beacon *b)
{
    bool older = b->rank < a->rank || (b->rank == a->rank && vi_id_compare(&b->host, &a->self) < 0);
    bool same = vi_id_equal(&b->host, &a->by);
    if (!older && !vi_id_equal(&b->host, &a->self))
        a->next = now; /* it has missed our beacons, and must hear one before it joins */
    if (vi_id_equal(&b->host, &a->self) || !older || (same && b->count <= a->by_count))
        return; /* it is our own beacon, or one that ranks behind us, or a repeated one */
    a->by = b->host;
    a->by_count = b->count;
    a->state = ATTACH_HELD;
    a->until = now + ATTACH_HOLD;
}

bool attach_tick(struct attach *a, vi_time now)
{
    if (a->state != ATTACH_ON && now >= a->until) {
        a->state = ATTACH_ON;
        a->until = now + ATTACH_CLAIM;
        a->next = now;
    }
    if (a->state != ATTACH_ON || now < a->next)
        return false;
    a->next = now + ATTACH_EVERY;
    return true;
}

bool attach_is_joined(const struct attach *a, vi_time now)
{
    return a->state == ATTACH_ON && now >= a->until;
}

vi_time attach_deadline(const struct attach *a)
{
    return a->state == ATTACH_ON ? a->next : a->until;
}
