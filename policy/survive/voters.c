/* Chooses a guest's witnesses, and replaces those that are gone or about to go. */
#include "policy/survive/internal.h"

#define WITNESSES_LEAST 3
#define SILENT_TENURES  3 /* then a witness is replaced; a restart of its peer takes less */

/* ---- which hosts know this protocol ---- */

/* Returns the host's place, or else the one that was used longest ago. */
static struct acquaintance *acquaintance_place(struct survive *s, const struct vi_id *host)
{
    struct acquaintance *oldest = &s->acquaintance[0];

    for (unsigned i = 0; i < ACQUAINTANCES; i++) {
        struct acquaintance *a = &s->acquaintance[i];
        if (vi_id_equal(&a->voter.host, host) || vi_id_is_zero(&a->voter.host))
            return a;
        if (a->asked < oldest->asked)
            oldest = a;
    }
    return oldest;
}

enum acquainted voters_acquaint(struct survive *s, const struct vi_id *host,
                                const struct acquaintance **out)
{
    struct acquaintance *a = acquaintance_place(s, host);
    struct survive_item hello = {.kind = ITEM_HELLO};
    bool silent;

    if (!vi_id_equal(&a->voter.host, host))
        *a = (struct acquaintance){.voter.host = *host, .heard = LONG_AGO, .asked = LONG_AGO};
    *out = a;
    if (s->now - a->heard < HEARD_BEATS * s->beat)
        return HOST_KNOWN;

    if (a->heard >= a->asked || s->now - a->asked > s->cfg.tenure)
        a->asking_since = s->now;
    silent = s->now - a->asking_since >= s->beat;

    if (s->now - a->asked >= (silent ? s->beat : s->retry)) {
        a->asked = s->now;
        outbox_put(s, host, &hello, false);
    }

    if (!silent)
        wake_at(s, a->asked + s->retry);
    return silent ? HOST_SILENT : HOST_ASKED;
}

void voters_greeted(struct survive *s, const struct vi_id *from, const struct survive_item *item)
{
    struct survive_item here = {
        .kind = ITEM_HERE, .life = s->cfg.life, .stay = s->stay, .ails = s->ails};
    struct acquaintance *a = acquaintance_place(s, from);

    if (item->kind == ITEM_HELLO) {
        outbox_put(s, from, &here, false);
    } else if (vi_id_equal(&a->voter.host, from)) {
        a->voter.life = item->life;
        a->stay = item->stay;
        a->ails = item->ails;
        a->heard = s->now;
    }
}

/* ---- choosing ---- */

struct candidates {
    bool asking; /* a better one may answer in a moment */
    unsigned n;
    struct survive_voter voter[SURVIVE_WITNESSES];
};

/* Finds up to `most` witnesses that e doesn't have, and whose stay is `worst` or better. */
static void find_candidates(struct survive *s, const struct vi_id *env,
                            const struct survive_entry *e, unsigned most, enum survive_stay worst,
                            struct candidates *out)
{
    struct vi_id hosts[SURVIVE_CANDIDATES];
    unsigned n = s->cfg.hooks.witnesses(s->cfg.hooks.arg, env, hosts);

    *out = (struct candidates){0};
    for (unsigned i = 0; i < n && out->n < most; i++) {
        const struct acquaintance *a;
        enum acquainted is = voters_acquaint(s, &hosts[i], &a);
        out->asking |= is == HOST_ASKED;
        if (is == HOST_KNOWN && a->stay <= worst && !a->ails &&
            survive_voter_index(e, &a->voter) < 0)
            out->voter[out->n++] = a->voter;
    }
}

static unsigned wanted_voters(const struct replica *r)
{
    return r->facts.witnesses >= SURVIVE_WITNESSES ? SURVIVE_WITNESSES : WITNESSES_LEAST;
}

static void add_voter(struct survive_entry *e, const struct survive_voter *voter)
{
    e->new_voters |= 1U << e->n_voters;
    e->voter[e->n_voters++] = *voter;
}

