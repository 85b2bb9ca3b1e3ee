/* `violin image`: kernels, ramdisks and read-only disks. */
#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/client/commands/guest/config.h"
#include "peer/client/commands/internal.h"
#include "xen/disks/image/inspect.h"

#define COPY_BYTES (1U << 20)

static const struct cli_field list_fields[] = {
    {"name", "NAME", CLI_TEXT},     {"also", "ALSO", CLI_TEXT},
    {"hash", "HASH", CLI_SHORT_ID}, {"size", "SIZE", CLI_BYTES},
    {"state", "STATE", CLI_TEXT},   {"here_pct", "HERE", CLI_PERCENT},
    {"users", "USED BY", CLI_TEXT}, {"used_at", "LAST USED", CLI_TIME},
    {NULL, NULL, CLI_TEXT}};
static const struct cli_field show_fields[] = {{"name", "name", CLI_TEXT},
                                               {"also", "  also", CLI_TEXT},
                                               {"hash", "hash", CLI_TEXT},
                                               {"size", "size", CLI_BYTES},
                                               {"state", "state", CLI_TEXT},
                                               {"path", "path", CLI_TEXT},
                                               {"users", "used by", CLI_TEXT},
                                               {"used_at", "last used", CLI_TIME},
                                               {"here_pct", "here", CLI_PERCENT},
                                               {"bytes_fetched", "fetched", CLI_BYTES},
                                               {"for_s", "in", CLI_SECONDS},
                                               {"why", "why", CLI_TEXT},
                                               {NULL, NULL, CLI_TEXT}};
static const struct cli_field source_fields[] = {{"host", "FROM", CLI_TEXT},
                                                 {"bytes", "BYTES", CLI_BYTES},
                                                 {"bytes_per_s", "A SECOND", CLI_BYTES},
                                                 {"wrong_chunks", "WRONG CHUNKS", CLI_COUNT},
                                                 {"state", "STATE", CLI_TEXT},
                                                 {NULL, NULL, CLI_TEXT}};

/* ---- add ---- */

/* The folder belongs to the peer's user, who could put a link there. So the file is written as that
 * user, never as root. */
static int become_peer(const struct cli_client *c)
{
    struct ucred peer;
    socklen_t len = sizeof peer;
    if (geteuid() != 0)
        return 0;
    if (getsockopt(c->fd, SOL_SOCKET, SO_PEERCRED, &peer, &len) || setgroups(0, NULL) ||
        setegid(peer.gid) || seteuid(peer.uid))
        return cli_fail("can't write as the peer's user: %s", strerror(errno));
    return 0;
}

static int copy(int from, int to, uint64_t size, struct cli_bar *b)
{
    char *buf = malloc(COPY_BYTES);
    uint64_t done = 0;
    ssize_t n = 1;
    if (!buf)
        return CLI_FAILED;
    while (n > 0) {
        n = read(from, buf, COPY_BYTES);
        if (n > 0 && !file_write_all(to, buf, (size_t)n))
            n = -1;
        done += n > 0 ? (uint64_t)n : 0;
        cli_bar_show(b, (double)done, (double)size);
    }
    free(buf);
    cli_bar_end(b);
    if (n == 0)
        return 0;
    return cli_fail("the image can't be copied: %s", strerror(errno));
}

static int copy_to(struct cli_client *c, const struct args *a, int from, uint64_t size,
                   const char *path)
{
    struct cli_bar b = cli_bar_new(a, "copying");
    int err = become_peer(c), to;
    if (err)
        return err;
    to = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC | O_NOFOLLOW, 0600);
    if (to < 0)
        return cli_fail("%s%s%s", path, errno == EEXIST ? "" : ": ",
                        errno == EEXIST ? " exists, and is not overwritten: choose another name"
                                        : strerror(errno));
    err = copy(from, to, size, &b);
    if (close(to) && !err) /* some file systems tell only now that they are full */
        err = cli_fail("the image can't be copied: %s", strerror(errno));
    if (err)
        unlink(path);
    return err;
}

