/* Prints answers as tables and lists. See print.h. */
#include "peer/client/cli/print.h"

#include <ctype.h>
#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "peer/base/array.h"
#include "peer/base/text.h"
#include "peer/client/cli/command.h"
#include "peer/client/cli/terminal.h"

#define COLUMNS_MAX 20
#define CELL        1024
#define VALUE       65536 /* beside a heading, such as the names of all guests or hosts */
#define WORD_LEAST  8     /* characters that a text keeps when a line is too long */
#define LAST_LEAST  30    /* the same of the last text, which goes on in the next line */

static const msgpack_object *get_n(const msgpack_object *map, const char *key, size_t n)
{
    if (!map || map->type != MSGPACK_OBJECT_MAP)
        return NULL;
    for (uint32_t i = 0; i < map->via.map.size; i++) {
        const msgpack_object_kv *kv = &map->via.map.ptr[i];
        if (kv->key.type == MSGPACK_OBJECT_STR && kv->key.via.str.size == n &&
            !memcmp(kv->key.via.str.ptr, key, n))
            return &kv->val;
    }
    return NULL;
}

const msgpack_object *cli_get(const msgpack_object *map, const char *key)
{
    const msgpack_object *v = map;

    for (size_t n;; key += n + 1) {
        n = strcspn(key, ".|");
        v = get_n(v, key, n);
        if (!key[n] || (key[n] == '|' && v))
            return v;
        if (key[n] == '|')
            v = map;
    }
}

bool cli_get_text(const msgpack_object *map, const char *key, char *out, size_t cap)
{
    const msgpack_object *v = cli_get(map, key);
    cli_format_value(v, CLI_TEXT, out, cap);
    return v != NULL;
}

static bool as_number(const msgpack_object *v, double *out)
{
    if (!v)
        return false;
    switch (v->type) {
    case MSGPACK_OBJECT_POSITIVE_INTEGER: *out = (double)v->via.u64; return true;
    case MSGPACK_OBJECT_NEGATIVE_INTEGER: *out = (double)v->via.i64; return true;
    case MSGPACK_OBJECT_FLOAT32:
    case MSGPACK_OBJECT_FLOAT64: *out = v->via.f64; return true;
    case MSGPACK_OBJECT_BOOLEAN: *out = v->via.boolean ? 1 : 0; return true;
    default: return false;
    }
}

double cli_get_number(const msgpack_object *map, const char *key, double otherwise)
{
    double d;
    return as_number(cli_get(map, key), &d) ? d : otherwise;
}

static void format_duration(double s, char *out, size_t cap)
{
    if (s < 100)
        snprintf(out, cap, "%.0f s", s);
    else if (s < 6000)
        snprintf(out, cap, "%.0f min", s / 60);
    else if (s < 48 * 3600)
        snprintf(out, cap, "%.1f h", s / 3600);
    else
        snprintf(out, cap, "%.1f d", s / 86400);
}

/* "12 MiB", "1.5 GiB"; a whole number has no ".0". */
static void format_size(double b, unsigned u, double most, char *out, size_t cap)
{
    static const char *const units[] = {"B", "KiB", "MiB", "GiB", "TiB"};
    while (b >= most && u < 4) {
        b /= 1024;
        u++;
    }
    snprintf(out, cap, "%.*f %s", b < 99.95 && fabs(b - round(b)) >= 0.05 ? 1 : 0, b, units[u]);
}

/* The date is left out if it is today, unless it is wanted in full. */
static void format_time(double d, bool in_full, char *out, size_t cap)
{
    time_t t = d > -1e11 && d < 1e11 ? (time_t)d : 0, now = time(NULL);
    struct tm tm, today;
    if (t == 0 || !localtime_r(&t, &tm) || !localtime_r(&now, &today)) {
        snprintf(out, cap, "-");
        return;
    }
    bool same = tm.tm_yday == today.tm_yday && tm.tm_year == today.tm_year;
    if (!strftime(out, cap, in_full ? "%F %T %Z" : same ? "%T" : "%F %T", &tm))
        snprintf(out, cap, "-");
}

