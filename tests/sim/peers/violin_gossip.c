/* What a simulated peer carries between its domain's gossip and the representatives': summaries one
 * way, views the other. It does so by peer/daemon/federation/represent.c, and records are the
 * program's.
 */
#include <stdio.h>
#include <string.h>

#include "peer/base/err.h"
#include "peer/daemon/federation/represent.h"
#include "tests/sim/peers/violin_internal.h"

/* In a quick scenario, peers gossip so many times less often. The queue has messages of its own. */
#define RARER_PROBES 30
#define RARER_NEWS   6

/* ---- the cores' calls ---- */

static bool verify(void *arg, const uint8_t key[GOSSIP_KEY], const uint8_t *data, size_t len,
                   const uint8_t sig[GOSSIP_SIG])
{
    uint8_t whole[GOSSIP_DATAGRAM_MAX];
    const struct vn_host *h = arg;

    memcpy(whole, data, len); /* an image's statement has its peer's signature */
    vn_mirror_shift(h->v, whole, len, VN_TO_WHOLE);
    return stub_verify(arg, key, whole, len, sig);
}

static bool accept_record(void *arg, uint8_t kind, const struct vi_id *key,
                          const struct vi_id *origin, uint64_t version, const uint8_t *bytes,
                          size_t len)
{
    (void)arg, (void)key, (void)origin, (void)version, (void)bytes;
    return len <= GOSSIP_RECORD_MAX &&
           (kind == FEDERATION_RECORD_SUMMARY || kind == FEDERATION_RECORD_VIEW ||
            kind == ENV_RECORD_TAKES_PART);
}

static void configure(struct gossip_config *c)
{
    c->verify = verify;
    c->accept = accept_record;
}

static void configure_quick(struct gossip_config *c)
{
    configure(c);
    c->probe_interval *= RARER_PROBES;
    c->silence *= RARER_PROBES;
    c->silence_most *= RARER_PROBES;
    c->sync_interval *= RARER_NEWS;
    c->store_interval *= RARER_NEWS;
}

static void put(struct vn_host *h, struct gossip *g, unsigned kind, const struct vi_id *key,
                uint64_t version, const uint8_t *bytes, int len)
{
    if (len > 0)
        (void)gossip_put_record(g, vn_now(h), kind, key, &h->sim->who->id, version, bytes,
                                (size_t)len, 0);
}

bool vn_alive(const struct vn_host *h, const struct vi_id *id)
{
    struct gossip_member m;

    return gossip_member_find(h->m.gossip, id, &m) && m.state == GOSSIP_ALIVE;
}

/* ---- the representatives' gossip ---- */

static bool has_representative(struct vn_host *h, unsigned domain)
{
    struct gossip_member m;
    size_t pos = 0;

    while (gossip_member_next(h->m.fed, &pos, &m)) {
        unsigned n = vn_host_of(h->v, &m.id);

        if (m.state == GOSSIP_ALIVE && n != PW_NOWHERE && h->v->pw->host[n].domain == domain)
            return true;
    }
    return false;
}

/* A domain's contacts are its first hosts. */
static void seeds(struct vn_host *h)
{
    const struct pw_scenario *s = h->v->pw->s;

    for (unsigned d = 0; d < s->n_domains; d++) {
        if (d == h->m.domain || has_representative(h, d))
            continue;
        for (unsigned k = 0; k < FEDERATION_SEEDS && k < s->domain[d].hosts; k++)
            member_seed(&h->m, h->m.fed, s->domain[d].first + k, vn_now(h));
        if (h->view[d].version && vn_host_of(h->v, &h->view[d].rep) != PW_NOWHERE)
            member_seed(&h->m, h->m.fed, vn_host_of(h->v, &h->view[d].rep), vn_now(h));
    }
}

/* A domain's representative is found: its other hosts are left in peace. */
static void forget_seeds(struct vn_host *h, unsigned domain, unsigned but)
{
    const struct pw_domain *d = &h->v->pw->s->domain[domain];
    struct gossip_event ev = {.kind = GOSSIP_EV_FORGET};
    struct gossip_member m;

    for (unsigned k = 0; k < FEDERATION_SEEDS && k < d->hosts; k++) {
        ev.peer = h->v->site.directory.of[d->first + k].id;
        if (d->first + k != but && !gossip_member_find(h->m.fed, &ev.peer, &m))
            (void)gossip_step(h->m.fed, vn_now(h), &ev);
    }
}

static void federation_member(struct vn_host *h, const struct gossip_effect *fx)
{
    unsigned n = vn_host_of(h->v, &fx->id);

    if (n == PW_NOWHERE)
        return;
    if (fx->change == GOSSIP_UP)
        forget_seeds(h, h->v->pw->host[n].domain, n);
    else if (fx->change == GOSSIP_DOWN || fx->change == GOSSIP_GOODBYE)
        seeds(h);
    h->view_at = 0;
}

