/* Which job comes first, and what a place costs. README.md says why. */
#include "policy/turns/internal.h"

#include <math.h>

#include "policy/place/served.h"

#define USUAL_PRIORITY 50
#define USUAL_SHARES   100
#define PRIORITY_STEP  10.0 /* so many points halve a rank */

#define LEAST_LEFT_S 30.0
/* A visitor counts as needing at least this long, whatever its home says. */
#define VISITOR_LEAST_S 300.0
/* A job that has its turn is only parked for one that is so many times ahead of it. */
#define STICKY 1.5
/* A rank is halved whenever the job has waited for this part of its `run-time`, or of a day. */
#define HALVED_AFTER 0.5
#define PATIENCE_S   (24 * 3600.0)
#define HALVINGS_MAX 100
/* A job may be parked beside idle CPUs for as long as it has run, and this part of its length. */
#define WASTED_PART 0.5

/* Many jobs fail or end within their first minutes, whatever they have asked for. So the first job
 * that waits gets a trial of TRIAL_S, in which it ranks as a job of TRIAL_RANK_S. */
#define TRIAL_S      150.0
#define TRIAL_RANK_S 300.0
/* It can begin one only for a moment in each such time, so one that lacks a place closes no host.
 */
#define TRIAL_EVERY  (15 * VI_MIN)
#define TRIAL_BEGINS (2 * VI_MIN)
#define TRIED_MOST   2 /* jobs that are on trial, or are parked after one with their memory */

/* Users ask for more than they need, so only this part of the time that is left pays for a move. */
#define EXPECTED_PART 0.4
/* A parked job may find another place, so only this part of its wait counts. */
#define HARM_PART 0.5
/* A second of delay counts as a part of the job's own `run-time`, and of this. */
#define ABSOLUTE_S 3600.0
/* What a job that hasn't run yet is taken to lose on several hosts, and any job for each host. */
#define UNKNOWN_TALK 0.05
#define HOST_LOSS    0.002

bool turn_yields(const struct turn_job *j)
{
    return !j->is.at_home && !j->terms.has_equal_turns;
}

bool turn_has_share(const struct turn_job *j)
{
    return turn_yields(j) && j->terms.promised_part > 0;
}

static double left_s(double run_time_s, double used)
{
    return fmax(LEAST_LEFT_S, used < run_time_s ? run_time_s - used : used);
}

double turn_left_s(const struct turn_job *j)
{
    return left_s(j->terms.run_time_s, j->used_s);
}

/* Of a visitor's first and present `run-time`, the worse one counts, so no change gains it time.
 * An own job that has overrun any estimate of its turn counts as overrunning, whatever it says now.
 */
double turn_believed_left_s(const struct turn_job *j)
{
    bool has_overrun = j->seen.least_run_time_s && j->used_s >= j->seen.least_run_time_s;

    if (j->is.at_home)
        return fmax(turn_left_s(j), has_overrun ? j->used_s : 0);

    return fmax(VISITOR_LEAST_S, fmax(left_s(j->seen.run_time_s, j->seen.used_s),
                                      left_s(j->terms.run_time_s, j->seen.used_s)));
}

static double waited_s(const struct turn_job *j)
{
    return j->is.at_home ? j->waited_s : j->seen.waited_s;
}

/* An estimate that has been overrun says nothing any more. */
static double length_s(const struct turn_job *j)
{
    double seen_s = fmax(j->seen.run_time_s, j->seen.used_s);
    double least_s = j->is.at_home ? LEAST_LEFT_S : fmax(VISITOR_LEAST_S, seen_s);

    return fmax(least_s, fmax(j->terms.run_time_s, j->used_s));
}

/* Another domain may lower the weight of its jobs here, but not raise it. */
static double weight_of(const struct turn_job *j)
{
    double weight = fmax(1, j->terms.shares) / USUAL_SHARES *
                    exp2(((double)j->terms.priority - USUAL_PRIORITY) / PRIORITY_STEP);

    return j->is.at_home ? weight : fmin(weight, 1);
}

static double used_s(const struct turn_job *j)
{
    return j->is.at_home ? j->used_s : j->seen.used_s;
}

static double urgency_of(double length)
{
    return 1 / length + 1 / ABSOLUTE_S;
}

double turn_urgency(const struct turn_job *j)
{
    return urgency_of(length_s(j));
}

/* Returns the work that is left, divided by what its delay costs: Smith's rule ("Various optimizers
 * for single-stage production", 1956). The lower one goes first. */
static double rank_of(const struct turn_job *j)
{
    double halvings = waited_s(j) / (HALVED_AFTER * fmin(length_s(j), PATIENCE_S));
    double rank = turn_believed_left_s(j) / turn_urgency(j);

    if (j->is_on_trial)
        rank = fmin(rank, TRIAL_RANK_S / urgency_of(TRIAL_RANK_S));
    rank *= j->shape.vcpus / weight_of(j);
    return rank * exp2(-fmin(halvings, HALVINGS_MAX)) / (j->has_turn ? STICKY : 1);
}

