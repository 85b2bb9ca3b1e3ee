/* The switch's core: events of its owner, and the passing of time. See switch.h;
 * overlay/switch/README.md has the messages. */
#include "overlay/switch/internal.h"

#include <stdlib.h>
#include <string.h>

#include "peer/base/array.h"
#include "peer/base/err.h"
#include "peer/base/index/lists.h"

/* ---- effects ---- */

struct switch_effect *switch_push(struct vswitch *s, enum switch_effect_kind kind)
{
    struct switch_effect *fx = queue_push(&s->effects, "switch");
    if (!fx)
        return NULL;

    memset(fx, 0, offsetof(struct switch_effect, data));
    fx->kind = kind;
    return fx;
}

void switch_push_mac(struct vswitch *s, enum switch_effect_kind kind, const struct senv *e,
                     const uint8_t mac[6])
{
    struct switch_effect *fx = switch_push(s, kind);
    if (!fx)
        return;
    fx->env = e->id;
    memcpy(fx->mac, mac, 6);
}

static struct switch_effect *table_waiting(struct vswitch *s)
{
    for (unsigned i = 0; i < queue_count(&s->effects); i++) {
        struct switch_effect *fx = queue_at(&s->effects, i);
        if (fx->kind == SWITCH_FX_TABLE)
            return fx;
    }
    return NULL;
}

void switch_changed(struct vswitch *s, struct senv *e)
{
    switch_env_table_free(e->table);
    e->table = NULL;
    s->changed = true;
}

/* The environment's table for one more holder, or NULL if there is no memory. */
static struct switch_env_table *table_of(struct senv *e, unsigned slot)
{
    if (!e->table && (e->table = switch_env_table_make(e)) != NULL)
        e->table->slot = slot;
    if (e->table)
        atomic_fetch_add(&e->table->holders, 1);
    return e->table;
}

static void free_env(struct senv *e)
{
    if (e)
        switch_env_table_free(e->table);
    free(e);
}

static void push_table(struct vswitch *s)
{
    struct switch_effect *fx = table_waiting(s);
    struct switch_table *t = calloc(1, sizeof *t);
    if (!t)
        return; /* s->changed stays set, so the next step tries again */
    for (unsigned i = 0; i < SWITCH_ENVS; i++) {
        if (s->envs[i] && !(t->envs[i] = table_of(s->envs[i], i))) {
            switch_table_free(t);
            return;
        }
    }
    if (!fx)
        fx = switch_push(s, SWITCH_FX_TABLE);
    if (!fx) {
        switch_table_free(t);
        return;
    }
    switch_table_free(fx->table);
    fx->table = t;
    s->changed = false;
}

const struct switch_effect *switch_effect(struct vswitch *s)
{
    return queue_pop(&s->effects);
}

/* ---- opening ---- */

struct vswitch *switch_new(const struct switch_config *cfg, vi_time now)
{
    struct vswitch *s = calloc(1, sizeof *s);
    if (!s)
        return NULL;
    s->cfg = *cfg;
    s->counter = cfg->first_counter;
    s->next = now + AGAIN;
    s->soon = VI_NEVER;
    return s;
}

void switch_free(struct vswitch *s)
{
    if (!s)
        return;
    for (unsigned i = 0; i < queue_count(&s->effects); i++)
        switch_table_free(queue_at(&s->effects, i)->table);
    for (unsigned i = 0; i < SWITCH_ENVS; i++)
        free_env(s->envs[i]);
    free(s);
}

vi_time switch_deadline(const struct vswitch *s)
{
    return s->soon < s->next ? s->soon : s->next;
}

uint64_t switch_conflicts(const struct vswitch *s)
{
    return s->conflicts;
}

int switch_env_index(const struct vswitch *s, const struct vi_id *id)
{
    const unsigned place = id_index_find(&s->env_places, id);

    return place == ID_INDEX_NONE ? -1 : (int)place;
}

struct senv *switch_env(const struct vswitch *s, const struct vi_id *id)
{
    int i = switch_env_index(s, id);
    return i < 0 ? NULL : s->envs[i];
}

/* ---- the owner's events ---- */

