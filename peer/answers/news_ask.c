/* The method `domain.news`: asks all living members what news.c tells, and puts their answers
 * together. */
#include "peer/answers/news.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/err.h"
#include "peer/daemon/rpc_fields.h"

#define PAGES_MOST 1024 /* datagrams of all hosts together, so that the answer fits */
#define THIS_HOST  0    /* its place in the roll */

struct body {
    uint16_t len;
    uint8_t bytes[CALL_BODY_MAX];
};

struct told {
    unsigned n, cap;
    struct body *page;
    struct news_place at;
};

struct news_round {
    struct rpc_call *call;
    unsigned since_s, pages_most;
    struct roll roll; /* a host has answered when all its pages have come that there is room for */
    struct told told[ROLL_MAX];
};

static void write_migration(struct vi_writer *w, const struct news_item *i)
{
    static const char *const kinds[] = {
        [NEWS_MOVED] = "moved", [NEWS_ARRIVED] = "arrived", [NEWS_FAILED] = "failed"};
    bool over = i->kind >= NEWS_MOVED;
    vi_open_map(w);
    put_text(w, "guest", i->guest);
    put_text(w, "from", i->from);
    put_text(w, "to", i->to);
    put_uint(w, "memory_mib", i->memory_mib);
    if (over) {
        put_uint(w, "seq", i->number);
        put_text(w, "kind", kinds[i->kind]);
        put_number(w, "at", (double)vi_clock_wall() / 1e6 - i->ago_s);
    } else
        put_bool(w, "undecided", i->undecided);
    put_text_if_any(w, "environment", i->environment);
    put_text_if_any(w, "why", i->text);
    if (i->bytes)
        put_uint(w, "bytes", i->bytes);
    if (over && i->duration_s > 0)
        put_number(w, "duration_s", i->duration_s);
    if (over && i->pause_s > 0)
        put_number(w, "pause_s", i->pause_s);
    vi_close(w);
}

static void write_takeover(struct vi_writer *w, const struct news_item *i)
{
    vi_open_map(w);
    put_text(w, "guest", i->guest);
    put_text(w, "from", i->from);
    put_text(w, "to", i->to);
    put_uint(w, "seq", i->number);
    put_number(w, "at", (double)vi_clock_wall() / 1e6 - i->ago_s);
    vi_close(w);
}

static void write_warning(struct vi_writer *w, const struct news_item *i)
{
    vi_write_str(w, i->text);
}

enum list { LIST_WARNINGS, LIST_MIGRATIONS, LIST_PAST, LIST_TAKEOVERS, LISTS };

static const struct {
    const char *name;
    void (*write)(struct vi_writer *w, const struct news_item *i);
} lists[LISTS] = {[LIST_WARNINGS] = {"warnings", write_warning},
                  [LIST_MIGRATIONS] = {"migrations", write_migration},
                  [LIST_PAST] = {"past", write_migration},
                  [LIST_TAKEOVERS] = {"takeovers", write_takeover}};

static enum list list_of(const struct news_item *i)
{
    if (i->kind < NEWS_MOVED)
        return i->kind == NEWS_WARNING ? LIST_WARNINGS : LIST_MIGRATIONS;
    return i->taken_over ? LIST_TAKEOVERS : LIST_PAST;
}

static void write_list(struct vi_writer *w, const struct told *h, enum list list)
{
    struct news_page p;
    put_array(w, lists[list].name);
    for (unsigned i = 0; i < h->n; i++) {
        (void)news_page_decode(&p, h->page[i].bytes, h->page[i].len); /* it was decoded before */
        for (unsigned k = 0; k < p.n; k++)
            if (list_of(&p.item[k]) == list)
                lists[list].write(w, &p.item[k]);
    }
    vi_close(w);
}

