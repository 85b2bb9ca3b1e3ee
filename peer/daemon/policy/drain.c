/* Drains this host when an operator orders it: all guests leave, and none comes. The order is kept
 * over a restart.
 *
 * It may also come from another member that may operate, admit or revoke hosts: whoever can end a
 * host's membership may also empty it. If no host of the domain has room for a guest, evacuate.c
 * tries other domains. */
#include "peer/daemon/policy/internal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/err.h"
#include "peer/base/phrases.h"
#include "peer/base/text.h"
#include "peer/daemon/core/rpc_fields.h"
#include "peer/daemon/policy/drain_sent.h"
#include "peer/daemon/handover/scans.h"

/* The value of drain_until if the host is being drained without a deadline. */
#define NO_DEADLINE 1
/* The warning comes in the last fifth of the time until the deadline, or this long before the
 * deadline if that is later. */
#define NEAR_MOST (10 * VI_MIN)
/* If no guest has left for so long, people must make room. Until then a migration that failed was
 * tried again, and another domain was asked to take the environment. */
#define STUCK_FOR (2 * VI_MIN)
#define NAMED     3 /* in an event */

void policy_drain_open(struct daemon *d)
{
    d->orders->drain_until = store_number(d->store, "drain", 0);
    d->orders->drain_since = store_number(d->store, "drain-since", 0);
    d->orders->drain_within = store_number(d->store, "drain-within", 0) != 0;
    d->orders->left_at = daemon_now();
    policy_sent_open(d);
    policy_drain_close(d, false);
}

bool policy_drain_ordered(const struct daemon *d)
{
    return d->orders->drain_until != 0;
}

void policy_drain_close(struct daemon *d, bool closed)
{
    host_set_draining(d, closed || policy_drain_ordered(d));
    policy_set_draining(d->policy, daemon_now(), host_draining(d));
}

/* ---- why a guest is still here ---- */

static bool is_witness(const struct daemon *d, const struct vi_id *host)
{
    struct gossip_summary s;
    struct policy_load load;

    return gossip_summary_get(d->gossip, daemon_now(), host, &s) &&
           policy_summary_decode(&load, s.bytes, s.len);
}

/* Do rules bar it from all other hosts, so that waiting is in vain? A host that is away may return,
 * the guests of a rule `together` follow each other, and another domain may take them all. */
static bool is_ruled_out(struct daemon *d, const struct hv_guest *g, char rule[POLICY_RULE_TEXT])
{
    const struct env *e = envs_of_guest(d, g);
    struct gossip_member m;
    bool barred = false;
    if (!e || host_is_moving(d, &g->uuid) || (e->def.n_allowed && !d->orders->drain_within))
        return false;

    for (size_t pos = 0; gossip_member_next(d->gossip, &pos, &m);) {
        if (m.self || keyring_revoked(d->keyring, &m.id) || is_witness(d, &m.id))
            continue;

        const struct policy_rule *against = places_rules_against(d, e, &g->uuid, &m.id, rule);
        barred = against && against->kind != POLICY_RULE_TOGETHER;
        if (!barred)
            break;
    }
    return barred;
}

/* `violin migrate` only helps if a host of this domain takes the guest. */
static void why_spared(struct daemon *d, const struct hv_guest *g, bool stuck, char *out,
                       size_t cap)
{
    const struct env *e = envs_of_guest(d, g);

    snprintf(out, cap, PHRASE_TOO_LONG_DOWN "%s; ",
             stuck ? ", and no host of this domain takes it" : "");
    if (!stuck || !e)
        vi_text_add(out, cap, "`violin migrate %.100s --max-pause 0` accepts that",
                    GUEST_TYPED(d, &g->uuid, g->name));
    else if (envs_is_foreign(d, e))
        vi_text_add(out, cap, "a higher `max-pause` in this host's settings raises the limit");
    else
        vi_text_add(out, cap, "`violin env migration %s --max-pause SECONDS` raises the limit",
                    e->def.name);
}

