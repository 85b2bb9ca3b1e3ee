/* The lead after GO, and a lead that takes a move over.
 *
 * After GO the lead gives hosts their turns. It keeps the leases until all hosts know of the GO. A
 * guest that got stuck is given another place up to ENVMOVE_ROUNDS times. Then it stays where it
 * is, and is shown. A GO that isn't confirmed is repeated for ever; the hosts carry it out without
 * the lead.
 *
 * If a lead is silent, another representative takes over. It enters TAKING_OVER with a higher
 * ballot, and waits until all hosts of the move have answered or had time to. If one of them has
 * GO, it continues from there, else everything is given back. */
#include "policy/envmove/internal.h"

#include <stdio.h>
#include <string.h>

#include "peer/base/err.h"
#include "peer/base/phrases.h"

/* ---- turns ---- */

static unsigned unfinished(const struct envmove_lead *l, const struct vi_id *host)
{
    unsigned n = 0;
    for (unsigned i = 0; i < l->plan.n; i++)
        if (vi_id_equal(&l->plan.g[i].from, host) && l->plan.g[i].state != ENVMOVE_MOVED &&
            l->plan.g[i].state != ENVMOVE_LEFT)
            n++;
    return n;
}

/* Distributes the domain's parallel migrations one by one, so that every host gets its turn. */
static void deal(struct envmoves *s, struct envmove_lead *l)
{
    double kb_s = envmove_link(&s->cfg.hooks, &l->plan.domain, s->cfg.bandwidth_kbps);
    unsigned left = envmove_at_once(&s->cfg, kb_s, l->computes);
    bool more = true;
    for (unsigned i = 0; i < l->n_hosts; i++)
        l->host[i].slots = 0;
    while (left > 0 && more) {
        more = false;
        for (unsigned i = 0; i < l->n_hosts && left > 0; i++) {
            struct envmove_lead_host *h = &l->host[i];
            if (h->slots < s->cfg.per_host && h->slots < unfinished(l, &h->id)) {
                h->slots++;
                left--;
                more = true;
            }
        }
    }
}

static void say_go(struct envmoves *s, vi_time now, struct envmove_lead *l)
{
    struct envmove_msg m = {.kind = ENVMOVE_MSG_GO, .move = l->id, .n = l->ballot, .plan = l->plan};
    for (unsigned i = 0; i < l->n_hosts; i++) {
        m.round = l->host[i].slots;
        if (!l->host[i].went)
            envmove_whereabouts_tell(s, now, &l->plan.env, &l->host[i].id);
        envmove_send(s, now, &l->host[i].id, &m);
    }
}

static void all_again(struct envmove_lead *l, vi_time now)
{
    for (unsigned i = 0; i < l->n_hosts; i++) {
        l->host[i].went = false;
        l->host[i].heard = now;
    }
}

void envmove_going_begin(struct envmoves *s, vi_time now, struct envmove_lead *l)
{
    if (!l->for_home)
        envmove_whereabouts_note(s, now, &l->id, &l->plan.env, &l->plan.domain,
                                 !envmove_is_ordered(l->ballot));
    l->again = false;
    all_again(l, now);
    envmove_lead_phase(s, now, l, LEAD_GOING, "");
    deal(s, l);
    say_go(s, now, l);
    l->next = now + ENVMOVE_AGAIN;
    l->ask_next = now + ENVMOVE_RENEW / 2;
}

/* ---- the end ---- */

static void follow(struct envmoves *s, vi_time now, const struct envmove_lead *l)
{
    const struct envmove_lead before = *l; /* the next move may take its place */
    struct vi_id id = l->id, env = l->plan.env;

    vi_rng_bytes(s->rng, id.b, VI_ID_SIZE / 2); /* the other half may tell who has ordered it */
    if (envmove_lead_start(s, now, &id, &env, &before.plan.domain, 1, true))
        return;

    struct envmove_lead *next = envmove_lead_find(s, &id);
    next->for_home = before.for_home;
    next->placed_s = before.placed_s;
    envmove_tell(s, &id, &env, "its other guests follow in another move");
}

/* Its host sets the size of such a guest to 0. */
static bool has_ended(const struct envmove_moving *g)
{
    return g->state == ENVMOVE_LEFT && g->kb == 0;
}

