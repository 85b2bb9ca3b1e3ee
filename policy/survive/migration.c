/* Ties the handover of a protected guest to its register: holds it back at its gates, and ends it
 * the way that the witnesses have decided. README.md has the table of the gates. */
#include "policy/survive/internal.h"

#define PATIENCE_TENURES 2 /* with a target that is silent, or doesn't take the guest */

bool migration_is_open(const struct replica *r)
{
    return !vi_id_is_zero(&r->note.target.id) || !vi_id_is_zero(&r->note.incoming);
}

/* 0: there is no such handover. */
static enum handover_state state_of(const struct survive *s, const struct vi_id *id,
                                    struct handover_view *v)
{
    return !vi_id_is_zero(id) && handover_find(s->cfg.handovers, id, v) ? v->state : 0;
}

static void overrule(struct survive *s, struct replica *r, const struct vi_id *id, bool keep,
                     const char *why)
{
    struct survive_effect *fx =
        is_due(s, r->next_overrule) ? outbox_effect(s, SURVIVE_FX_HANDOVER) : NULL;

    if (!fx)
        return;

    fx->handover =
        (struct handover_event){.kind = HANDOVER_EV_OVERRULE, .id = *id, .keep = keep, .why = why};
    r->next_overrule = s->now + s->retry;
    wake_at(s, r->next_overrule);
}

/* ---- the gates ---- */

static bool has_chosen_target(const struct replica *r, const struct vi_id *handover)
{
    return r->chosen && !r->withdrawing && vi_id_equal(&r->note.entry.target.id, handover);
}

static bool owns_by_migration(const struct survive *s, const struct replica *r)
{
    return is_owner(r) && r->chosen &&
           survive_copy_is(&r->note.entry.owner, &s->cfg.self, &r->note.incoming);
}

static bool is_open(const struct survive *s, const struct replica *r, const struct vi_id *handover,
                    enum handover_gate gate)
{
    const struct survive_entry *e = &r->note.entry;
    bool registered = e->n_voters && (is_owner(r) || r->note.role == SURVIVE_EVICTED);

    switch (gate) {
    case HANDOVER_GATE_OFFER:
        return !registered ||
               (has_chosen_target(r, handover) && (swap_has_copy(r) || !standbys_mirrored(r)) &&
                r->target.fitness >= SURVIVE_CROWDED);
    case HANDOVER_GATE_GO:
        return !registered || (has_chosen_target(r, handover) && e->state == SURVIVE_GIVEN &&
                               r->accepted && r->target.fitness >= SURVIVE_CROWDED);
    case HANDOVER_GATE_RESUME: return !vi_id_equal(&r->note.target.id, handover);
    case HANDOVER_GATE_RUN:
        return !vi_id_equal(&r->note.incoming, handover) ||
               (owns_by_migration(s, r) && fencing_lets_run(s, r));
    case HANDOVER_GATE_WRITE:
        return !vi_id_equal(&r->note.incoming, handover) ||
               (is_owner(r) && !swap_holds_guest(r) && !r->mirror_left);
    }
    return false;
}

bool survive_allows(struct survive *s, const struct vi_id *handover, const struct vi_id *guest,
                    enum handover_gate gate)
{
    struct replica *r = replica_of_guest(s, guest);

    if (!r || is_open(s, r, handover, gate))
        return true;

    r->yielding |= gate == HANDOVER_GATE_GO && vi_id_equal(&r->note.target.id, handover);
    r->has_disks |= gate == HANDOVER_GATE_WRITE;
    r->waits = true;
    r->waiter = *handover;
    r->gate = gate;
    wake_at(s, s->now);
    return false;
}

static void open_gate(struct survive *s, struct replica *r)
{
    struct survive_effect *fx = r->waits && is_open(s, r, &r->waiter, r->gate)
                                    ? outbox_effect(s, SURVIVE_FX_HANDOVER)
                                    : NULL;

    if (!fx)
        return;

    fx->handover = (struct handover_event){.kind = HANDOVER_EV_ALLOWED, .id = r->waiter};
    r->waits = false;
    reach(s, "survive.gate.opened");
}

