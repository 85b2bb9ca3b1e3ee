/* Reads files of the form `key = value`: the configuration, and what `violin env apply` takes. See
 * config.h for what may stand in them.
 *
 * The form is that of libconfuse, so that every file which was written for it is read alike. What
 * people type beside that form is read as they mean it if it can mean only one thing. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/err.h"
#include "peer/base/text.h"
#include "peer/common/config/characters.h"
#include "peer/common/config/config.h"

#define ERRORS 20 /* more than that aren't told: it is another kind of file */

enum token { END, WORD, SIGN, BAD }; /* SIGN: one of = { } [ ] , or "+=", which is '+' */

struct reader {
    const struct config_form *form;
    const char *at, *end;
    char line_end; /* '\n'; '\r' if some program knows no other */
    unsigned line;
    enum token token; /* the one that was read last */
    char sign;
    unsigned token_line;
    char text[CONFIG_VALUE];
    size_t len;
    bool plain;         /* the word has no quotes */
    char close;         /* '}' or ']' in such a list; 0: outside */
    bool command;       /* the value is for a shell */
    bool ahead;         /* only looks ahead: it tells nothing */
    unsigned odd;       /* the last line with something that is skipped, and that was told */
    unsigned last_line; /* where the setting before this one ended */
    bool told;          /* an error of this setting; one is enough */
    unsigned errors;
    char *why;
    size_t cap;
};

/* ---- what is said ---- */

/* Tells an error. The first one goes to why, too. */
static enum token bad(struct reader *r, unsigned line, const char *what)
{
    char sentence[700];
    if (r->ahead || r->told)
        return BAD;
    snprintf(sentence, sizeof sentence, "%s:%u: %s", r->form->name, line, what);
    if (!r->errors++)
        snprintf(r->why, r->cap, "%s", sentence);
    if (r->form->wrong)
        r->form->wrong(r->form->arg, sentence);
    r->told = true;
    return BAD;
}

static void note(const struct reader *r, unsigned line, const char *what)
{
    char sentence[700];
    if (r->ahead || !r->form->note)
        return;
    snprintf(sentence, sizeof sentence, "%s:%u: %s", r->form->name, line, what);
    r->form->note(r->form->arg, sentence);
}

/* ---- characters ---- */

static bool put(struct reader *r, char c)
{
    if (r->len + 1 >= sizeof r->text)
        return false;
    r->text[r->len++] = c;
    return true;
}

static char next(const struct reader *r, size_t i)
{
    return (size_t)(r->end - r->at) > i ? r->at[i] : '\0';
}

static bool at_line_end(const struct reader *r)
{
    return next(r, 0) == r->line_end;
}

static bool at_comment(const struct reader *r)
{
    return next(r, 0) == '#' || (next(r, 0) == '/' && (next(r, 1) == '/' || next(r, 1) == '*'));
}

/* libconfuse skips * and + wherever no word can have them, so there are files with them. Some
 * people end lines with a semicolon. */
static bool at_stray(const struct reader *r)
{
    const char *p = r->at + 1;
    if (next(r, 0) != ';' || r->line != r->last_line)
        return next(r, 0) == '*' || (next(r, 0) == '+' && next(r, 1) != '=');
    while (p < r->end && strchr(" \t\r", *p) && *p)
        p++;
    return p == r->end || *p == '\n';
}

/* How many bytes the blank here has; 0: there is none. A line's end isn't one. */
static size_t blank_here(const struct reader *r)
{
    char c = next(r, 0);
    if (c == ' ' || c == '\t' || (c == '\r' && r->line_end != '\r'))
        return 1;
    return config_odd_blank(r->at, (size_t)(r->end - r->at));
}

/* ---- between the words ---- */

