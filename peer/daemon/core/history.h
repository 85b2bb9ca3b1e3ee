/* Selects and sums up the records that `violin history` shows. The records are events that the
 * store keeps: what this host decided and did. Pure.
 *
 * A migration within the domain is in the history of both hosts: as `moved`, with its duration,
 * bytes and pause, where the guest left, and as `arrived` where it went. */
#ifndef PEER_HISTORY_H
#define PEER_HISTORY_H

#include "peer/daemon/core/events.h"

#define HISTORY_KINDS 24

/* What kind of thing a name belongs to, as a mask. */
enum history_what { HISTORY_GUEST = 1, HISTORY_ENV = 2, HISTORY_HOST = 4 };

struct history_filter {
    /* The guest, environment or host that a record must name; "": any. */
    char subject[EVENT_SUBJECT];
    unsigned what;    /* what subject may be, a mask of enum history_what; 0: anything */
    vi_time since;    /* µs since 1970 */
    unsigned n_kinds; /* 0: records of every kind */
    char kind[HISTORY_KINDS][EVENT_KIND];
};

/* Reads a list of kinds such as "move,balloon"; `move` stands for all kinds that are about
 * migrations. Returns 0, or VI_EINVAL with the first unknown kind in bad. */
int history_kinds(struct history_filter *f, const char *text, char *bad, size_t cap);
bool history_match(const struct history_filter *f, const struct event *ev);

/* The policy repeats some events every minute while nothing changes: a refusal, a shortage, and
 * what it would do in mode `observe`. The store keeps the same one once an hour. Refusals are the
 * same if their texts are, and suggestions if their commands are.
 *
 * HISTORY_MEMORY events are remembered. Beyond that the oldest is forgotten, and stored again when
 * it is repeated. */
#define HISTORY_MEMORY 512
struct history_memory {
    struct {
        uint64_t sum;
        vi_time at; /* 0: this place is free */
    } record[HISTORY_MEMORY];
};
/* Tells whether the same event was stored within the last hour. If not, it is remembered now. */
bool history_again(struct history_memory *m, vi_time now, const struct event *ev);

/* Nobody may push other records out of the history by being refused. Of each caller, so many
 * refusals are stored at once, and then one a minute. */
#define HISTORY_REFUSALS 300
#define HISTORY_CALLERS  64
struct history_refusals {
    struct history_caller {
        uint64_t sum;
        vi_time clear_at; /* it has all its allowance again */
        unsigned omitted;
    } caller[HISTORY_CALLERS];
};
/* If so, and earlier ones weren't stored, the event gets their number as `omitted`. */
bool history_takes_refusal(struct history_refusals *r, vi_time now, struct event *ev);

struct history_summary {
    unsigned records;
    unsigned moved, arrived, failed; /* migrations of guests */
    unsigned takeovers;              /* of protected guests, by this host or from it */
    unsigned environments;           /* that moved to other domains, wholly or in part */
    unsigned pauses;                 /* how many migrations pause_s is the sum of */
    double pause_s, bytes;           /* sums over the migrations that left this host */
};
/* Adds one record to the sums. */
void history_count(struct history_summary *s, const struct event *ev);

#endif
