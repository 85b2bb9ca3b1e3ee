/* The job part of the core (core.h), for jobs that make guests.
 *
 *   WAITING   For the turn of an environment with a `run-time`: place/core_turn.c.
 *   PLACING   Finds a host for each guest, which leases room to it. A host that refuses isn't asked
 *             again.
 *   MAKING    PLANNED is written. Every host makes its guest and leaves it paused.
 *   RUNNING   COMMITTED is written. Every host starts its guest, or makes it again if it is lost.
 *   DROPPING  Nothing was committed. Every host is told to forget its guest. If the job has
 *             failed in another domain, or gives its turn's place back, PLACING follows again. */
#include "peer/daemon/provision/core_internal.h"

#include <stdio.h>
#include <string.h>

#include "peer/base/fail.h"

#define LATER       (2 * VI_SEC)  /* until a host is asked again that is silent or has a problem */
#define RENEW       (15 * VI_SEC) /* of a lease, while other guests wait for theirs */
#define REMIND      (5 * VI_SEC)  /* a host abroad of a guest that is made: it can't ask the job */
#define RETURN_MOST (10 * VI_MIN) /* for a host with a committed guest, which may be rebooting */
#define DROP_MOST   (30 * VI_SEC) /* then the other hosts find out by themselves */

/* ---- jobs ---- */

vi_time provision_rest(const struct provision_job *j, vi_time now)
{
    vi_time since = j->wave_since > j->since ? j->wave_since : j->since;

    /* Twice as often as usual, since the job's operation polls, too. */
    return vi_poll_rest((now - since) / 2, PROVISION_BUSY_EVERY);
}

void provision_job_forget(struct provision *m, struct provision_job *j)
{
    if (j->written && m->cfg.hooks.forget(m->cfg.hooks.arg, PROVISION_RECORD_JOB, &j->id) == 0)
        j->written = false;
}

void provision_job_over(struct provision *m, struct provision_job *j, int err, const char *why)
{
    struct provision_effect *fx = provision_push(m, PROVISION_FX_OVER);
    provision_unlock(m, j);
    provision_turn_end(m, j);
    provision_deposit_end(m, j);
    j->err = err;
    provision_note_outcome(m, j);
    provision_job_forget(m, j);
    provision_fault(m, "envmake.job.over");
    j->phase = JOB_OVER;
    j->away.retries = false;
    if (why != j->why)
        provision_say(j->why, why);
    if (!fx)
        return;
    fx->id = j->id;
    fx->env = j->env;
    fx->job = j->kind;
    fx->fresh = j->kind == PROVISION_MAKE && j->fresh;
    fx->err = err;
    provision_say(fx->text, j->why);
}

int provision_job_write(struct provision *m, struct provision_job *j)
{
    uint8_t b[PROVISION_RECORD_MAX];
    int n = provision_job_encode(j, b, sizeof b);
    j->turn.is_noted = j->phase == JOB_WAITING;
    j->written = true; /* even a write that fails may have reached the disk */
    return n < 0 ? n
                 : m->cfg.hooks.save(m->cfg.hooks.arg, PROVISION_RECORD_JOB, &j->id, b, (size_t)n);
}

static void ask_all_again(struct provision_job *j, vi_time now)
{
    for (unsigned i = 0; i < j->n; i++) {
        struct provision_item *t = &j->item[i];
        t->done = false;
        t->remake = false;
        t->token = 0;
        t->again = now;
        t->since = 0;
    }
}

static void give_up(struct provision_job *j, vi_time now, const char *why)
{
    char text[PROVISION_WHY];
    /* Copied first, because why may point into the job. */
    snprintf(text, sizeof text, "%.*s", (int)sizeof text - 1, why);
    if (j->phase == JOB_DROPPING)
        return;
    provision_say(j->why, text);
    provision_domain_failed(j);
    j->phase = JOB_DROPPING;
    j->since = now;
    ask_all_again(j, now);
    for (unsigned i = 0; i < j->n; i++)
        j->item[i].done = !j->item[i].placed;
}

void provision_job_call_off(struct provision_job *j, vi_time now, const char *why)
{
    if (j->away.retries)
        provision_say(j->why, why);
    j->away.stage = AWAY_NOT;
    j->away.retries = false;
    give_up(j, now, why);
}

