/* The part of a host that is to make or start a job's nodes: it keeps asking the representative for
 * their turn. Its owner stores the order, so a restart of either only begins the asking anew. */
#include "policy/turns/internal.h"

#define ASKINGS_MAX 1024
/* A representative may not have the summaries of hosts that have just come. */
#define NEVER_AFTER (2 * VI_SEC)
/* A wish that is older when this core first hears of it has outlived a restart. */
#define FRESH_S 60

static struct turn_asking *asking_of(const struct turns *s, struct vi_id job)
{
    for (struct turn_asking *a = s->asking; a < s->asking + s->n_askings; a++)
        if (vi_id_equal(&a->id, &job))
            return a;
    return NULL;
}

static struct turn_asking *add_asking(struct turns *s, const struct vi_id *env, uint32_t serial)
{
    struct turn_asking *all =
        s->n_askings < ASKINGS_MAX ? turn_grown(s->asking, s->n_askings, sizeof *all) : NULL;
    if (!all)
        return NULL;

    s->asking = all;
    all[s->n_askings].id = turn_job_id(env, serial);
    all[s->n_askings].env = *env;
    return &all[s->n_askings++];
}

static void say(struct turns *s, vi_time now, struct turn_asking *a)
{
    const struct turn_request *r = &a->wish.request;
    struct turn_msg m = {
        TURN_MSG_WISH, a->env,
        .times = {.waited_s = r->waited_s, .account_cpu_s = a->times.account_cpu_s},
        .serial = r->serial, .wish = a->wish};
    struct turn_terms terms;

    if (r->serial)
        m.wish.run_time_s = r->run_time_s;
    else if (s->cfg.hooks.terms(s->cfg.hooks.domains.arg, &a->env, &terms))
        m.wish.run_time_s = terms.run_time_s;
    s->ask_at = turn_sooner(s->ask_at, turn_line_say(s, now, &a->line, TURN_CLIENT, &s->rep, &m));
}

void turn_wish_made(struct turns *s, vi_time now, const struct vi_id *env,
                    const struct turn_request *r)
{
    struct turn_asking *a = asking_of(s, turn_job_id(env, r->serial));
    if (!a && (r->kind == TURN_WISH_NONE || !(a = add_asking(s, env, r->serial))))
        return;

    bool is_new = r->kind != a->wish.request.kind || r->attempt != a->wish.request.attempt;
    a->renewed = now;
    a->wish.request.waited_s = r->waited_s;
    if (!a->wish.is_taken) /* an exclusion may have lapsed */
        a->wish.request.needs = r->needs;
    if (!is_new)
        return;

    if (a->wish.request.kind == TURN_WISH_NONE)
        a->has_fitted = r->waited_s > FRESH_S;
    a->wish = (struct turn_wish){*r, .is_firm = true, .most_harm = TURN_ANY_HARM};
    a->answer = (struct turn_answer){0};
    say(s, now, a);
}

static bool says_it_fits(const struct turn_answer *a)
{
    bool is_for_now =
        (a->why >= TURN_WHY_JOBS && a->why <= TURN_WHY_LIMITS) || a->why == TURN_WHY_WAKING ||
        (a->why >= TURN_WHY_LENDER && a->why < TURN_WHY_OVERLAP && a->why != TURN_WHY_UNSUITED);

    return a->is >= ANSWER_PLACING || (a->is == ANSWER_WAITS && is_for_now);
}

void turn_wish_answered(struct turns *s, vi_time now, const struct turn_msg *m)
{
    struct turn_asking *a = asking_of(s, turn_job_id(&m->env, m->serial));
    enum turn_news news = a ? turn_line_hear(&a->line, now, &s->rep, m) : TURN_OUTDATED;
    if (news == TURN_OUTDATED)
        return;

    s->has_new_verdicts |= news == TURN_NEWS;
    bool is_open = a->wish.request.kind != TURN_WISH_NONE && !a->wish.is_taken;
    if (is_open && m->answer.attempt == a->wish.request.attempt) {
        a->answer = m->answer;
        a->place = m->place;
        a->times = m->times;
        a->has_fitted |= says_it_fits(&m->answer);
        a->wish.is_taken = m->answer.is == ANSWER_PLACED;
        if (a->wish.is_taken) /* so the next representative knows whom to keep asking */
            a->wish.request.domain = m->answer.domain;
    }
    say(s, now, a);
}

void turn_wishes_say(struct turns *s, vi_time now)
{
    s->ask_at = VI_NEVER;
    for (unsigned i = s->n_askings; i-- > 0;) {
        struct turn_asking *a = &s->asking[i];
        bool has_lapsed = now - a->renewed > turn_lease(s);
        bool is_withdrawn = a->wish.request.kind == TURN_WISH_NONE && turn_line_is_acked(&a->line);

        if (has_lapsed || is_withdrawn)
            *a = s->asking[--s->n_askings];
        else
            say(s, now, a);
    }
}

bool turns_take_new_verdicts(struct turns *s)
{
    const bool has_new = s->has_new_verdicts;

    s->has_new_verdicts = false;
    return has_new;
}

void turns_verdict(const struct turns *s, vi_time now, const struct vi_id *job,
                   struct turn_verdict *out)
{
    const struct turn_asking *a = asking_of(s, *job);

    *out = (struct turn_verdict){TURN_MUST_WAIT, .why = TURN_WHY_UNANSWERED};
    if (a && a->wish.is_taken) {
        *out = (struct turn_verdict){TURN_HAS_COME, .domain = a->answer.domain, .place = a->place};
    } else if (a && a->answer.is != ANSWER_UNKNOWN && turn_line_is_up(s, now, &a->line)) {
        if (a->answer.is == ANSWER_NEVER && !a->has_fitted && now - a->line.stamp >= NEVER_AFTER)
            out->is = TURN_NEVER_FITS;
        out->why = a->answer.why;
        out->reason = a->answer.reason;
        out->until_s = a->times.until_s;
    }
}
