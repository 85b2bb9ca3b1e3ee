/* Guests of protected environments change their host without a signed transfer. Their epochs decide
 * whose an address is: see "Takeovers" in README.md. */
#include <string.h>

#include "overlay/switch/internal.h"

bool switch_may_take(const struct vswitch *s, const struct senv *e, const struct vi_id *peer)
{
    return e->takeovers && (vi_id_equal(peer, &s->cfg.self) || s->cfg.at_home(s->cfg.arg, peer));
}

struct holder {
    const struct vi_id *host, *guest; /* NULL: nobody has the address */
    uint64_t epoch;
};

static struct holder holder_of(const struct vswitch *s, struct senv *e, const uint8_t mac[6])
{
    const struct stated *m = switch_find_stated(e, mac, false);
    for (unsigned i = 0; i < e->n_local; i++)
        if (!memcmp(e->local[i].mac, mac, 6))
            return (struct holder){&s->cfg.self, &e->local[i].guest, e->local[i].epoch};
    if (m && (!m->gone || switch_sticks(s, m)))
        return (struct holder){&m->peer, &m->guest, m->epoch};
    return (struct holder){.host = NULL};
}

enum switch_rank switch_rank(const struct vswitch *s, struct senv *e, const struct vi_id *peer,
                             const uint8_t mac[6], const struct vi_id *guest, uint64_t epoch)
{
    struct holder has;
    if (!switch_may_take(s, e, peer))
        return SWITCH_UNRANKED;
    has = holder_of(s, e, mac);
    if (!has.host || vi_id_equal(has.host, peer) || !vi_id_equal(has.guest, guest) ||
        has.epoch == epoch || !switch_may_take(s, e, has.host))
        return SWITCH_UNRANKED;
    if (epoch > has.epoch)
        return SWITCH_SUCCEEDS;
    /* A host that has given the guest away itself is shown its own signature, as always. */
    return switch_given_away(e, mac, guest, epoch, peer) ? SWITCH_UNRANKED : SWITCH_OUTDATED;
}

void switch_vacate(struct vswitch *s, struct senv *e, const struct vi_id *peer,
                   const uint8_t mac[6])
{
    struct stated *m = switch_find_stated(e, mac, false);
    if (switch_is_local(e, mac)) {
        switch_drop_local(e, mac);
        switch_push_mac(s, SWITCH_FX_YIELDED, e, mac);
        switch_moved(s, e, mac, &s->cfg.self, peer);
        switch_doubt(s, s->now, e);
        e->counter = ++s->counter; /* the next tick tells the others */
        switch_changed(s, e);
    } else if (m) {
        m->gone = true;
        m->pinned = false;
        switch_moved(s, e, mac, &m->peer, peer);
    }
}