static int wait_added(struct cli_client *c, const struct args *a)
{
    msgpack_object r;
    int err = cli_await_copy(c, a, "hashing", &r);
    if (err)
        return cli_ended(c, err);
    if (a->json)
        cli_json_result(c, &r);
    else
        printf("%s\n", cli_text(&r, "hash"));
    return 0;
}

/* There is an image of this name in the cache. If it is this file, a script has repeated the
 * command. */
static int exists(struct cli_client *c, const struct args *a, const char *name, int fd,
                  uint64_t size)
{
    const msgpack_object *r = cli_peek(c, "image.show", CLI_PARAM("image", name));
    char hex[CLI_HASH_TEXT];
    if (cli_get_number(r, "size", 0) != (double)size || !cli_hash_file(fd, hex) ||
        !cli_text_is(r, "hash", hex))
        return cli_print_error(c);
    if (a->json)
        cli_json_unchanged(c, r);
    else {
        fprintf(stderr, "this host has the image %s already\n", name);
        printf("%s\n", hex);
    }
    return CLI_OK;
}

static int take_in(struct cli_client *c, const struct args *a, const char *name, int from,
                   uint64_t size)
{
    msgpack_object r;
    char path[600];
    int err = cli_call_make(c, "image.begin",
                            CLI_PARAMS(P_NUMBER("size", size), P_TEXT("name", name)), &r);
    if (err)
        return err == CLI_EXISTS ? exists(c, a, name, from, size) : err;
    const char *file = cli_text(&r, "file");
    snprintf(path, sizeof path, "%s/%s", cli_text(&r, "folder"), file);
    err = copy_to(c, a, from, size, path);
    if (err)
        return err;
    err =
        cli_begin_make(c, "image.add", CLI_PARAMS(P_TEXT("file", file), P_TEXT("name", name)), &r);
    if (err)
        unlink(path);
    if (err == CLI_EXISTS && !lseek(from, 0, SEEK_SET)) /* another command was faster */
        return exists(c, a, name, from, size);
    return err ? err : wait_added(c, a);
}

static int check_whole(const char *file)
{
    struct objections f = {.n = 0};

    image_inspect(file, basename(file), IMAGE_FOR_ANYTHING, &f);
    for (unsigned i = 0; i < f.n; i++)
        fprintf(stderr, "violin: warning: %s\n", f.warning[i]);
    return f.refusal[0] ? cli_fail("%s", f.refusal) : CLI_OK;
}

static int do_add(struct cli_client *c, struct args *a)
{
    const char *file = a->arg[0], *base = strrchr(file, '/');
    struct stat st;
    if (a->is_private && a->name)
        return cli_usage("use either `--name` or `--private`");
    if (a->name && !a->name[0])
        return cli_usage("`--name` needs a name");

    int fd = open(file, O_RDONLY | O_CLOEXEC), err;
    if (fd < 0 || fstat(fd, &st))
        return cli_fail("%s: %s", file, strerror(errno));
    if (!S_ISREG(st.st_mode) || st.st_size == 0) {
        close(fd);
        return cli_fail("%s: this is not an image: name a file that is not empty", file);
    }
    base = a->is_private ? "" : a->name ? a->name : base ? base + 1 : file;
    err = check_whole(file);
    if (!err)
        err = take_in(c, a, base, fd, (uint64_t)st.st_size);
    close(fd);
    return err;
}

/* ---- fetch ---- */

static int do_fetch(struct cli_client *c, struct args *a)
{
    msgpack_object r;
    int err = cli_begin(c, "image.fetch", CLI_PARAM("image", a->arg[0]), &r);
    if (err)
        return err;

    err = cli_await_copy(c, a, "fetching", &r);
    if (!err && !a->json && cli_get(&r, "sources"))
        cli_table(cli_get(&r, "sources"), source_fields, "");
    return cli_conclude(c, a, err, &r);
}

/* ---- the rest ---- */

static void print_image(const msgpack_object *r)
{
    cli_list(r, show_fields);
    if (cli_get(r, "sources"))
        cli_table(cli_get(r, "sources"), source_fields, "");
}

