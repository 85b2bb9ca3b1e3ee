/* On random domains, no caller takes a host that the filter forbids, and a plan is what the drain
 * then does. `forbids()` says again what the filter should, so that a fault in it shows, too. */
#include "tests/unit/policy/host/one_host.h"

#include "policy/place/standby.h"

#define SEEDS  200
#define GUESTS 8
#define PEERS  6
#define OLD    17 /* the digest of a CPU that some guests can't use */

static struct world {
    uint64_t seed;
    struct vi_rng rng;
    struct policy_rule rule[GUESTS + 1];
    bool needs_new_cpu[GUESTS];
    unsigned n_moves, n_done;
    struct policy_effect move[GUESTS];
} w;
static struct policy_plan plan;
static unsigned checked; /* choices, on all seeds */

static unsigned below(unsigned n)
{
    return vi_rng_below(&w.rng, n);
}

/* Guests and peers have their numbers in their ids. */
static unsigned number_of(const struct vi_id *id)
{
    return id->b[2];
}

static unsigned exclusions(void *arg, const struct vi_id *guest, const struct place_exclusion **out)
{
    static const struct place_exclusion old = {.cpu = OLD, .reason = PLACE_FEATURES};

    (void)arg;
    *out = &old;
    return w.needs_new_cpu[number_of(guest)];
}

static bool unsent(void *arg, const struct vi_id *guest, uint64_t *kb)
{
    (void)arg, (void)guest, (void)kb;
    return false;
}

/* ---- a random domain ---- */

static void add_peer(void)
{
    struct policy_load *l = &h.peer[ph_peer(&h, below(6000), 0)].load;

    l->capacity_pct = 200 << below(3);
    l->lasting_pct = l->demand_pct = below((unsigned)l->capacity_pct);
    l->lasting_known = below(2);
    l->packs = true;
    l->guests = 1;
    l->cpu = below(4) ? 1 : OLD;
    l->pool_cpus = below(5) ? 0 : 2;
    l->other_pools_pct = l->pool_cpus ? l->demand_pct / 2 : 0;
    l->draining = !below(8);
    l->has_failed = !below(8);
    l->disk_known = true;
    l->disk_free_kb = below(3) * 1000 * PH_MIB;
}

static void add_to_rule(struct policy_rule *r, const struct vi_id *guest)
{
    policy_rule_tag(guest, r->guest[r->n++]);
}

static void add_guest(unsigned n)
{
    uint64_t mib = 100 + 7 * n + 200 * below(8); /* no two alike, so their order is certain */
    struct policy_guest *g = &h.guest[ph_guest(&h, mib, mib / 2, mib)];

    g->vcpus = 1U << below(4);
    g->extra_kb = below(2) * 30 * PH_MIB;
    g->space_kb = below(3) ? 0 : 1500 * PH_MIB;
    g->receiver = below(4) ? g->receiver : h.peer[below(h.n_peers)].id;
    g->swaps_with = below(6) ? g->swaps_with : h.peer[below(h.n_peers)].id;
    h.pct[n] = 10 + below(g->vcpus > 1 ? 180 : 80);
    w.needs_new_cpu[n] = !below(3);
    guest_at(g->uuid, &h.s.self);

    if (!below(4))
        add_to_rule(&w.rule[0], &g->uuid);
    if (!below(3)) {
        struct policy_rule *r = &w.rule[h.s.rules.n++];

        *r = (struct policy_rule){g->env, h.s.rules.n,
                                  .kind = below(4) ? POLICY_RULE_NEVER : POLICY_RULE_PIN,
                                  .host = h.peer[below(h.n_peers)].id};
        add_to_rule(r, &g->uuid);
    }
}

static void perform(struct policy_host *unused, const struct policy_effect *fx);

