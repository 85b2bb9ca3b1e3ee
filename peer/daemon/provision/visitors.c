/* Answers the jobs of another domain, which make, list, start, stop and remove its guests here.
 *
 * That domain gets only plain nodes of an environment that may be here, and only within the limits
 * of `violin federate`. Each lease waits until the other hosts have said what they hold. */
#include "peer/daemon/provision/internal.h"

#include <string.h>

#include "peer/base/fail.h"
#include "peer/daemon/apart/apart.h"
#include "peer/daemon/core/audit.h"
#include "peer/daemon/envmove/quota.h"
#include "peer/daemon/federation/abroad.h"
#include "peer/daemon/federation/visitors.h"
#include "peer/daemon/host/witness.h"
#include "peer/daemon/provision/core_internal.h"
#include "peer/daemon/queue/queue.h"

#define INVITED_FOR (15 * VI_SEC)
#define INVITE_GAP  (100 * VI_MSEC) /* however often other domains ask */
#define SPARE_HOSTS 8               /* beyond one for each node, since summaries are old */

/* ---- taking part ---- */

static bool may_get_guests(struct daemon *d, const struct env *e)
{
    const struct federation_domain *f = e ? federation_find(d, e->def.home) : NULL;

    return f && f->trust.limits.guests && !e->removed && env_allows(&e->def, d->me.cert.domain);
}

bool provision_expects(struct daemon *d, const struct vi_id *host)
{
    for (const struct env *e = envs_first(d); e; e = envs_next(d, e))
        if (envs_takes_part(e) && visit_from_home(d, host, e) && may_get_guests(d, e))
            return true;
    return false;
}

void provision_take_part(struct daemon *d, struct env *e)
{
    if (!(may_get_guests(d, e) || abroad_is_ours(d, e)) || host_witness_only(d))
        return;

    e->invited_until = daemon_now() + INVITED_FOR;
    envs_publish(d);
}

bool provision_takes_invitation(struct daemon *d, const uint8_t *body, size_t len)
{
    struct provision_question q;
    if (provision_question_decode(&q, body, len) || q.ask != PROVISION_ASK_INVITE)
        return false;

    provision_take_part(d, envs_by_id(d, &q.env));
    return true;
}

static void pass_on(struct daemon *d, const struct place_host *hosts, unsigned n, struct env *e)
{
    const struct provision_question q = {PROVISION_ASK_INVITE, .env = e->def.id};
    uint8_t bytes[PROVISION_QUESTION_MAX];
    int len = provision_question_encode(&q, bytes, sizeof bytes);
    if (len < 0 || daemon_now() < d->provision->invites_from)
        return;

    d->provision->invites_from = daemon_now() + INVITE_GAP;
    for (const struct place_host *h = hosts; h < hosts + n; h++)
        if (vi_id_equal(&h->id, &d->me.id))
            provision_take_part(d, e);
        else
            calls_tell(d->calls, &h->id, CALL_ENVMAKE, bytes, (size_t)len);
}

/* Those that take part already count, or the home would take them for the invited ones. */
static unsigned count_hosts(struct daemon *d, const struct env *e, const struct place_host *invited,
                            unsigned n)
{
    unsigned all = envs_takes_part(e);

    for (unsigned i = 0; i < e->n_participants; i++)
        all += net_is_alive(d, &e->participants[i]);
    for (const struct place_host *h = invited; h < invited + n; h++)
        all += vi_id_equal(&h->id, &d->me.id) ? !envs_takes_part(e) : !envs_has_host(e, &h->id);
    return all;
}

/* Those on which the queue keeps CPUs for a job's nodes. */
static unsigned planned_hosts(struct daemon *d, const struct env *e,
                              struct place_host out[PROVISION_HOSTS])
{
    struct vi_id of_node[TURN_NODES];
    int nodes = queue_planned(d, &e->def.id, of_node);
    unsigned n = 0;

