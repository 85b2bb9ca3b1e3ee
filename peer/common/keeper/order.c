/* See order.h. */
#include "peer/common/keeper/order.h"

#include "peer/base/assert.h"
#include "peer/common/keeper/internal.h"

#define TURN_MOST     (60 * VI_SEC) /* asking hosts that are off takes half of that */
#define HINDERED_MOST (10 * VI_SEC) /* bridges and witnesses need a moment after a boot */

unsigned guest_start_rank(const struct guest_start *s, unsigned priority, bool head)
{
    VI_ASSERT(priority <= START_PRIORITY_MAX && s->order <= GUEST_ORDER_MAX);
    unsigned order = s->order ? s->order : GUEST_ORDER_MAX + 1;
    unsigned with_priority = order * (START_PRIORITY_MAX + 1) + START_PRIORITY_MAX - priority;

    return 2 * with_priority + !head;
}

struct guest_start guest_start_of(const struct hv_description *d)
{
    struct guest_settings s;

    (void)guest_settings_read(&s, d->options);
    return s.start;
}

const char *guest_autostart_name(enum guest_autostart a)
{
    static const char *const names[] = {
        [AUTOSTART_DEFAULT] = "default", [AUTOSTART_YES] = "yes", [AUTOSTART_NO] = "no"};

    VI_ASSERT(a <= AUTOSTART_NO);
    return names[a];
}

unsigned keeper_rank(const struct keeper *k, const struct kept_guest *g)
{
    unsigned priority = k->hooks.priority ? k->hooks.priority(k->hooks.arg, &g->is.env) : 0;

    return guest_start_rank(&g->settings.start, priority, g->is.head);
}

static bool is_awaited(const struct keeper *k, vi_time now, const struct kept_guest *g)
{
    if (!g->turn.queued || !g->starting || !keeper_means_to_run(k, g))
        return false;

    vi_time taken = g->turn.began ? now - g->turn.began : 0;
    switch (g->reason) {
    case REASON_NONE:
    case REASON_START_ORDER:
    case REASON_ASKING_HOSTS: return taken < TURN_MOST;
    case REASON_NO_NETWORK:
    case REASON_NO_QUORUM: return taken < HINDERED_MOST;
    default: return false;
    }
}

unsigned keeper_front(const struct keeper *k, vi_time now)
{
    unsigned front = START_RANK_NONE;
    const struct kept_guest *g;

    for (unsigned pos = 0; (g = keeper_next(k, &pos));) {
        bool holds_up = now < g->turn.delays_until || is_awaited(k, now, g);
        if (holds_up && keeper_rank(k, g) < front)
            front = keeper_rank(k, g);
    }
    return front;
}

void keeper_queue_start(struct kept_guest *g)
{
    g->turn = (struct guest_turn){.queued = g->starting};
}

bool keeper_take_turn(const struct keeper *k, vi_time now, struct kept_guest *g)
{
    if (!g->turn.queued || g->turn.began)
        return true;
    if (keeper_rank(k, g) > k->front)
        return false;

    g->turn.began = now;
    if (g->reason == REASON_START_ORDER)
        keeper_say(g, REASON_NONE, "");
    return true;
}

void keeper_end_turn(vi_time now, struct kept_guest *g)
{
    if (g->turn.queued)
        g->turn = (struct guest_turn){.delays_until = now + g->settings.start.delay_s * VI_SEC};
}

void keeper_leave_off(struct keeper *k, struct kept_guest *g)
{
    g->failover = FAILOVER_NONE;
    g->watch.moves_off = true;
    (void)keeper_off(k, g);
}
