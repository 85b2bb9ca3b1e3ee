/* Looks into the compressed parts of images, with zlib and zstd. */
#ifndef XEN_DISK_COMPRESSED_H
#define XEN_DISK_COMPRESSED_H

#include <stdbool.h>
#include <stdint.h>

/* The first n bytes of the compressed qcow2 cluster that begins at `at`. */
bool compressed_cluster(int fd, uint64_t at, uint8_t *out, unsigned n);
/* Is it a file of gzip or zstd that ends too early? */
bool compressed_is_cut(int fd);

#endif
