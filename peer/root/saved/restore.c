/* Restores a saved guest:
 *   1. The file's beginning is checked, and its stamp compared with the disks.
 *   2. The saved description is fitted to this host, and the disks get their devices.
 *   3. The hypervisor restores a paused domain from the file's stream, as in a migration.
 *   4. The file is removed durably. Only then does the caller learn of the domain.
 * After a failure, a domain that was built is destroyed, and the file stays. */
#include <sys/socket.h>

#include "peer/base/fail.h"
#include "peer/base/file.h"
#include "xen/disks/host/host.h"
#include "peer/root/saved/internal.h"
#include "peer/root/saved/stamp.h"

#define FAIL(err, ...) vi_fail(err, t->why, sizeof t->why, __VA_ARGS__)

/* ---- steps 3 and 4 ---- */

static void destroy_and_fail(struct saved_task *t)
{
    struct hypervisor *hv = t->s->hv;

    saved_task_asked(t, hv->ops->destroy(hv, t->domid, &t->uuid, saved_task_answered, t),
                     saved_task_end_with_work);
}

static void consumed(struct saved_task *t)
{
    if (t->err) {
        destroy_and_fail(t);
        return;
    }
    saved_entry_drop(t->s, &t->uuid);
    saved_task_measure(t, &t->s->restoring);
    saved_task_end(t, 0, "");
}

static void restored(struct saved_task *t)
{
    const bool file_has_failed = t->err && t->err != VI_ECANCELED;

    if (!t->hv_err && t->err)
        destroy_and_fail(t);
    else if (!t->hv_err)
        saved_task_work(t, saved_remove_file, consumed);
    else if (file_has_failed)
        saved_task_end_with_work(t);
    else /* VI_ENOTFOUND would say that there is no file, and means an image or a disk here */
        saved_task_end(t, t->hv_err == VI_ENOTFOUND ? VI_ESTATE : t->hv_err, t->hv_why);
}

static void on_domain(void *task, int err, const char *detail, uint32_t domid, uint64_t kb)
{
    struct saved_task *t = task;

    t->domid = domid;
    t->kb = kb;
    saved_task_answered(t, err, detail);
}

int saved_send_file(struct saved_task *t)
{
    int err = saved_file_read(t->file, &t->seal, t->stream, t->why);

    (void)shutdown(t->stream, SHUT_WR);
    return err;
}

/* ---- step 2 ---- */

/* Returns the peer's card with this card's MAC address, or else the one in its place; or -1. */
static int find_card(const struct hv_description *wanted, const uint8_t mac[6], unsigned place)
{
    for (unsigned i = 0; i < wanted->n_vifs; i++)
        if (!memcmp(wanted->vifs[i].mac, mac, 6))
            return (int)i;
    return place < wanted->n_vifs ? (int)place : -1;
}

static int take_wishes(struct saved_task *t)
{
    struct hv_description *d = &t->head.description;
    const struct hv_description *wanted = &t->wanted;

    memcpy(d->name, wanted->name, sizeof d->name);
    memcpy(d->home, wanted->home, sizeof d->home);
    d->kept = wanted->kept;
    d->vifs[0].environment = wanted->vifs[0].environment;
    for (unsigned i = 0; i < d->n_vifs; i++) {
        const int card = find_card(wanted, d->vifs[i].mac, i);

        if (card < 0)
            return FAIL(VI_ESTATE, "it was saved with more network cards than it has now");
        d->vifs[i].environment = wanted->vifs[card].environment;
        d->vifs[i].ovs = wanted->vifs[card].ovs;
        memcpy(d->vifs[i].bridge, wanted->vifs[card].bridge, sizeof d->vifs[i].bridge);
    }
    return 0;
}

static int claim_disks(struct saved_task *t)
{
    const struct hv_description *d = &t->head.description;
    int err = 0;

    for (const struct hv_disk *k = d->disks; !err && k < d->disks + d->n_disks; k++)
        if (k->kind == HV_DISK_MOVABLE)
            err = disk_host_claim_saved(t->s->disks, &k->id, t->why, sizeof t->why);
    return err == VI_ENOTFOUND ? VI_ESTATE : err;
}

static void restore(struct saved_task *t)
{
    struct hypervisor *hv = t->s->hv;
    int other_end = -1;

    if (t->hv_err) {
        saved_task_end(t, t->hv_err, t->hv_why);
        return;
    }
    if (!(t->err = take_wishes(t)) && !(t->err = claim_disks(t)) &&
        (other_end = saved_task_connect(t)) < 0)
        t->err = FAIL(VI_EIO, "the root process has too many open files");
    if (t->err) {
        saved_task_end_with_work(t);
        return;
    }

    saved_task_work(t, saved_send_file, restored);
    saved_task_asked(t, hv->ops->restore(hv, &t->head.description, other_end, on_domain, t),
                     restored);
}

/* The guest may come from another host, and this one may have another Xen or microcode by now. So
 * its CPU is judged as the source of a migration does it. */
static void on_host(void *task, int err, const struct hv_host *host)
{
    struct saved_task *t = task;
    uint8_t offer[HV_OFFER_MAX];
    char lacks[160], why[SAVED_WHY] = "";

    if (!err && !hv_cpu_suits(&t->head.cpu, &host->offer.most, lacks, sizeof lacks))
        err = vi_fail(VI_EUNSUPPORTED, why, sizeof why, "it can't go on on its host: %s", lacks);

    const bool is_judged = !err && t->head.cpu.vendor[0] && host->offer.most.vendor[0];
    const int len = is_judged ? hv_offer_encode(&host->offer, offer, sizeof offer) : 0;
    if (len > 0)
        hv_offer_hash(offer, (size_t)len, t->head.description.cpu_features);
    saved_task_answered(t, err, why);
}

/* ---- step 1 ---- */

static void checked(struct saved_task *t)
{
    struct hypervisor *hv = t->s->hv;

    if (t->err)
        saved_task_end_with_work(t);
    else
        saved_task_asked(t, hv->ops->host(hv, on_host, t), restore);
}

int saved_check_file(struct saved_task *t)
{
    struct saved_stamp stamp;
    int err = saved_open_file(t);

    if (!err && t->seal.incoming)
        return FAIL(VI_ESTATE, "its migration to this host hasn't ended");
    if (!err)
        err = saved_stamp(t->s->disks, &t->head.description, STAMP_LATER, &stamp, t->why);
    if (!err && !saved_stamp_holds(&t->seal.disks, &stamp))
        return FAIL(VI_EEXPIRED, "its disks have changed since its memory was saved");
    return err;
}

static void check(struct saved_task *t)
{
    saved_task_work(t, saved_check_file, checked);
}

void saved_restore(struct saved_guests *s, const struct hv_description *d, hv_restore_done *done,
                   void *arg)
{
    struct saved_task *t = saved_task_new(s, &d->uuid, HV_REPLY(RESTORE, restore, done, arg));

    if (!t)
        return;
    t->wanted = *d;
    saved_task_await_turn(t, check);
}
