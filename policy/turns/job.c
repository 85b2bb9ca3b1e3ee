/* One job in the book: what its reports add up to, how its plan goes on, and what its hosts and its
 * asker are told.
 *
 * A plan keeps CPUs for nodes that are still to be made, started or migrated. It counts once all
 * its hosts have repeated it, and ends when the nodes are there, or with the wish for it. */
#include "policy/turns/internal.h"

#include <math.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/amount.h"

#define ANSWER_WITHIN (4 * VI_SEC)  /* or a host is left out */
#define DEAF_LEAST    (10 * VI_SEC) /* doubled each time in a row */
#define DEAF_MOST     (10 * VI_MIN)
/* The report of the last node may come later than the end of the wish. */
#define PLAN_LINGERS (2 * VI_SEC)
#define STALLED      (2 * VI_MIN)  /* without an arrival, beside ten times a node's copy */
#define LOST_FOR     (10 * VI_MIN) /* then the job is taken to do without that host */
#define REST_PERIODS 6             /* between two moves, doubled by each failure */
#define REST_MOST    VI_HOUR
#define BROKEN_AFTER 12 /* periods without one of its hosts; a restart there takes less */
/* A job that computes again within this time goes on with its turn, as after writing its output. */
#define PAUSE_MOST (30 * VI_MIN)

bool turn_job_is_wished(const struct turn_job *j)
{
    return j->wish.request.kind != TURN_WISH_NONE;
}

bool turn_job_starts_nodes(const struct turn_job *j)
{
    return j->wish.request.kind == TURN_WISH_START;
}

static bool brings_nodes(const struct turn_job *j)
{
    return turn_job_starts_nodes(j) || j->wish.request.kind == TURN_WISH_MAKE;
}

bool turn_job_awaits_place(const struct turn_job *j)
{
    return brings_nodes(j) && !j->wish.is_taken;
}

/* A whole environment that can't fit anywhere starts where it is, or it would never run again. A
 * job with a serial is refused instead, since its owner can name fewer nodes. */
bool turn_job_stays(const struct turn_job *j)
{
    bool is_hopeless = j->never && !turn_away_why(j);

    return turn_job_starts_nodes(j) && (is_hopeless ? !j->serial : j->wish.request.stays);
}

int turn_claim_at(const struct turn_job *j, const struct turn_spot *x)
{
    bool has_all = x->part.gets == x->is.running;

    if (!j->is_planned || has_all)
        return (int)x->is.vcpus;
    return x->planned_cpus ? x->planned_cpus : (int)(x->part.gets * j->shape.node_vcpus);
}

int64_t turn_planned_kb(const struct turn_job *j, const struct turn_spot *x)
{
    unsigned have_memory = j->saving.is_ordered ? 0 : x->is.running;
    int64_t kb = (int64_t)(vi_excess(x->part.gets, have_memory) * j->shape.node_kb);
    int64_t unequal_kb = (int64_t)vi_excess((uint64_t)x->planned_kb, x->is.kb);

    return x->planned_kb && unequal_kb < kb ? unequal_kb : kb;
}

void turn_job_rest(const struct turns *s, vi_time now, struct turn_job *j, bool has_failed)
{
    j->failures = has_failed ? j->failures + 1 : 0;
    j->stays_until = now + vi_backoff(j->failures, REST_PERIODS * s->cfg.period, REST_MOST);
}

/* ---- the shape ---- */

static void remove_spot(struct turn_job *j, struct turn_spot *x)
{
    j->n_spots--;
    memmove(x, x + 1, (size_t)(j->spot + j->n_spots - x) * sizeof *x);
}

static void forget_silent_hosts(const struct turns *s, vi_time now, struct turn_job *j)
{
    for (unsigned i = j->n_spots; i-- > 0;) {
        struct turn_spot *x = &j->spot[i];
        if (turn_line_is_up(s, now, &x->line))
            continue;

        j->has_lost_host |= x->is.running > 0;
        j->has_failed |= x->part.is_planned;
        remove_spot(j, x);
    }
}

