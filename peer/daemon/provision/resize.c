/* An environment's template, which says what its next guests are made from, and `env.resize`. */
#include "peer/daemon/provision/internal.h"

#include <string.h>

#include "peer/base/fail.h"
#include "peer/daemon/envs/named.h"
#include "peer/daemon/envs/tenants.h"
#include "peer/daemon/provision/core_internal.h"

#define TEMPLATE_WITHIN (10 * VI_SEC) /* after the environment's definition */

bool provision_template(const struct env *e, struct provision_spec *out)
{
    return !provision_spec_decode(out, e->template.bytes, e->template.len);
}

struct grant_size provision_size_of(const struct provision_spec *s)
{
    struct grant_size size = {(uint32_t)(s->max_kb >> 10), s->vcpus, 0};

    for (unsigned i = 0; i < s->n_disks; i++)
        if (s->sectors[i] >> 11 > size.disk_mib)
            size.disk_mib = (uint32_t)(s->sectors[i] >> 11);
    return size;
}

unsigned provision_exposure_of(const struct provision_spec *s)
{
    return s->hvm && s->n_disks ? EXPOSES_QEMU : 0;
}

int provision_check_grant(const struct env *e, unsigned number, const struct provision_spec *s,
                          char *why, size_t cap)
{
    const struct grant_size size = provision_size_of(s);
    int err = envs_check_grant(e, number, &size, why, cap);

    return err || !envs_owner(e)[0]
               ? err
               : envs_refuse_exposure(provision_exposure_of(s), "a new node", why, cap);
}

int provision_may_make(void *daemon, const struct vi_id *env, const struct provision_spec *s,
                       unsigned number, char *why, size_t cap)
{
    const struct env *e = envs_by_id(daemon, env);
    int err = provision_check_grant(e, number, s, why, cap);

    return err ? err : envs_may_add_nodes(daemon, e, why, cap);
}

bool provision_adds_to_anothers(struct daemon *d, const struct vi_id *from, const uint8_t *body,
                                size_t len)
{
    struct provision_question q;
    if (provision_question_decode(&q, body, len) ||
        (q.ask != PROVISION_ASK_LEASE && q.ask != PROVISION_ASK_MAKE))
        return false;

    const struct env *e = envs_by_id(d, &q.env);
    return e && !envs_belongs_to_host(e, from);
}

void provision_keep_template(struct daemon *d, struct env *e, const struct provision_spec *s)
{
    struct provision_spec next = *s;
    uint8_t bytes[ENV_TEMPLATE_MAX];

    (void)provision_use_owners_seed(e, &next);
    int len = provision_spec_encode(&next, bytes, sizeof bytes);
    int err = len < 0 ? len : envs_set_template(d, e, bytes, (size_t)len);

    if (err)
        daemon_tell(d, EVENT_OF_ENV, e->def.name,
                    "%s: its template for `env resize` isn't kept: %s", e->def.name,
                    vi_strerror(err));
}

static bool add_guest(struct policy_rule *r, const struct vi_id *guest)
{
    uint8_t tag[POLICY_RULE_TAG];

    policy_rule_tag(guest, tag);
    for (unsigned i = 0; i < r->n; i++)
        if (!memcmp(r->guest[i], tag, sizeof tag))
            return true;
    if (r->n == POLICY_RULE_GUESTS)
        return false;
    memcpy(r->guest[r->n++], tag, sizeof tag);
    return true;
}

int provision_spread(void *daemon, const struct vi_id *env, const struct vi_id *guests, unsigned n,
                     char *why, size_t cap)
{
    struct daemon *d = daemon;
    const struct env *e = envs_by_id(d, env);
    struct policy_rule r = {.env = *env, .kind = POLICY_RULE_SPREAD};
    char bridge[ENV_BRIDGE_MAX];
    unsigned old = 0;

    for (unsigned i = 0; e && i < e->n_rules && !old; i++) {
        old = e->rule[i].kind == POLICY_RULE_SPREAD ? e->rule[i].number : 0;
        for (unsigned k = 0; old && k < e->rule[i].n; k++)
            if (places_rules_placed(d, e, e->rule[i].guest[k])) /* the guest still exists */
                memcpy(r.guest[r.n++], e->rule[i].guest[k], POLICY_RULE_TAG);
    }
    for (unsigned i = 0; i < n; i++)
        if (!add_guest(&r, &guests[i]))
            return vi_fail(VI_EFULL, why, cap,
                           "a rule can keep at most %d guests on different hosts",
                           POLICY_RULE_GUESTS);
    if (r.n < 2)
        return 0;

    int err = places_rules_add(d, env_bridge_name(env, bridge), &r, why, cap);
    if (!err && old)
        (void)places_rules_remove(d, bridge, old, why, cap);
    return err;
}

static int resize(struct daemon *d, const struct env *e, const struct vi_id *job, unsigned guests,
                  bool only, bool force, const struct vi_id *confirmed, char *why, size_t cap)
{
    struct seed_template seed = {.n_dns = 0};
    struct objections found = {.n = 0};
    struct provision_spec spec;
    bool known = provision_template(e, &spec);

    if (strcmp(e->def.home, d->me.cert.domain))
        return vi_fail(VI_EAUTH, why, cap,
                       "%s is at home in %s, and only that domain can resize it", e->def.name,
                       e->def.home);

    if (!known && guests && daemon_now() - e->known_since < TEMPLATE_WITHIN)
        return vi_fail(VI_EAGAIN, why, cap, "%s has only just heard of %s: try again in a moment",
                       d->me.name, e->def.name);

    memcpy(seed.gateway, spec.gateway, sizeof spec.gateway);
    provision_check_addresses(
        d, &(struct provision_wanted){&spec, e->def.name, e, 1, guests, false}, &seed, &found);
    if (found.refusal[0])
        return vi_fail(VI_EINVAL, why, cap, "%s", found.refusal);
    if (only && (!known || !guests))
        return vi_fail(VI_EINVAL, why, cap, "`only` needs a node's number, and a template in %s",
                       e->def.name);
    if (only)
        return provision_add_node(d->provision->core, daemon_now(), job, &e->def.id, e->def.name,
                                  &spec, guests, why, cap);
    return provision_resize(d->provision->core, daemon_now(), job, &e->def.id, e->def.name,
                            known ? &spec : NULL, guests, force, confirmed, why, cap);
}

void provision_do_env_resize(struct daemon *d, struct rpc_call *call)
{
    const char *name = rpc_text(call, "env");
    uint64_t guests = rpc_number_or(call, "guests", UINT64_MAX);
    const char *surplus = rpc_text(call, "surplus_id");
    bool only = rpc_flag(call, "only"), force = rpc_flag(call, "force");
    char why[300] = "";
    struct vi_id job, confirmed = {0};

    const struct env *e = envs_by_name(d, name);
    vi_rng_id(&d->rng, &job);
    if (guests == UINT64_MAX) {
        rpc_error(call, VI_EINVAL, "`guests` is missing: give 0 to %d", PROVISION_GUESTS);
    } else if (surplus[0] && vi_id_parse(&confirmed, surplus)) {
        rpc_error(call, VI_EINVAL, "`%s` is not the `surplus_id` of a job", surplus);
    } else if (!e) {
        envs_refuse_name(d, call, name);
    } else if (!rpc_failed(
                   call,
                   resize(d, e, &job, (unsigned)guests, only, force, &confirmed, why, sizeof why),
                   why)) {
        put_id(rpc_begin_map(call), "job", &job);
        rpc_end(call);
    }
}
