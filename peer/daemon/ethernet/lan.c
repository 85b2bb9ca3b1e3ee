/* Connects a LAN of this host to an environment: `violin env attach ENV INTERFACE`. If two hosts
 * did this with the same LAN, frames would go round in a loop. So hosts send beacons into the LANs
 * that they have attached: see overlay/switch/attachment.h.
 *
 * 1. The agent checks the interface, and returns a socket that receives beacons there.
 *
 * 2. If no other host's beacon comes for ATTACH_LISTEN, the agent puts the interface into the
 * bridge, and the request is answered. Otherwise the request fails, unless it is for a spare.
 *
 * 3. From then on this host sends a beacon every second. When it hears that another host attached
 * the LAN earlier, it takes the interface out of the bridge until that host is silent. Whoever
 * takes the LAN over tells its switches where the guests are now.
 *
 * The store remembers what is attached. After a restart it begins again when the environment is
 * opened: with step 3 if the interface is still in the bridge. */
#include "peer/daemon/ethernet/internal.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "peer/common/link/iface.h"
#include "peer/base/codec.h"
#include "peer/base/err.h"
#include "peer/base/log.h"
#include "peer/base/text.h"
#include "peer/daemon/core/rpc_fields.h"
#include "peer/daemon/envs/named.h"
#include "peer/daemon/ethernet/beacons.h"
#include "peer/daemon/ethernet/declared.h"
#include "peer/daemon/host/witness.h"

#define RETRY (10 * VI_SEC) /* until an interface that failed is tried again */
/* A host that has just started hears of some guests only after it has joined. */
#define ANNOUNCES      3
#define ANNOUNCE_EVERY (2 * VI_SEC)

struct lan {
    struct daemon *d;
    struct vi_id env;
    char iface[16];
    uint64_t rank; /* when it was attached: the older attachment of a LAN stays */
    bool spare;    /* the operator knows that another host may have attached the LAN */
    bool asked;    /* the agent hasn't answered the last request yet */
    bool joined;   /* the agent was last asked to put it into the bridge, not to take it out */
    struct beacons *socket; /* NULL: there is none */
    struct rpc_call *call;  /* `violin env attach`, until it is answered */
    struct attach a;
    char problem[160];
    vi_time retry_at, announce_at;
    unsigned announces; /* that are still due */
    uint64_t heard;
};

/* What the store has of it. */
struct kept_lan {
    char iface[16];
    uint64_t rank;
    bool spare;
};

/* clang-format off */
static const struct codec kept_codec = CODEC(kept_lan, 64, F_TUPLE(
    F_NAME(kept_lan, iface, iface_name_ok),
    F_ANY(kept_lan, rank),
    F_OPTIONAL(F_BOOL(kept_lan, spare))));
/* clang-format on */

static struct lan *lan_of(const struct daemon *d, const struct vi_id *env)
{
    for (unsigned i = 0; i < d->ethernet->lan_places; i++)
        if (d->ethernet->lans[i] && vi_id_equal(&d->ethernet->lans[i]->env, env))
            return d->ethernet->lans[i];
    return NULL;
}

static const char *env_name(struct daemon *d, const struct vi_id *id)
{
    const struct env *e = envs_by_id(d, id);
    return e ? e->def.name : "?";
}

/* ---- the end ---- */

static void stop_listening(struct lan *l)
{
    beacons_close(l->socket);
    l->socket = NULL;
}

static void take_part(struct daemon *d, const struct vi_id *env, bool on)
{
    struct env *e = envs_by_id(d, env);
    if (!e || e->attached == on)
        return;
    e->attached = on;
    if (d->vswitch)
        ethernet_env_changed(d, e);
    envs_publish(d);
}

/* Frees l. */
static void end_lan(struct lan *l)
{
    struct daemon *d = l->d;
    for (unsigned i = 0; i < d->ethernet->lan_places; i++)
        if (d->ethernet->lans[i] == l)
            d->ethernet->lans[i] = NULL;
    take_part(d, &l->env, false);
    stop_listening(l);
    free(l);
}