static void set_env(struct vswitch *s, const struct switch_event *ev)
{
    int at = switch_env_index(s, &ev->env);
    if (!ev->on) {
        if (at >= 0) {
            free_env(s->envs[at]);
            s->envs[at] = NULL;
            id_index_drop(&s->env_places, (unsigned)at);
            s->changed = true;
        }
        return;
    }
    if (at >= 0) {
        if (s->envs[at]->strict != ev->strict || s->envs[at]->attached != ev->attached ||
            s->envs[at]->bandwidth < ev->bandwidth || s->envs[at]->bandwidth > ev->bandwidth)
            switch_changed(s, s->envs[at]);
        s->envs[at]->strict = ev->strict;
        s->envs[at]->attached = ev->attached;
        s->envs[at]->takeovers = ev->takeovers;
        s->envs[at]->bandwidth = ev->bandwidth;
        if (ev->lan != (s->envs[at]->lan != SWITCH_NO_LAN)) {
            s->envs[at]->lan = ev->lan ? SWITCH_LAN_NEAR : SWITCH_NO_LAN;
            s->envs[at]->n_partners = 0;
            switch_changed(s, s->envs[at]);
        }
        return;
    }
    for (unsigned i = 0; i < SWITCH_ENVS; i++) {
        if (s->envs[i])
            continue;
        s->envs[i] = calloc(1, sizeof *s->envs[i]);
        if (!s->envs[i])
            return;
        s->envs[i]->id = ev->env;
        id_index_put(&s->env_places, i, &ev->env);
        s->envs[i]->strict = ev->strict;
        s->envs[i]->attached = ev->attached;
        s->envs[i]->takeovers = ev->takeovers;
        s->envs[i]->bandwidth = ev->bandwidth;
        s->envs[i]->lan = ev->lan ? SWITCH_LAN_NEAR : SWITCH_NO_LAN;
        s->envs[i]->counter = s->envs[i]->serial = ++s->counter;
        s->changed = true;
        return;
    }
}

/* A host that takes no part any more has no guest here. It can't say so itself, because its
 * statements aren't believed now. */
static void forget_stated(struct vswitch *s, struct senv *e, const struct vi_id *peer)
{
    for (unsigned i = 0; i < e->n_stated; i++) {
        struct stated *m = &e->stated[i];
        if (!m->used || m->gone || !vi_id_equal(&m->peer, peer))
            continue;
        m->gone = true; /* `pinned` stays, because the host may be dead */
        m->gone_at = s->now;
        switch_changed(s, e);
    }
}

/* Tells new hosts what is here, and requests their statements, because they didn't know us when
 * they sent them. If there are many at once, as after a start, the tick requests the rest. */
static void greet(struct vswitch *s, struct senv *e, vi_time now)
{
    unsigned asked = 0;
    for (unsigned i = 0; i < e->n_others; i++) {
        struct other *o = &e->others[i];
        if (o->last_sent)
            continue;
        switch_say(s, e, o, now);
        if (o->number == 0 && asked++ < GREETED)
            switch_ask(s, e, o);
    }
}

static void set_participants(struct vswitch *s, vi_time now, const struct switch_event *ev)
{
    struct senv *e = switch_env(s, &ev->env);
    struct other *old;
    unsigned n_old, n = 0;
    if (!e)
        return;
    n_old = e->n_others;
    old = malloc(sizeof e->others);
    if (!old)
        return;
    memcpy(old, e->others, sizeof e->others);
    for (unsigned i = 0; i < ev->n && n < SWITCH_PEERS; i++) {
        struct other *o = &e->others[n++];
        bool known = false;
        for (unsigned k = 0; k < n_old && !known; k++)
            if (vi_id_equal(&old[k].peer, &ev->peers[i])) {
                *o = old[k];
                known = true;
            }
        if (known)
            continue;
        memset(o, 0, sizeof *o);
        o->peer = ev->peers[i];
        switch_changed(s, e);
    }
    for (unsigned i = 0; i < n; i++)
        e->others[i].until = VI_NEVER;
    for (unsigned k = 0; k < n_old && n < SWITCH_PEERS; k++)
        if (old[k].until != VI_NEVER && old[k].until > now &&
            !vi_id_among(ev->peers, ev->n, &old[k].peer))
            e->others[n++] = old[k];
    if (n != n_old)
        switch_changed(s, e);
    e->n_others = n;
    for (unsigned k = 0; k < n_old; k++)
        if (switch_other(e, &old[k].peer) < 0)
            forget_stated(s, e, &old[k].peer);
    greet(s, e, now);
    free(old);
}

/* The MAC addresses of a guest that was removed, with their IP addresses. The guest may be added
 * again, or may have migrated. */
struct removed {
    unsigned n; /* includes those for which there was no room */
    struct local_mac mac[16];
};

