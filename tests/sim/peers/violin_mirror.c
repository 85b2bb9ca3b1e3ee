/* A domain that is many times larger than the whole peers in it: each stands for several hosts.
 *
 * The domain consists of layers. Layer 0 has the whole peers, and every other layer a mirror image
 * of each, with an id of its own. An image does and sends what its peer does, with all hosts
 * shifted by its layer. So when peer A sends to B's image in layer k, A's image in layer -k sends
 * the same to B, and this is the datagram that is delivered.
 *
 * Tables, traffic, the ages of summaries and the competition for room are therefore those of the
 * large domain. The model can't show what happens to a single host only, because everything happens
 * in all layers at once. It doesn't show how the domain forms either: violin_grow() fills the
 * tables. */
#include <stdlib.h>
#include <string.h>

#include "gossip/internal.h"
#include "peer/base/transfer.h"
#include "tests/sim/peers/violin_internal.h"

#define FILTER_BITS 20
/* No summary that is filled in is of any use for a choice. Fresh ones have to come by gossip. */
#define FILLED_AGE (2 * POLICY_FRESH)

static uint32_t filter_bit(const uint8_t *id)
{
    uint32_t first;

    memcpy(&first, id, sizeof first);
    return first >> (32 - FILTER_BITS);
}

void vn_mirror_open(struct violin *v)
{
    if (v->cfg.layers == 1)
        return;
    v->id_filter = zeroed(1U << FILTER_BITS >> 3, 1);
    for (unsigned n = 0; n < v->pw->s->n_hosts; n++) {
        uint32_t bit = filter_bit(v->site.directory.of[n].id.b);

        v->id_filter[bit / 8] |= (uint8_t)(1U << bit % 8);
    }
}

unsigned vn_layer_of(const struct violin *v, unsigned n, const uint8_t *id)
{
    return id[VN_ID_SHARED] ^ v->site.directory.of[n].id.b[VN_ID_SHARED];
}

struct vi_id vn_image(const struct violin *v, unsigned n, unsigned layer)
{
    struct vi_id id = v->site.directory.of[n].id;

    id.b[VN_ID_SHARED] ^= (uint8_t)(layer % v->cfg.layers);
    return id;
}

/* Ids are found by their bytes, so this needs to know no message's format. */
void vn_mirror_shift(const struct violin *v, uint8_t *data, size_t len, unsigned by)
{
    for (size_t at = 0; v->id_filter && at + VN_ID_SHARED < len; at++) {
        uint32_t bit = filter_bit(data + at), n;
        unsigned layer;

        if (!(v->id_filter[bit / 8] >> bit % 8 & 1))
            continue;
        n = idmap_find(&v->site.directory.by_id, data + at);
        if (n == IDMAP_NONE)
            continue;
        layer = by == VN_TO_WHOLE ? 0 : vn_layer_of(v, n, data + at) + by;
        data[at + VN_ID_SHARED] = vn_image(v, n, layer).b[VN_ID_SHARED];
    }
}

void vn_mirror_sign(const struct vn_host *h, uint8_t *data, size_t len)
{
    struct transfer t;

    for (size_t at = 0; at < len; at++)
        if (!transfer_decode(&t, data + at, len - at))
            (void)transfer_sign(&t, h->sim->who->sk, data + at, len - at);
}

/* ---- filling the tables ---- */

/* Gives `to` the summary or record that `of` has made about itself, as that of host `id`. */
static bool copy_entry(struct gossip *to, const struct gossip *of, uint8_t kind,
                       const struct vi_id *id)
{
    uint32_t i = gossip_store_find(of, kind, &of->cfg.id);
    struct gossip_entry e;
    bool changed;
    int err;

    if (i == GOSSIP_NONE)
        return true;
    e = of->store.e[i];
    e.key = e.origin = *id;
    e.born -= FILLED_AGE + vi_rng_below(to->rng, FILLED_AGE);
    err = gossip_store_put(to, &e, e.bytes, &changed);
    return !err || err == VI_EEXIST;
}

static bool introduce(struct gossip *to, const struct gossip *of, struct gossip_word *w)
{
    if (gossip_find(to, &w->st.id) == GOSSIP_NONE) {
        w->refs++;
        if (gossip_member_add(to, w, GOSSIP_ALIVE) == GOSSIP_NONE)
            return false;
    }
    while (gossip_effect(to))
        ;
    return copy_entry(to, of, 0, &w->st.id) && copy_entry(to, of, ENV_RECORD_TAKES_PART, &w->st.id);
}

static struct gossip_word *word_of(struct violin *v, unsigned n, unsigned layer)
{
    struct gossip *g = vn_host(v, n)->m.gossip;
    const struct gossip_word *w = g->m[GOSSIP_SELF].word;
    struct gossip_statement st = w->st;

    st.id = vn_image(v, n, layer);
    return gossip_word_new(g, &st, w->sig, w->key, w->cert, w->cert_len);
}

bool violin_grow(struct violin *v)
{
    unsigned whole = v->pw->s->n_hosts, all = whole * v->cfg.layers;
    struct gossip_word **word = zeroed(all, sizeof *word);
    bool ok = true;

    for (unsigned k = 0; ok && k < all; k++)
        ok = (word[k] = word_of(v, k % whole, k / whole));
    for (unsigned n = 0; ok && n < whole; n++) {
        struct vn_host *h = vn_host(v, n);
        unsigned first = vi_rng_below(world_rng(v->site.w), all);

        vn_gossip_pump(h);
        for (unsigned k = first; ok && k < first + all; k++)
            ok = introduce(h->m.gossip, vn_host(v, k % whole)->m.gossip, word[k % all]);
        world_touch(v->site.w, n);
    }
    for (unsigned k = 0; k < all; k++)
        gossip_word_free(word[k]);
    free(word);
    return ok;
}