int provision_job_begin(struct provision *m, vi_time now, struct provision_job *j,
                        const struct vi_id *id, const struct vi_id *env, const char *env_name,
                        char *why, size_t cap)
{
    struct hv_description d;

    j->kind = PROVISION_MAKE;
    j->phase = JOB_PLACING;
    j->id = *id;
    j->env = *env;
    snprintf(j->name, sizeof j->name, "%s", env_name);
    j->spec.cluster = j->spec.cloud; /* the longer description, until the census tells */
    for (unsigned i = 0; i < j->n; i++) {
        int err = provision_describe(&j->spec, id, env, env_name, j->item[i].number, &d);
        if (err)
            return vi_fail(err, why, cap,
                           "the guests' description is too long: use a shorter command line, or "
                           "fewer images and disks");
        j->item[i].uuid = d.uuid;
    }
    if (j->n && provision_job_write(m, j))
        return vi_fail(
            VI_EIO, why, cap,
            "this host can't note in its state folder what is to be made: is the disk full?");

    j->used = true;
    m->due = j->since = j->began = now;
    provision_fault(m, "envmake.job.begun");
    return 0;
}

int provision_begin(struct provision *m, vi_time now, const struct vi_id *id,
                    const struct vi_id *env, const char *env_name,
                    const struct provision_spec *spec, unsigned first, unsigned guests, bool head,
                    const struct vi_id *head_host, bool fresh, char *why, size_t cap)
{
    struct provision_job *j;
    int err = provision_spec_check(spec, why, cap);
    if (!err && (first < 1 || guests > PROVISION_GUESTS || first + guests > PROVISION_GUESTS + 1 ||
                 guests + head == 0))
        err = vi_fail(VI_EINVAL, why, cap,
                      "an environment can have 1 to %d guests, with numbers from 1 to %d",
                      PROVISION_GUESTS, PROVISION_GUESTS);
    if (err || !(j = provision_job_place(m, env, false, why, cap, &err)))
        return err;

    j->spec = *spec;
    j->fresh = fresh;
    for (unsigned i = 0; i < guests + head; i++) {
        struct provision_item *t = &j->item[j->n++];
        t->head = head && i == 0;
        t->number = t->head ? 0 : first + i - head;
        if ((t->head || !head) && head_host && !vi_id_is_zero(head_host)) {
            t->host = *head_host;
            t->placed = t->fixed = true;
        }
    }
    return provision_job_begin(m, now, j, id, env, env_name, why, cap);
}

/* ---- asking ---- */

static void answered(struct provision *m, vi_time now, struct provision_job *j,
                     struct provision_item *t, int err, const struct provision_answer *a);

void provision_job_put(struct provision *m, vi_time now, struct provision_job *j,
                       struct provision_item *t, const struct provision_question *q)
{
    struct provision_answer a;
    if (vi_id_equal(&t->host, &m->cfg.self)) {
        memset(&a, 0, sizeof a);
        provision_guest_asked(m, now, &m->cfg.self, q, &a);
        answered(m, now, j, t, 0, &a);
        return;
    }
    t->token = ++m->next_token;
    if (!provision_ask(m, &t->host, t->token, q)) {
        t->token = 0;
        t->again = now + provision_rest(j, now);
    }
}

static void ask(struct provision *m, vi_time now, struct provision_job *j, struct provision_item *t)
{
    static const enum provision_ask by_phase[] = {[JOB_PLACING] = PROVISION_ASK_LEASE,
                                                  [JOB_MAKING] = PROVISION_ASK_MAKE,
                                                  [JOB_RUNNING] = PROVISION_ASK_RUN,
                                                  [JOB_DROPPING] = PROVISION_ASK_DROP};
    struct provision_question q = {.ask = by_phase[j->phase],
                                   .job = j->id,
                                   .guest = t->uuid,
                                   .env = j->env,
                                   .number = t->number,
                                   .head = t->head};
    struct hv_description d;
    uint8_t b[HV_DESCRIPTION_MAX];
    int n;
    if (t->remake && !t->cleared)
        return;
    if (t->remake) {
        q.ask = PROVISION_ASK_MAKE;
        q.committed = true;
    }
    if (q.ask == PROVISION_ASK_LEASE || q.ask == PROVISION_ASK_MAKE) {
        n = provision_describe(&j->spec, &j->id, &j->env, j->name, t->number, &d)
                ? VI_EINVAL
                : hv_description_encode(&d, b, sizeof b);
        if (n < 0)
            return; /* can't happen: provision_begin() has tried it */
        q.description = b;
        q.len = (size_t)n;
        provision_disks_of_spec(&j->spec, &q.disks);
        q.cloud = j->spec.cloud;
    }
    provision_job_put(m, now, j, t, &q);
}

