/* Plays the same day of a host twice, in mode observe and in mode auto. Its guests are steady,
 * bursty or read files, and don't lend. Other guests start there, or fail over from a dead host.
 *
 * Each job that survives and each failover that succeeds in mode observe must do so in mode auto.
 * So must each start, unless programs are using the memory.
 *
 * SEEDS=12, SEED=1 (the first), HOURS=2. */
#include <stdlib.h>

#include "peer/base/amount.h"
#include "tests/sim/balance/linux_host.h"
#include "tests/sim/engine/seeds.h"
#include "tests/sim/engine/tools.h"

#define GUESTS    4
#define PROTECTED 3 /* the first two are of one host */
/* A day is made of acts. In each, a guest may run one job, and one other guest comes for a while.
 */
#define ACT_S    480
#define ASKS_S   15  /* reports and evaluations take a period each */
#define WAITS_S  120 /* for promised memory, as in the daemon */
#define EARLYOOM 0.9

enum habit { STEADY, BURSTY, READS, HABITS };
enum trial { JOB, START, FAILOVER, TRIALS };

struct job {
    unsigned from_s, until_s;
    uint64_t kb, kb_s; /* 0: there is none */
};

struct act {
    struct job job[GUESTS];
    enum trial visit;
    unsigned visit_s;
    uint64_t visitor_kb;
};

struct outcome {
    bool killed[GUESTS];
    bool came;
    bool in_use; /* programs left too little for the visitor */
};

struct day {
    struct vi_rng rng;
    uint64_t free_mib; /* beside the configured sizes */
    struct resident {
        enum habit habit;
        uint64_t mib, used_mib;
        bool has_agent, has_earlyoom;
    } guest[GUESTS];
    struct policy_failover failovers[PROTECTED];
    unsigned n_failovers;
};

static struct linux_host observing, adapting;
static struct {
    unsigned observed, adapted, lost;
} count[TRIALS];
static unsigned excused;

/* ---- drawing ---- */

static unsigned between(struct day *d, unsigned least, unsigned most)
{
    return least + (unsigned)vi_rng_below(&d->rng, most - least + 1);
}

static void draw_day(struct day *d, unsigned seed)
{
    vi_rng_seed(&d->rng, seed);
    uint64_t unit_mib = 512U << between(d, 0, 4);

    for (unsigned i = 0; i < GUESTS; i++) {
        struct resident *r = &d->guest[i];
        r->habit = i <= BURSTY ? i : between(d, 0, HABITS - 1);
        r->mib = unit_mib * between(d, 1, 4);
        r->used_mib = r->mib * (r->habit == STEADY ? between(d, 78, 93) : between(d, 15, 50)) / 100;
        r->has_agent = between(d, 0, 3) > 0;
        r->has_earlyoom = r->habit != STEADY && between(d, 0, 1);
    }

    d->free_mib = unit_mib * between(d, 2, 5);
    d->n_failovers = seed % 4 ? PROTECTED : 0;
    for (unsigned i = 0; i < PROTECTED; i++)
        d->failovers[i] = (struct policy_failover){
            .host = ph_id('p', i / 2), .kb = d->free_mib * between(d, 10, 52) / 100 * PH_MIB};
}

static struct act draw_act(struct day *d)
{
    struct act a = {.visit = d->n_failovers && between(d, 0, 1) ? FAILOVER : START};

    for (unsigned i = 0; i < GUESTS; i++) {
        struct job *j = &a.job[i];
        if (d->guest[i].habit != BURSTY || !between(d, 0, 2))
            continue;
        j->from_s = between(d, 0, ACT_S / 2);
        j->until_s = between(d, j->from_s + 30, ACT_S - 1);
        j->kb = d->guest[i].mib * between(d, 60, between(d, 0, 1) ? 99 : 300) / 100 * PH_MIB;
        j->kb_s = vi_lesser(j->kb / between(d, 1, 100), 1000 * PH_MIB);
    }

    a.visit_s = between(d, 0, ACT_S - ASKS_S - WAITS_S);
    if (a.visit == START)
        a.visitor_kb = d->free_mib * between(d, 20, 105) / 100 * PH_MIB;
    else if (between(d, 0, 2))
        a.visitor_kb = d->failovers[0].kb + d->failovers[1].kb;
    else
        a.visitor_kb = d->failovers[2].kb;
    return a;
}

/* ---- playing ---- */

static void open_host(struct linux_host *h, const struct day *d, bool automatic)
{
    uint64_t mib = d->free_mib;

    for (unsigned i = 0; i < GUESTS; i++)
        mib += d->guest[i].mib;
    lh_open(h, mib);
    policy_set_automatic(h->ph.p, automatic);
    h->ph.s.failovers = d->failovers;
    h->ph.s.n_failovers = d->n_failovers;

    for (const struct resident *r = d->guest; r < d->guest + GUESTS; r++) {
        struct sim_guest *g = must_have(lh_guest(h, 0, r->mib, 4 * r->mib, r->used_mib));
        g->cfg.load.reporter = r->has_agent ? SIM_HAS_AGENT : SIM_REPORTS;
        if (r->habit == READS)
            g->cfg.load.reads_kb_s = g->cfg.load.working_set_kb = 2 * r->mib * PH_MIB;
    }
    lh_run(h, VI_MIN);
}

/* Programs that would leave less than a twentieth of the configured memory use borrowed memory, and
 * keep 15 % or 96 MiB available. What a job takes in the next second counts. */
