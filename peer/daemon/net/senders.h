/* Who may send what. Each message and each call of another host is judged here before any handler
 * sees it, and what has no row is refused. Pure. */
#ifndef PEER_NET_SENDERS_H
#define PEER_NET_SENDERS_H

/* What a sender is to this host: a mask of these. A host without a session, or of a domain that
 * isn't trusted, is nobody: 0. */
enum sender {
    SENDER_MEMBER = 1 << 0,    /* of this domain */
    SENDER_FEDERATED = 1 << 1, /* of another, trusted domain; only that can be the following */
    SENDER_PARTNER = 1 << 2,   /* it takes part in an environment that may be in both domains */
    SENDER_BRINGER = 1 << 3,   /* a partner whose domain may bring guests */
    SENDER_OWED = 1 << 4,      /* a decided handover with it isn't over */
    SENDER_HOME = 1 << 5,      /* its domain is the home of an environment that is known here */
    SENDER_READER = 1 << 6     /* such a home lets its domain keep replicas */
};

/* These return who may use a channel of the mesh, or ask an enum call_method. */
unsigned senders_of_channel(unsigned channel);
unsigned senders_of_call(unsigned method);

#endif
