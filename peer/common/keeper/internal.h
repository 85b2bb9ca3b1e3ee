/* What the files of the keeper share. */
#ifndef PEER_KEEPER_INTERNAL_H
#define PEER_KEEPER_INTERNAL_H

#include "peer/base/index/id_index.h"
#include "peer/base/queue.h"
#include "peer/common/keeper/keeper.h"

#define KEEPER_EFFECTS (2 * (HV_GUESTS_MAX + KEEPER_MADE))

struct keeper {
    struct vi_id self, boot;
    struct keeper_hooks hooks;
    bool booted;
    bool working;    /* some guest waits for its next step */
    vi_time due;     /* of the next tick */
    unsigned front;  /* keeper_front() at the latest tick */
    unsigned places; /* no later place of `guest` was ever used */
    VI_QUEUE(struct keeper_effect, KEEPER_EFFECTS) effects;
    struct kept_guest guest[KEEPER_GUESTS];
    struct id_index by_uuid; /* also has places that are no longer used */
};

/* One guest's step. */
struct step {
    struct keeper *k;
    struct kept_guest *g;
    vi_time now, wall;
    struct guest_view view;
};

/* Writes all of the record but its owner. */
int keeper_write(struct keeper *k, struct kept_guest *g);
int keeper_write_owner(struct keeper *k, struct kept_guest *g);
/* Forgets what was found out for an earlier start. */
void keeper_new_start(struct kept_guest *g);
void keeper_fault(const struct keeper *k, const char *name);
void keeper_say(struct kept_guest *g, enum guest_reason reason, const char *why);

/* steps.c: both make an effect. */
void keeper_operate(const struct step *s, enum keeper_op op);
void keeper_tell(const struct step *s, const char *fmt, ...) __attribute__((format(printf, 2, 3)));

/* saved.c */
/* Returns what becomes of a guest's saved state if that is wanted of the guest. */
struct guest_saved keeper_saved_after(const struct guest_saved *s, enum guest_want want);
/* Both return false if the step or the answer is one that any guest may have. */
bool keeper_step_saved(const struct step *s);
bool keeper_saved_done(struct keeper *k, vi_time now, struct kept_guest *g, enum keeper_op op,
                       int err, const char *why);

/* order.c */
/* False: guests that come before it aren't through yet. */
bool keeper_take_turn(const struct keeper *k, vi_time now, struct kept_guest *g);
/* It runs, and its delay begins. */
void keeper_end_turn(vi_time now, struct kept_guest *g);

#endif
