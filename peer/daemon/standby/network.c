/* Brings mirrors back to the network of `advertise`. A mirror's streams last for as long as its
 * guest runs, and can't change their connections. So it is ended, and the standby catches up over
 * new ones. The guest is unprotected meanwhile, so only one mirror does that at a time. */
#include "peer/daemon/standby/internal.h"

#define LOOK_EVERY (5 * VI_SEC)  /* the mirror that was ended last has begun again by then */
#define STEADY_FOR (30 * VI_SEC) /* a network that has just come back may fail again */

static bool strays(const struct mirror *m)
{
    const struct dial *data = m->n ? disk_line_data(&m->disk[0].line) : NULL;

    return data && net_dial_strays(data);
}

/* A job may rely on the standby copy, and that of a guest that is off carries no traffic. */
static bool may_interrupt(struct daemon *d, const struct mirror *m)
{
    const struct hv_guest *g = host_guest(d, &m->guest);

    return g && g->state == HV_RUNNING && !host_is_moving(d, &m->guest) &&
           host_job_keeping(d, &m->guest).verdict == JOB_RUNS_BESIDE;
}

void mirrors_return(struct daemon *d, vi_time now)
{
    struct mirror *m, *next = NULL;
    bool calm = !d->standby->own_failed && !d->stopping;

    if (now < d->standby->next_return)
        return;
    d->standby->next_return = now + LOOK_EVERY;

    LIST_FOREACH (m, &d->standby->mirrors, link) {
        if (!m->source || m->forgotten)
            continue;

        calm &= m->state == STANDBY_WHOLE && !m->succeeds;
        if (!strays(m))
            m->strays_since = 0;
        else if (!m->strays_since)
            m->strays_since = now;
        else if (now - m->strays_since >= STEADY_FOR && may_interrupt(d, m))
            next = m;
    }
    if (calm && next)
        mirror_break(next, "replication returns to the network of `advertise`");
}
