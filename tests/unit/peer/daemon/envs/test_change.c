/* The change of one part of an environment: its record, its key, and when it is restored. */
#include "tests/unit/unit.h"

#include <sodium.h>
#include <stdlib.h>
#include <string.h>

#include "peer/daemon/envs/change.h"

#define SEED 1
#define NOW  (1800000000 * VI_SEC)

static uint8_t pk[32], sk[64];

static struct env_change largest(enum env_part part)
{
    struct env_change c = {.head = {.version = UINT64_MAX, .cert_len = ENV_CERT_MAX},
                           .record_version = UINT64_MAX,
                           .is.part = part};

    if (env_part_record(part) == ENV_RECORD_GRANT)
        memset(c.is.owner, 'a', GRANT_OWNER - 1);
    if (part == ENV_PART_ALLOWED || part == ENV_PART_RECEIVER)
        memset(c.is.domain, 'a', ENV_DOMAIN_MAX - 1);
    if (part == ENV_PART_CHOSEN)
        c.is.chosen = (struct guest_choice){.kind = CHOICE_ONLY, .n = CHOICE_GUESTS};
    if (part == ENV_PART_SHARES)
        c.is.number = ENV_SHARES_MAX;
    if (part == ENV_PART_KEYS)
        c.is.n_keys = GRANT_KEYS;
    if (part == ENV_PART_RULE)
        c.is.rule = (struct policy_rule){.kind = POLICY_RULE_SPREAD, .n = POLICY_RULE_GUESTS};
    return c;
}

static bool same_key(const struct env_value *a, const struct env_value *b)
{
    struct vi_id env = {{1}}, of_a, of_b;

    env_change_key(&of_a, &env, a);
    env_change_key(&of_b, &env, b);
    assert_true(env_change_key_is_of(&of_a, &env));
    return vi_id_equal(&of_a, &of_b);
}

static void test_each_part_fits_and_damage_shows(void **state)
{
    unsigned seed = SEED;
    (void)state;

    for (enum env_part part = 0; part < ENV_PARTS; part++) {
        struct env_change c = largest(part), back;
        uint8_t b[ENV_RECORD_MAX];
        int n = encode_signed(env_change, &c, sk, b, sizeof b);
        size_t len = (size_t)n;

        assert_non_null(env_part_name(part));
        assert_true(n > 0 && !env_change_decode(&back, b, len) && same_key(&c.is, &back.is));
        /* The daemon looks for these two among all stored records. */
        assert_true(env_definition_decode(&(struct env_definition){0}, b, len));
        assert_true(env_rules_decode(&(struct env_rules){0}, b, len));

        for (unsigned i = 0; i < 100; i++) {
            uint8_t *at = &b[rand_r(&seed) % n], was = *at;
            *at ^= (uint8_t)(1 + rand_r(&seed) % 255);
            if (!env_change_decode(&back, b, len))
                assert_true(back.is.part < ENV_PARTS && env_record_verify(b, len, pk));
            *at = was;
        }
    }
}

static void test_values_that_no_record_can_have(void **state)
{
    static const struct env_value wrong[] = {
        {ENV_PART_PRIORITY, .number = ENV_PRIORITY_MAX + 1},
        {ENV_PART_PRIORITY, .owner = "ada"},
        {ENV_PART_WITNESSES, .number = 4},
        {ENV_PART_MAX_GUESTS, .owner = ""},
        {ENV_PART_OWNER, .owner = "a b"},
        {ENV_PART_RULE, .rule = {.kind = POLICY_RULE_PIN, .n = 2}},
        {ENV_PART_RULE, .rule = {.kind = POLICY_RULE_SPREAD, .n = 2, .host = {{1}}}}};
    (void)state;

    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++) {
        struct env_change c = {.is = wrong[i]};
        uint8_t b[ENV_RECORD_MAX];
        int len = encode_signed(env_change, &c, sk, b, sizeof b);
        assert_true(len > 0 && env_change_decode(&c, b, (size_t)len));
    }
}

static void test_a_key_stands_for_the_part(void **state)
{
    struct env_value rule = {ENV_PART_RULE, 1,
                             .rule = {.kind = POLICY_RULE_SPREAD, .n = 2, .guest = {{1}, {2}}}};
    struct env_value other = {
        ENV_PART_RULE, 0,
        .rule = {.number = 7, .kind = POLICY_RULE_SPREAD, .n = 2, .guest = {{2}, {1}}}};
    struct env_value ada = {ENV_PART_OWNER, .owner = "ada"}, bob = {ENV_PART_OWNER, .owner = "bob"};
    (void)state;

    assert_true(same_key(&rule, &other));
    other.rule.kind = POLICY_RULE_TOGETHER;
    assert_false(same_key(&rule, &other));

    assert_true(same_key(&ada, &bob));
    ada.part = bob.part = ENV_PART_KEYS;
    assert_false(same_key(&ada, &bob));
    assert_false(same_key(&(struct env_value){ENV_PART_ALLOWED, .domain = "mars"},
                          &(struct env_value){ENV_PART_ALLOWED, .domain = "venus"}));
}

static void test_an_unmarked_record_stands(void **state)
{
    unsigned seed = SEED;
    (void)state;

    for (unsigned i = 1; i < 10000; i++) {
        uint64_t least = i * ENV_CHANGE_COUNTS - (uint64_t)(rand_r(&seed) % 200000);
        uint64_t ours = env_version_marked(least), next = env_version_marked(ours + 1);
        struct env_change c = {.head.version = NOW, .record_version = ours};

        assert_in_range(ours, least, least + 100 * VI_MSEC);
        assert_int_equal(env_change_remedy(&c, ours, NOW), ENV_REMEDY_RESTORE);
        assert_int_equal(env_change_remedy(&c, next, NOW), ENV_REMEDY_RESTORE);
        assert_int_equal(env_change_remedy(&c, ours + 1, NOW), ENV_REMEDY_YIELD);
        assert_int_equal(env_change_remedy(&c, ours + ENV_CHANGE_COUNTS, NOW), ENV_REMEDY_YIELD);
        assert_int_equal(env_change_remedy(&c, ours - 1, NOW), ENV_REMEDY_NONE);
        assert_int_equal(env_change_remedy(&c, next, NOW + ENV_CHANGE_LIFE + 1), ENV_REMEDY_NONE);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_each_part_fits_and_damage_shows),
                                       cmocka_unit_test(test_values_that_no_record_can_have),
                                       cmocka_unit_test(test_a_key_stands_for_the_part),
                                       cmocka_unit_test(test_an_unmarked_record_stands)};

    print_message("seed %d\n", SEED);
    return sodium_init() < 0 || crypto_sign_seed_keypair(pk, sk, (uint8_t[32]){1}) ||
           cmocka_run_group_tests(tests, NULL, NULL);
}
