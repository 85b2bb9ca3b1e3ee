/* `violin guest edit`, `rename` and `add-disk`. */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/base/text.h"
#include "peer/client/commands/guest/apply.h"
#include "peer/client/commands/guest/config.h"

#define DISK_NAMES_TRIED 99
#define HOSTS_TRIED      3 /* for a guest that keeps migrating */
#define CONFIG_PARAMS(a) CLI_PARAMS(P_TEXT("guest", (a)->arg[0]), P_FLAG("started", (a)->undo))

struct editing {
    struct cli_client *c;
    const struct args *a;
    struct cli_guest_config config;
    char uuid[VI_UUID_TEXT], revision[VI_ID_TEXT];
    bool is_stored;
};

/* ---- the result ---- */

static void print_changes(const struct args *a, const msgpack_object *r)
{
    const char *name = cli_text(r, "name");
    char list[CLI_TEXT_MAX] = "";

    cli_print_doubts(r);
    for (const msgpack_object *key = NULL; cli_each(cli_get(r, "changes"), &key);)
        vi_text_item(list, sizeof list, ", ", "%s", cli_text_of(key));
    if (!list[0]) {
        printf("%s is unchanged\n", name);
        return;
    }
    if (cli_is_true(r, "as_started")) {
        printf("%s: these settings %s as at its last start again: %s\n", name,
               a->check ? "would be" : "are", list);
        return;
    }

    printf("%s: these changes %s at its next start: %s\n", name, a->check ? "would apply" : "apply",
           list);
    for (const msgpack_object *k = NULL; cli_each(cli_get(r, "detached"), &k);)
        printf("%s: it then lacks %s, but the disk %s stays on %s with its data\n", name,
               cli_text(k, "vdev"), cli_text(k, "name"),
               cli_is_true(r, "off") ? cli_text(r, "host") : "its host");
    cli_print_stays(r);
    if (!cli_is_true(r, "off"))
        printf("A reboot isn't a start: use `violin guest stop %s`, then `violin guest start %s`.\n"
               "Until then it can't migrate to another domain.\n",
               name, name);
}

static int attach(struct cli_client *c, const struct args *a, const char *disk, const char *guest,
                  const char *vdev, msgpack_object *r)
{
    int err = cli_begin(
        c, "disk.attach",
        CLI_PARAMS(P_TEXT("disk", disk), P_TEXT("guest", guest), P_TEXT("vdev", vdev)), r);

    if (!err && !a->json)
        cli_print_attached(r);
    return err;
}

static int attach_new_disks(const struct editing *e, const msgpack_object *r)
{
    struct cli_client line;
    msgpack_object attached;
    int err = 0;

    cli_client_beside(&line, e->c, e->c->other);
    for (const msgpack_object *k = NULL; !err && cli_each(cli_get(r, "to_attach"), &k);)
        err = attach(&line, e->a, cli_text(k, "name"), cli_text(r, "name"), cli_text(k, "vdev"),
                     &attached);
    cli_disconnect(&line);
    return err ? cli_fail("the edit is stored, but without that disk") : 0;
}

/* The guest may have migrated while the editor was open. */
static int find_guest(struct editing *e, msgpack_object *r)
{
    struct cli_client *c = e->c;

    cli_disconnect(c);
    cli_find_again(c, "guest");

    int err = cli_call(c, "guest.config", CONFIG_PARAMS(e->a), r);
    if (!err)
        (void)cli_get_text(r, "uuid", e->uuid, sizeof e->uuid);
    return err;
}

static int look_up_dropped(struct cli_client *c, const struct args *a, void *config,
                           char loss[CLI_LOSS_MAX])
{
    char list[CLI_LOSS_MAX] = "";
    msgpack_object r;
    int err = cli_config_check(c, config, &r);

    (void)a;
    if (!err && cli_list_dropped_disks(&r, list))
        vi_text_add(loss, CLI_LOSS_MAX,
                    "this takes away disks that the new text lacks (%s), and keeps their data",
                    list);
    return err;
}

