/* crowd OWN-STATE FIRST-STATE N: tells a real peer of N further members of its domain, each with a
 * certificate, a summary and a list of environments. It speaks as a member whose own peer is
 * stopped, to the host that has the authority's key. The addresses are those of tests/net/lab.py.
 */
#include <netinet/in.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "gossip/internal.h"
#include "peer/daemon/envs/record.h"
#include "peer/common/keys/identity.h"
#include "peer/daemon/net/mesh_io.h"
#include "policy/policy.h"

#define BATCH 16 /* members between two answers of the peer, so that its socket loses none */

static const struct mesh_addr host1 = {.family = 4, .port = 7411, .ip = {10, 77, 0, 1}};
/* a closed port of the lab's second host */
static const struct gossip_addr nowhere = {.len = 7, .b = {4, 0, 9, 10, 77, 0, 2}};

static struct identity me, first;
static uint8_t authority[64];
static struct mesh_io *mesh;
static struct mesh_trust trust;
static struct vi_rng rng;
static uint8_t datagram[GOSSIP_DATAGRAM_FITS];
static uint32_t answered;

static void need(bool ok, const char *what)
{
    if (ok)
        return;
    fprintf(stderr, "crowd: can't %s\n", what);
    exit(1);
}

static void begin(struct gossip_out *o, enum gossip_type type)
{
    gossip_out_init(o, datagram, sizeof datagram);
    gossip_put_u8(o, GOSSIP_WIRE);
    gossip_put_u8(o, (uint8_t)type);
}

static void tell(const struct gossip_out *o)
{
    need(!o->full && !mesh_io_send(mesh, &first.id, MESH_CHANNEL_GOSSIP, o->p, o->len), "send");
}

static void tell_word(struct identity *who, unsigned n, uint64_t incarnation)
{
    struct gossip_statement st = {.id = who->id, .incarnation = incarnation, .addr = nowhere};
    uint8_t cert[CERT_MAX], sig[GOSSIP_SIG], text[GOSSIP_DATAGRAM_FITS];
    struct cert c = me.cert;
    struct gossip_out o;
    size_t len;
    st.name_len = (uint8_t)snprintf(c.host, sizeof c.host, "one-of-a-very-large-crowd-%u", n);
    memcpy(st.name, c.host, st.name_len);
    memcpy(c.ed, who->ed_pk, sizeof c.ed);
    memcpy(c.x, who->x_pk, sizeof c.x);
    need(!cert_issue(&c, authority) && !cert_encode(&c, cert, sizeof cert, &len), "certify");
    st.cert_tag = gossip_cert_tag(cert, len);
    gossip_out_init(&o, text, sizeof text);
    gossip_put(&o, "violin member", sizeof "violin member");
    gossip_put_statement(&o, &st);
    crypto_sign_detached(sig, NULL, text, o.len, who->ed_sk);
    begin(&o, GOSSIP_GOSSIP);
    gossip_put_full(&o, &st, sig, who->ed_pk, cert, len);
    tell(&o);
}

static void put_value(struct gossip_out *o, uint8_t kind, const struct vi_id *id,
                      const uint8_t *bytes, int len)
{
    need(len > 0, "encode");
    gossip_put_u8(o, kind);
    gossip_put(o, id->b, VI_ID_SIZE);
    if (kind)
        gossip_put(o, id->b, VI_ID_SIZE);
    gossip_put_u64(o, 1);
    gossip_put_u32(o, 0);
    gossip_put_u16(o, (uint16_t)len);
    gossip_put(o, bytes, (size_t)len);
}

