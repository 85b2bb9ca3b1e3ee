/* The job part of the core (core.h), for jobs that list, start, stop or remove guests.
 *
 *   LOOKING  Every host that may have guests of the environment says which. If one doesn't answer,
 *            nobody knows what it has: that ends a REMOVE and a LOOK, and is mentioned otherwise.
 *   SETTING  Each guest's host is told what is wanted, until it is so. The head comes before the
 *            other guests when they start, and after them when they stop. Guests with a start
 *            order start before both.
 *
 * If a guest migrates meanwhile, the job looks again for its new host, and goes on there. No host
 * lists a recovered guest until somebody has chosen, so the job then deals with the originals. */
#include "peer/daemon/provision/core_internal.h"

#include <stdio.h>
#include <string.h>

#include "peer/base/fail.h"
#include "peer/base/phrases.h"
#include "peer/base/text.h"
#include "peer/common/keeper/order.h"

#define SOON         (300 * VI_MSEC) /* until the next question to the same host */
#define UNMADE_MOST  (2 * VI_MIN)    /* for a guest that Violin hasn't made to end */
#define LOOK_MOST    (8 * VI_SEC)    /* then a host counts as silent */
#define SEEK_MOST    (30 * VI_SEC)   /* for a guest that has left to be listed by another host */
#define READY_MOST   (4 * VI_SEC)  /* for a host that has just started, and seems to take no part */
#define CONFIRM_MOST (20 * VI_SEC) /* for a standby to learn of a stop */
#define START_MOST   (180 * VI_SEC) /* that guests may take to start */

/* A REMOVE ends a MAKE of the same environment: one that isn't committed is dropped, and one that
 * is committed stops waiting for its hosts. Returns false for jobs of other kinds. */
static bool gives_way(struct provision *m, vi_time now, struct provision_job *j)
{
    if (j->kind != PROVISION_MAKE)
        return false;
    if (j->phase == JOB_RUNNING) {
        provision_job_over(m, j, VI_ECANCELED, "the environment is being removed");
        return true;
    }
    provision_job_call_off(j, now, "the environment is being removed");
    return true;
}

/* A forced stop ends a start and a plain stop of the same environment. Returns since when its
 * guests have been asked to power off, or 0. */
static vi_time make_way_for_force(struct provision *m, const struct vi_id *env)
{
    vi_time asked_since = 0;

    for (struct provision_job *j = m->job; j < m->job + PROVISION_JOBS; j++) {
        bool is_in_the_way = j->used && j->phase != JOB_OVER && vi_id_equal(&j->env, env);
        bool is_plain_stop = j->kind == PROVISION_STOP && !j->force;
        if (!is_in_the_way || !(is_plain_stop || j->kind == PROVISION_START))
            continue;

        if (is_plain_stop && j->phase == JOB_SETTING)
            asked_since = j->wave_since;
        provision_job_over(m, j, VI_ECANCELED, "a stop with `--force` has taken over");
    }
    return asked_since;
}

static void choose_hosts(struct provision *m, struct provision_job *j)
{
    struct vi_id hosts[PROVISION_HOSTS];
    unsigned known = m->cfg.hooks.hosts(m->cfg.hooks.arg, &j->env, hosts, PROVISION_HOSTS);

    j->n_hosts = known;
    if (m->cfg.hooks.others)
        j->n_hosts +=
            m->cfg.hooks.others(m->cfg.hooks.arg, &j->env, hosts + known, PROVISION_HOSTS - known);
    for (unsigned i = 0; i < j->n_hosts; i++) {
        j->host[i].h.id = hosts[i];
        j->host[i].other = i >= known;
    }
}

void provision_order_look(struct provision *m, vi_time now, struct provision_job *j)
{
    memset(j->item, 0, sizeof j->item);
    memset(j->host, 0, sizeof j->host);
    j->n = 0;
    j->seeks = false;
    j->phase = JOB_LOOKING;
    j->since = j->began = now;
    choose_hosts(m, j);
}

