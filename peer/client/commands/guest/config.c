/* Brings a configuration to a guest's host. See config.h. */
#include "peer/client/commands/guest/config.h"

#include <errno.h>
#include <fcntl.h>
#include <sodium.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/base/text.h"

#define PIECE 720 /* bytes that fit into a call for another host */

int cli_send_text(struct cli_client *c, const char *text, struct cli_long_text *out)
{
    *out = (struct cli_long_text){.text = text[0] && !c->other[0] ? text : NULL};

    while (*text && !out->text) {
        char piece[PIECE + 1];
        msgpack_object r;
        int len = (int)strnlen(text, PIECE);

        while (len > PIECE - 3 && (text[len] & 0xc0) == 0x80) /* a character stays whole */
            len--;
        text += snprintf(piece, sizeof piece, "%.*s", len, text);

        int err =
            cli_call(c, "guest.text",
                     CLI_PARAMS(P_TEXT_IF(out->id[0], "id", out->id), P_TEXT("text", piece)), &r);
        if (err)
            return err;
        (void)cli_get_text(&r, "id", out->id, sizeof out->id);
    }
    return 0;
}

/* ---- the file ---- */

int cli_config_read(struct cli_guest_config *g, const char *path)
{
    g->source = strcmp(path, "-") ? path : "standard input";

    ssize_t len = file_read_input(path, g->text, sizeof g->text);
    if (len < 0)
        return cli_fail("%s: %s", g->source, strerror(errno));
    if (len > HV_FILE_MAX)
        return cli_fail("%s has more than %d bytes: remove some comments", g->source, HV_FILE_MAX);

    g->text[len] = '\0';
    if (strlen(g->text) != (size_t)len || !vi_text_is_utf8(g->text))
        return cli_fail("%s " VI_NOT_UTF8, g->source);
    return 0;
}

/* ---- what it names ---- */

struct imports {
    struct cli_client line;
    const char *source;
    struct cli_imported *done;
};

static int refuse_need(const struct imports *im, const msgpack_object *need, const char *why)
{
    const char *path = cli_text(need, "path");
    bool names_it = strstr(why, path);

    return cli_fail("%s, line %s: %s%s%s", im->source, cli_text(need, "line"), names_it ? "" : path,
                    names_it ? "" : ": ", why);
}

bool cli_hash_file(int fd, char out[CLI_HASH_TEXT])
{
    uint8_t data[1 << 16], hash[HV_HASH_SIZE];
    crypto_generichash_state state;
    struct stat st;
    ssize_t n;
    if (fstat(fd, &st) || !S_ISREG(st.st_mode))
        return false;

    crypto_generichash_init(&state, NULL, 0, sizeof hash);
    while ((n = read(fd, data, sizeof data)) > 0)
        crypto_generichash_update(&state, data, (size_t)n);
    crypto_generichash_final(&state, hash, sizeof hash);
    sodium_bin2hex(out, CLI_HASH_TEXT, hash, sizeof hash);
    return n == 0;
}

static bool is_known_image(const char *known, const char *path, char hash[CLI_HASH_TEXT])
{
    const size_t digits = CLI_HASH_TEXT - 1, len = strlen(path);

    for (const char *line = known, *end; line && (end = strchr(line, '\n')); line = end + 1)
        if ((size_t)(end - line) == digits + 1 + len && !memcmp(end - len, path, len)) {
            snprintf(hash, CLI_HASH_TEXT, "%.*s", (int)digits, line);
            return true;
        }
    return false;
}

/* A check only tells the peer the file's hash. */
static int read_image(struct imports *im, const char *text, const msgpack_object *need,
                      bool only_checks, char hash[CLI_HASH_TEXT])
{
    const char *path = cli_text(need, "path");
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    if (fd < 0)
        return refuse_need(im, need, strerror(errno));

    int err =
        cli_hash_file(fd, hash) ? 0 : refuse_need(im, need, "an image must be a readable file");
    if (!err && !only_checks)
        err = cli_import_image(&im->line, fd, hash, cli_image_name(text, path));
    close(fd);
    return err;
}

static int import_image(struct imports *im, const struct cli_guest_config *g,
                        const msgpack_object *need, bool only_checks)
{
    const char *path = cli_text(need, "path");
    char hash[CLI_HASH_TEXT];
    bool is_known = is_known_image(g->known_images, path, hash);
    int err = is_known ? 0 : read_image(im, g->text, need, only_checks, hash);
    if (err)
        return err;

    vi_text_add(im->done->images, sizeof im->done->images, "%s %s\n", hash, path);
    if (!is_known && g->known_images)
        vi_text_add(g->known_images, XL_FILE_SIZE, "%s %s\n", hash, path);
    return 0;
}

