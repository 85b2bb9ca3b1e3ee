/* `violin env create`, `start`, `stop`, `remove` and `jobs`: environments and the guests that
 * violin makes for them. */
#include <string.h>

#include "peer/base/array.h"
#include "peer/base/text.h"
#include "peer/client/commands/env/file.h"
#include "peer/client/commands/internal.h"
#include "peer/common/config/node_list.h"
#include "peer/client/commands/guest/config.h"

static const struct cli_field guest_fields[] = {{"name", "GUEST", CLI_TEXT},
                                                {"host", "HOST", CLI_TEXT},
                                                {"state", "STATE", CLI_TEXT},
                                                {"why", "WHY", CLI_TEXT},
                                                {NULL, NULL, CLI_TEXT}};

/* Violin hasn't made them, or their host is silent. */
static int left_elsewhere(const msgpack_object *job)
{
    const char *name = cli_text(job, "environment");
    return cli_fail("%.0f guest(s) of %s are in another domain (%s) and stay as they are: to bring "
                    "them back, use `violin env move %s DOMAIN`",
                    cli_get_number(job, "elsewhere", 0), name, cli_text(job, "where"), name);
}

static bool has_guest(const msgpack_object *job, const char *name)
{
    for (const msgpack_object *g = NULL; cli_each(cli_get(job, "guests"), &g);)
        if (cli_text_is(g, "name", name))
            return true;
    return false;
}

static void name_recovered(const char *env, const msgpack_object *job)
{
    if (cli_get(job, "recovered_on"))
        fprintf(stderr,
                "violin: warning: the recovered guests of %s on %s stay as they are until somebody "
                "chooses: see `violin status`\n",
                env, cli_text(job, "recovered_on"));
}

/* A start or a stop reaches only nodes, which its last line doesn't say. */
static void name_skipped(const struct cli_client *c, const char *env, const msgpack_object *job)
{
    bool starts = cli_text_is(job, "kind", "start");
    char names[CLI_TEXT_MAX] = "", name[HV_NAME_MAX];
    struct cli_client line;
    if (!starts && !cli_text_is(job, "kind", "stop"))
        return;

    cli_client_beside(&line, c, "");
    line.silent = true;
    const msgpack_object *r = cli_peek(&line, "guests.all", CLI_PARAM("env", env));
    for (const msgpack_object *g = NULL; cli_each(cli_get(r, "guests"), &g);) {
        bool is_left = cli_text_is(g, "environment", env) &&
                       cli_text_is(g, "state", starts ? "off" : "running");

        if (is_left && cli_get_text(g, "name", name, sizeof name) && !has_guest(job, name))
            vi_text_item(names, sizeof names, ", ", "%s", name);
    }
    cli_disconnect(&line);

    if (names[0] && starts) /* as their autostart says, or because they are no nodes */
        fprintf(stderr,
                "violin: warning: these guests of %s stay off: %s. Use `violin guest start`\n", env,
                names);
    else if (names[0])
        cli_falls_short("these guests of %s still run: %s. Use `violin guest stop`", env, names);
}

static int run_and_show(struct cli_client *c, const struct args *a, const char *method,
                        const struct cli_param *p, const char *done)
{
    msgpack_object job = {.type = MSGPACK_OBJECT_NIL};
    const msgpack_object *guests;
    int err = cli_run_job(c, a, method, p, &job);
    if (a->json && (err == CLI_OK || (err == CLI_FAILED && job.type != MSGPACK_OBJECT_NIL)))
        cli_json_result(c, &job);
    guests = err ? NULL : cli_get(&job, "guests");
    if (!a->json && cli_length(guests))
        cli_table(guests, guest_fields, "");
    if ((!err || err == CLI_FAILED) && cli_get_number(&job, "elsewhere", 0) > 0)
        return left_elsewhere(&job);
    if (!err && !a->json)
        name_recovered(a->arg[0], &job);
    if (err == CLI_FAILED && !a->json)
        cli_name_failed(&job, 2);
    if (!err && a->n < 2)
        name_skipped(c, a->arg[0], &job);
    if (!err && !a->json && done)
        printf("%s\n", done);
    return err;
}

