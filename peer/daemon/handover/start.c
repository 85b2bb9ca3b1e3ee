/* Begins a migration: asks the hypervisor for the guest's description and the agent for its disks,
 * and then hands both to the core. A trial hands them to the destination instead. */
#include "peer/daemon/handover/beginning.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/codec.h"
#include "peer/base/fail.h"
#include "peer/base/phrases.h"
#include "peer/base/text.h"
#include "peer/daemon/core/rpc_fields.h"
#include "peer/daemon/shared/shared.h"
#include "peer/daemon/apart/apart.h"
#include "peer/daemon/handover/scans.h"
#include "peer/daemon/host/gone.h"

#define ANNOUNCE_EVERY (POLICY_CROWDS_FOR / 3)

static void give_up(struct beginning *b, int err, const char *why)
{
    b->given_up = true;
    LIST_REMOVE(b, link);
    if (b->call)
        rpc_error(b->call, err, "%s", why);
    b->d->streams->hooks->moved(b->d, &b->guest, &b->peer, err, why, false);
}

static void end_trial(struct beginning *b, const struct trial_result *r)
{
    LIST_REMOVE(b, link);
    b->d->streams->hooks->tried(b->d, &b->guest, &b->peer, r, b->obstacle);
    free(b);
}

void beginning_fail(struct beginning *b, int err, const char *why)
{
    if (b->wish.is_trial) {
        struct trial_result r = {.err = err};

        vi_text_add(r.why, sizeof r.why, "%s", why);
        end_trial(b, &r);
        return;
    }

    if (!b->given_up)
        give_up(b, err, why);
    free(b);
}

/* A command waits for a moment with fewer. */
static void postpone_for_questions(struct beginning *b)
{
    beginning_fail(b, b->wish.is_trial ? VI_EFULL : VI_EAGAIN, TOO_MANY_QUESTIONS);
}

void handover_announce_crowding(struct daemon *d, const struct vi_id *peer)
{
    uint8_t question[POLICY_PROBE];
    size_t len = policy_crowding_question(question);

    if (net_is_member(d, peer))
        (void)calls_ask(d->calls, daemon_now(), peer, CALL_LOAD, question, len, NULL, NULL);
    if (!d->streams->next_crowding)
        d->streams->next_crowding = daemon_now() + ANNOUNCE_EVERY;
}

/* A protected guest is only offered once the destination has its standby copy, which may take
 * hours. */
void handover_crowding_turn(struct daemon *d, vi_time now)
{
    const struct beginning *b;
    struct handover_view v;

    if (!d->streams->next_crowding || now < d->streams->next_crowding)
        return;

    d->streams->next_crowding = 0;
    LIST_FOREACH (b, &d->streams->beginnings, link)
        if (b->wish.crowds)
            handover_announce_crowding(d, &b->peer);
    for (unsigned pos = 0; handover_next(d->handovers, &pos, &v);) {
        const struct transit *t = handover_transit(d, &v.id);

        if (t && t->wish.crowds && !v.over && v.state == HANDOVER_SOURCE_OFFERED)
            handover_announce_crowding(d, &v.peer);
    }
}

static void answer_with_handover(struct daemon *d, struct rpc_call *call, const struct vi_id *id,
                                 const struct vi_id *guest)
{
    const struct hv_guest *g = host_guest(d, guest);
    struct vi_writer *w = rpc_begin_map(call);
    put_text(w, "handover", ID_TEXT_OF(id));
    if (g && g->pauses) {
        put_number(w, "pause_s", host_standstill_of(d, g));
        put_text_if_any(w, "why_not_live", hv_not_live_text(g->not_live));
    }
    rpc_end(call);
}

static void begun(struct beginning *b, const struct vi_id *id)
{
    handover_reason(b->d, id, b->reason, !b->call, &b->wish);
    second_copy_judge(b->d, id);
    if (b->call)
        answer_with_handover(b->d, b->call, id, &b->guest);
    LIST_REMOVE(b, link);
    free(b);
}