/* Names come from other hosts, so control characters, which a terminal would obey, are replaced. */
static void clean_text(const char *s, size_t n, char *out, size_t cap)
{
    size_t at = 0;
    while (n > 0) {
        size_t len = vi_utf8(s, n), take = len ? len : 1;
        bool control = len == 0 || (unsigned char)*s < 32 || *s == 127 ||
                       (len == 2 && *s == '\xc2' && (unsigned char)s[1] < 0xa0);
        if (at + (control ? 1 : take) >= cap)
            break;
        if (control) {
            out[at++] = '?';
        } else {
            memcpy(out + at, s, take);
            at += take;
        }
        s += take;
        n -= take;
    }
    out[at] = 0;
}

static void format_text(const msgpack_object *v, char *out, size_t cap)
{
    switch (v->type) {
    case MSGPACK_OBJECT_STR: clean_text(v->via.str.ptr, v->via.str.size, out, cap); break;
    case MSGPACK_OBJECT_BOOLEAN: snprintf(out, cap, "%s", v->via.boolean ? "yes" : "no"); break;
    case MSGPACK_OBJECT_POSITIVE_INTEGER: snprintf(out, cap, "%" PRIu64, v->via.u64); break;
    case MSGPACK_OBJECT_NEGATIVE_INTEGER: snprintf(out, cap, "%" PRId64, v->via.i64); break;
    case MSGPACK_OBJECT_FLOAT32:
    case MSGPACK_OBJECT_FLOAT64: snprintf(out, cap, "%.6g", v->via.f64); break;
    case MSGPACK_OBJECT_ARRAY:
        snprintf(out, cap, "%s", v->via.array.size ? "" : "-");
        for (uint32_t i = 0; i < v->via.array.size && strlen(out) + 4 < cap; i++) {
            char one[CELL];
            format_text(&v->via.array.ptr[i], one, sizeof one);
            if (!vi_text_add(out, cap, "%s%s", i ? ", " : "", one))
                break;
        }
        break;
    default: snprintf(out, cap, "-");
    }
}

/* Programs compare a state with its documented value, so it is reworded only for people. Details
 * may follow it. */
static void format_state(const msgpack_object *v, char *out, size_t cap)
{
    static const struct {
        const char *documented, *usual;
    } words[] = {{"true copy", "primary copy"},
                 {"old copy", "stale copy"},
                 {"go", "switching"},
                 {"destroying", "finishing"}};
    char state[CELL];

    format_text(v, state, sizeof state);
    for (size_t i = 0; i < ARRAY_SIZE(words); i++) {
        size_t len = strlen(words[i].documented);

        if (!strncmp(state, words[i].documented, len) && !isalpha((unsigned char)state[len])) {
            snprintf(out, cap, "%s%s", words[i].usual, state + len);
            return;
        }
    }
    format_text(v, out, cap);
}

char *cli_format_value(const msgpack_object *v, enum cli_format f, char *out, size_t cap)
{
    double d;
    f &= ~(unsigned)CLI_SPARE;
    if (!v || v->type == MSGPACK_OBJECT_NIL) {
        snprintf(out, cap, "-");
        return out;
    }
    if (f == CLI_STATE) {
        format_state(v, out, cap);
        return out;
    }
    if (f == CLI_TEXT || f == CLI_NAME || f == CLI_SHORT_ID || !as_number(v, &d)) {
        format_text(v, out, cap);
        if (f == CLI_REACHED)
            snprintf(out, cap, "%s",
                     v->type == MSGPACK_OBJECT_STR && v->via.str.size > 5 ? "cannot be reached"
                                                                          : "reached");
        if (f == CLI_SHORT_ID && cap > 8)
            out[8] = 0;
        return out;
    }
    switch (f) {
    case CLI_MIB: format_size(round(d), 2, 100000, out, cap); break;
    case CLI_PERCENT: snprintf(out, cap, "%.0f %%", d); break;
    case CLI_DECIMAL: snprintf(out, cap, "%.2f", d); break;
    case CLI_RATIO: snprintf(out, cap, "%.0f %%", d * 100); break;
    case CLI_SECONDS: format_duration(d, out, cap); break;
    case CLI_BYTES: format_size(d, 0, 1024, out, cap); break;
    case CLI_YESNO: snprintf(out, cap, "%s", d != 0 ? "yes" : "no"); break;
    case CLI_TIME:
    case CLI_DATE: format_time(d, f == CLI_DATE, out, cap); break;
    default: snprintf(out, cap, "%.0f", d);
    }
    return out;
}

