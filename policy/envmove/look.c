/* Asks all hosts of our domain how they are, and decides from their answers which environment
 * should leave an overloaded domain. */
#include "policy/envmove/internal.h"

#include <math.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/err.h"
#include "peer/base/index/lists.h"

#define WORTHWHILE 1.25 /* times the CPU time that an environment gets here */
/* A visitor gets next to nothing here, so any place would seem worthwhile. It goes on only for this
 * part of its demand, or it would soon have to leave that domain, too. */
#define VISITOR_LEAST 0.75
#define LOOK_MARK     2   /* a LOOK belongs to no move, and has this in that field */
#define STARVING      0.5 /* a visitor that lacks more of its demand has no cooldown */

/* ---- looking ---- */

static void ask_all(struct envmoves *s, vi_time now, struct envmove_look *k)
{
    struct envmove_msg m = {
        .kind = ENVMOVE_MSG_LOOK, .move = {{LOOK_MARK}}, .n = k->n, .env = k->env, .home = k->home};
    k->next = now + ENVMOVE_AGAIN;
    for (unsigned i = 0; i < k->n_hosts; i++)
        if (!k->answered[i])
            envmove_send(s, now, &k->host[i], &m);
}

/* Used if the domain has more hosts than can be looked at. Hosts that are short come first, but
 * take at most half of the places, so that hosts with room are seen, too. */
static void put_short_first(const struct envmoves *s, vi_time now, struct envmove_look *k)
{
    struct vi_id all[ENVMOVE_HOSTS + ENVMOVE_HOSTS / 2];
    unsigned n = 0, shorts;
    for (unsigned i = 0; i < ENVMOVE_SHORTS && n < ENVMOVE_HOSTS / 2; i++)
        if (s->shorts[i].used && now - s->shorts[i].at <= s->cfg.short_stale)
            all[n++] = s->shorts[i].host;
    shorts = n;
    for (unsigned i = 0; i < k->n_hosts; i++) {
        unsigned twice = 0;
        while (twice < shorts && !vi_id_equal(&all[twice], &k->host[i]))
            twice++;
        if (twice == shorts)
            all[n++] = k->host[i];
    }
    k->n_hosts = n < ENVMOVE_HOSTS ? n : ENVMOVE_HOSTS;
    memcpy(k->host, all, k->n_hosts * sizeof all[0]);
}

/* A guest reaches a host before the news that this takes part. A large domain can't ask all. */
static void add_unlikely(const struct envmoves *s, struct envmove_look *k)
{
    struct vi_id all[ENVMOVE_HOSTS];
    unsigned n = s->cfg.hooks.hosts(s->cfg.hooks.arg, NULL, NULL, all, ENVMOVE_HOSTS);
    if (k->n_hosts + n >= ENVMOVE_HOSTS)
        return;

    for (unsigned i = 0; i < n; i++)
        if (!vi_id_among(k->host, k->n_hosts, &all[i])) {
            k->host[k->n_hosts++] = all[i];
            k->n_unlikely++;
        }
}

static int begin_look(struct envmoves *s, vi_time now, const struct vi_id *env,
                      const struct vi_id *home, bool widely)
{
    for (int i = 0; i < ENVMOVE_LOOKS; i++) {
        struct envmove_look *k = &s->looks[i];
        if (k->used)
            continue;
        memset(k, 0, sizeof *k);
        k->n = vi_rng_u64(s->rng);
        if (env)
            k->env = *env;
        if (home)
            k->home = *home;
        k->until = now + ENVMOVE_LOOK_FOR;
        k->n_hosts = s->cfg.hooks.hosts(s->cfg.hooks.arg, env, home, k->host, ENVMOVE_HOSTS);
        if (!env && !home)
            put_short_first(s, now, k);
        if (widely)
            add_unlikely(s, k);
        if (!(k->seen = calloc(k->n_hosts + 1, sizeof *k->seen)))
            return -1;
        k->used = true;
        ask_all(s, now, k);
        return i;
    }
    return -1;
}

