/* Hosts that have nothing but the policy core. See balancer.h. */
#include "tests/sim/host/balancer.h"

#include <stdlib.h>

#include "tests/sim/engine/tools.h"

struct vi_id balancer_id(char kind, unsigned n)
{
    return (struct vi_id){
        .b = {(uint8_t)kind, (uint8_t)(n >> 16), (uint8_t)(n >> 8), (uint8_t)n, 1}};
}

unsigned balancer_number(const struct vi_id *id)
{
    return (unsigned)id->b[1] << 16 | (unsigned)id->b[2] << 8 | id->b[3];
}

/* ---- summaries ---- */

static uint64_t mix(uint64_t x)
{
    x = (x ^ (x >> 30)) * UINT64_C(0xbf58476d1ce4e5b9);
    x = (x ^ (x >> 27)) * UINT64_C(0x94d049bb133111eb);
    return x ^ (x >> 31);
}

bool balancer_summary(const struct balancers *all, unsigned reader, unsigned of,
                      struct place_host *out)
{
    const struct balancer *h = &all->host[of];

    for (unsigned k = 0; k < BALANCER_SUMMARIES && k < h->n_said && !h->off; k++) {
        unsigned which = h->n_said - 1 - k;
        uint64_t draw =
            mix(mix(all->seed) + ((uint64_t)reader << 40) + ((uint64_t)of << 20) + which);
        vi_time delay = (vi_time)(draw % (all->delay_s + 1)) * VI_SEC,
                at = h->said[which % BALANCER_SUMMARIES].at;

        if (at + delay > all->now)
            continue;
        out->id = h->id;
        out->load = h->said[which % BALANCER_SUMMARIES].load;
        out->age = all->now - at;
        out->planned = 0;
        return true;
    }
    return false;
}

static unsigned peers_of(void *arg, vi_time now, struct place_host *out, unsigned most)
{
    struct balancer *h = arg;
    unsigned n = 0, reader = balancer_number(&h->id), hosts = h->all->n_hosts,
             from = most < hosts ? vi_rng_below(&h->rng, hosts) : 0;

    (void)now;
    for (unsigned k = 0; k < hosts && n < most; k++) {
        unsigned of = (from + k) % hosts;

        n += of != reader && balancer_summary(h->all, reader, of, &out[n]);
    }
    return n;
}

static void publish(struct balancer *h, const struct policy_effect *fx)
{
    unsigned at = h->n_said % BALANCER_SUMMARIES;

    if (!fx->len || policy_summary_decode(&h->said[at].load, fx->data, fx->len))
        return;
    h->said[at].at = h->all->now;
    h->n_said++;
}

/* ---- probes and migrations ---- */

static void answer(struct balancer *asker, const struct policy_effect *fx)
{
    const struct balancer *h = &asker->all->host[balancer_number(&fx->peer)];
    uint8_t out[POLICY_PROBE];
    struct policy_event ev = {
        .kind = POLICY_EV_PROBED, .guest = fx->guest, .peer = fx->peer, .data = out};
    int n = policy_probe_answer(h->core, h->all->now, &asker->id, fx->data, fx->len, h->reserved_kb,
                                h->reserved_pct, h->arrivals, out);

    ev.err = n < 0 ? n : 0;
    ev.len = n > 0 ? (size_t)n : 0;
    policy_step(asker->core, h->all->now, &ev);
}

static void begin_migration(struct balancer *from, const struct policy_effect *fx)
{
    struct balancers *all = from->all;
    struct balancer *to = &all->host[balancer_number(&fx->peer)];
    struct balanced_guest *g = &all->guest[balancer_number(&fx->guest)];
    uint64_t kb = to->reserved_kb;
    double pct = to->reserved_pct;
    char why[120];
    struct policy_event ev = {
        .kind = POLICY_EV_MOVED, .guest = fx->guest, .peer = fx->peer, .why = why};

    policy_promised(to->core, all->now, &from->id, &kb, &pct);
    ev.err = policy_can_take(to->core, &fx->needs, kb, pct, to->arrivals, why, sizeof why);
    if (ev.err) {
        all->refused++;
        policy_step(from->core, all->now, &ev);
        return;
    }

    g->is.frozen = true;
    g->from = balancer_number(&from->id);
    g->to = balancer_number(&to->id);
    g->needs = fx->needs;
    g->arrives = all->now + all->overhead + (vi_time)((double)g->is.current_kb / all->kbps * 1e6);
    to->reserved_kb += g->needs.kb;
    to->reserved_pct += g->needs.pct;
    to->arrivals++;
    all->moving[all->n_moving++] = balancer_number(&fx->guest);
}

