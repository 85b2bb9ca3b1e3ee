/* What the hosts of world.h are to their cores; and what must never be. See
 * hooks.h. */
#include "tests/sim/envmove/hooks.h"

#include <stdio.h>
#include <string.h>

#include "peer/base/err.h"
#include "peer/base/move_words.h"

#define GIB ((uint64_t)1 << 20) /* in KiB */

/* ---- who is there ---- */

static void domain_id(struct vi_id *id, unsigned d)
{
    memset(id, 0xd0 + (int)d, sizeof *id);
}

static unsigned domain_of(const struct vi_id *id)
{
    return id->b[0] - 0xd0U;
}

static void add_host(unsigned domain)
{
    unsigned n = ew->n_hosts++;
    struct ew_host *h = &ew->host[n];

    world_clock_rate(ew->site.w, n, 0.9 + vi_rng_unit(&ew->rng) * 0.2);
    ew_host(n)->clock_offset = (vi_time)vi_rng_below(&ew->rng, 1000000) * VI_SEC;
    h->domain = domain;
    h->capacity_kb = (ew->roomy ? 32 : ew->tight ? 4 : 8) * GIB;
    h->capacity_pct = ew->roomy ? 1600 : 400;
}

static uint64_t used_kb(unsigned n, double *pct)
{
    uint64_t kb = 0;
    *pct = 0;
    for (unsigned g = 0; g < ew->n_guests; g++)
        if (simhost_copy(ew_host(n), g)) {
            kb += ew->guest[g].kb;
            *pct += ew->guest[g].pct;
        }
    return kb;
}

static void add_guest(unsigned env, unsigned domain, bool pinned, uint64_t kb, double pct)
{
    struct ew_guest *g = &ew->guest[ew->n_guests];
    double used;
    for (unsigned tries = 0; tries < 20 && ew->n_guests < EW_GUESTS; tries++) {
        unsigned n = vi_rng_below(&ew->rng, ew->n_hosts);
        if (ew->host[n].domain != domain || used_kb(n, &used) + kb > ew->host[n].capacity_kb ||
            used + pct > ew->host[n].capacity_pct)
            continue;
        g->env = env;
        g->pinned = pinned;
        g->kb = kb;
        g->pct = pct;
        simhost_create(ew_host(n), ew->n_guests++, COPY_RUNS);
        return;
    }
}

static unsigned add_env(unsigned home, bool everywhere)
{
    struct ew_env *e = &ew->env[ew->n_envs];
    vi_rng_id(&ew->rng, &e->id);
    e->home = home;
    for (unsigned d = 0; d < EW_DOMAINS; d++)
        e->allowed[d] = everywhere || d == home;
    return ew->n_envs++;
}

static void add_faults(void)
{
    static const unsigned range[] = {12, 30, 60, 120, 300};
    unsigned n = vi_rng_below(&ew->rng, 10);
    bool at_go = vi_rng_below(&ew->rng, 3) == 0; /* only where GO is said or written */
    unsigned faults = n == 0 ? 0 : n < 6 ? 1 : n < 9 ? 2 : 3;

    ew->site.only_points = at_go ? "envmove.go" : NULL;
    for (struct site_fault *f = ew->site.fault; f < ew->site.fault + faults; f++) {
        f->what = 1 + (int)vi_rng_below(&ew->rng, EW_FAULTS - 1);
        f->at = vi_rng_below(&ew->rng, at_go ? 12 : range[vi_rng_below(&ew->rng, 5)]);
    }
}

