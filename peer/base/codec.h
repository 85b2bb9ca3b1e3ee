/* Messages and records in msgpack, each described once: a table says which members of a struct go
 * in which order and within which bounds, and drives both directions.
 *
 *     static const struct codec lease_codec = CODEC(lease, 64, F_TUPLE(
 *         F_VERSION(1),
 *         F_BYTES(lease, guest),
 *         F_UINT(lease, kb, KB_MAX),
 *         F_OPTIONAL(F_TEXT(lease, why))));
 *
 * The first word of a field is the tag of the struct, the second its member. Bounds are checked
 * when reading. What a message means is checked by its decoder, afterwards.
 *
 * The rule for unknown fields: a reader refuses them, unless the tuple ends with F_LATER. So a
 * field that no host may overlook is added as F_OPTIONAL: those that lack it understand every
 * message without it, and refuse the others. Fields are only ever added at the end. Pure. */
#ifndef PEER_BASE_CODEC_H
#define PEER_BASE_CODEC_H

#include "peer/base/codec_field.h"

/* Returns the length, VI_EFULL, or VI_EINVAL if a count exceeds its array. */
int codec_encode(const struct codec *c, const void *from, uint8_t *out, size_t cap);
/* The same with the length in *len. Returns 0 or the error. */
int codec_encode_len(const struct codec *c, const void *from, uint8_t *out, size_t cap,
                     size_t *len);
/* The same where the room is enough for every such message. Returns the length. */
size_t codec_encode_fitting(const struct codec *c, const void *from, uint8_t *out, size_t cap);
/* Returns 0, VI_EPROTO or VI_EVERSION. Members that the message hasn't are zero, and all of them
 * after an error. */
int codec_decode(const struct codec *c, void *into, const uint8_t *data, size_t len);
/* For a decoder that finds fault with the meaning: zeroes the struct, too, and returns err. */
int codec_refuse(const struct codec *c, void *into, int err);

/* A message that needs no check beyond its table has no functions of its own. Its header declares
 * the table of a `struct T` as T_codec, and these see to it that the two belong together. */
#define encode_as(T, from, out, cap)  codec_encode(&T##_codec, (const struct T *){from}, out, cap)
#define decode_as(T, into, data, len) codec_decode(&T##_codec, (struct T *){into}, data, len)

/* Encodes or decodes in the midst of other values. Errors stay in the writer or reader. */
void codec_write(struct vi_writer *w, const struct codec *c, const void *from);
void codec_read(struct vi_reader *r, const struct codec *c, void *into);

/* What is left of a length beside signatures at the end; 0, which no message has, if nothing. */
static inline size_t codec_without(size_t len, size_t signatures)
{
    return len > signatures ? len - signatures : 0;
}

/* clang-format off */

/* A message that is a `struct T`, of at most so many bytes. */
#define CODEC(T, bytes_max, ...) {sizeof(struct T), bytes_max, FIELDS(__VA_ARGS__)}
#define CODEC_UNBOUNDED          SIZE_MAX /* but by its fields */

/* ---- values ---- */

/* Another number is VI_EPROTO. */
#define F_CONST(n)   {FIELD_CONST, .max = (n)}
/* Another number is VI_EVERSION. */
#define F_VERSION(n) {FIELD_VERSION, .max = (n)}
#define F_LABEL(s)   {FIELD_LABEL, .label = (s)}
#define F_NIL        {FIELD_NIL, .max = 0}

/* Members of any integer or enum type. */
#define F_RANGE(T, m, lo, hi)  {FIELD_NUMBER, NUMBER_AT(T, m), .min = (lo), .max = (hi), .unit = 1}
#define F_UINT(T, m, hi)       F_RANGE(T, m, 0, hi)
#define F_ANY(T, m)            F_UINT(T, m, NUMBER_MAX(T, m)) /* all that fits, from 0 */
/* Another number than these is VI_EVERSION. */
#define F_VERSIONS(T, m, lo, hi) \
    {FIELD_VERSIONS, NUMBER_AT(T, m), .min = (lo), .max = (hi), .unit = 1}
/* In units of so many, rounded down: KiB as MiB. The bound is in units. */
#define F_UNITS(T, m, per, hi) {FIELD_NUMBER, NUMBER_AT(T, m), .max = (hi), .unit = (per)}
/* A value beyond the bounds is written as the nearest one. */
#define F_CLAMPED(T, m, hi)    {FIELD_CLAMPED, NUMBER_AT(T, m), .max = (hi), .unit = 1}
/* A double as a whole number of 1 / `parts`, cut off or rounded. The bounds are in those. */
#define F_PARTS(T, m, parts, lo, hi) \
    {FIELD_PARTS, TYPED_AT(T, m, double), .min = (lo), .max = (hi), .unit = (parts)}
