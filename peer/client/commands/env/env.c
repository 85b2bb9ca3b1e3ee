/* `violin env`: lists and shows environments, and sets what belongs to their Ethernet. */
#include <string.h>

#include "peer/base/array.h"
#include "peer/client/commands/env/present.h"

static const struct cli_field env_fields[] = {
    {"name", "NAME", CLI_TEXT},     {"id", "ID", CLI_SHORT_ID},
    {"bridge", "BRIDGE", CLI_TEXT}, {"shares", "SHARES", CLI_COUNT},
    {"hosts", "HOSTS", CLI_COUNT},  {"guests", "GUESTS HERE", CLI_COUNT},
    {"home", "HOME", CLI_TEXT},     {"protect", "PROTECT", CLI_TEXT},
    {NULL, NULL, CLI_TEXT}};
static const struct cli_field env_show_fields[] = {
    {"name", "name", CLI_TEXT},
    {"id", "id", CLI_TEXT},
    {"home", "home", CLI_TEXT},
    {"allowed", "also allowed in", CLI_TEXT},
    {"replicas_in", "replicas allowed in", CLI_TEXT},
    {"recovery_by", "recovery allowed by", CLI_TEXT},
    {"removed", "removed", CLI_YESNO},
    {"grant.owner", "owner", CLI_TEXT},
    {"grant.max_guests", "  guests at most", CLI_COUNT},
    {"grant.max_running_vcpus", "  running vCPUs", CLI_COUNT},
    {"grant.until", "  until", CLI_DATE},
    {"shares", "shares", CLI_COUNT},
    {"priority", "priority", CLI_COUNT},
    {"run_time_s", "run-time", CLI_SECONDS},
    {"strict", "strict", CLI_YESNO},
    {"mtu", "MTU", CLI_COUNT},
    {"min_mib", "min-memory", CLI_MIB},
    {"locked", "locked", CLI_TEXT},
    {"max_pause_s", "max-pause in s", CLI_TEXT},
    {"packing", "packing", CLI_YESNO},
    {"sharing", "sharing", CLI_YESNO},
    {"all_cpu_features", "all-cpu-features", CLI_YESNO},
    {"bridge", "bridge", CLI_TEXT},
    {"vif", "line for its guests", CLI_TEXT},
    {"hosts", "hosts", CLI_TEXT},
    {"guests", "guests here", CLI_TEXT},
    {"protect", "protect", CLI_TEXT},
    {"witnesses", "  witnesses", CLI_COUNT},
    {NULL, NULL, CLI_TEXT}};
static const struct cli_field cluster_fields[] = {{"name", "GUEST", CLI_TEXT},
                                                  {"host", "HOST", CLI_TEXT},
                                                  {"state", "STATE", CLI_TEXT},
                                                  {"addresses", "ADDRESSES", CLI_TEXT},
                                                  {NULL, NULL, CLI_TEXT}};
static const struct cli_field mac_fields[] = {
    {"mac", "MAC", CLI_TEXT},        {"name", "GUEST", CLI_TEXT},
    {"host", "HOST", CLI_TEXT},      {"epoch", "EPOCH", CLI_COUNT},
    {"pinned", "PINNED", CLI_YESNO}, {"addresses", "ADDRESSES", CLI_TEXT},
    {NULL, NULL, CLI_TEXT}};

static const struct cli_field kept_fields[] = {{"name", "KEPT HERE", CLI_TEXT},
                                               {"run", "SHOULD RUN", CLI_YESNO},
                                               {"state", "STATE", CLI_TEXT},
                                               {"why", "WHY", CLI_TEXT},
                                               {NULL, NULL, CLI_TEXT}};

static const struct cli_field attached_fields[] = {{"interface", "ATTACHED", CLI_TEXT},
                                                   {"state", "STATE", CLI_TEXT},
                                                   {"why", "WHY", CLI_TEXT},
                                                   {NULL, NULL, CLI_TEXT}};

