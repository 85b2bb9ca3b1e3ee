/* `violin top`: the domain's hosts and guests, drawn again and again. The first
 * half makes lines of text from the peer's answers; the second half shows them. */
#include <limits.h>
#include <math.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "peer/base/index/lists.h"
#include "peer/base/text.h"
#include "peer/client/cli/terminal.h"
#include "peer/client/commands/internal.h"

#define HEAD_MOST 4 /* lines above the tables: the rest is in `violin status` */
#define BAR_MOST  20
#define BAR_LEAST 4
#define BESIDE    63 /* characters of a line beside its two bars */
#define NAME      14

#define PATIENCE_S 10 /* until the screen says that a silent peer's picture is old */

#define TOP_LINE 400 /* bytes of a line */

struct top_line {
    enum cli_colour colour;
    char text[TOP_LINE];
};
struct top_lines {
    struct top_line *line;
    unsigned n;
};

enum top_sort { TOP_AS_GIVEN, TOP_BY_CPU, TOP_BY_MEMORY, TOP_BY_NAME };

struct top_picture {
    int columns; /* of the terminal; 0: lines are as long as they need to be */
    enum top_sort sort;
    char host[80];
    struct top_lines head, hosts, guests; /* the last two begin with their headings */
};

/* ---- lines ---- */

__attribute__((format(printf, 3, 4))) static void add(struct top_lines *l, enum cli_colour colour,
                                                      const char *fmt, ...)
{
    struct top_line *all = vi_grown(l->line, l->n, sizeof *all, UINT_MAX);
    if (!all)
        return; /* the picture lacks a line */

    l->line = all;
    l->line[l->n].colour = colour;
    VI_FORMAT_ARGUMENTS(l->line[l->n++].text, TOP_LINE, fmt);
}

/* ---- a row: a name, a state, two bars with their numbers, and one number more ---- */

struct row {
    char name[128], state[32], cpu[32], memory[32], last[32];
    double cpu_part, cpu_mark, memory_part; /* 0…1 */
};

static int bar_width(const struct top_picture *p)
{
    int n = p->columns ? (p->columns - BESIDE - 1) / 2 : BAR_MOST;
    return n > BAR_MOST ? BAR_MOST : n < BAR_LEAST ? BAR_LEAST : n;
}

/* Draws "[####---....]": '#' up to part, '-' up to mark. */
static void bar(double part, double mark, int width, char out[BAR_MOST + 3])
{
    int n = part > 0 ? (int)lround(fmin(part, 1) * width) : 0,
        m = mark > 0 ? (int)lround(fmin(mark, 1) * width) : 0;
    out[0] = '[';
    for (int i = 0; i < width; i++)
        out[1 + i] = i < n ? '#' : i < m ? '-' : '.';
    strcpy(out + width + 1, "]");
}

/* "384/2048 M", or in GiB what would be too long. */
static void of_memory(double part, double all, char *out, size_t cap)
{
    const char *unit = all >= 100000 ? "G" : "M";
    double by = all >= 100000 ? 1024 : 1;
    if (part >= 0)
        snprintf(out, cap, "%.0f/%.0f %s", part / by, all / by, unit);
    else
        snprintf(out, cap, "?/%.0f %s", all / by, unit);
}

static void add_row(struct top_lines *l, const struct top_picture *p, struct row *r)
{
    char cpu[BAR_MOST + 3], memory[BAR_MOST + 3];
    enum cli_colour colour = cli_colour_of(r->state);
    int name = p->columns ? NAME : 16;
    if (p->columns && cli_width(r->name) > name)
        cli_cut(r->name, name);
    bar(r->cpu_part, r->cpu_mark, bar_width(p), cpu);
    bar(r->memory_part, 0, bar_width(p), memory);
    add(l, colour == CLI_GREEN ? CLI_PLAIN : colour, "%s%*s %-8.8s %s %12s  %s %12s %6s", r->name,
        cli_width(r->name) < name ? name - cli_width(r->name) : 0, "", r->state, cpu, r->cpu,
        memory, r->memory, r->last);
}

static void add_heading(struct top_lines *l, const struct top_picture *p, const char *name,
                        const char *cpu, const char *number, const char *memory, const char *last)
{
    int width = bar_width(p) + 2, both = width + 13;
    add(l, CLI_BOLD, "%-*s %-8s %-*s%*s  %-*s %6s", p->columns ? NAME : 16, name, "STATE",
        both - (int)strlen(number), cpu, (int)strlen(number), number, both, memory, last);
}

