/* Tells which hosts are only witnesses. See witness.h. */
#include "peer/daemon/host/witness.h"

#include <string.h>

#include "gossip/gossip.h"

bool host_witness_only(const struct daemon *d)
{
    return !strcmp(d->cfg.hypervisor, "none");
}

bool host_member_witness_only(const struct daemon *d, const struct vi_id *member)
{
    struct gossip_summary s;
    if (vi_id_equal(member, &d->me.id))
        return host_witness_only(d);
    return gossip_summary_get(d->gossip, daemon_now(), member, &s) &&
           s.len == strlen(HOST_WITNESS_SUMMARY) && !memcmp(s.bytes, HOST_WITNESS_SUMMARY, s.len);
}
