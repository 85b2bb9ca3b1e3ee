/* The core's entry points: events and the passing of time. It also has the settings for a domain
 * and for a federation. */
#include "gossip/internal.h"

#include <stdlib.h>
#include <string.h>

/* ---- configuration --------------------------------------------------------------------------- */

#define RECORDS           8192
#define RECORDS_OF_A_HOST 3 /* two lists of its environments, and its presence in a federation */

void gossip_config_domain(struct gossip_config *c)
{
    *c = (struct gossip_config){
        .probe_interval = VI_SEC,
        .timeout_min = 100 * VI_MSEC,
        .timeout_max = 500 * VI_MSEC,
        .indirect = 3,
        .health_max = 8,
        .alpha = 2,
        .beta = 6,
        .confirmations = 3,
        .buddy = true,
        .gossip_interval = 200 * VI_MSEC,
        .gossip_fanout = 3,
        .retransmit = 4,
        .sync_interval = 10 * VI_SEC,
        .lost_every = 4,
        .store_interval = VI_SEC,
        .store_datagrams = 3,
        .lag_limit = 250 * VI_MSEC,
        .silence = 3 * VI_SEC,
        .silence_most = 15 * VI_SEC,
        .aside_failures = 3,
        .aside_answers = 16,
        .dead_keep = 24 * VI_HOUR,
        .max_members = GOSSIP_MEMBERS_MAX,
        .max_records = RECORDS + RECORDS_OF_A_HOST * GOSSIP_MEMBERS_MAX,
        .max_per_origin = 2048,
    };
}

void gossip_config_federation(struct gossip_config *c)
{
    gossip_config_domain(c);
    c->probe_interval = 3 * VI_SEC;
    c->timeout_min = c->timeout_max = 1500 * VI_MSEC;
    c->max_records = RECORDS;
    c->alpha = 4;
    c->gossip_interval = 500 * VI_MSEC;
    c->gossip_fanout = 4;
    c->sync_interval = 15 * VI_SEC;
    c->lost_every = 2;
    c->store_interval = 2 * VI_SEC;
    c->silence = 9 * VI_SEC;
    c->silence_most = 45 * VI_SEC;
}

static bool config_ok(const struct gossip_config *c)
{
    struct vi_id id;

    vi_id_hash(&id, "violin peer", c->key, GOSSIP_KEY, NULL, 0);
    return vi_id_equal(&id, &c->id) && c->addr.len <= GOSSIP_ADDR_MAX &&
           memchr(c->name, 0, sizeof c->name) && c->meta_len <= GOSSIP_META_MAX &&
           c->cert_len <= GOSSIP_CERT_MAX && c->initial_incarnation < UINT64_MAX / 2 &&
           c->probe_interval >= 10 * VI_MSEC && c->timeout_min > 0 &&
           c->timeout_max >= c->timeout_min && c->timeout_max <= c->probe_interval &&
           c->indirect <= GOSSIP_HELPERS && c->health_max <= 64 && c->alpha >= 1 && c->beta >= 1 &&
           c->confirmations < GOSSIP_ACCUSERS && c->gossip_interval > 0 && c->gossip_fanout >= 1 &&
           c->gossip_fanout <= 16 && c->retransmit >= 1 && c->sync_interval > 0 &&
           c->lost_every >= 1 && c->store_interval > 0 && c->store_datagrams >= 1 &&
           c->lag_limit > 0 &&
           (!c->mortal_kind || (c->mortal_life > 0 && c->mortal_life <= VI_HOUR)) &&
           c->max_members >= 2 && c->max_members <= 1000000 && c->sign && c->verify && c->admit;
}

/* ---- life ------------------------------------------------------------------------------------ */

static int add_self(struct gossip *g)
{
    struct gossip_statement st = {.id = g->cfg.id, .incarnation = g->cfg.initial_incarnation};
    static const uint8_t none[GOSSIP_SIG];
    struct gossip_word *w;

    st.name_len = (uint8_t)strlen(g->cfg.name);
    memcpy(st.name, g->cfg.name, st.name_len);
    w = gossip_word_new(g, &st, none, g->cfg.key, g->cfg.cert, g->cfg.cert_len);
    if (!w || gossip_member_add(g, w, GOSSIP_ALIVE) != GOSSIP_SELF)
        return VI_ENOMEM;
    return gossip_self_word(g, 0, false);
}

struct gossip *gossip_new(const struct gossip_config *cfg, struct vi_rng *rng, vi_time now)
{
    struct gossip *g;

