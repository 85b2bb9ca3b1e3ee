/* `violin explain`: why a guest, a host or an environment is as it is. `violin todo`: what the
 * policy would do. */
#include <math.h>
#include <string.h>

#include "peer/base/array.h"
#include "peer/base/err.h"
#include "peer/base/text.h"
#include "peer/client/commands/internal.h"

#define GUEST_PREFIX "guest:"

static const struct cli_option options[] = {
    CLI_VALUE("on", 0, "HOST", on,
              "Show why the guest isn't on that host, which is asked for its reasons, too."),
    CLI_VALUE("host", 0, "HOST", host, "Explain this host; the same as `host:HOST`."),
    {0}};

static void lines(const msgpack_object *list, const char *lead)
{
    for (const msgpack_object *item = NULL; cli_each(list, &item);)
        printf("%s%s\n", lead, cli_text_of(item));
}

static void names(const msgpack_object *r, const char *key, const char *before)
{
    const msgpack_object *o = cli_get(r, key);
    printf("%s%s", before, cli_length(o) ? cli_text_of(o) : "-");
}

/* ---- a guest ---- */

/* Was this change decided, but not made, as in mode observe? Other kinds of decisions, as that a
 * guest is refused, have nothing that could be made. */
static bool only_said(const msgpack_object *decision)
{
    const msgpack_object *done = cli_get(decision, "done");
    return done && done->type == MSGPACK_OBJECT_BOOLEAN && !done->via.boolean &&
           (cli_text_is(decision, "kind", "grow") || cli_text_is(decision, "kind", "shrink") ||
            cli_text_is(decision, "kind", "weight") || cli_text_is(decision, "kind", "move"));
}

/* Adds "before 256 MiB" for the key before_mib: a figure's name ends with its unit. */
static void add_figure(char *line, size_t cap, const msgpack_object *numbers, char *key)
{
    static const struct {
        const char *ending, *unit;
    } units[] = {{"_cpu_s", " CPU seconds"}, {"_mib_s", " MiB/s"}, {"_kb_s", " KiB/s"},
                 {"_mib", " MiB"},           {"_pct", " %"},       {"_s", " s"}};
    double value = cli_get_number(numbers, key, 0);
    const char *unit = "";
    if (strstr(key, "utilisation")) {
        value *= 100;
        unit = " %";
    }
    for (unsigned i = 0; i < ARRAY_SIZE(units) && !unit[0]; i++)
        if (vi_text_ending(key, units[i].ending)) {
            key[strlen(key) - strlen(units[i].ending)] = '\0';
            unit = units[i].unit;
        }

    for (char *p = key; (p = strchr(p, '_'));)
        *p = ' ';
    vi_text_item(line, cap, ", ", "%s %.*f%s", key, fabs(value) < 10 && value != floor(value),
                 value, unit);
}

static void print_figures(const msgpack_object *numbers)
{
    char line[1024] = "            ", key[64];
    size_t indent = strlen(line);
    if (!numbers || numbers->type != MSGPACK_OBJECT_MAP || !numbers->via.map.size)
        return;

    for (uint32_t i = 0; i < numbers->via.map.size; i++)
        add_figure(line + indent, sizeof line - indent, numbers,
                   cli_format_value(&numbers->via.map.ptr[i].key, CLI_TEXT, key, sizeof key));
    cli_line((int)indent + 4, "%s", line);
}

/* The policy repeats a suggestion or a refusal each minute for as long as it holds. */
static bool repeats(const msgpack_object *a, const msgpack_object *b)
{
    return cli_text_is(b, "kind", cli_text(a, "kind")) && !cli_is_true(a, "done") &&
           !cli_is_true(b, "done") && (only_said(a) || cli_text_is(a, "text", cli_text(b, "text")));
}

/* Decisions come latest first. One stands for all of its earlier repetitions. */
static void print_decision(const msgpack_object *list, uint32_t at)
{
    const msgpack_object *all = list->via.array.ptr, *d = &all[at], *first = d;
    unsigned times = 1;
    for (uint32_t i = 0; i < cli_length(list); i++) {
        if (i == at || !repeats(d, &all[i]))
            continue;
        if (i < at)
            return;
        first = &all[i];
        times++;
    }

    printf("  %s  %s", cli_shown(d, "at", CLI_TIME), cli_text(d, "text"));
    printf("%s\n", only_said(d) ? " (not done)" : "");
    print_figures(cli_get(d, "numbers"));
    if (times > 1)
        printf("            %u times since %s\n", times, cli_shown(first, "at", CLI_TIME));
    if (cli_get(d, "command"))
        printf("            to do it: %s\n", cli_text(d, "command"));
}

