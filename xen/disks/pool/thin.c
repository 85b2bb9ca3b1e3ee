/* See thin.h. */
#include "xen/disks/pool/thin.h"

#include <ctype.h>
#include <fnmatch.h>
#include <inttypes.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/fail.h"
#include "xen/disks/internal.h"
#include "xen/disks/kernel/stalled.h"
#include "xen/disks/kernel/tool.h"

#define WHY        160
#define REPORT     (1 << 20)
#define LABEL      24
#define LIST_EVERY (10 * VI_MIN) /* only LVM knows that a volume was resized */
#define LIST_RETRY (30 * VI_SEC)

#define LVM(program, ...) TOOL_LVM(program, "-q", __VA_ARGS__)

struct names {
    char group[DISK_PATH], volume[DISK_PATH];
};

static struct names split(const char *name)
{
    struct names n = {"", ""};

    (void)sscanf(name + (name[0] == '/' ? strlen("/dev/") : 0), "%127[^/]/%127s", n.group,
                 n.volume);
    return n;
}

/* ---- looking */

/* LVM doubles the dashes in a device's name, and adds a suffix once the pool has volumes. */
static bool find_device(struct thin_pool *p, const char *suffix)
{
    char name[2 * POOL_NAME + sizeof "-tpool"], *end = name;
    struct dm_info info;

    for (const char *c = p->setting.name; *c; c++) {
        *end++ = *c == '/' ? '-' : *c;
        if (*c == '-')
            *end++ = '-';
    }
    strcpy(end, suffix);
    return !dm_info(name, &info, NULL, 0) && pool_of_device(&p->kernel, info.number);
}

static void list_volumes(struct thin_pool *p)
{
    const struct names pool = split(p->setting.name);
    char *text = malloc(REPORT), why[WHY];

    p->reserved = p->extent = 0;
    bool listed = text &&
                  !tool_run(LVM("lvs", "--noheadings", "--nosuffix", "--units", "s", "-o",
                                "vg_extent_size,lv_size,pool_lv", pool.group),
                            text, REPORT, why, sizeof why) &&
                  strlen(text) < REPORT - 1;

    for (char *rest = text, *line; listed && (line = strsep(&rest, "\n"));) {
        char in[DISK_PATH];
        uint64_t size;

        if (sscanf(line, "%" SCNu64 " %" SCNu64 " %127s", &p->extent, &size, in) == 3 &&
            !strcmp(in, pool.volume))
            p->reserved += size;
    }
    free(text);
    p->transaction = p->kernel.transaction;
    p->list_again = vi_clock_boottime() + (p->extent ? LIST_EVERY : LIST_RETRY);
}

static enum pool_health health_of(const struct thin_pool *p)
{
    char size[16];

    if (!p->kernel.works)
        return POOL_FAILED;
    if (!p->kernel.zeroes)
        return POOL_NO_ZEROING;
    if (disk_attribute(p->kernel.id, "queue/logical_block_size", size, sizeof size) &&
        atoi(size) != DISK_SECTOR)
        return POOL_LARGE_SECTORS;
    return !p->extent ? POOL_UNLISTED : p->kernel.free ? POOL_OK : POOL_FULL;
}

struct pool_budget thin_look(struct thin_pool *p)
{
    struct pool_budget b = {.health = POOL_MISSING};
    const struct pool *k = &p->kernel;

    p->kernel = (struct pool){0};
    if (!p->setting.name[0])
        return (struct pool_budget){0};

    if (find_device(p, "-tpool") || find_device(p, "")) {
        if (stalled_in(p->setting.name, NULL, 0)) {
            p->extent = 0;
            p->list_again = 0;
        } else if (p->transaction != k->transaction || vi_clock_boottime() >= p->list_again) {
            list_volumes(p);
        }
        b = (struct pool_budget){.health = health_of(p),
                                 .size = k->size,
                                 .used = k->used,
                                 .metadata_size = k->metadata_size,
                                 .metadata_used = k->metadata_used,
                                 .reserved = p->reserved};

        /* A copy asks for the space of each write, also where it only overwrites. */
        uint64_t slack = DISK_IO_MAX / DISK_SECTOR + 2 * k->chunk;
        pool_set_limit(&b, pool_usable(k->size, k->size > slack ? k->size - slack : 0), k->chunk,
                       p->setting.overcommit);
        b.limit -= p->extent ? b.limit % p->extent : 0;
    }
    memcpy(b.name, p->setting.name, sizeof b.name);
    return b;
}

uint64_t thin_sectors(const struct thin_pool *p, const char *volume)
{
    struct pool of;
    uint64_t sectors;

    return pool_of_path(&of, volume) && of.id == p->kernel.id && !disk_sectors(volume, &sectors)
               ? sectors
               : 0;
}

uint64_t thin_round_up(const struct thin_pool *p, uint64_t sectors)
{
    return p->extent ? (sectors + p->extent - 1) / p->extent * p->extent : sectors;
}

/* ---- volumes */

