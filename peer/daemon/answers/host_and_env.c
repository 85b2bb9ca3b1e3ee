/* `violin explain` for a host and for an environment. The hosts that know are asked for it. */
#include "peer/daemon/answers/internal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/err.h"
#include "peer/daemon/core/rpc_fields.h"
#include "peer/daemon/federation/abroad.h"
#include "peer/daemon/ethernet/ethernet.h"
#include "peer/daemon/gains/gains.h"
#include "peer/daemon/host/witness.h"
#include "peer/daemon/owners/owners.h"

#define MIB(kb) ((double)(kb) / 1024.0)
#define WHYS    6
#define WHY     240

struct question {
    struct rpc_call *call;
    struct vi_id id; /* of the environment */
    char name[DAEMON_NAME];
    struct gain_list gains;
    char verdict[OWNERS_VERDICT];
};

static bool takes_part(void *arg, struct daemon *d, const struct vi_id *id, const char *name)
{
    const struct question *q = arg;
    const struct env *e = envs_by_id(d, &q->id);
    (void)name;
    return e && envs_has_host(e, id);
}

static void answer_if_failed(struct rpc_call *call, int err)
{
    if (err == VI_EFULL)
        rpc_busy(call);
    else
        rpc_failed(call, err, "");
}

/* Asks one host, or all. */
static void go(struct daemon *d, struct rpc_call *call, const char *name, const struct vi_id *only,
               void (*done)(struct places_hosts *v))
{
    struct question q = {.call = call};
    snprintf(q.name, sizeof q.name, "%s", name);

    answer_if_failed(call, only ? places_hosts_ask_one(d, only, done, &q, sizeof q)
                                : places_hosts_ask(d, NULL, done, &q, sizeof q));
}

/* ---- a host ---- */

static void write_guest(struct vi_writer *w, const struct hostview_guest *g, const char *env)
{
    vi_open_map(w);
    put_text(w, "name", g->name);
    put_text_if_any(w, "environment", env);
    put_number(w, "memory_mib", MIB(g->size_kb));
    put_number(w, "wants_mib", MIB(g->kb));
    put_number(w, "wants_pct", g->pct);
    put_text(w, "short_of",
             g->short_of_memory && g->short_of_cpu ? "memory and CPU"
             : g->short_of_memory                  ? "memory"
             : g->short_of_cpu                     ? "CPU"
                                                   : "-");
    put_bool(w, "moving", g->moving);
    put_bool(w, "movable", g->movable);
    put_text_if_any(w, "why_not", g->why_not);
    vi_close(w);
}

static void write_unmanaged(struct vi_writer *w, const struct places_host *x)
{
    put_array_of(w, "unmanaged_guests", x->n_unmanaged);
    for (unsigned i = 0; i < x->n_unmanaged; i++)
        write_guest(w, &x->guest[x->n + i], NULL);
}

/* Returns the policy's latest decision on whether a guest of this host migrates, or NULL. */
static const char *last_word(struct daemon *d, const struct vi_id *guest)
{
    const struct policy_decision *dec;
    unsigned pos = 0;
    while (policy_decision_next(d->policy, guest, &pos, &dec))
        if (dec->kind == POLICY_REFUSE || dec->kind == POLICY_FAILED || dec->kind == POLICY_MOVE)
            return dec->text;
    return NULL;
}

