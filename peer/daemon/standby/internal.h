/* The state of standby/, and what its files share. */
#ifndef PEER_STANDBY_INTERNAL_H
#define PEER_STANDBY_INTERNAL_H

#include <sys/queue.h>

#include "peer/daemon/handover/disk_line.h"
#include "peer/daemon/standby/standby.h"

#define STANDBY_NO_AGENT "the root process can't be asked about disks now"

struct mirror_disk {
    struct mirror *mirror;
    struct handover_disk disk;
    struct disk_line line;
    uint64_t in_sync; /* sectors */
    uint64_t heard;   /* bytes from the standby */
    vi_time silent;   /* for how long they haven't grown */
};

/* This host's end of the mirror of one guest's disks. */
struct mirror {
    LIST_ENTRY(mirror) link;
    struct daemon *d;
    struct vi_id guest, copy, peer;
    bool source;
    bool succeeds;  /* it runs beside the guest's present mirror */
    bool frozen;    /* such a one has been told to stop the guest's writes */
    bool unsure;    /* it has broken since, and the disks are being listed */
    bool begun;     /* the source has dialed, or the standby has made its copy */
    bool forgotten; /* it only waits for its last callback */
    unsigned refs;  /* open streams, questions to the agent, and one until it is forgotten */
    enum standby_state state; /* never STANDBY_WHOLE at the standby */
    char why[HANDOVER_WHY];
    uint32_t waited; /* a bit for each of the latest looks: a write had been waiting for long */
    bool slow;
    vi_time strays_since;     /* it could have used the network of `advertise`; 0: no */
    unsigned n, synced, held; /* disks */
    struct mirror_disk disk[HANDOVER_DISKS];
};

struct standby {
    LIST_HEAD(, mirror) mirrors;
    uint64_t changes;
    unsigned own_failed; /* disks */
    unsigned dialed;     /* disks, since looked_at */
    vi_time looked_at, next_return;
};

enum mirror_side { MIRROR_STANDBY, MIRROR_SOURCE, MIRROR_SUCCESSOR };

/* mirrors.c */
/* Replaces the guest's mirrors of that side, unless it is a successor. NULL: out of memory. */
struct mirror *mirror_new(struct daemon *d, const struct standby_disks *disks,
                          const struct vi_id *copy, const struct vi_id *peer,
                          enum mirror_side side);
/* Both return NULL if there is none, or it is forgotten. */
struct mirror *mirror_of_copy(const struct daemon *d, const struct vi_id *copy, bool source);
struct mirror *mirror_of_guest(const struct daemon *d, const struct vi_id *guest, bool source);
/* Returns NULL if m is NULL, or doesn't have that disk. */
struct mirror_disk *mirror_disk(struct mirror *m, const struct vi_id *id);
/* Cuts the streams of all disks. Only the first reason is kept; NULL: it ends on purpose. */
void mirror_break(struct mirror *m, const char *why);
/* Ends it, and frees it when nothing refers to it any more. m may be NULL. */
void mirror_forget(struct mirror *m);
/* Forgets all mirrors from this host for that guest, except `kept`, which may be NULL. */
void mirrors_forget(struct daemon *d, const struct vi_id *guest, const struct mirror *kept);
void mirror_unref(struct mirror *m);

/* network.c */
void mirrors_return(struct daemon *d, vi_time now);

/* source.c */
/* Gives the disk to the agent if all of its streams are open. */
void mirror_begin_copy(struct mirror_disk *k);

#endif
