/* `violin usage`: what environments have used, as a table, JSON or CSV. */
#include <ctype.h>
#include <string.h>
#include <strings.h>
#include <time.h>
#include <unistd.h>

#include "peer/base/text.h"
#include "peer/client/commands/internal.h"

static const struct cli_field columns[] = {{"guest", "GUEST", CLI_TEXT},
                                           {"environment", "ENVIRONMENT", CLI_TEXT},
                                           {"owner", "OWNER", CLI_TEXT},
                                           {"home", "HOME", CLI_TEXT},
                                           {"domain", "RAN IN", CLI_TEXT},
                                           {"cpu_hours", "CPU h", CLI_DECIMAL},
                                           {"memory_gib_hours", "MEMORY GiB h", CLI_DECIMAL},
                                           {"disk_gib_hours", "DISK GiB h", CLI_DECIMAL},
                                           {"vcpu_hours", "vCPU h", CLI_DECIMAL},
                                           {NULL, NULL, CLI_TEXT}};

/* Even in quotes, a spreadsheet takes =A1 for a formula, 1e5 for a number and mar-1 for a date. */
static bool stays_text(const char *name)
{
    const char *after_month = strptime(name, "%b", &(struct tm){0});

    return isalpha((unsigned char)name[0]) && strcasecmp(name, "true") &&
           strcasecmp(name, "false") &&
           !(after_month && isdigit((unsigned char)after_month[strspn(after_month, "t-./ ")]));
}

static void print_cell(const char *name)
{
    fputs(stays_text(name) ? "\"" : "\"'", stdout);
    for (; *name; name++) {
        if (*name == '"')
            putchar('"');
        putchar(*name);
    }
    putchar('"');
}

static void print_csv(const msgpack_object *rows, const struct cli_field *fields)
{
    for (const struct cli_field *f = fields; f->key; f++)
        printf("%s%c", f->key, f[1].key ? ',' : '\n');

    for (const msgpack_object *row = NULL; cli_each(rows, &row);)
        for (const struct cli_field *f = fields; f->key; f++) {
            if (f->format == CLI_DECIMAL && cli_get(row, f->key))
                printf("%.6f", cli_get_number(row, f->key, 0));
            else if (cli_get(row, f->key))
                print_cell(cli_text(row, f->key));
            putchar(f[1].key ? ',' : '\n');
        }
}

/* Names each row whose vCPU hours are too low, and returns whether there is one. */
static bool warn_of_uncounted_vcpus(const msgpack_object *rows, const struct cli_field *fields)
{
    bool any = false;

    for (const msgpack_object *row = NULL; cli_each(rows, &row);) {
        char names[CLI_TEXT_MAX] = "";
        if (!cli_is_true(row, "vcpu_hours_incomplete"))
            continue;

        for (const struct cli_field *f = fields; f->format == CLI_TEXT; f++)
            if (cli_get(row, f->key))
                vi_text_item(names, sizeof names, ", ", "%s %s", f->key, cli_text(row, f->key));
        fprintf(
            stderr,
            "warning: vCPU hours are incomplete, since they weren't counted from the start: %s\n",
            names);
        any = true;
    }
    return any;
}

