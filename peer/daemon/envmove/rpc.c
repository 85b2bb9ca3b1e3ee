/* The control socket's methods that order and show moves of environments. Orders go to the domain's
 * representative, which alone leads such moves. */
#include "peer/daemon/envmove/internal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/codec.h"
#include "peer/base/err.h"
#include "peer/base/move_words.h"
#include "peer/base/phrases.h"
#include "peer/daemon/core/rpc_fields.h"
#include "peer/daemon/envs/named.h"
#include "peer/daemon/envmove/recall.h"

static const char *domain_name(struct daemon *d, const struct vi_id *id)
{
    if (federation_is_key_of(id, d->me.cert.domain))
        return d->me.cert.domain;
    for (unsigned i = 0; i < FEDERATION_DOMAINS; i++) {
        const struct federation_domain *f = federation_domain_at(d, i);
        if (f->used && federation_is_key_of(id, f->trust.with.domain))
            return f->trust.with.domain;
    }
    return "?";
}

/* ---- one move as a map ---- */

static unsigned count(const struct envmove_view *v, enum envmove_guest_state st)
{
    unsigned n = 0;
    for (unsigned i = 0; i < v->n; i++)
        n += v->guest[i].state == st;
    return n;
}

bool envmove_has_split(const struct envmove_view *v)
{
    return v->phase == LEAD_SPLIT && count(v, ENVMOVE_MOVED) > 0;
}

/* A guest that has left is still known from its migration. NULL: this host has never met it. */
static const char *guest_name(struct daemon *d, const struct vi_id *guest)
{
    struct handover_view v;
    uint8_t tag[POLICY_RULE_TAG];
    unsigned pos = 0;
    while (handover_next(d->handovers, &pos, &v))
        if (vi_id_equal(&v.guest->uuid, guest) && v.guest->name[0])
            return v.guest->name;

    policy_rule_tag(guest, tag);
    return places_guest_name(d, tag);
}

static void write_guests(struct daemon *d, struct vi_writer *w, const struct envmove_view *v)
{
    put_array_of(w, "guests", v->n);
    for (unsigned i = 0; i < v->n; i++) {
        const char *name = guest_name(d, &v->guest[i].uuid);
        bool to = !vi_id_is_zero(&v->guest[i].to);
        vi_open_map(w);
        if (name)
            put_text(w, "name", name);
        put_uuid(w, "uuid", &v->guest[i].uuid);
        put_text(w, "from", net_member_name(d, &v->guest[i].from));
        if (to)
            put_text(w, "to", net_member_name(d, &v->guest[i].to));
        put_number(w, "memory_mib", (double)v->guest[i].kb / 1024);
        put_text(w, "state",
                 v->part == ENVMOVE_LEASE ? "leased" : envmove_guest_text(v->guest[i].state));
        vi_close(w);
    }
}

static void write_move(struct daemon *d, struct vi_writer *w, const struct envmove_view *v)
{
    static const char *const parts[] = {[ENVMOVE_LEAD] = "lead",
                                        [ENVMOVE_ROOM] = "room",
                                        [ENVMOVE_GRANT] = "grant",
                                        [ENVMOVE_LEASE] = "lease"};
    static const char *const roles[] = {[ENVMOVE_LEAD] = "leads",
                                        [ENVMOVE_ROOM] = "finds room",
                                        [ENVMOVE_GRANT] = "sends guests",
                                        [ENVMOVE_LEASE] = "takes a guest"};
    /* A grant is kept for ten minutes after its end, in the phase that it had. */
    const char *phase = v->over && v->part == ENVMOVE_GRANT ? "over" : envmove_phase_text(v->phase);
    const struct env *e = envs_by_id(d, &v->env);
    bool domain = v->part != ENVMOVE_LEASE;
    vi_open_map(w);
    put_id(w, "id", &v->id);
    if (e)
        put_text(w, "environment", e->def.name);
    put_text(w, "part", parts[v->part]);
    put_text(w, "role", roles[v->part]);
    put_text(w, "phase", phase);
    put_text(w, "step", move_phase_words(phase));
    put_bool(w, "over", v->over);
    if (domain)
        put_text(w, "domain", domain_name(d, &v->domain));
    put_number(w, "since_s", (double)(daemon_now() - v->since) / 1e6);
    put_uint(w, "moved", count(v, ENVMOVE_MOVED));
    put_uint(w, "left", count(v, ENVMOVE_LEFT));
    put_uint(w, "of", v->n);
    if (v->why[0])
        put_text(w, "why", move_phase_words(v->why));
    write_guests(d, w, v);
    vi_close(w);
}

