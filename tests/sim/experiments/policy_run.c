/* Playing a scenario. See policy_run.h. */
#include "tests/sim/experiments/policy_run.h"

#include <math.h>
#include <stdlib.h>

#include "tests/sim/peers/violin.h"

const char *const pw_system_names[PW_SYSTEMS] = {
    "static",        "reference",           "violin-20s",    "violin-modelled",    "planner",
    "violin-turns",  "queue-shortest",      "queue-area",    "queue-packed",       "queue-greedy",
    "queue-suspend", "queue-suspend-tiers", "queue-requeue", "queue-requeue-tiers"};

static bool say;

void policy_run_aloud(bool aloud)
{
    say = aloud;
}

static void play_static(struct pw_world *w)
{
    while (w->now < w->s->length && !pw_over(w))
        pw_advance(w, sooner(pw_next(w), w->s->length));
}

static void play_violin(struct pw_run *r)
{
    struct violin_config c;
    struct violin *v;

    violin_config_init(&c, r->seed);
    c.stall = r->system == PW_VIOLIN_20S ? PW_STALL : 0;
    c.turns = r->system == PW_TURNS;
    c.say = say;
    v = violin_new(&c, r->w);
    violin_play(v);
    r->hash = violin_hash(v);
    violin_free(v);
}

struct pw_run *policy_run(const struct pw_scenario *s, enum pw_system system, uint64_t seed)
{
    struct pw_run *r = zeroed(1, sizeof *r);
    bool places =
        system >= PW_TURNS || (s->systems_place && system != PW_STATIC && system != PW_REFERENCE);

    r->system = system;
    r->seed = seed;
    r->w = (places ? pw_new_empty : pw_new)(s, system == PW_STATIC);
    if (system == PW_STATIC)
        play_static(r->w);
    else if (system == PW_REFERENCE)
        policy_reference_play(r->w);
    else if (system == PW_PLANNER)
        policy_planner_play(r->w);
    else if (system >= PW_QUEUE_SHORTEST)
        policy_queue_play(r->w, system);
    else
        play_violin(r);
    for (unsigned e = 0; e < s->n_envs; e++)
        pw_settle_env(r->w, e);
    return r;
}

void policy_run_free(struct pw_run *r)
{
    if (!r)
        return;
    pw_free(r->w);
    free(r);
}

unsigned pw_moves(const struct pw_world *w)
{
    unsigned n = 0;

    for (unsigned e = 0; e < w->s->n_envs; e++)
        n += w->env[e].moves;
    return n;
}

double pw_average_s(const struct pw_world *w)
{
    double sum = 0;
    unsigned n = 0;

    for (unsigned e = 0; e < w->s->n_envs; e++)
        if (w->env[e].state == PW_ENDED) {
            sum += pw_execution_s(w, e);
            n++;
        }
    return n ? sum / n : 0;
}

double pw_overall_s(const struct pw_world *w)
{
    vi_time first = VI_NEVER, last = 0;

    for (unsigned e = 0; e < w->s->n_envs; e++) {
        if (w->s->env[e].start < first)
            first = w->s->env[e].start;
        if (w->env[e].state == PW_ENDED && w->env[e].ended > last)
            last = w->env[e].ended;
    }
    return last > first ? (double)(last - first) / 1e6 : 0;
}
