/* Brings each record up to its guest's domain, which `xl` may change at any time.
 *
 * The list has the name, the weight and Violin's disks, also of a guest that can't be described.
 * For the rest the hypervisor is asked. A guest of `xl` is described after each change, because a
 * new domain may come from another file. One that Violin made is only if its devices differ.
 * While an edit waits, the changes are merged into that. */
#include "peer/daemon/guests/internal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/log.h"
#include "peer/common/keeper/failed.h"
#include "peer/common/keeper/edited.h"
#include "peer/common/keeper/started.h"
#include "peer/daemon/guests/config.h"
#include "xen/storage_id.h"

#define DESCRIBED_A_LIST 16 /* the agent refuses large bursts */

/* A port goes before its domain, and an agent may be restarted. */
#define VLANS_STAY (10 * VI_SEC)

static bool is_direct(const struct daemon *d, const struct hv_disk *k)
{
    const struct disk_info *copy = k->kind == HV_DISK_MOVABLE ? host_disk(d, &k->id) : NULL;

    return copy && copy->direct;
}

/* A volume that `xl` gives a made guest directly stays only until the guest stops. */
static bool is_temporary(const struct daemon *d, const struct kept_guest *g,
                         const struct hv_disk *k)
{
    struct hv_description desc;

    return g->is.origin == ORIGIN_MADE && is_direct(d, k) && guest_described(&g->is, &desc) &&
           !guest_disk_by_id(desc.disks, desc.n_disks, &k->id);
}

/* What the record is to follow. */
static struct hv_guest lasting_part(const struct daemon *d, const struct kept_guest *g,
                                    const struct hv_guest *domain)
{
    struct hv_guest part = *domain;

    part.n_disks = 0;
    for (const struct hv_disk *k = domain->disks; k < domain->disks + domain->n_disks; k++)
        if (!is_temporary(d, g, k))
            memcpy(&part.disks[part.n_disks++], k, sizeof *k); /* the padding is hashed, too */
    return part;
}

/* A hash of the domain, and of what an operator may change about it. Never 0. */
static uint64_t print_of(const struct daemon *d, const struct hv_guest *g)
{
    const uint64_t figures[] = {g->domid, g->max_kb, g->own_weight, host_recalled(d)};
    struct vi_id devices;

    vi_id_hash(&devices, g->name, g->disks, g->n_disks * sizeof *g->disks, g->vifs,
               g->n_vifs * sizeof *g->vifs);
    return (vi_bucket(&devices, sizeof devices) + vi_bucket(figures, sizeof figures)) | 1;
}

bool guests_has_followed(const struct daemon *d, const struct kept_guest *g,
                         const struct hv_guest *domain)
{
    const struct hv_guest lasting = lasting_part(d, g, domain);

    return g->watch.followed == print_of(d, &lasting);
}

/* ---- what the hypervisor describes ---- */

struct describing {
    struct daemon *d;
    struct vi_id guest;
    uint64_t print;
    unsigned revision;
};

/* Its present memory may be too little to boot with. */
static uint64_t boot_kb_of(const struct kept_guest *g, const struct hv_description *desc)
{
    struct hv_description was;

    if (desc->boot_kb)
        return desc->boot_kb;
    if (g->is.origin != ORIGIN_MADE || !guest_described(&g->is, &was))
        return desc->target_kb;
    return was.target_kb < desc->max_kb ? was.target_kb : desc->max_kb;
}

/* `now` gets its sizes from the list, where an edit has taken them from, too. */
static int merge(struct daemon *d, struct kept_guest *g, const struct hv_guest *domain,
                 struct hv_description *now)
{
    struct objections lost = {.n = 0};
    struct hv_description edited;
    if (!guest_described(&g->is, &edited))
        return VI_ENOTFOUND;

    guests_take_sizes(d, now, domain);
    guest_edit_merge(&edited, now, &lost);
    int err =
        keeper_change(d->keeper, g, &(struct guest_change){GUEST_DESCRIBE, .description = &edited});

