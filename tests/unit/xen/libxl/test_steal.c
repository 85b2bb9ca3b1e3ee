/* Steal from samples of vCPUs that are runnable by chance. */
#include "peer/base/rng.h"
#include "tests/unit/unit.h"
#include "xen/libxl/steal.h"

#define SAMPLES 20000
#define EVERY   (200 * VI_MSEC)

/* All are percentages of each vCPU's time. `seen` is how often a runnable one is seen running. */
static unsigned estimate(unsigned vcpus, unsigned runnable, unsigned runs, unsigned seen)
{
    struct steal s = {0};
    struct vi_rng rng;
    vi_rng_seed(&rng, 2);
    for (vi_time now = EVERY; now <= SAMPLES * EVERY; now += EVERY) {
        unsigned n = 0, running = 0;
        for (unsigned i = 0; i < vcpus; i++)
            if (vi_rng_below(&rng, 100) < runnable) {
                n++;
                running += vi_rng_below(&rng, 100) < seen;
            }
        steal_count(&s, now, (uint64_t)now * 10 * runs * vcpus, vcpus);
        steal_sample(&s, n, running);
    }
    return (unsigned)(s.ns / vcpus / (SAMPLES * EVERY * 10));
}

static void waiting_is_found(void **unused)
{
    (void)unused;
    assert_in_range(estimate(4, 100, 20, 20), 79, 80);
    assert_in_range(estimate(1, 60, 30, 50), 28, 31);
}

static void chance_and_the_sampler_add_none(void **unused)
{
    (void)unused;
    assert_int_equal(estimate(8, 40, 40, 100), 0);
    assert_in_range(estimate(1, 40, 40, 0), 0, 1); /* it shares the sampler's CPU */
}

static void an_old_sample_says_nothing(void **unused)
{
    (void)unused;
    struct steal s = {0};
    steal_count(&s, VI_SEC, 0, 1);
    steal_sample(&s, 1, 0);
    steal_count(&s, VI_MIN, 0, 1);
    assert_int_equal(s.ns, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(waiting_is_found),
        cmocka_unit_test(chance_and_the_sampler_add_none),
        cmocka_unit_test(an_old_sample_says_nothing),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