/* ---- answers ---- */

/* A committed guest isn't made again abroad, where that would evade the limits. Nor does the job
 * wait for ever for a host that is gone. The other guests run, so the environment
 * stays. */
static void lose(struct provision_job *j, struct provision_item *t, const char *what)
{
    char name[HV_NAME_MAX];

    provision_guest_name(j->name, t->number, name);
    snprintf(j->why, sizeof j->why,
             "%.40s: its host %.40s; `violin env resize` makes missing guests", name, what);
    j->err = VI_ESTATE;
    j->fresh = false;
    t->done = true;
}

static bool is_revoked(const struct provision *m, const struct vi_id *host)
{
    return m->cfg.hooks.is_revoked && m->cfg.hooks.is_revoked(m->cfg.hooks.arg, host);
}

static void unanswered(struct provision *m, vi_time now, struct provision_job *j,
                       struct provision_item *t)
{
    t->since = t->since ? t->since : now;
    t->again = now + LATER;
    t->cleared = false;
    provision_say(t->why, "its host doesn't answer");
    if (now - t->since < PROVISION_NO_ANSWER)
        return;
    if (j->phase == JOB_PLACING)
        provision_place_refused(j, t, "its host doesn't answer");
    else if (j->phase == JOB_MAKING)
        give_up(j, now, "a host that is to make a guest doesn't answer any more");
    else if (j->phase == JOB_MOVING)
        provision_start_answered(now, t, GUEST_REFUSED);
    else if (j->phase == JOB_RUNNING && now - t->since > PROVISION_GIVEN_UP &&
             provision_is_abroad(m, &t->host))
        lose(j, t, "in another domain doesn't answer");
    else if (j->phase == JOB_RUNNING && is_revoked(m, &t->host))
        lose(j, t, "was revoked");
    else if (j->phase == JOB_RUNNING && now - t->since > RETURN_MOST)
        lose(j, t, "doesn't answer any more");
}

static void fail(struct provision_job *j, vi_time now, const struct provision_item *t,
                 const char *why)
{
    char name[HV_NAME_MAX], text[PROVISION_WHY + HV_NAME_MAX];
    provision_guest_name(j->name, t->number, name);
    snprintf(text, sizeof text, "%.63s: %.155s", name, why);
    give_up(j, now, text);
}

static void placing(struct provision_job *j, vi_time now, struct provision_item *t,
                    const struct provision_answer *a)
{
    t->again = now + provision_rest(j, now);
    t->done = a->state == GUEST_LEASED;
    if (a->state == GUEST_FETCHING && now - j->began < PROVISION_FETCH_MOST)
        j->since = now; /* PROVISION_PLACING_MOST begins anew */
    if (t->done) {
        t->again = now + RENEW;
        t->why[0] = '\0';
    } else if (a->state == GUEST_REFUSED || a->state == GUEST_FAILED || a->state == GUEST_NONE)
        provision_place_refused(j, t, a->why);
    else if (a->state != GUEST_CHECKING && a->state != GUEST_FETCHING)
        fail(j, now, t, "its host has a guest with that UUID already");
}

static void making(struct provision_job *j, vi_time now, struct provision_item *t,
                   const struct provision_answer *a)
{
    t->done = a->state == GUEST_MADE;
    t->again = now + (t->done ? REMIND : provision_rest(j, now));
    if (a->state == GUEST_NONE)
        fail(j, now, t, "another command has removed it, or its host was restarted meanwhile");
    else if (a->state == GUEST_FAILED || a->state == GUEST_REFUSED) {
        fail(j, now, t, a->why[0] ? a->why : "its host could not make it");
        if (!t->head)
            provision_return_place(j, &t->host, PLACE_FAILED);
    }
}

