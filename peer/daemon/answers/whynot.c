/* `violin explain GUEST --on HOST`: why a guest isn't on that host. This host says what keeps the
 * guest here, and asks the other one why it would not take it.
 *
 * The other host must ask its hypervisor first (about CPU features, images, and a MAC or UUID that
 * is taken). It answers CALL_LATER until then, and the question is repeated. */
#include "peer/daemon/answers/internal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/daemon/answers/whynot_wire.h"
#include "peer/base/err.h"
#include "peer/daemon/core/rpc_fields.h"
#include "peer/daemon/host/witness.h"

#define MAKING_MOST 8            /* questions at a time; further ones are answered VI_EFULL */
#define GOOD_FOR    (5 * VI_SEC) /* for so long an answer of the hypervisor is kept */
#define GIVEN_UP    VI_MIN       /* after so long without one it is asked again */

/* ---- the question of another host ---- */

/* A question for which this host has asked its hypervisor. */
struct whynot {
    bool asked, answered;
    struct vi_id from, guest;
    vi_time at;
    char why[WHYNOT_REASON]; /* "": the hypervisor could take the guest */
};

struct receiving {
    struct daemon *d;
    struct vi_id from, guest;
    struct hv_description description;
};

static struct whynot *place_for(struct daemon *d, const struct vi_id *from,
                                const struct vi_id *guest)
{
    struct whynot *found = NULL;
    vi_time now = daemon_now();
    if (!d->whynot)
        d->whynot = calloc(MAKING_MOST, sizeof *d->whynot);
    for (unsigned i = 0; d->whynot && i < MAKING_MOST; i++) {
        struct whynot *n = &d->whynot[i];
        if (n->asked && now - n->at > (n->answered ? GOOD_FOR : GIVEN_UP))
            n->asked = false;
        if (n->asked && vi_id_equal(&n->from, from) && vi_id_equal(&n->guest, guest))
            return n;
        if (!n->asked && !found)
            found = n;
    }
    return found;
}

static void on_can_receive(void *arg, int err, const char *detail)
{
    struct receiving *r = arg;
    struct whynot *n = place_for(r->d, &r->from, &r->guest);
    if (n && n->asked) {
        n->answered = true;
        n->at = daemon_now();
        snprintf(n->why, sizeof n->why, "%s",
                 !err                  ? ""
                 : detail && detail[0] ? detail
                                       : vi_strerror(err));
    }
    free(r);
}

/* Returns false if the hypervisor can't be asked now. */
static bool ask_hypervisor(struct daemon *d, struct whynot *n, const struct vi_id *from,
                           const struct hv_description *desc)
{
    struct receiving *r = calloc(1, sizeof *r);
    if (!r)
        return false;
    *r = (struct receiving){.d = d, .from = *from, .guest = desc->uuid, .description = *desc};
    *n = (struct whynot){.asked = true, .from = *from, .guest = desc->uuid, .at = daemon_now()};
    if (!host_hypervisor(d)->ops->can_receive(host_hypervisor(d), &r->description, on_can_receive,
                                              r))
        return true;
    n->asked = false;
    free(r);
    return false;
}

static void add(struct whynot_answer *a, const char *why)
{
    if (a->n < WHYNOT_REASONS)
        snprintf(a->reason[a->n++], WHYNOT_REASON, "%.*s", WHYNOT_REASON - 1, why);
}

static void policy_says(struct daemon *d, const struct vi_id *from, const struct whynot_question *q,
                        struct whynot_answer *a, char beyond[POLICY_REASON])
{
    struct policy_needs needs = {.kb = q->kb, .pct = q->pct};
    char reasons[WHYNOT_REASONS][POLICY_REASON];
    uint64_t kb;
    double pct;
    unsigned n;
    int len;
    (void)host_promised(d, HOST_BY_ANY, &kb, &pct);
    policy_promised_others(d->policy, daemon_now(), from, &kb, &pct);
    n = policy_take_reasons(d->policy, &needs, kb, pct, host_arrivals(d), reasons, WHYNOT_REASONS);
    for (unsigned i = 0; i < n; i++)
        add(a, reasons[i]);
    if (n && host_dom0_has_all(d))
        add(a, "its dom0 has nearly all memory: `violin doctor` there says how to set dom0_mem=");
    if (n == 0)
        (void)policy_take_beyond(d->policy, &needs, pct, beyond);
    len = policy_summary_encode(policy_own_load(d->policy), a->summary, sizeof a->summary);
    a->summary_len = len > 0 ? (size_t)len : 0;
}

