/* `violin members`: the domain's hosts, and with --why who suspected whom. */
#include <stdio.h>
#include <string.h>

#include "peer/base/array.h"
#include "peer/client/commands/internal.h"

#define NAMES_MAX     16
#define FIXED_COLUMNS 10 /* up to MODE */

static const struct cli_option options[] = {
    CLI_FLAG("why", 'W', why_doubted,
             "Show who was suspected by whom, for what reason, and how it ended."),
    CLI_CHOICE("state", 'S', "STATE", state,
               "Show only hosts in this state: alive, suspect, dead, left or asleep.",
               "alive suspect dead left asleep"),
    {0}};

static const struct cli_field member_fields[] = {
    {"name", "NAME", CLI_TEXT},
    {"id", "ID", CLI_SHORT_ID | CLI_SPARE},
    {"state", "STATE", CLI_TEXT},
    {"address", "ADDRESS", CLI_TEXT},
    {"guests", "GUESTS", CLI_COUNT},
    {"cpu_demand_pct", "CPU", CLI_PERCENT},
    {"cpu_capacity_pct", "OF", CLI_PERCENT},
    {"memory_free_mib", "FREE", CLI_MIB},
    {"memory_total_mib", "OF", CLI_MIB},
    {"mode", "MODE", CLI_TEXT},
    {"placement", "PLACEMENT", CLI_TEXT | CLI_SPARE},
    {"summary_age_s", "AGE", CLI_SECONDS | CLI_SPARE},
    {"cpu_speed_mhz", "MHZ", CLI_COUNT | CLI_SPARE},
    {"reason", "WHY", CLI_TEXT},
    {"capabilities", "MAY", CLI_TEXT | CLI_SPARE},
    {"ordered", "ORDERED", CLI_TEXT},
    {"saturated", "SATURATED", CLI_TEXT | CLI_SPARE},
    {"sleep.for_s", "ASLEEP", CLI_SECONDS},
    {"version", "VERSION", CLI_TEXT | CLI_SPARE},
    {"may_change_environments", "ENV", CLI_YESNO | CLI_SPARE},
    {NULL, NULL, CLI_TEXT}};

/* "accused by host1 (a member said so), heard from host1 itself" */
static void print_beginning(const msgpack_object *b)
{
    printf("  %s  ", cli_shown(b, "at", CLI_TIME));
    if (cli_get(b, "accuser"))
        printf("suspected by %s: ", cli_text(b, "accuser"));
    printf("%s", cli_text(b, "reason"));
    if (cli_text_is(b, "path", "own probe"))
        printf(", found by this host");
    else if (cli_text_is(b, "path", "direct"))
        printf(", said to this host directly");
    if (cli_get(b, "via"))
        printf(", heard through %s", cli_text(b, "via"));
    printf("\n");
    if (cli_get(b, "asked")) {
        printf("            %s other host(s) probed it, too", cli_text(b, "asked"));
        printf(", %s got no answer either", cli_text(b, "nacks"));
        printf("; the accuser's local health was %s\n", cli_text(b, "local_health"));
    }
}

static void print_after(const msgpack_object *b, const char *key, const char *what)
{
    if (cli_get(b, key))
        printf("            %s after %s\n", what, cli_shown(b, key, CLI_SECONDS));
}

static void print_doubt(const msgpack_object *b)
{
    const msgpack_object *also = cli_get(b, "confirmed_by");
    print_beginning(b);
    if (cli_length(also))
        printf("            confirmed by %s\n", cli_text(b, "confirmed_by"));
    print_after(b, "dead_after_s", "declared dead");
    if (cli_get(b, "accuser"))
        print_after(b, "left_after_s", "left");
    if (!cli_get(b, "end"))
        return;
    printf("            %s after %s", cli_text(b, "end"),
           cli_shown(b, "ended_after_s", CLI_SECONDS));
    if (!cli_text_is(b, "end", "forgotten"))
        printf(" by the host itself");
    if (cli_get(b, "end_via"))
        printf(" through %s", cli_text(b, "end_via"));
    printf("\n");
}

