/* Guests that are off, or whose host has stopped Violin: they keep their standbys, which start them
 * only at an operator's order. README.md has the rules. */
#include "peer/base/err.h"
#include "policy/survive/internal.h"

#define AWAITED_TENURES 2 /* for a standby to catch up, at a shutdown */
#define ORDER_TENURES   2 /* after a lease; then an order that couldn't be carried out lapses */

/* ---- at the owner ---- */

/* A guest that reboots is gone for a moment, too. */
void off_look(struct survive *s, struct stake *k)
{
    const struct survive_facts *f = &k->facts;
    bool ended = k->note.off || (f->kept && (f->ended || s->now - k->seen_at > s->cfg.tenure));
    bool off =
        ended && k->note.role == SURVIVE_OWNER && !f->here && !f->starting && !migration_is_open(k);
    if (!f->known || off == k->note.off)
        return;

    k->note.off = off;
    k->note.boot = s->boot; /* if it starts now, that is in this boot */
    k->off_since = s->now;
    k->dirty = true;
}

bool off_rests(const struct stake *k)
{
    const struct survive_entry *e = &k->note.entry;
    if (!k->note.off || k->note.free || e->state != SURVIVE_RUNS || !survive_has_standby(e))
        return false;

    for (const struct invitation *v = k->invited; v < k->invited + INVITATIONS; v++)
        if (v->whole && !v->off)
            return false;
    return true;
}

bool off_is_awaited(const struct survive *s, const struct stake *k, vi_time now)
{
    vi_time since = k->off_since > s->left_at ? k->off_since : s->left_at;
    if (!s->leaving || k->note.role != SURVIVE_OWNER || k->note.free || k->until <= now)
        return false;

    return !k->note.off ||
           (!(off_rests(k) && k->chosen) && now - since < AWAITED_TENURES * s->cfg.tenure);
}

bool survive_may_leave(const struct survive *s, vi_time now)
{
    for (unsigned i = 0; i < s->n_witnessed; i++) {
        const struct witnessed *w = s->witnessed[i];
        if (w->owner_leaves && w->lease_until > now && !is_self(s, &w->memory.entry.owner.host))
            return false;
    }
    for (unsigned i = 0; i < s->n_stakes; i++) {
        const struct stake *k = s->stake[i];
        if (off_is_awaited(s, k, now) || (k->note.role == SURVIVE_STANDBY && k->owner_leaves &&
                                          now - k->owner_heard < s->cfg.tenure))
            return false;
    }

    /* Owners that shut down at the same time have said so by then. */
    return now - s->left_at >= 2 * s->beat || !survive_is_counted_on(s);
}

/* ---- at a standby ---- */

static bool is_listed(const struct survive *s, const struct stake *k)
{
    return survive_rank(&k->note.entry, &s->cfg.self, &k->note.copy) >= 0;
}

/* Was its copy whole once, and is there no better one? */
static bool is_best(const struct survive *s, const struct stake *k)
{
    const struct survive_entry *e = &k->note.entry;
    return k->note.role == SURVIVE_STANDBY && e->state != SURVIVE_ENDED &&
           (is_listed(s, k) || (k->note.whole_at && e->disks && !survive_has_standby(e)));
}

bool off_has_last_copy(const struct survive *s, const struct stake *k)
{
    return is_best(s, k) && s->cfg.hooks.owner_is_absent(s->cfg.hooks.arg, &k->note.entry);
}

bool off_is_ordered(const struct survive *s, const struct stake *k)
{
    return s->now < k->order.until && is_best(s, k) &&
           vi_id_equal(&k->order.from, &k->note.entry.owner.host);
}

void off_view(const struct survive *s, const struct stake *k, struct survive_view *out)
{
    out->off = k->note.off;
    out->whole_at = k->note.whole_at;
    if (!is_best(s, k))
        return;

    out->unsure = k->note.entry.state == SURVIVE_KEPT || !is_listed(s, k);
    out->waits = k->open_at != VI_NEVER && (out->unsure || k->note.off);
    out->ordered = off_is_ordered(s, k);
}

int off_order(struct survive *s, struct stake *k, bool force)
{
    struct survive_view v;
    stake_view(s, k, &v);
    /* The lease needn't be over yet: the order waits for that, unless the owner is heard. */
    if (!is_best(s, k) || !(v.unsure || v.off) || s->now - k->owner_heard < 2 * s->beat)
        return VI_ESTATE;
    if (v.unsure && !force)
        return VI_EREFUSED;

    k->order.until = s->now + k->note.entry.lease + ORDER_TENURES * s->cfg.tenure;
    k->order.from = k->note.entry.owner.host;
    k->order.force = v.unsure;
    return 0;
}
