/* Room on this host that is promised to guests which aren't here yet: arriving by a handover,
 * leased to an environment that moves here, or about to be made. Whoever has to know what is free
 * asks here, so that nobody forgets one of the three. */
#include "peer/daemon/host/internal.h"

#include "peer/base/fail.h"

unsigned host_promised(const struct daemon *d, unsigned by, uint64_t *kb, double *pct)
{
    unsigned guests = 0;
    *kb = by & HOST_BY_HANDOVER ? host_starts_kb(d) : 0;
    *pct = 0;
    for (unsigned i = 0; i < HOST_PROMISERS; i++) {
        uint64_t its_kb = 0;
        double its_pct = 0;
        if (!(by & 1U << i))
            continue;
        guests += d->host->hooks->promised[i](d, &its_kb, &its_pct);
        *kb += its_kb;
        *pct += its_pct;
    }
    return guests;
}

uint64_t host_arrived_kb(const struct daemon *d)
{
    uint64_t kb = 0;
    for (const struct hv_guest *g = host_first(d); g; g = host_next(d, g))
        kb += handover_brings(d->handovers, &g->uuid) ? g->current_kb : 0;
    return kb;
}

void host_snapshot_taken(struct daemon *d, uint64_t promised_kb)
{
    d->host->promised_kb = promised_kb;
    if (host_figures_of(d) > d->host->outdated_at)
        d->host->outdated_at = 0;
}

void host_outdate_snapshot(struct daemon *d)
{
    d->host->outdated_at = daemon_now();
}

bool host_snapshot_is_outdated(const struct daemon *d)
{
    return d->host->outdated_at || !host_guests_are_current(d);
}

uint64_t host_promised_since(const struct daemon *d, uint64_t kb)
{
    return kb > d->host->promised_kb ? kb - d->host->promised_kb : 0;
}

unsigned host_arrivals(const struct daemon *d)
{
    uint64_t kb;
    double pct;
    return host_promised(d, HOST_BY_HANDOVER, &kb, &pct);
}

unsigned host_failovers(const struct daemon *d, struct policy_failover out[POLICY_GUESTS])
{
    return d->host->hooks->failovers(d, out);
}

struct vi_id host_only_receiver(const struct daemon *d, const struct vi_id *env,
                                const struct vi_id *guest, const char *name)
{
    return d->host->hooks->only_receiver(d, env, guest, name);
}

const char *host_next_replicated(const struct daemon *d, unsigned *pos)
{
    return d->host->hooks->next_replicated(d, pos);
}

uint64_t host_disk_room_promised(const struct daemon *d, const struct vi_id *but)
{
    return d->host->hooks->disk_room_promised(d, but);
}

bool host_member_sleeps(const struct daemon *d, const struct vi_id *member)
{
    return d->host->hooks->sleeps(d, member);
}

bool host_wakes_member(void *daemon, const struct policy_needs *needs)
{
    const struct daemon *d = daemon;

    return d->host->hooks->wakes_host(d, needs);
}

const struct hv_description *host_next_restored(const struct daemon *d, unsigned *pos)
{
    return d->host->hooks->next_restored(d, pos);
}

bool host_carries_backups(const struct daemon *d)
{
    return d->host->hooks->carries_backups(d);
}

bool host_is_moving(const struct daemon *d, const struct vi_id *guest)
{
    return host_has_job(d, guest, JOBS_MOVING);
}

static int can_take(struct daemon *d, unsigned by, struct policy_needs needs, uint64_t held_kb,
                    double held_pct, char *why, size_t cap)
{
    uint64_t promised_kb;
    double promised_pct;
    if (!host_hypervisor_there(d) || !host_recovered(d))
        return vi_fail(VI_EAGAIN, why, cap, "this host's hypervisor can't be reached");

    (void)host_promised(d, by, &promised_kb, &promised_pct);
    return policy_can_take(d->policy, &needs, promised_kb + held_kb, promised_pct + held_pct, 0,
                           why, cap);
}

int host_can_take(struct daemon *d, unsigned by, uint64_t kb, double pct, uint64_t held_kb,
                  double held_pct, char *why, size_t cap)
{
    return can_take(d, by, (struct policy_needs){.kb = kb, .pct = pct}, held_kb, held_pct, why,
                    cap);
}

int host_has_memory(struct daemon *d, unsigned by, uint64_t kb, uint64_t held_kb, char *why,
                    size_t cap)
{
    return can_take(d, by, (struct policy_needs){.kb = kb, .crowds = true}, held_kb, 0, why, cap);
}