    _Static_assert(TURN_NODES <= PROVISION_HOSTS, "each node may have a host of its own");
    for (int i = 0; i < nodes; i++)
        if (n == 0 || !vi_id_equal(&out[n - 1].id, &of_node[i])) /* a host's nodes are in a row */
            out[n++] = (struct place_host){.id = of_node[i]};
    return n;
}

static unsigned best_hosts(struct daemon *d, const struct hv_description *node, unsigned nodes,
                           struct place_host out[PROVISION_HOSTS])
{
    unsigned n = provision_candidates(
        d, &(struct place_guest){.kb = node->target_kb, .vcpus = node->vcpus}, out);

    while (n > nodes + SPARE_HOSTS || (n && out[n - 1].load.free_kb < node->target_kb))
        n--;
    return n;
}

static int invite(struct daemon *d, struct env *e, const struct provision_question *q,
                  struct provision_answer *a)
{
    struct place_host hosts[PROVISION_HOSTS];
    struct hv_description node;
    if (hv_description_decode(&node, q->description, q->len))
        return vi_fail(VI_EINVAL, a->why, sizeof a->why, "the nodes' description can't be read");

    unsigned n = planned_hosts(d, e, hosts);
    uint64_t free_kb = n ? UINT64_MAX : 0; /* the queue has kept their memory */
    if (n == 0 && (n = best_hosts(d, &node, q->number, hosts)) == 0)
        return vi_fail(VI_EFULL, a->why, sizeof a->why, "its hosts lack the memory");

    const struct env_ordered all = {q->number, q->number * node.vcpus, q->number * node.target_kb};
    for (unsigned i = 0; i < n; i++)
        free_kb += hosts[i].load.free_kb;
    int err = quotas_reserve(d, &q->job, e, &all, free_kb, a->why, sizeof a->why);
    if (err)
        return err;

    pass_on(d, hosts, n, e);
    a->state = GUEST_LEASED;
    a->hosts = count_hosts(d, e, hosts, n);
    return 0;
}

/* ---- making guests ---- */

void provision_count_ordered(struct daemon *d, struct env *e)
{
    struct env_ordered *o = &e->ordered;
    o->guests = provision_ordered_of(d->provision->core, &e->def.id, &o->kb, &o->vcpus);
}

/* Returns 0, CALL_LATER, or an error with why. */
static int judge_lease(struct daemon *d, struct env *e, const struct provision_question *q,
                       char why[PROVISION_WHY])
{
    struct hv_description node;
    struct found_guest other;
    uint64_t sectors = 0;

    if (hv_description_decode(&node, q->description, q->len) ||
        !provision_is_node(&node, q, e->def.name))
        return vi_fail(VI_EAUTH, why, PROVISION_WHY, "another domain gets only plain nodes made");
    if (host_find_by_id(d, &q->guest, &other) ||
        host_find_by_name(d, FULL_NAME_OF(node.name, e->def.home), &other))
        return vi_fail(VI_EEXIST, why, PROVISION_WHY, "its host has a guest `%s` already",
                       node.name);

    for (unsigned i = 0; i < GUEST_DISKS; i++)
        sectors += q->disks.sectors[i];
    if (!quotas_disks_fit(d, e->def.home, &q->guest, sectors, why, PROVISION_WHY))
        return VI_EFULL;

    provision_take_part(d, e);
    return quotas_may_make(d, &q->guest, e, &(struct env_ordered){1, node.vcpus, node.target_kb},
                           why, PROVISION_WHY);
}

/* ---- questions ---- */

static const char *method_of(const struct provision_question *q)
{
    if (q->ask == PROVISION_ASK_LIST)
        return "env.look";
    if (q->ask <= PROVISION_ASK_DROP || q->ask == PROVISION_ASK_INVITE)
        return "env.make";
    if (q->ask == PROVISION_ASK_SEND || q->ask == PROVISION_ASK_ASSIGN)
        return "env.start";
    if (q->ask != PROVISION_ASK_SET)
        return "";

    switch (q->want) {
    case WANT_RUN: return "env.start";
    case WANT_STOP:
    case WANT_KILL: return "env.stop";
    case WANT_REMOVE: return "env.remove";
    default: return "";
    }
}

