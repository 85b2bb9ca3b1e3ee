/* Stores how long the jobs with nodes on this host have run and waited. A representative learns
 * those times from the hosts, so without this a restart would reset them for a job on one host. */
#include "peer/daemon/queue/internal.h"

#include <string.h>

#include "peer/base/codec.h"

#define STORE_EVERY VI_MIN

static const struct vi_id only_key;

/* clang-format off */
static const struct codec queue_times_codec = CODEC(queue_times, STORE_RECORD_MAX, F_TUPLE(
    F_VERSION(1),
    F_LIST(queue_times, job, n, F_TUPLE(
        F_BYTES(queue_times, job[0].env),
        F_CLAMPED(queue_times, job[0].used_s, TURN_RUN_TIME_MAX),
        F_CLAMPED(queue_times, job[0].waited_s, TURN_RUN_TIME_MAX),
        F_CLAMPED(queue_times, job[0].parked_s, TURN_RUN_TIME_MAX),
        F_ANY(queue_times, job[0].serial))),
    F_LATER));
/* clang-format on */

/* A record that can't be read only costs the jobs their times. */
void queue_load_times(struct daemon *d)
{
    uint8_t bytes[STORE_RECORD_MAX];
    size_t len;

    if (!store_get(d->store, STORE_JOB_TIMES, &only_key, bytes, sizeof bytes, &len))
        (void)decode_as(queue_times, &d->queue->times, bytes, len);
    for (unsigned i = 0; i < d->queue->times.n; i++)
        turns_recall(d->queue->core, &d->queue->times.job[i]);
}

void queue_store_times(struct daemon *d, vi_time now)
{
    struct queue *q = d->queue;
    struct queue_times *t = &q->times;
    uint8_t bytes[STORE_RECORD_MAX];
    unsigned before = t->n, pos = 0;
    if (now < q->stores_at)
        return;

    q->stores_at = now + STORE_EVERY;
    for (t->n = 0; t->n < QUEUE_TIMES && turns_next_progress(q->core, &pos, &t->job[t->n]);)
        t->n++;

    int len = before || t->n ? encode_as(queue_times, t, bytes, sizeof bytes) : 0;
    if (len > 0)
        daemon_store_put(d, STORE_JOB_TIMES, &only_key, bytes, (size_t)len);
}