static void add_report(struct turn_shape *sum, const struct turn_spot *x)
{
    const struct turn_report *r = &x->is;

    sum->nodes += x->is.running;
    sum->running += r->running;
    sum->numbers |= r->numbers;
    sum->saved += (unsigned)vi_lesser(r->saved, r->running);
    sum->save_s = (uint32_t)vi_greater(sum->save_s, r->save_s);
    sum->restore_s = (uint32_t)vi_greater(sum->restore_s, r->restore_s);
    sum->hosts += r->running > 0;
    sum->vcpus += r->vcpus;
    sum->node_vcpus = (unsigned)vi_greater(sum->node_vcpus, r->node_vcpus);
    sum->node_kb = vi_greater(sum->node_kb, r->node_kb);
    sum->copied_kb = vi_greater(sum->copied_kb, r->copied_kb);
    sum->copy_s = (uint32_t)vi_greater(sum->copy_s, r->copy_s);
    sum->talk_pct = (unsigned)vi_greater(sum->talk_pct, r->talk_pct);
    sum->is_active |= r->is_active && r->running;
    sum->is_movable &= r->is_movable && x->host->is.parks;
    sum->may_be_parked &= !r->running || x->host->is.parks;
}

/* Returns how many nodes ran before the wish's own have begun to come. */
static unsigned count_former_nodes(const struct turn_job *j)
{
    const struct turn_spot *x;
    unsigned had = 0;

    EACH_SPOT (j, x)
        had += x->part.had;
    return j->is_planned ? had : j->shape.running;
}

/* Makes the shape that of the whole job: the nodes that run, and those to be made or started. */
static void add_wished_nodes(const struct turns *s, struct turn_job *j)
{
    const struct turn_request *r = &j->wish.request;
    const struct policy_pace pace = policy_pace(s->cfg.policy, &(struct vi_id){0}, NULL);
    const double copy_s = fmin(ceil(policy_pace_seconds(&pace, 0, r->disk_kb)), UINT32_MAX);
    struct turn_shape *sum = &j->shape;
    bool are_counted = j->wish.is_taken || sum->saved || j->saving.is_ordered;

    sum->node_vcpus = (unsigned)vi_greater(sum->node_vcpus, r->vcpus);
    sum->node_kb = vi_greater(sum->node_kb, r->kb);
    sum->copied_kb = vi_greater(sum->copied_kb, r->disk_kb);
    sum->copy_s = (uint32_t)fmax(sum->copy_s, copy_s);
    sum->is_pinned = sum->running && !r->stays && (sum->is_active || !sum->is_movable);
    sum->is_movable = false; /* a job has one plan at a time */
    if (sum->running && !j->is_planned && (are_counted || (j->overlap && sum->is_active)))
        return;

    sum->nodes = count_former_nodes(j) + r->nodes;
    if (j->serial && !j->is_planned && r->numbers) /* other jobs may still have some */
        sum->nodes = (unsigned)__builtin_popcountll(r->numbers);
    sum->vcpus = sum->nodes * sum->node_vcpus;
}

static void sum_up(const struct turns *s, struct turn_job *j)
{
    const struct turn_request *r = &j->wish.request;
    struct turn_shape *sum = &j->shape;

    /* A plan keeps whole nodes' CPUs, also while neither a wish nor a report tells their size. */
    const struct turn_shape planned = j->is_planned ? *sum : (struct turn_shape){0};

    *sum = (struct turn_shape){.node_vcpus = (unsigned)vi_greater(1, planned.node_vcpus),
                               .node_kb = vi_greater(1, planned.node_kb),
                               .is_movable = j->terms.run_time_s && !j->terms.has_rules,
                               .may_be_parked = j->terms.run_time_s};
    for (const struct turn_spot *x = j->spot; x < j->spot + j->n_spots; x++)
        if (x->is.running)
            add_report(sum, x);
    sum->is_movable &= sum->nodes <= TURN_NODES;

    bool is_new = r->kind == TURN_WISH_MAKE && !count_former_nodes(j);
    if (is_new || (r->kind == TURN_WISH_MOVE && (j->is_planned || !sum->running))) {
        sum->nodes = r->nodes;
        sum->node_vcpus = r->vcpus;
        sum->node_kb = r->kb;
        sum->vcpus = r->nodes * r->vcpus;
        sum->least_hosts = (unsigned)vi_lesser(r->apart, r->nodes);
    } else if (brings_nodes(j)) {
        add_wished_nodes(s, j);
    }
}