void ew_populate(void)
{
    struct world_net *net = world_net(ew->site.w);
    unsigned first, second;
    ew->roomy = ew->seed % 3 == 0;
    ew->tight = ew->seed % 3 == 1;
    ew->n_domains = 2 + vi_rng_below(&ew->rng, EW_DOMAINS - 1);
    net->loss = vi_rng_below(&ew->rng, 3) * .04;
    net->duplicate = 1.0 / 30;
    net->delay_min = VI_MSEC;
    net->delay_max = (5 + vi_rng_below(&ew->rng, 200)) * VI_MSEC;
    for (unsigned d = 0; d < ew->n_domains; d++) {
        unsigned n = 3 + vi_rng_below(&ew->rng, 3);
        ew->limits[d] = ew->roomy ? 32 : 2 + vi_rng_below(&ew->rng, 6);
        while (n-- > 0)
            add_host(d);
    }
    first = add_env(0, true);
    second = add_env(vi_rng_below(&ew->rng, ew->n_domains), true);
    for (unsigned e = first; e <= second; e++) {
        unsigned n = ew->seed % 12 == 0 && e == first ? 18 : 2 + vi_rng_below(&ew->rng, 4);
        add_guest(e, ew->env[e].home, true, GIB / 2, 20);
        while (n-- > 0)
            add_guest(e, ew->env[e].home, false,
                      (ew->tight ? 5 : 2) * GIB / 2 + vi_rng_below(&ew->rng, GIB),
                      50 + vi_rng_below(&ew->rng, 150));
    }
    for (unsigned d = 0; d < ew->n_domains; d++) {
        unsigned e = add_env(d, false), n = 3 + vi_rng_below(&ew->rng, 5);
        while (n-- > 0)
            add_guest(e, d, false, GIB / 2 + vi_rng_below(&ew->rng, (ew->tight ? 1 : 2) * GIB),
                      20 + vi_rng_below(&ew->rng, 100));
    }
    add_faults();
}

void ew_populate_large(unsigned hosts)
{
    struct world_net *net = world_net(ew->site.w);
    unsigned each = (ENVMOVE_GUESTS + hosts - 1) / hosts;

    net->loss = .02;
    net->duplicate = .02;
    net->delay_min = VI_MSEC;
    net->delay_max = 40 * VI_MSEC;
    ew->n_domains = 2;
    ew->limits[1] = ENVMOVE_GUESTS;
    for (unsigned n = 0; n < 2 * hosts; n++) {
        add_host(n / hosts);
        ew->host[n].capacity_kb = (each + 1) * 4 * GIB;
        ew->host[n].capacity_pct = (each + 1) * 400;
    }

    (void)add_env(0, true);
    for (; ew->n_guests <= ENVMOVE_GUESTS; ew->n_guests++) {
        ew->guest[ew->n_guests] =
            (struct ew_guest){.kb = 4 * GIB, .pct = 400, .pinned = !ew->n_guests};
        simhost_create(ew_host(ew->n_guests % hosts), ew->n_guests, COPY_RUNS);
    }
}

/* ---- what the cores ask ---- */

static struct ew_host *self(void *arg)
{
    return &ew->host[((struct simhost *)arg)->n];
}

static enum envmove_kin kin(void *arg, const struct vi_id *peer, struct vi_id *domain)
{
    unsigned n = directory_find(&ew->site.directory, peer);
    if (n == NOBODY)
        return ENVMOVE_STRANGER;
    domain_id(domain, ew->host[n].domain);
    return ew->host[n].domain == self(arg)->domain ? ENVMOVE_OWN : ENVMOVE_FOREIGN;
}

static bool representative(void *arg, const struct vi_id *domain, struct vi_id *peer)
{
    unsigned d = domain ? domain_of(domain) : self(arg)->domain;
    if (d >= ew->n_domains)
        return false;
    *peer = ew_host(ew->rep[d])->who->id;
    return true;
}

static unsigned env_of(const struct vi_id *id)
{
    unsigned e = 0;
    while (e < ew->n_envs && !vi_id_equal(&ew->env[e].id, id))
        e++;
    return e;
}

static bool env(void *arg, const struct vi_id *id, struct envmove_env *out)
{
    unsigned e = env_of(id), d = self(arg)->domain;
    if (e >= ew->n_envs)
        return false;
    domain_id(&out->home, ew->env[e].home);
    out->at_home = ew->env[e].home == d;
    out->allowed = ew->env[e].allowed[d];
    out->limits = (struct place_limits){.guests = ew->limits[d], .kb = 256 * GIB, .pct = 25600};
    return true;
}

static unsigned hosts(void *arg, const struct vi_id *id, const struct vi_id *home,
                      struct vi_id *out, unsigned most)
{
    unsigned n = 0;
    (void)id;
    (void)home;
    for (unsigned i = 0; i < ew->n_hosts && n < most; i++)
        if (ew->host[i].domain == self(arg)->domain && ew_host(i)->moves)
            out[n++] = ew_host(i)->who->id;
    return n;
}

