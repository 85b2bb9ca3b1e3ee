/* See loads.h. */
#include "peer/daemon/provision/place/loads.h"

#include <math.h>

#include "peer/base/amount.h"
#include "peer/base/err.h"
#include "peer/daemon/provision/core_internal.h"
#include "peer/daemon/provision/internal.h"

/* ---- this host ---- */

static double promised_pct(const struct daemon *d)
{
    uint64_t kb;
    double pct;

    provision_promised(d->provision->core, &kb, &pct);
    return pct;
}

void provision_snapshot(struct daemon *d)
{
    d->provision->snapshot_pct = promised_pct(d);
}

static bool is_known_to_policy(const struct daemon *d, const struct hv_guest *g)
{
    struct policy_view v;
    return policy_view(d->policy, daemon_now(), &g->uuid, &v);
}

bool provision_is_unstarted(struct daemon *d, const struct hv_guest *g)
{
    struct guest_status s = guest_status(d->keeper, &g->uuid);

    return !s.view.running && (s.start_pending || provision_making(d->provision->core, &g->uuid)) &&
           !is_known_to_policy(d, g);
}

/* The policy's figures, with the guests that were promised or made since, and without those that
 * have stopped. */
static struct policy_load own_load(struct daemon *d)
{
    struct policy_load l = *policy_own_load(d->policy);
    double vcpus = promised_pct(d) / PROVISION_PCT_VCPU;
    double demand_pct = policy_unmanaged_pct(d->policy), dormant_pct;
    uint64_t kb;

    (void)host_promised(d, HOST_BY_ANY, &kb, &dormant_pct);
    for (const struct hv_guest *g = host_first(d); g; g = host_next(d, g)) {
        struct policy_claim claim = policy_claim(d->policy, daemon_now(), &g->uuid);

        demand_pct += claim.demand_pct;
        dormant_pct += claim.dormant_pct;
        if (envs_of_guest(d, g) && g->state != HV_SHUTDOWN && !is_known_to_policy(d, g))
            vcpus += g->vcpus;
    }
    l.demand_pct = fmin(l.demand_pct, demand_pct);
    l.dormant_pct = fmin(fmax(l.dormant_pct - d->provision->snapshot_pct, 0), dormant_pct);
    l.dormant_pct += 100 * vcpus;

    l.free_kb = vi_excess(l.free_kb, host_promised_since(d, kb));
    l.is_outdated = host_snapshot_is_outdated(d);
    return l;
}

int provision_load_answer(struct daemon *d, const struct vi_id *from, uint8_t *out)
{
    if (!net_is_member(d, from) && !provision_expects(d, from))
        return VI_EAUTH;

    struct policy_load l = own_load(d);
    return l.total_kb ? policy_summary_encode(&l, out, CALL_BODY_MAX) : VI_EAGAIN;
}

/* ---- by their summaries ---- */

unsigned provision_candidates(struct daemon *d, const struct place_guest *g,
                              struct place_host out[PROVISION_HOSTS])
{
    struct policy_load l = own_load(d);
    struct gossip_summary s;
    struct gossip_round round;
    unsigned n = 0;

    if (l.total_kb && !host_draining(d))
        n = place_shortlist(g, &(struct place_host){d->me.id, .load = l}, out, n, PROVISION_HOSTS);

    gossip_round_fresh(d->gossip, 0, POLICY_FRESH, &round);
    for (unsigned i = 0;
         i < POLICY_PEERS && gossip_summary_drawn(d->gossip, daemon_now(), &round, &s); i++)
        if (!vi_id_equal(&s.id, &d->me.id) && !policy_summary_decode(&l, s.bytes, s.len) &&
            !l.draining && net_is_alive(d, &s.id))
            n = place_shortlist(g, &(struct place_host){s.id, .load = l}, out, n, PROVISION_HOSTS);
    return n;
}

/* A full list loses the last host that isn't in the place. */
static void add_host(struct provision_loads *l, const struct turn_place *p, struct place_host h)
{
    unsigned at = l->n;

    for (unsigned i = 0; i < l->n; i++) {
        if (vi_id_equal(&l->host[i].id, &h.id))
            return;
        if (l->n == PROVISION_HOSTS && !turn_place_nodes_on(p, &l->host[i].id))
            at = i;
    }
    if (at < PROVISION_HOSTS)
        l->host[at] = h;
    l->n += l->n < PROVISION_HOSTS;
}

void provision_add_place(struct provision_loads *l, const struct turn_place *p)
{
    struct policy_load own = own_load(l->d);
    struct gossip_member m;

    for (size_t pos = 0; gossip_member_next(l->d->gossip, &pos, &m);)
        if (turn_place_nodes_on(p, &m.id))
            add_host(l, p,
                     (struct place_host){m.id, .load = m.self ? own : (struct policy_load){0}});
}

/* A witness's summary is no load, and says all that there is to say. */
static bool has_said_load(const struct daemon *d, vi_time now, const struct vi_id *host)
{
    struct gossip_summary s;
    struct policy_load l;

    return gossip_summary_get(d->gossip, now, host, &s) && s.age <= POLICY_FRESH &&
           (policy_summary_decode(&l, s.bytes, s.len) || l.total_kb);
}

bool provision_newcomers(void *daemon)
{
    struct daemon *d = daemon;
    struct gossip_member m;
    vi_time now = daemon_now();

    if (gossip_alive(d->gossip) > PROVISION_HOSTS) /* a job looks only at some of them anyway */
        return false;
    for (size_t pos = 0; gossip_member_next(d->gossip, &pos, &m);)
        if (m.state == GOSSIP_ALIVE && now - m.since < PROVISION_NEWCOMER &&
            !has_said_load(d, now, &m.id))
            return true;
    return false;
}

/* ---- by asking them ---- */

static int question(void *state, unsigned host, struct vi_id *to, uint8_t out[CALL_BODY_MAX])
{
    const struct provision_loads *l = state;

    (void)out;
    *to = l->host[host].id;
    return vi_id_equal(to, &l->d->me.id) ? GATHER_SKIP : 0;
}

static bool answer(void *state, unsigned host, int err, const uint8_t *body, size_t len)
{
    struct place_host *h = &((struct provision_loads *)state)->host[host];
    struct policy_load load;

    if (!err && !policy_summary_decode(&load, body, len))
        h->load = load;
    return false;
}

static void done(void *state)
{
    const struct provision_loads *l = state;
    l->done(l);
}

static const struct gather_kind asking = {.method = CALL_PLACE,
                                          .at_once = 16,
                                          .size = sizeof(struct provision_loads),
                                          .question = question,
                                          .answer = answer,
                                          .done = done};

int provision_ask_loads(const struct provision_loads *l)
{
    struct provision_loads *copy = gather_new(l->d->gathers, &asking);
    if (!copy)
        return VI_ENOMEM;

    *copy = *l;
    gather_begin(copy, l->n);
    return 0;
}