static void fill_guest(struct daemon *d, struct handover_guest *g, const struct hv_guest *have,
                       const struct env *e)
{
    struct policy_needs needs = {.kb = have->target_kb > have->current_kb ? have->target_kb
                                                                          : have->current_kb};
    memset(g, 0, sizeof *g);
    (void)policy_needs(d->policy, &have->uuid, &needs);
    g->uuid = have->uuid;
    g->env = e->def.id;
    snprintf(g->name, sizeof g->name, "%s", have->name);
    g->domid = have->domid;
    g->kb = needs.kb;
    g->pct = needs.pct;
    for (unsigned i = 0; i < have->n_vifs && g->n_macs < TRANSFER_MACS; i++)
        if (envs_by_bridge(d, have->vifs[i].bridge) == e)
            memcpy(g->macs[g->n_macs++], have->vifs[i].mac, 6);
}

static const char outside_environments[] =
    "one of its network interfaces is not in an environment, so it can't migrate";

int handover_complete(struct daemon *d, struct hv_description *desc, const char **why)
{
    const struct hv_guest *have = host_guest(d, &desc->uuid);
    const struct env *e = have ? envs_of_guest(d, have) : NULL;
    *why = "the guest is gone";
    if (!e)
        return VI_ENOTFOUND;

    d->streams->hooks->describe(d, &have->uuid, desc);
    desc->vifs[0].environment = e->def.id; /* it may have no card */
    *why = outside_environments;
    for (unsigned i = 1; i < desc->n_vifs; i++) {
        const char *bridge = i < have->n_vifs ? have->vifs[i].bridge : "";
        const struct env *of = i < have->n_vifs ? envs_by_bridge(d, bridge) : NULL;
        bool leads_outside = i == 1 && bridge[0] && !strcmp(bridge, d->cfg.outside_bridge);

        if (!of && !leads_outside)
            return VI_EUNSUPPORTED;
        desc->vifs[i].environment = of ? of->def.id : (struct vi_id){0};
    }

    /* These travel beside the description, in MEMORY. */
    desc->boot_kb = desc->wanted_kb = 0;
    *why = "its description is larger than an offer can hold";
    if (envs_joined_by(d, have) && !hv_options_add(desc->options, HV_OPTION_ENVIRONMENTS "\n"))
        return VI_EFULL;
    return 0;
}

int handover_describe(struct daemon *d, const struct vi_id *uuid, const struct hv_description *desc,
                      uint8_t *out, size_t cap, const char **why)
{
    struct hv_description full = *desc;
    int err = handover_complete(d, &full, why);
    if (err)
        return err;

    /* Any guest can start with an interface to the outside, but only a head migrates with one. */
    bool has_outside = full.n_vifs > 1 && vi_id_is_zero(&full.vifs[1].environment);
    if (has_outside && !envs_leads_outside(d, host_guest(d, uuid))) {
        *why = outside_environments;
        return VI_EUNSUPPORTED;
    }
    return hv_description_encode(&full, out, cap);
}

int handover_offer_describe(struct daemon *d, const struct vi_id *uuid,
                            const struct hv_description *desc, uint8_t *out, size_t cap,
                            const char **why)
{
    struct hv_description plain = *desc;
    d->streams->hooks->describe(d, uuid, &plain);
    hv_options_split(plain.options, NULL, 0);
    return handover_describe(d, uuid, &plain, out, cap, why);
}

/* Settings that a host may do without go beside the description. If there is no room for all of
 * them, they stay in it. */
static int describe(struct beginning *b, struct handover_guest *g, const char **why)
{
    struct hv_description full = b->description;
    const struct hv_guest *have = host_guest(b->d, &b->guest);
    unsigned long long own_kb = b->own_kb || !have ? b->own_kb : have->own_kb;
    size_t own = (size_t)snprintf(g->options, sizeof g->options, HV_OPTION_OWN_KB "%llu\n", own_kb);
    size_t all, beside;

    b->d->streams->hooks->describe(b->d, &b->guest, &full);
    g->boot_kb = full.boot_kb;
    g->wanted_kb = full.wanted_kb ? full.wanted_kb : full.target_kb;
    full.vifs[0].environment = g->env;
    bool is_levelled = have && have->cpu.vendor[0] && places_is_levelled(b->d, &full);
    hv_options_drop(full.options, HV_OPTION_LEVEL);
    all = strlen(full.options);
    hv_options_split(full.options, g->options + own, sizeof g->options - own);
    beside = strlen(g->options + own);

    if (strlen(full.options) + beside != all) {
        g->options[own] = '\0';
        full = b->description;
    }

    /* Or a reboot on a newer host would keep it there. */
    (void)hv_level_write(full.options, sizeof full.options, is_levelled ? &have->cpu : NULL);
    return handover_describe(b->d, &b->guest, &full, g->description, sizeof g->description, why);
}

