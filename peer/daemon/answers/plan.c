/* `violin plan`: asks the members of the domain for their load and guests, and lets policy/plan.h
 * work out what would happen if a guest grew or a host were missing. Nothing is changed. */
#include "peer/daemon/answers/internal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/err.h"
#include "peer/base/index/lists.h"
#include "peer/base/text.h"
#include "peer/daemon/core/rpc_fields.h"
#include "peer/daemon/envs/named.h"

#define WITHOUT_MOST 16
#define NOTES        8
#define NOTE         200

struct question {
    struct rpc_call *call;
    char guest[DAEMON_NAME], memory[32], cpu[32], env[ENV_NAME_MAX + 1], to[CERT_NAME_MAX + 1];
    unsigned n_without;
    char without[WITHOUT_MOST][CERT_NAME_MAX + 1];
    unsigned n_notes;
    char note[NOTES][NOTE];
};

__attribute__((format(printf, 2, 3))) static void note(struct question *q, const char *fmt, ...)
{
    if (q->n_notes == NOTES)
        return;
    VI_FORMAT_ARGUMENTS(q->note[q->n_notes++], NOTE, fmt);
}

/* ---- the planner's input ---- */

struct planning {
    struct policy_plan plan; /* the first member */
    struct daemon *d;
    const struct hostview_guest *guest[PLAN_GUESTS]; /* as its host has described it */
    unsigned from[PLAN_GUESTS];                      /* its present host, by index */
};

static void take_host(struct daemon *d, struct planning *p, const struct places_host *v)
{
    unsigned at = p->plan.n_hosts++;
    struct plan_host *h = &p->plan.host[at];
    h->is = places_host_of(d, v);
    h->known = v->known;
    h->departures_most = v->host.departures_most;
    if (!v->known)
        return;
    h->is.load.guests = 0;
    for (unsigned i = 0; i < v->n && p->plan.n_guests < PLAN_GUESTS; i++) {
        const struct hostview_guest *g = &v->guest[i];
        struct plan_guest *x = &p->plan.guest[p->plan.n_guests];
        const struct hv_guest *own;
        p->guest[p->plan.n_guests] = g;
        p->from[p->plan.n_guests++] = at;
        h->is.load.guests++;
        *x = (struct plan_guest){.uuid = g->uuid,
                                 .env = g->env,
                                 .kb = g->kb,
                                 .size_kb = g->size_kb,
                                 .pct = g->pct,
                                 .was_pct = g->pct,
                                 .movable = g->movable && !g->moving,
                                 .running = g->running,
                                 .by_order = g->by_order,
                                 .host = at,
                                 .asks = {.vcpus = g->vcpus,
                                          .disk_kb = g->space_kb,
                                          .is_visitor = g->is_visitor,
                                          .standby = g->standby,
                                          .receiver = g->receiver},
                                 .extra_kb = g->extra_kb};
        own = host_guest(d, &g->uuid);
        if (own) /* other hosts don't tell of their guests' disks */
            x->disk_kb = host_disk_used_kb(d, own);
        snprintf(x->why, sizeof x->why, "%s", g->moving ? "it is migrating" : g->why_not);
    }
}

static bool is_levelled_node(struct daemon *d, const struct hostview_guest *g)
{
    const struct env *e = envs_by_id(d, &g->env);

    return e && !e->migration.all_features && grant_node_number(e->def.name, g->name) >= 0;
}

/* Of a guest on another host it is only known what that host gives new guests, and less to nodes.
 */
static unsigned exclusions(struct policy_plan *plan, unsigned guest,
                           const struct place_exclusion **out)
{
    const struct planning *p = (struct planning *)plan;
    const struct hostview_guest *g = p->guest[guest];

    if (host_guest(p->d, &g->uuid))
        return places_exclusions(p->d, &g->uuid, out);
    return places_exclusions_of_new(p->d, &plan->host[p->from[guest]].is, is_levelled_node(p->d, g),
                                    out);
}

/* Does `name` mean this guest? It may be a name, a UUID, or HOST/NAME. */
static bool is_named(const struct places_hosts *v, const struct planning *p, unsigned i,
                     const char *name)
{
    const char *slash = strchr(name, '/');
    struct vi_id id;
    if (vi_id_parse(&id, name) == 0)
        return vi_id_equal(&id, &p->guest[i]->uuid);
    if (!slash)
        return !strcmp(p->guest[i]->name, name);
    return !strncmp(v->view[p->from[i]].name, name, (size_t)(slash - name)) &&
           !v->view[p->from[i]].name[slash - name] && !strcmp(p->guest[i]->name, slash + 1);
}