int cli_width(const char *s)
{
    int n = 0;
    for (; *s; s++)
        n += ((unsigned char)*s & 0xc0) != 0x80;
    return n;
}

void cli_cut(char *s, int width)
{
    int n = 0;
    while (*s && n < width) /* to the first byte of the character that is replaced */
        if (((unsigned char)*s++ & 0xc0) != 0x80 && ++n == width)
            strcpy(s - 1, "…");
}

/* A command between backquotes is there to be copied, so no line ends within it. Returns the last
 * blank before it, or else the first after it. */
static size_t beside_command(const char *s, size_t cut)
{
    size_t before = 0;
    bool is_within = false;

    for (size_t at = 0; at < cut; at++) {
        is_within ^= s[at] == '`';
        if (!is_within && at > 0 && s[at] == ' ' && s[at - 1] != ' ')
            before = at;
    }

    const char *end = is_within ? strchr(s + cut, '`') : NULL;
    if (!end)
        return cut;
    return before ? before : (size_t)(end - s) + strcspn(end, " ");
}

/* The first line has `width` characters, and the rest goes on below its beginning. */
static void print_wrapped(const char *s, int width, int indent, int next_width, bool has_commands)
{
    while (cli_width(s) > width) {
        size_t at = 0, cut = 0; /* bytes that fit, and those before the last blank of them */
        for (int n = 0; n < width; n++) {
            size_t len = vi_utf8(s + at, strlen(s + at));
            at += len ? len : 1;
            cut = s[at] == ' ' ? at : cut;
        }
        cut = cut ? cut : at;
        cut = has_commands ? beside_command(s, cut) : cut;
        if (!s[cut])
            break;
        while (cut > 1 && s[cut - 1] == ' ')
            cut--;
        printf("%.*s\n%*s", (int)cut, s, indent, "");
        s += cut + strspn(s + cut, " ");
        width = next_width;
    }
    printf("%s\n", s);
}

void cli_line(int indent, const char *fmt, ...)
{
    int width = cli_columns();
    char line[VALUE];
    VI_FORMAT_ARGUMENTS(line, sizeof line, fmt);

    if (width > indent + WORD_LEAST)
        print_wrapped(line, width, indent, width - indent, true);
    else
        printf("%s\n", line);
}

static char *format_field(const msgpack_object *row, const struct cli_field *f, char *out,
                          size_t cap)
{
    const msgpack_object *value = cli_get(row, f->key), *home = cli_get(row, "home_domain");

    cli_format_value(value, f->format, out, cap);
    if (f->format == CLI_NAME && value && home)
        vi_text_add(out, cap, "@%s", cli_text_of(home));
    if (!strcmp(f->key, "state") && cli_text_is(row, "state", "off") &&
        cli_text_is(row, "status.reason", "saved"))
        snprintf(out, cap, "saved"); /* to scripts, a saved guest is one that is off */
    return out;
}

/* An empty text becomes "-", because it would look like a missing column. */
static char *cell_of(const msgpack_object *row, const struct cli_field *f, char *out, size_t cap)
{
    if (!*format_field(row, f, out, cap))
        snprintf(out, cap, "-");
    return out;
}

