/* `violin drain`, `undrain`, `clear`, `pause`, `resume` and `mode`: orders for a whole host. */
#include <string.h>

#include "peer/base/err.h"
#include "peer/base/phrases.h"
#include "peer/base/text.h"
#include "peer/client/commands/drain/bring_back.h"
#include "peer/client/commands/internal.h"

#define NAMED     8    /* guests in a message */
#define SPREAD_MS 1500 /* at least three rounds of gossip */

static const struct cli_option drain_options[] = {
    CLI_VALUE("deadline", 't', "TIME", deadline,
              "Time until which the host should be empty, like 2h, 18:30 or tomorrow. When it is "
              "near, and after it, `violin status` warns with the guests that are left."),
    CLI_FLAG("within-domain", 'x', within_domain, "Let no environment leave for another domain."),
    CLI_FLAG("wait", 'f', wait,
             "Wait until the host is empty, and show how far it is. End with 4 if a guest is left, "
             "even one that is off or unmanaged, or a LAN that guests elsewhere need. If no guest "
             "could leave for "
             "two minutes, the command ends with the commands that would free capacity. However it "
             "ends, also by Ctrl-C, the draining goes on."),
    CLI_FLAG(
        "empty", 0, empty,
        "As `--wait`, for a host that leaves for good: fail if anything is left, also the primary "
        "copy of a disk, restore points, or the only copy of the authority's key or of an image "
        "that `env resize` needs."),
    {0}};
static const struct cli_option undrain_options[] = {
    CLI_FLAG("bring-back", 0, bring_back,
             "Migrate the guests back that its latest drain has sent away, and wait for them."),
    {0}};
static const struct cli_option leave_options[] = {
    CLI_VALUE("within", 't', "TIME", deadline,
              "How long it may take, like 90s or 10m. The default is 5m. Half of the time is for "
              "migrations."),
    {0}};

static const struct cli_option pause_options[] = {
    CLI_VALUE("for", 't', "TIME", duration,
              "How long, like 30m or 8h, or until when, like 18:30. The default is 1h."),
    {0}};

static const struct cli_field staying_fields[] = {{"name", "GUEST", CLI_TEXT},
                                                  {"why_here", "WHY IT IS STILL HERE", CLI_TEXT},
                                                  {NULL, NULL, CLI_TEXT}};

static uint32_t guests_of(const msgpack_object *r)
{
    return (uint32_t)cli_get_number(r, "guests_here", cli_length(cli_get(r, "guests")));
}

static void show_left(const msgpack_object *r)
{
    static const struct cli_field fields[] = {
        {"name", "NAME", CLI_TEXT}, {"why_here", "WHAT IT IS", CLI_TEXT}, {NULL, NULL, CLI_TEXT}};
    uint32_t n = (uint32_t)cli_get_number(r, "left_here", 0),
             named = cli_length(cli_get(r, "left"));
    if (!cli_get(r, "left_here"))
        printf("It doesn't tell what else it has: see `xl list` and `violin disk list` there.\n");
    if (!n)
        return;

    printf("These are still on it, and out of reach while it is off:\n");
    cli_table(cli_get(r, "left"), fields, "");
    if (n > named)
        printf("and %u more: `violin drain` on that host shows all\n", n - named);
}

/* Returns the number of guests that a rule keeps here. out may be NULL. */
static unsigned advise_on_rules(const msgpack_object *r, FILE *out)
{
    unsigned n = 0;

    for (const msgpack_object *g = NULL; cli_each(cli_get(r, "guests"), &g);) {
        const char *why = cli_text(g, "why_here"), *name = cli_text(g, "name");
        if (strncmp(why, "rule ", 5) || n++ >= NAMED || !out)
            continue;

        fprintf(out, "A rule keeps %s here. To break it once:  violin migrate %s HOST --force\n",
                name, name);
        fprintf(out, "To drop it:  violin env rule ENV --remove %.*s\n", (int)strcspn(why + 5, " "),
                why + 5);
    }
    return n;
}

/* Returns the number of guests that their limit of downtime keeps here. out may be NULL. */
static unsigned advise_on_downtime(const msgpack_object *guests, FILE *out)
{
    unsigned n = 0;

    for (const msgpack_object *g = NULL; cli_each(guests, &g);)
        if (strstr(cli_text(g, "why_here"), PHRASE_TOO_LONG_DOWN) && n++ < NAMED && out)
            fprintf(out, "%s: %s\n", cli_text(g, "name"), cli_text(g, "why_here"));
    return n;
}