static unsigned domains(void *arg, const struct vi_id *id, uint64_t kb, double pct,
                        struct vi_id *out, unsigned most)
{
    unsigned e = env_of(id), n = 0;
    (void)kb;
    (void)pct;
    for (unsigned d = 0; d < ew->n_domains && n < most && e < ew->n_envs; d++)
        if (d != self(arg)->domain && ew->env[e].allowed[d])
            domain_id(&out[n++], d);
    return n;
}

static bool arriving(void *arg, const struct vi_id *uuid)
{
    return handover_brings(((struct simhost *)arg)->handovers, uuid);
}

static bool guest_here(void *arg, const struct vi_id *uuid, bool *busy)
{
    const struct simhost *h = arg;
    *busy = handover_has_guest(h->handovers, uuid);
    return simhost_copy(h, ew_guest_of(uuid)) && !arriving(arg, uuid);
}

/* What is taken by guests that are here and by those that a handover brings. */
static uint64_t taken(struct simhost *h, double *pct)
{
    uint64_t kb;

    (void)handover_promised(h->handovers, &kb, pct);
    for (unsigned k = 0; k < h->n_copies; k++) {
        const struct ew_guest *g = &ew->guest[h->copy[k].guest];
        struct vi_id uuid = numbered_id('g', h->copy[k].guest);

        if (!arriving(h, &uuid)) {
            kb += g->kb;
            *pct += g->pct;
        }
    }
    return kb;
}

static void look(void *arg, const struct vi_id *id, const struct vi_id *home,
                 struct envmove_seen *out)
{
    const struct ew_host *h = self(arg);
    double pct;
    memset(out, 0, sizeof *out);
    out->load.total_kb = h->capacity_kb;
    out->load.capacity_pct = h->capacity_pct;
    out->free_kb = (int64_t)h->capacity_kb - (int64_t)taken(arg, &pct);
    out->free_pct = h->capacity_pct - pct - (h->domain ? 0 : ew->taken_pct);
    for (unsigned g = 0; g < ew->n_guests; g++) {
        const struct ew_guest *x = &ew->guest[g];
        struct vi_id uuid = numbered_id('g', g), of;
        if (!simhost_copy(arg, g))
            continue;
        domain_id(&of, ew->env[x->env].home);
        if (vi_id_equal(&of, home)) {
            out->of_home.guests++;
            out->of_home.kb += x->kb;
            out->of_home.pct += x->pct;
        }
        if (arriving(arg, &uuid) || (!vi_id_is_zero(id) && !vi_id_equal(id, &ew->env[x->env].id)) ||
            out->n >= ENVMOVE_LISTED)
            continue;
        out->guest[out->n++] =
            (struct envmove_guest){.uuid = uuid,
                                   .env = ew->env[x->env].id,
                                   .kb = x->kb,
                                   .size_kb = x->kb,
                                   .pct = x->pct,
                                   .movable = !x->pinned,
                                   .running = simhost_state(arg, g) == COPY_RUNS};
    }
}

static int can_take(void *arg, uint64_t kb, double pct, uint64_t leased_kb, double leased_pct,
                    char *why, size_t cap)
{
    const struct ew_host *h = self(arg);
    double have;
    uint64_t have_kb = taken(arg, &have);
    if (have_kb + leased_kb + kb <= h->capacity_kb &&
        have + leased_pct + pct <= h->capacity_pct + 0.1)
        return 0;
    snprintf(why, cap, "no room");
    return VI_EFULL;
}

static bool allows(void *arg, const struct vi_id *id, const struct vi_id *domain)
{
    (void)arg, (void)id, (void)domain;
    return !ew->forbidden;
}

void ew_configure(struct simhost *h, struct envmove_config *c)
{
    if (ew->n_guests > ENVMOVE_GUESTS) {
        c->bandwidth_kbps = 3e6;
        c->cooldown = 2 * VI_MIN;
    }
    c->hooks = (struct envmove_hooks){.arg = h,
                                      .kin = kin,
                                      .representative = representative,
                                      .env = env,
                                      .allows = allows,
                                      .hosts = hosts,
                                      .domains = domains,
                                      .look = look,
                                      .guest = guest_here,
                                      .arriving = arriving,
                                      .can_take = can_take};
}

