/* The room: a representative that is asked to accept an environment.
 *
 * LOOKING asks how its domain's hosts are, and a plan is made. SHIFTING moves small guests of the
 * domain to make room. LEASING gets a lease from every host that will get a guest. CHECKING looks
 * again whether the other domain is within its limits. All leases exist by then, so if two
 * representatives did this at the same time, both see what the other has reserved. Then the phase
 * is ROOM, as long as the lead keeps asking. If something fails, it makes a new plan, up to
 * ENVMOVE_TRIES times, and then refuses. It also plans again if a guest fails its trial.
 *
 * A domain gets ENVMOVE_ROOMS_EACH rooms at a time, its limits in total, and a number of shifts per
 * hour. A room that isn't used is taken back after ENVMOVE_ASK_FOR. */
#include "policy/envmove/internal.h"

#include <math.h>
#include <stdio.h>
#include <string.h>

#include "peer/base/err.h"
#include "peer/base/move_words.h"
#include "peer/base/phrases.h"
#include "policy/host/host.h"
#include "policy/place/blocks.h"
#include "policy/place/served.h"

#define DROPPED_WITHIN (250 * VI_MSEC)

static struct envmove_room *find(struct envmoves *s, const struct vi_id *move)
{
    for (unsigned i = 0; i < ENVMOVE_ROOMS; i++)
        if (s->room[i].used && vi_id_equal(&s->room[i].move, move))
            return &s->room[i];
    return NULL;
}

static void phase(struct envmoves *s, vi_time now, struct envmove_room *r, enum envmove_phase p,
                  const char *why)
{
    if (why)
        snprintf(r->why, sizeof r->why, "%s", why);
    if (r->phase != p)
        envmove_tell(s, &r->move, &r->plan.env, "asked for room: %s%s%s",
                     move_phase_words(envmove_phase_text(p)), r->why[0] ? ": " : "", r->why);
    if (p == ROOM_ROOM)
        envmove_remember(s, now, &r->plan.env);
    r->phase = p;
    r->entered = r->next = now;
    envmove_look_end(s, &r->look);
}

static void answer(struct envmoves *s, vi_time now, const struct vi_id *to,
                   const struct envmove_msg *asked, enum envmove_kind kind, const char *why)
{
    struct envmove_msg m = {
        .kind = kind, .move = asked->move, .n = asked->n, .round = asked->round};
    snprintf(m.why, sizeof m.why, "%s", why);
    envmove_send(s, now, to, &m);
}

/* ---- leases ---- */

static void drop(struct envmoves *s, vi_time now, struct envmove_room *r)
{
    struct envmove_msg m = {.kind = ENVMOVE_MSG_DROP, .move = r->move};
    for (unsigned i = 0; i < r->plan.n; i++)
        if (!vi_id_is_zero(&r->place[i].host)) {
            m.guest = r->plan.g[i].uuid;
            envmove_send(s, now, &r->place[i].host, &m);
            memset(&r->place[i], 0, sizeof r->place[i]);
        }
}

/* Its leases end with their terms, or the guests' hosts renew them. */
static void forget(struct envmoves *s, struct envmove_room *r)
{
    envmove_look_end(s, &r->look);
    r->used = false;
}

static void refuse(struct envmoves *s, vi_time now, struct envmove_room *r, const char *why)
{
    char text[ENVMOVE_WHY];
    snprintf(text, sizeof text, "%s", why); /* `why` may point to r->why itself */
    drop(s, now, r);
    phase(s, now, r, ROOM_REFUSED, text);
}

static void ask_lease(struct envmoves *s, vi_time now, struct envmove_room *r, unsigned i)
{
    const struct envmove_moving *g = &r->plan.g[i];
    struct envmove_msg m = {.kind = ENVMOVE_MSG_LEASE,
                            .move = r->move,
                            .env = r->plan.env,
                            .home = r->home,
                            .guest = g->uuid,
                            .peer = g->from,
                            .kb = g->kb,
                            .pct = r->crowds ? 0 : g->pct};
    m.n = envmove_asking(&r->place[i].asked, now);
    envmove_send(s, now, &r->place[i].host, &m);
}

