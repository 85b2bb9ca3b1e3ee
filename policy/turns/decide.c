/* One decision, in two passes over the jobs in their order.
 *
 * The first gives turns. Each job claims its CPUs if those ahead have left them, and otherwise
 * looks for another place. The second says who runs: CPUs that are only kept for nodes to come are
 * used by the jobs that have them now.
 *
 * Visitors without equal turns *yield*: they come after all other jobs in both passes. */
#include "policy/turns/internal.h"

#include <limits.h>
#include <math.h>
#include <string.h>

#include "peer/base/amount.h"
#include "policy/place/served.h"

/* A job only moves if that saves this part of the cost of staying. */
#define WORTH_MOVING 0.05
/* The part of a live migration's time that a running job loses. */
#define RUNNING_LOSS 0.3
#define HANDOVER_S   0.5 /* of each node, beside its copy */
#define HARM_ROUNDED 1e-6
#define OFFER_HOLDS  (2 * VI_SEC)
#define ONLY_QUOTE   (-1) /* less than any harm */
/* In periods. */
#define CROWDED_FOR 12 /* at least, before a job leaves CPUs that other guests want */
#define FREE_FOR    12 /* before idle nodes get their memory back, which the next job might need */

struct decision {
    struct turns *s;
    struct turn_book *b;
    vi_time now;
    unsigned position;
    struct turn_job *j; /* the one there */

    /* Of the jobs so far. */
    double cpu_s;        /* that they are expected to need */
    double first_end_s;  /* of those that have their turn */
    bool has_unparkable; /* so rank alone doesn't get a job its turn */
    bool has_waiting, vacates;
    double last_wait_s; /* the longest that a reservation has given */
};

/* ---- what hosts have ---- */

static void prepare_hosts(struct turn_book *b)
{
    b->top_speed = b->widest = b->cpus = 0;
    memset(b->most_nodes, -1, sizeof b->most_nodes);
    memset(b->most_alone, -1, sizeof b->most_alone);
    b->n_reserved = b->n_reserved_holds = b->n_stuck = b->n_searches = 0;
    b->n_listed_ahead = b->holds_ahead.n = 0;
    b->has_reserved_hosts = false;
    b->wakes = (struct turn_waking){0};

    for (struct turn_host *h = b->host; h < b->host + b->n_hosts; h++) {
        h->ahead = h->behind = h->lenders = h->parked_ahead = 0;
        h->awaited_kb = h->freeing_kb = 0;
        h->free_kb = (int64_t)h->is.kb;
        h->has_newcomer = false;
        h->last = NULL;
        h->busy_s = h->reserved_s = 0;
        if (!h->is.takes_nodes)
            continue;

        b->top_speed = served_faster(b->top_speed, h->is.speed);
        b->widest = (unsigned)vi_greater(b->widest, vi_excess(h->is.all_cpus, h->is.threads));
        b->cpus += h->is.cpus;
    }
}

static void keep_planned_memory(const struct turn_job *j)
{
    const struct turn_spot *x;

    EACH_SPOT (j, x)
        x->host->free_kb -= turn_planned_kb(j, x);
}

static void count_what_jobs_have(struct turn_book *b)
{
    const struct turn_spot *x;

    for (unsigned i = 0; i < b->n_jobs; i++) {
        struct turn_job *j = b->order[i];

        keep_planned_memory(j);
        EACH_SPOT (j, x) {
            int64_t kb = (int64_t)(x->is.kb + x->is.saved_kb);

            if (!j->saving.is_ordered)
                x->host->free_kb -= kb;
            else if (!turn_is_saved(j))
                x->host->freeing_kb += kb;
            x->host->behind += j->has_turn ? turn_claim_at(j, x) : 0;
        }
    }
}

/* ---- claims ---- */

static void claim(struct decision *d, bool is_newcomer)
{
    struct turn_job *j = d->j;
    const struct turn_spot *x;

    j->has_turn = true;
    j->why = TURN_WHY_NONE;
    j->hindrance = (struct turn_hindrance){0};
    j->until_s = turn_left_s(j);
    EACH_SPOT (j, x) {
        if (!turn_claim_at(j, x))
            continue;
        x->host->ahead += turn_claim_at(j, x);
        x->host->lenders += turn_yields(j) ? 0 : turn_claim_at(j, x);
        x->host->has_newcomer |= is_newcomer;
        x->host->busy_s = fmax(x->host->busy_s, j->until_s);
        x->host->last = j;
    }
    d->first_end_s = fmin(d->first_end_s, j->until_s);
}

