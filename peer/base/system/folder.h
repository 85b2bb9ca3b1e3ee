/* Loops over names in the file system. `break` and `return` may leave them. */
#ifndef PEER_BASE_FOLDER_H
#define PEER_BASE_FOLDER_H

#include <dirent.h>
#include <glob.h>
#include <stdbool.h>
#include <stddef.h>

/* Each `f.name` in a folder but "." and "..". A folder that can't be opened has none. */
#define EACH_NAME(f, path)                                                                         \
    for (struct folder f __attribute__((cleanup(folder_close))) = {opendir(path), NULL};           \
         folder_next(&f);)
struct folder {
    DIR *dir;
    const char *name;
};
bool folder_next(struct folder *f);
void folder_close(struct folder *f);

/* Each `m.path` that fits the shell's pattern, in sorted order. */
#define EACH_MATCH(m, pattern)                                                                     \
    for (struct matches m __attribute__((cleanup(matches_free))) = matches_of(pattern);            \
         m.next < m.all.gl_pathc && (m.path = m.all.gl_pathv[m.next]); m.next++)
struct matches {
    glob_t all;
    size_t next;
    const char *path;
};

/* These are inline, so that the guests' static agent does without glob() and all that it needs. */
static inline struct matches matches_of(const char *pattern)
{
    struct matches m = {.next = 0};

    (void)glob(pattern, 0, NULL, &m.all);
    return m;
}

static inline void matches_free(struct matches *m)
{
    globfree(&m->all);
}

#endif
