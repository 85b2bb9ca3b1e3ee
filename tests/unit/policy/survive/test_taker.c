/* One standby, invitation by invitation. */
#include "tests/unit/unit.h"

#include <sodium.h>

#include "policy/survive/wire.h"

#define WALL (1000 * VI_SEC)

static const struct vi_id self = {{1}}, owner = {{2}}, guest = {{3}};

static int save(void *arg, const struct survive_record *records, unsigned n)
{
    (void)arg;
    (void)records;
    (void)n;
    return 0;
}

static vi_time wall(void *arg)
{
    (void)arg;
    return WALL;
}

static enum survive_fitness fitness(void *arg, const struct survive_view *v, char why[SURVIVE_WHY])
{
    (void)arg;
    (void)v;
    why[0] = '\0';
    return SURVIVE_FIT;
}

/* Each invitation brings a newer entry. */
static struct survive_view invite(struct survive *core, struct survive_item *q)
{
    uint8_t data[1 + SURVIVE_ITEM_MAX] = {SURVIVE_VERSION};
    struct survive_event ev = {.kind = SURVIVE_EV_MESSAGE, .id = owner, .data = data};
    struct survive_view v;
    struct vi_writer w;

    q->stamp.serial++;
    vi_writer_init(&w, data + 1, SURVIVE_ITEM_MAX);
    survive_item_write(&w, q);
    ev.len = 1 + w.len;
    assert_int_equal(survive_step(core, 0, &ev), 0);
    assert_true(survive_find(core, &guest, &v));
    return v;
}

/* The owner drops a standby that is being stopped, and may invite the same host again at once. */
static void test_a_standby_that_stops_keeps_its_copy(void **state)
{
    struct survive_config cfg = {.self = self,
                                 .life = 1,
                                 .tenure = SURVIVE_TENURE,
                                 .hooks = {.save = save, .wall = wall, .fitness = fitness}};
    struct survive_item q = {.kind = ITEM_JOIN,
                             .token = 1,
                             .has_entry = true,
                             .entry = {.guest = guest,
                                       .owner.host = owner,
                                       .disks = true,
                                       .lease = 20 * VI_SEC,
                                       .n_voters = 1,
                                       .voter = {{owner, 1}},
                                       .old_voters = 1,
                                       .new_voters = 1}};
    struct vi_rng rng;
    (void)state;

    vi_rng_seed(&rng, 1);
    struct survive *core = survive_new(&cfg, &rng);
    assert_int_equal(survive_step(core, 0, &(struct survive_event){.kind = SURVIVE_EV_BOOTED}), 0);
    q.copy = invite(core, &q).copy;
    q.entry.standby[0] = (struct survive_copy){self, q.copy};
    assert_int_equal(invite(core, &q).whole_at, WALL);

    assert_int_equal(survive_step(core, 0, &(struct survive_event){.kind = SURVIVE_EV_STOP}), 0);
    q.entry.standby[0] = (struct survive_copy){0};
    q.copy = (struct vi_id){0};
    q.token++;
    struct survive_view v = invite(core, &q);
    assert_int_equal(v.whole_at, WALL);
    assert_true(v.unsure);
    survive_free(core);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_a_standby_that_stops_keeps_its_copy)};
    return sodium_init() < 0 || cmocka_run_group_tests(tests, NULL, NULL);
}
