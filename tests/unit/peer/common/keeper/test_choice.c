/* Which guests a choice covers. */
#include <stdio.h>
#include <string.h>

#include "peer/base/rng.h"
#include "peer/common/keeper/choice.h"
#include "tests/unit/unit.h"

static const struct vi_id first = {{1}}, second = {{2}};

static void a_guest_is_known_by_its_uuid_or_its_name(void **state)
{
    struct guest_choice c = {.kind = CHOICE_ALL};
    (void)state;

    assert_true(choice_covers(&c, &first, "db"));

    c.kind = CHOICE_ONLY;
    choice_add(&c, chosen_guest_of(&first, "db"));
    assert_true(choice_covers(&c, &first, "pg") && choice_covers(&c, &second, "db"));
    assert_false(choice_covers(&c, &second, "pg"));

    const struct guest_choice before = c;
    choice_update(&c, 0, &first, "pg");
    assert_false(choice_covers(&c, &second, "db"));
    assert_true(choice_is_like(&c, &before) && !choice_equal(&c, &before));

    c.kind = CHOICE_WITHOUT;
    assert_true(choice_covers(&c, &second, "db") && !choice_covers(&c, &first, "db"));
}

static void neither_order_nor_tokens_change_a_choice(void **state)
{
    struct vi_rng rng;
    (void)state;

    vi_rng_seed(&rng, 20);
    for (unsigned round = 0; round < 200; round++) {
        struct guest_choice forth = {.kind = CHOICE_ONLY}, back = forth;
        const unsigned n = 1 + vi_rng_below(&rng, CHOICE_GUESTS);
        char token[CHOICE_GUESTS][CHOICE_TOKEN], name[16];
        struct chosen_guest g;
        struct vi_id uuid;

        for (unsigned i = 0; i < n; i++) {
            vi_rng_id(&rng, &uuid);
            snprintf(name, sizeof name, "g%u", i);
            assert_false(choice_covers(&forth, &uuid, name));

            g = chosen_guest_of(&uuid, name);
            choice_add(&forth, g);
            choice_add(&forth, g);
            chosen_token(&g, token[i]);
            assert_true(choice_covers(&forth, &uuid, NULL) && choice_covers(&forth, NULL, name));
        }

        for (unsigned i = n; i-- > 0;) {
            assert_true(chosen_token_read(&g, token[i]));
            choice_add(&back, g);
            token[i][vi_rng_below(&rng, CHOICE_TOKEN - 1)] = round % 2 ? 'x' : '\0';
            assert_false(chosen_token_read(&g, token[i]));
        }
        assert_true(forth.n == n && choice_equal(&forth, &back));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_guest_is_known_by_its_uuid_or_its_name),
                                       cmocka_unit_test(neither_order_nor_tokens_change_a_choice)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