int provision_order(struct provision *m, vi_time now, const struct vi_id *id,
                    const struct vi_id *env, const char *env_name, enum provision_kind kind,
                    bool force, unsigned least, const struct provision_spec *spec, char *why,
                    size_t cap)
{
    struct provision_job *j;
    bool way = kind == PROVISION_REMOVE; /* no job stands in the way */
    int err;
    for (unsigned i = 0; kind == PROVISION_REMOVE && i < PROVISION_JOBS; i++)
        if (m->job[i].used && m->job[i].phase != JOB_OVER && vi_id_equal(&m->job[i].env, env))
            way &= gives_way(m, now, &m->job[i]);

    vi_time asked_since = kind == PROVISION_STOP && force ? make_way_for_force(m, env) : 0;
    if (!(j = provision_job_place(m, env, way, why, cap, &err)))
        return err;
    m->due = now;
    j->used = true;
    j->kind = kind;
    j->id = *id;
    j->env = *env;
    snprintf(j->name, sizeof j->name, "%s", env_name);
    j->force = force;
    if (spec)
        j->spec = *spec;
    j->fresh = kind == PROVISION_LOOK && spec;
    j->least = least;
    j->asked_since = asked_since;
    provision_order_look(m, now, j);
    return 0;
}

void provision_order_partial(struct provision *m, const struct vi_id *id, const char *why)
{
    for (unsigned i = 0; i < PROVISION_JOBS; i++)
        if (m->job[i].used && vi_id_equal(&m->job[i].id, id)) {
            m->job[i].err = VI_ETIMEDOUT;
            provision_say(m->job[i].why, why);
        }
}

/* ---- looking ---- */

static bool is_done(const struct provision_job *j, enum provision_state s)
{
    switch (j->kind) {
    case PROVISION_START: return s == GUEST_RUNNING;
    case PROVISION_STOP: return s == GUEST_STOPPED || s == GUEST_NONE;
    default: return s == GUEST_NONE;
    }
}

static struct provision_item *item_of(struct provision_job *j, const struct vi_id *uuid)
{
    for (unsigned i = 0; i < j->n; i++)
        if (vi_id_equal(&j->item[i].uuid, uuid))
            return &j->item[i];
    return NULL;
}

static void plan_start(struct provision_item *t, const struct guest_start *start)
{
    t->start = *start;
    if (t->state == GUEST_RUNNING) {
        t->start.delay_s = 0;
    } else if (start->autostart == AUTOSTART_NO) {
        t->done = true;
        provision_say(t->why, "its autostart is off: `violin guest start` starts it");
    }
}

static void take(struct provision_job *j, const struct provision_job_host *h,
                 const struct provision_listed *l, vi_time now)
{
    struct provision_item *t = item_of(j, &l->uuid);
    bool is_news = t ? t->state == GUEST_UNKNOWN : j->n <= PROVISION_GUESTS;
    if (l->number < j->least || !is_news)
        return;
    if (!vi_id_is_zero(&j->confirmed) && !vi_id_equal(&l->uuid, &j->surplus[l->number]))
        return; /* nobody was asked about it */

    if (!t)
        t = &j->item[j->n++];
    t->uuid = l->uuid;
    t->number = l->number;
    t->head = l->number == 0; /* earlier releases forget the flag at a migration */
    t->host = h->h.id;
    t->placed = true;
    t->state = l->state;
    t->differs = j->fresh ? provision_differences(j, l) : 0;
    t->again = now;
    if (j->kind == PROVISION_START)
        plan_start(t, &l->start);
}

static void take_sought(struct provision_job *j, const struct provision_job_host *h,
                        const struct provision_listed *l, vi_time now)
{
    struct provision_item *t = item_of(j, &l->uuid);
    if (!t || !t->left_at || l->state == GUEST_UNKNOWN)
        return;

    /* Its migration doesn't count as time that it had for stopping. */
    if (!vi_id_equal(&t->host, &h->h.id))
        j->wave_since = now;
    t->host = h->h.id;
    t->left_at = 0;
    t->again = now;
}

static bool prepares_removal(const struct provision_job *j)
{
    return j->kind == PROVISION_REMOVE && !j->seeks;
}

/* Then it may be this host that is cut off, and that hasn't heard where a guest has migrated to. */
static bool misses_participant(const struct provision_job *j)
{
    for (const struct provision_job_host *h = j->host; h < j->host + j->n_hosts; h++)
        if (!h->other && (!h->listed || h->was_silent))
            return true;
    return false;
}

