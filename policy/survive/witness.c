/* A witness: keeps promises, entries and leases, and answers questions about them. It decides
 * nothing by itself. */
#include <stdlib.h>
#include <string.h>

#include "policy/survive/internal.h"

/* How long after its lease a full table may forget a register: one that this host has nothing to
 * do with any more, and one whose end it has missed. No write is on its way for so long. */
#define SPENT_FOR  (10 * VI_MIN)
#define UNUSED_FOR (30 * 24 * VI_HOUR)

/* Where the register is in the table, or belongs. */
static unsigned place_of(const struct survive *s, const struct vi_id *name)
{
    unsigned low = 0, high = s->n_witnessed;

    while (low < high) {
        unsigned middle = (low + high) / 2;
        if (vi_id_compare(&s->witnessed[middle]->name, name) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static struct witnessed *witnessed_named(const struct survive *s, const struct vi_id *name)
{
    unsigned i = place_of(s, name);
    return i < s->n_witnessed && vi_id_equal(&s->witnessed[i]->name, name) ? s->witnessed[i] : NULL;
}

static bool has_voter(const struct survive *s, const struct survive_entry *e)
{
    struct survive_voter own = {s->cfg.self, s->cfg.life};
    return e->state != SURVIVE_ENDED && survive_voter_index(e, &own) >= 0;
}

/* One is forgotten before the next is stored, so a full table may have one less after a crash. */
static bool may_have_forgotten(const struct survive *s)
{
    return s->n_witnessed >= SURVIVE_REGISTERS - 1;
}

struct witnessed *witness_add(struct survive *s, const struct vi_id *name)
{
    unsigned i = place_of(s, name);
    struct witnessed *w;

    if (s->n_witnessed == SURVIVE_REGISTERS || witnessed_named(s, name))
        return NULL;

    w = calloc(1, sizeof *w);
    if (!w)
        return NULL;

    w->name = *name;
    w->lease_until = s->now;
    memmove(&s->witnessed[i + 1], &s->witnessed[i], (s->n_witnessed++ - i) * sizeof *s->witnessed);
    s->witnessed[i] = w;
    return w;
}

static void forget_oldest(struct survive *s)
{
    struct survive_record removal = {.kind = SURVIVE_RECORD_REGISTER};
    struct witnessed *oldest = NULL;
    unsigned at;

    for (unsigned i = 0; i < s->n_witnessed; i++) {
        struct witnessed *w = s->witnessed[i];
        if (w->dirty)
            return;
        if (s->now - w->lease_until > (has_voter(s, &w->memory.entry) ? UNUSED_FOR : SPENT_FOR) &&
            (!oldest || w->lease_until < oldest->lease_until))
            oldest = w;
    }
    if (!oldest)
        return;

    removal.key = oldest->name;
    if (s->cfg.hooks.save(s->cfg.hooks.arg, &removal, 1))
        return;

    at = place_of(s, &oldest->name);
    memmove(&s->witnessed[at], &s->witnessed[at + 1],
            (--s->n_witnessed - at) * sizeof *s->witnessed);
    free(oldest);
}

/* Adds the register if the question allows that. */
static struct witnessed *first_heard_of(struct survive *s, const struct survive_item *q)
{
    if (q->kind == ITEM_PREPARE && !may_have_forgotten(s))
        return witness_add(s, &q->name);
    if (q->kind != ITEM_WRITE || !q->has_entry)
        return NULL;
    if (s->n_witnessed == SURVIVE_REGISTERS)
        forget_oldest(s);
    return witness_add(s, &q->name);
}

static vi_time kept_out_for(const struct survive *s, const struct witnessed *w,
                            const struct vi_id *host)
{
    const struct survive_entry *e = &w->memory.entry;
    if (w->lease_until <= s->now || vi_id_equal(host, &e->owner.host) ||
        (e->state == SURVIVE_GIVEN && vi_id_equal(host, &e->target.host)))
        return 0;
    return w->lease_until - s->now;
}

static bool promise(struct survive *s, struct witnessed *w, const struct vi_id *from,
                    const struct survive_ballot *ballot)
{
    int order = survive_ballot_compare(ballot, &w->memory.promised);

    if (order < 0 || kept_out_for(s, w, from))
        return false;

    if (order > 0) {
        w->memory.promised = *ballot;
        w->dirty = true;
        reach(s, "survive.witness.promised");
    }
    return true;
}

static bool take_entry(struct survive *s, struct witnessed *w, const struct vi_id *from,
                       const struct survive_item *q)
{
    struct survive_memory *m = &w->memory;
    int order = survive_stamp_compare(&q->stamp, &m->stamp);

    if (survive_ballot_compare(&q->stamp.ballot, &m->promised) < 0 || order < 0 ||
        (order > 0 && !q->has_entry))
        return false;

    if (order > 0) {
        vi_time left = w->lease_until - s->now;
        m->promised = q->stamp.ballot;
        m->stamp = q->stamp;
        m->entry = q->entry;
        m->lease = left > q->entry.lease ? left : q->entry.lease;
        w->dirty = true;
        reach(s, "survive.witness.written");
    }

    w->owner_leaves = q->leaves;
    if (vi_id_equal(from, &m->entry.owner.host) && w->lease_until < s->now + m->entry.lease)
        w->lease_until = s->now + m->entry.lease;
    return true;
}

void witness_asked(struct survive *s, const struct vi_id *from, const struct survive_item *q)
{
    struct survive_item a = {.kind = ITEM_ANSWER,
                             .name = q->name,
                             .token = q->token,
                             .asked = q->asked,
                             .life = s->cfg.life,
                             .stay = s->stay,
                             .ails = s->ails};
    struct witnessed *w = witnessed_named(s, &q->name);

    if (q->life != s->cfg.life)
        return;

    if (!w)
        w = first_heard_of(s, q);
    if (!w) {
        a.agrees = true;
        if (q->kind == ITEM_PEEK && !may_have_forgotten(s))
            outbox_put(s, from, &a, false);
        return;
    }

    a.agrees = q->kind == ITEM_PEEK      ? true
               : q->kind == ITEM_PREPARE ? promise(s, w, from, &q->ballot)
                                         : take_entry(s, w, from, q);
    a.ballot = w->memory.promised;
    a.stamp = w->memory.stamp;
    a.wait = kept_out_for(s, w, from);
    a.entry = w->memory.entry;
    a.has_entry =
        q->kind != ITEM_WRITE && a.stamp.serial && survive_stamp_compare(&a.stamp, &q->stamp);
    outbox_put(s, from, &a, w->dirty);
}

const struct survive_entry *survive_witnessed(const struct survive *s, unsigned *pos,
                                              vi_time *lease_until)
{
    while (*pos < s->n_witnessed) {
        const struct witnessed *w = s->witnessed[(*pos)++];
        *lease_until = w->lease_until;
        if (has_voter(s, &w->memory.entry))
            return &w->memory.entry;
    }
    return NULL;
}
