/* The policy core's entry points: runs the evaluations, and answers other hosts that ask for room.
 * See host.h. */
#include "policy/host/host.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/array.h"
#include "peer/base/fail.h"
#include "peer/base/text.h"
#include "policy/host/cores.h"
#include "policy/host/job/capacity.h"
#include "policy/host/job/job.h"
#include "policy/place/served.h"
#include "policy/host/job/speed.h"
#include "policy/host/stranded.h"
#include "policy/host/visitors.h"

/* an unchanged refusal or shortage is reported again after this time */
#define SAY_AGAIN VI_MIN
/* percent of a CPU: if all guests together use less, a new guest counts as alone */
#define ALONE        1
#define PROMISED_FOR (1500 * VI_MSEC) /* how long an answer to a probe promises the room */
#define AWAITED_FOR  VI_MIN /* by then a guest that came is in the snapshots, or has left again */
/* Priorities end at 100. */
#define ABOVE_VISITORS 101

void policy_config_init(struct policy_config *c)
{
    memset(c, 0, sizeof *c);
    c->range_low = 0.40;
    c->range_high = 0.75;
    c->period = 5 * VI_SEC;
    c->needed = 3;
    c->of = 5;
    c->floor_kb = 64 * 1024;
    c->reserve_kb = 128 * 1024;
    c->foreign_part = 0.5;
    c->smt_yield = SERVED_YIELD_PCT / 100.0;
    c->shrink_window = 10 * VI_MIN;
    c->settle = VI_MIN;
    c->cooldown = 5 * VI_MIN;
    c->no_return = 30 * VI_MIN;
    c->horizon = 10 * VI_MIN;
    c->forecast_after = 10 * VI_MIN;
    c->report_stale = 20 * VI_SEC;
    c->moves_per_hour = 12;
    c->arrivals_max = 2;
    c->saturation = 0.9;
    c->bandwidth_kbps = 50 * 1024;
}

const struct policy_rule *policy_rules_now(const struct policy *p, unsigned *n)
{
    *n = p->n_rules;
    return p->rules;
}

static bool is_good(const struct policy_config *c)
{
    return c->range_low > 0 && c->range_low < c->range_high && c->range_high < 1 && c->period > 0 &&
           c->needed > 0 && c->needed <= c->of && c->of <= 20 && c->bandwidth_kbps > 0 &&
           c->shrink_window > 0 && c->departures_max <= DRAIN_LANES_MOST;
}

struct policy *policy_new(const struct policy_config *c, struct vi_rng *rng, vi_time now)
{
    struct policy *p;
    if (!is_good(c))
        return NULL;
    p = malloc(sizeof *p);
    if (!p)
        return NULL;
    memset(p, 0, offsetof(struct policy, guests));
    p->cfg = *c;
    p->rng = rng;
    p->next = now + c->period;
    return p;
}

bool policy_configure(struct policy *p, const struct policy_config *c)
{
    vi_time next = p->evaluated_at + c->period;
    if (!is_good(c))
        return false;
    p->cfg = *c;
    p->load.observes = !c->automatic;
    p->next = vi_earlier(p->next, next);
    return true;
}

void policy_free(struct policy *p)
{
    free(p);
}

void policy_set_automatic(struct policy *p, bool automatic)
{
    p->cfg.automatic = automatic;
    p->load.observes = !automatic;
}

vi_time policy_deadline(const struct policy *p)
{
    return p->next;
}

void policy_hurry(struct policy *p, vi_time now)
{
    vi_time soon = p->room_at && now < p->room_at + VI_SEC ? p->room_at + VI_SEC : now;

    p->is_hurried = true;
    if (p->next <= soon)
        return;
    if (p->evaluated_at && !p->hurried_from)
        p->hurried_from = p->next;
    p->next = soon;
}

const struct policy_load *policy_own_load(const struct policy *p)
{
    return &p->load;
}

/* ---- effects ---- */

struct policy_effect *policy_push(struct policy *p, enum policy_effect_kind kind)
{
    struct policy_effect *fx;
    queue_rewind(&p->effects);
    fx = queue_push(&p->effects, "policy");
    if (!fx)
        return NULL;

    memset(fx, 0, offsetof(struct policy_effect, decision));
    fx->kind = kind;
    return fx;
}

const struct policy_effect *policy_effect(struct policy *p)
{
    return queue_pop(&p->effects);
}

/* ---- decisions ---- */

