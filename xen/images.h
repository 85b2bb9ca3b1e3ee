/* A host's image folders: kernels, ramdisks and read-only disks, known by the hash of their
 * contents.
 *
 * Hosts name an image to each other by BLAKE2b-256 of its bytes and never by a path, so each host
 * may keep its files where it likes. A file is hashed once, and again only if its size, inode, or
 * time of modification or change differs; a new name for it is no change. Folders are flat: only
 * regular files directly in them count, without hidden ones, and at most IMAGES_MAX in all.
 * images_left_out() counts the others.
 *
 * Some folders may be written by others than root and this process's user, such as the peer's
 * cache. There, symbolic links are no images, and neither are files that don't belong to the
 * folder's owner. Otherwise the owner could make a guest read files that he can't read himself.
 *
 * images_refresh() reads whole files and may take long, so call it in a worker thread. The other
 * functions never read file contents, and may be called from another thread meanwhile. */
#ifndef XEN_IMAGES_H
#define XEN_IMAGES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define IMAGES_FOLDERS_MAX 33
#define IMAGES_MAX         256
#define IMAGES_HASH        32
#define IMAGES_PATH        512

struct images;

/* Copies the folders' paths. A folder needn't exist yet. NULL: out of memory. */
struct images *images_new(const char *const *folders, unsigned n);
void images_free(struct images *im);
/* Replaces the folders. The files of new ones count after the next refresh. */
void images_set_folders(struct images *im, const char *const *folders, unsigned n);

/* From now on an anchor in this folder of the agent's counts as its file (anchors.h). The path
 * isn't copied. */
void images_set_anchors(struct images *im, const char *folder);

/* Hashes new and changed files, and forgets those that are gone. Returns 0, VI_ENOMEM, or VI_EIO if
 * a folder or file couldn't be read; the others are done in that case, too. */
int images_refresh(struct images *im);

/* Gives the hash of a file in one of the folders, as of the last refresh. VI_ENOTFOUND: the path is
 * in none of the folders. VI_EAGAIN: the file hasn't been hashed since it appeared or changed. */
int images_hash_of(struct images *im, const char *path, uint8_t hash[IMAGES_HASH]);

/* The same for a file that a guest has, which may be outside the folders. The next refresh hashes
 * such a file, but it never becomes an image here: images_path_of() and images_named() don't know
 * it, so nobody can have a guest made from it. VI_ENOTFOUND: there is no such file.
 * VI_EUNSUPPORTED, VI_EIO: it can't be an image. */
int images_hash_of_any(struct images *im, const char *path, uint8_t hash[IMAGES_HASH]);
bool images_in_folder(struct images *im, const char *path);

/* Gives the path of a file with these contents that hasn't changed since it was hashed. Returns 0
 * or VI_ENOTFOUND. */
int images_path_of(struct images *im, const uint8_t hash[IMAGES_HASH], char path[IMAGES_PATH]);
/* Opens that file for reading. Returns the descriptor, or VI_ENOTFOUND. */
int images_read(struct images *im, const uint8_t hash[IMAGES_HASH], uint64_t *size);

/* Is the path, or a folder on the way to it, a symbolic link that belongs to neither root nor this
 * process's user? Its owner could point it to files that he may not read. The path of an image can
 * become such a link later. */
bool images_led_astray(const char *path);

/* Gives the hash of the file with this name in one of the folders, as of the last refresh.
 * VI_ENOTFOUND: there is none. VI_EEXIST: several folders have such a file, with different
 * contents. */
int images_named(struct images *im, const char *name, uint8_t hash[IMAGES_HASH]);

unsigned images_left_out(struct images *im);

#endif