/* ---- create ---- */

int cli_env_options(struct envfile *f, const struct args *a)
{
    const struct cli_option *o;
    char why[200];

    envfile_defaults(f);
    for (unsigned i = 0; (o = cli_option_at(a->command, i)); i++) {
        const char *key = strcmp(o->name, "append") ? o->name : "command-line";
        bool is_setting = o->at != offsetof(struct args, timeout);
        const char *value = is_setting ? cli_option_text(a, o) : NULL;
        if (value && envfile_set_option(f, key, value, why, sizeof why))
            return cli_usage("%s", why);
    }
    return envfile_set(f, "name", a->arg[0], why, sizeof why) ? cli_usage("%s", why) : CLI_OK;
}

bool cli_env_run_time(struct envfile *f, const struct args *a)
{
    char why[200];

    envfile_defaults(f);
    if (!a->run_time || !envfile_set_option(f, "run-time", a->run_time, why, sizeof why))
        return true;
    cli_usage("%s", why);
    return false;
}

/* A script's variable may be unset. */
static void warn_if_empty(const char *option, const char *value)
{
    if (value && !value[0])
        fprintf(stderr, "violin: warning: `--%s` is empty, and is ignored\n", option);
}

int cli_env_more_options(struct envfile *f, const struct args *a)
{
    char why[200];

    for (unsigned i = 0; i < a->n_disks; i++)
        if (envfile_set(f, a->disk[i].key, a->disk[i].text, why, sizeof why))
            return cli_usage("%s", why);
    for (unsigned i = 0; i < a->n_listed; i++)
        if (envfile_set(f, a->listed[i].key, a->listed[i].text, why, sizeof why))
            return cli_usage("%s", why);
    for (unsigned i = 0; i < a->n_listed; i++)
        warn_if_empty(a->listed[i].key, a->listed[i].text);
    warn_if_empty("user-data", a->user_data);
    warn_if_empty("gateway", a->gateway);
    warn_if_empty("network", a->network);
    f->strict = a->strict;
    f->spread = a->spread;
    return envfile_check(f, why, sizeof why) ? cli_usage("%s", why) : cli_env_read_seed(f, NULL);
}

/* Writes "image=a,copy=b:4096,disk=512" with sizes in MiB, and returns true. If all are images,
 * only their names are written, "a,b", and false is returned: env.make takes those as `images`, and
 * the other form as `disks`. */
static bool write_disks(const struct envfile *f, char *out, size_t cap)
{
    static const char *const words[] = {
        [ENVFILE_IMAGE] = "image=", [ENVFILE_COPY] = "copy=", [ENVFILE_EMPTY] = "disk="};
    bool writable = f->cloud.image[0] || f->cdrom[0];
    out[0] = '\0';
    if (f->cloud.image[0])
        vi_text_add(out, cap, "cloud=%s", f->cloud.image);
    if (f->cloud.mib)
        vi_text_add(out, cap, ":%llu", (unsigned long long)f->cloud.mib);
    for (unsigned i = 0; i < f->n_disks; i++)
        writable |= f->disk[i].kind != ENVFILE_IMAGE;
    for (unsigned i = 0; i < f->n_disks; i++) {
        const struct envfile_disk *d = &f->disk[i];
        vi_text_item(out, cap, ",", "%s%s", writable ? words[d->kind] : "", d->image);
        if (d->mib)
            vi_text_add(out, cap, "%s%llu", d->kind == ENVFILE_COPY ? ":" : "",
                        (unsigned long long)d->mib);
    }
    if (f->cdrom[0])
        vi_text_item(out, cap, ",", "cdrom=%s", f->cdrom);
    return writable;
}