static void remove_local(struct senv *e, const struct vi_id *guest, struct removed *r)
{
    unsigned n = 0;
    r->n = 0;
    for (unsigned i = 0; i < e->n_local; i++)
        if (!vi_id_equal(&e->local[i].guest, guest))
            e->local[n++] = e->local[i];
        else if (r->n++ < ARRAY_SIZE(r->mac))
            r->mac[r->n - 1] = e->local[i];
    e->n_local = n;
    for (unsigned i = 0; i < r->n && i < ARRAY_SIZE(r->mac); i++)
        e->pinned_tell |= r->mac[i].pinned;
}

static const struct says *says_of(const struct removed *r, const uint8_t mac[6])
{
    for (unsigned i = 0; i < r->n && i < ARRAY_SIZE(r->mac); i++)
        if (!memcmp(r->mac[i].mac, mac, 6))
            return &r->mac[i].says;
    return NULL;
}

static bool same_local(const struct senv *e, const struct switch_event *ev)
{
    unsigned have = 0;
    for (unsigned i = 0; i < e->n_local; i++) {
        const struct local_mac *l = &e->local[i];
        bool listed = false;
        if (!vi_id_equal(&l->guest, &ev->guest))
            continue;
        for (unsigned k = 0; k < ev->n; k++)
            listed |= !memcmp(l->mac, ev->macs[k], 6);
        if (!listed || l->epoch != ev->epoch || l->pinned != ev->pinned)
            return false;
        have++;
    }
    return have == (ev->on ? ev->n : 0);
}

static void add_local(struct vswitch *s, struct senv *e, const struct vi_id *guest, uint64_t epoch,
                      const uint8_t mac[6], const struct says *says, bool transferred, bool pinned)
{
    struct stated *m = switch_find_stated(e, mac, false);
    enum switch_rank rank = switch_rank(s, e, &s->cfg.self, mac, guest, epoch);
    struct local_mac *l;
    if (switch_is_local(e, mac) || e->n_local >= SWITCH_LOCAL_MACS)
        return;
    if (rank == SWITCH_OUTDATED)
        return;
    if (m && !transferred && rank != SWITCH_SUCCEEDS &&
        (m->gone ? switch_sticks(s, m) : m->epoch >= epoch)) {
        /* another host had it first */
        switch_conflict(s, e, mac, guest, epoch, &s->cfg.self, &m->peer);
        return;
    }
    if (m)
        m->used = false;
    switch_unlearn(e, mac);
    l = &e->local[e->n_local++];
    memset(l, 0, sizeof *l);
    memcpy(l->mac, mac, 6);
    l->guest = *guest;
    l->epoch = epoch;
    l->pinned = pinned;
    e->pinned_tell |= pinned;
    if (!says && m && vi_id_equal(&m->guest, guest))
        says = &m->says;
    if (says) { /* the guest comes with its IP addresses */
        l->says = *says;
        switch_addresses_here(&l->says, s->now);
    }
}

static void set_local(struct vswitch *s, vi_time now, const struct switch_event *ev)
{
    struct senv *e = switch_env(s, &ev->env);
    struct removed removed;
    unsigned before;
    if (!e || same_local(e, ev))
        return;
    before = e->n_local;
    remove_local(e, &ev->guest, &removed);
    for (unsigned i = 0; ev->on && i < ev->n; i++)
        add_local(s, e, &ev->guest, ev->epoch, ev->macs[i], says_of(&removed, ev->macs[i]), false,
                  ev->pinned);
    if (removed.n && !ev->on)
        switch_doubt(s, now, e);
    if (removed.n || e->n_local != before)
        switch_say_to_all(s, e, now);
}

static void taken(struct vswitch *s, vi_time now, const struct switch_event *ev)
{
    struct senv *e = switch_env(s, &ev->env);
    if (!e)
        return;
    set_local(s, now, ev);
    for (unsigned i = 0; i < ev->n; i++)
        if (switch_is_local(e, ev->macs[i]))
            switch_push_mac(s, SWITCH_FX_ANNOUNCE, e, ev->macs[i]);
    e->insists_until = now + INSIST;
}

