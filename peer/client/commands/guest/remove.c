/* `violin guest remove`. */
#include <stdio.h>
#include <string.h>

#include "peer/base/id.h"
#include "peer/base/text.h"
#include "peer/client/commands/guest/config.h"
#include "peer/client/commands/internal.h"
#include "xen/hypervisor.h"

#define STALE_MOST 256 /* copies of one guest's disks */

struct removal {
    char uuid[48];
    char gone[1200], left[1200]; /* the names of its disks */

    /* The ids of the disks that only `--disks` removes. The hosts see to the copies of others. */
    unsigned n_further;
    char further[HV_DISKS_MAX][VI_ID_TEXT];

    unsigned n_stale;
    struct stale_copy {
        const char *disk; /* one of `further` */
        char host[80];
    } stale[STALE_MOST];
};

static void read_removal(const struct args *a, const msgpack_object *r, struct removal *out)
{
    *out = (struct removal){.uuid = ""};
    (void)cli_get_text(r, "uuid", out->uuid, sizeof out->uuid);
    for (const msgpack_object *k = NULL; cli_each(cli_get(r, "disks"), &k);) {
        bool goes = cli_is_true(k, "made_with") || (a->disks && !cli_is_true(k, "stays"));
        vi_text_item(goes ? out->gone : out->left, sizeof out->gone, ", ", "%s%s",
                     cli_text(k, "name"), cli_get(k, "snapshots") ? " with its snapshots" : "");
        if (goes && !cli_is_true(k, "made_with") && out->n_further < HV_DISKS_MAX)
            (void)cli_get_text(k, "id", out->further[out->n_further++], VI_ID_TEXT);
    }
}

static int look_up_removal(struct cli_client *c, const struct args *a, void *removal,
                           char loss[CLI_LOSS_MAX])
{
    struct removal *what = removal;
    msgpack_object r;
    int err = cli_call(c, "guest.remove",
                       CLI_PARAMS(P_TEXT("guest", a->arg[0]), P_NUMBER("check", 1)), &r);
    if (err)
        return err;

    read_removal(a, &r, what);
    if (what->gone[0])
        snprintf(loss, CLI_LOSS_MAX, "this removes %s and all data of %s", a->arg[0], what->gone);
    else
        snprintf(loss, CLI_LOSS_MAX, "this deletes the configuration of %s, but no disk",
                 a->arg[0]);
    return CLI_OK;
}

/* Only a primary copy leads to the others, so this comes before the removal. */
static void find_stale_copies(struct cli_client *c, struct removal *what)
{
    for (unsigned i = 0; i < what->n_further; i++) {
        const msgpack_object *disk = cli_peek(c, "disk.show", CLI_PARAM("disk", what->further[i]));

        for (const msgpack_object *k = NULL; cli_each(cli_get(disk, "copies"), &k);) {
            if (!vi_text_begins(cli_text(k, "state"), "old copy") || what->n_stale == STALE_MOST)
                continue;

            struct stale_copy *copy = &what->stale[what->n_stale++];
            copy->disk = what->further[i];
            (void)cli_get_text(k, "host", copy->host, sizeof copy->host);
        }
    }
}

/* Without their primary copy, they would not even give way when their space is needed. */
static void remove_stale_copies(const struct cli_client *c, const struct removal *what)
{
    for (const struct stale_copy *copy = what->stale; copy < what->stale + what->n_stale; copy++) {
        struct cli_client there;
        msgpack_object r;

        cli_client_beside(&there, c, copy->host);
        there.silent = true;
        if (cli_try(&there, "disk.remove", CLI_PARAM("disk", copy->disk), &r) &&
            there.code != VI_ENOTFOUND)
            cli_falls_short("a stale copy stays on %s: use `violin --host %s disk remove %s`",
                            copy->host, copy->host, copy->disk);
        cli_disconnect(&there);
    }
}

int cli_guest_remove(struct cli_client *c, struct args *a)
{
    struct removal what;
    msgpack_object r;
    int err = cli_confirm_stakes(c, a, look_up_removal, &what);
    if (err)
        return err;

    find_stale_copies(c, &what);
    c->with_disks = a->disks;
    if ((err = cli_begin(c, "guest.remove", CLI_PARAM("guest", what.uuid), &r)))
        return err;
    if (a->json)
        cli_json(&r, true);
    cli_print_doubts(&r);
    err = cli_ended(c, cli_await(c, NULL, NULL, &r));
    if (!err)
        remove_stale_copies(c, &what);

    if (!err && !a->json)
        printf("%s is removed%s%s\n", a->arg[0], what.gone[0] ? ", with " : "", what.gone);
    if (!err && !a->json && what.left[0])
        printf("These disks stay until `violin disk remove` on its host: %s\n", what.left);
    return err;
}

const struct cli_option cli_guest_remove_options[] = {
    CLI_FLAG("disks", 0, disks,
             "Remove its other writable disks, too, with their stale copies. An adopted volume or "
             "file keeps its contents."),
    CLI_FLAG("yes", 'y', yes, "Confirm that its configuration and the data of its disks are lost."),
    {0}};
