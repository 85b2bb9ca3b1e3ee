/* Proves that a bridge of this host is an environment's LAN.
 *
 * This host broadcasts a question with a random number there. A host that has the LAN, and hears
 * the question on it, answers with the same number under its signature. The overlay carries neither
 * frame, and an old answer proves nothing.
 *
 * A host asks until it has a proof. After that it only asks the host that offers it a guest, since
 * a cable may have been moved. In both frames `rank` is the number, and in a question `count` says
 * who is to answer. */
#include "peer/daemon/ethernet/declared.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "peer/base/bytes.h"
#include "peer/base/fail.h"
#include "peer/daemon/ethernet/bridged.h"

#define EVERYBODY     0
#define OFTEN         (500 * VI_MSEC)
#define OFTEN_FOR     (10 * VI_SEC) /* other hosts may not know the environment yet */
#define SELDOM        (5 * VI_SEC)
#define AT_MOST_EVERY (250 * VI_MSEC) /* a host that has offered a guest */
#define NONCE_FOR     (10 * VI_SEC)
#define FAILS_IN      (3 * VI_SEC)
#define SOCKET_AGAIN  VI_SEC

/* What the frames name as their environment. Hosts that create one environment at the same time
 * have different origins at first, and perhaps different LANs. */
static struct vi_id lan_id(const struct env *e)
{
    struct vi_id id;
    vi_id_hash(&id, "violin LAN", e->def.id.b, VI_ID_SIZE, e->def.origin.b, VI_ID_SIZE);
    return id;
}

static uint64_t short_id(const struct vi_id *host)
{
    return get_be(host->b, 8) | 1;
}

static void ask_for_proof(struct declared *b, const struct env *e, uint64_t whom, vi_time now)
{
    struct proof *p = &b->proof;
    if (now - p->nonce_at >= NONCE_FOR) {
        p->nonce[1] = now - p->nonce_at < 2 * NONCE_FOR ? p->nonce[0] : vi_rng_u64(&b->d->rng);
        p->nonce[0] = vi_rng_u64(&b->d->rng);
        p->nonce_at = now;
    }
    (void)beacons_send(p->socket, (struct attach_beacon){.kind = ATTACH_QUESTION,
                                                         .env = lan_id(e),
                                                         .rank = p->nonce[0],
                                                         .count = whom});
}

/* A bridge is one environment's at most, so that its guests never change theirs. */
static bool is_taken(struct daemon *d, const struct env *e)
{
    const struct env *has = envs_by_declared(d, e->lan.bridge);
    return has && has != e && has->lan.proved;
}

static void take_answer(struct declared *b, struct env *e, const struct vi_id *host)
{
    struct proof *p = &b->proof;
    struct daemon *d = b->d;
    unsigned at = p->n_answered++ % PROOF_ANSWERS;
    p->answered[at].host = *host;
    p->answered[at].at = daemon_now();

    if (e->lan.proved || is_taken(d, e) || envs_bridge_set(d, e, b->is.name, true))
        return;
    daemon_tell(d, EVENT_OF_ATTACH, e->def.name, "%s is the LAN of %s: %s has answered there",
                b->is.name, e->def.name, net_member_name(d, host));
}

static bool is_for_us(const struct declared *b, const struct attach_beacon *f)
{
    if (f->kind == ATTACH_ANSWER)
        return f->rank == b->proof.nonce[0] || f->rank == b->proof.nonce[1];
    return f->kind == ATTACH_QUESTION && b->carry.place == CARRY_NEAR &&
           (f->count == EVERYBODY || f->count == short_id(&b->d->me.id));
}

static void on_frame(void *arg, const struct attach_beacon *f, const uint8_t *frame)
{
    struct declared *b = arg;
    struct env *e = envs_by_id(b->d, &b->env);
    struct vi_id lan = e ? lan_id(e) : b->env;
    if (!e || !declared_is_settled(b, e) || !vi_id_equal(&f->env, &lan) || !is_for_us(b, f) ||
        net_is_foreign(b->d, &f->host) || !beacons_authentic(b->proof.socket, f, frame))
        return;

    if (f->kind == ATTACH_ANSWER)
        take_answer(b, e, &f->host);
    else
        (void)beacons_send(
            b->proof.socket,
            (struct attach_beacon){.kind = ATTACH_ANSWER, .env = lan, .rank = f->rank});
}

/* ---- the socket ---- */

