/* Tells a member this host's guests or disks, and another domain its own guests: see roster_wire.h.
 */
#include "peer/daemon/remote/internal.h"

#include <math.h>
#include <stdio.h>
#include <string.h>

#include "peer/base/err.h"
#include "peer/base/index/lists.h"
#include "peer/common/keeper/settings.h"
#include "peer/daemon/envs/tenants.h"
#include "peer/daemon/ethernet/ethernet.h"
#include "peer/daemon/host/witness.h"
#include "peer/daemon/remote/roster/roster_wire.h"
#include "peer/daemon/federation/visitors.h"
#include "peer/daemon/guests/config.h"
#include "peer/daemon/protect/protect.h"

/* After a start. A host that hasn't listed its disks by then may have no place for any. */
#define DISKS_KNOWN_WITHIN (15 * VI_SEC)

_Static_assert(ROSTER_IP_BYTES == IP_BYTES, "addresses are as the switch has them");

bool roster_is_meant(const struct roster_question *q, const char *name, const struct vi_id *id)
{
    struct vi_id wanted;
    return !q->name[0] || !strcmp(q->name, name) ||
           (!vi_id_parse(&wanted, q->name) && vi_id_equal(&wanted, id));
}

bool roster_is_asked_for(struct daemon *d, const struct vi_id *home,
                         const struct roster_question *q, const struct env *e)
{
    return visit_from_home(d, home, e) &&
           (vi_id_is_zero(&q->env) || vi_id_equal(&q->env, &e->def.id));
}

/* home: the host of another domain that asks, or NULL. A guest that migrates may have no record. */
static bool is_told(struct daemon *d, const struct vi_id *home, const struct roster_question *q,
                    const struct found_guest *g)
{
    bool matches = roster_is_meant(q, g->name, &g->uuid) || guests_found_has_key(g, q->name);

    if (!matches || (found_is_left_to_xl(g) && !q->remembered))
        return false;
    if (!home || roster_is_asked_for(d, home, q, visitor_env(d, &g->uuid)))
        return true;

    bool migrates = g->listed && handover_has_guest(d->handovers, &g->uuid);
    return migrates && roster_is_asked_for(d, home, q, envs_of_guest(d, g->listed));
}

static double used_pct(struct daemon *d, const struct hv_guest *g)
{
    struct policy_view v;

    return policy_view(d->policy, daemon_now(), &g->uuid, &v) && v.measured ? v.used_pct : 0;
}

static struct vi_id find_rival(struct daemon *d, const struct vi_id *env)
{
    struct vi_id rival = {0};
    double most = 0;

    for (const struct hv_guest *g = host_first(d); g; g = host_next(d, g)) {
        const struct env *e = envs_of_guest(d, g);

        if (e && !vi_id_equal(&e->def.id, env) && used_pct(d, g) > most) {
            most = used_pct(d, g);
            rival = e->def.id;
        }
    }
    return rival;
}

static void add_cpu(struct daemon *d, const struct hv_guest *g, bool with_rival,
                    struct roster_entry *e)
{
    struct policy_view v;

    e->is_parked = g->parked;
    if (!policy_view(d->policy, daemon_now(), &g->uuid, &v) || !v.measured)
        return;

    e->gets_pct = (uint32_t)lround(v.used_pct);
    e->wants_pct =
        (uint32_t)lround(fmin(fmax(v.demand_pct, v.used_pct + v.wait_pct), 100.0 * g->vcpus));
    e->is_capped = g->cap && g->cap < 100 * g->vcpus && v.used_pct >= 0.9 * g->cap;
    if (with_rival && e->gets_pct < ROSTER_SERVED * e->wants_pct)
        e->rival = find_rival(d, &e->env);
}

static void add_guests(struct daemon *d, const struct vi_id *home, const struct roster_question *q,
                       struct roster_page *p)
{
    struct found_guest g;

