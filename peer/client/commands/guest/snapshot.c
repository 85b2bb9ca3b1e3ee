/* `snapshot`, `snapshots` and `rollback`, of `violin guest` and of `violin env`. */
#include <string.h>

#include "peer/base/clock.h"
#include "peer/client/commands/internal.h"
#include "xen/disks/snap.h"

#define NAMES       32 /* bytes for a method, or a date */
#define LONG_WAIT_S 5

static const char *family_of(const struct args *a)
{
    return cli_in_family(a->command, "env") ? "env" : "guest";
}

static const char *method_of(const struct args *a, const char *verb, char out[NAMES])
{
    snprintf(out, NAMES, "%s.%s", family_of(a), verb);
    return out;
}

#define DATE_OF(snapshot) LOCAL_TIME_OF(cli_get_number(snapshot, "at", 0), "%F %T")

static bool has_snapshots(const msgpack_object *list)
{
    return cli_length(cli_get(list, "snapshots")) || cli_get(list, "guest_snapshots");
}

static void warn_of_failover(const msgpack_object *list, const char *subject)
{
    if (has_snapshots(list) && cli_is_true(list, "protected") && !cli_is_true(list, "on_standby"))
        fprintf(stderr,
                "warning: a failover loses snapshots of %s, because a standby copy lacks them. It "
                "gets them if it is in a `disk-pool` with space when its mirror begins\n",
                subject);
}

bool cli_env_has_snapshots(struct cli_client *c, const char *env)
{
    return has_snapshots(cli_peek(c, "env.snapshots", CLI_PARAM("env", env)));
}

void cli_warn_of_snapshots(struct cli_client *c, const char *env)
{
    warn_of_failover(cli_peek(c, "env.snapshots", CLI_PARAM("env", env)), env);
}

static int order(struct cli_client *c, const struct args *a, const char *verb, const char *name,
                 msgpack_object *r)
{
    char method[NAMES];
    int err = cli_begin(c, method_of(a, verb, method),
                        CLI_PARAMS(P_TEXT(family_of(a), a->arg[0]), P_TEXT("snapshot", name),
                                   P_FLAG("force", a->force)),
                        r);

    if (!err && a->json)
        cli_json(r, true);
    return err;
}

static void warn_of_long_wait(struct cli_client *c, const struct args *a)
{
    char method[NAMES];
    const msgpack_object *r =
        cli_peek(c, method_of(a, "snapshots", method), CLI_PARAM(family_of(a), a->arg[0]));
    double wait = cli_get_number(r, "wait_s", 0);

    if (wait >= LONG_WAIT_S)
        fprintf(stderr,
                "warning: LVM snapshots one disk after another, so running guests may wait about "
                "%.0f s for "
                "their disks. The snapshot is given up after %d s\n",
                wait, SNAP_WAIT_MOST_S);
}

static int do_snapshot(struct cli_client *c, struct args *a)
{
    char method[NAMES];
    msgpack_object r;

    if (a->remove && a->arg[1])
        return cli_usage("give either a new snapshot's name or `--remove NAME`");
    if (a->remove && cli_confirm(a, "this deletes the snapshot %s of %s", a->remove, a->arg[0]))
        return CLI_FAILED;
    if (!a->remove && !a->json)
        warn_of_long_wait(c, a);

    int err = a->remove ? order(c, a, "snapshot.remove", a->remove, &r)
                        : order(c, a, "snapshot", a->arg[1], &r);
    for (const msgpack_object *why = NULL; !err && cli_each(cli_get(&r, "not_frozen"), &why);)
        cli_keep_shortfall(cli_text_of(why));
    if (err || a->json)
        return err;

    if (a->remove)
        printf("the snapshot %s of %s is removed\n", cli_text(&r, "name"), a->arg[0]);
    else
        printf("%s has the snapshot %s, of %s disk(s)\n", a->arg[0], cli_text(&r, "name"),
               cli_shown(&r, "disks", CLI_COUNT));
    if (cli_get(&r, "frozen"))
        printf("%s of %s guest(s) had frozen their file systems\n",
               cli_shown(&r, "frozen", CLI_COUNT), cli_shown(&r, "guests", CLI_COUNT));
    for (const msgpack_object *why = NULL; cli_each(cli_get(&r, "not_frozen"), &why);)
        printf("%s\n", cli_text_of(why));
    if (!a->remove && cli_is_true(&r, "protected"))
        warn_of_failover(
            cli_peek(c, method_of(a, "snapshots", method), CLI_PARAM(family_of(a), a->arg[0])),
            a->arg[0]);
    return CLI_OK;
}