static bool skip_comment(struct reader *r)
{
    unsigned began = r->line;
    if (next(r, 1) != '*' || next(r, 0) != '/') {
        while (r->at < r->end && !at_line_end(r))
            r->at++;
        return true;
    }
    for (r->at += 2; r->at < r->end; r->at++) {
        r->line += at_line_end(r);
        if (*r->at == '*' && next(r, 1) == '/') {
            r->at += 2;
            return true;
        }
    }
    (void)bad(r, began, "this comment has no end: close it with */");
    return false;
}

static bool skip_blanks(struct reader *r)
{
    while (r->at < r->end) {
        size_t n = blank_here(r);
        if ((n > 1 || (!n && at_stray(r))) && r->odd != r->line && !r->ahead) {
            r->odd = r->line;
            note(r, r->line,
                 n ? "a blank of another kind, as web pages have them, is read as a plain one"
                   : "`*`, `+` and `;` mean nothing here: remove them");
        }
        if (at_comment(r)) {
            if (!skip_comment(r))
                return false;
        } else if (at_line_end(r)) {
            r->line++;
            r->at++;
        } else if (n) {
            r->at += n;
        } else if (at_stray(r)) {
            r->at++;
        } else
            break;
    }
    return true;
}

/* ---- quotes ---- */

static void note_unset(const struct reader *r, const char *name)
{
    char what[300];
    snprintf(what, sizeof what,
             "the variable `%.60s` is not set, and is read as nothing: write its value, or "
             "`${%.60s:-}` if it may be missing",
             name, name);
    note(r, r->line, what);
}

/* ${NAME} or ${NAME:-OTHERWISE}: a variable of the environment. False: it has no end. */
static bool put_variable(struct reader *r, bool *fits)
{
    const char *close = memchr(r->at, '}', (size_t)(r->end - r->at)), *value;
    char name[CONFIG_VALUE], whole[CONFIG_VALUE + sizeof "${}"], *otherwise;
    size_t n;
    if (!close)
        return false;
    n = (size_t)(close - r->at) - 2;
    *fits = n < sizeof name;
    if (*fits) {
        memcpy(name, r->at + 2, n);
        name[n] = '\0';
        otherwise = strstr(name, ":-");
        if (otherwise)
            *otherwise = '\0';
        value = getenv(name);
        if (!value && r->command) {
            snprintf(whole, sizeof whole, "%.*s", (int)(close + 1 - r->at), r->at);
            value = whole;
        } else if (!value && otherwise)
            value = otherwise + 2;
        else if (!value)
            note_unset(r, name);
        for (; value && *value && *fits; value++)
            *fits = put(r, *value);
    }
    for (; r->at <= close; r->at++)
        r->line += *r->at == '\n';
    return true;
}

/* Behind a backslash between double quotes, as in C. */
static bool put_escape(struct reader *r)
{
    static const char letters[] = "nrbfaetv", meant[] = "\n\r\b\f\a\033\t\v";
    const char *letter = next(r, 0) ? strchr(letters, next(r, 0)) : NULL;
    unsigned code = 0, digits = 0;
    if (next(r, 0) == 'x' && strchr("0123456789abcdefABCDEF", next(r, 1)) && next(r, 1)) {
        char hex[3] = {next(r, 1), '\0', '\0'};
        if (next(r, 2) && strchr("0123456789abcdefABCDEF", next(r, 2)))
            hex[1] = next(r, 2);
        r->at += 1 + strlen(hex);
        return put(r, (char)strtoul(hex, NULL, 16));
    }
    while (digits < 3 && next(r, digits) >= '0' && next(r, digits) <= '7')
        code = code * 8 + (unsigned)(next(r, digits++) - '0');
    if (digits) {
        r->at += digits;
        return code < 256 && put(r, (char)code);
    }
    r->at++;
    return put(r, letter ? meant[letter - letters] : r->at[-1]);
}

