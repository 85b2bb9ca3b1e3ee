/* For a command that has asked the hypervisor about a domain from the last list. */
#ifndef PEER_HOST_GONE_H
#define PEER_HOST_GONE_H

#include "peer/base/err.h"

/* If the domain has ended since, the guest may have rebooted or stopped. The command's next try
 * goes by a new list. */
static inline int host_retry_if_gone(int err)
{
    return err == VI_ENOTFOUND ? VI_EAGAIN : err;
}

#endif
