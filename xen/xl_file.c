/* Reads as much of xl's syntax as it takes to tell statements apart. See xl_file.h. */
#include "xen/xl_file.h"

#include <string.h>
#include <strings.h>

#include "peer/base/array.h"
#include "peer/base/text.h"

#define BLANKS    " \t"
#define KEY_CHARS "abcdefghijklmnopqrstuvwxyz0123456789._"

/* ---- syntax ---- */

static bool is_quote(char c)
{
    return c == '"' || c == '\'';
}

/* Of the string, comment or other character at s. Neither goes beyond its line. */
static size_t token_len(const char *s)
{
    size_t n = 1;
    if (*s == '#')
        return strcspn(s, "\n");
    if (!is_quote(*s))
        return 1;

    while (s[n] && s[n] != '\n' && s[n] != *s)
        n += s[n] == '\\' && s[n + 1] && s[n + 1] != '\n' ? 2 : 1;
    return n + (s[n] == *s);
}

static const char *end_of_statement(const char *s)
{
    unsigned depth = 0;
    for (; *s; s += token_len(s)) {
        if (!depth && (*s == '\n' || *s == ';'))
            return s + 1;
        depth += *s == '[';
        depth -= *s == ']' && depth;
    }
    return s;
}

bool xl_file_next(const char **text, struct xl_statement *s)
{
    const char *end = end_of_statement(*text), *key = *text + strspn(*text, BLANKS);
    size_t key_len = strspn(key, KEY_CHARS);
    const char *sign = key + key_len + strspn(key + key_len, BLANKS);

    *s = (struct xl_statement){{*text, (size_t)(end - *text)}, {key, 0}, {end, 0}, *sign == '+'};
    *text = end;
    sign += s->adds;
    if (key_len && *sign == '=') {
        s->key.len = key_len;
        s->value = (struct xl_piece){sign + 1, (size_t)(end - sign - 1)};
    }
    return s->all.len > 0;
}

bool xl_file_string(struct xl_piece *value, struct xl_piece *quoted)
{
    while (value->len) {
        *quoted = (struct xl_piece){value->at, token_len(value->at)};
        value->at += quoted->len;
        value->len -= quoted->len;
        if (is_quote(*quoted->at) && quoted->len > 1 && quoted->at[quoted->len - 1] == *quoted->at)
            return true;
    }
    return false;
}

bool xl_piece_is(struct xl_piece p, const char *word)
{
    return p.len == strlen(word) && !memcmp(p.at, word, p.len);
}

/* ---- whose it is ---- */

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
    char id[VI_UUID_TEXT];
    struct xl_piece v;

    if (!name[0] || !xl_file_value(text, "name", &v) || !xl_piece_is(v, name))
        return false;
    return !xl_file_value(text, "uuid", &v) ||
           (v.len == VI_UUID_TEXT - 1 && !strncasecmp(v.at, vi_uuid_format(uuid, id), v.len));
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