/* A look that overtook the DROPs would count the room's own leases as taken. */
static void look_again(struct envmoves *s, vi_time now, struct envmove_room *r, const char *why)
{
    drop(s, now, r);
    phase(s, now, r, ROOM_LOOKING, why);
    r->next = now + DROPPED_WITHIN;
}

static void plan_again(struct envmoves *s, vi_time now, struct envmove_room *r, const char *why)
{
    if (++r->tries >= ENVMOVE_TRIES)
        refuse(s, now, r, why);
    else
        look_again(s, now, r, why);
}

/* Returns how long the room is certain from now on: until the first of its leases can't be trusted
 * any more. */
static vi_time sure(const struct envmove_room *r, vi_time now)
{
    vi_time left = ENVMOVE_TRUSTED;
    for (unsigned i = 0; i < r->plan.n; i++) {
        vi_time of = r->place[i].leased_at + ENVMOVE_TRUSTED - now;
        if (!r->place[i].leased || of < 0)
            return 0;
        left = of < left ? of : left;
    }
    return left;
}

/* ---- planning ---- */

static unsigned budget(struct envmoves *s, vi_time now, const struct vi_id *domain, unsigned used)
{
    unsigned oldest = 0;
    for (unsigned i = 0; i < ENVMOVE_BUDGETS; i++) {
        if (vi_id_equal(&s->budget[i].domain, domain) && now - s->budget[i].since < VI_HOUR) {
            s->budget[i].n += used;
            return s->budget[i].n < s->cfg.shifts_hour ? s->cfg.shifts_hour - s->budget[i].n : 0;
        }
        if (s->budget[i].since < s->budget[oldest].since)
            oldest = i;
    }
    s->budget[oldest].domain = *domain;
    s->budget[oldest].since = now;
    s->budget[oldest].n = used;
    return s->cfg.shifts_hour;
}

/* All hosts that were looked at, except perhaps this one, have guests of that home domain. So
 * further hosts may have some, too, and nobody knows how many. */
static bool uncounted(const struct envmove_room *r, const struct envmove_look *k)
{
    unsigned n = 0;
    for (unsigned i = 0; i < k->n_hosts; i++)
        n += k->answered[i] && k->seen[i].of_home.guests > 0;
    return !r->at_home && n >= ENVMOVE_HOSTS - 1;
}

/* False: why names the limit. */
static bool within_limits(const struct envmoves *s, const struct envmove_room *r,
                          const struct envmove_look *k, bool with_asked, char why[ENVMOVE_WHY])
{
    struct place_limits sum = {0};
    for (unsigned i = 0; i < k->n_hosts; i++)
        if (k->answered[i]) {
            sum.guests += k->seen[i].of_home.guests;
            sum.kb += k->seen[i].of_home.kb;
            sum.pct += k->seen[i].of_home.pct;
        }
    for (unsigned i = 0; with_asked && i < r->plan.n; i++) {
        sum.guests++;
        sum.kb += r->plan.g[i].kb;
        sum.pct += r->plan.g[i].pct;
    }
    place_name_limit(s->cfg.domain, &r->limits, &sum, why, ENVMOVE_WHY);
    return r->at_home || !place_filter_lender(&r->limits, &sum);
}

/* Each guest counts with what it must be allocated, so that none is packed so tightly that it is
 * out of its range at once. Two kinds of guests aren't shifted: those of the environment itself,
 * and those of an environment that another domain is moving now. Their hosts refuse, and a new plan
 * is made. */
