/* Whose value a domain has: its operator's or Violin's. */
#include <string.h>

#include "peer/base/rng.h"
#include "tests/unit/unit.h"
#include "xen/libxl/guest_own.h"

static void only_the_operator_changes_what_is_own(void **unused)
{
    (void)unused;
    struct own_value v = {0};
    assert_true(own_value_seen(&v, 1000, 0));
    assert_false(own_value_seen(&v, 1000, 0));

    v.gets = 300; /* and the agent dies before it has set that */
    own_value_seen(&v, 1000, 0);
    v.gets = 400;
    own_value_seen(&v, 400, 0);
    v.gets = 500; /* again */
    own_value_seen(&v, 400, 0);
    own_value_seen(&v, 399, 1); /* a reboot has rounded it */
    assert_int_equal(v.own, 1000);

    own_value_seen(&v, 500, 1);
    assert_int_equal(v.own, 500);
}

static void any_note_is_read_again(void **unused)
{
    (void)unused;
    char text[GUEST_OWN_TEXT];
    struct guest_own o, read;
    struct vi_rng rng;
    vi_rng_seed(&rng, 1);
    for (unsigned i = 0; i < 1000; i++) {
        uint64_t kb = vi_rng_u64(&rng) >> 24, weight = 1 + vi_rng_below(&rng, 65535);
        o = (struct guest_own){{kb, kb / 2, kb / 3}, {weight, weight / 2, weight / 3}};
        guest_own_format(&o, text);
        assert_true(guest_own_parse(&read, text));
        assert_memory_equal(&read, &o, sizeof o);

        text[vi_rng_below(&rng, (uint32_t)strlen(text))] = '-';
        assert_false(guest_own_parse(&read, text));
    }
    assert_false(guest_own_parse(&read, NULL));
    assert_false(guest_own_parse(&read, "1 1 1 65536 1 1"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_the_operator_changes_what_is_own),
        cmocka_unit_test(any_note_is_read_again),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
