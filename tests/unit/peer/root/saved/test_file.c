/* A saved guest's file gives back the stream that it was written from, or an error. */
#include <fcntl.h>
#include <pthread.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <unistd.h>
#include <xxhash.h>

#include "peer/base/bytes.h"
#include "peer/base/file.h"
#include "peer/base/rng.h"
#include "tests/unit/unit.h"
#include "peer/root/saved/file.h"
#include "xen/simulated/records.h"

#define PAGES      700
#define STREAM_MAX ((size_t)(PAGES + 8) * SIM_PAGE)

struct bytes {
    int fd;
    size_t len;
    uint8_t data[STREAM_MAX];
};

static struct bytes stream, again;
static const struct saved_head head = {
    .description = {.uuid = {{1}},
                    .name = "node",
                    .vcpus = 1,
                    .weight = 256,
                    .target_kb = 65536,
                    .max_kb = 65536,
                    .options = "~own_kb=65536\n"},
    .memory_kb = 65536,
    .cpu = {.xen = 0x411},
};
static uint8_t memory[PAGES][SIM_PAGE];
static struct sim_writer w;
static char why[SAVED_WHY];

/* ---- streams ---- */

static void add_piece(size_t len)
{
    struct iovec part;

    for (size_t at = 0; at < len && sim_writer_parts(&w, at, &part, 1); at += part.iov_len)
        memcpy(stream.data + stream.len + at, part.iov_base, part.iov_len);
    stream.len += len;
}

/* Makes a stream in Xen's format, in which so many percent of the pages are zeros. */
static void make_stream(struct vi_rng *rng, uint32_t pages, unsigned zeros_pct)
{
    uint32_t frames[PAGES];

    for (uint32_t i = 0; i < pages; i++) {
        frames[i] = i;
        memset(memory[i], 0, SIM_PAGE);
        if (vi_rng_below(rng, 100) >= zeros_pct)
            vi_rng_bytes(rng, memory[i] + vi_rng_below(rng, SIM_PAGE - 64), 64);
    }
    memset(&w, 0, sizeof w);
    stream.len = 0;
    add_piece(sim_writer_begin(&w, memory[0]));
    add_piece(sim_writer_pages(&w, frames, pages));
    assert_true(sim_writer_context(&w, memory[0], 8));
    add_piece(sim_writer_end(&w));
}

static void *send_stream(void *unused)
{
    (void)file_send_all(stream.fd, stream.data, stream.len);
    close(stream.fd);
    return unused;
}

static void *receive_stream(void *unused)
{
    again.len = file_read(again.fd, again.data, sizeof again.data);
    close(again.fd);
    return unused;
}

static int begin_thread(pthread_t *thread, void *(*run)(void *), struct bytes *b)
{
    int ends[2];

    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, ends), 0);
    b->fd = ends[1];
    assert_int_equal(pthread_create(thread, NULL, run, NULL), 0);
    return ends[0];
}

static int write_file(int file, uint64_t room, struct saved_seal *seal)
{
    pthread_t thread;
    const struct saved_source from = {begin_thread(&thread, send_stream, &stream), .room = room};
    int err = saved_file_write(file, &from, seal, why);

    close(from.stream);
    pthread_join(thread, NULL);
    return err ? err : saved_file_seal(file, seal, &head, why);
}

static int read_file(int file)
{
    struct saved_head found;
    struct saved_seal seal;
    pthread_t thread;
    int err = saved_file_open(file, &seal, &found, why);

    again.len = 0;
    if (err)
        return err;
    assert_string_equal(found.description.options, head.description.options);
    assert_int_equal(found.cpu.xen, head.cpu.xen);

    int fd = begin_thread(&thread, receive_stream, &again);
    err = saved_file_read(file, &seal, fd, why);
    close(fd);
    pthread_join(thread, NULL);
    return err;
}

static int new_file(void)
{
    char path[] = "/tmp/violin-saved-XXXXXX";
    int fd = mkstemp(path);

    assert_int_equal(unlink(path), 0);
    return fd;
}

/* ---- tests ---- */

