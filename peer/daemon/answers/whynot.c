/* `violin explain GUEST --on HOST`: why a guest isn't on that host. This host says what keeps the
 * guest here, and asks the other one why it would not take it, with the method `host.takes`. */
#include "peer/daemon/answers/internal.h"

#include <stdio.h>
#include <string.h>

#include "peer/base/amount.h"
#include "peer/base/err.h"
#include "peer/base/fields.h"
#include "peer/daemon/host/witness.h"
#include "peer/daemon/remote/remote.h"

#define REASONS_MOST 6
#define SUMMARY_MOST 64 /* bytes, by policy_summary_encode() */

/* ---- the question of another host ---- */

struct candidate {
    struct daemon *d;
    struct rpc_call *call;
    struct vi_id from;
    struct policy_needs needs;
    struct hv_description description;

    unsigned n; /* 0: this host would take the guest */
    char reason[REASONS_MOST][POLICY_REASON];
    bool takes_by_order; /* although it has a reason */
};

static void add_reason(struct candidate *c, const char *why)
{
    if (c->n < REASONS_MOST)
        snprintf(c->reason[c->n++], POLICY_REASON, "%.*s", POLICY_REASON - 1, why);
}

static void tell_reasons(struct candidate *c)
{
    struct vi_writer *w = rpc_begin_map(c->call);
    uint8_t summary[SUMMARY_MOST];
    int len = policy_summary_encode(policy_own_load(c->d->policy), summary, sizeof summary);

    put_texts(w, "there", c->reason, c->n);
    put_bool(w, "ordered", c->takes_by_order || !c->n);
    put_bool(w, "observes", strcmp(c->d->cfg.mode, "auto") != 0);
    put_bool(w, "paused", host_paused(c->d));
    vi_write_str(w, "summary");
    vi_write_bin(w, summary, len > 0 ? (size_t)len : 0);
    rpc_end(c->call);
}

/* beyond: gets the reason that an operator's order overrides. */
static void add_policys_reasons(struct candidate *c, char beyond[POLICY_REASON])
{
    struct daemon *d = c->d;
    char reasons[REASONS_MOST][POLICY_REASON];
    uint64_t kb;
    double pct;

    (void)host_promised(d, HOST_BY_ANY, &kb, &pct);
    policy_promised_others(d->policy, daemon_now(), &c->from, &kb, &pct);

    unsigned n =
        policy_take_reasons(d->policy, &c->needs, kb, pct, host_arrivals(d), reasons, REASONS_MOST);
    for (unsigned i = 0; i < n; i++)
        add_reason(c, reasons[i]);
    if (n && host_dom0_has_all(d))
        add_reason(
            c, "its dom0 has nearly all memory: `violin doctor` there says how to set dom0_mem=");
    if (n == 0)
        (void)policy_take_beyond(d->policy, &c->needs, pct, beyond);
}

/* The hypervisor has judged CPU features, images, and a MAC or UUID that is taken. */
static void on_can_receive(void *arg, int err, const char *detail)
{
    struct candidate *c = arg;
    const struct env *e = envs_by_id(c->d, &c->description.vifs[0].environment);
    char rule[POLICY_RULE_TEXT], beyond[POLICY_REASON] = "";

    if (!e || !e->open)
        add_reason(c, "its environment isn't known there");
    add_policys_reasons(c, beyond);
    if (e && places_rules_against(c->d, e, &c->description.uuid, &c->d->me.id, rule))
        add_reason(c, rule);
    if (err && e && e->open) /* else it only says again that the environment isn't known */
        add_reason(c, detail && detail[0] ? detail : vi_strerror(err));

    c->takes_by_order = !c->n && beyond[0];
    if (beyond[0])
        add_reason(c, beyond);
    tell_reasons(c);
}

void answers_do_host_takes(struct daemon *d, struct rpc_call *call)
{
    struct vi_reader params = rpc_params(call), description = vi_field(params, "description");
    struct hypervisor *h = host_hypervisor(d);
    struct candidate *c = rpc_state(call, sizeof *c);
    char from[VI_ID_TEXT];
    size_t len = 0;
    if (!c)
        return;

    const uint8_t *bytes = vi_read_bin(&description, HV_DESCRIPTION_MAX, &len);
    *c = (struct candidate){.d = d, .call = call, .needs.pct = vi_field_number(params, "pct")};
    c->needs.kb = rpc_number(call, "kb");
    if (description.err || hv_description_decode(&c->description, bytes, len) ||
        vi_id_parse(&c->from, vi_field_text(params, "from", from, sizeof from))) {
        rpc_error(call, VI_EINVAL, "the guest's description can't be read");
        return;
    }

    if (host_witness_only(d))
        add_reason(c, "it " HOST_WITNESS_ONLY);
    else if (!host_hypervisor_there(d) || !host_recovered(d) ||
             h->ops->can_receive(h, &c->description, on_can_receive, c))
        add_reason(c, "its hypervisor can't be reached");
    else
        return;
    tell_reasons(c);
}

/* ---- the question of a person ---- */

struct asking {
    struct daemon *d;
    struct rpc_call *call;
    struct vi_id guest, peer;
    struct policy_needs needs;
    struct hv_description description;
    struct places_fit fit;
};

static void write_rank(struct asking *q, struct vi_writer *w, struct vi_reader told)
{
    struct vi_reader summary = vi_field(told, "summary");
    struct policy_load load;
    size_t len = 0;
    const uint8_t *bytes = vi_read_bin(&summary, SUMMARY_MOST, &len);
    if (summary.err || policy_summary_decode(&load, bytes, len))
        return;

    double utilisation;
    unsigned of, rank = policy_rank(q->d->policy, daemon_now(), &q->peer, &load, &q->needs,
                                    &utilisation, &of);
    put_number(w, "utilisation_there", utilisation);
    put_uint(w, "rank", rank);
    put_uint(w, "of", of);
}

