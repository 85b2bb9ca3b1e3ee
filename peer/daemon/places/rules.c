/* The rules on where an environment's guests may run. They come in signed pages from the gossip's
 * record store. To apply them, this file knows where guests are: those on this host, those that are
 * arriving, and those that other hosts state.
 *
 * Two hosts check the rules of a migration: the one that chooses the destination, which knows where
 * other guests are, and the destination, which knows its own guests best. An operator may order a
 * migration against a rule. Then the destination is told beforehand (CALL_TAKE_IN). */
#include "peer/daemon/places/internal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/fail.h"
#include "peer/daemon/core/rpc_fields.h"

#define ORDER_HOLDS VI_MIN /* how long an order to accept a guest against a rule is valid */

/* ---- from the record store ---- */

static bool numbered(const struct env *e, unsigned number)
{
    for (unsigned i = 0; i < e->n_rules; i++)
        if (e->rule[i].number == number)
            return true;
    return false;
}

void places_rules_reload(struct daemon *d, struct env *e)
{
    static struct env_rules page;
    e->n_rules = 0;
    e->priority = ENV_PRIORITY;
    for (unsigned i = 0; i < ENV_PAGES; i++) {
        struct gossip_record r;
        struct vi_id key;
        env_rules_key(&key, &e->def.id, i);
        if (!gossip_record_get(d->gossip, ENV_RECORD_RULES, &key, &r) ||
            env_rules_decode(&page, r.bytes, r.len))
            continue;
        if (i == 0)
            e->priority = page.priority;
        for (unsigned k = 0; k < page.n && e->n_rules < ENV_RULES; k++)
            if (!numbered(e, page.rule[k].number)) {
                e->rule_page[e->n_rules] = (uint8_t)i;
                e->rule[e->n_rules++] = page.rule[k];
            }
    }
}

void places_rules_record(struct daemon *d, unsigned kind, const struct vi_id *key)
{
    static struct env_rules page;
    struct gossip_record r;
    struct env *e;
    if (kind != ENV_RECORD_RULES || !gossip_record_get(d->gossip, ENV_RECORD_RULES, key, &r) ||
        env_rules_decode(&page, r.bytes, r.len))
        return;
    e = envs_by_id(d, &page.env);
    if (!e)
        return;
    daemon_store_put(d, STORE_RECORD, key, r.bytes, r.len);
    places_rules_reload(d, e);
}

void places_rules_load(struct daemon *d)
{
    static struct env_rules page;
    struct vi_id signer;
    struct cert c;
    for (struct store_rows r = store_rows(d->store, STORE_RECORD); store_next(&r);) {
        if (env_rules_decode(&page, r.value, r.len) || cert_decode(&c, page.cert, page.cert_len))
            continue;
        struct env *e = envs_by_id(d, &page.env);
        cert_peer_id(&signer, c.ed);
        if (e &&
            !net_gossip_record(d, ENV_RECORD_RULES, &r.key, &signer, page.version, r.value, r.len))
            places_rules_reload(d, e);
    }
}

void places_rules_forget(struct daemon *d, const struct vi_id *env)
{
    for (unsigned i = 0; i < ENV_PAGES; i++) {
        struct vi_id key;
        env_rules_key(&key, env, i);
        daemon_store_delete(d, STORE_RECORD, &key);
    }
}

/* ---- where guests are ---- */

static void add(struct policy_place *out, unsigned cap, unsigned *n, const struct env *e,
                const struct vi_id *guest, const struct vi_id *host, uint64_t epoch)
{
    struct policy_place *p;
    for (unsigned i = 0; i < *n; i++)
        if (vi_id_equal(&out[i].guest, guest))
            return; /* the guest has several MACs, and is in the list already */
    if (*n >= cap)
        return;
    p = &out[(*n)++];
    p->env = e->def.id;
    p->guest = *guest;
    p->host = *host;
    p->epoch = epoch;
    policy_rule_tag(guest, p->tag);
}

/* The environment's guests on other hosts, as these state. */
static unsigned elsewhere(struct daemon *d, const struct env *e, struct policy_place *out,
                          unsigned cap)
{
    struct switch_place p;
    unsigned pos = 0, n = 0;
    while (switch_place_next(d->vswitch, &e->def.id, &pos, &p))
        if (!p.learned && !vi_id_is_zero(&p.guest) && !vi_id_equal(&p.peer, &d->me.id))
            add(out, cap, &n, e, &p.guest, &p.peer, p.epoch);
    return n;
}

