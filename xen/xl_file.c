/* Scans xl's syntax, and tells statements apart. See xl_file.h. */
#include "xen/xl_file.h"

#include <string.h>
#include <strings.h>

#include "peer/base/array.h"
#include "peer/base/text.h"

#define BYTE_ORDER_MARK "\ufeff"
#define LINE_ENDS       "\r\n"
#define WORD            "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-"

/* ---- tokens ---- */

static const char *skip_blanks_and_comment(const char *s)
{
    if (vi_text_begins(s, BYTE_ORDER_MARK))
        s += strlen(BYTE_ORDER_MARK);
    s += strspn(s, " \t");
    return *s == '#' ? s + strcspn(s, LINE_ENDS) : s;
}

static struct xl_token string_at(const char *s)
{
    size_t n = 1;

    /* strchr() finds the NUL, too. */
    while (s[n] != s[0] && !strchr(LINE_ENDS, s[n]))
        n += s[n] == '\\' && !strchr(LINE_ENDS, s[n + 1]) ? 2 : 1;

    bool is_closed = s[n] == s[0];
    return (struct xl_token){is_closed ? XL_STRING : XL_OPEN_STRING, {s, n + is_closed}};
}

static struct xl_token token_at(const char *s)
{
    size_t word_len = strspn(s, WORD);

    if (!*s)
        return (struct xl_token){XL_END, {s, 0}};
    if (strchr(LINE_ENDS, *s))
        return (struct xl_token){XL_LINE_END, {s, vi_text_begins(s, "\r\n") ? 2 : 1}};
    if (*s == '"' || *s == '\'')
        return string_at(s);
    if (word_len)
        return (struct xl_token){XL_WORD, {s, word_len}};
    return (struct xl_token){XL_SIGN, {s, vi_text_begins(s, "+=") ? 2 : 1}};
}

struct xl_token xl_file_token(const char **text)
{
    struct xl_token t = token_at(skip_blanks_and_comment(*text));

    *text = t.text.at + t.text.len;
    return t;
}

/* ---- statements ---- */

static const char *end_of_statement(const char *s)
{
    unsigned depth = 0;

    for (struct xl_token t; (t = xl_file_token(&s)).kind != XL_END;) {
        if (!depth && (t.kind == XL_LINE_END || xl_piece_is(t.text, ";")))
            break;
        depth += xl_piece_is(t.text, "[");
        depth -= xl_piece_is(t.text, "]") && depth;
    }
    return s;
}

bool xl_file_next(const char **text, struct xl_statement *s)
{
    const char *end = end_of_statement(*text), *rest = *text;
    const struct xl_token key = xl_file_token(&rest), sign = xl_file_token(&rest);
    bool adds = xl_piece_is(sign.text, "+=");

    *s = (struct xl_statement){{*text, (size_t)(end - *text)}, {key.text.at, 0}, {end, 0}, false};
    *text = end;
    if (key.kind == XL_WORD && (adds || xl_piece_is(sign.text, "=")))
        *s = (struct xl_statement){s->all, key.text, {rest, (size_t)(end - rest)}, adds};
    return s->all.len > 0;
}

bool xl_file_string(struct xl_piece *value, struct xl_piece *quoted)
{
    const char *rest = value->at, *end = value->at + value->len;
    struct xl_token t = {.kind = XL_SIGN};

    while (rest < end && t.kind != XL_STRING && t.kind != XL_END)
        t = xl_file_token(&rest);

    *value = (struct xl_piece){rest, rest < end ? (size_t)(end - rest) : 0};
    *quoted = t.text;
    return t.kind == XL_STRING;
}

bool xl_piece_is(struct xl_piece p, const char *word)
{
    return p.len == strlen(word) && !memcmp(p.at, word, p.len);
}

/* ---- whose it is ---- */

bool xl_pieces_equal(struct xl_piece a, struct xl_piece b)
{
    return a.len == b.len && !memcmp(a.at, b.at, a.len);
}

struct xl_piece xl_file_written(const char *text, struct xl_piece key)
{
    for (struct xl_statement s; xl_file_next(&text, &s);)
        if (xl_pieces_equal(s.key, key))
            return s.value;
    return (struct xl_piece){"", 0};
}

bool xl_file_value(const char *text, const char *key, struct xl_piece *out)
{
    struct xl_statement s;
    struct xl_piece quoted;
    bool found = false;

    while (xl_file_next(&text, &s)) {
        if (!xl_piece_is(s.key, key))
            continue;
        found = true;
        *out = (struct xl_piece){"", 0};
        if (!s.adds && xl_file_string(&s.value, &quoted))
            *out = (struct xl_piece){quoted.at + 1, quoted.len - 2};
    }
    return found;
}

bool xl_file_is_of(const char *text, const char *name, const struct vi_id *uuid)
{
    struct xl_piece v;

    if (!name[0] || !xl_file_value(text, "name", &v) || !xl_piece_is(v, name))
        return false;
    return !xl_file_value(text, "uuid", &v) ||
           (v.len == VI_UUID_TEXT - 1 && !strncasecmp(v.at, UUID_TEXT_OF(uuid), v.len));
}

/* ---- what it must not have ---- */

static bool is_control(const unsigned char *c)
{
    return (c[0] < ' ' && c[0] != '\n' && c[0] != '\t') || c[0] == 0x7f ||
           (c[0] == 0xc2 && c[1] < 0xa0); /* U+0080 to U+009F */
}

void xl_file_clean(char *text, size_t len)
{
    text[len] = '\0';
    for (size_t i = 0, n; i < len; i += n) {
        n = vi_utf8(text + i, len - i);
        if (!n || is_control((const unsigned char *)text + i)) {
            text[i] = text[i] == '\r' ? ' ' : '?';
            n = 1;
        }
    }
}

static bool has_word(struct xl_piece p, const char *word)
{
    size_t n = strlen(word);
    for (size_t i = 0; i + n <= p.len; i++)
        if (!strncasecmp(p.at + i, word, n))
            return true;
    return false;
}

/* Of consoles, and of disks on iSCSI or Ceph. */
static bool has_secret(struct xl_piece p)
{
    static const char *const words[] = {"passw", "secret", "key="};
    for (size_t i = 0; i < ARRAY_SIZE(words); i++)
        if (has_word(p, words[i]))
            return true;
    return false;
}

bool xl_file_drop_secrets(char *text)
{
    const char *rest = text;
    struct xl_statement s;

    if (!has_secret((struct xl_piece){text, strlen(text)}))
        return false;
    while (xl_file_next(&rest, &s)) {
        if (has_secret(s.all) || has_word(s.key, "vnc") || has_word(s.key, "spice") ||
            xl_piece_is(s.key, "vfb"))
            continue;
        memmove(text, s.all.at, s.all.len);
        text += s.all.len;
    }
    *text = '\0';
    return true;
}
