/* An environment's snapshot on virtual time: messages are late or lost, and hosts, agents and the
 * leading peer fail. A chain of writes runs through the disks, each caused by the one before. The
 * agents are models of xen/disks/host/host_snaps.c. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <string.h>

#include "peer/base/err.h"
#include "peer/base/rng.h"
#include "peer/base/text.h"
#include "peer/daemon/snapshots/round.h"
#include "peer/daemon/snapshots/tally.h"

#define HOSTS   40
#define SEEDS   1000
#define LEASE   80 /* in ticks of 0.1 s */
#define SILENCE 100

struct agent {
    bool prepared, taken, committed, faulted;
    unsigned frozen_until;
    unsigned disk, snapshot; /* the latest write in each */
    unsigned after;          /* its first write that the snapshot lacks; 0: none yet */
    /* Its call. */
    enum snap_step step;
    unsigned arrives, answered;
    bool lost;
    int err;
};

struct world {
    struct vi_rng rng;
    struct round round;
    struct agent agent[HOSTS];
    unsigned now, faults, writes, writer;
};

static bool fails(struct world *w, struct agent *a)
{
    bool does = w->faults && !vi_rng_below(&w->rng, w->faults);

    a->faulted |= does;
    return does;
}

static bool carry_out(struct agent *a, unsigned now)
{
    switch (a->step) {
    case SNAP_PREPARE: a->prepared = true; break;
    case SNAP_FREEZE: a->frozen_until = a->prepared ? now + LEASE : 0; break;
    case SNAP_TAKE:
        a->taken = now < a->frozen_until;
        a->snapshot = a->disk;
        a->frozen_until = 0;
        break;
    case SNAP_COMMIT: return a->committed = a->prepared && a->taken;
    default: a->committed &= !a->prepared; a->frozen_until = 0;
    }
    return a->prepared;
}

static void ask(struct world *w, struct agent *a, enum snap_step step)
{
    assert_true(a->answered <= w->now);
    a->step = step;
    a->arrives = w->now + 1 + vi_rng_below(&w->rng, fails(w, a) ? 2 * LEASE : 4);
    a->lost = fails(w, a) || a->arrives > w->now + SILENCE;
    a->answered = a->lost ? w->now + SILENCE : a->arrives + vi_rng_below(&w->rng, 4);
}

static void tick(struct world *w)
{
    w->now++;
    for (struct agent *a = w->agent; a < w->agent + w->round.n; a++) {
        if (a->arrives == w->now && fails(w, a)) { /* it has been restarted */
            a->prepared = false;
            a->frozen_until = 0;
        }
        if (a->arrives == w->now)
            a->err = carry_out(a, w->now) ? 0 : VI_EIO;
        if (a->answered == w->now)
            round_answered(&w->round, (unsigned)(a - w->agent), a->lost ? VI_ETIMEDOUT : a->err);
    }

    for (unsigned i = 0; i < 4 && w->agent[w->writer].frozen_until <= w->now; i++) {
        struct agent *a = &w->agent[w->writer];
        a->disk = ++w->writes;
        if (a->taken && !a->after)
            a->after = a->disk;
        w->writer = vi_rng_below(&w->rng, w->round.n);
    }
}

static void judge(const struct world *w, bool led)
{
    for (const struct agent *a = w->agent; a < w->agent + w->round.n; a++) {
        for (const struct agent *b = w->agent; b < w->agent + w->round.n; b++)
            assert_false(a->committed && b->committed && b->after && b->after < a->snapshot);
        if (led && (!w->round.err || !a->faulted))
            assert_true(a->committed == !w->round.err && !a->frozen_until);
    }
}