static unsigned here(struct daemon *d, const struct env *e, struct policy_place *out, unsigned cap)
{
    static struct handover_view v;
    unsigned pos = 0, n = 0;
    for (const struct hv_guest *g = host_first(d); g; g = host_next(d, g))
        if (envs_of_guest(d, g) == e && !g->incoming)
            add(out, cap, &n, e, &g->uuid, &d->me.id, 0);
    while (handover_next(d->handovers, &pos, &v))
        if (v.role == HANDOVER_DESTINATION && !v.over && v.state != HANDOVER_DEST_ADMITTING &&
            vi_id_equal(&v.guest->env, &e->def.id))
            add(out, cap, &n, e, &v.guest->uuid, &d->me.id, 0);
    return n;
}

void places_rules_snapshot(struct daemon *d, struct policy_snapshot *s)
{
    static struct policy_rule rules[POLICY_RULES];
    static struct policy_place places[POLICY_PLACES];
    s->self = d->me.id;
    s->rules.rule = rules;
    s->rules.place = places;
    for (const struct env *e = envs_first(d); e; e = envs_next(d, e)) {
        if (!e->local_guests)
            continue;
        for (unsigned k = 0; k < e->n_rules && s->rules.n < POLICY_RULES; k++)
            rules[s->rules.n++] = e->rule[k];
        s->rules.n_places +=
            elsewhere(d, e, places + s->rules.n_places, POLICY_PLACES - s->rules.n_places);
    }
}

/* Where all guests of an environment are now, as far as this host knows. v->place is valid until
 * the next call. */
static void places_of(struct daemon *d, const struct env *e, struct policy_rules *v)
{
    static struct policy_place places[POLICY_PLACES];
    v->place = places;
    v->n_places = elsewhere(d, e, places, POLICY_PLACES);
    v->n_places += here(d, e, places + v->n_places, POLICY_PLACES - v->n_places);
}

const struct policy_rule *places_rules_against(struct daemon *d, const struct env *e,
                                               const struct vi_id *guest, const struct vi_id *host,
                                               char text[POLICY_RULE_TEXT])
{
    struct place_guest asks = {.env = e->def.id, .rules = {.rule = e->rule, .n = e->n_rules}};
    if (e->n_rules == 0)
        return NULL;

    policy_rule_tag(guest, asks.tag);
    places_of(d, e, &asks.rules);
    const struct policy_rule *rule = place_permits(&asks, &(struct place_host){.id = *host}).rule;
    if (rule)
        policy_rule_text(rule, text);
    return rule;
}

const struct policy_rules *places_rules_all(void *arg)
{
    static struct policy_rule rules[POLICY_RULES];
    static struct policy_rules all;
    struct daemon *d = arg;
    all = (struct policy_rules){.rule = rules};
    for (const struct env *e = envs_first(d); e; e = envs_next(d, e))
        for (unsigned k = 0; k < e->n_rules && all.n < POLICY_RULES; k++)
            rules[all.n++] = e->rule[k];
    return &all;
}

bool places_rules_broken(struct daemon *d, const struct env *e, const struct policy_rule *rule)
{
    struct policy_rules v = {.rule = rule, .n = 1};
    places_of(d, e, &v);
    for (unsigned i = 0; i < v.n_places; i++) {
        const struct policy_place *p = &v.place[i];
        struct vi_id to;
        if (vi_id_equal(&p->host, &d->me.id) &&
            policy_rule_broken(&v, &e->def.id, p->tag, &p->host, &to))
            return true;
    }
    return false;
}

bool places_rules_placed(struct daemon *d, const struct env *e, const uint8_t tag[POLICY_RULE_TAG])
{
    struct policy_rules v = {.n = 0};
    places_of(d, e, &v);
    for (unsigned i = 0; i < v.n_places; i++)
        if (!memcmp(v.place[i].tag, tag, POLICY_RULE_TAG))
            return true;
    return false;
}

const struct policy_rules *places_rules_of(void *arg, const struct vi_id *env)
{
    static struct policy_rules v;
    struct daemon *d = arg;
    const struct env *e = envs_by_id(d, env);
    if (!e || !e->n_rules)
        return NULL;
    v = (struct policy_rules){.rule = e->rule, .n = e->n_rules};
    places_of(d, e, &v);
    return &v;
}

bool places_rules_pinned(struct daemon *d, const struct env *e, const struct vi_id *guest)
{
    struct policy_rules v = {.rule = e->rule, .n = e->n_rules};
    uint8_t tag[POLICY_RULE_TAG];
    if (e->n_rules == 0)
        return false;
    policy_rule_tag(guest, tag);
    return policy_rule_pins(&v, &e->def.id, tag, &d->me.id) != NULL;
}

/* ---- a guest wants to migrate here ---- */

int places_rules_ordered(struct daemon *d, const struct vi_id *from, const uint8_t *body,
                         size_t len)
{
    if (len != VI_ID_SIZE || !net_is_listed(d, from))
        return VI_EREFUSED;
    memcpy(d->places->ordered.guest.b, body, VI_ID_SIZE);
    d->places->ordered.from = *from;
    d->places->ordered.until = daemon_now() + ORDER_HOLDS;
    return 0;
}

