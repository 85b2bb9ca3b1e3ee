/* See delta.h.
 *
 * thin_delta reads a snapshot of the metadata. A pool has only one, which outlasts a crash. So the
 * file HELD names the pool while that snapshot is Violin's, and another program's is left alone. */
#include "xen/disks/pool/delta.h"

#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "peer/base/fail.h"
#include "peer/base/file.h"
#include "xen/disks/internal.h"
#include "xen/disks/kernel/pool.h"
#include "xen/disks/kernel/tool.h"

#define PROGRAM     "thin_delta"
#define HELD        "metadata-snapshot"
#define NUMBER      24
#define LOOK_MS     10
#define MEMORY_PART 4             /* of this host's memory */
#define PATIENCE    (40 * VI_SEC) /* the other host and the handover wait for a minute */

static pthread_mutex_t one_at_a_time = PTHREAD_MUTEX_INITIALIZER;
static int64_t sound_since = -1; /* the ctime of the program whose version was checked */

struct thin {
    char pool[DISK_PATH]; /* the device mapper's name */
    char metadata[DISK_PATH];
    char id[NUMBER];
};

bool delta_is_installed(void)
{
    char path[TOOL_PATH];

    return tool_find(PROGRAM, path);
}

/* A third word in its table is an external origin, which shows where nothing is mapped. */
static bool look_up(const char *volume, struct thin *t)
{
    char name[DISK_PATH], table[DM_TEXT], more;
    struct pool pool;
    dev_t device;
    unsigned metadata;

    if (dm_number(volume, &device, NULL, 0) || !pool_of_path(&pool, volume) || !pool.works ||
        !disk_attribute(device, "dm/name", name, sizeof name) ||
        dm_status(name, true, table, sizeof table, NULL, 0) ||
        sscanf(table, "%*s %23[0-9] %c", t->id, &more) != 1)
        return false;

    if (!disk_attribute(pool.id, "dm/name", t->pool, sizeof t->pool) ||
        dm_status(t->pool, true, table, sizeof table, NULL, 0) ||
        sscanf(table, "%*u:%u", &metadata) != 1)
        return false;
    snprintf(t->metadata, sizeof t->metadata, "/dev/dm-%u", metadata);
    return true;
}

/* ---- the snapshot of the metadata */

/* Its block; 0: there is none; -1: the pool doesn't say. */
static long long held_root(const char *pool)
{
    char status[DM_TEXT], word[NUMBER];
    long long block;

    if (dm_status(pool, false, status, sizeof status, NULL, 0) ||
        sscanf(status, "%*s %*s %*s %23s", word) != 1)
        return -1;
    return sscanf(word, "%lld", &block) == 1 ? block : 0;
}

static void release(const char *folder)
{
    char path[DISK_PATH * 2], pool[DISK_PATH];

    snprintf(path, sizeof path, "%s/" HELD, folder);
    if (file_read_line(path, pool, sizeof pool) &&
        (!held_root(pool) || !dm_message(pool, NULL, 0, "release_metadata_snap")))
        unlink(path);
}

