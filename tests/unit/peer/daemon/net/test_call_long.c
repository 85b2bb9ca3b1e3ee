/* Long calls on virtual time, over a network that loses, repeats and reorders datagrams. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/err.h"
#include "peer/daemon/net/call.h"
#include "tests/unit/unit.h"

#define HOSTS      12
#define ANSWERER   0
#define DELAY      (15 * VI_MSEC)
#define IN_FLIGHT  4096
#define DATAGRAM   1100
#define SEEDS      60
#define HEAD_BYTES 4 /* of a question: the size of the answer that it wants */

struct datagram {
    vi_time at;
    unsigned from, to;
    size_t len;
    uint8_t bytes[DATAGRAM];
};

struct result {
    unsigned n;
    int err;
    size_t len;
    vi_time at;
};

static struct {
    struct vi_rng rng;
    vi_time now, jitter;
    unsigned loss_pct, repeat_pct, put_off, answered;
    bool all_are_members, askers_are_deaf;
    /* Each host sends through a link of this speed, with a queue of so many datagrams. */
    unsigned mbit_s, queue, sent;
    vi_time busy_until[HOSTS];
    struct calls *calls[HOSTS];
    struct vi_id id[HOSTS];
    unsigned n, most_in_flight;
    struct datagram flying[IN_FLIGHT];
} w;

/* Each body has a salt as its last byte, so that parts of two bodies don't fit together. */
static uint8_t byte_at(size_t i, uint8_t salt)
{
    return (uint8_t)(i * 31 + i / 251 + salt);
}

static void fill(uint8_t *b, size_t from, size_t len)
{
    uint8_t salt = (uint8_t)vi_rng_u64(&w.rng);

    for (size_t i = from; i < len; i++)
        b[i] = i + 1 < len ? byte_at(i, salt) : salt;
}

static void check(const uint8_t *b, size_t from, size_t len)
{
    for (size_t i = from; i + 1 < len; i++)
        if (b[i] != byte_at(i, b[len - 1]))
            fail_msg("byte %zu of %zu is wrong", i, len);
}

/* Returns when the datagram has left the host's link, or VI_NEVER if the queue is full. */
static vi_time pass_link(unsigned host, size_t len)
{
    vi_time begins = w.busy_until[host] > w.now ? w.busy_until[host] : w.now;

    if (!w.mbit_s)
        return w.now;
    if (begins - w.now > w.queue * 8 * DATAGRAM / w.mbit_s)
        return VI_NEVER;
    w.sent++;
    return w.busy_until[host] = begins + 8 * (vi_time)len / w.mbit_s;
}

static void send_datagram(void *arg, const struct vi_id *to, const uint8_t *data, size_t len)
{
    unsigned copies = 1U + (vi_rng_below(&w.rng, 100) < w.repeat_pct);
    vi_time left = pass_link(((const struct vi_id *)arg)->b[0], len);

    assert_true(len <= DATAGRAM);
    if (left == VI_NEVER || (w.askers_are_deaf && to->b[0] != ANSWERER))
        return;
    while (copies-- && vi_rng_below(&w.rng, 100) >= w.loss_pct) {
        struct datagram *d = &w.flying[w.n++];

        assert_true(w.n < IN_FLIGHT);
        d->at = left + DELAY + vi_rng_below(&w.rng, (uint32_t)w.jitter + 1);
        d->from = ((const struct vi_id *)arg)->b[0];
        d->to = to->b[0];
        d->len = len;
        memcpy(d->bytes, data, len);
    }
    w.most_in_flight = w.n > w.most_in_flight ? w.n : w.most_in_flight;
}

static bool is_member(void *arg, const struct vi_id *peer)
{
    (void)arg, (void)peer;
    return w.all_are_members;
}

static int answer(void *arg, const struct vi_id *from, unsigned method, const uint8_t *body,
                  size_t len, uint8_t *out)
{
    uint32_t size;
    (void)arg, (void)from;

    assert_true(len <= call_size_max(method));
    check(body, HEAD_BYTES, len);
    if (w.put_off) {
        w.put_off--;
        return CALL_LATER;
    }

    w.answered++;
    memcpy(&size, body, sizeof size);
    fill(out, 0, size);
    return (int)size;
}

static void done(void *arg, int err, const uint8_t *body, size_t len)
{
    struct result *r = arg;

    check(body, 0, len);
    *r = (struct result){r->n + 1, err, len, w.now};
}