static void refuse_attachment(struct lan *l, int err, const char *why)
{
    if (l->call)
        rpc_error(l->call, err, "%s", why);
    l->call = NULL;
    end_lan(l);
}

static void write_answer(struct lan *l)
{
    if (l->call) {
        struct vi_writer *w = rpc_begin_map(l->call);
        put_text(w, "environment", env_name(l->d, &l->env));
        put_text(w, "interface", l->iface);
        put_bool(w, "changed", true);
        if (l->spare)
            put_bool(w, "held", !l->joined);
        rpc_end(l->call);
    }
    l->call = NULL;
}

/* ---- the bridge ---- */

struct asked {
    struct daemon *d;
    struct vi_id env;
};

static struct lan *lan_asked(struct asked *q)
{
    struct lan *l = lan_of(q->d, &q->env);
    free(q);
    if (l)
        l->asked = false;
    return l;
}

static void on_parted(void *arg, int err, const char *detail)
{
    struct asked *q = arg;
    struct switch_event out = {.kind = SWITCH_EV_UNPLUGGED, .env = q->env};
    if (err)
        vi_log(VI_LOG_WARN, "attach", "%s", detail);
    else if (q->d->vswitch)
        switch_step(q->d->vswitch, daemon_now(), &out);
    free(q);
}

/* Takes the interface out of the bridge. False if the agent can't be asked now. */
static bool part(struct lan *l)
{
    struct asked *q = calloc(1, sizeof *q);
    if (!q)
        return false;
    *q = (struct asked){l->d, l->env};
    if (!agent_env_detach(host_agent(l->d), &l->env, l->iface, on_parted, q))
        return true;
    free(q);
    return false;
}

static void store_attachment(struct lan *l)
{
    struct kept_lan k = {.rank = l->rank, .spare = l->spare};
    uint8_t b[64];
    snprintf(k.iface, sizeof k.iface, "%s", l->iface);
    daemon_store_put(l->d, STORE_ATTACHED, &l->env, b,
                     codec_encode_fitting(&kept_codec, &k, b, sizeof b));
}

static void on_joined(void *arg, int err, const char *detail)
{
    struct daemon *d = ((struct asked *)arg)->d;
    struct lan *l = lan_asked(arg);
    if (!l)
        return;
    if (err && l->call) {
        refuse_attachment(l, err, detail);
        return;
    }
    if (err) {
        snprintf(l->problem, sizeof l->problem, "%.150s", detail);
        l->joined = false;
        l->retry_at = daemon_now() + RETRY;
        return;
    }
    l->problem[0] = '\0';
    if (l->call)
        store_attachment(l);
    l->announces = ANNOUNCES;
    l->announce_at = 0;
    take_part(d, &l->env, true);
    daemon_tell(d, EVENT_OF_ATTACH, env_name(d, &l->env), "%s is attached to %s", l->iface,
                env_name(d, &l->env));
    write_answer(l);
}

static void ask_bridge(struct lan *l, bool join)
{
    struct asked *q;
    if (!join) {
        if (part(l))
            l->joined = false;
        return; /* if it failed, ethernet_lan_turn() asks again */
    }
    q = calloc(1, sizeof *q);
    if (!q)
        return;
    *q = (struct asked){l->d, l->env};
    if (agent_env_attach(host_agent(l->d), &l->env, l->iface, on_joined, q)) {
        free(q);
        return;
    }
    l->joined = l->asked = true;
}

/* A frame from the TAP passes the bridge to the LAN. One for a guest here would mislead the bridge,
 * so it is sent on the interface itself. */
static void announce(struct lan *l, vi_time now)
{
    struct switch_place at;
    unsigned pos = 0;
    bool forgotten = l->announces-- < ANNOUNCES;
    l->announce_at = now + ANNOUNCE_EVERY;
    while (switch_place_next(l->d->vswitch, &l->env, &pos, &at)) {
        if (at.learned)
            continue;
        if (!vi_id_equal(&at.peer, &l->d->me.id)) {
            datapath_show(l->d->datapath, &l->env, at.mac);
            continue;
        }
        beacons_announce(l->socket, at.mac);
        if (!forgotten) /* the bridge saw the LAN's stations behind the TAP */
            ethernet_announce(l->d, &l->env, at.mac);
        forgotten = true;
    }
}

