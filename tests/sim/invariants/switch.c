/* What must always hold between the fields of a switch core. The tests ask after every step, and
 * each call checks everything. */
#include <string.h>

#include "overlay/switch/internal.h"
#include "peer/base/array.h"
#include "tests/sim/invariants/invariants.h"

/* ---- MACs that were met, by their hash ------------------------------------------------------- */

#define PLACES 4096 /* more than twice the number of MAC addresses that an environment can have */
_Static_assert(2 * (SWITCH_MACS + SWITCH_LOCAL_MACS + SWITCH_LEARNED_OWN + SWITCH_LEARNED) <=
                   PLACES,
               "the set of met MACs is too small");

struct met {
    unsigned places;
    const uint8_t *mac[PLACES];
};

/* Uses only as many places as the environment needs, since this is done after every step. */
static void met_nobody(struct met *met, const struct senv *e)
{
    unsigned wanted = 2 * (e->n_local + e->n_stated + e->n_own + e->n_learned) + 1;

    met->places = wanted < PLACES ? wanted : PLACES;
    memset(met->mac, 0, met->places * sizeof *met->mac);
}

/* Returns false if the address was met before. */
static bool meet(struct met *met, const uint8_t mac[6])
{
    unsigned at = (unsigned)(vi_bucket(mac, 6) % met->places);

    for (; met->mac[at]; at = (at + 1) % met->places)
        if (!memcmp(met->mac[at], mac, 6))
            return false;
    met->mac[at] = mac;
    return true;
}

/* ---- each environment ------------------------------------------------------------------------ */

static bool lists_are_bounded(const struct vswitch *s, const struct senv *e)
{
    (void)s;
    return e->n_local <= SWITCH_LOCAL_MACS && e->n_others <= SWITCH_PEERS &&
           e->n_own <= SWITCH_LEARNED_OWN && e->n_learned <= SWITCH_LEARNED;
}

/* Other hosts ignore a statement with an older counter. */
static bool counters_grow(const struct vswitch *s, const struct senv *e)
{
    return e->serial <= e->counter && e->counter <= s->counter;
}

static bool is_opened_once(const struct vswitch *s, const struct senv *e)
{
    return switch_env(s, &e->id) == e;
}

static bool others_are_others(const struct vswitch *s, const struct senv *e)
{
    for (unsigned i = 0; i < e->n_others; i++)
        if (switch_other(e, &e->others[i].peer) != (int)i ||
            vi_id_equal(&e->others[i].peer, &s->cfg.self))
            return false;
    return true;
}

/* Otherwise the next statements would count as acknowledged, and not be repeated. */
static bool only_what_was_said_is_acknowledged(const struct vswitch *s, const struct senv *e)
{
    (void)s;
    for (unsigned i = 0; i < e->n_others; i++)
        if (e->others[i].acked > e->counter)
            return false;
    return true;
}

/* A host that is known by a transfer only is forgotten unless its record comes. */
static bool hosts_without_a_record_are_forgotten(const struct vswitch *s, const struct senv *e)
{
    for (unsigned i = 0; i < e->n_others; i++)
        if (e->others[i].until != VI_NEVER && e->others[i].until > s->now + RECORD_MOST)
            return false;
    return true;
}

/* An address belongs to a guest of ours, or to another host, or it is learned. So frames to it have
 * one way to go. */
static bool macs_have_one_place(const struct vswitch *s, const struct senv *e)
{
    struct met met;

    (void)s;
    met_nobody(&met, e);
    for (unsigned i = 0; i < e->n_local; i++)
        if (!meet(&met, e->local[i].mac))
            return false;
    for (unsigned i = 0; i < e->n_stated; i++)
        if (e->stated[i].used && !e->stated[i].gone && !meet(&met, e->stated[i].mac))
            return false;
    for (unsigned i = 0; i < e->n_own; i++)
        if (!meet(&met, e->own[i].mac))
            return false;
    for (unsigned i = 0; i < e->n_learned; i++)
        if (!meet(&met, e->learned[i].mac))
            return false;
    return true;
}

/* An address that is gone keeps its entry. A second entry would hide the epoch of the first. */
static bool stated_macs_have_one_entry(const struct vswitch *s, const struct senv *e)
{
    struct met met;

    (void)s;
    met_nobody(&met, e);
    for (unsigned i = 0; i < e->n_stated; i++)
        if (e->stated[i].used && !meet(&met, e->stated[i].mac))
            return false;
    return true;
}

static bool stated_macs_are_of_others(const struct vswitch *s, const struct senv *e)
{
    for (unsigned i = 0; i < e->n_stated; i++) {
        const struct stated *m = &e->stated[i];

        if (m->used && !m->gone && vi_id_equal(&m->peer, &s->cfg.self))
            return false;
    }
    return true;
}

static bool addresses_are_different(const struct vswitch *s, const struct senv *e)
{
    (void)s;
    for (unsigned i = 0; i < e->n_local; i++) {
        const struct says *says = &e->local[i].says;

        for (unsigned k = 0; k < says->n && says->n <= SWITCH_MAC_IPS; k++)
            for (unsigned j = 0; j < k; j++)
                if (!memcmp(says->ip[j], says->ip[k], IP_BYTES))
                    return false;
        if (says->n > SWITCH_MAC_IPS)
            return false;
    }
    return true;
}

