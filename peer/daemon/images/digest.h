/* Hashes a whole image while its chunks arrive, so that little is left to do after the last one.
 *
 * The hash needs the chunks in their order. One that comes before its turn is read from the file
 * later, when it is usually still in the page cache. These functions block, so worker threads call
 * them. */
#ifndef PEER_IMAGEDIGEST_H
#define PEER_IMAGEDIGEST_H

#include "peer/daemon/images/image.h"

/* The most chunks that one call of image_digest_add() hashes. A stream waits for that call, and a
 * download that is resumed may have gigabytes behind its first gap. */
#define IMAGE_DIGEST_STEP 8

struct image_digest;

/* For an image of this size in the file fd, which stays the caller's. NULL: out of memory. */
struct image_digest *image_digest_new(int fd, uint64_t size);
/* d may be NULL. */
void image_digest_free(struct image_digest *d);

/* Says that this chunk is in the file, and won't change any more. `data` has its bytes. Several
 * threads may call it at the same time, also for the same chunk, and none waits for another. */
void image_digest_add(struct image_digest *d, uint32_t chunk, const uint8_t *data);
/* Gives the hash of the whole file, and reads for that whatever isn't hashed yet. Returns 0, or
 * VI_EIO with errno. */
int image_digest_finish(struct image_digest *d, uint8_t hash[IMAGE_HASH]);

#endif
