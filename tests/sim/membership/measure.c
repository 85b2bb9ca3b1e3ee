/* The cases of the gossip benchmark. See measure.h. */
#include "tests/sim/membership/measure.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "tests/sim/membership/federation.h"
#include "tests/sim/membership/gossip_peers.h"

static const struct world_net lan = {.delay_min = 200, .delay_max = 2 * VI_MSEC};

static void figure(const char *name, double value)
{
    printf("%s %.9g\n", name, value);
}

void measure_swim(struct gossip_config *c)
{
    c->plain = true;
    c->alpha = 5;
    c->beta = 1;
    c->confirmations = 0;
    c->health_max = 0;
    c->buddy = false;
    c->aside_failures = 0;
    c->lag_limit = 1000 * VI_HOUR;
    c->silence = c->silence_most = 1000 * VI_HOUR;
}

/* ---- what all cases share ----------------------------------------------------------------------
 */

/* What the healthy members have said of one. */
struct verdicts {
    bool faulty;
    unsigned known_by; /* how often they have declared it dead, if it is faulty */
    vi_time first, last;
};

struct run {
    const struct measure_config *c;
    struct peers *p;
    struct world *w;
    unsigned n;
    struct vi_rng *rng;
    struct verdicts *of;
    vi_time from; /* events before don't count */
    /* one that is watched */
    unsigned subject;
    unsigned knowing; /* observers that know it to be dead */
    vi_time first, last;
    /* all */
    uint64_t wrong, wrong_healthy;   /* removals of ones that aren't faulty: by anyone, by ones that
                                        aren't either */
    uint64_t faulty_down, faulty_up; /* of faulty ones, at healthy ones */
    unsigned *chosen;
    vi_time began; /* by the machine, before the world was made */
    double heap_before;
};

static const struct measure_config *tuning; /* of the run under way: tune() has no argument */

static void tune(struct gossip_config *c)
{
    if (tuning->swim)
        measure_swim(c);
    if (tuning->alpha > 0)
        c->alpha = tuning->alpha;
    if (tuning->beta > 0)
        c->beta = tuning->beta;
}

static void down(struct run *r, unsigned at, unsigned about, vi_time now)
{
    if (about == r->subject) {
        r->first = r->knowing++ ? r->first : now;
        r->last = now;
    }
    if (!r->of[about].faulty) {
        r->wrong++;
        r->wrong_healthy += !r->of[at].faulty;
        return;
    }
    if (r->of[at].faulty)
        return;
    r->faulty_down++;
    if (!r->of[about].known_by++)
        r->of[about].first = now;
    r->of[about].last = now;
}

static void notice(void *arg, unsigned at, unsigned about, const struct gossip_effect *fx)
{
    struct run *r = arg;
    vi_time now = world_now(r->w);

    if (now < r->from)
        return;
    if (fx->change == GOSSIP_DOWN)
        down(r, at, about, now);
    else if (fx->change == GOSSIP_UP && fx->was == GOSSIP_DEAD && r->of[about].faulty &&
             !r->of[at].faulty)
        r->faulty_up++;
}

static void open_run(struct run *r, unsigned n)
{
    struct peers_config pc = {.seed = r->c->seed,
                              .n = n,
                              .net = lan,
                              .tune = tune,
                              .notice = notice,
                              .arg = r,
                              .always_pool = true};

    r->n = r->subject = n;
    tuning = r->c;
    r->p = peers_new(&pc);
    r->of = zeroed(n, sizeof *r->of);
    r->w = peers_world(r->p);
    r->rng = world_rng(r->w);
}

static void close_run(struct run *r)
{
    peers_free(r->p);
    free(r->chosen);
    free(r->of);
}

static bool until_same(struct run *r, vi_time most)
{
    WORLD_AWAIT(r->w, 100 * VI_MSEC, most, peers_same(r->p));
    return peers_same(r->p);
}

