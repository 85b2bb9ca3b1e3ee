/* The state of handover/, and what its files share. */
#ifndef PEER_HANDOVER_INTERNAL_H
#define PEER_HANDOVER_INTERNAL_H

#include <sys/queue.h>
#include "peer/daemon/handover/packing.h"

/* How a guest is copied from this host: rounds.c. */
struct copying {
    struct rounds rounds;
    struct vi_id guest;
    uint32_t domid;
    int unread;         /* the stream's descriptor, to see what waits in it; -1: it has ended */
    enum hv_step step;  /* the last order to the hypervisor */
    vi_time again_at;   /* when that is repeated; 0: it needn't be */
    bool too_busy;      /* the migration was given up for its pause */
    uint32_t slowest;   /* the least cap that it has had; 0: none */
    vi_time written_at; /* the hypervisor was done */
    vi_time listed_at;  /* of the list that had cpu_time_ns */
    uint64_t cpu_time_ns;
    vi_time disks_began, disks_took; /* 0: not yet */
    uint64_t disks_kb;               /* the data on them when they were copied */
    vi_time suspend_due; /* until when its frames are held although it isn't suspended; 0: not */
};

/* Why a protected guest's disks are without their second copy in its migration. */
enum copy_gap {
    GAP_NONE,
    GAP_NOT_WHOLE, /* for those below, the destination can't be made the standby first */
    GAP_CANNOT_STAY,
    GAP_SALVAGE,
    GAP_OFF
};

/* What this host does outside the core for one handover: its memory stream, and figures for the
 * history. */
struct transit {
    bool used;
    bool prepared; /* the environment expects the guest here */
    bool over;     /* the handover has ended, and only its stream is still open */
    bool looks;    /* this host finds out whether it has room for the guest */
    struct vi_id id, peer;
    int fd;               /* the incoming stream until restore has taken it; -1: none */
    const void *incoming; /* that stream, as the bulk server knows it; NULL: none is open */
    struct dial *dial;    /* the outgoing stream; NULL: none is open */
    char unopened[160];   /* why it could not be opened; "": nothing is wrong with it */
    uint64_t bytes;       /* that went over a stream which has ended */
    uint64_t was_bytes;   /* one second ago */
    double limit;         /* KiB/s that disks leave the memory stream; 0: not set yet */
    uint64_t disk_bytes;  /* of the disks' streams that have ended */
    vi_time began;        /* 0: not known, since this process began later */
    vi_time stopped_at;   /* when the guest was suspended; 0: not yet, or not known */
    uint64_t stood_kb;    /* memory of a guest that stands still during the whole copy; else 0 */
    vi_time pause;        /* from then until the other host said that the guest runs there */
    vi_time quiet_until;  /* polls wait for the guest until then; 0: it hasn't stopped yet */
    char reason[POLICY_TEXT]; /* why the guest migrates, for the history */
    bool by_itself;           /* nobody waits for it, and it is tried again if it fails */
    struct handover_wish wish;
    struct copying copying;
    enum copy_gap gap;
    uint64_t standby_in_sync; /* sectors of the standby copy that is made at the destination */
};

/* Bytes that a handover which is over has sent, for `violin handover list`. */
struct moved {
    struct vi_id id;
    uint64_t bytes, disk_bytes;
    vi_time pause;
    struct copying copying;
};

/* Another host states a MAC address of a guest here: copies.c. */
struct conflict {
    bool used;
    bool asking;   /* the other host hasn't answered yet */
    bool stated;   /* the others take the address for that host's */
    bool disputed; /* both hosts state it */
    bool silent;   /* it didn't answer the last question, or can't */
    bool rests;    /* the copy was seen paused, so whoever lets it run means it */
    struct vi_id guest, peer;
    struct vi_id other; /* the guest that the other host has; zero: not known */
    uint8_t mac[6];
    char name[WHOSE_NAME]; /* of the other guest */
    vi_time since, next;   /* next: when to ask again */
    vi_time both_run;  /* since when the other host says that its guest runs, too; 0: it doesn't */
    vi_time gone;      /* since when no other host has the original; 0: one has */
    struct {           /* the copy runs on, because the original had ended */
        vi_time since; /* 0: it doesn't */
        bool took;     /* this host had given the guest away, and owns it for that time */
        struct vi_id host, original;
    } stands_in;
};
#define CONFLICTS HOST_COPIES

/* Another host's question whether a guest would be admitted: admit.c. */
struct trial {
    enum { TRIAL_FREE, TRIAL_DUE, TRIAL_RUNS, TRIAL_OVER } state;
    struct vi_id guest, peer;
    vi_time offered, asked; /* first and last */
    struct trial_result result;
};

LIST_HEAD(disk_move_list, disk_move);
LIST_HEAD(beginning_list, beginning);
LIST_HEAD(salvage_list, salvage);

