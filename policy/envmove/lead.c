/* The lead until its GO. LOOKING finds out which hosts have guests of the environment. GRANTING
 * asks each of them for a grant. ASKING asks one domain after the other for room, and has the hosts
 * try its places (trial.c). Then it says GO, and going.c continues.
 *
 * If something fails before that, everything is given back (GIVING_BACK). Then the lead tries again
 * after a random time (BACKING_OFF), or ends with REFUSED. If a host has granted another move, the
 * one with the lower id goes first. The other one gives everything back and tries again. */
#include "policy/envmove/internal.h"

#include <stdio.h>
#include <string.h>

#include "peer/base/err.h"
#include "peer/base/move_words.h"
#include "policy/place/served.h"

#define ATTEMPTS    6
#define REPLANS_FOR (6 * VI_SEC) /* then a room that keeps an unfit place is given up */

struct envmove_lead *envmove_lead_find(struct envmoves *s, const struct vi_id *id)
{
    for (unsigned i = 0; i < ENVMOVE_LEADS; i++)
        if (s->lead[i].used && vi_id_equal(&s->lead[i].id, id))
            return &s->lead[i];
    return NULL;
}

bool envmove_lead_busy(const struct envmoves *s, const struct vi_id *env)
{
    for (unsigned i = 0; i < ENVMOVE_LEADS; i++)
        if (s->lead[i].used && !s->lead[i].over && (!env || vi_id_equal(&s->lead[i].plan.env, env)))
            return true;
    return false;
}

/* The only function that changes a lead's phase. If `why` is NULL, the old text stays. */
void envmove_lead_phase(struct envmoves *s, vi_time now, struct envmove_lead *l,
                        enum envmove_phase p, const char *why)
{
    char before[ENVMOVE_WHY];
    if (why) {
        snprintf(before, sizeof before, "%s", why); /* `why` may point to l->why itself */
        memcpy(l->why, before, sizeof l->why);
    }
    if (l->phase != p || why)
        envmove_tell(s, &l->id, &l->plan.env, "%s%s%s", move_phase_words(envmove_phase_text(p)),
                     l->why[0] ? ": " : "", move_phase_words(l->why));
    l->phase = p;
    l->entered = now;
    l->next = now;
    if (l->look >= 0 && p != LEAD_LOOKING)
        envmove_look_end(s, &l->look);
}

void envmove_lead_over(struct envmoves *s, vi_time now, struct envmove_lead *l,
                       enum envmove_phase p)
{
    envmove_lead_phase(s, now, l, p, NULL);
    l->over = true;
    envmove_decide_ended(s, now, l);
}

int envmove_lead_start(struct envmoves *s, vi_time now, const struct vi_id *id,
                       const struct vi_id *env, const struct vi_id *domains, unsigned n,
                       bool by_operator)
{
    struct envmove_lead *l = NULL;
    if (envmove_lead_busy(s, env) || envmove_lead_find(s, id))
        return VI_EEXIST;
    for (unsigned i = 0; i < ENVMOVE_LEADS; i++)
        /* this move replaces one that left guests behind */
        if (s->lead[i].used && s->lead[i].phase == LEAD_SPLIT &&
            vi_id_equal(&s->lead[i].plan.env, env))
            s->lead[i].used = false;
    for (unsigned i = 0; i < ENVMOVE_LEADS; i++) {
        struct envmove_lead *o = &s->lead[i];
        if (!o->used || (o->over && (!l || (l->used && o->since < l->since))))
            l = o;
        if (!o->used)
            break;
    }
    if (!l)
        return VI_EFULL;
    memset(l, 0, sizeof *l);
    l->used = true;
    l->by_operator = by_operator;
    l->cpu_part = 1;
    l->placed_s = envmove_placed_limit(s, id, env);
    l->id = *id;
    l->ballot = by_operator ? (uint64_t)1 << 16 : ENVMOVE_UNORDERED;
    l->ballot |= (uint64_t)(s->cfg.self.b[0] << 8 | s->cfg.self.b[1]);
    l->plan.env = *env;
    l->plan.lead = s->cfg.self;
    l->n_domains = n < ENVMOVE_DOMAINS ? n : ENVMOVE_DOMAINS;
    memcpy(l->domains, domains, l->n_domains * sizeof domains[0]);
    l->plan.domain = l->domains[0];
    l->since = now;
    l->look = -1;
    envmove_lead_phase(s, now, l, LEAD_LOOKING, "");
    return 0;
}

