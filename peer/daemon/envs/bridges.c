/* Environments that are a bridge which exists already: it is `declared`.
 *
 * Such an environment is one LAN: that of the host on which it was created, its origin. Another
 * host's bridge counts as this LAN once a frame has proved it (peer/daemon/ethernet/proof.c). The
 * host remembers that, because it must know its guests' network when the origin is dead.
 *
 * Another domain's definition never names a bridge of this host. */
#include "peer/daemon/envs/internal.h"

#include <stdio.h>
#include <string.h>

#include "peer/base/codec.h"
#include "peer/base/fail.h"
#include "peer/daemon/envs/stored.h"
#include "xen/allowed.h"

/* What the store has, once this host knows more than the definition says. */
struct kept_bridge {
    char name[ENV_BRIDGE_MAX];
    struct vi_id proved_for; /* the origin whose LAN it is; zero: not proved */
};

/* clang-format off */
static const struct codec kept_codec = CODEC(kept_bridge, 48, F_TUPLE(
    F_VERSION(1),
    F_TEXT(kept_bridge, name),
    F_BYTES(kept_bridge, proved_for)));
/* clang-format on */

void envs_bridge_load(struct daemon *d, struct env *e)
{
    struct kept_bridge k;
    uint8_t b[48];
    size_t len;
    e->lan.bridge[0] = '\0';
    e->lan.proved = false;
    if (!e->def.bridge[0] || strcmp(e->def.home, d->me.cert.domain) != 0)
        return;

    if (store_get(d->store, STORE_ATTACHED, &e->def.id, b, sizeof b, &len) ||
        codec_decode(&kept_codec, &k, b, len)) {
        memcpy(k.name, e->def.bridge, sizeof k.name);
        k.proved_for = d->me.id;
    }
    memcpy(e->lan.bridge, k.name, sizeof e->lan.bridge);
    e->lan.proved = env_is_cardless(&e->def) || vi_id_equal(&k.proved_for, &e->def.origin);
}

bool envs_stored_bridge(struct store *s, const char *domain, const struct vi_id *env,
                        char out[ENV_BRIDGE_MAX])
{
    struct env_definition def;
    struct kept_bridge k;
    uint8_t b[ENV_RECORD_MAX];
    size_t len;

    if (store_get(s, STORE_RECORD, env, b, sizeof b, &len) || env_definition_decode(&def, b, len) ||
        !env_is_lan(&def) || strcmp(def.home, domain) != 0)
        return false;

    bool has_own = !store_get(s, STORE_ATTACHED, env, b, sizeof b, &len) &&
                   !codec_decode(&kept_codec, &k, b, len);
    memcpy(out, has_own ? k.name : def.bridge, ENV_BRIDGE_MAX);
    return out[0] != '\0';
}

int envs_bridge_set(struct daemon *d, struct env *e, const char *bridge, bool proved)
{
    struct kept_bridge k = {.name = ""};
    uint8_t b[48];
    snprintf(k.name, sizeof k.name, "%s", bridge);
    if (proved)
        k.proved_for = e->def.origin;
    if (daemon_store_put(d, STORE_ATTACHED, &e->def.id, b,
                         codec_encode_fitting(&kept_codec, &k, b, sizeof b)))
        return VI_EIO;

    envs_bridge_load(d, e);
    host_look_again(d);
    return 0;
}

/* Hosts that know the same environments choose the same one. */
static bool comes_first(const struct env *a, const struct env *b)
{
    if (a->lan.proved != b->lan.proved)
        return a->lan.proved;
    return vi_id_compare(&a->def.id, &b->def.id) < 0;
}

bool envs_bridge_allowed(const struct daemon *d, const char *bridge)
{
    return allowed_bridge(d->cfg.lan_bridges, d->cfg.n_lan_bridges, bridge);
}

struct env *envs_by_declared(const struct daemon *d, const char *bridge)
{
    struct env *found = NULL;
    for (struct env *e = envs_first(d); bridge[0] && e; e = envs_next(d, e))
        if (!e->removed && !strcmp(e->lan.bridge, bridge) && (!found || comes_first(e, found)))
            found = e;
    return found && envs_bridge_allowed(d, bridge) ? found : NULL;
}

bool envs_card_is_apart(struct daemon *d, const struct hv_vif *card)
{
    const struct env *e = envs_by_declared(d, card->bridge);
    return e && !e->lan.proved;
}

