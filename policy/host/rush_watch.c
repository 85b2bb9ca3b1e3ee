/* Measures the migrations of a rush (rush.h), and calls off those that stand in others' way.
 *
 * Nobody knows whether migrations share a bottleneck. So one that is alone may get the speed of
 * all lanes in use, and it gets the benefit of that doubt. */
#include "policy/host/rush.h"

#include <math.h>
#include <stdio.h>

#define MEASURED_AFTER (3 * VI_SEC)
#define STALLED_AFTER  (30 * VI_SEC) /* the destination may first have to make volumes */
#define STALLED_KB_S   1.0
/* A late migration may still speed up, as with pages of zeros. So it goes on until the waiting
 * guests have only so many times what they need, and the time to end it. */
#define MARGIN     2
#define CALL_OFF_S 10
/* It also goes on until another migration needs so many times the time that is left. */
#define FAR_BEHIND 1.5

bool rush_measure(const struct policy *p, vi_time now, struct guest_state *g)
{
    struct guest_rush *s = &g->rush;
    struct rush_progress *m = &s->progress;

    if (!p->cfg.unsent(p->cfg.peers_arg, &g->in.uuid, &s->unsent_kb)) {
        *m = (struct rush_progress){0};
        return false;
    }
    g->in.frozen = true; /* the last snapshot may be older than the migration */

    /* The time before the first data says nothing about the speed. */
    bool begins = !m->flows && s->unsent_kb < m->from_kb;
    if (!m->since || begins || s->unsent_kb > m->from_kb)
        *m = (struct rush_progress){.since = now, .from_kb = s->unsent_kb, .flows = begins};

    vi_time took = now - m->since;
    if (took >= (m->flows ? MEASURED_AFTER : STALLED_AFTER))
        m->kb_s = fmax(STALLED_KB_S, (double)(m->from_kb - s->unsent_kb) * VI_SEC / (double)took);
    return true;
}

/* ---- times, at the speed of the migration x ---- */

/* A lane that no destination lets a guest into lends no speed. A second one may only be between two
 * guests. */
static double lanes_in_use(const struct rush *r)
{
    return fmin(r->lanes, fmax(2, r->n_sending));
}

static bool is_measured(const struct guest_rush *x)
{
    return x->progress.kb_s > 0;
}

static bool is_stalled(const struct guest_rush *x)
{
    return is_measured(x) && x->progress.kb_s <= STALLED_KB_S;
}

static double copy_s(const struct guest_rush *x, uint64_t kb)
{
    return (double)kb / x->progress.kb_s;
}

static double rest_s(const struct guest_rush *x)
{
    return copy_s(x, x->unsent_kb);
}

static double other_migrations_s(const struct rush *r, const struct guest_rush *x)
{
    double seconds = 0;

    for (unsigned i = 0; i < r->n_sending; i++) {
        const struct guest_rush *s = &r->sending[i]->rush;
        if (s != x)
            seconds += copy_s(is_measured(s) ? s : x, s->unsent_kb);
    }
    return seconds;
}

/* Has a waiting guest a better chance than x? It needs no booking, since x may hold its memory. */
static bool could_do_better(const struct rush *r, const struct guest_rush *s,
                            const struct guest_rush *x)
{
    bool may_fit = fmin(s->takes_s, copy_s(x, s->copy_kb) / lanes_in_use(r)) <= r->left_s;
    return may_fit && (s->copy_kb < x->unsent_kb || is_stalled(x));
}

/* ---- a migration that won't end in time ---- */

static bool is_late_even_alone(const struct rush *r, const struct guest_rush *x)
{
    return rest_s(x) / lanes_in_use(r) > r->left_s;
}

static bool is_late(const struct rush *r, const struct guest_rush *x)
{
    double shared_s = other_migrations_s(r, x);

    for (unsigned i = 0; i < r->n_waiting; i++)
        if (r->waiting[i]->rush.booked && could_do_better(r, &r->waiting[i]->rush, x))
            shared_s += copy_s(x, r->waiting[i]->rush.copy_kb);
    shared_s = fmin(shared_s, (lanes_in_use(r) - 1) * rest_s(x));
    return (rest_s(x) + shared_s) / lanes_in_use(r) > r->left_s;
}

