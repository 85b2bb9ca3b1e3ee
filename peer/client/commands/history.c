/* `violin history`: what was decided and done on this host, or on all. Each peer keeps its own. */
#include <math.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "peer/base/event_kinds.h"
#include "peer/base/text.h"
#include "peer/client/commands/internal.h"

#define RECORD_TEXT 2048

static const struct cli_option options[] = {
    CLI_FLAG("all", 'a', all,
             "Show the records of every host of the domain in the order of time, each with its "
             "host, and name the hosts that don't answer."),
    CLI_VALUE(
        "since", 'I', "TIME", since,
        "Show only what happened since TIME, like 90m, 7d, 18:30, yesterday or 2026-12-21. The "
        "default is all that is kept."),
    CLI_CHOICE("kind", 'k', "KIND[,KIND]", kind, "Show only records of these kinds.",
               "move" HISTORY_EVENTS(EVENT_WORD)),
    CLI_VALUE(
        "limit", 'n', "N", limit,
        "Show the newest N records, at most 1000. The default is 100. The summary counts all."),
    {0}};

static bool is_number(const msgpack_object *r, const char *key, double *out)
{
    *out = cli_get_number(r, key, -1);
    return *out >= 0;
}

/* Adds what is known of "256 MiB, 12 MiB sent, 512 MiB of disks, 3 MiB sent in 1.3 s, pause
 * 0.21 s". */
static void add_figures(char *line, size_t cap, const msgpack_object *r)
{
    const char *sep = "  ";
    double v;
    if (is_number(r, "numbers.memory_mib", &v)) {
        vi_text_add(line, cap, "%s%.0f MiB", sep, v);
        sep = ", ";
    }
    if (is_number(r, "numbers.bytes", &v) && v > 0) {
        vi_text_add(line, cap, "%s%s sent", sep, cli_shown(r, "numbers.bytes", CLI_BYTES));
        sep = ", ";
    }
    if (is_number(r, "numbers.disk_mib", &v)) {
        vi_text_add(line, cap, "%s%.0f MiB of disks", sep, v);
        sep = ", ";
        if (is_number(r, "numbers.disk_bytes", &v) && v > 0)
            vi_text_add(line, cap, ", %s sent", cli_shown(r, "numbers.disk_bytes", CLI_BYTES));
    }
    if (is_number(r, "numbers.duration_s", &v)) {
        vi_text_add(line, cap, "%sin %.1f s", !strcmp(sep, ", ") ? " " : sep, v);
        sep = ", ";
    }
    if (is_number(r, "numbers.pause_s", &v))
        vi_text_add(line, cap, "%spause %.2f s", sep, v);
}

/* host: NULL if all records are of one host. */
static void format_record(char line[RECORD_TEXT], const msgpack_object *r, const char *host)
{
    bool ways = cli_get(r, "words.from") && cli_get(r, "words.to");
    const char *kind = cli_text(r, "kind");

    snprintf(line, RECORD_TEXT, "%.40s  ", cli_shown(r, "at", CLI_TIME));
    if (host)
        vi_text_add(line, RECORD_TEXT, "%s  ", host);
    vi_text_add(line, RECORD_TEXT, "%-8s ", kind);
    if (ways && strcmp(kind, "failed") != 0 && strcmp(kind, "protect") != 0) {
        vi_text_add(line, RECORD_TEXT, "%s  %s → %s", cli_text(r, "subject"),
                    cli_text(r, "words.from"), cli_text(r, "words.to"));
        add_figures(line, RECORD_TEXT, r);
    } else
        vi_text_add(line, RECORD_TEXT, "%s", cli_text(r, "text"));
    if (ways && cli_get(r, "words.why"))
        vi_text_add(line, RECORD_TEXT, "  (%s)", cli_text(r, "words.why"));
}

static void print_record(const msgpack_object *r)
{
    char line[RECORD_TEXT];

    format_record(line, r, NULL);
    cli_line(19, "%s", line);
}

void cli_print_moves(struct cli_client *c, const char *guest, const char *heading)
{
    char subject[300], from[80];
    snprintf(subject, sizeof subject, "%s%s", strncmp(guest, "guest:", 6) ? "guest:" : "", guest);
    const struct cli_param *p = CLI_PARAMS(P_TEXT("subject", subject),
                                           P_TEXT("kind", "move,protect"), P_NUMBER("limit", 5));
    const msgpack_object *list = cli_get(cli_peek(c, "history", p), "records");
    if (!cli_length(list))
        return;
    printf("\n%s\n", heading);
    for (const msgpack_object *item = NULL; cli_each(list, &item);)
        print_record(item);
    const msgpack_object *r = &list->via.array.ptr[cli_length(list) - 1];
    if (cli_text_is(r, "kind", "arrived") && cli_get_text(r, "words.from", from, sizeof from))
        printf("%s knows why it left: `violin -H %s history %s`\n", from, from, guest);
}

