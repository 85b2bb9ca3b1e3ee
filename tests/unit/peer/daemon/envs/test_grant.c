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
                                        .until = GRANT_UNTIL_MAX}};
    struct env_grant_record back;
    uint8_t pk[32], sk[64], b[ENV_RECORD_MAX];
    unsigned seed = 1;
    (void)state;

    crypto_sign_seed_keypair(pk, sk, (uint8_t[32]){1});
    memset(g.is.owner, 'a', GRANT_OWNER - 1);
    memset(g.is.key, 7, sizeof g.is.key);
    int len = encode_signed(env_grant_record, &g, sk, b, sizeof b);
    assert_true(len > 0 && !decode_signed(env_grant_record, &back, b, (size_t)len));
    assert_memory_equal(&back.is, &g.is, sizeof g.is);

    for (int i = 0; i < len; i++) {
        uint8_t was = b[i];
        b[i] ^= (uint8_t)(1 + rand_r(&seed) % 255);
        if (!decode_signed(env_grant_record, &back, b, (size_t)len))
            assert_true(back.is.n_keys <= GRANT_KEYS && grant_owner_valid(back.is.owner) &&
                        env_record_verify(b, (size_t)len, pk));
        b[i] = was;
    }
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

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_the_largest_fits_and_damage_shows),
                                       cmocka_unit_test(test_limits)};
    return sodium_init() < 0 || cmocka_run_group_tests(tests, NULL, NULL);
}