static void why_here(struct daemon *d, const struct hv_guest *g, char *out, size_t cap)
{
    char elsewhere[DRAINWORD_WHY], rule[POLICY_RULE_TEXT];
    bool stuck;
    const char *why = policy_drain_why(d->policy, daemon_now(), &g->uuid, &stuck);
    const char *failed = stuck ? NULL : why;
    struct guest_status s = guest_status(d->keeper, &g->uuid);
    struct job_obstacle job = host_job_keeping(d, &g->uuid);
    const struct host_pin *pin = host_pinned(d, &g->uuid, g->name);
    if (!d->orders->drain_until)
        why = "this host is not being drained";
    else if (s.view.migrating)
        why = handover_hangs(d, &g->uuid) ? PHRASE_MIGRATION_HANGS ": see `violin handover list`"
                                          : "it is migrating";
    else if (s.state == STATUS_ARRIVING)
        why = "it is just arriving";
    else if (job.verdict != JOB_RUNS_BESIDE) {
        snprintf(out, cap, "it %s", job_phrase(job.kind));
        return;
    } else if (!g->movable)
        why = g->why_not;
    else if (pin)
        why = pin->why;
    else if (handover_awaits_scan(d, g))
        why = HV_AWAITS_SCAN;
    else if (is_ruled_out(d, g, rule))
        why = rule;
    else if (!s.view.running || guest_is_ending(&s)) {
        snprintf(out, cap, "it is %s, and only running guests migrate",
                 s.state == STATUS_OFF ? "shut down" : guest_state_name(s.state));
        return;
    } else if (policy_drain_spares(d->policy, daemon_now(), &g->uuid)) {
        why_spared(d, g, stuck, out, cap);
        return;
    } else if (stuck && !d->orders->drain_within &&
               !policy_drain_awaits_host(d->policy, &g->uuid) &&
               policy_evacuate_word(d, g, elsewhere, sizeof elsewhere)) {
        snprintf(out, cap, "%.110s; %.80s", why, elsewhere);
        return;
    }
    snprintf(out, cap, "%.190s", why ? why : "it waits for its turn");
    if (why && why == failed)
        vi_text_add(out, cap, "; it is tried again after a rest");
    if (g->pauses && g->movable && !g->incoming)
        vi_text_add(out, cap, "; it stands still for about %.0f s while it migrates",
                    host_standstill_of(d, g));
}

static void add_standby_copies(const struct daemon *d, struct drainword *w)
{
    const char *name;
    for (unsigned pos = 0; w->draining && (name = host_relieved_next(d, &pos));)
        policy_drain_add(w, name, "only its standby copy is here, until another host has one");
}

static void add_off(struct daemon *d, struct drainword *w)
{
    const struct kept_guest *g;
    for (unsigned pos = 0; w->draining && (g = keeper_next(d->keeper, &pos));) {
        if (!guests_is_unlisted(d, g) || policy_off_stays(d, g))
            continue;

        struct job_obstacle job = host_job_obstacle(d, job_for_guest(JOB_MIGRATE, &g->is.uuid));
        char why[DRAINWORD_WHY];
        snprintf(why, sizeof why, "it is off, and %s",
                 job.verdict == JOB_RUNS_BESIDE ? "waits for its turn" : job_phrase(job.kind));
        policy_drain_add(w, g->is.name, why);
    }
}

static bool is_stuck(const struct daemon *d)
{
    return daemon_now() - d->orders->left_at > STUCK_FOR;
}

static void describe_drain(struct daemon *d, struct drainword *w)
{
    char rule[POLICY_RULE_TEXT];
    unsigned ruled_out = 0;

    memset(w, 0, sizeof *w);
    w->draining = d->orders->drain_until != 0;
    w->within = d->orders->drain_within;
    w->deadline_s =
        d->orders->drain_until > NO_DEADLINE ? (uint64_t)(d->orders->drain_until / VI_SEC) : 0;
    for (const struct hv_guest *g = host_first(d); g; g = host_next(d, g)) {
        if (!envs_of_guest(d, g))
            continue;
        w->guests++;
        ruled_out += w->draining && is_ruled_out(d, g, rule);
        if (w->n == DRAINWORD_GUESTS)
            continue;
        snprintf(w->guest[w->n].name, sizeof w->guest[w->n].name, "%s", g->name);
        why_here(d, g, w->guest[w->n].why, sizeof w->guest[w->n].why);
        w->n++;
    }
    add_off(d, w);
    add_standby_copies(d, w);
    w->drained = host_drained(d);
    w->ruled_out = ruled_out && ruled_out == w->guests;
    w->stuck = w->draining && !w->drained && is_stuck(d);
}

