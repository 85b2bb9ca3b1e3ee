/* Hosts that took part in an environment when they were last heard, and can't be asked now. They
 * may have guests of it, running or not. The gossip forgets a host that has left, and all of them
 * at a restart, so the lists in the store count, too. */
#include "peer/daemon/envs/internal.h"

#include <stdio.h>
#include <string.h>

#include "peer/base/err.h"
#include "peer/daemon/envs/lookup.h"

#define LOOK_EVERY (5 * VI_SEC)
#define RESTART    (30 * VI_SEC) /* a host whose Violin is restarted is back by then */

struct search {
    struct daemon *d;
    envs_absent_each *each;
    void *arg;
    bool only_stopped; /* it is for hosts with envs_tag_only_stopped(), which may take no part */
    bool of_living;    /* it is for the other members that are alive, instead of the absent ones */
};

void envs_absent_name(struct daemon *d, const struct vi_id *host, char out[CERT_NAME_MAX + 1])
{
    struct cert c;
    bool kept = !net_is_listed(d, host) && d->keyring->kept(d, host, &c);
    snprintf(out, CERT_NAME_MAX + 1, "%s", kept ? c.host : net_member_name(d, host));
}

static bool is_absent(struct daemon *d, const struct vi_id *host)
{
    if (vi_id_equal(host, &d->me.id) || keyring_revoked(d->keyring, host))
        return false;
    return !net_may_live(d, host);
}

static bool is_sought(const struct search *s, const struct vi_id *host)
{
    return s->of_living ? !vi_id_equal(host, &s->d->me.id) && net_is_alive(s->d, host)
                        : is_absent(s->d, host);
}

static bool has_tag(const struct env_tags *t, const uint8_t tag[ENV_TAG_SIZE])
{
    for (unsigned i = 0; i < t->n; i++)
        if (!memcmp(t->envs[i], tag, ENV_TAG_SIZE))
            return true;
    return false;
}

/* ENV_LISTS: the record only goes on with another. */
static unsigned list_of(const struct vi_id *host, const struct vi_id *key)
{
    struct vi_id its;
    unsigned list = 0;

    for (; list < ENV_LISTS; list++) {
        env_list_key(&its, host, list);
        if (vi_id_equal(&its, key))
            break;
    }
    return list;
}

static bool read_part(struct daemon *d, const struct vi_id *host, unsigned at,
                      struct env_takes_part *t)
{
    uint8_t b[ENV_RECORD_MAX];
    struct gossip_record r = {.bytes = b};
    struct vi_id key;

    env_list_key(&key, host, at);
    return (gossip_record_get(d->gossip, ENV_RECORD_ALSO_TAKES_PART, &key, &r) ||
            !store_get(d->store, STORE_TAKES_PART, &key, b, sizeof b, &r.len)) &&
           !decode_signed(env_takes_part, t, r.bytes, r.len);
}

/* False: some tags may be missing, because a part hasn't come. */
static bool read_list(struct daemon *d, const struct vi_id *host, unsigned list,
                      const struct env_takes_part *first, struct env_tags *all)
{
    struct env_takes_part t = *first;

    all->n = 0;
    for (unsigned part = 1;; part++) {
        memcpy(all->envs[all->n], t.envs, t.n * sizeof t.envs[0]);
        all->n += t.n;
        if (t.n < ENV_TAGS)
            return true;
        if (part == ENV_LIST_PARTS || !read_part(d, host, list + part * ENV_LISTS, &t) ||
            t.version != first->version)
            return false;
    }
}

static void go_through(const struct search *s, const struct vi_id *key,
                       const struct env_takes_part *first)
{
    struct env_tags all, *t = &all;
    struct absent_host h;

    cert_peer_id(&h.id, first->key);
    unsigned list = first->n && is_sought(s, &h.id) ? list_of(&h.id, key) : ENV_LISTS;
    if (list == ENV_LISTS)
        return;

    const bool may_lack_tags = !read_list(s->d, &h.id, list, first, t);
    envs_absent_name(s->d, &h.id, h.name);
    for (const struct env *e = envs_first(s->d); e; e = envs_next(s->d, e)) {
        uint8_t none[ENV_TAG_SIZE];
        envs_tag_only_stopped(e, none);
        bool may_have_stopped = may_lack_tags || has_tag(t, none);
        if (s->only_stopped ? !may_have_stopped : !has_tag(t, e->def.id.b))
            continue;
        envs_tag_none_made(e, none);
        h.made = !has_tag(t, none);
        envs_tag_only_lan(e, none);
        h.guests = !has_tag(t, none);
        envs_tag_exposed(e, none);
        h.exposed = e->protection.on ? has_tag(t, none) : h.guests;
        envs_tag_unprotected(e, none);
        h.has_unprotected_nodes = may_lack_tags || has_tag(t, none);
        h.nodes = envs_tagged_nodes(e, t);
        s->each(s->arg, &h, e);
    }
}

static int search(struct search s)
{
    struct daemon *d = s.d;
    struct env_takes_part t;
    struct gossip_record r;
    size_t pos = 0;
    while (gossip_record_next(d->gossip, &pos, &r))
        if ((r.kind == ENV_RECORD_TAKES_PART || r.kind == ENV_RECORD_ALSO_TAKES_PART) &&
            is_sought(&s, &r.origin) && !decode_signed(env_takes_part, &t, r.bytes, r.len))
            go_through(&s, &r.key, &t);

    struct store_rows stored = store_rows(d->store, STORE_TAKES_PART);
    while (store_next(&stored))
        if (!gossip_record_get(d->gossip, ENV_RECORD_TAKES_PART, &stored.key, &r) &&
            !gossip_record_get(d->gossip, ENV_RECORD_ALSO_TAKES_PART, &stored.key, &r) &&
            !decode_signed(env_takes_part, &t, stored.value, stored.len))
            go_through(&s, &stored.key, &t);
    return stored.err;
}

