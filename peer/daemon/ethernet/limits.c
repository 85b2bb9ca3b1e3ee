/* Says when frames of guests are dropped because they exceed a limit. Guests only notice that
 * something is missing, so the operator must learn which setting it is. */
#include "peer/daemon/ethernet/internal.h"

#include <string.h>

#include "peer/base/array.h"

#define LOOK_EVERY (10 * VI_SEC)
#define FEW        50 /* dropped frames in that time that nobody needs to know of */

static const struct {
    enum forward_why why;
    const char *what, *setting;
} limits[] = {
    {FORWARD_GUEST_RATE, "broadcast or multicast frames of a guest", "overlay-guest-rate"},
    {FORWARD_RATE, "broadcast or multicast frames", "overlay-broadcast-rate"},
    {FORWARD_UNKNOWN, "frames to unknown MAC addresses", "overlay-unknown-rate"},
};
#define LIMITS ARRAY_SIZE(limits)

_Static_assert(LIMITS == ETHERNET_LIMITS, "there is a counter for each limit");

static long value_of(const struct daemon *d, unsigned i)
{
    return (long)(i == 0   ? d->cfg.overlay_guest_rate
                  : i == 1 ? d->cfg.overlay_broadcast_rate
                           : d->cfg.overlay_unknown_rate);
}

/* Each look compares with the one before. A new environment, or one that was opened again, begins
 * with what it has now. */
void ethernet_limits_turn(struct daemon *d, vi_time now)
{
    struct ethernet *s = d->ethernet;
    const struct env *worst = NULL;
    uint64_t most = FEW;
    unsigned which = 0;
    if (now < s->next_limits)
        return;
    s->next_limits = now + LOOK_EVERY;
    for (unsigned i = 0; i < envs_places(d); i++) {
        const struct env *e = envs_at(d, i);
        struct datapath_env_counters c;
        if (!e || !datapath_env_counters(d->datapath, &e->def.id, &c)) {
            memset(&s->dropped[i], 0, sizeof s->dropped[i]);
            continue;
        }
        for (unsigned k = 0; k < LIMITS; k++) {
            uint64_t n = c.dropped[limits[k].why], before = s->dropped[i].frames[k];
            if (vi_id_equal(&s->dropped[i].env, &e->def.id) && n >= before && n - before > most) {
                most = n - before;
                worst = e;
                which = k;
            }
            s->dropped[i].frames[k] = n;
        }
        s->dropped[i].env = e->def.id;
    }
    if (!worst)
        daemon_warn(d, WARN_LIMIT, NULL);
    else
        daemon_warn(d, WARN_LIMIT,
                    "%s: %s are dropped, because there are more than `%s` allows on this host: %ld "
                    "per second. Raise it in the configuration if they are wanted",
                    worst->def.name, limits[which].what, limits[which].setting, value_of(d, which));
}
