/* See snap.h. */
#include "xen/disks/snap.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "peer/base/err.h"
#include "xen/disks/disk.h"

#define NAME_FIRST "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"
#define NO_NAME    "-"

bool snap_name_ok(const char *name)
{
    size_t n = strspn(name, NAME_FIRST "_.-");
    return n && n < SNAP_NAME && !name[n] && strchr(NAME_FIRST, name[0]);
}

int snap_encode(const struct disk_snap *s, char out[SNAP_TEXT])
{
    if (vi_id_is_zero(&s->disk) || vi_id_is_zero(&s->id) || !s->sectors ||
        s->sectors > DISK_SECTORS_MAX || s->taken > INT64_MAX ||
        (s->name[0] && !snap_name_ok(s->name)))
        return VI_EINVAL;
    return snprintf(out, SNAP_TEXT,
                    "violin snapshot 1\ndisk %s\nid %s\nname %s\nsectors %" PRIu64
                    "\ntaken %" PRIu64 "\nby %s\nguest %s\ndisks %" PRIu32 "\nguests %" PRIu32 "\n",
                    ID_TEXT_OF(&s->disk), ID_TEXT_OF(&s->id), s->name[0] ? s->name : NO_NAME,
                    s->sectors, s->taken, ID_TEXT_OF(&s->by), ID_TEXT_OF(&s->guest), s->disks,
                    s->guests);
}

/* sscanf() is lenient, so only a text that encodes to itself is valid. */
bool snap_decode(struct disk_snap *s, const char *text, size_t len)
{
    char copy[SNAP_TEXT] = "", disk[VI_ID_TEXT], id[VI_ID_TEXT], by[VI_ID_TEXT], guest[VI_ID_TEXT];

    *s = (struct disk_snap){0};
    if (len >= sizeof copy)
        return false;
    memcpy(copy, text, len);
    if (sscanf(copy,
               "violin snapshot 1 disk %32s id %32s name %40s sectors %19" SCNu64
               " taken %19" SCNu64 " by %32s guest %32s disks %10" SCNu32 " guests %10" SCNu32,
               disk, id, s->name, &s->sectors, &s->taken, by, guest, &s->disks, &s->guests) != 9)
        return false;

    if (!strcmp(s->name, NO_NAME))
        s->name[0] = '\0';
    return !vi_id_parse(&s->disk, disk) && !vi_id_parse(&s->id, id) && !vi_id_parse(&s->by, by) &&
           !vi_id_parse(&s->guest, guest) && snap_encode(s, copy) == (int)len &&
           !memcmp(copy, text, len);
}