/* ---- until the deadline ---- */

static bool waits_for_a_job(const struct daemon *d)
{
    for (const struct hv_guest *g = host_first(d); g; g = host_next(d, g))
        if (host_job_keeping(d, &g->uuid).verdict != JOB_RUNS_BESIDE)
            return true;
    return false;
}

/* Notes that the host is getting emptier, or will by itself. */
static void note_leaving(struct daemon *d, vi_time now, unsigned here)
{
    bool leaves = here < d->orders->were_here || host_relieved_next(d, &(unsigned){0});
    for (const struct hv_guest *g = host_first(d); g; g = host_next(d, g))
        leaves |= (host_is_moving(d, &g->uuid) && !handover_hangs(d, &g->uuid)) ||
                  policy_drain_awaits_host(d->policy, &g->uuid);
    if (leaves || (policy_drain_ordered(d) && waits_for_a_job(d)))
        d->orders->left_at = now;
    d->orders->were_here = here;
}

/* Half a reason would only confuse. */
static void add_staying(char *list, size_t cap, const char *name, const char *why)
{
    size_t len = strlen(list);

    if (vi_text_item(list, cap, ", ", "%s (%s)", name, why))
        return;
    list[len] = '\0';
    if (!vi_text_item(list, cap, ", ", "%s", name))
        list[len] = '\0';
}

static void warn_of_slow_drain(struct daemon *d, unsigned here)
{
    static struct drainword w;
    vi_time wall = vi_clock_wall(), left = d->orders->drain_until - wall,
            near = (d->orders->drain_until - d->orders->drain_since) / 5;
    char list[150] = "";
    near = d->orders->drain_since && near < NEAR_MOST ? near : NEAR_MOST;

    bool is_late = d->orders->drain_until > NO_DEADLINE && left <= near;
    if (!here || !(is_late || is_stuck(d))) {
        daemon_warn(d, WARN_DRAIN, NULL);
        return;
    }
    describe_drain(d, &w);
    for (unsigned i = 0; i < w.n && i < 2; i++)
        add_staying(list, sizeof list, w.guest[i].name, w.guest[i].why);
    if (!is_late)
        daemon_warn(d, WARN_DRAIN,
                    "the drain of this host is stuck, and %u guest(s) are still here: %s; "
                    "`violin drain` shows all",
                    here, list);
    else if (left > 0)
        daemon_warn(d, WARN_DRAIN,
                    "this host should be empty in %lld min, and %u guest(s) are still here: %s; "
                    "`violin drain` shows all",
                    (long long)((left + VI_MIN - 1) / VI_MIN), here, list);
    else
        daemon_warn(d, WARN_DRAIN,
                    "the time to drain this host is over, and %u guest(s) are still here: %s; "
                    "`violin drain` shows all",
                    here, list);
}

static void tell_drained(struct daemon *d)
{
    struct drainword left;
    char names[100] = "";
    policy_drain_left(d, &left);
    for (unsigned i = 0; i < left.n && i < NAMED; i++)
        vi_text_item(names, sizeof names, ", ", "%.24s", left.guest[i].name);
    if (left.guests > NAMED)
        vi_text_add(names, sizeof names, " and %u more", left.guests - NAMED);

    daemon_record(d, EVENT_OF_DRAIN, d->me.name,
                  "this host is drained: no guest of an environment is here%s%s",
                  names[0] ? ", but still " : "", names);
}

void policy_drain_turn(struct daemon *d, vi_time now)
{
    unsigned here = host_env_guests(d);

    policy_sent_turn(d);
    if (!d->orders->drain_until || now < d->orders->next_drain)
        return;
    d->orders->next_drain = now + VI_SEC;
    policy_set_drained(d->policy, now, host_drained(d));
    if (!host_hypervisor_there(d) || !host_recovered(d))
        return;
    note_leaving(d, now, here);
    policy_off_drain(d);
    if (host_drained(d) && !d->orders->drain_told)
        tell_drained(d);
    d->orders->drain_told = host_drained(d);
    warn_of_slow_drain(d, here);
    if (here && !d->orders->drain_within)
        policy_evacuate_turn(d, now);
}

