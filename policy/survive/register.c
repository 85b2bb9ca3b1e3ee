/* Reads and writes a guest's register at its witnesses. An owner and a standby go through the same
 * phases (README.md), and differ in what they claim. */
#include <string.h>

#include "policy/survive/internal.h"

#define STEP_BACK_RETRIES 2 /* the longest wait after an attempt that has failed */

/* ---- the witnesses' voices ---- */

static int voice_index(const struct replica *r, const struct survive_voter *voter)
{
    for (int i = 0; i < VOICES; i++)
        if (r->voice[i].voter.life == voter->life &&
            vi_id_equal(&r->voice[i].voter.host, &voter->host))
            return i;
    return -1;
}

const struct voice *register_voice(const struct replica *r, const struct survive_voter *voter)
{
    int i = voice_index(r, voter);
    return i < 0 ? NULL : &r->voice[i];
}

static bool is_asked(const struct replica *r, const struct survive_voter *voter)
{
    return survive_voter_index(&r->note.entry, voter) >= 0 ||
           survive_voter_index(&r->round.entry, voter) >= 0;
}

static void add_voices(struct survive *s, struct replica *r, const struct survive_entry *e)
{
    for (unsigned i = 0; i < e->n_voters; i++)
        for (unsigned v = 0; v < VOICES && !register_voice(r, &e->voter[i]); v++)
            if (!is_asked(r, &r->voice[v].voter))
                r->voice[v] = (struct voice){.voter = e->voter[i], .heard = s->now};
}

typedef bool voice_test(const struct replica *r, const struct voice *v);

/* Has a quorum of e agreed in this round, to a question of `since` or later? test may be NULL. */
static bool quorum_agrees(const struct replica *r, const struct survive_entry *e, vi_time since,
                          voice_test *test)
{
    unsigned voters = 0;

    for (unsigned i = 0; i < e->n_voters; i++) {
        const struct voice *v = register_voice(r, &e->voter[i]);
        if (v && v->agrees && v->asked >= since && (!test || test(r, v)))
            voters |= 1U << i;
    }
    return survive_quorum(e, voters);
}

static bool lets_in(const struct replica *r, const struct voice *v)
{
    (void)r;
    return !v->wait;
}

static bool has_settled(const struct replica *r, const struct voice *v)
{
    return !survive_stamp_compare(&v->stamp, &r->round.best) &&
           !survive_ballot_compare(&v->promised, &v->stamp.ballot);
}

/* ---- rounds ---- */

void register_new_round(struct survive *s, struct replica *r)
{
    r->round = (struct round){
        .token = vi_rng_u64(s->rng), .began = s->now, .asked = s->now, .next = s->now};
    r->chosen = false;
    for (unsigned i = 0; i < VOICES; i++)
        r->voice[i].agrees = false;
}

static void ask_witnesses(struct survive *s, struct replica *r, enum survive_item_kind kind)
{
    struct survive_item q = {.kind = kind,
                             .name = r->note.name,
                             .token = r->round.token,
                             .asked = s->now,
                             .stamp = r->note.stamp,
                             .entry = r->note.entry,
                             .ballot = r->ballot,
                             .leaves = off_is_awaited(s, r, s->now)};

    add_voices(s, r, &r->note.entry);
    add_voices(s, r, &r->round.entry);
    for (unsigned i = 0; i < VOICES; i++) {
        const struct voice *v = &r->voice[i];
        if (!is_asked(r, &v->voter))
            continue;
        q.life = v->voter.life;
        q.has_entry = !v->agrees;
        outbox_put(s, &v->voter.host, &q, false);
    }

    r->round.asked = s->now;
    r->round.next = s->now + s->retry;
    wake_at(s, r->round.next);
}

/* False: the answer has the highest stamp so far, but its entry isn't known. */
static bool note_best(struct replica *r, const struct survive_item *a)
{
    if (!a->stamp.serial || survive_stamp_compare(&a->stamp, &r->round.best) <= 0)
        return true;
    if (a->has_entry ? !vi_id_equal(&a->entry.guest, &r->note.entry.guest)
                     : survive_stamp_compare(&a->stamp, &r->note.stamp) != 0)
        return false;

    r->round.best = a->stamp;
    r->round.entry = a->has_entry ? a->entry : r->note.entry;
    return true;
}

