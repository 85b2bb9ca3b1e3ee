/* `violin disk`: writable disks that migrate with their guests. */
#include <limits.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "peer/base/text.h"
#include "peer/client/commands/env/file.h"
#include "peer/client/commands/internal.h"
#include "xen/disks/image/inspect.h"
#include "peer/client/commands/disk/verify.h"
#include "peer/client/commands/guest/config.h"

static const struct cli_field list_fields[] = {{"name", "NAME", CLI_NAME},
                                               {"size", "SIZE", CLI_BYTES},
                                               {"guest", "GUEST", CLI_TEXT},
                                               {"state", "STATE", CLI_STATE},
                                               {NULL, NULL, CLI_TEXT}};
static const struct cli_field show_fields[] = {{"name", "name", CLI_NAME},
                                               {"id", "id", CLI_TEXT},
                                               {"size", "size", CLI_BYTES},
                                               {"state", "state", CLI_STATE},
                                               {"guest", "guest", CLI_TEXT},
                                               {"device", "device", CLI_TEXT},
                                               {"adopted", "adopted", CLI_TEXT},
                                               {"volume", "volume", CLI_TEXT},
                                               {"used", "used", CLI_BYTES},
                                               {"generation", "generation", CLI_COUNT},
                                               {"since", "since", CLI_TIME},
                                               {"verified", "verified", CLI_DATE},
                                               {"properties", "properties", CLI_TEXT},
                                               {NULL, NULL, CLI_TEXT}};
static const struct cli_field copy_fields[] = {{"host", "COPY ON", CLI_TEXT},
                                               {"state", "STATE", CLI_STATE},
                                               {"generation", "GENERATION", CLI_COUNT},
                                               {NULL, NULL, CLI_TEXT}};

/* For a text that the answer may lack. */
static const char *or_empty(const char *text)
{
    return strcmp(text, "-") ? text : "";
}

/* Says how a guest gets the disk. */
static void say_how(const char *name, const char *device)
{
    printf("for a guest that runs:  violin disk attach %s GUEST\n", name);
    if (device[0])
        printf("for its configuration:  disk = [ 'phy:%s,xvda,w' ]\n", device);
}

/* There is a disk of this name. If it is as asked for, a script has repeated the command. mib 0: of
 * any size. from: the path of an adopted one, or NULL. */
static int exists(struct cli_client *c, const struct args *a, uint64_t mib, const char *from)
{
    const msgpack_object *r = cli_peek(c, "disk.show", CLI_PARAM("disk", a->arg[0]));
    bool same = cli_text_is(r, "name", a->arg[0]) && cli_text_is(r, "kind", "true");
    if (same && from)
        same = cli_text_is(r, "adopted", from);
    else if (same)
        same = !mib || cli_get_number(r, "size", 0) == (double)(mib << 20);
    if (!same)
        return cli_print_error(c);
    if (a->json)
        cli_json_unchanged(c, r);
    else
        printf("disk %s of %s exists already, with what is on it\n", a->arg[0],
               cli_shown(r, "size", CLI_BYTES));
    return CLI_OK;
}

/* ---- create ---- */

static int do_create(struct cli_client *c, struct args *a)
{
    const char *name = a->arg[0], *size = a->n == 2 ? a->arg[1] : NULL;
    struct envfile_disk d = {.kind = ENVFILE_EMPTY};
    msgpack_object r;
    int err;
    if (a->n_disks > 1 || (a->n_disks == 1) == (size != NULL))
        return cli_usage(
            "how large should it be? Use `violin disk create %s SIZE`, or `violin disk "
            "create %s --copy IMAGE[:SIZE]`",
            name, name);
    if (size && !envfile_size(size, &d.mib))
        return cli_usage("`%s` is not a disk's size: use one like 512M or 10G, at most 64T", size);
    if (!size && !envfile_copy(&d, a->disk[0].text))
        return cli_usage("`%s` is not an image to copy: use an image, or an image and a size like "
                         "root.img:4G",
                         a->disk[0].text);
    const struct cli_param *p =
        CLI_PARAMS(P_TEXT("name", name), P_NUMBER_IF(d.mib, "size", d.mib << 20),
                   P_TEXT_IF(!size, "image", d.image));
    err = cli_begin_make(c, "disk.create", p, &r);
    if (err)
        return err == CLI_EXISTS ? exists(c, a, d.mib, NULL) : err;
    err = cli_await_copy(c, a, "copying", &r);
    if (!err && !a->json) {
        cli_print_doubts(&r);
        printf("disk %s of %s is made\n", name, cli_shown(&r, "size", CLI_BYTES));
        say_how(name, or_empty(cli_text(&r, "device")));
    }
    return cli_conclude(c, a, err, &r);
}

