/* The guests' disks as xenstore lists them. */
#ifndef XEN_DISK_BACKENDS_H
#define XEN_DISK_BACKENDS_H

#include <stdbool.h>
#include <stdint.h>
#include <xenstore.h>

#define BACKENDS      "/local/domain/0/backend"
#define BACKEND_PATH  96
#define BACKEND_ALIAS "violin-" /* begins the name of an entry that is no disk: aliases.h */

struct disk_backend {
    uint32_t domid;
    bool qemu; /* QEMU serves it, and not the kernel */
    char path[BACKEND_PATH];
};

/* Calls `each` for the disks of this guest, or of all if domid is 0, until it returns an error.
 * Returns that error, VI_EIO if xenstore doesn't answer, or 0. */
int backends_each(struct xs_handle *xs, uint32_t domid,
                  int (*each)(void *arg, const struct disk_backend *b), void *arg);
bool backends_is_alias(const char *entry);
/* Copies the value of folder/key. False: there is none, or it is too long. */
bool backends_text(struct xs_handle *xs, const char *folder, const char *key, char *out,
                   size_t cap);
bool backends_number(struct xs_handle *xs, const char *folder, const char *key, uint32_t *out);
/* 1 if the back end has its guest's rings, 0 if it hasn't, or VI_ENOTFOUND. */
int backends_connected(struct xs_handle *xs, const char *backend);

#endif