static const struct cli_field lan_fields[] = {{"origin", "LAN of", CLI_TEXT},
                                              {"bridge", "  its bridge here", CLI_TEXT},
                                              {"state", "  state", CLI_TEXT},
                                              {"why", "  why", CLI_TEXT},
                                              {"carrier", "  carried here by", CLI_TEXT},
                                              {"carries_for", "  carried from here to", CLI_TEXT},
                                              {NULL, NULL, CLI_TEXT}};

static const struct cli_field conflict_fields[] = {{"mac", "ANNOUNCED TWICE", CLI_TEXT},
                                                   {"stated_by", "BY", CLI_TEXT},
                                                   {"has", "AND", CLI_TEXT},
                                                   {"decided", "DECIDED", CLI_TEXT},
                                                   {NULL, NULL, CLI_TEXT}};

static const struct cli_field traffic_fields[] = {{"from", "FROM", CLI_TEXT},
                                                  {"to", "TO", CLI_TEXT},
                                                  {"frames", "FRAMES", CLI_COUNT},
                                                  {"bytes", "BYTES", CLI_COUNT},
                                                  {NULL, NULL, CLI_TEXT}};

static const struct cli_field path_fields[] = {
    {"host", "PATH TO", CLI_TEXT},         {"way", "WAY", CLI_TEXT},
    {"cipher", "CIPHER", CLI_TEXT},        {"datagram", "DATAGRAM", CLI_COUNT},
    {"whole", "UNSPLIT UP TO", CLI_COUNT}, {"gso", "GSO", CLI_YESNO},
    {"source_ports", "PORTS", CLI_COUNT},  {NULL, NULL, CLI_TEXT}};

int cli_env_show(struct cli_client *c, const struct args *a, const char *method,
                 const struct cli_param *p)
{
    msgpack_object r;
    int err = cli_call_make(c, method, p, &r);
    if (!err)
        cli_env_print(a, &r);
    return err;
}

void cli_env_print(const struct args *a, const msgpack_object *env)
{
    if (a->json) {
        cli_json(env, true);
        return;
    }

    const msgpack_object *guests = cli_get(env, "cluster.guests");
    if (cli_length(guests)) {
        cli_table(guests, cluster_fields, "");
        printf("\n");
    }
    cli_list(env, env_show_fields);
    cli_print_numbers(cli_get(env, "limits"), "limits: ");
    if (cli_get(env, "lan")) {
        printf("\n");
        cli_list(cli_get(env, "lan"), lan_fields);
    }
    if (cli_get(env, "protection")) {
        printf("\n");
        cli_print_protection(cli_get(env, "protection"), CLI_PROTECTED_GUESTS);
    }
    cli_table_below(env, "rules", cli_rule_fields);
    cli_table_below(env, "conflicts", conflict_fields);
    cli_table_below(env, "macs", mac_fields);
    cli_table_below(env, "kept", kept_fields);
    cli_table_below(env, "attached", attached_fields);
    cli_table_below(env, "traffic", traffic_fields);
    cli_table_below(env, "paths", path_fields);
    for (const msgpack_object *path = NULL; cli_each(cli_get(env, "paths"), &path);)
        if (cli_get(path, "lossy_ports"))
            cli_line(0,
                     "Frames to %s avoid %.0f source ports, which lose up to %.0f %%: check the "
                     "links of a bond on that way.",
                     cli_text(path, "host"), cli_get_number(path, "lossy_ports", 0),
                     cli_get_number(path, "port_loss_pct", 0));
    cli_print_numbers(cli_get(env, "counters"), "\nframes here: ");
}

static int do_list(struct cli_client *c, struct args *a)
{
    int err = cli_ask(c, a, "env.list", NULL, env_fields,
                      "no environments: `violin env create NAME` makes one");
    if (!err && !a->json)
        cli_add_protection(c, 0);
    return err;
}

