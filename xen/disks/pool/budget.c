/* See budget.h. */
#include "xen/disks/pool/budget.h"

#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "peer/base/fail.h"
#include "xen/disks/disk.h"

#define NAME_CHARS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789+_.-"
/* Bytes of metadata for a chunk: 16 in a B-tree whose nodes are at least a third full. */
#define METADATA_A_CHUNK 48
#define WARN_PERCENT     80
#define TIGHT_PERCENT    90
#define SECTORS_MIB      2048
#define AREA_A_VOLUME    384 /* bytes of its metadata area, as measured with LVM 2.03.16 */
#define AREA_LEAST       6 /* sectors of its metadata area that a group needs for one more volume */

/* LVM gets it as an argument, so it must not look like an option. */
static bool is_name(const char *text, char end)
{
    size_t n = strspn(text, NAME_CHARS);
    return n && n <= POOL_NAME_PART && text[n] == end && !strchr("-.", text[0]);
}

bool pool_name_parse(char out[POOL_NAME], const char *text)
{
    if (!strncmp(text, "/dev/", strlen("/dev/")))
        text += strlen("/dev/");

    bool valid = is_name(text, '/') && is_name(strchr(text, '/') + 1, '\0') &&
                 strncmp(text, "mapper/", strlen("mapper/")) != 0;
    snprintf(out, POOL_NAME, "%s", valid ? text : "");
    return valid;
}

void pool_device_name(const char *name, char out[2 * POOL_NAME])
{
    for (const char *c = name; *c; c++) {
        *out++ = *c == '/' ? '-' : *c;
        if (*c == '-')
            *out++ = '-';
    }
    *out = '\0';
}

static int group_length(const struct pool_budget *b)
{
    return (int)strcspn(b->name, "/");
}

void pool_set_limit(struct pool_budget *b, uint64_t usable, uint64_t chunk, unsigned overcommit)
{
    b->capacity = MIN(usable, b->metadata_size * DISK_SECTOR / METADATA_A_CHUNK * chunk);
    b->limit = b->capacity + b->capacity * overcommit / 100;
}

uint64_t pool_room(const struct pool_budget *b, uint64_t yielding)
{
    uint64_t stays = b->reserved - MIN(yielding, b->reserved);

    /* A metadata snapshot keeps the chunks of removed volumes. These are at least so many. */
    if (b->pinned && b->used > b->reserved)
        stays += b->used - b->reserved;
    return b->health == POOL_OK && b->limit > stays ? b->limit - stays : 0;
}

static unsigned percent(uint64_t part, uint64_t of)
{
    return of ? (unsigned)(part * 100 / of) : 0;
}

/* Only volumes that are promised too much can fill it. */
static bool data_reach(const struct pool_budget *b, unsigned level)
{
    return b->reserved > b->capacity && percent(b->used, b->size) >= level;
}

bool pool_is_tight(const struct pool_budget *b)
{
    return b->health <= POOL_FULL && (data_reach(b, TIGHT_PERCENT) ||
                                      percent(b->metadata_used, b->metadata_size) >= TIGHT_PERCENT);
}

bool pool_takes_points(const struct pool_budget *b)
{
    return b->health == POOL_OK && percent(b->metadata_used, b->metadata_size) < WARN_PERCENT &&
           percent(b->group.area_used, b->group.area_size) < WARN_PERCENT;
}

/* What only `disk-overcommit` promises counts as far as the pool really has it. */
uint64_t pool_room_for_points(const struct pool_budget *b)
{
    uint64_t warns_at = b->size / 100 * WARN_PERCENT;
    uint64_t unreserved = b->capacity - MIN(b->capacity, b->reserved);
    uint64_t unused = warns_at - MIN(warns_at, b->used);

    return pool_takes_points(b) ? MIN(pool_room(b, 0), MAX(unreserved, unused)) : 0;
}

