/* Contacts the seeds: the hosts through which this one finds all others. The gossip tries the
 * address of a seed for ever. This file finds that address, again and again while the seed can't be
 * reached, and tries all addresses that a name has. */
#include "peer/daemon/net/internal.h"

#include <stdio.h>
#include <string.h>

#include "peer/base/array.h"
#include "peer/base/log.h"

#define EVERY      VI_SEC
#define TRY        (2 * VI_SEC) /* for each address */
#define PAUSE      (4 * VI_SEC) /* after all of them; doubled each time up to: */
#define PAUSE_MOST (20 * VI_SEC)
#define ALONE_LONG VI_MIN        /* after a power cut, the others are there by then */
#define HEARD_MOST (15 * VI_SEC) /* after a start; less than a refused call is repeated for */
#define WAYS       16            /* addresses of one seed; further ones are ignored */

bool net_reached(struct daemon *d, const struct vi_id *peer)
{
    struct mesh_peer_info p;
    return (mesh_peer_find(mesh_io_core(d->mesh), peer, &p) && p.up) || net_is_alive(d, peer);
}

static void add_seed(struct daemon *d, const struct seed *s)
{
    struct net_seed *to = &d->net->seed[d->net->n_seeds];
    struct vi_id id;
    cert_peer_id(&id, s->ed);
    if (vi_id_equal(&id, &d->me.id) || d->net->n_seeds == ARRAY_SIZE(d->net->seed))
        return;
    for (unsigned i = 0; i < d->net->n_seeds; i++)
        if (vi_id_equal(&d->net->seed[i].id, &id) && !strcmp(d->net->seed[i].seed.addr, s->addr))
            return;
    *to = (struct net_seed){.seed = *s, .id = id};
    d->net->n_seeds++;
}

static void add_joined(struct daemon *d)
{
    struct seed seeds[IDENTITY_SEEDS];
    unsigned n = identity_seeds(d->cfg.state_dir, seeds, IDENTITY_SEEDS);
    for (unsigned i = 0; i < n; i++)
        add_seed(d, &seeds[i]);
}

/* The seeds are those of the configuration and then the ones that this host joined with. */
void net_seeds_open(struct daemon *d)
{
    struct seed s;
    for (unsigned i = 0; i < d->cfg.n_seeds; i++)
        if (seed_parse(&s, d->cfg.seeds[i]))
            vi_log(VI_LOG_WARN, "mesh", "seeds: `%.60s…` does not have the form KEY@HOST:PORT",
                   d->cfg.seeds[i]);
        else
            add_seed(d, &s);
    add_joined(d);
}

/* Tries another address than before. */
static void contact(struct daemon *d, struct net_seed *s, const struct mesh_addr *a)
{
    if (s->at.family) /* begin a new handshake at once, instead of repeating the old one */
        mesh_io_forget(d->mesh, &s->id);
    s->at = *a;
    if (!d->net->own_addr.family)
        net_find_address(d, a);
    (void)mesh_io_connect(d->mesh, &s->id, s->seed.x, a);
    net_gossip_seed(d, &s->id, a);
}

/* A name that isn't found is a warning while this host is alone. */
static void not_found(struct daemon *d, struct net_seed *s, const char *why)
{
    if (!why)
        return;
    if (!s->said)
        vi_log(VI_LOG_WARN, "mesh", "seed: %s", why);
    s->said = true;
    if (gossip_alive(d->gossip) <= 1 && !d->net->wrong_seed[0]) /* the first of them counts */
        snprintf(d->net->wrong_seed, sizeof d->net->wrong_seed,
                 "this host finds no other. Seed %s; it is tried again and again", why);
}

static unsigned add_way(struct mesh_addr *out, unsigned n, const struct mesh_addr *a)
{
    for (unsigned i = 0; i < n; i++)
        if (mesh_addr_equal(&out[i], a))
            return n;
    if (n < WAYS)
        out[n++] = *a;
    return n;
}

/* All addresses at which the seed may be: those of its entries in the list, and the one of earlier
 * runs. */
