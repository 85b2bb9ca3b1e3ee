/* Who takes part in which environments. Each host tells in signed lists in which ones it does. A
 * list has a fixed part of this host's table of environments, so that an environment never changes
 * lists: while the two lists were under way, other hosts would cut it off. */
#include "peer/daemon/envs/internal.h"

#include <stdlib.h>
#include <endian.h>
#include <string.h>
#include <sys/param.h>

#include "peer/base/err.h"
#include "peer/base/index/lists.h"
#include "peer/daemon/envs/lookup.h"
#include "policy/survive/survive.h"

#define PROTECTION_BEGINS (8 * VI_SEC)
#define GATHER            (500 * VI_MSEC) /* reading the lists of 10,000 hosts takes milliseconds */

/* The environments of this host by their tags. */
struct tagged {
    uint8_t tag[ENV_TAG_SIZE];
    struct env *env;
};
struct tags {
    unsigned n;
    struct tagged of[ENV_MAX];
};

static int by_tag(const void *a, const void *b)
{
    return memcmp(((const struct tagged *)a)->tag, ((const struct tagged *)b)->tag, ENV_TAG_SIZE);
}

static void read_tags(struct daemon *d, struct tags *t)
{
    t->n = 0;
    for (struct env *e = envs_first(d); e; e = envs_next(d, e)) {
        memcpy(t->of[t->n].tag, e->def.id.b, ENV_TAG_SIZE);
        t->of[t->n++].env = e;
    }
    qsort(t->of, t->n, sizeof t->of[0], by_tag);
}

static struct env *find(const struct tags *t, const uint8_t tag[ENV_TAG_SIZE])
{
    struct tagged key;
    const struct tagged *found;
    memcpy(key.tag, tag, ENV_TAG_SIZE);
    found = bsearch(&key, t->of, t->n, sizeof t->of[0], by_tag);
    return found ? found->env : NULL;
}

static bool is_list(const struct gossip_record *r)
{
    return r->kind == ENV_RECORD_TAKES_PART || r->kind == ENV_RECORD_ALSO_TAKES_PART;
}

void envs_participants(struct daemon *d)
{
    struct tags tags;
    struct env_takes_part t;
    struct gossip_record r;
    size_t pos = 0;
    d->envs->participants_due = 0;
    read_tags(d, &tags);
    for (unsigned i = 0; i < tags.n; i++)
        tags.of[i].env->n_participants = 0;
    while (gossip_record_next(d->gossip, &pos, &r)) {
        if (!is_list(&r) || vi_id_equal(&r.origin, &d->me.id) ||
            decode_signed(env_takes_part, &t, r.bytes, r.len))
            continue;
        if (!net_may_live(d, &r.origin))
            continue;
        for (unsigned i = 0; i < t.n; i++) {
            struct env *e = find(&tags, t.envs[i]);
            if (e && e->n_participants < ENV_PARTICIPANTS)
                e->participants[e->n_participants++] = r.origin;
        }
    }
    for (unsigned i = 0; i < tags.n; i++) {
        struct env *e = tags.of[i].env;
        e->n_participants += d->envs->hooks->foreign.participants(
            d, e, e->participants + e->n_participants, ENV_PARTICIPANTS - e->n_participants);
        d->envs->hooks->participants(d, e);
    }
}

void envs_participants_changed(struct daemon *d)
{
    if (!gossip_is_large(d->gossip))
        envs_participants(d);
    else if (!d->envs->participants_due)
        d->envs->participants_due = daemon_now() + GATHER;
}

static bool is_stored(struct daemon *d, const struct vi_id *key)
{
    size_t len;
    return store_get(d->store, STORE_TAKES_PART, key, NULL, 0, &len) != VI_ENOTFOUND;
}

/* A list from before a restart may come back with a greater version, if the clock was ahead then.
 * It would replace the present one for good, and cut this host's guests off. */
static void outbid_former_list(struct daemon *d, const struct gossip_record *r)
{
    struct vi_id key;

    for (unsigned at = 0; at < ENV_LISTS * ENV_LIST_PARTS; at++) {
        unsigned list = at % ENV_LISTS;

        env_list_key(&key, &d->me.id, at);
        if (vi_id_equal(&key, &r->key) && r->version > d->envs->published[list].version)
            d->envs->published[list].told = false;
    }
}

/* Stores the list of another host that has an environment in common with this one. So after a
 * restart its frames are accepted at once, not only when its list arrives by gossip again. In a
 * large domain only environments count in which this host takes part. */