static enum token quoted(struct reader *r)
{
    char quote = *r->at++;
    bool fits = true;
    while (r->at < r->end && *r->at != quote && fits) {
        if (quote == '"' && *r->at == '$' && next(r, 1) == '{') {
            if (!put_variable(r, &fits))
                break;
        } else if (*r->at == '\\' && next(r, 1) == '\n') { /* the value goes on in the next line */
            r->line++;
            r->at += 2;
        } else if (*r->at == '\\' && r->at + 1 < r->end && quote == '"') {
            r->at++;
            fits = put_escape(r);
        } else if (*r->at == '\\' && (next(r, 1) == '\\' || next(r, 1) == quote)) {
            fits = put(r, next(r, 1));
            r->at += 2;
        } else if (at_line_end(r)) {
            break;
        } else
            fits = put(r, *r->at++);
    }
    if (!fits)
        return bad(r, r->token_line,
                   "this value is too long, or has a number that is no character");
    if (r->at == r->end || *r->at != quote)
        return bad(r, r->token_line, "this value has no end: close its quotes in the same line");
    r->at++;
    return WORD;
}

/* Between quotes that a word processor has made of plain ones. False: there are none. */
static bool typographic(struct reader *r)
{
    const char *was = r->at;
    char kind, ends = '\0', what[200];
    size_t n = config_odd_quote(r->at, (size_t)(r->end - r->at), &kind);
    bool fits = n > 0;
    for (r->at += n; fits && r->at < r->end && !at_line_end(r);) {
        n = config_odd_quote(r->at, (size_t)(r->end - r->at), &ends);
        if (*r->at == kind || (n && ends == kind)) {
            r->at += n ? n : 1;
            r->text[r->len] = '\0';
            snprintf(what, sizeof what,
                     "the quotes around `%.60s` are read as plain ones: type %c instead", r->text,
                     kind);
            note(r, r->line, what);
            return true;
        }
        fits = put(r, *r->at++);
    }
    r->at = was;
    r->len = 0;
    return false;
}

/* ---- words ---- */

/* Goes behind the word here. */
static void skip_word(struct reader *r)
{
    unsigned open = 0;
    while (r->at < r->end && *r->at && !at_line_end(r) && !blank_here(r) &&
           !strchr("#\"={},", *r->at) && !(*r->at == '+' && next(r, 1) == '=')) {
        if (r->close == ']' && *r->at == ']' && !open--)
            return;
        open += r->close == ']' && *r->at == '[';
        r->at++;
    }
}

/* Copies what stands from `from` to here, with plain blanks. */
static enum token take_plain(struct reader *r, const char *from)
{
    const char *to = r->at;
    bool fits = true;
    while (from < to && fits) {
        size_t odd = config_odd_blank(from, (size_t)(to - from));
        fits = put(r, odd ? ' ' : *from);
        from += odd ? odd : 1;
    }
    r->plain = true;
    return fits ? WORD : bad(r, r->token_line, "this value is too long");
}

static enum token read_token(struct reader *r)
{
    bool fits = true;
    r->len = 0;
    r->sign = '\0';
    r->plain = false;
    if (!skip_blanks(r))
        return r->token = BAD;
    r->token_line = r->line;
    if (r->at == r->end)
        return r->token = END;
    if (strchr("={},", *r->at) || *r->at == '+' || (r->close == ']' && *r->at == ']')) {
        r->sign = *r->at;
        r->at += *r->at == '+' ? 2 : 1;
        return r->token = SIGN;
    }
    if (*r->at == '"' || *r->at == '\'')
        r->token = quoted(r);
    else if (typographic(r))
        r->token = WORD;
    else if (*r->at == '$' && next(r, 1) == '{' && put_variable(r, &fits))
        r->token = fits ? WORD : bad(r, r->token_line, "this value is too long");
    else {
        const char *from = r->at;
        skip_word(r);
        r->token = take_plain(r, from);
    }
    r->text[r->len] = '\0';
    return r->token;
}

/* Does a key with its = or += stand here? The word that was read last is forgotten. */
static bool at_setting(struct reader *r)
{
    const char *at = r->at;
    unsigned line = r->line;
    bool was = r->ahead, yes;
    r->ahead = true;
    yes = read_token(r) == WORD && read_token(r) == SIGN && (r->sign == '=' || r->sign == '+');
    r->ahead = was;
    r->at = at;
    r->line = line;
    return yes;
}