/* ---- order ---- */

struct key {
    const msgpack_object *row;
    double cpu, memory;
    char name[64];
    enum top_sort sort;
};

static int compare(const void *a, const void *b)
{
    const struct key *x = a, *y = b;
    double dx = x->sort == TOP_BY_CPU ? x->cpu : x->memory,
           dy = x->sort == TOP_BY_CPU ? y->cpu : y->memory;
    if (x->sort != TOP_BY_NAME && dx != dy)
        return dx < dy ? 1 : -1;
    return strcmp(x->name, y->name);
}

/* The rows in the order that is wanted; NULL: there are none, or there is no memory. */
static struct key *sorted(const msgpack_object *rows, const struct top_picture *p, const char *cpu,
                          const char *memory)
{
    uint32_t n = cli_length(rows);
    struct key *keys = n ? calloc(n, sizeof *keys) : NULL;
    for (uint32_t i = 0; keys && i < n; i++) {
        keys[i].row = &rows->via.array.ptr[i];
        keys[i].cpu = cli_get_number(keys[i].row, cpu, 0);
        keys[i].memory = cli_get_number(keys[i].row, "memory_total_mib", 0) -
                         cli_get_number(keys[i].row, "memory_free_mib", 0) +
                         cli_get_number(keys[i].row, memory, 0);
        cli_get_text(keys[i].row, "name", keys[i].name, sizeof keys[i].name);
        keys[i].sort = p->sort;
    }
    if (keys && p->sort != TOP_AS_GIVEN)
        qsort(keys, n, sizeof *keys, compare);
    return keys;
}

/* ---- what is shown ---- */

static void head(struct top_picture *p, const msgpack_object *s)
{
    char when[32] = "", line[TOP_LINE];
    time_t now = time(NULL);
    struct tm tm;
    double alive = cli_get_number(s, "members.alive", 0);
    const char *host = cli_text(s, "host");
    snprintf(p->host, sizeof p->host, "%s", host);
    if (localtime_r(&now, &tm))
        (void)!strftime(when, sizeof when, "%H:%M:%S", &tm);
    snprintf(line, sizeof line, "%s  %s of %s, mode %s, %.0f of %.0f hosts alive", when, host,
             cli_text(s, "domain"), cli_text(s, "mode"), alive,
             alive + cli_get_number(s, "members.suspect", 0) +
                 cli_get_number(s, "members.dead", 0));
    if (cli_get_number(s, "handovers.active", 0) > 0)
        vi_text_add(line, sizeof line, ", %.0f guest(s) migrating",
                    cli_get_number(s, "handovers.active", 0));
    add(&p->head, CLI_PLAIN, "%s", line);
    for (const msgpack_object *warning = NULL; cli_each(cli_get(s, "warnings"), &warning);)
        add(&p->head, CLI_YELLOW, "warning: %s", cli_text_of(warning));
    if (cli_get_number(s, "suggestions", 0) > 0)
        add(&p->head, CLI_PLAIN, "the policy suggests %.0f change(s): `violin todo` shows them",
            cli_get_number(s, "suggestions", 0));
}

static void hosts(struct top_picture *p, const msgpack_object *rows)
{
    struct key *k = sorted(rows, p, "cpu_demand_pct", "nothing");
    add_heading(&p->hosts, p, "HOST", "CPU DEMAND", "", "MEMORY IN USE", "GUESTS");
    for (uint32_t i = 0; k && i < cli_length(rows); i++) {
        const msgpack_object *o = k[i].row;
        double cap = cli_get_number(o, "cpu_capacity_pct", 0),
               want = cli_get_number(o, "cpu_demand_pct", 0),
               all = cli_get_number(o, "memory_total_mib", 0),
               used = all - cli_get_number(o, "memory_free_mib", 0);
        struct row r = {.cpu = "-", .memory = "-"};
        cli_get_text(o, "name", r.name, sizeof r.name);
        cli_get_text(o, "state", r.state, sizeof r.state);

        bool is_current = cli_text_is(o, "state", "alive"); /* else its figures are its last */
        cli_format_value(is_current ? cli_get(o, "guests") : NULL, CLI_COUNT, r.last,
                         sizeof r.last);
        if (is_current && cap > 0) {
            r.cpu_part = want / cap;
            snprintf(r.cpu, sizeof r.cpu, "%.0f/%.0f %%", want, cap);
        }
        if (is_current && all > 0) {
            r.memory_part = used / all;
            of_memory(used, all, r.memory, sizeof r.memory);
        }
        add_row(&p->hosts, p, &r);
    }
    free(k);
}

