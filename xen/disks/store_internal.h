/* Shared by store.c and store_hold.c. */
#ifndef XEN_DISK_STORE_INTERNAL_H
#define XEN_DISK_STORE_INTERNAL_H

#include <stdio.h>

#include "xen/disks/store.h"

struct disk_store {
    char folder[DISK_PATH];
    int fd;     /* the folder */
    bool plain; /* disks are plain files without devices */
    unsigned n;
    struct disk_record disks[DISKS_MAX];
};

struct file {
    char name[VI_ID_TEXT + 8];
};

static inline struct file file_of(const struct vi_id *id, const char *suffix)
{
    char text[VI_ID_TEXT];
    struct file f;
    snprintf(f.name, sizeof f.name, "%s%s", vi_id_format(id, text), suffix);
    return f;
}

#endif
