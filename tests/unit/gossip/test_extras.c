/* Extras don't take the places of other records, and are sent after them. */
#include "tests/unit/gossip/trusting.h"

#include "gossip/extras.h"
#include "gossip/internal.h"

#define ROOM 40

enum { USUAL = 1, EXTRA };

static uint64_t spent(void *arg, uint8_t kind, const uint8_t *bytes, size_t len)
{
    (void)arg, (void)len;
    return bytes[0] + (kind == USUAL ? 1000U : 1U);
}

/* Each record fills a datagram. */
static void put(struct gossip *g, uint8_t kind, uint8_t key)
{
    uint8_t bytes[GOSSIP_RECORD_MAX] = {key};
    struct gossip_event ev = {.kind = GOSSIP_EV_SET_RECORD,
                              .record = {.kind = kind,
                                         .key = {{key}},
                                         .origin = g->cfg.id,
                                         .version = 1,
                                         .bytes = bytes,
                                         .len = sizeof bytes}};

    assert_int_equal(gossip_step(g, VI_SEC, &ev), 0);
}

static bool has(const struct gossip *g, uint8_t kind, uint8_t key)
{
    return gossip_record_get(g, kind, &(struct vi_id){{key}}, &(struct gossip_record){0});
}

static struct gossip *full_core(struct vi_rng *rng)
{
    struct gossip_config c;

    vi_rng_seed(rng, 1);
    trusting_config(&c, 0);
    c.spent = spent;
    c.max_per_origin = ROOM;
    struct gossip *g = gossip_new(&c, rng, VI_SEC);
    assert_non_null(g);

    gossip_extras_declare(g, EXTRA);
    for (unsigned i = 0; i < 2 * ROOM; i++)
        put(g, i < ROOM ? USUAL : EXTRA, (uint8_t)(i % ROOM));
    return g;
}

static unsigned count_sent(struct gossip *g, uint8_t kind)
{
    const struct gossip_effect *fx;
    unsigned n = 0;

    while ((fx = gossip_effect(g)))
        n += fx->kind == GOSSIP_FX_SEND && fx->data[1] == GOSSIP_VALUES && fx->data[2] == kind;
    return n;
}

static void each_sort_has_its_places(void **state)
{
    struct vi_rng rng;
    struct gossip *g = full_core(&rng);
    (void)state;

    put(g, USUAL, ROOM);
    assert_true(!has(g, USUAL, 0) && has(g, EXTRA, 0));
    put(g, EXTRA, ROOM);
    assert_true(has(g, USUAL, 1) && !has(g, EXTRA, 0));
    gossip_extra_drop(g, &(struct vi_id){{1}});
    assert_true(has(g, USUAL, 1) && !has(g, EXTRA, 1));
    gossip_free(g);
}

static void extras_are_sent_last(void **state)
{
    struct vi_rng rng;
    struct gossip *g = full_core(&rng);
    (void)state;

    gossip_send_own_records(g, GOSSIP_SELF);
    assert_int_equal(count_sent(g, USUAL), 1);
    gossip_free(g);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_sort_has_its_places),
        cmocka_unit_test(extras_are_sent_last),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
