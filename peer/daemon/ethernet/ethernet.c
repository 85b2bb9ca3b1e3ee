/* Drives the environments' Ethernet: tells the switch core what happens on this host, carries out
 * what it decides, and gives the data path's threads their sockets, keys and tables. */
#include "peer/daemon/ethernet/internal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "peer/base/bytes.h"
#include "peer/base/fail.h"
#include "peer/base/log.h"
#include "peer/base/mac.h"
#include "peer/daemon/core/rpc_fields.h"
#include "peer/daemon/apart/apart.h"

#define USED_EVERY  VI_SEC        /* how often the threads are asked which sessions were used */
#define LINGERS     (10 * VI_SEC) /* how long this host takes part after its last guest has gone */
#define CHAIN_BYTES (SWITCH_CHAIN * (2 + TRANSFER_MAX)) /* the stored transfers of one guest */

static void on_wake(void *arg)
{
    struct daemon *d = arg;
    uv_async_send(&d->ethernet->datapath_wake);
}

static void on_used(void *arg, uint32_t local, uint64_t sent, uint64_t received,
                    const struct mesh_addr *from)
{
    struct daemon *d = arg;
    net_used(d, local, sent, received, from);
}

static void on_unknown(void *arg, const struct mesh_addr *from, const uint8_t *data, size_t len)
{
    struct daemon *d = arg;
    mesh_io_datagram(d->mesh, from, data, len);
}

static void on_relayed(void *arg, uint32_t local, const uint8_t *data, size_t len)
{
    struct daemon *d = arg;
    net_relayed(d, local, data, len);
}

static void on_claim(void *arg, const struct datapath_claim *c)
{
    struct daemon *d = arg;
    static const uint8_t none[IP_BYTES];
    struct switch_event ev = {.kind = SWITCH_EV_ADDRESS, .env = c->env};
    if (!memcmp(c->ip, none, sizeof none))
        ev.kind = SWITCH_EV_LEARNED;
    memcpy(ev.mac, c->mac, sizeof ev.mac);
    memcpy(ev.ip, c->ip, sizeof ev.ip);
    switch_step(d->vswitch, daemon_now(), &ev);
}

static void on_priority(void *arg, int err, const char *detail)
{
    (void)arg;
    if (err) /* the nice value has to do */
        vi_log(VI_LOG_DEBUG, "switch", "a thread gets no real-time priority: %s", detail);
}

static void on_urgent(void *arg, pid_t thread)
{
    (void)agent_realtime(host_agent(arg), thread, on_priority, NULL);
}

static void on_collect(uv_async_t *a)
{
    struct daemon *d = a->data;
    if (!d->datapath || !d->mesh)
        return;
    datapath_collect(d->datapath, NULL, on_unknown, d);
    datapath_collect_relayed(d->datapath, on_relayed, d);
    datapath_collect_claims(d->datapath, on_claim, d);
    datapath_collect_urgent(d->datapath, on_urgent, d);
}

void ethernet_relayed(void *arg, const uint8_t *data, size_t len)
{
    const struct daemon *d = arg;
    if (d->datapath)
        datapath_inject(d->datapath, data, len);
}

static void on_buffers(void *arg, int err, const char *detail)
{
    (void)arg;
    if (err) /* with small buffers frames are only lost sooner */
        vi_log(VI_LOG_INFO, "switch", "the socket buffers can't be enlarged: %s %s",
               vi_strerror(err), detail);
}

static void on_tap(void *arg, const struct vi_id *env);

static bool at_home(void *arg, const struct vi_id *peer)
{
    const struct daemon *d = arg;
    return net_is_listed(d, peer);
}

