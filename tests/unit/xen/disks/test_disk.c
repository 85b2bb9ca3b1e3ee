/* What comes from the other host's nbd, and what the kernel says of a mirror. The devices
 * themselves: tests/xen/check_disks.py. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

#include "peer/base/err.h"
#include "peer/base/rng.h"
#include "xen/disks/disk.h"

static void request(uint8_t out[DISK_REQUEST_SIZE], uint32_t type, uint64_t from, uint32_t len)
{
    static const uint8_t magic[4] = {0x25, 0x60, 0x95, 0x13};
    memset(out, 0, DISK_REQUEST_SIZE);
    memcpy(out, magic, 4);
    for (int i = 0; i < 4; i++)
        out[4 + i] = (uint8_t)(type >> (24 - 8 * i));
    memset(out + 8, 0xab, 8);
    for (int i = 0; i < 8; i++)
        out[16 + i] = (uint8_t)(from >> (56 - 8 * i));
    for (int i = 0; i < 4; i++)
        out[24 + i] = (uint8_t)(len >> (24 - 8 * i));
}

static void requests_and_replies_of_ours(void **state)
{
    struct disk_request q = {.command = DISK_WRITE,
                             .handle = 0x1122334455667788,
                             .offset = 65536,
                             .length = 4096},
                        r;
    uint8_t b[DISK_REQUEST_SIZE], reply[DISK_REPLY_SIZE];
    uint64_t handle;
    (void)state;
    disk_request_encode(b, &q);
    assert_int_equal(disk_request_decode(&r, b, 1 << 20), 0);
    assert_int_equal(r.command, q.command);
    assert_int_equal(r.handle, q.handle);
    assert_int_equal(r.offset, q.offset);
    assert_int_equal(r.length, q.length);
    disk_reply_encode(reply, q.handle, 0);
    assert_int_equal(disk_reply_decode(reply, &handle), 0);
    assert_int_equal(handle, q.handle);
    disk_reply_encode(reply, q.handle, 5);
    assert_int_equal(disk_reply_decode(reply, &handle), VI_EIO);
    reply[0] ^= 1;
    assert_int_equal(disk_reply_decode(reply, &handle), VI_EPROTO);
}

static void requests_stay_inside_of_the_disk(void **state)
{
    struct disk_request q;
    uint8_t b[DISK_REQUEST_SIZE];
    const uint64_t size = 1 << 20;
    (void)state;
    request(b, 1, 4096, 8192);
    assert_int_equal(disk_request_decode(&q, b, size), 0);
    assert_int_equal(q.command, DISK_WRITE);
    assert_int_equal(q.offset, 4096);
    assert_int_equal(q.length, 8192);
    request(b, 0x10001, 4096, 512); /* with a flag */
    assert_int_equal(disk_request_decode(&q, b, size), 0);
    request(b, 0, size - 512, 512);
    assert_int_equal(disk_request_decode(&q, b, size), 0);
    request(b, 0, size - 511, 512);
    assert_int_equal(disk_request_decode(&q, b, size), VI_EPROTO);
    request(b, 1, UINT64_MAX - 100, 4096);
    assert_int_equal(disk_request_decode(&q, b, size), VI_EPROTO);
    request(b, 1, size, 1);
    assert_int_equal(disk_request_decode(&q, b, size), VI_EPROTO);
    request(b, 1, 0, 0);
    assert_int_equal(disk_request_decode(&q, b, size), VI_EPROTO);
    request(b, 1, 0, DISK_IO_MAX + 1);
    assert_int_equal(disk_request_decode(&q, b, (uint64_t)1 << 40), VI_EPROTO);
    request(b, 4, 0, 512); /* TRIM was not offered */
    assert_int_equal(disk_request_decode(&q, b, size), VI_EPROTO);
    request(b, 3, UINT64_MAX, 0);
    assert_int_equal(disk_request_decode(&q, b, size), 0);
    assert_int_equal(q.command, DISK_FLUSH);
    b[0] ^= 1;
    assert_int_equal(disk_request_decode(&q, b, size), VI_EPROTO);
}