static unsigned whys_of(struct daemon *d, const struct places_host *v, char out[WHYS][WHY])
{
    const struct hostview *h = &v->host;
    bool own = vi_id_equal(&v->id, &d->me.id);
    struct policy_load load = policy_load_of(d, &v->id);
    const char *saturated = policy_saturated(&load);
    const char *bottleneck = own ? ethernet_bottleneck(d) : NULL;
    unsigned n = 0, short_of = 0;
    if (saturated)
        snprintf(out[n++], WHY, "%s: if that lasts, guests with much traffic should leave",
                 saturated);
    if (host_member_witness_only(d, &v->id)) {
        snprintf(out[0], WHY, "it " HOST_WITNESS_ONLY);
        return 1;
    }
    if (bottleneck)
        snprintf(out[n++], WHY, "the data path is the bottleneck: %s. %s", bottleneck,
                 ethernet_bottleneck_remedy(d));
    if (h->load.draining)
        snprintf(out[n++], WHY,
                 h->load.drained ? "it is drained: none of its guests is left, and it takes none"
                                 : "it is being drained: its guests leave, and it takes none");
    if (h->load.paused)
        snprintf(out[n++], WHY,
                 "its policy is paused: it changes no guest and migrates none by itself");
    else if (h->load.observes)
        snprintf(
            out[n++], WHY,
            "it is in mode observe, so it only says what it would do; see `violin todo` there");
    for (unsigned i = 0; i < v->n; i++) {
        const struct hostview_guest *g = &v->guest[i];
        const char *word = own && (saturated || g->short_of_memory || g->short_of_cpu)
                               ? last_word(d, &g->uuid)
                               : NULL;
        short_of += g->short_of_memory || g->short_of_cpu;
        if (word && n < WHYS - 1)
            snprintf(out[n++], WHY, "%s", word);
    }
    if (short_of == 0 && !saturated && !bottleneck)
        snprintf(out[n++], WHY,
                 "nothing is short on this host, but a guest may be too small: see `violin explain "
                 "GUEST`");
    else if (short_of && !own)
        snprintf(out[n++], WHY,
                 "%u guest(s) are short; `violin explain GUEST` on that host says why they stay",
                 short_of);
    return n;
}

static void write_takes(struct vi_writer *w, const struct hostview *h,
                        const struct policy_load *load)
{
    double cpu = h->load.capacity_pct - h->load.demand_pct;
    const char *why = h->load.draining ? "it is being drained"
                      : h->load.arrivals >= h->arrivals_most
                          ? "it takes no more guests at once than are arriving already"
                          : policy_saturated(load);
    put_map(w, "takes");
    put_number(w, "memory_mib", why ? 0 : MIB(h->load.free_kb));
    put_number(w, "cpu_pct", why || cpu < 0 ? 0 : cpu);
    put_text_if_any(w, "why_not", why);
    vi_close(w);
}

static void explain_host(struct places_hosts *v)
{
    struct question *q = v->arg;
    struct daemon *d = v->d;
    const struct places_host *x = v->n ? &v->view[0] : NULL;
    char why[WHYS][WHY];
    unsigned n;
    struct policy_load load;
    bool own;
    if (x && !x->known && vi_id_equal(&x->id, &d->me.id) && host_guests_unknown(d)) {
        rpc_error(q->call, VI_EAGAIN, "%s", host_guests_unknown(d));
        return;
    }
    if (!x || !x->known) {
        rpc_error(q->call, VI_ETIMEDOUT,
                  "%s does not answer; `violin members --why %s` shows what is known about it",
                  q->name, q->name);
        return;
    }
    own = vi_id_equal(&x->id, &d->me.id);
    n = whys_of(d, x, why);
    load = policy_load_of(d, &x->id);
    struct vi_writer *w = rpc_begin_map(q->call);
    put_text(w, "host", x->name);
    put_text(w, "mode",
             x->host.load.paused     ? "paused"
             : x->host.load.observes ? "observe"
                                     : "auto");
    put_text(w, "draining",
             x->host.load.drained    ? "drained"
             : x->host.load.draining ? "yes"
                                     : "no");
    put_number(w, "cpu_wanted_pct", x->host.load.demand_pct);
    put_number(w, "cpu_capacity_pct", x->host.load.capacity_pct);
    put_number(w, "memory_total_mib", MIB(x->host.load.total_kb));
    put_number(w, "memory_free_mib", MIB(x->host.load.free_kb));
    if (own)
        policy_write_headroom(d, w);
    put_number(w, "range_low", x->host.range_low);
    put_number(w, "range_high", x->host.range_high);
    put_uint(w, "arriving", x->host.load.arrivals);
    put_uint(w, "arriving_most", x->host.arrivals_most);
    policy_io_write(w, &load);
    write_takes(w, &x->host, &load);
    write_unmanaged(w, x);
    put_texts(w, "why", why, n);
    put_array_of(w, "guests", x->n);
    for (unsigned i = 0; i < x->n; i++) {
        const struct env *e = envs_by_id(d, &x->guest[i].env);
        write_guest(w, &x->guest[i], e ? e->def.name : "?");
    }
    if (own) { /* only the host itself has its history */
        vi_write_str(w, "latest");
        answers_history_latest(d, w);
    }
    rpc_end(q->call);
}

