/* Replaces the standby of a guest's disks without a moment in which there is none: the successor is
 * filled while the present standby still holds. README.md has the rules. */
#include "policy/survive/internal.h"

static int index_of_successor(const struct replica *r)
{
    for (int i = 0; i < INVITATIONS; i++)
        if (r->invited[i].succession != SUCCESSION_NONE)
            return i;
    return -1;
}

const struct invitation *successor_of(const struct replica *r)
{
    int i = index_of_successor(r);
    return i < 0 ? NULL : &r->invited[i];
}

bool successor_is_frozen(const struct replica *r)
{
    return successor_of(r) && successor_of(r)->succession == SUCCESSION_FROZEN;
}

/* False: there is no room for the effect. */
static bool order(struct survive *s, const struct replica *r, const struct invitation *v,
                  enum survive_effect_kind kind)
{
    struct survive_effect *fx = outbox_effect(s, kind);

    if (!fx)
        return false;

    fx->guest = r->note.entry.guest;
    fx->peer = v->copy.host;
    fx->copy = v->copy.id;
    return true;
}

/* ---- until it is whole ---- */

void successor_begin(struct survive *s, struct replica *r, struct invitation *v)
{
    if (!standbys_holder(r) || successor_of(r) || r->working ||
        !order(s, r, v, SURVIVE_FX_MIRROR_BESIDE))
        return;

    v->mirrored = true;
    v->succession = SUCCESSION_FILLS;
    reach(s, "survive.successor.mirrored");
}

void successor_freeze(struct survive *s, struct replica *r, struct invitation *v)
{
    if (!order(s, r, v, SURVIVE_FX_FREEZE))
        return;

    v->succession = SUCCESSION_FROZEN;
    reach(s, "survive.successor.frozen");
}

/* ---- the two together ---- */

static struct invitation *former_of(struct replica *r)
{
    for (struct invitation *v = r->invited; v < r->invited + INVITATIONS; v++)
        if (v->mirrored && v->succession == SUCCESSION_NONE)
            return v;
    return NULL;
}

void successor_tend(struct survive *s, struct replica *r)
{
    int i = index_of_successor(r);
    if (i < 0)
        return;

    struct invitation *next = &r->invited[i], *former = former_of(r);
    bool former_holds = former && !former->doomed;

    if (next->doomed) {
        /* Without the successor, only a release lets the writes go on. */
        if (next->succession == SUCCESSION_FROZEN && former_holds)
            standbys_doom(s, r, former, 0);
    } else if (!next->whole) {
        if (!former_holds)
            standbys_doom(s, r, next, 0);
    } else if (next->listed && former) {
        standbys_relieve(s, r, former);
        reach(s, "survive.successor.listed");
    }
}

bool successor_lets_go(struct survive *s, struct replica *r, const struct invitation *v)
{
    const struct invitation *next = successor_of(r);

    if (v->succession == SUCCESSION_FILLS)
        return order(s, r, v, SURVIVE_FX_ABANDON);
    if (!next || next->doomed || !next->whole)
        r->mirror_left |= v->mirrored || v->awaited_until;
    return true;
}

/* ---- the switch ---- */

bool successor_may_switch(const struct replica *r)
{
    const struct survive_entry *e = &r->note.entry;
    const struct invitation *next = successor_of(r);

    return next && !next->doomed && r->chosen &&
           survive_copy_is(&e->standby[0], &next->copy.host, &next->copy.id) &&
           vi_id_is_zero(&e->standby[1].host);
}

void successor_switched(struct survive *s, struct replica *r, int err)
{
    int i = index_of_successor(r);

    if (i < 0 || r->invited[i].doomed)
        return;
    if (err) {
        standbys_doom(s, r, &r->invited[i], 0);
        return;
    }

    r->invited[i].succession = SUCCESSION_NONE;
    reach(s, "survive.successor.switched");
}