/* Goes behind the further words of this line that belong to a value without quotes, as in 512 MiB.
 * A comma between digits is a decimal one, except in a list. */
static void skip_further(struct reader *r, bool list)
{
    for (const char *to = r->at;; to = r->at) {
        while (blank_here(r) || at_stray(r))
            r->at += blank_here(r) ? blank_here(r) : 1;
        if (!list && r->at == to && next(r, 0) == ',' && next(r, 1) >= '0' && next(r, 1) <= '9') {
            r->at++;
        } else if (r->at == r->end || !*r->at || at_line_end(r) || at_comment(r) ||
                   strchr("={},+", *r->at) || (r->close == ']' && *r->at == ']') || at_setting(r)) {
            r->at = to;
            return;
        }
        r->at += *r->at == '"';
        skip_word(r);
    }
}

/* A quotation mark without a partner behind a value. libconfuse took it for the beginning of a text
 * that goes on to the end of the file, and dropped all of that. */
static void drop_quote(struct reader *r)
{
    if (r->plain && r->len && strchr(r->text, '"') == r->text + r->len - 1)
        r->text[--r->len] = '\0';
    else if (!r->plain && next(r, 0) == '"' && (r->at + 1 == r->end || strchr(" \t\r\n", r->at[1])))
        r->at++;
    else
        return;
    note(r, r->line, "the quotation mark behind the value has no partner: remove it");
}

static enum token read_value(struct reader *r, bool list)
{
    const char *from;
    unsigned line;
    if (!skip_blanks(r))
        return r->token = BAD;
    from = r->at;
    line = r->line;
    if (read_token(r) == WORD && r->plain) {
        skip_further(r, list);
        r->token_line = line;
        r->len = 0;
        r->token = take_plain(r, from);
        r->text[r->len] = '\0';
    }
    if (r->token == WORD)
        drop_quote(r);
    return r->token;
}

/* ---- the form ---- */

#define A_LIST    "key = {\"one\", \"two\"}"
#define LIKE      "a setting should be like key = value, key = \"a value\" or " A_LIST
#define LIST_LIKE "a list is like " A_LIST

/* What was read last can't stand there. */
static int unexpected(struct reader *r, const char *like)
{
    char what[300];
    if (r->token == WORD)
        snprintf(what, sizeof what, "`%.60s` can't stand here: %s", r->text, like);
    else if (r->token == SIGN && r->sign == ',')
        snprintf(what, sizeof what, "this comma is one too many: remove it");
    else
        snprintf(what, sizeof what, "%s", like);
    if (r->token != BAD)
        (void)bad(r, r->token_line, what);
    return VI_EINVAL;
}

static int give(struct reader *r, struct config_value *v)
{
    char why[500] = "";
    int err;
    v->text = r->text;
    v->line = r->token_line;
    v->plain = r->plain;
    err = r->form->take(r->form->arg, v, why, sizeof why);
    if (err)
        (void)bad(r, v->line, why);
    v->further = true;
    return r->form->wrong ? 0 : err; /* the form is right, so the reading can go on */
}

/* Behind the opening brace or bracket. */
static int read_list(struct reader *r, struct config_value *v)
{
    unsigned plain = 0, n = 0;
    int err = 0;
    v->list = true;
    while (read_value(r, true) == WORD) {
        plain += r->plain;
        n++;
        err = give(r, v);
        if (err)
            return err;
        if (read_token(r) != SIGN || r->sign != ',')
            break;
    }
    if (r->token != SIGN || r->sign != r->close)
        return unexpected(r, LIST_LIKE);
    if (r->close == ']' && plain && n == 1)
        note(r, r->line, "[ and ] are read as the ends of a list, not as a part of its entry");
    if (!v->further) { /* an empty list */
        r->text[0] = '\0';
        v->empty = true;
        err = give(r, v);
    }
    return err;
}

