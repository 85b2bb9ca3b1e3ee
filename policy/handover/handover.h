/* The handover: migrates a guest from one host to another, as a pure core.
 * policy/handover/README.md has the states, messages, records, timers and fault points.
 *
 * Until GO is on the source's disk, the source may end the handover alone. From then on only the
 * destination may. This is presumed abort, with the destination as the side that can't decide
 * (Gray, "Notes on Data Base Operating Systems", 1978, §5.8.3.3).
 *
 * No message is sent and no guest is touched before the record that allows it is on the disk. If a
 * write fails, the handover waits and tries again, or is given up if that needs no record. */
#ifndef POLICY_HANDOVER_H
#define POLICY_HANDOVER_H

#include "peer/base/clock.h"
#include "peer/base/id.h"
#include "peer/base/rng.h"
#include "peer/base/transfer.h"

#define HANDOVERS_MAX 64 /* at the same time, as source and as destination */
/* Most bytes of a guest's description. A guest with a longer one can't migrate. */
#define HANDOVER_DESCRIPTION 6144
#define HANDOVER_MESSAGE_MAX 1200
#define HANDOVER_RECORD_MAX  12288
#define HANDOVER_NAME        64
#define HANDOVER_WHY         160
#define HANDOVER_OPTIONS     160
#define HANDOVER_WISH        160
#define HANDOVER_SAVED       320
/* most disks that migrate with a guest; a guest with more can't migrate */
#define HANDOVER_DISKS       16
#define HANDOVER_SECTORS_MAX ((uint64_t)1 << 40) /* a disk's size: 512 TiB */
/* The most that an offer in one message has. A larger one goes in parts. */
#define HANDOVER_SMALL_DESCRIPTION 900
#define HANDOVER_SMALL_DISKS       4

#define HANDOVER_WAS_STARTED "a guest with its UUID, its MAC address or its disk was started here"

enum handover_role { HANDOVER_SOURCE = 1, HANDOVER_DESTINATION = 2 };

enum handover_state {
    /* The source's states. */
    HANDOVER_SOURCE_OFFERED = 1,
    HANDOVER_SOURCE_ACCEPTED,
    HANDOVER_SOURCE_STREAMING,
    HANDOVER_SOURCE_SUSPENDED,
    HANDOVER_SOURCE_CHECKING,
    HANDOVER_SOURCE_GO,
    HANDOVER_SOURCE_DESTROYING,
    HANDOVER_SOURCE_DONE,
    HANDOVER_SOURCE_ABORTING,
    HANDOVER_SOURCE_RESUMING,
    HANDOVER_SOURCE_ABORTED,
    HANDOVER_SOURCE_REFUSED,
    /* The source's states for a guest with disks. Journals contain these numbers, so new states are
     * added at the end. */
    HANDOVER_SOURCE_MIRRORING,
    HANDOVER_SOURCE_SYNCING,
    HANDOVER_SOURCE_SYNCED,
    /* The destination's states. */
    HANDOVER_DEST_ADMITTING = 32,
    HANDOVER_DEST_RESERVED,
    HANDOVER_DEST_PREPARING,
    HANDOVER_DEST_READY,
    HANDOVER_DEST_RESTORING,
    HANDOVER_DEST_RESTORED,
    HANDOVER_DEST_CHECKING,
    HANDOVER_DEST_OWNED,
    HANDOVER_DEST_RUNNING,
    HANDOVER_DEST_ABORTING,
    HANDOVER_DEST_ABORTED,
    HANDOVER_DEST_LOST,
    HANDOVER_DEST_DONE,
    HANDOVER_DEST_COMPLETING,
    HANDOVER_DEST_COMPLETE
};
const char *handover_state_text(enum handover_state s);

/* Steps that the witnesses of a protected guest must allow (policy/survive/README.md). */
enum handover_gate {
    HANDOVER_GATE_OFFER,
    HANDOVER_GATE_GO,
    HANDOVER_GATE_RESUME, /* the source resumes the guest, and says ABORT */
    HANDOVER_GATE_RUN,    /* the destination, with OWNED on its disk, takes the guest */
    HANDOVER_GATE_WRITE   /* it has made the disks the true ones, and unpauses the guest */
};