/* ---- summaries and views ---- */

static void publish_summary(struct vn_host *h)
{
    const struct vi_id *key = &h->v->domain_id[h->m.domain];
    struct federation_summary s = {.version =
                                       represent_version(h->m.fed, key, (uint64_t)vn_now(h))};
    uint8_t b[FEDERATION_SUMMARY_MAX];

    snprintf(s.domain, sizeof s.domain, "%s", h->v->pw->s->domain[h->m.domain].name);
    represent_count(h->m.gossip, &s);
    vn_policy_domain_load(h, &s);
    if (vn_now(h) < h->publish_at && !represent_is_news(h->m.fed, key, &s))
        return;
    h->publish_at = vn_now(h) + FEDERATION_PUBLISH;
    put(h, h->m.fed, FEDERATION_RECORD_SUMMARY, key, s.version, b,
        encode_signed(federation_summary, &s, h->sim->who->sk, b, sizeof b));
}

static void take_summary(struct vn_host *h, struct vn_view *v, const struct federation_summary *s)
{
    if (s->version > v->summary_version)
        v->heard = vn_now(h);
    v->summary_version = s->version;
    v->free_kb = s->memory_free_mib * 1024;
    v->capacity_pct = s->cpu_pct;
    v->demand_pct = s->cpu_used_pct;
    v->claimed_pct = s->cpu_claimed_pct;
}

static void take_view(struct vn_host *h, const uint8_t *bytes, size_t len)
{
    struct federation_view f;
    struct vi_id key;
    unsigned d;

    if (decode_signed(federation_view, &f, bytes, len))
        return;
    federation_domain_key(&key, f.summary.domain);
    d = vn_domain_of(h->v, &key);
    if (d == PW_NOWHERE)
        return;
    take_summary(h, &h->view[d], &f.summary);
    h->view[d].version = f.version;
    cert_peer_id(&h->view[d].rep, f.rep.ed);
}

static void publish_view(struct vn_host *h, unsigned rep)
{
    unsigned d = h->v->pw->host[rep].domain;
    struct federation_view v;
    uint8_t b[FEDERATION_RECORD_MAX];
    int n;

    represent_view(h->m.fed, &h->v->domain_id[d], h->v->pw->s->domain[d].name, (uint64_t)vn_now(h),
                   h->view[d].version, &v);
    memcpy(v.rep.ed, h->v->site.directory.of[rep].pk, sizeof v.rep.ed);
    snprintf(v.rep.addr, sizeof v.rep.addr, "192.0.2.1:7000");
    snprintf(v.representative_host, sizeof v.representative_host, "host-%u", rep);
    n = encode_signed(federation_view, &v, h->sim->who->sk, b, sizeof b);
    put(h, h->m.gossip, FEDERATION_RECORD_VIEW, &h->v->domain_id[d], v.version, b, n);
    if (n > 0)
        take_view(h, b, (size_t)n);
}

static void publish_views(struct vn_host *h)
{
    struct gossip_member m;
    size_t pos = 0;

    while (gossip_member_next(h->m.fed, &pos, &m)) {
        unsigned n = vn_host_of(h->v, &m.id);

        if (!m.self && m.state == GOSSIP_ALIVE && n != PW_NOWHERE &&
            h->v->pw->host[n].domain != h->m.domain)
            publish_view(h, n);
    }
}

/* Who represents knows it at once; its members, from the next view. */
static void summary_came(struct vn_host *h, const struct vi_id *key)
{
    unsigned d = vn_domain_of(h->v, key);
    struct gossip_record r;
    struct federation_summary s;

    if (d == PW_NOWHERE || !gossip_record_get(h->m.fed, FEDERATION_RECORD_SUMMARY, key, &r) ||
        decode_signed(federation_summary, &s, r.bytes, r.len))
        return;
    if (h->view[d].version && s.version > h->view[d].summary_version)
        take_summary(h, &h->view[d], &s);
}

/* Of a domain of which our members heard nothing lately? */
static bool is_news(struct vn_host *h, const struct vi_id *key)
{
    unsigned d = vn_domain_of(h->v, key);

    return d != PW_NOWHERE && !represent_fresh(vn_now(h), h->view[d].heard);
}

void vn_gossip_refresh(struct vn_host *h, const struct vi_id *peer)
{
    struct gossip_event ev = {.kind = GOSSIP_EV_REFRESH, .peer = *peer};
    (void)gossip_step(h->m.gossip, vn_now(h), &ev);
}

