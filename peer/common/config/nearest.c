/* Finds the word that was probably meant when an unknown one was typed. See config.h. */
#include <string.h>

#include "peer/common/config/config.h"

#define WORD_MAX 64 /* longer words are compared by their beginnings */

static char lower(char c)
{
    return c >= 'A' && c <= 'Z' ? (char)(c + ('a' - 'A')) : c;
}

/* How many letters have to be added, removed or replaced to make b of a (Levenshtein). */
static unsigned distance(const char *a, const char *b)
{
    unsigned row[WORD_MAX + 1], n = (unsigned)strnlen(b, WORD_MAX);
    for (unsigned j = 0; j <= n; j++)
        row[j] = j;
    for (unsigned i = 1; a[i - 1]; i++) {
        unsigned before = row[0];
        row[0] = i;
        for (unsigned j = 1; j <= n; j++) {
            unsigned keep = row[j], best = before + (lower(a[i - 1]) != lower(b[j - 1]));
            if (row[j] + 1 < best)
                best = row[j] + 1;
            if (row[j - 1] + 1 < best)
                best = row[j - 1] + 1;
            row[j] = best;
            before = keep;
        }
    }
    return row[n];
}

struct nearest nearest_to(const char *typed)
{
    unsigned n = (unsigned)strlen(typed);
    return (struct nearest){.typed = typed, .least = n < 6 ? n / 2 + 1 : 4};
}

void nearest_try(struct nearest *n, const char *word)
{
    unsigned d = distance(n->typed, word);
    if (d < n->least) {
        n->least = d;
        n->best = word;
    }
}
