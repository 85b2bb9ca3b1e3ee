/* `violin operation`: lists, awaits and cancels orders that take time. */
#include "peer/base/err.h"
#include "peer/client/commands/internal.h"

static const struct cli_field fields[] = {{"id", "ID", CLI_TEXT},
                                          {"kind", "KIND", CLI_TEXT},
                                          {"subject", "SUBJECT", CLI_TEXT},
                                          {"host", "HOST", CLI_TEXT},
                                          {"state", "STATE", CLI_TEXT},
                                          {"done_pct", "DONE", CLI_PERCENT},
                                          {"since", "SINCE", CLI_TIME},
                                          {"error.message|note", "WHY", CLI_TEXT},
                                          {NULL, NULL, CLI_TEXT}};

static int do_list(struct cli_client *c, struct args *a)
{
    if (a->all)
        return cli_everywhere(c, a, "operation.list", NULL, fields, "no operations");
    return cli_ask(c, a, "operation.list", NULL, fields, "no operations");
}

struct shown {
    bool json;
    double pct;
};

static void show(void *arg, const msgpack_object *progress, const msgpack_object *operation)
{
    struct shown *s = arg;
    double pct = cli_get_number(operation, "done_pct", 0);
    (void)progress;

    if (cli_is_over(operation) && s->json) {
        cli_json(operation, true);
    } else if (cli_is_over(operation)) {
        printf("%s %s: %s\n", cli_text(operation, "kind"), cli_text(operation, "subject"),
               cli_text(operation, "state"));
    } else if (!s->json && pct >= s->pct + 5) {
        fprintf(stderr, "%.0f %% of it is done\n", pct);
        s->pct = pct;
    }
}

static int await(struct cli_client *c, const struct args *a)
{
    msgpack_object last;

    snprintf(c->operation, sizeof c->operation, "%s", a->arg[0]);
    return cli_await(c, show, &(struct shown){.json = a->json}, &last);
}

static int do_wait(struct cli_client *c, struct args *a)
{
    return cli_ended(c, await(c, a));
}

static int do_cancel(struct cli_client *c, struct args *a)
{
    msgpack_object r;
    int err = cli_call(c, "operation.cancel", CLI_PARAM("id", a->arg[0]), &r);
    if (err)
        return err;

    if (!(err = await(c, a)))
        return cli_fail("it was too late: the operation is done");
    return c->code == VI_ECANCELED ? CLI_OK : cli_ended(c, err);
}

static const struct cli_option list_options[] = {
    CLI_FLAG("all", 'a', all, "List those of every host of the domain."), {0}};

const struct cli_command cli_operation_commands[] = {
    {.name = "operation",
     .args = "COMMAND",
     .what = "List, await and cancel any work that is under way.",
     .text = "A migration, a start, a drain and the like go on if their command is interrupted, or "
             "Violin restarts. "
             "Each has an ID, which works on every host of the domain."},
    {.name = "operation list",
     .args = "",
     .what = "Show the operations that run, or have ended within an hour.",
     .text = "These are the ones that were started on this host, and the migrations from it.",
     .options = list_options,
     .ask = do_list},
    {.name = "operation wait",
     .waits = true,
     .args = "ID",
     .what = "Wait until an operation has ended.",
     .fails = "it has failed, or was cancelled",
     .ask = do_wait},
    {.name = "operation cancel",
     .waits = true,
     .args = "ID",
     .what = "Cancel an operation, and wait until it has ended.",
     .text = "For an operation of another host, this one needs the capability `operate`.",
     .fails = "it is past the point of no return",
     .ask = do_cancel},
    {.name = NULL}};
