/* Chooses the relays that this host prefers, and answers `violin reachability`. */
#include "peer/daemon/net/internal.h"

#include <stdio.h>
#include <string.h>

#include "peer/base/err.h"
#include "peer/base/index/lists.h"
#include "peer/daemon/core/rpc_fields.h"

#define EVERY      (5 * VI_SEC)
#define NAME_CAP   (2 * CERT_NAME_MAX + 2)
#define PROBES_FEW 4 /* from fewer probes no loss is calculated */

/* This host relays for members, and for hosts of other domains that take part in an environment
 * with it. */
static bool relays_for(struct daemon *d, const struct vi_id *peer)
{
    return !keyring_revoked(d->keyring, peer) && d->net->hooks->foreign.has_ways(d, peer);
}

bool net_reach_may_relay(void *arg, const struct vi_id *from, const struct vi_id *to)
{
    struct daemon *d = arg;
    return relays_for(d, from) && relays_for(d, to);
}

void net_reach_seed(struct daemon *d, const struct vi_id *seed)
{
    (void)vi_id_add(d->net->relays, &d->net->n_relays, MESH_RELAYS, seed);
}

/* Seeds make good relays because everybody can reach them. A host behind a NAT keeps its sessions
 * with them open, since otherwise nobody could relay to it. */
void net_reach_turn(struct daemon *d, vi_time now)
{
    struct mesh *m = mesh_io_core(d->mesh);
    struct mesh_event self = {.kind = MESH_EV_SELF, .self = {.addr = d->net->own_addr}};
    struct mesh_event relays = {.kind = MESH_EV_RELAYS,
                                .relays = {.id = d->net->relays, .n = d->net->n_relays}};
    if (!keyring_revoked(d->keyring, &d->me.id)) { /* else it leaves the others in peace */
        net_seeds_turn(d, now);
        net_nearby_turn(d, now);
        net_check_turn(d, now);
        net_advertised_turn(d, now);
    }
    net_checkup_turn(d, now);
    if (now < d->net->next_reach)
        return;
    d->net->next_reach = now + EVERY;
    net_other_addresses(d, self.self.also);
    (void)mesh_step(m, now, &self);
    (void)mesh_step(m, now, &relays);
    for (unsigned i = 0; mesh_behind_nat(m) && i < d->net->n_relays; i++)
        if (!keyring_revoked(d->keyring, &d->net->relays[i]))
            /* does nothing if there is a session */
            (void)mesh_io_connect(d->mesh, &d->net->relays[i], NULL, NULL);
}

/* ---- `violin reachability` ---- */

struct row {
    struct vi_id id;
    char name[NAME_CAP];
    const char *state; /* NULL: the peer is no member of this domain */
    bool handshaking;
};

static const char *path_text(enum mesh_path_kind kind)
{
    static const char *const text[] = {[MESH_PATH_NONE] = "none",
                                       [MESH_PATH_DIRECT] = "direct",
                                       [MESH_PATH_PUNCHED] = "punched",
                                       [MESH_PATH_RELAYED] = "relayed"};
    return text[kind];
}

const char *net_reach_way(struct daemon *d, const struct vi_id *peer)
{
    struct mesh_path_info p;
    (void)mesh_path_find(mesh_io_core(d->mesh), peer, &p);
    return path_text(p.kind);
}

static void why_text(struct daemon *d, const struct mesh_path_info *p, bool known, char *out,
                     size_t cap)
{
    const char *nat = mesh_behind_nat(mesh_io_core(d->mesh)) ? "; this host is behind a NAT" : "";
    if (p->kind == MESH_PATH_RELAYED || (p->kind == MESH_PATH_NONE && p->why == MESH_WHY_NO_ANSWER))
        snprintf(out, cap, "%s%s", mesh_path_why_text(p->why), nat);
    else if (p->kind != MESH_PATH_NONE)
        out[0] = 0;
    else if (!known || p->why != MESH_WHY_DOWN)
        snprintf(out, cap, "no session was needed yet");
    else if (p->down == MESH_DOWN_IDLE)
        snprintf(out, cap, "the session was not used and has ended; one is made when it is needed");
    else if (p->down == MESH_DOWN_TIMEOUT)
        snprintf(out, cap, "no answer, neither directly nor through another peer%s", nat);
    else
        snprintf(out, cap, "%s", mesh_down_text(p->down));
}