    if (!config_ok(cfg))
        return NULL;
    g = calloc(1, sizeof *g);
    if (!g)
        return NULL;
    g->cfg = *cfg;
    g->rng = rng;
    g->now = g->last_rx = g->awake_since = now;
    g->reserved = cfg->initial_incarnation;
    g->seq = (uint32_t)vi_rng_u64(rng);
    g->join_gap = 500 * VI_MSEC;
    g->next_probe_at = now + (vi_time)(vi_rng_unit(rng) * (double)cfg->probe_interval);
    g->next_gossip = now;
    g->next_sync = now + (vi_time)(vi_rng_unit(rng) * (double)cfg->sync_interval);
    g->next_store = now + (vi_time)(vi_rng_unit(rng) * (double)cfg->store_interval);
    g->next_join = now;
    gossip_members_init(g);
    gossip_store_init(g);
    if (add_self(g)) {
        gossip_free(g);
        return NULL;
    }
    return g;
}

void gossip_free(struct gossip *g)
{
    if (!g)
        return;
    gossip_fx_free(g);
    gossip_store_free(g);
    gossip_members_free(g);
    free(g);
}

/* ---- time ------------------------------------------------------------------------------------ */

vi_time gossip_deadline(const struct gossip *g)
{
    vi_time t = VI_NEVER;

    if (g->gone)
        return VI_NEVER;
    if (g->left)
        return g->next_gossip;
    t = vi_earlier(gossip_probe_deadline(g),
                   vi_earlier(gossip_relay_deadline(g), gossip_doubt_deadline(g)));
    if (g->norder)
        t = vi_earlier(t, g->next_store);
    if (g->norder && g->rumours)
        t = vi_earlier(t, g->next_gossip);
    if (g->norder || g->nseeds || g->members > 1)
        t = vi_earlier(t, g->next_sync);
    if (!g->norder && g->nseeds)
        t = vi_earlier(t, g->next_join);
    return t;
}

#define GOODBYES 3

static void leave_tick(struct gossip *g)
{
    struct gossip_effect fx = {.kind = GOSSIP_FX_GONE};
    uint32_t to[16];
    unsigned n;

    if (g->gone || g->now < g->next_gossip)
        return;
    g->next_gossip = g->now + g->cfg.gossip_interval;
    n = g->leaving ? gossip_pick(g, NULL, 8, to) : 0;
    for (unsigned k = 0; k < n; k++) {
        uint8_t buf[GOSSIP_DATAGRAM_MAX];
        struct gossip_out o;

        gossip_send_own_records(g, to[k]);
        gossip_begin(g, &o, buf, GOSSIP_GOSSIP);
        gossip_put_about(g, &o, GOSSIP_SELF);
        gossip_piggyback(g, &o, to[k]);
        gossip_send(g, gossip_id(&g->m[to[k]]), &g->m[to[k]].word->st.addr, &o);
    }
    if (g->leaving && --g->leaving && n)
        return;
    if (gossip_fx_reserve(g, 1))
        return;
    g->gone = true;
    gossip_fx_push(g, &fx);
}

static void tick(struct gossip *g)
{
    if (g->left) {
        leave_tick(g);
        return;
    }
    gossip_aside_tick(g);
    gossip_probe_tick(g);
    gossip_relay_tick(g);
    gossip_doubt_tick(g);
    if (g->norder && g->rumours && g->now >= g->next_gossip)
        gossip_gossip_tick(g);
    if (g->norder && g->now >= g->next_store)
        gossip_store_tick(g);
    if (!g->norder && g->nseeds && g->now >= g->next_join)
        gossip_join_tick(g);
    if (g->now >= g->next_sync)
        gossip_sync_tick(g);
}

/* ---- datagrams ------------------------------------------------------------------------------- */

/* The parts of a datagram that are read before its items, but handled after them. */
struct body {
    enum gossip_type type;
    uint32_t seq;
    struct vi_id target;
    struct gossip_cur at; /* HASH: where its fields begin; they are read once the items are known */
};

static void skip(struct gossip_cur *c, size_t len)
{
    gossip_get(c, len);
}

static bool read_body(struct gossip_cur *c, struct body *b)
{
    if (b->type == GOSSIP_PING || b->type == GOSSIP_ACK || b->type == GOSSIP_NACK ||
        b->type == GOSSIP_PING_REQ)
        b->seq = gossip_get_u32(c);
    if (b->type == GOSSIP_PING_REQ)
        gossip_get_id(c, &b->target);
    b->at = *c;
    if (b->type == GOSSIP_HASH)
        skip(c, 4 + VI_ID_SIZE);
    return !c->bad;
}

