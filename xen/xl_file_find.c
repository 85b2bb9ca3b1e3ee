/* Finds a guest's own file. xl keeps neither its text nor its path, only libxl's JSON, so it is
 * looked for where operators have such files.
 *
 * Root reads here, and the unprivileged peer gets the text. So a file counts only if nobody else
 * could have written it, and if it names the guest. */
#include "xen/xl_file.h"

#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "peer/base/array.h"
#include "peer/base/file.h"
#include "peer/base/system/folder.h"

#define ENTRIES_MAX 4096 /* that are looked at in a folder */

/* Where a file is. Of several files of one guest, the one with the highest rank counts. */
enum rank { NO_RANK, ANY_CFG, BY_ITS_NAME, IN_AUTO };

struct search {
    const char *name;
    const struct vi_id *uuid;
    char *text;
    enum rank rank; /* of `text` */
    bool ambiguous; /* another text has the same rank */
};

static enum rank rank_of(const char *file, const char *guest)
{
    static const char *const endings[] = {"", ".cfg", ".conf", ".hvm", ".pv", ".pvh"};
    const char *dot = strrchr(file, '.');
    size_t n = strlen(guest);

    for (size_t i = 0; i < ARRAY_SIZE(endings); i++)
        if (!strncmp(file, guest, n) && !strcmp(file + n, endings[i]))
            return BY_ITS_NAME;
    return dot && !strcmp(dot, ".cfg") ? ANY_CFG : NO_RANK;
}

static bool may_count(const struct stat *st)
{
    return S_ISREG(st->st_mode) && st->st_uid == geteuid() && !(st->st_mode & S_IWOTH) &&
           (!(st->st_mode & S_IWGRP) || st->st_gid == getegid()) && st->st_size <= HV_FILE_MAX;
}

/* Links are followed, since `auto` is full of them. It is looked at first, because to open a device
 * may do something. */
static bool read_one(int folder, const char *file, char text[XL_FILE_SIZE])
{
    struct stat st;
    bool good = fstatat(folder, file, &st, 0) == 0 && may_count(&st);
    int fd = good ? openat(folder, file, O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOCTTY) : -1;
    if (fd < 0)
        return false;

    good = fstat(fd, &st) == 0 && may_count(&st) && file_read_all(fd, text, (size_t)st.st_size);
    close(fd);
    if (good)
        xl_file_clean(text, (size_t)st.st_size);
    return good;
}

static void look_in(struct search *s, const char *folder, bool is_auto)
{
    char text[XL_FILE_SIZE];
    unsigned seen = 0;

    EACH_NAME (f, folder) {
        enum rank rank = is_auto ? IN_AUTO : rank_of(f.name, s->name);
        if (++seen > ENTRIES_MAX)
            return;
        if (f.name[0] == '.' || rank == NO_RANK || rank < s->rank ||
            !read_one(dirfd(f.dir), f.name, text) || !xl_file_is_of(text, s->name, s->uuid))
            continue;

        s->ambiguous = rank == s->rank && (s->ambiguous || strcmp(text, s->text) != 0);
        s->rank = rank;
        memcpy(s->text, text, strlen(text) + 1);
    }
}

int xl_file_find(const char *folder, const char *name, const struct vi_id *uuid,
                 char text[XL_FILE_SIZE], char *why, size_t cap)
{
    struct search s = {.name = name, .uuid = uuid, .text = text};

    look_in(&s, PATH_OF("%s/auto", folder), true);
    look_in(&s, folder, false);
    if (s.rank != NO_RANK && !s.ambiguous)
        return 0;

    text[0] = '\0';
    if (s.ambiguous)
        snprintf(why, cap, "several different files in %s name it", folder);
    else
        snprintf(why, cap, "no file in %s names it that only root may write, of %d bytes at most",
                 folder, HV_FILE_MAX);
    return VI_ENOTFOUND;
}
