/* An undo log: what a migration overwrites in a stale copy, which may soon be the last one. The log
 * is a file without a name, so it ends with the agent. It is encrypted, because the disk may be. */
#ifndef XEN_DISK_UNDO_H
#define XEN_DISK_UNDO_H

#include "xen/disks/disk.h"

struct undo {
    int fd; /* -1: there is no log */
    bool complete;
    uint64_t length, limit;
    uint8_t key[32];
};

typedef bool undo_write(void *arg, uint64_t at, uint32_t len);

/* directory may be NULL, for no log. */
struct undo undo_open(const char *directory);
void undo_close(struct undo *u);
/* Call it before these bytes of the disk are overwritten. Buffers have DISK_IO_MAX bytes. */
void undo_save(struct undo *u, int disk, uint64_t at, uint32_t len, uint8_t *buffer);
/* Calls `write_back` with each saved piece in the buffer, the latest first. True: all are back. */
bool undo_replay(struct undo *u, uint8_t *buffer, undo_write *write_back, void *arg);

#endif