static bool rumours(struct run *r)
{
    struct gossip_gauges g;

    for (unsigned k = 0; k < r->n; k++) {
        gossip_gauges(peers_core(r->p, k), &g);
        if (g.rumours)
            return true;
    }
    return false;
}

/* All started within five seconds, and known to one another. */
static bool form(struct run *r)
{
    world_start_all(r->w, 5 * VI_SEC / r->n);
    if (!until_same(r, 600 * VI_SEC))
        return false;
    while (rumours(r)) /* of the beginning */
        world_run_for(r->w, VI_SEC);
    world_run_for(r->w, 10 * VI_SEC);
    r->from = world_now(r->w);
    return true;
}

static unsigned *choose(struct run *r, unsigned many)
{
    unsigned *who = r->chosen = zeroed(many, sizeof *who);

    for (unsigned k = 0; k < many;) {
        unsigned one = vi_rng_below(r->rng, r->n);

        if (r->of[one].faulty)
            continue;
        r->of[one].faulty = true;
        who[k++] = one;
    }
    return who;
}

/* ---- crash ----------------------------------------------------------------------------------- */

#define CRASHES 5

static bool crash(struct run *r)
{
    bool ok = true;

    for (unsigned k = 0; ok && k < CRASHES; k++) {
        vi_time at;

        r->subject = 1 + vi_rng_below(r->rng, r->n - 1);
        r->knowing = 0;
        world_run_for(r->w, (vi_time)vi_rng_below(r->rng, 1000) * VI_MSEC);
        at = world_now(r->w);
        world_crash(r->w, r->subject);
        WORLD_AWAIT(r->w, 50 * VI_MSEC, 120 * VI_SEC, r->knowing >= r->n - 1);
        ok = r->knowing == r->n - 1;
        figure("known_to_first_s", in_seconds(r->first - at));
        figure("known_to_all_s", in_seconds(r->last - at));
        world_start(r->w, r->subject);
        ok = ok && until_same(r, 120 * VI_SEC);
        world_run_for(r->w, 5 * VI_SEC);
    }
    return ok;
}

/* ---- Lifeguard's: members whose socket calls hang -------------------------------------------- */

static void block(struct run *r, const unsigned *who, unsigned n, bool on)
{
    for (unsigned k = 0; k < n; k++)
        world_block(r->w, who[k], on);
}

static bool interval(struct run *r)
{
    unsigned *who = choose(r, r->c->anomalous);
    vi_time end;

    end = world_now(r->w) + (vi_time)((r->c->duration_s > 0 ? r->c->duration_s : 120) * 1e6);
    while (world_now(r->w) < end) {
        block(r, who, r->c->anomalous, true);
        world_run_for(r->w, (vi_time)(r->c->blocked_s * 1e6));
        block(r, who, r->c->anomalous, false);
        world_run_for(r->w, (vi_time)(r->c->normal_s * 1e6));
    }
    world_run_for(r->w, 15 * VI_SEC);
    figure("false_positive", (double)r->wrong);
    figure("false_positive_healthy", (double)r->wrong_healthy);
    return true;
}

/* Blocked for good, as far as the others can see: how soon is it known? */
static bool threshold(struct run *r)
{
    unsigned *who = choose(r, r->c->anomalous);
    vi_time at;

    at = world_now(r->w);
    block(r, who, r->c->anomalous, true);
    world_run_for(r->w, (vi_time)((r->c->blocked_s > 0 ? r->c->blocked_s : 60) * 1e6));
    for (unsigned k = 0; k < r->c->anomalous; k++) {
        if (r->of[who[k]].known_by)
            figure("first_detection_s", in_seconds(r->of[who[k]].first - at));
        if (r->of[who[k]].known_by >= r->n - r->c->anomalous)
            figure("known_to_healthy_s", in_seconds(r->of[who[k]].last - at));
    }
    figure("false_positive", (double)r->wrong);
    return true;
}

/* ---- Rapid's: one in a hundred members with a bad network ------------------------------------ */