struct handover_streams {
    const struct handover_hooks *hooks;
    struct transit transits[HANDOVERS_MAX];
    struct moved moved[HANDOVERS_MAX]; /* a ring: the oldest entry is replaced */
    unsigned next_moved;
    struct conflict conflicts[CONFLICTS];
    struct { /* another host has paused a copy of a guest that runs here */
        vi_time at;
        struct vi_id by;
        char name[HV_NAME_MAX];
    } told;
    struct beginning_list beginnings; /* guests that are described for a migration: start.c */
    struct beginning_list tried;      /* the same for a trial */
    struct trial trials[HANDOVERS_MAX];
    struct disk_move_list disk_moves; /* disk_streams.c */
    struct salvage_list salvages;     /* salvage.c */
    struct paces paces;
    struct env_library libraries[PACKING_LIBRARIES]; /* packing.c */
    vi_time next_disks_turn;
    vi_time next_crowding; /* when guests that crowd are announced again; 0: none waits */
    vi_time next_admit;    /* 0: no guest waits for this host to find out how much room it has */
};

/* One operation on all disks of a guest. done is called once, with the first error, when every disk
 * has answered; the operation is freed then. */
struct disk_op {
    struct daemon *d;
    struct vi_id handover;
    bool ends; /* an error closes the disks' streams */
    /* Commands go by the list of disks, so it must show where the primary copies are when the
     * handover ends. A running guest doesn't wait for that at its destination. */
    bool awaits_list;
    unsigned left; /* answers that are still missing */
    int err;
    char why[HANDOVER_WHY];
    hv_done *done;
    void *arg;
};

/* handover.c */
/* Returns NULL if this host does nothing for that handover. The pointer is valid until the event
 * loop's next iteration. */
struct transit *handover_transit(const struct daemon *d, const struct vi_id *id);
/* Remembers why the guest migrates, for the history. */
void handover_reason(struct daemon *d, const struct vi_id *id, const char *reason, bool by_itself,
                     const struct handover_wish *wish);
/* Bytes of the guest's memory stream that went over the network so far. */
uint64_t handover_bytes(const struct daemon *d, const struct vi_id *id);

/* tell.c */
void handover_tell_progress(struct daemon *d, const struct handover_effect *fx,
                            enum migration_step step);
/* Writes the end of a migration into the history. Both hosts do so, but a failure is told by the
 * source alone. t may be NULL. */
void handover_record_over(struct daemon *d, const struct handover_effect *fx,
                          const struct transit *t);

/* rounds.c */
/* Returns VI_EREFUSED with a reason, if the guest's expected downtime rules that migration out. */
int handover_check_limit(struct daemon *d, const struct hv_guest *g, const struct vi_id *peer,
                         const struct handover_wish *wish, char *why, size_t cap);
/* Call it before the hypervisor sends the guest, with the stream's end of their socket pair. */
void handover_rounds_begin(struct daemon *d, struct transit *t, const struct handover_effect *fx,
                           int fd);
/* The hypervisor has sent the guest, or has failed to. */
void handover_rounds_written(struct transit *t, int err);
void handover_rounds_stream_ended(struct transit *t);
/* It was live when it was chosen, but the copy of its disks may have taken hours. */
bool handover_is_live_no_more(struct daemon *d, const struct handover_effect *fx,
                              char why[HANDOVER_WHY]);
void handover_rounds_turn(struct daemon *d, vi_time now);
vi_time handover_rounds_deadline(const struct daemon *d);

/* start.c: repeats the announcements of guests that crowd, until they are admitted. */
void handover_crowding_turn(struct daemon *d, vi_time now);

/* paces.c */
void handover_paces_load(struct daemon *d);
/* A handover is over: the source notes what it has taken, and the destination asks for that. */
void handover_paces_over(struct daemon *d, const struct handover_effect *fx,
                         const struct transit *t);

/* admit.c */
extern const struct codec trial_result_codec;
/* May this guest come, which waits since `offered`? The core is told, perhaps later. */
void handover_admit(struct daemon *d, const struct vi_id *id, const struct vi_id *peer,
                    const struct handover_guest *guest, vi_time offered);
/* Asks again about the guests for which there was no answer. */
void handover_admit_turn(struct daemon *d, vi_time now);

/* copies.c */
/* Looks at a new list of guests, and pauses those whose original is on another host. */
void handover_copies(struct daemon *d);
/* A guest runs here that this host has given to `owner`. It is paused, and runs on if no host has
 * it any more. False: there are too many copies already. */
bool handover_copy_given(struct daemon *d, const struct hv_guest *g, const struct vi_id *owner);

/* start.c */
/* Ends the guest's migration if the core doesn't have it yet. */
void handover_end_beginning(struct daemon *d, const struct vi_id *guest, const char *why);
/* A failed handover ends only when its destination has answered, and the guest's next migration may
 * have begun by then. Whoever waits for that one must not take this failure for its result. */
bool handover_is_superseded(const struct daemon *d, const struct handover_effect *ended);

/* off.c */
/* Fills in all of the offer but its disks, and `desc`. `saved` is the description in the guest's
 * file, or NULL if it has none. Returns 0, or an error with a static sentence in *why. */
int handover_off_offer(struct daemon *d, const struct vi_id *guest, enum handover_off off,
                       const struct hv_description *saved, struct handover_guest *g,
                       struct hv_description *desc, const char **why);