static void guests(struct cli_client *c, struct top_picture *p, const msgpack_object *rows)
{
    struct key *k = sorted(rows, p, "demand_pct", "memory_mib");
    if (!k) {
        add(&p->guests, CLI_PLAIN, "%s",
            cli_guests_unknown(c) ? CLI_NO_HYPERVISOR : "no guests on this host");
        return;
    }
    add_heading(&p->guests, p, "GUEST", "CPU USED", "DEMAND", "MEMORY USED", "WEIGHT");
    for (uint32_t i = 0; i < cli_length(rows); i++) {
        const msgpack_object *o = k[i].row;
        double whole = 100 * fmax(cli_get_number(o, "vcpus", 1), 1),
               has = cli_get_number(o, "memory_mib", 0), used = cli_get_number(o, "used_mib", -1);
        struct row r = {.cpu_part = cli_get_number(o, "cpu_pct", 0) / whole,
                        .cpu_mark = cli_get_number(o, "entitlement_pct", 0) / whole,
                        .memory_part = has > 0 ? used / has : 0};
        cli_get_text(o, "name", r.name, sizeof r.name);
        cli_get_text(o, "state", r.state, sizeof r.state);
        cli_format_value(cli_get(o, "demand_pct"), CLI_PERCENT, r.cpu, sizeof r.cpu);
        cli_format_value(cli_get(o, "weight"), CLI_COUNT, r.last, sizeof r.last);
        of_memory(used, has, r.memory, sizeof r.memory);
        add_row(&p->guests, p, &r);
    }
    free(k);
}

static void add_plain(struct top_picture *p, enum cli_colour colour, const char *name,
                      const char *state, const char *host, const char *addresses)
{
    add(&p->guests, colour, "%-*.63s %-9.15s %-*.63s %.180s", p->columns ? NAME : 16, name, state,
        NAME, host, addresses);
}

/* Those of other hosts, and those that are off. */
static void other_guests(struct top_picture *p, const msgpack_object *roster)
{
    bool any = false, any_elsewhere = false;

    for (const msgpack_object *absent = NULL; cli_each(cli_get(roster, "missing"), &absent);)
        add(&p->guests, CLI_YELLOW, "%s %s: its guests aren't shown", cli_text(absent, "host"),
            cli_text(absent, "why"));
    for (const msgpack_object *o = NULL; cli_each(cli_get(roster, "guests"), &o);) {
        const char *host = cli_text(o, "host");
        bool has_domain = cli_get(o, "vcpus") && !cli_is_true(o, "at_start");
        if (!strcmp(host, p->host) && has_domain)
            continue;

        if (!any)
            add_plain(p, CLI_BOLD, "OTHER GUEST", "STATE", "HOST", "ADDRESSES");
        any = true;
        add_plain(p, CLI_PLAIN, cli_text(o, "name"), cli_text(o, "state"), host,
                  cli_text(o, "addresses"));
        any_elsewhere |= strcmp(host, p->host) != 0;
    }
    if (any_elsewhere)
        add(&p->guests, CLI_PLAIN, "`violin -H HOST top` has the load of another host's guests");
}

static void top_free(struct top_picture *p)
{
    free(p->head.line);
    free(p->hosts.line);
    free(p->guests.line);
    p->head = p->hosts = p->guests = (struct top_lines){0};
}

/* Asks the peer, and makes the lines. 0, or an exit status; the picture is then as before. */
static int top_ask(struct cli_client *c, struct top_picture *p)
{
    struct top_picture new = {.columns = p->columns, .sort = p->sort};
    msgpack_object r;
    int err = cli_call(c, "status", NULL, &r);
    if (!err) {
        head(&new, &r);
        err = cli_call(c, "members", NULL, &r);
    }
    if (!err) {
        hosts(&new, &r);
        err = cli_call(c, "guests", CLI_PARAMS(P_NUMBER("unmanaged", 1)), &r);
    }
    if (!err) {
        guests(c, &new, &r);
        other_guests(&new, cli_peek(c, "guests.all", NULL));
        err = c->was_late || c->is_cut_off ? CLI_NO_PEER : 0;
    }
    top_free(err ? &new : p);
    if (!err)
        *p = new;
    return err;
}