static unsigned bins_of(const struct envmoves *s, struct envmove_room *r,
                        const struct envmove_look *k, struct envmove_bin *bins)
{
    unsigned n = 0;
    for (unsigned i = 0; i < k->n_hosts; i++) {
        const struct envmove_seen *e = &k->seen[i];
        struct envmove_bin *b = &bins[n];
        if (!k->answered[i])
            continue;
        r->bins[n++] = k->host[i];
        b->is = (struct place_host){k->host[i], .load = e->load};
        b->is.load.draining = false; /* the answer is newer, and then offers nothing */
        b->is.load.free_kb = e->free_kb > 0 ? (uint64_t)e->free_kb : 0;
        b->is.load.demand_pct = e->load.capacity_pct - e->free_pct;
        b->arrivals = s->cfg.arrivals;
        b->n = e->n < ENVMOVE_SEEN ? e->n : ENVMOVE_SEEN;
        memcpy(b->guest, e->guest, b->n * sizeof e->guest[0]);
        for (unsigned g = 0; g < b->n; g++) {
            b->guest[g].pct = policy_level(e->guest[g].pct, s->cfg.range_high);
            b->is.load.demand_pct += b->guest[g].pct - e->guest[g].pct;
        }
    }
    return n;
}

static bool are_alike(const struct envmove_item *a, const struct envmove_item *b)
{
    return a->kb == b->kb && vi_id_is_zero(&a->former) && a->pct >= SERVED_ENOUGH * b->pct &&
           b->pct >= SERVED_ENOUGH * a->pct &&
           !memcmp(a->is_barred, b->is_barred, sizeof a->is_barred);
}

/* The guests are listed host by host. Those that shared a host talk most, and share one again. */
static void keep_neighbours(struct envmove_plan *plan, const struct envmove_item *items, unsigned n,
                            const struct policy_rules *rules)
{
    for (unsigned i = 0; rules && i < rules->n; i++)
        if (vi_id_equal(&rules->rule[i].env, &items[0].env))
            return;
    for (unsigned i = 0; i < n; i++)
        if (!are_alike(&items[i], &items[0]))
            return;
    place_in_blocks(plan->place, n);
}

static void describe_places(struct envmove_room *r, const struct envmove_look *k)
{
    for (unsigned h = 0; h < k->n_hosts; h++) {
        const struct envmove_seen *e = &k->seen[h];
        double pct = 0;

        for (unsigned i = 0; i < r->plan.n; i++)
            pct += vi_id_equal(&r->place[i].host, &k->host[h]) ? r->plan.g[i].pct : 0;
        for (struct envmove_place *p = r->place; p < r->place + r->plan.n; p++)
            if (vi_id_equal(&p->host, &k->host[h]))
                p->offered = (struct envmove_offered){e->load.speed, envmove_sharing_with(e, pct),
                                                      served_limit_pct(e->load.capacity_pct)};
    }
}

/* A job may get next to nothing abroad. So even a home without free CPUs takes it back, if an
 * operator says so, or if the census has found it displaced or split. A job that takes turns may
 * join its other part in any domain, because the queue gives it its CPUs. */
static bool may_crowd(struct envmoves *s, const struct envmove_room *r)
{
    const struct envmove_tracked *t = envmove_tracked(s, &r->plan.env);
    bool is_ordered = !envmove_is_marked(&r->move, &r->plan.env);

    return envmove_has_turn(s, &r->plan.env) ||
           (r->at_home && (is_ordered || (t && (t->displaced_since || t->splits))));
}

/* Why one of the room's places is barred; NULL: none is. */
static const char *barred_place(const struct envmoves *s, vi_time now, const struct envmove_room *r)
{
    const char *why = NULL;

    for (unsigned i = 0; !why && i < r->plan.n; i++)
        why = envmove_barred(s, now, &r->plan.env, &r->plan.g[i].uuid, &r->place[i].host);
    return why;
}

/* The CPUs that are kept for a job may be in use until its nodes come, so only memory is leased. */
static bool follow_turn(struct envmoves *s, vi_time now, struct envmove_room *r)
{
    const struct envmove_hooks *h = &s->cfg.hooks;
    struct vi_id hosts[ENVMOVE_GUESTS];
    if (!h->turn || h->turn(h->arg, &r->plan.env, hosts) != (int)r->plan.n)
        return false;

    memset(r->place, 0, sizeof r->place);
    for (unsigned i = 0; i < r->plan.n; i++)
        r->place[i].host = hosts[i];
    r->crowds = true;
    if (barred_place(s, now, r))
        refuse(s, now, r, barred_place(s, now, r));
    else
        phase(s, now, r, ROOM_LEASING, "");
    return true;
}