static void activate(struct vswitch *s, vi_time now, const struct switch_event *ev)
{
    struct transfer t;
    struct removed removed;
    struct senv *e;
    int at;
    if (transfer_decode(&t, ev->data, ev->len) || !(e = switch_env(s, &t.env)))
        return;
    remove_local(e, &t.guest, &removed);
    for (unsigned i = 0; i < t.n_macs; i++) {
        add_local(s, e, &t.guest, t.epoch, t.macs[i], says_of(&removed, t.macs[i]), true, false);
        switch_push_mac(s, SWITCH_FX_ANNOUNCE, e, t.macs[i]);
    }
    switch_chain_add(e, &t, ev->data, ev->len, true);
    /* The host that had the guest passes on frames that still arrive there, so it must know that we
     * take part. */
    at = switch_known_by_transfer(s, now, e, &t.from);
    if (at >= 0 && e->others[at].number == 0)
        /* it sent its statement when it didn't know us */
        switch_ask(s, e, &e->others[at]);
    switch_tell_transfer(s, e, ev->data, ev->len);
    s->tell[s->next_tell % TRANSFERS].env = t.env;
    s->tell[s->next_tell % TRANSFERS].times = 4;
    s->tell[s->next_tell % TRANSFERS].len = ev->len;
    memcpy(s->tell[s->next_tell++ % TRANSFERS].data, ev->data, ev->len);
    switch_say_to_all(s, e, now);
}

/* Stops repeating that a guest came here once it has left. A host that has restarted would believe
 * it. */
static void stop_telling(struct vswitch *s, const struct transfer *left)
{
    struct transfer t;
    for (unsigned i = 0; i < TRANSFERS; i++)
        if (s->tell[i].times && !transfer_decode(&t, s->tell[i].data, s->tell[i].len) &&
            vi_id_equal(&t.env, &left->env) && vi_id_equal(&t.guest, &left->guest))
            s->tell[i].times = 0;
}

static void given(struct vswitch *s, vi_time now, const struct switch_event *ev)
{
    struct transfer t;
    struct removed removed;
    struct senv *e;
    if (transfer_decode(&t, ev->data, ev->len) || !(e = switch_env(s, &t.env)))
        return;
    remove_local(e, &t.guest, &removed);
    switch_doubt(s, now, e);
    stop_telling(s, &t);
    (void)switch_known_by_transfer(s, now, e, &t.to);
    switch_chain_add(e, &t, ev->data, ev->len, true);
    for (unsigned i = 0; i < t.n_macs; i++) {
        const struct says *says = says_of(&removed, t.macs[i]);
        struct stated *m;
        if (switch_is_local(e, t.macs[i])) /* another guest here has it too, and had it first */
            continue;
        m = switch_find_stated(e, t.macs[i], true);
        if (!m)
            continue;
        switch_unlearn(e, t.macs[i]);
        if (says)
            m->says = *says;
        m->says.counter = 0; /* the other host has a counter of its own */
        m->gone = m->pinned = false;
        m->unstated = true;
        m->moved_at = now;
        m->peer = t.to;
        m->guest = t.guest;
        m->epoch = t.epoch;
        for (unsigned k = 0; k < e->n_others; k++)
            if (vi_id_equal(&e->others[k].peer, &t.to))
                m->counter = e->others[k].counter;
    }
    switch_say_to_all(s, e, now);
}

/* Nobody tells a host that takes no part which guests migrate. What it knows would be outdated, so
 * it forgets it, and asks when it takes part again. */
static void set_away(struct vswitch *s, vi_time now, const struct switch_event *ev)
{
    struct senv *e = switch_env(s, &ev->env);
    if (!e || e->away == ev->on)
        return;
    e->away = ev->on;
    switch_changed(s, e);
    for (unsigned i = 0; ev->on && i < e->n_stated; i++) {
        struct stated *m = &e->stated[i];
        if (!m->used || m->gone)
            continue;
        m->gone = true;
        m->pinned = false;
        m->gone_at = now;
    }
    for (unsigned k = 0; !ev->on && k < e->n_others; k++)
        switch_ask(s, e, &e->others[k]);
}

static void set_lan(struct vswitch *s, const struct switch_event *ev)
{
    struct senv *e = switch_env(s, &ev->env);
    if (!e || e->lan == SWITCH_NO_LAN || ev->n > SWITCH_PEERS)
        return;

    e->lan = ev->on ? SWITCH_LAN_NEAR : SWITCH_LAN_FAR;
    e->carrier = ev->peer;
    e->n_partners = ev->n;
    memcpy(e->partners, ev->peers, ev->n * sizeof *ev->peers);
    switch_changed(s, e);
}

/* Takes a transfer from our own store. It was believed once, so it isn't checked again. */
static void put_back(struct vswitch *s, const struct switch_event *ev)
{
    struct transfer t;
    struct senv *e;
    if (!transfer_decode(&t, ev->data, ev->len) && (e = switch_env(s, &t.env)) != NULL)
        switch_chain_add(e, &t, ev->data, ev->len, false);
}