void envs_list_came(struct daemon *d, const struct gossip_record *r)
{
    struct env_takes_part t;
    struct tags tags;
    bool common = false;
    if (vi_id_equal(&r->origin, &d->me.id))
        outbid_former_list(d, r);
    read_tags(d, &tags);
    if (decode_signed(env_takes_part, &t, r->bytes, r->len))
        return;
    for (unsigned i = 0; i < t.n && !common; i++) {
        const struct env *e = find(&tags, t.envs[i]);
        common = e && (!gossip_is_large(d->gossip) || envs_takes_part(e));
    }
    /* A list that is stored must not stay behind: it says what an absent host may have. */
    if ((common || (t.n && !gossip_is_large(d->gossip)) || is_stored(d, &r->key)))
        daemon_store_put(d, STORE_TAKES_PART, &r->key, r->bytes, r->len);
    if (common)
        envs_participants(d);
    else
        envs_participants_changed(d);
}

void envs_load_lists(struct daemon *d)
{
    struct env_takes_part t;
    struct vi_id peer;
    for (struct store_rows r = store_rows(d->store, STORE_TAKES_PART); store_next(&r);) {
        if (decode_signed(env_takes_part, &t, r.value, r.len))
            continue;
        cert_peer_id(&peer, t.key);
        /* it does no harm if the gossip refuses it or has a newer one */
        (void)net_gossip_record(
            d, vi_id_equal(&r.key, &peer) ? ENV_RECORD_TAKES_PART : ENV_RECORD_ALSO_TAKES_PART,
            &r.key, &peer, t.version, r.value, r.len);
    }
}

bool envs_has_host(const struct env *e, const struct vi_id *host)
{
    return vi_id_among(e->participants, e->n_participants, host);
}

static bool has_use_for(const struct env *e)
{
    /* Guests on a bridge that is another LAN need no frames. */
    unsigned guests = e->local_guests - (e->lan.proved ? 0 : e->lan.guests);
    return guests || e->kept || e->expecting || e->attached || e->lan.near ||
           daemon_now() < e->lingers_until || daemon_now() < e->recalls_until ||
           daemon_now() < e->invited_until || e->ordered.guests;
}

bool envs_takes_part(const struct env *e)
{
    return has_use_for(e) || e->is_sought;
}

void envs_tag_none_made(const struct env *e, uint8_t out[ENV_TAG_SIZE])
{
    for (unsigned i = 0; i < ENV_TAG_SIZE; i++)
        out[i] = (uint8_t)~e->def.id.b[i];
}

void envs_tag_only_lan(const struct env *e, uint8_t out[ENV_TAG_SIZE])
{
    envs_tag_none_made(e, out);
    out[0] = e->def.id.b[0];
}

void envs_tag_exposed(const struct env *e, uint8_t out[ENV_TAG_SIZE])
{
    envs_tag_none_made(e, out);
    out[1] = e->def.id.b[1];
}

static void tag_only_sought(const struct env *e, uint8_t out[ENV_TAG_SIZE])
{
    envs_tag_none_made(e, out);
    out[2] = e->def.id.b[2];
}

void envs_tag_only_stopped(const struct env *e, uint8_t out[ENV_TAG_SIZE])
{
    envs_tag_none_made(e, out);
    out[3] = e->def.id.b[3];
}

void envs_tag_unprotected(const struct env *e, uint8_t out[ENV_TAG_SIZE])
{
    envs_tag_none_made(e, out);
    out[4] = e->def.id.b[4];
}

#define NODES_PREFIX (ENV_TAG_SIZE - sizeof(uint32_t))

static void tag_nodes(const struct env *e, unsigned word, uint8_t out[ENV_TAG_SIZE])
{
    uint32_t bits = htole32(e->nodes.word[word]);

    for (unsigned i = 0; i < NODES_PREFIX; i++)
        out[i] = (uint8_t)(e->def.id.b[i] ^ (1 + word));
    memcpy(out + NODES_PREFIX, &bits, sizeof bits);
}

struct env_nodes envs_tagged_nodes(const struct env *e, const struct env_tags *t)
{
    struct env_nodes nodes = {0};
    uint8_t own[ENV_TAG_SIZE];

    for (unsigned word = 0; word < ENV_NODE_WORDS; word++) {
        tag_nodes(e, word, own);
        for (unsigned i = 0; i < t->n; i++)
            if (!memcmp(t->envs[i], own, NODES_PREFIX))
                memcpy(&nodes.word[word], t->envs[i] + NODES_PREFIX, sizeof *nodes.word);
        nodes.word[word] = le32toh(nodes.word[word]);
    }
    return nodes;
}