int answers_whynot_answer(struct daemon *d, const struct vi_id *from, const uint8_t *body,
                          size_t len, uint8_t *out)
{
    struct whynot_question q;
    struct whynot_answer a = {.observes = strcmp(d->cfg.mode, "auto") != 0,
                              .paused = host_paused(d)};
    struct hv_description desc;
    struct whynot *n;
    char rule[POLICY_RULE_TEXT], beyond[POLICY_REASON] = "";
    const struct env *e = NULL;
    if (decode_as(whynot_question, &q, body, len) ||
        hv_description_decode(&desc, q.description, q.len))
        return VI_EPROTO;
    if (host_witness_only(d)) {
        add(&a, "it " HOST_WITNESS_ONLY);
        return encode_as(whynot_answer, &a, out, CALL_BODY_MAX);
    }
    e = envs_by_id(d, &desc.vifs[0].environment);
    if (!e || !e->open)
        add(&a, "its environment isn't known there");
    if (!host_hypervisor_there(d) || !host_recovered(d)) {
        add(&a, "its hypervisor can't be reached");
        return encode_as(whynot_answer, &a, out, CALL_BODY_MAX);
    }
    n = place_for(d, from, &desc.uuid);
    if (!n || (!n->asked && !ask_hypervisor(d, n, from, &desc)))
        return VI_EFULL;
    if (!n->answered)
        return CALL_LATER;
    policy_says(d, from, &q, &a, beyond);
    if (e && places_rules_against(d, e, &desc.uuid, &d->me.id, rule))
        add(&a, rule);
    if (n->why[0] && e && e->open) /* else it only says again that the environment isn't known */
        add(&a, n->why);
    a.ordered = a.n == 0 && beyond[0];
    if (beyond[0])
        add(&a, beyond);
    return encode_as(whynot_answer, &a, out, CALL_BODY_MAX);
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

static void answer(struct asking *q, const struct whynot_answer *a, const char *silent)
{
    struct daemon *d = q->d;
    const struct hv_guest *g = host_guest(d, &q->guest);
    char here[WHYNOT_REASONS][POLICY_REASON];
    unsigned n = policy_send_reasons(d->policy, daemon_now(), &q->guest, &q->peer, here,
                                     WHYNOT_REASONS),
             of, rank;
    struct policy_load load;
    double u;
    bool ranked = a && a->n == 0 && !policy_summary_decode(&load, a->summary, a->summary_len);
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
    if (a) {
        put_texts(w, "there", a->reason, a->n);
        put_bool(w, "ordered", a->ordered || a->n == 0);
        put_bool(w, "observes", a->observes);
        put_bool(w, "paused", a->paused);
    }
    if (ranked) {
        rank = policy_rank(d->policy, daemon_now(), &q->peer, &load, &q->needs, &u, &of);
        put_number(w, "utilisation_there", u);
        put_uint(w, "rank", rank);
        put_uint(w, "of", of);
    }
    rpc_end(q->call);
}

static void on_answered(void *arg, int err, const uint8_t *body, size_t len)
{
    struct asking *q = arg;
    struct whynot_answer a;
    if (!err)
        err = decode_as(whynot_answer, &a, body, len);
    if (q->fit.err) {
        if (err)
            memset(&a, 0, sizeof a);
        if (a.n == WHYNOT_REASONS)
            a.n--;
        add(&a, q->fit.why);
        a.ordered = false;
        err = 0;
    }
    answer(q, err ? NULL : &a, err ? vi_strerror(err) : NULL);
}

/* Disks that migrate are left out of a question that is too large with them. The other host doesn't
 * judge them before an offer anyway. */
static int describe(struct asking *q, struct whynot_question *x, const char **why)
{
    struct hv_description d = q->description;
    int n =
        handover_offer_describe(q->d, &q->guest, &d, x->description, sizeof x->description, why);
    if (n != VI_EFULL)
        return n;

    d.n_disks = 0;
    for (unsigned i = 0; i < q->description.n_disks; i++)
        if (q->description.disks[i].kind != HV_DISK_MOVABLE)
            d.disks[d.n_disks++] = q->description.disks[i];
    n = handover_offer_describe(q->d, &q->guest, &d, x->description, sizeof x->description, why);
    if (n == VI_EFULL)
        *why = "the guest has more settings than a question can hold; a migration takes them";
    return n;
}

/* Asks the other host. err: the guest couldn't be described, because of `why`. */
static void ask(struct asking *q, int err, const char *why)
{
    const struct hv_description *desc = &q->description;
    struct whynot_question x = {.kb = q->needs.kb, .pct = q->needs.pct};
    uint8_t b[CALL_BODY_MAX];
    int n = err;
    hv_options_drop_passwords(q->description.options); /* a question needs none */
    if (!err)
        n = describe(q, &x, &why);
    if (n == VI_EUNSUPPORTED || (!err && n == VI_EFULL)) { /* only this host answers */
        char silent[300];
        snprintf(silent, sizeof silent, "it can't be asked, because %s", why);
        answer(q, NULL, silent);
        return;
    }
    if (n >= 0) {
        x.len = (size_t)n;
        if (x.kb < desc->target_kb)
            x.kb = desc->target_kb;
        n = encode_as(whynot_question, &x, b, sizeof b);
        why = "its description is larger than a question can hold";
    }
    if (n >= 0) {
        n = calls_ask(q->d->calls, daemon_now(), &q->peer, CALL_WHYNOT, b, (size_t)n, on_answered,
                      q);
        why = "too many questions to other hosts are under way; try again in a few seconds";
    }
    if (n < 0)
        rpc_error(q->call, n, "%s", why);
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
