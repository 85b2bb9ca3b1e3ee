/* Numbers, sizes, times and yes or no as people write them. See config.h. */
#include <math.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "peer/base/array.h"
#include "peer/base/text.h"
#include "peer/common/config/characters.h"
#include "peer/common/config/config.h"

#define TEXT 64 /* longer texts are no quantity */

/* Bytes of "M", "MB", "MiB", "bytes" and so on; 0: it is no such unit. In a speed "Mb" are bits. */
static double bytes_of(const char *unit, bool speed)
{
    static const char letters[] = "kmgt";
    char first = (char)(*unit | 0x20);
    const char *letter = *unit ? strchr(letters, first) : NULL;
    double n = 1;
    if (!strcasecmp(unit, "b") || !strcasecmp(unit, "byte") || !strcasecmp(unit, "bytes"))
        return speed && unit[0] == 'b' && !unit[1] ? 0 : 1;
    if (!letter || (speed && !strcmp(unit + 1, "b")) ||
        (unit[1] && strcasecmp(unit + 1, "b") && strcasecmp(unit + 1, "ib")))
        return 0;
    for (const char *l = letters; l <= letter; l++)
        n *= 1024;
    return n;
}

/* Bytes per second of "Mbit/s", "Gbit", "Gbps" and so on; 0: it is no such unit. "Mb/s" is none,
 * since people write it for bytes, too. */
static double of_bits(const char *unit)
{
    static const char letters[] = "kmgt";
    const char *letter = *unit ? strchr(letters, *unit | 0x20) : NULL, *rest = unit + 1;
    if (!letter || (strcasecmp(rest, "bit") && strcasecmp(rest, "bit/s") &&
                    strcasecmp(rest, "bits/s") && strcmp(rest, "bps")))
        return 0;
    return pow(1000, (double)(letter - letters + 1)) / 8;
}

/* Seconds of "s", "secs", "Minutes" and so on; 0: it is no such unit. */
static double seconds_of(const char *unit)
{
    static const struct {
        const char *word;
        double seconds;
    } words[] = {{"ms", 0.001}, {"s", 1},       {"sec", 1},    {"second", 1},   {"m", 60},
                 {"min", 60},   {"minute", 60}, {"h", 3600},   {"hr", 3600},    {"hour", 3600},
                 {"d", 86400},  {"day", 86400}, {"w", 604800}, {"week", 604800}};
    size_t n = strlen(unit);
    if (!strcmp(unit, "M")) /* it could be a month */
        return 0;
    if (n > 2 && (unit[n - 1] | 0x20) == 's')
        n--;
    for (unsigned i = 0; i < ARRAY_SIZE(words); i++)
        if (strlen(words[i].word) == n && !strncasecmp(unit, words[i].word, n))
            return words[i].seconds;
    return 0;
}

/* How many of `in` one `unit` is; 0: they don't fit together. */
static double factor(const char *unit, const char *in)
{
    char speed[TEXT];
    size_t n = strlen(unit);
    if (!in)
        return !strcmp(unit, "%") ? 0.01 : 0;
    if (!strcasecmp(unit, in))
        return 1;
    if (!strcmp(in, "s"))
        return seconds_of(unit);
    if (!strcmp(in, "ms"))
        return seconds_of(unit) * 1000;
    if (!strcmp(in, "bytes"))
        return bytes_of(unit, false);
    if (!strcmp(in, "MiB"))
        return bytes_of(unit, false) / 1048576;
    if (!strcmp(in, "MiB/s")) {
        if (of_bits(unit) > 0)
            return of_bits(unit) / 1048576;
        memcpy(speed, unit, n + 1);
        if (n > 2 && !strcmp(speed + n - 2, "/s"))
            speed[n - 2] = '\0';
        return bytes_of(speed, true) / 1048576;
    }
    return !strcmp(in, "percent of one CPU") && (!strcmp(unit, "%") || !strcmp(unit, "percent"));
}

/* Copies a text with plain blanks and minus signs, and none around it. False: it is too long. */
static bool plain_copy(char out[TEXT], const char *text)
{
    size_t n = 0, len = strlen(text);
    while (*text && n < TEXT - 1) {
        size_t blank = config_odd_blank(text, len), minus = config_odd_minus(text, len),
               skip = blank   ? blank
                      : minus ? minus
                              : 1;
        char c = blank || strchr("\t\r\n", *text) ? ' ' : minus ? '-' : *text;
        if (c != ' ' || n)
            out[n++] = c;
        text += skip;
        len -= skip;
    }
    while (n && out[n - 1] == ' ')
        n--;
    out[n] = '\0';
    return !*text;
}

