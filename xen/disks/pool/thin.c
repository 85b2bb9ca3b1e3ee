/* See thin.h. */
#include "xen/disks/pool/thin.h"

#include <ctype.h>
#include <fnmatch.h>
#include <inttypes.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "peer/base/fail.h"
#include "peer/base/system/folder.h"
#include "peer/base/text.h"
#include "xen/disks/internal.h"
#include "xen/disks/kernel/stalled.h"
#include "xen/disks/pool/delta.h"
#include "xen/disks/pool/full.h"
#include "xen/disks/pool/lvm.h"

#define OUR_FORM            "/dev/*/violin.*.disk"
#define CATALOG             "violin.points.catalog."
#define WHY                 160
#define REPORT              (1 << 20)
#define LABEL               24
#define LIST_EVERY          (10 * VI_MIN) /* only LVM knows that a volume was resized */
#define LIST_RETRY          (30 * VI_SEC)
#define ARCHIVE_EVERY       (24 * VI_HOUR)
#define COMPLAINT_LASTS     (10 * VI_MIN)
#define LISTINGS_A_CREATION 3 /* a guess at its time, until one was measured */

/* LVM would keep two copies of the group's metadata for each volume, and refuse if /etc is full.
 * They no longer fit the pool once that has changed. Its backup of the present ones is still made.
 */
#define NO_ARCHIVE   "backup{archive=0}"
#define NO_THRESHOLD NO_ARCHIVE " " FULL_POOL_THRESHOLD(100)

#define LVM_WITH(config, program, ...)                                                             \
    ((struct lvm_command){.words = TOOL_WORDS(program, "-q", __VA_ARGS__), .settings = (config)})
#define LVM(...) LVM_WITH(NO_ARCHIVE, __VA_ARGS__)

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

static bool find_device(struct pool *kernel, const char *pool)
{
    char bare[2 * POOL_NAME], used[sizeof bare + sizeof "-tpool"];
    struct dm_info info;

    pool_device_name(pool, bare);
    snprintf(used, sizeof used, "%s-tpool", bare);
    return (!dm_info(used, &info, NULL, 0) || !dm_info(bare, &info, NULL, 0)) &&
           pool_of_device(kernel, info.number);
}

/* Looks for a pool of the same name in another group that has volumes of Violin's. */
static void find_renamed(const struct thin_pool *p, char out[POOL_NAME])
{
    struct pool kernel;

    EACH_MATCH (volume, OUR_FORM) {
        if (out[0])
            return;
        snprintf(out, POOL_NAME, "%.*s/%.*s", POOL_NAME_PART, split(volume.path).group,
                 POOL_NAME_PART, split(p->setting.name).volume);
        if (!find_device(&kernel, out))
            out[0] = '\0';
    }
}

static void note_complaint(struct thin_pool *p, const char *text)
{
    snprintf(p->complaint, sizeof p->complaint, "%s", text);
    vi_text_make_utf8(p->complaint);
    p->complaint_until = vi_clock_boottime() + COMPLAINT_LASTS;
}

static void list_volumes(struct thin_pool *p)
{
    const struct names pool = split(p->setting.name);
    struct lvm_listing listing = {.group.threshold = lvm_settings(false).threshold};
    char *text = malloc(REPORT), why[WHY] = "";
    vi_time began = vi_clock_boottime();

    bool listed = text &&
                  !lvm_run(LVM("lvs", "--noheadings", "--nosuffix", "--units", "s", "-o",
                               LVM_LISTED_FIELDS, pool.group),
                           text, REPORT, why, sizeof why) &&
                  strlen(text) < REPORT - 1;
    for (char *rest = text, *line; listed && (line = strsep(&rest, "\n"));)
        lvm_parse_volume(&listing, line, pool.volume);
    free(text);

    if (!listed || !p->listed.extent)
        note_complaint(p, why);
    p->listed = listing;
    p->listing_took = vi_clock_boottime() - began;
    p->transaction = p->kernel.transaction;
    p->list_again = vi_clock_boottime() + LIST_EVERY;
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
    return !p->listed.extent ? POOL_UNLISTED : p->kernel.free ? POOL_OK : POOL_FULL;
}

