/* `violin plan`: what would happen if a guest grew, a host were empty or an environment moved. */
#include <string.h>

#include "peer/client/commands/internal.h"

static const struct cli_option options[] = {
    CLI_VALUE("guest", 0, "GUEST", guest,
              "What if this guest had another size? Use HOST/GUEST if two guests have the name."),
    CLI_VALUE("memory", 'M', "AMOUNT", memory, "Memory of that guest: x2, +50%, 4096M or 4G."),
    CLI_VALUE("cpu", 'C', "AMOUNT", cpu,
              "CPU that the guest demands: x2, +50%, or a number in percent of one CPU."),
    CLI_VALUE("without", 0, "HOST[,HOST]", without, "What if these hosts had to be empty?"),
    CLI_VALUE("env", 0, "ENV", env, "What if this environment moved to the domain of `--to`?"),
    CLI_VALUE("to", 0, "DOMAIN", to, "The domain for `--env`."),
    {0}};

static void print_move(const msgpack_object *m, unsigned number)
{
    char disks[48] = "", pause[128];
    double disk_mib = cli_get_number(m, "disk_mib", 0);
    const char *guest = cli_text(m, "guest");
    const char *from = cli_text(m, "from");
    const char *why = cli_text(m, "why");
    if (disk_mib > 0)
        snprintf(disks, sizeof disks, " and %.0f MiB of disks", disk_mib);
    printf(
        "  %2u. %s  %s → %s, %.0f MiB%s in about %.0f s%s, %.0f %% of a CPU: %s\n      on %s: %s\n",
        number, guest, from, cli_text(m, "to"), cli_get_number(m, "memory_mib", 0), disks,
        cli_get_number(m, "seconds", 0), cli_is_true(m, "measured") ? " (as measured)" : "",
        cli_get_number(m, "cpu_pct", 0), why[0] && strcmp(why, "-") ? why : "makes room", from,
        cli_text(m, "command"));
    if (cli_pause_text(m, pause, sizeof pause))
        printf("      %s %s\n", guest, pause);
    else if (cli_get(m, "last_pause_s"))
        printf("      %s stood still for %.2f s when it migrated last\n", guest,
               cli_get_number(m, "last_pause_s", 0));
}

static void print_moves(const msgpack_object *r)
{
    const msgpack_object *list = cli_get(r, "moves");
    unsigned n = 0, first = 0;
    for (const msgpack_object *item = NULL; cli_each(list, &item);)
        n += !cli_is_true(item, "makes_room");
    if (n)
        printf("%u guest(s) would move, in this order:\n", n);
    else if (!cli_get(r, "elsewhere"))
        printf("no guest would move\n");
    for (const msgpack_object *item = NULL; cli_each(list, &item);)
        if (!cli_is_true(item, "makes_room"))
            print_move(item, ++first);
    for (const msgpack_object *s = NULL; cli_each(cli_get(r, "stuck"), &s);)
        cli_line(6, "  finds no room: %s on %s: %s", cli_text(s, "guest"), cli_text(s, "host"),
                 cli_text(s, "why"));
    if (n < cli_length(list))
        printf("these would make room for them, in this order; Violin leaves them to you:\n");
    for (uint32_t i = 0, k = 0; n < cli_length(list) && i < cli_length(list); i++)
        if (cli_is_true(&list->via.array.ptr[i], "makes_room"))
            print_move(&list->via.array.ptr[i], ++k);
}

static void print_elsewhere(const msgpack_object *r)
{
    const msgpack_object *e = cli_get(r, "elsewhere");
    if (!e)
        return;
    const char *domain = cli_text(e, "domain");
    printf(
        "%s to %s: %.0f guest(s) with %.0f MiB and %.0f %% of a CPU would leave, %.0f would stay\n",
        cli_text(e, "environment"), domain, cli_get_number(e, "guests", 0),
        cli_get_number(e, "memory_mib", 0), cli_get_number(e, "cpu_pct", 0),
        cli_get_number(e, "stay", 0));
    if (cli_is_true(e, "fits"))
        printf("  as far as is known here, they fit; %s chooses the hosts when it is asked:\n "
               " %s\n",
               domain, cli_text(e, "command"));
    else
        printf("  %s would not take them: %s\n", domain, cli_text(e, "why"));
}

static void print_hosts(const msgpack_object *r)
{
    static const struct cli_field fields[] = {
        {"host", "HOST", CLI_TEXT},           {"memory_before", "MEMORY", CLI_RATIO},
        {"memory_after", "AFTER", CLI_RATIO}, {"cpu_before", "CPU", CLI_RATIO},
        {"cpu_after", "AFTER", CLI_RATIO},    {"guests_before", "GUESTS", CLI_COUNT},
        {"guests_after", "AFTER", CLI_COUNT}, {NULL, NULL, CLI_TEXT}};
    const msgpack_object *hosts = cli_get(r, "hosts");
    printf("\n");
    if (cli_length(hosts))
        cli_table(hosts, fields, "");
}

static void print_notes(const msgpack_object *r)
{
    const msgpack_object *silent = cli_get(r, "silent");
    for (const msgpack_object *note = NULL; cli_each(cli_get(r, "notes"), &note);)
        printf("note: %s\n", cli_text_of(note));
    if (cli_length(silent))
        printf("these hosts did not answer: %s\n", cli_text_of(silent));
    if (cli_get_number(r, "unasked", 0) > 0)
        printf("%.0f more hosts were not asked\n", cli_get_number(r, "unasked", 0));
    printf("nothing was changed");
    if (cli_length(cli_get(r, "without")) == 1)
        printf("; `violin drain %s` migrates those that find room",
               cli_text_of(&cli_get(r, "without")->via.array.ptr[0]));
    printf("\n");
}

static int do_plan(struct cli_client *c, struct args *a)
{
    const struct cli_param *p =
        CLI_PARAMS(P_TEXT("guest", a->guest), P_TEXT("memory", a->memory), P_TEXT("cpu", a->cpu),
                   P_TEXT("without", a->without), P_TEXT("env", a->env), P_TEXT("to", a->to));
    msgpack_object r;
    int err;
    if (!a->guest && !a->without && !a->env)
        return cli_usage("what should be planned? Use `--guest` with `--memory` or `--cpu`, "
                         "`--without HOST`, or `--env ENV --to DOMAIN`");
    err = cli_order(c, a, "plan", p, &r);
    if (err || a->json)
        return err;
    print_moves(&r);
    print_elsewhere(&r);
    print_hosts(&r);
    print_notes(&r);
    return 0;
}

const struct cli_command cli_plan_commands[] = {
    {.name = "plan",
     .args = "",
     .what = "Show who would migrate if something changed.",
     .text = "It asks the domain's hosts for their state and applies the policy's own rules. It "
             "shows which guests would migrate, in which order, which would find no host, what "
             "would free capacity for them, and how full each host would be. Hosts that don't "
             "answer are named. Nothing is changed.\n"
             "Several questions at once are answered together. Whether another domain takes an "
             "environment is certain only when `violin env move` asks it.",
     .options = options,
     .ask = do_plan},
    {.name = NULL}};
