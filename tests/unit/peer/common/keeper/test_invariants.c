/* Each statement about the keeper's records names a state that breaks it. */
#include "peer/common/keeper/internal.h"
#include "tests/sim/invariants/invariants.h"
#include "tests/unit/unit.h"

static void test_each_is_seen(void **state)
{
    static const struct kept_guest good = {
        .used = true, .starting = true, .is = {.origin = ORIGIN_MADE, .want = WANT_RUN, .len = 1}};
    static struct keeper k = {.places = 2};
    struct kept_guest *g = &k.guest[0];
    (void)state;
    *g = good;
    id_index_put(&k.by_uuid, 0, &good.is.uuid);
    assert_null(keeper_broken(&k));

    g->is.len = 0;
    assert_string_equal(keeper_broken(&k),
                        "a guest is kept here, and nobody knows what it is made of");

    *g = good;
    g->is.want = WANT_NOTHING;
    assert_string_equal(keeper_broken(&k), "a guest is kept here, and nothing is wanted of it");

    g->is.want = WANT_STOP;
    assert_string_equal(keeper_broken(&k), "a guest is started that shall not run");

    *g = good;
    g->starting = false;
    g->ordered = true;
    assert_string_equal(keeper_broken(&k), "an operator waits for a guest that isn't started");

    k.guest[1] = *g = good;
    assert_string_equal(keeper_broken(&k), "a guest has two records");
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_each_is_seen)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
