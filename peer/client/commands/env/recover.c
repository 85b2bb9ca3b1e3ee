/* See recover.h. */
#include "peer/client/commands/env/recover.h"

#include <string.h>
#include <time.h>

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
    if (a->force || a->check || a->guest || a->since)
        return cli_usage("`--choose` decides for a whole recovery, and takes no other option");

    int err = cli_order(c, a, "env.recover.choose",
                        CLI_PARAMS(P_TEXT("name", a->arg[0]), P_TEXT("choice", a->kind)), NULL);
    if (!err && !a->json)
        printf("the %s guests of %s go on; the %s ones are being stopped, and their disks stay\n",
               a->kind, a->arg[0], keeps_originals ? "recovered" : "original");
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
    for (const msgpack_object *g = NULL; cli_each(guests, &g);) {
        if (cli_get(g, "why")) {
            fprintf(stderr, "violin: %s: %s\n", cli_text(g, "guest"), cli_text(g, "why"));
            status = CLI_FAILED;
        } else if (!a->json && !a->check) {
            printf("%s is %s on %s\n", cli_text(g, "guest"), cli_text(g, "state"),
                   cli_text(r, "host"));
        }
    }
    return status;
}

static int order(struct cli_client *c, const struct args *a, uint64_t before, bool check,
                 msgpack_object *r)
{
    const struct cli_param *p = CLI_PARAMS(P_TEXT("name", a->arg[0]), P_TEXT("guest", a->guest),
                                           P_NUMBER_IF(before, "before", before),
                                           P_FLAG("force", a->force), P_FLAG("check", check));

    return check ? cli_call(c, "env.recover", p, r) : cli_begin(c, "env.recover", p, r);
}

/* The starts may take minutes, so the ages and the warning come before them. */
static int do_recover(struct cli_client *c, struct args *a)
{
    uint64_t ago = 0, now = (uint64_t)time(NULL);
    msgpack_object r;

    if (a->kind)
        return choose(c, a);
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
    CLI_FLAG("check", 0, check, "Only show the points that would be used."),
    CLI_VALUE("only", 0, "GUEST", guest, "Recover only the guest with this name or UUID."),
    CLI_VALUE("before", 0, "TIME", since,
              "Use each guest's newest point from before this time, such as `09:30` or `2h`."),
    CLI_FLAG("force", 'F', force, "Recover guests even if their originals are known to run."),
    CLI_CHOICE("choose", 0, "COPIES", kind,
               "In the environment's home, after a recovery: let the `recovered` or the `original` "
               "guests go on, and stop the others.",
               "recovered original"),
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
     .fails = "an original is known to run, or a guest can't be restored or started",
     .ask = do_recover},
    {.name = NULL}};
