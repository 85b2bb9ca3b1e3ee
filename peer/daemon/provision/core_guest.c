/* The guest part of the core (core.h): promises room for guests, and makes them.
 *
 *   CHECKING → LEASED → MAKING → MADE → (the keeper's)
 *         ↘ REFUSED         ↘ FAILED ↘ DROPPING → (forgotten)
 *
 * A lease or a refusal is only in memory. From MAKING on, a phase is on the disk before anything is
 * done for it. MAKING and MADE share a record, which the keeper's replaces; after a restart the
 * hypervisor's list tells them apart. A guest has one operation under way at most.
 *
 * The disks of a guest are made between its record and the guest, and removed in the opposite
 * order. */
#include "peer/daemon/provision/core_internal.h"

#include <stdio.h>
#include <string.h>

#include "peer/base/err.h"
#include "peer/base/phrases.h"
#include "peer/base/text.h"
#include "peer/common/keeper/saved.h"

#define REMEMBERED (30 * VI_SEC) /* for so long a job can ask why it was refused or failed */
#define ASK_EVERY  (5 * VI_SEC)  /* a job that is silent */
#define AGAIN      (1 * VI_SEC)  /* between two operations */
#define AGAIN_LATE (10 * VI_SEC) /* after a failure */
#define TRIES      6             /* to make a guest that the hypervisor says it has already */
#define DEFERRALS  60            /* the same, while the agent says to try again */

struct provision_guest *provision_guest_find(struct provision *m, const struct vi_id *uuid)
{
    for (unsigned i = 0; i < PROVISION_HERE; i++)
        if (m->guest[i].used && vi_id_equal(&m->guest[i].is.uuid, uuid))
            return &m->guest[i];
    return NULL;
}

/* Returns a free, cleared entry, or NULL if there is none. A refusal or failure that is only
 * remembered gives way. */
struct provision_guest *provision_guest_place(struct provision *m)
{
    struct provision_guest *old = NULL;
    unsigned taken = keeper_count_made(m->cfg.keeper, NULL);
    for (unsigned i = 0; i < PROVISION_HERE; i++) {
        struct provision_guest *g = &m->guest[i];
        if (!g->used || g->phase == PHASE_REFUSED || g->phase == PHASE_FAILED)
            old = old && !old->used ? old : g;
        else
            taken++;
    }

    if (!old || taken >= KEEPER_MADE)
        return NULL;
    memset(old, 0, sizeof *old);
    return old;
}

static void view_of(const struct provision *m, const struct provision_guest *g,
                    struct guest_view *v)
{
    keeper_view(m->cfg.keeper, &g->is.uuid, v);
}

static int write_guest(struct provision *m, const struct provision_guest *g)
{
    uint8_t b[GUEST_ROW_MAX];
    int n = guest_row_encode(ROW_GUEST, &g->is, b, sizeof b);
    return n < 0 ? n
                 : m->cfg.hooks.save(m->cfg.hooks.arg, PROVISION_RECORD_GUEST, &g->is.uuid, b,
                                     (size_t)n);
}

static void remember(struct provision_guest *g, vi_time now, enum provision_phase phase,
                     const char *why)
{
    g->phase = phase;
    g->busy = false;
    g->until = now + REMEMBERED;
    provision_say(g->why, why);
}

/* Removes a guest's record and then its entry. If the record can't be removed, it is tried again
 * later. */
static bool forget(struct provision *m, struct provision_guest *g, vi_time now)
{
    if (m->cfg.hooks.forget(m->cfg.hooks.arg, PROVISION_RECORD_GUEST, &g->is.uuid)) {
        g->again = now + AGAIN_LATE;
        provision_say(g->why, "its record can't be removed from the disk");
        return false;
    }
    provision_fault(m, "envmake.guest.forgotten");
    memset(g, 0, sizeof *g);
    return true;
}

