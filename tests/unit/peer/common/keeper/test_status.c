/* A guest's status, and the steps of a failover as the status shows them. */
#include <stdio.h>
#include <string.h>

#include "peer/base/array.h"
#include "peer/base/err.h"
#include "peer/common/keeper/internal.h"
#include "tests/unit/unit.h"

static struct keeper k;
static struct kept_guest *const g = &k.guest[0];
static struct guest_view seen;
static char text[128];

static void view(void *arg, const struct vi_id *guest, struct guest_view *out)
{
    (void)arg, (void)guest;
    *out = seen;
}

static void keep(enum guest_want want)
{
    k.hooks.view = view;
    k.booted = true;
    k.places = 1;
    *g = (struct kept_guest){.used = true, .is = {.origin = ORIGIN_MADE, .want = want, .len = 1}};
    id_index_put(&k.by_uuid, 0, &g->is.uuid);
}

/* State and reason, then `state` of guest.show, guests and locate. */
static const char *words(void)
{
    struct guest_status s = guest_status(&k, &g->is.uuid);
    snprintf(text, sizeof text, "%s %s: %s %s %s", guest_state_name(s.state),
             guest_reason_name(s.reason), guest_state_as(&s, AS_GUEST_SHOW),
             guest_state_as(&s, AS_GUESTS), guest_state_as(&s, AS_LOCATE));
    return text;
}

static void test_states(void **state)
{
    static const struct {
        enum guest_want want;
        struct guest_view view;
        const char *words;
    } cases[] = {
        {WANT_NOTHING, {.here = true, .running = true}, "running none: running running running"},
        {WANT_NOTHING, {.standby = true}, "absent standby: off off off"},
        {WANT_NOTHING,
         {.here = true, .paused = true, .incoming = true},
         "arriving none: paused incoming arriving"},
        {WANT_RUN,
         {.here = true, .running = true, .migrating = true},
         "migrating none: running running migrating"},
        {WANT_RUN,
         {.here = true, .suspended = true, .migrating = true, .undecided = true},
         "migrating undecided: suspended suspended migrating"},
        {WANT_RUN,
         {.here = true, .suspended = true},
         "migrating none: suspended suspended suspended"},
        {WANT_RUN,
         {.here = true, .suspended = true, .known = true},
         "paused none: suspended suspended suspended"},
        {WANT_RUN,
         {.here = true, .paused = true, .fenced = true},
         "paused no-quorum: paused paused paused"},
        {WANT_RUN,
         {.here = true, .paused = true, .duplicate = true},
         "paused duplicate: paused paused paused"},
        {WANT_RUN, {.here = true, .reboots = true}, "rebooting none: shutdown shutdown shutdown"},
        {WANT_RUN, {.now = VI_SEC}, "off just-ended: starting starting starting"},
        {WANT_RUN, {.now = VI_MIN}, "off none: off off off"},
        {WANT_STOP, {.here = true, .running = true}, "stopping none: running running running"},
        {WANT_STOP, {.migrating = true}, "migrating none: off off off"},
        {WANT_STOP, {.unreachable = true}, "unknown no-hypervisor: off off off"},
        {WANT_REMOVE, {0}, "removing none: off off off"}};
    (void)state;

    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        keep(cases[i].want);
        g->watch.missing = 1;
        seen = cases[i].view;
        assert_string_equal(words(), cases[i].words);
    }
    for (unsigned n = 0; n <= UINT8_MAX; n++)
        assert_true(guest_state_name(n) && guest_reason_name(n));
}

/* The operation that the keeper begins with this view, which ends with err; -1: none. */
static int step(struct guest_view v, int err)
{
    seen = v;
    keeper_tick(&k, VI_SEC, VI_SEC);
    const struct keeper_effect *fx = keeper_effect(&k);
    if (!fx)
        return -1;

    keeper_done(&k, VI_SEC, &fx->guest, fx->op, err, "no memory");
    return (int)fx->op;
}

static const struct guest_view empty = {.known = true},
                               paused = {.known = true, .here = true, .paused = true};

static void test_failover_runs_only_its_own_domain(void **state)
{
    (void)state;
    keep(WANT_RUN);
    keeper_fail_over(&k, g);
    assert_int_equal(step((struct guest_view){.known = false}, 0), -1);
    assert_int_equal(step(paused, 0), KEEPER_OP_DESTROY);
    assert_int_equal(step(empty, 0), KEEPER_OP_CREATE);
    assert_int_equal(step(paused, 0), KEEPER_OP_RUN);
    assert_int_equal(g->failover, FAILOVER_DONE);
    assert_string_equal(words(), "starting failover: paused paused paused");
}