static void replies_give_the_handle_back(void **state)
{
    static const uint8_t well[DISK_REPLY_SIZE] = {0x67, 0x44, 0x66, 0x98, 0,    0,    0,    0,
                                                  0xab, 0xab, 0xab, 0xab, 0xab, 0xab, 0xab, 0xab};
    struct disk_request q;
    uint8_t b[DISK_REQUEST_SIZE], out[DISK_REPLY_SIZE];
    (void)state;
    request(b, 3, 0, 0);
    assert_int_equal(disk_request_decode(&q, b, 512), 0);
    disk_reply_encode(out, q.handle, 0);
    assert_memory_equal(out, well, sizeof well);
    disk_reply_encode(out, q.handle, 5);
    assert_int_equal(out[7], 5);
}

static void the_kernels_word_on_a_mirror(void **state)
{
    struct disk_mirror_status s;
    (void)state;
    assert_int_equal(disk_mirror_status_parse(&s, "2 254:1 43:0 17/384 1 AA 1 core"), 0);
    assert_false(s.own_failed || s.other_failed);
    assert_int_equal(disk_mirror_status_parse(&s, "2 7:0 43:0 384/384 1 AA 3 disk 7:3 A"), 0);
    assert_false(s.own_failed || s.other_failed);
    assert_int_equal(disk_mirror_status_parse(&s, "2 7:0 43:0 384/384 1 AD 1 core"), 0);
    assert_true(s.other_failed && !s.own_failed);
    assert_int_equal(disk_mirror_status_parse(&s, "2 7:0 43:0 384/384 1 DA 1 core"), 0);
    assert_true(s.own_failed && s.own_write_failed && !s.other_failed);
    assert_int_equal(disk_mirror_status_parse(&s, "2 7:0 43:0 384/384 1 RA 1 core"), 0);
    assert_true(s.own_failed && !s.own_write_failed);
    assert_int_equal(disk_mirror_status_parse(&s, "2 7:0 43:0 385/384 1 AA 1 core"), VI_EPROTO);
    assert_int_equal(disk_mirror_status_parse(&s, "3 7:0 43:0 7:1 384/384 1 AAA 1 core"),
                     VI_EPROTO);
    assert_int_equal(disk_mirror_status_parse(&s, "7:0 0"), VI_EPROTO);
    assert_int_equal(disk_mirror_status_parse(&s, ""), VI_EPROTO);
}

static void the_device_below_is_not_the_log(void **state)
{
    static const char *const tables[][2] = {
        {"linear", "7:5 0"},
        {"delay", "7:5 0 0 254:3 0 0 7:5 0 0"},
        {"mirror", "core 2 1024 nosync 2 7:5 0 43:0 0 1 handle_errors"},
        {"mirror", "core 1 1024 2 7:5 0 43:0 0 2 handle_errors keep_log"},
        {"mirror", "disk 2 7:1 64 2 7:5 0 43:0 0 2 handle_errors keep_log"}};
    unsigned major_is, minor_is;
    (void)state;
    for (size_t i = 0; i < sizeof tables / sizeof *tables; i++) {
        major_is = minor_is = 0;
        assert_int_equal(disk_table_below(tables[i][0], tables[i][1], &major_is, &minor_is), 0);
        assert_true(major_is == 7 && minor_is == 5);
    }
    assert_int_equal(disk_table_below("thin", "7:5 1", &major_is, &minor_is), VI_EPROTO);
    assert_int_equal(disk_table_below("mirror", "core 9 64", &major_is, &minor_is), VI_EPROTO);
    assert_int_equal(disk_table_below("mirror", "", &major_is, &minor_is), VI_EPROTO);
}

