/* What hosts ask each other about shared disks. */
#include <stdio.h>
#include <string.h>

#include "peer/daemon/net/call.h"
#include "peer/daemon/shared/wire.h"
#include "tests/unit/unit.h"

#define SEED 28

static struct hv_description owner, standby;

/* As many disks as a guest can have; only the owner knows their proofs. */
static int describe(void **unused)
{
    (void)unused;
    owner = (struct hv_description){.uuid = {{1}}, .n_disks = HV_DISKS_MAX};
    standby = owner;
    for (unsigned i = 0; i < HV_DISKS_MAX; i++) {
        struct storage_id id = {.identity = UINT64_MAX - i};
        snprintf(id.target, sizeof id.target, "/dev/san/%u", i);
        standby.disks[i].kind = HV_DISK_SHARED;
        storage_id_write(&id, standby.disks[i].storage_id);
        owner.disks[i] = standby.disks[i];
        storage_set_proof(&owner.disks[i], UINT64_MAX - 100 - i);
    }
    return 0;
}

static size_t encode_proofs(uint8_t out[CALL_BODY_MAX])
{
    struct shared_disks proofs;

    shared_disks_of(&proofs, &owner.uuid, owner.disks, owner.n_disks);
    int len = encode_as(shared_disks, &proofs, out, CALL_BODY_MAX);
    assert_true(len > 0);
    return (size_t)len;
}

static void test_proofs_fit_one_answer(void **unused)
{
    uint8_t bytes[CALL_BODY_MAX];
    struct shared_disks proofs;
    (void)unused;

    assert_int_equal(decode_as(shared_disks, &proofs, bytes, encode_proofs(bytes)), 0);
    assert_true(shared_disks_prove(&proofs, &standby));
    assert_memory_equal(standby.disks, owner.disks, sizeof owner.disks);

    proofs.disk[3].identity = 1;
    assert_false(shared_disks_prove(&proofs, &standby));
    standby.n_disks = 3;
    assert_false(shared_disks_prove(&proofs, &standby));
}

/* An answer can change nothing of a description but its proofs. */
static void test_damaged(void **unused)
{
    uint8_t bytes[CALL_BODY_MAX];
    struct shared_disks proofs;
    struct vi_rng rng;
    (void)unused;

    vi_rng_seed(&rng, SEED);
    for (unsigned i = 0; i < 300; i++) {
        struct hv_description d = standby;
        size_t len = encode_proofs(bytes);
        bytes[vi_rng_below(&rng, (uint32_t)len)] = (uint8_t)vi_rng_below(&rng, 256);
        if (!decode_as(shared_disks, &proofs, bytes, len))
            (void)shared_disks_prove(&proofs, &d);

        for (unsigned k = 0; k < d.n_disks; k++)
            storage_set_proof(&d.disks[k], 0);
        assert_memory_equal(d.disks, standby.disks, sizeof d.disks);
    }
}

static void test_a_rival_has_a_printable_name(void **unused)
{
    struct shared_rival sent = {.disk = 2, .name = "twin"}, got;
    uint8_t bytes[CALL_BODY_MAX];
    (void)unused;

    size_t len = (size_t)encode_as(shared_rival, &sent, bytes, sizeof bytes);
    assert_int_equal(decode_as(shared_rival, &got, bytes, len), 0);
    assert_true(got.disk == 2 && !strcmp(got.name, "twin"));
    bytes[len - 1] = '\033';
    assert_int_equal(decode_as(shared_rival, &got, bytes, len), VI_EPROTO);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test_setup(test_proofs_fit_one_answer, describe),
                                       cmocka_unit_test_setup(test_damaged, describe),
                                       cmocka_unit_test(test_a_rival_has_a_printable_name)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
