/* What jobs and guests of the core (core.h) share: effects, questions, answers and records. */
#include "peer/daemon/provision/core_internal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/err.h"

struct provision *provision_new(const struct provision_config *cfg)
{
    struct provision *m = calloc(1, sizeof *m);
    if (m)
        m->cfg = *cfg;
    return m;
}

void provision_free(struct provision *m)
{
    while (m && m->jobs) {
        struct provision_job *j = m->jobs;

        m->jobs = j->next;
        free(j);
    }
    if (m)
        provision_deposits_free(m);
    free(m);
}

void provision_say(char out[PROVISION_WHY], const char *text)
{
    snprintf(out, PROVISION_WHY, "%s", text ? text : "");
}

void provision_fault(struct provision *m, const char *name)
{
    if (m->cfg.hooks.fault)
        m->cfg.hooks.fault(m->cfg.hooks.arg, name);
}

struct provision_effect *provision_push(struct provision *m, enum provision_effect_kind kind)
{
    struct provision_effect *fx = queue_push(&m->effects, "provision");
    if (!fx)
        return NULL;

    memset(fx, 0, sizeof *fx);
    fx->kind = kind;
    return fx;
}

const struct provision_effect *provision_effect(struct provision *m)
{
    return queue_pop(&m->effects);
}

bool provision_ask(struct provision *m, const struct vi_id *peer, uint64_t token,
                   const struct provision_question *q)
{
    struct provision_effect *fx = provision_push(m, PROVISION_FX_ASK);
    int n;
    if (!fx)
        return false;
    n = provision_question_encode(q, fx->data, sizeof fx->data);
    fx->peer = *peer;
    fx->token = token;
    fx->len = n > 0 ? (size_t)n : 0;
    if (n < 0)
        queue_unpush(&m->effects);
    return n > 0;
}

enum provision_right provision_question_needs(const uint8_t *data, size_t len)
{
    struct provision_question q;

    if (provision_question_decode(&q, data, len))
        return PROVISION_NEEDS_ENV;
    if (q.ask == PROVISION_ASK_WHAT || (q.ask == PROVISION_ASK_LIST && !q.stops))
        return PROVISION_ANYBODY;

    bool stops = q.stops || (q.ask == PROVISION_ASK_SET && q.want != WANT_RUN);
    bool may_migrate = q.ask == PROVISION_ASK_SEND || q.ask == PROVISION_ASK_DEPOSIT;
    return stops || may_migrate ? PROVISION_NEEDS_OPERATE : PROVISION_NEEDS_ENV;
}

const char *provision_would_change(struct provision *m, const uint8_t *data, size_t len,
                                   const char **guest)
{
    struct provision_question q;
    if (!m->loaded || provision_question_decode(&q, data, len))
        return NULL;

    const struct provision_guest *made = provision_guest_find(m, &q.guest);
    if (q.ask == PROVISION_ASK_RUN && made && made->phase == PHASE_MADE) {
        *guest = made->is.name;
        return "env.make";
    }

    const struct kept_guest *kept = keeper_kept(m->cfg.keeper, &q.guest, ORIGIN_MADE);
    if (q.ask == PROVISION_ASK_SET && q.save && kept && vi_id_equal(&kept->save.job, &q.job))
        return NULL;
    if (q.ask != PROVISION_ASK_SET || !kept || kept->is.want == q.want ||
        kept->is.want == WANT_REMOVE || (kept->is.want == WANT_KILL && q.want == WANT_STOP))
        return NULL;
    *guest = kept->is.name;
    return q.want == WANT_RUN      ? "guest.start"
           : q.want == WANT_REMOVE ? "guest.remove"
                                   : "guest.stop";
}

