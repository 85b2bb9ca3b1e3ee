/* Carries out the operations on guests that the provisioning core and the keeper ask for. */
#include "peer/daemon/provision/internal.h"

#include <stdio.h>
#include <stdlib.h>

#include "peer/base/fail.h"
#include "peer/common/keeper/started.h"
#include "peer/daemon/envmove/quota.h"
#include "peer/daemon/envs/tenants.h"
#include "peer/daemon/ethernet/bridged.h"
#include "peer/daemon/federation/visitors.h"
#include "peer/daemon/host/saved.h"

struct operation {
    struct daemon *d;
    struct vi_id guest, maker;
    bool kept; /* the keeper has asked for it */
    enum keeper_op op;
    uint32_t domid;
    struct hv_description desc; /* CREATE, CHECK, DISKS, WIPE */
    struct guest_disks disks;
};

/* Fetches the images that the guest lacks here. Returns false if one of them can't be fetched; why
 * says how far the others are, or what is wrong. */
static bool images_come(struct operation *o, char *why, size_t cap)
{
    uint8_t of[IMAGE_OF_GUEST][IMAGE_HASH];
    unsigned n = image_of_description(&o->desc, of);
    images_needed(o->d, &o->desc, vi_id_is_zero(&o->maker) ? NULL : &o->maker, why, cap);
    for (unsigned i = 0; i < n; i++) {
        if (!image_here(o->d, of[i]) && !image_is_coming(o->d, of[i]))
            return false;
    }
    return true;
}

static void answer(const struct operation *o, int err, const char *why)
{
    if (o->kept)
        keeper_done(o->d->keeper, daemon_now(), &o->guest, o->op, err, why);
    else
        provision_done(o->d->provision->core, daemon_now(), &o->guest, o->op, err, why);
}

static void ended(struct operation *o, int err, const char *detail)
{
    if (o->op != KEEPER_OP_CHECK && o->op != KEEPER_OP_DISKS && o->op != KEEPER_OP_WIPE &&
        o->op != KEEPER_OP_FIND_SAVED)
        (void)host_guests_changed(o->d);
    if (o->op == KEEPER_OP_SAVE || o->op == KEEPER_OP_RESTORE)
        host_saved_changed(o->d);
    host_look_again(o->d);
    answer(o, err, err && !detail[0] ? vi_strerror(err) : detail);
    free(o);
}

static void on_done(void *arg, int err, const char *detail)
{
    ended(arg, err, detail);
}

/* A guest that is made before the proof would miss the declared bridge until its next start. */
static bool awaits_lan(const struct operation *o)
{
    const struct env *e = envs_by_id(o->d, &o->desc.vifs[0].environment);

    return !o->kept && e && e->lan.bridge[0] && !e->lan.proved && ethernet_is_proving(o->d, e);
}

/* If only images are missing, they are fetched, and the core asks again. */
static void on_checked(void *arg, int err, const char *detail)
{
    struct operation *o = arg;
    const char *lacks = err ? NULL : provision_cloud_lacks(o->d, &o->desc, &o->disks);
    char why[PROVISION_WHY];
    snprintf(why, sizeof why, "%s", lacks ? lacks : detail);
    err = lacks ? VI_EUNSUPPORTED : err;
    if (!o->kept &&
        envs_check_exposure(o->d, &o->desc, EXPOSES_LAN | EXPOSES_SHARED, why, sizeof why))
        err = VI_EAUTH;
    if (!err && awaits_lan(o))
        err = vi_fail(VI_EAGAIN, why, sizeof why, "its host is still looking for the LAN");
    if (err == VI_ENOTFOUND && images_come(o, why, sizeof why))
        err = VI_EAGAIN;
    if (err || !guest_has_disks(&o->disks))
        ended(arg, err, why);
    else if ((err = provision_disk_room(o->d, &o->desc, &o->disks, on_done, o)) != 0)
        ended(arg, err, "this host has no disks of its own");
}

static int check(struct operation *o)
{
    if (guest_has_disks(&o->disks))
        provision_disk_as_images(&o->desc, &o->disks);
    return host_hypervisor(o->d)->ops->can_create(host_hypervisor(o->d), &o->desc, on_checked, o);
}

/* The warning is in the host's summary, too, so that other hosts get new guests first. */
static void note_creation(const struct operation *o, int err, const char *detail)
{
    bool may_pass = err == VI_EAGAIN || err == VI_EEXIST || err == VI_EFULL || err == VI_ECANCELED;

    if (!err) {
        daemon_warn(o->d, WARN_CREATE, NULL);
    } else if (!o->kept && !may_pass) {
        daemon_warn(o->d, WARN_CREATE, "this host has failed to create %s: %s", o->desc.name,
                    detail[0] ? detail : vi_strerror(err));
        daemon_warning_lapses(o->d, WARN_CREATE);
    }
}

static void on_created(void *arg, int err, const char *detail, uint32_t domid, uint64_t kb)
{
    (void)domid; /* the core takes both from the hypervisor's list */
    (void)kb;
    note_creation(arg, err, detail);
    ended(arg, err, detail);
}