struct asking {
    struct daemon *d;
    struct vi_id env;
};

static void on_socket(void *arg, int err, const char *detail, const struct vi_id *env, int fd)
{
    struct asking *q = arg;
    struct declared *b = declared_of(q->d, &q->env);
    (void)detail;
    (void)env;
    free(q);
    if (b)
        b->proof.asked = false;
    if (err)
        return;
    if (!b || b->proof.socket || !declared_has_port(b)) {
        close(fd);
        return;
    }

    b->proof.socket = beacons_open(b->d, fd, on_frame, b);
    b->proof.since = b->proof.next = b->proof.nonce_at = daemon_now();
    vi_rng_bytes(&b->d->rng, b->proof.nonce, sizeof b->proof.nonce);
}

static void ask_socket(struct declared *b)
{
    char port[ENV_BRIDGE_MAX], end[ENV_BRIDGE_MAX];
    struct asking *q = calloc(1, sizeof *q);
    if (!q)
        return;

    *q = (struct asking){b->d, b->env};
    iface_pair_names(&b->env, port, end);
    b->proof.asked = !agent_env_listen(host_agent(b->d), &b->env, end, on_socket, q);
    if (!b->proof.asked)
        free(q);
}

void proof_close(struct declared *b)
{
    beacons_close(b->proof.socket);
    b->proof = (struct proof){.asked = b->proof.asked};
}

void proof_turn(struct declared *b, const struct env *e, vi_time now)
{
    struct proof *p = &b->proof;
    if (now < p->next || p->asked || !declared_has_port(b))
        return;

    if (p->socket && !beacons_has_interface(p->socket))
        proof_close(b);
    if (!p->socket) {
        ask_socket(b);
        p->next = now + SOCKET_AGAIN;
        return;
    }
    if (!e->lan.proved && !is_taken(b->d, e))
        ask_for_proof(b, e, EVERYBODY, now);
    p->next = now + (now - p->since < OFTEN_FOR ? OFTEN : SELDOM);
}

bool proof_has_failed(const struct declared *b, vi_time now)
{
    return b->proof.socket && now - b->proof.since >= FAILS_IN;
}

bool ethernet_is_proving(const struct daemon *d, const struct env *e)
{
    const struct declared *b = declared_of(d, &e->def.id);

    if (!b || !declared_is_settled(b, e))
        return true;
    return declared_has_port(b) &&
           (!b->proof.socket || (!e->lan.proved && !proof_has_failed(b, daemon_now())));
}

/* ---- a guest that is offered ---- */

static bool has_answered(const struct proof *p, const struct vi_id *host, vi_time since)
{
    for (unsigned i = 0; i < PROOF_ANSWERS; i++)
        if (p->answered[i].at >= since && vi_id_equal(&p->answered[i].host, host))
            return true;
    return false;
}

/* A host that lacks the LAN can't answer there, nor can one whose cable is out. */
static bool cannot_answer(const struct declared *b, const struct vi_id *host, vi_time since)
{
    const struct carry_host *h = carry_find(&b->carry, host);
    return net_is_foreign(b->d, host) ||
           (h && h->heard >= since && (h->place == CARRY_FAR || !h->cable));
}

int ethernet_may_take(struct daemon *d, const struct env *e, const struct vi_id *from,
                      vi_time offered, char *why, size_t cap)
{
    struct declared *b = declared_of(d, &e->def.id);
    vi_time now = daemon_now();
    if (!e->def.bridge[0])
        return 0;

    snprintf(why, cap, "its environment isn't ready here yet; try again in a few seconds");
    if (ethernet_is_proving(d, e))
        return VI_EAGAIN;
    if (!declared_has_port(b) || !e->lan.proved)
        return 0;
    if (has_answered(&b->proof, from, offered) || cannot_answer(b, from, offered))
        return 0;

    if (now - b->proof.asked_at >= AT_MOST_EVERY || !vi_id_equal(from, &b->proof.asked_whom)) {
        b->proof.asked_at = now;
        b->proof.asked_whom = *from;
        ask_for_proof(b, e, short_id(from), now);
        declared_send(b, from, &(struct carry_message){.kind = CARRY_ASK, .env = b->env});
    }
    return vi_fail(
        VI_ETIMEDOUT, why, cap,
        "%.24s doesn't answer on %s here: check the cables, or use `violin env detach` on the "
        "host with the wrong LAN",
        net_member_name(d, from), b->is.name);
}