/* Does that domain have a disk which migrates with the guest? */
bool handover_uses_disk(const struct hv_guest *listed, const struct handover_guest *g);
/* Looks at a new list of guests, and gives up the migrations of those that aren't off any more. */
void handover_off_watch(struct daemon *d);

/* environments.c */
/* Tells the Ethernet what the handover's new state, or its end, means for the guest's frames. */
void handover_frames_follow(struct daemon *d, const struct handover_effect *fx);
/* The guest is about to be suspended here, has been, or has been unpaused at its destination. */
void handover_frames_stop(struct daemon *d, struct transit *t);
void handover_frames_suspended(struct daemon *d, struct transit *t);
void handover_frames_unpaused(struct daemon *d, const struct vi_id *id);
void handover_frames_turn(struct daemon *d, struct transit *t, vi_time now);
/* This host takes part, or no longer has to, in the environments of a guest that comes. */
void handover_expect(struct daemon *d, const struct handover_effect *fx, bool on);
/* The guest was transferred: its MAC addresses outside the environment of its first interface are
 * now at its new host. */
void handover_other_cards(struct daemon *d, const struct handover_effect *fx, bool to_us);

/* disks.c */
/* Does a HANDOVER_OP_* on all disks of a guest. done is called once, perhaps before this returns.
 */
void handover_disk_do(struct daemon *d, const struct handover_effect *fx, hv_done *done, void *arg);
/* One disk has answered. */
void disk_op_part(struct disk_op *op, int err, const char *why);
/* At the source: adds the disks that migrate with the guest to its offer. host_disks_ask() must
 * have answered just before. Returns VI_EUNSUPPORTED, VI_ESTATE or VI_EFULL with why if they
 * can't. */
int handover_disk_offer(struct daemon *d, const struct hv_description *desc,
                        struct handover_guest *g, char *why, size_t cap);
/* At the source: the handover is over. */
void handover_disk_learn(struct daemon *d, const struct handover_effect *fx);
/* At the destination: may the guest's disks come? bases[i] repeats `since` of disk i if a copy of
 * it is here to build on, and is zero otherwise. */
typedef void disks_admitted(void *arg, int err, const char *why,
                            const struct vi_id bases[HANDOVER_DISKS]);
/* Calls done later, never before it returns; not at all if it returns an error. */
int handover_disk_admit(struct daemon *d, const struct vi_id *peer, const struct handover_guest *g,
                        disks_admitted *done, void *arg);

/* salvage.c */
/* The handover that is about to begin may leave behind what its disks can't give. */
int salvage_order(struct daemon *d, const struct vi_id *handover);
bool salvage_is_ordered(const struct daemon *d, const struct vi_id *handover);
/* Writes what one of its disks has lost into the history and the log, and remembers it. */
void salvage_lost(struct daemon *d, const struct vi_id *handover, const char *disk,
                  const struct disk_damage *damage);
/* Writes the field `lost` of a handover that was ordered so. */
void salvage_write(const struct daemon *d, const struct vi_id *handover, struct vi_writer *w);
/* Forgets the orders of handovers that the core has forgotten, or all. */
void salvage_forget(struct daemon *d, bool all);

/* disk_streams.c */
/* HANDOVER_OP_MIRROR: begins to copy the disks, and answers op once for each of them. */
void disk_move_mirror(struct daemon *d, const struct handover_effect *fx, struct disk_op *op);
/* The copies are being finished: from now on a stream that ends is no failure. */
void disk_move_settle(struct daemon *d, const struct vi_id *handover);
/* Closes all disk streams of a handover, whatever they are doing. */
void handover_disk_end(struct daemon *d, const struct vi_id *handover);
void handover_disk_drop_peer(struct daemon *d, const struct vi_id *peer);
void disk_streams_close(struct daemon *d);
/* Incoming streams that the disks of all handovers may need at this host, for the limit of
 * BULK_STREAMS_MAX. */
unsigned handover_disk_streams(const struct daemon *d);

/* waits.c */
void handover_downtime_begins(struct transit *t); /* t may be NULL */
bool handover_is_suspended_in_vain(const struct daemon *d, const struct handover_view *v);
/* Is a handover in this state on its way to unpausing the guest at the destination? */
bool handover_leads_to_unpause(enum handover_state s);
void handover_warn(struct daemon *d, vi_time now);
/* Has the handover stood still for a while, and is the other host not known to live? */
bool handover_peer_is_absent(const struct daemon *d, const struct handover_view *v);

/* second_copy.c */
/* Call it when the handover has just begun here. */
void second_copy_judge(struct daemon *d, const struct vi_id *id);
/* Until when its disks have no second copy, and why; NULL: they keep it, or aren't protected. */
const char *second_copy_gap(const struct daemon *d, const struct vi_id *id);

/* allot.c: completes the offered description for `restore`. */
void handover_allot(struct daemon *d, struct hv_description *desc, const struct handover_guest *g,
                    const struct vi_id *from);

#endif
