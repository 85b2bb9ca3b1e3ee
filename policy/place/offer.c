/* See offer.h. */
#include "policy/place/offer.h"

#include <math.h>
#include <stddef.h>

#include "policy/place/served.h"

/* Returns whether the offer is as good as `wanted` in all but utilisation and traffic. */
static bool meets(const struct place_offer *o, const struct place_offer *wanted)
{
    return o->has_room && o->companions >= wanted->companions &&
           o->pace >= SERVED_ENOUGH * wanted->pace && o->has_drawback <= wanted->has_drawback;
}

/* Returns the best figure of each kind, among the offers that meet the figures before it. */
static struct place_offer best_figures(const struct place_offer *first,
                                       const struct place_offer *end)
{
    struct place_offer best = {.has_drawback = true, .utilisation = INFINITY};

    for (const struct place_offer *o = first; o < end; o++)
        if (meets(o, &best))
            best.companions = o->companions;
    for (const struct place_offer *o = first; o < end; o++)
        if (meets(o, &best))
            best.pace = fmax(best.pace, o->pace);
    for (const struct place_offer *o = first; o < end; o++)
        if (meets(o, &best))
            best.has_drawback = o->has_drawback;
    for (const struct place_offer *o = first; o < end; o++)
        if (meets(o, &best))
            best.utilisation = fmin(best.utilisation, o->utilisation);
    return best;
}

struct place_best_offer place_best_offer(const struct place_offer *offers, unsigned n)
{
    const struct place_offer wanted = best_figures(offers, offers + n), *best = NULL;

    for (const struct place_offer *o = offers; o < offers + n; o++) {
        if (!meets(o, &wanted) || o->utilisation > wanted.utilisation + PLACE_BAND)
            continue;
        if (!best || o->talk > best->talk + PLACE_TALKS ||
            (o->talk + PLACE_TALKS >= best->talk && o->utilisation < best->utilisation))
            best = o;
    }
    return (struct place_best_offer){best, best && best->utilisation <= wanted.utilisation};
}