/* ---- shown ---- */

void policy_drain_write(struct daemon *d, struct vi_writer *w)
{
    if (d->orders->drain_until)
        put_text(w, "draining", host_drained(d) ? "drained" : "yes");
    if (host_paused(d))
        put_number(w, "paused_for_s", host_paused_for_s(d));
}

static void write_list(struct vi_writer *w, const char *key, const struct drainword *x)
{
    put_array_of(w, key, x->n);
    for (unsigned i = 0; i < x->n; i++) {
        vi_open_map(w);
        put_text(w, "name", x->guest[i].name);
        put_text(w, "why_here", x->guest[i].why);
        vi_close(w);
    }
}

/* left: NULL if the host doesn't tell. */
static void answer_with_drain(struct rpc_call *call, const char *host, const struct drainword *x,
                              const struct drainword *left)
{
    struct vi_writer *w = rpc_begin_map(call);
    put_text(w, "host", host);
    put_bool(w, "draining", x->draining);
    put_bool(w, "drained", x->drained);
    put_bool(w, "within", x->within);
    if (x->deadline_s)
        put_number(w, "deadline", (double)x->deadline_s);
    put_flag(w, "stuck", x->stuck);
    put_flag(w, "ruled_out", x->ruled_out);
    put_uint(w, "guests_here", x->guests);
    write_list(w, "guests", x);
    if (left) {
        put_uint(w, "left_here", left->guests);
        write_list(w, "left", left);
    }
    rpc_end(call);
}

/* ---- ordered ---- */

static void begin_drain(struct daemon *d, const struct drainword_order *o, const char *by)
{
    /* `violin drain` without options on a host that is being drained only shows how far it is. */
    bool anew = !d->orders->drain_until,
         told = !anew && (o->deadline_s || (o->within && !d->orders->drain_within));
    policy_off_anew(d);
    if (!anew && !told)
        return;
    if (anew) {
        policy_sent_begin(d);
        daemon_record(d, EVENT_OF_DRAIN, d->me.name,
                      "this host is being drained: its guests leave, and it takes none%s%s",
                      by ? "; ordered from " : "", by ? by : "");
    }
    if (anew || o->deadline_s) {
        d->orders->drain_since = vi_clock_wall();
        d->orders->drain_until =
            o->deadline_s ? d->orders->drain_since + (vi_time)o->deadline_s * VI_SEC : NO_DEADLINE;
    }
    d->orders->drain_within = anew ? o->within : d->orders->drain_within || o->within;
    d->orders->drain_told = false;
    d->orders->next_drain = 0;
    d->orders->left_at = daemon_now();
    policy_evacuate_anew(d);
    daemon_keep_number(d, "drain-since", d->orders->drain_since);
    daemon_keep_number(d, "drain-within", d->orders->drain_within);
    daemon_keep_number(d, "drain", d->orders->drain_until);
    places_forget_exclusions(d);
    host_set_draining(d, true);
    policy_set_draining(d->policy, daemon_now(), true);
}

static void end_drain(struct daemon *d, const char *by)
{
    if (!d->orders->drain_until)
        return;
    d->orders->drain_until = 0;
    d->orders->drain_told = false;
    daemon_keep_number(d, "drain", 0);
    host_set_draining(d, false);
    policy_set_draining(d->policy, daemon_now(), false);
    daemon_warn(d, WARN_DRAIN, NULL);
    daemon_record(d, EVENT_OF_DRAIN, d->me.name, "this host takes guests again%s%s",
                  by ? "; ordered from " : "", by ? by : "");
}

static void obey_drain_order(struct daemon *d, const struct drainword_order *o, const char *by)
{
    if (o->what == DRAIN_BEGIN)
        begin_drain(d, o, by);
    if (o->what == DRAIN_END)
        end_drain(d, by);
}

int policy_drain_asked(struct daemon *d, const struct vi_id *from, const uint8_t *body, size_t len,
                       uint8_t *out)
{
    static struct drainword w;
    struct drainword_order o;
    if (decode_as(drainword_order, &o, body, len))
        return VI_EPROTO;
    if ((o.what == DRAIN_BEGIN || o.what == DRAIN_END) && !caps_operate(net_caps_of(d, from)))
        return VI_EAUTH;
    obey_drain_order(d, &o, net_member_name(d, from));
    (o.what == DRAIN_LEFT ? policy_drain_left : describe_drain)(d, &w);
    return drainword_encode(&w, out, CALL_BODY_MAX);
}