void provision_order_listed(struct provision *m, vi_time now, struct provision_job *j,
                            struct provision_job_host *h, int err, const struct provision_answer *a)
{
    h->token = 0;
    if (err) {
        bool may_answer_later =
            err == VI_ETIMEDOUT ? misses_participant(j) : now - j->since < READY_MOST;

        h->was_silent |= err == VI_ETIMEDOUT;
        h->refused = err == VI_EREFUSED;
        h->again = now + SOON;
        h->listed = h->other && !h->after && !may_answer_later;
        return;
    }
    if (h->was_silent && !h->other && !h->after)
        j->since = now; /* the link is back, so the others get their time again */
    if (a->state == GUEST_WAIT && prepares_removal(j)) {
        provision_job_over(m, j, VI_ESTATE, a->why);
        return;
    }
    for (unsigned i = 0; i < a->n; i++)
        (j->seeks ? take_sought : take)(j, h, &a->listed[i], now);
    h->has_snapshots |= a->state == LIST_HAS_SNAPSHOTS;
    if (a->state == LIST_WITHHOLDS)
        j->withholder = h->h.id;
    snprintf(h->unmade, sizeof h->unmade, "%.*s", (int)sizeof h->unmade - 1, a->why);
    h->listed = !a->more || a->n == 0;
    if (!h->listed)
        h->after = a->listed[a->n - 1].number + 1;
}

/* Any want asks also for the guests that are between two hosts. */
static enum guest_want purpose_of_list(const struct provision_job *j)
{
    if (prepares_removal(j))
        return WANT_REMOVE;
    return j->kind == PROVISION_START ? WANT_RUN : WANT_STOP;
}

static void look(struct provision *m, vi_time now, struct provision_job *j,
                 struct provision_job_host *h)
{
    struct provision_question q = {.ask = PROVISION_ASK_LIST,
                                   .job = j->id,
                                   .env = j->env,
                                   .number = h->after ? h->after : j->least,
                                   .committed = j->fresh || (prepares_removal(j) && j->force),
                                   .want = purpose_of_list(j)};
    struct provision_answer a;
    if (vi_id_equal(&h->h.id, &m->cfg.self)) {
        memset(&a, 0, sizeof a);
        provision_guest_asked(m, now, &m->cfg.self, &q, &a);
        provision_order_listed(m, now, j, h, 0, &a);
        return;
    }
    h->token = ++m->next_token;
    if (!provision_ask(m, &h->h.id, h->token, &q))
        h->token = 0;
}

static bool runs(const struct provision_item *t)
{
    return t->state != GUEST_STOPPED && t->state != GUEST_MADE && t->state != GUEST_MAKING;
}

static bool any_runs(const struct provision_job *j)
{
    for (unsigned i = 0; i < j->n; i++)
        if (runs(&j->item[i]))
            return true;
    return false;
}

/* Returns the running guest with the next higher number, or NULL. */
static const struct provision_item *next_running(const struct provision_job *j,
                                                 const struct provision_item *before)
{
    const struct provision_item *best = NULL;
    for (unsigned i = 0; i < j->n; i++) {
        const struct provision_item *t = &j->item[i];
        if (runs(t) && (!before || t->number > before->number) &&
            (!best || t->number < best->number))
            best = t;
    }
    return best;
}

const char *provision_host_name(const struct provision *m, const struct vi_id *host)
{
    return m->cfg.hooks.name ? m->cfg.hooks.name(m->cfg.hooks.arg, host) : "a host";
}

#define NAMED 3 /* running guests that the message names; it only counts the others */

static void they_run(struct provision *m, struct provision_job *j)
{
    char why[PROVISION_WHY], name[HV_NAME_MAX];
    unsigned n = 0;
    snprintf(why, sizeof why, "it has guests that run (");
    for (const struct provision_item *t = next_running(j, NULL); t; t = next_running(j, t)) {
        if (n++ >= NAMED)
            continue;
        provision_guest_name(j->name, t->number, name);
        vi_text_add(why, sizeof why, "%s%.24s", n > 1 ? ", " : "", name);
    }
    if (n > NAMED)
        vi_text_add(why, sizeof why, ", and %u more", n - NAMED);
    vi_text_add(why, sizeof why, "): use --force%s", j->least ? "" : ", or violin env stop first");
    provision_job_over(m, j, VI_ESTATE, why);
}

/* Such a guest would keep the environment after the others were removed. */
static struct provision_job_host *host_of_unmade(struct provision_job *j)
{
    for (unsigned i = 0; j->kind == PROVISION_REMOVE && !j->least && j->n && i < j->n_hosts; i++)
        if (j->host[i].unmade[0])
            return &j->host[i];
    return NULL;
}

/* It may be shutting down, so its host is asked again for a while. */
static void unmade_runs(struct provision *m, vi_time now, struct provision_job *j,
                        struct provision_job_host *h)
{
    bool waits = now - j->began < UNMADE_MOST;
    char why[PROVISION_WHY];

    snprintf(why, sizeof why, "%.40s runs on %.40s, and Violin hasn't made it: stop it; %s",
             h->unmade, provision_host_name(m, &h->h.id),
             waits ? "nothing is removed until then" : "nothing was removed");
    if (!waits) {
        provision_job_over(m, j, VI_ESTATE, why);
        return;
    }

