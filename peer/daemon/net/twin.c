/* See twin.h. A datagram is TWIN_PACKET, a random nonce of 24 bytes, and this, encrypted by
 * XChaCha20-Poly1305: version 1, flags 1, run 16, mine 16, yours 16, since 8, zero 2. */
#include "peer/daemon/net/twin.h"

#include <sodium.h>
#include <string.h>

#define VERSION 1
#define NONCE   crypto_aead_xchacha20poly1305_ietf_NPUBBYTES
#define TAG     crypto_aead_xchacha20poly1305_ietf_ABYTES
#define BODY    (TWIN_DATAGRAM - 1 - NONCE - TAG)

enum { WANTS = 1, SETTLED = 2, FRESH = 4, SPOKE = 8, COPY = 16 };

int twin_compare(const struct twin_facts *a, const struct twin_facts *b)
{
    if (a->copy != b->copy)
        return a->copy ? 1 : -1;
    if (a->settled && b->fresh)
        return -1;
    if (b->settled && a->fresh)
        return 1;
    if (a->since != b->since)
        return a->since < b->since ? -1 : 1;
    return vi_id_compare(&a->run, &b->run);
}

uint64_t twin_since(uint64_t before, uint64_t wall)
{
    return wall > before ? wall : before + 1;
}

void twin_init(struct twin *t, const uint8_t secret[32], struct vi_rng *rng)
{
    static const char label[] = "violin twin";
    memset(t, 0, sizeof *t);
    t->rng = rng;
    crypto_generichash(t->key, sizeof t->key, (const uint8_t *)label, sizeof label, secret, 32);
    vi_rng_id(rng, &t->me.run);
    vi_rng_id(rng, &t->mine[0]);
    vi_rng_id(rng, &t->mine[1]);
}

static void queue_datagram(struct twin *t, const struct mesh_addr *to, const struct vi_id *yours,
                           bool wants)
{
    uint8_t out[TWIN_DATAGRAM] = {TWIN_PACKET}, b[BODY] = {VERSION};
    b[1] =
        (uint8_t)((wants ? WANTS : 0) | (t->me.settled ? SETTLED : 0) | (t->me.fresh ? FRESH : 0) |
                  (t->me.spoke ? SPOKE : 0) | (t->me.copy ? COPY : 0));
    memcpy(b + 2, t->me.run.b, VI_ID_SIZE);
    memcpy(b + 18, t->mine[0].b, VI_ID_SIZE);
    memcpy(b + 34, yours->b, VI_ID_SIZE);
    for (int i = 0; i < 8; i++)
        b[50 + i] = (uint8_t)(t->me.since >> (8 * i));
    vi_rng_bytes(t->rng, out + 1, NONCE);
    crypto_aead_xchacha20poly1305_ietf_encrypt(out + 1 + NONCE, NULL, b, sizeof b, out, 1, NULL,
                                               out + 1, t->key);
    t->send(t->arg, to, out);
}

/* ---- asking ---- */

void twin_ask(struct twin *t, vi_time now, const struct mesh_addr *to)
{
    unsigned at = 0;
    for (unsigned i = 0; i < TWIN_ASKS; i++) {
        if (t->ask[i].left && mesh_addr_equal(&t->ask[i].to, to))
            return;
        if (t->ask[i].left < t->ask[at].left)
            at = i;
    }
    t->ask[at].to = *to;
    t->ask[at].left = TWIN_TRIES;
    t->ask[at].next = now;
    t->mine[1] = t->mine[0];
    vi_rng_id(t->rng, &t->mine[0]);
}

void twin_tick(struct twin *t, vi_time now)
{
    static const struct vi_id none;
    for (unsigned i = 0; i < TWIN_ASKS; i++) {
        if (!t->ask[i].left || t->ask[i].next > now)
            continue;
        t->ask[i].left--;
        t->ask[i].next = now + TWIN_EVERY;
        queue_datagram(t, &t->ask[i].to, &none, true);
    }
}

vi_time twin_deadline(const struct twin *t)
{
    vi_time at = VI_NEVER;
    for (unsigned i = 0; i < TWIN_ASKS; i++)
        if (t->ask[i].left && t->ask[i].next < at)
            at = t->ask[i].next;
    return at;
}

/* ---- what arrives ---- */

static bool may_answer(struct twin *t, vi_time now)
{
    if (now - t->answers_since >= VI_SEC) {
        t->answers_since = now;
        t->answers = 0;
    }
    return t->answers++ < TWIN_ANSWERS;
}

static void note_other_twin(struct twin *t, vi_time now, const struct mesh_addr *from,
                            const struct twin_facts *f)
{
    t->other = *f;
    t->other_at = *from;
    t->heard = now;
    for (unsigned i = 0; i < TWIN_ASKS; i++)
        if (mesh_addr_equal(&t->ask[i].to, from))
            t->ask[i].left = 0;
}

bool twin_datagram(struct twin *t, vi_time now, const struct mesh_addr *from, const uint8_t *data,
                   size_t len)
{
    struct twin_facts f = {.since = 0};
    struct vi_id mine, yours;
    uint8_t b[BODY];
    bool proved;
    if (len != TWIN_DATAGRAM || data[0] != TWIN_PACKET ||
        crypto_aead_xchacha20poly1305_ietf_decrypt(b, NULL, NULL, data + 1 + NONCE, BODY + TAG,
                                                   data, 1, data + 1, t->key) ||
        b[0] != VERSION)
        return false;
    memcpy(f.run.b, b + 2, VI_ID_SIZE);
    memcpy(mine.b, b + 18, VI_ID_SIZE);
    memcpy(yours.b, b + 34, VI_ID_SIZE);
    for (int i = 0; i < 8; i++)
        f.since |= (uint64_t)b[50 + i] << (8 * i);
    f.settled = b[1] & SETTLED;
    f.fresh = b[1] & FRESH;
    f.spoke = b[1] & SPOKE;
    f.copy = b[1] & COPY;
    if (vi_id_equal(&f.run, &t->me.run))
        return false; /* our own datagram has come back */
    proved = vi_id_equal(&yours, &t->mine[0]) || vi_id_equal(&yours, &t->mine[1]);
    if (proved)
        note_other_twin(t, now, from, &f);
    if ((b[1] & WANTS) && may_answer(t, now))
        queue_datagram(t, from, &mine, !proved);
    return proved;
}
