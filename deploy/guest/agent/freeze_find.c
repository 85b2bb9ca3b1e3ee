/* Lists the file systems on the guest's disks. The mounts of all namespaces give their types and
 * paths, and sysfs adds those that no process sees, as after `umount --lazy`. */
#include "deploy/guest/agent/freeze_find.h"

#include <string.h>

#include "peer/base/array.h"

#define IS_AMONG(type, list) is_among(type, list, ARRAY_SIZE(list))

/* Nothing ever writes to these, and a guest may have dozens. */
static const char *const images[] = {"squashfs", "erofs", "iso9660", "cramfs", "romfs"};
/* Linux can't freeze these. The first are never opened, because FUSE may hang, and each dataset of
 * ZFS would take an entry. */
static const char *const untouched[] = {"fuseblk", "zfs"};
static const char *const optional[] = {"vfat", "msdos", "exfat",   "ntfs", "ntfs3",
                                       "udf",  "hfs",   "hfsplus", "minix"};

struct listing {
    struct freeze_journal *j;
    unsigned depth[FREEZE_MOUNTS];
    bool is_full;
};

/* Looks for a file system that sysfs knows and the journal doesn't. */
struct search {
    const struct freeze_journal *j;
    bool only_frozen; /* other entries of the journal don't count */
    unsigned live_btrfs;
    struct live missing, missing_btrfs;
};

static bool is_among(const char *type, const char *const *list, size_t n)
{
    for (size_t i = 0; i < n; i++)
        if (!strncmp(type, list[i], strcspn(type, ".")) && !list[i][strcspn(type, ".")])
            return true;
    return false;
}

bool find_is_optional(const struct freeze_journal *j, unsigned i)
{
    return IS_AMONG(j->detail[i].type, optional);
}

/* ---- what sysfs adds ---- */

static bool counts(const struct search *s, unsigned i)
{
    return !s->only_frozen || s->j->mount[i].frozen;
}

static void compare(const struct live *fs, void *search)
{
    struct search *s = search;
    bool is_btrfs = !strcmp(fs->type, "btrfs");

    s->live_btrfs += is_btrfs;
    for (unsigned i = 0; i < s->j->n_mounts; i++)
        for (unsigned k = 0; k < fs->n_disks; k++)
            if (counts(s, i) && s->j->mount[i].disk == fs->disk[k])
                return;
    *(is_btrfs ? &s->missing_btrfs : &s->missing) = *fs;
}

/* The disk of a mounted btrfs may be unknown, so one is missing only if their numbers differ. */
static bool find_missing(const struct freeze_journal *j, bool only_frozen, struct live *missing)
{
    struct search s = {.j = j, .only_frozen = only_frozen};
    unsigned listed_btrfs = 0;

    disks_each_live(compare, &s);
    for (unsigned i = 0; i < j->n_mounts; i++)
        listed_btrfs += counts(&s, i) && !strcmp(j->detail[i].type, "btrfs");

    *missing = !s.missing.n_disks && s.live_btrfs > listed_btrfs ? s.missing_btrfs : s.missing;
    return missing->n_disks > 0;
}

dev_t find_unfrozen(const struct freeze_journal *j)
{
    struct live missing;

    return find_missing(j, true, &missing) ? missing.disk[0] : 0;
}

/* ---- the list ---- */

static bool is_listed(const struct freeze_journal *j, dev_t device)
{
    for (unsigned i = 0; i < j->n_mounts; i++)
        if (j->mount[i].device == device)
            return true;
    return false;
}

/* A file system in a file comes after the one that has the file, whatever the order of the mounts.
 * Returns NULL if there is no space. */
static struct freeze_mount *add(struct listing *l, dev_t device, dev_t disk, const char *type)
{
    struct freeze_journal *j = l->j;
    const unsigned depth = disks_depth(disk);
    unsigned at = j->n_mounts;

    l->is_full = at == FREEZE_MOUNTS;
    if (l->is_full)
        return NULL;

    for (j->n_mounts++; at && l->depth[at - 1] > depth; at--) {
        memcpy(&j->mount[at], &j->mount[at - 1], sizeof j->mount[at]);
        j->detail[at] = j->detail[at - 1];
        l->depth[at] = l->depth[at - 1];
    }
    l->depth[at] = depth;
    j->mount[at].device = device;
    j->mount[at].disk = disk;
    snprintf(j->detail[at].type, sizeof j->detail[at].type, "%s", type);
    return &j->mount[at];
}

static void add_mounted(struct listing *l, const struct table *t)
{
    const struct mountinfo *entry = &t->entry;

    if (IS_AMONG(entry->type, images) || is_listed(l->j, table_device(t)))
        return;
    if (IS_AMONG(entry->type, untouched)) {
        freeze_leaves_out(entry->path, entry->type);
        return;
    }

    struct freeze_mount *m = add(l, table_device(t), table_disk(t), entry->type);
    if (m && t->pid)
        snprintf(m->path, sizeof m->path, "%s of process %d", entry->path, t->pid);
    else if (m)
        snprintf(m->path, sizeof m->path, "%s", entry->path);
}

static void add_unseen(struct listing *l, const struct live *fs)
{
    struct freeze_mount *m = add(l, fs->disk[0], fs->disk[0], fs->type);
    char node[PATH_MAX];

    if (m)
        snprintf(m->path, sizeof m->path, "%.*s", NAME_MAX,
                 disks_node(m->disk, node) ? "a disk without a node" : node);
}

bool find_all(struct freeze_journal *j)
{
    struct listing l = {.j = j};
    struct live missing;
    struct table t;

    j->n_mounts = 0;
    for (table_open(&t, TABLE_ALL); !l.is_full && table_next(&t);)
        add_mounted(&l, &t);
    bool is_complete = table_close(&t);

    while (!l.is_full && find_missing(j, false, &missing))
        add_unseen(&l, &missing);

    if (l.is_full)
        return freeze_fail("the guest has more than %d file systems", FREEZE_MOUNTS);
    return is_complete || freeze_fail("/proc/self/mountinfo can't be read");
}
