/* Ballots, stamps and quorums of a register. See entry.h. */
#include "policy/survive/entry.h"

static int compare(uint64_t a, uint64_t b)
{
    return (a > b) - (a < b);
}

int survive_ballot_compare(const struct survive_ballot *a, const struct survive_ballot *b)
{
    return a->round != b->round ? compare(a->round, b->round) : compare(a->nonce, b->nonce);
}

int survive_stamp_compare(const struct survive_stamp *a, const struct survive_stamp *b)
{
    int ballots = survive_ballot_compare(&a->ballot, &b->ballot);
    return ballots ? ballots : compare(a->serial, b->serial);
}

static bool majority(unsigned seats, unsigned of)
{
    return 2 * __builtin_popcount(seats & of) > __builtin_popcount(of);
}

bool survive_quorum(const struct survive_entry *e, unsigned seats)
{
    return majority(seats, e->sitting) && majority(seats, e->coming);
}

int survive_seat_index(const struct survive_entry *e, const struct survive_seat *seat)
{
    for (unsigned i = 0; i < e->n_seats; i++)
        if (e->seat[i].life == seat->life && vi_id_equal(&e->seat[i].host, &seat->host))
            return (int)i;
    return -1;
}

bool survive_copy_is(const struct survive_copy *c, const struct vi_id *host, const struct vi_id *id)
{
    return !vi_id_is_zero(id) && vi_id_equal(&c->host, host) && vi_id_equal(&c->id, id);
}

int survive_rank(const struct survive_entry *e, const struct vi_id *host, const struct vi_id *copy)
{
    for (int i = 0; i < SURVIVE_STANDBYS; i++)
        if (survive_copy_is(&e->standby[i], host, copy))
            return i;
    return -1;
}

bool survive_has_standby(const struct survive_entry *e)
{
    for (unsigned i = 0; i < SURVIVE_STANDBYS; i++)
        if (!vi_id_is_zero(&e->standby[i].host))
            return true;
    return false;
}

bool survive_lists(const struct survive_entry *e, const struct vi_id *host,
                   const struct vi_id *copy)
{
    return survive_rank(e, host, copy) >= 0 || survive_copy_is(&e->owner, host, copy);
}
