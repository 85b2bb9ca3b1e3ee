/* Computes what a migration gains and costs.
 *
 * A migration must gain more than it costs, both in CPU seconds (one second of a whole CPU).
 *
 * Gain: what is unserved here and would be served there, over the horizon. It is computed from this
 * moment, or from the forecast (forecast.c). So a host is relieved before it is
 * full, and a host that is only full for a moment doesn't send away a guest that isn't the cause. A
 * guest that is short of memory loses the part of its work by which it is above its range. What the
 * destination will leave unserved with the guest is subtracted.
 *
 * Cost: the seconds of the transfer × what the guest does meanwhile at half speed, and its pause.
 * Both are as they were measured; until then a pause counts as a second, or longer if the guest
 * can't migrate live. A precaution is priced as if the guest were busy, and
 * has more time to pay.
 *
 * Disks that migrate with a guest take time, in which nothing is gained. So guests without disks go
 * first. A guest whose disks would take longer than the horizon only goes because of an order or a
 * rule. The horizon grows with a shortage (shortage.c). */
#include "policy/host/payoff.h"

#include <math.h>

#include "policy/host/job/capacity.h"
#include "policy/host/job/compare.h"
#include "policy/host/job/copy.h"
#include "policy/host/job/job.h"
#include "policy/place/served.h"
#include "policy/host/stranded.h"
#include "policy/host/visitors.h"

#define PAUSE_S 1.0
/* The part of its CPU that a guest loses whose time stamp counter is emulated. xen-tscmode(7) says
 * less than 0.3 % for 10,000 readings a second; some programs read it more often. */
#define SLOW_CLOCK  0.01
#define LEAST_STALL 0.1 /* of a starving guest's time; not every kernel tells its stalls */
/* A precaution has this many horizons to pay, because a forecast holds longer than a shortage. */
#define PRECAUTION_HORIZONS 6
#define LINK_PART           0.8 /* of a link; headers and guests take the rest */
/* The CPU bounds one encrypted stream at about this speed (`make bench-bulk`). */
#define STREAM_KB_S (600.0 * 1024)

static double at_most(double speed, double limit)
{
    return limit > 0 ? fmin(speed, limit) : speed;
}

static double uplink_bytes_s(const struct policy *p)
{
    return p->cfg.uplink_bytes_s > 0 ? p->cfg.uplink_bytes_s : (double)p->io.was.uplink_bytes_s;
}

double payoff_streams_in_uplink(const struct policy *p)
{
    return LINK_PART * uplink_bytes_s(p) / 1024 / STREAM_KB_S;
}

/* The slower one of the two hosts' links counts. */
static double assumed_kb_s(const struct policy *p, const struct vi_id *host)
{
    double link = uplink_bytes_s(p);
    struct place_host there;

    if (link <= 0)
        return p->cfg.bandwidth_kbps;
    if (host && p->cfg.peer && p->cfg.peer(p->cfg.peers_arg, p->room_at, host, &there))
        link = at_most(link, there.load.io.uplink_bytes_s);
    return at_most(fmin(LINK_PART * link / 1024, STREAM_KB_S), p->cfg.bandwidth_limit_kbps);
}

struct policy_pace policy_pace(const struct policy *p, const struct vi_id *guest,
                               const struct vi_id *host)
{
    double speed = assumed_kb_s(p, host);
    struct policy_pace pace = {speed, at_most(speed, p->cfg.disk_bytes_s / 1024),
                               .pause_s = PAUSE_S};

    if (p->cfg.pace)
        p->cfg.pace(p->cfg.peers_arg, guest, host, &pace);
    return pace;
}

double policy_pace_seconds(const struct policy_pace *pace, uint64_t memory_kb, uint64_t disk_kb)
{
    return (double)memory_kb / pace->memory_kb_s + (double)disk_kb / pace->disk_kb_s;
}

uint64_t payoff_copied_kb(const struct guest_state *g, const struct vi_id *host)
{
    return policy_swaps(g, host) ? 0 : g->in.disk_kb;
}

