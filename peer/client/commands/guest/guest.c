/* `violin guest`: one guest, on whichever host it is. */
#include <stdio.h>
#include <string.h>

#include "peer/client/commands/guest/release.h"
#include "peer/client/commands/internal.h"
#include "peer/client/commands/guest/config.h"

static int do_file(struct cli_client *c, struct args *a)
{
    const msgpack_object *text;
    msgpack_object r;

    if (a->standalone || a->bridge || cli_is_without_peer(c))
        return cli_standalone_file(c, a);

    int err = cli_order(c, a, "guest.file",
                        CLI_PARAMS(P_TEXT("guest", a->arg[0]), P_NUMBER("here", a->here)), &r);
    if (err || a->json)
        return err;

    if ((text = cli_get(&r, "text")) && text->type == MSGPACK_OBJECT_STR)
        fwrite(text->via.str.ptr, 1, text->via.str.size, stdout);
    fflush(stdout);
    if (!cli_is_true(&r, "fits_here"))
        fprintf(stderr,
                "This is the file as it was on the guest's first host. Don't give it to `xl "
                "create` here:\n`--here` has the present disks, bridges and MAC addresses.\n");
    else if (cli_is_true(&r, "travelled"))
        fprintf(stderr, "This file has come from another host, and can name programs that root "
                        "runs: read it before\n`xl create` does.\n");
    return CLI_OK;
}

struct starting {
    struct cli_migration migration;
    char why[CLI_TEXT_MAX]; /* the last reason, which isn't repeated */
    double began;
};

static void show_starting(void *arg, const msgpack_object *r, const msgpack_object *operation)
{
    struct starting *s = arg;
    bool is_routine =
        cli_text_is(r, "status.reason", "asking-hosts") && cli_seconds_now() < s->began + 1;

    cli_show_handover(&s->migration, r, operation);
    if (is_routine || cli_is_over(operation) || !cli_get(r, "why_off") ||
        cli_text_is(r, "why_off", s->why))
        return;
    cli_get_text(r, "why_off", s->why, sizeof s->why);
    fprintf(stderr, "%s waits: %s\n", cli_text(operation, "subject"), s->why);
}

/* vouches: for hosts that don't answer. Another command's `--yes` doesn't mean that. */
static int begin_start(struct cli_client *c, const struct args *a, const char *name,
                       enum cli_start where, bool vouches, msgpack_object *r)
{
    const struct cli_param *p = CLI_PARAMS(P_TEXT("guest", name), P_FLAG("yes", vouches),
                                           P_FLAG("anywhere", where != CLI_START_HERE),
                                           P_FLAG("new", where == CLI_START_BEST));
    int err = cli_begin(c, "guest.start", p, r);

    if (!err && !a->json && cli_get(r, "handover"))
        fprintf(stderr, "%s %s, so it migrates first\n", name,
                where == CLI_START_BEST ? "finds more capacity on another host"
                                        : "can't run on its host");
    return err;
}

static int await_start(struct cli_client *c, const struct args *a, msgpack_object *r)
{
    struct starting shown = {.migration = cli_migration_new(), .began = cli_seconds_now()};

    return cli_await(c, a->json ? NULL : show_starting, &shown, r);
}

int cli_start_guest(struct cli_client *c, const struct args *a, const char *name,
                    enum cli_start where, msgpack_object *r)
{
    int err = begin_start(c, a, name, where, false, r);

    return err ? err : await_start(c, a, r);
}

static bool starts_together(const msgpack_object *envs, const char *name)
{
    for (const msgpack_object *e = NULL; cli_each(envs, &e);)
        if (cli_is_true(e, "starts_together") && (!name || cli_text_is(e, "name", name)))
            return true;
    return false;
}

/* Is it a stopped node for which its host alone can't choose a place? */
static bool find_node(const struct cli_client *c, const char *guest, char env[CLI_TEXT_MAX],
                      char number[8])
{
    struct cli_client here, there;
    const msgpack_object *g = NULL;

    cli_client_beside(&here, c, c->other);
    cli_client_to_guest(&there, c, guest);
    here.silent = there.silent = true;

    const msgpack_object *envs = cli_peek(&here, "env.list", NULL);
    if (starts_together(envs, NULL))
        g = cli_peek(&there, "guest.show", CLI_PARAM("guest", guest));

    bool is_found = g && cli_get(g, "node") && cli_text_is(g, "status.state", "off") &&
                    !cli_text_is(g, "saved.by", "queue") &&
                    cli_get_text(g, "environment", env, CLI_TEXT_MAX) && starts_together(envs, env);
    if (is_found)
        snprintf(number, 8, "%.0f", cli_get_number(g, "node", 0));
    cli_disconnect(&here);
    cli_disconnect(&there);
    return is_found;
}

