/* Which files of the hooks' folder may be run. See hooks.h. */
#include "peer/common/doctor/hooks.h"

#include <dirent.h>
#include <errno.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "peer/base/fail.h"

/* In a folder with the sticky bit, only a file's owner can exchange it. */
static bool others_may_write(const struct stat *st, uid_t owner)
{
    if (st->st_uid != 0 && st->st_uid != owner)
        return true;
    if (S_ISDIR(st->st_mode) && st->st_mode & S_ISVTX)
        return false;
    return st->st_mode & S_IWOTH || (st->st_mode & S_IWGRP && st->st_gid != 0);
}

/* The file, and each folder above it: who may write to a folder may exchange what is in it. */
static bool is_safe(const char *real, uid_t owner, char *why, size_t cap)
{
    char path[PATH_MAX];
    struct stat st;
    snprintf(path, sizeof path, "%s", real);
    for (;;) {
        char *slash = strrchr(path, '/');
        if (stat(path[0] ? path : "/", &st) || others_may_write(&st, owner))
            return vi_fail(false, why, cap, "others than root may change %.180s",
                           path[0] ? path : "/");
        if (!slash)
            return true;
        *slash = 0;
    }
}

static void judge(struct hook *k, uid_t owner)
{
    char real[PATH_MAX];
    struct stat st;
    if (!realpath(k->path, real) || stat(real, &st))
        snprintf(k->why, sizeof k->why, "%s", strerror(errno));
    else if (!S_ISREG(st.st_mode))
        snprintf(k->why, sizeof k->why, "it is no file");
    else if (!(st.st_mode & S_IXUSR))
        snprintf(k->why, sizeof k->why, "it isn't executable");
    else
        (void)is_safe(real, owner, k->why, sizeof k->why);
}

static int is_meant(const struct dirent *e)
{
    size_t n = strlen(e->d_name);
    return e->d_name[0] != '.' && e->d_name[n - 1] != '~' && !strstr(e->d_name, ".dpkg-") &&
           !strstr(e->d_name, ".ucf-") && strcmp(e->d_name, "README") != 0;
}

void hooks_read(struct hooks *h, const char *folder, uid_t owner)
{
    struct dirent **entry;
    int n = scandir(folder, &entry, is_meant, alphasort);
    h->n = 0;
    for (int i = 0; i < n; i++) {
        struct hook *k = &h->hook[h->n];
        if (h->n <= HOOKS_MOST) {
            k->why[0] = 0;
            if ((size_t)snprintf(k->path, sizeof k->path, "%s/%s", folder, entry[i]->d_name) >=
                sizeof k->path)
                snprintf(k->why, sizeof k->why, "its path is too long");
            else if (h->n == HOOKS_MOST)
                snprintf(k->why, sizeof k->why, "only the first %d hooks are run", HOOKS_MOST);
            else
                judge(k, owner);
            h->n++;
        }
        free(entry[i]);
    }
    if (n >= 0)
        free(entry);
}
