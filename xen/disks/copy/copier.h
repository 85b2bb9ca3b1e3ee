/* Reads the regions of a disk that the other host lacks, and sends them. It never writes to the
 * disk. Writes to a device of Violin's take their own way, through the relay. Others are
 * reported here, and their regions are sent again. */
#ifndef XEN_DISK_COPIER_H
#define XEN_DISK_COPIER_H

#include "xen/disks/copy/relay.h"

struct copier;

/* `from` must last as long as the copier. NULL: out of memory. */
struct copier *copier_new(const struct disk_source *from);
void copier_free(struct copier *c);
/* See disk_copy_wrote() and disk_copy_answered(). */
void copier_wrote(struct copier *c, uint64_t at, size_t len);
bool copier_answered(struct copier *c);

/* One thread that may block calls the rest. */

/* Opens the disk. Fails at once if the damage that an earlier copy found is still there, so that a
 * disk which ails isn't read through again and again. */
int copier_open(struct copier *c, char *why, size_t cap);
void copier_close(struct copier *c);
/* Marks what differs from the other side's hashes, or everything if `hashes` is -1. relay is NULL
 * if writes are reported. */
int copier_begin(struct copier *c, struct sender *sender, struct relay *relay, int hashes,
                 char *why, size_t cap);
/* Takes the place of copier_begin() if the copies are equal but for what copier_wrote() was told.
 * Most of that may be equal, too. */
int copier_resume(struct copier *c, struct sender *sender, struct relay *relay, char *why,
                  size_t cap);
/* Sends some of the marked regions. */
int copier_step(struct copier *c, enum disk_copy_state *state, char *why, size_t cap);

#endif
