/* See tally.h. */
#include "peer/daemon/gains/tally.h"

#include <stdio.h>
#include <string.h>

#include "peer/base/err.h"
#include "peer/daemon/gains/shares.h"

static vi_time span_of(const struct tally *t)
{
    return (vi_time)t->span_s * VI_SEC;
}

unsigned tally_span_before_s(const struct tally *t)
{
    return (t->span_s + 2) / 3;
}

static bool is_open(const struct tally_move *x)
{
    return x->is.gain.state == GAIN_MEASURING;
}

static bool has_ended(const struct tally_move *x)
{
    return x->is.gain.state > GAIN_MEASURING;
}

static bool is_older(const struct tally_move *x, const struct tally_move *than)
{
    return !than || x->is.gain.at < than->is.gain.at;
}

/* ---- places ---- */

static struct tally_move *open_move(struct tally *t, const struct vi_id *env)
{
    for (struct tally_move *x = t->move; x < t->move + TALLY_MOVES; x++)
        if (is_open(x) && vi_id_equal(&x->is.env, env))
            return x;
    return NULL;
}

static struct tally_move *free_place(struct tally *t)
{
    struct tally_move *oldest = NULL;

    for (struct tally_move *x = t->move; x < t->move + TALLY_MOVES; x++) {
        if (!x->is.gain.state)
            return x;
        if (has_ended(x) && !x->is_untold && is_older(x, oldest))
            oldest = x;
    }
    return oldest;
}

/* One environment must not push out what the others have gained. */
static void keep_latest(struct tally *t, const struct tally_move *latest)
{
    struct tally_move *oldest = NULL;
    unsigned n = 1;

    for (struct tally_move *x = t->move; x < t->move + TALLY_MOVES; x++) {
        if (x == latest || !has_ended(x) || !vi_id_equal(&x->is.env, &latest->is.env))
            continue;
        n++;
        if (is_older(x, oldest))
            oldest = x;
    }
    if (n > GAIN_TOLD)
        *oldest = (struct tally_move){.is_unsaved = true};
}

static void end(struct tally *t, struct tally_move *x, enum gain_state state, const char *who)
{
    struct gain *g = &x->is.gain;
    if (!x->has_moved) {
        *x = (struct tally_move){.is_unsaved = x->is_unsaved};
        return;
    }

    bool was_busy = g->before > 0 || g->expected > 0;
    g->state = state;
    snprintf(g->who, sizeof g->who, "%s", who);
    x->is_unsaved = true;
    x->is_untold = was_busy || state != GAIN_IDLE;
    keep_latest(t, x);
}

/* ---- reports ---- */

static void announce(struct tally *t, vi_time now, const struct gain_message *m)
{
    struct tally_announced *a = t->announced;

    for (unsigned i = 1; i < TALLY_ANNOUNCED && !vi_id_equal(&a->env, &m->env); i++)
        if (vi_id_equal(&t->announced[i].env, &m->env) || t->announced[i].until < a->until)
            a = &t->announced[i];
    if (m->expected > 0)
        *a = (struct tally_announced){m->env, now + TALLY_ANNOUNCED_FOR, m->before, m->expected};
    else if (vi_id_equal(&a->env, &m->env))
        a->until = 0;
}

static void take_announced(struct tally *t, vi_time now, struct tally_move *x)
{
    for (struct tally_announced *a = t->announced; a < t->announced + TALLY_ANNOUNCED; a++)
        if (now < a->until && vi_id_equal(&a->env, &x->is.env)) {
            x->announced = *a;
            a->until = 0;
        }
}

/* Does the environment go on to a further domain, or back? A hosting domain could fill the history
 * by saying so again and again, so that ends only one move within a span. */
static bool turns(const struct tally *t, vi_time wall, const struct tally_move *open,
                  const struct gain_message *m)
{
    if (m->what != GAIN_BEGINS || !m->domain[0] || !open->is.gain.domain[0] ||
        !strcmp(m->domain, open->is.gain.domain))
        return false;

    for (const struct tally_move *x = t->move; x < t->move + TALLY_MOVES; x++)
        if (has_ended(x) && vi_id_equal(&x->is.env, &m->env) && wall - x->is.gain.at < span_of(t))
            return false;
    return true;
}

static struct tally_move *begin(struct tally *t, vi_time now, const struct gain_message *m,
                                const char *name)
{
    struct tally_move *x = free_place(t);
    if (!x)
        return NULL;

    *x = (struct tally_move){.is = {.env = m->env, .gain.state = GAIN_MEASURING},
                             .is_unsaved = x->is_unsaved || has_ended(x),
                             .lacks_before = m->what == GAIN_BEGINS,
                             .id = ++t->last_id,
                             .began = now};
    snprintf(x->is.name, sizeof x->is.name, "%s", name);
    return x;
}