/* The text goes to one host, so its peer can't lead the call on. */
static int submit_to_its_host(struct editing *e, msgpack_object *r)
{
    for (unsigned tries = 1;; tries++) {
        int err = find_guest(e, r);
        if (err)
            return err;

        e->config.is_repeated = tries < HOSTS_TRIED;
        if (!e->a->yes && !e->a->check && e->config.text[0])
            err = cli_confirm_stakes(e->c, e->a, look_up_dropped, &e->config);
        if (!err)
            err = cli_config_submit(e->c, e->a, &e->config, r);
        if (!err || !e->config.is_repeated || !cli_guest_has_left(e->c))
            return err;
    }
}

static int submit(struct editing *e)
{
    msgpack_object r;
    int err = submit_to_its_host(e, &r);
    if (err)
        return err;

    e->is_stored = true;
    if (e->a->json)
        cli_json(&r, true);
    else
        print_changes(e->a, &r);
    return e->a->check ? 0 : attach_new_disks(e, &r);
}

/* ---- the editor ---- */

static int write_text(int fd, const msgpack_object *r)
{
    const msgpack_object *text = cli_get(r, "text");
    char clean[XL_FILE_SIZE];

    if (!text || text->type != MSGPACK_OBJECT_STR || text->via.str.size > HV_FILE_MAX)
        return cli_fail("the answer of the guest's host can't be read");

    xl_file_clean(memcpy(clean, text->via.str.ptr, text->via.str.size), text->via.str.size);
    return file_write_all(fd, clean, strlen(clean))
               ? 0
               : cli_fail("the configuration can't be written: %s", strerror(errno));
}

/* The variable may have options, so a shell reads it. */
static int run_editor(const char *path)
{
    static const char script[] =
        "eval \"${VISUAL:-${EDITOR:-$(command -v editor || echo vi)}}\" '\"$1\"'";
    int status = -1;

    fflush(NULL);
    pid_t child = fork();
    if (child == 0) {
        execl("/bin/sh", "sh", "-c", script, "sh", path, (char *)NULL);
        _exit(127);
    }

    while (child > 0 && waitpid(child, &status, 0) < 0 && errno == EINTR)
        ;
    return status ? cli_fail("the editor has failed, so nothing is changed: see $EDITOR") : 0;
}

static bool wants_to_correct(const struct editing *e)
{
    return e->c->code != VI_EEXPIRED && cli_wants(e->a, "Edit it again?");
}

/* A text that is refused stays in its file, so that no work is lost. */
static int edit_file(struct editing *e, const char *path)
{
    int err;

    while (!(err = run_editor(path))) {
        err = cli_config_read(&e->config, path);
        err = err ? err : submit(e);
        if (e->is_stored)
            break;
        if (!wants_to_correct(e)) {
            if (!e->a->json)
                fprintf(stderr, "Your text is in %s.\n", path);
            return err;
        }
    }

    unlink(path);
    return err;
}

static int edit_in_editor(struct editing *e)
{
    const char *folder = getenv("TMPDIR") ? getenv("TMPDIR") : "/tmp";
    char path[PATH_MAX];
    msgpack_object r;
    int err = find_guest(e, &r);
    if (err)
        return err;

    snprintf(path, sizeof path, "%s/violin-XXXXXX.cfg", folder);
    int fd = mkostemps(path, strlen(".cfg"), O_CLOEXEC);
    if (fd < 0)
        return cli_fail("%s: %s; set TMPDIR", folder, strerror(errno));

    (void)cli_get_text(&r, "revision", e->revision, sizeof e->revision);
    e->config.revision = e->revision;
    err = write_text(fd, &r);
    close(fd);
    if (err)
        unlink(path);
    return err ? err : edit_file(e, path);
}

/* ---- the commands ---- */

static int print_config(struct cli_client *c, const struct args *a)
{
    msgpack_object r;

    if (a->file || a->check)
        return cli_usage("`--print` changes nothing: leave out `--file` and `--check`");

    int err = cli_order(c, a, "guest.config", CONFIG_PARAMS(a), &r);
    return err || a->json ? err : write_text(STDOUT_FILENO, &r);
}