struct asking {
    struct daemon *d;
    struct rpc_call *call;
    struct vi_id id;
    char host[CERT_NAME_MAX + 1];
    bool left; /* is wanted even if the host isn't drained */
    struct drainword said;
};

static void on_left(void *arg, int err, const uint8_t *body, size_t len)
{
    struct drainword left;
    struct asking *q = arg;
    answer_with_drain(q->call, q->host, &q->said,
                      err || drainword_decode(&left, body, len) ? NULL : &left);
    free(q);
}

static int ask_drained_host(struct asking *q, const struct drainword_order *o, call_done *done)
{
    uint8_t b[32];
    int n = encode_as(drainword_order, o, b, sizeof b);
    return n < 0 ? n
                 : calls_ask(q->d->calls, daemon_now(), &q->id, CALL_DRAIN, b, (size_t)n, done, q);
}

static void on_answered(void *arg, int err, const uint8_t *body, size_t len)
{
    struct asking *q = arg;
    if (!err)
        err = drainword_decode(&q->said, body, len);
    if (!err && (q->said.drained || q->left) &&
        !ask_drained_host(q, &(struct drainword_order){.what = DRAIN_LEFT}, on_left))
        return;

    if (!err)
        answer_with_drain(q->call, q->host, &q->said, NULL);
    else if (err == VI_EAUTH)
        rpc_error(q->call, err,
                  "%s does not take this order from %s, which lacks the capability `operate`: "
                  "use the command on %s itself, or let %s do so with `violin delegate`",
                  q->host, q->d->me.name, q->host, q->d->me.name);
    else if (err == VI_EUNSUPPORTED)
        rpc_error(q->call, err, "%s " CALL_UNKNOWN, q->host);
    else
        rpc_error(q->call, err, "%s: %s", q->host, vi_strerror(err));
    free(q);
}

static void pass_on(struct daemon *d, struct rpc_call *call, const struct vi_id *to,
                    const struct drainword_order *o, bool left)
{
    struct asking *q = calloc(1, sizeof *q);
    if (q) {
        q->d = d;
        q->call = call;
        q->id = *to;
        q->left = left;
        snprintf(q->host, sizeof q->host, "%s", net_member_name(d, to));
        if (!ask_drained_host(q, o, on_answered))
            return;
    }
    free(q);
    rpc_busy(call);
}

static void carry_out_drain_order(struct daemon *d, struct rpc_call *call,
                                  const struct drainword_order *o)
{
    const char *host = rpc_text(call, "host");
    bool with_left = rpc_flag(call, "left");
    static struct drainword w, left;
    struct vi_id id;
    const char *name;
    name = strncmp(host, "host:", 5) ? host : host + 5;
    if (name[0] && strcmp(name, d->me.name) != 0) {
        if (net_member_by_name(d, call, name, &id))
            return;
        if (!vi_id_equal(&id, &d->me.id)) {
            pass_on(d, call, &id, o, with_left);
            return;
        }
    }
    obey_drain_order(d, o, NULL);
    describe_drain(d, &w);
    policy_drain_left(d, &left);
    answer_with_drain(call, d->me.name, &w, w.drained || with_left ? &left : NULL);
}

void policy_do_drain(struct daemon *d, struct rpc_call *call)
{
    bool within = rpc_flag(call, "within");
    struct drainword_order o = {.what = DRAIN_BEGIN};
    o.deadline_s = (uint32_t)rpc_number(call, "deadline_s");
    o.within = within;
    carry_out_drain_order(d, call, &o);
}

void policy_do_drain_show(struct daemon *d, struct rpc_call *call)
{
    struct drainword_order o = {.what = DRAIN_SHOW};
    carry_out_drain_order(d, call, &o);
}

void policy_do_undrain(struct daemon *d, struct rpc_call *call)
{
    struct drainword_order o = {.what = DRAIN_END};
    carry_out_drain_order(d, call, &o);
}

struct operator_orders *policy_orders_new(void)
{
    return calloc(1, sizeof(struct operator_orders));
}
