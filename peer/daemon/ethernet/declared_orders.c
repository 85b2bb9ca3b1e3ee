/* What operators see and order of an environment that is an existing bridge. `env attach` names
 * this host's bridge for it, and `env detach` says that it has none. */
#include "peer/daemon/ethernet/declared.h"

#include <stdio.h>
#include <string.h>

#include "peer/base/fail.h"
#include "peer/base/text.h"
#include "peer/daemon/apart/apart.h"
#include "peer/daemon/core/rpc_fields.h"
#include "peer/daemon/envs/lookup.h"

static const char *state_of(const struct declared *b, const struct env *e)
{
    if (!b || !declared_is_settled(b, e))
        return "starting";
    if (b->carry.place == CARRY_NEAR)
        return "direct";
    if (!declared_has_port(b))
        return "overlay";
    return proof_has_failed(b, daemon_now()) ? "apart" : "proving";
}

void ethernet_declared_write_env(struct daemon *d, struct vi_writer *w, const struct env *e)
{
    const struct declared *b = declared_of(d, &e->def.id);
    if (!env_is_lan(&e->def))
        return;

    put_map(w, "lan");
    put_text(w, "bridge", e->lan.bridge);
    put_text(w, "origin", net_member_name(d, &e->def.origin));
    put_text(w, "state", state_of(b, e));
    put_text(w, "why", b ? b->problem : "");
    if (b && !vi_id_is_zero(&b->carry.carrier))
        put_text(w, "carrier", net_member_name(d, &b->carry.carrier));
    put_flag(w, "needed", e->lan.others_lack);
    put_array(w, "carries_for");
    for (unsigned i = 0; b && i < b->carry.n; i++)
        if (carry_serves(&b->carry, &b->carry.host[i]))
            vi_write_str(w, net_member_name(d, &b->carry.host[i].id));
    vi_close(w);
    vi_close(w);
}

static bool has_carrier(struct declared *b, vi_time now)
{
    const struct carry_host *carrier = carry_find(&b->carry, &b->carry.carrier);

    return carrier && now - carrier->heard < CARRY_SILENT;
}

/* A recovered guest may have its first interface in another environment. */
static bool has_recovered_guests(struct daemon *d, const struct env *e)
{
    for (const struct hv_guest *g = host_first(d); g; g = host_next(d, g))
        if (envs_has_guest(d, e, g) && apart_withholds(d, &g->uuid))
            return true;
    return apart_recovered_epoch(d, &e->def.id);
}

bool declared_needs_stand_in(struct daemon *d, const struct env *e)
{
    struct declared *b = declared_of(d, &e->def.id);

    return env_is_lan(&e->def) && strcmp(e->def.home, d->me.cert.domain) != 0 &&
           !envs_successor(d, &e->def.id) && has_recovered_guests(d, e) &&
           !(b && has_carrier(b, daemon_now()));
}

/* Stations that are no guests show that another host has attached a LAN. */
static bool has_stand_in(struct daemon *d, const struct env *e)
{
    struct switch_place at;

    if (e->attached || !declared_needs_stand_in(d, e))
        return e->attached;
    for (unsigned pos = 0; switch_place_next(d->vswitch, &e->def.id, &pos, &at);)
        if (at.learned)
            return true;
    return false;
}

static bool trouble(struct declared *b, const struct env *e, vi_time now, char *out, size_t cap)
{
    bool needs = b->carry.place == CARRY_FAR && e->local_guests > e->lan.guests;
    if (!needs || has_carrier(b, now) || has_stand_in(b->d, e))
        b->served_at = now;

    if (b->err && b->err != VI_EREFUSED && (b->err != VI_ENOTFOUND || e->lan.proved))
        snprintf(out, cap,
                 "the bridge %s of %s can't be used: %s. If this host no longer has it, use "
                 "`violin env detach %s`",
                 b->is.name, e->def.name, b->problem, e->def.name);
    else if (now - b->served_at >= 2 * CARRY_SILENT && declared_needs_stand_in(b->d, e))
        snprintf(out, cap,
                 "the recovered guests of %s reach no LAN: use `violin env attach %s BRIDGE`",
                 e->def.name, e->def.name);
    else if (now - b->served_at >= 2 * CARRY_SILENT)
        snprintf(out, cap,
                 "the guests of %s on this host don't reach their LAN, because no host that has it "
                 "answers: start one",
                 e->def.name);
    return out[0];
}

