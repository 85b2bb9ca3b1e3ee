/* Gives the policy core a snapshot of this host for each evaluation, and carries out its decisions:
 * memory targets, CPU weights, questions to other hosts, and migrations. */
#include "peer/daemon/policy/internal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/amount.h"
#include "peer/base/fail.h"
#include "peer/base/log.h"
#include "peer/base/phrases.h"
#include "peer/daemon/envmove/quota.h"
#include "peer/base/text.h"
#include "peer/daemon/core/rpc_fields.h"
#include "peer/daemon/federation/visitors.h"
#include "peer/daemon/handover/old_copies.h"
#include "peer/daemon/host/witness.h"
#include "peer/daemon/images/images.h"
#include "peer/daemon/places/peers.h"
#include "peer/daemon/provision/place/loads.h"
#include "peer/daemon/queue/queue.h"
#include "policy/host/growth/standby.h"
#include "policy/survive/survive.h"
#include "peer/daemon/handover/scans.h"

#define MIB(kb) ((double)(kb) / 1024.0)

/* ---- settings ---- */

static void pace_of(void *d, const struct vi_id *guest, const struct vi_id *host,
                    struct policy_pace *pace)
{
    handover_pace(d, guest, host, false, pace);
}

static bool unsent_of(void *d, const struct vi_id *guest, uint64_t *kb)
{
    return handover_unsent(d, guest, kb);
}

static struct policy_config configured(struct daemon *d)
{
    const struct config *c = &d->cfg;
    struct policy_config p;
    policy_config_init(&p);
    p.automatic = !strcmp(c->mode, "auto");
    p.pack = policy_packs(d);
    p.range_low = c->range_low;
    p.range_high = c->range_high;
    p.saturation = c->saturation;
    p.uplink_bytes_s = (double)c->uplink_speed * 1048576;
    p.disk_bytes_s = (double)c->disk_speed * 1048576;
    p.period = c->evaluation_period * VI_SEC;
    p.needed = (unsigned)c->evaluations_needed;
    p.of = (unsigned)c->evaluations_of;
    p.floor_kb = (uint64_t)c->memory_floor * 1024;
    p.reserve_kb = (uint64_t)c->memory_reserve * 1024;
    p.dom0_pct = (double)c->dom0_cpu;
    p.foreign_part = (double)c->foreign_shares / 100;
    p.smt_yield = c->smt_yield;
    p.shrink_window = c->shrink_window * VI_SEC;
    p.settle = c->settle_time * VI_SEC;
    p.cooldown = c->cooldown * VI_SEC;
    p.no_return = c->no_return * VI_SEC;
    p.horizon = c->payoff_horizon * VI_SEC;
    p.max_pause = (vi_time)(c->max_pause * VI_SEC);
    p.forecast_after = c->forecast_after * VI_SEC;
    p.report_stale = c->report_stale * VI_SEC;
    p.moves_per_hour = (unsigned)c->moves_per_hour;
    p.arrivals_max = (unsigned)c->arrivals_max;
    p.departures_max = (unsigned)c->departures_max;
    if (c->migration_bandwidth)
        p.bandwidth_kbps = p.bandwidth_limit_kbps = (double)c->migration_bandwidth * 1024;
    places_peers_attach(&p);
    p.exclusions = places_exclusions;
    p.slows_clock = places_slows_clock;
    p.pace = pace_of;
    p.unsent = unsent_of;
    p.wakes_host = host_wakes_member;
    p.peers_arg = d;
    return p;
}

void policy_reconfigure(struct daemon *d)
{
    struct policy_config p = configured(d);
    (void)policy_configure(d->policy, &p); /* the table of settings has the same ranges */
    policy_mode(d);
}

int policy_open(struct daemon *d, char *why, size_t cap)
{
    struct policy_config p = configured(d);
    d->policy = policy_new(&p, &d->rng, daemon_now());
    if (!d->policy)
        return vi_fail(
            VI_EINVAL, why, cap,
            "the policy can't be started: memory is short, or a setting is wrong; see `violin "
            "config check`");
    policy_drain_open(d);
    policy_mode(d);
    return 0;
}

void policy_close(struct daemon *d)
{
    policy_free(d->policy);
    d->policy = NULL;
}

