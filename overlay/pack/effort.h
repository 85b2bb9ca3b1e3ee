/* How hard a sender packs. If it waits for the line, it has time to pack harder. If the line waits
 * for it, it packs less. If the receiver is what all wait for, nothing helps. Pure. */
#ifndef OVERLAY_PACK_EFFORT_H
#define OVERLAY_PACK_EFFORT_H

#include "overlay/pack/message.h"
#include "peer/base/clock.h"

enum { EFFORT_RAW, EFFORT_FAST, EFFORT_STRONG }; /* there are stronger ones above it */

struct effort {
    unsigned level;
    vi_time round_trip;
    double rate; /* bytes a second that the line has lately delivered; 0: not known yet */
    /* private */
    double line;     /* the same, when it was last full; 0: it never was */
    double doubles;  /* seconds in which it may double, while it isn't full */
    double stream;   /* bytes of the stream a second, at this level; 0: not known yet */
    double starving; /* share of its time in which the receiver waits for the line */
    vi_time spare;   /* for so long, there has been time for a higher level */
    vi_time since, for_line, for_input;
    uint64_t packed, delivered; /* since then: bytes of the stream, and bytes of the line */
};

/* limit: bytes a second that the sender allows itself; 0: any. */
void effort_init(struct effort *e, vi_time now, vi_time round_trip, double limit);
/* The sender has done nothing for so long: for the line, or else for the stream or answers. */
void effort_waited(struct effort *e, vi_time span, bool for_line);
/* The receiver has got so many more bytes of the line. */
void effort_delivered(struct effort *e, uint64_t bytes, double starving);
/* So many more bytes of the stream are packed. This may change the level. */
void effort_packed(struct effort *e, vi_time now, size_t bytes);
/* The present level as a method, and that method's own level. */
enum pack_method effort_method(const struct effort *e, int *strength);

#endif