    for (unsigned i = 0; !err && i < lost.n; i++)
        guests_tell_conflict(d, g, lost.warning[i]);
    return err;
}

/* After an error, what was known before still counts. */
static int take(struct daemon *d, struct kept_guest *g, const struct hv_description *desc,
                const char **why)
{
    const struct hv_guest *domain = host_guest(d, &g->is.uuid);
    const bool is_pending = guest_edit_is_pending(&g->is);
    struct hv_description full = *desc;

    *why = "it has changed meanwhile";
    if (!domain || !guest_has_devices_of(desc, domain))
        return VI_EAGAIN;

    g->watch.ends_at_crash = desc->on_crash == HV_ACT_DESTROY;
    full.target_kb = boot_kb_of(g, desc);
    for (unsigned i = full.n_disks; i-- > 0;)
        if (is_temporary(d, g, &full.disks[i]))
            hv_description_drop_disk(&full, i);

    int err = handover_complete(d, &full, why);
    if (err)
        return err;

    /* Its environment's commands would lose a guest that Violin made. */
    *why = "its first network interface has left its environment";
    if (g->is.origin == ORIGIN_MADE && !vi_id_equal(&full.vifs[0].environment, &g->is.env))
        return VI_EUNSUPPORTED;

    *why = "its description can't be stored";
    if (is_pending)
        return merge(d, g, domain, &full);
    return keeper_change(d->keeper, g,
                         &(struct guest_change){GUEST_DESCRIBE, .description = &full});
}

/* Soon at first: the agent may only have been restarted. A protection may be waiting for it. */
static void describe_later(struct kept_guest *g, vi_time now)
{
    g->watch.describe_again = now + vi_backoff(g->watch.failures++, 2 * VI_SEC, 30 * VI_SEC);
}

static void not_described(struct kept_guest *g, int err, const char *why)
{
    bool passes = err == VI_EAGAIN || err == VI_ETIMEDOUT;

    if (!g->watch.failures)
        vi_log(VI_LOG_INFO, "guest", "%s isn't started again as it is now: %s", g->is.name, why);
    snprintf(g->watch.refusal, sizeof g->watch.refusal, "%s", passes ? "" : why);
    describe_later(g, daemon_now());
}

static void has_followed(struct kept_guest *g, uint64_t print)
{
    g->watch.followed = print;
    g->watch.failures = 0;
    g->watch.refusal[0] = '\0';
}

static void on_described(void *arg, int err, const char *detail, const struct hv_description *desc)
{
    struct describing q = *(struct describing *)arg;
    struct kept_guest *g = keeper_find(q.d->keeper, &q.guest);

    free(arg);
    if (!g)
        return;

    g->watch.describing = false;
    if (!guest_is_kept(&g->is) || g->revision != q.revision)
        return; /* the answer would undo a later change, so the next list asks again */

    if (!err)
        err = take(q.d, g, desc, &detail);
    if (err)
        not_described(g, err, detail[0] ? detail : vi_strerror(err));
    else
        has_followed(g, q.print);
}

/* False: the hypervisor wasn't asked. */
static bool describe(struct daemon *d, vi_time now, struct kept_guest *g,
                     const struct hv_guest *domain)
{
    struct hypervisor *h = host_hypervisor(d);
    struct describing *q;
    if (g->watch.describing || now < g->watch.describe_again || !(q = malloc(sizeof *q)))
        return false;

    *q = (struct describing){d, g->is.uuid, g->watch.listed, g->revision};
    g->watch.describing = !h->ops->describe(h, domain->domid, &domain->uuid, on_described, q);
    if (!g->watch.describing) {
        free(q);
        describe_later(g, now);
    }
    return g->watch.describing;
}

struct describing_domain {
    struct daemon *d;
    hv_describe_done *done;
    void *arg;
};

