/* Decides who is woken and who may sleep. The planner does this for the domain's reserve, and every
 * host for its own guests. README.md explains the reserve. */
#include <math.h>

#include "policy/sleep/internal.h"

#define AT_ONCE 4 /* hosts on their way to sleep */

/* What the planner knows of the domain. */
struct balance {
    struct sleep_room need;   /* the reserve */
    struct sleep_room empty;  /* room of the awake hosts without guests */
    struct sleep_room coming; /* room of the hosts that are being woken */
};

static struct sleep_room sum(struct sleep_room a, struct sleep_room b)
{
    return (struct sleep_room){a.kb + b.kb, a.pct + b.pct};
}

static struct sleep_room most(struct sleep_room a, struct sleep_room b)
{
    return (struct sleep_room){a.kb > b.kb ? a.kb : b.kb, fmax(a.pct, b.pct)};
}

static bool holds(struct sleep_room room, struct sleep_room need)
{
    return room.kb >= need.kb && room.pct >= need.pct;
}

static bool is_larger(struct sleep_room a, struct sleep_room b)
{
    return a.kb != b.kb ? a.kb > b.kb : a.pct > b.pct;
}

static bool is_empty(const struct policy_load *l)
{
    return !l->guests && !l->arrivals && !l->draining;
}

static struct sleep_room room_of(const struct policy_load *l)
{
    return (struct sleep_room){l->free_kb, l->capacity_pct};
}

/* ---- the reserve ---- */

/* Divides a host's load after a sudden rise into what can stay there, and what must leave. Guests
 * take both their memory and their CPU along, whichever of the two is short. */
static void after_rise(const struct sleep *s, const struct policy_load *l, struct sleep_room *stays,
                       struct sleep_room *leaves)
{
    double kb = (double)l->charged_kb * (1 + s->cfg.rise), pct = l->demand_pct * (1 + s->cfg.rise);
    double part = l->draining ? 0 : 1;

    if (kb > 0)
        part = fmin(part, (double)(l->charged_kb + l->free_kb) / kb);
    if (pct > 0)
        part = fmin(part, l->capacity_pct / pct);
    *stays = (struct sleep_room){(uint64_t)(kb * part), pct * part};
    *leaves = (struct sleep_room){(uint64_t)(kb * (1 - part)), pct * (1 - part) / s->cfg.fill};
}

static struct balance take_stock(struct sleep *s)
{
    struct balance b = {.need = {0, 0}};
    struct sleep_room fullest = {1, 1}, stays, leaves; /* not 0: one empty host is always kept */
    struct place_host q;
    size_t pos = 0;

    for (unsigned i = 0; i < s->n; i++)
        s->host[i]->counted = false;
    while (s->cfg.next_load(s->cfg.arg, &pos, &q)) {
        struct sleep_host *h = sleep_find(s, &q.id);

        if (h && !sleep_is_up(h))
            continue;

        if (h && !q.load.draining) {
            h->counted = true;
            h->spare = is_empty(&q.load) ? room_of(&q.load) : (struct sleep_room){0, 0};
        }

        if (is_empty(&q.load))
            b.empty = sum(b.empty, room_of(&q.load));
        after_rise(s, &q.load, &stays, &leaves);
        fullest = most(fullest, stays);
        b.need = sum(b.need, leaves);
    }

    b.need = sum(b.need, fullest);
    for (unsigned i = 0; i < s->n; i++)
        if (!s->host[i]->counted && sleep_is_coming(s, s->host[i]))
            b.coming = sum(b.coming, s->host[i]->spare);
    return b;
}

/* The greatest reserve of the last one to two times `after`. Hosts sleep by this, and wake by the
 * present one, so that a load that goes up and down doesn't switch them on and off. */
static struct sleep_room recent_need(struct sleep *s, struct sleep_room need)
{
    if (s->now - s->peak_at >= s->cfg.after) {
        s->peak[1] = s->now - s->peak_at < 2 * s->cfg.after ? s->peak[0] : need;
        s->peak[0] = need;
        s->peak_at = s->now;
    }
    s->peak[0] = most(s->peak[0], need);
    return most(s->peak[0], s->peak[1]);
}

/* ---- waking ---- */

/* A host with the wanted kind of CPU comes first, then the larger one, as packing prefers it, then
 * the one that has slept longer, so that all are used in turn. */
static bool wakes_rather(const struct sleep_note *a, const struct sleep_note *b, uint64_t cpu)
{
    if (cpu && (a->cpu == cpu) != (b->cpu == cpu))
        return a->cpu == cpu;
    return is_larger(a->room, b->room) || (!is_larger(b->room, a->room) && a->since_s < b->since_s);
}

