/* Two handover cores whose messages a test passes by hand: what the unit tests of the handover
 * share. Index 0 is the source, 1 the destination. */
#ifndef TESTS_UNIT_HANDOVER_PAIR_H
#define TESTS_UNIT_HANDOVER_PAIR_H

#include <sodium.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/err.h"
#include "peer/base/wire.h"
#include "policy/handover/internal.h"
#include "tests/unit/unit.h"

static struct handovers *core[2];
static struct vi_id id[3];
static uint8_t pk[2][32], sk[2][64];
static struct vi_rng rng;
static vi_time now;
static struct handover_effect last[HANDOVER_FX_FORGET + 1]; /* of each kind, the latest taken */
static unsigned taken[HANDOVER_FX_FORGET + 1];
static struct handover_effect sends[OFFER_PARTS_MAX]; /* taken at the last look */
static struct handover_guest guest;

static bool key_of(void *arg, const struct vi_id *peer, uint8_t out[32])
{
    (void)arg;
    for (unsigned i = 0; i < 2; i++)
        if (vi_id_equal(peer, &id[i])) {
            memcpy(out, pk[i], 32);
            return true;
        }
    return false;
}

static int set_up(void **state)
{
    (void)state;
    vi_rng_seed(&rng, 4);
    now = VI_SEC;
    for (unsigned i = 0; i < 3; i++)
        memset(id[i].b, (int)i + 1, VI_ID_SIZE);
    for (unsigned i = 0; i < 2; i++) {
        struct handover_config c = {.self = id[i], .key_of = key_of};
        crypto_sign_keypair(pk[i], sk[i]);
        memcpy(c.sign_key, sk[i], 64);
        memset(c.boot.b, 0x40 + (int)i, VI_ID_SIZE);
        core[i] = handovers_new(&c, &rng, now);
        assert_non_null(core[i]);
    }
    memset(&guest, 0, sizeof guest);
    memset(guest.uuid.b, 9, VI_ID_SIZE);
    memset(guest.env.b, 8, VI_ID_SIZE);
    strcpy(guest.name, "web-1");
    guest.domid = 7;
    guest.kb = 262144;
    guest.pct = 12.5;
    guest.n_macs = 1;
    memset(guest.macs[0], 2, 6);
    guest.description_len = 5;
    memcpy(guest.description, "words", 5);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    handovers_free(core[0]);
    handovers_free(core[1]);
    return 0;
}

static struct vi_id handover_id(uint8_t n)
{
    struct vi_id h;
    memset(h.b, 0x70 + n, VI_ID_SIZE);
    return h;
}

static void drain(unsigned n)
{
    const struct handover_effect *fx;
    memset(taken, 0, sizeof taken);
    while ((fx = handovers_effect(core[n]))) {
        if (fx->kind == HANDOVER_FX_SEND && taken[fx->kind] < OFFER_PARTS_MAX)
            sends[taken[fx->kind]] = *fx;
        last[fx->kind] = *fx;
        taken[fx->kind]++;
    }
}

static inline int begin(uint8_t n)
{
    struct handover_event ev = {.kind = HANDOVER_EV_START,
                                .id = handover_id(n),
                                .peer = id[1],
                                .guest = &guest,
                                .epoch = 3};
    int err = handovers_step(core[0], now, &ev);
    drain(0);
    return err;
}

static void message(unsigned to, const struct vi_id *from, const struct handover_effect *fx)
{
    struct handover_event ev = {
        .kind = HANDOVER_EV_MESSAGE, .peer = *from, .data = fx->data, .len = fx->len};
    handovers_step(core[to], now, &ev);
    drain(to);
}

/* What was sent passes over. */
static inline void pass(unsigned from, unsigned to)
{
    struct handover_effect all[4];
    unsigned n = taken[HANDOVER_FX_SEND];
    assert_in_range(n, 1, 4);
    memcpy(all, sends, sizeof all);
    for (unsigned i = 0; i < n; i++) {
        assert_true(vi_id_equal(&all[i].peer, &id[to]));
        message(to, &id[from], &all[i]);
    }
}

static inline void tell(unsigned n, enum handover_event_kind kind, int err)
{
    struct handover_event ev = {
        .kind = kind, .id = handover_id(1), .err = err, .why = err ? "no" : NULL};
    handovers_step(core[n], now, &ev);
    drain(n);
}

static inline void domain(unsigned n, uint32_t domid, bool running, bool paused, bool suspended)
{
    struct handover_event ev = {.kind = HANDOVER_EV_HV,
                                .id = handover_id(1),
                                .domid = domid,
                                .domain = {.known = true,
                                           .there = true,
                                           .domid = domid,
                                           .running = running,
                                           .paused = paused,
                                           .suspended = suspended}};
    handovers_step(core[n], now, &ev);
    drain(n);
}

static inline enum handover_state state_of(unsigned n, uint8_t h)
{
    struct vi_id i = handover_id(h);
    struct handover_view v;
    assert_true(handover_find(core[n], &i, &v));
    return v.state;
}

static inline void wait_for(unsigned n, vi_time t)
{
    struct handover_event tick = {.kind = HANDOVER_EV_TICK};
    now += t;
    handovers_step(core[n], now, &tick);
    drain(n);
}

/* Until the guest's memory arrives at the destination. */
static inline void to_the_stream(void)
{
    assert_int_equal(begin(1), 0);
    pass(0, 1); /* OFFER */
    tell(1, HANDOVER_EV_ADMITTED, 0);
    pass(1, 0); /* RESERVE */
    pass(0, 1); /* MEMORY, ACCEPT */
    tell(1, HANDOVER_EV_PERSISTED, 0);
    pass(1, 0); /* READY */
    tell(0, HANDOVER_EV_PERSISTED, 0);
    tell(1, HANDOVER_EV_ARRIVING, 0);
}

/* Until it has said RESTORED, with a copy that has so much memory. */
static inline void to_the_answer(uint32_t domid, uint64_t kb)
{
    struct handover_event made = {
        .kind = HANDOVER_EV_HV, .id = handover_id(1), .domid = domid, .domain = {.kb = kb}};
    tell(0, HANDOVER_EV_HV, 0);
    tell(0, HANDOVER_EV_PERSISTED, 0);
    handovers_step(core[1], now, &made);
    drain(1);
    tell(1, HANDOVER_EV_PERSISTED, 0);
    pass(1, 0); /* RESTORED */
}

#endif
