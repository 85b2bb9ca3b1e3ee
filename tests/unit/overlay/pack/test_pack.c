/* A packer and an unpacker, joined without a line: the same bytes come out, and what they cost. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <poll.h>
#include <sodium.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "overlay/pack/block.h"
#include "overlay/pack/packer.h"
#include "overlay/pack/unpacker.h"
#include "peer/base/err.h"
#include "peer/base/rng.h"
#include "tests/sim/engine/tools.h"
#include "tests/unit/overlay/pack/made_up.h"

#define LEVELS 6
#define ONE    (ROUND * UNIT) /* bytes of a round */

static struct vi_rng rng;
static uint8_t bytes[3 * ONE], disk[ROUND * VI_BLOCK];
static struct pack_naming naming = {.salt = "salt"};
static const struct pack_options all = {.packs = true, .shares = true, .blocks = &made_up};

struct pair {
    struct effort effort;
    struct packer *packer;
    struct unpacker *unpacker;
    int wake;
    vi_time now;
    bool erratic; /* pieces of any size, pauses, and any level */
    size_t len, in, out, cost;
};

static uint8_t *block(size_t i)
{
    return bytes + i * UNIT + GAP;
}

static void noise(uint8_t *into, size_t len)
{
    uint8_t seed[randombytes_SEEDBYTES];
    vi_rng_bytes(&rng, seed, sizeof seed);
    randombytes_buf_deterministic(into, len, seed);
}

/* ---- shelves ---- */

static atomic_bool hangs, is_stuck;
static atomic_uint shelves;
static atomic_size_t read_bytes;

static bool read_disk(void *arg, uint64_t offset, uint8_t *into, size_t len)
{
    while (hangs) {
        is_stuck = true;
        usleep(1000);
    }
    if (offset + len > sizeof disk)
        return false;
    memcpy(into, (uint8_t *)arg + offset, len);
    read_bytes += len;
    return true;
}

static void close_disk(void *arg)
{
    (void)arg;
    shelves--;
}

static struct library *library_with(uint64_t scan)
{
    struct library *l = library_new(&naming);
    struct shelf s = {
        .key = "disk", .scan = scan, .read = read_disk, .close = close_disk, .arg = disk};

    shelves++;
    read_bytes = 0;
    assert_int_equal(library_add(l, &s), 1);
    assert_int_equal(library_shelf(l, s.key), 1);
    return l;
}

static void release(struct library *l)
{
    library_release(l);
    while (shelves)
        usleep(1000);
}

/* ---- the pair ---- */

static void hear(struct pair *p)
{
    struct pack_message *m;

    while (!unpacker_next(p->unpacker, p->now, &m) && m) {
        packer_hear(p->packer, m->bytes, m->len);
        free(m);
    }
    assert_int_equal(packer_error(p->packer), 0);
}

static void begin(struct pair *p, const struct pack_options *o, struct library *l, size_t len)
{
    *p = (struct pair){.wake = eventfd(0, EFD_NONBLOCK), .len = len};
    effort_init(&p->effort, 0, VI_SEC, 0);
    p->packer = packer_new(o, &p->effort);
    p->unpacker = unpacker_new(&(struct unpack_options){true, l, l != NULL}, p->wake);
    hear(p);
}

static void end(struct pair *p)
{
    packer_free(p->packer);
    unpacker_free(p->unpacker);
    close(p->wake);
}

static size_t piece(const struct pair *p, size_t most)
{
    size_t n = p->erratic ? 1 + vi_rng_below(&rng, 1U << vi_rng_below(&rng, 21)) : most;
    return n < most ? n : most;
}

static void deliver(struct pair *p, struct pack_message *m)
{
    for (size_t at = 0, used, len; at < m->len; at += used) {
        const uint8_t *out;
        assert_int_equal(unpacker_feed(p->unpacker, p->now, m->bytes + at, piece(p, m->len - at),
                                       &used, &out, &len),
                         0);
        assert_true(p->out + len <= p->in);
        assert_true(!len || !memcmp(out, bytes + p->out, len));
        p->out += len;
    }
    assert_int_equal(m->brings, p->out);
    p->cost += m->len;
    free(m);
}