int ethernet_open(struct daemon *d, char *why, size_t cap)
{
    struct switch_config c = {.self = d->me.id, .arg = d, .key_of = net_key_of, .at_home = at_home};
    struct datapath_config p = {.threads = config_overlay_threads(&d->cfg),
                                .lanes = DATAPATH_LANES,
                                .ports = (unsigned)d->cfg.overlay_source_ports,
                                .is_urgent = d->cfg.peer_nice < 0,
                                .no_gso = !strcmp(d->cfg.overlay_gso, "off"),
                                .no_vnet = !strcmp(d->cfg.overlay_vnet_hdr, "off"),
                                .arg = d,
                                .wake = on_wake};
    struct datapath_state state;
    memcpy(p.udp_fd, net_sockets(d)->data, sizeof net_sockets(d)->data);
    for (unsigned i = 0; i < net_sockets(d)->n; i++)
        (void)agent_udp_buffers(host_agent(d), net_sockets(d)->data[i], on_buffers, d);
    p.no_learn = !strcmp(d->cfg.overlay_learn, "off");
    p.limits = (struct forward_limits){.all = (double)d->cfg.overlay_broadcast_rate,
                                       .guest = (double)d->cfg.overlay_guest_rate,
                                       .unknown = (double)d->cfg.overlay_unknown_rate,
                                       .bytes = (double)d->cfg.overlay_bandwidth * 1048576};
    /* without the headers of IPv4 (20 bytes) and UDP (8) */
    p.path_bytes = d->cfg.overlay_path_mtu ? (unsigned)d->cfg.overlay_path_mtu - 28 : 0;
    /* The counter must be greater than in any earlier run, even if the wall clock was set back. */
    int64_t kept = store_number(d->store, "switch-counter", 0), wall = vi_clock_wall();
    c.first_counter = (uint64_t)(wall > kept ? wall : kept + 1000000);
    (void)store_set_number(d->store, "switch-counter", (int64_t)c.first_counter);
    agent_client_on_tap(host_agent(d), on_tap, d);
    uv_async_init(&d->loop, &d->ethernet->datapath_wake, on_collect);
    d->ethernet->datapath_wake.data = d;
    d->vswitch = switch_new(&c, daemon_now());
    d->datapath = datapath_start(&p);
    if (!d->vswitch || !d->datapath)
        return vi_fail(
            VI_ENOMEM, why, cap,
            "the data path can't be started: there is not enough memory, or no more threads");
    datapath_state(d->datapath, &state);
    if (state.gro)
        mesh_io_joined(d->mesh);
    return 0;
}

void ethernet_close(struct daemon *d)
{
    for (unsigned i = 0; d->envs && d->ethernet && i < envs_places(d); i++)
        ethernet_declared_close(d, &envs_at(d, i)->def.id);
    if (d->ethernet)
        ethernet_outside_close(d);
    datapath_stop(d->datapath);
    d->datapath = NULL;
    if (net_sockets(d)->control > 0 || net_sockets(d)->n > 0)
        net_close_sockets(d);
}

vi_time ethernet_deadline(const struct daemon *d)
{
    const struct ethernet *s = d->ethernet;
    vi_time t = switch_deadline(d->vswitch);
    if (s->n_releases && s->next_release < t)
        t = s->next_release;
    return t < s->next_used ? t : s->next_used;
}

static void said_conflict(struct daemon *d, const struct switch_effect *fx)
{
    static const char *const text[] = {
        "%s: %s is claimed by %s, but is on %s, and neither proves a "
        "migration: it stays there. %s",
        "%s: %s is claimed by %s, which has itself given the guest "
        "away: it stays on %s",
        "%s: %s is now on %s, which has proved that the guest migrated "
        "there from %s"};
    char peer[64], line[300];
    const struct env *e = envs_by_id(d, &fx->env);
    snprintf(peer, sizeof peer, "%s", net_member_name(d, &fx->peer));
    snprintf(line, sizeof line, text[fx->decided], e ? e->def.name : "?", MAC_TEXT_OF(fx->mac),
             peer, net_member_name(d, &fx->other),
             fx->same_guest ? "It is the same guest: end one of the two"
                            : "Give one of the guests another MAC address");
    if (fx->decided == SWITCH_UNDECIDED)
        daemon_warn(d, WARN_CONFLICT, "%s", line);
    else
        daemon_tell(d, EVENT_OF_CONFLICT, e ? e->def.name : "?", "%s", line);
}

/* Clears the warning when no conflict is undecided any more. */
static void look_at_conflicts(struct daemon *d)
{
    struct switch_dispute c;
    bool open = false;
    for (const struct env *e = envs_first(d); e && daemon_warning(d, WARN_CONFLICT)[0];
         e = envs_next(d, e)) {
        unsigned pos = 0;
        while (switch_dispute_next(d->vswitch, &e->def.id, &pos, &c))
            open |= c.decided == SWITCH_UNDECIDED;
    }
    if (!open)
        daemon_warn(d, WARN_CONFLICT, NULL);
}

