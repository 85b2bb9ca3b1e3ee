/* What the files of the handover core share. */
#ifndef POLICY_HANDOVER_INTERNAL_H
#define POLICY_HANDOVER_INTERNAL_H

#include "peer/base/queue.h"
#include "policy/handover/handover.h"

#define H_EFFECTS  512
#define RETRY      (1 * VI_SEC)
#define RETRY_MOST (15 * VI_SEC)
#define OFFER_FOR  (10 * VI_SEC)
/* For so long the offer of a protected guest may wait for its witnesses. */
#define HELD_FOR     (30 * VI_SEC)
#define RECLAIM_FOR  (10 * VI_MIN) /* the longest wait for a destination that reclaims memory */
#define BARE_ACCEPTS 2             /* so many ACCEPTs are ignored while MEMORY is missing */
#define LEASE        (15 * VI_SEC)
#define LEASE_RENEW  (5 * VI_SEC)
/* The destination waits this long between READY and the stream. The source waits twice as long
 * between SUSPENDED and RESTORED. */
#define SILENT_FOR (60 * VI_SEC)
/* The source waits this long between ACCEPT and READY, while the destination makes room for the
 * disks. It also gives a mirror up after this time without progress. */
#define DISKS_FOR (60 * VI_SEC)
/* A source whose guest runs again waits this long for the destination's reason. */
#define REASON_FOR (2 * VI_SEC)
#define UNPAUSES   5 /* after so many failures to unpause a guest, somebody may decide */
#define SHOWN_FOR  (60 * VI_SEC) /* how long an ended handover can still be looked at */

/* An offer in parts: bytes of each but the last, and of all. */
#define OFFER_PART      1100
#define OFFER_MAX       (HANDOVER_DESCRIPTION + HANDOVER_DISKS * (HANDOVER_WISH + 128) + 512)
#define OFFER_PARTS_MAX ((OFFER_MAX + OFFER_PART - 1) / OFFER_PART)
#define GATHERINGS      16 /* offers of which parts are missing; further ones wait */

enum msg {
    MSG_OFFER = 1,
    MSG_REFUSE,
    MSG_RESERVE,
    MSG_ACCEPT,
    MSG_READY,
    MSG_RENEW,
    MSG_RESTORED,
    MSG_GO,
    MSG_RUNNING,
    MSG_DONE,
    MSG_ABORT,
    MSG_ABORTED,
    MSG_ASK,
    MSG_UNKNOWN,
    MSG_LOST,
    MSG_SYNCED,
    MSG_COMPLETE, /* these two are only for guests with disks */
    MSG_MEMORY,   /* what the guest has beside its description */
    MSG_PART,     /* of an offer that is too large for OFFER */
    MSG_UNABLE    /* the destination can't write its journal, so the source needn't wait */
};

enum wait { WAIT_NONE, WAIT_PERSIST, WAIT_HV, WAIT_ADMIT };

struct handover {
    bool used, over, undecided, restarted, recovered;
    struct vi_id id, peer, boot;
    enum handover_role role;
    enum handover_state state, recorded;
    enum wait wait;
    enum handover_op op;
    struct handover_guest guest;
    uint32_t domid; /* of this host's copy */
    uint64_t epoch; /* the one that the guest will have at the destination */
    vi_time since, next, until;
    vi_time retry; /* the present interval between repetitions */
    bool restored_seen, persist_failed;
    /* source, restarted: a suspend that its previous process began may still be under way */
    bool suspending;
    bool told;  /* destination: the source has said ABORT */
    bool obeys; /* destination: it has no other reason to give up */
    bool cut;   /* source: a stream has failed, and the destination may know why */
    /* Destination: the source has said MEMORY, so it wants to know how much memory the copy has. */
    bool compares;
    unsigned bare_accepts;
    uint64_t came_kb; /* memory of the destination's copy; 0: not known */
    /* Source: the destination said RESTORED or COMPLETE without its copy's memory, so MEMORY was
     * sent again. */
    bool asked_memory;
    bool synced;   /* destination: the source has finished its mirror */
    bool complete; /* source: the destination's disks are complete */
    /* Source: the mirror has ended. Destination: the disks are owned, or discarded. */
    bool disks_done;
    /* destination, LOST: the handover ends when the disks are done, without a message */
    bool let_go_then;
    /* destination, LOST: somebody has decided that the disks here are the true ones */
    bool kept;
    /* Destination, OWNED: how often the guest couldn't be unpaused. */
    unsigned refusals;
    /* Destination, OWNED and LOST: somebody has decided that the guest, which can't be unpaused
     * here, goes back to the source. */
    bool gives_back;
    bool stored;    /* HANDOVER_OP_KEEP has succeeded */
    bool held;      /* it waits at a gate: see handover_config.allows */
    bool overruled; /* source: the guest's witnesses have given it to another host */
    bool reported;  /* HANDOVER_FX_OVER was given */
    /* Source, while its journal can't be written: see may_resume_unwritten(). */
    bool given;     /* GO may be on the disk */
    bool may_leave; /* after a reboot of this host, the journal may lead to GO */
    bool released;  /* the destination will never take the guest */
    bool unwritten; /* the guest goes on here, and ABORTED isn't on the disk yet */
    bool too_early; /* destination: as in its view */
    /* Source: sectors in sync now, the most so far, and those compared with old copies. */
    uint64_t done, most, compared;
    char why[HANDOVER_WHY];
    size_t transfer_len;
    uint8_t transfer[TRANSFER_MAX];
    int err;
};

/* An offer whose parts are arriving. */
struct gathering {
    uint32_t missing; /* a bit for each part; 0: this place is free */
    struct vi_id id, peer;
    vi_time since;
    size_t len;
    uint8_t bytes[OFFER_MAX];
};

