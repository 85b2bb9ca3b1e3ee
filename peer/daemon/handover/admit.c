/* At the destination: finds out whether a guest that another host offers may come, and tells the
 * core. The policy judges the room, then the disks are asked for, then the hypervisor. */
#include "peer/daemon/handover/internal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/err.h"
#include "peer/base/phrases.h"
#include "peer/common/keeper/edited.h"
#include "peer/common/keeper/settings.h"
#include "peer/daemon/envs/tenants.h"

#define ADMIT_AGAIN (50 * VI_MSEC)

/* Freed when the core has its answer. */
struct admission {
    struct daemon *d;
    struct vi_id id, peer;
    bool off;
    struct hv_description description;
    struct vi_id bases[HANDOVER_DISKS];
};

static void admitted(struct admission *w, int err, const char *why)
{
    struct handover_event ev = {.kind = HANDOVER_EV_ADMITTED, .id = w->id, .err = err, .why = why};
    memcpy(ev.bases, w->bases, sizeof ev.bases);
    (void)handovers_step(w->d->handovers, daemon_now(), &ev);
    free(w);
}

static void on_can_receive(void *arg, int err, const char *detail)
{
    struct admission *w = arg;
    char why[HANDOVER_WHY];
    snprintf(why, sizeof why, "%s", detail);
    /* Only images are missing. They are fetched now, so that a later offer may succeed. */
    if (err == VI_ENOTFOUND)
        images_needed(w->d, &w->description, &w->peer, why, sizeof why);
    admitted(w, err, why);
}

/* A guest that is off boots anew here, so it needs neither the source's CPU nor memory now. */
static void ask_hypervisor(struct admission *w)
{
    struct hypervisor *h = host_hypervisor(w->d);
    if (w->off)
        hv_description_drop_movable(&w->description);
    if ((w->off ? h->ops->can_create : h->ops->can_receive)(h, &w->description, on_can_receive, w))
        admitted(w, VI_EIO, "this host's hypervisor can't be reached");
}

static void on_disks_admitted(void *arg, int err, const char *why,
                              const struct vi_id bases[HANDOVER_DISKS])
{
    struct admission *w = arg;
    memcpy(w->bases, bases, sizeof w->bases);
    if (err)
        admitted(w, err, why);
    else
        ask_hypervisor(w);
}

/* Frees w. */
static void look_again_soon(struct admission *w)
{
    struct transit *t = handover_transit(w->d, &w->id); /* made when the handover began */
    if (!t) { /* there was no room for it, so nobody would look again */
        char why[80];
        snprintf(why, sizeof why, "this host takes part in %d migrations, which is the most",
                 HANDOVERS_MAX);
        admitted(w, VI_EFULL, why);
        return;
    }
    t->looks = true;
    w->d->streams->next_admit = daemon_now() + ADMIT_AGAIN;
    free(w);
}

/* An edit may name networks and sizes that another domain's guest wasn't admitted with. */
static int judge_edit(const struct admission *w, char why[HANDOVER_WHY])
{
    struct hv_description edited;

    if (!guest_carries_edit(&w->description) ||
        (net_is_member(w->d, &w->peer) && guest_edit_unpack(&w->description, &edited)))
        return 0;

    snprintf(why, HANDOVER_WHY, "an edit waits for its next start: stop and start it first");
    return VI_EUNSUPPORTED;
}

void handover_admit(struct daemon *d, const struct vi_id *id, const struct vi_id *peer,
                    const struct handover_guest *guest, vi_time offered)
{
    struct handover_event ev = {.kind = HANDOVER_EV_ADMITTED, .id = *id, .err = VI_EREFUSED};
    struct admission *w = calloc(1, sizeof *w);
    char why[HANDOVER_WHY] = "";
    int err;
    if (w) {
        w->d = d;
        w->id = *id;
        w->peer = *peer;
        w->off = guest->off != HANDOVER_LIVE;
    }
    if (!w || hv_description_decode(&w->description, guest->description, guest->description_len) ||
        !vi_id_equal(&w->description.uuid, &guest->uuid)) {
        free(w);
        ev.why = "the guest's description can't be read";
        (void)handovers_step(d->handovers, daemon_now(), &ev);
        return;
    }
    if (!net_is_member(d, peer) || !guest_is_hosts_own(guest->options))
        envs_note_home(d, &w->description);
    err = judge_edit(w, why);
    if (!err)
        err = envs_check_exposure(d, &w->description, EXPOSES_LAN, why, sizeof why);
    if (!err)
        err = d->streams->hooks->admit(d, guest, peer, offered, &w->description, why);
    if (err == HANDOVER_LOOKS)
        look_again_soon(w);
    else if (err)
        admitted(w, err, why);
    else if (!guest->n_disks)
        ask_hypervisor(w);
    else if (handover_disk_admit(d, peer, guest, on_disks_admitted, w))
        admitted(w, VI_EUNSUPPORTED, "disk management is not available on this host");
}

void handover_admit_turn(struct daemon *d, vi_time now)
{
    static struct handover_guest guest;
    if (!d->streams->next_admit || now < d->streams->next_admit)
        return;
    d->streams->next_admit = 0;
    for (unsigned i = 0; i < HANDOVERS_MAX; i++) {
        struct transit *t = &d->streams->transits[i];
        struct handover_view v;
        if (!t->used || !t->looks)
            continue;
        t->looks = false;
        if (!handover_find(d->handovers, &t->id, &v) || v.over ||
            v.state != HANDOVER_DEST_ADMITTING)
            continue;
        guest = *v.guest;
        handover_admit(d, &v.id, &v.peer, &guest, v.since);
    }
}