int pool_refuse_point(const struct pool_budget *b, char *why, size_t cap)
{
    if (percent(b->group.area_used, b->group.area_size) >= WARN_PERCENT)
        return vi_fail(
            VI_EFULL, why, cap,
            "the metadata area of the receiver's group %.*s takes no further point: keep "
            "fewer points, or see `man violin-disks` for a larger area",
            group_length(b), b->name);
    if (percent(b->metadata_used, b->metadata_size) >= WARN_PERCENT)
        return vi_fail(
            VI_EFULL, why, cap,
            "the metadata of the receiver's `disk-pool` have no space for another point: "
            "use `lvextend --poolmetadatasize`, or keep fewer points");
    return vi_fail(VI_EFULL, why, cap,
                   "the receiver's `disk-pool` has no space for another point: extend it, or keep "
                   "fewer points");
}

uint64_t pool_volumes_for_points(const struct pool_budget *b)
{
    uint64_t most = b->group.area_size * WARN_PERCENT / 100;

    if (!b->group.area_size)
        return UINT64_MAX;
    return (most - MIN(most, b->group.area_used)) * DISK_SECTOR / AREA_A_VOLUME;
}

const char *pool_state_name(const struct pool_budget *b)
{
    static const char *const names[] = {"ok",         "full",          "missing", "unlisted",
                                        "no-zeroing", "large-sectors", "failed",  "simulated"};

    if (b->health == POOL_UNLISTED && b->stalled[0])
        return "stalled";
    return b->health == POOL_OK && pool_refusal(b, NULL, 0) ? "refusing" : names[b->health];
}

/* ---- warnings */

static bool warn_of_area(const struct pool_budget *b, char *out, size_t cap)
{
    return vi_fail(true, out, cap,
                   "the metadata area of the group %.*s is %u %% full, and limits its volumes: "
                   "remove snapshots or disks, or see `man violin-disks` for a larger area",
                   group_length(b), b->name, percent(b->group.area_used, b->group.area_size));
}

/* The MiB that bring it down to nine tenths of LVM's threshold. 0: it isn't above that threshold.
 */
static unsigned long long above_threshold(const struct pool_budget *b, uint64_t used, uint64_t size)
{
    uint64_t threshold = b->group.threshold;

    if (!threshold || used * 100 <= size * threshold)
        return 0;
    return (used * 1000 / (threshold * 9) - size) / SECTORS_MIB + 1;
}

bool pool_refusal(const struct pool_budget *b, char *out, size_t cap)
{
    const struct pool_group *g = &b->group;
    unsigned long long data = above_threshold(b, b->used, b->size),
                       metadata = above_threshold(b, b->metadata_used, b->metadata_size);

    if (g->missing_drives)
        return vi_fail(true, out, cap,
                       "LVM makes no volume while a drive of the group is missing: bring it back, "
                       "or remove or repair its volumes and use `vgreduce --removemissing %.*s`",
                       group_length(b), b->name);
    if (data || metadata)
        return vi_fail(true, out, cap,
                       "LVM makes no volume while `disk-pool` is above its autoextend threshold of "
                       "%u %%: use `lvextend %s +%lluM %s`",
                       g->threshold, data ? "-L" : "--poolmetadatasize", data ? data : metadata,
                       b->name);
    return g->area_size && g->area_used + AREA_LEAST > g->area_size && warn_of_area(b, out, cap);
}

static bool warn_of_pin(const struct pool_budget *b, char *out, size_t cap)
{
    char device[2 * POOL_NAME];

    pool_device_name(b->name, device);
    return b->pinned &&
           vi_fail(true, out, cap,
                   "a metadata snapshot keeps `disk-pool` from freeing space: unless a program "
                   "is using it, use `dmsetup message %s-tpool 0 release_metadata_snap`",
                   device);
}