void answers_explain_host(struct daemon *d, struct rpc_call *call, const char *name)
{
    struct vi_id id;
    if (!net_member_by_name(d, call, name, &id))
        go(d, call, name, &id, explain_host);
}

/* ---- an environment ---- */

static unsigned guests_of(const struct places_hosts *v, const struct vi_id *env, uint64_t *kb,
                          double *pct)
{
    unsigned n = 0;
    *kb = 0;
    *pct = 0;
    for (unsigned i = 0; i < v->n; i++)
        for (unsigned k = 0; v->view[i].known && k < v->view[i].n; k++) {
            const struct hostview_guest *g = &v->view[i].guest[k];
            if (!vi_id_equal(&g->env, env))
                continue;
            n++;
            if (!g->movable || !g->running)
                continue;
            *kb += g->kb;
            *pct += g->pct;
        }
    return n;
}

static void write_env_guests(struct vi_writer *w, const struct places_hosts *v,
                             const struct vi_id *env, unsigned n)
{
    put_array_of(w, "guests", n);
    for (unsigned i = 0; i < v->n; i++)
        for (unsigned k = 0; v->view[i].known && k < v->view[i].n; k++) {
            const struct hostview_guest *g = &v->view[i].guest[k];
            if (!vi_id_equal(&g->env, env))
                continue;
            vi_open_map(w);
            put_text(w, "name", g->name);
            put_text(w, "host", v->view[i].name);
            put_number(w, "memory_mib", MIB(g->size_kb));
            put_number(w, "wants_pct", g->pct);
            put_bool(w, "movable", g->movable);
            put_text_if_any(w, "why_not", g->why_not);
            vi_close(w);
        }
}

static bool has_hosts_in(struct daemon *d, const struct env *e, const char *domain)
{
    struct abroad_host h;

    for (unsigned pos = 0; abroad_next(d, e, &pos, &h);)
        if (!h.absent && !strcmp(h.domain, domain))
            return true;
    return false;
}

/* Lists the domains in which the environment is allowed, and says which of them would take it. */
static void write_domains(struct daemon *d, struct vi_writer *w, const struct env *e, uint64_t kb,
                          double pct)
{
    uint32_t n = strcmp(e->def.home, d->me.cert.domain) != 0;
    char text[120];
    for (unsigned i = 0; i < e->def.n_allowed; i++)
        n += strcmp(e->def.allowed[i], d->me.cert.domain) != 0;
    put_array_of(w, "domains", n);
    for (unsigned i = 0; i <= e->def.n_allowed; i++) {
        const char *domain = i < e->def.n_allowed ? e->def.allowed[i] : e->def.home, *why;
        if (!strcmp(domain, d->me.cert.domain))
            continue;
        why = federation_refuses_env(d, e, domain, kb, pct, text, sizeof text);
        vi_open_map(w);
        put_text(w, "domain", domain);
        put_bool(w, "fits", why == NULL);
        put_flag(w, "takes_part", kb == 0 && has_hosts_in(d, e, domain));
        put_text_if_any(w, "why", why);
        vi_close(w);
    }
}

