/* What the switch tells other hosts. See switch.h; overlay/switch/README.md has the messages. */
#include <string.h>

#include "overlay/switch/internal.h"

static void say_part(struct vswitch *s, struct senv *e, unsigned index, struct other *o,
                     unsigned part, unsigned parts)
{
    struct switch_message m = {SWITCH_MSG_STATEMENT, .env = e->id, .counter = e->counter,
                               .number = index + 1,  .part = part, .parts = parts};
    for (unsigned i = part * PER_PART; i < e->n_local && m.n < PER_PART; i++, m.n++) {
        memcpy(m.stated[m.n].mac, e->local[i].mac, 6);
        m.stated[m.n].guest = e->local[i].guest;
        m.stated[m.n].epoch = e->local[i].epoch;
    }
    switch_send(s, &o->peer, &m);
}

void switch_say(struct vswitch *s, struct senv *e, struct other *o, vi_time now)
{
    unsigned parts = e->n_local ? (e->n_local + PER_PART - 1) / PER_PART : 1;
    for (unsigned part = 0; part < parts; part++)
        say_part(s, e, (unsigned)switch_env_index(s, &e->id), o, part, parts);
    switch_say_addresses(s, e, o, false);
    switch_say_pinned(s, e, o, false);
    switch_say_seen(s, e, o, false);
    switch_say_learned(s, e, o, false);
    o->last_sent = now;
    o->refreshes = REFRESHES;
}

void switch_ask(struct vswitch *s, const struct senv *e, struct other *o)
{
    switch_send(s, &o->peer, &(struct switch_message){SWITCH_MSG_ASK, .env = e->id});
    o->asks++;
}

/* Other hosts forget learned addresses that aren't repeated. */
static vi_time interval_of(const struct senv *e, const struct other *o, unsigned n_envs,
                           vi_time now)
{
    vi_time spaced = n_envs * REFRESH_SPACING;

    if (o->acked < e->counter || now < e->insists_until)
        return AGAIN;
    return o->refreshes || e->n_own || spaced < REFRESH ? REFRESH : spaced;
}

static void repeat_if_due(struct vswitch *s, struct senv *e, struct other *o, unsigned n_envs,
                          vi_time now)
{
    vi_time interval = interval_of(e, o, n_envs, now);
    unsigned left = o->refreshes;
    /* Nobody acknowledges the statement of a host that takes no part. */
    if (now - o->last_sent < interval || (e->away && !e->n_local))
        return;

    switch_say(s, e, o, now);
    if (interval != AGAIN)
        o->refreshes = left ? left - 1 : 0;
}

/* What was refused or forgotten may be believable now, and its host may not repeat it for long. */
static void ask_if_in_doubt(struct vswitch *s, struct senv *e, struct other *o, vi_time now)
{
    if (e->away || now - o->heard < REFRESH + 2 * AGAIN || now - o->checked < REFRESH)
        return;

    o->checked = now;
    if (!switch_believes_all(e, o))
        switch_ask(s, e, o);
}

void switch_say_tick(struct vswitch *s, struct senv *e, unsigned n_envs, vi_time now)
{
    for (struct other *o = e->others; o < e->others + e->n_others; o++) {
        repeat_if_due(s, e, o, n_envs, now);
        if (o->number == 0 && o->asks < ASKS)
            switch_ask(s, e, o); /* it may have sent its statement before we could accept it */
        else
            ask_if_in_doubt(s, e, o, now);
    }
}

/* Most new sessions only have new keys. A host that has restarted, or has taken this one for dead,
 * asks for what it lacks. */
void switch_say_anew(struct vswitch *s, struct senv *e, struct other *o, unsigned n_envs,
                     vi_time now)
{
    const unsigned left = o->refreshes;

    if (interval_of(e, o, n_envs, now) <= REFRESH)
        switch_say(s, e, o, now);
    o->refreshes = left;
    if (!e->away && !switch_believes_all(e, o))
        switch_ask(s, e, o);
}

void switch_say_to_all(struct vswitch *s, struct senv *e, vi_time now)
{
    e->counter = ++s->counter;
    for (unsigned i = 0; i < e->n_others; i++)
        switch_say(s, e, &e->others[i], now);
    switch_changed(s, e);
}

void switch_tell_transfer(struct vswitch *s, const struct senv *e, const uint8_t *data, size_t len)
{
    struct switch_message m = {SWITCH_MSG_TRANSFER, .env = e->id, .transfer = data,
                               .transfer_len = len};
    for (unsigned i = 0; i < e->n_others; i++)
        switch_send(s, &e->others[i].peer, &m);
}
