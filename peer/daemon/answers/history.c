/* `violin history`: reads the events that the store keeps, also over restarts. */
#include "peer/daemon/answers/internal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/err.h"
#include "peer/daemon/core/history.h"
#include "peer/daemon/core/rpc_fields.h"

struct asked {
    struct history_filter filter;
    struct history_summary sum;
    unsigned limit, n, rows;
    vi_time oldest;
    struct event *record; /* those that match, the latest first */
};

static bool one(void *arg, uint64_t seq, vi_time wall, const void *record, size_t len)
{
    struct asked *a = arg;
    struct event ev;
    a->rows++;
    a->oldest = wall;
    if (event_read(&ev, record, len)) /* damaged, or of a later release: leaves it out */
        return true;
    ev.seq = seq;
    ev.wall = wall;
    if (!history_match(&a->filter, &ev))
        return true;
    history_count(&a->sum, &ev);
    if (a->n < a->limit)
        a->record[a->n++] = ev;
    return true;
}

static void write_summary(struct vi_writer *w, const struct asked *a)
{
    const struct history_summary *s = &a->sum;
    put_map(w, "summary");
    put_uint(w, "records", s->records);
    put_uint(w, "moved", s->moved);
    put_uint(w, "arrived", s->arrived);
    put_uint(w, "failed", s->failed);
    put_uint(w, "takeovers", s->takeovers);
    put_uint(w, "environments", s->environments);
    put_number(w, "bytes", s->bytes);
    if (s->pauses)
        put_number(w, "mean_pause_s", s->pause_s / s->pauses);
    vi_close(w);
}

static void write_all(struct daemon *d, struct vi_writer *w, const struct asked *a)
{
    vi_open_map(w);
    put_text(w, "host", d->me.name);
    put_map(w, "kept");
    put_uint(w, "records", a->rows);
    put_uint(w, "most", STORE_HISTORY_MAX);
    put_uint(w, "days", (uint64_t)(STORE_HISTORY_AGE / (24 * VI_HOUR)));
    if (a->rows)
        put_number(w, "since", (double)a->oldest / 1e6);
    vi_close(w);
    write_summary(w, a);
    put_array_of(w, "records", a->n);
    for (unsigned i = a->n; i-- > 0;)
        event_write(w, &a->record[i]);
    vi_close(w);
}

#define LATEST 5

struct latest {
    unsigned n;
    struct event ev[LATEST];
};

static bool one_of_latest(void *arg, uint64_t seq, vi_time wall, const void *record, size_t len)
{
    struct latest *l = arg;
    struct event *ev = &l->ev[l->n];
    if (event_read(ev, record, len) || !strcmp(ev->kind, "audit") || !strcmp(ev->kind, "started"))
        return true;
    ev->seq = seq;
    ev->wall = wall;
    return ++l->n < LATEST;
}

void answers_history_latest(struct daemon *d, struct vi_writer *w)
{
    struct latest l = {.n = 0};
    daemon_store_check(d, store_history_back(d->store, one_of_latest, &l));
    vi_write_array(w, l.n);
    for (unsigned i = l.n; i-- > 0;)
        event_write(w, &l.ev[i]);
}

/* Reads whose events are wanted: guest:NAME, env:NAME, host:NAME, or a name that stands for only
 * one thing. It may also be of something that doesn't exist any more. */
static bool subject(struct daemon *d, struct rpc_call *call, struct history_filter *f)
{
    const char *text = rpc_text(call, "subject");
    const char *name;
    unsigned what;
    if (!text[0])
        return true;
    what = answers_name_means(d, text, &name);
    if (what & (what - 1)) {
        answers_name_ambiguous(call, name, what);
        return false;
    }
    f->what = what;
    if (strlen(name) >= sizeof f->subject)
        return rpc_refuse(call, VI_EINVAL, "`%s` is too long to be a name", name);
    if (what != DAEMON_IS_HOST || strcmp(name, d->me.name)) /* else all events match */
        snprintf(f->subject, sizeof f->subject, "%s", name);
    return true;
}

static bool wanted(struct daemon *d, struct rpc_call *call, struct asked *a)
{
    const char *kinds = rpc_text(call, "kind");
    uint64_t since = rpc_number(call, "since_s");
    uint64_t limit = rpc_number_or(call, "limit", 100);
    char bad[32];
    if (!subject(d, call, &a->filter))
        return false;
    if (kinds[0] && history_kinds(&a->filter, kinds, bad, sizeof bad))
        return rpc_refuse(
            call, VI_EINVAL,
            "`%s` is not a kind of event in the history; `violin history --help` lists them", bad);
    a->filter.since = since ? vi_clock_wall() - (vi_time)since * VI_SEC : INT64_MIN;
    a->limit = (unsigned)limit;
    return true;
}

void answers_do_history(struct daemon *d, struct rpc_call *call)
{
    struct asked a = {0};
    if (!wanted(d, call, &a) || !(a.record = rpc_state(call, (a.limit + 1) * sizeof *a.record)))
        return;
    if (store_history_back(d->store, one, &a)) {
        rpc_error(call, VI_EIO, "%s", store_error(d->store));
        return;
    }

    write_all(d, rpc_begin(call), &a);
    rpc_end(call);
}
