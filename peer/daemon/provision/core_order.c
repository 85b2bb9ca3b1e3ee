/* The job part of the core (core.h), for jobs that list, start, stop or remove guests.
 *
 *   LOOKING  The job finds the nodes: core_look.c.
 *   WAITING  A START of an environment with a `run-time` waits for its turn: place/core_turn.c.
 *   MOVING   A START lets its nodes migrate to better hosts, and looks again: place/core_start.c.
 *   SETTING  Each guest's host is told what is wanted, until it is so. Guests with a start order
 *            start first, then the head, and then the others. They stop in the reverse order.
 *            A STOP that saves its guests orders them all at once, so that none misses another.
 *
 * If a guest migrates meanwhile, a survey finds its new host, and the job goes on there. No host
 * lists a recovered guest until somebody has chosen, so the job then deals with the originals. */
#include "peer/daemon/provision/core_internal.h"

#include <sodium.h>
#include <stdio.h>
#include <string.h>

#include "peer/base/fail.h"
#include "peer/base/phrases.h"
#include "peer/base/text.h"
#include "peer/common/keeper/order.h"

#define CONFIRM_MOST (20 * VI_SEC)  /* for a standby to learn of a stop */
#define START_MOST   (180 * VI_SEC) /* that guests may take to start */
#define SAVE_MOST    (60 * VI_MIN)

bool provision_has_list(const struct provision_nodes *nodes)
{
    return !sodium_is_zero(nodes->is_named, sizeof nodes->is_named);
}

bool provision_is_meant(const struct provision_nodes *nodes, unsigned number)
{
    return nodes->is_named[number] || !provision_has_list(nodes);
}

bool provision_goes_beside(const struct provision_job *j, enum provision_kind kind,
                           const struct provision_nodes *nodes)
{
    bool apart = provision_has_list(&j->nodes) && provision_has_list(nodes) &&
                 (kind == PROVISION_START || kind == PROVISION_STOP);

    for (unsigned i = 0; i <= PROVISION_GUESTS; i++)
        apart &= !(j->nodes.is_named[i] && nodes->is_named[i]);
    return apart;
}

uint64_t provision_set_of(const struct provision_nodes *nodes)
{
    uint64_t set = 0;

    for (unsigned i = 1; i <= PROVISION_GUESTS; i++)
        set |= provision_is_meant(nodes, i) ? turn_node_bit(i) : 0;
    return set;
}

static bool may_make_or_remove(const struct provision_job *j, const struct provision_nodes *nodes)
{
    bool may = !provision_has_list(nodes);

    for (const struct provision_item *t = j->item; t < j->item + j->n; t++)
        may |= nodes->is_named[t->number];
    for (unsigned i = j->least; j->least && i <= PROVISION_GUESTS; i++)
        may |= nodes->is_named[i];
    return may;
}

/* Whatever waits finds the nodes anew when its turn comes. */
bool provision_is_queued_with(const struct provision *m, const struct provision_job *j,
                              enum provision_kind kind, const struct provision_nodes *nodes)
{
    const struct provision_hooks *h = &m->cfg.hooks;
    bool sets = kind == PROVISION_START || kind == PROVISION_STOP;
    if (!h->is_job || !h->is_job(h->arg, &j->env))
        return false;

    if (j->kind == PROVISION_MAKE)
        return sets && !j->fresh && (j->phase == JOB_WAITING || !may_make_or_remove(j, nodes));
    if (kind == PROVISION_MAKE) /* it would share its wish with a start that has no serial */
        return j->turn.job.serial || (provision_has_list(&j->nodes) && !j->turn.tries &&
                                      h->knows_serials && h->knows_serials(h->arg, &j->env));
    return kind == PROVISION_START && j->kind == PROVISION_START;
}

static bool has_started_nothing(const struct provision_job *j)
{
    bool looks_again = j->kind == PROVISION_START && j->phase == JOB_LOOKING && j->turn.tries;

    return j->phase == JOB_WAITING || j->phase == JOB_MOVING || looks_again;
}