static int do_list(struct cli_client *c, struct args *a)
{
    static const struct cli_field fields[] = {
        {"name", "SNAPSHOT", CLI_TEXT},   {"age_s", "AGE", CLI_SECONDS},
        {"scope", "SCOPE", CLI_TEXT},     {"guests", "GUESTS", CLI_COUNT},
        {"disks", "DISKS", CLI_COUNT},    {"size", "RESERVED", CLI_BYTES},
        {"partial", "PARTIAL", CLI_TEXT}, {NULL, NULL, CLI_TEXT}};
    char method[NAMES];
    msgpack_object r;
    int err =
        cli_order(c, a, method_of(a, "snapshots", method), CLI_PARAM(family_of(a), a->arg[0]), &r);

    if (!err && cli_get(&r, "missing"))
        cli_keep_shortfall(cli_text(&r, "missing"));
    if (err || a->json)
        return err;
    cli_table(cli_get(&r, "snapshots"), fields, "no snapshots");
    if (cli_get(&r, "guest_snapshots"))
        printf("single guests have %s more: see `violin guest snapshots GUEST`\n",
               cli_shown(&r, "guest_snapshots", CLI_COUNT));
    if (cli_get(&r, "missing"))
        cli_warn(cli_text(&r, "missing"));
    warn_of_failover(&r, a->arg[0]);
    return CLI_OK;
}

static int confirm_rollback(struct cli_client *c, const struct args *a)
{
    char method[NAMES];
    msgpack_object r;
    int err = cli_call(c, method_of(a, "rollback", method),
                       CLI_PARAMS(P_TEXT(family_of(a), a->arg[0]), P_TEXT("snapshot", a->arg[1]),
                                  P_FLAG("force", a->force), P_NUMBER("check", 1)),
                       &r);

    if (err)
        return err;
    return cli_confirm(a, "this discards all that %s has written since %s", a->arg[0], DATE_OF(&r));
}

static int do_rollback(struct cli_client *c, struct args *a)
{
    msgpack_object r;
    int err = a->yes ? CLI_OK : confirm_rollback(c, a);

    if (!err)
        err = order(c, a, "rollback", a->arg[1], &r);
    if (!err && !a->json && !strncmp(a->arg[0], "disk:", strlen("disk:")))
        printf("%s is rolled back to %s\n", a->arg[0], cli_text(&r, "name"));
    else if (!err && !a->json)
        printf("%s disk(s) are rolled back to %s: use `violin %s start %s`\n",
               cli_shown(&r, "disks", CLI_COUNT), cli_text(&r, "name"), family_of(a), a->arg[0]);
    return err;
}

static const struct cli_option snapshot_options[] = {
    CLI_VALUE("remove", 'r', "NAME", remove, "Remove this snapshot instead."), CLI_YES, {0}};

static const struct cli_option rollback_options[] = {
    CLI_FLAG("yes", 'y', yes, "Confirm that all later writes are lost."),
    CLI_FLAG("force", 'F', force,
             "Accept a partial snapshot. Disks that lack it, or are detached, stay as they are."),
    {0}};

const struct cli_command cli_guest_snapshot_commands[] = {
    {.name = "guest snapshot",
     .waits = true,
     .finds = "guest",
     .args = "GUEST [NAME]",
     .what = "Take a snapshot of a guest's disks, or remove one.",
     .text = "It has all writable disks at one instant, and no memory. They are as after a power "
             "cut, unless the guest runs `violin-freeze`. They "
             "must be in `disk-pool`, where it reserves their size again. NAME defaults to the "
             "date and time.",
     .options = snapshot_options,
     .ask = do_snapshot},
    {.name = "guest snapshots",
     .finds = "guest",
     .args = "GUEST",
     .what = "List a guest's snapshots.",
     .ask = do_list},
    {.name = "guest rollback",
     .deletes = true,
     .waits = true,
     .finds = "guest",
     .args = "GUEST NAME",
     .what = "Roll a guest's disks back to a snapshot.",
     .text = "The guest must be off. All snapshots stay, also later ones. A disk that has grown "
             "keeps its size. For a disk without a guest, give `disk:NAME` as GUEST.",
     .options = rollback_options,
     .ask = do_rollback},
    {.name = NULL}};

const struct cli_command cli_env_snapshot_commands[] = {
    {.name = "env snapshot",
     .waits = true,
     .args = "ENV [NAME]",
     .what = "Take a snapshot of all guests at once, or remove one.",
     .text =
         "As `violin guest snapshot`, at one instant on all hosts. The guests' disk requests "
         "wait meanwhile, for 25 seconds at most. If a host fails, they go on within 8 seconds.",
     .options = snapshot_options,
     .ask = do_snapshot},
    {.name = "env snapshots",
     .args = "ENV",
     .what = "List an environment's snapshots.",
     .ask = do_list},
    {.name = "env rollback",
     .deletes = true,
     .waits = true,
     .args = "ENV NAME",
     .what = "Roll all guests' disks back to a snapshot.",
     .text = "All guests must be off. If a host fails meanwhile, repeat the command before you "
             "start them.",
     .options = rollback_options,
     .ask = do_rollback},
    {.name = NULL}};