bool ethernet_declared_trouble(struct daemon *d, vi_time now, char *out, size_t cap)
{
    out[0] = '\0';
    for (unsigned i = 0; i < envs_places(d); i++)
        if (d->ethernet->declared[i] && env_is_lan(&envs_at(d, i)->def) &&
            trouble(d->ethernet->declared[i], envs_at(d, i), now, out, cap))
            return true;
    return false;
}

/* Its guests are no longer the environment's then. */
static int leave_bridge(struct daemon *d, struct env *e, char *why, size_t cap)
{
    char kept[160] = "";
    struct found_guest found;

    if (envs_say_migrating(d, e, why, cap))
        return VI_ESTATE;
    if (e->expecting || (e->protection.on && e->lan.proved && e->lan.guests))
        return vi_fail(VI_ESTATE, why, cap, "guests on %s are protected or arriving: %s",
                       e->lan.bridge,
                       e->expecting ? "try again later" : "use `violin env unprotect` first");

    for (unsigned pos = 0; e->lan.bridge[0] && envs_find_guest(d, e, &pos, &found);)
        if (found.listed && envs_needs_release(&found) &&
            !strcmp(found.listed->vifs[0].bridge, e->lan.bridge))
            vi_text_item(kept, sizeof kept, ", ", "%s", found.name);
    if (kept[0])
        return vi_fail(VI_ESTATE, why, cap, "%s stays: " ENVS_RELEASE_FIRST, e->lan.bridge, kept);

    for (const struct hv_guest *g = host_first(d); g; g = host_next(d, g))
        if (envs_has_guest(d, e, g))
            ethernet_withdraw(d, g);
    return 0;
}

static int name_bridge(struct daemon *d, struct env *e, const char *bridge, char *why, size_t cap)
{
    /* If no other host has the LAN, none can prove it. */
    bool alone = vi_id_equal(&e->def.origin, &d->me.id) && !e->lan.others_have;
    int err;
    if (!env_is_lan(&e->def) || strcmp(e->def.home, d->me.cert.domain) != 0)
        return vi_fail(VI_ESTATE, why, cap, "%s %s", e->def.name,
                       env_is_lan(&e->def) ? "is another domain's LAN, and comes over the overlay"
                                           : "is for guests without a network interface");
    if (!strcmp(bridge, e->lan.bridge))
        return 0;
    if (!strcmp(bridge, IFACE_NO_BRIDGE))
        return vi_fail(VI_EINVAL, why, cap,
                       "if this host has no bridge for %s, use `violin env detach`", e->def.name);

    err = bridge[0] ? envs_may_declare(d, bridge, why, cap) : 0;
    if (!err)
        err = leave_bridge(d, e, why, cap);
    return err ? err : envs_bridge_set(d, e, bridge, bridge[0] && alone);
}

void ethernet_declared_order(struct daemon *d, struct rpc_call *call, struct env *e,
                             const char *bridge)
{
    char why[300] = "", had[ENV_BRIDGE_MAX];
    int err;
    memcpy(had, e->lan.bridge, sizeof had);
    err = name_bridge(d, e, bridge, why, sizeof why);
    if (rpc_failed(call, err, why))
        return;

    struct vi_writer *w = rpc_begin_map(call);
    put_text(w, "environment", e->def.name);
    put_text(w, "interface", bridge[0] ? bridge : had);
    put_bool(w, "declared", true);
    put_bool(w, "changed", strcmp(had, bridge) != 0);
    rpc_end(call);
}
