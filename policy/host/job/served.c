/* See served.h. */
#include "policy/host/job/served.h"

#include <math.h>

/* Speeds that differ by less than this factor count as equal, since a clock rate is a rough guide.
 */
#define ALIKE 1.15

double served_part(double capacity_pct, double demand_pct)
{
    return demand_pct > capacity_pct ? fmax(capacity_pct, 0) / demand_pct : 1;
}

double served_leftover(double capacity_pct, double demand_pct, double yielding_pct, double part)
{
    double left_pct = capacity_pct - (demand_pct - yielding_pct);

    return served_part(fmax(left_pct, part * capacity_pct), yielding_pct);
}

double served_speed(uint32_t speed, uint32_t than)
{
    double ratio = speed && than ? (double)speed / than : 1;

    return ratio > ALIKE || ratio < 1 / ALIKE ? ratio : 1;
}

double served_limit_pct(double capacity_pct)
{
    return fmax(100 * ceil(capacity_pct / 100), capacity_pct / SERVED_ENOUGH);
}

bool served_fits(double capacity_pct, double demand_pct, double needs_pct)
{
    bool is_idle = capacity_pct > 0 && demand_pct <= (1 - SERVED_ENOUGH) * capacity_pct;

    return is_idle || demand_pct + needs_pct <= served_limit_pct(capacity_pct);
}