/* ---- stored transfers: signed proofs that a guest and its addresses changed hosts ---- */

/* Adds a transfer to the guest's chain, and drops the oldest ones if there is no room. Each has its
 * length before it, 2 bytes, big-endian. */
static void keep_transfer(struct daemon *d, const struct switch_effect *fx)
{
    uint8_t b[CHAIN_BYTES + 2 + TRANSFER_MAX];
    size_t have = 0, drop = 0;
    if (store_get(d->store, STORE_TRANSFERS, &fx->peer, b, CHAIN_BYTES, &have))
        have = 0;
    while (have > drop && have - drop > CHAIN_BYTES - 2 - TRANSFER_MAX)
        drop += 2U + ((size_t)b[drop] << 8 | b[drop + 1]);
    drop = drop < have ? drop : have;
    have -= drop;
    memmove(b, b + drop, have);
    put_be(b + have, 2, fx->len);
    memcpy(b + have + 2, fx->data, fx->len);
    daemon_store_put(d, STORE_TRANSFERS, &fx->peer, b, have + 2 + fx->len);
}

/* This host has signed that a guest migrated away, and doesn't know it any more: its store was
 * restored from a backup. The guest must not be started here again. */
static void learn_owner(struct daemon *d, const struct switch_effect *fx)
{
    struct transfer t;
    if (transfer_decode(&t, fx->data, fx->len) || !vi_id_equal(&t.from, &d->me.id) ||
        vi_id_equal(&t.to, &d->me.id) || t.epoch <= host_guest_epoch(d, &t.guest))
        return;
    host_owner_learn(d, &t.guest, &t.to, t.epoch);
}

static void kept_transfers(struct daemon *d, const uint8_t *b, size_t len)
{
    for (size_t at = 0; at + 2 <= len;) {
        struct switch_event ev = {
            .kind = SWITCH_EV_KEPT, .data = b + at + 2, .len = (size_t)b[at] << 8 | b[at + 1]};
        if (ev.len > len - at - 2)
            break;
        switch_step(d->vswitch, daemon_now(), &ev);
        at += 2 + ev.len;
    }
}

static void on_queue(void *arg, int err, const char *detail, const struct vi_id *env, int fd)
{
    struct daemon *d = arg;
    if (err) /* an earlier configuration made the TAP with one queue, for one thread */
        vi_log(VI_LOG_INFO, "switch", "a TAP interface gets no further queue: %s", detail);
    else
        datapath_add_queue(d->datapath, env, fd);
}

static struct switch_event env_event(const struct env *e)
{
    struct switch_event ev = {.kind = SWITCH_EV_ENV,
                              .env = e->def.id,
                              .on = true,
                              .strict = e->def.strict,
                              .attached = e->attached,
                              .lan = e->def.bridge[0] != '\0',
                              .takeovers = e->protection.on};
    ev.bandwidth = (double)e->def.bandwidth * 1048576;
    return ev;
}

void ethernet_env_changed(struct daemon *d, const struct env *e)
{
    struct switch_event ev = env_event(e);
    if (e->open)
        switch_step(d->vswitch, daemon_now(), &ev);
}

static void take_tap(struct daemon *d, const struct vi_id *env, int tap_fd, bool vnet)
{
    datapath_set_tap(d->datapath, env, tap_fd, vnet);
    for (unsigned i = 1; i < config_overlay_threads(&d->cfg); i++)
        (void)agent_env_queue(host_agent(d), env, on_queue, d);
}

struct reopening {
    struct daemon *d;
    struct vi_id env;
};

static void on_reopened(void *arg, int err, const char *detail, const struct agent_tap *tap)
{
    struct reopening *o = arg;
    const struct env *e = envs_by_id(o->d, &o->env);
    if (err)
        vi_log(VI_LOG_WARN, "switch", "%s: its new TAP can't be used: %s", e ? e->def.name : "?",
               detail);
    else if (e && e->open) {
        take_tap(o->d, &o->env, tap->fd, tap->vnet);
        for (unsigned i = 0; i < ENV_MAX; i++)
            if (vi_id_equal(&o->d->ethernet->new_tap[i], &o->env))
                memset(&o->d->ethernet->new_tap[i], 0, sizeof o->env);
    } else /* the environment was removed meanwhile */
        close(tap->fd);
    free(o);
}

