/* Keeps the tables of other domains and of their hosts, judges their records, and decides what
 * those hosts may do here. */
#include "peer/daemon/federation/internal.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/fail.h"
#include "peer/base/log.h"
#include "peer/daemon/envs/receivers.h"
#include "peer/daemon/federation/abroad.h"

/* ---- tables ---- */

struct federation_domain *federation_find(struct daemon *d, const char *domain)
{
    for (unsigned i = 0; d->federation && i < FEDERATION_DOMAINS; i++) {
        struct federation_domain *f = &d->federation->domain[i];
        if (f->used && !f->trust.withdrawn && !strcmp(f->trust.with.domain, domain))
            return f;
    }
    return NULL;
}

struct federation_domain *federation_find_key(struct daemon *d, const struct vi_id *key)
{
    for (unsigned i = 0; i < FEDERATION_DOMAINS; i++) {
        struct federation_domain *f = &d->federation->domain[i];
        if (f->used && !f->trust.withdrawn && federation_is_key_of(key, f->trust.with.domain))
            return f;
    }
    return NULL;
}

bool federation_any(const struct daemon *d)
{
    for (unsigned i = 0; i < FEDERATION_DOMAINS; i++)
        if (d->federation->domain[i].used && !d->federation->domain[i].trust.withdrawn)
            return true;
    return false;
}

bool federation_gone(const struct daemon *d, const struct vi_id *peer)
{
    for (unsigned i = 0; d->federation && i < d->federation->n_gone; i++)
        if (vi_id_equal(&d->federation->gone[i].id, peer))
            return true;
    return false;
}

struct federation_host *federation_host_of(const struct daemon *d, const struct vi_id *peer)
{
    for (unsigned i = 0; d->federation && i < d->federation->n_hosts; i++)
        if (vi_id_equal(&d->federation->hosts[i].id, peer))
            return &d->federation->hosts[i];
    return NULL;
}

/* ---- judgements ---- */

/* Is it a certificate by a trusted authority, of this domain or another? Whether it has expired is
 * judged only when a session begins. */
static bool good_cert(struct daemon *d, const uint8_t *bytes, size_t len, struct cert *c)
{
    struct vi_id id;
    if (cert_decode(c, bytes, len))
        return false;
    cert_peer_id(&id, c->ed);
    if (net_ours(d, c))
        return keyring_admits(d->keyring, c);
    return federation_find(d, c->domain) && !federation_gone(d, &id) &&
           !trust_check(d->keyring->trust, c, c->not_before);
}

/* Returns whether the record is about that other domain, and signed by a member that may federate
 * and has that certificate. */
static bool speaks_for_us(struct daemon *d, const struct gossip_record *in, unsigned kind,
                          const char *domain, const uint8_t *cert, size_t cert_len)
{
    struct cert c;
    if (!good_cert(d, cert, cert_len, &c) || !net_ours(d, &c) || !strcmp(domain, d->me.cert.domain))
        return false;
    return federation_is_key_of(&in->key, domain) && identity_is_key_of(c.ed, &in->origin) &&
           ((c.caps & CERT_FEDERATE) ||
            (keyring_caps(d->keyring, c.ed, vi_clock_wall()) & CERT_FEDERATE)) &&
           federation_verify(kind, in->bytes, in->len, c.ed) == 0;
}

bool federation_judge_trust(struct daemon *d, const struct gossip_record *in)
{
    struct federation_trust t;

    return !decode_signed(federation_trust, &t, in->bytes, in->len) && t.version == in->version &&
           speaks_for_us(d, in, FEDERATION_RECORD_TRUST, t.with.domain, t.cert, t.cert_len);
}

bool federation_judge_turns(struct daemon *d, const struct gossip_record *in)
{
    struct federation_turns t;

    return !decode_signed(federation_turns, &t, in->bytes, in->len) && t.version == in->version &&
           speaks_for_us(d, in, FEDERATION_RECORD_TURNS, t.domain, t.cert, t.cert_len);
}