/* ---- looking for a place ---- */

/* Hosts send and receive side by side, each one node after the other. 0: none would migrate. */
static double rearranging_s(const struct turn_book *b, const struct turn_job *j)
{
    uint64_t most = 0;

    for (const struct turn_host *h = b->host; h < b->host + b->n_hosts; h++)
        most = vi_greater(most, vi_excess(h->picks, h->own) + vi_excess(h->own, h->picks));
    return (double)most * (j->shape.copy_s + HANDOVER_S);
}

static void take_picks(struct decision *d)
{
    const struct turn_spot *x;
    if (!turn_plan_begin(d->b, d->now, d->j))
        return;

    turn_away_end(d->s, d->now, d->j, false);
    keep_planned_memory(d->j);
    EACH_SPOT (d->j, x)
        if (x->part.gets > x->part.had)
            turn_backfill(d->j, x->host, turn_claim_at(d->j, x), turn_planned_kb(d->j, x));
    claim(d, true);
}

/* Returns whether the job, with so many vCPUs, may park the jobs that are in the way of the hosts'
 * `picks`. Otherwise it waits for their end, or until its wait outweighs the CPUs left idle. */
static bool may_park_others(struct decision *d, unsigned vcpus)
{
    const struct turn_job *wasted = turn_wasted_by(d->b, d->position, vcpus);

    if (wasted) {
        d->j->why = TURN_WHY_WASTE;
        d->j->until_s = turn_left_s(wasted);
    }
    return !wasted;
}

/* Stopped nodes only take their disks along. */
static bool fit_stopped_nodes(struct decision *d, struct turn_quote *out)
{
    const struct turn_job *j = d->j;
    struct turn_quote elsewhere;
    bool stay = turn_job_stays(j);
    bool may_move = !stay && turn_fit(d->b, d->position, &elsewhere);
    double cost = may_move ? turn_cost(d->b, j, &elsewhere, rearranging_s(d->b, j)) : INFINITY;

    if (turn_fit_in_place(d->b, d->position, stay, out) && turn_cost(d->b, j, out, 0) <= cost)
        return true;
    return may_move && turn_fit(d->b, d->position, out);
}

static bool fit_by_rank(struct decision *d, struct turn_quote *out)
{
    return turn_job_starts_nodes(d->j) ? fit_stopped_nodes(d, out)
                                       : turn_fit(d->b, d->position, out);
}

static bool fit(struct decision *d, struct turn_quote *out)
{
    return fit_by_rank(d, out) && (out->harm <= 0 || may_park_others(d, d->j->shape.vcpus));
}

static bool fits_with_their_memory(void *decision)
{
    struct turn_quote unused;

    return fit_by_rank(decision, &unused);
}

/* Looks for a place that a job which lacks only memory gets by saving, as turn_save_others(). */
static enum turn_save_result fit_by_saving(struct decision *d, double most_harm,
                                           struct turn_quote *out)
{
    if (d->j->why != TURN_WHY_MEMORY)
        return TURN_SAVING_FAILS;
    return turn_save_others(d->s, d->now, d->position, fits_with_their_memory, d, most_harm, out);
}

/* Until the jobs so far make room. 0: not known. */
static double waiting_s(const struct decision *d)
{
    bool waits_for_jobs = isfinite(d->first_end_s) && !d->j->never && d->j->why != TURN_WHY_GUESTS;

    return waits_for_jobs ? fmax(d->first_end_s, d->cpu_s / fmax(d->b->cpus, 1)) : 0;
}

/* Gives a job that waits its reservation. Those far behind only get a rough `until_s`. */
static void reserve(struct decision *d)
{
    struct turn_job *j = d->j;
    if (j->why == TURN_WHY_WASTE && j->until_s > 0)
        return;

    j->until_s = fmax(waiting_s(d), d->b->n_reserved < TURN_RESERVED ? 0 : d->last_wait_s);
    turn_reserve(d->b, d->position, !d->has_unparkable);
    d->last_wait_s = fmax(d->last_wait_s, j->until_s);
    d->has_waiting |= !j->hindrance.is_stuck;
}