vi_time policy_next_turn(const struct daemon *d)
{
    /* daemon_policy_pump waits for both: a deadline that it leaves would keep the loop turning */
    vi_time core =
        host_hypervisor_there(d) && host_recovered(d) ? policy_deadline(d->policy) : VI_NEVER;
    vi_time off = policy_off_deadline(d);
    if (policy_reports_due(d) < core)
        core = policy_reports_due(d);
    return core < off ? core : off;
}

void policy_mode(struct daemon *d)
{
    policy_set_automatic(d->policy, !strcmp(d->cfg.mode, "auto") && !host_paused(d));
    policy_set_paused(d->policy, daemon_now(), host_paused(d));
}

/* ---- the snapshot ---- */

static void add_disks(struct daemon *d, struct policy_guest *p, const struct hv_guest *g)
{
    struct survive_view protection;

    p->disk_kb = host_disk_used_kb(d, g);
    p->space_kb = host_disk_space_kb(d, g->disks, g->n_disks);
    p->has_standby = host_disk_kb(d, g) && host_guest_protected(d, &g->uuid);
    if (p->has_standby && survive_find(d->survive, &g->uuid, &protection))
        p->swaps_with = protection.swaps_with;
    p->receiver = host_only_receiver(d, &p->env, &g->uuid, g->name);
}

static void one_guest(struct daemon *d, struct policy_guest *p, const struct hv_guest *g,
                      const struct env *e)
{
    memset(p, 0, sizeof *p);
    p->uuid = g->uuid;
    p->env = e->def.id;
    snprintf(p->name, sizeof p->name, "%s", g->name);
    p->domid = g->domid;
    p->vcpus = g->vcpus;
    p->weight = g->weight;
    p->own_weight = g->own_weight;
    p->cap = g->parked ? HV_PARKED_PCT : g->cap; /* no move would give a parked guest more */
    p->cpus = g->cpus;
    p->has_whole_pool = g->has_whole_pool;
    p->in_other_pool = g->in_other_pool;
    p->has_turn = queue_places(d, g, e);
    p->cpu_time_ns = g->cpu_time_ns;
    memcpy(p->io_bytes, g->io_bytes, sizeof p->io_bytes);
    p->current_kb = g->current_kb;
    p->target_kb = g->target_kb;
    p->own_kb = host_recalled(d) ? g->own_kb : g->target_kb;
    p->min_kb = policy_min_kb(d, g, e);
    p->max_kb = quotas_max_kb(d, g);
    p->report = g->report.present;
    p->by_tools = g->report.by == HV_BY_TOOLS;
    p->sequence = g->report.sequence;
    p->total_kb = g->report.total_kb;
    p->available_kb = g->report.available_kb;
    p->swap_kb = g->report.swap_used_kb;
    p->pressure = g->report.pressure;
    p->steal_ms = g->steal_ns / 1000000;

    struct guest_status s = guest_status(d->keeper, &g->uuid);
    p->running = s.view.running;
    p->frozen = s.view.migrating;
    p->waits =
        p->frozen && !handover_has_guest(d->handovers, &g->uuid) && !handover_begins(d, &g->uuid);
    add_disks(d, p, g);
    p->extra_kb = g->extra_kb;
    p->hosts_own = envs_is_foreign(d, e) && !visitor_env(d, &g->uuid);
    p->pause_s = host_standstill_of(d, g);
    p->max_pause = p->pause_s > 0 ? envs_standstill_limit(d, g) : envs_max_pause(d, e);
    p->exceeds_limit = handover_exceeds_limit(d, g);
    const struct host_pin *pin = host_pinned(d, &g->uuid, g->name);
    p->movable = g->movable && !pin;
    p->movable_soon = obstacles_transient(&g->obstacles);
    snprintf(p->why_not, sizeof p->why_not, "%s", !g->movable ? g->why_not : pin ? pin->why : "");
    struct job_obstacle job = host_job_keeping(d, &g->uuid);
    if (p->movable && job.verdict != JOB_RUNS_BESIDE) {
        p->movable = false;
        p->movable_soon = job.verdict == JOB_WAITS;
        snprintf(p->why_not, sizeof p->why_not, "it %s", job_phrase(job.kind));
    }
    if (p->movable && handover_awaits_scan(d, g)) {
        p->movable = false;
        p->movable_soon = true;
        strcpy(p->why_not, HV_AWAITS_SCAN);
    }
    if (p->movable && guest_is_ending(&s)) {
        p->movable = false;
        snprintf(p->why_not, sizeof p->why_not, "it is %s", guest_state_name(s.state));
    }
    /* Nothing has proved that the hosts' outside bridges are one LAN. */
    p->by_order = p->movable && envs_leads_outside(d, g);
    if (p->by_order)
        strcpy(p->why_not,
               "only a command or a drain migrates a head, until its outside bridge is declared");
}

