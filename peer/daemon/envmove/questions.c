/* Answers the questions of the environment-move core: who belongs to which domain, who has room,
 * and what this host has. */
#include "peer/daemon/envmove/internal.h"

#include <string.h>

#include "peer/common/keeper/edited.h"
#include "peer/daemon/apart/apart.h"
#include "peer/daemon/envmove/quota.h"
#include "peer/daemon/envs/lookup.h"
#include "peer/daemon/federation/visitors.h"
#include "peer/daemon/handover/scans.h"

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

static bool is_one_way(void *arg, const struct vi_id *domain)
{
    const struct federation_domain *f = federation_find_key(arg, domain);
    return f && f->trust.limits.one_way;
}

bool envmove_takes_in(struct daemon *d, const struct vi_id *peer, const struct vi_id *home)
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
        all[n++].foreign = envmove_takes_in(d, &s.id, home);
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
        all[n++].is = (struct place_domain){s->memory_free_mib * 1024, s->cpu_pct, s->cpu_used_pct};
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

/* Their sources may have let them go, while this host's list doesn't show them running yet. */
static unsigned count_arriving(const struct daemon *d, const struct vi_id *env)
{
    struct handover_view v;
    unsigned n = 0;

    for (unsigned pos = 0; handover_next(d->handovers, &pos, &v);) {
        const struct hv_guest *g = host_guest(d, &v.guest->uuid);
        bool is_owned = v.state == HANDOVER_DEST_OWNED || v.state == HANDOVER_DEST_RUNNING;

        n += is_owned && !v.over && !v.undecided && !v.guest->off &&
             vi_id_equal(&v.guest->env, env) && g && g->incoming;
    }
    return n;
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
        out->more += count_interrupted(d, env_id) + count_arriving(d, env_id);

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

static bool has_several_jobs(void *arg, const struct vi_id *env_id)
{
    const struct daemon *d = arg;

    return d->envmove->divides && d->envmove->divides(d, env_id);
}

/* ---- the settings ---- */

void envmove_settings(struct daemon *d, struct envmove_config *out)
{
    struct envmove_config c;
    struct policy_pace pace;
    envmove_config_init(&c);
    c.self = d->me.id;
    c.domain = d->me.cert.domain;
    c.automatic = !strcmp(d->cfg.mode, "auto");
    c.cooldown = d->cfg.env_cooldown * VI_SEC;
    c.return_wait = d->cfg.env_return_wait * VI_SEC;
    c.horizon = d->cfg.payoff_horizon * VI_SEC;
    c.range_high = d->cfg.range_high;
    if (d->cfg.migration_bandwidth)
        c.bandwidth_kbps = (double)d->cfg.migration_bandwidth * 1024;
    pace = (struct policy_pace){c.bandwidth_kbps, c.bandwidth_kbps, .pause_s = c.pause_s};
    handover_pace(d, NULL, NULL, true, &pace);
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
                                     .is_one_way = is_one_way,
                                     .domains = domains,
                                     .link = envmove_link_speed,
                                     .measure = envmove_measure,
                                     .look = look,
                                     .guest = guest,
                                     .job = job,
                                     .too_busy = too_busy,
                                     .former_host = former_host,
                                     .arriving = arriving,
                                     .can_take = can_take,
                                     .turn = turn,
                                     .has_several_jobs = has_several_jobs,
                                     .wall = wall,
                                     .rules = places_rules_all};
    *out = c;
}
