/* A host's part: it reports its room and its shares of jobs to the representative, and carries out
 * the orders. An order that isn't repeated lapses, and the nodes run again. */
#include "policy/turns/internal.h"

#include <math.h>
#include <string.h>

#include "peer/base/amount.h"
#include "policy/host/reclaim.h"
#include "policy/place/served.h"

#define SHARES_MAX 1024

/* In periods. */
#define BUSY_AFTER   2  /* so that a cron job begins no turn */
#define IDLE_AFTER   12 /* then the turn ends */
#define STARTING_FOR 60 /* the nodes boot, and their owner logs in, before the job begins */
#define UNKNOWN_FOR  3  /* until a new daemon has measured its guests */
#define LINGERS_FOR  12 /* until summaries no longer show the last job's load */
#define VACATES_GAP  3  /* between two ordinary guests that leave, until the room shows the first */

#define SMALL_VCPUS 4 /* at most, of an ordinary guest that leaves for a job */

#define BUSY_LEAST_PCT 25.0 /* of one CPU */
#define BUSY_PCT       10.0 /* of each vCPU */
#define CAPS_AGAIN     VI_SEC
#define NEEDS_BYTES    700 /* that a report has left */
/* What the virtual Ethernet carries for one guest, by `make bench-overlay`. */
#define OVERLAY_BYTES_S (3.5e9 / 8)

/* ---- the host's room ---- */

struct turn_room turn_room_of(const struct policy_load *l, double claimed_pct, double yielding_pct)
{
    unsigned cpus = place_whole_cpus(l, claimed_pct - yielding_pct);
    const struct served_cores cores = served_cores_of(l);

    return (struct turn_room){.cpus = cpus,
                              .lent = cpus - place_whole_cpus(l, claimed_pct),
                              .all_cpus = place_whole_cpus(l, 0),
                              .threads =
                                  (unsigned)(ceil(cores.all_pct / 100) - ceil(cores.own_pct / 100)),
                              .yield_pct = (unsigned)lround(100 * cores.yield),
                              .kb = l->free_kb,
                              .all_kb = l->total_kb,
                              .speed = l->speed,
                              .parks = !l->observes && !l->paused,
                              .takes_nodes = l->total_kb && !l->draining};
}

/* ---- counting ---- */

static struct turn_share *share_of(const struct turns *s, const struct vi_id *env, uint32_t serial)
{
    const struct vi_id id = turn_job_id(env, serial);

    for (struct turn_share *x = s->share; x < s->share + s->n_shares; x++)
        if (vi_id_equal(&x->id, &id))
            return x;
    return NULL;
}

static struct turn_share *add_share(struct turns *s, const struct vi_id *env, uint32_t serial)
{
    struct turn_share *all =
        s->n_shares < SHARES_MAX ? turn_grown(s->share, s->n_shares, sizeof *all) : NULL;
    if (!all)
        return NULL;

    s->share = all;
    all[s->n_shares] =
        (struct turn_share){turn_job_id(env, serial), *env, serial, .is.is_movable = true};
    return &all[s->n_shares++];
}

static bool is_node(const struct turn_guest *g)
{
    return g->is_of_job && !g->is_head;
}

static void begin_count(struct turn_share *x)
{
    x->ran_before = x->is.running;
    x->is = (struct turn_report){.is_movable = true,
                                 .is_parked = x->order.parks,
                                 .failures = x->is.failures,
                                 .part = x->order.part,
                                 .all_nodes = x->order.all_nodes};
    x->demand_pct = 0;
    x->has_new_node = x->has_new_turn = x->has_migrating_node = false;
    x->held = 0;
}

static void count_head(struct turn_share *x, const struct turn_guest *g)
{
    x->is.has_head = x->is.is_head_here = true;
    x->is.obstacle = g->obstacle ? g->obstacle : x->is.obstacle; /* it counts for all its jobs */
}

/* Returns the memory that the host gains if the node stops. What the node would give up while it
 * runs counts as free already. */
static uint64_t gained_kb(const struct turns *s, vi_time now, const struct turn_guest *g)
{
    return g->is_saved ? 0 : vi_excess(g->kb, policy_reclaimable_of(s->cfg.policy, now, &g->uuid));
}