static bool is_words(const struct cli_field *f)
{
    unsigned format = f->format & ~(unsigned)CLI_SPARE;

    return format == CLI_TEXT || format == CLI_NAME || format == CLI_STATE;
}

struct table {
    const msgpack_object *rows;
    const struct cli_field *fields;
    int width[COLUMNS_MAX],
        full[COLUMNS_MAX]; /* of each column: as printed, 0: not at all; whole */
    unsigned n;
    int line; /* characters of a line; 0: as many as it takes */
};

static int line_of(const struct table *t)
{
    int sum = 0;
    for (unsigned c = 0; c < t->n; c++)
        sum += t->width[c] ? t->width[c] + 2 : 0;
    return sum - 2;
}

static unsigned last_of(const struct table *t)
{
    unsigned last = t->n - 1;
    while (last > 0 && !t->width[last])
        last--;
    return last;
}

static bool says_something(const struct table *t, unsigned column)
{
    char cell[CELL];
    for (uint32_t i = 0; i < t->rows->via.array.size; i++)
        if (strcmp(cell_of(&t->rows->via.array.ptr[i], &t->fields[column], cell, sizeof cell), "-"))
            return true;
    return false;
}

/* Makes the last text as wide as the line has room for. */
static bool fit_last(struct table *t)
{
    unsigned last = last_of(t);
    int least = t->full[last] < LAST_LEAST ? t->full[last] : LAST_LEAST, over;
    t->width[last] = t->full[last];
    over = line_of(t) - t->line;
    if (over > 0 && is_words(&t->fields[last]))
        t->width[last] = t->width[last] - over > least ? t->width[last] - over : least;
    return line_of(t) <= t->line;
}

/* Makes room if a line would be too long: first columns without any value go, then those that
 * people need least, and at last the widest texts get shorter. Numbers are never cut. */
static void fit(struct table *t)
{
    for (unsigned c = t->n; c-- > 0 && !fit_last(t);)
        if (!says_something(t, c))
            t->width[c] = 0;
    for (unsigned c = t->n; c-- > 0 && !fit_last(t);)
        if (t->fields[c].format & CLI_SPARE)
            t->width[c] = 0;
    while (line_of(t) > t->line) {
        unsigned widest = t->n;
        for (unsigned c = 0; c < t->n; c++)
            if (is_words(&t->fields[c]) && t->width[c] > WORD_LEAST &&
                t->width[c] > cli_width(t->fields[c].heading) &&
                (widest == t->n || t->width[c] > t->width[widest]))
                widest = c;
        if (widest == t->n)
            return;
        t->width[widest]--;
    }
}

static void print_cell(const struct table *t, unsigned c, char *s, enum cli_colour colour)
{
    const char *on = colour == CLI_PLAIN ? "" : cli_colour(colour),
               *off = on[0] ? cli_colour(CLI_PLAIN) : "";
    int pad;
    if (cli_width(s) > t->width[c])
        cli_cut(s, t->width[c]);
    pad = t->width[c] - cli_width(s);
    if (is_words(&t->fields[c]) || (t->fields[c].format & ~(unsigned)CLI_SPARE) == CLI_SHORT_ID)
        printf("%s%s%s%*s", on, s, off, c == last_of(t) ? 0 : pad, "");
    else
        printf("%*s%s%s%s", pad, "", on, s, off);
}

/* row NULL: the headings. */
static void print_row(const struct table *t, const msgpack_object *row)
{
    unsigned last = last_of(t);
    char cell[CELL];
    int at = 0;
    for (unsigned c = 0; c <= last; c++) {
        const struct cli_field *f = &t->fields[c];
        if (!t->width[c])
            continue;
        if (row)
            cell_of(row, f, cell, sizeof cell);
        else
            snprintf(cell, sizeof cell, "%s", f->heading);
        if (c == last && is_words(f) && t->width[c] >= LAST_LEAST) {
            print_wrapped(cell, t->width[c], at, t->width[c], false);
            return;
        }
        print_cell(t, c, cell,
                   !row                      ? CLI_BOLD
                   : strstr(f->key, "state") ? cli_colour_of(cell)
                                             : CLI_PLAIN);
        printf("%s", c == last ? "\n" : "  ");
        at += t->width[c] + 2;
    }
}

