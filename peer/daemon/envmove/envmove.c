/* Answers the questions of the environment-move core (who belongs to which domain, who has room),
 * and carries out what it decides: messages, journal records, migrations and notes for people. */
#include "peer/daemon/envmove/internal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/fail.h"
#include "peer/common/keeper/edited.h"
#include "peer/daemon/envmove/quota.h"
#include "peer/base/log.h"
#include "peer/daemon/envmove/recall.h"
#include "peer/daemon/envs/lookup.h"
#include "peer/daemon/federation/visitors.h"
#include "peer/daemon/gains/gains.h"
#include "peer/daemon/apart/apart.h"
#include "peer/daemon/handover/scans.h"

static void step(struct daemon *d, struct envmove_event *ev)
{
    (void)envmoves_step(d->envmove->core, daemon_now(), ev);
}

/* ---- the core's questions: hosts and domains ---- */

static enum envmove_kin kin(void *arg, const struct vi_id *peer, struct vi_id *domain)
{
    struct daemon *d = arg;
    struct cert c;
    if (net_is_listed(d, peer))
        return ENVMOVE_OWN;
    if (!net_foreign(d, peer, &c) || !federation_find(d, c.domain))
        return ENVMOVE_STRANGER;
    federation_domain_key(domain, c.domain);
    return ENVMOVE_FOREIGN;
}

static bool is_revoked(void *arg, const struct vi_id *host)
{
    return net_is_revoked(arg, host);
}

static bool representative(void *arg, const struct vi_id *domain, struct vi_id *peer)
{
    struct daemon *d = arg;
    const struct federation_domain *f = domain ? federation_find_key(d, domain) : NULL;
    const struct vi_id *rep = domain ? NULL : federation_representative(d);
    if (rep)
        *peer = *rep;
    else if (f && f->view.version)
        cert_peer_id(peer, f->view.rep.ed);
    return rep || (f && f->view.version);
}

static bool env(void *arg, const struct vi_id *id, struct envmove_env *out)
{
    struct daemon *d = arg;
    const struct env *e = envs_by_id(d, id);
    const struct federation_domain *f;
    if (!e)
        return false;
    memset(out, 0, sizeof *out);
    federation_domain_key(&out->home, e->def.home);
    out->at_home = !strcmp(e->def.home, d->me.cert.domain);
    out->allowed = env_allows(&e->def, d->me.cert.domain);
    out->only_here = !federation_participants(d, e, &(struct vi_id){0}, 1);
    f = federation_find(d, e->def.home);
    if (f) {
        out->limits.guests = f->trust.limits.guests;
        out->limits.kb = (uint64_t)f->trust.limits.memory_mib * 1024;
        out->limits.pct = f->trust.limits.cpu_pct;
    }
    return true;
}

static bool allows(void *arg, const struct vi_id *id, const struct vi_id *domain)
{
    const struct env *e = envs_by_id(arg, id);
    const struct federation_domain *f = federation_find_key(arg, domain);
    return e && f && env_allows(&e->def, f->trust.with.domain);
}

/* Does a host of this domain take part in an environment of that home domain? Such hosts are looked
 * at first, as their guests count against the home domain's limits. */
static bool takes_in(struct daemon *d, const struct vi_id *peer, const struct vi_id *home)
{
    for (const struct env *e = envs_first(d); e; e = envs_next(d, e))
        if (home && strcmp(e->def.home, d->me.cert.domain) &&
            federation_is_key_of(home, e->def.home) && envs_has_host(e, peer))
            return true;
    return false;
}

static unsigned by_summary(struct daemon *d, const struct vi_id *home, struct vi_id *out,
                           unsigned most)
{
    static struct survey_host all[POLICY_PEERS];
    struct gossip_summary s;
    unsigned n = 0;
    struct gossip_round round;
    vi_time now = daemon_now();
    gossip_round_fresh(d->gossip, 0, POLICY_FRESH, &round);
    while (n < POLICY_PEERS && gossip_summary_drawn(d->gossip, now, &round, &s)) {
        if (vi_id_equal(&s.id, &d->me.id) || policy_summary_decode(&all[n].load, s.bytes, s.len) ||
            !net_is_alive(d, &s.id))
            continue;
        all[n].id = s.id;
        all[n++].foreign = takes_in(d, &s.id, home);
    }
    return survey_hosts(all, n, out, most);
}

