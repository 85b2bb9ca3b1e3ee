/* MAC addresses that no host states: stations of an attached LAN, and bridges inside guests.
 *
 * LEARNED goes out with each statement, and at the next tick when an address is new. It says
 * which addresses are no longer there. Who heard
 * an address last is said by sightings.c. */
#include <string.h>

#include "overlay/switch/internal.h"

#define FORGET      (300 * VI_SEC)
#define HEARD_NOW   (30 * VI_SEC)
#define FORGET_TOLD (60 * VI_SEC) /* the other host repeats it every 10 s */
#define STILL_COMES VI_SEC        /* a LAN that left the bridge: its frames may be on their way */

struct learned *switch_find_learned(struct learned *list, unsigned n, const uint8_t mac[6])
{
    for (unsigned i = 0; i < n; i++)
        if (!memcmp(list[i].mac, mac, 6))
            return &list[i];
    return NULL;
}

void switch_drop_learned(struct learned *list, unsigned *n, struct learned *l)
{
    *l = list[--*n];
}

bool switch_is_stated(const struct senv *e, const uint8_t mac[6])
{
    if (switch_is_local(e, mac))
        return true;
    for (unsigned i = 0; i < e->n_stated; i++)
        if (e->stated[i].used && !e->stated[i].gone && !memcmp(e->stated[i].mac, mac, 6))
            return true;
    return false;
}

void switch_unlearn(struct senv *e, const uint8_t mac[6])
{
    struct learned *own = switch_find_learned(e->own, e->n_own, mac),
                   *others = switch_find_learned(e->learned, e->n_learned, mac);
    if (own) {
        switch_drop_learned(e->own, &e->n_own, own);
        e->learned_tell = true;
    }
    if (others)
        switch_drop_learned(e->learned, &e->n_learned, others);
}

void switch_learned(struct vswitch *s, vi_time now, const struct switch_event *ev)
{
    struct senv *e = switch_env(s, &ev->env);
    struct learned *l, *others, was = {0};
    if (!e || e->strict || (ev->mac[0] & 1) || now < e->learn_from || switch_is_stated(e, ev->mac))
        return;
    l = switch_find_learned(e->own, e->n_own, ev->mac);
    if (l) {
        if (l->doubt)
            switch_changed(s, e);
        l->doubt = 0;
        l->at = now;
        return;
    }
    others = switch_find_learned(e->learned, e->n_learned, ev->mac);
    if (others && switch_changes_too_often(others, now))
        return;
    if (others) {
        was = *others;
        switch_drop_learned(e->learned, &e->n_learned, others);
        e->addresses_new = true;
    }
    if (e->n_own == SWITCH_LEARNED_OWN)
        return;
    l = &e->own[e->n_own++];
    *l = was;
    memcpy(l->mac, ev->mac, 6);
    l->turn = was.turn < UINT32_MAX ? was.turn + 1 : was.turn;
    l->at = now;
    l->fresh = e->learned_tell = e->addresses_new = true;
    switch_seen_here(s, now);
}

/* Which addresses were the LAN's isn't known. Those behind guests are learned again when they send,
 * and until then frames to them go to everybody. */
void switch_unplugged(struct vswitch *s, vi_time now, const struct switch_event *ev)
{
    struct senv *e = switch_env(s, &ev->env);
    if (!e)
        return;
    e->learn_from = now + STILL_COMES;
    if (e->n_own)
        e->learned_tell = e->addresses_new = true;
    e->n_own = 0;
}

void switch_say_learned(struct vswitch *s, const struct senv *e, const struct other *o, bool empty)
{
    struct switch_message m = {SWITCH_MSG_LEARNED, .env = e->id};
    if (!e->n_own && !empty)
        return;

    for (; m.n < e->n_own; m.n++)
        memcpy(m.learned[m.n], e->own[m.n].mac, 6);
    m.counter = ++s->counter;
    switch_send(s, &o->peer, &m);
}

/* Hosts that tell turns are believed by those alone. */
static void take_one(struct senv *e, vi_time now, const struct vi_id *from, const uint8_t mac[6])
{
    struct learned *l = switch_find_learned(e->learned, e->n_learned, mac),
                   *own = switch_find_learned(e->own, e->n_own, mac);
    if ((mac[0] & 1) || switch_is_stated(e, mac) || (own && now - own->at < HEARD_NOW) ||
        (l && !vi_id_equal(&l->peer, from) && now - l->at < HEARD_NOW))
        return; /* it was heard elsewhere a moment ago, and the first one stays */
    if (own) {
        switch_drop_learned(e->own, &e->n_own, own);
        e->learned_tell = true;
    }
    if (!l && e->n_learned < SWITCH_LEARNED) {
        l = &e->learned[e->n_learned++];
        memset(l, 0, sizeof *l);
        memcpy(l->mac, mac, 6);
    }
    if (!l)
        return;
    e->addresses_new |= own || !vi_id_equal(&l->peer, from);
    l->peer = *from;
    l->at = now;
}

void switch_take_learned(struct vswitch *s, vi_time now, const struct vi_id *from,
                         const struct switch_message *m)
{
    struct senv *e = switch_env(s, &m->env);
    if (!e || e->strict || switch_other(e, from) < 0)
        return;
    for (unsigned i = 0; i < e->n_learned;) {
        bool listed = !vi_id_equal(&e->learned[i].peer, from);
        for (uint32_t k = 0; k < m->n && !listed; k++)
            listed = !memcmp(e->learned[i].mac, m->learned[k], 6);
        if (listed) {
            i++;
            continue;
        }
        switch_drop_learned(e->learned, &e->n_learned, &e->learned[i]);
        e->addresses_new = true;
    }
    for (uint32_t i = 0; i < m->n; i++)
        take_one(e, now, from, m->learned[i]);
}

static void forget(struct senv *e, struct learned *list, unsigned *n, vi_time before, bool own)
{
    for (unsigned i = 0; i < *n;) {
        if (list[i].at > before) {
            i++;
            continue;
        }
        switch_drop_learned(list, n, &list[i]);
        e->addresses_new = true;
        e->learned_tell |= own;
    }
}

void switch_tell_learned(struct vswitch *s, struct senv *e)
{
    for (unsigned k = 0; e->learned_tell && k < e->n_others; k++)
        switch_say_learned(s, e, &e->others[k], true);
    e->learned_tell = false;
}

void switch_learned_tick(struct vswitch *s, vi_time now, struct senv *e)
{
    forget(e, e->own, &e->n_own, now - FORGET, true);
    forget(e, e->learned, &e->n_learned, now - FORGET_TOLD, false);
    switch_tell_learned(s, e);
    for (unsigned k = 0; e->pinned_tell && k < e->n_others; k++)
        switch_say_pinned(s, e, &e->others[k], true);
    e->pinned_tell = false;
}
