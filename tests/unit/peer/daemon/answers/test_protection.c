/* Questions and pages about protected guests, drawn from a seed. */
#include <string.h>

#include "peer/daemon/answers/protection/protection_wire.h"
#include "peer/base/err.h"
#include "tests/unit/unit.h"

#define SEED 51

static struct vi_rng rng;
static const struct vi_id first;

/* 0 to `most`, and often `most` itself. */
static unsigned up_to(unsigned most)
{
    return vi_rng_below(&rng, 3) ? vi_rng_below(&rng, most + 1) : most;
}

static void draw_guest(struct protection_guest *g, unsigned place)
{
    g->source = (enum protection_source)up_to(PROTECTION_WITNESSED);
    g->running = up_to(1);
    vi_rng_id(&rng, &g->host);
    vi_rng_id(&rng, &g->is.env);
    vi_rng_id(&rng, &g->is.guest);
    g->is.guest.b[0] = (uint8_t)(place + 1);
    memset(g->is.name, 'n', up_to(HV_NAME_MAX - 1));
    memset(g->is.missing, 'm', up_to(PROTECT_WHY - 1));
    g->is.holds = up_to(1);
    g->is.no_room = up_to(1);
    g->is.lasting = (vi_time)1 << up_to(62);
    g->is.wait = (vi_time)1 << up_to(62);
    g->is.n_witnesses = up_to(SURVIVE_VOTERS);
    g->is.n_standbys = up_to(SURVIVE_STANDBYS);
    g->is.answering = up_to((1U << g->is.n_witnesses) - 1);
    for (unsigned i = 0; i < g->is.n_witnesses; i++)
        vi_rng_id(&rng, &g->is.witness[i]);
    for (unsigned i = 0; i < g->is.n_standbys; i++)
        vi_rng_id(&rng, &g->is.standby[i]);
}

static void draw_page(struct protection_page *p)
{
    memset(p, 0, sizeof *p);
    p->host.watchdog = up_to(1);
    p->host.wait = up_to(120) * VI_SEC;
    p->host.witnesses = up_to(SURVIVE_REGISTERS);
    p->host.stands_by = up_to(SURVIVE_REPLICAS);
    memset(p->refusal, 'r', up_to(PROTECT_WHY - 1));
    p->n = up_to(PROTECTION_PAGE);
    p->more = p->n && up_to(1);
    for (unsigned i = 0; i < p->n; i++)
        draw_guest(&p->guest[i], i);
}

static void pages_come_back(void **state)
{
    struct protection_page p, back;
    uint8_t b[CALL_BODY_MAX];
    (void)state;
    for (unsigned round = 0; round < 1000; round++) {
        size_t n;
        draw_page(&p);
        n = (size_t)protection_page_encode(&p, b, sizeof b);
        assert_in_range(n, 1, sizeof b);
        assert_int_equal(protection_page_decode(&back, &first, b, n), 0);
        assert_in_range(back.n, p.n > 0, p.n);
        p.more |= back.n < p.n;
        p.n = back.n;
        assert_memory_equal(&p, &back,
                            offsetof(struct protection_page, guest) + p.n * sizeof p.guest[0]);
        assert_int_equal(protection_page_decode(&back, &first, b, up_to((unsigned)n - 1)),
                         VI_EPROTO);
        if (p.n) /* a host that repeats itself */
            assert_int_equal(protection_page_decode(&back, &p.guest[0].is.guest, b, n), VI_EPROTO);
    }
}

static void an_empty_page_is_the_last(void **state)
{
    struct protection_page p = {.more = true};
    uint8_t b[CALL_BODY_MAX];
    size_t n = (size_t)protection_page_encode(&p, b, sizeof b);
    (void)state;
    assert_int_equal(protection_page_decode(&p, &first, b, n), VI_EPROTO);
}

static void questions_come_back(void **state)
{
    struct protection_question q, back;
    uint8_t b[CALL_BODY_MAX];
    (void)state;
    for (unsigned round = 0; round < 200; round++) {
        size_t n;
        q.ask = (enum protection_ask)up_to(PROTECTION_TAKE + 1);
        vi_rng_id(&rng, &q.env);
        vi_rng_id(&rng, &q.after);
        vi_rng_id(&rng, &q.id);
        n = (size_t)encode_as(protection_question, &q, b, sizeof b);
        assert_int_equal(decode_as(protection_question, &back, b, up_to((unsigned)n - 1)),
                         VI_EPROTO);
        assert_int_equal(decode_as(protection_question, &back, b, n),
                         q.ask > PROTECTION_TAKE ? VI_EPROTO : 0);
        if (q.ask <= PROTECTION_TAKE)
            assert_memory_equal(&q, &back, sizeof q);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(pages_come_back),
                                       cmocka_unit_test(an_empty_page_is_the_last),
                                       cmocka_unit_test(questions_come_back)};
    print_message("seed %d\n", SEED);
    vi_rng_seed(&rng, SEED);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