/* A guest that boots at the destination sees its cache, and a PV kernel asks again when it resumes.
 */
static void set_demand(const struct beginning *b, struct handover_disk *k)
{
    struct disk_demand demand;

    disk_demand_read(k->wish, &demand);
    if ((b->off && !b->is_saved) || b->description.type == HV_PV)
        demand.has &= ~DISK_WRITE_THROUGH;
    if (b->wish.keeps_thin)
        demand.needs |= DISK_THIN;
    demand.needs &= b->wish.forced ? 0 : demand.has;
    disk_demand_write(k->wish, sizeof k->wish, demand);

    /* A pool assumes the worst of a disk whose wish has no demand. */
    if (!b->lacks_pool)
        disk_demand_default(k->wish, sizeof k->wish, 0);
}

/* A protected guest may go on with its standby copy. The destination checks that this has them all.
 */
static int demand_snapshots(const struct beginning *b, struct handover_disk *k, char *why,
                            size_t cap)
{
    const struct disk_info *here = host_disk(b->d, &k->id);
    const char *host = net_member_name(b->d, &b->peer);
    struct disk_demand demand;

    if (here->qcow2_snapshots && !b->wish.drops_snapshots) {
        places_exclude(b->d, &b->guest, &b->peer, PLACE_STORAGE,
                       "the snapshots in its qcow2 file can't migrate");
        return vi_fail(VI_EUNSUPPORTED, why, cap, "disk %s is a qcow2 file, so " HOST_HAS_SNAPSHOTS,
                       k->name);
    }
    if (!here->snapshots || b->wish.drops_snapshots)
        return 0;
    if (!net_is_member(b->d, &b->peer))
        return vi_fail(VI_EUNSUPPORTED, why, cap, "in another domain " HOST_HAS_SNAPSHOTS);
    if (here->snapshots > SNAPS_A_DISK) /* a revived copy may have those of two times */
        return vi_fail(VI_EUNSUPPORTED, why, cap, "disk %s has more than %d snapshots: remove some",
                       k->name, SNAPS_A_DISK);

    bool is_protected = host_guest_protected(b->d, &b->guest) || here->hold != DISK_FREE;
    bool may_ride = is_protected && !b->off; /* the disks of a guest that is off are copied */
    if (may_ride && b->unanswered)
        return vi_fail(VI_ETIMEDOUT, why, cap, "%s %s", host, call_failure_text(b->unanswered));
    if (may_ride && b->lacks_pool) {
        places_exclude(b->d, &b->guest, &b->peer, PLACE_STORAGE,
                       "that host has no pool for its snapshots");
        return vi_fail(VI_EUNSUPPORTED, why, cap, "%s has no `disk-pool`, so " HOST_HAS_SNAPSHOTS,
                       host);
    }

    disk_demand_read(k->wish, &demand);
    demand.snapshots = (unsigned char)here->snapshots;
    disk_demand_write(k->wish, sizeof k->wish, demand);
    return 0;
}

static int offer_disks(const struct beginning *b, struct handover_guest *g, char *why, size_t cap)
{
    int err = handover_disk_offer(b->d, &b->description, g, why, cap);

    if (err && !host_owns(b->d, &b->guest)) /* its disks have gone with a failover */
        return vi_fail(VI_ENOTFOUND, why, cap, "it belongs to another host");
    for (unsigned i = 0; !err && i < g->n_disks; i++) {
        set_demand(b, &g->disks[i]);
        err = demand_snapshots(b, &g->disks[i], why, cap);
    }
    return err;
}

