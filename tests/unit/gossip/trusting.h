/* What a gossip core asks its owner about signatures and certificates, without cryptography: every
 * member is admitted, and every statement is authentic unless a test says otherwise. */
#ifndef TESTS_UNIT_TRUSTING_H
#define TESTS_UNIT_TRUSTING_H

#include <string.h>

#include "gossip/gossip.h"
#include "tests/unit/unit.h"

static bool authentic = true;

/* The end of the data, so that two statements have two signatures. */
static void trusting_sign(void *arg, const uint8_t *data, size_t len, uint8_t sig[GOSSIP_SIG])
{
    (void)arg;
    memset(sig, 0, GOSSIP_SIG);
    memcpy(sig, data + len - 8, 8);
}

static bool trusting_verify(void *arg, const uint8_t key[GOSSIP_KEY], const uint8_t *data,
                            size_t len, const uint8_t sig[GOSSIP_SIG])
{
    (void)arg, (void)key, (void)data, (void)len, (void)sig;
    return authentic;
}

static bool trusting_admit(void *arg, const struct vi_id *id, const uint8_t key[GOSSIP_KEY],
                           const uint8_t *cert, size_t len)
{
    (void)arg, (void)id, (void)key, (void)cert, (void)len;
    return true;
}

/* The settings of a domain, for the member with this key. */
static inline void trusting_config(struct gossip_config *c, uint8_t key)
{
    gossip_config_domain(c);
    c->sign = trusting_sign;
    c->verify = trusting_verify;
    c->admit = trusting_admit;
    memset(c->key, key, sizeof c->key);
    vi_id_hash(&c->id, "violin peer", c->key, sizeof c->key, NULL, 0);
}

static inline struct gossip *trusting_machine(struct vi_rng *rng, uint8_t key, uint8_t address,
                                              uint64_t incarnation)
{
    struct gossip_config c;
    struct gossip *g;
    trusting_config(&c, key);
    c.addr = (struct gossip_addr){.len = 7, .b = {4, 1, 1, 10, 0, 0, address}};
    c.initial_incarnation = incarnation;
    g = gossip_new(&c, rng, VI_SEC);
    assert_non_null(g);
    return g;
}

#endif
