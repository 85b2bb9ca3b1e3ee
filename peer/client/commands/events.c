/* `violin events`, `monitor` and `trace`: what happened on this host, and what happens. */
#include <errno.h>
#include <signal.h>
#include <string.h>
#include <sys/eventfd.h>
#include <time.h>
#include <unistd.h>

#include "peer/base/event_kinds.h"
#include "peer/base/text.h"
#include "peer/client/commands/internal.h"

#define KINDS ALL_EVENTS(EVENT_WORD)

static const struct cli_option events_options[] = {
    CLI_FLAG("follow", 'f', follow, "Go on with the events that happen from now on."),
    CLI_VALUE("after", 'a', "SEQ", after, "Show only events with a higher number than SEQ."),
    CLI_VALUE("limit", 'n', "N", limit,
              "Show the newest N events. The default is 50, and with `--since` all."),
    CLI_VALUE("since", 'I', "TIME", since,
              "Show only what happened since TIME, like 90m, 18:30, yesterday or 2026-12-21."),
    {0}};
static const struct cli_option monitor_options[] = {
    CLI_CHOICE("kind", 'k', "KIND[,KIND]", kind, "Show only events of these kinds.", &KINDS[1]),
    CLI_VALUE("subject", 'b', "NAME", subject,
              "Show only events about this host, guest or environment."),
    {0}};
static const struct cli_option trace_options[] = {
    CLI_VALUE("limit", 'n', "N", limit,
              "Show the newest N lines, at most 512. The default is 200."),
    {0}};

/* ---- one event ---- */

/* Adds " (name: value, name: value)", or nothing if there are none. */
static void add_details(char *line, size_t cap, const msgpack_object *e)
{
    const msgpack_object *lists[] = {cli_get(e, "words"), cli_get(e, "numbers")};
    char name[40];
    unsigned n = 0;
    for (unsigned k = 0; k < 2; k++)
        for (uint32_t i = 0;
             lists[k] && lists[k]->type == MSGPACK_OBJECT_MAP && i < lists[k]->via.map.size; i++) {
            cli_format_value(&lists[k]->via.map.ptr[i].key, CLI_TEXT, name, sizeof name);
            if (!strcmp(name, "change")) /* the text says it, too */
                continue;
            vi_text_add(line, cap, "%s%s: %s", n++ ? ", " : "  (", name,
                        cli_text_of(&lists[k]->via.map.ptr[i].val));
        }
    vi_text_add(line, cap, "%s", n ? ")" : "");
}

/* A suggestion is printed with the command that would carry it out. Other details are printed only
 * if the text doesn't say them: `explain`, `history` and --json have all of them. */
static void print_event(const msgpack_object *e, bool json)
{
    char line[4096] = "";
    if (json) {
        cli_json(e, true);
        return;
    }
    vi_text_add(line, sizeof line, "%s  %-10s %s", cli_shown(e, "at", CLI_TIME),
                cli_text(e, "kind"), cli_text(e, "text"));
    if (cli_get(e, "words.command"))
        vi_text_add(line, sizeof line, "  [%s]", cli_text(e, "words.command"));
    else if (cli_get(e, "words") && !cli_get(e, "words.environment"))
        add_details(line, sizeof line, e);
    cli_line(21, "%s", line);
    fflush(stdout);
}

static uint64_t number_of(const msgpack_object *e)
{
    const msgpack_object *v = cli_get(e, "seq");
    return v && v->type == MSGPACK_OBJECT_POSITIVE_INTEGER ? v->via.u64 : 0; /* 0: it has none */
}

/* ---- filters ---- */

static bool is_wanted(const msgpack_object *e, const struct args *a)
{
    return (!a->kind || vi_text_has_word(a->kind, cli_text(e, "kind"), ',')) &&
           (!a->subject || cli_text_is(e, "subject", a->subject));
}

/* ---- Ctrl-C ---- */

static int stop_fd = -1;

static void on_stop(int number)
{
    static const uint64_t one = 1;
    int saved = errno;
    (void)number;
    if (write(stop_fd, &one, sizeof one) < 0) {
        /* It is readable already. */
    }
    errno = saved;
}

/* From now on SIGINT and SIGTERM end the waiting between two events, so that no line is cut. */
static void stop_on_signals(struct cli_client *c)
{
    struct sigaction s = {.sa_handler =
                              on_stop}; /* without SA_RESTART: a blocked write ends, too */
    stop_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    if (stop_fd < 0)
        return; /* the signals then end the program at once */
    sigaction(SIGINT, &s, NULL);
    sigaction(SIGTERM, &s, NULL);
    c->stop_fd = stop_fd;
}

