/* Where simulated peers make a new environment's guests. policy/place/ decides, as for
 * `violin env create`, from the summaries and views that one host has. Making them takes no time.
 */
#include <stdlib.h>

#include "tests/sim/peers/violin_internal.h"

/* The operator is at the first host of the domain. */
static struct vn_host *asked_in(struct violin *v, unsigned domain)
{
    return must_have(vn_host(v, v->pw->s->domain[domain].first));
}

/* A host whose summary hasn't come yet has no memory. */
static struct place_host *hosts_of(struct violin *v, unsigned domain)
{
    const struct pw_domain *d = &v->pw->s->domain[domain];
    struct place_host *hosts = zeroed(d->hosts, sizeof *hosts);
    struct policy_load load;

    for (unsigned k = 0; k < d->hosts; k++)
        if (vn_policy_load_of(asked_in(v, domain), &v->site.directory.of[d->first + k].id, &load)) {
            hosts[k] = (struct place_host){v->site.directory.of[d->first + k].id, .load = load};
            hosts[k].load.free_kb =
                pw_free_kb(v->pw, d->first + k); /* it refuses what doesn't fit */
        }
    return hosts;
}

static const struct place_site *site_of(struct violin *v, unsigned domain, struct place_site *out)
{
    struct place_host *hosts = hosts_of(v, domain);

    for (out->n = 0; out->n < v->pw->s->domain[domain].hosts && out->n < PLACE_HOSTS; out->n++)
        out->host[out->n] = hosts[out->n];
    free(hosts);
    return out;
}

/* As search.c and quota.c judge it: the nodes can return, and are within the limit. */
static bool may_be_made_in(const struct violin *v, const struct pw_env *e, unsigned domain)
{
    const struct pw_world *w = v->pw;
    const struct pw_domain *d = &w->s->domain[domain];
    unsigned guests = e->guests;

    for (const struct pw_host *h = w->host + d->first; h < w->host + d->first + d->hosts; h++)
        for (unsigned i = 0; i < h->n; i++)
            guests += w->s->env[w->guest[h->guest[i]].env].domain == e->domain;
    return d->xen <= w->s->domain[e->domain].xen && guests <= vn_lends(v, domain);
}

/* The views tell which domain's hosts are looked at. If these disappoint, the next one's are. */
static unsigned domain_for(struct violin *v, const struct pw_env *e, const struct place_guest *g)
{
    const struct vn_view *view = asked_in(v, e->domain)->view;
    struct place_site site;
    struct place_home home = place_at_home(g, e->guests, site_of(v, e->domain, &site));
    struct place_domain others[PW_FILE_DOMAINS] = {0};
    unsigned n = v->pw->s->n_domains, best;

    for (unsigned d = 0; e->anywhere && d < n; d++)
        if (d != e->domain && view[d].heard && may_be_made_in(v, e, d))
            others[d] =
                (struct place_domain){view[d].free_kb, view[d].capacity_pct, view[d].claimed_pct};
    while ((best = place_domain(g, e->guests, home, others, n)) < n &&
           !place_is_worth_visiting(g, e->guests, home, site_of(v, best, &site)))
        others[best] = (struct place_domain){0};
    return best < n ? best : e->domain;
}

/* From now on its home counts it, and brings it back in the end. */
static void note_abroad(struct violin *v, unsigned env, unsigned domain)
{
    const struct pw_env *e = &v->pw->s->env[env];
    struct vn_host *h = asked_in(v, e->domain);
    struct envmove_event ev = {.kind = ENVMOVE_EV_MADE_ABROAD,
                               .env = v->env_id[env],
                               .domain = v->domain_id[domain],
                               .pct = 100.0 * e->guests * e->vcpus};

    vi_rng_id(&h->sim->who->rng, &ev.id);
    (void)envmoves_step(h->sim->moves, vn_now(h), &ev);
}

static bool place_in(struct violin *v, const struct pw_env *e, const struct place_guest *g,
                     unsigned domain, unsigned host[PW_GUESTS])
{
    const struct pw_domain *d = &v->pw->s->domain[domain];
    struct place_host *hosts = hosts_of(v, domain);
    unsigned n = 0;

    for (; n < e->guests; n++) {
        struct place_host *best = place_choose(g, hosts, d->hosts, place_by_pace).host;
        if (!best)
            break;

        best->planned++;
        best->load.free_kb = e->each_host ? 0 : best->load.free_kb;
        host[n] = d->first + (unsigned)(best - hosts);
    }
    free(hosts);
    place_in_blocks(host, n);
    return n == e->guests;
}

static bool place_in_turn(struct violin *v, unsigned env, unsigned host[PW_GUESTS])
{
    const struct pw_env *e = &v->pw->s->env[env];
    if (vn_turns_place(v, env, host) != e->guests)
        return false;

    unsigned domain = v->pw->host[host[0]].domain;
    if (domain != e->domain && !may_be_made_in(v, e, domain)) {
        vn_turns_refused(v, env);
        return false;
    }
    if (!vn_turns_send_nodes(v, env, host))
        return false;
    if (domain != e->domain)
        note_abroad(v, env, domain);
    return true;
}

bool vn_place(void *arg, unsigned env, unsigned host[PW_GUESTS])
{
    struct violin *v = arg;
    const struct pw_env *e = &v->pw->s->env[env];
    const struct place_guest g = {.kb = e->kb, .vcpus = e->vcpus, .crowds = true};
    if (vn_takes_turns(v, env))
        return place_in_turn(v, env, host);

    unsigned domain = domain_for(v, e, &g);
    if (domain == e->domain || !place_in(v, e, &g, domain, host))
        return place_in(v, e, &g, e->domain, host);
    note_abroad(v, env, domain);
    return true;
}