static int adopt_disk(struct imports *im, const char *guest, const msgpack_object *need)
{
    msgpack_object r;
    if (im->done->n_disks == HV_DISKS_MAX)
        return refuse_need(im, need, "the guest has too many disks");

    char *name = im->done->disk[im->done->n_disks];
    snprintf(name, HV_NAME_MAX, "%.36s-%.10s", guest, cli_text(need, "vdev"));
    if (cli_try(&im->line, "disk.adopt",
                CLI_PARAMS(P_TEXT("name", name), P_TEXT("path", cli_text(need, "path"))), &r))
        return refuse_need(im, need, im->line.error);

    im->done->n_disks++;
    return 0;
}

/* Root opens these paths, so the peer can't name others than the operator has. */
static int import_one(struct imports *im, const struct args *a, const struct cli_guest_config *g,
                      const msgpack_object *r, const msgpack_object *need)
{
    const char *path = cli_text(need, "path");

    if (path[0] != '/' || !strstr(g->text, path))
        return refuse_need(im, need, "use `violin image add` or `violin disk adopt`, and its name");
    if (a->check && access(path, R_OK))
        return refuse_need(im, need, strerror(errno));
    if (cli_text_is(need, "kind", "image"))
        return import_image(im, g, need, a->check);
    if (!a->check)
        return adopt_disk(im, cli_text(r, "name"), need);

    fprintf(stderr, "%s isn't Violin's yet, so Xen wasn't asked about the guest\n", path);
    return 0;
}

/* An adopted disk keeps its contents. */
static void give_disks_back(struct imports *im)
{
    for (unsigned i = 0; i < im->done->n_disks; i++)
        if (!cli_peek(&im->line, "disk.remove", CLI_PARAM("disk", im->done->disk[i])))
            fprintf(stderr, "violin: warning: the disk %s stays adopted\n", im->done->disk[i]);
}

/* ---- the call ---- */

#define WHOLE_TEXT ": give a whole configuration, such as `violin guest edit GUEST --print` shows"

static int call(struct cli_client *c, const struct args *a, const struct cli_guest_config *g,
                const char *images, msgpack_object *r)
{
    struct cli_long_text text;
    char reason[sizeof c->error];
    int err = cli_send_text(c, g->text, &text);
    if (err)
        return err;

    err = cli_try(c, g->method,
                  CLI_PARAMS(g->guest, P_LONG_TEXT("text", text), P_TEXT("revision", g->revision),
                             P_TEXT_IF(images[0], "imports", images), P_FLAG("check", a->check),
                             P_FLAG("ignore_seed", g->ignores_seed)),
                  r);
    if (!err || !c->code || c->silent || (g->is_repeated && cli_guest_has_left(c)))
        return err;

    if (!strncmp(strcpy(reason, c->error), "line ", strlen("line ")))
        snprintf(c->error, sizeof c->error, "%.200s, %.800s", g->source, reason);
    else if (!strcmp(reason, "`name` is missing"))
        vi_text_add(c->error, sizeof c->error, WHOLE_TEXT);
    return cli_print_error(c);
}

int cli_config_check(struct cli_client *c, const struct cli_guest_config *g, msgpack_object *r)
{
    return call(c, &(struct args){.check = true}, g, g->imports ? g->imports : "", r);
}

static int import_all(struct imports *im, const struct args *a, const struct cli_guest_config *g,
                      const msgpack_object *r)
{
    int err = 0;

    for (const msgpack_object *need = NULL; !err && cli_each(cli_get(r, "needs"), &need);)
        err = import_one(im, a, g, r, need);
    im->done->is_done = true;
    return err;
}

int cli_config_submit(struct cli_client *c, const struct args *a, struct cli_guest_config *g,
                      msgpack_object *r)
{
    struct imports im = {.source = g->source, .done = &g->imported};
    const msgpack_object *need = NULL;
    if (!g->text[0])
        return cli_fail("%s is empty" WHOLE_TEXT, g->source);

    if (!c->sent) {
        g->imported = (struct cli_imported){0};
        snprintf(im.done->images, sizeof im.done->images, "%s", g->imports ? g->imports : "");
    }

    cli_client_beside(&im.line, c, "");
    int err = call(c, a, g, im.done->images, r);
    bool may_import = !err && cli_get(r, "needs") && !c->other[0] && !im.done->is_done;
    if (may_import && !(err = import_all(&im, a, g, r)))
        err = call(c, a, g, im.done->images, r);

    if (!err && (c->other[0] || !a->check) && cli_each(cli_get(r, "needs"), &need))
        err = refuse_need(&im, need,
                          "the guest's host has no such image or disk: use `violin image add` or "
                          "`violin disk adopt` there, and then its name");
    if (err && err != CLI_SENT)
        give_disks_back(&im);
    cli_disconnect(&im.line);
    return err;
}

void cli_print_stays(const msgpack_object *r)
{
    for (const msgpack_object *why = NULL; cli_each(cli_get(r, "stays"), &why);)
        printf("%s: %s\n", cli_text(r, "name"), cli_text_of(why));
}
