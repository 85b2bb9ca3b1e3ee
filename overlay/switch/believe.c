/* What the switch believes of other hosts' messages. See switch.h; overlay/switch/README.md has the
 * messages. */
#include "overlay/switch/internal.h"

#include <string.h>

#include "peer/base/err.h"

struct stated *switch_find_stated(struct senv *e, const uint8_t mac[6], bool make)
{
    struct stated *freed = NULL;
    for (unsigned i = 0; i < e->n_stated; i++) {
        struct stated *m = &e->stated[i];
        if (m->used && !memcmp(m->mac, mac, 6))
            return m;
        if (!m->used || (m->gone && !m->pinned))
            if (!freed || (freed->used && !m->used))
                freed = m;
    }
    if (make && !(freed && !freed->used) && e->n_stated < SWITCH_MACS)
        freed = &e->stated[e->n_stated++];
    if (!make || !freed)
        return NULL;
    memset(freed, 0, sizeof *freed);
    freed->used = freed->gone = true;
    memcpy(freed->mac, mac, 6);
    return freed;
}

bool switch_is_local(const struct senv *e, const uint8_t mac[6])
{
    for (unsigned i = 0; i < e->n_local; i++)
        if (!memcmp(e->local[i].mac, mac, 6))
            return true;
    return false;
}

static void believe(struct vswitch *s, struct senv *e, const struct vi_id *peer,
                    const uint8_t mac[6], const struct vi_id *guest, uint64_t epoch,
                    uint64_t counter)
{
    enum switch_rank rank = switch_rank(s, e, peer, mac, guest, epoch);
    struct stated *m;
    if (rank == SWITCH_OUTDATED)
        return;
    if (rank == SWITCH_SUCCEEDS)
        switch_vacate(s, e, peer, mac);
    if (switch_is_local(e, mac)) {
        switch_conflict(s, e, mac, guest, epoch, peer, &s->cfg.self);
        return;
    }
    m = switch_find_stated(e, mac, true);
    if (!m)
        return; /* the table is full: frames to this address go to all hosts, at a limited rate */
    if ((!m->gone || switch_sticks(s, m)) && !vi_id_equal(&m->peer, peer)) {
        switch_conflict(s, e, mac, guest, epoch, peer, &m->peer);
        return;
    }
    if (m->gone && epoch < m->epoch && s->now - m->gone_at < ECHO_MOST)
        return; /* a late message from before the guest's last migration */
    if (m->gone || !vi_id_equal(&m->guest, guest) || m->epoch != epoch) {
        switch_changed(s, e);
        switch_unlearn(e, mac);
    }
    if (!vi_id_equal(&m->guest, guest))
        m->says.n = 0;
    if (!vi_id_equal(&m->peer, peer))
        m->says.counter = 0; /* each host has a counter of its own */
    m->pinned &= vi_id_equal(&m->peer, peer);
    m->gone = m->unstated = false;
    m->peer = *peer;
    m->guest = *guest;
    m->epoch = epoch;
    m->counter = counter;
}

/* Forgets MAC addresses that the peer's newest complete statement doesn't contain any more. */
static void forget_unsaid(struct vswitch *s, struct senv *e, const struct other *o)
{
    for (unsigned i = 0; i < e->n_stated; i++) {
        struct stated *m = &e->stated[i];
        if (m->used && !m->gone && vi_id_equal(&m->peer, &o->peer) && m->counter != o->counter) {
            m->gone = true;
            m->pinned = false;
            m->gone_at = s->now;
            switch_changed(s, e);
        }
    }
}

bool switch_believes_all(const struct senv *e, const struct other *o)
{
    unsigned n = 0;

    for (const struct stated *m = e->stated; m < e->stated + e->n_stated; m++)
        n += m->used && !m->gone && !m->unstated && m->counter == o->counter &&
             vi_id_equal(&m->peer, &o->peer);
    return o->is_whole && n == o->n_told;
}

/* A smaller counter is that of a late message, unless the greater one has stayed away for long.
 * Then the host was restored from a backup, and its clock is behind what it once showed. */
static bool counts_anew(const struct vswitch *s, struct senv *e, struct other *o)
{
    if (s->now - o->heard <= ECHO_MOST)
        return false;
    o->counter = 0;
    for (unsigned i = 0; i < e->n_stated; i++)
        if (vi_id_equal(&e->stated[i].peer, &o->peer))
            e->stated[i].says.counter = 0;
    return true;
}