static unsigned hosts(void *arg, const struct vi_id *env_id, const struct vi_id *home,
                      struct vi_id *out, unsigned most)
{
    struct daemon *d = arg;
    const struct env *e = env_id ? envs_by_id(d, env_id) : NULL;
    unsigned k = e ? 0 : by_summary(d, home, out, most - 1);
    for (unsigned i = 0; e && i < e->n_participants && k < most - 1; i++)
        if (net_is_alive(d, &e->participants[i]))
            out[k++] = e->participants[i];
    out[k++] = d->me.id;
    return k;
}

static bool load(void *arg, const struct vi_id *host, struct policy_load *out)
{
    struct daemon *d = arg;
    struct gossip_summary s;

    *out = *policy_own_load(d->policy);
    return vi_id_equal(host, &d->me.id) || (gossip_summary_get(d->gossip, daemon_now(), host, &s) &&
                                            !policy_summary_decode(out, s.bytes, s.len));
}

static unsigned domains(void *arg, const struct vi_id *id, uint64_t kb, double pct,
                        struct vi_id *out, unsigned most)
{
    static struct survey_domain all[FEDERATION_DOMAINS];
    struct daemon *d = arg;
    const struct env *e = envs_by_id(d, id);
    unsigned n = 0;
    for (unsigned i = 0; e && !e->protection.on && i < FEDERATION_DOMAINS; i++) {
        const struct federation_domain *f = federation_domain_at(d, i);
        const struct federation_summary *s = &f->view.summary;
        if (!f->used || f->trust.withdrawn || !f->view.version ||
            !env_allows(&e->def, f->trust.with.domain) || !f->heard ||
            daemon_now() - f->heard > FEDERATION_STALE)
            continue;
        federation_domain_key(&all[n].id, f->trust.with.domain);
        all[n].free_kb = s->memory_free_mib * 1024;
        all[n].capacity_pct = s->cpu_pct;
        all[n++].demand_pct = s->cpu_used_pct;
    }
    return survey_domains(all, n, kb, pct, out, most);
}

/* ---- the core's questions: this host ---- */

static bool arriving(void *arg, const struct vi_id *uuid)
{
    struct daemon *d = arg;
    return handover_brings(d->handovers, uuid);
}

static bool is_edited(const struct daemon *d, const struct hv_guest *g)
{
    const struct kept_guest *kept = keeper_find(d->keeper, &g->uuid);
    return kept && guest_edit_is_pending(&kept->is);
}

static struct job_request move_of(const struct vi_id *uuid)
{
    struct job_request r = job_for_guest(JOB_ENV_MOVE, uuid);

    r.ignores = JOBS_MOVING; /* the core knows of these */
    return r;
}

static bool waits_for_job(const struct daemon *d, const struct vi_id *uuid)
{
    return host_job_obstacle(d, move_of(uuid)).verdict == JOB_WAITS;
}

static bool job(void *arg, const struct vi_id *uuid, char *why, size_t cap)
{
    return waits_for_job(arg, uuid) && host_job_admit(arg, move_of(uuid), why, cap) != 0;
}

/* A lead doesn't know of an edit that came after its look. */
static bool is_hindered(const struct daemon *d, const struct hv_guest *g)
{
    return obstacles_transient(&g->obstacles) || handover_awaits_scan(d, g) || is_edited(d, g) ||
           waits_for_job(d, &g->uuid);
}

static bool guest(void *arg, const struct vi_id *uuid, bool *busy)
{
    struct daemon *d = arg;
    *busy = handover_has_guest(d->handovers, uuid) || handover_begins(d, uuid);
    /* Until the hypervisor has answered, the guest counts as busy, so that nobody takes it for
     * gone. */
    if (!host_recovered(d) || !host_guests(d)->known) {
        *busy = true;
        return true;
    }
    for (const struct hv_guest *g = host_first(d); g; g = host_next(d, g))
        if (vi_id_equal(&g->uuid, uuid)) {
            /* The lead waits for a grant within a bound, and before any guest leaves. */
            *busy |= is_hindered(d, g) && !envmove_holds(d->envmove->core, uuid);
            return !g->incoming && host_owns(d, uuid);
        }
    if (guest_status(d->keeper, uuid).state == STATUS_REBOOTING) { /* between its two domains */
        *busy = true;
        return true;
    }
    return handover_sends(d->handovers, uuid);
}

