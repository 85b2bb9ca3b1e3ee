/* A simulated peer's environment moves: what the core asks. As
 * peer/daemon/envmove/envmove.c does. Every environment may be in every domain, and is known
 * everywhere.
 */
#include <stdlib.h>
#include <string.h>

#include "peer/base/err.h"
#include "tests/sim/peers/violin_internal.h"

/* ---- who is who ---- */

static enum envmove_kin kin(void *arg, const struct vi_id *peer, struct vi_id *domain)
{
    struct vn_host *h = vn_of(arg);
    struct gossip_member m;
    unsigned n = vn_host_of(h->v, peer);

    if (gossip_member_find(h->m.gossip, peer, &m))
        return ENVMOVE_OWN;
    if (n == PW_NOWHERE || h->v->pw->host[n].domain == h->m.domain)
        return ENVMOVE_STRANGER;
    *domain = h->v->domain_id[h->v->pw->host[n].domain];
    return ENVMOVE_FOREIGN;
}

static bool representative(void *arg, const struct vi_id *domain, struct vi_id *peer)
{
    struct vn_host *h = vn_of(arg);
    const struct vi_id *rep = domain ? NULL : representative_current(&h->m.rep, vn_now(h));
    unsigned d = domain ? vn_domain_of(h->v, domain) : PW_NOWHERE;

    if (rep)
        *peer = *rep;
    else if (d != PW_NOWHERE && h->view[d].version)
        *peer = h->view[d].rep;
    else
        return false;
    return true;
}

unsigned vn_lends(const struct violin *v, unsigned domain)
{
    return v->pw->s->domain[domain].lends ? v->pw->s->domain[domain].lends : 1000;
}

static bool env(void *arg, const struct vi_id *id, struct envmove_env *out)
{
    struct vn_host *h = vn_of(arg);
    unsigned e = vn_env_of(h->v, id);

    if (e == PW_NOWHERE)
        return false;
    memset(out, 0, sizeof *out);
    out->home = h->v->domain_id[h->v->pw->s->env[e].domain];
    out->at_home = h->v->pw->s->env[e].domain == h->m.domain;
    out->allowed = true;
    out->only_here = h->v->pw->env[e].state == PW_ENDED; /* its hosts have ceased to take part */
    out->limits = (struct place_limits){
        .guests = vn_lends(h->v, h->m.domain), .kb = UINT64_C(1) << 40, .pct = 1e6};
    return true;
}

static bool takes_in(struct vn_host *h, const struct env_takes_part *t, const struct vi_id *home)
{
    for (unsigned i = 0; i < t->n; i++) {
        unsigned e = vn_env_of_tag(h->v, t->envs[i]);

        if (home && e != PW_NOWHERE && h->v->pw->s->env[e].domain != h->m.domain &&
            vi_id_equal(&h->v->domain_id[h->v->pw->s->env[e].domain], home))
            return true;
    }
    return false;
}

static unsigned by_summary(struct vn_host *h, const struct vi_id *home, struct vi_id *out,
                           unsigned most)
{
    static struct survey_host all[POLICY_PEERS];
    static struct env_takes_part t;
    struct gossip_summary s;
    struct gossip_record r;
    unsigned n = 0;
    struct gossip_round round;

    gossip_round_fresh(h->m.gossip, 0, POLICY_FRESH, &round);
    while (n < POLICY_PEERS && gossip_summary_drawn(h->m.gossip, vn_now(h), &round, &s)) {
        if (vi_id_equal(&s.id, &h->sim->who->id) ||
            policy_summary_decode(&all[n].load, s.bytes, s.len) || !vn_alive(h, &s.id))
            continue;
        all[n].id = s.id;
        all[n++].foreign = gossip_record_get(h->m.gossip, ENV_RECORD_TAKES_PART, &s.id, &r) &&
                           !decode_signed(env_takes_part, &t, r.bytes, r.len) &&
                           takes_in(h, &t, home);
    }
    return survey_hosts(all, n, out, most);
}

static bool takes_part(const struct env_takes_part *t, const struct vi_id *id)
{
    for (unsigned i = 0; i < t->n; i++)
        if (!memcmp(t->envs[i], id->b, ENV_TAG_SIZE))
            return true;
    return false;
}

static unsigned hosts(void *arg, const struct vi_id *id, const struct vi_id *home,
                      struct vi_id *out, unsigned most)
{
    static struct env_takes_part t;
    struct vn_host *h = vn_of(arg);
    struct gossip_record r;
    size_t pos = 0;
    unsigned n = id ? 0 : by_summary(h, home, out, most - 1);