/* Returns false if nothing has happened. */
static bool step(struct pair *p)
{
    size_t len;
    uint8_t *room = packer_room(p->packer, &len);
    struct pack_message *m;

    if (room) {
        len = piece(p, len < p->len - p->in ? len : p->len - p->in);
        memcpy(room, bytes + p->in, len);
        p->in += len;
        packer_came(p->packer, p->now, len);
    }
    if (p->erratic) {
        p->now += vi_rng_below(&rng, 1U << vi_rng_below(&rng, 18));
        (void)packer_idle(p->packer, p->now, vi_rng_below(&rng, 2));
        p->effort.level = vi_rng_below(&rng, LEVELS);
    }

    hear(p);
    m = packer_next(p->packer, p->now, true);
    if (m)
        deliver(p, m);
    return room || m;
}

static void wait_for_library(const struct pair *p)
{
    uint64_t n;
    (void)poll(&(struct pollfd){.fd = p->wake, .events = POLLIN}, 1, 10);
    (void)!read(p->wake, &n, sizeof n);
}

static size_t finish(struct pair *p)
{
    while (!packer_is_done(p->packer))
        if (!step(p))
            wait_for_library(p);
    assert_int_equal(p->out, p->len);
    assert_true(unpacker_may_end(p->unpacker));
    end(p);
    return p->cost;
}

static size_t cost_of(const struct pack_options *o, struct library *l, size_t len)
{
    struct pair p;
    begin(&p, o, l, len);
    return finish(&p);
}

/* The disk has the first round's blocks in another order, and the library has read it. */
static struct library *scanned(void)
{
    struct library *l;

    noise(bytes, sizeof bytes);
    for (size_t i = 0; i < ROUND; i++)
        memcpy(disk + i * 7 % ROUND * VI_BLOCK, block(i), VI_BLOCK);
    l = library_with(sizeof disk);
    while (read_bytes < sizeof disk)
        (void)cost_of(&all, l, UNIT);
    (void)cost_of(&all, l, UNIT);
    (void)cost_of(&all, l, UNIT);
    return l;
}

/* ---- tests ---- */

static void any_block(size_t i)
{
    uint32_t kind = vi_rng_below(&rng, 6);

    if (kind == 0)
        memset(block(i), 0, VI_BLOCK);
    else if (kind == 1)
        memset(block(i), (int)i, VI_BLOCK);
    else if (kind == 2)
        memcpy(block(i), disk + (size_t)vi_rng_below(&rng, ROUND) * VI_BLOCK, VI_BLOCK);
    else if (kind > 3 && i >= ROUND)
        memcpy(block(i), block(i - ROUND), VI_BLOCK - vi_rng_below(&rng, 64));
}

static void the_same_bytes_come_out(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 2 + sample_of(10); seed++) {
        struct pack_options o = {seed != 1, seed % 4 != 0, seed != 2 ? &made_up : NULL};
        struct library *l;
        struct pair p;

        print_message("seed %d\n", (int)seed);
        vi_rng_seed(&rng, seed);
        noise(bytes, sizeof bytes);
        noise(disk, sizeof disk);
        for (size_t i = 0; i < sizeof bytes / UNIT; i++)
            any_block(i);

        l = library_with(sizeof disk);
        begin(&p, &o, l, sizeof bytes - vi_rng_below(&rng, 5000));
        p.erratic = true;
        (void)finish(&p);
        release(l);
    }
}

static void zeros_cost_nothing_at_any_level(void **state)
{
    (void)state;
    memset(bytes, 0, sizeof bytes);
    for (unsigned level = 0; level < LEVELS; level++) {
        struct pair p;
        begin(&p, &all, NULL, ONE);
        p.effort.level = level;
        assert_true(finish(&p) < ONE / 100);
    }
}

static void without_packing_all_is_sent(void **state)
{
    (void)state;
    memset(bytes, 0, sizeof bytes);
    assert_in_range(cost_of(&(struct pack_options){.blocks = &made_up}, NULL, ONE), ONE, ONE + 100);
}

static void noise_costs_hardly_more(void **state)
{
    struct library *l = library_with(0);
    (void)state;
    noise(bytes, sizeof bytes);
    assert_in_range(cost_of(&all, l, ONE), ONE, ONE + ONE / 100);
    release(l);
}