/* Bars each item from the hosts where it has failed, or with `of_all` where any has. Returns the
 * reason of a bar, or NULL if there is none. */
static const char *bar_items(const struct envmoves *s, vi_time now, const struct envmove_room *r,
                             struct envmove_item *items, unsigned n_bins, bool of_all)
{
    const char *first = NULL;

    for (unsigned b = 0; b < n_bins; b++) {
        const char *why = envmove_barred(s, now, &r->plan.env, NULL, &r->bins[b]);

        first = first ? first : why;
        for (struct envmove_item *it = items; it < items + r->plan.n; it++)
            it->is_barred[b] =
                why && (of_all || envmove_barred(s, now, &it->env, &it->guest, &r->bins[b]));
    }
    return first;
}

/* A job's guests are mostly alike. So the first choice is to avoid all hosts where one has failed,
 * which spares the others their own failures. */
static int find_places(struct envmoves *s, vi_time now, struct envmove_room *r,
                       struct envmove_bin *bins, unsigned n_bins, struct envmove_item *items,
                       unsigned shifts, char why[ENVMOVE_WHY])
{
    const struct policy_rules *rules =
        s->cfg.hooks.rules ? s->cfg.hooks.rules(s->cfg.hooks.arg) : NULL;
    const char *bar = bar_items(s, now, r, items, n_bins, true);
    int err =
        envmove_plan(&r->shifts, bins, n_bins, items, r->plan.n, shifts, rules, why, ENVMOVE_WHY);

    if (err && bar) {
        (void)bar_items(s, now, r, items, n_bins, false);
        err = envmove_plan(&r->shifts, bins, n_bins, items, r->plan.n, shifts, rules, why,
                           ENVMOVE_WHY);
        snprintf(why, ENVMOVE_WHY, "%s", bar);
    }
    if (!err)
        keep_neighbours(&r->shifts, items, r->plan.n, rules);
    return err;
}

static void plan(struct envmoves *s, vi_time now, struct envmove_room *r)
{
    static struct envmove_bin bins[ENVMOVE_HOSTS];
    const struct envmove_look *k = &s->looks[r->look];
    struct envmove_item items[ENVMOVE_GUESTS] = {0};
    char why[ENVMOVE_WHY] = "";
    unsigned n = bins_of(s, r, k, bins), most = budget(s, now, &r->domain, 0);
    most = most < s->cfg.shifts_most ? most : s->cfg.shifts_most;
    if (uncounted(r, k)) {
        refuse(s, now, r,
               "guests of its home domain are on more hosts than can be looked at: they can't be "
               "counted");
        return;
    }
    if (!within_limits(s, r, k, true, why)) {
        refuse(s, now, r, why);
        return;
    }
    if (follow_turn(s, now, r))
        return;

    for (unsigned i = 0; i < r->plan.n; i++) {
        items[i].guest = r->plan.g[i].uuid;
        items[i].env = r->plan.env;
        items[i].former = s->cfg.hooks.former_host
                              ? s->cfg.hooks.former_host(s->cfg.hooks.arg, &items[i].guest)
                              : (struct vi_id){0};
        items[i].kb = r->plan.g[i].kb;
        items[i].pct =
            fmin(policy_level(r->plan.g[i].pct, s->cfg.range_high), envmove_largest_pct(k));
    }
    int err = find_places(s, now, r, bins, n, items, most, why);

    /* A host may refuse CPUs that the look has shown, until it has evaluated its guests again. */
    r->crowds = (err || r->tries > 0) && may_crowd(s, r);
    if (err && r->crowds) {
        for (unsigned i = 0; i < r->plan.n; i++)
            items[i].crowds = true;
        err = find_places(s, now, r, bins, n, items, 0, why);
    }
    if (err) {
        refuse(s, now, r, why);
        return;
    }
    memset(r->place, 0, sizeof r->place);
    for (unsigned i = 0; i < r->plan.n; i++)
        r->place[i].host = r->bins[r->shifts.place[i]];
    describe_places(r, k);
    memset(r->shifted, 0, sizeof r->shifted);
    r->shift_failed = false;
    (void)budget(s, now, &r->domain, r->shifts.n_shifts);
    phase(s, now, r, r->shifts.n_shifts ? ROOM_SHIFTING : ROOM_LEASING, "");
}