static void operate(struct provision *m, vi_time now, struct provision_guest *g, enum keeper_op op,
                    uint32_t domid)
{
    struct provision_effect *fx = provision_push(m, PROVISION_FX_HV);
    g->again = now + AGAIN;
    if (!fx)
        return; /* the next tick tries again */
    fx->op = op;
    fx->guest = g->is.uuid;
    fx->env = g->is.env;
    fx->peer = g->is.maker;
    fx->domid = domid;
    if (op == KEEPER_OP_CHECK || op == KEEPER_OP_CREATE || op == KEEPER_OP_DISKS ||
        op == KEEPER_OP_WIPE) {
        memcpy(fx->data, g->is.description, g->is.len);
        fx->len = g->is.len;
        fx->disks = g->is.disks;
    }
    g->create_asked |= op == KEEPER_OP_CREATE;
    g->copying = op == KEEPER_OP_DISKS;
    g->busy = true;
}

/* ---- a job's questions ---- */

bool provision_guest_measure(const struct provision *m, struct provision_guest *g)
{
    struct hv_description d;
    if (hv_description_decode(&d, g->is.description, g->is.len))
        return false;

    memcpy(g->is.name, d.name, sizeof g->is.name);
    g->kb =
        d.target_kb + (m->cfg.hooks.tables_kb ? m->cfg.hooks.tables_kb(m->cfg.hooks.arg, &d) : 0);
    return true;
}

/* This host writes the head's seed, so only it knows that the seed prepares the head. Without room
 * for the fact, the head counts as unprepared. */
static void note_prepared_head(struct guest_record *g)
{
    struct hv_description d;
    uint8_t encoded[HV_DESCRIPTION_MAX];
    if (!g->head || hv_description_decode(&d, g->description, g->len) ||
        !guest_has_fact(d.options, FACT_CLUSTER) || !guest_add_fact(d.options, FACT_PREPARED))
        return;

    int len = hv_description_encode(&d, encoded, PROVISION_DESCRIPTION);
    if (len > 0)
        memcpy(g->description, encoded, g->len = (size_t)len);
}

static struct provision_guest *new_guest(struct provision *m, vi_time now, const struct vi_id *from,
                                         const struct provision_question *q)
{
    struct provision_guest *g = provision_guest_place(m);
    if (!g)
        return NULL;
    g->used = true;
    g->is.uuid = q->guest;
    g->is.env = q->env;
    g->is.job = q->job;
    g->is.maker = *from;
    g->is.number = q->number;
    g->is.head = q->head;
    g->heard = now;
    g->is.origin = ORIGIN_MADE;
    g->is.disks = q->disks;
    g->is.len = q->len;
    memcpy(g->is.description, q->description, q->len);
    note_prepared_head(&g->is);
    if (!provision_guest_measure(m, g))
        g->is.len = 0;
    return g;
}

static void lease(struct provision *m, vi_time now, const struct vi_id *from,
                  const struct provision_question *q)
{
    char why[PROVISION_WHY] = "";
    uint64_t kb;
    double pct;
    struct provision_guest *g;
    provision_promised(m, &kb, &pct);
    if (!(g = new_guest(m, now, from, q)))
        return;
    if (g->is.len == 0)
        remember(g, now, PHASE_REFUSED, "its description can't be read");
    else if (m->cfg.hooks.can_take(m->cfg.hooks.arg, g->kb, kb, why, sizeof why))
        remember(g, now, PHASE_REFUSED, why);
    else {
        g->phase = PHASE_CHECKING;
        g->until = now + PROVISION_TERM;
        operate(m, now, g, KEEPER_OP_CHECK, 0);
    }
}

static void begin_making(struct provision *m, vi_time now, struct provision_guest *g)
{
    enum provision_phase before = g->phase;
    g->phase = PHASE_MAKING;
    g->until = 0;
    g->tries = g->deferred = 0;
    g->busy = false; /* an answer to a check would come too late */
    g->disks_there = g->wiped = g->failed = false;
    g->percent = 0;
    g->again = now;
    if (write_guest(m, g)) {
        g->phase = before;
        remember(g, now, PHASE_FAILED, "its record can't be written to the host's disk");
        return;
    }
    provision_fault(m, "envmake.guest.written");
}

