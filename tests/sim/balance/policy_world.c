/* Hosts, guests, time. See policy_world.h. */
#include "tests/sim/balance/policy_world.h"

#include <math.h>
#include <stdlib.h>
#include <string.h>

#include "policy/policy.h"
#include "tests/sim/balance/policy_cpu.h"
#include "tests/sim/balance/policy_storage.h"
#include "tests/sim/balance/policy_talk.h"
#include "tests/sim/engine/tools.h"
#include "xen/hypervisor.h"

#define LAST_ROUND_KB  200.0           /* so little left: the last round (libxl: 50 pages) */
#define PAUSE_OVERHEAD (100 * VI_MSEC) /* suspending, handing over the rest of the state */
#define SENDING_TAKES  VI_SEC /* beside a saved guest's bytes: to find room, and to hand it over */
#define RETRY_CREATE   (5 * VI_SEC)

const char *const pw_note_names[] = {
    "created",        "refused",        "next stage",        "finished",
    "out of memory",  "leaves",         "arrives",           "stays after all",
    "memory grows",   "memory shrinks", "is copied",         "stops",
    "is being saved", "is saved",       "is being restored", "is restored"};

static void note(struct pw_world *w, enum pw_note_kind kind, unsigned env, unsigned guest,
                 unsigned from, unsigned to, uint64_t kb)
{
    *APPEND(w->note, w->n_notes) = (struct pw_note){w->now, kind, env, guest, from, to, kb};
}

static void end_stay(struct pw_world *w, unsigned guest)
{
    for (unsigned k = w->n_stays; k > 0; k--)
        if (w->stay[k - 1].guest == guest) {
            if (w->stay[k - 1].to == VI_NEVER)
                w->stay[k - 1].to = w->now;
            return;
        }
}

static void begin_stay(struct pw_world *w, unsigned guest)
{
    end_stay(w, guest);
    *APPEND(w->stay, w->n_stays) =
        (struct pw_stay){guest, w->guest[guest].host, w->now, VI_NEVER, w->guest[guest].stalled};
}

/* ---- making ---- */

static unsigned first_host_of(const struct pw_scenario *s, const struct pw_env *e, unsigned index)
{
    const struct pw_domain *d = &s->domain[e->domain];

    return d->first + (e->saved_on + index * e->vcpus / d->cpus) % d->hosts;
}

struct pw_world *pw_new_empty(const struct pw_scenario *s, bool is_static)
{
    struct pw_world *w = zeroed(1, sizeof *w);

    w->s = s;
    w->is_static = is_static;
    w->rates_stale = w->next_stale = true;
    w->host = zeroed(s->n_hosts, sizeof *w->host);
    w->env = zeroed(s->n_envs + 1, sizeof *w->env);
    for (unsigned e = 0; e < s->n_envs; e++)
        w->n_guests += s->env[e].guests;
    w->guest = zeroed(w->n_guests + 1, sizeof *w->guest);
    w->work = zeroed(s->n_hosts + s->n_envs + 2, sizeof *w->work);
    for (unsigned d = 0; d < s->n_domains; d++)
        for (unsigned h = 0; h < s->domain[d].hosts; h++)
            w->host[s->domain[d].first + h].domain = d;
    w->n_guests = 0;
    for (unsigned e = 0; e < s->n_envs; e++) {
        w->env[e].first = w->n_guests;
        w->env[e].used_kb = s->env[e].n_uses ? s->env[e].use[0].kb : 0;
        w->env[e].next_use = 1;
        for (unsigned k = 0; k < s->env[e].guests; k++)
            w->guest[w->n_guests++] = (struct pw_guest){
                .env = e,
                .index = k,
                .host = PW_NOWHERE,
                .weight = 256,
                .lies_on = s->env[e].saved_kb ? first_host_of(s, &s->env[e], k) : PW_NOWHERE};
    }
    return w;
}

struct pw_world *pw_new(const struct pw_scenario *s, bool is_static)
{
    struct pw_world *w = pw_new_empty(s, is_static);

    pw_create_due(w);
    return w;
}

void pw_free(struct pw_world *w)
{
    if (!w)
        return;
    for (unsigned h = 0; h < w->s->n_hosts; h++)
        free(w->host[h].guest);
    free(w->host);
    free(w->env);
    free(w->guest);
    free(w->note);
    free(w->stay);
    free(w->moving);
    free(w->work);
    free(w);
}