static struct policy_env one_env(struct daemon *d, const struct env *e)
{
    const struct federation_domain *home = federation_find(d, e->def.home);
    struct policy_env out = {.id = e->def.id,
                             .shares = e->def.shares,
                             .priority = e->priority,
                             .foreign = envs_is_foreign(d, e),
                             .home_part = home ? home->trust.limits.cpu_share_pct / 100.0 : 0};

    federation_domain_key(&out.home, e->def.home);
    return out;
}

static void list_guests(struct daemon *d, struct policy_snapshot *s)
{
    struct policy_guest *guests = d->orders->managed;
    struct policy_unmanaged *unmanaged = d->orders->unmanaged;
    uint64_t arrived_kb = host_arrived_kb(d);

    for (const struct hv_guest *g = host_first(d); g; g = host_next(d, g)) {
        const struct env *e = envs_of_guest(d, g);
        bool arrives = g->incoming || handover_brings(d->handovers, &g->uuid);
        double pct;
        if (e && !arrives && g->state != HV_SHUTDOWN && !host_reboots(d, g) &&
            !provision_is_unstarted(d, g))
            one_guest(d, &guests[s->n_guests++], g, e);
        else
            s->dom0_kb += g->current_kb; /* as the host's own memory */
        if (!envs_unmanaged_cpu(d, g, &pct))
            continue;
        s->unmanaged_pct += pct;
        s->other_pools_pct += g->in_other_pool ? pct : 0;
        unmanaged[s->n_unmanaged++] =
            (struct policy_unmanaged){g->weight, g->cap, pct + envs_unmanaged_steal(d, g)};
    }
    s->guests = guests;
    s->unmanaged = unmanaged;
    s->held_kb = host_held_kb(d);

    /* It counts as promised until its handover has ended, and must not count twice. */
    s->dom0_kb -= arrived_kb;
    s->free_kb += arrived_kb;
}

static void warn_of_shortage(struct daemon *d)
{
    static const char *const remedies[] = {
        [POLICY_HELD] = "let a guest migrate, or stop one",
        [POLICY_COSTLY] = "wait, or use `violin migrate`",
        [POLICY_NO_HOST] =
            "add a host, stop a guest, or see whether `violin domains` has room for it",
        [POLICY_FAILING] = "fix the cause that `violin history` names",
        [POLICY_COPYING] = "wait, or stop another guest",
    };
    struct policy_shortage s;
    struct policy_stranded x;
    bool stays = policy_unrelieved(d->policy, &s);
    bool is_left_to_people = stays ? !strcmp(s.of, "CPU") : policy_own_load(d->policy)->observes;

    if (is_left_to_people && policy_stranded(d->policy, NULL, &x))
        daemon_warn(
            d, WARN_SHORTAGE,
            "%s gets %.0f %% of the CPU time that it wants, beside idle CPUs, because %s: %s",
            x.guest, 100 * x.served, x.cause, x.remedy);
    else if (stays)
        daemon_warn(d, WARN_SHORTAGE, "this host is short of %s, and %s stays: %s; %s", s.of,
                    s.guest, s.why, remedies[s.obstacle]);
    else
        daemon_warn(d, WARN_SHORTAGE, NULL);
}

