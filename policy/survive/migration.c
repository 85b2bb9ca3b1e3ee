/* Ties the handover of a protected guest to its register: holds it back at its gates, and ends it
 * the way that the witnesses have decided. README.md has the table of the gates. */
#include "policy/survive/internal.h"

#define PATIENCE_TENURES 2 /* with an heir that is silent, or doesn't take the guest */

bool migration_is_open(const struct stake *k)
{
    return !vi_id_is_zero(&k->note.heir.id) || !vi_id_is_zero(&k->note.inherits);
}

/* 0: there is no such handover. */
static enum handover_state state_of(const struct survive *s, const struct vi_id *id,
                                    struct handover_view *v)
{
    return !vi_id_is_zero(id) && handover_find(s->cfg.handovers, id, v) ? v->state : 0;
}

static void overrule(struct survive *s, struct stake *k, const struct vi_id *id, bool keep,
                     const char *why)
{
    struct survive_effect *fx =
        is_due(s, k->next_overrule) ? outbox_effect(s, SURVIVE_FX_HANDOVER) : NULL;
    if (!fx)
        return;
    fx->handover =
        (struct handover_event){.kind = HANDOVER_EV_OVERRULE, .id = *id, .keep = keep, .why = why};
    k->next_overrule = s->now + s->retry;
    wake_at(s, k->next_overrule);
}

/* ---- the gates ---- */

static bool has_chosen_heir(const struct stake *k, const struct vi_id *handover)
{
    return k->chosen && !k->withdrawing && vi_id_equal(&k->note.entry.heir.id, handover);
}

static bool has_inherited(const struct survive *s, const struct stake *k)
{
    return is_owner(k) && k->chosen &&
           survive_copy_is(&k->note.entry.owner, &s->cfg.self, &k->note.inherits);
}

static bool is_open(const struct survive *s, const struct stake *k, const struct vi_id *handover,
                    enum handover_gate gate)
{
    const struct survive_entry *e = &k->note.entry;
    bool registered = e->n_seats && (is_owner(k) || k->note.role == SURVIVE_EVICTED);
    switch (gate) {
    case HANDOVER_GATE_OFFER:
        return !registered || (has_chosen_heir(k, handover) && !standbys_mirrored(k) &&
                               k->heir.fitness >= SURVIVE_CROWDED);
    case HANDOVER_GATE_GO:
        return !registered || (has_chosen_heir(k, handover) && e->state == SURVIVE_GIVEN &&
                               k->accepted && k->heir.fitness >= SURVIVE_CROWDED);
    case HANDOVER_GATE_RESUME: return !vi_id_equal(&k->note.heir.id, handover);
    case HANDOVER_GATE_RUN:
        return !vi_id_equal(&k->note.inherits, handover) ||
               (has_inherited(s, k) && fencing_lets_run(s, k));
    }
    return false;
}

bool survive_allows(struct survive *s, const struct vi_id *handover, const struct vi_id *guest,
                    enum handover_gate gate)
{
    struct stake *k = stake_of_guest(s, guest);
    if (!k || is_open(s, k, handover, gate))
        return true;
    k->yielding |= gate == HANDOVER_GATE_GO && vi_id_equal(&k->note.heir.id, handover);
    k->waits = true;
    k->waiter = *handover;
    k->gate = gate;
    wake_at(s, s->now);
    return false;
}

static void open_gate(struct survive *s, struct stake *k)
{
    struct survive_effect *fx = k->waits && is_open(s, k, &k->waiter, k->gate)
                                    ? outbox_effect(s, SURVIVE_FX_HANDOVER)
                                    : NULL;
    if (!fx)
        return;
    fx->handover = (struct handover_event){.kind = HANDOVER_EV_ALLOWED, .id = k->waiter};
    k->waits = false;
    reach(s, "survive.gate.opened");
}

/* ---- the source ---- */

static void set_heir(struct survive *s, struct stake *k, const struct survive_copy *heir)
{
    k->note.heir = *heir;
    k->dirty = true;
    k->accepted = k->yielding = k->withdrawing = false;
    invitation_begin(s, &k->heir, heir);
    wake_at(s, s->now);
}

static void name_heir(struct survive *s, struct stake *k)
{
    struct handover_view v;
    if (k->waits && k->note.role == SURVIVE_OWNER && k->chosen &&
        k->note.entry.state == SURVIVE_RUNS && k->note.entry.epoch >= k->facts.epoch &&
        !owner_parks(s, k) && state_of(s, &k->waiter, &v) == HANDOVER_SOURCE_OFFERED)
        set_heir(s, k, &(struct survive_copy){v.peer, v.id});
}

/* The guest is suspended or gone, and the handover waits for the heir's word. An heir that has gone
 * on without GO says none. */
static bool waits_for_heir(const struct handover_view *v)
{
    return v->state == HANDOVER_SOURCE_SUSPENDED || v->state == HANDOVER_SOURCE_SYNCED;
}

bool migration_awaits(const struct survive *s, const struct stake *k, const struct vi_id *host)
{
    struct handover_view v;
    return vi_id_equal(host, &k->note.heir.host) &&
           state_of(s, &k->note.heir.id, &v) == HANDOVER_SOURCE_GO;
}

