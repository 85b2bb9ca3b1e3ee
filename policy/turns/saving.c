/* Saves jobs whose memory a job ahead of them needs.
 *
 * From the order on, a job's memory counts as free, but also as `freeing_kb` until its last node on
 * any host is saved. Whoever gets that memory waits until then. So if one save fails, all nodes
 * still have their memory to come back to. */
#include "policy/turns/internal.h"

#include <math.h>

#include "peer/base/amount.h"

#define FAILED_REST_LEAST VI_MIN /* doubled each time in a row */
#define FAILED_REST_MOST  VI_HOUR
/* A restored job runs so many times as long as saving and restoring it take. */
#define RUNS_FOR_SWAPS 2
#define RESTORE_MARGIN 4            /* times its expected time */
#define STALLED        (2 * VI_MIN) /* beside ten times the expected time of a save */

/* The first searches of a decision compare so many choices of jobs to save. */
#define THOROUGH_SEARCHES 4
#define TRIES             4

/* ---- a job's state ---- */

bool turn_is_saved(const struct turn_job *j)
{
    return j->saving.is_ordered && j->shape.saved == j->shape.running;
}

static double swap_s(const struct turn_job *j)
{
    return (double)j->shape.save_s + j->shape.restore_s;
}

void turn_restore(vi_time now, struct turn_job *j)
{
    j->saving.is_ordered = false;
    j->saving.since = now;
    j->saving.fits_since = 0;
    if (j->shape.is_active)
        j->saving.rests_until =
            now + (vi_time)(j->shape.restore_s + RUNS_FOR_SWAPS * swap_s(j)) * VI_SEC;
}

void turn_check_restore(const struct turns *s, vi_time now, struct turn_job *j)
{
    vi_time takes = turn_lease(s) + RESTORE_MARGIN * VI_SEC * j->shape.restore_s;
    const struct turn_spot *x;
    if (j->saving.is_ordered || !j->shape.saved || now - j->saving.since < takes)
        return;

    EACH_SPOT (j, x)
        j->saving.is_ordered |= x->is.saved && x->host->free_kb < 0;
    j->saving.since = j->saving.is_ordered ? now : j->saving.since;
    turn_decide_by(s->book, j->saving.is_ordered ? now + VI_SEC : VI_NEVER);
}

/* A host that knows no saving tells its room while it has a job's head, but not the head. */
static bool may_miss_heads(const struct turns *s, vi_time now)
{
    const struct turn_host *h;

    EACH_BOOKED_HOST(s->book, h)
    if (!h->is.knows_saving && turn_line_is_up(s, now, &h->line))
        return true;
    return false;
}

static enum turn_unsaved obstacle_of_hosts(const struct turn_book *b, struct turn_job *j)
{
    const struct turn_job *with_head = turn_job_find(b, &j->env);
    enum turn_unsaved obstacle = TURN_UNSAVED_NONE;
    bool has_head = false, is_head_reported = false;
    const struct turn_spot *x;

    if (with_head)
        EACH_SPOT (with_head, x) {
            is_head_reported |= x->is.is_head_here;
            obstacle = x->is.obstacle == TURN_UNSAVED_HEAD ? TURN_UNSAVED_HEAD : obstacle;
        }

    /* A visitor's home has said with its last wish what it sees of the head. */
    if (j->is.at_home && (obstacle || (j->shape.running && j->abroad.nodes)))
        j->saving.head = TURN_HEAD_UNKNOWN;
    else if (j->is.at_home)
        j->saving.head = is_head_reported ? TURN_HEAD_PREPARED : TURN_HEAD_NONE;
    else if (turn_job_is_wished(j) && !j->wish.is_taken)
        j->saving.head = j->wish.head;
    is_head_reported |= j->saving.head == TURN_HEAD_PREPARED;

    EACH_SPOT (j, x) {
        has_head |= x->is.has_head || is_head_reported;
        if (x->is.running && !x->host->is.knows_saving)
            obstacle = TURN_UNSAVED_RELEASE;
        else if (x->is.running && !x->host->is.parks)
            obstacle = TURN_UNSAVED_MODE;
        else if (x->is.obstacle)
            obstacle = x->is.obstacle;
    }
    j->saving.has_head = has_head;