const char *policy_decision_text(enum policy_decision_kind k)
{
    static const char *const text[] = {"grow",   "shrink", "weight", "short", "move",
                                       "refuse", "stuck",  "killed", "failed"};
    return (unsigned)k < ARRAY_SIZE(text) ? text[k] : "?";
}

struct policy_decision *policy_decide(struct policy *p, vi_time now, struct guest_state *g,
                                      enum policy_decision_kind kind, const char *fmt, ...)
{
    struct policy_decision *d;
    char text[POLICY_TEXT];
    bool repeats =
        !policy_acts(p) || kind == POLICY_SHORT || kind == POLICY_REFUSE || kind == POLICY_KILLED;
    VI_FORMAT_ARGUMENTS(text, sizeof text, fmt);
    if (repeats && g->said[kind] && now - g->said[kind] < SAY_AGAIN)
        return NULL;
    d = &g->decisions[g->next_decision++ % POLICY_KEPT];
    if (g->n_decisions < POLICY_KEPT)
        g->n_decisions++;
    memset(d, 0, sizeof *d);
    memcpy(d->text, text, sizeof text);
    memcpy(d->name, g->in.name, sizeof d->name);
    d->guest = g->in.uuid;
    d->at = now;
    d->kind = kind;
    d->done = policy_acts(p);
    g->said[kind] = now;
    return d;
}

void policy_number(struct policy_decision *d, const char *name, double value)
{
    if (d->n >= POLICY_NUMBERS)
        return;
    snprintf(d->numbers[d->n].name, sizeof d->numbers[d->n].name, "%s", name);
    d->numbers[d->n++].value = value;
}

void policy_say(struct policy *p, const struct policy_decision *d)
{
    struct policy_effect *fx = policy_push(p, POLICY_FX_DECISION);
    if (fx)
        fx->decision = *d;
}

/* ---- helpers ---- */

struct guest_state *policy_guest_find(const struct policy *p, const struct vi_id *uuid)
{
    for (unsigned i = 0; i < p->top; i++)
        if (p->guests[i].used && vi_id_equal(&p->guests[i].in.uuid, uuid))
            return (struct guest_state *)(uintptr_t)&p->guests[i];
    return NULL;
}

bool policy_k_of_n(const struct policy *p, uint32_t bits)
{
    unsigned n = 0;
    for (unsigned i = 0; i < p->cfg.of; i++)
        n += bits >> i & 1U;
    return n >= p->cfg.needed;
}

double policy_capacity(const struct policy *p)
{
    double c = 100.0 * p->cpus - fmax(p->cfg.dom0_pct, p->dom0.counted_pct);
    return c > 0 ? c : 0;
}

bool policy_acts(const struct policy *p)
{
    return p->cfg.automatic || p->undoing;
}

bool policy_undoes(const struct policy *p)
{
    return !p->cfg.automatic && !p->load.paused;
}

const struct policy_env *policy_env_of(const struct policy *p, const struct guest_state *g)
{
    for (unsigned i = 0; i < p->n_envs; i++)
        if (vi_id_equal(&p->envs[i].id, &g->in.env))
            return &p->envs[i];
    return NULL;
}

uint32_t policy_priority_of(const struct policy *p, const struct guest_state *g)
{
    const struct policy_env *e = policy_env_of(p, g);

    return (e ? e->priority : 0) + (g->is_visitor ? 0 : ABOVE_VISITORS);
}

/* ---- evaluating ---- */

static struct guest_state *place_for(struct policy *p, const struct vi_id *uuid)
{
    struct guest_state *g = policy_guest_find(p, uuid);
    for (unsigned i = 0; !g && i < p->top; i++)
        if (!p->guests[i].used)
            g = &p->guests[i];
    if (!g && p->top < POLICY_GUESTS)
        g = memset(&p->guests[p->top++], 0, sizeof *g);
    return g;
}

static void take_guest(struct policy *p, vi_time now, struct guest_state *g,
                       const struct policy_guest *in)
{
    policy_measure(p, now, g, in);

    const struct policy_env *e = policy_env_of(p, g);
    g->is_visitor = e && e->foreign && !in->hosts_own;
}