static unsigned ways(struct daemon *d, struct net_seed *s, struct mesh_addr out[WAYS])
{
    unsigned n = 0;
    for (struct net_seed *e = s; e < d->net->seed + d->net->n_seeds; e++) {
        struct mesh_addr a[NAMES_ADDRESSES];
        const char *why;
        unsigned found = vi_id_equal(&e->id, &s->id) ? net_addresses(d, e->seed.addr, a, &why) : 0;
        if (found)
            e->said = false;
        else if (vi_id_equal(&e->id, &s->id))
            not_found(d, e, why);
        for (unsigned i = 0; i < found; i++)
            n = add_way(out, n, &a[i]);
    }
    return s->known.family ? add_way(out, n, &s->known) : n;
}

static void seed_turn(struct daemon *d, struct net_seed *s, vi_time now)
{
    struct mesh_addr a[WAYS];
    unsigned n, k = 0;
    if (keyring_revoked(d->keyring, &s->id))
        return;
    if (net_reached(d, &s->id)) {
        s->pause = 0;
        return;
    }
    n = ways(d, s, a);
    while (k < n && !mesh_addr_equal(&a[k], &s->at))
        k++;
    if (!n || (k < n && now < s->next))
        return;
    k = k < n ? (k + 1) % n : 0;
    if (!mesh_addr_equal(&a[k], &s->at))
        contact(d, s, &a[k]);
    s->next = now + TRY;
    if (k + 1 == n) {
        s->pause = vi_backoff_next(s->pause, PAUSE, PAUSE_MOST);
        s->next += s->pause;
    }
}

/* The first entry of each seed in the list. */
static struct net_seed *first_of(struct daemon *d, const struct vi_id *id)
{
    for (unsigned i = 0; i < d->net->n_seeds; i++)
        if (vi_id_equal(&d->net->seed[i].id, id))
            return &d->net->seed[i];
    return NULL;
}

void net_seeds_known(struct daemon *d, const struct vi_id *peer, const struct mesh_addr *at)
{
    struct net_seed *s = first_of(d, peer);
    if (s)
        s->known = *at;
}

/* Does this host call members that should answer? Those that sleep or were revoked don't count. */
static bool misses_members(struct daemon *d)
{
    struct mesh_peer_info p;
    size_t pos = 0;
    while (mesh_peer_next(mesh_io_core(d->mesh), &pos, &p))
        if (!keyring_revoked(d->keyring, &p.id) && !d->net->hooks->sleeps(d, &p.id) &&
            (first_of(d, &p.id) || net_was_member(d, &p.id)))
            return true;
    return false;
}

bool net_awaits_members(struct daemon *d)
{
    bool any = false;
    if (daemon_now() - d->started > HEARD_MOST)
        return false;

    for (struct store_rows r = store_rows(d->store, STORE_PEER); store_next(&r);)
        any |= !net_is_listed(d, &r.key) && !keyring_revoked(d->keyring, &r.key) &&
               !d->net->hooks->sleeps(d, &r.key);
    return any;
}

/* A handshake needs the other's key. If all hosts that this one knew were installed anew while it
 * was off, only an operator can tell it another one. Members that it has seen die are in its list,
 * and need no such warning. */
static void alone(struct daemon *d, vi_time now)
{
    struct gossip_member m;
    size_t pos = 0;
    add_joined(d);
    while (gossip_member_next(d->gossip, &pos, &m))
        if (!m.self)
            return;
    if (now - d->started > ALONE_LONG && !d->net->wrong_seed[0] && misses_members(d))
        snprintf(d->net->wrong_seed, sizeof d->net->wrong_seed,
                 "this host finds no other: none of those that it knows answers. If they were "
                 "replaced, run `violin join TOKEN` here, with a token of `violin invite`. If they "
                 "are gone for good, `violin revoke` them");
}

void net_seeds_turn(struct daemon *d, vi_time now)
{
    if (now < d->net->next_seeds)
        return;
    d->net->next_seeds = now + EVERY;
    d->net->wrong_seed[0] = 0;
    for (unsigned i = 0; i < d->net->n_seeds; i++)
        if (first_of(d, &d->net->seed[i].id) == &d->net->seed[i])
            seed_turn(d, &d->net->seed[i], now);
    if (gossip_alive(d->gossip) <= 1)
        alone(d, now);
}

void net_connect_seeds(struct daemon *d)
{
    for (unsigned i = 0; i < d->net->n_seeds; i++)
        if (!keyring_revoked(d->keyring, &d->net->seed[i].id))
            net_reach_seed(d, &d->net->seed[i].id);
    if (!keyring_revoked(d->keyring, &d->me.id))
        net_seeds_turn(d, daemon_now());
}
