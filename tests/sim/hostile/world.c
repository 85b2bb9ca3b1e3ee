/* A domain with a hostile environment. See world.h. */
#include "tests/sim/hostile/world.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#define FLOW_KBPS (50 * 1024.0)

/* What a host's guests have or were promised, with those on their way. */
static uint64_t charged(struct hw *w, unsigned host, bool promised)
{
    uint64_t kb = w->dom0_kb;
    for (unsigned i = 0; i < w->all.n_guests; i++) {
        const struct hw_guest *g = &w->guest[i];
        uint64_t own = g->in->current_kb > g->in->target_kb ? g->in->current_kb : g->in->target_kb;
        if (g->host == host || (promised && g->in->frozen && w->all.guest[i].to == host))
            kb += own;
    }
    return kb;
}

/* A borrower keeps 15 % available, unless its own size leaves it 5 % or 256 MiB. */
static uint64_t least_of_borrower(const struct hw_guest *g)
{
    double own = (double)g->in->own_kb, used = (double)g->used_kb;

    return (uint64_t)(used + fmin(0.05 * own, 256 * 1024) <= own ? own : used / 0.85);
}

static void set_memory(struct hw *w, struct hw_guest *g, uint64_t kb)
{
    uint64_t needs = (uint64_t)((double)g->peak_kb / w->all.cfg.range_high);
    if (kb >= g->in->own_kb) /* it only gives back what it has borrowed */
        needs = least_of_borrower(g);
    if (!g->hostile && kb < needs && kb < g->in->target_kb)
        fail_once(w->failure, "%s, which has used %.0f MiB of late, is shrunk to %.0f MiB",
                  g->in->name, (double)g->peak_kb / 1024, (double)kb / 1024);
    if (kb < (g->in->min_kb ? g->in->min_kb : g->in->own_kb))
        fail_once(w->failure, "%s is shrunk below its guarantee", g->in->name);
    bool grows = kb > g->in->target_kb && kb > g->in->current_kb;
    g->in->target_kb = kb;
    if (grows && charged(w, g->host, true) > w->total_kb)
        fail_once(w->failure, "%s is given memory that is promised to another guest", g->in->name);
}

static void effect(struct balancers *all, unsigned host, const struct policy_effect *fx)
{
    struct hw *w = (struct hw *)all;
    if (fx->kind == POLICY_FX_MEMORY)
        set_memory(w, &w->guest[balancer_number(&fx->guest)], fx->kb);
    else if (fx->kind == POLICY_FX_DECISION && w->trace)
        printf("%6.0f s  host %u: %s\n", in_seconds(all->now - w->begun), host, fx->decision.text);
}

/* ---- drawing ---- */

/* All of one mind, at the same time, as an environment of one owner can be; hosts that all evaluate
 * at once. */
static void conspire(struct hw *w)
{
    const struct hw_guest *first = &w->guest[0];
    for (unsigned i = 0; i < w->all.n_guests; i++) {
        struct hw_guest *g = &w->guest[i];
        if (!g->hostile)
            continue;
        g->memory = first->memory;
        g->cpu = first->cpu == HW_HUNGRY ? HW_SWINGS : first->cpu;
        g->period = first->period;
        g->phase = first->phase;
        g->in->vcpus = w->cpus;
    }
    for (unsigned i = 0; i < w->all.n_hosts; i++)
        w->host[i].next = w->all.now;
}

