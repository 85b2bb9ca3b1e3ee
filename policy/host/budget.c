/* Counts how many migrations an environment has left in this hour, on all its hosts together. A
 * hostile guest may be starved, or pretend to be, wherever it goes. It must not find a new budget
 * on each host.
 *
 * A host counts the migrations that it made itself (POLICY_EV_MOVED), the guests that came, and
 * what it sees of other hosts: a guest's epoch grows with every migration, and its host tells it. A
 * host that gets an environment's first guest asks the guest's previous host what that one has
 * counted.
 *
 * Nobody sees yet what other hosts begin at the same moment. Each host has at most one migration
 * under way. So while more migrations are left than the environment has hosts, every host may begin
 * one. After that hosts take turns. A turn lasts TURN without a migration: by then earlier ones
 * have ended and were seen. In the first half of a turn as many hosts as migrations are left may
 * begin one, and in the next turn the next hosts. All hosts count turns from the same event, the
 * last migration, so their clocks needn't agree.
 *
 * The budget can be exceeded by migrations that take longer than half a turn, and by hosts that
 * have not seen any migration yet, by one each. */
#include <math.h>
#include <string.h>

#include "peer/base/err.h"
#include "policy/host/internal.h"
#include "policy/host/job/job.h"
#include "peer/base/epoch.h"

#define TURN (4 * VI_MIN)
/* A job gets `moves-per-hour` for each so many guests. By default all of them can then migrate
 * within an hour, so that it isn't left halfway. */
#define GUESTS_OF_BUDGET 8.0
/* if two hosts saw migrations within this time, it may be the same one */
#define SAME (30 * VI_SEC)

static vi_time last_of(const struct env_moves *m)
{
    return m->at[(m->next + HOUR_SLOTS - 1) % HOUR_SLOTS];
}

/* Asking about an unknown environment doesn't take up a place for it, because other hosts may ask,
 * too. */
static const struct env_moves *known_moves(const struct policy *p, const struct vi_id *env)
{
    for (unsigned i = 0; i < POLICY_ENVS && !vi_id_is_zero(&p->moves[i].env); i++)
        if (vi_id_equal(&p->moves[i].env, env))
            return &p->moves[i];
    return NULL;
}

static struct env_moves *moves_of(struct policy *p, vi_time now, const struct vi_id *env)
{
    struct env_moves *old = &p->moves[0];
    for (unsigned i = 0; i < POLICY_ENVS; i++) {
        if (vi_id_equal(&p->moves[i].env, env))
            return &p->moves[i];
        if (vi_id_is_zero(&p->moves[i].env)) {
            old = &p->moves[i];
            break;
        }
        if (last_of(&p->moves[i]) < last_of(old))
            old = &p->moves[i];
    }
    memset(old, 0, sizeof *old); /* replaces the environment whose last migration is longest ago */
    old->env = *env;
    old->since = now;
    return old;
}

static bool in_hour(vi_time now, vi_time at)
{
    return at && now - at < VI_HOUR;
}

void policy_budget_spent(struct policy *p, vi_time now, const struct vi_id *env, vi_time at)
{
    struct env_moves *m = moves_of(p, now, env);
    unsigned k = m->next % HOUR_SLOTS;
    m->next++;
    /* Keep the times sorted, because an earlier migration may be reported later by another host. */
    for (; m->at[(k + HOUR_SLOTS - 1) % HOUR_SLOTS] > at &&
           (k + HOUR_SLOTS - 1) % HOUR_SLOTS != m->next % HOUR_SLOTS;
         k = (k + HOUR_SLOTS - 1) % HOUR_SLOTS)
        m->at[k] = m->at[(k + HOUR_SLOTS - 1) % HOUR_SLOTS];
    m->at[k] = at;
}

/* Only HOUR_SLOTS migrations are remembered. A larger budget allows so many in a part of the hour.
 */
unsigned policy_moves_left(const struct policy *p, vi_time now, const struct vi_id *env)
{
    const struct env_moves *m = known_moves(p, env);
    unsigned ranks = job_is_mostly_busy(p, env) ? policy_guests_of(p, env) : 0;
    double budget = p->cfg.moves_per_hour * fmax(1, ranks / GUESTS_OF_BUDGET);
    vi_time span = budget > HOUR_SLOTS ? (vi_time)(VI_HOUR * HOUR_SLOTS / budget) : VI_HOUR;
    unsigned left = (unsigned)fmin(budget, HOUR_SLOTS);

    for (unsigned i = 0; m && left && i < HOUR_SLOTS; i++)
        left -= m->at[i] && now - m->at[i] < span;
    return left;
}