static void running(struct provision *m, struct provision_job *j, vi_time now,
                    struct provision_item *t, const struct provision_answer *a)
{
    t->again = now + (a->why[0] ? LATER : provision_rest(j, now));
    /* If it has stopped or migrated since, it did run, and somebody else wanted the change. */
    t->done = a->state == GUEST_RUNNING || a->state == GUEST_STOPPING ||
              a->state == GUEST_STOPPED || a->state == GUEST_MOVING;
    t->remake = a->state == GUEST_NONE || a->state == GUEST_FAILED || a->state == GUEST_MAKING ||
                a->state == GUEST_COPYING || a->state == GUEST_REFUSED;
    t->cleared = a->state == GUEST_MAKING || a->state == GUEST_COPYING;
    if (!t->remake || !provision_is_abroad(m, &t->host))
        return;

    t->remake = false;
    if (!t->cleared)
        lose(j, t, "in another domain has lost it");
}

static void answered(struct provision *m, vi_time now, struct provision_job *j,
                     struct provision_item *t, int err, const struct provision_answer *a)
{
    static const struct provision_answer no_right = {
        .state = GUEST_REFUSED, .why = "a guest's host refuses this host: see `violin cert`"};

    t->token = 0;
    /* A host that has just started refuses members that it doesn't know yet. */
    if (err == VI_EREFUSED && j->phase == JOB_SETTING && t->since &&
        now - t->since > PROVISION_SILENT) {
        a = &no_right;
    } else if (err) {
        unanswered(m, now, j, t);
        return;
    }
    t->since = 0;
    t->state = a->state;
    provision_say(t->why, a->why);
    switch (j->phase) {
    case JOB_PLACING: placing(j, now, t, a); break;
    case JOB_MAKING: making(j, now, t, a); break;
    case JOB_RUNNING: running(m, j, now, t, a); break;
    case JOB_DROPPING:
        t->again = now + provision_rest(j, now);
        t->done = a->state == GUEST_NONE || a->state == GUEST_REFUSED || a->state == GUEST_FAILED;
        break;
    case JOB_MOVING: provision_start_answered(now, t, a->state); break;
    default: provision_order_answered(m, now, j, t, a); break;
    }
}

void provision_job_answered(struct provision *m, vi_time now, uint64_t token, int err,
                            const struct provision_answer *a)
{
    for (struct provision_job *j = m->jobs; j; j = j->next) {
        bool works = j->used && j->phase != JOB_OVER && j->phase != JOB_DROPPING;
        if (works && j->deputy.token == token)
            provision_deposit_answered(m, now, j, err, a);
        if (works && j->lock.token == token)
            provision_lock_answered(now, j, err, a);
        for (unsigned k = 0; works && k < PROVISION_AT_ONCE; k++)
            if (j->census.visit[k].token == token)
                provision_census_answered(m, now, j, &j->census.visit[k], err, a);
        for (unsigned k = 0; j->used && j->phase != JOB_OVER && k < j->n; k++)
            if (j->item[k].token == token) {
                answered(m, now, j, &j->item[k], err, a);
                return;
            }
        for (unsigned k = 0; j->used && j->phase == JOB_LOOKING && k < j->n_hosts; k++)
            if (j->host[k].token == token) {
                provision_order_listed(m, now, j, &j->host[k], err, a);
                return;
            }
    }
}

/* Presumed abort: a job that isn't known was never committed, or is complete. */
void provision_job_what(struct provision *m, const struct provision_question *q,
                        struct provision_answer *a)
{
    a->state = GUEST_UNKNOWN;
    for (const struct provision_job *j = m->jobs; j; j = j->next) {
        if (j->used && vi_id_equal(&j->id, &q->job))
            a->state = j->phase == JOB_RUNNING                             ? GUEST_COMMITTED
                       : j->phase == JOB_PLACING || j->phase == JOB_MAKING ? GUEST_WAIT
                                                                           : GUEST_UNKNOWN;
    }
}

/* ---- phases ---- */

/* Returns a host that has refused a node, or NULL. */
static const struct vi_id *refuser_of(const struct provision_job *j)
{
    for (const struct provision_job_host *h = j->host; h < j->host + j->n_hosts; h++)
        if (h->refused)
            return &h->h.id;
    return NULL;
}

