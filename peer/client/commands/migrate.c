/* `violin migrate`: moves one guest live, and shows how far it is. */
#include <string.h>

#include "peer/base/text.h"
#include "peer/client/commands/env/file.h"
#include "peer/client/commands/internal.h"
#include "xen/hypervisor.h"

static void print_lost_of(const msgpack_object *disk)
{
    const char *name = cli_text(disk, "disk");
    for (const msgpack_object *range = NULL; cli_each(cli_get(disk, "ranges"), &range);) {
        double offset = cli_get_number(range, "offset", 0),
               bytes = cli_get_number(range, "bytes", 0);
        printf("disk %s: bytes %.0f-%.0f could not be read, and are zeros now\n", name, offset,
               offset + bytes - 1);
    }
    if (cli_is_true(disk, "writes_lost"))
        printf("disk %s: its storage has lost writes, and nobody knows which; check its file "
               "systems\n",
               name);
}

/* Only a handover that salvages has `lost`. */
static void print_lost(const msgpack_object *h)
{
    const msgpack_object *lost = cli_get(h, "lost");
    if (lost && !cli_length(lost))
        printf("all of its disks could be read: nothing is lost\n");
    for (const msgpack_object *disk = NULL; cli_each(lost, &disk);)
        print_lost_of(disk);
}

static void say_if_displaced(struct cli_client *c, const char *disk)
{
    const msgpack_object *r = cli_peek(c, "disk.show", CLI_PARAM("disk", disk));
    for (const msgpack_object *copy = NULL; cli_each(cli_get(r, "copies"), &copy);)
        if (cli_is_true(copy, "displaced") && cli_get(copy, "host") && cli_get(r, "name"))
            fprintf(stderr,
                    "disk %s is now in the `disk-pool` or `disk-folder` of %s: its `disk-adopt` "
                    "allows no "
                    "place like the disk's own, or the guest went to a standby copy there\n",
                    cli_text(r, "name"), cli_text(copy, "host"));
}

/* Names the disks of a handover that have not arrived as the volumes or files that they were. */
static void say_displaced(struct cli_client *c, const char *handover)
{
    char ids[HV_DISKS_MAX][VI_ID_TEXT];
    const msgpack_object *disks = cli_get(cli_peek(c, "disk.list", NULL), "disks");
    unsigned n = 0;

    for (const msgpack_object *disk = NULL; cli_each(disks, &disk) && n < HV_DISKS_MAX;)
        if (cli_text_is(disk, "handover", handover) &&
            cli_get_text(disk, "id", ids[n], sizeof ids[n]))
            n++;
    for (unsigned i = 0; i < n; i++)
        say_if_displaced(c, ids[i]);
}

static void say_moved(const msgpack_object *h, const char *guest)
{
    cli_migration_sum_up(h);
    if (cli_get(h, "to"))
        fprintf(stderr, "%s is on %s now\n", guest, cli_text(h, "to"));
    print_lost(h);
}

void cli_show_handover(void *arg, const msgpack_object *h, const msgpack_object *operation)
{
    struct cli_migration *shown = arg;
    bool moved = cli_text_is(h, "state", "done");
    if (!cli_text_is(operation, "step", "handover.show") || shown->ended || cli_is_true(h, "again"))
        return;

    cli_migration_show(shown, h);
    shown->ended = moved || cli_is_over(operation);
    if (shown->ended && shown->tty)
        fprintf(stderr, "\n");
    if (moved)
        say_moved(h, cli_text(operation, "subject"));
}

static int look_up_snapshots(struct cli_client *c, const struct args *a, void *unused,
                             char loss[CLI_LOSS_MAX])
{
    char names[CLI_LOSS_MAX] = "";
    msgpack_object r;
    (void)unused;
    int err = cli_call(c, "guest.snapshots", CLI_PARAM("guest", a->arg[0]), &r);
    if (err)
        return err;

    for (const msgpack_object *snapshot = NULL; cli_each(cli_get(&r, "snapshots"), &snapshot);)
        vi_text_item(names, sizeof names, ", ", "%s", cli_text(snapshot, "name"));

    const msgpack_object *guest = cli_peek(c, "guest.details", CLI_PARAM("guest", a->arg[0]));
    for (const msgpack_object *disk = NULL; cli_each(cli_get(guest, "disks"), &disk);)
        if (cli_get(disk, "qcow2_snapshots"))
            vi_text_item(names, sizeof names, ", ", "those in the qcow2 file of %s",
                         cli_text(disk, "vdev"));
    if (names[0])
        vi_text_add(loss, CLI_LOSS_MAX, "this deletes the snapshots of %s (%s)", a->arg[0], names);
    return CLI_OK;
}

