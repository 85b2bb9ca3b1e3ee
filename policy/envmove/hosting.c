/* A representative tells an environment's home how many of its guests this domain has, and sends
 * them where that home wants them. census.c asks. */
#include "policy/envmove/internal.h"

#include <math.h>
#include <string.h>

#define COUNT_GAP  (250 * VI_MSEC) /* between two looks, however often other domains ask */
#define WARNS_FOR  (2 * VI_MIN)    /* of a stranded visitor, unless its home repeats that */
#define ANY_PLACED UINT32_MAX      /* guests that this domain's operators have started stay here */

struct envmove_tally envmove_count(const struct envmoves *s, const struct envmove_look *k,
                                   uint32_t placed_s)
{
    struct envmove_tally t = {.moving = !envmove_look_whole(k) || envmove_lead_busy(s, &k->env)};

    for (const struct envmove_seen *h = k->seen; h < k->seen + k->n_hosts; h++)
        for (const struct envmove_guest *g = h->guest; g < h->guest + h->n; g++) {
            if (!envmove_goes_along(g, &k->env, placed_s))
                continue;

            t.guests++;
            t.kb += g->kb;
            t.size_kb += g->size_kb;
            t.pct += g->pct;
            t.busy_pct += g->busy_pct;
            t.traffic += g->traffic;
            if (g->busy_pct > 0)
                t.lacking = fmax(t.lacking, 1 - envmove_served(h, g));
            t.by_order |= g->by_order;
        }
    return t;
}

static bool speaks_for_home(struct envmoves *s, const struct vi_id *from, const struct vi_id *env)
{
    struct envmove_env e;
    struct vi_id rep;

    return s->cfg.hooks.env(s->cfg.hooks.arg, env, &e) && !e.at_home &&
           s->cfg.hooks.representative(s->cfg.hooks.arg, &e.home, &rep) && vi_id_equal(&rep, from);
}

/* An id that ends with home's key is a recall's, which leaves this domain's own guests alone. */
uint32_t envmove_placed_limit(const struct envmoves *s, const struct vi_id *move,
                              const struct vi_id *env)
{
    struct envmove_env e = {0};
    bool recalls = s->cfg.hooks.env(s->cfg.hooks.arg, env, &e) && !e.at_home &&
                   !memcmp(move->b + VI_ID_SIZE / 2, e.home.b + VI_ID_SIZE / 2, VI_ID_SIZE / 2);
    return recalls ? ANY_PLACED : 0;
}

static void recall(struct envmoves *s, vi_time now, struct envmove_msg m)
{
    struct envmove_env e;

    if (!s->cfg.hooks.env(s->cfg.hooks.arg, &m.env, &e))
        return;
    memcpy(m.move.b + VI_ID_SIZE / 2, e.home.b + VI_ID_SIZE / 2, VI_ID_SIZE / 2);
    envmove_lead_for_home(s, now, &m, ANY_PLACED);
}

void envmove_hosting_message(struct envmoves *s, vi_time now, const struct vi_id *from,
                             const struct envmove_msg *m)
{
    struct envmove_counting *c = &s->counting;
    if (!s->represents || !speaks_for_home(s, from, &m->env))
        return;

    if (m->kind == ENVMOVE_MSG_SEND) {
        if (!s->cfg.hooks.allows || s->cfg.hooks.allows(s->cfg.hooks.arg, &m->env, &m->peer))
            recall(s, now, *m);
        return;
    }

    if (m->flag)
        envmove_lead_forget_split(s, now, &m->env);
    if (c->look < 0 && now >= c->next)
        *c = (struct envmove_counting){envmove_look_begin(s, now, &m->env, NULL), *from, m->n,
                                       now + COUNT_GAP, !vi_id_is_zero(&m->move)};
}

static void note_stranded(struct envmoves *s, vi_time now, const struct vi_id *env,
                          bool is_stranded)
{
    if (is_stranded)
        s->stranded.env = *env;
    if (vi_id_equal(&s->stranded.env, env))
        s->stranded.until = is_stranded ? now + WARNS_FOR : 0;
}

void envmove_hosting_tick(struct envmoves *s, vi_time now)
{
    struct envmove_counting *c = &s->counting;
    if (c->look < 0 || !s->looks[c->look].done)
        return;

    struct envmove_msg m = {.kind = ENVMOVE_MSG_COUNTED,
                            .n = c->question,
                            .tally = envmove_count(s, &s->looks[c->look], ANY_PLACED)};
    m.tally.by_order |= envmove_has_turn(s, &s->looks[c->look].env); /* so it isn't recalled */
    envmove_send(s, now, &c->asker, &m);
    note_stranded(s, now, &s->looks[c->look].env, c->is_stranded && m.tally.guests);
    envmove_look_end(s, &c->look);
}