void pw_touch(struct pw_world *w, unsigned host)
{
    if (host != PW_NOWHERE)
        w->host[host].dirty = true;
    w->rates_stale = w->next_stale = true;
}

static void put(struct pw_world *w, unsigned guest, unsigned host)
{
    struct pw_host *h = &w->host[host];

    *APPEND(h->guest, h->n) = guest;
    w->guest[guest].host = host;
    w->guest[guest].domid++;
    pw_touch(w, host);
    begin_stay(w, guest);
}

static void take_away(struct pw_world *w, unsigned guest)
{
    struct pw_guest *g = &w->guest[guest];
    struct pw_host *h = &w->host[g->host];

    for (unsigned k = 0; k < h->n; k++)
        if (h->guest[k] == guest)
            REMOVE(h->guest, h->n, &h->guest[k]);
    pw_touch(w, g->host);
    end_stay(w, guest);
    g->host = PW_NOWHERE;
}

/* ---- what there is ---- */

const char *pw_host_name(const struct pw_world *w, unsigned host, char out[PW_HOST_NAME])
{
    const struct pw_domain *d = &w->s->domain[w->host[host].domain];

    snprintf(out, PW_HOST_NAME, "%s.%u", d->name, host - d->first);
    return out;
}

double pw_guest_demand(const struct pw_world *w, unsigned guest)
{
    const struct pw_env_state *e = &w->env[w->guest[guest].env];

    return e->state == PW_RUNS && !e->stops_at
               ? w->s->env[w->guest[guest].env].stage[e->stage].demand
               : 0;
}

double pw_demand(const struct pw_world *w, unsigned host)
{
    double sum = 0;

    for (unsigned k = 0; k < w->host[host].n; k++)
        sum += pw_guest_demand(w, w->host[host].guest[k]);
    return sum;
}

uint64_t pw_free_kb(const struct pw_world *w, unsigned host)
{
    uint64_t taken = w->host[host].reserved_kb, all = w->s->domain[w->host[host].domain].kb;

    for (unsigned k = 0; k < w->host[host].n; k++)
        if (w->guest[w->host[host].guest[k]].memory != PW_ON_STORAGE)
            taken += w->guest[w->host[host].guest[k]].kb;
    return all > taken ? all - taken : 0;
}

double pw_speed(const struct pw_world *w, unsigned host)
{
    const struct pw_domain *d = &w->s->domain[w->host[host].domain];

    return host + d->slow >= d->first + d->hosts ? d->slow_speed : 1;
}

static unsigned source_of(const struct pw_guest *g)
{
    return g->host == PW_NOWHERE ? g->lies_on : g->host;
}

static bool is_copying(const struct pw_world *w, unsigned host)
{
    for (const unsigned *k = w->moving; k < w->moving + w->n_moving; k++)
        if (source_of(&w->guest[*k]) == host || w->guest[*k].to == host)
            return true;
    for (unsigned k = 0; k < w->host[host].n; k++)
        if (w->guest[w->host[host].guest[k]].stored_at)
            return true;
    return false;
}

double pw_capacity(const struct pw_world *w, unsigned host)
{
    double copying = w->s->copying_cpus > 0 && is_copying(w, host) ? w->s->copying_cpus : 0;

    return fmax(0, w->s->domain[w->host[host].domain].cpus - w->s->dom0_cpus - copying);
}

double pw_link_kbps(const struct pw_world *w, unsigned from, unsigned to)
{
    bool is_far = w->host[from].domain != w->host[to].domain;

    return is_far && w->s->wan_kbps > 0 ? w->s->wan_kbps : w->s->link_kbps;
}

/* ---- time ---- */

void pw_settle_env(struct pw_world *w, unsigned env)
{
    struct pw_env_state *e = &w->env[env];
    double span = (double)(w->now - e->settled) / 1e6;

    e->settled = w->now;
    if (e->state != PW_RUNS || span <= 0)
        return;
    e->done += e->rate * span;
    for (unsigned k = 0; k < w->s->env[env].guests; k++) {
        struct pw_guest *g = &w->guest[e->first + k];
        double want = pw_guest_demand(w, e->first + k);

        g->cpu_s += g->use * span;
        g->exchanged_kb += 2 * pw_exchange_kbps(w, env) * span;
        /* it wants the CPU for as much of the time as its work takes at the share that it gets */
        if (g->share > 0 && want > g->share)
            g->steal_s += (want - g->share) * fmin(1, g->use / g->share) * span;
    }
}

