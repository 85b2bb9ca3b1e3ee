/* Finds the images that would leave the domain with a host, though new guests are made from them.
 */
#include <stdlib.h>

#include "peer/client/commands/internal.h"

/* Opens *there, which the caller closes. NULL: the host doesn't answer. */
static const msgpack_object *images_of(struct cli_client *there, const char *socket,
                                       const char *host)
{
    cli_client_init(there, socket);
    snprintf(there->other, sizeof there->other, "%.79s", host);
    return cli_peek(there, "image.list", NULL);
}

/* Clears `lacks` for those of `images` that the member has. Returns how many these are. */
static unsigned strike_off(const char *socket, const char *member, const msgpack_object *images,
                           bool *lacks)
{
    struct cli_client there;
    const msgpack_object *its = images_of(&there, socket, member);
    unsigned n = 0;

    for (uint32_t i = 0; i < cli_length(images); i++)
        for (const msgpack_object *image = NULL; lacks[i] && cli_each(its, &image);)
            if (cli_get(image, "path") &&
                cli_text_is(image, "hash", cli_text(&images->via.array.ptr[i], "hash"))) {
                lacks[i] = false;
                n++;
            }
    cli_disconnect(&there);
    return n;
}

static void print_image(const msgpack_object *image, FILE *out)
{
    const char *name = cli_text(image, "name");

    fprintf(out, "Only that host has %s%s, which `env resize` needs. On another host, use:\n",
            name[0] ? "the image " : "an image without a name", name);
    fprintf(out, "  violin image fetch %s\n", cli_text(image, "hash"));
}

unsigned cli_name_last_images(struct cli_client *c, const char *host, FILE *out)
{
    struct cli_client leaving;
    const msgpack_object *images = images_of(&leaving, c->path, host);
    bool *lacks = calloc(cli_length(images) + 1, sizeof *lacks);
    unsigned n = 0;

    for (uint32_t i = 0; lacks && i < cli_length(images); i++) {
        lacks[i] = cli_is_true(&images->via.array.ptr[i], "in_template");
        n += lacks[i];
    }

    const msgpack_object *members = n ? cli_peek(c, "members", NULL) : NULL;
    for (const msgpack_object *m = NULL; n && cli_each(members, &m);)
        if (cli_text_is(m, "state", "alive") && !cli_text_is(m, "name", host) &&
            !cli_text_is(m, "id", host))
            n -= strike_off(c->path, cli_text(m, "id"), images, lacks);

    for (uint32_t i = 0; n && i < cli_length(images); i++)
        if (lacks[i])
            print_image(&images->via.array.ptr[i], out);
    free(lacks);
    cli_disconnect(&leaving);
    return n;
}