static void write_moves(struct daemon *d, struct vi_writer *w, const struct vi_id *env)
{
    static struct envmove_view v;
    unsigned pos = 0;
    vi_open_array(w);
    while (envmove_next(d->envmove->core, &pos, &v))
        if (!env || vi_id_equal(&v.env, env))
            write_move(d, w, &v);
    vi_close(w);
}

void envmove_do_env_moves(struct daemon *d, struct rpc_call *call)
{
    struct vi_writer *w = rpc_begin(call);
    write_moves(d, w, NULL);
    rpc_end(call);
}

void envmove_counts(struct daemon *d, struct vi_writer *w)
{
    static struct envmove_view v;
    unsigned pos = 0, n[ENVMOVE_LEASE + 1] = {0}, split = 0;
    while (envmove_next(d->envmove->core, &pos, &v)) {
        n[v.part] += !v.over;
        split += envmove_has_split(&v);
    }
    unsigned counted = 0;
    for (pos = 0; envmove_split_next(d->envmove->core, &pos, &(struct envmove_split){0});)
        counted++;

    put_map(w, "env_moves");
    put_uint(w, "leading", n[ENVMOVE_LEAD]);
    put_uint(w, "asked", n[ENVMOVE_ROOM]);
    put_uint(w, "granted", n[ENVMOVE_GRANT]);
    put_uint(w, "leases", n[ENVMOVE_LEASE]);
    put_uint(w, "split", split > counted ? split : counted);
    vi_close(w);
}

/* ---- explain ENV ---- */

void envmove_explain(struct daemon *d, struct vi_writer *w, const struct env *e)
{
    vi_time offset = vi_clock_wall() - daemon_now();
    put_texts(w, "allowed", e->def.allowed, e->def.n_allowed);
    envs_write_hosts(d, w, e);
    put_array(w, "decisions");
    for (unsigned i = 0; i < ENVMOVE_NOTES; i++) { /* the newest first */
        const struct envmove_note *x =
            &d->envmove->note[(d->envmove->next_note + ENVMOVE_NOTES - 1 - i) % ENVMOVE_NOTES];
        if (!x->at || !vi_id_equal(&x->env, &e->def.id))
            continue;
        vi_open_map(w);
        put_number(w, "at", (double)(x->at + offset) / 1e6);
        put_text(w, "text", x->text);
        vi_close(w);
    }
    vi_close(w);
    vi_write_str(w, "moves");
    write_moves(d, w, &e->def.id);
}

/* ---- jobs' turns ---- */

void envmove_use_turns(struct daemon *d, envmove_planned *planned, envmove_divides *divides)
{
    d->envmove->planned = planned;
    d->envmove->divides = divides;
}

/* If the move is refused, the queue sees that this host leads none. */
void envmove_take_turn(struct daemon *d, const struct vi_id *env, const struct vi_id *domain)
{
    struct envmove_event ev = {.kind = ENVMOVE_EV_TURN, .env = *env, .domain = *domain};

    vi_rng_id(&d->rng, &ev.id);
    (void)envmoves_step(d->envmove->core, daemon_now(), &ev);
}

bool envmove_leads(const struct daemon *d, const struct vi_id *env)
{
    return envmove_lead_busy(d->envmove->core, env);
}

/* ---- orders (CALL_ENVMOVE) ---- */

struct move_order {
    unsigned what;
    struct vi_id move, env;
    struct vi_id domain; /* ENVMOVE_ASK_SHOW: any but zero */
};

