/* From reports of migrations and rounds of questions to what a move has gained, in words. */
#include <string.h>

#include "peer/base/err.h"
#include "peer/daemon/gains/tally.h"
#include "peer/daemon/gains/words.h"
#include "tests/unit/unit.h"

#define SPAN  (30 * VI_SEC)
#define QUIET (TALLY_SETTLES + SPAN)
#define GOT   "before that, its slowest guest got 50 % of the CPU time that it wanted; "

static struct tally tally;
static struct gain_record stored[TALLY_MOVES];
static vi_time now;
static struct vi_id env;
static unsigned news;
static char said[GAIN_TEXT];

static int reset(void **unused)
{
    (void)unused;
    tally = (struct tally){.span_s = 30};
    memset(stored, 0, sizeof stored);
    now = VI_HOUR;
    env = (struct vi_id){{1}};
    news = 0;
    return 0;
}

static void save(void)
{
    unsigned place;
    bool is_news;

    while (tally_next_change(&tally, &place, &is_news)) {
        stored[place] =
            tally.move[place].has_moved ? tally.move[place].is : (struct gain_record){0};
        news += is_news;
    }
}

static int report(enum gain_what what, const char *domain, double before, double expected)
{
    struct gain_message m = {.what = what, .env = env, .before = before, .expected = expected};

    strcpy(m.domain, domain);
    int err = tally_report(&tally, now, now, &m, "job");
    save();
    return err;
}

static struct tally_round due(void)
{
    struct tally_round r;

    assert_true(tally_round_due(&tally, now, &r));
    return r;
}

static void answer(struct tally_round r, struct gain_reading all, enum gain_state lack)
{
    r.all = all;
    r.lack = lack;
    strcpy(r.host, "h2");
    tally_round_ended(&tally, now, &r);
    save();
}

static struct gain_reading busy(double share)
{
    return (struct gain_reading){.running = true, .share = share, .guest = "job-2"};
}

/* The hosts that are asked have no slower guest than the source. */
static void migrate(const char *domain, double before, double expected)
{
    struct tally_round r;

    assert_int_equal(report(GAIN_BEGINS, domain, before, expected), 0);
    if (tally_round_due(&tally, now, &r))
        answer(r, busy(0), 0);
    now += VI_SEC;
    report(GAIN_LEFT, domain, before, expected);
    report(GAIN_CAME, domain, 0, 0);
}

static void measure(struct gain_reading all, enum gain_state lack)
{
    now += QUIET;
    answer(due(), all, lack);
}

static struct gain_list list(void)
{
    struct gain_list l;

    tally_list(&tally, &env, &l);
    return l;
}

static const char *text(unsigned i)
{
    struct gain_list l = list();

    assert_true(i < l.n);
    return gain_text(&l.gain[i], "job", said);
}

static void migrations_in_a_row_are_one_move(void **unused)
{
    (void)unused;
    migrate("", 0.5, 0.67);
    now += QUIET - 1;
    assert_false(tally_round_due(&tally, now, &(struct tally_round){0}));
    migrate("", 0.4, 1); /* this source's figure is from the midst of the move */
    assert_string_equal(text(0), "guests of job migrated: " GOT
                                 "100 % were expected, and the result is still being measured");
    assert_int_equal(news, 0);

    measure(busy(0.97), 0);
    assert_string_equal(text(0),
                        "guests of job migrated: " GOT "100 % were expected, and 97 % measured");
    assert_true(list().n == 1 && news == 1);
    assert_string_equal(list().gain[0].who, "job-2");
}

static void the_slowest_guest_may_be_on_another_host(void **unused)
{
    (void)unused;
    report(GAIN_BEGINS, "", 0.9, 0);
    struct tally_round r = due();
    assert_true(r.is_before && r.span_s == 10);
    report(GAIN_LEFT, "", 0, 0);
    answer(r, busy(0.5), 0);
    measure(busy(0.4), 0);
    assert_string_equal(text(0), "guests of job migrated: " GOT "40 % were measured afterwards");
}

static void an_order_voids_what_the_policy_has_expected(void **unused)
{
    (void)unused;
    migrate("", 0.5, 1);
    migrate("", 1, 0);
    assert_true(list().gain[0].expected <= 0);
}

