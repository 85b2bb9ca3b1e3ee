/* Plays one story with its faults. While the faults last, every guest that can survive must run.
 * Then all is mended, and every guest must be protected again with nothing left over. */
#include "tests/sim/survive/play.h"

#include <string.h>

#define TAKEOVER_WITHIN (25 * VI_SEC)
#define FAULT_SHOWS_IN  (30 * VI_SEC) /* longer than a lease on the slowest clock */
#define RUNS_WITHIN     150           /* seconds */
#define TIDY_WITHIN     400
#define STALL_MOST      (2 * VI_SEC) /* of a guest, by planned work */

enum stage { WAITS, DUE, STRUCK, MENDED };

struct play {
    const struct sv_case *c;
    struct sv_story story;
    struct sv_world *w;
    struct sv_outcome *out;
    enum stage stage[2];
    const struct sv_act *postponed; /* by SV_AT_POINT */
    vi_time struck_at, killed_at;
    bool mending;   /* a fault that strikes from now on ends by itself */
    bool promised;  /* the guests were called protected when the only fault struck */
    bool harmless;  /* the only fault struck a host that neither had the guest nor was getting it */
    bool covered;   /* the story's `covered_from` is reached */
    bool destroyed; /* a store or a disk */
};

/* ---- faults ---- */

/* A peer that another fault is about to kill stays frozen. */
static void thaw(struct sv_host *h)
{
    h->dying &= h->core != NULL;
    h->frozen = h->dying;
}

static void mend(void *arg, struct world *engine, uint64_t i)
{
    struct play *p = arg;
    (void)engine;
    if (p->stage[i] == STRUCK)
        sv_mend(&p->w->host[p->c->fault[i].host], p->c->fault[i].kind);
    p->stage[i] = MENDED;
}

static void strike(void *arg, struct world *engine, uint64_t i)
{
    struct play *p = arg;
    const struct sv_fault *f = &p->c->fault[i];
    struct sv_host *h = &p->w->host[f->host];

    p->stage[i] = STRUCK;
    p->promised = !p->out->struck++ && ((p->story.steady && sv_is_protected(p->w, 0)) ||
                                        (p->covered && f->kind == SV_POWER_CUT));
    p->out->promised = p->promised;
    p->harmless = p->out->struck == 1 && p->story.ending == SV_UNDISTURBED && !h->place->domain &&
                  h->place->disk.mark != SV_ARRIVING;
    p->destroyed |= f->kind == SV_STORE_LOST || f->kind == SV_DISK_FAILS;
    sv_strike(h, f->kind);
    thaw(h);
    if (f->lasts_ms || p->mending)
        world_at(engine, sv_now(p->w) + (f->lasts_ms ? f->lasts_ms * VI_MSEC : FAULT_SHOWS_IN),
                 mend, p, i);
}

static void do_postponed(void *arg, struct world *engine, uint64_t i)
{
    struct play *p = arg;
    struct sv_host *h = &p->w->host[p->story.act[i].host];
    (void)engine;
    sv_do(p->w, &p->story.act[i]);
    thaw(h);
}

/* A host that is struck at its own point does nothing of what the rest of its step decides. */
static void reached(void *arg, struct sv_host *h, const char *point)
{
    struct play *p = arg;
    struct sv_world *w = p->w;
    sv_trace(h, "  %u %s", p->out->n_points, point);
    p->covered |= p->story.covered_from && !strcmp(point, p->story.covered_from);
    for (unsigned i = 0; i < 2; i++) {
        const struct sv_fault *f = &p->c->fault[i];
        vi_time at = sv_now(w) + f->delay_ms * VI_MSEC;
        if (!f->kind || p->stage[i] != WAITS || f->point != p->out->n_points)
            continue;
        p->stage[i] = DUE;
        p->struck_at = at > p->struck_at ? at : p->struck_at;
        world_at(w->engine, at, strike, p, i);
        if (f->host == h->n && !f->delay_ms) {
            h->frozen = h->has_news = true;
            h->dying |= f->kind <= SV_STORE_LOST;
        }
    }
    if (p->postponed && !strcmp(point, p->story.point[p->c->disks])) {
        struct sv_host *victim = &w->host[p->postponed->host];
        victim->frozen = victim->has_news = true;
        victim->dying |= p->postponed->deed == SV_KILL;
        p->destroyed |= p->postponed->deed == SV_WIPE;
        world_at(w->engine, sv_now(w), do_postponed, p, (uint64_t)(p->postponed - p->story.act));
        p->postponed = NULL;
    }
    if (p->out->n_points < SV_POINTS)
        p->out->point[p->out->n_points++] = point;
}

