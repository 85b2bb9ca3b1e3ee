/* The records of a simulated guest with real memory: what is written passes the stream's checker,
 * and gives the same memory however it is cut. Damaged streams stay within the memory. */
#include <string.h>

#include <stdlib.h>

#include "peer/base/rng.h"
#include "tests/unit/unit.h"
#include "xen/simulated/records.h"

#define PAGES  1100 /* more than one record has */
#define ROUNDS 3
#define PARTS  4

static struct vi_rng rng;
static struct sim_writer writer;
static struct sim_reader reader;
static uint8_t source[PAGES * SIM_PAGE], context[5000];
static uint8_t stream[(ROUNDS + 1) * sizeof source];
static size_t stream_len, context_len;

/* Appends the writer's piece, in writes that end anywhere. */
static void append(size_t len)
{
    for (size_t at = 0; at < len;) {
        struct iovec parts[PARTS];
        int n = sim_writer_parts(&writer, at, parts, PARTS);
        size_t most = 1 + vi_rng_below(&rng, 100000);

        assert_in_range(n, 1, PARTS);
        for (int i = 0; i < n; i++) {
            size_t taken = parts[i].iov_len < most ? parts[i].iov_len : most;

            memcpy(stream + stream_len, parts[i].iov_base, taken);
            stream_len += taken;
            at += taken;
            most -= taken;
        }
        assert_true(at <= len);
    }
}

/* The first round has all pages, and later ones a part of them. Each has new bytes. */
static void write_round(unsigned round)
{
    uint32_t frames[SIM_RECORD_PAGES], n = 0;

    for (uint32_t frame = 0; frame < PAGES; frame++) {
        if (!vi_rng_below(&rng, round + 1)) {
            vi_rng_bytes(&rng, source + (size_t)frame * SIM_PAGE, SIM_PAGE);
            frames[n++] = frame;
        }
        if (n == SIM_RECORD_PAGES || (n && frame == PAGES - 1)) {
            append(sim_writer_pages(&writer, frames, n));
            n = 0;
        }
    }
}

static void write_stream(uint64_t seed)
{
    vi_rng_seed(&rng, seed);
    memset(&writer, 0, sizeof writer);
    stream_len = 0;
    append(sim_writer_begin(&writer, source));
    for (unsigned round = 0; round < ROUNDS; round++)
        write_round(round);

    context_len = 8 + vi_rng_below(&rng, sizeof context - 8);
    vi_rng_bytes(&rng, context, context_len);
    assert_true(sim_writer_context(&writer, context, 3));
    assert_true(sim_writer_context(&writer, context + 3, context_len - 3));
    assert_false(sim_writer_context(&writer, stream, SIM_CONTEXT_MAX));
    append(sim_writer_end(&writer));
}

/* Reads in pieces of any length, and half of the time right into the memory. */
static enum stream_check_status read_stream(uint8_t *memory, uint64_t pages)
{
    enum stream_check_status status = STREAM_MORE;

    sim_reader_init(&reader, memory, pages);
    for (size_t at = 0, n; at < stream_len && status == STREAM_MORE; at += n) {
        size_t room = SIZE_MAX;
        uint8_t *direct = vi_rng_below(&rng, 2) ? sim_reader_room(&reader, &room) : NULL;

        n = 1 + vi_rng_below(&rng, 1u << vi_rng_below(&rng, 18));
        n = n < room ? n : room;
        n = n < stream_len - at ? n : stream_len - at;
        status = sim_reader_take(&reader, direct ? memcpy(direct, stream + at, n) : stream + at, n);
    }
    return status;
}

static void memory_and_context_arrive(void **state)
{
    (void)state;

    for (uint64_t seed = 1; seed <= 8; seed++) {
        uint8_t *memory = calloc(PAGES + 1, SIM_PAGE);
        struct stream_check check;
        size_t used;

        write_stream(seed);
        stream_check_init(&check, PAGES);
        assert_int_equal(stream_check_feed(&check, stream, stream_len, &used), STREAM_DONE);
        assert_int_equal(used, stream_len);

        assert_int_equal(read_stream(memory, PAGES + 1), STREAM_DONE);
        assert_int_equal(reader.top, PAGES);
        assert_int_equal(memcmp(memory, source, sizeof source), 0);
        assert_int_equal(reader.context_len, context_len);
        assert_memory_equal(reader.context, context, context_len);
        free(memory);
    }
}

static void nothing_is_written_beyond_the_memory(void **state)
{
    uint8_t *memory = calloc(PAGES + 1, SIM_PAGE);
    static const uint8_t untouched[SIM_PAGE];
    (void)state;

    write_stream(9);
    assert_int_equal(read_stream(memory, PAGES - 1), STREAM_BAD);
    assert_memory_equal(memory + (size_t)(PAGES - 1) * SIM_PAGE, untouched, SIM_PAGE);

    for (unsigned i = 0; i < 200; i++) {
        size_t at = vi_rng_below(&rng, i % 2 ? 100 : SIM_RECORD_PAGES * 8);
        uint8_t bit = (uint8_t)(1u << vi_rng_below(&rng, 8));

        stream[at] ^= bit;
        read_stream(memory, PAGES);
        assert_true(reader.top <= PAGES);
        assert_memory_equal(memory + sizeof source, untouched, SIM_PAGE);
        stream[at] ^= bit;
    }
    free(memory);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(memory_and_context_arrive),
        cmocka_unit_test(nothing_is_written_beyond_the_memory),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