int provision_asked(struct provision *m, vi_time now, const struct vi_id *from, const uint8_t *data,
                    size_t len, uint8_t out[PROVISION_ANSWER_MAX])
{
    struct provision_question q;
    struct provision_answer a;
    int err = provision_question_decode(&q, data, len);
    if (err || q.ask == PROVISION_ASK_INVITE)
        return err ? err : VI_EPROTO;

    bool is_for_lock = q.ask >= PROVISION_ASK_LOCK && q.ask <= PROVISION_ASK_UNLOCK;
    /* Without its records, the core would say that a job isn't known, which means: dropped. */
    if (!m->loaded && !is_for_lock)
        return VI_EAGAIN;
    memset(&a, 0, sizeof a);
    m->due = now;
    if (q.ask == PROVISION_ASK_WHAT)
        provision_job_what(m, &q, &a);
    else if (q.ask == PROVISION_ASK_DEPOSIT && m->cfg.hooks.is_away)
        provision_deposit_asked(m, now, from, &q, &a);
    else if (is_for_lock)
        provision_lock_asked(m, now, from, &q, &a);
    else
        provision_guest_asked(m, now, from, &q, &a);
    return encode_as(provision_answer, &a, out, PROVISION_ANSWER_MAX);
}

void provision_survey(struct provision *m, vi_time now, struct provision_job *j)
{
    bool is_due = !j->search.token && now >= j->search.again;
    struct provision_effect *fx = is_due ? provision_push(m, PROVISION_FX_SURVEY) : NULL;

    if (fx) {
        j->search.began = now;
        fx->env = j->env;
        fx->token = j->search.token = ++m->next_token;
    }
}

void provision_node_name(const struct provision_job *j, unsigned number, char out[HV_NAME_MAX])
{
    if (j->found_name[number][0])
        memcpy(out, j->found_name[number], HV_NAME_MAX);
    else
        provision_guest_name(j->name, number, out);
}

static void note_names(struct provision_job *j, const struct provision_survey *s)
{
    for (const struct provision_found *g = s->guest; g < s->guest + s->n_guests; g++)
        if (g->name[0])
            memcpy(j->found_name[g->number], g->name, HV_NAME_MAX);
}

void provision_surveyed(struct provision *m, vi_time now, uint64_t token,
                        const struct provision_survey *s)
{
    m->due = now;
    for (struct provision_job *j = m->jobs; j; j = j->next) {
        if (!j->used || j->phase == JOB_OVER || j->search.token != token)
            continue;

        j->search.token = 0;
        j->search.again = now + PROVISION_SOON;
        if (!s)
            continue;

        note_names(j, s);
        j->running_vcpus = s->running_vcpus;
        if (j->phase == JOB_LOOKING || j->phase == JOB_SETTING)
            provision_order_surveyed(m, now, j, s);
        else if (j->kind == PROVISION_MAKE && j->phase != JOB_DROPPING)
            provision_census_surveyed(now, j, s);
    }
}

void provision_answered(struct provision *m, vi_time now, uint64_t token, int err,
                        const uint8_t *data, size_t len)
{
    struct provision_answer a;
    memset(&a, 0, sizeof a);
    m->due = now;
    if (!err)
        err = decode_as(provision_answer, &a, data, len);
    for (unsigned i = 0; i < PROVISION_HERE; i++)
        if (m->guest[i].used && m->guest[i].asking && m->guest[i].token == token) {
            provision_guest_answered(m, now, &m->guest[i], err, &a);
            return;
        }
    provision_job_answered(m, now, token, err, &a);
}

#define SWEEP_EVERY (10 * VI_SEC)

static bool has_guests(const struct provision *m)
{
    for (unsigned i = 0; i < PROVISION_HERE; i++)
        if (m->guest[i].used)
            return true;
    return false;
}

/* Only another question shows how far a host is. */
static vi_time next_tick(const struct provision *m, vi_time now)
{
    vi_time due = has_guests(m) ? now + PROVISION_BUSY_EVERY : VI_NEVER;

    for (const struct provision_job *j = m->jobs; j; j = j->next) {
        if (!j->used || (j->phase == JOB_OVER && !j->written))
            continue;

        vi_time at = provision_waits_calmly(j, now) ? j->turn.again : now + provision_rest(j, now);
        due = at < due ? at : due;
    }
    return due;
}