/* Has the guest run here and migrated away before its job heard that it runs? */
static bool given_away(const struct provision *m, const struct provision_question *q,
                       const struct provision_guest *g)
{
    return !g && (q->ask == PROVISION_ASK_RUN || (q->ask == PROVISION_ASK_MAKE && q->committed)) &&
           !keeper_owns(m->cfg.keeper, &q->guest);
}

static void make(struct provision *m, vi_time now, const struct vi_id *from,
                 const struct provision_question *q, struct provision_guest *g)
{
    if (!g && q->committed && m->cfg.hooks.env_open(m->cfg.hooks.arg, &q->env)) {
        g = new_guest(m, now, from, q); /* it was dropped here, although the job is committed */
        if (g && g->is.len > 0)
            begin_making(m, now, g);
    } else if (g && (g->phase == PHASE_LEASED ||
                     (q->committed && (g->phase == PHASE_FAILED || g->phase == PHASE_REFUSED)))) {
        g->why[0] = '\0';
        begin_making(m, now, g);
    }
}

/* The job is committed: the keeper has the guest from now on, and starts it. */
static void keep_and_run(struct provision *m, struct provision_guest *g)
{
    if (keeper_made(m->cfg.keeper, &g->is))
        provision_say(g->why, "its record can't be written to the host's disk");
    else
        memset(g, 0, sizeof *g);
}

static void drop(vi_time now, struct provision_guest *g)
{
    if (g->phase == PHASE_MAKING || g->phase == PHASE_MADE) {
        g->phase = PHASE_DROPPING;
        g->again = now;
    } else if (g->phase == PHASE_DROPPING)
        g->failed = false; /* nobody will ask why any more */
    else
        memset(g, 0, sizeof *g); /* it has no record */
}

/* A question of the job that makes the guest. False: `a` is complete. */
static bool follow_job(struct provision *m, vi_time now, const struct vi_id *from,
                       const struct provision_question *q, struct provision_answer *a)
{
    struct provision_guest *g = provision_guest_find(m, &q->guest);
    if (g)
        g->heard = now;
    if (!g && q->ask == PROVISION_ASK_LEASE && !m->cfg.hooks.env_open(m->cfg.hooks.arg, &q->env)) {
        a->state = GUEST_CHECKING; /* the news of a new environment is still on its way */
        provision_say(a->why, "its environment isn't known there yet");
        return false;
    }
    if (given_away(m, q, g)) {
        a->state = GUEST_MOVING;
        return false;
    }

    if (!g && q->ask == PROVISION_ASK_LEASE)
        lease(m, now, from, q);
    else if (q->ask == PROVISION_ASK_LEASE &&
             (g->phase == PHASE_LEASED || g->phase == PHASE_CHECKING))
        g->until = now + PROVISION_TERM;
    else if (q->ask == PROVISION_ASK_MAKE)
        make(m, now, from, q, g);
    else if (q->ask == PROVISION_ASK_RUN && g && g->phase == PHASE_MADE)
        keep_and_run(m, g);
    else if (q->ask == PROVISION_ASK_DROP && g)
        drop(now, g);
    return true;
}

static void set_want(struct provision *m, vi_time now, struct kept_guest *g, enum guest_want want)
{
    bool stayed = g->is.want != WANT_REMOVE;

    keeper_want(m->cfg.keeper, g, want);
    if (want == WANT_STOP || want == WANT_KILL)
        g->stop_ordered_at = now;
    if (stayed && g->is.want == WANT_REMOVE)
        provision_note_deleted(m, now, &g->is);
}

/* False: another job is in the way, and `a` says so. A job asks again until its guest is as wanted.
 */