/* Where the value should be, the next setting or the file's end is. */
static int no_value(struct reader *r, const struct config_value *v, unsigned line)
{
    char what[400];
    if (r->at < r->end && r->line == line)
        snprintf(what, sizeof what,
                 "the value of `%.60s` has a `=`: put the whole value between double quotes",
                 v->key);
    else
        snprintf(what, sizeof what, "`%.60s` has no value: write \"\" for none, or remove the line",
                 v->key);
    (void)bad(r, line, what);
    return VI_EINVAL;
}

/* Values that aren't between braces. Of a list there may be several, with commas between. */
static int read_values(struct reader *r, struct config_value *v, bool list)
{
    unsigned line = r->token_line;
    for (;;) {
        const char *at;
        int err;
        if (!skip_blanks(r))
            return VI_EINVAL;
        if (r->at == r->end || at_setting(r))
            return no_value(r, v, line);
        if (read_value(r, list) != WORD)
            return unexpected(r, LIKE);
        err = give(r, v);
        if (err || !list)
            return err;
        at = r->at;
        line = r->line;
        r->ahead = true;
        if (read_token(r) != SIGN || r->sign != ',') {
            r->ahead = false;
            r->at = at;
            r->line = line;
            return 0;
        }
        r->ahead = false;
        v->list = true;
    }
}

/* The word that should be a key is followed by something else. */
static int not_a_key(struct reader *r, const char *key, unsigned line)
{
    char what[300];
    snprintf(what, sizeof what,
             key[0] == ';'          ? "`%.60s` can't stand here: a comment begins with #"
             : line == r->last_line ? "`%.60s` can't stand here: put a value with blanks between "
                                      "double quotes"
                                    : "`%.60s` isn't followed by `=`: " LIKE,
             key);
    (void)bad(r, line, what);
    return VI_EINVAL;
}

/* Behind the first word. */
static int read_setting(struct reader *r)
{
    char key[CONFIG_VALUE];
    struct config_value v = {.key = key, .line = r->token_line};
    const char *at = r->at;
    unsigned line = r->line;
    bool list;
    if (r->token != WORD)
        return unexpected(r, LIKE);
    memcpy(key, r->text, r->len + 1);
    if (read_token(r) == BAD)
        return VI_EINVAL;
    if (r->token != SIGN || (r->sign != '=' && r->sign != '+')) {
        r->at = at; /* the next line may be right */
        r->line = line;
        return not_a_key(r, key, v.line);
    }
    v.further = r->sign == '+';
    list = r->form->is_list(key);
    r->command = r->form->is_command && r->form->is_command(key);
    if (!skip_blanks(r))
        return VI_EINVAL;
    if (next(r, 0) != '{' && (next(r, 0) != '[' || !list))
        return read_values(r, &v, list);
    r->close = *r->at++ == '{' ? '}' : ']';
    return read_list(r, &v);
}

static int read_all(struct reader *r)
{
    r->line = 1;
    if (memchr(r->at, '\0', (size_t)(r->end - r->at))) {
        (void)bad(r, r->line, "this file " VI_NOT_UTF8);
        return VI_EINVAL;
    }

    r->line_end = memchr(r->at, '\n', (size_t)(r->end - r->at)) ? '\n' : '\r';
    if (r->end - r->at >= 3 && !memcmp(r->at, "\ufeff", 3)) /* a byte-order mark */
        r->at += 3;
    while (r->errors < ERRORS && read_token(r) != END) {
        int err = read_setting(r);
        if (err && !r->form->wrong)
            return err;
        while (err && r->at < r->end && !at_line_end(r))
            r->at++;
        r->last_line = err ? 0 : r->line;
        r->close = '\0';
        r->told = r->command = false;
    }
    return r->errors ? VI_EINVAL : 0;
}

int config_read(const struct config_form *form, const char *text, size_t len, char *why, size_t cap)
{
    struct reader r = {.form = form, .at = text, .end = text + len, .why = why, .cap = cap};

    return read_all(&r);
}
