/* Says whether the jobs ahead have left a job its CPUs, and in a decision's second pass who runs.
 */
#include "policy/turns/internal.h"

#include "peer/base/amount.h"

/* Sets the hosts' `promised` for the job at `position`, if it has a CPU share. The jobs ahead of it
 * from the same home use that share up first. */
void turn_count_share(struct turn_book *b, unsigned position)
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
bool turn_is_displaced(const struct turn_job *j)
{
    const struct turn_spot *x;

    EACH_SPOT (j, x)
        if (turn_yields(j) && !are_left(j, x->host, turn_claim_at(j, x), j->has_turn))
            return true;
    return false;
}

/* False: the job's `parked_for` and `until_s` say who is in its way. */
bool turn_has_its_cpus(struct turn_job *j)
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

void turn_wait_in_place(struct turn_job *j)
{
    const struct turn_spot *x;

    j->has_turn = false;
    j->why = j->why == TURN_WHY_WASTE ? j->why : TURN_WHY_JOBS;
    EACH_SPOT (j, x)
        if (!is_left_to(j, x, false))
            x->host->busy_s = j->until_s + turn_left_s(j);
}

/* ---- the second pass; `ahead` counts the CPUs that are in use ---- */

static bool is_on_its_way(const struct turn_job *j)
{
    return j->is_planned && (!turn_job_is_wished(j) || j->wish.is_parked);
}

static bool runs_by_right(const struct turn_job *j)
{
    bool uses_turn = j->has_turn && !is_on_its_way(j) && !turn_is_displaced(j);

    return !j->shape.may_be_parked || (j->has_lost_host && !j->is_broken) || uses_turn;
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

        turn_count_share(b, i);
        j->is_parked = j->shape.is_active || (j->is_planned && j->wish.is_parked);
        if (j->shape.is_active && !j->saving.is_ordered && runs_by_right(j))
            run(j);
    }
    for (unsigned i = 0; i < b->n_jobs; i++) {
        struct turn_job *j = b->order[i];
        if (turn_yields(j) != yielding || !j->shape.is_active || !j->is_parked ||
            j->saving.is_ordered)
            continue;

        turn_count_share(b, i);
        run_if_cpus_are_unused(j);
    }
}

/* Returns whether the job is parked or saved while most of its CPUs are idle. */
static bool is_wasted(const struct turn_job *j)
{
    const struct turn_spot *x;
    uint64_t idle = 0;
    if (!j->is_parked || j->is_planned)
        return false;

    EACH_SPOT (j, x)
        idle += vi_lesser(x->is.vcpus, vi_excess(x->host->is.cpus, (unsigned)x->host->ahead));
    return 2 * idle > j->shape.vcpus;
}

void turn_choose_who_runs(struct turn_book *b)
{
    for (struct turn_host *h = b->host; h < b->host + b->n_hosts; h++)
        h->ahead = 0;
    choose_who_runs(b, false);
    choose_who_runs(b, true);
    for (unsigned i = 0; i < b->n_jobs; i++)
        b->order[i]->is_wasted = is_wasted(b->order[i]);
}