static void a_failed_migration_leaves_nothing(void **unused)
{
    (void)unused;
    report(GAIN_BEGINS, "", 0.5, 1);
    answer(due(), busy(0.5), 0);
    assert_int_equal(list().n, 0);
    measure(busy(0.5), 0);
    assert_true(list().n == 0 && news == 0 && !tally.move[0].is.gain.state);

    migrate("", 0.5, 1);
    report(GAIN_BEGINS, "venus", 0, 0);
    assert_string_equal(list().gain[0].domain, "");
}

static void the_report_of_the_source_is_lost(void **unused)
{
    (void)unused;
    report(GAIN_CAME, "earth", 0, 0);
    measure(busy(1), 0);
    assert_string_equal(text(0), "job moved to earth: afterwards its slowest guest got 100 % of "
                                 "the CPU time that it wanted");
}

static void an_announcement_is_for_the_next_move_to_another_domain(void **unused)
{
    (void)unused;
    report(GAIN_ANNOUNCED, "", 0.5, 1.4);
    migrate("", 0.6, 0);
    measure(busy(0.6), 0);
    assert_true(list().gain[0].expected <= 0);

    report(GAIN_BEGINS, "venus", 0, 0);
    answer(due(), busy(0), GAIN_SILENT);
    now += VI_HOUR; /* its disks are large */
    report(GAIN_LEFT, "venus", 0, 0);
    migrate("venus", 1, 0);
    measure(busy(1), 0);
    assert_string_equal(text(0),
                        "job moved to venus: " GOT "140 % were expected, and 100 % measured");

    migrate("earth", 1, 0);
    measure(busy(1), 0);
    assert_true(list().gain[0].expected <= 0);

    report(GAIN_ANNOUNCED, "", 0.4, 1);
    migrate("venus", 0.5, 0);
    assert_true(list().gain[0].before == 0.5 && list().gain[0].expected == 1);
}

static void a_refused_or_old_announcement_is_void(void **unused)
{
    (void)unused;
    report(GAIN_ANNOUNCED, "", 0.5, 1);
    report(GAIN_ANNOUNCED, "", 0, 0);
    migrate("venus", 0.5, 0);
    measure(busy(1), 0);
    report(GAIN_ANNOUNCED, "", 0.5, 1);
    now += TALLY_ANNOUNCED_FOR;
    migrate("earth", 0.5, 0);
    assert_true(list().n == 2 && list().gain[0].expected <= 0 && list().gain[1].expected <= 0);
}

static void it_waits_while_guests_migrate(void **unused)
{
    struct gain_reading migrating = {.migrating = true, .running = true, .share = 0.1};
    (void)unused;

    migrate("", 0.5, 0);
    for (unsigned i = 0; i < 2 * TALLY_TRIES; i++)
        measure(migrating, GAIN_SILENT);
    now += QUIET;
    struct tally_round overtaken = due();
    migrate("", 0.5, 0);
    answer(overtaken, busy(0.1), 0);
    assert_int_equal(list().gain[0].state, GAIN_MEASURING);

    now += TALLY_LONGEST;
    measure(migrating, 0);
    assert_int_equal(list().gain[0].state, GAIN_UNSETTLED);
}

static void it_says_why_nothing_was_measured(void **unused)
{
    static const struct {
        struct gain_reading all;
        enum gain_state lack;
        unsigned rounds;
        const char *why;
    } cases[] = {
        {{.running = true, .share = 1}, GAIN_SILENT, TALLY_TRIES, "h2 did not answer"},
        {{.running = true, .share = 1}, GAIN_REFUSED, TALLY_TRIES, "h2 did not answer"},
        {{.running = true, .young = true},
         0,
         TALLY_TRIES,
         "its guests migrated or restarted again"},
        {{.running = true}, 0, 1, "its guests were idle"},
        {{0}, 0, 1, "its guests had ended"},
    };
    static const char begins[] =
        "guests of job migrated: " GOT "nothing was measured afterwards, because ";

    for (unsigned i = 0; i < sizeof cases / sizeof *cases; i++) {
        reset(unused);
        migrate("", 0.5, 0);
        for (unsigned k = 0; k < cases[i].rounds; k++)
            measure(cases[i].all, cases[i].lack);
        assert_memory_equal(text(0), begins, strlen(begins));
        assert_string_equal(text(0) + strlen(begins), cases[i].why);
        assert_true(news == 1 && list().gain[0].measured <= 0);
    }
}