static void take_statement(struct vswitch *s, const struct vi_id *from,
                           const struct switch_message *m)
{
    struct senv *e = switch_env(s, &m->env);
    struct other *o;
    int at;
    if (!e || m->part >= m->parts)
        return;
    /* A host that has just taken a guest over is faster than its record that it takes part. */
    at = m->n && !e->away && switch_may_take(s, e, from)
             ? switch_known_by_transfer(s, s->now, e, from)
             : switch_other(e, from);
    if (at < 0)
        return;
    o = &e->others[at];
    if (m->counter < o->counter && !counts_anew(s, e, o))
        return;
    o->heard = s->now;
    if (m->counter > o->counter) {
        o->counter = m->counter;
        o->parts_seen = 0;
        o->is_whole = false;
    }
    if (o->number != m->number) {
        o->number = (uint16_t)m->number;
        switch_changed(s, e);
    }
    for (unsigned i = 0; i < m->n; i++)
        if (!(m->stated[i].mac[0] & 1) && !e->away)
            believe(s, e, from, m->stated[i].mac, &m->stated[i].guest, m->stated[i].epoch,
                    m->counter);
    o->parts_seen |= 1U << m->part;
    if (m->part == m->parts - 1)
        o->n_told = m->part * PER_PART + m->n;
    if (o->parts_seen == (m->parts == PARTS_MAX ? UINT32_MAX : (1U << m->parts) - 1)) {
        o->is_whole = true;
        forget_unsaid(s, e, o);
        switch_send(s, from,
                    &(struct switch_message){SWITCH_MSG_ACK, e->id, .counter = m->counter});
    }
}

/* The record that a host takes part in an environment travels by gossip. It may come later than a
 * guest that migrates there. So a host that has the guest by a valid transfer counts as taking
 * part. */
int switch_known_by_transfer(struct vswitch *s, vi_time now, struct senv *e,
                             const struct vi_id *peer)
{
    int at = switch_other(e, peer);
    struct other *o;
    if (at >= 0 || e->n_others >= SWITCH_PEERS || vi_id_equal(peer, &s->cfg.self))
        return at;
    o = &e->others[e->n_others];
    memset(o, 0, sizeof *o);
    o->peer = *peer;
    o->until = now + RECORD_MOST;
    switch_changed(s, e);
    switch_say(s, e, o, now);
    return (int)e->n_others++;
}

/* Did this host itself sign that the guest isn't here any more? Then what is here is a copy that
 * somebody brought back. */
static bool we_gave(const struct vswitch *s, const struct senv *e, const struct transfer *t,
                    const uint8_t mac[6])
{
    if (!vi_id_equal(&t->from, &s->cfg.self))
        return false;
    for (unsigned i = 0; i < e->n_local; i++)
        if (!memcmp(e->local[i].mac, mac, 6))
            return vi_id_equal(&e->local[i].guest, &t->guest) && e->local[i].epoch < t->epoch;
    return false;
}

void switch_drop_local(struct senv *e, const uint8_t mac[6])
{
    unsigned n = 0;
    for (unsigned i = 0; i < e->n_local; i++)
        if (memcmp(e->local[i].mac, mac, 6) != 0)
            e->local[n++] = e->local[i];
    e->n_local = n;
}

/* A transfer counts if its signer has the address as far as we know, for the guest that has it, or
 * if nobody has it. */
static bool may_move(const struct vswitch *s, const struct stated *m, const struct transfer *t)
{
    if (t->epoch <= m->epoch)
        return false;
    if (m->gone && !switch_sticks(s, m))
        return true;
    return vi_id_equal(&m->peer, &t->from) && vi_id_equal(&m->guest, &t->guest);
}

static void move(struct vswitch *s, struct senv *e, struct stated *m, const struct transfer *t)
{
    struct vi_id from = m->peer;
    int at = switch_other(e, &t->to);
    bool had = !m->gone;
    switch_unlearn(e, m->mac);
    m->says.counter = 0; /* the other host has a counter of its own */
    m->gone = m->pinned = false;
    m->unstated = true;
    m->moved_at = s->now;
    m->peer = t->to;
    m->guest = t->guest;
    m->epoch = t->epoch;
    m->counter = at < 0 ? 0 : e->others[at].counter;
    switch_changed(s, e);
    if (had)
        switch_moved(s, e, m->mac, &from, &t->to);
}

/* A transfer that is shown in a conflict may be old, and its guest long gone from that host. The
 * host has no reason for a new statement then, so forget_unsaid() wouldn't notice. */
