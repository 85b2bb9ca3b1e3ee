/* Tells other members this host's load of the past day, and the details of its guests
 * (CALL_DETAILS). */
#include "peer/daemon/answers/details/details.h"

#include <string.h>

#include "peer/base/err.h"

_Static_assert(HV_VIFS_MAX <= DETAILS_MACS, "all of a guest's MAC addresses are told");

/* The switch knows the addresses that the guest has claimed by ARP or neighbour discovery. */
static void find_addresses(struct daemon *d, const struct hv_guest *g, struct details_guest *x)
{
    const struct env *e = envs_of_guest(d, g);
    struct switch_place p;
    for (unsigned pos = 0; e && switch_place_next(d->vswitch, &e->def.id, &pos, &p);) {
        if (p.learned || !vi_id_equal(&p.guest, &g->uuid))
            continue;
        for (unsigned i = 0; i < p.n_ips && x->n_addresses < DETAILS_ADDRESSES; i++)
            memcpy(x->address[x->n_addresses++], p.ips[i], sizeof *x->address);
    }
}

static void describe(struct daemon *d, const struct hv_guest *g, struct details_guest *x)
{
    uint32_t ms = host_guest_for(d, &g->uuid);
    struct policy_view v;
    *x = (struct details_guest){.uuid = g->uuid,
                                .vcpus = g->vcpus,
                                .started_here = ms != UINT32_MAX,
                                .uptime_s = ms / 1000,
                                .disks_kb = host_disk_kb(d, g)};
    if (policy_view(d->policy, daemon_now(), &g->uuid, &v)) {
        x->measured = v.measured;
        x->cpu_used_pct = v.used_pct;
        x->reports = v.fresh_report;
        x->used_kb = v.used_kb;
        x->tells_wait = v.measured;
        x->cpu_wait_pct = v.wait_pct;
        x->has_agent = v.has_agent;
        x->stall_pct = v.stall_pct;
        x->refault_kb_s = v.refault_kb_s < UINT32_MAX ? v.refault_kb_s : UINT32_MAX;
        x->kills = v.kills;
        x->tells_holds = v.has_agent;
        x->holds = g->report.pressure.holds;
        x->held_ms = g->report.pressure.held_ms;
    }
    if (!x->measured)
        x->measured = envs_unmanaged_cpu(d, g, &x->cpu_used_pct);

    for (; x->n_macs < g->n_vifs; x->n_macs++)
        memcpy(x->mac[x->n_macs], g->vifs[x->n_macs].mac, sizeof *x->mac);
    find_addresses(d, g, x);
}

static int own_page(struct daemon *d, uint32_t place, uint8_t *out)
{
    const struct load_day *day = answers_load_day(d);
    const struct host_guests *all = host_guests(d);
    struct details_page p = {.next = 0};
    uint32_t i = place;
    if (place < LOAD_STEPS) {
        while (i < day->n && p.n_steps < DETAILS_STEPS)
            p.step[p.n_steps++] = day->step[i++];
        p.next = i < day->n ? i : all->n ? LOAD_STEPS : 0;
    } else {
        for (i -= LOAD_STEPS; i < all->n && p.n_guests < DETAILS_GUESTS; i++)
            describe(d, &all->guest[i], &p.guest[p.n_guests++]);
        p.next = i < all->n ? LOAD_STEPS + i : 0;
    }
    return details_page_encode(&p, place, out, CALL_BODY_MAX);
}

int answers_details_answer(struct daemon *d, const uint8_t *body, size_t len, uint8_t *out)
{
    struct details_question q;
    int err = decode_as(details_question, &q, body, len);
    return err ? err : own_page(d, q.place, out);
}