/* ---- adopt ---- */

/* Makes a path absolute. Links in it stay: the agent judges them, because after a boot a link may
 * name another device. */
static bool absolute_path(const char *path, char out[PATH_MAX])
{
    size_t n = 0;
    if (path[0] != '/') {
        if (!getcwd(out, PATH_MAX))
            return false;
        n = strlen(out);
        if (n + 1 < PATH_MAX)
            out[n++] = '/';
    }
    return snprintf(out + n, PATH_MAX - n, "%s", path) < (int)(PATH_MAX - n);
}

/* An operator may adopt a damaged file in order to mend it. */
static void warn_of_contents(const char *path)
{
    struct objections f = {.n = 0};

    image_inspect(path, path, IMAGE_FOR_DATA, &f);
    if (f.refusal[0] || f.n)
        fprintf(stderr, "violin: warning: %s\n", f.refusal[0] ? f.refusal : f.warning[0]);
}

static int do_adopt(struct cli_client *c, struct args *a)
{
    char path[PATH_MAX];
    msgpack_object r;
    int err;
    if (!absolute_path(a->arg[1], path) || strlen(path) > 1000)
        return cli_usage("the path `%.60s...` is too long: use at most 1000 characters", a->arg[1]);
    err = cli_call_make(c, "disk.adopt",
                        CLI_PARAMS(P_TEXT("name", a->arg[0]), P_TEXT("path", path)), &r);
    if (err)
        return err == CLI_EXISTS ? exists(c, a, 0, path) : err;
    if (!c->uses_other)
        warn_of_contents(path);
    if (a->json) {
        cli_json(&r, true);
        return CLI_OK;
    }
    const char *device = or_empty(cli_text(&r, "device"));
    if (device[0])
        printf("disk = [ 'phy:%s,xvda,w' ]\n", device);
    fprintf(stderr,
            "%s now migrates with its guest. In the guest's configuration, put that line into the "
            "place of\n"
            "the one with %s, with the same name as there instead of xvda. Then start the guest.\n",
            cli_text(&r, "name"), path);
    return CLI_OK;
}

/* ---- grow ---- */

static void say_grown(const msgpack_object *r)
{
    const char *name = cli_text(r, "name"), *has = cli_shown(r, "size", CLI_BYTES);
    const char *guest = or_empty(cli_text(r, "guest"));

    if (cli_get_number(r, "size", 0) == cli_get_number(r, "former_size", 0)) {
        printf("disk %s has %s already\n", name, has);
        return;
    }

    printf("disk %s has grown to %s\n", name, has);
    if (guest[0])
        printf("to use the room, enlarge the partition and the file system in %s\n", guest);
    if (cli_is_true(r, "standby_renewed"))
        printf("its standby copy must catch up, and the guest isn't protected until that is whole: "
               "`violin disk list` shows how far it is\n");
}

static int do_grow(struct cli_client *c, struct args *a)
{
    msgpack_object r;
    uint64_t mib;

    if (a->arg[1][0] == '+' || !envfile_size(a->arg[1], &mib))
        return cli_usage("`%s` is not a disk's size: give the whole new size, like 512M or 10G, at "
                         "most 64T",
                         a->arg[1]);
    int err = cli_begin(c, "disk.grow",
                        CLI_PARAMS(P_TEXT("disk", a->arg[0]), P_NUMBER("size", mib << 20)), &r);
    if (!err && a->json)
        cli_json(&r, true);
    else if (!err)
        say_grown(&r);
    return err;
}

/* ---- move ---- */

static int do_move(struct cli_client *c, struct args *a)
{
    char former[PATH_MAX];
    msgpack_object r;
    int err = cli_begin(c, "disk.move",
                        CLI_PARAMS(P_TEXT("disk", a->arg[0]), P_FLAG("force", a->force)), &r);

    if (err)
        return err;
    snprintf(former, sizeof former, "%s", or_empty(cli_text(&r, "former")));
    err = cli_await_copy(c, a, "moving", &r);
    if (!err && !a->json)
        printf("disk %s is in the pool\n", cli_text(&r, "name"));
    if (!err && !a->json && former[0])
        printf("%s is a stale copy now, and stays until you remove it: see `violin disk list`\n"
               "your backup jobs and guests' files must name %s instead\n",
               former, cli_text(&r, "device"));
    return cli_conclude(c, a, err, &r);
}