/* The second round is kept, and the third goes as differences. */
static void a_page_that_comes_again_costs_its_changes(void **state)
{
    (void)state;
    noise(bytes, 2 * ONE);
    memcpy(bytes + 2 * ONE, bytes + ONE, ONE);
    for (size_t i = 0; i < ROUND; i++)
        noise(block((size_t)2 * ROUND + i) + i, 32);
    assert_in_range(cost_of(&all, NULL, 3 * ONE), 2 * ONE, 2 * ONE + ONE / 25);
}

static void what_a_shelf_has_is_not_sent(void **state)
{
    struct library *l = scanned();
    (void)state;
    assert_true(cost_of(&all, l, ONE) < ONE / 50);
    assert_true(cost_of(&(struct pack_options){.packs = true, .blocks = &made_up}, l, ONE) > ONE);
    release(l);
}

static void a_shelf_that_has_changed_gives_no_wrong_block(void **state)
{
    (void)state;
    for (enum pack_hash hash = PACK_BLAKE2B; hash <= PACK_SHA256; hash++) {
        naming.hash = hash;
        struct library *l = scanned();

        for (size_t i = 0; i < ROUND; i += 2)
            disk[i * VI_BLOCK + 100] ^= 1;
        assert_in_range(cost_of(&all, l, ONE), ONE / 2 - UNIT * 2, ONE / 2 + ONE / 50);
        release(l);
    }
}

static void a_shelf_that_hangs_is_done_without(void **state)
{
    struct library *l = scanned();
    struct pair p;
    (void)state;

    hangs = true;
    begin(&p, &all, l, ONE);
    while (step(&p) || !is_stuck)
        wait_for_library(&p);
    assert_int_equal(p.out, 0);
    p.now += 10 * VI_SEC;
    assert_true(finish(&p) > ONE);

    library_release(l); /* it doesn't wait, either */
    assert_int_equal(shelves, 1);
    hangs = false;
    release(NULL);
}

/* They have written their blocks to the disk already, at their places. */
static void streams_side_by_side_bring_a_block_once(void **state)
{
    struct library *l = library_with(0);
    struct pair a, b;
    (void)state;

    noise(bytes, sizeof bytes);
    for (size_t i = 0; i < ROUND; i++)
        memcpy(disk + i * VI_BLOCK, block(i), VI_BLOCK);
    begin(&a, &all, l, ONE);
    begin(&b, &all, l, ONE);
    while (!packer_is_done(a.packer) || !packer_is_done(b.packer)) {
        bool did = step(&a);
        if (!step(&b) && !did)
            wait_for_library(&a);
    }
    assert_in_range(finish(&a) + finish(&b), ONE, ONE + ONE / 10);
    release(l);
}

static int refusal_of(struct pair *p, struct pack_message *m)
{
    int err = 0;

    for (size_t at = 0, used, len; at < m->len && !err; at += used) {
        const uint8_t *out;
        err = unpacker_feed(p->unpacker, 0, m->bytes + at, m->len - at, &used, &out, &len);
        assert_true(len <= PACK_FRAME);
    }
    free(m);
    return err;
}

static int steps_give(const uint32_t *steps, uint32_t n, uint32_t more, bool asked)
{
    uint8_t plain[2 * VI_BLOCK] = {0};
    uint32_t len = n * PACK_STEP + more;
    struct pair p;
    int err;

    memcpy(plain, steps, (size_t)n * PACK_STEP);
    begin(&p, &all, NULL, 0);
    err = refusal_of(&p, pack_message_of(&(struct pack_body){.kind = PACK_PACKED,
                                                             .asked = asked,
                                                             .n_steps = n,
                                                             .plain_len = len,
                                                             .packed_len = len,
                                                             .padded = plain,
                                                             .padded_len = len}));
    end(&p);
    return err;
}

