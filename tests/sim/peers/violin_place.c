/* Where simulated peers make a new environment's guests. policy/place.h decides, as for `violin env
 * create`, from the summaries and views that one host has. Making them takes no time. */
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
            hosts[k] = place_host_of(&load);
            hosts[k].free_kb = pw_free_kb(v->pw, d->first + k); /* it refuses what doesn't fit */
        }
    return hosts;
}

static struct place_domain home_of(struct violin *v, unsigned domain)
{
    struct place_host *hosts = hosts_of(v, domain);
    struct place_domain sum = {0};

    for (unsigned k = 0; k < v->pw->s->domain[domain].hosts; k++) {
        sum.free_kb += hosts[k].free_kb;
        sum.capacity_pct += hosts[k].capacity_pct;
        sum.claimed_pct += hosts[k].claimed_pct;
    }
    free(hosts);
    return sum;
}

static unsigned domain_for(struct violin *v, const struct pw_env *e, const struct place_guest *g)
{
    const struct vn_host *h = asked_in(v, e->domain);
    struct place_domain domains[PW_FILE_DOMAINS] = {home_of(v, e->domain)};
    unsigned number[PW_FILE_DOMAINS] = {e->domain}, n = 1;

    for (unsigned d = 0; e->anywhere && d < v->pw->s->n_domains; d++) {
        const struct vn_view *view = &h->view[d];

        if (d == e->domain || !view->heard)
            continue;
        domains[n] = (struct place_domain){view->free_kb, view->capacity_pct, view->demand_pct};
        number[n++] = d;
    }
    return number[place_domain(g, e->guests, domains, n)];
}

static bool place_in(struct violin *v, const struct pw_env *e, const struct place_guest *g,
                     unsigned domain, unsigned host[PW_GUESTS])
{
    const struct pw_domain *d = &v->pw->s->domain[domain];
    struct place_host *hosts = hosts_of(v, domain);
    unsigned n = 0;

    for (; n < e->guests; n++) {
        struct place_host *best = NULL;

        for (struct place_host *h = hosts; h < hosts + d->hosts; h++)
            if (h->free_kb >= (h->planned + 1) * g->kb && !(e->each_host && h->planned) &&
                (!best || place_is_better(g, h, best)))
                best = h;
        if (!best)
            break;
        best->planned++;
        host[n] = d->first + (unsigned)(best - hosts);
    }
    free(hosts);
    place_in_blocks(host, n);
    return n == e->guests;
}

bool vn_place(void *arg, unsigned env, unsigned host[PW_GUESTS])
{
    struct violin *v = arg;
    const struct pw_env *e = &v->pw->s->env[env];
    const struct place_guest g = {e->kb, e->vcpus};

    return place_in(v, e, &g, domain_for(v, e, &g), host) || place_in(v, e, &g, e->domain, host);
}