static void on_domain_described(void *arg, int err, const char *detail,
                                const struct hv_description *desc)
{
    struct describing_domain q = *(struct describing_domain *)arg;
    struct hv_description full;

    free(arg);
    if (!err) {
        full = *desc;
        full.target_kb = desc->boot_kb ? desc->boot_kb : desc->target_kb;
        err = handover_complete(q.d, &full, &detail);
    }
    q.done(q.arg, err, err ? detail : "", err ? NULL : &full);
}

int guests_describe_domain(struct daemon *d, const struct hv_guest *domain, hv_describe_done *done,
                           void *arg)
{
    struct hypervisor *h = host_hypervisor(d);
    struct describing_domain *q = malloc(sizeof *q);
    if (!q)
        return VI_ENOMEM;

    *q = (struct describing_domain){d, done, arg};
    int err = h->ops->describe(h, domain->domid, &domain->uuid, on_domain_described, q);
    if (err)
        free(q);
    return err;
}

/* ---- what the list shows. After false, the next list tries again. ---- */

static bool change(struct daemon *d, struct kept_guest *g, struct guest_change c)
{
    return keeper_change(d->keeper, g, &c) == 0;
}

static bool plug(struct daemon *d, struct kept_guest *g, enum guest_plug_kind kind,
                 const struct hv_disk *k)
{
    struct guest_change c = {GUEST_PLUG, .plug = {kind, .disk = k->id}};

    memcpy(c.plug.vdev, k->vdev, sizeof c.plug.vdev);
    return change(d, g, c);
}

/* `lost` is the record's disk that goes with this change, or NULL. */
static bool plug_over(struct daemon *d, struct kept_guest *g, enum guest_plug_kind kind,
                      const struct hv_disk *k, const struct hv_description *was,
                      const struct hv_disk *lost)
{
    char what[sizeof "the edit's disk " + sizeof k->vdev];
    if (!plug(d, g, kind, k))
        return false;

    if (lost && guest_edit_has_added(was, lost)) {
        snprintf(what, sizeof what, "the edit's disk %s", lost->vdev);
        guests_tell_conflict(d, g, what);
    }
    return true;
}

/* is_steady: the list before has shown the same. */
static bool follow_disks(struct daemon *d, struct kept_guest *g, const struct hv_description *was,
                         const struct hv_guest *domain, bool is_steady)
{
    bool done = true;

    for (const struct hv_disk *k = domain->disks; k < domain->disks + domain->n_disks; k++) {
        const struct hv_disk *had = guest_disk_by_vdev(was->disks, was->n_disks, k->vdev);
        if (k->kind != HV_DISK_MOVABLE || (had && vi_id_equal(&had->id, &k->id)))
            continue;

        const struct disk_info *copy = host_disk(d, &k->id);
        done &= copy && !copy->direct && plug_over(d, g, PLUG_ATTACH, k, was, had);
    }

    /* A domain that is destroyed while the list is made may lack any disk. */
    for (const struct hv_disk *k = was->disks; k < was->disks + was->n_disks; k++)
        if (k->kind == HV_DISK_MOVABLE && !guest_disk_may_have_failed(domain, k) &&
            !guest_disk_by_id(domain->disks, domain->n_disks, &k->id))
            done &= is_steady && plug_over(d, g, PLUG_DETACH, k, was, k);
    return done;
}

static bool follow_lacked_disks(struct daemon *d, struct kept_guest *g,
                                const struct hv_guest *domain)
{
    struct hv_description was;
    if (!guest_described(&g->is, &was))
        return false;

    struct hv_description now = was;
    guest_note_lacked_disks(domain, &now);
    return !strcmp(now.options, was.options) ||
           change(d, g, (struct guest_change){GUEST_DESCRIBE, .description = &now});
}

