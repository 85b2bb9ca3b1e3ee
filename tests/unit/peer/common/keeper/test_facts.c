/* A guest's facts among its options. */
#include <string.h>

#include "peer/common/keeper/facts.h"
#include "tests/unit/unit.h"

static void a_fact_has_one_line(void **unused)
{
    char options[HV_OPTIONS_MAX] = "cpus=0\n";
    (void)unused;

    assert_true(guest_add_fact(options, FACT_PENDING) && guest_add_fact(options, FACT_AUTHORED));
    assert_true(guest_add_fact(options, FACT_PENDING));
    assert_string_equal(options, "cpus=0\n~pending=1\n~authored=1\n");

    guest_drop_fact(options, FACT_PENDING);
    assert_string_equal(options, "cpus=0\n~authored=1\n");
    assert_true(guest_has_fact(options, FACT_AUTHORED) && !guest_has_fact(options, FACT_PENDING));
}

static void a_value_cannot_pass_for_a_fact(void **unused)
{
    char options[HV_OPTIONS_MAX] = "vncpasswd=~released=1\n";
    (void)unused;

    assert_false(guest_has_fact(options, FACT_RELEASED));
    guest_drop_fact(options, FACT_RELEASED);
    assert_string_equal(options, "vncpasswd=~released=1\n");
}

static void there_may_be_no_space(void **unused)
{
    char options[HV_OPTIONS_MAX] = "a=";
    (void)unused;

    memset(options + 2, 'x', sizeof options - 4);
    options[sizeof options - 2] = '\n';
    assert_false(guest_add_fact(options, FACT_CLUSTER) || guest_has_fact(options, FACT_CLUSTER));
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_fact_has_one_line),
                                       cmocka_unit_test(a_value_cannot_pass_for_a_fact),
                                       cmocka_unit_test(there_may_be_no_space)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
