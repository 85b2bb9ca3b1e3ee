/* Decides to which parallel job the nodes of a START belong, and stores that with each node. Pure;
 * see core.h.
 *
 * A start that lists nodes is a job of its own, with a serial and a run time. So is one that brings
 * a run time while nodes run or wait, since it must not change their estimate. Any other start is
 * the environment's job with the serial 0, to which new nodes belong, too. */
#include "peer/daemon/provision/core_internal.h"

#include <string.h>

#include "peer/base/amount.h"

/* ---- at the job's host ---- */

bool provision_takes_turns(const struct provision *m, const struct provision_job *j)
{
    const struct provision_hooks *h = &m->cfg.hooks;

    return j->run_time.stage == RUN_TIME_ORDERED ? j->run_time.seconds > 0
                                                 : h->is_job && h->is_job(h->arg, &j->env);
}

static bool follows_another_start(const struct provision *m, const struct provision_job *j)
{
    for (const struct provision_job *o = m->jobs; o != j; o = o->next)
        if (o->used && o->kind == PROVISION_START && o->phase != JOB_OVER &&
            vi_id_equal(&o->env, &j->env))
            return true;
    return false;
}

static bool is_own_job(const struct provision *m, const struct provision_job *j)
{
    const struct provision_hooks *h = &m->cfg.hooks;
    bool has_others = j->start.all_vcpus > j->start.vcpus || follows_another_start(m, j);
    bool is_apart =
        provision_has_list(&j->nodes) || (j->run_time.stage == RUN_TIME_ORDERED && has_others);

    /* A start that has waited as the environment's job stays that. */
    return is_apart && j->turn.request.kind == TURN_WISH_NONE && provision_takes_turns(m, j) &&
           h->knows_serials && h->knows_serials(h->arg, &j->env);
}

int provision_choose_job(struct provision *m, struct provision_job *j)
{
    const struct provision_hooks *h = &m->cfg.hooks;
    const uint32_t of_env = provision_terms_of(m, j).run_time_s;
    struct provision_turn *t = &j->turn;
    bool brings_one = j->run_time.stage == RUN_TIME_ORDERED;
    if (t->job.serial || !j->start.numbers)
        return 0;

    if (is_own_job(m, j)) {
        memcpy(&t->job.serial, j->id.b, sizeof t->job.serial);
        t->job.serial |= 1; /* never 0 */
        t->job.run_time_s = brings_one ? j->run_time.seconds : of_env;
        t->has_own_estimate = brings_one;
    }
    if (!brings_one || (t->job.serial && of_env)) {
        j->run_time.stage = brings_one ? RUN_TIME_STAYS : j->run_time.stage;
        return 0;
    }

    j->run_time.stage = RUN_TIME_GIVEN;
    j->run_time.former = of_env;
    return h->set_run_time(h->arg, &j->env, j->run_time.seconds, j->why, sizeof j->why);
}

/* Other starts may be waiting by now, which would all go on without a turn. */
static bool has_other_wish(const struct provision *m, const struct provision_job *j)
{
    for (const struct provision_job *o = m->jobs; o; o = o->next)
        if (o != j && o->used && o->turn.request.kind != TURN_WISH_NONE &&
            vi_id_equal(&o->env, &j->env))
            return true;
    return false;
}

void provision_undo_run_time(struct provision *m, struct provision_job *j)
{
    const struct provision_hooks *h = &m->cfg.hooks;
    char why[PROVISION_WHY];

    if (j->run_time.stage == RUN_TIME_GIVEN && !has_other_wish(m, j) &&
        provision_terms_of(m, j).run_time_s == j->run_time.seconds)
        (void)h->set_run_time(h->arg, &j->env, j->run_time.former, why, sizeof why);
}

struct node_job provision_node_job(const struct provision_job *j)
{
    const struct provision_turn *t = &j->turn;

    return t->joins ? (struct node_job){.run_time_s = t->has_own_estimate ? t->job.run_time_s : 0}
                    : t->job;
}

/* ---- at the node's host ---- */

static struct node_job job_after(const struct provision *m, const struct kept_guest *g,
                                 const struct provision_question *q)
{
    const enum provision_state state = provision_kept_state(m, g);
    bool is_off = state == GUEST_STOPPED || state == GUEST_STOPPING;
    struct node_job job = g->node_job;

    if (q->ask == PROVISION_ASK_ASSIGN)
        return is_off ? job : q->node_job;
    if (q->node_job.serial || is_off)
        return q->node_job;

    job.run_time_s = (uint32_t)vi_greater(job.run_time_s, q->node_job.run_time_s);
    return job;
}

static bool store_job(struct provision *m, struct kept_guest *g, struct node_job job)
{
    struct hv_description d;

    return guest_described(&g->is, &d) && guest_note_node_job(d.options, job) &&
           !keeper_change(m->cfg.keeper, g,
                          &(struct guest_change){GUEST_DESCRIBE, .description = &d});
}

bool provision_assign(struct provision *m, vi_time now, struct kept_guest *g,
                      const struct provision_question *q, struct provision_answer *a)
{
    const struct provision_hooks *h = &m->cfg.hooks;
    const struct node_job job = job_after(m, g, q);
    bool changes = job.serial != g->node_job.serial || job.run_time_s != g->node_job.run_time_s;
    bool has_turn = q->ask == PROVISION_ASK_SET && q->committed;
    if (g->is.head)
        return true;

    /* Its destination has been given the description already. */
    if (changes && provision_kept_state(m, g) == GUEST_MOVING) {
        a->state = GUEST_MOVING;
        return false;
    }
    if (changes && !store_job(m, g, job)) {
        a->state = GUEST_REFUSED;
        provision_say(a->why, "its record can't be written to the host's disk");
        return false;
    }

    g->turn_came_at = has_turn ? now : g->turn_came_at;
    if ((changes || has_turn) && h->job_changed)
        h->job_changed(h->arg);
    return true;
}
