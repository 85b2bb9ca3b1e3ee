/* Encodes and decodes what news_wire.h describes. */
#include "peer/daemon/answers/news_wire.h"

#include "peer/base/err.h"

#define VERSION     1
#define MOST_MS     ((uint64_t)1 << 40)
#define MOST_NUMBER ((uint64_t)1 << 62)

/* clang-format off */
const struct codec news_question_codec = CODEC(news_question, CODEC_UNBOUNDED, F_TUPLE(
    F_CONST(VERSION),
    F_UINT(news_question, since_s, NEWS_SINCE_MAX),
    F_UINT(news_question, at.kind, NEWS_MOVED),
    F_UINT(news_question, at.number, MOST_NUMBER),
    F_BOOL(news_question, at.within)));

static const struct codec item_codec = CODEC(news_item, CODEC_UNBOUNDED, F_TUPLE(
    F_UINT(news_item, kind, NEWS_FAILED),
    F_UINT(news_item, number, MOST_NUMBER),
    F_TEXT(news_item, text),
    F_WHEN(news_item, kind, ~IS(NEWS_WARNING),
        F_TEXT(news_item, guest),
        F_TEXT(news_item, from),
        F_TEXT(news_item, to),
        F_TEXT(news_item, environment)),
    F_WHEN(news_item, kind, ~(IS(NEWS_WARNING) | IS(NEWS_ARRIVED)), F_BOOL(news_item, undecided)),
    F_WHEN(news_item, kind, IS(NEWS_ARRIVED), F_BOOL(news_item, taken_over)),
    F_WHEN(news_item, kind, ~IS(NEWS_WARNING),
        F_PARTS(news_item, ago_s, 1000, 0, MOST_MS),
        F_PARTS(news_item, duration_s, 1000, 0, MOST_MS),
        F_PARTS(news_item, pause_s, 1000, 0, MOST_MS),
        F_ANY(news_item, bytes),
        F_ANY(news_item, memory_mib))));

static const struct codec page_codec = CODEC(news_page, CODEC_UNBOUNDED, F_TUPLE(
    F_CONST(VERSION),
    F_ANY(news_page, suggestions),
    F_BOOL(news_page, more),
    F_LIST(news_page, item, n, F_STRUCT(news_page, item[0], item_codec))));
/* clang-format on */

static unsigned stage(enum news_kind kind)
{
    return kind > NEWS_MOVED ? NEWS_MOVED : kind;
}

struct news_place news_behind(const struct news_item *i)
{
    return (struct news_place){.kind = stage(i->kind), .number = i->number, .within = true};
}

bool news_is_behind(const struct news_item *i, const struct news_place *at)
{
    if (stage(i->kind) != at->kind)
        return stage(i->kind) > at->kind;
    if (!at->within)
        return true;
    /* What is over comes the latest first. */
    return at->kind == NEWS_MOVED ? i->number < at->number : i->number > at->number;
}

/* A clock that was set can give any time. */
static double believable(double seconds)
{
    return seconds > 0 && seconds < (double)MOST_MS / 1000 ? seconds : 0;
}

int news_page_encode(const struct news_page *p, uint8_t *out, size_t cap)
{
    struct news_page fits = *p;
    int len;
    for (struct news_item *i = fits.item; i < fits.item + fits.n; i++) {
        i->ago_s = believable(i->ago_s);
        i->duration_s = believable(i->duration_s);
        i->pause_s = believable(i->pause_s);
    }

    while ((len = codec_encode(&page_codec, &fits, out, cap)) < 0 && fits.n > 1) {
        fits.n--;
        fits.more = true;
    }
    return len;
}

int news_page_decode(struct news_page *p, const uint8_t *data, size_t len)
{
    int err = codec_decode(&page_codec, p, data, len);
    return p->more && p->n == 0 ? VI_EPROTO : err; /* it would be asked again and again */
}