/* NULL: the migration may go on. */
static const char *reason_to_stay(const struct survive *s, const struct stake *k,
                                  const struct handover_view *v)
{
    vi_time patience = PATIENCE_TENURES * s->cfg.tenure;
    /* After GO, and after a reboot, the handover has no timer of its own. */
    bool endless =
        v->state == HANDOVER_SOURCE_GO || (waits_for_heir(v) && k->note.role == SURVIVE_TAKING);
    if (owner_parks(s, k))
        return "Violin is being stopped here or on the guest's witnesses";
    if (k->heir.fitness == SURVIVE_UNFIT)
        return "the guest is protected, and the destination could not start it again";
    if (k->chosen && k->quorum_at - k->heir.heard > patience)
        return "the destination does not answer";
    if (k->withdrawing || (endless && s->now - v->since > patience))
        return "the destination has not taken the guest, and its witnesses have given it back";
    return NULL;
}

static void tend_heir(struct survive *s, struct stake *k)
{
    struct handover_view v = {.over = true};
    enum handover_state state = state_of(s, &k->note.heir.id, &v);
    bool ended = v.over || state == HANDOVER_SOURCE_RESUMING || state == HANDOVER_SOURCE_ABORTED;
    const char *stays = ended ? NULL : reason_to_stay(s, k, &v);
    bool withdrawn;
    if (!k->accepted && state != HANDOVER_SOURCE_OFFERED) {
        /* It may have lost its store before the offer came, and would run the guest unfenced. */
        k->accepted = true;
        invitation_begin(s, &k->heir, &k->note.heir);
    }
    k->yielding |=
        state == HANDOVER_SOURCE_GO || (waits_for_heir(&v) && s->now - v.since > s->cfg.tenure);
    k->withdrawing |= ended || stays;
    withdrawn = k->withdrawing && k->chosen && vi_id_is_zero(&k->note.entry.heir.host);
    if (withdrawn && ended)
        set_heir(s, k, &(struct survive_copy){0});
    else if (stays && (withdrawn || state != HANDOVER_SOURCE_GO))
        overrule(s, k, &v.id, true, stays);
    else if (has_chosen_heir(k, &k->note.heir.id))
        invitation_repeat(s, k, &k->heir);
}

/* Another host has the guest. If it is the heir, it says RUNNING in a moment. */
static void let_go(struct survive *s, struct stake *k)
{
    struct handover_view v = {.over = true};
    enum handover_state state = state_of(s, &k->note.heir.id, &v);
    if (v.over || state == HANDOVER_SOURCE_ABORTED)
        set_heir(s, k, &(struct survive_copy){0});
    else if (state != HANDOVER_SOURCE_GO || s->now - k->since > PATIENCE_TENURES * s->cfg.tenure)
        overrule(s, k, &v.id, false, "the guest's witnesses have given it to another host");
}

/* ---- the destination ---- */

bool migration_has_guest(const struct survive *s, const struct stake *k)
{
    struct handover_view v;
    enum handover_state state = k->disinherited ? 0 : state_of(s, &k->note.inherits, &v);
    /* With LOST only the disks are left here. A source that lives still has the memory. */
    return state == HANDOVER_DEST_OWNED ||
           (state == HANDOVER_DEST_LOST && s->now - k->owner_heard > k->note.entry.lease);
}

static void end_inheritance(struct survive *s, struct stake *k, bool runs)
{
    k->note.inherits = (struct vi_id){0};
    k->disinherited = false;
    k->dirty = true;
    wake_at(s, s->now);
    if (runs && k->note.role == SURVIVE_TAKING && vi_id_equal(&k->note.boot, &s->boot))
        stake_enter(s, k, SURVIVE_OWNER, k->phase);
}

static void tend_inheritance(struct survive *s, struct stake *k)
{
    struct handover_view v = {.over = true};
    enum handover_state state = state_of(s, &k->note.inherits, &v);
    bool runs = state == HANDOVER_DEST_RUNNING || state == HANDOVER_DEST_DONE;
    k->disinherited |=
        k->note.role == SURVIVE_EVICTED || (is_owner(k) && k->chosen && !has_inherited(s, k));
    if (v.over || runs || state == HANDOVER_DEST_ABORTED) {
        if (k->disinherited || k->note.role != SURVIVE_STANDBY)
            end_inheritance(s, k, runs);
    } else if (k->disinherited) {
        overrule(s, k, &v.id, false, "the guest's witnesses have decided against this copy");
    } else if (state == HANDOVER_DEST_LOST) {
        if (has_inherited(s, k) && k->role_saved)
            overrule(s, k, &v.id, true, "the guest's witnesses have given it to this host");
    } else if (state == (v.guest->n_disks ? HANDOVER_DEST_COMPLETE : HANDOVER_DEST_RESTORED) &&
               k->open_at != VI_NEVER &&
               survive_copy_is(&k->note.entry.heir, &s->cfg.self, &k->note.inherits)) {
        overrule(s, k, &v.id, true, "the source is silent, and the whole guest is here");
    }
}

void migration_tend(struct survive *s, struct stake *k)
{
    if (!vi_id_is_zero(&k->note.inherits))
        tend_inheritance(s, k);
    else if (vi_id_is_zero(&k->note.heir.id))
        name_heir(s, k);
    else if (is_owner(k))
        tend_heir(s, k);
    else
        let_go(s, k);
    open_gate(s, k);
    if (migration_is_open(k))
        wake_at(s, s->now + s->retry);
}
