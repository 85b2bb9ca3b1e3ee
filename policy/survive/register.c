/* Reads and writes a guest's register at its witnesses. An owner and a standby go through the same
 * phases (README.md), and differ in what they claim. */
#include <string.h>

#include "policy/survive/internal.h"

/* ---- the witnesses' voices ---- */

static int voice_index(const struct stake *k, const struct survive_seat *seat)
{
    for (int i = 0; i < VOICES; i++)
        if (k->voice[i].seat.life == seat->life && vi_id_equal(&k->voice[i].seat.host, &seat->host))
            return i;
    return -1;
}

const struct voice *register_voice(const struct stake *k, const struct survive_seat *seat)
{
    int i = voice_index(k, seat);
    return i < 0 ? NULL : &k->voice[i];
}

static bool is_asked(const struct stake *k, const struct survive_seat *seat)
{
    return survive_seat_index(&k->note.entry, seat) >= 0 ||
           survive_seat_index(&k->round.entry, seat) >= 0;
}

static void add_voices(struct survive *s, struct stake *k, const struct survive_entry *e)
{
    for (unsigned i = 0; i < e->n_seats; i++)
        for (unsigned v = 0; v < VOICES && !register_voice(k, &e->seat[i]); v++)
            if (!is_asked(k, &k->voice[v].seat))
                k->voice[v] = (struct voice){.seat = e->seat[i], .heard = s->now};
}

typedef bool voice_test(const struct stake *k, const struct voice *v);

/* Has a quorum of e agreed in this round, to a question of `since` or later? test may be NULL. */
static bool quorum_agrees(const struct stake *k, const struct survive_entry *e, vi_time since,
                          voice_test *test)
{
    unsigned seats = 0;
    for (unsigned i = 0; i < e->n_seats; i++) {
        const struct voice *v = register_voice(k, &e->seat[i]);
        if (v && v->agrees && v->asked >= since && (!test || test(k, v)))
            seats |= 1U << i;
    }
    return survive_quorum(e, seats);
}

static bool lets_in(const struct stake *k, const struct voice *v)
{
    (void)k;
    return !v->wait;
}

static bool has_settled(const struct stake *k, const struct voice *v)
{
    return !survive_stamp_compare(&v->stamp, &k->round.best) &&
           !survive_ballot_compare(&v->promised, &v->stamp.ballot);
}

/* ---- rounds ---- */

void register_new_round(struct survive *s, struct stake *k)
{
    k->round = (struct round){
        .token = vi_rng_u64(s->rng), .began = s->now, .asked = s->now, .next = s->now};
    k->chosen = false;
    for (unsigned i = 0; i < VOICES; i++)
        k->voice[i].agrees = false;
}

static void ask_witnesses(struct survive *s, struct stake *k, enum survive_item_kind kind)
{
    struct survive_item q = {.kind = kind,
                             .name = k->note.name,
                             .token = k->round.token,
                             .asked = s->now,
                             .stamp = k->note.stamp,
                             .entry = k->note.entry,
                             .ballot = k->ballot,
                             .leaves = off_is_awaited(s, k, s->now)};
    add_voices(s, k, &k->note.entry);
    add_voices(s, k, &k->round.entry);
    for (unsigned i = 0; i < VOICES; i++) {
        const struct voice *v = &k->voice[i];
        if (!is_asked(k, &v->seat))
            continue;
        q.life = v->seat.life;
        q.has_entry = !v->agrees;
        outbox_put(s, &v->seat.host, &q, false);
    }
    k->round.asked = s->now;
    k->round.next = s->now + s->retry;
    wake_at(s, k->round.next);
}

/* False: the answer has the highest stamp so far, but its entry isn't known. */
static bool note_best(struct stake *k, const struct survive_item *a)
{
    if (!a->stamp.serial || survive_stamp_compare(&a->stamp, &k->round.best) <= 0)
        return true;
    if (a->has_entry ? !vi_id_equal(&a->entry.guest, &k->note.entry.guest)
                     : survive_stamp_compare(&a->stamp, &k->note.stamp) != 0)
        return false;
    k->round.best = a->stamp;
    k->round.entry = a->has_entry ? a->entry : k->note.entry;
    return true;
}