/* ---- verdicts ---- */

static bool must_run(const struct play *p, unsigned g)
{
    return !p->w->guest[g].ended && !p->w->guest[g].off && (p->promised || sv_can_survive(p->w, g));
}

static const char *is_down(const struct play *p, unsigned g)
{
    return !sv_serves(p->w, g) && must_run(p, g) ? "it could run, and doesn't" : NULL;
}

static bool is_lost(const struct play *p, unsigned g)
{
    return p->destroyed && !p->harmless && !sv_serves(p->w, g) && !must_run(p, g);
}

static const char *is_untidy(const struct play *p, unsigned g)
{
    return is_lost(p, g) ? NULL : sv_untidy(p->w, g);
}

/* Runs until there has been no complaint about any guest for some seconds. */
static void await(struct play *p, const char *(*complaint)(const struct play *p, unsigned g),
                  unsigned seconds)
{
    struct sv_world *w = p->w;
    for (unsigned waited = 0, calm = 0; calm < 3 && !w->broken[0]; waited++) {
        sv_run(w, VI_SEC);
        sv_act_as_operator(w);
        calm++;
        for (unsigned g = 0; g < w->n_guests; g++) {
            const char *what = complaint(p, g);
            if (what || sv_now(w) < p->struck_at)
                calm = 0;
            if (what && waited > seconds && sv_now(w) - p->struck_at > seconds * VI_SEC)
                sv_broken(w, "guest %u: %s", g, what);
        }
    }
}

static void check_restart(struct play *p, const struct sv_guest *guest)
{
    struct sv_world *w = p->w;
    vi_time took = guest->started_at - p->killed_at;
    if (took > p->out->takeover)
        p->out->takeover = took;
    if (took > TAKEOVER_WITHIN)
        sv_broken(w, "the takeover took %.1f s", (double)took / VI_SEC);
    for (const struct sv_guest *o = w->guest; o < w->guest + w->n_guests; o++)
        if (o->at == guest->at && o->order < guest->order && o->started_at >= guest->started_at)
            sv_broken(w, "a guest was started before its turn");
}

static void check_ending(struct play *p, const struct sv_guest *guest)
{
    struct sv_world *w = p->w;
    enum sv_ending ending = p->story.ending;
    if (ending <= SV_UNDISTURBED && (guest->pauses || guest->takeovers || w->resets))
        sv_broken(w, "planned work has caused a pause, a takeover or a reset");
    if (ending == SV_PLANNED || p->c->rough)
        return;
    if (p->story.ends_on == SV_ALL ? guest->at == w->host : guest->at->n != p->story.ends_on)
        sv_broken(w, "a guest ends on host %u", guest->at->n);
    if (guest->starts != (ending >= SV_RESTARTED ? 2 : 1) || w->resets)
        sv_broken(w, "a guest was started %u times, with %u resets", guest->starts, w->resets);

    if (ending == SV_UNDISTURBED && guest->longest_gap > STALL_MOST)
        sv_broken(w, "planned work has stalled a guest for %.1f s",
                  (double)guest->longest_gap / VI_SEC);
    if (ending == SV_RESTARTED_IN_TIME)
        check_restart(p, guest);
}

/* ---- the play ---- */

