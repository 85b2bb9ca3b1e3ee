/* `violin guest create`. */
#include <arpa/inet.h>
#include <string.h>

#include "peer/base/array.h"
#include "peer/base/text.h"
#include "peer/client/commands/backup/internal.h"
#include "peer/client/commands/guest/config.h"

/* ---- from a file ---- */

static int create_from_file(struct cli_client *c, const struct args *a, msgpack_object *r)
{
    struct cli_guest_config g = {"guest.create", .guest = P_TEXT("name", a->arg[0])};
    const char *other = a->n_disks ? a->disk[0].key : a->n_listed ? a->listed[0].key : NULL;
    const struct cli_option *o;

    for (unsigned i = 0; (o = cli_option_at(a->command, i)); i++)
        if (cli_option_text(a, o) && !vi_text_has_word(" file timeout ", o->name, ' '))
            other = o->name;
    if (other)
        return cli_usage("the file says all about the guest, also its network: leave out `--%s`",
                         other);

    int err = cli_config_read(&g, a->file);
    return err ? err : cli_config_submit(c, a, &g, r);
}

/* ---- from images ---- */

static int check_address(const struct args *a, const struct envfile *f)
{
    char address[INET_ADDRSTRLEN], more;
    struct in_addr parsed;
    unsigned prefix;

    if (!a->address && (f->gateway[0] || f->dns[0]))
        return cli_usage(
            "`--gateway` and `--dns` need `--address`: without it, the guest asks DHCP");
    if (!a->address)
        return 0;

    bool is_valid = sscanf(a->address, "%15[0-9.]/%2u%c", address, &prefix, &more) == 2 &&
                    inet_pton(AF_INET, address, &parsed) == 1 && prefix >= 8 && prefix <= 30;
    if (!is_valid || !(ntohl(parsed.s_addr) << prefix) || !(~ntohl(parsed.s_addr) << prefix))
        return cli_usage("`%s` is not a guest's address: write one like 192.168.1.25/24",
                         a->address);
    return strcmp(address, f->gateway) ? 0 : cli_usage("the guest can't be its own `--gateway`");
}

/* The options mean what they do for an environment with one guest. */
static int read_options(struct envfile *f, const struct args *a)
{
    struct args of_env = *a;

    if (!a->n)
        return cli_usage(
            "what is its name? Use `violin guest create NAME --cloud IMAGE`, or `--file`");
    if (!a->cloud && !a->cdrom && !a->kernel && !a->n_disks)
        return cli_usage("what shall %s boot? Use `--cloud`, `--cdrom`, `--kernel` or `--file`",
                         a->arg[0]);

    of_env.env = of_env.address = NULL;
    of_env.arg[0] = "guest";
    int err = cli_env_options(f, &of_env);
    f->guests = 1;
    if (err || (err = cli_env_more_options(f, a)) || (err = check_address(a, f)))
        return err;

    snprintf(f->network, sizeof f->network, "%s", a->address ? a->address : "");
    return 0;
}

/* If one can't be had, the order says what is wrong with it. */
static void fetch_images(struct cli_client *c, const struct args *a, const struct envfile *f)
{
    const char *names[4 + ENVFILE_DISKS] = {f->cloud.image, f->cdrom, f->kernel, f->ramdisk};
    char path[PATH_MAX];

    for (unsigned i = 0; i < ENVFILE_DISKS; i++)
        names[4 + i] = f->disk[i].image;
    for (size_t i = 0; i < ARRAY_SIZE(names); i++)
        if (names[i][0] &&
            !cli_get(cli_peek(c, "image.show", CLI_PARAM("image", names[i])), "path"))
            (void)backup_fetch_image(c, a, names[i], path);
}

static int create_from_images(struct cli_client *c, const struct args *a, msgpack_object *r)
{
    struct cli_long_text keys, user_data;
    struct cli_env_params of_env;
    struct envfile f;
    int err = read_options(&f, a);
    if (err)
        return err;

    fetch_images(c, a, &f);
    if ((err = cli_send_text(c, f.keys_text, &keys)) ||
        (err = cli_send_text(c, f.user_data_text, &user_data)))
        return err;

    struct cli_param all[2 * ARRAY_SIZE(of_env.param)] = {P_TEXT("name", a->arg[0]),
                                                          P_TEXT("env", a->env),
                                                          P_LONG_TEXT("ssh_keys", keys),
                                                          P_LONG_TEXT("user_data", user_data)},
                             *end = all;
    while (end->key)
        end++;

    cli_write_env(&of_env, &f, false, false, 1, 1, a->check);
    for (const struct cli_param *p = of_env.param; p->key; p++)
        if (!vi_text_has_word(
                " name guests first head head_host add shares strict ssh_keys user_data ", p->key,
                ' '))
            *end++ = *p;

    if (!a->json && !a->check && f.cloud.image[0])
        fprintf(stderr, "creating %s from a copy of %s\n", a->arg[0], f.cloud.image);
    return cli_call(c, "guest.create", all, r);
}

/* ---- the command ---- */