static void write_row(struct daemon *d, struct vi_writer *w, const struct row *r, vi_time now)
{
    struct mesh_path_info p;
    char why[160];
    bool known = mesh_path_find(mesh_io_core(d->mesh), &r->id, &p), loss = p.probes >= PROBES_FEW;
    bool retry = p.kind == MESH_PATH_RELAYED && p.retry != VI_NEVER && p.retry > now;
    struct datapath_path frames;
    bool has_lossy_ports =
        d->datapath && datapath_path(d->datapath, &r->id, &frames) && frames.lossy_ports;

    why_text(d, &p, known, why, sizeof why);
    if (has_lossy_ports && !why[0])
        snprintf(why, sizeof why, "frames avoid %u source port%s, which lost up to %u %%",
                 frames.lossy_ports, frames.lossy_ports == 1 ? "" : "s", frames.loss_pct);
    vi_open_map(w);
    put_id(w, "id", &r->id);
    put_text(w, "name", r->name);
    if (r->state)
        put_text(w, "state", r->state);
    put_text(w, "path", path_text(p.kind));
    if (p.kind == MESH_PATH_RELAYED)
        put_text(w, "via", net_member_name(d, &p.relay));
    if (p.addr.family)
        put_text(w, "address", ADDR_TEXT_OF(&p.addr));
    if (p.rtt)
        put_number(w, "rtt_ms", (double)((p.rtt + 9) / 10) / 100);
    if (loss)
        put_number(w, "loss_pct", 100.0 * p.lost / p.probes);
    if (has_lossy_ports)
        put_uint(w, "port_loss_pct", frames.loss_pct);
    if (p.since)
        put_number(w, "since_s", (double)(now - p.since) / 1e6);
    put_text_if_any(w, "why", why);
    if (retry)
        put_number(w, "direct_tried_in_s", (double)(p.retry - now) / 1e6);
    put_flag(w, "handshaking", r->handshaking);
    vi_close(w);
}

/* Goes through the domain's members, and then through other peers with which there is or was a
 * session. */
struct walk {
    size_t member, peer;
};

static bool next_row(struct daemon *d, struct walk *at, struct row *r)
{
    struct gossip_member m;
    struct mesh_peer_info p;
    memset(r, 0, sizeof *r);
    while (gossip_member_next(d->gossip, &at->member, &m)) {
        if (m.self)
            continue;
        r->id = m.id;
        r->state = gossip_state_text(m.state);
        snprintf(r->name, sizeof r->name, "%s", m.name);
        r->handshaking = mesh_peer_find(mesh_io_core(d->mesh), &m.id, &p) && p.handshaking;
        return true;
    }
    while (mesh_peer_next(mesh_io_core(d->mesh), &at->peer, &p)) {
        if (!p.has_cert || gossip_member_find(d->gossip, &p.id, &m))
            continue;
        r->id = p.id;
        snprintf(r->name, sizeof r->name, "%s.%s", p.cert->host, p.cert->domain);
        r->handshaking = p.handshaking;
        return true;
    }
    return false;
}

static bool is_asked(const struct row *r, const char *want)
{
    size_t n = strlen(want);
    return n == 0 || !strcmp(r->name, want) || (n >= 8 && !strncmp(ID_TEXT_OF(&r->id), want, n));
}

void net_do_reachability(struct daemon *d, struct rpc_call *call)
{
    const char *want = rpc_text(call, "peer");
    struct walk at = {0};
    struct row r;
    uint32_t n = 0;
    vi_time now = daemon_now();
    while (next_row(d, &at, &r))
        n += is_asked(&r, want);
    if (want[0] && n == 0) {
        rpc_error(call, VI_ENOTFOUND, "no other peer is called `%s`; `violin members` lists them",
                  want);
        return;
    }

    struct vi_writer *w = rpc_begin(call);
    vi_write_array(w, n);
    memset(&at, 0, sizeof at);
    while (next_row(d, &at, &r)) {
        if (!is_asked(&r, want))
            continue;
        if (want[0]) /* begin a session with the named peer, so that the next answer knows more */
            (void)net_introduce(d, &r.id, NULL);
        write_row(d, w, &r, now);
    }
    rpc_end(call);
}
