/* What a backup is made of: its manifest, the records of its stream, and its checksums. */
#include <stdio.h>
#include <string.h>

#include "peer/base/file.h"
#include "peer/base/rng.h"
#include "peer/client/commands/backup/checksum.h"
#include "peer/client/commands/backup/internal.h"
#include "peer/client/commands/backup/reseed.h"
#include "peer/common/keeper/manifest.h"
#include "tests/unit/folder.h"
#include "tests/unit/unit.h"

#define SEED   31
#define ROUNDS 200

static struct vi_rng rng;
static struct manifest made, taken;
static char text[MANIFEST_MAX + 1];

static void make_manifest(unsigned n_disks)
{
    struct hv_description *g = &made.guest;
    made = (struct manifest){.environment = "shop",
                             .guest = {.name = "web",
                                       .vcpus = 1,
                                       .target_kb = 65536,
                                       .max_kb = 65536,
                                       .weight = 256,
                                       .has_kernel = true,
                                       .n_disks = n_disks}};
    vi_rng_id(&rng, &g->uuid);
    vi_rng_id(&rng, &g->vifs[0].environment);
    memset(g->cmdline, '"', vi_rng_below(&rng, sizeof g->cmdline));

    for (unsigned i = 0; i < n_disks; i++) {
        struct hv_disk *k = &g->disks[i];
        snprintf(k->vdev, sizeof k->vdev, "xvd%c", (char)('a' + i));
        k->readonly = i % 3 == 2;
        k->kind = k->readonly ? HV_DISK_IMAGE : HV_DISK_MOVABLE;
        if (k->readonly)
            k->hash[0] = (uint8_t)vi_rng_below(&rng, 4);
        else
            vi_rng_id(&rng, &k->id);
    }
    made.left_out = n_disks > 1 ? vi_rng_below(&rng, 1U << n_disks) : 0;
    made.network[0] =
        (struct manifest_network){"shop", "xenbr0", vi_rng_below(&rng, 10000), n_disks % 2};
    assert_true(manifest_list(&made));
    for (unsigned i = 0; i < made.disks.n; i++) {
        snprintf(made.disks.disk[i].name, DISK_NAME, "disk-%u", i);
        strcpy(made.disks.disk[i].wish, i % 2 ? "thin 8 /dev/vg/web" : "");
        made.disks.disk[i].sectors = 1 + (uint64_t)vi_rng_below(&rng, UINT32_MAX);
    }
}

static void test_manifests_come_back(void **unused)
{
    (void)unused;
    for (unsigned i = 0; i < ROUNDS; i++) {
        make_manifest(i % (HV_DISKS_MAX + 1));
        int n = manifest_encode(&made, text);
        assert_true(n > 0);
        assert_int_equal(manifest_decode(&taken, text, (size_t)n), 0);
        assert_memory_equal(&taken.disks, &made.disks, sizeof made.disks);
        assert_memory_equal(taken.image, made.image, sizeof made.image);
        assert_memory_equal(taken.network, made.network, sizeof made.network);
        assert_int_equal(taken.left_out, made.left_out);
        assert_string_equal(taken.guest.cmdline, made.guest.cmdline);
        assert_int_equal(manifest_decode(&taken, text, vi_rng_below(&rng, (uint32_t)n - 1)),
                         VI_EPROTO);
    }
}

static int decode_changed(const char *old, const char *same_length)
{
    int n = manifest_encode(&made, text);
    text[n] = '\0';
    assert_non_null(strstr(text, old));
    memcpy(strstr(text, old), same_length, strlen(old));
    return manifest_decode(&taken, text, (size_t)n);
}

static void test_manifests_are_refused(void **unused)
{
    (void)unused;
    make_manifest(1);
    made.disks.disk[0].sectors = 2;
    assert_int_equal(decode_changed("backup\": 1", "backup\": 2"), VI_EVERSION);
    assert_int_equal(decode_changed(": 1024", ": 1025"), VI_EPROTO);
    assert_int_equal(decode_changed(": 1024", ": -512"), VI_EPROTO);
    assert_int_equal(decode_changed("\"shop\"", "\"s\\np\""), VI_EPROTO);
    assert_int_equal(decode_changed("\"disks\"", "\"risks\""), VI_EPROTO);
}

static void test_records_stay_inside_their_disk(void **unused)
{
    const uint64_t sectors[] = {8, 4096};
    uint8_t head[BACKUP_HEAD];
    struct backup_record got;
    (void)unused;

    for (unsigned i = 0; i < 50 * ROUNDS; i++) {
        const struct backup_record r = {BACKUP_DATA, vi_rng_below(&rng, 3),
                                        vi_rng_below(&rng, i % 2 ? 4096 : 2 * BACKUP_DATA_MAX),
                                        (uint64_t)vi_rng_below(&rng, 8192) - 100};
        bool valid = r.disk < 2 && r.length && r.length <= BACKUP_DATA_MAX &&
                     (int64_t)r.offset >= 0 && r.offset + r.length <= sectors[r.disk] * DISK_SECTOR;
        backup_record_encode(head, &r);
        assert_int_equal(backup_record_decode(&got, head, sectors, 2), valid ? 0 : VI_EPROTO);
        assert_true(got.disk == r.disk && got.length == r.length && got.offset == r.offset);
    }
    assert_int_equal(backup_grain(1), DISK_SECTOR_MAX);
    assert_int_equal(backup_grain(DISK_SECTORS_MAX), 32 << 20);
}

