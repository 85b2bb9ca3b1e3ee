/* One person's rounds of commands, and the verdict on each. See orders.h. */
#include <string.h>

#include "peer/base/phrases.h"
#include "peer/daemon/net/call.h"
#include "tests/sim/orders/orders.h"

#define LOOK_EVERY  (100 * VI_MSEC)
#define REST_WITHIN (5 * VI_MIN) /* of calm */
#define MOVES_PCT   70           /* of the rounds have a second command, which moves guests */

struct round {
    struct order order, move;
    bool has_move;
    bool overlap; /* else the order follows the move's end at once */
    struct node before[NODES + 1];
    vi_time began;
    bool was_calm; /* then */
};

static unsigned roll(struct lane *l, unsigned sides)
{
    return (unsigned)vi_rng_below(&l->dice, sides);
}

static void fail(struct lane *l, const struct round *r, const char *what)
{
    lab_fail(l->lab, "%s: %s, after", l->env, what);
    if (r->has_move)
        lab_print_command(&r->move.typed);
    lab_print_command(&r->order.typed);

    for (unsigned i = 1; i <= NODES; i++)
        printf("%12s %s-%u %s%s%s\n", "", l->env, i, node_state_words[l->node[i].state],
               l->node[i].on ? " on " : "", l->node[i].on ? l->node[i].on->name : "");
}

/* ---- rest ---- */

static bool is_settled(const struct node *n)
{
    return n->state == NODE_GONE || n->state == NODE_OFF || n->state == NODE_RUNS;
}

/* Reads the nodes' states. Returns whether they will stay as they are. */
static bool look(struct lane *l, const struct round *r)
{
    bool all_settled = true;

    for (unsigned i = 1; i <= NODES; i++) {
        bool never_existed = r->before[i].state == NODE_GONE && r->order.wanted[i] == NODE_GONE;

        l->node[i] = truth_of_node(l->lab, l->env, i);
        if (l->node[i].state == NODE_UNSEEN && never_existed)
            l->node[i].state = NODE_GONE;
        all_settled &= is_settled(&l->node[i]);
    }
    return all_settled && !truth_has_work(l->lab, l->env);
}

static bool any_runs_twice(const struct lane *l)
{
    for (unsigned i = 1; i <= NODES; i++)
        if (l->node[i].state == NODE_TWICE)
            return true;
    return false;
}

/* A command that has failed may still take effect: its questions may be under way, or wait on a
 * host that is away. */
static void await_calm(struct lab *lab)
{
    do
        task_sleep(CALL_TRIES * CALL_RETRY);
    while (lab->troubled_at > lab_now(lab) - CALL_TRIES * CALL_RETRY);
}

/* False: the lane has failed. */
static bool await_rest(struct lane *l, const struct round *r)
{
    struct lab *lab = l->lab;
    vi_time calm = 0;

    if (r->order.typed.status || (r->has_move && r->move.typed.status))
        await_calm(lab);

    while (!look(l, r)) {
        if (any_runs_twice(l) || calm > REST_WITHIN) {
            fail(l, r, any_runs_twice(l) ? "a node runs twice" : "it doesn't come to rest");
            return false;
        }
        truth_decide_lost_migrations(lab, l->env);
        task_sleep(LOOK_EVERY);
        calm += lab->mishaps ? 0 : LOOK_EVERY;
    }
    return true;
}

/* ---- verdicts ---- */

/* A command that fails may have reached some nodes, but does nothing else to any. */
static bool has_gone_astray(const struct lane *l, const struct round *r)
{
    for (unsigned i = 1; i <= NODES; i++)
        if (l->node[i].state != r->before[i].state && l->node[i].state != r->order.wanted[i])
            return true;
    return false;
}

/* A host has only so many arrivals and jobs at once, and a domain takes in one environment. */
static bool meets_other_lanes(const struct lane *l, const struct round *r)
{
    if (r->order.verb == ENV_MOVE && l->lab->two_moves_at >= r->began)
        return true;

    const char *said = r->order.typed.said;
    return l->lab->crowded_at >= r->began &&
           (strstr(said, "are arriving already") || strstr(said, "environments already"));
}

/* Was the lab troubled, or another command in its way, at any moment while it ran? */
static bool may_fail(const struct lane *l, const struct round *r)
{
    return !r->was_calm || !r->order.is_possible || r->has_move || meets_other_lanes(l, r) ||
           l->lab->troubled_at >= r->began;
}

/* A known gap, which deploy/doc/protection-details.md names: while a protected guest migrates, its
 * standby doesn't know that it is off. */