static int start_node(struct cli_client *c, const struct args *a, const char *env,
                      const char *number)
{
    msgpack_object r;

    c->finds = NULL;
    int err = cli_run_job(c, a, "env.start",
                          CLI_PARAMS(P_TEXT("name", env), P_TEXT("nodes", number)), &r);
    if (err)
        return err;

    cli_note_change(c, true);
    c->finds = "guest";
    c->finds_quietly = true;
    if (!a->json)
        printf("%s runs\n", a->arg[0]);
    else if (!(err = cli_call(c, "guest.show", CLI_PARAM("guest", a->arg[0]), &r)))
        cli_json_result(c, &r);
    return err;
}

static int do_start(struct cli_client *c, struct args *a)
{
    char env[CLI_TEXT_MAX], number[8];
    msgpack_object r;
    if (!a->here && !a->yes && find_node(c, a->arg[0], env, number))
        return start_node(c, a, env, number);

    int err =
        begin_start(c, a, a->arg[0], a->here ? CLI_START_HERE : CLI_START_ANYWHERE, a->yes, &r);
    if (err)
        return err;

    err = await_start(c, a, &r);
    if (!err && !a->json)
        printf("%s runs\n", cli_text(&r, "name"));
    return cli_conclude(c, a, err, &r);
}

static int do_stop(struct cli_client *c, struct args *a)
{
    msgpack_object r;
    int err;

    const struct cli_param *p = CLI_PARAMS(P_TEXT("guest", a->arg[0]), P_NUMBER("force", a->force),
                                           P_FLAG("save", a->save));
    if ((err = cli_begin(c, "guest.stop", p, &r)))
        return err;
    cli_print_doubts(&r);

    bool forgotten = cli_is_true(&r, "forgotten"), undecided = cli_is_true(&r, "undecided");
    if ((err = cli_await(c, NULL, NULL, &r)) && !undecided)
        return cli_ended(c, err);

    bool saved = !err && cli_get(&r, "saved");
    if (a->json)
        printf("{\"state\":\"off\",\"forgotten\":%s%s%s%s}\n", forgotten ? "true" : "false",
               undecided ? ",\"undecided\":true" : "", saved ? ",\"saved\":true" : "",
               cli_changed_field(c));
    else if (saved)
        printf("%s is saved\n", a->arg[0]);
    else if (!err)
        printf("%s is off%s\n", a->arg[0],
               forgotten ? ". Violin doesn't keep it: `xl create` on its host starts it again"
                         : "");
    return cli_ended(c, err);
}

static int do_reboot(struct cli_client *c, struct args *a)
{
    msgpack_object r;
    int err = cli_begin(c, "guest.reboot", CLI_PARAM("guest", a->arg[0]), &r);
    if (err)
        return err;
    if ((err = cli_await(c, NULL, NULL, &r)))
        return cli_ended(c, err);

    if (a->json)
        cli_json(&r, true);
    else
        printf("%s boots again\n", a->arg[0]);
    return CLI_OK;
}

static int do_forget(struct cli_client *c, struct args *a)
{
    msgpack_object r;
    int err = cli_confirm(a, "this deletes the configuration of %s, but no disk", a->arg[0]);
    if (err)
        return err;

    if ((err = cli_call(c, "guest.forget", CLI_PARAM("guest", a->arg[0]), &r)))
        return err;
    cli_print_doubts(&r);
    if (a->json)
        cli_json(&r, true);
    else
        printf("%s is forgotten. Its disks stay: see `violin disk list`\n", a->arg[0]);
    return CLI_OK;
}

static const struct cli_option file_options[] = {
    CLI_FLAG(
        "here", 0, here,
        "Put in the name, UUID, disks, kernel, bridges and MAC addresses that the guest has on "
        "this host, so that `xl create` can use the file. For a guest that Violin has made or "
        "edited, write the whole file."),
    CLI_FLAG("standalone", 0, standalone,
             "Print a file whose disks, kernel and bridges work without Violin. While Violin is "
             "stopped, that is the default."),
    CLI_OTHER_BRIDGE,
    CLI_FLAG("force", 'F', force,
             "While Violin is stopped, print it for a protected guest, too. You confirm that no "
             "other host has started the guest, or can."),
    {0}};

static const struct cli_option start_options[] = {
    CLI_FLAG("yes", 'y', yes,
             "Confirm that no silent host uses the guest's shared disks, or that it may run "
             "without the VLANs that it was refused for. On a standby, confirm "
             "that the guest's host is off for good, and start the guest from the copy "
             "here even if that lacks writes. They are lost then."),
    CLI_FLAG("here", 0, here,
             "Start it only on the host that has it, and wait for capacity there."),
    {0}};

static const struct cli_option stop_options[] = {
    CLI_FLAG("force", 'F', force,
             "Destroy it at once, as if its power were cut, or discard its saved memory."),
    CLI_FLAG("save", 0, save,
             "Write its memory to a file on its host, and end it without a shutdown. `violin guest "
             "start` lets it go on from there."),
    {0}};

static const struct cli_option forget_options[] = {CLI_YES, {0}};

