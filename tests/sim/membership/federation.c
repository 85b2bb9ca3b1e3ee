/* A federation in a simulated world. See federation.h. */
#include "tests/sim/membership/federation.h"

#include <stdlib.h>
#include <string.h>

#include "tests/sim/host/member.h"

#define SUMMARY_KIND   3
#define CONTACTS_KIND  4
#define SUMMARY_EVERY  (10 * VI_SEC)
#define CONTACTS       8
#define FEDERATION_TAG "federation"

enum tag { TO_DOMAIN, TO_FEDERATION, DECLARATION, REDIRECT };

struct federation {
    struct federation_config cfg;
    struct world *w;
    struct directory directory;
    struct gossip_pool *pool;
};

struct host {
    struct member m; /* first, so that its hooks find the host */
    struct federation *f;
    vi_time publish_at;
};

static unsigned total(const struct federation *f)
{
    return f->cfg.domains * f->cfg.members;
}

/* ---- the member's hooks ---- */

static bool accepted(void *arg, uint8_t kind, const struct vi_id *key, const struct vi_id *origin,
                     uint64_t version, const uint8_t *bytes, size_t len)
{
    (void)arg, (void)key, (void)origin, (void)version, (void)bytes;
    return (kind == SUMMARY_KIND && len <= 512) || (kind == CONTACTS_KIND && len <= CONTACTS * 4);
}

static void configure(struct gossip_config *c)
{
    c->accept = accepted;
}

static void post(struct member *m, enum tag tag, const struct vi_id *to, const void *data,
                 size_t len)
{
    uint8_t buf[1 + GOSSIP_DATAGRAM_MAX];

    buf[0] = (uint8_t)tag;
    if (len)
        memcpy(buf + 1, data, len);
    world_send(((struct host *)m)->f->w, m->n, directory_find(m->directory, to), buf, len + 1);
}

static void effect(struct member *m, bool fed, const struct gossip_effect *fx)
{
    if (fx->kind == GOSSIP_FX_SEND)
        post(m, fed ? TO_FEDERATION : TO_DOMAIN, &fx->id, fx->data, fx->len);
}

static void declare(struct member *m, const struct vi_id *to)
{
    post(m, DECLARATION, to, NULL, 0);
}

static void redirect(struct member *m, const struct vi_id *to, const struct vi_id *rep)
{
    post(m, REDIRECT, to, rep->b, sizeof rep->b);
}

static const struct member_hooks hooks = {effect, declare, redirect, configure};

/* ---- representing ---- */

static void contacts_in(struct host *h, vi_time now)
{
    struct gossip_record rec;
    size_t pos = 0;

    while (gossip_record_next(h->m.gossip, &pos, &rec)) {
        if (rec.kind != CONTACTS_KIND)
            continue;
        for (size_t k = 0; k + 4 <= rec.len; k += 4) {
            unsigned to;

            memcpy(&to, rec.bytes + k, 4);
            if (to < total(h->f))
                member_seed(&h->m, h->m.fed, to, now);
        }
    }
}

static void begin_acting(struct host *h, vi_time now)
{
    unsigned d = h->m.domain, next = (d + 1) % h->f->cfg.domains;

    if (next != d)
        member_seed(&h->m, h->m.fed, next * h->f->cfg.members, now);
    if (d)
        member_seed(&h->m, h->m.fed, 0, now);
    contacts_in(h, now);
    h->publish_at = now;
}

static void put(struct host *h, struct gossip *g, uint8_t kind, const void *bytes, size_t len,
                vi_time now)
{
    struct vi_id key;
    unsigned d = h->m.domain;

    vi_id_hash(&key, FEDERATION_TAG, &d, sizeof d, NULL, 0);
    (void)gossip_put_record(g, now, kind, &key, &h->f->directory.of[h->m.n].id, (uint64_t)now,
                            bytes, len, 0);
}

/* The domain's summary to the others, and whom we know of them to our own domain. */
static void publish(struct host *h, vi_time now)
{
    uint8_t summary[300] = {0};
    unsigned to[CONTACTS], n = 0;
    struct gossip_member m;
    size_t pos = 0;

    if (now < h->publish_at)
        return;
    h->publish_at = now + SUMMARY_EVERY;
    put(h, h->m.fed, SUMMARY_KIND, summary, sizeof summary, now);
    while (n < CONTACTS && gossip_member_next(h->m.fed, &pos, &m))
        if (!m.self && m.state == GOSSIP_ALIVE)
            to[n++] = directory_find(&h->f->directory, &m.id);
    if (n)
        put(h, h->m.gossip, CONTACTS_KIND, to, n * sizeof to[0], now);
}

static void represent(struct host *h, vi_time now)
{
    member_elect(&h->m, now);
    if (member_represent(&h->m, h->m.rep.acting, now))
        begin_acting(h, now);
    if (h->m.fed)
        publish(h, now);
    member_carry_out(&h->m);
}

/* ---- nodes ----------------------------------------------------------------------------------- */