static void finish(struct envmoves *s, vi_time now, struct envmove_lead *l)
{
    unsigned moved = 0, ended = 0;
    say_go(s, now, l); /* tell hosts that some guests are left where they are */
    for (unsigned i = 0; i < l->plan.n; i++) {
        moved += l->plan.g[i].state == ENVMOVE_MOVED;
        ended += has_ended(&l->plan.g[i]);
    }

    /* A move takes only guests that run, so one that has ended doesn't split the environment. */
    bool is_whole = moved > 0 && moved + ended == l->plan.n;
    if (is_whole && l->incomplete)
        snprintf(l->why, sizeof l->why,
                 "a host did not say which guests it has, so these stay: use `violin env move` to "
                 "try again");
    else if (is_whole)
        l->why[0] = '\0';
    else if (ended == l->plan.n)
        snprintf(l->why, sizeof l->why, PHRASE_GUESTS_ENDED);
    else
        snprintf(l->why, sizeof l->why,
                 "%u of its %u guests stay where they were, and `violin history` on their hosts "
                 "says why: use `violin env move` to try again",
                 l->plan.n - moved, l->plan.n);
    if (moved < l->plan.n && !l->lost_host) /* their leases would count against the next attempt */
        envmove_lead_free_room(s, now, l);
    else if (moved == l->plan.n)
        envmove_lead_end_room(s, now, l);
    envmove_lead_over(s, now, l, is_whole && !l->incomplete ? LEAD_MOVED : LEAD_SPLIT);
    if (is_whole && l->more)
        follow(s, now, l);
}

static bool is_lost(const struct envmoves *s, vi_time now, const struct envmove_lead_host *h)
{
    const struct envmove_hooks *hooks = &s->cfg.hooks;

    return now - h->heard > ENVMOVE_HOST_LOST ||
           (hooks->is_revoked && hooks->is_revoked(hooks->arg, &h->id));
}

static void leave_lost(struct envmoves *s, vi_time now, struct envmove_lead *l)
{
    for (unsigned i = 0; i < l->plan.n; i++) {
        struct envmove_moving *g = &l->plan.g[i];
        const struct envmove_lead_host *h = envmove_lead_host(l, &g->from);
        if (g->state != ENVMOVE_MOVED && g->state != ENVMOVE_LEFT && h && is_lost(s, now, h)) {
            g->state = ENVMOVE_LEFT;
            l->lost_host = true;
            envmove_tell(s, &l->id, &l->plan.env,
                         "a guest stays where it is: its host no longer answers");
        }
    }
}

static unsigned in_state(const struct envmove_lead *l, enum envmove_guest_state st)
{
    unsigned n = 0;
    for (unsigned i = 0; i < l->plan.n; i++)
        n += l->plan.g[i].state == st;
    return n;
}

static void give_up_on_stuck(struct envmoves *s, struct envmove_lead *l, const char *why)
{
    for (unsigned i = 0; i < l->plan.n; i++)
        if (l->plan.g[i].state == ENVMOVE_STUCK)
            l->plan.g[i].state = ENVMOVE_LEFT;
    envmove_tell(s, &l->id, &l->plan.env, "some guests stay where they are: %s", why);
    l->again = false;
}

/* ---- who got stuck ---- */

static void next_round(struct envmoves *s, vi_time now, struct envmove_lead *l, const char *why)
{
    if (l->round >= ENVMOVE_ROUNDS) {
        give_up_on_stuck(s, l, why);
        return;
    }
    l->round++;
    l->again = true;
    l->heard = l->ask_next = now + 5 * VI_SEC + (vi_time)vi_rng_below(s->rng, 10000) * VI_MSEC;
    l->ask_until = l->ask_next + ENVMOVE_ASK_FOR / 5;
    envmove_tell(s, &l->id, &l->plan.env, "looking for other places for guests that are stuck: %s",
                 why);
}

static void ask_again(struct envmoves *s, vi_time now, struct envmove_lead *l)
{
    if (now > l->heard && now - l->heard > ENVMOVE_ANSWER) {
        next_round(s, now, l, "the other domain doesn't answer");
        return;
    }
    if (now > l->ask_until) {
        next_round(s, now, l, "the other domain took too long to find room");
        return;
    }
    if (now >= l->ask_next)
        envmove_lead_ask(s, now, l);
}

