/* Tells other domains in which environments this host takes part, among those that may span
 * domains, and keeps what their hosts tell. An environment stays on its page: while two pages were
 * under way, other hosts would cut it off. */
#include "peer/daemon/federation/internal.h"

#include <string.h>
#include <sys/param.h>

#include "peer/base/index/lists.h"
#include "peer/daemon/federation/abroad.h"

static bool page_names(const struct presence_page *p, const uint8_t tag[ENV_TAG_SIZE])
{
    for (unsigned i = 0; i < p->n; i++)
        if (!memcmp(p->envs[i], tag, ENV_TAG_SIZE))
            return true;
    return false;
}

bool presence_names(const struct presence_page pages[FEDERATION_PAGES], const struct env *e)
{
    for (const struct presence_page *p = pages; p < pages + FEDERATION_PAGES; p++)
        if (page_names(p, e->def.id.b))
            return true;
    return false;
}

static bool is_alike(const struct presence_page *p, unsigned n, const void *envs)
{
    return p->n == n && !memcmp(p->envs, envs, n * sizeof p->envs[0]);
}

/* ---- this host's ---- */

static bool is_to_be_named(const struct daemon *d, const struct env *e)
{
    return (e->def.n_allowed || strcmp(e->def.home, d->me.cert.domain)) && envs_takes_part(e);
}

static void add_tag(struct presence_page *p, const struct env *e)
{
    memcpy(p->envs[p->n++], e->def.id.b, ENV_TAG_SIZE);
}

static void fill_pages(struct daemon *d, struct presence_page pages[FEDERATION_PAGES])
{
    unsigned held[FEDERATION_PAGES] = {0};

    for (struct env *e = envs_first(d); e; e = envs_next(d, e)) {
        if (!is_to_be_named(d, e))
            e->presence_page = 0;
        else if (e->presence_page)
            held[e->presence_page - 1]++;
    }

    _Static_assert(FEDERATION_PAGES * FEDERATION_TAGS >= ENV_MAX, "each environment has a place");
    for (struct env *e = envs_first(d); e; e = envs_next(d, e)) {
        for (unsigned page = 0; !e->presence_page && is_to_be_named(d, e); page++)
            if (held[page] < FEDERATION_TAGS) {
                held[page]++;
                e->presence_page = page + 1;
            }
        if (e->presence_page)
            add_tag(&pages[e->presence_page - 1], e);
    }
}

/* What this host has said before its restart holds for the others until it says otherwise. The
 * gossip tells of a page that the store has lost. */
static bool is_to_be_withdrawn(struct daemon *d, unsigned page)
{
    const struct vi_id key = federation_presence_key(&d->me.id, page);
    struct federation_presence former;
    struct gossip_record r;

    if (d->federation->said[page].version)
        return d->federation->said[page].n > 0;
    if (host_guests_unknown(d) || !host_recovered(d))
        return false;
    return page < d->federation->stored_pages ||
           (gossip_record_get(d->gossip, FEDERATION_RECORD_PRESENCE, &key, &r) &&
            !decode_signed(federation_presence, &former, r.bytes, r.len) && former.n > 0);
}

static void say_page(struct daemon *d, vi_time now, unsigned page, struct presence_page *is)
{
    struct federation *f = d->federation;
    struct federation_presence p = {.addr = *net_own_address(d), .n = is->n, .page = page};
    const struct vi_id key = federation_presence_key(&d->me.id, page);
    struct gossip_record former;
    uint8_t b[FEDERATION_RECORD_MAX];
    size_t len;
    if (cert_encode(&d->me.cert, p.cert, sizeof p.cert, &len))
        return;

    p.cert_len = (unsigned)len;
    memcpy(p.envs, is->envs, sizeof p.envs);
    p.version = MAX((uint64_t)vi_clock_wall(), f->said_version + 1);
    /* A record from before a restart has a greater version if the clock was ahead then. */
    if (gossip_record_get(d->gossip, FEDERATION_RECORD_PRESENCE, &key, &former))
        p.version = MAX(p.version, former.version + 1);

    int n = encode_signed(federation_presence, &p, d->me.ed_sk, b, sizeof b);
    if (n < 0 ||
        net_gossip_record(d, FEDERATION_RECORD_PRESENCE, &key, &d->me.id, p.version, b, (size_t)n))
        return;

    is->version = f->said_version = p.version;
    is->at = now;
    f->said[page] = *is;
    f->said_addr = p.addr;
    f->publish_at = 0;
}

static void store_pages(struct daemon *d)
{
    struct federation *f = d->federation;
    unsigned n = 0;

    for (unsigned page = 0; page < FEDERATION_PAGES; page++)
        if (f->said[page].version ? f->said[page].n : page < f->stored_pages)
            n = page + 1;
    if (n != f->stored_pages &&
        !daemon_store_check(d, store_set_number(d->store, STORED_PRESENCE, n)))
        f->stored_pages = n;
}

void federation_presence_changed(struct daemon *d)
{
    if (d->federation)
        d->federation->says_at = 0;
}

/* Says a page when it or the address changes, and every FEDERATION_PRESENCE. */
void presence_say(struct daemon *d, vi_time now)
{
    struct federation *f = d->federation;
    if (now < f->says_at)
        return;

    struct presence_page pages[FEDERATION_PAGES] = {0};
    const bool has_moved = !mesh_addr_equal(net_own_address(d), &f->said_addr);
    const uint64_t before = f->said_version;

    f->says_at = now + VI_SEC; /* no event tells of a new address, or of a lapsed invitation */
    fill_pages(d, pages);
    for (unsigned page = 0; page < FEDERATION_PAGES; page++) {
        const struct presence_page *said = &f->said[page];
        struct presence_page *is = &pages[page];
        bool is_news = !is_alike(said, is->n, is->envs) || has_moved;

        if (is->n ? is_news || now - said->at >= FEDERATION_PRESENCE : is_to_be_withdrawn(d, page))
            say_page(d, now, page, is);
    }
    if (f->said_version != before)
        store_pages(d);
}

