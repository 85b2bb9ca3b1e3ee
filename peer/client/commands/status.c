/* `violin status` and `violin guests`: this peer and the guests on its host. */
#include "peer/client/commands/internal.h"
#include "peer/client/commands/env/recover.h"

static const struct cli_field status_fields[] = {
    {"host", "host", CLI_TEXT},
    {"domain", "domain", CLI_TEXT},
    {"peer", "peer", CLI_TEXT},
    {"address", "address", CLI_TEXT},
    {"version", "version", CLI_TEXT},
    {"uptime_s", "running for", CLI_SECONDS},
    {"mode", "mode", CLI_TEXT},
    {"paused_for_s", "  paused for", CLI_SECONDS},
    {"placement", "placement", CLI_TEXT},
    {"empty", "  empty", CLI_TEXT},
    {"draining", "draining", CLI_TEXT},
    {"sleep.by", "sleep", CLI_TEXT},
    {"sleep.awake_because", "  awake because", CLI_TEXT},
    {"hypervisor.kind", "hypervisor", CLI_TEXT},
    {"hypervisor.version", "  version", CLI_TEXT},
    {"hypervisor.state", "  state", CLI_REACHED},
    {"site.environments", "environments", CLI_TEXT},
    {"site.owners", "  owners", CLI_TEXT},
    {"site.partners", "partner domains", CLI_TEXT},
    {"site.visitors", "  their environments", CLI_TEXT},
    {"members.alive", "members alive", CLI_COUNT},
    {"members.suspect", "  suspect", CLI_COUNT},
    {"members.dead", "  dead", CLI_COUNT},
    {"sleep.asleep", "  asleep", CLI_COUNT},
    {"guests", "guests", CLI_COUNT},
    {"unmanaged_guests", "  and unmanaged ones", CLI_COUNT},
    {"load.cpu_demand_pct", "CPU demand", CLI_PERCENT},
    {"load.cpu_entitled_pct", "  entitled", CLI_PERCENT},
    {"load.cpu_capacity_pct", "  of", CLI_PERCENT},
    {"load.cpu_speed_mhz", "CPU speed in MHz", CLI_COUNT},
    {"load.memory_charged_mib", "memory of guests and dom0", CLI_MIB},
    {"load.memory_reclaimable_mib", "  idle in guests, counted as free", CLI_MIB},
    {"load.headroom_mib", "  headroom, counted as free", CLI_MIB},
    {"load.memory_promised_mib", "  promised to guests that come", CLI_MIB},
    {"load.memory_reserve_mib", "  reserved", CLI_MIB},
    {"load.memory_free_mib", "  free", CLI_MIB},
    {"load.memory_total_mib", "  of", CLI_MIB},
    {"load.uplink_used_pct", "uplink used", CLI_PERCENT},
    {"load.disk_busy_pct", "disk busy", CLI_PERCENT},
    {"load.saturated", "saturated", CLI_TEXT},
    {"standing.local_health", "local health (0 is good)", CLI_COUNT},
    {"handovers.active", "migrations under way", CLI_COUNT},
    {"handovers.undecided", "  undecided", CLI_COUNT},
    {NULL, NULL, CLI_TEXT}};
static const struct cli_field env_moves_fields[] = {
    {"env_moves.leading", "environment moves led here", CLI_COUNT},
    {"env_moves.asked", "  that asked for room here", CLI_COUNT},
    {"env_moves.granted", "  with guests of this host", CLI_COUNT},
    {"env_moves.leases", "  with room reserved here", CLI_COUNT},
    {"env_moves.split", "  that left guests in two domains", CLI_COUNT},
    {NULL, NULL, CLI_TEXT}};
static const struct cli_field protection_fields[] = {
    {"protection.holding", "protected guests", CLI_COUNT},
    {"protection.guests", "  of", CLI_COUNT},
    {"protection.watchdog", "  watchdog", CLI_YESNO},
    {"protection.wait_s", "  restart elsewhere after", CLI_SECONDS},
    {"protection.witness_for", "witness for guests", CLI_COUNT},
    {"protection.standby_for", "standby for guests", CLI_COUNT},
    {NULL, NULL, CLI_TEXT}};

/* They come first: an operator who types `violin status` mostly wants to know what is wrong. */
static void print_warnings(const msgpack_object *status)
{
    for (const msgpack_object *warning = NULL; cli_each(cli_get(status, "warnings"), &warning);)
        cli_warn(cli_text_of(warning));
}

static int do_status(struct cli_client *c, struct args *a)
{
    msgpack_object r;
    int err;
    if (a->check)
        return watch_check(c);
    err = cli_order(c, a, "status", NULL, &r);
    if (err || a->json)
        return err;
    print_warnings(&r);
    if (cli_length(cli_get(&r, "warnings")))
        printf("`violin doctor` says what to do about them\n");
    cli_list(&r, status_fields);
    if (cli_is_true(&r, "standing.aside") || cli_is_true(&r, "standing.guarded"))
        printf("this host can't tell just now whether others are dead: `violin members --why` "
               "says why\n");
    if (cli_text_is(&r, "hypervisor.kind", "none"))
        printf("this host is only a witness, and runs no guests\n");
    for (const struct cli_field *f = env_moves_fields; f->key; f++)
        if (cli_get_number(&r, f->key, 0) > 0) { /* most hosts never have anything to show here */
            cli_list(&r, env_moves_fields);
            break;
        }
    if (cli_get_number(&r, "suggestions", 0) > 0)
        printf("the policy suggests %.0f change(s): `violin todo` shows them\n",
               cli_get_number(&r, "suggestions", 0));
    if (cli_get_number(&r, "protection.environments", 0) > 0) {
        printf("\n");
        cli_list(&r, protection_fields);
        cli_add_protection(c, 0);
    }
    cli_print_replica_ages(&r);
    return CLI_OK;
}

