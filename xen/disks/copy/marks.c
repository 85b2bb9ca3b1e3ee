/* See marks.h. */
#include "xen/disks/copy/marks.h"

#include <stdlib.h>

#define WORD         64
#define REGION_BYTES ((uint64_t)DISK_REGION * DISK_SECTOR)

static uint64_t bit_of(uint64_t region)
{
    return (uint64_t)1 << region % WORD;
}

static bool is_marked(const struct marks *m, uint64_t region)
{
    return region < m->regions && (region >= m->rest || m->bits[region / WORD] & bit_of(region));
}

bool marks_init(struct marks *m, uint64_t sectors)
{
    *m = (struct marks){.regions = disk_regions(sectors), .rest = disk_regions(sectors)};
    m->bits = calloc((size_t)m->regions / WORD + 1, sizeof *m->bits);
    return m->bits != NULL;
}

void marks_free(struct marks *m)
{
    free(m->bits);
    m->bits = NULL;
}

void marks_add(struct marks *m, uint64_t at, uint64_t len)
{
    uint64_t first = at / REGION_BYTES, end = (at + len - 1) / REGION_BYTES + 1;

    if (end - first == m->regions) {
        m->n = m->regions;
        m->next = m->rest = 0;
    }
    for (uint64_t region = first; region < end && region < m->rest; region++) {
        m->n += !is_marked(m, region);
        m->bits[region / WORD] |= bit_of(region);
    }
}

uint64_t marks_next(struct marks *m)
{
    while (!is_marked(m, m->next)) {
        if (m->next >= m->regions)
            m->next = 0;
        else
            m->next += m->bits[m->next / WORD] ? 1 : WORD - m->next % WORD;
    }
    return m->next;
}

uint64_t marks_take(struct marks *m, uint64_t most, uint64_t *first)
{
    uint64_t n = 0;

    *first = m->n ? marks_next(m) : 0;
    for (; n < most && is_marked(m, m->next); n++, m->next++) {
        if (m->bits[m->next / WORD])
            m->bits[m->next / WORD] &= ~bit_of(m->next);
        m->rest += m->next == m->rest;
    }
    m->n -= n;
    return n;
}
