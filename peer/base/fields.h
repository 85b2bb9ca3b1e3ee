/* The named fields of a msgpack map, written, or read in place. A field that is missing or has
 * another type reads as "", 0, false or an empty array. So does each field of what is no map. */
#ifndef PEER_BASE_FIELDS_H
#define PEER_BASE_FIELDS_H

#include "peer/base/index/rows.h"
#include "peer/base/wire.h"

/* A reader at the field's value, or a failed one. */
struct vi_reader vi_field(struct vi_reader map, const char *key);
bool vi_has_field(struct vi_reader map, const char *key);
/* Returns out. What doesn't fit is cut. */
char *vi_field_text(struct vi_reader map, const char *key, char *out, size_t cap);
bool vi_field_is(struct vi_reader map, const char *key, const char *text);
double vi_field_number(struct vi_reader map, const char *key);
bool vi_field_flag(struct vi_reader map, const char *key);
struct vi_reader vi_field_map(struct vi_reader map, const char *key);

struct vi_items {
    struct vi_reader item, rest;
    uint32_t left;
};
struct vi_items vi_field_items(struct vi_reader map, const char *key);
/* Sets `item` to the array's next value. False: there is none. */
bool vi_items_next(struct vi_items *items);

/* ---- writing ---- */

static inline void put_text(struct vi_writer *w, const char *key, const char *v)
{
    vi_write_str(w, key);
    vi_write_str(w, v);
}

static inline void put_uint(struct vi_writer *w, const char *key, uint64_t v)
{
    vi_write_str(w, key);
    vi_write_uint(w, v);
}

static inline void put_number(struct vi_writer *w, const char *key, double v)
{
    vi_write_str(w, key);
    vi_write_double(w, v);
}

static inline void put_bool(struct vi_writer *w, const char *key, bool v)
{
    vi_write_str(w, key);
    vi_write_bool(w, v);
}

void put_id(struct vi_writer *w, const char *key, const struct vi_id *id);
void put_uuid(struct vi_writer *w, const char *key, const struct vi_id *id);

/* These leave the field out if the value is false, NULL or "". */
void put_flag(struct vi_writer *w, const char *key, bool v);
void put_text_if_any(struct vi_writer *w, const char *key, const char *v);

/* These open the field's value, which has all that is written until vi_close(). */
void put_map(struct vi_writer *w, const char *key);
void put_array(struct vi_writer *w, const char *key);
/* n values follow, and nothing is closed. */
void put_array_of(struct vi_writer *w, const char *key, uint32_t n);
/* The first n texts of an array such as `char name[8][64]`. */
#define put_texts(w, key, texts, n) put_text_rows(w, key, TEXT_ROWS(texts), n)
void put_text_rows(struct vi_writer *w, const char *key, const char *first, size_t row, uint32_t n);

/* Appends whole values that are encoded already. */
void vi_write_encoded(struct vi_writer *w, const void *bytes, size_t len);

#endif