static void no_disk_has_the_effect_of_a_write_that_another_lacks(void **state)
{
    unsigned failed = 0, host;
    enum snap_step step;

    (void)state;
    for (unsigned seed = 0; seed < SEEDS; seed++) {
        struct world w = {.round = {.n = 1 + seed % HOSTS, .last = SNAP_COMMIT}};

        vi_rng_seed(&w.rng, seed);
        for (unsigned i = 0; i < w.round.n; i++)
            w.round.host[i].awaits_hooks = seed % 2 && vi_rng_below(&w.rng, 4);
        w.faults = vi_rng_below(&w.rng, 4) * 5 * w.round.n;
        unsigned leader_dies = seed % 7 ? UINT32_MAX : vi_rng_below(&w.rng, 40);
        for (;; tick(&w)) {
            while (w.now < leader_dies && round_next(&w.round, &host, &step))
                ask(&w, &w.agent[host], step);
            assert_true(w.round.waiting <= ROUND_AT_ONCE && w.now < 20 * SILENCE);
            if (round_is_over(&w.round))
                break;
        }
        judge(&w, w.now < leader_dies);
        assert_true(w.faults || !w.round.err);
        failed += w.round.err != 0;
    }
    assert_in_range(failed, SEEDS / 5, SEEDS * 4 / 5);
}

static void no_host_rolls_back_unless_all_can(void **state)
{
    struct round r = {.n = 3, .step = SNAP_CHECK, .last = SNAP_ROLL_BACK};
    enum snap_step step;

    (void)state;
    for (unsigned host; round_next(&r, &host, &step);) {
        assert_int_equal(step, SNAP_CHECK);
        round_answered(&r, host, host == 1 ? VI_ESTATE : 0);
    }
    assert_true(round_is_over(&r) && r.err == VI_ESTATE);
}

static void only_hosts_that_wait_for_hooks_prepare_twice(void **state)
{
    struct round r = {
        .n = 3, .last = SNAP_COMMIT, .host = {[0].awaits_hooks = true, [2].awaits_hooks = true}};
    char asked[64] = "";
    enum snap_step step;

    (void)state;
    for (unsigned host; round_next(&r, &host, &step) && step <= SNAP_FREEZE;) {
        bool is_half = r.hooks_have_ended || r.host[host].awaits_hooks;
        char what = step == SNAP_FREEZE ? 'f' : !is_half ? 'p' : r.hooks_have_ended ? 'q' : 'h';

        vi_text_add(asked, sizeof asked, "%c%u ", what, host);
        round_answered(&r, host, 0);
    }
    assert_string_equal(asked, "h0 p1 h2 q0 q2 f0 f1 f2 ");
}

static void damaged_tallies_stay_within_bounds(void **state)
{
    struct tally one = {.disks = 1}, read, sum = {0};
    const struct disk_snap snap = {.id = {{1}}, .name = "x", .disks = 1, .guests = 2};
    uint8_t bytes[100];
    struct vi_writer w;
    struct vi_reader r;
    struct vi_rng rng;

    (void)state;
    tally_add(&one, &snap.id, &snap, true);
    assert_true(tally_gap(&one, one.row, true) && !tally_gap(&one, one.row, false));

    vi_rng_seed(&rng, 1);
    for (unsigned i = 0; i < 3000; i++) {
        vi_writer_init(&w, bytes, sizeof bytes);
        codec_write(&w, &tally_codec, &one);
        bytes[vi_rng_below(&rng, (uint32_t)w.len)] = (uint8_t)vi_rng_below(&rng, 256);
        vi_reader_init(&r, bytes, w.len);
        codec_read(&r, &tally_codec, &read);
        if (!r.err)
            tally_merge(&sum, &read);
    }
    assert_int_equal(sum.n, TALLY_ROWS);
    for (unsigned i = 0; i < sum.n; i++)
        assert_true(snap_name_ok(sum.row[i].name));
}

static void the_slowest_host_decides_the_wait(void **state)
{
    struct tally sum = {0};

    (void)state;
    tally_merge(&sum, &(struct tally){.wait_ms = 9000});
    tally_merge(&sum, &(struct tally){.wait_ms = 4000});
    assert_int_equal(sum.wait_ms, 9000);
}

int main(void)
{
    static const struct CMUnitTest tests[] = {
        cmocka_unit_test(no_disk_has_the_effect_of_a_write_that_another_lacks),
        cmocka_unit_test(no_host_rolls_back_unless_all_can),
        cmocka_unit_test(only_hosts_that_wait_for_hooks_prepare_twice),
        cmocka_unit_test(the_slowest_host_decides_the_wait),
        cmocka_unit_test(damaged_tallies_stay_within_bounds),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