static bool may_be_woken(const struct sleep *s, const struct sleep_host *h)
{
    return sleep_is_asleep(h) && !h->called && !h->failed && sleep_wakers(s, h, false);
}

static struct sleep_host *best_sleeper(const struct sleep *s, struct sleep_room least, uint64_t cpu)
{
    struct sleep_host *best = NULL;

    for (unsigned i = 0; i < s->n; i++) {
        struct sleep_host *h = s->host[i];
        if (holds(h->note.room, least) && (!best || wakes_rather(&h->note, &best->note, cpu)) &&
            may_be_woken(s, h))
            best = h;
    }
    return best;
}

/* Two hosts are called in place of one that is late, because its neighbour may have the same fault.
 */
static void wake_for_reserve(struct sleep *s, struct balance *b)
{
    struct sleep_room need = b->need;

    if (holds(b->empty, need))
        return;

    for (unsigned i = 0; i < s->n; i++)
        if (s->host[i]->called && !s->host[i]->failed && !sleep_is_coming(s, s->host[i]))
            need = sum(need, s->host[i]->spare);

    while (!holds(sum(b->empty, b->coming), need)) {
        struct sleep_host *h = best_sleeper(s, (struct sleep_room){1, 1}, 0);
        if (!h || !sleep_call(s, h, SLEEP_FOR_RESERVE))
            return;
        b->coming = sum(b->coming, h->note.room);
    }
}

/* Hosts that stay awake. soon: with those that come. */
static unsigned count_awake(const struct sleep *s, bool soon)
{
    unsigned n = 0;
    for (unsigned i = 0; i < s->n; i++)
        n += sleep_stays(s, s->host[i], soon);
    return n;
}

static void wake_for_witnesses(struct sleep *s)
{
    struct sleep_host *h;
    if (count_awake(s, true) < s->facts.witnesses &&
        (h = best_sleeper(s, (struct sleep_room){0, 0}, 0)))
        (void)sleep_call(s, h, SLEEP_FOR_WITNESSES);
}

/* What the planner says about a sleeper whose room isn't needed. */
static enum sleep_call_kind other_call(const struct sleep *s, const struct sleep_host *h)
{
    if (h->failed)
        return s->now - h->called_at >= SLEEP_RETRY ? SLEEP_FOR_RETRY : SLEEP_CALL_FAILED;
    if (!s->cfg.on)
        return SLEEP_FOR_GOOD;
    if (h->note.until_s && s->facts.wall_s >= h->note.until_s)
        return SLEEP_FOR_CERTIFICATE;
    return sleep_wakers(s, h, true) < SLEEP_WAKERS ? SLEEP_FOR_NEIGHBOURS : SLEEP_NO_CALL;
}

/* Half of the note stays free for the reserve, and hosts that have failed get only a quarter. */
static void wake_for_others(struct sleep *s)
{
    const struct sleep_note *own = &s->self->note;

    for (unsigned i = 0; i < s->n; i++) {
        struct sleep_host *h = s->host[i];
        enum sleep_call_kind kind =
            sleep_is_asleep(h) && !h->called ? other_call(s, h) : SLEEP_NO_CALL;
        if (kind &&
            own->n_calls < (kind == SLEEP_CALL_FAILED ? SLEEP_FAILED_CALLS : SLEEP_OTHER_CALLS))
            (void)sleep_call(s, h, kind);
    }
}

static bool is_room_coming(const struct sleep *s, struct sleep_room wants)
{
    for (unsigned i = 0; i < s->n; i++)
        if (sleep_is_coming(s, s->host[i]) && holds(s->host[i]->spare, wants))
            return true;
    return false;
}

bool sleep_wakes_host(const struct sleep *s, struct sleep_room wants)
{
    bool may_be_called = s->planner || s->now >= s->next_for_guest;

    return is_room_coming(s, wants) || (may_be_called && best_sleeper(s, wants, 0));
}

/* The reserve is only a sum. A guest may be too large for each of its hosts, or need another CPU.
 */
static void wake_for_guest(struct sleep *s)
{
    const struct sleep_facts *f = &s->facts;
    struct sleep_host *h;
    struct place_host q;
    struct place_guest asks = {0};
    size_t pos = 0;

    if (vi_id_is_zero(&f->guest) || !s->asleep || s->now < s->next_for_guest)
        return;

    if (s->cfg.exclusions)
        asks.n_exclusions = s->cfg.exclusions(s->cfg.arg, &f->guest, &asks.exclusion);
    while (s->cfg.next_load(s->cfg.arg, &pos, &q))
        if (is_empty(&q.load) && holds(room_of(&q.load), f->wants) &&
            !place_permits(&asks, &q).reason)
            return;

    if (is_room_coming(s, f->wants))
        return;

    h = best_sleeper(s, f->wants, f->cpu);
    if (h && sleep_call(s, h, SLEEP_FOR_GUEST))
        s->next_for_guest = s->now + s->cfg.timeout / 2;
}