void pw_settle_host(struct pw_world *w, unsigned host)
{
    for (unsigned k = 0; k < w->host[host].n; k++)
        pw_settle_env(w, w->guest[w->host[host].guest[k]].env);
}

void pw_skip(struct pw_world *w, vi_time by)
{
    for (unsigned env = 0; env < w->s->n_envs; env++)
        if (w->env[env].state == PW_RUNS) {
            w->env[env].done += w->env[env].rate * in_seconds(by);
            w->env[env].settled += by;
        }
    w->now += by;
}

static void stage_end(struct pw_world *w, unsigned env)
{
    struct pw_env_state *e = &w->env[env];
    double left = w->s->env[env].stage[e->stage].work - e->done;

    e->stage_ends = VI_NEVER;
    if (e->state == PW_RUNS && e->rate > 0 && !isinf(left))
        e->stage_ends = w->now + (vi_time)ceil(fmax(0, left) / e->rate * 1e6);
}

void pw_rates_changed(struct pw_world *w, unsigned env, double rate)
{
    pw_settle_env(w, env);
    w->env[env].rate = rate;
    stage_end(w, env);
}

/* ---- streams ---- */

static unsigned sharing(const struct pw_world *w, const struct pw_guest *of)
{
    unsigned out = 0, in = 0, between = 0, from = w->host[source_of(of)].domain,
             to = w->host[of->to].domain;

    for (unsigned k = 0; k < w->n_moving; k++) {
        const struct pw_guest *g = &w->guest[w->moving[k]];

        out += source_of(g) == source_of(of);
        in += g->to == of->to;
        between +=
            from != to && w->host[source_of(g)].domain == from && w->host[g->to].domain == to;
    }
    out = out > in ? out : in;
    return out > between ? out : between;
}

static double dirty_kbps(const struct pw_world *w, unsigned guest)
{
    const struct pw_guest *g = &w->guest[guest];

    if (g->use <= 0)
        return 0;
    return w->s->env[g->env].dirty_kbps * (g->cap > 0 ? g->use / pw_guest_demand(w, guest) : 1);
}

static void settle_streams(struct pw_world *w)
{
    for (unsigned k = 0; k < w->n_moving; k++) {
        struct pw_guest *g = &w->guest[w->moving[k]];
        double span = (double)(w->now - g->began) / 1e6,
               sent = fmin(g->left_kb, g->rate_kbps * span);

        g->began = w->now;
        if (g->stall)
            continue;
        g->left_kb -= sent;
        g->sent_kb += sent;
        w->sent_kb += sent;
        if (g->stalled &&
            g->rate_kbps > 0) /* other streams' beginnings and ends don't begin the pause anew */
            g->pause_left -=
                (vi_time)fmin((double)g->pause_left, fmax(0, span - sent / g->rate_kbps) * 1e6);
        else if (!g->stalled)
            g->dirtied_kb = fmin((double)g->kb, g->dirtied_kb + dirty_kbps(w, w->moving[k]) * span);
    }
}

/* Each stream has an equal part of the fullest of what it crosses: its hosts' links, and the
 * domains'. */
static void stream_rates(struct pw_world *w)
{
    settle_streams(w);
    for (unsigned k = 0; k < w->n_moving; k++) {
        struct pw_guest *g = &w->guest[w->moving[k]];

        if (g->stall)
            continue;
        g->rate_kbps = pw_link_kbps(w, source_of(g), g->to) / sharing(w, g);
        g->until = w->now + (vi_time)ceil(g->left_kb / g->rate_kbps * 1e6) +
                   (g->stalled ? g->pause_left : 0);
    }
    w->next_stale = true;
}

/* A stream begins or ends, for which dom0 needs a CPU on both hosts. */
static void touch_ends(struct pw_world *w, const struct pw_guest *g)
{
    if (w->s->copying_cpus <= 0)
        return;

    pw_touch(w, source_of(g));
    pw_touch(w, g->to);
}

static void unlist(struct pw_world *w, unsigned guest)
{
    for (unsigned k = 0; k < w->n_moving; k++)
        if (w->moving[k] == guest)
            w->moving[k] = w->moving[--w->n_moving];
    touch_ends(w, &w->guest[guest]);
    stream_rates(w);
}

