/* Drives an environment that is an existing bridge: has the agent connect that bridge, and carries
 * the LAN to hosts that lack it, or gets it from one that has it (overlay/switch/carry.h).
 *
 * The two bridges of a host are joined only while it is near, and it becomes far only after the
 * agent has said that they are apart. Until the agent's first answer no frame passes. */
#include "peer/daemon/ethernet/declared.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/err.h"
#include "peer/daemon/ethernet/bridged.h"

#define LOOK_AGAIN                                                                                 \
    (5 * VI_SEC) /* the agent finds a new bridge, and mends what others have done                  \
                  */
#define BUSY_AGAIN (200 * VI_MSEC)

static struct declared **place_of(const struct daemon *d, const struct vi_id *env)
{
    for (unsigned i = 0; i < envs_places(d); i++)
        if (d->ethernet->declared[i] && vi_id_equal(&d->ethernet->declared[i]->env, env))
            return &d->ethernet->declared[i];
    return NULL;
}

struct declared *declared_of(const struct daemon *d, const struct vi_id *env)
{
    struct declared **at = place_of(d, env);
    return at ? *at : NULL;
}

bool declared_has_port(const struct declared *b)
{
    return b->answered && !b->err && b->is.name[0] && strcmp(b->is.name, IFACE_NO_BRIDGE) != 0;
}

/* ---- announcements ---- */

void ethernet_declared_announce(struct daemon *d, const struct vi_id *env, const uint8_t mac[6])
{
    struct declared *b = declared_of(d, env);
    if (b && b->carry.place == CARRY_NEAR && b->proof.socket)
        beacons_announce(b->proof.socket, mac);
}

/* The guests on the environment's own bridge reached the LAN through another host until now. */
static void announce_own(struct declared *b, const struct env *e)
{
    for (const struct hv_guest *g = host_first(b->d); g; g = host_next(b->d, g)) {
        for (unsigned k = 0; g->state == HV_RUNNING && k < g->n_vifs; k++)
            if (!strcmp(g->vifs[k].bridge, ENV_BRIDGE_OF(&e->def.id)))
                ethernet_announce(b->d, &b->env, g->vifs[k].mac);
    }
}

static bool was_shown(const struct declared *b, const uint8_t mac[6])
{
    for (unsigned i = 0; i < b->n_shown; i++)
        if (!memcmp(b->shown[i], mac, 6))
            return true;
    return false;
}

/* Announces each guest that has come to a host which this one serves, or whose host has just chosen
 * this one. */
static void show_served(struct declared *b)
{
    uint8_t served[SWITCH_MACS][6];
    struct switch_place at;
    unsigned pos = 0, n = 0;
    while (b->is.joined && n < SWITCH_MACS &&
           switch_place_next(b->d->vswitch, &b->env, &pos, &at)) {
        if (!carry_serves(&b->carry, carry_find(&b->carry, &at.peer)))
            continue;
        if (!was_shown(b, at.mac))
            datapath_show(b->d->datapath, &b->env, at.mac);
        memcpy(served[n++], at.mac, 6);
    }

    memcpy(b->shown, served, n * sizeof *served);
    b->n_shown = n;
    b->to_show = false;
}

void ethernet_declared_table(struct daemon *d)
{
    for (unsigned i = 0; i < envs_places(d); i++) {
        struct declared *b = d->ethernet->declared[i];
        if (b && (b->is.joined || b->n_shown))
            show_served(b);
    }
}

/* ---- the agent ---- */

void ethernet_hear_lans_of(struct daemon *d, const struct datapath_saved *nodes, unsigned n)
{
    for (unsigned i = 0; i < envs_places(d); i++) {
        struct declared *b = d->ethernet->declared[i];
        if (!b)
            continue;

        b->has_saved = false;
        for (unsigned k = 0; k < n; k++)
            b->has_saved |= vi_id_equal(&nodes[k].env, &b->env);
    }
}

