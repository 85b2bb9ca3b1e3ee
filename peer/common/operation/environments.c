/* Operations on all guests of an environment: its jobs, and its protection. */
#include "peer/common/operation/internal.h"

#include <math.h>
#include <stdio.h>
#include <string.h>

#include "peer/base/phrases.h"
#include "peer/base/text.h"

#define TAKEOVER_MAX  (150 * VI_SEC)
#define GOSSIP_MAX    (15 * VI_SEC)
#define LAN_MAX       (20 * VI_SEC)
#define STALLED_MAX   (2 * VI_MIN) /* without a further guest that is protected, or restarted */
#define WAIT_MAX_S    3600         /* that a host is believed to need for a failover */
#define SURVEY_EVERY  (300 * VI_MSEC)
#define WAITING_EVERY (2 * VI_SEC) /* hundreds of jobs may wait for hours */

/* ---- jobs ---- */

static void job_done(struct operation *o, struct vi_reader job)
{
    const char *why = op_text(job, "why");

    if (strstr(why, PHRASE_STOP_UNCONFIRMED))
        snprintf(o->note, sizeof o->note, "warning: %.200s: see `violin env protection`", why);
    op_done(o);
}

static void on_job(struct operation *o, const struct operation_answer *a)
{
    if (op_is_forgotten(o, a) || !op_shows(o, a))
        return;

    bool waits = vi_field_is(a->is, "phase", "waiting");
    o->cancel.method = NULL;
    if (waits || vi_field_is(a->is, "phase", "placing") || vi_field_is(a->is, "phase", "making") ||
        vi_field_is(a->is, "phase", "moving"))
        op_cancels_by(o, "env.job.cancel", "id", o->work);
    op_counts(o, vi_field_number(a->is, "done"), vi_field_number(a->is, "total"));

    if (vi_field_flag(a->is, "over") && vi_has_field(a->is, "note"))
        vi_field_text(a->is, "note", o->note, sizeof o->note);

    if (waits && *op_text(a->is, "why"))
        op_again(o, WAITING_EVERY);
    else if (!vi_field_flag(a->is, "over")) /* twice as often as usual: the job polls, too */
        op_again(o, vi_poll_rest((o->answered - o->began) / 2, OP_SOON));
    else if (vi_field_flag(a->is, "failed") && o->interruptions &&
             vi_has_field(a->is, "surplus_id"))
        op_abandon(o, a); /* the first order may have deleted some of the guests */
    else if (vi_field_flag(a->is, "failed"))
        op_fail(o, VI_ESTATE, "%s", op_text(a->is, "why"));
    else
        job_done(o, a->is);
}

void op_job(struct operation *o, const struct operation_answer *a)
{
    if (*vi_field_text(a->is, "job", o->work, sizeof o->work))
        op_ask(o, on_job, "env.job", "id", o->work);
    else
        op_done(o); /* it has no guests to wait for */
}

/* ---- jobs after a restart ----
 * A host resumes only a job that makes guests, which it completes or undoes, and one that waits for
 * its turn. */

static bool has_guest(const struct operation *o, struct vi_reader roster, unsigned number)
{
    char name[OPERATION_TEXT];

    if (number)
        snprintf(name, sizeof name, "%s-%u", o->subject, number);
    else
        snprintf(name, sizeof name, "%s-head", o->subject);

    for (struct vi_items g = vi_field_items(roster, "guests"); vi_items_next(&g);)
        if (vi_field_is(g.item, "name", name))
            return !vi_field_is(g.item, "state", "paused"); /* as it is until its job commits */
    return false;
}

static void on_made_guests(struct operation *o, const struct operation_answer *a)
{
    struct vi_reader order = op_read(&o->params);
    unsigned first = (unsigned)fmin(fmax(vi_field_number(order, "first"), 1), UINT8_MAX);
    bool has_head = vi_field_number(order, "head") || vi_field_flag(order, "head");
    bool all = !a->err && (!has_head || has_guest(o, a->is, 0));
    if (a->err != VI_ENOTFOUND && !op_sees(o, a))
        return;

    for (unsigned i = 0; all && i < vi_field_number(order, "guests"); i++)
        all = has_guest(o, a->is, first + i);

    if (!all && vi_field_items(a->is, "missing").left)
        op_look_again(o, a);
    else if (!all)
        op_fail(o, VI_ESTATE, "the guests of %s were not made: see `violin history %s`", o->subject,
                o->subject);
    else if (op_shows(o, a))
        op_done(o);
}