int envs_absent(struct daemon *d, envs_absent_each *each, void *arg)
{
    return search((struct search){d, each, arg, .only_stopped = false});
}

int envs_living_with_stopped(struct daemon *d, envs_absent_each *each, void *arg)
{
    return search((struct search){d, each, arg, .only_stopped = true, .of_living = true});
}

int envs_absent_with_stopped(struct daemon *d, envs_absent_each *each, void *arg)
{
    return search((struct search){d, each, arg, .only_stopped = true});
}

/* ---- their nodes ---- */

struct sought_node {
    const struct env *env;
    const struct env_nodes *found;
    unsigned number;
    struct vi_id host; /* zero: there is none */
};

static void seek_node(void *arg, const struct absent_host *h, const struct env *e)
{
    struct sought_node *s = arg;

    if (e == s->env && h->has_unprotected_nodes) {
        s->number = ENV_ANY_NODE;
        s->host = h->id;
    }
    for (unsigned i = 0; e == s->env && i < ENV_NODE_WORDS && vi_id_is_zero(&s->host); i++) {
        uint32_t unfound = h->nodes.word[i] & ~s->found->word[i];

        if (unfound) {
            s->number = i * 32 + (unsigned)__builtin_ctz(unfound);
            s->host = h->id;
        }
    }
}

bool envs_find_absent_node(struct daemon *d, const struct env *e, const struct env_nodes *found,
                           unsigned *number, struct vi_id *host)
{
    struct sought_node s = {.env = e, .found = found};

    daemon_store_check(d, envs_absent(d, seek_node, &s));
    *number = s.number;
    *host = s.host;
    return !vi_id_is_zero(host);
}

/* ---- in a sentence ---- */

struct counted {
    const struct env *env;
    bool (*counts)(const struct absent_host *h);
    unsigned n;
    struct absent_host first;
};

static bool has_nodes(const struct absent_host *h)
{
    return h->made;
}

static bool has_guests(const struct absent_host *h)
{
    return h->guests;
}

static void count(void *arg, const struct absent_host *h, const struct env *e)
{
    struct counted *c = arg;
    if (e == c->env && (!c->counts || c->counts(h)) && c->n++ == 0)
        c->first = *h;
}

static bool say(struct search s, struct counted c, char *why, size_t cap)
{
    char more[32] = "";

    s.each = count;
    s.arg = &c;
    if (search(s)) {
        snprintf(why, cap, "%s", store_error(s.d->store));
        return true;
    }
    if (!c.n)
        return false;

    if (c.n > 1)
        snprintf(more, sizeof more, ", like %u more,", c.n - 1);
    snprintf(why, cap,
             "%.32s%s is absent and may have guests of it: bring it back, or use `violin revoke "
             "%.8s` if it is gone for good",
             c.first.name, more, ID_TEXT_OF(&c.first.id));
    return true;
}

bool envs_say_absent(struct daemon *d, const struct env *e, char *why, size_t cap)
{
    return say((struct search){.d = d}, (struct counted){e, .counts = has_nodes}, why, cap);
}

bool envs_say_any_absent(struct daemon *d, const struct env *e, char *why, size_t cap)
{
    return envs_say_absent(d, e, why, cap) ||
           say((struct search){.d = d}, (struct counted){e, .counts = has_guests}, why, cap) ||
           say((struct search){d, .only_stopped = true}, (struct counted){.env = e}, why, cap);
}

/* ---- the warning ---- */

struct missed {
    struct daemon *d;
    bool (*sleeps)(const struct daemon *d, const struct vi_id *host);
    const struct env *env; /* NULL: nobody is missed */
    struct absent_host first;
    bool more;
    envs_guest_namer *name;
    struct vi_id named; /* the latest host whose guests are in `names` */
    char names[72];
};

/* Of protected guests, protect/ knows better where they are. */
static void miss(void *arg, const struct absent_host *h, const struct env *e)
{
    struct missed *m = arg;
    if (!h->exposed || e->removed || m->sleeps(m->d, &h->id))
        return;

    if (!m->env) {
        m->env = e;
        m->first = *h;
    }
    m->more |= !vi_id_equal(&h->id, &m->first.id);

    if (!vi_id_equal(&h->id, &m->named))
        m->name(m->d, &h->id, m->names, sizeof m->names);
    m->named = h->id;
}

void envs_warn_of_absent(struct daemon *d, vi_time now, envs_guest_namer *name,
                         bool (*sleeps)(const struct daemon *d, const struct vi_id *host))
{
    struct missed m = {.d = d, .name = name, .sleeps = sleeps};
    if (now < d->envs->next_absent)
        return;

    d->envs->next_absent = now + LOOK_EVERY * (gossip_is_large(d->gossip) ? 6 : 1);
    (void)envs_absent(d, miss, &m);
    if (!m.env || !d->envs->absent_since)
        d->envs->absent_since = m.env ? now : 0;
    if (!m.env || now - d->envs->absent_since < RESTART) {
        daemon_warn(d, WARN_AWAY, NULL);
        return;
    }

    daemon_warn(d, WARN_AWAY,
                "%s%s is absent, and guests of %s may be down with it%s%s%s: `systemctl start "
                "violin` there, or `violin revoke %.8s` if it is gone for good",
                m.first.name, m.more ? ", like others," : "", m.env->def.name,
                m.names[0] ? " (" : "", m.names, m.names[0] ? ")" : "", ID_TEXT_OF(&m.first.id));
}