static void peer_gone(struct vswitch *s, const struct vi_id *peer, bool left)
{
    for (unsigned i = 0; i < SWITCH_ENVS; i++)
        for (unsigned k = 0; s->envs[i] && k < s->envs[i]->n_stated; k++) {
            struct stated *m = &s->envs[i]->stated[k];
            if (m->used && !m->gone && vi_id_equal(&m->peer, peer)) {
                m->gone = true;
                m->gone_at = s->now;
                switch_changed(s, s->envs[i]);
            }
            if (m->used && left && vi_id_equal(&m->peer, peer))
                m->pinned = false;
        }
}

/* Counts the environments in which other hosts take part. */
static unsigned count_shared(const struct vswitch *s)
{
    unsigned n = 0;

    for (unsigned i = 0; i < SWITCH_ENVS; i++)
        n += s->envs[i] && s->envs[i]->n_others;
    return n;
}

static void peer_up(struct vswitch *s, const struct vi_id *peer, vi_time now)
{
    const unsigned n_envs = count_shared(s);

    for (unsigned i = 0; i < SWITCH_ENVS; i++) {
        int at = s->envs[i] ? switch_other(s->envs[i], peer) : -1;
        if (at >= 0)
            switch_say_anew(s, s->envs[i], &s->envs[i]->others[at], n_envs, now);
    }
}

/* Forgets hosts whose record that they take part never came. */
static void drop_unconfirmed(struct vswitch *s, struct senv *e, vi_time now)
{
    unsigned n = 0;
    for (unsigned k = 0; k < e->n_others; k++)
        if (e->others[k].until > now)
            e->others[n++] = e->others[k];
        else
            forget_stated(s, e, &e->others[k].peer);
    if (n != e->n_others)
        switch_changed(s, e);
    e->n_others = n;
}

static void tick_env(struct vswitch *s, struct senv *e, unsigned n_envs, vi_time now)
{
    drop_unconfirmed(s, e, now);
    switch_unstated_tick(s, e);
    switch_chain_tick(s, now, e);
    switch_pinned_tick(s, e);
    switch_learned_tick(s, now, e);
    switch_addresses_tick(s, now, e);
    switch_say_tick(s, e, n_envs, now);
}

static void tick(struct vswitch *s, vi_time now)
{
    if (now >= s->soon) {
        switch_soon(s, now);
        if (now < s->next)
            return;
    }
    s->next = now + AGAIN;

    const unsigned n_envs = count_shared(s);
    for (unsigned i = 0; i < SWITCH_ENVS; i++)
        if (s->envs[i])
            tick_env(s, s->envs[i], n_envs, now);
    for (unsigned i = 0; i < TRANSFERS; i++) {
        struct senv *e = s->tell[i].times ? switch_env(s, &s->tell[i].env) : NULL;
        if (!s->tell[i].times)
            continue;
        s->tell[i].times--;
        if (e)
            switch_tell_transfer(s, e, s->tell[i].data, s->tell[i].len);
    }
}

void switch_step(struct vswitch *s, vi_time now, const struct switch_event *ev)
{
    s->now = now;
    switch (ev->kind) {
    case SWITCH_EV_TICK: tick(s, now); break;
    case SWITCH_EV_ENV: set_env(s, ev); break;
    case SWITCH_EV_PARTICIPANTS: set_participants(s, now, ev); break;
    case SWITCH_EV_ADDRESS: switch_address(s, now, ev); break;
    case SWITCH_EV_LEARNED: switch_learned(s, now, ev); break;
    case SWITCH_EV_UNPLUGGED: switch_unplugged(s, now, ev); break;
    case SWITCH_EV_LAN: set_lan(s, ev); break;
    case SWITCH_EV_AWAY: set_away(s, now, ev); break;
    case SWITCH_EV_KEPT: put_back(s, ev); break;
    case SWITCH_EV_PROVE:
        if (switch_env(s, &ev->env))
            switch_chain_ask(s, switch_env(s, &ev->env), &ev->peer, ev->mac);
        break;
    case SWITCH_EV_LOCAL: set_local(s, now, ev); break;
    case SWITCH_EV_TAKEN: taken(s, now, ev); break;
    case SWITCH_EV_MESSAGE: switch_take_message(s, now, ev); break;
    case SWITCH_EV_ACTIVATE: activate(s, now, ev); break;
    case SWITCH_EV_GIVEN: given(s, now, ev); break;
    case SWITCH_EV_PEER_UP: peer_up(s, &ev->peer, now); break;
    case SWITCH_EV_PEER_GONE: peer_gone(s, &ev->peer, ev->left); break;
    }
    if (s->changed)
        push_table(s);
}
