/* Opens a path for root although another user may change it meanwhile. The path is followed name by
 * name with descriptors, so what is checked is what is opened. */
#ifndef XEN_WALK_H
#define XEN_WALK_H

#include <limits.h>
#include <stdbool.h>
#include <sys/stat.h>

struct walk {
    /* The caller sets these: the user about whom `exchangeable` tells. 0: nobody. */
    uid_t user;
    gid_t group;

    bool exchangeable;  /* he may write to a folder on the way; also told after a failure */
    bool linked;        /* the path's last name is a symbolic link */
    struct stat folder; /* the one that has that name */
    struct stat file;
    char real[PATH_MAX]; /* the path without links */
};

/* Returns a descriptor, or -1 with errno. flags are those of open(). EPERM: a symbolic link on the
 * way belongs to neither root nor this process's user. */
int walk_open(struct walk *w, const char *path, int flags);

bool walk_is_ours(uid_t user); /* root, or this process's user */
/* May only they write to the folder? */
bool walk_folder_is_ours(const struct stat *folder);
/* In another user's folder, only his own regular files count. With a link, or with a second name
 * for a file of root's, a guest could read with our rights what that user may not read. */
bool walk_is_theirs(const struct stat *folder, const struct stat *file);

#endif
