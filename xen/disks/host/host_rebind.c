/* Puts Violin's device below a guest that uses its disk directly. See disks.h.
 *
 * All of it is one job of the store's thread. So no copy can begin meanwhile and watch the wrong
 * device, and nothing removes the new one while it is idle. */
#include <stdio.h>

#include "peer/base/fail.h"
#include "xen/disks/host/host_internal.h"

#define COPIED "it is still being copied or mirrored: try again"

/* A device that is left from an earlier start hasn't counted this guest's writes. */
static int renew_device(struct disk_store *s, const struct disk_record *found,
                        char device[DISK_PATH], char *why, size_t cap)
{
    char below[DISK_PATH];
    int err = disk_store_release(s, &found->id, why, cap);

    if (!err)
        err = disk_store_note(s, found, why, cap);
    return err ? err : disk_store_device(s, &found->id, device, below, why, cap);
}

static int rebind(struct disk_host *h, const struct disk_record *found, char *why, size_t cap)
{
    const struct vi_id *id = &found->id;
    char device[DISK_PATH], ignored[DISK_WHY];
    struct disk_user user;
    enum disk_hold hold;

    int err = h->users->find(found->below, &user, why, cap);
    if (err == VI_ENOTFOUND && disk_store_used(h->store, id))
        return 0; /* only its guest's configuration is behind */
    if (err == VI_ENOTFOUND)
        return vi_fail(VI_ESTATE, why, cap, "it was replaced, or its guest has just ended");
    if (!err && !user.device[0])
        return vi_fail(VI_EUNSUPPORTED, why, cap, DISK_SERVED_BY_QEMU);
    if (err || (err = h->users->may_rebind(&user, found->below, why, cap)) != 0)
        return err;
    if (disk_store_holds(h->store, id, &hold, why, cap) || hold != DISK_FREE)
        return vi_fail(VI_EAGAIN, why, cap, COPIED);

    err = renew_device(h->store, found, device, why, cap);
    if (!err && (err = h->users->rebind(&user, device, why, cap)) != 0)
        (void)disk_store_release(h->store, id, ignored, sizeof ignored);
    disk_host_lost_device(h, id);
    return err;
}

static void rebind_work(struct disk_job *j)
{
    char why[DISK_WHY - DISK_NAME - 8] = "";
    struct disk_record found;

    if (j->host->users && disk_found_get(j->host, &j->id, &found) &&
        (j->err = rebind(j->host, &found, why, sizeof why)) != 0)
        snprintf(j->why, sizeof j->why, "disk %s: %s", found.name, why);
}

int disk_rebind(struct disks *s, const struct vi_id *id, hv_done *done, void *arg)
{
    int err;
    struct disk_job *j = disk_job_new((struct disk_host *)s, done, arg, &err);

    if (!j)
        return err;
    j->id = *id;
    if (disk_way_running(j->host, id))
        disk_job_later(j, VI_EAGAIN, COPIED);
    else
        disk_job_submit(j, rebind_work, NULL);
    return 0;
}

void disk_host_rebound(struct disks *s, const char *device)
{
    struct vi_id id;

    if (!disk_host_find(s, device, &id))
        return;
    disk_found_forget((struct disk_host *)s, &id);
    disk_host_reserve(s, &id);
}