static void show(const msgpack_object *r)
{
    const char *host = cli_text(r, "host");
    if (!cli_is_true(r, "draining")) {
        printf("%s takes guests\n", host);
        return;
    }
    if (cli_is_true(r, "drained")) {
        printf("%s is drained: no guest of an environment is here\n", host);
        show_left(r);
        return;
    }
    printf("%s is being drained%s: ", host, cli_is_true(r, "within") ? " within its domain" : "");
    if (guests_of(r))
        printf("%u guest(s) still here", guests_of(r));
    else
        printf("checking whether a guest is left");
    if (cli_get(r, "deadline"))
        printf(", until %s", cli_shown(r, "deadline", CLI_DATE));
    printf("\n");
    cli_table(cli_get(r, "guests"), staying_fields, "");
    bool may_lack_room =
        !guests_of(r) || advise_on_downtime(cli_get(r, "guests"), NULL) < guests_of(r);
    if (!advise_on_rules(r, stdout) && cli_is_true(r, "stuck") && may_lack_room)
        printf("no guest could leave for two minutes: `violin plan --without %s` shows what would "
               "make room\n",
               host);
}

/* Asks for a plan, and prints the commands that make room. Those of the host itself aren't needed:
 * its guests leave as soon as there is room. They are only printed if there are no others. */
static void print_commands(struct cli_client *c, const char *host)
{
    const msgpack_object *plan = cli_peek(c, "plan", CLI_PARAM("without", host));
    const msgpack_object *moves = cli_get(plan, "moves");
    uint32_t others = 0;
    for (const msgpack_object *move = NULL; cli_each(moves, &move);)
        others += !cli_text_is(move, "from", host);
    if (cli_length(moves))
        fprintf(stderr, "These commands help, in this order:\n");
    else
        fprintf(stderr,
                "No migration would make room: shut guests down, or add memory or a host.\n");
    for (const msgpack_object *m = NULL; cli_each(moves, &m);) {
        if (others && cli_text_is(m, "from", host))
            continue;
        fprintf(stderr, "  on %s: %s\n", cli_text(m, "from"), cli_text(m, "command"));
    }
}

/* Room would change nothing for these. */
static unsigned advise_on_migrations(const msgpack_object *guests)
{
    unsigned n = 0;

    for (const msgpack_object *g = NULL; cli_each(guests, &g);)
        if (strstr(cli_text(g, "why_here"), PHRASE_MIGRATION_HANGS) && !n++)
            fprintf(stderr, "%s: %s\n", cli_text(g, "name"), cli_text(g, "why_here"));
    return n;
}

/* Says on the standard error who is left and what to do. r is not valid afterwards. */
static void say_stuck(struct cli_client *c, const msgpack_object *r)
{
    const msgpack_object *guests = cli_get(r, "guests");
    char names[1024] = "";
    uint32_t n = cli_length(guests) < NAMED ? cli_length(guests) : NAMED;
    const char *host = cli_text(r, "host");
    for (uint32_t i = 0; i < n; i++)
        vi_text_item(names, sizeof names, ", ", "%s", cli_text(&guests->via.array.ptr[i], "name"));
    if (n && guests_of(r) > n)
        vi_text_add(names, sizeof names, " and %u more", guests_of(r) - n);
    vi_text_add(c->error, sizeof c->error, ", and it still has %s",
                n ? names : "guests that aren't known");
    cli_print_error(c);
    unsigned advised = advise_on_migrations(guests) + advise_on_rules(r, NULL);
    advised += advise_on_downtime(guests, stderr);
    if (!n || advised < guests_of(r))
        print_commands(c, host);
    fprintf(stderr, "The draining goes on until `violin undrain`.\n");
    fprintf(stderr, "`violin guests` on %s shows all that keeps a guest there.\n", host);
}

static int is_empty(struct cli_client *c, const struct args *a, const msgpack_object *r)
{
    const char *host = cli_text(r, "host");
    double left = cli_get_number(r, "left_here", -1);
    if (left < 0)
        return cli_fail("the host is drained, but doesn't tell whether it is empty");

    left += cli_name_last_images(c, host, a->json ? stderr : stdout);
    fflush(stdout);
    if (left > 0)
        return cli_fail("the host is drained, but not empty");

    /* A script revokes it next, and then nobody accepts the changes that it has only just made. */
    cli_pause(SPREAD_MS);
    return CLI_OK;
}

/* No guest misses a spare disk or an image while the host is off. */
static int name_needed(const msgpack_object *r)
{
    char names[CLI_TEXT_MAX] = "";

    for (const msgpack_object *left = NULL; cli_each(cli_get(r, "left"), &left);) {
        const char *what = cli_text(left, "why_here");

        if (strstr(what, PHRASE_UNMANAGED) || strstr(what, PHRASE_GUEST_IS_OFF) ||
            strstr(what, PHRASE_ONLY_WAY_TO_LAN))
            vi_text_item(names, sizeof names, ", ", "%s", cli_text(left, "name"));
    }
    if (names[0])
        cli_falls_short("%s is drained, but these would go down with it: %s", cli_text(r, "host"),
                        names);
    return CLI_OK;
}