static bool is_ideal(const struct decision *d, const struct turn_quote *q)
{
    struct turn_quote ideal = turn_ideal(d->b, d->j);

    return turn_cost(d->b, d->j, q, 0) <= turn_cost(d->b, d->j, &ideal, 0);
}

/* Takes the cheapest place here or in another domain, if it costs less than `cost`. `loss` is the
 * part of a migration's time that the job loses. */
static void take_best_place(struct decision *d, double cost, double loss)
{
    struct turn_job *j = d->j;
    struct turn_quote ideal = turn_ideal(d->b, j), here;
    bool fits = fit(d, &here);
    bool saves =
        !fits && !j->shape.running && j->wish.is_firm && fit_by_saving(d, ONLY_QUOTE, &here);

    fits |= saves;
    double copy_s = fits && (j->shape.running || j->shape.copied_kb) ? rearranging_s(d->b, j) : 0;
    bool is_other_place = fits && (copy_s > 0 || !j->shape.running);
    bool is_better = is_other_place && turn_cost(d->b, j, &here, loss * copy_s) < cost;

    if (is_better)
        cost = turn_cost(d->b, j, &here, loss * copy_s);
    else if (turn_job_starts_nodes(j) && waiting_s(d) > 0) /* their disks may take longer */
        cost = turn_cost(d->b, j, &ideal, turn_expected_s(fmax(waiting_s(d), j->until_s)));

    bool may_gain_abroad = !j->saving.is_ordered && !(is_better && is_ideal(d, &here)) &&
                           turn_cost(d->b, j, &ideal, turn_away_least_s(d->s, j)) < cost;
    /* A move takes all of an environment's nodes along. */
    may_gain_abroad = may_gain_abroad && !(j->shape.running && turn_has_siblings(d->b, j));
    if (!may_gain_abroad)
        turn_away_end(d->s, d->now, j, false);
    else if (!turn_away_ask(d->s, d->now, j) || turn_away_choose(d->s, d->now, j, cost))
        return;

    if (is_better && (!saves || fit_by_saving(d, INFINITY, &here)))
        take_picks(d);
}

/* Returns how many times its CPUs the job and the other guests want on its most crowded host. */
static double crowding_of(const struct turn_job *j, bool has_cpus)
{
    const struct turn_spot *x;
    double crowding = 1;

    EACH_SPOT (j, x) {
        int wanted = (int)x->is.vcpus + (has_cpus ? x->host->ahead : 0);

        if (x->is.running)
            crowding = fmax(crowding, wanted / fmax(turn_cpus_for(j, x->host), 0.1));
    }
    return crowding;
}

/* Returns what its wait, its hosts' speed and other guests cost the job where it is. */
static double staying_cost(const struct decision *d, bool has_cpus)
{
    const struct turn_job *j = d->j;
    struct turn_quote q = {.hosts = j->shape.hosts};
    double lost_s = (crowding_of(j, has_cpus) - 1) * turn_left_s(j);
    const struct turn_spot *x;

    EACH_SPOT (j, x)
        if (x->is.running)
            turn_quote_host(&q, x->host,
                            (int)x->is.vcpus + (has_cpus ? x->host->ahead + x->host->behind : 0));
    return turn_cost(d->b, j, &q, turn_expected_s(lost_s + (has_cpus ? 0 : j->until_s)));
}

/* Returns whether a job that has its CPUs may migrate now. A load of other guests says little of
 * the future until it has lasted as long as the copy would. */
static bool may_leave_cpus(struct decision *d)
{
    struct turn_job *j = d->j;
    vi_time lasting = (vi_time)vi_greater((uint64_t)(CROWDED_FOR * d->s->cfg.period),
                                          j->shape.copy_s * (uint64_t)VI_SEC);

    if (crowding_of(j, true) <= 1)
        j->crowded_since = 0;
    else if (!j->crowded_since)
        j->crowded_since = d->now;

    if (j->crowded_since && d->now - j->crowded_since < lasting)
        return false;
    return !j->moved_at || d->now - j->moved_at >= d->s->cfg.cooldown;
}