static void write_traffic(struct daemon *d, struct vi_writer *w, const struct env *e)
{
    static struct matrix_row rows[1024];
    unsigned n = datapath_traffic(d->datapath, &e->def.id, rows, 1024);
    uint64_t bytes = 0, frames = 0;
    long host = d->cfg.overlay_bandwidth, own = (long)e->def.bandwidth;
    for (unsigned i = 0; i < n; i++) {
        bytes += rows[i].bytes;
        frames += rows[i].frames;
    }
    put_uint(w, "traffic_bytes", bytes);
    put_uint(w, "traffic_frames", frames);
    put_uint(w, "bandwidth_mib_s", (uint64_t)(!own || (host && host < own) ? host : own));
    put_uint(w, "shares", e->def.shares);
    if (!e->local_guests)
        return;
    put_text_if_any(w, "datapath", ethernet_bottleneck(d));
    put_text_if_any(w, "datapath_remedy", ethernet_bottleneck_remedy(d));
}

static void explain_env(struct places_hosts *v)
{
    struct question *q = v->arg;
    struct daemon *d = v->d;
    const struct env *e = envs_by_id(d, &q->id);
    uint64_t kb;
    double pct;
    unsigned n;
    if (!e) {
        rpc_error(q->call, VI_ENOTFOUND, "the environment is gone");
        return;
    }
    n = guests_of(v, &e->def.id, &kb, &pct);
    struct vi_writer *w = rpc_begin_map(q->call);
    put_text(w, "environment", e->def.name);
    put_text(w, "home", e->def.home);
    put_text(w, "verdict", q->verdict);
    put_number(w, "moving_mib", MIB(kb));
    put_number(w, "moving_pct", pct);
    envmove_explain(d, w, e);
    gains_write(w, &q->gains, e->def.name);
    write_env_guests(w, v, &e->def.id, n);
    write_domains(d, w, e, kb, pct);
    write_traffic(d, w, e);
    places_write_missing(w, v);
    rpc_end(q->call);
}

static void on_gains(struct daemon *d, const struct gain_list *gains, void *arg)
{
    struct question *q = arg;

    q->gains = *gains;
    answer_if_failed(q->call, places_hosts_ask(d, takes_part, explain_env, q, sizeof *q));
}

static void on_roster(struct roster *r)
{
    struct question q = {.call = r->call, .id = r->question.env};
    struct daemon *d = r->arg;
    const struct env *e = d->stopping ? NULL : envs_by_id(d, &q.id);
    if (!e) {
        rpc_error(q.call, VI_ENOTFOUND, "the environment is gone");
        return;
    }

    owners_verdict(d, r, e, false, q.verdict);
    answer_if_failed(q.call, gains_collect(d, e, on_gains, &q, sizeof q));
}

void answers_explain_env(struct daemon *d, struct rpc_call *call, const struct env *e)
{
    if (!remote_ask_roster(d, &(struct roster_question){.env = e->def.id}, on_roster, call))
        rpc_busy(call);
}

/* ---- a guest that isn't here ---- */

static void say_where(struct daemon *d, const struct question *q, const struct hostview_guest *g,
                      const char *host)
{
    const struct env *e = envs_by_id(d, &g->env);

    if (envs_is_foreign(d, e))
        rpc_error_for(q->call, VI_GUEST_NOT_HERE, VI_ENOTFOUND, HOST_OF_OTHER_DOMAIN, q->name,
                      "a guest", e->def.home, q->name, e->def.home);
    else
        rpc_error_for(q->call, VI_GUEST_NOT_HERE, VI_ENOTFOUND,
                      "%s is on %s: use the command there", q->name, host);
}

static void elsewhere(struct places_hosts *v)
{
    struct question *q = v->arg;
    for (unsigned i = 0; i < v->n; i++)
        for (unsigned k = 0; v->view[i].known && k < v->view[i].n; k++)
            if (!strcmp(v->view[i].guest[k].name, q->name)) {
                say_where(v->d, q, &v->view[i].guest[k], v->view[i].name);
                return;
            }
    rpc_error(q->call, VI_ENOTFOUND,
              "there is no guest, environment or host `%s` on this host or on those of the domain "
              "that answered; see `violin guests`, `violin env list` and `violin members`. A guest "
              "that is off is shown by `violin guest show`",
              q->name);
}

void answers_explain_elsewhere(struct daemon *d, struct rpc_call *call, const char *guest)
{
    go(d, call, guest, NULL, elsewhere);
}