static void find_places(struct provision *m, vi_time now, struct provision_job *j)
{
    char why[PROVISION_WHY];
    int err = provision_place(m, now, j, why);

    if (err && err != VI_EAGAIN) {
        give_up(j, now, why);
        if (!j->item[0].head || j->item[0].placed)
            provision_return_place(j, refuser_of(j), PLACE_REFUSED);
    } else if (now - j->since > PROVISION_PLACING_MOST) {
        give_up(j, now, "the hosts didn't say in time whether they have room");
    }
}

/* Takes the outcome of a census. What it finds is no fault of the nodes' domain. */
static bool may_go_on(struct provision_job *j, vi_time now, int err)
{
    if (err && err != VI_EAGAIN)
        provision_job_call_off(j, now, j->why);
    return !err;
}

void provision_job_anew(vi_time now, struct provision_job *j)
{
    for (struct provision_item *t = j->item; t < j->item + j->n; t++) {
        struct provision_item anew = {.uuid = t->uuid, .number = t->number, .head = t->head};

        anew.placed = anew.fixed = t->fixed;
        if (t->fixed)
            anew.host = t->host;
        *t = anew;
    }
    j->phase = JOB_PLACING;
    j->since = now;
    j->n_hosts = 0;
    j->counted = false; /* another job may have had the lock meanwhile */
    provision_census_reset(j);
    j->away.retries = false;
    j->turn.has_come = false;
    j->why[0] = '\0';
}

/* A silent host may still have a paused guest, which must not be made a second time. */
static void dropped(struct provision *m, vi_time now, struct provision_job *j)
{
    bool may_be_left = false;

    for (unsigned i = 0; i < j->n; i++)
        may_be_left |= j->away.has_made && !j->item[i].done;
    if (!j->away.retries || may_be_left) {
        provision_job_over(m, j, VI_EREFUSED, j->why);
        return;
    }

    provision_job_anew(now, j);
    provision_fault(m, "envmake.job.anew");
}

static void next_phase(struct provision *m, vi_time now, struct provision_job *j)
{
    for (unsigned i = 0; i < j->n; i++)
        if (!j->item[i].done)
            return;
    if (j->phase == JOB_RUNNING || (j->phase == JOB_PLACING && j->n == 0)) {
        provision_job_forget(m, j);
        if (j->err || !provision_trim(now, j))
            provision_job_over(m, j, j->err, j->err ? j->why : "");
        return;
    }
    if (j->phase == JOB_DROPPING) {
        dropped(m, now, j);
        return;
    }
    if (j->phase == JOB_MAKING && !may_go_on(j, now, provision_may_commit(m, now, j)))
        return;
    if (j->phase == JOB_MAKING && j->away.site.kind == SITE_ROOMIER)
        m->cfg.hooks.made_abroad(m->cfg.hooks.arg, &j->id, &j->env, j->away.site.domain,
                                 provision_count_nodes(j) * j->spec.vcpus);
    provision_fault(m, j->phase == JOB_PLACING ? "envmake.job.leased" : "envmake.job.made");
    j->phase = j->phase == JOB_PLACING ? JOB_MAKING : JOB_RUNNING;
    if (provision_job_write(m, j)) {
        provision_job_call_off(
            j, now,
            "this host can't note in its state folder what is to be made: is the disk full?");
        return;
    }
    provision_fault(m, j->phase == JOB_MAKING ? "envmake.job.planned" : "envmake.job.committed");
    provision_census_reset(j);
    if (j->phase == JOB_RUNNING)
        provision_unlock(m, j);
    ask_all_again(j, now);
}

/* A new environment, and each one after a restart, is open only when its bridge is ready. */
bool provision_has_lost_env(const struct provision *m, vi_time now, const struct provision_job *j)
{
    return now - j->since > PROVISION_NO_ANSWER &&
           !m->cfg.hooks.env_open(m->cfg.hooks.arg, &j->env);
}

/* A host that has restarted removes a guest only after PROVISION_TERM. A new environment can't go
 * before that, and only the job's record carries its removal over another restart. */