static void count_saving(struct turn_share *x, const struct turn_guest *g)
{
    struct turn_report *r = &x->is;

    x->held += g->is_held;
    r->saved += g->is_saved;
    r->saved_kb += g->is_saved ? g->kb : 0;
    r->save_s += g->save_s;
    r->restore_s += g->restore_s;
    r->is_called |= g->is_held && g->is_called;
    r->has_head |= g->has_head;
    r->obstacle = r->obstacle ? r->obstacle : g->obstacle;
}

static void count_node(const struct turns *s, struct turn_share *x, const struct turn_guest *g,
                       double demand_pct)
{
    struct policy_pace pace = policy_pace(s->cfg.policy, &g->uuid, NULL);
    double copy_s = policy_pace_seconds(&pace, g->kb, g->disk_kb);
    double talk_pct = 100 * policy_traffic(s->cfg.policy, &g->uuid).all / OVERLAY_BYTES_S;
    struct turn_report *r = &x->is;

    r->running++;
    r->numbers |= turn_node_bit(g->number);
    r->run_time_s = (uint32_t)vi_greater(r->run_time_s, g->run_time_s);
    r->vcpus += g->vcpus;
    r->node_vcpus = (unsigned)vi_greater(r->node_vcpus, g->vcpus);
    r->node_kb = vi_greater(r->node_kb, g->kb);
    r->copied_kb = vi_greater(r->copied_kb, g->kb + g->disk_kb);
    r->copy_s = (uint32_t)fmax(r->copy_s, fmin(ceil(copy_s), UINT32_MAX));
    r->talk_pct = (unsigned)fmax(r->talk_pct, fmin(round(talk_pct), 100));
    r->is_movable &= g->is_movable && !g->is_migrating && !pace.too_busy;

    x->demand_pct += demand_pct;
    x->has_new_node |= g->is_new;
    x->has_new_turn |= g->has_new_turn;
    x->has_migrating_node |= g->is_migrating;
    count_saving(x, g);
}

/* Fills in the shares and the room. Returns whether any guest is of a job. */
static bool count_guests(struct turns *s, vi_time now, const struct turn_guest *guests, unsigned n)
{
    const struct policy_load *load = policy_own_load(s->cfg.policy);
    double claimed_pct = policy_unmanaged_pct(s->cfg.policy), yielding_pct = 0;
    uint64_t nodes_kb = 0;
    bool has_jobs = false, lacks_parking = false;

    for (const struct turn_guest *g = guests; g < guests + n; g++) {
        struct policy_claim claim = policy_claim(s->cfg.policy, now, &g->uuid);
        struct turn_share *x = g->is_of_job ? share_of(s, &g->env, g->serial) : NULL;

        x = x || !g->is_of_job ? x : add_share(s, &g->env, g->serial);
        has_jobs |= g->is_of_job;
        lacks_parking |= is_node(g) && g->cannot_park;
        if (!is_node(g)) {
            /* A head is as large as a node, but computes little. */
            claimed_pct += claim.demand_pct + (g->is_of_job ? 0 : claim.dormant_pct);
            yielding_pct += claim.yielding_pct;
        }
        if (x && g->is_head) {
            count_head(x, g);
        } else if (x) {
            uint64_t kb = gained_kb(s, now, g);

            count_node(s, x, g, claim.demand_pct);
            x->is.kb += kb;
            nodes_kb += claim.is_known ? kb : 0;
        }
    }

    s->room = turn_room_of(load, claimed_pct, yielding_pct);
    s->room.kb += nodes_kb;
    s->room.lacks_parking = lacks_parking;
    s->room.knows_saving = true;
    s->room.parks &= !lacks_parking;
    return has_jobs;
}

/* ---- when a turn begins and ends ---- */

static void stay_active_for(const struct turns *s, vi_time now, struct turn_share *x, int periods)
{
    if (x->active_until < now + periods * s->cfg.period)
        x->active_until = now + periods * s->cfg.period;
}