void register_answered(struct survive *s, const struct vi_id *from, const struct survive_item *a)
{
    struct replica *r = replica_named(s, &a->name);
    struct survive_voter voter = {*from, a->life};
    int i = r ? voice_index(r, &voter) : -1;
    struct voice *v;

    if (i < 0)
        return;

    v = &r->voice[i];
    v->heard = s->now;
    v->spoke = true;
    v->stay = a->stay;
    v->ails = a->ails;
    if (survive_ballot_compare(&a->ballot, &r->highest) > 0)
        r->highest = a->ballot;
    if (a->token != r->round.token || !a->agrees || a->asked > s->now ||
        (v->agrees && a->asked < v->asked))
        return;
    if ((r->phase == SURVIVE_WATCHING || r->phase == SURVIVE_PREPARING) && !note_best(r, a))
        return;

    v->agrees = true;
    v->asked = a->asked;
    v->wait = a->wait;
    v->stamp = a->stamp;
    v->promised = a->ballot;
    if (r->phase == SURVIVE_WATCHING && a->wait && s->now + a->wait < r->round.next)
        r->round.next = s->now + a->wait;
}

void register_learn(struct replica *r, const struct survive_stamp *stamp,
                    const struct survive_entry *e)
{
    if (!survive_stamp_compare(stamp, &r->note.stamp))
        return;
    r->note.stamp = *stamp;
    r->note.entry = *e;
    r->dirty = true;
}

static void propose(struct survive *s, struct replica *r, const struct survive_entry *e)
{
    struct survive_stamp stamp = {r->ballot, r->note.stamp.serial + 1};

    register_new_round(s, r);
    r->round.entry = r->note.entry; /* so that a witness that leaves is told */
    register_learn(r, &stamp, e);
    ask_witnesses(s, r, ITEM_WRITE);
    r->round.entry.n_voters = 0;
    reach(s, "survive.proposed");
}

void register_write(struct survive *s, struct replica *r, const struct survive_entry *e)
{
    if (!survive_entry_equal(e, &r->note.entry))
        propose(s, r, e);
}

/* ---- phases ---- */

static bool claims(struct survive *s, struct replica *r, struct survive_entry *e)
{
    *e = r->note.entry;
    return is_owner(r) ? is_self(s, &e->owner.host) : taker_claims(s, r, e);
}

/* A host that can't store its new role could take the guest, but not start it. */
static bool may_prepare(const struct survive *s, const struct replica *r)
{
    return s->fence.known && (is_owner(r) ? r->facts.known && !r->resigned : !s->store_fails);
}

static bool is_outbid(const struct replica *r)
{
    return survive_ballot_compare(&r->highest, &r->ballot) > 0;
}

static void prepare(struct survive *s, struct replica *r)
{
    if (r->highest.round < r->note.stamp.ballot.round)
        r->highest = r->note.stamp.ballot;
    r->ballot = (struct survive_ballot){r->highest.round + 1, vi_rng_u64(s->rng)};
    r->highest = r->ballot;
    r->dirty |= !is_owner(r); /* to find out whether the store works */
    replica_enter(s, r, r->note.role, SURVIVE_PREPARING);
}

/* The wait is random, so that two hosts don't outbid each other for ever. */
static void step_back(struct survive *s, struct replica *r)
{
    r->not_before = s->now + vi_rng_below(s->rng, (uint32_t)(STEP_BACK_RETRIES * s->retry));
    replica_enter(s, r, r->note.role, SURVIVE_WATCHING);
}

/* Nobody else has a replica before the first entry is chosen, so that entry needs no promises. If
 * it fails, the next attempt is for a register of another name. */
void register_found(struct survive *s, struct replica *r, const struct survive_entry *e)
{
    vi_rng_id(s->rng, &r->note.name);
    r->note.stamp = (struct survive_stamp){0};
    r->ballot = r->highest = (struct survive_ballot){1, vi_rng_u64(s->rng)};
    r->quorum_at = s->now;
    replica_enter(s, r, r->note.role, SURVIVE_HOLDING);
    propose(s, r, e);
}

/* If this host was cut off from the witnesses, the owner may have been, too, and still has the
 * guest's memory. Hosts don't return all at once, so it gets a tenure for that. */
static void note_outage(struct survive *s, struct replica *r, bool answered)
{
    if (!r->unanswered_since)
        r->unanswered_since = s->now;
    if (!answered)
        return;

    if (s->now - r->unanswered_since > HEARD_BEATS * s->beat)
        r->grace_until = s->now + s->cfg.tenure;
    r->unanswered_since = 0;
}

static vi_time claim_at(const struct survive *s, const struct replica *r)
{
    bool has_guest = is_owner(r) || migration_has_guest(s, r);
    vi_time from = has_guest || r->open_at > r->grace_until ? r->open_at : r->grace_until;
    return from + taker_delay(s, r);
}