double turn_cost(const struct turn_book *b, const struct turn_job *j, const struct turn_quote *q,
                 double delay_s)
{
    double talk = j->shape.running && j->has_turn ? j->shape.talk_pct / 100.0 : UNKNOWN_TALK;
    double pace = served_speed(q->speed, b->top_speed) * (1 - q->sharing_loss);
    double run_s = EXPECTED_PART * turn_left_s(j) / pace *
                   (1 + (q->hosts > 1 ? talk : 0) + HOST_LOSS * q->hosts);

    return (delay_s + q->wait_s + run_s) * turn_urgency(j) + HARM_PART * run_s * q->harm;
}

double turn_harm_of_delay(const struct turn_job *j, const struct turn_job *other, double delay_s)
{
    return delay_s * turn_urgency(other) / (HARM_PART * EXPECTED_PART * length_s(j));
}

double turn_expected_s(double left_s)
{
    return EXPECTED_PART * left_s;
}

/* An overdue job keeps its class until it has made up for all the wasted time, or it would change
 * places in each decision. */
static bool is_overdue(const struct turn_job *j, vi_time now)
{
    double slack_s =
        j->class == TURN_CLASS_OVERDUE ? 0 : WASTED_PART * fmin(length_s(j), PATIENCE_S);
    bool tries_head =
        j->saving.is_ordered && j->saving.has_head && now - j->saving.since > TURN_HEAD_WAITS;

    return tries_head || j->wasted_s > used_s(j) + slack_s;
}

enum turn_class turn_class_of(const struct turn_job *j, vi_time now)
{
    if (!j->shape.is_active && !turn_job_is_wished(j))
        return TURN_CLASS_IDLE;
    if (j->is_broken)
        return TURN_CLASS_BROKEN;
    return is_overdue(j, now) ? TURN_CLASS_OVERDUE : TURN_CLASS_USUAL;
}

bool turn_outranks_as(const struct turn_job *j, unsigned vcpus, const struct turn_job *other)
{
    if (turn_yields(j) != turn_yields(other) || j->class != other->class)
        return true;
    return rank_of(j) * vcpus / fmax(j->shape.vcpus, 1) < other->rank;
}

static bool holds_fast(const struct turn_job *j)
{
    return j->is_planned ||
           (j->shape.is_active && !j->shape.may_be_parked && !j->saving.is_ordered);
}

static bool comes_before(const struct turn_job *a, const struct turn_job *b)
{
    if (turn_yields(a) != turn_yields(b))
        return turn_yields(b);
    if (holds_fast(a) != holds_fast(b))
        return holds_fast(a);
    return a->class != b->class ? a->class < b->class : a->rank < b->rank;
}

/* Returns whether a job of the same environment or owner runs, whose fate tells as much. */
static bool has_running_kin(const struct turn_book *b, const struct turn_job *j)
{
    for (unsigned i = 0; i < b->n_jobs; i++) {
        const struct turn_job *o = b->order[i];
        bool has_same_owner =
            !vi_id_is_zero(&j->terms.account) && vi_id_equal(&o->terms.account, &j->terms.account);

        if (o->shape.is_active && !o->is_parked &&
            (has_same_owner || vi_id_equal(&o->env, &j->env)))
            return true;
    }
    return false;
}

/* A trial ends by parking or saving, so the job must allow both, as far as that is known. */
static bool is_due_for_trial(const struct turn_book *b, const struct turn_job *j)
{
    const struct turn_host *h;

    EACH_BOOKED_HOST(b, h)
    if (h->is.takes_nodes && !h->is.parks)
        return false;
    return waited_s(j) * VI_SEC >= TRIAL_EVERY && used_s(j) < TRIAL_S &&
           (b->decided - j->known_since) % TRIAL_EVERY < TRIAL_BEGINS &&
           j->saving.head != TURN_HEAD_UNKNOWN && !has_running_kin(b, j);
}

/* Ends the trials that are over, and begins one. The jobs are in the order of the last decision. */
static void choose_trial(struct turn_book *b)
{
    struct turn_job *first = NULL;
    unsigned tried = 0;

    for (unsigned i = 0; i < b->n_jobs; i++) {
        struct turn_job *j = b->order[i];
        bool has_begun = j->shape.is_active || j->is_planned;
        bool waits = !has_begun && turn_job_is_wished(j) && j->wish.request.kind != TURN_WISH_MOVE;

        j->is_on_trial &= has_begun && used_s(j) < TRIAL_S;
        tried += j->is_on_trial || (j->is_parked && used_s(j) < 2 * TRIAL_S);
        if (!first && waits && !j->overlap && !j->hindrance.is_stuck)
            first = j;
    }
    if (first && tried < TRIED_MOST)
        first->is_on_trial = is_due_for_trial(b, first);
}

/* Few jobs have changed places since the last decision, so this takes linear time. Equal ones stay
 * in the order in which they have come. */
void turn_sort_jobs(struct turn_book *b)
{
    choose_trial(b);
    for (unsigned i = 0; i < b->n_jobs; i++) {
        struct turn_job *j = b->order[i];
        unsigned at = i;

        j->rank = j->shape.is_active || turn_job_is_wished(j) ? rank_of(j) : INFINITY;
        for (; at > 0 && comes_before(j, b->order[at - 1]); at--)
            b->order[at] = b->order[at - 1];
        b->order[at] = j;
    }
}
