/* Collects what a host knows, for the environment moves' core. See survey.h. */
#include "policy/envmove/survey.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/amount.h"

#include "peer/base/err.h"
#include "policy/host/growth/standby.h"
#include "policy/host/job/compare.h"
#include "policy/place/served.h"

#define OBSERVERS_LAST 1000 /* more than any part of a host that is free or lacking */

/* ---- hosts, domains ---- */

/* Returns the free part of CPU or memory, whichever is smaller. Hosts with guests of other domains
 * come before all others, and those that only observe after them. */
static double room_of(const struct survey_host *h)
{
    const struct policy_load *l = &h->load;
    double m = l->total_kb ? (double)l->free_kb / (double)l->total_kb : 0;
    double c = l->capacity_pct > 0 ? (l->capacity_pct - l->demand_pct) / l->capacity_pct : 0;
    if (l->draining && !h->foreign)
        return -INFINITY;
    return h->foreign ? INFINITY : fmin(m, c) - (l->observes ? OBSERVERS_LAST : 0);
}

static int by_room(const void *a, const void *b)
{
    const struct survey_host *x = a, *y = b;
    double p = room_of(x), q = room_of(y);
    return p < q ? 1 : p > q ? -1 : vi_id_compare(&x->id, &y->id);
}

unsigned survey_hosts(struct survey_host *all, unsigned n, struct vi_id *out, unsigned most)
{
    unsigned kept = 0;
    for (unsigned i = 0; i < n; i++)
        if (!policy_saturated(&all[i].load) || all[i].foreign)
            all[kept++] = all[i];
    if (kept > 0)
        qsort(all, kept, sizeof all[0], by_room);
    kept = kept < most ? kept : most;
    for (unsigned i = 0; i < kept; i++)
        out[i] = all[i].id;
    return kept;
}

struct ranked {
    const struct survey_domain *d;
    double times;
};

static int by_times(const void *a, const void *b)
{
    const struct ranked *x = a, *y = b;
    return x->times < y->times ? 1 : x->times > y->times ? -1 : vi_id_compare(&x->d->id, &y->d->id);
}

unsigned survey_domains(struct survey_domain *all, unsigned n, uint64_t kb, double pct,
                        struct vi_id *out, unsigned most)
{
    struct ranked *r = n ? calloc(n, sizeof *r) : NULL;
    unsigned kept = 0;
    for (unsigned i = 0; r && i < n; i++) {
        r[kept] = (struct ranked){&all[i], place_rank_domain(&all[i].is, kb, pct)};
        kept += r[kept].times >= 1;
    }
    if (kept > 0)
        qsort(r, kept, sizeof r[0], by_times);
    kept = kept < most ? kept : most;
    for (unsigned i = 0; i < kept; i++)
        out[i] = r[i].d->id;
    free(r);
    return kept;
}

void survey_add(struct survey_total *t, const struct policy_load *l)
{
    t->capacity_pct += l->capacity_pct;
    t->demand_pct += l->demand_pct;
    t->total_kb += l->total_kb;
    t->free_kb += l->free_kb;
}

/* ---- this host ---- */

static bool needs_order(const struct policy *p, const struct survey_guest *g)
{
    return g->by_order || g->edited || policy_pace(p, &g->uuid, NULL).too_busy;
}

static struct envmove_guest of_guest(const struct policy *p, vi_time now,
                                     const struct survey_guest *g)
{
    struct policy_needs needs = {.kb = g->target_kb > g->current_kb ? g->target_kb : g->current_kb};
    struct envmove_guest out = {.uuid = g->uuid,
                                .env = g->env,
                                .size_kb = needs.kb,
                                .movable = g->movable,
                                .running = g->running,
                                .by_order = needs_order(p, g),
                                .edited = g->edited && g->movable && g->running,
                                .placed_s = g->placed_s};
    (void)policy_needs(p, &g->uuid, &needs);
    out.kb = needs.kb > out.size_kb ? needs.kb : out.size_kb;
    out.pct = needs.pct;
    out.age = policy_age(p, now, &g->uuid);
    out.busy_pct = policy_is_busy(p, &g->uuid) ? out.pct : 0;
    out.visit = policy_visit(p, &g->uuid);
    out.stays = policy_moves_left(p, now, &g->env) == 0 || policy_settles(p, now, &g->uuid);
    return out;
}

/* Lists the smallest guests first, and only counts the others. */
static void tell_of(struct envmove_seen *out, const struct envmove_guest *g, unsigned most)
{
    unsigned at = out->n;
    if (out->n == most) {
        out->more++;
        if (out->guest[--at].size_kb <= g->size_kb)
            return;
    } else
        out->n++;
    for (; at > 0 && out->guest[at - 1].size_kb > g->size_kb; at--)
        out->guest[at] = out->guest[at - 1];
    out->guest[at] = *g;
}