static bool may_want(const struct provision *m, const struct provision_question *q,
                     struct provision_answer *a)
{
    const struct provision_hooks *h = &m->cfg.hooks;
    int err = h->admit_want ? h->admit_want(h->arg, &q->guest, q->want, a->why, sizeof a->why) : 0;

    if (err == VI_EAGAIN)
        a->state = q->want == WANT_RUN ? GUEST_STARTING : GUEST_STOPPING;
    else if (err)
        a->state = GUEST_REFUSED;
    return !err;
}

/* Orders the guest saved, once for each job. False: `a` says why it isn't, or not yet. */
static bool save(struct provision *m, vi_time now, struct kept_guest *g,
                 const struct provision_question *q, struct provision_answer *a)
{
    const struct provision_hooks *h = &m->cfg.hooks;
    bool has_failed =
        vi_id_equal(&g->save.job, &q->job) && g->save.failure[0] && g->is.saved.phase == SAVE_NONE;
    char why[PROVISION_WHY] = "";
    int err = has_failed || !h->save_guest ? VI_EREFUSED
                                           : h->save_guest(h->arg, &g->is.uuid, why, sizeof why);
    if (!err) {
        g->save.job = q->job;
        g->stop_ordered_at = now;
        return true;
    }

    a->state = err == VI_EAGAIN ? GUEST_STOPPING : GUEST_REFUSED;
    if (err != VI_EAGAIN)
        vi_text_add(a->why, sizeof a->why, "%s isn't saved: ", g->is.name);
    snprintf(a->why + strlen(a->why), sizeof a->why - strlen(a->why), "%s",
             has_failed ? g->save.failure : why);
    return false;
}

/* A guest that is off, or on its way there, is only stopped. */
static bool has_memory_to_save(const struct provision *m, const struct kept_guest *g,
                               const struct provision_question *q)
{
    const struct guest_view v = guest_status(m->cfg.keeper, &g->is.uuid).view;

    return g->is.saved.phase != SAVE_NONE || vi_id_equal(&g->save.job, &q->job) ||
           (g->is.want == WANT_RUN && (v.here || !v.known || v.migrating || g->busy));
}

/* False: the file has been refused since this job has ordered the start, and `a` says so. */
static bool may_restore(struct kept_guest *g, const struct provision_question *q,
                        struct provision_answer *a)
{
    bool is_repeated = vi_id_equal(&g->save.job, &q->job);

    g->save.job = q->job;
    if (!is_repeated || !g->is.saved.fault)
        return true;

    a->state = GUEST_REFUSED;
    provision_say(a->why, g->why);
    return false;
}

static bool is_held_original(const struct provision *m, const struct kept_guest *g)
{
    return !vi_id_is_zero(&g->is.recovered_on) && provision_kept_state(m, g) != GUEST_RUNNING;
}

/* Does what is asked. False: `a` is complete; else the guest's state is the answer. */
static bool follow(struct provision *m, vi_time now, const struct vi_id *from,
                   const struct provision_question *q, struct provision_answer *a)
{
    struct kept_guest *kept = keeper_kept(m->cfg.keeper, &q->guest, ORIGIN_MADE);
    struct provision_guest *g = provision_guest_find(m, &q->guest);
    const struct guest_record *r = kept ? &kept->is : g ? &g->is : NULL;
    if (q->ask == PROVISION_ASK_SET) {
        if (kept && provision_withholds(m, from, q, &q->guest)) {
            a->state = GUEST_REFUSED;
            provision_say(a->why, "a guest of it was recovered, and nobody has chosen yet: see "
                                  "`violin status`");
            return false;
        }
        if (kept && q->want == WANT_RUN && is_held_original(m, kept)) {
            a->state = GUEST_REFUSED;
            provision_say(a->why, "an original stays off, because it was recovered from a replica: "
                                  "see `violin status`");
            return false;
        }
        if (kept && q->save && has_memory_to_save(m, kept, q))
            return save(m, now, kept, q, a);
        if (kept && (!may_want(m, q, a) || (q->want == WANT_RUN && !may_restore(kept, q, a))))
            return false;
        if (kept && q->want == WANT_RUN && !provision_assign(m, now, kept, q, a))
            return false;
        if (kept)
            set_want(m, now, kept, q->want);
        else if (g && (g->phase == PHASE_MADE || g->phase == PHASE_MAKING) &&
                 q->want == WANT_REMOVE)
            drop(now, g);
        else if (!g && !keeper_owns(m->cfg.keeper, &q->guest))
            a->state = GUEST_UNKNOWN; /* it has migrated away, so the order can't be followed */
        return a->state != GUEST_UNKNOWN;
    }

    if (r && !(vi_id_equal(&r->job, &q->job) && vi_id_equal(&r->maker, from))) {
        if (q->ask != PROVISION_ASK_DROP) {
            a->state = GUEST_REFUSED;
            provision_say(a->why, "a guest with its UUID is known here already");
        }
        return false;
    }
    return kept || follow_job(m, now, from, q, a);
}