/* ---- the source ---- */

static void set_target(struct survive *s, struct replica *r, const struct survive_copy *target)
{
    r->note.target = *target;
    r->dirty = true;
    r->accepted = r->yielding = r->withdrawing = false;
    r->offers_to_stay = false;
    r->ridden = (struct vi_id){0};
    invitation_begin(s, &r->target, target);
    wake_at(s, s->now);
}

static void name_target(struct survive *s, struct replica *r)
{
    struct handover_view v;
    if (r->waits && r->note.role == SURVIVE_OWNER && r->chosen &&
        r->note.entry.state == SURVIVE_RUNS && r->note.entry.epoch >= r->facts.epoch &&
        !owner_parks(s, r) && state_of(s, &r->waiter, &v) == HANDOVER_SOURCE_OFFERED &&
        !destination_holds_back(s, r, &v)) {
        set_target(s, r, &(struct survive_copy){v.peer, v.id});
        swap_plan(s, r, &v);
    }
}

/* The guest is suspended or gone, and the handover waits for the target's word. A target that has
 * gone on without GO says none. */
static bool waits_for_target(const struct handover_view *v)
{
    return v->state == HANDOVER_SOURCE_SUSPENDED || v->state == HANDOVER_SOURCE_SYNCED;
}

bool migration_awaits(const struct survive *s, const struct replica *r, const struct vi_id *host)
{
    struct handover_view v;
    return vi_id_equal(host, &r->note.target.host) &&
           state_of(s, &r->note.target.id, &v) == HANDOVER_SOURCE_GO;
}

/* NULL: the migration may go on. */
static const char *reason_to_stay(const struct survive *s, const struct replica *r,
                                  const struct handover_view *v)
{
    vi_time patience = PATIENCE_TENURES * s->cfg.tenure;
    /* After GO, and after a reboot, the handover has no timer of its own. */
    bool endless =
        v->state == HANDOVER_SOURCE_GO || (waits_for_target(v) && r->note.role == SURVIVE_TAKING);

    if (owner_parks(s, r))
        return "Violin is being stopped here or on the guest's witnesses";
    if (r->target.fitness == SURVIVE_UNFIT)
        return "the guest is protected, and the destination could not start it again";
    if (!vi_id_is_zero(&r->ridden) && !swap_has_copy(r) && v->state != HANDOVER_SOURCE_GO)
        return "the mirror to its standby copy at the destination has ended";
    if (r->chosen && r->quorum_at - r->target.heard > patience)
        return "the destination does not answer";
    if (v->state == HANDOVER_SOURCE_CHECKING && r->target.fitness < SURVIVE_CROWDED &&
        s->now - v->since > patience)
        return "the guest is protected, and the destination doesn't get ready to start it again";
    if (r->withdrawing || (endless && s->now - v->since > patience))
        return "the destination has not taken the guest, and its witnesses have given it back";
    return NULL;
}

static void tend_target(struct survive *s, struct replica *r)
{
    struct handover_view v = {.over = true};
    enum handover_state state = state_of(s, &r->note.target.id, &v);
    bool ended = v.over || state == HANDOVER_SOURCE_RESUMING || state == HANDOVER_SOURCE_ABORTED;
    const char *stays = ended ? NULL : reason_to_stay(s, r, &v);
    bool withdrawn;

    if (!r->accepted && state != HANDOVER_SOURCE_OFFERED) {
        /* It may have lost its store before the offer came, and would run the guest unfenced. */
        r->accepted = true;
        invitation_begin(s, &r->target, &r->note.target);
    }

    r->yielding |=
        state == HANDOVER_SOURCE_GO || (waits_for_target(&v) && s->now - v.since > s->cfg.tenure);
    r->withdrawing |= ended || stays;
    withdrawn = r->withdrawing && r->chosen && vi_id_is_zero(&r->note.entry.target.host);

    if (withdrawn && ended)
        set_target(s, r, &(struct survive_copy){0});
    else if (stays && (withdrawn || state != HANDOVER_SOURCE_GO))
        overrule(s, r, &v.id, true, stays);
    else if (has_chosen_target(r, &r->note.target.id))
        invitation_repeat(s, r, &r->target);
}