static bool holds_up_waiting(const struct rush *r, const struct guest_rush *x)
{
    double seconds = 0;

    for (unsigned i = 0; i < r->n_waiting; i++)
        if (could_do_better(r, &r->waiting[i]->rush, x))
            seconds += RUSH_SETUP_S + copy_s(x, r->waiting[i]->rush.copy_kb);
    return seconds > 0 && MARGIN * seconds + CALL_OFF_S > r->left_s;
}

static bool holds_up_sending(const struct rush *r, const struct guest_rush *x)
{
    for (unsigned i = 0; i < r->n_sending; i++) {
        const struct guest_rush *s = &r->sending[i]->rush;
        if (s != x && is_measured(s) && !is_late_even_alone(r, s) &&
            rest_s(s) + CALL_OFF_S > FAR_BEHIND * r->left_s)
            return true;
    }
    return false;
}

/* ---- a migration that may end in time ---- */

/* Does x take the time of a guest of a higher priority, or of several of its own? */
static bool costs_more_guests(const struct rush *r, const struct guest_rush *x)
{
    double without_s = lanes_in_use(r) * r->left_s - other_migrations_s(r, x);
    double with_s = without_s - rest_s(x), queue_s = 0;
    unsigned lost = 0;

    for (unsigned i = 0; i < r->n_waiting; i++) {
        const struct guest_rush *s = &r->waiting[i]->rush;
        double seconds = RUSH_SETUP_S + copy_s(x, s->copy_kb);
        bool can_leave = s->booked && r->waiting[i]->in.movable;
        if (!can_leave || s->priority < x->priority || seconds > r->left_s)
            continue;

        queue_s += seconds;
        if (queue_s > with_s && queue_s <= without_s && (s->priority > x->priority || ++lost > 1))
            return true;
    }
    return false;
}

/* ---- calling off ---- */

static bool gives_way_before(const struct rush *r, const struct guest_rush *a,
                             const struct guest_rush *b)
{
    if (is_late_even_alone(r, a) != is_late_even_alone(r, b))
        return is_late_even_alone(r, a);
    return a->priority != b->priority ? a->priority < b->priority : rest_s(a) > rest_s(b);
}

/* NULL: there is none, or it is too early to tell. */
static struct guest_state *first_to_give_way(const struct rush *r)
{
    struct guest_state *first = NULL;

    for (unsigned i = 0; i < r->n_sending; i++) {
        struct guest_state *g = r->sending[i];
        if (is_measured(&g->rush) && g->rush.unsent_kb &&
            (!first || gives_way_before(r, &g->rush, &first->rush)))
            first = g;
    }
    for (unsigned i = 0; first && i < r->n_sending; i++) {
        const struct guest_rush *s = &r->sending[i]->rush;
        if (!is_measured(s) && s->unsent_kb > first->rush.unsent_kb)
            return NULL;
    }
    return first;
}

static void call_off(struct policy *p, const struct rush *r, struct guest_state *g)
{
    struct policy_effect *fx = policy_push(p, POLICY_FX_GIVE_WAY);
    struct guest_rush *x = &g->rush;
    if (!fx)
        return;

    fx->guest = g->in.uuid;
    x->called_off = true;
    if (is_stalled(x)) {
        snprintf(g->stays, sizeof g->stays,
                 "its migration made no progress, and gave way to other guests");
    } else {
        snprintf(g->stays, sizeof g->stays,
                 "its migration needed %.0f s more with %.0f s left, and gave way to other guests",
                 rest_s(x), r->left_s);
        /* Its disk or its destination may have been slow, so smaller guests keep their chance. */
        p->rush.most_kb =
            (uint64_t)fmax(lanes_in_use(r) * x->progress.kb_s * r->left_s, (double)x->unsent_kb);
    }

    for (unsigned i = 0; i < r->n_sending; i++) /* their speeds change now */
        if (r->sending[i]->rush.progress.flows)
            r->sending[i]->rush.progress = (struct rush_progress){0};
}

void rush_make_way(struct policy *p, const struct rush *r)
{
    struct guest_state *g = first_to_give_way(r);
    if (!g)
        return;

    const struct guest_rush *x = &g->rush;
    if (is_late(r, x) ? holds_up_waiting(r, x) || holds_up_sending(r, x) : costs_more_guests(r, x))
        call_off(p, r, g);
}
