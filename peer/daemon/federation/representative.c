/* Represents the domain while this host is chosen for it: runs a second gossip with the other
 * domains' representatives. copying.c connects that one with the domain's own. */
#include "peer/daemon/federation/internal.h"

#include <stdio.h>
#include <string.h>

#include "peer/base/err.h"
#include "peer/base/log.h"
#include "peer/daemon/federation/represent.h"

#define NAMES_EVERY (5 * VI_SEC)

/* ---- who represents the domain ---- */

void federation_meta(const struct daemon *d, uint8_t out[REPRESENTATIVE_META])
{
    representative_meta_encode(&d->federation->meta, out);
}

bool federation_declared(struct daemon *d, const struct vi_id *from)
{
    bool tell;
    if (!d->federation ||
        represent_declared(&d->federation->rep, daemon_now(), d->gossip, from, &tell))
        return false;
    if (tell)
        calls_tell(d->calls, from, CALL_DECLARE, NULL, 0);
    return true;
}

void federation_member_changed(struct daemon *d)
{
    if (d->federation)
        d->federation->ranks_stale = true;
}

void federation_env_changed(struct daemon *d, const struct env *e)
{
    federation_presence_changed(d);
    if (d->federation && e->def.n_allowed && !strcmp(e->def.home, d->me.cert.domain))
        d->federation->publish_at = 0;
}

bool federation_is_representative(const struct gossip_member *m)
{
    struct representative_meta meta;
    representative_meta_decode(&meta, m->meta, m->meta_len);
    return meta.acting;
}

/* ---- the representatives' gossip ---- */

static bool do_admit(void *arg, const struct vi_id *id, const uint8_t key[GOSSIP_KEY],
                     const uint8_t *bytes, size_t len)
{
    struct daemon *d = arg;
    struct cert c;
    if (cert_decode(&c, bytes, len) || memcmp(c.ed, key, CERT_KEY))
        return false;
    if (!strcmp(c.domain, d->me.cert.domain))
        return keyring_admits(d->keyring, &c);
    return federation_find(d, c.domain) && !federation_gone(d, id) &&
           !trust_check(d->keyring->trust, &c, c.not_before) &&
           federation_room_representative(d, id, c.domain);
}

static bool do_accept(void *arg, uint8_t kind, const struct vi_id *key, const struct vi_id *origin,
                      uint64_t version, const uint8_t *bytes, size_t len)
{
    struct daemon *d = arg;
    struct gossip_record in = {.kind = kind,
                               .key = *key,
                               .origin = *origin,
                               .version = version,
                               .bytes = bytes,
                               .len = len};
    if (kind == ENV_RECORD_DEFINITION) {
        bool is_good = envs_good_definition(d, d->federation->gossip, &in);

        d->federation->has_definition |= is_good && !envs_by_id(d, key);
        return is_good;
    }
    if (kind == ENV_RECORD_RULES)
        return envs_good_rules(d, &in);
    if (kind == ENV_RECORD_GRANT)
        return envs_good_grant(d, &in);
    if (kind == ENV_RECORD_MIGRATION)
        return envs_good_migration(d, &in);
    return kind != FEDERATION_RECORD_TRUST && kind != FEDERATION_RECORD_TURNS &&
           kind != FEDERATION_RECORD_VIEW && federation_accept(d, d->federation->gossip, &in);
}

static int put(struct gossip *g, unsigned kind, const struct vi_id *key, const struct vi_id *origin,
               uint64_t version, const uint8_t *bytes, size_t len, vi_time age)
{
    return gossip_put_record(g, daemon_now(), kind, key, origin, version, bytes, len, age);
}

static void begin(struct daemon *d)
{
    struct federation *f = d->federation;
    struct gossip_config c;
    gossip_config_federation(&c);
    if (net_gossip_identify(d, &c))
        return;
    c.initial_incarnation = (uint64_t)store_number(d->store, "federation-incarnation", 0);
    c.max_members = 3 * FEDERATION_DOMAINS;
    c.mortal_kind = FEDERATION_RECORD_PRESENCE;
    c.mortal_life = FEDERATION_FORGET;
    c.admit = do_admit;
    c.accept = do_accept;
    f->gossip = gossip_new(&c, &f->rng, daemon_now());
    if (!f->gossip)
        return;
    f->publish_at = f->view_at = 0;
    daemon_tell(d, EVENT_OF_FEDERATION, d->me.cert.domain, "this host represents %s from now on",
                d->me.cert.domain);
    represent_seeds(d);
}

