/* What hosts say about each other in their notes: reads the calls of all, and keeps this host's. */
#include "policy/sleep/internal.h"

/* The host that a call is about, or NULL if that has published another note since. */
static struct sleep_host *meant(const struct sleep *s, const struct sleep_call *c)
{
    struct sleep_host *h = sleep_find(s, &c->host);
    return h && h->note.version == c->version ? h : NULL;
}

static void set_called(const struct sleep *s, struct sleep_host *h, enum sleep_call_kind why)
{
    if (!h->called) {
        h->called_at = s->now;
        h->signals = 0;
    }
    h->called = why;
}

/* ---- the calls of all hosts ---- */

/* A host that has just woken knows least, and one that is ready should be free to sleep. */
static bool plans_rather(const struct sleep_note *a, const struct sleep_note *b)
{
    if (a->on != b->on)
        return a->on;
    return a->state != b->state ? a->state == SLEEP_AWAKE : a->since_s < b->since_s;
}

static void read_calls(const struct sleep *s, const struct sleep_note *n)
{
    for (unsigned i = 0; i < n->n_calls; i++) {
        struct sleep_host *h = meant(s, &n->call[i]);

        if (!h || h->note.state != SLEEP_ASLEEP)
            continue;

        if (n->call[i].kind > SLEEP_CALL_FAILED) {
            set_called(s, h, n->call[i].kind);
            h->counted = true;
        } else if (n->call[i].kind == SLEEP_CALL_FAILED && !h->failed) {
            h->failed = true;
            h->called_at = s->now;
            h->signals = 0;
        }
    }
}

void sleep_review(struct sleep *s)
{
    if (!s->stale)
        return;

    s->stale = false;
    s->planner = NULL;
    s->asleep = s->called = 0;
    for (unsigned i = 0; i < s->n; i++)
        s->host[i]->counted = false;

    for (unsigned i = 0; i < s->n; i++) {
        const struct sleep_host *h = s->host[i];
        if (!sleep_is_up(h))
            continue;
        read_calls(s, &h->note);
        if (h->note.automatic && (!s->planner || plans_rather(&h->note, &s->planner->note)))
            s->planner = h;
    }

    for (unsigned i = 0; i < s->n; i++) {
        struct sleep_host *h = s->host[i];
        if (!h->counted)
            h->called = SLEEP_NO_CALL;
        s->asleep += sleep_is_asleep(h);
        s->called += h->counted;
    }
}

/* ---- this host's calls ---- */

/* Returns n_calls if there is none. */
static unsigned call_about(const struct sleep_note *n, const struct sleep_host *h)
{
    unsigned i = 0;
    while (i < n->n_calls &&
           (n->call[i].version != h->note.version || !vi_id_equal(&n->call[i].host, &h->id)))
        i++;
    return i;
}

enum sleep_call_kind sleep_call_in(const struct sleep_note *n, const struct sleep_host *h)
{
    unsigned i = call_about(n, h);
    return i < n->n_calls ? n->call[i].kind : SLEEP_NO_CALL;
}

static void drop(struct sleep *s, unsigned i)
{
    struct sleep_note *n = &s->self->note;
    n->n_calls--;
    n->call[i] = n->call[n->n_calls];
    s->call_began[i] = s->call_began[n->n_calls];
    s->changed = s->stale = true;
}

bool sleep_call(struct sleep *s, struct sleep_host *h, enum sleep_call_kind kind)
{
    struct sleep_note *n = &s->self->note;
    unsigned i = call_about(n, h);

    if (sleep_call_in(n, h) == kind)
        return true;
    if (i == SLEEP_CALLS)
        return false;
    if (kind == SLEEP_NO_CALL) {
        drop(s, i);
        return true;
    }

    n->n_calls += i == n->n_calls;
    n->call[i] = (struct sleep_call){h->id, h->note.version, kind};
    s->call_began[i] = s->now;
    s->changed = s->stale = true;
    if (kind > SLEEP_CALL_FAILED)
        set_called(s, h, kind);
    if (kind > SLEEP_CALL_FAILED || (kind == SLEEP_CALL_FAILED && !h->failed))
        sleep_push(s, (struct sleep_effect){.kind = SLEEP_FX_CALLED, .host = h->id, .why = kind});
    return true;
}

static bool is_over(const struct sleep *s, unsigned i, const struct sleep_host *h)
{
    const struct sleep_note *n = &s->self->note;
    bool plans = s->planner == s->self;

    if (n->call[i].kind == SLEEP_CALL_ALLOW)
        return !plans || !h->alive;
    /* The planner goes on telling of failures for hosts that start later, while it has room. */
    return n->call[i].kind == SLEEP_CALL_FAILED && (!plans || n->n_calls > SLEEP_FAILED_CALLS) &&
           s->now - s->call_began[i] > SLEEP_SETTLE * s->cfg.period;
}

void sleep_end_calls(struct sleep *s)
{
    const struct sleep_note *n = &s->self->note;

    for (unsigned i = n->n_calls; i-- > 0;) {
        struct sleep_host *h = meant(s, &n->call[i]);
        if (!h || is_over(s, i, h))
            drop(s, i);
        else if (n->call[i].kind > SLEEP_CALL_FAILED && s->now - s->call_began[i] >= s->cfg.timeout)
            (void)sleep_call(s, h, SLEEP_CALL_FAILED);
    }
}
