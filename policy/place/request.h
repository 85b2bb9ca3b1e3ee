/* What several guests ask of hosts, in a form that can be sent. A host that knows the guests runs
 * the filter for each host, and notes the outcome. So a representative judges as that host would.
 */
#ifndef POLICY_PLACE_REQUEST_H
#define POLICY_PLACE_REQUEST_H

#include "policy/place/place.h"

#define PLACE_GUESTS  64 /* of one request */
#define PLACE_GROUPS  8
#define PLACE_ENTRIES 64
/* The most bytes of the encoding's parts. */
#define PLACE_FRAME_BYTES 7
#define PLACE_GROUP_BYTES 26
#define PLACE_ENTRY_BYTES 9
/* The least bytes that place_request_of() can be held to, and the most that it ever takes. */
#define PLACE_REQUEST_LEAST (PLACE_FRAME_BYTES + PLACE_GROUPS * PLACE_GROUP_BYTES)
#define PLACE_REQUEST_MAX   (PLACE_REQUEST_LEAST + PLACE_ENTRIES * PLACE_ENTRY_BYTES)

/* Guests of one size that the same hosts may take. */
struct place_group {
    unsigned guests, vcpus;
    uint64_t kb, disk_kb; /* of each */
    uint8_t spread;       /* a bit for each `spread` rule: guests that share one share no host */
    enum place_reason unlisted; /* the verdict on a host without an entry */
};

/* The verdict on a host, or for PLACE_FEATURES and PLACE_XEN on all hosts with one kind of CPU. */
struct place_entry {
    uint32_t key;   /* a hash of the host's id, or of its `load.cpu` */
    uint8_t groups; /* a bit for each group that the entry is about */
    uint8_t reason;
    uint8_t most; /* with PLACE_FITS: so many guests are pinned to the host; 0: any number */
};

/* Zeros are a request without guests, as a host sends it that knows no requests. */
struct place_request {
    unsigned n_groups, n_entries;
    struct place_group group[PLACE_GROUPS]; /* those with the least choice of hosts first */
    struct place_entry entry[PLACE_ENTRIES];
};

/* For F_STRUCT. A decoded request is safe to use, whatever was sent. */
extern const struct codec place_request_codec;

/* Describes up to PLACE_GUESTS guests in at most `bytes`. `hosts` are all that the caller knows,
 * with the preferred ones first. No limit drops an exclusion: if the excluded hosts are too many,
 * the request lists permitted ones instead, and all others get PLACE_UNLISTED. Guests beyond
 * PLACE_GROUPS kinds join the last group, which takes the larger size and all exclusions. */
void place_request_of(struct place_request *r, const struct place_guest *guests, unsigned n,
                      const struct place_host *hosts, unsigned n_hosts, size_t bytes);

/* Returns PLACE_FITS if the host may take at least one of the guests, whatever CPUs and memory it
 * has free. Otherwise it returns the reason of the first group. It reads the host's `id`, and of
 * its load `cpu`, `disk_known` and `disk_free_kb`. */
enum place_reason place_request_filter(const struct place_request *r, const struct place_host *h);

/* What a decision offers a request on one host. */
struct place_allocation {
    const struct place_host *host;
    unsigned cpus; /* whole ones */
    uint64_t kb;
    unsigned most;    /* guests */
    unsigned present; /* so many of the guests are there already, and need no disk space */
    unsigned guests;  /* out */
};

/* Returns how many of the guests the host can take. With one group, any hosts whose numbers add up
 * can take all guests. With several, this is an upper bound, and place_assign() decides. */
unsigned place_slots(const struct place_request *r, const struct place_allocation *a);
/* Assigns all guests, each to the first of the allocations that can take it, and sets their
 * `guests`. Returns false if a guest is left over. */
bool place_assign(const struct place_request *r, struct place_allocation *a, unsigned n);

#endif
