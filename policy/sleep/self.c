/* This host's own way into sleep and back: awake, ready, closed, down. */
#include <string.h>

#include "policy/sleep/internal.h"

/* A host that was told to suspend, and finds that so much time is missing, has slept. */
#define GAP (5 * VI_SEC)
/* Periods for which a closed host waits, so that its note arrives everywhere before its good-bye,
 * and those after which it opens again if the planner doesn't confirm. */
#define CLOSED_LEAST 3
#define CLOSED_MOST  (4 * SLEEP_SETTLE)

static void say(struct sleep *s, enum sleep_effect_kind kind)
{
    sleep_push(s, (struct sleep_effect){.kind = kind});
}

static void set_state(struct sleep *s, enum sleep_state state)
{
    if (s->self->note.state == state)
        return;
    s->self->note.state = state;
    s->changed = s->stale = true;
}

static void close_host(struct sleep *s)
{
    struct sleep_note *n = &s->self->note;

    set_state(s, SLEEP_ASLEEP);
    n->since_s = s->facts.wall_s;
    n->empty_s = (uint32_t)((s->now - s->needed_at) / VI_SEC);
    n->until_s = s->facts.until_s;
    n->room = s->facts.room;
    n->cpu = s->facts.cpu;
    s->closed_at = s->now;
    say(s, SLEEP_FX_CLOSE);
}

static void open_host(struct sleep *s)
{
    set_state(s, SLEEP_AWAKE);
    s->self->note.since_s = s->facts.wall_s;
    s->needed_at = s->now;
    s->next_plan = s->now + SLEEP_SETTLE * s->cfg.period;
    say(s, SLEEP_FX_OPEN);
}

void sleep_come_back(struct sleep *s, bool failed)
{
    s->down = false;
    s->rests_until = failed ? s->now + SLEEP_RETRY : 0;
    sleep_push(s, (struct sleep_effect){.kind = SLEEP_FX_BACK, .failed = failed});
    open_host(s);
}

static void describe(struct sleep *s)
{
    struct sleep_note *n = &s->self->note;

    if (!n->since_s)
        n->since_s = s->facts.wall_s;
    if (n->on == s->cfg.on && n->automatic == s->cfg.automatic && n->suspends == s->cfg.suspends &&
        !memcmp(&n->ways, &s->facts.ways, sizeof n->ways))
        return;

    n->on = s->cfg.on;
    n->automatic = s->cfg.automatic;
    n->suspends = s->cfg.suspends;
    n->ways = s->facts.ways;
    s->changed = s->stale = true;
}

static bool is_allowed(const struct sleep *s)
{
    return !s->changed && s->planner &&
           sleep_call_in(&s->planner->note, s->self) == SLEEP_CALL_ALLOW;
}

static void while_up(struct sleep *s)
{
    bool idle;

    describe(s);
    if (s->facts.needed || !s->cfg.on || !s->cfg.automatic)
        s->needed_at = s->now;
    idle = s->now - s->needed_at >= s->cfg.after && s->now >= s->rests_until;

    if (s->self->note.state != SLEEP_ASLEEP) {
        set_state(s, idle ? SLEEP_READY : SLEEP_AWAKE);
        if (idle && is_allowed(s) && !s->self->note.n_calls)
            close_host(s);
    } else if (!idle || s->self->called || s->now - s->closed_at > CLOSED_MOST * s->cfg.period) {
        open_host(s);
    } else if (is_allowed(s) && s->now - s->closed_at >= CLOSED_LEAST * s->cfg.period) {
        s->down = true;
        s->down_at = s->now;
        say(s, SLEEP_FX_DOWN);
    }
}

void sleep_self_tick(struct sleep *s)
{
    if (!s->down)
        while_up(s);
    else if (s->cfg.suspends && s->now - s->ticked > GAP)
        sleep_come_back(s, false);
    else if (s->now - s->down_at > s->cfg.timeout)
        sleep_come_back(s, true);
    s->ticked = s->now;
}

const char *sleep_why_awake(const struct sleep *s, vi_time now)
{
    if (s->self->note.state == SLEEP_ASLEEP)
        return "it is about to sleep";
    if (now < s->rests_until)
        return "it did not go down, and tries again within an hour";
    if (sleep_wakers(s, s->self, false) < SLEEP_WAKERS)
        return "fewer than two awake hosts could wake it: see `power-on` and `wake-on-lan`";
    if (s->self->note.state == SLEEP_AWAKE)
        return "it has not been empty for `sleep-after` yet";
    return "the domain keeps it in reserve";
}