void envmove_lead_for_home(struct envmoves *s, vi_time now, const struct envmove_msg *m,
                           uint32_t placed_s)
{
    bool ordered = !envmove_is_marked(&m->move, &m->env);
    if (envmove_lead_start(s, now, &m->move, &m->env, &m->peer, 1, ordered))
        return;

    struct envmove_lead *l = envmove_lead_find(s, &m->move);
    l->for_home = true;
    l->placed_s = placed_s;
}

void envmove_lead_forget_split(struct envmoves *s, vi_time now, const struct vi_id *env)
{
    for (struct envmove_lead *l = s->lead; l < s->lead + ENVMOVE_LEADS; l++)
        if (l->phase == LEAD_SPLIT && vi_id_equal(&l->plan.env, env) &&
            now - l->entered > 2 * envmove_census_period(s))
            l->used = false;
}

/* ---- hosts ---- */

struct envmove_lead_host *envmove_lead_host(struct envmove_lead *l, const struct vi_id *id)
{
    for (unsigned i = 0; i < l->n_hosts; i++)
        if (vi_id_equal(&l->host[i].id, id))
            return &l->host[i];
    return NULL;
}

void envmove_lead_hosts(struct envmove_lead *l)
{
    l->n_hosts = 0;
    for (unsigned i = 0; i < l->plan.n; i++)
        if (!envmove_lead_host(l, &l->plan.g[i].from)) {
            memset(&l->host[l->n_hosts], 0, sizeof l->host[0]);
            l->host[l->n_hosts++].id = l->plan.g[i].from;
        }
}

static void say_all(struct envmoves *s, vi_time now, struct envmove_lead *l, enum envmove_kind kind)
{
    struct envmove_msg m = {.kind = kind, .move = l->id, .n = l->ballot, .plan = l->plan};

    for (unsigned i = 0; l->phase == LEAD_ASKING && i < l->plan.n; i++)
        m.plan.g[i].to = l->place[i];
    for (unsigned i = 0; i < l->n_hosts; i++) {
        if (kind == ENVMOVE_MSG_RELEASE && l->host[i].answered)
            continue;
        if (kind == ENVMOVE_MSG_GRANT)
            m.round = (unsigned)envmove_asking(&l->host[i].asked, now);
        envmove_send(s, now, &l->host[i].id, &m);
    }
}

/* ---- giving back ---- */

/* If this message is lost, the leases end with their terms. */
static void send_back(struct envmoves *s, vi_time now, const struct envmove_lead *l, unsigned come)
{
    struct envmove_msg back = {.kind = ENVMOVE_MSG_BACK, .move = l->id, .n = come};
    struct vi_id rep;

    if (s->cfg.hooks.representative(s->cfg.hooks.arg, &l->plan.domain, &rep))
        envmove_send(s, now, &rep, &back);
}

void envmove_lead_free_room(struct envmoves *s, vi_time now, const struct envmove_lead *l)
{
    send_back(s, now, l, 0);
}

void envmove_lead_end_room(struct envmoves *s, vi_time now, const struct envmove_lead *l)
{
    send_back(s, now, l, l->plan.n);
}

static void give_back(struct envmoves *s, vi_time now, struct envmove_lead *l,
                      enum envmove_phase then, const char *why)
{
    for (unsigned i = 0; i < l->n_hosts; i++)
        l->host[i].answered = false;
    l->then = then;
    envmove_lead_phase(s, now, l, LEAD_GIVING_BACK, why);
    envmove_lead_free_room(s, now, l);
}

void envmove_lead_give_back(struct envmoves *s, vi_time now, struct envmove_lead *l,
                            const char *why)
{
    give_back(s, now, l, LEAD_REFUSED, why);
}

static void given_back(struct envmoves *s, vi_time now, struct envmove_lead *l)
{
    if (l->then == LEAD_REFUSED) {
        envmove_lead_over(s, now, l, LEAD_REFUSED);
        return;
    }
    envmove_lead_phase(s, now, l, LEAD_BACKING_OFF, NULL);
    l->until = now + ENVMOVE_BACKS_OFF + (vi_time)vi_rng_below(s->rng, 15000) * VI_MSEC;
}

