/* See policy_talk.h. The figures of the virtual Ethernet are those of `make bench-overlay`. */
#include "tests/sim/balance/policy_talk.h"

#include <math.h>

#define BRIDGE_ROUND_TRIP_S  20e-6
#define OVERLAY_ROUND_TRIP_S 250e-6
#define OVERLAY_KBPS         (3.5e9 / 8 / 1024)

unsigned pw_next_in_ring(const struct pw_world *w, unsigned guest)
{
    const struct pw_guest *g = &w->guest[guest];

    return w->env[g->env].first + (g->index + 1) % w->s->env[g->env].guests;
}

double pw_exchange_kbps(const struct pw_world *w, unsigned env)
{
    double demand = pw_guest_demand(w, w->env[env].first);

    if (demand <= 0 || w->s->env[env].guests < 2)
        return 0;
    return w->s->env[env].exchange_kb * w->env[env].rate / demand;
}

/* How many links of the ring leave or enter that host. */
static unsigned crossings(const unsigned *host, unsigned guests, unsigned of)
{
    unsigned n = 0;

    for (unsigned k = 0; k < guests; k++)
        n += (host[k] == of) != (host[(k + 1) % guests] == of);
    return n;
}

double pw_waiting_s(const struct pw_world *w, unsigned env, const unsigned *host)
{
    const struct pw_env *e = &w->s->env[env];
    double round_trip_s = BRIDGE_ROUND_TRIP_S, on_wan_s = 0, on_uplink_s = 0;

    if (e->round_trips + e->exchange_kb <= 0)
        return 0;
    for (unsigned k = 0; k < e->guests; k++) {
        unsigned a = host[k], b = host[(k + 1) % e->guests];

        if (a == b)
            continue;
        round_trip_s = fmax(round_trip_s, OVERLAY_ROUND_TRIP_S);
        on_uplink_s = fmax(on_uplink_s, crossings(host, e->guests, a) * e->exchange_kb /
                                            fmin(w->s->link_kbps, OVERLAY_KBPS));
        if (w->host[a].domain != w->host[b].domain) {
            round_trip_s = fmax(round_trip_s, w->s->wan_round_trip_s);
            on_wan_s += e->exchange_kb / pw_link_kbps(w, a, b);
        }
    }
    return e->round_trips * round_trip_s + fmax(on_uplink_s, on_wan_s);
}