static void write_there(struct asking *q, struct vi_writer *w, struct vi_reader told)
{
    struct vi_items reasons = vi_field_items(told, "there");
    bool would_take = !reasons.left && !q->fit.err;
    char why[POLICY_REASON];

    put_array(w, "there");
    while (vi_items_next(&reasons)) {
        vi_read_cstr(&reasons.item, why, sizeof why);
        vi_write_str(w, why);
    }
    if (q->fit.err)
        vi_write_str(w, q->fit.why);
    vi_close(w);

    put_bool(w, "ordered", vi_field_flag(told, "ordered") && !q->fit.err);
    put_bool(w, "observes", vi_field_flag(told, "observes"));
    put_bool(w, "paused", vi_field_flag(told, "paused"));
    if (would_take)
        write_rank(q, w, told);
}

/* told: the result of `host.takes`, unless `silent` says why there is none. */
static void answer_client(struct asking *q, struct vi_reader told, const char *silent)
{
    struct daemon *d = q->d;
    const struct hv_guest *g = host_guest(d, &q->guest);
    char here[REASONS_MOST][POLICY_REASON];
    unsigned n =
        policy_send_reasons(d->policy, daemon_now(), &q->guest, &q->peer, here, REASONS_MOST);

    struct vi_writer *w = rpc_begin_map(q->call);
    put_text(w, "guest", g ? g->name : "?");
    put_text(w, "from", d->me.name);
    put_text(w, "on", net_member_name(d, &q->peer));
    put_number(w, "needs_mib", (double)q->needs.kb / 1024);
    put_number(w, "needs_pct", q->needs.pct);
    put_texts(w, "here", here, n);
    if (g)
        answers_write_pace(d, w, g, &q->peer);
    put_text_if_any(w, "silent", silent);
    put_text_if_any(w, "cost", q->fit.cost);
    if (!silent)
        write_there(q, w, told);
    rpc_end(q->call);
}

static void on_answered(void *arg, int err, const void *bytes, size_t len)
{
    struct asking *q = arg;
    const char *silent = err == VI_EUNSUPPORTED ? "it " CALL_UNKNOWN : vi_strerror(err);
    struct vi_reader told;

    vi_reader_init(&told, bytes, err ? 0 : len);
    answer_client(q, told, err && !q->fit.err ? silent : NULL);
}

/* Asks the other host. err: the guest couldn't be described, because of `why`. */
static void ask(struct asking *q, int err, const char *why)
{
    uint8_t description[HV_DESCRIPTION_MAX], params[HV_DESCRIPTION_MAX + 128];
    char silent[300];
    struct vi_writer w;

    hv_options_drop_passwords(q->description.options); /* a question needs none */
    int n = err ? err
                : handover_offer_describe(q->d, &q->guest, &q->description, description,
                                          sizeof description, &why);
    if (n == VI_EUNSUPPORTED) { /* only this host answers */
        snprintf(silent, sizeof silent, "it can't be asked, because %s", why);
        answer_client(q, (struct vi_reader){0}, silent);
        return;
    }
    if (n < 0) {
        rpc_error(q->call, n, "%s", why);
        return;
    }

    vi_writer_init(&w, params, sizeof params);
    vi_write_map(&w, 4);
    put_id(&w, "from", &q->d->me.id);
    put_uint(&w, "kb", vi_greater(q->needs.kb, q->description.target_kb));
    put_number(&w, "pct", q->needs.pct);
    vi_write_str(&w, "description");
    vi_write_bin(&w, description, (size_t)n);
    remote_run(q->d, NULL, &q->peer, rpc_find(answers_for_members, "host.takes"), params, w.len,
               on_answered, q);
}

/* Its CPU is judged here, so the other host needn't say anything about that. */
static void on_fits(void *arg, const struct places_fit *fit)
{
    struct asking *q = arg;
    q->fit = *fit;
    if (fit->judged)
        memcpy(q->description.cpu_features, fit->features, sizeof fit->features);
    ask(q, 0, "");
}

static void on_described(void *arg, int err, const char *detail, const struct hv_description *desc)
{
    struct asking *q = arg;
    if (!err)
        q->description = *desc;
    if (err || places_fit_ask(q->d, &q->guest, &q->peer, on_fits, q))
        ask(q, err, detail);
}

void answers_whynot(struct daemon *d, struct rpc_call *call, const struct hv_guest *g,
                    const char *host)
{
    struct asking *q;
    struct vi_id peer;
    if (net_member_by_name(d, call, strncmp(host, "host:", 5) ? host : host + 5, &peer))
        return;
    if (vi_id_equal(&peer, &d->me.id)) {
        rpc_error(call, VI_EINVAL, "%s is on %s already", g->name, d->me.name);
        return;
    }
    if (!(q = rpc_state(call, sizeof *q)))
        return;

    *q = (struct asking){.d = d, .call = call, .guest = g->uuid, .peer = peer};
    q->needs.kb = g->target_kb > g->current_kb ? g->target_kb : g->current_kb;
    (void)policy_needs(d->policy, &g->uuid, &q->needs);
    if (host_hypervisor(d)->ops->describe(host_hypervisor(d), g->domid, &g->uuid, on_described, q))
        rpc_error(call, VI_EIO, "this host's hypervisor can't be reached");
}