static void again_or_refused(struct envmoves *s, vi_time now, struct envmove_lead *l,
                             const char *why)
{
    l->attempts++;
    give_back(s, now, l, l->attempts < ATTEMPTS ? LEAD_BACKING_OFF : LEAD_REFUSED, why);
}

static void giving_back(struct envmoves *s, vi_time now, struct envmove_lead *l)
{
    bool all = true;
    for (unsigned i = 0; i < l->n_hosts; i++)
        all &= l->host[i].answered;
    if (all || now - l->entered > ENVMOVE_BACK_FOR) {
        given_back(s, now, l); /* if nobody gives a grant back, it ends with its term */
        return;
    }
    if (now >= l->next) {
        l->next = now + ENVMOVE_AGAIN;
        say_all(s, now, l, ENVMOVE_MSG_RELEASE);
    }
}

int envmove_lead_cancel(struct envmoves *s, vi_time now, const struct vi_id *id)
{
    struct envmove_lead *l = envmove_lead_find(s, id);
    if (l && l->is_cancelled)
        return 0; /* the question has come twice */
    if (!l || l->over)
        return VI_ENOTFOUND;
    if (l->phase == LEAD_GOING || l->phase == LEAD_TAKING_OVER)
        return VI_ESTATE;
    l->by_operator = l->is_cancelled = true;
    give_back(s, now, l, LEAD_REFUSED, "cancelled by an operator");
    return 0;
}

/* ---- looking, granting ---- */

bool envmove_goes_along(const struct envmove_guest *g, const struct vi_id *env, uint32_t placed_s)
{
    return g->movable && vi_id_equal(&g->env, env) && (!g->placed_s || g->placed_s > placed_s);
}

static void take_guests(struct envmove_lead *l, const struct envmove_look *k)
{
    l->plan.n = 0;
    l->more = false;
    for (unsigned i = 0; i < k->n_hosts; i++)
        for (unsigned n = 0; k->answered[i] && n < k->seen[i].n; n++) {
            const struct envmove_guest *g = &k->seen[i].guest[n];
            if (!g->running || !envmove_goes_along(g, &l->plan.env, l->placed_s))
                continue;
            if (l->plan.n == ENVMOVE_GUESTS) {
                l->more = true;
                break;
            }
            l->least_host_pct[l->plan.n] = g->least_host_pct;
            l->plan.g[l->plan.n++] = (struct envmove_moving){
                .uuid = g->uuid, .from = k->host[i], .kb = g->kb, .pct = g->pct * l->cpu_part};
        }
    for (unsigned i = 0; i < k->n_hosts; i++)
        l->more |= k->seen[i].more > 0;
    envmove_lead_hosts(l);
}

/* Why the policy can't move all of it; NULL: it can. */
static const char *why_not_whole(const struct envmoves *s, const struct envmove_lead *l,
                                 const struct envmove_look *k)
{
    struct envmove_tally all = envmove_count(s, k, l->placed_s);

    if (l->more && l->plan.n == ENVMOVE_GUESTS)
        return "it has more guests than one move takes";
    if (l->incomplete || k->n_hosts == ENVMOVE_HOSTS)
        return "not all hosts have said which of its guests they have";
    if (all.by_order)
        return "one of its guests would have too much downtime";
    return l->more || all.guests > l->plan.n ? "one of its guests is paused or migrating" : NULL;
}

/* The other domain would refuse that guest only after the others have left. NULL: there is none. */
static const char *name_of_edited(const struct envmove_lead *l, const struct envmove_look *k)
{
    for (unsigned i = 0; i < k->n_hosts; i++)
        for (unsigned n = 0; k->answered[i] && n < k->seen[i].n; n++) {
            const struct envmove_guest *g = &k->seen[i].guest[n];
            if (g->edited && envmove_goes_along(g, &l->plan.env, l->placed_s))
                return k->seen[i].edited_name[0] ? k->seen[i].edited_name : "a guest";
        }
    return NULL;
}