static int print_report(const struct args *a, const msgpack_object *report)
{
    const msgpack_object *missing = cli_get(report, "missing");
    bool by_owner = a->by && !strcmp(a->by, "owner"), by_domain = a->by && !strcmp(a->by, "domain");
    struct cli_field fields[sizeof columns / sizeof *columns] = {0}, *to = fields;

    if (a->by && !strcmp(a->by, "guest"))
        *to++ = columns[0];
    for (const struct cli_field *f = columns + 1 + (by_domain ? 2 : by_owner); f->key; f++)
        if (!by_owner || strcmp(f->key, "domain"))
            *to++ = *f;
    if (a->json)
        cli_json(report, true);
    else if (a->csv)
        print_csv(cli_get(report, "usage"), fields);
    else
        cli_table(cli_get(report, "usage"), fields, "no usage is recorded");

    fflush(stdout);
    for (const msgpack_object *m = NULL; cli_each(missing, &m);)
        fprintf(stderr, "warning: %s %s, so its usage is missing\n", cli_text(m, "host"),
                cli_text(m, "why"));

    bool lacks_vcpus = warn_of_uncounted_vcpus(cli_get(report, "usage"), fields);
    bool is_unknown = cli_is_true(report, "no_such_environment");
    if (is_unknown)
        fprintf(
            stderr,
            "violin: warning: no environment `%s` exists, or has used anything in that time%s\n",
            a->arg[0], cli_is_month(a->arg[0]) ? ": a month needs `--month`" : "");
    if (is_unknown || lacks_vcpus || cli_length(missing))
        return cli_fail("the report is incomplete");
    return CLI_OK;
}

static bool read_days(const struct args *a, char since[CLI_DAY_TEXT], char until[CLI_DAY_TEXT])
{
    if (!a->month)
        return cli_day("`--since`", a->since, false, since) &&
               cli_day("`--until`", a->deadline, true, until);

    if (a->since || a->deadline)
        cli_usage("use either `--month`, or `--since` and `--until`");
    else if (!cli_is_month(a->month))
        cli_usage("`%s` is not a month: use one like 2026-12, December or \"last month\"",
                  a->month);
    else
        return cli_day("`--month`", a->month, false, since) &&
               cli_day("`--month`", a->month, true, until);
    return false;
}

static int do_usage(struct cli_client *c, struct args *a)
{
    char since[CLI_DAY_TEXT] = "", until[CLI_DAY_TEXT] = "";
    msgpack_object r;
    if (a->csv && a->json)
        return cli_usage("use either `--csv` or `--json`");
    if (!read_days(a, since, until))
        return CLI_USAGE;

    int err = cli_call(c, "usage",
                       CLI_PARAMS(P_TEXT("env", a->arg[0]), P_TEXT("by", a->by),
                                  P_TEXT("since", since), P_TEXT("until", until)),
                       &r);
    if (err)
        return err;

    if ((since[0] || until[0]) && isatty(STDERR_FILENO))
        fprintf(stderr, "From %s to %s, in whole days of UTC:\n",
                since[0] ? since : "the beginning", until[0] ? until : "today");
    return print_report(a, &r);
}

static const struct cli_option options[] = {
    CLI_CHOICE("by", 0, "WHAT", by,
               "Add up by `environment` (the default), `owner`, `domain` or `guest`.",
               "environment owner domain guest"),
    CLI_VALUE("since", 'I', "DAY", since,
              "Begin with this day, like 2026-12-01, yesterday or 30d."),
    CLI_VALUE("until", 0, "DAY", deadline, "End with this day, which counts."),
    CLI_VALUE("month", 0, "MONTH", month,
              "Show one month, like 2026-12, December or \"last month\"."),
    CLI_FLAG("strict", 0, strict, "Fail if the report is incomplete, which is the default."),
    CLI_FLAG("csv", 0, csv, "Print CSV, for a spreadsheet."),
    {0}};

const struct cli_command cli_usage_commands[] = {
    {.name = "usage",
     .args = "[ENV]",
     .what = "Show CPU, vCPU, memory and disk hours.",
     .text = "CPU hours are the time that guests have computed. vCPU hours count each vCPU of a "
             "running guest, busy or idle, but not while it is parked, paused or saved. "
             "A warning names each row in which they are too low.\n"
             "All hosts are asked, and a warning names each one that is missing. Days begin at "
             "midnight UTC. Without `--since`, all that was ever recorded counts, also of removed "
             "environments, revoked hosts and former partners.",
     .fails = "a host or domain is missing, vCPU hours are incomplete, or ENV matches nothing",
     .options = options,
     .ask = do_usage},
    {.name = NULL}};
