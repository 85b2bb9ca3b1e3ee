/* A guest is saved and restored, with a restart of the daemon or a power cut at each step. */
#include <string.h>

#include "peer/base/err.h"
#include "peer/common/keeper/saved.h"
#include "tests/unit/unit.h"

#define STEPS 60 /* of 250 ms: more than any of these takes */

enum domain { NO_DOMAIN, RUNS, SUSPENDED, PAUSED };
enum upset { RESTART, POWER_CUT, FULL_STORE, AGENT_DIES, UPSETS };

static const struct vi_id self = {{1}}, uuid = {{2}};

/* The host, with an agent that takes two steps for an operation, and outlives the daemon. */
static struct {
    struct keeper *k;
    vi_time now;
    struct vi_id boot;
    uint8_t row[GUEST_ROW_MAX];
    size_t row_len;
    bool store_is_full;

    enum domain domain;
    bool has_file;
    enum keeper_op op;
    unsigned op_steps; /* that are left */
    bool daemon_waits;
    int save_err, restore_err;
    unsigned boots, restores, shutdowns;
} w;

static int store(void *arg, enum guest_row row, const struct vi_id *key, const uint8_t *data,
                 size_t len)
{
    (void)arg, (void)row, (void)key;
    if (w.store_is_full)
        return VI_EIO;

    memcpy(w.row, data, w.row_len = len);
    return 0;
}

static void view(void *arg, const struct vi_id *guest, struct guest_view *out)
{
    (void)arg, (void)guest;
    *out = (struct guest_view){.now = w.now,
                               .known = true,
                               .here = w.domain != NO_DOMAIN,
                               .running = w.domain == RUNS,
                               .paused = w.domain == PAUSED,
                               .suspended = w.domain == SUSPENDED};
}

static void facts(void *arg, const struct guest_record *g, struct run_facts *out)
{
    (void)arg, (void)g;
    out->leased = out->network = true;
}

static enum run_elsewhere nowhere(void *arg, const struct guest_record *g, struct guest_found *out)
{
    (void)arg, (void)g, (void)out;
    return ELSEWHERE_NO;
}

static bool restarts(void *arg)
{
    (void)arg;
    return true;
}

static bool env_gone(void *arg, const struct vi_id *env)
{
    (void)arg, (void)env;
    return false;
}

static struct kept_guest *guest(void)
{
    return keeper_find(w.k, &uuid);
}

static void restart(void)
{
    const struct keeper_hooks hooks = {.save = store,
                                       .view = view,
                                       .facts = facts,
                                       .elsewhere = nowhere,
                                       .restarts = restarts,
                                       .env_gone = env_gone};

    keeper_free(w.k);
    w.k = keeper_new(&self, &hooks);
    w.daemon_waits = false;
    if (w.row_len)
        assert_int_equal(keeper_load(w.k, ROW_GUEST, &uuid, w.row, w.row_len), 0);
    keeper_booted(w.k, &w.boot);
}

static void cut_power(void)
{
    w.boot.b[0]++;
    w.domain = NO_DOMAIN;
    w.op_steps = 0;
    restart();
}

/* The next agent finishes or undoes a save, and leaves a paused domain alone. */
static void kill_agent(void)
{
    if (w.domain == SUSPENDED)
        w.domain = w.has_file ? NO_DOMAIN : RUNS;
    if (w.op_steps && w.daemon_waits)
        keeper_done(w.k, w.now, &uuid, w.op, VI_ECANCELED, "");
    w.op_steps = 0;
}

static int save_step(bool is_last)
{
    w.has_file = !w.save_err && w.op_steps < 2;
    w.domain = !is_last ? SUSPENDED : w.save_err ? RUNS : NO_DOMAIN;
    return w.save_err;
}

static int restore_step(bool is_last)
{
    int err = w.has_file ? w.restore_err : VI_ENOTFOUND;

    w.domain = err ? NO_DOMAIN : PAUSED;
    if (is_last && !err) {
        w.has_file = false;
        w.restores++;
    }
    return err;
}

static int at_once(enum keeper_op op)
{
    if (w.op_steps)
        return VI_EAGAIN;
    if (op == KEEPER_OP_FIND_SAVED)
        return w.has_file ? 0 : VI_ENOTFOUND;

    /* Neither may a guest boot beside its file, nor run before all of it is read. */
    assert_false((op == KEEPER_OP_CREATE || op == KEEPER_OP_RUN) && w.has_file);
    w.boots += op == KEEPER_OP_CREATE;
    w.shutdowns += op == KEEPER_OP_SHUTDOWN;
    w.domain = op == KEEPER_OP_CREATE ? PAUSED : op == KEEPER_OP_RUN ? RUNS : NO_DOMAIN;
    return 0;
}