static void answer_body(struct gossip *g, const struct vi_id *from, struct body *b)
{
    uint32_t i = gossip_find(g, from);

    switch (b->type) {
    case GOSSIP_PING: gossip_on_ping(g, from, b->seq); break;
    case GOSSIP_PING_REQ: gossip_on_ping_req(g, from, b->seq, &b->target); break;
    case GOSSIP_ACK: gossip_on_ack(g, from, b->seq); break;
    case GOSSIP_NACK: gossip_on_nack(g, from, b->seq); break;
    case GOSSIP_JOIN: gossip_on_join(g, from); break;
    case GOSSIP_PULL: gossip_on_pull(g, from, &b->at); break;
    case GOSSIP_HASH:
        if (i != GOSSIP_NONE)
            gossip_on_hash(g, i, &b->at);
        break;
    default: break;
    }
}

/* Handles messages without items. Only members may send these. */
static void lists(struct gossip *g, uint32_t i, struct body *b)
{
    if (b->type == GOSSIP_BUCKETS)
        gossip_on_buckets(g, i, &b->at);
    else if (b->type == GOSSIP_LIST)
        gossip_on_list(g, i, &b->at);
    else if (b->type == GOSSIP_DIGEST)
        gossip_on_digest(g, i, &b->at);
    else if (b->type == GOSSIP_VALUES)
        gossip_on_values(g, i, &b->at);
    else if (b->type == GOSSIP_WANT)
        gossip_on_want(g, i, &b->at);
    g->count.rx_malformed += b->at.bad;
}

static void datagram(struct gossip *g, const struct vi_id *from, const uint8_t *data, size_t len)
{
    struct body b = {0};
    bool full = false;
    struct gossip_cur c;
    uint32_t i;

    gossip_cur_init(&c, data, len);
    g->count.rx++;
    g->count.rx_bytes += len;
    if (gossip_get_u8(&c) != GOSSIP_WIRE || len > GOSSIP_DATAGRAM_MAX) {
        g->count.rx_version++;
        return;
    }
    b.type = (enum gossip_type)gossip_get_u8(&c);
    if (b.type < GOSSIP_PING || b.type > GOSSIP_WANT || !read_body(&c, &b)) {
        g->count.rx_malformed++;
        return;
    }
    g->last_rx = g->now;
    i = gossip_find(g, from);
    if (i != GOSSIP_NONE)
        g->m[i].heard = g->now;
    if (b.type < GOSSIP_BUCKETS)
        gossip_items(g, from, &c, &full);
    i = gossip_find(g, from);
    if (i == GOSSIP_NONE) {
        g->count.rx_unknown++;
        if (!full)
            /* Ask who it is. If it was refused before, its full statement doesn't make us ask
             * again. */
            gossip_want(g, from, from->b);
    } else if (b.type >= GOSSIP_BUCKETS && b.type != GOSSIP_PULL && gossip_is_up(&g->m[i])) {
        lists(g, i, &b);
        return;
    } else if (!gossip_is_up(&g->m[i]) || g->m[i].state == GOSSIP_SUSPECT) {
        gossip_tell(g, i);
    }
    answer_body(g, from, &b);
}

/* ---- the owner's events ---------------------------------------------------------------------- */

static int leave(struct gossip *g)
{
    int err = gossip_self_word(g, 0, true);

    if (err)
        return err;
    g->left = true;
    g->leaving = GOODBYES;
    g->next_gossip = g->now;
    leave_tick(g);
    return 0;
}

/* Nothing was heard since the last good-bye, as if the loop had stood still. */
static int come_back(struct gossip *g)
{
    int err = gossip_self_word(g, 0, false);

    if (err)
        return err;
    g->left = g->gone = false;
    gossip_lagged(g, g->now - g->next_gossip);
    g->awake_since = g->now;
    return 0;
}

static int set_self(struct gossip *g, const struct gossip_event *ev)
{
    if ((ev->self.addr && ev->self.addr->len > GOSSIP_ADDR_MAX) ||
        (ev->self.meta && ev->self.meta_len > GOSSIP_META_MAX) ||
        (ev->self.cert && ev->self.cert_len > GOSSIP_CERT_MAX))
        return VI_EINVAL;
    if (ev->self.addr)
        g->cfg.addr = *ev->self.addr;
    if (ev->self.meta) {
        memcpy(g->cfg.meta, ev->self.meta, ev->self.meta_len);
        g->cfg.meta_len = ev->self.meta_len;
    }
    if (ev->self.cert) {
        memcpy(g->cfg.cert, ev->self.cert, ev->self.cert_len);
        g->cfg.cert_len = ev->self.cert_len;
    }
    return gossip_self_word(g, 0, false);
}

