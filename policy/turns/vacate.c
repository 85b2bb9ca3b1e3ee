/* Makes room for a job that small ordinary guests keep out, since they never end.
 *
 * The representative picks the hosts that lack the fewest CPUs, and names another one for their
 * guests. Each picked host sends those there one by one (share.c), until the job fits. */
#include "policy/turns/internal.h"

#include "peer/base/amount.h"

/* In periods. */
#define STUCK_FOR  6   /* before guests migrate for a job, since a load may pass */
#define TRIES_FOR  24  /* without a gain of CPUs, after which a host is taken to keep its guests */
#define KEEPS_FOR  120 /* then */
#define FREED_MOST 8   /* CPUs of one host */

static bool may_vacate(const struct turn_host *h, vi_time now)
{
    return h->is.parks && now >= h->keeps_guests_until;
}

/* Sets the hosts' `picks`. Memory counts as it is, since small guests free little of it. */
static bool pick_hosts(struct turn_book *b, vi_time now, const struct turn_job *j)
{
    struct turn_host *h;

    turn_match_hosts(b, j);
    for (unsigned freed = 1; freed <= FREED_MOST; freed++) {
        EACH_BOOKED_HOST(b, h)
        {
            unsigned cpus = h->is.cpus + (may_vacate(h, now) ? freed : 0);

            h->later_cpus = (int)vi_lesser(cpus, vi_greater(h->is.cpus, h->is.all_cpus));
            h->later_kb = (int64_t)h->is.kb;
        }
        if (turn_fit_later(b, j))
            return true;
    }
    return false;
}

static int unused_cpus(const struct turn_host *h)
{
    return (int)h->is.cpus - h->ahead - h->behind;
}

/* Returns the host with the most unused CPUs that the job doesn't need, or NULL. */
static const struct turn_host *choose_destination(const struct turn_book *b)
{
    const struct turn_host *h, *best = NULL;

    EACH_BOOKED_HOST(b, h)
    if (!h->picks && h->is.takes_nodes && h->reserved_s <= 0 && unused_cpus(h) > 0 &&
        (!best || unused_cpus(h) > unused_cpus(best)))
        best = h;
    return best;
}

static void watch_progress(const struct turns *s, vi_time now, struct turn_spot *x)
{
    if (!x->vacated_at || x->host->is.cpus > x->vacated_cpus) {
        x->vacated_at = now;
        x->vacated_cpus = x->host->is.cpus;
    }
    if (now - x->vacated_at > TRIES_FOR * s->cfg.period) {
        x->host->keeps_guests_until = now + KEEPS_FOR * s->cfg.period;
        x->vacated_at = 0;
    }
}

bool turn_vacate_hosts(struct turns *s, vi_time now, struct turn_job *j)
{
    const struct turn_host *to;
    struct turn_host *h;
    if (j->waited_s * VI_SEC < (double)(STUCK_FOR * s->cfg.period) ||
        !pick_hosts(s->book, now, j) || !(to = choose_destination(s->book)))
        return false;

    EACH_BOOKED_HOST(s->book, h)
    {
        bool lacks_cpus = h->picks && turn_cpus_of(j, h->picks) > (int)h->is.cpus;
        struct turn_spot *x = lacks_cpus ? turn_spot_of(j, h, now) : NULL;

        if (x) {
            x->vacates_to = to->id;
            watch_progress(s, now, x);
        }
    }
    return true;
}
