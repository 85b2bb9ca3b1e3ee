/* A disk's properties, as the kernel and other hosts tell them. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <string.h>

#include "peer/base/array.h"
#include "peer/base/rng.h"
#include "xen/disks/properties.h"

static void an_array_counts_its_working_drives(void **state)
{
    static const struct {
        const char *target, *status;
        unsigned has;
    } cases[] = {{"raid", "raid1 2 Aa 8/64 recover 0 0 -", DISK_REDUNDANT},
                 {"raid", "raid1 2 AD 64/64 idle 0 0 -", 0},
                 {"raid", "raid1 3 AAA 64/64 idle 0 0 -", DISK_RAID},
                 {"raid", "raid10 4 AAAA 64/64 idle 0 0 -", DISK_REDUNDANT},
                 {"raid", "raid6_zr 5 AA-AA 64/64 idle 0 0 -", DISK_REDUNDANT},
                 {"raid", "raid0 2 AA 64/64 idle 0 0 -", 0},
                 {"mirror", "2 253:4 253:5 8/8 1 AA 1 core", DISK_REDUNDANT},
                 {"striped", "2 8:0 8:16 1 AA", 0},
                 {"crypt", "", DISK_ENCRYPTED}};
    (void)state;

    for (size_t i = 0; i < ARRAY_SIZE(cases); i++)
        assert_int_equal(disk_properties_of_target(cases[i].target, cases[i].status), cases[i].has);
    assert_int_equal(disk_properties_of_raid("linear", 3, 0), 0);
}

static void any_demand_replaces_the_one_before(void **state)
{
    static const char home[] = "lvm 8 /dev/vg/web";
    char wish[32];
    struct vi_rng rng;
    (void)state;

    vi_rng_seed(&rng, 41);
    strcpy(wish, home);
    for (int round = 0; round < 1000; round++) {
        struct disk_demand d = {vi_rng_below(&rng, 32), vi_rng_below(&rng, 32),
                                (unsigned char)(round % 2 * (round % 17))},
                           read;

        disk_demand_write(wish, sizeof wish, d);
        assert_string_equal(disk_demand_read(wish, &read), home);
        assert_true(read.has == d.has && read.snapshots == d.snapshots &&
                    read.needs == (d.needs & d.has));
        assert_int_equal(!d.has && !d.snapshots, !strcmp(wish, home));
    }
    disk_demand_write(strcpy(wish, home), sizeof home,
                      (struct disk_demand){.has = DISK_ENCRYPTED, .needs = DISK_ENCRYPTED});
    assert_string_equal(wish, "+1010 ");
}

static void only_a_wish_without_a_demand_gets_the_default(void **state)
{
    char unknown[32] = "lvm 8 /dev/vg/web", cached[32] = "";
    (void)state;

    disk_demand_default(unknown, sizeof unknown, DISK_WRITE_THROUGH);
    assert_string_equal(unknown, "+0200 lvm 8 /dev/vg/web");

    disk_demand_default(cached, sizeof cached, 0);
    disk_demand_default(cached, sizeof cached, DISK_WRITE_THROUGH);
    assert_string_equal(cached, "+0000 ");
}

int main(void)
{
    static const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_array_counts_its_working_drives),
        cmocka_unit_test(any_demand_replaces_the_one_before),
        cmocka_unit_test(only_a_wish_without_a_demand_gets_the_default),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