/* A start that waits for another job's nodes outlasts the stop which ends that job. */
static bool outlasts_stop(const struct provision_job *j, uint64_t stopped)
{
    uint64_t named = j->start.numbers ? j->start.numbers : provision_set_of(&j->nodes);

    return j->kind == PROVISION_START && j->turn.overlaps && j->phase != JOB_SETTING &&
           named & ~stopped;
}

/* A start that is still finding its nodes would have to wait, or would undo the stop. */
static bool is_withdrawable(const struct provision *m, const struct provision_job *j)
{
    return j->kind == PROVISION_START &&
           (has_started_nothing(j) || (j->phase == JOB_LOOKING && provision_takes_turns(m, j)));
}

void provision_withdraw_starts(struct provision *m, const struct vi_id *env, uint64_t stopped)
{
    for (struct provision_job *j = m->jobs; stopped && j; j = j->next)
        if (j->used && vi_id_equal(&j->env, env) && is_withdrawable(m, j) &&
            provision_set_of(&j->nodes) & stopped && !outlasts_stop(j, stopped))
            provision_job_over(m, j, VI_ECANCELED, PROVISION_WITHDRAWN);
}

/* A REMOVE ends a MAKE of the same environment: one that isn't committed is dropped, and one that
 * is committed stops waiting for its hosts. It also ends a job that waits. Returns false for
 * others. */
static bool gives_way(struct provision *m, vi_time now, struct provision_job *j)
{
    if (j->phase == JOB_RUNNING || has_started_nothing(j))
        provision_job_over(m, j, VI_ECANCELED, "the environment is being removed");
    else if (j->kind == PROVISION_MAKE)
        provision_job_call_off(j, now, "the environment is being removed");
    else
        return false;
    return true;
}

/* A stop ends a start that waits. A forced one ends any start and a plain stop, and notes since
 * when that has asked its guests to power off. */
static bool gives_way_to_stop(struct provision *m, struct provision_job *j, bool force,
                              vi_time *asked_since)
{
    bool is_plain_stop = j->kind == PROVISION_STOP && !j->force;

    if (force && is_plain_stop && j->phase == JOB_SETTING)
        *asked_since = j->wave_since;
    if (is_withdrawable(m, j))
        provision_job_over(m, j, VI_ECANCELED, PROVISION_WITHDRAWN);
    else if (force && (is_plain_stop || j->kind == PROVISION_START))
        provision_job_over(m, j, VI_ECANCELED, "a stop with `--force` has taken over");
    return j->phase == JOB_OVER;
}

/* Returns the new job, or NULL with *err and why. */
static struct provision_job *begin(struct provision *m, vi_time now, const struct vi_id *id,
                                   const struct vi_id *env, const char *env_name,
                                   enum provision_kind kind, bool force,
                                   const struct provision_nodes *nodes, char *why, size_t cap,
                                   int *err)
{
    struct provision_job *j;
    vi_time asked_since = 0;
    bool way = true; /* no job stands in the way */

    m->due = now;
    if (kind == PROVISION_STOP)
        provision_take_deposits(m, now, env);
    for (j = m->jobs; j; j = j->next)
        if (j->used && j->phase != JOB_OVER && vi_id_equal(&j->env, env))
            way &= provision_goes_beside(j, kind, nodes) ||
                   provision_is_queued_with(m, j, kind, nodes) ||
                   (kind == PROVISION_STOP && outlasts_stop(j, provision_set_of(nodes))) ||
                   (kind == PROVISION_REMOVE && gives_way(m, now, j)) ||
                   (kind == PROVISION_STOP && gives_way_to_stop(m, j, force, &asked_since));
    if (!(j = provision_job_place(m, env, way, why, cap, err)))
        return NULL;

    j->used = true;
    j->kind = kind;
    j->id = *id;
    j->env = *env;
    snprintf(j->name, sizeof j->name, "%s", env_name);
    j->force = force;
    j->nodes = *nodes;
    j->asked_since = asked_since;
    provision_order_look(now, j);
    return j;
}

int provision_order(struct provision *m, vi_time now, const struct vi_id *id,
                    const struct vi_id *env, const char *env_name, enum provision_kind kind,
                    bool force, unsigned least, const struct provision_spec *spec, char *why,
                    size_t cap)
{
    const struct provision_nodes all = {0};
    int err;
    struct provision_job *j = begin(m, now, id, env, env_name, kind, force, &all, why, cap, &err);
    if (!j)
        return err;

    j->ignores_absent = kind == PROVISION_LOOK; /* whoever shows its result names them */
    if (spec)
        j->spec = *spec;
    j->fresh = kind == PROVISION_LOOK && spec;
    j->least = least;
    return 0;
}

