/* See claim.h. */
#include "peer/daemon/apart/claim.h"

#include "peer/base/assert.h"

#define ASKED_WITHIN (10 * VI_SEC) /* by a host that still has a recovered guest */

/* ---- a host that is asked ---- */

bool claim_is_accepted(const struct claim *c)
{
    return c->is.choice == CHOICE_PERMITTED || c->is.choice == CHOICE_RECOVERED;
}

/* An operator's choice for one recovery must not become a permission for good. */
static void reopen(struct claim *c, vi_time now, const struct claim_asked *a)
{
    if (!c->is.is_closed || (c->has_guests && !a->originals))
        return;

    c->is.is_closed = false;
    c->unsettled_at = now;
    if (c->is.choice == CHOICE_RECOVERED)
        c->is.choice = CHOICE_PERMITTED;
}

/* Nor does it cover guests that join the recovery after this host's originals have yielded. */
static void use_up_choice(struct claim *c, vi_time now, const struct claim_asked *a)
{
    bool all_have_yielded = !a->originals && now >= c->opposed_until;

    if (c->is.choice == CHOICE_RECOVERED && all_have_yielded)
        c->is.choice = CHOICE_PERMITTED;
}

struct claim_answer claim_hear(struct claim *c, vi_time now, const struct claim_asked *a)
{
    bool is_permitted = c->at_home && a->is_permitted;
    struct claim_answer out = {.rivals = a->originals | a->twins | a->abroad,
                               .twins = (uint16_t)((a->twins | a->abroad) & ~a->originals),
                               .is_whole = c->at_home && c->is_whole};

    if (a->has_guests) {
        c->needed_at = now;
        reopen(c, now, a);
        use_up_choice(c, now, a);
    }
    if (c->is.choice == CHOICE_NONE && is_permitted)
        c->is.choice = CHOICE_PERMITTED;

    out.joins = !c->at_home || c->is.is_own || c->is.choice != CHOICE_NONE;
    if (c->is.choice == CHOICE_ORIGINAL)
        out.insists = a->originals;
    else if (c->is.choice == CHOICE_RECOVERED)
        out.yields = a->originals;
    else if (is_permitted) /* for this environment, and no other */
        out.yields = a->originals & (uint16_t)~a->strays;

    bool is_unwelcome = a->has_guests && !out.joins;
    if (a->originals || is_unwelcome)
        c->opposed_until = now + ASKED_WITHIN;
    if (a->originals != (out.yields | out.insists) || is_unwelcome)
        c->undecided_until = now + ASKED_WITHIN;
    if (a->abroad)
        c->twice_until = now + ASKED_WITHIN;
    claim_weigh_consent(c);
    VI_ASSERT(!(out.yields & out.insists));
    return out;
}

void claim_expect_questions(struct claim *c, vi_time now)
{
    c->opposed_until = now + ASKED_WITHIN;
}

bool claim_choose(struct claim *c, enum claim_choice choice)
{
    VI_ASSERT(c->at_home && choice >= CHOICE_RECOVERED);
    if (c->is.choice != CHOICE_NONE && claim_is_accepted(c) != (choice == CHOICE_RECOVERED))
        return false;

    c->is.choice = choice;
    c->undecided_until = 0;
    claim_weigh_consent(c);
    return true;
}

/* ---- a host that asks ---- */

bool claim_asks(const struct claim *c)
{
    bool is_receivers_side = c->is.is_own || (c->in_its_domain && !c->at_home);

    return !c->is.is_closed && (is_receivers_side || c->is.choice != CHOICE_NONE);
}

enum claim_standing claim_standing_of(const struct claim_answer *a, uint16_t here)
{
    uint16_t staying = a->rivals & here & (uint16_t) ~(a->yields | a->insists);

    if (staying)
        return staying & ~a->twins ? STANDING_CONTESTS : STANDING_TWICE;
    if (a->rivals & here)
        return STANDING_SETTLES;
    return a->joins ? STANDING_CLEAR : STANDING_UNDECIDED;
}

const struct claim_peer *claim_peer_of(const struct claim *c, const struct vi_id *host)
{
    for (const struct claim_peer *p = c->peer; p < c->peer + c->n_peers; p++)
        if (vi_id_equal(&p->id, host))
            return p;
    return NULL;
}

/* ---- both ---- */

static bool has_rivals(const struct claim_peer *p)
{
    return p && p->standing >= STANDING_SETTLES;
}

