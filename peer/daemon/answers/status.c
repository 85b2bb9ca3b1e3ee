/* The control socket's methods that show this host's status, guests, events and trace. */
#include "peer/daemon/answers/protection/protection.h"

#include "peer/base/text.h"
#include "peer/base/err.h"
#include "peer/base/trace.h"
#include "peer/base/version.h"
#include "peer/daemon/core/rpc_fields.h"
#include "peer/daemon/disks/disks.h"
#include "peer/daemon/owners/owners.h"
#include "peer/common/doctor/doctor.h"
#include "peer/daemon/host/witness.h"
#include "peer/daemon/recovery/recovery.h"

/* ---- status ---- */

static void write_hypervisor(struct daemon *d, struct vi_writer *w)
{
    put_map(w, "hypervisor");
    put_text(w, "state", host_witness_only(d) || !host_guests_unknown(d) ? "there" : "not there");
    if (host_witness_only(d)) {
        put_text(w, "kind", "none");
    } else if (host_machine(d)->kind[0]) {
        put_text(w, "kind", host_machine(d)->kind);
        put_text(w, "version", host_machine(d)->version);
        put_uint(w, "cpus", host_machine(d)->cpus);
        put_uint(w, "cores", host_machine(d)->cores);
    }
    vi_close(w);
}

static void write_mesh(struct daemon *d, struct vi_writer *w)
{
    const struct mesh_counters *n = mesh_counters(mesh_io_core(d->mesh));
    put_map(w, "mesh");
    put_uint(w, "handshakes_done", n->handshakes_done);
    put_uint(w, "init_computed", n->init_computed);
    put_uint(w, "response_computed", n->response_computed);
    put_uint(w, "cookies_asked", n->rx_cookie_asked);
    put_uint(w, "mac1_bad", n->rx_mac1);
    put_uint(w, "certificates_refused", n->rx_cert_bad + n->rx_cert_expired + n->rx_refused);
    put_uint(w, "stale_inits", n->rx_stale_init);
    vi_close(w);
}

/* The warnings again, each with what it means for guests and what to do. */
static void write_findings(struct daemon *d, struct vi_writer *w, unsigned n)
{
    put_array_of(w, "findings", n);
    for (unsigned i = 0; i < WARNINGS; i++) {
        const struct advice *a = doctor_advice(daemon_warning_name(i));
        if (!daemon_warning(d, i)[0])
            continue;
        if (!a)
            a = doctor_advice("other");
        vi_open_map(w);
        put_text(w, "check", a->check);
        put_text(w, "what", a->what ? a->what : daemon_warning(d, i));
        put_text(w, "effect", a->effect);
        put_text(w, "remedy", a->remedy);
        put_bool(w, "critical", a->critical);
        vi_close(w);
    }
}

#define SITE_LINE 80

struct site_line {
    char text[SITE_LINE + 24];
    unsigned left_out;
};

static void add_name(struct site_line *l, const char *name, const char *of)
{
    if (l->left_out || strlen(l->text) + strlen(name) + strlen(of) > SITE_LINE - 16)
        l->left_out++;
    else
        vi_text_item(l->text, sizeof l->text, ", ", of[0] ? "%s (%s)" : "%s%s", name, of);
}

static void put_line(struct vi_writer *w, const char *key, struct site_line *l)
{
    if (l->left_out)
        vi_text_item(l->text, sizeof l->text, ", and ", "%u more", l->left_out);
    put_text_if_any(w, key, l->text);
}

/* A line each, for somebody who is new to the site. */
static void write_site(struct daemon *d, struct vi_writer *w)
{
    struct site_line own = {0}, visitors = {0}, owners = {0}, partners = {0};

    for (const struct env *e = envs_first(d); e; e = envs_next(d, e)) {
        bool visits = envs_is_foreign(d, e);

        if (!e->removed)
            add_name(visits ? &visitors : &own, e->def.name, visits ? e->def.home : "");
        if (!e->removed && !visits && e->grant.owner[0])
            add_name(&owners, e->grant.owner, e->def.name);
    }
    for (unsigned i = 0; i < FEDERATION_DOMAINS; i++) {
        const struct federation_domain *f = federation_domain_at(d, i);

        if (f->used && !f->trust.withdrawn)
            add_name(&partners, f->trust.with.domain, "");
    }

    put_map(w, "site");
    put_line(w, "environments", &own);
    put_line(w, "owners", &owners);
    put_line(w, "partners", &partners);
    put_line(w, "visitors", &visitors);
    vi_close(w);
}