static void look_for_better_place(struct decision *d, bool has_cpus)
{
    struct turn_job *j = d->j;
    struct turn_quote ideal = turn_ideal(d->b, j);
    double cost = (has_cpus ? 1 - WORTH_MOVING : 1) * staying_cost(d, has_cpus);
    double loss = has_cpus ? RUNNING_LOSS : 1;
    bool may_pay = turn_cost(d->b, j, &ideal, loss * (j->shape.copy_s + HANDOVER_S)) < cost;
    bool may_move = !has_cpus || may_leave_cpus(d);

    if (!j->shape.is_movable || d->now < j->stays_until || !may_pay || !may_move) {
        turn_away_end(d->s, d->now, j, false);
        return;
    }
    if (has_cpus && d->now < j->looks_at)
        return; /* or each decision would look at all hosts for each job */

    const enum turn_why why = j->why;
    const double until_s = j->until_s;
    j->looks_at = d->now + d->s->cfg.period;
    j->shuns_left = has_cpus && d->now - j->moved_at < d->s->cfg.no_return;
    take_best_place(d, cost, loss);
    j->shuns_left = false;
    if (!j->is_planned) { /* it waits for its own hosts */
        j->why = why;
        j->until_s = until_s;
    }
}

/* ---- the first pass ---- */

static void answer(struct turn_job *j, enum turn_answer_kind is)
{
    j->answer = (struct turn_answer){.is = is, .why = j->why, .reason = j->hindrance.reason};
}

/* Returns whether the jobs ahead have left the job its CPUs, and it may take them from the rest. */
static bool may_run_in_place(struct decision *d)
{
    struct turn_job *j = d->j;
    const struct turn_spot *x;
    bool parks_others = false;
    if (!turn_has_its_cpus(j))
        return false;

    EACH_SPOT (j, x)
        parks_others |= x->is.running && x->host->behind &&
                        x->host->ahead + x->host->behind + (int)x->is.vcpus > (int)x->host->is.cpus;
    if (j->has_turn || !parks_others)
        return true;

    turn_pick_own(d->b, j);
    return may_park_others(d, j->shape.vcpus);
}

static void go_on_or_wait(struct decision *d)
{
    struct turn_job *j = d->j;
    bool had_turn = j->has_turn, has_cpus = !j->shape.may_be_parked || may_run_in_place(d);
    bool is_going = turn_away_follow(d->s, d->now, j);

    d->has_unparkable |= !j->shape.may_be_parked;
    if (is_going && !turn_away_is_leaving(j) && has_cpus && !had_turn)
        turn_away_end(d->s, d->now, j, false);
    else if (!is_going)
        look_for_better_place(d, has_cpus);

    if (turn_away_is_leaving(j))
        j->has_turn = false;
    else if (!j->is_planned && has_cpus)
        claim(d, !had_turn);
    else if (!j->is_planned)
        turn_wait_in_place(j);

    answer(j, j->wish.request.kind == TURN_WISH_MOVE ? ANSWER_WAITS : ANSWER_PLACED);
}

/* ---- saved jobs ---- */

static bool fits_in_place(void *decision)
{
    const struct decision *d = decision;

    turn_pick_own(d->b, d->j);
    return !turn_why_not_restored(d->j);
}

/* Keeps the memory for a saved job, and has it restored once no other job's nodes are in it. */
static void take_memory(struct decision *d)
{
    struct turn_job *j = d->j;
    const struct turn_spot *x;

    EACH_SPOT (j, x) {
        int64_t kb = (int64_t)(x->is.kb + x->is.saved_kb);

        x->host->free_kb -= kb;
        x->host->freeing_kb -= turn_is_saved(j) ? 0 : kb;
        turn_backfill(j, x->host, (int)x->is.vcpus, kb);
    }
    if (turn_lacks_freed_memory(j))
        j->why = TURN_WHY_SAVING;
    else
        turn_restore(d->now, j);
}

/* Returns whether all hosts of a saved job are heard. Otherwise some nodes would run without the
 * rest, or be restored into memory that another job has. */
static bool are_hosts_heard(const struct decision *d)
{
    const struct turn_spot *x;

    EACH_SPOT (d->j, x)
        if (x->is.running && d->now < x->host->reported_at)
            return false;
    return !d->j->has_lost_host;
}

/* Idle nodes can't ask for a turn. So they come back when no job has wanted their memory lately. */
static void restore_idle_nodes(struct decision *d)
{
    struct turn_job *j = d->j;
    bool fits = !d->has_waiting && are_hosts_heard(d) && !turn_why_not_restored(j);

    j->why = TURN_WHY_IDLE;
    j->until_s = 0;
    j->saving.fits_since = !fits ? 0 : j->saving.fits_since ? j->saving.fits_since : d->now;
    if (fits && d->now - j->saving.fits_since >= FREE_FOR * d->s->cfg.period)
        take_memory(d);
}