struct emptying {
    const struct cli_client *c;
    bool json;
    uint32_t guests; /* that were shown last */
};

static void show_draining(void *arg, const msgpack_object *r, const msgpack_object *operation)
{
    struct emptying *e = arg;
    if (!cli_text_is(operation, "step", "drain.show") ||
        (guests_of(r) == e->guests && !cli_is_over(operation)))
        return;

    e->guests = guests_of(r);
    if (e->json)
        cli_json_result(e->c, r);
    else
        show(r);
    fflush(stdout);
}

static int wait_for_it(struct cli_client *c, const struct args *a)
{
    msgpack_object r;
    int err = cli_await(c, show_draining, &(struct emptying){c, a->json, UINT32_MAX}, &r);
    if (!err)
        return a->empty ? is_empty(c, a, &r) : name_needed(&r);
    if (c->code != VI_ETIMEDOUT || !(cli_is_true(&r, "stuck") || cli_is_true(&r, "ruled_out")))
        return cli_ended(c, err);

    say_stuck(c, &r);
    return err;
}

/* Hosts answer an order only with their new state, so a program's command asks beforehand. */
static void note_change(struct cli_client *c, const struct args *a, bool drains)
{
    const msgpack_object *was =
        a->json ? cli_peek(c, "drain.show", CLI_PARAM("host", a->arg[0])) : NULL;
    if (!was)
        return;

    bool has_other_terms = a->deadline || cli_is_true(was, "within") != a->within_domain;
    cli_note_change(c, cli_is_true(was, "draining") != drains || (drains && has_other_terms));
}

static int do_drain(struct cli_client *c, struct args *a)
{
    msgpack_object r;
    uint64_t s = 0;
    int err;
    if (!cli_until("`--deadline`", a->deadline, 366, &s))
        return CLI_USAGE;
    const struct cli_param *p =
        CLI_PARAMS(P_TEXT("host", a->arg[0]), P_NUMBER_IF(a->deadline, "deadline_s", s),
                   P_FLAG("within", a->within_domain));
    note_change(c, a, true);
    err = cli_begin(c, "drain", p, &r);
    if (err)
        return err;
    if (a->wait || a->empty)
        return wait_for_it(c, a);
    if (a->json)
        cli_json_result(c, &r);
    else
        show(&r);
    return 0;
}

static int do_undrain(struct cli_client *c, struct args *a)
{
    char host[sizeof c->other] = "";
    msgpack_object r;

    note_change(c, a, false);
    int err = cli_call(c, "undrain", CLI_PARAM("host", a->arg[0]), &r);
    if (err)
        return err;

    if (!a->json)
        show(&r);
    else if (!a->bring_back)
        cli_json_result(c, &r);
    fflush(stdout);

    (void)cli_get_text(&r, "host", host, sizeof host);
    return a->bring_back ? cli_bring_back(c, a, host) : CLI_OK;
}

static void show_leaving(void *arg, const msgpack_object *r, const msgpack_object *operation)
{
    const msgpack_object *guests = cli_get(r, "guests");
    struct emptying *e = arg;
    if (e->json || (cli_length(guests) == e->guests && !cli_is_over(operation)))
        return;

    e->guests = cli_length(guests);
    if (cli_is_true(r, "clear"))
        printf("no guest of Violin runs on this host\n");
    else if (cli_length(guests))
        cli_table(guests, staying_fields, "");
    fflush(stdout);
}

static int do_leave(struct cli_client *c, struct args *a)
{
    msgpack_object r;
    uint64_t s = 300;
    if (!cli_duration("`--within`", a->deadline, 1, &s))
        return CLI_USAGE;

    int err = cli_begin(c, "clear", CLI_PARAMS(P_NUMBER("within_s", s)), &r);
    if (err)
        return err;
    err = cli_await(c, show_leaving, &(struct emptying){c, a->json, UINT32_MAX}, &r);
    return cli_conclude(c, a, err, &r);
}

static const struct cli_field mode_fields[] = {{"mode", "mode", CLI_TEXT},
                                               {"paused_for_s", "paused for", CLI_SECONDS},
                                               {NULL, NULL, CLI_TEXT}};

static int do_pause(struct cli_client *c, struct args *a)
{
    uint64_t s = 3600;
    if (!cli_until("`--for`", a->duration, 366, &s))
        return CLI_USAGE;
    return cli_ask(c, a, "pause", CLI_PARAMS(P_NUMBER("for_s", s)), mode_fields, "");
}

