/* The hosts as nodes of the engine: their power, their processes and their lines. See world.h. */
#include "tests/sim/survive/world.h"

#include <sodium.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#define PULSE     (250 * VI_MSEC)
#define BOOTS_FOR (30 * VI_SEC)

vi_time sv_now(const struct sv_world *w)
{
    return world_now(w->engine);
}

vi_time sv_clock(const struct sv_host *h)
{
    return world_node_now(h->w->engine, h->n) - h->booted_at;
}

struct sv_host *sv_host_of(const struct sv_world *w, const struct vi_id *id)
{
    return &w->host[id->b[0]];
}

unsigned sv_guest_of(const struct vi_id *id)
{
    return id->b[0];
}

void sv_trace(const struct sv_host *h, const char *format, ...)
{
    va_list args;
    if (!h->w->trace)
        return;
    printf("%8.3f host %u: ", (double)sv_now(h->w) / VI_SEC, h->n);
    va_start(args, format);
    vprintf(format, args);
    va_end(args);
    putchar('\n');
}

bool sv_passes(const struct sv_host *from, const struct sv_host *to)
{
    return from == to ||
           (!from->mute && !to->deaf && !(to->line_cut && (from->n + 1) % to->w->n_hosts == to->n));
}

static bool is_awake(const struct sv_host *h)
{
    return h->core && !h->hung && !h->paused;
}

bool sv_connected(const struct sv_host *a, const struct sv_host *b)
{
    return is_awake(a) && is_awake(b) && sv_passes(a, b) && sv_passes(b, a);
}

/* ---- nodes ---- */

static unsigned agent_of(const struct sv_host *h)
{
    return h->w->n_hosts + h->n;
}

void sv_set_clock(struct sv_host *h, double rate)
{
    world_clock_rate(h->w->engine, h->n, rate);
    world_clock_rate(h->w->engine, agent_of(h), rate);
}

void sv_touch(struct sv_host *h)
{
    world_touch(h->w->engine, h->n);
    world_touch(h->w->engine, agent_of(h));
}

struct node {
    struct sv_host *h;
    bool is_agent;
};

static void *start(void *arg, unsigned n, vi_time now)
{
    struct sv_world *w = arg;
    struct node *node = zeroed(1, sizeof *node);
    (void)now;
    *node = (struct node){&w->host[n % w->n_hosts], n >= w->n_hosts};
    if (node->is_agent)
        node->h->tenures->ending = false;
    else
        sv_peer_start(node->h);
    return node;
}

static void stop(void *arg)
{
    struct node *node = arg;
    if (node->is_agent)
        node->h->n_jobs = 0;
    else
        sv_peer_end(node->h);
    free(node);
}

static void deliver(void *node, vi_time now, unsigned from, const uint8_t *data, size_t len)
{
    (void)now;
    sv_peer_receive(((struct node *)node)->h, from, data, len);
}

static void tick(void *arg, vi_time now)
{
    struct node node = *(struct node *)arg;
    (void)now;
    if (node.is_agent)
        sv_agent_tick(node.h);
    else
        sv_peer_tick(node.h);
    world_touch(node.h->w->engine, node.is_agent ? node.h->n : agent_of(node.h));
}

static vi_time deadline(const void *arg)
{
    const struct node *node = arg;
    vi_time at = node->is_agent ? sv_agent_deadline(node->h) : sv_peer_deadline(node->h);
    return at == VI_NEVER ? at : at + node->h->booted_at;
}

static void set_node(struct world *engine, unsigned n, bool exists, bool stands)
{
    if (!exists)
        world_crash(engine, n);
    else if (!stands)
        world_start(engine, n);
    if (stands)
        world_pause(engine, n);
    else
        world_resume(engine, n);
}

void sv_apply(struct sv_host *h)
{
    struct world *engine = h->w->engine;
    if (h->off && h->powered)
        sv_machine_off(h);
    else if (!h->off && !h->powered)
        sv_machine_boot(h);
    if (h->stopped && h->powered && !h->hung && !h->agent_hung && !h->tenures->ending) {
        h->tenures->ending = true;
        tenures_enforce(h->tenures);
    }
    set_node(engine, agent_of(h), !h->off && !h->stopped, h->hung || h->agent_hung);
    set_node(engine, h->n, !h->off && !h->stopped && !h->crashed, h->hung || h->paused);
    sv_touch(h);
}

static void power_returns(void *arg, struct world *engine, uint64_t unused)
{
    struct sv_host *h = arg;
    (void)engine, (void)unused;
    h->off--;
    sv_apply(h);
}

void sv_reset(struct sv_host *h)
{
    h->off++;
    sv_apply(h);
    world_at(h->w->engine, sv_now(h->w) + BOOTS_FOR, power_returns, h, 0);
}

/* ---- the world ---- */

static void pulse(void *arg, struct world *engine, uint64_t unused)
{
    struct sv_world *w = arg;
    for (struct sv_host *h = w->host; h < w->host + w->n_hosts; h++) {
        sv_guests_run(h);
        if (is_awake(h) && !h->mute && !h->deaf)
            h->heard_at = sv_now(w);
        if (is_awake(h) && h->stop_by && (survive_stopped(h->core) || sv_now(w) >= h->stop_by)) {
            sv_trace(h, "Violin has stopped");
            h->stopped = 1;
            sv_apply(h);
        }
    }
    world_at(engine, sv_now(w) + PULSE, pulse, w, unused);
}

/* The extremes are what breaks a promise, so most clocks have one. */
static double drawn_rate(struct vi_rng *rng)
{
    unsigned kind = vi_rng_below(rng, 5);
    return kind < 2 ? 0.9 : kind < 4 ? 1.1 : 0.9 + 0.2 * vi_rng_unit(rng);
}

struct sv_world *sv_new(uint64_t seed, unsigned hosts, unsigned guests, bool drift)
{
    static const uint8_t key_seed[32] = {1};
    struct sv_world *w = zeroed(1, sizeof *w);
    struct world_config cfg = {.seed = seed,
                               .nodes = 2 * hosts,
                               .net = {.delay_min = VI_MSEC, .delay_max = 10 * VI_MSEC},
                               .ops = {start, stop, deliver, tick, deadline},
                               .arg = w};
    w->engine = world_new(&cfg);
    w->rng = world_rng(w->engine);
    w->n_hosts = hosts;
    w->n_guests = guests;
    w->witnesses = 3;
    w->host = zeroed(hosts, sizeof *w->host);
    crypto_sign_seed_keypair(w->public_key, w->secret_key, key_seed);
    for (unsigned n = 0; n < hosts; n++) {
        struct sv_host *h = &w->host[n];

        h->w = w;
        h->n = n;
        h->id = (struct vi_id){{(uint8_t)n, 'h'}};
        h->life = 1;
        h->place = zeroed(guests, sizeof *h->place);
        h->tenures = must_have(malloc(sizeof *h->tenures));
        sv_set_clock(h, drift ? drawn_rate(w->rng) : 1);
    }
    for (unsigned g = 0; g < guests; g++)
        w->guest[g].id = (struct vi_id){{(uint8_t)g, 'g'}};
    world_at(w->engine, sv_now(w), pulse, w, 0);
    return w;
}

void sv_free(struct sv_world *w)
{
    world_free(w->engine);
    for (struct sv_host *h = w->host; h < w->host + w->n_hosts; h++) {
        free(h->place);
        free(h->tenures);
        free(h->store.all);
    }
    free(w->host);
    free(w);
}

void sv_run(struct sv_world *w, vi_time duration)
{
    world_run_unless(w->engine, duration, w->broken);
}