/* Other jobs may be starting other nodes. */
static bool has_list(const struct operation *o)
{
    return vi_has_field(op_read(&o->params), "nodes");
}

/* Follows the environment's latest job of that kind. One that is over counts only if it may be the
 * order's. False: there is none. */
static bool follows_job(struct operation *o, struct vi_reader jobs, const char *kind, bool is_once)
{
    char accepted[OPERATION_NAME], id[OPERATION_NAME] = "";

    vi_field_text(op_read(&o->accepted), "job", accepted, sizeof accepted);
    for (struct vi_items j = op_items(jobs); vi_items_next(&j);)
        if (vi_field_is(j.item, "environment", o->subject) && vi_field_is(j.item, "kind", kind) &&
            (is_once || (!vi_field_flag(j.item, "over") && !has_list(o)) ||
             vi_field_is(j.item, "id", accepted)))
            vi_field_text(j.item, "id", id, sizeof id);
    if (!id[0])
        return false;

    memcpy(o->work, id, sizeof o->work);
    op_ask(o, on_job, "env.job", "id", o->work);
    (void)op_reconstruct_from(o, o->kind->method, PARAM("job", o->work));
    return true;
}

static void on_jobs(struct operation *o, const struct operation_answer *a)
{
    if (!op_sees(o, a) || follows_job(o, a->is, "make", true))
        return;

    if (o->accepted.bytes)
        op_ask(o, on_made_guests, "guests.all", "env", o->subject);
    else
        op_repeat(o, a);
}

void op_recover_making(struct operation *o, const struct operation_answer *a)
{
    (void)a;
    op_ask(o, on_jobs, "env.jobs", "", "");
}

static void on_starts(struct operation *o, const struct operation_answer *a)
{
    if (op_sees(o, a) && !follows_job(o, a->is, "start", false))
        op_repeat(o, a);
}

void op_recover_env_start(struct operation *o, const struct operation_answer *a)
{
    (void)a;
    op_ask(o, on_starts, "env.jobs", "", "");
}

static void on_stopped_guests(struct operation *o, const struct operation_answer *a)
{
    bool all_off = !a->err && !vi_field_items(a->is, "missing").left;

    for (struct vi_items g = vi_field_items(a->is, "guests"); vi_items_next(&g);)
        all_off &= vi_field_is(g.item, "state", "off") &&
                   !vi_field_is(vi_field_map(g.item, "status"), "reason", "saved");

    if (!all_off)
        op_abandon(o, a);
    else if (op_reconstruct_from(o, o->kind->method, PARAM("environment", o->subject)))
        op_done(o);
}

void op_recover_env_stop(struct operation *o, const struct operation_answer *a)
{
    if (op_is_forced(o))
        op_ask(o, on_stopped_guests, "guests.all", "env", o->subject);
    else
        op_repeat(o, a);
}

/* False: as op_keep(). */
static bool drop_force(struct operation *o)
{
    double guests = vi_field_number(op_read(&o->params), "guests");
    struct packed_params p = PACKED(
        P_TEXT("env", o->subject), P_NUMBER("guests", (uint64_t)fmin(fmax(guests, 0), UINT32_MAX)));

    return op_keep(o, &o->params, op_read(&(struct operation_value){p.bytes, p.len}));
}

/* Only `surplus_id` binds `force` to certain guests. Without `force`, a resize deletes nothing. */
void op_recover_resize(struct operation *o, const struct operation_answer *a)
{
    bool deletes_any = op_is_forced(o) && !*op_param(o, "surplus_id");

    if (!deletes_any || drop_force(o))
        op_repeat(o, a);
}

/* `kept` is the environment before the first order. False: the step has ended. */
static bool finds_same_env(struct operation *o, const struct operation_answer *a)
{
    const char *id = op_text(op_read(&o->kept), "id");
    bool is_gone = a->err == VI_ENOTFOUND;

    if (!is_gone && !id[0])
        op_abandon(o, a);
    else if (!is_gone && a->err)
        op_look_again(o, a);
    else if (!is_gone && vi_field_is(a->is, "id", id))
        return true;
    else if (op_reconstruct_from(o, o->kind->method, PARAM("environment", o->subject)))
        op_done(o);
    return false;
}

