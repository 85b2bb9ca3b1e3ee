/* A hash table from a key to an index. See idmap.h. */
#include "peer/base/index/idmap.h"

#include <stdlib.h>

#include "peer/base/err.h"
#include "peer/base/id.h"

#include <string.h>

void idmap_init(struct idmap *m, size_t key_len,
                const void *(*key)(const void *arg, uint32_t index), const void *arg)
{
    *m = (struct idmap){.key_len = key_len, .arg = arg, .key = key};
}

void idmap_free(struct idmap *m)
{
    free(m->slot);
    m->slot = NULL;
    m->mask = m->used = 0;
}

#define INDEX IDMAP_MOST

static uint64_t hash(const struct idmap *m, const void *key)
{
    return vi_bucket(key, m->key_len);
}

static uint32_t home(const struct idmap *m, uint64_t h)
{
    return (uint32_t)h & m->mask;
}

/* Bits of the hash that home() doesn't use. They tell most other keys apart without reading
 * them. */
static uint32_t mark(uint64_t h)
{
    return (uint32_t)(h >> 56) << 24;
}

uint32_t idmap_find_from(const struct idmap *m, const void *key, uint32_t least)
{
    uint32_t found = IDMAP_NONE;
    if (!m->slot)
        return found;

    uint64_t h = hash(m, key);
    for (uint32_t i = home(m, h); m->slot[i]; i = (i + 1) & m->mask) {
        uint32_t index = (m->slot[i] & INDEX) - 1;

        if ((m->slot[i] & ~INDEX) == mark(h) && index >= least && index < found &&
            !memcmp(m->key(m->arg, index), key, m->key_len))
            found = index;
    }
    return found;
}

uint32_t idmap_find(const struct idmap *m, const void *key)
{
    return idmap_find_from(m, key, 0);
}

void idmap_enter(struct idmap *m, uint32_t index)
{
    uint64_t h = hash(m, m->key(m->arg, index));
    uint32_t i = home(m, h);

    while (m->slot[i])
        i = (i + 1) & m->mask;
    m->slot[i] = mark(h) | (index + 1);
}

static int grow(struct idmap *m)
{
    uint32_t *old = m->slot, n = old ? m->mask + 1 : 0, want = n ? 2 * n : 16;
    uint32_t *slot = calloc(want, sizeof *slot);

    if (!slot)
        return VI_ENOMEM;
    m->slot = slot;
    m->mask = want - 1;
    for (uint32_t i = 0; i < n; i++)
        if (old[i])
            idmap_enter(m, (old[i] & INDEX) - 1);
    free(old);
    return 0;
}

int idmap_add(struct idmap *m, uint32_t index)
{
    if (!m->slot || m->used + 1 > (m->mask + 1) / 4 * 3)
        if (grow(m))
            return VI_ENOMEM;
    idmap_enter(m, index);
    m->used++;
    return 0;
}

/* Closes the gap, so that no marks of removed entries pile up (Knuth, vol. 3, 6.4, algorithm R). */
void idmap_remove(struct idmap *m, uint32_t index)
{
    uint32_t i, j;

    if (!m->slot)
        return;
    i = home(m, hash(m, m->key(m->arg, index)));
    while (m->slot[i] && (m->slot[i] & INDEX) != index + 1)
        i = (i + 1) & m->mask;
    if (!m->slot[i])
        return;
    for (j = (i + 1) & m->mask; m->slot[j]; j = (j + 1) & m->mask) {
        uint32_t h = home(m, hash(m, m->key(m->arg, (m->slot[j] & INDEX) - 1)));

        if (((j - h) & m->mask) >= ((j - i) & m->mask)) {
            m->slot[i] = m->slot[j];
            i = j;
        }
    }
    m->slot[i] = 0;
    m->used--;
}