/* The set stays while nobody can tell of some of its nodes. */
static void collect_numbers(struct turn_job *j)
{
    bool is_incomplete = j->is_planned || j->lost_nodes || j->has_lost_asker;

    j->numbers = (is_incomplete ? j->numbers : 0) | j->shape.numbers | j->abroad.numbers |
                 (turn_job_is_wished(j) ? j->wish.request.numbers : 0);
}

/* A node that migrates may be reported by two hosts, or by none. */
static void count_nodes(const struct turns *s, vi_time now, struct turn_job *j)
{
    if (j->has_lost_host)
        j->lost_nodes = (unsigned)vi_excess(j->nodes_known, j->shape.running);
    else if (j->shape.running != j->nodes_known) /* its owner has taken that in hand */
        j->lost_nodes = 0;

    j->has_lost_host &= j->shape.running < j->nodes_known && now - j->whole_at < LOST_FOR;
    j->is_broken = j->has_lost_host && now - j->whole_at >= BROKEN_AFTER * s->cfg.period;
    if (j->has_lost_host) {
        j->shape.is_movable = false;
        return;
    }
    if (!j->is_planned || turn_job_is_wished(j))
        j->nodes_known = j->shape.running;
    j->whole_at = now;
}

/* ---- plans ---- */

void turn_plan_end(struct turn_job *j)
{
    for (struct turn_spot *x = j->spot; x < j->spot + j->n_spots; x++) {
        x->part = (struct turn_part){0};
        x->planned_kb = x->planned_cpus = 0;
    }
    j->awaits_memory_until = 0;
    if (j->is_planned)
        j->has_turn = j->shape.is_active && !j->is_parked;
    j->is_planned = j->is_confirmed = j->has_failed = j->is_plan_older = false;
}

/* Which of its unequal nodes a host gets is open. They need no more than the host has offered. */
static void plan_unequal_nodes(const struct turn_job *j, struct turn_spot *x)
{
    const struct turn_host *h = x->host;
    int cpus = turn_cpus_for(j, h) - h->ahead, most_cpus = turn_cpus_of(j, h->picks);
    int64_t most_kb = turn_kb_of(j, h->picks);

    x->planned_cpus = cpus > 0 && cpus < most_cpus ? cpus : most_cpus;
    x->planned_kb = h->free_kb > 0 && h->free_kb < most_kb ? h->free_kb : most_kb;
}

static void note_move(vi_time now, struct turn_job *j)
{
    const struct turn_spot *x;

    j->moved_at = now;
    j->left.n = 0;
    EACH_SPOT (j, x)
        if (x->part.had && !x->part.gets)
            turn_place_add(&j->left, &x->host->id);
}

bool turn_plan_begin(struct turn_book *b, vi_time now, struct turn_job *j)
{
    for (struct turn_host *h = b->host; h < b->host + b->n_hosts; h++)
        if (h->picks && !turn_spot_of(j, h, now))
            return false;

    for (struct turn_spot *x = j->spot; x < j->spot + j->n_spots; x++) {
        if (x->host->picks || x->is.running)
            x->part = (struct turn_part){true, x->is.running, x->host->picks};
        if (turn_has_unequal_nodes(j))
            plan_unequal_nodes(j, x);
    }
    j->plans_start = turn_job_is_wished(j) && j->wish.request.kind != TURN_WISH_MOVE;
    if (j->shape.running && !j->plans_start)
        note_move(now, j);
    j->is_planned = true;
    j->is_confirmed = j->has_failed = false;
    j->planned_at = j->progress_at = now;
    turn_decide_by(b, now + ANSWER_WITHIN);
    return true;
}

static bool is_repeated(const struct turn_spot *x)
{
    return x->is.part.is_planned == x->part.is_planned && x->is.part.gets == x->part.gets;
}

static void await_confirmation(struct turn_book *b, vi_time now, struct turn_job *j)
{
    bool is_late = now >= j->planned_at + ANSWER_WITHIN;

    j->is_confirmed = true;
    for (struct turn_spot *x = j->spot; x < j->spot + j->n_spots; x++) {
        if (x->part.is_planned && is_repeated(x))
            x->host->unanswered = 0;
        if (!x->part.is_planned || is_repeated(x))
            continue;

        j->is_confirmed = false;
        if (is_late && now >= x->host->deaf_until) {
            x->host->deaf_until = now + vi_backoff(x->host->unanswered++, DEAF_LEAST, DEAF_MOST);
            x->host->is.takes_nodes = false;
        }
    }
    if (!j->is_confirmed && is_late)
        turn_plan_end(j);
    else if (!j->is_confirmed)
        turn_decide_by(b, j->planned_at + ANSWER_WITHIN);
}

