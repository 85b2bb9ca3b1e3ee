/* The request for a job's turn, and its answer. Those who make and start nodes need no more of the
 * queue than this. */
#ifndef POLICY_TURNS_REQUEST_H
#define POLICY_TURNS_REQUEST_H

#include <stdbool.h>
#include <stdint.h>

#include "peer/base/id.h"
#include "policy/place/request.h"

#define TURN_NODES 64  /* of a job that is placed or moved as a whole */
#define TURN_VCPUS 128 /* of such a node */
#define TURN_TAG   8   /* bytes of a host's id that stand for it in a place */

#define TURN_RUN_TIME_MAX (365 * 24 * 3600) /* seconds */

/* A job is known by its environment and a serial number, which its start has chosen. The nodes
 * that no start has made a job of their own have the serial 0, and the environment's id. */
struct vi_id turn_job_id(const struct vi_id *env, uint32_t serial);

/* A set of nodes has a bit for each number from 1 to TURN_NODES. Other numbers have none. */
static inline uint64_t turn_node_bit(unsigned number)
{
    return number >= 1 && number <= TURN_NODES ? UINT64_C(1) << (number - 1) : 0;
}

/* How many nodes each host has or gets. */
struct turn_place {
    unsigned n;
    struct turn_seats {
        uint8_t host[TURN_TAG];
        unsigned nodes;
    } on[TURN_NODES];
};
/* Counts one more node on that host, unless the place has TURN_NODES other hosts. */
void turn_place_add(struct turn_place *p, const struct vi_id *host);
unsigned turn_place_nodes_on(const struct turn_place *p, const struct vi_id *host);

enum turn_wish_kind { TURN_WISH_NONE, TURN_WISH_MAKE, TURN_WISH_START, TURN_WISH_MOVE };

struct turn_request {
    enum turn_wish_kind kind;
    /* The same for each repetition. A new one begins the wait for a place anew. */
    uint64_t attempt;
    bool was_refused; /* by the domain that the last attempt has got */
    uint32_t waited_s;
    /* Of the nodes that are to come. A start of nodes that all run idle has none. */
    unsigned nodes, vcpus;
    uint64_t kb;
    unsigned apart;      /* of those nodes, that a `spread` rule keeps on different hosts */
    struct vi_id domain; /* in which they must be; zero: any, or this one if it runs here */
    /* START. The asker migrates them to their place, unless they stay. */
    struct turn_place at;
    bool stays;
    uint64_t disk_kb;
    struct place_request needs; /* of the same nodes in detail; without groups: not known */

    uint32_t serial;
    uint32_t run_time_s; /* of a job with a serial */
    uint64_t numbers;    /* the set of the order's nodes, with those that run */
};

/* Why a job doesn't run, or never will. The numbers are sent. */
enum turn_why {
    TURN_WHY_NONE,
    TURN_WHY_UNANSWERED, /* by the representative, so far */
    TURN_WHY_JOBS,       /* other jobs have the CPUs */
    TURN_WHY_GUESTS,     /* guests without a `run-time` have them */
    TURN_WHY_MEMORY,
    TURN_WHY_LIMITS, /* of the lender */
    TURN_WHY_TOO_MANY_CPUS,
    TURN_WHY_TOO_MUCH_MEMORY,
    TURN_WHY_TOO_MANY_HOSTS,
    TURN_WHY_CHANGED, /* other nodes have started or stopped, so a start must be described anew */
    TURN_WHY_LENDER,  /* it is a visitor, and the lender's own jobs come first */
    /* The following reasons travel in an optional field, beside one of those above. */
    TURN_WHY_UNSUITED, /* the matcher's filter leaves too few hosts */
    TURN_WHY_RESERVED, /* the free CPUs or memory are kept for a job ahead of it */
    TURN_WHY_SAVING,   /* other jobs are being saved, whose memory it gets */
    TURN_WHY_RESTORING,
    TURN_WHY_WASTE,   /* most CPUs of the jobs that it would park would stay idle */
    TURN_WHY_REFUSED, /* by another domain, which had offered it a place */
    TURN_WHY_IDLE,    /* its nodes were saved while they were idle */
    TURN_WHY_ASKER,   /* the host on which it was ordered is silent */
    TURN_WHY_OVERLAP, /* another job has some of its nodes */
    TURN_WHY_JOINS,   /* another job has all of its nodes, and doesn't run */
    /* These two tell the asker what to do next. */
    TURN_WHY_JOINED,    /* that job runs, so the start is a part of it */
    TURN_WHY_UNCLAIMED, /* its idle nodes still belong to jobs that have ended */
    TURN_WHY_WAKING,    /* hosts are being woken for it */
    TURN_WHYS
};

struct turn_verdict {
    enum { TURN_MUST_WAIT, TURN_NEVER_FITS, TURN_HAS_COME } is;
    enum turn_why why;
    enum place_reason reason; /* for which the filter has left out a host that has room */
    uint32_t until_s;         /* that it is expected to wait; 0: not known */
    struct vi_id domain;      /* of its place; zero: this one */
    struct turn_place place;
};

#endif
