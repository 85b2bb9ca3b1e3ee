/* See trail.h. */
#include "peer/daemon/convert/trail.h"

#include <math.h>
#include <string.h>

#include "peer/base/phrases.h"

/* 0: it has none. */
static double number(const struct event *ev, const char *name)
{
    for (unsigned i = 0; i < ev->n_numbers; i++)
        if (!strcmp(ev->numbers[i].name, name))
            return ev->numbers[i].value;
    return 0;
}

static bool was_done(const struct event *ev, const char *kind)
{
    return !strcmp(ev->kind, kind) &&
           strncmp(ev->text, PHRASE_SUGGESTED, strlen(PHRASE_SUGGESTED)) != 0;
}

bool trail_is_reweighting(const struct event *ev)
{
    return was_done(ev, "weight") && number(ev, "configured_weight") < 1;
}

static void step_back(struct trail *t, double before, double after, double slack)
{
    /* A change that didn't take effect is in the history again with the same beginning. */
    if (t->state != TRAIL_OPEN || before < 1 || fabs(before - t->value) <= slack)
        return;
    if (fabs(after - t->value) <= slack)
        t->value = before;
    else
        t->state = TRAIL_FOUND;
}

void trail_follow(struct trail *weight, struct trail *mib, const struct event *ev)
{
    if (trail_is_reweighting(ev))
        step_back(weight, number(ev, "weight_before"), number(ev, "weight"), 0);
    if (was_done(ev, "balloon"))
        step_back(mib, number(ev, "before_mib"), number(ev, "after_mib"), 1);
    if (strcmp(ev->kind, "arrived") != 0)
        return;

    if (weight->state == TRAIL_OPEN)
        weight->state = TRAIL_ARRIVED;
    if (mib->state == TRAIL_OPEN)
        mib->state = TRAIL_ARRIVED;
}

double trail_weight(const struct trail *t, const struct trail_host *h, double has)
{
    bool cut_off = t->state == TRAIL_OPEN && h->pruned && (h->automatic || t->value != has);
    return h->reweighted && (t->state == TRAIL_ARRIVED || cut_off) ? 0 : t->value;
}

double trail_mib(const struct trail *t, const struct trail_host *h, double boot_mib)
{
    if (fabs(t->value - boot_mib) <= 1)
        return boot_mib;
    return h->automatic || h->reweighted ? fmax(t->value, boot_mib) : t->value;
}
