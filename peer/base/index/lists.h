/* Plain arrays of ids and of words, which are too short or too rarely searched for an index. */
#ifndef PEER_BASE_LISTS_H
#define PEER_BASE_LISTS_H

#include "peer/base/array.h"
#include "peer/base/id.h"
#include "peer/base/index/rows.h"

/* These return the first place that has it, or -1. */
int vi_id_place(const struct vi_id *all, size_t n, const struct vi_id *id);
int vi_word_place(const char *const *words, size_t n, const char *word);

#define vi_id_among(all, n, id) (vi_id_place(all, n, id) >= 0)
/* For a whole array of pointers, such as a constant table. */
#define vi_word_among(words, word) (vi_word_place(words, ARRAY_SIZE(words), word) >= 0)
/* For the first n texts of an array such as `char name[8][64]`. */
#define vi_row_among(rows, n, word) vi_rows_have(TEXT_ROWS(rows), n, word)
bool vi_rows_have(const char *first, size_t row, size_t n, const char *word);

/* Appends the id. False: the list has it already, or has `most` ids. */
bool vi_id_add(struct vi_id *all, unsigned *n, size_t most, const struct vi_id *id);

/* Makes room for one more in an array of n items, which has grown only by this function. Returns
 * the array, as realloc() does. NULL also if it has `most` items. */
void *vi_grown(void *items, size_t n, size_t size, size_t most);

#endif