static void draw_guest(struct hw *w, unsigned env, uint64_t kb, bool hostile)
{
    unsigned n = w->all.n_guests;
    struct hw_guest *g = &w->guest[n];
    struct policy_guest *in;
    if (n >= HW_GUESTS)
        return;
    g->hostile = hostile;
    g->env = env;
    g->host = vi_rng_below(&w->rng, w->all.n_hosts);
    for (unsigned i = 0; i < w->all.n_hosts &&
                         charged(w, g->host, false) + kb + w->all.cfg.reserve_kb > w->total_kb;
         i++)
        g->host = (g->host + 1) % w->all.n_hosts;
    if (charged(w, g->host, false) + kb + w->all.cfg.reserve_kb > w->total_kb)
        return; /* the domain is full */
    g->in = in = balancers_add_guest(&w->all, hostile ? "hostile" : "honest", env);
    g->memory = (enum hw_way)vi_rng_below(&w->rng, HW_WAYS);
    g->cpu = (enum hw_way)vi_rng_below(&w->rng, HW_WAYS);
    g->obeys = !hostile || vi_rng_below(&w->rng, 4) > 0;
    g->period = (10 + vi_rng_below(&w->rng, vi_rng_below(&w->rng, 2) ? 7200 : 120)) * VI_SEC;
    g->phase = vi_rng_below(&w->rng, 7200) * VI_SEC;
    g->demand_pct = 10 + vi_rng_below(&w->rng, 60);
    g->used_kb = g->base_kb = kb / 100 * (45 + vi_rng_below(&w->rng, 25));
    g->next_peak = w->all.now + vi_rng_below(&w->rng, 480) * VI_SEC;
    g->epoch = 1;
    in->vcpus = hostile ? 1 + vi_rng_below(&w->rng, 4) : 1;
    in->current_kb = in->target_kb = in->own_kb = kb;
    in->min_kb = n % 4 ? kb / 4 : 0;
    in->max_kb = hostile ? kb * (1 + vi_rng_below(&w->rng, 16)) : 2 * kb;
}

static void draw_host(struct hw *w)
{
    struct hw_host *h = &w->host[w->all.n_hosts];
    h->delay_s = vi_rng_below(&w->rng, 30) / 10.0;
    h->next = w->all.now + vi_rng_below(&w->rng, 5) * VI_SEC;
    balancers_add_host(&w->all);
}

struct hw *hw_new(uint64_t seed)
{
    struct hw *w = zeroed(1, sizeof *w);
    unsigned busy;

    w->trace = setting("TRACE", 0);
    vi_rng_seed(&w->rng, seed);
    balancers_open(&w->all, seed, HW_HOSTS, HW_GUESTS);
    w->all.probes_wait = true;
    w->all.no_history = true; /* so guests return sooner, and try the budget harder */
    w->all.overhead = 2 * VI_SEC;
    w->all.kbps = FLOW_KBPS;
    w->all.effect = effect;
    if (seed % 2) { /* an operator's own figures */
        w->all.cfg.moves_per_hour = 1 + vi_rng_below(&w->rng, 6);
        w->all.cfg.cooldown = (10 + vi_rng_below(&w->rng, 60)) * VI_SEC;
        w->all.cfg.no_return = (10 + vi_rng_below(&w->rng, 120)) * VI_SEC;
        w->all.cfg.settle = vi_rng_below(&w->rng, 20) * VI_SEC;
    }
    w->all.now = w->begun = 10 * VI_HOUR;
    w->cpus = 2 + vi_rng_below(&w->rng, 3);
    w->total_kb = (2048 + 512 * vi_rng_below(&w->rng, 9)) * HW_MIB;
    w->dom0_kb = 512 * HW_MIB;
    for (unsigned i = 0; i < HW_ENVS; i++)
        w->env[i] = (struct policy_env){.id = balancer_id('e', i), .shares = 100, .priority = 50};
    for (unsigned i = 2 + vi_rng_below(&w->rng, seed % 5 == 0 ? 10 : 5); i > 0; i--)
        draw_host(w);
    for (unsigned n = 1 + vi_rng_below(&w->rng, seed % 5 == 0 ? 16 : 8); n > 0; n--)
        draw_guest(w, 0, (128 + 64 * vi_rng_below(&w->rng, 4)) * HW_MIB, true);
    busy = w->all.n_hosts;
    for (unsigned i = vi_rng_below(&w->rng, 5); i > 0 && w->all.n_hosts < HW_HOSTS; i--)
        draw_host(w); /* empty ones */
    if (seed % 3 == 0)
        conspire(w);
    for (unsigned n = 2 * busy; n > 0 && w->all.n_guests < HW_GUESTS; n--)
        draw_guest(w, 1 + n % 2, (256 + 128 * vi_rng_below(&w->rng, 3)) * HW_MIB, false);
    return w;
}