/* Digits with a point or a comma among them. Before three digits it may as well part thousands. */
static enum config_number digits(const char **text, double *out)
{
    char number[TEXT], *end;
    const char *p = *text;
    size_t n = strspn(p, "+-"), whole = strspn(p + n, "0123456789"), part = 0;
    bool zero = strspn(p + n, "0") == whole;
    if (n > 1 || !whole)
        return CONFIG_NO_NUMBER;
    n += whole;
    if (p[n] == ',' || p[n] == '.') {
        part = strspn(p + n + 1, "0123456789");
        if (!part)
            return CONFIG_NO_NUMBER;
        n += 1 + part;
    }
    memcpy(number, p, n);
    number[n] = '\0';
    if (part)
        number[n - part - 1] = '.';
    *out = strtod(number, &end);
    *text = p + n;
    return part == 3 && !zero ? CONFIG_AMBIGUOUS : CONFIG_NUMBER;
}

/* Reads one number with its unit, and goes behind both. *has_unit: it has one. */
static enum config_number with_unit(const char **text, const char *unit, bool *has_unit,
                                    double *out)
{
    bool time = unit && (!strcmp(unit, "s") || !strcmp(unit, "ms"));
    enum config_number kind = digits(text, out);
    char word[TEXT];
    double one = 1;
    if (kind == CONFIG_NO_NUMBER)
        return kind;
    *text += **text == ' ';
    snprintf(word, sizeof word, "%.*s", (int)strcspn(*text, time ? " 0123456789" : ""), *text);
    *text += strlen(word);
    *text += strspn(*text, " ");
    *has_unit = word[0] != '\0';
    if (*has_unit)
        one = factor(word, unit);
    *out *= one;
    if (of_bits(word) > 0 && *out >= 1) /* less must not become 0, which may mean "no limit" */
        *out = round(*out);
    return one > 0 ? kind : CONFIG_NO_NUMBER;
}

enum config_number config_number(const char *text, const char *unit, bool *has_unit, double *out)
{
    char copy[TEXT];
    const char *p = copy;
    enum config_number kind;
    bool has = false;
    double more = 0;
    if (!plain_copy(copy, text))
        return CONFIG_NO_NUMBER;
    kind = with_unit(&p, unit, &has, out);
    while (kind == CONFIG_NUMBER && *p) { /* 1h 30m */
        if (!has || strchr("+-", *p))
            return CONFIG_NO_NUMBER;
        kind = with_unit(&p, unit, &has, &more);
        if (!has)
            return CONFIG_NO_NUMBER;
        *out += more;
    }
    if (has_unit)
        *has_unit = has;
    if (fabs(*out - round(*out)) < 1e-9 * fabs(*out)) /* 0.1 isn't exact, but 10 times it is 1 */
        *out = round(*out);
    return kind;
}

int config_yes(const char *text)
{
    static const char *const words[2][5] = {{"no", "false", "off", "0", "disabled"},
                                            {"yes", "true", "on", "1", "enabled"}};
    for (int yes = 0; yes < 2; yes++)
        for (unsigned i = 0; i < 5; i++)
            if (!strcasecmp(text, words[yes][i]))
                return yes;
    return -1;
}

bool config_word(const char *words, const char *text, char *out, size_t cap)
{
    int yes = config_yes(text);
    for (const char *p = words; *p; p += *p == '|') {
        size_t n = strcspn(p, "|");
        snprintf(out, cap, "%.*s", (int)n, p);
        p += n;
        if (!strcasecmp(out, text) || (yes >= 0 && config_yes(out) == yes))
            return true;
    }
    return false;
}

void config_words_text(const char *words, const char *quote, char *out, size_t cap)
{
    out[0] = '\0';
    for (const char *w = words; *w; w += *w == '|') {
        size_t n = strcspn(w, "|");
        vi_text_item(out, cap, w[n] ? ", " : " or ", "%s%.*s%s", quote, (int)n, w, quote);
        w += n;
    }
}
