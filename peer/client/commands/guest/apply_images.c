/* Brings the images that a guest's file names from this host to the guest's. See apply.h. */
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/base/text.h"
#include "peer/client/commands/guest/apply.h"
#include "xen/libxl/cfg/cfg.h"

struct bringing {
    struct cli_client here, there;
    const struct args *a;
    const struct cli_guest_config *g;
    char imports[XL_FILE_SIZE];
};

static bool has_image(struct cli_client *c, const char *hash)
{
    return cli_get(cli_peek(c, "image.show", CLI_PARAM("image", hash)), "path");
}

static int send_image(struct bringing *b, int fd, const char *hash, const char *path)
{
    msgpack_object r;
    int err = cli_import_image(&b->here, fd, hash, cli_image_name(b->g->text, path));
    if (err || !b->there.other[0])
        return err;

    err = cli_begin(&b->there, "image.fetch", CLI_PARAM("image", hash), &r);
    return err ? err : cli_ended(&b->there, cli_await_copy(&b->there, b->a, "sending", &r));
}

static bool names_image(const char *text, const char *path)
{
    struct objections ignored = {.n = 0};
    struct cfg_guest g;

    if (!cfg_read(&g, text, CLI_ANY_CPUS, &ignored))
        return false;
    for (unsigned i = 0; i < g.is.n_disks; i++)
        if (g.is.disks[i].readonly && !strcmp(g.disk[i].text, path))
            return true;
    return !strcmp(g.kernel.text, path) || !strcmp(g.ramdisk.text, path);
}

const char *cli_image_name(const char *text, const char *path)
{
    struct objections ignored = {.n = 0};
    struct cfg_guest g;
    bool boots = cfg_read(&g, text, CLI_ANY_CPUS, &ignored) &&
                 (!strcmp(g.kernel.text, path) || !strcmp(g.ramdisk.text, path));

    return boots ? basename(path) : "";
}

/* former: the hash that the path has had, or NULL. It stays if the file is gone. */
static int bring(struct bringing *b, const char *path, const char *former)
{
    char hash[CLI_HASH_TEXT];

    /* Root opens these paths, so the peer can't name others than the operator has. */
    if (path[0] != '/' || !names_image(b->g->text, path))
        return 0;

    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK), err = 0;
    if (fd < 0 && errno == ENOENT && former) {
        vi_text_add(b->imports, sizeof b->imports, "%.64s %s\n", former, path);
    } else if (fd >= 0 && cli_hash_file(fd, hash)) {
        if (!b->a->check && !has_image(&b->there, hash))
            err = send_image(b, fd, hash, path);
        vi_text_add(b->imports, sizeof b->imports, "%s %s\n", hash, path);
    } else if (former) {
        err = cli_fail("%s can't be compared with what the guest has: %s", path,
                       fd < 0 ? strerror(errno) : "it is no regular file that can be read");
    }

    file_close(fd);
    return err;
}

static bool is_listed(const msgpack_object *list, const char *path)
{
    for (const msgpack_object *item = NULL; cli_each(list, &item);)
        if (cli_text_is(item, "path", path))
            return true;
    return false;
}

static int bring_all(struct bringing *b, const msgpack_object *r)
{
    const msgpack_object *known = cli_get(r, "image_files");
    int err = 0;

    for (const msgpack_object *f = NULL; !err && cli_each(known, &f);)
        err = bring(b, cli_text(f, "path"), cli_text(f, "hash"));
    for (const msgpack_object *n = NULL; !err && cli_each(cli_get(r, "needs"), &n);)
        if (cli_text_is(n, "kind", "image") && !is_listed(known, cli_text(n, "path")))
            err = bring(b, cli_text(n, "path"), NULL);
    return err;
}

static bool has_work(const msgpack_object *r)
{
    return cli_is_true(r, "changed") || cli_get(r, "needs") || cli_is_true(r, "new_paths");
}

bool cli_list_dropped_disks(const msgpack_object *r, char list[CLI_LOSS_MAX])
{
    bool has_any = false;

    for (const msgpack_object *k = NULL; cli_each(cli_get(r, "detached"), &k);)
        if (cli_is_true(k, "writable")) {
            vi_text_item(list, CLI_LOSS_MAX, ", ", "%s from %s", cli_text(k, "name"),
                         cli_text(r, "name"));
            has_any = true;
        }
    return has_any;
}

int cli_confirm_dropped_disks(const struct args *a, const char *list)
{
    return list[0]
               ? cli_confirm(a,
                             "this takes away disks that the files lack (%s), and keeps their data",
                             list)
               : CLI_OK;
}

/* The guest may have got a disk since the command's first question, or its host was busy then. */
static int confirm_late(const struct args *a, const struct cli_guest_config *g,
                        const msgpack_object *r)
{
    char list[CLI_LOSS_MAX] = "";

    if (!a->check && !g->may_drop_disks)
        (void)cli_list_dropped_disks(r, list);
    return cli_confirm_dropped_disks(a, list);
}

int cli_apply_edit(struct cli_client *c, const struct args *a, struct cli_guest_config *g,
                   msgpack_object *r)
{
    struct bringing b = {.a = a, .g = g};
    int err = cli_config_check(c, g, r);
    if (err || (err = confirm_late(a, g, r)))
        return err;

    cli_client_beside(&b.here, c, "");
    cli_client_beside(&b.there, c, c->other);
    err = bring_all(&b, r);
    cli_disconnect(&b.here);
    cli_disconnect(&b.there);

    g->imports = b.imports;
    if (!err && b.imports[0])
        err = cli_config_check(c, g, r);
    if (!err && (a->check ? cli_get(r, "needs") != NULL : has_work(r)))
        err = cli_config_submit(c, a, g, r);
    g->imports = NULL;
    return err;
}
