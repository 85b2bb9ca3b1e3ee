/* Keeps the second copy of a guest's disks through the guest's migration. A migration to the
 * standby uses the copy that is there, and the source's copy stays as the standby of the new owner.
 * README.md has the rules. */
#include <string.h>

#include "policy/survive/internal.h"

/* Both hosts work it out. It isn't the handover's own id, whose operations must not touch it. */
static struct vi_id id_of_staying(const struct vi_id *handover)
{
    struct vi_id id;
    vi_id_hash(&id, "the copy that stays", handover->b, sizeof handover->b, NULL, 0);
    return id;
}

/* Does the entry list the copy of the host from which its owner has got the guest? */
static bool lists_source(const struct survive_entry *e)
{
    struct vi_id id = id_of_staying(&e->owner.id);
    return e->disks && vi_id_equal(&e->standby[0].id, &id);
}

bool survive_rides(const struct survive *s, const struct vi_id *handover, const struct vi_id *guest,
                   struct vi_id *copy)
{
    const struct replica *r = replica_of_guest(s, guest);

    *copy = (struct vi_id){0};
    if (r && vi_id_equal(&r->note.target.id, handover))
        *copy = r->ridden;
    else if (r && vi_id_equal(&r->note.incoming, handover) && r->note.rides)
        *copy = r->note.copy;
    return !vi_id_is_zero(copy);
}

/* ---- the source, as long as it is the owner ---- */

void swap_plan(struct survive *s, struct replica *r, const struct handover_view *v)
{
    const struct invitation *partner = standbys_holder(r);
    struct survive_facts now = {0};

    s->cfg.hooks.facts(s->cfg.hooks.arg, &r->note.entry.guest, &now);
    if (!r->note.entry.disks || v->guest->off || !now.known || now.salvaged)
        return;

    r->offers_to_stay = !now.cannot_stay;
    if (partner && vi_id_equal(&partner->copy.host, &v->peer))
        r->ridden = partner->copy.id;
}

bool swap_keeps(const struct replica *r, const struct invitation *v)
{
    if (vi_id_is_zero(&v->copy.id) || v->doomed)
        return false;
    if (vi_id_is_zero(&r->note.incoming))
        return vi_id_equal(&v->copy.id, &r->ridden);
    return lists_source(&r->note.entry);
}

bool swap_has_copy(const struct replica *r)
{
    for (unsigned i = 0; i < INVITATIONS; i++)
        if (swap_keeps(r, &r->invited[i]))
            return true;
    return false;
}

/* ---- the source, when it has lost the guest ---- */

static bool asks_to_stay(const struct survive *s, const struct replica *r,
                         const struct survive_entry *e)
{
    return survive_copy_is(&e->owner, &r->note.target.host, &r->note.target.id) &&
           lists_source(e) && is_self(s, &e->standby[0].host);
}

/* The guest stands still until this host has answered, so it doesn't wait for its witnesses. */
void swap_invited(struct survive *s, struct replica *r, const struct survive_item *q)
{
    if (!is_owner(r) || !q->has_entry || !vi_id_equal(&q->entry.guest, &r->note.entry.guest) ||
        survive_stamp_compare(&q->stamp, &r->note.stamp) < 0 || !asks_to_stay(s, r, &q->entry))
        return;

    register_learn(r, &q->stamp, &q->entry);
    replica_enter(s, r, SURVIVE_EVICTED, SURVIVE_WATCHING);
}

bool swap_is_due(const struct survive *s, const struct replica *r)
{
    return r->note.role == SURVIVE_EVICTED && !r->cannot_stay && asks_to_stay(s, r, &r->note.entry);
}

void swap_stayed(struct survive *s, struct replica *r)
{
    r->note.copy = r->note.entry.standby[0].id;
    r->note.invitation = 0;
    r->mirror_left = r->resigned = r->relieved = false;
    r->resigns_until = 0;
    r->owner_heard = s->now;
    r->open_at = VI_NEVER;
    memset(r->invited, 0, sizeof r->invited);
    register_new_round(s, r);
    replica_enter(s, r, SURVIVE_STANDBY, SURVIVE_WATCHING);
}

/* ---- the destination ---- */

/* The guest would wait in vain for a source that is silent. */
void swap_list_source(const struct survive *s, const struct replica *r, const struct vi_id *source,
                      struct survive_entry *e)
{
    if (e->disks && r->note.source_stays && s->now - r->owner_heard <= s->cfg.tenure)
        e->standby[0] = (struct survive_copy){*source, id_of_staying(&r->note.incoming)};
}

void swap_adopt(struct survive *s, struct replica *r, const struct survive_entry *e)
{
    if (is_owner(r) || !lists_source(e))
        return;

    invitation_begin(s, &r->invited[0], &e->standby[0]);
    r->invited[0].whole = true;
    r->invited[0].awaited_until = s->now + s->cfg.tenure;
}

bool swap_holds_guest(const struct replica *r)
{
    for (unsigned i = 0; i < INVITATIONS; i++)
        if (r->invited[i].awaited_until)
            return true;
    return false;
}
