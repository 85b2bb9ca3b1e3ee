/* The method `domain.news`: asks all living members what news.c tells, and puts their answers
 * together. */
#include "peer/daemon/answers/news_wire.h"
#include "peer/daemon/answers/pages.h"
#include "peer/base/err.h"
#include "peer/daemon/core/rpc_fields.h"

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

static void write_list(struct vi_writer *w, const struct page *page, unsigned n, enum list list)
{
    struct news_page p;
    put_array(w, lists[list].name);
    for (unsigned i = 0; i < n; i++) {
        (void)news_page_decode(&p, page[i].bytes, page[i].len); /* it was decoded before */
        for (unsigned k = 0; k < p.n; k++)
            if (list_of(&p.item[k]) == list)
                lists[list].write(w, &p.item[k]);
    }
    vi_close(w);
}

static void write_host(struct vi_writer *w, const struct page *page, unsigned n)
{
    struct news_page last;
    (void)news_page_decode(&last, page[n - 1].bytes, page[n - 1].len);
    put_uint(w, "suggestions", last.suggestions);
    put_flag(w, "more", last.more);
    for (enum list list = 0; list < LISTS; list++)
        write_list(w, page, n, list);
}

static int follow(struct page *question, const struct page *page)
{
    struct news_question q;
    struct news_page p;
    if (decode_as(news_question, &q, question->bytes, question->len) ||
        news_page_decode(&p, page->bytes, page->len))
        return VI_EPROTO;

    for (unsigned i = 0; i < p.n; i++) {
        if (!news_is_behind(&p.item[i], &q.at))
            return VI_EPROTO; /* it repeats itself, so it would never end */
        q.at = news_behind(&p.item[i]);
    }
    question->len = codec_encode_fitting(&news_question_codec, &q, question->bytes, CALL_BODY_MAX);
    return p.more;
}

void answers_do_domain_news(struct daemon *d, struct rpc_call *call)
{
    static struct pages_kind news = {CALL_NEWS,        .most = 1024,
                                     .own_most = 16,   .answer = answers_news_answer,
                                     .follow = follow, .write_host = write_host};
    struct page question;
    uint64_t since = 86400;
    if (!rpc_param_uint(call, "since_s", NEWS_SINCE_MAX, &since))
        return;

    struct news_question q = {.since_s = (unsigned)since};
    question.len = codec_encode_fitting(&news_question_codec, &q, question.bytes, CALL_BODY_MAX);
    pages_ask(d, call, &news, &question);
}