static bool unstable(struct run *r, bool flip)
{
    unsigned many = r->n / 100, down_now = 0;
    unsigned *who = choose(r, many);
    vi_time length = (vi_time)((r->c->duration_s > 0 ? r->c->duration_s : 600) * 1e6), begin;

    begin = world_now(r->w);
    for (unsigned turn = 0; world_now(r->w) - begin < length; turn++) {
        for (unsigned k = 0; k < many; k++) {
            if (flip)
                world_node_loss(r->w, who[k], turn % 2 ? 0 : 1, 0);
            else
                world_node_loss(r->w, who[k], .8, .8);
        }
        world_run_for(r->w, 20 * VI_SEC);
    }
    for (unsigned k = 0; k < many; k++)
        down_now += peers_thought_down(r->p, who[k]) > (r->n - many) / 2;
    figure("healthy_removed", (double)r->wrong_healthy);
    figure("healthy_removed_by_faulty", (double)(r->wrong - r->wrong_healthy));
    figure("oscillations_per_faulty_10min",
           (double)r->faulty_up / (r->n - many) / many * 600 / in_seconds(length));
    figure("removals_per_faulty_10min",
           (double)r->faulty_down / (r->n - many) / many * 600 / in_seconds(length));
    figure("faulty_removed_at_the_end_pct", 100.0 * down_now / many);
    for (unsigned k = 0; k < many; k++)
        world_node_loss(r->w, who[k], 0, 0);
    begin = world_now(r->w);
    figure("healed_after_s",
           until_same(r, 600 * VI_SEC) ? in_seconds(world_now(r->w) - begin) : -1);
    return true;
}

static bool loss80(struct run *r)
{
    return unstable(r, false);
}

static bool flipflop(struct run *r)
{
    return unstable(r, true);
}

/* ---- traffic --------------------------------------------------------------------------------- */

#define SUMMARY_EVERY (5 * VI_SEC) /* as the peer's policy does */

static void traffic_reset(struct run *r)
{
    for (unsigned k = 0; k < r->n; k++)
        *peers_traffic(r->p, k) = (struct peers_traffic){0};
}

static void summaries(struct run *r, vi_time length)
{
    vi_time end = world_now(r->w) + length, step = SUMMARY_EVERY / r->n;
    uint8_t bytes[40] = {0};

    for (unsigned k = 0; world_now(r->w) < end; k = (k + 1) % r->n) {
        peers_say_summary(r->p, k, bytes, sizeof bytes);
        world_run_for(r->w, step ? step : 1);
    }
}

static void staleness(struct run *r)
{
    size_t cap = (size_t)r->n * r->n, have = 0;
    double *age = zeroed(cap, sizeof *age), sum = 0;

    for (unsigned k = 0; k < r->n; k++) {
        struct gossip_summary s;
        size_t pos = 0;

        while (peers_core(r->p, k) && have < cap &&
               gossip_summary_next(peers_core(r->p, k), world_now(r->w), &pos, &s)) {
            age[have] = in_seconds(s.age);
            sum += age[have++];
        }
    }
    if (have) {
        sort_numbers(age, have);
        figure("summary_age_mean_s", sum / (double)have);
        figure("summary_age_p50_s", age[have / 2]);
        figure("summary_age_p99_s", age[have * 99 / 100]);
        figure("summaries_known_pct", 100.0 * (double)have / (double)cap);
    }
    free(age);
}