static void on_env_to_remove(struct operation *o, const struct operation_answer *a)
{
    if (finds_same_env(o, a))
        op_repeat(o, a);
}

void op_recover_env_removal(struct operation *o, const struct operation_answer *a)
{
    (void)a;
    op_ask(o, on_env_to_remove, "env.show", "name", o->subject);
}

/* ---- before a start: standbys take the guests that are off on absent hosts ----
 * Errors are left to the order that follows. */

static bool takes_part(struct vi_reader env, const char *host)
{
    for (struct vi_items h = vi_field_items(env, "hosts"); vi_items_next(&h);)
        if (vi_read_key(&h.item, host))
            return true;
    return false;
}

/* The order goes to the hosts that are known to take part. */
static void on_participants(struct operation *o, const struct operation_answer *a)
{
    bool all = true;
    for (struct vi_items g = vi_field_items(op_read(&o->kept), "guests"); vi_items_next(&g);)
        all &= takes_part(a->is, op_text(g.item, "host"));

    if (all || a->err || a->now >= o->until)
        op_order(o, 0);
    else
        op_again(o, 2 * OP_SOON);
}

static void on_takeover(struct operation *o, const struct operation_answer *a)
{
    struct vi_items late = vi_field_items(a->is, "guests");
    if (late.left > o->count) {
        o->count = late.left;
        if (!op_keep(o, &o->kept, a->is))
            return;
    }
    if (late.left && a->now - o->began < TAKEOVER_MAX) {
        op_again(o, 2 * OP_SOON);
        return;
    }

    while (vi_items_next(&late)) {
        const char *why = op_text(late.item, "missing");
        vi_text_item(o->note, sizeof o->note, "; ", "%s hasn't started on %s yet%s%s",
                     op_text(late.item, "name"), op_text(late.item, "host"), why[0] ? ": " : "",
                     why);
    }
    o->until = a->now + GOSSIP_MAX;
    if (o->count)
        op_ask(o, on_participants, "env.show", "name", o->subject);
    else
        op_order(o, 0);
}

void op_take_over(struct operation *o)
{
    op_ask(o, on_takeover, "env.takeover", "name", o->subject);
}

/* ---- before a removal: a host asks for a LAN until some seconds after its last guest ---- */

static void on_lan(struct operation *o, const struct operation_answer *a)
{
    if (o->interruptions && !finds_same_env(o, a))
        return;
    if (!a->err && !op_keep(o, &o->kept, a->is))
        return;

    if (vi_field_flag(vi_field_map(a->is, "lan"), "needed") && a->now - o->began < LAN_MAX)
        op_again(o, 2 * OP_SOON);
    else
        op_order(o, 0);
}

void op_await_lan(struct operation *o)
{
    op_ask(o, on_lan, "env.show", "name", o->subject);
}

/* ---- protection ---- */

static void survey(struct operation *o, operation_step *then, vi_time bound)
{
    op_ask(o, then, "protection", "name", o->subject);
    op_again(o, SURVEY_EVERY);
    o->until = o->answered + bound;
}

/* Each further guest gives the others more time. */
static void count_guests(struct operation *o, double done, double of)
{
    double before = fmax(o->part, 0);

    op_counts(o, fmax(done, round(before * of)), of);
    if (o->part > before && o->until < o->answered + STALLED_MAX)
        o->until = o->answered + STALLED_MAX;
}

static void fail_stalled(struct operation *o, struct vi_reader all, struct vi_reader env)
{
    struct vi_items hosts = vi_field_items(env, "missing"), g = vi_field_items(all, "guests");
    char why[OPERATION_TEXT] = "";

    if (vi_items_next(&hosts))
        vi_read_cstr(&hosts.item, why, sizeof why);
    while (!why[0] && vi_items_next(&g))
        if (vi_has_field(g.item, "missing"))
            vi_text_add(why, sizeof why, "%s: %s", op_text(g.item, "name"),
                        op_text(g.item, "missing"));
    op_fail(o, VI_ETIMEDOUT,
            "the protection of %s has made no progress for two minutes: %s. It stays ordered, and "
            "`violin env protection %s` shows when it holds",
            o->subject, why, o->subject);
}

