/* Where a MAC address that nobody states was seen last: a virtual address that goes over to another
 * guest, a container whose guest has migrated, a station that was plugged in elsewhere.
 *
 * A host that hears an address which another one has told takes it over with the next turn, and
 * says so at once. The greatest turn counts, so a late message can't bring back what was before.
 *
 * When a guest leaves, addresses behind it leave with it, and nothing says which these are. So all
 * that were heard behind the TAP are in doubt for a moment. Those that aren't heard again are
 * forgotten, and frames to them go to everybody until they are heard elsewhere. */
#include <string.h>

#include "overlay/switch/internal.h"

#define GATHER (5 * VI_MSEC)   /* what else is heard within this time is told together */
#define APART  (100 * VI_MSEC) /* between two such messages */
#define DOUBT  (200 * VI_MSEC)
/* An address that two hosts hear at the same time would change for ever. After so many changes in
 * this time it stays where it is until the time is over. */
#define CHANGES    8
#define CHANGES_IN (30 * VI_SEC)

static void soon(struct vswitch *s, vi_time at)
{
    s->soon = vi_earlier(s->soon, at);
}

bool switch_changes_too_often(struct learned *l, vi_time now)
{
    if (now - l->changed_at > CHANGES_IN) {
        l->changed_at = now;
        l->changes = 0;
    }
    return ++l->changes > CHANGES;
}

void switch_seen_here(struct vswitch *s, vi_time now)
{
    vi_time next = s->claimed_at + APART;
    soon(s, next > now + GATHER ? next : now + GATHER);
}

void switch_doubt(struct vswitch *s, vi_time now, struct senv *e)
{
    for (unsigned i = 0; i < e->n_own; i++)
        if (!e->own[i].doubt)
            e->own[i].doubt = now + DOUBT;
    if (e->n_own) {
        soon(s, now + DOUBT);
        switch_changed(s, e);
    }
}

/* ---- telling ---- */

static void say_some(struct vswitch *s, const struct senv *e, const struct other *o,
                     const struct learned *const *list, unsigned n)
{
    struct switch_message m = {SWITCH_MSG_SEEN, .env = e->id, .n = n};
    for (unsigned i = 0; i < n; i++) {
        memcpy(m.seen[i].mac, list[i]->mac, 6);
        m.seen[i].turn = list[i]->turn;
    }
    if (n)
        switch_send(s, &o->peer, &m);
}

void switch_say_seen(struct vswitch *s, const struct senv *e, const struct other *o, bool fresh)
{
    const struct learned *list[SEEN_PER_MSG];
    unsigned n = 0;
    for (unsigned i = 0; i < e->n_own; i++) {
        if (fresh && !e->own[i].fresh)
            continue;
        list[n++] = &e->own[i];
        if (n < SEEN_PER_MSG)
            continue;
        say_some(s, e, o, list, n);
        n = 0;
    }
    say_some(s, e, o, list, n);
}

/* ---- believing ---- */

/* Does that host's sighting count more than one with this turn? If both are the first, the host
 * with the lower id has it until the address is heard again. */
static bool later(uint32_t turn, const struct vi_id *from, uint32_t than, const struct vi_id *its)
{
    return turn > than || (turn == than && vi_id_compare(from, its) < 0);
}

static void take_one(struct vswitch *s, struct senv *e, vi_time now, const struct vi_id *from,
                     const uint8_t mac[6], uint32_t turn)
{
    struct learned *own = switch_find_learned(e->own, e->n_own, mac);
    struct learned *l = switch_find_learned(e->learned, e->n_learned, mac), was = {0};
    if ((mac[0] & 1) || !turn || switch_is_stated(e, mac))
        return;
    if (own) {
        if (!later(turn, from, own->turn, &s->cfg.self))
            return;
        was = *own;
        switch_drop_learned(e->own, &e->n_own, own);
        e->learned_tell = true;
    }
    if (!l && e->n_learned < SWITCH_LEARNED) {
        l = &e->learned[e->n_learned++];
        *l = was;
        memcpy(l->mac, mac, 6);
        l->fresh = false;
        l->doubt = 0;
    } else if (!l || (!vi_id_equal(&l->peer, from) && !later(turn, from, l->turn, &l->peer))) {
        return;
    }
    if (own || !vi_id_equal(&l->peer, from)) {
        e->addresses_new = true;
        soon(s, now);
    }
    l->peer = *from;
    l->turn = turn;
    l->at = now;
}

void switch_take_seen(struct vswitch *s, vi_time now, const struct vi_id *from,
                      const struct switch_message *m)
{
    struct senv *e = switch_env(s, &m->env);
    if (!e || e->strict || switch_other(e, from) < 0)
        return;

    for (unsigned i = 0; i < m->n; i++)
        take_one(s, e, now, from, m->seen[i].mac, m->seen[i].turn);
}

/* ---- time ---- */

/* Forgets what is in doubt for long enough, and says when the next one is. */
static vi_time forget_doubtful(struct senv *e, vi_time now)
{
    vi_time next = VI_NEVER;
    for (unsigned i = 0; i < e->n_own;) {
        if (e->own[i].doubt && e->own[i].doubt <= now) {
            switch_drop_learned(e->own, &e->n_own, &e->own[i]);
            e->learned_tell = e->addresses_new = true;
            continue;
        }
        if (e->own[i].doubt && e->own[i].doubt < next)
            next = e->own[i].doubt;
        i++;
    }
    return next;
}

void switch_soon(struct vswitch *s, vi_time now)
{
    s->soon = VI_NEVER;
    for (unsigned i = 0; i < SWITCH_ENVS; i++) {
        struct senv *e = s->envs[i];
        bool told = false;
        if (!e)
            continue;
        soon(s, forget_doubtful(e, now));
        for (unsigned k = 0; k < e->n_own; k++)
            told |= e->own[k].fresh;
        for (unsigned k = 0; told && k < e->n_others; k++)
            switch_say_seen(s, e, &e->others[k], true);
        for (unsigned k = 0; told && k < e->n_own; k++)
            e->own[k].fresh = false;
        if (told)
            s->claimed_at = now;
        switch_tell_learned(s, e);
        if (e->addresses_new)
            switch_changed(s, e);
        e->addresses_new = false;
    }
}
