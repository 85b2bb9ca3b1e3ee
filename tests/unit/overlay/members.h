/* Three hosts of the domain "lab" with known keys, for tests and fuzz targets that need a
 * handshake. */
#ifndef TESTS_UNIT_MEMBERS_H
#define TESTS_UNIT_MEMBERS_H

#include <sodium.h>
#include <stdlib.h>
#include <string.h>

#include "overlay/overlay.h"

#define MEMBERS 3

static struct mesh_config cfg[MEMBERS];
static struct mesh_trust trust;
static struct vi_id id[MEMBERS];
static uint8_t x[MEMBERS][32]; /* their public keys */

static inline struct mesh_addr address_of(unsigned i)
{
    return (struct mesh_addr){.family = 4, .port = 1, .ip = {10, 0, 0, (uint8_t)i}};
}

/* Their certificates hold for an hour from `wall`, which is the time of day at `now`. */
static inline void make_members(vi_time wall, vi_time now)
{
    uint8_t authority_sk[64], sk[64], seed[32] = {1};

    crypto_sign_seed_keypair(trust.authority, authority_sk, seed);
    strcpy(trust.domain, "lab");
    for (unsigned i = 0; i < MEMBERS; i++) {
        struct cert *c = &cfg[i].cert;

        cfg[i] = (struct mesh_config){
            .has_cert = true, .trust = &trust, .trusts = 1, .wall_minus_now = wall - now};
        memset(cfg[i].secret, (int)i + 1, 32);
        crypto_scalarmult_base(x[i], cfg[i].secret);
        memcpy(c->x, x[i], 32);
        seed[1] = (uint8_t)(i + 1);
        crypto_sign_seed_keypair(c->ed, sk, seed);
        cert_peer_id(&id[i], c->ed);

        strcpy(c->domain, "lab");
        strcpy(c->host, "h");
        c->not_before = wall;
        c->not_after = wall + VI_HOUR;
        if (cert_issue(c, authority_sk))
            abort();
    }
}

/* For tests on the machine's clocks. */
static inline void make_hosts(void)
{
    make_members(vi_clock_wall(), vi_clock_boottime());
}

#endif