struct progress {
    unsigned planned, to_arrive; /* nodes */
    unsigned leaving;            /* that were to leave their hosts */
    bool is_migrating;           /* not all of those have arrived */
};

static struct progress progress_of(const struct turn_job *j)
{
    struct progress p = {0};
    unsigned had = 0, running = 0;
    bool has_surplus = false;

    for (const struct turn_spot *x = j->spot; x < j->spot + j->n_spots; x++) {
        p.planned += x->part.gets;
        p.to_arrive += (unsigned)vi_excess(x->part.gets, x->is.running);
        p.leaving += (unsigned)vi_excess(x->part.had, x->part.gets);
        has_surplus |= x->is.running > x->part.gets;
        had += x->part.had;
        running += x->is.running;
    }
    p.is_migrating =
        p.leaving && (has_surplus || (j->plans_start ? running < had : p.to_arrive > 0));
    return p;
}

bool turn_plan_is_ready(const struct turn_job *j)
{
    return j->is_confirmed && !j->awaits_memory_until && !progress_of(j).is_migrating;
}

static void follow_plan(struct turns *s, vi_time now, struct turn_job *j)
{
    struct progress p = progress_of(j);
    const bool is_migrating = p.is_migrating;

    if (p.to_arrive != j->to_arrive)
        j->progress_at = now;
    j->to_arrive = p.to_arrive;

    bool has_stalled =
        is_migrating && now - j->progress_at > STALLED + 10 * VI_SEC * j->shape.copy_s;
    /* Idle nodes are there from the beginning, but only their start lets the turn begin. */
    bool is_complete =
        !is_migrating && j->shape.running >= p.planned && (j->shape.is_active || !j->plans_start);
    bool is_wanted =
        (turn_job_is_wished(j) && !j->is_plan_older) || (is_migrating && j->shape.is_active);
    vi_time lingers_until = j->wished_at + PLAN_LINGERS;

    if (j->awaits_memory_until && now >= j->awaits_memory_until) {
        turn_plan_end(j);
    } else if (j->has_failed || has_stalled || is_complete) {
        if (p.leaving || j->wish.request.kind == TURN_WISH_MOVE)
            turn_job_rest(s, now, j, !is_complete);
        turn_plan_end(j);
    } else if (!is_wanted && now >= lingers_until) {
        turn_plan_end(j);
    } else if (!is_wanted) {
        turn_decide_by(s->book, lingers_until);
    } else if (!j->is_confirmed) {
        await_confirmation(s->book, now, j);
    }
}

/* ---- time ---- */

static void count_time(struct turn_job *j, double passed_s)
{
    bool is_arriving = j->is_planned && j->wish.request.kind == TURN_WISH_MOVE;

    if (j->shape.is_active && !j->is_parked && !is_arriving) {
        j->used_s += passed_s;
        j->seen.used_s += passed_s;
    } else if (j->shape.is_active || j->has_lost_asker ||
               (turn_job_is_wished(j) && !j->is_planned)) {
        j->waited_s += passed_s;
        j->parked_s += j->shape.is_active && j->used_s > 0 ? passed_s : 0;
        j->wasted_s += j->is_wasted ? passed_s : 0;
        /* A visitor that leaves an offer unused doesn't wait for this domain. */
        j->seen.waited_s += j->shape.is_active || j->answer.is == ANSWER_WAITS ? passed_s : 0;
    }
    if (!j->shape.is_active || !j->seen.run_time_s)
        j->seen.run_time_s = j->seen.least_run_time_s = j->terms.run_time_s;
    if (j->terms.run_time_s && j->terms.run_time_s < j->seen.least_run_time_s)
        j->seen.least_run_time_s = j->terms.run_time_s;
}

/* Only the silent host has the order. The job keeps its row until that host is back, and has had
 * the time to repeat its wish. */