/* The answer to ENVMOVE_ASK_SHOW. The other orders are answered with nothing. */
struct move_shown {
    char phase[ENVMOVE_WHY], why[ENVMOVE_WHY];
    bool over;
    unsigned moved, left, of;
};

/* clang-format off */
static const struct codec move_order_codec = CODEC(move_order, CODEC_UNBOUNDED, F_TUPLE(
    F_RANGE(move_order, what, ENVMOVE_ASK_START, ENVMOVE_ASK_CANCEL),
    F_BYTES(move_order, move),
    F_BYTES(move_order, env),
    F_BYTES(move_order, domain)));

static const struct codec move_shown_codec = CODEC(move_shown, CODEC_UNBOUNDED, F_TUPLE(
    F_TEXT(move_shown, phase),
    F_BOOL(move_shown, over),
    F_UINT(move_shown, moved, ENVMOVE_GUESTS),
    F_UINT(move_shown, left, ENVMOVE_GUESTS),
    F_UINT(move_shown, of, ENVMOVE_GUESTS),
    F_TEXT(move_shown, why)));
/* clang-format on */

static bool find_lead(struct daemon *d, const struct vi_id *id, struct envmove_view *v)
{
    unsigned pos = 0;
    while (envmove_next(d->envmove->core, &pos, v))
        if (v->part == ENVMOVE_LEAD && vi_id_equal(&v->id, id))
            return true;
    return false;
}

static int show(const struct envmove_view *v, uint8_t *out)
{
    struct move_shown s = {.over = v->over,
                           .moved = count(v, ENVMOVE_MOVED),
                           .left = count(v, ENVMOVE_LEFT),
                           .of = v->n};

    snprintf(s.phase, sizeof s.phase, "%s", envmove_phase_text(v->phase));
    snprintf(s.why, sizeof s.why, "%s", v->why);
    return encode_as(move_shown, &s, out, CALL_BODY_MAX);
}

/* Its home has asked this host itself, so this host's own rights don't matter. */
static bool is_own_recall(struct daemon *d, const struct vi_id *from, const struct vi_id *move,
                          const struct vi_id *env)
{
    const struct env *e = envs_by_id(d, env);
    return e && vi_id_equal(from, &d->me.id) && envmove_is_recall(move, e->def.home);
}

/* The policy of any host orders moves, to domains that an operator has allowed. Only a command
 * needs `operate`. */
static bool may_order(struct daemon *d, const struct vi_id *host)
{
    uint8_t key[CERT_KEY];
    return net_key_of(d, host, key) && !keyring_env_withdrawn(d->keyring, key);
}

int envmove_answer_peer(struct daemon *d, const struct vi_id *from, const uint8_t *body, size_t len,
                        uint8_t *out)
{
    static struct envmove_view v;
    struct move_order o;
    if (decode_as(move_order, &o, body, len))
        return VI_EPROTO;

    bool leads = find_lead(d, &o.move, &v);
    if (o.what == ENVMOVE_ASK_SHOW)
        return leads ? show(&v, out) : VI_ENOTFOUND;
    if (!may_order(d, from) && !is_own_recall(d, from, &o.move, leads ? &v.env : &o.env))
        return VI_EAUTH;
    if (o.what == ENVMOVE_ASK_START && leads)
        return 0; /* the question came twice */

    struct envmove_event ev = {.kind = o.what == ENVMOVE_ASK_START ? ENVMOVE_EV_START
                                                                   : ENVMOVE_EV_CANCEL,
                               .id = o.move,
                               .env = o.env,
                               .domain = o.domain};
    return host_recovered(d) ? envmoves_step(d->envmove->core, daemon_now(), &ev) : VI_ESTATE;
}

/* An order under way. It comes from a person (call) or from the policy (done). */
struct order {
    struct daemon *d;
    struct rpc_call *call;
    struct move_order is;
    void (*done)(struct daemon *d, const struct vi_id *env, int err);
};

static const char *too_early_or_late(unsigned what)
{
    return what == ENVMOVE_ASK_CANCEL
               ? "its guests are migrating already, so the move can't be cancelled any more"
               : "this domain's representative isn't ready yet: it has only just started, or waits "
                 "for the other domain; see `violin domains`, then try again";
}