/* A host without guests of an environment doesn't hear where its addresses are. */
static void show_guests_elsewhere(struct cli_client *c, const char *env)
{
    static const struct cli_field fields[] = {{"name", "GUEST", CLI_TEXT},
                                              {"host", "HOST", CLI_TEXT},
                                              {"memory_mib", "MEMORY", CLI_MIB},
                                              {NULL, NULL, CLI_TEXT}};
    char name[160];
    snprintf(name, sizeof name, "env:%s", env);
    fflush(stdout); /* a silent host takes seconds */
    const msgpack_object *r = cli_peek(c, "explain", CLI_PARAM("guest", name));

    cli_table_below(r, "guests", fields);
    if (cli_length(cli_get(r, "silent")))
        printf("these hosts did not answer: %s\n", cli_text(r, "silent"));
}

/* With the guests of all hosts, which come over a second connection so that `env` stays valid. */
static bool show_cluster(const char *path, const struct args *a, const msgpack_object *env)
{
    msgpack_object_kv all[64] = {{.key = {MSGPACK_OBJECT_STR, .via.str = {7, "cluster"}}}};
    uint32_t n = env->via.map.size;
    struct cli_client c;

    cli_client_init(&c, path);
    const msgpack_object *r =
        n < ARRAY_SIZE(all) ? cli_peek(&c, "guests.all", CLI_PARAM("env", a->arg[0])) : NULL;
    if (r) {
        all[0].val = *r;
        memcpy(all + 1, env->via.map.ptr, n * sizeof *all);
        cli_env_print(a, &(msgpack_object){MSGPACK_OBJECT_MAP, .via.map = {n + 1, all}});
    }
    if (r && !a->json)
        cli_print_lacking(r, "its guests aren't shown");
    cli_disconnect(&c);
    return r != NULL;
}

static int do_show(struct cli_client *c, struct args *a)
{
    msgpack_object r;
    if (a->print)
        return env_print_file(c, a);

    int err = cli_call(c, "env.show", CLI_PARAM("name", a->arg[0]), &r);
    if (err || (cli_is_true(&r, "made") && show_cluster(c->path, a, &r)))
        return err;

    cli_env_print(a, &r);
    if (!a->json && cli_length(cli_get(&r, "hosts")) && !cli_length(cli_get(&r, "macs")))
        show_guests_elsewhere(c, a->arg[0]);
    return CLI_OK;
}

/* Something is attached. If it is this interface, a script has repeated the command. */
static int attach_again(struct cli_client *c, const struct args *a)
{
    const msgpack_object *r = cli_peek(c, "env.show", CLI_PARAM("name", a->arg[0]));
    for (const msgpack_object *item = NULL; cli_each(cli_get(r, "attached"), &item);)
        if (cli_text_is(item, "interface", a->arg[1]) &&
            (!a->spare || cli_is_true(item, "spare"))) {
            if (a->json) {
                printf("{\"environment\":");
                cli_json_text(a->arg[0]);
                printf(",\"interface\":");
                cli_json_text(a->arg[1]);
                printf(",\"changed\":false}\n");
            } else {
                printf("%s is attached to %s already\n", a->arg[1], a->arg[0]);
            }
            return CLI_OK;
        }
    return cli_print_error(c);
}

static int do_attach(struct cli_client *c, struct args *a)
{
    msgpack_object r;
    const struct cli_param *p = CLI_PARAMS(
        P_TEXT("name", a->arg[0]), P_TEXT("interface", a->arg[1]), P_FLAG("spare", a->spare));
    int err = cli_call_make(c, "env.attach", p, &r);
    if (err)
        return err == CLI_EXISTS ? attach_again(c, a) : err;
    const char *iface = cli_text(&r, "interface");
    if (a->json)
        cli_json(&r, true);
    else if (cli_is_true(&r, "held"))
        printf("%s is a spare for %s: this host takes the LAN over when the other one dies\n",
               iface, a->arg[0]);
    else if (cli_is_true(&r, "declared"))
        printf("%s is this host's bridge for %s: `violin env show %s` says `direct` once a frame "
               "has proved that it is the same LAN\n",
               iface, a->arg[0], a->arg[0]);
    else
        printf("%s is in the bridge of %s: its guests and that LAN reach each other\n", iface,
               a->arg[0]);
    return CLI_OK;
}