    for (unsigned pos = 0; host_find_next(d, &pos, &g);) {
        struct roster_entry e = {.id = g.uuid};
        if (!is_told(d, home, q, &g))
            continue;

        if (g.listed) {
            const struct env *env = envs_of_found(d, &g);

            e.env = env ? env->def.id : (struct vi_id){0};
            e.vcpus = g.listed->vcpus;
            e.memory_mib = (uint32_t)(g.listed->current_kb >> 10);
        } else {
            e.env = g.record->is.env;
        }
        if (!vi_id_is_zero(&q->env) && !vi_id_equal(&q->env, &e.env))
            continue;

        e.is_hosts_own = envs_is_foreign(d, envs_by_id(d, &e.env)) && !visitor_home(d, &g.uuid);
        e.needs_release = envs_needs_release(&g);
        if (g.listed && !vi_id_is_zero(&q->env))
            add_cpu(d, g.listed, !home, &e);
        snprintf(e.name, sizeof e.name, "%s", g.name);
        roster_page_add(p, &q->after, &e);
    }
}

static void add_status(const struct daemon *d, struct roster_entry *e)
{
    struct guest_status s = guest_status(d->keeper, &e->id);
    vi_time ms = s.view.age / VI_MSEC;
    if (e->reason == REASON_FAILOVER) /* the keeper doesn't know it yet */
        return;

    if (!e->state[0]) /* else it is being restored */
        snprintf(e->state, sizeof e->state, "%s", guest_state_as(&s, AS_LOCATE));
    e->status = (uint8_t)s.state;
    e->reason = (uint8_t)s.reason;
    e->age_ms = ms < UINT32_MAX ? (uint32_t)ms : UINT32_MAX;
}

static void add_job(const struct daemon *d, struct roster_entry *e)
{
    const char *operation;
    enum job_kind job;

    if (!host_job_of(d, &e->id, &job, &operation))
        return;
    snprintf(e->job, sizeof e->job, "%s", job_name(job));
    snprintf(e->operation, sizeof e->operation, "%s", operation);
}

static void add_size(const struct daemon *d, struct roster_entry *e, uint64_t max_kb,
                     uint32_t vcpus, const struct hv_disk *disks, unsigned n)
{
    e->max_mib = max_kb >> 10 > e->max_mib ? (uint32_t)(max_kb >> 10) : e->max_mib;
    e->max_vcpus = vcpus > e->max_vcpus ? vcpus : e->max_vcpus;

    for (const struct hv_disk *k = disks; k < disks + n; k++) {
        const struct disk_info *copy = k->kind == HV_DISK_MOVABLE ? host_disk(d, &k->id) : NULL;
        if (copy && copy->record.sectors >> 11 > e->max_disk_mib)
            e->max_disk_mib = (uint32_t)(copy->record.sectors >> 11);
    }
}

/* A guest's settings may differ from what it runs with, until its next start. */
static void add_sizes(struct daemon *d, struct roster_entry *e, bool of_one_env)
{
    struct hv_description next;
    struct found_guest g;

    if (!host_find_by_id(d, &e->id, &g))
        return;
    if (of_one_env) /* as a grant asks; it is too dear for every list */
        e->exposure = (uint8_t)envs_exposure_of(d, &g);
    if (g.listed)
        add_size(d, e, g.listed->max_kb, g.listed->vcpus, g.listed->disks, g.listed->n_disks);
    if (g.kept && guest_described(&g.kept->is, &next))
        add_size(d, e, next.max_kb, next.vcpus, next.disks, next.n_disks);
}

static void add_boot_size(struct daemon *d, struct roster_entry *e)
{
    struct hv_description next;
    struct found_guest g;

    if (!host_find_by_id(d, &e->id, &g) || g.listed || !guest_described(&g.record->is, &next))
        return;
    e->boot_vcpus = next.vcpus;
    e->boot_mib = (uint32_t)(next.target_kb >> 10);
}

