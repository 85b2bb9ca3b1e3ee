/* A packed stream has up to hundreds of MiB of buffers, and a migration's streams end while their
 * guest is down. So the event loop may choose when they are freed. */
#ifndef OVERLAY_BULK_LEFTOVERS_H
#define OVERLAY_BULK_LEFTOVERS_H

#include <stdbool.h>

/* Frees those of the streams that have ended. keep: later ones wait for the next call. */
void bulk_free_leftovers(bool keep);

#endif
