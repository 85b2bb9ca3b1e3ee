/* The daemon's requests about the notes in the pool's catalog. See points.h. */
#include <stdlib.h>

#include "xen/disks/host/points/points.h"
#include "xen/disks/store/points/store_catalog.h"

struct noting {
    hv_done *written;      /* one of these */
    disks_note_done *read; /* is NULL */
    void *arg;
    struct point_note note;
};

static void carry_out(struct disk_job *j)
{
    struct noting *n = j->arg;

    j->err = n->written ? disk_catalog_write(j->host->store, &n->note, j->why, DISK_WHY)
                        : disk_catalog_read(j->host->store, &n->note, j->why, DISK_WHY);
}

static void on_done(void *noting, int err, const char *detail)
{
    struct noting *n = noting;

    if (n->written)
        n->written(n->arg, err, detail);
    else
        n->read(n->arg, err, detail, err ? NULL : &n->note);
    free(n);
}

/* Takes n, which may be NULL. */
static int submit(struct disks *s, struct noting *n)
{
    int err = VI_ENOMEM;
    struct disk_job *j = n ? disk_job_new((struct disk_host *)s, on_done, n, &err) : NULL;

    if (!j) {
        free(n);
        return err;
    }
    disk_job_submit(j, carry_out, NULL);
    return 0;
}

int disk_point_write_note(struct disks *s, const struct point_note *note, hv_done *done, void *arg)
{
    struct noting *n = malloc(sizeof *n);

    if (n)
        *n = (struct noting){.written = done, .arg = arg, .note = *note};
    return submit(s, n);
}

int disk_point_read_note(struct disks *s, const struct vi_id *point, disks_note_done *done,
                         void *arg)
{
    struct noting *n = malloc(sizeof *n);

    if (n)
        *n = (struct noting){.read = done, .arg = arg, .note.point = *point};
    return submit(s, n);
}
