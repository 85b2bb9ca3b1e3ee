/* Begins the migration of a guest that is off or saved. start.c goes on once it is described. */
#include "peer/daemon/handover/beginning.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/daemon/host/saved.h"

static void on_described_saved(void *arg, int err, const char *detail,
                               const struct hv_description *desc)
{
    struct beginning *b = arg;
    if (err) {
        beginning_fail(b, err, detail);
        return;
    }

    b->description = *desc;
    if (!net_is_member(b->d, &b->peer))
        hv_options_drop_passwords(b->description.options);
    beginning_judge_cpu(b);
}

/* A host that doesn't know saved guests would take this one for off, and drop its memory. */
static void describe_saved(struct beginning *b, bool is_taken)
{
    struct hypervisor *h = host_hypervisor(b->d);
    char why[HANDOVER_WHY];

    snprintf(why, sizeof why, "it is saved, and %s " CALL_UNKNOWN, net_member_name(b->d, &b->peer));
    if (!is_taken)
        beginning_fail(b, VI_EUNSUPPORTED, why);
    else if (h->ops->describe_saved(h, &b->guest, on_described_saved, b))
        beginning_fail(b, VI_EIO, "this host's hypervisor can't be reached");
}

static void on_offers_for_off(void *arg, int err, const uint8_t *body, size_t len)
{
    struct beginning *b = arg;
    const char *host = net_member_name(b->d, &b->peer);
    char why[HANDOVER_WHY];

    beginning_take_offers(b, err, body, len);
    if (!err && b->is_saved) {
        describe_saved(b, len && body[0] & TAKES_SAVED);
    } else if (!err) {
        beginning_list_disks(b);
    } else if (err == VI_EREFUSED) { /* as just after its restart */
        snprintf(why, sizeof why, "%s hasn't heard of this host's guests yet: try again", host);
        beginning_fail(b, VI_EAGAIN, why);
    } else {
        snprintf(why, sizeof why, "%s %s", host, call_failure_text(err));
        beginning_fail(b, err, why);
    }
}

/* A guest that is off goes home, and a node also to where it is about to start. */
static bool may_get_off(struct daemon *d, const struct kept_guest *g, const struct vi_id *peer,
                        bool is_awaited)
{
    const struct env *e = envs_by_id(d, &g->is.env);
    struct cert c;
    return net_is_member(d, peer) ||
           (e && net_foreign(d, peer, &c) &&
            (!strcmp(c.domain, e->def.home) || (is_awaited && env_allows(&e->def, c.domain))));
}

int handover_start_off(struct daemon *d, const struct vi_id *guest, const struct vi_id *peer,
                       enum handover_off off, const char *reason, const struct handover_wish *wish,
                       char *why, size_t cap)
{
    int err = host_job_admit(d, job_for_guest(JOB_MIGRATE, guest), why, cap);
    if (err)
        return err;

    const struct kept_guest *g = keeper_find(d->keeper, guest);
    const char *against = !g || !host_recovered(d) ? "the guest is gone"
                          : !may_get_off(d, g, peer, wish->is_awaited)
                              ? "a guest that is off stays in this domain"
                              : handover_off_obstacle(d, &g->is);
    struct beginning *b = against ? NULL : malloc(sizeof *b);
    if (!b) {
        snprintf(why, cap, "%s", against ? against : "out of memory");
        return against ? VI_ESTATE : VI_ENOMEM;
    }

    *b = (struct beginning){.d = d, .guest = *guest, .peer = *peer, .off = off, .wish = *wish};
    snprintf(b->reason, sizeof b->reason, "%s", reason);
    (void)guest_described(&g->is, &b->description);
    b->is_saved = guest_is_saved(&g->is);
    if (b->is_saved)
        host_saved_changed(d); /* the latest list may lack its file */
    if (wish->crowds)
        handover_announce_crowding(d, peer);
    if (calls_ask(d->calls, daemon_now(), peer, CALL_OFFERS, (const uint8_t *)"", 0,
                  on_offers_for_off, b)) {
        snprintf(why, cap, "%s", TOO_MANY_QUESTIONS);
        free(b);
        return VI_EAGAIN;
    }
    LIST_INSERT_HEAD(&d->streams->beginnings, b, link);
    return 0;
}