static void step(void)
{
    const struct keeper_effect *fx;

    w.now += 250 * VI_MSEC;
    if (w.op_steps) {
        bool is_last = --w.op_steps == 0;
        int err = w.op == KEEPER_OP_SAVE ? save_step(is_last) : restore_step(is_last);

        if (is_last && w.daemon_waits)
            keeper_done(w.k, w.now, &uuid, w.op, err, err ? "no space" : "");
        return;
    }
    keeper_tick(w.k, w.now, w.now);
    while ((fx = keeper_effect(w.k))) {
        if (fx->kind != KEEPER_FX_OPERATE)
            continue;
        if (fx->op != KEEPER_OP_SAVE && fx->op != KEEPER_OP_RESTORE) {
            keeper_done(w.k, w.now, &uuid, fx->op, at_once(fx->op), "");
            continue;
        }
        w.op = fx->op;
        w.op_steps = 3;
        w.daemon_waits = true;
    }
}

/* A daemon that has just started looks at its guests while the agent still works. */
static void step_after_restart(void)
{
    const struct keeper_effect *fx;

    keeper_tick(w.k, w.now, w.now);
    while (w.op_steps && (fx = keeper_effect(w.k)))
        if (fx->kind == KEEPER_FX_OPERATE)
            keeper_done(w.k, w.now, &uuid, fx->op, at_once(fx->op), "");
}

static void steps(unsigned n)
{
    while (n--)
        step();
}

static void steps_with(enum upset what, unsigned at)
{
    steps(at);
    w.store_is_full = what == FULL_STORE;
    if (what == POWER_CUT)
        cut_power();
    if (what == AGENT_DIES)
        kill_agent();
    if (what == RESTART) {
        restart();
        step_after_restart();
    }
    steps(STEPS);
    w.store_is_full = false;
    steps(STEPS);
}

static void begin(enum guest_origin origin)
{
    const struct hv_description d = {.uuid = uuid,
                                     .name = "job-1",
                                     .vcpus = 1,
                                     .target_kb = 65536,
                                     .max_kb = 65536,
                                     .weight = HV_WEIGHT,
                                     .n_vifs = 1,
                                     .vifs = {{.mac = {2}, .environment = {{3}}}}};
    struct guest_record r = {.uuid = uuid, .origin = origin};

    keeper_free(w.k);
    memset(&w, 0, sizeof w);
    w.boot.b[0] = 1;
    w.domain = RUNS;
    restart();
    assert_int_equal(guest_describe(&r, &d), 0);
    assert_int_equal(keeper_arrived(w.k, 1, &r, true), 0);
}

static void save(enum guest_saver by)
{
    assert_int_equal(keeper_save(w.k, w.now, guest(), by, 65536), 0);
}

static void begin_saved(enum guest_origin origin, enum guest_saver by)
{
    begin(origin);
    save(by);
    steps(STEPS);
}

static void start(void)
{
    if (guest()->is.origin == ORIGIN_MADE)
        keeper_want(w.k, guest(), WANT_RUN);
    else
        assert_int_equal(keeper_order_start(w.k, guest()), 0);
}

static void assert_saved(void)
{
    const struct guest_status s = guest_status(w.k, &uuid);

    assert_true(w.has_file && w.domain == NO_DOMAIN && guest_is_saved(&guest()->is));
    assert_true(guest_stays_off(&s) && s.reason == REASON_SAVED);
}

static void assert_runs(unsigned restores, unsigned boots)
{
    assert_int_equal(guest_status(w.k, &uuid).state, STATUS_RUNNING);
    assert_int_equal(guest()->is.saved.phase, SAVE_NONE);
    assert_int_equal(w.restores, restores);
    assert_int_equal(w.boots, boots);
}

static void a_save_is_finished_or_the_guest_boots(void **state)
{
    (void)state;
    for (enum guest_origin origin = ORIGIN_MADE; origin <= ORIGIN_MIGRATED; origin++)
        for (enum upset what = 0; what < UPSETS; what++)
            for (unsigned at = 0; at < 8; at++) {
                bool has_file = at >= 3;

                begin(origin);
                save(SAVER_COMMAND);
                steps_with(what, at);
                cut_power();
                steps(STEPS);
                if (what == POWER_CUT && !has_file)
                    assert_runs(0, 2);
                else if (what == AGENT_DIES && at && !has_file)
                    assert_runs(0, 1);
                else
                    assert_saved();
            }
}

static void a_guest_is_restored_once(void **state)
{
    (void)state;
    for (enum guest_origin origin = ORIGIN_MADE; origin <= ORIGIN_MIGRATED; origin++)
        for (enum upset what = 0; what < UPSETS; what++)
            for (unsigned at = 0; at < 10; at++) {
                begin_saved(origin, SAVER_COMMAND);
                start();
                steps_with(what, at);
                assert_runs(1, what == POWER_CUT && at > 3);
            }
}

static void only_the_queue_restores_what_it_has_saved(void **state)
{
    (void)state;
    begin_saved(ORIGIN_MADE, SAVER_QUEUE);
    start();
    steps_with(POWER_CUT, STEPS);
    assert_saved();
    assert_int_equal(guest()->is.want, WANT_RUN);

    assert_int_equal(keeper_restore(w.k, guest()), 0);
    steps_with(RESTART, 0);
    assert_runs(1, 0);
}

