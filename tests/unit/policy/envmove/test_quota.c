/* Hosts that grant memory at the same time never exceed the limit together. */
#include <string.h>

#include "peer/base/rng.h"
#include "policy/envmove/quota.h"
#include "tests/unit/unit.h"

enum { HOSTS = 4, LIMIT = 1000, FIRST = 100 };

struct host {
    struct quota_guest guest;
    uint64_t kb;
    struct quota_use others;
    unsigned step; /* 0: idle; then it has asked step - 1 hosts */
};

static void one_step(struct host *all, struct host *h, struct vi_rng *rng, vi_time now)
{
    if (!h->step) {
        quota_wish(&h->guest, now,
                   &(struct quota_facts){h->kb, 4 * LIMIT, 0, 1, 1, vi_rng_below(rng, 4) > 0, 0});
        h->others = (struct quota_use){0};
    } else if (h->step <= HOSTS && &all[h->step - 1] != h) {
        struct quota_guest other = all[h->step - 1].guest;
        other.kb = all[h->step - 1].kb;
        quota_add(&h->others, &other);
    } else if (h->step > HOSTS) {
        quota_grant((struct quota_guest *[]){&h->guest}, 1, LIMIT, &h->others);
    }
    h->step = h->step > HOSTS ? 0 : h->step + 1;
}

static void any_order_of_steps_keeps_the_limit(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 200; seed++) {
        struct host all[HOSTS] = {{.kb = FIRST}, {.kb = FIRST}, {.kb = FIRST}, {.kb = FIRST}};
        uint64_t most = 0;
        struct vi_rng rng;
        vi_rng_seed(&rng, seed);

        for (vi_time now = 1; now < 2000; now++) {
            struct host *h = &all[vi_rng_below(&rng, HOSTS)];
            unsigned what = vi_rng_below(&rng, 20);
            if (what == 0)
                h->kb = h->kb / 2 + FIRST / 2;
            else if (what < 8 && h->guest.most_kb > h->kb)
                h->kb = h->guest.most_kb;
            else
                one_step(all, h, &rng, now);

            uint64_t sum = all[0].kb + all[1].kb + all[2].kb + all[3].kb;
            most = sum > most ? sum : most;
        }
        if (most > LIMIT || most < LIMIT * 9 / 10)
            fail_msg("seed %u: they had %u at most", (unsigned)seed, (unsigned)most);
    }
}

static void a_reboot_with_more_is_taken_back(void **state)
{
    struct quota_guest g = {0};
    (void)state;
    quota_wish(&g, 1, &(struct quota_facts){200, 4000, 0, 1, 1, false, 0});
    quota_wish(&g, 2, &(struct quota_facts){2000, 4000, 0, 2, 1, false, 0});
    quota_grant((struct quota_guest *[]){&g}, 1, LIMIT, &(struct quota_use){.kb = 300});
    assert_int_equal(g.most_kb, 700);
}

static void caps_follow_use(void **state)
{
    struct quota_guest busy = {0}, idle = {0};
    (void)state;
    for (uint64_t s = 1; s <= 2; s++) {
        quota_wish(&busy, (vi_time)s * VI_SEC,
                   &(struct quota_facts){1, 1, s * 950000000, 1, 2, false, 0});
        quota_wish(&idle, (vi_time)s * VI_SEC, &(struct quota_facts){1, 1, 0, 2, 2, false, 0});
    }
    assert_int_equal(quota_cap(&busy, 100, busy.wish_pct + idle.wish_pct), 95);
    assert_int_equal(quota_cap(&idle, 100, busy.wish_pct + idle.wish_pct), QUOTA_PCT_LEAST);
    assert_int_equal(quota_cap(&busy, 400, busy.wish_pct + idle.wish_pct), 0);
}

static void a_lender_may_have_its_memory_back_within_the_limit(void **state)
{
    struct quota_guest g = {0}, *all[] = {&g};
    const struct quota_facts lender = {.kb = 400, .own_kb = 2000, .max_kb = 4000};
    (void)state;

    quota_wish(&g, 1, &lender);
    quota_grant(all, 1, 3000, &(struct quota_use){.kb = 1500});
    assert_int_equal(g.most_kb, 1500);

    quota_wish(&g, 2, &lender);
    quota_grant(all, 1, 3000, &(struct quota_use){0});
    assert_int_equal(g.most_kb, 2000);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_lender_may_have_its_memory_back_within_the_limit),
        cmocka_unit_test(any_order_of_steps_keeps_the_limit),
        cmocka_unit_test(a_reboot_with_more_is_taken_back), cmocka_unit_test(caps_follow_use)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
