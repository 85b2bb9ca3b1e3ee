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

/* A link such as /dev/stdout must not be replaced. */
int output_open(struct output *o, const char *path, bool replace)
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

    if (exists && !S_ISREG(st.st_mode)) {
        o->fd = open(path, O_WRONLY | O_CLOEXEC | O_NOCTTY);
    } else if ((size_t)snprintf(o->unfinished, sizeof o->unfinished, "%s.%08x" FILE_UNFINISHED,
                                path, randombytes_random()) >= sizeof o->unfinished) {
        return cli_fail("%s: %s", path, strerror(ENAMETOOLONG));
    } else if ((o->fd = open_folder(path, O_TMPFILE | O_WRONLY)) < 0) {
        o->fd = open_named(o);
    }
    return o->fd < 0 ? cli_fail("%s: %s", path, strerror(errno)) : 0;
}

static bool give_name(const struct output *o)
{
    char self[40];
    snprintf(self, sizeof self, "/proc/self/fd/%d", o->fd);
    if (fsync(o->fd) ||
        (!to_remove && linkat(AT_FDCWD, self, AT_FDCWD, o->unfinished, AT_SYMLINK_FOLLOW)) ||
        rename(o->unfinished, o->path))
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
        status = cli_fail("%s: %s", o->path, strerror(errno));
    if (status && o->unfinished[0])
        unlink(o->unfinished);
    if (o->fd != STDOUT_FILENO)
        close(o->fd);
    return status;
}