static bool traffic(struct run *r)
{
    unsigned *who = choose(r, r->n / 100);
    vi_time begin;
    double membership = 0, most = 0, store = 0, idle = 0, type[16] = {0};

    traffic_reset(r);
    begin = world_now(r->w);
    world_run_for(r->w, 30 * VI_SEC);
    for (unsigned k = 0; k < r->n; k++)
        idle += (double)peers_traffic(r->p, k)->membership;
    figure("idle_tx_bytes_per_s_mean", idle / r->n / 30);
    for (unsigned k = 0; k < r->n / 100; k++)
        world_crash(r->w, who[k]);
    world_run_for(r->w, 60 * VI_SEC);
    for (unsigned k = 0; k < r->n; k++) {
        const struct peers_traffic *t = peers_traffic(r->p, k);

        membership += (double)t->membership;
        most = (double)t->most > most ? (double)t->most : most;
        for (unsigned j = 0; j < 16; j++)
            type[j] += (double)t->by_type[j];
    }
    for (unsigned j = 0; j < 16; j++) {
        char name[48];

        snprintf(name, sizeof name, "tx_bytes_per_s_type_%u", j);
        if (type[j] > 0)
            figure(name, type[j] / r->n / in_seconds(world_now(r->w) - begin));
    }
    figure("membership_tx_bytes_per_s_mean",
           membership / r->n / in_seconds(world_now(r->w) - begin));
    figure("membership_tx_bytes_per_s_max", most);
    for (unsigned k = 0; k < r->n / 100; k++)
        world_start(r->w, who[k]);
    summaries(r, 30 * VI_SEC);
    traffic_reset(r);
    begin = world_now(r->w);
    summaries(r, 60 * VI_SEC);
    for (unsigned k = 0; k < r->n; k++)
        store += (double)peers_traffic(r->p, k)->store;
    figure("summaries_tx_bytes_per_s_mean", store / r->n / in_seconds(world_now(r->w) - begin));
    staleness(r);
    return true;
}

/* ---- joining, spreading, size ---------------------------------------------------------------- */

static bool join(struct run *r)
{
    bool ok;
    vi_time begin;

    world_start(r->w, 0);
    world_run_for(r->w, VI_SEC);
    begin = world_now(r->w);
    for (unsigned k = 1; k < r->n; k++)
        world_start(r->w, k);
    ok = until_same(r, 600 * VI_SEC);
    figure("join_s", in_seconds(world_now(r->w) - begin));
    return ok;
}

static bool update(struct run *r)
{
    bool ok = true;

    world_net(r->w)->loss = .25;
    world_run_for(r->w, 20 * VI_SEC);
    for (unsigned k = 0; ok && k < 5; k++) {
        uint8_t meta[4] = {(uint8_t)k, 1, 2, 3};
        struct gossip_event ev = {.kind = GOSSIP_EV_SET_SELF,
                                  .self = {.meta = meta, .meta_len = 4}};
        unsigned who = vi_rng_below(r->rng, r->n), all = 0;
        vi_time begin = world_now(r->w);
        struct gossip_config d;

        gossip_config_domain(&d);
        peers_event(r->p, who, &ev);
        while (all < r->n && world_now(r->w) - begin < 120 * VI_SEC) {
            world_run_for(r->w, 50 * VI_MSEC);
            all = 0;
            for (unsigned j = 0; j < r->n; j++) {
                struct gossip_member x;

                all += gossip_member_find(peers_core(r->p, j), peers_id(r->p, who), &x) &&
                       x.meta_len == 4 && x.meta[0] == k;
            }
        }
        figure("update_everywhere_s", in_seconds(world_now(r->w) - begin));
        figure("update_everywhere_syncs",
               ceil(in_seconds(world_now(r->w) - begin) / in_seconds(d.sync_interval)));
        ok = all == r->n;
        world_run_for(r->w, 5 * VI_SEC);
    }
    return ok;
}

static void converged(const struct run *r, const struct world *w, vi_time since)
{
    double wall_s = in_seconds(vi_clock_boottime() - r->began);

    figure("converged_after_s", in_seconds(world_now(w) - since));
    figure("wall_s", wall_s);
    figure("events_per_s", (double)world_events(w) / wall_s);
}

static void memory(const struct run *r, const struct world *w, double pairs)
{
    figure("bytes_per_observer_and_member",
           (heap_bytes() - r->heap_before - (double)world_bytes(w)) / pairs);
}

