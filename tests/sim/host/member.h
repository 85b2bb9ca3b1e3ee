/* A simulated host's gossip: its domain's core, the election of a representative, and the core of
 * the representatives while it is one. It works as peer/daemon/net/gossip.c and
 * peer/daemon/federation/representative.c do. A certificate is the domain's number. */
#ifndef TESTS_SIM_MEMBER_H
#define TESTS_SIM_MEMBER_H

#include "gossip/gossip.h"
#include "gossip/representative.h"
#include "tests/sim/host/directory.h"

struct member;

struct member_hooks {
    /* Carries out an effect of the domain's core or of the federation's, but for PERSIST. */
    void (*effect)(struct member *m, bool fed, const struct gossip_effect *fx);
    /* Tells a member of its domain that this host represents it. */
    void (*declare)(struct member *m, const struct vi_id *to);
    /* Tells a host of another domain who represents this one. */
    void (*redirect)(struct member *m, const struct vi_id *to, const struct vi_id *rep);
    /* Sets `accept`, and may replace `verify`. Their argument is the member. */
    void (*configure)(struct gossip_config *c);
};

struct member {
    const struct member_hooks *hooks;
    struct directory *directory;
    struct gossip_pool *pool;
    unsigned n, domain;

    /* member_open() sets the rest. */
    struct gossip *gossip, *fed; /* fed is NULL unless it represents */
    struct representative rep;
    struct representative_meta meta;
    bool ranks_stale;
};

/* Stands in for a signature where there are very many. It tells every key and text apart, and is no
 * proof. */
void stub_sign(uint8_t sig[GOSSIP_SIG], const uint8_t *data, size_t len, const uint8_t *pk);
bool stub_verify(void *arg, const uint8_t key[GOSSIP_KEY], const uint8_t *data, size_t len,
                 const uint8_t sig[GOSSIP_SIG]);

void member_open(struct member *m, vi_time now);
void member_close(struct member *m);
/* Gives one of its cores host n as a seed. */
void member_seed(struct member *m, struct gossip *g, unsigned n, vi_time now);
void member_receive(struct member *m, bool fed, const struct vi_id *from, const uint8_t *data,
                    size_t len, vi_time now);
void member_declared(struct member *m, const struct vi_id *from, vi_time now);
/* `data` is the id that another domain's member has redirected to. */
void member_redirected(struct member *m, const uint8_t *data, size_t len, vi_time now);
void member_tick(struct member *m, vi_time now);
vi_time member_deadline(const struct member *m);

/* After each event, the caller calls these three in this order. */
void member_elect(struct member *m, vi_time now);
/* Opens or closes the federation's core. True: it has just been opened, and needs seeds. */
bool member_represent(struct member *m, bool acts, vi_time now);
void member_carry_out(struct member *m);

/* Do some cores have the same table, of exactly themselves, and suspect nobody? Begins as zero. */
struct agreement {
    struct vi_id digest;
    unsigned cores, alive;
    bool differs;
};
/* NULL counts for nothing. */
void agreement_add(struct agreement *a, struct gossip *g);
bool agreement_holds(const struct agreement *a);

#endif