void envs_pin_apart(struct daemon *d, struct hv_guest *guests, unsigned n)
{
    char remedy[OBSTACLE_PART];
    for (struct hv_guest *g = guests; g < guests + n; g++)
        for (const struct hv_vif *card = g->vifs; card < g->vifs + g->n_vifs; card++) {
            if (!envs_card_is_apart(d, card))
                continue;
            snprintf(remedy, sizeof remedy,
                     "wait some seconds for that. If it is another LAN, declare it on this host: "
                     "`violin env create NAME --bridge %s`",
                     card->bridge);
            obstacles_add(&g->obstacles, remedy, "no frame has shown that %s here is the LAN of %s",
                          card->bridge, envs_by_declared(d, card->bridge)->def.name);
            hv_guest_judge(g);
        }
}

int envs_may_declare(struct daemon *d, const char *bridge, char *why, size_t cap)
{
    const struct env *had = envs_by_declared(d, bridge);
    if (!iface_may_be_declared(bridge))
        return vi_fail(VI_EINVAL, why, cap,
                       "`%.40s` can't be declared: name a bridge as the guests' files do, without "
                       "quotes, but none of "
                       "Violin's own, and no trunk of several VLANs",
                       bridge);
    if (!envs_bridge_allowed(d, bridge))
        return vi_fail(
            VI_EREFUSED, why, cap,
            "`%s` isn't in this host's `lan-bridges`: add it in violin.conf, and use `violin "
            "config reload`",
            bridge);
    if (had && had->lan.proved)
        return vi_fail(VI_ESTATE, why, cap, "the guests on `%s` are the environment %s already",
                       bridge, had->def.name);
    if (strcmp(bridge, IFACE_NO_BRIDGE) != 0 && !iface_may_be_bridge(bridge)) {
        char there[64];
        iface_list_bridges(there, sizeof there);
        return vi_fail(
            VI_ENOTFOUND, why, cap,
            "this host has no bridge `%s`%s%s: use a bridge that `violin guests` names, or "
            "give the command on a host that has it",
            bridge, there[0] ? ", but " : "", there);
    }
    return 0;
}

static bool has_card_in(const struct handover_guest *g, const struct env *e)
{
    struct hv_description desc;
    if (vi_id_equal(&g->env, &e->def.id))
        return true;
    if (hv_description_decode(&desc, g->description, g->description_len))
        return false;

    for (unsigned i = 0; i < desc.n_vifs; i++)
        if (vi_id_equal(&desc.vifs[i].environment, &e->def.id))
            return true;
    return false;
}

const char *envs_migrating(struct daemon *d, const struct env *e)
{
    struct handover_view v;
    unsigned pos = 0;
    while (d->handovers && handover_next(d->handovers, &pos, &v))
        if (!v.over && has_card_in(v.guest, e))
            return v.guest->name;

    for (unsigned i = 0; i < host_guests(d)->n; i++) { /* its handover may only be prepared */
        const struct hv_guest *g = &host_guests(d)->guest[i];
        if (envs_has_guest(d, e, g) && host_is_moving(d, &g->uuid))
            return g->name;
    }
    return NULL;
}

bool envs_say_migrating(struct daemon *d, const struct env *e, char *why, size_t cap)
{
    const char *guest = envs_migrating(d, e);
    if (guest)
        snprintf(why, cap,
                 "%s, a guest of %s, is migrating: try again when `violin handover list` shows its "
                 "end",
                 guest, e->def.name);
    return guest != NULL;
}

int envs_may_undeclare(struct daemon *d, const struct env *e, char *why, size_t cap)
{
    if (envs_say_migrating(d, e, why, cap))
        return VI_EREFUSED;

    if (e->protection.on)
        snprintf(why, cap, "%s is protected: use `violin env unprotect %s` first", e->def.name,
                 e->def.name);
    else if (e->lan.others_lack || e->local_guests > e->lan.guests)
        snprintf(why, cap,
                 "guests of %s are on Violin's own bridge, or were a moment ago, and would lose "
                 "their LAN: migrate them to a host that has it, or shut them down",
                 e->def.name);
    else if (e->n_participants && !e->lan.near && !env_is_cardless(&e->def))
        snprintf(why, cap, "this host doesn't have the LAN of %s: remove it on a host that has",
                 e->def.name);
    else
        return 0;
    return VI_EREFUSED;
}