static void on_levelled(void *arg)
{
    struct operation *o = arg;
    const struct kept_guest *g = o->kept ? keeper_find(o->d->keeper, &o->guest) : NULL;
    bool promised = !g || g->is.origin == ORIGIN_MADE || keeper_fails_over(g);
    if (g && o->op == KEEPER_OP_RESTORE && g->is.saved.kb) /* so much must be free for it */
        o->desc.target_kb = g->is.saved.kb < o->desc.max_kb ? g->is.saved.kb : o->desc.max_kb;
    envs_guard_newcomer(o->d, &o->desc);
    int err = host_create(o->d, &o->desc, o->op == KEEPER_OP_RESTORE, promised, on_created, o);

    if (err)
        ended(o, err, "this host's hypervisor can't be reached");
}

static int build(struct operation *o)
{
    places_level(o->d, &o->desc, &o->maker, on_levelled, o);
    return 0;
}

static void on_disks_there(void *arg, int err, const char *detail)
{
    struct operation *o = arg;
    char why[PROVISION_WHY];
    snprintf(why, sizeof why, "%s", detail);
    if (!err && (err = build(o)) == 0)
        return;
    if (o->op == KEEPER_OP_RESTORE)
        err = VI_ESTATE; /* the keeper would take other errors for faults of the file */
    ended(o, err, why[0] ? why : "this host's hypervisor can't be reached");
}

/* A guest is only started from true copies of its disks, now and whenever it is started again. */
static int create(struct operation *o)
{
    if (provision_disk_has(&o->desc))
        return provision_disk_there(o->d, &o->desc, on_disks_there, o);
    return build(o);
}

/* A file that can't be restored is there all the same. */
static void on_file_sought(void *arg, int err, const char *detail,
                           const struct hv_description *desc)
{
    (void)desc;
    ended(arg, err == VI_EPROTO || err == VI_EEXPIRED || err == VI_ESTATE ? 0 : err, detail);
}

static int begin(struct operation *o)
{
    struct hypervisor *h = host_hypervisor(o->d);
    switch (o->op) {
    case KEEPER_OP_CHECK: return check(o);
    case KEEPER_OP_CREATE:
    case KEEPER_OP_RESTORE: return create(o);
    case KEEPER_OP_SAVE: return h->ops->save(h, o->domid, &o->guest, on_done, o);
    case KEEPER_OP_FIND_SAVED: return h->ops->describe_saved(h, &o->guest, on_file_sought, o);
    case KEEPER_OP_RUN: return h->ops->unpause(h, o->domid, &o->guest, on_done, o);
    case KEEPER_OP_SHUTDOWN: return h->ops->shutdown(h, o->domid, &o->guest, on_done, o);
    case KEEPER_OP_DESTROY: return h->ops->destroy(h, o->domid, &o->guest, on_done, o);
    case KEEPER_OP_DISKS: return provision_disk_make(o->d, &o->desc, &o->disks, on_done, o);
    case KEEPER_OP_WIPE: return provision_disk_wipe(o->d, &o->desc, &o->disks, on_done, o);
    }
    return VI_EINVAL;
}

static void operate(const struct operation *asked, const uint8_t *description, size_t len)
{
    struct operation *o = malloc(sizeof *o);
    int err = o ? 0 : VI_ENOMEM;
    if (o)
        *o = *asked;
    if (!err && len)
        err = hv_description_decode(&o->desc, description, len);
    if (!err && len)
        envs_note_home(o->d, &o->desc);
    if (!err)
        err = begin(o);
    if (!err)
        return;

    free(o);
    answer(asked, err, "this host's hypervisor can't be reached");
}

void provision_operate_made(struct daemon *d, const struct provision_effect *fx)
{
    struct operation o = {
        d, fx->guest, fx->peer, .op = fx->op, .domid = fx->domid, .disks = fx->disks};
    operate(&o, fx->data, fx->len);
}

void provision_operate_kept(struct daemon *d, const struct keeper_effect *fx)
{
    const struct kept_guest *g = keeper_find(d->keeper, &fx->guest);
    struct operation o = {d, fx->guest, .kept = true, .op = fx->op, .domid = fx->domid};
    struct hv_description edited;
    if (!g || g->is.want == WANT_NOTHING) {
        answer(&o, VI_ECANCELED, "");
        return;
    }

    o.disks = g->is.disks;
    if (host_guest_home(d, &fx->guest))
        o.maker = g->is.maker;
    if (fx->falls_back && guest_described(&g->is, &edited) && guest_fallback(&edited, &o.desc))
        operate(&o, NULL, 0);
    else
        operate(&o, g->is.description, g->is.len);
}

int provision_check_save(struct daemon *d, const struct hv_guest *g, char *why, size_t cap)
{
    const struct env *e = envs_of_guest(d, g), *visits = visitor_env(d, &g->uuid);

    if (!e)
        return vi_fail(VI_EREFUSED, why, cap, "it is in no environment");
    if (env_protects(&e->protection, &g->uuid, g->name))
        return vi_fail(VI_EREFUSED, why, cap, HOST_PROTECTED_UNSAVED);
    if (visits && !quotas_disks_fit(d, visits->def.home, &g->uuid, 2 * g->current_kb, why, cap))
        return VI_EFULL;
    return 0;
}
