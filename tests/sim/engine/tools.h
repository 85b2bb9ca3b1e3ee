/* Small things that all simulators need. */
#ifndef TESTS_SIM_TOOLS_H
#define TESTS_SIM_TOOLS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include "peer/base/clock.h"

/* A run that has lacked memory proves nothing, so these end the program instead of failing. */
void *must_have(void *memory);
void *zeroed(size_t n, size_t size);
/* Makes room for element n of a list, which begins as NULL. */
void *with_room(void *list, size_t n, size_t size);
/* Adds an element to a list of n, and returns its address. The list may move. */
#define APPEND(list, n) ((list) = with_room(list, n, sizeof *(list)), &(list)[(n)++])

/* Takes the element at that address out. The others keep their order. */
#define REMOVE(list, n, at) memmove(at, (at) + 1, (size_t)((list) + --(n) - (at)) * sizeof *(list))

/* The bytes that the program has allocated; 0 under a sanitizer. */
double heap_bytes(void);

static inline vi_time sooner(vi_time a, vi_time b)
{
    return a < b ? a : b;
}

static inline double in_seconds(vi_time t)
{
    return (double)t / 1e6;
}

/* Sorts them, the least first. */
void sort_numbers(double *numbers, size_t n);

/* Begins the function that the linker puts in the place of `name` (--wrap). The compiler checks
 * that both have the same type. The original is then called __real_name(). */
#define STAND_IN(type, name, ...)                                                                  \
    __typeof__(name) __wrap_##name, __real_##name;                                                 \
    __extension__ type __wrap_##name(__VA_ARGS__)

/* The number in an environment variable. */
unsigned setting(const char *name, unsigned otherwise);

/* With SAMPLE=n a long test plays only one in n of its seeds or cases, and the same ones each time.
 * sample_of() says how many of `all` that is. in_sample() says whether to play the next case. */
unsigned sample_of(unsigned all);
bool in_sample(void);

#define FAILURE_TEXT 500
/* Says why a run has failed, unless `failure` has a reason already. Returns false. */
bool fail_once(char failure[FAILURE_TEXT], const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* Lets a case print why it fails, and return false. */
#define CHECK(ok, ...)                                                                             \
    do {                                                                                           \
        if (!(ok)) {                                                                               \
            printf("  %s:%d: ", __FILE__, __LINE__);                                               \
            printf(__VA_ARGS__);                                                                   \
            printf("\n");                                                                          \
            return false;                                                                          \
        }                                                                                          \
    } while (0)

#endif