static bool judge_presence(struct daemon *d, const struct gossip *g, const struct gossip_record *in)
{
    struct federation_presence p;
    struct vi_id id;
    struct cert c;
    if (decode_signed(federation_presence, &p, in->bytes, in->len) ||
        !good_cert(d, p.cert, p.cert_len, &c))
        return false;
    cert_peer_id(&id, c.ed);

    const struct vi_id key = federation_presence_key(&id, p.page);
    return vi_id_equal(&in->key, &key) && vi_id_equal(&in->origin, &id) &&
           p.version == in->version &&
           federation_verify(FEDERATION_RECORD_PRESENCE, in->bytes, in->len, c.ed) == 0 &&
           federation_room_presence(d, g, &in->key, p.page, c.domain);
}

/* Any of our own members may say it, because it tells only where to reach a domain and how
 * loaded it is. */
static bool judge_view(struct daemon *d, const struct gossip_record *in)
{
    struct gossip_member m;
    struct federation_view v;
    if (decode_signed(federation_view, &v, in->bytes, in->len) ||
        !federation_find(d, v.summary.domain) || !gossip_member_find(d->gossip, &in->origin, &m) ||
        !m.key)
        return false;
    return federation_is_key_of(&in->key, v.summary.domain) && v.version == in->version &&
           federation_verify(FEDERATION_RECORD_VIEW, in->bytes, in->len, m.key) == 0;
}

/* Does origin represent that domain? An earlier representative of our own domain counts, too: its
 * summary tells which version ours must exceed. */
static bool represents(struct daemon *d, const struct vi_id *origin, const char *domain,
                       struct gossip_member *m)
{
    struct cert c;
    if (d->federation->gossip && gossip_member_find(d->federation->gossip, origin, m) && m->key &&
        good_cert(d, m->cert, m->cert_len, &c))
        return !strcmp(c.domain, domain);
    return !strcmp(domain, d->me.cert.domain) && gossip_member_find(d->gossip, origin, m) && m->key;
}

/* Only a representative of the domain may say it. */
static bool judge_summary(struct daemon *d, const struct gossip_record *in)
{
    struct gossip_member m;
    struct federation_summary s;
    if (decode_signed(federation_summary, &s, in->bytes, in->len) ||
        !represents(d, &in->origin, s.domain, &m))
        return false;
    return federation_is_key_of(&in->key, s.domain) && s.version == in->version &&
           federation_verify(FEDERATION_RECORD_SUMMARY, in->bytes, in->len, m.key) == 0;
}

static bool judge_statement(struct daemon *d, const struct gossip_record *in)
{
    struct vi_id want;
    vi_id_hash(&want, "violin statement of a domain", in->bytes, in->len, NULL, 0);
    return vi_id_equal(&in->key, &want) && vi_id_equal(&in->origin, &want) &&
           federation_statement_good(d, in->bytes, in->len);
}

bool federation_accepts(struct daemon *d, const struct gossip_record *in)
{
    return in->kind != FEDERATION_RECORD_SUMMARY && federation_accept(d, d->gossip, in);
}

bool federation_accept(struct daemon *d, const struct gossip *g, const struct gossip_record *in)
{
    if (!d->federation || !federation_version_sane(in->version))
        return false;
    switch (in->kind) {
    case FEDERATION_RECORD_TRUST: return federation_judge_trust(d, in);
    case FEDERATION_RECORD_TURNS: return federation_judge_turns(d, in);
    case FEDERATION_RECORD_PRESENCE: return judge_presence(d, g, in);
    case FEDERATION_RECORD_VIEW: return judge_view(d, in);
    case FEDERATION_RECORD_SUMMARY: return judge_summary(d, in);
    case FEDERATION_RECORD_STATEMENT: return in->version == 1 && judge_statement(d, in);
    default: return false;
    }
}

bool federation_definition(struct daemon *d, const struct env_definition *e, struct cert *c)
{
    return d->federation && good_cert(d, e->cert, e->cert_len, c) && !net_ours(d, c) &&
           (env_allows(e, d->me.cert.domain) || envs_by_id(d, &e->id));
}

/* ---- sessions ---- */

bool federation_takes_part(struct daemon *d, const struct vi_id *peer)
{
    const struct federation_host *h = federation_host_of(d, peer);

    for (const struct env *e = envs_first(d); h && !h->absent && e; e = envs_next(d, e))
        if (env_allows(&e->def, h->cert.domain) && presence_names(h->page, e))
            return true;
    return false;
}

/* Is that domain the home of an environment that is known here, or in which this host takes part?
 */