double payoff_seconds(const struct policy *p, const struct guest_state *g, const struct vi_id *host)
{
    struct policy_pace pace = policy_pace(p, &g->in.uuid, host);

    return policy_pace_seconds(&pace, g->in.current_kb, payoff_copied_kb(g, host));
}

bool payoff_disks_too_slow(const struct policy *p, const struct guest_state *g,
                           const struct vi_id *host)
{
    return payoff_copied_kb(g, host) && payoff_seconds(p, g, host) > policy_horizon_s(p);
}

static double unserved(double demand, double capacity)
{
    return demand > capacity ? demand - capacity : 0;
}

static double memory_loss(const struct policy *p, const struct guest_state *g)
{
    if (g->short_kb && g->need.starves & 1) /* it would use the CPU while it stalls */
        return fmax(g->demand_pct, 100) * fmax(g->need.stall_pct / 100, LEAST_STALL);

    /* Memory that it was given since then doesn't change how short it was found to be. */
    uint64_t had =
        g->wanted_kb && g->wanted_kb / 2 < g->in.current_kb ? g->wanted_kb / 2 : g->in.current_kb;
    double u = had ? (double)g->used_kb / (double)had : 0;
    return g->short_kb && u > p->cfg.range_high
               ? g->demand_pct * fmin(1.0, (u - p->cfg.range_high) / u)
               : 0;
}

double payoff_memory_relief(const struct guest_state *g, const struct guest_state *hungry)
{
    return g == hungry ? 1 : fmin(1, (double)g->in.current_kb / (double)hungry->short_kb);
}

/* Returns the gain in CPU seconds if g goes to a host that serves it completely, from what is
 * wanted at this moment. */
static double momentary_gain(const struct policy *p, const struct guest_state *g,
                             const struct guest_state *hungry)
{
    double pct = memory_loss(p, hungry ? hungry : g);
    /* A guest that is almost out of memory may fail completely, so that is worth a whole CPU. So
     * are a guarantee, and the headroom that prevents such a failure. */
    if (hungry && hungry->in.current_kb &&
        (hungry->short_ahead || (double)hungry->used_kb > 0.9 * (double)hungry->in.current_kb ||
         hungry->in.target_kb + STEP_KB < policy_minimum_kb(hungry)))
        pct += 100;
    if (hungry)
        pct *= payoff_memory_relief(g, hungry);
    return (payoff_relief(p, g) * job_leverage(g) + pct) / 100.0 * policy_horizon_s(p);
}

/* The same from the forecast (forecast.c): how much less this host will leave unserved without the
 * guest, in CPU seconds per second. */
static double lasting_relief(const struct policy *p, const struct guest_state *g)
{
    double mean = p->load.lasting_pct, spread = p->load.spread_pct,
           left = spread * spread - g->lasting_var;
    if (!p->load.lasting_known || g->history.demand.seen < p->cfg.forecast_after)
        return 0;
    if (visitors_yield_to(g, &p->load) > g->demand_pct * (1 - SERVED_ENOUGH))
        return 0; /* the forecast includes visitors, and it is for them to leave */
    left = sqrt(fmax(left, 0));

    double relief = policy_unserved(mean, spread, capacity_obtainable(p)) -
                    policy_unserved(mean - g->lasting_pct, left, capacity_obtainable(p));
    return fmin(relief, p->most_unserved_pct) / 100;
}

double payoff_lasting_loss(const struct policy_load *l, const struct guest_state *g)
{
    double mean = l->lasting_known ? l->lasting_pct : l->demand_pct;
    double after = sqrt(l->spread_pct * l->spread_pct + g->lasting_var);
    return (policy_unserved(mean + g->lasting_pct, after, l->capacity_pct) -
            policy_unserved(mean, l->spread_pct, l->capacity_pct)) /
           100.0;
}

double payoff_clock_loss(const struct policy *p, const struct guest_state *g,
                         const struct vi_id *host)
{
    bool slow = p->cfg.slows_clock && p->cfg.slows_clock(p->cfg.peers_arg, &g->in.uuid, host);
    return slow ? SLOW_CLOCK * g->demand_pct / 100 * policy_horizon_s(p) : 0;
}