static bool change_guest(struct question *q, const struct places_hosts *v, struct planning *p)
{
    struct plan_guest *g = NULL;
    unsigned found = 0;
    double mib, pct;
    const char *name = strncmp(q->guest, "guest:", 6) ? q->guest : q->guest + 6;
    for (unsigned i = 0; i < p->plan.n_guests; i++)
        if (is_named(v, p, i, name)) {
            g = &p->plan.guest[i];
            found++;
        }
    if (found != 1)
        return rpc_refuse(
            q->call, found ? VI_EEXIST : VI_ENOTFOUND,
            found ? "more than one guest is called `%s`: use HOST/%s or its UUID"
                  : "there is no guest `%s` on the hosts that answered; `violin guests` "
                    "lists those of a host%s",
            name, found ? name : "");
    mib = (double)g->size_kb / 1024;
    pct = g->pct;
    if ((q->memory[0] && hostview_amount(q->memory, mib, false, &mib)) ||
        (q->cpu[0] && hostview_amount(q->cpu, pct, true, &pct)))
        return rpc_refuse(
            q->call, VI_EINVAL,
            "use an amount of memory such as x2, +50%%, 4096M or 4G, and of CPU such as x2, "
            "+50%% or 150, in percent of one CPU");
    g->changed = true;
    g->kb = (uint64_t)(mib * 1024);
    g->pct = pct;
    if (g->kb > p->guest[g - p->plan.guest]->max_kb)
        note(q,
             "%s can only grow to %.0f MiB: for more, raise maxmem= in its configuration and "
             "restart it",
             p->guest[g - p->plan.guest]->name, (double)p->guest[g - p->plan.guest]->max_kb / 1024);
    if (p->plan.host[g->host].known && v->view[g->host].host.load.observes)
        note(q, "%s is in mode observe: it would only suggest these migrations",
             v->view[g->host].name);
    return true;
}

static bool take_away(struct question *q, const struct places_hosts *v, struct planning *p)
{
    for (unsigned k = 0; k < q->n_without; k++) {
        unsigned found = 0, at = 0;
        for (unsigned i = 0; i < v->n; i++)
            if (!strcmp(v->view[i].name, q->without[k])) {
                at = i;
                found++;
            }
        if (found == 1 && !v->view[at].known && vi_id_equal(&v->view[at].id, &v->d->me.id) &&
            host_guests_unknown(v->d))
            return rpc_refuse(q->call, VI_EAGAIN, "%s", host_guests_unknown(v->d));
        if (found != 1 || !v->view[at].known)
            return rpc_refuse(q->call, found > 1 ? VI_EEXIST : VI_ENOTFOUND,
                              found > 1 ? "more than one host is called `%s`"
                              : found
                                  ? "%s does not answer, so its guests aren't known"
                                  : "there is no living member `%s`; `violin members` shows them",
                              q->without[k]);
        p->plan.host[at].without = true;
    }
    return true;
}

static void mark_env(struct planning *p, const struct env *e)
{
    for (unsigned i = 0; i < p->plan.n_guests; i++)
        p->plan.guest[i].leaves = vi_id_equal(&p->plan.guest[i].env, &e->def.id);
}

/* Is the question about this host? Such hosts are asked first. */
static bool is_about(void *arg, struct daemon *d, const struct vi_id *id, const char *name)
{
    const struct question *q = arg;
    const char *guest = strncmp(q->guest, "guest:", 6) ? q->guest : q->guest + 6;
    size_t n = strlen(name);
    const struct env *e = q->env[0] ? envs_by_name(d, q->env) : NULL;
    return vi_row_among(q->without, q->n_without, name) ||
           (!strncmp(guest, name, n) && guest[n] == '/') || (e && envs_has_host(e, id));
}

/* ---- the answer ---- */

static const char *name_at(const struct places_hosts *v, unsigned host)
{
    return host < v->n ? v->view[host].name : "?";
}