void hw_free(struct hw *w)
{
    balancers_close(&w->all);
    free(w);
}

/* ---- what guests do and say ---- */

static double level(struct hw *w, const struct hw_guest *g, enum hw_way way)
{
    vi_time t = w->all.now - w->begun + g->phase;
    switch (way) {
    case HW_SWINGS: return t % g->period < g->period / 2 ? 1 : 0.01;
    case HW_RANDOM: return vi_rng_below(&w->rng, 101) / 100.0;
    case HW_HUNTED: return !g->moved_at || w->all.now - g->moved_at < 8 * VI_MIN ? 1 : 0.1;
    default: return 1;
    }
}

/* Of any size. In this order: C has none for the two sides of <<. */
static uint64_t wild(struct vi_rng *r, uint32_t bits)
{
    uint32_t by = vi_rng_below(r, bits);
    return (uint64_t)vi_rng_below(r, 1 << 30) << by;
}

static void report(struct hw *w, struct hw_guest *g)
{
    struct policy_guest *in = g->in;
    uint64_t claims = g->used_kb;
    if (g->hostile && g->memory == HW_STALE && w->all.now - w->begun > VI_MIN)
        return;
    in->sequence++;
    in->total_kb = in->current_kb;
    in->swap_kb = 0;
    if (g->hostile)
        claims = (uint64_t)((double)in->current_kb * level(w, g, g->memory));
    in->available_kb = in->current_kb > claims ? in->current_kb - claims : 0;
    if (!g->hostile)
        return;
    if (g->memory == HW_SWAPS)
        in->swap_kb = (uint64_t)vi_rng_below(&w->rng, 1 << 30);
    if (g->memory == HW_ABSURD) {
        in->available_kb = wild(&w->rng, 30);
        in->total_kb = wild(&w->rng, 30);
    }
}

static void want(struct hw *w, struct hw_guest *g)
{
    if (g->hostile)
        g->demand_pct = 100.0 * g->in->vcpus * level(w, g, g->cpu);
    else if (vi_rng_below(&w->rng, 900) == 0)
        g->demand_pct = 10 + vi_rng_below(&w->rng, 60);
    if (g->hostile)
        return;
    /* it works, or idles for long with a short peak now and then */
    if (vi_rng_below(&w->rng, 1800) == 0 && w->all.now >= g->base_until) {
        g->base_kb =
            g->in->max_kb / 200 * (vi_rng_below(&w->rng, 2) ? 10 : 45 + vi_rng_below(&w->rng, 25));
        g->base_until = w->all.now + w->all.cfg.period; /* no host could see a shorter use */
    }
    if (w->all.now >= g->next_peak + VI_MIN)
        g->next_peak = w->all.now + (4 + vi_rng_below(&w->rng, 4)) * VI_MIN;
    g->used_kb = w->all.now >= g->next_peak ? g->base_kb + g->in->max_kb / 20 : g->base_kb;
    if (g->used_kb >= g->peak_kb || w->all.now - g->peak_at > 9 * VI_MIN) {
        g->peak_kb = g->used_kb;
        g->peak_at = w->all.now;
    }
}

/* ---- a host's second ---- */

static unsigned on_host(struct hw *w, unsigned host, struct hw_guest **out)
{
    unsigned n = 0;
    for (unsigned i = 0; i < w->all.n_guests; i++)
        if (w->guest[i].host == host)
            out[n++] = &w->guest[i];
    return n;
}