void policy_budget_watch(struct policy *p, vi_time now, const struct policy_rules *seen)
{
    for (unsigned i = 0; i < seen->n_places && i < POLICY_PLACES; i++) {
        /* The place in the previous snapshot. */
        const struct policy_place *q = &seen->place[i], *o = policy_place_of(p, &q->guest);
        uint64_t moves = o && o->epoch && q->epoch > o->epoch ? q->epoch - o->epoch : 0;
        /* A larger difference can't be a count of migrations. No guest migrates so often between
         * two looks as a takeover leaps, and a takeover is no migration. */
        for (moves = moves < HOUR_SLOTS ? moves % EPOCH_LEAP : 0; moves > 0; moves--)
            policy_budget_spent(p, now, &q->env, now);
    }
    for (unsigned i = 0; i < p->top; i++) {
        struct guest_state *g = &p->guests[i];
        if (g->used && g->n_recent == 1) /* turns count from now, not from the first shortage */
            (void)moves_of(p, now, &g->in.env);
        if (!g->used || g->awaited || !g->came_at || g->came_counted == g->came_at)
            continue;
        policy_budget_spent(p, now, &g->in.env, g->came_at);
        g->came_counted = g->came_at;
    }
}

/* Returns this host's position among the environment's hosts, sorted by id. *hosts becomes their
 * number. */
static unsigned rank_of(const struct policy *p, const struct vi_id *env, unsigned *hosts)
{
    static struct vi_id seen[POLICY_BUDGET_HOSTS];
    unsigned n = 0, rank = 0;
    for (unsigned i = 0; i < p->n_places; i++) {
        const struct policy_place *q = &p->places[i];
        unsigned k = 0;
        if (!vi_id_equal(&q->env, env) || vi_id_equal(&q->host, &p->self))
            continue;
        while (k < n && !vi_id_equal(&seen[k], &q->host))
            k++;
        if (k < n || n == POLICY_BUDGET_HOSTS)
            continue;
        seen[n++] = q->host;
        rank += vi_id_compare(&q->host, &p->self) < 0;
    }
    *hosts = n + 1;
    return rank;
}

const char *policy_budget_refuses(struct policy *p, vi_time now, const struct vi_id *env)
{
    const struct env_moves *m = moves_of(p, now, env);
    unsigned left = policy_moves_left(p, now, env), hosts, rank, turn;
    vi_time quiet = now - (last_of(m) ? last_of(m) : m->since);
    if (!left)
        return "its environment has used up its moves of this hour";
    rank = rank_of(p, env, &hosts);
    if (left >= hosts)
        return NULL;
    turn = (unsigned)(quiet / TURN);
    if (turn > 0 && quiet % TURN < TURN / 2 &&
        (rank + hosts - (turn - 1) * left % hosts) % hosts < left)
        return NULL;
    return "its environment has few migrations left in this hour, and it is another host's turn";
}

/* ---- told to who gets a guest ---- */

struct moves_told {
    unsigned n, age_s[HOUR_SLOTS];
};

static const struct codec moves_told_codec = CODEC(
    moves_told, CODEC_UNBOUNDED, F_LIST(moves_told, age_s, n, F_UINT(moves_told, age_s[0], 3600)));

int policy_moves_tell(const struct policy *p, vi_time now, const uint8_t *question, size_t len,
                      uint8_t out[POLICY_MOVES])
{
    struct moves_told told = {0};
    struct policy_about env;
    if (decode_as(policy_about, &env, question, len))
        return VI_EPROTO;

    const struct env_moves *m = known_moves(p, &env.id);
    for (unsigned i = 0; m && i < HOUR_SLOTS; i++)
        if (in_hour(now, m->at[i]))
            told.age_s[told.n++] = (unsigned)((now - m->at[i]) / VI_SEC);
    return encode_as(moves_told, &told, out, POLICY_MOVES);
}

int policy_moves_ask(const struct vi_id *env, uint8_t out[POLICY_MOVES])
{
    return encode_as(policy_about, &(struct policy_about){*env}, out, POLICY_MOVES);
}

/* Which of our own entries, of those not taken yet, is the same migration? Returns HOUR_SLOTS if
 * none is. */
static unsigned same_as(const struct env_moves *m, const bool *taken, vi_time at)
{
    for (unsigned i = 0; i < HOUR_SLOTS; i++) {
        vi_time apart = m->at[i] > at ? m->at[i] - at : at - m->at[i];
        if (m->at[i] && !taken[i] && apart < SAME)
            return i;
    }
    return HOUR_SLOTS;
}

int policy_moves_heard(struct policy *p, vi_time now, const struct vi_id *env, const uint8_t *data,
                       size_t len)
{
    const struct env_moves *m = moves_of(p, now, env);
    bool taken[HOUR_SLOTS] = {false};
    vi_time news[HOUR_SLOTS];
    struct moves_told told;
    unsigned k = 0;
    if (decode_as(moves_told, &told, data, len))
        return VI_EPROTO;

    for (unsigned i = 0; i < told.n; i++) {
        vi_time at = now - (vi_time)told.age_s[i] * VI_SEC;
        unsigned same = same_as(m, taken, at);
        if (same < HOUR_SLOTS)
            taken[same] = true;
        else
            news[k++] = at;
    }
    while (k > 0)
        policy_budget_spent(p, now, env, news[--k]);
    return 0;
}
