/* Autostart, start order and delays in a failover.
 *
 * The guests of a dead host go to several standbys, which must not depend on each other. So the
 * owner adds up the delays before each guest while it lives, and the recipe tells the standby how
 * long to wait. Among the guests that one standby starts, it also keeps the order itself. */
#include "peer/daemon/protect/internal.h"

#include <stdio.h>

#include "peer/common/keeper/order.h"

#define WAIT_OPTION "~failover_wait="
#define WAIT_MOST_S 3600
#define CLAIM_MOST  (10 * VI_SEC) /* for an earlier guest that may go to another standby */
#define START_MOST  (30 * VI_SEC)
#define ORDER_HOLDS (5 * VI_MIN)

/* ---- at the owner ---- */

/* The lowest rank from `least` on that has a delay, and its longest one. */
static unsigned next_delay(struct daemon *d, unsigned least, unsigned *delay_s)
{
    unsigned lowest = START_RANK_NONE;
    const struct kept_guest *g;

    for (unsigned pos = 0; (g = keeper_next(d->keeper, &pos));) {
        const struct guest_start *s = &g->settings.start;
        bool would_start = g->is.want == WANT_RUN && s->autostart != AUTOSTART_NO;
        if (!s->delay_s || !would_start || !host_guest_protected(d, &g->is.uuid))
            continue;

        unsigned rank = keeper_rank(d->keeper, g);
        if (rank >= least && (rank < lowest || (rank == lowest && s->delay_s > *delay_s))) {
            lowest = rank;
            *delay_s = s->delay_s;
        }
    }
    return lowest;
}

void protect_note_wait(struct daemon *d, const struct kept_guest *g, struct hv_description *desc)
{
    unsigned own = keeper_rank(d->keeper, g), sum_s = 0, delay_s = 0;
    char line[32];

    for (unsigned rank = 0; (rank = next_delay(d, rank, &delay_s)) < own; rank++)
        sum_s += delay_s;

    protect_drop_wait(desc);
    snprintf(line, sizeof line, WAIT_OPTION "%u\n", sum_s < WAIT_MOST_S ? sum_s : WAIT_MOST_S);
    if (sum_s)
        (void)hv_options_add(desc->options, line);
}

void protect_drop_wait(struct hv_description *desc)
{
    hv_options_drop(desc->options, WAIT_OPTION);
}

/* ---- at the standby ---- */

static bool is_ordered(const struct protected_guest *pg)
{
    return pg->ordered_at && daemon_now() - pg->ordered_at < ORDER_HOLDS;
}

void protected_queue_start(struct protected_guest *pg)
{
    const struct hv_description *desc = &pg->recipe.description;
    uint64_t wait_s = hv_options_number(desc->options, WAIT_OPTION, WAIT_MOST_S);

    pg->start = guest_start_of(desc);
    pg->queued_at = daemon_now();
    pg->not_before = pg->queued_at + (vi_time)wait_s * VI_SEC;
}

/* Priorities and heads are left to the core, which doesn't let them hold up a failover for long. */
static unsigned rank_by_order(struct guest_start s)
{
    return guest_start_rank(&s, START_PRIORITY_MAX, true);
}

static bool is_about_to_start(const struct protected_guest *other, vi_time waited)
{
    struct survive_view v;
    if (!survive_find(other->d->survive, &other->guest, &v) || v.off)
        return false;

    if (other->working && other->work == SURVIVE_FX_START)
        return !other->start_failed &&
               (other->ticket || daemon_now() - other->work_began < START_MOST);
    return waited < CLAIM_MOST && (v.orphaned || v.claiming || v.role == SURVIVE_TAKING);
}

bool protected_awaits_turn(const struct protected_guest *pg)
{
    const struct protected_guest *other;
    unsigned rank = rank_by_order(pg->start);
    vi_time now = daemon_now();
    struct survive_view v;

    bool is_first_attempt = survive_find(pg->d->survive, &pg->guest, &v) &&
                            v.role == SURVIVE_TAKING && !pg->start_failed;
    if (!is_first_attempt || is_ordered(pg) || protected_stays_off(pg) || pg->d->protect->stop_by)
        return false;
    if (now < pg->not_before || keeper_front(pg->d->keeper, now) < rank)
        return true;

    LIST_FOREACH (other, &pg->d->protect->guests, link)
        if (rank_by_order(guest_start_of(&other->recipe.description)) < rank &&
            is_about_to_start(other, now - pg->queued_at))
            return true;
    return false;
}

bool protected_stays_off(const struct protected_guest *pg)
{
    return pg->start.autostart == AUTOSTART_NO && !is_ordered(pg) && !host_guest(pg->d, &pg->guest);
}