int ew_describe(struct simhost *h, unsigned guest, struct handover_guest *offer)
{
    if (simhost_state(h, guest) != COPY_RUNS)
        return VI_ESTATE;
    offer->env = ew->env[ew->guest[guest].env].id;
    offer->domid = simhost_copy(h, guest)->domid;
    offer->kb = ew->guest[guest].kb;
    offer->pct = ew->guest[guest].pct;
    return 0;
}

/* A guest that comes: its lease keeps its room; one of another domain has no other way in. */
int ew_admit(struct simhost *h, const struct handover_view *v, struct handover_event *answer,
             char why[HANDOVER_WHY])
{
    uint64_t kb = 0, leased_kb;
    double pct = 0, leased_pct;
    bool leased = envmove_lease_of(h->moves, simhost_now(h), &v->guest->uuid, &v->peer, &kb, &pct);

    (void)answer;
    if (!leased && self(site_host(h->site, &v->peer))->domain != self(h)->domain) {
        snprintf(why, HANDOVER_WHY, "no lease");
        return VI_EREFUSED;
    }
    if (simhost_copy(h, ew_guest_of(&v->guest->uuid)))
        return VI_EEXIST;
    if (ew->unwanted && self(h)->domain && ew_guest_of(&v->guest->uuid) == ew->unwanted)
        return VI_EREFUSED;

    (void)envmove_leased(h->moves, &leased_kb, &leased_pct);
    return can_take(h, v->guest->kb, v->guest->pct, leased_kb - kb, leased_pct - pct, why,
                    HANDOVER_WHY);
}

/* ---- what must never be ---- */

static bool has_lease(const struct vi_id *host, const struct vi_id *move, const struct vi_id *guest)
{
    struct simhost *h = site_host(&ew->site, host);
    struct envmove_view v;
    unsigned pos = 0;
    struct vi_id key;
    if (h->reboots)
        return true; /* it was booted since: nobody could know */
    if (!h->moves) {
        envmove_lease_key(&key, move, guest);
        return records_find(&h->records, RECORD_MOVE, &key);
    }
    if (arriving(h, guest) || simhost_copy(h, ew_guest_of(guest)))
        return true; /* it made use of it */
    while (envmove_next(h->moves, &pos, &v))
        if (v.part == ENVMOVE_LEASE && v.phase == LEASE_LEASED && vi_id_equal(&v.id, move) &&
            vi_id_equal(&v.guest[0].uuid, guest) && simhost_now(h) <= v.until)
            return true;
    return false;
}

/* All leases are there when the first of a move's hosts goes. */
static void look_at_record(const struct simhost *h, const uint8_t *data, size_t len)
{
    static struct envmove_grant g;
    struct envmove_lease e;
    struct vi_id boot;
    bool is_lease;
    if (envmove_record_decode(&is_lease, &g, &e, &boot, data, len)) {
        ew_bad("a record that can't be read");
        return;
    }
    if (is_lease || g.phase != GRANT_GO)
        return;
    for (unsigned i = 0; i < ew->n_moves; i++)
        if (vi_id_equal(&ew->move[i].id, &g.move))
            return;
    if (ew->n_moves < EW_MOVES)
        ew->move[ew->n_moves++] =
            (struct ew_move){.id = g.move, .host = h->n, .reboots = h->reboots};
    for (unsigned i = 0; i < g.plan.n; i++)
        if (g.plan.g[i].state == ENVMOVE_WAITS && !vi_id_is_zero(&g.plan.g[i].to) &&
            !has_lease(&g.plan.g[i].to, &g.move, &g.plan.g[i].uuid))
            ew_bad("GO, and guest %u has no lease", ew_guest_of(&g.plan.g[i].uuid));
}

/* A lease that is trusted is there. */
static void look_at_move(struct simhost *h, const struct envmove_effect *fx)
{
    if (!has_lease(&fx->peer, &fx->id, &fx->guest))
        ew_bad("host %u hands guest %u over, whose lease is gone", h->n, ew_guest_of(&fx->guest));
    if (self(site_host(h->site, &fx->peer))->domain == self(h)->domain)
        ew_bad("a guest of a move goes to a host of its own domain");
}

