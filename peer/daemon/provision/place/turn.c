/* Connects the jobs that wait (core_turn.c) with the domain's queue. The core knows other domains
 * by their names, and the queue by their keys. Also answers what a start asks (core_start.c). */
#include "peer/daemon/provision/internal.h"

#include <stdio.h>
#include <string.h>

#include "peer/base/fail.h"
#include "peer/daemon/apart/apart.h"
#include "peer/daemon/federation/visitors.h"
#include "peer/daemon/places/peers.h"
#include "peer/daemon/queue/queue.h"

bool provision_is_job(void *daemon, const struct vi_id *env)
{
    const struct env *e = envs_by_id(daemon, env);

    return e && e->migration.run_time_s;
}

int provision_set_run_time(void *arg, const struct vi_id *env, uint32_t seconds, char *why,
                           size_t cap)
{
    struct env *e = envs_by_id(arg, env);

    return e ? envs_set_run_time(arg, e, seconds, why, cap)
             : vi_fail(VI_ENOTFOUND, why, cap, "the environment was removed meanwhile");
}

void provision_wish(void *daemon, const struct vi_id *env, const struct turn_request *r,
                    const char *domain)
{
    struct turn_request with_key = *r;

    if (domain[0])
        federation_domain_key(&with_key.domain, domain);
    queue_wish(daemon, env, &with_key);
}

/* A domain that isn't allowed any more gets no name, so the nodes are made at home. */
void provision_verdict(void *daemon, const struct vi_id *env, uint32_t serial,
                       struct provision_verdict *out)
{
    const struct env *e = envs_by_id(daemon, env);
    const struct vi_id job = turn_job_id(env, serial);
    struct vi_id key;

    queue_verdict(daemon, &job, &out->is);
    out->why = out->is.why == TURN_WHY_NONE ? "" : queue_verdict_text(&out->is);
    out->domain[0] = '\0';
    for (unsigned i = 0; e && !vi_id_is_zero(&out->is.domain) && i < e->def.n_allowed; i++) {
        federation_domain_key(&key, e->def.allowed[i]);
        if (vi_id_equal(&key, &out->is.domain))
            snprintf(out->domain, sizeof out->domain, "%s", e->def.allowed[i]);
    }
}

bool provision_knows_serials(void *daemon, const struct vi_id *env)
{
    const struct env *e = envs_by_id(daemon, env);
    struct place_host h;

    for (size_t pos = 0; places_next_peer(daemon, daemon_now(), &pos, &h);)
        if (h.load.total_kb && !h.load.knows_serials && net_is_alive(daemon, &h.id))
            return false;

    for (unsigned i = 0; e && i < e->def.n_allowed; i++) {
        const struct federation_domain *f = federation_find(daemon, e->def.allowed[i]);

        if (f && f->view.summary.version && !f->view.summary.knows_serials)
            return false;
    }
    return true;
}

void provision_job_changed(void *daemon)
{
    queue_guests_listed(daemon);
}

vi_time provision_wall(void *daemon)
{
    (void)daemon;
    return vi_clock_wall();
}

/* ---- stopped nodes ---- */

void provision_terms(void *daemon, const struct vi_id *env, struct provision_terms *out)
{
    struct daemon *d = daemon;
    const struct env *e = envs_by_id(d, env);
    const struct federation_domain *f = envmove_ordered_to(d, env);
    char why[PROVISION_WHY];
    if (!e)
        return;

    out->may_send = !net_check_change_right(d, why, sizeof why);
    out->is_automatic = !strcmp(d->cfg.mode, "auto") && !host_paused(d);
    out->grant_has_ended = grant_has_ended(&e->grant, vi_clock_wall());
    /* No choice of guests names one that is still to be made. */
    out->receiver = host_only_receiver(d, env, &(struct vi_id){0}, "");
    out->run_time_s = e->migration.run_time_s;
    out->most_vcpus = e->grant.max_running_vcpus;
    out->on_lan = env_is_lan(&e->def) || e->attached;
    if (f)
        snprintf(out->sent_to, sizeof out->sent_to, "%s", f->trust.with.domain);
}

bool provision_starts_together(struct daemon *d, const struct env *e)
{
    struct provision_terms terms = {0};

    provision_terms(d, &e->def.id, &terms);
    return terms.is_automatic && !envs_is_foreign(d, e) && !e->protection.on &&
           (e->migration.run_time_s || e->def.n_allowed);
}

bool provision_may_leave(void *daemon, const struct vi_id *guest, uint32_t *disk_mib)
{
    struct daemon *d = daemon;
    struct guest_status s = guest_status(d->keeper, guest);
    struct hv_disk disks[HV_DISKS_MAX];
    struct found_guest g;
    if (!host_find_by_id(d, guest, &g) || !g.kept || !guest_stays_off(&s))
        return false;

    for (unsigned n = found_disks(&g, disks), i = 0; i < n; i++) {
        const struct disk_info *k =
            disks[i].kind == HV_DISK_MOVABLE ? host_disk(d, &disks[i].id) : NULL;

        *disk_mib += k ? (uint32_t)(k->record.sectors / 2048) : 0;
    }
    return queue_is_free_to_go(d, &g) && !handover_off_obstacle(d, &g.kept->is) &&
           !guest_may_be_recovered(g.kept, daemon_now()) && !apart_withholds(d, guest) &&
           vi_id_is_zero(&g.kept->is.recovered_on) && !host_draining(d);
}

int provision_send(void *daemon, const struct vi_id *env, const struct vi_id *guest,
                   const struct vi_id *to, char why[PROVISION_WHY])
{
    struct daemon *d = daemon;
    const struct kept_guest *g = keeper_find(d->keeper, guest);
    uint32_t disk_mib = 0;

    if (vi_id_equal(to, &d->me.id)) {
        provision_take_part(d, envs_by_id(d, env));
        return 0;
    }
    if (host_is_moving(d, guest))
        return handover_hangs(d, guest)
                   ? vi_fail(VI_ETIMEDOUT, why, PROVISION_WHY, "its migration has no answer")
                   : VI_EAGAIN;
    if (!g || g->is.want == WANT_NOTHING)
        return 0;
    if (g->is.origin != ORIGIN_MADE || !vi_id_equal(&g->is.env, env) ||
        !provision_may_leave(d, guest, &disk_mib))
        return vi_fail(VI_ESTATE, why, PROVISION_WHY, "it can't migrate any more");
    return d->provision->send(d, guest, to, why, PROVISION_WHY);
}

void provision_use_sender(struct daemon *d, provision_sender *send)
{
    d->provision->send = send;
}
