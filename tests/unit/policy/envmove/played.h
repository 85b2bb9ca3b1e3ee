/* One representative's core, with its domain played by the test. */
#ifndef TESTS_ENVMOVE_PLAYED_H
#define TESTS_ENVMOVE_PLAYED_H

#include <string.h>

#include "peer/base/err.h"
#include "policy/envmove/internal.h"
#include "policy/envmove/survey.h"
#include "tests/unit/unit.h"

#define GIB    ((int64_t)1 << 20)
#define HOSTS  100 /* of the domain; 80 with room, 0 … 19 are short */
#define SHORTS 20

static struct {
    struct vi_id host[HOSTS], env[2], foreign, domain;
    struct envmoves *s;
    struct vi_rng rng;
    vi_time now;
    bool arriving, here, busy, abroad, too_busy;
    unsigned foreign_here;    /* guests of that home on each host */
    struct vi_id counted;     /* whose guests were asked about */
    int stays;                /* of which environment a host says so; -1: none */
    double free_pct;          /* of the other domain */
    struct envmove_guest own; /* a look lists it, unless it has no size */
    unsigned listed;          /* so many hosts are alive; 0: all */
    unsigned asked[HOSTS];
    struct envmove_effect fx[512];
    unsigned n_fx;
} t;

static inline void id_of(struct vi_id *id, unsigned kind, unsigned n)
{
    memset(id, 0, sizeof *id);
    id->b[0] = (uint8_t)kind;
    id->b[1] = (uint8_t)n;
}

static inline enum envmove_kin kin(void *arg, const struct vi_id *peer, struct vi_id *domain)
{
    (void)arg;
    if (!vi_id_equal(peer, &t.foreign))
        return ENVMOVE_OWN;
    *domain = t.domain;
    return ENVMOVE_FOREIGN;
}

static inline bool representative(void *arg, const struct vi_id *domain, struct vi_id *peer)
{
    (void)arg;
    *peer = domain ? t.foreign : t.host[HOSTS - 1];
    return true;
}

static inline bool env(void *arg, const struct vi_id *id, struct envmove_env *out)
{
    (void)arg;
    (void)id;
    *out = (struct envmove_env){.home = t.domain,
                                .at_home = !t.abroad,
                                .allowed = true,
                                .limits = {.guests = 1000, .kb = (uint64_t)1 << 40, .pct = 1e6}};
    return true;
}

/* Those with the most room, as envmove.h wants them. */
static inline unsigned hosts(void *arg, const struct vi_id *id, const struct vi_id *home,
                             struct vi_id *out, unsigned most)
{
    unsigned n = 0;
    (void)arg;
    t.counted = home ? *home : t.counted;
    most = t.listed ? t.listed : most;
    for (unsigned i = HOSTS; !id && i > 0 && n < most; i--)
        out[n++] = t.host[i - 1];
    return n;
}

static inline unsigned domains(void *arg, const struct vi_id *id, uint64_t kb, double pct,
                               struct vi_id *out, unsigned most)
{
    (void)arg, (void)id, (void)kb;
    if (most)
        out[0] = t.domain;
    return most && pct <= t.free_pct;
}

static inline void look(void *arg, const struct vi_id *id, const struct vi_id *home,
                        struct envmove_seen *out)
{
    (void)arg, (void)id, (void)home;
    *out = (struct envmove_seen){.load.total_kb = 8 * (uint64_t)GIB,
                                 .free_kb = 8 * GIB,
                                 .load.capacity_pct = 100,
                                 .free_pct = 100,
                                 .of_home.guests = t.foreign_here};
    if (t.own.kb)
        out->guest[out->n++] = t.own;
}

static inline bool guest(void *arg, const struct vi_id *uuid, bool *busy)
{
    (void)arg, (void)uuid;
    *busy = t.busy;
    return t.here;
}

static inline bool too_busy(void *arg, const struct vi_id *uuid)
{
    (void)arg, (void)uuid;
    return t.too_busy;
}

static inline bool arriving(void *arg, const struct vi_id *uuid)
{
    (void)arg, (void)uuid;
    return t.arriving;
}

static inline int can_take(void *arg, uint64_t kb, double pct, uint64_t leased_kb,
                           double leased_pct, char *why, size_t cap)
{
    (void)arg, (void)kb, (void)pct, (void)leased_kb, (void)leased_pct, (void)why, (void)cap;
    return 0;
}

static inline int set_up(void **state)
{
    struct envmove_config c;
    (void)state;
    memset(&t, 0, sizeof t);
    t.stays = -1;
    t.free_pct = 1e6;
    t.now = VI_HOUR;
    for (unsigned i = 0; i < HOSTS; i++)
        id_of(&t.host[i], 1, i);
    id_of(&t.env[0], 3, 0);
    id_of(&t.env[1], 3, 1);
    id_of(&t.foreign, 1, 200);
    id_of(&t.domain, 4, 1);
    vi_rng_seed(&t.rng, 1);
    envmove_config_init(&c);
    c.self = t.host[HOSTS - 1];
    c.hooks = (struct envmove_hooks){.kin = kin,
                                     .representative = representative,
                                     .env = env,
                                     .hosts = hosts,
                                     .domains = domains,
                                     .look = look,
                                     .guest = guest,
                                     .too_busy = too_busy,
                                     .arriving = arriving,
                                     .can_take = can_take};
    t.s = envmoves_new(&c, &t.rng, t.now);
    return t.s ? 0 : -1;
}

static inline int tear_down(void **state)
{
    (void)state;
    envmoves_free(t.s);
    return 0;
}

static inline void step(struct envmove_event *ev)
{
    const struct envmove_effect *fx;
    assert_int_equal(envmoves_step(t.s, t.now, ev), 0);
    t.n_fx = 0;
    while ((fx = envmoves_effect(t.s)))
        if (t.n_fx < 512)
            t.fx[t.n_fx++] = *fx;
}

static inline void say(const struct vi_id *from, const struct envmove_msg *m)
{
    uint8_t b[ENVMOVE_MESSAGE_MAX];
    int n = encode_as(envmove_msg, m, b, sizeof b);
    struct envmove_event ev = {
        .kind = ENVMOVE_EV_MESSAGE, .peer = *from, .data = b, .len = (size_t)n};
    assert_true(n > 0);
    step(&ev);
}

static inline void tick(void)
{
    struct envmove_event ev = {.kind = ENVMOVE_EV_TICK};
    step(&ev);
}

#endif