static uint64_t borrowed_in_use_kb(struct linux_host *h)
{
    uint64_t kb = 0;

    for (unsigned i = 0; i < GUESTS; i++) {
        const struct sim_guest *g = sim_model_at(h->model, i);
        uint64_t used = (uint64_t)g->kernel.used_kb + g->kernel.watch.rise_kb;
        uint64_t keeps = vi_greater(used * 100 / 85, used + 96 * PH_MIB);
        if (used > g->cfg.memory_kb / 20 * 19)
            kb += vi_excess(vi_lesser(keeps, g->target_kb), g->cfg.memory_kb);
    }
    return kb;
}

/* As in the daemon, the policy is asked, the memory is promised, and the guest is made once that is
 * free. Returns whether it runs. */
static bool try_visit(struct linux_host *h, const struct act *a, unsigned since_s)
{
    struct policy_needs needs = {.kb = a->visitor_kb, .crowds = a->visit == FAILOVER};
    struct policy_snapshot *s = &h->ph.s;
    uint64_t mib = needs.kb / PH_MIB, taken = s->dom0_kb;
    char why[POLICY_REASON];

    if (!s->reserved_kb && since_s < ASKS_S &&
        !policy_can_take(h->ph.p, &needs, 0, 0, 0, why, sizeof why)) {
        s->reserved_kb = needs.kb;
        policy_hurry(h->ph.p, h->ph.now);
    }
    for (unsigned i = 0; i < GUESTS; i++) {
        const struct sim_guest *g = sim_model_at(h->model, i);
        taken += vi_greater(g->current_kb, g->target_kb);
    }
    if (!s->reserved_kb || taken + needs.kb > s->total_kb)
        return false;

    must_have(lh_guest(h, 0, mib, mib, mib / 2));
    s->reserved_kb = 0;
    return true;
}

/* Returns whether earlyoom has ended the job. */
static bool run_job(struct sim_guest *g, const struct resident *r, const struct job *j, unsigned s)
{
    bool is_early_kill = r->has_earlyoom && g->kernel.used_kb > EARLYOOM * (double)g->current_kb;

    if (j->kb && s == j->from_s) {
        g->cfg.load.used_kb = j->kb;
        g->cfg.load.rate_kb_s = j->kb_s;
    }
    if (is_early_kill || s == j->until_s)
        g->cfg.load.used_kb = r->used_mib * PH_MIB;
    return is_early_kill;
}

static struct outcome play_act(struct linux_host *h, const struct day *d, const struct act *a)
{
    struct outcome o = {0};
    uint64_t kills[GUESTS];

    for (unsigned i = 0; i < GUESTS; i++)
        kills[i] = sim_model_at(h->model, i)->kernel.kills;
    for (unsigned s = 0; s < ACT_S; s++, lh_run(h, VI_SEC)) {
        for (unsigned i = 0; i < GUESTS; i++) {
            struct sim_guest *g = sim_model_at(h->model, i);
            o.killed[i] |= run_job(g, &d->guest[i], &a->job[i], s) || g->kernel.kills > kills[i];
        }

        unsigned patience_s = h->ph.s.reserved_kb ? WAITS_S : ASKS_S;
        if (o.came || s < a->visit_s || s >= a->visit_s + patience_s)
            continue;
        o.in_use |= borrowed_in_use_kb(h) + a->visitor_kb > d->free_mib * PH_MIB;
        o.came = try_visit(h, a, s - a->visit_s);
    }

    h->ph.s.reserved_kb = 0;
    if (o.came)
        sim_model_destroy(h->model, sim_model_at(h->model, --h->ph.s.n_guests));
    return o;
}

/* ---- comparing ---- */

static void compare(char *failure, unsigned act, enum trial trial, bool observed, bool adapted)
{
    static const char *const names[TRIALS] = {"job", "start", "failover"};

    count[trial].observed += observed;
    count[trial].adapted += adapted;
    if (observed && !adapted) {
        count[trial].lost++;
        fail_once(failure, "a %s of act %u succeeds only in mode observe", names[trial], act);
    }
}

static uint64_t play(unsigned seed)
{
    char failure[FAILURE_TEXT] = "";
    struct day d;

    draw_day(&d, seed);
    open_host(&observing, &d, false);
    open_host(&adapting, &d, true);
    for (unsigned act = 0; act < setting("HOURS", 2) * 3600 / ACT_S; act++) {
        struct act a = draw_act(&d);
        struct outcome was = play_act(&observing, &d, &a), is = play_act(&adapting, &d, &a);

        for (unsigned i = 0; i < GUESTS; i++)
            if (a.job[i].kb || is.killed[i])
                compare(failure, act, JOB, !was.killed[i], !is.killed[i]);
        if (a.visit == START && was.came && !is.came && is.in_use)
            excused++;
        else
            compare(failure, act, a.visit, was.came, is.came);
    }
    if (adapting.overcommitted)
        fail_once(failure, "guests were given more memory than there is");

    tally(!failure[0], "SEED=%u: %s", seed, failure);
    lh_close(&observing);
    lh_close(&adapting);
    return 0;
}

int main(void)
{
    static const char *const names[TRIALS] = {"jobs", "starts", "failovers"};

    play_seeds(sample_of(12), 0, play);
    for (enum trial t = JOB; t < TRIALS; t++)
        printf("%s: %u succeed in mode observe, %u in mode auto, %u only in mode observe\n",
               names[t], count[t].observed, count[t].adapted, count[t].lost);
    printf("%u further starts lacked memory that programs were using\n", excused);
    return tally_end("twice");
}
