/* See properties.h. */
#include "xen/disks/properties.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/array.h"
#include "peer/base/fail.h"
#include "peer/base/text.h"

#define DEMAND_DIGITS 4
#define COUNT_DIGITS  2
#define DEMAND_LENGTH (DEMAND_DIGITS + COUNT_DIGITS + 2)

static const struct {
    const char *name;
    unsigned bit, declares;
} names[] = {{"encrypted", DISK_ENCRYPTED, DISK_ENCRYPTED},
             {"redundant", DISK_REDUNDANT, DISK_REDUNDANT},
             {"doubly-redundant", DISK_DOUBLY_REDUNDANT, DISK_RAID},
             {"write-through", DISK_WRITE_THROUGH, 0},
             {"thin", DISK_THIN, 0}};

const char *disk_properties_text(unsigned properties, char out[DISK_PROPERTIES_TEXT])
{
    out[0] = '\0';
    for (size_t i = 0; i < ARRAY_SIZE(names); i++)
        if (properties & names[i].bit)
            vi_text_item(out, DISK_PROPERTIES_TEXT, ", ", "%s", names[i].name);
    return out;
}

unsigned disk_properties_declared(const char *word)
{
    for (size_t i = 0; i < ARRAY_SIZE(names); i++)
        if (!strcmp(word, names[i].name))
            return names[i].declares;
    return 0;
}

int disk_properties_refuse(unsigned lost, const char *place, char *why, size_t cap)
{
    if (!lost)
        return 0;
    return vi_fail(VI_EREFUSED, why, cap,
                   "it is %s, unlike %s; `violin migrate --force` accepts that",
                   PROPERTIES_TEXT_OF(lost), place);
}

/* ---- what the kernel says */

unsigned disk_properties_of_raid(const char *level, int drives, int failed)
{
    int number = 0;

    (void)sscanf(level, "raid%2d", &number);
    int spare = (number == 1 ? drives - 1 : number == 6 ? 2 : number > 0) - failed;
    return spare > 1 ? DISK_RAID : spare == 1 ? DISK_REDUNDANT : 0;
}

/* Both kinds of array have a letter for each drive: Linux's dm-raid.rst, and dm-raid1.c. */
unsigned disk_properties_of_target(const char *target, const char *status)
{
    char level[16] = "raid1", health[64] = "";
    int failed = 0;

    if (!strcmp(target, "crypt"))
        return DISK_ENCRYPTED;
    if (!strcmp(target, "raid"))
        (void)sscanf(status, "%15s %*s %63s", level, health);
    else if (!strcmp(target, "mirror"))
        (void)sscanf(status, "%*[0-9:/ ]%63s", health);

    for (const char *drive = health; *drive; drive++)
        failed += *drive != 'A' && *drive != 'a';
    return health[0] ? disk_properties_of_raid(level, (int)strlen(health), failed) : 0;
}

/* ---- in a wish */

const char *disk_demand_read(const char *wish, struct disk_demand *d)
{
    size_t digits = wish[0] == '+' ? strspn(wish + 1, "0123456789abcdef") : 0;
    bool counts = digits == DEMAND_DIGITS + COUNT_DIGITS;
    bool has = (counts || digits == DEMAND_DIGITS) && wish[digits + 1] == ' ';
    unsigned all = has ? (unsigned)strtoul(wish + 1, NULL, 16) << (counts ? 0 : 8) : 0;

    if (d)
        *d = (struct disk_demand){all >> 16 & DISK_PROPERTIES,
                                  all >> 16 & all >> 8 & DISK_PROPERTIES, (unsigned char)all};
    return has ? wish + digits + 2 : wish;
}

static void write_demand(char *wish, size_t cap, struct disk_demand d, bool even_empty)
{
    const char *rest = disk_demand_read(wish, NULL);
    char text[DEMAND_LENGTH + 1] = "";

    if (d.snapshots)
        snprintf(text, sizeof text, "+%02x%02x%02x ", d.has & DISK_PROPERTIES,
                 d.needs & DISK_PROPERTIES, d.snapshots);
    else if (d.has || even_empty)
        snprintf(text, sizeof text, "+%02x%02x ", d.has & DISK_PROPERTIES,
                 d.needs & DISK_PROPERTIES);

    size_t length = strlen(text);
    if (length + strlen(rest) >= cap)
        rest = "";
    memmove(wish + length, rest, strlen(rest) + 1);
    memcpy(wish, text, length);
}

void disk_demand_write(char *wish, size_t cap, struct disk_demand d)
{
    write_demand(wish, cap, d, false);
}

void disk_demand_default(char *wish, size_t cap, unsigned has)
{
    if (disk_demand_read(wish, NULL) == wish)
        write_demand(wish, cap, (struct disk_demand){.has = has}, true);
}