static void fetch_tap(struct daemon *d, const struct env *e)
{
    struct reopening *o = calloc(1, sizeof *o);
    if (!o)
        return; /* ethernet_turn() tries again */
    *o = (struct reopening){d, e->def.id};
    if (agent_env_open(host_agent(d), &e->def.id, (unsigned)d->cfg.overlay_mtu,
                       config_overlay_threads(&d->cfg), on_reopened, o))
        free(o);
}

static void fetch_taps(struct daemon *d)
{
    for (unsigned i = 0; i < envs_places(d); i++) {
        const struct env *e = envs_at(d, i);
        if (e && e->open && vi_id_equal(&d->ethernet->new_tap[i], &e->def.id))
            fetch_tap(d, e);
    }
}

/* Somebody removed the environment's TAP, and the agent has made another one. */
static void on_tap(void *arg, const struct vi_id *env)
{
    struct daemon *d = arg;
    for (unsigned i = 0; i < envs_places(d); i++) {
        const struct env *e = envs_at(d, i);
        if (!e || !e->open || !vi_id_equal(&e->def.id, env))
            continue;
        d->ethernet->new_tap[i] = *env;
        fetch_tap(d, e);
    }
}

static void on_announced(void *arg, int err, const char *detail)
{
    (void)arg;
    if (err)
        vi_log(VI_LOG_DEBUG, "switch", "a guest's address can't be announced in its bridge: %s",
               detail);
}

/* On a LAN the guest's new host announces it, or that host's carrier. */
static void show_elsewhere(struct daemon *d, const struct env *e, const uint8_t mac[6])
{
    if (e && e->open && !e->lan.near)
        datapath_show(d->datapath, &e->def.id, mac);
}

void ethernet_announce(struct daemon *d, const struct vi_id *env, const uint8_t mac[6])
{
    ethernet_declared_announce(d, env, mac);
    (void)agent_announce(host_agent(d), env, mac, on_announced, d);
}

void ethernet_turn(struct daemon *d, vi_time now)
{
    const struct switch_effect *fx;
    ethernet_declared_turn(d, now);
    ethernet_holds_turn(d, now);
    if (switch_deadline(d->vswitch) <= now) {
        struct switch_event tick = {.kind = SWITCH_EV_TICK};
        switch_step(d->vswitch, now, &tick);
    }
    if (d->ethernet->next_used <= now) {
        d->ethernet->next_used = now + USED_EVERY;
        datapath_collect(d->datapath, on_used, NULL, d);
        look_at_conflicts(d);
        ethernet_limits_turn(d, now);
        ethernet_load_turn(d, now);
        fetch_taps(d);
        ethernet_outside_turn(d, now);
    }
    while ((fx = switch_effect(d->vswitch))) {
        struct switch_effect copy = *fx;
        switch (copy.kind) {
        case SWITCH_FX_SEND:
            (void)net_send(d, &copy.peer, MESH_CHANNEL_SWITCH, copy.data, copy.len);
            break;
        case SWITCH_FX_TABLE:
            datapath_set_table(d->datapath, copy.table);
            ethernet_declared_table(d);
            break;
        case SWITCH_FX_ANNOUNCE: ethernet_announce(d, &copy.env, copy.mac); break;
        case SWITCH_FX_YIELDED: show_elsewhere(d, envs_by_id(d, &copy.env), copy.mac); break;
        case SWITCH_FX_CONFLICT: said_conflict(d, &copy); break;
        case SWITCH_FX_KEEP:
            keep_transfer(d, &copy);
            learn_owner(d, &copy);
            break;
        }
    }
}

/* Each message begins with its kind and its environment. */
static bool is_from_apart(const struct daemon *d, const struct vi_id *from, const uint8_t *data,
                          size_t len)
{
    struct vi_reader r;
    struct vi_id env;

    vi_reader_init(&r, data, len);
    (void)vi_read_array(&r, UINT32_MAX);
    (void)vi_read_uint(&r, UINT64_MAX);
    vi_read_id(&r, &env);
    return !r.err && apart_from(d, &env, from);
}

