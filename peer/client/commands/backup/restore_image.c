/* Takes an image out of a backup. Its bytes wait in a file without a name until their hash is known
 * to be right. */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/client/commands/backup/internal.h"
#include "peer/client/commands/guest/config.h"

#define PIECE        (64 << 10)
#define HASH_IN_NAME 16 /* digits */

/* False: no host knows that image, or it has no such field. */
static bool image_field(const struct cli_client *c, const char *image, const char *key,
                        char out[PATH_MAX])
{
    struct cli_client here;

    cli_client_init(&here, c->path);
    bool has =
        cli_get_text(cli_peek(&here, "image.show", CLI_PARAM("image", image)), key, out, PATH_MAX);
    cli_disconnect(&here);
    return has;
}

static bool is_anothers_name(const struct cli_client *c, const char *name, const char *hash)
{
    char its[PATH_MAX];
    return image_field(c, name, "hash", its) && strcmp(its, hash) != 0;
}

/* fd is -1 if the bytes are only checked. */
static int copy_out(struct archive *from, int fd, const struct manifest_image *m)
{
    crypto_generichash_state state;
    uint8_t data[PIECE], hash[HV_HASH_SIZE];
    la_ssize_t n;

    crypto_generichash_init(&state, NULL, 0, sizeof hash);
    while ((n = tar.read_data(from, data, sizeof data)) > 0) {
        crypto_generichash_update(&state, data, (size_t)n);
        if (fd >= 0 && !file_write_all(fd, data, (size_t)n))
            return cli_fail("an image can't be unpacked: %s; set TMPDIR", strerror(errno));
    }
    crypto_generichash_final(&state, hash, sizeof hash);
    return n == 0 && !memcmp(hash, m->hash, sizeof hash)
               ? 0
               : cli_fail("the backup is damaged: its image `%s` isn't as it was", m->name);
}

/* `image add` gives up root's rights and prints the hash, so it gets a process of its own. Without
 * a name, the image is private. */
static int add(const struct cli_client *c, int fd, const char *name)
{
    char path[40], words[][8] = {"image", "add"}, option[MANIFEST_NAME + 8] = "--private";
    char *line[] = {words[0], words[1], path, option, NULL};
    int status = -1;

    snprintf(path, sizeof path, "/proc/self/fd/%d", fd);
    if (name[0])
        snprintf(option, sizeof option, "--name=%s", name);
    fflush(NULL);
    pid_t child = fork();
    if (child == 0)
        _exit(
            freopen("/dev/null", "w", stdout)
                ? cli_run(&(struct cli_context){.socket = c->path, .methods = c->methods}, 4, line)
                : CLI_FAILED);

    while (child > 0 && waitpid(child, &status, 0) < 0 && errno == EINTR)
        ;
    return status ? cli_fail("an image of the guest can't be added") : 0;
}

int cli_import_image(const struct cli_client *c, int fd, const char *hash, const char *name)
{
    char other[MANIFEST_NAME], path[PATH_MAX];

    if (image_field(c, hash, "path", path))
        return 0;

    snprintf(other, sizeof other, "%.40s-%.*s", name, HASH_IN_NAME, hash);
    return add(c, fd, name[0] && is_anothers_name(c, name, hash) ? other : name);
}

int restore_image(const struct cli_client *c, struct archive *from, const struct manifest_image *m,
                  bool only_check)
{
    const char *folder = getenv("TMPDIR") ? getenv("TMPDIR") : "/var/tmp";
    char hash[CHECKSUM_TEXT], name[MANIFEST_NAME], path[PATH_MAX];

    sodium_bin2hex(hash, sizeof hash, m->hash, sizeof m->hash);
    /* A private one that is here may be about to end with the guest's original. */
    if (only_check || (m->name[0] && image_field(c, hash, "path", path)))
        return copy_out(from, -1, m);

    snprintf(path, sizeof path, "%s/violin-XXXXXX", folder);
    int fd = mkostemp(path, O_CLOEXEC);
    if (fd < 0)
        return cli_fail("%s: %s; set TMPDIR", folder, strerror(errno));
    unlink(path);

    snprintf(name, sizeof name, "restored-%.*s", HASH_IN_NAME, hash);
    int err = copy_out(from, fd, m);
    if (!err)
        err = add(c, fd, m->name[0] && is_anothers_name(c, m->name, hash) ? name : m->name);
    close(fd);
    return err;
}