static void close_world(void)
{
    for (unsigned i = 0; i < HOSTS; i++)
        calls_free(w.calls[i]);
}

static void open_world(uint64_t seed)
{
    memset(&w, 0, sizeof w - sizeof w.flying);
    vi_rng_seed(&w.rng, seed);
    w.all_are_members = true;
    for (unsigned i = 0; i < HOSTS; i++) {
        w.id[i].b[0] = (uint8_t)i;
        w.calls[i] =
            calls_new(&(struct call_hooks){&w.id[i], send_datagram, is_member, answer}, &w.rng);
    }
}

static void ask(unsigned host, size_t question_size, uint32_t answer_size, struct result *r)
{
    static uint8_t body[CALL_LONG_MAX];

    *r = (struct result){0};
    memcpy(body, &answer_size, sizeof answer_size);
    fill(body, HEAD_BYTES, question_size);
    assert_int_equal(
        calls_ask(w.calls[host], w.now, &w.id[ANSWERER], CALL_REMOTE, body, question_size, done, r),
        0);
}

/* Lets time pass until the end, or until no host has anything to do or holds anything. */
static void run_until(vi_time end)
{
    for (;;) {
        vi_time timer = VI_NEVER;
        unsigned first = 0;

        for (unsigned i = 0; i < HOSTS; i++)
            timer = calls_deadline(w.calls[i]) < timer ? calls_deadline(w.calls[i]) : timer;
        for (unsigned i = 0; i < w.n; i++)
            first = w.flying[i].at < w.flying[first].at ? i : first;

        bool arrives = w.n && w.flying[first].at <= timer;
        vi_time next = arrives ? w.flying[first].at : timer;
        if (next >= end)
            return;

        w.now = next;
        for (unsigned i = 0; i < HOSTS && !arrives; i++)
            calls_tick(w.calls[i], w.now);
        if (arrives) {
            struct datagram d = w.flying[first];

            memmove(&w.flying[first], &w.flying[first + 1], (--w.n - first) * sizeof d);
            calls_message(w.calls[d.to], w.now, &w.id[d.from], d.bytes, d.len);
        }
    }
}

static void test_a_hundred_guests_take_two_round_trips(void **unused)
{
    struct result r;
    (void)unused;

    open_world(1);
    ask(1, HEAD_BYTES, 47 * CALL_BODY_MAX, &r);
    run_until(VI_NEVER);
    assert_true(r.n == 1 && !r.err && r.len == 47 * CALL_BODY_MAX);
    assert_int_equal(r.at, 2 * 2 * DELAY);
    assert_int_equal(w.now, r.at + DELAY); /* then the answerer holds nothing */
    close_world();
}

static void test_sizes_at_the_bounds(void **unused)
{
    static const uint32_t sizes[] = {HEAD_BYTES, CALL_BODY_MAX, CALL_BODY_MAX + 1,
                                     2 * CALL_BODY_MAX, CALL_LONG_MAX};
    struct result r;
    (void)unused;

    open_world(2);
    for (unsigned i = 0; i < sizeof sizes / sizeof *sizes; i++) {
        w.put_off = 2;
        w.answered = 0;
        ask(1, sizes[i], sizes[i], &r);
        run_until(VI_NEVER);
        assert_true(r.n == 1 && !r.err && r.len == sizes[i] && w.answered == 1);
    }
    assert_int_equal(
        calls_ask(w.calls[1], 0, w.id, CALL_REMOTE, (uint8_t *)&w, CALL_LONG_MAX + 1, done, &r),
        VI_EINVAL);
    assert_int_equal(
        calls_ask(w.calls[1], 0, w.id, CALL_LOAD, (uint8_t *)&w, CALL_BODY_MAX + 1, done, &r),
        VI_EINVAL);
    close_world();
}

/* Each call ends once, with all its bytes or with silence, and nothing is held for ever. */
static void test_loss_and_reordering(void **unused)
{
    unsigned mild = 0, mild_failed = 0;
    (void)unused;

    for (unsigned seed = 1; seed <= SEEDS; seed++) {
        struct result r[4];
        uint32_t size[4];

        open_world(seed);
        w.loss_pct = seed % 3 ? 3 : 30;
        w.repeat_pct = 5;
        w.jitter = seed % 4 ? 20 * VI_MSEC : VI_SEC;
        for (unsigned i = 0; i < 4; i++) {
            size[i] = vi_rng_below(&w.rng, 60000);
            ask(1 + i % 2, HEAD_BYTES + vi_rng_below(&w.rng, i < 2 ? 30000 : 1), size[i], &r[i]);
        }
        run_until(VI_NEVER);

        for (unsigned i = 0; i < 4; i++) {
            if (r[i].n != 1 || (r[i].err ? r[i].err != VI_ETIMEDOUT : r[i].len != size[i]))
                fail_msg("seed %u: call %u ended %u times, with %d", seed, i, r[i].n, r[i].err);
            mild += w.loss_pct == 3;
            mild_failed += w.loss_pct == 3 && r[i].err;
        }
        assert_true(w.now < 3 * CALL_LONGEST);
        close_world();
    }
    assert_true(mild_failed * 50 <= mild);
}