    while (id && n < most - 1 && gossip_record_next(h->m.gossip, &pos, &r))
        if (r.kind == ENV_RECORD_TAKES_PART && !vi_id_equal(&r.key, &h->sim->who->id) &&
            !decode_signed(env_takes_part, &t, r.bytes, r.len) && takes_part(&t, id) &&
            vn_alive(h, &r.key))
            out[n++] = r.key;
    out[n++] = h->sim->who->id;
    return n;
}

static unsigned domains(void *arg, const struct vi_id *id, uint64_t kb, double pct,
                        struct vi_id *out, unsigned most)
{
    static struct survey_domain all[FEDERATION_DOMAINS];
    struct vn_host *h = vn_of(arg);
    unsigned n = 0;

    (void)id;
    for (unsigned d = 0; d < h->v->pw->s->n_domains && n < FEDERATION_DOMAINS; d++) {
        const struct vn_view *v = &h->view[d];

        if (d == h->m.domain || !v->version || !v->heard || vn_now(h) - v->heard > FEDERATION_STALE)
            continue;
        all[n++] = (struct survey_domain){h->v->domain_id[d],
                                          {v->free_kb, v->capacity_pct, v->demand_pct}};
    }
    return survey_domains(all, n, kb, pct, out, most);
}

static bool load_of(void *arg, const struct vi_id *host, struct policy_load *out)
{
    bool is_known = vn_policy_load_of(vn_of(arg), host, out);

    out->cpu = 1 + vn_of(arg)->m.domain; /* all hosts of a domain offer guests the same */
    return is_known;
}

/* ---- this host ---- */

static bool arriving(void *arg, const struct vi_id *uuid)
{
    struct vn_host *h = vn_of(arg);

    return handover_brings(h->sim->handovers, uuid);
}

static bool guest(void *arg, const struct vi_id *uuid, bool *busy)
{
    struct vn_host *h = vn_of(arg);
    const struct guest_copy *c = simhost_copy(h->sim, vn_guest_of(h->v, uuid));

    *busy = handover_has_guest(h->sim->handovers, uuid);
    return c ? !c->incoming && !arriving(arg, uuid) : handover_sends(h->sim->handovers, uuid);
}

static void look(void *arg, const struct vi_id *id, const struct vi_id *home,
                 struct envmove_seen *out)
{
    static struct survey_guest guests[POLICY_GUESTS];
    struct vn_host *h = vn_of(arg);
    const struct pw_world *w = h->v->pw;
    uint64_t promised_kb;
    double promised_pct;
    unsigned n = 0;

    (void)handover_promised(h->sim->handovers, &promised_kb, &promised_pct);
    for (unsigned k = 0; k < h->sim->n_copies && n < POLICY_GUESTS; k++) {
        const struct guest_copy *c = &h->sim->copy[k];
        const struct pw_guest *g = &w->guest[c->guest];

        if (c->incoming || c->is == COPY_SUSPENDED || vn_is_saved(g))
            continue;
        guests[n] = (struct survey_guest){.env = h->v->env_id[g->env],
                                          .home = h->v->domain_id[w->s->env[g->env].domain],
                                          .current_kb = g->kb,
                                          .target_kb = g->kb,
                                          .movable = true,
                                          .running = c->is == COPY_RUNS};
        guests[n++].uuid = numbered_id('g', c->guest);
    }
    survey_look(h->policy, vn_now(h), h->leased_kb, promised_pct, guests, n, id, home, out);
}

static int can_take(void *arg, uint64_t kb, double pct, uint64_t leased_kb, double leased_pct,
                    char *why, size_t cap)
{
    struct vn_host *h = vn_of(arg);
    struct policy_needs needs = {.kb = kb, .pct = pct, .crowds = pct <= 0};
    uint64_t promised_kb;
    double promised_pct;

    (void)handover_promised(h->sim->handovers, &promised_kb, &promised_pct);
    return policy_can_take(h->policy, &needs, promised_kb + leased_kb, promised_pct + leased_pct, 0,
                           why, cap);
}

static int turn(void *arg, const struct vi_id *id, struct vi_id out[ENVMOVE_GUESTS])
{
    const struct vn_host *h = vn_of(arg);

    return h->turns ? turns_planned(h->turns, id, out) : -1;
}

