/* Finds out whether another machine runs with this host's keys, and which of the two is the copy.
 * That happens when a host's disk is copied to make a new host, or when an old backup of it is
 * started beside it. Pure.
 *
 * Both have the same secret, and nobody else has it. So they ask each other directly, in datagrams
 * that only they can read and write:
 *
 *   asker                          the other
 *   mine = a, wants        →
 *                          ←       yours = a, mine = b, wants     proves that the other one lives
 *   yours = b              →                                      proves that the asker lives
 *
 * A datagram that doesn't return one of our latest numbers proves nothing: it may be a recorded
 * one. All have the same length, so nobody can use a host to flood another. A host without a twin
 * is never answered. */
#ifndef PEER_NET_TWIN_H
#define PEER_NET_TWIN_H

#include "overlay/overlay.h"
#include "peer/base/rng.h"

#define TWIN_PACKET   10 /* first byte of the datagram; the mesh uses 1 to 7, and echo.h 9 */
#define TWIN_DATAGRAM 101
#define TWIN_ASKS     4               /* addresses that are asked at the same time */
#define TWIN_TRIES    4               /* questions to each */
#define TWIN_EVERY    (200 * VI_MSEC) /* between two of them */
#define TWIN_ANSWERS  20              /* most answers in a second */
#define TWIN_SETTLED  (10 * VI_MIN)   /* with the domain, without interruption */
#define TWIN_FRESH    (2 * VI_MIN)

/* What each says of itself. */
struct twin_facts {
    struct vi_id run; /* of this process, random */
    uint64_t since;   /* when this identity came to this machine's address: µs since 1970 */
    bool settled;     /* for TWIN_SETTLED it has had other members */
    bool fresh;       /* it has had none yet, or for less than TWIN_FRESH */
    bool spoke;       /* other members have taken it for the host since it has started */
    bool copy;        /* it knows that it is a copy, and is silent */
};

/* Returns < 0 if `a` is the original, > 0 if `b` is. It is the one that doesn't count as a copy
 * yet; else the settled one, if the other is fresh; else the one that has been at its address for
 * longer. Both get the same result. */
int twin_compare(const struct twin_facts *a, const struct twin_facts *b);

/* When an identity that was at another address since `before` has come to this one. A clock that is
 * wrong must not make a copy seem older than its original. */
uint64_t twin_since(uint64_t before, uint64_t wall);

struct twin {
    struct vi_rng *rng;
    void *arg;
    void (*send)(void *arg, const struct mesh_addr *to, const uint8_t data[TWIN_DATAGRAM]);
    uint8_t key[32];
    struct twin_facts me; /* the owner keeps them up to date */
    struct vi_id mine[2]; /* our latest numbers */
    struct {
        struct mesh_addr to;
        unsigned left;
        vi_time next;
    } ask[TWIN_ASKS];
    vi_time answers_since;
    unsigned answers;
    /* The twin that was last proved to live; heard is 0 if there was none. */
    struct twin_facts other;
    struct mesh_addr other_at;
    vi_time heard;
};

/* secret: this host's X25519 key. Keeps rng. */
void twin_init(struct twin *t, const uint8_t secret[32], struct vi_rng *rng);
/* Asks at this address, TWIN_TRIES times or until there is an answer. */
void twin_ask(struct twin *t, vi_time now, const struct mesh_addr *to);
void twin_tick(struct twin *t, vi_time now);
vi_time twin_deadline(const struct twin *t);
/* A datagram that begins with TWIN_PACKET has come. Returns true if it proves that a twin lives:
 * `other` is new. */
bool twin_datagram(struct twin *t, vi_time now, const struct mesh_addr *from, const uint8_t *data,
                   size_t len);

#endif