static void take_arrival(struct tally_move *x, vi_time wall, const struct gain_message *m)
{
    struct gain *g = &x->is.gain;

    if (m->domain[0] && strcmp(m->domain, g->domain) != 0) {
        snprintf(g->domain, sizeof g->domain, "%s", m->domain);
        g->expected = x->announced.expected;
        if (g->before <= 0) /* the policy's figure may be an estimate */
            g->before = x->announced.before;
        x->announced = (struct tally_announced){0};
    }
    /* Each decision builds on those before it, so the last one says what all should gain. */
    if (m->what == GAIN_LEFT && (m->expected > 0 || !g->domain[0]))
        g->expected = m->expected;

    x->is_unsaved |= !x->has_moved;
    x->has_moved = true;
    x->to = m->to;
    g->at = wall;
}

static void take_report(struct tally *t, vi_time now, vi_time wall, struct tally_move *x,
                        const struct gain_message *m)
{
    if (m->domain[0])
        take_announced(t, now, x);
    if (m->what != GAIN_BEGINS)
        take_arrival(x, wall, m);
    else if (!x->has_moved)
        x->is.gain.before = shares_least(x->is.gain.before, m->before);

    x->reports++;
    x->tries = 0;
    x->due = now + TALLY_SETTLES + span_of(t);
}

int tally_report(struct tally *t, vi_time now, vi_time wall, const struct gain_message *m,
                 const char *name)
{
    struct tally_move *x = open_move(t, &m->env);
    if (m->what == GAIN_ANNOUNCED) {
        announce(t, now, m);
        return 0;
    }

    if (x && (turns(t, wall, x, m) || now - x->began > TALLY_LONGEST)) {
        end(t, x, GAIN_UNSETTLED, "");
        x = NULL;
    }
    if (!x && !(x = begin(t, now, m, name)))
        return VI_EFULL;
    take_report(t, now, wall, x, m);
    return 0;
}

/* ---- rounds ---- */

bool tally_round_due(struct tally *t, vi_time now, struct tally_round *out)
{
    for (struct tally_move *x = t->move; x < t->move + TALLY_MOVES; x++) {
        if (!is_open(x) || (!x->lacks_before && now < x->due))
            continue;

        *out = (struct tally_round){.id = x->id,
                                    .reports = x->reports,
                                    .is_before = x->lacks_before,
                                    .env = x->is.env,
                                    .to = x->to,
                                    .span_s = x->lacks_before ? tally_span_before_s(t) : t->span_s};
        if (!x->lacks_before)
            x->due = VI_NEVER;
        x->lacks_before = false;
        return true;
    }
    return false;
}

/* The slowest guest may be on any host, so a figure needs the answers of all. */
static void conclude(struct tally *t, struct tally_move *x, const struct tally_round *r)
{
    if (r->all.migrating || (!r->lack && r->all.young && r->all.share <= 0)) {
        end(t, x, GAIN_UNSETTLED, "");
    } else if (r->lack) {
        end(t, x, r->lack, r->host);
    } else if (r->all.share > 0) {
        x->is.gain.measured = r->all.share;
        x->is.gain.span_s = r->span_s;
        end(t, x, GAIN_MEASURED, r->all.guest);
    } else {
        end(t, x, r->all.running ? GAIN_IDLE : GAIN_ENDED, "");
    }
}

void tally_round_ended(struct tally *t, vi_time now, const struct tally_round *r)
{
    struct tally_move *x = open_move(t, &r->env);
    if (!x || x->id != r->id)
        return;
    if (r->is_before) {
        x->is.gain.before = shares_least(x->is.gain.before, r->all.share);
        return;
    }
    if (x->reports != r->reports)
        return; /* a further migration has set a new time */

    bool is_incomplete = r->lack || r->all.young;
    bool may_wait = r->all.migrating ? now - x->began <= TALLY_LONGEST
                                     : is_incomplete && ++x->tries < TALLY_TRIES;
    if (may_wait)
        x->due = now + span_of(t);
    else
        conclude(t, x, r);
}

/* ---- the store, and lists ---- */

bool tally_next_change(struct tally *t, unsigned *place, bool *is_news)
{
    for (struct tally_move *x = t->move; x < t->move + TALLY_MOVES; x++) {
        if (!x->is_unsaved)
            continue;
        *place = (unsigned)(x - t->move);
        *is_news = x->is_untold;
        x->is_unsaved = x->is_untold = false;
        return true;
    }
    return false;
}

void tally_load(struct tally *t, unsigned place, const struct gain_record *r)
{
    if (place >= TALLY_MOVES)
        return;

    struct tally_move *x = &t->move[place];
    *x = (struct tally_move){.is = *r, .has_moved = true};
    if (is_open(x))
        end(t, x, GAIN_RESTARTED, "");
}

void tally_list_add(struct gain_list *list, const struct gain *g)
{
    unsigned i = list->n;

    if (list->n < GAIN_TOLD)
        list->n++;
    for (; i > 0 && list->gain[i - 1].at < g->at; i--)
        if (i < GAIN_TOLD)
            list->gain[i] = list->gain[i - 1];
    if (i < GAIN_TOLD)
        list->gain[i] = *g;
}

void tally_list(const struct tally *t, const struct vi_id *env, struct gain_list *out)
{
    out->n = 0;
    for (const struct tally_move *x = t->move; x < t->move + TALLY_MOVES; x++)
        if (x->has_moved && vi_id_equal(&x->is.env, env))
            tally_list_add(out, &x->is.gain);
}