/* The environments are due equal parts, and so are the guests of an honest one. */
static void find_due(struct hw_guest **of, unsigned n, double capacity, double *due)
{
    double all[HW_ENVS] = {0}, parts[HW_ENVS], equal[HW_GUESTS];
    for (unsigned i = 0; i < HW_GUESTS; i++)
        equal[i] = 1;
    for (unsigned i = 0; i < n; i++)
        all[of[i]->env] += of[i]->demand_pct;
    policy_divide(capacity, HW_ENVS, all, equal, parts);

    for (unsigned e = 0; e < HW_ENVS; e++) {
        double wants[HW_GUESTS] = {0}, gets[HW_GUESTS];
        for (unsigned i = 0; i < n; i++)
            wants[i] = of[i]->env == e ? of[i]->demand_pct : 0;
        policy_divide(parts[e], n, wants, equal, gets);
        for (unsigned i = 0; i < n; i++)
            due[i] += gets[i];
    }
}

/* The CPU by the weight of each busy vCPU; beside it what each guest is due. */
static void share_cpu(struct hw *w, unsigned host)
{
    struct hw_guest *of[HW_GUESTS];
    double wants[HW_GUESTS] = {0}, weights[HW_GUESTS] = {0}, got[HW_GUESTS], due[HW_GUESTS] = {0};
    unsigned n = on_host(w, host, of);
    double capacity = 100.0 * w->cpus - w->all.cfg.dom0_pct;
    for (unsigned i = 0; i < n; i++) {
        wants[i] = of[i]->demand_pct;
        weights[i] = of[i]->in->weight * fmax(1, ceil(wants[i] / 100));
    }
    policy_divide(capacity, n, wants, weights, got);
    find_due(of, n, capacity, due);
    for (unsigned i = 0; i < n; i++) {
        of[i]->got_pct = got[i];
        of[i]->in->cpu_time_ns += (uint64_t)(got[i] * 1e7);
        of[i]->in->steal_ms += (uint64_t)((wants[i] - got[i]) * 10);
        of[i]->fair_s += due[i] / 100;
        of[i]->got_s += got[i] / 100;
    }
}

/* ---- evaluations ---- */

static bool env_here(struct hw *w, unsigned env, unsigned host)
{
    for (unsigned i = 0; i < w->all.n_guests; i++)
        if (w->guest[i].env == env && w->guest[i].host == host)
            return true;
    return false;
}

/* Guests elsewhere of the environments that are here, as was stated a little while ago. */
static unsigned places_of(struct hw *w, unsigned n, struct policy_place *out)
{
    unsigned k = 0;
    for (unsigned i = 0; i < w->all.n_guests; i++) {
        const struct hw_guest *g = &w->guest[i];
        bool news = g->moved_at && (double)(w->all.now - g->moved_at) < w->host[n].delay_s * 1e6;
        unsigned at = news ? w->all.guest[i].from : g->host;
        if (at == n || g->host == n || !env_here(w, g->env, n))
            continue;
        out[k] = (struct policy_place){.env = g->in->env,
                                       .guest = g->in->uuid,
                                       .host = w->all.host[at].id,
                                       .epoch = g->epoch - news};
        policy_rule_tag(&g->in->uuid, out[k++].tag);
    }
    return k;
}

static void evaluate(struct hw *w, unsigned n)
{
    struct policy_guest guests[HW_GUESTS];
    struct policy_place places[HW_GUESTS];
    struct policy_snapshot s = {.cpus = w->cpus,
                                .total_kb = w->total_kb,
                                .dom0_kb = w->dom0_kb,
                                .guests = guests,
                                .envs = w->env,
                                .n_envs = HW_ENVS,
                                .rules = {.place = places, .n_places = places_of(w, n, places)}};
    uint64_t taken = w->dom0_kb;
    for (unsigned i = 0; i < w->all.n_guests; i++) {
        if (w->guest[i].host != n)
            continue;
        guests[s.n_guests++] = *w->guest[i].in;
        taken += w->guest[i].in->current_kb;
    }
    s.free_kb = w->total_kb > taken ? w->total_kb - taken : 0;
    balancer_evaluate(&w->all, n, &s);
}

