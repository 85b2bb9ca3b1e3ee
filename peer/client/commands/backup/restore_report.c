/* What `violin guest restore` says in the end. */
#include <ctype.h>
#include <jansson.h>
#include <string.h>

#include "peer/base/text.h"
#include "peer/client/commands/backup/internal.h"

#define LIST 2048

static void print_networks(const msgpack_object *r, const struct manifest *m, bool reseeded)
{
    char list[LIST] = "";

    for (const msgpack_object *i = NULL; cli_each(cli_get(r, "interfaces"), &i);)
        vi_text_item(list, sizeof list, ", ", "%s",
                     cli_get(i, "environment") ? cli_text(i, "environment") : "`outside-bridge`");
    if (list[0])
        printf("Its networks: %s\n", list);

    if (!cli_is_true(r, "new") || !cli_is_true(r, "shares_network"))
        return;
    printf("It has a UUID and MAC addresses of its own, but shares a network with %s, and %s.\n",
           m->guest.name, reseeded ? "asks DHCP for its address" : "may take its IP addresses");
}

static void print_disks(const msgpack_object *r)
{
    char list[LIST] = "";

    for (const msgpack_object *k = NULL; cli_each(cli_get(r, "storage"), &k);) {
        const char *path = cli_get(k, "path") ? cli_text(k, "path") : "a file in `disk-folder`";
        if (cli_get(k, "former_path") && !cli_text_is(k, "former_path", path))
            printf("Its disk %s is %s; it was %s\n", cli_text(k, "vdev"), path,
                   cli_text(k, "former_path"));
        else if (cli_get(k, "path"))
            printf("Its disk %s is %s\n", cli_text(k, "vdev"), path);
        if (cli_get(k, "lost"))
            printf("Its disk %s is no longer %s: `--storage` names another place.\n",
                   cli_text(k, "vdev"), cli_text(k, "lost"));
    }
    if (cli_get(r, "without"))
        printf("It no longer has these disks: %s\n", cli_text(r, "without"));

    for (const msgpack_object *k = NULL; cli_each(cli_get(r, "former_disks"), &k);)
        vi_text_item(list, sizeof list, ", ", "%s", cli_text_of(k));
    if (list[0])
        printf("Its former disks may have newer data, and stay on that host until you remove them: "
               "%s\n",
               list);
    if (cli_get(r, "stale_copies_on"))
        printf(
            "Stale copies of its disks on %s may have newer data: see `violin disk list` there.\n",
            cli_text(r, "stale_copies_on"));
}

void restore_report_owner(const msgpack_object *r)
{
    if (cli_get(r, "owner"))
        printf("The grant of %s covers it, so %s can use it.\n", cli_text(r, "environment"),
               cli_text(r, "owner"));
}

void restore_report(const msgpack_object *r, const struct manifest *m, bool reseeded)
{
    const char *name = cli_text(r, "name");

    printf("%s is restored on %s, and is off: `violin guest start %s` starts it\n", name,
           cli_text(r, "host"), name);
    restore_report_owner(r);
    print_networks(r, m, reseeded);
    print_disks(r);
}

/* ---- `--check` ---- */

static const char *role_of(const struct hv_description *g, const uint8_t hash[HV_HASH_SIZE])
{
    if (g->has_kernel && !memcmp(g->kernel, hash, HV_HASH_SIZE))
        return "kernel";
    return g->has_ramdisk && !memcmp(g->ramdisk, hash, HV_HASH_SIZE) ? "ramdisk" : "disk";
}

/* hda, sda and xvda are the same place. */
static const char *place_of(const struct hv_disk *k)
{
    return k->vdev + strcspn(k->vdev, "d");
}

/* Is it what `root=` names, or has that as a partition? */
static bool is_root(const struct hv_description *g, const struct hv_disk *k)
{
    char word[sizeof "root=/dev/" + sizeof k->vdev];
    int len = snprintf(word, sizeof word, "root=/dev/%s", k->vdev);
    const char *at = strstr(g->cmdline, word);

    return at && (isdigit((unsigned char)word[len - 1]) ? !isalnum((unsigned char)at[len])
                                                        : !isalpha((unsigned char)at[len]));
}

/* Without `root=`, the first disk is taken to have the system. NULL: it has none. */
static const struct hv_disk *system_disk(const struct hv_description *g)
{
    const struct hv_disk *first = NULL;

    for (const struct hv_disk *k = g->disks; k < g->disks + g->n_disks; k++) {
        if (is_root(g, k))
            return k;
        if (!hv_drive_is_empty(k) && (!first || strcmp(place_of(k), place_of(first)) < 0))
            first = k;
    }
    return first;
}

static void list_needs(const struct manifest *m, const bool *has_image, char out[LIST])
{
    const struct hv_description *g = &m->guest;
    char hash[CHECKSUM_TEXT];
    const struct hv_disk *system = system_disk(g);

    for (unsigned i = 0; i < m->n_images; i++)
        if (!has_image[i])
            vi_text_item(out, LIST, ", ", "the %s image %.8s", role_of(g, m->image[i].hash),
                         sodium_bin2hex(hash, sizeof hash, m->image[i].hash, HV_HASH_SIZE));

    if (system && manifest_omits(m, (unsigned)(system - g->disks)))
        vi_text_item(out, LIST, ", ", "the %s disk, %s", is_root(g, system) ? "root" : "first",
                     system->vdev);
}

int restore_report_check(const struct args *a, const struct manifest *m, const bool *has_image)
{
    char needs[LIST] = "", without[LIST] = "";

    list_needs(m, has_image, needs);
    for (unsigned i = 0; i < m->guest.n_disks; i++)
        if (manifest_omits(m, i) && !hv_drive_is_empty(&m->guest.disks[i]))
            vi_text_item(without, sizeof without, ",", "%s", m->guest.disks[i].vdev);

    if (a->json) {
        json_t *all = json_pack("{ss sb ss*}", "name", m->guest.name, "whole", !needs[0], "without",
                                without[0] ? without : NULL);
        (void)json_dumpf(all, stdout, JSON_COMPACT);
        putchar('\n');
        json_decref(all);
    } else if (!needs[0]) {
        printf("%s is a whole backup of %s%s%s\n", a->arg[0], m->guest.name,
               without[0] ? ", but was made without " : "", without);
    }
    return needs[0] ? cli_fail("%s is undamaged, but %s can't start from it alone: it lacks %s",
                               a->arg[0], m->guest.name, needs)
                    : 0;
}