static bool reserve(const char *folder, const char *pool)
{
    int fd = open(folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

    release(folder);
    if (fd < 0)
        return false;
    bool noted = !held_root(pool) && !file_replace_at(fd, HELD, pool, strlen(pool), FILE_DURABLE);
    bool reserved = noted && !dm_message(pool, NULL, 0, "reserve_metadata_snap");
    if (noted && !reserved)
        unlinkat(fd, HELD, 0);
    close(fd);
    return reserved;
}

void delta_recover(const char *folder)
{
    if (pthread_mutex_trylock(&one_at_a_time))
        return;
    release(folder);
    pthread_mutex_unlock(&one_at_a_time);
}

bool delta_is_held_by_others(dev_t pool)
{
    struct pool now;

    if (pthread_mutex_trylock(&one_at_a_time))
        return false;
    bool is = pool_of_device(&now, pool) && now.has_metadata_snapshot;
    pthread_mutex_unlock(&one_at_a_time);
    return is;
}

/* ---- the list */

/* It keeps both volumes' mappings in memory: about 800 MiB for a wholly fragmented TiB. It is
 * better that it fails than that the kernel ends a guest's QEMU for it. */
static size_t memory_allowed(void)
{
    return (size_t)sysconf(_SC_PHYS_PAGES) / MEMORY_PART * (size_t)sysconf(_SC_PAGESIZE);
}

static bool is_sound(void)
{
    char path[TOOL_PATH], version[DM_TEXT];
    struct stat st;

    if (!tool_find(PROGRAM, path) || stat(path, &st))
        return false;
    if (disk_nanoseconds(st.st_ctim) != sound_since &&
        (tool_run(TOOL_WORDS(PROGRAM, "-V"), version, sizeof version, NULL, 0) ||
         !delta_version_is_sound(version)))
        return false;
    sound_since = disk_nanoseconds(st.st_ctim);
    return true;
}

static int write_list(const struct delta *d, int list, vi_time until, char *why, size_t cap)
{
    struct thin base, now;

    if (!is_sound())
        return vi_fail(VI_EUNSUPPORTED, why, cap,
                       "install thin-provisioning-tools 0.9, or 1.0.6 or later");
    if (!look_up(d->volume, &now) || !look_up(d->base ? d->base : d->volume, &base) ||
        strcmp(base.pool, now.pool) != 0)
        return vi_fail(VI_ESTATE, why, cap, "its pool has failed, or lacks its snapshot");
    if (!reserve(d->folder, now.pool))
        return vi_fail(VI_EAGAIN, why, cap,
                       "its pool gives no metadata snapshot; if no program uses one, use `dmsetup "
                       "message %s 0 release_metadata_snap`",
                       now.pool);

    long long root = held_root(now.pool);
    int err = tool_run_into(
        TOOL_WORDS(PROGRAM, "-m", "--snap1", base.id, "--snap2", now.id, now.metadata), list,
        (struct tool_limits){until, d->socket, memory_allowed()}, why, cap);
    if (!err && (root <= 0 || held_root(now.pool) != root))
        err = vi_fail(VI_EAGAIN, why, cap, "another program has released the metadata snapshot");
    release(d->folder);
    return err;
}

/* Without a base the volume is compared with itself, which lists what is mapped. */
static bool read_list(const struct delta *d, FILE *list)
{
    struct delta_parser parser = {0};
    struct disk_range range;
    char line[DM_TEXT];

    rewind(list);
    while (fgets(line, sizeof line, list)) {
        enum delta_line is = delta_parse(&parser, line, &range);
        if (is == DELTA_INVALID)
            return false;
        if (d->only_mapped && parser.only_in_base)
            continue;
        if (is == DELTA_DIFFERS || (is == DELTA_SAME && !d->base))
            d->visit(d->arg, range);
    }
    return parser.complete;
}

static int write_in_turn(const struct delta *d, int list, char *why, size_t cap)
{
    vi_time until = vi_clock_boottime() + PATIENCE;

    while (pthread_mutex_trylock(&one_at_a_time)) {
        if (poll(&(struct pollfd){.fd = d->socket}, 1, LOOK_MS) > 0)
            return vi_fail(VI_ECANCELED, why, cap, "its copy has ended");
        if (vi_clock_boottime() > until)
            return vi_fail(VI_EAGAIN, why, cap, PROGRAM " is busy with other disks");
    }
    int err = write_list(d, list, until, why, cap);
    pthread_mutex_unlock(&one_at_a_time);
    return err;
}

/* The list of a fragmented terabyte has hundreds of megabytes, so it isn't kept in memory. */
int delta_find(const struct delta *d, char *why, size_t cap)
{
    int fd = open(d->folder, O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);
    FILE *list = fd < 0 ? NULL : fdopen(fd, "r");

    if (!list) {
        file_close(fd);
        return vi_fail(VI_EIO, why, cap, "disk-folder takes no temporary file");
    }

    disk_drop_cache(d->volume); /* another program's writes may wait there */
    int err = write_in_turn(d, fd, why, cap);
    if (!err && !read_list(d, list))
        err = vi_fail(VI_EPROTO, why, cap, "the output of " PROGRAM " isn't understood");
    fclose(list);
    return err;
}
