/* Who yields after a recovery, and who is kept apart. */
#include "tests/unit/unit.h"

#include <string.h>

#include "peer/base/rng.h"
#include "peer/daemon/apart/claim.h"

#define HOSTS 3 /* of the home; each has the original of one guest */
#define ALL   ((1 << HOSTS) - 1)

struct world {
    vi_time now;
    struct claim receiver, home[HOSTS];
    uint16_t recovered, originals; /* the guests that haven't yielded */
    bool is_permitted, was_allowed, was_chosen;
    struct claim_answer late[HOSTS]; /* under way */
    bool has_late[HOSTS];
};

static void begin(struct world *w)
{
    *w = (struct world){.recovered = ALL, .originals = ALL};
    w->receiver = (struct claim){
        .is.is_own = true, .in_its_domain = true, .has_guests = true, .n_peers = HOSTS};
    for (uint8_t i = 0; i < HOSTS; i++) {
        w->receiver.peer[i] = (struct claim_peer){
            {{i + 1}}, .is_foreign = true, .is_of_home = true, .takes_part = true};
        w->home[i] = (struct claim){.at_home = true, .is_whole = true};
    }
}

static void ask(struct world *w, unsigned host)
{
    const struct claim_asked a = {.has_guests = w->recovered,
                                  .is_permitted = w->is_permitted,
                                  .originals = (uint16_t)(w->originals & w->recovered & 1 << host)};

    w->late[host] = claim_hear(&w->home[host], w->now, &a);
    w->has_late[host] = true;
    w->originals &= (uint16_t)~w->late[host].yields;
}

static void hear(struct world *w, unsigned host)
{
    if (!w->has_late[host])
        return;
    w->receiver.peer[host].standing = claim_standing_of(&w->late[host], w->recovered);
    w->receiver.peer[host].is_whole = w->late[host].is_whole;
    w->recovered &= (uint16_t)~w->late[host].insists;
    w->receiver.has_guests = w->recovered;
    claim_weigh_consent(&w->receiver);
}

static void pass(struct world *w, vi_time time)
{
    w->now += time;
    claim_tick(&w->receiver, w->now);
    for (unsigned i = 0; i < HOSTS; i++)
        claim_tick(&w->home[i], w->now);
}

static void meet(struct world *w)
{
    for (unsigned i = 0; i < 2 * HOSTS; i++) {
        ask(w, i % HOSTS);
        hear(w, i % HOSTS);
    }
}

static bool is_apart(const struct world *w, unsigned host)
{
    return claim_keeps_apart(&w->receiver, &w->receiver.peer[host].id);
}

static void take_step(struct world *w, struct vi_rng *rng)
{
    unsigned host = vi_rng_below(rng, HOSTS);

    switch (vi_rng_below(rng, 16)) {
    case 0: w->is_permitted ^= true; break;
    case 1: w->was_allowed |= claim_choose(&w->home[host], CHOICE_RECOVERED); break;
    case 2: w->was_chosen |= claim_choose(&w->home[host], CHOICE_ORIGINAL); break;
    case 3: w->receiver.peer[host].standing = STANDING_UNKNOWN; break;
    case 4: pass(w, vi_rng_below(rng, 100) * VI_SEC); break;
    default: (vi_rng_below(rng, 2) ? ask : hear)(w, host);
    }
    w->was_allowed |= w->is_permitted;
    w->was_chosen |= w->was_allowed;
}

static void one_copy_stays_and_two_never_meet(void **state)
{
    struct vi_rng rng;
    struct world w;

    (void)state;
    for (unsigned seed = 0; seed < 1000; seed++) {
        vi_rng_seed(&rng, seed);
        begin(&w);
        for (unsigned step = 0; step < 60; step++) {
            take_step(&w, &rng);
            assert_int_equal(w.recovered | w.originals, ALL);
            assert_true(w.originals == ALL || w.was_allowed);
            assert_true(claim_withholds(&w.receiver) || w.was_chosen);
            for (unsigned i = 0; i < HOSTS; i++)
                assert_true(is_apart(&w, i) || !(w.recovered & w.originals & 1 << i));
        }

        w.is_permitted = true;
        meet(&w);
        pass(&w, CLAIM_CALM);
        assert_int_equal(w.recovered ^ w.originals, ALL);
        assert_true(w.receiver.is.is_closed);
    }
}

