/* The representative of an environment's home counts its guests in all domains, again and again.
 * It reunites an environment that is split, and brings one back that the policy has sent away.
 * Both are ordinary moves, led where the guests are. hosting.c is the other domains' part. */
#include "policy/envmove/internal.h"

#include <math.h>
#include <string.h>

#include "policy/host/host.h"
#include "policy/place/served.h"

#define CENSUS_FOR  (2 * ENVMOVE_LOOK_FOR)
#define SPLIT_AFTER 2 /* counts in a row, since one may straddle the end of a move */
#define STRANDED    3 /* returns in a row that have failed */
#define COPIES      3 /* hosts that are told the whereabouts with each count */
#define RETRY_MOST  (6 * VI_HOUR)
#define HOME        0    /* its place in a census */
#define DISPLACED   2    /* times as much CPU as abroad must await a job at a crowded home */
#define ROOMY       0.65 /* of its demand; a displaced job that gets so much at home doesn't wait */

vi_time envmove_census_period(const struct envmoves *s)
{
    return (vi_time)fmin(fmax((double)s->cfg.cooldown / 4, 5 * VI_SEC), 30 * VI_SEC);
}

/* Guests that an operator has started since the move are where they should be. */
static uint32_t seconds_since_move(const struct envmoves *s, vi_time now,
                                   const struct envmove_tracked *t)
{
    return (uint32_t)fmin(fmax((double)(envmove_wall(s, now) - t->is.at) / VI_SEC, 0), UINT32_MAX);
}

/* ---- capacity at home ---- */

/* Nodes that were made abroad may be idle only because their job hasn't begun. They need the CPUs
 * that the home lacked then, for as long as a return would wait for that job. */
static double wanted_pct(const struct envmoves *s, vi_time now, const struct envmove_tracked *t,
                         const struct envmove_tally *abroad)
{
    bool is_new = envmove_wall(s, now) - t->is.at < s->cfg.return_wait;

    return fmax(abroad->pct, is_new ? t->is.claims_pct : 0);
}

/* Without moving any other guest, with each one in its range, and a job on cores of its own. */
static bool fits(const struct envmoves *s, const struct envmove_look *k,
                 const struct envmove_tally *need, double all_pct)
{
    double kb = fmax((double)need->kb / need->guests, 1);
    double each_pct = fmin(all_pct / need->guests, envmove_largest_pct(k));
    double pct =
        fmax(fmin(policy_level(each_pct, s->cfg.range_high), envmove_largest_pct(k)), 0.01);
    double places = 0, free_kb = 0, free_pct = 0;
    bool is_job = need->busy_pct > 0 || all_pct > need->pct;

    for (const struct envmove_seen *h = k->seen; h < k->seen + k->n_hosts; h++) {
        const struct served_cores cores = served_cores_of(&h->load);
        bool wants_cores = is_job && cores.own_pct < cores.all_pct && pct <= cores.own_pct;
        double usable_pct = wants_cores ? cores.own_pct : h->load.capacity_pct;
        double room_pct = h->free_pct + served_limit_pct(usable_pct) - h->load.capacity_pct;

        places += fmax(floor(fmin((double)h->free_kb / kb, room_pct / pct)), 0);
        free_kb += (double)h->free_kb;
        free_pct += room_pct;
    }
    return places >= need->guests && free_kb >= (double)need->kb &&
           free_pct >= each_pct * need->guests;
}

/* The settings, with the link to the domain that has the guests. */
static struct envmove_config over_link(const struct envmoves *s)
{
    struct envmove_config cfg = s->cfg;

    cfg.bandwidth_kbps = envmove_link(&cfg.hooks, &s->census.of->is.domain, cfg.bandwidth_kbps);
    return cfg;
}

/* Capacity is expected to last for as long again, which must be longer than the copy takes. */
static bool has_lasted(const struct envmove_config *cfg, vi_time now,
                       const struct envmove_tracked *t, const struct envmove_tally *abroad)
{
    double copy = (double)abroad->size_kb / cfg->bandwidth_kbps * VI_SEC;
    return t->fits_since && (double)(now - t->fits_since) > fmax((double)cfg->cooldown, copy);
}

static struct envmove_load load_of(const struct envmove_tally *abroad)
{
    return (struct envmove_load){.guests = abroad->guests,
                                 .memory_kb = abroad->kb,
                                 .size_kb = abroad->size_kb,
                                 .pct = abroad->pct,
                                 .busy_pct = abroad->busy_pct,
                                 .traffic = abroad->traffic,
                                 .served = 1 - abroad->lacking};
}

/* A job gains what its hosts abroad lack, and the time in which its traffic with what has stayed at
 * home fills the link. Guests that don't compute lose next to nothing. */