void vn_gossip_summary(struct vn_host *h, const uint8_t *data, size_t len)
{
    struct gossip_event ev = {.kind = GOSSIP_EV_SET_SUMMARY,
                              .summary = {.bytes = data, .len = len}};

    (void)gossip_step(h->m.gossip, vn_now(h), &ev);
}

void vn_gossip_takes_part(struct vn_host *h)
{
    const struct directory_entry *d = h->sim->who;
    struct env_takes_part t = {.version = (uint64_t)vn_now(h)};
    uint8_t b[ENV_RECORD_MAX];
    uint64_t hash = 1;

    memcpy(t.key, d->pk, sizeof t.key);
    for (unsigned k = 0; k < h->sim->n_copies; k++) {
        unsigned env = h->v->pw->guest[h->sim->copy[k].guest].env, i = 0;

        while (i < t.n && memcmp(t.envs[i], h->v->env_id[env].b, ENV_TAG_SIZE) != 0)
            i++;
        if (i == t.n && t.n < ENV_TAGS) {
            memcpy(t.envs[t.n++], h->v->env_id[env].b, ENV_TAG_SIZE);
            hash += (env + 1) * UINT64_C(0x9e3779b97f4a7c15); /* whatever their order */
        }
    }
    if (hash == h->published)
        return;
    h->published = hash;
    put(h, h->m.gossip, ENV_RECORD_TAKES_PART, &d->id, t.version, b,
        encode_signed(env_takes_part, &t, d->sk, b, sizeof b));
}

/* ---- in and out ---- */

static void view_came(struct vn_host *h, const struct vi_id *key)
{
    uint8_t b[FEDERATION_RECORD_MAX];
    struct gossip_record r;

    if (!gossip_record_get(h->m.gossip, FEDERATION_RECORD_VIEW, key, &r) || r.len > sizeof b)
        return;
    memcpy(b, r.bytes, r.len);
    take_view(h, b, r.len);
}

static void effect(struct member *m, bool fed, const struct gossip_effect *fx)
{
    struct vn_host *h = (struct vn_host *)m;

    if (fx->kind == GOSSIP_FX_SEND) {
        vn_send(h, fed ? VIOLIN_FEDERATION : VIOLIN_GOSSIP, &fx->id, fx->data, fx->len);
    } else if (fx->kind == GOSSIP_FX_MEMBER && fed) {
        federation_member(h, fx);
    } else if (fx->kind == GOSSIP_FX_RECORD && fed) {
        if (is_news(h, &fx->id))
            h->view_at = 0;
        summary_came(h, &fx->id);
    } else if (fx->kind == GOSSIP_FX_RECORD && fx->record_kind == FEDERATION_RECORD_VIEW) {
        view_came(h, &fx->id);
    }
}

static void declare(struct member *m, const struct vi_id *to)
{
    calls_tell(((struct vn_host *)m)->calls, to, CALL_DECLARE, NULL, 0);
}

static void redirect(struct member *m, const struct vi_id *to, const struct vi_id *rep)
{
    calls_tell(((struct vn_host *)m)->calls, to, CALL_REDIRECT, rep->b, sizeof rep->b);
}

void vn_gossip_pump(struct vn_host *h)
{
    member_elect(&h->m, vn_now(h));
    h->m.ranks_stale |= represent_say(&h->m.rep, vn_now(h), h->m.gossip, &h->m.meta);
    if (member_represent(&h->m, h->m.rep.acting && h->v->pw->s->n_domains > 1, vn_now(h))) {
        h->look_at = h->publish_at = h->view_at = 0;
        seeds(h);
    }

    if (h->m.fed && vn_now(h) >= h->look_at) {
        h->look_at = vn_now(h) + (h->v->pw->s->is_quick ? RARER_NEWS : 1) * REPRESENT_LOOK;
        publish_summary(h);
    }
    if (h->m.fed && vn_now(h) >= h->view_at) {
        h->view_at = vn_now(h) + FEDERATION_VIEW;
        publish_views(h);
    }
    member_carry_out(&h->m);
}

vi_time vn_gossip_deadline(const struct vn_host *h)
{
    return sooner(member_deadline(&h->m), h->m.fed ? sooner(h->look_at, h->view_at) : VI_NEVER);
}

void vn_gossip_open(struct vn_host *h)
{
    static const struct member_hooks hooks = {effect, declare, redirect, configure};
    static const struct member_hooks quick = {effect, declare, redirect, configure_quick};
    const struct pw_domain *d = &h->v->pw->s->domain[h->m.domain];

    h->m.hooks = h->v->pw->s->is_quick ? &quick : &hooks;
    member_open(&h->m, vn_now(h));
    if (d->hosts > 1)
        member_seed(&h->m, h->m.gossip, h->m.n == d->first ? d->first + 1 : d->first, vn_now(h));
}
