/* The commands that show and change an environment's rules and priority.
 *
 * A person may give a guest's name, its UUID, or the first digits of a UUID that this host knows.
 * If the name isn't known here, the environment's other hosts are asked for it. */
#include "peer/daemon/places/internal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/fail.h"
#include "peer/base/fields.h"
#include "peer/daemon/core/rpc_fields.h"
#include "peer/daemon/envs/named.h"
#include "peer/daemon/places/ruled.h"

#define NAME_MAX_LEN 64 /* bytes of a guest's name, with NUL */
#define ASKED_MOST   32 /* questions to other hosts for one rule */
#define UUID_LEAST   4  /* digits of a UUID that are enough to look for it */

/* ---- shown ---- */

static void write_guest(struct daemon *d, struct vi_writer *w, const struct env *e,
                        const uint8_t tag[POLICY_RULE_TAG])
{
    struct switch_place p;
    unsigned pos = 0;
    uint8_t t[POLICY_RULE_TAG];
    char text[VI_UUID_TEXT];
    const char *name = places_guest_name(d, tag);
    if (name) {
        vi_write_str(w, name);
        return;
    }
    while (switch_place_next(d->vswitch, &e->def.id, &pos, &p)) {
        policy_rule_tag(&p.guest, t);
        if (!p.learned && !memcmp(t, tag, sizeof t)) {
            vi_write_str(w, vi_uuid_format(&p.guest, text));
            return;
        }
    }
    snprintf(text, sizeof text, "#%02x%02x%02x%02x", tag[0], tag[1], tag[2], tag[3]);
    vi_write_str(w, text); /* this host doesn't know where the guest is */
}

void places_rules_write(struct daemon *d, struct vi_writer *w, const struct env *e)
{
    put_uint(w, "priority", e->priority);
    put_array_of(w, "rules", e->n_rules);
    for (unsigned i = 0; i < e->n_rules; i++) {
        const struct policy_rule *r = &e->rule[i];
        bool host = r->kind == POLICY_RULE_PIN || r->kind == POLICY_RULE_NEVER;
        vi_open_map(w);
        put_uint(w, "number", r->number);
        put_text(w, "kind", policy_rule_kind_text(r->kind));
        put_array_of(w, "guests", r->n);
        for (unsigned k = 0; k < r->n; k++)
            write_guest(d, w, e, r->guest[k]);
        if (host)
            put_text(w, "host", net_member_name(d, &r->host));
        put_bool(w, "broken_here", places_rules_broken(d, e, r));
        vi_close(w);
    }
}

static void tell(struct daemon *d, struct rpc_call *call, const struct env *e)
{
    struct vi_writer *w = rpc_begin_map(call);
    put_text(w, "name", e->def.name);
    put_uint(w, "shares", e->def.shares);
    places_rules_write(d, w, e);
    rpc_end(call);
}

static void answer(struct daemon *d, struct rpc_call *call, const char *name)
{
    const struct env *e = envs_by_name(d, name);
    if (e)
        places_names_ask(d, call, e, tell);
    else
        envs_refuse_name(d, call, name);
}

void places_do_env_rules(struct daemon *d, struct rpc_call *call)
{
    answer(d, call, rpc_text(call, "name"));
}

/* ---- a new rule: first its guests are found ---- */

struct making {
    struct daemon *d;
    struct rpc_call *call;
    char env[128];
    struct policy_rule rule;
    char name[POLICY_RULE_GUESTS][NAME_MAX_LEN];
    bool known[POLICY_RULE_GUESTS];
    struct vi_id env_id;
    unsigned n_asked;
    struct {
        struct vi_id host;
        unsigned guest;
    } asked[ASKED_MOST];
};

/* A script may repeat its command. */
static int add_once(struct making *m, char *why, size_t cap)
{
    const struct env *e = envs_by_name(m->d, m->env);

    if (!e || !envs_rule_like(e, &m->rule))
        return places_rules_add(m->d, m->env, &m->rule, why, cap);
    envs_part_ordered(m->d, e, (struct env_value){.part = ENV_PART_RULE, .rule = m->rule});
    return 0;
}

/* A guest may be gone before anybody looks at the rule. */
static void remember_names(const struct making *m)
{
    const struct env *e = envs_by_name(m->d, m->env);

    for (unsigned i = 0; e && i < m->rule.n; i++) {
        const char *name = places_guest_name(m->d, m->rule.guest[i]);
        if (name)
            ruled_remember(m->d, e, m->rule.guest[i], name);
    }
}