/* ---- the rest ---- */

static void print_pool(const msgpack_object *p)
{
    printf("pool %s: %s\n", cli_text(p, "name"), cli_text(p, "state"));
    if (cli_get_number(p, "size", 0) <= 0)
        return;
    printf("  data:     %s of %s\n", cli_shown(p, "used", CLI_BYTES),
           cli_shown(p, "size", CLI_BYTES));
    printf("  metadata: %s of %s\n", cli_shown(p, "metadata_used", CLI_BYTES),
           cli_shown(p, "metadata_size", CLI_BYTES));
    printf("  reserved: %s of %s\n", cli_shown(p, "reserved", CLI_BYTES),
           cli_shown(p, "limit", CLI_BYTES));
}

static void print_disks(const msgpack_object *r)
{
    const msgpack_object *disks = cli_get(r, "disks");
    if (disks)
        cli_table(disks, list_fields,
                  "no disks on this host: `violin disk create NAME SIZE` makes one");
    if (cli_get(r, "pool"))
        print_pool(cli_get(r, "pool"));
    printf("room for more: %s\n", cli_shown(r, "room", CLI_BYTES));
}

/* Hosts of other domains aren't asked, although the true copy may be there. */
static const char *no_copies(const msgpack_object *r)
{
    return !cli_text_is(r, "kind", "old")
               ? "no other host of this domain has a copy of it"
               : "no other host of this domain has a copy of it; the primary copy is "
                 "where its guest went (violin history)";
}

static void print_disk(const msgpack_object *r)
{
    cli_list(r, show_fields);
    cli_print_differences(r);
    if (cli_get(r, "copies"))
        cli_table(cli_get(r, "copies"), copy_fields, no_copies(r));
    for (const msgpack_object *host = NULL; cli_each(cli_get(r, "silent"), &host);)
        printf("%s did not answer whether it has a copy\n", cli_text_of(host));
    if (cli_get_number(r, "unasked", 0) > 0)
        printf("%.0f more hosts were not asked\n", cli_get_number(r, "unasked", 0));
}

/* What did not work, although the rest of an attachment or detachment did. */
static void say_but(const msgpack_object *r)
{
    if (cli_get(r, "lender"))
        fprintf(stderr,
                "violin: warning: %s belongs to %s, which can't start until `violin disk detach "
                "%s`. Do that before %s stops or migrates\n",
                cli_text(r, "disk"), cli_text(r, "lender"), cli_text(r, "disk"),
                cli_text(r, "guest"));
    if (or_empty(cli_text(r, "why"))[0])
        printf("but %s\n", cli_text(r, "why"));
    if (cli_is_true(r, "standby_renewed"))
        printf("%s isn't protected until a standby has caught up with this change: `violin env "
               "protection` shows how far it is\n",
               cli_text(r, "guest"));
}

static int plug(struct cli_client *c, const struct args *a, const char *method,
                const struct cli_param *p, msgpack_object *r)
{
    int err = cli_begin(c, method, p, r);

    if (!err && a->json)
        cli_json(r, true);
    return err;
}

void cli_print_attached(const msgpack_object *r)
{
    const char *vdev = or_empty(cli_text(r, "vdev")); /* a restart may have lost it */

    printf("%s has %s%s%s\n", cli_text(r, "guest"), cli_text(r, "disk"), vdev[0] ? " as " : "",
           vdev);
    say_but(r);
}

/* A disk doesn't go to its guest by itself. */
static void name_host_of_guest(struct cli_client *c, const struct args *a)
{
    const msgpack_object *there = NULL, *r = cli_peek(c, "locate", CLI_PARAM("guest", a->arg[1]));

    c->code = VI_ENOTFOUND;
    if (cli_each(cli_get(r, "found"), &there) && !cli_is_true(there, "here"))
        snprintf(c->error, sizeof c->error,
                 "there is no guest `%.64s` on this host: it is on %.80s, and needs its disks "
                 "there. `violin guest add-disk %.64s SIZE` makes one; to attach %.64s, migrate "
                 "the guest here first",
                 a->arg[1], cli_text(there, "host"), a->arg[1], a->arg[0]);
}

