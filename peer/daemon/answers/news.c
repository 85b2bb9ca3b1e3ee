/* Tells other members this host's warnings, and which of its guests migrate, did lately or were
 * taken over (CALL_NEWS). */
#include "peer/daemon/answers/internal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/daemon/answers/news_wire.h"
#include "peer/base/err.h"

#define PAST_MOST 256 /* migrations that are over; a host tells no older ones */

/* ---- this host's migrations that are over ---- */

struct past {
    vi_time wall; /* µs since 1970 */
    struct news_item item;
};

struct news {
    uint64_t newest; /* number of the latest row of the history that was looked at */
    unsigned n;
    struct past past[PAST_MOST]; /* the latest first */
};

static void copy_word(char *out, size_t cap, const struct event *ev, const char *name)
{
    const char *value = event_word_of(ev, name);
    snprintf(out, cap, "%s", value ? value : "");
}

/* The host that lost the guest has a record with the same words, if it has come back. */
static bool read_takeover(struct past *p, const struct event *ev, const char *me)
{
    struct news_item *i = &p->item;
    const char *from = event_word_of(ev, "from"), *to = event_word_of(ev, "to");
    if (strcmp(ev->kind, "protect") != 0 || !from || !to || strcmp(to, me) != 0)
        return false;

    *p = (struct past){.item = {.kind = NEWS_ARRIVED, .taken_over = true}};
    snprintf(i->guest, sizeof i->guest, "%s", ev->subject);
    snprintf(i->from, sizeof i->from, "%s", from);
    snprintf(i->to, sizeof i->to, "%s", to);
    snprintf(i->text, sizeof i->text, "%s had fallen silent", from);
    return true;
}

/* False: the event is not about the end of a migration. */
static bool read_migration(struct past *p, const struct event *ev)
{
    struct news_item *i = &p->item;
    bool failed = !strcmp(ev->kind, "failed");
    if ((!failed && strcmp(ev->kind, "moved") != 0 && strcmp(ev->kind, "arrived") != 0) ||
        !event_word_of(ev, "to"))
        return false;
    memset(p, 0, sizeof *p);
    i->kind = failed ? NEWS_FAILED : ev->kind[0] == 'm' ? NEWS_MOVED : NEWS_ARRIVED;
    snprintf(i->guest, sizeof i->guest, "%s", ev->subject);
    copy_word(i->from, sizeof i->from, ev, "from");
    copy_word(i->to, sizeof i->to, ev, "to");
    copy_word(i->environment, sizeof i->environment, ev, "environment");
    if (failed) { /* the sentence has the reason at its end */
        const char *reason = strstr(ev->text, ": ");
        snprintf(i->text, sizeof i->text, "%s", reason ? reason + 2 : ev->text);
    } else
        copy_word(i->text, sizeof i->text, ev, "why");
    for (unsigned k = 0; k < ev->n_numbers; k++) {
        const struct event_number *x = &ev->numbers[k];
        if (!strcmp(x->name, "duration_s"))
            i->duration_s = x->value;
        else if (!strcmp(x->name, "pause_s"))
            i->pause_s = x->value;
        else if (!strcmp(x->name, "bytes") && x->value >= 0 && x->value < 1e18)
            i->bytes = (uint64_t)x->value;
        else if (!strcmp(x->name, "memory_mib") && x->value >= 0 && x->value < 1e12)
            i->memory_mib = (uint64_t)x->value;
    }
    return true;
}

struct reading {
    const char *me; /* this host's name */
    uint64_t until, newest;
    unsigned n;
    struct past *past; /* [PAST_MOST] */
};

static bool one_row(void *arg, uint64_t seq, vi_time wall, const void *record, size_t len)
{
    struct reading *r = arg;
    struct past *p = &r->past[r->n];
    struct event ev;
    if (seq <= r->until || vi_clock_wall() - wall > NEWS_SINCE_MAX * VI_SEC)
        return false;
    if (seq > r->newest)
        r->newest = seq;
    if (event_read(&ev, record, len) || !(read_migration(p, &ev) || read_takeover(p, &ev, r->me)))
        return true;
    p->wall = wall;
    p->item.number = seq;
    return ++r->n < PAST_MOST;
}

