/* The messages and records of protected guests, drawn from a seed: they are read as they were
 * written, and what is cut short or damaged is refused or stays within its bounds. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/err.h"
#include "policy/survive/wire.h"

#define ROUNDS 3000

static struct vi_rng rng;

static unsigned below(unsigned n)
{
    return vi_rng_below(&rng, n);
}

/* Most have their longest form, so that the largest items and records occur. */
static uint64_t draw_count(void)
{
    return vi_rng_u64(&rng) >> (below(8) ? 2 : 2 + below(62)) | 1;
}

static struct survive_stamp draw_stamp(void)
{
    return (struct survive_stamp){{draw_count(), vi_rng_u64(&rng)}, draw_count()};
}

static void draw_copy(struct survive_copy *c)
{
    if (below(8))
        vi_rng_bytes(&rng, c, sizeof *c);
}

static void draw_entry(struct survive_entry *e)
{
    vi_rng_id(&rng, &e->guest);
    vi_rng_id(&rng, &e->env);
    e->state = below(SURVIVE_ENDED + 1);
    e->epoch = draw_count();
    draw_copy(&e->owner);
    draw_copy(&e->target);
    for (unsigned i = 0; i < SURVIVE_STANDBYS; i++)
        draw_copy(&e->standby[i]);
    e->disks = below(2);
    e->recipe = vi_rng_u64(&rng);
    e->order = below(SURVIVE_ORDER_LAST + 1);
    e->lease = survive_lease(1 + below(SURVIVE_TENURE_MOST), below(2));
    e->n_voters = 3 + below(SURVIVE_VOTERS - 2);
    vi_rng_bytes(&rng, e->voter, e->n_voters * sizeof *e->voter);
    e->old_voters = (1U << (e->n_voters - 1)) - 1;
    e->new_voters = e->old_voters << 1;
}

/* Fills in the fields that the kind has. */
static void draw_item(struct survive_item *item, enum survive_item_kind kind)
{
    memset(item, 0, sizeof *item);
    item->kind = kind;
    if (kind >= ITEM_PEEK) {
        vi_rng_id(&rng, &item->name);
        item->token = vi_rng_u64(&rng);
        item->stamp = draw_stamp();
    }
    if (kind >= ITEM_HERE && kind <= ITEM_ANSWER)
        item->life = vi_rng_u64(&rng);
    if (kind >= ITEM_PEEK && kind <= ITEM_ANSWER)
        item->asked = (vi_time)draw_count();
    if (kind == ITEM_HERE || kind == ITEM_ANSWER)
        item->stay = below(STAY_STOPPING + 1);
    if (kind == ITEM_PREPARE || kind == ITEM_ANSWER)
        item->ballot = draw_stamp().ballot;
    item->has_entry = kind >= ITEM_WRITE && kind <= ITEM_TARGET && below(4);
    if (item->has_entry)
        draw_entry(&item->entry);
    item->agrees = kind == ITEM_ANSWER && below(2);
    item->wait = kind == ITEM_ANSWER ? below(SURVIVE_TENURE_MOST) : 0;
    if (kind == ITEM_JOIN || kind == ITEM_JOINED)
        vi_rng_id(&rng, &item->copy);
    if (kind == ITEM_WRITE || kind >= ITEM_JOIN) {
        item->off = below(2);
        item->leaves = below(2);
    }
    item->rides = kind == ITEM_TARGET && below(2);
    item->swaps = kind >= ITEM_TARGET && below(2);
    item->awaited = kind == ITEM_JOIN && below(2);
    item->relieved = kind == ITEM_JOIN && below(2);
    item->unfenced = kind == ITEM_JOIN && below(2);
    item->drained = kind == ITEM_JOINED && below(2);
    if (kind == ITEM_JOINED) {
        item->fitness = below(SURVIVE_FIT + 1);
        memset(item->why, 'w', below(SURVIVE_WHY));
    }
}

static size_t write_item(const struct survive_item *item, uint8_t out[SURVIVE_ITEM_MAX])
{
    struct vi_writer w;
    vi_writer_init(&w, out, SURVIVE_ITEM_MAX);
    survive_item_write(&w, item);
    assert_int_equal(w.err, 0);
    return w.len;
}

static int read_item(struct survive_item *item, const uint8_t *data, size_t len)
{
    struct vi_reader r;
    vi_reader_init(&r, data, len);
    survive_item_read(&r, item);
    return vi_read_end(&r);
}

static void damage(uint8_t *data, size_t len)
{
    for (unsigned n = 1 + below(3); n; n--)
        data[below((unsigned)len)] = (uint8_t)below(256);
}

static void assert_bounded(const struct survive_entry *e)
{
    assert_in_range(e->n_voters, 0, SURVIVE_VOTERS);
    assert_int_equal(e->old_voters | e->new_voters, (1U << e->n_voters) - 1);
    assert_in_range(e->state, 0, SURVIVE_ENDED);
    assert_in_range(e->order, 0, SURVIVE_ORDER_LAST);
    assert_in_range(e->lease, 0, VI_HOUR);
}

