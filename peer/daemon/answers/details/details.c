/* The method `domain.details`: each host's load of the past day, and the details of its guests. */
#include "peer/daemon/answers/details/details.h"

#include <math.h>

#include "peer/base/amount.h"
#include "peer/base/mac.h"
#include "peer/daemon/remote/remote.h"

#define GUESTS_MOST    16384 /* of all hosts together, so that the answer fits */
#define ADDRESSES_MOST 8     /* of one guest */

static void write_step(struct vi_writer *w, const struct load_step *s)
{
    vi_open_map(w);
    put_number(w, "at", (double)s->number * LOAD_STEP_S);
    put_number(w, "cpu_wanted_pct", round(s->cpu_wanted_pct));
    put_number(w, "cpu_capacity_pct", round(s->cpu_capacity_pct));
    put_number(w, "memory_used_mib", round(s->memory_used_mib));
    put_number(w, "memory_total_mib", round(s->memory_total_mib));
    vi_close(w);
}

/* The switch knows the addresses that the guest has claimed by ARP or neighbour discovery. */
static void write_addresses(struct daemon *d, struct vi_writer *w, const struct hv_guest *g)
{
    const struct env *e = envs_of_guest(d, g);
    struct switch_place p;
    unsigned n = 0;

    put_array(w, "addresses");
    for (unsigned pos = 0; e && switch_place_next(d->vswitch, &e->def.id, &pos, &p);) {
        if (p.learned || !vi_id_equal(&p.guest, &g->uuid))
            continue;
        for (unsigned i = 0; i < p.n_ips && n < ADDRESSES_MOST; i++, n++)
            answers_write_ip(w, p.ips[i]);
    }
    vi_close(w);
}

static void write_use(struct daemon *d, struct vi_writer *w, const struct hv_guest *g)
{
    struct policy_view v;
    double used_pct;

    if (!policy_view(d->policy, daemon_now(), &g->uuid, &v))
        v = (struct policy_view){0};
    if (v.measured) {
        put_number(w, "cpu_used_pct", round(v.used_pct));
        put_number(w, "cpu_wait_pct", round(v.wait_pct));
    } else if (envs_unmanaged_cpu(d, g, &used_pct)) {
        put_number(w, "cpu_used_pct", round(used_pct));
    }

    if (v.fresh_report)
        put_uint(w, "memory_used_mib", v.used_kb / 1024);
    if (v.has_agent) {
        put_number(w, "memory_pressure_pct", round(v.stall_pct * 10) / 10);
        put_number(w, "refault_kib_s", round(v.refault_kb_s));
        put_uint(w, "oom_kills", v.kills);
        put_uint(w, "holds", g->report.pressure.holds);
        put_number(w, "held_s", (double)g->report.pressure.held_ms / 1000);
    }
}

static void write_guest(struct daemon *d, struct vi_writer *w, const struct hv_guest *g)
{
    uint32_t uptime_ms = host_guest_for(d, &g->uuid);
    uint64_t disks_kb = host_disk_kb(d, g);

    vi_open_map(w);
    put_uuid(w, "uuid", &g->uuid);
    put_uint(w, "vcpus", g->vcpus);
    if (uptime_ms != UINT32_MAX)
        put_uint(w, "uptime_s", uptime_ms / 1000);
    write_use(d, w, g);
    if (disks_kb)
        put_uint(w, "disks_mib", disks_kb / 1024);

    put_array_of(w, "macs", g->n_vifs);
    for (unsigned i = 0; i < g->n_vifs; i++)
        vi_write_str(w, MAC_TEXT_OF(g->vifs[i].mac));
    write_addresses(d, w, g);
    vi_close(w);
}

void answers_do_host_details(struct daemon *d, struct rpc_call *call)
{
    uint64_t most = rpc_number(call, "most");
    const struct load_day *day = answers_load_day(d);
    const struct host_guests *all = host_guests(d);

    struct vi_writer *w = rpc_begin_map(call);
    put_flag(w, "more", all->n > most);
    put_array_of(w, "load", day->n);
    for (unsigned i = 0; i < day->n; i++)
        write_step(w, &day->step[i]);

    put_array(w, "guests");
    for (unsigned i = 0; i < all->n && i < most; i++)
        write_guest(d, w, &all->guest[i]);
    vi_close(w);
    rpc_end(call);
}

static void write_head(struct vi_writer *w)
{
    put_uint(w, "step_s", LOAD_STEP_S);
}

void answers_do_domain_details(struct daemon *d, struct rpc_call *call)
{
    uint64_t hosts = vi_lesser(vi_greater(gossip_alive(d->gossip), 1), ROLL_MAX);

    remote_ask_everyone(d, call, rpc_find(answers_for_members, "host.details"),
                        PARAMS(P_NUMBER("most", GUESTS_MOST / hosts)), write_head);
}
