/* See wire.h. */
#include "peer/daemon/usage/wire.h"

#include <string.h>
#include <time.h>

#include "peer/base/text.h"

#define AMOUNT_MAX (INT64_C(1) << 62)
#define DAY_AT     (VI_ID_SIZE - 4)

/* clang-format off */
const struct codec usage_row_codec = CODEC(usage_row, CODEC_UNBOUNDED, F_TUPLE(
    F_BYTES(usage_row, env),
    F_NAME(usage_row, name, vi_text_is_utf8),
    F_NAME(usage_row, home, vi_text_is_utf8),
    F_NAME(usage_row, owner, vi_text_is_utf8),
    F_ROUNDED(usage_row, used.cpu_s, 1000000, AMOUNT_MAX),
    F_ROUNDED(usage_row, used.memory_mib_s, 10, AMOUNT_MAX),
    F_ROUNDED(usage_row, used.disk_mib_s, 10, AMOUNT_MAX),
    F_LATER));

const struct codec usage_question_codec = CODEC(usage_question, CODEC_UNBOUNDED, F_TUPLE(
    F_VERSION(1),
    F_BYTES(usage_question, after),
    F_ANY(usage_question, first),
    F_ANY(usage_question, last),
    F_BYTES(usage_question, env),
    F_TEXT(usage_question, name),
    F_TEXT(usage_question, home),
    F_OPTIONAL(F_ANY(usage_question, ticket), F_UINT(usage_question, page, UINT16_MAX))));

const struct codec usage_page_codec = CODEC(usage_page, CODEC_UNBOUNDED, F_TUPLE(
    F_VERSION(1),
    F_BYTES(usage_page, next),
    F_LIST(usage_page, row, n, F_STRUCT(usage_page, row[0], usage_row_codec)),
    F_OPTIONAL(F_NAME(usage_page, missing, vi_text_is_printable)),
    F_LATER));
/* clang-format on */

bool usage_same_account(const struct usage_row *a, const struct usage_row *b)
{
    return vi_id_equal(&a->env, &b->env) && !strcmp(a->owner, b->owner);
}

struct vi_id usage_key(const struct usage_row *r, uint32_t day)
{
    struct vi_id key;

    vi_id_hash(&key, "violin usage", &r->env, sizeof r->env, r->owner, strlen(r->owner));
    for (unsigned i = VI_ID_SIZE; i-- > DAY_AT; day >>= 8)
        key.b[i] = (uint8_t)day;
    return key;
}

uint32_t usage_day_of(const struct vi_id *key)
{
    uint32_t day = 0;

    for (unsigned i = DAY_AT; i < VI_ID_SIZE; i++)
        day = day << 8 | key->b[i];
    return day;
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
