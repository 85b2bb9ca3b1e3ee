/* Changes of a guest's record, and its row. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/rng.h"
#include "peer/common/keeper/change.h"
#include "peer/common/keeper/failed.h"
#include "tests/unit/unit.h"

/* A guest that Violin has made, with one disk of its own. */
static struct guest_record sample(uint8_t number)
{
    struct guest_record g = {
        .uuid = {{number}}, .origin = ORIGIN_MADE, .want = WANT_STOP, .disks.sectors = {2048}};
    struct hv_description d = {.uuid = g.uuid,
                               .name = "web-1",
                               .vcpus = 1,
                               .target_kb = 65536,
                               .max_kb = 65536,
                               .weight = HV_WEIGHT,
                               .vifs = {{.environment = {{9}}}},
                               .n_disks = 1,
                               .disks = {{HV_DISK_MOVABLE, .vdev = "xvda"}}};

    guest_disk_id(&g.uuid, 0, &d.disks[0].id);
    assert_int_equal(guest_describe(&g, &d), 0);
    return g;
}

/* As the next process finds it. */
static void reload(struct guest_record *g)
{
    uint8_t row[GUEST_ROW_MAX];
    struct vi_id key = g->uuid;
    int len = guest_row_encode(ROW_GUEST, g, row, sizeof row);

    assert_true(len > 0);
    assert_int_equal(guest_row_decode(ROW_GUEST, &key, g, row, (size_t)len), 0);
}

static void detachment_ends(enum guest_change_kind end, unsigned disks, bool is_owned)
{
    struct guest_change detach = {GUEST_INTEND, .plug.kind = PLUG_DETACH};
    struct guest_record g = sample(1);
    struct hv_description d;

    guest_disk_id(&g.uuid, 0, &detach.plug.disk);
    assert_int_equal(guest_apply(&g, &detach), 0);
    reload(&g);
    assert_int_equal(guest_apply(&g, &detach), VI_EAGAIN);

    assert_int_equal(guest_apply(&g, &(struct guest_change){.kind = end}), 0);
    assert_true(guest_described(&g, &d) && !g.intent.kind);
    assert_int_equal(d.n_disks, disks);
    assert_int_equal(guest_owns_disk(&g, &detach.plug.disk), is_owned);
}

static void test_only_a_refusal_keeps_a_disk_owned(void **unused)
{
    (void)unused;
    detachment_ends(GUEST_CONFIRM, 0, false);
    detachment_ends(GUEST_GIVE_UP, 1, false);
    detachment_ends(GUEST_WITHDRAW, 1, true);
}

static void test_renames(void **unused)
{
    struct guest_record g = sample(1);
    struct hv_description d;
    char first[HV_NAME_MAX];

    (void)unused;
    assert_int_equal(guest_apply(&g, &(struct guest_change){GUEST_RENAME, .name = "a"}), 0);
    assert_int_equal(guest_apply(&g, &(struct guest_change){GUEST_RENAME, .name = "b"}), 0);
    assert_int_equal(guest_apply(&g, &(struct guest_change){GUEST_RENAME, .name = "?"}), VI_EINVAL);
    assert_string_equal(g.name, "b");
    assert_true(guest_described(&g, &d) && guest_first_name(d.options, first));
    assert_string_equal(first, "web-1");
}

static void test_only_a_local_disk_may_be_a_failed_one(void **unused)
{
    struct hv_guest domain = {.n_disks = 1, .disks = {{HV_DISK_LOCAL, .vdev = "xvda"}}};
    const struct guest_record g = sample(1);
    struct hv_description was, outline;

    (void)unused;
    assert_true(guest_described(&g, &was));
    guest_outline(&domain, &outline);
    guest_keep_failed_disks(&domain, &was, &outline);
    assert_non_null(guest_disk_by_id(outline.disks, outline.n_disks, &was.disks[0].id));

    domain.disks[0].kind = HV_DISK_MOVABLE;
    assert_false(guest_disk_may_have_failed(&domain, &was.disks[0]));
    domain.disks[0].kind = HV_DISK_SHARED;
    assert_false(guest_disk_may_have_failed(&domain, &was.disks[0]));
}

static void test_a_swapped_shared_volume_is_noticed(void **unused)
{
    struct hv_guest domain = {.n_disks = 1, .disks = {{HV_DISK_SHARED, .vdev = "xvdb"}}};
    struct hv_description d = {.n_disks = 1, .disks = {domain.disks[0]}};

    (void)unused;
    strcpy(d.disks[0].storage_id, "raw,9f3c51d2a07be418,41d07c9e55aa0b23,/dev/san/web");
    strcpy(domain.disks[0].storage_id, "raw,,,/dev/san/web");
    assert_true(guest_has_devices_of(&d, &domain));
    strcpy(domain.disks[0].storage_id, "raw,,,/dev/san/mail");
    assert_false(guest_has_devices_of(&d, &domain));
}

static void test_damaged_rows(void **unused)
{
    unsigned long seed = getenv("SEED") ? strtoul(getenv("SEED"), NULL, 10) : 1;
    struct guest_record g = sample(1), back;
    uint8_t row[GUEST_ROW_MAX];
    struct vi_rng rng;

    (void)unused;
    print_message("SEED=%lu\n", seed);
    vi_rng_seed(&rng, seed);
    for (unsigned i = 0; i < 3000; i++) {
        uint32_t len = (uint32_t)guest_row_encode(ROW_GUEST, &g, row, sizeof row);

        assert_int_equal(guest_row_decode(ROW_GUEST, &g.uuid, &back, row, vi_rng_below(&rng, len)),
                         VI_EPROTO);
        row[vi_rng_below(&rng, len)] ^= (uint8_t)vi_rng_below(&rng, 256);
        if (!guest_row_decode(ROW_GUEST, &g.uuid, &back, row, len))
            reload(&back);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_only_a_refusal_keeps_a_disk_owned),
                                       cmocka_unit_test(test_renames),
                                       cmocka_unit_test(test_only_a_local_disk_may_be_a_failed_one),
                                       cmocka_unit_test(test_a_swapped_shared_volume_is_noticed),
                                       cmocka_unit_test(test_damaged_rows)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
