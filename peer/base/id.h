/* 128-bit identifiers: peers, environments, guests (their UUIDs), handovers, journals, boots.
 *
 * A peer's id is BLAKE2b-128 of "violin peer" followed by its Ed25519 public key. */
#ifndef PEER_BASE_ID_H
#define PEER_BASE_ID_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define VI_ID_SIZE   16
#define VI_ID_TEXT   33 /* 32 hex digits and NUL */
#define VI_ID_SHORT  8  /* this many digits identify a member; fewer could only be its name */
#define VI_UUID_TEXT 37 /* 8-4-4-4-12 and NUL */

struct vi_id {
    uint8_t b[VI_ID_SIZE];
};

bool vi_id_equal(const struct vi_id *a, const struct vi_id *b);
/* Compares in byte order: <0, 0 or >0. Used for sorting and for breaking ties. */
int vi_id_compare(const struct vi_id *a, const struct vi_id *b);
bool vi_id_is_zero(const struct vi_id *a);

/* Writes the whole id as hexadecimal digits with a NUL. Returns out. */
char *vi_id_format(const struct vi_id *id, char out[VI_ID_TEXT]);
/* Writes the id as a UUID with dashes, the form that Xen uses for guests. Returns out. */
char *vi_uuid_format(const struct vi_id *id, char out[VI_UUID_TEXT]);
/* These texts last until the end of the block. */
#define ID_TEXT_OF(id)   vi_id_format(id, (char[VI_ID_TEXT]){""})
#define UUID_TEXT_OF(id) vi_uuid_format(id, (char[VI_UUID_TEXT]){""})
/* Reads 32 hexadecimal digits in any case. Dashes may be anywhere between bytes. Returns 0 or
 * VI_EINVAL. */
int vi_id_parse(struct vi_id *id, const char *text);

/* The BLAKE2b-128 hash of label, a and b, each preceded by its length as 8 bytes, little-endian. */
void vi_id_hash(struct vi_id *id, const char *label, const void *a, size_t alen, const void *b,
                size_t blen);

/* A hash for hash tables whose keys a peer may choose. It is keyed (SipHash-2-4, with a random key
 * for each process), so that a peer can't make entries collide. */
uint64_t vi_id_bucket(const struct vi_id *id);
uint64_t vi_bucket(const void *key, size_t len);

#endif