static void any_table_gives_its_first_leg(void **state)
{
    const uint64_t seed = 29;
    struct vi_rng rng;
    (void)state;
    print_message("seed %llu\n", (unsigned long long)seed);
    vi_rng_seed(&rng, seed);
    for (int i = 0; i < 2000; i++) {
        unsigned words = vi_rng_below(&rng, 4), own = vi_rng_below(&rng, 1 << 20), major_is,
                 minor_is;
        char table[160];
        int n = snprintf(table, sizeof table, "disk %u", words);
        while (words-- > 0)
            n += snprintf(table + n, sizeof table - (size_t)n, " 8:%u", vi_rng_below(&rng, 300));
        snprintf(table + n, sizeof table - (size_t)n, " 2 259:%u 0 43:0 0", own);
        assert_int_equal(disk_table_below("mirror", table, &major_is, &minor_is), 0);
        assert_true(major_is == 259 && minor_is == own);
        table[vi_rng_below(&rng, (uint32_t)n + 4)] = '\0';
        assert_int_equal(disk_table_below("mirror", table, &major_is, &minor_is), VI_EPROTO);
    }
}

static void any_area_gives_its_written_sectors(void **state)
{
    const uint64_t seed = 30;
    struct vi_rng rng;
    (void)state;
    print_message("seed %llu\n", (unsigned long long)seed);
    vi_rng_seed(&rng, seed);

    for (int i = 0; i < 2000; i++) {
        unsigned long long at = vi_rng_u64(&rng) >> 32, sectors = vi_rng_u64(&rng) >> i % 64;
        uint64_t first, written;
        char line[160];
        int n = snprintf(line, sizeof line, "%llu+64 1 2 3 4 5 6 %llu", at, sectors);

        strcpy(line + n, " 8 9 10 11 12 13");
        assert_int_equal(disk_area_parse(line, &first, &written), 0);
        assert_true(first == at && written == sectors);
        line[vi_rng_below(&rng, (uint32_t)n + 1)] = '\0';
        assert_int_equal(disk_area_parse(line, &first, &written), VI_EPROTO);
    }
}

static void any_list_of_statistics_gives_its_label(void **state)
{
    const uint64_t seed = 31;
    struct disk_counts c;
    struct vi_rng rng;
    (void)state;
    print_message("seed %llu\n", (unsigned long long)seed);
    vi_rng_seed(&rng, seed);

    for (int i = 0; i < 2000; i++) {
        unsigned long long sectors = vi_rng_u64(&rng) >> i % 64 | 1, step = sectors / 3 + 1,
                           token = vi_rng_u64(&rng), before = vi_rng_u64(&rng) >> i % 61;
        char line[160];
        int n = snprintf(line, sizeof line, "%d: 0+%llu %llu violin %llx:%llu:%d\n", i, sectors,
                         step, token, before, i % 2);

        assert_int_equal(disk_counts_parse(&c, line), 0);
        assert_true(c.id == i && c.sectors == sectors && c.step == step && c.token == token &&
                    c.sectors_before == before && c.confirmed == i % 2);
        line[vi_rng_below(&rng, (uint32_t)n - 1)] = '\0';
        assert_int_equal(disk_counts_parse(&c, line), VI_EPROTO);
    }
    assert_int_equal(disk_counts_parse(&c, "0: 0+8 8 dmstats 1:0:1\n"), VI_EPROTO);
    assert_int_equal(disk_counts_parse(&c, "0: 0+8 0 violin 1:0:1\n"), VI_EPROTO);
}

static void only_real_sector_sizes_are_taken(void **state)
{
    struct disk_request q;
    uint8_t b[DISK_REQUEST_SIZE];
    (void)state;
    for (uint32_t size = 0; size <= 16384; size += 128) {
        bool real = size == 512 || size == 1024 || size == 2048 || size == 4096;
        request(b, DISK_SECTOR_SIZE, 0, size);
        assert_int_equal(disk_request_decode(&q, b, 1 << 20), real ? 0 : VI_EPROTO);
    }
    request(b, DISK_SECTOR_SIZE, 0, 4096);
    assert_int_equal(disk_request_decode(&q, b, (1 << 20) + 512), VI_EPROTO);
}

