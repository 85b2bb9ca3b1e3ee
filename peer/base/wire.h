/* Bounded msgpack: a writer into the caller's memory, and a cursor that reads in place. The format
 * is at https://github.com/msgpack/msgpack/blob/master/spec.md.
 *
 * msgpack-c does the writing. It has neither a cursor nor limits for reading, so the reader is our
 * own. It allocates nothing, checks every length against the bytes that are left, and bounds the
 * depth and the number of elements. After its first error a reader stays failed and gives zeros, so
 * a decoder may read a whole message and check once at the end. */
#ifndef PEER_BASE_WIRE_H
#define PEER_BASE_WIRE_H

#include "peer/base/id.h"

#define VI_WIRE_DEPTH 8 /* deepest accepted nesting */

struct vi_writer {
    uint8_t *data;
    size_t cap, len;
    int err; /* 0, or VI_EFULL after something didn't fit; len then counts only whole values */
    unsigned depth;
    size_t open[VI_WIRE_DEPTH]; /* where the containers begin that aren't closed yet */
};

void vi_writer_init(struct vi_writer *w, void *data, size_t cap);
void vi_write_nil(struct vi_writer *w);
void vi_write_bool(struct vi_writer *w, bool v);
void vi_write_uint(struct vi_writer *w, uint64_t v);
void vi_write_int(struct vi_writer *w, int64_t v);
void vi_write_double(struct vi_writer *w, double v);
void vi_write_str(struct vi_writer *w, const char *s); /* NULL writes nil */
void vi_write_strn(struct vi_writer *w, const char *s, size_t len);
void vi_write_bin(struct vi_writer *w, const void *p, size_t len);
void vi_write_id(struct vi_writer *w, const struct vi_id *id); /* bin 16 */
void vi_write_array(struct vi_writer *w, uint32_t n);          /* n values follow */
void vi_write_map(struct vi_writer *w, uint32_t n);            /* n key/value pairs follow */

/* A map or an array that counts itself: it has all that is written until its vi_close(), and the
 * same bytes as with its count given. A key without a value is VI_EPROTO. */
void vi_open_map(struct vi_writer *w);
void vi_open_array(struct vi_writer *w);
void vi_close(struct vi_writer *w);
/* Closes an array without counting, for who knows how many values it has. */
void vi_close_with(struct vi_writer *w, uint32_t values);

enum vi_wire_type {
    VI_WIRE_END,
    VI_WIRE_NIL,
    VI_WIRE_BOOL,
    VI_WIRE_UINT,
    VI_WIRE_INT,
    VI_WIRE_DOUBLE,
    VI_WIRE_STR,
    VI_WIRE_BIN,
    VI_WIRE_ARRAY,
    VI_WIRE_MAP,
    VI_WIRE_EXT,
    VI_WIRE_BAD
};

struct vi_reader {
    const uint8_t *p, *end;
    int err; /* 0, or VI_EPROTO after the first value that wasn't as expected */
};

void vi_reader_init(struct vi_reader *r, const void *data, size_t len);
enum vi_wire_type vi_read_peek(const struct vi_reader *r);
void vi_read_nil(struct vi_reader *r);
bool vi_read_bool(struct vi_reader *r);
uint64_t vi_read_uint(struct vi_reader *r, uint64_t max); /* a greater value than max is an error */
int64_t vi_read_int(struct vi_reader *r, int64_t min, int64_t max);
double vi_read_double(struct vi_reader *r); /* accepts integers; NaN and infinities are errors */
/* These return a pointer into the reader's bytes, and set *len. More than max bytes are an
 * error. */
const char *vi_read_str(struct vi_reader *r, size_t max, size_t *len);
const uint8_t *vi_read_bin(struct vi_reader *r, size_t max, size_t *len);
/* Copies a string into out and adds a NUL. It is an error if the string contains a NUL or doesn't
 * fit. */
void vi_read_cstr(struct vi_reader *r, char *out, size_t cap);
void vi_read_bytes(struct vi_reader *r, void *out, size_t len); /* a bin of exactly len bytes */
void vi_read_id(struct vi_reader *r, struct vi_id *id);
/* n is also checked against the bytes that are left */
uint32_t vi_read_array(struct vi_reader *r, uint32_t max);
uint32_t vi_read_map(struct vi_reader *r, uint32_t max);
/* Is the next value this string? If so, it is read. */
bool vi_read_key(struct vi_reader *r, const char *key);
/* skips one whole value; its depth is bounded */
void vi_read_skip(struct vi_reader *r);
/* Returns 0 if nothing failed and every byte was read. Bytes that are left are VI_EPROTO. */
int vi_read_end(struct vi_reader *r);

/* Checks that data begins with one complete value, before anything of a stream is decoded. Returns
 * 0 and its length in *used, VI_EAGAIN if bytes are missing, or VI_EPROTO or VI_EFULL if it exceeds
 * a bound. A container's count is checked as soon as it is read. max_depth is at most 32. data may
 * be NULL if len is 0. */
int vi_wire_walk(const void *data, size_t len, unsigned max_depth, uint32_t max_values,
                 size_t *used);

#endif
