/* Answers other hosts about the shared disks of this host's guests. Only a description has
 * identities and proofs, so the guest is described, and the question comes again meanwhile. */
#include "peer/daemon/shared/internal.h"

#include <stdlib.h>
#include <string.h>

#include "peer/base/log.h"
#include "peer/daemon/host/witness.h"
#include "peer/daemon/net/net.h"

#define KEPT (20 * VI_SEC) /* for an asker whose question has run out meanwhile */
/* Then the asker's last try is near, and a guest with the same target counts as a rival. */
#define RIVAL_PATIENCE (CALL_RETRY * (CALL_TRIES - 2))

bool shared_open(struct daemon *d)
{
    return d->shared || (d->shared = calloc(1, sizeof *d->shared));
}

static void on_described(void *arg, int err, const char *detail, const struct hv_description *desc)
{
    struct look *l = arg;

    l->busy = false;
    l->at = daemon_now();
    l->err = err;
    if (!err)
        shared_disks_of(&l->disks, &desc->uuid, desc->disks, desc->n_disks);
    else if (err == VI_ESTATE || err == VI_EREFUSED)
        vi_log(VI_LOG_WARN, "disks", "another host gets no proof of a shared disk: %s", detail);
}

static bool is_current(const struct look *l)
{
    return l->busy || (l->at && daemon_now() - l->at < KEPT);
}

/* Finds the latest look at the guest, or begins one. NULL: that isn't possible now. */
static struct look *look_at(struct daemon *d, const struct vi_id *asker, const struct hv_guest *g)
{
    struct hypervisor *h = host_hypervisor(d);
    struct look *oldest = NULL;

    if (!shared_open(d))
        return NULL;
    for (struct look *l = d->shared->of; l < d->shared->of + LOOKS_MAX; l++) {
        if (is_current(l) && vi_id_equal(&l->asker, asker) &&
            vi_id_equal(&l->disks.guest, &g->uuid))
            return l;
        if (!l->busy && (!oldest || l->at < oldest->at))
            oldest = l;
    }

    if (!oldest || h->ops->describe(h, g->domid, &g->uuid, on_described, oldest))
        return NULL;
    *oldest =
        (struct look){.asker = *asker, .busy = true, .at = daemon_now(), .disks.guest = g->uuid};
    return oldest;
}

int shared_proofs_answer(struct daemon *d, const struct vi_id *from, const uint8_t *body,
                         size_t len, uint8_t *out)
{
    struct vi_id uuid;

    if (len != sizeof uuid.b)
        return VI_EPROTO;
    memcpy(uuid.b, body, len);

    const struct hv_guest *g = host_guest(d, &uuid);
    struct look *l = g && storage_count(g->disks, g->n_disks) ? look_at(d, from, g) : NULL;
    if (!l)
        return VI_EAGAIN;
    if (l->busy)
        return CALL_LATER;

    l->at = 0;
    if (l->err)
        return l->err == VI_ESTATE || l->err == VI_EREFUSED ? VI_EREFUSED : VI_EAGAIN;
    return encode_as(shared_disks, &l->disks, out, CALL_BODY_MAX);
}

/* ---- rivals ---- */

/* The place of an asked disk that the guest has, too; -1: none. A list of guests has no identities.
 * DRBD's devices differ only in their proofs, and a file has a new proof each time. */
static int clash(const struct shared_disks *asked, const struct shared_disks *own,
                 const struct hv_guest *g)
{
    const struct shared_disk *k = own->disk;
    struct storage_id id;

    for (unsigned i = 0; i < g->n_disks && k < own->disk + own->n; i++) {
        if (!storage_id_of(&g->disks[i], &id))
            continue;
        for (const struct shared_disk *a = asked->disk; a < asked->disk + asked->n; a++)
            if (a->target == k->target && !(a->readonly && k->readonly) &&
                (!k->identity || (a->identity == k->identity &&
                                  (a->proof == k->proof || storage_target_is_file(id.target)))))
                return (int)(a - asked->disk);
        k++;
    }
    return -1;
}

static bool is_rival(int disk, const char name[HV_NAME_MAX], struct shared_rival *out)
{
    if (disk < 0)
        return false;

    out->disk = (unsigned)disk;
    memcpy(out->name, name, sizeof out->name);
    return true;
}

static int clash_with_start(const struct shared_disks *asked, const struct shared_disks *own)
{
    for (const struct shared_disk *k = own->disk; k < own->disk + own->n; k++)
        for (const struct shared_disk *a = asked->disk; a < asked->disk + asked->n; a++)
            if (a->target == k->target && a->identity == k->identity &&
                !(a->readonly && k->readonly))
                return (int)(a - asked->disk);
    return -1;
}

static bool rival_starts(struct daemon *d, const struct shared_disks *asked,
                         struct shared_rival *out)
{
    for (const struct shared_start *s = d->shared ? LIST_FIRST(&d->shared->starts) : NULL; s;
         s = LIST_NEXT(s, link))
        if (shared_start_counts(s) && !vi_id_equal(&s->disks.guest, &asked->guest) &&
            is_rival(clash_with_start(asked, &s->disks), s->name, out))
            return true;
    return false;
}

bool shared_rival_here(struct daemon *d, const struct shared_disks *asked, struct shared_rival *out)
{
    struct shared_disks listed;

    for (const struct hv_guest *g = host_first(d); g; g = host_next(d, g)) {
        shared_disks_of(&listed, &g->uuid, g->disks, g->n_disks);
        if (!vi_id_equal(&g->uuid, &asked->guest) &&
            is_rival(clash(asked, &listed, g), g->name, out))
            return true;
    }
    return rival_starts(d, asked, out);
}

int shared_writers_answer(struct daemon *d, const struct vi_id *from, const uint8_t *body,
                          size_t len, uint8_t *out)
{
    struct shared_disks asked, listed;
    struct shared_rival rival;
    bool waits = false;

    if (decode_as(shared_disks, &asked, body, len))
        return VI_EPROTO;
    if (host_guests_unknown(d) && !host_witness_only(d))
        return VI_EAGAIN;
    if (rival_starts(d, &asked, &rival))
        return encode_as(shared_rival, &rival, out, CALL_BODY_MAX);

    for (const struct hv_guest *g = host_first(d); g; g = host_next(d, g)) {
        shared_disks_of(&listed, &g->uuid, g->disks, g->n_disks);
        if (vi_id_equal(&g->uuid, &asked.guest) || clash(&asked, &listed, g) < 0)
            continue;

        const struct look *l = look_at(d, from, g);
        if (l && l->busy && daemon_now() - l->at < RIVAL_PATIENCE) {
            waits = true;
            continue;
        }
        int disk = clash(&asked, l && !l->busy && !l->err ? &l->disks : &listed, g);
        if (is_rival(disk, g->name, &rival))
            return encode_as(shared_rival, &rival, out, CALL_BODY_MAX);
    }
    return waits || host_guests_are_behind(d) ? CALL_LATER : 0;
}

void shared_free(struct daemon *d)
{
    struct shared_start *s;

    while (d->shared && (s = LIST_FIRST(&d->shared->starts))) {
        LIST_REMOVE(s, link);
        free(s);
    }
    free(d->shared);
}
