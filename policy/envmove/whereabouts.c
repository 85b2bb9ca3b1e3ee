/* What an environment's home remembers of its latest move: where to, and whether the policy chose
 * it. The hosts of that move store this and tell each representative. The latest word counts. */
#include "policy/envmove/internal.h"

#include <string.h>

#include "peer/base/err.h"

#define MARK 4 /* bytes of the environment's id that begin the id of a return by policy */

void envmove_mark_by_policy(struct vi_id *move, const struct vi_id *env)
{
    memcpy(move->b, env->b, MARK);
}

bool envmove_is_marked(const struct vi_id *move, const struct vi_id *env)
{
    return !memcmp(move->b, env->b, MARK);
}

vi_time envmove_wall(const struct envmoves *s, vi_time now)
{
    return s->cfg.hooks.wall ? s->cfg.hooks.wall(s->cfg.hooks.arg) : now;
}

struct envmove_tracked *envmove_tracked(struct envmoves *s, const struct vi_id *env)
{
    for (unsigned i = 0; i < s->n_tracked; i++)
        if (vi_id_equal(&s->tracked[i].is.env, env))
            return &s->tracked[i];
    return NULL;
}

const struct vi_id *envmove_ordered_domain(struct envmoves *s, const struct vi_id *env)
{
    const struct envmove_tracked *t = envmove_tracked(s, env);

    return t && !t->is.by_policy ? &t->is.domain : NULL;
}

bool envmove_may_be_abroad(const struct envmoves *s, const struct vi_id *env)
{
    struct envmove_env e = {0};
    return s->cfg.hooks.env(s->cfg.hooks.arg, env, &e) && e.at_home && !e.only_here;
}

static struct envmove_effect *keep(struct envmoves *s, const struct vi_id *env)
{
    struct envmove_effect *fx = envmove_push(s, ENVMOVE_FX_KEEP);
    if (fx)
        fx->id = *env;
    return fx;
}

/* In a full table it replaces one that is at home, or has been removed. */
static struct envmove_tracked *add(struct envmoves *s)
{
    if (s->n_tracked < ENVMOVE_TRACKED)
        return &s->tracked[s->n_tracked++];

    for (struct envmove_tracked *t = s->tracked; t < s->tracked + s->n_tracked; t++)
        if (t != s->census.of && !envmove_may_be_abroad(s, &t->is.env)) {
            (void)keep(s, &t->is.env);
            return memset(t, 0, sizeof *t);
        }
    return NULL;
}

/* False: it is no news. */
static bool take(struct envmoves *s, vi_time now, const struct envmove_whereabouts *w)
{
    struct envmove_tracked *t = envmove_tracked(s, &w->env);
    if (t ? t->is.at >= w->at : !(t = add(s)))
        return false;

    t->is = *w;
    t->fits_since = 0;
    t->next = now + envmove_census_period(s); /* by then all hosts have told what they know */
    if (s->census.of == t)
        envmove_census_end(s);
    return true;
}

void envmove_whereabouts_heard(struct envmoves *s, vi_time now, const struct envmove_whereabouts *w)
{
    struct envmove_effect *fx = take(s, now, w) ? keep(s, &w->env) : NULL;
    if (fx)
        fx->len = codec_encode_fitting(&envmove_whereabouts_codec, w, fx->data, sizeof fx->data);
}

int envmove_whereabouts_load(struct envmoves *s, vi_time now, const uint8_t *data, size_t len)
{
    struct envmove_whereabouts w;
    int err = decode_as(envmove_whereabouts, &w, data, len);
    if (!err)
        (void)take(s, now, &w);
    return err;
}

static void note(struct envmoves *s, vi_time now, struct envmove_whereabouts w)
{
    const struct envmove_tracked *t = envmove_tracked(s, &w.env);
    struct envmove_env e;
    if (!s->cfg.hooks.env(s->cfg.hooks.arg, &w.env, &e) || !e.at_home ||
        (t && vi_id_equal(&t->is.move, &w.move)))
        return;

    w.at = envmove_wall(s, now);
    if (t && w.at <= t->is.at)
        w.at = t->is.at + 1;
    envmove_whereabouts_heard(s, now, &w);
}

void envmove_whereabouts_note(struct envmoves *s, vi_time now, const struct vi_id *move,
                              const struct vi_id *env, const struct vi_id *domain, bool by_policy)
{
    note(s, now, (struct envmove_whereabouts){*env, *move, *domain, .by_policy = by_policy});
}

void envmove_whereabouts_made(struct envmoves *s, vi_time now, const struct envmove_event *ev)
{
    note(s, now,
         (struct envmove_whereabouts){ev->env, ev->id, ev->domain, .by_policy = true,
                                      .claims_pct = ev->pct});
}

void envmove_whereabouts_tell(struct envmoves *s, vi_time now, const struct vi_id *env,
                              const struct vi_id *to)
{
    const struct envmove_tracked *t = envmove_tracked(s, env);
    if (t && !vi_id_equal(to, &s->cfg.self))
        envmove_send(s, now, to,
                     &(struct envmove_msg){.kind = ENVMOVE_MSG_WHEREABOUTS, .whereabouts = t->is});
}
