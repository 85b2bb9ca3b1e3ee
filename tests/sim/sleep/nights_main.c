/* Days and nights of a domain that packs its guests: the policy cores of tests/sim/trace/, and
 * beside each a sleep core (fleet.h). tests/bench/bench_sleep.py defines the figures.
 *
 *   HOSTS=20 DAYS=1 SEED=1
 *   SLEEP=0     all hosts stay on
 *   SURGE=20    percent by which all use suddenly rises, for an hour from 23:00 and from 14:00
 *   DEAF=2      hosts that don't wake
 *
 * The run begins on a Monday at noon. Every night at 02:00 the fullest host dies, and its guests
 * are started where there is room. At 03:00 the hosts that have slept longest become deaf. An
 * operator repairs all of them at 11:00. */
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "tests/sim/engine/seeds.h"
#include "tests/sim/sleep/fleet.h"
#include "tests/sim/trace/systems.h"
#include "tests/sim/engine/tools.h"

#define GIB         (UINT64_C(1) << 20)
#define GUESTS_EACH 8
#define WATTS_IDLE  100.0
#define WATTS_FULL  200.0 /* also while it boots or goes down */
#define WATTS_OFF   8.0
#define DAY_S       86400
#define NOTICED     (25 * VI_SEC) /* until a dead host's guests are started elsewhere */
#define WAKES_MOST  8192

struct nights {
    struct trace trace;
    struct tw world;
    struct fleet *fleet;
    struct vi_rng rng;
    double surge;
    unsigned deaf;
    struct {
        double size, early_h, noise;
    } guest[FLEET_HOSTS * GUESTS_EACH];
    struct {
        bool shut;      /* its policy takes no guests */
        vi_time needed; /* since when its room is awaited; 0: it isn't */
    } host[FLEET_HOSTS];
    vi_time died_at;

    double joules, wanted, unserved, off_s;
    double starved_s;  /* guests that use more memory than they have */
    double blamed_s;   /* hosts that are short while one sleeps, and no awake one has room */
    double orphaned_s; /* the longest that a dead host's guest has waited */
    double wait_s[WAKES_MOST];
    unsigned waits, deaths, deaf_called, fewest_on;
};

/* Seconds since Monday began. */
static long clock_of(vi_time now)
{
    return (long)(now / VI_SEC) + DAY_S / 2;
}

/* ---- load ---- */

/* From 0 at night to 1 by day: it rises from 06:00 to 09:00, and falls from 17:00 to 21:00. */
static double daylight(double hour)
{
    return fmax(0, fmin(1, fmin((hour - 6) / 3, (21 - hour) / 4)));
}

static void set_load(struct nights *n, unsigned step)
{
    long at = clock_of((vi_time)step * TRACE_STEP_S * VI_SEC), hour = at % DAY_S / 3600;
    double surge = hour == 23 || hour == 14 ? n->surge : 1, busy = at / DAY_S % 7 < 5 ? 1 : 0.4;
    for (unsigned g = 0; g < n->trace.n; g++) {
        double day = busy * daylight((double)(at % DAY_S) / 3600 + n->guest[g].early_h);
        double size = n->guest[g].size * surge;
        n->guest[g].noise = 0.8 * n->guest[g].noise + 0.4 * (vi_rng_unit(&n->rng) - 0.5);
        n->trace.guest[g].pct[step % TRACE_STEPS] =
            (uint8_t)lround(fmin(100, (6 + 21 * day) * size * (1 + n->guest[g].noise)));
        n->world.guest[g].used_kb = (uint64_t)((0.6 + 0.5 * day) * size * GIB);
    }
}

/* ---- mishaps ---- */

static void kill_fullest(struct nights *n, struct balancers *all)
{
    unsigned worst = TW_NOWHERE;
    for (unsigned h = 0; h < n->world.n_hosts; h++)
        if (balancer_is_quiet(all, h) &&
            (worst == TW_NOWHERE || n->world.host[h].n > n->world.host[worst].n))
            worst = h;
    if (worst == TW_NOWHERE)
        return;
    fleet_kill(n->fleet, worst);
    n->died_at = n->world.now;
    n->deaths++;
}

static void deafen_next(struct fleet *d)
{
    struct fleet_host *next = NULL;
    for (struct fleet_host *h = d->host; h < d->host + d->n; h++)
        if (h->power == FLEET_OFF && !h->deaf && (!next || h->said.since_s < next->said.since_s))
            next = h;
    if (next)
        next->deaf = true;
}

static void repair(struct nights *n)
{
    for (unsigned i = 0; i < n->fleet->n; i++) {
        struct fleet_host *h = &n->fleet->host[i];
        if (h->power != FLEET_DEAD && !h->deaf)
            continue;
        n->deaf_called += h->deaf && n->host[i].needed &&
                          n->fleet->now - n->host[i].needed > n->fleet->cfg.timeout;
        n->host[i].needed = 0;
        h->deaf = false;
        fleet_switch_on(n->fleet, i);
    }
}

