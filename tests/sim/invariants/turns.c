/* What must always hold in the representative's book of turns. */
#include "policy/turns/internal.h"
#include "tests/sim/invariants/invariants.h"

struct use {
    unsigned jobs, cpus;
};

static void add_use(struct use *u, unsigned cpus)
{
    u->jobs += cpus > 0;
    u->cpus += cpus;
}

/* One job may be too large for its host. */
static bool is_too_much(struct use u, const struct turn_host *h)
{
    return u.jobs > 1 && u.cpus > h->most_cpus;
}

static bool is_in_others_way(const struct turn_book *b, const struct turn_job *j,
                             const struct use *running)
{
    for (const struct turn_spot *x = j->spot; x < j->spot + j->n_spots; x++) {
        struct use others = running[x->host - b->host];

        if (x->is.running && others.jobs &&
            (int)(others.cpus + x->is.vcpus) > turn_cpus_for(j, x->host))
            return true;
    }
    return false;
}

/* Returns whether the job may share the spot's host with the lender's jobs. */
static bool is_within_share(const struct turn_job *j, const struct turn_spot *x)
{
    return turn_has_share(j) && turn_claim_at(j, x) <= j->terms.promised_part * x->host->most_cpus;
}

static bool is_parked_for_visitor(const struct turn_book *b, const struct turn_job *j)
{
    const struct turn_job *other = turn_job_find(b, &j->parked_for);

    return j->is_parked && !j->wish.is_parked && !turn_yields(j) && other && turn_yields(other);
}

const char *turns_broken(const struct turns *s)
{
    struct use running[TURN_HOSTS], obedient[TURN_HOSTS], planned[TURN_HOSTS];
    const struct turn_book *b = s->book;
    if (!b || b->has_news || !turns_knows_all(s, b->decided))
        return NULL;

    for (unsigned i = 0; i < b->n_hosts; i++)
        running[i] = obedient[i] = planned[i] = (struct use){0};
    for (unsigned i = 0; i < b->n_jobs; i++) {
        const struct turn_job *j = b->order[i];
        bool runs = j->shape.is_active && !j->is_parked;
        bool obeys =
            j->shape.may_be_parked && (!j->has_lost_host || j->is_broken) && !j->is_planned;
        bool keeps_plan = j->has_turn || !turn_yields(j);

        if (j->saving.is_ordered && runs)
            return "a job counts as running while it is saved";
        if (j->saving.is_chosen)
            return "a search for memory has left a job chosen";
        if (j->is_parked && j->shape.running && !j->shape.may_be_parked && !j->saving.is_ordered)
            return "a job is parked on a host in mode observe";
        for (const struct turn_spot *x = j->spot; x < j->spot + j->n_spots; x++) {
            add_use(&running[x->host - b->host], runs && x->is.running ? x->is.vcpus : 0);
            if (is_within_share(j, x))
                continue;
            add_use(&obedient[x->host - b->host], runs && obeys && x->is.running ? x->is.vcpus : 0);
            add_use(&planned[x->host - b->host],
                    keeps_plan && x->part.gets > x->part.had ? (unsigned)turn_claim_at(j, x) : 0);
        }
    }

    for (unsigned i = 0; i < b->n_hosts; i++)
        if (is_too_much(obedient[i], &b->host[i]) || is_too_much(planned[i], &b->host[i]))
            return "a CPU is promised to two jobs";
    for (unsigned i = 0; i < b->n_jobs; i++) {
        const struct turn_job *j = b->order[i];

        if (j->saving.is_ordered)
            continue;
        if (j->is_parked && !j->wish.is_parked && !is_in_others_way(b, j, running))
            return "a job is parked while its CPUs are free";
        if (is_parked_for_visitor(b, j))
            return "a job is parked for a visitor without equal turns";
    }
    return NULL;
}