    if (j->is.at_home ? j->abroad.nodes > 0 : j->saving.head == TURN_HEAD_UNKNOWN)
        return TURN_UNSAVED_ABROAD;
    if (j->has_lost_host)
        return TURN_UNSAVED_SILENT;
    return obstacle || is_head_reported == has_head ? obstacle : TURN_UNSAVED_HEAD;
}

static bool is_called(const struct turn_job *j)
{
    const struct turn_spot *x;

    EACH_SPOT (j, x)
        if (x->is.is_called)
            return true;
    return false;
}

static void give_up(vi_time now, struct turn_job *j)
{
    turn_restore(now, j);
    j->saving.rests_until =
        now + vi_backoff(j->saving.failures++, FAILED_REST_LEAST, FAILED_REST_MOST);
}

void turn_saving_update(const struct turns *s, vi_time now, struct turn_job *j)
{
    struct turn_saving *v = &j->saving;

    v->obstacle = obstacle_of_hosts(s->book, j);
    v->is_ordered &= j->shape.running > 0;
    j->shape.is_active |= j->shape.saved && turn_job_starts_nodes(j);
    if (turn_is_saved(j)) {
        v->wants_turn |= turn_job_starts_nodes(j) || is_called(j);
        v->failures = 0;
        j->shape.is_active = v->wants_turn;
        return;
    }

    bool has_stalled = now - v->since > STALLED + 10 * VI_SEC * j->shape.save_s;
    v->wants_turn = j->shape.is_active;
    j->shape.is_movable &= !v->is_ordered && !j->shape.saved;
    if (v->is_ordered && turns_knows_all(s, now) && (v->obstacle || has_stalled))
        give_up(now, j);

    if (!v->obstacle && now < v->rests_until)
        v->obstacle = v->failures ? TURN_UNSAVED_FAILED : TURN_UNSAVED_RECENT;
}

/* ---- memory ---- */

enum turn_why turn_why_not_restored(const struct turn_job *j)
{
    enum turn_why why = TURN_WHY_NONE;
    const struct turn_spot *x;

    EACH_SPOT (j, x) {
        int64_t kb = (int64_t)(x->is.kb + x->is.saved_kb);

        if (kb && kb > x->host->free_kb)
            return TURN_WHY_MEMORY;
        if (kb && turn_outlasts_reservation(j, x->host) && kb > x->host->spare_kb)
            why = TURN_WHY_RESERVED;
    }
    return why;
}

bool turn_lacks_freed_memory(const struct turn_job *j)
{
    const struct turn_spot *x;

    EACH_SPOT (j, x) {
        bool needs_memory = j->is_planned ? turn_planned_kb(j, x) > 0 : x->is.running > 0;

        if (needs_memory && x->host->free_kb < x->host->freeing_kb)
            return true;
    }
    return false;
}

/* ---- choosing the jobs to save ---- */

/* What a choice of jobs is worth, from the worst to the best. */
enum verdict { IMPOSSIBLE, TOO_SLOW, WASTEFUL, PAYS };

struct search {
    struct turn_book *b;
    unsigned position;
    turn_fits_fn *fits;
    void *arg;
    bool may_miss_heads;
    unsigned n;
    struct turn_job *candidate[TURN_JOBS]; /* those that lose least by being saved come first */
};

static enum turn_unsaved obstacle_for(const struct search *q, vi_time now, const struct turn_job *j)
{
    const struct turn_job *taker = q->b->order[q->position];
    const struct turn_spot *x;

    if (j->saving.obstacle)
        return j->saving.obstacle;
    if (!j->is.at_home && !j->shape.is_active) /* it is about to return home */
        return TURN_UNSAVED_ABROAD;
    if (q->may_miss_heads && !j->saving.has_head)
        return TURN_UNSAVED_RELEASE;
    if (j->shape.is_active && j->saving.has_head &&
        turn_left_s(taker) > (double)TURN_HEAD_WAITS / VI_SEC)
        return TURN_UNSAVED_LONG;
    if (j->is_planned || j->shape.saved || turn_job_is_wished(j) || turn_away_is_chosen(j))
        return TURN_UNSAVED_BUSY;
    EACH_SPOT (j, x)
        if (x->is.running && now < x->host->settles_at)
            return TURN_UNSAVED_BUSY;
    return TURN_UNSAVED_NONE;
}