static void format_summary(char line[RECORD_TEXT], const msgpack_object *r)
{
    const msgpack_object *s = cli_get(r, "summary");
    bool sent = cli_get_number(s, "bytes", 0) > 0;
    double pause;

    line[0] = '\0';
    vi_text_add(line, RECORD_TEXT, "%s: %.0f migrated away", cli_text(r, "host"),
                cli_get_number(s, "moved", 0));
    if (sent)
        vi_text_add(line, RECORD_TEXT, " (%s sent", cli_shown(s, "bytes", CLI_BYTES));
    if (is_number(s, "mean_pause_s", &pause))
        vi_text_add(line, RECORD_TEXT, "%s mean pause %.2f s", sent ? "," : " (", pause);
    vi_text_add(line, RECORD_TEXT, "%s, %.0f arrived, %.0f failed", sent || pause >= 0 ? ")" : "",
                cli_get_number(s, "arrived", 0), cli_get_number(s, "failed", 0));
    if (cli_get_number(s, "takeovers", 0) > 0)
        vi_text_add(line, RECORD_TEXT, ", %.0f failed over", cli_get_number(s, "takeovers", 0));
    if (cli_get_number(s, "environments", 0) > 0)
        vi_text_add(line, RECORD_TEXT, ", %.0f environments moved to other domains",
                    cli_get_number(s, "environments", 0));
    vi_text_add(line, RECORD_TEXT, "; %.0f records", cli_get_number(s, "records", 0));
    if (cli_get(r, "kept.since"))
        vi_text_add(line, RECORD_TEXT, " of %.0f since %s", cli_get_number(r, "kept.records", 0),
                    cli_shown(r, "kept.since", CLI_DATE));
}

/* Without any other filter, no record at all suggests a wrong name. */
static bool may_be_mistyped(const struct args *a)
{
    return a->arg[0] && !a->kind && !a->since;
}

static void say_left_out(double matching, size_t shown)
{
    if (matching > (double)shown)
        fprintf(stderr, "%.0f older record(s) are left out: raise `--limit`, or use `--kind`\n",
                matching - (double)shown);
}

static bool asks_for_gains(const struct args *a)
{
    const char *name = a->arg[0];
    bool is_of_others = name && (!strncmp(name, "guest:", 6) || !strncmp(name, "host:", 5));
    char kinds[200];

    snprintf(kinds, sizeof kinds, ",%s,", a->kind ? a->kind : "gain");
    return name && !is_of_others && (strstr(kinds, ",gain,") || strstr(kinds, ",move,"));
}

/* When the latest gain that this host shows was recorded; 0: it shows none. */
static double latest_gain(const msgpack_object *records)
{
    double at = 0;

    for (const msgpack_object *item = NULL; cli_each(records, &item);)
        if (cli_text_is(item, "kind", "gain"))
            at = cli_get_number(item, "at", 0);
    return at;
}

/* One host of the domain records what a move has gained, and people needn't know which. Returns
 * whether there was any after that time. */
static bool print_later_gains(struct cli_client *c, const char *env, double after)
{
    char subject[300];
    bool any = false;

    snprintf(subject, sizeof subject, "%s%s", strncmp(env, "env:", 4) ? "env:" : "", env);
    const msgpack_object *list =
        cli_get(cli_peek(c, "explain", CLI_PARAM("guest", subject)), "gains");
    for (uint32_t i = cli_length(list); i-- > 0;) {
        const msgpack_object *g = &list->via.array.ptr[i];
        if (cli_get_number(g, "at", 0) <= after)
            continue;
        if (!any)
            printf("\nWhat its latest moves have gained\n");
        any = true;
        cli_line(19, "%s  %-8s %s", cli_shown(g, "at", CLI_TIME), "gain", cli_text(g, "text"));
    }
    return any;
}

static int show_one_host(struct cli_client *c, struct args *a, const struct cli_param *p,
                         uint64_t since_s)
{
    char summary[RECORD_TEXT];
    msgpack_object r;
    int err = cli_order(c, a, "history", p, &r);
    if (err || a->json)
        return err;

    const msgpack_object *list = cli_get(&r, "records");
    if (!cli_length(list))
        printf("this host's history has no such records\n");
    for (const msgpack_object *item = NULL; cli_each(list, &item);)
        print_record(item);
    format_summary(summary, &r);
    printf("\n");
    cli_line(2, "%s", summary);

    fflush(stdout);
    say_left_out(cli_get_number(&r, "summary.records", 0), cli_length(list));

    /* The next call ends the life of this answer. */
    bool is_empty = !cli_length(list);
    double after = fmax(latest_gain(list), since_s ? (double)time(NULL) - (double)since_s : 0);
    if (asks_for_gains(a) && print_later_gains(c, a->arg[0], after))
        return CLI_OK;
    if (is_empty && may_be_mistyped(a))
        fprintf(stderr,
                "violin: warning: nothing here is about `%s`: check the name, or ask all hosts "
                "with `--all`\n",
                a->arg[0]);
    return CLI_OK;
}

/* ---- all hosts ---- */