void cli_write_env(struct cli_env_params *out, const struct envfile *f, bool add, bool head,
                   unsigned first, unsigned guests, bool check)
{
    bool writable = write_disks(f, out->disks, sizeof out->disks);
    const struct cli_param all[ARRAY_SIZE(out->param)] = {
        P_TEXT_IF(f->type[0], "type", f->type),
        P_NUMBER_IF(f->priority != ENVFILE_UNSAID, "priority", f->priority),
        P_RUN_TIME(f),
        P_FLAG("all_cpu_features", f->all_features == 1),
        P_FLAG("spread", f->spread),
        P_FLAG("check", check),
        P_TEXT("name", f->name),
        P_NUMBER("guests", guests),
        P_NUMBER("first", first),
        P_NUMBER("head", head),
        P_TEXT("head_host", f->head_host),
        P_NUMBER_IF(f->head_memory, "head_mib", f->head_memory),
        P_NUMBER_IF(f->head_vcpus, "head_vcpus", f->head_vcpus),
        P_NUMBER("add", add),
        P_NUMBER("shares", f->shares),
        P_NUMBER("strict", f->strict),
        P_NUMBER("memory_mib", envfile_memory(f)),
        P_NUMBER("max_mib", f->max_memory),
        P_NUMBER("vcpus", f->vcpus),
        P_NUMBER("weight", f->weight),
        P_TEXT("kernel", f->kernel),
        P_TEXT("ramdisk", f->ramdisk),
        P_TEXT(writable ? "disks" : "images", out->disks),
        P_TEXT("cmdline", f->cmdline),
        P_TEXT("network", f->network),
        P_TEXT("on_poweroff", f->on_poweroff),
        P_TEXT("on_reboot", f->on_reboot),
        P_TEXT("on_crash", f->on_crash),
        P_TEXT_IF(f->firmware[0], "firmware", f->firmware),
        P_TEXT_IF(f->keys_text[0], "ssh_keys", f->keys_text),
        P_TEXT_IF(f->user_data_text[0], "user_data", f->user_data_text),
        P_TEXT_IF(f->gateway[0], "gateway", f->gateway),
        P_TEXT_IF(f->dns[0], "dns", f->dns),
        /* Guests that are to be protected must be made at home. */
        P_TEXT_IF(f->allow[0] && !envfile_protects(f), "allow", f->allow),
        {.key = NULL}};

    memcpy(out->param, all, sizeof all);
}

unsigned cli_env_allow_option(const struct args *a, char out[ENVFILE_ALLOW])
{
    unsigned n = 0;

    out[0] = '\0';
    for (unsigned i = 0; i < a->n_listed; i++)
        if (!strcmp(a->listed[i].key, "allow")) {
            vi_text_item(out, ENVFILE_ALLOW, ",", "%s", a->listed[i].text);
            n++;
        }
    return n;
}

/* An environment without guests, for those that `xl create` makes. */
static int create_empty(struct cli_client *c, const struct args *a, const char *allow)
{
    struct cli_numbers n = CLI_NUMBERS_OF(c, "env.create");
    struct envfile f;
    int err;
    if (!cli_env_run_time(&f, a))
        return CLI_USAGE;
    const struct cli_param *p = CLI_PARAMS(
        cli_number_param(&n, "priority", "`--priority`", a->priority, 0), P_TEXT("name", a->arg[0]),
        cli_number_param(&n, "shares", "`--shares`", a->shares ? a->shares : "100", 1),
        P_RUN_TIME(&f), P_FLAG("strict", a->strict), P_TEXT("bridge", a->bridge),
        P_TEXT_IF(allow[0], "allow", allow));
    err = n.is_wrong ? CLI_USAGE : cli_env_show(c, a, "env.create", p);
    return err == CLI_EXISTS ? cli_env_again(c, a, NULL) : err;
}

static int do_create(struct cli_client *c, struct args *a)
{
    struct envfile f;
    struct cli_env_params p;
    char allow[ENVFILE_ALLOW];
    bool has_other_lists = a->n_listed > cli_env_allow_option(a, allow);
    int err;
    if (a->bridge && !a->bridge[0])
        return cli_usage("`--bridge` needs the name of a bridge, like xenbr0");
    if (!a->guests && !a->head && !a->type && !a->kernel && !a->ramdisk && !a->n_disks &&
        !a->memory && !a->max_memory && !a->vcpus && !a->weight && !a->append && !a->network &&
        !a->on_poweroff && !a->on_reboot && !a->on_crash && !a->spread && !a->cloud &&
        !has_other_lists && !a->user_data && !a->gateway && !a->cdrom && !a->firmware &&
        !a->all_features)
        return create_empty(c, a, allow);
    if ((err = cli_env_options(&f, a)) || (err = cli_env_more_options(&f, a)))
        return err;
    if (a->bridge)
        return cli_env_make_on_bridge(c, a, &f);
    cli_write_env(&p, &f, false, f.head, 1, (unsigned)f.guests, false);
    err = run_and_show(c, a, "env.make", p.param, NULL);
    return err == CLI_EXISTS ? cli_env_again(c, a, &f) : err;
}