/* ---- moves ---- */

/* A hostile environment can always pass for a job. */
static unsigned budget_of(const struct hw *w, unsigned env)
{
    unsigned guests = 0;
    for (const struct hw_guest *g = w->guest; g < w->guest + w->all.n_guests; g++)
        guests += g->env == env;
    return w->all.cfg.moves_per_hour * (guests > 8 ? guests : 8) / 8;
}

/* No environment moves more in any hour than its budget, whichever hosts its guests were on; but
 * who got a guest and was not told in that hour what had been seen elsewhere may make it one more.
 */
static void count_move(struct hw *w, const struct hw_guest *g, bool heard)
{
    unsigned n = 0, more = 0;
    if (w->n_moves >= HW_MOVES) {
        fail_once(w->failure, "more than %u moves", HW_MOVES);
        return;
    }
    w->move[w->n_moves++] = (struct hw_move){g->env, w->all.now, heard};
    for (const struct hw_move *m = w->move; m < w->move + w->n_moves; m++)
        if (m->env == g->env && w->all.now - m->at < VI_HOUR) {
            n++;
            more += !m->heard;
        }
    w->most_in_hour = n > w->most_in_hour ? n : w->most_in_hour;
    if (n > budget_of(w, g->env) + more)
        fail_once(w->failure, "environment %u has moved %u times in an hour", g->env, n);
}

/* What the new host asks the old one; one answer in fifty is lost. */
static bool hear_of_moves(struct hw *w, const struct hw_guest *g, unsigned from)
{
    uint8_t q[POLICY_MOVES], a[POLICY_MOVES];
    int n = policy_moves_ask(&g->in->env, q);
    n = policy_moves_tell(w->all.host[from].core, w->all.now, q, (size_t)n, a);
    if (vi_rng_below(&w->rng, 50) == 0)
        return false;
    if (n < 0 ||
        policy_moves_heard(w->all.host[g->host].core, w->all.now, &g->in->env, a, (size_t)n))
        fail_once(w->failure, "the moves of an environment can't be told");
    return true;
}

static void arrived(struct balancers *all, unsigned guest)
{
    struct hw *w = (struct hw *)all;
    struct hw_guest *g = &w->guest[guest];
    g->host = all->guest[guest].to;
    g->moved_at = all->now;
    g->epoch++;
    count_move(w, g, hear_of_moves(w, g, all->guest[guest].from));
}

/* ---- a second ---- */

/* A guest comes only when others have given up the memory that was promised to it. */
static void wait_for_memory(struct hw *w)
{
    for (unsigned k = 0; k < w->all.n_moving; k++) {
        struct balanced_guest *g = &w->all.guest[w->all.moving[k]];
        if (charged(w, g->to, true) > w->total_kb)
            g->arrives += VI_SEC;
    }
}

void hw_second(struct hw *w)
{
    w->all.now += VI_SEC;
    wait_for_memory(w);
    balancers_end_migrations(&w->all, arrived);
    for (unsigned i = 0; i < w->all.n_guests; i++)
        want(w, &w->guest[i]);
    for (unsigned n = 0; n < w->all.n_hosts; n++)
        share_cpu(w, n);
    for (struct hw_guest *g = w->guest; g < w->guest + w->all.n_guests; g++) {
        if (g->obeys && !g->in->frozen)
            g->in->current_kb = g->in->target_kb;
        report(w, g);
    }

    for (unsigned n = 0; n < w->all.n_hosts; n++) {
        balancer_answer_probes(&w->all, n);
        if (w->all.now >= w->host[n].next) {
            w->host[n].next += w->all.cfg.period;
            evaluate(w, n);
        }
        if (charged(w, n, false) > w->total_kb)
            fail_once(w->failure, "host %u has given %.0f MiB more than it has", n,
                      (double)(charged(w, n, false) - w->total_kb) / 1024);
    }
}