/* Returns the part of that time in which something is gained: not while its disks are copied. */
static double gaining_part(const struct policy *p, const struct guest_state *g, double seconds)
{
    if (!payoff_copied_kb(g, NULL))
        return 1;
    return fmax(0,
                1 - (double)g->in.disk_kb / policy_pace(p, &g->in.uuid, NULL).disk_kb_s / seconds);
}

double payoff_gain(const struct policy *p, const struct guest_state *g,
                   const struct guest_state *hungry)
{
    double gain = momentary_gain(p, g, hungry), seconds = policy_horizon_s(p);
    if (!hungry)
        gain = fmax(gain, lasting_relief(p, g) * seconds);
    return gain * gaining_part(p, g, seconds);
}

/* Returns how many seconds of its work the guest loses. Only ranks are taken to change their memory
 * fast. If a server that is busy for a moment were, an idle one would leave in its place. */
static double lost_seconds(const struct policy *p, const struct guest_state *g,
                           const struct vi_id *host)
{
    struct policy_pace pace = policy_pace(p, &g->in.uuid, host);
    struct copy_cost again =
        copy_cost_slowed(job_guests(g) > 1 ? g->used_pct : 0, pace.memory_kb_s);
    double memory_s = policy_pace_seconds(&pace, g->in.current_kb, 0);
    double copy_s =
        memory_s * again.times + policy_pace_seconds(&pace, 0, payoff_copied_kb(g, host));
    double pause_s = pace.pause_s + (pace.pause_measured ? 0 : memory_s * again.paused);

    return copy_s * 0.5 + fmax(pause_s, g->in.pause_s);
}

/* The other ranks of its job wait for it, and lose what they would have got meanwhile. */
static double cost_at(const struct policy *p, const struct guest_state *g, double pct)
{
    double others_pct = (job_guests(g) - 1) * g->used_pct;

    return lost_seconds(p, g, NULL) * ((pct + others_pct) / 100.0 + 0.05);
}

double payoff_parting_loss(const struct policy *p, const struct guest_state *g,
                           const struct vi_id *host, double seconds)
{
    return job_parting_loss(p, g, host) * job_guests(g) * g->demand_pct / 100 * seconds;
}

double payoff_crowding_gain(const struct policy *p, const struct guest_state *g,
                            const struct policy_load *there)
{
    return compare_gain(p, g, there) * job_leverage(g) * policy_horizon_s(p) *
           gaining_part(p, g, policy_horizon_s(p));
}

double payoff_line_loss(const struct policy *p, const struct guest_state *g,
                        const struct vi_id *host, double cost)
{
    return p->cfg.pace ? cost * (lost_seconds(p, g, host) / lost_seconds(p, g, NULL) - 1) : 0;
}

double payoff_cost(const struct policy *p, const struct guest_state *g)
{
    return cost_at(p, g, g->demand_pct);
}

static double precaution_seconds(const struct policy *p)
{
    return PRECAUTION_HORIZONS * (double)p->cfg.horizon / 1e6;
}

double payoff_precaution_gain(const struct policy *p, const struct guest_state *g)
{
    return lasting_relief(p, g) * precaution_seconds(p) * gaining_part(p, g, precaution_seconds(p));
}

/* The guest counts as using a whole CPU at least. At the price of the moment, whichever guest is
 * idle would go for next to no gain, and the one that causes the risk would stay. */
double payoff_precaution_cost(const struct policy *p, const struct guest_state *g)
{
    return cost_at(p, g, fmax(100, fmax(g->demand_pct, g->lasting_pct)));
}

double payoff_relief(const struct policy *p, const struct guest_state *g)
{
    double wanted = visitors_rivalry_pct(p, g);
    double calculated = unserved(wanted, capacity_obtainable(p)) -
                        unserved(wanted - g->demand_pct, capacity_obtainable(p));

    return fmax(calculated, stranded_relief_pct(p, g));
}

double payoff_at_stake(const struct policy *p)
{
    double pct = policy_unserved(p->load.lasting_pct, p->load.spread_pct, capacity_obtainable(p));

    return fmin(pct, p->most_unserved_pct) / 100 * precaution_seconds(p);
}
