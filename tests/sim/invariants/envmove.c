/* What must always hold between the fields of the environment moves' core. Tests ask after every
 * step. */
#include "policy/envmove/envmove.h"

#include "policy/envmove/internal.h"
#include "tests/sim/invariants/invariants.h"

/* ---- leads ---- */

static bool lead_ended(const struct envmove_lead *l)
{
    return l->phase == LEAD_MOVED || l->phase == LEAD_SPLIT || l->phase == LEAD_REFUSED;
}

/* GO assigns places, and a host that has heard of it can't go back. */
static bool gives_back_after_go(const struct envmove_lead *l)
{
    bool back =
        l->phase == LEAD_GIVING_BACK || l->phase == LEAD_BACKING_OFF || l->phase == LEAD_REFUSED;
    for (unsigned i = 0; i < l->plan.n && back && !l->over; i++)
        if (!vi_id_is_zero(&l->plan.g[i].to))
            return true;
    return back && !l->over && l->moved_any;
}

static bool has_host(const struct envmove_lead *l, const struct vi_id *id)
{
    for (unsigned i = 0; i < l->n_hosts; i++)
        if (vi_id_equal(&l->host[i].id, id))
            return true;
    return false;
}

/* If a host is forgotten, it keeps its grant, and its guests aren't migrated. */
static bool host_forgotten(const struct envmove_lead *l)
{
    for (unsigned i = 0; i < l->plan.n; i++)
        if (!has_host(l, &l->plan.g[i].from))
            return true;
    return false;
}

static bool too_many_turns(const struct envmoves *s, const struct envmove_lead *l)
{
    unsigned slots = 0;
    for (unsigned i = 0; i < l->n_hosts; i++) {
        slots += l->host[i].slots;
        if (l->host[i].slots > s->cfg.per_host)
            return true;
    }
    return slots > s->cfg.links;
}

static const char *lead_broken(const struct envmoves *s, const struct envmove_lead *l)
{
    if (l->over != lead_ended(l))
        return "a lead is over, and its phase is not, or the other way round";
    if (l->look >= 0 && (l->phase != LEAD_LOOKING || !s->looks[l->look].used))
        return "a lead waits for an answer that nobody was asked for";
    if (host_forgotten(l))
        return "a lead has a guest whose host it does not know";
    if (gives_back_after_go(l))
        return "a lead that said GO gives back";
    if (too_many_turns(s, l))
        return "a lead gives out more turns than there are";
    for (const struct envmove_lead *o = s->lead; o < l; o++)
        if (o->used && !o->over && !l->over && vi_id_equal(&o->plan.env, &l->plan.env))
            return "an environment has two leads";
    return NULL;
}

/* ---- rooms ---- */

static unsigned places_of(const struct envmove_room *r)
{
    unsigned n = 0;
    for (unsigned i = 0; i < r->plan.n; i++)
        n += !vi_id_is_zero(&r->place[i].host);
    return n;
}

static bool leased_nowhere(const struct envmove_room *r)
{
    for (unsigned i = 0; i < r->plan.n; i++)
        if (r->place[i].leased && vi_id_is_zero(&r->place[i].host))
            return true;
    return false;
}

static bool too_many_shifts(const struct envmoves *s, const struct envmove_room *r)
{
    unsigned doing = 0;
    for (unsigned i = 0; i < r->shifts.n_shifts; i++)
        doing += r->phase == ROOM_SHIFTING && r->shifted[i] == ENVMOVE_DOING;
    return r->shifts.n_shifts > s->cfg.shifts_most || doing > s->cfg.links;
}

