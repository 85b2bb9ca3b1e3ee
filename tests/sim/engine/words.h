/* Text files of lines of words, as the simulator's scenarios are: words by blanks, `#` begins a
 * comment. Bounded, no allocation; every error has its line and what was expected there.
 *
 * After its first error a reader stays failed: it has no more words, and gives the least values. So
 * read the whole file, and then look at `failed` once. */
#ifndef TESTS_SIM_WORDS_H
#define TESTS_SIM_WORDS_H

#include <stdbool.h>
#include <stddef.h>

#include "peer/base/clock.h"

#define WORDS_FILE_MAX 1048576 /* bytes */
#define WORDS_LINE_MAX 320     /* bytes of a line, with its NUL */
#define WORDS_MAX      40      /* on a line */

struct words_error {
    unsigned line; /* 0: of the whole file */
    char text[160];
};

struct words {
    struct words_error *err;
    bool failed;
    const char *rest, *end; /* of the file */
    unsigned line, n, at;   /* at: the next one to be read */
    char *word[WORDS_MAX];
    char buf[WORDS_LINE_MAX];
};

/* A list of these ends with one without a name. */
struct words_unit {
    const char *name;
    double worth;
};

void words_open(struct words *w, const char *text, size_t len, struct words_error *err);
/* Goes to the next line that has words; none may be left of this one. False: there is none. */
bool words_next_line(struct words *w);
/* The next word, which isn't passed by; "" if there is none. */
const char *words_peek(const struct words *w);
/* Passes the next word by if it is `good`, and else says what was expected. Returns `good`. */
bool words_pass(struct words *w, bool good, const char *expected);
/* Says what was expected instead of the next word, unless something `holds`. Returns `holds`. */
bool words_check(struct words *w, bool holds, const char *expected);
void words_fail(struct words *w, const char *expected);

/* The next word is this one, and is passed by. */
bool words_take(struct words *w, const char *word);
/* It must be. */
void words_need(struct words *w, const char *word);
/* It must be one of these two. True: the second. */
bool words_either(struct words *w, const char *first, const char *second);
double words_quantity(struct words *w, const struct words_unit *units, double least, double most,
                      const char *expected);
unsigned words_whole(struct words *w, unsigned least, unsigned most, const char *expected);
double words_share(struct words *w); /* 0 … 1 */
vi_time words_time(struct words *w);
/* What the line says from word `from` on. False: it is cut off. */
bool words_text(const struct words *w, unsigned from, char *out, size_t cap);

/* Digits with at most one point; *end is behind them. At most 1e12. */
bool words_number(const char *s, const char **end, double *out);

#endif
