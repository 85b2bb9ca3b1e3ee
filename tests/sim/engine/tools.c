/* Small things that all simulators need. See tools.h. */
#include "tests/sim/engine/tools.h"

#include <malloc.h>
#include <stdarg.h>
#include <stdlib.h>

#include "peer/base/rng.h"

void *must_have(void *memory)
{
    if (!memory) {
        fprintf(stderr, "the simulator is out of memory\n");
        abort();
    }
    return memory;
}

void *zeroed(size_t n, size_t size)
{
    return must_have(calloc(n ? n : 1, size));
}

/* The room doubles whenever n is a power of two, so nobody has to remember it. */
void *with_room(void *list, size_t n, size_t size)
{
    if (n & (n - 1))
        return list;
    return must_have(realloc(list, (n ? 2 * n : 1) * size));
}

double heap_bytes(void)
{
    struct mallinfo2 m = mallinfo2();

    return (double)m.uordblks + (double)m.hblkhd;
}

static int by_value(const void *a, const void *b)
{
    double x = *(const double *)a, y = *(const double *)b;

    return (x > y) - (x < y);
}

void sort_numbers(double *numbers, size_t n)
{
    qsort(numbers, n, sizeof *numbers, by_value);
}

unsigned setting(const char *name, unsigned otherwise)
{
    const char *text = getenv(name);

    return text ? (unsigned)strtoul(text, NULL, 10) : otherwise;
}

static unsigned one_in(void)
{
    unsigned n = setting("SAMPLE", 1);

    return n ? n : 1;
}

unsigned sample_of(unsigned all)
{
    return (all + one_in() - 1) / one_in();
}

/* Every nth case of nested loops could always leave out the same value of the inner one. */
bool in_sample(void)
{
    static struct vi_rng rng;
    static unsigned n;

    if (!n) {
        n = one_in();
        vi_rng_seed(&rng, n);
    }
    return vi_rng_below(&rng, n) == 0;
}

bool fail_once(char failure[FAILURE_TEXT], const char *format, ...)
{
    va_list args;

    if (failure[0])
        return false;
    va_start(args, format);
    vsnprintf(failure, FAILURE_TEXT, format, args);
    va_end(args);
    return false;
}
