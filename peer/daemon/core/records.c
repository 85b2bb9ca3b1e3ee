/* Hands records to the journal's writer, and tells whoever wrote a record when it is on the
 * disk. */
#include "peer/daemon/core/internal.h"
#include "peer/base/err.h"

static void on_written(void *arg, uint64_t handle, int err, const char *text)
{
    struct daemon *d = arg;
    struct record_written *r = &d->services->written[handle % RECORDS_WAITING];
    if (r->handle != handle) /* RECORDS_WAITING newer ones were written meanwhile */
        return;
    daemon_warn(d, WARN_STORE, err ? "%s" : NULL, text);
    r->done(d, &r->id, err, text);
}

int daemon_journal_open(struct daemon *d, char *why, size_t cap)
{
    d->services->journal = journal_open(&d->loop, d->cfg.state_dir, on_written, d, why, cap);
    return d->services->journal ? 0 : VI_EIO;
}

int daemon_journal(struct daemon *d, const struct vi_id *id, record_done *done, const uint8_t *data,
                   size_t len)
{
    uint64_t handle = ++d->services->next_record;
    d->services->written[handle % RECORDS_WAITING] =
        (struct record_written){.handle = handle, .id = *id, .done = done};
    return journal_put(d->services->journal, handle, id, data, len);
}

void daemon_journal_forget(struct daemon *d, const struct vi_id *id)
{
    journal_forget(d->services->journal, id);
}