static bool is_home(const struct daemon *d, const char *domain, bool taking_part)
{
    for (const struct env *e = envs_first(d); e; e = envs_next(d, e))
        if (!strcmp(e->def.home, domain) && (!taking_part || envs_takes_part(e)))
            return true;
    return false;
}

static bool has_business_here(const struct daemon *d, const char *domain)
{
    return is_home(d, domain, true) || envs_have_reader(d, domain);
}

bool federation_needs_session(struct daemon *d, const struct vi_id *peer)
{
    struct cert c;
    return federation_takes_part(d, peer) || handover_owes(d, peer) ||
           abroad_has_host(d, NULL, peer) ||
           (net_foreign(d, peer, &c) && has_business_here(d, c.domain));
}

/* A host of another domain gets a session if it takes part in an environment that may be here, if
 * one of the two hosts may have guests of the other's domain, if a decided handover with it isn't
 * over, if its domain may keep replicas, or if this host represents the domain. Elsewhere a few
 * more may connect, only to be told who represents us. A host of a domain that isn't trusted gets
 * no answer. */
bool federation_refuses(void *arg, const struct vi_id *peer, const struct cert *c)
{
    struct daemon *d = arg;
    if (net_ours(d, c))
        return keyring_refuses(d->keyring, peer, c);
    if (!d->federation || !federation_find(d, c->domain) || federation_gone(d, peer))
        return true;
    if (federation_takes_part(d, peer) || handover_owes(d, peer) || abroad_has_host(d, NULL, peer))
        return false;
    if (has_business_here(d, c->domain))
        return federation_sessions(d, peer, c->domain) >= FEDERATION_HOSTS_EACH;
    return d->federation->rep.acting
               ? federation_sessions(d, peer, c->domain) >= FEDERATION_SESSIONS_EACH
               : federation_sessions(d, peer, NULL) >= FEDERATION_ASKERS;
}

unsigned federation_sender(struct daemon *d, const struct vi_id *peer, const struct cert *c,
                           unsigned asked)
{
    const struct federation_domain *f = federation_find(d, c->domain);
    unsigned is = SENDER_FEDERATED;

    if (!f || federation_gone(d, peer))
        return 0;
    if (asked & (SENDER_PARTNER | SENDER_BRINGER) && federation_takes_part(d, peer))
        is |= SENDER_PARTNER | (f->trust.limits.guests ? SENDER_BRINGER : 0);
    if (asked & SENDER_OWED && handover_may_be_asked_by(d, peer))
        is |= SENDER_OWED;
    if (asked & SENDER_HOME && is_home(d, c->domain, false))
        is |= SENDER_HOME;
    if (asked & SENDER_READER && envs_have_reader(d, c->domain))
        is |= SENDER_READER;
    return is;
}

bool federation_has_ways(struct daemon *d, const struct vi_id *peer)
{
    struct cert c;
    return (!net_foreign(d, peer, &c) && !net_is_foreign(d, peer)) ||
           (!federation_gone(d, peer) && federation_takes_part(d, peer));
}

bool federation_key_of(const struct daemon *d, const struct vi_id *peer, uint8_t pk[32])
{
    const struct federation_host *h = federation_host_of(d, peer);
    if (!h || h->absent)
        return false;
    memcpy(pk, h->cert.ed, 32);
    return true;
}

static bool introduce_representative(struct daemon *d, const struct vi_id *peer)
{
    struct mesh_addr a;
    for (unsigned i = 0; i < FEDERATION_DOMAINS; i++) {
        const struct federation_domain *f = &d->federation->domain[i];
        if (f->used && !f->trust.withdrawn && f->view.version &&
            identity_is_key_of(f->view.rep.ed, peer) && !federation_gone(d, peer))
            return !mesh_addr_parse(&a, f->view.rep.addr) &&
                   !mesh_io_connect(d->mesh, peer, f->view.rep.x, &a);
    }
    return false;
}

bool federation_introduce(struct daemon *d, const struct vi_id *peer)
{
    const struct federation_host *h = federation_host_of(d, peer);
    if (!h)
        return d->federation && introduce_representative(d, peer);
    return h->addr.family && federation_find(d, h->cert.domain) &&
           mesh_io_connect(d->mesh, peer, h->cert.x, &h->addr) == 0;
}

