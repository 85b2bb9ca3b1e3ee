/* The table of senders. See senders.h. A handler may ask for more, such as a member's rights. */
#include "peer/daemon/net/senders.h"

#include "peer/daemon/net/call.h"
#include "peer/daemon/net/mesh_io.h"

unsigned senders_of_channel(unsigned channel)
{
    switch (channel) {
    case MESH_CHANNEL_GOSSIP:
    case MESH_CHANNEL_SURVIVE: return SENDER_MEMBER;
    case MESH_CHANNEL_SWITCH: return SENDER_MEMBER | SENDER_PARTNER;
    /* A handover that is decided must come to its end even if its environment is denied meanwhile:
     * otherwise both copies of the guest would wait for ever. */
    case MESH_CHANNEL_HANDOVER: return SENDER_MEMBER | SENDER_PARTNER | SENDER_OWED;
    case MESH_CHANNEL_FEDERATION: /* its records are signed */
    case MESH_CHANNEL_ENVMOVE:    /* its core takes only requests for room and their answers */
    case MESH_CHANNEL_CALL: return SENDER_MEMBER | SENDER_FEDERATED;
    default: return 0;
    }
}

/* There is no default, so that the compiler names a method without a row. */
unsigned senders_of_call(unsigned method)
{
    switch ((enum call_method)method) {
    case CALL_TURNS: return SENDER_MEMBER | SENDER_FEDERATED; /* its core judges each message */

    case CALL_RIGHTS:
    case CALL_REDIRECT: return SENDER_FEDERATED;

    /* Another domain gets only its own guests: federation/visitors.c has the table. */
    case CALL_GAIN:
    case CALL_LENDING:
    case CALL_RECOVERY:
    case CALL_USAGE:
    case CALL_ROSTER: return SENDER_MEMBER | SENDER_FEDERATED;
    case CALL_ENVMAKE:
    case CALL_PLACE:
    case CALL_REMOTE: return SENDER_MEMBER | SENDER_HOME;

    /* Their handlers judge which file or image. */
    case CALL_GUEST_FILE: return SENDER_MEMBER | SENDER_PARTNER;
    case CALL_IMAGE_FIND:
    case CALL_IMAGE_SEND: return SENDER_MEMBER | SENDER_PARTNER | SENDER_HOME | SENDER_READER;

    /* It only reads guests. No call reaches a restore point. */
    case CALL_REPLICA: return SENDER_MEMBER | SENDER_HOME | SENDER_READER;

    /* Also of a domain that may bring nothing but our own guests, which come home. */
    case CALL_TRIAL:
    case CALL_OFFERS: return SENDER_MEMBER | SENDER_PARTNER;

    case CALL_LOAD: return SENDER_MEMBER | SENDER_BRINGER;

    /* A host that makes a visitor asks for its level before it takes part in its environment. */
    case CALL_CPU: return SENDER_MEMBER | SENDER_FEDERATED;

    case CALL_DECLARE:
    case CALL_ECHO:
    case CALL_CHECKUP:
    case CALL_CONNECT:
    case CALL_SPLICE:
    case CALL_ENVMOVE:
    case CALL_TAKE_IN:
    case CALL_GUEST:
    case CALL_MOVES:
    case CALL_HISTORY:
    case CALL_PACE:
    case CALL_LINK:
    case CALL_RENEW:
    case CALL_REVOKED:
    case CALL_IMAGE_LACKS:
    case CALL_DISK_LACKS:
    case CALL_DISK_COPY:
    case CALL_VIEW:
    case CALL_DRAIN:
    case CALL_WHOSE:
    case CALL_RECIPE:
    case CALL_HOME:
    case CALL_PROTECTION:
    case CALL_PROOFS:
    case CALL_WRITERS:
    case CALL_PRIMARIES:
    case CALL_QUOTA: return SENDER_MEMBER;
    }
    return 0;
}
