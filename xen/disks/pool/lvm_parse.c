/* See lvm_parse.h. */
#include "xen/disks/pool/lvm_parse.h"

#include <fnmatch.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#define STATE_AT 4 /* in lv_attr; see lvs(8) */

/* Each setting has a line of its own. NULL: it isn't set. */
static const char *value_of(const char *text, const char *name)
{
    size_t len = strlen(name);

    for (const char *line = text; *line; line += strcspn(line, "\n")) {
        line += strspn(line, "\n\t ");
        if (!strncmp(line, name, len) && line[len] == '=')
            return line + len + 1;
    }
    return NULL;
}

struct lvm_settings lvm_parse_settings(const char *text)
{
    const char *threshold = value_of(text, "thin_pool_autoextend_threshold");
    struct lvm_settings s = {0};

    if (!value_of(text, "filter"))
        s.unused_filter = "filter";
    else if (!value_of(text, "global_filter"))
        s.unused_filter = "global_filter";

    if (!threshold || sscanf(threshold, "%3u", &s.threshold) != 1 || s.threshold >= 100)
        s.threshold = 0;
    return s;
}

void lvm_parse_volume(struct lvm_listing *l, const char *line, const char *pool)
{
    char attributes[16] = "", name[128], in[128] = "";
    uint64_t extent, area, unused, size;
    unsigned missing;

    if (sscanf(line, "%15" SCNu64 " %15" SCNu64 " %15" SCNu64 " %5u %15" SCNu64 " %15s %127s %127s",
               &extent, &area, &unused, &missing, &size, attributes, name, in) < 7)
        return;

    /* The area must hold two versions, and LVM counts what is free in one half. */
    l->extent = extent;
    l->group.area_size = area / 2;
    l->group.area_used = area / 2 - MIN(unused, area / 2);
    l->group.missing_drives = missing;
    if (strcmp(in, pool) != 0)
        return;

    l->reserved += size;
    l->group.inactive += attributes[STATE_AT] == '-' && !fnmatch("violin.*.disk", name, 0);
}
