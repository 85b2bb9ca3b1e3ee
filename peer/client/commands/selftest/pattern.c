/* See pattern.h. */
#include "peer/client/commands/selftest/pattern.h"

#include "peer/base/array.h"

/* It scatters the writes. As a prime above any area's MiB, it shares no factor with the units. */
#define STRIDE 1000003
#define GOLDEN UINT64_C(0x9e3779b97f4a7c15)

static uint64_t noise(const struct pattern *p, uint64_t number, unsigned word)
{
    uint64_t x = ((p->seed ^ p->kind) + number * PATTERN_UNIT + word) * GOLDEN;

    x = (x ^ x >> 32) * GOLDEN;
    return x ^ x >> 32;
}

uint64_t pattern_place(const struct pattern *p, uint64_t number)
{
    return number % p->units * STRIDE % p->units;
}

void pattern_fill(const struct pattern *p, uint64_t number, struct pattern_unit *out)
{
    out->kind = p->kind;
    out->number = number;
    for (unsigned i = 0; i < ARRAY_SIZE(out->noise); i++)
        out->noise[i] = noise(p, number, i);
}

bool pattern_holds(const struct pattern *p, uint64_t number, const struct pattern_unit *u)
{
    for (unsigned i = 0; i < ARRAY_SIZE(u->noise); i++)
        if (u->noise[i] != noise(p, number, i))
            return false;
    return u->kind == p->kind && u->number == number;
}

uint64_t pattern_wrong_in_copy(const struct pattern *p, const struct pattern_unit *copy,
                               uint64_t least)
{
    uint64_t writes = least > p->units ? least : p->units, wrong = 0;

    for (const struct pattern_unit *u = copy; u < copy + p->units; u++)
        if (u->number >= writes && pattern_holds(p, u->number, u))
            writes = u->number + 1;

    for (uint64_t number = writes - p->units; number < writes; number++)
        wrong += !pattern_holds(p, number, &copy[pattern_place(p, number)]);
    return wrong;
}