/* The reason of a stopped guest says whether its standby has confirmed the stop, or it is saved. */
static void say_kept(const struct provision *m, const struct kept_guest *g,
                     const struct provision_question *q, struct provision_answer *a)
{
    const struct provision_hooks *h = &m->cfg.hooks;

    a->state = provision_kept_state(m, g);

    bool is_unconfirmed = a->state == GUEST_STOPPED && h->stop_is_unconfirmed &&
                          h->stop_is_unconfirmed(h->arg, &g->is.uuid);
    bool is_saved = a->state == GUEST_STOPPED && guest_is_saved(&g->is) && q->want != WANT_RUN;
    provision_say(a->why, is_unconfirmed ? PHRASE_STOP_UNCONFIRMED
                          : is_saved     ? PHRASE_SAVED
                                         : g->why);
}

static void send_guest(const struct provision *m, const struct provision_question *q,
                       struct provision_answer *a)
{
    const struct provision_hooks *h = &m->cfg.hooks;
    int err = h->send ? h->send(h->arg, &q->env, &q->guest, &q->to, a->why) : VI_EUNSUPPORTED;

    a->state = !err ? GUEST_NONE : err == VI_EAGAIN ? GUEST_MOVING : GUEST_REFUSED;
}

void provision_guest_asked(struct provision *m, vi_time now, const struct vi_id *from,
                           const struct provision_question *q, struct provision_answer *a)
{
    const struct provision_guest *g;
    struct kept_guest *kept;
    if (q->ask == PROVISION_ASK_ASSIGN) {
        kept = keeper_kept(m->cfg.keeper, &q->guest, ORIGIN_MADE);
        if (kept && vi_id_equal(&kept->is.env, &q->env))
            (void)provision_assign(m, now, kept, q, a);
        return;
    }
    if (q->ask == PROVISION_ASK_LIST) {
        if (q->stops)
            provision_take_deposits(m, now, &q->env);
        provision_withdraw_starts(m, &q->env, q->stops);
        provision_list(m, now, from, q, a);
        return;
    }
    if (q->ask == PROVISION_ASK_SEND) {
        send_guest(m, q, a);
        return;
    }
    if (!follow(m, now, from, q, a))
        return;

    kept = keeper_kept(m->cfg.keeper, &q->guest, ORIGIN_MADE);
    g = provision_guest_find(m, &q->guest);
    if (kept) {
        say_kept(m, kept, q, a);
    } else if (g && g->phase == PHASE_MAKING && g->copying && q->ask == PROVISION_ASK_MAKE) {
        a->state = GUEST_COPYING;
        snprintf(a->why, sizeof a->why, "%u %%", g->percent);
    } else if (g) {
        a->state = provision_making_state(g);
        provision_say(a->why, g->why);
    } else if (q->ask == PROVISION_ASK_LEASE) {
        a->state = GUEST_REFUSED;
        snprintf(a->why, sizeof a->why,
                 "a host has at most %d guests that Violin made, and makes %d at a time",
                 KEEPER_MADE, PROVISION_HERE);
    }
}

