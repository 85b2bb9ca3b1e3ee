/* What a simulated peer's policy and rules have to do with its handovers. */
#include "peer/base/err.h"
#include "tests/sim/peers/violin_internal.h"

int vn_handover_describe(struct simhost *sim, unsigned guest, struct handover_guest *offer)
{
    struct vn_host *h = vn_of(sim);
    const struct guest_copy *c = simhost_copy(sim, guest);
    struct policy_needs needs = {0};

    if (!c || c->incoming)
        return VI_ENOTFOUND;
    needs.kb = h->v->pw->guest[guest].kb;
    (void)policy_needs(h->policy, &offer->uuid, &needs);
    if (vn_is_saved(&h->v->pw->guest[guest])) /* it stays saved there */
        needs = (struct policy_needs){0};

    offer->env = h->v->env_id[h->v->pw->guest[guest].env];
    offer->domid = c->domid;
    offer->kb = needs.kb;
    offer->pct = needs.pct;
    return 0;
}

int vn_handover_admit(struct simhost *sim, const struct handover_view *v,
                      struct handover_event *answer, char why[HANDOVER_WHY])
{
    struct vn_host *h = vn_of(sim);
    struct policy_needs needs = {.kb = v->guest->kb, .pct = v->guest->pct};
    uint64_t kb;
    double pct;
    unsigned from = vn_host_of(h->v, &v->peer), n = handover_promised(h->sim->handovers, &kb, &pct);
    bool leased;
    unsigned env = vn_env_of(h->v, &v->guest->env);

    (void)answer;
    if (from != PW_NOWHERE && !vn_can_run(h->v, env, h->v->pw->host[from].domain, h->m.domain)) {
        h->v->pw->unfit++;
        return VI_EUNSUPPORTED;
    }
    if (!needs.kb) /* a saved guest needs only storage */
        return 0;
    policy_promised(h->policy, vn_now(h), &v->peer, &kb, &pct);
    needs.crowds = policy_may_crowd(h->policy, vn_now(h), &v->peer) ||
                   (h->turns && turns_here(h->turns, &v->guest->env).awaits_nodes);
    if (from == PW_NOWHERE ||
        survey_admit(h->sim->moves, vn_now(h), &v->guest->uuid, &v->peer,
                     h->v->pw->host[from].domain != h->m.domain, &needs, &kb, &pct, &leased) ||
        vn_rules_refuse(h, v->guest, why))
        return VI_EREFUSED;
    return policy_can_take(h->policy, &needs, kb, pct, leased ? 0 : n, why, HANDOVER_WHY) ? VI_EFULL
                                                                                          : 0;
}

static void left(struct vn_host *h, const struct handover_effect *fx)
{
    struct policy_event ev = {.kind = POLICY_EV_MOVED,
                              .guest = fx->guest->uuid,
                              .peer = fx->peer,
                              .err = fx->err,
                              .why = fx->why};

    h->v->count.failed += fx->err != 0;
    if (fx->err)
        vn_turns_stayed(h, &fx->guest->env);
    policy_step(h->policy, vn_now(h), &ev);
}

static void came(struct vn_host *h, const struct handover_effect *fx)
{
    struct policy_event ev = {.kind = POLICY_EV_ARRIVED,
                              .guest = fx->guest->uuid,
                              .peer = fx->peer,
                              .needs = {.kb = fx->guest->kb, .pct = fx->guest->pct}};

    if (fx->guest->kb)
        policy_step(h->policy, vn_now(h), &ev);
    vn_rules_came(h, fx->guest, &fx->peer);
}

bool vn_handover_effect(struct simhost *sim, const struct handover_effect *fx)
{
    struct vn_host *h = vn_of(sim);

    h->guests_changed |= fx->kind == HANDOVER_FX_OVER;
    if (fx->kind == HANDOVER_FX_ACTIVATE)
        came(h, fx);
    else if (fx->kind == HANDOVER_FX_OVER && fx->role == HANDOVER_SOURCE)
        left(h, fx);

    if (fx->kind == HANDOVER_FX_HV && fx->op == HANDOVER_OP_SUSPEND)
        vn_hv_suspend(h, fx);
    else if (fx->kind == HANDOVER_FX_HV && fx->op == HANDOVER_OP_RESTORE)
        vn_hv_restore(h, fx);
    else if (fx->kind == HANDOVER_FX_END_STREAM)
        vn_hv_end_stream(h->v, &fx->id);
    else
        return false;
    return true;
}
