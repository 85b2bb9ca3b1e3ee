/* What a downloaded cloud image is, by its first bytes: qcow2 or raw.
 *
 * A qcow2 file can name a backing file or a data file, whose bytes would then become the guest's.
 * Such an image is refused, and so are the other formats, some of which can do the same. */
#ifndef XEN_DISK_CLOUD_IMAGE_H
#define XEN_DISK_CLOUD_IMAGE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define CLOUD_IMAGE_HEAD 128 /* bytes that say all that matters here */

struct cloud_image {
    bool qcow2;
    uint64_t bytes; /* of the disk that is in it */
};

/* head: the first bytes of a file of `size` bytes, and zeros if it is shorter. Returns NULL, or why
 * the image is refused. Pure. */
const char *cloud_image_judge(const uint8_t head[CLOUD_IMAGE_HEAD], uint64_t size,
                              struct cloud_image *out);
/* The same for an open file. */
const char *cloud_image_read(int fd, uint64_t size, struct cloud_image *out);

/* By xz, gzip, zstd, bzip2, zip or 7z. */
bool cloud_image_is_packed(const uint8_t *head);

/* Returns NULL, or what this host lacks to write the image's disk. */
const char *cloud_image_lacks(const struct cloud_image *image);

#endif
