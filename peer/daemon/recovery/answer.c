/* The side of the originals: tells a host with recovered guests which of them are here, too, and
 * has those yield if the claim says so. */
#include "peer/daemon/recovery/internal.h"

#include <string.h>

#include "peer/daemon/envs/receivers.h"
#include "peer/daemon/federation/abroad.h"
#include "peer/daemon/federation/visitors.h"

#define TAKES_PART_FOR (30 * VI_SEC) /* for a receiver abroad to hear of it, and to ask */

struct rivals {
    struct claim_asked asked;
    uint16_t running;
    bool has_strays; /* some are in another environment */
    struct vi_id uuid[CLAIM_PAGE];
};

/* The asker may name any guest. One in another environment counts as an original only if the
 * asker's domain has replicated it, and if that environment isn't another domain's. */
static void add_rival(struct daemon *d, const struct claim_question *q, unsigned i,
                      const struct found_guest *g, struct rivals *r)
{
    const struct env *its = envs_of_found(d, g);
    bool is_stray = !its || !vi_id_equal(&its->def.id, &q->env);
    bool may_yield = !is_stray || ((!its || abroad_is_ours(d, its)) &&
                                   replicas_were_sent(g, &q->env, q->domain));
    uint16_t bit = (uint16_t)(1U << i);

    r->has_strays |= is_stray;
    if (g->listed)
        r->running |= bit;
    if (host_guest_epoch(d, &g->uuid) < q->epoch && may_yield) {
        r->asked.originals |= bit;
        r->asked.strays |= is_stray ? bit : 0;
        r->uuid[i] = g->uuid;
    } else if (!host_is_moving(d, &g->uuid)) {
        r->asked.twins |= bit;
    }
}

/* One that arrives may be the recovered guest itself, and hasn't its epoch yet. */
static struct rivals find_rivals(struct daemon *d, const struct claim_question *q)
{
    struct rivals r = {.asked = {.has_guests = q->n > 0}};
    struct found_guest g;

    for (unsigned pos = 0; host_find_next(d, &pos, &g);) {
        if (!host_owns(d, &g.uuid) || handover_brings(d->handovers, &g.uuid) ||
            (g.listed && g.listed->incoming))
            continue;

        const struct likenesses its = likenesses_of(d, &g);
        for (unsigned i = 0; i < q->n; i++)
            if (vi_id_equal(&q->guest[i].uuid, &g.uuid) ||
                likenesses_have(&its, &q->guest[i].likeness))
                add_rival(d, q, i, &g, &r);
    }
    return r;
}

/* A receiver abroad only knows the hosts that take part. */
static void take_part(struct daemon *d, struct env *e)
{
    e->lingers_until = daemon_now() + TAKES_PART_FOR;
    envs_publish(d);
}

static bool may_ask(struct daemon *d, const struct env *e, const struct vi_id *from,
                    const struct claim_question *q)
{
    struct cert c;

    /* The receiver's own hosts go on asking each other after the home has denied their domain. */
    bool is_among_receivers = net_is_member(d, from) && !strcmp(q->domain, d->me.cert.domain);

    if (!e || !(is_among_receivers || env_allows(&e->def, q->domain)))
        return false;
    return net_is_member(d, from) || (net_foreign(d, from, &c) && !strcmp(c.domain, q->domain));
}

/* Does the home's permission cover this question? Returns 0, VI_EAUTH or CALL_LATER. */
static int judge_permission(struct daemon *d, const struct env *e, const struct vi_id *from,
                            const struct claim_question *q)
{
    if (!abroad_is_ours(d, e))
        return VI_EAUTH;
    if (!net_is_member(d, from))
        return envs_may_recover(d, e, from) ? visit_may(d, from, RPC_OPERATE) : VI_EAUTH;

    /* A member also asks for guests that have come home before this host did. */
    bool was_permitted = envs_domain_may(e, q->domain) == RECEIVER_RECOVERS;
    bool is_believed =
        remote_member_operates(d, from) || (was_permitted && net_may_run_envs(d, from));
    return envs_may_recover(d, e, from) || (q->is_accepted && is_believed) ? 0 : VI_EAUTH;
}

static void note_formers(struct claim *c, const struct claim_question *q)
{
    for (const struct claim_guest *g = q->guest; g < q->guest + q->n; g++)
        claim_set_former(&c->is, &g->uuid, &g->former);
}

/* Only a host that may have replicas keeps the home's guests from starting. */
static bool may_hold(struct daemon *d, const struct env *e, const struct vi_id *from,
                     const struct claim_question *q)
{
    if (!abroad_is_ours(d, e))
        return false;
    return net_is_member(d, from) ? remote_member_operates(d, from)
                                  : envs_domain_may(e, q->domain) >= RECEIVER_READS;
}

/* Returns 0, CALL_LATER or an error. */
static int hear(struct daemon *d, const struct env *e, const struct vi_id *from,
                const struct claim_question *q, struct rivals *r, struct claim_answer *out)
{
    struct claim *c = apart_find(d, &q->env, q->epoch, q->domain);
    int err = judge_permission(d, e, from, q);

    if (err == CALL_LATER)
        return err;
    r->asked.is_permitted = !err;
    if (abroad_is_ours(d, e) && !net_is_member(d, from) &&
        (err = recovery_search(d, e, q, &r->asked.abroad)))
        return err;
    if (!c && !q->n) /* or hosts without guests would pass a claim on for ever */
        return VI_ENOTFOUND;
    if (!c && !(c = apart_add(d, &q->env, q->epoch, q->domain)))
        return VI_EFULL;

    recovery_read_facts(d, c, e);
    *out = claim_hear(c, daemon_now(), &r->asked);
    if (!c->is.is_own && out->joins && (!c->at_home || !net_is_member(d, from)))
        note_formers(c, q);
    if ((err = apart_store(d, c)))
        return err;

    for (unsigned i = 0; i < q->n; i++) {
        if (r->asked.originals & ~out->insists & 1U << i && may_hold(d, e, from, q))
            recovery_hold(d, &r->uuid[i], from);
        if (out->yields & 1U << i)
            recovery_yield(d, c, &r->uuid[i], from);
    }
    return 0;
}

int recovery_answer(struct daemon *d, const struct vi_id *from, const uint8_t *body, size_t len,
                    uint8_t *out)
{
    struct claim_answer a = {0};
    struct claim_question q;

    if (decode_as(claim_question, &q, body, len))
        return VI_EPROTO;
    struct env *e = envs_by_id(d, &q.env);
    bool is_former_home = e && envs_successor(d, &q.env) && !net_is_member(d, from);
    if ((is_former_home && q.epoch) || !may_ask(d, e, from, &q))
        return VI_EAUTH;
    if (!q.epoch)
        recovery_tell_recovered(d, &q, &a);
    if (is_former_home)
        return encode_as(claim_answer, &a, out, CALL_BODY_MAX);
    if (!recovery_knows_guests(d))
        return VI_EAGAIN;

    struct rivals r = find_rivals(d, &q);
    if (r.has_strays && abroad_is_ours(d, e))
        take_part(d, e);

    a.rivals = r.asked.twins; /* without an epoch, all of them are */
    int err = q.epoch ? hear(d, e, from, &q, &r, &a) : 0;
    a.running = r.running;
    return err ? err : encode_as(claim_answer, &a, out, CALL_BODY_MAX);
}