static void frames_beyond_their_bounds_are_refused(void **state)
{
    uint32_t zeros[PACK_BLOCKS + 1];
    (void)state;

    for (size_t i = 0; i <= PACK_BLOCKS; i++)
        zeros[i] = PACK_ZEROS;
    assert_int_equal(steps_give(zeros, PACK_BLOCKS, 0, false), 0);
    assert_int_equal(steps_give(zeros, PACK_BLOCKS + 1, 0, false), VI_EPROTO);
    assert_int_equal(steps_give(zeros, 1, 1, false), VI_EPROTO);
    assert_int_equal(steps_give(zeros, 1, 0, true), VI_EPROTO);
    assert_int_equal(steps_give(&(uint32_t){PACK_BYTES | 9 << 8}, 1, 8, false), VI_EPROTO);
    assert_int_equal(steps_give(&(uint32_t){PACK_KNOWN}, 1, 0, false), VI_EPROTO);
    assert_int_equal(steps_give(&(uint32_t){PACK_KEEP | PACK_SLOTS << 8}, 1, VI_BLOCK, false),
                     VI_EPROTO);
    assert_int_equal(steps_give(&(uint32_t){99}, 1, 0, false), VI_EPROTO);
}

static void questions_are_bounded(void **state)
{
    const struct pack_body question = {
        .kind = PACK_QUESTION, .names = bytes, .names_len = PACK_NAME};
    struct library *l = library_with(0);
    struct pair p;
    (void)state;

    begin(&p, &all, NULL, 0);
    assert_int_equal(refusal_of(&p, pack_message_of(&question)), VI_EPROTO);
    end(&p);

    begin(&p, &all, l, 0);
    for (unsigned i = 0; i <= PACK_ASKS; i++)
        assert_int_equal(refusal_of(&p, pack_message_of(&question)), i < PACK_ASKS ? 0 : VI_EPROTO);
    assert_false(unpacker_may_end(p.unpacker));
    end(&p);
    release(l);
}

static void damaged_messages_do_no_harm(void **state)
{
    unsigned refused = 0;
    (void)state;

    for (size_t i = 0; i < 8 * UNIT; i++)
        bytes[i] = (uint8_t)(i / 700);
    for (unsigned run = 0; run < sample_of(600); run++) {
        struct pack_message *m;
        struct pair p;
        size_t len;

        begin(&p, &all, NULL, 0);
        p.effort.level = 1 + run % 2;
        memcpy(packer_room(p.packer, &len), bytes, 8 * UNIT);
        packer_came(p.packer, 0, 8 * UNIT);
        (void)packer_idle(p.packer, 0, true);
        m = packer_next(p.packer, 0, true);
        m->bytes[vi_rng_below(&rng, 100)] ^= (uint8_t)(1U << vi_rng_below(&rng, 8));
        refused += refusal_of(&p, m) != 0;
        end(&p);
    }
    assert_true(refused > sample_of(100));
}

static void all_memory_is_given_back(void **state)
{
    (void)state;
    for (unsigned ms = 0; !pack_budget_take(PACK_BUDGET); ms++) { /* by the last library's thread */
        assert_true(ms < 60000);
        usleep(1000);
    }
    assert_false(pack_budget_take(1));
    noise(bytes, sizeof bytes); /* and without any, a stream goes on */
    struct library *l = library_with(sizeof disk);
    assert_true(cost_of(&all, l, sizeof bytes) > sizeof bytes);
    release(l);
    pack_budget_return(PACK_BUDGET);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_same_bytes_come_out),
        cmocka_unit_test(zeros_cost_nothing_at_any_level),
        cmocka_unit_test(without_packing_all_is_sent),
        cmocka_unit_test(noise_costs_hardly_more),
        cmocka_unit_test(a_page_that_comes_again_costs_its_changes),
        cmocka_unit_test(what_a_shelf_has_is_not_sent),
        cmocka_unit_test(a_shelf_that_has_changed_gives_no_wrong_block),
        cmocka_unit_test(a_shelf_that_hangs_is_done_without),
        cmocka_unit_test(streams_side_by_side_bring_a_block_once),
        cmocka_unit_test(frames_beyond_their_bounds_are_refused),
        cmocka_unit_test(questions_are_bounded),
        cmocka_unit_test(damaged_messages_do_no_harm),
        cmocka_unit_test(all_memory_is_given_back),
    };
    if (sodium_init() < 0)
        return 1;
    return cmocka_run_group_tests(tests, NULL, NULL);
}
