/* A guest's expected downtime, where that grows with its memory: all of it is copied meanwhile, or
 * scanned. Operators decide by this figure, so it rather is too high. */
#include "peer/daemon/host/internal.h"

#include <math.h>

#define SPEED_KEY   "standstill-speed"
#define UNKNOWN_KBS (50.0 * 1024)   /* until such a guest has left this host */
#define BESIDE_S    2.0             /* to suspend the guest, and to connect its devices again */
#define LIVE_REST   (200 * VI_MSEC) /* until a guest has migrated live */
#define REST_HOLDS  (24 * 60 * VI_MIN)

static double at_most(double speed, double limit)
{
    return limit > 0 && limit < speed ? limit : speed;
}

void host_standstill_open(struct daemon *d)
{
    d->host->standstill_kbs = (double)store_number(d->store, SPEED_KEY, 0);
}

double host_standstill_s(const struct daemon *d, uint64_t kb)
{
    double speed = d->host->standstill_kbs > 0 ? d->host->standstill_kbs : UNKNOWN_KBS;

    speed = at_most(speed, (double)d->cfg.migration_bandwidth * 1024);
    speed = at_most(speed, d->cfg.uplink_speed ? (double)d->cfg.uplink_speed * 1024
                                               : (double)d->host->machine.io.uplink_bytes_s / 1024);
    return ceil(BESIDE_S + (double)kb / speed);
}

vi_time host_standstill_rest(const struct daemon *d, const struct hv_guest *g)
{
    vi_time own = d->host->hooks->rest_of(d, &g->uuid);

    if (own)
        return own;
    return daemon_now() < d->host->live_rest_until ? d->host->live_rest : LIVE_REST;
}

/* The least counts: one slow migration must not keep other guests here. */
void host_standstill_rest_measured(struct daemon *d, vi_time rest)
{
    if (daemon_now() < d->host->live_rest_until && rest > d->host->live_rest)
        return;
    d->host->live_rest = rest;
    d->host->live_rest_until = daemon_now() + REST_HOLDS;
}

double host_standstill_of(const struct daemon *d, const struct hv_guest *g)
{
    if (g->scan_ms)
        return ceil((g->scan_ms + (double)host_standstill_rest(d, g) / VI_MSEC) / 100) / 10;
    return g->pauses ? host_standstill_s(d, g->current_kb) : 0;
}

void host_standstill_measured(struct daemon *d, uint64_t kb, vi_time took)
{
    d->host->standstill_kbs = ceil((double)kb / fmax((double)took / VI_SEC, 1));
    daemon_keep_number(d, SPEED_KEY, (int64_t)d->host->standstill_kbs);
}
