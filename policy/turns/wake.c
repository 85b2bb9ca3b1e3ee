/* Has sleeping hosts woken for a job that they would let run. policy/sleep/ does the waking. */
#include "policy/turns/internal.h"

#define WAKING_S 120 /* about what a host takes, so a job that runs sooner wakes none */

/* Returns how many of the job's nodes the sleeping hosts could take. */
static unsigned sleeping_slots(const struct turns *s, const struct turn_job *j)
{
    const struct turns_hooks *h = &s->cfg.hooks;
    bool may_come = j->shape.running ? j->shape.is_movable : !turn_job_stays(j);
    if (!h->sleeping_slots || !j->is.at_home || !may_come || !j->shape.node_vcpus)
        return 0;

    return h->sleeping_slots(h->domains.arg, j->shape.node_vcpus, j->shape.node_kb);
}

bool turn_fits_once_awake(struct turns *s, const struct turn_job *j)
{
    unsigned slots = sleeping_slots(s, j);

    return slots && slots >= turn_lacking_slots(s->book, j, true);
}

void turn_wake_hosts(struct turns *s, struct turn_job *j)
{
    struct turn_book *b = s->book;
    bool lacks_room = j->why == TURN_WHY_JOBS || j->why == TURN_WHY_GUESTS ||
                      j->why == TURN_WHY_MEMORY || j->why == TURN_WHY_RESERVED;
    bool waits_long = j->until_s <= 0 || j->until_s > WAKING_S;

    /* A host that has room and doesn't suit the job may be one that was woken for it. */
    if (b->wakes.nodes || b->n_reserved > TURN_RESERVED / 2 || j->has_turn || j->is_planned ||
        !(j->wish.is_firm || j->shape.is_active) || turn_away_is_chosen(j) || !lacks_room ||
        !waits_long || j->hindrance.reason)
        return;

    unsigned slots = sleeping_slots(s, j), lacking = slots ? turn_lacking_slots(b, j, false) : 0;
    if (!lacking || lacking > slots)
        return;

    b->wakes = (struct turn_waking){lacking, j->shape.node_vcpus, j->shape.node_kb};
    j->why = j->answer.why = TURN_WHY_WAKING;
    j->hindrance.is_stuck = false;
    j->until_s = WAKING_S;
}

struct turn_waking turns_waking(const struct turns *s)
{
    return s->book ? s->book->wakes : (struct turn_waking){0};
}
