/* Guests that are off, or whose host has stopped Violin or can't arm its watchdog: they keep their
 * standbys, which start them only at an operator's order. README.md has the rules. */
#include "peer/base/err.h"
#include "policy/survive/internal.h"

#define AWAITED_TENURES 2 /* for a standby to catch up, at a shutdown */
#define ORDER_TENURES   2 /* after a lease; then an order that couldn't be carried out lapses */

/* ---- at the owner ---- */

static bool stays_off(const struct survive *s, const struct vi_id *handover)
{
    struct handover_view v;

    return !vi_id_is_zero(handover) && handover_find(s->cfg.handovers, handover, &v) &&
           v.guest->off == HANDOVER_STAYS_OFF;
}

/* A guest that reboots is gone for a moment, too. */
void off_look(struct survive *s, struct replica *r)
{
    const struct survive_facts *f = &r->facts;
    bool ended = r->note.off ||
                 (f->kept && (f->ended || r->moves_off || s->now - r->seen_at > s->cfg.tenure));
    bool off =
        ended && r->note.role == SURVIVE_OWNER && !f->here && !f->starting && !migration_is_open(r);

    if (f->known || migration_is_open(r))
        r->moves_off = stays_off(s, &r->note.target.id) || stays_off(s, &r->note.incoming);
    if (!f->known || off == r->note.off)
        return;

    r->note.off = off;
    r->note.boot = s->boot; /* if it starts now, that is in this boot */
    r->off_since = s->now;
    r->dirty = true;
}

bool off_is_told(const struct replica *r)
{
    return r->note.off || r->moves_off;
}

bool off_rests(const struct replica *r)
{
    const struct survive_entry *e = &r->note.entry;

    if (!r->note.off || r->note.free || e->state != SURVIVE_RUNS || !survive_has_standby(e))
        return false;

    for (const struct invitation *v = r->invited; v < r->invited + INVITATIONS; v++)
        if (v->whole && !v->off)
            return false;
    return true;
}

static bool has_spread(const struct survive *s, const struct replica *r)
{
    const struct survive_entry *e = &r->note.entry;
    unsigned listed = 0, knowing = 0;

    if (!r->note.off || !r->chosen || r->until <= s->now)
        return false;

    for (unsigned i = 0; i < SURVIVE_STANDBYS; i++)
        listed += !vi_id_is_zero(&e->standby[i].host);
    for (const struct invitation *v = r->invited; v < r->invited + INVITATIONS; v++)
        knowing += v->off && survive_rank(e, &v->copy.host, &v->copy.id) >= 0;
    return knowing == listed;
}

bool off_is_awaited(const struct survive *s, const struct replica *r, vi_time now)
{
    vi_time since = r->off_since > s->left_at ? r->off_since : s->left_at;

    if (!s->leaving || r->note.role != SURVIVE_OWNER || r->note.free || r->until <= now)
        return false;

    return !r->note.off ||
           (!(off_rests(r) && r->chosen) && now - since < AWAITED_TENURES * s->cfg.tenure);
}

bool survive_may_leave(const struct survive *s, vi_time now)
{
    for (unsigned i = 0; i < s->n_witnessed; i++) {
        const struct witnessed *w = s->witnessed[i];
        if (w->owner_leaves && w->lease_until > now && !is_self(s, &w->memory.entry.owner.host))
            return false;
    }

    for (unsigned i = 0; i < s->n_replicas; i++) {
        const struct replica *r = s->replica[i];
        if (off_is_awaited(s, r, now) || (r->note.role == SURVIVE_STANDBY && r->owner_leaves &&
                                          now - r->owner_heard < s->cfg.tenure))
            return false;
    }

    /* Owners that shut down at the same time have said so by then. */
    return now - s->left_at >= HEARD_BEATS * s->beat || !survive_is_counted_on(s);
}

/* ---- at a standby ---- */

static bool is_listed(const struct survive *s, const struct replica *r)
{
    return survive_rank(&r->note.entry, &s->cfg.self, &r->note.copy) >= 0;
}

/* Was its copy whole once, and is there no better one? */
static bool is_best(const struct survive *s, const struct replica *r)
{
    const struct survive_entry *e = &r->note.entry;
    return r->note.role == SURVIVE_STANDBY && e->state != SURVIVE_ENDED &&
           (is_listed(s, r) || (r->note.whole_at && e->disks && !survive_has_standby(e)));
}

bool off_has_last_copy(const struct survive *s, const struct replica *r)
{
    return is_best(s, r) && s->cfg.hooks.owner_is_absent(s->cfg.hooks.arg, &r->note.entry);
}

bool off_is_ordered(const struct survive *s, const struct replica *r)
{
    return s->now < r->order.until && is_best(s, r) &&
           vi_id_equal(&r->order.from, &r->note.entry.owner.host);
}

void off_view(const struct survive *s, const struct replica *r, struct survive_view *out)
{
    out->off = r->note.off;
    out->off_has_spread = has_spread(s, r);
    out->unfenced = is_owner(r) ? s->fence.watchdog_fails && !r->note.off : r->note.unfenced;
    out->whole_at = r->note.whole_at;
    out->may_take = is_best(s, r);
    if (!out->may_take)
        return;

    out->unsure = r->note.entry.state == SURVIVE_KEPT || !is_listed(s, r) || r->note.unfenced;
    out->waits = r->open_at != VI_NEVER && (out->unsure || r->note.off);
    out->ordered = off_is_ordered(s, r);
}

int off_order(struct survive *s, struct replica *r, bool force)
{
    struct survive_view v;

    replica_view(s, r, &v);
    /* The lease needn't be over yet: the order waits for that, unless the owner is heard. */
    if (!is_best(s, r) || !(v.unsure || v.off) || s->now - r->owner_heard < HEARD_BEATS * s->beat)
        return VI_ESTATE;
    if (v.unsure && !force)
        return VI_EREFUSED;

    r->order.until = s->now + r->note.entry.lease + ORDER_TENURES * s->cfg.tenure;
    r->order.from = r->note.entry.owner.host;
    r->order.force = v.unsure;
    return 0;
}