static void evaluate(struct daemon *d, vi_time now, enum policy_event_kind kind)
{
    _Static_assert(POLICY_ENVS >= ENV_MAX, "the policy knows each environment");
    static struct policy_env envs[POLICY_ENVS];
    struct policy_failover failovers[POLICY_GUESTS];
    struct policy_event ev = {.kind = kind};
    struct policy_snapshot *s = &ev.snapshot;
    s->at = host_guests(d)->at;
    s->asked_at = host_figures_of(d);
    s->cpus = host_machine(d)->cpus;
    s->cores = host_machine(d)->cores;
    s->dom0_vcpus = host_machine(d)->dom0_vcpus;
    s->has_runqueues = host_machine(d)->has_runqueues;
    s->dom0_cpu_ns = host_guests(d)->dom0_cpu_ns;
    s->speed = d->cfg.cpu_speed
                   ? served_speed_of((uint32_t)d->cfg.cpu_speed, 0)
                   : served_speed_of(host_machine(d)->cpu_mhz, host_machine(d)->cpu_kind);
    s->node_cores = host_machine(d)->node_cores;
    s->node_free_kb = host_machine(d)->node_free_kb;
    s->total_kb = host_machine(d)->total_kb;
    s->free_kb = host_machine(d)->free_kb;
    s->dom0_kb = host_machine(d)->dom0_kb;
    s->dom0_weight = host_machine(d)->dom0_weight;
    s->dom0_own_weight = host_machine(d)->dom0_own_weight;
    s->io = host_machine(d)->io;
    s->cpu = places_cpu_digest(d);
    s->tsc = hv_tsc_pack(&host_machine(d)->tsc);
    s->has_pool = d->cfg.disk_pool[0];
    s->pool_cpus = host_machine(d)->pool_cpus;
    s->has_failed = daemon_warning(d, WARN_CREATE)[0];
    s->knows_serials = true;
    s->disk_known = host_disks(d)->known;
    s->disk_free_kb = host_disks(d)->room / 2;
    envmove_snapshot(d);
    provision_snapshot(d);
    s->arrivals = host_arrivals(d);
    (void)host_promised(d, HOST_BY_ANY, &s->reserved_kb, &s->reserved_pct);
    host_snapshot_taken(d, s->reserved_kb);
    d->orders->figures_of = host_figures_of(d);
    list_guests(d, s);
    for (const struct env *e = envs_first(d); e && s->n_envs < POLICY_ENVS; e = envs_next(d, e))
        if (e->local_guests)
            envs[s->n_envs++] = one_env(d, e);
    s->envs = envs;
    if (kind == POLICY_EV_REPORTED) {
        policy_step(d->policy, now, &ev);
        return;
    }
    s->failovers = failovers;
    s->n_failovers =
        strcmp(d->cfg.grow_into_failover, "yes") != 0 ? host_failovers(d, failovers) : 0;
    places_rules_snapshot(d, s);
    ethernet_traffic_snapshot(d, now, s);
    policy_step(d->policy, now, &ev);
    policy_restore_unmanaged(d);
    policy_warn_of_guarantees(d, now);
    policy_warn_of_kills(d, now);
    policy_measure_waits(d, now);
    warn_of_shortage(d);
    policy_placement_evaluated(d, now);
    envmove_evaluated(d);
}

/* ---- questions to a possible destination ----
 * First how loaded it is, then which of the guest's images it lacks, then how much of its disks. */

struct probing {
    struct daemon *d;
    struct vi_id peer, guest;
    unsigned lacks;              /* images */
    uint8_t load[CALL_BODY_MAX]; /* the answer to the first question, of len bytes */
    size_t len;
};

/* Hands the three answers to the core. A host that didn't understand a question counts as lacking
 * no images, or all of the disks. */
static void probed(struct probing *p, int err, uint64_t lacks_kb)
{
    struct policy_event ev = {.kind = POLICY_EV_PROBED,
                              .guest = p->guest,
                              .peer = p->peer,
                              .err = err,
                              .data = p->load,
                              .len = p->len,
                              .lacks = p->lacks,
                              .lacks_kb = lacks_kb};
    policy_step(p->d->policy, daemon_now(), &ev);
    free(p);
}

static uint64_t all_disks(const struct probing *p)
{
    const struct hv_guest *g = host_guest(p->d, &p->guest);
    return g ? host_disk_kb(p->d, g) : 0;
}

static void on_disks(void *arg, int err, const uint8_t *body, size_t len)
{
    struct probing *p = arg;
    uint64_t sectors;
    probed(p, 0, err || diskask_answer_decode(&sectors, body, len) ? all_disks(p) : sectors / 2);
}

