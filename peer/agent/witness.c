/* The agent's answers with `hypervisor = "none"`. Such a host knows that it has no guests, which a
 * host whose hypervisor can't be reached doesn't. So nobody waits for it before starting a guest.
 */
#include "peer/agent/internal.h"

#include "peer/link/wire.h"

#define WHY "this host is only a witness, because its setting `hypervisor` is `none`"

bool agent_witness_serve(struct agent_job *j)
{
    enum agent_method m = j->q.method;
    struct vi_writer w;
    if (m == AGENT_FACTS || m == AGENT_UDP_BUFFERS || m == AGENT_POWER_ON)
        return false;
    if (m == AGENT_FENCE && !j->q.n_tenures) {
        agent_fence_tell(j, &(struct fence_facts){.why = WHY});
        return true;
    }
    if (m != AGENT_HOST && m != AGENT_LIST && m != AGENT_DISK_LIST) {
        agent_answer(j, VI_EUNSUPPORTED, WHY);
        return true;
    }
    agent_begin_answer(j, &w, 0, "");
    if (m == AGENT_HOST) {
        link_write_host(&w, &(struct hv_host){.kind = "none"});
    } else if (m == AGENT_LIST) {
        vi_write_uint(&w, 0);
    } else { /* no disks, and no room for any */
        vi_write_array(&w, 2);
        vi_write_uint(&w, 0);
        vi_write_uint(&w, 0);
    }
    agent_send_out(j, &w, -1);
    agent_end_job(j);
    return true;
}