static void damage_is_found_before_a_wrong_byte_comes_out(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 24; seed++) {
        struct saved_seal seal = {0};
        struct vi_rng rng;
        int file = new_file();
        uint8_t byte;

        vi_rng_seed(&rng, seed);
        make_stream(&rng, 1 + vi_rng_below(&rng, PAGES), vi_rng_below(&rng, 101));
        assert_int_equal(write_file(file, UINT64_MAX, &seal), 0);
        assert_int_equal(read_file(file), 0);
        assert_int_equal(again.len, stream.len);
        assert_int_equal(memcmp(again.data, stream.data, stream.len), 0);

        const uint32_t chunks = (uint32_t)seal.file_bytes - SAVED_CHUNKS_AT;
        const off_t places[] = {vi_rng_below(&rng, 50), SAVED_SEAL + vi_rng_below(&rng, 100),
                                SAVED_CHUNKS_AT + vi_rng_below(&rng, SAVED_RECORD_HEAD),
                                SAVED_CHUNKS_AT + vi_rng_below(&rng, chunks)};
        const off_t at = places[seed % 4];
        assert_int_equal(pread(file, &byte, 1, at), 1);
        byte ^= (uint8_t)(1 << vi_rng_below(&rng, 8));
        if (seed % 5)
            assert_int_equal(pwrite(file, &byte, 1, at), 1);
        else
            assert_int_equal(ftruncate(file, at), 0);

        if (read_file(file) != VI_EPROTO || again.len >= stream.len ||
            memcmp(again.data, stream.data, again.len))
            fail_msg("seed %u: damage at byte %ld isn't found", (unsigned)seed, (long)at);
        close(file);
    }
}

static void zero_pages_take_no_space(void **state)
{
    struct saved_seal seal = {0};
    struct vi_rng rng;
    int file = new_file();
    (void)state;

    vi_rng_seed(&rng, 1);
    make_stream(&rng, PAGES, 100);
    assert_int_equal(write_file(file, stream.len / 50, &seal), 0);
    make_stream(&rng, PAGES, 0);
    assert_int_equal(write_file(file, SAVED_CHUNKS_AT + 1000, &seal), VI_EFULL);
    close(file);
}

static void a_failed_write_is_reported(void **state)
{
    struct saved_seal seal = {0};
    struct vi_rng rng;
    int file = new_file(), read_only = open(PATH_OF_FD(file), O_RDONLY);
    (void)state;

    vi_rng_seed(&rng, 1);
    make_stream(&rng, 10, 0);
    assert_int_equal(write_file(read_only, UINT64_MAX, &seal), VI_EIO);
    close(read_only);
    close(file);
}

/* Files that were written once must open for ever. */
static void the_seal_keeps_its_form(void **state)
{
    static const uint8_t expected[] = "\x98\xb2violin saved guest\x01\xc2\xc4\x10"
                                      "0123456789abcdef\x91\x09\xcd\x20\x00\x05\x07";
    uint8_t front[SAVED_CHUNKS_AT];
    struct saved_head found;
    struct saved_seal seal = {.file_bytes = 8192, .stream_bytes = 5, .last_checksum = 7};
    uint8_t *bytes = front + SAVED_RECORD_HEAD;
    (void)state;

    seal.disks = (struct saved_stamp){.n_disks = 1, .write_counts = {9}};
    memcpy(seal.disks.hash.b, "0123456789abcdef", 16);
    assert_int_equal(saved_front_encode(&seal, &head, front), 0);
    assert_int_equal(saved_record_length(front), sizeof expected - 1);
    assert_memory_equal(bytes, expected, sizeof expected - 1);
    assert_int_equal(get_le(front, 8), XXH3_64bits(expected, sizeof expected - 1));

    bytes[20] = 2;
    saved_record_begin(front, &(uint64_t){0}, bytes, sizeof expected - 1);
    assert_int_equal(saved_front_decode(&seal, &found, front), VI_EVERSION);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(damage_is_found_before_a_wrong_byte_comes_out),
        cmocka_unit_test(zero_pages_take_no_space),
        cmocka_unit_test(a_failed_write_is_reported),
        cmocka_unit_test(the_seal_keeps_its_form),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
