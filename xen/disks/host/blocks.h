#ifndef XEN_DISKS_BLOCKS_H
#define XEN_DISKS_BLOCKS_H

#include "peer/base/blocks.h"

/* Finds the whole blocks that the requests of a disk's copy write. Pure. */
extern const struct block_finder disk_blocks;

#endif
