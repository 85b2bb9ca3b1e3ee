/* Reads the files that `ssh-key` and `user-data` name. The peer gets their texts. */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <zlib.h>

#include "peer/base/file.h"
#include "peer/base/text.h"
#include "peer/client/commands/env/file.h"
#include "peer/client/commands/internal.h"

#define BYTE_ORDER_MARK "\xef\xbb\xbf"
#define FILE_MOST       (ENVFILE_USER_DATA + sizeof BYTE_ORDER_MARK)

struct text {
    size_t len; /* above FILE_MOST: there was more */
    char bytes[FILE_MOST + 2];
};

/* No shell has replaced a ~ in an environment's file, or behind `--ssh-key=`. */
static void find(const char *name, const char *beside, char *path, size_t cap)
{
    const char *home = getenv("HOME"), *slash = beside ? strrchr(beside, '/') : NULL;

    if (home && !strncmp(name, "~/", 2))
        snprintf(path, cap, "%s%s", home, name + 1);
    else if (slash && name[0] != '/')
        snprintf(path, cap, "%.*s/%s", (int)(slash - beside), beside, name);
    else
        snprintf(path, cap, "%s", name);
}

/* cloud-init reads user data that gzip has compressed, and the peer needs the text to check it.
 * zlib passes other files on as they are. Returns its status. */
static int read_unpacked(const char *path, struct text *t)
{
    gzFile in = gzopen(path, "re");
    if (!in)
        return Z_ERRNO;

    int status, len = gzread(in, t->bytes, FILE_MOST + 1), cause = errno;
    (void)gzerror(in, &status);
    (void)gzclose(in);
    errno = cause;
    t->len = len > 0 ? (size_t)len : 0;
    return status;
}

/* Editors on Windows begin a file with it. */
static void drop_byte_order_mark(struct text *t)
{
    if (!strncmp(t->bytes, BYTE_ORDER_MARK, strlen(BYTE_ORDER_MARK))) {
        t->len -= strlen(BYTE_ORDER_MARK);
        memmove(t->bytes, t->bytes + strlen(BYTE_ORDER_MARK), t->len + 1);
    }
}

/* Adds a file's lines to `all`, which has room for `most` bytes and a NUL. */
static int add_text(const char *key, const char *name, const char *beside, char *all, size_t most)
{
    char path[4096];
    struct text t;

    find(name, beside, path, sizeof path);
    int status = read_unpacked(path, &t);
    if (status == Z_ERRNO)
        return cli_usage("the file `%s` for `%s` can't be read: %s", path, key, strerror(errno));
    if (status != Z_OK)
        return cli_usage("gzip can't unpack the file `%s` for `%s`: is it cut short?", path, key);

    t.bytes[t.len] = '\0';
    drop_byte_order_mark(&t);
    if (t.len > most || !vi_text_item(all, most + 1, "\n", "%s", t.bytes))
        return cli_usage("the file `%s` for `%s` is too long: use at most %zu bytes of text in all",
                         path, key, most);
    if (t.len == 0)
        return cli_usage("the file `%s` for `%s` is empty: name another", path, key);
    if (strlen(t.bytes) != t.len || !vi_text_is_utf8(t.bytes))
        return cli_usage("the file `%s` for `%s` " VI_NOT_UTF8, path, key);
    return CLI_OK;
}

int cli_read_keys(const char *name, const char *beside, char all[ENVFILE_KEYS + 1])
{
    int err = add_text("ssh-key", name, beside, all, ENVFILE_KEYS);

    /* Files that were joined by `cat` have kept their marks. */
    for (char *at = all; (at = strstr(at, BYTE_ORDER_MARK));)
        memmove(at, at + strlen(BYTE_ORDER_MARK), strlen(at) - strlen(BYTE_ORDER_MARK) + 1);
    return err;
}

int cli_read_user_data(const char *name, const char *beside, char out[ENVFILE_USER_DATA + 1])
{
    return add_text("user-data", name, beside, out, ENVFILE_USER_DATA);
}

int cli_env_read_seed(struct envfile *f, const char *beside)
{
    int err = CLI_OK;

    for (unsigned i = 0; !err && i < f->n_key_files; i++)
        err = cli_read_keys(f->ssh_key[i], beside, f->keys_text);
    if (!err && f->user_data[0])
        err = cli_read_user_data(f->user_data, beside, f->user_data_text);

    if (!err && f->cloud.image[0] && !f->n_key_files && !f->user_data[0])
        fprintf(stderr, "violin: warning: without `ssh-key` or `user-data`, nobody can log in to a "
                        "stock cloud image\n");
    return err;
}