static void ask_for_disks(struct probing *p)
{
    uint8_t question[DISKASK_SIZE];
    size_t n = handover_disk_ask_lacks(p->d, &p->guest, question);
    if (!n ||
        calls_ask(p->d->calls, daemon_now(), &p->peer, CALL_DISK_LACKS, question, n, on_disks, p))
        probed(p, 0, all_disks(p));
}

static void on_lacks(void *arg, int err, const uint8_t *body, size_t len)
{
    struct probing *p = arg;
    p->lacks = err ? 0 : images_lacking(body, len);
    ask_for_disks(p);
}

static void on_probed(void *arg, int err, const uint8_t *body, size_t len)
{
    struct probing *p = arg;
    uint8_t question[CALL_BODY_MAX];
    size_t n = err ? 0 : images_ask_lacks(p->d, &p->guest, question);
    p->len = err ? 0 : len;
    if (p->len)
        memcpy(p->load, body, p->len);
    p->lacks = 0;
    if (err)
        probed(p, err, 0);
    else if (!n || calls_ask(p->d->calls, daemon_now(), &p->peer, CALL_IMAGE_LACKS, question, n,
                             on_lacks, p))
        ask_for_disks(p);
}

static void on_first_answer(void *arg, int err, const uint8_t *body, size_t len)
{
    struct probing *p = arg;
    uint8_t question[POLICY_PROBE];
    size_t n = !err && host_guest_protected(p->d, &p->guest)
                   ? failover_ask_again(p->d->policy, &p->guest, body, len, question)
                   : 0;

    if (!n || calls_ask(p->d->calls, daemon_now(), &p->peer, CALL_LOAD, question, n, on_probed, p))
        on_probed(p, err, body, len);
}

static void probe(struct daemon *d, vi_time now, const struct policy_effect *fx)
{
    struct probing *p = malloc(sizeof *p);
    struct policy_event ev = {
        .kind = POLICY_EV_PROBED, .guest = fx->guest, .peer = fx->peer, .err = VI_EFULL};
    if (p) {
        p->d = d;
        p->peer = fx->peer;
        p->guest = fx->guest;
    }
    if (!p ||
        calls_ask(d->calls, now, &fx->peer, CALL_LOAD, fx->data, fx->len, on_first_answer, p)) {
        free(p);
        policy_step(d->policy, now, &ev);
    }
}

/* ---- decisions ---- */

static void on_done(void *arg, int err, const char *detail)
{
    (void)arg;
    if (err)
        vi_log(VI_LOG_WARN, "policy", "%s", detail);
}

static void record_decision(struct daemon *d, const struct policy_decision *dec)
{
    static const enum event_kind kinds[] = {
        [POLICY_GROW] = EVENT_OF_BALLOON,  [POLICY_SHRINK] = EVENT_OF_BALLOON,
        [POLICY_WEIGHT] = EVENT_OF_WEIGHT, [POLICY_SHORT] = EVENT_OF_SHORT,
        [POLICY_MOVE] = EVENT_OF_MOVING,   [POLICY_REFUSE] = EVENT_OF_REFUSED,
        [POLICY_STUCK] = EVENT_OF_BALLOON, [POLICY_KILLED] = EVENT_OF_OOM,
        [POLICY_FAILED] = EVENT_OF_FAILED};
    struct event *ev = daemon_event(d, kinds[dec->kind], dec->name, "%s%s",
                                    dec->done ? "" : PHRASE_SUGGESTED, dec->text);
    const struct hv_guest *g = host_guest(d, &dec->guest);
    const struct env *e = g ? envs_of_guest(d, g) : NULL;
    char command[DAEMON_COMMAND];
    for (unsigned i = 0; i < dec->n; i++)
        event_number(ev, dec->numbers[i].name, dec->numbers[i].value);
    event_word(ev, "environment", e ? e->def.name : NULL);
    if (!dec->done && policy_command(d, dec, command, sizeof command)[0])
        event_word(ev, "command", command);
    daemon_history(d, ev);
}

/* The policy sets weights, and leaves the cap that a guest was given. */
static uint32_t cap_of(const struct daemon *d, const struct vi_id *guest)
{
    const struct hv_guest *g = host_guest(d, guest);
    return g ? g->cap : 0;
}

