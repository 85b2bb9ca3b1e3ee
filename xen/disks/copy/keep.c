/* A question is a byte for its verb, one for its flag, and a snapshot's record that is filled up
 * with zeros. See keep.h. */
#include "xen/disks/copy/keep.h"

#include <string.h>

enum { VERB, FLAG, RECORD };

bool keep_encode(const struct keep_question *q, uint8_t out[KEEP_SIZE])
{
    memset(out, 0, KEEP_SIZE);
    out[VERB] = (uint8_t)q->verb;
    out[FLAG] = q->draft_counts;
    return q->verb == KEEP_NO_MORE || snap_encode(&q->snap, (char *)out + RECORD) > 0;
}

bool keep_decode(struct keep_question *q, const uint8_t *data, size_t len)
{
    if (len < KEEP_SIZE || data[VERB] < KEEP_DRAFT || data[VERB] > KEEP_NO_MORE || data[FLAG] > 1)
        return false;

    *q = (struct keep_question){.verb = data[VERB], .draft_counts = data[FLAG]};
    if (q->verb == KEEP_NO_MORE)
        return true;

    /* Later snapshots count on from `taken`. */
    const char *record = (const char *)data + RECORD;
    return snap_decode(&q->snap, record, strnlen(record, SNAP_TEXT)) && q->snap.name[0] &&
           q->snap.taken <= INT64_MAX / 2;
}