void pw_stream(struct pw_world *w, unsigned guest, unsigned to, vi_time stall, double hold)
{
    struct pw_guest *g = &w->guest[guest];

    if (g->streaming || g->streamed || g->host == PW_NOWHERE)
        return;
    *APPEND(w->moving, w->n_moving) = guest;
    note(w, PW_LEAVES, g->env, guest, g->host, to, 0);
    g->streaming = true;
    g->to = to;
    g->round = 1;
    g->stall = stall;
    g->hold = hold;
    g->began = w->now;
    g->left_kb = (double)(g->kb + w->s->env[g->env].disk_kb);
    g->dirtied_kb = g->sent_kb = 0;
    if (stall) {
        g->stalled = true;
        g->until = w->now + stall;
        g->sent_kb = (double)g->kb;
        w->sent_kb += (double)g->kb;
        begin_stay(w, guest);
    }
    pw_touch(w, g->host);
    touch_ends(w, g);
    stream_rates(w);
}

void pw_send_saved(struct pw_world *w, unsigned guest, unsigned to)
{
    struct pw_guest *g = &w->guest[guest];
    const struct pw_env *e = &w->s->env[g->env];
    if (g->streaming || g->lies_on == to)
        return;

    *APPEND(w->moving, w->n_moving) = guest;
    g->streaming = g->stalled = true;
    g->to = to;
    g->began = w->now;
    g->left_kb = (double)(e->saved_kb + e->disk_kb);
    g->pause_left = SENDING_TAKES;
    touch_ends(w, g);
    stream_rates(w);
}

/* A round is over: the next sends what was written meanwhile; the last one while the guest pauses.
 */
static void round_over(struct pw_world *w, unsigned guest)
{
    struct pw_guest *g = &w->guest[guest];

    if (g->host == PW_NOWHERE) {
        note(w, PW_COPIED, g->env, guest, g->lies_on, g->to, 0);
        g->streaming = g->stalled = false;
        unlist(w, guest);
        g->lies_on = g->to;
        return;
    }
    if (g->stalled) {
        g->streaming = false;
        g->streamed = true;
        unlist(w, guest);
        return;
    }
    g->left_kb = g->dirtied_kb;
    g->dirtied_kb = 0;
    g->round++;
    if (g->left_kb <= LAST_ROUND_KB || g->round > PW_ROUNDS) {
        g->stalled = true;
        g->pause_left = PAUSE_OVERHEAD;
        g->hold = 0;
        pw_touch(w, g->host);
        begin_stay(w, guest);
    }
    stream_rates(w);
}

static void stop_moving(struct pw_world *w, unsigned guest)
{
    struct pw_guest *g = &w->guest[guest];

    g->streaming = g->streamed = g->stalled = false;
    g->hold = 0;
    unlist(w, guest);
    pw_touch(w, g->host);
}

void pw_activate(struct pw_world *w, unsigned guest)
{
    struct pw_guest *g = &w->guest[guest];
    unsigned from = g->host, to = g->to;

    pw_settle_env(w, g->env);
    stop_moving(w, guest);
    take_away(w, guest);
    put(w, guest, to);
    g->cap = 0; /* its new host parks it anew */
    w->env[g->env].moves++;
    note(w, PW_ARRIVES, g->env, guest, from, to, 0);
}

void pw_cancel(struct pw_world *w, unsigned guest)
{
    struct pw_guest *g = &w->guest[guest];

    if (!g->streaming && !g->streamed)
        return;
    pw_settle_env(w, g->env);
    stop_moving(w, guest);
    begin_stay(w, guest);
    note(w, PW_STAYS, g->env, guest, g->host, g->to, 0);
}

/* ---- what happens by itself ---- */

/* What its users' programs need beyond its memory they don't get: they die. The guest stays as it
 * is. */
static void check_memory(struct pw_world *w, unsigned env)
{
    struct pw_env_state *e = &w->env[env];

    for (unsigned k = 0; e->state == PW_RUNS && k < w->s->env[env].guests; k++) {
        const struct pw_guest *g = &w->guest[e->first + k];

        if (e->used_kb <= g->kb)
            continue;
        pw_settle_env(w, env);
        e->state = PW_DIED;
        e->ended = w->now;
        e->used_kb = g->kb / 2;
        note(w, PW_OUT_OF_MEMORY, env, e->first + k, g->host, PW_NOWHERE, g->kb);
        for (unsigned i = 0; i < w->s->env[env].guests; i++)
            pw_touch(w, w->guest[e->first + i].host);
    }
}

static void finish(struct pw_world *w, unsigned env)
{
    struct pw_env_state *e = &w->env[env];

    e->state = PW_ENDED;
    for (unsigned k = 0; k < w->s->env[env].guests; k++) {
        struct pw_guest *g = &w->guest[e->first + k];

        if (g->streaming || g->streamed)
            stop_moving(w, e->first + k);
        take_away(w, e->first + k);
        g->use = g->share = 0;
    }
    note(w, PW_FINISHED, env, PW_NOWHERE, PW_NOWHERE, PW_NOWHERE, 0);
}