/* Very many in one process: does it come to an end, how soon, how large. */
static bool flat(struct run *r)
{
    vi_time t = world_now(r->w);
    bool ok;

    world_start_all(r->w, 20 * VI_SEC / r->n);
    ok = until_same(r, 1200 * VI_SEC);
    converged(r, r->w, t);
    world_run_for(r->w, 5 * VI_SEC);
    memory(r, r->w, (double)r->n * r->n);
    return ok;
}

/* The representative of a domain crashes: until another represents it, and until all others know
 * that one. */
static bool replaced(struct federation *f, unsigned domain)
{
    struct world *w = federation_world(f);
    vi_time at = world_now(w);
    unsigned old = 0, now = 0;

    if (federation_acting(f, domain, &old) != 1)
        return false;
    world_crash(w, old);
    WORLD_AWAIT(w, 50 * VI_MSEC, 60 * VI_SEC, federation_acting(f, domain, &now));
    figure("representative_after_crash_s", in_seconds(world_now(w) - at));
    WORLD_AWAIT(w, 50 * VI_MSEC, at + 120 * VI_SEC - world_now(w),
                federation_acting(f, domain, &now) == 1 && federation_known(f, now));
    figure("representative_known_after_crash_s", in_seconds(world_now(w) - at));
    return true;
}

static bool federated(struct run *r)
{
    struct federation_config fc = {.seed = r->c->seed,
                                   .domains = r->c->domains ? r->c->domains : 100,
                                   .members = r->c->n ? r->c->n : 100,
                                   .net = lan};
    struct federation *f = federation_new(&fc);
    struct world *w = federation_world(f);
    unsigned n = fc.domains * fc.members;
    vi_time t;
    bool ok;

    t = world_now(w);
    for (unsigned k = 0; k < n; k++) {
        world_start(w, k % fc.domains * fc.members + k / fc.domains);
        world_run(w, t + 20 * VI_SEC * (vi_time)(k + 1) / n);
    }
    ok = federation_settle(f, 300 * VI_SEC);
    converged(r, w, t);
    memory(r, w, (double)n * fc.members + (double)fc.domains * fc.domains);
    world_run_for(w, 40 * VI_SEC);
    figure("summaries_fresh_pct", 100 * federation_summaries(f, 60 * VI_SEC));
    for (unsigned k = 0; ok && k < 5; k++) {
        ok = replaced(f, (k * 17 + 3) % fc.domains);
        world_run_for(w, 10 * VI_SEC);
    }
    ok = ok && federation_settle(f, 300 * VI_SEC);
    federation_free(f);
    return ok;
}

const struct measure_case measure_cases[] = {
    {"crash", "five crashes one after the other: when the first and when all know", crash, 128,
     true},
    {"interval", "members blocked again and again: healthy ones removed (Lifeguard, §V-C)",
     interval, 128, true},
    {"threshold", "members blocked for long: when it is known (Lifeguard, §V-B)", threshold, 128,
     true},
    {"rapid-80pct-loss", "one in a hundred loses 80 % in and out, ten minutes (Rapid, §7)", loss80,
     1000, true},
    {"rapid-flipflop", "one in a hundred hears nothing every other 20 s (Rapid, §7)", flipflop,
     1000, true},
    {"traffic", "bytes sent, idle and with one in a hundred crashed; summaries' age", traffic, 1000,
     true},
    {"join", "all join at once through one seed", join, 2000, false},
    {"update", "a member changes at 25 % loss: until all know", update, 1000, true},
    {"flat", "very many members in one domain, from nothing to agreement", flat, 10000, false},
    {"federation", "domains of members, from nothing to agreement; their representatives crash",
     federated, 0, false},
    {0},
};

bool measure_run(const struct measure_case *which, const struct measure_config *c)
{
    struct run r = {
        .c = c, .from = VI_NEVER, .began = vi_clock_boottime(), .heap_before = heap_bytes()};
    bool ok;

    if (which->members)
        open_run(&r, c->n ? c->n : which->members);
    ok = (!which->formed || form(&r)) && which->play(&r);
    close_run(&r);
    return ok;
}