struct handovers {
    struct handover_config cfg;
    struct vi_rng *rng;
    /* These are large. So at the beginning they are only marked as free, not set to zero. */
    struct handover h[HANDOVERS_MAX];
    struct gathering gatherings[GATHERINGS];
    VI_QUEUE(struct handover_effect, H_EFFECTS) effects;
};

struct handover *handover_place(struct handovers *s);
struct handover_effect *handover_push(struct handovers *s, struct handover *h,
                                      enum handover_effect_kind kind);
void handover_fault(struct handovers *s, const char *name);
/* May it take this step now? Sets h->held. */
bool handover_passes(struct handovers *s, struct handover *h, enum handover_gate gate);
/* The only function that changes a handover's state. If `why` is NULL, the old text stays. */
void handover_enter(struct handovers *s, vi_time now, struct handover *h, enum handover_state st,
                    const char *why);
/* Gives the outcome to whoever waits for it, but only once. */
void handover_report(struct handovers *s, struct handover *h, int err);
void handover_over(struct handovers *s, vi_time now, struct handover *h, int err);
/* Writes the record of this state. h->wait is WAIT_PERSIST until it is on the disk. */
void handover_persist(struct handovers *s, struct handover *h, enum handover_state record);
void handover_hv(struct handovers *s, struct handover *h, enum handover_op op);
void handover_send(struct handovers *s, struct handover *h, enum msg m);
void handover_reply(struct handovers *s, const struct vi_id *to, const struct vi_id *id,
                    enum msg m);
int handover_record_encode(const struct handover *h, enum handover_state st, uint8_t *out,
                           size_t cap);
int handover_record_decode(struct handover *h, const uint8_t *data, size_t len);

/* A decoded message. The names show which kinds have a field. */
struct message {
    enum msg kind;
    unsigned version;
    struct vi_id id, boot, journal;
    uint64_t epoch;
    struct handover_guest guest; /* OFFER */
    unsigned n_bases;            /* RESERVE */
    bool bases[HANDOVER_DISKS];
    bool says_came;   /* RESTORED, COMPLETE: the message contains came_kb */
    uint64_t came_kb; /* 0: the destination doesn't know it */
    char why[HANDOVER_WHY];
    const uint8_t *transfer; /* GO */
    size_t transfer_len;
    unsigned part; /* PART: which one, from 0 */
    const uint8_t *piece;
    size_t piece_len, whole_len;
};
int handover_message_decode(struct message *m, const uint8_t *data, size_t len);
/* Makes an OFFER of what all parts have together. */
int handover_offer_decode(struct message *m, const struct vi_id *id, const uint8_t *data,
                          size_t len);
unsigned handover_parts_of(size_t whole_len);
/* Sends OFFER, or all parts. */
void handover_send_offer(struct handovers *s, struct handover *h);
/* Takes a PART. True: it was the last one that was missing, and m is the OFFER now. */
bool handover_gather(struct handovers *s, vi_time now, const struct vi_id *from, struct message *m);
bool handover_disks_ok(const struct handover_guest *g);

void source_start(struct handovers *s, vi_time now, struct handover *h);
void source_message(struct handovers *s, vi_time now, struct handover *h, const struct message *m);
void source_persisted(struct handovers *s, vi_time now, struct handover *h);
bool source_gives_up(const struct handover *h);
void source_resume(struct handovers *s, vi_time now, struct handover *h);
/* False: the tick is to write the same record again. */
bool source_not_persisted(struct handovers *s, vi_time now, struct handover *h, const char *why);
void source_hv(struct handovers *s, vi_time now, struct handover *h,
               const struct handover_event *ev);
void source_tick(struct handovers *s, vi_time now, struct handover *h);
void source_recover(struct handovers *s, vi_time now, struct handover *h);
/* Ends the copy here for good. */
void source_let_go(struct handovers *s, vi_time now, struct handover *h, const char *why);
void source_abort(struct handovers *s, vi_time now, struct handover *h, const char *why);
/* The same because a stream has failed. */
void source_cut(struct handovers *s, vi_time now, struct handover *h, const char *why);
void source_overrule(struct handovers *s, vi_time now, struct handover *h, bool keep,
                     const char *why);
void source_progress(vi_time now, struct handover *h, uint64_t done, uint64_t compared);

void dest_offer(struct handovers *s, vi_time now, const struct vi_id *from,
                const struct message *m);
void dest_message(struct handovers *s, vi_time now, struct handover *h, const struct message *m);
void dest_persisted(struct handovers *s, vi_time now, struct handover *h);
void dest_hv(struct handovers *s, vi_time now, struct handover *h, const struct handover_event *ev);
void dest_admitted(struct handovers *s, vi_time now, struct handover *h,
                   const struct handover_event *ev);
void dest_tick(struct handovers *s, vi_time now, struct handover *h);
void dest_recover(struct handovers *s, vi_time now, struct handover *h);
void dest_abort(struct handovers *s, vi_time now, struct handover *h, const char *why);
void dest_overrule(struct handovers *s, vi_time now, struct handover *h, bool keep,
                   const char *why);
/* For state LOST, when somebody has decided. `keep`: the disks here become the true ones. Otherwise
 * they are removed. */
void dest_decided(struct handovers *s, vi_time now, struct handover *h, bool keep, const char *why);
/* For state OWNED, when somebody has decided about a guest that can't be unpaused. `keep`: go on
 * trying. Otherwise the guest goes back to the source. */
void dest_unpause_decided(struct handovers *s, struct handover *h, bool keep);

#endif
