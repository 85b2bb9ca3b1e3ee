/* Makes the table that the data path reads from what the switch believes. See switch.h. */
#include <stdlib.h>
#include <string.h>

#include "overlay/switch/internal.h"

/* Twice as many slots as entries, so that few are tried. */
static unsigned slots_for(unsigned n)
{
    unsigned slots = 8;
    while (slots < 2 * n)
        slots *= 2;
    return slots;
}

struct switch_env_table *switch_env_table_new(unsigned macs, unsigned ips)
{
    unsigned m = slots_for(macs), i = slots_for(ips < SWITCH_IPS ? ips : SWITCH_IPS);
    struct switch_env_table *t =
        calloc(1, sizeof *t + m * sizeof(struct switch_mac) + i * sizeof(struct switch_ip));
    if (!t)
        return NULL;
    atomic_init(&t->holders, 1);
    t->mac_slots = m;
    t->ip_slots = i;
    t->macs = (struct switch_mac *)(t + 1);
    t->ips = (struct switch_ip *)(t->macs + m);
    return t;
}

void switch_env_table_free(struct switch_env_table *t)
{
    if (t && atomic_fetch_sub(&t->holders, 1) == 1)
        free(t);
}

/* The slot that has this MAC address, or the free one where it belongs; NULL if the table is full.
 */
static struct switch_mac *mac_slot(const struct switch_env_table *t, const uint8_t mac[6])
{
    unsigned at = (unsigned)vi_bucket(mac, 6);
    for (unsigned i = 0; i < t->mac_slots; i++) {
        struct switch_mac *m = &t->macs[(at + i) & (t->mac_slots - 1)];
        if (!m->used || !memcmp(m->mac, mac, 6))
            return m;
    }
    return NULL;
}

const struct switch_mac *switch_table_find(const struct switch_env_table *t, const uint8_t mac[6])
{
    const struct switch_mac *m = mac_slot(t, mac);
    return m && m->used ? m : NULL;
}

struct switch_mac *switch_table_add(struct switch_env_table *t, const uint8_t mac[6], bool local,
                                    unsigned peer)
{
    struct switch_mac *m = mac_slot(t, mac);
    if (!m || m->used)
        return NULL;
    memcpy(m->mac, mac, 6);
    m->used = true;
    m->local = local;
    m->peer = (uint16_t)peer;
    return m;
}

void switch_table_free(struct switch_table *t)
{
    if (!t)
        return;
    for (unsigned i = 0; i < SWITCH_ENVS; i++)
        switch_env_table_free(t->envs[i]);
    free(t);
}

int switch_other(const struct senv *e, const struct vi_id *peer)
{
    for (unsigned i = 0; i < e->n_others; i++)
        if (vi_id_equal(&e->others[i].peer, peer))
            return (int)i;
    return -1;
}

static struct switch_ip *ip_slot(const struct switch_env_table *t, const uint8_t ip[IP_BYTES])
{
    unsigned at = (unsigned)vi_bucket(ip, IP_BYTES);
    for (unsigned i = 0; i < t->ip_slots; i++) {
        struct switch_ip *p = &t->ips[(at + i) & (t->ip_slots - 1)];
        if (!p->used || !memcmp(p->ip, ip, IP_BYTES))
            return p;
    }
    return NULL;
}

const struct switch_ip *switch_table_find_ip(const struct switch_env_table *t,
                                             const uint8_t ip[IP_BYTES])
{
    const struct switch_ip *p = ip_slot(t, ip);
    return p && p->used ? p : NULL;
}

void switch_table_add_ip(struct switch_env_table *t, const uint8_t ip[IP_BYTES],
                         const uint8_t mac[6], bool local, unsigned peer)
{
    struct switch_ip *p = ip_slot(t, ip);
    if (p && p->used)
        p->many |= memcmp(p->mac, mac, 6) != 0;
    if (!p || p->used || t->n_ips >= SWITCH_IPS)
        return; /* if the table is full, questions for this address go to all hosts */
    t->n_ips++;
    *p = (struct switch_ip){.used = true, .local = local, .peer = (uint16_t)peer};
    memcpy(p->ip, ip, IP_BYTES);
    memcpy(p->mac, mac, 6);
}

