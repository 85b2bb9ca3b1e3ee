/* See recover.h. */
#include "peer/client/commands/env/recover.h"

#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#define ADOPTION_MOST_S 180
#define LOOK_EVERY_US   500000

void cli_print_replica_ages(const msgpack_object *status)
{
    static const struct cli_field fields[] = {
        {"guest", "REPLICA", CLI_TEXT}, {"environment", "ENVIRONMENT", CLI_TEXT},
        {"age_s", "AGE", CLI_SECONDS},  {"every_s", "EVERY", CLI_SECONDS},
        {"state", "STATE", CLI_TEXT},   {NULL, NULL, CLI_TEXT}};

    for (const msgpack_object *r = NULL; cli_each(cli_get(status, "recoveries"), &r);)
        printf("the recovery of %s in %s: %s\n", cli_text(r, "environment"), cli_text(r, "domain"),
               cli_text(r, "state"));
    if (cli_length(cli_get(status, "replicas"))) {
        printf("\n");
        cli_table(cli_get(status, "replicas"), fields, "");
    }
}

static int choose(struct cli_client *c, const struct args *a)
{
    bool keeps_originals = !strcmp(a->kind, "original");

    if (!keeps_originals && strcmp(a->kind, "recovered") != 0)
        return cli_usage("`%s` is not a choice: use `recovered` or `original`", a->kind);
    if (a->force || a->check || a->guest || a->since || a->without || a->recover || a->name)
        return cli_usage("`--choose` decides for a whole recovery, and takes no other option");

    int err = cli_order(c, a, "env.recover.choose",
                        CLI_PARAMS(P_TEXT("name", a->arg[0]), P_TEXT("choice", a->kind)), NULL);
    if (!err && !a->json)
        printf("the %s guests of %s go on; the %s ones are being stopped, and their disks stay\n",
               a->kind, a->arg[0], keeps_originals ? "recovered" : "original");
    return err;
}

/* The guests that ran before an adoption. */
struct runners {
    char (*uuid)[VI_UUID_TEXT];
    size_t n;
};

static bool runs(const msgpack_object *guest)
{
    return !strcmp(cli_text(guest, "state"), "running");
}

static int list_runners(struct cli_client *c, struct runners *out)
{
    msgpack_object r;
    int err = cli_call(c, "guests.all", NULL, &r);
    if (err)
        return err;

    out->uuid = calloc(cli_length(cli_get(&r, "guests")) + 1, sizeof *out->uuid);
    if (!out->uuid)
        return cli_fail("out of memory");
    for (const msgpack_object *g = NULL; cli_each(cli_get(&r, "guests"), &g);)
        out->n += runs(g) && cli_get_text(g, "uuid", out->uuid[out->n], sizeof *out->uuid);
    return CLI_OK;
}

/* ran: NULL for the former environment, which is to have no guests at all. */
static bool is_awaited(const msgpack_object *guest, const struct runners *ran)
{
    if (!ran)
        return true;
    for (size_t i = 0; i < ran->n; i++)
        if (!strcmp(ran->uuid[i], cli_text(guest, "uuid")))
            return !runs(guest);
    return false;
}

static bool has_awaited(const msgpack_object *guests, const struct runners *ran)
{
    for (const msgpack_object *g = NULL; cli_each(guests, &g);)
        if (is_awaited(g, ran))
            return true;
    return false;
}

static int await_adoptees(struct cli_client *c, const char *env, const struct runners *ran)
{
    const double until = cli_seconds_now() + ADOPTION_MOST_S;
    msgpack_object r;
    int err;

    while (!(err = cli_call(c, "guests.all", CLI_PARAM("env", env), &r)) &&
           has_awaited(cli_get(&r, "guests"), ran) && cli_seconds_now() < until)
        usleep(LOOK_EVERY_US);
    if (err)
        return err;

    for (const msgpack_object *h = NULL; !ran && cli_each(cli_get(&r, "missing"), &h);)
        cli_falls_short("%s %s, and its guests are adopted when it is back", cli_text(h, "host"),
                        cli_text(h, "why"));
    for (const msgpack_object *g = NULL; cli_each(cli_get(&r, "guests"), &g);)
        if (is_awaited(g, ran))
            err = cli_fail("%s on %s %s: see `violin status` there", cli_text(g, "name"),
                           cli_text(g, "host"),
                           ran ? "doesn't run again" : "is still on the former Ethernet");
    return err;
}

static int order_adoption(struct cli_client *c, const struct args *a, const struct runners *ran)
{
    char former[32], successor[32];
    msgpack_object r;
    int err = cli_order(c, a, "env.recover.adopt",
                        CLI_PARAMS(P_TEXT("name", a->arg[0]), P_TEXT("as", a->name)), &r);
    if (err)
        return err;

    if (!a->json)
        printf("%s is the home of %s now, and %s has no part in it\n", cli_text(&r, "home"),
               cli_text(&r, "environment"), cli_text(&r, "former_home"));
    fflush(stdout);

    if (!cli_get_text(&r, "former_bridge", former, sizeof former) ||
        !cli_get_text(&r, "bridge", successor, sizeof successor))
        return CLI_OK;
    err = await_adoptees(c, former, NULL);
    return err ? err : await_adoptees(c, successor, ran);
}

static int adopt(struct cli_client *c, const struct args *a)
{
    struct runners ran = {0};

    if (a->force || a->check || a->guest || a->since || a->without)
        return cli_usage("`--adopt` takes no other options than `--name` and `--yes`");

    int err = cli_confirm(
        a, "this restarts the guests of %s in this domain, and they never go home again",
        a->arg[0]);
    if (!err)
        err = list_runners(c, &ran);
    if (!err)
        err = order_adoption(c, a, &ran);
    free(ran.uuid);
    return err;
}