/* Prints the events that are wanted until Ctrl-C or until the peer ends. */
static int follow(struct cli_client *c, const struct args *a, uint64_t last)
{
    msgpack_object r;
    for (;;) {
        int err = cli_notification(c, "event", &r);
        if (err)
            return err == CLI_STOPPED ? CLI_OK : err;
        if ((number_of(&r) == 0 || number_of(&r) > last) && is_wanted(&r, a))
            print_event(&r, a->json);
        if (ferror(stdout))
            return CLI_FAILED;
    }
}

/* ---- the commands ---- */

/* Leaves out the events before a point in time; they are the first ones. */
static void skip_older(msgpack_object *list, double oldest)
{
    while (cli_length(list) && cli_get_number(list->via.array.ptr, "at", 0) < oldest) {
        list->via.array.ptr++;
        list->via.array.size--;
    }
}

static int print_events(struct cli_client *c, const struct args *a, const struct param *p,
                        double oldest, uint64_t *last)
{
    msgpack_object r;
    int err = cli_call(c, "events", p, &r);
    if (err)
        return err;
    skip_older(&r, oldest);
    if (a->json && !a->follow) {
        cli_json(&r, true);
        return 0;
    }
    if (!cli_length(&r) && !a->follow)
        printf("no such events since this peer started\n");
    for (const msgpack_object *item = NULL; cli_each(&r, &item);) {
        *last = number_of(item);
        print_event(item, a->json);
    }
    return 0;
}

static int do_events(struct cli_client *c, struct args *a)
{
    msgpack_object r;
    struct cli_numbers n = CLI_NUMBERS_OF(c, "events");
    const char *limit = a->limit ? a->limit : a->since ? "10000" : "50";
    const struct param *p =
        PARAMS(cli_number_param(&n, "after", "`--after`", a->after ? a->after : "0", 0),
               cli_number_param(&n, "limit", "`--limit`", limit, 1));
    uint64_t since = 0, last = 0;
    double oldest;
    int err;
    if (n.is_wrong || !cli_since("`--since`", a->since, &since))
        return CLI_USAGE;
    oldest = since ? (double)time(NULL) - (double)since : 0;
    /* New events are asked for before the list, so that none is lost between the two answers. Those
     * that are in both are printed once. */
    if (a->follow && (err = cli_call(c, "events.follow", NULL, &r)))
        return err;
    err = print_events(c, a, p, oldest, &last);
    if (err || !a->follow)
        return err;
    stop_on_signals(c);
    return follow(c, a, last);
}

/* Is the text one of the kinds, or several with commas between? Prints what is wrong. */
static bool kinds_ok(const char *text)
{
    for (const char *k = text;; k++) {
        size_t n = strcspn(k, ",");
        char word[64];
        snprintf(word, sizeof word, " %.*s ", (int)n, k);
        if (n == 0 || !strstr(KINDS " ", word)) {
            cli_usage("`%.*s` is not a kind of event: `violin monitor --help` lists them", (int)n,
                      k);
            return false;
        }
        k += n;
        if (!*k)
            return true;
    }
}

static int do_monitor(struct cli_client *c, struct args *a)
{
    msgpack_object r;
    int err;
    if (a->kind && !kinds_ok(a->kind))
        return CLI_USAGE;
    stop_on_signals(c);
    err = cli_call(c, "events.follow", NULL, &r);
    if (err)
        return err == CLI_STOPPED ? CLI_OK : err;
    return follow(c, a, 0);
}

static int do_trace(struct cli_client *c, struct args *a)
{
    static const struct cli_field fields[] = {{"at", "AT", CLI_TIME},
                                              {"level", "LEVEL", CLI_TEXT},
                                              {"area", "AREA", CLI_TEXT},
                                              {"text", "TEXT", CLI_TEXT},
                                              {NULL, NULL, CLI_TEXT}};
    struct cli_numbers n = CLI_NUMBERS_OF(c, "trace");
    const struct param *p =
        PARAMS(cli_number_param(&n, "limit", "`--limit`", a->limit ? a->limit : "200", 1));

    return n.is_wrong ? CLI_USAGE
                      : cli_ask(c, a, "trace", p, fields, "the peer has traced nothing yet");
}

const struct cli_command cli_events_commands[] = {
    {.name = "events",
     .args = "",
     .what = "Show what happened on this host.",
     .text =
         "The peer keeps as many events as `events-kept` in the configuration says, until it is "
         "restarted. `violin history` goes back further, and with `--all` has every host.",
     .options = events_options,
     .ask = do_events},
    {.name = "monitor",
     .args = "",
     .what = "Show events as they happen, until Ctrl-C.",
     .text = "Each event is one line; with `--json` it is one object. When a member changes, the "
             "line says who suspected it and why.\n"
             "Kinds are" KINDS ".",
     .options = monitor_options,
     .ask = do_monitor},
    {.name = "trace",
     .args = "",
     .what = "Show what the peer logged last, in detail.",
     .text = "It has more than the log. Add it to a report if something went wrong.",
     .options = trace_options,
     .ask = do_trace},
    {.name = NULL}};
