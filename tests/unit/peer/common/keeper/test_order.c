/* Who waits for whom when several guests start, and for how long. */
#include "peer/common/keeper/internal.h"
#include "peer/common/keeper/order.h"
#include "tests/unit/unit.h"

static struct keeper k = {.places = 2};
static struct kept_guest *const db = &k.guest[0], *const web = &k.guest[1];

static bool has_turn(struct kept_guest *g, unsigned second)
{
    k.front = keeper_front(&k, second * VI_SEC);
    return keeper_take_turn(&k, second * VI_SEC, g);
}

static void boot(void)
{
    *db = (struct kept_guest){
        .used = true, .starting = true, .is = {.origin = ORIGIN_MADE, .want = WANT_RUN}};
    keeper_queue_start(db);
    *web = *db;
    db->settings.start = (struct guest_start){.order = 1, .delay_s = 300};

    assert_false(has_turn(web, 1));
    assert_true(has_turn(db, 1));
}

static void the_order_counts_before_priority_and_that_before_the_head(void **state)
{
    const struct guest_start none = {0}, last = {.order = GUEST_ORDER_MAX};
    (void)state;

    assert_true(guest_start_rank(&last, 0, false) < guest_start_rank(&none, 100, true));
    assert_true(guest_start_rank(&none, 51, false) < guest_start_rank(&none, 50, true));
    assert_true(guest_start_rank(&none, 50, true) < guest_start_rank(&none, 50, false));
}

static void the_delay_begins_when_the_guest_runs(void **state)
{
    (void)state;
    boot();
    keeper_end_turn(20 * VI_SEC, db);

    assert_false(has_turn(web, 319));
    assert_true(has_turn(web, 320));
}

static void no_guest_holds_the_others_up_for_good(void **state)
{
    (void)state;
    for (enum guest_reason reason = 0; reason < GUEST_REASONS; reason++) {
        boot();
        db->reason = reason;
        assert_true(has_turn(web, reason == REASON_FAILED ? 2 : 61));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_order_counts_before_priority_and_that_before_the_head),
        cmocka_unit_test(the_delay_begins_when_the_guest_runs),
        cmocka_unit_test(no_guest_holds_the_others_up_for_good),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
