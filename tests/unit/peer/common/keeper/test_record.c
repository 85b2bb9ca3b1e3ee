/* Records of guests that Violin has migrated: what goes out comes back, and nothing else does. */
#include <stdio.h>
#include <string.h>

#include "peer/base/err.h"
#include "peer/common/keeper/record.h"
#include "tests/unit/unit.h"

static const struct vi_id key;

static struct guest_record sample(size_t len)
{
    struct guest_record g;
    memset(&g, 0, sizeof g); /* the padding, too, because whole structs are compared */
    g.origin = ORIGIN_MIGRATED;
    g.want = WANT_RUN;
    g.begun = true;
    g.moved_at = 12345678;
    g.len = len;
    snprintf(g.name, sizeof g.name, "web-1");
    memset(g.boot.b, 7, sizeof g.boot.b);
    snprintf(g.namesake_on, sizeof g.namesake_on, "south");
    memset(g.description, 9, len);
    return g;
}

static void test_comes_back(void **unused)
{
    struct guest_record g, back;
    uint8_t b[GUEST_ROW_MAX];
    size_t sizes[] = {0, 300, HV_DESCRIPTION_MAX};
    (void)unused;
    for (unsigned i = 0; i < 3; i++) {
        g = sample(sizes[i]);
        int n = guest_row_encode(ROW_GUEST, &g, b, sizeof b);
        assert_true(n > 0);
        assert_int_equal(guest_row_decode(ROW_GUEST, &key, &back, b, (size_t)n), 0);
        assert_memory_equal(&g, &back, sizeof g);
        assert_int_equal(guest_row_encode(ROW_GUEST, &g, b, (size_t)n - 1), VI_EFULL);
    }
}

/* The warning ends after a day, also if the clock was months ahead when the guest was noted. */
static void test_how_long_it_warns(void **unused)
{
    const vi_time hour = 60 * VI_MIN, noted = 50000 * hour;
    struct guest_record g = sample(0);
    (void)unused;
    g.moved_at = noted;
    assert_true(guest_has_namesake(&g, noted));
    assert_true(guest_has_namesake(&g, noted + 23 * hour));
    assert_false(guest_has_namesake(&g, noted + 25 * hour));
    assert_true(guest_has_namesake(&g, noted - hour));
    assert_false(guest_has_namesake(&g, noted - 2000 * hour));
    g.namesake_on[0] = 0;
    assert_false(guest_has_namesake(&g, noted));
}

static void test_parts_and_other_bytes(void **unused)
{
    struct guest_record g, back;
    uint8_t b[GUEST_ROW_MAX], other[GUEST_ROW_MAX + 1] = {0};
    (void)unused;
    g = sample(40);
    int n = guest_row_encode(ROW_GUEST, &g, b, sizeof b);
    assert_true(n > 0);
    for (int i = 0; i < n; i++)
        assert_int_equal(guest_row_decode(ROW_GUEST, &key, &back, b, (size_t)i), VI_EPROTO);
    memcpy(other, b, (size_t)n);
    assert_int_equal(guest_row_decode(ROW_GUEST, &key, &back, other, (size_t)n + 1), VI_EPROTO);
    for (int i = 0; i < n; i++) { /* whatever it decodes to is within its bounds */
        for (unsigned v = 0; v < 256; v++) {
            memcpy(other, b, (size_t)n);
            other[i] = (uint8_t)v;
            if (!guest_row_decode(ROW_GUEST, &key, &back, other, (size_t)n))
                assert_true(back.len <= sizeof back.description &&
                            memchr(back.name, 0, sizeof back.name));
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_comes_back),
                                       cmocka_unit_test(test_how_long_it_warns),
                                       cmocka_unit_test(test_parts_and_other_bytes)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