static int do_resume(struct cli_client *c, struct args *a)
{
    return cli_ask(c, a, "resume", NULL, mode_fields, "");
}

static int do_mode(struct cli_client *c, struct args *a)
{
    static const struct cli_field fields[] = {{"mode", "mode", CLI_TEXT},
                                              {"domain_mode", "of the domain", CLI_TEXT},
                                              {NULL, NULL, CLI_TEXT}};
    if (a->n == 0)
        return cli_ask(c, a, "mode.get", NULL, fields, "");
    if (strcmp(a->arg[0], "observe") && strcmp(a->arg[0], "auto") &&
        (!a->whole_domain || strcmp(a->arg[0], "own")))
        return cli_usage("`%s` is not a mode: use `observe` or `auto`", a->arg[0]);
    return cli_ask(c, a, a->whole_domain ? "mode.domain" : "mode.set", CLI_PARAM("mode", a->arg[0]),
                   fields, "");
}

static const struct cli_option mode_options[] = {
    CLI_FLAG("domain", 'd', whole_domain,
             "Set it for all hosts, also those that are away or join later. It outlasts restarts, "
             "and counts instead of the configuration until `violin mode --domain own`."),
    {0}};

const struct cli_command cli_drain_commands[] = {
    {.name = "drain",
     .waits = true,
     .args = "[HOST]",
     .what = "Empty a host before maintenance.",
     .text = "The host is this one, or another of the domain. Its guests migrate to other hosts of "
             "the domain, a few at a time and the largest first, even in mode `observe`. No guest "
             "comes until `violin undrain`, even if the peer is restarted. Guests that are off "
             "migrate, too. Those that no host takes are named in the end, and the next `violin "
             "drain` tries them again.\n"
             "If no host of the domain has memory for a guest, its whole environment leaves for "
             "another domain that may have it and takes it in, unless `--within-domain` is given. "
             "No guest is ever ended or suspended for it. The command shows which guests are still "
             "there, and why.\n"
             "The warnings of `--deadline` begin ten minutes before it, or when a fifth of a "
             "shorter time is left. Another host obeys only a host that may operate, admit or "
             "revoke; see `violin delegate`.",
     .options = drain_options,
     .fails = "the host refused; or with `--wait`: no guest could leave for two minutes, rules "
              "keep all that are left, or `violin "
              "undrain` ended the draining; or with `--empty`: something is left on the host",
     .ask = do_drain},
    {.name = "undrain",
     .waits = true,
     .args = "[HOST]",
     .what = "Let a drained host take guests again.",
     .text = "`--bring-back` finds the guests wherever they are now, also after the host's reboot. "
             "It needs the right `operate`, like `violin migrate` for another host's guest. After "
             "a failure or Ctrl-C, repeat the command.",
     .options = undrain_options,
     .fails = "the host refused; or with `--bring-back`: a guest couldn't return",
     .ask = do_undrain},
    {.name = "clear",
     .waits = true,
     .args = "",
     .what = "Clear this host of Violin's guests, because it shuts down.",
     .text = "`violin.service` does this by itself when the host shuts down. Use the command only "
             "where systemd doesn't run.\n"
             "The guests migrate to other hosts of the domain, even in mode `observe`. Those that "
             "no other host takes in time are saved, or else power off, and start again with this "
             "host. Guests that "
             "you made with `xl create` stay as they are, unless Violin has migrated them since.\n"
             "This host takes no guests until the peer is restarted. If it doesn't shut down after "
             "all, restart the peer, and use `violin env start` for the guests that Violin made.",
     .options = leave_options,
     .fails = "a guest still runs when the time is over",
     .ask = do_leave},
    {.name = "pause",
     .args = "",
     .what = "Stop load balancing on this host for a while.",
     .text = "Until then it changes and migrates nothing by itself, as in mode `observe`. Your own "
             "commands still work, and guests keep running. `violin resume` ends it sooner.",
     .options = pause_options,
     .ask = do_pause},
    {.name = "resume", .args = "", .what = "Resume load balancing on this host.", .ask = do_resume},
    {.name = "mode",
     .args = "[observe|auto]",
     .what = "Show or set whether the policy acts.",
     .text = "observe\tThe policy only says what it would do. Guests get back their configured CPU "
             "weights and the memory that they have lent.\n"
             "auto\tThe policy does it.\n"
             "What is set holds until the peer is restarted. `mode` in the configuration says how "
             "the peer starts.",
     .options = mode_options,
     .ask = do_mode},
    {.name = NULL}};
