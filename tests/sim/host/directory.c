/* Who the hosts of a simulated world are. See directory.h. */
#include "tests/sim/host/directory.h"

#include <sodium.h>
#include <stdlib.h>
#include <string.h>

#include "overlay/session/cert.h"
#include "tests/sim/engine/tools.h"

static const void *id_of(const void *arg, uint32_t n)
{
    return ((const struct directory_entry *)arg)[n].id.b;
}

void directory_open(struct directory *all, uint64_t seed, unsigned n, size_t id_bytes)
{
    if (sodium_init() < 0)
        abort();
    all->of = zeroed(n, sizeof *all->of);
    idmap_init(&all->by_id, id_bytes, id_of, all->of);

    for (unsigned k = 0; k < n; k++) {
        struct directory_entry *who = &all->of[k];
        uint8_t key_seed[crypto_sign_SEEDBYTES] = {0};

        memcpy(key_seed, &seed, sizeof seed);
        memcpy(key_seed + sizeof seed, &k, sizeof k);
        crypto_sign_seed_keypair(who->pk, who->sk, key_seed);
        cert_peer_id(&who->id, who->pk);
        vi_rng_seed(&who->rng, seed * 1000003 + k);
        if (idmap_add(&all->by_id, k))
            abort();
    }
}

void directory_close(struct directory *all)
{
    idmap_free(&all->by_id);
    free(all->of);
}

unsigned directory_find(const struct directory *all, const struct vi_id *id)
{
    return idmap_find(&all->by_id, id->b);
}

struct vi_id numbered_id(uint8_t kind, unsigned n)
{
    uint32_t mixed = n * UINT32_C(2654435761) ^ kind;
    struct vi_id id;

    memset(&id, kind, sizeof id);
    memcpy(id.b, &mixed, sizeof mixed);
    memcpy(id.b + sizeof mixed, &n, sizeof n);
    return id;
}

unsigned id_number(const struct vi_id *id, uint8_t kind, unsigned count)
{
    struct vi_id same;
    unsigned n;

    memcpy(&n, id->b + sizeof(uint32_t), sizeof n);
    same = numbered_id(kind, n);
    return n < count && vi_id_equal(id, &same) ? n : NOBODY;
}