static struct agent_bridge wanted_bridge(const struct declared *b, const struct env *e)
{
    struct agent_bridge w = {.direct = e->lan.proved && !env_is_cardless(&e->def)};
    /* A guest may have come to the environment's own bridge before the proof. */
    bool own = !host_guests(b->d)->known || e->local_guests > e->lan.guests;
    memcpy(w.name, e->lan.bridge, sizeof w.name);
    w.direct &= w.name[0] != '\0';
    w.joined = w.direct && b->carry.place != CARRY_FAR && (e->lan.carries || own || b->has_saved);
    return w;
}

static bool same_bridge(const struct agent_bridge *a, const struct agent_bridge *b)
{
    return !strcmp(a->name, b->name) && a->direct == b->direct;
}

bool declared_is_settled(const struct declared *b, const struct env *e)
{
    struct agent_bridge w = wanted_bridge(b, e);
    return b->answered && same_bridge(&b->is, &w);
}

static void become(struct declared *b, struct env *e, enum carry_place place)
{
    if (b->carry.place == place)
        return;

    carry_become(&b->carry, daemon_now(), place, vi_rng_u64(&b->d->rng) | 1);
    e->lan.near = place == CARRY_NEAR;
    envs_publish(b->d);
}

struct asking {
    struct daemon *d;
    struct vi_id env;
};

static void on_bridge(void *arg, int err, const char *detail)
{
    struct asking *q = arg;
    struct declared *b = declared_of(q->d, &q->env);
    struct env *e = envs_by_id(q->d, &q->env);
    bool was_joined = b && b->is.joined;
    free(q);
    if (!b || !e)
        return;

    b->asking = false;
    if (err == VI_EAGAIN || err == VI_ESTATE) { /* the agent has changed nothing */
        b->again = daemon_now() + BUSY_AGAIN;
        return;
    }
    b->answered = true;
    b->err = err;
    snprintf(b->problem, sizeof b->problem, "%s", err ? detail : "");
    if (err || strcmp(b->is.name, b->asked.name) != 0)
        proof_close(b);
    b->is = b->asked;
    b->is.joined &= !err;

    become(b, e, !err && b->is.direct ? CARRY_NEAR : CARRY_FAR);
    b->to_show |= b->is.joined != was_joined;
    if (b->is.joined && !was_joined)
        announce_own(b, e);
}

static void ask_agent(struct declared *b, const struct env *e, vi_time now)
{
    struct agent_bridge w = wanted_bridge(b, e);
    struct asking *q;
    if (b->asking || (now < b->again && same_bridge(&w, &b->asked) && w.joined == b->asked.joined))
        return;

    b->asked = w;
    b->again = now + BUSY_AGAIN;
    q = calloc(1, sizeof *q);
    if (!q)
        return;
    *q = (struct asking){b->d, b->env};
    if (agent_env_bridge(host_agent(b->d), &b->env, &w, on_bridge, q)) {
        free(q);
        return;
    }
    b->asking = true;
    b->again = now + LOOK_AGAIN;
}

/* ---- other hosts ---- */

void declared_send(struct declared *b, const struct vi_id *to, const struct carry_message *m)
{
    uint8_t bytes[CARRY_MESSAGE_MAX];
    size_t len;
    if (!carry_encode(m, bytes, &len))
        (void)net_send(b->d, to, MESH_CHANNEL_SWITCH, bytes, len);
}

static void send_carry_message(struct declared *b, const struct vi_id *to)
{
    struct carry_message m;
    if (b->carry.place == CARRY_NEAR && daemon_now() - b->cable_at >= CARRY_EVERY / 2) {
        b->carry.cable = iface_bridge_has_cable(b->is.name);
        b->cable_at = daemon_now();
    }
    if (carry_say(&b->carry, to, &m))
        declared_send(b, to, &m);
}

/* Another domain's host must take part in this very environment, and never has its LAN. */
static bool may_say(struct daemon *d, const struct env *e, const struct vi_id *from,
                    const struct carry_message *m)
{
    struct cert c;
    bool foreign = net_foreign(d, from, &c);
    return (net_is_member(d, from) || envs_has_host(e, from)) &&
           (m->kind != CARRY_HAVE || !strcmp(foreign ? c.domain : d->me.cert.domain, e->def.home));
}