static bool return_pays(const struct envmove_config *cfg, const struct envmove_tally *abroad,
                        double traffic_at_home)
{
    const struct envmove_load job = load_of(abroad);
    struct envmove_price price = envmove_price(cfg, &job);
    double filled = fmin(abroad->traffic, traffic_at_home) / cfg->bandwidth_kbps;
    double gaining_s = (double)cfg->horizon / VI_SEC - price.copy_s;

    return abroad->busy_pct <= 0 ||
           fmin(1, abroad->lacking + filled) * abroad->busy_pct / 100 * gaining_s > price.cost_s;
}

/* The part of its demand that it would get at home, beside the guests there; 0 if memory lacks. */
static double served_at_home(const struct envmove_look *k, const struct envmove_tally *need)
{
    double kb = fmax((double)need->kb / need->guests, 1), places = 0;
    double capacity_pct = 0, demand_pct = need->pct;

    for (const struct envmove_seen *h = k->seen; h < k->seen + k->n_hosts; h++) {
        places += fmax(floor((double)h->free_kb / kb), 0);
        capacity_pct += h->load.capacity_pct;
        demand_pct += h->load.capacity_pct - h->free_pct - envmove_yielding_pct(h);
    }
    return places >= need->guests ? served_part(capacity_pct, demand_pct) : 0;
}

/* Abroad it gets only what the lender's guests leave, and at home its share even of full hosts. */
static bool is_displaced(const struct envmove_tally *abroad, double at_home)
{
    return at_home > DISPLACED * (1 - abroad->lacking);
}

/* One count may have met a short peak. If the home is crowded, too, the job would slow those there,
 * and either domain may soon have capacity again. So it waits for that a while. */
static bool has_waited_enough(const struct envmoves *s, vi_time waited, double at_home)
{
    return waited > 0 && (at_home >= ROOMY || waited >= s->cfg.cooldown);
}

/* The lender is expected to need its CPUs for as long again as it has. So even over a slow link, no
 * job starves for good. */
static bool must_flee(const struct envmoves *s, vi_time now, const struct envmove_tally *abroad,
                      double at_home)
{
    vi_time since = s->census.of->displaced_since, waited = since ? now - since : 0;
    const struct envmove_load job = load_of(abroad);
    const struct envmove_config cfg = over_link(s);
    struct envmove_price price = envmove_price(&cfg, &job);
    double gaining_s = fmax((double)s->cfg.horizon, (double)waited) / VI_SEC - price.copy_s;

    return has_waited_enough(s, waited, at_home) &&
           (at_home - job.served) * abroad->busy_pct / 100 * gaining_s > price.cost_s;
}

static bool returns_by(const struct envmove_config *cfg, const struct envmove_census *c,
                       vi_time now, const struct envmove_tally *abroad)
{
    const struct envmove_tracked *t = c->of;

    return t->is.by_policy && !abroad->by_order && has_lasted(cfg, now, t, abroad) &&
           (now - t->fits_since >= cfg->return_wait ||
            return_pays(cfg, abroad, c->traffic_at_home));
}

/* Has the link measured if only its speed bars the return. */
static bool may_return(const struct envmoves *s, vi_time now, const struct envmove_tally *abroad)
{
    struct envmove_config cfg = over_link(s);
    if (returns_by(&cfg, &s->census, now, abroad))
        return true;

    cfg.bandwidth_kbps = ENVMOVE_FAST_LINK;
    if (cfg.automatic && cfg.hooks.measure && returns_by(&cfg, &s->census, now, abroad))
        (void)cfg.hooks.measure(cfg.hooks.arg, &s->census.of->is.domain);
    return false;
}

/* The guests that never leave: a head, and those that are pinned. */
static double traffic_of(const struct envmove_look *k)
{
    double sum = 0;

    for (const struct envmove_seen *h = k->seen; h < k->seen + k->n_hosts; h++)
        for (const struct envmove_guest *g = h->guest; g < h->guest + h->n; g++)
            sum += g->traffic;
    return sum;
}

/* ---- acting ---- */

static void gather_at(struct envmoves *s, vi_time now, unsigned target, const char *why,
                      struct policy_outlook outlook)
{
    struct envmove_census *c = &s->census;
    struct envmove_tracked *t = c->of;
    struct envmove_msg m = {.kind = ENVMOVE_MSG_SEND, .env = t->is.env, .peer = c->domain[target]};
    struct vi_id rep;