/* It is an edit like any other, so the guest can't get back what another one has by now. */
static int undo(struct editing *e)
{
    msgpack_object r;
    int err = find_guest(e, &r);
    if (err)
        return err;

    const msgpack_object *text = cli_get(&r, "text");
    if (!text || text->type != MSGPACK_OBJECT_STR || text->via.str.size > HV_FILE_MAX)
        return cli_fail("the answer of the guest's host can't be read");

    memcpy(e->config.text, text->via.str.ptr, text->via.str.size);
    (void)cli_get_text(&r, "revision", e->revision, sizeof e->revision);
    e->config.revision = e->revision;
    e->config.source = "the text of `--undo --print`";
    e->config.ignores_seed = true;
    return submit(e);
}

static int do_edit(struct cli_client *c, struct args *a)
{
    struct editing e = {c, a, .config = {"guest.edit", .guest = P_TEXT("guest", e.uuid)}};

    e.config.ignores_seed = a->force;
    if (a->print)
        return print_config(c, a);
    if (a->undo)
        return a->file ? cli_usage("`--undo` takes no text: leave out `--file`") : undo(&e);
    if (!a->file && isatty(STDIN_FILENO))
        return edit_in_editor(&e);

    int err = cli_config_read(&e.config, a->file ? a->file : "-");
    if (err)
        return err;

    /* A script may have a program such as sed for its editor. */
    bool has_editor = !a->file && (getenv("VISUAL") || getenv("EDITOR"));
    return !e.config.text[0] && has_editor ? edit_in_editor(&e) : submit(&e);
}

static int do_rename(struct cli_client *c, struct args *a)
{
    msgpack_object r;
    int err = cli_order(c, a, "guest.rename",
                        CLI_PARAMS(P_TEXT("guest", a->arg[0]), P_TEXT("to", a->arg[1])), &r);
    if (err || a->json)
        return err;

    cli_print_doubts(&r);
    printf("%s is now called %s. Its disks' names and its own host name are unchanged.\n",
           cli_text(&r, "former_name"), cli_text(&r, "name"));
    return CLI_OK;
}

/* It gets the first name like web-disk1 that is free. */
static int make_disk(struct cli_client *c, const struct args *a, const char *guest, uint64_t mib,
                     char name[HV_NAME_MAX])
{
    int err = CLI_EXISTS;
    msgpack_object r;

    for (unsigned i = 1; err == CLI_EXISTS && i <= (a->name ? 1 : DISK_NAMES_TRIED); i++) {
        const char *stem = guest + strspn(guest, "_+");

        snprintf(name, HV_NAME_MAX, "%.36s-disk%u", stem, i);
        for (char *plus; (plus = strchr(name, '+'));)
            *plus = '-';
        if (a->name)
            snprintf(name, HV_NAME_MAX, "%s", a->name);
        err = cli_begin_make(c, "disk.create",
                             CLI_PARAMS(P_TEXT("name", name), P_NUMBER("size", mib << 20)), &r);
    }
    return err ? err : cli_ended(c, cli_await(c, NULL, NULL, &r));
}

/* A standby answers `guest.show`, too, which would end the search. */
static int go_to_its_host(struct cli_client *c, const char *guest, msgpack_object *r)
{
    int err = cli_call(c, "guest.show", CLI_PARAM("guest", guest), r);
    if (err || !cli_text_is(r, "state", "elsewhere"))
        return err;

    cli_find_again(c, "guest");
    return cli_call(c, "guest.details", CLI_PARAM("guest", guest), r);
}

