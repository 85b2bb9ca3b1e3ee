/* AES-GCM with a key stream that was made before its message came. That is more than half of the
 * cipher's work, and whoever waits for a message has time for it. The bytes are those of aead.h. */
#ifndef OVERLAY_KEYSTREAM_H
#define OVERLAY_KEYSTREAM_H

#include "overlay/session/noise.h"

/* Bytes of a message: four blocks of a disk, and their headers. */
#define KEYSTREAM_MAX (17 << 10)

/* One key in one direction, which one thread at a time may use. */
struct keystream;

/* NULL: out of memory. */
struct keystream *keystream_new(const uint8_t key[NOISE_KEY]);
/* Wipes it, too. k may be NULL. */
void keystream_free(struct keystream *k);

/* Prepares for the message with the number n, of up to `len` bytes, instead of any other. It does
 * nothing if that is more than KEYSTREAM_MAX. */
void keystream_make(struct keystream *k, uint64_t n, size_t len);
/* Is it prepared for this message? k may be NULL. */
bool keystream_covers(const struct keystream *k, uint64_t n, size_t len);

/* Like aead_seal() and aead_open(), for a message that is covered. They use the key stream up. */
int keystream_seal(struct keystream *k, uint64_t n, const void *ad, size_t ad_len, uint8_t *data,
                   size_t len);
int keystream_open(struct keystream *k, uint64_t n, const void *ad, size_t ad_len, uint8_t *data,
                   size_t len);

#endif