static int do_attach(struct cli_client *c, struct args *a)
{
    msgpack_object r;
    const struct cli_param *p = CLI_PARAMS(P_TEXT("disk", a->arg[0]), P_TEXT("guest", a->arg[1]),
                                           P_TEXT("vdev", a->arg[2]));
    c->finds = "guest";
    c->name = a->arg[1];

    c->quiet = true;
    int err = plug(c, a, "disk.attach", p, &r);
    if (err && c->code == VI_ENOTFOUND && c->reason == VI_GUEST_NOT_HERE)
        name_host_of_guest(c, a);
    c->quiet = false;

    if (!err && !a->json)
        cli_print_attached(&r);
    return cli_ended(c, err);
}

static int remove_it(struct cli_client *c, const struct args *a)
{
    msgpack_object r;
    int err = cli_order(c, a, "disk.remove",
                        CLI_PARAMS(P_TEXT("disk", a->arg[0]), P_FLAG("force", a->force)), &r);
    const char *guest = err ? "" : or_empty(cli_text(&r, "stranded"));

    if (guest[0])
        fprintf(stderr,
                "violin: warning: Violin can't start %s without this disk. To start it with `xl "
                "create`, save what `violin guest file %s --here` prints, and put the disk's path "
                "into it\n",
                guest, guest);
    return err;
}

static int do_detach(struct cli_client *c, struct args *a)
{
    msgpack_object r;
    int err = plug(c, a, "disk.detach", CLI_PARAM("disk", a->arg[0]), &r);
    if (err || a->json)
        return err;

    const char *guest = or_empty(cli_text(&r, "guest"));
    printf("%s is taken from %s; it stays here, even if the guest is removed (violin disk remove "
           "%s)\n",
           cli_text(&r, "disk"), guest[0] ? guest : "its guest", cli_text(&r, "disk"));
    say_but(&r);
    return CLI_OK;
}

/* Lists the hosts that have a stale copy: "host1, host2, ..." */
static void copy_hosts(const msgpack_object *r, char *out, size_t cap)
{
    out[0] = '\0';
    for (const msgpack_object *copy = NULL; cli_each(cli_get(r, "copies"), &copy);) {
        if (strncmp(cli_text(copy, "state"), "old copy", strlen("old copy")) != 0)
            continue;

        const char *host = cli_text(copy, "host");
        if (strlen(out) + strlen(host) + 8 < cap)
            vi_text_item(out, cap, ", ", "%s", host);
        else if (!vi_text_ending(out, "..."))
            vi_text_add(out, cap, ", ...");
    }
}

/* A yes for a primary copy stands for `--force`. One for a stale copy doesn't: who gives it
 * believes that the primary copy exists, so the peer must still check that. */
static int confirm_removal(struct cli_client *c, struct args *a)
{
    msgpack_object r;
    if (a->force)
        return CLI_OK;

    int err = cli_call(c, "disk.show", CLI_PARAM("disk", a->arg[0]), &r);
    if (err)
        return err;

    bool keeps_its_bytes = or_empty(cli_text(&r, "adopted"))[0];
    if (keeps_its_bytes)
        return CLI_OK;

    a->force = cli_text_is(&r, "kind", "true");
    return cli_confirm(a, "this deletes %s of the disk %s (%s), with any snapshots",
                       a->force ? "all data" : "this host's copy", cli_text(&r, "name"),
                       cli_shown(&r, "size", CLI_BYTES));
}

/* With --force the true copy goes, but old ones on other hosts stay. The
 * hosts that have them are asked first, because afterwards this host no longer knows the disk. */
static int do_remove(struct cli_client *c, struct args *a)
{
    char hosts[400] = "", id[64] = "";
    bool lost = false;
    int err = confirm_removal(c, a);
    if (err)
        return err;

    if (a->force && !a->json) {
        msgpack_object r;
        err = cli_call(c, "disk.show", CLI_PARAM("disk", a->arg[0]), &r);
        if (err)
            return err;
        cli_get_text(&r, "id", id, sizeof id);
        lost = cli_is_true(&r, "missing") || cli_is_true(&r, "replaced");
        if (!cli_text_is(&r, "kind", "old") && !cli_text_is(&r, "kind", "standby"))
            copy_hosts(&r, hosts, sizeof hosts);
    }
    err = remove_it(c, a);
    if (!err && hosts[0] && lost)
        printf("stale copies stay on %s, and may be the last ones: `violin disk revive %s` there "
               "uses one again\n",
               hosts, id);
    else if (!err && hosts[0])
        printf("stale copies stay on %s: to remove them, use `violin disk remove %s` there\n",
               hosts, id);
    return err;
}

