/* The calls that this host carries out for others, and their results. One that changes something is
 * remembered for as long as its question may come again. Others make way. Pure. */
#ifndef PEER_REMOTE_OUTCOMES_H
#define PEER_REMOTE_OUTCOMES_H

#include <stdbool.h>
#include <stddef.h>

#include "peer/base/clock.h"
#include "peer/base/id.h"

#define OUTCOMES_MAX       1024
#define OUTCOMES_BYTES_MAX (32U << 20)
#define OUTCOME_KEPT       (30 * VI_SEC) /* after its end, or the last question */

struct outcome {
    struct outcomes *all; /* NULL: this place is free */
    struct vi_id from, id;
    bool changes, over;
    vi_time used;
    int err;
    uint8_t *bytes;
    size_t len;
};

/* Begin with zeros. */
struct outcomes {
    size_t bytes;
    struct outcome of[OUTCOMES_MAX];
};

struct outcome *outcome_find(struct outcomes *all, vi_time now, const struct vi_id *from,
                             const struct vi_id *id);
/* NULL: there are too many. It stays where it is at least until outcome_end(). */
struct outcome *outcome_begin(struct outcomes *all, vi_time now, const struct vi_id *from,
                              const struct vi_id *id, bool changes);
/* Copies the bytes. Without room for them, err becomes VI_EFULL. */
void outcome_end(struct outcome *o, vi_time now, int err, const void *bytes, size_t len);
/* Forgets those that nobody asks for any more; at VI_NEVER, all that are over. */
void outcomes_sweep(struct outcomes *all, vi_time now);

#endif