static void print_points(const msgpack_object *guests)
{
    static const struct cli_field fields[] = {{"guest", "GUEST", CLI_TEXT},
                                              {"point", "POINT", CLI_TEXT},
                                              {"age_s", "AGE", CLI_SECONDS},
                                              {"consistency", "CONSISTENCY", CLI_TEXT},
                                              {NULL, NULL, CLI_TEXT}};

    cli_table(guests, fields, "");
    fflush(stdout);
}

static void warn_of_points(const msgpack_object *guests)
{
    for (const msgpack_object *g = NULL; cli_each(guests, &g);)
        if (cli_get(g, "point") && strcmp(cli_text(g, "point_state"), "whole") != 0)
            fprintf(stderr,
                    "warning: the point of %s has the state `%s`: `violin guest points %s` lists "
                    "others, which `--before` chooses\n",
                    cli_text(g, "guest"), cli_text(g, "point_state"), cli_text(g, "guest"));
}

static void warn_of_originals(const msgpack_object *plan)
{
    if (cli_get(plan, "running"))
        fprintf(stderr, "warning: %s\n", cli_text(plan, "running"));
    fprintf(stderr, "warning: an original that is cut off may still run\n");
}

static int conclude(const struct args *a, const msgpack_object *r)
{
    const msgpack_object *guests = cli_get(r, "guests");
    int status = CLI_OK;

    if (a->json)
        cli_json(r, true);
    for (const msgpack_object *g = NULL; cli_each(cli_get(r, "left_out"), &g);)
        fprintf(stderr, "%s is left out: %s\n", cli_text(g, "guest"), cli_text(g, "why"));
    for (const msgpack_object *g = NULL; cli_each(guests, &g);) {
        if (cli_get(g, "why")) {
            fprintf(stderr, "violin: %s: %s\n", cli_text(g, "guest"), cli_text(g, "why"));
            status = CLI_FAILED;
        } else if (!a->json && !a->check) {
            printf("%s is %s on %s\n", cli_text(g, "guest"), cli_text(g, "state"),
                   cli_text(r, "host"));
        }
    }

    for (const msgpack_object *e = NULL; !a->json && cli_each(cli_get(r, "unattached"), &e);)
        printf("%.*s is a LAN of its home. Connect this site's with `violin env attach %.*s "
               "BRIDGE`.\n",
               (int)e->via.str.size, e->via.str.ptr, (int)e->via.str.size, e->via.str.ptr);
    return status;
}

static int order(struct cli_client *c, const struct args *a, uint64_t before, bool check,
                 msgpack_object *r)
{
    const struct cli_param *p = CLI_PARAMS(
        P_TEXT("name", a->arg[0]), P_TEXT("guest", a->guest), P_TEXT("without", a->without),
        P_NUMBER_IF(before, "before", before), P_FLAG("force", a->force), P_FLAG("check", check));

    return check ? cli_call(c, "env.recover", p, r) : cli_begin(c, "env.recover", p, r);
}

/* The starts may take minutes, so the ages and the warning come before them. */
static int do_recover(struct cli_client *c, struct args *a)
{
    uint64_t ago = 0, now = (uint64_t)time(NULL);
    msgpack_object r;

    if (a->kind)
        return choose(c, a);
    if (a->recover)
        return adopt(c, a);
    if (a->name)
        return cli_usage("`--name` is for `--adopt`");
    if (!cli_since("--before", a->since, &ago))
        return CLI_USAGE;
    if (ago >= now)
        return cli_usage("no point is older than `%s`", a->since);

    uint64_t before = a->since ? now - ago : 0;
    int err = order(c, a, before, true, &r);
    if (err)
        return err;
    if (!a->json)
        print_points(cli_get(&r, "guests"));
    warn_of_points(cli_get(&r, "guests"));
    warn_of_originals(&r);

    err = a->check ? CLI_OK : order(c, a, before, false, &r);
    return err ? err : conclude(a, &r);
}

static const struct cli_option options[] = {
    CLI_FLAG("check", 0, check,
             "Change nothing, and fail if a guest would lack a point, space, memory, an image or a "
             "network."),
    CLI_VALUE("only", 0, "GUEST", guest, "Recover only the guest with this name or UUID."),
    CLI_VALUE("without", 0, "GUESTS", without, "Leave these guests out, like `test,build`."),
    CLI_VALUE("before", 0, "TIME", since,
              "Use each guest's newest point from before this time, such as `09:30` or `2h`."),
    CLI_FLAG("force", 'F', force,
             "Recover guests even if their originals run, or are on a host that can't tell."),
    CLI_CHOICE("choose", 0, "COPIES", kind,
               "In the environment's home, after a recovery: let the `recovered` or the `original` "
               "guests go on, and stop the others.",
               "recovered original"),
    CLI_FLAG("adopt", 0, recover,
             "After a recovery, if the home is gone for good: make this domain the guests' home. "
             "Those that run are restarted."),
    CLI_VALUE("name", 0, "NAME", name, "With `--adopt`, give the environment this name."),
    CLI_YES,
    {0}};

const struct cli_command cli_env_recover_commands[] = {
    {.name = "env recover",
     .waits = true,
     .args = "ENV",
     .what = "Start an environment from its replicas, because its site is lost.",
     .text = "Use it on the host that has the replicas. It restores each guest from its newest "
             "point, and starts those that ran, in their start order. What they have written since "
             "those points is missing.\n"
             "Their Ethernet stays apart from that of the originals until one copy of each guest "
             "has yielded. The disks of both stay. See violin-recovery(7).",
     .options = options,
     .fails = "an original is known to run, or a guest that you haven't left out can't be restored "
              "or started",
     .ask = do_recover},
    {.name = NULL}};