    t->retry_at = now + vi_backoff(t->tries++, 2 * envmove_census_period(s), RETRY_MOST);
    for (unsigned i = 0; i < c->n; i++) {
        if (i == target || !c->tally[i].guests)
            continue;

        vi_rng_id(s->rng, &m.move);
        if (t->is.by_policy)
            envmove_mark_by_policy(&m.move, &m.env);
        t->last_try = m.move;
        envmove_tell(s, &m.move, &m.env, "%s", why);
        envmove_expect(s, outlook);
        if (i == HOME)
            envmove_lead_for_home(s, now, &m, seconds_since_move(s, now, t));
        else if (s->cfg.hooks.representative(s->cfg.hooks.arg, &c->domain[i], &rep))
            envmove_send(s, now, &rep, &m);
    }
}

/* An order is completed, and never undone. The policy tries both ways in turn. */
static unsigned meeting_place(const struct envmove_census *c)
{
    const struct envmove_tracked *t = c->of;
    unsigned largest = HOME + 1;

    for (unsigned i = 0; i < c->n; i++) {
        if (!t->is.by_policy && vi_id_equal(&c->domain[i], &t->is.domain) && c->tally[i].guests)
            return i;
        if (i != HOME && c->tally[i].guests > c->tally[largest].guests)
            largest = i;
    }
    return t->is.by_policy && t->tries % 2 == !t->fits_since ? HOME : largest;
}

static struct envmove_tally sum_abroad(const struct envmove_census *c, unsigned *domains)
{
    struct envmove_tally sum = {0};

    for (const struct envmove_tally *x = c->tally + 1; x < c->tally + c->n; x++) {
        sum.guests += x->guests;
        sum.kb += x->kb;
        sum.size_kb += x->size_kb;
        sum.pct += x->pct;
        sum.busy_pct += x->busy_pct;
        sum.traffic += x->traffic;
        sum.lacking = fmax(sum.lacking, x->lacking);
        sum.by_order |= x->by_order;
        sum.moving |= x->moving;
        *domains += x->guests > 0;
    }
    return sum;
}

static void is_whole(struct envmoves *s, vi_time now, struct envmove_tracked *t, bool at_home)
{
    if (at_home || t->splits >= SPLIT_AFTER) {
        t->tries = 0;
        t->retry_at = 0;
    }
    t->is_stranded &= !at_home;
    t->splits = 0;
    t->whole = true;
    envmove_lead_forget_split(s, now, &t->is.env);
}

static void judge(struct envmoves *s, vi_time now, const struct envmove_look *capacity)
{
    const struct envmove_census *c = &s->census;
    struct envmove_tracked *t = c->of;
    unsigned domains = c->tally[HOME].guests > 0;
    struct envmove_tally abroad = sum_abroad(c, &domains);
    bool complete = c->answered == (1U << c->n) - 1;
    const struct envmove_hooks *h = &s->cfg.hooks;

    t->whole = false;
    if (domains > 1 && h->has_several_jobs && h->has_several_jobs(h->arg, &t->is.env)) {
        is_whole(s, now, t, false);
        return;
    }
    if (abroad.moving || c->tally[HOME].moving || envmove_lead_busy(s, &t->is.env))
        return;
    if (abroad.guests && !fits(s, capacity, &abroad, wanted_pct(s, now, t, &abroad)))
        t->fits_since = 0;
    else if (abroad.guests && !t->fits_since)
        t->fits_since = now;

    if (domains > 1) {
        t->splits++;
        t->at_home = c->tally[HOME].guests;
        t->abroad = abroad.guests;
    } else if (complete) {
        is_whole(s, now, t, !abroad.guests);
    }

    double at_home = abroad.guests ? served_at_home(capacity, &abroad) : 0;
    if (!t->is.by_policy || abroad.by_order || !is_displaced(&abroad, at_home))
        t->displaced_since = 0;
    else if (!t->displaced_since)
        t->displaced_since = now;

    t->is_stranded = domains == 1 && abroad.guests && t->tries >= STRANDED &&
                     (may_return(s, now, &abroad) || must_flee(s, now, &abroad, at_home));
    if (!s->cfg.automatic || now < t->retry_at || !abroad.guests)
        return;
    if (domains > 1 && t->splits >= SPLIT_AFTER)
        gather_at(s, now, meeting_place(c), "it is split, and is being reunited",
                  (struct policy_outlook){0});
    else if (may_return(s, now, &abroad))
        gather_at(s, now, HOME, "its home has capacity again, so it returns",
                  (struct policy_outlook){1 - abroad.lacking, 1});
    else if (must_flee(s, now, &abroad, at_home))
        gather_at(s, now, HOME, "the other domain needs its CPUs, so it returns",
                  (struct policy_outlook){1 - abroad.lacking, at_home});
}

/* ---- counting: first the guests here, then this domain's capacity; meanwhile other domains ----
 */

void envmove_census_end(struct envmoves *s)
{
    envmove_look_end(s, &s->census.look);
    s->census.of = NULL;
}

