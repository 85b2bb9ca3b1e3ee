/* Joins a client's connection to a guest's console or screen, on this host or another.
 *
 * The guest's host keeps the agent's socket under a random ticket. The client gives that ticket to
 * its own host, which opens a bulk stream with it; the guest's host then opens one back. Each host
 * has a relay between its plain socket and a pair, whose far end both streams use:
 *
 *     client - relay - pair = two bulk streams = pair - relay - agent
 *
 * An end travels along this chain behind the last bytes. Streams are only cut short if the other
 * host is gone, or has lost its right. */
#include "peer/daemon/remote/internal.h"

#include <fcntl.h>
#include <sodium.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "peer/base/err.h"
#include "peer/base/file.h"
#include "peer/daemon/remote/relay.h"
#include "peer/daemon/federation/visitors.h"

#define TUNNELS_MOST 32            /* of each role */
#define TICKET_LASTS (30 * VI_SEC) /* also the wait for the stream back */
#define LABEL        "console"

enum role { AT_GUEST, AT_CLIENT };

struct purpose {
    char label[sizeof LABEL];
    struct vi_id ticket;
};

struct tunnel {
    LIST_ENTRY(tunnel) link;
    struct daemon *d;
    enum role role;
    struct vi_id ticket, peer; /* peer: zero until a stream is begun */
    vi_time until;             /* without a relay, it ends then */
    int guest;                 /* AT_GUEST, until there is a relay; else -1 */
    struct rpc_call *call;     /* AT_CLIENT, until there is a relay */
    int near, far;             /* the pair; near is -1 once the relay has it */
    struct relay *relay;
    struct dial *out;
    bool in, over;
};

/* ---- a tunnel's life ---- */

/* NULL: the call has its error. */
static struct tunnel *add(struct daemon *d, struct rpc_call *call, enum role role)
{
    struct tunnel *t;
    unsigned n = 0;
    int pair[2];
    LIST_FOREACH (t, &d->remote->tunnels, link)
        n += t->role == role && !t->over;
    if (n >= TUNNELS_MOST) {
        rpc_error(call, VI_EFULL, "%s has reached its limit of %d open consoles and screens",
                  d->me.name, TUNNELS_MOST);
        return NULL;
    }
    if (!(t = malloc(sizeof *t)) || bulk_pair(pair)) {
        rpc_error(call, VI_ENOMEM, "%s is out of memory or descriptors", d->me.name);
        free(t);
        return NULL;
    }

    *t = (struct tunnel){.d = d, .role = role, .guest = -1, .near = pair[0], .far = pair[1]};
    t->until = daemon_now() + TICKET_LASTS;
    LIST_INSERT_HEAD(&d->remote->tunnels, t, link);
    return t;
}

/* The streams go on until they have carried what the relay has given them. */
static void end(struct tunnel *t, const char *why)
{
    if (t->call)
        rpc_error(t->call, VI_EIO, "no stream to %s can be opened: %s",
                  net_member_name(t->d, &t->peer), why);
    t->call = NULL;
    relay_close(t->relay);
    t->relay = NULL;
    file_close_once(&t->guest);
    file_close_once(&t->near);
    file_close_once(&t->far);
    t->over = true;
}

static void cut(struct tunnel *t, const char *why)
{
    end(t, why);
    if (t->out)
        net_dial_cancel(t->out);
    if (t->in)
        bulk_server_cancel(net_bulk(t->d), t);
}

/* One that still waits for its other side. */
static struct tunnel *find(struct daemon *d, const struct vi_id *ticket)
{
    struct tunnel *t;
    LIST_FOREACH (t, &d->remote->tunnels, link)
        if (!t->over && !t->relay && !sodium_memcmp(&t->ticket, ticket, sizeof *ticket))
            return t;
    return NULL;
}

/* Answers the client, whose connection carries the guest's bytes from then on. */
static int take_client(struct rpc_call *call)
{
    rpc_begin_map(call);
    return rpc_end_and_take(call);
}

static void start_relay(struct tunnel *t)
{
    int plain = t->call ? take_client(t->call) : file_take(&t->guest);
    t->call = NULL;
    if (plain >= 0)
        t->relay = relay_open(&t->d->loop, plain, file_take(&t->near));
    if (!t->relay)
        end(t, "");
}

/* ---- streams ---- */

static void on_out_over(void *arg, int err, const char *why, uint64_t bytes)
{
    struct tunnel *t = arg;
    (void)err, (void)bytes;
    t->out = NULL;
    if (t->role == AT_GUEST || !t->relay)
        end(t, why); /* else the guest's last output may still be on its way */
}

static void on_in_over(void *arg, int err, const char *why, uint64_t bytes)
{
    struct tunnel *t = arg;
    (void)err, (void)why, (void)bytes;
    t->in = false;
    if (!t->over)
        shutdown(t->far, SHUT_WR);
}

static void dial(struct tunnel *t)
{
    struct purpose p = {LABEL, t->ticket};
    char why[160] = "there are no more descriptors";
    int fd = fcntl(t->far, F_DUPFD_CLOEXEC, 0);
    if (fd >= 0)
        t->out = net_dial(t->d, &t->peer, &p, sizeof p, fd, 0, on_out_over, t, why, sizeof why);
    if (!t->out)
        end(t, why);
}

