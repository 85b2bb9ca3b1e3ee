/* Has the device mapper's statistics tell which areas were written. See written.h, and Linux's
 * Documentation/admin-guide/device-mapper/statistics.rst.
 *
 * Statistics belong to a device and not to its table, and count a write when it is done. A write
 * that is done under a hold is on both hosts. So the counts are cleared just before the release,
 * and all that has waited for it is counted afterwards.
 *
 * The statistics' label says since when they count. A hold has its token in a label on
 * ROUTE_NOWHERE, which each hold makes anew. */
#include "xen/disks/kernel/written.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "xen/disks/kernel/routes.h"

#define LABEL "%" PRIx64 ":%" PRIu64 ":%d" /* disk_counts_parse() reads it */

/* The kernel's memory for one disk, and what an area takes of it: Linux's dm-stats.c. */
#define MEMORY           (4 << 20)
#define AREA_BYTES       120
#define AREA_BYTES_A_CPU 104
#define AREAS_LEAST      1024
#define AREAS_AT_ONCE    64 /* their lines fit into DM_ANSWER */

/* ---- the kernel's statistics */

static bool find(const char *device, struct disk_counts *c)
{
    char text[DM_TEXT];
    return !dm_message(device, text, sizeof text, "@stats_list " DISK_COUNTER) &&
           !disk_counts_parse(c, text);
}

static void create(const char *device, uint64_t sectors, uint64_t step, uint64_t token)
{
    (void)dm_message(device, NULL, 0,
                     "@stats_create 0+%" PRIu64 " %" PRIu64 " " DISK_COUNTER " " LABEL, sectors,
                     step, token, (uint64_t)0, 0);
}

static bool label(const char *device, const struct disk_counts *c)
{
    return !dm_message(device, NULL, 0, "@stats_set_aux %d " LABEL, c->id, c->token,
                       c->sectors_before, c->confirmed);
}

static uint64_t area_sectors(uint64_t sectors)
{
    long cpus = sysconf(_SC_NPROCESSORS_CONF);
    uint64_t areas = MEMORY / (AREA_BYTES + AREA_BYTES_A_CPU * (uint64_t)(cpus > 0 ? cpus : 1));

    if (areas < AREAS_LEAST)
        areas = AREAS_LEAST;
    return (disk_regions(sectors) + areas - 1) / areas * DISK_REGION;
}

/* ---- a hold */

void written_start_counting(const char *device, uint64_t sectors)
{
    struct disk_counts c;

    if (find(device, &c) &&
        (c.sectors == sectors || dm_message(device, NULL, 0, "@stats_delete %d", c.id)))
        return;
    create(device, sectors, area_sectors(sectors), 0);
}

void written_name_hold(const char *device, uint64_t token)
{
    create(route_name(device, ROUTE_NOWHERE).name, 1, 1, token);
}

bool written_rename_hold(const char *device, uint64_t token)
{
    struct route_name nowhere = route_name(device, ROUTE_NOWHERE);
    struct disk_counts hold;

    if (find(nowhere.name, &hold))
        (void)dm_message(nowhere.name, NULL, 0, "@stats_delete %d", hold.id);
    written_name_hold(device, token);
    return find(nowhere.name, &hold) && hold.token == token;
}

/* A release that was cut short may have let writes go on. And where this host's disk has failed, a
 * write may be done although one of the copies lacks it. */
static bool has_held_all(const char *device)
{
    struct route_state writes;
    enum disk_hold hold;

    return !route_state(device, ROUTE_WRITES, &writes, NULL, 0) && writes.mirrors &&
           !disk_holds(device, &hold, NULL, 0) && hold == DISK_HELD;
}

static bool forget(const char *device, struct disk_counts *c)
{
    if (!find(device, c))
        return false;
    c->token = 0;
    c->confirmed = false;
    return label(device, c);
}

void written_forget(const char *device)
{
    struct disk_counts c;
    (void)forget(device, &c);
}

uint64_t written_restart(const char *device, uint64_t sectors)
{
    struct dm_writes before;
    struct disk_counts c, hold;

    if (!forget(device, &c) || c.sectors != sectors ||
        !find(route_name(device, ROUTE_NOWHERE).name, &hold))
        return 0;

    if (dm_message(device, NULL, 0, "@stats_clear %d", c.id) || !has_held_all(device) ||
        !dm_writes_of(device, &before))
        return 0;

    c.token = hold.token;
    c.sectors_before = before.sectors;
    return label(device, &c) ? c.token : 0;
}

void written_confirm(const char *device, uint64_t token)
{
    struct disk_counts c;

    if (!find(device, &c) || c.token != token)
        return;
    c.confirmed = true;
    (void)label(device, &c);
}

/* ---- the next copy */

struct written written_since(const char *device, uint64_t sectors)
{
    struct dm_writes now;
    struct disk_counts c;

    if (!find(device, &c) || !c.confirmed || c.sectors != sectors || !dm_writes_of(device, &now))
        return (struct written){0};
    return (struct written){.token = c.token, .least_sectors = now.sectors - c.sectors_before};
}

struct walk {
    const struct disk_counts *counts;
    uint64_t next, counted; /* sectors */
    written_area *each;
    void *arg;
};

static bool walk_on(struct walk *w, char *lines)
{
    uint64_t began = w->next, first, written;

    for (const char *line; (line = strsep(&lines, "\n")) && line[0]; w->next += w->counts->step) {
        uint64_t left = w->counts->sectors - w->next;

        if (disk_area_parse(line, &first, &written) || first != w->next ||
            first >= w->counts->sectors)
            return false;
        w->counted += written;
        if (written)
            w->each(w->arg, first * DISK_SECTOR,
                    (size_t)(left < w->counts->step ? left : w->counts->step) * DISK_SECTOR);
    }
    return w->next > began;
}

/* If fewer sectors are counted than the device has written, somebody has cleared the counts. */
bool written_each(const char *device, const struct written *since, written_area *each, void *arg)
{
    char lines[DM_ANSWER];
    struct disk_counts c;
    struct walk w = {.counts = &c, .each = each, .arg = arg};

    if (!find(device, &c) || c.token != since->token)
        return false;
    while (w.next < c.sectors)
        if (dm_message(device, lines, sizeof lines, "@stats_print %d %" PRIu64 " %d", c.id,
                       w.next / c.step, AREAS_AT_ONCE) ||
            !walk_on(&w, lines))
            return false;
    return w.counted >= since->least_sectors;
}
