/* The state of shared/, and what its files share. */
#ifndef PEER_SHARED_INTERNAL_H
#define PEER_SHARED_INTERNAL_H

#include <sys/queue.h>

#include "peer/daemon/shared/shared.h"

#define LOOKS_MAX      32
#define SHARED_WHY_MAX (STORAGE_TARGET + 5 * HV_NAME_MAX)

/* Each is for one asker, so that a proof is younger than its question. */
struct look {
    struct vi_id asker;
    bool busy;
    vi_time at; /* when it began or, if it isn't busy, ended; 0: never */
    int err;
    struct shared_disks disks;
};

/* A guest that is about to be started here. */
struct shared_start {
    LIST_ENTRY(shared_start) link;
    char name[HV_NAME_MAX];
    struct shared_disks disks;
    bool asking, told; /* told: the starter has had the answer */
    vi_time answered;
    enum run_writers answer;
    char why[SHARED_WHY_MAX];
    shared_start_done *done; /* NULL: the starter asks again for the answer */
    void *arg;
};

struct shared_looks {
    struct look of[LOOKS_MAX];
    LIST_HEAD(, shared_start) starts;
};

/* answers.c */
bool shared_open(struct daemon *d); /* false: there is no memory */
/* Has a guest here one of these disks, or one that is about to start? As the asker is this host,
 * the same path is the same disk. */
bool shared_rival_here(struct daemon *d, const struct shared_disks *asked,
                       struct shared_rival *out);

/* starts.c: may that guest open its disks at any moment? */
bool shared_start_counts(const struct shared_start *s);

/* writers.c */
/* rival: a sentence, as for shared_writers_done. silent: the name of a member that hasn't answered.
 * Each is NULL if there is none. */
typedef void shared_inquiry_done(void *arg, const char *rival, const char *silent);
/* Asks this host and all others, but `dead`. Unless there is such a host, the guest itself counts
 * as a rival elsewhere. Returns 0 and calls done later, or VI_EFULL. */
int shared_inquire(struct daemon *d, const struct hv_description *guest, const struct vi_id *dead,
                   shared_inquiry_done *done, void *arg);

#endif