/* False: l->why has the reason. */
static bool may_move(const struct envmoves *s, struct envmove_lead *l, const struct envmove_look *k)
{
    const char *edited = name_of_edited(l, k);
    if (edited) {
        snprintf(l->why, sizeof l->why,
                 "%s has an edit that waits for its next start: use `violin guest stop` and "
                 "`start` first",
                 edited);
        return false;
    }

    const char *why = !l->plan.n                      ? "no guest of it in this domain may move"
                      : envmove_is_ordered(l->ballot) ? NULL
                                                      : why_not_whole(s, l, k);
    if (why)
        snprintf(l->why, sizeof l->why, "%s", why);
    return !why;
}

static void looking(struct envmoves *s, vi_time now, struct envmove_lead *l)
{
    if (l->look < 0) {
        l->look = envmove_look_widely(s, now, &l->plan.env);
        return;
    }
    if (!s->looks[l->look].done)
        return;
    l->incomplete = !envmove_look_whole(&s->looks[l->look]);
    if (l->incomplete && ++l->looks < ENVMOVE_TRIES) {
        /* guests that aren't found would be left behind */
        envmove_look_end(s, &l->look);
        return;
    }
    take_guests(l, &s->looks[l->look]);
    l->computes = envmove_count(s, &s->looks[l->look], l->placed_s).busy_pct > 0 &&
                  !envmove_has_turn(s, &l->plan.env);

    bool moves = may_move(s, l, &s->looks[l->look]);
    bool awaits_guest = l->more && l->plan.n < ENVMOVE_GUESTS && envmove_is_ordered(l->ballot);

    envmove_look_end(s, &l->look);
    if (awaits_guest && l->attempts < ATTEMPTS / 2)
        again_or_refused(s, now, l, "one of its guests is rebooting or migrating");
    else if (!moves)
        envmove_lead_over(s, now, l, LEAD_REFUSED);
    else
        envmove_lead_phase(s, now, l, LEAD_GRANTING, "");
}

static bool granted(const struct envmove_lead *l, vi_time now, vi_time margin)
{
    for (unsigned i = 0; i < l->n_hosts; i++)
        if (!l->host[i].granted || now - l->host[i].granted_at > ENVMOVE_TRUSTED - margin)
            return false;
    return true;
}

static void begin_asking(struct envmoves *s, vi_time now, struct envmove_lead *l)
{
    l->plan.domain = l->domains[l->domain];
    l->round = 0;
    l->heard = now;
    memset(l->place, 0, sizeof l->place);
    envmove_lead_phase(s, now, l, LEAD_ASKING, "");
    l->ask_until = now + ENVMOVE_ASK_FOR;
    l->ask_next = now;
    l->renewed = now;
}

static void granting(struct envmoves *s, vi_time now, struct envmove_lead *l)
{
    if (granted(l, now, ENVMOVE_MARGIN)) {
        begin_asking(s, now, l);
        return;
    }
    if (now - l->entered > ENVMOVE_GRANT_FOR) {
        again_or_refused(s, now, l,
                         l->why[0] ? l->why
                                   : "not all hosts with its guests have agreed to the move");
        return;
    }
    if (now >= l->next) {
        l->next = now + ENVMOVE_AGAIN;
        say_all(s, now, l, ENVMOVE_MSG_GRANT);
    }
}

/* ---- asking ---- */

/* Asks for room. When there is room, this also renews the leases, and the answer says how long they
 * last. While other guests migrate already, it asks for those that got stuck. */
void envmove_lead_ask(struct envmoves *s, vi_time now, struct envmove_lead *l)
{
    struct envmove_msg m = {
        .kind = ENVMOVE_MSG_ASK, .move = l->id, .round = l->round, .plan = l->plan};
    struct vi_id rep;
    l->ask_next = now + ENVMOVE_AGAIN;
    m.n = envmove_asking(&l->asked, now);
    m.plan.version = envmove_stamp(s, l);
    if (!s->cfg.hooks.representative(s->cfg.hooks.arg, &l->plan.domain, &rep))
        return;
    if (l->round > 0) {
        m.plan.n = 0;
        for (unsigned i = 0; i < l->plan.n; i++)
            if (l->plan.g[i].state == ENVMOVE_STUCK)
                m.plan.g[m.plan.n++] = l->plan.g[i];
        if (m.plan.n == 0)
            return;
    }
    envmove_send(s, now, &rep, &m);
}