static void print_numbers(const msgpack_object *numbers)
{
    static const struct cli_field fields[] = {
        {"memory_mib", "memory", CLI_MIB},
        {"memory_used_mib", "  used", CLI_MIB},
        {"memory_utilisation", "  used part", CLI_RATIO},
        {"cache_mib", "  page cache", CLI_MIB},
        {"memory_pressure_pct", "  pressure (time stalled)", CLI_PERCENT},
        {"refault_kib_s", "  refaults, KiB/s", CLI_COUNT},
        {"swap_in_kib_s", "  swap-ins, KiB/s", CLI_COUNT},
        {"capped_kib_s", "  cgroups' rereads, KiB/s", CLI_COUNT},
        {"oom_kills", "  OOM kills since it booted", CLI_COUNT},
        {"holds", "  holds by its agent", CLI_COUNT},
        {"held_s", "  seconds held", CLI_DECIMAL},
        {"memory_desired_mib", "  it should have", CLI_MIB},
        {"configured_mib", "  configured", CLI_MIB},
        {"min_mib", "  lends down to", CLI_MIB},
        {"memory_maximum_mib", "  maximum", CLI_MIB},
        {"headroom_mib", "  its host's headroom", CLI_MIB},
        {"vcpus", "CPUs", CLI_COUNT},
        {"cpu_used_pct", "  used, of one CPU", CLI_PERCENT},
        {"cpu_demand_pct", "  demand", CLI_PERCENT},
        {"cpu_wait_pct", "  waits for a CPU", CLI_PERCENT},
        {"cpu_entitlement_pct", "  entitled to", CLI_PERCENT},
        {"cpu_utilisation", "  demand, of its entitlement", CLI_RATIO},
        {"weight", "  weight", CLI_COUNT},
        {"configured_weight", "  configured weight", CLI_COUNT},
        {"shares_of_environment", "  its environment's shares", CLI_COUNT},
        {"disk_wait_pct", "time waited for disks", CLI_PERCENT},
        {"disks_mib", "disks that migrate with it", CLI_MIB},
        {NULL, NULL, CLI_TEXT}};
    if (!numbers)
        return;

    cli_list(numbers, fields);
    if (cli_get(numbers, "disk_mib_s"))
        printf("It sends %.1f MiB/s, receives %.1f MiB/s, and reads and writes %.1f MiB/s on its "
               "disks.\n",
               cli_get_number(numbers, "network_sent_mib_s", 0),
               cli_get_number(numbers, "network_received_mib_s", 0),
               cli_get_number(numbers, "disk_mib_s", 0));
}

static void print_pace(const msgpack_object *m)
{
    char line[300] = "";
    if (!m)
        return;

    vi_text_add(line, sizeof line, "A migration would take about %s, at the %s %.0f MiB/s.",
                cli_shown(m, "seconds", CLI_SECONDS),
                cli_is_true(m, "measured") ? "measured" : "assumed",
                cli_get_number(m, "memory_mib_s", 0));
    if (cli_get(m, "last_pause_s"))
        vi_text_add(line, sizeof line, " It stood still for %.2f s in its last one.",
                    cli_get_number(m, "last_pause_s", 0));
    if (cli_is_true(m, "too_busy"))
        vi_text_add(line, sizeof line, " One was given up within the last hour, for its pause.");
    cli_line(0, "%s", line);
}

static void print_guest(const msgpack_object *r)
{
    const msgpack_object *list = cli_get(r, "decisions");
    printf("%s", cli_text(r, "guest"));
    if (cli_get(r, "home_domain"))
        printf("@%s", cli_text(r, "home_domain"));
    if (cli_get(r, "environment"))
        printf(" of %s", cli_text(r, "environment"));
    printf(", %s\n", cli_text(r, "state"));
    print_numbers(cli_get(r, "numbers"));
    print_pace(cli_get(r, "migration"));
    if (list)
        printf("%s", cli_length(list) ? "\nDecisions\n" : "\nNothing was decided about it yet.\n");
    for (uint32_t i = 0; i < cli_length(list); i++)
        print_decision(list, i);
    list = cli_get(r, "hosts");
    if (cli_length(list))
        printf("\nOther hosts\n");
    for (const msgpack_object *h = NULL; cli_each(list, &h);)
        printf("  %-12s %s\n", cli_text(h, "host"), cli_text(h, "text"));
}