/* Pieces of any size count, and those of zeros may be left out. */
static void sum_in_pieces(const uint8_t *data, size_t len, uint64_t at, char out[CHECKSUM_TEXT])
{
    struct checksum s;
    checksum_begin(&s);
    for (size_t done = 0, n; done < len; done += n) {
        n = 1 + vi_rng_below(&rng, (uint32_t)(len - done));
        if (!vi_all_zeros(data + done, n) || vi_rng_below(&rng, 2))
            checksum_add(&s, at + done, data + done, n);
    }
    checksum_end(&s, out);
}

static void test_checksums_ignore_only_holes(void **unused)
{
    char first[CHECKSUM_TEXT], again[CHECKSUM_TEXT];
    (void)unused;

    for (unsigned i = 0; i < ROUNDS; i++) {
        uint8_t data[5 * CHECKSUM_BLOCK + DISK_SECTOR] = {0};
        for (unsigned k = 0; k <= i % 4; k++)
            data[vi_rng_below(&rng, sizeof data)] = 1;
        sum_in_pieces(data, sizeof data, 0, first);
        sum_in_pieces(data, sizeof data, 0, again);
        assert_string_equal(first, again);

        sum_in_pieces(data, sizeof data, CHECKSUM_BLOCK, again);
        assert_string_not_equal(first, again);
        data[vi_rng_below(&rng, sizeof data)] ^= 2;
        sum_in_pieces(data, sizeof data, 0, again);
        assert_string_not_equal(first, again);
    }
}

static void test_options_follow_their_disks(void **unused)
{
    (void)unused;
    make_manifest(11);
    strcpy(made.guest.options, "disk0.a=1\ndisk1.b=1\n~disk10.c=1\nvif1.d=1\n");
    hv_description_drop_disk(&made.guest, 1);
    assert_string_equal(made.guest.options, "disk0.a=1\n~disk9.c=1\nvif1.d=1\n");
    assert_string_equal(made.guest.disks[9].vdev, "xvdk");
}

static uint8_t disk[FAT_BYTES], before[FAT_BYTES];
static struct fat_contents seed;

static void test_only_seeds_are_rewritten(void **unused)
{
    const struct reseed copy = {.uuid = "other", .name = "a.b", .mac = {"00:16:3e:00:00:01"}};
    const struct fat_file files[] = {
        {"meta-data", "{}"}, {"user-data", text}, {"network-config", "{\"config\": [{}]}"}};
    (void)unused;

    for (unsigned i = 0; i < ROUNDS / 4; i++) {
        memset(text, 'u', MANIFEST_MAX);
        text[i < 3 ? i * 4096 : vi_rng_below(&rng, MANIFEST_MAX)] = '\0';
        assert_true(fat_write(disk, "CIDATA", files, 3) && reseed(disk, &copy) &&
                    fat_read(&seed, "CIDATA", disk));
        assert_true(strstr(seed.file[0].text, "\"a-b\"") && strstr(seed.file[2].text, copy.mac[0]));
        assert_string_equal(seed.file[1].text, text); /* cloud-init wouldn't read it */

        disk[vi_rng_below(&rng, 4096)] ^= 0x80;
        memcpy(before, disk, FAT_BYTES);
        assert_true(!reseed(disk, &copy) && !memcmp(before, disk, FAT_BYTES));
    }
}

static bool is_whole_without(const char *omitted, const char *saved, const char *cmdline)
{
    make_manifest(2);
    made.left_out = 1;
    strcpy(made.guest.disks[0].vdev, omitted);
    strcpy(made.guest.disks[1].vdev, saved);
    strcpy(made.guest.cmdline, cmdline);
    return !restore_report_check(&(struct args){.arg = {"web.tar"}}, &made, (const bool[]){true});
}

static void test_the_system_disk_is_needed(void **unused)
{
    (void)unused;
    assert_true(is_whole_without("hdc", "xvda", ""));
    assert_false(is_whole_without("xvda", "hdc", ""));
    assert_true(is_whole_without("xvda1", "xvda12", "root=/dev/xvda12 ro"));
    assert_false(is_whole_without("xvdb", "xvda", "root=/dev/xvdb2"));
}

static void test_the_first_of_two_backups_stays(void **unused)
{
    char folder[] = "/tmp/violin-backup-XXXXXX", path[64];
    struct output first, second;
    (void)unused;

    assert_non_null(mkdtemp(folder));
    snprintf(path, sizeof path, "%s/web.tar", folder);
    assert_int_equal(output_open(&first, NULL, path, false), 0);
    assert_int_equal(output_open(&second, NULL, path, false), 0);
    assert_true(file_write_all(first.fd, "first", 5));
    assert_int_equal(output_close(&first, 0), 0);
    assert_int_equal(output_close(&second, 0), CLI_FAILED);
    assert_true(file_has(path, "first") && !file_read_text(second.unfinished, text, sizeof text));
    assert_int_equal(folder_remove(folder), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_manifests_come_back),
                                       cmocka_unit_test(test_manifests_are_refused),
                                       cmocka_unit_test(test_the_system_disk_is_needed),
                                       cmocka_unit_test(test_records_stay_inside_their_disk),
                                       cmocka_unit_test(test_options_follow_their_disks),
                                       cmocka_unit_test(test_only_seeds_are_rewritten),
                                       cmocka_unit_test(test_the_first_of_two_backups_stays),
                                       cmocka_unit_test(test_checksums_ignore_only_holes)};
    if (sodium_init() < 0)
        return 1;
    vi_rng_seed(&rng, SEED);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
