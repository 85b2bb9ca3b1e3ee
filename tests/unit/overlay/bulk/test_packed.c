/* Random notes, breaks and purposes for a resumable packed stream. packed_play.h has the rules. */
#include "tests/unit/overlay/bulk/packed_play.h"
#include "tests/unit/unit.h"

static struct vi_rng rng;

static int set_up(void **state)
{
    const uint64_t seed = 1;
    (void)state;
    print_message("seed %llu\n", (unsigned long long)seed);
    vi_rng_seed(&rng, seed);
    if (sodium_init() < 0)
        return -1;
    make_members(0, 0);
    return 0;
}

/* The receiver is honest for most of a run, because its first lie ends the stream. */
static void every_byte_arrives_in_its_place_whatever_is_confirmed(void **state)
{
    unsigned resumed = 0;
    (void)state;
    for (unsigned run = 0; run < 40; run++) {
        uint8_t steps[80];
        for (size_t i = 0; i < sizeof steps; i += 2) {
            steps[i] = (uint8_t)vi_rng_below(&rng, i < 60 ? PLAY_LIE : PLAY_STEPS);
            steps[i + 1] = (uint8_t)vi_rng_below(&rng, 256);
        }
        resumed += packed_play(steps, sizeof steps);
    }
    assert_true(resumed > 40);
}

static void only_its_own_purpose_resumes_a_stream(void **state)
{
    (void)state;
    for (unsigned run = 0; run < 2000; run++) {
        uint8_t differences[2 * BULK_RESUME_PURPOSE] = {0};
        differences[vi_rng_below(&rng, sizeof differences)] = (uint8_t)vi_rng_below(&rng, 256);
        purpose_play(differences, vi_rng_below(&rng, sizeof differences));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_byte_arrives_in_its_place_whatever_is_confirmed),
        cmocka_unit_test(only_its_own_purpose_resumes_a_stream)};
    return cmocka_run_group_tests(tests, set_up, NULL);
}
