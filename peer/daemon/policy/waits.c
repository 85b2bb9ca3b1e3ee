/* Follows what each guest's programs wait for (policy/waits.h), records holds in the history, and
 * writes the facts from which `violin explain` makes its verdict. */
#include "peer/daemon/policy/internal.h"

#include <inttypes.h>

#include "peer/base/assert.h"
#include "peer/base/text.h"
#include "peer/daemon/envmove/quota.h"
#include "peer/daemon/ethernet/ethernet.h"

#define VISITORS_TEXT 200
#define COMPUTES_PCT  2 /* of a CPU */

static struct waiting_guest *find_waiting_guest(struct daemon *d, const struct vi_id *uuid)
{
    struct operator_orders *o = d->orders;

    for (struct waiting_guest *x = o->waiting; x < o->waiting + o->n_waiting; x++)
        if (vi_id_equal(&x->uuid, uuid))
            return x;
    return NULL;
}

static void record_holds(struct daemon *d, const struct hv_guest *g, const struct guest_holds *h)
{
    const struct env *e = envs_of_guest(d, g);
    bool stops_all = g->report.pressure.hold_scope == HOLD_GUEST;
    double seconds = (double)h->ms / 1000;
    struct event *ev = daemon_event(
        d, EVENT_OF_HOLD, g->name,
        "%s: %s programs waited for memory %" PRIu64 " time%s, for %.1f s in all", g->name,
        stops_all ? "all of its" : "its growing", h->count, h->count == 1 ? "" : "s", seconds);

    event_number(ev, "holds", (double)h->count);
    event_number(ev, "held_s", seconds);
    event_word(ev, "environment", e ? e->def.name : NULL);
    daemon_history(d, ev);
}

static void forget_gone(struct daemon *d)
{
    struct operator_orders *o = d->orders;

    for (unsigned i = o->n_waiting; i-- > 0;)
        if (!host_guest(d, &o->waiting[i].uuid))
            o->waiting[i] = o->waiting[--o->n_waiting];
}

void policy_measure_waits(struct daemon *d, vi_time now)
{
    struct operator_orders *o = d->orders;

    forget_gone(d);
    for (const struct hv_guest *g = host_first(d); g; g = host_next(d, g)) {
        if (!g->report.pressure.known)
            continue;

        struct waiting_guest *x = find_waiting_guest(d, &g->uuid);
        struct guest_holds holds;
        if (!x) {
            VI_ASSERT(o->n_waiting < HV_GUESTS_MAX);
            x = &o->waiting[o->n_waiting++];
            *x = (struct waiting_guest){.uuid = g->uuid};
        }
        guest_waits_measure(&x->waits, now, g->report.sequence, &g->report.pressure);
        if (guest_waits_take_holds(&x->waits, now, &holds))
            record_holds(d, g, &holds);
    }
}

/* ---- answers ---- */

void policy_write_waits(struct daemon *d, struct vi_writer *w, const struct hv_guest *g)
{
    const struct pressure *is = &g->report.pressure;
    const struct waiting_guest *x = find_waiting_guest(d, &g->uuid);
    if (!is->known)
        return;

    put_uint(w, "holds", is->holds);
    put_number(w, "held_s", (double)is->held_ms / 1000);
    if (!x || !x->waits.measured)
        return;

    put_number(w, "held_pct", x->waits.held_pct);
    put_number(w, "disk_wait_pct", x->waits.io_stall_pct);
    put_number(w, "capped_kib_s", x->waits.capped_kb_s);
    if (x->waits.held_at)
        put_number(w, "hold_age_s", (double)(daemon_now() - x->waits.held_at) / VI_SEC);
}

static const char *scope_name(uint64_t scope)
{
    switch (scope) {
    case HOLD_NOTHING: return "nothing";
    case HOLD_CGROUPS: return "cgroups";
    case HOLD_GUEST: return "guest";
    default: return "other";
    }
}

static void write_bandwidth(struct daemon *d, struct vi_writer *w, const struct env *e)
{
    struct policy_view v;
    double sent = 0;
    if (!e->def.bandwidth && !d->cfg.overlay_bandwidth)
        return;

    for (const struct hv_guest *g = host_first(d); g; g = host_next(d, g))
        if (envs_of_guest(d, g) == e && policy_view(d->policy, daemon_now(), &g->uuid, &v))
            sent += v.io_bytes_s[IO_SENT];
    put_number(w, "environment_sent_mib_s", sent / 1048576);
    put_uint(w, "environment_limit_mib_s", e->def.bandwidth);
    put_uint(w, "host_limit_mib_s", (uint64_t)d->cfg.overlay_bandwidth);
}

/* A visitor is told who lends to it, and another guest which visitors compute beside it. */
static void write_lending(struct daemon *d, struct vi_writer *w, const struct hv_guest *g)
{
    char names[VISITORS_TEXT] = "";
    struct policy_view v;
    double pct = 0;

    if (host_guest_home(d, &g->uuid)) {
        put_text(w, "lender", d->me.cert.domain);
        put_uint(w, "lender_limit_pct", quotas_capping_pct(d, g));
        return;
    }
    for (const struct hv_guest *o = host_first(d); o; o = host_next(d, o))
        if (host_guest_home(d, &o->uuid) && policy_view(d->policy, daemon_now(), &o->uuid, &v) &&
            v.measured && v.used_pct >= COMPUTES_PCT) {
            vi_text_item(names, sizeof names, ", ", "%s@%s", o->name, host_guest_home(d, &o->uuid));
            pct += v.used_pct;
        }
    put_text_if_any(w, "visitors", names);
    if (names[0])
        put_number(w, "visitors_pct", pct);
}

void policy_write_conditions(struct daemon *d, struct vi_writer *w, const struct hv_guest *g)
{
    const struct env *e = envs_of_guest(d, g);
    struct policy_stranded stranded;
    struct policy_view v;

    put_map(w, "conditions");
    vi_write_str(w, "guest");
    policy_write_guest(d, w, g);
    policy_write_load(d, w);
    put_flag(w, "alone", gossip_alive(d->gossip) == 1);
    if (e)
        write_bandwidth(d, w, e);
    write_lending(d, w, g);
    put_text_if_any(w, "datapath", ethernet_bottleneck(d));
    put_text_if_any(w, "datapath_remedy", ethernet_bottleneck_remedy(d));
    if (policy_stranded(d->policy, &g->uuid, &stranded)) {
        put_text(w, "cpu_wait_cause", stranded.cause);
        put_text(w, "cpu_wait_remedy", stranded.remedy);
    }

    if (policy_view(d->policy, daemon_now(), &g->uuid, &v)) {
        put_flag(w, "short_of_memory", v.short_of_memory);
        put_flag(w, "thrashes", v.has_agent && v.suffers);
        if (v.has_agent)
            put_text(w, "hold_scope", scope_name(g->report.pressure.hold_scope));
        if (v.killed_at)
            put_number(w, "kill_age_s", (double)(daemon_now() - v.killed_at) / VI_SEC);
    }
    vi_close(w);
}