int provision_order_nodes(struct provision *m, vi_time now, const struct vi_id *id,
                          const struct vi_id *env, const char *env_name, enum provision_kind kind,
                          bool force, const struct provision_nodes *nodes, char *why, size_t cap)
{
    int err;

    return begin(m, now, id, env, env_name, kind, force, nodes, why, cap, &err) ? 0 : err;
}

void provision_order_ignore_absent(struct provision *m, const struct vi_id *id)
{
    for (struct provision_job *j = m->jobs; j; j = j->next)
        if (j->used && vi_id_equal(&j->id, id))
            j->ignores_absent = true;
}

void provision_order_save(struct provision *m, const struct vi_id *id)
{
    for (struct provision_job *j = m->jobs; j; j = j->next)
        if (j->used && vi_id_equal(&j->id, id))
            j->saves = true;
}

void provision_order_run_time(struct provision *m, const struct vi_id *id, uint32_t seconds)
{
    for (struct provision_job *j = m->jobs; j; j = j->next)
        if (j->used && vi_id_equal(&j->id, id)) {
            j->run_time.stage = RUN_TIME_ORDERED;
            j->run_time.seconds = seconds;
        }
}

const char *provision_host_name(const struct provision *m, const struct vi_id *host)
{
    return m->cfg.hooks.name ? m->cfg.hooks.name(m->cfg.hooks.arg, host) : "a host";
}

/* A refusal's reason names only its own node. */
static void name_refused(struct provision_job *j)
{
    char names[PROVISION_WHY / 3] = "", name[HV_NAME_MAX], why[PROVISION_WHY] = "";
    bool fits = true;
    unsigned n = 0;

    for (const struct provision_item *t = j->item; t < j->item + j->n; t++) {
        if (t->state != GUEST_REFUSED)
            continue;
        provision_node_name(j, t->number, name);
        fits = fits && vi_text_item(names, sizeof names, ", ", "%s", name);
        n++;
    }
    if (n < 2 || j->kind != PROVISION_START)
        return;

    vi_text_add(why, sizeof why, "%u nodes stay off (%s%s): %s", n, names, fits ? "" : "...",
                j->why);
    provision_say(j->why, why);
}

/* Ends a job that has done all it can. A removal fails if it had to leave recovered guests alone,
 * and so does a job that has found no others. */
void provision_order_conclude(struct provision *m, struct provision_job *j)
{
    bool falls_short = !vi_id_is_zero(&j->withholder) && (j->kind == PROVISION_REMOVE || !j->n);

    if (j->err == VI_EREFUSED)
        name_refused(j);
    if (!j->err && falls_short)
        j->err = vi_fail(VI_EREFUSED, j->why, sizeof j->why,
                         "%s, and the recovered guests on %.40s stay as they are until somebody "
                         "chooses: see `violin status`",
                         j->n ? "the originals are removed" : "no original is left",
                         provision_host_name(m, &j->withholder));
    provision_job_over(m, j, j->err, j->why);
}

/* ---- setting ---- */

static bool is_done(const struct provision_job *j, enum provision_state s)
{
    switch (j->kind) {
    case PROVISION_START: return s == GUEST_RUNNING;
    case PROVISION_STOP: return s == GUEST_STOPPED || s == GUEST_NONE;
    default: return s == GUEST_NONE;
    }
}

bool provision_item_is_saved(const struct provision_item *t)
{
    return t->state == GUEST_STOPPED && !strcmp(t->why, PHRASE_SAVED);
}

/* A stop with `--force` discards a saved guest's memory. */
static bool discards(const struct provision_job *j, const struct provision_item *t)
{
    return j->kind == PROVISION_STOP && j->force && provision_item_is_saved(t);
}

static unsigned wave_of(const struct provision_job *j, const struct provision_item *t)
{
    const unsigned rank = guest_start_rank(&t->start, 0, t->head);
    const unsigned last = guest_start_rank(&(struct guest_start){0}, 0, false);

    return j->saves ? 0 : j->kind == PROVISION_START ? rank : last - rank;
}