static void carry_out(struct daemon *d);

static void end(struct daemon *d)
{
    struct gossip_event ev = {.kind = GOSSIP_EV_LEAVE};
    (void)gossip_step(d->federation->gossip, daemon_now(), &ev);
    carry_out(d);
    gossip_free(d->federation->gossip);
    d->federation->gossip = NULL;
    daemon_tell(d, EVENT_OF_FEDERATION, d->me.cert.domain,
                "this host does not represent %s any more", d->me.cert.domain);
}

static void seed_at(struct daemon *d, const struct seed *s, const struct mesh_addr *a)
{
    struct gossip_event ev = {.kind = GOSSIP_EV_SEED};
    struct vi_id id;
    cert_peer_id(&id, s->ed);
    if (vi_id_equal(&id, &d->me.id) || federation_gone(d, &id))
        return;
    (void)mesh_io_connect(d->mesh, &id, s->x, a);
    ev.seed.id = id;
    net_gossip_encode_addr(&ev.seed.addr, a);
    (void)gossip_step(d->federation->gossip, daemon_now(), &ev);
}

/* An address in digits is contacted at once. try_names() does the same with host names. */
static void seed_one(struct daemon *d, const struct seed *s)
{
    struct mesh_addr a;
    if (mesh_addr_parse(&a, s->addr) == 0)
        seed_at(d, s, &a);
}

void federation_self(struct daemon *d, const struct gossip_event *ev)
{
    if (d->federation && d->federation->gossip)
        (void)gossip_step(d->federation->gossip, daemon_now(), ev);
}

static bool has_representative(struct daemon *d, const char *domain)
{
    struct gossip_member m;
    struct cert c;
    size_t pos = 0;
    while (gossip_member_next(d->federation->gossip, &pos, &m))
        if (m.state == GOSSIP_ALIVE && !cert_decode(&c, m.cert, m.cert_len) &&
            !strcmp(c.domain, domain))
            return true;
    return false;
}

/* Looks up the host names of domains of which no representative is known, again and again, and
 * tries all addresses of each name in turn. */
static void try_names(struct daemon *d, vi_time now)
{
    struct federation *f = d->federation;
    if (now < f->names_at)
        return;
    f->names_at = now + NAMES_EVERY;
    f->names_round++;
    for (unsigned i = 0; i < FEDERATION_DOMAINS; i++) {
        struct federation_domain *to = &f->domain[i];
        const struct federation_card *c = &to->trust.with;
        if (!to->used || to->trust.withdrawn || has_representative(d, c->domain))
            continue;
        for (unsigned k = 0; k < c->seeds; k++) {
            struct mesh_addr a[NAMES_ADDRESSES], *next;
            const char *why = "";
            unsigned n = mesh_addr_parse(a, c->seed[k].addr) == 0
                             ? 0
                             : net_addresses(d, c->seed[k].addr, a, &why);
            if (!n && !why) /* the first lookup isn't over */
                f->names_at = now + VI_SEC;
            next = &a[n ? f->names_round % n : 0];
            if (!n || mesh_addr_equal(next, &to->named[k]))
                continue;
            to->named[k] = *next;
            seed_at(d, &c->seed[k], next);
        }
    }
}

void represent_seeds(struct daemon *d)
{
    if (!d->federation->gossip)
        return;
    for (unsigned i = 0; i < FEDERATION_DOMAINS; i++) {
        struct federation_domain *f = &d->federation->domain[i];
        if (!f->used || f->trust.withdrawn || has_representative(d, f->trust.with.domain))
            continue;
        memset(f->named, 0, sizeof f->named);
        d->federation->names_at = 0;
        for (unsigned k = 0; k < f->trust.with.seeds; k++)
            seed_one(d, &f->trust.with.seed[k]);
        if (f->view.version)
            seed_one(d, &f->view.rep);
    }
}

void represent_forget(struct daemon *d, const char *domain)
{
    struct gossip_member m;
    struct cert c;
    size_t pos = 0;
    while (d->federation->gossip && gossip_member_next(d->federation->gossip, &pos, &m)) {
        struct gossip_event ev = {.kind = GOSSIP_EV_FORGET, .peer = m.id};
        if (m.self || cert_decode(&c, m.cert, m.cert_len) || strcmp(c.domain, domain))
            continue;
        if (d->mesh)
            mesh_io_forget(d->mesh, &m.id);
        (void)gossip_step(d->federation->gossip, daemon_now(), &ev);
        pos = 0;
    }
}