/* ---- start, stop, remove, jobs ---- */

static int by_name(struct cli_client *c, const struct args *a, const char *method, const char *done)
{
    struct envfile f;
    char text[160], nodes[NODE_LIST_TEXT] = "";
    if (!cli_env_run_time(&f, a))
        return CLI_USAGE;

    for (unsigned i = 1; i < a->n; i++)
        if (!vi_text_item(nodes, sizeof nodes, ",", "%s", a->arg[i]))
            return cli_usage("the list of nodes is too long: use ranges, as in `1-32`");

    snprintf(text, sizeof text, "%.100s is %s", a->arg[0], done);
    return run_and_show(c, a, method,
                        CLI_PARAMS(P_TEXT("name", a->arg[0]), P_TEXT_IF(a->n > 1, "nodes", nodes),
                                   P_FLAG("force", a->force), P_FLAG("save", a->save),
                                   P_RUN_TIME(&f)),
                        a->n > 1 ? NULL : text);
}

static int do_start(struct cli_client *c, struct args *a)
{
    return by_name(c, a, "env.start", "started");
}

static int do_stop(struct cli_client *c, struct args *a)
{
    return by_name(c, a, "env.stop", a->save ? "saved" : "stopped");
}

/* A host that has just started may not know of other hosts' guests yet. So an environment for which
 * Violin has made some never counts as empty. */
static int look_up_removal(struct cli_client *c, const struct args *a, void *unused,
                           char loss[CLI_LOSS_MAX])
{
    const char *env = a->arg[0];
    char names[CLI_LOSS_MAX] = "", owner[CLI_TEXT_MAX] = "";
    msgpack_object shown;
    (void)unused;
    int err = cli_call(c, "env.show", CLI_PARAM("name", env), &shown);
    if (err)
        return err;

    bool has_made = cli_is_true(&shown, "made");
    if (cli_get(&shown, "grant.owner"))
        snprintf(owner, sizeof owner, ", which belongs to %s,", cli_text(&shown, "grant.owner"));

    const msgpack_object *all = cli_peek(c, "guests.all", CLI_PARAM("env", env));
    for (const msgpack_object *g = NULL; cli_each(cli_get(all, "guests"), &g);)
        vi_text_item(names, sizeof names, ", ", "%s on %s (%s)", cli_text(g, "name"),
                     cli_text(g, "host"), cli_text(g, "state"));
    if (!all || cli_length(cli_get(all, "missing")))
        vi_text_item(names, sizeof names, ", ", "perhaps guests on hosts that don't answer");

    if (names[0] || has_made)
        vi_text_add(loss, CLI_LOSS_MAX,
                    "this deletes %s%s and its nodes, with their disks. It has %s", env, owner,
                    names[0] ? names : "no known guests");
    return CLI_OK;
}

static int do_remove(struct cli_client *c, struct args *a)
{
    bool of_bridge = cli_get(cli_peek(c, "env.show", CLI_PARAM("name", a->arg[0])), "lan");
    int err;
    if (!a->force && !of_bridge && cli_env_has_snapshots(c, a->arg[0]))
        return cli_fail("the guests of %s have snapshots, which go with their disks: add `--force`",
                        a->arg[0]);
    if (!a->force && !a->yes && (err = cli_confirm_stakes(c, a, look_up_removal, NULL)))
        return err;

    return by_name(c, a, "env.remove", "removed");
}