static void end_migration(struct balancers *all, struct balanced_guest *g)
{
    struct balancer *from = &all->host[g->from], *to = &all->host[g->to];
    struct policy_event ev = {
        .kind = POLICY_EV_ARRIVED, .guest = g->is.uuid, .peer = from->id, .needs = g->needs};
    uint8_t question[POLICY_HISTORY], told[POLICY_HISTORY];
    int n = policy_history_ask(&ev.guest, question);

    to->reserved_kb -= g->needs.kb;
    to->reserved_pct -= g->needs.pct;
    to->arrivals--;
    g->is.frozen = false;
    g->is.domid++;
    policy_step(to->core, all->now, &ev);

    n = policy_history_tell(from->core, all->now, question, (size_t)n, told);
    if (n > 0 && !all->no_history)
        (void)policy_history_heard(to->core, all->now, &ev.guest, &from->id, told, (size_t)n);

    ev.kind = POLICY_EV_MOVED;
    ev.peer = to->id;
    policy_step(from->core, all->now, &ev);
}

void balancers_end_migrations(struct balancers *all,
                              void (*arrived)(struct balancers *all, unsigned guest))
{
    for (unsigned k = 0; k < all->n_moving;) {
        unsigned guest = all->moving[k];

        if (all->guest[guest].arrives > all->now) {
            k++;
            continue;
        }
        all->moving[k] = all->moving[--all->n_moving];
        end_migration(all, &all->guest[guest]);
        arrived(all, guest);
    }
}

bool balancer_is_quiet(const struct balancers *all, unsigned host)
{
    for (unsigned k = 0; k < all->n_moving; k++)
        if (all->guest[all->moving[k]].from == host)
            return false;
    return !all->host[host].arrivals;
}

/* ---- effects ---- */

/* No summary needs a refresh here. */
static void carry_out(struct balancers *all, unsigned host)
{
    struct balancer *h = &all->host[host];
    const struct policy_effect *next;

    while ((next = policy_effect(h->core))) {
        struct policy_effect fx = *next;

        if (fx.kind == POLICY_FX_SCHED)
            all->guest[balancer_number(&fx.guest)].is.weight = fx.weight;

        if (fx.kind == POLICY_FX_PROBE && all->probes_wait)
            *APPEND(h->probe, h->n_probes) = fx;
        else if (fx.kind == POLICY_FX_PROBE)
            answer(h, &fx);
        else if (fx.kind == POLICY_FX_MOVE)
            begin_migration(h, &fx);
        else if (fx.kind == POLICY_FX_SUMMARY)
            publish(h, &fx);
        else
            all->effect(all, host, &fx);
    }
}

void balancer_answer_probes(struct balancers *all, unsigned host)
{
    struct balancer *h = &all->host[host];

    if (!h->n_probes)
        return;
    for (unsigned k = 0; k < h->n_probes; k++)
        answer(h, &h->probe[k]);
    h->n_probes = 0;
    carry_out(all, host);
}

void balancer_evaluate(struct balancers *all, unsigned host, const struct policy_snapshot *s)
{
    const struct balancer *h = &all->host[host];
    struct policy_event ev = {.kind = POLICY_EV_EVALUATE, .snapshot = *s};

    ev.snapshot.self = h->id;
    ev.snapshot.reserved_kb = h->reserved_kb;
    ev.snapshot.reserved_pct = h->reserved_pct;
    ev.snapshot.arrivals = h->arrivals;
    policy_step(h->core, all->now, &ev);
    carry_out(all, host);
}

/* ---- all of them ---- */

void balancers_open(struct balancers *all, uint64_t seed, unsigned hosts, unsigned guests)
{
    all->seed = seed;
    all->host = zeroed(hosts, sizeof *all->host);
    all->guest = zeroed(guests, sizeof *all->guest);
    all->moving = zeroed(guests, sizeof *all->moving);
    policy_config_init(&all->cfg);
    all->cfg.automatic = true;
    all->cfg.peers = peers_of;
}

void balancers_add_host(struct balancers *all)
{
    unsigned n = all->n_hosts++;
    struct balancer *h = &all->host[n];

    h->all = all;
    h->id = balancer_id('p', n);
    vi_rng_seed(&h->rng, mix(all->seed + n));
    all->cfg.peers_arg = h;
    h->core = must_have(policy_new(&all->cfg, &h->rng, all->now));
}

struct policy_guest *balancers_add_guest(struct balancers *all, const char *kind, unsigned env)
{
    unsigned n = all->n_guests++;
    struct policy_guest *g = &all->guest[n].is;

    g->uuid = balancer_id('g', n);
    g->env = balancer_id('e', env);
    snprintf(g->name, sizeof g->name, "%s-%u", kind, n);
    g->domid = 1;
    g->weight = g->own_weight = 256;
    g->report = g->running = g->movable = true;
    return g;
}

void balancers_close(struct balancers *all)
{
    for (unsigned n = 0; n < all->n_hosts; n++) {
        policy_free(all->host[n].core);
        free(all->host[n].probe);
    }
    free(all->host);
    free(all->guest);
    free(all->moving);
}