void ethernet_message(struct daemon *d, const struct vi_id *from, const uint8_t *data, size_t len)
{
    struct switch_event ev = {.kind = SWITCH_EV_MESSAGE, .peer = *from, .data = data, .len = len};
    if (!is_from_apart(d, from, data, len) && !ethernet_declared_message(d, from, data, len))
        switch_step(d->vswitch, daemon_now(), &ev);
}

void ethernet_keys(void *arg, const struct mesh_keys *keys)
{
    struct daemon *d = arg;
    struct switch_event up = {.kind = SWITCH_EV_PEER_UP, .peer = keys->peer};
    datapath_set_keys(d->datapath, keys);
    if (keys->send && !keys->withdrawn)
        switch_step(d->vswitch, daemon_now(), &up);
}

void ethernet_env_open(struct daemon *d, struct env *e, int tap_fd, bool vnet)
{
    struct switch_event ev = env_event(e);
    switch_step(d->vswitch, daemon_now(), &ev);
    take_tap(d, &e->def.id, tap_fd, vnet);
    for (struct store_rows r = store_rows(d->store, STORE_TRANSFERS); store_next(&r);)
        kept_transfers(d, r.value, r.len);
    ethernet_participants(d, e);
    ethernet_guests(d);
    ethernet_away(d);
}

void ethernet_env_close(struct daemon *d, struct env *e)
{
    struct switch_event ev = {.kind = SWITCH_EV_ENV, .env = e->def.id, .on = false};
    switch_step(d->vswitch, daemon_now(), &ev);
    datapath_set_tap(d->datapath, &e->def.id, -1, false);
    ethernet_declared_close(d, &e->def.id);
}

void ethernet_participants(struct daemon *d, struct env *e)
{
    struct vi_id peers[ENV_PARTICIPANTS];
    struct switch_event ev = {.kind = SWITCH_EV_PARTICIPANTS, .env = e->def.id, .peers = peers};

    for (unsigned i = 0; i < e->n_participants; i++)
        if (!apart_from(d, &e->def.id, &e->participants[i]))
            peers[ev.n++] = e->participants[i];
    if (e->open)
        switch_step(d->vswitch, daemon_now(), &ev);
    ethernet_declared_greet(d, e);
}

static void linger(struct daemon *d, const struct vi_id *env)
{
    struct env *e = envs_by_id(d, env);
    if (e)
        e->lingers_until = daemon_now() + LINGERS;
}

/* Until the first list of guests has come, nobody knows whether this host takes part. */
void ethernet_away(struct daemon *d)
{
    for (const struct env *e = envs_first(d); e; e = envs_next(d, e)) {
        if (!e->open)
            continue;
        struct switch_event ev = {.kind = SWITCH_EV_AWAY,
                                  .env = e->def.id,
                                  .on = host_guests(d)->known && !envs_takes_part(e)};
        switch_step(d->vswitch, daemon_now(), &ev);
    }
}

void ethernet_member(struct daemon *d, const struct vi_id *peer, enum gossip_state state)
{
    struct switch_event ev = {
        .kind = SWITCH_EV_PEER_GONE, .peer = *peer, .left = keyring_revoked(d->keyring, peer)};
    if (state == GOSSIP_DEAD || state == GOSSIP_LEFT)
        switch_step(d->vswitch, daemon_now(), &ev);
}

static void ethernet_guest(struct daemon *d, const struct hv_guest *g, bool present)
{
    struct switch_event ev = {.kind = SWITCH_EV_LOCAL,
                              .guest = g->uuid,
                              .epoch = host_guest_epoch(d, &g->uuid),
                              .pinned = !g->movable};
    uint8_t macs[HV_VIFS_MAX][6];
    for (unsigned v = 0; v < g->n_vifs; v++) {
        struct env *e = envs_by_bridge(d, g->vifs[v].bridge);
        if (!e || !e->open)
            continue;
        ev.env = e->def.id;
        ev.n = 0;
        for (unsigned k = 0; k < g->n_vifs; k++) /* all its MACs in this environment */
            if (envs_by_bridge(d, g->vifs[k].bridge) == e && !envs_card_is_apart(d, &g->vifs[k]))
                memcpy(macs[ev.n++], g->vifs[k].mac, 6);
        ev.macs = (const uint8_t(*)[6])macs;
        ev.on = present && ev.n; /* its bridge may have turned out to be another LAN */
        switch_step(d->vswitch, daemon_now(), &ev);
    }
}

