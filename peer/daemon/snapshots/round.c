/* See round.h. */
#include "peer/daemon/snapshots/round.h"

static bool is_due(const struct round *r, const struct round_host *h)
{
    bool lacks_second_half = r->step == SNAP_PREPARE && r->hooks_have_ended && h->awaits_hooks;

    if (!h->begun)
        return r->step != SNAP_UNDO;
    return !h->waits && (h->step != r->step || lacks_second_half);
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

    struct round_host *h = &r->host[*host];
    h->awaits_hooks &= !r->hooks_have_ended;
    h->begun = h->waits = true;
    h->step = r->step;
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
    if (r->err || r->waiting || first_due(r) < r->n)
        return;

    r->hooks_have_ended = true;
    if (first_due(r) == r->n && r->step < r->last)
        r->step++;
}

bool round_is_over(const struct round *r)
{
    return !r->waiting;
}