/* Starts one guest of a dead host on the first host that has room. */
static void restart_one(struct nights *n, struct balancers *all, unsigned dead)
{
    const struct tw *w = &n->world;
    unsigned g = w->host[dead].guest[0];
    n->orphaned_s = fmax(n->orphaned_s, (double)(w->now - n->died_at) / VI_SEC);
    for (unsigned h = 0; w->now - n->died_at >= NOTICED && h < w->n_hosts; h++)
        if (!n->host[h].shut && balancer_is_quiet(all, h) && tw_free_kb(w, h) >= w->guest[g].kb &&
            w->host[h].demand + w->guest[g].demand <= w->host[h].capacity) {
            ts_violin_restart(all, g, h);
            return;
        }
}

/* ---- figures ---- */

/* A host that is called in place of a deaf one has been needed since that one was called. */
static void count_wait(struct nights *n, unsigned i)
{
    const struct fleet *d = n->fleet;
    if (d->host[i].called_at == d->now && d->host[i].called == SLEEP_FOR_RESERVE &&
        !n->host[i].needed) {
        n->host[i].needed = d->now;
        for (unsigned k = 0; k < d->n; k++) {
            vi_time late = d->now - d->host[k].called_at - d->cfg.timeout / 2;
            if (d->host[k].deaf && d->host[k].called == SLEEP_FOR_RESERVE && late >= 0 &&
                late <= d->cfg.period)
                n->host[i].needed = n->host[k].needed;
        }
    }
    if (n->host[i].needed && !n->host[i].shut && n->waits < WAKES_MOST) {
        n->wait_s[n->waits++] = (double)(d->now - n->host[i].needed) / VI_SEC;
        n->host[i].needed = 0;
    }
}

/* A guest is short of memory from the top of its range on, long before it has none. */
static bool count_host(struct nights *n, unsigned i)
{
    const struct tw_host *h = &n->world.host[i];
    enum fleet_power power = n->fleet->host[i].power;
    double served = power == FLEET_ON ? fmin(h->demand, h->capacity) : 0;
    bool is_short = served < h->demand;
    n->joules += power == FLEET_ON ? WATTS_IDLE + (WATTS_FULL - WATTS_IDLE) * served / h->capacity
                 : power == FLEET_OFF || power == FLEET_DEAD ? WATTS_OFF
                                                             : WATTS_FULL;
    n->off_s += power == FLEET_OFF;
    n->wanted += h->demand;
    n->unserved += h->demand - served;
    for (unsigned k = 0; k < h->n; k++) {
        const struct tw_guest *g = &n->world.guest[h->guest[k]];
        n->starved_s += g->used_kb > g->kb;
        is_short |= (double)g->used_kb > n->fleet->cfg.fill * (double)g->kb;
    }
    return is_short;
}

/* Would an awake host take any one of this host's guests, even with twice its memory? */
static bool has_way_out(const struct nights *n, const struct tw_host *from)
{
    const struct tw *w = &n->world;
    double pct = 0, kb = 0;
    for (unsigned k = 0; k < from->n; k++) {
        pct = fmax(pct, w->guest[from->guest[k]].demand);
        kb = fmax(kb, 2 * (double)w->guest[from->guest[k]].kb);
    }
    for (unsigned h = 0; h < w->n_hosts; h++)
        if (!n->host[h].shut &&
            w->host[h].demand + pct <= n->fleet->cfg.fill * w->host[h].capacity &&
            (double)tw_free_kb(w, h) >= kb)
            return true;
    return false;
}

static void count(struct nights *n)
{
    unsigned short_hosts = 0, asleep = 0, on = fleet_count(n->fleet, FLEET_ON);
    for (unsigned i = 0; i < n->fleet->n; i++) {
        count_wait(n, i);
        short_hosts += count_host(n, i) && !has_way_out(n, &n->world.host[i]);
        asleep += n->fleet->host[i].closed;
    }
    n->blamed_s += asleep ? short_hosts : 0;
    n->fewest_on = on < n->fewest_on ? on : n->fewest_on;
}

/* ---- the run ---- */

static bool load(void *arg, unsigned reader, unsigned of, struct policy_load *out)
{
    struct place_host peer;
    bool has = balancer_summary(arg, reader, of, &peer);

    if (has)
        *out = peer.load;
    return has;
}