static void take_snapshot(struct policy *p, vi_time now, const struct policy_event *ev)
{
    const struct policy_snapshot *s = &ev->snapshot;
    p->cpus = s->cpus;
    p->dom0_vcpus = s->dom0_vcpus;
    p->has_runqueues = s->has_runqueues;
    p->unmanaged_pct = s->unmanaged_pct;
    p->read_at = s->at;
    p->n_envs = s->n_envs < POLICY_ENVS ? s->n_envs : POLICY_ENVS;
    if (p->n_envs)
        memcpy(p->envs, s->envs, p->n_envs * sizeof *s->envs);
    for (unsigned i = 0; i < p->top; i++)
        p->guests[i].seen = false;
    for (unsigned i = 0; i < s->n_guests; i++) {
        struct guest_state *g = place_for(p, &s->guests[i].uuid);
        if (g)
            take_guest(p, now, g, &s->guests[i]);
    }
    for (unsigned i = 0; i < p->top; i++)
        if (p->guests[i].used && !p->guests[i].seen &&
            !(p->guests[i].awaited && now - p->guests[i].came_at < AWAITED_FOR)) {
            if (p->guests[i].in.frozen)
                p->dying_since = now;
            policy_history_keep(p, &p->guests[i]);
            memset(&p->guests[i], 0, sizeof p->guests[i]);
        }
}

/* Guests that have come since the last full evaluation are measured for the first time. */
static void take_newcomers(struct policy *p, vi_time now, const struct policy_snapshot *s)
{
    p->read_at = s->at;
    for (unsigned i = 0; i < s->n_guests; i++) {
        struct guest_state *g = policy_guest_find(p, &s->guests[i].uuid);
        if (g && !g->awaited)
            continue;
        g = place_for(p, &s->guests[i].uuid);
        if (g)
            take_guest(p, now, g, &s->guests[i]);
    }
}

static void publish(struct policy *p)
{
    struct policy_effect *fx = policy_push(p, POLICY_FX_SUMMARY);
    int n;
    if (!fx)
        return;
    n = policy_summary_encode(&p->load, fx->data, sizeof fx->data);
    fx->len = n > 0 ? (size_t)n : 0;
}

static void evaluate(struct policy *p, vi_time now, const struct policy_event *ev)
{
    const struct policy_snapshot *s = &ev->snapshot;
    bool glance = p->glances > 0 && now - p->evaluated_at < p->cfg.period;
    vi_time from = p->hurried_from;
    bool seeking = p->seeking, is_hurried = p->is_hurried;
    p->seeking = p->is_hurried = false;
    p->hurried_from = 0;
    p->room_at = now;
    p->load.arrivals = s->arrivals;
    p->load.observes = !p->cfg.automatic;
    p->load.packs = p->cfg.pack;
    p->load.cpu = s->cpu;
    p->load.tsc = s->tsc;
    p->load.has_pool = s->has_pool;
    p->load.has_failed = s->has_failed;
    p->load.knows_serials = s->knows_serials;
    p->load.disk_known = s->disk_known;
    p->load.disk_free_kb = s->disk_free_kb;
    p->load.pool_cpus = s->pool_cpus;
    p->load.cores = s->cores;
    p->load.speed = s->speed;
    p->load.yield_pct = (uint32_t)fmax(1, round(100 * p->cfg.smt_yield));
    p->load.node_cores = s->node_cores;
    p->load.node_free_kb = s->node_free_kb;
    if (now < from || (glance && is_hurried)) { /* a glance itself counts no memory */
        take_newcomers(p, now, s);
        policy_count_room(p, now, s);
    }
    if (now < from) {
        capacity_count_dormant(p, now, s);
        p->next = from;
        if (p->load.draining)
            policy_consider_drain(p, now);
        else if (seeking)
            policy_consider_move(p, now);
        publish(p);
        return;
    }
    if (glance)
        policy_glance(p, now, s);
    else {
        take_snapshot(p, now, ev);
        capacity_measure(p, now, s);
        p->evaluated_at = now;
        p->load.capacity_pct = policy_capacity(p);
        p->load.guests = s->n_guests;
        p->snapshot_reserved_kb = s->reserved_kb;
        policy_take_rules(p, now, s);
        policy_io_measure(p, now, s);
        policy_plan_cpu(p, now, s);
        stranded_watch(p);
        job_measure(p);
        policy_forecast_host(p, now);
        p->most_unserved_pct = capacity_most_unserved(p);
        policy_plan_memory(p, now, s);
        policy_judge_host(p, now);
        policy_watch_shortages(p, now);
        cores_watch(p);
        speed_watch(p);
        capacity_count_dormant(p, now, s);
    }
    if (p->load.draining)
        policy_consider_drain(p, now);
    else
        policy_consider_move(p, now);
    publish(p);
}

