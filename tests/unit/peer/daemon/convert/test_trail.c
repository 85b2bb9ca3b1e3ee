/* An earlier release's records lead back to what the operator had set. */
#include <string.h>

#include "peer/daemon/convert/trail.h"
#include "tests/unit/unit.h"

static struct trail weight, mib;

static void record(const char *kind, const char *text, double before, double after)
{
    bool balloon = !strcmp(kind, "balloon");
    struct event ev = {0};
    strcpy(ev.kind, kind);
    strcpy(ev.text, text);
    event_number(&ev, balloon ? "before_mib" : "weight_before", before);
    event_number(&ev, balloon ? "after_mib" : "weight", after);
    trail_follow(&weight, &mib, &ev);
}

static void it_ends_where_somebody_else_has_set_a_value(void **unused)
{
    (void)unused;
    weight = (struct trail){.value = 13};
    mib = (struct trail){.value = 512};
    record("weight", "would do: g", 99, 13);
    record("weight", "g", 224, 13);
    record("weight", "g", 224, 20); /* refused */
    record("balloon", "g", 1024, 512);
    record("weight", "g", 1000, 224);
    record("balloon", "g", 2048, 1024);
    record("weight", "g", 256, 90);
    record("weight", "g", 77, 1000);
    assert_true(weight.value == 1000 && weight.state == TRAIL_FOUND);
    assert_true(mib.value == 2048 && mib.state == TRAIL_OPEN);
}

static void it_ends_at_an_arrival(void **unused)
{
    (void)unused;
    weight = (struct trail){.value = 13};
    record("weight", "g", 40, 13);
    record("arrived", "g", 0, 0);
    record("weight", "g", 256, 40);
    assert_true(weight.value == 40 && weight.state == TRAIL_ARRIVED);
}

static void a_weight_is_lost_only_if_the_policy_may_have_set_it(void **unused)
{
    struct trail_host host = {.reweighted = true, .pruned = true};
    (void)unused;
    weight = (struct trail){.value = 64};
    assert_true(trail_weight(&weight, &host, 64) == 64);
    assert_true(trail_weight(&weight, &host, 13) == 0);

    host.automatic = true;
    assert_true(trail_weight(&weight, &host, 64) == 0);
    host.pruned = false;
    assert_true(trail_weight(&weight, &host, 13) == 64);
}

static void a_smaller_size_counts_only_where_the_policy_never_acted(void **unused)
{
    const struct trail_host observed = {0}, acted = {.reweighted = true};
    (void)unused;
    mib = (struct trail){.value = 2048};
    assert_true(trail_mib(&mib, &observed, 8192) == 2048);
    assert_true(trail_mib(&mib, &acted, 8192) == 8192);
    assert_true(trail_mib(&mib, &acted, 1024) == 2048);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(it_ends_where_somebody_else_has_set_a_value),
        cmocka_unit_test(it_ends_at_an_arrival),
        cmocka_unit_test(a_weight_is_lost_only_if_the_policy_may_have_set_it),
        cmocka_unit_test(a_smaller_size_counts_only_where_the_policy_never_acted),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
