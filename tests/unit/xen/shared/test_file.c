/* The steps with a file, in a folder that stands for a host's root. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "peer/base/array.h"
#include "peer/base/file.h"
#include "peer/base/rng.h"
#include "tests/unit/folder.h"
#include "tests/unit/unit.h"
#include "xen/shared/mark.h"
#include "xen/shared/shared.h"

#define SEED 28

static char root[] = "/tmp/violin-shared-XXXXXX";
static struct allowed allowed;
static const struct shared_host host = {.root = root, .allowed = &allowed};
static char path[200], why[SHARED_WHY];

static const char *at(const char *name)
{
    snprintf(path, sizeof path, "%s%s", root, name);
    return path;
}

static int make_host(void **unused)
{
    (void)unused;
    return !mkdtemp(root) || mkdir(at("/nfs"), 0700) || mkdir(at("/nfs2"), 0700) ||
           !allowed_add(&allowed.disk_shared, "/nfs/");
}

static int remove_host(void **unused)
{
    (void)unused;
    folder_remove(root);
    return 0;
}

/* A qcow2 file of version 3 with one more byte set. */
static void make_image(const char *name, size_t where, uint8_t byte)
{
    uint8_t header[QCOW2_HEADER] = {'Q', 'F', 'I', 0xfb, 0, 0, 0, 3};

    header[where] = byte;
    assert_int_equal(file_replace(at(name), header, sizeof header, 0), 0);
}

static struct hv_disk disk_of(const char *text)
{
    struct hv_disk disk = {.kind = HV_DISK_SHARED, .vdev = "xvda"};

    snprintf(disk.storage_id, sizeof disk.storage_id, "%s", text);
    return disk;
}

static void does(enum shared_step step, struct hv_disk *disk)
{
    if (shared_take(&host, step, disk, 1, why))
        fail_msg("%s", why);
}

static void refuses(enum shared_step step, struct hv_disk disk, const char *says)
{
    if (!shared_take(&host, step, &disk, 1, why) || !strstr(why, says))
        fail_msg("%s: `%s` lacks `%s`", disk.storage_id, why, says);
}

static void test_a_proof_lasts_for_a_while(void **unused)
{
    struct hv_disk first = disk_of("raw,,,/nfs/a"), later = first;
    (void)unused;

    make_image("/nfs/a", 0, 0);
    does(SHARED_DESCRIBE, &first);
    for (unsigned i = 0; i < MARK_PROOFS; i++) {
        does(SHARED_PROVE, &first);
        does(SHARED_DESCRIBE, &later);
    }
    refuses(SHARED_PROVE, first, "another file");
    does(SHARED_START, &first);

    storage_set_proof(&first, 0);
    refuses(SHARED_STAND_BY, first, "another file");
}

static void test_a_removed_mark_comes_back(void **unused)
{
    struct hv_disk kept = disk_of("raw,,,/nfs/b"), later = kept;
    (void)unused;

    make_image("/nfs/b", 0, 0);
    does(SHARED_DESCRIBE, &kept);
    assert_int_equal(unlink(at("/nfs/.b.violin")), 0);
    refuses(SHARED_START, kept, "another file");
    does(SHARED_DESCRIBE, &later);
    does(SHARED_START, &kept);
}

/* The guest has written a qcow2 header into its raw disk. */
static void test_no_message_chooses_the_format(void **unused)
{
    struct hv_disk disk = disk_of("raw,,,/nfs/c");
    struct storage_id id;
    (void)unused;

    make_image("/nfs/c", 0, 'Q');
    does(SHARED_DESCRIBE, &disk);
    does(SHARED_ARRIVE, &disk);
    assert_true(storage_id_of(&disk, &id) && !id.qcow2);

    id.qcow2 = true;
    storage_id_write(&id, disk.storage_id);
    refuses(SHARED_ARRIVE, disk, "another format");
    refuses(SHARED_START, disk, "another format");
}

static void test_qcow2_stands_alone(void **unused)
{
    static const struct {
        size_t where;
        uint8_t byte;
        const char *says;
    } faults[] = {{0, 0, "isn't a qcow2"},   {7, 4, "isn't a qcow2"}, {14, 1, "backing file"},
                  {35, 2, "encrypted"},      {79, 4, "another file"}, {79, 2, "damaged"},
                  {87, 1, "lazy_refcounts"}, {95, 1, "bitmaps"}};
    struct hv_disk disk = disk_of("qcow2,,,/nfs/d");
    (void)unused;

    make_image("/nfs/d", 79, 8); /* zstd */
    does(SHARED_DESCRIBE, &disk);
    does(SHARED_PROVE, &disk);
    for (size_t i = 0; i < ARRAY_SIZE(faults); i++) {
        make_image("/nfs/d", faults[i].where, faults[i].byte);
        refuses(SHARED_DESCRIBE, disk, faults[i].says);
        refuses(SHARED_ARRIVE, disk, faults[i].says);
        refuses(SHARED_START, disk, faults[i].says);
    }
}

static void test_only_what_root_allows(void **unused)
{
    (void)unused;
    make_image("/nfs2/e", 0, 0);
    assert_int_equal(symlink("../nfs2/e", at("/nfs/link")), 0);
    assert_int_equal(symlink("../nfs2", at("/nfs/folder")), 0);
    assert_int_equal(mkfifo(at("/nfs/pipe"), 0600), 0);

    refuses(SHARED_DESCRIBE, disk_of("raw,,,/nfs2/e"), "`disk-shared` lacks /nfs2");
    refuses(SHARED_START, disk_of("raw,,,/nfs/link"), "symbolic link");
    refuses(SHARED_START, disk_of("raw,,,/nfs/folder/e"), "leads out");
    refuses(SHARED_START, disk_of("raw,,,/nfs/pipe"), "isn't a file");
    assert_int_equal(access(at("/nfs2/.e.violin"), F_OK), -1);
}

/* What is accepted stays within its bounds, and what is refused leaves nothing. */
static void test_damaged_marks(void **unused)
{
    struct mark m = {.identity = 7, .inode = UINT64_MAX}, read;
    uint8_t bytes[MARK_MAX];
    struct vi_rng rng;
    (void)unused;

    vi_rng_seed(&rng, SEED);
    for (unsigned i = 0; i < 5000; i++) {
        mark_add_proof(&m, vi_rng_u64(&rng));
        size_t len = mark_encode(&m, bytes);
        assert_int_equal(mark_decode(&read, bytes, len), 0);
        assert_true(mark_has_proof(&read, m.proof[m.n_proofs - 1]));

        bytes[vi_rng_below(&rng, (uint32_t)len)] = (uint8_t)vi_rng_below(&rng, 256);
        int err = mark_decode(&read, bytes, len - i % 2);
        assert_true(err ? !read.identity && !read.n_proofs
                        : read.identity && read.n_proofs <= MARK_PROOFS);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_a_proof_lasts_for_a_while),
                                       cmocka_unit_test(test_a_removed_mark_comes_back),
                                       cmocka_unit_test(test_no_message_chooses_the_format),
                                       cmocka_unit_test(test_qcow2_stands_alone),
                                       cmocka_unit_test(test_only_what_root_allows),
                                       cmocka_unit_test(test_damaged_marks)};
    return cmocka_run_group_tests(tests, make_host, remove_host);
}