void answers_do_status(struct daemon *d, struct rpc_call *call)
{
    unsigned warnings = 0, n_guests = 0;
    for (unsigned i = 0; i < WARNINGS; i++)
        warnings += daemon_warning(d, i)[0] != 0;
    for (const struct hv_guest *g = host_first(d); g; g = host_next(d, g))
        n_guests += envs_of_guest(d, g) != NULL;
    struct vi_writer *w = rpc_begin_map(call);
    put_text(w, "version", violin_version());
    put_text(w, "host", d->me.name);
    put_id(w, "peer", &d->me.id);
    put_text(w, "domain", d->me.cert.domain);
    put_text(w, "mode", d->cfg.mode);
    policy_placement_write(d, w);
    policy_drain_write(d, w);
    sleep_status_write(d, w);
    put_number(w, "uptime_s", (double)(daemon_now() - d->started) / 1e6);
    if (net_own_address(d)->family)
        put_text(w, "address", net_address_text(d));
    write_hypervisor(d, w);
    net_write_members_count(d, w);
    net_write_standing(d, w);
    if (host_machine(d)->kind[0])
        put_uint(w, "guests", n_guests);
    if (n_guests < host_guests(d)->n)
        put_uint(w, "unmanaged_guests", host_guests(d)->n - n_guests);
    policy_write_load(d, w);
    handover_counts(d, w);
    envmove_counts(d, w);
    put_uint(w, "suggestions", answers_todo_count(d));
    disks_write_pool(d, w);
    write_mesh(d, w);
    protection_write_status(d, w);
    owners_write_status(d, w);
    recovery_write_status(d, w);
    put_array_of(w, "warnings", warnings);
    for (unsigned i = 0; i < WARNINGS; i++)
        if (daemon_warning(d, i)[0])
            vi_write_str(w, daemon_warning(d, i));
    write_findings(d, w, warnings);
    write_site(d, w);
    rpc_end(call);
}

/* ---- guests ---- */

void answers_do_guests(struct daemon *d, struct rpc_call *call)
{
    bool unmanaged = rpc_flag(call, "unmanaged");
    bool off = rpc_flag(call, "off");

    struct vi_writer *w = rpc_begin_array(call);
    for (const struct hv_guest *g = host_first(d); g; g = host_next(d, g))
        if (unmanaged || envs_of_guest(d, g))
            policy_write_guest(d, w, g);
    if (off)
        guests_write_off(d, w);
    rpc_end(call);
}

/* ---- events ---- */

void answers_do_events(struct daemon *d, struct rpc_call *call)
{
    uint64_t after = rpc_number(call, "after");
    uint64_t limit = rpc_number_or(call, "limit", 1000);
    const struct event *ev;
    uint32_t n = 0;
    if (events_last(daemon_events(d)) > limit && after < events_last(daemon_events(d)) - limit)
        after = events_last(daemon_events(d)) - limit;
    for (ev = events_after(daemon_events(d), after); ev;
         ev = events_after(daemon_events(d), ev->seq))
        n++;
    struct vi_writer *w = rpc_begin(call);
    vi_write_array(w, n);
    for (ev = events_after(daemon_events(d), after); ev;
         ev = events_after(daemon_events(d), ev->seq))
        event_write(w, ev);
    rpc_end(call);
}

void answers_do_follow(struct daemon *d, struct rpc_call *call)
{
    (void)d;
    rpc_follow(call);
    rpc_answer_nothing(call);
}

void answers_do_trace(struct daemon *d, struct rpc_call *call)
{
    uint64_t limit = rpc_number_or(call, "limit", 200);
    static const char *const levels[] = {"error", "warn", "info", "debug"};
    struct trace_entry e;
    uint64_t all = 0, n = 0, seq = 0;
    (void)d;
    while (trace_after(seq, &e)) {
        seq = e.seq;
        all++;
    }
    n = all < limit ? all : limit;
    struct vi_writer *w = rpc_begin(call);
    vi_write_array(w, (uint32_t)n);
    /* This thread logs nothing meanwhile, and lines of other threads come after these n. */
    for (seq -= n; n && trace_after(seq, &e); n--, seq = e.seq) {
        vi_open_map(w);
        put_number(w, "at", (double)e.wall / 1e6);
        put_text(w, "level", levels[e.level]);
        put_text(w, "area", e.area);
        put_text(w, "text", e.text);
        vi_close(w);
    }
    rpc_end(call);
}

/* ---- mode, invitations ---- */