static bool warn_of_group(const struct pool_budget *b, char *out, size_t cap)
{
    if (b->group.inactive)
        return vi_fail(true, out, cap,
                       "%u volume(s) in `disk-pool` aren't active: use `vgchange -ay %.*s`",
                       b->group.inactive, group_length(b), b->name);
    if (percent(b->group.area_used, b->group.area_size) >= WARN_PERCENT)
        return warn_of_area(b, out, cap);
    return b->complaint[0] &&
           vi_fail(true, out, cap, "LVM has refused to change `disk-pool`: %s", b->complaint);
}

/* With chunks of 64 KiB, the largest metadata map 15.88 TiB. */
static bool warn_of_missing(const struct pool_budget *b, char *out, size_t cap)
{
    if (b->renamed[0])
        return vi_fail(true, out, cap,
                       "the group of `disk-pool` was renamed: set it to %s, and use `violin config "
                       "reload`",
                       b->renamed);
    return vi_fail(
        true, out, cap,
        "`disk-pool` is no active thin pool: activate it with `vgchange -ay %.*s`, or "
        "make it with `lvcreate -T -Zy -c 64k -l 90%%FREE %s` (without `-c 64k` above 15 TiB)",
        group_length(b), b->name, b->name);
}

static bool warn_of_space(const struct pool_budget *b, char *out, size_t cap)
{
    unsigned metadata = percent(b->metadata_used, b->metadata_size),
             data = percent(b->used, b->size);
    bool lacks_data = data_reach(b, WARN_PERCENT) || b->health == POOL_FULL;

    if (metadata >= WARN_PERCENT && !(lacks_data && data > metadata))
        return vi_fail(true, out, cap,
                       "the metadata of `disk-pool` are %u %% full: use `lvextend "
                       "--poolmetadatasize +%lluM %s`",
                       metadata, (unsigned long long)b->metadata_size / SECTORS_MIB, b->name);
    if (lacks_data)
        return vi_fail(
            true, out, cap,
            "`disk-pool` is %u %% full: use `lvextend -L +%lluM %s`, or migrate guests away", data,
            (unsigned long long)b->size / 4 / SECTORS_MIB, b->name);
    if (b->reserved > b->limit)
        return vi_fail(
            true, out, cap,
            "the volumes and snapshots in %s may grow to %llu MiB, and its limit is %llu MiB: "
            "extend its data and metadata, remove some, or raise `disk-overcommit`",
            b->name, (unsigned long long)b->reserved / SECTORS_MIB,
            (unsigned long long)b->limit / SECTORS_MIB);
    return false;
}

bool pool_warning(const struct pool_budget *b, char *out, size_t cap)
{
    if (b->stalled[0] && b->health != POOL_FAILED && b->health != POOL_FULL)
        return vi_fail(true, out, cap, "%s", b->stalled);

    switch (b->health) {
    case POOL_MISSING: return warn_of_missing(b, out, cap);
    case POOL_UNLISTED:
        return vi_fail(true, out, cap, "LVM doesn't list `disk-pool`: see what `lvs %s` says%s%s",
                       b->name, b->complaint[0] ? "; " : "", b->complaint);
    case POOL_NO_ZEROING:
        return vi_fail(true, out, cap,
                       "`disk-pool` would show guests each other's old data: use `lvchange -Zy %s`",
                       b->name);
    case POOL_LARGE_SECTORS:
        return vi_fail(
            true, out, cap,
            "the drives of %s have sectors above 512 bytes: name another `disk-pool`, or none",
            b->name);
    case POOL_FAILED:
        return vi_fail(
            true, out, cap,
            "the pool %s has failed, or is read-only: see `dmesg`, and the repair in `man lvmthin`",
            b->name);
    default: /* what keeps the advice for space from working comes before that */
        return warn_of_pin(b, out, cap) || (b->group.missing_drives && pool_refusal(b, out, cap)) ||
               warn_of_space(b, out, cap) || pool_refusal(b, out, cap) ||
               warn_of_group(b, out, cap);
    }
}