/* ---- time ---- */

/* Asks a silent job what has become of it. */
static void ask_job(struct provision *m, vi_time now, struct provision_guest *g)
{
    struct provision_question q = {.ask = PROVISION_ASK_WHAT,
                                   .job = g->is.job,
                                   .guest = g->is.uuid,
                                   .env = g->is.env,
                                   .number = g->is.number};
    struct provision_answer a;
    g->asked = now;
    if (vi_id_equal(&g->is.maker, &m->cfg.self)) {
        memset(&a, 0, sizeof a);
        provision_job_what(m, &q, &a);
        provision_guest_answered(m, now, g, 0, &a);
        return;
    }
    g->token = ++m->next_token;
    g->asking = provision_ask(m, &g->is.maker, g->token, &q);
}

void provision_guest_answered(struct provision *m, vi_time now, struct provision_guest *g, int err,
                              const struct provision_answer *a)
{
    g->asking = false;
    if (err || (g->phase != PHASE_MAKING && g->phase != PHASE_MADE))
        return;
    g->heard = now;
    if (a->state == GUEST_UNKNOWN)
        drop(now, g);
    else if (a->state == GUEST_COMMITTED && g->phase == PHASE_MADE)
        keep_and_run(m, g);
}

/* The guest is gone for good: removes its disks, and then its record. */
static void vanish(struct provision *m, vi_time now, struct provision_guest *g)
{
    char why[PROVISION_WHY];
    if (guest_has_disks(&g->is.disks) && !g->wiped)
        operate(m, now, g, KEEPER_OP_WIPE, 0);
    else if (g->phase == PHASE_DROPPING && g->failed) {
        provision_say(why, g->why);
        if (m->cfg.hooks.forget(m->cfg.hooks.arg, PROVISION_RECORD_GUEST, &g->is.uuid) == 0)
            remember(g, now, PHASE_FAILED, why);
        else
            g->again = now + AGAIN_LATE;
    } else
        (void)forget(m, g, now);
}

static void step_made(struct provision *m, vi_time now, struct provision_guest *g)
{
    vi_time since = now - g->heard;
    if (since > PROVISION_GIVEN_UP) {
        provision_say(g->why, "the host that ordered it doesn't answer, so it is removed");
        drop(now, g);
    } else if (since > PROVISION_SILENT && !g->asking && now - g->asked > ASK_EVERY)
        ask_job(m, now, g);
}

static void step(struct provision *m, vi_time now, struct provision_guest *g)
{
    struct guest_view v;
    if (keeper_kept(m->cfg.keeper, &g->is.uuid, ORIGIN_MADE)) {
        memset(g, 0, sizeof *g); /* it was made elsewhere, and has migrated here */
        return;
    }

    switch (g->phase) {
    case PHASE_CHECKING:
    case PHASE_LEASED:
    case PHASE_REFUSED:
    case PHASE_FAILED:
        if (now >= g->until)
            memset(g, 0, sizeof *g);
        else if (g->fetching && !g->busy && now >= g->again)
            operate(m, now, g, KEEPER_OP_CHECK, 0);
        return;
    case PHASE_MADE: step_made(m, now, g); return;
    default: break;
    }
    if (g->busy || now < g->again)
        return;
    view_of(m, g, &v);
    if (!v.known || v.migrating)
        return;
    if (v.here && !g->create_asked)
        g->until = 0; /* the request from before a restart has ended, so no domain appears later */

    if (g->phase == PHASE_MAKING && v.here)
        g->phase = PHASE_MADE;
    else if (g->phase == PHASE_MAKING)
        operate(m, now, g,
                guest_has_disks(&g->is.disks) && !g->disks_there ? KEEPER_OP_DISKS
                                                                 : KEEPER_OP_CREATE,
                0);
    else if (g->phase == PHASE_DROPPING && v.here)
        operate(m, now, g, KEEPER_OP_DESTROY, v.domid);
    else if (g->phase == PHASE_DROPPING && now >= g->until) /* earlier it might still appear */
        vanish(m, now, g);
}