static int do_detach(struct cli_client *c, struct args *a)
{
    msgpack_object r;
    int err = cli_order(c, a, "env.detach", CLI_PARAM("name", a->arg[0]), &r);
    if (err || a->json)
        return err;
    const char *iface = cli_text(&r, "interface");
    if (cli_is_true(&r, "declared"))
        printf("%s is no longer this host's bridge for %s\n", iface, a->arg[0]);
    else
        printf("%s is no longer in the bridge of %s\n", iface, a->arg[0]);
    return CLI_OK;
}

static int do_limit(struct cli_client *c, struct args *a)
{
    struct cli_numbers n = CLI_NUMBERS_OF(c, "env.limit");
    const struct param *p =
        PARAMS(P_TEXT("name", a->arg[0]),
               cli_number_param(&n, "bandwidth_mib_s", "a limit", a->arg[1], 0));

    return n.is_wrong ? CLI_USAGE : cli_env_show(c, a, "env.limit", p);
}

static const struct cli_option show_options[] = {
    CLI_FLAG("print", 0, print, "Print its settings as a file for `violin env apply`."), {0}};

static const struct cli_option attach_options[] = {
    CLI_FLAG("spare", 0, spare,
             "If another host has attached the same LAN, take it over when that host dies."),
    {0}};

const struct cli_command cli_env_commands[] = {
    {.name = "env",
     .args = "COMMAND",
     .what = "Manage environments: their guests, networks, affinity rules and high availability.",
     .text = "An environment is a private cluster of guests with a virtual Ethernet of its own, "
             "which reaches them on whatever hosts they run.\n"
             "Violin makes guests from images with `env create --guests` and `env apply`, and then "
             "also starts, stops and removes them. Guests that `xl create` made are yours to start "
             "and stop; the line that `env create` prints puts them into the environment."},
    {.name = "env list", .args = "", .what = "List the environments.", .ask = do_list},
    {.name = "env show",
     .args = "ENV",
     .what = "Show an environment, its guests, hosts and traffic.",
     .text =
         "It shows the line for the guests' configuration files, where each MAC address is, "
         "addresses that two hosts claimed, who sent how much to whom, and how many frames were "
         "dropped for which reason.",
     .options = show_options,
     .ask = do_show},
    {.name = "env attach",
     .args = "ENV INTERFACE",
     .what = "Connect an environment to a LAN of this host.",
     .text =
         "Puts a network interface of this host, which must have no address of its own, into "
         "the environment's bridge.\n"
         "Each LAN can be attached only once to an environment. The host listens for three "
         "seconds, and without `--spare` refuses if another host has attached the same LAN. If "
         "that shows only "
         "later, the younger attachment leaves the bridge until the other is gone.\n"
         "For an environment that is an existing bridge, INTERFACE is this host's bridge for "
         "it, if that has another name.\n"
         "A host is not in its environments, and answers nothing there, even if the bridge has "
         "an address. `man violin-networks` shows how to log in from a host without opening it to "
         "the guests.",
     .options = attach_options,
     .ask = do_attach},
    {.name = "env detach",
     .args = "ENV",
     .what = "Disconnect the LAN that is attached on this host.",
     .text = "For an environment that is an existing bridge, this host no longer uses its own "
             "bridge, and leaves the guests on that alone.",
     .ask = do_detach},
    {.name = "env limit",
     .args = "ENV LIMIT",
     .what = "Limit what the guests on one host send to other hosts.",
     .text = "LIMIT is in MiB per second, like 50 or 1G, for all of the environment's guests on a "
             "host together. 0 means no limit.",
     .ask = do_limit},
    {.name = NULL}};