/* ---- revive ---- */

static void describe_age(double since, char *out, size_t cap)
{
    time_t then = (time_t)since;
    double minutes = difftime(time(NULL), then) / 60;
    struct tm local;

    if (since <= 0 || !localtime_r(&then, &local) || !strftime(out, cap, "%Y-%m-%d %H:%M", &local))
        snprintf(out, cap, "an unknown time");
    else if (minutes >= 48 * 60)
        vi_text_add(out, cap, " (%.0f days ago)", minutes / (24 * 60));
    else if (minutes >= 2 * 60)
        vi_text_add(out, cap, " (%.0f hours ago)", minutes / 60);
    else if (minutes >= 0)
        vi_text_add(out, cap, " (%.0f min ago)", minutes);
}

static int confirm_revival(struct cli_client *c, const struct args *a)
{
    char age[64];
    msgpack_object r;
    int err = cli_call(
        c, "disk.revive",
        CLI_PARAMS(P_TEXT("disk", a->arg[0]), P_FLAG("force", a->force), P_NUMBER("check", 1)), &r);

    if (err)
        return err;
    describe_age(cli_get_number(&r, "since", 0), age, sizeof age);
    return cli_confirm(
        a,
        "this copy of %s lacks all writes since %s. The primary copy must be lost for good, "
        "and not in use on a silent host or in another domain",
        cli_text(&r, "name"), age);
}

static int do_revive(struct cli_client *c, struct args *a)
{
    char age[64];
    msgpack_object r;
    int err = a->yes ? CLI_OK : confirm_revival(c, a);

    if (!err)
        err = cli_order(c, a, "disk.revive",
                        CLI_PARAMS(P_TEXT("disk", a->arg[0]), P_FLAG("force", a->force)), &r);
    if (err || a->json)
        return err;

    describe_age(cli_get_number(&r, "stale_since", 0), age, sizeof age);
    printf("%s is the primary copy again, without the writes since %s\n", cli_text(&r, "name"),
           age);
    if (cli_get(&r, "storage"))
        printf("for a guest's configuration:  disk = [ '%s,%s,xvda,w' ]\n", cli_text(&r, "adopted"),
               cli_text_is(&r, "storage", "qcow2") ? "qcow2" : "raw");
    else
        say_how(cli_text(&r, "name"), or_empty(cli_text(&r, "device")));
    return CLI_OK;
}

static const struct cli_option revive_options[] = {
    CLI_FLAG("yes", 'y', yes, "Don't ask whether the primary copy is lost for good."),
    CLI_FLAG("force", 'F', force,
             "Revive it although another host has a newer copy, or it is half overwritten."),
    {0}};
static const struct cli_option create_options[] = {
    CLI_VALUE("copy", 0, "IMAGE[:SIZE]", disk,
              "Copy an image, with zeros after it up to SIZE, like root.img:4G."),
    {0}};
static const struct cli_option move_options[] = {
    CLI_FLAG("force", 'F', force, "Move it although the pool has less redundancy or encryption."),
    {0}};
static const struct cli_option remove_options[] = {
    CLI_FLAG("force", 'F', force,
             "Remove it although it is the primary copy or may be the last one, and what is on it "
             "is lost. Nothing is asked then."),
    CLI_YES,
    {0}};

