/* The table of hosts, and the core's events and effects. See sleep.h. */
#include <stdlib.h>
#include <string.h>

#include "peer/base/err.h"
#include "policy/sleep/internal.h"

/* ---- the table ---- */

/* Where the host is, or would be. */
static unsigned place_of(const struct sleep *s, const struct vi_id *id)
{
    unsigned low = 0, high = s->n;

    while (low < high) {
        unsigned middle = (low + high) / 2;
        if (vi_id_compare(&s->host[middle]->id, id) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

struct sleep_host *sleep_find(const struct sleep *s, const struct vi_id *id)
{
    unsigned i = place_of(s, id);
    return i < s->n && vi_id_equal(&s->host[i]->id, id) ? s->host[i] : NULL;
}

static struct sleep_host *add(struct sleep *s, const struct vi_id *id)
{
    unsigned i = place_of(s, id);
    struct sleep_host *h, **more = realloc(s->host, (s->n + 1) * sizeof(struct sleep_host *));

    if (!more)
        return NULL;

    s->host = more;
    h = calloc(1, sizeof *h);
    if (!h)
        return NULL;

    memmove(more + i + 1, more + i, (s->n++ - i) * sizeof(struct sleep_host *));
    h->id = *id;
    more[i] = h;
    return h;
}

static void forget(struct sleep *s, struct sleep_host *h)
{
    unsigned i = place_of(s, &h->id);
    memmove(s->host + i, s->host + i + 1, (--s->n - i) * sizeof(struct sleep_host *));
    s->planner = NULL;
    free(h);
}

const struct sleep_host *sleep_host_of(const struct sleep *s, const struct vi_id *id)
{
    return sleep_find(s, id);
}

const struct sleep_host *sleep_host_at(const struct sleep *s, unsigned i)
{
    return i < s->n ? s->host[i] : NULL;
}

const struct sleep_note *sleep_own_note(const struct sleep *s)
{
    return &s->self->note;
}

bool sleep_is_asleep(const struct sleep_host *h)
{
    return h && !h->alive && h->note.state == SLEEP_ASLEEP;
}

bool sleep_is_up(const struct sleep_host *h)
{
    return h->alive && h->note.state != SLEEP_ASLEEP;
}

/* ---- life ---- */

struct sleep *sleep_new(const struct sleep_config *cfg, const struct vi_id *self, vi_time now)
{
    struct sleep *s = calloc(1, sizeof *s);

    if (!s || !(s->self = add(s, self))) {
        sleep_free(s);
        return NULL;
    }

    s->cfg = *cfg;
    s->self->alive = s->changed = s->stale = true;
    s->ticked = s->needed_at = now;
    s->next_plan = now + SLEEP_SETTLE * cfg->period;
    return s;
}

void sleep_configure(struct sleep *s, const struct sleep_config *cfg)
{
    s->cfg = *cfg;
}

void sleep_free(struct sleep *s)
{
    if (!s)
        return;
    for (unsigned i = 0; i < s->n; i++)
        free(s->host[i]);
    free(s->host);
    free(s);
}

/* ---- effects ---- */

void sleep_push(struct sleep *s, struct sleep_effect fx)
{
    struct sleep_effect *slot = queue_push(&s->effects, "sleep");
    if (slot)
        *slot = fx;
}

bool sleep_effect(struct sleep *s, struct sleep_effect *out)
{
    const struct sleep_effect *fx = queue_pop(&s->effects);
    if (fx)
        *out = *fx;
    queue_rewind(&s->effects);
    return fx != NULL;
}

/* A domain in which sleep was never switched on has no notes at all. Versions follow the wall
 * clock, so that the first note after a start usually replaces the old one at once. */
static void publish(struct sleep *s)
{
    struct sleep_note *n = &s->self->note;

    if (!s->changed || s->down || !(n->on || n->version || s->asleep))
        return;
    n->version = n->version < s->facts.wall_s ? s->facts.wall_s : n->version + 1;
    s->changed = false;
    s->stale = true;
    sleep_push(s, (struct sleep_effect){.kind = SLEEP_FX_PUBLISH});
}

/* ---- events ---- */

static void tick(struct sleep *s, const struct sleep_facts *facts)
{
    s->facts = *facts;
    sleep_review(s);
    sleep_self_tick(s);
    sleep_end_calls(s);
    sleep_review(s);

    if (sleep_is_up(s->self) && s->now >= s->next_plan) {
        s->next_plan = s->now + s->cfg.period;
        sleep_plan(s);
    }

    publish(s);
    sleep_signal(s);
}

static int take_note(struct sleep *s, struct sleep_host *h, const struct sleep_event *ev)
{
    if (h == s->self) { /* a note of an earlier run, which the next one must replace */
        if (ev->note->version >= h->note.version) {
            h->note.version = ev->note->version;
            s->changed = true;
        }
        return 0;
    }
    if (!h && s->n == SLEEP_HOSTS)
        return VI_EFULL;
    if (!h && !(h = add(s, &ev->host)))
        return VI_ENOMEM;

    h->alive = ev->alive;
    if (ev->note->version <= h->note.version)
        return 0;

    if (ev->note->state == SLEEP_ASLEEP)
        h->spare = ev->note->room;
    else if (h->note.state == SLEEP_ASLEEP)
        h->woke_at = s->now;

    h->note = *ev->note;
    h->failed = false;
    h->called = SLEEP_NO_CALL;
    return 0;
}

static int wake(struct sleep *s, struct sleep_host *h)
{
    if (!h || h->note.state != SLEEP_ASLEEP)
        return VI_ENOTFOUND;
    if (!sleep_is_up(s->self))
        return VI_ESTATE;
    if (!sleep_wakers(s, h, false))
        return VI_EUNSUPPORTED;
    return sleep_call(s, h, SLEEP_FOR_OPERATOR) ? 0 : VI_EFULL;
}

int sleep_step(struct sleep *s, vi_time now, const struct sleep_event *ev)
{
    struct sleep_host *h = ev->kind == SLEEP_EV_TICK ? NULL : sleep_find(s, &ev->host);

    s->now = now;
    s->stale |= ev->kind != SLEEP_EV_TICK;
    switch (ev->kind) {
    case SLEEP_EV_TICK: tick(s, ev->facts); break;
    case SLEEP_EV_NOTE: return take_note(s, h, ev);
    case SLEEP_EV_WAKE: return wake(s, h);
    case SLEEP_EV_MEMBER:
        if (h && h != s->self)
            h->alive = ev->alive;
        break;
    case SLEEP_EV_FORGET:
        if (h && h != s->self)
            forget(s, h);
        break;
    case SLEEP_EV_STAYED_UP:
        if (s->down)
            sleep_come_back(s, true);
        break;
    }
    return 0;
}
