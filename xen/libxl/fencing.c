/* fencing.h for Xen. It makes plain hypercalls, because libxl may wait for xenstore, for a device
 * model or for its own lock. */
#include "xen/fencing.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

/* Xen's headers want GNU C. */
#undef __STRICT_ANSI__
#include <xenctrl.h>

#include "xen/libxl/internal.h"

#define AT_ONCE 32

struct xen_fencing {
    struct fencing f; /* first */
    xc_interface *xc;
};

static xc_interface *xc_of(struct fencing *f)
{
    return ((struct xen_fencing *)f)->xc;
}

/* A domain that is only suspended can be resumed at any time, so it needs a pause as well. */
static bool is_stopped(uint32_t flags)
{
    unsigned reason = flags >> XEN_DOMINF_shutdownshift & XEN_DOMINF_shutdownmask;
    return flags & XEN_DOMINF_paused || (flags & XEN_DOMINF_shutdown && reason != SHUTDOWN_suspend);
}

static int list_domains(struct fencing *f, struct fencing_domain out[FENCING_DOMAINS_MAX])
{
    xc_domaininfo_t info[AT_ONCE];
    int n = 0;
    for (uint32_t first = 1;; first = info[AT_ONCE - 1].domain + 1u) {
        int got = xc_domain_getinfolist(xc_of(f), first, AT_ONCE, info);
        if (got < 0 || n + got > FENCING_DOMAINS_MAX)
            return VI_EIO;
        for (int i = 0; i < got; i++) {
            if (info[i].flags & XEN_DOMINF_dying)
                continue;
            out[n].domid = info[i].domain;
            out[n].stopped = is_stopped(info[i].flags);
            memcpy(out[n++].uuid.b, info[i].handle, sizeof info[i].handle);
        }
        if (got < AT_ONCE)
            return n;
    }
}

static int set_paused(struct fencing *f, const struct fencing_domain *d, bool pause)
{
    int rc = pause ? xc_domain_pause(xc_of(f), d->domid) : xc_domain_unpause(xc_of(f), d->domid);
    /* EINVAL: somebody else has just unpaused it */
    return !rc || errno == ESRCH || (!pause && errno == EINVAL) ? 0 : VI_EIO;
}

static int set_watchdog(struct fencing *f, unsigned id, unsigned seconds)
{
    if (!id && !seconds)
        return VI_EINVAL; /* Xen would reset the host at once */
    int rc = xc_watchdog(xc_of(f), id, seconds);
    if (rc < 0)
        return errno == ENOSPC ? VI_EFULL : errno == EINVAL ? VI_EINVAL : VI_EIO;
    return id ? (int)id : rc;
}

/* Writing to the log can block, and the fence's thread must not. */
static void log_nothing(xentoollog_logger *logger, xentoollog_level level, int number,
                        const char *context, const char *format, va_list args)
{
    (void)logger, (void)level, (void)number, (void)context, (void)format, (void)args;
}

static xentoollog_logger silent = {.vmessage = log_nothing};

struct fencing *fencing_xen_open(void)
{
    struct xen_fencing *x = calloc(1, sizeof *x);
    if (!x || !(x->xc = xc_interface_open(&silent, &silent, 0))) {
        free(x);
        return NULL;
    }
    x->f = (struct fencing){.domains = list_domains, .pause = set_paused, .watchdog = set_watchdog};
    backend_boot_id(&x->f.boot_id);
    return &x->f;
}

void fencing_xen_close(struct fencing *f)
{
    xc_interface_close(xc_of(f));
    free(f);
}