/* Lists idle jobs first, and then the others from the last one on. */
static void list_candidates(struct search *q, vi_time now, bool with_obstacles)
{
    q->n = 0;
    for (int are_active = 0; are_active < 2; are_active++)
        for (unsigned i = q->b->n_jobs; --i > q->position;) {
            struct turn_job *j = q->b->order[i];

            if (j->shape.running && j->terms.run_time_s && !j->saving.is_ordered &&
                j->shape.is_active == are_active && (with_obstacles || !obstacle_for(q, now, j)))
                q->candidate[q->n++] = j;
        }
}

static void choose(struct turn_job *j, bool is_chosen)
{
    const struct turn_spot *x;
    if (j->saving.is_chosen == is_chosen)
        return;

    j->saving.is_chosen = is_chosen;
    EACH_SPOT (j, x)
        x->host->free_kb += is_chosen ? (int64_t)x->is.kb : -(int64_t)x->is.kb;
}

static void choose_first(const struct search *q, unsigned n)
{
    for (unsigned i = 0; i < q->n; i++)
        choose(q->candidate[i], i < n);
}

static bool fits_without_first(const struct search *q, unsigned n)
{
    choose_first(q, n);
    return q->fits(q->arg);
}

/* Returns the memory that the job needs on a host for the `picks` there. */
static int64_t needed_kb(const struct turn_job *j, const struct turn_host *h)
{
    const struct turn_spot *x;

    EACH_SPOT (j, x)
        if (j->saving.is_ordered && x->host == h)
            return (int64_t)(x->is.kb + x->is.saved_kb);
    return turn_kb_of(j, h->picks);
}

static bool is_needed(const struct search *q, const struct turn_job *candidate)
{
    const struct turn_job *j = q->b->order[q->position];
    const struct turn_spot *x;

    EACH_SPOT (candidate, x)
        if (x->host->picks && x->is.kb &&
            x->host->free_kb - (int64_t)x->is.kb < needed_kb(j, x->host))
            return true;
    return false;
}

/* Leaves the fewest candidates chosen with whose memory the job fits. False: all aren't enough. */
static bool choose_fewest(const struct search *q)
{
    unsigned too_few = 0, enough = q->n;
    if (!q->n || !fits_without_first(q, q->n))
        return false;

    while (enough - too_few > 1) {
        unsigned middle = (too_few + enough) / 2;

        if (fits_without_first(q, middle))
            enough = middle;
        else
            too_few = middle;
    }
    if (!fits_without_first(q, enough))
        return false;

    for (unsigned i = enough; i-- > 0;)
        choose(q->candidate[i], is_needed(q, q->candidate[i]));
    return true;
}

/* Returns the seconds that the chosen jobs take to be saved, and perhaps restored, on the slowest
 * host. */
static double chosen_s(const struct search *q, bool with_restore)
{
    const struct turn_spot *x;
    struct turn_host *h;
    int most = 0;

    EACH_BOOKED_HOST(q->b, h)
    h->lacking = 0;
    for (unsigned i = 0; i < q->n; i++)
        if (q->candidate[i]->saving.is_chosen)
            EACH_SPOT (q->candidate[i], x) {
                uint64_t sum = (uint64_t)x->host->lacking + x->is.save_s +
                               (with_restore ? x->is.restore_s : 0);

                x->host->lacking = (int)vi_lesser(sum, INT32_MAX);
                most = x->host->lacking > most ? x->host->lacking : most;
            }
    return most;
}

static struct turn_quote quote_of_chosen(const struct search *q)
{
    const struct turn_job *j = q->b->order[q->position];
    struct turn_quote quote = turn_quote_picks(q->b, q->position);

    quote.wait_s = (uint32_t)chosen_s(q, false);
    for (struct turn_job *const *other = q->candidate; other < q->candidate + q->n; other++)
        if ((*other)->saving.is_chosen && (*other)->shape.is_active)
            quote.harm += turn_harm_of_delay(j, *other, swap_s(*other));
    quote.harm = fmin(quote.harm, TURN_ANY_HARM);
    return quote;
}

/* Gives up the chosen candidate that takes longest to save, and all that take as long. */
static void drop_slowest(struct search *q)
{
    uint32_t slowest_s = 0;
    unsigned kept = 0;

    for (unsigned i = 0; i < q->n; i++)
        if (q->candidate[i]->saving.is_chosen)
            slowest_s = (uint32_t)vi_greater(slowest_s, q->candidate[i]->shape.save_s);
    choose_first(q, 0);
    for (unsigned i = 0; i < q->n; i++)
        if (q->candidate[i]->shape.save_s < slowest_s)
            q->candidate[kept++] = q->candidate[i];
    q->n = kept;
}

