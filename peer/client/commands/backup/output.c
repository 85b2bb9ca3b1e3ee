/* Where a backup is written to. Only root may read its file, since that has the guest's secrets.
 *
 * The file has no name while it is written, so nothing is left however the command ends. Where a
 * file system can't do that, as NFS, it has a name of its own, which the usual signals remove. */
#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <signal.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/client/commands/backup/internal.h"
#include "xen/disks/image/inspect.h"

static const char *to_remove;

void output_abandon(void)
{
    if (to_remove)
        unlink(to_remove);
}

static void on_signal(int number)
{
    output_abandon();
    signal(number, SIG_DFL);
    raise(number);
}

static int open_named(struct output *o)
{
    static const int ending[] = {SIGHUP, SIGINT, SIGTERM};
    to_remove = o->unfinished;
    for (unsigned i = 0; i < sizeof ending / sizeof *ending; i++)
        if (signal(ending[i], on_signal) == SIG_IGN)
            signal(ending[i], SIG_IGN);
    return open(o->unfinished, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
}

static int open_folder(const char *path, int flags)
{
    char copy[PATH_MAX];
    snprintf(copy, sizeof copy, "%s", path);
    return open(dirname(copy), flags | O_CLOEXEC, 0600);
}

/* In `disk-folder`, the names of a disk's files begin with its id. */
static bool belongs_to(const msgpack_object *disk, const char *path, const struct stat *st)
{
    static const char *const places[] = {"device", "adopted", "volume"};
    const char *slash = strrchr(path, '/');
    char text[PATH_MAX];

    for (unsigned i = 0; i < sizeof places / sizeof *places; i++)
        if (cli_get_text(disk, places[i], text, sizeof text) && image_target_is(text, st))
            return true;
    return cli_get_text(disk, "id", text, sizeof text) &&
           !strncmp(slash ? slash + 1 : path, text, strlen(text));
}

/* The disk of a guest that is off isn't in use. `c` may lead to another host than the path's. */
static int check_target(const struct cli_client *c, const char *path, const struct stat *st)
{
    struct cli_client here;
    int err = 0;

    cli_client_init(&here, c->path);
    here.host = c->host;
    const msgpack_object *r = cli_peek(&here, "disk.list", NULL);
    if (!r && S_ISBLK(st->st_mode))
        err = cli_fail(
            "%s may be one of this host's disks, which aren't known now: see `violin disk list`",
            path);
    for (const msgpack_object *disk = NULL; !err && cli_each(cli_get(r, "disks"), &disk);)
        if (belongs_to(disk, path, st))
            err = cli_fail("%s belongs to the disk %s: write the backup elsewhere", path,
                           cli_text(disk, "name"));
    cli_disconnect(&here);

    const char *use = err ? NULL : image_target_use(path, st);
    return use ? cli_fail("%s isn't overwritten, because %s", path, use) : err;
}

/* A link such as /dev/stdout must not be replaced. */
int output_open(struct output *o, const struct cli_client *c, const char *path, bool replace)
{
    struct stat st, link;
    bool standard = !strcmp(path, "-"), exists = !standard && !stat(path, &st);

    *o = (struct output){.fd = STDOUT_FILENO, .path = standard ? "standard output" : path};
    signal(SIGXFSZ, SIG_IGN);
    if (standard)
        return isatty(o->fd) ? cli_usage("a backup isn't written to a terminal: name a file") : 0;
    if (exists && S_ISREG(st.st_mode) && !lstat(path, &link) && S_ISLNK(link.st_mode))
        return cli_fail("%s is a link: name the file itself, or `-` for standard output", path);
    if (exists && (S_ISREG(st.st_mode) || S_ISBLK(st.st_mode)) && !replace)
        return cli_fail("%s exists: choose another name, or replace it with `--force`", path);

    o->has_former = exists && (S_ISREG(st.st_mode) || S_ISBLK(st.st_mode));
    int err = o->has_former ? check_target(c, path, &st) : 0;
    if (err)
        return err;

    o->replaces = replace || (!exists && !lstat(path, &link) && S_ISLNK(link.st_mode));
    if (exists && !S_ISREG(st.st_mode)) {
        /* Nobody can mount a device that is open exclusively. */
        o->fd = open(path, O_WRONLY | O_CLOEXEC | O_NOCTTY | (S_ISBLK(st.st_mode) ? O_EXCL : 0));
    } else if ((size_t)snprintf(o->unfinished, sizeof o->unfinished, "%s.%08x" FILE_UNFINISHED,
                                path, randombytes_random()) >= sizeof o->unfinished) {
        return cli_fail("%s: %s", path, strerror(ENAMETOOLONG));
    } else if ((o->fd = open_folder(path, O_TMPFILE | O_WRONLY)) < 0) {
        o->fd = open_named(o);
    }
    return o->fd < 0 ? cli_fail("%s: %s", path, strerror(errno)) : 0;
}

int output_spare_former(struct output *o, const char *suffix)
{
    if (!o->has_former)
        return 0;
    if (!o->unfinished[0])
        return cli_fail("%s stays as it is, since it may have a better backup: name a new file",
                        o->path);

    snprintf(o->beside, sizeof o->beside, "%s%s", o->path, suffix);
    o->path = o->beside;
    return 0;
}

/* NFS lacks RENAME_NOREPLACE, and some file systems lack links, too. */
static int rename_to_new(const char *from, const char *to)
{
    struct stat st;

    if (!renameat2(AT_FDCWD, from, AT_FDCWD, to, RENAME_NOREPLACE))
        return 0;
    if (!link(from, to)) {
        (void)unlink(from);
        return 0;
    }
    if (lstat(to, &st))
        return rename(from, to);
    errno = EEXIST;
    return -1;
}

static bool give_name(const struct output *o)
{
    if (fsync(o->fd) ||
        (!to_remove &&
         linkat(AT_FDCWD, PATH_OF_FD(o->fd), AT_FDCWD, o->unfinished, AT_SYMLINK_FOLLOW)) ||
        (o->replaces ? rename : rename_to_new)(o->unfinished, o->path))
        return false;

    int folder = open_folder(o->path, O_RDONLY | O_DIRECTORY);
    if (folder >= 0) {
        (void)fsync(folder);
        close(folder);
    }
    return true;
}

int output_close(struct output *o, int status)
{
    if (!status && (o->unfinished[0] ? !give_name(o) : fsync(o->fd) && errno != EINVAL))
        status = cli_fail(
            "%s: %s", o->path,
            errno == EEXIST
                ? "another file has taken this name meanwhile, and stays: choose another name"
                : strerror(errno));
    if (status && o->unfinished[0])
        unlink(o->unfinished);
    if (o->fd != STDOUT_FILENO)
        close(o->fd);
    return status;
}