static bool too_busy(void *arg, const struct vi_id *uuid)
{
    struct daemon *d = arg;
    const struct hv_guest *g = host_guest(d, uuid);

    return policy_pace(d->policy, uuid, NULL).too_busy || (g && envs_stands_too_long(d, g));
}

static struct vi_id former_host(void *arg, const struct vi_id *uuid)
{
    return apart_former_host(arg, uuid);
}

static vi_time wall(void *arg)
{
    (void)arg;
    return vi_clock_wall();
}

/* Violin keeps each guest that it has made or migrated. This domain's own guest in another's
 * environment stays a placed one when it migrates. */
static uint32_t placed_s(struct daemon *d, const struct hv_guest *g)
{
    const struct kept_guest *kept = keeper_find(d->keeper, &g->uuid);
    bool by_violin = kept && kept->is.want != WANT_NOTHING && visitor_or_own_env(d, &g->uuid);

    return by_violin ? 0 : host_guest_for(d, &g->uuid) / 1000 + 1;
}

/* The move then waits for that job, instead of leaving the guest behind. */
static bool loses_last_snapshot(const struct daemon *d, const struct hv_guest *g)
{
    for (unsigned i = 0; i < g->n_disks; i++) {
        const struct hv_disk *k = &g->disks[i];
        const struct disk_info *copy = k->kind == HV_DISK_MOVABLE ? host_disk(d, &k->id) : NULL;

        if (copy && copy->snapshots > 1)
            return false;
    }
    return host_has_job(d, &g->uuid, JOB_BIT(JOB_SNAPSHOT_REMOVE));
}

/* A plan that counts on this host would be refused, and so would each later one. */
static void offer_nothing(struct envmove_seen *out)
{
    if (out->free_kb > 0)
        out->free_kb = 0;
    for (unsigned i = 0; i < out->n; i++)
        out->guest[i].movable = false; /* the space that it would leave is of no use either */
}

static bool is_meant_to_stay(struct daemon *d, const struct env *e, const struct hv_guest *g)
{
    return host_pinned(d, &g->uuid, g->name) || envs_joined_by(d, g) ||
           places_rules_pinned(d, e, &g->uuid);
}

static bool is_tied(struct daemon *d, const struct env *e, const struct hv_guest *g)
{
    return e->protection.on || is_meant_to_stay(d, e, g);
}

/* Of other guests, only a domain tells whether they can migrate. */
static bool is_node_about_to_run(struct daemon *d, const struct vi_id *uuid)
{
    struct guest_status s = guest_status(d->keeper, uuid);
    struct hv_disk disks[HV_DISKS_MAX];
    struct found_guest g;

    if (!(s.start_pending || s.state == STATUS_REBOOTING) || !host_find_by_id(d, uuid, &g) ||
        !g.kept || g.kept->is.origin != ORIGIN_MADE || g.kept->is.head)
        return false;

    const struct env *e = envs_of_found(d, &g);
    return e && !host_pinned(d, uuid, g.name) && !places_rules_pinned(d, e, uuid) &&
           !host_has_snapshots(d, disks, found_disks(&g, disks));
}

/* Protection refuses a whole move. So it is no reason for one guest to stay behind, although this
 * host may be the first or the last to know of it. */
bool envmove_would_take(struct daemon *d, const struct vi_id *uuid)
{
    const struct hv_guest *g = host_guest(d, uuid);
    const struct env *e = g ? envs_of_guest(d, g) : NULL;

    if (is_node_about_to_run(d, uuid))
        return true;
    return e && g->state == HV_RUNNING && g->movable && host_owns(d, uuid) &&
           visitor_or_own_env(d, uuid) && !is_meant_to_stay(d, e, g) && !is_edited(d, g) &&
           !host_has_snapshots(d, g->disks, g->n_disks);
}