static void on_tried(void *arg, int err, const uint8_t *body, size_t len)
{
    struct beginning *b = arg;
    const char *host = net_member_name(b->d, &b->peer);
    struct trial_result said, r;

    if (err || decode_as(trial_result, &said, body, len)) {
        r = (struct trial_result){.err = VI_ETIMEDOUT};
        vi_text_add(r.why, sizeof r.why, "%s doesn't answer", host);
    } else {
        r = (struct trial_result){said.err, .is_fetching = said.is_fetching};
        vi_text_add(r.why, sizeof r.why, "%s refuses it: %s", host, said.why);
    }
    b->obstacle = ENVMOVE_OF_HOST;
    end_trial(b, &r);
}

static void try_at_destination(struct beginning *b, const struct handover_guest *guest)
{
    uint8_t question[HANDOVER_RECORD_MAX];
    int len = handover_guest_encode(guest, question, sizeof question);

    if (len < 0)
        end_trial(b, &(struct trial_result){0});
    else if (calls_ask(b->d->calls, daemon_now(), &b->peer, CALL_TRIAL, question, (size_t)len,
                       on_tried, b))
        postpone_for_questions(b);
}

static void hand_to_core(struct beginning *b, const struct handover_guest *guest)
{
    struct handover_event ev = {.kind = HANDOVER_EV_START, .peer = b->peer, .guest = guest};
    struct hv_description offered;
    int err;

    if (apart_bars_migration(b->d, &guest->env, &b->peer)) {
        beginning_fail(b, VI_EREFUSED,
                       "the two hosts are kept apart after a recovery: see `violin status`");
        return;
    }
    if (!hv_description_decode(&offered, guest->description, guest->description_len))
        images_permit_guest(b->d, &b->peer, &offered);
    if (b->wish.is_trial) {
        try_at_destination(b, guest);
        return;
    }

    vi_rng_id(&b->d->rng, &ev.id);
    ev.epoch = host_guest_epoch(b->d, &b->guest);
    err = b->wish.salvage ? salvage_order(b->d, &ev.id) : 0;
    if (!err)
        err = handovers_step(b->d->handovers, daemon_now(), &ev);
    if (err)
        beginning_fail(b, err,
                       err == VI_EEXIST ? "it is migrating already"
                       : err == VI_EINVAL
                           ? "its description and its disks are more than an offer can hold"
                           : vi_strerror(err));
    else
        begun(b, &ev.id);
}

/* If the guest has disks that migrate with it, the agent has just listed them. */
static void begin_handover(struct beginning *b)
{
    static struct handover_guest guest;
    const struct hv_guest *have = host_guest(b->d, &b->guest);
    char disk_why[HANDOVER_WHY];
    const char *why = disk_why;
    int n;
    if (!have || !envs_of_guest(b->d, have)) {
        beginning_fail(b, VI_ENOTFOUND, "the guest is gone");
        return;
    }
    if (have->n_vifs && b->description.n_vifs > have->n_vifs) { /* newer than the list */
        host_look_again(b->d);
        beginning_fail(b, VI_EAGAIN, "it has just got a network interface: try again in a moment");
        return;
    }
    fill_guest(b->d, &guest, have, envs_of_guest(b->d, have));
    n = offer_disks(b, &guest, disk_why, sizeof disk_why);
    if (n == 0)
        n = describe(b, &guest, &why);
    if (n < 0) {
        beginning_fail(b, n, why);
        return;
    }
    guest.description_len = (size_t)n;
    hand_to_core(b, &guest);
}

static void begin_off(struct beginning *b)
{
    struct handover_guest guest;
    char disk_why[HANDOVER_WHY];
    const char *why;
    const struct hv_description saved = b->description;
    int err = handover_off_offer(b->d, &b->guest, b->off, b->is_saved ? &saved : NULL, &guest,
                                 &b->description, &why);
    if (err)
        beginning_fail(b, err, why);
    else if ((err = offer_disks(b, &guest, disk_why, sizeof disk_why)))
        beginning_fail(b, err, disk_why);
    else
        hand_to_core(b, &guest);
}

static void on_disks(void *arg, int err)
{
    struct beginning *b = arg;
    if (b->given_up)
        free(b);
    else if (err)
        beginning_fail(b, err, "disk management is not available on this host");
    else
        (b->off ? begin_off : begin_handover)(b);
}

