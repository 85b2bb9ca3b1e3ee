/* The method `domain.news`: each host's warnings, which of its guests migrate, did lately or
 * were taken over, and what jobs have done there. */
#include "peer/daemon/answers/internal.h"

#include <stdlib.h>
#include <string.h>

#include "peer/base/err.h"
#include "peer/base/fields.h"
#include "peer/daemon/remote/remote.h"

#define PAST_MOST  256  /* migrations and failovers that are over; a host tells no older ones */
#define PAST_BYTES 1280 /* of one, as a map */

/* ---- what is over: the history is long, so its rows are read only once ---- */

struct past {
    vi_time wall;
    bool is_takeover;
    size_t len;
    uint8_t map[PAST_BYTES];
};

struct news {
    uint64_t newest; /* number of the latest row of the history that was looked at */
    unsigned n;
    struct past past[PAST_MOST]; /* the latest first */
};

static double number_of(const struct event *ev, const char *name)
{
    for (unsigned i = 0; i < ev->n_numbers; i++)
        if (!strcmp(ev->numbers[i].name, name) && ev->numbers[i].value > 0)
            return ev->numbers[i].value;
    return 0;
}

static void write_outcome(struct vi_writer *w, const struct event *ev)
{
    const char *cause = strstr(ev->text, ": "); /* a failure's sentence ends with it */

    put_text(w, "kind", ev->kind);
    put_uint(w, "memory_mib", (uint64_t)number_of(ev, "memory_mib"));
    put_text_if_any(w, "environment", event_word_of(ev, "environment"));
    if (strcmp(ev->kind, "failed"))
        put_text_if_any(w, "why", event_word_of(ev, "why"));
    else
        put_text_if_any(w, "why", cause ? cause + 2 : ev->text);

    if (number_of(ev, "bytes"))
        put_uint(w, "bytes", (uint64_t)number_of(ev, "bytes"));
    if (number_of(ev, "duration_s"))
        put_number(w, "duration_s", number_of(ev, "duration_s"));
    if (number_of(ev, "pause_s"))
        put_number(w, "pause_s", number_of(ev, "pause_s"));
}

/* False: the event is neither the end of a migration nor a failover to this host. The host that
 * lost a guest has a record with the same words, if it has come back. */
static bool read_past(struct past *p, const struct event *ev, uint64_t seq, const char *me)
{
    const char *from = event_word_of(ev, "from"), *to = event_word_of(ev, "to");
    bool is_migration =
        !strcmp(ev->kind, "moved") || !strcmp(ev->kind, "arrived") || !strcmp(ev->kind, "failed");
    struct vi_writer w;

    p->is_takeover = !strcmp(ev->kind, "protect") && from && to && !strcmp(to, me);
    if (!p->is_takeover && !(is_migration && to))
        return false;

    vi_writer_init(&w, p->map, sizeof p->map);
    vi_open_map(&w);
    put_text(&w, "guest", ev->subject);
    put_text_if_any(&w, "uuid", event_word_of(ev, "uuid"));
    put_text(&w, "from", from ? from : "");
    put_text(&w, "to", to);
    put_uint(&w, "seq", seq);
    put_number(&w, "at", (double)p->wall / 1e6);
    if (is_migration)
        write_outcome(&w, ev);
    vi_close(&w);
    p->len = w.len;
    return !w.err;
}

struct reading {
    const char *me; /* this host's name */
    uint64_t until;
    struct news found;
};

static bool read_row(void *arg, uint64_t seq, vi_time wall, const void *record, size_t len)
{
    struct reading *r = arg;
    struct past *p = &r->found.past[r->found.n];
    struct event ev;
    if (seq <= r->until || vi_clock_wall() - wall > NEWS_SINCE_MAX * VI_SEC)
        return false;

    r->found.newest = seq > r->found.newest ? seq : r->found.newest;
    p->wall = wall;
    r->found.n += !event_read(&ev, record, len) && read_past(p, &ev, seq, r->me);
    return r->found.n < PAST_MOST;
}