static void allow_failover(const struct lane *l, struct round *r, const struct order *o)
{
    bool may_have_failed_over = l->is_protected && l->lab->troubled_at >= r->began;

    if (may_have_failed_over && o->verb == MIGRATE && r->order.wanted[o->number] == NODE_OFF &&
        l->node[o->number].state == NODE_RUNS)
        r->order.wanted[o->number] = NODE_RUNS;
}

/* A stop says so if a failover may undo it. */
static void heed_warning(const struct lane *l, struct round *r)
{
    for (unsigned i = 1; i <= NODES && strstr(r->order.typed.said, PHRASE_STOP_UNCONFIRMED); i++)
        if (r->before[i].state == NODE_RUNS && l->node[i].state == NODE_RUNS)
            r->order.wanted[i] = NODE_RUNS;
}

static const char *fault_of(const struct lane *l, const struct round *r, bool had_cause)
{
    if (!r->order.typed.status)
        return order_left_undone(l, &r->order, r->before, !r->has_move);
    if (has_gone_astray(l, r))
        return "a failed command has changed a node in another way";
    return had_cause ? NULL : "a command has failed without a cause";
}

/* ---- rounds ---- */

static void end(struct lane *l, struct order *o)
{
    l->lab->counts.succeeded[o->verb] += lab_end_command(l->lab, &o->typed);
    l->lab->counts.given[o->verb]++;
}

static void give(struct lane *l, struct round *r, enum verb verb)
{
    if (r->has_move)
        order_begin(l, &r->move, order_draw_move(l));
    if (r->has_move && !r->overlap)
        end(l, &r->move);
    if (r->overlap)
        task_sleep(roll(l, roll(l, 2) ? 2500 : 100) * VI_MSEC);

    order_begin(l, &r->order, verb);
    end(l, &r->order);
    if (r->overlap)
        end(l, &r->move);
}

/* False: the lane has failed. */
static bool play_round(struct lane *l, enum verb verb, bool has_move)
{
    struct round r = {
        .has_move = has_move, .began = lab_now(l->lab), .was_calm = lab_is_calm(l->lab)};

    r.overlap = r.has_move && roll(l, 3);
    memcpy(r.before, l->node, sizeof r.before);
    give(l, &r, verb);

    bool had_cause = may_fail(l, &r), rests = await_rest(l, &r);
    heed_warning(l, &r);
    allow_failover(l, &r, &r.order);
    if (r.has_move)
        allow_failover(l, &r, &r.move);

    const char *fault = rests ? fault_of(l, &r, had_cause) : NULL;
    if (fault)
        fail(l, &r, fault);

    typed_free(&r.order.typed);
    typed_free(&r.move.typed);
    return rests;
}

static bool has_first_node(const struct lane *l)
{
    return l->node[1].state != NODE_GONE;
}

static bool has_any_node(const struct lane *l)
{
    for (unsigned i = 1; i <= NODES; i++)
        if (l->node[i].state != NODE_GONE)
            return true;
    return false;
}

/* The other hosts hear of a new environment a moment after its command has ended. */
static void await_definition(const struct lane *l)
{
    while (has_first_node(l) && truth_definitions(l->lab, l->env) < l->lab->plan.hosts[HOME])
        task_sleep(LOOK_EVERY);
}

/* What a failed removal has left, or what is there at the end. False: the lane has failed. */
static bool clear_away(struct lane *l)
{
    unsigned failures = l->lab->failures;

    while (has_any_node(l)) {
        await_calm(l->lab);
        if (!play_round(l, ENV_REMOVE, false) || l->lab->failures > failures)
            return false;
    }
    return true;
}

void lane_play(void *lane)
{
    struct lane *l = lane;
    const struct lab *lab = l->lab;
    bool goes_on = true;

    task_sleep(roll(l, 5000) * VI_MSEC);
    while (goes_on && lab->commands < lab->quota) {
        snprintf(l->env, sizeof l->env, "e%c%u", l->letter, ++l->envs);
        l->is_protected = roll(l, 100) < lab->plan.protected_pct && lab->plan.hosts[HOME] >= 3;
        goes_on = play_round(l, ENV_CREATE, false);
        await_definition(l);
        if (goes_on && l->is_protected && has_first_node(l))
            goes_on = play_round(l, ENV_PROTECT, false);

        while (goes_on && has_first_node(l) && lab->commands < lab->quota) {
            enum verb verb = order_draw(l);

            goes_on = play_round(l, verb, roll(l, 100) < MOVES_PCT);
        }
        goes_on = goes_on && clear_away(l);
    }
}