void provision_list_came(struct provision *m, vi_time now)
{
    if (has_guests(m))
        m->due = now;
}

void provision_tick(struct provision *m, vi_time now)
{
    if (!m->loaded)
        return;
    m->due = VI_NEVER;
    provision_guest_tick(m, now);
    bool keeps_deposits = provision_deposits_tick(m, now);
    (void)provision_jobs_dequeue(m, now);
    provision_job_tick(m, now);
    m->due = provision_jobs_dequeue(m, now) ? now : next_tick(m, now);
    if ((provision_jobs_sweep(m, now) || keeps_deposits) && m->due == VI_NEVER)
        m->due = now + SWEEP_EVERY;
}

vi_time provision_deadline(const struct provision *m)
{
    return m->loaded ? m->due : VI_NEVER;
}

/* ---- records ---- */

/* The keeper has the rows of guests that are made, and tells of those that can't be read. */
static int load_guest(struct provision *m, vi_time now, const struct vi_id *key,
                      const uint8_t *data, size_t len)
{
    struct provision_guest *g;
    struct guest_record r;
    if (guest_row_decode(ROW_GUEST, key, &r, data, len) || r.origin != ORIGIN_MADE ||
        r.want != WANT_NOTHING)
        return 0;
    if (!(g = provision_guest_place(m)))
        return VI_EFULL;

    g->is = r;
    g->used = provision_guest_measure(m, g);
    g->phase = PHASE_MAKING;
    g->heard = now; /* gives the job time to ask */
    /* The agent may still be making what it was asked for before the restart. */
    g->until = now + PROVISION_TERM;
    return 0;
}

int provision_load(struct provision *m, vi_time now, enum provision_record kind,
                   const struct vi_id *key, const uint8_t *data, size_t len)
{
    struct provision_job *j;
    int err;
    if (kind == PROVISION_RECORD_GUEST)
        return load_guest(m, now, key, data, len);
    if (kind == PROVISION_RECORD_TAKEN)
        return provision_load_taken(m, now, key, data, len);

    if (!(j = provision_job_add(m)))
        return VI_ENOMEM;
    err = provision_job_decode(j, data, len);
    j->used = !err && vi_id_equal(&j->id, key);
    j->since = now;
    j->written = j->counted = true;
    j->is_queued = j->phase == JOB_DROPPING; /* hundreds may have been queued before */
    if (j->used && j->phase == JOB_DROPPING)
        provision_say(j->why, "this host was restarted before all guests were made");
    if (j->used && j->phase == JOB_WAITING)
        provision_turn_resume(m, now, j);
    return j->used ? 0 : VI_EPROTO;
}

void provision_loaded(struct provision *m, vi_time now)
{
    m->due = now;
    m->loaded = true;
}

const char *provision_state_word(enum provision_state s)
{
    static const char *const words[] = {[GUEST_NONE] = "gone",
                                        [GUEST_CHECKING] = "asked",
                                        [GUEST_LEASED] = "promised",
                                        [GUEST_REFUSED] = "refused",
                                        [GUEST_MAKING] = "being made",
                                        [GUEST_MADE] = "made",
                                        [GUEST_FAILED] = "failed",
                                        [GUEST_STARTING] = "starting",
                                        [GUEST_RUNNING] = "running",
                                        [GUEST_STOPPING] = "stopping",
                                        [GUEST_STOPPED] = "stopped",
                                        [GUEST_MOVING] = "moving",
                                        [GUEST_DROPPING] = "being removed",
                                        [GUEST_FETCHING] = "fetching images",
                                        [GUEST_WAIT] = "",
                                        [GUEST_COMMITTED] = "",
                                        [GUEST_UNKNOWN] = "",
                                        [GUEST_COPYING] = "copying disks"};
    return words[s];
}
