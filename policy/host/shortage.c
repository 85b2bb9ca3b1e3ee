/* Keeps track of how long this host has been short, and of why no migration relieves it.
 *
 * A shortage is expected to go on for as long as it has lasted (Harchol-Balter and Downey,
 * "Exploiting process lifetime distributions for dynamic load balancing", 1997). So the copy of any
 * guest pays in the end, and a peak never starts a copy that outlasts it by hours. */
#include <stdio.h>
#include <string.h>

#include "policy/host/internal.h"

#define PATIENCE 24 /* evaluations of a shortage before people are told of it */
/* An obstacle that wasn't met again for so many evaluations gives way to any other. */
#define OUTDATED 36

bool policy_short_of_cpu(const struct policy *p)
{
    for (const struct guest_state *g = p->guests; g < p->guests + p->top; g++)
        if (g->used && g->in.running && g->short_cpu)
            return policy_k_of_n(p, p->cpu_short);
    return false;
}

/* A break counts against the shortage, and one as long as the horizon ends it. */
static void count(struct policy *p, enum shortage_kind kind, bool is)
{
    struct shortage *s = &p->shortage[kind];
    vi_time span = p->cfg.period;

    s->is = is;
    s->rested = is ? 0 : s->rested + span;
    s->lasted += is ? span : -span;
    if (s->lasted < 0 || s->rested >= p->cfg.horizon)
        s->lasted = 0;
}

static vi_time lasted(const struct policy *p, enum shortage_kind kind)
{
    return p->shortage[kind].is ? p->shortage[kind].lasted : 0;
}

static vi_time longest(const struct policy *p)
{
    vi_time most = 0;

    for (enum shortage_kind k = 0; k < SHORTAGE_KINDS; k++)
        most = lasted(p, k) > most ? lasted(p, k) : most;
    return most;
}

bool policy_shortage_lasts(const struct policy *p)
{
    return p->relieves < SHORTAGE_KINDS && lasted(p, p->relieves) > p->cfg.horizon;
}

double policy_horizon_s(const struct policy *p)
{
    return (double)(policy_shortage_lasts(p) ? lasted(p, p->relieves) : p->cfg.horizon) / VI_SEC;
}

/* One obstacle is kept for as long as it holds, because each new text of a warning is an event. */
void policy_note_obstacle(struct policy *p, vi_time now, const struct guest_state *g,
                          const char *why)
{
    struct obstacle *o = &p->obstacle;
    enum policy_obstacle kind = POLICY_HELD;

    if (g->in.frozen)
        return;

    if (!strcmp(why, POLICY_TOO_LONG) || !strcmp(why, POLICY_TOO_DEAR))
        kind = POLICY_COSTLY;
    if (!strcmp(why, POLICY_NO_ROOM) || (g->asked_in_vain && now < g->back_off_until))
        kind = POLICY_NO_HOST;
    if (!strcmp(why, POLICY_HAS_FAILED))
        kind = POLICY_FAILING;
    if (o->at && kind <= o->kind && now - o->at < OUTDATED * p->cfg.period &&
        !vi_id_equal(&o->guest, &g->in.uuid))
        return;

    *o = (struct obstacle){.guest = g->in.uuid, .kind = kind, .at = now};
    snprintf(o->why, sizeof o->why, "%s",
             kind == POLICY_NO_HOST ? "no other host can take it" : why);
}

void policy_watch_shortages(struct policy *p, vi_time now)
{
    const struct guest_state *leaving = NULL;
    bool memory = false, headroom = false;

    for (const struct guest_state *g = p->guests; g < p->guests + p->top; g++) {
        if (!g->used || !g->in.running)
            continue;
        memory |= g->short_kb && !g->short_ahead;
        headroom |= g->short_kb > 0;
        leaving = g->in.frozen ? g : leaving;
    }
    count(p, SHORT_OF_MEMORY, memory);
    count(p, SHORT_OF_HEADROOM, headroom);
    count(p, SHORT_OF_CPU, policy_short_of_cpu(p));
    count(p, SHORT_OF_IO, policy_saturated(&p->load) != NULL);

    if (memory || lasted(p, SHORT_OF_CPU))
        p->spare_since = 0;

    if (p->leaving_for || !longest(p) || !policy_guest_find(p, &p->obstacle.guest))
        p->obstacle.at = 0;
    p->leaving_for = leaving ? p->leaving_for + p->cfg.period : 0;
    if (leaving && p->leaving_for > p->cfg.horizon)
        p->obstacle =
            (struct obstacle){leaving->in.uuid, POLICY_COPYING, now, "it is still being copied"};
}

/* A backup saturates a device for minutes, and that is no reason to call anybody. */
static const char *what_is_short(const struct policy *p)
{
    if (lasted(p, SHORT_OF_MEMORY) >= PATIENCE * p->cfg.period)
        return "memory";
    if (lasted(p, SHORT_OF_CPU) >= PATIENCE * p->cfg.period)
        return "CPU";
    if (lasted(p, SHORT_OF_IO) > p->cfg.horizon)
        return p->load.io.saturated[IO_DISK] ? "disk bandwidth" : "network bandwidth";
    return NULL;
}

bool policy_unrelieved(const struct policy *p, struct policy_shortage *out)
{
    const struct obstacle *o = &p->obstacle;
    const struct guest_state *g = o->at ? policy_guest_find(p, &o->guest) : NULL;

    if (!g || !p->cfg.automatic || p->load.draining ||
        (p->leaving_for && o->kind != POLICY_COPYING))
        return false;
    *out = (struct policy_shortage){what_is_short(p), g->in.name, o->why, o->kind};
    return out->of != NULL;
}