bool voters_choose(struct survive *s, const struct replica *r, struct survive_entry *e)
{
    struct candidates c;

    find_candidates(s, &r->facts.env, e, wanted_voters(r), STAY_DRAINED, &c);
    if (c.asking || c.n < WITNESSES_LEAST)
        return false;

    for (unsigned i = 0; i < c.n; i++)
        add_voter(e, &c.voter[i]);
    e->old_voters = e->new_voters;
    return true;
}

/* ---- changing ---- */

unsigned voters_answering(const struct survive *s, const struct replica *r, enum survive_stay worst)
{
    unsigned voters = 0;

    for (unsigned i = 0; i < r->note.entry.n_voters; i++) {
        const struct voice *v = register_voice(r, &r->note.entry.voter[i]);
        if (v && v->spoke && v->stay <= worst && s->now - v->heard < answers_last(s))
            voters |= 1U << i;
    }
    return voters;
}

/* An owner that can't write is better left alone: each change of its voters would need a record. */
unsigned voters_ailing(const struct survive *s, const struct replica *r)
{
    unsigned voters = 0;

    for (unsigned i = 0; i < r->note.entry.n_voters; i++) {
        const struct voice *v = register_voice(r, &r->note.entry.voter[i]);
        if (v && v->ails && !is_self(s, &v->voter.host))
            voters |= 1U << i;
    }
    return voters;
}

/* The voter that needs another host most, or -1. *worst: the stay that is good enough for it. */
static int weakest_voter(const struct survive *s, const struct replica *r, enum survive_stay *worst)
{
    int drained = -1;

    for (unsigned i = 0; i < r->note.entry.n_voters; i++) {
        const struct voice *v = register_voice(r, &r->note.entry.voter[i]);
        if (!v)
            continue;
        if (v->stay == STAY_STOPPING || voters_ailing(s, r) & 1U << i ||
            r->quorum_at - v->heard > SILENT_TENURES * s->cfg.tenure) {
            *worst = STAY_DRAINED;
            return (int)i;
        }
        if (v->stay == STAY_DRAINED)
            drained = (int)i;
    }

    *worst = STAY_ON;
    return drained;
}

static void end_change(struct survive_entry *e)
{
    struct survive_entry was = *e;

    e->n_voters = e->new_voters = 0;
    for (unsigned i = 0; i < was.n_voters; i++)
        if (was.new_voters & 1U << i)
            add_voter(e, &was.voter[i]);
    e->old_voters = e->new_voters;
}

/* Either of `going` and `coming` may be missing. Nothing changes if the quorum would be lost. */
static void begin_change(const struct survive *s, const struct replica *r, struct survive_entry *e,
                         int going, const struct survive_voter *coming)
{
    struct survive_entry next = *e;

    for (unsigned i = 0; coming && i < e->n_voters; i++)
        if (vi_id_equal(&e->voter[i].host, &coming->host))
            going = (int)i; /* that host's earlier life */

    if (going >= 0)
        next.new_voters &= ~(1U << going);
    if (coming)
        add_voter(&next, coming);
    if (survive_quorum(&next, (voters_answering(s, r, STAY_STOPPING) & ~voters_ailing(s, r)) |
                                  1U << e->n_voters))
        *e = next;
}

void voters_wish(struct survive *s, struct replica *r, struct survive_entry *e)
{
    unsigned wanted = r->facts.known && r->facts.wanted ? wanted_voters(r) : e->n_voters;
    enum survive_stay worst;
    int weakest = weakest_voter(s, r, &worst);
    struct candidates c;

    if (e->old_voters != e->new_voters) {
        end_change(e);
    } else if (e->state == SURVIVE_ENDED || s->stay == STAY_STOPPING) {
        return;
    } else if (e->n_voters > wanted) {
        begin_change(s, r, e, weakest >= 0 ? weakest : (int)e->n_voters - 1, NULL);
    } else if ((weakest >= 0 || e->n_voters < wanted) && s->now >= r->next_voters) {
        find_candidates(s, &e->env, e, 1, worst, &c);
        if (c.n)
            begin_change(s, r, e, weakest, &c.voter[0]);
        else if (!c.asking)
            r->next_voters = next_beat(s);
    }
}