static void zeros_and_questions_stay_inside_of_the_disk(void **state)
{
    const uint64_t seed = 32, size = 3 * (uint64_t)DISK_ZEROS_MAX;
    const uint32_t region = DISK_REGION * DISK_SECTOR;
    struct vi_rng rng;
    (void)state;
    print_message("seed %llu\n", (unsigned long long)seed);
    vi_rng_seed(&rng, seed);

    for (int i = 0; i < 4000; i++) {
        uint32_t type = DISK_ZEROS + vi_rng_below(&rng, 4),
                 len = i % 2 ? region : vi_rng_below(&rng, 2 * DISK_ZEROS_MAX);
        uint64_t at =
            i % 3 ? vi_rng_below(&rng, (uint32_t)size) : size - vi_rng_below(&rng, 2 * region);
        bool valid =
            at + len <= size && (type == DISK_ZEROS ? len && len <= DISK_ZEROS_MAX
                                                    : type == DISK_COMPARE && len == region);
        uint8_t b[DISK_REQUEST_SIZE];
        struct disk_request q;

        if (type == DISK_HISTORY) {
            len %= 2 * DISK_SECTOR;
            valid = len < DISK_SECTOR;
        }
        request(b, type, at, len);
        assert_int_equal(disk_request_decode(&q, b, size), valid ? 0 : VI_EPROTO);
        assert_true(!valid || disk_request_brings(&q) == (type == DISK_ZEROS     ? 0
                                                          : type == DISK_HISTORY ? len
                                                                                 : 8 * DISK_HASH));
    }
}

/* ---- damage */

static void damage_is_what_was_added(void **state)
{
    const uint64_t seed = 30;
    struct vi_rng rng;
    (void)state;
    print_message("seed %llu\n", (unsigned long long)seed);
    vi_rng_seed(&rng, seed);
    for (int round = 0; round < 200; round++) {
        struct disk_damage d = {0};
        bool added[420] = {0}, listed[420] = {0};
        for (int i = 0; i < 40; i++) {
            unsigned first = vi_rng_below(&rng, 400), n = 1 + vi_rng_below(&rng, 16);
            assert_true(disk_damage_add(&d, first, n));
            memset(added + first, true, n);
        }
        for (unsigned i = 0; i < d.n; i++) {
            const struct disk_range *r = &d.unreadable[i];
            assert_true(i == 0 || r[-1].first + r[-1].sectors < r->first);
            memset(listed + r->first, true, (size_t)r->sectors);
        }
        assert_memory_equal(added, listed, sizeof added);
    }
}

static void damage_has_limits(void **state)
{
    struct disk_damage d = {0};
    (void)state;
    for (uint64_t i = 0; i < DISK_LOST_RANGES_MAX; i++)
        assert_true(disk_damage_add(&d, 16 * i, 8));
    assert_false(disk_damage_add(&d, 1 << 20, 8));
    assert_true(disk_damage_add(&d, 8, 8));
    assert_int_equal(d.n, DISK_LOST_RANGES_MAX - 1);
    assert_true(disk_damage_add(&d, 0, DISK_LOST_SECTORS_MAX));
    assert_false(disk_damage_add(&d, DISK_LOST_SECTORS_MAX, 1));
}

/* ---- the destination */

struct serving {
    int pair[2], file, err;
    char path[32], why[160];
    pthread_t thread;
};

static void *serve(void *arg)
{
    struct serving *s = arg;
    s->err = disk_serve(s->pair[1], &(struct disk_target){.path = s->path}, s->why, sizeof s->why);
    shutdown(s->pair[1], SHUT_RDWR);
    return NULL;
}

static void begin_serving(struct serving *s)
{
    *s = (struct serving){.path = "/tmp/violin-served.XXXXXX"};
    s->file = mkstemp(s->path);
    assert_true(s->file >= 0);
    assert_int_equal(ftruncate(s->file, 1 << 20), 0);
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, s->pair), 0);
    assert_int_equal(pthread_create(&s->thread, NULL, serve, s), 0);
}

static int end_serving(struct serving *s)
{
    pthread_join(s->thread, NULL);
    close(s->pair[0]);
    close(s->pair[1]);
    close(s->file);
    unlink(s->path);
    return s->err;
}

