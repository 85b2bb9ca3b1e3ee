/* Answers a member's question about this host's protected guests: see protection_wire.h. */
#include "peer/daemon/answers/protection/protection.h"

#include <stdio.h>
#include <string.h>

#include "peer/base/err.h"
#include "peer/base/index/lists.h"
#include "xen/storage_id.h"
#include "peer/daemon/host/witness.h"

/* Keeps the first guests behind q->after, in their order. What is added first about a guest stays.
 */
static void add(struct protection_page *p, const struct protection_question *q,
                const struct protection_guest *g)
{
    unsigned at = 0;
    if ((!vi_id_is_zero(&q->env) && !vi_id_equal(&q->env, &g->is.env)) ||
        vi_id_compare(&g->is.guest, &q->after) <= 0)
        return;
    while (at < p->n && vi_id_compare(&p->guest[at].is.guest, &g->is.guest) < 0)
        at++;
    if (at < p->n && vi_id_equal(&p->guest[at].is.guest, &g->is.guest))
        return;
    if (p->n == PROTECTION_PAGE)
        p->more = true;
    else
        p->n++;
    if (at == PROTECTION_PAGE)
        return;
    memmove(&p->guest[at + 1], &p->guest[at], (p->n - 1 - at) * sizeof *g);
    p->guest[at] = *g;
}

struct protect_host protection_own_host(const struct daemon *d)
{
    struct protect_host h;
    protect_host(d, &h);
    if (host_witness_only(d))
        h.wait = 0;
    return h;
}

struct protection_guest protection_own(struct daemon *d, const struct protect_report *r)
{
    const struct hv_guest *g = host_guest(d, &r->guest);
    return (struct protection_guest){.source = PROTECTION_OWNED,
                                     .host = d->me.id,
                                     .running = g && g->state == HV_RUNNING,
                                     .is = *r};
}

static void add_reported(struct daemon *d, struct protection_page *p,
                         const struct protection_question *q)
{
    struct protect_report r;
    for (unsigned pos = 0; protect_report_next(d, &pos, &r);) {
        struct protection_guest g = protection_own(d, &r);
        if (q->ask != PROTECTION_REHEARSE || protect_rehearses(&r))
            add(p, q, &g);
    }
}

/* The hypervisor's guests. For a check, those that can't be protected. Otherwise those that
 * aren't to be, because the host that asks may know of an order that this one lacks. */
static void add_listed(struct daemon *d, struct protection_page *p,
                       const struct protection_question *q)
{
    for (const struct hv_guest *g = host_first(d); g; g = host_next(d, g)) {
        const struct env *e = envs_of_guest(d, g);
        struct protect_report r = {.guest = g->uuid};
        struct protection_guest told;
        if (!e || g->incoming || g->state == HV_SHUTDOWN || !host_owns(d, &g->uuid) ||
            host_copy(d, &g->uuid))
            continue;
        p->shared |= q->ask != PROTECTION_SHOW && vi_id_equal(&e->def.id, &q->env) &&
                     storage_any_writable(g->disks, g->n_disks);
        if (q->ask == PROTECTION_SHOW
                ? env_protects(&e->protection, &g->uuid, g->name)
                : !protect_impossible(d, g, q->ask == PROTECTION_CHECK_DISKS, r.missing))
            continue;
        r.env = e->def.id;
        snprintf(r.name, sizeof r.name, "%s", g->name);
        told = protection_own(d, &r);
        if (q->ask == PROTECTION_SHOW)
            told.source = PROTECTION_UNAWARE;
        add(p, q, &told);
    }
}

static const char *fate(const struct survive_entry *e, unsigned standbys, vi_time lease_until)
{
    if (e->state == SURVIVE_KEPT)
        return "Violin was stopped on its host, which keeps the guest: start Violin there";
    if (!standbys)
        return "its host doesn't answer, and it has no standby: bring that host back";
    if (daemon_now() < lease_until)
        return "its host doesn't answer: unless it is off, it is restarted when that host's time "
               "is up";
    return "its host doesn't answer, and it hasn't been restarted yet: see `violin status` on its "
           "standbys";
}