bool ethernet_declared_message(struct daemon *d, const struct vi_id *from, const uint8_t *data,
                               size_t len)
{
    struct carry_message m;
    struct declared *b;
    const struct env *e;
    if (carry_decode(&m, data, len))
        return false;

    b = declared_of(d, &m.env);
    e = envs_by_id(d, &m.env);
    /* With a LAN in its place, this host would join the two, and they may be cabled together. */
    bool shuns_carriers = e && e->attached && m.kind == CARRY_HAVE;
    if (b && e && !shuns_carriers && may_say(d, e, from, &m) &&
        carry_heard(&b->carry, daemon_now(), from, &m))
        send_carry_message(b, from);
    return true;
}

void ethernet_declared_greet(struct daemon *d, const struct env *e)
{
    struct declared *b = declared_of(d, &e->def.id);
    if (b && b->carry.place == CARRY_FAR)
        b->carry.next = 0;
}

static void tell_switch(struct declared *b, struct env *e)
{
    struct vi_id peers[SWITCH_PEERS];
    struct switch_event ev = carry_view(&b->carry, peers);
    bool carries = ev.on && ev.n;
    switch_step(b->d->vswitch, daemon_now(), &ev);
    b->carry.changed = !switch_has(b->d->vswitch, &b->env);

    if (carries != e->lan.carries)
        daemon_tell(b->d, EVENT_OF_ATTACH, e->def.name,
                    "this host %s the LAN of %s to hosts that lack it",
                    carries ? "carries" : "no longer carries", e->def.name);
    e->lan.carries = carries;
}

/* A host asks for the LAN sooner than the gossip tells that it takes part. */
static void count_others(const struct declared *b, struct env *e, vi_time now)
{
    unsigned far = 0;
    for (unsigned i = 0; i < e->n_participants; i++) {
        const struct carry_host *h = carry_find(&b->carry, &e->participants[i]);
        far += h && h->place == CARRY_FAR;
    }
    e->lan.others_lack = far > 0;
    for (const struct carry_host *h = b->carry.host; h < b->carry.host + b->carry.n; h++)
        e->lan.others_lack |= h->place == CARRY_FAR && now - h->heard < CARRY_SILENT;
    e->lan.others_have = far < e->n_participants;
}

static void carry_turn(struct declared *b, struct env *e, vi_time now)
{
    if (now >= b->carry.next || b->carry.changed)
        count_others(b, e, now);
    if (carry_tick(&b->carry, now) && envs_takes_part(e))
        for (unsigned i = 0; i < e->n_participants; i++)
            send_carry_message(b, &e->participants[i]);
    if (b->carry.changed)
        tell_switch(b, e);
}

/* ---- life ---- */

void ethernet_declared_close(struct daemon *d, const struct vi_id *env)
{
    struct declared **at = place_of(d, env);
    if (!at)
        return;
    proof_close(*at);
    free(*at);
    *at = NULL;
}

static struct declared *declared_new(struct daemon *d, const struct env *e)
{
    struct declared *b = calloc(1, sizeof *b);
    if (b) {
        b->d = d;
        b->env = b->carry.env = e->def.id;
        b->served_at = daemon_now();
    }
    return b;
}

void ethernet_declared_turn(struct daemon *d, vi_time now)
{
    for (unsigned i = 0; i < envs_places(d); i++) {
        struct env *e = envs_at(d, i);
        struct declared *b = d->ethernet->declared[i];
        if (!b && e->used && e->def.bridge[0] && (e->open || e->opening))
            b = d->ethernet->declared[i] = declared_new(d, e);
        if (!b || !(e->open || e->opening))
            continue;

        if (!env_is_cardless(&e->def))
            carry_turn(b, e, now);
        ask_agent(b, e, now);
        proof_turn(b, e, now);
        if (b->to_show)
            show_served(b);
    }
}