static const char *room_broken(const struct envmoves *s, const struct envmove_room *r)
{
    bool places = r->phase != ROOM_LOOKING && r->phase != ROOM_REFUSED;
    unsigned of_domain = 0;
    if (r->look >= 0 &&
        ((r->phase != ROOM_LOOKING && r->phase != ROOM_CHECKING) || !s->looks[r->look].used))
        return "a room waits for an answer that nobody was asked for";
    if (places_of(r) != (places ? r->plan.n : 0))
        return "a room's places are not those of its phase";
    if (leased_nowhere(r))
        return "a room has a lease of no host";
    if (too_many_shifts(s, r))
        return "a room moves more guests out of the way than it may";
    for (unsigned i = 0; i < ENVMOVE_ROOMS; i++) {
        const struct envmove_room *o = &s->room[i];
        if (!o->used)
            continue;
        if (o != r && vi_id_equal(&o->move, &r->move))
            return "a move has two rooms";
        of_domain += o->phase != ROOM_REFUSED && vi_id_equal(&o->domain, &r->domain);
    }
    return of_domain > ENVMOVE_ROOMS_EACH ? "a domain has more rooms than it may" : NULL;
}

/* ---- grants, leases, what both of them wait for ---- */

/* A migration belongs to a GO that is on the disk or being written. Nothing migrates before. */
static bool moves_before_go(const struct envmoves *s)
{
    const struct envmove_grant *g = &s->grant;
    for (unsigned i = 0; i < g->plan.n; i++)
        if (vi_id_equal(&g->plan.g[i].from, &s->cfg.self) && g->plan.g[i].state == ENVMOVE_MOVES)
            return g->phase != GRANT_GO;
    return false;
}

static const char *grants_broken(const struct envmoves *s)
{
    if ((s->grant.used && s->grant.over) || (s->last.used && !s->last.over))
        return "a grant belongs to a move that is over";
    if (s->grant.used && s->grant.phase == GRANT_WRITING && !s->grant.writing)
        return "a grant waits for a record that nobody writes";
    if (s->grant.used && moves_before_go(s))
        return "a guest moves before GO";
    return NULL;
}

static const char *leases_broken(const struct envmoves *s)
{
    const struct envmove_lease *used[ENVMOVE_LEASES];
    unsigned n = 0;
    for (unsigned i = 0; i < ENVMOVE_LEASES; i++)
        if (s->lease[i].used)
            used[n++] = &s->lease[i];
    for (unsigned i = 0; i < n; i++) {
        if (used[i]->came && used[i]->phase != LEASE_LEASED)
            return "a guest came by a lease that was not given";
        if (used[i]->until < used[i]->since)
            return "a lease has no term";
        for (unsigned k = 0; k < i; k++)
            if (vi_id_equal(&used[i]->guest, &used[k]->guest))
                return "a guest has two leases";
    }
    return NULL;
}

/* A forgotten look keeps its place. After a few of them nobody could look any more. */
static bool look_forgotten(const struct envmoves *s)
{
    unsigned asked = 0,
             wait = 0U + (s->deciding >= 0) + (s->census.look >= 0) + (s->counting.look >= 0);
    for (unsigned i = 0; i < ENVMOVE_LOOKS; i++)
        asked += s->looks[i].used;
    for (unsigned i = 0; i < ENVMOVE_LEADS; i++)
        wait += s->lead[i].used && s->lead[i].look >= 0;
    for (unsigned i = 0; i < ENVMOVE_ROOMS; i++)
        wait += s->room[i].used && s->room[i].look >= 0;
    return asked != wait;
}

static bool budget_exceeded(const struct envmoves *s)
{
    for (unsigned i = 0; i < ENVMOVE_BUDGETS; i++)
        if (s->budget[i].n > s->cfg.shifts_hour)
            return true;
    return false;
}

const char *envmoves_broken(const struct envmoves *s)
{
    const char *broken = NULL;
    for (unsigned i = 0; i < ENVMOVE_LEADS && !broken; i++)
        broken = s->lead[i].used ? lead_broken(s, &s->lead[i]) : NULL;
    for (unsigned i = 0; i < ENVMOVE_ROOMS && !broken; i++)
        broken = s->room[i].used ? room_broken(s, &s->room[i]) : NULL;
    if (!broken)
        broken = grants_broken(s);
    if (!broken)
        broken = leases_broken(s);
    if (!broken && look_forgotten(s))
        broken = "hosts are asked how they are, and nobody waits for it";
    if (!broken && budget_exceeded(s))
        broken = "a domain had more guests moved out of its way than an hour allows";
    if (!broken && queue_count(&s->own) > 0)
        broken = "a message of this host to itself was left";
    return broken;
}
