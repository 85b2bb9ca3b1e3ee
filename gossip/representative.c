/* Who represents the domain. See representative.h. */
#include "gossip/representative.h"

#include <string.h>

#include "peer/base/bytes.h"

#define META_VERSION 1
#define ACTING       1
#define DEGRADED     2

void representative_meta_encode(const struct representative_meta *m,
                                uint8_t out[REPRESENTATIVE_META])
{
    out[0] = META_VERSION;
    out[1] = (uint8_t)((m->acting ? ACTING : 0) | (m->degraded ? DEGRADED : 0));
    put_le(out + 2, 4, m->started);
}

void representative_meta_decode(struct representative_meta *m, const uint8_t *data, size_t len)
{
    *m = (struct representative_meta){0};
    if (len < REPRESENTATIVE_META || data[0] != META_VERSION)
        return;
    m->acting = data[1] & ACTING;
    m->degraded = data[1] & DEGRADED;
    m->started = get_le32(data + 2);
}

int representative_compare(const struct representative_rank *a, const struct representative_rank *b)
{
    /* an unknown time (0) becomes the latest one */
    uint32_t x = a->started - 1, y = b->started - 1;

    if (a->degraded != b->degraded)
        return a->degraded ? 1 : -1;
    if (x != y)
        return x < y ? -1 : 1;
    return memcmp(a->id.b, b->id.b, VI_ID_SIZE);
}

void representative_offer(struct representative_first *f, const struct representative_rank *r)
{
    unsigned at = f->n;

    while (at && representative_compare(r, &f->r[at - 1]) < 0)
        at--;
    if (at == REPRESENTATIVE_FIRST)
        return;
    if (f->n < REPRESENTATIVE_FIRST)
        f->n++;
    for (unsigned k = f->n - 1; k > at; k--)
        f->r[k] = f->r[k - 1];
    f->r[at] = *r;
}

void representative_init(struct representative *r, const struct vi_id *me, vi_time now)
{
    *r = (struct representative){.me = *me, .own = {.id = *me}, .heard = now, .declare_at = now};
}

static unsigned position(const struct representative *r)
{
    unsigned k = 0;

    while (k < r->first.n && !vi_id_equal(&r->first.r[k].id, &r->me))
        k++;
    return k < r->first.n ? k : REPRESENTATIVE_FIRST;
}

/* Returns when we act if nobody has declared itself until then. */
static vi_time patience(const struct representative *r)
{
    unsigned at = position(r);

    if (at == REPRESENTATIVE_FIRST || r->own.degraded)
        return VI_NEVER;
    return r->heard + REPRESENTATIVE_EXPIRY + (at ? (vi_time)(at - 1) * REPRESENTATIVE_PERIOD : 0);
}

static void act(struct representative *r, vi_time now)
{
    if (r->acting)
        return;
    r->acting = true;
    r->declare_at = now;
}

void representative_set(struct representative *r, vi_time now, const struct representative_first *f,
                        const struct representative_rank *own)
{
    r->first = *f;
    r->own = *own;
    if (r->acting && own->degraded && f->n > 1)
        r->acting = false;
    /* The acting one is gone, and we are next: don't wait. */
    if (!r->acting && !own->degraded && position(r) == 0 && !vi_id_is_zero(&r->declared)) {
        for (unsigned k = 0; k < f->n; k++)
            if (vi_id_equal(&f->r[k].id, &r->declared))
                return;
        act(r, now);
    }
}

bool representative_declaration(struct representative *r, vi_time now,
                                const struct representative_rank *from)
{
    bool better = representative_compare(from, &r->own) < 0;

    if (!better && r->acting)
        return true;
    /* A host that ranks behind this one acts as representative: it hasn't heard of this one, or
     * this one has only just become the first. */
    if (!better && position(r) == 0 && !r->own.degraded) {
        act(r, now);
        return true;
    }
    r->acting = r->acting && !better;
    r->heard = now;
    r->declared = from->id;
    return false;
}

bool representative_tick(struct representative *r, vi_time now)
{
    if (!r->acting && now >= patience(r))
        act(r, now);
    if (!r->acting || now < r->declare_at)
        return false;
    r->declare_at = now + REPRESENTATIVE_PERIOD;
    return true;
}

vi_time representative_deadline(const struct representative *r)
{
    return r->acting ? r->declare_at : patience(r);
}

unsigned representative_standbys(const struct representative *r,
                                 struct vi_id out[REPRESENTATIVE_FIRST])
{
    unsigned n = 0;

    for (unsigned k = 0; k < r->first.n; k++)
        if (!vi_id_equal(&r->first.r[k].id, &r->me))
            out[n++] = r->first.r[k].id;
    return n;
}

const struct vi_id *representative_current(const struct representative *r, vi_time now)
{
    if (r->acting)
        return &r->me;
    if (!vi_id_is_zero(&r->declared) &&
        now - r->heard < REPRESENTATIVE_EXPIRY + REPRESENTATIVE_PERIOD)
        return &r->declared;
    return r->first.n ? &r->first.r[0].id : NULL;
}