/* Guests that don't run at this instant, but will. A move would otherwise leave them behind. */
static unsigned count_interrupted(struct daemon *d, const struct vi_id *env)
{
    const struct env *e = envs_by_id(d, env);
    struct found_guest g;
    unsigned n = 0;

    for (unsigned pos = 0; e && envs_find_guest(d, e, &pos, &g);) {
        struct guest_status s = guest_status(d->keeper, &g.uuid);
        bool is_between_hosts =
            g.listed && s.state == STATUS_MIGRATING && !s.view.running && !s.view.undecided;
        bool stays = g.listed && (is_tied(d, e, g.listed) ||
                                  host_has_snapshots(d, g.listed->disks, g.listed->n_disks));

        n += (s.state == STATUS_REBOOTING || is_between_hosts) && !stays;
    }
    return n;
}

static void look(void *arg, const struct vi_id *env_id, const struct vi_id *home,
                 struct envmove_seen *out)
{
    static struct survey_guest guests[POLICY_GUESTS];
    struct daemon *d = arg;
    uint64_t promised_kb;
    double promised_pct;
    unsigned n = 0;
    bool is_for_one_env = !vi_id_is_zero(env_id) && vi_id_is_zero(home);
    /* A host that only observes offers its free room, but doesn't make more for another domain. */
    bool keeps_guests = vi_id_is_zero(env_id) && !vi_id_is_zero(home) &&
                        strcmp(d->cfg.mode, "auto") != 0 && !federation_represents(d);
    (void)host_promised(d, HOST_BY_HANDOVER | HOST_BY_PROVISION, &promised_kb, &promised_pct);
    for (const struct hv_guest *g = host_first(d); g && n < POLICY_GUESTS; g = host_next(d, g)) {
        const struct env *e = envs_of_guest(d, g);
        if (!e || g->state == HV_SHUTDOWN || g->incoming)
            continue;
        struct guest_status s = guest_status(d->keeper, &g->uuid);
        bool movable =
            vi_id_is_zero(home) ? !hv_guest_stays(g) : g->movable; /* a shift can't wait */
        bool keeps_snapshots = host_has_snapshots(d, g->disks, g->n_disks) &&
                               !(is_for_one_env && loses_last_snapshot(d, g));
        guests[n] = (struct survey_guest){.uuid = g->uuid,
                                          .env = e->def.id,
                                          .current_kb = g->current_kb,
                                          .target_kb = g->target_kb,
                                          .movable = movable && !keeps_guests && !keeps_snapshots &&
                                                     !is_tied(d, e, g),
                                          .by_order = envs_stands_too_long(d, g),
                                          .edited = is_edited(d, g) ? g->name : NULL,
                                          .on_lan = env_is_lan(&e->def) || e->attached,
                                          .placed_s = placed_s(d, g),
                                          .running = s.view.running && !guest_is_ending(&s)};
        federation_domain_key(&guests[n++].home, e->def.home);
    }
    survey_look(d->policy, daemon_now(), d->envmove->leased_kb, promised_pct, guests, n, env_id,
                home, out);
    quotas_add_granted(d, home, &out->of_home);
    if (is_for_one_env)
        out->more += count_interrupted(d, env_id);

    bool takes_guests = !host_draining(d) && host_hypervisor_there(d);
    if (!vi_id_is_zero(home) && !takes_guests)
        offer_nothing(out);
}

static int can_take(void *arg, uint64_t kb, double pct, uint64_t leased_kb, double leased_pct,
                    char *why, size_t cap)
{
    const unsigned by = HOST_BY_HANDOVER | HOST_BY_PROVISION;

    if (pct <= 0)
        return host_has_memory(arg, by, kb, leased_kb, why, cap);
    return host_can_take(arg, by, kb, pct, leased_kb, leased_pct, why, cap);
}

static int turn(void *arg, const struct vi_id *env_id, struct vi_id out[ENVMOVE_GUESTS])
{
    const struct daemon *d = arg;

    return d->envmove->planned ? d->envmove->planned(d, env_id, out) : -1;
}

/* ---- opening ---- */