/* ---- why not there ---- */

static void print_why_not(const msgpack_object *r)
{
    const msgpack_object *there = cli_get(r, "there"), *here = cli_get(r, "here");
    const char *guest = cli_text(r, "guest");
    const char *on = cli_text(r, "on");
    const char *from = cli_text(r, "from");
    printf("%s, of %s, on %s? It needs %.0f MiB and %.0f %% of a CPU.\n", guest, from, on,
           cli_get_number(r, "needs_mib", 0), cli_get_number(r, "needs_pct", 0));
    if (cli_get(r, "silent"))
        printf("  %s did not answer: %s\n", on, cli_text(r, "silent"));
    if (cli_length(there)) {
        if (cli_is_true(r, "ordered"))
            printf(
                "%s would refuse it to the policy of %s, but take it if an operator migrates it:\n",
                on, from);
        else
            printf("%s would refuse it:\n", on);
        lines(there, "  ");
    } else if (there) {
        printf("%s would take it", on);
        if (cli_get(r, "rank"))
            printf("; it would be %.0f %% utilised then: place %.0f of %.0f that fit",
                   100 * cli_get_number(r, "utilisation_there", 0), cli_get_number(r, "rank", 0),
                   cli_get_number(r, "of", 0));
        printf("\n");
    }
    if (cli_length(here)) {
        printf("the policy of %s does not migrate it there by itself:\n", from);
        lines(here, "  ");
    }
    print_pace(cli_get(r, "migration"));
    if (cli_get(r, "cost"))
        printf("note: %s\n", cli_text(r, "cost"));
    if (cli_is_true(r, "paused"))
        printf("note: %s is paused\n", on);
    if (there && (!cli_length(there) || cli_is_true(r, "ordered")))
        printf("an operator may migrate it: violin migrate %s %s\n", guest, on);
}

/* ---- a host ---- */

static void print_host(const msgpack_object *r)
{
    static const struct cli_field fields[] = {{"name", "GUEST", CLI_TEXT},
                                              {"environment", "ENVIRONMENT", CLI_TEXT},
                                              {"memory_mib", "MEMORY", CLI_MIB},
                                              {"wants_mib", "WANTS", CLI_MIB},
                                              {"wants_pct", "CPU", CLI_PERCENT},
                                              {"short_of", "SHORT OF", CLI_TEXT},
                                              {"movable", "MOVABLE", CLI_YESNO},
                                              {"why_not", "WHY NOT", CLI_TEXT},
                                              {NULL, NULL, CLI_TEXT}};
    const msgpack_object *guests = cli_get(r, "guests"), *takes = cli_get(r, "takes");
    double total = cli_get_number(r, "memory_total_mib", 0),
           left = cli_get_number(r, "memory_free_mib", 0);
    printf("%s, mode %s", cli_text(r, "host"), cli_text(r, "mode"));
    printf("%s\n", cli_text_is(r, "draining", "yes")       ? ", being drained"
                   : cli_text_is(r, "draining", "drained") ? ", drained"
                                                           : "");
    printf("  memory  %.0f of %.0f MiB used, %.0f free\n", total - left, total, left);
    if (cli_get_number(r, "headroom_wanted_mib", 0) > 0)
        printf("          %.0f MiB of that are headroom for its guests' growth; it aims at %.0f\n",
               cli_get_number(r, "headroom_mib", 0), cli_get_number(r, "headroom_wanted_mib", 0));
    printf("  CPU     %.0f %% demanded of %.0f %%\n", cli_get_number(r, "cpu_wanted_pct", 0),
           cli_get_number(r, "cpu_capacity_pct", 0));
    if (cli_get(r, "uplink_used_pct"))
        printf("  uplink  %.0f %% used\n", cli_get_number(r, "uplink_used_pct", 0));
    else if (cli_get(r, "disk_busy_pct"))
        printf("  uplink  not watched, because no interface tells its speed: set `uplink-speed`\n");
    if (cli_get(r, "disk_busy_pct"))
        printf("  disk    %.0f %% busy\n", cli_get_number(r, "disk_busy_pct", 0));
    if (cli_get(takes, "why_not"))
        printf("  takes   no guest: %s\n", cli_text(takes, "why_not"));
    else
        printf("  takes   a guest of up to %.0f MiB and %.0f %% of a CPU; %.0f are arriving, at "
               "most %.0f may\n",
               cli_get_number(takes, "memory_mib", 0), cli_get_number(takes, "cpu_pct", 0),
               cli_get_number(r, "arriving", 0), cli_get_number(r, "arriving_most", 0));
    printf("\n");
    if (guests)
        cli_table(guests, fields, "no guest of an environment is on it");
    if (cli_length(cli_get(r, "unmanaged_guests"))) {
        printf("\nGuests that Violin doesn't manage\n");
        cli_table(cli_get(r, "unmanaged_guests"), fields, "");
    }
    printf("\n");
    lines(cli_get(r, "why"), "");
    const msgpack_object *latest = cli_get(r, "latest");
    if (cli_length(latest))
        printf("\nLatest changes (`violin history` has all)\n");
    for (const msgpack_object *change = NULL; cli_each(latest, &change);)
        printf("  %s  %s\n", cli_shown(change, "at", CLI_TIME), cli_text(change, "text"));
}

