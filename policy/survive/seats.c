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
        if (vi_id_equal(&a->seat.host, host) || vi_id_is_zero(&a->seat.host))
            return a;
        if (a->asked < oldest->asked)
            oldest = a;
    }
    return oldest;
}

enum acquainted seats_acquaint(struct survive *s, const struct vi_id *host,
                               const struct acquaintance **out)
{
    struct acquaintance *a = acquaintance_place(s, host);
    struct survive_item hello = {.kind = ITEM_HELLO};
    bool silent;
    if (!vi_id_equal(&a->seat.host, host))
        *a = (struct acquaintance){.seat.host = *host, .heard = LONG_AGO, .asked = LONG_AGO};
    *out = a;
    if (s->now - a->heard < 2 * s->beat)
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

void seats_greeted(struct survive *s, const struct vi_id *from, const struct survive_item *item)
{
    struct survive_item here = {
        .kind = ITEM_HERE, .life = s->cfg.life, .stay = s->stay, .ails = s->ails};
    struct acquaintance *a = acquaintance_place(s, from);
    if (item->kind == ITEM_HELLO) {
        outbox_put(s, from, &here, false);
    } else if (vi_id_equal(&a->seat.host, from)) {
        a->seat.life = item->life;
        a->stay = item->stay;
        a->ails = item->ails;
        a->heard = s->now;
    }
}

/* ---- choosing ---- */

struct candidates {
    bool asking; /* a better one may answer in a moment */
    unsigned n;
    struct survive_seat seat[SURVIVE_WITNESSES];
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
        enum acquainted is = seats_acquaint(s, &hosts[i], &a);
        out->asking |= is == HOST_ASKED;
        if (is == HOST_KNOWN && a->stay <= worst && !a->ails && survive_seat_index(e, &a->seat) < 0)
            out->seat[out->n++] = a->seat;
    }
}

static unsigned wanted_seats(const struct stake *k)
{
    return k->facts.witnesses >= SURVIVE_WITNESSES ? SURVIVE_WITNESSES : WITNESSES_LEAST;
}

static void add_seat(struct survive_entry *e, const struct survive_seat *seat)
{
    e->coming |= 1U << e->n_seats;
    e->seat[e->n_seats++] = *seat;
}

bool seats_choose(struct survive *s, const struct stake *k, struct survive_entry *e)
{
    struct candidates c;
    find_candidates(s, &k->facts.env, e, wanted_seats(k), STAY_DRAINED, &c);
    if (c.asking || c.n < WITNESSES_LEAST)
        return false;
    for (unsigned i = 0; i < c.n; i++)
        add_seat(e, &c.seat[i]);
    e->sitting = e->coming;
    return true;
}

/* ---- changing ---- */

unsigned seats_answering(const struct survive *s, const struct stake *k, enum survive_stay worst)
{
    unsigned seats = 0;
    for (unsigned i = 0; i < k->note.entry.n_seats; i++) {
        const struct voice *v = register_voice(k, &k->note.entry.seat[i]);
        if (v && v->spoke && v->stay <= worst && s->now - v->heard < s->cfg.tenure / 2)
            seats |= 1U << i;
    }
    return seats;
}

/* An owner that can't write is better left alone: each change of its seats would need a record. */
unsigned seats_ailing(const struct survive *s, const struct stake *k)
{
    unsigned seats = 0;
    for (unsigned i = 0; i < k->note.entry.n_seats; i++) {
        const struct voice *v = register_voice(k, &k->note.entry.seat[i]);
        if (v && v->ails && !is_self(s, &v->seat.host))
            seats |= 1U << i;
    }
    return seats;
}

/* The seat that needs another host most, or -1. *worst: the stay that is good enough for it. */
static int weakest_seat(const struct survive *s, const struct stake *k, enum survive_stay *worst)
{
    int drained = -1;
    for (unsigned i = 0; i < k->note.entry.n_seats; i++) {
        const struct voice *v = register_voice(k, &k->note.entry.seat[i]);
        if (!v)
            continue;
        if (v->stay == STAY_STOPPING || seats_ailing(s, k) & 1U << i ||
            k->quorum_at - v->heard > SILENT_TENURES * s->cfg.tenure) {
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
    e->n_seats = e->coming = 0;
    for (unsigned i = 0; i < was.n_seats; i++)
        if (was.coming & 1U << i)
            add_seat(e, &was.seat[i]);
    e->sitting = e->coming;
}

/* Either of `going` and `coming` may be missing. Nothing changes if the quorum would be lost. */
static void begin_change(const struct survive *s, const struct stake *k, struct survive_entry *e,
                         int going, const struct survive_seat *coming)
{
    struct survive_entry next = *e;
    for (unsigned i = 0; coming && i < e->n_seats; i++)
        if (vi_id_equal(&e->seat[i].host, &coming->host))
            going = (int)i; /* that host's earlier life */
    if (going >= 0)
        next.coming &= ~(1U << going);
    if (coming)
        add_seat(&next, coming);
    if (survive_quorum(&next, (seats_answering(s, k, STAY_STOPPING) & ~seats_ailing(s, k)) |
                                  1U << e->n_seats))
        *e = next;
}

void seats_wish(struct survive *s, struct stake *k, struct survive_entry *e)
{
    unsigned wanted = k->facts.known && k->facts.wanted ? wanted_seats(k) : e->n_seats;
    enum survive_stay worst;
    int weakest = weakest_seat(s, k, &worst);
    struct candidates c;
    if (e->sitting != e->coming) {
        end_change(e);
    } else if (e->state == SURVIVE_ENDED || s->stay == STAY_STOPPING) {
        return;
    } else if (e->n_seats > wanted) {
        begin_change(s, k, e, weakest >= 0 ? weakest : (int)e->n_seats - 1, NULL);
    } else if ((weakest >= 0 || e->n_seats < wanted) && s->now >= k->next_seats) {
        find_candidates(s, &e->env, e, 1, worst, &c);
        if (c.n)
            begin_change(s, k, e, weakest, &c.seat[0]);
        else if (!c.asking)
            k->next_seats = next_beat(s);
    }
}