/* Begins a look. With `env` only its guests are listed. With `home` the use of that domain's guests
 * is added up. Either may be NULL. Both are NULL to decide which environment leaves. */
int envmove_look_begin(struct envmoves *s, vi_time now, const struct vi_id *env,
                       const struct vi_id *home)
{
    return begin_look(s, now, env, home, false);
}

int envmove_look_widely(struct envmoves *s, vi_time now, const struct vi_id *env)
{
    return begin_look(s, now, env, NULL, true);
}

void envmove_look_end(struct envmoves *s, int *look)
{
    if (*look >= 0) {
        free(s->looks[*look].seen);
        s->looks[*look].seen = NULL;
        s->looks[*look].used = false;
    }
    *look = -1;
}

bool envmove_look_whole(const struct envmove_look *k)
{
    for (unsigned i = 0; i < k->n_hosts - k->n_unlikely; i++)
        if (!k->answered[i])
            return false;
    return true;
}

double envmove_largest_pct(const struct envmove_look *k)
{
    double most = 0;
    for (unsigned i = 0; i < k->n_hosts; i++)
        most = fmax(most, place_capacity_pct(&k->seen[i].load));
    return most > 0 ? most : INFINITY;
}

void envmove_look_tick(struct envmoves *s, vi_time now)
{
    for (unsigned i = 0; i < ENVMOVE_LOOKS; i++) {
        struct envmove_look *k = &s->looks[i];
        if (!k->used || k->done)
            continue;

        bool is_half_over = now >= k->until - ENVMOVE_LOOK_FOR / 2;
        if (now >= k->until || (is_half_over && envmove_look_whole(k)))
            k->done = true; /* without the hosts that didn't answer */
        else if (now >= k->next)
            ask_all(s, now, k);
    }
}

static bool starves(const struct envmove_guest *g)
{
    return g->visit.lacking > STARVING;
}

static void answer(struct envmoves *s, vi_time now, const struct vi_id *from,
                   const struct envmove_msg *m)
{
    struct envmove_msg a = {.kind = ENVMOVE_MSG_SEEN, .n = m->n};
    uint64_t kb;
    double pct;
    s->cfg.hooks.look(s->cfg.hooks.arg, &m->env, &m->home, &a.seen);
    for (struct envmove_guest *g = a.seen.guest; g < a.seen.guest + a.seen.n; g++)
        g->stays |= envmove_recent(s, now, &g->env) && !starves(g);
    (void)envmove_leased(s, &kb, &pct);
    a.seen.free_kb -= (int64_t)kb;
    a.seen.free_pct -= pct;
    if (!vi_id_is_zero(&m->home))
        envmove_lease_of_home(s, &m->home, &a.seen.of_home);
    envmove_send(s, now, from, &a);
}

static void add_summary(const struct envmoves *s, const struct vi_id *host, struct envmove_seen *h)
{
    struct policy_load load;

    if (!s->cfg.hooks.load || !s->cfg.hooks.load(s->cfg.hooks.arg, host, &load))
        return;
    load.total_kb = h->load.total_kb;
    load.capacity_pct = h->load.capacity_pct;
    h->load = load;
}

void envmove_look_message(struct envmoves *s, vi_time now, const struct vi_id *from,
                          const struct envmove_msg *m)
{
    if (m->kind == ENVMOVE_MSG_LOOK) {
        answer(s, now, from, m);
        return;
    }
    for (unsigned i = 0; i < ENVMOVE_LOOKS; i++) {
        struct envmove_look *k = &s->looks[i];
        unsigned left = 0;
        if (!k->used || k->n != m->n)
            continue;
        for (unsigned h = 0; h < k->n_hosts; h++) {
            if (vi_id_equal(&k->host[h], from) && !k->answered[h]) {
                k->answered[h] = true;
                k->seen[h] = m->seen;
                add_summary(s, from, &k->seen[h]);
            }
            left += !k->answered[h];
        }
        k->done = left == 0;
    }
}

/* ---- deciding ---- */

