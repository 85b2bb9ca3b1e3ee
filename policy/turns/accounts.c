/* Divides the domain among owners by their shares, over hours.
 *
 * An account is charged for the CPU time that its jobs use while jobs of others wait. The rank
 * alone would give everything to an owner who keeps starting short jobs. So once its earlier turns
 * have taken more than its shares allow, its jobs come last until the others have caught up. A
 * job's own turn doesn't count against it, or equal jobs would park each other in rounds. */
#include "policy/turns/internal.h"

#include <math.h>

#include "peer/base/amount.h"

#define HALF_LIFE_S (3 * 3600.0)
/* An account with the usual shares may be ahead by all CPUs for so long. */
#define AHEAD_S      120.0
#define USUAL_SHARES 100.0
#define TRIFLE_CPU_S 1.0

static bool competes(const struct turn_job *j)
{
    return j->is.at_home && (j->shape.is_active || j->wish.is_firm) && !j->hindrance.is_stuck &&
           !turn_away_is_chosen(j) && (j->shape.is_active || !j->overlap);
}

static bool computes(const struct turn_job *j)
{
    return j->shape.is_active && !j->is_parked;
}

/* Returns NULL if there is no place for another account. */
static struct turn_account *account_of(struct turn_book *b, const struct turn_job *j)
{
    const struct vi_id *id = vi_id_is_zero(&j->terms.account) ? &j->env : &j->terms.account;
    unsigned at = id_index_find(&b->accounts, id);
    if (at != ID_INDEX_NONE)
        return &b->account[at];

    for (at = 0; at < TURN_JOBS && b->account[at].used;)
        at++;
    if (at == TURN_JOBS)
        return NULL;

    b->account[at] = (struct turn_account){.used = true};
    b->n_accounts += at == b->n_accounts;
    id_index_put(&b->accounts, at, id);
    return &b->account[at];
}

/* Forgets the accounts that have no jobs, and either no use or places that others may need. */
static void fade(struct turn_book *b, double factor)
{
    bool is_full = b->n_accounts == TURN_JOBS && b->account[TURN_JOBS - 1].used;
    double trifle = is_full ? AHEAD_S * b->cpus : TRIFLE_CPU_S;

    for (unsigned i = 0; i < b->n_accounts; i++) {
        struct turn_account *a = &b->account[i];
        bool is_kept = a->used && (a->shares || a->cpu_s > trifle);

        if (a->used && !is_kept)
            id_index_drop(&b->accounts, i);
        *a = (struct turn_account){is_kept, .cpu_s = a->cpu_s * factor};
    }
    for (unsigned i = 0; i < b->n_jobs; i++)
        b->order[i]->charged_cpu_s *= factor;
}

/* The job's hosts have kept the account for this representative. They don't know which part of it
 * is the job's own, so all of its turn counts as that. */
static void recall(struct turn_job *j, struct turn_account *a)
{
    if (j->recalled_cpu_s <= 0)
        return;

    a->cpu_s = fmax(a->cpu_s, j->recalled_cpu_s);
    j->charged_cpu_s = fmin(j->recalled_cpu_s, j->shape.vcpus * j->used_s);
    j->recalled_cpu_s = 0;
}

/* Returns how many accounts have a job that waits. */
static unsigned count_demand(struct turn_book *b)
{
    unsigned waiting = 0;

    for (unsigned i = 0; i < b->n_jobs; i++) {
        struct turn_job *j = b->order[i];
        struct turn_account *a = competes(j) ? account_of(b, j) : NULL;
        if (!a)
            continue;

        recall(j, a);

        bool waits = !computes(j) && !j->is_planned;
        waiting += waits && !a->waits;
        a->waits |= waits;
        a->wanted_vcpus += j->shape.vcpus;
        a->shares = (unsigned)vi_greater(a->shares, vi_greater(1, j->terms.shares));
    }
    return waiting;
}

/* Returns the least use for each share among the accounts that want all that is due to them. One
 * that wants less can never catch up. */
static double least_use(const struct turn_book *b)
{
    const struct turn_account *a, *end = b->account + b->n_accounts;
    double all_shares = 0, least = INFINITY;

    for (a = b->account; a < end; a++)
        all_shares += a->shares;
    for (a = b->account; a < end; a++)
        if (a->shares && a->wanted_vcpus >= floor(b->cpus * (a->shares / all_shares)))
            least = fmin(least, a->cpu_s / a->shares);
    return least;
}

/* A job that needs the whole domain can't use what others leave. So while it waits, the jobs with
 * the same shares pay for the idle CPUs, too, and it gets half of the time. */
struct surcharge {
    uint32_t shares;
    double factor;
};

static struct surcharge surcharge_of(const struct turn_book *b)
{
    uint32_t shares = 0;
    unsigned busy = 0;

    for (unsigned i = 0; i < b->n_jobs; i++) {
        const struct turn_job *j = b->order[i];

        if (computes(j))
            busy += j->shape.vcpus;
        else if (!shares && competes(j) && j->shape.vcpus >= b->cpus)
            shares = j->terms.shares;
    }
    return (struct surcharge){shares, busy && busy < b->cpus ? (double)b->cpus / busy : 1};
}

void turn_accounts_update(struct turn_book *b, double passed_s)
{
    fade(b, exp2(-passed_s / HALF_LIFE_S));
    unsigned waiting = count_demand(b);
    double allowed = least_use(b) + AHEAD_S * b->cpus / USUAL_SHARES;
    const struct surcharge idle = surcharge_of(b);

    for (unsigned i = 0; i < b->n_jobs; i++) {
        struct turn_job *j = b->order[i];
        struct turn_account *a = competes(j) ? account_of(b, j) : NULL;
        if (!a)
            continue;

        if (computes(j) && waiting > a->waits) {
            double cpu_s = j->shape.vcpus * passed_s * (a->shares == idle.shares ? idle.factor : 1);

            a->cpu_s += cpu_s;
            j->charged_cpu_s += cpu_s;
        }
        j->account_cpu_s = a->cpu_s;
        if (j->class == TURN_CLASS_USUAL && (a->cpu_s - j->charged_cpu_s) / a->shares > allowed)
            j->class = TURN_CLASS_OVER_SHARE;
    }
}
