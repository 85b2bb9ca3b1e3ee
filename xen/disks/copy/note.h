/* A standby's note of the hold that its copy has followed last, by that hold's token (written.h).
 * The copy has every write that it has answered since, if only in this host's cache. So a note is
 * valid for one boot, one record and one file or volume. */
#ifndef XEN_DISK_NOTE_H
#define XEN_DISK_NOTE_H

#include "peer/base/id.h"
#include "xen/disks/disk.h"

#define NOTE_SUBJECT 160

struct note {
    char path[DISK_PATH * 2];
    char subject[NOTE_SUBJECT]; /* what it is valid for; "": nothing */
};

/* Sets the subject: the copy `copy`, whose bytes are at this path. */
void note_about(struct note *n, const struct vi_id *copy, const char *bytes);
/* Returns the token, or 0 if there is no valid note. */
uint64_t note_read(const struct note *n);
/* After a failure the former note stays. */
void note_write(const struct note *n, uint64_t token);
/* Adds how the bytes are now, when Violin has stopped writing to them. Any later write breaks that
 * seal. note_write() removes it. */
void note_seal(const struct note *n, const char *bytes);
enum note_seal { NOTE_UNSEALED, NOTE_INTACT, NOTE_BROKEN };
enum note_seal note_check_seal(const struct note *n, const char *bytes);
/* False: it may still be there. */
bool note_remove(const struct note *n);

#endif
