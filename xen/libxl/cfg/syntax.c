/* Splits a text into its settings. As in xl, a later one replaces an earlier one, or adds to it
 * with `+=`. Unlike xl, this accepts the line ends and the byte order mark of Windows. */
#include "xen/libxl/cfg/internal.h"

#include <ctype.h>
#include <errno.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/text.h"

#define BYTE_ORDER_MARK "\xef\xbb\xbf"
#define WORD            "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-"

struct cursor {
    struct cfg_reading *r;
    const char *at;
    unsigned line;
};

bool cfg_refuse(struct objections *found, unsigned line, const char *fmt, ...)
{
    char text[OBJECTION_TEXT];
    va_list words;

    va_start(words, fmt);
    vsnprintf(text, sizeof text, fmt, words);
    va_end(words);

    if (line)
        objections_refuse(found, "line %u: %s", line, text);
    else
        objections_refuse(found, "%s", text);
    return false;
}

bool cfg_number(const char *text, long long *out)
{
    char *end;

    errno = 0;
    *out = strtoll(text, &end, 0);
    return end > text && !*end && !errno;
}

static struct cfg_setting *find(struct cfg_reading *r, const char *key)
{
    for (struct cfg_setting *s = r->setting; s < r->setting + r->n; s++)
        if (!strcmp(s->key, key))
            return s;
    return NULL;
}

struct cfg_setting *cfg_take(struct cfg_reading *r, const char *key)
{
    struct cfg_setting *s = find(r, key);

    if (s)
        s->taken = true;
    return s;
}

bool cfg_is_single(struct cfg_reading *r, const struct cfg_setting *s)
{
    return !s->is_list || cfg_refuse(r->found, s->line, "`%s` takes one value, not a list", s->key);
}

/* ---- spaces ---- */

static bool accept(struct cursor *c, const char *word)
{
    bool is_there = !strncmp(c->at, word, strlen(word));

    c->at += is_there ? strlen(word) : 0;
    return is_there;
}

static void skip_blanks(struct cursor *c)
{
    c->at += strspn(c->at, " \t");
    if (*c->at == '#')
        c->at += strcspn(c->at, "\r\n");
}

static void skip_lines(struct cursor *c)
{
    for (skip_blanks(c); accept(c, "\r\n") || accept(c, "\n") || accept(c, "\r"); skip_blanks(c))
        c->line++;
}

/* ---- values ---- */

static bool read_string(struct cursor *c, char out[CFG_VALUE])
{
    for (char quote = *c->at++; *c->at != quote; c->at++) {
        if (!*c->at || *c->at == '\n' || *c->at == '\r')
            return cfg_refuse(c->r->found, c->line, "the closing %c is missing", quote);
        if (accept(c, "\\") && (!*c->at || !strchr("\\'\"", *c->at)))
            return cfg_refuse(c->r->found, c->line, "write a backslash as `\\\\`");
        if (!vi_text_add(out, CFG_VALUE, "%c", *c->at == '\t' ? ' ' : *c->at))
            return cfg_refuse(c->r->found, c->line, "the value is too long");
    }

    c->at++;
    return vi_text_is_printable(out) ||
           cfg_refuse(c->r->found, c->line, "a value can only have printable ASCII characters");
}

/* Appends to `out`. */
static bool read_atom(struct cursor *c, const char *key, char out[CFG_VALUE])
{
    int len = (int)strspn(c->at, WORD);

    if (*c->at == '"' || *c->at == '\'')
        return read_string(c, out);
    if (!isdigit((unsigned char)c->at[*c->at == '-']) ||
        !vi_text_add(out, CFG_VALUE, "%.*s", len, c->at))
        return cfg_refuse(c->r->found, c->line,
                          "`%s` needs a number, or a text in plain quotation marks", key);

    c->at += len;
    return true;
}

static bool read_item(struct cursor *c, struct cfg_setting *s)
{
    struct cfg_reading *r = c->r;
    char value[CFG_VALUE] = "";

    if (!s->is_list && s->n)
        strcpy(value, s->item[--s->n].text);
    if (!read_atom(c, s->key, value))
        return false;
    if (s->n == CFG_ITEMS || r->used + strlen(value) >= sizeof r->texts)
        return cfg_refuse(r->found, c->line, "`%s` has too many values", s->key);

    s->item[s->n++] = (struct cfg_item){strcpy(r->texts + r->used, value), c->line};
    r->used += strlen(value) + 1;
    return true;
}

static bool read_list(struct cursor *c, struct cfg_setting *s)
{
    for (skip_lines(c); !accept(c, "]"); skip_lines(c)) {
        if (!*c->at || isalpha((unsigned char)*c->at))
            return cfg_refuse(c->r->found, s->line,
                              "the list `%s` lacks its `]`, or a value its quotation marks",
                              s->key);
        if (!read_item(c, s))
            return false;

        unsigned line = c->line;
        skip_lines(c);
        if (!accept(c, ",") && *c->at != ']')
            return cfg_refuse(c->r->found, line, "a `,` or `]` is missing in `%s`", s->key);
    }
    return true;
}

/* ---- settings ---- */

static struct cfg_setting *read_key(struct cursor *c)
{
    struct cfg_reading *r = c->r;
    size_t len = strspn(c->at, WORD);
    char key[CFG_KEY] = "";

    if (!len || len >= sizeof key) {
        cfg_refuse(r->found, c->line, "this is no setting: write one like `memory = 1024`");
        return NULL;
    }
    memcpy(key, c->at, len);
    c->at += len;

    if (!find(r, key) && r->n < CFG_SETTINGS)
        strcpy(r->setting[r->n++].key, key);
    if (!find(r, key))
        cfg_refuse(r->found, c->line, "there are more than %d settings", CFG_SETTINGS);
    return find(r, key);
}

static bool read_setting(struct cursor *c)
{
    struct objections *found = c->r->found;
    struct cfg_setting *s = read_key(c);
    if (!s)
        return false;

    skip_blanks(c);
    bool adds = accept(c, "+=");
    if (!adds && !accept(c, "="))
        return cfg_refuse(found, c->line, "a `=` is missing after `%s`", s->key);

    skip_blanks(c);
    bool is_list = accept(c, "[");
    if (adds && s->line && is_list != s->is_list)
        return cfg_refuse(found, c->line, "`+=` can't join a list and a single value");
    if (!adds && s->line)
        objections_warn(found, "line %u: `%s` replaces that of line %u", c->line, s->key, s->line);

    s->n = adds ? s->n : 0;
    s->is_list = is_list;
    s->line = c->line;
    if (!(is_list ? read_list : read_item)(c, s))
        return false;

    skip_blanks(c);
    return accept(c, ";") || strchr("\r\n", *c->at) ||
           cfg_refuse(found, c->line, "there is more after the value of `%s`", s->key);
}

bool cfg_parse(struct cfg_reading *r, const char *text)
{
    struct cursor c = {r, text, 1};

    if (strnlen(text, XL_FILE_SIZE) > HV_FILE_MAX)
        return cfg_refuse(r->found, 0, "it has more than %d bytes", HV_FILE_MAX);

    (void)accept(&c, BYTE_ORDER_MARK);
    for (skip_lines(&c); *c.at; skip_lines(&c))
        if (!accept(&c, ";") && !read_setting(&c))
            return false;
    return true;
}
