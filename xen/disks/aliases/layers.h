/* The block devices that show the same bytes as each of Violin's devices. Only the kernel is asked,
 * so neither a busy store nor stalled storage delays the answer. */
#ifndef XEN_DISK_LAYERS_H
#define XEN_DISK_LAYERS_H

#include <sys/types.h>

#include "peer/base/id.h"

enum layer {
    LAYER_VIOLIN,
    LAYER_BELOW,  /* a volume, a loop device or an nbd device */
    LAYER_VOLUME, /* below such a loop or nbd device */
    LAYERS
};

struct disk_layers {
    dev_t device[LAYERS]; /* 0: it has no such layer */
    struct vi_id file;    /* the hash of the path of its loop device's file, or zero */
};

struct host_layers {
    struct disk_layers *disks; /* the caller frees it */
    size_t n;
};

/* False: out of memory. */
bool layers_read(struct host_layers *out);
/* The disk that has this device as a layer, or whose file it shows. NULL: there is none. */
const struct disk_layers *layers_find(const struct host_layers *all, dev_t device);

#endif