void envmove_settings(struct daemon *d, struct envmove_config *out)
{
    struct envmove_config c;
    struct policy_pace pace;
    envmove_config_init(&c);
    c.self = d->me.id;
    c.automatic = !strcmp(d->cfg.mode, "auto");
    c.cooldown = d->cfg.env_cooldown * VI_SEC;
    c.return_wait = d->cfg.env_return_wait * VI_SEC;
    c.horizon = d->cfg.payoff_horizon * VI_SEC;
    c.range_high = d->cfg.range_high;
    if (d->cfg.migration_bandwidth)
        c.bandwidth_kbps = (double)d->cfg.migration_bandwidth * 1024;
    pace = (struct policy_pace){c.bandwidth_kbps, c.bandwidth_kbps, .pause_s = c.pause_s};
    handover_pace(d, NULL, NULL, true, &pace);
    c.bandwidth_kbps = pace.memory_kb_s;
    c.pause_s = pace.pause_s;
    c.links = (unsigned)d->cfg.env_moves_at_once;
    c.per_host = c.links < 2 ? c.links : 2;
    c.short_stale = 4 * d->cfg.evaluation_period * VI_SEC > c.short_stale
                        ? 4 * d->cfg.evaluation_period * VI_SEC
                        : c.short_stale;
    c.fault = daemon_fault;
    c.hooks = (struct envmove_hooks){.arg = d,
                                     .kin = kin,
                                     .is_revoked = is_revoked,
                                     .needs_person = handover_needs_person,
                                     .representative = representative,
                                     .env = env,
                                     .allows = allows,
                                     .shuts_out = federation_env_limit_met,
                                     .hosts = hosts,
                                     .load = load,
                                     .domains = domains,
                                     .look = look,
                                     .guest = guest,
                                     .job = job,
                                     .too_busy = too_busy,
                                     .former_host = former_host,
                                     .arriving = arriving,
                                     .can_take = can_take,
                                     .turn = turn,
                                     .wall = wall,
                                     .rules = places_rules_all};
    *out = c;
}

void envmove_configure(struct daemon *d)
{
    struct envmove_config c;
    envmove_settings(d, &c);
    (void)envmoves_configure(d->envmove->core, &c); /* the table of settings has the same ranges */
}

int envmove_open(struct daemon *d, char *why, size_t cap)
{
    struct envmove_config c;
    envmove_settings(d, &c);
    d->envmove = calloc(1, sizeof *d->envmove);
    if (d->envmove) {
        d->envmove->core = envmoves_new(&c, &d->rng, daemon_now());
        d->envmove->quotas = quotas_new();
    }
    if (!d->envmove || !d->envmove->core || !d->envmove->quotas)
        return vi_fail(VI_ENOMEM, why, cap, "out of memory");
    return 0;
}

void envmove_free(struct daemon *d)
{
    if (d->envmove) {
        envmoves_free(d->envmove->core);
        free(d->envmove->quotas);
    }
    free(d->envmove);
    d->envmove = NULL;
}

bool envmove_record(struct daemon *d, const struct vi_id *id, const uint8_t *record, size_t len)
{
    struct envmove_event ev = {
        .kind = ENVMOVE_EV_RECORD, .id = *id, .data = record + 1, .len = len - 1};
    int err;
    if (len < 2 || record[0] != ENVMOVE_MARK)
        return false;
    err = envmoves_step(d->envmove->core, daemon_now(), &ev);
    if (err)
        daemon_warn(d, WARN_STORE,
                    "the journal's record of an environment's move can't be read: %s",
                    vi_strerror(err));
    return true;
}

void envmove_boot(struct daemon *d)
{
    envmoves_set_boot(d->envmove->core, &host_machine(d)->boot_id);
    for (struct store_rows r = store_rows(d->store, STORE_WHEREABOUTS); store_next(&r);)
        step(d, &(struct envmove_event){.kind = ENVMOVE_EV_KEPT, .data = r.value, .len = r.len});
}

/* ---- effects ---- */

