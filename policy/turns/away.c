/* A job's dealings with other domains, at the representative that has it or is asked for it.
 *
 * All allowed domains are asked for a quote, and keep it up to date. The cheapest is then asked
 * firmly. If it still has such a place, it keeps that until the wish ends: new nodes are made
 * there, and running ones go there in an ordinary move of their environment. */
#include "policy/turns/internal.h"

#include <math.h>
#include <stdlib.h>

#define QUOTES_WITHIN  (4 * VI_SEC) /* a new environment takes a moment to become known there */
#define LED_WITHIN     (3 * VI_SEC) /* from the end of a move until its hosts have reported that */
#define BARRED_PERIODS 60
#define LAST_NODES     4
/* What any start or move in another domain takes longer, so that a job prefers to stay. */
#define ABROAD_S 3.0

#define EACH_ASK(a, k) for (k = (a)->ask; k < (a)->ask + (a)->n; k++)

/* ---- links ---- */

static struct turn_link *link_to(struct turn_book *b, const struct vi_id *domain)
{
    for (struct turn_link *l = b->link; l < b->link + b->n_links; l++)
        if (vi_id_equal(&l->domain, domain))
            return l;
    return NULL;
}

static double delay_s(const struct turn_job *j, double kb_s)
{
    return ABROAD_S + (double)(j->shape.nodes * j->shape.copied_kb) / kb_s;
}

double turn_away_least_s(const struct turns *s, const struct turn_job *j)
{
    const struct envmove_hooks *h = &s->cfg.hooks.domains;
    double kb_s = s->cfg.abroad_kb_s;

    if (j->shape.running && h->measure)
        kb_s = envmove_best_link(h, &j->env, ENVMOVE_FAST_LINK);
    for (unsigned i = 0; i < s->book->n_links; i++)
        kb_s = fmax(kb_s, s->book->link[i].kb_s);
    return delay_s(j, kb_s);
}

static void measure_link(struct turn_book *b, vi_time now, const struct turn_away *a)
{
    struct turn_link *l = link_to(b, &a->chosen->domain);
    double took_s = (double)(now - a->left_at) / VI_SEC;
    if (took_s < 2 * ABROAD_S)
        return; /* most of that wasn't the copy */

    if (!l) {
        l = &b->link[b->n_links < ENVMOVE_DOMAINS ? b->n_links++ : 0];
        l->domain = a->chosen->domain;
    }
    l->kb_s = fmax(1, (double)a->leaving_kb / (took_s - ABROAD_S));
}

/* ---- asking ---- */

static struct turn_ask *ask_of(struct turn_away *a, const struct vi_id *domain, bool may_add)
{
    struct turn_ask *k;

    EACH_ASK (a, k)
        if (vi_id_equal(&k->domain, domain))
            return k;
    if (!may_add || a->n == ENVMOVE_DOMAINS)
        return NULL;

    a->ask[a->n] = (struct turn_ask){.domain = *domain};
    return &a->ask[a->n++];
}

static bool begin(vi_time now, struct turn_job *j)
{
    if (!j->away && !(j->away = calloc(1, sizeof *j->away)))
        return false;
    if (!j->away->since)
        j->away->since = now;
    return true;
}

static void list_domains(const struct turns *s, vi_time now, struct turn_job *j)
{
    const struct envmove_hooks *h = &s->cfg.hooks.domains;
    struct vi_id domain[ENVMOVE_DOMAINS];
    struct turn_ask *k;
    unsigned n = j->terms.stays_home
                     ? 0
                     : h->domains(h->arg, &j->env, 0, -INFINITY, domain, ENVMOVE_DOMAINS);

    j->listed_at = now;
    if (j->away)
        EACH_ASK (j->away, k)
            k->is_allowed = false;
    for (unsigned i = 0; i < n && begin(now, j); i++)
        if ((k = ask_of(j->away, &domain[i], true)))
            k->is_allowed = true;
}

static bool is_asked(vi_time now, const struct turn_away *a, const struct turn_ask *k)
{
    return a->chosen ? k == a->chosen : a->since && k->is_allowed && now >= k->barred_until;
}

/* Does its answer concern what is asked of it now? */
static bool has_answered(const struct turns *s, vi_time now, const struct turn_away *a,
                         const struct turn_ask *k)
{
    return k->said == (a->chosen ? SAID_FIRM : SAID_QUOTE) && turn_line_is_acked(&k->line) &&
           turn_line_is_up(s, now, &k->line);
}

bool turn_away_ask(struct turns *s, vi_time now, struct turn_job *j)
{
    const struct turn_ask *k;

    if (!j->listed_at || now >= j->listed_at + s->cfg.period)
        list_domains(s, now, j);
    if (!j->away || !begin(now, j) || now >= j->away->since + QUOTES_WITHIN)
        return true;

    EACH_ASK (j->away, k)
        if (is_asked(now, j->away, k) && !has_answered(s, now, j->away, k)) {
            turn_decide_by(s->book, j->away->since + QUOTES_WITHIN);
            return false;
        }
    return true;
}

