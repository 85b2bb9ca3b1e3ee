/* How a guest reaches a copy's bytes: by a device of the device mapper (store_device.c), or, if it
 * is simulated, by the plain file (simulated/devices.c). ../host/devices.h has the same for
 * copying. */
#ifndef XEN_DISK_STORE_DEVICES_H
#define XEN_DISK_STORE_DEVICES_H

#include "xen/disks/store/store.h"

/* `bytes` is from disk_store_bytes(). */
struct store_devices {
    /* Can a guest use a disk at such a home? */
    bool (*serves)(enum home_kind kind);

    /* See disk_store_device() and store_release(). */
    int (*open)(struct disk_store *s, const struct disk_record *r, const char *bytes,
                char path[DISK_PATH], char below[DISK_PATH], char *why, size_t cap);
    int (*release)(const struct disk_store *s, const struct disk_record *r, const char *bytes,
                   char *why, size_t cap);
    /* What the device of this name lies on. VI_ENOTFOUND: there is none. */
    int (*below)(const char *name, char below[DISK_PATH], char *why, size_t cap);
    /* Could a guest use the copy without open()? */
    bool (*is_open)(const struct disk_store *s, const struct disk_record *r);
    bool (*is_used)(const struct disk_store *s, const struct disk_record *r);

    int (*holds)(const struct disk_store *s, const struct disk_record *r, enum disk_hold *hold,
                 char *why, size_t cap);
    int (*unhold)(struct disk_store *s, const struct disk_record *r, enum disk_hold hold, char *why,
                  size_t cap);
    /* The next standby compares all of the disk. */
    void (*forget_writes)(const struct disk_store *s, const struct disk_record *r,
                          const char *bytes);
    /* Sets the note's path. */
    void (*place_note)(const struct disk_store *s, const struct disk_record *r, struct note *note);

    /* What a guest gets from the storage at this path, if Violin writes through or doesn't. */
    unsigned (*properties)(const char *path, bool through);
};

extern const struct store_devices store_devices_kernel, store_devices_plain;

#endif