static void send_to(struct daemon *d, const struct envmove_effect *fx)
{
    int err = fx->len ? net_send(d, &fx->peer, MESH_CHANNEL_ENVMOVE, fx->data, fx->len) : VI_EINVAL;
    /* The mesh may not know another domain's representative yet. */
    for (unsigned i = 0; err == VI_ENOTFOUND && i < FEDERATION_DOMAINS; i++) {
        const struct federation_domain *f = federation_domain_at(d, i);
        struct mesh_addr a;
        struct vi_id id;
        char why[300];
        if (!f->used || !f->view.version)
            continue;
        cert_peer_id(&id, f->view.rep.ed);
        if (vi_id_equal(&id, &fx->peer) &&
            !netaddr_resolve(&a, f->view.rep.addr, why, sizeof why) &&
            !mesh_io_connect(d->mesh, &id, f->view.rep.x, &a))
            err = mesh_io_send(d->mesh, &fx->peer, MESH_CHANNEL_ENVMOVE, fx->data, fx->len);
    }
}

static void persisted(struct daemon *d, const struct vi_id *id, int err, const char *why)
{
    struct envmove_event ev = {.kind = ENVMOVE_EV_PERSISTED, .id = *id, .err = err, .why = why};
    step(d, &ev);
}

static void persist(struct daemon *d, const struct envmove_effect *fx)
{
    uint8_t b[1 + ENVMOVE_RECORD_MAX];
    struct envmove_event ev = {.kind = ENVMOVE_EV_PERSISTED, .id = fx->id, .err = VI_EIO};
    b[0] = ENVMOVE_MARK;
    memcpy(b + 1, fx->data, fx->len);
    if (!fx->len || daemon_journal(d, &fx->id, persisted, b, fx->len + 1))
        step(d, &ev);
}

/* A recall takes no guest that this domain's operators have started. */
static bool is_withheld(struct daemon *d, const struct envmove_effect *fx)
{
    const struct hv_guest *g = host_guest(d, &fx->guest);
    const struct env *e = g && !fx->shift ? envs_of_guest(d, g) : NULL;
    return e && envmove_is_recall(&fx->id, e->def.home) && !visitor_env(d, &fx->guest);
}

static void hand_over(struct daemon *d, const struct envmove_effect *fx)
{
    struct handover_wish wish = {.ordered = fx->ordered};
    char why[HANDOVER_WHY] = "";
    if (is_withheld(d, fx)) {
        envmove_moved(d, &fx->guest, &fx->peer, VI_EUNSUPPORTED,
                      "it belongs to the hosting domain");
        return;
    }

    int err = handover_start(d, &fx->guest, &fx->peer,
                             fx->shift ? "it makes room for an environment of another domain"
                                       : "its environment moves to another domain",
                             &wish, NULL, why, sizeof why);
    if (err)
        envmove_moved(d, &fx->guest, &fx->peer, err, why[0] ? why : vi_strerror(err));
}

void envmove_moved(struct daemon *d, const struct vi_id *guest_id, const struct vi_id *peer,
                   int err, const char *why)
{
    struct envmove_event ev = {
        .kind = ENVMOVE_EV_MOVED, .guest = *guest_id, .peer = *peer, .err = err, .why = why};
    if (!err && net_is_foreign(d, peer))
        envmove_configure(d); /* with what this migration has taken */
    step(d, &ev);
}

void envmove_came(struct daemon *d, const struct vi_id *guest_id)
{
    struct envmove_event ev = {.kind = ENVMOVE_EV_CAME, .guest = *guest_id};
    step(d, &ev);
}

void envmove_made_abroad(struct daemon *d, const struct vi_id *job, const struct vi_id *env_id,
                         const char *domain, unsigned vcpus)
{
    struct envmove_event ev = {
        .kind = ENVMOVE_EV_MADE_ABROAD, .id = *job, .env = *env_id, .pct = 100.0 * vcpus};

    federation_domain_key(&ev.domain, domain);
    step(d, &ev);
}

static void expect(struct daemon *d, const struct envmove_effect *fx)
{
    struct env *e = envs_by_id(d, &fx->env);
    if (!e || (!fx->on && !e->expecting))
        return;
    e->expecting += fx->on ? 1U : -1U;
    envs_publish(d);
}

/* Adds to the event the domain to which the environment goes and, if this is the last note of a
 * move, how it ended. */