/* has_left: the guest has migrated before it got the disk. Nothing is printed of that. */
static int add_disk_on_its_host(struct cli_client *c, const struct args *a, uint64_t mib,
                                bool *has_left)
{
    char guest[HV_NAME_MAX] = "", disk[HV_NAME_MAX];
    msgpack_object r;

    int err = go_to_its_host(c, a->arg[0], &r);
    if (err)
        return err;

    (void)cli_get_text(&r, "name", guest, sizeof guest);
    c->follows = NULL; /* the disk wouldn't follow */
    if ((err = make_disk(c, a, guest, mib, disk)))
        return err;

    c->quiet = true;
    err = attach(c, a, disk, a->arg[0], a->arg[2], &r);
    c->quiet = false;
    *has_left = err && cli_guest_has_left(c);
    if (!*has_left)
        (void)cli_ended(c, err);

    if (!err && a->json)
        cli_json(&r, true);
    if (err &&
        !cli_peek(c, "disk.remove",
                  CLI_PARAMS(P_TEXT("disk", disk), P_FLAG("force", true), P_FLAG("unused", true))))
        fprintf(stderr, "violin: warning: the new disk stays: see `violin disk show %s`\n", disk);
    return err;
}

static int do_add_disk(struct cli_client *c, struct args *a)
{
    uint64_t mib;

    if (!envfile_size(a->arg[1], &mib))
        return cli_usage("`%s` is not a disk's size: use one like 512M or 10G", a->arg[1]);

    for (unsigned i = 0; i < HOSTS_TRIED; i++) {
        bool has_left = false;
        int err = add_disk_on_its_host(c, a, mib, &has_left);

        if (!has_left)
            return err;
        cli_find_again(c, "guest");
    }
    return cli_fail("%s is migrating: see `violin handover list`", a->arg[0]);
}

static const struct cli_option edit_options[] = {
    CLI_FLAG("print", 0, print, "Only print the configuration."),
    CLI_VALUE("file", 0, "FILE", file, "Take the whole new configuration from this file."),
    CLI_FLAG("check", 0, check, "Only say what would change."),
    CLI_FLAG("undo", 0, undo, "Return to the configuration with which the guest has last started."),
    CLI_FLAG("ignore-seed", 0, force, "Accept other addresses than cloud-init has configured."),
    CLI_FLAG("yes", 'y', yes, "Don't ask before the guest loses a writable disk."),
    {0}};

static const struct cli_option add_disk_options[] = {
    CLI_VALUE("name", 'N', "NAME", name, "The disk's name; the default is like mail-disk1."), {0}};

const struct cli_command cli_guest_edit_commands[] = {
    {.name = "guest edit",
     .finds = "guest",
     .args = "GUEST",
     .what = "Change a guest's interfaces, boot order or other xl settings.",
     .text =
         "The command opens the configuration in $EDITOR, or reads the whole new one from "
         "standard input. The syntax is that of xl.cfg(5). Images, disks and environments may "
         "stand for paths and bridges, so `vif += [\"bridge=office\"]` adds an interface.\n"
         "A script can change what `--print` shows, and give all of it back with `--file`.\n"
         "The text is checked first, and one that is refused changes nothing. Settings that tie "
         "a guest to its host, such as `pci`, are refused.\n"
         "The changes apply at the guest's next start; a reboot isn't enough. Only a further "
         "writable disk is attached at once. No edit deletes a disk, but one that takes a writable "
         "disk away needs an answer or `--yes`.\n"
         "If libxl refuses the edit at a host's boot or in a failover, the guest starts without "
         "it.\n"
         "An edit makes a guest of `xl` Violin's, and doesn't change its file. `--print` and "
         "`--check` change nothing.",
     .options = edit_options,
     .ask = do_edit},
    {.name = "guest rename",
     .finds = "guest",
     .args = "GUEST NAME",
     .what = "Give a guest another name, also while it runs.",
     .text = "It keeps its UUID, addresses, disks, snapshots, rules, protection and owner. Nothing "
             "changes inside the guest, and past bills and history have its former name.",
     .ask = do_rename},
    {.name = "guest add-disk",
     .waits = true,
     .finds = "guest",
     .args = "GUEST SIZE [DEVICE]",
     .what = "Give a guest a new empty disk, whether it runs or is off.",
     .text =
         "This is `violin disk create` on the guest's host, and then `violin disk attach`. SIZE "
         "is like 10G. DEVICE is like xvdb; the default is the next free name. For an HVM guest "
         "that is xvdg or later, since its QEMU would emulate the earlier ones.",
     .options = add_disk_options,
     .ask = do_add_disk},
    {.name = NULL}};