static void follow_asker(const struct turns *s, vi_time now, struct turn_job *j)
{
    if (turn_job_is_wished(j) && !turn_line_is_up(s, now, &j->wish_line)) {
        j->has_lost_asker = vi_id_is_zero(&j->asker) && !j->wish.is_taken;
        j->asked_nodes = j->shape.nodes;
        j->asked_vcpus = j->shape.vcpus;
        j->wish = (struct turn_wish){0};
        j->wished_at = now;
        turn_away_end(s, now, j, false);
    }
    if (!j->has_lost_asker)
        return;

    unsigned at = id_index_find(&s->book->hosts, &j->wish_line.peer);
    if (at == ID_INDEX_NONE || !s->book->host[at].is.all_kb)
        j->wished_at = now;
    j->has_lost_asker = j->terms.run_time_s && now - j->wished_at < 2 * turn_lease(s);
}

/* A turn outlasts a pause of the job, but not a stop of its nodes or a new estimate. */
static void end_turn_if_over(struct turns *s, vi_time now, struct turn_job *j)
{
    if (j->shape.is_active || !j->active_at) {
        j->active_at = now;
        j->estimate_s = j->terms.run_time_s;
    }
    if (!j->shape.running)
        j->charged_cpu_s = j->wasted_s = 0;
    if (j->shape.is_active || j->is_planned)
        return;

    bool pauses =
        j->shape.running && j->estimate_s == j->terms.run_time_s && now - j->active_at < PAUSE_MOST;
    j->has_turn = j->is_parked = false;
    if (pauses || turn_job_is_wished(j) || j->has_lost_asker)
        return;

    turn_tell_end(s, j);
    j->used_s = j->waited_s = j->parked_s = j->seen.used_s = j->seen.waited_s = 0;
    j->charged_cpu_s = j->wasted_s = 0;
}

void turn_job_update(struct turns *s, vi_time now, struct turn_job *j, double passed_s)
{
    count_time(j, fmin(passed_s, (double)(now - j->known_since) / VI_SEC));
    if (now - j->abroad_at >= turn_lease(s)) /* the lender's last word may have been lost */
        j->abroad = (struct turn_row){0};
    follow_asker(s, now, j);
    forget_silent_hosts(s, now, j);
    sum_up(s, j);
    count_nodes(s, now, j);
    collect_numbers(j);
    turn_saving_update(s, now, j);

    if (!turns_knows_all(s, now)) {
        j->has_turn = j->shape.is_active && !j->is_parked;
        return;
    }
    if (j->is_planned)
        follow_plan(s, now, j);
    turn_watch_end(s, j);
    end_turn_if_over(s, now, j);
}

/* ---- what it says ---- */

/* The nodes that leave their hosts are paired with the free seats, both in the spots' order. */
static const struct turn_spot *destination_of(const struct turn_job *j,
                                              const struct turn_spot *from)
{
    uint64_t number = vi_excess(from->part.had, from->is.running);

    if (!j->is_confirmed || j->awaits_memory_until || !from->part.is_planned ||
        from->is.running <= from->part.gets || from->is.running > from->part.had)
        return NULL;

    for (const struct turn_spot *x = j->spot; x < from; x++)
        number += vi_excess(x->part.had, x->part.gets);
    for (const struct turn_spot *x = j->spot; x < j->spot + j->n_spots; x++) {
        uint64_t seats = vi_excess(x->part.gets, x->part.had);
        if (number < seats)
            return x;
        number -= seats;
    }
    return NULL;
}

static struct turn_order order_for(const struct turn_job *j, const struct turn_spot *x)
{
    const struct turn_spot *to = destination_of(j, x);
    struct turn_order order = {.vacates_to = x->vacates_to};
    if (!x->is.running && !x->part.is_planned)
        return order;

    order.has_turn = j->shape.is_active || j->is_planned;
    order.parks = j->is_parked;
    order.saves = j->saving.is_ordered;
    order.part = x->part;
    order.all_nodes = j->nodes_known;
    order.numbers = j->numbers;
    if (j->is_parked)
        order.parked_for = j->parked_for;
    if (to) {
        order.sends_to = to->host->id;
        order.sends_at = x->is.running;
    }
    return order;
}