const char *federation_name(const struct daemon *d, const struct vi_id *peer)
{
    static char name[2 * CERT_NAME_MAX + 2];
    const struct federation_host *h = federation_host_of(d, peer);
    if (h)
        snprintf(name, sizeof name, "%s.%s", h->cert.host, h->cert.domain);
    return h ? name : NULL;
}

/* ---- taking part in environments that span domains ---- */

unsigned federation_participants(struct daemon *d, const struct env *e, struct vi_id *out,
                                 unsigned most)
{
    unsigned n = 0;
    for (unsigned i = 0; d->federation && i < d->federation->n_hosts; i++) {
        const struct federation_host *h = &d->federation->hosts[i];
        if (!h->absent && n < most && env_allows(&e->def, h->cert.domain) &&
            presence_names(h->page, e))
            out[n++] = h->id;
    }
    return n;
}

/* ---- views ---- */

/* After a start, the first view may be an old one that some member kept, so its age counts. Later
 * views are newer than the first. */
static bool recent(const struct federation_view *v)
{
    vi_time ago = vi_clock_wall() - (vi_time)v->version;
    return ago < FEDERATION_STALE && ago > -FEDERATION_STALE;
}

/* A member writes the representative's address in digits. Anything else isn't looked up. */
static int read_view(struct federation_view *v, const uint8_t *bytes, size_t len)
{
    struct mesh_addr a;
    int err = decode_signed(federation_view, v, bytes, len);
    if (!err && mesh_addr_parse(&a, v->rep.addr))
        snprintf(v->rep.addr, sizeof v->rep.addr, "-");
    return err;
}

static void take_view(struct daemon *d, const uint8_t *bytes, size_t len)
{
    struct federation_domain *f;
    struct federation_view v;
    bool other;
    struct vi_id key;
    if (read_view(&v, bytes, len))
        return;
    f = federation_find(d, v.summary.domain);
    if (!f)
        return;
    other = memcmp(&f->view.rep, &v.rep, sizeof v.rep) != 0;
    if (v.summary.version > f->view.summary.version && (f->viewed || recent(&v)))
        f->heard = daemon_now();
    f->viewed = true;
    f->view = v;
    federation_domain_key(&key, v.summary.domain);
    if (other)
        daemon_store_put(d, STORE_FEDERATION_VIEW, &key, bytes, len);
    if (other)
        represent_seeds(d);
}

void federation_take(struct daemon *d, unsigned kind, const uint8_t *bytes, size_t len, vi_time age)
{
    if (kind == FEDERATION_RECORD_TRUST)
        federation_take_trust(d, bytes, len);
    else if (kind == FEDERATION_RECORD_TURNS)
        federation_take_turns(d, bytes, len);
    else if (kind == FEDERATION_RECORD_VIEW)
        take_view(d, bytes, len);
    else if (kind == FEDERATION_RECORD_PRESENCE)
        presence_take(d, bytes, len, age);
    else if (kind == FEDERATION_RECORD_STATEMENT)
        federation_take_statement(d, bytes, len, true);
}

void federation_record(struct daemon *d, unsigned kind, const struct vi_id *key)
{
    struct gossip_record r;
    uint8_t b[FEDERATION_RECORD_MAX];
    if (!gossip_record_get(d->gossip, (uint8_t)kind, key, &r) || r.len > sizeof b)
        return;

    memcpy(b, r.bytes, r.len); /* the gossip may free its copy with its next step */
    federation_take(d, kind, b, r.len, r.age);
}

/* ---- our card ---- */

void federation_seed(struct seed *s, const struct cert *c, const struct mesh_addr *a)
{
    memset(s, 0, sizeof *s);
    memcpy(s->ed, c->ed, CERT_KEY);
    memcpy(s->x, c->x, CERT_KEY);
    snprintf(s->addr, sizeof s->addr, "%s", ADDR_TEXT_OF(a));
}

/* If `advertise` has a full host name, the card has that: it stays right when the address changes.
 * Other domains may not know a short name. */
static void card_name(const struct daemon *d, struct seed *s)
{
    struct mesh_addr a;
    const char *name = d->cfg.advertise;
    size_t n = strlen(name);
    if (strchr(name, '.') && n < sizeof s->addr && mesh_addr_parse(&a, name))
        memcpy(s->addr, name, n + 1);
}