static void about_lead(struct daemon *d, struct event *ev, const struct envmove_effect *fx)
{
    static struct envmove_view v;
    unsigned pos = 0;
    while (envmove_next(d->envmove->core, &pos, &v)) {
        const struct federation_domain *f;
        const char *phase = envmove_phase_text(v.phase);
        if (v.part != ENVMOVE_LEAD || !vi_id_equal(&v.id, &fx->id))
            continue;
        f = federation_find_key(d, &v.domain);
        event_word(ev, "domain", f ? f->trust.with.domain : NULL);
        if (v.over && !strncmp(fx->why, phase, strlen(phase)))
            event_word(ev, "end", phase);
        return;
    }
}

static void note(struct daemon *d, const struct envmove_effect *fx)
{
    struct envmove_note *n = &d->envmove->note[d->envmove->next_note++ % ENVMOVE_NOTES];
    const struct env *e = envs_by_id(d, &fx->env);
    struct event *ev;
    const struct federation_domain *f;
    char command[DAEMON_COMMAND];
    n->at = daemon_now();
    n->env = fx->env;
    n->move = fx->id;
    snprintf(n->text, sizeof n->text, "%s", fx->why);
    ev = daemon_event(d, EVENT_OF_ENVMOVE, e ? e->def.name : NULL,
                      "move of %s to another domain: %s", e ? e->def.name : "an environment",
                      fx->why);
    about_lead(d, ev, fx);
    f = vi_id_is_zero(&fx->peer) ? NULL : federation_find_key(d, &fx->peer);
    snprintf(n->would, sizeof n->would, "%s", f ? f->trust.with.domain : "");
    if (f && e) {
        snprintf(command, sizeof command, "violin env move %s %s", e->def.name,
                 f->trust.with.domain);
        event_word(ev, "command", command);
    }
    daemon_history(d, ev);

    const char *end = event_word_of(ev, "end");
    bool is_begun_by_policy = fx->outlook.expected > 0 && vi_id_is_zero(&fx->peer);
    if (is_begun_by_policy)
        gains_announce(d, e, fx->outlook);
    else if (end && !strcmp(end, envmove_phase_text(LEAD_REFUSED)))
        gains_announce(d, e, (struct policy_outlook){0});
}

static void keep(struct daemon *d, const struct envmove_effect *fx)
{
    if (fx->len)
        daemon_store_put(d, STORE_WHEREABOUTS, &fx->id, fx->data, fx->len);
    else
        daemon_store_delete(d, STORE_WHEREABOUTS, &fx->id);
}

static void perform(struct daemon *d, const struct envmove_effect *fx)
{
    switch (fx->kind) {
    case ENVMOVE_FX_SEND: send_to(d, fx); break;
    case ENVMOVE_FX_PERSIST: persist(d, fx); break;
    case ENVMOVE_FX_FORGET: daemon_journal_forget(d, &fx->id); break;
    case ENVMOVE_FX_MOVE: hand_over(d, fx); break;
    case ENVMOVE_FX_EXPECT: expect(d, fx); break;
    case ENVMOVE_FX_NOTE: note(d, fx); break;
    case ENVMOVE_FX_KEEP: keep(d, fx); break;
    }
}

/* Warns of an environment whose guests are in several domains. */
static void warn(struct daemon *d, vi_time now)
{
    static struct envmove_view v;
    unsigned pos = 0;
    struct envmove_split split;
    d->envmove->warn_at = now + VI_SEC;
    if (envmove_split_next(d->envmove->core, &(unsigned){0}, &split)) {
        const struct env *e = envs_by_id(d, &split.env);
        daemon_warn(d, WARN_ENVMOVE,
                    "environment %s is split between domains: %u of its guests at home, %u abroad",
                    e ? e->def.name : "?", split.at_home, split.abroad);
        return;
    }
    while (envmove_next(d->envmove->core, &pos, &v))
        if (envmove_has_split(&v)) {
            const struct env *e = envs_by_id(d, &v.env);
            daemon_warn(d, WARN_ENVMOVE, "environment %s is split between two domains: %s",
                        e ? e->def.name : "?", v.why);
            return;
        }
    daemon_warn(d, WARN_ENVMOVE, NULL);
}

