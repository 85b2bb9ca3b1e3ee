/* The gossip's small parts: how long a suspicion lasts, the table of ids, datagrams' items. What
 * they do together is for tests/sim/membership/gossip_main.c. */
#include <math.h>
#include <stdlib.h>
#include <string.h>

#include "gossip/codec.h"
#include "peer/base/index/idmap.h"
#include "gossip/suspicion.h"
#include "peer/base/rng.h"
#include "tests/unit/unit.h"

/* ---- suspicion ---- */

static void logarithms(void **state)
{
    (void)state;
    assert_int_equal(gossip_log10_milli(0), 0);
    assert_int_equal(gossip_log10_milli(1), 0);
    for (unsigned n = 2; n < 200000; n += 1 + n / 50) {
        double want = log10(n) * 1000;
        assert_true(fabs((double)gossip_log10_milli(n) - want) <= 2);
    }
}

static void suspicion_figures(void **state)
{
    struct gossip_suspicion s = {.alpha = 4, .beta = 6, .k = 3, .interval = VI_SEC};
    (void)state;
    assert_int_equal(gossip_suspicion_min(&s, 2), 4 * VI_SEC); /* log10 below 1 counts as 1 */
    assert_int_equal(gossip_suspicion_min(&s, 10), 4 * VI_SEC);
    assert_true(llabs(gossip_suspicion_min(&s, 100) - 8 * VI_SEC) < 50 * VI_MSEC);
    assert_true(llabs(gossip_suspicion_time(&s, 100, 0) - 48 * VI_SEC) < 300 * VI_MSEC);
    /* Lifeguard: with 1 of 3 confirmations half of the way in logarithms */
    assert_true(llabs(gossip_suspicion_time(&s, 100, 1) - 28 * VI_SEC) < 300 * VI_MSEC);
    assert_true(llabs(gossip_suspicion_time(&s, 100, 3) - 8 * VI_SEC) < 100 * VI_MSEC);
    assert_int_equal(gossip_suspicion_time(&s, 100, 9), gossip_suspicion_time(&s, 100, 3));
    assert_int_equal(gossip_suspicion_time(&s, 2, 0),
                     gossip_suspicion_min(&s, 2)); /* nobody could confirm */
    for (unsigned n = 2; n < 5000; n += 7)
        for (unsigned c = 0; c < 4; c++)
            assert_true(gossip_suspicion_time(&s, n, c) >= gossip_suspicion_time(&s, n, c + 1) &&
                        gossip_suspicion_time(&s, n, c) >= gossip_suspicion_min(&s, n));
}

static void health_has_bounds(void **state)
{
    (void)state;
    assert_int_equal(gossip_health_add(0, -1, 8), 0);
    assert_int_equal(gossip_health_add(8, 1, 8), 8);
    assert_int_equal(gossip_health_add(3, 2, 8), 5);
    assert_int_equal(gossip_health_add(3, -5, 8), 0);
    assert_int_equal(gossip_health_add(0, 1, 0), 0);
}

static void round_trips(void **state)
{
    struct gossip_rtts r = {.n = 0};
    (void)state;
    for (unsigned i = 0; i < 7; i++)
        gossip_rtt_add(&r, 10 * VI_MSEC);
    assert_int_equal(gossip_rtt_timeout(&r, 100 * VI_MSEC, 500 * VI_MSEC),
                     500 * VI_MSEC); /* too few to judge by */
    gossip_rtt_add(&r, 10 * VI_MSEC);
    assert_int_equal(gossip_rtt_timeout(&r, 100 * VI_MSEC, 500 * VI_MSEC), 100 * VI_MSEC);
    for (unsigned i = 0; i < GOSSIP_RTTS; i++)
        gossip_rtt_add(&r, 60 * VI_MSEC);
    assert_int_equal(gossip_rtt_timeout(&r, 100 * VI_MSEC, 500 * VI_MSEC), 180 * VI_MSEC);
    for (unsigned i = 0; i < GOSSIP_RTTS; i++)
        gossip_rtt_add(&r, VI_SEC);
    assert_int_equal(gossip_rtt_timeout(&r, 100 * VI_MSEC, 500 * VI_MSEC), 500 * VI_MSEC);
}

/* ---- idmap ---- */

#define KEYS 3000
static uint64_t keys[KEYS];

static const void *key_at(const void *arg, uint32_t index)
{
    const uint64_t *k = arg;
    return &k[index];
}

static void table_of_ids(void **state)
{
    static bool in[KEYS];
    struct idmap m;
    struct vi_rng rng;
    uint64_t other = 0x1234;
    (void)state;
    vi_rng_seed(&rng, 11);
    for (unsigned i = 0; i < KEYS; i++)
        keys[i] = vi_rng_u64(&rng) | 1U << 20;
    idmap_init(&m, sizeof keys[0], key_at, keys);
    assert_int_equal(idmap_find(&m, &keys[0]), IDMAP_NONE);
    for (unsigned turn = 0; turn < 60000; turn++) {
        uint32_t i = (uint32_t)vi_rng_below(&rng, KEYS);
        if (in[i])
            idmap_remove(&m, i);
        else
            assert_int_equal(idmap_add(&m, i), 0);
        in[i] = !in[i];
        if (turn % 1000 == 0)
            for (uint32_t k = 0; k < KEYS; k++)
                assert_int_equal(idmap_find(&m, &keys[k]), in[k] ? k : IDMAP_NONE);
    }
    assert_int_equal(idmap_find(&m, &other), IDMAP_NONE);
    idmap_free(&m);
}