static int do_jobs(struct cli_client *c, struct args *a)
{
    static const struct cli_field fields[] = {
        {"id", "ID", CLI_SHORT_ID},  {"environment", "ENVIRONMENT", CLI_TEXT},
        {"kind", "WHAT", CLI_TEXT},  {"phase", "PHASE", CLI_TEXT},
        {"done", "DONE", CLI_COUNT}, {"total", "OF", CLI_COUNT},
        {"why", "WHY", CLI_TEXT},    {NULL, NULL, CLI_TEXT}};
    return cli_ask(c, a, "env.jobs", NULL, fields,
                   "no guests were made, started, stopped or removed from here lately");
}

/* ---- the commands ---- */

static const struct cli_option create_options[] = {
    CLI_VALUE(
        "shares", 's', "N", shares,
        "The environment's part of a CPU that is short, compared with others; the default is 100."),
    CLI_VALUE("priority", 'p', "N", priority,
              "0 to 100; the default is 50. When a host is short, lower priorities give way."),
    CLI_VALUE(
        "run-time", 0, "TIME", run_time,
        "Make it a job that needs about this long, like 20m or 02:00:00. It waits for its turn on "
        "whole CPUs: see `violin queue`."),
    CLI_FLAG("strict", 'x', strict, "Let guests send only with their own MAC and IP addresses."),
    CLI_VALUE("allow", 0, "DOMAIN", listed,
              "Allow it in this other domain, and make its guests there if this one lacks the "
              "CPUs. It may be repeated."),
    CLI_VALUE("bridge", 0, "BRIDGE", bridge,
              "Take the guests on this existing bridge, like xenbr0; `none` takes those without a "
              "network interface."),
    CLI_VALUE("guests", 'G', "N", guests, "Make this many guests from images, at most 64."),
    CLI_VALUE("cloud", 0, "IMAGE[:SIZE]", cloud,
              "Boot a stock cloud image, qcow2 or raw. Each guest gets a copy of SIZE, like 20G."),
    CLI_VALUE("ssh-key", 0, "FILE", listed,
              "Let the public keys in this file log in as the cloud image's default user. It may "
              "be repeated."),
    CLI_VALUE("user-data", 0, "FILE", user_data, "Give this file to cloud-init in each guest."),
    CLI_CHOICE("type", 0, "TYPE", type,
               "pvh or hvm. An hvm guest has an emulated PC around it; that is the default only "
               "with `--cdrom`, `--firmware`, or a cloud image that GRUB for Xen can't boot.",
               "pvh hvm"),
    CLI_CHOICE("firmware", 0, "KIND", firmware,
               "What boots an hvm guest: bios or uefi; the default is bios.", "bios uefi"),
    CLI_VALUE("cdrom", 0, "IMAGE", cdrom,
              "Give all guests this disc. They boot it until their first disk has a system."),
    CLI_VALUE("kernel", 0, "IMAGE", kernel,
              "The kernel that the guests boot; needed for all but hvm guests with a disk."),
    CLI_VALUE("ramdisk", 0, "IMAGE", ramdisk, "The ramdisk that the guests boot."),
    CLI_VALUE("image", 0, "IMAGE", disk, "Give all guests this image as a read-only disk."),
    CLI_VALUE("copy", 0, "IMAGE[:SIZE]", disk,
              "Give each guest a writable copy of an image, with zeros after it up to SIZE."),
    CLI_VALUE("disk", 0, "SIZE", disk, "Give each guest an empty writable disk, like 10G."),
    CLI_VALUE(
        "head", 0, "[HOST]", head,
        "Make one more guest, the head, with a second network interface outside; use --head=HOST."),
    CLI_VALUE("memory", 'M', "MIB", memory,
              "Memory of each guest, in MiB or like 512M or 2G; the default is 256, and 1024 with "
              "`--cloud` or `--cdrom`."),
    CLI_VALUE("max-memory", 0, "MIB", max_memory,
              "Memory to which a guest can grow; the default is twice its memory for pvh, and its "
              "memory for hvm and cloud images."),
    CLI_VALUE("vcpus", 0, "N", vcpus, "CPUs of each guest; the default is 1."),
    CLI_CHOICE("all-cpu-features", 0, "yes|no", all_features,
               "Whether the guests see all CPU features of their host, which may keep them there. "
               "The default is no: they see those that all hosts of the domain have.",
               "yes no"),
    CLI_VALUE("head-memory", 0, "MIB", head_memory, "Less memory for the head than for a node."),
    CLI_VALUE("head-vcpus", 0, "N", head_vcpus, "Fewer CPUs for the head than for a node."),
    CLI_VALUE("weight", 0, "N", weight, "Scheduler weight of each guest; the default is 256."),
    CLI_VALUE("append", 0, "TEXT", append, "The kernel's command line."),
    CLI_VALUE("network", 0, "NET", network,
              "An IPv4 network like 10.9.0.0/24, from which violin gives each guest an address."),
    CLI_VALUE("gateway", 0, "ADDRESS", gateway,
              "The router in NET, for guests from a cloud image."),
    CLI_VALUE("dns", 0, "ADDRESSES", listed, "Up to 3 name servers for them, separated by commas."),
    CLI_CHOICE("on-poweroff", 0, "ACTION", on_poweroff,
               "What happens when a guest powers off: destroy, restart or preserve; the default is "
               "destroy.",
               "destroy restart preserve"),
    CLI_CHOICE("on-reboot", 0, "ACTION", on_reboot,
               "What happens when a guest reboots; the default is restart.",
               "destroy restart preserve"),
    CLI_CHOICE("on-crash", 0, "ACTION", on_crash,
               "What happens when a guest crashes; the default is destroy.",
               "destroy restart preserve"),
    CLI_FLAG("spread", 0, spread,
             "Never run two of the guests on one host, now and later; at most 16 guests."),
    {0}};
