/* `violin explain`: why a guest has this much memory and CPU, and why it is on this host. */
#include "peer/daemon/answers/protection/protection.h"

#include <stdio.h>
#include <string.h>

#include "peer/base/err.h"
#include "peer/daemon/core/rpc_fields.h"
#include "peer/daemon/envs/named.h"

#define MIB(kb) ((double)(kb) / 1024.0)

static void write_numbers(struct daemon *d, struct vi_writer *w, const struct hv_guest *g)
{
    struct policy_view v;
    bool known = policy_view(d->policy, daemon_now(), &g->uuid, &v);
    const struct env *e = envs_of_guest(d, g);
    uint64_t disk_kb = host_disk_kb(d, g);
    double pct;
    put_map(w, "numbers");
    put_number(w, "memory_mib", MIB(g->current_kb));
    put_number(w, "memory_maximum_mib", MIB(g->max_kb));
    if (disk_kb) /* of disks that migrate with the guest */
        put_number(w, "disks_mib", MIB(disk_kb));
    put_uint(w, "weight", g->weight);
    policy_write_guarantees(d, w, g);
    put_uint(w, "vcpus", g->vcpus);
    if (e)
        put_uint(w, "shares_of_environment", e->def.shares);
    if (envs_unmanaged_cpu(d, g, &pct))
        put_number(w, "cpu_used_pct", pct);
    if (known && v.measured) {
        put_number(w, "cpu_used_pct", v.used_pct);
        put_number(w, "cpu_demand_pct", v.demand_pct);
        put_number(w, "cpu_wait_pct", v.wait_pct);
        put_number(w, "cpu_entitlement_pct", v.entitlement_pct);
        put_number(w, "cpu_utilisation", v.cpu_utilisation);
        put_number(w, "network_sent_mib_s", v.io_bytes_s[IO_SENT] / 1048576);
        put_number(w, "network_received_mib_s", v.io_bytes_s[IO_RECEIVED] / 1048576);
        put_number(w, "disk_mib_s", v.io_bytes_s[IO_DISK] / 1048576);
    }
    if (known && v.fresh_report) {
        put_number(w, "memory_used_mib", MIB(v.used_kb));
        put_number(w, "memory_utilisation", v.memory_utilisation);
        put_number(w, "memory_desired_mib", MIB(v.desired_kb));
    }
    if (known && v.has_agent) {
        policy_write_pressure(w, g, &v);
        policy_write_waits(d, w, g);
        policy_write_headroom(d, w);
    }
    vi_close(w);
}

void answers_write_pace(struct daemon *d, struct vi_writer *w, const struct hv_guest *g,
                        const struct vi_id *host)
{
    struct policy_pace pace = policy_pace(d->policy, &g->uuid, host);

    put_map(w, "migration");
    put_number(w, "seconds", policy_pace_seconds(&pace, g->current_kb, host_disk_used_kb(d, g)));
    put_number(w, "memory_mib_s", MIB(pace.memory_kb_s));
    put_bool(w, "measured", pace.speed_measured);
    if (pace.pause_measured)
        put_number(w, "last_pause_s", pace.pause_s);
    put_flag(w, "too_busy", pace.too_busy);
    vi_close(w);
}

static void write_decisions(struct daemon *d, struct vi_writer *w, const struct vi_id *guest)
{
    vi_time offset = vi_clock_wall() - daemon_now();
    const struct policy_decision *dec;
    char text[DAEMON_COMMAND];
    unsigned pos = 0;
    put_array(w, "decisions");
    while (policy_decision_next(d->policy, guest, &pos, &dec)) {
        const char *command = dec->done ? "" : policy_command(d, dec, text, sizeof text);
        vi_open_map(w);
        put_text_if_any(w, "command", command);
        put_number(w, "at", (double)(dec->at + offset) / 1e6);
        put_text(w, "kind", policy_decision_text(dec->kind));
        put_text(w, "text", dec->text);
        put_bool(w, "done", dec->done);
        put_map(w, "numbers");
        for (unsigned i = 0; i < dec->n; i++)
            put_number(w, dec->numbers[i].name, dec->numbers[i].value);
        vi_close(w);
        vi_close(w);
    }
    vi_close(w);
}