bool places_rules_forced(const struct daemon *d, const struct vi_id *from,
                         const struct vi_id *guest)
{
    return d->places->ordered.until > daemon_now() &&
           vi_id_equal(&d->places->ordered.guest, guest) &&
           vi_id_equal(&d->places->ordered.from, from);
}

bool places_rules_refuse(struct daemon *d, const struct env *e, const struct vi_id *guest,
                         const struct vi_id *from, char why[POLICY_RULE_TEXT])
{
    return !places_rules_forced(d, from, guest) &&
           places_rules_against(d, e, guest, &d->me.id, why);
}

/* ---- changing ---- */

/* Signs a new version of a page, gives it to the gossip and stores it. */
static int publish(struct daemon *d, struct env *e, struct env_rules *page, char *why, size_t cap)
{
    uint8_t b[ENV_RECORD_MAX];
    struct gossip_record old;
    struct vi_id key;
    size_t len;
    int n, err;
    env_rules_key(&key, &e->def.id, page->page);
    page->env = e->def.id;
    page->version = (uint64_t)vi_clock_wall();
    if (gossip_record_get(d->gossip, ENV_RECORD_RULES, &key, &old) && old.version >= page->version)
        page->version = old.version + 1;
    page->version = envs_begin_version(d, e, page->version);
    if (cert_encode(&d->me.cert, page->cert, sizeof page->cert, &len))
        return VI_EINVAL;
    page->cert_len = (unsigned)len;
    n = encode_signed(env_rules, page, d->me.ed_sk, b, sizeof b);
    if (n < 0)
        return n;
    err = net_gossip_record(d, ENV_RECORD_RULES, &key, &d->me.id, page->version, b, (size_t)n);
    if (err)
        return vi_fail(err, why, cap, "the rules can't be published: %s", vi_strerror(err));
    daemon_store_put(d, STORE_RECORD, &key, b, (size_t)n);
    places_rules_reload(d, e);
    return 0;
}

static void page_of(const struct env *e, unsigned page, struct env_rules *out)
{
    memset(out, 0, sizeof *out);
    out->page = page;
    out->priority = page == 0 ? e->priority : ENV_PRIORITY;
    for (unsigned i = 0; i < e->n_rules; i++)
        if (e->rule_page[i] == page)
            out->rule[out->n++] = e->rule[i];
}

static struct env *ours(struct daemon *d, const char *name, char *why, size_t cap, int *err)
{
    struct env *e = envs_by_name(d, name);
    *err = 0;
    if (!e) {
        *err = vi_fail(VI_ENOTFOUND, why, cap,
                       "there is no environment `%.40s`: `violin env list` shows them", name);
    } else if (strcmp(e->def.home, d->me.cert.domain)) {
        *err = vi_fail(VI_EAUTH, why, cap,
                       "%s belongs to the domain %s: only that domain makes rules for it",
                       e->def.name, e->def.home);
    } else {
        *err = net_check_change_right(d, why, cap);
    }
    return *err ? NULL : e;
}

int places_rules_priority(struct daemon *d, const char *name, unsigned priority, char *why,
                          size_t cap)
{
    static struct env_rules page;
    int err;
    struct env *e = ours(d, name, why, cap, &err);
    if (!e)
        return err;

    page_of(e, 0, &page);
    page.priority = priority;
    err = e->priority == priority ? 0 : publish(d, e, &page, why, cap);
    if (!err)
        envs_part_ordered(d, e, (struct env_value){.part = ENV_PART_PRIORITY});
    return err;
}

int places_rules_add(struct daemon *d, const char *name, struct policy_rule *rule, char *why,
                     size_t cap)
{
    static struct env_rules page;
    int err;
    struct env *e = ours(d, name, why, cap, &err);
    if (!e)
        return err;
    for (rule->number = 1; numbered(e, rule->number); rule->number++)
        ;
    err = VI_EFULL;
    for (unsigned i = 0; i < ENV_PAGES && err == VI_EFULL && rule->number <= ENV_RULES; i++) {
        page_of(e, i, &page);
        page.rule[page.n++] = *rule;
        err = publish(d, e, &page, why, cap);
    }
    if (!err)
        envs_part_ordered(d, e, (struct env_value){.part = ENV_PART_RULE, .rule = *rule});
    if (err == VI_EFULL && !why[0])
        snprintf(why, cap, "%s has %u rules, and there is no room for more: remove one first",
                 e->def.name, e->n_rules);
    return err;
}

