/* See seal.h. The file VOLUME.seal has the fields of struct seal, and EPOCH_FILE has the epoch.
 * Each number takes 8 bytes, big-endian. An epoch ends by the removal of its file, which also works
 * in a full file system. */
#include "xen/disks/pool/seal.h"

#include <dirent.h>
#include <endian.h>
#include <errno.h>
#include <fcntl.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/base/log.h"
#include "peer/base/text.h"
#include "xen/disks/kernel/pool.h"

#define EPOCH_FILE "storage-epoch"

struct seal {
    uint64_t mapped, metadata_at, epoch;
};

struct name {
    char text[DISK_PATH + sizeof ".seal"];
};

static struct name file_of(const char *volume)
{
    struct name n;

    snprintf(n.text, sizeof n.text, "%s.seal", basename(volume));
    return n;
}

static bool read_file(const struct seals *s, const char *name, void *out, size_t len)
{
    int fd = openat(s->folder, name, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
    bool whole = fd >= 0 && file_read_all(fd, out, len);

    file_close(fd);
    return whole;
}

/* ---- the epoch */

static bool has_unstored_failure(const struct seals *s)
{
    return atomic_load(&s->failures) != atomic_load(&s->stored);
}

static bool remove_epoch(const struct seals *s)
{
    if (unlinkat(s->folder, EPOCH_FILE, 0))
        return errno == ENOENT;
    vi_log(VI_LOG_WARN, "disk",
           "storage of this host has failed, so the next copy of each disk in `disk-pool` "
           "compares all of its data");
    return !fsync(s->folder);
}

/* Another thread may just be writing a new epoch. So only seals_store_failures() counts a failure
 * as stored, and no seal is intact until then. */
void seals_break(struct seals *s)
{
    atomic_fetch_add(&s->failures, 1);
    (void)remove_epoch(s);
}

void seals_store_failures(struct seals *s)
{
    unsigned failures = atomic_load(&s->failures);

    if (has_unstored_failure(s) && remove_epoch(s) && !fsync(s->folder))
        atomic_store(&s->stored, failures);
}

/* 0: there is none. */
static uint64_t present_epoch(const struct seals *s)
{
    uint64_t epoch;

    return !has_unstored_failure(s) && read_file(s, EPOCH_FILE, &epoch, sizeof epoch) ? epoch : 0;
}

static void begin_epoch(const struct seals *s)
{
    uint64_t epoch;

    randombytes_buf(&epoch, sizeof epoch);
    (void)file_replace_at(s->folder, EPOCH_FILE, &epoch, sizeof epoch, FILE_DURABLE);
}

/* ---- seals */

static bool measure(const struct seals *s, const char *volume, struct seal *out)
{
    uint64_t mapped, metadata_at;

    if (!pool_mapped(volume, &mapped) || !pool_metadata_at(volume, &metadata_at))
        return false;
    *out = (struct seal){htobe64(mapped), htobe64(metadata_at), present_epoch(s)};
    return true;
}

void seal_make(struct seals *s, const char *volume, bool doubtful)
{
    struct seal seal;

    seals_store_failures(s);
    if (!present_epoch(s))
        begin_epoch(s);

    bool measured = measure(s, volume, &seal);
    if (doubtful)
        seal.epoch = 0;
    if (!measured ||
        file_replace_at(s->folder, file_of(volume).text, &seal, sizeof seal, FILE_DURABLE))
        vi_log(VI_LOG_WARN, "disk", "the state of %s can't be recorded, so no copy relies on it",
               volume);
}

enum seal_state seal_check(const struct seals *s, const char *volume)
{
    struct seal was, is;

    if (!read_file(s, file_of(volume).text, &was, sizeof was) || !measure(s, volume, &is))
        return SEAL_BROKEN;
    if (is.mapped != was.mapped)
        return SEAL_DAMAGED;

    bool was_repaired = is.metadata_at != was.metadata_at;
    bool has_failed = !is.epoch || is.epoch != was.epoch;
    return was_repaired || has_failed ? SEAL_BROKEN : SEAL_INTACT;
}

static int is_seal(const struct dirent *e)
{
    return vi_text_ending(e->d_name, ".seal") != NULL;
}

/* The epoch goes with the last one, so that a host without disks has an empty folder. */
void seal_remove(const struct seals *s, const char *volume)
{
    struct dirent **others = NULL;

    if (unlinkat(s->folder, file_of(volume).text, 0))
        return;

    int n = scandirat(s->folder, ".", &others, is_seal, NULL);
    if (n == 0)
        unlinkat(s->folder, EPOCH_FILE, 0);
    for (int i = 0; i < n; i++)
        free(others[i]);
    free(others);
}