/* A host that is gone can't tell of its guests, so their witnesses do. */
static void add_witnessed(struct daemon *d, struct protection_page *p,
                          const struct protection_question *q)
{
    const struct survive_entry *e;
    vi_time until;
    for (unsigned pos = 0; (e = survive_witnessed(d->survive, &pos, &until)) != NULL;) {
        struct protection_guest g = {.source = PROTECTION_WITNESSED,
                                     .host = e->owner.host,
                                     .is = {.guest = e->guest, .env = e->env}};
        if (keyring_revoked(d->keyring, &g.host) || net_is_alive(d, &g.host))
            continue;
        for (unsigned i = 0; i < SURVIVE_STANDBYS; i++)
            if (!vi_id_is_zero(&e->standby[i].host))
                g.is.standby[g.is.n_standbys++] = e->standby[i].host;
        snprintf(g.is.name, sizeof g.is.name, "%s", protect_guest_name(d, &e->guest));
        snprintf(g.is.missing, sizeof g.is.missing, "%s", fate(e, g.is.n_standbys, until));
        add(p, q, &g);
    }
}

/* Leaves `refusal` empty if the rehearsal has begun, now or at an earlier copy of the order. */
static void rehearse(struct daemon *d, const struct vi_id *from,
                     const struct protection_question *q, char refusal[PROTECT_WHY])
{
    struct protection_surveys *all = protection_surveys(d);
    char why[PROTECT_WHY] = "it has no guest of this environment";
    if (all && vi_id_among(all->rehearsed, PROTECTION_REHEARSALS, &q->id))
        return;
    if (!all)
        snprintf(refusal, PROTECT_WHY, "it is out of memory");
    else if (!vi_id_equal(from, &d->me.id) && !net_may_stop_envs(d, from))
        snprintf(refusal, PROTECT_WHY,
                 "use the command there, or on a host with the capability `operate`");
    else if (protect_rehearse(d, &q->env, why) <= 0)
        snprintf(refusal, PROTECT_WHY, "%s", why);
    else
        all->rehearsed[all->n_rehearsed++ % PROTECTION_REHEARSALS] = q->id;
}

static void take(struct daemon *d, const struct vi_id *from, struct protection_page *p,
                 const struct protection_question *q)
{
    struct protect_report r;
    if (vi_id_equal(from, &d->me.id) || net_may_run_envs(d, from))
        protect_start_waiting(d, &q->env);

    for (unsigned pos = 0; protect_starting_next(d, &pos, &r);) {
        struct protection_guest g = protection_own(d, &r);
        add(p, q, &g);
    }
}

int answers_protection_answer(struct daemon *d, const struct vi_id *from, const uint8_t *body,
                              size_t len, uint8_t *out)
{
    struct protection_question q;
    struct protection_page p = {.n = 0};
    if (decode_as(protection_question, &q, body, len))
        return VI_EPROTO;
    p.host = protection_own_host(d);
    if (host_guests_unknown(d))
        snprintf(p.refusal, sizeof p.refusal, "%s", host_guests_unknown(d));
    else if (q.ask == PROTECTION_REHEARSE)
        rehearse(d, from, &q, p.refusal);
    if (q.ask == PROTECTION_SHOW || q.ask == PROTECTION_REHEARSE)
        add_reported(d, &p, &q);
    if (q.ask == PROTECTION_TAKE)
        take(d, from, &p, &q);
    else if (q.ask != PROTECTION_REHEARSE)
        add_listed(d, &p, &q);
    if (q.ask == PROTECTION_SHOW)
        add_witnessed(d, &p, &q);
    return protection_page_encode(&p, out, CALL_BODY_MAX);
}