/* Lines in the order of their times. Those of the same time stay as they were added. */
struct timeline {
    size_t n, most;
    struct timed_line {
        double at;
        char *text;
    } * line;
    bool lacks_memory;
};

/* Beyond `most` lines, the oldest is dropped. */
static void timeline_add(struct timeline *t, double at, const char *text)
{
    struct timed_line *all = realloc(t->line, (t->n + 1) * sizeof *all);
    char *copy = all ? strdup(text) : NULL;
    size_t place = t->n;

    t->line = all ? all : t->line;
    t->lacks_memory |= !copy;
    if (!copy)
        return;

    for (; place && all[place - 1].at > at; place--)
        all[place] = all[place - 1];
    all[place] = (struct timed_line){at, copy};
    if (++t->n > t->most) {
        free(all[0].text);
        memmove(all, all + 1, --t->n * sizeof *all);
    }
}

static void timeline_print_and_free(struct timeline *t, int indent)
{
    for (size_t i = 0; i < t->n; i++) {
        cli_line(indent, "%s", t->line[i].text);
        free(t->line[i].text);
    }
    free(t->line);
}

struct histories {
    struct timeline records, summaries;
    double matching;
};

static void take_history(struct cli_round *round, const char *host, const msgpack_object *r)
{
    struct histories *h = round->arg;
    char line[RECORD_TEXT];
    (void)host; /* the answer's own is made safe for a terminal */

    for (const msgpack_object *item = NULL; cli_each(cli_get(r, "records"), &item);) {
        format_record(line, item, cli_text(r, "host"));
        timeline_add(&h->records, cli_get_number(item, "at", 0), line);
    }
    h->matching += cli_get_number(r, "summary.records", 0);
    format_summary(line, r);
    timeline_add(&h->summaries, 0, line);
}

static int show_all_hosts(struct cli_client *c, struct args *a, const struct cli_param *p,
                          size_t limit)
{
    struct histories h = {.records.most = limit, .summaries.most = SIZE_MAX};
    struct cli_round round = {.take = take_history, .arg = &h};

    if (cli_ask_each_host(c, a, "history", p, &round) || !round.done)
        return CLI_FAILED;
    if (a->json)
        return CLI_OK;

    if (!h.records.n)
        printf("no host that answers has such records\n");
    timeline_print_and_free(&h.records, 19);
    printf("\n");
    timeline_print_and_free(&h.summaries, 2);

    fflush(stdout);
    say_left_out(h.matching, h.records.n);
    if (h.records.lacks_memory || h.summaries.lacks_memory)
        return cli_fail("out of memory, so records are missing");
    if (!h.records.n && may_be_mistyped(a))
        fprintf(stderr, "violin: warning: no record is about `%s`: check the name\n", a->arg[0]);
    return CLI_OK;
}

static int do_history(struct cli_client *c, struct args *a)
{
    struct cli_numbers n = CLI_NUMBERS_OF(c, "history");
    uint64_t since = 0,
             limit =
                 cli_number_param(&n, "limit", "`--limit`", a->limit ? a->limit : "100", 1).number;
    if (n.is_wrong || !cli_since("`--since`", a->since, &since))
        return CLI_USAGE;

    const struct cli_param *p = CLI_PARAMS(P_NUMBER("since_s", since), P_NUMBER("limit", limit),
                                           P_TEXT("subject", a->arg[0]), P_TEXT("kind", a->kind));
    return a->all ? show_all_hosts(c, a, p, limit) : show_one_host(c, a, p, since);
}

const struct cli_command cli_history_commands[] = {
    {.name = "history",
     .args = "[GUEST|ENV|HOST]",
     .what = "Show past decisions, migrations and failovers.",
     .text = "Each record has its time, kind, reason, and where a guest came from and went. A "
             "migration also has how much was sent, how long it took, and the guest's downtime. A "
             "summary of all that was asked for follows.\n"
             "Each host keeps its own history: use `--host HOST` for another's, or `--all`. That "
             "orders "
             "records by their hosts' clocks. With `--json` it prints each host's answer under its "
             "name.\n"
             "A migration within the domain is in the histories of both hosts, as `moved` where "
             "the guest left, with its figures, and as `arrived` where it came. An environment's "
             "move to another domain is in the history of the representative that led it, and its "
             "guests are in those of their hosts.\n"
             "What a move has gained in CPU time is a record of the kind `gain`, in the history of "
             "the representative of the environment's home. With the name of an environment, any "
             "host of that domain adds the latest ones.\n"
             "Each change, console and refusal has a record of the kind `audit`, with its user, "
             "where the command was given and where it was carried out.\n"
             "Kinds are" HISTORY_EVENTS(
                 EVENT_WORD) "; `move` stands for the first six.\n"
                             "If several things have one name, say which is meant: `guest:NAME`, "
                             "`env:NAME` or "
                             "`host:NAME`.\n"
                             "20,000 records are kept for 90 days, and the newest 1,000 however "
                             "old they are. What "
                             "repeats itself, like a shortage, is recorded once an hour.",
     .options = options,
     .ask = do_history},
    {.name = NULL}};