/* Another domain joins as a whole, or its other guests would hear both copies. */
static bool is_welcome_abroad(const struct claim *c)
{
    bool is_heard = false;

    for (const struct claim_peer *p = c->peer; p < c->peer + c->n_peers; p++) {
        if (has_rivals(p) || (p->is_foreign && p->standing == STANDING_UNDECIDED))
            return false;
        is_heard |= p->is_foreign && p->standing == STANDING_CLEAR;
    }
    return is_heard;
}

/* Where the guests were recovered, silence counts as a rival. The home's other hosts, and those to
 * which the guests return, must not cut each other off for that. */
static bool needs_proof(const struct claim *c)
{
    return c->in_its_domain && (!c->at_home || c->has_guests || c->restores);
}

bool claim_keeps_apart(const struct claim *c, const struct vi_id *host)
{
    const struct claim_peer *p = claim_peer_of(c, host);

    if (!claim_asks(c))
        return false;
    if (!needs_proof(c))
        return has_rivals(p);
    return !p || p->standing != STANDING_CLEAR || (p->is_foreign && !is_welcome_abroad(c));
}

/* A host of another domain can be asked only once it takes part, which the migration makes it. */
bool claim_bars_migration(const struct claim *c, vi_time now, const struct vi_id *to,
                          bool is_foreign)
{
    if (is_foreign && now < c->opposed_until)
        return true;
    if (!claim_asks(c) || !c->has_guests)
        return false;
    return is_foreign ? needs_proof(c) && !is_welcome_abroad(c) : claim_keeps_apart(c, to);
}

bool claim_withholds(const struct claim *c)
{
    return claim_asks(c) && c->in_its_domain && !c->is.has_consent;
}

static bool home_has(const struct claim *c, enum claim_standing standing)
{
    for (const struct claim_peer *p = c->peer; p < c->peer + c->n_peers; p++)
        if (p->is_of_home && p->standing == standing)
            return true;
    return false;
}

/* Silence changes nothing, so neither a restart nor a cut link gives or takes any right. While
 * copies yield, a command could still mean either of them. */
void claim_weigh_consent(struct claim *c)
{
    bool is_decided_here = c->at_home && (c->is.choice != CHOICE_NONE || c->may_recover);
    bool has_heard = home_has(c, STANDING_CLEAR) && !home_has(c, STANDING_UNDECIDED);

    if (!claim_asks(c) || !c->in_its_domain)
        return;
    if (home_has(c, STANDING_CONTESTS))
        c->is.has_consent = false;
    else if ((is_decided_here || has_heard) && !home_has(c, STANDING_SETTLES))
        c->is.has_consent = true;
}

bool claim_is_settled(const struct claim *c, vi_time now)
{
    bool is_whole = c->at_home && c->is_whole;

    /* Removing the originals is no choice: the same command would next reach the recovered ones. */
    if (claim_withholds(c))
        return false;

    for (const struct claim_peer *p = c->peer; p < c->peer + c->n_peers; p++) {
        if (has_rivals(p) || (p->takes_part && p->standing != STANDING_CLEAR))
            return false;
        is_whole |= !c->at_home && p->is_whole && p->standing == STANDING_CLEAR;
    }
    return is_whole && !c->restores && now >= c->opposed_until;
}

void claim_tick(struct claim *c, vi_time now)
{
    bool stands_for_guests = claim_asks(c) && (c->has_guests || c->restores);

    claim_weigh_consent(c);
    if (stands_for_guests)
        c->needed_at = now;
    if (!stands_for_guests || !claim_is_settled(c, now))
        c->unsettled_at = now;

    if (now - c->needed_at >= CLAIM_CALM || now - c->unsettled_at >= CLAIM_CALM) {
        c->is.is_closed = true;
        c->is.has_consent = false; /* it isn't for guests that reopen the claim */
        c->n_peers = 0;
    }
}

static unsigned place_of(const struct claim_record *r, const struct vi_id *guest)
{
    unsigned i = 0;

    while (i < r->n_formers && !vi_id_equal(&r->former[i].guest, guest))
        i++;
    return i;
}

void claim_set_former(struct claim_record *r, const struct vi_id *guest, const struct vi_id *host)
{
    unsigned i = place_of(r, guest);

    if (i == CLAIM_FORMERS || vi_id_is_zero(host))
        return;
    r->n_formers += i == r->n_formers;
    r->former[i] = (struct claim_former){*guest, *host};
}

struct vi_id claim_former_of(const struct claim_record *r, const struct vi_id *guest)
{
    unsigned i = place_of(r, guest);

    return i < r->n_formers ? r->former[i].host : (struct vi_id){0};
}

bool claim_covers(const struct claim_record *r, const struct vi_id *guest)
{
    return place_of(r, guest) < r->n_formers || r->n_formers == CLAIM_FORMERS;
}
