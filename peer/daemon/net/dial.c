/* Tries the ways to open a bulk stream: DIRECT, then REVERSE, then RELAY. A way that is refused or
 * doesn't open in time leads to the next, and the last one's error is the dial's. Once a stream is
 * open, its end is the end of the dial, and no other way is tried. If it resumes, its own way is
 * tried again and again while its connection is broken.
 *
 * Bodies of the questions, in bytes: CALL_CONNECT has the kind (1), a token (16), the relay's id
 * (16, zero for BULK_REVERSE) and the stream's purpose. CALL_SPLICE has a token (16) and the id of
 * the other peer (16). */
#include "peer/daemon/net/internal.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "peer/base/err.h"
#include "peer/base/log.h"
#include "peer/daemon/net/dial.h"

#define DIRECT_TIME     (6 * VI_SEC)
#define DIRECT_UNLIKELY (2 * VI_SEC) /* the peer is behind a NAT, or relayed */
#define REVERSE_TIME    (4 * VI_SEC)
#define RELAY_TIME      (10 * VI_SEC)
#define REFUSALS_MAX    3 /* in a row, and the receiver is taken to be gone */
#define CONNECT_HEAD    (1 + BULK_TOKEN + VI_ID_SIZE)

enum stage { DIRECT, REVERSE, RELAY };

struct dial {
    struct daemon *d;
    struct vi_id peer, relay;
    uint8_t x[CERT_KEY], purpose[STREAM_PURPOSE], token[BULK_TOKEN];
    size_t purpose_len;
    int fd; /* each attempt gets a duplicate */
    uint64_t bandwidth;
    enum stage stage;
    struct mesh_addr tried; /* for a direct connection */
    bool had_path;          /* datagrams went there at that time */
    struct bulk *bulk;
    vi_time silence;
    bool packs, resumes;
    struct pack_options pack;
    struct bulk *again; /* a new connection for `bulk` is being made */
    bool splicing;      /* or the relay is asked for one */
    unsigned refusals;
    bool cancelled, over;
    bool silent;     /* the peer's TCP port can't be reached from here */
    unsigned asking; /* open questions; the dial isn't freed before they end */
    bulk_done *done;
    void *arg;
};

static void attempt(struct dial *l, const char *why);

/* ---- where a peer listens ---- */

/* Streams use the same port as datagrams, so the address is the one that the peer's datagrams come
 * from, or the one that it states. *likely: a direct connection should work. */
static bool address_of(struct daemon *d, const struct vi_id *peer, struct mesh_addr *to,
                       bool *likely)
{
    struct mesh_path_info path;
    struct gossip_member m;
    *likely = mesh_path_find(mesh_io_core(d->mesh), peer, &path) && path.kind == MESH_PATH_DIRECT;
    memset(to, 0, sizeof *to);
    if (*likely)
        *to = path.addr;
    else if (gossip_member_find(d->gossip, peer, &m))
        net_gossip_addr(to, &m.addr);
    else if (path.kind == MESH_PATH_PUNCHED) /* a host of another domain */
        *to = path.addr;
    return to->family != 0;
}

/* How much payload a TCP segment to this peer may have. Where ICMP is filtered, or a switch passes
 * less than the network cards, TCP would only find out by losing all. While the path hasn't been
 * measured, it is what any path carries. */
static unsigned segment_of(struct daemon *d, const struct vi_id *peer)
{
    return d->datapath ? datapath_measure(d->datapath, peer) - 12 /* TCP's header is longer */ : 0;
}

/* The peer's static key, from its certificate: a member's is in the gossip, and that of another
 * domain's host is in the session. */
static bool key_of(struct daemon *d, const struct vi_id *peer, uint8_t x[CERT_KEY])
{
    struct mesh_peer_info info;
    struct gossip_member m;
    struct cert c;
    if (gossip_member_find(d->gossip, peer, &m) && cert_decode(&c, m.cert, m.cert_len) == 0)
        memcpy(x, c.x, CERT_KEY);
    else if (mesh_peer_find(mesh_io_core(d->mesh), peer, &info) && info.has_cert)
        memcpy(x, info.cert->x, CERT_KEY);
    else
        return false;
    return true;
}

/* ---- the end ---- */

static void free_if_unused(struct dial *l)
{
    if (!l->over || l->asking || l->again)
        return;
    free(l);
}

static void end_dial(struct dial *l, int err, const char *why, uint64_t bytes)
{
    bulk_done *done = l->done;
    void *arg = l->arg;
    close(l->fd);
    l->over = true;
    if (l->again)
        bulk_cancel(l->again);
    free_if_unused(l);
    done(arg, err, why, bytes);
}