/* ---- beacons ---- */

static void heard(struct lan *l, const struct attach_beacon *b)
{
    enum attach_state before = l->a.state;
    const char *who;
    char text[260];
    l->heard++;
    attach_heard(&l->a, daemon_now(), b);
    if (l->a.state != ATTACH_HELD || before == ATTACH_HELD)
        return;
    who = net_member_name(l->d, &b->host);
    snprintf(text, sizeof text,
             "the LAN at %s is attached to %s by %s already: a second time would be a loop",
             l->iface, env_name(l->d, &l->env), who);
    if (l->call && !l->spare) {
        vi_text_add(text, sizeof text, ". With `--spare`, this host takes over when that one dies");
        refuse_attachment(l, VI_EEXIST, text);
        return;
    }
    if (l->call) {
        store_attachment(l);
        take_part(l->d, &l->env, true);
        write_answer(l);
    }
    if (l->spare)
        snprintf(text, sizeof text, "%s is a spare for %s, whose LAN %s has attached", l->iface,
                 env_name(l->d, &l->env), who);
    snprintf(l->problem, sizeof l->problem, "%.159s", text);
    ask_bridge(l, false);
    daemon_tell(l->d, EVENT_OF_ATTACH, env_name(l->d, &l->env), "%s", text);
}

static void on_frame(void *arg, const struct attach_beacon *b, const uint8_t *frame)
{
    struct lan *l = arg;
    if (b->kind == ATTACH_BEACON && vi_id_equal(&b->env, &l->env) &&
        beacons_authentic(l->socket, b, frame))
        heard(l, b);
}

/* Somebody has removed the interface. A restart of the host's networking also makes it again, with
 * the same name, and then it is attached again from the beginning. */
static void lost(struct lan *l)
{
    stop_listening(l);
    l->joined = false;
    l->retry_at = daemon_now() + VI_SEC;
}

static void send_beacon(struct lan *l)
{
    struct attach_beacon b = {.env = l->env, .rank = l->rank, .count = (uint64_t)vi_clock_wall()};
    if (!beacons_send(l->socket, b))
        lost(l);
}

/* ---- the beginning ---- */

static void on_socket(void *arg, int err, const char *detail, const struct vi_id *env, int fd)
{
    struct daemon *d = ((struct asked *)arg)->d;
    struct lan *l = lan_asked(arg);
    (void)env;
    if (!l && fd >= 0)
        close(fd);
    if (!l)
        return;
    if (err && l->call) {
        refuse_attachment(l, err, detail);
        return;
    }
    l->socket = err ? NULL : beacons_open(d, fd, on_frame, l);
    if (!l->socket) {
        snprintf(l->problem, sizeof l->problem, "%.150s",
                 err ? detail : "the socket that receives beacons can't be watched");
        l->retry_at = daemon_now() + RETRY;
        return;
    }
    l->problem[0] = '\0';
    attach_begin(&l->a, &d->me.id, l->rank, iface_in_bridge(l->iface, ENV_BRIDGE_OF(&l->env)),
                 daemon_now());
}

static void ask_socket(struct lan *l)
{
    struct asked *q = calloc(1, sizeof *q);
    if (!q)
        return;
    *q = (struct asked){l->d, l->env};
    if (agent_env_listen(host_agent(l->d), &l->env, l->iface, on_socket, q))
        free(q);
    else
        l->asked = true;
}

static struct lan *lan_new(struct daemon *d, const struct vi_id *env, const char *iface,
                           uint64_t rank)
{
    struct lan *l = calloc(1, sizeof *l);
    for (unsigned i = 0; l && i < ENV_MAX; i++)
        if (!d->ethernet->lans[i]) {
            l->d = d;
            l->env = *env;
            l->rank = rank;
            snprintf(l->iface, sizeof l->iface, "%s", iface);
            d->ethernet->lans[i] = l;
            d->ethernet->lan_places += i == d->ethernet->lan_places;
            return l;
        }
    free(l);
    return NULL;
}

