/* What the macros of codec.h make. Only they and codec.c use this. */
#ifndef PEER_BASE_CODEC_FIELD_H
#define PEER_BASE_CODEC_FIELD_H

#include "peer/base/wire.h"

enum codec_type {
    FIELD_END,
    /* one value each */
    FIELD_CONST,
    FIELD_VERSION,
    FIELD_VERSIONS,
    FIELD_LABEL,
    FIELD_NIL,
    FIELD_NUMBER,
    FIELD_CLAMPED,
    FIELD_PARTS,
    FIELD_ROUNDED,
    FIELD_BOOL,
    FIELD_FLAGS,
    FIELD_TEXT,
    FIELD_BYTES,
    FIELD_BIN,
    FIELD_VIEW,
    FIELD_TUPLE,
    FIELD_OR_NIL,
    FIELD_NIL_IF,
    FIELD_NIL_IF_ZERO,
    /* any number of values */
    FIELD_CUSTOM,
    FIELD_STRUCT,
    FIELD_REST,
    FIELD_EACH,
    FIELD_WHEN,
    FIELD_ADDED,
    FIELD_OPTIONAL,
    FIELD_OPTIONAL_IF,
    FIELD_LATER
};

struct codec_member {
    uint32_t offset, size;
};

struct codec_field {
    enum codec_type type;
    struct codec_member at;
    struct codec_member count; /* a length, or the member that decides whether it is there */
    bool is_signed;
    uint32_t unit; /* of a number; the size of an element */
    int64_t min;
    uint64_t max;
    const struct codec_field *inner;
    const struct codec *codec;
    const char *label;
    bool (*text_ok)(const char *text);
    void (*write)(struct vi_writer *w, const void *member);
    void (*read)(struct vi_reader *r, void *member);
};

struct codec {
    size_t size, bytes_max;
    const struct codec_field *fields;
};

/* clang-format off */
#define FIELDS(...)   ((const struct codec_field[]){__VA_ARGS__, {FIELD_END, .max = 0}})
#define MEMBER(T, m)  (((struct T *)0)->m)
#define SIZE_OF(T, m) sizeof MEMBER(T, m)

#define AT(T, m)       .at = {offsetof(struct T, m), SIZE_OF(T, m)}
#define COUNT_AT(T, m) .count = {offsetof(struct T, m), SIZE_OF(T, m)}
#define ELEMENTS_AT(T, m, ...) AT(T, m), .unit = SIZE_OF(T, m[0]), .inner = FIELDS(__VA_ARGS__)

/* These don't compile for a member of another type. */
#define TYPED_AT(T, m, type) AT(T, m), .is_signed = _Generic(MEMBER(T, m), type: false)
#define NUMBER_AT(T, m)      AT(T, m), .is_signed = NUMBER_IS_SIGNED(T, m)
#define NUMBER_IS_SIGNED(T, m) _Generic(MEMBER(T, m), int: true, long: true, long long: true, \
    uint8_t: false, uint16_t: false, unsigned: false, unsigned long: false,                   \
    unsigned long long: false)
#define NUMBER_MAX(T, m) (UINT64_MAX >> (64 - 8 * SIZE_OF(T, m) + NUMBER_IS_SIGNED(T, m)))
/* clang-format on */

#endif
