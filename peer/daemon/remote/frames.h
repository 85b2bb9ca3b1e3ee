/* How a console's or screen's bytes travel between two hosts. A bulk stream ends after a minute of
 * silence, so they come in frames, and an empty frame says that the sender is still there. Pure.
 *
 *   length 2 bytes (big-endian), then as many bytes */
#ifndef PEER_REMOTE_FRAMES_H
#define PEER_REMOTE_FRAMES_H

#include <stddef.h>
#include <stdint.h>

#define FRAMES_HEAD 2
#define FRAMES_MOST UINT16_MAX

/* Begin with zeros. */
struct frames_reader {
    unsigned head; /* bytes of the next head that have come */
    size_t length; /* what they say so far */
    size_t left;   /* of the present frame */
};

/* Puts a head before the len bytes at data, which has room for it. Returns the frame's length. */
size_t frames_wrap(uint8_t *data, size_t len);
/* Removes the heads from the next len bytes of a stream. Returns how many bytes remain at data. */
size_t frames_unwrap(struct frames_reader *r, uint8_t *data, size_t len);

#endif