static void add_restored(struct daemon *d, const struct roster_question *q, struct roster_page *p)
{
    const struct hv_description *g;
    for (unsigned pos = 0; (g = host_next_restored(d, &pos));) {
        struct roster_entry e = {
            .id = g->uuid, .env = g->vifs[0].environment, .state = ROSTER_RESTORING};
        e.is_hosts_own = guest_is_hosts_own(g->options);
        snprintf(e.name, sizeof e.name, "%s", g->name);
        if (roster_is_meant(q, g->name, &g->uuid) || guest_has_key(g, q->name))
            roster_page_add(p, &q->after, &e);
    }
}

/* A guest that is off has no domain to show. Its source gives its record up before this host has
 * one, and meanwhile only the migration knows of it. */
static void add_arriving_off(struct daemon *d, const struct roster_question *q,
                             struct roster_page *p)
{
    struct handover_view v;
    struct found_guest g;

    for (unsigned pos = 0; handover_next(d->handovers, &pos, &v);) {
        bool may_be_given = v.state == HANDOVER_DEST_COMPLETE ||
                            v.state == HANDOVER_DEST_CHECKING || v.state == HANDOVER_DEST_OWNED;
        if (v.over || !v.guest->off || !may_be_given || host_find_by_id(d, &v.guest->uuid, &g))
            continue;

        struct roster_entry e = {
            .id = v.guest->uuid, .env = v.guest->env, .state = ROSTER_ARRIVING};
        bool is_in_env = vi_id_is_zero(&q->env) || vi_id_equal(&q->env, &e.env);
        snprintf(e.name, sizeof e.name, "%s", v.guest->name);
        if (is_in_env && roster_is_meant(q, e.name, &e.id))
            roster_page_add(p, &q->after, &e);
    }
}

/* Otherwise a command that names one would deny it until its failover. */
static void add_orphans(struct daemon *d, const struct roster_question *q, struct roster_page *p)
{
    struct protect_report g;

    for (unsigned pos = 0; q->name[0] && q->remembered && protect_orphan_next(d, &pos, &g);) {
        struct roster_entry e = {.id = g.guest,
                                 .env = g.env,
                                 .state = "starting",
                                 .status = STATUS_STARTING,
                                 .reason = REASON_FAILOVER};

        snprintf(e.name, sizeof e.name, "%s", g.name);
        if (roster_is_meant(q, e.name, &e.id))
            roster_page_add(p, &q->after, &e);
    }
}

static void add_address(struct roster_entry *e, const uint8_t *ip)
{
    for (unsigned i = 0; i < e->n_ips; i++)
        if (!memcmp(e->ip[i], ip, IP_BYTES))
            return;
    if (e->n_ips < ROSTER_ADDRESSES)
        memcpy(e->ip[e->n_ips++], ip, IP_BYTES);
}

/* The one that Violin gave it, a head's outside one, and those that it has claimed inside. */
static void add_addresses(struct daemon *d, struct roster_entry *e)
{
    const struct kept_guest *made = keeper_kept(d->keeper, &e->id, ORIGIN_MADE);
    struct found_guest found;
    const struct hv_guest *g = host_find_by_id(d, &e->id, &found) ? found.listed : NULL;
    const uint8_t *outside =
        g && g->n_vifs > 1 ? ethernet_outside_address(d, g->vifs[1].mac) : NULL;
    uint8_t given[IP_BYTES] = {[10] = 0xff, 0xff};
    struct switch_place place;

    if (made && provision_given_address(&made->is, given + 12))
        add_address(e, given);
    if (outside)
        add_address(e, outside);
    for (unsigned pos = 0; switch_place_next(d->vswitch, &e->env, &pos, &place);)
        for (unsigned i = 0; i < place.n_ips; i++)
            if (!place.learned && vi_id_equal(&place.guest, &e->id))
                add_address(e, place.ips[i]);
}

