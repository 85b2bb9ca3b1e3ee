/* A host's list of its guests, stopped ones too, or of its disks' true copies (CALL_ROSTER). It
 * comes in pages, sorted by id, so that nothing is missed if it changes meanwhile. Pure. */
#ifndef PEER_REMOTE_ROSTER_WIRE_H
#define PEER_REMOTE_ROSTER_WIRE_H

#include "peer/base/codec.h"

#define ROSTER_NAME      64
#define ROSTER_STATE     16
#define ROSTER_JOB       24
#define ROSTER_ADDRESSES 4
#define ROSTER_IP_BYTES  16
#define ROSTER_PAGE      16
#define ROSTER_RESTORING "restoring" /* the state of a guest whose restore is about to end */
#define ROSTER_ARRIVING  "arriving"  /* as `locate` says it */

struct roster_question {
    bool disks;
    char name[2 * ROSTER_NAME]; /* only those with this name or id; "": all */
    struct vi_id after;
    struct vi_id env; /* only guests of this one; zero: all, and from other domains all of ours */
    bool remembered;  /* the asker also wants guests that are off and left to `xl` */
    bool trails;      /* and those that have left, and the epochs of all: see roster.h */
    bool seeks_names; /* not sent: the asker looks names up in the result, as if it had given one */
    bool is_routine;  /* not sent: no representative is asked, and no member of a large domain */
    char home[ROSTER_NAME]; /* not sent: the domain whose name it is; "": the asker's */
};

#define ROSTER_SERVED 0.9 /* a guest that gets less of the CPU that it wants is short */

struct roster_entry {
    struct vi_id id, env; /* env: zero if it is in none; only a visitor's disk has one */
    char name[ROSTER_NAME], state[ROSTER_STATE];
    uint32_t vcpus, memory_mib; /* of its domain; 0 vCPUs: it has none */
    unsigned n_ips;
    uint8_t ip[ROSTER_ADDRESSES][ROSTER_IP_BYTES]; /* IPv4 is mapped into IPv6 */
    /* Of guest_status(). All are zero for a disk. */
    uint8_t status, reason;
    uint32_t age_ms;
    uint32_t max_mib, max_vcpus, max_disk_mib; /* what a grant limits, also while it is off */
    uint8_t exposure;                          /* see envs/tenants.h */
    uint32_t boot_vcpus, boot_mib;             /* what it would start with, if it has no domain */
    /* Of host_job_of(). Only a member that asks for one guest is told. */
    char job[ROSTER_JOB], operation[ROSTER_JOB];

    /* Only for a question with `trails`. */
    uint64_t epoch;
    uint8_t node;        /* its number + 1; 0: it is no node, or jobs must leave it alone */
    bool moves_with_env; /* see envmove_would_take() */
    /* Not zero: it went there with that epoch. It has no `state` unless its domain is still here,
     * and a `status` until its migration has ended.
     * The teller's own id says that the guest has ended there. */
    struct vi_id gone_to;
    bool is_hosts_own;  /* it is no visitor, although its environment is another domain's */
    bool needs_release; /* see envs_needs_release() */

    /* Only for a question about one environment. In percent of one CPU. */
    uint32_t wants_pct, gets_pct;
    bool is_parked, is_capped;
    struct vi_id rival; /* the other environment that uses most of its host's CPUs; zero: none */
};

struct roster_page {
    bool unknown; /* its hypervisor doesn't answer */
    bool more;
    unsigned n;
    struct roster_entry entry[ROSTER_PAGE];
    /* For another domain: whether this host takes part in its environments, and how many hosts of
     * this domain do. A member is told the first, about the one environment that it asks for. */
    bool takes_part;
    uint32_t hosting;
    uint8_t exposure; /* of that environment's LAN on this host: see envs_exposure_of_lan() */
};

/* Keeps the first entries behind `after`, in their order. What is added first about an id stays. */
void roster_page_add(struct roster_page *p, const struct vi_id *after,
                     const struct roster_entry *e);

extern const struct codec roster_question_codec;

/* Encoders return the length; decoders 0, VI_EPROTO or VI_EVERSION. */
/* Leaves the entries that don't fit to the next page. */
int roster_page_encode(const struct roster_page *p, uint8_t *out, size_t cap);
/* Refuses a page that doesn't get on from `after`. */
int roster_page_decode(struct roster_page *p, const struct vi_id *after, const uint8_t *data,
                       size_t len);

#endif