static vi_time drop_patience(const struct provision_job *j)
{
    for (const struct provision_item *t = j->item; j->fresh && t < j->item + j->n; t++)
        if (!t->done && t->state == GUEST_DROPPING)
            return PROVISION_TERM + DROP_MOST;
    return DROP_MOST;
}

/* Are guests that are done asked for again, so that their hosts keep them? */
static bool renews(const struct provision_job *j)
{
    return j->phase == JOB_PLACING || (j->phase == JOB_MAKING && j->away.stage == AWAY_FOUND);
}

static void tick(struct provision *m, vi_time now, struct provision_job *j)
{
    unsigned asking = 0;
    if (j->phase == JOB_PLACING && !j->lock.n && provision_terms_of(m, j).most_vcpus &&
        provision_is_lock_in_use(m, j))
        return;
    if ((j->phase == JOB_PLACING || j->phase == JOB_MAKING) && !provision_lock(m, now, j))
        return;
    if (j->phase == JOB_PLACING && !j->counted &&
        (!may_go_on(j, now, provision_find_missing(m, now, j)) || provision_awaits_turn(m, now, j)))
        return;
    if (j->phase == JOB_DROPPING && j->turn.is_noted && !j->away.retries)
        (void)provision_job_write(m, j); /* or a restart would let it wait again */
    if (j->phase == JOB_RUNNING)
        provision_clear_remakes(m, now, j);
    if (j->phase == JOB_PLACING && provision_has_lost_env(m, now, j))
        provision_job_call_off(j, now, "the environment was removed meanwhile");
    if (j->phase == JOB_PLACING)
        find_places(m, now, j);
    if (j->phase == JOB_RUNNING && provision_has_lost_env(m, now, j)) {
        provision_job_over(m, j, VI_ENOTFOUND, "the environment was removed meanwhile");
        return;
    }
    for (unsigned i = 0; i < j->n; i++)
        asking += j->item[i].token != 0;
    for (unsigned i = 0; i < j->n && asking < PROVISION_AT_ONCE; i++) {
        struct provision_item *t = &j->item[i];
        enum provision_job_phase before = j->phase;
        if ((t->done && !renews(j)) || t->token || !t->placed || t->again > now)
            continue;
        ask(m, now, j, t);
        asking += t->token != 0;
        if (j->phase != before)
            return;
    }
    if (j->phase == JOB_DROPPING && now - j->since > drop_patience(j))
        dropped(m, now, j);
    else
        next_phase(m, now, j);
}

void provision_job_tick(struct provision *m, vi_time now)
{
    for (struct provision_job *j = m->jobs; j; j = j->next) {
        if (j->used && j->phase == JOB_OVER)
            provision_job_forget(m, j);
        else if (j->used)
            provision_turn_tick(m, now, j);
        if (!j->used || j->is_queued || j->phase == JOB_OVER || j->phase == JOB_WAITING)
            continue;
        if (j->kind == PROVISION_START && !provision_may_count(m, now, j))
            continue;
        if (j->kind == PROVISION_RESERVE)
            provision_reserve_tick(m, now, j);
        else if (j->phase == JOB_LOOKING || j->phase == JOB_SETTING)
            provision_order_tick(m, now, j);
        else if (j->phase == JOB_MOVING)
            provision_start_tick(m, now, j);
        else
            tick(m, now, j);
    }
}

/* ---- shown ---- */

static const char *phase_word(const struct provision_job *j)
{
    switch (j->phase) {
    case JOB_WAITING: return "waiting";
    case JOB_PLACING: return "placing";
    case JOB_MAKING: return "making";
    case JOB_RUNNING: return "starting";
    case JOB_DROPPING: return "dropping";
    case JOB_LOOKING: return "looking";
    case JOB_MOVING: return j->start.stage == START_MIGRATING ? "moving" : "placing";
    case JOB_SETTING: return "working";
    case JOB_OVER: break;
    }
    return j->err ? "failed" : "done";
}

/* Guests were made from it, or all are as a file says that is being applied. */
static bool spec_holds(const struct provision_job *j)
{
    bool holds = j->kind == PROVISION_MAKE ? !j->least : j->kind == PROVISION_LOOK && j->force;

    for (unsigned i = 0; i < j->n; i++)
        holds &= !j->item[i].differs;
    return holds && j->n && j->spec.vcpus && !j->err;
}

