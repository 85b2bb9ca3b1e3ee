/* See allowed.h. */
#include "xen/allowed.h"

#include <fnmatch.h>
#include <stdio.h>
#include <string.h>

#include "peer/base/array.h"
#include "peer/base/index/lists.h"

bool allowed_has(const struct allowed_list *l, const char *value)
{
    return vi_row_among(l->at, l->n, value);
}

bool allowed_bridge(const char patterns[][ALLOWED_TEXT], unsigned n, const char *bridge)
{
    for (unsigned i = 0; i < n; i++)
        if (fnmatch(patterns[i], bridge, 0) == 0)
            return true;
    return n == 0;
}

bool allowed_add(struct allowed_list *l, const char *value)
{
    if (allowed_has(l, value))
        return true;
    if (l->n == ALLOWED_MAX || strlen(value) >= ALLOWED_TEXT)
        return false;
    snprintf(l->at[l->n++], ALLOWED_TEXT, "%s", value);
    return true;
}

unsigned allowed_pointers(const struct allowed_list *l, const char *out[ALLOWED_MAX])
{
    for (unsigned i = 0; i < l->n; i++)
        out[i] = l->at[i];
    return l->n;
}

struct allowed_list *allowed_list_named(struct allowed *a, const char *setting)
{
    const struct {
        const char *setting;
        struct allowed_list *list;
    } lists[] = {
        {"image-dirs", &a->image_dirs},   {"disk-adopt", &a->disk_adopt},
        {"disk-shared", &a->disk_shared}, {"disk-scripts", &a->disk_scripts},
        {"vif-scripts", &a->vif_scripts}, {"boot-loaders", &a->boot_loaders},
        {"lan-bridges", &a->lan_bridges}, {"disk-properties", &a->disk_properties},
    };

    for (size_t i = 0; i < ARRAY_SIZE(lists); i++)
        if (strcmp(lists[i].setting, setting) == 0)
            return lists[i].list;
    return NULL;
}
