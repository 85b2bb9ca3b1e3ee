/* What a protected guest is started from: there and back, cut short, and damaged. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <cmocka.h>

#include "peer/daemon/protect/recipe.h"

static void draw_recipe(struct vi_rng *rng, struct recipe *r)
{
    struct hv_description *d = &r->description;
    memset(r, 0, sizeof *r);
    vi_rng_id(rng, &d->uuid);
    memset(d->name, 'g', 1 + vi_rng_below(rng, 40));
    memset(d->cmdline, 'x', vi_rng_below(rng, sizeof d->cmdline));
    d->has_kernel = true;
    d->vcpus = d->n_vifs = 1;
    d->vifs[0].mac[0] = 2;
    vi_rng_id(rng, &d->vifs[0].environment);
    d->weight = 256;
    r->kb = d->target_kb = d->max_kb = 131072 + vi_rng_below(rng, 1 << 24);
    r->made_of = vi_rng_u64(rng);
    r->n_disks = d->n_disks = vi_rng_below(rng, HANDOVER_DISKS + 1);
    for (unsigned i = 0; i < r->n_disks; i++) {
        d->disks[i].kind = HV_DISK_MOVABLE;
        snprintf(d->disks[i].vdev, sizeof d->disks[i].vdev, "xvd%c", 'a' + i);
        vi_rng_id(rng, &d->disks[i].id);
        r->disk[i].id = d->disks[i].id;
        memset(r->disk[i].name, 'd', 1 + vi_rng_below(rng, 40));
        r->disk[i].sectors = 1 + vi_rng_below(rng, UINT32_MAX - 1);
        r->disk[i].generation = 1 + vi_rng_below(rng, 1000);
    }
}

static void recipes(void **unused)
{
    unsigned long seed = getenv("SEED") ? strtoul(getenv("SEED"), NULL, 10) : 1;
    uint8_t bytes[RECIPE_MAX];
    struct recipe r, back;
    struct vi_rng rng;
    (void)unused;
    print_message("SEED=%lu\n", seed);
    vi_rng_seed(&rng, seed);
    for (unsigned i = 0; i < 2000; i++) {
        uint64_t hash;
        uint32_t len;
        draw_recipe(&rng, &r);
        len = (uint32_t)recipe_encode(&r, bytes);
        assert_in_range(len, 1, RECIPE_MAX);
        assert_int_equal(recipe_decode(&back, bytes, len), 0);
        assert_memory_equal(&r, &back, sizeof r);
        assert_int_not_equal(recipe_decode(&back, bytes, vi_rng_below(&rng, len)), 0);
        hash = recipe_hash(bytes, len);
        bytes[vi_rng_below(&rng, len)] ^= (uint8_t)(1 + vi_rng_below(&rng, 255));
        assert_true(recipe_hash(bytes, len) != hash);
        if (!recipe_decode(&back, bytes, len))
            assert_true(recipe_encode(&back, bytes) > 0);
    }
}

static void amendments(void **unused)
{
    struct recipe was, next;
    struct vi_rng rng;

    (void)unused;
    vi_rng_seed(&rng, 1);
    do
        draw_recipe(&rng, &was);
    while (!was.n_disks);
    strcpy(was.description.options, "a=1\nb=2\n");

    next = was;
    strcpy(next.description.options, "b=2\na=1\n");
    assert_true(recipe_starts_alike(&next, &was));
    next.description.vcpus++;
    assert_true(!recipe_starts_alike(&next, &was) && recipe_amends(&next, &was));

    next.disk[0].sectors++;
    assert_false(recipe_amends(&next, &was));
    next = was;
    next.description.kernel[0]++;
    assert_false(recipe_amends(&next, &was));
    next = was;
    next.description.vifs[0].environment.b[0]++;
    assert_false(recipe_amends(&next, &was));
}

static void questions(void **unused)
{
    struct recipe_question q = {.guest = {{7}}, .hash = UINT64_MAX, .offset = RECIPE_MAX}, back;
    uint8_t bytes[RECIPE_QUESTION];
    (void)unused;
    assert_int_equal(recipe_question_decode(&back, bytes, recipe_question_encode(&q, bytes)), 0);
    assert_memory_equal(&q, &back, sizeof q);
    q.offset++;
    assert_int_equal(recipe_question_decode(&back, bytes, recipe_question_encode(&q, bytes)),
                     VI_EPROTO);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(recipes), cmocka_unit_test(amendments),
                                       cmocka_unit_test(questions)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