static void made(void *state)
{
    struct making *m = state;
    char why[300] = "";
    int err = 0;
    for (unsigned i = 0; i < m->rule.n && !err; i++)
        if (!m->known[i])
            err = vi_fail(VI_ENOTFOUND, why, sizeof why,
                          "no guest `%s` of %s is known: use its UUID, which `violin env show` has",
                          m->name[i], m->env);
    for (unsigned i = 1; i < m->rule.n && !err; i++)
        for (unsigned k = 0; k < i && !err; k++)
            if (!memcmp(m->rule.guest[i], m->rule.guest[k], POLICY_RULE_TAG))
                err = vi_fail(VI_EINVAL, why, sizeof why,
                              "`%s` and `%s` are the same guest: name each guest once", m->name[k],
                              m->name[i]);
    if (!err)
        err = add_once(m, why, sizeof why);
    if (!err)
        remember_names(m);
    if (!rpc_failed(m->call, err, why))
        answer(m->d, m->call, m->env);
}

static bool take_uuid(void *state, unsigned i, int err, const uint8_t *body, size_t len)
{
    struct making *m = state;
    struct vi_id guest;
    if (!err && len == VI_ID_SIZE) {
        memcpy(guest.b, body, VI_ID_SIZE);
        policy_rule_tag(&guest, m->rule.guest[m->asked[i].guest]);
        m->known[m->asked[i].guest] = true;
        /* The answer has names only from hosts that are known to take part. */
        places_keep_guest_name(m->d, &guest, m->name[m->asked[i].guest]);
    }
    return false;
}

static int ask_for_uuid(void *state, unsigned i, struct vi_id *to, uint8_t out[CALL_BODY_MAX])
{
    struct making *m = state;
    const char *name = m->name[m->asked[i].guest];
    *to = m->asked[i].host;
    memcpy(out, m->env_id.b, VI_ID_SIZE);
    memcpy(out + VI_ID_SIZE, name, strlen(name));
    return (int)(VI_ID_SIZE + strlen(name));
}

static const struct gather_kind names_gathering = {.method = CALL_GUEST,
                                                   .at_once = 16,
                                                   .size = sizeof(struct making),
                                                   .question = ask_for_uuid,
                                                   .answer = take_uuid,
                                                   .done = made};

static void ask_host(struct making *m, const struct vi_id *host, unsigned guest)
{
    if (m->n_asked == ASKED_MOST)
        return;
    m->asked[m->n_asked].host = *host;
    m->asked[m->n_asked++].guest = guest;
}

static void ask_for(struct making *m, const struct env *e, unsigned guest)
{
    m->env_id = e->def.id;
    for (unsigned i = 0; i < e->n_participants; i++)
        ask_host(m, &e->participants[i], guest);
}

/* A guest reaches a host before the news that this takes part. */
static void ask_others(struct making *m, const struct env *e)
{
    const struct gossip *g = m->d->gossip;
    struct gossip_member other;

    for (size_t pos = 0; !gossip_is_large(g) && gossip_member_next(g, &pos, &other);) {
        if (other.self || !member_may_live(&other) || envs_has_host(e, &other.id))
            continue;
        for (unsigned i = 0; i < m->rule.n; i++)
            if (!m->known[i])
                ask_host(m, &other.id, i);
    }
}

/* Near the end of its migration, neither host keeps a guest that is off. */
static bool find_migrating(struct daemon *d, const struct vi_id *env, const char *name,
                           struct vi_id *out)
{
    struct handover_view v;

    for (unsigned pos = 0; handover_next(d->handovers, &pos, &v);)
        if (!v.over && !strcmp(v.guest->name, name) && vi_id_equal(&v.guest->env, env)) {
            *out = v.guest->uuid;
            return true;
        }
    return false;
}

/* Whether it runs or is off. */
static bool find_here(struct daemon *d, const struct vi_id *env, const char *name,
                      struct vi_id *out)
{
    struct found_guest g;
    if (!host_find_by_name(d, name, &g))
        return find_migrating(d, env, name, out);

    const struct env *e = g.listed ? envs_of_guest(d, g.listed) : envs_by_id(d, &g.record->is.env);
    *out = g.uuid;
    return e && vi_id_equal(&e->def.id, env);
}

int places_rules_named(struct daemon *d, const uint8_t *body, size_t len, uint8_t *out)
{
    char name[NAME_MAX_LEN];
    struct vi_id env, guest;
    if (len <= VI_ID_SIZE || len - VI_ID_SIZE >= sizeof name)
        return VI_EPROTO;
    memcpy(env.b, body, VI_ID_SIZE);
    memcpy(name, body + VI_ID_SIZE, len - VI_ID_SIZE);
    name[len - VI_ID_SIZE] = 0;
    if (!find_here(d, &env, name, &guest))
        return VI_ENOTFOUND;

    memcpy(out, guest.b, VI_ID_SIZE);
    return VI_ID_SIZE;
}

/* Finds a guest without asking other hosts: by its name on this host, by its UUID, or by the first
 * digits of a UUID that another host states. */