static void next_wave(struct provision *m, vi_time now, struct provision_job *j)
{
    unsigned next = START_RANK_NONE;

    for (const struct provision_item *t = j->item; t < j->item + j->n; t++)
        if (!t->done && wave_of(j, t) < next)
            next = wave_of(j, t);

    if (next == START_RANK_NONE) {
        provision_order_conclude(m, j);
    } else if (now >= j->delayed_until) {
        j->wave = next;
        j->wave_since = now;
        j->killing = false;
    }
}

/* The guest is off, but a failover may still start it. */
static void await_standby(vi_time now, struct provision_job *j, struct provision_item *t)
{
    char name[HV_NAME_MAX];

    if (!t->off_at)
        t->off_at = now;
    t->done = now - t->off_at > CONFIRM_MOST;
    if (!t->done || j->err)
        return;

    provision_node_name(j, t->number, name);
    snprintf(j->why, sizeof j->why,
             "%.40s is off, but " PHRASE_STOP_UNCONFIRMED ", so a failover may start it", name);
}

void provision_order_answered(struct provision *m, vi_time now, struct provision_job *j,
                              struct provision_item *t, const struct provision_answer *a)
{
    (void)m;
    t->done = is_done(j, a->state) && !discards(j, t);
    t->again = now + provision_rest(j, now);
    if (t->done && j->kind == PROVISION_STOP && !strcmp(a->why, PHRASE_STOP_UNCONFIRMED))
        await_standby(now, j, t);
    else
        t->off_at = 0;

    vi_time delay_ends = now + t->start.delay_s * VI_SEC;
    if (t->done && delay_ends > j->delayed_until)
        j->delayed_until = delay_ends;

    if (a->state == GUEST_REFUSED) {
        j->err = VI_EREFUSED;
        provision_say(j->why, a->why);
        t->done = t->has_failed = true;
    }
    if ((a->state == GUEST_NONE && !t->done) || a->state == GUEST_UNKNOWN)
        t->left_at = now;
}

static const struct provision_found *found_of(const struct provision_survey *s,
                                              const struct vi_id *uuid)
{
    for (const struct provision_found *g = s->guest; g < s->guest + s->n_guests; g++)
        if (vi_id_equal(&g->uuid, uuid))
            return g;
    return NULL;
}

static void lose(struct provision_job *j, struct provision_item *t, const char *how)
{
    char name[HV_NAME_MAX];

    provision_node_name(j, t->number, name);
    snprintf(t->why, sizeof t->why, "it %s", how);
    snprintf(j->why, sizeof j->why, "%.63s %s", name, how);
    j->err = VI_EAGAIN;
    t->done = t->has_failed = true;
}

static void follow_departed(vi_time now, struct provision_job *j, const struct provision_survey *s)
{
    bool is_complete = !s->missing[0] && !s->absent[0];

    for (struct provision_item *t = j->item; t < j->item + j->n; t++) {
        const struct provision_found *g = found_of(s, &t->uuid);
        bool is_sought = !t->done && t->left_at && t->left_at <= j->search.began;

        if (is_sought && g && !g->in_transit) {
            /* Its migration doesn't count as time that it had for stopping. */
            if (!vi_id_equal(&t->host, &g->host))
                j->wave_since = now;
            t->host = g->host;
            t->left_at = 0;
        } else if (is_sought && !g && is_complete && j->kind == PROVISION_START) {
            lose(j, t, "was removed meanwhile");
        } else if (is_sought && !g && is_complete) {
            t->state = GUEST_NONE;
            t->done = true;
        }
    }
}

void provision_order_surveyed(struct provision *m, vi_time now, struct provision_job *j,
                              const struct provision_survey *s)
{
    if (j->phase == JOB_LOOKING)
        provision_look_surveyed(m, now, j, s);
    else
        follow_departed(now, j, s);
}

static void seek(struct provision *m, vi_time now, struct provision_job *j,
                 struct provision_item *t)
{
    if (now - t->left_at > PROVISION_SEEK_MOST)
        lose(j, t, "has migrated meanwhile, or was removed; try again");
    else
        provision_survey(m, now, j);
}

