/* A guest's downtime doesn't end with its unpause: its drivers must first connect to their new
 * backends. `unpause` waits for that, so that the reported downtime covers it, and the rest of the
 * handover doesn't compete with it. A guest may never connect, so the wait is bounded. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* Xen's headers want GNU C, and would otherwise not compile. */
#undef __STRICT_ANSI__
#include <xenctrl.h>

#include "xen/libxl/early.h"

#define QUIET_FOR (3 * VI_SEC)
#define LOOK_MS   10
#define WAIT_MOST (5 * VI_SEC)
#define CONNECTED "4" /* XenbusStateConnected */

void backend_downtime_begins(struct backend *lx)
{
    lx->quiet_until = vi_clock_boottime() + QUIET_FOR;
}

/* Without drivers for Xen, it has asked for no event interrupts. */
static bool uses_only_emulation(struct backend *lx, const struct backend_dom *dom)
{
    uint64_t callback = 0;

    return dom->st.type == HV_HVM && lx->xc &&
           !xc_hvm_param_get(lx->xc, dom->domid, HVM_PARAM_CALLBACK_IRQ, &callback) && !callback;
}

/* A guest resumes its devices together, but may have some that it doesn't use. */
static bool has_connected(struct backend *lx, const struct backend_dom *dom)
{
    char path[64];
    unsigned n = 0;

    snprintf(path, sizeof path, "/local/domain/0/backend/%s/%u", dom->st.n_vifs ? "vif" : "vbd",
             dom->domid);
    char **devices = xs_directory(lx->xs, XBT_NULL, path, &n);
    bool any = !devices || !n;

    for (unsigned i = 0; !any && i < n; i++) {
        char *state = backend_xs_read(lx, "%s/%s/state", path, devices[i]);
        any = state && !strcmp(state, CONNECTED);
        free(state);
    }
    free(devices);
    return any;
}

static void end_wait(struct backend_op *op)
{
    op->lx->quiet_until = 0;
    op->unpaused(op);
}

static void look(struct backend_op *op)
{
    const struct backend_dom *dom = backend_find(op->lx, op->domid);

    if (!dom || dom->state == HV_SHUTDOWN || vi_clock_boottime() - op->unpaused_at > WAIT_MOST)
        end_wait(op);
    else /* a backend connects a moment before the guest has announced its address */
        backend_queue_after(op, LOOK_MS, has_connected(op->lx, dom) ? end_wait : look);
}

void backend_reconnected_then(struct backend_op *op, backend_step *then)
{
    const struct backend_dom *dom = backend_find(op->lx, op->domid);

    op->exclusive = false;
    op->unpaused = then;
    op->unpaused_at = vi_clock_boottime();
    if (!dom || uses_only_emulation(op->lx, dom))
        end_wait(op);
    else
        backend_queue_after(op, LOOK_MS, look);
}