/* If two rooms of a domain took their leases at once, each would count the other's against the
 * limits, and both might refuse. */
static bool must_wait(const struct envmoves *s, const struct envmove_room *r)
{
    for (const struct envmove_room *o = s->room; o < s->room + ENVMOVE_ROOMS; o++)
        if (o->used && vi_id_equal(&o->domain, &r->domain) &&
            (o->look >= 0 || o->phase == ROOM_LEASING || o->phase == ROOM_CHECKING))
            return true;
    return false;
}

static void looking(struct envmoves *s, vi_time now, struct envmove_room *r)
{
    if (r->look < 0 && now >= r->next && !must_wait(s, r))
        r->look = envmove_look_begin(s, now, NULL, &r->home);
    else if (r->look >= 0 && s->looks[r->look].done)
        plan(s, now, r);
}

/* ---- making room ---- */

/* A shift waits for earlier ones that free its place, and until its host can begin another one. */
static bool may_begin(const struct envmoves *s, const struct envmove_room *r, unsigned i)
{
    unsigned to_host = 0;
    for (unsigned k = 0; k < r->shifts.n_shifts; k++)
        to_host += r->shifted[k] == ENVMOVE_DOING && r->shifts.shift[k].to == r->shifts.shift[i].to;
    if (to_host >= s->cfg.per_host)
        return false;
    for (unsigned k = 0; k < i; k++)
        if (r->shifted[k] != ENVMOVE_DONE &&
            (r->shifts.shift[k].from == r->shifts.shift[i].to ||
             vi_id_equal(&r->shifts.shift[k].guest, &r->shifts.shift[i].guest)))
            return false;
    return true;
}

static void shifting(struct envmoves *s, vi_time now, struct envmove_room *r)
{
    unsigned doing = 0, left = 0;
    if (now - r->entered > ENVMOVE_SHIFT_FOR) {
        plan_again(s, now, r, "making room takes too long");
        return;
    }
    for (unsigned i = 0; i < r->shifts.n_shifts; i++)
        doing += r->shifted[i] == ENVMOVE_DOING;
    if (r->shift_failed && doing == 0) {
        plan_again(s, now, r, r->why);
        return;
    }
    for (unsigned i = 0; i < r->shifts.n_shifts; i++) {
        const struct envmove_shift *x = &r->shifts.shift[i];
        struct envmove_msg m = {
            .kind = ENVMOVE_MSG_SHIFT, .move = r->move, .guest = x->guest, .peer = r->bins[x->to]};
        if (r->shifted[i] == ENVMOVE_DONE)
            continue;
        left++;
        if (r->shifted[i] == ENVMOVE_TO_DO &&
            (r->shift_failed || doing >= s->cfg.links || !may_begin(s, r, i)))
            continue;
        doing += r->shifted[i] == ENVMOVE_TO_DO;
        if (r->shifted[i] == ENVMOVE_DOING && now - r->shift_at[i] < 2 * ENVMOVE_AGAIN)
            continue;
        r->shifted[i] = ENVMOVE_DOING;
        r->shift_at[i] = now;
        envmove_send(s, now, &r->bins[x->from], &m);
    }
    if (left == 0)
        phase(s, now, r, ROOM_LEASING, "");
}

static void shifted(vi_time now, struct envmove_room *r, const struct vi_id *from,
                    const struct envmove_msg *m)
{
    for (unsigned i = 0; r->phase == ROOM_SHIFTING && i < r->shifts.n_shifts; i++)
        if (r->shifted[i] == ENVMOVE_DOING && vi_id_equal(&r->shifts.shift[i].guest, &m->guest) &&
            vi_id_equal(&r->bins[r->shifts.shift[i].from], from)) {
            if (m->err) {
                r->shift_failed = true;
                r->next = now;
                memcpy(r->why, m->why, sizeof r->why);
            }
            r->shifted[i] = m->err ? ENVMOVE_TO_DO : ENVMOVE_DONE;
        }
}

/* ---- leases, limits ---- */