static void make_domain(uint64_t seed, unsigned cpus, bool packs)
{
    w = (struct world){.seed = seed};
    vi_rng_seed(&w.rng, seed);
    ph_init(&h);
    h.s.self = ph_id('s', 0);
    h.s.cpus = cpus;
    h.s.rules = (struct policy_rules){w.rule, 1, .place = place};
    w.rule[0] = (struct policy_rule){h.env[0].id, 1, .kind = POLICY_RULE_SPREAD};
    h.cfg.exclusions = exclusions;
    h.cfg.unsent = unsent;
    h.cfg.pack = packs;
    h.cfg.departures_max = (unsigned)(seed % 5);
    h.cfg.forecast_after = VI_MIN;
    h.perform = perform;

    for (unsigned n = 1 + below(PEERS); n > 0; n--)
        add_peer();
    for (unsigned i = 0, n = 1 + below(GUESTS); i < n; i++)
        add_guest(i);
    ph_open(&h);
}

/* ---- what is checked ---- */

static const char *forbids(const struct policy_guest *g, const struct place_host *q)
{
    uint8_t tag[POLICY_RULE_TAG];

    policy_rule_tag(&g->uuid, tag);
    if (q->load.draining)
        return "draining";
    if (q->load.free_kb < g->current_kb + g->extra_kb)
        return "memory";
    if (q->load.disk_free_kb < g->space_kb && !vi_id_equal(&g->swaps_with, &q->id))
        return "disk space";
    if (w.needs_new_cpu[number_of(&g->uuid)] && q->load.cpu == OLD)
        return "CPU features";
    return policy_rule_against(&h.s.rules, &g->env, tag, &q->id) ? "a rule" : NULL;
}

static void check(const struct vi_id *guest, const struct vi_id *host)
{
    const char *why = forbids(&h.guest[number_of(guest)], &h.peer[number_of(host)]);

    if (why)
        fail_msg("seed %u: guest %u goes to host %u despite %s", (unsigned)w.seed, number_of(guest),
                 number_of(host), why);
    checked++;
}

static void perform(struct policy_host *unused, const struct policy_effect *fx)
{
    (void)unused;
    if (fx->kind == POLICY_FX_MOVE || fx->kind == POLICY_FX_PROBE)
        check(&fx->guest, &fx->peer);
    if (fx->kind == POLICY_FX_MOVE) {
        assert_true(w.n_moves < GUESTS);
        w.move[w.n_moves++] = *fx;
    }
}

/* Evaluates, answers the probes, and completes the migrations before the next evaluation. */
static void run(unsigned evaluations)
{
    while (evaluations--) {
        unsigned probes = h.t.probes;

        ph_evaluate(&h);
        for (unsigned n = 0; n < h.n_peers && h.t.probes > probes; n++)
            ph_answer(&h, n, true);
        while (w.n_done < w.n_moves) {
            const struct policy_effect *fx = &w.move[w.n_done++];
            unsigned g = number_of(&fx->guest), to = number_of(&fx->peer);

            h.peer[to].load.free_kb -= fx->needs.kb;
            h.peer[to].load.demand_pct += fx->needs.pct;
            h.peer[to].load.lasting_pct += fx->needs.pct;
            h.peer[to].load.disk_free_kb -=
                vi_id_equal(&h.guest[g].swaps_with, &fx->peer) ? 0 : h.guest[g].space_kb;
            place[g].host = fx->peer;
            h.guest[g].running = false;
            h.pct[g] = 0;
            ph_moved(&h, g, to, 0);
        }
    }
}

/* ---- the callers ---- */

enum caller { BALANCING, PACKING, ORDER, DRAIN, SHUTDOWN };

static void play(enum caller caller)
{
    checked = 0;
    for (uint64_t seed = 1; seed <= SEEDS / 2; seed++) {
        struct vi_id to;
        char why[200];

        make_domain(seed, caller == BALANCING ? 2 : 4, caller == PACKING);
        for (unsigned g = 0; caller == PACKING && g < h.s.n_guests; g++)
            h.pct[g] /= 10;
        run(2);
        for (unsigned g = 0; caller == ORDER && g < h.s.n_guests; g++)
            if (!policy_operator_choice(h.p, h.now, &h.guest[g].uuid, &to, why, sizeof why))
                check(&h.guest[g].uuid, &to);
        if (caller == DRAIN)
            policy_set_draining(h.p, h.now, true);
        if (caller == SHUTDOWN)
            policy_rush(h.p, h.now, h.now + 10 * VI_MIN);
        run(caller == ORDER ? 0 : caller <= PACKING ? 30 : GUESTS);
        ph_close(&h);
    }
    assert_true(checked >= 20);
}