    provision_say(j->why, why);
    j->since = now;
    h->listed = false;
    h->again = now + SOON;
}

static bool any_has_snapshots(const struct provision_job *j)
{
    for (unsigned i = 0; i < j->n_hosts; i++)
        if (j->host[i].has_snapshots)
            return true;
    return false;
}

static bool any_is_between_hosts(const struct provision_job *j)
{
    for (unsigned i = 0; i < j->n; i++)
        if (j->item[i].state == GUEST_UNKNOWN)
            return true;
    return false;
}

/* Only the host that has a guest can say what it is made of. */
static void await_arrival(struct provision *m, vi_time now, struct provision_job *j)
{
    vi_time began = j->began;
    if (now - began > SEEK_MOST) {
        provision_job_over(m, j, VI_ESTATE,
                           "a guest of it is migrating: see `violin handover list`");
        return;
    }

    provision_order_look(m, now, j);
    j->began = began;
    for (unsigned i = 0; i < j->n_hosts; i++)
        j->host[i].again = now + SOON;
}

/* Ends a job that has done all it can. A removal fails if it had to leave recovered guests alone,
 * and so does a job that has found no others. */
static void conclude(struct provision *m, struct provision_job *j)
{
    bool falls_short = !vi_id_is_zero(&j->withholder) && (j->kind == PROVISION_REMOVE || !j->n);

    if (!j->err && falls_short)
        j->err = vi_fail(VI_EREFUSED, j->why, sizeof j->why,
                         "%s, and the recovered guests on %.40s stay as they are until somebody "
                         "chooses: see `violin status`",
                         j->n ? "the originals are removed" : "no original is left",
                         provision_host_name(m, &j->withholder));
    provision_job_over(m, j, j->err, j->why);
}

static void all_listed(struct provision *m, vi_time now, struct provision_job *j)
{
    if (j->kind == PROVISION_LOOK && any_is_between_hosts(j))
        await_arrival(m, now, j);
    else if (j->kind == PROVISION_REMOVE && !j->force && any_has_snapshots(j))
        provision_job_over(m, j, VI_ESTATE,
                           "its guests have snapshots, which go with their disks: add `--force`");
    else if (j->kind == PROVISION_REMOVE && !j->force && any_runs(j))
        they_run(m, j);
    else if (host_of_unmade(j))
        unmade_runs(m, now, j, host_of_unmade(j));
    else if (j->kind == PROVISION_LOOK || (j->n == 0 && j->err))
        provision_job_over(m, j, j->err, j->why);
    else if (j->n == 0 && !vi_id_is_zero(&j->withholder))
        conclude(m, j);
    else if (j->n == 0 && j->kind != PROVISION_REMOVE)
        provision_job_over(
            m, j, VI_ENOTFOUND,
            "Violin has made no guest of it as a node; for others, use `violin guest` or `xl`");
    else {
        if (!j->err)
            j->why[0] = 0;
        j->phase = JOB_SETTING;
        j->wave = 0;
        j->wave_since = j->asked_since ? j->asked_since : now;
    }
}

static void give_up_on(struct provision *m, vi_time now, struct provision_job *j,
                       const struct provision_job_host *silent)
{
    bool ends = j->kind == PROVISION_REMOVE || j->kind == PROVISION_LOOK;
    char why[PROVISION_WHY];
    snprintf(why, sizeof why, "%.40s may have guests of it and %s%s",
             provision_host_name(m, &silent->h.id),
             silent->refused ? "refuses this host, or runs an older release" : "doesn't answer",
             ends ? ", so nothing was done; see `violin members`"
                  : "; its guests are left as they are");
    if (ends) {
        provision_job_over(m, j, VI_ETIMEDOUT, why);
        return;
    }

    provision_say(j->why, why);
    j->err = VI_ETIMEDOUT;
    all_listed(m, now, j);
}

static void looking(struct provision *m, vi_time now, struct provision_job *j)
{
    const struct provision_job_host *silent = NULL;
    unsigned asking = 0;
    for (unsigned i = 0; i < j->n_hosts; i++)
        asking += j->host[i].token != 0;
    for (unsigned i = 0; i < j->n_hosts; i++) {
        struct provision_job_host *h = &j->host[i];
        if (!h->listed && !h->token && h->again <= now && asking < PROVISION_AT_ONCE) {
            look(m, now, j, h);
            asking += h->token != 0;
        }
        if (j->phase == JOB_OVER) /* this host has answered at once */
            return;
        if (!h->listed && !(h->other && now - j->since > LOOK_MOST))
            silent = h;
    }
    if (silent && now - j->since <= LOOK_MOST)
        return;

    if (j->seeks)
        j->phase = JOB_SETTING;
    else if (silent)
        give_up_on(m, now, j, silent);
    else
        all_listed(m, now, j);
}