static void end_work(struct pw_world *w, unsigned env)
{
    struct pw_env_state *e = &w->env[env];

    e->ended = w->now;
    if (!w->s->stop_takes) {
        finish(w, env);
        return;
    }

    e->stops_at = w->now + w->s->stop_takes;
    e->stage_ends = VI_NEVER;
    note(w, PW_STOPS, env, PW_NOWHERE, PW_NOWHERE, PW_NOWHERE, 0);
    for (unsigned k = 0; k < w->s->env[env].guests; k++)
        pw_touch(w, w->guest[e->first + k].host);
}

static void stage_over(struct pw_world *w, unsigned env)
{
    struct pw_env_state *e = &w->env[env];

    pw_settle_env(w, env);
    if (++e->stage >= w->s->env[env].n_stages) {
        e->stage--;
        end_work(w, env);
        return;
    }
    e->done = 0;
    stage_end(w, env);
    note(w, PW_STAGE, env, PW_NOWHERE, PW_NOWHERE, PW_NOWHERE, 0);
    for (unsigned k = 0; k < w->s->env[env].guests; k++)
        pw_touch(w, w->guest[e->first + k].host);
}

static vi_time due(const struct pw_world *w, unsigned env)
{
    const struct pw_env *d = &w->s->env[env];
    const struct pw_env_state *e = &w->env[env];
    vi_time t = e->stops_at ? e->stops_at : e->stage_ends;
    vi_time retry = w->s->is_quick && d->run_time ? VI_MIN : RETRY_CREATE;

    if (e->state == PW_WAITS && d->start > w->now)
        return d->start;
    if (e->state == PW_WAITS)
        return (w->now / retry + 1) * retry;
    if (e->state != PW_RUNS)
        return VI_NEVER;
    return e->next_use < d->n_uses && d->use[e->next_use].at < t ? d->use[e->next_use].at : t;
}

vi_time pw_next(struct pw_world *w)
{
    vi_time t = VI_NEVER;

    if (w->rates_stale) {
        pw_storage_advance(w);
        w->rates_stale = false;
        policy_cpu_rates(w);
        w->next_stale = true;
    }
    if (!w->next_stale)
        return w->next;
    for (unsigned e = 0; e < w->s->n_envs; e++)
        t = sooner(t, due(w, e));
    for (unsigned k = 0; k < w->n_moving; k++)
        t = sooner(t, w->guest[w->moving[k]].until);
    w->next_stale = false;
    return w->next = sooner(t, pw_storage_next(w));
}

void pw_advance(struct pw_world *w, vi_time t)
{
    vi_time next = pw_next(w);

    w->now = t;
    if (t < next)
        return;
    w->next_stale = true;
    pw_storage_advance(w);
    settle_streams(w);
    for (unsigned k = w->n_moving; k > 0; k--)
        if (k <= w->n_moving && w->guest[w->moving[k - 1]].until <= t)
            round_over(w, w->moving[k - 1]);
    for (unsigned e = 0; e < w->s->n_envs; e++) {
        struct pw_env_state *s = &w->env[e];

        if (s->state == PW_RUNS && s->stage_ends <= t)
            stage_over(w, e);
        if (s->state == PW_RUNS && s->stops_at && s->stops_at <= t)
            finish(w, e);
        while (s->state == PW_RUNS && s->next_use < w->s->env[e].n_uses &&
               w->s->env[e].use[s->next_use].at <= t) {
            s->used_kb = w->s->env[e].use[s->next_use++].kb;
            check_memory(w, e);
        }
    }
    pw_create_due(w);
}

/* ---- creating ---- */

static unsigned best_host(const struct pw_world *w, unsigned domain, uint64_t kb,
                          const double *more, bool each)
{
    const struct pw_domain *d = &w->s->domain[domain];
    unsigned best = PW_NOWHERE;
    double least = INFINITY;

    for (unsigned k = 0; k < d->hosts; k++) {
        double has = pw_demand(w, d->first + k) + more[k];

        if (pw_free_kb(w, d->first + k) < kb || (each && more[k] > 0) || has >= least - 1e-9)
            continue;
        least = has;
        best = k;
    }
    return best;
}