unsigned envs_count_users(struct daemon *d, const struct env *e)
{
    uint8_t tag[ENV_TAG_SIZE];
    struct env_takes_part t;
    struct gossip_record r;
    unsigned only_sought = 0;

    tag_only_sought(e, tag);
    for (size_t pos = 0; gossip_record_next(d->gossip, &pos, &r);) {
        if (!is_list(&r) || !envs_has_host(e, &r.origin) ||
            decode_signed(env_takes_part, &t, r.bytes, r.len))
            continue;
        for (unsigned i = 0; i < t.n; i++)
            only_sought += !memcmp(t.envs[i], tag, sizeof tag);
    }
    return e->n_participants - MIN(only_sought, e->n_participants) + (e->local_guests || e->kept);
}

static void add_only_sought(struct daemon *d, unsigned list, struct env_tags *t)
{
    for (unsigned i = list * ENV_TAGS; i < (list + 1) * ENV_TAGS; i++) {
        const struct env *e = envs_at(d, i);
        if (e->used && e->is_sought && !has_use_for(e))
            tag_only_sought(e, t->envs[t->n++]);
    }
}

/* Without such a tag, others assume that there are made guests. */
static void add_none_made(struct daemon *d, unsigned list, struct env_tags *t)
{
    for (unsigned i = list * ENV_TAGS; i < (list + 1) * ENV_TAGS; i++) {
        const struct env *e = envs_at(d, i);
        if (e->used && envs_takes_part(e) && !e->kept && !e->expecting && host_recovered(d))
            envs_tag_none_made(e, t->envs[t->n++]);
    }
}

static void add_only_lan(struct daemon *d, unsigned list, struct env_tags *t)
{
    for (unsigned i = list * ENV_TAGS; i < (list + 1) * ENV_TAGS; i++) {
        const struct env *e = envs_at(d, i);
        if (e->used && (e->attached || e->lan.near) && !e->local_guests && !e->kept &&
            !e->expecting && host_recovered(d))
            envs_tag_only_lan(e, t->envs[t->n++]);
    }
}

/* Such guests need no frames, but a snapshot of their environment must not pass them over. Nor must
 * a round of replicas take it for granted that they have failed over. */
static void add_only_stopped(struct daemon *d, unsigned list, struct env_tags *t)
{
    bool is_added[ENV_TAGS] = {false};
    struct found_guest g;

    for (unsigned pos = 0; host_find_next(d, &pos, &g);) {
        const struct env *e = g.listed ? NULL : envs_of_found(d, &g);

        if (!e || e->place / ENV_TAGS != list || is_added[e->place % ENV_TAGS])
            continue;
        if ((e->local_guests || e->kept) && !e->protection.on) /* its absence counts anyway */
            continue;
        is_added[e->place % ENV_TAGS] = true;
        envs_tag_only_stopped(e, t->envs[t->n++]);
    }
}

static bool has_exposed_guest(struct daemon *d, const struct env *e)
{
    struct survive_view v;
    for (const struct hv_guest *g = host_first(d); e->protection.on && g; g = host_next(d, g))
        if (!g->incoming && envs_of_guest(d, g) == e &&
            (!survive_find(d->survive, &g->uuid, &v) || v.free))
            return true;
    return false;
}

static void add_exposed(struct daemon *d, unsigned list, struct env_tags *t)
{
    for (unsigned i = list * ENV_TAGS; i < (list + 1) * ENV_TAGS; i++) {
        struct env *e = envs_at(d, i);
        if (!e->used)
            continue;

        if (!e->local_guests || !has_exposed_guest(d, e))
            e->exposed_since = 0;
        else if (!e->exposed_since)
            e->exposed_since = daemon_now();
        else if (daemon_now() - e->exposed_since > PROTECTION_BEGINS)
            envs_tag_exposed(e, t->envs[t->n++]);
    }
}

/* So that others can tell after a failover whether they have all its nodes. */
static void add_nodes(struct daemon *d, unsigned list, struct env_tags *t)
{
    for (unsigned i = list * ENV_TAGS; i < (list + 1) * ENV_TAGS; i++) {
        const struct env *e = envs_at(d, i);

        for (unsigned word = 0; e->used && word < ENV_NODE_WORDS; word++)
            if (e->nodes.word[word])
                tag_nodes(e, word, t->envs[t->n++]);
    }
}

