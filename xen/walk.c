/* Follows a path name by name. See walk.h. */
#include "xen/walk.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "peer/base/file.h"

#define LINKS_MAX 40 /* as in Linux */
#define LOOK      (O_PATH | O_NOFOLLOW | O_CLOEXEC)

struct place {
    int at;              /* the folder that w->real names */
    char rest[PATH_MAX]; /* what is still to be followed from there */
    unsigned links;
    bool arrived; /* the last name of the caller's path has been reached */
};

bool walk_is_ours(uid_t user)
{
    return user == 0 || user == geteuid();
}

bool walk_folder_is_ours(const struct stat *folder)
{
    return walk_is_ours(folder->st_uid) && !(folder->st_mode & (S_IWGRP | S_IWOTH));
}

bool walk_is_theirs(const struct stat *folder, const struct stat *file)
{
    return S_ISREG(file->st_mode) &&
           (walk_is_ours(folder->st_uid) || file->st_uid == folder->st_uid);
}

/* In a sticky folder such as /tmp, nobody can take away the names of others. file is NULL for a
 * name that is free. */
static bool may_exchange(const struct walk *w, const struct stat *folder, const struct stat *file)
{
    bool writes =
        folder->st_mode & S_IWOTH || (folder->st_mode & S_IWGRP && folder->st_gid == w->group);

    if (walk_is_ours(w->user))
        return false;
    return folder->st_uid == w->user ||
           (writes && (!(folder->st_mode & S_ISVTX) || !file || file->st_uid == w->user));
}

/* These return 0 or an errno. */
static int go_to_root(struct walk *w, struct place *p)
{
    file_close(p->at);
    p->at = open("/", LOOK);
    w->real[0] = '\0';
    return p->at < 0 ? errno : 0;
}

static int follow_link(struct walk *w, struct place *p, int link)
{
    char target[PATH_MAX];
    size_t rest = strlen(p->rest);
    ssize_t n = readlinkat(link, "", target, sizeof target);

    if (!walk_is_ours(w->file.st_uid))
        return EPERM;
    if (n <= 0 || ++p->links > LINKS_MAX)
        return ELOOP;
    if ((size_t)n + rest >= sizeof p->rest)
        return ENAMETOOLONG;

    memmove(p->rest + n, p->rest, rest + 1);
    memcpy(p->rest, target, (size_t)n);
    return target[0] == '/' ? go_to_root(w, p) : 0;
}

static int add_name(struct walk *w, const char *name)
{
    size_t len = strlen(w->real), room = sizeof w->real - len;
    char *slash = strrchr(w->real, '/');

    if (!strcmp(name, "..") && slash)
        *slash = '\0';
    if (!strcmp(name, "..") || !strcmp(name, "."))
        return 0;
    return (size_t)snprintf(w->real + len, room, "/%s", name) < room ? 0 : ENAMETOOLONG;
}

/* Takes the next name out of p->rest. After a last slash, that is ".". */
static int take_name(struct place *p, char name[NAME_MAX + 1])
{
    const char *from = p->rest + strspn(p->rest, "/");
    size_t n = strcspn(from, "/");

    if (n > NAME_MAX)
        return ENAMETOOLONG;
    snprintf(name, NAME_MAX + 1, "%.*s", n ? (int)n : 1, n ? from : ".");
    memmove(p->rest, from + n, strlen(from + n) + 1);
    return 0;
}

/* After the last step, p->at is the file itself. */
static int step(struct walk *w, struct place *p, int flags)
{
    char name[NAME_MAX + 1];
    struct stat folder;
    int fd, err = take_name(p, name);

    if (err || fstat(p->at, &folder))
        return err ? err : errno;
    fd = openat(p->at, name, LOOK);
    err = fd < 0 || fstat(fd, &w->file) ? errno : 0;
    w->exchangeable |= may_exchange(w, &folder, err ? NULL : &w->file);
    if (!err && !p->rest[0] && !p->arrived) {
        p->arrived = true;
        w->folder = folder;
        w->linked = S_ISLNK(w->file.st_mode);
    }

    if (err || S_ISLNK(w->file.st_mode)) {
        err = err ? err : follow_link(w, p, fd);
        file_close(fd);
        return err;
    }

    if (!p->rest[0]) {
        close(fd);
        fd = openat(p->at, name, flags | O_NOFOLLOW | O_CLOEXEC);
        err = fd < 0 || fstat(fd, &w->file) ? errno : S_ISLNK(w->file.st_mode) ? EPERM : 0;
    }
    close(p->at);
    p->at = fd;
    return err ? err : add_name(w, name);
}

int walk_open(struct walk *w, const char *path, int flags)
{
    struct place p = {.at = -1};
    char here[PATH_MAX] = "";
    int err;

    w->exchangeable = w->linked = false;
    if (path[0] != '/' && !getcwd(here, sizeof here))
        return -1;
    err = snprintf(p.rest, sizeof p.rest, "%s/%s", here, path) < (int)sizeof p.rest
              ? go_to_root(w, &p)
              : ENAMETOOLONG;
    while (!err && p.rest[0])
        err = step(w, &p, flags);
    if (!err)
        return p.at;

    file_close(p.at);
    errno = err;
    return -1;
}
