/* A note is one line: its subject, and the token. See note.h. */
#include "xen/disks/note.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "xen/disks/internal.h"

#define LINE (NOTE_SUBJECT + 24)

void note_about(struct note *n, const struct vi_id *copy, const char *bytes)
{
    char boot[VI_UUID_TEXT], id[VI_ID_TEXT];
    uint64_t sectors;
    struct stat st;

    n->subject[0] = '\0';
    if (!file_read_line("/proc/sys/kernel/random/boot_id", boot, sizeof boot) || stat(bytes, &st) ||
        disk_sectors(bytes, &sectors))
        return;
    snprintf(n->subject, sizeof n->subject, "%s %s %" PRIu64 " %" PRIu64 " %" PRIu64 " ", boot,
             vi_id_format(copy, id), (uint64_t)(S_ISBLK(st.st_mode) ? st.st_rdev : st.st_dev),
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

void note_write(const struct note *n, uint64_t token)
{
    char line[LINE];

    snprintf(line, sizeof line, "%s%" PRIx64 "\n", n->subject, token);
    if (n->subject[0] && token)
        (void)file_replace(n->path, line, strlen(line), 0);
}

bool note_remove(const struct note *n)
{
    return !unlink(n->path) || errno == ENOENT;
}