static struct pool_budget budget_of(const struct thin_pool *p)
{
    const struct pool *k = &p->kernel;
    vi_time snapshot = p->creation_took ? p->creation_took : LISTINGS_A_CREATION * p->listing_took;
    struct pool_budget b = {.health = health_of(p),
                            .size = k->size,
                            .used = k->used,
                            .metadata_size = k->metadata_size,
                            .metadata_used = k->metadata_used,
                            .reserved = p->listed.reserved,
                            .group = p->listed.group,
                            .pinned = k->has_metadata_snapshot && delta_is_held_by_others(k->id),
                            .snapshot_ms = (uint32_t)(snapshot / VI_MSEC)};

    if (vi_clock_boottime() < p->complaint_until)
        memcpy(b.complaint, p->complaint, sizeof b.complaint);

    /* A copy asks for the space of each write, also where it only overwrites. */
    uint64_t slack = DISK_IO_MAX / DISK_SECTOR + 2 * k->chunk;
    pool_set_limit(&b, pool_usable(k->size, k->size > slack ? k->size - slack : 0), k->chunk,
                   p->setting.overcommit);
    b.limit -= p->listed.extent ? b.limit % p->listed.extent : 0;
    return b;
}

struct pool_budget thin_look(struct thin_pool *p)
{
    struct pool_budget b = {.health = POOL_MISSING};

    if (!p->setting.name[0])
        return (struct pool_budget){0};

    /* The kernel isn't asked then, either: a pool's status waits for a commit that is under way. */
    if (stalled_in(p->setting.name, b.stalled, sizeof b.stalled)) {
        b.health = POOL_UNLISTED;
        p->list_again = 0;
    } else if (find_device(&p->kernel, p->setting.name)) {
        if (p->transaction != p->kernel.transaction || vi_clock_boottime() >= p->list_again)
            list_volumes(p);
        b = budget_of(p);
    } else {
        p->kernel = (struct pool){0};
        p->list_again = 0;
        find_renamed(p, b.renamed);
    }
    memcpy(b.name, p->setting.name, sizeof b.name);

    /* A warning ends soon after its cause. */
    if (pool_warning(&b, NULL, 0))
        p->list_again = MIN(p->list_again, vi_clock_boottime() + LIST_RETRY);
    return b;
}

uint64_t thin_sectors(const struct thin_pool *p, const char *volume)
{
    dev_t device, pool;
    uint64_t sectors;
    bool is_in_pool =
        !dm_number(volume, &device, NULL, 0) && pool_id_of(device, &pool) && pool == p->kernel.id;

    return is_in_pool && !disk_sectors(volume, &sectors) ? sectors : 0;
}