/* No way has led to a stream. Messages go by UDP, so that only a stream notices that a firewall
 * lets no TCP through. */
static void end_unopened(struct dial *l, int err, const char *why)
{
    char text[160];
    struct mesh_addr to;
    bool likely;
    if (l->silent && address_of(l->d, &l->peer, &to, &likely)) {
        snprintf(text, sizeof text,
                 "%s can't be reached by TCP at %s: firewalls must allow TCP and UDP on that port",
                 net_member_name(l->d, &l->peer), ADDR_TEXT_OF(&to));
        why = text;
    }
    end_dial(l, err, why, 0);
}

static void on_done(void *arg, int err, const char *why, uint64_t bytes)
{
    struct dial *l = arg;
    bool open = bulk_opened(l->bulk);
    char text[160];
    l->bulk = NULL;
    if (!open && l->stage == DIRECT)
        l->silent = err == VI_EIO || err == VI_ETIMEDOUT;
    /* Whatever went wrong before the stream was open, the next way is tried: another machine may
     * have that address. */
    if (l->cancelled || open) {
        end_dial(l, l->cancelled ? VI_ECANCELED : err, why, bytes);
        return;
    }
    if (l->stage == RELAY) {
        end_unopened(l, err, why);
        return;
    }
    snprintf(text, sizeof text, "%s", why);
    l->stage++;
    attempt(l, text);
}

void net_dial_cancel(struct dial *l)
{
    l->cancelled = true;
    if (l->bulk)
        bulk_cancel(l->bulk);
}

uint64_t net_dial_bytes(const struct dial *l)
{
    return l->bulk ? bulk_bytes(l->bulk) : 0;
}

void net_dial_figures(const struct dial *l, struct bulk_figures *f)
{
    *f = (struct bulk_figures){0};
    if (l->bulk)
        bulk_figures(l->bulk, f);
}

vi_time net_dial_carried_at(const struct dial *l)
{
    return l->bulk ? bulk_carried_at(l->bulk) : 0;
}

bool net_dial_strays(const struct dial *l)
{
    struct mesh_addr advertised;

    if (!net_advertised_address(l->d, &l->peer, &advertised))
        return false;
    /* If only datagrams passed there, a new stream would take the same detour. */
    return !mesh_addr_equal(&l->tried, &advertised) || (l->stage != DIRECT && !l->had_path);
}

void net_dial_limit(struct dial *l, uint64_t bandwidth)
{
    l->bandwidth = bandwidth;
    if (l->bulk)
        bulk_limit(l->bulk, bandwidth);
}

/* ---- a new connection for an open stream ---- */

static bool is_open(const struct dial *l)
{
    return l->bulk && bulk_opened(l->bulk);
}

static void on_broken(void *arg)
{
    struct dial *l = arg;
    if (l->again || l->splicing)
        return;
    bulk_resume_purpose(l->bulk, l->purpose);
    l->purpose_len = BULK_RESUME_PURPOSE;
    attempt(l, NULL);
}

static void count_refusal(struct dial *l)
{
    if (l->bulk && ++l->refusals >= REFUSALS_MAX)
        bulk_stays_broken(l->bulk);
}

static void on_again_done(void *arg, int err, const char *why, uint64_t bytes)
{
    struct dial *l = arg;
    (void)why;
    (void)bytes;

    l->again = NULL;
    if (err == VI_EREFUSED)
        count_refusal(l);
    if (!err) {
        l->refusals = 0;
        vi_log(VI_LOG_INFO, "stream", "to %s: the connection broke, and a new one is made",
               net_member_name(l->d, &l->peer));
    }
    free_if_unused(l);
}

/* ---- attempts ---- */

static bulk_done *done_of(const struct dial *l)
{
    return is_open(l) ? on_again_done : on_done;
}

/* Takes the connection that is being made, and returns it. b may be NULL. */
static struct bulk *begun(struct dial *l, struct bulk *b, vi_time within)
{
    if (!b)
        return NULL;
    bulk_open_within(b, within);
    if (is_open(l)) {
        bulk_continues(b, l->bulk);
        return l->again = b;
    }
    bulk_allow_silence(b, l->silence);
    if (l->packs)
        bulk_pack(b, &l->pack, l->resumes ? on_broken : NULL);
    return l->bulk = b;
}

void net_dial_allow_silence(struct dial *l, vi_time span)
{
    l->silence = span;
    bulk_allow_silence(l->bulk, span);
}

void net_dial_pack(struct dial *l, const struct pack_options *o, bool resumes)
{
    l->packs = true;
    l->resumes = resumes;
    l->pack = *o;
    bulk_pack(l->bulk, o, resumes ? on_broken : NULL);
}

