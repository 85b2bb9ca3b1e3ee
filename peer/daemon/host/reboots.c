/* Keeps a rebooting guest's memory for it, from its shutdown until its new domain runs. Xen frees
 * the old domain's pages gradually, and `xl` tries only once to build the new one. */
#include "peer/daemon/host/internal.h"

#include <string.h>

/* A guest that isn't back by then stays down. Xen frees and scrubs several GiB a second. */
#define BACK_WITHIN VI_MIN
#define KB_A_SECOND (1024 * 1024)

/* `xl` may give the new domain another UUID. */
static bool is_of(const struct host_reboot *r, const struct hv_guest *g)
{
    bool has_its_name = r->name[0] && !g->incoming && !g->visits && !strcmp(r->name, g->name);

    return vi_id_equal(&r->guest, &g->uuid) || has_its_name;
}

bool host_reboots(const struct daemon *d, const struct hv_guest *g)
{
    for (unsigned i = 0; i < d->host->n_reboots; i++)
        if (is_of(&d->host->reboots[i], g))
            return true;
    return false;
}

void host_reboot_note(struct daemon *d, const struct hv_guest *g, enum hv_reason reason)
{
    struct host *h = d->host;
    bool crashed = reason == HV_CRASH || reason == HV_WATCHDOG;
    if (!g || (reason != HV_REBOOT && !(crashed && g->restarts_at_crash)) || host_reboots(d, g) ||
        h->n_reboots == HV_GUESTS_MAX)
        return;

    struct host_reboot *r = &h->reboots[h->n_reboots++];
    *r = (struct host_reboot){.guest = g->uuid,
                              .domid = g->domid,
                              .since = daemon_now(),
                              .extra_kb = g->extra_kb,
                              .kb = g->own_kb > g->target_kb ? g->own_kb : g->target_kb};
    if (!g->visits) /* Violin reboots a visitor, which so keeps its UUID */
        memcpy(r->name, g->name, sizeof r->name);
}

static const struct hv_guest *domain_of(const struct daemon *d, const struct host_reboot *r)
{
    const struct hv_guest *g = host_first(d);
    while (g && !is_of(r, g))
        g = host_next(d, g);
    return g;
}

void host_reboots_listed(struct daemon *d)
{
    struct host *h = d->host;
    for (unsigned i = h->n_reboots; i-- > 0;) {
        const struct host_reboot *r = &h->reboots[i];
        const struct hv_guest *g = domain_of(d, r);

        /* The new domain may be in no further list, if a forced stop is waiting for it. */
        bool is_back =
            g && g->state == HV_RUNNING && (g->domid != r->domid || h->guests.asked > r->since);
        if (is_back ||
            daemon_now() - r->since > BACK_WITHIN + (vi_time)(r->kb / KB_A_SECOND) * VI_SEC)
            h->reboots[i] = h->reboots[--h->n_reboots];
    }

    /* The shutdown may have been before this process began. */
    for (const struct hv_guest *g = host_first(d); g; g = host_next(d, g))
        if (g->state == HV_SHUTDOWN)
            host_reboot_note(d, g, g->reason);
}

uint64_t host_held_kb(const struct daemon *d)
{
    uint64_t kb = 0;
    for (unsigned i = 0; i < d->host->n_reboots; i++) {
        const struct host_reboot *r = &d->host->reboots[i];
        const struct hv_guest *g = domain_of(d, r);
        if (!g || g->current_kb < r->kb)
            kb += r->kb + r->extra_kb - (g ? g->current_kb : 0);
    }
    return kb;
}