static void add_disks(struct daemon *d, const struct roster_question *q, struct roster_page *p)
{
    for (unsigned i = 0; i < host_disks(d)->n; i++) {
        const struct disk_record *r = &host_disks(d)->disk[i].record;
        struct roster_entry e = {.id = r->id, .state = "true"};
        snprintf(e.name, sizeof e.name, "%s", r->name);
        if (r->kind != DISK_TRUE || !roster_is_meant(q, r->name, &r->id))
            continue;

        const struct env *visitors = visitor_disk_env(d, &r->id);
        e.env = visitors ? visitors->def.id : e.env;
        roster_page_add(p, &q->after, &e);
    }
}

/* The other members that take part in what another domain asks for. */
struct hosting {
    struct daemon *d;
    const struct vi_id *home;
    const struct roster_question *q;
    unsigned n;
    struct vi_id host[ENV_PARTICIPANTS];
};

static void add_hosting(struct hosting *h, const struct vi_id *host)
{
    (void)vi_id_add(h->host, &h->n, ENV_PARTICIPANTS, host);
}

static void add_absent(void *arg, const struct absent_host *absent, const struct env *e)
{
    struct hosting *h = arg;
    if (absent->made && roster_is_asked_for(h->d, h->home, h->q, e))
        add_hosting(h, &absent->id);
}

static void count_hosting(struct hosting *h, struct roster_page *p)
{
    for (const struct env *e = envs_first(h->d); e; e = envs_next(h->d, e)) {
        if (!roster_is_asked_for(h->d, h->home, h->q, e))
            continue;
        p->takes_part |= envs_takes_part(e);
        for (unsigned i = 0; i < e->n_participants; i++)
            if (net_is_listed(h->d, &e->participants[i]))
                add_hosting(h, &e->participants[i]);
    }
    (void)envs_absent(h->d, add_absent, h);
    p->hosting = h->n + p->takes_part;
}

static void add_details(struct daemon *d, const struct roster_question *q, bool is_foreign,
                        struct roster_entry *e)
{
    add_status(d, e);
    if (q->trails)
        roster_add_epoch(d, e);
    if (q->name[0] && !is_foreign)
        add_job(d, e);
    if (!q->name[0])
        add_boot_size(d, e);
    add_addresses(d, e);
    if (envs_by_id(d, &e->env))
        add_sizes(d, e, !vi_id_is_zero(&q->env));
}

int remote_roster_answer(struct daemon *d, const struct vi_id *from, const uint8_t *body,
                         size_t len, uint8_t *out)
{
    struct roster_question q;
    struct roster_page p = {.unknown = !host_witness_only(d) && host_guests_unknown(d)};
    if (decode_as(roster_question, &q, body, len))
        return VI_EPROTO;

    bool is_foreign = !vi_id_equal(from, &d->me.id) && !net_is_member(d, from);
    if (is_foreign) {
        add_guests(d, from, &q, &p);
        count_hosting(&(struct hosting){.d = d, .home = from, .q = &q}, &p);
    } else if (q.disks) {
        p.unknown |= !host_disks(d)->known && daemon_now() - d->started < DISKS_KNOWN_WITHIN;
        add_disks(d, &q, &p);
    } else if (!p.unknown) {
        add_guests(d, NULL, &q, &p);
        add_restored(d, &q, &p);
        add_arriving_off(d, &q, &p);
        add_orphans(d, &q, &p);
    }
    if (q.trails && !q.disks && !p.unknown)
        roster_add_trails(d, is_foreign ? from : NULL, &q, &p);

    const struct env *asked = is_foreign ? NULL : envs_by_id(d, &q.env);
    p.takes_part |= asked && envs_takes_part(asked);
    p.takes_part |= asked && keeper_count_made(d->keeper, &q.env); /* also right after a start */
    p.exposure = asked && asked->lan.proved ? (uint8_t)envs_exposure_of_lan(d, asked) : 0;
    for (unsigned i = 0; i < p.n && !q.disks; i++)
        if (vi_id_is_zero(&p.entry[i].gone_to))
            add_details(d, &q, is_foreign, &p.entry[i]);
    return roster_page_encode(&p, out, CALL_BODY_MAX);
}