static bool is_anothers(struct daemon *d, const struct env *e, const struct vi_id *guest)
{
    const struct provision_guest *making = provision_guest_find(d->provision->core, guest);

    if (keeper_kept(d->keeper, guest, ORIGIN_MADE))
        return visitor_env(d, guest) != e;
    return making && !vi_id_equal(&making->is.env, &e->def.id);
}

/* Returns 0, CALL_LATER, or an error with why. A job may always finish or drop what it has begun:
 * the core sees to it that the guest is that job's. */
static int judge(struct daemon *d, const struct vi_id *from, struct env *e,
                 const struct provision_question *q, char why[PROVISION_WHY])
{
    bool finishes = q->ask == PROVISION_ASK_RUN || q->ask == PROVISION_ASK_DROP;
    bool makes = !finishes && !strcmp(method_of(q), "env.make");
    int err = finishes ? 0 : visit_judge(d, from, visit_rule_of(method_of(q)), why, PROVISION_WHY);
    if (err || q->ask == PROVISION_ASK_LIST)
        return err;

    if (makes && !may_get_guests(d, e))
        return vi_fail(VI_EAUTH, why, PROVISION_WHY, "it takes no guests of %s", e->def.home);
    if (makes && apart_awaits_choice(d, &e->def.id))
        return vi_fail(VI_EAUTH, why, PROVISION_WHY,
                       "it has recovered guests of %s, and nobody has chosen yet", e->def.name);
    if (makes && q->committed)
        return vi_fail(VI_EAUTH, why, PROVISION_WHY, "it makes no guest without a lease");
    if (q->ask == PROVISION_ASK_INVITE)
        return 0;
    if (is_anothers(d, e, &q->guest))
        return vi_fail(VI_EAUTH, why, PROVISION_WHY, "it is no guest of %s", e->def.name);

    if (q->ask == PROVISION_ASK_LEASE && !provision_guest_find(d->provision->core, &q->guest))
        return judge_lease(d, e, q, why);

    bool starts = q->ask == PROVISION_ASK_SET && q->want == WANT_RUN &&
                  keeper_kept(d->keeper, &q->guest, ORIGIN_MADE);
    return starts ? quotas_may_start(d, &q->guest, why, PROVISION_WHY) : 0;
}

int provision_answer_home(struct daemon *d, const struct vi_id *from, const uint8_t *body,
                          size_t len, uint8_t *out)
{
    struct provision_answer a = {.state = GUEST_REFUSED};
    struct provision_question q;
    if (provision_question_decode(&q, body, len))
        return VI_EPROTO;

    struct env *e = envs_by_id(d, &q.env);
    if (!visit_from_home(d, from, e))
        return VI_EAUTH;

    int err = judge(d, from, e, &q, a.why);
    if (!err && q.ask == PROVISION_ASK_INVITE)
        err = invite(d, e, &q, &a);
    if (err == CALL_LATER && q.ask == PROVISION_ASK_LEASE) /* that may take longer than a call */
        a.state = GUEST_CHECKING;
    else if (err == CALL_LATER)
        return err;

    const char *guest = NULL,
               *change = provision_would_change(d->provision->core, body, len, &guest);
    if (err != CALL_LATER && (change || err))
        audit_peer(d, from, change ? change : method_of(&q), guest, err);
    if (err || q.ask == PROVISION_ASK_INVITE)
        return encode_as(provision_answer, &a, out, PROVISION_ANSWER_MAX);

    int n = provision_asked(d->provision->core, daemon_now(), from, body, len, out);
    provision_count_ordered(d, e);
    return n;
}