void register_answered(struct survive *s, const struct vi_id *from, const struct survive_item *a)
{
    struct stake *k = stake_named(s, &a->name);
    struct survive_seat seat = {*from, a->life};
    int i = k ? voice_index(k, &seat) : -1;
    struct voice *v;
    if (i < 0)
        return;
    v = &k->voice[i];
    v->heard = s->now;
    v->spoke = true;
    v->stay = a->stay;
    v->ails = a->ails;
    if (survive_ballot_compare(&a->ballot, &k->highest) > 0)
        k->highest = a->ballot;
    if (a->token != k->round.token || !a->agrees || a->asked > s->now ||
        (v->agrees && a->asked < v->asked))
        return;
    if ((k->phase == SURVIVE_WATCHING || k->phase == SURVIVE_PREPARING) && !note_best(k, a))
        return;
    v->agrees = true;
    v->asked = a->asked;
    v->wait = a->wait;
    v->stamp = a->stamp;
    v->promised = a->ballot;
    if (k->phase == SURVIVE_WATCHING && a->wait && s->now + a->wait < k->round.next)
        k->round.next = s->now + a->wait;
}

void register_learn(struct stake *k, const struct survive_stamp *stamp,
                    const struct survive_entry *e)
{
    if (!survive_stamp_compare(stamp, &k->note.stamp))
        return;
    k->note.stamp = *stamp;
    k->note.entry = *e;
    k->dirty = true;
}

static void propose(struct survive *s, struct stake *k, const struct survive_entry *e)
{
    struct survive_stamp stamp = {k->ballot, k->note.stamp.serial + 1};
    register_new_round(s, k);
    k->round.entry = k->note.entry; /* so that a witness that leaves is told */
    register_learn(k, &stamp, e);
    ask_witnesses(s, k, ITEM_WRITE);
    k->round.entry.n_seats = 0;
    reach(s, "survive.proposed");
}

void register_write(struct survive *s, struct stake *k, const struct survive_entry *e)
{
    if (!survive_entry_equal(e, &k->note.entry))
        propose(s, k, e);
}

/* ---- phases ---- */

static bool claims(struct survive *s, struct stake *k, struct survive_entry *e)
{
    *e = k->note.entry;
    return is_owner(k) ? is_self(s, &e->owner.host) : taker_claims(s, k, e);
}

/* A host that can't store its new role could take the guest, but not start it. */
static bool may_prepare(const struct survive *s, const struct stake *k)
{
    return s->fence.known && (is_owner(k) ? k->facts.known && !k->resigned : !s->store_fails);
}

static bool is_outbid(const struct stake *k)
{
    return survive_ballot_compare(&k->highest, &k->ballot) > 0;
}

static void prepare(struct survive *s, struct stake *k)
{
    if (k->highest.round < k->note.stamp.ballot.round)
        k->highest = k->note.stamp.ballot;
    k->ballot = (struct survive_ballot){k->highest.round + 1, vi_rng_u64(s->rng)};
    k->highest = k->ballot;
    k->dirty |= !is_owner(k); /* to find out whether the store works */
    stake_enter(s, k, k->note.role, SURVIVE_PREPARING);
}

/* The wait is random, so that two hosts don't outbid each other for ever. */
static void step_back(struct survive *s, struct stake *k)
{
    k->not_before = s->now + vi_rng_below(s->rng, (uint32_t)(2 * s->retry));
    stake_enter(s, k, k->note.role, SURVIVE_WATCHING);
}

/* Nobody else has a stake before the first entry is chosen, so that entry needs no promises. If it
 * fails, the next attempt is for a register of another name. */
void register_found(struct survive *s, struct stake *k, const struct survive_entry *e)
{
    vi_rng_id(s->rng, &k->note.name);
    k->note.stamp = (struct survive_stamp){0};
    k->ballot = k->highest = (struct survive_ballot){1, vi_rng_u64(s->rng)};
    k->quorum_at = s->now;
    stake_enter(s, k, k->note.role, SURVIVE_HOLDING);
    propose(s, k, e);
}

static void judge_peeks(struct survive *s, struct stake *k)
{
    const struct survive_entry *best = &k->round.entry;
    bool settled = quorum_agrees(k, best, LONG_AGO, has_settled);
    struct survive_entry claim;
    if (!quorum_agrees(k, best, LONG_AGO, NULL)) {
        if (survive_stamp_compare(&k->round.best, &k->note.stamp) > 0)
            register_learn(k, &k->round.best, best); /* it may have other witnesses */
        return;
    }
    register_learn(k, &k->round.best, best);
    if (settled && is_owner(k) && !is_self(s, &best->owner.host)) {
        stake_enter(s, k, SURVIVE_EVICTED, SURVIVE_WATCHING);
        return;
    }
    if (settled && !is_owner(k))
        taker_settled(s, k);
    if (!quorum_agrees(k, best, LONG_AGO, lets_in) || k->note.role == SURVIVE_DISMISSED) {
        k->open_at = VI_NEVER;
        return;
    }
    if (k->open_at == VI_NEVER)
        k->open_at = s->now;
    if (may_prepare(s, k) && is_due(s, k->not_before) &&
        (claims(s, k, &claim) ? is_due(s, k->open_at + taker_delay(s, k))
                              : !settled && is_due(s, k->open_at + 2 * s->beat)))
        prepare(s, k);
}