static void load_attached(struct daemon *d)
{
    struct kept_lan k;
    struct lan *l;
    for (struct store_rows r = store_rows(d->store, STORE_ATTACHED); store_next(&r);)
        if (!codec_decode(&kept_codec, &k, r.value, r.len) && envs_by_id(d, &r.key) &&
            !lan_of(d, &r.key) && (l = lan_new(d, &r.key, k.iface, k.rank))) {
            l->spare = k.spare;
            take_part(d, &r.key, true); /* the interface may still be in the bridge */
        }
}

void ethernet_lan_env_open(struct daemon *d, const struct env *e)
{
    struct lan *l = lan_of(d, &e->def.id);
    if (!l)
        load_attached(d);
    else if (!l->socket && !l->asked)
        ask_socket(l);
}

void ethernet_lan_env_close(struct daemon *d, const struct env *e)
{
    struct lan *l = lan_of(d, &e->def.id);
    (void)store_delete(d->store, STORE_ATTACHED, &e->def.id);
    if (l)
        refuse_attachment(l, VI_ENOTFOUND, "the environment was removed");
}

/* Frees l. */
static void detach(struct lan *l)
{
    const char *name = env_name(l->d, &l->env);

    (void)store_delete(l->d->store, STORE_ATTACHED, &l->env);
    (void)part(l);
    daemon_tell(l->d, EVENT_OF_ATTACH, name, "%s is no longer attached to %s", l->iface, name);
    end_lan(l);
}

/* The LAN follows the guests of an adopted environment. If it stayed, the originals at a former
 * home that returns would reach it, too. */
static void follow_adoption(struct lan *l)
{
    struct daemon *d = l->d;
    const struct env *successor = envs_successor(d, &l->env);

    if (!successor || l->call || l->asked)
        return;

    struct lan *next =
        lan_of(d, &successor->def.id) ? NULL : lan_new(d, &successor->def.id, l->iface, l->rank);
    if (next) {
        next->spare = l->spare;
        store_attachment(next);
    }
    detach(l);
}

void ethernet_lan_turn(struct daemon *d, vi_time now)
{
    /* what the agent says of the bridges is the cause of most else */
    const char *trouble = agent_client_trouble(host_agent(d));
    bool agents = trouble[0] != 0;
    char declared[400];
    if (ethernet_declared_trouble(d, now, declared, sizeof declared) && !agents)
        trouble = declared;
    for (unsigned i = 0; i < d->ethernet->lan_places; i++)
        if (d->ethernet->lans[i])
            follow_adoption(d->ethernet->lans[i]);
    for (unsigned i = 0; i < d->ethernet->lan_places; i++) {
        struct lan *l = d->ethernet->lans[i];
        const struct env *e = l ? envs_by_id(d, &l->env) : NULL;
        if (!e)
            continue;
        if (!l->socket && !l->asked && e->open && now >= l->retry_at)
            ask_socket(l);
        if (l->socket && attach_tick(&l->a, now))
            send_beacon(l);
        if (l->socket && attach_is_joined(&l->a, now) && !l->joined && !l->asked &&
            now >= l->retry_at)
            ask_bridge(l, true);
        if (l->socket && l->a.state == ATTACH_HELD && l->joined && !l->asked)
            ask_bridge(l, false); /* heard() couldn't reach the agent */
        if (l->socket && l->joined && l->announces && now >= l->announce_at)
            announce(l, now);
        if (l->problem[0] && !l->call && !agents &&
            !(l->spare && l->socket && l->a.state == ATTACH_HELD))
            trouble = l->problem;
    }
    daemon_warn(d, WARN_ATTACH, trouble[0] ? "%s" : NULL, trouble);
}