static void restore_or_wait(struct decision *d)
{
    struct turn_job *j = d->j;
    struct turn_quote unused;
    if (!are_hosts_heard(d)) {
        j->has_turn = false;
        j->why = TURN_WHY_GUESTS;
        j->until_s = 0;
        return;
    }

    bool had_turn = j->has_turn, has_cpus = may_run_in_place(d);
    if (has_cpus)
        j->why = turn_why_not_restored(j);
    if (has_cpus && (!j->why || (j->why == TURN_WHY_MEMORY &&
                                 turn_save_others(d->s, d->now, d->position, fits_in_place, d,
                                                  INFINITY, &unused)))) {
        claim(d, !had_turn);
        take_memory(d);
        return;
    }

    j->has_turn = false;
    if (!j->why)
        j->why = TURN_WHY_JOBS;
    if (j->shape.is_movable && j->why != TURN_WHY_WASTE && d->b->n_reserved < TURN_RESERVED)
        j->until_s = fmin(turn_forecast_s(d->b, d->position, false), TURN_RUN_TIME_MAX);
    look_for_better_place(d, false);
    if (!j->is_planned)
        reserve(d);
}

/* A start that names saved nodes asks for their turn. Once they run, it is described anew. */
static void hold_start_of_saved_nodes(struct turn_job *j)
{
    j->ran_at_wish = UINT_MAX;
    answer(j, ANSWER_WAITS);
    if (!j->saving.is_ordered)
        j->answer.why = TURN_WHY_RESTORING;
}

/* Lets a plan wait while its memory is being freed, and then until its hosts have noticed that. */
static void await_memory(struct decision *d)
{
    struct turn_job *j = d->j;
    bool lacks_memory = !j->wish.is_taken && turn_lacks_freed_memory(j), waits = lacks_memory;
    const struct turn_spot *x;

    EACH_SPOT (j, x) {
        if (!turn_planned_kb(j, x))
            continue;
        if (lacks_memory && x->host->freeing_kb > 0)
            j->awaits_memory_until = d->now + turn_lease(d->s);
        if (j->awaits_memory_until && d->now < x->host->settles_at) {
            waits = true;
            turn_decide_by(d->b, x->host->settles_at);
        }
    }
    j->awaits_memory_until = waits ? j->awaits_memory_until : 0;
    if (j->awaits_memory_until)
        j->why = TURN_WHY_SAVING;
}

/* ---- jobs whose nodes are to come ---- */

static void add_size(struct place_limits *sum, const struct turn_job *j, bool has_cpus)
{
    sum->guests += j->shape.nodes;
    sum->kb += j->shape.nodes * j->shape.node_kb;
    sum->pct += has_cpus ? 100.0 * j->shape.vcpus : 0;
}

/* The leases of its nodes count its home's other guests, too. */
static bool exceeds_limits(const struct turn_book *b, struct turn_job *j)
{
    struct place_limits sum = {0};

    add_size(&sum, j, true);
    bool fits_alone = !place_filter_lender(&j->is.limits, &sum);
    for (unsigned i = 0; i < b->n_jobs; i++) {
        const struct turn_job *o = b->order[i];

        if (o != j && (o->shape.running || o->is_planned) && vi_id_equal(&o->is.home, &j->is.home))
            add_size(&sum, o, o->shape.is_active || o->is_planned);
    }
    if (!place_filter_lender(&j->is.limits, &sum))
        return false;

    j->why = TURN_WHY_LIMITS;
    answer(j, fits_alone ? ANSWER_WAITS : ANSWER_NEVER);
    return true;
}

/* The nodes that come from another domain may not suit each host. */
static bool fit_nodes(struct decision *d, struct turn_quote *out)
{
    const struct turns_hooks *hooks = &d->s->cfg.hooks;
    struct turn_host *all = d->b->host, *end = all + d->b->n_hosts;
    if (!hooks->avoids || d->j->wish.request.kind != TURN_WISH_MOVE)
        return fit(d, out);

    for (struct turn_host *h = all; h < end; h++)
        h->is_avoided = hooks->avoids(hooks->domains.arg, &d->j->env, &h->id);
    bool fits = fit(d, out);
    for (struct turn_host *h = all; h < end; h++)
        h->is_avoided = false;
    return fits;
}