static void judge_activity(const struct turns *s, vi_time now, struct turn_share *x)
{
    bool is_busy = x->demand_pct >= fmax(BUSY_LEAST_PCT, BUSY_PCT * x->is.vcpus);
    bool has_grown = x->is.running > x->ran_before, is_active = now < x->active_until;

    x->busy_since = !is_busy ? 0 : x->busy_since ? x->busy_since : now;
    vi_time busy_for = is_busy ? now - x->busy_since : 0;

    if (!x->is.running || busy_for >= IDLE_AFTER * s->cfg.period)
        x->active_until = 0; /* its start is over */
    if (!x->is.running)
        return;

    /* Neither a parked node nor a saved one can show whether it wants to compute. */
    bool is_expected = has_grown && (is_busy || x->order.part.is_planned || x->is.saved);
    bool wants_restore =
        x->is.saved && (turn_line_is_up(s, now, &x->line) ? x->order.has_turn : is_active);
    if (wants_restore && !is_active) /* it was idle, and has been started again */
        stay_active_for(s, now, x, STARTING_FOR);
    if (x->order.parks || wants_restore || is_expected || (is_busy && is_active) ||
        busy_for >= BUSY_AFTER * s->cfg.period)
        stay_active_for(s, now, x, IDLE_AFTER);
    if ((has_grown && x->has_new_node) || x->has_new_turn)
        stay_active_for(s, now, x, STARTING_FOR);
    if (!s->has_looked)
        stay_active_for(s, now, x, UNKNOWN_FOR);
    x->is.is_active = now < x->active_until;
}

/* ---- carrying orders out ---- */

static void take_order(struct turns *s, struct turn_share *x, const struct turn_order *order)
{
    struct turns_effect *fx =
        order->parks != x->order.parks && x->is.running ? turn_push(s, TURNS_FX_NOTE) : NULL;

    if (fx) {
        fx->env = x->env;
        fx->peer = order->parked_for;
        fx->job = (struct turn_summary){x->serial, .numbers = order->numbers | x->is.numbers};
        fx->on = order->parks;
    }
    if (order->parks != x->order.parks)
        x->caps_again = 0;
    if (vi_id_is_zero(&order->sends_to))
        x->sent_at = 0;
    x->order = *order;
}

static void check_lease(struct turns *s, vi_time now, struct turn_share *x)
{
    struct turn_order order = x->order;

    if (!turn_line_is_up(s, now, &x->line))
        order = (struct turn_order){.all_nodes = order.all_nodes};
    order.parks &= s->room.parks;
    take_order(s, x, &order);
}

static void order_cap(struct turns *s, const struct turn_guest *g, bool on)
{
    struct turns_effect *fx = turn_push(s, TURNS_FX_PARK);

    if (fx) {
        fx->guest = g->uuid;
        fx->on = on;
    }
}

static void set_caps(struct turns *s, vi_time now, const struct turn_guest *guests, unsigned n)
{
    for (const struct turn_guest *g = guests; g < guests + n; g++) {
        struct turn_share *x = is_node(g) ? share_of(s, &g->env, g->serial) : NULL;
        bool is_to_park = x && x->order.parks;
        if (g->is_parked == is_to_park || g->is_held || g->is_saved)
            continue;

        s->look_at = turn_sooner(s->look_at, now + CAPS_AGAIN);
        if (x && now < x->caps_again && x->caps_again != now + CAPS_AGAIN)
            continue; /* an earlier look has ordered it */
        order_cap(s, g, is_to_park);
        if (x)
            x->caps_again = now + CAPS_AGAIN;
    }
}

static void order_save(struct turns *s, const struct turn_guest *g, bool on)
{
    struct turns_effect *fx = turn_push(s, TURNS_FX_SAVE);

    if (fx) {
        fx->env = g->env;
        fx->guest = g->uuid;
        fx->on = on;
    }
}

/* Unlike parking, saving is no lease: other jobs have the memory now. So a host without orders, as
 * after a restart, leaves its nodes as they are. */
static void save_or_restore(struct turns *s, vi_time now, const struct turn_guest *guests,
                            unsigned n)
{
    for (const struct turn_guest *g = guests; g < guests + n; g++) {
        const struct turn_share *x = is_node(g) ? share_of(s, &g->env, g->serial) : NULL;
        bool is_ordered = x && turn_line_is_up(s, now, &x->line);

        if (g->is_held && (!is_node(g) || (is_ordered && !x->order.saves)))
            order_save(s, g, false);
        else if (!g->is_held && is_ordered && x->order.saves && !x->saved_at && !x->is.obstacle)
            order_save(s, g, true);
    }
}

