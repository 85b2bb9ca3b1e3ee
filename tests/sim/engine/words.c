/* Lines of words. See words.h. */
#include "tests/sim/engine/words.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>

#include "peer/base/text.h"

#define TIME_MAX (999 * VI_HOUR)

static const struct words_unit plain[] = {{"", 1}, {0}}, percent[] = {{"%", 1}, {0}};
static const struct words_unit times[] = {{"us", 1},   {"ms", 1e3},   {"s", 1e6},
                                          {"m", 60e6}, {"h", 3600e6}, {0}};

void words_fail(struct words *w, const char *expected)
{
    if (w->failed)
        return;
    w->failed = true;
    w->err->line = w->line;
    if (w->at < w->n)
        snprintf(w->err->text, sizeof w->err->text, "\"%.50s\": expected %s", w->word[w->at],
                 expected);
    else
        snprintf(w->err->text, sizeof w->err->text, "the line ends: expected %s", expected);
}

bool words_check(struct words *w, bool holds, const char *expected)
{
    if (!holds)
        words_fail(w, expected);
    return holds;
}

/* ---- words ---- */

const char *words_peek(const struct words *w)
{
    return !w->failed && w->at < w->n ? w->word[w->at] : "";
}

bool words_pass(struct words *w, bool good, const char *expected)
{
    w->at += good;
    return words_check(w, good, expected);
}

bool words_take(struct words *w, const char *word)
{
    if (strcmp(words_peek(w), word) != 0)
        return false;
    w->at++;
    return true;
}

void words_need(struct words *w, const char *word)
{
    char expected[40];

    snprintf(expected, sizeof expected, "\"%s\"", word);
    words_check(w, words_take(w, word), expected);
}

bool words_either(struct words *w, const char *first, const char *second)
{
    bool is_second = words_take(w, second);
    char expected[40];

    snprintf(expected, sizeof expected, "%s or %s", first, second);
    words_check(w, is_second || words_take(w, first), expected);
    return is_second;
}

bool words_text(const struct words *w, unsigned from, char *out, size_t cap)
{
    bool fits = true;

    out[0] = 0;
    for (unsigned k = from; fits && k < w->n; k++)
        fits = vi_text_item(out, cap, " ", "%s", w->word[k]);
    return fits;
}

/* ---- numbers ---- */

bool words_number(const char *s, const char **end, double *out)
{
    double v = 0, unit = 1;
    bool any = false, point = false;

    for (; isdigit((unsigned char)*s) || (*s == '.' && !point && s[1] != '.'); s++) {
        if (*s == '.') {
            point = true;
            continue;
        }
        any = true;
        v = point ? v + (*s - '0') * (unit /= 10) : v * 10 + (*s - '0');
        if (v > 1e12)
            return false;
    }
    *end = s;
    *out = v;
    return any;
}

/* -1: it is no number with one of these units. */
static double quantity_of(const char *s, const struct words_unit *units)
{
    const char *end;
    double v;

    if (!words_number(s, &end, &v))
        return -1;
    while (units->name && strcmp(end, units->name) != 0)
        units++;
    return units->name ? v * units->worth : -1;
}

double words_quantity(struct words *w, const struct words_unit *units, double least, double most,
                      const char *expected)
{
    double v = quantity_of(words_peek(w), units);

    return words_pass(w, v >= least && v <= most, expected) ? v : least;
}

unsigned words_whole(struct words *w, unsigned least, unsigned most, const char *expected)
{
    double v = quantity_of(words_peek(w), plain);

    return words_pass(w, v >= least && v <= most && v == (unsigned)v, expected) ? (unsigned)v
                                                                                : least;
}

double words_share(struct words *w)
{
    return words_quantity(w, percent, 0, 100, "a share such as 2%") / 100;
}

vi_time words_time(struct words *w)
{
    double v = quantity_of(words_peek(w), times);
    bool good = v >= 0 && v <= (double)TIME_MAX;

    return words_pass(w, good, "a time such as 500ms, 20s, 5m (999h at most)") ? (vi_time)(v + .5)
                                                                               : 0;
}

/* ---- lines ---- */

static void split(struct words *w, const char *text, size_t len)
{
    char *save = NULL;

    if (!words_check(w, len < sizeof w->buf && !memchr(text, 0, len),
                     "a line of text, 319 bytes at most"))
        return;
    memcpy(w->buf, text, len);
    w->buf[len] = 0;
    w->buf[strcspn(w->buf, "#")] = 0;
    for (char *s = strtok_r(w->buf, " \t\r", &save); s; s = strtok_r(NULL, " \t\r", &save))
        if (words_check(w, w->n < WORDS_MAX, "40 words at most"))
            w->word[w->n++] = s;
}

void words_open(struct words *w, const char *text, size_t len, struct words_error *err)
{
    *err = (struct words_error){0};
    *w = (struct words){.err = err, .rest = text, .end = text + len};
    words_check(w, len <= WORDS_FILE_MAX, "1048576 bytes at most");
}

bool words_next_line(struct words *w)
{
    words_check(w, w->at == w->n, "the end of the line");
    w->n = w->at = 0;
    while (!w->failed && !w->n && w->rest < w->end) {
        const char *nl = memchr(w->rest, '\n', (size_t)(w->end - w->rest));

        w->line++;
        split(w, w->rest, (size_t)((nl ? nl : w->end) - w->rest));
        w->rest = nl ? nl + 1 : w->end;
    }
    return !w->failed && w->n;
}