/* Keeps the memory of a quote for new or stopped nodes from the jobs behind. They would take it
 * before the asker has said yes, and parking doesn't give it back. An asker of stopped nodes may
 * prefer to wait, so it has only a moment. */
static void offer_quote(struct decision *d, const struct turn_quote *q)
{
    struct turn_job *j = d->j;
    struct turn_host *h;

    j->answer = (struct turn_answer){.is = ANSWER_QUOTE, .quote = *q};
    if (q->wait_s || j->shape.running || j->wish.request.kind == TURN_WISH_MOVE)
        return;

    j->offered_at = j->offered_at ? j->offered_at : d->now;
    if (turn_job_starts_nodes(j) && d->now >= j->offered_at + OFFER_HOLDS)
        return;

    turn_decide_by(d->b, j->offered_at + OFFER_HOLDS);
    EACH_BOOKED_HOST(d->b, h)
    h->free_kb -= turn_kb_of(j, h->picks);
}

static void place_for_asker(struct decision *d)
{
    struct turn_job *j = d->j;
    struct turn_quote q;
    if (!j->is.at_home && exceeds_limits(d->b, j))
        return;

    const double most_harm = j->wish.is_firm ? j->wish.most_harm + HARM_ROUNDED : ONLY_QUOTE;
    bool fits = fit_nodes(d, &q), may_save = !fits && j->wish.request.kind != TURN_WISH_MOVE;
    enum turn_save_result saving = may_save ? fit_by_saving(d, most_harm, &q) : TURN_SAVING_FAILS;

    if (!fits)
        j->offered_at = 0;
    if (fits ? q.harm <= most_harm : saving == TURN_SAVING_ORDERED)
        take_picks(d);
    else if (fits || saving == TURN_SAVING_QUOTED)
        offer_quote(d, &q);
    else
        answer(j, ANSWER_WAITS);
}

/* Parking gets a waiting job the CPUs of those that yield, but not their memory. So they get none
 * that it needs. */
static void keep_memory_from_visitors(struct decision *d)
{
    struct turn_book *b = d->b;
    const struct turn_job *j = d->j;
    bool has_visitors = turn_yields(b->order[b->n_jobs - 1]);
    if (!has_visitors || turn_yields(j) || !j->wish.is_firm || !turn_fit_alone(b, j))
        return;

    for (struct turn_host *h = b->host; h < b->host + b->n_hosts; h++)
        h->awaited_kb =
            (int64_t)vi_greater((uint64_t)h->awaited_kb, (uint64_t)turn_kb_of(j, h->picks));
}

static void go_on_waiting(struct decision *d)
{
    struct turn_job *j = d->j;
    bool is_hopeless = j->never && !turn_away_why(j);
    bool stays = is_hopeless && turn_job_stays(j);

    if (j->never && !stays) {
        j->why = is_hopeless ? j->never : turn_away_why(j);
        j->hindrance = j->never_for;
    }
    if (j->wish.is_firm)
        reserve(d);
    else
        j->until_s = waiting_s(d);

    if (j->hindrance.is_stuck && j->why == TURN_WHY_GUESTS && j->is.at_home && !d->vacates &&
        !j->wish.request.stays)
        d->vacates = turn_vacate_hosts(d->s, d->now, j);
    j->hindrance.is_stuck &= !turn_away_why(j);
    if (turn_away_has_refused(j, d->now))
        j->why = TURN_WHY_REFUSED;
    answer(j, is_hopeless && !stays ? ANSWER_NEVER : ANSWER_WAITS);
    keep_memory_from_visitors(d);
}

static void grant_wish(struct decision *d)
{
    struct turn_job *j = d->j;
    const struct turn_request *r = &j->wish.request;
    bool is_own = vi_id_is_zero(&j->asker);
    bool has_nodes = j->shape.running && r->kind != TURN_WISH_MOVE; /* so it stays here */

    if (!has_nodes && !vi_id_is_zero(&r->domain))
        turn_away_bind(d->now, j, &r->domain);
    if (!has_nodes && turn_away_follow(d->s, d->now, j))
        return;

    answer(j, ANSWER_WAITS);
    if (!j->judged_at || d->now >= j->judged_at + d->s->cfg.period) {
        j->never = turn_never_fits(d->b, j);
        if (j->never && j->never != TURN_WHY_UNSUITED && turn_fits_once_awake(d->s, j))
            j->never = TURN_WHY_NONE;
        j->judged_at = d->now;
    }

    if (j->wish.is_taken || j->shape.nodes > TURN_NODES) /* no plan has so many */
        answer(j, ANSWER_PLACED);
    else if (is_own && !r->stays && !has_nodes)
        take_best_place(d, INFINITY, turn_job_starts_nodes(j));
    else if (has_nodes ? !turn_away_is_leaving(j) : !j->shape.running)
        place_for_asker(d);

    if (!j->is_planned && !turn_away_is_chosen(j) && j->answer.is == ANSWER_WAITS)
        go_on_waiting(d);
}