/* Two moves over one link would both end late. */
static bool is_link_busy(const struct turn_book *b, const struct vi_id *domain)
{
    for (unsigned i = 0; i < b->n_jobs; i++) {
        const struct turn_job *o = b->order[i];

        if (o->shape.running && turn_away_is_chosen(o) &&
            vi_id_equal(&o->away->chosen->domain, domain))
            return true;
    }
    return false;
}

bool turn_away_choose(struct turns *s, vi_time now, struct turn_job *j, double cost)
{
    struct turn_away *a = j->away;
    struct turn_ask *k, *best = NULL;
    if (!a)
        return false;

    EACH_ASK (a, k) {
        if (!is_asked(now, a, k) || !has_answered(s, now, a, k) || k->answer.is != ANSWER_QUOTE)
            continue;

        const struct turn_link *l = link_to(s->book, &k->domain);
        const struct envmove_hooks *h = &s->cfg.hooks.domains;
        double kb_s = l ? l->kb_s : envmove_link(h, &k->domain, s->cfg.abroad_kb_s);
        double its_cost = turn_cost(s->book, j, &k->answer.quote, delay_s(j, kb_s));
        double at_best = turn_cost(s->book, j, &k->answer.quote, delay_s(j, ENVMOVE_FAST_LINK));

        if (!l && h->measure && its_cost >= cost && at_best < cost)
            (void)h->measure(h->arg, &k->domain); /* for a later decision */
        if (its_cost < cost && !(j->shape.running && is_link_busy(s->book, &k->domain))) {
            cost = its_cost;
            best = k;
        }
    }

    a->chosen = best;
    a->most_harm = best ? best->answer.quote.harm : 0;
    a->chosen_at = now;
    a->is_bound = false;
    return best;
}

void turn_away_bind(vi_time now, struct turn_job *j, const struct vi_id *domain)
{
    if (!begin(now, j))
        return;

    j->away->chosen = ask_of(j->away, domain, true);
    j->away->most_harm = TURN_ANY_HARM;
    j->away->is_bound = true;
}

void turn_away_end(const struct turns *s, vi_time now, struct turn_job *j, bool is_refused)
{
    struct turn_away *a = j->away;
    if (!a)
        return;

    if (is_refused && a->chosen) {
        a->chosen->barred_until = now + BARRED_PERIODS * s->cfg.period;
        a->chosen->has_refused = turn_line_is_up(s, now, &a->chosen->line);
    }
    a->since = a->left_at = 0;
    a->chosen = NULL;
}

/* ---- the chosen domain ---- */

static void leave(struct turns *s, vi_time now, struct turn_job *j)
{
    struct turns_effect *fx = turn_push(s, TURNS_FX_LEAVE);
    if (!fx)
        return;

    fx->env = j->env;
    fx->peer = j->away->chosen->domain;
    j->away->left_at = j->away->led_at = now;
    j->away->leaving_kb = j->shape.running * j->shape.copied_kb;
}

static bool follow_move(struct turns *s, vi_time now, struct turn_job *j)
{
    const struct turns_hooks *h = &s->cfg.hooks;
    struct turn_away *a = j->away;

    if (h->leads_move(h->domains.arg, &j->env))
        a->led_at = now;
    if (j->shape.running && now < a->led_at + LED_WITHIN) {
        turn_decide_by(s->book, a->led_at + LED_WITHIN);
        a->last_running = j->shape.running;
        return true;
    }

    /* The last nodes go in a few migrations. More vanish at once only if the job has ended. */
    if (!j->shape.running && a->last_running <= LAST_NODES)
        measure_link(s->book, now, a);
    turn_job_rest(s, now, j, j->shape.running > 0);
    turn_away_end(s, now, j, j->shape.running > 0);
    return false;
}

bool turn_away_follow(struct turns *s, vi_time now, struct turn_job *j)
{
    struct turn_away *a = j->away;
    if (!turn_away_is_chosen(j))
        return false;
    if (a->left_at)
        return follow_move(s, now, j);

    const struct turn_ask *k = a->chosen;
    bool is_answered = has_answered(s, now, a, k);
    bool is_silent = !is_answered && now >= a->chosen_at + turn_lease(s);
    bool has_no_place = is_answered && k->answer.is < ANSWER_PLACING;
    bool is_wanted = j->shape.is_active || turn_job_is_wished(j);

    if (!is_wanted || (!a->is_bound && (is_silent || has_no_place))) {
        if (is_silent)
            turn_away_end(s, now, j, true);
        a->chosen = NULL;
        a->since = is_wanted ? now : 0; /* the others are asked anew */
        return false;
    }

    if (is_answered) {
        j->answer =
            (struct turn_answer){.is = k->answer.is == ANSWER_NEVER ? ANSWER_WAITS : k->answer.is,
                                 .why = k->answer.why,
                                 .reason = k->answer.reason,
                                 .domain = k->domain};
        j->why = k->answer.why;
        j->until_s = k->until_s;
    }
    if (is_answered && k->answer.is == ANSWER_PLACED && j->shape.is_active)
        leave(s, now, j);
    return true;
}

