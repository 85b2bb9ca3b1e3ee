/* Asks other hosts who has an image, a few at the same time, and those first that probably have it.
 *
 * Hosts don't announce their images. The host that a guest comes from has them, and so have hosts
 * of its environment. The others are asked only if these can't send the image. In the worst case,
 * when one of 1,000 hosts has it, that means 1,000 questions, once. */
#include "peer/daemon/images/internal.h"

#include <stdlib.h>
#include <string.h>

#include "peer/base/err.h"

#define LIKELY 16 /* the first hosts are asked until `enough` have it; then one is enough */

struct image_look {
    struct daemon *d;
    struct image_find what;
    struct vi_id *whom;
    unsigned n, asked, have, enough;
    image_found_cb *found;
    image_looked_cb *looked;
    void *arg;
};

static int ask_for_image(void *state, unsigned host, struct vi_id *to, uint8_t out[CALL_BODY_MAX])
{
    struct image_look *l = state;
    if (l->have >= l->enough || (l->have && host >= LIKELY))
        return GATHER_ENOUGH;

    l->asked++;
    *to = l->whom[host];
    return image_find_encode(&l->what, out, CALL_BODY_MAX);
}

static bool take_answer(void *state, unsigned host, int err, const uint8_t *body, size_t len)
{
    struct image_look *l = state;
    struct image_found found;
    if (!err && image_found_decode(&found, body, len) == 0) {
        l->have++;
        l->found(l->arg, &l->whom[host], &found);
    }
    return false;
}

static void end_search(void *state)
{
    struct image_look *l = state;
    l->looked(l->arg, l->asked);
}

static void free_search(void *state)
{
    free(((struct image_look *)state)->whom);
}

static const struct gather_kind search_gathering = {.method = CALL_IMAGE_FIND,
                                                    .at_once = IMAGE_ASKED,
                                                    .size = sizeof(struct image_look),
                                                    .question = ask_for_image,
                                                    .answer = take_answer,
                                                    .done = end_search,
                                                    .release = free_search};

void image_look_cancel(struct image_look *l)
{
    gather_cancel(l);
}

static void add(struct image_look *l, const struct vi_id *id, unsigned cap)
{
    if (l->n == cap || vi_id_is_zero(id) || vi_id_equal(id, &l->d->me.id) ||
        image_is_enemy(l->d, id) || keyring_revoked(l->d->keyring, id))
        return;
    for (unsigned i = 0; i < l->n && i < LIKELY; i++) /* to ask a later one twice does no harm */
        if (vi_id_equal(&l->whom[i], id))
            return;
    l->whom[l->n++] = *id;
}

static void add_members(struct image_look *l, unsigned cap)
{
    unsigned from = l->n;
    struct gossip_member m;
    size_t pos = 0;
    while (gossip_member_next(l->d->gossip, &pos, &m))
        if (m.state == GOSSIP_ALIVE)
            add(l, &m.id, cap);
    for (unsigned i = l->n; i > from + 1; i--) { /* in random order */
        unsigned k = from + vi_rng_below(&l->d->rng, i - from);
        struct vi_id t = l->whom[i - 1];
        l->whom[i - 1] = l->whom[k];
        l->whom[k] = t;
    }
}

struct image_look *image_look(struct daemon *d, const struct image_find *what,
                              const struct vi_id *first, unsigned n, unsigned enough,
                              image_found_cb *found, image_looked_cb *looked, void *arg)
{
    unsigned cap = n + gossip_alive(d->gossip);
    struct vi_id *whom = calloc(cap ? cap : 1, sizeof *whom);
    struct image_look *l = whom ? gather_new(d->gathers, &search_gathering) : NULL;
    if (!l) {
        free(whom);
        return NULL;
    }

    *l = (struct image_look){
        d, *what, whom, .enough = enough, .found = found, .looked = looked, .arg = arg};
    for (unsigned i = 0; i < n; i++)
        add(l, &first[i], cap);
    add_members(l, cap);
    gather_begin(l, l->n);
    return l;
}
