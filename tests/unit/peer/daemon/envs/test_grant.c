/* A grant's record, and what it allows. */
#include "tests/unit/unit.h"

#include <sodium.h>
#include <stdlib.h>
#include <string.h>

#include "peer/daemon/envs/record.h"

static void test_the_largest_fits_and_damage_shows(void **state)
{
    struct env_grant_record g = {.head = {.version = UINT64_MAX, .cert_len = ENV_CERT_MAX},
                                 .is = {.n_keys = GRANT_KEYS,
                                        .max_guests = GRANT_GUESTS_MAX,
                                        .max = {UINT32_MAX, GRANT_VCPUS_MAX, UINT32_MAX},
                                        .until = GRANT_UNTIL_MAX,
                                        .may_rebuild = true,
                                        .max_snapshots = GRANT_SNAPSHOTS_MAX,
                                        .lapsed = UINT32_MAX}};
    struct env_grant_record back;
    uint8_t pk[32], sk[64], b[ENV_RECORD_MAX];
    unsigned seed = 1;
    (void)state;

    crypto_sign_seed_keypair(pk, sk, (uint8_t[32]){1});
    memset(g.is.owner, 'a', GRANT_OWNER - 1);
    memset(g.is.key, 7, sizeof g.is.key);
    int len = encode_signed(env_grant_record, &g, sk, b, sizeof b);
    assert_true(len > 0 && !decode_signed(env_grant_record, &back, b, (size_t)len));
    assert_true(grant_equal(&back.is, &g.is) && back.is.lapsed == g.is.lapsed);

    for (int i = 0; i < len; i++) {
        uint8_t was = b[i];
        b[i] ^= (uint8_t)(1 + rand_r(&seed) % 255);
        if (!decode_signed(env_grant_record, &back, b, (size_t)len))
            assert_true(back.is.n_keys <= GRANT_KEYS && grant_owner_valid(back.is.owner) &&
                        env_record_verify(b, (size_t)len, pk));
        b[i] = was;
    }

    g.head.cert_len = 550; /* more than one with a root has */
    g.is.guests.n = GRANT_NAMED;
    assert_true(encode_signed(env_grant_record, &g, sk, b, sizeof b) > 0);
}

static void test_limits(void **state)
{
    struct env_grant g = {"ada", 1, .max_guests = 8, .max = {1024, 2, 4096}, .until = 100};
    char limit[GRANT_LIMIT_TEXT];
    (void)state;

    assert_false(grant_is_exceeded(&g, 8, &g.max, limit));
    assert_true(grant_is_exceeded(&g, 9, &g.max, limit));
    assert_true(grant_is_exceeded(&g, 0, &(struct grant_size){.memory_mib = 1025}, limit));
    assert_true(grant_is_exceeded(&g, 0, &(struct grant_size){.vcpus = 3}, limit));
    assert_true(grant_is_exceeded(&g, 0, &(struct grant_size){.disk_mib = 4097}, limit));
    assert_true(!grant_has_ended(&g, 100 * VI_SEC - 1) && grant_has_ended(&g, 100 * VI_SEC));

    g.owner[0] = '\0';
    assert_false(grant_has_key(&g, g.key[0]) || grant_is_exceeded(&g, 9, &g.max, limit));
}

static void test_covered_guests(void **state)
{
    static const char *const others[] = {"files", "db",    "db-",       "db-0",
                                         "db-01", "db-65", "db-1-copy", "db2-1"};
    struct env_grant g = {"ada", .guests.only_named = true};
    (void)state;

    assert_true(grant_name_guest(&g.guests, "scratch") && grant_covers(&g, "db", "scratch"));
    assert_true(grant_covers(&g, "db", "db-head") && grant_covers(&g, "db", "db-64"));
    for (unsigned i = 0; i < sizeof others / sizeof *others; i++)
        assert_false(grant_covers(&g, "db", others[i]));
}

static void test_a_released_grant_gains_nothing(void **state)
{
    uint8_t b[ENV_RECORD_MAX] = {0}, zeros[GRANT_KEY_SIZE] = {0};
    struct env_grant_record g;
    struct vi_writer w;
    (void)state;

    vi_writer_init(&w, b, sizeof b);
    vi_write_array(&w, 12);
    vi_write_uint(&w, 1);
    vi_write_bin(&w, zeros, VI_ID_SIZE);
    vi_write_uint(&w, 1);
    vi_write_bin(&w, zeros, sizeof zeros);
    vi_write_str(&w, "grant");
    vi_write_str(&w, "ada");
    vi_write_bin(&w, zeros, sizeof zeros);
    for (unsigned limit = 0; limit < 5; limit++)
        vi_write_uint(&w, 8);

    assert_int_equal(decode_signed(env_grant_record, &g, b, w.len + SIGNATURE_SIZE), 0);
    assert_true(grant_covers(&g.is, "db", "files") && !g.is.may_rebuild && !g.is.max_snapshots);
    assert_false(grant_never_ended(&g.is, 7)); /* it doesn't say when it was extended */
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_the_largest_fits_and_damage_shows),
                                       cmocka_unit_test(test_limits),
                                       cmocka_unit_test(test_covered_guests),
                                       cmocka_unit_test(test_a_released_grant_gains_nothing)};
    return sodium_init() < 0 || cmocka_run_group_tests(tests, NULL, NULL);
}