static void the_queue_may_change_its_mind_at_any_step(void **state)
{
    (void)state;
    for (unsigned at = 0; at < 8; at++) {
        begin(ORIGIN_MADE);
        save(SAVER_QUEUE);
        steps(at);
        assert_int_equal(keeper_restore(w.k, guest()), 0);
        steps(STEPS);
        assert_runs(1, 0);
    }
}

static void a_stop_takes_a_guest_from_the_queue(void **state)
{
    (void)state;
    begin_saved(ORIGIN_MADE, SAVER_QUEUE);
    keeper_want(w.k, guest(), WANT_STOP);
    assert_int_equal(keeper_restore(w.k, guest()), 0);
    steps(STEPS);
    assert_saved();

    start();
    steps(STEPS);
    assert_runs(1, 0);
}

static void a_stop_during_the_restore_cuts_no_power(void **state)
{
    (void)state;
    for (unsigned at = 0; at < 8; at++) {
        begin_saved(ORIGIN_MADE, SAVER_COMMAND);
        start();
        steps(at);
        keeper_want(w.k, guest(), WANT_STOP);
        steps(STEPS);
        assert_int_equal(w.domain, NO_DOMAIN);
        assert_int_equal(w.has_file + w.shutdowns, 1);
    }
}

static void a_shutdown_saves_until_the_next_start_of_the_daemon(void **state)
{
    (void)state;
    for (enum guest_origin origin = ORIGIN_MADE; origin <= ORIGIN_MIGRATED; origin++)
        for (enum upset what = RESTART; what <= POWER_CUT; what++) {
            begin_saved(origin, SAVER_SHUTDOWN);
            assert_saved();
            steps_with(what, 0);
            assert_runs(1, 0);
        }
}

static void after_a_failed_save_the_guest_runs_on(void **state)
{
    (void)state;
    begin(ORIGIN_MADE);
    w.save_err = VI_EFULL;
    save(SAVER_COMMAND);
    steps(STEPS);

    assert_runs(0, 0);
    assert_int_equal(guest()->is.want, WANT_RUN);
    assert_string_equal(guest()->save.failure, "no space");
}

static void a_refused_file_keeps_the_guest_off_until_it_is_discarded(void **state)
{
    static const struct {
        int err;
        const char *why;
    } faults[] = {
        {VI_EPROTO, "damaged"}, {VI_EEXPIRED, "disks have changed"}, {VI_ENOTFOUND, "gone"}};

    (void)state;
    for (unsigned i = 0; i < 3; i++) {
        begin_saved(ORIGIN_MADE, SAVER_SHUTDOWN);
        w.restore_err = faults[i].err;
        steps_with(POWER_CUT, 0);
        steps_with(POWER_CUT, 0);
        assert_saved();
        assert_non_null(strstr(guest()->why, faults[i].why));

        keeper_want(w.k, guest(), WANT_KILL);
        restart();
        assert_false(guest_is_saved(&guest()->is));
        w.has_file = false;
        start();
        steps(STEPS);
        assert_runs(0, 1);
    }
}

static void a_restore_waits_for_memory(void **state)
{
    (void)state;
    begin_saved(ORIGIN_MADE, SAVER_COMMAND);
    w.restore_err = VI_EFULL;
    start();
    steps(STEPS);
    assert_int_equal(guest_status(w.k, &uuid).state, STATUS_STARTING);

    w.restore_err = 0;
    steps(STEPS);
    assert_runs(1, 0);
}

static void a_start_by_xl_ends_the_saved_state(void **state)
{
    (void)state;
    begin_saved(ORIGIN_MIGRATED, SAVER_COMMAND);
    w.domain = RUNS;
    steps(STEPS);
    assert_runs(0, 0);
}

static int end(void **state)
{
    (void)state;
    keeper_free(w.k);
    return 0;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_save_is_finished_or_the_guest_boots),
        cmocka_unit_test(a_guest_is_restored_once),
        cmocka_unit_test(only_the_queue_restores_what_it_has_saved),
        cmocka_unit_test(the_queue_may_change_its_mind_at_any_step),
        cmocka_unit_test(a_stop_takes_a_guest_from_the_queue),
        cmocka_unit_test(a_stop_during_the_restore_cuts_no_power),
        cmocka_unit_test(a_shutdown_saves_until_the_next_start_of_the_daemon),
        cmocka_unit_test(after_a_failed_save_the_guest_runs_on),
        cmocka_unit_test(a_refused_file_keeps_the_guest_off_until_it_is_discarded),
        cmocka_unit_test(a_restore_waits_for_memory),
        cmocka_unit_test(a_start_by_xl_ends_the_saved_state),
    };
    return cmocka_run_group_tests(tests, NULL, end);
}
