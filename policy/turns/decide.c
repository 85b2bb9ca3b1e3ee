/* One decision, in two passes over the jobs in their order.
 *
 * The first gives turns. Each job claims its CPUs if those ahead have left them, and otherwise
 * looks for another place. The second says who runs: CPUs that are only kept for nodes to come are
 * used by the jobs that have them now.
 *
 * Visitors without equal turns *yield*: they come after all other jobs in both passes. */
#include "policy/turns/internal.h"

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

#define EACH_SPOT(j, x) for (x = (j)->spot; x < (j)->spot + (j)->n_spots; x++)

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
    bool has_closed_hosts;
};

/* ---- the order ---- */

static bool holds_fast(const struct turn_job *j)
{
    return j->is_planned || (j->shape.is_active && !j->shape.may_be_parked);
}

static bool comes_before(const struct turn_job *a, const struct turn_job *b)
{
    if (turn_yields(a) != turn_yields(b))
        return turn_yields(b);
    return holds_fast(a) != holds_fast(b) ? holds_fast(a) : a->rank < b->rank;
}

/* Few jobs have changed places since the last decision, so this takes linear time. Equal ones stay
 * in the order in which they have come. */
static void sort_jobs(struct turn_book *b)
{
    for (unsigned i = 0; i < b->n_jobs; i++) {
        struct turn_job *j = b->order[i];
        unsigned at = i;

        j->rank = j->shape.is_active || turn_job_is_wished(j) ? turn_rank(j) : INFINITY;
        for (; at > 0 && comes_before(j, b->order[at - 1]); at--)
            b->order[at] = b->order[at - 1];
        b->order[at] = j;
    }
}