/* The environment is moving away or has come here, so it stays for a while. */
void envmove_remember(struct envmoves *s, vi_time now, const struct vi_id *env)
{
    unsigned at = s->next_recent;
    for (unsigned i = 0; i < ENVMOVE_RECENT; i++)
        if (vi_id_equal(&s->recent[i].env, env))
            at = i;
    s->recent[at].env = *env;
    s->recent[at].until = now + s->cfg.cooldown;
    if (at == s->next_recent)
        s->next_recent = (s->next_recent + 1) % ENVMOVE_RECENT;
}

bool envmove_recent(const struct envmoves *s, vi_time now, const struct vi_id *env)
{
    for (unsigned i = 0; i < ENVMOVE_RECENT; i++)
        if (now < s->recent[i].until && vi_id_equal(&s->recent[i].env, env))
            return true;
    return false;
}

void envmove_decide_short(struct envmoves *s, vi_time now, const struct vi_id *host)
{
    struct envmove_short *place = NULL;
    for (unsigned i = 0; i < ENVMOVE_SHORTS; i++) {
        struct envmove_short *h = &s->shorts[i];
        if (h->used && now - h->at > s->cfg.short_stale)
            h->used = false;
        if (h->used && vi_id_equal(&h->host, host)) {
            h->n++;
            h->at = now;
            return;
        }
        if (!h->used && !place)
            place = h;
    }
    if (place)
        *place =
            (struct envmove_short){.used = true, .host = *host, .n = 1, .since = now, .at = now};
}

static bool overloaded(struct envmoves *s, vi_time now)
{
    bool is = false;
    for (unsigned i = 0; i < ENVMOVE_SHORTS; i++) {
        struct envmove_short *h = &s->shorts[i];
        if (h->used && now - h->at > s->cfg.short_stale)
            h->used = false;
        is |= h->used && h->n >= s->cfg.needed;
    }
    return is;
}

/* A shortage is expected to go on for as long as it has lasted. */
static vi_time horizon(const struct envmoves *s)
{
    vi_time most = s->cfg.horizon;
    for (const struct envmove_short *h = s->shorts; h < s->shorts + ENVMOVE_SHORTS; h++)
        if (h->used && h->at - h->since > most)
            most = h->at - h->since;
    return most;
}

struct may {
    struct envmoves *s;
    vi_time now;
    const struct envmove_seen *seen;
    unsigned n_seen;
    bool only_jobs;
};

static bool computes(const struct may *m, const struct vi_id *env)
{
    for (const struct envmove_seen *h = m->seen; h < m->seen + m->n_seen; h++)
        for (const struct envmove_guest *g = h->guest; g < h->guest + h->n; g++)
            if (g->busy_pct > 0 && vi_id_equal(&g->env, env))
                return true;
    return false;
}

static bool must_cool_down(const struct may *m, const struct vi_id *env)
{
    for (const struct envmove_seen *h = m->seen; h < m->seen + m->n_seen; h++)
        for (const struct envmove_guest *g = h->guest; g < h->guest + h->n; g++)
            if (starves(g) && vi_id_equal(&g->env, env))
                return false;
    return envmove_recent(m->s, m->now, env);
}

static bool may_leave(void *arg, const struct vi_id *env)
{
    struct may *m = arg;
    struct vi_id domain;
    return (!m->only_jobs || computes(m, env)) && !must_cool_down(m, env) &&
           !envmove_lead_busy(m->s, env) && !envmove_has_turn(m->s, env) &&
           m->s->cfg.hooks.domains(m->s->cfg.hooks.arg, env, 0, 0, &domain, 1) > 0;
}

/* No other domain is known to have room, so none was asked. That may change soon, and a look costs
 * only two messages for each host. */
static void look_again(struct envmoves *s, vi_time now)
{
    s->decide_at = now + ENVMOVE_LOOK_EVERY;
    s->look_early = true;
}

/* There was no room, or it was only told what would be done. Wait before asking other domains
 * again. */
static void put_off(struct envmoves *s, vi_time now)
{
    s->look_early = false;
    s->decide_at = now + s->decide_wait;
    s->decide_wait = vi_backoff_next(s->decide_wait, VI_MIN, 10 * VI_MIN);
}

