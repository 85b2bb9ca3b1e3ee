/* Sees to it that a node belongs to one job at a time.
 *
 * A start that names only nodes of another job joins that job, and one that names some of them
 * waits for its end. Idle nodes of a job that has ended become the start's own before it is placed,
 * so that its hosts report them together. */
#include "policy/turns/internal.h"

#include "peer/base/amount.h"

static bool is_sibling(const struct turn_job *j, const struct turn_job *other)
{
    return other != j && vi_id_equal(&other->env, &j->env);
}

bool turn_has_siblings(const struct turn_book *b, const struct turn_job *j)
{
    for (unsigned i = 0; b->has_serials && i < b->n_jobs; i++)
        if (is_sibling(j, b->order[i]) && (b->order[i]->shape.running || b->order[i]->is_planned))
            return true;
    return false;
}

bool turns_divides(const struct turns *s, const struct vi_id *env)
{
    for (unsigned i = 0; s->book && i < s->book->n_jobs; i++) {
        const struct turn_job *j = s->book->order[i];

        if (j->serial && vi_id_equal(&j->env, env) &&
            (j->shape.is_active || j->is_planned || j->abroad.nodes || turn_away_is_chosen(j)))
            return true;
    }
    return false;
}

static bool has_place(const struct turn_job *j)
{
    return j->is_planned || j->wish.is_taken;
}

static bool has_begun(const struct turn_job *j)
{
    return has_place(j) || j->shape.is_active || j->abroad.nodes;
}

static bool has_waited_longer(const struct turn_job *a, const struct turn_job *b)
{
    return a->waited_s > b->waited_s || (a->waited_s >= b->waited_s && a->serial < b->serial);
}

/* Returns the nodes that `other` keeps from the start of `j`. */
static uint64_t nodes_kept_by(const struct turn_job *other, const struct turn_job *j)
{
    if (!turn_job_awaits_place(other) || has_place(other))
        return has_begun(other) ? other->numbers : 0;
    if (has_waited_longer(other, j))
        return other->numbers;
    return other->shape.is_active ? other->shape.numbers : 0;
}

static bool runs_whole(const struct turn_job *j)
{
    if (j->abroad.nodes)
        return j->abroad.state == TURN_RUNS;
    return j->shape.is_active && !j->is_parked && !j->shape.saved && !j->saving.is_ordered &&
           !turn_job_is_wished(j);
}

/* Another start that only waits to join the same job has the nodes, too. */
static bool is_better_to_join(const struct turn_job *a, const struct turn_job *b)
{
    return has_begun(a) != has_begun(b) ? has_begun(a) : has_waited_longer(a, b);
}

static enum turn_why join(const struct turn_job *j, struct turn_job *joined)
{
    joined->joined_s = (uint32_t)vi_greater(joined->joined_s, j->terms.run_time_s);
    return runs_whole(joined) ? TURN_WHY_JOINED : TURN_WHY_JOINS;
}

/* Nodes that are abroad, or saved, can't be counted here. */
static bool lacks_idle_nodes(const struct turn_job *j)
{
    const struct turn_request *r = &j->wish.request;

    return j->serial && vi_id_is_zero(&r->domain) && !j->shape.saved && !j->saving.is_ordered &&
           j->shape.running + r->nodes != (unsigned)__builtin_popcountll(r->numbers);
}

static enum turn_why overlap_of(const struct turn_book *b, const struct turn_job *j)
{
    const uint64_t named = j->wish.request.numbers;
    struct turn_job *joined = NULL;
    uint64_t kept = 0, reported = 0;

    for (unsigned i = 0; i < b->n_jobs; i++) {
        struct turn_job *other = b->order[i];
        if (!is_sibling(j, other))
            continue;

        uint64_t its = nodes_kept_by(other, j) & named;
        kept |= its;
        reported |= other->shape.numbers & named;
        if (its == named && (!joined || is_better_to_join(other, joined)))
            joined = other;
    }

    if (joined)
        return join(j, joined);
    if (kept)
        return TURN_WHY_OVERLAP;
    return reported || lacks_idle_nodes(j) ? TURN_WHY_UNCLAIMED : TURN_WHY_NONE;
}

void turn_find_overlaps(struct turn_book *b)
{
    b->has_serials = false;
    for (unsigned i = 0; i < b->n_jobs; i++) {
        b->order[i]->joined_s = 0;
        b->has_serials |= b->order[i]->serial != 0;
    }
    for (unsigned i = 0; i < b->n_jobs; i++) {
        struct turn_job *j = b->order[i];
        bool may_overlap =
            b->has_serials && turn_job_starts_nodes(j) && j->wish.request.numbers && !has_place(j);

        j->overlap = may_overlap ? overlap_of(b, j) : TURN_WHY_NONE;
    }
}