void beginning_list_disks(struct beginning *b)
{
    bool disks = false;
    for (unsigned i = 0; i < b->description.n_disks; i++)
        disks |= b->description.disks[i].kind == HV_DISK_MOVABLE;

    int err = disks ? host_disks_ask(b->d, on_disks, b) : 0;
    if (err || !disks)
        on_disks(b, err);
}

/* The destination has said what guests get of its CPU. */
static void on_fits(void *arg, const struct places_fit *fit)
{
    struct beginning *b = arg;
    char why[HANDOVER_WHY];
    if (fit->err) {
        snprintf(why, sizeof why, "it can't run on %s: %s", net_member_name(b->d, &b->peer),
                 fit->why);
        b->obstacle = ENVMOVE_OF_CPU;
        beginning_fail(b, fit->err, why);
        return;
    }
    if (fit->no_return[0] && !b->wish.ordered && !b->wish.is_one_way) {
        b->obstacle = ENVMOVE_OF_RETURN;
        beginning_fail(b, VI_EUNSUPPORTED, fit->no_return);
        return;
    }
    if (fit->no_return[0])
        vi_text_add(b->reason, sizeof b->reason, "; %s", fit->no_return);
    if (fit->judged)
        memcpy(b->description.cpu_features, fit->features, sizeof fit->features);
    if (fit->cost[0])
        vi_text_add(b->reason, sizeof b->reason, "; %s", fit->cost);
    beginning_list_disks(b);
}

void beginning_take_offers(struct beginning *b, int err, const uint8_t *body, size_t len)
{
    b->unanswered = err;
    b->lacks_pool = !err && !(len && body[0] & HAS_POOL);
}

void beginning_judge_cpu(struct beginning *b)
{
    if (places_fit_ask(b->d, &b->guest, &b->peer, on_fits, b))
        postpone_for_questions(b);
}

/* Silence or a refusal doesn't end the migration, because its offer is repeated for a while. */
static void on_offers(void *arg, int err, const uint8_t *body, size_t len)
{
    struct beginning *b = arg;

    if (err && b->wish.is_trial) {
        on_tried(b, err, NULL, 0);
        return;
    }

    beginning_take_offers(b, err, body, len);
    beginning_judge_cpu(b);
}

static void on_writers(void *arg, const char *why)
{
    struct beginning *b = arg;

    if (why)
        beginning_fail(b, VI_EREFUSED, why);
    else if (calls_ask(b->d->calls, daemon_now(), &b->peer, CALL_OFFERS, (const uint8_t *)"", 0,
                       on_offers, b))
        postpone_for_questions(b);
}

static void ask_writers(struct beginning *b)
{
    const struct hv_description *desc = &b->description;
    if (!storage_count(desc->disks, desc->n_disks))
        on_writers(b, NULL);
    else if (!net_is_member(b->d, &b->peer))
        beginning_fail(b, VI_EUNSUPPORTED,
                       "it has a disk on shared storage, so it stays in this domain");
    else if (shared_writers_ask(b->d, desc, on_writers, b))
        postpone_for_questions(b);
}

/* libxl would refuse such a guest only after its disks are copied. */
static bool is_paused_by_hand(struct daemon *d, const struct hv_guest *g)
{
    const struct guest_status s = guest_status(d->keeper, &g->uuid);
    const bool is_about_to_run = g->incoming || s.view.reboots || (s.kept && s.kept->starting);

    return g->state == HV_PAUSED && !is_about_to_run && !s.view.fenced && !host_copy(d, &g->uuid);
}

static void on_listed(void *arg, int err, const struct hv_guest *guests, unsigned n)
{
    struct beginning *b = arg;
    if (err) {
        beginning_fail(b, err, "this host's hypervisor can't be reached");
        return;
    }

    for (const struct hv_guest *g = guests; g < guests + n; g++) {
        if (!vi_id_equal(&g->uuid, &b->guest))
            continue;
        if (is_paused_by_hand(b->d, g)) {
            beginning_fail(b, VI_ESTATE, "it is paused: use `xl unpause` first");
            return;
        }
        b->own_kb = g->own_kb;
    }
    ask_writers(b);
}