/* Chooses the jobs whose saving costs least, among those for which it pays. The last jobs may be
 * the largest, so each further try does without the slowest one. */
static enum verdict choose_cheapest(struct search *q, vi_time now, struct turn_quote *out)
{
    const struct turn_job *j = q->b->order[q->position];
    const double wait_s = turn_expected_s(turn_forecast_s(q->b, q->position, false));
    enum verdict verdict = IMPOSSIBLE;
    unsigned best = 0, most_tries = q->b->n_searches++ < THOROUGH_SEARCHES ? TRIES : 1;

    list_candidates(q, now, false);
    for (unsigned tries = 0; tries < most_tries && choose_fewest(q); tries++) {
        const struct turn_quote quote = quote_of_chosen(q);
        enum verdict its = wait_s <= chosen_s(q, true)                         ? TOO_SLOW
                           : turn_wasted_by(q->b, q->position, j->shape.vcpus) ? WASTEFUL
                                                                               : PAYS;

        if (its > verdict ||
            (its == PAYS && turn_cost(q->b, j, &quote, 0) < turn_cost(q->b, j, out, 0))) {
            verdict = its;
            best = tries;
            *out = quote;
        }
        if (most_tries == 1)
            return verdict;
        drop_slowest(q);
    }

    choose_first(q, 0);
    list_candidates(q, now, false);
    while (verdict != IMPOSSIBLE && choose_fewest(q) && best-- > 0)
        drop_slowest(q);
    return verdict;
}

/* Names a chosen job that has an obstacle, or else any chosen one with this reason. */
static void blame(const struct search *q, vi_time now, enum turn_unsaved otherwise)
{
    struct turn_hindrance *h = &q->b->order[q->position]->hindrance;

    for (unsigned i = 0; i < q->n; i++) {
        const struct turn_job *j = q->candidate[i];
        enum turn_unsaved obstacle = obstacle_for(q, now, j);
        if (!j->saving.is_chosen)
            continue;

        h->job = j->env;
        h->is_idle = !j->shape.is_active;
        h->unsaved = obstacle ? obstacle : otherwise;
        if (obstacle)
            return;
    }
}

static void order_saves(const struct search *q, vi_time now)
{
    const struct turn_spot *x;

    for (unsigned i = 0; i < q->n; i++) {
        struct turn_job *j = q->candidate[i];
        if (!j->saving.is_chosen)
            continue;

        j->saving.is_chosen = false;
        j->saving.is_ordered = true;
        j->saving.since = now;
        j->shape.is_movable = false;
        EACH_SPOT (j, x)
            x->host->freeing_kb += (int64_t)x->is.kb;
    }
}

enum turn_save_result turn_save_others(struct turns *s, vi_time now, unsigned position,
                                       turn_fits_fn *fits, void *arg, double most_harm,
                                       struct turn_quote *out)
{
    struct search q = {s->book, position, fits, arg, .may_miss_heads = may_miss_heads(s, now)};
    struct turn_job *j = q.b->order[position];
    const struct turn_hindrance hindrance = j->hindrance;
    bool is_for_quote = turn_job_is_wished(j) && !j->wish.is_firm;
    bool is_too_late = (is_for_quote ? q.b->n_searches : q.b->n_reserved) >= TURN_RESERVED;
    if (is_too_late || j->is_on_trial) /* a trial isn't worth saving for */
        return TURN_SAVING_FAILS;

    enum verdict verdict = choose_cheapest(&q, now, out);
    if (verdict == PAYS && out->harm <= most_harm) {
        order_saves(&q, now);
        return TURN_SAVING_ORDERED;
    }

    if (verdict == IMPOSSIBLE) {
        list_candidates(&q, now, true);
        verdict = choose_fewest(&q) ? TOO_SLOW : IMPOSSIBLE;
    }
    j->hindrance = hindrance;
    if (verdict == TOO_SLOW)
        blame(&q, now, TURN_UNSAVED_SLOW);
    choose_first(&q, 0);
    j->why = verdict == WASTEFUL ? TURN_WHY_WASTE : TURN_WHY_MEMORY;
    return verdict == PAYS ? TURN_SAVING_QUOTED : TURN_SAVING_FAILS;
}