/* States the MAC addresses of the guests that this host owns. A guest that migrates away keeps its
 * addresses here until their transfer; one that arrives gets them with the transfer. */
void ethernet_guests(struct daemon *d)
{
    /* again, if the switch had no memory for it before */
    for (struct env *e = envs_first(d); e; e = envs_next(d, e)) {
        if (!e->open || switch_has(d->vswitch, &e->def.id))
            continue;
        ethernet_env_changed(d, e);
        ethernet_participants(d, e);
    }
    for (const struct hv_guest *g = host_first(d); g; g = host_next(d, g))
        if (!g->incoming && host_owns(d, &g->uuid) && !host_copy(d, &g->uuid))
            ethernet_guest(d, g, true);
}

void ethernet_ask_transfer(struct daemon *d, const struct vi_id *env, const uint8_t mac[6],
                           const struct vi_id *peer)
{
    struct switch_event ev = {.kind = SWITCH_EV_PROVE, .env = *env, .peer = *peer};
    memcpy(ev.mac, mac, sizeof ev.mac);
    switch_step(d->vswitch, daemon_now(), &ev);
}

void ethernet_withdraw(struct daemon *d, const struct hv_guest *g)
{
    ethernet_guest(d, g, false);
}

void ethernet_withdraw_copy(struct daemon *d, const struct hv_guest *g)
{
    ethernet_guest(d, g, false);
    for (unsigned v = 0; v < g->n_vifs; v++)
        show_elsewhere(d, envs_by_bridge(d, g->vifs[v].bridge), g->vifs[v].mac);
}

void ethernet_withdraw_gone(struct daemon *d, const struct hv_guest *guests, unsigned n)
{
    struct id_index listed = {0};

    host_index_guests(&listed, guests, n);
    for (const struct hv_guest *g = host_first(d); g; g = host_next(d, g))
        if (id_index_find(&listed, &g->uuid) == ID_INDEX_NONE)
            ethernet_guest(d, g, false);
}

void ethernet_transferred(struct daemon *d, const struct vi_id *env, bool to_us,
                          const uint8_t *data, size_t len)
{
    struct switch_event ev = {
        .kind = to_us ? SWITCH_EV_ACTIVATE : SWITCH_EV_GIVEN, .data = data, .len = len};
    switch_step(d->vswitch, daemon_now(), &ev);
    if (!to_us)
        linger(d, env);
}

void ethernet_gave_stopped(struct daemon *d, const struct vi_id *env)
{
    const struct env *e = envs_by_id(d, env);

    if (e && (e->def.n_allowed || gossip_is_large(d->gossip)))
        linger(d, env);
}

static void state_here(struct daemon *d, enum switch_event_kind kind, const struct transfer *t)
{
    struct switch_event ev = {.kind = kind,
                              .env = t->env,
                              .guest = t->guest,
                              .on = true,
                              .epoch = t->epoch,
                              .macs = t->macs,
                              .n = t->n_macs};
    switch_step(d->vswitch, daemon_now(), &ev);
}

void ethernet_came(struct daemon *d, const struct transfer *t)
{
    state_here(d, SWITCH_EV_LOCAL, t);
    for (unsigned i = 0; i < t->n_macs; i++)
        ethernet_announce(d, &t->env, t->macs[i]);
}

void ethernet_taken_over(struct daemon *d, const struct transfer *t)
{
    linger(d, &t->env); /* so that this host takes part before the guest is in its list */
    envs_publish(d);
    state_here(d, SWITCH_EV_TAKEN, t);
}

struct ethernet *ethernet_new(void)
{
    return calloc(1, sizeof(struct ethernet));
}

void ethernet_free(struct daemon *d)
{
    switch_free(d->vswitch);
    d->vswitch = NULL;
    free(d->ethernet);
}
