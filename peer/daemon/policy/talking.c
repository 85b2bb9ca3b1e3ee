/* In mode `auto`, tells the hypervisor while a busy guest exchanges messages, so that dom0 gets a
 * CPU for each of them at once (HV_SET_TALKING). Guests that only compute keep Xen's rate limit.
 *
 * A guest's counters also have what it sends over a plain bridge or within the host, which needs
 * dom0 just as much. */
#include "peer/daemon/policy/internal.h"

#include <string.h>

#define EVERY      (2 * VI_SEC)
#define BUSY       0.5  /* CPUs that it uses or waits for */
#define TALKS      2000 /* bytes a second, each way; a rank that waits for dom0 sends only 6,000 */
#define NS_PER_SEC 1e9

static bool talks(const struct talker *was, const struct talker *is, double seconds)
{
    bool is_same = was->domid == is->domid && is->cpu_ns >= was->cpu_ns && is->sent >= was->sent &&
                   is->received >= was->received;

    return is_same && (double)(is->cpu_ns - was->cpu_ns) >= BUSY * NS_PER_SEC * seconds &&
           (double)(is->sent - was->sent) >= TALKS * seconds &&
           (double)(is->received - was->received) >= TALKS * seconds;
}

static void on_told(void *arg, int err, const char *detail)
{
    struct daemon *d = arg;

    (void)detail; /* it is told again */
    if (!err)
        d->orders->talks_until = daemon_now() + HV_TALKING_LASTS;
}

/* Guests keep their places in the list. One that has got another is judged a round later. */
void policy_talking_turn(struct daemon *d)
{
    struct operator_orders *o = d->orders;
    struct hypervisor *h = host_hypervisor(d);
    const struct hv_guest *talker = NULL;
    vi_time passed = host_guests(d)->at - o->talkers_at;
    struct talker *was = o->talkers;
    if (passed < EVERY || !host_hypervisor_there(d))
        return;

    o->talkers_at = host_guests(d)->at;
    for (const struct hv_guest *g = host_first(d); g; g = host_next(d, g), was++) {
        const struct talker is = {g->domid, g->cpu_time_ns + g->steal_ns, g->io_bytes[IO_SENT],
                                  g->io_bytes[IO_RECEIVED]};
        if (g->state == HV_RUNNING && !g->parked && talks(was, &is, (double)passed / VI_SEC))
            talker = g;
        *was = is;
    }

    if (talker && !strcmp(d->cfg.mode, "auto") && !host_paused(d))
        (void)h->ops->change(h, talker->domid, &talker->uuid, HV_SET_TALKING, 0, on_told, d);
}