static void set_stage(struct play *p, bool trace)
{
    const struct sv_story *story = &p->story;
    struct sv_world *w = p->w =
        sv_new(p->c->seed, story->hosts, 1 + story->more_guests, p->c->rough);
    w->trace = trace;
    w->homes = story->homes || (!story->covered_from && p->c->seed & 2);
    w->first_witness = p->c->seed % story->hosts;
    if (p->c->rough)
        *world_net(w->engine) =
            (struct world_net){VI_MSEC, 30 * VI_MSEC, 0.02, 0.02, 0.02, 3 * VI_SEC, 0};
    for (unsigned n = 0; n < story->hosts; n++) {
        w->host[n].no_hypervisor = story->no_hypervisor >> n & 1;
        w->host[n].no_watchdog = story->no_watchdog >> n & 1;
        if (story->skewed)
            sv_set_clock(&w->host[n], n ? 1.1 : 0.9);
        sv_apply(&w->host[n]);
    }
    for (unsigned g = 0; g < w->n_guests; g++) {
        w->guest[g].wanted = story->act[0].deed != SV_PROTECT;
        w->guest[g].order = SURVIVE_ORDER_LAST - g / 4;
        sv_create(w->host, g, p->c->disks ^ (g & 1));
    }
    await(p, is_untidy, 30);
    w->arg = p;
    w->reached = reached;
    reached(p, w->host, "the story begins");
}

static void mend_all(struct play *p)
{
    struct sv_world *w = p->w;
    p->postponed = NULL;
    p->mending = true;
    for (unsigned i = 0; i < 2; i++)
        if (p->stage[i] == STRUCK)
            mend(p, w->engine, i);
    for (struct sv_host *h = w->host; h < w->host + w->n_hosts; h++) {
        while (h->stop_by && !w->broken[0])
            sv_run(w, VI_SEC);
        h->leaves = false;
        h->store_full -= h->filled;
        h->filled = h->crowded = h->drained = h->starts_fail = false;
        if (h->core)
            sv_tell(h, &(struct survive_event){.kind = SURVIVE_EV_DRAINED});
    }
    sv_do(w, &(struct sv_act){SV_REVIVE, SV_ALL, 0});
    sv_do(w, &(struct sv_act){SV_START, SV_ALL, 0});
    sv_do(w, &(struct sv_act){SV_POWER_ON, SV_ALL, 0});
}

static void act_out(struct play *p)
{
    struct sv_world *w = p->w;
    sv_run(w, 0);
    for (const struct sv_act *act = p->story.act; act->deed && !w->broken[0]; act++) {
        sv_trace(&w->host[act->host % SV_ALL], "ACT %d", act->deed);
        if (act->deed == SV_AT_POINT) {
            p->postponed = ++act;
            continue;
        }
        if (act->deed == SV_KILL)
            p->killed_at = sv_now(w);
        if (act->deed == SV_POWER_ON && !p->out->struck && !p->c->rough && !w->guest->off)
            sv_broken(w, "a guest that was off has been started without an order");
        sv_do(w, act);
        sv_run(w, (vi_time)(act->seconds * VI_SEC));
    }
    while (p->struck_at && sv_now(w) < p->struck_at + FAULT_SHOWS_IN && !w->broken[0])
        sv_run(w, VI_SEC);
}

void sv_play(const struct sv_case *c, bool trace, struct sv_outcome *out)
{
    struct play p = {.c = c, .out = out};
    struct vi_rng rng;
    vi_rng_seed(&rng, ~(uint64_t)c->seed);
    if (c->story < sv_n_stories)
        p.story = sv_stories[c->story];
    else
        sv_draw_story(&rng, &p.story);
    *out = (struct sv_outcome){.hosts = p.story.hosts};
    set_stage(&p, trace);
    act_out(&p);
    await(&p, is_down, RUNS_WITHIN);
    mend_all(&p);
    await(&p, is_untidy, TIDY_WITHIN);
    for (unsigned g = 0; g < p.w->n_guests; g++) {
        if (!out->struck && p.story.ending)
            check_ending(&p, &p.w->guest[g]);
        out->takeovers += p.w->guest[g].takeovers;
        out->lost += is_lost(&p, g);
    }
    sv_trace_replicas(p.w);
    out->resets = p.w->resets;
    out->steps = p.w->steps;
    memcpy(out->broken, p.w->broken, sizeof out->broken);
    sv_free(p.w);
}
