/* How long a guest stands still that can't migrate live: for as long as all of its memory is
 * copied. Operators decide by this figure, so it rather is too high. */
#include "peer/daemon/host/internal.h"

#include <math.h>

#define SPEED_KEY      "standstill-speed"
#define UNKNOWN_KBS    (50.0 * 1024) /* until such a guest has left this host */
#define BESIDE_S       2.0           /* to suspend the guest, and to connect its devices again */
#define LIVE_BESIDE_MS 200.0         /* beside the scan of a guest that migrates live */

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

double host_standstill_of(const struct daemon *d, const struct hv_guest *g)
{
    if (g->scan_ms)
        return ceil((g->scan_ms + LIVE_BESIDE_MS) / 100) / 10;
    return g->pauses ? host_standstill_s(d, g->current_kb) : 0;
}

void host_standstill_measured(struct daemon *d, uint64_t kb, vi_time took)
{
    d->host->standstill_kbs = ceil((double)kb / fmax((double)took / VI_SEC, 1));
    daemon_keep_number(d, SPEED_KEY, (int64_t)d->host->standstill_kbs);
}
