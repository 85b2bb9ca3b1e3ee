/* Reads the files that `ssh-key` and `user-data` name. The peer gets their texts. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "peer/client/commands/env/file.h"
#include "peer/client/commands/internal.h"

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

/* text has room for `most` bytes and a NUL. */
static int read_text(const char *key, const char *name, const char *beside, char *text, size_t most)
{
    static const char byte_order_mark[] = "\xef\xbb\xbf";
    char path[4096];

    text[0] = '\0';
    if (!name[0])
        return CLI_OK;
    find(name, beside, path, sizeof path);
    FILE *in = fopen(path, "re");
    size_t len = in ? fread(text, 1, most + 1, in) : 0;
    int failure = !in || ferror(in) ? errno : 0;
    if (in)
        fclose(in);

    if (failure)
        return cli_usage("the file `%s` for `%s` can't be read: %s", path, key, strerror(failure));
    if (len > most)
        return cli_usage("the file `%s` for `%s` is too long: use at most %zu bytes", path, key,
                         most);
    text[len] = '\0';
    if (len == 0 || strlen(text) != len)
        return cli_usage("the file `%s` for `%s` is empty or no text: name another", path, key);

    if (!strncmp(text, byte_order_mark, strlen(byte_order_mark)))
        memmove(text, text + strlen(byte_order_mark), len + 1 - strlen(byte_order_mark));
    return CLI_OK;
}

int cli_env_read_seed(struct envfile *f, const char *beside)
{
    int err = read_text("ssh-key", f->ssh_key, beside, f->keys_text, ENVFILE_KEYS);

    if (!err)
        err = read_text("user-data", f->user_data, beside, f->user_data_text, ENVFILE_USER_DATA);

    if (!err && f->cloud.image[0] && !f->ssh_key[0] && !f->user_data[0])
        fprintf(stderr, "violin: warning: without `ssh-key` or `user-data`, nobody can log in to a "
                        "stock cloud image\n");
    return err;
}