static void a_host_may_answer_late(void **unused)
{
    (void)unused;
    migrate("", 0.5, 0);
    measure(busy(1), GAIN_SILENT);
    measure(busy(0.8), 0);
    assert_true(list().gain[0].measured == 0.8);
}

static void guests_that_were_always_idle_are_no_news(void **unused)
{
    (void)unused;
    migrate("", 0, 0);
    measure(busy(0), 0);
    assert_true(list().gain[0].state == GAIN_IDLE && news == 0);
}

static void turning_back_ends_a_move_but_fills_no_history(void **unused)
{
    (void)unused;
    migrate("venus", 0.5, 0);
    migrate("earth", 0.9, 0);
    assert_true(list().gain[0].before == 0.9 && list().gain[1].state == GAIN_UNSETTLED);

    for (unsigned i = 0; i < 300; i++)
        migrate(i % 2 ? "earth" : "venus", 0.5, 0);
    assert_in_range(news, 2, 12);
}

static void a_restart_ends_an_open_move_and_keeps_the_others(void **unused)
{
    (void)unused;
    for (unsigned i = 0; i < 10; i++) {
        migrate("", 0.5, 0);
        measure(busy(1), 0);
    }
    migrate("venus", 0.5, 0);

    tally = (struct tally){.span_s = 30};
    unsigned records = 0;
    for (unsigned i = 0; i < TALLY_MOVES; i++)
        if (stored[i].gain.state) {
            tally_load(&tally, i, &stored[i]);
            records++;
        }
    tally_load(&tally, TALLY_MOVES, &stored[0]);
    save();
    assert_true(records == GAIN_TOLD + 1 && news == 11 && list().n == GAIN_TOLD);
    assert_string_equal(text(0), "job moved to venus: " GOT "nothing was measured afterwards, "
                                 "because Violin was restarted on the host that measured");
    assert_true(list().gain[1].state == GAIN_MEASURED && list().gain[1].at > list().gain[2].at);
}

static void only_moves_that_have_ended_give_way(void **unused)
{
    (void)unused;
    migrate("", 0.5, 0);
    measure(busy(1), 0);
    for (unsigned i = 0; i < TALLY_MOVES; i++) {
        env.b[1] = (uint8_t)(i + 1);
        assert_int_equal(report(GAIN_CAME, "", 0, 0), 0);
    }
    env.b[1] = 0;
    assert_int_equal(list().n, 0);
    assert_int_equal(report(GAIN_CAME, "", 0, 0), VI_EFULL);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(migrations_in_a_row_are_one_move, reset),
        cmocka_unit_test_setup(the_slowest_guest_may_be_on_another_host, reset),
        cmocka_unit_test_setup(an_order_voids_what_the_policy_has_expected, reset),
        cmocka_unit_test_setup(a_failed_migration_leaves_nothing, reset),
        cmocka_unit_test_setup(the_report_of_the_source_is_lost, reset),
        cmocka_unit_test_setup(an_announcement_is_for_the_next_move_to_another_domain, reset),
        cmocka_unit_test_setup(a_refused_or_old_announcement_is_void, reset),
        cmocka_unit_test_setup(it_waits_while_guests_migrate, reset),
        cmocka_unit_test_setup(it_says_why_nothing_was_measured, reset),
        cmocka_unit_test_setup(a_host_may_answer_late, reset),
        cmocka_unit_test_setup(guests_that_were_always_idle_are_no_news, reset),
        cmocka_unit_test_setup(turning_back_ends_a_move_but_fills_no_history, reset),
        cmocka_unit_test_setup(a_restart_ends_an_open_move_and_keeps_the_others, reset),
        cmocka_unit_test_setup(only_moves_that_have_ended_give_way, reset),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