/* Copies and migrations may take hours, and end by themselves. */
static bool is_under_way(const char *missing)
{
    return strstr(missing, PHRASE_DISKS_COPIED) || strstr(missing, PHRASE_MIGRATES) ||
           strstr(missing, PHRASE_AFTER_MIGRATION);
}

static void on_protection(struct operation *o, const struct operation_answer *a)
{
    struct vi_items env = vi_field_items(a->is, "environments");
    if (!op_shows(o, a))
        return;
    if (!vi_items_next(&env)) {
        op_fail(o, VI_ENOTFOUND, "the environment %s was removed meanwhile", o->subject);
        return;
    }

    count_guests(o, vi_field_number(env.item, "holding"), vi_field_number(env.item, "guests"));
    for (struct vi_items g = vi_field_items(a->is, "guests"); vi_items_next(&g);)
        if (is_under_way(op_text(g.item, "missing")))
            o->until = a->now + STALLED_MAX;

    if (vi_field_flag(env.item, "holds"))
        op_done(o);
    else if (vi_field_is(env.item, "protect", "no"))
        op_fail(o, VI_ECANCELED, "`violin env unprotect` has ended the protection of %s",
                o->subject);
    else if (a->now >= o->until)
        fail_stalled(o, a->is, env.item);
    else
        op_again(o, SURVEY_EVERY);
}

void op_protect(struct operation *o, const struct operation_answer *a)
{
    (void)a;
    survey(o, on_protection, STALLED_MAX);
}

/* ---- a rehearsal ---- */

static bool runs_elsewhere(struct vi_reader all, const char *uuid, const char *former_host)
{
    for (struct vi_items g = vi_field_items(all, "guests"); vi_items_next(&g);)
        if (vi_field_is(g.item, "uuid", uuid) && vi_field_flag(g.item, "running") &&
            !vi_field_is(g.item, "host", former_host))
            return true;
    return false;
}

/* A host that rehearses has no tenure. It forgets the rehearsal at a restart, and gives it up if no
 * standby takes the guest. */
static bool is_taken_back(struct vi_reader all, const char *uuid, const char *former_host)
{
    for (struct vi_items g = vi_field_items(all, "guests"); vi_items_next(&g);)
        if (vi_field_is(g.item, "uuid", uuid) && vi_field_is(g.item, "host", former_host))
            return vi_field_flag(g.item, "holds");
    return false;
}

static void on_rehearsal(struct operation *o, const struct operation_answer *a)
{
    struct vi_items g = vi_field_items(op_read(&o->accepted), "guests");
    unsigned of = g.left, restarted = 0, back = 0;
    if (!op_shows(o, a))
        return;

    while (vi_items_next(&g)) {
        const char *uuid = op_text(g.item, "uuid");
        bool was_due = (double)(a->now - o->began) / VI_SEC > vi_field_number(g.item, "wait_s");

        if (runs_elsewhere(a->is, uuid, o->work))
            restarted++;
        else
            back += was_due && is_taken_back(a->is, uuid, o->work);
    }
    count_guests(o, restarted, of);

    if (restarted == of)
        op_done(o);
    else if (restarted + back == of)
        op_fail(o, VI_ESTATE,
                "%s has kept %u of %u guests, because Violin was restarted or no standby took them "
                "in time: repeat the rehearsal",
                o->work, back, of);
    else if (a->now >= o->until)
        op_fail(o, VI_ETIMEDOUT,
                "%u of %u guests were not restarted: see `violin env protection %s`",
                of - restarted, of, o->subject);
    else
        op_again(o, SURVEY_EVERY);
}

void op_rehearse(struct operation *o, const struct operation_answer *a)
{
    double wait_s = 0;
    for (struct vi_items g = vi_field_items(a->is, "guests"); vi_items_next(&g);)
        wait_s = fmax(wait_s, vi_field_number(g.item, "wait_s"));

    vi_field_text(a->is, "host", o->work, sizeof o->work);
    survey(o, on_rehearsal, (vi_time)(fmin(wait_s, WAIT_MAX_S) * VI_SEC) + STALLED_MAX);
    if (!vi_field_items(a->is, "guests").left)
        op_done(o);
}