static void watching(struct survive *s, struct stake *k)
{
    if (!is_owner(k) && !taker_watches(s, k))
        return;
    if (s->now - k->round.began > s->cfg.tenure / 2)
        register_new_round(s, k); /* its answers are too old */
    judge_peeks(s, k);
    if (k->phase != SURVIVE_WATCHING || !is_due(s, k->round.next))
        return;
    ask_witnesses(s, k, ITEM_PEEK);
    if (k->note.entry.state == SURVIVE_KEPT || (k->note.off && !is_owner(k)))
        k->round.next = next_beat(s);
}

static void prepared(struct survive *s, struct stake *k)
{
    struct survive_entry e;
    bool claimed;
    k->quorum_at = k->round.began;
    register_learn(k, &k->round.best, &k->round.entry);
    reach(s, "survive.prepared");
    claimed = claims(s, k, &e);
    stake_enter(s, k, k->note.role, claimed ? SURVIVE_HOLDING : SURVIVE_SETTLING);
    if (claimed)
        standbys_adopt(s, k, &e);
    if (claimed && is_owner(k))
        owner_wish(s, k, &e);
    else if (claimed && !is_self(s, &k->note.entry.owner.host))
        k->note.before = k->note.entry.owner.host;
    propose(s, k, &e);
}

static void preparing(struct survive *s, struct stake *k)
{
    if (is_outbid(k) || !may_prepare(s, k) || is_due(s, k->round.began + 2 * s->beat))
        step_back(s, k);
    else if (quorum_agrees(k, &k->round.entry, LONG_AGO, NULL))
        prepared(s, k);
    else if (is_due(s, k->round.next))
        ask_witnesses(s, k, ITEM_PREPARE);
}

static void settling(struct survive *s, struct stake *k)
{
    if (is_outbid(k) || quorum_agrees(k, &k->note.entry, LONG_AGO, NULL) ||
        is_due(s, k->round.began + 2 * s->beat))
        step_back(s, k);
    else if (is_due(s, k->round.next))
        ask_witnesses(s, k, ITEM_WRITE);
}

/* The tenure counts from the latest question to which a whole quorum has agreed. */
static void count_tenure(struct survive *s, struct stake *k)
{
    bool was_chosen = k->chosen;
    for (unsigned i = 0; i < VOICES; i++) {
        const struct voice *v = &k->voice[i];
        if (!v->agrees || (k->chosen && v->asked <= k->quorum_at) ||
            !quorum_agrees(k, &k->note.entry, v->asked, NULL))
            continue;
        k->chosen = true;
        k->quorum_at = v->asked;
        k->until = v->asked + s->cfg.tenure;
        if (v->asked == k->round.asked && k->round.next > s->now)
            k->round.next = next_beat(s);
    }
    if (was_chosen || !k->chosen)
        return;
    reach(s, "survive.chosen");
    wake_at(s, s->now);
    if (!is_owner(k)) {
        k->note.boot = s->boot;
        stake_enter(s, k, SURVIVE_TAKING, SURVIVE_HOLDING);
    }
}

static void holding(struct survive *s, struct stake *k)
{
    count_tenure(s, k);
    /* Who outbids a GIVEN entry is the heir, which should not be disturbed. */
    if (k->resigned || is_due(s, k->quorum_at + s->cfg.tenure) ||
        (is_outbid(k) && (!k->chosen || k->note.entry.state == SURVIVE_GIVEN)))
        step_back(s, k);
    else if (is_outbid(k) && may_prepare(s, k))
        prepare(s, k);
    else if (is_due(s, k->round.next))
        ask_witnesses(s, k, ITEM_WRITE);
}

void register_tend(struct survive *s, struct stake *k)
{
    switch (k->phase) {
    case SURVIVE_WATCHING: watching(s, k); break;
    case SURVIVE_PREPARING: preparing(s, k); break;
    case SURVIVE_SETTLING: settling(s, k); break;
    case SURVIVE_HOLDING: holding(s, k); break;
    }
}