static int start(const struct cli_client *c, const struct args *a, const char *name)
{
    /* A file's disks may be large, and its guest an old one. */
    enum cli_start where = c->other[0] ? CLI_START_HERE
                           : a->file   ? CLI_START_ANYWHERE
                                       : CLI_START_BEST;
    struct cli_client line;
    msgpack_object r;

    cli_client_beside(&line, c, c->other);
    line.quiet = true;
    int err = cli_start_guest(&line, a, name, where, &r);
    if (err)
        cli_fail("%s is created, but doesn't run yet: %s", name, line.error);
    else if (!a->json)
        printf("%s runs: `violin guest show %s` has its address\n", name, name);
    cli_disconnect(&line);
    return err;
}

static int do_create(struct cli_client *c, struct args *a)
{
    msgpack_object r;
    int err = (a->file ? create_from_file : create_from_images)(c, a, &r);
    if (err)
        return err;

    const char *name = cli_text(&r, "name");
    if (a->json) {
        cli_json(&r, true);
    } else {
        cli_print_doubts(&r);
        printf("%s %s created on %s%s\n", name, a->check ? "can be" : "is", cli_text(&r, "host"),
               a->off && !a->check ? ", and is off" : "");
        cli_print_stays(&r);
    }

    fflush(stdout);
    return a->off || a->check ? CLI_OK : start(c, a, name);
}

static const struct cli_option options[] = {
    CLI_VALUE("env", 0, "ENV", env,
              "The environment on whose network it is. It may be left out if there is only one."),
    CLI_VALUE("cloud", 0, "IMAGE[:SIZE]", cloud,
              "Boot a copy of a stock cloud image, on a disk of SIZE, like debian:20G."),
    CLI_VALUE("ssh-key", 0, "FILE", listed,
              "Let the public keys in this file log in as the cloud image's default user. It may "
              "be repeated."),
    CLI_VALUE("user-data", 0, "FILE", user_data, "Give this file to cloud-init."),
    CLI_VALUE("address", 0, "ADDRESS", address,
              "Its IPv4 address with the prefix, like 192.168.1.25/24; the default is DHCP."),
    CLI_VALUE("gateway", 0, "ADDRESS", gateway, "The router for a cloud image with `--address`."),
    CLI_VALUE("dns", 0, "ADDRESSES", listed, "Up to 3 name servers, separated by commas."),
    CLI_VALUE("memory", 'M', "MIB", memory,
              "Its memory, in MiB or like 4G; the default is 1G with `--cloud` or `--cdrom`, and "
              "256M otherwise."),
    CLI_VALUE("max-memory", 0, "MIB", max_memory, "The memory to which it can grow."),
    CLI_VALUE("vcpus", 0, "N", vcpus, "Its virtual CPUs; the default is 1."),
    CLI_VALUE("disk", 0, "SIZE", disk, "Give it an empty disk, like 10G."),
    CLI_VALUE("copy", 0, "IMAGE[:SIZE]", disk, "Give it a writable copy of an image."),
    CLI_VALUE("image", 0, "IMAGE", disk, "Give it an image as a read-only disk."),
    CLI_VALUE("cdrom", 0, "IMAGE", cdrom, "Boot this disc until its first disk has a system."),
    CLI_CHOICE("type", 0, "TYPE", type,
               "pvh or hvm; hvm is the default with `--cdrom`, `--firmware`, or a cloud image that "
               "GRUB for Xen can't boot.",
               "pvh hvm"),
    CLI_CHOICE("firmware", 0, "KIND", firmware, "bios, which is the default, or uefi.",
               "bios uefi"),
    CLI_VALUE("kernel", 0, "IMAGE", kernel, "The kernel that it boots."),
    CLI_VALUE("ramdisk", 0, "IMAGE", ramdisk, "The ramdisk of that kernel."),
    CLI_VALUE("append", 0, "TEXT", append, "The command line of that kernel."),
    CLI_CHOICE("on-crash", 0, "ACTION", on_crash,
               "What happens when it crashes; the default is destroy.", "destroy restart preserve"),
    CLI_VALUE("file", 0, "FILE", file,
              "Take all settings from this file in xl's syntax, or from standard input for `-`."),
    CLI_FLAG("off", 0, off, "Don't start it yet."),
    CLI_FLAG("check", 0, check, "Only say whether it can be created."),
    {0}};

const struct cli_command cli_guest_create_commands[] = {
    {.name = "guest create",
     .waits = true,
     .args = "[NAME]",
     .what = "Create one guest, from an image or a file of xl, and start it.",
     .text =
         "For example: `violin guest create mail --cloud debian:20G --memory 4G --env office "
         "--ssh-key me.pub`. `violin image add` adds an image, and `violin env create office "
         "--bridge xenbr0` makes your LAN an environment.\n"
         "The guest is created on this host, and migrates to start if that lacks memory. One from "
         "an image also does if it lacks CPUs here, and another host has more. "
         "`violin --host HOST guest create` chooses its host. No other guest may have its "
         "name, UUID, MAC address or writable disk, even one that is off.\n"
         "The paths in a file mean this host. Kernels and discs become images, and disks are "
         "adopted as by `violin disk adopt`. After a change of the file, use `violin "
         "guest apply`.\n"
         "`violin env resize` and `env remove` leave the guest alone. `violin guest remove NAME "
         "--disks` deletes it.",
     .options = options,
     .fails = "it isn't created, or doesn't run in the end",
     .ask = do_create},
    {.name = NULL}};