/* ---- an environment ---- */

static void print_domains(const msgpack_object *r)
{
    for (const msgpack_object *d = NULL; cli_each(cli_get(r, "domains"), &d);) {
        printf("  %s ", cli_text(d, "domain"));
        if (cli_is_true(d, "takes_part"))
            printf("runs its guests, or did lately: `violin explain GUEST` says what holds one "
                   "back\n");
        else if (cli_is_true(d, "fits"))
            printf("has room for all of it, unless its limits for this domain are lower\n");
        else
            printf("can't take all of it: %s\n", cli_text(d, "why"));
    }
}

static void print_env(const msgpack_object *r)
{
    static const struct cli_field fields[] = {{"name", "GUEST", CLI_TEXT},
                                              {"host", "HOST", CLI_TEXT},
                                              {"memory_mib", "MEMORY", CLI_MIB},
                                              {"wants_pct", "WANTS CPU", CLI_PERCENT},
                                              {"movable", "MOVABLE", CLI_YESNO},
                                              {"why_not", "WHY NOT", CLI_TEXT},
                                              {NULL, NULL, CLI_TEXT}};
    const msgpack_object *o = cli_get(r, "decisions");

    if (cli_get(r, "verdict")) {
        cli_line(0, "%s", cli_text(r, "verdict"));
        printf("\n");
    }
    printf("%s, at home in %s", cli_text(r, "environment"), cli_text(r, "home"));
    if (cli_length(cli_get(r, "allowed")))
        names(r, "allowed", ", may also be in ");
    if (cli_length(cli_get(r, "hosts")))
        names(r, "hosts", "\n  on ");
    else
        printf("\n  no host has a running guest of it");
    if (cli_get(r, "traffic_bytes"))
        printf("\n  shares %.0f; its guests here sent %s", cli_get_number(r, "shares", 0),
               cli_shown(r, "traffic_bytes", CLI_BYTES));
    if (cli_get_number(r, "bandwidth_mib_s", 0) > 0)
        printf(", at most %.0f MiB a second", cli_get_number(r, "bandwidth_mib_s", 0));
    printf("\n");
    if (cli_get(r, "datapath"))
        cli_line(4, "  this host's data path is the bottleneck: %s. %s", cli_text(r, "datapath"),
                 cli_text(r, "datapath_remedy"));
    print_domains(r);
    cli_table_below(r, "guests", fields);
    if (cli_length(cli_get(r, "silent")))
        names(r, "silent", "these hosts did not answer: ");
    if (cli_length(cli_get(r, "gains")))
        printf("\nWhat its latest moves have gained\n");
    for (const msgpack_object *g = NULL; cli_each(cli_get(r, "gains"), &g);)
        cli_line(12, "  %s  %s", cli_shown(g, "at", CLI_TIME), cli_text(g, "text"));
    printf("%s", cli_length(o) ? "\nLatest decisions here\n"
                               : "\nThis host has decided nothing about it. `violin history --all` "
                                 "has the decisions of all hosts.\n");
    for (const msgpack_object *d = NULL; cli_each(o, &d);)
        printf("  %s  %s\n", cli_shown(d, "at", CLI_TIME), cli_text(d, "text"));
    cli_table_below(r, "moves", cli_move_fields);
}