/* What the keys have chosen. */
struct choice {
    bool paused;
    enum { BOTH, ONLY_HOSTS, ONLY_GUESTS } tables;
};

/* ---- without a screen: one picture below the other ---- */

static void print_lines(const struct top_lines *l)
{
    for (unsigned i = 0; i < l->n; i++) {
        enum cli_colour colour = l->line[i].colour;
        if (colour == CLI_PLAIN)
            printf("%s\n", l->line[i].text);
        else
            printf("%s%s%s\n", cli_colour(colour), l->line[i].text, cli_colour(CLI_PLAIN));
    }
}

static int print_picture(struct cli_client *c, bool alone)
{
    struct top_picture p = {.columns = cli_columns()};
    int err = top_ask(c, &p);
    if (err)
        return err;

    print_lines(&p.head);
    printf("\n");
    print_lines(&p.hosts);
    printf("\n");
    print_lines(&p.guests);
    if (!alone)
        printf("\n");
    fflush(stdout);
    top_free(&p);
    return 0;
}

/* One line: what a picture is made of. */
static int print_json(struct cli_client *c)
{
    static const char *const methods[] = {"status", "members", "guests"};
    msgpack_object r;
    for (unsigned i = 0; i < 3; i++) {
        int err = cli_call(c, methods[i], NULL, &r);
        if (err)
            return err;
        printf("%c\"%s\":", i ? ',' : '{', methods[i]);
        cli_json(&r, false);
    }
    printf("}\n");
    fflush(stdout);
    return 0;
}

/* ---- on a screen ---- */

/* Names may have characters that the terminal can't show. */
static void to_ascii(char *s)
{
    char *to = s;
    for (; *s; s++)
        if (!((unsigned char)*s & 0x80))
            *to++ = *s;
        else if (((unsigned char)*s & 0xc0) != 0x80)
            *to++ = '?';
    *to = 0;
}

/* Draws one line over what stood there. left: how many lines the screen still has. */
static void draw_line(const struct top_line *l, int columns, int *left)
{
    char text[TOP_LINE];
    if (*left <= 0)
        return;
    (*left)--;
    memcpy(text, l->text, sizeof text);
    if (cli_width(text) > columns)
        cli_cut(text, columns);
    if (!cli_utf8())
        to_ascii(text);
    printf("%s%s%s\033[K\r\n", l->colour == CLI_PLAIN ? "" : cli_colour(l->colour), text,
           cli_colour(CLI_PLAIN));
}

static void draw_table(const struct top_lines *l, int columns, int room, int *left)
{
    struct top_line more = {.colour = CLI_PLAIN};
    int n = (int)l->n;
    for (int i = 0; i < n && (i < room - 1 || n <= room); i++)
        draw_line(&l->line[i], columns, left);
    if (n <= room || room < 1)
        return;
    snprintf(more.text, sizeof more.text, "  and %d more", n - (room - 1));
    draw_line(&more, columns, left);
}

static void draw(const struct top_picture *p, const struct choice *ch, bool silent, bool keys)
{
    static const char *const sorts[] = {"", ", sorted by CPU", ", sorted by memory",
                                        ", sorted by name"};
    static const struct top_line none = {.colour = CLI_PLAIN};
    static const struct top_line old = {CLI_RED, "NOT LIVE: this is the last picture that came"};
    int columns = cli_columns(), left = cli_rows() - 1, room, hosts, guests;
    struct top_line last = {.colour = CLI_BOLD};
    printf("\033[H");
    if (silent)
        draw_line(&old, columns, &left);
    for (unsigned i = 0; i < p->head.n && i < HEAD_MOST; i++)
        draw_line(&p->head.line[i], columns, &left);
    draw_line(&none, columns, &left);
    room = left - (ch->tables == BOTH); /* with a line between them */
    hosts = ch->tables == ONLY_GUESTS ? 0 : (int)p->hosts.n;
    guests = ch->tables == ONLY_HOSTS ? 0 : (int)p->guests.n;
    if (hosts + guests > room) { /* the shorter one is shown whole if it has at most half */
        int half = room / 2;
        hosts = guests <= half ? room - guests : hosts <= half ? hosts : half;
        guests = room - hosts;
    }
    draw_table(&p->hosts, columns, hosts, &left);
    if (ch->tables == BOTH)
        draw_line(&none, columns, &left);
    draw_table(&p->guests, columns, guests, &left);
    printf("\033[J");
    if (silent)
        snprintf(last.text, sizeof last.text, "the peer does not answer; asking again");
    else
        snprintf(last.text, sizeof last.text, "%s%s%s", ch->paused ? "paused, " : "",
                 keys ? "q quit, space pause, c m n sort, Tab tables" : "Ctrl-C ends",
                 sorts[p->sort]);
    if (cli_width(last.text) >= columns)
        cli_cut(last.text, columns - 1);
    printf("\033[%d;1H%s%s%s", cli_rows(), cli_colour(last.colour), last.text,
           cli_colour(CLI_PLAIN));
    fflush(stdout);
}

