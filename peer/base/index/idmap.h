/* A hash table from a short key to an index into the owner's array. It uses open addressing, and a
 * keyed hash, because a peer may choose its id. The table holds only indexes; the owner tells which
 * key an index has. */
#ifndef PEER_BASE_IDMAP_H
#define PEER_BASE_IDMAP_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define IDMAP_NONE UINT32_MAX

struct idmap {
    uint32_t *slot; /* index + 1 in 24 bits, and above them 8 bits of the key's hash; 0: free */
    uint32_t mask, used;
    size_t key_len;
    const void *arg;
    const void *(*key)(const void *arg, uint32_t index); /* returns key_len bytes */
};

void idmap_init(struct idmap *m, size_t key_len,
                const void *(*key)(const void *arg, uint32_t index), const void *arg);
void idmap_free(struct idmap *m);
/* Returns the lowest index with this key, or IDMAP_NONE. */
uint32_t idmap_find(const struct idmap *m, const void *key);
/* Returns the lowest index from `least` on with this key, or IDMAP_NONE. */
uint32_t idmap_find_from(const struct idmap *m, const void *key, uint32_t least);
/* Adds an index that is below IDMAP_MOST and not in the table yet. Returns 0 or VI_ENOMEM. */
#define IDMAP_MOST ((UINT32_C(1) << 24) - 1)
int idmap_add(struct idmap *m, uint32_t index);
/* Adds an index to a table whose owner provides the slots, and always leaves some free. */
void idmap_enter(struct idmap *m, uint32_t index);
/* Call this while the owner's array still has the key at this index. */
void idmap_remove(struct idmap *m, uint32_t index);

#endif
