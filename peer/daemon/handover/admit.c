/* At the destination: finds out whether a guest that another host offers may come, and tells the
 * core. The policy judges the room, then the disks are asked for, then the hypervisor.
 *
 * A trial (CALL_TRIAL) takes the same way, but only its asker is told. */
#include "peer/daemon/handover/internal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/codec.h"
#include "peer/base/fail.h"
#include "peer/base/phrases.h"
#include "peer/common/keeper/edited.h"
#include "peer/common/keeper/settings.h"
#include "peer/daemon/envs/tenants.h"
#include "peer/daemon/handover/saved.h"
#include "peer/daemon/host/saved.h"

#define ADMIT_AGAIN (50 * VI_MSEC)
#define TRIAL_KEPT  (5 * VI_SEC) /* after its latest question */

const struct codec trial_result_codec =
    CODEC(trial_result, CALL_BODY_MAX,
          F_TUPLE(F_RANGE(trial_result, err, -1000, 0), F_TEXT(trial_result, why),
                  F_BOOL(trial_result, is_fetching), F_LATER));

/* Freed when the core has its answer. */
struct admission {
    struct daemon *d;
    struct vi_id id, peer;
    struct trial *trial; /* NULL: it is a handover's */
    bool off;            /* and not saved */
    struct hv_description description;
    struct vi_id bases[HANDOVER_DISKS];
};

static void end_trial(struct admission *w, int err, const char *why)
{
    struct trial *t = w->trial;

    t->state = err == HANDOVER_LOOKS ? TRIAL_DUE : TRIAL_OVER;
    t->result.err = err;
    snprintf(t->result.why, sizeof t->result.why, "%s", err ? why : "");
    if (err && !t->result.is_fetching)
        w->d->streams->hooks->keeps_space(w->d, &t->guest, 0);
    free(w);
}

static void admitted(struct admission *w, int err, const char *why)
{
    if (w->trial) {
        end_trial(w, err, why);
        return;
    }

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
    bool is_fetching = err == VI_ENOTFOUND &&
                       images_needed(w->d, &w->description, &w->peer, why, sizeof why) == VI_EAGAIN;
    if (w->trial)
        w->trial->result.is_fetching = is_fetching;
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

static int judge_file(struct daemon *d, const struct handover_guest *guest, char why[HANDOVER_WHY])
{
    struct offered_file saved;
    int err = handover_saved_decode(guest, &saved);

    if (err == VI_ENOTFOUND)
        return 0;
    if (err)
        return vi_fail(VI_EREFUSED, why, HANDOVER_WHY, "the description of its file can't be read");
    if (host_saving(d)->save_kb_s && saved.file.file_bytes > host_saving(d)->free_bytes)
        return vi_fail(VI_EFULL, why, HANDOVER_WHY, "it lacks the space for the saved memory");
    return 0;
}

static uint64_t sectors_of(const struct handover_guest *g)
{
    uint64_t sectors = 0;

    for (unsigned i = 0; i < g->n_disks; i++)
        sectors += g->disks[i].sectors;
    return sectors;
}

/* Frees w, now or later. */
static void judge(struct admission *w, const struct handover_guest *guest, vi_time offered)
{
    struct daemon *d = w->d;
    const struct vi_id *peer = &w->peer;
    char why[HANDOVER_WHY] = "";
    int err;

    if (hv_description_decode(&w->description, guest->description, guest->description_len) ||
        !vi_id_equal(&w->description.uuid, &guest->uuid)) {
        admitted(w, VI_EREFUSED, "the guest's description can't be read");
        return;
    }
    if (!net_is_member(d, peer) || !guest_is_hosts_own(guest->options))
        envs_note_home(d, &w->description);
    err = judge_edit(w, why);
    if (!err)
        err = judge_file(d, guest, why);
    if (!err)
        err = envs_check_exposure(d, &w->description, EXPOSES_LAN, why, sizeof why);
    if (!err)
        err = d->streams->hooks->admit(d, guest, peer, offered, &w->description, why);
    if (!err && w->trial) /* at once, so that the next guest's trial counts it */
        d->streams->hooks->keeps_space(d, &guest->uuid, sectors_of(guest));

    if (err == HANDOVER_LOOKS && !w->trial)
        look_again_soon(w);
    else if (err)
        admitted(w, err, why);
    else if (!guest->n_disks)
        ask_hypervisor(w);
    else if (handover_disk_admit(d, peer, guest, on_disks_admitted, w))
        admitted(w, VI_EUNSUPPORTED, "disk management is not available on this host");
}

void handover_admit(struct daemon *d, const struct vi_id *id, const struct vi_id *peer,
                    const struct handover_guest *guest, vi_time offered)
{
    struct handover_event failed = {
        .kind = HANDOVER_EV_ADMITTED, .id = *id, .err = VI_ENOMEM, .why = "out of memory"};
    struct admission *w = malloc(sizeof *w);
    if (!w) {
        (void)handovers_step(d->handovers, daemon_now(), &failed);
        return;
    }

    /* An attempt that has failed may have left a file, which would be in this one's way. */
    const struct kept_guest *kept = keeper_find(d->keeper, &guest->uuid);
    struct hypervisor *h = host_hypervisor(d);
    if (guest->saved_len && !(kept && guest_is_kept(&kept->is)))
        (void)h->ops->discard_saved(h, &guest->uuid, hv_ignore, NULL);

    *w = (struct admission){d, *id, *peer, .off = !handover_has_memory(guest)};
    judge(w, guest, offered);
}

/* Finds or begins it. NULL: there are too many. */
static struct trial *trial_of(struct daemon *d, const struct vi_id *guest, const struct vi_id *peer)
{
    struct trial *all = d->streams->trials, *unused = NULL;

    for (struct trial *t = all; t < all + HANDOVERS_MAX; t++) {
        if (t->state != TRIAL_RUNS && daemon_now() - t->asked > TRIAL_KEPT)
            t->state = TRIAL_FREE;
        if (t->state == TRIAL_FREE)
            unused = t;
        else if (vi_id_equal(&t->guest, guest) && vi_id_equal(&t->peer, peer))
            return t;
    }
    if (unused)
        *unused = (struct trial){TRIAL_DUE, *guest, *peer, .offered = daemon_now()};
    return unused;
}

int handover_trial_answer(struct daemon *d, const struct vi_id *from, const uint8_t *body,
                          size_t len, uint8_t *out)
{
    struct handover_guest guest;
    if (handover_guest_decode(&guest, body, len))
        return VI_EPROTO;

    struct trial *t = host_recovered(d) ? trial_of(d, &guest.uuid, from) : NULL;
    if (!t)
        return VI_EAGAIN;

    struct admission *w = t->state == TRIAL_DUE ? malloc(sizeof *w) : NULL;
    t->asked = daemon_now();
    if (w) {
        *w = (struct admission){d, .peer = *from, .trial = t};
        t->state = TRIAL_RUNS;
        judge(w, &guest, t->offered);
    }
    if (t->state != TRIAL_OVER)
        return CALL_LATER;

    t->state = TRIAL_FREE;
    return encode_as(trial_result, &t->result, out, CALL_BODY_MAX);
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
