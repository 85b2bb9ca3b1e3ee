/* Splits a text into its settings. As in xl, a later one replaces an earlier one, or adds to it
 * with `+=`. */
#include "xen/libxl/cfg/internal.h"

#include <ctype.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/text.h"

struct cursor {
    struct cfg_reading *r;
    struct xl_token token; /* the next one */
    unsigned line;         /* which that is in */
    const char *rest;
};

bool cfg_refuse(struct objections *found, unsigned line, const char *fmt, ...)
{
    char text[OBJECTION_TEXT];

    VI_FORMAT_ARGUMENTS(text, sizeof text, fmt);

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

struct cfg_setting *cfg_find(struct cfg_reading *r, const char *key)
{
    for (struct cfg_setting *s = r->setting; s < r->setting + r->n; s++)
        if (!strcmp(s->key, key))
            return s;
    return NULL;
}

struct cfg_setting *cfg_take(struct cfg_reading *r, const char *key)
{
    struct cfg_setting *s = cfg_find(r, key);

    if (s)
        s->taken = true;
    return s;
}

struct cfg_setting *cfg_take_as(struct cfg_reading *r, const char *key, bool is_list)
{
    struct cfg_setting *s = cfg_take(r, key);
    if (!s || s->is_list == is_list)
        return s;

    objections_warn(r->found, "line %u: `%s` has no effect, as in xl, since it takes %s", s->line,
                    key, is_list ? "a list in `[` and `]`" : "one value, not a list");
    return NULL;
}

/* ---- tokens ---- */

static struct xl_piece advance(struct cursor *c)
{
    const struct xl_token taken = c->token;

    c->line += taken.kind == XL_LINE_END;
    c->token = xl_file_token(&c->rest);
    return taken.text;
}

static bool accept(struct cursor *c, const char *sign)
{
    bool is_there = xl_piece_is(c->token.text, sign);

    if (is_there)
        advance(c);
    return is_there;
}

static void skip_lines(struct cursor *c)
{
    while (c->token.kind == XL_LINE_END)
        advance(c);
}

/* ---- values ---- */

/* An odd character matters only if the setting does, which isn't known yet. */
static bool read_string(struct cursor *c, struct cfg_setting *s, char out[CFG_VALUE])
{
    const struct xl_piece quoted = advance(c);

    for (const char *at = quoted.at + 1; at < quoted.at + quoted.len - 1; at++) {
        bool is_escaped = *at == '\\';
        at += is_escaped;
        if (is_escaped && !strchr("\\'\"abfnrtvx01234567", *at))
            return cfg_refuse(c->r->found, c->line, "write a backslash as `\\\\`");

        bool is_tab = *at == (is_escaped ? 't' : '\t');
        bool is_odd = !is_tab && (*at < ' ' || *at > '~' || (is_escaped && isalnum(*at)));
        if (is_odd)
            s->odd_line = c->line;
        if (!vi_text_add(out, CFG_VALUE, "%c", is_tab ? ' ' : is_odd ? '?' : *at))
            return cfg_refuse(c->r->found, c->line, "the value is too long");
    }
    return true;
}

/* Appends to `out`. */
static bool read_atom(struct cursor *c, struct cfg_setting *s, char out[CFG_VALUE])
{
    const struct xl_piece p = c->token.text;

    if (c->token.kind == XL_STRING)
        return read_string(c, s, out);
    if (xl_piece_is(p, "["))
        return cfg_refuse(c->r->found, c->line,
                          "`%s` has lists in a list, and no such setting can migrate", s->key);
    if (c->token.kind == XL_OPEN_STRING)
        return cfg_refuse(c->r->found, c->line, "the closing %c is missing", *p.at);
    if (!isdigit((unsigned char)p.at[*p.at == '-']) ||
        !vi_text_add(out, CFG_VALUE, "%.*s", (int)p.len, p.at))
        return cfg_refuse(c->r->found, c->line,
                          "`%s` needs a number, or a text in plain quotation marks", s->key);

    advance(c);
    return true;
}

static bool read_item(struct cursor *c, struct cfg_setting *s)
{
    struct cfg_reading *r = c->r;
    char value[CFG_VALUE] = "";

    if (!s->is_list && s->n)
        strcpy(value, s->item[--s->n].text);
    if (!read_atom(c, s, value))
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
        if (c->token.kind == XL_END || isalpha((unsigned char)*c->token.text.at))
            return cfg_refuse(c->r->found, s->line,
                              "the list `%s` lacks its `]`, or a value its quotation marks",
                              s->key);
        if (!read_item(c, s))
            return false;

        unsigned line = c->line;
        skip_lines(c);
        if (!accept(c, ",") && !xl_piece_is(c->token.text, "]"))
            return cfg_refuse(c->r->found, line, "a `,` or `]` is missing in `%s`", s->key);
    }
    return true;
}

/* ---- settings ---- */

static struct cfg_setting *read_key(struct cursor *c)
{
    struct cfg_reading *r = c->r;
    char key[CFG_KEY] = "";

    if (c->token.kind != XL_WORD || c->token.text.len >= sizeof key) {
        cfg_refuse(r->found, c->line, "this is no setting: write one like `memory = 1024`");
        return NULL;
    }
    memcpy(key, c->token.text.at, c->token.text.len);
    advance(c);

    if (!cfg_find(r, key) && r->n < CFG_SETTINGS)
        strcpy(r->setting[r->n++].key, key);
    if (!cfg_find(r, key))
        cfg_refuse(r->found, c->line, "there are more than %d settings", CFG_SETTINGS);
    return cfg_find(r, key);
}

static bool read_setting(struct cursor *c)
{
    struct objections *found = c->r->found;
    struct cfg_setting *s = read_key(c);
    if (!s)
        return false;

    bool adds = accept(c, "+=");
    if (!adds && !accept(c, "="))
        return cfg_refuse(found, c->line, "a `=` is missing after `%s`", s->key);

    bool is_list = accept(c, "[");
    if (adds && s->line && is_list != s->is_list)
        return cfg_refuse(found, c->line, "`+=` can't join a list and a single value");
    if (!adds && s->line)
        objections_warn(found, "line %u: `%s` replaces that of line %u", c->line, s->key, s->line);

    s->n = adds ? s->n : 0;
    s->odd_line = adds ? s->odd_line : 0;
    s->is_list = is_list;
    s->line = c->line;
    if (!(is_list ? read_list : read_item)(c, s))
        return false;

    return accept(c, ";") || c->token.kind == XL_LINE_END || c->token.kind == XL_END ||
           cfg_refuse(found, c->line, "there is more after the value of `%s`", s->key);
}

bool cfg_parse(struct cfg_reading *r, const char *text)
{
    struct cursor c = {r, .line = 1, .rest = text};

    if (strnlen(text, XL_FILE_SIZE) > HV_FILE_MAX)
        return cfg_refuse(r->found, 0, "it has more than %d bytes", HV_FILE_MAX);

    advance(&c);
    for (skip_lines(&c); c.token.kind != XL_END; skip_lines(&c))
        if (!accept(&c, ";") && !read_setting(&c))
            return false;
    return true;
}
