/* Hands records to the journal's writer, and tells whoever wrote a record when it is on the
 * disk. */
#include "peer/daemon/core/internal.h"
#include "peer/base/err.h"

#define SLOW_WRITE (5 * VI_SEC) /* then the disk is tried */

_Static_assert(RECORDS_WAITING >= JOURNAL_QUEUE_MAX, "each record has a place");

static void on_written(void *arg, uint64_t handle, int err, const char *text)
{
    struct daemon *d = arg;
    struct record_written *r = &d->services->written[handle % RECORDS_WAITING];

    d->services->last_written = handle;
    daemon_warn(d, WARN_STORE, err ? "%s" : NULL, text);
    if (handle > d->services->last_given_up)
        r->done(d, &r->id, err, text);
}

static bool hangs(const struct services *s)
{
    return s->last_written < s->last_given_up;
}

/* Such a record may still reach the disk, as one whose write has failed may be there. No later one
 * overtakes it. */
void daemon_journal_turn(struct daemon *d, vi_time now)
{
    struct services *s = d->services;
    uint64_t oldest = s->last_written + 1;
    if (oldest > s->last_record || hangs(s) ||
        now - s->written[oldest % RECORDS_WAITING].since < SLOW_WRITE)
        return;

    store_try_disk(d->store);
    if (!store_stalls(d->store))
        return;

    s->last_given_up = s->last_record;
    for (uint64_t handle = oldest; handle <= s->last_given_up; handle++) {
        struct record_written *r = &s->written[handle % RECORDS_WAITING];

        r->done(d, &r->id, VI_EIO, "the journal can't be written: its disk stalls");
    }
}

int daemon_journal_open(struct daemon *d, char *why, size_t cap)
{
    d->services->journal = journal_open(&d->loop, d->cfg.state_dir, on_written, d, why, cap);
    return d->services->journal ? 0 : VI_EIO;
}

int daemon_journal(struct daemon *d, const struct vi_id *id, record_done *done, const uint8_t *data,
                   size_t len)
{
    struct services *s = d->services;
    int err = hangs(s) ? VI_EIO : journal_put(s->journal, s->last_record + 1, id, data, len);

    if (!err)
        s->written[++s->last_record % RECORDS_WAITING] =
            (struct record_written){.since = daemon_now(), .id = *id, .done = done};
    return err;
}

void daemon_journal_forget(struct daemon *d, const struct vi_id *id)
{
    journal_forget(d->services->journal, id);
}