static void judge_peeks(struct survive *s, struct replica *r)
{
    const struct survive_entry *best = &r->round.entry;
    bool settled = quorum_agrees(r, best, LONG_AGO, has_settled);
    bool answered = quorum_agrees(r, best, LONG_AGO, NULL);
    struct survive_entry claim;

    note_outage(s, r, answered);
    if (!answered) {
        if (survive_stamp_compare(&r->round.best, &r->note.stamp) > 0)
            register_learn(r, &r->round.best, best); /* it may have other witnesses */
        return;
    }

    register_learn(r, &r->round.best, best);
    if (settled && is_owner(r) && !is_self(s, &best->owner.host)) {
        replica_enter(s, r, SURVIVE_EVICTED, SURVIVE_WATCHING);
        return;
    }

    if (settled && !is_owner(r))
        taker_settled(s, r);
    if (!quorum_agrees(r, best, LONG_AGO, lets_in) || r->note.role == SURVIVE_DISMISSED) {
        r->open_at = VI_NEVER;
        return;
    }

    if (r->open_at == VI_NEVER)
        r->open_at = s->now;
    if (may_prepare(s, r) && is_due(s, r->not_before) &&
        (claims(s, r, &claim) ? is_due(s, claim_at(s, r))
                              : !settled && is_due(s, r->open_at + HEARD_BEATS * s->beat)))
        prepare(s, r);
}

static void watching(struct survive *s, struct replica *r)
{
    if (!is_owner(r) && !taker_watches(s, r))
        return;

    if (s->now - r->round.began > answers_last(s))
        register_new_round(s, r); /* its answers are too old */
    judge_peeks(s, r);
    if (r->phase != SURVIVE_WATCHING || !is_due(s, r->round.next))
        return;

    ask_witnesses(s, r, ITEM_PEEK);
    if (r->note.entry.state == SURVIVE_KEPT || ((r->note.off || r->note.unfenced) && !is_owner(r)))
        r->round.next = next_beat(s);
}

static void prepared(struct survive *s, struct replica *r)
{
    struct survive_entry e;
    bool claimed;

    r->quorum_at = r->round.began;
    register_learn(r, &r->round.best, &r->round.entry);
    reach(s, "survive.prepared");
    claimed = claims(s, r, &e);
    replica_enter(s, r, r->note.role, claimed ? SURVIVE_HOLDING : SURVIVE_SETTLING);
    if (claimed)
        standbys_adopt(s, r, &e);

    if (claimed && is_owner(r))
        owner_wish(s, r, &e);
    else if (claimed && !is_self(s, &r->note.entry.owner.host))
        r->note.before = r->note.entry.owner.host;
    propose(s, r, &e);
}

static void preparing(struct survive *s, struct replica *r)
{
    if (is_outbid(r) || !may_prepare(s, r) || is_due(s, r->round.began + HEARD_BEATS * s->beat))
        step_back(s, r);
    else if (quorum_agrees(r, &r->round.entry, LONG_AGO, NULL))
        prepared(s, r);
    else if (is_due(s, r->round.next))
        ask_witnesses(s, r, ITEM_PREPARE);
}

static void settling(struct survive *s, struct replica *r)
{
    if (is_outbid(r) || quorum_agrees(r, &r->note.entry, LONG_AGO, NULL) ||
        is_due(s, r->round.began + HEARD_BEATS * s->beat))
        step_back(s, r);
    else if (is_due(s, r->round.next))
        ask_witnesses(s, r, ITEM_WRITE);
}

/* The tenure counts from the latest question to which a whole quorum has agreed. */
static void count_tenure(struct survive *s, struct replica *r)
{
    bool was_chosen = r->chosen;

    for (unsigned i = 0; i < VOICES; i++) {
        const struct voice *v = &r->voice[i];
        if (!v->agrees || (r->chosen && v->asked <= r->quorum_at) ||
            !quorum_agrees(r, &r->note.entry, v->asked, NULL))
            continue;
        r->chosen = true;
        r->quorum_at = v->asked;
        r->until = v->asked + s->cfg.tenure;
        if (v->asked == r->round.asked && r->round.next > s->now)
            r->round.next = next_beat(s);
    }
    if (was_chosen || !r->chosen)
        return;

    reach(s, "survive.chosen");
    wake_at(s, s->now);
    if (!is_owner(r)) {
        r->note.boot = s->boot;
        replica_enter(s, r, SURVIVE_TAKING, SURVIVE_HOLDING);
    }
}

static void holding(struct survive *s, struct replica *r)
{
    count_tenure(s, r);
    /* Who outbids a GIVEN entry is the target, which should not be disturbed. */
    if (r->resigned || is_due(s, r->quorum_at + s->cfg.tenure) ||
        (is_outbid(r) && (!r->chosen || r->note.entry.state == SURVIVE_GIVEN)))
        step_back(s, r);
    else if (is_outbid(r) && may_prepare(s, r))
        prepare(s, r);
    else if (is_due(s, r->round.next))
        ask_witnesses(s, r, ITEM_WRITE);
}

void register_tend(struct survive *s, struct replica *r)
{
    switch (r->phase) {
    case SURVIVE_WATCHING: watching(s, r); break;
    case SURVIVE_PREPARING: preparing(s, r); break;
    case SURVIVE_SETTLING: settling(s, r); break;
    case SURVIVE_HOLDING: holding(s, r); break;
    }
}
