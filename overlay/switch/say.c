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
}

void switch_ask(struct vswitch *s, const struct senv *e, struct other *o)
{
    switch_send(s, &o->peer, &(struct switch_message){SWITCH_MSG_ASK, .env = e->id});
    o->asks++;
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
