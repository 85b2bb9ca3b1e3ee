/* Checks with other members whether they reach this host at the address that they are told. If they
 * don't, the address is corrected, or it is a warning if the operator has set it. See echo.h. */
#include "peer/daemon/net/internal.h"

#include <sodium.h>
#include <stdio.h>
#include <string.h>

#include "peer/base/err.h"

#define ANSWER_TIME  (4 * VI_SEC)  /* for the question, its repetitions and the echo */
#define AGAIN        (2 * VI_SEC)  /* after an echo that didn't come */
#define NOBODY       (30 * VI_SEC) /* nobody could be asked */
#define GOOD_FOR     (10 * VI_MIN)
#define MISSES       3
#define ECHOES_APART (20 * VI_MSEC) /* so this host sends at most 50 echoes a second */

int net_check_answer(struct daemon *d, const struct vi_id *from, const uint8_t *body, size_t len,
                     uint8_t *out)
{
    struct echo_answer a = {0};
    struct mesh_path_info path;
    struct gossip_member m;
    vi_time now = daemon_now();
    if (len != ECHO_NONCE)
        return VI_EPROTO;
    if (keyring_revoked(d->keyring, from) || !gossip_member_find(d->gossip, from, &m))
        return VI_EREFUSED;
    net_gossip_addr(&a.to, &m.addr);
    if (!a.to.family || netaddr_is_loopback(&a.to))
        return VI_ENOTFOUND;
    if (now < d->net->next_echo)
        return VI_EAGAIN;
    d->net->next_echo = now + ECHOES_APART;
    if (mesh_path_find(mesh_io_core(d->mesh), from, &path))
        a.seen = path.addr;
    mesh_io_echo(d->mesh, &a.to, body);
    return (int)echo_answer_write(&a, out);
}

void net_check_heard(void *arg, const uint8_t nonce[ECHO_NONCE])
{
    struct daemon *d = arg;
    d->net->check.heard |= !sodium_memcmp(nonce, d->net->check.nonce, ECHO_NONCE);
    net_checkup_heard(d, nonce);
}

static void on_answer(void *arg, int err, const uint8_t *body, size_t len)
{
    struct daemon *d = arg;
    struct net_check *c = &d->net->check;
    struct echo_answer a;
    if (err || echo_answer_read(&a, body, len) || !mesh_addr_equal(&a.to, &c->about))
        return; /* it doesn't know the address yet, or can't tell */
    c->answered = true;
    c->seen = a.seen;
}

bool net_is_here(const struct daemon *d, const struct mesh_addr *ip)
{
    struct interface_address a[INTERFACE_ADDRESSES];
    unsigned n = interfaces_list(a, d->net->v6);
    while (n > 0 && !interface_has(&a[n - 1], ip))
        n--;
    return n > 0;
}

/* The others see another address than they are told, and nothing arrives at the one they are told.
 * Behind a NAT that is normal: `violin reachability` shows how such a host is reached. */
static void wrong(struct daemon *d)
{
    struct net_check *c = &d->net->check;
    if (d->net->advertised)
        snprintf(d->net->wrong_address, sizeof d->net->wrong_address,
                 "`advertise` tells the others %s, but nothing arrives there: %s sees this host at "
                 "%s. Correct the setting, or open that port",
                 d->net->address, net_member_name(d, &c->whom),
                 c->seen.family ? ADDR_TEXT_OF(&c->seen) : "no address of its own");
    else if (c->seen.family && net_is_here(d, &c->seen)) {
        d->net->proven = c->seen;
        d->net->next_address = 0;
    }
}

/* What the question has shown. Returns when the next one is due. */
static vi_time conclude(struct daemon *d, vi_time now)
{
    struct net_check *c = &d->net->check;
    c->asked = false;
    if (c->heard || (c->answered && mesh_addr_equal(&c->seen, &c->about))) {
        c->misses = 0;
        if (d->net->advertised)
            d->net->wrong_address[0] = 0;
        return now + GOOD_FOR;
    }
    if (!c->answered)
        return now + NOBODY;
    if (++c->misses < MISSES)
        return now + AGAIN;
    c->misses = 0;
    wrong(d);
    return now + NOBODY;
}

static bool choose(struct daemon *d, struct vi_id *whom)
{
    struct gossip_member m;
    size_t pos = 0;
    uint32_t n = 0;
    while (gossip_member_next(d->gossip, &pos, &m))
        if (!m.self && m.state == GOSSIP_ALIVE && vi_rng_below(&d->rng, ++n) == 0)
            *whom = m.id;
    return n > 0;
}

void net_check_turn(struct daemon *d, vi_time now)
{
    struct net_check *c = &d->net->check;
    if (!mesh_addr_equal(&c->about, &d->net->own_addr)) {
        /* the gossip needs a moment to bring a new address to the others */
        memset(c, 0, sizeof *c);
        c->about = d->net->own_addr;
        c->next = now + AGAIN;
    }
    if (now < c->next || !c->about.family)
        return;
    if (c->asked) {
        c->next = conclude(d, now);
        return;
    }
    c->next = now + NOBODY;
    c->heard = c->answered = false;
    vi_rng_bytes(&d->rng, c->nonce, sizeof c->nonce);
    if (!choose(d, &c->whom) ||
        calls_ask(d->calls, now, &c->whom, CALL_ECHO, c->nonce, sizeof c->nonce, on_answer, d))
        return;
    c->asked = true;
    c->next = now + ANSWER_TIME;
}