static void reported(struct policy *p, vi_time now, const struct policy_snapshot *s)
{
    if (!p->evaluated_at)
        return;
    take_newcomers(p, now, s);
    policy_count_room(p, now, s);
}

static void take_demand_off(struct policy *p, const struct guest_state *g)
{
    p->load.demand_pct -= fmin(p->load.demand_pct, g->demand_pct);
    p->load.yielding_pct -= fmin(p->load.yielding_pct, visitors_yielding_pct(g));
    p->level_pct -= fmin(p->level_pct, policy_level(g->demand_pct, p->cfg.range_high));
}

/* A guest has left. Until the next evaluation the latest figures are used, corrected by the guests
 * that left and came since. Otherwise a host that was just filled would still look empty, and one
 * that made room would still look full. */
static void left(struct policy *p, const struct vi_id *guest)
{
    struct guest_state *g = policy_guest_find(p, guest);
    uint64_t kb = !g ? 0 : g->in.current_kb > g->in.target_kb ? g->in.current_kb : g->in.target_kb;
    if (!g || !g->in.running)
        return;
    g->in.running = false; /* so that nothing considers it any more */
    take_demand_off(p, g);
    policy_forecast_sum(p);
    p->load.charged_kb -= p->load.charged_kb < kb ? p->load.charged_kb : kb;
    p->load.free_kb += kb;
    if (p->load.free_kb > p->load.total_kb)
        p->load.free_kb = p->load.total_kb;
}

static void came(struct policy *p, const struct policy_needs *n)
{
    p->load.demand_pct += n->pct;
    p->level_pct += policy_level(n->pct, p->cfg.range_high);
    p->load.charged_kb += n->kb;
    if (p->snapshot_reserved_kb >= n->kb)
        p->snapshot_reserved_kb -= n->kb; /* free memory was already reduced by its promise */
    else
        p->load.free_kb -= p->load.free_kb < n->kb ? p->load.free_kb : n->kb;
}

static void arrived(struct policy *p, vi_time now, const struct policy_event *ev)
{
    struct guest_state *g = place_for(p, &ev->guest);
    came(p, &ev->needs);
    if (!g)
        return;
    if (!g->used) { /* it will be in the next snapshot */
        memset(g, 0, sizeof *g);
        g->used = true;
        g->report_at = VI_NEVER;
        g->in.uuid = ev->guest;
    }

    /* A snapshot may have had it already, or it returns before its leaving was forgotten. The load
     * may or may not have its former demand then, so that is summed anew. */
    g->awaited |= !g->in.running;
    g->demand_pct = ev->needs.pct;
    policy_sum_demand(p);
    g->came_at = now;
    evidence_forget(g); /* if it was seen before, it seemed to boot */
    g->evidence.came_for_kb = ev->needs.kb;
    policy_history_came(g, now, &ev->peer);
    policy_forecast_sum(p);
}

void policy_step(struct policy *p, vi_time now, const struct policy_event *ev)
{
    p->n_peers = p->looked = p->replaced = p->searches = 0;
    p->io.migrated |= ev->kind == POLICY_EV_MOVED || ev->kind == POLICY_EV_ARRIVED;
    p->listed_at = ev->snapshot.asked_at;
    switch (ev->kind) {
    case POLICY_EV_EVALUATE: evaluate(p, now, ev); break;
    case POLICY_EV_REPORTED: reported(p, now, &ev->snapshot); break;
    case POLICY_EV_PROBED: policy_probed(p, now, ev); break;
    case POLICY_EV_MOVED:
        p->dying_since = 0;
        if (!ev->err)
            left(p, &ev->guest);
        policy_moved(p, now, ev);
        if (!ev->err && !p->load.draining && policy_presses(p))
            policy_consider_move(p, now); /* its leaving wasn't enough */
        break;
    case POLICY_EV_ARRIVED: arrived(p, now, ev); break;
    }
}

/* ---- the destination's side ---- */

int policy_can_take(const struct policy *p, const struct policy_needs *needs, uint64_t reserved_kb,
                    double reserved_pct, unsigned arrivals, char *why, size_t cap)
{
    if (p->cpus == 0 || !p->load.draining)
        return policy_has_room(p, needs, reserved_kb, reserved_pct, arrivals, why, cap);
    return vi_fail(VI_EAGAIN, why, cap, "this host is being drained");
}