static const struct cli_option start_options[] = {
    CLI_VALUE(
        "run-time", 0, "TIME", run_time,
        "How long this job needs, like 20m or 02:00:00. It becomes the environment's `run-time` if "
        "that has none, or if all nodes start. With 0, no node takes turns any more."),
    {0}};
static const struct cli_option stop_options[] = {
    CLI_FLAG("force", 'F', force,
             "Destroy guests that do not power off within 60 s, and discard saved memory."),
    CLI_FLAG("save", 0, save,
             "Write their memory to files on their hosts, all at once, and end them without a "
             "shutdown. `violin env start` lets them go on from there."),
    {0}};
static const struct cli_option remove_options[] = {
    CLI_FLAG("force", 'F', force,
             "Remove guests even if they run or have snapshots, and don't ask."),
    CLI_YES,
    {0}};

const struct cli_command cli_env_create_commands[] = {
    {.name = "env create",
     .waits = true,
     .args = "NAME",
     .what = "Create an environment, of an existing bridge or with new guests.",
     .text =
         "With `--bridge`, the guests on that bridge are the environment, on all hosts, and run on "
         "as they are. Give the command on a host that has the bridge. Other hosts use theirs once "
         "a frame has proved that it is the same LAN, and get that LAN over the overlay otherwise. "
         "New guests of `--guests` are made on it, too.\n"
         "Without `--guests` and the options after that, the environment has no guests yet. "
         "The command prints the line for the configuration files of guests that `xl create` "
         "makes.\n"
         "With them, violin makes the guests on the hosts that fit best: all of them or none, even "
         "if hosts or peers fail midway. They are called NAME-1 to NAME-N, and have MAC addresses "
         "that follow from the environment and their number. The command shows progress; the work "
         "goes on without it.\n"
         "Their vCPUs count as busy, like those of other guests that have just started. If this "
         "domain lacks the capacity and one of `--allow` has more, all but the head are made "
         "there, within its limits. If that fails, they are made here. The command says so in both "
         "cases.\n"
         "If the environment exists already and is as described here, the command says so and "
         "succeeds. `violin env apply` changes one.\n"
         "IMAGE\tA name that `violin image list` shows, the name of a file in this host's "
         "`image-dirs`, or its BLAKE2b-256 in hexadecimal digits. A host that doesn't have it "
         "fetches it first, for up to 30 minutes.\n"
         "Disks\tAt most 4 of `--image`, `--copy` and `--disk`, which become xvda, xvdb and so on "
         "in the order in which they are given. An `--image` is the same for all guests, and can't "
         "be written to: the image's own init keeps changes in memory (tmpfs). Writable disks "
         "migrate with their guest and are removed with it (see `violin disk`); its host starts "
         "it, even after a reboot, only from the primary copy.\n"
         "Cloud images\tThe image becomes xvda. The last disk is the guest's own seed, from which "
         "cloud-init takes its name, address, keys, user data and violin-report. These are two of "
         "the 4 disks. The hosts need `qemu-img`. See violin-clusters(7).\n"
         "Head\tA guest called NAME-head. Its second network interface is in the bridge that "
         "`outside-bridge` names in its host's configuration, and it stays in its domain. If no "
         "host has such a bridge, nothing is made.\n"
         "Command line\tAt most 191 characters. `%n` is the guest's number, `%N` its name, `%a` "
         "its address, `%p` the prefix of NET, and `%%` a percent sign. Violin adds "
         "`violin.name=NAME-1`, with a read-only first disk `violin.root=tmpfs`, and with "
         "`--network` `violin.address=ADDRESS/PREFIX`.\n"
         "Addresses\tGuest n has 10 + n in NET, and the head 1.\n"
         "What an image's init must do is in violin(8), below GUESTS MADE FROM IMAGES.",
     .options = create_options,
     .stray = "bridge",
     .ask = do_create},
    {.name = "env start",
     .waits = true,
     .args = "ENV [NODES...]",
     .what = "Start the guests that violin made for an environment.",
     .text =
         "NODES is a list like `1-4,7`, `head` or `job-[1-4,7]`; without it, all start. In mode "
         "`auto`, stopped nodes first migrate to free CPUs, together and with their disks, "
         "also to an allowed domain.\n"
         "`env start`, `env stop` and `env remove` reach the guests on all hosts of this "
         "domain. In the environment's home, they also reach those in other domains.\n"
         "The host on which a guest runs keeps what it was made from. After a reboot it starts "
         "those that it owns and that were not stopped, unless the configuration has "
         "`start-guests = \"no\"`. A guest whose migration is undecided is not started, and "
         "`violin status` warns of it. A guest that powered itself off stays off until `env "
         "start` or a reboot of the host.\n"
         "Guests start in the order that `violin guest set` has given them, and those with "
         "`--autostart no` stay off. So do those from `violin guest create` and clones.\n"
         "A job first waits for its turn, as `violin queue` shows. That goes on without the "
         "command, and after a restart.\n"
         "A protected guest that is off on an absent host is started on its standby.",
     .options = start_options,
     .fails = "guests are out of reach, or could not be started",
     .ask = do_start},
    {.name = "env stop",
     .waits = true,
     .args = "ENV [NODES...]",
     .what = "Stop the guests that violin made for an environment.",
     .text = "Asks all or the listed ones to power off, in the reverse of their start order. A "
             "guest that has not "
             "done so after 60 s stays, "
             "unless `--force` is given. If other guests of the environment still run, the command "
             "names them, and ends with 4.",
     .options = stop_options,
     .fails = "guests are out of reach, or still run",
     .ask = do_stop},
    {.name = "env remove",
     .deletes = true,
     .waits = true,
     .args = "ENV",
     .what = "Remove an environment and the guests that violin made for it.",
     .text = "Guests that `xl create` made, or that were restored under a new name, are left "
             "alone: stop those first. Guests in another domain are removed there. After a "
             "recovery, only the originals are removed until somebody chooses.\n"
             "An environment of your own bridge stays until its migrated and created guests are "
             "released or removed.\n"
             "The guests' disks are deleted. Unless the environment is empty, the command lists "
             "the guests and asks at a terminal, and needs `--yes` or `--force` elsewhere.",
     .options = remove_options,
     .ask = do_remove},
    {.name = "env jobs",
     .args = "",
     .what = "Show what was asked of this host for its environments lately.",
     .text = "These are details. `violin operation list` shows all kinds of work.",
     .ask = do_jobs},
    {.name = NULL}};
