/* See shares.h. */
#include "overlay/datapath/shares.h"

#include <math.h>

/* An environment is ahead of another if it has sent so many times as much. */
#define AHEAD 1.0625

static double bytes_of(const struct recent *u, vi_time now)
{
    return now > u->at ? u->bytes * exp2((double)(u->at - now) / SHARES_HALF_LIFE) : u->bytes;
}

void recent_add(struct recent *u, vi_time now, size_t bytes)
{
    u->bytes = bytes_of(u, now) + (double)bytes;
    if (now > u->at) /* threads read the clock at different moments */
        u->at = now;
}

static unsigned place_of(const struct shares *s, unsigned env)
{
    unsigned i = 0;

    while (i < s->n && s->of[i].env != env)
        i++;
    return i;
}

static unsigned longest_silent(const struct shares *s)
{
    unsigned oldest = 0;

    for (unsigned i = 1; i < s->n; i++)
        if (s->of[i].sent.at < s->of[oldest].sent.at)
            oldest = i;
    return oldest;
}

void shares_count(struct shares *s, vi_time now, unsigned env, size_t bytes)
{
    unsigned i = place_of(s, env);

    if (i == s->n) {
        i = s->n < SHARES_ENVS ? s->n++ : longest_silent(s);
        s->of[i] = (struct share){.env = env};
    }
    recent_add(&s->of[i].sent, now, bytes);
}

/* The more environments are ahead of this one, the more it may queue. So of two that are both ahead
 * of a third, the one that has sent less still goes first. */
size_t shares_allowance(const struct shares *s, vi_time now, unsigned env,
                        const struct recent *path)
{
    unsigned i = place_of(s, env), behind = 0, ahead = 0;
    double own = i < s->n ? bytes_of(&s->of[i].sent, now) : 0;

    for (const struct share *other = s->of; other < s->of + s->n; other++) {
        if (other->env == env || now - other->sent.at > SHARES_ACTIVE)
            continue;
        double theirs = bytes_of(&other->sent, now);
        behind += own > theirs * AHEAD;
        ahead += theirs > own * AHEAD;
    }
    if (!behind)
        return SHARES_ANY;

    double per_us = bytes_of(path, now) * M_LN2 / SHARES_HALF_LIFE;
    return (size_t)fmax(SHARES_LEAST, per_us * SHARES_QUEUE) * (1 + ahead);
}