int policy_has_room(const struct policy *p, const struct policy_needs *needs, uint64_t reserved_kb,
                    double reserved_pct, unsigned arrivals, char *why, size_t cap)
{
    /* Free memory was already reduced by the snapshot's promises, so only later ones count. */
    uint64_t since =
        reserved_kb > p->snapshot_reserved_kb ? reserved_kb - p->snapshot_reserved_kb : 0;
    uint64_t left = p->load.free_kb > since ? p->load.free_kb - since : 0;
    double cpu = policy_capacity(p) - p->load.demand_pct - reserved_pct;
    why[0] = 0;
    if (p->cpus == 0)
        return vi_fail(VI_EAGAIN, why, cap, "this host has not measured its guests yet");
    if (arrivals >= p->cfg.arrivals_max)
        return vi_fail(VI_EAGAIN, why, cap, "%u guests are arriving already", arrivals);
    if (p->load.guests + arrivals >= POLICY_GUESTS)
        return vi_fail(VI_EFULL, why, cap, "this host has %d guests, which is the most",
                       POLICY_GUESTS);
    if (left < needs->kb)
        return vi_fail(VI_EFULL, why, cap, "it needs %.0f MiB, %.0f are free",
                       (double)needs->kb / 1024, (double)left / 1024);
    if (!needs->crowds &&
        !served_fits(policy_capacity(p), p->load.demand_pct + reserved_pct, needs->pct))
        return vi_fail(VI_EFULL, why, cap, "it wants %.0f %% of a CPU, %.0f %% are free",
                       needs->pct, cpu > 0 ? cpu : 0);
    return 0;
}

uint64_t policy_reclaimable_kb(const struct policy *p)
{
    return p->reclaimable_kb;
}

double policy_level(double pct, double range_high)
{
    double most = 100 * ceil(pct / 100), in_range = pct / range_high * 0.99;
    return in_range < pct ? pct : fmin(in_range, most);
}

void policy_promised(struct policy *p, vi_time now, const struct vi_id *from, uint64_t *kb,
                     double *pct)
{
    for (unsigned i = 0; from && i < SAID_YES; i++)
        if (now < p->said_yes[i].until && vi_id_equal(&p->said_yes[i].to, from))
            p->said_yes[i].until = 0;
    policy_promised_others(p, now, from, kb, pct);
}

bool policy_may_crowd(const struct policy *p, vi_time now, const struct vi_id *from)
{
    for (const struct said_yes *y = p->said_yes; y < p->said_yes + SAID_YES; y++)
        if (now < y->crowds_until && vi_id_equal(&y->to, from))
            return true;
    return false;
}

/* Remembers a promise. Many hosts ask at the same time, and each may send its guest. Until then it
 * counts like a guest that is arriving. */
static void promise(struct policy *p, vi_time now, const struct vi_id *to,
                    const struct policy_needs *n)
{
    p->said_yes[p->next_yes] =
        (struct said_yes){.to = *to,
                          .kb = n->kb,
                          .pct = n->pct,
                          .until = now + PROMISED_FOR,
                          .crowds_until = n->crowds ? now + POLICY_CROWDS_FOR : 0};
    p->next_yes = (p->next_yes + 1) % SAID_YES;
}

/* Returns what all guests that are here or will come must be allocated, to be in their ranges. */
static double filled(const struct policy *p, const struct policy_needs *n, double reserved_pct)
{
    return p->level_pct + reserved_pct / p->cfg.range_high +
           policy_level(n->pct, p->cfg.range_high);
}

bool policy_beyond_range(const struct policy *p, const struct policy_needs *n, double reserved_pct,
                         char *why, size_t cap)
{
    double level = filled(p, n, reserved_pct);
    /* A guest that crowds may come to a host that only sends much. Its host looks at its traffic.
     */
    if (policy_saturated(&p->load) && !(n->crowds && policy_only_sends_much(&p->load))) {
        snprintf(why, cap, "%s", policy_saturated(&p->load));
        return true;
    }
    if (p->stranded.barred_pct > 0) {
        snprintf(why, cap, "its guests wait for a CPU, although some are idle");
        return true;
    }
    if (vi_excess(p->load.free_kb, n->kb) < p->headroom.withheld_kb) {
        snprintf(why, cap, "it keeps %.0f MiB for its guests' growth",
                 (double)p->headroom.withheld_kb / 1024);
        return true;
    }
    /* A host that is filled further would be the next one to be short. But a guest that wants
     * nearly a whole host may come to an empty one, because no host has more for it. */
    if (n->crowds || level <= policy_capacity(p) * 1.005 || p->level_pct + reserved_pct < ALONE)
        return false;
    snprintf(why, cap, "beyond its range: CPU %.0f %% of %.0f %%", level, policy_capacity(p));
    return true;
}