static void test_bodies_that_arrive_together_share_the_batch(void **unused)
{
    struct result r[8];
    (void)unused;

    open_world(3);
    for (unsigned i = 0; i < 8; i++)
        ask(1, HEAD_BYTES, 200000, &r[i]);
    run_until(10 * DELAY);
    w.most_in_flight = 0;
    run_until(VI_NEVER);
    for (unsigned i = 0; i < 8; i++)
        assert_true(r[i].n == 1 && !r[i].err);
    assert_true(w.most_in_flight <= 2 * 64);
    close_world();
}

/* Returns the virtual time that so many answers of 256 kB take together. */
static vi_time fetch_over_link(unsigned mbit_s, unsigned queue, unsigned calls)
{
    enum { PARTS = 256 };
    struct result r[8];
    vi_time last = 0;

    open_world(5);
    w.mbit_s = mbit_s;
    w.queue = queue;
    for (unsigned i = 0; i < calls; i++)
        ask(1, HEAD_BYTES, PARTS * CALL_BODY_MAX, &r[i]);
    run_until(VI_NEVER);

    for (unsigned i = 0; i < calls; i++) {
        if (r[i].n != 1 || r[i].err)
            fail_msg("%u Mbit/s, a queue of %u: call %u failed", mbit_s, queue, i);
        last = r[i].at > last ? r[i].at : last;
    }
    /* The links carry hardly a part twice. The rest are the fetches. */
    assert_true(w.sent <= calls * PARTS * 3 / 2);
    close_world();
    return last;
}

static void test_batches_fit_the_queue_and_the_speed(void **unused)
{
    (void)unused;
    assert_true(fetch_over_link(10, 50, 1) < 2 * fetch_over_link(10, 1000, 1));
    assert_true(fetch_over_link(100, 10, 1) < 3 * VI_SEC);
    assert_true(fetch_over_link(1, 1000, 4) < 10 * VI_SEC);
    for (unsigned queue = 3; queue < 200; queue *= 2) {
        fetch_over_link(1, queue, 2);
        fetch_over_link(20, queue, 8);
        fetch_over_link(1000, queue, 1);
    }
}

/* Askers want answers and never fetch them. A held answer isn't made again when its question is
 * repeated, so the repetitions count those that found no room. */
static unsigned count_held(bool members, unsigned hosts, unsigned each)
{
    static struct result r[HOSTS][CALLS_MAX];

    open_world(4);
    w.all_are_members = members;
    w.askers_are_deaf = true;
    for (unsigned host = 1; host <= hosts; host++)
        for (unsigned i = 0; i < each; i++)
            ask(host, HEAD_BYTES, CALL_LONG_MAX, &r[host][i]);
    run_until(CALL_RETRY + 2 * DELAY);
    close_world();
    return 2 * hosts * each - w.answered;
}

static void test_each_asker_has_a_share(void **unused)
{
    (void)unused;
    assert_int_equal(count_held(false, 1, 3), CALL_HELD_FOR_FOREIGNER / CALL_LONG_MAX);
    assert_int_equal(count_held(false, 5, 2), CALL_HELD_FOR_FOREIGNERS / CALL_LONG_MAX);
    assert_int_equal(count_held(true, 1, 9), CALL_HELD_FOR_MEMBER / CALL_LONG_MAX);
    assert_int_equal(count_held(true, 9, 8), CALL_HELD_FOR_MEMBERS / CALL_LONG_MAX);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_hundred_guests_take_two_round_trips),
        cmocka_unit_test(test_sizes_at_the_bounds),
        cmocka_unit_test(test_loss_and_reordering),
        cmocka_unit_test(test_bodies_that_arrive_together_share_the_batch),
        cmocka_unit_test(test_batches_fit_the_queue_and_the_speed),
        cmocka_unit_test(test_each_asker_has_a_share),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