void envmove_turn(struct daemon *d, vi_time now)
{
    struct envmove_event tick = {.kind = ENVMOVE_EV_TICK};
    struct envmove_event rep = {.kind = ENVMOVE_EV_REPRESENT, .on = federation_represents(d)};
    static struct envmove_effect copy;
    const struct envmove_effect *fx;
    if (!host_recovered(d))
        return; /* the journal isn't read yet */
    envmoves_set_automatic(d->envmove->core, !strcmp(d->cfg.mode, "auto") && !host_paused(d));
    quotas_turn(d, now);
    if (now >= d->envmove->warn_at)
        warn(d, now);
    if (rep.on != d->envmove->represents) {
        d->envmove->represents = rep.on;
        step(d, &rep);
    }
    if (envmoves_deadline(d->envmove->core) <= now)
        step(d, &tick);
    while ((fx = envmoves_effect(d->envmove->core))) {
        copy = *fx;
        perform(d, &copy);
    }
}

vi_time envmove_deadline(const struct daemon *d)
{
    return host_recovered(d) ? envmoves_deadline(d->envmove->core) : VI_NEVER;
}

void envmove_message(struct daemon *d, const struct vi_id *from, const uint8_t *data, size_t len)
{
    struct envmove_event ev = {.kind = ENVMOVE_EV_MESSAGE, .peer = *from, .data = data, .len = len};
    if (host_recovered(d))
        step(d, &ev);
}

/* ---- what other folders ask ---- */

unsigned envmove_room_leased(const struct daemon *d, uint64_t *kb, double *pct)
{
    return envmove_leased(d->envmove->core, kb, pct);
}

void envmove_snapshot(struct daemon *d)
{
    double pct;
    (void)envmove_leased(d->envmove->core, &d->envmove->leased_kb, &pct);
}

/* The core notices that only after GO, and the keeper destroys no guest that counts as moving. */
static bool has_dropped_out(const struct daemon *d, const struct vi_id *guest_id)
{
    const struct kept_guest *kept = keeper_find(d->keeper, guest_id);
    enum guest_want want = kept ? kept->is.want : WANT_NOTHING;
    bool has_ended = host_guests(d)->known && !host_guest(d, guest_id);

    return want == WANT_KILL || (has_ended && want != WANT_RUN);
}

void envmove_report_jobs(const struct daemon *d, const struct guest_job *about,
                         struct job_search *s)
{
    if (envmove_holds(d->envmove->core, &about->guest) && !has_dropped_out(d, &about->guest))
        host_job_report(s, &(struct host_job){.is = {JOB_ENV_MOVE, .guest = about->guest}});
}

int envmove_admit(struct daemon *d, const struct vi_id *guest_id, const struct vi_id *from,
                  struct policy_needs *needs, uint64_t *kb, double *pct, bool *leased)
{
    return survey_admit(d->envmove->core, daemon_now(), guest_id, from, !net_is_member(d, from),
                        needs, kb, pct, leased);
}

bool envmove_room_of(const struct daemon *d, const struct vi_id *guest_id,
                     const struct vi_id *env_id, uint64_t *kb)
{
    return envmove_lease_in(d->envmove->core, guest_id, env_id, kb);
}

void envmove_evaluated(struct daemon *d)
{
    for (const struct hv_guest *g = host_first(d); g; g = host_next(d, g)) {
        const struct env *e = envs_of_guest(d, g);
        struct envmove_event ev = {.kind = ENVMOVE_EV_SHORT, .guest = g->uuid};
        if (!e || g->incoming || handover_has_guest(d->handovers, &g->uuid) ||
            !policy_in_need(d->policy, daemon_now(), &g->uuid))
            continue;
        ev.env = e->def.id;
        step(d, &ev);
        return; /* the core only has to know that this host is short */
    }
}

const struct envmove_note *envmove_last_note(const struct daemon *d, const struct vi_id *env_id)
{
    const struct envmove_daemon *m = d->envmove;
    const struct envmove_note *last = NULL;
    for (unsigned i = 0; i < ENVMOVE_NOTES; i++)
        if (m->note[i].at && vi_id_equal(&m->note[i].env, env_id) &&
            (!last || m->note[i].at > last->at))
            last = &m->note[i];
    return last;
}