#define F_ROUNDED(T, m, parts, hi) \
    {FIELD_ROUNDED, TYPED_AT(T, m, double), .max = (hi), .unit = (parts)}

#define F_BOOL(T, m) {FIELD_BOOL, TYPED_AT(T, m, bool)}
/* F_BOOLs as the bits of one number, the lowest first. Unknown bits up to `hi` are ignored. */
#define F_FLAGS(hi, ...) {FIELD_FLAGS, .max = (hi), .inner = FIELDS(__VA_ARGS__)}

/* An array of char. F_NAME refuses a text for which `ok` is false. */
#define F_TEXT(T, m)     {FIELD_TEXT, AT(T, m)}
#define F_NAME(T, m, ok) {FIELD_TEXT, AT(T, m), .text_ok = (ok)}
/* All bytes of the member: an id, a key, a hash. */
#define F_BYTES(T, m)    {FIELD_BYTES, AT(T, m)}
/* The first `n` elements of an array, as bytes. */
#define F_BIN(T, m, n)   {FIELD_BIN, AT(T, m), COUNT_AT(T, n), .unit = SIZE_OF(T, m[0])}
/* `n` bytes at the pointer m, which points into the message after reading. */
#define F_VIEW(T, m, n, hi) {FIELD_VIEW, AT(T, m), COUNT_AT(T, n), .max = (hi)}
/* One value that a table can't describe, or n of them. Both functions get the member; those of
 * F_CUSTOM_ALL the struct. */
#define F_CUSTOM(T, m, writer, reader) F_CUSTOMS(1, T, m, writer, reader)
#define F_CUSTOMS(n, T, m, writer, reader) \
    {FIELD_CUSTOM, AT(T, m), .unit = (n), .write = (writer), .read = (reader)}
#define F_CUSTOM_ALL(writer, reader) {FIELD_CUSTOM, .unit = 1, .write = (writer), .read = (reader)}

/* ---- groups ---- */

/* An array of these fields. */
#define F_TUPLE(...) {FIELD_TUPLE, .inner = FIELDS(__VA_ARGS__)}
/* The fields of another codec, for a member that is such a struct. */
#define F_STRUCT(T, m, other) {FIELD_STRUCT, AT(T, m), .codec = &(other)}
/* The fields of another codec of the same struct. */
#define F_FIELDS_OF(other)    {FIELD_STRUCT, .codec = &(other)}
/* An array with the fields for each of the first `n` elements of m. The fields name m[0]. */
#define F_LIST(T, m, n, ...) F_TUPLE(F_REST(T, m, n, __VA_ARGS__))
/* The same as the rest of a tuple. */
#define F_REST(T, m, n, ...) {FIELD_REST, ELEMENTS_AT(T, m, __VA_ARGS__), COUNT_AT(T, n)}
/* The fields for every element of m. */
#define F_EACH(T, m, ...)    {FIELD_EACH, ELEMENTS_AT(T, m, __VA_ARGS__)}

/* ---- fields that may be missing ---- */

/* Only if an earlier member's value is in the set: IS(a) | IS(b), or ~IS(a). */
#define F_WHEN(T, m, set, ...) \
    {FIELD_WHEN, COUNT_AT(T, m), .max = (set), .inner = FIELDS(__VA_ARGS__)}
#define IS(value) (UINT64_C(1) << (value))
/* The field or nil, as a bool says. */
#define F_OR_NIL(T, has, ...)   {FIELD_OR_NIL, COUNT_AT(T, has), .inner = FIELDS(__VA_ARGS__)}
#define F_NIL_IF(T, lacks, ...) {FIELD_NIL_IF, COUNT_AT(T, lacks), .inner = FIELDS(__VA_ARGS__)}
/* The field, or nil if the member m is all zeros. */
#define F_NIL_IF_ZERO(T, m, ...) {FIELD_NIL_IF_ZERO, AT(T, m), .inner = FIELDS(__VA_ARGS__)}
/* The last fields of a tuple, which a reader does without. F_ADDED are always written, F_OPTIONAL
 * unless all are zero or empty, F_OPTIONAL_IF if the bool `has` is set. */
#define F_ADDED(...)    {FIELD_ADDED, .inner = FIELDS(__VA_ARGS__)}
#define F_OPTIONAL(...) {FIELD_OPTIONAL, .inner = FIELDS(__VA_ARGS__)}
#define F_OPTIONAL_IF(T, has, ...) \
    {FIELD_OPTIONAL_IF, COUNT_AT(T, has), .inner = FIELDS(__VA_ARGS__)}
/* Whatever later releases add here is skipped. */
#define F_LATER {FIELD_LATER, .max = 0}

/* clang-format on */

#endif
