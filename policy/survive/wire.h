/* The messages and records of protected guests, as msgpack.
 *
 * A datagram is a version, followed by items. An item is an array of its kind and of the fields
 * that this kind has. Items of unknown kinds, and further fields of known ones, are passed over, so
 * that a later release can say more. */
#ifndef POLICY_SURVIVE_WIRE_H
#define POLICY_SURVIVE_WIRE_H

#include "peer/base/wire.h"
#include "policy/survive/entry.h"

#define SURVIVE_VERSION  1
#define SURVIVE_ITEM_MAX 640

enum survive_item_kind {
    ITEM_UNKNOWN,
    ITEM_HELLO, /* do you know this protocol? */
    ITEM_HERE,
    ITEM_PEEK,
    ITEM_PREPARE,
    ITEM_WRITE,
    ITEM_ANSWER, /* a witness's, to the three before */
    ITEM_JOIN,   /* be a standby, or stay one */
    ITEM_TARGET, /* be the target, or stay it */
    ITEM_JOINED, /* the answer to both */
    ITEM_KINDS
};

/* How long a host means to be there. */
enum survive_stay { STAY_ON, STAY_DRAINED, STAY_STOPPING };

struct survive_item {
    enum survive_item_kind kind;
    struct vi_id name; /* of the register */
    uint64_t token;    /* names a round or an invitation; an answer repeats it */
    vi_time asked;     /* by the asker's clock; an answer repeats it */
    uint64_t life;     /* of the witness */
    enum survive_stay stay;
    /* Of the sender's entry. The entry itself is left out if the receiver is known to have it. */
    struct survive_stamp stamp;
    bool has_entry;
    struct survive_entry entry;
    struct survive_ballot ballot; /* PREPARE: asked for. ANSWER: promised. */
    bool agrees;
    vi_time wait;      /* for so long the lease keeps the asker out */
    struct vi_id copy; /* zero in a JOIN: make a new one */
    enum survive_fitness fitness;
    char why[SURVIVE_WHY];
    bool off;    /* JOIN: the guest is off. JOINED: the standby has stored that. */
    bool leaves; /* WRITE and JOIN: the owner shuts down, and needs the receiver until it is done */
    bool ails;   /* ANSWER and HERE: the witness renews, but can't store a takeover */
    bool rides;  /* TARGET: the migration uses the receiver's standby copy */
    bool swaps;  /* TARGET: the sender's copy may stay as the standby. JOINED: always set. */
    bool awaited;  /* JOIN: the guest migrates to the receiver as soon as that is its standby */
    bool relieved; /* JOIN: a successor of the receiver is being filled */
    bool unfenced; /* JOIN: the guest runs, and the sender's watchdog fails */
    bool drained;  /* JOINED: it is CROWDED only for that, and would start the guest */
};

/* What a witness stores of a register. */
struct survive_memory {
    struct survive_ballot promised;
    struct survive_stamp stamp;
    struct survive_entry entry;
    vi_time lease; /* how long a lease may still last at a restart */
};

/* What a host stores of its replica. */
struct survive_note {
    struct vi_id name; /* of the register */
    uint64_t life;     /* of the store */
    enum survive_role role;
    bool free;
    struct vi_id boot;          /* in which this host last had the guest */
    struct vi_id copy;          /* as a standby */
    uint64_t invitation;        /* for which that copy was made */
    struct vi_id incoming;      /* the handover by which this host is the target */
    struct survive_copy target; /* an owner's; from before it is written until it is taken out */
    struct vi_id before;        /* the host that last had a copy: an owner or a standby */
    struct survive_stamp stamp;
    struct survive_entry entry;
    bool off;                 /* the guest is */
    vi_time whole_at;         /* as in a view */
    bool rides, source_stays; /* what the source of `incoming` has said */
    bool unfenced;            /* as in the owner's last JOIN */
};

void survive_item_write(struct vi_writer *w, const struct survive_item *item);
/* Sets r->err if the item is malformed. */
void survive_item_read(struct vi_reader *r, struct survive_item *item);
bool survive_entry_equal(const struct survive_entry *a, const struct survive_entry *b);

/* Encoders return the length. Decoders return 0, VI_EPROTO or VI_EVERSION. */
size_t survive_memory_encode(const struct survive_memory *m, uint8_t out[SURVIVE_RECORD_MAX]);
int survive_memory_decode(struct survive_memory *m, const uint8_t *data, size_t len);
size_t survive_note_encode(const struct survive_note *n, uint8_t out[SURVIVE_RECORD_MAX]);
int survive_note_decode(struct survive_note *n, const uint8_t *data, size_t len);

#endif
