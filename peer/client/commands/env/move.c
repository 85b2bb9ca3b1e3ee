/* `violin env allow`, `deny`, `move`, `moves` and `cancel`: environments in other domains. */
#include <string.h>

#include "peer/base/move_words.h"
#include "peer/base/text.h"
#include "peer/client/commands/internal.h"

#define LINE 320

const struct cli_field cli_move_fields[] = {{"id", "ID", CLI_SHORT_ID},
                                            {"environment", "ENVIRONMENT", CLI_TEXT},
                                            {"role", "THIS HOST", CLI_TEXT},
                                            {"step", "STEP", CLI_TEXT},
                                            {"domain", "DOMAIN", CLI_TEXT},
                                            {"moved", "MOVED", CLI_COUNT},
                                            {"left", "LEFT", CLI_COUNT},
                                            {"of", "OF", CLI_COUNT},
                                            {"since_s", "SINCE", CLI_SECONDS},
                                            {"why", "WHY", CLI_TEXT},
                                            {NULL, NULL, CLI_TEXT}};

static const struct cli_field guest_fields[] = {
    {"name", "GUEST", CLI_TEXT}, {"uuid", "UUID", CLI_TEXT},        {"from", "FROM", CLI_TEXT},
    {"to", "TO", CLI_TEXT},      {"memory_mib", "MEMORY", CLI_MIB}, {"state", "STATE", CLI_TEXT},
    {NULL, NULL, CLI_TEXT}};

static void print_progress(void *last, const msgpack_object *r, const msgpack_object *operation)
{
    char why[200], line[LINE];
    if (!cli_text_is(operation, "step", "env.move.show"))
        return;

    unsigned of = (unsigned)cli_get_number(r, "of", 0);
    snprintf(line, sizeof line, "%s", move_phase_words(cli_text(r, "phase")));
    if (of) /* otherwise the hosts are still being asked for them */
        vi_text_add(line, sizeof line, ", %.0f of %u guests moved", cli_get_number(r, "moved", 0),
                    of);
    if (cli_get_text(r, "why", why, sizeof why) && why[0]) /* may be the other domain's phase */
        vi_text_add(line, sizeof line, ": %s", move_phase_words(why));
    if (strcmp(line, last)) {
        if (!cli_is_true(r, "over")) /* the result goes to standard output */
            fprintf(stderr, "%s\n", line);
        snprintf(last, LINE, "%s", line);
    }
}

static void print_recall(void *last, const msgpack_object *r, const msgpack_object *operation)
{
    print_progress(last, r, operation);
    if (!cli_text_is(operation, "step", "handover.show") || cli_text_is(r, "guest", last))
        return;
    if (cli_get_text(r, "guest", last, LINE))
        fprintf(stderr, "%s is off, and migrates to this host\n", (const char *)last);
}

static int await_recall(struct cli_client *c, struct args *a)
{
    char last[LINE] = "";
    msgpack_object r;
    int err = cli_await(c, a->json ? NULL : print_recall, last, &r);
    if (!err && !a->json)
        printf("all guests of %s are in %s\n", a->arg[0], a->arg[1]);
    return cli_conclude(c, a, err, &r);
}

static int do_move(struct cli_client *c, struct args *a)
{
    char last[LINE] = "";
    msgpack_object r;
    if (!a->json && cli_env_has_snapshots(c, a->arg[0]))
        fprintf(
            stderr,
            "warning: guests with snapshots stay in their domain: see `violin env snapshots %s`\n",
            a->arg[0]);

    int err = cli_begin(c, "env.move",
                        CLI_PARAMS(P_TEXT("name", a->arg[0]), P_TEXT("domain", a->arg[1])), &r);
    if (err)
        return err;
    if (cli_get(&r, "abroad"))
        return await_recall(c, a);

    err = cli_await(c, a->json ? NULL : print_progress, last, &r);
    if (!cli_is_true(&r, "over"))
        fprintf(stderr,
                "how it ended isn't known here; `violin env show %s` shows where its guests are\n",
                a->arg[0]);
    else if (!a->json)
        printf("%s\n", last);
    return cli_conclude(c, a, err, &r);
}

static void print_moves(const msgpack_object *r)
{
    cli_table(r, cli_move_fields, "this host takes part in no move of an environment");
    for (const msgpack_object *item = NULL; cli_each(r, &item);)
        cli_table_below(item, "guests", guest_fields);
}

static int do_cancel(struct cli_client *c, struct args *a)
{
    int err = cli_order(c, a, "env.move.cancel", CLI_PARAM("id", a->arg[0]), NULL);
    if (!err && !a->json)
        printf("the move is cancelled, and the room that was reserved for it is free again\n");
    return err;
}

/* ---- where an environment may be ---- */

/* False only if the peer says that this domain isn't federated with that one. */
static bool maybe_federated(struct cli_client *c, const char *domain)
{
    const msgpack_object *list;
    msgpack_object r;
    if (cli_call(c, "domains", NULL, &r) || !(list = cli_get(&r, "domains")))
        return true;
    for (const msgpack_object *item = NULL; cli_each(list, &item);)
        if (cli_text_is(item, "domain", domain))
            return true;
    return false;
}

