/* Finds the hosts among which a job chooses: the hook `candidates` of core.h. The job repeats its
 * question until they have said how loaded they are. */
#include "peer/daemon/provision/internal.h"

#include <string.h>

#include "peer/base/err.h"

#define ABANDONED (3 * VI_SEC) /* a job that hasn't asked for so long has ended, or begins anew */

/* The job's own, or else the one that has been idle for longest. */
static struct host_search *search_of(struct daemon *d, const struct provision_search *q)
{
    struct host_search *all = d->provision->search, *s = all;

    for (unsigned i = 0; i < PROVISION_JOBS && !vi_id_equal(&s->job, &q->job); i++)
        if (vi_id_equal(&all[i].job, &q->job) || all[i].polled < s->polled)
            s = &all[i];
    if (!vi_id_equal(&s->job, &q->job) || daemon_now() - s->polled > ABANDONED)
        *s = (struct host_search){.job = q->job};
    s->polled = daemon_now();
    return s;
}

static void on_loads(const struct provision_loads *l)
{
    struct host_search *all = l->d->provision->search;

    for (struct host_search *s = all; s < all + PROVISION_JOBS; s++)
        if (s->stage == SEARCH_ASKS && vi_id_equal(&s->loads.subject, &l->subject)) {
            s->loads = *l;
            s->stage = SEARCH_OVER;
        }
}

static void ask_loads(struct daemon *d, struct host_search *s)
{
    s->loads.d = d;
    s->loads.done = on_loads;
    vi_rng_id(&d->rng, &s->loads.subject);
    s->stage = provision_ask_loads(&s->loads) ? SEARCH_OVER : SEARCH_ASKS;
}

static void search_at_home(struct daemon *d, struct host_search *s, const struct place_guest *g)
{
    s->loads.n = provision_candidates(d, g, s->loads.host);
    if (s->loads.n > 1)
        ask_loads(d, s);
    else
        s->stage = SEARCH_OVER; /* there is nothing to compare */
}

int provision_search(void *daemon, const struct provision_search *q,
                     struct provision_host out[PROVISION_HOSTS])
{
    struct host_search *s = search_of(daemon, q);

    if (s->stage == SEARCH_NEW)
        search_at_home(daemon, s, &q->guest);
    if (s->stage != SEARCH_OVER)
        return VI_EAGAIN;

    memcpy(out, s->loads.host, s->loads.n * sizeof *out);
    s->polled = 0;
    return (int)s->loads.n;
}
