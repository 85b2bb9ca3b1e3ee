/* Connects the lookups of host names with the event loop, which a finished one wakes. */
#include "peer/daemon/net/internal.h"

#include <stdio.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "peer/base/fail.h"

static void on_found(uv_poll_t *p, int status, int events)
{
    struct daemon *d = p->data;
    uint64_t n;
    (void)status, (void)events;
    if (read(d->net->wake, &n, sizeof n) < 0)
        return;
    d->net->next_seeds = d->net->next_address = 0;
}

int net_names_open(struct daemon *d, char *why, size_t cap)
{
    d->net->wake = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    d->net->names = d->net->wake < 0 ? NULL : names_new(netaddr_lookup, d->net->wake);
    if (!d->net->names || uv_poll_init(&d->loop, &d->net->woken, d->net->wake) < 0)
        return vi_fail(VI_ENOMEM, why, cap, "out of memory");
    d->net->woken.data = d;
    uv_poll_start(&d->net->woken, UV_READABLE, on_found);
    return 0;
}

void net_names_close(struct daemon *d)
{
    if (!d->net->names)
        return;
    if (d->net->woken.data)
        uv_close((uv_handle_t *)&d->net->woken, NULL);
    names_free(d->net->names);
    close(d->net->wake);
    d->net->names = NULL;
}

unsigned net_addresses(struct daemon *d, const char *text, struct mesh_addr out[NAMES_ADDRESSES],
                       const char **why)
{
    unsigned all = names_find(d->net->names, daemon_now(), text, out, why), n = 0;
    for (unsigned i = 0; i < all; i++)
        if (out[i].family == 4 || d->net->v6)
            out[n++] = out[i];
    if (all && !n) {
        snprintf(d->net->no_v6, sizeof d->net->no_v6,
                 "address `%.63s`: it is IPv6, and this host listens at IPv4 only", text);
        *why = d->net->no_v6;
    }
    return n;
}
