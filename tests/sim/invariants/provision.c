/* Statements about the core's fields that must always hold. Test programs check them after every
 * event. */
#include "peer/daemon/provision/core.h"

#include "peer/base/array.h"
#include "peer/daemon/provision/core_internal.h"
#include "tests/sim/invariants/invariants.h"

/* ---- guests ---- */

static bool made_of_nothing(const struct provision_guest *g)
{
    return g->phase >= PHASE_MAKING && g->phase != PHASE_FAILED && g->is.len == 0;
}

/* A guest without a record must end by itself, as its job may be forgotten. */
static bool promised_for_ever(const struct provision_guest *g)
{
    bool ends = g->phase == PHASE_CHECKING || g->phase == PHASE_LEASED ||
                g->phase == PHASE_REFUSED || g->phase == PHASE_FAILED;
    return ends && g->until == 0;
}

static bool copies_idly(const struct provision_guest *g)
{
    return g->copying && !g->busy;
}

static bool made_of_wiped_disks(const struct provision_guest *g)
{
    return g->wiped && (g->phase == PHASE_MAKING || g->phase == PHASE_MADE);
}

static bool fetches_unasked(const struct provision_guest *g)
{
    return g->fetching && g->phase != PHASE_CHECKING;
}

static const struct {
    bool (*broken)(const struct provision_guest *g);
    const char *says;
} of_guest[] = {
    {made_of_nothing, "a guest is being made, and nobody knows of what"},
    {promised_for_ever, "a guest is promised room for ever"},
    {copies_idly, "a guest's disks are copied, and nobody does it"},
    {made_of_wiped_disks, "a guest is made of disks that were removed"},
    {fetches_unasked, "a guest's images are fetched, and it is not asked for"},
};

static const char *guests_broken(const struct provision *m, bool *any)
{
    const struct provision_guest *used[PROVISION_HERE];
    unsigned n = 0;
    for (unsigned i = 0; i < PROVISION_HERE; i++)
        if (m->guest[i].used)
            used[n++] = &m->guest[i];
    *any = n > 0;
    for (unsigned i = 0; i < n; i++) {
        if (used[i]->phase < PHASE_CHECKING || used[i]->phase > PHASE_DROPPING)
            return "a guest has a place, and nothing is done with it";
        for (unsigned k = 0; k < ARRAY_SIZE(of_guest); k++)
            if (of_guest[k].broken(used[i]))
                return of_guest[k].says;
        for (unsigned k = 0; k < i; k++)
            if (vi_id_equal(&used[i]->is.uuid, &used[k]->is.uuid))
                return "a guest is known twice";
    }
    return NULL;
}

/* ---- jobs ---- */

static bool made_nowhere(const struct provision_job *j)
{
    bool works = j->phase == JOB_MAKING || j->phase == JOB_RUNNING || j->phase == JOB_SETTING;
    for (unsigned i = 0; i < j->n && works; i++)
        if (!j->item[i].done && (!j->item[i].placed || vi_id_is_zero(&j->item[i].host)))
            return true;
    return false;
}

static bool asks_too_many(const struct provision_job *j)
{
    unsigned asking = 0;
    for (unsigned i = 0; i < j->n; i++)
        asking += j->item[i].token != 0;
    return j->phase != JOB_OVER && asking > PROVISION_AT_ONCE;
}

/* After a crash, the record says whether the job is dropped or completed. Without one, its guests
 * would stay for ever. */
static bool unwritten(const struct provision_job *j)
{
    return j->kind == PROVISION_MAKE && j->phase != JOB_OVER && j->n && !j->written;
}

/* A job that is being dropped doesn't count: a removal of the environment may begin beside it. */
static bool works(const struct provision_job *j)
{
    return j->used && j->phase != JOB_OVER && j->phase != JOB_DROPPING;
}

/* The queue orders the two, or one of them waits while the other works. */
static bool take_turns(const struct provision *m, const struct provision_job *earlier,
                       const struct provision_job *j)
{
    return earlier->turn.tries || provision_is_queued_with(m, earlier, j->kind, &j->nodes);
}

static const char *job_broken(const struct provision *m, const struct provision_job *j)
{
    if (unwritten(j))
        return "guests are made for a job that a restart would forget";
    if (j->phase == JOB_WAITING && (!j->written || !j->turn.is_noted))
        return "a job waits, and a restart would forget it";
    if (j->phase == JOB_WAITING && j->lock.n)
        return "a job waits for its turn, and keeps others from the lock";
    if (made_nowhere(j))
        return "a guest is to be made or set, and it has no host";
    if (asks_too_many(j))
        return "a job asks more hosts at once than it may";
    for (const struct provision_job *o = m->jobs; works(j) && o != j; o = o->next)
        if (works(o) && vi_id_equal(&o->env, &j->env) &&
            !provision_goes_beside(o, j->kind, &j->nodes) && !take_turns(m, o, j))
            return "an environment has two jobs";
    return NULL;
}

const char *provision_broken(const struct provision *m)
{
    bool any;
    const char *broken = guests_broken(m, &any);
    for (const struct provision_job *j = m->jobs; j && !broken; j = j->next)
        if (j->used) {
            any |= j->phase != JOB_OVER;
            broken = job_broken(m, j);
        }
    if (!broken && m->loaded && any && m->due == VI_NEVER)
        broken = "something is under way, and no time is set to go on with it";
    return broken;
}