void envmove_going_room(struct envmoves *s, vi_time now, struct envmove_lead *l,
                        const struct envmove_msg *m)
{
    vi_time asked;
    if (!l->again || l->round == 0 || !envmove_answered(&l->asked, m->n, &asked) ||
        asked + m->left < now + ENVMOVE_MARGIN)
        return;
    for (unsigned k = 0; k < m->plan.n; k++)
        for (unsigned i = 0; i < l->plan.n; i++)
            if (vi_id_equal(&m->plan.g[k].uuid, &l->plan.g[i].uuid) &&
                l->plan.g[i].state == ENVMOVE_STUCK && !vi_id_is_zero(&m->plan.g[k].to)) {
                l->plan.g[i].to = m->plan.g[k].to;
                l->plan.g[i].state = ENVMOVE_WAITS;
            }
    l->plan.version++;
    l->again = false;
    all_again(l, now);
    deal(s, l);
    say_go(s, now, l);
    l->next = now + ENVMOVE_AGAIN;
}

void envmove_going_refused(struct envmoves *s, vi_time now, struct envmove_lead *l,
                           const struct envmove_msg *m)
{
    if (l->again)
        next_round(s, now, l, m->why);
}

/* ---- time, answers ---- */

void envmove_going_tick(struct envmoves *s, vi_time now, struct envmove_lead *l)
{
    bool all_went = true;
    leave_lost(s, now, l);
    if (in_state(l, ENVMOVE_MOVED) + in_state(l, ENVMOVE_LEFT) == l->plan.n) {
        finish(s, now, l);
        return;
    }
    for (unsigned i = 0; i < l->n_hosts; i++)
        all_went &= l->host[i].went;
    if (l->again)
        ask_again(s, now, l);
    else if (in_state(l, ENVMOVE_STUCK) > 0)
        next_round(s, now, l, "their destinations can't take them");
    else if (!all_went && now >= l->ask_next) {
        /* the lead renews the leases until its hosts do that themselves */
        envmove_lead_ask(s, now, l);
        l->ask_next = now + ENVMOVE_RENEW / 2;
    }
    if (now >= l->next) {
        deal(s, l);
        say_go(s, now, l);
        l->next = now + (all_went ? 4 : 1) * ENVMOVE_AGAIN;
    }
}

/* Takes what a host says about its own guests. If it hasn't heard the latest GO, its word about
 * guests that got another place since is outdated. */
static void take_states(struct envmove_lead *l, const struct vi_id *from,
                        const struct envmove_msg *m)
{
    for (unsigned k = 0; k < m->plan.n; k++)
        for (unsigned i = 0; i < l->plan.n; i++) {
            struct envmove_moving *g = &l->plan.g[i];
            if (!vi_id_equal(&g->uuid, &m->plan.g[k].uuid) || !vi_id_equal(&g->from, from))
                continue;
            if (m->plan.version < l->plan.version && m->plan.g[k].state != ENVMOVE_MOVED)
                continue;
            if (g->state == ENVMOVE_LEFT && m->plan.g[k].state != ENVMOVE_MOVED)
                continue;
            g->state = m->plan.g[k].state;
            if (has_ended(&m->plan.g[k]))
                g->kb = 0;
            else if (m->plan.g[k].kb > g->kb) /* see look_again() in grant.c */
                g->kb = m->plan.g[k].kb;
        }
}

static void taken(struct envmove_lead *l, const struct vi_id *from, const struct envmove_msg *m)
{
    struct envmove_lead_host *h = envmove_lead_host(l, from);
    h->answered = true;
    h->went = m->flag;
    if (!m->flag)
        return;
    l->moved_any = true; /* GO was said */
    for (unsigned i = 0; i < l->plan.n;
         /* the places: a host is sure of its own guests' places, and tells the others' as far as it
          * knows */
         i++)
        for (unsigned k = 0; k < m->plan.n; k++)
            if (vi_id_equal(&l->plan.g[i].uuid, &m->plan.g[k].uuid) &&
                (vi_id_is_zero(&l->plan.g[i].to) || vi_id_equal(&l->plan.g[i].from, from)))
                l->plan.g[i].to = m->plan.g[k].to;
    l->plan.domain = m->plan.domain;
    if (m->plan.version > l->plan.version)
        l->plan.version = m->plan.version;
    take_states(l, from, m);
}

void envmove_going_held(struct envmoves *s, vi_time now, struct envmove_lead *l,
                        const struct vi_id *from, const struct envmove_msg *m)
{
    struct envmove_lead_host *h = envmove_lead_host(l, from);
    h->heard = now;
    if (l->phase == LEAD_TAKING_OVER) {
        if (m->n == l->ballot)
            taken(l, from, m);
        return;
    }
    if (l->phase == LEAD_GIVING_BACK) {
        if (m->flag)
            /* another host of the move says that this one has left, so there is no way back */
            envmove_taking_over(s, now, from, m);
        return;
    }
    if (l->phase != LEAD_GOING)
        return;

    unsigned had_left = unfinished(l, from);
    h->went |= m->flag && m->n == l->ballot;
    if (m->flag)
        take_states(l, from, m);
    if (unfinished(l, from) < had_left)
        l->next = now; /* its turn may be another host's now */
}

