/* The self-test's guest finds each kind of damage, and its boot files have what they need. */
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <unistd.h>
#include <zstd.h>

#include "peer/base/file.h"
#include "peer/client/commands/backup/tar.h"
#include "peer/client/commands/selftest/boot_files.h"
#include "tests/unit/unit.h"

#define PAGES  768
#define BLOCKS 512

static struct pattern_unit memory[PAGES], earlier[PAGES], *disk;
static struct workload w;

static int begin(void **unused)
{
    (void)unused;
    w = (struct workload){.plan = {{PATTERN_MEMORY, 7, PAGES}, {PATTERN_DISK, 7, BLOCKS}},
                          .memory = memory,
                          .disk = memfd_create("disk", 0)};
    workload_begin(&w);
    disk = mmap(NULL, BLOCKS * sizeof *disk, PROT_READ | PROT_WRITE, MAP_SHARED, w.disk, 0);
    return disk == MAP_FAILED;
}

static int end(void **unused)
{
    (void)unused;
    return munmap(disk, BLOCKS * sizeof *disk) || close(w.disk);
}

static void rewrite_blocks(unsigned n)
{
    for (uint64_t until = w.report.block_writes + n; w.report.block_writes < until;)
        workload_turn(&w);
}

static void expect(unsigned wrong_pages, unsigned wrong_blocks)
{
    workload_check(&w);
    assert_int_equal(w.report.wrong_pages, wrong_pages);
    assert_int_equal(w.report.wrong_blocks, wrong_blocks);
    assert_int_equal(w.report.disk_errors, 0);
}

static void changed_misplaced_and_stale_units_count_once(void **unused)
{
    (void)unused;
    expect(0, 0);
    memory[5].noise[509] ^= 1;
    disk[BLOCKS - 1] = disk[0];
    expect(1, 1);

    uint64_t next = pattern_place(&w.plan.memory, w.report.page_writes);
    struct pattern_unit stale = memory[next];
    workload_turn(&w);
    memory[next] = stale;
    expect(2, 1);
}

static void rewriting_hides_no_damage(void **unused)
{
    (void)unused;
    memset(&memory[9], 0, sizeof memory[9]);
    memset(&disk[9], 0, sizeof disk[9]);
    rewrite_blocks(BLOCKS + 3);
    expect(1, 1);

    assert_int_equal(ftruncate(w.disk, 0), 0);
    workload_check(&w);
    assert_true(w.report.disk_errors > 0);
}

static void a_backup_must_be_of_one_recent_instant(void **unused)
{
    const struct pattern *p = &w.plan.disk;
    uint64_t first = pattern_place(p, BLOCKS);
    (void)unused;

    memcpy(earlier, disk, BLOCKS * sizeof *disk);
    rewrite_blocks(10);
    assert_int_equal(pattern_wrong_in_copy(p, disk, BLOCKS + 4), 0);
    assert_int_equal(pattern_wrong_in_copy(p, earlier, BLOCKS + 4), 4);

    disk[first] = earlier[first];
    assert_int_equal(pattern_wrong_in_copy(p, disk, BLOCKS), 1);
}

static void it_checks_on_request_until_the_connection_ends(void **unused)
{
    struct workload_report reports[2];
    int pair[2];
    (void)unused;

    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, pair), 0);
    assert_true(file_send_all(pair[0], "?", 1));
    shutdown(pair[0], SHUT_WR);
    workload_serve(&w, pair[1]);

    assert_true(file_read_all(pair[0], reports, sizeof reports));
    assert_int_equal(reports[0].checks, 0);
    assert_int_equal(reports[1].checks, 1);
    close(pair[0]);
    close(pair[1]);
}

/* Returns whether it could be made, and has the text. */
static bool ramdisk_has(const char *text, char why[400])
{
    char *bytes;
    size_t len;
    FILE *out = open_memstream(&bytes, &len);
    int err = selftest_write_ramdisk(out, ".", &w.plan, why, 400);

    fclose(out);
    bool has = !err && memmem(bytes, len, text, strlen(text));
    free(bytes);
    return has;
}

static void a_driver_is_compressed_built_in_or_missed(void **unused)
{
    static const char module[] = "a driver, a driver, a driver, a driver, a driver, a driver",
                      built_in[] = "kernel/fs/a.ko\nkernel/drivers/net/xen-netfront.ko\n",
                      path[] = "kernel/drivers/block/xen-blkfront.ko.zst";
    char folder[] = "/tmp/violin-modules-XXXXXX", packed[200], why[400];
    size_t len = ZSTD_compress(packed, sizeof packed, module, sizeof module, 19);
    (void)unused;

    assert_true(tar_load() && mkdtemp(folder) && !chdir(folder));
    assert_int_equal(system("mkdir -p kernel/drivers/block"), 0);
    assert_int_equal(file_replace(path, packed, len, 0), 0);
    assert_false(ramdisk_has(module, why));
    assert_non_null(strstr(why, "xen-netfront.ko is missing"));

    assert_int_equal(file_replace("./modules.builtin", built_in, strlen(built_in), 0), 0);
    assert_true(ramdisk_has(module, why));
    assert_false(ramdisk_has("module-1", why));

    assert_int_equal(truncate(path, (off_t)len - 4), 0);
    assert_false(ramdisk_has("", why));
    assert_non_null(strstr(why, "xen-blkfront.ko is damaged"));
    assert_false(system("rm -r kernel modules.builtin") || rmdir(folder));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(changed_misplaced_and_stale_units_count_once, begin, end),
        cmocka_unit_test_setup_teardown(rewriting_hides_no_damage, begin, end),
        cmocka_unit_test_setup_teardown(a_backup_must_be_of_one_recent_instant, begin, end),
        cmocka_unit_test_setup_teardown(it_checks_on_request_until_the_connection_ends, begin, end),
        cmocka_unit_test(a_driver_is_compressed_built_in_or_missed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