static bool known_here(struct daemon *d, const struct env *e, const char *name, struct vi_id *out)
{
    struct switch_place p;
    unsigned pos = 0;
    if (find_here(d, &e->def.id, name, out) || vi_id_parse(out, name) == 0)
        return true;
    while (strlen(name) >= UUID_LEAST && switch_place_next(d->vswitch, &e->def.id, &pos, &p))
        if (!p.learned && !strncmp(UUID_TEXT_OF(&p.guest), name, strlen(name))) {
            *out = p.guest;
            return true;
        }
    return false;
}

static bool read_guests(struct making *m)
{
    struct vi_reader r;
    if (rpc_param(m->call, "guests", &r))
        m->rule.n = vi_read_array(&r, POLICY_RULE_GUESTS);
    for (unsigned k = 0; k < m->rule.n; k++)
        vi_read_cstr(&r, m->name[k], NAME_MAX_LEN);
    return !r.err;
}

/* Reads the rule from the parameters. Its guests stay names for now. Returns 0, or a vi_err with
 * why; if why is empty, the call is answered already. */
static int read_rule(struct making *m, const char *kind, const char *host, char *why, size_t cap)
{
    bool one;
    for (unsigned k = POLICY_RULE_SPREAD; k <= POLICY_RULE_NEVER; k++)
        if (!strcmp(kind, policy_rule_kind_text((enum policy_rule_kind)k)))
            m->rule.kind = (enum policy_rule_kind)k;
    if (!m->rule.kind)
        return vi_fail(VI_EINVAL, why, cap,
                       "`%s` is not a kind of rule: use `spread`, `together`, `pin` or `never`",
                       kind);
    one = m->rule.kind == POLICY_RULE_PIN || m->rule.kind == POLICY_RULE_NEVER;
    if (!read_guests(m) || (one ? m->rule.n != 1 : m->rule.n < 2))
        return vi_fail(VI_EINVAL, why, cap,
                       one ? "`%s` needs exactly one guest" : "`%s` needs 2 to 16 guests", kind);
    if (one && !host[0])
        return vi_fail(VI_EINVAL, why, cap, "`%s` needs a host after the guest", kind);
    return one ? net_member_by_name(m->d, m->call, host, &m->rule.host) : 0;
}

void places_do_env_rule(struct daemon *d, struct rpc_call *call)
{
    const char *name = rpc_text(call, "name");
    const char *kind = rpc_text(call, "kind");
    const char *host = rpc_text(call, "host");
    char why[300] = "";
    struct making *m;
    const struct env *e;
    int err;
    e = envs_by_name(d, name);
    m = e ? gather_new(d->gathers, &names_gathering) : NULL;
    if (!m) {
        rpc_error(call, e ? VI_ENOMEM : VI_ENOTFOUND,
                  "there is no environment `%s`: `violin env list` shows them", name);
        return;
    }
    m->d = d;
    m->call = call;
    snprintf(m->env, sizeof m->env, "%s", name);
    err = read_rule(m, kind, host, why, sizeof why);
    if (err) {
        if (why[0])
            rpc_error(call, err, "%s", why);
        gather_cancel(m);
        return;
    }
    for (unsigned i = 0; i < m->rule.n; i++) {
        struct vi_id guest;
        m->known[i] = known_here(d, e, m->name[i], &guest);
        if (m->known[i])
            policy_rule_tag(&guest, m->rule.guest[i]);
        else
            ask_for(m, e, i);
    }
    ask_others(m, e);
    gather_begin(m, m->n_asked);
}

/* ---- the other changes ---- */

void places_do_env_rule_remove(struct daemon *d, struct rpc_call *call)
{
    const char *name = rpc_text(call, "name");
    char why[300] = "";
    int err;
    err = places_rules_remove(d, name, (unsigned)rpc_number(call, "number"), why, sizeof why);
    if (!rpc_failed(call, err, why))
        answer(d, call, name);
}

void places_do_env_priority(struct daemon *d, struct rpc_call *call)
{
    const char *name = rpc_text(call, "name");
    uint64_t priority = rpc_number_or(call, "priority", ENV_PRIORITY);
    uint64_t shares = rpc_number(call, "shares");
    bool has_shares = vi_has_field(rpc_params(call), "shares");
    char why[300] = "";
    int err = 0;

    if (has_shares && !shares)
        err = vi_fail(VI_EINVAL, why, sizeof why, "`shares` must be from 1 to %d", ENV_SHARES_MAX);
    else if (has_shares)
        err = envs_limit(d, name, ENV_PART_SHARES, (unsigned)shares, why, sizeof why);
    if (!err && (!has_shares || vi_has_field(rpc_params(call), "priority")))
        err = places_rules_priority(d, name, (unsigned)priority, why, sizeof why);
    if (!rpc_failed(call, err, why))
        answer(d, call, name);
}