vi_time ethernet_lan_deadline(const struct daemon *d)
{
    vi_time t = VI_NEVER;
    for (unsigned i = 0; i < d->ethernet->lan_places; i++)
        if (d->ethernet->lans[i] && d->ethernet->lans[i]->socket &&
            attach_deadline(&d->ethernet->lans[i]->a) < t)
            t = attach_deadline(&d->ethernet->lans[i]->a);
    return t;
}

void ethernet_lan_close(struct daemon *d)
{
    for (unsigned i = 0; i < d->ethernet->lan_places; i++)
        if (d->ethernet->lans[i]) {            /* the interface stays in the bridge */
            d->ethernet->lans[i]->call = NULL; /* the control socket is closed already */
            end_lan(d->ethernet->lans[i]);
        }
}

/* ---- commands ---- */

void ethernet_do_env_attach(struct daemon *d, struct rpc_call *call)
{
    const char *iface = rpc_text(call, "interface");
    bool spare = rpc_flag(call, "spare");
    struct env *e;
    struct lan *l;
    if (!(e = envs_named_in_full(d, call)))
        return;
    l = lan_of(d, &e->def.id);
    if (envs_successor(d, &e->def.id)) {
        rpc_error(call, VI_ESTATE, "this domain has adopted it: attach `%s` instead",
                  envs_successor(d, &e->def.id)->def.name);
    } else if (e->def.bridge[0] && iface[0] && !declared_needs_stand_in(d, e)) {
        ethernet_declared_order(d, call, e, iface);
    } else if (l) {
        rpc_error(call, VI_EEXIST,
                  "%s is attached to %s here already, and there can be only one LAN an environment "
                  "and host: use `violin env detach` first",
                  l->iface, e->def.name);
    } else if (e->def.strict) {
        rpc_error(
            call, VI_ESTATE,
            "%s is strict, so that only its guests may send frames: it can't be attached to a LAN",
            e->def.name);
    } else if (!iface_name_ok(iface)) {
        rpc_error(call, VI_EINVAL, "`%s` is no interface's name: `ip link` shows them", iface);
    } else if (host_witness_only(d)) {
        rpc_error(call, VI_ESTATE, "this host " HOST_WITNESS_ONLY ": attach %s on another one",
                  e->def.name);
    } else if (!e->open) {
        rpc_error(call, VI_EAGAIN, "%s has no bridge on this host yet: try again in a moment",
                  e->def.name);
    } else if (!(l = lan_new(d, &e->def.id, iface, (uint64_t)vi_clock_wall()))) {
        rpc_error(call, VI_ENOMEM, "out of memory");
    } else {
        l->call = call;
        l->spare = spare;
        ask_socket(l);
        if (!l->asked)
            refuse_attachment(l, VI_EIO,
                              "the root process can't be asked now: try again in a moment");
    }
}

void ethernet_do_env_detach(struct daemon *d, struct rpc_call *call)
{
    struct env *e = envs_named(d, call);
    struct lan *l = e ? lan_of(d, &e->def.id) : NULL;
    if (!e)
        return;
    if (e->lan.bridge[0]) {
        ethernet_declared_order(d, call, e, "");
        return;
    }
    if (!l || l->call) {
        rpc_error(call, VI_ENOTFOUND, "nothing is attached to %s on this host", e->def.name);
        return;
    }

    struct vi_writer *w = rpc_begin_map(call);
    put_text(w, "environment", e->def.name);
    put_text(w, "interface", l->iface);
    put_bool(w, "changed", true);
    rpc_end(call);
    detach(l);
}

void ethernet_lan_write_env(struct daemon *d, struct vi_writer *w, const struct env *e)
{
    static const char *const state[] = {"listening", "on", "held"};
    const struct lan *l = lan_of(d, &e->def.id);
    ethernet_declared_write_env(d, w, e);
    put_array_of(w, "attached", l ? 1 : 0);
    if (!l)
        return;
    vi_open_map(w);
    put_text(w, "interface", l->iface);
    put_text(w, "state", l->socket ? state[l->a.state] : "absent");
    put_bool(w, "spare", l->spare);
    put_text(w, "why", l->problem);
    put_uint(w, "beacons_heard", l->heard);
    vi_close(w);
}