/* Reads only the rows that came since the last time. */
static void read_history(struct daemon *d, struct news *s)
{
    struct reading r = {.me = d->me.name, .until = s->newest, .newest = s->newest};
    unsigned stay;
    r.past = malloc(PAST_MOST * sizeof *r.past);
    if (!r.past)
        return;
    if (store_history_back(d->store, one_row, &r))
        daemon_warn(d, WARN_STORE, "%s", store_error(d->store));
    else {
        stay = s->n < PAST_MOST - r.n ? s->n : PAST_MOST - r.n;
        memmove(s->past + r.n, s->past, stay * sizeof *s->past);
        memcpy(s->past, r.past, r.n * sizeof *r.past);
        s->n = r.n + stay;
        s->newest = r.newest;
    }
    free(r.past);
}

/* ---- this host's answer ---- */

/* Adds an item, unless the asker has it. False: the page is full. */
static bool add(struct news_page *p, const struct news_question *q, const struct news_item *i)
{
    if (!news_is_behind(i, &q->at))
        return true;
    if (p->n == NEWS_PAGE) {
        p->more = true;
        return false;
    }
    p->item[p->n++] = *i;
    return true;
}

static bool add_warnings(struct daemon *d, struct news_page *p, const struct news_question *q)
{
    for (unsigned i = 0; i < WARNINGS; i++) {
        struct news_item x = {.kind = NEWS_WARNING, .number = i};
        snprintf(x.text, sizeof x.text, "%s", daemon_warning(d, i));
        if (x.text[0] && !add(p, q, &x))
            return false;
    }
    return true;
}

static bool add_migrating(struct daemon *d, struct news_page *p, const struct news_question *q)
{
    struct handover_view v;
    for (unsigned pos = 0; handover_next(d->handovers, &pos, &v);) {
        struct news_item x = {.kind = NEWS_MIGRATING, .number = pos, .undecided = v.undecided};
        const struct env *e = envs_by_id(d, &v.guest->env);
        bool source = v.role == HANDOVER_SOURCE;
        const char *why = handover_progress(d, &v.id, &x.bytes);
        if (v.over && !v.undecided)
            continue;
        snprintf(x.guest, sizeof x.guest, "%s", v.guest->name);
        snprintf(source ? x.to : x.from, sizeof x.to, "%s", net_member_name(d, &v.peer));
        snprintf(source ? x.from : x.to, sizeof x.to, "%s", d->me.name);
        snprintf(x.environment, sizeof x.environment, "%s", e ? e->def.name : "");
        snprintf(x.text, sizeof x.text, "%s", v.undecided && v.why[0] ? v.why : why);
        x.ago_s = (double)(daemon_now() - v.since) / 1e6;
        x.memory_mib = v.guest->kb / 1024;
        if (!add(p, q, &x))
            return false;
    }
    return true;
}

static void add_past(struct daemon *d, struct news_page *p, const struct news_question *q)
{
    struct news *s = d->news ? d->news : (d->news = calloc(1, sizeof *s));
    vi_time now = vi_clock_wall();
    if (!s)
        return;
    if (q->at.kind < NEWS_MOVED) /* further pages need no new look */
        read_history(d, s);
    for (unsigned i = 0; i < s->n; i++) {
        struct news_item *x = &s->past[i].item;
        x->ago_s = (double)(now - s->past[i].wall) / 1e6;
        if (x->ago_s > q->since_s || !add(p, q, x))
            return;
    }
}

int answers_news_answer(struct daemon *d, const uint8_t *body, size_t len, uint8_t *out)
{
    struct news_page p = {.n = 0};
    struct news_question q;
    if (decode_as(news_question, &q, body, len))
        return VI_EPROTO;
    if (!host_recovered(d))
        return VI_EAGAIN; /* the handovers of its last run aren't known yet */
    p.suggestions = answers_todo_count(d);
    if (add_warnings(d, &p, &q) && add_migrating(d, &p, &q))
        add_past(d, &p, &q);
    return news_page_encode(&p, out, CALL_BODY_MAX);
}