static unsigned slots_in(struct sleep_room room, struct sleep_room each)
{
    return (unsigned)fmin((double)room.kb / (double)each.kb, room.pct / each.pct);
}

static unsigned coming_slots(const struct sleep *s, struct sleep_room each)
{
    unsigned slots = 0;

    for (unsigned i = 0; i < s->n; i++)
        slots += sleep_is_coming(s, s->host[i]) ? slots_in(s->host[i]->spare, each) : 0;
    return slots;
}

unsigned sleep_slots(const struct sleep *s, struct sleep_room each)
{
    unsigned slots = coming_slots(s, each);

    for (unsigned i = 0; s->planner && i < s->n; i++)
        slots += may_be_woken(s, s->host[i]) ? slots_in(s->host[i]->note.room, each) : 0;
    return slots;
}

static void wake_for_job(struct sleep *s)
{
    const struct sleep_facts *f = &s->facts;
    struct sleep_host *h;

    for (unsigned slots = f->nodes ? coming_slots(s, f->node) : 0; slots < f->nodes;
         slots += slots_in(h->note.room, f->node))
        if (!(h = best_sleeper(s, f->node, 0)) || !sleep_call(s, h, SLEEP_FOR_GUEST))
            return;
}

/* ---- sleeping ---- */

/* Marks h as leaving, if enough witnesses stay, and enough wakers for it and all that rely on it.
 */
static bool try_leaving(const struct sleep *s, struct sleep_host *h)
{
    h->leaving = sleep_wakers(s, h, false) >= SLEEP_WAKERS &&
                 count_awake(s, false) >= s->facts.witnesses + sleep_is_up(h);
    for (unsigned i = 0; i < s->n && h->leaving; i++) {
        const struct sleep_host *other = s->host[i];
        if ((other->leaving || other->note.state == SLEEP_ASLEEP) && sleep_can_wake(h, other))
            h->leaving = sleep_wakers(s, other, false) >= SLEEP_WAKERS;
    }
    return h->leaving;
}

static bool is_allowed(const struct sleep *s, const struct sleep_host *h)
{
    return sleep_call_in(&s->self->note, h) == SLEEP_CALL_ALLOW;
}

/* Its summary may tell that before its note does. */
static bool has_closed(const struct sleep *s, const struct sleep_host *h)
{
    return h->alive && (h->note.state == SLEEP_ASLEEP || (!h->counted && is_allowed(s, h)));
}

/* A host that has the permission may be using it already. Large hosts stay for large guests. */
static bool sleeps_rather(const struct sleep *s, const struct sleep_host *a,
                          const struct sleep_host *b)
{
    return is_allowed(s, a) != is_allowed(s, b) ? is_allowed(s, a) : is_larger(b->spare, a->spare);
}

/* Takes the next ready host that wasn't taken yet. */
static struct sleep_host *take_ready(const struct sleep *s)
{
    struct sleep_host *best = NULL;

    for (unsigned i = 0; i < s->n; i++) {
        struct sleep_host *h = s->host[i];
        if (h != s->self && h->counted && h->note.state == SLEEP_READY && !h->note.n_calls &&
            h->spare.pct > 0 && (!best || sleeps_rather(s, h, best)))
            best = h;
    }

    if (best)
        best->counted = false;
    return best;
}

static void allow_sleep(struct sleep *s, struct sleep_room empty, struct sleep_room need)
{
    bool enough = s->cfg.on && holds(empty, need);
    struct sleep_host *h;
    unsigned n = 0;

    for (unsigned i = 0; enough && i < s->n; i++) { /* closed hosts aren't in `empty` any more */
        h = s->host[i];
        n += has_closed(s, h) && !h->called && try_leaving(s, h);
    }

    while (enough && n < AT_ONCE && (h = take_ready(s)))
        if (holds(empty, sum(need, h->spare)) && try_leaving(s, h)) {
            need = sum(need, h->spare);
            n++;
        }

    for (unsigned i = 0; i < s->n; i++) {
        h = s->host[i];
        if (h->leaving || is_allowed(s, h))
            (void)sleep_call(s, h, h->leaving ? SLEEP_CALL_ALLOW : SLEEP_NO_CALL);
        h->leaving = false;
    }
}

void sleep_plan(struct sleep *s)
{
    if (s->planner == s->self && (s->cfg.on || s->asleep)) {
        struct balance b = take_stock(s);
        wake_for_reserve(s, &b);
        wake_for_witnesses(s);
        wake_for_others(s);
        allow_sleep(s, b.empty, recent_need(s, b.need));
    }
    wake_for_guest(s);
    wake_for_job(s);
}