struct handover_config {
    struct vi_id self;
    struct vi_id journal;
    struct vi_id boot; /* this host's present boot id */
    uint8_t sign_key[64];
    void *arg;
    bool (*key_of)(void *arg, const struct vi_id *peer, uint8_t pk[32]);
    /* Called when a named fault point is reached; may end the process. NULL in builds without fault
     * points. */
    void (*fault)(void *arg, const char *name);
    /* May the handover take this step now? If not, it asks again at ticks and at
     * HANDOVER_EV_ALLOWED. NULL: always. */
    bool (*allows)(void *arg, const struct vi_id *id, const struct vi_id *guest,
                   enum handover_gate gate);
    /* Are other guests still giving up the memory that this host has promised? NULL: never. */
    bool (*memory_comes)(void *arg);
};

/* ---- events --------------------------------------------------------------------------------- */

/* A disk that migrates with its guest.
 *
 * Each copy of a disk has a generation. The destination's copy has the source's generation plus
 * one. It becomes the true copy when the handover says so, and the source's copy is then an old
 * one.
 *
 * An old copy is known by the handover that took the disk from it. It has the disk's contents of
 * that moment, so a later handover back only needs to copy what has changed since. The generation
 * isn't enough to identify it: if an operator decided wrongly, two copies may have the same one. */
struct handover_disk {
    struct vi_id id;
    char name[HANDOVER_NAME]; /* its name at the source, only for people; may be "" */
    uint64_t sectors;         /* of 512 bytes; at most HANDOVER_SECTORS_MAX */
    uint64_t generation;      /* of the source's copy; at least 1 */
    /* The source knows what has changed since this handover. Zero: it knows of none. */
    struct vi_id since;
    bool base; /* both sides agreed to build on the destination's old copy from `since` */
    /* How the source would like it to be stored at the destination. The core only carries it. */
    char wish[HANDOVER_WISH];
};

/* A guest that is off has no domain on either host: only its record and its disks migrate. The
 * numbers are stored, and sent to other hosts. */
enum handover_off {
    HANDOVER_LIVE,
    HANDOVER_STAYS_OFF,
    HANDOVER_STARTS /* the destination starts it when the handover is over */
};

struct handover_guest {
    struct vi_id uuid, env;
    char name[HANDOVER_NAME];
    enum handover_off off;
    uint32_t domid;
    uint64_t kb;
    double pct;
    /* Sent in addition to the description, to destinations that understand it. 0: not known. */
    uint64_t boot_kb;   /* memory that it starts with after a reboot, as configured */
    uint64_t wanted_kb; /* its memory target, which it gets again at the destination */
    /* lines for the options of its description, which a destination may do without */
    char options[HANDOVER_OPTIONS];
    unsigned n_macs;
    uint8_t macs[TRANSFER_MACS][6];
    unsigned n_disks;
    struct handover_disk disks[HANDOVER_DISKS];
    size_t description_len;
    uint8_t description[HANDOVER_DESCRIPTION];
    /* A guest that is off may have its memory in a file, which the caller describes here. SUSPEND
     * then sends that file, and RESTORE stores it. */
    size_t saved_len;
    uint8_t saved[HANDOVER_SAVED];
};

static inline bool handover_has_memory(const struct handover_guest *g)
{
    return !g->off || g->saved_len;
}

/* What the hypervisor knows about a guest's UUID. */
struct handover_domain {
    bool known; /* the hypervisor answered */
    bool there;
    uint32_t domid;
    bool running, paused, suspended, incoming;
    bool mac_taken;  /* a guest with another UUID uses one of its MAC addresses */
    bool disk_taken; /* the same for its disks */
    uint64_t kb;     /* memory that it has; 0: not known. The answer to RESTORE has only this */
};

enum handover_event_kind {
    HANDOVER_EV_TICK,
    HANDOVER_EV_START, /* migrate `guest` to `peer`; the caller chooses `id` */
    HANDOVER_EV_MESSAGE,
    HANDOVER_EV_PERSISTED, /* id; err */
    HANDOVER_EV_ADMITTED,  /* id; err, why; bases: see below */
    /* The operation that HANDOVER_FX_HV asked for has ended: id; err, why; domid (RESTORE); domain
     * (QUERY). */
    HANDOVER_EV_HV,
    HANDOVER_EV_ARRIVING, /* at the destination: the stream of migration `id` was accepted */
    HANDOVER_EV_STREAM,   /* id: its bulk stream has ended; err */
    HANDOVER_EV_RECORD,   /* at start: a journal record, in the order in which they were written */
    HANDOVER_EV_RECORDS_END,
    /* An operator decides: id; keep is true for keep-here, and false for give-up; absent. */
    HANDOVER_EV_RESOLVE,
    /* id: the other host can never answer again. What only waits for its confirmation ends, and
     * what waits for its decision is left to an operator. */
    HANDOVER_EV_REVOKED,
    /* An operator, or the end of the program, cancels it: id, why. With err: a disk's stream has
     * failed. */
    HANDOVER_EV_CANCEL,
    /* id: MIRROR is under way; done, compared. Or what its offer waits for is. */
    HANDOVER_EV_PROGRESS,
    /* id: the guest's memory target is now `kb`. Only sent before SUSPEND, which changes the
     * target. */
    HANDOVER_EV_TARGET,
    HANDOVER_EV_ALLOWED, /* id: the step that it waits for is allowed now */
    /* The guest's witnesses have decided: id; keep, as for RESOLVE; why. It is ignored while an
     * operation is under way, so the caller repeats it. */
    HANDOVER_EV_OVERRULE
};

