/* See round.h. */
#include "peer/daemon/snapshots/round.h"

static bool is_due(const struct round *r, const struct round_host *h)
{
    return h->begun ? !h->waits && h->step != r->step : r->step != SNAP_UNDO;
}

static unsigned first_due(const struct round *r)
{
    unsigned i = 0;

    while (i < r->n && !is_due(r, &r->host[i]))
        i++;
    return i;
}

bool round_next(struct round *r, unsigned *host, enum snap_step *step)
{
    *host = first_due(r);
    *step = r->step;
    if (*host == r->n || r->waiting == ROUND_AT_ONCE)
        return false;

    r->host[*host] = (struct round_host){.begun = true, .waits = true, .step = r->step};
    r->waiting++;
    return true;
}

void round_answered(struct round *r, unsigned host, int err)
{
    r->host[host].waits = false;
    r->waiting--;
    if (!r->err)
        r->err = err;

    if (r->err && r->last == SNAP_COMMIT)
        r->step = SNAP_UNDO;
    else if (!r->err && !r->waiting && first_due(r) == r->n && r->step < r->last)
        r->step++;
}

bool round_is_over(const struct round *r)
{
    return !r->waiting;
}
