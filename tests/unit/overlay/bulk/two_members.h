/* Keys and certificates of two hosts of one domain, between which streams can be opened. */
#ifndef TESTS_UNIT_TWO_MEMBERS_H
#define TESTS_UNIT_TWO_MEMBERS_H

#include <sodium.h>
#include <stdlib.h>
#include <string.h>

#include "overlay/bulk/bulk.h"

static struct mesh_config cfg[2];
static struct mesh_trust trust;
static struct vi_id id[2];
static uint8_t x[2][32];

static void make_hosts(void)
{
    uint8_t pk[32], sk[64], ed_pk[32], ed_sk[64];
    crypto_sign_keypair(pk, sk);
    strcpy(trust.domain, "lab");
    memcpy(trust.authority, pk, 32);
    for (unsigned i = 0; i < 2; i++) {
        struct cert *c = &cfg[i].cert;
        memset(&cfg[i], 0, sizeof cfg[i]);
        crypto_sign_keypair(ed_pk, ed_sk);
        randombytes_buf(cfg[i].secret, 32);
        crypto_scalarmult_base(x[i], cfg[i].secret);
        cert_peer_id(&id[i], ed_pk);
        strcpy(c->domain, "lab");
        strcpy(c->host, i ? "there" : "here");
        memcpy(c->ed, ed_pk, 32);
        memcpy(c->x, x[i], 32);
        c->not_before = vi_clock_wall() - VI_HOUR;
        c->not_after = vi_clock_wall() + VI_HOUR;
        if (cert_issue(c, sk))
            abort();
        cfg[i].has_cert = true;
        cfg[i].trust = &trust;
        cfg[i].trusts = 1;
        cfg[i].wall_minus_now = vi_clock_wall() - vi_clock_boottime();
    }
}

#endif