struct handover_event {
    enum handover_event_kind kind;
    struct vi_id id, peer;
    const struct handover_guest *guest;
    uint64_t epoch;
    const uint8_t *data;
    size_t len;
    int err;
    const char *why;
    uint32_t domid;
    struct handover_domain domain;
    bool keep;
    bool absent; /* the other host is away: what waits for its word may be decided, too */
    /* ADMITTED: for each disk, the handover that made the copy here an old one; zero: there is no
     * old copy. */
    struct vi_id bases[HANDOVER_DISKS];
    uint64_t kb; /* TARGET */
    /* PROGRESS: sectors of all disks that are in sync, and sectors that were compared with old
     * copies. */
    uint64_t done, compared;
};

/* ---- effects -------------------------------------------------------------------------------- */

enum handover_op {
    HANDOVER_OP_SUSPEND, /* copy the guest's memory to `peer` and suspend it */
    HANDOVER_OP_RESTORE, /* build the guest from the stream that came for `id` */
    HANDOVER_OP_QUERY,   /* look for guest.uuid; answer with `domain` */
    HANDOVER_OP_RESUME,
    HANDOVER_OP_UNPAUSE,
    HANDOVER_OP_DESTROY,
    /* The following operations are on all of guest.disks, for a guest that has any. Each may be
     * requested again, also after a restart, and then gives the same answer as the first time. It
     * leaves alone what another handover has made. At the source: */
    /* Copy the disks to `peer`, and send it all further writes. Ends when everything is in sync. */
    HANDOVER_OP_MIRROR,
    /* The guest is suspended: finish the writes that are under way on both sides, then end the
     * mirror. An error if the mirror isn't complete. */
    HANDOVER_OP_FINISH,
    HANDOVER_OP_UNMIRROR, /* end the mirror in any case; the guest's own copy is complete */
    /* The copy here becomes an old one, of this handover. No guest is started from it any more. It
     * is kept until its room is needed. */
    HANDOVER_OP_RETIRE,
    /* At the destination: */
    /* Make room for a copy of `sectors`, or use the old copy `base`, and accept what the source
     * writes. An old copy stops being one as soon as this begins. Like ADMIT, this is refused if
     * the true copy is here, because an OFFER can come late. */
    HANDOVER_OP_MAKE,
    /* The source has finished: get everything onto the disk, and accept no more from the source. */
    HANDOVER_OP_COMPLETE,
    /* The copy here becomes the true one, with generation + 1. From now on record what changes
     * after this handover. */
    HANDOVER_OP_OWN,
    HANDOVER_OP_DISCARD, /* remove what MAKE has made, whether it is owned or not */
    /* In the place of UNPAUSE and RESUME for a guest that is off: get its record onto this host's
     * disk. Until that has succeeded, only the journal has the guest. */
    HANDOVER_OP_KEEP
};

enum handover_effect_kind {
    HANDOVER_FX_SEND, /* send `data` to `peer` */
    /* write `data` into the journal as the record of `id`; answer with PERSISTED */
    HANDOVER_FX_PERSIST,
    HANDOVER_FX_HV,      /* carry out `op` on guest (domid) or its disks; answer with HV */
    HANDOVER_FX_ADMIT,   /* could this host take `guest`? Answer with ADMITTED */
    HANDOVER_FX_PREPARE, /* prepare sessions and the switch for the guest, but announce nothing */
    HANDOVER_FX_UNPREPARE,
    HANDOVER_FX_ACTIVATE, /* `data` is the signed transfer to this host: the guest is ours now */
    /* `data` is the signed transfer by this host: the guest is the other's now */
    HANDOVER_FX_GIVEN,
    /* After ACTIVATE the guest never ran here, or this host was restarted, and a person has decided
     * for the source's copy: the guest is the source's again. */
    HANDOVER_FX_RETURNED,
    /* Close its stream and those of its disks, whatever they are doing. MIRROR then ends. */
    HANDOVER_FX_END_STREAM,
    HANDOVER_FX_STATE, /* for display: id has gone from state `was` to `state`, because of `why` */
    /* The guest has migrated (err 0) or not (err). The source's caller waits for this. If the guest
     * stays, the handover and its record may last until a silent destination has heard that. */
    HANDOVER_FX_OVER,
    HANDOVER_FX_FORGET /* the records of id may be removed */
};

