/* The messages about turns, drawn from a seed: they are read as they were written, and what is cut
 * short or damaged is refused or stays within its bounds. */
#include "peer/base/err.h"
#include "policy/turns/wire.h"
#include "tests/sim/engine/tools.h"
#include "tests/unit/unit.h"

#define ROUNDS 20000

static struct vi_rng rng;

/* Most are the highest, so that the longest messages occur. */
static unsigned up_to(unsigned most)
{
    return vi_rng_below(&rng, 2) ? most : vi_rng_below(&rng, most + 1);
}

static uint64_t draw_bits(unsigned bits)
{
    return vi_rng_u64(&rng) >> (64 - 1 - up_to(bits - 1));
}

static void draw_id(struct vi_id *id)
{
    if (up_to(1))
        vi_rng_id(&rng, id);
}

static void draw_place(struct turn_place *p)
{
    p->n = up_to(TURN_NODES);
    for (unsigned i = 0; i < p->n; i++) {
        vi_rng_bytes(&rng, p->on[i].host, TURN_TAG);
        p->on[i].nodes = 1 + up_to(TURN_NODES - 1);
    }
}

static void draw_part(struct turn_part *p)
{
    p->is_planned = up_to(1);
    p->had = up_to(TURN_NODES);
    p->gets = up_to(TURN_NODES);
}

static void draw_room(struct turn_room *r)
{
    r->cpus = up_to(65536);
    r->lent = up_to(65536);
    r->all_cpus = up_to(65536);
    r->threads = up_to(65536);
    r->yield_pct = up_to(100);
    r->kb = draw_bits(42);
    r->all_kb = draw_bits(42);
    r->speed = (uint32_t)draw_bits(32);
    r->parks = up_to(1);
    r->takes_nodes = up_to(1);
    r->lacks_parking = up_to(1);
    r->knows_saving = up_to(1);
}

static void draw_needs(struct place_request *r, unsigned most_entries)
{
    r->n_groups = up_to(2);
    r->n_entries = up_to(most_entries);
    for (unsigned i = 0; i < r->n_groups; i++) {
        r->group[i].guests = up_to(PLACE_GUESTS);
        r->group[i].vcpus = up_to(TURN_VCPUS);
        r->group[i].kb = draw_bits(40);
    }
    for (unsigned i = 0; i < r->n_entries; i++) {
        r->entry[i].key = (uint32_t)draw_bits(32);
        r->entry[i].reason = (uint8_t)up_to(PLACE_REASONS - 1);
    }
}

static void draw_report(struct turn_report *r)
{
    r->running = up_to(1024);
    r->vcpus = up_to(65536);
    r->kb = draw_bits(42);
    r->node_vcpus = up_to(TURN_VCPUS);
    r->node_kb = draw_bits(42);
    r->copied_kb = draw_bits(42);
    r->copy_s = up_to(TURN_RUN_TIME_MAX);
    r->talk_pct = up_to(100);
    r->is_active = up_to(1);
    r->is_movable = up_to(1);
    r->is_parked = up_to(1);
    r->failures = (uint32_t)draw_bits(32);
    draw_part(&r->part);
    r->all_nodes = up_to(1024);
    r->saved = up_to(1024);
    r->saved_kb = draw_bits(42);
    r->is_held = up_to(1);
    r->save_s = up_to(TURN_RUN_TIME_MAX);
    r->restore_s = up_to(TURN_RUN_TIME_MAX);
    r->obstacle = up_to(TURN_UNSAVED_REASONS - 1);
    r->has_head = up_to(1);
    r->is_head_here = up_to(1);
    r->is_called = up_to(1);
    r->numbers = draw_bits(64);
    r->run_time_s = up_to(TURN_RUN_TIME_MAX);
    draw_needs(&r->needs, PLACE_ENTRIES);
}

static void draw_order(struct turn_order *o)
{
    o->has_turn = up_to(1);
    o->parks = up_to(1);
    draw_id(&o->parked_for);
    draw_part(&o->part);
    o->all_nodes = up_to(1024);
    draw_id(&o->sends_to);
    o->sends_at = up_to(1024);
    o->saves = up_to(1);
    draw_id(&o->vacates_to);
    o->numbers = draw_bits(64);
}