/* Reads and writes are of the first block. VI_ECANCELED: the server has ended. */
static int ask(struct serving *s, enum disk_command command, uint16_t flags)
{
    uint8_t bytes[DISK_REQUEST_SIZE + 4096] = {0}, reply[DISK_REPLY_SIZE];
    struct disk_request q = {.command = command, .flags = flags, .handle = 7, .length = 4096};
    uint64_t handle;
    int err;
    disk_request_encode(bytes, &q);
    (void)send(s->pair[0], bytes, command == DISK_WRITE ? sizeof bytes : DISK_REQUEST_SIZE,
               MSG_NOSIGNAL);
    if (recv(s->pair[0], reply, sizeof reply, MSG_WAITALL) != sizeof reply)
        return VI_ECANCELED;
    err = disk_reply_decode(reply, &handle);
    if (!err && command == DISK_READ)
        assert_int_equal(recv(s->pair[0], bytes, 4096, MSG_WAITALL), 4096);
    return err;
}

static void what_could_not_be_written_once_is_no_whole_copy(void **state)
{
    struct rlimit was, none;
    struct serving s;
    (void)state;
    begin_serving(&s);
    assert_int_equal(ask(&s, DISK_WRITE, 0), 0);
    signal(SIGXFSZ, SIG_IGN);
    assert_int_equal(getrlimit(RLIMIT_FSIZE, &was), 0);
    none = (struct rlimit){.rlim_cur = 0, .rlim_max = was.rlim_max};
    assert_int_equal(setrlimit(RLIMIT_FSIZE, &none), 0);
    assert_int_equal(ask(&s, DISK_WRITE, 0), VI_EIO);
    assert_int_equal(setrlimit(RLIMIT_FSIZE, &was), 0);
    assert_int_equal(ask(&s, DISK_FLUSH, 0), VI_ECANCELED);
    assert_int_equal(end_serving(&s), VI_EIO);
}

/* A mirror whose own disk fails could write it over the true copy. */
static void an_incomplete_copy_is_not_read(void **state)
{
    struct serving s;
    (void)state;
    begin_serving(&s);
    assert_int_equal(ask(&s, DISK_READ, 0), VI_EIO);
    assert_int_equal(ask(&s, DISK_WRITE, 0), 0);
    assert_int_equal(ask(&s, DISK_FLUSH, 0), 0);
    assert_int_equal(ask(&s, DISK_READ, 0), VI_EIO);
    assert_int_equal(ask(&s, DISK_FLUSH, DISK_FLAG_WHOLE), 0);
    assert_int_equal(ask(&s, DISK_READ, 0), 0);
    assert_int_equal(ask(&s, DISK_DISCONNECT, 0), VI_ECANCELED);
    assert_int_equal(end_serving(&s), 0);
}

static void the_sector_size_comes_first(void **state)
{
    struct serving s;
    (void)state;
    begin_serving(&s);
    assert_int_equal(ask(&s, DISK_WRITE, 0), 0);
    assert_int_equal(ask(&s, DISK_SECTOR_SIZE, 0), VI_ECANCELED);
    assert_int_equal(end_serving(&s), VI_EPROTO);
}

int main(void)
{
    static const struct CMUnitTest tests[] = {
        cmocka_unit_test(requests_and_replies_of_ours),
        cmocka_unit_test(requests_stay_inside_of_the_disk),
        cmocka_unit_test(replies_give_the_handle_back),
        cmocka_unit_test(the_kernels_word_on_a_mirror),
        cmocka_unit_test(the_device_below_is_not_the_log),
        cmocka_unit_test(any_table_gives_its_first_leg),
        cmocka_unit_test(any_area_gives_its_written_sectors),
        cmocka_unit_test(any_list_of_statistics_gives_its_label),
        cmocka_unit_test(only_real_sector_sizes_are_taken),
        cmocka_unit_test(zeros_and_questions_stay_inside_of_the_disk),
        cmocka_unit_test(damage_is_what_was_added),
        cmocka_unit_test(damage_has_limits),
        cmocka_unit_test(an_incomplete_copy_is_not_read),
        cmocka_unit_test(the_sector_size_comes_first),
        cmocka_unit_test(what_could_not_be_written_once_is_no_whole_copy),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