uint64_t thin_round_up(const struct thin_pool *p, uint64_t sectors)
{
    return p->listed.extent ? roundup(sectors, p->listed.extent) : sectors;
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

void thin_path_in_group(const struct thin_pool *p, const char *name, char out[DISK_PATH])
{
    snprintf(out, DISK_PATH, "/dev/%.*s/%.*s", POOL_NAME_PART, split(p->setting.name).group,
             DISK_NAME, name);
}

void thin_new_catalog_path(const struct thin_pool *p, char out[DISK_PATH])
{
    char name[DISK_NAME];

    snprintf(name, sizeof name, CATALOG "%08x.disk", randombytes_random());
    thin_path_in_group(p, name, out);
}

bool thin_find_catalog(const struct thin_pool *p, char out[DISK_PATH])
{
    char pattern[DISK_PATH];

    out[0] = '\0';
    thin_path_in_group(p, CATALOG "????????.disk", pattern);
    EACH_MATCH (m, pattern)
        if (!out[0] && thin_sectors(p, m.path))
            snprintf(out, DISK_PATH, "%s", m.path);
    return out[0];
}

bool thin_has_our_form(const char *path)
{
    return !fnmatch(OUR_FORM, path, FNM_PATHNAME);
}

static int extend(const char *volume, uint64_t sectors, char *why, size_t cap)
{
    char size[32];
    uint64_t has;

    if (disk_sectors(volume, &has))
        return vi_fail(VI_EIO, why, cap, "%s isn't active: use `lvchange -ay`", volume);
    snprintf(size, sizeof size, "%" PRIu64 "s", sectors);
    return has >= sectors ? 0 : lvm_run(LVM("lvextend", "-L", size, volume), NULL, 0, why, cap);
}

/* LVM takes one transaction for a new volume. If the pool has had others, the next look lists it.
 */
static void count_new(struct thin_pool *p, const char *volume)
{
    uint64_t sectors = thin_sectors(p, volume);

    p->listed.reserved += sectors;
    p->transaction += sectors > 0;
}

/* LVM's own words rarely say what helps. They become a warning only if no cause is known, because
 * nothing tells when that has gone. */
static void explain_refusal(struct thin_pool *p, char *why, size_t cap)
{
    (void)lvm_settings(true);
    p->list_again = 0;

    const struct pool_budget b = thin_look(p);
    if (b.health == POOL_FULL)
        (void)pool_warning(&b, why, cap);
    else if (b.health == POOL_OK && !pool_refusal(&b, why, cap))
        note_complaint(p, why);
}

/* Runs an lvcreate, and gives its volume at least so many sectors. */
static int create(struct thin_pool *p, struct lvm_command lvcreate, const char *volume,
                  uint64_t sectors, char *why, size_t cap)
{
    vi_time began = vi_clock_boottime();
    int err = lvm_run(lvcreate, NULL, 0, why, cap);

    if (err) {
        explain_refusal(p, why, cap);
        return err;
    }
    p->creation_took = vi_clock_boottime() - began;
    p->complaint_until = 0;

    if (!(err = extend(volume, sectors, why, cap)))
        count_new(p, volume);
    return err;
}

int thin_create(struct thin_pool *p, const char *volume, const char *origin, uint64_t sectors,
                char *why, size_t cap)
{
    const struct names n = split(volume);
    char size[32];

    snprintf(size, sizeof size, "%" PRIu64 "s", sectors);
    const struct lvm_command lvcreate =
        origin ? LVM("lvcreate", "-y", "-n", n.volume, "-kn", "-ay", "-prw", "-s", origin)
               : LVM("lvcreate", "-y", "-n", n.volume, "-V", size, "-T", p->setting.name);

    /* The archive also has the operator's volumes, so it gets a version now and then if it can. */
    if (vi_clock_boottime() >= p->archive_again) {
        p->archive_again = vi_clock_boottime() + ARCHIVE_EVERY;
        int err =
            create(p, (struct lvm_command){.words = lvcreate.words}, volume, sectors, why, cap);
        if (!err || !thin_is_gone(volume))
            return err;
    }
    return create(p, lvcreate, volume, sectors, why, cap);
}

int thin_create_replacement(struct thin_pool *p, const char *volume, const char *origin,
                            uint64_t sectors, char *why, size_t cap)
{
    const struct names n = split(volume);
    struct freeze writers;
    bool is_in_pool = thin_look(p).health <= POOL_FULL && thin_sectors(p, origin);

    if (!is_in_pool || !full_pool_begin(&writers, p->setting.name, &p->kernel))
        return thin_create(p, volume, origin, sectors, why, cap);

    int err = create(p,
                     LVM_WITH(NO_THRESHOLD, "lvcreate", "-y", "-n", n.volume, "-kn", "-ay", "-prw",
                              "-s", origin),
                     volume, sectors, why, cap);
    full_pool_end(&writers, p->setting.name);
    return err;
}

int thin_snapshot(struct thin_pool *p, const char *volume, const char *origin, char *why,
                  size_t cap)
{
    const struct names n = split(volume);

    return create(p, LVM("lvcreate", "-y", "-n", n.volume, "-kn", "-ay", "-pr", "-s", origin),
                  volume, 0, why, cap);
}

int thin_extend(struct thin_pool *p, const char *volume, uint64_t sectors, char *why, size_t cap)
{
    p->list_again = 0;
    return extend(volume, sectors, why, cap);
}

int thin_make_read_only(const char *volume, char *why, size_t cap)
{
    return lvm_run(LVM("lvchange", "-pr", volume), NULL, 0, why, cap);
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
    int err = lvm_run(LVM("lvs", "--noheadings", "-o", "lv_name", "-S", which, n.group), text,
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
    dev_t device, pool;

    return !dm_number(volume, &device, NULL, 0) && pool_id_of(device, &pool);
}

/* Thin snapshots outlive their origin. */
int thin_remove(const char *volume, char *why, size_t cap)
{
    int found =
        has_thin_target(volume) ? 0 : has_one_with("segtype!=thin && origin", volume, why, cap);

    if (found > 0)
        return vi_fail(VI_ESTATE, why, cap, "it has a snapshot outside the pool");
    return found ? found : lvm_run(LVM("lvremove", "-f", volume), NULL, 0, why, cap);
}