/* clang-format off */
const struct codec policy_about_codec = CODEC(policy_about, CODEC_UNBOUNDED, F_TUPLE(
    F_CONST(1),
    F_BYTES(policy_about, id)));

const struct codec policy_needs_codec = CODEC(policy_needs, CODEC_UNBOUNDED, F_TUPLE(
    F_CONST(1),
    F_UINT(policy_needs, kb, (uint64_t)1 << 40),
    F_PARTS(policy_needs, pct, 100, 0, 1000000000),
    F_OPTIONAL(F_BOOL(policy_needs, crowds))));

const struct codec policy_room_codec = CODEC(policy_room, CODEC_UNBOUNDED, F_TUPLE(
    F_FLAGS(1, F_BOOL(policy_room, fits)),
    F_VIEW(policy_room, summary, len, POLICY_SUMMARY),
    F_OPTIONAL_IF(policy_room, has_why, F_TEXT(policy_room, why))));
/* clang-format on */

size_t policy_crowding_question(uint8_t out[POLICY_PROBE])
{
    const struct policy_needs needs = {.crowds = true};

    return codec_encode_fitting(&policy_needs_codec, &needs, out, POLICY_PROBE);
}

int policy_probe_answer(struct policy *p, vi_time now, const struct vi_id *from,
                        const uint8_t *question, size_t len, uint64_t reserved_kb,
                        double reserved_pct, unsigned arrivals, uint8_t out[POLICY_PROBE])
{
    struct failover_question asked;
    struct policy_load l = p->load;
    uint8_t summary[POLICY_SUMMARY];
    struct policy_room room = {.summary = summary};
    int n;
    if (failover_question_decode(&asked, question, len))
        return VI_EPROTO;

    struct policy_needs needs = asked.needs;
    policy_promised(p, now, from, &reserved_kb, &reserved_pct);
    struct policy_needs all = {.kb = needs.kb + vi_excess(reserved_kb, p->snapshot_reserved_kb),
                               .pct = needs.pct,
                               .crowds = needs.crowds};
    room.fits = policy_can_take(p, &needs, reserved_kb, reserved_pct, arrivals, room.why,
                                sizeof room.why) == 0 &&
                !policy_beyond_range(p, &all, reserved_pct, room.why, sizeof room.why);
    if (room.fits && failover_is_crowded_out(p, from, &asked, all.kb - needs.kb)) {
        room.fits = false;
        snprintf(room.why, sizeof room.why, FAILOVER_REFUSAL);
    }
    if (room.fits && from)
        promise(p, now, from, &needs);
    else if (needs.crowds && from) /* a host that must be emptied doesn't wait for the answer */
        promise(p, now, from, &(struct policy_needs){.crowds = true});
    if (reserved_kb > p->snapshot_reserved_kb)
        l.free_kb -= l.free_kb < reserved_kb - p->snapshot_reserved_kb
                         ? l.free_kb
                         : reserved_kb - p->snapshot_reserved_kb;
    l.demand_pct += reserved_pct + (needs.crowds ? job_held_back_pct(p) : 0);
    l.lasting_pct += reserved_pct;
    l.arrivals = arrivals;
    n = policy_summary_encode(&l, summary, sizeof summary);
    if (n < 0)
        return n;
    room.len = (size_t)n;
    room.has_why = !room.fits;
    return encode_as(policy_room, &room, out, POLICY_PROBE);
}

/* ---- explaining ---- */

