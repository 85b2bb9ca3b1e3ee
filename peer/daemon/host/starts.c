/* Lets a guest that starts or arrives wait until other guests have given up the memory that was
 * promised to it. */
#include "peer/daemon/host/internal.h"

#include <stdlib.h>

#define WAIT_MOST (2 * VI_MIN) /* then it is tried with what is free */
#define TABLES    100 /* a new domain's page tables take about one in so many parts of its memory */

struct waiting_start {
    STAILQ_ENTRY(waiting_start) link;
    struct hv_description description;
    bool saved, promised;
    vi_time since;
    hv_restore_done *done;
    void *arg;
};

uint64_t host_starts_kb(const struct daemon *d)
{
    const struct waiting_start *w;
    uint64_t kb = 0;
    STAILQ_FOREACH (w, &d->host->starts, link)
        kb += w->promised ? 0 : w->description.target_kb;
    return kb;
}

bool host_start_waits(const struct daemon *d, const struct vi_id *guest)
{
    const struct waiting_start *w;

    STAILQ_FOREACH (w, &d->host->starts, link)
        if (vi_id_equal(&w->description.uuid, guest))
            return true;
    return false;
}

static bool comes(const struct daemon *d, uint64_t more_kb)
{
    uint64_t kb;
    double pct;
    if (!policy_reclaimable_kb(d->policy))
        return false;

    (void)host_promised(d, HOST_BY_ANY, &kb, &pct);
    kb += more_kb;
    kb += kb / TABLES + host_held_kb(d);
    return kb && host_machine(d)->free_kb + host_arrived_kb(d) <
                     kb + (uint64_t)d->cfg.memory_reserve * 1024 / 2;
}

bool host_memory_comes(const struct daemon *d)
{
    return comes(d, 0);
}

static int build(struct hypervisor *h, const struct hv_description *desc, bool saved,
                 hv_restore_done *done, void *arg)
{
    return (saved ? h->ops->restore_saved : h->ops->create)(h, desc, done, arg);
}

int host_create(struct daemon *d, const struct hv_description *desc, bool saved, bool promised,
                hv_restore_done *done, void *arg)
{
    if (!comes(d, promised ? 0 : desc->target_kb))
        return build(d->host->hv, desc, saved, done, arg);

    struct waiting_start *w = malloc(sizeof *w);
    if (!w)
        return VI_ENOMEM;
    *w = (struct waiting_start){.description = *desc,
                                .saved = saved,
                                .promised = promised,
                                .since = daemon_now(),
                                .done = done,
                                .arg = arg};
    STAILQ_INSERT_TAIL(&d->host->starts, w, link);
    return 0;
}

static void end_first(struct host *h, int err)
{
    struct waiting_start *w = STAILQ_FIRST(&h->starts);
    STAILQ_REMOVE_HEAD(&h->starts, link);
    if (err || (err = build(h->hv, &w->description, w->saved, w->done, w->arg)))
        w->done(w->arg, err, "this host's hypervisor can't be reached", 0, 0);
    free(w);
}

void host_starts_turn(struct daemon *d, vi_time now)
{
    const struct waiting_start *w;
    while ((w = STAILQ_FIRST(&d->host->starts)) &&
           (now - w->since > WAIT_MOST || !host_memory_comes(d)))
        end_first(d->host, 0);
}

void host_starts_close(struct host *h)
{
    while (!STAILQ_EMPTY(&h->starts))
        end_first(h, VI_ECANCELED);
}