static void draw_wish(struct turn_wish *w)
{
    w->request.kind = up_to(TURN_WISH_MOVE);
    w->request.attempt = draw_bits(64);
    w->request.numbers = draw_bits(64);
    w->request.was_refused = up_to(1);
    w->request.nodes = 1 + up_to(TURN_NODES - 1);
    w->request.vcpus = 1 + up_to(TURN_VCPUS - 1);
    w->request.kb = 1 + draw_bits(41);
    w->request.apart = up_to(TURN_NODES);
    draw_place(&w->request.at);
    draw_needs(&w->request.needs, TURN_NODES - w->request.at.n);
    draw_id(&w->request.domain);
    w->is_firm = up_to(1);
    w->most_harm = up_to(8000) / 8.0;
    w->is_taken = up_to(1);
    w->is_parked = up_to(1);
    w->run_time_s = up_to(TURN_RUN_TIME_MAX);
}

static void draw_answer(struct turn_msg *m)
{
    m->answer.attempt = draw_bits(64);
    m->answer.is = up_to(ANSWER_PLACED);
    m->answer.why = up_to(TURN_WHYS - 1);
    m->answer.reason = up_to(PLACE_REASONS - 1);
    m->answer.quote.speed = (uint32_t)draw_bits(32);
    m->answer.quote.sharing_loss = up_to(3) / 4.0;
    m->answer.quote.hosts = up_to(TURN_NODES);
    m->answer.quote.harm = up_to(8000) / 8.0;
    draw_id(&m->answer.domain);
    draw_place(&m->place);
}

static void draw_row(struct turn_row *r)
{
    r->state = up_to(TURN_STATES - 1);
    r->why = up_to(TURN_WHYS - 1);
    r->nodes = up_to(65536);
    r->vcpus = up_to(65536);
    r->hosts = up_to(1024);
    r->lost_nodes = up_to(65536);
    r->numbers = draw_bits(64);
    r->run_time_s = up_to(TURN_RUN_TIME_MAX);
}

static void draw_renewal(struct turn_renewal *r)
{
    r->digest = draw_bits(64);
    r->n_jobs = up_to(TURN_RENEWED_TIMES);
    for (unsigned i = 0; i < r->n_jobs; i++) {
        r->job[i].tag = draw_bits(64);
        r->job[i].times.used_s = up_to(TURN_RUN_TIME_MAX);
        r->job[i].times.waited_s = up_to(TURN_RUN_TIME_MAX);
        r->job[i].times.until_s = up_to(TURN_RUN_TIME_MAX);
        r->job[i].times.parked_s = up_to(TURN_RUN_TIME_MAX);
        r->job[i].times.account_cpu_s = (uint32_t)draw_bits(32);
    }
}

static void draw(struct turn_msg *m, enum turn_kind kind)
{
    memset(m, 0, sizeof *m);
    m->kind = kind;
    draw_id(&m->env);
    m->stamp = (vi_time)draw_bits(61);
    m->ack = (vi_time)draw_bits(61);
    m->wants_answer = up_to(1);
    m->times.used_s = up_to(TURN_RUN_TIME_MAX);
    m->times.waited_s = up_to(TURN_RUN_TIME_MAX);
    m->times.until_s = up_to(TURN_RUN_TIME_MAX);
    if (kind != TURN_MSG_ROOM) {
        m->serial = (uint32_t)draw_bits(32);
        m->times.parked_s = up_to(TURN_RUN_TIME_MAX);
        m->times.account_cpu_s = (uint32_t)draw_bits(32);
    }

    if (kind == TURN_MSG_ROOM)
        m->renewal.digest = draw_bits(64);
    if (kind == TURN_MSG_ORDER && vi_id_is_zero(&m->env))
        draw_renewal(&m->renewal);

    switch (kind) {
    case TURN_MSG_ROOM: draw_room(&m->room); break;
    case TURN_MSG_REPORT: draw_report(&m->report); break;
    case TURN_MSG_ORDER: draw_order(&m->order); break;
    case TURN_MSG_WISH: draw_wish(&m->wish); break;
    case TURN_MSG_ANSWER: draw_answer(m); break;
    case TURN_MSG_ROW: draw_row(&m->row); break;
    }
}

