/* Pages in Xen's stream and blocks in a disk's copy are found, however the bytes are cut up. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/rng.h"
#include "tests/unit/unit.h"
#include "xen/disks/host/blocks.h"
#include "xen/disks/disk.h"
#include "xen/stream/check.h"
#include "xen/stream/pages.h"

#define REAL "tests/fuzz/corpus/stream_check/pvh-real-cut.bin"

static uint8_t bytes[256 << 10];
static size_t len;
static struct {
    size_t at;
    struct block_found is;
} found[64];

static unsigned find(const struct block_finder *finder, uint64_t seed)
{
    void *state = calloc(1, finder->state_size);
    struct vi_rng rng;
    unsigned n = 0;

    vi_rng_seed(&rng, seed);
    for (size_t at = 0; at < len;) {
        size_t piece = 1 + vi_rng_below(&rng, 1U << vi_rng_below(&rng, 16)), skipped;

        piece = piece < len - at ? piece : len - at;
        skipped = finder->find(state, bytes + at, piece, &found[n].is);
        assert_true(skipped <= piece && (skipped || found[n].is.found));
        found[n].at = at += skipped;
        if (found[n].is.found) {
            at += VI_BLOCK;
            assert_true(++n < 64);
        }
    }
    free(state);
    return n;
}

static void load_real(void)
{
    FILE *f = fopen(REAL, "rb");
    assert_non_null(f);
    len = fread(bytes, 1, sizeof bytes, f);
    fclose(f);
}

static void every_page_of_a_real_stream(void **state)
{
    struct stream_check s;
    size_t used;
    (void)state;

    load_real();
    stream_check_init(&s, 0);
    assert_int_equal(stream_check_feed(&s, bytes, len, &used), STREAM_DONE);
    assert_true(s.pages > 0);
    for (uint64_t seed = 0; seed < 200; seed++)
        assert_int_equal(find(&stream_pages, seed), s.pages);
}

/* Frame 9 has no page. Each page begins with its frame number. */
static void add_pages(uint64_t first, uint64_t second)
{
    const uint32_t head[] = {1, 8 + 3 * 8 + 2 * VI_BLOCK, 3, 0};
    const uint64_t frames[] = {first, (uint64_t)15 << 60 | 9, second};

    memcpy(bytes + len, head, sizeof head);
    memcpy(bytes + len + sizeof head, frames, sizeof frames);
    len += sizeof head + sizeof frames;
    bytes[len] = (uint8_t)first;
    bytes[len + VI_BLOCK] = (uint8_t)second;
    len += (size_t)2 * VI_BLOCK;
}

static void a_falling_frame_number_begins_the_later_rounds(void **state)
{
    struct stream_check s;
    size_t used;
    (void)state;

    load_real();
    stream_check_init(&s, 0);
    for (len = 0; !(s.seen & 1U << 16); len++) /* up to the end of the static data */
        (void)stream_check_feed(&s, bytes + len, 1, &used);
    add_pages(5, 20);
    add_pages(21, 7);
    add_pages(30, 31);

    for (uint64_t seed = 0; seed < 200; seed++) {
        assert_int_equal(find(&stream_pages, seed), 6);
        for (unsigned i = 0; i < 6; i++) {
            assert_int_equal(bytes[found[i].at], found[i].is.place);
            assert_int_equal(found[i].is.again, i >= 3);
        }
    }
}

static void add_request(enum disk_command command, uint64_t offset, uint32_t length)
{
    disk_request_encode(bytes + len, &(struct disk_request){
                                         .command = command, .offset = offset, .length = length});
    len += DISK_REQUEST_SIZE;
    for (uint32_t i = 0; command == DISK_WRITE && i < length; i++)
        bytes[len++] = (offset + i) % VI_BLOCK ? 0xff : (uint8_t)((offset + i) / VI_BLOCK);
}

static void the_whole_blocks_of_writes(void **state)
{
    static const uint64_t places[] = {2, 3, 11, 40};
    (void)state;

    len = 0;
    add_request(DISK_WRITE, 8192, 8192);
    add_request(DISK_FLUSH, 0, 0);
    add_request(DISK_WRITE, 40960 + 512, 8192);
    add_request(DISK_WRITE, 0, 512);
    add_request(DISK_WRITE, 163840, 4096);
    len++; /* from here on, nothing can be read */
    add_request(DISK_WRITE, 0, 8192);

    for (uint64_t seed = 0; seed < 200; seed++) {
        assert_int_equal(find(&disk_blocks, seed), 4);
        for (unsigned i = 0; i < 4; i++) {
            assert_int_equal(found[i].is.place, places[i]);
            assert_int_equal(bytes[found[i].at], places[i]);
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_page_of_a_real_stream),
        cmocka_unit_test(a_falling_frame_number_begins_the_later_rounds),
        cmocka_unit_test(the_whole_blocks_of_writes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