static const struct cli_field guest_fields[] = {
    {"name", "NAME", CLI_NAME},
    {"environment", "ENVIRONMENT", CLI_TEXT},
    {"state", "STATE", CLI_TEXT},
    {"used_mib", "USED", CLI_MIB},
    {"memory_mib", "OF", CLI_MIB},
    {"max_mib", "MAX", CLI_MIB | CLI_SPARE},
    {"cpu_pct", "CPU", CLI_PERCENT},
    {"demand_pct", "DEMAND", CLI_PERCENT | CLI_SPARE},
    {"entitlement_pct", "ENTITLED", CLI_PERCENT | CLI_SPARE},
    {"weight", "WEIGHT", CLI_COUNT | CLI_SPARE},
    {"report_age_s", "REPORT", CLI_SECONDS | CLI_SPARE},
    {"movable", "MOVABLE", CLI_YESNO},
    {NULL, NULL, CLI_TEXT}};

bool cli_guests_unknown(struct cli_client *c)
{
    msgpack_object r;
    return !cli_call(c, "status", NULL, &r) && cli_get(&r, "hypervisor.state") &&
           !cli_text_is(&r, "hypervisor.state", "there");
}

static void print_guests(const msgpack_object *guests)
{
    cli_table(guests, guest_fields, "");
    cli_print_guest_notes(guests);
    cli_print_obstacles(guests->via.array.ptr, cli_length(guests), "name");
}

int cli_guest_list(struct cli_client *c, struct args *a)
{
    static const struct cli_field fields[] = {{"name", "NAME", CLI_NAME},
                                              {"host", "HOST", CLI_TEXT},
                                              {"environment", "ENVIRONMENT", CLI_TEXT},
                                              {"state", "STATE", CLI_TEXT},
                                              {"vcpus", "CPUS", CLI_COUNT | CLI_SPARE},
                                              {"memory_mib", "MEMORY", CLI_MIB | CLI_SPARE},
                                              {"addresses", "ADDRESSES", CLI_TEXT},
                                              {NULL, NULL, CLI_TEXT}};
    static const struct cli_field absent_fields[] = {{"name", "NAME", CLI_NAME},
                                                     {"host", "LAST SEEN ON", CLI_TEXT},
                                                     {"environment", "ENVIRONMENT", CLI_TEXT},
                                                     {"last_state", "WAS", CLI_TEXT},
                                                     {NULL, NULL, CLI_TEXT}};
    msgpack_object r;
    int err = cli_order(c, a, "guests.all", NULL, &r);
    if (err)
        return err;

    if (!a->json) {
        cli_table(cli_get(&r, "guests"), fields, "no guests on the hosts that answer");
        if (cli_length(cli_get(&r, "absent_guests"))) {
            putchar('\n');
            cli_table(cli_get(&r, "absent_guests"), absent_fields, "");
        }
        cli_print_lacking(&r, "it isn't known what its guests do");
    }
    if (cli_is_true(&r, "incomplete"))
        cli_falls_short("guests may be missing: not all hosts have told this one of theirs");
    return CLI_OK;
}

static int do_guests(struct cli_client *c, struct args *a)
{
    msgpack_object r;
    if (a->all)
        return cli_guest_list(c, a);

    /* Scripts get guests in no environment, and those that are off, only if they ask for them. */
    const struct cli_param *p = CLI_PARAMS(P_NUMBER("unmanaged", !a->json || a->unmanaged),
                                           P_NUMBER("off", !a->json || a->off));
    int err = cli_order(c, a, "guests", a->json && !a->unmanaged && !a->off ? NULL : p, &r);
    if (err || a->json)
        return err;
    if (cli_length(&r))
        print_guests(&r);
    else
        printf("%s\n", cli_guests_unknown(c) ? CLI_NO_HYPERVISOR : "no guests on this host");
    return CLI_OK;
}

static const struct cli_option guests_options[] = {
    CLI_FLAG(
        "all", 'a', all,
        "Show the guests of all hosts, stopped ones too, with host, state, size and addresses, and "
        "name the hosts that don't answer, with the guests that they had."),
    CLI_FLAG("unmanaged", 0, unmanaged,
             "With `--json`, also list the guests that are in no environment. The table always has "
             "them."),
    CLI_FLAG("off", 0, off, "With `--json`, also list the guests that are off."),
    {0}};

static const struct cli_option status_options[] = {
    CLI_FLAG("check", 'c', check,
             "Print one line for a monitoring system such as Nagios or Icinga, and exit with 0 if "
             "all is well, 1 for a warning, 2 if it is critical or no peer runs, and 3 if that "
             "can't be found out."),
    {0}};

const struct cli_command cli_status_commands[] = {
    {.name = "status",
     .args = "",
     .what = "Show this peer, its load and its warnings.",
     .text = "With `placement = \"pack\"` in the configuration it also says when this host is "
             "empty and can be switched off.",
     .options = status_options,
     .ask = do_status},
    {.name = "guests",
     .args = "",
     .what = "Show this host's guests, and all that keeps them here.",
     .text = "It shows what each guest has, uses and demands. USED is the memory that the guest "
             "itself reports. DEMAND is the CPU that it would use if it had all of it, and "
             "ENTITLED the part that the policy gives it.\n"
             "Below the table it lists all that keeps each guest on this host, with its remedy, "
             "and whether a PV guest migrates live, with its downtime. The lines that root must "
             "add to the configuration come last.",
     .options = guests_options,
     .ask = do_guests},
    {.name = NULL}};