/* ---- in ---- */

/* Tells a host of another domain who represents ours, at most four times a second. */
static void redirect(struct daemon *d, const struct vi_id *to)
{
    const struct vi_id *rep = representative_current(&d->federation->rep, daemon_now());
    uint8_t b[SEED_TEXT];
    struct gossip_member m;
    struct mesh_addr a;
    struct seed s;
    struct cert c;
    size_t len;
    if (!rep || daemon_now() - d->federation->redirected_at < VI_SEC / 4 ||
        !gossip_member_find(d->gossip, rep, &m) || m.self || cert_decode(&c, m.cert, m.cert_len))
        return;
    net_gossip_addr(&a, &m.addr);
    if (!a.family)
        return;
    d->federation->redirected_at = daemon_now();
    federation_seed(&s, &c, &a);
    if (codec_encode_len(&federation_redirect_codec, &s, b, sizeof b, &len))
        return;
    calls_tell(d->calls, to, CALL_REDIRECT, b, len);
    if (!federation_needs_session(d, to))
        mesh_io_release(d->mesh, to);
}

/* Is it a host at which this one looks for that domain's representative? */
static bool leads_to(const struct federation_domain *f, const struct vi_id *host)
{
    bool does = f->view.version && identity_is_key_of(f->view.rep.ed, host);
    for (unsigned k = 0; k < f->trust.with.seeds; k++)
        does |= identity_is_key_of(f->trust.with.seed[k].ed, host);
    return does;
}

static bool was_asked(struct daemon *d, const struct federation_domain *f, const struct vi_id *host)
{
    struct gossip_member m;
    bool was = leads_to(f, host) || gossip_member_find(d->federation->gossip, host, &m);
    for (unsigned i = 0; i < FEDERATION_REDIRECTS; i++)
        was |= vi_id_equal(&d->federation->redirect[i], host);
    return was;
}

/* A redirection gives the mesh a key and an address. So it must not be about a host that is known
 * to be of another domain than its sender. */
static bool is_believed(struct daemon *d, const struct vi_id *from, const struct vi_id *about)
{
    const struct federation_host *known = federation_host_of(d, about);
    struct gossip_member m;
    struct cert c, its;
    const struct federation_domain *f =
        net_foreign(d, from, &c) ? federation_find(d, c.domain) : NULL;

    if (!f || !was_asked(d, f, from) || net_is_member(d, about) ||
        (known && strcmp(known->cert.domain, c.domain)))
        return false;
    if (gossip_member_find(d->federation->gossip, about, &m) &&
        !cert_decode(&its, m.cert, m.cert_len) && strcmp(its.domain, c.domain))
        return false;
    for (unsigned i = 0; i < FEDERATION_DOMAINS; i++)
        if (d->federation->domain[i].used && &d->federation->domain[i] != f &&
            leads_to(&d->federation->domain[i], about))
            return false;
    return true;
}

void federation_redirected(struct daemon *d, const struct vi_id *from, const uint8_t *body,
                           size_t len)
{
    struct federation *f = d->federation;
    struct vi_id *old = &f->redirect[f->next_redirect];
    struct gossip_event forget = {.kind = GOSSIP_EV_FORGET, .peer = *old};
    struct gossip_member m;
    struct mesh_addr a;
    struct seed s;
    struct vi_id id;
    if (!f->gossip || codec_decode(&federation_redirect_codec, &s, body, len) ||
        mesh_addr_parse(&a, s.addr))
        return;
    cert_peer_id(&id, s.ed);
    if (!is_believed(d, from, &id))
        return;
    for (unsigned i = 0; i < FEDERATION_REDIRECTS; i++)
        if (vi_id_equal(&f->redirect[i], &id)) {
            seed_one(d, &s);
            return;
        }
    if (!vi_id_is_zero(old) && !gossip_member_find(f->gossip, old, &m))
        (void)gossip_step(f->gossip, daemon_now(), &forget);
    *old = id;
    f->next_redirect = (f->next_redirect + 1) % FEDERATION_REDIRECTS;
    seed_one(d, &s);
}