void provision_guest_tick(struct provision *m, vi_time now)
{
    for (unsigned i = 0; i < PROVISION_HERE; i++)
        if (m->guest[i].used)
            step(m, now, &m->guest[i]);
}

/* ---- the hypervisor's answers ---- */

/* The guest can't be made. Its disks are removed before the job hears of it. */
static void fail_making(vi_time now, struct provision_guest *g)
{
    g->phase = PHASE_DROPPING;
    g->failed = true;
    g->again = now;
}

static void disks_ended(struct provision *m, vi_time now, struct provision_guest *g,
                        enum keeper_op op, int err, const char *why)
{
    g->copying = false;
    g->again = now + (err ? AGAIN : 0);
    if (op == KEEPER_OP_DISKS && !err) {
        g->disks_there = true;
        provision_fault(m, "envmake.guest.disks");
    } else if (op == KEEPER_OP_DISKS && err != VI_EAGAIN && g->phase == PHASE_MAKING) {
        provision_say(g->why, why);
        fail_making(now, g);
    } else if (op == KEEPER_OP_WIPE && !err) {
        g->wiped = true;
        provision_fault(m, "envmake.guest.wiped");
    } else if (op == KEEPER_OP_WIPE && !g->failed)
        provision_say(g->why, why);
}

/* VI_EEXIST: before this process was restarted, it may have asked the agent for the same guest.
 * Then the list will show it soon. */
static void create_failed(struct provision *m, vi_time now, struct provision_guest *g, int err,
                          const char *why)
{
    struct guest_view v;
    view_of(m, g, &v);
    provision_say(g->why, why);
    g->again = now + AGAIN;
    if (v.known && v.here)
        return; /* an earlier request has made it: the next step goes on from there */
    if (err == VI_EAGAIN && ++g->deferred < DEFERRALS)
        return;
    if (err == VI_EEXIST && ++g->tries < TRIES)
        g->again = now + AGAIN_LATE;
    else if (g->phase == PHASE_MAKING && guest_has_disks(&g->is.disks))
        fail_making(now, g);
    else if (g->phase == PHASE_MAKING &&
             !m->cfg.hooks.forget(m->cfg.hooks.arg, PROVISION_RECORD_GUEST, &g->is.uuid))
        remember(g, now, PHASE_FAILED, why);
    else
        g->again = now + AGAIN_LATE;
}

void provision_done(struct provision *m, vi_time now, const struct vi_id *guest, enum keeper_op op,
                    int err, const char *why)
{
    struct provision_guest *g = provision_guest_find(m, guest);
    if (!g || !g->busy)
        return;
    m->due = now;
    if (op == KEEPER_OP_CHECK) {
        if (g->phase != PHASE_CHECKING)
            return;
        g->busy = false;
        g->fetching = err == VI_EAGAIN;
        provision_say(g->why, err ? why : "");
        if (err && !g->fetching)
            remember(g, now, PHASE_REFUSED, why);
        else if (!err)
            g->phase = PHASE_LEASED;
        return;
    }
    g->busy = false;
    if (op == KEEPER_OP_DISKS || op == KEEPER_OP_WIPE)
        disks_ended(m, now, g, op, err, why);
    else if (op == KEEPER_OP_CREATE && err)
        create_failed(m, now, g, err, why);
    else if (err) {
        provision_say(g->why, why);
        g->again = now + AGAIN_LATE;
    } else if (op == KEEPER_OP_CREATE) {
        provision_fault(m, "envmake.guest.made");
        if (g->phase == PHASE_MAKING)
            g->phase = PHASE_MADE;
    }
}