/* Another host has the guest. If it is the target, it says RUNNING in a moment. The handover's end
 * would make old copies of disks that have yet to become the standby's. */
static void let_go(struct survive *s, struct replica *r)
{
    struct handover_view v = {.over = true};
    enum handover_state state = state_of(s, &r->note.target.id, &v);
    bool in_vain = s->now - r->since > PATIENCE_TENURES * s->cfg.tenure ||
                   (r->note.role == SURVIVE_STANDBY && r->open_at != VI_NEVER);

    if (v.over || state == HANDOVER_SOURCE_ABORTED)
        set_target(s, r, &(struct survive_copy){0});
    else if ((state != HANDOVER_SOURCE_GO || in_vain) && !swap_is_due(s, r))
        overrule(s, r, &v.id, false, "the guest's witnesses have given it to another host");
}

/* ---- the destination ---- */

bool migration_has_guest(const struct survive *s, const struct replica *r)
{
    struct handover_view v;
    enum handover_state state = r->target_dropped ? 0 : state_of(s, &r->note.incoming, &v);
    /* With LOST only the disks are left here. A source that lives still has the memory. */
    return state == HANDOVER_DEST_OWNED ||
           (state == HANDOVER_DEST_LOST && s->now - r->owner_heard > r->note.entry.lease);
}

static void end_incoming(struct survive *s, struct replica *r, bool runs)
{
    r->note.incoming = (struct vi_id){0};
    r->target_dropped = r->has_disks = r->note.rides = r->note.source_stays = false;
    r->dirty = true;
    wake_at(s, s->now);
    if (runs && r->note.role == SURVIVE_TAKING && vi_id_equal(&r->note.boot, &s->boot))
        replica_enter(s, r, SURVIVE_OWNER, r->phase);
}

static void tend_incoming(struct survive *s, struct replica *r)
{
    struct handover_view v = {.over = true};
    enum handover_state state = state_of(s, &r->note.incoming, &v);
    bool runs = state == HANDOVER_DEST_RUNNING || state == HANDOVER_DEST_DONE;

    r->target_dropped |=
        r->note.role == SURVIVE_EVICTED || (is_owner(r) && r->chosen && !owns_by_migration(s, r));
    if (v.over || runs || state == HANDOVER_DEST_ABORTED) {
        if (r->target_dropped || r->note.role != SURVIVE_STANDBY)
            end_incoming(s, r, runs);
    } else if (r->target_dropped) {
        overrule(s, r, &v.id, false, "the guest's witnesses have decided against this copy");
    } else if (state == HANDOVER_DEST_LOST) {
        if (owns_by_migration(s, r) && r->role_saved)
            overrule(s, r, &v.id, true, "the guest's witnesses have given it to this host");
    } else if (state == (v.guest->n_disks ? HANDOVER_DEST_COMPLETE : HANDOVER_DEST_RESTORED) &&
               r->open_at != VI_NEVER &&
               survive_copy_is(&r->note.entry.target, &s->cfg.self, &r->note.incoming)) {
        overrule(s, r, &v.id, true, "the source is silent, and the whole guest is here");
    }
}

void migration_tend(struct survive *s, struct replica *r)
{
    destination_tend(s, r);
    if (!vi_id_is_zero(&r->note.incoming))
        tend_incoming(s, r);
    else if (vi_id_is_zero(&r->note.target.id))
        name_target(s, r);
    else if (is_owner(r))
        tend_target(s, r);
    else
        let_go(s, r);

    open_gate(s, r);
    if (migration_is_open(r))
        wake_at(s, s->now + s->retry);
}