static bool transfers_are_bounded(const struct vswitch *s, const struct senv *e)
{
    (void)s;
    for (unsigned i = 0; i < e->n_kept; i++) {
        unsigned n = 0;

        for (unsigned k = 0; e->kept[i].used && k < e->n_kept; k++)
            n += e->kept[k].used && vi_id_equal(&e->kept[k].t.guest, &e->kept[i].t.guest);
        if (n > SWITCH_CHAIN || (n && !vi_id_equal(&e->kept[i].t.env, &e->id)))
            return false;
    }
    return true;
}

/* Has t all addresses of the other table, and where they are? The hosts may have another order. */
static bool has_all_of(const struct switch_env_table *t, const struct switch_env_table *of)
{
    for (unsigned i = 0; i < of->mac_slots; i++) {
        const struct switch_mac *want = &of->macs[i], *m = switch_table_find(t, want->mac);

        if (want->used &&
            (!m || m->local != want->local || m->learned != want->learned ||
             (!want->local && (!vi_id_equal(&t->peers[m->peer], &of->peers[want->peer]) ||
                               t->number[m->peer] != of->number[want->peer]))))
            return false;
    }
    return true;
}

/* Else the data path would send frames where nobody expects them. New addresses may wait for the
 * next tick. */
static bool table_is_true(const struct vswitch *s, const struct senv *e)
{
    struct switch_env_table *now = e->table && !e->addresses_new ? switch_env_table_make(e) : NULL;
    bool same = true;

    (void)s;
    if (!now)
        return true;
    same = now->n_peers == e->table->n_peers && now->away == e->table->away &&
           now->strict == e->table->strict && has_all_of(now, e->table) &&
           has_all_of(e->table, now);
    switch_env_table_free(now);
    return same;
}

static bool conflicts_are_shown_once(const struct vswitch *s, const struct senv *e)
{
    (void)s;
    for (unsigned i = 0; i < SWITCH_CONFLICTS; i++)
        for (unsigned k = 0; k < i; k++) {
            const struct dispute *a = &e->disputes[i], *b = &e->disputes[k];

            if (a->used && b->used && !memcmp(a->mac, b->mac, 6) && vi_id_equal(&a->peer, &b->peer))
                return false;
        }
    return true;
}

/* ---- the core -------------------------------------------------------------------------------- */

static bool next_tick_is_soon(const struct vswitch *s)
{
    return s->next <= s->now + AGAIN;
}

/* A new table replaces one that waits, and each table has one owner. */
static bool one_table_waits(const struct vswitch *s)
{
    unsigned tables = 0;

    for (unsigned i = 0; i < queue_count(&s->effects) && queue_count(&s->effects) <= EFFECTS; i++) {
        const struct switch_effect *fx = queue_at(&s->effects, i);

        tables += fx->kind == SWITCH_FX_TABLE;
        if ((fx->kind == SWITCH_FX_TABLE) != (fx->table != NULL))
            return false;
    }
    return queue_count(&s->effects) <= EFFECTS && tables <= 1;
}

/* ---- the statements -------------------------------------------------------------------------- */

static const struct {
    bool (*holds)(const struct vswitch *s);
    const char *broken;
} core[] = {
    {next_tick_is_soon, "the next tick is later than statements are to be repeated"},
    {one_table_waits, "more than one table waits, or too many effects"},
};

static const struct {
    bool (*holds)(const struct vswitch *s, const struct senv *e);
    const char *broken;
} env[] = {
    {lists_are_bounded, "an environment has more hosts or MACs than it may"},
    {is_opened_once, "an environment is open twice"},
    {counters_grow, "an environment's counter is beyond the core's"},
    {others_are_others, "a host takes part twice, or this one is its own partner"},
    {only_what_was_said_is_acknowledged, "a host acknowledged a statement that was never made"},
    {hosts_without_a_record_are_forgotten, "a host known by a transfer only is kept too long"},
    {macs_have_one_place, "a MAC is in two places"},
    {stated_macs_have_one_entry, "a MAC that others state has two entries"},
    {stated_macs_are_of_others, "another host's MAC is said to be here"},
    {addresses_are_different, "a guest's MAC has an address twice, or too many"},
    {transfers_are_bounded, "too many transfers of a guest are kept, or another environment's"},
    {table_is_true, "the data path's table isn't what the switch knows"},
    {conflicts_are_shown_once, "a conflict is shown twice"},
};

const char *switch_broken(const struct vswitch *s)
{
    for (size_t k = 0; k < ARRAY_SIZE(core); k++)
        if (!core[k].holds(s))
            return core[k].broken;
    for (unsigned i = 0; i < SWITCH_ENVS; i++)
        for (size_t k = 0; s->envs[i] && k < ARRAY_SIZE(env); k++)
            if (!env[k].holds(s, s->envs[i]))
                return env[k].broken;
    return NULL;
}
