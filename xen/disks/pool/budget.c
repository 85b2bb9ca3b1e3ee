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

void pool_set_limit(struct pool_budget *b, uint64_t usable, uint64_t chunk, unsigned overcommit)
{
    b->capacity = MIN(usable, b->metadata_size * DISK_SECTOR / METADATA_A_CHUNK * chunk);
    b->limit = b->capacity + b->capacity * overcommit / 100;
}

uint64_t pool_room(const struct pool_budget *b, uint64_t yielding)
{
    uint64_t stays = b->reserved - MIN(yielding, b->reserved);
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

const char *pool_health_name(enum pool_health health)
{
    static const char *const names[] = {"ok",         "full",          "missing", "unlisted",
                                        "no-zeroing", "large-sectors", "failed",  "simulated"};
    return names[health];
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
    switch (b->health) {
    case POOL_MISSING:
        return vi_fail(true, out, cap,
                       "`disk-pool` is no active thin pool: make it with `lvcreate -T -Zy -c 64k "
                       "-l 90%%FREE %s`, "
                       "or activate it with `lvchange -ay`",
                       b->name);
    case POOL_UNLISTED:
        return vi_fail(true, out, cap, "LVM doesn't list `disk-pool`: see what `lvs %s` says",
                       b->name);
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
    case POOL_SIMULATED:
        return vi_fail(true, out, cap, "simulated guests can't use the pool %s: remove `disk-pool`",
                       b->name);
    default: return warn_of_space(b, out, cap);
    }
}