/* This host has found the environment and the other domain, so the representative soon will. */
static int code_of(const struct order *o, int err)
{
    bool early = err == VI_ESTATE || err == VI_ENOTFOUND;
    return o->is.what == ENVMOVE_ASK_START && early ? VI_EAGAIN : err;
}

static const char *reason_for(const struct order *o, int err)
{
    switch (err) {
    case VI_ESTATE: return too_early_or_late(o->is.what);
    case VI_EEXIST: return "it is moving already: see `violin env moves`";
    case VI_ETIMEDOUT:
        return "the domain's representative doesn't answer: see `violin env moves`, then try again";
    case VI_ENOTFOUND:
        if (o->is.what == ENVMOVE_ASK_START)
            return "the environment or the other domain's representative isn't known yet: see "
                   "`violin env list` and `violin domains`, then try again";
        return "there is no such move, or it ended long ago; `violin env moves` shows them";
    default: return vi_strerror(err);
    }
}

static void refuse(const struct order *o, int err)
{
    char full[120];
    snprintf(full, sizeof full,
             "too many moves are under way: at most %d environments can leave a domain at a time",
             ENVMOVE_LEADS);
    rpc_error(o->call, code_of(o, err), "%s", err == VI_EFULL ? full : reason_for(o, err));
}

static void write_shown(struct vi_writer *w, const uint8_t *body, size_t len)
{
    struct move_shown s;
    if (decode_as(move_shown, &s, body, len))
        s = (struct move_shown){.phase = "?", .why = "?"};

    put_text(w, "phase", s.phase);
    put_bool(w, "over", s.over);
    put_uint(w, "moved", s.moved);
    put_uint(w, "left", s.left);
    put_uint(w, "of", s.of);
    put_text(w, "why", s.why);
    put_flag(w, "again", !strcmp(s.phase, "refused") && strstr(s.why, PHRASE_ENV_UNKNOWN));
}

/* Frees the order. */
static void answer(void *order, int err, const uint8_t *body, size_t len)
{
    struct order *o = order;
    if (o->call && err) {
        refuse(o, err);
    } else if (o->call) {
        struct vi_writer *w = rpc_begin_map(o->call);
        put_id(w, "id", &o->is.move);
        if (o->is.what == ENVMOVE_ASK_SHOW)
            write_shown(w, body, len);
        rpc_end(o->call);
    } else if (o->done) {
        o->done(o->d, &o->is.env, err);
    }
    free(o);
}

/* Sends the order to the representative, which may be this host. */
static void pass_on(const struct order *given)
{
    struct daemon *d = given->d;
    const struct vi_id *rep = federation_representative(d);
    uint8_t b[128], out[CALL_BODY_MAX];
    size_t len = codec_encode_fitting(&move_order_codec, &given->is, b, sizeof b);
    if (!rep && given->call) {
        rpc_error(given->call, VI_EAGAIN,
                  "this domain has no representative at the moment; try again in a few seconds");
        return;
    }

    struct order *o = malloc(sizeof *o);
    if (!o) {
        if (given->call)
            rpc_error(given->call, VI_ENOMEM, "out of memory");
        return;
    }

    *o = *given;
    if (!rep) {
        answer(o, VI_ESTATE, NULL, 0);
    } else if (vi_id_equal(rep, &d->me.id)) {
        int n = envmove_answer_peer(d, &d->me.id, b, len, out);
        answer(o, n < 0 ? n : 0, out, n > 0 ? (size_t)n : 0);
    } else if (calls_ask(d->calls, daemon_now(), rep, CALL_ENVMOVE, b, len, answer, o)) {
        answer(o, VI_EFULL, NULL, 0);
    }
}

static struct move_order new_move(struct daemon *d, const struct vi_id *env, const char *domain)
{
    struct move_order o = {ENVMOVE_ASK_START, .env = *env};
    vi_rng_id(&d->rng, &o.move);
    federation_domain_key(&o.domain, domain);
    return o;
}