/* If a host states this address, that counts more. */
static void put_one(struct switch_env_table *t, const uint8_t mac[6], bool local, unsigned peer,
                    bool doubt)
{
    struct switch_mac *m = switch_table_add(t, mac, local, peer);
    if (!m)
        return;
    m->learned = true;
    m->doubt = doubt;
}

/* With an existing bridge, frames are exchanged only with some of the hosts that take part. */
static void put_lan(struct switch_env_table *t, const struct senv *e)
{
    t->lan = e->lan;
    for (unsigned i = 0; e->lan != SWITCH_NO_LAN && i < e->n_others; i++) {
        t->shut[i] = true;
        for (unsigned k = 0; k < e->n_partners; k++)
            t->shut[i] &= !vi_id_equal(&e->partners[k], &e->others[i].peer);
        t->n_shut += t->shut[i];
        if (!t->shut[i] && vi_id_equal(&e->others[i].peer, &e->carrier)) {
            t->has_carrier = true;
            t->carrier = (uint16_t)i;
        }
    }
}

/* The index of the peer that gets frames for a host's guests. The guests of a shut peer are reached
 * over the LAN. -1: there is no such peer, or the LAN is behind our own TAP. */
static int way_to(const struct switch_env_table *t, const struct senv *e, const struct vi_id *host)
{
    int at = switch_other(e, host);
    if (at < 0 || !t->shut[at])
        return at;
    return t->has_carrier ? t->carrier : -1;
}

static void put_learned(struct switch_env_table *t, const struct senv *e)
{
    for (unsigned i = 0; i < e->n_own; i++)
        put_one(t, e->own[i].mac, true, 0, e->own[i].doubt != 0);
    for (unsigned i = 0; i < e->n_learned; i++) {
        int at = way_to(t, e, &e->learned[i].peer);
        if (at >= 0)
            put_one(t, e->learned[i].mac, false, (unsigned)at, false);
    }
}

struct switch_env_table *switch_env_table_make(const struct senv *e)
{
    unsigned ips = 0;
    struct switch_env_table *t;
    for (unsigned i = 0; i < e->n_local; i++)
        ips += e->local[i].says.n;
    for (unsigned i = 0; i < e->n_stated; i++)
        ips += e->stated[i].says.n;
    t = switch_env_table_new(e->n_local + e->n_stated + e->n_own + e->n_learned, ips);
    if (!t)
        return NULL;
    t->env = e->id;
    t->used = true;
    t->strict = e->strict;
    t->attached = e->attached;
    /* With a guest here we take part, even if the record isn't here yet. */
    t->away = e->away && e->n_local == 0;
    t->serial = e->serial;
    t->bandwidth = e->bandwidth;
    t->n_peers = e->n_others;
    for (unsigned i = 0; i < e->n_others; i++) {
        t->peers[i] = e->others[i].peer;
        t->number[i] = e->others[i].number;
    }
    put_lan(t, e);
    for (unsigned i = 0; i < e->n_local; i++) {
        const struct local_mac *l = &e->local[i];
        switch_table_add(t, l->mac, true, 0);
        for (unsigned k = 0; k < l->says.n; k++)
            switch_table_add_ip(t, l->says.ip[k], l->mac, true, 0);
    }
    for (unsigned i = 0; i < e->n_stated; i++) {
        const struct stated *s = &e->stated[i];
        int at = s->used && !s->gone ? way_to(t, e, &s->peer) : -1;
        if (at < 0 || switch_table_find(t, s->mac))
            continue;
        switch_table_add(t, s->mac, false, (unsigned)at);
        for (unsigned k = 0; k < s->says.n; k++)
            switch_table_add_ip(t, s->says.ip[k], s->mac, false, (unsigned)at);
    }
    put_learned(t, e);
    return t;
}