void federation_message(struct daemon *d, const struct vi_id *from, const uint8_t *data, size_t len)
{
    struct gossip_event ev = {.kind = GOSSIP_EV_DATAGRAM};
    struct cert c;
    if (!d->federation)
        return;
    if (!d->federation->gossip) {
        if (net_foreign(d, from, &c))
            redirect(d, from);
        return;
    }
    ev.datagram.from = *from;
    ev.datagram.data = data;
    ev.datagram.len = len;
    (void)gossip_step(d->federation->gossip, daemon_now(), &ev);
    if (d->federation->has_definition) /* its settings may be in the next datagram */
        represent_take_definitions(d);
    d->federation->has_definition = false;
}

/* ---- out ---- */

static void send_gossip(struct daemon *d, const struct gossip_effect *fx)
{
    struct gossip_member m;
    struct mesh_addr a;
    struct cert c;
    if (mesh_io_send(d->mesh, &fx->id, MESH_CHANNEL_FEDERATION, fx->data, fx->len) != VI_ENOTFOUND)
        return;
    if (!gossip_member_find(d->federation->gossip, &fx->id, &m) ||
        cert_decode(&c, m.cert, m.cert_len))
        return;
    net_gossip_addr(&a, fx->addr.len ? &fx->addr : &m.addr);
    if (a.family && !mesh_io_connect(d->mesh, &fx->id, c.x, &a))
        (void)mesh_io_send(d->mesh, &fx->id, MESH_CHANNEL_FEDERATION, fx->data, fx->len);
}

static void forget_seed(struct daemon *d, const struct seed *s, const struct vi_id *but)
{
    struct gossip_event ev = {.kind = GOSSIP_EV_FORGET};
    struct gossip_member m;
    cert_peer_id(&ev.peer, s->ed);
    if (vi_id_equal(&ev.peer, but) || gossip_member_find(d->federation->gossip, &ev.peer, &m))
        return;
    (void)gossip_step(d->federation->gossip, daemon_now(), &ev);
    if (!federation_needs_session(d, &ev.peer))
        mesh_io_release(d->mesh, &ev.peer);
}

/* Once a domain's representative is found, its other hosts aren't asked again until that one is
 * lost. */
static void forget_seeds(struct daemon *d, const char *domain, const struct vi_id *but)
{
    const struct federation_domain *f = federation_find(d, domain);
    for (unsigned i = 0; f && i < f->trust.with.seeds; i++)
        forget_seed(d, &f->trust.with.seed[i], but);
    if (f && f->view.version)
        forget_seed(d, &f->view.rep, but);
}

static void member_changed(struct daemon *d, const struct gossip_effect *fx)
{
    struct gossip_member m;
    struct cert c;
    if (!gossip_member_find(d->federation->gossip, &fx->id, &m) ||
        cert_decode(&c, m.cert, m.cert_len))
        return;
    if (fx->change == GOSSIP_UP)
        forget_seeds(d, c.domain, &fx->id);
    else if (fx->change == GOSSIP_DOWN || fx->change == GOSSIP_GOODBYE)
        represent_seeds(d);
    if (fx->change == GOSSIP_UP)
        daemon_tell(d, EVENT_OF_FEDERATION, c.domain, "%s represents %s", c.host, c.domain);
    else if (fx->change == GOSSIP_DOWN)
        daemon_tell(d, EVENT_OF_FEDERATION, c.domain, "%s, which represented %s, is dead", c.host,
                    c.domain);
    d->federation->view_at = 0;
}

/* Have this domain's members heard nothing yet, or nothing lately, of the domain that this summary
 * is about? Then it is passed on to them. */
static bool is_news(struct daemon *d, const struct vi_id *key)
{
    const struct federation_domain *f = federation_find_key(d, key);
    return f && !represent_fresh(daemon_now(), f->heard);
}

/* This host uses a new summary at once. The other members get it with the next view. */
static void summary_came(struct daemon *d, const struct vi_id *key)
{
    struct federation_domain *f = federation_find_key(d, key);
    struct gossip_record r;
    struct federation_summary s;
    if (f && f->view.version &&
        gossip_record_get(d->federation->gossip, FEDERATION_RECORD_SUMMARY, key, &r) &&
        !decode_signed(federation_summary, &s, r.bytes, r.len) &&
        s.version > f->view.summary.version) {
        f->view.summary = s;
        f->heard = daemon_now();
    }
}

