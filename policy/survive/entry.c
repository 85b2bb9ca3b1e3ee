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

static bool majority(unsigned voters, unsigned of)
{
    return 2 * __builtin_popcount(voters & of) > __builtin_popcount(of);
}

bool survive_quorum(const struct survive_entry *e, unsigned voters)
{
    return majority(voters, e->old_voters) && majority(voters, e->new_voters);
}

int survive_voter_index(const struct survive_entry *e, const struct survive_voter *voter)
{
    for (unsigned i = 0; i < e->n_voters; i++)
        if (e->voter[i].life == voter->life && vi_id_equal(&e->voter[i].host, &voter->host))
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
