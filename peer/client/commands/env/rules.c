/* `violin env rule` and `env priority`: where an environment's guests may run, and which guests
 * give way when a host is short. */
#include <string.h>

#include "peer/client/commands/env/file.h"
#include "peer/client/commands/internal.h"

const struct cli_field cli_rule_fields[] = {{"number", "RULE", CLI_COUNT},
                                            {"kind", "KIND", CLI_TEXT},
                                            {"guests", "GUESTS", CLI_TEXT},
                                            {"host", "HOST", CLI_TEXT},
                                            {"broken_here", "BROKEN HERE", CLI_YESNO},
                                            {NULL, NULL, CLI_TEXT}};

static int show(struct cli_client *c, const struct args *a, const char *method,
                const struct cli_param *p)
{
    msgpack_object r;
    const msgpack_object *rules;
    int err = cli_order(c, a, method, p, &r);
    if (err || a->json)
        return err;
    rules = cli_get(&r, "rules");
    if (rules && rules->type == MSGPACK_OBJECT_ARRAY)
        cli_table(rules, cli_rule_fields, "no rules: its guests may run anywhere");
    return 0;
}

static int remove_rule(struct cli_client *c, const struct args *a)
{
    struct cli_numbers n = CLI_NUMBERS_OF(c, "env.rule.remove");
    if (a->n != 1)
        return cli_usage("`--remove` and a new rule are two steps: use `violin env rule %s "
                         "--remove %s` first",
                         a->arg[0], a->remove);
    const struct param *p = PARAMS(P_TEXT("name", a->arg[0]),
                                   cli_number_param(&n, "number", "`--remove`", a->remove, 1));
    return n.is_wrong ? CLI_USAGE : show(c, a, "env.rule.remove", p);
}

static int add_rule(struct cli_client *c, const struct args *a)
{
    const char *kind = a->arg[1];
    bool many = !strcmp(kind, "spread") || !strcmp(kind, "together");
    bool one = !strcmp(kind, "pin") || !strcmp(kind, "never");
    unsigned guests = many ? a->n - 2 : 1;
    if (!many && !one)
        return cli_usage("`%s` is not a rule: use spread, together, pin or never", kind);
    if (many && (guests < 2 || guests > 16))
        return cli_usage("which guests? Use `violin env rule %s %s GUEST GUEST...` with 2 to 16 "
                         "guests",
                         a->arg[0], kind);
    if (one && a->n != 4)
        return cli_usage("which guest and host? Use `violin env rule %s %s GUEST HOST`", a->arg[0],
                         kind);
    const struct cli_param *p =
        CLI_PARAMS(P_TEXT("name", a->arg[0]), P_TEXT("kind", kind),
                   P_TEXTS("guests", a->arg + 2, guests), P_TEXT_IF(one, "host", a->arg[3]));
    return show(c, a, "env.rule", p);
}

static int do_rule(struct cli_client *c, struct args *a)
{
    if (a->remove)
        return remove_rule(c, a);
    if (a->n > 1)
        return add_rule(c, a);
    return show(c, a, "env.rules", CLI_PARAM("name", a->arg[0]));
}

static int do_priority(struct cli_client *c, struct args *a)
{
    struct cli_numbers n = CLI_NUMBERS_OF(c, "env.priority");
    const struct param *p = PARAMS(P_TEXT("name", a->arg[0]),
                                   cli_number_param(&n, "priority", "a priority", a->arg[1], 0),
                                   cli_number_param(&n, "shares", "`--shares`", a->shares, 1));
    struct envfile f;
    msgpack_object r;
    if (!a->arg[1] && !a->run_time && !a->shares)
        return cli_usage(
            "`violin env priority` needs a priority from 0 to 100, `--shares` or `--run-time`");
    if (n.is_wrong || !cli_env_run_time(&f, a))
        return CLI_USAGE;

    const struct cli_param *run_time = CLI_PARAMS(P_TEXT("name", a->arg[0]), P_RUN_TIME(&f));
    if (!a->arg[1] && !a->shares)
        return cli_env_show(c, a, "env.migration", run_time);
    int err = a->run_time ? cli_call(c, "env.migration", run_time, &r) : CLI_OK;
    if (err)
        return err;

    err = cli_order(c, a, "env.priority", p, &r);
    if (!err && !a->json)
        printf("%s has priority %.0f and %.0f shares\n", a->arg[0],
               cli_get_number(&r, "priority", 0), cli_get_number(&r, "shares", 0));
    return err;
}

static const struct cli_option options[] = {
    CLI_VALUE("remove", 'r', "N", remove, "Remove the rule with this number."), {0}};

static const struct cli_option priority_options[] = {
    CLI_VALUE("shares", 's', "N", shares,
              "Its weight when a host's CPUs are short, from 1 to 10000; at first it is 100."),
    CLI_VALUE(
        "run-time", 0, "TIME", run_time,
        "Make it a job that needs about this long, like 20m or 02:00:00. With 0, it is none."),
    {0}};

const struct cli_command cli_env_rules_commands[] = {
    {.name = "env rule",
     .args = "ENV [spread|together|pin|never] [GUEST|HOST...]",
     .what = "Add, list or remove affinity and anti-affinity rules.",
     .text =
         "spread GUEST...\tNever run two of these guests on one host; at most 16 guests.\n"
         "together GUEST...\tRun these guests on one host where that is possible.\n"
         "pin GUEST HOST\tRun this guest on that host only.\n"
         "never GUEST HOST\tNever run this guest on that host.\n"
         "Without a rule, the command lists those that there are, and marks the ones that a "
         "guest on this host breaks. An environment has at most 32. Guests are named as on "
         "their host, or by UUID.\n"
         "Rules are signed in the environment's home domain, and every host keeps them, whoever "
         "chooses the host. If a rule is broken, the policy migrates one guest a minute until "
         "it holds, under the conditions of any other migration. Rules also hold for guests "
         "that are made later.",
     .options = options,
     .ask = do_rule},
    {.name = "env priority",
     .args = "ENV [PRIORITY]",
     .what = "Say which environment gives way when a host is short.",
     .text = "PRIORITY is 0 to 100; a new environment has 50. On a host that is short, guests of "
             "lower priority migrate away first and grow last. Jobs of higher priority get their "
             "turn sooner.",
     .options = priority_options,
     .ask = do_priority},
    {.name = NULL}};