static void leasing(struct envmoves *s, vi_time now, struct envmove_room *r)
{
    unsigned left = 0;
    for (unsigned i = 0; i < r->plan.n; i++)
        left += !r->place[i].leased;
    if (left == 0) {
        phase(s, now, r, r->at_home ? ROOM_ROOM : ROOM_CHECKING, "");
        if (!r->room_at)
            r->room_at = now;
        return;
    }
    if (now - r->entered > ENVMOVE_LEASE_FOR) {
        plan_again(s, now, r, "a host that has room doesn't answer");
        return;
    }
    if (now < r->next)
        return;
    r->next = now + ENVMOVE_AGAIN;
    for (unsigned i = 0; i < r->plan.n; i++)
        if (!r->place[i].leased)
            ask_lease(s, now, r, i);
}

static void checking(struct envmoves *s, vi_time now, struct envmove_room *r)
{
    if (r->look < 0) {
        r->look = envmove_look_begin(s, now, NULL, &r->home);
        return;
    }
    if (!s->looks[r->look].done)
        return;
    if (!envmove_look_whole(&s->looks[r->look])) {
        /* a host that doesn't answer may have more of their guests */
        envmove_look_end(s, &r->look);
        if (++r->looks >= ENVMOVE_TRIES)
            refuse(s, now, r, "not all hosts have said which guests of its home domain they have");
        return;
    }

    char why[ENVMOVE_WHY];
    if (within_limits(s, r, &s->looks[r->look], false, why))
        phase(s, now, r, ROOM_ROOM, "");
    else
        refuse(s, now, r, why);
}

static void keep(struct envmoves *s, vi_time now, struct envmove_room *r)
{
    if (now - r->room_at > ENVMOVE_ASK_FOR) {
        refuse(s, now, r, "the room was reserved for too long and not used");
        return;
    }
    if (now < r->next)
        return;
    r->next = now + ENVMOVE_RENEW / 2;
    for (unsigned i = 0; i < r->plan.n; i++)
        ask_lease(s, now, r, i);
}

static void lease_answered(struct envmoves *s, vi_time now, struct envmove_room *r,
                           const struct vi_id *from, const struct envmove_msg *m)
{
    vi_time asked;
    for (unsigned i = 0; i < r->plan.n; i++) {
        struct envmove_place *p = &r->place[i];
        if (!vi_id_equal(&r->plan.g[i].uuid, &m->guest) || !vi_id_equal(&p->host, from) ||
            !envmove_answered(&p->asked, m->n, &asked))
            continue;
        if (m->kind == ENVMOVE_MSG_LEASED) {
            p->leased = true;
            p->leased_at = asked;
        } else if (r->phase == ROOM_LEASING) {
            plan_again(s, now, r, m->why);
            return;
            /* this lease isn't certain any more, so the room isn't confirmed from now on */
        } else
            p->leased = false;
    }
}

static void trial_failed(struct envmoves *s, vi_time now, struct envmove_room *r,
                         const struct envmove_msg *m)
{
    envmove_bar(s, now, r, m);

    bool has_leases = r->phase != ROOM_LOOKING && r->phase != ROOM_SHIFTING;
    if (!has_leases || !barred_place(s, now, r))
        return;
    if (++r->replans > ENVMOVE_REPLANS)
        refuse(s, now, r, m->why);
    else
        look_again(s, now, r, m->why);
}

/* ---- asked ---- */

static const char *why_unknown(struct envmoves *s, const struct vi_id *domain)
{
    const struct envmove_hooks *h = &s->cfg.hooks;
    const char *limit = h->shuts_out ? h->shuts_out(h->arg, domain) : NULL;

    if (limit)
        return limit;
    return "the environment " PHRASE_ENV_UNKNOWN ", or may not be there; try again in a moment";
}