/* A node that isn't held a moment after the order has been refused, or its save has failed. */
static void judge_saving(struct turns *s, vi_time now, struct turn_share *x)
{
    bool lacks_nodes = x->order.saves && x->held < x->is.running;

    x->is.is_held = x->held > 0;
    x->saved_at = !x->order.saves ? 0 : x->saved_at ? x->saved_at : now;
    if (lacks_nodes && now < x->saved_at + CAPS_AGAIN)
        s->look_at = turn_sooner(s->look_at, x->saved_at + CAPS_AGAIN);
    else if (lacks_nodes && !x->is.obstacle)
        x->is.obstacle = TURN_UNSAVED_FAILED;
}

/* The last one goes, so that neighbouring ranks stay together. */
static void send_node(struct turns *s, struct turn_share *x, const struct turn_guest *guests,
                      unsigned n)
{
    const struct turn_order *o = &x->order;
    const struct turn_guest *last = NULL;
    if (vi_id_is_zero(&o->sends_to) || !s->room.parks || x->has_migrating_node ||
        o->sends_at != x->is.running || o->sends_at == x->sent_at)
        return;

    for (const struct turn_guest *g = guests; g < guests + n; g++)
        if (is_node(g) && vi_id_equal(&g->env, &x->env) && g->serial == x->serial && g->is_movable)
            last = g;

    struct turns_effect *fx = last ? turn_push(s, TURNS_FX_MIGRATE) : NULL;
    if (!fx)
        return;

    fx->env = x->env;
    fx->guest = last->uuid;
    fx->peer = o->sends_to;
    x->sent_at = o->sends_at;
}

static const struct turn_share *vacated_for(const struct turns *s)
{
    for (const struct turn_share *x = s->share; x < s->share + s->n_shares; x++)
        if (!vi_id_is_zero(&x->order.vacates_to))
            return x;
    return NULL;
}

bool turns_vacates(const struct turns *s)
{
    return vacated_for(s);
}

static bool may_leave_for_job(const struct turns *s, vi_time now, const struct turn_guest *g)
{
    struct policy_claim claim = policy_claim(s->cfg.policy, now, &g->uuid);

    return !g->is_of_job && g->is_movable && g->vcpus <= SMALL_VCPUS &&
           claim.demand_pct + claim.dormant_pct >= BUSY_PCT;
}

/* The guests take turns, so that one which can't migrate doesn't hold the others up. */
static void send_ordinary_guest(struct turns *s, vi_time now, const struct turn_guest *guests,
                                unsigned n)
{
    const struct turn_share *x = vacated_for(s);
    const struct turn_guest *chosen = NULL;
    if (!x || !s->room.parks)
        return;

    for (unsigned i = n; i-- > 0;) {
        const struct turn_guest *g = &guests[(s->vacated + i) % n];

        if (g->is_migrating)
            s->vacates_at = now + VACATES_GAP * s->cfg.period;
        chosen = may_leave_for_job(s, now, g) ? g : chosen;
    }

    struct turns_effect *fx =
        chosen && now >= s->vacates_at ? turn_push(s, TURNS_FX_MIGRATE) : NULL;
    if (!fx)
        return;

    fx->env = chosen->env;
    fx->guest = chosen->uuid;
    fx->peer = x->order.vacates_to;
    s->vacated = (unsigned)(chosen - guests) + 1;
    s->vacates_at = now + VACATES_GAP * s->cfg.period;
}

/* ---- reporting ---- */

static bool is_over(const struct turns *s, vi_time now, const struct turn_share *x)
{
    bool is_empty = !x->is.running && !x->order.part.is_planned && !x->is.is_head_here &&
                    vi_id_is_zero(&x->order.vacates_to);

    return is_empty && (turn_line_is_acked(&x->line) || !turn_line_is_up(s, now, &x->line));
}

static void report(struct turns *s, vi_time now)
{
    if (now < s->tells_room_until)
        s->look_at = turn_sooner(s->look_at, turn_say_room(s, now));

    for (unsigned i = s->n_shares; i-- > 0;) {
        struct turn_share *x = &s->share[i];
        struct turn_msg m = {TURN_MSG_REPORT, x->env, .times = x->times, .serial = x->serial,
                             .report = x->is};
        vi_time due = turn_line_say(s, now, &x->line, TURN_CLIENT, &s->rep, &m);

        if (is_over(s, now, x))
            *x = s->share[--s->n_shares];
        else
            s->look_at = turn_sooner(s->look_at, due);
    }
}

