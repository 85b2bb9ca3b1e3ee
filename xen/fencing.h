/* The few things that the agent's fence needs of a hypervisor. Unlike the operations of
 * hypervisor.h, they are done when they return, and never wait for another process. */
#ifndef XEN_FENCING_H
#define XEN_FENCING_H

#include "xen/hypervisor.h"

#define FENCING_DOMAINS_MAX 4096
#define FENCING_FAR         1000000000u /* seconds: a watchdog that is taken, and never fires */

struct fencing_domain {
    uint32_t domid;
    struct vi_id uuid;
    bool stopped; /* it is paused, or has ended */
};

struct fencing {
    struct vi_id boot_id; /* as in struct hv_host */
    /* Lists all domains but dom0. Returns their number or a vi_err. */
    int (*domains)(struct fencing *f, struct fencing_domain out[FENCING_DOMAINS_MAX]);
    /* Pauses a domain, or takes one pause back: Xen counts them. Returns 0, also if the domain is
     * gone, or a vi_err. */
    int (*pause)(struct fencing *f, const struct fencing_domain *d, bool pause);
    /* Sets the watchdog timer `id`, which resets the host after so many seconds. With id 0 it takes
     * a free timer, and with 0 seconds it gives the timer back. Returns the timer's id. VI_EFULL:
     * none is free. VI_EINVAL: that timer isn't taken, or both numbers are 0. */
    int (*watchdog)(struct fencing *f, unsigned id, unsigned seconds);
};

/* Xen's, which any one thread at a time may use. NULL: Xen doesn't answer. Closing leaves the
 * watchdog as it is. */
struct fencing *fencing_xen_open(void);
void fencing_xen_close(struct fencing *f);

/* That of a simulated hypervisor. It belongs to h, and only h's event loop may use it. */
struct fencing *fencing_simulated(struct hypervisor *h);
#endif
