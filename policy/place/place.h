/* The matcher: which hosts may take a guest, and which is best. Pure; see README.md. */
#ifndef POLICY_PLACE_PLACE_H
#define POLICY_PLACE_PLACE_H

#include "policy/place/host.h"
#include "policy/place/rules.h"

#define PLACE_TEXT             120 /* bytes of a reason in words */
#define PLACE_TEXT_OF(verdict) place_text(verdict, (char[PLACE_TEXT]){""})

/* Why a host doesn't take a guest. The numbers are sent, so new ones go before PLACE_REASONS. */
enum place_reason {
    PLACE_FITS,
    PLACE_STALE,
    PLACE_DRAINING,
    PLACE_MEMORY,
    PLACE_CPU,
    PLACE_ARRIVALS,
    /* The following reasons last, whatever the host's other guests do. */
    PLACE_DISK,
    PLACE_RULE,
    PLACE_FEATURES,
    PLACE_XEN,
    PLACE_STORAGE,
    PLACE_IMAGE,
    PLACE_LENDER,
    PLACE_FAILED,
    PLACE_REFUSED,
    PLACE_UNLISTED, /* a request had no space to say whether this host would do */
    PLACE_REASONS
};

/* Keeps a guest from one host, or from all hosts that offer guests the same CPU and Xen. */
struct place_exclusion {
    struct vi_id host;
    uint64_t cpu; /* as in struct policy_load; 0: the exclusion is about `host` */
    enum place_reason reason;
    char text[PLACE_TEXT]; /* the reason in detail, or "" */
};

/* What one guest asks of a host. A member that is zero asks nothing. */
struct place_guest {
    uint64_t kb;
    unsigned vcpus;
    uint64_t disk_kb;             /* the space that its disks take on a new host */
    double pct;                   /* the CPU that must be free */
    double least_pct;             /* the least capacity, even of an idle host */
    double lasting_pct, variance; /* the mean and the variance that are expected of its demand */
    bool needs_pool;              /* a standby without a disk pool would lose its snapshots */
    bool crowds;                  /* the guest also goes to a host without that much CPU */
    bool is_visitor;
    unsigned arrivals_max; /* a host that receives so many guests takes no further one */
    struct vi_id standby;  /* has a copy of its disks, and so is chosen first */
    struct vi_id receiver; /* has its only replica, and so is chosen last */

    /* The arrays of the following members belong to the caller. */
    struct vi_id env;
    uint8_t tag[POLICY_RULE_TAG];
    struct policy_rules rules;
    const struct place_exclusion *exclusion;
    unsigned n_exclusions;
};

/* ---- the filter ---- */

struct place_verdict {
    enum place_reason reason;
    const struct policy_rule *rule;          /* of PLACE_RULE, or NULL */
    const struct place_exclusion *exclusion; /* that has decided, or NULL */
};

/* Returns the first reason for which the host doesn't take the guest beside its `planned` ones.
 * PLACE_ARRIVALS comes last, so it means that the guest only has to wait. */
struct place_verdict place_filter(const struct place_guest *g, const struct place_host *h);
/* Applies only the guest's exclusions and rules, which need no more than the host's `id` and
 * `load.cpu`. place_filter() includes this check. */
struct place_verdict place_permits(const struct place_guest *g, const struct place_host *h);
bool place_fits(const struct place_guest *g, const struct place_host *h);
/* Returns whether the reason outlasts the host's load. */
bool place_is_lasting(enum place_reason reason);

/* Counts a guest on a host, so that the same decision finds less room for the next one. */
void place_add(struct place_host *h, const struct place_guest *g);
/* Gives a host the memory and the CPU of a guest that leaves. Its disks may stay. */
void place_remove(struct place_host *h, const struct place_guest *g);

/* Returns the sentence about a host, in which "it" is the host and "there" its place. */
const char *place_reason_text(enum place_reason reason);
/* Returns the most exact sentence for a verdict, which may be `out`, or NULL for PLACE_FITS. */
const char *place_text(struct place_verdict v, char out[PLACE_TEXT]);

/* ---- rankings ---- */

/* Returns whether host `a` is better for the guest than `b`. Both have passed the filter. */
typedef bool place_ranking(const struct place_guest *g, const struct place_host *a,
                           const struct place_host *b);
/* For a guest that runs: the least utilised of the hosts with a CPU for each of its vCPUs. */
place_ranking place_by_utilisation;
/* For a guest that is about to start, and is taken to keep all its vCPUs busy. */
place_ranking place_by_pace;
/* For a guest that is off, or that goes wherever it can. */
place_ranking place_by_memory;
/* For an environment that arrives: the faster host, and then the one where the guest fits more
 * often. The guest needs both memory and CPU. */
place_ranking place_by_speed;
/* For a guest that makes room: the host where it fits least often, so that others become free. */
place_ranking place_by_tightest_fit;

/* What counts before any ranking. The first is best. */
enum place_tier { PLACE_TIER_STANDBY, PLACE_TIER_USUAL, PLACE_TIER_RECEIVER, PLACE_TIER_FAILED };
enum place_tier place_tier(const struct place_guest *g, const struct place_host *h);
/* Compares two hosts by their tiers, and then by the ranking. */
bool place_is_better(const struct place_guest *g, const struct place_host *a,
                     const struct place_host *b, place_ranking *ranking);

struct place_choice {
    struct place_host *host;       /* the best that passes the filter, or NULL */
    struct place_host *busy;       /* the best with PLACE_ARRIVALS, or NULL */
    struct place_verdict obstacle; /* a lasting reason of a host that has room, or PLACE_FITS */
};

struct place_choice place_choose(const struct place_guest *g, struct place_host *hosts, unsigned n,
                                 place_ranking *ranking);
/* Chooses for a guest whose host is drained, in fact or in a plan. A guest that may wait takes no
 * poor host while a better one is only busy. */
struct place_choice place_for_drain(const struct place_guest *g, struct place_host *hosts,
                                    unsigned n, bool may_wait);

/* Enters a host into a list of at most `most` that are worth asking about a new guest, the best
 * first. Summaries are old, so no host is refused. Returns the list's new length. */
unsigned place_shortlist(const struct place_guest *g, const struct place_host *h,
                         struct place_host *list, unsigned n, unsigned most);

/* Returns how utilised a host would be with a guest: by memory or CPU, whichever is higher. */
double place_utilisation(const struct policy_load *l, uint64_t kb, double pct);
/* Returns the part of its demand that one more new guest would get on the host. A visitor gets
 * only what the host's own guests leave. */
double place_pace(const struct place_guest *g, const struct place_host *h, bool is_visitor);

#endif