static void perform(struct daemon *d, vi_time now, const struct policy_effect *fx)
{
    switch (fx->kind) {
    case POLICY_FX_MEMORY:
        (void)host_hypervisor(d)->ops->set_memory(host_hypervisor(d), fx->domid, &fx->guest, fx->kb,
                                                  on_done, d);
        host_look_again(d);
        break;
    case POLICY_FX_LIMIT: policy_tell_limit(d, fx); break;
    case POLICY_FX_STAY: policy_let_grow(d, &fx->guest); break;
    case POLICY_FX_GIVE_WAY:
        handover_call_off(d, &fx->guest, true, policy_rush_why(d->policy, &fx->guest));
        break;
    case POLICY_FX_SCHED:
        if (!fx->domid)
            (void)host_hypervisor(d)->ops->set_dom0_weight(host_hypervisor(d), fx->weight, on_done,
                                                           d);
        else
            (void)host_hypervisor(d)->ops->set_sched(host_hypervisor(d), fx->domid, &fx->guest,
                                                     fx->weight, cap_of(d, &fx->guest), on_done, d);
        host_look_again(d);
        break;
    case POLICY_FX_PROBE: probe(d, now, fx); break;
    case POLICY_FX_MOVE: policy_send_guest(d, fx); break;
    case POLICY_FX_SUMMARY:
        if (host_witness_only(d))
            net_gossip_summary(d, (const uint8_t *)HOST_WITNESS_SUMMARY,
                               strlen(HOST_WITNESS_SUMMARY));
        else if (fx->len)
            net_gossip_summary(d, fx->data, fx->len);
        break;
    case POLICY_FX_REFRESH: net_gossip_refresh(d, &fx->peer); break;
    case POLICY_FX_DECISION: record_decision(d, &fx->decision); break;
    }
}

bool policy_is_younger(struct daemon *d, vi_time than)
{
    if (d->orders->figures_of > than)
        return true;
    if (d->orders->look_after < than)
        d->orders->look_after = than;
    if (host_figures_of(d) <= than)
        host_look_again(d);
    return false;
}

/* Other hosts, and people who look at `violin members`, shall soon know of guests that have come or
 * gone. And a guest that waits for memory shall not wait for the next evaluation. */
void policy_guests_change(struct daemon *d, const struct hv_guest *guests, unsigned n)
{
    const struct host_guests *had = host_guests(d);
    unsigned same = 0;
    for (unsigned i = 0; i < n; i++)
        same += host_guest(d, &guests[i].uuid) != NULL;
    if (had->known && (same < n || same < had->n || host_memory_comes(d))) {
        host_outdate_snapshot(d);
        (void)policy_is_younger(d, daemon_now());
    }
}

void policy_turn(struct daemon *d, vi_time now)
{
    static struct policy_effect copy;
    const struct policy_effect *fx;
    policy_drain_turn(d, now);
    policy_migrate_turn(d, now);
    policy_off_turn(d, now);
    policy_offers_turn(d, now);
    policy_talking_turn(d);
    if (d->orders->look_after && host_figures_of(d) > d->orders->look_after) {
        d->orders->look_after = 0;
        policy_hurry(d->policy, now);
    }
    if (policy_deadline(d->policy) <= now && host_hypervisor_there(d) && host_recovered(d))
        evaluate(d, now, POLICY_EV_EVALUATE);
    if (policy_reports_due(d) <= now) {
        evaluate(d, now, POLICY_EV_REPORTED);
        policy_reports_taken(d, now);
    }
    while ((fx = policy_effect(d->policy))) {
        copy = *fx;
        perform(d, now, &copy);
    }
}

void policy_guest_moved(struct daemon *d, const struct vi_id *guest, const struct vi_id *peer,
                        int err, const char *why, bool told)
{
    struct policy_event ev = {.kind = POLICY_EV_MOVED,
                              .guest = *guest,
                              .peer = *peer,
                              .err = err,
                              .why = why,
                              .told = told,
                              .soon = err && images_awaited(why),
                              .too_busy = err && handover_was_too_busy(d, guest)};
    queue_moved(d, guest, peer, err, ev.soon);
    if (policy_off_moved(d, guest, err, why))
        return;
    if (told && policy_learn_refusal(d, guest, peer, err, why))
        ev.soon = true; /* another host is tried */
    if (ev.soon)
        d->orders->left_at = daemon_now(); /* a drain isn't stuck */
    policy_step(d->policy, daemon_now(), &ev);
    envmove_moved(d, guest, peer, err, why);
}