/* Nothing tells a backup script that the partition which it reads has become a stale copy. */
static int confirm_partitions(struct cli_client *c, const struct args *a)
{
    const msgpack_object *guest = cli_peek(c, "guest.details", CLI_PARAM("guest", a->arg[0]));
    char paths[CLI_LOSS_MAX] = "";

    for (const msgpack_object *disk = NULL; cli_each(cli_get(guest, "disks"), &disk);)
        if (cli_get(disk, "partition"))
            vi_text_item(paths, sizeof paths, ", ", "%s", cli_text(disk, "partition"));
    return paths[0] ? cli_confirm(a,
                                  "%s can't be renamed, so scripts on this guest's present host "
                                  "will read old data there",
                                  paths)
                    : CLI_OK;
}

int cli_migrate(struct cli_client *c, struct args *a)
{
    msgpack_object r;
    char pause[256], why[200];
    struct envfile f;
    int err;
    if (a->max_pause && envfile_set(&f, "max-pause", a->max_pause, why, sizeof why))
        return cli_usage("%s", why);
    if (a->drop_snapshots && !a->yes && (err = cli_confirm_stakes(c, a, look_up_snapshots, NULL)))
        return err;
    if (a->arg[1] && !a->yes && (err = confirm_partitions(c, a)))
        return err;

    const struct cli_param *p = CLI_PARAMS(
        P_TEXT("guest", a->arg[0]), P_FLAG("force", a->force), P_FLAG("salvage", a->salvage),
        P_FLAG("drop_snapshots", a->drop_snapshots),
        P_NUMBER_IF(a->max_pause, "max_pause_ms", f.max_pause_ms), P_TEXT("host", a->arg[1]));
    err = cli_begin(c, "migrate", p, &r);
    if (err)
        return err;

    if (!a->json && cli_pause_text(&r, pause, sizeof pause))
        fprintf(stderr, "%s %s\n", a->arg[0], pause);

    struct cli_migration shown = cli_migration_new();
    err = cli_await(c, a->json ? NULL : cli_show_handover, &shown, &r);
    if (err || a->json)
        return cli_conclude(c, a, err, &r);
    say_displaced(c, cli_text(&r, "id"));
    return CLI_OK;
}

const struct cli_option cli_migrate_options[] = {
    CLI_FLAG("force", 'F', force,
             "Migrate it to HOST although a rule of its environment forbids that, no CPU time is "
             "left there, or a disk loses a property such as encryption or redundancy."),
    CLI_FLAG("salvage", 0, salvage,
             "Migrate it although its disks have sectors that can't be read. These become zeros, "
             "and are named."),
    CLI_FLAG("drop-snapshots", 0, drop_snapshots,
             "Migrate it without its snapshots, which it loses."),
    CLI_YES,
    CLI_VALUE("max-pause", 0, "TIME", max_pause,
              "The longest downtime, like 0.5 or 300ms, instead of `max-pause` of its environment "
              "or host. 0 accepts any pause."),
    {0}};

const struct cli_command cli_migrate_commands[] = {
    {.name = "migrate",
     .waits = true,
     .finds = "guest",
     .args = "GUEST [HOST]",
     .what = "Migrate a guest live to another host.",
     .text = "Without HOST, violin takes the least loaded host that fits. The command shows "
             "progress until the migration is over. If the guest can't migrate live, it first says "
             "how long the downtime will be; `violin guests` says that, too.\n"
             "The migration goes on after Ctrl-C. `violin operation cancel ID` cancels it.\n"
             "A guest that is off migrates with its disks, and stays off. Without HOST it goes to "
             "the host with the most free memory.\n"
             "The progress line has what was copied, the part that compression and deduplication "
             "saved, the speed on the link, the time left and the expected downtime. A guest "
             "that changes its memory too fast for its limit of downtime is throttled, and "
             "stays if that doesn't help.\n"
             "A guest that this host gave away comes back by this command on its present host, or "
             "by `violin env move`. Do not bring it back with `xl migrate`, or with `xl create` "
             "and the same uuid: violin takes such a copy for a stale one, pauses it whenever it "
             "runs, and `violin status` warns of it.\n"
             "If that happened, stop violin on this host, `xl unpause` the guest and `xl migrate` "
             "it back to where it was. Then start violin, and use `violin migrate` there.",
     .options = cli_migrate_options,
     .fails = "the guest was not moved, and is where it was, or the migration is undecided",
     .ask = cli_migrate},
    {.name = NULL}};