static int set_allowed(struct cli_client *c, const struct args *a, bool allow)
{
    const struct cli_param *p = CLI_PARAMS(P_TEXT("name", a->arg[0]), P_TEXT("domain", a->arg[1]),
                                           P_NUMBER("allow", allow), P_FLAG("lost", a->force));
    msgpack_object r;
    int err = cli_order(c, a, "env.allow", p, &r);

    if (!err)
        cli_print_doubts(&r);
    return err;
}

/* A recovery needs replicas. So the wider option counts for allowing, and for denying. */
static int set_receiver(struct cli_client *c, const struct args *a, bool allow)
{
    bool recover = allow ? a->recover : !a->replicas;

    if (a->force)
        return cli_usage("`--lost` denies the whole domain: leave out the other options");

    int err = cli_order(c, a, "env.receiver",
                        CLI_PARAMS(P_TEXT("name", a->arg[0]), P_TEXT("receiver", a->arg[1]),
                                   P_NUMBER("allow", allow), P_FLAG("recover", recover)),
                        NULL);
    if (err || a->json)
        return err;

    if (recover)
        printf("%s may %srecover %s from its replicas\n", a->arg[1], allow ? "" : "no longer ",
               a->arg[0]);
    else if (allow)
        printf("%s may read the disks of %s: use `violin env replicate %s` there\n", a->arg[1],
               a->arg[0], a->arg[0]);
    else
        printf("%s may no longer read the disks of %s; the points that it has stay\n", a->arg[1],
               a->arg[0]);
    return CLI_OK;
}

static int do_allow(struct cli_client *c, struct args *a)
{
    if (a->replicas || a->recover)
        return set_receiver(c, a, true);

    int err = set_allowed(c, a, true);
    if (err || a->json)
        return err;
    if (maybe_federated(c, a->arg[1]))
        printf(
            "guests of %s may also run in %s; hosts there make its bridge when they hear of it\n",
            a->arg[0], a->arg[1]);
    else
        printf("guests of %s may also run in %s, as soon as this domain is federated with it: "
               "`violin federate --help`\n",
               a->arg[0], a->arg[1]);
    return CLI_OK;
}

static int do_deny(struct cli_client *c, struct args *a)
{
    if (a->replicas || a->recover)
        return set_receiver(c, a, false);

    int err = CLI_OK;
    if (a->force)
        err = cli_confirm(a, "the guests of %s may run twice, unless those in %s are lost for good",
                          a->arg[0], a->arg[1]);
    if (!err)
        err = set_allowed(c, a, false);
    if (!err && !a->json)
        printf("guests of %s may no longer run in %s; those that do lose its Ethernet\n", a->arg[0],
               a->arg[1]);
    return err;
}

static const struct cli_option allow_options[] = {
    CLI_FLAG("replicas", 0, replicas,
             "Let it also read the guests' disks, for `violin env replicate` there."),
    CLI_FLAG("recover", 0, recover,
             "Let it also keep replicas, and recover the environment from them. For this, DOMAIN "
             "may be a host of this domain."),
    {0}};

static const struct cli_option deny_options[] = {
    CLI_FLAG("replicas", 0, replicas, "Take back only what `--replicas` and `--recover` allow."),
    CLI_FLAG("recover", 0, recover, "Take back only the right to recover."),
    CLI_FLAG("lost", 0, force, "Its guests there are lost for good, and may be made again."),
    CLI_FLAG("yes", 'y', yes, "With `--lost`, confirm that they are lost. Scripts need this."),
    {0}};

const struct cli_command cli_env_move_commands[] = {
    {.name = "env allow",
     .args = "ENV DOMAIN",
     .what = "Allow an environment's guests in another domain, too.",
     .text = "Both domains must be federated; see `violin federate`.",
     .options = allow_options,
     .ask = do_allow},
    {.name = "env deny",
     .args = "ENV DOMAIN",
     .what = "Deny an environment's guests another domain again.",
     .text = "Guests that run there lose the environment's Ethernet.",
     .options = deny_options,
     .ask = do_deny},
    {.name = "env move",
     .waits = true,
     .args = "ENV DOMAIN",
     .what = "Move all guests of an environment to another domain, or recall them.",
     .text = "The environment must be allowed there. All of its guests in this domain migrate, "
             "except those that have snapshots, or are `pinned` in their host's configuration. The "
             "other domain "
             "reserves capacity for all of them before the first one leaves.\n"
             "In the environment's home, the name of that domain recalls its guests from all "
             "others. Those that are off come to this host.\n"
             "The command shows progress until the move is over. Guests that can't migrate stay "
             "where they are; the same command tries again.",
     .fails = "the other domain refused, or not all guests are there",
     .ask = do_move},
    {.name = "env moves",
     .args = "",
     .what = "Show the moves of environments in which this host takes part.",
     .text = "These are details, also of moves that the policy has begun. `violin operation list` "
             "shows all kinds of work.",
     .call = {"env.moves", NULL, print_moves}},
    {.name = "env cancel",
     .args = "ID",
     .what = "Cancel a move as long as no guest has been told to leave.",
     .text = "Use this for a move that the policy has begun, and `violin operation cancel` for "
             "your own. ID is as `violin env moves` shows it.",
     .ask = do_cancel},
    {.name = NULL}};