static bool follow_list(struct daemon *d, struct kept_guest *g, const struct hv_guest *domain,
                        bool is_steady)
{
    struct hv_description was;
    if (!guest_described(&g->is, &was))
        return false;

    bool done = follow_disks(d, g, &was, domain, is_steady);
    done &= follow_lacked_disks(d, g, domain);
    if (strcmp(was.name, domain->name) != 0) {
        const struct guest_change c = {GUEST_RENAME, .name = domain->name};
        done &= keeper_change(d->keeper, g, &c) != VI_EIO; /* `xl` allows more names than Violin */
    }
    if (host_recalled(d) && was.weight != domain->own_weight && !guest_edit_is_pending(&g->is))
        done &= change(d, g, (struct guest_change){GUEST_WEIGH, .weight = domain->own_weight});
    return done;
}

void guests_describe_vlans(const struct daemon *d, const struct vi_id *guest,
                           struct hv_description *out)
{
    const struct hv_guest *domain = host_guest(d, guest);

    if (domain)
        guest_note_vlans(out->options, domain->vlans);
}

static void follow_vlans(struct daemon *d, struct kept_guest *g, const struct hv_guest *domain,
                         vi_time now)
{
    struct hv_description desc;
    char had[HV_VLANS];

    if (domain->vlans[0] || !g->watch.vlans_seen)
        g->watch.vlans_seen = now;
    if (!domain->vlans[0] && !guest_record_has_line(&g->is, GUEST_VLANS))
        return; /* as for most guests, which spares decoding them */
    if (!guest_described(&g->is, &desc) || !strcmp(guest_vlans(desc.options, had), domain->vlans))
        return;
    if (!domain->vlans[0] && now - g->watch.vlans_seen < VLANS_STAY)
        return;

    guest_note_vlans(desc.options, domain->vlans);
    (void)change(d, g, (struct guest_change){GUEST_DESCRIBE, .description = &desc});
}

/* ---- each new list ---- */

/* The first interface can't change its environment: see take(). */
static bool has_networks_of(struct daemon *d, const struct hv_description *desc,
                            const struct hv_guest *domain)
{
    for (unsigned i = 1; i < domain->n_vifs; i++) {
        const struct vi_id *recorded = &desc->vifs[i].environment;
        const char *bridge = domain->vifs[i].bridge;
        const struct env *e = envs_by_bridge(d, bridge);
        bool leads_outside = vi_id_is_zero(recorded) && !strcmp(bridge, d->cfg.outside_bridge);

        if (!leads_outside && !(e && vi_id_equal(&e->def.id, recorded)))
            return false;
    }
    return true;
}

/* The hypervisor would only add its defaults to what an operator has written, perhaps while that
 * is being edited. But it alone knows the identity of a shared disk. */
static bool runs_as_authored(struct daemon *d, const struct kept_guest *g,
                             const struct hv_guest *domain)
{
    const struct env *e = envs_of_guest(d, domain);
    struct hv_description desc;
    if (!e || !guest_described(&g->is, &desc) || !guest_has_fact(desc.options, FACT_AUTHORED))
        return false;

    bool has_its_size = desc.max_kb == domain->max_kb && desc.vcpus == domain->vcpus;
    bool crashes_alike = (desc.on_crash == HV_ACT_RESTART) == domain->restarts_at_crash;
    bool has_its_devices = vi_id_equal(&e->def.id, &g->is.env) &&
                           guest_has_devices_of(&desc, domain) && has_networks_of(d, &desc, domain);
    return has_its_size && crashes_alike && has_its_devices &&
           !storage_count(desc.disks, desc.n_disks);
}

/* A domain that Violin hasn't built, as after `xl save` and `xl restore`, lacks the edit. */
static bool resume_edit(struct daemon *d, struct kept_guest *g, const struct hv_guest *domain)
{
    struct hv_description edited;
    if (!guest_awaits_start(&g->is) || guest_edit_is_pending(&g->is) ||
        !guest_described(&g->is, &edited) || !guest_edit_resume(&edited, domain))
        return true;

    return change(d, g, (struct guest_change){GUEST_DESCRIBE, .description = &edited});
}

