/* A migration that the core doesn't have yet. Shared by start.c and start_off.c. */
#ifndef PEER_HANDOVER_BEGINNING_H
#define PEER_HANDOVER_BEGINNING_H

#include "peer/daemon/handover/internal.h"

/* The bits of the answer to CALL_OFFERS. */
#define HAS_POOL    0x08
#define TAKES_SAVED 0x20
#define TRIES       0x80 /* Every host answers CALL_TRIAL, but a source may look for it first. */

#define TOO_MANY_QUESTIONS "too many questions to other hosts are under way; try again soon"

struct beginning {
    LIST_ENTRY(beginning) link;
    struct daemon *d;
    struct vi_id guest, peer;
    struct rpc_call *call;
    char reason[POLICY_TEXT];
    struct handover_wish wish;
    enum handover_off off;
    bool is_saved;                  /* then `description` is the one in its file */
    int unanswered;                 /* the error of CALL_OFFERS; 0: the destination has answered */
    bool lacks_pool;                /* so it has said */
    enum envmove_obstacle obstacle; /* what a trial's failure would be due to now */
    bool given_up;   /* it is off the list, and only awaits the answers to its questions */
    uint64_t own_kb; /* 0: as in the list of guests */
    struct hv_description description;
};

/* Tells whoever waits for the migration that it hasn't begun, and frees b. */
void beginning_fail(struct beginning *b, int err, const char *why);
/* Notes the destination's answer to CALL_OFFERS. */
void beginning_take_offers(struct beginning *b, int err, const uint8_t *body, size_t len);
/* These two are the last steps, and the first leads to the second. Both free b, now or later. */
void beginning_judge_cpu(struct beginning *b);
void beginning_list_disks(struct beginning *b);

/* Asks the destination to admit a guest for which it has no free CPUs. */
void handover_announce_crowding(struct daemon *d, const struct vi_id *peer);

#endif