static void sum_up(struct envmove_seen *out, const struct envmove_guest *g, struct policy_traffic t,
                   bool on_lan)
{
    struct envmove_guest *sum = out->guest;

    while (sum < out->guest + out->n && !vi_id_equal(&sum->env, &g->env))
        sum++;
    if (sum == out->guest + ENVMOVE_LISTED) {
        out->more++;
        return;
    }
    if (sum == out->guest + out->n)
        out->guest[out->n++] = (struct envmove_guest){.uuid = g->uuid, .env = g->env};

    sum->stays |= g->stays;
    sum->visit.yielding_pct += g->visit.yielding_pct;
    if (!g->movable || !g->running) {
        sum->traffic_behind += t.all / 1024;
        return;
    }

    sum->others += sum->movable;
    sum->movable = sum->running = true;
    sum->kb += g->kb;
    sum->size_kb += g->size_kb;
    sum->pct += g->pct;
    sum->busy_pct += g->busy_pct;
    sum->visit.is |= g->visit.is;
    sum->visit.lacking = fmax(sum->visit.lacking, g->visit.lacking);
    sum->age = g->age > sum->age ? g->age : sum->age;
    sum->traffic += t.all / 1024;
    if (on_lan)
        sum->traffic_behind += (t.all - t.with_guests) / 1024;
}

/* All listed guests of the environment say so, because the one that keeps it may not be listed. */
static void keep_environment(struct envmove_seen *out, const struct vi_id *env)
{
    for (unsigned i = 0; i < out->n; i++)
        out->guest[i].stays |= vi_id_equal(&out->guest[i].env, env);
}

void survey_look(const struct policy *p, vi_time now, uint64_t leased_kb, double promised_pct,
                 const struct survey_guest *guests, unsigned n, const struct vi_id *env,
                 const struct vi_id *home, struct envmove_seen *out)
{
    const struct policy_load *l = policy_own_load(p);
    bool for_room = !vi_id_is_zero(home); /* nobody orders the migrations that make room */
    uint64_t withheld_kb =
        policy_headroom(p).withheld_kb + (for_room ? failover_withheld_kb(p) : 0);
    memset(out, 0, sizeof *out);
    out->load.total_kb = l->total_kb;
    out->load.capacity_pct = fmax(0, l->capacity_pct - policy_barred_pct(p));
    out->free_kb = (int64_t)(vi_excess(l->free_kb, withheld_kb) + leased_kb);
    out->free_pct = out->load.capacity_pct - promised_pct;
    for (unsigned i = 0; i < n; i++) {
        struct envmove_guest x = of_guest(p, now, &guests[i]);
        if (for_room && needs_order(p, &guests[i]))
            x.movable = false;
        out->free_kb -= (int64_t)(x.kb - x.size_kb);
        out->free_pct -= x.pct;
        if (vi_id_equal(&guests[i].home, home)) {
            out->of_home.guests++;
            out->of_home.kb += x.size_kb;
            out->of_home.pct += x.pct;
        }
        x.size_kb += policy_disk_kb(p, &x.uuid);

        /* Some moves leave the guests behind that an operator has placed here. */
        if (x.edited && vi_id_equal(env, &x.env) && (!out->edited_name[0] || !x.placed_s))
            snprintf(out->edited_name, sizeof out->edited_name, "%s", guests[i].edited);
        if (vi_id_equal(env, &x.env)) {
            x.traffic = policy_traffic(p, &x.uuid).all / 1024;
            x.least_host_pct = compare_least_host_pct(p, &x.uuid);
        }
        if (vi_id_is_zero(env) && !for_room)
            sum_up(out, &x, policy_traffic(p, &x.uuid), guests[i].on_lan);
        else if (vi_id_is_zero(env) || vi_id_equal(env, &guests[i].env))
            tell_of(out, &x, for_room ? ENVMOVE_SEEN : ENVMOVE_LISTED);
    }
    for (unsigned i = 0; i < n; i++)
        if (guests[i].movable && needs_order(p, &guests[i]))
            keep_environment(out, &guests[i].env);
}

int survey_admit(const struct envmoves *moves, vi_time now, const struct vi_id *guest,
                 const struct vi_id *from, bool foreign, struct policy_needs *needs, uint64_t *kb,
                 double *pct, bool *leased)
{
    uint64_t all_kb, own_kb = 0;
    double all_pct, own_pct = 0;
    *leased = envmove_lease_of(moves, now, guest, from, &own_kb, &own_pct);
    if (!*leased && foreign)
        return VI_EREFUSED;
    (void)envmove_leased(moves, &all_kb, &all_pct);
    *kb += all_kb;
    *pct += all_pct;
    needs->kb -= needs->kb < own_kb ? needs->kb : own_kb;
    needs->crowds |= *leased;
    return 0;
}
