/* See linux_host.h. */
#include "tests/sim/balance/linux_host.h"

#include <string.h>

#include "peer/base/amount.h"

static void perform(struct policy_host *ph, const struct policy_effect *fx)
{
    struct linux_host *h = (struct linux_host *)ph;
    struct sim_guest *g = sim_model_by_uuid(h->model, &fx->guest);

    if (fx->kind == POLICY_FX_MEMORY)
        (void)sim_model_set_memory(h->model, g, fx->kb);
    else if (fx->kind == POLICY_FX_LIMIT)
        (void)sim_model_change(h->model, g, HV_SET_LIMIT, fx->kb);
    else if (fx->kind == POLICY_FX_STAY)
        sim_model_sent(g);
}

void lh_open(struct linux_host *h, uint64_t mib)
{
    struct policy_snapshot *s = &h->ph.s;

    ph_init(&h->ph);
    h->ph.obeys = h->overcommitted = false;
    h->ph.perform = perform;
    s->cpus = 128;
    s->total_kb = mib * PH_MIB + s->dom0_kb + h->ph.cfg.reserve_kb;
    s->guests = h->ph.guest;
    s->envs = h->ph.env;
    h->model = sim_model_new(
        &(struct sim_host_config){.cpus = s->cpus, .total_kb = s->total_kb, .dom0_kb = s->dom0_kb},
        h->ph.now);
    ph_open(&h->ph);
}

void lh_close(struct linux_host *h)
{
    ph_close(&h->ph);
    sim_model_free(h->model);
}

struct sim_guest *lh_guest(struct linux_host *h, uint64_t min_mib, uint64_t mib, uint64_t max_mib,
                           uint64_t used_mib)
{
    unsigned n = ph_guest(&h->ph, mib, used_mib, max_mib);
    struct policy_guest *in = &h->ph.guest[n];
    struct sim_guest_config c = {.uuid = in->uuid,
                                 .vcpus = in->vcpus,
                                 .memory_kb = in->own_kb,
                                 .max_kb = in->max_kb,
                                 .load = {.reporter = SIM_HAS_AGENT,
                                          .cpu = 10,
                                          .used_kb = used_mib * PH_MIB,
                                          .rate_kb_s = 1000 * PH_MIB}};

    memcpy(c.name, in->name, sizeof c.name);
    in->min_kb = min_mib * PH_MIB;
    in->env = ph_id('e', n);
    h->ph.env[n] = (struct policy_env){.id = in->env, .shares = 100};
    h->ph.s.n_envs = n + 1;
    return sim_model_create(h->model, &c, &in->domid) ? NULL : sim_model_at(h->model, n);
}

static void take_report(struct policy_guest *in, struct sim_guest *g)
{
    in->report = g->report.present;
    in->sequence = g->report.sequence;
    in->total_kb = g->report.total_kb;
    in->available_kb = g->report.available_kb;
    in->pressure = g->report.pressure;
}

static void list(struct linux_host *h)
{
    struct policy_snapshot *s = &h->ph.s;

    s->at = s->asked_at = h->ph.now;
    s->free_kb = s->total_kb - s->dom0_kb;
    for (unsigned i = 0; i < s->n_guests; i++) {
        struct sim_guest *g = sim_model_at(h->model, i);
        struct policy_guest *in = &h->ph.guest[i];
        in->current_kb = g->current_kb;
        in->target_kb = g->target_kb;
        in->cpu_time_ns = g->cpu_time_ns;
        in->frozen = g->sending;
        s->free_kb -= g->current_kb;
        take_report(in, g);
    }
}

static void step(struct linux_host *h)
{
    struct policy_host *ph = &h->ph;
    bool news = policy_awaits_memory(ph->p) && ph->now - ph->s.at >= VI_SEC / 5;
    bool due = policy_deadline(ph->p) <= ph->now;
    uint64_t charged = ph->s.dom0_kb;

    if (news || ph->now - ph->s.at >= VI_SEC)
        list(h);
    for (unsigned i = 0; i < ph->s.n_guests; i++) {
        struct sim_guest *g = sim_model_at(h->model, i);
        if (g->kernel.urges)
            take_report(&ph->guest[i], g);
        news |= g->kernel.urges;
        g->kernel.urges = false;
        charged += vi_greater(g->current_kb, g->target_kb);
    }
    h->overcommitted |= charged > ph->s.total_kb;

    if (due || news)
        policy_step(ph->p, ph->now,
                    &(struct policy_event){.kind = due ? POLICY_EV_EVALUATE : POLICY_EV_REPORTED,
                                           .snapshot = ph->s});
}

/* Effects take a step to reach the guests. */
void lh_run(struct linux_host *h, vi_time span)
{
    for (vi_time end = h->ph.now + span; h->ph.now < end;) {
        sim_model_advance(h->model, h->ph.now += SIM_KERNEL_STEP);
        ph_take_effects(&h->ph);
        step(h);
    }
}