/* ---- other hosts' ---- */

static void forget_page(struct daemon *d, struct federation_host *h, unsigned page)
{
    const struct vi_id key = federation_presence_key(&h->id, page);

    if (h->page[page].version)
        (void)daemon_store_delete(d, STORE_FEDERATION_HOST, &key);
    h->page[page] = (struct presence_page){0};
}

static void forget_pages(struct daemon *d, struct federation_host *h)
{
    for (unsigned page = 0; page < FEDERATION_PAGES; page++)
        forget_page(d, h, page);
}

/* If the table is full, the host that was silent for longest makes room. */
static struct federation_host *add_host(struct daemon *d, const struct vi_id *peer)
{
    struct federation *f = d->federation;
    struct federation_host *h = federation_host_of(d, peer);
    if (h)
        return h;

    if (f->n_hosts == FEDERATION_HOSTS) {
        h = &f->hosts[0];
        for (unsigned i = 1; i < f->n_hosts; i++)
            if (f->hosts[i].at < h->at)
                h = &f->hosts[i];
        forget_pages(d, h);
    } else {
        struct federation_host *all = vi_grown(f->hosts, f->n_hosts, sizeof *all, FEDERATION_HOSTS);
        if (!all)
            return NULL;
        f->hosts = all;
        h = &f->hosts[f->n_hosts++];
    }
    *h = (struct federation_host){.id = *peer, .absent = true};
    return h;
}

void federation_drop_host(struct daemon *d, struct federation_host *h)
{
    struct gossip_event forget = {.kind = GOSSIP_EV_FORGET, .peer = h->id};
    if (!h->absent) {
        bool is_trusted = federation_find(d, h->cert.domain) && !federation_gone(d, &h->id);

        if (d->mesh)
            (is_trusted ? mesh_io_release : mesh_io_forget)(d->mesh, &h->id);
        (void)gossip_step(d->gossip, daemon_now(), &forget);
    }
    h->absent = true;
    if (abroad_has_host(d, NULL, &h->id) && !federation_gone(d, &h->id))
        return;

    forget_pages(d, h);
    *h = d->federation->hosts[--d->federation->n_hosts];
}

static void note_page(struct federation_host *h, const struct federation_presence *p,
                      const struct cert *c)
{
    struct presence_page *page = &h->page[p->page];

    *page = (struct presence_page){.version = p->version, .at = daemon_now(), .n = p->n};
    memcpy(page->envs, p->envs, sizeof page->envs);
    if (p->version < h->version)
        return;

    h->version = p->version;
    h->addr = p->addr;
    h->cert = *c;
}

void presence_load(struct daemon *d)
{
    struct federation_presence p;
    struct federation_host *h;
    struct vi_id id;
    struct cert c;

    d->federation->stored_pages = (unsigned)store_number(d->store, STORED_PRESENCE, 0);
    for (struct store_rows r = store_rows(d->store, STORE_FEDERATION_HOST); store_next(&r);) {
        if (decode_signed(federation_presence, &p, r.value, r.len) ||
            cert_decode(&c, p.cert, p.cert_len))
            continue;

        cert_peer_id(&id, c.ed);
        if ((h = add_host(d, &id)))
            note_page(h, &p, &c);
    }
}

void presence_take(struct daemon *d, const uint8_t *bytes, size_t len, vi_time age)
{
    struct federation_presence p;
    struct vi_id id;
    struct cert c;
    if (decode_signed(federation_presence, &p, bytes, len) || cert_decode(&c, p.cert, p.cert_len))
        return;
    if (net_ours(d, &c)) { /* a representative passes it on soon */
        if (d->federation->publish_at > daemon_now() + VI_SEC)
            d->federation->publish_at = daemon_now() + VI_SEC;
        return;
    }

    cert_peer_id(&id, c.ed);
    struct federation_host *h = p.n ? add_host(d, &id) : federation_host_of(d, &id);
    if (!h)
        return;

    const struct vi_id key = federation_presence_key(&id, p.page);
    if (!is_alike(&h->page[p.page], p.n, p.envs) || !mesh_addr_equal(&p.addr, &h->addr))
        daemon_store_put(d, STORE_FEDERATION_HOST, &key, bytes, len);

    if (h->absent) { /* its other pages are still on their way */
        h->version = 0;
        h->at = daemon_now() - age;
        for (unsigned page = 0; page < FEDERATION_PAGES; page++)
            h->page[page].at = daemon_now();
    }
    h->absent = false;
    h->at = MAX(h->at, daemon_now() - age);
    note_page(h, &p, &c);
    if (h->addr.family)
        (void)mesh_io_connect(d->mesh, &id, h->cert.x, &h->addr);
    envs_participants(d);
}

/* The host has repeated others since, so this host has missed their withdrawal. */
static void forget_stale_pages(struct daemon *d, struct federation_host *h)
{
    for (unsigned page = 0; page < FEDERATION_PAGES; page++)
        if (h->page[page].n && h->at - h->page[page].at > FEDERATION_FORGET) {
            forget_page(d, h, page);
            envs_participants(d);
        }
}

void presence_tidy(struct daemon *d, vi_time now)
{
    for (unsigned i = d->federation->n_hosts; i-- > 0;) {
        struct federation_host *h = &d->federation->hosts[i];

        if (h->absent || now - h->at > FEDERATION_FORGET)
            federation_drop_host(d, h);
        else
            forget_stale_pages(d, h);
    }
}