static void write_moves(struct vi_writer *w, const struct places_hosts *v, const struct planning *p)
{
    char name[HV_FULL_NAME_MAX], command[sizeof name + CERT_NAME_MAX + 32];
    put_array_of(w, "moves", p->plan.n_moves);
    for (unsigned i = 0; i < p->plan.n_moves; i++) {
        const struct plan_move *m = &p->plan.move[i];
        const struct plan_guest *g = &p->plan.guest[m->guest];
        const struct env *e = envs_by_id(v->d, &p->guest[m->guest]->env);

        hv_full_name(p->guest[m->guest]->name, envs_is_foreign(v->d, e) ? e->def.home : "", name);
        bool needs_force = m->crowds && !p->plan.host[m->from].is.load.draining;
        snprintf(command, sizeof command, "violin migrate %s %s%s", name, name_at(v, m->to),
                 needs_force ? " --force" : "");
        vi_open_map(w);
        put_text(w, "guest", p->guest[m->guest]->name);
        put_text(w, "from", name_at(v, m->from));
        put_text(w, "to", name_at(v, m->to));
        put_number(w, "memory_mib", (double)g->size_kb / 1024);
        if (g->disk_kb)
            put_number(w, "disk_mib", (double)g->disk_kb / 1024);
        put_number(w, "cpu_pct", g->pct);
        put_number(w, "seconds", m->carry_s);
        put_bool(w, "measured", m->pace.speed_measured);
        if (m->pace.pause_measured)
            put_number(w, "last_pause_s", m->pace.pause_s);
        if (p->guest[m->guest]->pauses)
            put_number(w, "pause_s", host_standstill_s(v->d, g->size_kb));
        put_bool(w, "makes_room", m->makes_room);
        put_text(w, "why", g->why);
        put_text(w, "command", command);
        vi_close(w);
    }
}

static void write_one_stuck(struct vi_writer *w, const char *guest, const char *host,
                            const char *why)
{
    vi_open_map(w);
    put_text(w, "guest", guest);
    put_text(w, "host", host);
    put_text(w, "why", why);
    vi_close(w);
}

static void write_stuck(struct vi_writer *w, const struct places_hosts *v, const struct planning *p)
{
    put_array(w, "stuck");
    for (unsigned i = 0; i < p->plan.n_guests; i++)
        if (p->plan.guest[i].stuck)
            write_one_stuck(w, p->guest[i]->name, name_at(v, p->from[i]), p->plan.guest[i].why);

    for (unsigned i = 0; i < v->n; i++) {
        const struct places_host *x = &v->view[i];
        for (unsigned k = 0; p->plan.host[i].without && k < x->n_unmanaged; k++)
            write_one_stuck(w, x->guest[x->n + k].name, x->name, x->guest[x->n + k].why_not);
    }
    vi_close(w);
}

static double part(double of, double all)
{
    return all > 0 ? of / all : 0;
}

static void write_hosts(struct vi_writer *w, const struct places_hosts *v, const struct planning *p)
{
    put_array_of(w, "hosts", p->plan.n_hosts);
    for (unsigned i = 0; i < p->plan.n_hosts; i++) {
        const struct plan_host *h = &p->plan.host[i];
        double total = (double)h->is.load.total_kb;
        vi_open_map(w);
        put_text(w, "host", name_at(v, i));
        put_bool(w, "known", h->known);
        if (h->known) {
            put_bool(w, "without", h->without);
            put_number(w, "memory_before", part(total - (double)h->is.load.free_kb, total));
            put_number(w, "memory_after", part(total - (double)h->free_after_kb, total));
            put_number(w, "cpu_before", part(h->is.load.demand_pct, h->is.load.capacity_pct));
            put_number(w, "cpu_after", part(h->pct_after, h->is.load.capacity_pct));
            put_uint(w, "guests_before", h->is.load.guests);
            put_uint(w, "guests_after", h->guests_after);
        }
        vi_close(w);
    }
}

