/* Folders that a test has made. */
#ifndef TESTS_UNIT_FOLDER_H
#define TESTS_UNIT_FOLDER_H

#include <dirent.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* Writes a file below the folder, and makes the folders between them. Without a text it makes only
 * the folders. */
static inline void folder_put(const char *folder, const char *name, const char *text)
{
    char path[PATH_MAX];
    FILE *f;
    snprintf(path, sizeof path, "%s/%s", folder, name);
    for (char *p = path + strlen(folder) + 1; (p = strchr(p, '/')); *p++ = '/') {
        *p = 0;
        (void)mkdir(path, 0755);
    }
    if (text && (!(f = fopen(path, "w")) || fputs(text, f) < 0 || fclose(f))) {
        perror(path);
        abort();
    }
}

/* Removes it with all that is in it. Returns 0, or -1 if something is left. */
static inline int folder_remove(const char *folder)
{
    char path[400];
    struct dirent *e;
    DIR *d = opendir(folder);
    while (d && (e = readdir(d))) {
        int n = snprintf(path, sizeof path, "%s/%s", folder, e->d_name);
        if (n > 0 && n < (int)sizeof path && strcmp(e->d_name, ".") && strcmp(e->d_name, "..") &&
            unlink(path))
            folder_remove(path);
    }
    if (d)
        closedir(d);
    return rmdir(folder);
}

#endif
