/* Tells all that keeps a guest on this host, and what a migration would cost it. */
#include "peer/daemon/policy/internal.h"

#include "peer/daemon/core/rpc_fields.h"

static void write_one(struct vi_writer *w, const struct obstacle *o)
{
    vi_open_map(w);
    put_text(w, "what", o->what);
    put_text_if_any(w, "remedy", o->remedy);
    if (o->setting[0]) {
        put_text(w, "setting", o->setting);
        put_text(w, "value", o->value);
    }
    put_flag(w, "elsewhere", o->elsewhere);
    vi_close(w);
}

void policy_write_obstacles(struct daemon *d, struct vi_writer *w, const struct hv_guest *g)
{
    struct obstacles all = g->obstacles;
    const struct host_pin *pin = host_pinned(d, &g->uuid, g->name);
    struct obstacle o;
    char why[POLICY_REASON];

    if (pin)
        obstacles_add(&all, pin->remedy, "%s", pin->why);
    if (places_is_stuck(d, g, why, sizeof why))
        obstacles_add(&all,
                      "stop it, and start it on the oldest host, or hide features with `cpuid`. "
                      "A guest that Violin has made only needs to stop and start",
                      "no other host can take it: %s", why);

    put_array(w, "obstacles");
    for (unsigned i = 0; obstacles_at(&all, i, &o); i++)
        write_one(w, &o);
    vi_close(w);
    if (all.left_out)
        put_uint(w, "more_obstacles", all.left_out);

    if (g->type == HV_PV)
        put_bool(w, "live", !g->pauses);
    put_text_if_any(w, "why_not_live", hv_not_live_text(g->not_live));
    if (g->pauses || g->scan_ms) {
        put_number(w, g->pauses ? "pause_s" : "live_pause_s", host_standstill_of(d, g));
        put_bool(w, "only_by_order", envs_stands_too_long(d, g));
    }
}