static int set_record(struct gossip *g, const struct gossip_event *ev)
{
    struct gossip_entry e = {.kind = ev->record.kind,
                             .key = ev->record.key,
                             .origin = ev->record.origin,
                             .version = ev->record.version,
                             .len = ev->record.len,
                             .born = g->now - ev->record.age};
    bool changed;

    if (!e.kind || !e.len || e.len > GOSSIP_RECORD_MAX || ev->record.age < 0 ||
        gossip_store_over(g, &e))
        return VI_EINVAL;

    int err = gossip_store_put(g, &e, ev->record.bytes, &changed);
    if (!err && changed && !ev->record.age && vi_id_equal(&e.origin, &g->cfg.id))
        gossip_announce(g, gossip_store_find(g, e.kind, &e.key));
    return err;
}

static int forget(struct gossip *g, const struct vi_id *id)
{
    uint32_t i = gossip_find(g, id);

    if (i == GOSSIP_SELF)
        return VI_EINVAL;
    gossip_store_drop_origin(g, id);
    for (unsigned k = 0; k < g->nseeds; k++)
        if (vi_id_equal(&g->seed[k].id, id)) {
            g->seed[k] = g->seed[--g->nseeds];
            break;
        }
    if (i == GOSSIP_NONE)
        return VI_ENOTFOUND;
    gossip_member_remove(g, i);
    return 0;
}

/* Requests the certificates of members whose statement is newer than the certificate that we
 * have. */
static void recheck(struct gossip *g)
{
    for (uint32_t i = GOSSIP_SELF + 1; i < g->n; i++) {
        const struct gossip_word *w = g->m[i].word;

        if (w && gossip_is_up(&g->m[i]) && gossip_cert_tag(w->cert, w->cert_len) != w->st.cert_tag)
            gossip_want(g, &w->st.id, w->st.id.b);
    }
}

static void hint(struct gossip *g, const struct vi_id *id, bool reachable)
{
    uint32_t i = gossip_find(g, id);

    if (i == GOSSIP_NONE && reachable)
        gossip_seed_reached(g, id);
    if (i == GOSSIP_NONE || i == GOSSIP_SELF)
        return;
    if (!reachable)
        g->hint = *id;
    else if (!gossip_is_up(&g->m[i]))
        gossip_send_hash(g, i); /* together with what we believe of it */
}

static int own_event(struct gossip *g, const struct gossip_event *ev)
{
    if (g->left)
        return ev->kind == GOSSIP_EV_RETURN ? come_back(g) : VI_ESTATE;
    switch (ev->kind) {
    case GOSSIP_EV_REACHABLE:
    case GOSSIP_EV_UNREACHABLE: hint(g, &ev->peer, ev->kind == GOSSIP_EV_REACHABLE); return 0;
    case GOSSIP_EV_SEED:
        if (ev->seed.addr.len > GOSSIP_ADDR_MAX)
            return VI_EINVAL;
        return gossip_seed_add(g, &ev->seed.id, &ev->seed.addr);
    case GOSSIP_EV_LEAVE: return leave(g);
    case GOSSIP_EV_SET_SELF: return set_self(g, ev);
    case GOSSIP_EV_SET_SUMMARY:
        if (ev->summary.len > GOSSIP_SUMMARY_MAX)
            return VI_EINVAL;
        return gossip_store_set_summary(g, ev->summary.bytes, ev->summary.len);
    case GOSSIP_EV_SET_RECORD: return set_record(g, ev);
    case GOSSIP_EV_FORGET: return forget(g, &ev->peer);
    case GOSSIP_EV_REFRESH: return gossip_refresh(g, &ev->peer);
    case GOSSIP_EV_RECHECK: recheck(g); return 0;
    default: return VI_EINVAL;
    }
}

/* The core sees that its own deadline is long past, and the owner may tell the same delay, perhaps
 * only after datagrams that came meanwhile. If it counted twice, nobody would be probed for as long
 * again. */
static void stood_still(struct gossip *g, vi_time lag)
{
    if (lag > g->now - g->awake_since)
        lag = g->now - g->awake_since;
    if (lag <= g->cfg.lag_limit || g->left)
        return;
    gossip_lagged(g, lag);
    g->awake_since = g->now;
}

int gossip_step(struct gossip *g, vi_time now, const struct gossip_event *ev)
{
    vi_time due = gossip_deadline(g);

    if (now > g->now)
        g->now = now;
    if (due != VI_NEVER)
        stood_still(g, g->now - due);
    switch (ev->kind) {
    case GOSSIP_EV_TICK: tick(g); return 0;
    case GOSSIP_EV_DATAGRAM:
        if (!g->left && !vi_id_equal(&ev->datagram.from, &g->cfg.id))
            datagram(g, &ev->datagram.from, ev->datagram.data, ev->datagram.len);
        return 0;
    case GOSSIP_EV_LAG: stood_still(g, ev->lag); return 0;
    default: return own_event(g, ev);
    }
}