static void each_second(void *arg, struct balancers *all)
{
    struct nights *n = arg;
    struct tw *w = &n->world;
    long at = clock_of(w->now) % DAY_S;
    if ((at + 1) % TRACE_STEP_S == 0)
        set_load(n, (unsigned)((w->now / VI_SEC + 1) / TRACE_STEP_S));
    if (at == 2 * 3600)
        kill_fullest(n, all);
    if (at >= 3 * 3600 && at < 3 * 3600 + n->deaf)
        deafen_next(n->fleet);
    if (at == 11 * 3600)
        repair(n);
    for (unsigned i = 0; i < w->n_hosts; i++)
        n->fleet->host[i].facts.needed = w->host[i].n || !balancer_is_quiet(all, i);
    n->fleet->arg = all;
    fleet_second(n->fleet);
    for (unsigned i = 0; i < w->n_hosts; i++) {
        const struct fleet_host *h = &n->fleet->host[i];
        all->host[i].off = h->power != FLEET_ON;
        if (n->host[i].shut != (h->closed || all->host[i].off)) {
            n->host[i].shut = !n->host[i].shut;
            policy_set_draining(all->host[i].core, w->now, n->host[i].shut);
        }
        if (h->power == FLEET_DEAD && w->host[i].n)
            restart_one(n, all, i);
    }
    count(n);
}

static void begin(struct nights *n, unsigned hosts, uint64_t seed)
{
    n->trace.n = hosts * GUESTS_EACH;
    n->trace.guest = zeroed(n->trace.n, sizeof *n->trace.guest);
    n->fleet = fleet_new(hosts, seed + 1);
    n->fleet->cfg.on = setting("SLEEP", 1);
    n->fleet->load = load;
    n->surge = 1 + setting("SURGE", 20) / 100.0;
    n->deaf = setting("DEAF", 2);
    n->fewest_on = hosts;
    vi_rng_seed(&n->rng, seed);
    tw_open(&n->world, &n->trace, hosts);
    for (unsigned h = 0; h < hosts; h++) {
        n->world.host[h] = (struct tw_host){.capacity = 800, .cpus = 8, .kb = 48 * GIB};
        n->fleet->host[h].facts.room = (struct sleep_room){48 * GIB, 800};
    }
    for (unsigned g = 0; g < n->trace.n; g++) {
        n->guest[g].size = 0.5 + vi_rng_unit(&n->rng);
        n->guest[g].early_h = 2 * vi_rng_unit(&n->rng) - 1;
        n->world.guest[g].scale = 2;
        n->world.guest[g].kb = 2 * GIB;
        n->world.guest[g].max_kb = 8 * GIB;
        tw_place(&n->world, g, g % hosts);
    }
    set_load(n, 0);
}

static void report(struct nights *n, unsigned days)
{
    double host_s = (double)n->fleet->n * days * DAY_S;
    unsigned slept = 0, reported = 0;
    bool on = n->fleet->cfg.on;
    for (unsigned i = 0; i < n->fleet->n; i++) {
        slept += n->fleet->host[i].slept;
        reported += n->fleet->host[i].reported;
    }
    sort_numbers(n->wait_s, n->waits);
    printf("figures: energy_kwh=%.1f asleep_pct=%.1f fewest_on=%u sleeps=%u moves=%llu "
           "unserved_cpu_pct=%.4f out_of_memory_s=%.0f short_by_sleep_s=%.0f room_median_s=%.0f "
           "room_longest_s=%.0f deaf_called=%u deaf_reported=%u deaths=%u restart_longest_s=%.0f\n",
           n->joules / 3.6e6, 100 * n->off_s / host_s, n->fewest_on, slept,
           (unsigned long long)n->world.tally.moves, 100 * n->unserved / n->wanted, n->starved_s,
           n->blamed_s, n->wait_s[n->waits / 2], n->wait_s[n->waits ? n->waits - 1 : 0],
           n->deaf_called, reported, n->deaths, n->orphaned_s);
    tally(on ? n->off_s > host_s / 5 : !slept, "FAILED: hosts sleep if that is switched on");
    tally(slept <= 2 * n->fleet->n * days,
          "FAILED: hosts are not switched off and on all the time");
    tally(n->blamed_s <= 0, "FAILED: an awake host has room whenever a guest is short");
    tally(reported == n->deaf_called && (reported || !on),
          "FAILED: just the deaf hosts are reported");
    tally(n->deaths == days && n->orphaned_s < 120,
          "FAILED: a dead host's guests wait for no boot");
}

int main(void)
{
    unsigned hosts = setting("HOSTS", 20), days = setting("DAYS", 1), seed = setting("SEED", 1);
    struct nights *n = hosts >= 4 && hosts <= FLEET_HOSTS && days ? zeroed(1, sizeof *n) : NULL;
    struct ts_config c = {
        .seed = seed, .pack = true, .more_days = days - 1, .each_second = each_second, .arg = n};
    if (!n) {
        fprintf(stderr, "nights: HOSTS must be 4 to %d, and DAYS at least 1\n", FLEET_HOSTS);
        return 2;
    }
    printf("HOSTS=%u DAYS=%u SEED=%u\n", hosts, days, seed);
    begin(n, hosts, seed);
    ts_violin(&n->world, &c);
    report(n, days);
    fleet_free(n->fleet);
    tw_close(&n->world);
    trace_free(&n->trace);
    free(n);
    return tally_end("nights");
}