/* The other side has answered a question. If it refuses, this way is given up at once. */
static void answered(struct dial *l, enum stage stage, int err)
{
    l->asking--;
    if (err && !l->over && l->stage == stage && l->bulk && !bulk_opened(l->bulk))
        bulk_cancel(l->bulk);
    if (err == VI_EREFUSED && l->again) {
        bulk_cancel(l->again);
        count_refusal(l);
    }
    free_if_unused(l);
}

static void on_reverse_answer(void *arg, int err, const uint8_t *body, size_t len)
{
    (void)body;
    (void)len;
    answered(arg, REVERSE, err);
}

static void on_join_answer(void *arg, int err, const uint8_t *body, size_t len)
{
    (void)body;
    (void)len;
    answered(arg, RELAY, err);
}

static int ask_for_help(struct dial *l, const struct vi_id *whom, unsigned method,
                        const uint8_t *body, size_t len, call_done *done)
{
    int err = calls_ask(l->d->calls, daemon_now(), whom, method, body, len, done, l);
    l->asking += err == 0;
    return err;
}

static int ask_to_connect(struct dial *l, enum bulk_hello kind)
{
    uint8_t body[CONNECT_HEAD + STREAM_PURPOSE] = {(uint8_t)kind};
    memcpy(body + 1, l->token, BULK_TOKEN);
    memcpy(body + 1 + BULK_TOKEN, l->relay.b, VI_ID_SIZE);
    memcpy(body + CONNECT_HEAD, l->purpose, l->purpose_len);
    return ask_for_help(l, &l->peer, CALL_CONNECT, body, CONNECT_HEAD + l->purpose_len,
                        kind == BULK_JOIN ? on_join_answer : on_reverse_answer);
}

static int copy_fd(const struct dial *l)
{
    return fcntl(l->fd, F_DUPFD_CLOEXEC, 0);
}

static void direct(struct dial *l)
{
    struct daemon *d = l->d;
    struct mesh_addr to;
    bool likely;
    int fd = copy_fd(l);
    (void)address_of(d, &l->peer, &to, &likely); /* without an address this way fails at once */
    l->tried = to;
    l->had_path = likely;
    if (fd >= 0)
        (void)begun(l,
                    bulk_send(&d->loop, &d->net->mesh_cfg, &d->rng, &to, segment_of(d, &l->peer),
                              l->x, &l->peer, l->purpose, l->purpose_len, fd, l->bandwidth,
                              done_of(l), l),
                    likely ? DIRECT_TIME : DIRECT_UNLIKELY);
}

static void reverse(struct dial *l)
{
    struct bulk *b = NULL;
    int fd = copy_fd(l);
    vi_rng_bytes(&l->d->rng, l->token, sizeof l->token);
    if (fd >= 0)
        b = bulk_send_await(l->d->net->bulk, l->token, l->x, &l->peer, l->purpose, l->purpose_len,
                            fd, l->bandwidth, done_of(l), l);
    if (begun(l, b, REVERSE_TIME) && ask_to_connect(l, BULK_REVERSE))
        bulk_cancel(b);
}

static bool join_at_relay(struct dial *l, const struct mesh_addr *to)
{
    struct daemon *d = l->d;
    struct bulk *b = NULL;
    int fd = copy_fd(l);
    if (fd >= 0)
        b = bulk_send_through(&d->loop, &d->net->mesh_cfg, &d->rng, to, segment_of(d, &l->relay),
                              l->token, l->x, &l->peer, l->purpose, l->purpose_len, fd,
                              l->bandwidth, done_of(l), l);
    if (begun(l, b, RELAY_TIME) && ask_to_connect(l, BULK_JOIN))
        bulk_cancel(b);
    return b != NULL;
}

/* The relay has answered. If it agrees, it now waits for both sides to connect. */
static void on_splice(void *arg, int err, const uint8_t *body, size_t len)
{
    struct dial *l = arg;
    struct daemon *d = l->d;
    struct mesh_addr to;
    bool likely;
    (void)body;
    (void)len;
    l->asking--;
    l->splicing = false;
    if (l->over || is_open(l)) {
        if (!l->over && !err && address_of(d, &l->relay, &to, &likely))
            (void)join_at_relay(l, &to);
        free_if_unused(l);
        return;
    }
    if (l->cancelled) {
        end_dial(l, VI_ECANCELED, "given up", 0);
        return;
    }
    if (err || !address_of(d, &l->relay, &to, &likely)) {
        end_unopened(l, err ? err : VI_ENOTFOUND,
                     err ? "neither host can connect to the other, and the relay refuses"
                         : "neither host can connect to the other");
        return;
    }
    if (!join_at_relay(l, &to))
        end_dial(l, VI_ENOMEM, "out of memory", 0);
}

