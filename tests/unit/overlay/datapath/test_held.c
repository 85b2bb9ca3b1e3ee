/* The order and the bounds of held frames. */
#include <stdlib.h>

#include "overlay/datapath/held.h"
#include "tests/unit/unit.h"

static size_t host_bytes;
static uint8_t frame[65000];

static bool add(struct held *h, vi_time at, uint64_t flow, size_t len, bool passed_on)
{
    struct held_frame about = {.at = at, .flow = flow, .len = len, .passed_on = passed_on};

    h->host_bytes = &host_bytes;
    frame[len - 1] = (uint8_t)at;
    return held_add(h, &about, frame) != NULL;
}

static vi_time take(struct held *h)
{
    struct held_frame *f = held_take(h);

    assert_non_null(f);
    vi_time at = f->at;
    assert_int_equal(f->bytes[f->len - 1], (uint8_t)at);
    free(f);
    return at;
}

static void empty(struct held *h)
{
    while (!held_is_empty(h))
        take(h);
    assert_null(held_take(h));
}

static void frames_that_were_passed_on_leave_first(void **state)
{
    static const vi_time order[] = {2, 4, 1, 3};
    struct held h = {0};
    (void)state;

    for (vi_time at = 1; at <= 4; at++)
        assert_true(add(&h, at, 0, 60, at % 2 == 0));
    for (unsigned i = 0; i < 4; i++)
        assert_int_equal(take(&h), order[i]);
    assert_true(held_is_empty(&h) && host_bytes == 0);
}

static void a_stream_leaves_room_for_a_conversation(void **state)
{
    struct held h = {0};
    (void)state;

    while (add(&h, 1, 1, 60, false))
        continue;
    assert_true(h.bytes > HELD_BYTES / 3);
    for (int i = 0; i < 20; i++)
        assert_true(add(&h, 1, 2, 4096, false));
    for (uint64_t like = 1 + HELD_FLOWS; like < 10 * HELD_FLOWS; like += HELD_FLOWS)
        assert_true(add(&h, 1, like, 60, false));
    assert_false(add(&h, 1, 1, 60, false));
    empty(&h);
}

static void memory_is_bounded_for_each_and_for_all(void **state)
{
    struct held guests[20] = {0};
    (void)state;

    for (struct held *h = guests; h < guests + 20; h++) {
        for (unsigned i = 0; i < 500; i++)
            add(h, 1, i, sizeof frame, i % 2);
        assert_true(h->bytes <= HELD_BYTES && host_bytes <= HELD_HOST_BYTES);
    }
    assert_true(guests[0].bytes > HELD_BYTES - 2 * sizeof frame);
    assert_true(host_bytes > HELD_HOST_BYTES - 2 * sizeof frame);

    for (struct held *h = guests; h < guests + 20; h++)
        empty(h);
    assert_int_equal(host_bytes, 0);
}

static void old_frames_are_dropped(void **state)
{
    struct held h = {0};
    (void)state;

    for (vi_time at = 1; at <= 3; at++)
        add(&h, at, 0, 60, at == 2);
    assert_int_equal(held_expire(&h, HELD_AGE + 1), 0);
    assert_int_equal(held_expire(&h, HELD_AGE + 3), 2);
    assert_int_equal(take(&h), 3);
    assert_int_equal(host_bytes, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(frames_that_were_passed_on_leave_first),
        cmocka_unit_test(a_stream_leaves_room_for_a_conversation),
        cmocka_unit_test(memory_is_bounded_for_each_and_for_all),
        cmocka_unit_test(old_frames_are_dropped),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
