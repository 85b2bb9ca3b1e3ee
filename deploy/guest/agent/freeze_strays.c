/* Notices a file system that is mounted during a freeze, which the snapshot then has unfrozen.
 *
 * It may be gone again by the thaw, so the disks' counters are compared, too. Swap and the types
 * that Linux can't freeze may take writes, so such a disk counts only if it has another type. */
#include <fcntl.h>
#include <inttypes.h>
#include <string.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "deploy/guest/agent/freeze_find.h"
#include "peer/base/array.h"

#define DISKS_MOST 4096

/* Of ext2 to ext4, XFS, F2FS and btrfs. */
static const struct signature {
    off_t at;
    const char *bytes;
} signatures[] = {
    {0x438, "\x53\xef"}, {0, "XFSB"}, {0x400, "\x10\x20\xf5\xf2"}, {0x10040, "_BHRfS_M"}};

/* Only disks that were ever written are listed. */
static struct counters {
    unsigned n;
    struct counter {
        dev_t disk;
        uint64_t sectors;
    } of[DISKS_MOST];
} before, after;

static dev_t unfrozen;

static void read_counters(struct counters *c)
{
    FILE *f = fopen("/proc/diskstats", "re");
    unsigned major, minor;
    uint64_t sectors;

    c->n = 0;
    if (!f)
        return;
    while (c->n < DISKS_MOST && fscanf(f, "%u %u %*s %*s %*s %*s %*s %*s %*s %" SCNu64 "%*[^\n]",
                                       &major, &minor, &sectors) == 3)
        if (sectors)
            c->of[c->n++] = (struct counter){makedev(major, minor), sectors};
    fclose(f);
}

static bool was_written(const struct counter *now)
{
    for (const struct counter *c = before.of; c < before.of + before.n; c++)
        if (c->disk == now->disk)
            return c->sectors != now->sectors;
    return true;
}

/* A swap file writes past its frozen file system. */
static bool is_frozen(const struct freeze_journal *j, dev_t disk)
{
    for (unsigned i = 0; i < j->n_mounts; i++)
        if (j->mount[i].frozen && j->mount[i].disk == disk)
            return true;
    return false;
}

static bool has_file_system(dev_t disk)
{
    char node[PATH_MAX], bytes[8];
    bool has = false;
    int fd = disks_node(disk, node) ? -1 : open(node, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    if (fd < 0)
        return false;

    for (const struct signature *s = signatures; s < signatures + ARRAY_SIZE(signatures); s++)
        has |= pread(fd, bytes, sizeof bytes, s->at) == sizeof bytes &&
               !memcmp(bytes, s->bytes, strlen(s->bytes));
    close(fd);
    return has;
}

static bool blame(dev_t disk)
{
    char node[PATH_MAX];

    return freeze_fail("the file system on %s was mounted or written during the freeze",
                       disks_node(disk, node) ? "a disk" : node);
}

/* The counters come first, so that no mount slips through between the two. */
bool strays_begin(const struct freeze_journal *j)
{
    read_counters(&before);
    unfrozen = find_unfrozen(j);
    return !unfrozen || blame(unfrozen);
}

void strays_end(const struct freeze_journal *j)
{
    unfrozen = find_unfrozen(j);
    read_counters(&after);

    for (unsigned i = after.n; i-- > 0;)
        if (!was_written(&after.of[i]) || is_frozen(j, after.of[i].disk))
            after.of[i] = after.of[--after.n];
}

void strays_judge(void)
{
    for (const struct counter *c = after.of; !unfrozen && c < after.of + after.n; c++)
        if (!disks_is_held(c->disk) && has_file_system(c->disk))
            unfrozen = c->disk;
    if (unfrozen)
        (void)blame(unfrozen);
}