static void show(const struct provision_job *j, struct provision_job_view *out)
{
    memset(out, 0, sizeof *out);
    out->id = j->id;
    out->env = j->env;
    out->kind = j->kind;
    out->phase = phase_word(j);
    memcpy(out->env_name, j->name, sizeof out->env_name);
    memcpy(out->why, j->why, sizeof out->why);
    out->over = j->phase == JOB_OVER;
    out->committed = j->phase == JOB_RUNNING;
    out->until_s = j->phase == JOB_WAITING ? j->turn.verdict.is.until_s : 0;
    if (j->phase == JOB_WAITING && j->turn.request.kind == TURN_WISH_NONE) {
        out->held.nodes = j->start.nodes;
        out->held.vcpus = j->start.vcpus;
        out->held.numbers = j->start.numbers;
        out->held.job = j->turn.job;
        out->held.since = j->turn.since;
    }
    out->err = j->err;
    out->part = j->least > 0;
    out->is_own_fault = j->is_own_fault || j->err == VI_ECANCELED;
    out->has_list = provision_has_list(&j->nodes);
    out->template = spec_holds(j) ? &j->spec : NULL;
    for (unsigned i = 0; !j->force && i <= PROVISION_GUESTS; i++)
        out->surplus[i] = !vi_id_is_zero(&j->surplus[i]);
    for (unsigned i = 0; i <= PROVISION_GUESTS; i++)
        provision_node_name(j, i, out->node_name[i]);
    out->surplus_id = j->surplus_id;
    out->withholder = j->withholder;
    out->misses_node = j->misses_node;
    out->site = j->away.site;
    out->n = j->kind == PROVISION_MAKE && !j->counted ? 0 : j->n;
    for (unsigned i = 0; i < out->n; i++) {
        const struct provision_item *t = &j->item[i];
        struct provision_item_view *v = &out->item[i];
        v->number = t->number;
        v->head = t->head;
        v->placed = t->placed;
        v->differs = t->differs;
        v->failed = t->has_failed;
        v->done = (t->done && !t->has_failed) || (out->over && !out->err);
        v->uuid = t->uuid;
        v->host = t->host;
        v->state = !t->placed ? (t->has_failed ? "missing" : "to be placed")
                   : t->state == GUEST_NONE && j->phase == JOB_PLACING ? "to be asked"
                   : provision_item_is_saved(t)                        ? "saved"
                                                : provision_state_word(t->state);
        v->why = provision_item_is_saved(t) ? "" : t->why;
        out->done += v->done;
    }
}

struct provision_job *provision_job_of(const struct provision *m, const struct vi_id *id)
{
    struct provision_job *j = m->jobs;

    while (j && !(j->used && vi_id_equal(&j->id, id)))
        j = j->next;
    return j;
}

bool provision_find_job(const struct provision *m, const struct vi_id *id,
                        struct provision_job_view *out)
{
    const struct provision_job *j = provision_job_of(m, id);

    if (j)
        show(j, out);
    return j != NULL;
}

int provision_cancel(struct provision *m, vi_time now, const struct vi_id *id)
{
    static const char why[] = "an operator has cancelled it";
    struct provision_job *j = provision_job_of(m, id);
    bool is_unbegun = j && ((j->is_queued && j->phase == JOB_PLACING) ||
                            (j->kind == PROVISION_START && j->phase == JOB_LOOKING));

    if (is_unbegun || (j && (j->phase == JOB_WAITING || j->phase == JOB_MOVING)))
        provision_job_over(m, j, VI_ECANCELED, why);
    else if (j && j->kind == PROVISION_MAKE &&
             (j->phase == JOB_PLACING || j->phase == JOB_MAKING || j->away.retries))
        provision_job_call_off(j, now, why);
    else
        return VI_EEXPIRED;
    m->due = now;
    return 0;
}

bool provision_job_next(const struct provision *m, unsigned *pos, struct provision_job_view *out)
{
    unsigned at = 0;

    for (const struct provision_job *j = m->jobs; j; j = j->next)
        if (at++ >= *pos && j->used) {
            *pos = at;
            show(j, out);
            return true;
        }
    return false;
}