static int through_relay(struct dial *l)
{
    uint8_t body[BULK_TOKEN + VI_ID_SIZE];
    if (!mesh_relay_for(mesh_io_core(l->d->mesh), daemon_now(), &l->peer, &l->relay))
        return VI_ENOTFOUND;
    vi_rng_bytes(&l->d->rng, l->token, sizeof l->token);
    memcpy(body, l->token, BULK_TOKEN);
    memcpy(body + BULK_TOKEN, l->peer.b, VI_ID_SIZE);
    int err = ask_for_help(l, &l->relay, CALL_SPLICE, body, sizeof body, on_splice);
    l->splicing = !err;
    return err;
}

/* Tries the way that l->stage names. why: what went wrong with the one before, or NULL. */
static void attempt(struct dial *l, const char *why)
{
    static const char *const how[] = {"directly", "the other way round", "through a relay"};
    if (why)
        vi_log(VI_LOG_INFO, "stream", "to %s: %s; trying %s now", net_member_name(l->d, &l->peer),
               why, how[l->stage]);
    if (l->stage == DIRECT)
        direct(l);
    else if (l->stage == REVERSE)
        reverse(l);
    else if (through_relay(l) && !is_open(l)) {
        end_unopened(l, VI_EIO, why ? why : "neither host can connect to the other");
        return;
    }
    /* If the first attempt can't begin, net_dial() returns the error. */
    if (!l->bulk && l->stage != RELAY && why)
        end_dial(l, VI_ENOMEM, "out of memory", 0);
}

struct dial *net_dial(struct daemon *d, const struct vi_id *peer, const void *purpose, size_t len,
                      int fd, uint64_t bandwidth, bulk_done *done, void *arg, char *why, size_t cap)
{
    struct dial *l = calloc(1, sizeof *l);
    uint8_t x[CERT_KEY];
    if (!key_of(d, peer, x) || len > sizeof l->purpose) {
        snprintf(why, cap, "the destination host isn't known any more");
        goto fail;
    }
    snprintf(why, cap, "out of memory");
    if (!l)
        goto fail;
    *l = (struct dial){.d = d,
                       .peer = *peer,
                       .purpose_len = len,
                       .fd = fd,
                       .bandwidth = bandwidth,
                       .done = done,
                       .arg = arg};
    memcpy(l->x, x, sizeof l->x);
    memcpy(l->purpose, purpose, len);
    attempt(l, NULL);
    if (l->bulk)
        return l;
fail:
    free(l);
    close(fd);
    return NULL;
}

/* ---- questions of other peers ---- */

int net_dial_connect(struct daemon *d, const struct vi_id *from, const uint8_t *body, size_t len)
{
    struct vi_id whom = *from;
    struct mesh_addr to;
    bool likely;
    if (len < CONNECT_HEAD + VI_ID_SIZE || (body[0] != BULK_REVERSE && body[0] != BULK_JOIN))
        return VI_EPROTO;
    if (keyring_revoked(d->keyring, from) || !d->net->bulk ||
        !(bulk_server_resumes(d->net->bulk, from, body + CONNECT_HEAD, len - CONNECT_HEAD) ||
          d->net->hooks->expects(d, from, body + CONNECT_HEAD, len - CONNECT_HEAD)))
        return VI_EREFUSED;
    if (body[0] == BULK_JOIN)
        memcpy(whom.b, body + 1 + BULK_TOKEN, VI_ID_SIZE);
    if (!address_of(d, &whom, &to, &likely))
        return VI_ENOTFOUND;
    return bulk_server_dial(d->net->bulk, &to, segment_of(d, &whom),
                            body[0] == BULK_JOIN ? BULK_JOIN : BULK_REVERSE, body + 1);
}

int net_dial_splice(struct daemon *d, const struct vi_id *from, const uint8_t *body, size_t len)
{
    struct mesh_path_info path;
    struct vi_id other;
    if (len != BULK_TOKEN + VI_ID_SIZE)
        return VI_EPROTO;
    memcpy(other.b, body + BULK_TOKEN, VI_ID_SIZE);
    if (!d->cfg.relay_bandwidth || !d->net->bulk || !net_reach_may_relay(d, from, &other))
        return VI_EREFUSED;
    if (!mesh_path_find(mesh_io_core(d->mesh), &other, &path) || path.kind == MESH_PATH_NONE)
        return VI_ENOTFOUND;
    return bulk_server_splice(d->net->bulk, body, (uint64_t)d->cfg.relay_bandwidth * 1024);
}