/* ---- the commands ---- */

/* Only the host that a guest has left knows why. */
static void print_why_it_left(struct cli_client *c, const char *guest)
{
    if (!c->found)
        return;

    cli_disconnect(c);
    c->other[0] = '\0';
    cli_print_moves(c, guest, "Migrations and failovers, as this host has seen them");
}

static int explain_guest(struct cli_client *c, const struct args *a, const msgpack_object *answer)
{
    struct cli_judged judged;
    const msgpack_object *r = cli_judge_guest(c, answer, &judged);

    if (!r) {
        fprintf(stderr, "violin: out of memory\n");
    } else if (a->json) {
        cli_json(r, true);
    } else {
        cli_print_verdict(cli_get(r, "verdict"));
        printf("\n");
        print_guest(r);
        cli_print_obstacles(r, 1, "guest");
        cli_print_guest_protection(cli_get(r, "protection"));
        cli_explain_turn(c, cli_text(r, "environment"));
        cli_print_moves(c, a->arg[0], "Migrations and failovers");
        print_why_it_left(c, a->arg[0]);
    }
    cli_judged_free(&judged);
    return r ? 0 : CLI_FAILED;
}

/* The method `explain` doesn't find a guest that has no domain, and scripts may rely on the exit
 * status of that. So the verdict only replaces the error's text. False: it is no such guest. */
static bool explain_stopped_guest(struct cli_client *c, const struct args *a)
{
    struct cli_judged judged;
    if (c->code != VI_ENOTFOUND)
        return false;

    const msgpack_object *r = cli_peek(c, "guest.show", CLI_PARAM("guest", c->name));
    c->code = VI_ENOTFOUND;
    if (!cli_get(r, "name") || cli_get(r, "domid"))
        return false;

    r = cli_judge_guest(c, r, &judged);
    if (r && a->json) {
        cli_json(r, true);
        cli_fail_with(VI_ENOTFOUND, cli_text(r, "verdict.text"));
    } else if (r) {
        cli_print_verdict(cli_get(r, "verdict"));
    }
    cli_judged_free(&judged);
    return r != NULL;
}

/* Repeats a question that has found nothing for the visitor of that name, if there is one. */
static int ask_for_visitor(struct cli_client *c, const struct args *a, msgpack_object *r)
{
    char name[CLI_TEXT_MAX];
    bool is_visitor =
        cli_only_visitor(cli_peek(c, "locate", CLI_PARAM("guest", c->name)), c->name, name);

    c->code = VI_ENOTFOUND;
    if (!is_visitor)
        return CLI_FAILED;

    const char *typed = c->name;
    c->name = name;
    cli_find_again(c, "guest");
    int err = cli_try(c, "explain", CLI_PARAMS(P_TEXT("guest", name), P_TEXT("on", a->on)), r);
    c->name = typed;
    return err;
}

static int do_explain(struct cli_client *c, struct args *a)
{
    msgpack_object r;
    char host[160];
    int err;
    if (a->n == 0 && !a->host)
        return cli_usage("which guest, host or environment? Use `violin explain NAME`");
    if (a->n > 0 && a->host)
        return cli_usage("`%s` and `--host %s` are two questions: ask one of them", a->arg[0],
                         a->host);
    if (a->host && a->on)
        return cli_usage("`--on` needs a guest: use `violin explain GUEST --on %s`", a->on);
    snprintf(host, sizeof host, "host:%s", a->host ? a->host : "");
    const struct cli_param *p =
        CLI_PARAMS(P_TEXT("guest", a->host ? host : a->arg[0]), P_TEXT("on", a->on));
    bool may_be_guest = !a->host && !a->on;
    if (!a->host && !strncmp(a->arg[0], GUEST_PREFIX, strlen(GUEST_PREFIX)))
        c->name = a->arg[0] + strlen(GUEST_PREFIX); /* other methods don't know the prefix */
    err = cli_try(c, "explain", p, &r);
    if (err == CLI_FAILED && c->code == VI_ENOTFOUND && !a->host)
        err = ask_for_visitor(c, a, &r);
    if (err == CLI_FAILED && c->code && !(may_be_guest && explain_stopped_guest(c, a)))
        cli_print_error(c);
    if (err == CLI_FAILED && !a->json && may_be_guest) {
        cli_explain_protection(c, a->arg[0]);
        cli_print_moves(
            c, a->arg[0],
            "Migrations and failovers"); /* it may have been here, and people ask why it left */
    }
    if (err)
        return err;
    if (may_be_guest && cli_get(&r, "guest"))
        return explain_guest(c, a, &r);
    if (a->json)
        cli_json(&r, true);
    else if (cli_get(&r, "on"))
        print_why_not(&r);
    else if (cli_get(&r, "takes"))
        print_host(&r);
    else {
        const char *env = cli_text(&r, "environment");

        print_env(&r);
        cli_explain_turn(c, env);
        cli_explain_protection(c, env);
    }
    return 0;
}