struct handover_effect {
    enum handover_effect_kind kind;
    enum handover_op op;
    enum handover_role role;
    enum handover_state was, state;
    struct vi_id id, peer;
    const struct handover_guest *guest; /* valid until the next step */
    uint32_t domid;
    uint64_t epoch;
    int err;
    char why[HANDOVER_WHY];
    size_t len;
    uint8_t data[HANDOVER_RECORD_MAX];
};

struct handovers;
struct handovers *handovers_new(const struct handover_config *cfg, struct vi_rng *rng, vi_time now);
void handovers_free(struct handovers *h);
/* Sets this host's boot id, once the hypervisor has told it. Call this before handing in any record
 * or message. */
void handovers_set_boot(struct handovers *h, const struct vi_id *boot);
/* Returns 0, or for START: VI_EFULL, VI_EEXIST (the guest is in a handover already), VI_EINVAL (no
 * offer can contain its description or disks). */
int handovers_step(struct handovers *h, vi_time now, const struct handover_event *ev);
const struct handover_effect *handovers_effect(struct handovers *h);
vi_time handovers_deadline(const struct handovers *h);

/* ---- queries ---- */

/* A running guest as a trial of its migration offers it. They return as codec.h says. */
int handover_guest_encode(const struct handover_guest *g, uint8_t *out, size_t cap);
int handover_guest_decode(struct handover_guest *g, const uint8_t *data, size_t len);

/* Would its offer fit into one message, if its disks had no wishes? */
bool handover_is_small(const struct handover_guest *g);

struct handover_view {
    struct vi_id id, peer;
    enum handover_role role;
    enum handover_state state;
    const struct handover_guest *guest;
    uint64_t epoch;
    vi_time since;
    bool over, undecided;
    bool too_early; /* this host has refused the guest for something that passes by itself */
    uint64_t done;  /* at the source: sectors of its disks that are in sync */
    char why[HANDOVER_WHY];
};
bool handover_next(const struct handovers *h, unsigned *pos, struct handover_view *out);
bool handover_find(const struct handovers *h, const struct vi_id *id, struct handover_view *out);
/* Is this guest in a handover that hasn't ended? */
bool handover_has_guest(const struct handovers *h, const struct vi_id *uuid);
/* The same, but without a destination that has built nothing and waits for its journal, as it does
 * while its disk is full. Such a guest here was started by somebody else. */
bool handover_has_domain(const struct handovers *h, const struct vi_id *uuid);
/* The same as handover_has_guest(), but only at the source. */
bool handover_sends(const struct handovers *h, const struct vi_id *uuid);
/* Is a handover bringing this guest here? Until it has ended, what the guest needs is reserved. */
bool handover_brings(const struct handovers *h, const struct vi_id *uuid);
/* A stream for `id` has come from `peer`: does a handover wait for it? */
bool handover_expects_stream(const struct handovers *h, const struct vi_id *id,
                             const struct vi_id *peer);
/* The same for the stream with which the source writes to disk `i`. */
bool handover_expects_disk(const struct handovers *h, const struct vi_id *id,
                           const struct vi_id *peer, unsigned i);
/* Is this disk in a handover that hasn't ended? Then the handover's records say which copy is the
 * true one. Nothing else may start a guest from the disk, write to it or remove it. */
bool handover_has_disk(const struct handovers *h, const struct vi_id *disk);
/* Adds up what is reserved for guests that are arriving. Returns how many there are. */
unsigned handover_promised(const struct handovers *h, uint64_t *kb, double *pct);
/* Returns the sectors reserved for disks that don't exist yet. Disks that build on an old copy
 * count, too, because others may get that copy's room until then. */
uint64_t handover_promised_sectors(const struct handovers *h);

/* The names of all fault points; the last entry is NULL. */
extern const char *const handover_fault_points[];

#endif