static void read_new_rows(struct daemon *d, struct news *s)
{
    struct reading *r = malloc(sizeof *r);
    if (!r)
        return;

    r->me = d->me.name;
    r->until = r->found.newest = s->newest;
    r->found.n = 0;
    if (store_history_back(d->store, read_row, r)) {
        daemon_warn(d, WARN_STORE, "%s", store_error(d->store));
    } else {
        unsigned added = r->found.n, stay = s->n < PAST_MOST - added ? s->n : PAST_MOST - added;

        memmove(s->past + added, s->past, stay * sizeof *s->past);
        memcpy(s->past, r->found.past, added * sizeof *s->past);
        s->n = added + stay;
        s->newest = r->found.newest;
    }
    free(r);
}

static void write_past(struct vi_writer *w, const struct news *s, vi_time since, bool takeovers)
{
    put_array(w, takeovers ? "takeovers" : "past");
    for (const struct past *p = s->past; p < s->past + s->n && p->wall >= since; p++)
        if (p->is_takeover == takeovers)
            vi_write_encoded(w, p->map, p->len);
    vi_close(w);
}

/* ---- what is now ---- */

static void write_migration(struct daemon *d, struct vi_writer *w, const struct handover_view *v)
{
    const struct env *e = envs_by_id(d, &v->guest->env);
    bool is_source = v->role == HANDOVER_SOURCE;
    uint64_t bytes = 0;
    const char *why = handover_progress(d, &v->id, &bytes);

    vi_open_map(w);
    put_text(w, "guest", v->guest->name);
    put_text(w, "from", is_source ? d->me.name : net_member_name(d, &v->peer));
    put_text(w, "to", is_source ? net_member_name(d, &v->peer) : d->me.name);
    put_uint(w, "memory_mib", v->guest->kb / 1024);
    put_bool(w, "undecided", v->undecided);
    put_text_if_any(w, "environment", e ? e->def.name : NULL);
    put_text_if_any(w, "why", v->undecided && v->why[0] ? v->why : why);
    if (bytes)
        put_uint(w, "bytes", bytes);
    vi_close(w);
}

void answers_do_host_news(struct daemon *d, struct rpc_call *call)
{
    uint64_t since_s = rpc_number(call, "since_s");
    struct news *s = d->news ? d->news : (d->news = calloc(1, sizeof *s));
    struct handover_view v;
    if (!s || !host_recovered(d)) {
        rpc_error(call, VI_EAGAIN, "the migrations of this host aren't known yet");
        return;
    }

    struct vi_writer *w = rpc_begin_map(call);
    put_uint(w, "suggestions", answers_todo_count(d));
    put_flag(w, "stalled", host_is_stalled(d, daemon_now()));
    put_array(w, "warnings");
    for (unsigned i = 0; i < WARNINGS; i++)
        if (daemon_warning(d, i)[0])
            vi_write_str(w, daemon_warning(d, i));
    vi_close(w);

    put_array(w, "migrations");
    for (unsigned pos = 0; handover_next(d->handovers, &pos, &v);)
        if (!v.over || v.undecided)
            write_migration(d, w, &v);
    vi_close(w);

    put_array(w, "parked");
    for (const struct hv_guest *g = host_first(d); g; g = host_next(d, g))
        if (g->parked)
            vi_write_str(w, UUID_TEXT_OF(&g->uuid));
    vi_close(w);

    vi_time since = vi_clock_wall() - (vi_time)since_s * VI_SEC;
    answers_write_logs(d, w, since);
    read_new_rows(d, s);
    write_past(w, s, since, false);
    write_past(w, s, since, true);
    put_flag(w, "more", s->n == PAST_MOST && s->past[PAST_MOST - 1].wall >= since);
    rpc_end(call);
}

void answers_do_domain_news(struct daemon *d, struct rpc_call *call)
{
    remote_ask_everyone(d, call, rpc_find(answers_for_members, "host.news"),
                        PARAMS(P_NUMBER("since_s", rpc_number_or(call, "since_s", 86400))), NULL);
}