static void a_domain_joins_as_a_whole(void **state)
{
    const struct vi_id other = {{99}};
    struct world w;

    (void)state;
    begin(&w);
    assert_true(claim_choose(&w.home[0], CHOICE_RECOVERED));
    meet(&w);
    assert_true(is_apart(&w, 0) && claim_bars_migration(&w.receiver, w.now, &other, true));

    w.is_permitted = true;
    meet(&w);
    assert_false(is_apart(&w, 0) || claim_bars_migration(&w.receiver, w.now, &other, true));
    assert_true(claim_bars_migration(&w.receiver, w.now, &other, false));
}

static void an_absent_host_keeps_it_open(void **state)
{
    struct world w;

    (void)state;
    begin(&w);
    w.is_permitted = true;
    for (unsigned i = 0; i < HOSTS; i++)
        w.home[i].is_whole = false;
    meet(&w);
    pass(&w, 1000 * VI_HOUR);
    assert_true(claim_keeps_apart(&w.receiver, &(struct vi_id){{99}}));
}

static void a_mere_claim_separates_no_hosts_of_the_home(void **state)
{
    struct claim c = {.at_home = true, .in_its_domain = true, .has_guests = true};
    const struct vi_id member = {{99}};

    (void)state;
    assert_int_equal(claim_hear(&c, 0, &(struct claim_asked){true, .originals = 1}).yields, 0);
    assert_false(claim_keeps_apart(&c, &member) || claim_bars_migration(&c, 0, &member, false));
}

static void a_choice_is_no_permission_for_later(void **state)
{
    const struct claim_asked again = {.has_guests = true, .originals = 1, .twins = 2};
    struct claim c = {.at_home = true};

    (void)state;
    assert_true(claim_choose(&c, CHOICE_RECOVERED));
    assert_int_equal(claim_hear(&c, 0, &again).yields, 1);
    claim_tick(&c, CLAIM_CALM);
    assert_int_equal(claim_hear(&c, CLAIM_CALM, &again).yields, 0);
    assert_false(claim_choose(&c, CHOICE_ORIGINAL));
}

static void a_further_guest_needs_a_further_choice(void **state)
{
    const struct claim_asked with = {.has_guests = true, .originals = 1};
    const struct claim_asked without = {.has_guests = true};
    struct claim c = {.at_home = true};

    (void)state;
    assert_int_equal(claim_hear(&c, 0, &with).yields, 0);
    assert_true(claim_choose(&c, CHOICE_RECOVERED));
    assert_true(claim_hear(&c, VI_SEC, &without).joins); /* another page of the question */
    assert_int_equal(claim_hear(&c, VI_SEC, &with).yields, 1);

    assert_true(claim_hear(&c, 20 * VI_SEC, &without).joins);
    assert_int_equal(claim_hear(&c, 21 * VI_SEC, &with).yields, 0);
    assert_true(c.undecided_until > 21 * VI_SEC);
    assert_true(claim_choose(&c, CHOICE_RECOVERED));
    assert_int_equal(claim_hear(&c, 22 * VI_SEC, &with).yields, 1);
}

static void a_permission_covers_no_other_environment(void **state)
{
    const struct claim_asked a = {true, .is_permitted = true, .originals = 3, .strays = 2};
    struct claim c = {.at_home = true};

    (void)state;
    struct claim_answer answer = claim_hear(&c, 0, &a);
    assert_int_equal(answer.yields, 1);
    assert_int_equal(claim_standing_of(&answer, 3), STANDING_CONTESTS);
    assert_true(c.undecided_until > 0);

    assert_true(claim_choose(&c, CHOICE_RECOVERED));
    assert_int_equal(claim_hear(&c, VI_SEC, &a).yields, 3);
}

static void a_copy_in_a_third_domain_keeps_the_receiver_apart(void **state)
{
    const struct claim_asked a = {true, .is_permitted = true, .abroad = 1};
    struct world w;

    (void)state;
    begin(&w);
    w.is_permitted = true;
    meet(&w);

    w.late[0] = claim_hear(&w.home[0], w.now, &a);
    hear(&w, 0);
    assert_int_equal(w.receiver.peer[0].standing, STANDING_TWICE);
    assert_true(w.home[0].twice_until > w.now && w.recovered == ALL);

    pass(&w, 1000 * VI_HOUR);
    assert_true(is_apart(&w, 1) && !claim_is_settled(&w.receiver, w.now));
}