static size_t encode(const struct turn_msg *m, uint8_t out[TURN_MESSAGE_MAX])
{
    int len = turn_encode(m, out);

    assert_true(len > 0);
    return (size_t)len;
}

/* The core uses these as indexes and divisors. */
static void assert_bounded(const struct turn_msg *m)
{
    assert_in_range(m->kind, TURN_MSG_ROOM, TURN_MSG_ROW);
    assert_in_range(m->report.node_vcpus, 0, TURN_VCPUS);
    assert_in_range(m->wish.request.vcpus, m->wish.request.kind == TURN_WISH_MAKE, TURN_VCPUS);
    assert_in_range(m->wish.request.nodes, m->wish.request.kind == TURN_WISH_MAKE, TURN_NODES);
    assert_in_range(m->wish.request.at.n, 0, TURN_NODES);
    assert_in_range(m->place.n, 0, TURN_NODES);
    assert_in_range(m->answer.why, 0, TURN_WHYS - 1);
    assert_in_range(m->row.why, 0, TURN_WHYS - 1);
    assert_in_range(m->row.state, 0, TURN_STATES - 1);
    assert_in_range(m->answer.reason, 0, PLACE_REASONS - 1);
    assert_in_range(m->report.obstacle, 0, TURN_UNSAVED_REASONS - 1);
}

static void test_messages(void **state)
{
    uint8_t bytes[TURN_MESSAGE_MAX], copy[TURN_MESSAGE_MAX];
    struct turn_msg m, again;

    (void)state;
    for (unsigned i = 0; i < ROUNDS; i++) {
        draw(&m, TURN_MSG_ROOM + i % TURN_MSG_ROW);
        size_t len = encode(&m, bytes);

        assert_int_equal(turn_decode(&again, bytes, len), 0);
        assert_memory_equal(&m, &again, sizeof m);
        assert_int_equal(turns_message_copy(bytes, len, copy), len);
        assert_memory_equal(bytes, copy, len);
        assert_true(turns_message_copy(bytes, vi_rng_below(&rng, (uint32_t)len), copy) < 0);

        for (unsigned n = 1 + up_to(2); n > 0; n--)
            bytes[vi_rng_below(&rng, (uint32_t)len)] = (uint8_t)vi_rng_u64(&rng);
        if (!turn_decode(&again, bytes, len))
            assert_bounded(&again);
    }
}

static void test_a_later_release_may_say_more(void **state)
{
    uint8_t bytes[TURN_MESSAGE_MAX];
    struct turn_msg m, again;

    (void)state;
    draw(&m, TURN_MSG_ROW);
    size_t len = encode(&m, bytes);
    assert_int_equal(bytes[0], 0xdc); /* an array whose length is in the next two bytes */
    bytes[2]++;
    bytes[len++] = 7;
    assert_int_equal(turn_decode(&again, bytes, len), 0);
    assert_memory_equal(&m, &again, sizeof m);
}

static void test_a_wish_for_empty_nodes_is_refused(void **state)
{
    uint8_t bytes[TURN_MESSAGE_MAX];
    struct turn_msg m;

    (void)state;
    for (unsigned i = 0; i < 6; i++) {
        draw(&m, TURN_MSG_WISH);
        m.wish.request.kind = i < 3 ? TURN_WISH_MAKE : TURN_WISH_MOVE;
        m.wish.request.nodes *= i % 3 != 0;
        m.wish.request.vcpus *= i % 3 != 1;
        m.wish.request.kb *= i % 3 != 2;
        assert_int_equal(turn_decode(&m, bytes, encode(&m, bytes)), VI_EPROTO);
    }
}

int main(void)
{
    static const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_messages), cmocka_unit_test(test_a_later_release_may_say_more),
        cmocka_unit_test(test_a_wish_for_empty_nodes_is_refused)};

    printf("SEED=%u\n", setting("SEED", 1));
    vi_rng_seed(&rng, setting("SEED", 1));
    return cmocka_run_group_tests(tests, NULL, NULL);
}