/* A host knows a link only once it has measured it. */
static double link_speed(void *arg, const struct vi_id *domain)
{
    const struct vn_host *h = vn_of(arg);
    const struct pw_scenario *s = h->v->pw->s;
    unsigned d = vn_domain_of(h->v, domain);

    if (d == PW_NOWHERE || !h->view[d].measured || vn_now(h) < h->view[d].measured)
        return 0;
    return s->wan_kbps > 0 ? s->wan_kbps : s->link_kbps;
}

static bool measure(void *arg, const struct vi_id *domain)
{
    const vi_time takes = 4 * VI_SEC;
    struct vn_host *h = vn_of(arg);
    unsigned d = vn_domain_of(h->v, domain);

    if (d != PW_NOWHERE && !h->view[d].measured)
        h->view[d].measured = vn_now(h) + takes;
    return d != PW_NOWHERE && vn_now(h) < h->view[d].measured;
}

void vn_moves_configure(struct simhost *sim, struct envmove_config *c)
{
    struct vn_host *h = vn_of(sim);

    c->range_high = h->v->pw->s->range_high;
    if (h->v->pw->s->without_waits)
        c->cooldown = 0;
    if (h->v->cfg.stall) /* in that model, migrations don't share the link */
        c->stream_kbps = 1;
    c->hooks = (struct envmove_hooks){.arg = sim,
                                      .kin = kin,
                                      .representative = representative,
                                      .env = env,
                                      .hosts = hosts,
                                      .load = load_of,
                                      .domains = domains,
                                      .link = link_speed,
                                      .measure = measure,
                                      .look = look,
                                      .guest = guest,
                                      .arriving = arriving,
                                      .can_take = can_take,
                                      .turn = turn,
                                      .rules = vn_rules_all};
}

/* ---- effects and events ---- */

/* A guest is taken to see the features of its home, wherever it was made. */
bool vn_can_run(const struct violin *v, unsigned env, unsigned from, unsigned to)
{
    const struct pw_domain *d = v->pw->s->domain, *home = &d[v->pw->s->env[env].domain];

    return from == to || (d[to].features >= home->features && d[to].xen >= d[from].xen);
}

void vn_moves_trial(struct simhost *sim, const struct envmove_effect *fx,
                    struct envmove_event *answer)
{
    const struct vn_host *h = vn_of(sim);
    const struct pw_scenario *s = h->v->pw->s;
    unsigned e = vn_env_of(h->v, &fx->env), to = h->v->pw->host[vn_host_of(h->v, &fx->peer)].domain;
    bool runs = vn_can_run(h->v, e, h->m.domain, to);
    bool returns = to == s->env[e].domain || s->domain[to].xen <= s->domain[h->m.domain].xen;

    answer->err = runs && (returns || fx->ordered) ? 0 : VI_EUNSUPPORTED;
    answer->obstacle = runs ? ENVMOVE_OF_RETURN : ENVMOVE_OF_CPU;
    answer->why = runs ? "it couldn't return" : "it can't run there";
}

void vn_moves_effect(struct simhost *sim, const struct envmove_effect *fx)
{
    const struct vn_host *h = vn_of(sim);
    unsigned e = vn_env_of(h->v, &fx->env);
    char host[PW_HOST_NAME];

    if (fx->kind == ENVMOVE_FX_NOTE && h->v->cfg.say)
        printf("%9.3f s  %s, %s: %s\n", in_seconds(world_now(h->v->site.w) - h->v->begin),
               pw_host_name(h->v->pw, h->m.n, host),
               e == PW_NOWHERE ? "?" : h->v->pw->s->env[e].name, fx->why);
}

void vn_moves_evaluated(struct vn_host *h)
{
    for (unsigned k = 0; k < h->sim->n_copies; k++) {
        struct envmove_event ev = {.kind = ENVMOVE_EV_SHORT};

        ev.guest = numbered_id('g', h->sim->copy[k].guest);
        if (h->sim->copy[k].incoming || handover_has_guest(h->sim->handovers, &ev.guest) ||
            !policy_in_need(h->policy, vn_now(h), &ev.guest))
            continue;
        ev.env = h->v->env_id[h->v->pw->guest[h->sim->copy[k].guest].env];
        (void)envmoves_step(h->sim->moves, vn_now(h), &ev);
        return; /* one is enough: the host is short */
    }
}

int vn_moves_order(struct vn_host *h, unsigned e, unsigned domain)
{
    struct envmove_event ev = {
        .kind = ENVMOVE_EV_START, .env = h->v->env_id[e], .domain = h->v->domain_id[domain]};

    vi_rng_id(&h->sim->who->rng, &ev.id);
    return simhost_tell_moves(h->sim, &ev);
}
