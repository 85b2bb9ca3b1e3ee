/* The agent's answers with `hypervisor = "none"`. Such a host knows that it has no guests, which a
 * host whose hypervisor can't be reached doesn't. So nobody waits for it before starting a guest.
 * With a pool, it can keep restore points. */
#include "peer/root/agent/internal.h"

#include "peer/common/link/wire.h"

#define WHY "this host is only a witness, because its setting `hypervisor` is `none`"

static bool is_about_points(const struct agent_request *q)
{
    return q->method == AGENT_DISK_LIST || q->method == AGENT_DISK_POINTS ||
           q->method == AGENT_DISK_POINT || q->method == AGENT_DISK_POINTS_OF ||
           q->method == AGENT_DISK_NOTE_WRITE || q->method == AGENT_DISK_NOTE_READ ||
           (q->method == AGENT_DISK_ROUND && q->point.verb == POINT_RECEIVE) ||
           (q->method == AGENT_DISK_BACKUP && !vi_id_is_zero(&q->set.point));
}

bool agent_witness_serve(struct agent_job *j)
{
    enum agent_method m = j->q.method;
    if (m == AGENT_FACTS || m == AGENT_UDP_BUFFERS || m == AGENT_TCP_BUFFERS || m == AGENT_POWER_ON)
        return false;
    if (j->a->disks && is_about_points(&j->q))
        return false;

    if (m == AGENT_FENCE && !j->q.n_tenures)
        agent_result(j, &link_fence_facts, &(struct fence_facts){.why = WHY}, -1);
    else if (m == AGENT_HOST)
        agent_result(j, &link_host, &(struct hv_host){.kind = "none"}, -1);
    else if (m == AGENT_LIST)
        agent_result(j, &link_listed, &(struct link_listed){0}, -1);
    else if (m == AGENT_SAVED_LIST)
        agent_saved(j);
    else if (m == AGENT_DISK_LIST) /* no disks, and no room for any */
        agent_result(j, &link_disks_listed, &(struct link_disks_listed){0}, -1);
    else
        agent_answer(j, VI_EUNSUPPORTED, WHY);
    return true;
}