static int order(struct cli_client *c, const struct args *a, const char *method)
{
    const struct cli_param *p = CLI_PARAM("image", a->arg[0]);
    msgpack_object r;
    if (a->all)
        return cli_everywhere(c, a, method, p, NULL, NULL);

    int err = cli_order(c, a, method, p, &r);
    if (!err)
        cli_print_doubts(&r);
    return err;
}

static int do_cancel(struct cli_client *c, struct args *a)
{
    return order(c, a, "image.cancel");
}

static int do_remove(struct cli_client *c, struct args *a)
{
    const char *where = a->all ? "all hosts" : c->other[0] ? c->other : "this host";
    int err = cli_confirm(a, "this deletes the image %s on %s", a->arg[0], where);

    return err ? err : order(c, a, "image.remove");
}

static int do_list(struct cli_client *c, struct args *a)
{
    if (a->all)
        return cli_everywhere(c, a, "image.list", NULL, list_fields, "no images");
    return cli_ask(c, a, "image.list", NULL, list_fields,
                   "no images: `violin image add FILE` adds one");
}

static const struct cli_option add_options[] = {
    CLI_VALUE("name", 'N', "NAME", name, "Call the image NAME; the default is the file's name."),
    CLI_FLAG("private", 0, is_private,
             "Give it no name, because it is one guest's own. Only hosts that take that guest get "
             "it, and it ends with the guest."),
    {0}};

static const struct cli_option all_options[] = {
    CLI_FLAG("all", 'a', all,
             "Do it on every host of the domain, and name those that fail. With `--json`, each "
             "host's name has its answer."),
    {0}};

static const struct cli_option remove_options[] = {
    CLI_FLAG("all", 'a', all,
             "Remove it on every host of the domain, and name those that fail. With `--json`, each "
             "host's name has its answer."),
    CLI_YES,
    {0}};

const struct cli_command cli_image_commands[] = {
    {.name = "image",
     .args = "COMMAND",
     .what = "Manage kernels, ramdisks and read-only disks.",
     .text = "An image is known by the BLAKE2b-256 hash of its bytes. Where a command takes an "
             "IMAGE, that is its name, its hash, or at least 8 digits of the hash.\n"
             "A host that lacks an image of an arriving guest fetches it first. `violin migrate` "
             "waits ten minutes for that.\n"
             "An image that was fetched, is not in use and has been unused for longest is removed "
             "when space is needed. One that was added stays until `violin image remove`. "
             "One without a name is private: only hosts that take its guest get it, and it ends "
             "with that guest.\n"
             "Files in `image-dirs` that the peer's user can read are given to other hosts, too. "
             "In a directory into which others than root may write, links are not images. Hosts of "
             "other domains get only the images of guests in whose environment they take part."},
    {.name = "image list",
     .args = "",
     .what = "List the images on this host.",
     .options = all_options,
     .ask = do_list},
    {.name = "image add",
     .waits = true,
     .args = "FILE",
     .what = "Copy a file into this host's image cache.",
     .text =
         "The image is called like its file, with the ending, unless you use `--name`. The command "
         "prints its hash, by which guests' configuration files name it. If the host has the "
         "same image with this name already, that is a success. `image-cache` in the "
         "configuration says where the cache is.",
     .options = add_options,
     .ask = do_add},
    {.name = "image show",
     .args = "IMAGE",
     .what = "Show an image, and how far it is fetched.",
     .call = {"image.show", "image", print_image}},
    {.name = "image fetch",
     .waits = true,
     .args = "IMAGE",
     .what = "Fetch an image from other hosts before a guest needs it.",
     .text =
         "It comes in pieces of 1 MiB from up to four hosts at once, first from those of this "
         "domain. Every piece is checked, and a host that sent a wrong one isn't asked again for "
         "ten minutes. After a restart of the peer, the fetch goes on with the pieces that are "
         "missing.",
     .ask = do_fetch},
    {.name = "image cancel",
     .args = "IMAGE",
     .what = "Stop fetching an image, as `operation cancel` does.",
     .ask = do_cancel},
    {.name = "image remove",
     .deletes = true,
     .args = "IMAGE",
     .what = "Remove an image that is not in use.",
     .text = "If it has several names and IMAGE is one of them, only that name goes.",
     .options = remove_options,
     .ask = do_remove},
    {.name = NULL}};
