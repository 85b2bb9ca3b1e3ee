/* The side of the recovered guests: keeps asking the other hosts for rivals, and yields to the
 * originals that the home insists on. */
#include "peer/daemon/recovery/internal.h"

#include <string.h>
#include <sys/param.h>

#include "peer/daemon/ethernet/ethernet.h"
#include "peer/daemon/federation/abroad.h"
#include "peer/daemon/federation/visitors.h"

#define ASK_EVERY VI_SEC

static struct claim *claim_of(const struct rival_survey *s)
{
    return apart_find(s->d, &s->question.env, s->question.epoch, s->question.domain);
}

/* ---- answers ---- */

/* Such a host could stop the guest with a command, too. */
static bool speaks_for_home(struct daemon *d, const struct claim *c, const struct vi_id *host)
{
    return c->at_home ? net_is_member(d, host) && net_may_stop_envs(d, host)
                      : visit_from_home(d, host, envs_by_id(d, &c->is.env));
}

/* Returns those of the guests that are still here. */
static uint16_t take_page(struct daemon *d, struct claim *c, const struct vi_id *host,
                          const struct claim_answer *a, const struct claim_guest *guests,
                          unsigned n)
{
    struct found_guest g;
    uint16_t here = 0;

    for (unsigned i = 0; i < n; i++) {
        uint16_t bit = (uint16_t)(1U << i);
        if (!host_find_by_id(d, &guests[i].uuid, &g) || !recovery_is_recovered(d, c, &g))
            continue;

        here |= bit;
        if (a->yields & bit)
            claim_set_former(&c->is, &g.uuid, host);
        else if (a->insists & bit && speaks_for_home(d, c, host) && !envs_successor(d, &c->is.env))
            recovery_yield(d, c, &g.uuid, host);
    }
    return here;
}

static void on_heard(struct rival_survey *s, unsigned host, int err, const struct claim_answer *a,
                     const struct claim_guest *guests, unsigned n)
{
    struct env *e = envs_by_id(s->d, &s->question.env);
    struct surveyed *h = &s->host[host];
    struct claim *c = claim_of(s);

    /* Its peers are forgotten when it closes, or gets further guests. */
    if (!c || !e || host >= c->n_peers || s->d->stopping)
        return;

    struct claim_peer *p = &c->peer[host];
    if (err) {
        if (!p->takes_part) /* else silence changes nothing */
            p->standing = STANDING_UNKNOWN;
        return;
    }

    enum claim_standing page = claim_standing_of(a, take_page(s->d, c, &h->id, a, guests, n));
    h->standing = MAX(h->standing, page);
    p->is_whole = a->is_whole;
    p->is_of_home = c->at_home ? net_is_member(s->d, &h->id) : visit_from_home(s->d, &h->id, e);
    if (h->asked == s->n_guests && p->standing != h->standing) {
        p->standing = h->standing;
        claim_weigh_consent(c);
        ethernet_participants(s->d, e);
    }
}

static void on_done(struct rival_survey *s)
{
    struct claim *c = claim_of(s);

    if (c)
        c->next_survey = daemon_now() + ASK_EVERY;
}

/* ---- questions ---- */

/* A guest may migrate to these, or they plan its way home. */
static void add_home(struct rival_survey *s, const struct claim *c, const struct env *e)
{
    const struct federation_domain *home = federation_find(s->d, e->def.home);
    struct vi_id representative;

    if (abroad_representative(s->d, e->def.home, &representative))
        rivals_add_host(s, &representative);
    for (unsigned i = 0; home && i < c->is.n_formers; i++)
        rivals_add_host(s, &c->is.former[i].host);
}

static void add_members(struct rival_survey *s)
{
    struct gossip_member m;

    for (size_t pos = 0; gossip_member_next(s->d->gossip, &pos, &m);)
        if (member_may_live(&m))
            rivals_add_host(s, &m.id);
}

/* The claim's peers become the survey's hosts, in their order. */
static void renew_peers(struct claim *c, const struct rival_survey *s, const struct env *e)
{
    struct claim_peer next[CLAIM_PEERS];

    for (unsigned i = 0; i < s->n_hosts; i++) {
        const struct vi_id *id = &s->host[i].id;
        const struct claim_peer *known = claim_peer_of(c, id);

        next[i] = known ? *known : (struct claim_peer){.id = *id};
        next[i].is_foreign = !net_is_listed(s->d, id);
        next[i].takes_part = envs_has_host(e, id);
    }
    c->n_peers = s->n_hosts;
    memcpy(c->peer, next, c->n_peers * sizeof *next);
}

void recovery_ask(struct daemon *d, struct claim *c, struct env *e)
{
    struct rival_survey *s = rivals_new(d, e);
    struct found_guest g;
    if (!s)
        return;

    /* After an adoption, the former home is neither asked nor joined. */
    bool asks_abroad = !envs_successor(d, &c->is.env);

    rivals_add_participants(s, e, c->in_its_domain && asks_abroad);
    s->question.epoch = c->is.epoch;
    s->question.is_accepted = claim_is_accepted(c);
    strcpy(s->question.domain, c->is.domain);
    s->heard = on_heard;
    s->done = on_done;

    for (unsigned pos = 0; envs_find_guest(d, e, &pos, &g);)
        if (recovery_is_recovered(d, c, &g))
            rivals_add_guest(s, (struct claim_guest){g.uuid, likenesses_of(d, &g).of[0],
                                                     claim_former_of(&c->is, &g.uuid)});
    if (s->n_guests && asks_abroad)
        add_home(s, c, e);
    if (s->n_guests)
        add_members(s);

    renew_peers(c, s, e);
    c->next_survey = VI_NEVER;
    rivals_begin(s);
}