void envmove_order(struct daemon *d, const struct vi_id *env, const char *domain,
                   void (*done)(struct daemon *d, const struct vi_id *env, int err))
{
    const struct env *e = envs_by_id(d, env);
    struct order o = {d, .is = new_move(d, env, domain), .done = done};

    if (e && strcmp(domain, e->def.home) != 0) /* so it only goes where it can return from */
        envmove_mark_by_policy(&o.is.move, env);
    pass_on(&o);
}

void envmove_do_env_move(struct daemon *d, struct rpc_call *call)
{
    const char *name = rpc_text(call, "name");
    const char *domain = rpc_text(call, "domain");
    char why[400];
    const struct env *e;
    e = envs_by_name(d, name);
    if (!e)
        envs_refuse_name(d, call, name);
    else if (strcmp(domain, e->def.home) && envs_check_named(d, e, name, why, sizeof why))
        rpc_error(call, VI_ENOTFOUND, "%s", why);
    else if (e->protection.on && strcmp(domain, d->me.cert.domain))
        rpc_error(call, VI_ESTATE,
                  "%s is protected, and its witnesses and standbys can't follow it to another "
                  "domain: use `violin env unprotect %s` first",
                  name, name);
    else if (!strcmp(domain, d->me.cert.domain))
        rpc_error(
            call, VI_EINVAL,
            "%s is this domain; use the command in the environment's home, or where the guests are",
            domain);
    else if (!federation_find(d, domain))
        rpc_error(call, VI_ENOTFOUND,
                  "this domain is not federated with `%s`; `violin domains` shows its partners",
                  domain);
    else if (!env_allows(&e->def, domain))
        rpc_error(call, VI_EAUTH, "%s may not be in %s; `violin env allow %s %s` allows it", name,
                  domain, name, domain);
    else
        pass_on(&(struct order){d, call, .is = new_move(d, &e->def.id, domain)});
}

/* The second half of a recall's id is that of its home's key. */
static struct vi_id as_recall(const struct vi_id *move, const char *home)
{
    struct vi_id id;
    federation_domain_key(&id, home);
    memcpy(id.b, move->b, VI_ID_SIZE / 2);
    return id;
}

bool envmove_is_recall(const struct vi_id *move, const char *home)
{
    struct vi_id id = as_recall(move, home);
    return vi_id_equal(&id, move);
}

void envmove_recall(struct daemon *d, struct rpc_call *call, const struct env *e)
{
    struct order o = {d, call, .is = new_move(d, &e->def.id, e->def.home)};
    o.is.move = as_recall(&o.is.move, e->def.home);
    pass_on(&o);
}

/* Reads the id of a move: a whole one, or the first 4 digits or more of one that this host knows.
 */
static bool move_param(struct daemon *d, struct rpc_call *call, struct vi_id *id)
{
    const char *text = rpc_text(call, "id");
    static struct envmove_view v;
    unsigned pos = 0, found = 0;
    if (vi_id_parse(id, text) == 0)
        return true;
    while (strlen(text) >= 4 && envmove_next(d->envmove->core, &pos, &v))
        if (!strncmp(ID_TEXT_OF(&v.id), text, strlen(text)) && !(found && vi_id_equal(id, &v.id))) {
            *id = v.id;
            found++;
        }
    if (found == 1)
        return true;
    rpc_error(call, VI_EINVAL, "`%s` is not the id of a move; `violin env moves` shows them", text);
    return false;
}

void envmove_do_env_move_show(struct daemon *d, struct rpc_call *call)
{
    struct order o = {d, call, .is = {ENVMOVE_ASK_SHOW, .domain = {{1}}}};
    if (move_param(d, call, &o.is.move))
        pass_on(&o);
}

void envmove_do_env_move_cancel(struct daemon *d, struct rpc_call *call)
{
    struct order o = {d, call, .is.what = ENVMOVE_ASK_CANCEL};
    if (move_param(d, call, &o.is.move))
        pass_on(&o);
}

const struct federation_domain *envmove_ordered_to(struct daemon *d, const struct vi_id *env)
{
    const struct vi_id *domain = envmove_ordered_domain(d->envmove->core, env);

    return domain ? federation_find_key(d, domain) : NULL;
}