/* The host from which a guest came has said how many guests of its environment have migrated
 * lately. Without an answer, this host only counts the migrations that it sees itself. */
static void on_moves(void *arg, int err, const uint8_t *body, size_t len)
{
    struct probing *p = arg; /* peer holds the environment's id */
    if (!err)
        (void)policy_moves_heard(p->d->policy, daemon_now(), &p->peer, body, len);
    free(p);
}

void policy_arrived(struct daemon *d, const struct handover_guest *g, const struct vi_id *from)
{
    /* If its environment has moved so that it can grow, only the lease tells that. */
    uint64_t leased_kb = policy_take_leased_kb(d, &g->uuid);
    struct policy_event ev = {.kind = POLICY_EV_ARRIVED,
                              .guest = g->uuid,
                              .peer = *from,
                              .needs = {.kb = vi_greater(g->kb, leased_kb), .pct = g->pct}};
    struct probing *p = malloc(sizeof *p);
    uint8_t b[POLICY_MOVES];
    int n = policy_moves_ask(&g->env, b);
    policy_step(d->policy, daemon_now(), &ev);
    policy_fetch_history(d, &g->uuid, from);
    if (p)
        *p = (struct probing){.d = d, .peer = g->env};
    if (!p || n < 0 ||
        calls_ask(d->calls, daemon_now(), from, CALL_MOVES, b, (size_t)n, on_moves, p))
        free(p);
}

int policy_moves(struct daemon *d, const uint8_t *body, size_t len, uint8_t *out)
{
    return policy_moves_tell(d->policy, daemon_now(), body, len, out);
}

int policy_answer_probe(struct daemon *d, const struct vi_id *from, const uint8_t *body, size_t len,
                        uint8_t *out)
{
    uint64_t kb;
    double pct;
    (void)host_promised(d, HOST_BY_ANY, &kb, &pct);
    return policy_probe_answer(d->policy, daemon_now(), net_is_member(d, from) ? from : NULL, body,
                               len, kb, pct, host_arrivals(d), out);
}

/* ---- shown ---- */

void policy_write_load(struct daemon *d, struct vi_writer *w)
{
    const struct policy_load *l = policy_own_load(d->policy);
    uint64_t kb;
    double pct;
    (void)host_promised(d, HOST_BY_ANY, &kb, &pct);
    vi_write_str(w, "load");
    if (l->total_kb == 0) { /* not evaluated yet */
        vi_write_map(w, 0);
        return;
    }
    vi_open_map(w);
    put_number(w, "cpu_capacity_pct", l->capacity_pct);
    put_number(w, "cpu_demand_pct", l->demand_pct);
    put_number(w, "cpu_entitled_pct", l->entitled_pct);
    if (l->speed)
        put_uint(w, "cpu_speed_mhz", served_mhz(l->speed));
    put_number(w, "memory_total_mib", MIB(l->total_kb));
    put_number(w, "memory_charged_mib", MIB(l->charged_kb));
    put_number(w, "memory_free_mib", MIB(l->free_kb));
    put_uint(w, "memory_reserve_mib", (uint64_t)d->cfg.memory_reserve);
    put_number(w, "memory_promised_mib", MIB(kb));
    put_number(w, "memory_reclaimable_mib", MIB(policy_reclaimable_kb(d->policy)));
    policy_write_headroom(d, w);
    put_uint(w, "dom0_weight", host_machine(d)->dom0_weight);
    put_flag(w, "rate_limit_lifted", daemon_now() < d->orders->talks_until);
    policy_io_write(w, l);
    vi_close(w);
}

static bool summary_of(struct daemon *d, const struct vi_id *peer, struct policy_load *l,
                       vi_time *age)
{
    struct gossip_summary s;
    if (!gossip_summary_get(d->gossip, daemon_now(), peer, &s))
        return false;
    *age = s.age;
    return policy_summary_decode(l, s.bytes, s.len) == 0;
}

/* A summary's speed is no more exact than that. */
static uint32_t two_digits(uint32_t n)
{
    uint32_t unit = 1;

    while (n / unit >= 100)
        unit *= 10;
    return (n + unit / 2) / unit * unit;
}