static void *start(void *arg, unsigned n, vi_time now)
{
    struct federation *f = arg;
    struct host *h = zeroed(1, sizeof *h);
    unsigned domain = n / f->cfg.members, first = domain * f->cfg.members;

    h->f = f;
    h->m = (struct member){
        .hooks = &hooks, .directory = &f->directory, .pool = f->pool, .n = n, .domain = domain};
    member_open(&h->m, now);
    if (f->cfg.members > 1)
        member_seed(&h->m, h->m.gossip, n == first ? first + 1 : first, now);
    represent(h, now);
    return h;
}

static void stop(void *node)
{
    member_close(node);
    free(node);
}

static void deliver(void *node, vi_time now, unsigned from, const uint8_t *data, size_t len)
{
    struct host *h = node;
    const struct vi_id *id = &h->f->directory.of[from].id;

    if (data[0] == DECLARATION)
        member_declared(&h->m, id, now);
    else if (data[0] == REDIRECT)
        member_redirected(&h->m, data + 1, len - 1, now);
    else if (data[0] == TO_FEDERATION || from / h->f->cfg.members == h->m.domain)
        member_receive(&h->m, data[0] == TO_FEDERATION, id, data + 1, len - 1, now);
    represent(h, now);
}

static void tick(void *node, vi_time now)
{
    member_tick(node, now);
    represent(node, now);
}

static vi_time deadline(const void *node)
{
    const struct host *h = node;

    return sooner(member_deadline(&h->m), h->m.fed ? h->publish_at : VI_NEVER);
}

/* ---- the lot --------------------------------------------------------------------------------- */

struct federation *federation_new(const struct federation_config *cfg)
{
    struct federation *f = zeroed(1, sizeof *f);
    struct world_config wc = {.seed = cfg->seed,
                              .nodes = cfg->domains * cfg->members,
                              .net = cfg->net,
                              .ops = {start, stop, deliver, tick, deadline},
                              .arg = f};

    f->cfg = *cfg;
    f->pool = must_have(gossip_pool_new());
    f->w = world_new(&wc);
    directory_open(&f->directory, cfg->seed, total(f), VI_ID_SIZE);
    return f;
}

void federation_free(struct federation *f)
{
    world_free(f->w);
    gossip_pool_free(f->pool);
    directory_close(&f->directory);
    free(f);
}

struct world *federation_world(struct federation *f)
{
    return f->w;
}

bool federation_acts(struct federation *f, unsigned n)
{
    const struct host *h = world_node(f->w, n);

    return h && h->m.rep.acting;
}

unsigned federation_acting(struct federation *f, unsigned domain, unsigned *who)
{
    unsigned n = 0;

    for (unsigned k = 0; k < f->cfg.members; k++) {
        unsigned at = domain * f->cfg.members + k;
        const struct host *h = world_node(f->w, at);

        if (h && h->m.rep.acting) {
            n++;
            *who = at;
        }
    }
    return n;
}

static bool is_agreed(struct federation *f)
{
    struct agreement representatives = {0};

    for (unsigned d = 0; d < f->cfg.domains; d++) {
        struct agreement members = {0};
        const struct host *h;
        unsigned who = 0;

        for (unsigned k = 0; k < f->cfg.members; k++) {
            h = world_node(f->w, d * f->cfg.members + k);
            agreement_add(&members, h ? h->m.gossip : NULL);
        }
        if (!members.cores)
            continue;
        if (!agreement_holds(&members) || federation_acting(f, d, &who) != 1)
            return false;

        h = world_node(f->w, who);
        if (!h->m.fed)
            return false;
        agreement_add(&representatives, h->m.fed);
    }
    return agreement_holds(&representatives);
}

bool federation_settle(struct federation *f, vi_time most)
{
    WORLD_AWAIT(f->w, 250 * VI_MSEC, most, is_agreed(f));
    return is_agreed(f);
}

bool federation_known(struct federation *f, unsigned who)
{
    for (unsigned d = 0; d < f->cfg.domains; d++) {
        struct gossip_member m;
        unsigned at = who;
        const struct host *h;

        if (!federation_acting(f, d, &at) || at == who)
            continue;
        h = world_node(f->w, at);
        if (!h->m.fed || !gossip_member_find(h->m.fed, &f->directory.of[who].id, &m) ||
            m.state != GOSSIP_ALIVE)
            return false;
    }
    return true;
}

double federation_summaries(struct federation *f, vi_time most)
{
    unsigned have = 0;

    for (unsigned d = 0; d < f->cfg.domains; d++) {
        struct gossip_record rec;
        size_t pos = 0;
        unsigned who;
        const struct host *h;

        if (!federation_acting(f, d, &who))
            continue;
        h = world_node(f->w, who);
        while (h->m.fed && gossip_record_next(h->m.fed, &pos, &rec))
            have += rec.kind == SUMMARY_KIND && world_now(f->w) - (vi_time)rec.version < most;
    }
    return (double)have / f->cfg.domains / f->cfg.domains;
}