void switch_unstated_tick(struct vswitch *s, struct senv *e)
{
    for (unsigned i = 0; i < e->n_stated; i++) {
        struct stated *m = &e->stated[i];
        if (!m->used || m->gone || !m->unstated || s->now - m->moved_at <= RECORD_MOST)
            continue;
        m->gone = true;
        m->unstated = false;
        m->gone_at = m->moved_at; /* no late message of that time is under way any more */
        switch_changed(s, e);
    }
}

/* Believes a transfer if its signer has the MAC addresses as far as we know, or if nobody has
 * them. */
static void take_transfer(struct vswitch *s, vi_time now, struct senv *e,
                          const struct vi_id *teller, const uint8_t *data, size_t len)
{
    struct transfer t;
    uint8_t pk[32];
    bool holds = false, dropped = false;
    if (transfer_decode(&t, data, len) || !vi_id_equal(&t.env, &e->id) ||
        !s->cfg.key_of(s->cfg.arg, &t.from, pk) || transfer_verify(data, len, pk))
        return;
    if (vi_id_equal(&t.to, &s->cfg.self))
        return; /* a transfer to this host comes by SWITCH_EV_ACTIVATE only */
    if (e->away)
        return; /* we would never hear of the next migration, and have an outdated entry */
    if (switch_other(e, teller) < 0 &&
        (!vi_id_equal(teller, &t.to) || switch_other(e, &t.from) < 0))
        return; /* the sender takes no part, or the host that gave the guest away took none */
    for (unsigned i = 0; i < t.n_macs; i++) {
        struct stated *m;
        bool ours = switch_is_local(e, t.macs[i]), gave = ours && we_gave(s, e, &t, t.macs[i]);
        if (ours && !gave)
            continue;
        if (gave) {
            switch_drop_local(e, t.macs[i]);
            switch_chain_add(e, &t, data, len, true);
            switch_conflict(s, e, t.macs[i], &t.guest, t.epoch - 1, &s->cfg.self, &t.to);
            dropped = true;
        }
        m = switch_find_stated(e, t.macs[i], true);
        holds |= m && !m->gone && t.epoch == m->epoch && vi_id_equal(&m->peer, &t.to);
        if (!m || !may_move(s, m, &t))
            continue;
        holds = true;
        move(s, e, m, &t);
    }
    if (holds || switch_chain_links(e, &t)) /* our own word must be known after a restart, too */
        switch_chain_add(e, &t, data, len, vi_id_equal(&t.from, &s->cfg.self));
    if (dropped)
        switch_say_to_all(s, e, now);
    if (holds) /* an old transfer that is repeated makes no host take part */
        (void)switch_known_by_transfer(s, now, e, &t.to);
}

static void take_from_participant(struct vswitch *s, vi_time now, struct senv *e, struct other *o,
                                  const struct switch_message *m)
{
    if (m->kind == SWITCH_MSG_ASK_TRANSFERS)
        switch_chain_show(s, e, &o->peer, m->mac);
    else if (m->kind == SWITCH_MSG_ASK &&
             (o->acked < e->counter || now - o->last_sent >= AGAIN / 2))
        switch_say(s, e, o, now);
    /* Accepting a number that was never used would keep the next statements from being repeated. */
    else if (m->kind == SWITCH_MSG_ACK && m->counter > o->acked && m->counter <= e->counter)
        o->acked = m->counter;
}

void switch_take_message(struct vswitch *s, vi_time now, const struct switch_event *ev)
{
    struct switch_message m;
    struct senv *e =
        decode_as(switch_message, &m, ev->data, ev->len) ? NULL : switch_env(s, &m.env);
    int at;
    if (!e)
        return;

    switch (m.kind) {
    case SWITCH_MSG_STATEMENT: take_statement(s, &ev->peer, &m); break;
    case SWITCH_MSG_TRANSFER:
        take_transfer(s, now, e, &ev->peer, m.transfer, m.transfer_len);
        break;
    case SWITCH_MSG_ADDRESSES: switch_take_addresses(s, &ev->peer, &m); break;
    case SWITCH_MSG_PINNED: switch_take_pinned(s, &ev->peer, &m); break;
    case SWITCH_MSG_LEARNED: switch_take_learned(s, now, &ev->peer, &m); break;
    case SWITCH_MSG_SEEN: switch_take_seen(s, now, &ev->peer, &m); break;
    default:
        at = switch_other(e, &ev->peer);
        if (at >= 0)
            take_from_participant(s, now, e, &e->others[at], &m);
        break;
    }
}