static void only_a_choice_gives_the_home_its_rights(void **state)
{
    struct world w;

    (void)state;
    begin(&w);
    w.receiver.peer[w.receiver.n_peers++] =
        (struct claim_peer){{{99}}, .is_foreign = true, .standing = STANDING_CLEAR};
    pass(&w, VI_HOUR); /* a third domain doesn't speak for the home */
    assert_true(claim_withholds(&w.receiver));

    meet(&w);
    w.originals = 0;
    meet(&w);
    pass(&w, VI_HOUR);
    assert_true(claim_withholds(&w.receiver));

    for (unsigned i = 0; i < HOSTS; i++)
        assert_true(claim_choose(&w.home[i], CHOICE_RECOVERED));
    meet(&w);
    assert_false(claim_withholds(&w.receiver));
}

static void the_rights_outlast_a_restart_but_no_further_original(void **state)
{
    struct claim_record stored;
    uint8_t row[CLAIM_ROW_MAX];
    struct world w;

    (void)state;
    begin(&w);
    strcpy(w.receiver.is.domain, "venus");
    w.receiver.n_peers = 1; /* the home's other hosts are still down */
    assert_true(claim_choose(&w.home[0], CHOICE_RECOVERED));
    for (unsigned i = 0; i < 2; i++) {
        assert_true(claim_withholds(&w.receiver));
        ask(&w, 0);
        hear(&w, 0);
    }

    size_t len = codec_encode_fitting(&claim_record_codec, &w.receiver.is, row, sizeof row);
    assert_int_equal(decode_as(claim_record, &stored, row, len), 0);
    assert_false(claim_withholds(&(struct claim){.is = stored, .in_its_domain = true}));

    w.receiver.n_peers = HOSTS;
    meet(&w);
    assert_true(claim_withholds(&w.receiver));
}

/* `first`: what the originals' host has answered before it removed them. */
static void member_waits_for_the_choice(enum claim_standing first)
{
    struct claim c = {.is.is_own = true,
                      .at_home = true,
                      .in_its_domain = true,
                      .has_guests = true,
                      .is_whole = true,
                      .n_peers = 1,
                      .peer = {{.is_of_home = true, .standing = first}}};

    claim_tick(&c, 0);
    c.peer[0].standing = STANDING_UNDECIDED; /* it has removed them, and takes no part any more */
    claim_tick(&c, VI_HOUR);
    claim_tick(&c, 2 * VI_HOUR);
    assert_true(claim_withholds(&c));

    assert_true(claim_choose(&c, CHOICE_RECOVERED));
    assert_false(claim_withholds(&c));
    claim_tick(&c, 3 * VI_HOUR);
    assert_true(c.is.is_closed);
}

static void removing_the_originals_is_no_choice(void **state)
{
    (void)state;
    member_waits_for_the_choice(STANDING_CONTESTS);
    member_waits_for_the_choice(STANDING_UNKNOWN);
}

static void damaged_questions_stay_within_bounds(void **state)
{
    const struct claim_question full = {.epoch = INT64_MAX, .domain = "venus", .n = CLAIM_PAGE};
    struct claim_question q;
    uint8_t bytes[900];
    struct vi_rng rng;

    (void)state;
    vi_rng_seed(&rng, 1);
    for (unsigned i = 0; i < 3000; i++) {
        size_t len = codec_encode_fitting(&claim_question_codec, &full, bytes, sizeof bytes);
        assert_int_equal(decode_as(claim_question, &q, bytes, len), 0);

        vi_rng_bytes(&rng, &bytes[vi_rng_below(&rng, 48)], 1);
        (void)decode_as(claim_question, &q, bytes, len);
        assert_true(q.n <= CLAIM_PAGE && q.epoch <= INT64_MAX);
    }
}

int main(void)
{
    static const struct CMUnitTest tests[] = {
        cmocka_unit_test(one_copy_stays_and_two_never_meet),
        cmocka_unit_test(a_domain_joins_as_a_whole),
        cmocka_unit_test(an_absent_host_keeps_it_open),
        cmocka_unit_test(a_mere_claim_separates_no_hosts_of_the_home),
        cmocka_unit_test(a_choice_is_no_permission_for_later),
        cmocka_unit_test(a_further_guest_needs_a_further_choice),
        cmocka_unit_test(a_permission_covers_no_other_environment),
        cmocka_unit_test(a_copy_in_a_third_domain_keeps_the_receiver_apart),
        cmocka_unit_test(only_a_choice_gives_the_home_its_rights),
        cmocka_unit_test(the_rights_outlast_a_restart_but_no_further_original),
        cmocka_unit_test(removing_the_originals_is_no_choice),
        cmocka_unit_test(damaged_questions_stay_within_bounds),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
