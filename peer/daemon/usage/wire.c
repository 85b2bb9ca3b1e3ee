/* See wire.h. */
#include "peer/daemon/usage/wire.h"

#include <string.h>
#include <time.h>

#include "peer/base/bytes.h"
#include "peer/base/text.h"
#include "peer/daemon/net/net.h"

#define AMOUNT_MAX (INT64_C(1) << 62)
#define GUEST_AT   6
#define DAY_AT     (VI_ID_SIZE - 4)
#define PAGE_HEAD  32 /* bytes */

_Static_assert((CALL_BODY_MAX - PAGE_HEAD) / USAGE_ROW_MAX == USAGE_PAGE_ROWS,
               "a page is one answer");

/* clang-format off */
const struct codec usage_row_codec = CODEC(usage_row, CODEC_UNBOUNDED, F_TUPLE(
    F_BYTES(usage_row, env),
    F_NAME(usage_row, name, vi_text_is_utf8),
    F_NAME(usage_row, home, vi_text_is_utf8),
    F_NAME(usage_row, owner, vi_text_is_utf8),
    F_ROUNDED(usage_row, used.cpu_s, 1000000, AMOUNT_MAX),
    F_ROUNDED(usage_row, used.memory_mib_s, 10, AMOUNT_MAX),
    F_ROUNDED(usage_row, used.disk_mib_s, 10, AMOUNT_MAX),
    F_ADDED(
        F_ROUNDED(usage_row, used.vcpu_s, 10000, AMOUNT_MAX),
        F_ROUNDED(usage_row, used.with_vcpus_mib_s, 10, AMOUNT_MAX),
        F_OPTIONAL(F_NAME(usage_row, guest, vi_text_is_utf8),
            F_OPTIONAL(F_BYTES(usage_row, host), F_NAME(usage_row, domain, vi_text_is_utf8)))),
    F_LATER));

const struct codec usage_question_codec = CODEC(usage_question, CODEC_UNBOUNDED, F_TUPLE(
    F_VERSION(1),
    F_BYTES(usage_question, after),
    F_ANY(usage_question, first),
    F_ANY(usage_question, last),
    F_BYTES(usage_question, env),
    F_TEXT(usage_question, name),
    F_TEXT(usage_question, home),
    F_OPTIONAL(F_ANY(usage_question, ticket), F_UINT(usage_question, page, UINT16_MAX),
        F_OPTIONAL(F_BOOL(usage_question, by_guest),
                   F_UINT(usage_question, subject, USAGE_COPY_ME)))));

const struct codec usage_page_codec = CODEC(usage_page, CODEC_UNBOUNDED, F_TUPLE(
    F_VERSION(1),
    F_BYTES(usage_page, next),
    F_LIST(usage_page, row, n, F_STRUCT(usage_page, row[0], usage_row_codec)),
    F_OPTIONAL(F_NAME(usage_page, missing, vi_text_is_printable)),
    F_LATER));
/* clang-format on */

bool usage_same_account(const struct usage_row *a, const struct usage_row *b)
{
    return vi_id_equal(&a->env, &b->env) && !strcmp(a->owner, b->owner) &&
           !strcmp(a->guest, b->guest) && vi_id_equal(&a->host, &b->host) &&
           !strcmp(a->domain, b->domain);
}

struct usage_row usage_receipt_row(struct usage_row source, struct usage_receipt r)
{
    source.used = (struct usage_amount){.cpu_s = r.copied, .memory_mib_s = r.retired};
    return source;
}

bool usage_is_receipt(const struct usage_row *r)
{
    return vi_id_is_zero(&r->env) && (r->domain[0] || !vi_id_is_zero(&r->host));
}

bool usage_receipt_shows_loss(const struct usage_row *r, uint32_t since)
{
    double copied = r->used.cpu_s, retired = r->used.memory_mib_s;

    return usage_is_receipt(r) && copied < 1 && retired >= since;
}

unsigned usage_rows_in_page(const struct usage_question *q)
{
    unsigned row = USAGE_ROW_MAX + (q->by_guest ? USAGE_GUEST_MAX : 0U) +
                   (q->subject == USAGE_RETIRED ? USAGE_SOURCE_MAX : 0U);

    return (CALL_BODY_MAX - PAGE_HEAD) / row;
}

static void mix_into(struct vi_id *key, unsigned from, const struct vi_id *id, const char *name)
{
    struct vi_id hash;

    vi_id_hash(&hash, "violin usage in detail", id, sizeof *id, name, strlen(name));
    for (unsigned i = from; i < DAY_AT; i++)
        key->b[i] ^= hash.b[i];
}

struct vi_id usage_key(const struct usage_row *r, uint32_t day)
{
    struct vi_id key;

    vi_id_hash(&key, "violin usage", &r->env, sizeof r->env, r->owner, strlen(r->owner));
    if (r->domain[0] || !vi_id_is_zero(&r->host))
        mix_into(&key, 0, &r->host, r->domain);
    if (r->guest[0])
        mix_into(&key, GUEST_AT, &r->env, r->guest);

    put_be(key.b + DAY_AT, 4, day);
    return key;
}

uint32_t usage_day_of(const struct vi_id *key)
{
    return get_be32(key->b + DAY_AT);
}

bool usage_parse_day(const char *text, uint32_t *day)
{
    struct tm tm = {0};
    const char *end = strptime(text, "%Y-%m-%d", &tm);
    int typed = tm.tm_mday;
    time_t at = end && !*end ? timegm(&tm) : -1;

    *day = (uint32_t)(at / (USAGE_DAY / VI_SEC));
    return at >= 0 && tm.tm_mday == typed;
}

bool usage_is_asked(const struct usage_question *q, const struct usage_row *r, uint32_t day)
{
    return day >= q->first && day <= q->last &&
           (vi_id_is_zero(&q->env) || vi_id_equal(&q->env, &r->env)) &&
           (!q->name[0] || !strcmp(q->name, r->name)) && (!q->home[0] || !strcmp(q->home, r->home));
}
