/* Reads thin_delta's XML, which has one element on each line. See delta.h. An unknown element
 * might stand for a change, so it is invalid. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "xen/disks/pool/delta.h"

static bool attribute(const char *line, const char *name, uint64_t *value)
{
    const char *at = strstr(line, name);
    char digits[16], quote;

    return at && sscanf(at + strlen(name), "=\"%15[0-9]%c", digits, &quote) == 2 && quote == '"' &&
           sscanf(digits, "%" SCNu64, value) == 1;
}

static enum delta_line parse_range(const struct delta_parser *p, const char *tag, const char *line,
                                   struct disk_range *range)
{
    uint64_t begin, length;

    if (!attribute(line, " begin", &begin) || !attribute(line, " length", &length) || !length ||
        begin + length > DISK_SECTORS_MAX / p->chunk)
        return DELTA_INVALID;
    *range = (struct disk_range){begin * p->chunk, length * p->chunk};

    if (!strcmp(tag, "different") || !strcmp(tag, "left_only") || !strcmp(tag, "right_only"))
        return DELTA_DIFFERS;
    return strcmp(tag, "same") ? DELTA_INVALID : DELTA_SAME;
}

enum delta_line delta_parse(struct delta_parser *p, const char *line, struct disk_range *range)
{
    char tag[16];
    bool valid = true;

    if (sscanf(line, " <%15[a-z_/]", tag) != 1 || strchr(line, '<') != strrchr(line, '<'))
        return DELTA_INVALID;

    p->only_in_base = !strcmp(tag, "left_only");
    if (!p->chunk)
        valid = !strcmp(tag, "superblock") && attribute(line, " data_block_size", &p->chunk);
    else if (p->complete)
        valid = !strcmp(tag, "/superblock");
    else if (!p->in_list)
        valid = p->in_list = !strcmp(tag, "diff");
    else if (!strcmp(tag, "/diff"))
        p->complete = true;
    else
        return parse_range(p, tag, line, range);
    return valid ? DELTA_FRAME : DELTA_INVALID;
}

/* Before 0.7 it had several bugs, and from 1.0.0 to 1.0.5 it took changed chunks for the same. */
bool delta_version_is_sound(const char *text)
{
    unsigned major, minor, patch;

    if (sscanf(text + strcspn(text, "0123456789"), "%4u.%4u.%4u", &major, &minor, &patch) != 3)
        return false;
    return major ? major > 1 || minor || patch > 5 : minor >= 7;
}
