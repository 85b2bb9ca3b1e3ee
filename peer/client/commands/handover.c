/* `violin handover`: the migrations under way, and those that only a person can decide. */
#include <string.h>

#include "peer/client/commands/internal.h"

static const struct cli_field handover_fields[] = {{"id", "ID", CLI_SHORT_ID},
                                                   {"guest", "GUEST", CLI_TEXT},
                                                   {"role", "ROLE", CLI_TEXT},
                                                   {"from", "FROM", CLI_TEXT},
                                                   {"to", "TO", CLI_TEXT},
                                                   {"state", "STATE", CLI_STATE},
                                                   {"since_s", "SINCE", CLI_SECONDS},
                                                   {"bytes", "SENT", CLI_BYTES},
                                                   {"disk_bytes", "DISKS", CLI_BYTES},
                                                   {"undecided", "UNDECIDED", CLI_YESNO},
                                                   {"why", "WHY", CLI_TEXT},
                                                   {NULL, NULL, CLI_TEXT}};

static int do_list(struct cli_client *c, struct args *a)
{
    return cli_ask(c, a, "handover.list", NULL, handover_fields, "no migrations");
}

static int do_cancel(struct cli_client *c, struct args *a)
{
    msgpack_object r;
    int err = cli_begin(c, "handover.cancel", CLI_PARAM("guest", a->arg[0]), &r);
    if (err)
        return err;

    err = cli_await(c, NULL, NULL, &r);
    if (!err && !a->json)
        printf("%s stays on %s\n", cli_text(&r, "guest"), cli_text(&r, "from"));
    return cli_conclude(c, a, err, &r);
}

static int do_resolve(struct cli_client *c, struct args *a)
{
    if (strcmp(a->arg[1], "keep-here") && strcmp(a->arg[1], "give-up"))
        return cli_usage("`%s` does not say what to do with the copy on this host: use `keep-here` "
                         "or `give-up`",
                         a->arg[1]);

    const char *risk = !strcmp(a->arg[1], "give-up")
                           ? "destroys this host's copy of its guest"
                           : "runs its guest twice, unless the other host's copy is gone";
    int err = cli_confirm(a, "this ends the migration %s, and %s", a->arg[0], risk);
    if (err)
        return err;

    return cli_order(c, a, "handover.resolve",
                     CLI_PARAMS(P_TEXT("id", a->arg[0]), P_TEXT("action", a->arg[1])), NULL);
}

static const struct cli_option resolve_options[] = {
    CLI_FLAG("yes", 'y', yes, "Confirm that you have made sure. Scripts need this."), {0}};

const struct cli_command cli_handover_commands[] = {
    {.name = "handover",
     .args = "COMMAND",
     .what = "Inspect migrations, and decide undecided ones.",
     .text = "A migration hands a guest from one host over to the "
             "other so that two copies of it never run. If a link or a host fails at the wrong "
             "moment, a copy may stay suspended until a person decides.\n"
             "To list or cancel migrations like any other work, use `violin operation`."},
    {.name = "handover list",
     .args = "",
     .what = "Show migrations that are under way or undecided.",
     .ask = do_list},
    {.name = "handover cancel",
     .waits = true,
     .finds = "guest",
     .args = "GUEST",
     .what = "Cancel a guest's migration, as `operation cancel` does.",
     .text = "The guest runs on where it is. If the policy or a drain has begun the migration, it "
             "tries again later: see `violin pause` and `violin undrain`.",
     .fails = "the guest isn't migrating, or the other host has it already",
     .ask = do_cancel},
    {.name = "handover resolve",
     .deletes = true,
     .args = "ID keep-here|give-up",
     .what = "Decide a migration that only a person can decide.",
     .text = "keep-here\tRun the copy on this host.\n"
             "give-up\tDestroy the copy on this host.\n"
             "Make sure first that the other host's copy is gone if you keep this one, and that it "
             "runs if you give this one up. ID is as `violin handover list` shows it, or its "
             "beginning.",
     .options = resolve_options,
     .ask = do_resolve},
    {.name = NULL}};