static void next_domain(struct envmoves *s, vi_time now, struct envmove_lead *l, const char *why)
{
    envmove_lead_free_room(s, now, l);
    l->domain++;
    if (l->domain < l->n_domains) {
        envmove_lead_phase(s, now, l, LEAD_ASKING, why);
        begin_asking(s, now, l);
        return;
    }
    l->domain = 0;
    give_back(s, now, l, LEAD_REFUSED, why);
}

static void asking(struct envmoves *s, vi_time now, struct envmove_lead *l)
{
    if (now - l->heard > ENVMOVE_ANSWER) {
        next_domain(s, now, l, "the other domain doesn't answer");
        return;
    }
    if (now > l->ask_until) {
        next_domain(s, now, l, "the other domain took too long to find room");
        return;
    }
    if (!granted(l, now, 0)) {
        again_or_refused(s, now, l, "a host with its guests no longer answers");
        return;
    }
    if (now - l->renewed >= ENVMOVE_RENEW / 2) {
        l->renewed = now;
        say_all(s, now, l, ENVMOVE_MSG_GRANT);
    }
    if (now >= l->ask_next)
        envmove_lead_ask(s, now, l);
}

/* Room has been found, and is to be tried. Places that are being tried already stay. */
static void take_places(struct envmove_lead *l, const struct envmove_places *p)
{
    bool is_new = false;

    for (unsigned i = 0; i < p->n; i++) {
        is_new |= !vi_id_equal(&l->place[i], &p->g[i].to);
        l->place[i] = p->g[i].to;
    }
    if (!is_new)
        return;

    l->unfit_since = 0;
    snprintf(l->why, sizeof l->why, "the hosts there check the guests, and fetch their images");
    for (struct envmove_lead_host *h = l->host; h < l->host + l->n_hosts; h++) {
        h->has_passed = false;
        h->tries_from = h->asked.seq + 1;
    }
}

static bool all_have_passed(const struct envmove_lead *l)
{
    for (unsigned i = 0; i < l->n_hosts; i++)
        if (!l->host[i].has_passed)
            return false;
    return true;
}

static void unfit(struct envmoves *s, vi_time now, struct envmove_lead *l,
                  const struct envmove_msg *m)
{
    bool is_tried = false;
    struct vi_id rep;

    for (unsigned i = 0; i < l->plan.n; i++)
        is_tried |=
            vi_id_equal(&l->plan.g[i].uuid, &m->guest) && vi_id_equal(&l->place[i], &m->peer);
    if (!is_tried)
        return;
    if (m->obstacle == ENVMOVE_OF_GUEST) {
        give_back(s, now, l, LEAD_REFUSED, m->why);
        return;
    }

    memcpy(l->why, m->why, sizeof l->why);
    if (!l->unfit_since)
        l->unfit_since = now;
    if (s->cfg.hooks.representative(s->cfg.hooks.arg, &l->plan.domain, &rep))
        envmove_send(s, now, &rep, m);
}

static bool is_too_slow(const struct envmove_lead *l, const struct envmove_msg *m)
{
    for (const struct envmove_offered *o = m->offered; o < m->offered + m->n_offered; o++)
        if (o->sharing > 0 && served_speed(o->speed, l->speed) * o->sharing < l->least_pace)
            return true;
    return false;
}

/* Such a place counts as a failed trial, so the room looks for another. An environment that goes
 * home or joins its other part takes any. */
static bool refuse_narrow_places(struct envmoves *s, vi_time now, struct envmove_lead *l,
                                 const struct envmove_msg *m)
{
    struct envmove_msg failed = {.kind = ENVMOVE_MSG_UNFIT,
                                 .move = l->id,
                                 .obstacle = ENVMOVE_OF_HOST,
                                 .why = "the hosts there have fewer CPUs than a guest has vCPUs"};
    bool has_refused = false;
    struct envmove_env env;
    if (l->for_home || !s->cfg.hooks.env(s->cfg.hooks.arg, &l->plan.env, &env) ||
        vi_id_equal(&env.home, &l->plan.domain))
        return false;

    for (unsigned i = 0; i < m->n_offered && i < l->plan.n; i++) {
        double limit_pct = m->offered[i].limit_pct;
        if (limit_pct <= 0 || limit_pct >= l->least_host_pct[i])
            continue;

        failed.guest = l->plan.g[i].uuid;
        failed.peer = l->place[i];
        unfit(s, now, l, &failed);
        has_refused = true;
    }
    return has_refused;
}