int places_rules_remove(struct daemon *d, const char *name, unsigned number, char *why, size_t cap)
{
    static struct env_rules page;
    int err;
    struct env *e = ours(d, name, why, cap, &err);
    for (unsigned i = 0; e && i < e->n_rules; i++) {
        if (e->rule[i].number != number)
            continue;
        struct env_value removed = {.part = ENV_PART_RULE, .rule = e->rule[i]};
        page_of(e, e->rule_page[i], &page);
        for (unsigned k = 0; k < page.n; k++)
            if (page.rule[k].number == number)
                page.rule[k--] = page.rule[--page.n];
        err = publish(d, e, &page, why, cap);
        if (!err)
            envs_part_ordered(d, e, removed);
        return err;
    }
    if (e)
        snprintf(why, cap, "%s has no rule %u: `violin env rule %s` lists them", e->def.name,
                 number, e->def.name);
    return err ? err : VI_ENOTFOUND;
}

/* False: the rule doesn't name `former`, or names `next` already. */
static bool replace_tag(struct policy_rule *r, const uint8_t *former, const uint8_t *next)
{
    uint8_t *place = NULL;

    for (unsigned i = 0; i < r->n; i++) {
        if (!memcmp(r->guest[i], next, POLICY_RULE_TAG))
            return false;
        if (!memcmp(r->guest[i], former, POLICY_RULE_TAG))
            place = r->guest[i];
    }
    if (place)
        memcpy(place, next, POLICY_RULE_TAG);
    return place != NULL;
}

int places_rules_replace_guest(struct daemon *d, struct env *e,
                               const uint8_t former[POLICY_RULE_TAG], const struct vi_id *guest,
                               char *why, size_t cap)
{
    uint8_t tag[POLICY_RULE_TAG];
    struct env_rules page;
    int err = net_check_change_right(d, why, cap);

    policy_rule_tag(guest, tag);
    for (unsigned i = 0; !err && i < e->n_rules; i++) {
        struct policy_rule was = e->rule[i], next = was;
        if (!replace_tag(&next, former, tag))
            continue;

        page_of(e, e->rule_page[i], &page);
        for (unsigned k = 0; k < page.n; k++)
            if (page.rule[k].number == next.number)
                page.rule[k] = next;
        if ((err = publish(d, e, &page, why, cap)))
            break;

        envs_part_ordered(d, e, (struct env_value){.part = ENV_PART_RULE, .rule = was});
        envs_part_ordered(d, e, (struct env_value){.part = ENV_PART_RULE, .rule = next});
    }
    return err;
}

bool places_rules_signed_here(struct daemon *d, const struct env *e, unsigned i)
{
    struct gossip_record r;
    struct vi_id key;

    env_rules_key(&key, &e->def.id, e->rule_page[i]);
    return gossip_record_get(d->gossip, ENV_RECORD_RULES, &key, &r) &&
           vi_id_equal(&r.origin, &d->me.id);
}

int places_rules_set(struct daemon *d, struct env *e, const struct env_value *v, char *why,
                     size_t cap)
{
    struct policy_rule rule = v->rule;

    const char *bridge = ENV_BRIDGE_OF(&e->def.id);
    if (v->part == ENV_PART_PRIORITY)
        return places_rules_priority(d, bridge, (unsigned)v->number, why, cap);

    const struct policy_rule *has = envs_rule_like(e, &rule);
    if (v->number)
        return has ? 0 : places_rules_add(d, bridge, &rule, why, cap);
    return has ? places_rules_remove(d, bridge, has->number, why, cap) : 0;
}

/* Must this page be signed again? It must if new members would not believe its signature, or if it
 * was lost with the host that signed it. */
static bool needs_signing(struct daemon *d, const struct env *e, unsigned page, bool all)
{
    static struct env_rules have;
    struct gossip_record r;
    struct vi_id key;
    struct cert c;
    bool used = false;
    for (unsigned i = 0; i < e->n_rules; i++)
        used |= e->rule_page[i] == page;
    env_rules_key(&key, &e->def.id, page);
    if (!gossip_record_get(d->gossip, ENV_RECORD_RULES, &key, &r))
        return used;
    if (env_rules_decode(&have, r.bytes, r.len) || cert_decode(&c, have.cert, have.cert_len))
        return false;
    return envs_signature_outdated(d, &c, all);
}

void places_rules_resign(struct daemon *d, bool all)
{
    static struct env_rules page;
    char why[200] = "";
    for (unsigned i = 0; i < envs_places(d) * ENV_PAGES; i++) {
        struct env *e = envs_at(d, i / ENV_PAGES);
        if (!net_may_change_envs(d) || !e->used || strcmp(e->def.home, d->me.cert.domain) ||
            !needs_signing(d, e, i % ENV_PAGES, all))
            continue;
        page_of(e, i % ENV_PAGES, &page);
        if (publish(d, e, &page, why, sizeof why))
            daemon_warn(d, WARN_GUEST, "the rules of %s can't be signed again: %s", e->def.name,
                        why);
    }
}
