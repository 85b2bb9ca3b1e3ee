/* An overloaded domain's decision, and what hosts remember of moves: one representative's core, its
 * domain played. Moves from their beginning to their end, under faults, are
 * tests/sim/envmove/envmove_main.c's. */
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

static void id_of(struct vi_id *id, unsigned kind, unsigned n)
{
    memset(id, 0, sizeof *id);
    id->b[0] = (uint8_t)kind;
    id->b[1] = (uint8_t)n;
}

static enum envmove_kin kin(void *arg, const struct vi_id *peer, struct vi_id *domain)
{
    (void)arg;
    if (!vi_id_equal(peer, &t.foreign))
        return ENVMOVE_OWN;
    *domain = t.domain;
    return ENVMOVE_FOREIGN;
}

static bool representative(void *arg, const struct vi_id *domain, struct vi_id *peer)
{
    (void)arg;
    *peer = domain ? t.foreign : t.host[HOSTS - 1];
    return true;
}

static bool env(void *arg, const struct vi_id *id, struct envmove_env *out)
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
static unsigned hosts(void *arg, const struct vi_id *id, const struct vi_id *home,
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

static unsigned domains(void *arg, const struct vi_id *id, uint64_t kb, double pct,
                        struct vi_id *out, unsigned most)
{
    (void)arg, (void)id, (void)kb;
    if (most)
        out[0] = t.domain;
    return most && pct <= t.free_pct;
}

static void look(void *arg, const struct vi_id *id, const struct vi_id *home,
                 struct envmove_seen *out)
{
    (void)arg, (void)id, (void)home;
    *out = (struct envmove_seen){.total_kb = 8 * (uint64_t)GIB,
                                 .free_kb = 8 * GIB,
                                 .capacity_pct = 100,
                                 .free_pct = 100,
                                 .of_home.guests = t.foreign_here};
    if (t.own.kb)
        out->guest[out->n++] = t.own;
}

static bool guest(void *arg, const struct vi_id *uuid, bool *busy)
{
    (void)arg, (void)uuid;
    *busy = t.busy;
    return t.here;
}

static bool too_busy(void *arg, const struct vi_id *uuid)
{
    (void)arg, (void)uuid;
    return t.too_busy;
}

static bool arriving(void *arg, const struct vi_id *uuid)
{
    (void)arg, (void)uuid;
    return t.arriving;
}

static int can_take(void *arg, uint64_t kb, double pct, uint64_t leased_kb, double leased_pct,
                    char *why, size_t cap)
{
    (void)arg, (void)kb, (void)pct, (void)leased_kb, (void)leased_pct, (void)why, (void)cap;
    return 0;
}

static int set_up(void **state)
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

static int tear_down(void **state)
{
    (void)state;
    envmoves_free(t.s);
    return 0;
}

static void step(struct envmove_event *ev)
{
    const struct envmove_effect *fx;
    assert_int_equal(envmoves_step(t.s, t.now, ev), 0);
    t.n_fx = 0;
    while ((fx = envmoves_effect(t.s)))
        if (t.n_fx < 512)
            t.fx[t.n_fx++] = *fx;
}

static void say(const struct vi_id *from, const struct envmove_msg *m)
{
    uint8_t b[ENVMOVE_MESSAGE_MAX];
    int n = envmove_encode(m, b, sizeof b);
    struct envmove_event ev = {
        .kind = ENVMOVE_EV_MESSAGE, .peer = *from, .data = b, .len = (size_t)n};
    assert_true(n > 0);
    step(&ev);
}

static void tick(void)
{
    struct envmove_event ev = {.kind = ENVMOVE_EV_TICK};
    step(&ev);
}

/* A host that is short has a guest of each environment, of which one is large; one with room has
 * none. */
static void answer(unsigned host, const struct envmove_msg *asked)
{
    static struct envmove_msg m;
    memset(&m, 0, sizeof m);
    m.kind = ENVMOVE_MSG_SEEN;
    m.n = asked->n;
    m.more = asked->more;
    m.seen = (struct envmove_seen){.total_kb = 8 * (uint64_t)GIB,
                                   .free_kb = 4 * GIB,
                                   .capacity_pct = 100,
                                   .free_pct = host < SHORTS ? -80 : 0};
    for (unsigned e = 0; host < SHORTS && e < 2; e++) {
        struct envmove_guest *g = &m.seen.guest[m.seen.n++];
        id_of(&g->uuid, 2, 2 * host + e);
        g->env = t.env[e];
        g->kb = g->size_kb = (uint64_t)GIB / (e ? 1 : 2);
        g->pct = 90;
        g->movable = g->running = true;
        g->stays = (int)e == t.stays && host == 7;
    }
    say(&t.host[host], &m);
}

/* All say that they are short; the looks are answered. Returns the environment that is to go; -1:
 * none. */
static int decided(void)
{
    struct envmove_event on = {.kind = ENVMOVE_EV_REPRESENT, .on = true};
    struct envmove_msg is_short = {.kind = ENVMOVE_MSG_SHORT};
    static struct envmove_effect fx[512];
    static struct envmove_msg m;
    struct envmove_view v;
    unsigned n, pos = 0;
    step(&on);
    for (unsigned k = 0; k < 3; k++)
        for (unsigned i = 0; i < SHORTS; i++)
            say(&t.host[i], &is_short);
    t.now += ENVMOVE_AGAIN; /* who hasn't answered is asked again */
    tick();
    n = t.n_fx;
    memcpy(fx, t.fx, sizeof fx);
    for (unsigned i = 0; i < n; i++)
        for (unsigned h = 0; h < HOSTS; h++)
            if (fx[i].kind == ENVMOVE_FX_SEND && vi_id_equal(&fx[i].peer, &t.host[h]) &&
                !envmove_decode(&m, fx[i].data, fx[i].len) && m.kind == ENVMOVE_MSG_LOOK) {
                t.asked[h]++;
                answer(h, &m);
            }
    t.now += 5 * VI_SEC;
    tick();
    while (envmove_next(t.s, &pos, &v))
        if (v.part == ENVMOVE_LEAD)
            return v.env.b[1];
    return -1;
}

/* Of a hundred hosts it looks at 68: those that are short are among them, and what they have is
 * what counts. */
static void test_the_short_ones_are_looked_at(void **state)
{
    unsigned n = 0;
    (void)state;
    assert_int_equal(decided(), 0); /* the cheaper */
    for (unsigned h = 0; h < HOSTS; h++) {
        n += t.asked[h] > 0;
        assert_true(h >= SHORTS || t.asked[h]);
    }
    assert_in_range(n, ENVMOVE_HOSTS - 1, ENVMOVE_HOSTS); /* itself isn't asked by a message */
}

/* One host says that an environment has just moved, or has no move left: it stays, though nobody
 * here knows it. */
static void test_one_that_moved_stays(void **state)
{
    (void)state;
    t.stays = 0;
    assert_int_equal(decided(), 1);
}

/* Each environment wants 1800 % of a CPU, and gets 1000 %. */
static void test_it_settles_for_less_cpu(void **state)
{
    static const struct {
        double free_pct, asked_pct;
    } cases[] = {{1800, 1800}, {1700, 1250}, {1200, 0}};
    for (unsigned i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        tear_down(state);
        set_up(state);
        t.free_pct = cases[i].free_pct;
        assert_int_equal(decided(), cases[i].asked_pct > 0 ? 0 : -1);
        assert_float_equal((1800 * t.s->lead[0].cpu_part), cases[i].asked_pct, 1);
    }
}

static void test_advice_does_not_delay_mode_auto(void **state)
{
    (void)state;
    envmoves_set_automatic(t.s, false);
    assert_int_equal(decided(), -1);
    envmoves_set_automatic(t.s, true);
    assert_int_equal(decided(), 0);
}

/* ---- limits ---- */

/* Asked for room by another domain: every host says how many guests of its it has. Returns what
 * comes of it. */
static const char *asked_for_room(unsigned each)
{
    static struct envmove_view v;
    static struct envmove_msg m, seen;
    static struct envmove_effect fx[512];
    struct envmove_event on = {.kind = ENVMOVE_EV_REPRESENT, .on = true};
    unsigned pos = 0, n;
    t.abroad = true;
    t.foreign_here = each;
    step(&on);
    memset(&m, 0, sizeof m);
    m.kind = ENVMOVE_MSG_ASK;
    m.move.b[0] = 5;
    m.n = 1;
    m.plan.env = t.env[0];
    m.plan.domain = t.domain;
    m.plan.n = 1;
    id_of(&m.plan.g[0].uuid, 2, 1);
    m.plan.g[0].from = t.foreign;
    m.plan.g[0].kb = (uint64_t)GIB;
    m.plan.g[0].pct = 10;
    say(&t.foreign, &m);
    t.now += ENVMOVE_AGAIN;
    tick();
    n = t.n_fx;
    memcpy(fx, t.fx, sizeof fx);
    for (unsigned i = 0; i < n; i++)
        if (fx[i].kind == ENVMOVE_FX_SEND && !envmove_decode(&m, fx[i].data, fx[i].len) &&
            m.kind == ENVMOVE_MSG_LOOK) {
            memset(&seen, 0, sizeof seen);
            seen.kind = ENVMOVE_MSG_SEEN;
            seen.n = m.n;
            seen.seen = (struct envmove_seen){.total_kb = 8 * (uint64_t)GIB,
                                              .free_kb = 8 * GIB,
                                              .capacity_pct = 100,
                                              .free_pct = 100,
                                              .of_home.guests = each};
            say(&fx[i].peer, &seen);
        }
    t.now += ENVMOVE_LOOK_FOR;
    tick();
    while (envmove_next(t.s, &pos, &v))
        if (v.part == ENVMOVE_ROOM)
            return v.why[0] ? v.why : envmove_phase_text(v.phase);
    return "";
}

static void test_guests_that_cant_be_counted(void **state)
{
    (void)state;
    assert_string_equal(asked_for_room(0), "taking leases");
    assert_true(vi_id_equal(&t.counted, &t.domain));
    tear_down(NULL);
    set_up(NULL);
    assert_non_null(strstr(asked_for_room(1),
                           "can't be counted")); /* on all 68 that are looked at, of a hundred */
}

/* ---- leases ---- */

static unsigned leases(void)
{
    struct envmove_view v;
    unsigned pos = 0, n = 0;
    while (envmove_next(t.s, &pos, &v))
        n += v.part == ENVMOVE_LEASE;
    return n;
}

static void take_lease_of(const struct vi_id *move, const struct vi_id *uuid, uint64_t kb)
{
    struct envmove_msg m = {.kind = ENVMOVE_MSG_LEASE,
                            .move = *move,
                            .env = t.env[0],
                            .home = t.domain,
                            .guest = *uuid,
                            .peer = t.foreign,
                            .kb = kb,
                            .pct = 50,
                            .n = 1};
    struct envmove_event done = {.kind = ENVMOVE_EV_PERSISTED};
    say(&t.host[1], &m);
    for (unsigned i = 0; i < t.n_fx; i++)
        if (t.fx[i].kind == ENVMOVE_FX_PERSIST) {
            done.id = t.fx[i].id;
            step(&done);
            return;
        }
}

static void take_lease(const struct vi_id *move, const struct vi_id *uuid)
{
    take_lease_of(move, uuid, GIB);
}

static void test_a_lease_grows_and_does_not_shrink(void **state)
{
    struct vi_id move = {{5}}, uuid = {{2}};
    uint64_t kb;
    double pct;

    (void)state;
    take_lease_of(&move, &uuid, GIB);
    take_lease_of(&move, &uuid, 2 * GIB);
    take_lease_of(&move, &uuid, GIB);
    assert_int_equal(envmove_leased(t.s, &kb, &pct), 1);
    assert_int_equal(kb, 2 * GIB);
}

/* It comes, and is gone before anybody sees it in the list of guests: its lease goes with it, and
 * isn't given again for the move that brought it. Its environment is known to have moved. */
static void test_it_comes_and_goes(void **state)
{
    struct envmove_event came = {.kind = ENVMOVE_EV_CAME};
    struct vi_id move = {{5}}, other = {{6}};
    uint64_t kb;
    double pct;
    (void)state;
    id_of(&came.guest, 2, 1);
    take_lease(&move, &came.guest);
    assert_int_equal(leases(), 1);
    t.arriving = true;
    t.now += VI_MIN; /* longer than its term: a handover is under way */
    tick();
    assert_int_equal(leases(), 1);
    t.arriving = false;
    step(&came);
    assert_int_equal(envmove_leased(t.s, &kb, &pct), 1); /* until it is listed */
    t.now += ENVMOVE_CAME_FOR;
    tick();
    assert_int_equal(leases(), 0);
    assert_true(envmove_recent(t.s, t.now, &t.env[0]) && !envmove_recent(t.s, t.now, &t.env[1]));
    take_lease(&move, &came.guest);
    assert_int_equal(leases(), 0);
    take_lease(&other, &came.guest);
    assert_int_equal(leases(), 1);
}

static void test_a_lease_admits_any_cpu_demand(void **state)
{
    struct vi_id move = {{5}}, uuid = {{2}};
    struct policy_needs needs = {.pct = 100};
    uint64_t kb = 0;
    double pct = 0;
    bool leased;
    (void)state;
    assert_int_equal(survey_admit(t.s, t.now, &uuid, &t.host[0], false, &needs, &kb, &pct, &leased),
                     0);
    assert_false(needs.crowds);
    take_lease(&move, &uuid);
    assert_int_equal(survey_admit(t.s, t.now, &uuid, &t.foreign, true, &needs, &kb, &pct, &leased),
                     0);
    assert_true(needs.crowds);
}

/* One that failed may be tried again: its lease stays. */
static void test_it_does_not_come(void **state)
{
    struct vi_id move = {{5}}, uuid;
    (void)state;
    id_of(&uuid, 2, 1);
    take_lease(&move, &uuid);
    t.arriving = true;
    tick();
    t.arriving = false;
    t.now += ENVMOVE_TERM / 2;
    tick();
    assert_int_equal(leases(), 1);
    t.now += ENVMOVE_TERM / 2;
    tick();
    assert_int_equal(leases(), 0);
}

static void test_a_lease_stays_while_the_guests_are_unknown(void **state)
{
    struct vi_id move = {{5}}, uuid = {{2}};
    (void)state;
    take_lease(&move, &uuid);
    t.here = t.busy = true;
    t.now += VI_SEC;
    tick();
    assert_int_equal(leases(), 1);

    t.busy = false;
    t.now += VI_SEC;
    tick();
    assert_int_equal(leases(), 0);
}

/* A representative died after GO. A host that has heard it tells the next one, and is cut off
 * before it answers again: all the same the move only goes forward. */
static void test_takes_over_after_go(void **state)
{
    struct envmove_event on = {.kind = ENVMOVE_EV_REPRESENT, .on = true};
    struct envmove_msg held = {.kind = ENVMOVE_MSG_HELD, .n = 1 << 16, .flag = true};
    struct envmove_lead *l;
    (void)state;
    id_of(&held.move, 5, 1);
    held.plan = (struct envmove_places){
        .env = t.env[0], .domain = t.domain, .lead = t.host[5], .version = 1, .n = 2};
    for (unsigned i = 0; i < 2; i++) {
        id_of(&held.plan.g[i].uuid, 2, i);
        held.plan.g[i].from = t.host[i];
        held.plan.g[i].to = t.foreign;
        held.plan.g[i].kb = (uint64_t)GIB;
    }
    step(&on);
    say(&t.host[0], &held);
    l = envmove_lead_find(t.s, &held.move);
    assert_non_null(l);
    assert_int_equal(l->phase, LEAD_TAKING_OVER);
    held.n = l->ballot;
    held.flag = false; /* the other host hasn't heard of GO */
    say(&t.host[1], &held);
    for (unsigned i = 0; i < 20; i++) {
        t.now += VI_SEC;
        tick();
    }
    assert_int_equal(l->phase, LEAD_GOING);
}

/* ---- who has begun a move ---- */

static const struct envmove_effect *effect_of(enum envmove_effect_kind kind)
{
    for (unsigned i = 0; i < t.n_fx; i++)
        if (t.fx[i].kind == kind)
            return &t.fx[i];
    return NULL;
}

/* Confirms the record that the last step has asked for, and returns it. */
static struct envmove_effect written(void)
{
    struct envmove_effect record;
    assert_non_null(effect_of(ENVMOVE_FX_PERSIST));
    record = *effect_of(ENVMOVE_FX_PERSIST);
    step(&(struct envmove_event){.kind = ENVMOVE_EV_PERSISTED, .id = record.id});
    return record;
}

static void anew(void)
{
    tear_down(NULL);
    set_up(NULL);
}

static struct envmove_msg with_one_guest(enum envmove_kind kind, uint64_t ballot, unsigned host)
{
    struct envmove_msg m = {.kind = kind, .move = {{5}}, .n = ballot, .round = 1, .flag = true};
    m.plan = (struct envmove_places){
        .env = t.env[0], .domain = t.domain, .lead = t.host[5], .version = 1, .n = 1};
    m.plan.g[0] = (struct envmove_moving){{{2}}, t.host[host], t.foreign, .kb = (uint64_t)GIB};
    return m;
}

/* Time passes, and the destination renews the lease. Returns the migration that begins, or NULL. */
static const struct envmove_effect *next_migration(void)
{
    static struct envmove_msg m;
    for (unsigned seconds = 0; seconds < 60; seconds++) {
        t.now += VI_SEC;
        tick();
        for (unsigned i = 0; !effect_of(ENVMOVE_FX_MOVE) && i < t.n_fx; i++)
            if (t.fx[i].kind == ENVMOVE_FX_SEND && !envmove_decode(&m, t.fx[i].data, t.fx[i].len) &&
                m.kind == ENVMOVE_MSG_RENEW_LEASE) {
                m.kind = ENVMOVE_MSG_LEASED;
                say(&t.foreign, &m);
            }
        if (effect_of(ENVMOVE_FX_MOVE))
            return effect_of(ENVMOVE_FX_MOVE);
    }
    return NULL;
}

/* A new host gets a grant and GO with this ballot. Returns its record. */
static struct envmove_effect gets_go(uint64_t ballot)
{
    struct envmove_msg m = with_one_guest(ENVMOVE_MSG_GRANT, ballot, HOSTS - 1);
    anew();
    t.here = true;
    m.plan.g[0].to = (struct vi_id){0}; /* the first grant comes before the places */
    say(&t.host[5], &m);
    written();
    m = with_one_guest(ENVMOVE_MSG_GO, ballot, HOSTS - 1);
    m.plan.version++;
    say(&t.host[5], &m);
    return written();
}

static uint64_t taken_over(uint64_t ballot)
{
    struct envmove_msg held = with_one_guest(ENVMOVE_MSG_HELD, ballot, 0);
    anew();
    step(&(struct envmove_event){.kind = ENVMOVE_EV_REPRESENT, .on = true});
    say(&t.host[0], &held);
    assert_true(t.s->lead[0].ballot > ballot);
    return t.s->lead[0].ballot;
}

/* It holds under the first lead and under the next one, and also after the host's restart. */
static void assert_ordered(uint64_t first_ballot, bool ordered)
{
    const uint64_t ballots[] = {first_ballot, taken_over(first_ballot)};
    for (unsigned i = 0; i < 4; i++) {
        struct envmove_effect record = gets_go(ballots[i / 2]);
        const struct envmove_effect *fx;
        if (i % 2) {
            anew();
            t.here = true;
            step(&(struct envmove_event){.kind = ENVMOVE_EV_RECORD,
                                         .id = record.id,
                                         .data = record.data,
                                         .len = record.len});
        }
        fx = next_migration();
        assert_non_null(fx);
        assert_int_equal(fx->ordered, ordered);
    }
}

static uint64_t ballot_of_an_order(void)
{
    anew();
    step(&(struct envmove_event){.kind = ENVMOVE_EV_REPRESENT, .on = true});
    step(&(struct envmove_event){
        .kind = ENVMOVE_EV_START, .id = {{5}}, .env = t.env[0], .domain = t.domain});
    return t.s->lead[0].ballot;
}

/* No host is known to take part. One has a guest all the same, and the others are silent. */
static void test_a_move_finds_a_guest_that_has_just_come(void **state)
{
    static struct envmove_msg m;
    struct envmove_lead *l;

    (void)state;
    ballot_of_an_order();
    l = &t.s->lead[0];
    envmove_look_end(t.s, &l->look);
    t.listed = 3;
    t.now += VI_SEC;
    tick();

    m = (struct envmove_msg){.kind = ENVMOVE_MSG_SEEN, .n = t.s->looks[l->look].n, .seen.n = 1};
    m.seen.guest[0] = (struct envmove_guest){
        .uuid = {{2}}, .env = t.env[0], .kb = GIB, .movable = true, .running = true};
    say(&t.host[HOSTS - 2], &m);
    for (unsigned seconds = 0; seconds < 3; seconds++) {
        t.now += VI_SEC;
        tick();
    }
    assert_int_equal(l->phase, LEAD_GRANTING);
    assert_int_equal(l->plan.n, 1);
    assert_false(l->incomplete);
}

static uint64_t ballot_of_a_decision(void)
{
    anew();
    assert_int_equal(decided(), 0);
    return t.s->lead[0].ballot;
}

static void test_hosts_know_whether_it_was_ordered(void **state)
{
    (void)state;
    assert_ordered(ballot_of_an_order(), true);
    assert_ordered(ballot_of_a_decision(), false);
    assert_ordered(1 << 16 | 0xffff, true); /* a released version leads */
}

static bool is_tried_again(uint64_t ballot)
{
    const struct envmove_effect *fx;
    gets_go(ballot);
    fx = next_migration();
    assert_non_null(fx);
    t.too_busy = true;
    step(&(struct envmove_event){.kind = ENVMOVE_EV_MOVED,
                                 .guest = fx->guest,
                                 .peer = fx->peer,
                                 .err = VI_ECANCELED,
                                 .why = "too busy"});
    return next_migration() != NULL;
}

static void test_only_an_order_tries_a_too_busy_guest_again(void **state)
{
    (void)state;
    assert_true(is_tried_again(ballot_of_an_order()));
    assert_false(is_tried_again(ballot_of_a_decision()));
    assert_int_equal(t.s->last.plan.g[0].state, ENVMOVE_LEFT);
}

static void test_a_decision_ends_with_mode_auto(void **state)
{
    (void)state;
    ballot_of_a_decision();
    t.s->cfg.automatic = false;
    for (unsigned seconds = 0; seconds < 60 && !t.s->lead[0].over; seconds++) {
        t.now += VI_SEC;
        tick();
    }
    assert_int_equal(t.s->lead[0].phase, LEAD_REFUSED);
    assert_non_null(strstr(t.s->lead[0].why, "no longer `auto`"));
}

static void test_a_guest_that_ends_has_not_moved(void **state)
{
    struct envmove_effect record = gets_go(1 << 16);

    (void)state;
    t.here = false;
    assert_null(next_migration());
    assert_int_equal(t.s->last.plan.g[0].state, ENVMOVE_LEFT);

    /* The record doesn't follow each guest, so after a restart a missing one has migrated. */
    anew();
    step(&(struct envmove_event){
        .kind = ENVMOVE_EV_RECORD, .id = record.id, .data = record.data, .len = record.len});
    assert_null(next_migration());
    assert_int_equal(t.s->last.plan.g[0].state, ENVMOVE_MOVED);
}

/* The guest has changed since the look, and its migrations fail. Returns what its host reports. */
static struct envmove_moving after_failures(uint64_t kb, bool movable)
{
    gets_go(1 << 16);
    t.own = (struct envmove_guest){.uuid = {{2}}, .kb = kb, .running = true, .movable = movable};
    for (unsigned tries = 0; tries < 3; tries++) {
        const struct envmove_effect *fx = next_migration();

        assert_non_null(fx);
        step(&(struct envmove_event){.kind = ENVMOVE_EV_MOVED,
                                     .guest = fx->guest,
                                     .peer = fx->peer,
                                     .err = VI_EREFUSED,
                                     .why = "refused"});
    }
    return t.s->grant.plan.g[0];
}

static void test_a_guest_that_has_grown_gets_a_larger_place(void **state)
{
    struct envmove_moving reported = after_failures(2 * GIB, true);
    struct envmove_msg m = with_one_guest(ENVMOVE_MSG_HELD, taken_over(1 << 16), 0);
    uint64_t asked_kb = 0;

    (void)state;
    assert_int_equal(reported.state, ENVMOVE_STUCK);
    m.plan.g[0].state = reported.state;
    m.plan.g[0].kb = reported.kb;
    say(&t.host[0], &m);
    for (vi_time end = t.now + 20 * VI_SEC; t.now < end; t.now += VI_SEC) {
        tick();
        for (unsigned i = 0; i < t.n_fx; i++)
            if (t.fx[i].kind == ENVMOVE_FX_SEND && !envmove_decode(&m, t.fx[i].data, t.fx[i].len) &&
                m.kind == ENVMOVE_MSG_ASK)
                asked_kb = m.plan.g[0].kb;
    }
    assert_int_equal(asked_kb, 2 * GIB);
}

static void test_no_other_place_is_sought_for_a_guest_that_cant_move(void **state)
{
    (void)state;
    assert_int_equal(after_failures(GIB, false).state, ENVMOVE_LEFT);
}

/* A move has a guest whose host says this of it, and then nothing more. */
static bool frees_its_room(enum envmove_guest_state said)
{
    struct envmove_msg m = with_one_guest(ENVMOVE_MSG_HELD, taken_over(1 << 16), 0);
    bool back = false;

    m.plan.g[0].state = said;
    say(&t.host[0], &m);
    for (vi_time end = t.now + VI_HOUR; !t.s->lead[0].over && t.now < end; t.now += VI_SEC)
        tick();

    assert_int_equal(t.s->lead[0].phase, LEAD_SPLIT);
    for (unsigned i = 0; i < t.n_fx; i++)
        back |= t.fx[i].kind == ENVMOVE_FX_SEND && !envmove_decode(&m, t.fx[i].data, t.fx[i].len) &&
                m.kind == ENVMOVE_MSG_BACK;
    return back;
}

/* Of two guests, the first has this state, and the second has ended. */
static enum envmove_phase end_beside_an_ended_guest(enum envmove_guest_state first)
{
    struct envmove_msg m = with_one_guest(ENVMOVE_MSG_HELD, 1 << 16, 0);

    m.plan.g[m.plan.n++] = m.plan.g[0];
    m.plan.g[1].uuid.b[0]++;
    anew();
    step(&(struct envmove_event){.kind = ENVMOVE_EV_REPRESENT, .on = true});
    say(&t.host[0], &m);

    m.n = t.s->lead[0].ballot;
    m.plan.g[0].state = first;
    m.plan.g[1].state = ENVMOVE_LEFT;
    m.plan.g[1].kb = 0;
    for (vi_time end = t.now + VI_MIN; !t.s->lead[0].over && t.now < end; t.now += VI_SEC) {
        say(&t.host[0], &m);
        tick();
    }
    return t.s->lead[0].phase;
}

static void test_an_ended_guest_splits_no_move(void **state)
{
    (void)state;
    assert_int_equal(end_beside_an_ended_guest(ENVMOVE_MOVED), LEAD_MOVED);
    assert_int_equal(end_beside_an_ended_guest(ENVMOVE_LEFT), LEAD_SPLIT);
}

static void test_a_guest_that_stays_frees_its_room(void **state)
{
    (void)state;
    assert_true(frees_its_room(ENVMOVE_STUCK));
    assert_false(frees_its_room(ENVMOVE_WAITS));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_the_short_ones_are_looked_at, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_one_that_moved_stays, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_guests_that_cant_be_counted, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_a_guest_that_stays_frees_its_room, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_a_guest_that_ends_has_not_moved, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_a_decision_ends_with_mode_auto, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_an_ended_guest_splits_no_move, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_a_guest_that_has_grown_gets_a_larger_place, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(test_no_other_place_is_sought_for_a_guest_that_cant_move,
                                        set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_a_lease_grows_and_does_not_shrink, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_a_move_finds_a_guest_that_has_just_come, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(test_it_comes_and_goes, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_it_does_not_come, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_a_lease_stays_while_the_guests_are_unknown, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(test_it_settles_for_less_cpu, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_advice_does_not_delay_mode_auto, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_a_lease_admits_any_cpu_demand, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_takes_over_after_go, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_hosts_know_whether_it_was_ordered, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_only_an_order_tries_a_too_busy_guest_again, set_up,
                                        tear_down)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
