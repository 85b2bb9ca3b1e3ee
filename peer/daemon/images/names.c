/* The names of one image. See store.h. */
#include <stdio.h>
#include <string.h>

#include "peer/daemon/images/store.h"

/* Where the name stands in a list, at its /; NULL: nowhere. */
static char *find(char *list, const char *name)
{
    size_t n = strlen(name);
    for (char *p = list; n && (p = strstr(p, name)); p++)
        if (p > list && p[-1] == '/' && (p[n] == '/' || !p[n]))
            return p - 1;
    return NULL;
}

bool image_has_name(const struct image_file *f, const char *name)
{
    char list[2 * IMAGE_ALSO];
    snprintf(list, sizeof list, "%s%s", f->also, f->twins);
    return (name[0] && !strcmp(f->name, name)) || find(list, name);
}

bool image_add_name(struct image_file *f, char list[IMAGE_ALSO], const char *name)
{
    size_t n = strlen(list);
    if (image_has_name(f, name))
        return true;
    if (!name[0] || n + strlen(name) + 2 > IMAGE_ALSO)
        return false;
    snprintf(list + n, IMAGE_ALSO - n, "/%s", name);
    return true;
}

bool image_drop_name(struct image_file *f, const char *name)
{
    size_t n = strlen(name);
    char *at = find(f->also, name);
    if (at) {
        memmove(at, at + 1 + n, strlen(at + 1 + n) + 1);
        return true;
    }
    if (!f->also[0] || strcmp(f->name, name))
        return false;
    n = strcspn(f->also + 1, "/"); /* the next one takes its place */
    snprintf(f->name, sizeof f->name, "%.*s", (int)n, f->also + 1);
    memmove(f->also, f->also + 1 + n, strlen(f->also + 1 + n) + 1);
    return true;
}

bool image_further_name(const struct image_file *f, unsigned *pos, char out[IMAGE_NAME_MAX])
{
    char list[2 * IMAGE_ALSO];
    size_t n;
    snprintf(list, sizeof list, "%s%s", f->also, f->twins);
    if (!list[*pos])
        return false;
    n = strcspn(list + *pos + 1, "/");
    snprintf(out, IMAGE_NAME_MAX, "%.*s", (int)n, list + *pos + 1);
    *pos += (unsigned)n + 1;
    return true;
}