/* The least part of its CPU demand for which an environment's move still pays. */
static double least_part(const struct envmove_choice *c)
{
    double part = c->load.pct > 0 ? WORTHWHILE * c->load.served : 1;

    if (c->visits)
        part = fmax(part, VISITOR_LEAST);
    return part < 1 && part * c->gain_s > c->cost_s ? part : 1;
}

/* A job must go clearly faster there. If it lacks little here, it must be about as fast. */
static double least_pace(const struct envmove_choice *c, double part)
{
    double of_pace_here = fmin(SERVED_ENOUGH, WORTHWHILE * c->load.served / part);

    return c->load.busy_pct > 0 ? of_pace_here * c->sharing : 0;
}

/* Has the link measured if its speed decides. A known one may have become faster, or was shared by
 * the migrations that have measured it. */
static bool awaits_link(const struct envmoves *s, const struct envmove_choice *c,
                        const struct vi_id *domain)
{
    const struct envmove_hooks *h = &s->cfg.hooks;
    bool decides = !envmove_pays(&s->cfg, c, envmove_link(h, domain, ENVMOVE_SLOW_LINK)) &&
                   envmove_pays(&s->cfg, c, ENVMOVE_FAST_LINK);

    return decides && s->cfg.automatic && h->measure && h->measure(h->arg, domain);
}

/* Lists the domains that may have room for this part of its CPU demand, and to which it pays to
 * move. *waits: a link's speed is still to come. */
static unsigned paying_domains(const struct envmoves *s, const struct envmove_choice *c,
                               double part, struct vi_id out[ENVMOVE_DOMAINS], bool *waits)
{
    const struct envmove_hooks *h = &s->cfg.hooks;
    unsigned n =
        h->domains(h->arg, &c->env, c->load.memory_kb, c->load.pct * part, out, ENVMOVE_DOMAINS);
    unsigned kept = 0;

    for (unsigned i = 0; i < n; i++)
        *waits |= awaits_link(s, c, &out[i]);
    for (unsigned i = 0; i < n && !*waits; i++)
        if (envmove_pays(&s->cfg, c, envmove_link(h, &out[i], s->cfg.bandwidth_kbps)))
            out[kept++] = out[i];
    return kept;
}

/* Starts with the best environment that is left from the last decision. If no domain has room for
 * all that one of them wants, a second pass settles for less CPU time. */
static void next_choice(struct envmoves *s, vi_time now)
{
    bool asked = s->choice_asked;
    while (s->next_choice < (asked ? 1 : 2) * s->n_choices) {
        const struct envmove_choice *c = &s->choice[s->next_choice % s->n_choices];
        double part = s->next_choice++ < s->n_choices ? 1 : least_part(c);
        struct vi_id domains[ENVMOVE_DOMAINS], id;
        bool waits = false;
        unsigned n = paying_domains(s, c, part, domains, &waits);
        if (waits)
            break; /* a worse choice must not go first */
        if (c->gain_s <= c->cost_s)
            continue; /* the next look has its price over a link that was just measured */

        vi_rng_id(s->rng, &id);
        if (c->visits) /* or its home would take that for an order */
            envmove_mark_by_policy(&id, &c->env);
        if (n > 0 && !s->cfg.automatic) {
            envmove_tell(s, &id, &c->env,
                         "would move to another domain: its %u guests would gain %.0f CPU seconds, "
                         "and it costs %.0f",
                         c->load.guests, c->gain_s * part, c->cost_s);
            envmove_would(s, &domains[0]);
            asked = true;
            break;
        }
        if (n > 0 && envmove_lead_start(s, now, &id, &c->env, domains, n, false) == 0) {
            struct envmove_lead *l = envmove_lead_find(s, &id);

            l->cpu_part = part;
            l->speed = c->speed;
            l->least_pace = least_pace(c, part);
            envmove_tell(s, &id, &c->env,
                         "the domain is overloaded: its %u guests would gain %.0f CPU seconds, and "
                         "it costs %.0f",
                         c->load.guests, c->gain_s * part, c->cost_s);
            envmove_expect(s, (struct policy_outlook){c->load.served, part});
            s->choice_asked = true;
            return;
        }
    }
    s->choice_asked = false;
    if (asked)
        put_off(s, now);
    else
        look_again(s, now);
}

