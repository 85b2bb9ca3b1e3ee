/* See lists.h. */
#include "peer/base/index/lists.h"

#include <stdlib.h>
#include <string.h>

int vi_id_place(const struct vi_id *all, size_t n, const struct vi_id *id)
{
    for (size_t i = 0; i < n; i++)
        if (vi_id_equal(&all[i], id))
            return (int)i;
    return -1;
}

int vi_word_place(const char *const *words, size_t n, const char *word)
{
    for (size_t i = 0; i < n; i++)
        if (!strcmp(words[i], word))
            return (int)i;
    return -1;
}

bool vi_rows_have(const char *first, size_t row, size_t n, const char *word)
{
    for (size_t i = 0; i < n; i++)
        if (!strcmp(first + i * row, word))
            return true;
    return false;
}

bool vi_id_add(struct vi_id *all, unsigned *n, size_t most, const struct vi_id *id)
{
    if (*n >= most || vi_id_among(all, *n, id))
        return false;

    all[(*n)++] = *id;
    return true;
}

/* The room doubles, so it is used up whenever n is a power of two. */
void *vi_grown(void *items, size_t n, size_t size, size_t most)
{
    if (n >= most)
        return NULL;
    return n & (n - 1) ? items : realloc(items, (n ? 2 * n : 1) * size);
}
