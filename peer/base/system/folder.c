/* See folder.h. */
#include "peer/base/system/folder.h"

#include <string.h>

bool folder_next(struct folder *f)
{
    for (const struct dirent *e; f->dir && (e = readdir(f->dir));)
        if (strcmp(e->d_name, ".") != 0 && strcmp(e->d_name, "..") != 0) {
            f->name = e->d_name;
            return true;
        }
    return false;
}

void folder_close(struct folder *f)
{
    if (f->dir)
        closedir(f->dir);
}