static void prepare_hosts(struct turn_book *b)
{
    b->top_speed = b->widest = b->cpus = 0;
    memset(b->most_nodes, -1, sizeof b->most_nodes);

    for (struct turn_host *h = b->host; h < b->host + b->n_hosts; h++) {
        h->ahead = h->behind = h->lenders = 0;
        h->awaited_kb = 0;
        h->free_kb = (int64_t)h->is.kb;
        h->has_newcomer = false;
        h->last = NULL;
        h->busy_s = h->closed_s = 0;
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
        x->host->free_kb -= (int64_t)(vi_excess(x->part.gets, x->is.running) * j->shape.node_kb);
}

static void count_what_jobs_have(struct turn_book *b)
{
    const struct turn_spot *x;

    for (unsigned i = 0; i < b->n_jobs; i++) {
        struct turn_job *j = b->order[i];

        keep_planned_memory(j);
        EACH_SPOT (j, x) {
            x->host->free_kb -= (int64_t)x->is.kb;
            x->host->behind += j->has_turn ? turn_claim_at(j, x) : 0;
        }
    }
}

/* ---- claims ---- */

/* Sets the hosts' `promised` for the job at `position`, if it has a CPU share. The jobs ahead of it
 * from the same home use that share up first. */
static void count_share(struct turn_book *b, unsigned position)
{
    const struct turn_job *j = b->order[position];
    const struct turn_spot *x;
    if (!turn_has_share(j))
        return;

    for (struct turn_host *h = b->host; h < b->host + b->n_hosts; h++)
        h->promised = (int)(j->terms.promised_part * h->most_cpus);
    for (unsigned i = 0; i < position; i++)
        if (b->order[i]->has_turn && vi_id_equal(&b->order[i]->is.home, &j->is.home))
            EACH_SPOT (b->order[i], x)
                x->host->promised -= turn_claim_at(b->order[i], x);
}

static void claim(struct decision *d, bool is_newcomer)
{
    struct turn_job *j = d->j;
    const struct turn_spot *x;

    j->has_turn = true;
    j->why = TURN_WHY_NONE;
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

/* Only other jobs park a job. One that has run may go on beside ordinary guests that have grown,
 * or they would park and resume it all the time. Within its CPU share, a visitor runs beside the
 * jobs ahead, and Xen's weights divide the host. */
static bool are_left(const struct turn_job *j, const struct turn_host *h, int vcpus, bool had_turn)
{
    int cpus = had_turn && !h->has_newcomer ? (int)h->most_cpus : turn_cpus_for(j, h);

    return !vcpus || !h->ahead || h->ahead + vcpus <= cpus ||
           (turn_has_share(j) && vcpus <= h->promised);
}

static bool is_left_to(const struct turn_job *j, const struct turn_spot *x, bool had_turn)
{
    return !x->is.running || are_left(j, x->host, (int)x->is.vcpus, had_turn);
}

/* Returns whether a job that yields has lost CPUs of its turn, or of its plan, to those ahead. */
static bool is_displaced(const struct turn_job *j)
{
    const struct turn_spot *x;

    EACH_SPOT (j, x)
        if (turn_yields(j) && !are_left(j, x->host, turn_claim_at(j, x), j->has_turn))
            return true;
    return false;
}

/* False: the job's `parked_for` and `until_s` say who is in its way. */
static bool has_its_cpus(struct turn_job *j)
{
    const struct turn_spot *x;
    bool has_all = true;

    j->until_s = 0;
    EACH_SPOT (j, x) {
        if (is_left_to(j, x, j->has_turn))
            continue;
        if (has_all || x->host->busy_s > j->until_s) {
            j->until_s = x->host->busy_s;
            j->parked_for = x->host->last->env;
        }
        has_all = false;
    }
    return has_all;
}

static void wait_in_place(struct turn_job *j)
{
    const struct turn_spot *x;

    j->has_turn = false;
    j->why = TURN_WHY_JOBS;
    EACH_SPOT (j, x)
        if (!is_left_to(j, x, false))
            x->host->busy_s = j->until_s + turn_left_s(j);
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
    if (!turn_plan_begin(d->b, d->now, d->j))
        return;

    turn_away_end(d->s, d->now, d->j, false);
    keep_planned_memory(d->j);
    claim(d, true);
}

/* Stopped nodes only take their disks along. Those that can't fit anywhere start where they are, or
 * they would wait for ever. */
static bool fit_stopped_nodes(struct decision *d, struct turn_quote *out)
{
    const struct turn_job *j = d->j;
    struct turn_quote elsewhere;
    bool stay = j->wish.request.stays || (j->never && !turn_away_why(j));
    bool may_move = !stay && turn_fit(d->b, d->position, &elsewhere);
    double cost = may_move ? turn_cost(d->b, j, &elsewhere, rearranging_s(d->b, j)) : INFINITY;

    if (turn_fit_in_place(d->b, d->position, stay, out) && turn_cost(d->b, j, out, 0) <= cost)
        return true;
    return may_move && turn_fit(d->b, d->position, out);
}

static bool fit(struct decision *d, struct turn_quote *out)
{
    return turn_job_starts_nodes(d->j) ? fit_stopped_nodes(d, out)
                                       : turn_fit(d->b, d->position, out);
}

/* Until the jobs so far make room. 0: not known. */
static double waiting_s(const struct decision *d)
{
    bool waits_for_jobs = isfinite(d->first_end_s) && !d->j->never && d->j->why != TURN_WHY_GUESTS;

    return waits_for_jobs ? fmax(d->first_end_s, d->cpu_s / fmax(d->b->cpus, 1)) : 0;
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
    double copy_s = fits && (j->shape.running || j->shape.copied_kb) ? rearranging_s(d->b, j) : 0;
    bool is_other_place = fits && (copy_s > 0 || !j->shape.running);
    bool is_better = is_other_place && turn_cost(d->b, j, &here, loss * copy_s) < cost;

    if (is_better)
        cost = turn_cost(d->b, j, &here, loss * copy_s);
    else if (turn_job_starts_nodes(j) && waiting_s(d) > 0) /* their disks may take longer */
        cost = turn_cost(d->b, j, &ideal, turn_expected_s(waiting_s(d)));

    bool may_gain_abroad = !(is_better && is_ideal(d, &here)) &&
                           turn_cost(d->b, j, &ideal, turn_away_least_s(d->s, j)) < cost;
    if (!may_gain_abroad)
        turn_away_end(d->s, d->now, j, false);
    else if (!turn_away_ask(d->s, d->now, j) || turn_away_choose(d->s, d->now, j, cost))
        return;

    if (is_better)
        take_picks(d);
}

/* What its hosts' speed and other guests cost it, after `wait_s`. */
static double staying_cost(const struct decision *d, double wait_s)
{
    const struct turn_job *j = d->j;
    struct turn_quote q = {.hosts = j->shape.hosts};
    const struct turn_spot *x;
    double crowding = 1;

    EACH_SPOT (j, x) {
        if (!x->is.running)
            continue;

        int wanted = (int)x->is.vcpus + (wait_s > 0 ? 0 : x->host->ahead);
        turn_quote_host(&q, x->host, wanted + (wait_s > 0 ? 0 : x->host->behind));
        crowding = fmax(crowding, wanted / fmax(turn_cpus_for(j, x->host), 0.1));
    }
    return turn_cost(d->b, j, &q, turn_expected_s(wait_s + (crowding - 1) * turn_left_s(j)));
}

static void look_for_better_place(struct decision *d, bool has_cpus)
{
    struct turn_job *j = d->j;
    struct turn_quote ideal = turn_ideal(d->b, j);
    double cost = (1 - WORTH_MOVING) * staying_cost(d, has_cpus ? 0 : j->until_s);
    double loss = has_cpus ? RUNNING_LOSS : 1;
    bool may_pay = turn_cost(d->b, j, &ideal, loss * (j->shape.copy_s + HANDOVER_S)) < cost;

    if (!j->shape.is_movable || d->now < j->stays_until || !may_pay) {
        turn_away_end(d->s, d->now, j, false);
        return;
    }
    if (has_cpus && d->now < j->looks_at)
        return; /* or each decision would look at all hosts for each job */

    j->looks_at = d->now + d->s->cfg.period;
    take_best_place(d, cost, loss);
}

/* ---- the first pass ---- */

static void answer(struct turn_job *j, enum turn_answer_kind is)
{
    j->answer = (struct turn_answer){.is = is, .why = j->why};
}

static void go_on_or_wait(struct decision *d)
{
    struct turn_job *j = d->j;
    bool had_turn = j->has_turn, has_cpus = !j->shape.may_be_parked || has_its_cpus(j);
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
        wait_in_place(j);

    /* Further nodes of a job that has its turn just join it. */
    answer(j, j->wish.request.kind == TURN_WISH_MOVE ? ANSWER_WAITS : ANSWER_PLACED);
}

static bool is_within(const struct envmove_limits *sum, const struct envmove_limits *limits)
{
    return sum->guests <= limits->guests && sum->kb <= limits->kb && sum->pct <= limits->pct;
}

static void add_size(struct envmove_limits *sum, const struct turn_job *j, bool has_cpus)
{
    sum->guests += j->shape.nodes;
    sum->kb += j->shape.nodes * j->shape.node_kb;
    sum->pct += has_cpus ? 100.0 * j->shape.vcpus : 0;
}

/* The leases of its nodes count its home's other guests, too. */
static bool exceeds_limits(const struct turn_book *b, struct turn_job *j)
{
    struct envmove_limits sum = {0};

    add_size(&sum, j, true);
    bool fits_alone = is_within(&sum, &j->is.limits);
    for (unsigned i = 0; i < b->n_jobs; i++) {
        const struct turn_job *o = b->order[i];

        if (o != j && (o->shape.running || o->is_planned) && vi_id_equal(&o->is.home, &j->is.home))
            add_size(&sum, o, o->shape.is_active || o->is_planned);
    }
    if (is_within(&sum, &j->is.limits))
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

static void place_for_asker(struct decision *d)
{
    struct turn_job *j = d->j;
    struct turn_quote q;
    if (!j->is.at_home && exceeds_limits(d->b, j))
        return;

    if (!fit_nodes(d, &q))
        answer(j, ANSWER_WAITS);
    else if (j->wish.is_firm && q.harm <= j->wish.most_harm + HARM_ROUNDED)
        take_picks(d);
    else
        j->answer = (struct turn_answer){.is = ANSWER_QUOTE, .quote = q};
}

/* Where jobs can't be parked, or memory is what lacks, later jobs would pass it for ever. So its
 * hosts only take jobs that end before those that are there. */
static void close_hosts_if_overdue(struct decision *d)
{
    const struct turn_job *j = d->j;
    bool is_passed = j->why == TURN_WHY_MEMORY || (j->why == TURN_WHY_JOBS && d->has_unparkable);
    double busy_s = 1;

    if (d->has_closed_hosts || !j->wish.is_firm || !is_passed || !turn_is_overdue(j) ||
        !turn_fit_alone(d->b, j))
        return;

    d->has_closed_hosts = true;
    for (const struct turn_host *h = d->b->host; h < d->b->host + d->b->n_hosts; h++)
        busy_s = h->picks ? fmax(busy_s, h->busy_s) : busy_s;
    for (struct turn_host *h = d->b->host; h < d->b->host + d->b->n_hosts; h++)
        h->closed_s = h->picks ? busy_s : 0;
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
        h->awaited_kb = (int64_t)vi_greater((uint64_t)h->awaited_kb, h->picks * j->shape.node_kb);
}

static void go_on_waiting(struct decision *d)
{
    struct turn_job *j = d->j;
    bool is_hopeless = j->never && !turn_away_why(j);
    bool stays = is_hopeless && turn_job_starts_nodes(j);

    if (j->never && !stays)
        j->why = is_hopeless ? j->never : turn_away_why(j);
    answer(j, is_hopeless && !stays ? ANSWER_NEVER : ANSWER_WAITS);
    j->until_s = waiting_s(d);
    close_hosts_if_overdue(d);
    keep_memory_from_visitors(d);
}

static void grant_wish(struct decision *d)
{
    struct turn_job *j = d->j;
    const struct turn_request *r = &j->wish.request;
    bool is_own = vi_id_is_zero(&j->asker);

    if (!vi_id_is_zero(&r->domain))
        turn_away_bind(d->now, j, &r->domain);
    if (turn_away_follow(d->s, d->now, j))
        return;

    answer(j, ANSWER_WAITS);
    if (!j->judged_at || d->now >= j->judged_at + d->s->cfg.period) {
        j->never = turn_never_fits(d->b, j);
        j->judged_at = d->now;
    }

    if (j->wish.is_taken || (j->shape.running && r->kind != TURN_WISH_MOVE))
        answer(j, ANSWER_PLACED);
    else if (is_own && !r->stays)
        take_best_place(d, INFINITY, turn_job_starts_nodes(j));
    else if (!j->shape.running)
        place_for_asker(d);

    if (!j->is_planned && !turn_away_is_chosen(j) && j->answer.is == ANSWER_WAITS)
        go_on_waiting(d);
}

/* ---- further nodes of a job that runs, as a batch system starts them ---- */

static void add_running(const struct turn_job *j, int sign)
{
    const struct turn_spot *x;

    EACH_SPOT (j, x)
        x->host->ahead += sign * (int)x->is.vcpus;
}

/* They take only free CPUs, since the job's rank doesn't count them. Idle nodes keep theirs. */
static bool fit_further_nodes(struct decision *d, struct turn_quote *q)
{
    struct turn_job *j = d->j;
    const struct turn_shape has = j->shape;
    const struct turn_request *r = &j->wish.request;
    const struct turn_spot *x;

    j->shape.nodes += r->nodes;
    j->shape.vcpus += r->nodes * r->vcpus;
    bool fits = j->is.at_home || !exceeds_limits(d->b, j);

    j->shape.nodes = r->nodes;
    j->shape.vcpus = r->nodes * r->vcpus;
    j->shape.running = 0;
    j->never = TURN_WHY_NONE;
    add_running(j, 1);
    fits = fits && fit_stopped_nodes(d, q) && q->harm <= 0;
    add_running(j, -1);
    d->b->most_nodes[has.node_vcpus] = -1;
    j->shape = has;

    EACH_SPOT (j, x)
        x->host->picks += x->is.running;
    return fits;
}

static bool has_changed_since_wish(const struct turn_job *j)
{
    return j->wish.is_firm && j->shape.running != j->ran_at_wish;
}

static bool adds_nodes(const struct turn_job *j)
{
    return turn_job_starts_nodes(j) && !j->wish.is_taken &&
           (j->shape.running || has_changed_since_wish(j));
}

static void add_nodes(struct decision *d)
{
    struct turn_job *j = d->j;
    struct turn_answer a = {.is = ANSWER_WAITS};

    if (has_changed_since_wish(j))
        a.why = TURN_WHY_CHANGED;
    else if (j->shape.running + j->wish.request.nodes > TURN_NODES)
        a.is = ANSWER_PLACED; /* no plan has so many */
    else if (turn_away_is_leaving(j) || !has_its_cpus(j) || !fit_further_nodes(d, &a.quote))
        a.why = j->why == TURN_WHY_NONE || j->why == TURN_WHY_GUESTS ? TURN_WHY_JOBS : j->why;
    else if (j->wish.is_firm)
        take_picks(d);
    else
        a.is = ANSWER_QUOTE;

    if (!j->is_planned && j->shape.is_active)
        go_on_or_wait(d);
    j->answer = a;
}

static void consider(struct decision *d)
{
    struct turn_job *j = d->j;
    enum turn_wish_kind kind = j->wish.request.kind;
    const struct turn_spot *x;

    EACH_SPOT (j, x)
        x->host->behind -= j->has_turn ? turn_claim_at(j, x) : 0;
    count_share(d->b, d->position);

    j->why = TURN_WHY_NONE;
    if (j->is_planned && is_displaced(j))
        j->has_turn = false; /* its nodes still come, and are parked */
    else if (j->is_planned)
        claim(d, false);
    else if (adds_nodes(j))
        add_nodes(d);
    else if (j->shape.is_active)
        go_on_or_wait(d);
    else if (turn_job_is_wished(j))
        grant_wish(d);
    else if (!turn_away_follow(d->s, d->now, j))
        turn_away_end(d->s, d->now, j, false);

    if (j->is_plan_older)
        answer(j, ANSWER_WAITS);
    else if (j->is_planned)
        answer(j, turn_plan_is_ready(j) ? ANSWER_PLACED : ANSWER_PLACING);
    else if (j->shape.is_active && kind == TURN_WISH_MAKE)
        answer(j, ANSWER_PLACED); /* another order has given it its turn */
    if (j->shape.is_active || (j->wish.is_firm && !turn_away_is_chosen(j)))
        d->cpu_s += j->shape.vcpus * turn_left_s(j);
}

/* ---- the second pass; `ahead` counts the CPUs that are in use ---- */

static bool is_on_its_way(const struct turn_job *j)
{
    return j->is_planned && (!turn_job_is_wished(j) || j->wish.is_parked);
}

static bool runs_by_right(const struct turn_job *j)
{
    bool uses_turn = j->has_turn && !is_on_its_way(j) && !is_displaced(j);

    return !j->shape.may_be_parked || j->has_lost_host || uses_turn;
}

static void run(struct turn_job *j)
{
    const struct turn_spot *x;

    j->is_parked = false;
    EACH_SPOT (j, x)
        if (x->is.running) {
            x->host->ahead += (int)x->is.vcpus;
            x->host->last = j;
        }
}

static void run_if_cpus_are_unused(struct turn_job *j)
{
    const struct turn_spot *x;

    j->is_parked = j->is_planned && j->wish.is_parked; /* its other nodes are parked abroad */
    EACH_SPOT (j, x)
        if (!is_left_to(j, x, false)) {
            j->is_parked = true;
            j->parked_for = x->host->last->env;
            if (turn_yields(j))
                j->why = turn_yields(x->host->last) ? TURN_WHY_JOBS : TURN_WHY_LENDER;
        }
    if (!j->is_parked)
        run(j);
}

/* Decides for the jobs that yield, or for all others. */
static void choose_who_runs(struct turn_book *b, bool yielding)
{
    for (unsigned i = 0; i < b->n_jobs; i++) {
        struct turn_job *j = b->order[i];
        if (turn_yields(j) != yielding)
            continue;

        count_share(b, i);
        j->is_parked = j->shape.is_active || (j->is_planned && j->wish.is_parked);
        if (j->shape.is_active && runs_by_right(j))
            run(j);
    }
    for (unsigned i = 0; i < b->n_jobs; i++) {
        struct turn_job *j = b->order[i];
        if (turn_yields(j) != yielding || !j->shape.is_active || !j->is_parked)
            continue;

        count_share(b, i);
        run_if_cpus_are_unused(j);
    }
}

void turn_decide(struct turns *s, vi_time now)
{
    struct decision d = {s, s->book, now, .first_end_s = INFINITY};

    prepare_hosts(d.b);
    sort_jobs(d.b);
    count_what_jobs_have(d.b);
    for (; d.position < d.b->n_jobs; d.position++) {
        d.j = d.b->order[d.position];
        consider(&d);
    }

    for (struct turn_host *h = d.b->host; h < d.b->host + d.b->n_hosts; h++)
        h->ahead = 0;
    choose_who_runs(d.b, false);
    choose_who_runs(d.b, true);
}