bool policy_view(const struct policy *p, vi_time now, const struct vi_id *guest,
                 struct policy_view *v)
{
    const struct guest_state *g = policy_guest_find(p, guest);
    memset(v, 0, sizeof *v);
    if (!g)
        return false;
    v->measured = g->measured;
    v->fresh_report = g->report_good;
    v->plausible_report = policy_report_plausible(&g->in);
    v->used_pct = g->used_pct;
    v->demand_pct = g->demand_pct;
    v->forecast_pct = g->lasting_pct;
    v->watched = g->history.demand.seen;
    v->entitlement_pct = g->entitlement;
    v->cpu_utilisation = g->entitlement > 0 ? g->demand_pct / g->entitlement : 0;
    v->used_kb = g->used_kb;
    v->guaranteed_kb = policy_guaranteed_kb(p, g);
    v->desired_kb = g->desired_kb;
    v->memory_utilisation = g->in.current_kb ? (double)g->used_kb / (double)g->in.current_kb : 0;
    v->weight = g->in.weight;
    v->report_age = g->report_at == VI_NEVER ? VI_NEVER : now - g->report_at;
    v->short_of_memory = g->short_kb > 0 && !g->short_ahead;
    v->short_of_cpu = g->short_cpu;
    v->yields_to_failover = failover_limits(p, now, g);
    v->stuck = g->stuck;
    v->wait_pct = fmax(g->demand_pct - g->used_pct, 0);
    v->too_small = g->cramped >= 2 * p->cfg.of ||
                   (g->need.killed_with_kb + STEP_KB >= g->in.max_kb && g->need.killed_at &&
                    now - g->need.killed_at < 24 * VI_HOUR);
    v->idle_kb = policy_lendable_kb(p, now, g);
    v->has_agent = policy_has_agent(g);
    v->grew_in_vain = !trial_allows_growth(now, g);
    v->suffers = g->need.suffers & 1;
    v->stall_pct = g->need.stall_pct;
    v->refault_kb_s = g->need.refault_kb_s;
    v->swap_in_kb_s = g->need.swap_in_kb_s;
    v->kills = g->in.pressure.kills;
    v->killed_at = g->need.killed_at;
    memcpy(v->io_bytes_s, g->io.rate, sizeof v->io_bytes_s);
    return true;
}

vi_time policy_age(const struct policy *p, vi_time now, const struct vi_id *guest)
{
    const struct guest_state *g = policy_guest_find(p, guest);
    return g && !g->awaited ? now - g->seen_at : 0;
}

bool policy_settles(const struct policy *p, vi_time now, const struct vi_id *guest)
{
    const struct guest_state *g = policy_guest_find(p, guest);
    return g && g->started_here && now - g->seen_at < p->cfg.settle;
}

bool policy_is_busy(const struct policy *p, const struct vi_id *guest)
{
    const struct guest_state *g = policy_guest_find(p, guest);
    return g && !g->awaited && job_is_busy(g);
}

struct policy_visit policy_visit(const struct policy *p, const struct vi_id *guest)
{
    const struct guest_state *g = policy_guest_find(p, guest);

    if (!g || !g->is_visitor)
        return (struct policy_visit){0};
    return (struct policy_visit){true, visitors_yielding_pct(g), g->lacking};
}

uint64_t policy_disk_kb(const struct policy *p, const struct vi_id *guest)
{
    const struct guest_state *g = policy_guest_find(p, guest);
    return g ? g->in.disk_kb : 0;
}

bool policy_in_need(const struct policy *p, vi_time now, const struct vi_id *guest)
{
    const struct guest_state *g = policy_guest_find(p, guest);
    const struct policy_decision *dec;
    unsigned pos = 0;
    if (!g || now - g->seen_at < p->cfg.settle)
        return false;
    if ((!g->short_kb || g->short_ahead) && !g->short_cpu)
        return cores_hold_back(p, g);
    while (policy_decision_next(p, guest, &pos, &dec))
        if (dec->kind == POLICY_REFUSE || dec->kind == POLICY_MOVE)
            return dec->kind == POLICY_REFUSE && dec->done;
    return false;
}

bool policy_decision_next(const struct policy *p, const struct vi_id *guest, unsigned *pos,
                          const struct policy_decision **out)
{
    const struct guest_state *g = policy_guest_find(p, guest);
    if (!g || *pos >= g->n_decisions)
        return false;
    *out = &g->decisions[(g->next_decision - 1 - *pos) % POLICY_KEPT];
    (*pos)++;
    return true;
}

bool policy_choice_next(const struct policy *p, const struct vi_id *guest, unsigned *pos,
                        struct vi_id *peer, const char **text)
{
    const struct guest_state *g = policy_guest_find(p, guest);
    if (!g || *pos >= g->n_choices)
        return false;
    *peer = g->choices[*pos].peer;
    *text = g->choices[*pos].text;
    (*pos)++;
    return true;
}