static const char *unfit(struct envmoves *s, const struct envmove_msg *m,
                         const struct vi_id *domain, struct envmove_env *env,
                         char text[ENVMOVE_WHY])
{
    unsigned of_domain = 0;
    for (unsigned i = 0; i < ENVMOVE_ROOMS; i++)
        of_domain += s->room[i].used && s->room[i].phase != ROOM_REFUSED &&
                     vi_id_equal(&s->room[i].domain, domain);
    if (of_domain >= ENVMOVE_ROOMS_EACH) {
        snprintf(text, ENVMOVE_WHY,
                 "another environment of your domain is moving here already, and the limit is %d",
                 ENVMOVE_ROOMS_EACH);
        return text;
    }
    if (!s->cfg.hooks.env(s->cfg.hooks.arg, &m->plan.env, env))
        return why_unknown(s, domain);
    if (!env->allowed)
        return "the environment may not be here";
    if (s->cfg.hooks.allows && !s->cfg.hooks.allows(s->cfg.hooks.arg, &m->plan.env, domain))
        return "the environment may not be in your domain";

    const struct place_limits asked = {.guests = m->plan.n};
    if (!env->at_home && place_filter_lender(&env->limits, &asked)) {
        place_name_limit(s->cfg.domain, &env->limits, &asked, text, ENVMOVE_WHY);
        return text;
    }
    return NULL;
}

/* The lead asks again for these guests, so it doesn't use their old places. Drop them, or they
 * would be counted twice. */
static void drop_again(struct envmoves *s, vi_time now, const struct envmove_room *r,
                       const struct envmove_msg *m)
{
    struct envmove_msg d = {.kind = ENVMOVE_MSG_DROP, .move = r->move};
    if (!vi_id_equal(&r->move, &m->move))
        return; /* an old room, whose place is needed */
    for (unsigned i = 0; i < r->plan.n; i++)
        for (unsigned k = 0; k < m->plan.n; k++)
            if (vi_id_equal(&r->plan.g[i].uuid, &m->plan.g[k].uuid) &&
                !vi_id_is_zero(&r->place[i].host)) {
                d.guest = r->plan.g[i].uuid;
                envmove_send(s, now, &r->place[i].host, &d);
            }
}

static void begin(struct envmoves *s, vi_time now, const struct vi_id *from,
                  const struct vi_id *domain, const struct envmove_msg *m)
{
    struct envmove_room *r = find(s, &m->move);
    struct envmove_env env = {0};
    char text[ENVMOVE_WHY];
    const char *why;
    for (unsigned i = 0; i < ENVMOVE_ROOMS; i++)
        if (s->room[i].used && &s->room[i] != r && vi_id_equal(&s->room[i].domain, domain) &&
            now - s->room[i].heard > ENVMOVE_ANSWER)
            forget(s, &s->room[i]); /* nobody asks for it any more */
    for (unsigned i = 0; i < ENVMOVE_ROOMS && !r; i++)
        if (!s->room[i].used)
            r = &s->room[i];
    for (unsigned i = 0; i < ENVMOVE_ROOMS && !r; i++)
        if (s->room[i].phase == ROOM_REFUSED)
            r = &s->room[i];
    if (!r) {
        snprintf(text, sizeof text, "%d environments are moving here already, which is the most",
                 ENVMOVE_ROOMS);
        answer(s, now, from, m, ENVMOVE_MSG_REFUSE, text);
        return;
    }
    if (r->used) {
        envmove_look_end(s, &r->look);
        drop_again(s, now, r, m);
    } else
        r->look = -1;
    r->used = false; /* a room of an earlier round doesn't count against this one */
    why = unfit(s, m, domain, &env, text);
    if (why) {
        answer(s, now, from, m, ENVMOVE_MSG_REFUSE, why);
        return;
    }
    if (m->round == 0)
        envmove_bars_review(s, &m->plan.env, m->plan.version);
    memset(r, 0, sizeof *r);
    r->used = true;
    r->move = m->move;
    r->lead = *from;
    r->domain = *domain;
    r->home = env.home;
    r->at_home = env.at_home;
    r->limits = env.limits;
    r->plan = m->plan;
    for (unsigned i = 0; i < r->plan.n; i++)
        memset(&r->plan.g[i].to, 0, sizeof r->plan.g[i].to);
    r->round = m->round;
    r->since = r->heard = now;
    r->look = -1;
    phase(s, now, r, ROOM_LOOKING, "");
    answer(s, now, from, m, ENVMOVE_MSG_WAIT, "looking for room");
}

