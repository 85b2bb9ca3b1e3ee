/* Large buffers are used again while streams are open. The daemon maps each one anew, and touching
 * its pages for the first time costs more than sending them. For all threads. */
#ifndef OVERLAY_PACK_SPARES_H
#define OVERLAY_PACK_SPARES_H

#include <stddef.h>

/* One pair for each stream. */
void spares_open(void);
void spares_close(void);

/* As malloc() and free(), with which they may be mixed. */
void *spares_take(size_t bytes);
void spares_give(void *buffer);

#endif