/* For a table whose numbers and headings alone are too wide. */
static void print_as_lists(const struct table *t)
{
    for (uint32_t i = 0; i < t->rows->via.array.size; i++) {
        printf("%s", i ? "\n" : "");
        cli_list(&t->rows->via.array.ptr[i], t->fields);
    }
}

void cli_table(const msgpack_object *rows, const struct cli_field *fields, const char *none)
{
    struct table t = {.rows = rows, .fields = fields, .line = cli_columns()};
    char cell[CELL];
    if (rows->type != MSGPACK_OBJECT_ARRAY || rows->via.array.size == 0) {
        printf("%s\n", none);
        return;
    }
    for (; fields[t.n].key && t.n < COLUMNS_MAX; t.n++) {
        int *width = &t.width[t.n];
        *width = cli_width(fields[t.n].heading);
        for (uint32_t i = 0; i < rows->via.array.size; i++) {
            int w = cli_width(cell_of(&rows->via.array.ptr[i], &fields[t.n], cell, sizeof cell));
            *width = w > *width ? w : *width;
        }
        t.full[t.n] = *width;
    }
    if (t.line)
        fit(&t);
    if (t.line && line_of(&t) > t.line) {
        print_as_lists(&t);
        return;
    }

    print_row(&t, NULL);
    for (uint32_t i = 0; i < rows->via.array.size; i++)
        print_row(&t, &rows->via.array.ptr[i]);
}

void cli_table_below(const msgpack_object *map, const char *key, const struct cli_field *fields)
{
    const msgpack_object *rows = cli_get(map, key);
    if (!rows || rows->type != MSGPACK_OBJECT_ARRAY || rows->via.array.size == 0)
        return;

    printf("\n");
    cli_table(rows, fields, "");
}

static void print_coloured(const char *s, enum cli_colour colour)
{
    if (colour == CLI_PLAIN)
        printf("%s", s);
    else
        printf("%s%s%s", cli_colour(colour), s, cli_colour(CLI_PLAIN));
}

void cli_warn(const char *text)
{
    print_coloured("warning:", CLI_YELLOW);
    printf(" %s\n", text);
}

void cli_list(const msgpack_object *map, const struct cli_field *fields)
{
    const char *above = NULL; /* the heading of indented lines, while it isn't printed */
    char cell[VALUE];
    int width = 0;
    for (const struct cli_field *f = fields; f->key; f++)
        if (cli_get(map, f->key) && cli_width(f->heading) > width)
            width = cli_width(f->heading);
    for (const struct cli_field *f = fields; f->key; f++) {
        const msgpack_object *v = cli_get(map, f->key);
        if (f->heading[0] != ' ')
            above = v ? NULL : f->heading;
        if (!v || (!strcmp(f->key, "why") && v->type == MSGPACK_OBJECT_STR && !v->via.str.size))
            continue;
        if (above) /* otherwise the line would seem to belong to the one before it */
            printf("%s:\n", above);
        above = NULL;
        format_field(map, f, cell, sizeof cell);
        if (cli_columns() && width + 2 + cli_width(cell) > cli_columns()) {
            cli_line(width + 2, "%s:%*s %s", f->heading, width - cli_width(f->heading), "", cell);
            continue;
        }
        printf("%s:%*s ", f->heading, width - cli_width(f->heading), "");
        print_coloured(cell, strstr(f->key, "state") ? cli_colour_of(cell) : CLI_PLAIN);
        printf("\n");
    }
}

void cli_print_doubts(const msgpack_object *answer)
{
    for (const msgpack_object *w = NULL; cli_each(cli_get(answer, "warnings"), &w);)
        fprintf(stderr, "violin: warning: %s\n", cli_text_of(w));
}