static void begin(struct envmoves *s, vi_time now, struct envmove_tracked *t)
{
    struct envmove_census *c = &s->census;
    struct envmove_env e;

    *c = (struct envmove_census){
        .question = vi_rng_u64(s->rng), .until = now + CENSUS_FOR, .look = -1};
    c->n = 1 + s->cfg.hooks.domains(s->cfg.hooks.arg, &t->is.env, 0, -INFINITY, c->domain + 1,
                                    ENVMOVE_DOMAINS);
    if (c->n == 1 || !s->cfg.hooks.env(s->cfg.hooks.arg, &t->is.env, &e)) {
        t->fits_since = t->displaced_since = 0;
        t->is_stranded = false;
        return;
    }

    c->domain[HOME] = e.home;
    if ((c->look = envmove_look_begin(s, now, &t->is.env, NULL)) >= 0)
        c->of = t;
}

static void ask_domains(struct envmoves *s, vi_time now, struct envmove_census *c)
{
    const struct vi_id none = {0};
    const struct envmove_msg m = {.kind = ENVMOVE_MSG_COUNT,
                                  .move = c->of->is_stranded ? c->of->last_try : none,
                                  .n = c->question,
                                  .env = c->of->is.env,
                                  .flag = c->of->whole};
    struct vi_id rep;

    c->next = now + ENVMOVE_AGAIN;
    for (unsigned i = HOME + 1; i < c->n; i++)
        if (!(c->answered >> i & 1) &&
            s->cfg.hooks.representative(s->cfg.hooks.arg, &c->domain[i], &rep))
            envmove_send(s, now, &rep, &m);
}

void envmove_census_message(struct envmoves *s, const struct vi_id *domain,
                            const struct envmove_msg *m)
{
    struct envmove_census *c = &s->census;

    for (unsigned i = HOME + 1; c->of && m->n == c->question && i < c->n; i++)
        if (vi_id_equal(&c->domain[i], domain)) {
            c->tally[i] = m->tally;
            c->answered |= 1U << i;
        }
}

static void go_on(struct envmoves *s, vi_time now, struct envmove_census *c)
{
    const struct envmove_look *k = &s->looks[c->look];

    if (now >= c->next)
        ask_domains(s, now, c);
    if (k->done && !(c->answered & 1U << HOME)) {
        c->tally[HOME] = envmove_count(s, k, seconds_since_move(s, now, c->of));
        c->traffic_at_home = traffic_of(k);
        c->answered |= 1U << HOME;
        envmove_look_end(s, &c->look);
        if ((c->look = envmove_look_begin(s, now, NULL, NULL)) < 0)
            envmove_census_end(s);
    } else if (k->done && (c->answered == (1U << c->n) - 1 || now >= c->until)) {
        for (unsigned i = 0; i < k->n_hosts && i < COPIES; i++)
            envmove_whereabouts_tell(s, now, &c->of->is.env, &k->host[i]);
        judge(s, now, k);
        envmove_census_end(s);
    }
}

static void attend(struct envmoves *s, vi_time now, struct envmove_tracked *t)
{
    struct vi_id rep;

    t->next = now + envmove_census_period(s);
    if (!envmove_may_be_abroad(s, &t->is.env)) {
        t->fits_since = t->displaced_since = 0;
        is_whole(s, now, t, true);
    } else if (s->represents) {
        begin(s, now, t);
    } else {
        *t = (struct envmove_tracked){.is = t->is, .next = t->next};
        if (s->cfg.hooks.representative(s->cfg.hooks.arg, NULL, &rep))
            envmove_whereabouts_tell(s, now, &t->is.env, &rep);
    }
}

void envmove_census_tick(struct envmoves *s, vi_time now)
{
    if (s->census.of)
        go_on(s, now, &s->census);
    for (unsigned i = 0; i < s->n_tracked && !s->census.of; i++) {
        struct envmove_tracked *t = &s->tracked[s->next_tracked++ % s->n_tracked];
        if (now >= t->next)
            attend(s, now, t);
    }
}

const struct vi_id *envmove_stranded(const struct envmoves *s, vi_time now)
{
    for (const struct envmove_tracked *t = s->tracked; t < s->tracked + s->n_tracked; t++)
        if (t->is_stranded)
            return &t->is.env;
    return now < s->stranded.until ? &s->stranded.env : NULL;
}

bool envmove_split_next(const struct envmoves *s, unsigned *pos, struct envmove_split *out)
{
    while (*pos < s->n_tracked) {
        const struct envmove_tracked *t = &s->tracked[(*pos)++];
        *out = (struct envmove_split){t->is.env, t->at_home, t->abroad};
        if (t->splits >= SPLIT_AFTER)
            return true;
    }
    return false;
}