/* The obstacles' remedies, each as one text. */
static void write_advice(struct vi_writer *w, const struct hv_guest *g)
{
    char line[2 * OBSTACLE_PART + 2];
    struct obstacle o;
    put_array(w, "advice");
    for (unsigned i = 0; obstacles_at(&g->obstacles, i, &o); i++) {
        snprintf(line, sizeof line, "%s: %s", o.what, o.remedy);
        if (o.remedy[0])
            vi_write_str(w, line);
    }
    vi_close(w);
}

static void explain_guest(struct daemon *d, struct rpc_call *call, const struct hv_guest *g,
                          bool is_brief)
{
    const struct env *e = envs_of_guest(d, g);
    struct vi_id peer;
    const char *text;
    unsigned pos = 0;
    struct vi_writer *w = rpc_begin_map(call);
    put_text(w, "guest", g->name);
    put_text_if_any(w, "home_domain", host_guest_home(d, &g->uuid));
    put_uuid(w, "uuid", &g->uuid);
    if (e)
        put_text(w, "environment", e->def.name);
    host_put_state(d, w, &g->uuid, AS_GUEST_SHOW);
    write_numbers(d, w, g);
    policy_write_conditions(d, w, g);
    if (e && g->movable)
        answers_write_pace(d, w, g, NULL);
    if (!is_brief)
        write_decisions(d, w, &g->uuid);
    write_advice(w, g);
    policy_write_obstacles(d, w, g);
    protection_write_own(d, w, &g->uuid);
    put_array(w, "hosts");
    while (!is_brief && policy_choice_next(d->policy, &g->uuid, &pos, &peer, &text)) {
        vi_open_map(w);
        put_text(w, "host", net_member_name(d, &peer));
        put_text(w, "text", text);
        vi_close(w);
    }
    vi_close(w);
    rpc_end(call);
}

/* Finds a guest by its name or UUID: *g is NULL if there is none. Two guests of one host can have
 * the same name; then this answers the call with an error and returns false. */
static bool one_guest(struct daemon *d, struct rpc_call *call, const char *name,
                      const struct hv_guest **g)
{
    unsigned n = 0;
    *g = NULL;
    for (const struct hv_guest *h = host_first(d); h; h = host_next(d, h))
        n += host_guest_is_called(d, name, &h->uuid, h->name) && envs_of_guest(d, h);
    if (n > 1)
        return rpc_refuse(
            call, VI_EEXIST,
            "%u guests of this host are called `%s`: use the UUID, which `violin guests "
            "--json` shows",
            n, name);
    *g = host_guest_named(d, name);
    return true;
}

void answers_do_explain(struct daemon *d, struct rpc_call *call)
{
    const char *on = rpc_text(call, "on");
    const char *name;
    const struct hv_guest *g = NULL;
    const struct env *e;
    unsigned means;
    means = answers_name_means(d, rpc_text(call, "guest"), &name);
    if (on[0])
        means = means & DAEMON_IS_GUEST ? DAEMON_IS_GUEST : 0; /* only guests can be on a host */
    e = envs_by_name(d, name);
    if (means & (means - 1))
        answers_name_ambiguous(call, name, means);
    else if (means == DAEMON_IS_HOST)
        answers_explain_host(d, call, name);
    else if (means == DAEMON_IS_ENV && e)
        answers_explain_env(d, call, e);
    else if (means == DAEMON_IS_ENV)
        envs_refuse_name(d, call, name);
    else if (means == DAEMON_IS_GUEST && !one_guest(d, call, name, &g))
        return;
    else if (!g)
        answers_explain_elsewhere(d, call, name);
    else if (on[0] && envs_is_unmanaged(d, g))
        rpc_error(call, VI_ENOTFOUND, "Violin doesn't manage %s: `violin explain %s` says why",
                  g->name, g->name);
    else if (on[0])
        answers_whynot(d, call, g, on);
    else
        explain_guest(d, call, g, rpc_flag(call, "brief"));
}
