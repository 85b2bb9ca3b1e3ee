/* One standby, invitation by invitation. */
#include "tests/unit/unit.h"

#include <sodium.h>
#include <string.h>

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
static void send_invitation(struct survive *core, struct survive_item *q)
{
    uint8_t data[1 + SURVIVE_ITEM_MAX] = {SURVIVE_VERSION};
    struct survive_event ev = {.kind = SURVIVE_EV_MESSAGE, .id = owner, .data = data};
    struct vi_writer w;

    q->stamp.serial++;
    vi_writer_init(&w, data + 1, SURVIVE_ITEM_MAX);
    survive_item_write(&w, q);
    ev.len = 1 + w.len;
    assert_int_equal(survive_step(core, 0, &ev), 0);
}

static struct survive_view invite(struct survive *core, struct survive_item *q)
{
    struct survive_view v;

    send_invitation(core, q);
    assert_true(survive_find(core, &q->entry.guest, &v));
    return v;
}

static struct survive *boot(void)
{
    static struct vi_rng rng;
    struct survive_config cfg = {.self = self,
                                 .life = 1,
                                 .tenure = SURVIVE_TENURE,
                                 .hooks = {.save = save, .wall = wall, .fitness = fitness}};

    vi_rng_seed(&rng, 1);
    struct survive *core = survive_new(&cfg, &rng);
    assert_int_equal(survive_step(core, 0, &(struct survive_event){.kind = SURVIVE_EV_BOOTED}), 0);
    return core;
}

static struct survive_item invitation(void)
{
    return (struct survive_item){.kind = ITEM_JOIN,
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
}

/* The owner drops a standby that is being stopped, and may invite the same host again at once. */
static void test_a_standby_that_stops_keeps_its_copy(void **state)
{
    struct survive *core = boot();
    struct survive_item q = invitation();
    (void)state;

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

/* Returns the reason in the last answer. */
static const char *refusal(struct survive *core)
{
    static struct survive_item answer;
    struct survive_effect fx;
    struct vi_reader r;

    assert_int_equal(survive_step(core, 0, &(struct survive_event){.kind = SURVIVE_EV_TICK}), 0);
    while (survive_effect(core, &fx)) {
        if (fx.kind != SURVIVE_FX_SEND)
            continue;
        for (vi_reader_init(&r, fx.data + 1, fx.len - 1); !r.err && r.p < r.end;) {
            struct survive_item item;

            survive_item_read(&r, &item);
            if (item.kind == ITEM_JOINED)
                answer = item;
        }
    }
    return answer.why;
}

static void test_a_full_standby_names_its_limit(void **state)
{
    struct survive *core = boot();
    struct survive_item q = invitation();
    struct survive_view v;
    (void)state;

    for (unsigned n = 0; n <= SURVIVE_REPLICAS; n++) {
        memcpy(q.entry.guest.b + 1, &n, sizeof n);
        q.name = q.entry.guest;
        send_invitation(core, &q);
        assert_int_equal(survive_find(core, &q.entry.guest, &v), n < SURVIVE_REPLICAS);
    }
    assert_non_null(strstr(refusal(core), "1024 protected guests"));
    survive_free(core);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_a_standby_that_stops_keeps_its_copy),
                                       cmocka_unit_test(test_a_full_standby_names_its_limit)};
    return sodium_init() < 0 || cmocka_run_group_tests(tests, NULL, NULL);
}
