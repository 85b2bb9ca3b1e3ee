/* The format of images, their manifests, and the messages about them. Pure: no I/O.
 *
 * An image is a read-only file. Its id is the BLAKE2b-256 hash of its bytes, as in a guest's
 * description. Hosts send it in chunks of 1 MiB. The manifest lists the BLAKE2b-256 hash of each
 * chunk:
 *
 *   "VImf" 4 · version 1 · log2 of the chunk's size 1 · zero 2 · size 8 (little-endian) · hash 32 ×
 * chunks
 *
 * The manifest depends on the bytes alone, so all hosts that have an image have the same manifest.
 * With it a receiver sees at once which chunk is wrong, and who sent it. But a source may lie about
 * the manifest, too: only the id, tested over the whole file at the end, proves it right. */
#ifndef PEER_IMAGE_H
#define PEER_IMAGE_H

#include "peer/base/id.h"

#define IMAGE_HASH          32
#define IMAGE_HASH_TEXT     65 /* with NUL */
#define IMAGE_CHUNK_SHIFT   20
#define IMAGE_CHUNK         (1U << IMAGE_CHUNK_SHIFT)
#define IMAGE_CHUNKS_MAX    65536 /* 64 GiB */
#define IMAGE_SIZE_MAX      ((uint64_t)IMAGE_CHUNKS_MAX * IMAGE_CHUNK)
#define IMAGE_MANIFEST_HEAD 16
#define IMAGE_MANIFEST_MAX  (IMAGE_MANIFEST_HEAD + IMAGE_HASH * IMAGE_CHUNKS_MAX)
#define IMAGE_NAME_MAX      64  /* with NUL */
#define IMAGE_RANGES        16  /* ranges of chunks in one request */
#define IMAGE_BODY_MAX      400 /* bytes of any question or answer below */

void image_hash(const void *data, size_t len, uint8_t out[IMAGE_HASH]);
char *image_hash_format(const uint8_t hash[IMAGE_HASH], char out[IMAGE_HASH_TEXT]);
#define HASH_TEXT_OF(hash) image_hash_format(hash, (char[IMAGE_HASH_TEXT]){""})
/* Reads 64 hex digits. Returns 0 or VI_EINVAL. */
int image_hash_parse(uint8_t hash[IMAGE_HASH], const char *text);
/* A name has letters, also beyond ASCII, digits, blanks and . _ + - ( ), and begins with a letter
 * or digit. */
bool image_name_valid(const char *name);

/* ---- chunks; size is 1 to IMAGE_SIZE_MAX, chunk is below image_chunks(size) ---- */
uint32_t image_chunks(uint64_t size);
uint32_t image_chunk_len(uint64_t size, uint32_t chunk);

/* ---- manifests ---- */
size_t image_manifest_len(uint64_t size);
/* Writes the head into out[image_manifest_len(size)]. The caller fills in the chunks' hashes, at
 * image_manifest_chunk(). */
void image_manifest_begin(uint8_t *out, uint64_t size);
uint8_t *image_manifest_chunk(uint8_t *manifest, uint32_t chunk);
/* Is this a complete manifest? Returns 0 and the image's size, VI_EVERSION, or VI_EPROTO. */
int image_manifest_check(const uint8_t *data, size_t len, uint64_t *size);
/* Are these the chunk's bytes? The manifest must have passed image_manifest_check(). */
bool image_chunk_good(const uint8_t *manifest, uint32_t chunk, const void *data, size_t len);

/* ---- CALL_IMAGE_FIND: "have you got this image?" ---- */
struct image_find {
    bool by_name;
    uint8_t hash[IMAGE_HASH];
    char name[IMAGE_NAME_MAX];
};
struct image_found {
    uint8_t hash[IMAGE_HASH], manifest[IMAGE_HASH];
    uint64_t size;
    char name[IMAGE_NAME_MAX]; /* its name on that host, or ""; plain if it was asked for by hash */
};

/* ---- CALL_IMAGE_SEND: "send me this" ----
 * The answer is empty. The bytes come in a bulk stream whose purpose is the id `stream`. */
struct image_range {
    uint32_t first, n;
};
struct image_ask {
    struct vi_id stream;
    uint8_t hash[IMAGE_HASH];
    bool manifest; /* send the manifest; otherwise the chunks of the ranges, in their order */
    unsigned n_ranges;
    struct image_range ranges[IMAGE_RANGES];
};

/* Encoders return the length, or VI_EFULL. Decoders return 0, or VI_EPROTO, VI_EINVAL or
 * VI_EVERSION with a result that is all zero. */
int image_find_encode(const struct image_find *f, uint8_t *out, size_t cap);
int image_find_decode(struct image_find *f, const uint8_t *data, size_t len);
int image_found_encode(const struct image_found *f, uint8_t *out, size_t cap);
int image_found_decode(struct image_found *f, const uint8_t *data, size_t len);
int image_ask_encode(const struct image_ask *a, uint8_t *out, size_t cap);
int image_ask_decode(struct image_ask *a, const uint8_t *data, size_t len);

/* ---- the stream ----
 * It has one item for each chunk that was asked for, in that order, or one for the manifest. An
 * item is a head (the chunk's number and the length, 4 bytes each, little-endian) and that many
 * bytes. A length of 0 means that the source can't send this one. */
#define IMAGE_ITEM_HEAD     8
#define IMAGE_ITEM_MANIFEST UINT32_MAX /* stands for the manifest instead of a chunk's number */
void image_item_head(uint8_t out[IMAGE_ITEM_HEAD], uint32_t what, uint32_t len);

/* Reads a stream, and refuses whatever wasn't asked for. */
struct image_items {
    struct image_ask ask;
    uint64_t size;  /* of the image; 0: not known yet, so that only the manifest can be read */
    unsigned range; /* the next item's range, and its place there */
    uint32_t in_range;
    uint32_t what, len; /* the present item's head */
    uint32_t got;       /* bytes of it that have come */
    uint8_t head[IMAGE_ITEM_HEAD];
    unsigned head_len;
    bool broken;
};
enum image_items_step {
    IMAGE_ITEMS_MORE,  /* all data is read: give it more */
    IMAGE_ITEMS_HEAD,  /* an item of `len` bytes begins; 0: the source can't send it */
    IMAGE_ITEMS_BYTES, /* *n bytes at *bytes belong into the item, from byte got - *n on */
    IMAGE_ITEMS_BAD    /* something that wasn't asked for: the rest is ignored */
};
void image_items_init(struct image_items *s, const struct image_ask *ask, uint64_t size);
/* Reads on in the *len bytes at *data, and moves both on. Call it until it returns
 * IMAGE_ITEMS_MORE. */
enum image_items_step image_items_feed(struct image_items *s, const uint8_t **data, size_t *len,
                                       const uint8_t **bytes, size_t *n);
/* Has everything come that was asked for? */
bool image_items_complete(const struct image_items *s);

#endif
