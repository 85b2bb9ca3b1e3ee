/* What `violin usage` says, held against what the hypervisors have really given to the guests,
 * while these migrate, daemons are killed, and a host loses power. */
#include <jansson.h>
#include <math.h>
#include <stdio.h>

#include "tests/sim/engine/tools.h"
#include "tests/sim/weeks/week.h"

#define STEP   (250 * VI_MSEC)
#define ROUNDS 20

struct truth {
    double cpu_hours, memory_gib_hours;
    unsigned migrations;
    const struct machine *on[WEEK_GUESTS];
};

static void measure(const struct week *w, const struct machine *m, struct truth *t)
{
    for (unsigned i = 0; i < WEEK_GUESTS; i++) {
        const struct sim_guest *g = machine_guest(m, &w->guest[i].uuid);
        if (!g || g->state != HV_RUNNING)
            continue;

        t->cpu_hours += g->granted / 100 * STEP / VI_HOUR;
        t->memory_gib_hours += (double)g->current_kb / (1 << 20) * STEP / VI_HOUR;
        t->migrations += t->on[i] && t->on[i] != m;
        t->on[i] = m;
    }
}

/* A task of its own, so that it also measures while the operator waits for a command. */
static void *measure_all(void *truth)
{
    for (;; task_sleep(STEP))
        for (const struct machine *m = machines; m < machines + MACHINES; m++)
            measure(&the_week, m, truth);
    return NULL;
}

static void migrate(struct week *w, unsigned guest, const struct truth *t)
{
    struct machine *from = &machines[t->on[guest]->n];
    const struct week_guest *g = &w->guest[guest];

    (void)machine_xl(from, "load %s cpu=%u", g->name, 5 + vi_rng_below(&w->rng, 60));
    week_migrate(from, g, &machines[(from->n + 1) % w->hosts]);
}

static void compare(struct week *w, const json_t *row, const char *key, double truth)
{
    double off = 100 * (json_number_value(json_object_get(row, key)) / truth - 1);

    printf("usage: %s %.4f, off by %+.2f %%\n", key, truth, off);
    if (!(fabs(off) < 1))
        week_fail(w, "%s is off by %.2f %%", key, off);
}

static void judge(struct week *w, const struct truth *t)
{
    char said[MACHINE_OUTPUT];
    bool is_whole = machine_violin(&machines[0], said, "usage --json");
    json_t *report = json_loads(said, 0, NULL), *rows = json_object_get(report, "usage");

    if (!is_whole || json_array_size(rows) != 1 ||
        json_array_size(json_object_get(report, "missing")))
        week_fail(w, "the report isn't one row of all hosts: %s", said);
    if (t->migrations < ROUNDS / 2)
        week_fail(w, "only %u guests have migrated", t->migrations);
    compare(w, json_array_get(rows, 0), "cpu_hours", t->cpu_hours);
    compare(w, json_array_get(rows, 0), "memory_gib_hours", t->memory_gib_hours);
    json_decref(report);
}

void week_play_usage(struct week *w)
{
    struct truth t = {0};
    struct task *meter = task_begin(&lab.self, measure_all, &t);

    for (unsigned round = 0; round < ROUNDS; round++) {
        struct machine *m = week_any(w, true);

        task_sleep(week_between(w, VI_MIN, 2 * VI_MIN));
        migrate(w, round % WEEK_GUESTS, &t);
        task_sleep(week_between(w, VI_SEC, 30 * VI_SEC));
        if (round == ROUNDS / 2)
            machine_power_off(m);
        else
            host_kill_daemon(m->host);
        task_sleep(week_between(w, VI_SEC, 2 * VI_MIN));
        machine_start(m);
    }
    task_sleep(2 * VI_MIN);
    task_kill(meter);
    judge(w, &t);
}