/* The record of an edit may not tell what the domain had then. */
static bool runs_as_before_edit(struct daemon *d, const struct kept_guest *g,
                                const struct hv_guest *domain)
{
    struct hv_description edited, started;
    if (!guest_described(&g->is, &edited) || !guest_started(&edited, &started))
        return true;

    bool has_its_weight = !host_recalled(d) || started.weight == domain->own_weight;
    return has_its_weight && started.max_kb == domain->max_kb && started.vcpus == domain->vcpus &&
           guest_has_devices_of(&started, domain) && has_networks_of(d, &started, domain);
}

/* Returns whether the hypervisor must describe it, too. */
static bool follow_kept(struct daemon *d, struct kept_guest *g, const struct hv_guest *listed)
{
    const struct hv_guest lasting = lasting_part(d, g, listed), *domain = &lasting;
    uint64_t print = print_of(d, domain);
    bool is_steady = g->watch.listed == print;
    struct hv_description desc;

    g->watch.listed = print;
    if (!is_steady)
        g->watch.describe_again = 0;
    if (g->watch.followed == print && !guests_is_let_go(d, g))
        return false;

    if (!resume_edit(d, g, domain))
        return false;

    bool done = follow_list(d, g, domain, is_steady);
    if (guest_edit_is_pending(&g->is)) {
        if (!done || !runs_as_before_edit(d, g, domain))
            return is_steady;
        has_followed(g, print);
        return false;
    }
    if (done && runs_as_authored(d, g, domain)) {
        g->watch.ends_at_crash &= !domain->restarts_at_crash;
        has_followed(g, print);
        return false;
    }
    if (g->is.origin != ORIGIN_MADE)
        return true;
    if (!done)
        return false;
    if (!guest_described(&g->is, &desc) || !guest_has_devices_of(&desc, domain) ||
        !has_networks_of(d, &desc, domain))
        return is_steady;

    has_followed(g, print);
    return false;
}

/* The answer to this intent was lost. */
static void settle(struct daemon *d, const struct found_guest *g)
{
    bool happened = !g->listed || guest_domain_shows(g->listed, &g->record->is.intent);

    (void)change(d, g->record,
                 (struct guest_change){.kind = happened ? GUEST_CONFIRM : GUEST_GIVE_UP});
}

static bool may_follow(const struct daemon *d, const struct found_guest *g)
{
    bool runs = g->listed && g->listed->state == HV_RUNNING && !g->listed->incoming;
    bool is_final = d->guests->host_shuts_down && g->record && g->record->is.len;

    return runs && !is_final && host_owns(d, &g->uuid) && !host_is_moving(d, &g->uuid);
}

void guests_follow(struct daemon *d, vi_time now)
{
    bool is_new = host_guests(d)->asked != d->guests->followed;
    unsigned described = 0;
    struct found_guest g;

    if (!is_new || host_guests_unknown(d) || !host_guests_are_current(d) || host_polls_wait(d))
        return;
    d->guests->followed = host_guests(d)->asked;

    for (unsigned pos = 0; host_find_next(d, &pos, &g);) {
        if ((g.listed && g.listed->unread) || (g.record && g.record->asks_domain))
            continue;
        if (g.record && g.record->is.intent.kind)
            settle(d, &g);
        if (g.kept && !g.listed && g.kept->watch.domain != DOMAIN_OURS)
            g.kept->watch.domain = DOMAIN_NONE;
        if (!may_follow(d, &g))
            continue;

        if (g.kept) {
            guests_compare_boot(d, g.kept, g.listed);
            follow_vlans(d, g.kept, g.listed, now);
        }
        if (!g.kept)
            guests_remember(d, g.listed);
        else if (follow_kept(d, g.kept, g.listed) && envs_of_guest(d, g.listed) &&
                 described < DESCRIBED_A_LIST)
            described += describe(d, now, g.kept, g.listed);
    }
    guests_review_remembered(d);
}
