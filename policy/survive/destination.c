/* A guest with a standby copy migrates to another host than its standby. That host becomes the
 * standby first, while the handover waits to offer the guest. README.md has the rules. */
#include <stdio.h>

#include "policy/survive/internal.h"

#define PATIENCE_TENURES 2 /* with a destination that doesn't get ready */

bool destination_is(const struct replica *r, const struct vi_id *host)
{
    return destination_is_awaited(r) && vi_id_equal(&r->destination.of.host, host);
}

bool destination_is_awaited(const struct replica *r)
{
    return !vi_id_is_zero(&r->destination.of.id);
}

void destination_failed(struct replica *r, const char *why)
{
    snprintf(r->destination.why, sizeof r->destination.why,
             "the destination can't stand by for it: %.*s", SURVIVE_WHY - 1, why);
}

static void tell_handover(struct survive *s, struct replica *r, enum handover_event_kind kind)
{
    const struct invitation *v = standbys_of_host(r, &r->destination.of.host);
    struct survive_effect *fx = outbox_effect(s, SURVIVE_FX_HANDOVER);

    if (!fx)
        return;

    fx->copy = v ? v->copy.id : (struct vi_id){0};
    fx->handover = (struct handover_event){
        .kind = kind, .id = r->destination.of.id, .keep = true, .why = r->destination.why};
    r->destination.next_word = s->now + s->retry;
    wake_at(s, r->destination.next_word);
}

/* A destination without room would refuse the offer, after all of the disks have been copied. */
static void judge(struct survive *s, struct replica *r, const struct invitation *v)
{
    bool crowded = v && v->fitness == SURVIVE_CROWDED;
    vi_time since = crowded && v->fitness_since > r->destination.since ? v->fitness_since
                                                                       : r->destination.since;

    if (v && v->mirrored)
        r->destination.since = s->now;
    else if (s->now - since > (crowded ? HEARD_BEATS * s->beat : PATIENCE_TENURES * s->cfg.tenure))
        destination_failed(r, v && v->why[0] ? v->why : "it doesn't answer");
}

static bool goes_on_waiting(struct survive *s, struct replica *r)
{
    const struct invitation *v = standbys_of_host(r, &r->destination.of.host);

    if (!successor_is_frozen(r) && v && v == standbys_holder(r)) {
        tell_handover(s, r, HANDOVER_EV_PROGRESS);
        r->destination.of = (struct survive_copy){0};
        return false;
    }

    if (!r->destination.why[0])
        judge(s, r, v);
    if (is_due(s, r->destination.next_word))
        tell_handover(s, r, r->destination.why[0] ? HANDOVER_EV_OVERRULE : HANDOVER_EV_PROGRESS);
    return true;
}

bool destination_holds_back(struct survive *s, struct replica *r, const struct handover_view *v)
{
    const struct invitation *holder = standbys_holder(r);
    struct survive_facts now = {0};

    if (destination_is_awaited(r))
        return goes_on_waiting(s, r);
    if (successor_is_frozen(r))
        return true;
    if (!holder || vi_id_equal(&holder->copy.host, &v->peer) || v->guest->off)
        return false;

    s->cfg.hooks.facts(s->cfg.hooks.arg, &r->note.entry.guest, &now);
    if (!now.known || now.salvaged || now.needs_copy)
        return !now.known;

    r->destination = (struct destination){.of = {v->peer, v->id}, .since = s->now};
    wake_at(s, s->now);
    reach(s, "survive.destination.named");
    return true;
}

void destination_tend(struct survive *s, struct replica *r)
{
    struct handover_view v;

    if (!destination_is_awaited(r) || (handover_find(s->cfg.handovers, &r->destination.of.id, &v) &&
                                       v.state == HANDOVER_SOURCE_OFFERED))
        return;

    /* As a mere surplus it wouldn't be invited for a long time. */
    struct invitation *destination = standbys_of_host(r, &r->destination.of.host);
    const struct invitation *holder = standbys_holder(r);
    if (destination && holder && destination != holder && !destination->doomed &&
        destination->succession != SUCCESSION_FROZEN)
        standbys_doom(s, r, destination, 0);
    r->destination.of = (struct survive_copy){0};
}