static void look_at_limits(unsigned domain)
{
    unsigned of[EW_DOMAINS] = {0};
    for (unsigned n = 0; n < ew->n_hosts; n++)
        for (unsigned k = 0; k < ew_host(n)->n_copies && ew->host[n].domain == domain; k++)
            of[ew->env[ew->guest[ew_host(n)->copy[k].guest].env].home]++;
    for (unsigned d = 0; d < ew->n_domains; d++)
        if (d != domain && of[d] > ew->limits[domain])
            ew_bad("domain %u has %u guests of domain %u and takes in %u", domain, of[d], d,
                   ew->limits[domain]);
}

void ew_look_at_host(struct simhost *h)
{
    const struct ew_host *has = self(h);
    uint64_t kb, have;
    double pct, have_pct;
    bool runs[EW_GUESTS] = {0};
    for (const struct simhost *o = ew_host(0); o < ew_host(ew->n_hosts); o++)
        for (unsigned k = 0; k < o->n_copies; k++) {
            const struct guest_copy *c = &o->copy[k];
            if (c->is == COPY_RUNS && runs[c->guest])
                ew_bad("guest %u runs twice", c->guest);
            runs[c->guest] |= c->is == COPY_RUNS;
        }
    look_at_limits(has->domain);
    if (!h->moves)
        return;
    (void)envmove_leased(h->moves, &kb, &pct);
    have = taken(h, &have_pct);
    if (kb + have > has->capacity_kb || pct + have_pct > has->capacity_pct + 0.5)
        ew_bad("host %u is over-committed: %.1f of %.1f GiB, %.0f of %.0f %%", h->n,
               (double)(kb + have) / GIB, (double)has->capacity_kb / GIB, pct + have_pct,
               has->capacity_pct);
}

/* Once the host has looked at its times. */
void ew_look_at_leases(struct simhost *h)
{
    struct envmove_view v;
    unsigned pos = 0;
    while (h->moves && envmove_next(h->moves, &pos, &v))
        if (v.part == ENVMOVE_LEASE && !arriving(h, &v.guest[0].uuid) &&
            (v.until - simhost_now(h) > 60 * VI_SEC || simhost_now(h) > v.until))
            ew_bad("a lease of host %u outlives its term", h->n);
}

/* Once a host has GO on its disk, and lives, nothing is given back. */
static void look_at_giving_back(const struct envmove_effect *fx)
{
    for (unsigned i = 0; i < ew->n_moves; i++)
        if (vi_id_equal(&ew->move[i].id, &fx->id) &&
            ew_host(ew->move[i].host)->reboots == ew->move[i].reboots)
            ew_bad("a move is given back though host %u has GO", ew->move[i].host);
}

static void note(unsigned n, const struct envmove_effect *fx)
{
    const char *given_text = move_phase_words("giving back");
    const char *taken_text = move_phase_words("taking over");
    if (!strncmp(fx->why, given_text, strlen(given_text)))
        look_at_giving_back(fx);
    ew->taken_over += !strncmp(fx->why, taken_text, strlen(taken_text));
    ew->moved += !strncmp(fx->why, "moved", 5);
    ew->splits += !strncmp(fx->why, "split", 5);
    ew->refused += !strncmp(fx->why, "refused", 7);
    if (ew->trace)
        printf("%8.2f host %u.%u env %u: %s\n", (double)site_now(&ew->site) / 1e6,
               ew->host[n].domain, n, env_of(&fx->env), fx->why);
}

void ew_look_at_effect(struct simhost *h, const struct envmove_effect *fx)
{
    if (fx->kind == ENVMOVE_FX_SEND && (!site_host(h->site, &fx->peer) || !fx->len))
        ew_bad("a message to nobody, or that can't be encoded");
    else if (fx->kind == ENVMOVE_FX_PERSIST && site_now(h->site) >= h->disk_fails_until)
        look_at_record(h, fx->data, fx->len);
    else if (fx->kind == ENVMOVE_FX_MOVE && fx->shift)
        ew->shifts++;
    else if (fx->kind == ENVMOVE_FX_MOVE)
        look_at_move(h, fx);
    else if (fx->kind == ENVMOVE_FX_NOTE)
        note(h->n, fx);
}
