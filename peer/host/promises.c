/* Room on this host that is promised to guests which aren't here yet: arriving by a handover,
 * leased to an environment that moves here, or about to be made. Whoever has to know what is free
 * asks here, so that nobody forgets one of the three. */
#include "peer/host/internal.h"

unsigned host_promised(const struct daemon *d, unsigned by, uint64_t *kb, double *pct)
{
    unsigned guests = 0;
    *kb = 0;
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

void host_snapshot_taken(struct daemon *d, uint64_t promised_kb)
{
    d->host->promised_kb = promised_kb;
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

uint64_t host_disk_room_promised(const struct daemon *d, const struct vi_id *but)
{
    return d->host->hooks->disk_room_promised(d, but);
}

bool host_member_sleeps(const struct daemon *d, const struct vi_id *member)
{
    return d->host->hooks->sleeps(d, member);
}

bool host_in_backup(const struct daemon *d, const struct vi_id *guest)
{
    return d->host->hooks->in_backup(d, guest);
}

bool host_is_moving(const struct daemon *d, const struct vi_id *guest)
{
    return d->host->hooks->is_moving(d, guest);
}
