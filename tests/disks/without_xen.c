/* Preloaded, it lets Debian's oxenstored and xenstored run without a hypervisor. */
#include <sys/eventfd.h>

static char handle;
static int events; /* none ever comes */

void *xc_interface_open(void)
{
    return &handle;
}

void *xenevtchn_open(void)
{
    events = eventfd(0, 0);
    return &handle;
}

void *xengnttab_open(void)
{
    return &handle;
}

int xengnttab_set_max_grants(void)
{
    return 0;
}

int xenevtchn_notify(void)
{
    return 0;
}

int xenevtchn_bind_interdomain(void)
{
    return 2;
}

int xenevtchn_bind_virq(void)
{
    return 1;
}

int xenevtchn_fd(void)
{
    return events;
}