static void test_failover_fails(void **state)
{
    const struct guest_view after_building[] = {
        {.known = true, .here = true, .paused = true, .fenced = true},
        {.unreachable = true},
        {.age = VI_HOUR},
        empty};
    (void)state;
    keep(WANT_RUN);
    for (size_t i = 0; i < ARRAY_SIZE(after_building); i++) {
        keeper_fail_over(&k, g);
        assert_int_equal(step(empty, 0), KEEPER_OP_CREATE);
        assert_int_equal(step(after_building[i], 0), -1);
        assert_int_equal(g->failover, FAILOVER_FAILED);
    }

    keeper_fail_over(&k, g);
    assert_int_equal(step(empty, VI_ENOMEM), KEEPER_OP_CREATE);
    assert_int_equal(g->failover, FAILOVER_FAILED);
    assert_string_equal(g->why, "no memory");
}

static void test_stop_between_creation_and_start(void **state)
{
    (void)state;
    keep(WANT_STOP);
    assert_int_equal(step(paused, 0), -1); /* an operator has paused it */

    g->cleared = true;
    assert_int_equal(step(paused, 0), KEEPER_OP_DESTROY);
}

static void test_a_slow_start_says_for_whom_it_waits(void **state)
{
    (void)state;
    keep(WANT_RUN);
    g->starting = g->busy = true;
    g->busy_since = VI_SEC;
    seen = empty;

    keeper_tick(&k, 2 * VI_SEC, VI_SEC);
    assert_string_equal(g->why, "");
    keeper_tick(&k, VI_MIN, VI_SEC);
    assert_non_null(strstr(g->why, "the root process"));

    seen.awaits_memory = true;
    keeper_tick(&k, VI_MIN, VI_SEC);
    assert_non_null(strstr(g->why, "memory"));
    assert_int_equal(g->reason, REASON_NONE);
}

static int save(void *arg, enum guest_row row, const struct vi_id *key, const uint8_t *data,
                size_t len)
{
    (void)arg, (void)row, (void)key, (void)data, (void)len;
    return 0;
}

static void all_is_ready(void *arg, const struct guest_record *is, struct run_facts *out)
{
    (void)arg, (void)is;
    out->owned = out->leased = out->network = true;
}

static enum run_elsewhere nowhere(void *arg, const struct guest_record *is, struct guest_found *out)
{
    (void)arg, (void)is, (void)out;
    return ELSEWHERE_NO;
}

static enum run_writers silent(void *arg, const struct guest_record *is, char *why, size_t cap)
{
    (void)arg, (void)is;
    snprintf(why, cap, "host2 doesn't answer");
    return WRITERS_SILENT;
}

static bool is_not_gone(void *arg, const struct vi_id *env)
{
    (void)arg, (void)env;
    return false;
}

static void test_a_node_stays_off_without_its_yes(void **state)
{
    const struct hv_description node = {.uuid = {{1}},
                                        .name = "db",
                                        .vcpus = 1,
                                        .target_kb = 65536,
                                        .max_kb = 65536,
                                        .weight = HV_WEIGHT,
                                        .vifs = {{.environment = {{9}}}}};
    (void)state;
    k.hooks = (struct keeper_hooks){.save = save,
                                    .facts = all_is_ready,
                                    .elsewhere = nowhere,
                                    .writers = silent,
                                    .env_gone = is_not_gone};
    keep(WANT_STOP);
    g->is.uuid = node.uuid;
    id_index_put(&k.by_uuid, 0, &node.uuid);
    assert_int_equal(guest_describe(&g->is, &node), 0);
    seen = empty;

    keeper_want(&k, g, WANT_RUN);
    assert_int_equal(step(empty, 0), -1);
    assert_int_equal(g->reason, REASON_HOST_SILENT);
    assert_int_equal(g->is.want, WANT_STOP);

    keeper_want(&k, g, WANT_RUN);
    keeper_vouch(g);
    assert_int_equal(step(empty, 0), KEEPER_OP_CREATE);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_states),
                                       cmocka_unit_test(test_failover_runs_only_its_own_domain),
                                       cmocka_unit_test(test_stop_between_creation_and_start),
                                       cmocka_unit_test(test_a_slow_start_says_for_whom_it_waits),
                                       cmocka_unit_test(test_failover_fails),
                                       cmocka_unit_test(test_a_node_stays_off_without_its_yes)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