static void set(struct provision *m, vi_time now, struct provision_job *j, struct provision_item *t)
{
    struct provision_question q = {.ask = PROVISION_ASK_SET,
                                   .job = j->id,
                                   .guest = t->uuid,
                                   .env = j->env,
                                   .number = t->number,
                                   .committed = j->turn.has_come || j->turn.joins,
                                   .save = j->saves,
                                   .node_job = provision_node_job(j)};
    q.want = j->kind == PROVISION_START     ? WANT_RUN
             : j->kind == PROVISION_REMOVE  ? WANT_REMOVE
             : j->killing || discards(j, t) ? WANT_KILL
                                            : WANT_STOP;
    provision_job_put(m, now, j, t, &q);
}

/* A guest has not reached the wanted state in time: ends the job, or begins to destroy guests if
 * the order was to force it. */
static void too_late(struct provision *m, vi_time now, struct provision_job *j,
                     const struct provision_item *t)
{
    char name[HV_NAME_MAX], why[PROVISION_WHY + HV_NAME_MAX];
    if (j->kind == PROVISION_STOP && j->force && !j->killing) {
        j->killing = true;
        j->wave_since = now;
        return;
    }

    for (struct provision_item *late = j->item; late < j->item + j->n; late++)
        late->has_failed |= !late->done;
    provision_node_name(j, t->number, name);
    snprintf(why, sizeof why, "%.63s is %s%s%.100s%s", name, provision_state_word(t->state),
             t->why[0] ? ": " : "", t->why,
             j->kind == PROVISION_STOP && !j->force ? "; `--force` destroys it" : "");
    provision_job_over(m, j, VI_ETIMEDOUT, why);
}

/* Such a guest has powered off in time. */
static bool awaits_standby(vi_time now, const struct provision_item *t)
{
    return t->off_at && now - t->off_at < CONFIRM_MOST + PROVISION_LOOK_MOST;
}

static bool is_awaited(const struct provision_job *j, const struct provision_item *t)
{
    return !t->done && wave_of(j, t) == j->wave;
}

/* host: NULL for all. */
static unsigned open_questions(const struct provision_job *j, const struct vi_id *host)
{
    unsigned n = 0;

    for (const struct provision_item *t = j->item; t < j->item + j->n; t++)
        n += t->token && (!host || vi_id_equal(&t->host, host));
    return n;
}

/* All hosts get work at once, and each guest is ordered before another is asked for again. NULL:
 * none is due. */
static struct provision_item *next_to_ask(vi_time now, struct provision_job *j)
{
    struct provision_item *best = NULL;
    unsigned fewest = 0;

    for (struct provision_item *t = j->item; t < j->item + j->n; t++) {
        if (!is_awaited(j, t) || t->token || t->again > now)
            continue;

        unsigned open = open_questions(j, &t->host);
        if (!best || open < fewest || (open == fewest && t->again < best->again)) {
            best = t;
            fewest = open;
        }
    }
    return best;
}

void provision_order_tick(struct provision *m, vi_time now, struct provision_job *j)
{
    const struct provision_item *left = NULL;
    struct provision_item *t;
    if (j->kind == PROVISION_LOOK && j->force && !j->counted) {
        if (!(j->counted = provision_lock(m, now, j)))
            return;
        provision_order_look(now, j);
    }
    if (j->phase == JOB_LOOKING) {
        provision_look_tick(m, now, j);
        return;
    }

    while (open_questions(j, NULL) < PROVISION_AT_ONCE && (t = next_to_ask(now, j))) {
        t->again = now + 1; /* not twice in this tick */
        (t->left_at ? seek : set)(m, now, j, t);
    }

    for (t = j->item; t < j->item + j->n; t++)
        if (is_awaited(j, t) && (!left || !awaits_standby(now, t)))
            left = t;

    vi_time most = j->saves                     ? SAVE_MOST
                   : j->kind == PROVISION_START ? START_MOST
                                                : PROVISION_STOP_MOST;
    if (left && !awaits_standby(now, left) && now - j->wave_since > most)
        too_late(m, now, j, left);
    else if (!left)
        next_wave(m, now, j);
}