/* This host has no grant of the move. It has finished, or its grant ended before it heard of GO. */
void envmove_going_none(struct envmoves *s, vi_time now, struct envmove_lead *l,
                        const struct vi_id *from, const struct envmove_msg *m)
{
    struct envmove_lead_host *h = envmove_lead_host(l, from);
    struct envmove_msg grant = {
        .kind = ENVMOVE_MSG_GRANT, .move = l->id, .n = l->ballot, .plan = l->plan};
    h->heard = now;
    h->answered = true;
    if (l->phase == LEAD_TAKING_OVER)
        return;
    if (m->flag) {
        for (unsigned i = 0; i < l->plan.n; i++)
            if (vi_id_equal(&l->plan.g[i].from, from) && l->plan.g[i].state != ENVMOVE_LEFT)
                l->plan.g[i].state = ENVMOVE_MOVED;
        h->went = true;
        return;
    }
    h->went = false;
    grant.round = (unsigned)envmove_asking(&h->asked, now);
    envmove_send(s, now, from, &grant);
}

/* ---- taking over ---- */

void envmove_taking_over(struct envmoves *s, vi_time now, const struct vi_id *from,
                         const struct envmove_msg *m)
{
    struct envmove_lead *l = envmove_lead_find(s, &m->move);
    struct vi_id rep;
    (void)from;
    if (!l) {
        if (!s->represents || !s->cfg.hooks.representative(s->cfg.hooks.arg, NULL, &rep) ||
            !vi_id_equal(&rep, &s->cfg.self) ||
            envmove_lead_start(s, now, &m->move, &m->plan.env, &m->plan.domain, 1, true))
            return; /* the host will report again */
        l = envmove_lead_find(s, &m->move);
    } else if (envmove_lead_busy(s, &l->plan.env)) {
        return; /* a later move is under way; the host reports again unless it has finished */
    }
    if (l->plan.n == 0 || l->over) { /* we didn't lead it before, or thought that it had ended */
        l->plan = m->plan;
        for (unsigned i = 0; i < l->plan.n; i++)
            if (!m->flag)
                memset(&l->plan.g[i].to, 0, sizeof l->plan.g[i].to);
        envmove_lead_hosts(l);
    }
    l->over = l->again = false;
    l->moved_any = m->flag; /* the host that reports this may be silent when it is asked */
    l->by_operator = true;
    l->round = 0;
    l->plan.lead = s->cfg.self;
    l->ballot = ((m->n > l->ballot ? m->n : l->ballot) >> 16) + 1;
    l->ballot = l->ballot << 16 | (uint64_t)(s->cfg.self.b[0] << 8 | s->cfg.self.b[1]);
    all_again(l, now);
    for (unsigned i = 0; i < l->n_hosts; i++)
        l->host[i].answered = false;
    envmove_lead_phase(s, now, l, LEAD_TAKING_OVER, "its representative no longer answers");
}

static void decide(struct envmoves *s, vi_time now, struct envmove_lead *l)
{
    if (!l->moved_any) {
        l->attempts = 1000; /* don't try again ourselves: an overloaded host reports it again */
        envmove_lead_give_back(s, now, l, "its representative died before GO was said");
        return;
    }
    for (unsigned i = 0; i < l->plan.n; i++)
        if (vi_id_is_zero(&l->plan.g[i].to) && l->plan.g[i].state == ENVMOVE_WAITS)
            l->plan.g[i].state = ENVMOVE_STUCK;
    envmove_going_begin(s, now, l);
}

void envmove_taking_over_tick(struct envmoves *s, vi_time now, struct envmove_lead *l)
{
    struct envmove_msg m = {.kind = ENVMOVE_MSG_TAKE, .move = l->id, .n = l->ballot};
    bool all = true;
    for (unsigned i = 0; i < l->n_hosts; i++)
        all &= l->host[i].answered;
    if (all || now - l->entered > ENVMOVE_TAKE_FOR) {
        decide(s, now, l);
        return;
    }
    if (now < l->next)
        return;
    l->next = now + ENVMOVE_AGAIN;
    for (unsigned i = 0; i < l->n_hosts; i++)
        if (!l->host[i].answered)
            envmove_send(s, now, &l->host[i].id, &m);
}
