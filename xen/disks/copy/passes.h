/* Copies a block device that a guest uses directly. The first pass sends all that the other host
 * lacks, and each further one what was written during the one before. The guest never waits for the
 * line. The functions are those of a copy in disk.h. */
#ifndef XEN_DISK_PASSES_H
#define XEN_DISK_PASSES_H

#include "xen/disks/copy/copier.h"

struct passes;

/* Call it before the copier reads anything. Both arguments must last as long as the passes. */
int passes_begin(struct passes **out, const struct disk_source *from, struct copier *copier,
                 char *why, size_t cap);
int passes_step(struct passes *p, enum disk_copy_state *state, char *why, size_t cap);
/* The last pass, for a guest that has stopped writing. */
int passes_finish(struct passes *p, char *why, size_t cap);
/* p may be NULL. */
void passes_end(struct passes *p);

#endif
