#ifndef XEN_STREAM_PAGES_H
#define XEN_STREAM_PAGES_H

#include "peer/base/blocks.h"

/* Finds the pages in a migration stream. A page's place is its frame number. Pure. */
extern const struct block_finder stream_pages;

#endif