bool turn_away_is_chosen(const struct turn_job *j)
{
    return j->away && j->away->chosen;
}

bool turn_away_is_leaving(const struct turn_job *j)
{
    return j->away && j->away->left_at;
}

bool turn_away_has_refused(const struct turn_job *j, vi_time now)
{
    const struct turn_ask *k;

    if (j->away)
        EACH_ASK (j->away, k)
            if (k->is_allowed && k->has_refused && now < k->barred_until)
                return true;
    return false;
}

enum turn_why turn_away_why(const struct turn_job *j)
{
    const struct turn_ask *k;

    if (j->away)
        EACH_ASK (j->away, k)
            if (k->is_allowed && k->answer.is != ANSWER_NEVER)
                return k->answer.why ? k->answer.why : TURN_WHY_UNANSWERED;
    return TURN_WHY_NONE;
}

bool turn_away_is_over(const struct turn_job *j)
{
    const struct turn_ask *k;

    if (j->away)
        EACH_ASK (j->away, k)
            if (k->said != SAID_NOTHING)
                return false;
    return true;
}

/* ---- messages ---- */

enum turn_news turn_away_answered(struct turn_job *j, vi_time now, const struct vi_id *from,
                                  const struct vi_id *domain, const struct turn_msg *m)
{
    struct turn_ask *k = j->away ? ask_of(j->away, domain, false) : NULL;
    if (!k || k->said == SAID_NOTHING)
        return TURN_OUTDATED;

    bool was_acked = turn_line_is_acked(&k->line);
    enum turn_news news = turn_line_hear(&k->line, now, from, m);
    if (news == TURN_OUTDATED)
        return news;

    k->answer = m->answer;
    k->until_s = m->times.until_s;
    if (k == j->away->chosen)
        j->away->place = m->place;
    j->looks_at = 0;
    return was_acked == turn_line_is_acked(&k->line) ? news : TURN_NEWS;
}

/* While its nodes leave, the job is described as it was. */
static struct turn_wish wish_of(const struct turn_job *j)
{
    struct turn_away *a = j->away;

    if (!a->left_at && turn_job_is_wished(j) && !j->shape.is_active)
        a->request = j->wish.request;
    else if (!a->left_at)
        a->request = (struct turn_request){TURN_WISH_MOVE, .nodes = j->shape.nodes,
                                           .vcpus = j->shape.node_vcpus, .kb = j->shape.node_kb,
                                           .numbers = j->numbers};

    return (struct turn_wish){
        a->request,
        .is_firm = a->chosen,
        .most_harm = a->chosen ? a->most_harm : 0,
        .is_taken =
            a->chosen && (a->request.kind == TURN_WISH_MOVE ? a->left_at > 0 : j->wish.is_taken),
        .head = j->saving.head,
        .is_parked = j->is_parked,
        .run_time_s = j->serial ? j->terms.run_time_s : 0};
}

static vi_time say(struct turns *s, vi_time now, struct turn_job *j, struct turn_ask *k)
{
    const struct envmove_hooks *h = &s->cfg.hooks.domains;
    struct turn_msg m = {TURN_MSG_WISH, j->env, .times = turn_times_of(j), .serial = j->serial};
    struct vi_id its_rep = {0};
    bool asks = is_asked(now, j->away, k);
    if (!asks && k->said == SAID_NOTHING)
        return VI_NEVER;

    if (asks)
        m.wish = wish_of(j);
    k->said = !asks ? SAID_END : m.wish.is_firm ? SAID_FIRM : SAID_QUOTE;
    (void)h->representative(h->arg, &k->domain, &its_rep);

    vi_time due = turn_line_say(s, now, &k->line, TURN_CLIENT, &its_rep, &m);
    if (asks || !(turn_line_is_acked(&k->line) || now - k->line.stamp > turn_lease(s)))
        return due;

    k->said = SAID_NOTHING;
    return VI_NEVER;
}

vi_time turn_away_say(struct turns *s, vi_time now, struct turn_job *j)
{
    vi_time due = VI_NEVER;
    struct turn_ask *k;

    if (j->away)
        EACH_ASK (j->away, k)
            due = turn_sooner(due, say(s, now, j, k));
    return due;
}