/* The card names this host, the representative and its standbys. */
int federation_own_card(struct daemon *d, struct federation_card *card, bool by_name)
{
    struct vi_id who[REPRESENTATIVE_FIRST];
    unsigned n = representative_standbys(&d->federation->rep, who);
    memset(card, 0, sizeof *card);
    snprintf(card->domain, sizeof card->domain, "%s", d->me.cert.domain);
    memcpy(card->authority, trust_newest(d->keyring->trust), CERT_KEY);
    if (net_own_address(d)->family) {
        federation_seed(&card->seed[card->seeds], &d->me.cert, net_own_address(d));
        if (by_name)
            card_name(d, &card->seed[card->seeds]);
        card->seeds++;
    }
    for (unsigned i = 0; i < n && card->seeds < FEDERATION_SEEDS; i++) {
        struct gossip_member m;
        struct mesh_addr a;
        struct cert c;
        if (!gossip_member_find(d->gossip, &who[i], &m) || cert_decode(&c, m.cert, m.cert_len))
            continue;
        net_gossip_addr(&a, &m.addr);
        if (a.family)
            federation_seed(&card->seed[card->seeds++], &c, &a);
    }
    return card->seeds ? 0 : VI_ESTATE;
}

/* ---- opening, turning, closing ---- */

int federation_open(struct daemon *d, char *why, size_t cap)
{
    d->federation = calloc(1, sizeof *d->federation);
    if (!d->federation)
        return vi_fail(VI_ENOMEM, why, cap, "out of memory");
    represent_open(d);
    return 0;
}

void federation_load(struct daemon *d)
{
    struct federation_domain *f;
    struct federation_view v;
    federation_load_trust(d);
    for (struct store_rows r = store_rows(d->store, STORE_FEDERATION_VIEW); store_next(&r);)
        if (!read_view(&v, r.value, r.len) && (f = federation_find(d, v.summary.domain)))
            f->view = v; /* for the address; `heard` stays 0, so the old load isn't used */
    presence_load(d);
    federation_publish_trust(d);
    federation_publish_turns(d);
}

void federation_turn(struct daemon *d, vi_time now)
{
    if (now >= d->federation->tidy_at) {
        d->federation->tidy_at = now + FEDERATION_TIDY;
        presence_tidy(d, now);
        federation_forget_removed(d, d->gossip);
        federation_forget_removed(d, d->federation->gossip);
        federation_restate(d);
        if (d->federation->rep.acting)
            envs_resign_if_due(d, now);
    }
    presence_say(d, now);
    represent_tick(d, now);
}

void federation_close(struct daemon *d)
{
    if (!d->federation)
        return;
    represent_close(d);
    free(d->federation->hosts);
    free(d->federation);
    d->federation = NULL;
}

const char *federation_refuses_env(struct daemon *d, const struct env *e, const char *domain,
                                   uint64_t kb, double pct, char *out, size_t cap)
{
    const struct federation_domain *f = federation_find(d, domain);
    const struct federation_summary *s = f ? &f->view.summary : NULL;
    if (!f)
        return "this domain is not federated with it";
    if (e->protection.on)
        return "the environment is protected, so it stays in this domain";
    if (!env_allows(&e->def, domain))
        return "the environment may not be there; allow it with `violin env allow`";
    if (!f->heard || daemon_now() - f->heard > FEDERATION_STALE)
        return "nothing was heard of it for a minute";
    if (s->memory_free_mib * 1024 < kb) {
        snprintf(out, cap, "it has %llu MiB free, %.0f are needed",
                 (unsigned long long)s->memory_free_mib, (double)kb / 1024);
        return out;
    }

    bool needs_cpus = strcmp(domain, e->def.home) != 0; /* a home takes its guests without */
    if (needs_cpus && (double)s->cpu_pct < (double)s->cpu_used_pct + pct) {
        snprintf(out, cap, "it has %.0f %% of a CPU free, %.0f are needed",
                 fmax(0, (double)s->cpu_pct - (double)s->cpu_used_pct), pct);
        return out;
    }
    return NULL;
}

const struct federation_domain *federation_domain_at(const struct daemon *d, unsigned i)
{
    return &d->federation->domain[i];
}

bool federation_is_one_way(struct daemon *d, const char *domain)
{
    const struct federation_domain *f = federation_find(d, domain);

    return f && f->trust.limits.one_way;
}

bool federation_knows(struct daemon *d, const char *domain)
{
    return federation_find(d, domain) != NULL;
}
