/* Gives each job of the core (core.h) its place in the list of jobs, and takes it back. A job is
 * large, so only those that exist have memory. Pure. */
#include "peer/daemon/provision/core_internal.h"

#include <stdlib.h>
#include <string.h>

#include "peer/base/fail.h"

#define OVER_LEAST (30 * VI_SEC) /* that a job is shown after its end, however many there are */
#define QUEUED     "waiting for earlier commands on this host: see `violin operation list`"

/* It follows the environment's name. */
static const char *phrase_of(const struct provision_job *j)
{
    if (j->phase == JOB_WAITING)
        return "waits for its turn";

    switch (j->kind) {
    case PROVISION_START: return "is being started";
    case PROVISION_STOP: return j->force ? "is being stopped by force" : "is being stopped";
    case PROVISION_REMOVE: return j->least ? "is being resized" : "is being removed";
    case PROVISION_LOOK: return "is being compared with its file";
    default: return j->least ? "is being resized" : "is getting new guests";
    }
}

static bool is_finished(const struct provision_job *j)
{
    return j->phase == JOB_OVER && !j->written;
}

static bool is_queued(const struct provision_job *j)
{
    return j->used && j->is_queued && j->phase != JOB_OVER;
}

unsigned provision_jobs_at_work(const struct provision *m, bool have_waited)
{
    unsigned n = 0;

    for (const struct provision_job *j = m->jobs; j; j = j->next)
        n += j->used && !is_finished(j) && !j->is_queued && j->phase != JOB_WAITING &&
             j->kind != PROVISION_RESERVE && (j->turn.tries > 0) == have_waited;
    return n;
}

/* Names are reserved in a queue of their own, because their orders have no answer yet. */
bool provision_jobs_dequeue(struct provision *m, vi_time now)
{
    unsigned jobs = provision_jobs_at_work(m, false), names = 0;
    bool any = false;

    for (struct provision_job *j = m->jobs; j; j = j->next) {
        unsigned *at_work = j->kind == PROVISION_RESERVE ? &names : &jobs;

        if (is_queued(j) && *at_work < PROVISION_JOBS) {
            j->is_queued = false;
            j->since = j->began = now;
            if (!strcmp(j->why, QUEUED))
                j->why[0] = '\0';
            ++*at_work;
            any = true;
        } else if (is_queued(j) && !j->why[0]) {
            provision_say(j->why, QUEUED);
        } else if (j->used && !j->is_queued && j->kind == PROVISION_RESERVE) {
            names++;
        }
    }
    return any;
}

struct provision_job *provision_job_add(struct provision *m)
{
    struct provision_job **last = &m->jobs;

    while (*last)
        last = &(*last)->next;
    return *last = calloc(1, sizeof **last);
}

static int admit(const struct provision *m, const struct vi_id *env, bool any, char *why,
                 size_t cap)
{
    unsigned queued = 0;
    if (!m->loaded)
        return vi_fail(VI_ESTATE, why, cap,
                       "this host has only just started; try again in a few seconds");

    for (const struct provision_job *j = m->jobs; j && !any; j = j->next)
        if (j->used && j->phase != JOB_OVER && vi_id_equal(&j->env, env))
            return vi_fail(VI_EEXIST, why, cap, "%s %s: see `violin operation list`", j->name,
                           phrase_of(j));

    for (const struct provision_job *j = m->jobs; j; j = j->next)
        queued += is_queued(j);
    if (queued >= PROVISION_QUEUED)
        return vi_fail(VI_EFULL, why, cap,
                       "%d commands for environments wait on this host already; try again later",
                       PROVISION_QUEUED);
    return 0;
}

struct provision_job *provision_job_place(struct provision *m, const struct vi_id *env, bool any,
                                          char *why, size_t cap, int *err)
{
    struct provision_job *j = NULL;

    if (!(*err = admit(m, env, any, why, cap)) && !(j = provision_job_add(m)))
        *err = vi_fail(VI_ENOMEM, why, cap, "out of memory");
    if (j)
        j->is_queued = true;
    return j;
}

bool provision_jobs_sweep(struct provision *m, vi_time now)
{
    unsigned finished = 0;

    for (struct provision_job *j = m->jobs; j; j = j->next) {
        finished += j->used && is_finished(j);
        if (is_finished(j) && !j->ended)
            j->ended = now;
    }

    for (struct provision_job **at = &m->jobs, *j; (j = *at);) {
        bool is_stale = j->used && is_finished(j) && finished > PROVISION_JOBS &&
                        (now - j->ended >= OVER_LEAST || finished > PROVISION_WAITING);

        finished -= is_stale;
        if (is_stale || !j->used) {
            *at = j->next;
            free(j);
        } else {
            at = &j->next;
        }
    }
    return finished > PROVISION_JOBS;
}
