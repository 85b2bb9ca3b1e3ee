/* What `violin usage` says, held against what the hypervisors have really given to the guests,
 * while these migrate, daemons are killed, and a host loses power. */
#include <math.h>
#include <stdio.h>

#include "peer/base/fields.h"
#include "tests/sim/engine/tools.h"
#include "tests/sim/machines/week.h"

#define STEP   (250 * VI_MSEC)
#define ROUNDS 20

struct truth {
    double cpu_hours, memory_gib_hours;
    unsigned migrations;
    const struct machine *on[WEEK_GUESTS];
};

static void measure(struct week *w, struct machine *m, struct truth *t)
{
    sim_model_advance(m->guests, world_now(w->all->w));
    for (unsigned i = 0; i < WEEK_GUESTS; i++) {
        const struct sim_guest *g = machine_guest(m, &w->guest[i].is.uuid);
        if (!g || g->state != HV_RUNNING)
            continue;

        t->cpu_hours += g->granted / 100 * STEP / VI_HOUR;
        t->memory_gib_hours += (double)g->current_kb / (1 << 20) * STEP / VI_HOUR;
        t->migrations += t->on[i] && t->on[i] != m;
        t->on[i] = m;
    }
}

static void pass(struct week *w, vi_time span, struct truth *t)
{
    for (; span > 0; span -= STEP) {
        world_run(w->all->w, world_now(w->all->w) + STEP);
        for (struct machine *m = w->all->m; m < w->all->m + w->hosts; m++)
            if (m->powered)
                measure(w, m, t);
    }
}

static void migrate(struct week *w, unsigned guest, const struct truth *t)
{
    struct machine *from = &w->all->m[t->on[guest]->n];
    struct sim_guest *g = machine_guest(from, &w->guest[guest].is.uuid);

    if (g)
        g->cfg.load.cpu = 5 + vi_rng_below(&w->rng, 60);
    rpc_answer_free(&w->migrating);
    machine_command(from, &w->migrating, "migrate", "guest", w->guest[guest].is.name, "host",
                    w->all->m[(from->n + 1) % w->hosts].name, NULL);
}

static void compare(struct week *w, struct vi_reader row, const char *key, double truth)
{
    double off = 100 * (vi_field_number(row, key) / truth - 1);

    printf("usage: %s %.4f, off by %+.2f %%\n", key, truth, off);
    if (!(fabs(off) < 1))
        week_fail(w, "%s is off by %.2f %%", key, off);
}

static void judge(struct week *w, const struct truth *t)
{
    struct vi_reader r;

    rpc_answer_free(&w->migrating);
    machine_command(&w->all->m[0], &w->migrating, "usage", NULL);
    pass(w, 10 * VI_SEC, &(struct truth){0});
    vi_reader_init(&r, w->migrating.result, w->migrating.len);

    struct vi_items rows = vi_field_items(r, "usage");
    if (!vi_items_next(&rows) || rows.left || vi_field_items(r, "missing").left)
        week_fail(w, "the report isn't one row of all hosts: %s", w->migrating.text);
    if (t->migrations < ROUNDS / 2)
        week_fail(w, "only %u guests have migrated", t->migrations);
    compare(w, rows.item, "cpu_hours", t->cpu_hours);
    compare(w, rows.item, "memory_gib_hours", t->memory_gib_hours);
}

void week_play_usage(struct week *w)
{
    struct truth t = {0};

    for (unsigned round = 0; round < ROUNDS; round++) {
        struct machine *m = week_any(w, true);

        pass(w, week_between(w, VI_MIN, 2 * VI_MIN), &t);
        migrate(w, round % WEEK_GUESTS, &t);
        pass(w, week_between(w, VI_SEC, 30 * VI_SEC), &t);
        (round == ROUNDS / 2 ? machine_power_off : machine_kill)(m);
        pass(w, week_between(w, VI_SEC, 2 * VI_MIN), &t);
        (round == ROUNDS / 2 ? machine_power_on : machine_start)(m);
    }
    pass(w, 2 * VI_MIN, &t);
    judge(w, &t);
}