static void carry_out(struct daemon *d)
{
    static uint8_t bytes[GOSSIP_DATAGRAM_MAX];
    const struct gossip_effect *fx;
    while ((fx = gossip_effect(d->federation->gossip))) {
        struct gossip_effect copy = *fx;
        if (fx->data && fx->len <= sizeof bytes) {
            memcpy(bytes, fx->data, fx->len);
            copy.data = bytes;
        }
        if (copy.kind == GOSSIP_FX_SEND)
            send_gossip(d, &copy);
        else if (copy.kind == GOSSIP_FX_MEMBER)
            member_changed(d, &copy);
        else if (copy.kind == GOSSIP_FX_PERSIST &&
                 store_set_number(d->store, "federation-incarnation", (int64_t)copy.number))
            daemon_warn(d, WARN_STORE, "%s", store_error(d->store));
        else if (copy.kind == GOSSIP_FX_RECORD && copy.record_kind != FEDERATION_RECORD_SUMMARY)
            d->federation->publish_at = 0; /* the next turn copies it */
        else if (copy.kind == GOSSIP_FX_RECORD) {
            if (is_news(d, &copy.id))
                d->federation->view_at = 0;
            summary_came(d, &copy.id);
        }
    }
}

/* ---- summaries ---- */

/* Load and capacity of the whole domain, from its members' summaries. */
static void domain_load(struct daemon *d, struct federation_summary *out)
{
    struct gossip_summary s;
    struct policy_load l;
    struct survey_total t = {0};
    double claimed_pct = 0;
    size_t pos = 0;
    out->knows_serials = 1;
    while (gossip_summary_next(d->gossip, daemon_now(), &pos, &s)) {
        if (!net_is_alive(d, &s.id) || policy_summary_decode(&l, s.bytes, s.len))
            continue; /* a dead host's room can't be used */
        survey_add(&t, &l);
        claimed_pct += place_claimed_pct(&l);
        out->knows_serials &= l.knows_serials || !l.total_kb;
    }
    out->cpu_pct = (uint32_t)t.capacity_pct;
    out->cpu_used_pct = (uint32_t)t.demand_pct;
    out->cpu_claimed_pct = (uint32_t)claimed_pct;
    out->memory_mib = t.total_kb / 1024;
    out->memory_free_mib = t.free_kb / 1024;
}

static void sum_up(struct daemon *d, struct federation_summary *s)
{
    memset(s, 0, sizeof *s);
    snprintf(s->domain, sizeof s->domain, "%s", d->me.cert.domain);
    represent_count(d->gossip, s);
    for (const struct env *e = envs_first(d); e; e = envs_next(d, e))
        s->environments += !strcmp(e->def.home, d->me.cert.domain);
    domain_load(d, s);
}

static void publish_summary(struct daemon *d)
{
    uint8_t b[FEDERATION_SUMMARY_MAX];
    struct federation_summary s;
    struct vi_id key;
    int n;
    sum_up(d, &s);
    federation_domain_key(&key, s.domain);
    s.version = represent_version(d->federation->gossip, &key, (uint64_t)vi_clock_wall());
    n = encode_signed(federation_summary, &s, d->me.ed_sk, b, sizeof b);
    if (n > 0)
        (void)put(d->federation->gossip, FEDERATION_RECORD_SUMMARY, &key, &d->me.id, s.version, b,
                  (size_t)n, 0);
}

/* Tells our members what is known of the domain that m represents. */
static void publish_view(struct daemon *d, const struct gossip_member *m, const struct cert *c)
{
    struct federation_domain *f = federation_find(d, c->domain);
    struct federation_view v;
    uint8_t b[FEDERATION_RECORD_MAX];
    struct mesh_addr a;
    struct vi_id key;
    int n;
    if (!f)
        return;
    federation_domain_key(&key, c->domain);
    represent_view(d->federation->gossip, &key, c->domain, (uint64_t)vi_clock_wall(),
                   f->view.version, &v);
    net_gossip_addr(&a, &m->addr);
    federation_seed(&v.rep, c, &a);
    snprintf(v.representative_host, sizeof v.representative_host, "%s", c->host);
    n = encode_signed(federation_view, &v, d->me.ed_sk, b, sizeof b);
    if (n > 0 &&
        !put(d->gossip, FEDERATION_RECORD_VIEW, &key, &d->me.id, v.version, b, (size_t)n, 0))
        federation_take(d, FEDERATION_RECORD_VIEW, b, (size_t)n, 0);
}