/* A move that was decided here has ended. */
void envmove_decide_ended(struct envmoves *s, vi_time now, const struct envmove_lead *l)
{
    struct envmove_tracked *t = envmove_tracked(s, &l->plan.env);
    if (t && l->phase == LEAD_MOVED && t->splits)
        t->next = now; /* so that its warning ends */

    if (l->phase == LEAD_MOVED || l->phase == LEAD_SPLIT) {
        envmove_remember(s, now, &l->plan.env);
        memset(s->shorts, 0, sizeof s->shorts); /* hosts report again if it didn't help */
        s->n_choices = 0;
        s->choice_asked = false;
        s->look_early = false;
        s->decide_wait = VI_MIN;
        s->decide_at = now + ENVMOVE_LOOK_EVERY;
    } else if (!l->by_operator && !l->for_home && s->represents)
        next_choice(s, now);
}

/* Has another domain been heard of since the latest look that may have room for an environment that
 * could leave? */
static bool room_is_heard_of(struct envmoves *s)
{
    struct vi_id domains[ENVMOVE_DOMAINS];
    bool waits = false;
    for (unsigned i = 0; i < s->n_choices && !waits; i++)
        if (paying_domains(s, &s->choice[i], 1, domains, &waits) > 0)
            return true;
    return false;
}

/* After a refusal it waits longer each time, but not once the room has gone and come again. */
static void watch_for_new_room(struct envmoves *s, vi_time now)
{
    bool is_put_off = s->n_choices && !s->look_early && now < s->decide_at;

    if (s->represents && s->cfg.automatic && is_put_off && !envmove_lead_busy(s, NULL))
        s->look_early = !room_is_heard_of(s);
}

/* If no host lacks anything, a job may still leave for cores of its own. Each host then counts with
 * the work that its cores do. Returns whether that has changed any. */
static bool count_only_cores(struct envmove_seen *seen, unsigned n)
{
    bool has_changed = false;

    for (const struct envmove_seen *h = seen; h < seen + n; h++)
        if (h->free_kb < 0 ||
            h->load.capacity_pct - h->free_pct > served_limit_pct(h->load.capacity_pct))
            return false;
    for (struct envmove_seen *h = seen; h < seen + n; h++) {
        double demand_pct = h->load.capacity_pct - h->free_pct;
        const struct served_cores cores = served_cores_of(&h->load);
        if (cores.own_pct >= cores.all_pct)
            continue;

        h->load.capacity_pct = fmax(cores.own_pct, served_work_pct(&h->load, demand_pct));
        h->free_pct = h->load.capacity_pct - demand_pct;
        h->load.cores = 0;
        has_changed = true;
    }
    return has_changed;
}

void envmove_decide_tick(struct envmoves *s, vi_time now)
{
    struct envmove_look *k;
    struct envmove_seen *seen;
    unsigned n = 0;
    if (s->deciding < 0) {
        watch_for_new_room(s, now);
        if (s->represents && (now >= s->decide_at || s->look_early) &&
            !envmove_lead_busy(s, NULL) && overloaded(s, now) &&
            (now >= s->decide_at || room_is_heard_of(s)))
            s->deciding = envmove_look_begin(s, now, NULL, NULL);
        return;
    }
    k = &s->looks[s->deciding];
    if (!k->done)
        return;
    seen = k->seen; /* the hosts that answered, without gaps */
    for (unsigned i = 0; i < k->n_hosts; i++)
        if (k->answered[i])
            seen[n++] = seen[i];

    struct may may = {s, now, seen, n, count_only_cores(seen, n)};
    struct envmove_config cfg = s->cfg;
    cfg.horizon = horizon(s);
    s->n_choices = envmove_choose(&cfg, seen, n, may_leave, &may, s->choice, ENVMOVE_CHOICES);
    s->next_choice = 0;
    envmove_look_end(s, &s->deciding);
    next_choice(s, now);
}