void turn_shares_look(struct turns *s, vi_time now)
{
    const struct turns_hooks *h = &s->cfg.hooks;
    const struct policy_load *load = policy_own_load(s->cfg.policy);
    const struct turn_guest *guests;
    const bool could_park = s->room.parks;

    s->room.parks = !load->observes && !load->paused && !s->room.lacks_parking;
    for (struct turn_share *x = s->share; x < s->share + s->n_shares; x++) {
        if (s->room.parks && !could_park) /* it has dropped any order to park, so it asks again */
            x->line.sent_at = x->line.renewed_at = 0;
        check_lease(s, now, x);
        begin_count(x);
    }

    unsigned n = h->guests(h->domains.arg, &guests);
    if (count_guests(s, now, guests, n) || s->n_shares || s->n_askings > 1)
        s->tells_room_until = now + LINGERS_FOR * s->cfg.period;

    s->look_at = VI_NEVER;
    save_or_restore(s, now, guests, n);
    for (struct turn_share *x = s->share; x < s->share + s->n_shares; x++) {
        if (h->needs && x->is.running)
            h->needs(h->domains.arg, &x->env, NEEDS_BYTES, &x->is.needs);
        judge_saving(s, now, x);
        judge_activity(s, now, x);
        send_node(s, x, guests, n);
    }
    send_ordinary_guest(s, now, guests, n);
    set_caps(s, now, guests, n);
    report(s, now);
    s->has_looked = true;
}

void turn_shares_ordered(struct turns *s, vi_time now, const struct turn_msg *m)
{
    if (vi_id_is_zero(&m->env)) {
        if (turn_line_hear(&s->room_line, now, &s->rep, m) != TURN_OUTDATED)
            turn_renewal_answered(s, now, &m->renewal);
        s->look_at = s->room_line.owes_answer ? now : s->look_at;
        return;
    }

    struct turn_share *x = share_of(s, &m->env, m->serial);
    if (!x && (m->wants_answer || m->order.part.is_planned))
        x = add_share(s, &m->env, m->serial);
    if (!x || turn_line_hear(&x->line, now, &s->rep, m) == TURN_OUTDATED)
        return;

    struct turn_order order = m->order;
    order.parks &= s->room.parks;
    if (x->line.owes_answer || order.parks != x->order.parks || order.saves != x->order.saves ||
        (x->held && !order.saves) || (!x->is.running && !x->is.is_head_here))
        s->look_at = now;
    take_order(s, x, &order);
    x->times = m->times;
}

void turn_shares_stayed(struct turns *s, const struct vi_id *env, uint32_t serial)
{
    struct turn_share *x = share_of(s, env, serial);
    if (!x || !x->sent_at)
        return;

    x->is.failures++;
    s->look_at = 0;
}

bool turns_next_progress(const struct turns *s, unsigned *pos, struct turn_progress *out)
{
    while (*pos < s->n_shares) {
        const struct turn_share *x = &s->share[(*pos)++];

        *out = (struct turn_progress){x->env, x->times.used_s, x->times.waited_s, x->times.parked_s,
                                      x->serial};
        if (x->is.running)
            return true;
    }
    return false;
}

void turns_recall(struct turns *s, const struct turn_progress *p)
{
    VI_ASSERT(!s->has_looked);
    struct turn_share *x =
        share_of(s, &p->env, p->serial) ? NULL : add_share(s, &p->env, p->serial);

    if (x)
        x->times = (struct turn_times){p->used_s, p->waited_s, .parked_s = p->parked_s};
}

struct turn_here turns_here(const struct turns *s, const struct vi_id *job)
{
    const struct turn_share *x = share_of(s, job, 0);
    struct turn_here here = {0};

    if (x)
        here = (struct turn_here){.has_turn = x->order.has_turn,
                                  .is_parked = x->order.parks,
                                  .parked_for = x->order.parked_for,
                                  .until_s = x->times.until_s,
                                  .numbers = x->order.numbers | x->is.numbers};
    for (x = s->share; x < s->share + s->n_shares; x++)
        here.awaits_nodes |= vi_id_equal(&x->env, job) && x->order.part.gets > x->is.running;
    return here;
}
