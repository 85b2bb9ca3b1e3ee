/* The text that names a disk on shared storage. */
#include <stdio.h>
#include <string.h>

#include "peer/base/array.h"
#include "peer/base/rng.h"
#include "tests/unit/unit.h"
#include "xen/storage_id.h"

#define SEED 28

static bool read_text(const char *text, struct storage_id *id)
{
    struct hv_disk disk = {.kind = HV_DISK_SHARED};

    snprintf(disk.storage_id, sizeof disk.storage_id, "%s", text);
    return storage_id_of(&disk, id);
}

static void test_read(void **unused)
{
    struct storage_id id;
    (void)unused;

    assert_true(read_text("qcow2+no-discard,00000000000000ff,1000000000000000,/my nfs/a.img", &id));
    assert_true(id.qcow2 && id.no_discard && id.identity == 255 && id.proof == UINT64_C(1) << 60);
    assert_string_equal(id.target, "/my nfs/a.img");
    assert_true(read_text("raw,,,drbd:r0", &id) && !id.qcow2 && !id.identity && !id.proof);
}

static void test_refused(void **unused)
{
    static const char *const texts[] = {
        "",           HV_STORAGE_NO_DISC, "raw",           "raw,,,",
        "vhd,,,/a",   "raw,1,,/a",        "raw,,,a",       "raw,,,/",
        "raw,,,/a/",  "raw,,,/a//b",      "raw,,,/a/../b", "raw,,,/a/.",
        "raw,,,/a\n", "raw,,,drbd:",      "raw,,,drbd:-c", "raw,,,drbd:all",
        "raw,,,/a,b", "raw,,,drbd:a b",   "raw,,,rbd:p/a", "raw,,,json:{}"};
    (void)unused;

    for (size_t i = 0; i < ARRAY_SIZE(texts); i++)
        if (read_text(texts[i], NULL))
            fail_msg("`%s` is accepted", texts[i]);
}

/* Whatever is accepted has one spelling, and stays below the folders that it begins with. */
static void test_damaged(void **unused)
{
    static const char letters[] = ",/.:0f -";
    struct storage_id id;
    struct vi_rng rng;
    unsigned accepted = 0;
    (void)unused;

    vi_rng_seed(&rng, SEED);
    for (unsigned i = 0; i < 20000; i++) {
        char text[] = "raw,0000000000000001,,/a/bc/d", again[HV_STORAGE_ID];
        for (unsigned n = vi_rng_below(&rng, 4); n--;)
            text[vi_rng_below(&rng, sizeof text - 1)] = letters[vi_rng_below(&rng, sizeof letters)];
        if (!read_text(text, &id))
            continue;

        accepted++;
        storage_id_write(&id, again);
        assert_string_equal(again, text);
        assert_true(id.target[0] == '/' && !strstr(id.target, "/../") && !strstr(id.target, "//"));
    }
    assert_in_range(accepted, 5000, 15000);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_read), cmocka_unit_test(test_refused),
                                       cmocka_unit_test(test_damaged)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