static void write_elsewhere(struct daemon *d, struct vi_writer *w, const struct question *q,
                            const struct planning *p)
{
    const struct env *e = envs_by_name(d, q->env);
    char text[120], command[ENV_NAME_MAX + CERT_NAME_MAX + 32];
    const char *why = !e ? "the environment is gone"
                      : !p->plan.leaving
                          ? "no guest of it in this domain can migrate"
                          : federation_refuses_env(d, e, q->to, p->plan.leaving_kb,
                                                   p->plan.leaving_pct, text, sizeof text);
    snprintf(command, sizeof command, "violin env move %s %s", q->env, q->to);
    put_map(w, "elsewhere");
    put_text(w, "environment", q->env);
    put_text(w, "domain", q->to);
    put_uint(w, "guests", p->plan.leaving);
    put_uint(w, "stay", p->plan.pinned);
    put_number(w, "memory_mib", (double)p->plan.leaving_kb / 1024);
    put_number(w, "cpu_pct", p->plan.leaving_pct);
    put_bool(w, "fits", why == NULL);
    if (why)
        put_text(w, "why", why);
    else
        put_text(w, "command", command);
    vi_close(w);
}

static void write_names(struct vi_writer *w, const struct places_hosts *v, const struct question *q)
{
    places_write_missing(w, v);
    put_texts(w, "without", q->without, q->n_without);
    put_texts(w, "notes", q->note, q->n_notes);
}

static void planned(struct places_hosts *v)
{
    struct question *q = v->arg;
    struct planning *p = rpc_state(q->call, sizeof *p);
    const struct env *e = q->env[0] ? envs_by_name(v->d, q->env) : NULL;
    if (!p)
        return;
    for (unsigned i = 0; i < v->n; i++)
        take_host(v->d, p, &v->view[i]);
    if ((q->guest[0] && !change_guest(q, v, p)) || !take_away(q, v, p))
        return;
    if (e)
        mark_env(p, e);
    p->d = v->d;
    p->plan.exclusions = exclusions;
    p->plan.self = v->d->me.id;
    p->plan.rules = places_rules_all(v->d);
    policy_plan(v->d->policy, &p->plan);
    if (p->plan.cut)
        note(q, "only the first %u migrations are shown", PLAN_MOVES);
    struct vi_writer *w = rpc_begin_map(q->call);
    write_moves(w, v, p);
    write_stuck(w, v, p);
    write_hosts(w, v, p);
    if (q->env[0])
        write_elsewhere(v->d, w, q, p);
    write_names(w, v, q);
    rpc_end(q->call);
}

/* ---- the question ---- */

static bool split_names(struct question *q, const char *text)
{
    while (*text) {
        size_t n = strcspn(text, ",");
        if (n == 0 || n > CERT_NAME_MAX || q->n_without == WITHOUT_MOST)
            return false;
        memcpy(q->without[q->n_without], text, n);
        q->without[q->n_without++][n] = 0;
        text += n + (text[n] == ',');
    }
    return true;
}

static bool asked(struct daemon *d, struct question *q)
{
    char without[1100];
    if (!rpc_copy_text(q->call, "guest", q->guest, sizeof q->guest) ||
        !rpc_copy_text(q->call, "memory", q->memory, sizeof q->memory) ||
        !rpc_copy_text(q->call, "cpu", q->cpu, sizeof q->cpu) ||
        !rpc_copy_text(q->call, "without", without, sizeof without) ||
        !rpc_copy_text(q->call, "env", q->env, sizeof q->env) ||
        !rpc_copy_text(q->call, "to", q->to, sizeof q->to))
        return false;
    if (!split_names(q, without))
        rpc_error(q->call, VI_EINVAL, "`without` must be at most %u hosts, separated by commas",
                  WITHOUT_MOST);
    else if (!q->guest[0] && !q->n_without && !q->env[0])
        rpc_error(q->call, VI_EINVAL,
                  "what should the plan be for? Name a guest and its new size, hosts that are "
                  "missing, or an environment and another domain");
    else if ((q->guest[0] != 0) != (q->memory[0] || q->cpu[0]))
        rpc_error(
            q->call, VI_EINVAL,
            "a plan for a guest needs both the guest and how much memory or CPU it should have");
    else if ((q->env[0] != 0) != (q->to[0] != 0))
        rpc_error(q->call, VI_EINVAL,
                  "a plan for an environment needs both the environment and the domain to which it "
                  "should go");
    else if (q->env[0] && !envs_by_name(d, q->env))
        envs_refuse_name(d, q->call, q->env);
    else
        return true;
    return false;
}

void answers_do_plan(struct daemon *d, struct rpc_call *call)
{
    struct question q = {.call = call};
    if (!asked(d, &q))
        return;

    int err = places_hosts_ask(d, is_about, planned, &q, sizeof q);
    if (err == VI_EFULL)
        rpc_busy(call);
    else
        rpc_failed(call, err, "");
}