/* LVM reserves names that contain words such as `_tmeta`. */
void thin_new_path(const char *beside, const char *label, char out[DISK_PATH])
{
    char plain[LABEL + 1] = "";

    for (size_t i = 0; i < LABEL && label[i]; i++)
        plain[i] = isalnum((unsigned char)label[i]) ? label[i] : '-';
    snprintf(out, DISK_PATH, "/dev/%.*s/violin.%s.%08x%04x.disk", POOL_NAME_PART,
             split(beside).group, plain, randombytes_random(), randombytes_uniform(1 << 16));
}

bool thin_has_our_form(const char *path)
{
    return !fnmatch("/dev/*/violin.*.disk", path, FNM_PATHNAME);
}

static int extend(const char *volume, uint64_t sectors, char *why, size_t cap)
{
    char size[32];
    uint64_t has;

    if (disk_sectors(volume, &has))
        return vi_fail(VI_EIO, why, cap, "%s isn't active: use `lvchange -ay`", volume);
    snprintf(size, sizeof size, "%" PRIu64 "s", sectors);
    return has >= sectors ? 0 : tool_run(LVM("lvextend", "-L", size, volume), NULL, 0, why, cap);
}

/* LVM takes one transaction for a new volume. If the pool has had others, the next look lists it.
 */
static void count_new(struct thin_pool *p, const char *volume)
{
    uint64_t sectors = thin_sectors(p, volume);

    p->reserved += sectors;
    p->transaction += sectors > 0;
}

int thin_create(struct thin_pool *p, const char *volume, const char *origin, uint64_t sectors,
                char *why, size_t cap)
{
    const struct names n = split(volume);
    char size[32];

    snprintf(size, sizeof size, "%" PRIu64 "s", sectors);
    int err =
        tool_run(origin ? LVM("lvcreate", "-y", "-n", n.volume, "-kn", "-ay", "-prw", "-s", origin)
                        : LVM("lvcreate", "-y", "-n", n.volume, "-V", size, "-T", p->setting.name),
                 NULL, 0, why, cap);
    if (!err && !(err = extend(volume, sectors, why, cap)))
        count_new(p, volume);
    return err;
}

int thin_snapshot(struct thin_pool *p, const char *volume, const char *origin, char *why,
                  size_t cap)
{
    const struct names n = split(volume);
    int err = tool_run(LVM("lvcreate", "-y", "-n", n.volume, "-kn", "-ay", "-pr", "-s", origin),
                       NULL, 0, why, cap);
    if (!err)
        count_new(p, volume);
    return err;
}

int thin_extend(struct thin_pool *p, const char *volume, uint64_t sectors, char *why, size_t cap)
{
    p->list_again = 0;
    return extend(volume, sectors, why, cap);
}

int thin_make_read_only(const char *volume, char *why, size_t cap)
{
    return tool_run(LVM("lvchange", "-pr", volume), NULL, 0, why, cap);
}

bool thin_is_read_only(const char *volume)
{
    char is[4];
    dev_t device;

    return !dm_number(volume, &device, NULL, 0) && disk_attribute(device, "ro", is, sizeof is) &&
           is[0] == '1';
}

bool thin_is_open(const char *volume)
{
    char name[DM_TEXT];
    struct dm_info info;
    dev_t device;

    return !dm_number(volume, &device, NULL, 0) &&
           disk_attribute(device, "dm/name", name, sizeof name) && !dm_info(name, &info, NULL, 0) &&
           info.users;
}

/* Has the volume's group one whose field is this volume's name? Returns 1, 0 or an error. */
static int has_one_with(const char *field, const char *volume, char *why, size_t cap)
{
    const struct names n = split(volume);
    char which[2 * DISK_PATH], text[8];

    snprintf(which, sizeof which, "%s=\"%s\"", field, n.volume);
    int err = tool_run(LVM("lvs", "--noheadings", "-o", "lv_name", "-S", which, n.group), text,
                       sizeof text, why, cap);
    return err ? err : text[0] != '\0';
}

bool thin_is_gone(const char *volume)
{
    char why[WHY];
    return has_one_with("lv_name", volume, why, sizeof why) == 0;
}

/* A snapshot outside the pool is active with its origin, and gives that another target. */
static bool has_thin_target(const char *volume)
{
    char name[DM_TEXT], target[DM_TARGET], table[DM_TEXT];
    dev_t device;

    return !dm_number(volume, &device, NULL, 0) &&
           disk_attribute(device, "dm/name", name, sizeof name) &&
           !dm_target(name, true, target, table, NULL, 0) && !strcmp(target, "thin");
}

/* Thin snapshots outlive their origin. */
int thin_remove(const char *volume, char *why, size_t cap)
{
    int found =
        has_thin_target(volume) ? 0 : has_one_with("segtype!=thin && origin", volume, why, cap);

    if (found > 0)
        return vi_fail(VI_ESTATE, why, cap, "it has a snapshot outside the pool");
    return found ? found : tool_run(LVM("lvremove", "-f", volume), NULL, 0, why, cap);
}