static void test_items(void **state)
{
    struct survive_item item, again;
    uint8_t bytes[SURVIVE_ITEM_MAX];
    (void)state;
    for (unsigned i = 0; i < 4 * ROUNDS; i++) {
        size_t len;
        draw_item(&item, 1 + below(ITEM_KINDS - 1));
        len = write_item(&item, bytes);
        assert_int_equal(read_item(&again, bytes, len), 0);
        assert_memory_equal(&item, &again, sizeof item);
        assert_int_not_equal(read_item(&again, bytes, below((unsigned)len)), 0);
        damage(bytes, len);
        if (read_item(&again, bytes, len))
            continue;
        assert_bounded(&again.entry);
        for (const char *c = again.why; *c; c++)
            assert_in_range(*c, ' ', '~');
    }
}

static void test_a_later_release_may_say_more(void **state)
{
    struct survive_item item, again;
    uint8_t bytes[SURVIVE_ITEM_MAX];
    size_t len;
    (void)state;
    draw_item(&item, ITEM_WRITE);
    item.leaves = true; /* a later release writes the optional fields before its own */
    len = write_item(&item, bytes);
    bytes[0]++; /* the array's length */
    bytes[len++] = 7;
    assert_int_equal(read_item(&again, bytes, len), 0);
    assert_memory_equal(&item, &again, sizeof item);
    bytes[1] = ITEM_KINDS;
    assert_int_equal(read_item(&again, bytes, len), 0);
    assert_int_equal(again.kind, ITEM_UNKNOWN);
}

static void test_no_voter_counts_twice(void **state)
{
    struct survive_item item = {.kind = ITEM_WRITE, .stamp = draw_stamp(), .has_entry = true};
    uint8_t bytes[SURVIVE_ITEM_MAX];
    (void)state;
    draw_entry(&item.entry);
    item.entry.voter[2] = item.entry.voter[0];
    assert_int_equal(read_item(&item, bytes, write_item(&item, bytes)), VI_EPROTO);
}

static void test_registers(void **state)
{
    struct survive_memory m, again;
    uint8_t bytes[SURVIVE_RECORD_MAX];
    (void)state;
    for (unsigned i = 0; i < ROUNDS; i++) {
        size_t len;
        memset(&m, 0, sizeof m);
        m.promised = draw_stamp().ballot;
        m.stamp = draw_stamp();
        m.lease = below(SURVIVE_TENURE_MOST);
        draw_entry(&m.entry);
        len = survive_memory_encode(&m, bytes);
        assert_int_equal(survive_memory_decode(&again, bytes, len), 0);
        assert_memory_equal(&m, &again, sizeof m);
        assert_int_equal(survive_memory_decode(&again, bytes, below((unsigned)len)), VI_EPROTO);
        damage(bytes, len);
        if (!survive_memory_decode(&again, bytes, len))
            assert_bounded(&again.entry);
        bytes[0] = SURVIVE_VERSION + 1;
        assert_int_equal(survive_memory_decode(&again, bytes, len), VI_EVERSION);
    }
}

static void test_replicas(void **state)
{
    struct survive_note n, again;
    struct vi_id *const ids[] = {&n.name, &n.boot, &n.copy, &n.incoming, &n.before};
    uint8_t bytes[SURVIVE_RECORD_MAX];
    (void)state;
    for (unsigned i = 0; i < ROUNDS; i++) {
        size_t len;
        memset(&n, 0, sizeof n);
        for (unsigned k = 0; k < sizeof ids / sizeof *ids; k++)
            vi_rng_id(&rng, ids[k]);
        n.life = vi_rng_u64(&rng);
        n.role = below(SURVIVE_DISMISSED + 1);
        n.free = below(2);
        n.invitation = vi_rng_u64(&rng);
        n.stamp = draw_stamp();
        draw_copy(&n.target);
        draw_entry(&n.entry);
        len = survive_note_encode(&n, bytes);
        assert_int_equal(survive_note_decode(&again, bytes, len), 0);
        assert_memory_equal(&n, &again, sizeof n);
        assert_int_equal(survive_note_decode(&again, bytes, below((unsigned)len)), VI_EPROTO);
        damage(bytes, len);
        if (!survive_note_decode(&again, bytes, len))
            assert_in_range(again.role, 0, SURVIVE_DISMISSED);
    }
}

int main(void)
{
    static const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_items), cmocka_unit_test(test_a_later_release_may_say_more),
        cmocka_unit_test(test_no_voter_counts_twice), cmocka_unit_test(test_registers),
        cmocka_unit_test(test_replicas)};
    const char *given = getenv("SEED");
    unsigned long seed = given ? strtoul(given, NULL, 10) : 1;
    if (sodium_init() < 0)
        return 1;
    printf("SEED=%lu\n", seed);
    vi_rng_seed(&rng, seed);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