/* Returns the use of the job's owner that a member keeps for the next representative. */
static uint32_t account_to_keep(const struct turn_job *j)
{
    return (uint32_t)fmin(fmax(j->account_cpu_s, j->recalled_cpu_s), UINT32_MAX);
}

/* The job's hosts keep the times for the next representative, which ranks by them. */
struct turn_times turn_times_to_tell(const struct turn_job *j, enum turn_kind kind)
{
    struct turn_times t = turn_times_of(j);

    t.account_cpu_s = kind == TURN_MSG_REPORT || vi_id_is_zero(&j->asker) ? account_to_keep(j) : 0;
    if (kind == TURN_MSG_REPORT && !j->is.at_home) {
        t.used_s = (uint32_t)fmin(round(j->seen.used_s), UINT32_MAX);
        t.waited_s = (uint32_t)fmin(round(j->seen.waited_s), UINT32_MAX);
    }
    return t;
}

static vi_time give_orders(struct turns *s, vi_time now, struct turn_job *j)
{
    vi_time due = VI_NEVER;

    for (unsigned i = j->n_spots; i-- > 0;) {
        struct turn_spot *x = &j->spot[i];
        struct turn_msg m = {TURN_MSG_ORDER, j->env,
                             .times = turn_times_to_tell(j, TURN_MSG_REPORT), .serial = j->serial,
                             .order = order_for(j, x)};
        bool is_empty = !x->is.running && !x->part.is_planned && !x->is.is_head_here &&
                        vi_id_is_zero(&x->vacates_to);

        due = turn_sooner(due, turn_line_say(s, now, &x->line, TURN_SERVER, &x->host->id, &m));
        if (is_empty && turn_line_is_acked(&x->line))
            remove_spot(j, x);
    }
    return due;
}

/* Lists the hosts of the nodes that are to be made or started. Running nodes that change their
 * hosts take the first free slots, as in destination_of(). */
static void list_free_slots(const struct turn_job *j, struct turn_place *out)
{
    unsigned taken = progress_of(j).leaving;
    const struct turn_spot *x;

    EACH_SPOT (j, x)
        for (unsigned k = x->part.had; k < x->part.gets; k++)
            if (taken)
                taken--;
            else
                turn_place_add(out, &x->host->id);
}

static vi_time answer_wish(struct turns *s, vi_time now, struct turn_job *j)
{
    struct turn_msg m = {TURN_MSG_ANSWER, j->env, .times = turn_times_to_tell(j, TURN_MSG_WISH),
                         .serial = j->serial, .answer = j->answer};
    const struct vi_id asker = j->wish_line.peer;
    if (!turn_job_is_wished(j) && !j->wish_line.owes_answer)
        return VI_NEVER;

    m.answer.attempt = j->wish.request.attempt;
    if (j->answer.is == ANSWER_PLACED && j->away && j->away->chosen)
        m.place = j->away->place;
    else if (j->answer.is == ANSWER_PLACED)
        list_free_slots(j, &m.place);

    vi_time due = turn_line_say(s, now, &j->wish_line, TURN_SERVER, &asker, &m);
    return turn_job_is_wished(j) ? due : VI_NEVER;
}

/* A visitor's home shows it in its own queue. */
static void tell_home(struct turns *s, vi_time now, struct turn_job *j)
{
    const struct envmove_hooks *h = &s->cfg.hooks.domains;
    struct turn_msg m = {TURN_MSG_ROW, j->env, .times = turn_times_of(j), .serial = j->serial};
    struct vi_id home_rep;

    if (j->shape.is_active || j->saving.is_ordered)
        (void)turn_row_of(j, &m.row);
    bool has_changed = m.row.state != j->told.state || m.row.nodes != j->told.nodes;
    bool is_due = has_changed || (m.row.nodes && now >= j->told.at + s->cfg.period);
    if (j->is.at_home || !is_due || !h->representative(h->arg, &j->is.home, &home_rep))
        return;

    turn_send(s, &home_rep, &m);
    j->told.state = m.row.state;
    j->told.nodes = m.row.nodes;
    j->told.at = now;
}

vi_time turn_job_say(struct turns *s, vi_time now, struct turn_job *j)
{
    vi_time due = turn_sooner(give_orders(s, now, j), answer_wish(s, now, j));

    tell_home(s, now, j);
    return turn_sooner(due, turn_away_say(s, now, j));
}
