/* What declared.c, proof.c and declared_orders.c share about an environment that is an existing
 * bridge. */
#ifndef PEER_ETHERNET_DECLARED_H
#define PEER_ETHERNET_DECLARED_H

#include "peer/daemon/ethernet/beacons.h"
#include "peer/daemon/ethernet/internal.h"

#define PROOF_ANSWERS 8 /* hosts whose answers are remembered; a new one replaces the oldest */

struct proof {
    struct beacons *socket; /* NULL: there is none yet */
    bool asked;             /* the agent is making it */
    vi_time since;          /* it was made */
    vi_time next;           /* question to all hosts, or request for the socket */
    uint64_t nonce[2];      /* of the latest questions, and of those before */
    vi_time nonce_at;
    struct vi_id asked_whom; /* of the hosts that offer guests, last */
    vi_time asked_at;
    struct {
        struct vi_id host;
        vi_time at;
    } answered[PROOF_ANSWERS];
    unsigned n_answered;
};

struct declared {
    struct daemon *d;
    struct vi_id env;

    struct agent_bridge asked, is; /* of the agent, lately; as it has confirmed */
    bool asking, answered;
    int err; /* of its latest answer */
    char problem[160];
    bool has_saved; /* the data path listens for nodes that the queue has saved here */
    vi_time again;  /* when it is asked, although nothing has changed */

    struct proof proof;
    struct carry carry;
    vi_time cable_at;  /* when carry.cable was read */
    vi_time served_at; /* when its guests last had their LAN */
    bool to_show; /* the LAN's switches may not know all guests that this host carries it for */
    unsigned n_shown;
    uint8_t shown[SWITCH_MACS][6]; /* the MAC addresses that they were told */
};

/* declared.c. NULL: the environment isn't such a one, or isn't open. */
struct declared *declared_of(const struct daemon *d, const struct vi_id *env);
/* Has this host a port in a bridge for the environment? */
bool declared_has_port(const struct declared *b);
/* Has the agent done, or refused, what this host wants of the bridge now? */
bool declared_is_settled(const struct declared *b, const struct env *e);
void declared_send(struct declared *b, const struct vi_id *to, const struct carry_message *m);

/* proof.c */
void proof_turn(struct declared *b, const struct env *e, vi_time now);
void proof_close(struct declared *b);
/* Has this host looked long enough for the LAN to say that its bridge is another one? */
bool proof_has_failed(const struct declared *b, vi_time now);

/* declared_orders.c: is it another domain's LAN that recovered guests here have lost? Then a LAN of
 * this site may be attached in its place, as to any environment. */
bool declared_needs_stand_in(struct daemon *d, const struct env *e);

#endif
