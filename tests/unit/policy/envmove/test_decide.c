/* An overloaded domain's decision, and what hosts remember of moves: one representative's core, its
 * domain played. Moves from their beginning to their end, under faults, are
 * tests/sim/envmove/envmove_main.c's. */
#include "tests/unit/policy/envmove/played.h"

/* A host that is short has a guest of each environment, of which one is large; one with room has
 * none. */
static void answer(unsigned host, const struct envmove_msg *asked)
{
    static struct envmove_msg m;
    memset(&m, 0, sizeof m);
    m.kind = ENVMOVE_MSG_SEEN;
    m.n = asked->n;
    m.seen = (struct envmove_seen){.load.total_kb = 8 * (uint64_t)GIB,
                                   .free_kb = 4 * GIB,
                                   .load.capacity_pct = 100,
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
                !decode_as(envmove_msg, &m, fx[i].data, fx[i].len) && m.kind == ENVMOVE_MSG_LOOK) {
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
        if (fx[i].kind == ENVMOVE_FX_SEND && !decode_as(envmove_msg, &m, fx[i].data, fx[i].len) &&
            m.kind == ENVMOVE_MSG_LOOK) {
            memset(&seen, 0, sizeof seen);
            seen.kind = ENVMOVE_MSG_SEEN;
            seen.n = m.n;
            seen.seen = (struct envmove_seen){.load.total_kb = 8 * (uint64_t)GIB,
                                              .free_kb = 8 * GIB,
                                              .load.capacity_pct = 100,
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

/* Returns the reason of a refusal, or "". */
static const char *asks_for_move(unsigned domain, unsigned move)
{
    static struct envmove_msg m;

    id_of(&t.domain, 4, domain);
    m = (struct envmove_msg){.kind = ENVMOVE_MSG_ASK, .n = 1, .plan.n = 1};
    id_of(&m.move, 5, move);
    id_of(&m.plan.env, 3, move);
    id_of(&m.plan.g[0].uuid, 2, move);
    m.plan.domain = t.domain;
    m.plan.g[0].from = t.foreign;
    m.plan.g[0].kb = (uint64_t)GIB;
    say(&t.foreign, &m);

    for (const struct envmove_effect *fx = t.fx; fx < t.fx + t.n_fx; fx++)
        if (fx->kind == ENVMOVE_FX_SEND && !decode_as(envmove_msg, &m, fx->data, fx->len) &&
            m.kind == ENVMOVE_MSG_REFUSE)
            return m.why;
    return "";
}

static void test_few_environments_move_here_at_a_time(void **state)
{
    (void)state;
    t.abroad = true;
    step(&(struct envmove_event){.kind = ENVMOVE_EV_REPRESENT, .on = true});

    for (unsigned n = 0; n < ENVMOVE_ROOMS; n++) {
        assert_string_equal(asks_for_move(n / ENVMOVE_ROOMS_EACH, n), "");
        if (n + 1 == ENVMOVE_ROOMS_EACH)
            assert_non_null(strstr(asks_for_move(0, 100), "the limit is 2"));
    }
    assert_non_null(strstr(asks_for_move(100, 100), "8 environments are moving here"));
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
            if (t.fx[i].kind == ENVMOVE_FX_SEND &&
                !decode_as(envmove_msg, &m, t.fx[i].data, t.fx[i].len) &&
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
    m.plan.version = 0;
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
    struct envmove_msg m;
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
            if (t.fx[i].kind == ENVMOVE_FX_SEND &&
                !decode_as(envmove_msg, &m, t.fx[i].data, t.fx[i].len) && m.kind == ENVMOVE_MSG_ASK)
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
        back |= t.fx[i].kind == ENVMOVE_FX_SEND &&
                !decode_as(envmove_msg, &m, t.fx[i].data, t.fx[i].len) &&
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

/* Four busy vCPUs are assumed to change 100 MiB a second. */
static void test_a_link_that_barely_carries_the_changes_never_converges(void **unused)
{
    const uint64_t kb = 1200 * 1024;
    const struct envmove_load job = {
        .guests = 1, .memory_kb = kb, .size_kb = kb, .pct = 400, .busy_pct = 400, .served = 1};
    struct envmove_config cfg;
    (void)unused;

    envmove_config_init(&cfg);
    cfg.bandwidth_kbps = 120 * 1024;
    assert_float_equal(envmove_price(&cfg, &job).copy_s, 6 * 10, 0.01);
    cfg.bandwidth_kbps = 200 * 1024;
    assert_true(envmove_price(&cfg, &job).copy_s < 2 * 6);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_link_that_barely_carries_the_changes_never_converges),
        cmocka_unit_test_setup_teardown(test_the_short_ones_are_looked_at, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_one_that_moved_stays, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_few_environments_move_here_at_a_time, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(test_guests_that_cant_be_counted, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_a_guest_that_stays_frees_its_room, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_a_guest_that_ends_has_not_moved, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_a_decision_ends_with_mode_auto, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_an_ended_guest_splits_no_move, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_a_guest_that_has_grown_gets_a_larger_place, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(test_no_other_place_is_sought_for_a_guest_that_cant_move,
                                        set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_a_move_finds_a_guest_that_has_just_come, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(test_it_settles_for_less_cpu, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_advice_does_not_delay_mode_auto, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_takes_over_after_go, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_hosts_know_whether_it_was_ordered, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_only_an_order_tries_a_too_busy_guest_again, set_up,
                                        tear_down)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
