/* A member's version and the address of its copy, in the `meta` field of its statement. */
#include <string.h>

#include "gossip/member_meta.h"
#include "peer/base/array.h"
#include "tests/unit/unit.h"

static char version[MEMBER_VERSION_MAX + 1];
static struct gossip_addr copy;

static struct gossip_member saying(const char *text)
{
    struct gossip_member m = {.meta_len = 0};
    representative_meta_encode(&(struct representative_meta){.acting = true, .started = 7}, m.meta);
    m.meta_len = member_meta_put_version(m.meta, text);
    return m;
}

static void a_version_comes_back(void **state)
{
    struct gossip_member m = saying("1.2.3+1a2b3c4");
    struct representative_meta r;
    (void)state;

    assert_true(member_meta_version(&m, version));
    assert_string_equal(version, "1.2.3+1a2b3c4");
    assert_false(member_meta_copy(&m, &copy));

    representative_meta_decode(&r, m.meta, m.meta_len);
    assert_true(r.acting && r.started == 7);
}

static void a_long_version_is_cut(void **state)
{
    struct gossip_member m = saying("1.2.3+0123456789012345678901234567890123456789");
    (void)state;

    assert_int_equal(m.meta_len, GOSSIP_META_MAX);
    assert_true(member_meta_version(&m, version));
    assert_int_equal(strlen(version), MEMBER_VERSION_MAX);
}

static void only_a_printable_word_is_a_version(void **state)
{
    static const char *const bad[] = {"", "0.3 0", "0.3\n", "\033[2J", "0.3\177", "0.3\377"};
    struct gossip_member m;
    (void)state;

    for (unsigned i = 0; i < ARRAY_SIZE(bad); i++) {
        m = saying(bad[i]);
        assert_false(member_meta_version(&m, version));
    }

    m = saying("0.3.0");
    m.meta[m.meta_len - 2] = '\0';
    assert_false(member_meta_version(&m, version));
}

static void release_0_2_says_neither(void **state)
{
    struct gossip_member m = saying("0.3.0");
    (void)state;

    m.meta_len = REPRESENTATIVE_META;
    assert_false(member_meta_version(&m, version));
    assert_false(member_meta_copy(&m, &copy));
}

static void nothing_follows_the_address_of_a_copy(void **state)
{
    const struct gossip_addr at = {.len = 7, .b = {4, 28, 243, 192, 0, 2, 1}};
    struct gossip_member m = saying("1.2.3+1a2b3c4");
    (void)state;

    m.meta_len = member_meta_put_copy(m.meta, &at);
    assert_int_equal(m.meta_len, REPRESENTATIVE_META + 1 + at.len);
    assert_true(member_meta_copy(&m, &copy));
    assert_memory_equal(&copy, &at, sizeof at);
    assert_false(member_meta_version(&m, version));
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_version_comes_back),
                                       cmocka_unit_test(a_long_version_is_cut),
                                       cmocka_unit_test(only_a_printable_word_is_a_version),
                                       cmocka_unit_test(release_0_2_says_neither),
                                       cmocka_unit_test(nothing_follows_the_address_of_a_copy)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