/* Neighbours in a ring share hosts. */
static bool place_by_demand(struct pw_world *w, unsigned env, unsigned at[PW_GUESTS])
{
    const struct pw_env *d = &w->s->env[env];
    unsigned domain = w->is_static ? d->domain_static : d->domain, n = 0;
    const struct pw_domain *in = &w->s->domain[domain];
    double *more = zeroed(in->hosts, sizeof *more);

    for (; n < d->guests; n++) {
        unsigned k = best_host(w, domain, d->kb, more, d->each_host);

        if (k == PW_NOWHERE)
            break;
        at[n] = in->first + k;
        more[k] += d->stage[0].demand + 1e-6; /* more than nothing: it is taken */
        w->host[at[n]].reserved_kb += d->kb;
    }
    for (unsigned k = 0; k < n; k++)
        w->host[at[k]].reserved_kb -= d->kb;
    free(more);
    if (d->round_trips > 0)
        place_in_blocks(at, n);
    return n == d->guests;
}

/* All its guests or none. */
static void create(struct pw_world *w, unsigned env)
{
    const struct pw_env *d = &w->s->env[env];
    struct pw_env_state *e = &w->env[env];
    unsigned at[PW_GUESTS] = {0};

    if (w->placer.place ? !w->placer.place(w->placer.arg, env, at) : !place_by_demand(w, env, at)) {
        if (!e->created) { /* refused; said once */
            e->created = -1;
            note(w, PW_REFUSED, env, PW_NOWHERE, PW_NOWHERE, PW_NOWHERE, 0);
        }
        return;
    }
    e->state = PW_RUNS;
    e->created = e->settled = w->now;
    e->done = -in_seconds(w->s->start_takes) * d->stage[0].demand;
    e->stage_ends = VI_NEVER;
    note(w, PW_CREATED, env, PW_NOWHERE, PW_NOWHERE, at[0], 0);
    for (unsigned k = 0; k < d->guests; k++) {
        w->guest[e->first + k].kb = d->kb;
        put(w, e->first + k, at[k]);
    }
    check_memory(w, env);
}

void pw_create_due(struct pw_world *w)
{
    for (unsigned e = 0; e < w->s->n_envs; e++)
        if (w->env[e].state == PW_WAITS && w->s->env[e].start <= w->now)
            create(w, e);
}

/* ---- what is done to guests ---- */

void pw_set_weight(struct pw_world *w, unsigned guest, uint32_t weight)
{
    w->guest[guest].weight = weight ? weight : 1;
    if (w->guest[guest].host != PW_NOWHERE)
        pw_touch(w, w->guest[guest].host);
}

void pw_park(struct pw_world *w, unsigned guest, bool on)
{
    struct pw_guest *g = &w->guest[guest];
    if (g->host == PW_NOWHERE || on == (g->cap > 0))
        return;

    pw_settle_env(w, g->env);
    if (on && g->index == 0)
        w->env[g->env].done -= PW_RESUME_S * pw_guest_demand(w, guest);
    g->cap = on ? HV_PARKED_PCT / 100.0 : 0;
    pw_touch(w, g->host);
}

void pw_set_memory(struct pw_world *w, unsigned guest, uint64_t kb)
{
    struct pw_guest *g = &w->guest[guest];

    if (g->host == PW_NOWHERE || kb == g->kb || (kb > g->kb && pw_free_kb(w, g->host) < kb - g->kb))
        return;
    note(w, kb > g->kb ? PW_GROWS : PW_SHRINKS, g->env, guest, g->host, g->host, kb);
    g->kb = kb;
    check_memory(w, g->env);
}

/* ---- results ---- */

static bool ends_by_itself(const struct pw_env *d)
{
    for (unsigned k = 0; k < d->n_stages; k++)
        if (isinf(d->stage[k].work))
            return false;
    return true;
}

bool pw_over(const struct pw_world *w)
{
    for (unsigned e = 0; e < w->s->n_envs; e++)
        if (w->env[e].state == PW_WAITS ||
            (w->env[e].state == PW_RUNS && ends_by_itself(&w->s->env[e])) ||
            (w->env[e].state == PW_RUNS && w->now < w->s->length && !ends_by_itself(&w->s->env[e])))
            return false;
    return true;
}

double pw_execution_s(const struct pw_world *w, unsigned env)
{
    const struct pw_env_state *e = &w->env[env];

    if (e->state == PW_WAITS)
        return 0;
    return (double)((e->state == PW_RUNS ? w->now : e->ended) - w->s->env[env].start) / 1e6;
}
