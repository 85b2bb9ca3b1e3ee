/* A standby makes room for its copy of a guest's disks. That usually lies in `disk-folder`. But if
 * the guest waits to migrate here, the copy will be its true one. Then the owner is asked first
 * where each disk wants to be (xen/disks/store/home.h).
 *
 * CALL_HOME has a disk's id, and its answer the wish as a text; an empty one if there is none. */
#include "peer/daemon/protect/internal.h"

#include <string.h>

int protect_home_answer(struct daemon *d, const uint8_t *body, size_t len, uint8_t *out)
{
    const struct disk_info *disk;
    struct vi_id id;

    if (len != sizeof id.b)
        return VI_EPROTO;

    memcpy(id.b, body, len);
    disk = host_disk(d, &id);
    if (!disk || disk->record.kind != DISK_TRUE)
        return VI_ENOTFOUND;

    len = strlen(disk->wish);
    memcpy(out, disk->wish, len);
    return (int)len;
}

static void on_prepared(void *arg, int err, const char *detail)
{
    struct protected_guest *pg = arg;

    pg->step_due = 0;
    pg->prepared = !err;
    host_disks_changed(pg->d);
    protected_step_ended(pg, err, detail);
}

static void go_on(struct protected_guest *pg);

/* The agent judges the wish, as it does that of an offer. */
static void on_home(void *arg, int err, const uint8_t *body, size_t len)
{
    struct protected_guest *pg = arg;
    char *wish = pg->wishes[pg->n_wishes];

    if (err || len >= HOME_WISH) {
        protected_step_ended(pg, VI_EAGAIN, "it asks where the guest's disks want to be");
        return;
    }

    memcpy(wish, body, len);
    wish[len] = '\0';
    pg->n_wishes++;
    go_on(pg);
}

static void go_on(struct protected_guest *pg)
{
    struct standby_disks disks = protected_disks(pg);

    if (vi_id_equal(&pg->awaited, &pg->copy) && pg->n_wishes < disks.n) {
        pg->busy = calls_ask(pg->d->calls, daemon_now(), &pg->owner, CALL_HOME,
                             disks.disk[pg->n_wishes].id.b, VI_ID_SIZE, on_home, pg) == 0;
        return;
    }

    for (unsigned i = 0; i < pg->n_wishes; i++)
        memcpy(disks.disk[i].wish, pg->wishes[i], HOME_WISH);
    pg->step_due = daemon_now() + PROTECT_STEP_MOST;
    pg->busy = true;
    standby_prepare(pg->d, &disks, &pg->copy, &pg->owner, on_prepared, pg);
}

void protected_prepare(struct protected_guest *pg)
{
    pg->n_wishes = 0;
    go_on(pg);
}