static void print_suggestion(const msgpack_object *s)
{
    printf("%s\n    %s", cli_text(s, "command"), cli_text(s, "text"));
    if (cli_get(s, "gain_cpu_s"))
        printf(": gains %.0f CPU seconds, costs %.1f", cli_get_number(s, "gain_cpu_s", 0),
               cli_get_number(s, "cost_cpu_s", 0));
    printf("\n");
}

/* They have one command, so they come last, and together. */
static void print_weights(const msgpack_object *list)
{
    unsigned n = 0;
    for (const msgpack_object *s = NULL; cli_each(list, &s);) {
        if (!cli_text_is(s, "kind", "weight"))
            continue;
        if (!n++)
            printf("%s\n", cli_text(s, "command"));
        cli_line(4, "    %s", cli_text(s, "text"));
    }
}

static int do_todo(struct cli_client *c, struct args *a)
{
    msgpack_object r;
    const msgpack_object *list;
    int err = cli_order(c, a, "todo", NULL, &r);
    if (err || a->json)
        return err;
    list = cli_get(&r, "suggestions");
    if (cli_get(&r, "shortage")) {
        cli_warn(cli_text(&r, "shortage"));
    } else if (!cli_length(list) && !cli_length(cli_get(&r, "sizes"))) {
        const char *nothing = cli_text_is(&r, "mode", "auto")
                                  ? "nothing to do: in mode auto the policy acts by itself"
                                  : "nothing to do";
        printf("%s\n", cli_guests_unknown(c) ? CLI_NO_HYPERVISOR : nothing);
        return 0;
    }
    for (const msgpack_object *item = NULL; cli_each(list, &item);)
        if (!cli_text_is(item, "kind", "weight"))
            print_suggestion(item);
    print_weights(list);
    for (const msgpack_object *item = NULL; cli_each(cli_get(&r, "sizes"), &item);)
        print_suggestion(item);
    return 0;
}

const struct cli_command cli_explain_commands[] = {
    {.name = "explain",
     .finds = "guest",
     .args = "[GUEST|HOST|ENV]",
     .what = "Explain the state of a guest, host or environment.",
     .text =
         "GUEST\tWhether memory, CPU, disk or network holds it back, and what to do. Then "
         "what it has, uses and is entitled to, every decision about it with its numbers, "
         "and its latest migrations. The host that it left has their reasons, and shows them by "
         "the same command. With `--on` it explains why the guest isn't on that host: it names "
         "every reason of both hosts, or the place that the host would have among those that fit.\n"
         "HOST\tWhat it carries, what it is short of, which guests it would take, and why nothing "
         "is done.\n"
         "ENV\tWhere its guests are, which domain could take all of it and why another can't, and "
         "what was decided about it. For its last three moves, it shows the CPU time that its "
         "slowest guest got before, was expected to get, and got afterwards.\n"
         "If several things have one name, say which is meant: `guest:NAME`, `env:NAME` or "
         "`host:NAME`.",
     .options = options,
     .ask = do_explain},
    {.name = "todo",
     .args = "",
     .what = "Show what the policy would do, as commands to copy.",
     .text = "In mode `observe`, and while it is paused, the policy only makes "
             "suggestions. A migration is shown with what it gains and costs. In mode `auto` this "
             "names a shortage that the policy can't relieve. In any mode it names guests that are "
             "too small, and those that could lend memory.",
     .ask = do_todo},
    {.name = NULL}};