/* ---- items ---- */

static struct gossip_statement statement(void)
{
    struct gossip_statement s = {.incarnation = UINT64_C(0x0102030405060708),
                                 .left = true,
                                 .name_len = 5,
                                 .meta_len = 3,
                                 .cert_tag = 77};
    memset(s.id.b, 0xab, sizeof s.id.b);
    s.addr.len = 7;
    memset(s.addr.b, 9, 7);
    memcpy(s.name, "host1", 5);
    memcpy(s.meta, "abc", 3);
    return s;
}

static void items_there_and_back(void **state)
{
    uint8_t buf[1200], sig[GOSSIP_SIG], key[GOSSIP_KEY];
    struct gossip_statement s = statement();
    struct gossip_accusation a = {.death = true, .incarnation = 9, .n = GOSSIP_ACCUSERS};
    struct gossip_read_item it;
    struct gossip_out o;
    struct gossip_cur c;
    (void)state;
    memset(sig, 1, sizeof sig);
    memset(key, 2, sizeof key);
    memset(a.id, 3, sizeof a.id);
    for (unsigned i = 0; i < GOSSIP_ACCUSERS; i++)
        memset(a.accusers[i], (int)i, GOSSIP_PREFIX);
    gossip_out_init(&o, buf, sizeof buf);
    assert_true(gossip_put_word(&o, &s, sig));
    assert_true(gossip_put_full(&o, &s, sig, key, (const uint8_t *)"cert", 4));
    assert_true(gossip_put_accusation(&o, &a));
    gossip_cur_init(&c, buf, o.len);
    assert_true(gossip_get_item(&c, &it));
    assert_int_equal(it.kind, GOSSIP_WORD);
    assert_memory_equal(&it.st, &s, sizeof s);
    assert_memory_equal(it.sig, sig, GOSSIP_SIG);
    assert_true(gossip_get_item(&c, &it));
    assert_int_equal(it.kind, GOSSIP_FULL);
    assert_memory_equal(it.key, key, GOSSIP_KEY);
    assert_int_equal(it.cert_len, 4);
    assert_memory_equal(it.cert, "cert", 4);
    assert_true(gossip_get_item(&c, &it));
    assert_int_equal(it.kind, GOSSIP_DEATH);
    assert_memory_equal(it.ac.accusers, a.accusers, sizeof a.accusers);
    assert_false(gossip_get_item(&c, &it));
    assert_false(c.bad);
    /* cut anywhere: what is whole is read, the rest is bad, nothing beyond is touched */
    for (size_t len = 1; len < o.len; len++) {
        uint8_t *copy = malloc(len);
        memcpy(copy, buf, len);
        gossip_cur_init(&c, copy, len);
        while (gossip_get_item(&c, &it))
            ;
        free(copy);
    }
}

static void items_are_whole_or_not_there(void **state)
{
    uint8_t buf[1200], sig[GOSSIP_SIG] = {0}, key[GOSSIP_KEY] = {0};
    struct gossip_statement s = statement();
    struct gossip_out o;
    (void)state;
    for (size_t cap = 0; cap < 240; cap++) {
        size_t before;
        gossip_out_init(&o, buf, cap);
        (void)gossip_put_word(&o, &s, sig);
        before = o.len;
        if (!gossip_put_full(&o, &s, sig, key, (const uint8_t *)"c", 1))
            assert_int_equal(o.len, before);
        assert_true(o.len <= cap);
    }
}

static void bad_items(void **state)
{
    uint8_t buf[400], sig[GOSSIP_SIG] = {0};
    struct gossip_statement s = statement();
    struct gossip_accusation a = {.n = 1};
    struct gossip_read_item it;
    struct gossip_out o;
    struct gossip_cur c;
    (void)state;
    s.name[2] = 0; /* a text with an end in its middle */
    gossip_out_init(&o, buf, sizeof buf);
    assert_true(gossip_put_word(&o, &s, sig));
    gossip_cur_init(&c, buf, o.len);
    assert_false(gossip_get_item(&c, &it));
    assert_true(c.bad);
    gossip_out_init(&o, buf, sizeof buf);
    assert_true(gossip_put_accusation(&o, &a));
    buf[1 + GOSSIP_PREFIX + 1] = 0; /* nobody accuses */
    gossip_cur_init(&c, buf, o.len);
    assert_false(gossip_get_item(&c, &it));
    buf[1 + VI_ID_SIZE + 8] = GOSSIP_ACCUSERS + 1;
    gossip_cur_init(&c, buf, sizeof buf);
    assert_false(gossip_get_item(&c, &it));
    buf[0] = 99;
    gossip_cur_init(&c, buf, o.len);
    assert_false(gossip_get_item(&c, &it));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(logarithms),
        cmocka_unit_test(suspicion_figures),
        cmocka_unit_test(health_has_bounds),
        cmocka_unit_test(round_trips),
        cmocka_unit_test(table_of_ids),
        cmocka_unit_test(items_there_and_back),
        cmocka_unit_test(items_are_whole_or_not_there),
        cmocka_unit_test(bad_items),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
