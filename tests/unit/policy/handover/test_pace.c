/* What is expected of a migration after others have been measured. */
#include <string.h>

#include "peer/base/rng.h"
#include "policy/handover/pace.h"
#include "tests/unit/unit.h"

#define NOW     (1800000000 * VI_SEC)
#define ASSUMED 50000

static const struct vi_id web = {{1}}, db = {{2}}, mail = {{3}}, near = {{11}}, far = {{12}};
static struct paces t;

static int set_up(void **unused)
{
    (void)unused;
    memset(&t, 0, sizeof t);
    paces_learn(&t, &(struct pace_sample){web, far, NOW, .memory_kb_s = 10000, .pause_ms = 900});
    paces_learn(&t, &(struct pace_sample){db, far, NOW, .memory_kb_s = 40000, .disk_kb_s = 5000});
    return 0;
}

static struct policy_pace expect(struct pace_question q)
{
    struct policy_pace pace = {ASSUMED, ASSUMED, .pause_s = 1};

    q.now += NOW;
    paces_expect(&t, &q, &pace);
    return pace;
}

#define EXPECT(...) expect((struct pace_question){__VA_ARGS__})

static void test_speeds(void **unused)
{
    (void)unused;
    assert_float_equal(EXPECT(.guest = &web, .host = &far).memory_kb_s, 10000, 1);
    assert_float_equal(EXPECT(.guest = &mail, .host = &far).memory_kb_s, 16000, 1);
    assert_float_equal(EXPECT(.guest = &mail, .host = &far).disk_kb_s, 5000, 1);
    assert_false(EXPECT(.guest = &web, .host = &near).speed_measured);

    assert_float_equal(EXPECT(.guest = &web, .members = 1).memory_kb_s, 40000, 1);
    assert_float_equal(EXPECT(.guest = &web, .members = 2).memory_kb_s, ASSUMED, 1);
    assert_false(EXPECT(.foreign = true).speed_measured);

    assert_false(EXPECT(.host = &far, .bandwidth = 100).speed_measured);
    assert_false(EXPECT(.host = &far, .now = PACE_HOLDS).speed_measured);
}

static void test_pauses(void **unused)
{
    (void)unused;
    paces_learn(&t, &(struct pace_sample){web, near, NOW, .pause_ms = 200, .beside_ms = 150});
    assert_float_equal(EXPECT(.guest = &web).pause_s, 0.2, 0.001);
    assert_float_equal(EXPECT(.guest = &web, .host = &far).pause_s, 0.9, 0.001);
    assert_false(EXPECT(.guest = &db, .host = &far).pause_measured);

    paces_learn(&t, &(struct pace_sample){db, near, NOW, .pause_ms = 3000, .beside_ms = 2900});
    assert_int_equal(paces_beside(&t, NOW, NULL, &near), 150 * VI_MSEC);
    assert_int_equal(paces_beside(&t, NOW, &db, &near), 2900 * VI_MSEC);
    assert_int_equal(paces_beside(&t, NOW, &db, NULL), 2900 * VI_MSEC);
    assert_int_equal(paces_beside(&t, NOW, &mail, &near), 0);
    assert_int_equal(paces_beside(&t, NOW, NULL, &far), 0);

    paces_learn(&t, &(struct pace_sample){mail, far, NOW, .too_busy = true});
    assert_true(EXPECT(.guest = &mail).too_busy);
    assert_false(EXPECT(.guest = &web).too_busy);
    assert_false(EXPECT(.guest = &mail, .now = PACE_RESTS).too_busy);
}

static uint32_t any(struct vi_rng *rng)
{
    return UINT32_MAX >> (vi_rng_below(rng, 8) ? 0 : vi_rng_below(rng, 32));
}

static void test_stored(void **unused)
{
    struct paces back;
    uint8_t bytes[PACES_MAX];
    struct vi_rng rng;
    (void)unused;

    vi_rng_seed(&rng, 7);
    for (unsigned i = 0; i < 2 * PACE_SAMPLES; i++) {
        struct pace_sample s = {.at = (vi_time)any(&rng) * 200 * VI_SEC,
                                .foreign = i % 3 == 0,
                                .too_busy = i % 5 == 0,
                                .bandwidth = any(&rng),
                                .memory_kb_s = any(&rng),
                                .disk_kb_s = any(&rng),
                                .pause_ms = any(&rng),
                                .beside_ms = any(&rng)};
        int len;

        vi_rng_id(&rng, &s.guest);
        vi_rng_id(&rng, &s.host);
        paces_learn(&t, &s);
        len = paces_encode(&t, bytes, sizeof bytes);
        assert_true(len > 0);

        assert_int_equal(paces_decode(&back, bytes, (size_t)len), 0);
        assert_true(back.n == t.n && back.members == t.members);
        assert_true(back.sample[0].at == s.at && back.sample[0].too_busy == s.too_busy &&
                    back.sample[0].beside_ms == s.beside_ms);
        assert_non_null(paces_latest(&back, &s.guest, &s.host));
        assert_int_not_equal(paces_decode(&back, bytes, vi_rng_below(&rng, (uint32_t)len)), 0);
        assert_int_equal(back.n, 0);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test_setup(test_speeds, set_up),
                                       cmocka_unit_test_setup(test_pauses, set_up),
                                       cmocka_unit_test_setup(test_stored, set_up)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
