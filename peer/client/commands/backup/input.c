/* Where a backup is read from. Other programs may have packed or compressed it anew. */
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "peer/client/commands/backup/internal.h"

#define NOT_WHOLE "%s is no whole backup of a guest: "

int input_damaged(const struct input *in, const char *lacks)
{
    const char *why = tar.error_string(in->archive);

    if (lacks)
        return cli_fail(NOT_WHOLE "it lacks %s", in->path, lacks);
    if (why)
        return cli_fail(NOT_WHOLE "%s", in->path, why);
    return cli_fail(NOT_WHOLE "%s is damaged, or has another size", in->path,
                    in->member ? in->member : "a part");
}

static int begin(struct input *in)
{
    if (in->archive)
        tar.read_free(in->archive);
    if (!(in->archive = tar.read_new()))
        return cli_fail("out of memory");

    (void)tar.read_support_format_tar(in->archive);
    (void)tar.read_support_filter_gzip(in->archive);
    (void)tar.read_support_filter_xz(in->archive);
    (void)tar.read_support_filter_zstd(in->archive);
    (void)tar.read_support_filter_bzip2(in->archive);
    (void)tar.read_support_filter_lz4(in->archive);
    (void)tar.read_support_filter_lzip(in->archive);
    if (!tar.read_open_fd(in->archive, in->fd, BACKUP_DATA_MAX))
        return 0;

    const char *why = tar.error_string(in->archive);
    return cli_fail(NOT_WHOLE "%s. If it is encrypted or compressed, undo that first", in->path,
                    why ? why : "it is no tar archive");
}

/* libarchive warns of names that the locale lacks, such as an owner's. */
static int next_file(struct input *in)
{
    in->member = NULL;
    for (int result; (result = tar.read_next_header(in->archive, &in->entry)) != ARCHIVE_EOF;) {
        if (result != ARCHIVE_OK && result != ARCHIVE_WARN)
            return input_damaged(in, NULL);

        const char *path = tar.entry_pathname(in->entry);
        if (path && tar.entry_filetype(in->entry) == AE_IFREG) {
            in->member = strrchr(path, '/') ? strrchr(path, '/') + 1 : path;
            break;
        }
    }
    return 0;
}

static bool at_manifest(const struct input *in)
{
    return in->member && !strcmp(in->member, MEMBER_MANIFEST);
}

int input_next(struct input *in)
{
    int err = next_file(in);

    if (!err && at_manifest(in) && in->knows_manifest) {
        in->knows_manifest = false;
        err = next_file(in);
    }
    return at_manifest(in) ? cli_fail("%s has several backups: pack each by itself", in->path)
                           : err;
}

int input_text(struct input *in, char *out, size_t cap)
{
    la_ssize_t n = tar.read_data(in->archive, out, cap - 1);
    if (n < 0 || n != tar.entry_size(in->entry))
        return input_damaged(in, NULL);
    out[n] = '\0';
    return 0;
}

int input_open(struct input *in, const char *path, char manifest[MANIFEST_MAX + 1])
{
    *in = (struct input){.path = path,
                         .fd = strcmp(path, "-") ? open(path, O_RDONLY | O_CLOEXEC | O_NOCTTY)
                                                 : STDIN_FILENO};
    if (in->fd < 0)
        return cli_fail("%s: %s", path, strerror(errno));

    off_t start = lseek(in->fd, 0, SEEK_CUR);
    int err = begin(in);
    while (!err && !(err = next_file(in)) && !at_manifest(in)) {
        if (!in->member)
            return input_damaged(in, MEMBER_MANIFEST);
        if (start < 0)
            return cli_fail("a backup from a pipe must have " MEMBER_MANIFEST
                            " first: write this one to a file, where the order doesn't matter");
        in->knows_manifest = true;
    }

    if (!err)
        err = input_text(in, manifest, MANIFEST_MAX + 1);
    if (err || !in->knows_manifest)
        return err;
    return lseek(in->fd, start, SEEK_SET) < 0 ? cli_fail("%s: %s", path, strerror(errno))
                                              : begin(in);
}

void input_close(struct input *in)
{
    if (in->archive)
        tar.read_free(in->archive);
    if (in->fd > STDIN_FILENO)
        close(in->fd);
}