static void no_caller_takes_a_forbidden_host(void **unused)
{
    (void)unused;
    for (enum caller caller = BALANCING; caller <= SHUTDOWN; caller++)
        play(caller);
}

/* A host that the filter refuses may keep a copy, but only behind all that it permits. */
static void a_standby_is_forbidden_only_if_all_are(void **unused)
{
    (void)unused;
    checked = 0;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        make_domain(seed, 16, false);
        run(2);
        for (const struct policy_guest *g = h.guest; g < h.guest + h.s.n_guests; g++) {
            const struct place_guest asks = policy_asks(h.p, &g->uuid);
            struct place_candidates best = {g->uuid, .guest = &asks};
            bool is_any_permitted = false;

            for (const struct place_host *q = h.peer; q < h.peer + h.n_peers; q++) {
                place_add_candidate(&best, q);
                is_any_permitted |= !forbids(g, q);
            }
            assert_int_equal(best.n, h.n_peers);
            if (is_any_permitted)
                check(&g->uuid, &best.host[0]);
        }
        ph_close(&h);
    }
    assert_true(checked > SEEDS);
}

static unsigned planned_exclusions(struct policy_plan *p, unsigned guest,
                                   const struct place_exclusion **out)
{
    return exclusions(NULL, &p->guest[guest].uuid, out);
}

/* Asks as `violin plan --without` does. The drained host is the last one. */
static void make_plan(void)
{
    plan.n_hosts = h.n_peers + 1;
    plan.n_guests = h.s.n_guests;
    plan.exclusions = planned_exclusions;
    for (unsigned i = 0; i < h.n_peers; i++)
        plan.host[i] = (struct plan_host){h.peer[i], .known = true};
    plan.host[h.n_peers] = (struct plan_host){{h.s.self, .load = *policy_own_load(h.p)},
                                              .known = true,
                                              .without = true,
                                              .departures_most = policy_departures_most(h.p)};

    for (unsigned i = 0; i < h.s.n_guests; i++) {
        const struct policy_guest *g = &h.guest[i];
        const struct place_guest asks = policy_asks(h.p, &g->uuid);

        plan.guest[i] = (struct plan_guest){g->uuid,
                                            g->env,
                                            g->current_kb,
                                            g->current_kb,
                                            .pct = asks.pct,
                                            .movable = true,
                                            .running = true,
                                            .host = h.n_peers,
                                            .extra_kb = g->extra_kb,
                                            .asks = {.vcpus = g->vcpus,
                                                     .disk_kb = g->space_kb,
                                                     .standby = g->swaps_with,
                                                     .receiver = g->receiver}};
    }
    policy_plan(h.p, &plan);
}

static void a_plan_is_what_the_drain_does(void **unused)
{
    (void)unused;
    checked = 0;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        unsigned n = 0;

        make_domain(seed, 16, false);
        run(2);
        assert_int_equal(w.n_moves, 0);
        make_plan();
        policy_set_draining(h.p, h.now, true);
        run(GUESTS + 1);

        for (; n < plan.n_moves && !plan.move[n].makes_room; n++)
            if (n >= w.n_moves || plan.move[n].guest != number_of(&w.move[n].guest) ||
                plan.move[n].to != number_of(&w.move[n].peer))
                fail_msg("seed %u: the migration %u differs", (unsigned)seed, n);
        assert_int_equal(n, w.n_moves);
        ph_close(&h);
    }
    assert_true(checked > SEEDS);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(no_caller_takes_a_forbidden_host),
        cmocka_unit_test(a_standby_is_forbidden_only_if_all_are),
        cmocka_unit_test(a_plan_is_what_the_drain_does),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