static void say_room(struct envmoves *s, vi_time now, struct envmove_room *r,
                     const struct envmove_msg *asked)
{
    struct envmove_msg m = {.kind = ENVMOVE_MSG_ROOM,
                            .move = r->move,
                            .n = asked->n,
                            .round = r->round,
                            .plan = r->plan};
    m.left = sure(r, now);
    m.flag = r->round == 0 && r->plan.version;
    m.plan.version = 0;
    m.n_offered = r->plan.n;
    for (unsigned i = 0; i < r->plan.n; i++) {
        m.plan.g[i].to = r->place[i].host;
        m.offered[i] = r->place[i].offered;
    }
    envmove_send(s, now, &r->lead, &m);
}

static void asked(struct envmoves *s, vi_time now, const struct vi_id *from,
                  const struct envmove_msg *m)
{
    struct envmove_room *r = find(s, &m->move);
    struct vi_id domain;
    if (s->cfg.hooks.kin(s->cfg.hooks.arg, from, &domain) != ENVMOVE_FOREIGN)
        return;
    if (r && !vi_id_equal(&r->domain, &domain))
        return; /* only the domain that asked may use it */
    /* The lead's next attempt has the same id and round. An earlier question is only late. */
    bool is_next_attempt = r && r->is_given_back && now - r->entered > ENVMOVE_BACKS_OFF / 2;
    if (!r || m->round > r->round || is_next_attempt) {
        if (s->represents)
            begin(s, now, from, &domain, m);
        return;
    }
    if (m->round < r->round)
        return;
    r->lead = *from;
    r->heard = now;
    if (r->phase == ROOM_REFUSED)
        answer(s, now, from, m, ENVMOVE_MSG_REFUSE, r->why);
    else if (r->phase == ROOM_ROOM && sure(r, now) > ENVMOVE_MARGIN)
        say_room(s, now, r, m);
    else
        answer(s, now, from, m, ENVMOVE_MSG_WAIT, envmove_phase_text(r->phase));
}

void envmove_room_message(struct envmoves *s, vi_time now, const struct vi_id *from,
                          const struct envmove_msg *m)
{
    struct envmove_room *r = find(s, &m->move);
    struct vi_id domain;
    if (m->kind == ENVMOVE_MSG_ASK) {
        asked(s, now, from, m);
        return;
    }
    if (!r)
        return;

    bool is_open_to_sender = s->cfg.hooks.kin(s->cfg.hooks.arg, from, &domain) == ENVMOVE_FOREIGN &&
                             vi_id_equal(&domain, &r->domain) && r->phase != ROOM_REFUSED;
    if (m->kind == ENVMOVE_MSG_BACK && is_open_to_sender && m->n) { /* all `n` guests have come */
        forget(s, r);
    } else if (m->kind == ENVMOVE_MSG_BACK && is_open_to_sender) {
        refuse(s, now, r, "given back");
        r->is_given_back = true;
    } else if (m->kind == ENVMOVE_MSG_UNFIT && is_open_to_sender)
        trial_failed(s, now, r, m);
    else if (m->kind == ENVMOVE_MSG_SHIFTED)
        shifted(now, r, from, m);
    else if (m->kind == ENVMOVE_MSG_LEASED || m->kind == ENVMOVE_MSG_NOLEASE)
        lease_answered(s, now, r, from, m);
}

void envmove_room_tick(struct envmoves *s, vi_time now)
{
    for (unsigned i = 0; i < ENVMOVE_ROOMS; i++) {
        struct envmove_room *r = &s->room[i];
        if (!r->used)
            continue;
        if (now - r->heard > ENVMOVE_HEARD) {
            forget(s, r);
            continue;
        }
        switch (r->phase) {
        case ROOM_LOOKING: looking(s, now, r); break;
        case ROOM_SHIFTING: shifting(s, now, r); break;
        case ROOM_LEASING: leasing(s, now, r); break;
        case ROOM_CHECKING: checking(s, now, r); break;
        case ROOM_ROOM: keep(s, now, r); break;
        default: break;
        }
    }
}