/* A protection that is ordered after this host's death must not pass for its nodes' failover. */
static void add_unprotected(struct daemon *d, unsigned list, struct env_tags *t)
{
    for (unsigned i = list * ENV_TAGS; i < (list + 1) * ENV_TAGS; i++) {
        const struct env *e = envs_at(d, i);
        if (e->used && e->kept && !memcmp(&e->nodes, &(struct env_nodes){0}, sizeof e->nodes))
            envs_tag_unprotected(e, t->envs[t->n++]);
    }
}

static void gather_tags(struct daemon *d, unsigned list, struct env_tags *t)
{
    t->n = 0;
    if (list * ENV_TAGS >= envs_places(d))
        return;

    for (unsigned i = list * ENV_TAGS; i < (list + 1) * ENV_TAGS; i++) {
        const struct env *e = envs_at(d, i);
        if (e->used && envs_takes_part(e))
            memcpy(t->envs[t->n++], e->def.id.b, ENV_TAG_SIZE);
    }
    add_only_stopped(d, list, t);
    add_nodes(d, list, t);
    add_unprotected(d, list, t);
    add_exposed(d, list, t);
    add_none_made(d, list, t);
    add_only_lan(d, list, t);
    add_only_sought(d, list, t);
}

static uint8_t kind_of_list(unsigned at)
{
    return at ? ENV_RECORD_ALSO_TAKES_PART : ENV_RECORD_TAKES_PART;
}

static int publish_part(struct daemon *d, unsigned list, unsigned part, const struct env_tags *all,
                        uint64_t version)
{
    const unsigned at = list + part * ENV_LISTS, first = part * ENV_TAGS;
    struct env_takes_part t = {.version = version};
    uint8_t b[ENV_RECORD_MAX];
    struct gossip_record old;
    struct vi_id key;

    env_list_key(&key, &d->me.id, at);
    bool is_needed = !at || (all->n && first <= all->n);
    if (!is_needed && !gossip_record_get(d->gossip, kind_of_list(at), &key, &old))
        return 0;

    memcpy(t.key, d->me.ed_pk, sizeof t.key);
    t.n = first < all->n ? MIN(all->n - first, ENV_TAGS) : 0;
    memcpy(t.envs, all->envs[first], t.n * sizeof t.envs[0]);
    int n = encode_signed(env_takes_part, &t, d->me.ed_sk, b, sizeof b);
    return n < 0 ? n
                 : net_gossip_record(d, kind_of_list(at), &key, &d->me.id, version, b, (size_t)n);
}

static uint64_t next_version(struct daemon *d, unsigned list)
{
    uint64_t version = (uint64_t)vi_clock_wall();
    struct gossip_record old;
    struct vi_id key;

    for (unsigned at = list; at < ENV_LISTS * ENV_LIST_PARTS; at += ENV_LISTS) {
        env_list_key(&key, &d->me.id, at);
        if (gossip_record_get(d->gossip, kind_of_list(at), &key, &old))
            version = MAX(version, old.version + 1);
    }
    return version;
}

static void publish_list(struct daemon *d, unsigned list)
{
    struct vi_id hash = {0};
    struct env_tags t;

    gather_tags(d, list, &t);
    if (t.n)
        vi_id_hash(&hash, "violin tags", t.envs, t.n * sizeof t.envs[0], NULL, 0);
    if (d->envs->published[list].told && vi_id_equal(&hash, &d->envs->published[list].hash))
        return;

    const uint64_t version = next_version(d, list);
    int err = 0;
    for (unsigned part = 0; part < ENV_LIST_PARTS && !err; part++)
        err = publish_part(d, list, part, &t, version);

    d->envs->published[list].told = !err;
    d->envs->published[list].hash = hash;
    d->envs->published[list].version = t.n || !list ? version : 0;
}

void envs_publish_soon(struct daemon *d)
{
    d->envs->has_news = true;
}

void envs_publish_turn(struct daemon *d)
{
    if (d->envs->has_news)
        envs_publish(d);
}

void envs_repeat_list(struct daemon *d)
{
    d->envs->published[0].told = false;
    d->envs->has_news = true;
}

void envs_publish(struct daemon *d)
{
    d->envs->has_news = false;
    d->envs->hooks->away(d);
    if (host_hypervisor_there(d) && !host_guests(d)->known)
        return; /* the first list of guests comes soon, and others would take this host for empty */
    for (unsigned list = 0; list < ENV_LISTS; list++)
        publish_list(d, list);
}

void envs_leave(struct daemon *d)
{
    for (unsigned i = 0; i < envs_places(d); i++)
        envs_at(d, i)->lingers_until = envs_at(d, i)->recalls_until = envs_at(d, i)->invited_until =
            0;
    if (host_guests(d)->known)
        envs_publish(d);
}
