/* Applies the matcher's filter (policy/place/) to a job: what its wish or its hosts' reports say of
 * its nodes decides how many of them each host may get. */
#include "policy/turns/internal.h"

#include <limits.h>

#include "peer/base/amount.h"

/* Returns what the nodes that are to be made or started ask of hosts. NULL: the wish doesn't say.
 */
static const struct place_request *needs_of_wish(const struct turn_job *j)
{
    const struct place_request *needs = &j->wish.request.needs;
    unsigned guests = 0;
    if (j->shape.running || !turn_job_is_wished(j))
        return NULL;

    for (unsigned k = 0; k < needs->n_groups; k++)
        guests += needs->group[k].guests;
    return guests && guests == j->shape.nodes ? needs : NULL;
}

bool turn_has_unequal_nodes(const struct turn_job *j)
{
    return j->wish.request.needs.n_groups > 1 && needs_of_wish(j);
}

/* Returns the sum of the `nodes` largest sizes: of vCPUs, or else of memory. */
static uint64_t sum_of_largest(const struct place_request *needs, unsigned nodes, bool of_vcpus)
{
    unsigned taken = 0;
    uint64_t sum = 0;

    while (nodes > 0) {
        unsigned largest = needs->n_groups;
        uint64_t size = 0;

        for (unsigned k = 0; k < needs->n_groups; k++) {
            uint64_t its = of_vcpus ? needs->group[k].vcpus : needs->group[k].kb;

            if (!(taken >> k & 1) && its >= size) {
                largest = k;
                size = its;
            }
        }
        if (largest == needs->n_groups)
            break;

        unsigned n = (unsigned)vi_lesser(nodes, needs->group[largest].guests);
        taken |= 1U << largest;
        sum += n * size;
        nodes -= n;
    }
    return sum;
}

int turn_cpus_of(const struct turn_job *j, unsigned nodes)
{
    return (int)(turn_has_unequal_nodes(j) ? sum_of_largest(&j->wish.request.needs, nodes, true)
                                           : (uint64_t)nodes * j->shape.node_vcpus);
}

int64_t turn_kb_of(const struct turn_job *j, unsigned nodes)
{
    return (int64_t)(turn_has_unequal_nodes(j)
                         ? sum_of_largest(&j->wish.request.needs, nodes, false)
                         : nodes * j->shape.node_kb);
}

struct place_allocation turn_allocation_on(const struct turn_host *h, int cpus, int64_t kb)
{
    return (struct place_allocation){&h->summary, cpus > 0 ? (unsigned)cpus : 0,
                                     kb > 0 ? (uint64_t)kb : 0, TURN_NODES,
                                     .present = h->own - h->running};
}

/* Returns the filter's reason against further nodes of a running job on a host. Any of its nodes
 * may be the one that goes there, so the host must suit them all. */
static enum place_reason reason_of_reports(const struct turn_job *j, const struct turn_host *h)
{
    enum place_reason reason = PLACE_FITS;

    for (const struct turn_spot *x = j->spot; !reason && x < j->spot + j->n_spots; x++)
        if (x->is.running && x->host != h)
            reason = place_request_filter(&x->is.needs, &h->summary);
    return reason;
}

static unsigned permitted_of_running(const struct turn_job *j, const struct turn_host *h)
{
    const struct turn_spot *x;
    uint64_t disk_kb = 0;

    if (reason_of_reports(j, h) || (j->shuns_left && turn_place_nodes_on(&j->left, &h->id)))
        return h->own;

    EACH_SPOT (j, x)
        for (unsigned k = 0; k < x->is.needs.n_groups; k++)
            disk_kb = vi_greater(disk_kb, x->is.needs.group[k].disk_kb);
    if (!disk_kb || !h->summary.load.disk_known)
        return TURN_NODES;
    return (unsigned)vi_lesser(h->own + h->summary.load.disk_free_kb / disk_kb, TURN_NODES);
}

/* The wish describes only the nodes that are to come beside those that run. */
static unsigned permitted_of_growing(const struct turn_job *j, const struct turn_host *h,
                                     const struct place_allocation *ample)
{
    const struct turn_request *r = &j->wish.request;
    unsigned further = r->needs.n_groups ? place_slots(&r->needs, ample) : r->nodes;

    return j->shape.is_pinned || further < r->nodes ? h->running + further
                                                    : permitted_of_running(j, h);
}

void turn_match_hosts(struct turn_book *b, const struct turn_job *j)
{
    const struct place_request *needs = needs_of_wish(j);
    bool are_stopped = turn_job_starts_nodes(j) && !j->saving.is_ordered && !j->shape.saved;
    const struct turn_spot *x;
    struct turn_host *h;

    EACH_BOOKED_HOST(b, h)
    {
        h->own = are_stopped ? turn_place_nodes_on(&j->wish.request.at, &h->id) : 0;
        h->running = 0;
    }
    EACH_SPOT (j, x) {
        x->host->own += x->is.running;
        x->host->running = x->is.running;
    }

    EACH_BOOKED_HOST(b, h)
    {
        const struct place_allocation ample = turn_allocation_on(h, INT_MAX, TURN_AMPLE_KB);

        if (needs)
            h->permitted = place_slots(needs, &ample);
        else if (j->shape.running && j->shape.nodes > j->shape.running)
            h->permitted = permitted_of_growing(j, h, &ample);
        else
            h->permitted = j->shape.running ? permitted_of_running(j, h) : TURN_NODES;
    }
}

enum place_reason turn_reason_against(const struct turn_job *j, const struct turn_host *h)
{
    const struct place_request *needs = needs_of_wish(j);

    if (needs)
        return place_request_filter(needs, &h->summary);
    return j->shape.running ? reason_of_reports(j, h) : PLACE_FITS;
}
