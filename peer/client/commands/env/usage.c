/* `violin usage`: what environments have used, as a table, JSON or CSV. */
#include <ctype.h>
#include <string.h>
#include <strings.h>
#include <time.h>

#include "peer/client/commands/internal.h"

#define DATE_TEXT 16

static const struct cli_field columns[] = {{"environment", "ENVIRONMENT", CLI_TEXT},
                                           {"owner", "OWNER", CLI_TEXT},
                                           {"home", "HOME", CLI_TEXT},
                                           {"domain", "RAN IN", CLI_TEXT},
                                           {"cpu_hours", "CPU h", CLI_DECIMAL},
                                           {"memory_gib_hours", "MEMORY GiB h", CLI_DECIMAL},
                                           {"disk_gib_hours", "DISK GiB h", CLI_DECIMAL},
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
            if (f->format == CLI_DECIMAL)
                printf("%.6f", cli_get_number(row, f->key, 0));
            else if (cli_get(row, f->key))
                print_cell(cli_text(row, f->key));
            putchar(f[1].key ? ',' : '\n');
        }
}

static int print_report(const struct args *a, const msgpack_object *report)
{
    const msgpack_object *missing = cli_get(report, "missing");
    bool by_owner = a->by && !strcmp(a->by, "owner"), by_domain = a->by && !strcmp(a->by, "domain");
    struct cli_field fields[sizeof columns / sizeof *columns] = {0}, *to = fields;

    for (const struct cli_field *f = columns + (by_domain ? 2 : by_owner); f->key; f++)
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
    return CLI_OK;
}

/* A date stays as it was typed, whatever the local zone is. */
static bool read_date(const char *option, const char *text, char out[DATE_TEXT])
{
    struct tm tm = {0};
    uint64_t ago;
    if (!text)
        return true;

    const char *end = strptime(text, "%Y-%m-%d", &tm);
    if (!end || *end) {
        if (!cli_since(option, text, &ago))
            return false;
        localtime_r(&(time_t){time(NULL) - (time_t)ago}, &tm);
    }
    return strftime(out, DATE_TEXT, "%Y-%m-%d", &tm) > 0;
}

static int do_usage(struct cli_client *c, struct args *a)
{
    char since[DATE_TEXT] = "", until[DATE_TEXT] = "";
    msgpack_object r;
    if (a->csv && a->json)
        return cli_usage("use either `--csv` or `--json`");
    if (!read_date("`--since`", a->since, since) || !read_date("`--until`", a->deadline, until))
        return CLI_USAGE;

    int err = cli_call(c, "usage",
                       CLI_PARAMS(P_TEXT("env", a->arg[0]), P_TEXT("by", a->by),
                                  P_TEXT("since", since), P_TEXT("until", until)),
                       &r);
    return err ? err : print_report(a, &r);
}

static const struct cli_option options[] = {
    CLI_CHOICE("by", 0, "WHAT", by, "Add up by `environment` (the default), `owner` or `domain`.",
               "environment owner domain"),
    CLI_VALUE("since", 'I', "DAY", since,
              "Begin with this day, like 2026-12-01, yesterday or 30d."),
    CLI_VALUE("until", 0, "DAY", deadline, "End with this day, which counts."),
    CLI_FLAG("csv", 0, csv, "Print CSV, for a spreadsheet."),
    {0}};

const struct cli_command cli_usage_commands[] = {
    {.name = "usage",
     .args = "[ENV]",
     .what = "Show CPU, memory and disk hours.",
     .text = "All hosts are asked, and a warning names each one that is missing. Days begin at "
             "midnight UTC. Without `--since`, all that was ever recorded counts, also of removed "
             "environments.",
     .options = options,
     .ask = do_usage},
    {.name = NULL}};
