/* `violin env protection`, and what other commands print about protected guests. */
#include <string.h>

#include "peer/base/err.h"
#include "peer/base/text.h"
#include "peer/client/commands/internal.h"

#define LINE           700
#define LEFT_OUT_NAMED 8 /* where the protection is only part of the output */

static const struct cli_field guest_columns[] = {
    {"name", "GUEST", CLI_TEXT},
    {"host", "HOST", CLI_TEXT},
    {"holds", "PROTECTED", CLI_YESNO},
    {"since", "SINCE", CLI_TIME | CLI_SPARE},
    {"wait_s", "RESTART AFTER", CLI_SECONDS | CLI_SPARE},
    {"witnesses", "WITNESSES", CLI_TEXT},
    {"silent_witnesses", "SILENT", CLI_TEXT | CLI_SPARE},
    {"standbys", "STANDBYS", CLI_TEXT},
    {NULL, NULL, CLI_TEXT}};
static const struct cli_field guest_lines[] = {{"holds", "protected", CLI_YESNO},
                                               {"since", "  since", CLI_TIME},
                                               {"wait_s", "  restart after", CLI_SECONDS},
                                               {"witnesses", "  witnesses", CLI_TEXT},
                                               {"silent_witnesses", "  silent witnesses", CLI_TEXT},
                                               {"standbys", "  standbys", CLI_TEXT},
                                               {"left_out", "  left out on purpose", CLI_YESNO},
                                               {"missing", "  missing", CLI_TEXT},
                                               {"loses", "  but", CLI_TEXT},
                                               {NULL, NULL, CLI_TEXT}};
static const struct cli_field host_columns[] = {
    {"host", "HOST", CLI_TEXT},
    {"state", "STATE", CLI_TEXT},
    {"holding", "PROTECTED", CLI_COUNT},
    {"guests", "OF", CLI_COUNT},
    {"no_room", "NO ROOM FOR", CLI_COUNT | CLI_SPARE},
    {"witness_for", "WITNESS FOR", CLI_COUNT},
    {"standby_for", "STANDBY FOR", CLI_COUNT},
    {"watchdog", "WATCHDOG", CLI_YESNO},
    {"wait_s", "RESTART AFTER", CLI_SECONDS | CLI_SPARE},
    {NULL, NULL, CLI_TEXT}};

void cli_print_missing(const msgpack_object *env)
{
    for (const msgpack_object *item = NULL; cli_each(cli_get(env, "missing"), &item);)
        cli_line(4, "  %s", cli_text_of(item));
}

/* Adds `before` and a field to the line, if the map has that field. */
static void add(char line[LINE], const char *before, const msgpack_object *map, const char *key,
                enum cli_format f)
{
    if (cli_get(map, key))
        vi_text_add(line, LINE, "%s%s", before, cli_shown(map, key, f));
}

static void print_left_out(const msgpack_object *env, bool all)
{
    const msgpack_object *names = cli_get(env, "left_out");
    char line[LINE] = "";
    unsigned n = 0;

    for (const msgpack_object *name = NULL; cli_each(names, &name);) {
        if (n == LEFT_OUT_NAMED && !all)
            break;
        if (n++ && strlen(line) > LINE / 2) {
            cli_line(4, "  left out on purpose: %s", line);
            line[0] = '\0';
        }
        vi_text_item(line, sizeof line, ", ", "%s", cli_text_of(name));
    }

    if (n < cli_length(names))
        vi_text_add(line, sizeof line, " and %u more", cli_length(names) - n);
    if (n)
        cli_line(4, "  left out on purpose: %s", line);
}

static void print_env(const msgpack_object *env, const msgpack_object *guests, unsigned most)
{
    char line[LINE] = "";
    unsigned lacking = 0;
    const char *name = cli_text(env, "name");
    add(line, "", env, "name", CLI_TEXT);
    add(line, " ", env, "summary", CLI_TEXT);
    add(line, "; since ", env, "since", CLI_TIME);
    cli_line(4, "%s", line);
    cli_print_missing(env);
    for (const msgpack_object *g = NULL; cli_each(guests, &g);) {
        if ((!cli_get(g, "missing") && !cli_get(g, "loses")) ||
            !cli_text_is(g, "environment", name) || ++lacking > most)
            continue;
        line[0] = '\0';
        add(line, "  ", g, "name", CLI_TEXT);
        add(line, " on ", g, "host", CLI_TEXT);
        add(line, ": ", g, "missing", CLI_TEXT);
        add(line, ": ", g, "loses", CLI_TEXT);
        cli_line(4, "%s", line);
    }
    if (lacking > most)
        printf("  `violin env protection %s` shows %u more\n", name, lacking - most);
    print_left_out(env, most == UINT32_MAX);
}

void cli_print_protection(const msgpack_object *r, unsigned parts)
{
    const msgpack_object *guests = cli_get(r, "guests");
    for (const msgpack_object *env = NULL; cli_each(cli_get(r, "environments"), &env);)
        print_env(env, guests, parts & CLI_PROTECTED_GUESTS ? UINT32_MAX : 3);
    if (parts & CLI_PROTECTED_GUESTS)
        cli_table_below(r, "guests", guest_columns);
    if (parts & CLI_PROTECTED_HOSTS)
        cli_table_below(r, "hosts", host_columns);
}

static const msgpack_object *ask_all(struct cli_client *c)
{
    fflush(stdout); /* a silent host takes seconds */
    const msgpack_object *r = cli_peek(c, "protection", NULL);
    return cli_length(cli_get(r, "environments")) ? r : NULL;
}

void cli_add_protection(struct cli_client *c, unsigned parts)
{
    const msgpack_object *r = ask_all(c);
    if (!r)
        return;
    printf("\n");
    cli_print_protection(r, parts);
}

void cli_explain_protection(struct cli_client *c, const char *name)
{
    const msgpack_object *r = ask_all(c);
    const msgpack_object *envs = cli_get(r, "environments"), *guests = cli_get(r, "guests");
    for (const msgpack_object *env = NULL; cli_each(envs, &env);)
        if (cli_text_is(env, "name", name))
            print_env(env, guests, UINT32_MAX);
    for (const msgpack_object *guest = NULL; cli_each(guests, &guest);)
        if (cli_text_is(guest, "name", name) || cli_text_is(guest, "uuid", name))
            cli_print_guest_protection(guest);
}

void cli_print_guest_protection(const msgpack_object *guest)
{
    if (!guest)
        return;
    printf("\n");
    cli_list(guest, guest_lines);
}

static void print_all(const msgpack_object *r)
{
    if (cli_length(cli_get(r, "environments")))
        cli_print_protection(r, CLI_PROTECTED_GUESTS | CLI_PROTECTED_HOSTS);
    else
        printf("no environment is protected: `violin env protect NAME` protects one\n");
}

const struct cli_command cli_env_protection_commands[] = {
    {.name = "env protection",
     .args = "[ENV]",
     .what = "Show which guests are ready for a failover, and what is missing.",
     .text = "It asks the domain's hosts about one environment, or about all protected ones. A "
             "guest is PROTECTED if another host would restart it if its own died now. RESTART "
             "AFTER is the time from that death until the guest is started.",
     .call = {"protection", "name", print_all}},
    {.name = NULL}};