/* Room is confirmed. It is certain for `left`, counted from the moment when we asked. */
static void room(struct envmoves *s, vi_time now, struct envmove_lead *l,
                 const struct envmove_msg *m)
{
    vi_time asked;
    if (!envmove_answered(&l->asked, m->n, &asked) || m->plan.n != l->plan.n ||
        asked + m->left < now + ENVMOVE_MARGIN)
        return; /* too long ago to rely on: ask again */
    for (unsigned i = 0; i < l->plan.n; i++)
        if (!vi_id_equal(&m->plan.g[i].uuid, &l->plan.g[i].uuid) || vi_id_is_zero(&m->plan.g[i].to))
            return;
    if (is_too_slow(l, m)) {
        next_domain(s, now, l, "the hosts that have room there are too slow for the move to pay");
        return;
    }

    take_places(l, &m->plan);

    bool suits = !refuse_narrow_places(s, now, l, m) && all_have_passed(l);
    if (!suits && l->unfit_since && now - l->unfit_since > REPLANS_FOR) {
        next_domain(s, now, l, l->why);
        return;
    }
    if (!granted(l, now, ENVMOVE_MARGIN) || !suits) {
        l->renewed = now; /* grants and leases are renewed together */
        say_all(s, now, l, ENVMOVE_MSG_GRANT);
        return;
    }
    for (unsigned i = 0; i < l->plan.n; i++)
        l->plan.g[i].to = m->plan.g[i].to;
    l->plan.version++;
    envmove_going_begin(s, now, l);
}

/* ---- messages ---- */

static void passed(vi_time now, struct envmove_lead *l, struct envmove_lead_host *h)
{
    bool is_news = !h->has_passed;

    h->has_passed = true;
    if (is_news && l->phase == LEAD_ASKING && all_have_passed(l))
        l->ask_next = now; /* the answer brings GO */
}

static void grant_answered(struct envmoves *s, vi_time now, struct envmove_lead *l,
                           struct envmove_lead_host *h, const struct envmove_msg *m)
{
    bool before_go = l->phase == LEAD_GRANTING || l->phase == LEAD_ASKING;
    vi_time asked;
    h->heard = now;
    if (m->kind == ENVMOVE_MSG_GRANTED || m->kind == ENVMOVE_MSG_TRYING) {
        if (!envmove_answered(&h->asked, m->round, &asked))
            return;
        h->granted = true;
        h->granted_at = asked;
        if (m->kind == ENVMOVE_MSG_GRANTED && m->round >= h->tries_from)
            passed(now, l, h);
    } else if (m->kind == ENVMOVE_MSG_UNFIT && l->phase == LEAD_ASKING)
        unfit(s, now, l, m);
    else if (m->kind == ENVMOVE_MSG_NONE && l->phase == LEAD_GIVING_BACK)
        h->answered = true;
    else if (m->kind == ENVMOVE_MSG_NONE && before_go) {
        h->granted = false;
        again_or_refused(s, now, l, "one of its guests has migrated meanwhile");
    } else if (m->kind == ENVMOVE_MSG_YIELD && before_go && vi_id_compare(&m->peer, &l->id) < 0)
        again_or_refused(s, now, l, "another environment's move goes first");
    else if (m->kind == ENVMOVE_MSG_BUSY && before_go) {
        h->granted = false;
        if (vi_id_compare(&m->peer, &l->id) < 0)
            again_or_refused(s, now, l, "another environment's move goes first");
        else if (l->phase == LEAD_GRANTING && m->why[0])
            memcpy(l->why, m->why, sizeof l->why);
    }
}

static void room_answered(struct envmoves *s, vi_time now, struct envmove_lead *l,
                          const struct vi_id *from, const struct envmove_msg *m)
{
    struct vi_id domain;
    if (s->cfg.hooks.kin(s->cfg.hooks.arg, from, &domain) != ENVMOVE_FOREIGN ||
        !vi_id_equal(&domain, &l->plan.domain))
        return; /* only that domain's representative may answer for it */
    if (m->round != l->round)
        return;
    l->heard = now;
    if (l->phase == LEAD_GOING) {
        if (m->kind == ENVMOVE_MSG_ROOM)
            envmove_going_room(s, now, l, m);
        else if (m->kind == ENVMOVE_MSG_REFUSE)
            envmove_going_refused(s, now, l, m);
        return;
    }
    if (l->phase != LEAD_ASKING)
        return;
    if (m->kind == ENVMOVE_MSG_WAIT)
        memcpy(l->why, m->why, sizeof l->why);
    else if (m->kind == ENVMOVE_MSG_ROOM)
        room(s, now, l, m);
    else
        next_domain(s, now, l, m->why);
}