/* None of them has room for a guest. */
static void tell_values(const struct identity *who)
{
    const struct policy_load full = {.capacity_pct = 400, .demand_pct = 400, .total_kb = 1 << 24};
    struct env_takes_part list = {.version = 1};
    uint8_t b[ENV_RECORD_MAX];
    struct gossip_out o;
    memcpy(list.key, who->ed_pk, sizeof list.key);
    begin(&o, GOSSIP_VALUES);
    put_value(&o, 0, &who->id, b, policy_summary_encode(&full, b, sizeof b));
    put_value(&o, ENV_RECORD_TAKES_PART, &who->id, b,
              encode_signed(env_takes_part, &list, who->ed_sk, b, sizeof b));
    tell(&o);
}

static void on_deliver(void *arg, const struct vi_id *from, unsigned channel, const uint8_t *data,
                       size_t len)
{
    struct gossip_cur c;
    (void)arg, (void)from;
    gossip_cur_init(&c, data, len);
    if (channel == MESH_CHANNEL_GOSSIP && gossip_get_u8(&c) && gossip_get_u8(&c) == GOSSIP_ACK)
        answered = gossip_get_u32(&c);
}

static void on_up(void *arg, const struct vi_id *peer, const struct cert *c,
                  const struct mesh_addr *at)
{
    (void)arg, (void)peer, (void)c, (void)at;
}

static void on_down(void *arg, const struct vi_id *peer, enum mesh_down why, int err)
{
    (void)arg, (void)peer, (void)err;
    need(why != MESH_DOWN_REFUSED, "get a session");
}

static void on_keys(void *arg, const struct mesh_keys *keys)
{
    (void)arg, (void)keys;
}

static void wait_for_peer(uint32_t seq)
{
    struct gossip_out o;
    for (unsigned ms = 0; answered != seq; ms++) {
        need(ms < 120000, "reach the peer");
        if (ms % 1000 == 0) {
            begin(&o, GOSSIP_PING);
            gossip_put_u32(&o, seq);
            tell(&o);
        }
        mesh_io_pump(mesh, vi_clock_boottime());
        uv_sleep(1);
        mesh_io_drain(mesh);
    }
}

static void open_mesh(void)
{
    const struct mesh_io_hooks hooks = {
        .deliver = on_deliver, .up = on_up, .down = on_down, .keys = on_keys};
    struct mesh_config c = {.has_cert = true,
                            .cert = me.cert,
                            .trust = &trust,
                            .trusts = 1,
                            .wall_minus_now = vi_clock_wall() - vi_clock_boottime()};
    vi_rng_seed(&rng, (uint64_t)vi_clock_wall());
    memcpy(trust.domain, me.cert.domain, sizeof trust.domain);
    memcpy(trust.authority, me.authority, sizeof trust.authority);
    memcpy(c.secret, me.x_sk, sizeof c.secret);
    mesh = mesh_io_open(uv_default_loop(), socket(AF_INET, SOCK_DGRAM | SOCK_NONBLOCK, 0),
                        socket(AF_INET, SOCK_DGRAM | SOCK_NONBLOCK, 0), &c, &rng, &hooks);
    need(mesh && !mesh_io_connect(mesh, &first.id, first.x_pk, &host1), "open a session");
}

int main(int argc, char **argv)
{
    unsigned n = argc == 4 ? (unsigned)atoi(argv[3]) : 0;
    char why[256];
    size_t len;
    need(n > 0 && n < GOSSIP_MEMBERS_MAX, "understand that: use `crowd OWN-STATE FIRST-STATE N`");
    need(sodium_init() >= 0 && !identity_load(&me, argv[1], why, sizeof why) &&
             !identity_load(&first, argv[2], why, sizeof why) &&
             !identity_read_file(argv[2], "authority", authority, sizeof authority, &len),
         "read the keys");
    open_mesh();
    for (unsigned k = 0; k < n; k++) {
        struct identity who;
        if (k % BATCH == 0) {
            wait_for_peer(k + 1);
            tell_word(&me, n, 1000000 + k); /* refutes whatever the peer suspects of us */
        }
        identity_generate(&who);
        tell_word(&who, k, 1);
        tell_values(&who);
    }
    wait_for_peer(n + 1);
    return 0;
}
