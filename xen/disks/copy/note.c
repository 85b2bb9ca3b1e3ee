/* A note is one line: its subject, the token, and perhaps a seal. See note.h. */
#include "xen/disks/copy/note.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "xen/disks/internal.h"

#define SEAL   64
#define SEALED " sealed "
#define LINE   (NOTE_SUBJECT + 24 + SEAL)

void note_about(struct note *n, const struct vi_id *copy, const char *bytes)
{
    char boot[VI_UUID_TEXT];
    uint64_t sectors;
    struct stat st;

    n->subject[0] = '\0';
    if (!file_read_line("/proc/sys/kernel/random/boot_id", boot, sizeof boot) || stat(bytes, &st) ||
        disk_sectors(bytes, &sectors))
        return;
    snprintf(n->subject, sizeof n->subject, "%s %s %" PRIu64 " %" PRIu64 " %" PRIu64 " ", boot,
             ID_TEXT_OF(copy), (uint64_t)(S_ISBLK(st.st_mode) ? st.st_rdev : st.st_dev),
             (uint64_t)st.st_ino, sectors);
}

uint64_t note_read(const struct note *n)
{
    size_t len = strlen(n->subject);
    char line[LINE];

    if (!len || !file_read_line(n->path, line, sizeof line) || strncmp(line, n->subject, len) != 0)
        return 0;
    return strtoull(line + len, NULL, 16);
}

static void write_line(const struct note *n, uint64_t token, const char *seal)
{
    char line[LINE];

    snprintf(line, sizeof line, "%s%" PRIx64 "%s\n", n->subject, token, seal);
    if (n->subject[0] && token)
        (void)file_replace(n->path, line, strlen(line), 0);
}

void note_write(const struct note *n, uint64_t token)
{
    write_line(n, token, "");
}

/* A device that has written nothing may not be counting. */
static bool seal_of(const char *bytes, char out[SEAL])
{
    struct stat st;

    disk_drop_cache(bytes);
    if (stat(bytes, &st))
        return false;

    uint64_t seal = (uint64_t)disk_nanoseconds(st.st_ctim);
    if (S_ISBLK(st.st_mode) && (!disk_sectors_changed(st.st_rdev, &seal) || !seal))
        return false;
    snprintf(out, SEAL, SEALED "%" PRIu64, seal);
    return true;
}

void note_seal(const struct note *n, const char *bytes)
{
    char seal[SEAL];

    if (seal_of(bytes, seal))
        write_line(n, note_read(n), seal);
}

enum note_seal note_check_seal(const struct note *n, const char *bytes)
{
    char line[LINE], now[SEAL];
    const char *seal = file_read_line(n->path, line, sizeof line) ? strstr(line, SEALED) : NULL;

    if (!seal)
        return NOTE_UNSEALED;
    return seal_of(bytes, now) && !strcmp(seal, now) ? NOTE_INTACT : NOTE_BROKEN;
}

bool note_remove(const struct note *n)
{
    return !unlink(n->path) || errno == ENOENT;
}
