/* The state of gains/, and what its files share. */
#ifndef PEER_GAINS_INTERNAL_H
#define PEER_GAINS_INTERNAL_H

#include "peer/daemon/gains/gains.h"
#include "peer/daemon/gains/shares.h"
#include "peer/daemon/gains/tally.h"

#define GAINS_REPORTS 16 /* on their way at a time, so that other calls have room */

struct gains {
    struct tally tally;
    struct cpu_shares shares;
    struct gain_report {
        struct daemon *d; /* NULL: this place is free */
        struct gain_message message;
        bool may_stay; /* this host measures if the representative doesn't */
    } report[GAINS_REPORTS];
};

/* gains.c */
bool gains_is_at_home(const struct daemon *d, const struct env *e);
/* Gives this host's tally a report. Returns 0, VI_ENOTFOUND or VI_EFULL. */
int gains_take(struct daemon *d, const struct gain_message *m);

/* read.c */
/* What the environment's guests on this host have got. Returns 0, or VI_EAGAIN. */
int gains_read(struct daemon *d, const struct env *e, unsigned span_s, struct gain_reading *out);
/* Begins the rounds that are due. */
void gains_rounds_turn(struct daemon *d, vi_time now);

#endif
