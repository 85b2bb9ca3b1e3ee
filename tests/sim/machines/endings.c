/* Guests that were asked to power off or to reboot. They take their time, and go on with it while
 * the daemon doesn't run. See machine.h. */
#include <stdlib.h>

#include "tests/sim/machines/machine.h"

struct ending {
    struct machine *m;
    struct vi_id boot, uuid;
    uint32_t domid;
    enum hv_reason reason;
};

static void emit(void *event, bool process_ends)
{
    struct hypervisor *h = process_ends ? NULL : process_here()->hypervisor;

    if (h && h->on_event)
        h->on_event(h->event_arg, event);
    free(event);
}

static void tell(const struct ending *e, enum hv_event_kind kind, uint32_t domid)
{
    if (!machine_is_up(e->m))
        return;

    struct hv_event *event = zeroed(1, sizeof *event);
    *event = (struct hv_event){.kind = kind,
                               .domid = domid,
                               .uuid = e->uuid,
                               .reason = kind == HV_EV_SHUTDOWN ? e->reason : HV_REASON_NONE};
    machine_later(e->m, VI_MSEC, emit, event);
}

static void end(void *ending)
{
    const struct ending *e = ending;
    if (!e->m->powered || !vi_id_equal(&e->m->boot, &e->boot))
        return;

    struct sim_model *model = e->m->guests;
    sim_model_advance(model, world_now(e->m->all->w));
    struct sim_guest *g = sim_model_find(model, e->domid, &e->uuid);
    if (!g || g->state != HV_RUNNING || sim_model_shutdown(model, g, e->reason))
        return;

    uint32_t next;
    tell(e, HV_EV_SHUTDOWN, e->domid);
    if (sim_model_action(g) == HV_ACT_DESTROY) {
        sim_model_destroy(model, g);
        tell(e, HV_EV_GONE, e->domid);
    } else if (sim_model_action(g) == HV_ACT_RESTART && !sim_model_restart(model, g, &next)) {
        tell(e, HV_EV_GONE, e->domid);
        tell(e, HV_EV_APPEARED, next);
    }
}

void machine_end_guest(struct machine *m, const struct sim_guest *g, enum hv_reason reason)
{
    struct ending e = {m, m->boot, g->cfg.uuid, g->domid, reason};
    vi_time takes = (vi_time)(vi_rng_unit(world_rng(m->all->w)) * (double)m->all->ending_most);

    world_after(m->all->w, takes, end, &e, sizeof e);
}