/* After a cut link a representative stands aside, and refutes no suspicion for a minute or more. It
 * does its work all the same, unlike a stand-in that has left again. */
static bool replaces_one_that_is_gone(struct daemon *d, const char *domain)
{
    const struct federation_domain *f = federation_find(d, domain);
    struct gossip_member known;
    struct vi_id id;
    if (!f || !f->view.version || has_representative(d, domain))
        return false;

    cert_peer_id(&id, f->view.rep.ed);
    return !gossip_member_find(d->federation->gossip, &id, &known) || !member_may_live(&known);
}

static void publish_views(struct daemon *d)
{
    struct gossip_member m;
    struct cert c;

    for (size_t pos = 0; gossip_member_next(d->federation->gossip, &pos, &m);) {
        if (m.self || cert_decode(&c, m.cert, m.cert_len) || !strcmp(c.domain, d->me.cert.domain))
            continue;
        if (m.state == GOSSIP_ALIVE ||
            (m.state == GOSSIP_SUSPECT && replaces_one_that_is_gone(d, c.domain)))
            publish_view(d, &m, &c);
    }
}

/* ---- the turn ---- */

/* The gossip's timers turn the loop often enough for these looks. */
static bool has_news(struct daemon *d, vi_time now)
{
    struct federation_summary s;
    struct vi_id key;
    if (now < d->federation->look_at)
        return false;

    d->federation->look_at = now + REPRESENT_LOOK;
    sum_up(d, &s);
    federation_domain_key(&key, s.domain);
    return represent_is_news(d->federation->gossip, &key, &s);
}

static void represent(struct daemon *d, vi_time now)
{
    struct federation *f = d->federation;
    struct gossip_event tick = {.kind = GOSSIP_EV_TICK};
    try_names(d, now);
    if (gossip_deadline(f->gossip) <= now)
        (void)gossip_step(f->gossip, now, &tick);
    if (now >= f->publish_at || has_news(d, now)) {
        f->publish_at = now + FEDERATION_PUBLISH;
        publish_summary(d);
        represent_copy(d);
    }
    if (now >= f->view_at) {
        f->view_at = now + FEDERATION_VIEW;
        publish_views(d);
    }
    carry_out(d);
}

void represent_tick(struct daemon *d, vi_time now)
{
    struct federation *f = d->federation;
    struct vi_id to[REPRESENTATIVE_FIRST];
    if (f->ranks_stale) {
        f->ranks_stale = false;
        represent_rank(&f->rep, now, d->gossip, &d->me.id, &f->meta);
    }
    if (representative_tick(&f->rep, now))
        for (unsigned n = representative_standbys(&f->rep, to); n > 0; n--)
            calls_tell(d->calls, &to[n - 1], CALL_DECLARE, NULL, 0);
    f->ranks_stale |= represent_say(&f->rep, now, d->gossip, &f->meta);
    if (f->rep.acting && !f->gossip && federation_any(d))
        begin(d);
    else if (f->gossip && (!f->rep.acting || !federation_any(d)))
        end(d);
    if (f->gossip)
        represent(d, now);
}

vi_time federation_deadline(const struct daemon *d)
{
    const struct federation *f = d->federation;
    vi_time t = representative_deadline(&f->rep);
    if (f->gossip) {
        vi_time g = gossip_deadline(f->gossip);
        t = g < t ? g : t;
        t = f->publish_at < t ? f->publish_at : t;
        t = f->view_at < t ? f->view_at : t;
    }
    return t;
}

void represent_open(struct daemon *d)
{
    vi_rng_seed_from_kernel(&d->federation->rng);
    d->federation->meta.started = (uint32_t)(vi_clock_wall() / VI_SEC);
    d->federation->ranks_stale = true;
    representative_init(&d->federation->rep, &d->me.id, daemon_now());
}

void represent_close(struct daemon *d)
{
    gossip_free(d->federation->gossip);
    d->federation->gossip = NULL;
}

void federation_leave(struct daemon *d)
{
    if (d->federation->gossip)
        end(d);
}

const struct vi_id *federation_representative(struct daemon *d)
{
    return representative_current(&d->federation->rep, daemon_now());
}

bool federation_represents(const struct daemon *d)
{
    return d->federation->gossip != NULL;
}