/* Does this host still have something to do? The last thing that a host says when it has finished
 * doesn't need a lead. */
static bool unfinished(const struct envmove_msg *m, const struct vi_id *from)
{
    for (unsigned i = 0; i < m->plan.n; i++)
        if (vi_id_equal(&m->plan.g[i].from, from) && m->plan.g[i].state != ENVMOVE_MOVED &&
            m->plan.g[i].state != ENVMOVE_LEFT)
            return true;
    return false;
}

void envmove_lead_message(struct envmoves *s, vi_time now, const struct vi_id *from,
                          const struct envmove_msg *m)
{
    struct envmove_lead *l = envmove_lead_find(s, &m->move);
    struct envmove_lead_host *h = l ? envmove_lead_host(l, from) : NULL;
    if (m->kind == ENVMOVE_MSG_HELD && (!l || (l->over && m->n >= l->ballot))) {
        if (unfinished(m, from))
            envmove_taking_over(s, now, from, m);
        return;
    }
    if (!l || l->over)
        return;
    if (m->kind == ENVMOVE_MSG_WAIT || m->kind == ENVMOVE_MSG_ROOM ||
        m->kind == ENVMOVE_MSG_REFUSE) {
        room_answered(s, now, l, from, m);
        return;
    }
    if (!h)
        return;
    if ((m->kind == ENVMOVE_MSG_HELD || m->kind == ENVMOVE_MSG_NONE) && m->n > l->ballot) {
        snprintf(l->why, sizeof l->why, "another representative has taken it over");
        envmove_lead_over(s, now, l, LEAD_REFUSED);
    } else if (m->kind == ENVMOVE_MSG_HELD)
        envmove_going_held(s, now, l, from, m);
    else if (m->kind == ENVMOVE_MSG_NONE &&
             (l->phase == LEAD_GOING || l->phase == LEAD_TAKING_OVER))
        envmove_going_none(s, now, l, from, m);
    else if (m->n == l->ballot || m->kind == ENVMOVE_MSG_YIELD)
        grant_answered(s, now, l, h, m);
}

/* A return or reunion follows the mode of the home, which may be another domain. */
static bool is_unwanted(const struct envmoves *s, const struct envmove_lead *l)
{
    bool is_before_go = l->phase == LEAD_LOOKING || l->phase == LEAD_GRANTING ||
                        l->phase == LEAD_ASKING || l->phase == LEAD_BACKING_OFF;

    return is_before_go && !s->cfg.automatic && !l->by_operator && !l->for_home;
}

void envmove_lead_tick(struct envmoves *s, vi_time now)
{
    for (unsigned i = 0; i < ENVMOVE_LEADS; i++) {
        struct envmove_lead *l = &s->lead[i];
        if (!l->used)
            continue;
        if (is_unwanted(s, l))
            envmove_lead_give_back(s, now, l, "the mode is no longer `auto`");
        switch (l->phase) {
        case LEAD_LOOKING: looking(s, now, l); break;
        case LEAD_GRANTING: granting(s, now, l); break;
        case LEAD_ASKING: asking(s, now, l); break;
        case LEAD_GOING: envmove_going_tick(s, now, l); break;
        case LEAD_TAKING_OVER: envmove_taking_over_tick(s, now, l); break;
        case LEAD_GIVING_BACK: giving_back(s, now, l); break;
        case LEAD_BACKING_OFF:
            l->looks = 0;
            if (now >= l->until)
                envmove_lead_phase(s, now, l, LEAD_LOOKING, "");
            break;
        default:
            if (now - l->entered >
                (l->phase == LEAD_SPLIT ? ENVMOVE_SPLIT_SHOWN : ENVMOVE_SHOWN_FOR))
                l->used = false;
            break;
        }
    }
}
