/* Reads or writes a part of a file from its beginning to its end, while its caller computes.
 *
 * It goes past the page cache where the file system allows that, since the cache takes more of a
 * PV dom0's CPU than all other work on a page. Nobody else may use the descriptor meanwhile. */
#ifndef PEER_SAVED_SPOOL_H
#define PEER_SAVED_SPOOL_H

#include <linux/aio_abi.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "peer/base/clock.h"

#define SPOOL_STEP  (UINT64_C(2) << 20) /* bytes of one request to the storage */
#define SPOOL_SLOTS 4                   /* requests at once */
#define SPOOL_ALIGN 4096

struct spool {
    int file;
    bool writes, is_direct;
    aio_context_t requests;
    uint8_t *buffers;
    uint64_t begin;          /* of the part, in the file */
    uint64_t len, at;        /* of the part, and how much of it the caller has given or taken */
    uint64_t started, ended; /* requests */
    uint64_t padded_to;      /* the file's size while it is written; 0: it wasn't changed */
    vi_time waited;          /* for the storage, in all */
    struct {
        bool is_pending;
        int64_t result;
    } slot[SPOOL_SLOTS];
};

/* These return false if memory lacks. `begin` is a multiple of SPOOL_ALIGN. */
bool spool_open_to_write(struct spool *s, int file, uint64_t begin);
bool spool_open_to_read(struct spool *s, int file, uint64_t begin, uint64_t end);
void spool_close(struct spool *s); /* also after a failure to open it */

/* These return false, and set errno, if the storage has failed or the file is too short. */
bool spool_write(struct spool *s, const void *bytes, size_t len);
bool spool_flush(struct spool *s); /* after the last write; it doesn't sync the file */
bool spool_read(struct spool *s, void *into, size_t len); /* at most to the part's end */

#endif