/* ---- setting ---- */

static unsigned wave_of(const struct provision_job *j, const struct provision_item *t)
{
    return j->kind == PROVISION_START ? guest_start_rank(&t->start, 0, t->head) : t->head;
}

static void next_wave(struct provision *m, vi_time now, struct provision_job *j)
{
    unsigned next = START_RANK_NONE;

    for (const struct provision_item *t = j->item; t < j->item + j->n; t++)
        if (!t->done && wave_of(j, t) < next)
            next = wave_of(j, t);

    if (next == START_RANK_NONE) {
        conclude(m, j);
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

    provision_guest_name(j->name, t->number, name);
    snprintf(j->why, sizeof j->why,
             "%.40s is off, but " PHRASE_STOP_UNCONFIRMED ", so a failover may start it", name);
}

void provision_order_answered(struct provision *m, vi_time now, struct provision_job *j,
                              struct provision_item *t, const struct provision_answer *a)
{
    (void)m;
    t->done = is_done(j, a->state);
    t->again = now + SOON;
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
        t->done = true;
    }
    if ((a->state == GUEST_NONE && !t->done) || a->state == GUEST_UNKNOWN)
        t->left_at = now;
}

/* For a moment, neither of a migration's hosts lists the guest. */
static void seek(struct provision *m, vi_time now, struct provision_job *j,
                 struct provision_item *t)
{
    if (now - t->left_at > SEEK_MOST) {
        provision_say(t->why, "it has migrated meanwhile, or was removed; try again");
        j->err = VI_EAGAIN;
        provision_say(j->why, "a guest has migrated meanwhile, or was removed; try again");
        t->done = true;
        return;
    }

    memset(j->host, 0, sizeof j->host);
    choose_hosts(m, j);
    j->seeks = true;
    j->phase = JOB_LOOKING;
    j->since = now;
    t->again = now + VI_SEC;
}

static void set(struct provision *m, vi_time now, struct provision_job *j, struct provision_item *t)
{
    struct provision_question q = {.ask = PROVISION_ASK_SET,
                                   .job = j->id,
                                   .guest = t->uuid,
                                   .env = j->env,
                                   .number = t->number};
    q.want = j->kind == PROVISION_START    ? WANT_RUN
             : j->kind == PROVISION_REMOVE ? WANT_REMOVE
             : j->killing                  ? WANT_KILL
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
    provision_guest_name(j->name, t->number, name);
    snprintf(why, sizeof why, "%.63s is %s%s%.100s%s", name, provision_state_word(t->state),
             t->why[0] ? ": " : "", t->why,
             j->kind == PROVISION_STOP && !j->force ? "; `--force` destroys it" : "");
    provision_job_over(m, j, VI_ETIMEDOUT, why);
}

/* Such a guest has powered off in time. */
static bool awaits_standby(vi_time now, const struct provision_item *t)
{
    return t->off_at && now - t->off_at < CONFIRM_MOST + LOOK_MOST;
}

void provision_order_tick(struct provision *m, vi_time now, struct provision_job *j)
{
    const struct provision_item *left = NULL;
    unsigned asking = 0;
    if (j->kind == PROVISION_LOOK && j->force && !j->counted) {
        if (!(j->counted = provision_lock(m, now, j)))
            return;
        provision_order_look(m, now, j);
    }
    if (j->phase == JOB_LOOKING) {
        looking(m, now, j);
        return;
    }
    for (unsigned i = 0; i < j->n; i++)
        asking += j->item[i].token != 0;
    for (unsigned i = 0; i < j->n; i++) {
        struct provision_item *t = &j->item[i];
        if (t->done || wave_of(j, t) != j->wave)
            continue;
        if (!t->token && t->again <= now && asking < PROVISION_AT_ONCE) {
            (t->left_at ? seek : set)(m, now, j, t);
            asking += t->token != 0;
        }
        if (!t->done && (!left || !awaits_standby(now, t)))
            left = t;
    }
    if (left && !awaits_standby(now, left) &&
        now - j->wave_since > (j->kind == PROVISION_START ? START_MOST : PROVISION_STOP_MOST))
        too_late(m, now, j, left);
    else if (!left)
        next_wave(m, now, j);
}