static void on_described(void *arg, int err, const char *detail, const struct hv_description *desc)
{
    struct beginning *b = arg;
    if (err) {
        beginning_fail(b, b->call ? host_retry_if_gone(err) : err, detail);
        return;
    }
    b->description = *desc;
    if (!net_is_member(b->d, &b->peer))
        hv_options_drop_passwords(b->description.options);

    /* No event tells of an `xl mem-set`, and only a list says whose change it was. Nor does one
     * tell of an `xl unpause`. */
    const struct hv_guest *have = host_guest(b->d, &b->guest);
    struct hypervisor *h = host_hypervisor(b->d);
    const uint64_t target_kb = desc->wanted_kb ? desc->wanted_kb : desc->target_kb;
    if (!have || (have->target_kb == target_kb && have->state != HV_PAUSED))
        ask_writers(b);
    else if ((err = h->ops->list(h, on_listed, b)))
        on_listed(b, err, NULL, 0);
}

/* Between the decision and the core's start lie some seconds on a slow host. */
bool handover_begins(const struct daemon *d, const struct vi_id *guest)
{
    const struct beginning *b;
    LIST_FOREACH (b, &d->streams->beginnings, link)
        if (vi_id_equal(&b->guest, guest))
            return true;
    return false;
}

bool handover_is_superseded(const struct daemon *d, const struct handover_effect *ended)
{
    const struct vi_id *guest = &ended->guest->uuid;
    return ended->err && (handover_begins(d, guest) || handover_sends(d->handovers, guest));
}

void handover_end_beginning(struct daemon *d, const struct vi_id *guest, const char *why)
{
    struct beginning *b;

    LIST_FOREACH (b, &d->streams->beginnings, link)
        if (vi_id_equal(&b->guest, guest)) {
            give_up(b, VI_ESTATE, why);
            return;
        }
}

bool handover_join(struct daemon *d, const struct vi_id *guest, const struct vi_id *peer,
                   struct rpc_call *call)
{
    struct handover_view v;
    struct beginning *b;
    unsigned pos = 0;
    while (handover_next(d->handovers, &pos, &v))
        if (!v.over && v.role == HANDOVER_SOURCE && vi_id_equal(&v.guest->uuid, guest) &&
            (!peer || vi_id_equal(&v.peer, peer)) && v.state != HANDOVER_SOURCE_ABORTED) {
            answer_with_handover(d, call, &v.id, guest);
            return true;
        }
    LIST_FOREACH (b, &d->streams->beginnings, link)
        if (!b->call && vi_id_equal(&b->guest, guest) && (!peer || vi_id_equal(&b->peer, peer))) {
            b->call = call;
            return true;
        }
    return false;
}

void handover_change_limit(struct daemon *d, const struct vi_id *guest, vi_time limit)
{
    struct handover_view v;
    struct beginning *b;

    LIST_FOREACH (b, &d->streams->beginnings, link)
        if (vi_id_equal(&b->guest, guest)) {
            b->wish.has_limit = true;
            b->wish.limit = limit;
        }
    for (unsigned pos = 0; handover_next(d->handovers, &pos, &v);) {
        struct transit *t = handover_transit(d, &v.id);
        if (!t || v.over || v.role != HANDOVER_SOURCE || !vi_id_equal(&v.guest->uuid, guest))
            continue;

        t->wish.has_limit = true;
        t->wish.limit = t->copying.rounds.cfg.limit = limit;
        t->copying.rounds.cfg.copy_only = false;
    }
}

static int admit_running(struct daemon *d, const struct hv_guest *g, const struct vi_id *peer,
                         char *why, size_t cap)
{
    struct job_request r = job_for_guest(JOB_MIGRATE, &g->uuid);
    bool has_just_arrived = g->incoming && !host_is_moving(d, &g->uuid);

    /* An environment's move consists of migrations to another domain. One within the domain may
     * have been decided before that move began, which would take the missing guest for ended. */
    if (has_just_arrived)
        r.ignores = JOBS_MOVING;
    else if (!net_is_member(d, peer))
        r.ignores = JOB_BIT(JOB_ENV_MOVE);
    return host_job_admit(d, r, why, cap);
}