/* Carries out a key. Returns whether the peer has to be asked again. */
static bool press(int key, struct top_picture *p, struct choice *ch)
{
    switch (key) {
    case 'c': p->sort = TOP_BY_CPU; return true;
    case 'm': p->sort = TOP_BY_MEMORY; return true;
    case 'n': p->sort = TOP_BY_NAME; return true;
    case '\t': ch->tables = (ch->tables + 1) % 3; return false;
    case ' ':
    case 'p': ch->paused = !ch->paused; return !ch->paused;
    default: return key == CLI_KEY_RESIZED;
    }
}

static bool ends(int key)
{
    return key == 'q' || key == 'Q' || key == 27 || key == 4 || key == CLI_KEY_END;
}

static int run_screen(struct cli_client *c, uint64_t interval)
{
    struct top_picture p = {.columns = cli_columns()};
    struct choice ch = {.paused = false};
    int err = top_ask(c, &p), key = 0; /* the first error is said as by every other command */
    bool keys;
    if (err)
        return err;
    keys = cli_screen_open();
    c->silent = true;
    c->patience_s = PATIENCE_S;
    cli_disconnect(c); /* only a new connection gets that patience */
    while (!ferror(stdout)) {
        double next = cli_seconds_now() + (double)interval;
        bool ask = false;
        draw(&p, &ch, err != 0, keys);
        while (!ask && !ends(key)) {
            double left = next - cli_seconds_now();
            key = cli_key(left > 0 ? (unsigned)(1000 * left) + 1 : 0);
            if (ends(key))
                break;
            ask = press(key, &p, &ch) || (!ch.paused && cli_seconds_now() >= next);
            if (key != CLI_KEY_NONE && !ask)
                draw(&p, &ch, err != 0, keys);
            if (ch.paused && left <= 0)
                next = cli_seconds_now() + (double)interval;
        }
        if (ends(key))
            break;
        p.columns = cli_columns();
        err = top_ask(c, &p);
        if (err)
            cli_disconnect(c); /* the peer may have been restarted */
    }
    cli_screen_close();
    top_free(&p);
    return CLI_OK;
}

/* ---- the command ---- */

static const struct cli_option options[] = {
    CLI_VALUE("interval", 'i', "SECONDS", interval,
              "Draw every so many seconds; the default is 2."),
    CLI_VALUE("times", 'T', "N", times,
              "Print N pictures, one below the other, and end; the default is to go on."),
    {0}};

static int do_top(struct cli_client *c, struct args *a)
{
    uint64_t interval = 2, times = 0;
    int err = 0;
    if (!cli_number("`--interval`", a->interval, 1, 3600, &interval) ||
        !cli_number("`--times`", a->times, 1, 1000000, &times))
        return CLI_USAGE;
    if (!a->json && cli_columns() && !times)
        return run_screen(c, interval);
    for (uint64_t n = 0; !err && !ferror(stdout) && (times == 0 || n < times); n++) {
        if (n)
            cli_pause((unsigned)interval * 1000);
        err = a->json ? print_json(c) : print_picture(c, times == 1);
    }
    return err;
}

const struct cli_command cli_top_commands[] = {
    {.name = "top",
     .args = "",
     .what = "Show the load of hosts and guests, live.",
     .text = "It shows all hosts of the domain, the guests of this one, and below them all others. "
             "For the load of those, use `--host HOST`. "
             "With `--json` each "
             "picture is one line.\n"
             "q\tQuit.\n"
             "space\tPause, and go on.\n"
             "c, m, n\tSort by CPU, memory or name.\n"
             "Tab\tShow hosts and guests, only hosts, or only guests.",
     .options = options,
     .ask = do_top},
    {.name = NULL}};