static bool has_changed_since_wish(const struct turn_job *j)
{
    return j->wish.is_firm && j->shape.running != j->ran_at_wish;
}

/* Returns whether the job waits for a place for nodes, and that isn't only a restore. */
static bool awaits_nodes(const struct turn_job *j)
{
    return turn_job_awaits_place(j) && !j->shape.saved &&
           (j->wish.request.nodes || !j->shape.is_active);
}

/* Places the job as a whole. Until it fits, those of its nodes that compute go on as they are. */
static void place_or_wait(struct decision *d)
{
    struct turn_job *j = d->j;

    j->why = j->overlap ? j->overlap : has_changed_since_wish(j) ? TURN_WHY_CHANGED : TURN_WHY_NONE;
    if (j->why) {
        j->until_s = 0;
        answer(j, ANSWER_WAITS);
        if (!j->shape.is_active)
            turn_away_end(d->s, d->now, j, false);
    } else {
        grant_wish(d);
    }

    const struct turn_answer to_asker = j->answer;
    if (!j->is_planned && j->shape.is_active)
        go_on_or_wait(d);
    j->answer = to_asker;
}

static void consider(struct decision *d)
{
    struct turn_job *j = d->j;
    struct turn_spot *x;

    EACH_SPOT (j, x) {
        x->host->behind -= j->has_turn ? turn_claim_at(j, x) : 0;
        x->vacates_to = (struct vi_id){0};
    }
    turn_count_share(d->b, d->position);

    j->why = TURN_WHY_NONE;
    j->hindrance = (struct turn_hindrance){0};
    if (j->is_planned && turn_is_displaced(j))
        j->has_turn = false; /* its nodes still come, and are parked */
    else if (j->is_planned)
        claim(d, false);
    else if (j->saving.is_ordered && j->overlap == TURN_WHY_UNCLAIMED)
        j->has_turn = false; /* its other nodes are restored together with these */
    else if (j->saving.is_ordered && j->shape.is_active)
        restore_or_wait(d);
    else if (j->saving.is_ordered)
        restore_idle_nodes(d);
    else if (awaits_nodes(j))
        place_or_wait(d);
    else if (j->shape.is_active)
        go_on_or_wait(d);
    else if (turn_job_is_wished(j))
        grant_wish(d);
    else if (!turn_away_follow(d->s, d->now, j))
        turn_away_end(d->s, d->now, j, false);

    if (j->is_planned)
        await_memory(d);
    turn_wake_hosts(d->s, j);

    if (j->is_plan_older)
        answer(j, ANSWER_WAITS);
    else if (j->overlap)
        j->answer = (struct turn_answer){.is = ANSWER_WAITS, .why = j->overlap};
    else if (turn_job_starts_nodes(j) && (j->saving.is_ordered || j->shape.saved))
        hold_start_of_saved_nodes(j);
    else if (j->is_planned)
        answer(j, turn_plan_is_ready(j) ? ANSWER_PLACED : ANSWER_PLACING);
    if (j->shape.is_active || (j->wish.is_firm && !j->overlap && !turn_away_is_chosen(j)))
        d->cpu_s += j->shape.vcpus * turn_left_s(j);
}

void turn_decide(struct turns *s, vi_time now)
{
    struct decision d = {s, s->book, now, .first_end_s = INFINITY};

    prepare_hosts(d.b);
    turn_sort_jobs(d.b);
    count_what_jobs_have(d.b);
    for (; d.position < d.b->n_jobs; d.position++) {
        d.j = d.b->order[d.position];
        consider(&d);
    }
    for (unsigned i = 0; i < d.b->n_jobs; i++)
        turn_check_restore(s, now, d.b->order[i]);
    turn_choose_who_runs(d.b);
}
