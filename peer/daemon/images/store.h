/* Image files on the disk: in the cache folder, which the peer writes, and in the folders of
 * `image-dirs`, which it only reads. These functions block, so worker threads call them. They share
 * no state but an open download.
 *
 *   HEX             a complete image, named by its hash, with mode 0444
 *   .HEX.manifest   the hashes of its chunks, also while it is being downloaded
 *   .HEX.part       an unfinished download: a sparse file, read to see which chunks are there
 *   .add-*          a file that is being copied, by `violin image add` or from a guest
 *
 * The agent ignores files that begin with a dot (xen/images.h), and tests the hash of each image
 * itself before it uses it. If the peer is killed at any moment, it leaves a complete image, or a
 * part that the next download continues. */
#ifndef PEER_IMAGESTORE_H
#define PEER_IMAGESTORE_H

#include <stdatomic.h>

#include "peer/base/clock.h"
#include "peer/daemon/images/image.h"

#define IMAGE_FILES_MAX 256 /* images that a host lists; it ignores further files */
#define IMAGE_PATH_MAX  512
#define IMAGE_ALSO      256
#define IMAGE_PARTS_MAX 16 /* unfinished downloads that a scan returns */
/* A scan removes unfinished downloads and copies that nobody has written to for so long. */
#define IMAGE_STALE (24 * VI_HOUR)

struct image_file {
    uint8_t hash[IMAGE_HASH], manifest[IMAGE_HASH]; /* manifest: the hash of its manifest */
    uint64_t size;
    bool cached;    /* in the cache folder, not in one of image-dirs */
    bool added;     /* a person added it, so it isn't removed to make room */
    bool is_public; /* it is no guest's own, although it has no name here: see private.c */
    char path[IMAGE_PATH_MAX];
    char name[IMAGE_NAME_MAX]; /* "": it has none */
    /* Further names, each with a / before it: those under which people added the same bytes, and
     * those of files in image-dirs that have them, too. The latter are found anew by each scan. */
    char also[IMAGE_ALSO], twins[IMAGE_ALSO];
    uint64_t inode, links;
    /* In ns. A file with the same times, size and inode is taken to be unchanged. */
    int64_t mtime, ctime;
    vi_time used;      /* when a guest or another host last needed it, by the wall clock */
    vi_time needed_at; /* private.c; 0: nothing has needed it since it was asked for */
};

/* The progress of a long operation, which another thread may read, and may stop. */
struct image_progress {
    _Atomic uint64_t done, of; /* bytes */
    atomic_bool stop;
};

/* ---- names (names.c) ---- */
bool image_has_name(const struct image_file *f, const char *name);
/* Adds a name to f->also or f->twins, unless f has it. False: there is no room for it. */
bool image_add_name(struct image_file *f, char list[IMAGE_ALSO], const char *name);
/* Takes a name away. False: it isn't one that a person gave, or the only one. */
bool image_drop_name(struct image_file *f, const char *name);
/* The further names one after another: *pos begins at 0. False behind the last one. */
bool image_further_name(const struct image_file *f, unsigned *pos, char out[IMAGE_NAME_MAX]);

/* Creates the cache folder if it isn't there. Returns 0, or VI_EIO with why. */
int image_store_open(const char *folder, char *why, size_t cap);
/* Lists the images in the cache folder and in `dirs`: returns how many of out[IMAGE_FILES_MAX] it
 * filled in. It reads and hashes only files that have changed since `known` was made, and writes
 * their manifests. It removes stale files (IMAGE_STALE). parts[IMAGE_PARTS_MAX] gets the hashes of
 * the *n_parts unfinished downloads. */
unsigned image_store_scan(const char *folder, const char *const *dirs, unsigned n_dirs,
                          const struct image_file *known, unsigned n_known, struct image_file *out,
                          uint8_t parts[][IMAGE_HASH], unsigned *n_parts, struct image_progress *p);
/* Returns an image's manifest, *len bytes that the caller frees, or NULL if it can't be read. If
 * its file is lost, the whole image is read. */
uint8_t *image_store_manifest(const char *folder, const struct image_file *f, size_t *len,
                              struct image_progress *p);
/* Makes a file in the cache folder an image: renames it to its hash and fills in *f, except for
 * f->name and f->added. Returns VI_EINVAL if the file is empty or too large. */
int image_store_take(const char *folder, const char *file, struct image_file *f,
                     struct image_progress *p);

/* Gives the size of any regular file that this process can read. Returns 0, or VI_EIO with why. */
int image_store_size(const char *path, uint64_t *size, char *why, size_t cap);
/* Copies the first `size` bytes of such a file into the cache, and takes them as above. */
int image_store_copy(const char *folder, const char *path, uint64_t size, struct image_file *f,
                     struct image_progress *p, char *why, size_t cap);

/* ---- unfinished downloads ---- */
/* The open file of a download. All zeros, it is closed. Worker threads may have copies of it. */
struct image_part {
    int fd;
    struct image_digest *digest;
};

/* Opens or creates the file of a download with this manifest. kept has a byte for each chunk: 1 if
 * the chunk is there and right, otherwise 0. Returns 0, or a vi_err with why. */
int image_part_open(struct image_part *part, const char *folder, const uint8_t hash[IMAGE_HASH],
                    const uint8_t *manifest, size_t len, uint8_t *kept, char *why, size_t cap);
/* It may be called again. */
void image_part_close(struct image_part *part);
/* Tests a chunk and writes it; several threads may do so at once. The manifest is the one that the
 * part was opened with. Returns 0, VI_EAUTH if the chunk's hash is wrong, or VI_EIO with why. */
int image_part_put(const struct image_part *part, const uint8_t *manifest, uint32_t chunk,
                   const uint8_t *data, size_t len, char *why, size_t cap);
/* Tests the hash of the whole file. If it is right, makes the file a complete image, syncs it to
 * the disk and fills in *f. Returns 0, VI_EAUTH if the hash is wrong, or VI_EIO with why. */
int image_part_finish(const struct image_part *part, const char *folder,
                      const uint8_t hash[IMAGE_HASH], struct image_file *f, char *why, size_t cap);
void image_part_remove(const char *folder, const uint8_t hash[IMAGE_HASH]);

/* ---- room ---- */
/* *bytes: what this process may still write to that disk. Returns 0 or VI_EIO. */
int image_store_free(const char *folder, uint64_t *bytes);
/* Bytes that everything in the cache folder takes, except the unfinished download `but`. */
uint64_t image_store_used(const char *folder, const uint8_t but[IMAGE_HASH]);
/* Chooses images to remove so that `bytes` more fit: those that are unused for longest, and none
 * with keep[i]. The cache takes `used` bytes now, and may take `most`. The disk has `available`
 * bytes free, and `spare` of them must stay free. out[n_files] gets the indices of *n images.
 * Returns VI_EFULL if removing all of them isn't enough. */
int image_store_choose(const struct image_file *files, unsigned n_files, const bool *keep,
                       uint64_t bytes, uint64_t used, uint64_t most, uint64_t available,
                       uint64_t spare, unsigned *out, unsigned *n);
int image_store_remove(const char *folder, const uint8_t hash[IMAGE_HASH]);

#endif