/* A host of another domain has got its ticket only for a guest of that domain. */
static bool may_view(struct daemon *d, const struct vi_id *host)
{
    return remote_member_operates(d, host) || visit_may(d, host, RPC_OPERATE) != VI_EAUTH;
}

static struct tunnel *meant_by(struct daemon *d, const struct vi_id *from, const uint8_t *purpose,
                               size_t len)
{
    struct purpose p;
    if (len != sizeof p || memcmp(purpose, LABEL, sizeof LABEL) != 0)
        return NULL;

    memcpy(&p, purpose, sizeof p);
    struct tunnel *t = find(d, &p.ticket);
    if (t && (t->role == AT_GUEST ? may_view(d, from) : vi_id_equal(from, &t->peer)))
        return t;
    return NULL;
}

bool remote_tunnel_expects(struct daemon *d, const struct vi_id *from, const uint8_t *purpose,
                           size_t len)
{
    return meant_by(d, from, purpose, len) != NULL;
}

int remote_tunnel_stream(struct daemon *d, const struct vi_id *from, const uint8_t *purpose,
                         size_t len, bulk_done **done, void **done_arg)
{
    struct tunnel *t = meant_by(d, from, purpose, len);
    if (!t)
        return -1;

    t->peer = *from;
    if (t->role == AT_GUEST)
        dial(t);
    if (!t->over)
        start_relay(t);
    int fd = t->over ? -1 : fcntl(t->far, F_DUPFD_CLOEXEC, 0);
    if (fd < 0) {
        cut(t, "");
        return -1;
    }

    t->in = true;
    *done = on_in_over;
    *done_arg = t;
    return fd;
}

/* ---- for the methods ---- */

bool remote_tunnel_offer(struct daemon *d, struct rpc_call *call, int guest, struct vi_id *ticket)
{
    struct tunnel *t = add(d, call, AT_GUEST);
    if (!t) {
        close(guest);
        return false;
    }

    t->guest = guest;
    vi_rng_id(&d->rng, &t->ticket);
    *ticket = t->ticket;
    return true;
}

void remote_tunnel_join(struct daemon *d, struct rpc_call *call, const struct vi_id *host,
                        const struct vi_id *ticket)
{
    struct tunnel *here = find(d, ticket), *t;
    if (vi_id_equal(host, &d->me.id) ? !here || here->role != AT_GUEST : here != NULL) {
        rpc_error(call, VI_ENOTFOUND, "that ticket is used, too old, or another host's");
        return;
    }
    if (!(t = add(d, call, AT_CLIENT)))
        return;

    t->call = call;
    t->ticket = *ticket;
    if (!here) {
        t->peer = *host;
        dial(t);
        return;
    }

    /* The two relays share one pair. */
    file_close_once(&t->near);
    t->near = file_take(&here->far);
    start_relay(here);
    start_relay(t);
}

static struct tunnel *joined(const struct daemon *d, const struct vi_id *ticket)
{
    struct tunnel *t;
    LIST_FOREACH (t, &d->remote->tunnels, link)
        if (t->role == AT_CLIENT && !t->over && vi_id_equal(&t->ticket, ticket))
            return t;
    return NULL;
}

bool remote_tunnel_is_joined(const struct daemon *d, const struct vi_id *ticket)
{
    return joined(d, ticket) != NULL;
}

void remote_tunnel_cut(struct daemon *d, const struct vi_id *ticket)
{
    struct tunnel *t = joined(d, ticket);
    if (t)
        cut(t, "the right to it has ended");
}

/* ---- the turn ---- */

static bool has_lost_its_peer(const struct tunnel *t)
{
    struct gossip_member m;
    struct cert c;
    if (vi_id_is_zero(&t->peer))
        return false;

    if (t->role == AT_GUEST && !may_view(t->d, &t->peer))
        return true;
    return gossip_member_find(t->d->gossip, &t->peer, &m) ? !member_may_live(&m)
                                                          : !net_foreign(t->d, &t->peer, &c);
}

void remote_tunnels_turn(struct daemon *d, vi_time now)
{
    struct tunnel *next;
    for (struct tunnel *t = LIST_FIRST(&d->remote->tunnels); t; t = next) {
        next = LIST_NEXT(t, link);
        if (has_lost_its_peer(t))
            cut(t, "it is absent");
        else if (!t->over && !t->relay && now >= t->until)
            cut(t, "it opens no stream back");
        else if (t->relay && !relay_turn(t->relay, now))
            end(t, "");

        if (t->over && !t->out && !t->in) {
            LIST_REMOVE(t, link);
            free(t);
        }
    }
}

void remote_tunnels_close(struct daemon *d)
{
    struct tunnel *t;
    if (!d->remote)
        return;

    LIST_FOREACH (t, &d->remote->tunnels, link)
        cut(t, "Violin stops");
}

void remote_tunnels_free(struct daemon *d)
{
    while (!LIST_EMPTY(&d->remote->tunnels)) {
        struct tunnel *t = LIST_FIRST(&d->remote->tunnels);
        LIST_REMOVE(t, link);
        free(t);
    }
}
