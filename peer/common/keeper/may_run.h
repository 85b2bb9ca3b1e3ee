/* Decides whether a guest may be started on this host. Whoever starts one asks here first. Pure.
 *
 * A migration starts nothing: its guest goes on, where policy/handover/ has decided. Nor does the
 * end of a conflict, after which a copy that peer/daemon/handover/copies.c has paused goes on. */
#ifndef PEER_KEEPER_MAY_RUN_H
#define PEER_KEEPER_MAY_RUN_H

#include "peer/common/keeper/status.h"

enum run_elsewhere { ELSEWHERE_UNKNOWN, ELSEWHERE_NO, ELSEWHERE_YES };
/* Who else has a shared disk of the guest, while one of the two writes to it? */
enum run_writers {
    WRITERS_NONE, /* also if it has no such disk */
    WRITERS_UNKNOWN,
    WRITERS_SILENT, /* no host that answers, but one doesn't */
    WRITERS_OTHER,
    WRITERS_SUPERSEDED /* another host has a newer primary copy of a disk that isn't shared */
};

struct run_facts {
    bool takeover; /* its host has died, and this one is its standby */
    bool leased;   /* it isn't protected, or its witnesses let this host run it */
    bool owned;    /* this host knows no other owner */
    bool migrating;
    bool restoring; /* a restore is about to replace its disks */
    bool network;   /* its environment has a bridge here */
    bool host_shuts_down;
    bool host_is_copy;            /* another machine has this host's keys, and is the original */
    bool recovered;               /* from a replica, and no operator has said yes to this start */
    bool asks_receivers;          /* whether it was */
    enum run_elsewhere elsewhere; /* has another host a guest like it? */
    enum run_writers writers;
    bool vouched; /* for silent hosts: by an operator's yes, or by its witnesses */
};

enum run_verdict {
    RUN_YES,
    RUN_NOT_OWNED,
    RUN_MIGRATING,
    RUN_RESTORING,
    RUN_HOST_SHUTS_DOWN,
    RUN_HOST_IS_COPY,
    RUN_NO_NETWORK,
    RUN_NO_LEASE,
    RUN_RECOVERED,
    RUN_ASK_RECEIVERS,
    RUN_ASK_OTHERS, /* all else is well */
    RUN_ELSEWHERE,
    RUN_ASK_WRITERS, /* all else is well, and no other host has it */
    RUN_HOST_SILENT,
    RUN_OTHER_WRITER,
    RUN_SUPERSEDED
};

enum run_verdict may_run_here(const struct run_facts *f);
/* For people, about "it"; "" for RUN_YES. */
const char *run_verdict_text(enum run_verdict v);
enum guest_reason run_verdict_reason(enum run_verdict v);

#endif