const struct cli_command cli_disk_commands[] = {
    {.name = "disk",
     .args = "COMMAND",
     .what = "Manage disks that migrate with their guests.",
     .text =
         "The hosts need no shared storage. While a disk is copied to another host the guest runs "
         "on, and its writes go to both hosts. The primary copy changes hosts at the same moment "
         "as the guest; if anything fails before that, the guest goes on where it was.\n"
         "primary copy\tThe copy on which the guest runs, or from which it is started.\n"
         "arriving\tA copy that is not complete yet.\n"
         "stale copy\tWhat a disk was when its guest migrated away. Violin starts no "
         "guest from it. A migration back copies only what has changed since; when space is "
         "needed, the oldest is removed first, but only while another host has the primary copy. "
         "As long as the host remembers the migration, `violin disk list` says where the disk "
         "went.\n"
         "Where a command takes a DISK, that is its name or its id. SIZE is like 512M, 10G or 64T. "
         "At most 16 writable disks of a guest can migrate. Swap is a disk like any other."},
    {.name = "disk list",
     .args = "",
     .what = "List the disks on this host, and the space that is left.",
     .call = {"disk.list", NULL, print_disks}},
    {.name = "disk create",
     .waits = true,
     .args = "NAME [SIZE]",
     .what = "Create a disk on this host, empty or as a copy of an image.",
     .text = "All of its space is reserved at once, in `disk-pool` or `disk-folder`. The command "
             "prints how a guest gets the disk: with `violin disk attach`, or by a line in its "
             "configuration file if `xl create` starts it.",
     .options = create_options,
     .ask = do_create},
    {.name = "disk show",
     .finds = "disk",
     .args = "DISK",
     .what = "Show a disk, and the copies that other hosts of the domain have.",
     .call = {"disk.show", "disk", print_disk}},
    {.name = "disk grow",
     .waits = true,
     .finds = "disk",
     .args = "DISK SIZE",
     .what = "Enlarge a disk, also while its guest runs.",
     .text =
         "A disk that was made with its guest is named after it, like web-1-xvda. `violin -H HOST "
         "disk list` shows those of another host.\n"
         "SIZE is the whole new size. A disk never shrinks, and doesn't grow while it migrates. "
         "Violin extends an LVM volume of yours, and clears its new part. Enlarge a zvol or a "
         "qcow2 file with its own tool: Violin notices that.\n"
         "A protected guest's standby copy must catch up, and the guest isn't protected until "
         "that is whole.",
     .ask = do_grow},
    {.name = "disk move",
     .waits = true,
     .finds = "disk",
     .args = "DISK",
     .what = "Move a disk into its host's pool, also while its guest runs.",
     .text = "The setting `disk-pool` names the pool. The disk keeps its name and its device. A "
             "former file in `disk-folder` is deleted, and a volume or file of your own stays as a "
             "stale copy. A protected guest's disk can't move.",
     .options = move_options,
     .ask = do_move},
    {.name = "disk attach",
     .waits = true,
     .args = "DISK GUEST [DEVICE]",
     .what = "Give a disk to a guest, whether it runs or is off.",
     .text =
         "DEVICE is how the guest sees it, like xvdb; the default is the next free name, for an "
         "HVM guest from xvdg on. A guest "
         "that violin made has the disk at its next start, too. The disk must be on the guest's "
         "host: `violin guest add-disk` creates one there, and attaches it.",
     .ask = do_attach},
    {.name = "disk detach",
     .waits = true,
     .finds = "disk",
     .args = "DISK",
     .what = "Take a disk away from the guest that has it.",
     .text = "A guest that violin made does not have the disk at its next start, either. From then "
             "on, the disk stays when the guest is removed, even if it is attached again.",
     .ask = do_detach},
    {.name = "disk adopt",
     .args = "NAME PATH",
     .what = "Let a disk that exists already migrate with its guest.",
     .text = "PATH is a block device, like a volume of LVM, or a raw file. It is used as it is. "
             "Shut the guest down, adopt the disk, put the line that is printed into the place of "
             "the old one in the guest's configuration file, and start the guest.\n"
             "The disk must be below a directory that `disk-adopt` in the configuration names, and "
             "must be neither mounted nor in use. A device needs a name that stays the same after "
             "a boot, as in a volume group or in `/dev/disk/by-id`.",
     .ask = do_adopt},
    {.name = "disk revive",
     .args = "DISK",
     .what = "Make this host's stale copy the primary one, when that is lost.",
     .text = "It says how old the copy is, and asks first. It refuses while another host of the "
             "domain has the primary copy. Afterwards, give the disk to a guest with `xl create` "
             "or `violin disk attach`.",
     .options = revive_options,
     .ask = do_revive},
    {.name = "disk remove",
     .deletes = true,
     .args = "DISK",
     .what = "Remove a disk that no guest has.",
     .text = "It refuses a disk that a guest has or is started from, and a copy that is arriving. "
             "An adopted disk keeps its bytes in any case. A stale copy needs `--force` unless "
             "another host confirms that it has the primary one.",
     .options = remove_options,
     .ask = do_remove},
    {.name = NULL}};