const struct cli_command cli_guest_commands[] = {
    {.name = "guest",
     .args = "COMMAND",
     .what = "Create, start, stop, edit, clone, back up or remove one guest.",
     .text = "GUEST is a name or a UUID. The guest may be on any host: `violin guests --all` lists "
             "them, also those that are off.\n"
             "A guest that Violin has migrated has no file in /etc/xen on its new host. So Violin "
             "keeps it there, also after `xl shutdown`."},
    {.name = "guest list",
     .args = "",
     .what = "List the guests of all hosts, also those that are off.",
     .text = "This is the same as `violin guests --all`.",
     .ask = cli_guest_list},
    {.name = "guest show",
     .args = "GUEST",
     .what = "Show a guest's host, state, addresses, disks, interfaces and snapshots.",
     .fails = "no host that answers has it",
     .ask = cli_guest_show},
    {.name = "guest file",
     .finds = "guest",
     .args = "GUEST",
     .what = "Print the guest's own configuration file.",
     .text = "That is the file in /etc/xen or /etc/xen/auto of its first host. It travels with the "
             "guest, as a text: Violin starts nothing from it. Only root may see it, since it may "
             "have passwords.",
     .options = file_options,
     .fails = "no file of the guest is known",
     .ask = do_file},
    {.name = "guest start",
     .waits = true,
     .finds = "guest",
     .args = "GUEST",
     .what = "Start a guest that is off, or restore a saved one.",
     .text = "It starts as it last ran, with the same disks and MAC addresses. If its host has too "
             "little memory or is being drained, or a rule forbids it there, it first migrates to "
             "the host with the most free memory.\n"
             "In mode `auto`, a node starts as with `violin env start` if its environment is a job "
             "or is allowed in another domain.\n"
             "If no host has capacity, it stays `starting`, and the command waits for three "
             "minutes. `violin guest stop` ends that.\n"
             "The other hosts are asked first whether they have a guest of its name, or one with a "
             "shared disk of it. If one doesn't answer, a guest with a writable shared disk needs "
             "`--yes`.\n"
             "A protected guest whose host is absent is started on its standby: use the command on "
             "the host whose `violin status` names it.",
     .options = start_options,
     .fails = "it does not run in the end",
     .ask = do_start},
    {.name = "guest stop",
     .waits = true,
     .finds = "guest",
     .args = "GUEST",
     .what = "Ask a guest to power off, or save it, and wait for that.",
     .text = "A guest that Violin has made or migrated stays off until `violin guest start`. Any "
             "other is started with `xl create`.",
     .options = stop_options,
     .fails = "it still runs after three minutes, or may run on the other host of an undecided "
              "migration",
     .ask = do_stop},
    {.name = "guest reboot",
     .waits = true,
     .finds = "guest",
     .args = "GUEST",
     .what = "Ask a guest to reboot, and wait until it boots.",
     .text =
         "An HVM guest needs drivers for Xen to notice that. As with `xl reboot`, a guest whose "
         "`on_reboot` is `destroy` ends.",
     .fails = "it hasn't rebooted after three minutes, or doesn't come back",
     .ask = do_reboot},
    {.name = "guest migrate",
     .waits = true,
     .finds = "guest",
     .args = "GUEST [HOST]",
     .what = "Migrate a guest to another host.",
     .text = "This is the same as `violin migrate`, whose help has the details.",
     .options = cli_migrate_options,
     .fails = "the guest was not moved, and is where it was, or the migration is undecided",
     .ask = cli_migrate},
    {.name = "guest set",
     .waits = true,
     .finds = "guest",
     .args = "GUEST",
     .what = "Change a guest's memory, CPUs, autostart, start order or crash action.",
     .text = "The command says of each change whether it holds at once, or from the guest's next "
             "start. That is `violin guest start`; a reboot isn't enough. The settings go with the "
             "guest to other hosts.\n"
             "A guest that `xl` has made is Violin's from now on, as after a migration. Its file "
             "isn't changed.",
     .options = cli_guest_set_options,
     .ask = cli_guest_set},
    {.name = "guest eject",
     .waits = true,
     .finds = "guest",
     .args = "GUEST",
     .what = "Take the disc out of an HVM guest's CD-ROM drive.",
     .text = "The guest may run or be off. Its drives stay empty, so migrations and backups do "
             "without the disc. The file of a guest that `xl` has made isn't changed.\n"
             "To put a disc in, use `violin image add FILE`, and name the image in `violin guest "
             "edit`, "
             "like `disk += [\"IMAGE,raw,hdc,cdrom\"]`. The guest has it from its next start.",
     .ask = cli_guest_eject},
    {.name = "guest remove",
     .deletes = true,
     .waits = true,
     .finds = "guest",
     .args = "GUEST",
     .what = "Remove a guest that is off, and its disks.",
     .text = "The disks that Violin has made with a node are removed. Other disks stay unless you "
             "give `--disks`, and are named. The command asks at a terminal, and needs `--yes` "
             "elsewhere.",
     .options = cli_guest_remove_options,
     .ask = cli_guest_remove},
    {.name = "guest forget",
     .deletes = true,
     .finds = "guest",
     .args = "GUEST",
     .what = "Forget a guest that is off, and its file.",
     .text = "Its disks stay; `violin disk remove` removes them. A guest that is in no "
             "environment any more may also be running.",
     .options = forget_options,
     .ask = do_forget},
    {.name = NULL}};