void policy_write_summary(struct daemon *d, struct vi_writer *w, const struct vi_id *peer)
{
    struct policy_load l;
    vi_time age;
    if (!summary_of(d, peer, &l, &age))
        return;
    put_number(w, "summary_age_s", (double)age / 1e6);
    put_number(w, "cpu_capacity_pct", l.capacity_pct);
    put_number(w, "cpu_demand_pct", l.demand_pct);
    if (l.speed)
        put_uint(w, "cpu_speed_mhz", two_digits(served_mhz(l.speed)));
    put_number(w, "memory_total_mib", MIB(l.total_kb));
    put_number(w, "memory_free_mib", MIB(l.free_kb));
    put_uint(w, "guests", l.guests);
    policy_io_write(w, &l);
    put_text(w, "mode", l.observes ? "observe" : "auto");
    put_text(w, "placement", l.packs ? "pack" : "balance");
    if (!l.draining && !l.paused)
        return;
    put_array_of(w, "ordered", l.draining && l.paused ? 2 : 1);
    if (l.draining)
        vi_write_str(w, l.drained ? "drained" : "draining");
    if (l.paused)
        vi_write_str(w, "paused");
}

static void write_unmanaged(struct daemon *d, struct vi_writer *w, const struct hv_guest *g)
{
    char why[HOSTVIEW_WHY + sizeof g->why_not + 2];
    double pct;
    envs_why_unmanaged(g, why, sizeof why);
    if (!g->movable && strncmp(g->why_not, why, strlen(why)) != 0)
        vi_text_item(why, sizeof why, "; ", "%s", g->why_not);
    put_text(w, "why_not", why);

    if (envs_unmanaged_cpu(d, g, &pct)) {
        put_number(w, "cpu_pct", pct);
        put_number(w, "demand_pct", pct);
    }
}

void policy_write_guest(struct daemon *d, struct vi_writer *w, const struct hv_guest *g)
{
    const struct env *e = envs_of_guest(d, g);
    struct policy_view v;
    bool known = policy_view(d->policy, daemon_now(), &g->uuid, &v);
    bool cpu = known && v.measured, memory = known && v.fresh_report,
         aged = known && v.report_age != VI_NEVER;
    vi_open_map(w);
    put_text(w, "name", g->name);
    put_text_if_any(w, "home_domain", host_guest_home(d, &g->uuid));
    put_uuid(w, "uuid", &g->uuid);
    if (e)
        put_text(w, "environment", e->def.name);
    host_put_state(d, w, &g->uuid, AS_GUESTS);
    put_uint(w, "vcpus", g->vcpus);
    put_number(w, "memory_mib", MIB(g->current_kb));
    put_number(w, "target_mib", MIB(g->target_kb));
    put_number(w, "max_mib", MIB(g->max_kb));
    put_uint(w, "weight", g->weight);
    policy_write_guarantees(d, w, g);
    put_uint(w, "cap", g->cap);
    char unsuited[POLICY_REASON];
    bool is_stuck = places_is_stuck(d, g, unsuited, sizeof unsuited);
    put_bool(w, "movable", e && g->movable && !is_stuck);
    if (!e)
        write_unmanaged(d, w, g);
    else if (!g->movable)
        put_text(w, "why_not", g->why_not);
    else if (is_stuck)
        put_text(w, "why_not", "no other host's CPU and Xen suit it");
    policy_write_obstacles(d, w, g);
    if (cpu) {
        put_number(w, "cpu_pct", v.used_pct);
        put_number(w, "demand_pct", v.demand_pct);
        put_number(w, "cpu_wait_pct", v.wait_pct);
        put_number(w, "forecast_pct", v.forecast_pct);
        put_number(w, "watched_s", (double)v.watched / 1e6);
        put_number(w, "entitlement_pct", v.entitlement_pct);
        put_number(w, "cpu_utilisation", v.cpu_utilisation);
    }
    if (memory) {
        put_number(w, "used_mib", MIB(v.used_kb));
        put_number(w, "memory_utilisation", v.memory_utilisation);
    }
    policy_write_balloon(d, w, g);
    put_flag(w, "balloon_stuck", known && v.stuck);
    if (aged)
        put_number(w, "report_age_s", (double)v.report_age / 1e6);
    vi_close(w);
}