static void print_history(const msgpack_object *m)
{
    const msgpack_object *list = cli_get(m, "doubts");
    printf("%s (%s) is %s", cli_text(m, "name"), cli_shown(m, "id", CLI_SHORT_ID),
           cli_text(m, "state"));
    if (cli_get(m, "since_s"))
        printf(", since %s", cli_shown(m, "since_s", CLI_SECONDS));
    printf("\n");
    if (!cli_length(list)) {
        printf("  nobody has suspected it since this peer started\n");
        return;
    }
    for (const msgpack_object *item = NULL; cli_each(list, &item);)
        print_doubt(item);
}

static void print_standing(const msgpack_object *r)
{
    printf("This host: local health %s (0 is good)", cli_text(r, "standing.local_health"));
    printf(", %s of ", cli_text(r, "standing.probes_failed"));
    printf("%s probes failed", cli_text(r, "standing.probes"));
    printf(", accused %s time(s)\n", cli_text(r, "standing.accused"));
    if (cli_get_number(r, "standing.aside", 0) != 0)
        printf("This host stands aside, because its own probes fail. Until they are answered, it "
               "suspects nobody, and others may remove it.\n");
    else if (cli_get_number(r, "standing.guarded", 0) != 0)
        printf("This host suspects nobody just now, because it stood still or hears nobody.\n");
}

static int do_why(struct cli_client *c, const struct args *a, const struct cli_param *p)
{
    const msgpack_object *list;
    msgpack_object r;
    int err = cli_order(c, a, "members.why", p, &r);
    if (err || a->json)
        return err;
    list = cli_get(&r, "members");
    if (!cli_length(list))
        printf("no host%s%s was suspected, dead or gone since this peer started\n",
               a->state ? " that is now " : "", a->state ? a->state : "");
    for (const msgpack_object *item = NULL; cli_each(list, &item);)
        print_history(item);
    if (cli_get(&r, "standing"))
        print_standing(&r);
    return 0;
}

static bool says_something(const msgpack_object *members, const char *key)
{
    bool is_detail =
        strstr("summary_age_s cpu_speed_mhz capabilities may_change_environments", key);

    for (const msgpack_object *m = NULL; !is_detail && cli_each(members, &m);)
        if (strcmp(key, "placement") ? cli_get(m, key) != NULL : cli_text_is(m, key, "pack"))
            return true;
    return false;
}

/* The list of all hosts fits 120 columns. Hosts that are named get every column. */
static void print_members(const msgpack_object *members, const struct args *a)
{
    struct cli_field fields[ARRAY_SIZE(member_fields)] = {0};
    unsigned n = 0;

    for (const struct cli_field *f = member_fields; f->key; f++)
        if (a->n || a->state || f < member_fields + FIXED_COLUMNS ||
            says_something(members, f->key))
            fields[n++] = *f;
    cli_table(members, fields, a->state ? "no members in this state" : "no members");
}

static int do_members(struct cli_client *c, struct args *a)
{
    int err;
    if (a->state && strcmp(a->state, "alive") != 0 && strcmp(a->state, "suspect") != 0 &&
        strcmp(a->state, "dead") != 0 && strcmp(a->state, "left") != 0 &&
        strcmp(a->state, "asleep") != 0)
        return cli_usage("`%s` is not a state: use alive, suspect, dead, left or asleep", a->state);
    if (a->n > NAMES_MAX)
        return cli_usage("that are too many hosts: name at most %d", NAMES_MAX);
    const struct cli_param *p =
        CLI_PARAMS(P_TEXT("state", a->state), P_TEXTS("names", a->arg, a->n));
    if (a->why_doubted)
        return do_why(c, a, p);

    msgpack_object r;
    err = cli_order(c, a, "members", p, &r);
    if (!err && !a->json)
        print_members(&r, a);
    if (!err && !a->json && !a->state && !a->n)
        cli_add_protection(c, CLI_PROTECTED_HOSTS);
    return err;
}

const struct cli_command cli_members_commands[] = {
    {.name = "members",
     .args = "[HOST...]",
     .what = "Show the domain's hosts and their load.",
     .text =
         "Only the hosts that are named are shown, by name or id; without any, all are.\n"
         "With `--why` it shows the hosts that are suspected, dead or gone, or were lately: who "
         "suspected them first, for what reason, through which host this one heard of it, which "
         "others confirmed it, and how it ended. Then it shows how this host itself stands. A "
         "peer keeps the last 8 suspicions of each of 256 hosts until it is restarted.",
     .options = options,
     .ask = do_members},
    {.name = NULL}};
