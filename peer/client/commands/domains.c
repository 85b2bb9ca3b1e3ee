/* `violin domains`, `federate` and `unfederate`: the domains that trust this one. */
#include "peer/client/commands/internal.h"

static const struct cli_field domain_fields[] = {{"domain", "DOMAIN", CLI_TEXT},
                                                 {"state", "STATE", CLI_TEXT},
                                                 {"representative", "REPRESENTATIVE", CLI_TEXT},
                                                 {"hosts", "HOSTS", CLI_COUNT},
                                                 {"cpu_used_pct", "CPU", CLI_PERCENT},
                                                 {"cpu_pct", "OF", CLI_PERCENT},
                                                 {"memory_free_mib", "FREE", CLI_MIB},
                                                 {"memory_mib", "OF", CLI_MIB},
                                                 {"heard_s", "HEARD", CLI_SECONDS},
                                                 {"takes_guests", "WE TAKE GUESTS", CLI_YESNO},
                                                 {NULL, NULL, CLI_TEXT}};

static void print_domains(const msgpack_object *r)
{
    if (cli_get(r, "representative"))
        printf("%s is represented by %s\n", cli_text(r, "domain"), cli_text(r, "representative"));
    const msgpack_object *list = cli_get(r, "domains");
    if (list)
        cli_table(list, domain_fields, "this domain is federated with no other");
}

static int print_card(struct cli_client *c, const struct args *a)
{
    msgpack_object r;
    int err = cli_order(c, a, "federation.card", CLI_PARAMS(P_FLAG("by_name", a->by_name)), &r);
    if (err || a->json)
        return err;
    if (cli_get(&r, "card") && cli_get(&r, "authority")) {
        printf("%s\n", cli_text(&r, "card"));
        fprintf(
            stderr,
            "Authority %s. Nothing in the card is secret, but make sure that the other domain gets "
            "this one.\n",
            cli_text(&r, "authority"));
    }
    return 0;
}

static int do_federate(struct cli_client *c, struct args *a)
{
    uint64_t guests = 0, memory = UINT32_MAX, cpu = UINT32_MAX;
    msgpack_object r;
    char room[CLI_CODE_MAX];
    const char *card;
    int err;
    if (a->card)
        return print_card(c, a);
    if (a->n != 1)
        return cli_usage(
            "which domain? Use `violin federate CARD`; the other domain prints its card "
            "with `violin federate --card`");
    card = cli_code("card", a->arg[0], room);
    if (!card || !cli_number("`--guests`", a->guests, 0, UINT32_MAX, &guests) ||
        !cli_amount("`--memory`", a->memory, "MiB", 0, UINT32_MAX, &memory) ||
        !cli_number("`--cpu`", a->cpu, 0, UINT32_MAX, &cpu))
        return CLI_USAGE;
    const struct cli_param *p = CLI_PARAMS(P_TEXT("card", card), P_NUMBER("guests", guests),
                                           P_NUMBER("memory_mib", guests ? memory : 0),
                                           P_NUMBER("cpu_pct", guests ? cpu : 0));
    err = cli_order(c, a, "federate", p, &r);
    if (err || a->json)
        return err;
    if (cli_get(&r, "domain") && cli_get(&r, "authority"))
        printf(
            "This domain trusts %s (authority %s). Nothing crosses until %s trusts this one, too; "
            "`violin domains` shows it.\n",
            cli_text(&r, "domain"), cli_text(&r, "authority"), cli_text(&r, "domain"));
    return 0;
}

static int do_unfederate(struct cli_client *c, struct args *a)
{
    msgpack_object r;
    int err = cli_order(c, a, "unfederate", CLI_PARAM("domain", a->arg[0]), &r);

    if (!err)
        cli_print_doubts(&r);
    if (!err && !a->json)
        printf(
            "%s is no longer trusted; its hosts lose their sessions with every member that hears "
            "of it\n",
            a->arg[0]);
    return err;
}

static const struct cli_option federate_options[] = {
    CLI_FLAG("card", 'c', card, "Print this domain's card, for the operator of the other domain."),
    CLI_FLAG("by-name", 'y', by_name,
             "The card has the host name of `advertise`, so that it stays right when addresses "
             "change. No host of the other domain may run the first release of 0.2."),
    CLI_VALUE(
        "guests", 'G', "N", guests,
        "Take in up to N of its guests; the default is 0, which only carries their Ethernet."),
    CLI_VALUE("memory", 'M', "MIB", memory,
              "Memory that these guests may have together, in MiB or like 64G."),
    CLI_VALUE("cpu", 'C', "PERCENT", cpu,
              "CPU that these guests may have together, in percent of one CPU."),
    {0}};

const struct cli_command cli_domains_commands[] = {
    {.name = "domains",
     .args = "",
     .what = "Show the other domains.",
     .text =
         "It shows which host represents this domain, and for each other domain whether it "
         "trusts this one, too, which host represents it, and how full it is. The last column says "
         "whether this domain takes guests of that one, as `violin federate --guests` allows.",
     .call = {"domains", NULL, print_domains}},
    {.name = "federate",
     .args = "[CARD]",
     .what = "Trust another domain.",
     .text =
         "Environments can then be in both domains. CARD is what `violin federate --card` prints "
         "there, a file that holds it, or `-` for standard input. Nothing crosses until both "
         "domains "
         "have done this. Hosts of the other domain may then carry the Ethernet of environments "
         "that are allowed in both (see `violin env allow`), and with `--guests` run their "
         "guests here. The same command with other limits changes them. This host needs the "
         "capability `federate`.",
     .options = federate_options,
     .ask = do_federate},
    {.name = "unfederate",
     .args = "DOMAIN",
     .what = "Stop trusting another domain.",
     .text = "Its hosts lose their sessions with every member of this domain. Before that, the "
             "command takes some seconds to copy what your environments have used there.",
     .ask = do_unfederate},
    {.name = NULL}};