static void write_host(struct vi_writer *w, const struct roll_host *who, const struct told *h)
{
    struct news_page last;
    (void)news_page_decode(&last, h->page[h->n - 1].bytes, h->page[h->n - 1].len);
    vi_open_map(w);
    put_text(w, "host", who->name);
    put_id(w, "id", &who->id);
    put_uint(w, "suggestions", last.suggestions);
    put_flag(w, "more", last.more);
    for (enum list list = 0; list < LISTS; list++)
        write_list(w, h, list);
    vi_close(w);
}

static void answer_client(void *state)
{
    struct news_round *q = state;

    struct vi_writer *w = rpc_begin_map(q->call);
    put_array(w, "hosts");
    for (unsigned i = 0; i < q->roll.n; i++)
        if (q->roll.host[i].answered)
            write_host(w, &q->roll.host[i], &q->told[i]);
    vi_close(w);
    roll_write_missing(w, &q->roll);
    rpc_end(q->call);
}

static bool take_page(void *state, unsigned host, int err, const uint8_t *bytes, size_t len)
{
    struct news_round *q = state;
    struct told *h = &q->told[host];
    struct news_page p;
    if (err || len > CALL_BODY_MAX || news_page_decode(&p, bytes, len))
        return false;

    for (unsigned i = 0; i < p.n; i++) {
        if (!news_is_behind(&p.item[i], &h->at))
            return false; /* it repeats itself, so it would never end */
        h->at = news_behind(&p.item[i]);
    }
    if (h->n == h->cap) {
        unsigned cap = h->cap ? 2 * h->cap : 1;
        struct body *more = realloc(h->page, cap * sizeof *more);
        if (!more)
            return false;
        h->page = more;
        h->cap = cap;
    }
    memcpy(h->page[h->n].bytes, bytes, len);
    h->page[h->n++].len = (uint16_t)len;
    q->roll.host[host].answered = !p.more || h->n >= q->pages_most;
    return !q->roll.host[host].answered;
}

static int ask_for_page(void *state, unsigned host, struct vi_id *to, uint8_t out[CALL_BODY_MAX])
{
    struct news_round *q = state;
    struct news_question question = {.since_s = q->since_s, .at = q->told[host].at};
    *to = q->roll.host[host].id;
    return host == THIS_HOST ? GATHER_SKIP
                             : encode_as(news_question, &question, out, CALL_BODY_MAX);
}

static void free_pages(void *state)
{
    struct news_round *q = state;
    for (unsigned i = 0; i < q->roll.n; i++)
        free(q->told[i].page);
}

static const struct gather_kind news_gathering = {.method = CALL_NEWS,
                                                  .at_once = 8,
                                                  .open_max = 2,
                                                  .size = sizeof(struct news_round),
                                                  .question = ask_for_page,
                                                  .answer = take_page,
                                                  .done = answer_client,
                                                  .release = free_pages};

static void take_own_pages(struct daemon *d, struct news_round *q)
{
    uint8_t out[CALL_BODY_MAX];
    struct news_question question = {.since_s = q->since_s};
    int n;
    do {
        question.at = q->told[THIS_HOST].at;
        n = answers_news_own(d, &question, out);
    } while (n > 0 && take_page(q, THIS_HOST, 0, out, (size_t)n));
}

void answers_do_domain_news(struct daemon *d, struct rpc_call *call)
{
    struct news_round *q;
    uint64_t since = 86400;
    if (!rpc_param_uint(call, "since_s", NEWS_SINCE_MAX, &since))
        return;

    q = gather_new(d->gathers, &news_gathering);
    if (!q) {
        rpc_error(call, VI_EFULL, "too many such questions are under way; try again in a moment");
        return;
    }

    *q = (struct news_round){call, (unsigned)since, .pages_most = PAGES_MOST / ROLL_MAX};
    roll_add(&q->roll, &d->me.id, d->me.name);
    take_own_pages(d, q);
    roll_add_others(&q->roll, d);
    q->pages_most = PAGES_MOST / q->roll.n;
    gather_begin(q, q->roll.n);
}
