/* The named fields of a msgpack map, read in place. A field that is missing or has another type
 * reads as "", 0, false or an empty array. So does each field of what is no map. */
#ifndef PEER_BASE_FIELDS_H
#define PEER_BASE_FIELDS_H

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

/* Appends whole values that are encoded already. */
void vi_write_encoded(struct vi_writer *w, const void *bytes, size_t len);

#endif