int handover_start(struct daemon *d, const struct vi_id *guest, const struct vi_id *peer,
                   const char *reason, const struct handover_wish *wish, struct rpc_call *call,
                   char *why, size_t cap)
{
    struct beginning *b;
    const struct hv_guest *g = NULL;
    struct cert cert;
    int err;
    for (unsigned i = 0; i < host_guests(d)->n; i++)
        if (vi_id_equal(&host_guests(d)->guest[i].uuid, guest))
            g = &host_guests(d)->guest[i];
    if (!g || !host_recovered(d))
        return vi_fail(VI_ESTATE, why, cap, "%s",
                       g ? "the hypervisor has not answered yet" : "the guest is gone");
    if ((err = admit_running(d, g, peer, why, cap)))
        return call ? err : VI_ESTATE;

    struct guest_status s = guest_status(d->keeper, guest);
    if (guest_is_ending(&s) || s.state == STATUS_STARTING)
        return vi_fail(call ? VI_EAGAIN : VI_ESTATE, why, cap, "%s is %s: try again in a moment",
                       g->name, guest_state_name(s.state));
    if (!g->movable) {
        snprintf(why, cap, "%s can't migrate: %s", g->name[0] ? g->name : "the guest",
                 g->why_not[0] ? g->why_not
                               : "it has only just appeared; try again in a few seconds");
        return call && (!g->why_not[0] || !hv_guest_stays(g)) ? VI_EAGAIN : VI_EUNSUPPORTED;
    }
    if (handover_awaits_scan(d, g))
        return vi_fail(call ? VI_EAGAIN : VI_ESTATE, why, cap,
                       "%s can't migrate yet: " HV_AWAITS_SCAN, g->name);
    if ((net_is_foreign(d, peer) || net_foreign(d, peer, &cert)) && envs_joined_by(d, g))
        return vi_fail(
            VI_EUNSUPPORTED, why, cap,
            "%s has network interfaces in several environments, so it stays in this domain",
            g->name);
    if (host_guest_protected(d, guest) && net_is_foreign(d, peer))
        return vi_fail(VI_EUNSUPPORTED, why, cap, "%s is protected, and %s is in another domain",
                       g->name, net_member_name(d, peer));
    if ((err = handover_check_limit(d, g, peer, wish, why, cap)))
        return err;

    b = calloc(1, sizeof *b);
    if (!b)
        return VI_ENOMEM;
    b->d = d;
    b->guest = *guest;
    b->peer = *peer;
    b->call = call;
    b->wish = *wish;
    b->wish.live = !g->pauses;
    snprintf(b->reason, sizeof b->reason, "%s", reason);
    b->obstacle = ENVMOVE_OF_GUEST;
    if (wish->crowds)
        handover_announce_crowding(d, peer);
    LIST_INSERT_HEAD(wish->is_trial ? &d->streams->tried : &d->streams->beginnings, b, link);
    err = host_hypervisor(d)->ops->describe(host_hypervisor(d), g->domid, guest, on_described, b);
    if (err) {
        snprintf(why, cap, "this host's hypervisor can't be reached");
        LIST_REMOVE(b, link);
        free(b);
    }
    return err;
}

int handover_offers_answer(const struct daemon *d, uint8_t *out)
{
    out[0] = TRIES | TAKES_SAVED | (d->cfg.disk_pool[0] ? HAS_POOL : 0);
    return 1;
}

void handover_call_off(struct daemon *d, const struct vi_id *guest, bool even_ordered,
                       const char *why)
{
    struct handover_view v;

    for (unsigned pos = 0; handover_next(d->handovers, &pos, &v);) {
        struct handover_event ev = {.kind = HANDOVER_EV_CANCEL, .id = v.id, .why = why};
        const struct transit *t = handover_transit(d, &v.id);
        if (!v.over && v.role == HANDOVER_SOURCE && vi_id_equal(&v.guest->uuid, guest) && t &&
            (even_ordered || !t->wish.ordered))
            (void)handovers_step(d->handovers, daemon_now(), &ev);
    }
}
