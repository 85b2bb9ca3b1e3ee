/* Finds the memory that growth must leave, so that this host can start the protected guests of any
 * one other host. */
#include <stdlib.h>
#include <string.h>

#include "policy/host/growth/standby.h"
#include "policy/host/internal.h"

#define ALIKE_PARTS 32 /* sizes that differ by less are taken for those of the same guest */

static int by_host_and_size(const void *a, const void *b)
{
    const struct policy_failover *x = a, *y = b;
    int order = vi_id_compare(&x->host, &y->host);

    return order ? order : (x->kb > y->kb) - (x->kb < y->kb);
}

/* The most that these guests take of `room`, in whichever order they start: as many as can fit, but
 * the largest ones. */
static uint64_t taken_of(uint64_t room, const struct policy_failover *first,
                         const struct policy_failover *end)
{
    uint64_t smallest = 0, largest = 0;

    while (end > first && end[-1].kb > room)
        end--;
    for (ptrdiff_t i = 0; i < end - first && smallest + first[i].kb <= room; i++) {
        smallest += first[i].kb;
        largest += end[-1 - i].kb;
    }
    return vi_lesser(largest, room);
}

/* `but` doesn't count, and may be NULL. */
static uint64_t most_of_one_host(const struct failovers *f, uint64_t room,
                                 const struct policy_failover *but)
{
    const struct policy_failover *end = f->guests;
    uint64_t most = 0;

    for (const struct policy_failover *first = end; first < f->guests + f->n; first = end) {
        while (end < f->guests + f->n && vi_id_equal(&end->host, &first->host))
            end++;

        uint64_t spared = but && vi_id_equal(&but->host, &first->host) ? but->kb : 0;
        most = vi_greater(most, vi_excess(taken_of(room, first, end), spared));
    }
    return most;
}

static uint64_t reserve_of(const struct failovers *f, int64_t room)
{
    if (room <= 0)
        return 0;

    uint64_t most = most_of_one_host(f, (uint64_t)room, NULL);
    return vi_lesser(most + most / TABLES, (uint64_t)room);
}

/* What lenders would give of their own memory. */
static uint64_t lendable_kb(const struct policy *p, vi_time now)
{
    uint64_t kb = 0;

    for (const struct guest_state *g = p->guests; g < p->guests + p->top; g++)
        kb += vi_excess(policy_idle_kb(p, now, g), vi_excess(g->in.target_kb, g->in.own_kb));
    return kb;
}

void failover_measure(struct policy *p, vi_time now, const struct policy_snapshot *s, int64_t spare)
{
    struct failovers *f = &p->failovers;
    int64_t unborrowed = spare + policy_releasing_kb(p);
    int64_t lent = -policy_owed_kb(p); /* `spare` lacks that already */

    for (const struct guest_state *g = p->guests; g < p->guests + p->top; g++) {
        if (!g->seen)
            continue;
        unborrowed += (int64_t)vi_excess(g->in.target_kb, g->in.own_kb);
        lent += (int64_t)vi_excess(g->in.own_kb, g->in.target_kb);
    }

    f->n = (unsigned)vi_lesser(s->n_failovers, POLICY_GUESTS);
    if (f->n)
        memcpy(f->guests, s->failovers, f->n * sizeof *f->guests);
    qsort(f->guests, f->n, sizeof *f->guests, by_host_and_size);

    f->kb = reserve_of(f, unborrowed + (int64_t)lendable_kb(p, now));
    f->firm_kb = reserve_of(f, unborrowed - lent);
}

uint64_t failover_kept_kb(const struct policy *p, vi_time now)
{
    const struct failovers *f = &p->failovers;

    return f->kb ? vi_greater(f->firm_kb, vi_excess(f->kb, lendable_kb(p, now))) : 0;
}

uint64_t failover_withheld_kb(const struct policy *p)
{
    return p->cfg.automatic ? p->failovers.kb : 0;
}

bool failover_limits(const struct policy *p, vi_time now, const struct guest_state *g)
{
    uint64_t others = vi_excess(p->load.free_kb, policy_for_start_kb(p, now, g));
    bool is_short = g->short_kb && !g->short_ahead;

    if (!p->failovers.kb || g->in.target_kb + STEP_KB < g->in.own_kb || others <= 4 * STEP_KB)
        return false;
    return is_short || others <= p->failovers.kb + 4 * STEP_KB;
}

/* ---- probes ---- */

/* clang-format off */
static const struct codec failover_question_codec = CODEC(failover_question, POLICY_PROBE, F_TUPLE(
    F_CONST(2),
    F_STRUCT(failover_question, needs, policy_needs_codec),
    F_UINT(failover_question, protected_kb, (uint64_t)1 << 40)));
/* clang-format on */

size_t failover_ask_again(const struct policy *p, const struct vi_id *protected_guest,
                          const uint8_t *answer, size_t len, uint8_t question[POLICY_PROBE])
{
    const struct guest_state *g = policy_guest_find(p, protected_guest);
    struct policy_room room;

    if (!g || !p->choosing.active || !vi_id_equal(&p->choosing.guest, protected_guest))
        return 0;
    if (decode_as(policy_room, &room, answer, len) || strcmp(room.why, FAILOVER_REFUSAL) != 0)
        return 0;

    struct failover_question q = {p->choosing.needs, g->in.own_kb + g->in.extra_kb};
    return codec_encode_fitting(&failover_question_codec, &q, question, POLICY_PROBE);
}

int failover_question_decode(struct failover_question *q, const uint8_t *data, size_t len)
{
    if (decode_as(failover_question, q, data, len) == 0)
        return 0;
    return decode_as(policy_needs, &q->needs, data, len);
}

/* A protected guest needs no failover to this host any more once it is here. */
static const struct policy_failover *alike(const struct failovers *f, const struct vi_id *host,
                                           uint64_t kb)
{
    for (const struct policy_failover *x = f->guests; host && x < f->guests + f->n; x++) {
        uint64_t apart = vi_greater(x->kb, kb) - vi_lesser(x->kb, kb);
        if (vi_id_equal(&x->host, host) && apart <= kb / ALIKE_PARTS)
            return x;
    }
    return NULL;
}

bool failover_is_crowded_out(const struct policy *p, const struct vi_id *from,
                             const struct failover_question *q, uint64_t promised_kb)
{
    const struct failovers *f = &p->failovers;
    const struct policy_failover *itself = alike(f, from, q->protected_kb);
    uint64_t free_kb = vi_excess(p->load.free_kb, promised_kb);

    return most_of_one_host(f, free_kb, itself) > vi_excess(free_kb, q->needs.kb);
}
