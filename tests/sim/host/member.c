/* A simulated host's gossip. See member.h. */
#include "tests/sim/host/member.h"

#include <sodium.h>
#include <string.h>

#include "peer/daemon/federation/represent.h"
#include "tests/sim/engine/world.h"

static struct directory_entry *self(const struct member *m)
{
    return &m->directory->of[m->n];
}

/* ---- the cores' calls ---- */

void stub_sign(uint8_t sig[GOSSIP_SIG], const uint8_t *data, size_t len, const uint8_t *pk)
{
    memcpy(sig, pk, GOSSIP_KEY);
    memset(sig + GOSSIP_KEY, 0, GOSSIP_SIG - GOSSIP_KEY);
    crypto_shorthash(sig, data, len, pk);
}

bool stub_verify(void *arg, const uint8_t key[GOSSIP_KEY], const uint8_t *data, size_t len,
                 const uint8_t sig[GOSSIP_SIG])
{
    uint8_t want[GOSSIP_SIG];

    (void)arg;
    stub_sign(want, data, len, key);
    return !memcmp(want, sig, sizeof want);
}

static void sign(void *arg, const uint8_t *data, size_t len, uint8_t sig[GOSSIP_SIG])
{
    stub_sign(sig, data, len, self(arg)->pk);
}

static bool admit_own(void *arg, const struct vi_id *id, const uint8_t key[GOSSIP_KEY],
                      const uint8_t *cert, size_t len)
{
    const struct member *m = arg;

    (void)id, (void)key;
    return len == sizeof m->domain && !memcmp(cert, &m->domain, sizeof m->domain);
}

static bool admit_any(void *arg, const struct vi_id *id, const uint8_t key[GOSSIP_KEY],
                      const uint8_t *cert, size_t len)
{
    (void)arg, (void)id, (void)key, (void)cert;
    return len == sizeof(unsigned);
}

static struct gossip *new_core(struct member *m, bool fed, vi_time now)
{
    struct directory_entry *who = self(m);
    struct gossip_config c;

    if (fed) {
        gossip_config_federation(&c);
    } else {
        gossip_config_domain(&c);
        representative_meta_encode(&m->meta, c.meta);
        c.meta_len = REPRESENTATIVE_META;
        c.pool = m->pool;
    }

    c.id = who->id;
    memcpy(c.key, who->pk, sizeof c.key);
    memcpy(c.cert, &m->domain, sizeof m->domain);
    c.cert_len = sizeof m->domain;
    snprintf(c.name, sizeof c.name, "host-%u", m->n);
    c.initial_incarnation = fed ? who->federation_incarnation : who->incarnation;

    c.arg = m;
    c.sign = sign;
    c.verify = stub_verify;
    c.admit = fed ? admit_any : admit_own;
    m->hooks->configure(&c);
    return must_have(gossip_new(&c, &who->rng, now));
}

void member_open(struct member *m, vi_time now)
{
    m->meta.started = (uint32_t)(now / VI_SEC) + 1;
    m->ranks_stale = true;
    representative_init(&m->rep, &self(m)->id, now);
    m->gossip = new_core(m, false, now);
}

void member_close(struct member *m)
{
    gossip_free(m->gossip);
    gossip_free(m->fed);
}

/* ---- events ---- */

void member_seed(struct member *m, struct gossip *g, unsigned n, vi_time now)
{
    struct gossip_event ev = {.kind = GOSSIP_EV_SEED, .seed = {.id = m->directory->of[n].id}};

    if (n != m->n)
        (void)gossip_step(g, now, &ev);
}

void member_receive(struct member *m, bool fed, const struct vi_id *from, const uint8_t *data,
                    size_t len, vi_time now)
{
    struct gossip_event ev = {.kind = GOSSIP_EV_DATAGRAM,
                              .datagram = {.from = *from, .data = data, .len = len}};
    const struct vi_id *rep;

    if (!fed || m->fed) {
        (void)gossip_step(fed ? m->fed : m->gossip, now, &ev);
        return;
    }

    rep = representative_current(&m->rep, now);
    if (rep && directory_find(m->directory, rep) != m->n)
        m->hooks->redirect(m, from, rep);
}

void member_declared(struct member *m, const struct vi_id *from, vi_time now)
{
    bool tell;

    if (!represent_declared(&m->rep, now, m->gossip, from, &tell) && tell)
        m->hooks->declare(m, from);
}

void member_redirected(struct member *m, const uint8_t *data, size_t len, vi_time now)
{
    struct vi_id id;

    if (!m->fed || len != sizeof id.b)
        return;
    memcpy(id.b, data, sizeof id.b);
    if (directory_find(m->directory, &id) != NOBODY)
        member_seed(m, m->fed, directory_find(m->directory, &id), now);
}

void member_tick(struct member *m, vi_time now)
{
    struct gossip_event ev = {.kind = GOSSIP_EV_TICK};

    if (gossip_deadline(m->gossip) <= now)
        (void)gossip_step(m->gossip, now, &ev);
    if (m->fed && gossip_deadline(m->fed) <= now)
        (void)gossip_step(m->fed, now, &ev);
}

vi_time member_deadline(const struct member *m)
{
    vi_time at = sooner(gossip_deadline(m->gossip), representative_deadline(&m->rep));

    return m->fed ? sooner(at, gossip_deadline(m->fed)) : at;
}

/* ---- what follows from them ---- */

static void carry_out(struct member *m, bool fed)
{
    const struct gossip_effect *fx;

    while ((fx = gossip_effect(fed ? m->fed : m->gossip))) {
        m->ranks_stale |= fx->kind == GOSSIP_FX_MEMBER && !fed;
        if (fx->kind == GOSSIP_FX_PERSIST)
            *(fed ? &self(m)->federation_incarnation : &self(m)->incarnation) = fx->number;
        else
            m->hooks->effect(m, fed, fx);
    }
}

void member_elect(struct member *m, vi_time now)
{
    struct vi_id to[REPRESENTATIVE_FIRST];

    if (m->ranks_stale) {
        m->ranks_stale = false;
        represent_rank(&m->rep, now, m->gossip, &self(m)->id, &m->meta);
    }
    if (representative_tick(&m->rep, now))
        for (unsigned n = representative_standbys(&m->rep, to); n > 0; n--)
            m->hooks->declare(m, &to[n - 1]);
}

bool member_represent(struct member *m, bool acts, vi_time now)
{
    if (acts && !m->fed) {
        m->fed = new_core(m, true, now);
        return true;
    }

    if (!acts && m->fed) {
        (void)gossip_step(m->fed, now, &(struct gossip_event){.kind = GOSSIP_EV_LEAVE});
        carry_out(m, true);
        gossip_free(m->fed);
        m->fed = NULL;
    }
    return false;
}

void member_carry_out(struct member *m)
{
    if (m->fed)
        carry_out(m, true);
    carry_out(m, false);
}

/* ---- agreement ---- */

void agreement_add(struct agreement *a, struct gossip *g)
{
    struct gossip_gauges gauges;

    if (!g || a->differs)
        return;
    gossip_gauges(g, &gauges);
    if (!a->cores++) {
        a->digest = gauges.digest;
        a->alive = gossip_alive(g);
    }
    a->differs = gauges.suspects || !vi_id_equal(&gauges.digest, &a->digest);
}

bool agreement_holds(const struct agreement *a)
{
    return !a->differs && a->cores == a->alive;
}
