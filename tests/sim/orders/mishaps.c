/* What happens to the hosts and the network meanwhile. Each mishap ends. See orders.h. */
#include "tests/sim/orders/orders.h"

#define BAD_LOSS 0.25

enum kind { KILL, POWER_CUT, STALL, CUT, CUT_ONE_WAY, LOSS, KINDS };

static const struct {
    const char *words;
    unsigned longest_s;
} kinds[KINDS] = {[KILL] = {"has no daemon", 5},
                  [POWER_CUT] = {"has no power", 40},
                  [STALL] = {"stalls", 5},
                  [CUT] = {"is cut off", 40},
                  [CUT_ONE_WAY] = {"doesn't hear one other host", 3},
                  [LOSS] = {"loses a quarter of its datagrams", 20}};

struct mishap {
    struct lab *lab;
    enum kind kind;
    struct machine *m;
    unsigned other; /* CUT_ONE_WAY */
};

/* Two cuts may have a link in common, which is mended with the first of them. */
static void cut(const struct machine *m, bool on)
{
    for (unsigned i = 0; i < m->all->n; i++)
        m->all->cut[m->n][i] = m->all->cut[i][m->n] = on;
}

static void strike(void *mishap)
{
    const struct mishap *x = mishap;
    struct machines *all = x->m->all;

    switch (x->kind) {
    case KILL: machine_kill(x->m); break;
    case POWER_CUT: machine_power_off(x->m); break;
    case STALL: world_pause(all->w, x->m->n); break;
    case CUT: cut(x->m, true); break;
    case CUT_ONE_WAY: all->cut[x->other][x->m->n] = true; break;
    case LOSS: world_node_loss(all->w, x->m->n, BAD_LOSS, BAD_LOSS); break;
    case KINDS: break;
    }
}

static void heal(void *mishap)
{
    const struct mishap *x = mishap;
    struct machines *all = x->m->all;

    switch (x->kind) {
    case KILL: machine_start(x->m); break;
    case POWER_CUT: machine_power_on(x->m); break;
    case STALL: world_resume(all->w, x->m->n); break;
    case CUT: cut(x->m, false); break;
    case CUT_ONE_WAY: all->cut[x->other][x->m->n] = false; break;
    case LOSS: world_node_loss(all->w, x->m->n, 0, 0); break;
    case KINDS: break;
    }
    x->lab->mishaps--;
    x->lab->is_struck[x->m->n] = false;
}

static unsigned roll(struct lab *lab, unsigned sides)
{
    return (unsigned)vi_rng_below(&lab->dice, sides);
}

/* The engine carries it out, since a task can't end a daemon's coroutine. */
static vi_time cause_one(struct lab *lab)
{
    struct mishap x = {.lab = lab};

    x.kind = roll(lab, KINDS);
    x.m = &lab->all->m[roll(lab, lab->all->n)];
    x.other = roll(lab, lab->all->n);
    vi_time span = (1 + roll(lab, 1000 * kinds[x.kind].longest_s)) * VI_MSEC;
    if (lab->is_struck[x.m->n])
        return 0;

    lab_say(lab, "%s %s for %.1f s", x.m->name, kinds[x.kind].words, in_seconds(span));
    lab->mishaps++;
    lab->is_struck[x.m->n] = true;
    lab->troubled_at = lab_now(lab);
    world_after(lab->all->w, 0, strike, &x, sizeof x);
    world_after(lab->all->w, span, heal, &x, sizeof x);
    return span;
}

void mishaps_cause(void *arg)
{
    struct lab *lab = arg;

    for (vi_time span = 0;; span = cause_one(lab)) {
        task_sleep(span + (10 + roll(lab, 60)) * VI_SEC);
        if (lab->commands >= lab->quota)
            return;
    }
}
