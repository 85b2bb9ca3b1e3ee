/* The guest part of the core (core.h): promises room for guests, makes, keeps and removes them.
 *
 *   CHECKING → LEASED → MAKING → MADE → KEPT → (forgotten)
 *         ↘ REFUSED         ↘ FAILED ↘ DROPPING → (forgotten)
 *
 * A lease or a refusal is only in memory. From MAKING on, a phase is on the disk before anything is
 * done for it. MAKING and MADE share a record; after a restart the hypervisor's list tells them
 * apart. A guest has one operation under way at most. The next one follows from what is wanted and
 * what the list shows.
 *
 * The disks of a guest are made between its record and the guest, and removed in the opposite
 * order. A kept guest is only started from disks that are here. */
#include "peer/provision/core_internal.h"

#include <stdio.h>
#include <string.h>

#include "peer/base/err.h"

#define REMEMBERED    (30 * VI_SEC) /* for so long a job can ask why it was refused or failed */
#define ASK_EVERY     (5 * VI_SEC)  /* a job that is silent */
#define AGAIN         (1 * VI_SEC)  /* between two operations */
#define AGAIN_LATE    (10 * VI_SEC) /* after a failure */
#define TRIES         6             /* to make a guest that the hypervisor says it has already */
#define ASKED_TO_STOP (20 * VI_SEC) /* then the guest is asked to power off again */

struct provision_guest *provision_guest_find(struct provision *m, const struct vi_id *uuid)
{
    for (unsigned i = 0; i < PROVISION_HERE; i++)
        if (m->guest[i].used && vi_id_equal(&m->guest[i].uuid, uuid))
            return &m->guest[i];
    return NULL;
}

/* Returns a free, cleared entry, or NULL if there is none. A refusal or failure that is only
 * remembered gives way. */
struct provision_guest *provision_guest_place(struct provision *m)
{
    struct provision_guest *old = NULL;
    for (unsigned i = 0; i < PROVISION_HERE; i++) {
        struct provision_guest *g = &m->guest[i];
        if (!g->used || g->phase == PHASE_REFUSED || g->phase == PHASE_FAILED)
            old = old && !old->used ? old : g;
    }
    if (old)
        memset(old, 0, sizeof *old);
    return old;
}

static void view_of(const struct provision *m, const struct provision_guest *g,
                    struct provision_view *v)
{
    memset(v, 0, sizeof *v);
    m->cfg.hooks.view(m->cfg.hooks.arg, &g->uuid, v);
}

int provision_guest_write(struct provision *m, const struct provision_guest *g)
{
    uint8_t b[PROVISION_RECORD_MAX];
    int n = provision_guest_encode(g, b, sizeof b);
    return n < 0 ? n
                 : m->cfg.hooks.save(m->cfg.hooks.arg, PROVISION_RECORD_GUEST, &g->uuid, b,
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
    if (m->cfg.hooks.forget(m->cfg.hooks.arg, PROVISION_RECORD_GUEST, &g->uuid)) {
        g->again = now + AGAIN_LATE;
        provision_say(g->why, "its record can't be removed from the disk");
        return false;
    }
    provision_fault(m, "envmake.guest.forgotten");
    memset(g, 0, sizeof *g);
    return true;
}

/* Forgets a guest that belongs to another host now. Its old disk copies here are noted, and removed
 * with its environment. */
static bool forget_given(struct provision *m, struct provision_guest *g, vi_time now)
{
    if (provision_has_disks(&g->disks) && m->cfg.hooks.left)
        m->cfg.hooks.left(m->cfg.hooks.arg, &g->env, &g->uuid, &g->disks);
    return forget(m, g, now);
}

static void operate(struct provision *m, vi_time now, struct provision_guest *g,
                    enum provision_op op, uint32_t domid)
{
    struct provision_effect *fx = provision_push(m, PROVISION_FX_HV);
    g->again = now + AGAIN;
    if (!fx)
        return; /* the next tick tries again */
    fx->op = op;
    fx->guest = g->uuid;
    fx->env = g->env;
    fx->peer = g->maker;
    fx->domid = domid;
    if (op == PROVISION_OP_CHECK || op == PROVISION_OP_CREATE || op == PROVISION_OP_DISKS ||
        op == PROVISION_OP_WIPE) {
        memcpy(fx->data, g->description, g->len);
        fx->len = g->len;
        fx->disks = g->disks;
    }
    g->copying = op == PROVISION_OP_DISKS;
    g->busy = true;
}

void provision_promised(const struct provision *m, uint64_t *kb, double *pct)
{
    *kb = 0;
    *pct = 0;
    for (unsigned i = 0; i < PROVISION_HERE; i++) {
        const struct provision_guest *g = &m->guest[i];
        struct provision_view v;
        if (!g->used || g->phase == PHASE_REFUSED || g->phase == PHASE_FAILED ||
            (g->phase == PHASE_KEPT && !g->starting))
            continue;
        view_of(m, g, &v);
        if (v.known && v.here)
            continue; /* counted in the list */
        *kb += g->kb;
        *pct += g->pct;
    }
}

/* ---- a job's questions ---- */

static void take_description(struct provision_guest *g, const struct provision_question *q)
{
    struct hv_description d;
    memcpy(g->description, q->description, q->len);
    g->len = q->len;
    g->disks = q->disks;
    if (hv_description_decode(&d, g->description, g->len)) {
        g->len = 0;
        return;
    }
    g->kb = d.target_kb;
    g->pct = PROVISION_PCT_VCPU * d.vcpus;
}

static struct provision_guest *new_guest(struct provision *m, vi_time now, const struct vi_id *from,
                                         const struct provision_question *q)
{
    struct provision_guest *g = provision_guest_place(m);
    if (!g)
        return NULL;
    g->used = true;
    g->uuid = q->guest;
    g->env = q->env;
    g->job = q->job;
    g->maker = *from;
    g->number = q->number;
    g->head = q->head;
    g->heard = now;
    take_description(g, q);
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
    if (g->len == 0)
        remember(g, now, PHASE_REFUSED, "its description can't be read");
    else if (m->cfg.hooks.can_take(m->cfg.hooks.arg, g->kb, g->pct, kb, pct, why, sizeof why))
        remember(g, now, PHASE_REFUSED, why);
    else {
        g->phase = PHASE_CHECKING;
        g->until = now + PROVISION_TERM;
        operate(m, now, g, PROVISION_OP_CHECK, 0);
    }
}

static void begin_making(struct provision *m, vi_time now, struct provision_guest *g)
{
    enum provision_phase before = g->phase;
    g->phase = PHASE_MAKING;
    g->until = 0;
    g->tries = 0;
    g->busy = false; /* an answer to a check would come too late */
    g->disks_there = g->wiped = g->failed = false;
    g->percent = 0;
    g->again = now;
    if (provision_guest_write(m, g)) {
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
           !m->cfg.hooks.owned(m->cfg.hooks.arg, &q->guest);
}

static void make(struct provision *m, vi_time now, const struct vi_id *from,
                 const struct provision_question *q, struct provision_guest *g)
{
    if (!g && q->committed && m->cfg.hooks.env_open(m->cfg.hooks.arg, &q->env)) {
        g = new_guest(m, now, from, q); /* it was dropped here, although the job is committed */
        if (g && g->len > 0)
            begin_making(m, now, g);
    } else if (g && (g->phase == PHASE_LEASED ||
                     (q->committed && (g->phase == PHASE_FAILED || g->phase == PHASE_REFUSED)))) {
        g->why[0] = '\0';
        begin_making(m, now, g);
    }
}

/* The job is committed: the guest is kept here and started. */
static void keep_and_run(struct provision *m, vi_time now, struct provision_guest *g)
{
    g->phase = PHASE_KEPT;
    g->want = PROVISION_WANT_RUN;
    g->starting = true;
    memset(&g->boot, 0, sizeof g->boot);
    g->again = now;
    if (provision_guest_write(m, g)) {
        g->phase = PHASE_MADE;
        g->starting = false;
        provision_say(g->why, "its record can't be written to the host's disk");
        return;
    }
    g->why[0] = '\0';
    provision_fault(m, "envmake.guest.kept");
}

static void drop(vi_time now, struct provision_guest *g)
{
    if (g->phase == PHASE_MAKING || g->phase == PHASE_MADE) {
        g->phase = PHASE_DROPPING;
        g->again = now;
    } else if (g->phase == PHASE_DROPPING)
        g->failed = false; /* nobody will ask why any more */
    else if (g->phase != PHASE_KEPT)
        memset(g, 0, sizeof *g); /* it has no record */
}

static void set_want(struct provision *m, vi_time now, struct provision_guest *g,
                     enum provision_want want)
{
    enum provision_want before = g->want;
    bool was_starting = g->starting;
    bool changed =
        want != before && !(want == PROVISION_WANT_STOP && before == PROVISION_WANT_KILL);
    struct provision_view v;
    if (before == PROVISION_WANT_REMOVE)
        return;
    view_of(m, g, &v);
    if (want == PROVISION_WANT_RUN && v.known && !v.running) {
        g->starting = true;
        changed = true;
    }
    if (!changed)
        return;
    g->want = want;
    if (want != PROVISION_WANT_RUN)
        g->starting = false;
    g->why[0] = '\0';
    g->again = now;
    if (provision_guest_write(m, g)) {
        g->want = before;
        g->starting = was_starting;
        provision_say(g->why, "its record can't be written to the host's disk");
        return;
    }
    provision_fault(m, "envmake.guest.set");
}

static uint64_t print_of(const struct provision_guest *g)
{
    struct hv_description d;
    return hv_description_decode(&d, g->description, g->len) ? 0 : provision_print(&d, &g->disks);
}

static enum provision_state provision_guest_state(const struct provision *m,
                                                  const struct provision_guest *g);

static void list(struct provision *m, const struct provision_question *q,
                 struct provision_answer *a)
{
    unsigned last = q->number;
    for (;;) {
        const struct provision_guest *next = NULL;
        for (unsigned i = 0; i < PROVISION_HERE; i++) {
            const struct provision_guest *g = &m->guest[i];
            if (g->used && vi_id_equal(&g->env, &q->env) && g->number + 1 > last &&
                (g->phase == PHASE_KEPT || g->phase == PHASE_MADE || g->phase == PHASE_MAKING) &&
                (!next || g->number < next->number))
                next = g;
        }
        if (!next)
            return;
        if (a->n == PROVISION_LISTED) {
            a->more = true;
            return;
        }
        a->listed[a->n++] = (struct provision_listed){
            next->uuid, next->number, next->head, provision_guest_state(m, next), print_of(next)};
        last = next->number + 1;
    }
}

void provision_guest_asked(struct provision *m, vi_time now, const struct vi_id *from,
                           const struct provision_question *q, struct provision_answer *a)
{
    struct provision_guest *g = provision_guest_find(m, &q->guest);
    bool its_job = g && vi_id_equal(&g->job, &q->job) && vi_id_equal(&g->maker, from);
    if (q->ask == PROVISION_ASK_LIST) {
        list(m, q, a);
        return;
    }
    if (q->ask == PROVISION_ASK_SET && !g && !m->cfg.hooks.owned(m->cfg.hooks.arg, &q->guest)) {
        /* The guest has migrated away, so the order can't be followed here. */
        a->state = GUEST_UNKNOWN;
        return;
    }
    if (q->ask == PROVISION_ASK_SET) {
        if (g && g->phase == PHASE_KEPT)
            set_want(m, now, g, q->want);
        else if (g && (g->phase == PHASE_MADE || g->phase == PHASE_MAKING) &&
                 q->want == PROVISION_WANT_REMOVE)
            drop(now, g);
    } else if (g && !its_job) {
        if (q->ask != PROVISION_ASK_DROP) {
            a->state = GUEST_REFUSED;
            provision_say(a->why, "a guest with its UUID is known here already");
        }
        return;
    } else {
        if (g)
            g->heard = now;
        if (!g && q->ask == PROVISION_ASK_LEASE &&
            !m->cfg.hooks.env_open(m->cfg.hooks.arg, &q->env)) {
            a->state = GUEST_CHECKING; /* the news of a new environment is still on its way */
            provision_say(a->why, "its environment isn't known there yet");
            return;
        }
        if (given_away(m, q, g)) {
            a->state = GUEST_MOVING;
            return;
        }
        if (!g && q->ask == PROVISION_ASK_LEASE)
            lease(m, now, from, q);
        else if (q->ask == PROVISION_ASK_LEASE &&
                 (g->phase == PHASE_LEASED || g->phase == PHASE_CHECKING))
            g->until = now + PROVISION_TERM;
        else if (q->ask == PROVISION_ASK_MAKE)
            make(m, now, from, q, g);
        else if (q->ask == PROVISION_ASK_RUN && g && g->phase == PHASE_MADE)
            keep_and_run(m, now, g);
        else if (q->ask == PROVISION_ASK_DROP && g)
            drop(now, g);
    }
    g = provision_guest_find(m, &q->guest);
    a->state = g ? provision_guest_state(m, g) : GUEST_NONE;
    if (g)
        provision_say(a->why, g->why);
    if (g && a->state == GUEST_MAKING && g->copying && q->ask == PROVISION_ASK_MAKE) {
        a->state = GUEST_COPYING;
        snprintf(a->why, sizeof a->why, "%u %%", g->percent);
    } else if (g)
        return;
    else if (q->ask == PROVISION_ASK_LEASE) {
        a->state = GUEST_REFUSED;
        provision_say(a->why, "this host keeps as many guests as it can");
    }
}

/* ---- the state of a guest ---- */

static enum provision_state provision_guest_state(const struct provision *m,
                                                  const struct provision_guest *g)
{
    struct provision_view v;
    switch (g->phase) {
    case PHASE_CHECKING: return g->fetching ? GUEST_FETCHING : GUEST_CHECKING;
    case PHASE_LEASED: return GUEST_LEASED;
    case PHASE_REFUSED: return GUEST_REFUSED;
    case PHASE_MAKING: return GUEST_MAKING;
    case PHASE_MADE: return GUEST_MADE;
    case PHASE_FAILED: return GUEST_FAILED;
    case PHASE_DROPPING: return g->failed ? GUEST_MAKING : GUEST_DROPPING;
    case PHASE_KEPT: break;
    }
    if (m->cfg.hooks.moving(m->cfg.hooks.arg, &g->uuid))
        return GUEST_MOVING;
    view_of(m, g, &v);
    if (g->want == PROVISION_WANT_RUN)
        return g->starting || !v.known ? GUEST_STARTING
               : v.running             ? GUEST_RUNNING
                                       : GUEST_STOPPED; /* it has powered off, or is paused */
    return !v.known || v.here || g->want == PROVISION_WANT_REMOVE ? GUEST_STOPPING : GUEST_STOPPED;
}

/* ---- time ---- */

/* Asks a silent job what has become of it. */
static void ask_job(struct provision *m, vi_time now, struct provision_guest *g)
{
    struct provision_question q = {.ask = PROVISION_ASK_WHAT,
                                   .job = g->job,
                                   .guest = g->uuid,
                                   .env = g->env,
                                   .number = g->number};
    struct provision_answer a;
    g->asked = now;
    if (vi_id_equal(&g->maker, &m->cfg.self)) {
        memset(&a, 0, sizeof a);
        provision_job_what(m, &q, &a);
        provision_guest_answered(m, now, g, 0, &a);
        return;
    }
    g->token = ++m->next_token;
    g->asking = provision_ask(m, &g->maker, g->token, &q);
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
        keep_and_run(m, now, g);
}

/* Has this host begun to start the guest since it booted? Only then is a paused domain of it known
 * to be ours: somebody else may just be restoring the guest from a file. */
static bool start_begun(const struct provision *m, const struct provision_guest *g)
{
    return vi_id_is_zero(&g->boot) || vi_id_equal(&g->boot, &m->boot);
}

/* Writes down that it has begun, before the domain is made. */
static bool begin_start(struct provision *m, vi_time now, struct provision_guest *g)
{
    struct vi_id before = g->boot;
    if (start_begun(m, g))
        return true;
    memset(&g->boot, 0, sizeof g->boot);
    if (!provision_guest_write(m, g))
        return true;
    g->boot = before;
    g->again = now + AGAIN_LATE;
    return false;
}

/* Does the next step towards a running guest. */
static void start(struct provision *m, vi_time now, struct provision_guest *g,
                  const struct provision_view *v)
{
    struct vi_id before = g->boot;
    if (!v->here) {
        if (!provision_elsewhere(m, now, g) && begin_start(m, now, g))
            operate(m, now, g, PROVISION_OP_CREATE, 0);
    } else if (v->running) {
        g->boot = m->boot;
        g->starting = false;
        g->why[0] = '\0';
        if (provision_guest_write(m, g)) { /* tries again later, and finds it running */
            g->boot = before;
            g->starting = true;
            g->again = now + AGAIN_LATE;
        }
    } else if (v->paused && !v->incoming && start_begun(m, g)) {
        operate(m, now, g, PROVISION_OP_RUN, v->domid);
    } else if (v->paused && !v->incoming) {
        provision_say(g->why, "somebody else is restoring it on this host, or keeps it paused");
    } else if (!v->incoming) {
        /* It has shut down and Xen preserves it, so it is destroyed and made anew. */
        operate(m, now, g, PROVISION_OP_DESTROY, v->domid);
    }
}

/* The guest is gone for good: removes its disks, and then its record. */
static void vanish(struct provision *m, vi_time now, struct provision_guest *g)
{
    char why[PROVISION_WHY];
    if (provision_has_disks(&g->disks) && !g->wiped)
        operate(m, now, g, PROVISION_OP_WIPE, 0);
    else if (g->phase == PHASE_DROPPING && g->failed) {
        provision_say(why, g->why);
        if (m->cfg.hooks.forget(m->cfg.hooks.arg, PROVISION_RECORD_GUEST, &g->uuid) == 0)
            remember(g, now, PHASE_FAILED, why);
        else
            g->again = now + AGAIN_LATE;
    } else
        (void)forget(m, g, now);
}

static void step_kept(struct provision *m, vi_time now, struct provision_guest *g,
                      const struct provision_view *v)
{
    if (!m->cfg.hooks.owned(m->cfg.hooks.arg, &g->uuid)) {
        (void)forget_given(m, g, now); /* the host that has it keeps it */
        return;
    }
    if (!v->here && m->cfg.hooks.env_gone(m->cfg.hooks.arg, &g->env)) {
        vanish(m, now, g); /* the environment was removed while this host was down */
        return;
    }
    switch (g->want) {
    case PROVISION_WANT_RUN:
        if (g->starting)
            start(m, now, g, v);
        break;
    case PROVISION_WANT_STOP:
        if (v->here && v->running) {
            operate(m, now, g, PROVISION_OP_SHUTDOWN, v->domid);
            g->again = now + ASKED_TO_STOP;
        } else if (v->here && v->paused)
            provision_say(g->why, "it is paused, so it can't power off; use `xl unpause` first");
        else if (v->here)
            operate(m, now, g, PROVISION_OP_DESTROY, v->domid);
        break;
    case PROVISION_WANT_KILL:
        if (v->here)
            operate(m, now, g, PROVISION_OP_DESTROY, v->domid);
        break;
    case PROVISION_WANT_REMOVE:
        if (v->here)
            operate(m, now, g, PROVISION_OP_DESTROY, v->domid);
        else
            vanish(m, now, g);
        break;
    }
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
    struct provision_view v;
    switch (g->phase) {
    case PHASE_CHECKING:
    case PHASE_LEASED:
    case PHASE_REFUSED:
    case PHASE_FAILED:
        if (now >= g->until)
            memset(g, 0, sizeof *g);
        else if (g->fetching && !g->busy && now >= g->again)
            operate(m, now, g, PROVISION_OP_CHECK, 0);
        return;
    case PHASE_MADE: step_made(m, now, g); return;
    default: break;
    }
    if (g->busy || now < g->again)
        return;
    if (m->cfg.hooks.moving(m->cfg.hooks.arg, &g->uuid)) {
        if (g->starting)
            provision_say(
                g->why, "its migration to another host isn't decided: see `violin handover list`");
        return;
    }
    view_of(m, g, &v);
    if (!v.known)
        return;
    if (g->phase == PHASE_MAKING && v.here)
        g->phase = PHASE_MADE;
    else if (g->phase == PHASE_MAKING)
        operate(m, now, g,
                provision_has_disks(&g->disks) && !g->disks_there ? PROVISION_OP_DISKS
                                                                  : PROVISION_OP_CREATE,
                0);
    else if (g->phase == PHASE_DROPPING && v.here)
        operate(m, now, g, PROVISION_OP_DESTROY, v.domid);
    else if (g->phase == PHASE_DROPPING && now >= g->until) /* earlier it might still appear */
        vanish(m, now, g);
    else if (g->phase == PHASE_KEPT)
        step_kept(m, now, g, &v);
}

void provision_guest_tick(struct provision *m, vi_time now)
{
    for (unsigned i = 0; i < PROVISION_HERE; i++)
        if (m->guest[i].used)
            step(m, now, &m->guest[i]);
}

bool provision_guest_quiet(const struct provision_guest *g)
{
    return g->phase == PHASE_KEPT &&
           (g->want == PROVISION_WANT_RUN || g->want == PROVISION_WANT_STOP) && !g->starting &&
           !g->busy;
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
                        enum provision_op op, int err, const char *why)
{
    g->copying = false;
    g->again = now + (err ? AGAIN : 0);
    if (op == PROVISION_OP_DISKS && !err) {
        g->disks_there = true;
        provision_fault(m, "envmake.guest.disks");
    } else if (op == PROVISION_OP_DISKS && err != VI_EAGAIN && g->phase == PHASE_MAKING) {
        provision_say(g->why, why);
        fail_making(now, g);
    } else if (op == PROVISION_OP_WIPE && !err) {
        g->wiped = true;
        provision_fault(m, "envmake.guest.wiped");
    } else if (op == PROVISION_OP_WIPE && !g->failed)
        provision_say(g->why, why);
}

/* VI_EEXIST: before this process was restarted, it may have asked the agent for the same guest.
 * Then the list will show it soon. */
static void create_failed(struct provision *m, vi_time now, struct provision_guest *g, int err,
                          const char *why)
{
    struct provision_view v;
    view_of(m, g, &v);
    provision_say(g->why, why);
    g->again = now + AGAIN;
    if (v.known && v.here)
        return; /* an earlier request has made it: the next step goes on from there */
    if (err == VI_EEXIST && ++g->tries < TRIES)
        g->again = now + AGAIN_LATE;
    else if (g->phase == PHASE_MAKING && provision_has_disks(&g->disks))
        fail_making(now, g);
    else if (g->phase == PHASE_MAKING &&
             !m->cfg.hooks.forget(m->cfg.hooks.arg, PROVISION_RECORD_GUEST, &g->uuid))
        remember(g, now, PHASE_FAILED, why);
    else
        g->again = now + AGAIN_LATE;
}

void provision_done(struct provision *m, vi_time now, const struct vi_id *guest,
                    enum provision_op op, int err, const char *why)
{
    struct provision_guest *g = provision_guest_find(m, guest);
    if (!g || !g->busy)
        return;
    m->due = now;
    if (op == PROVISION_OP_CHECK) {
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
    if (op == PROVISION_OP_DISKS || op == PROVISION_OP_WIPE)
        disks_ended(m, now, g, op, err, why);
    else if (op == PROVISION_OP_CREATE && err)
        create_failed(m, now, g, err, why);
    else if (err) {
        provision_say(g->why, why);
        g->again = now + AGAIN_LATE;
    } else if (op == PROVISION_OP_CREATE) {
        provision_fault(m, "envmake.guest.made");
        if (g->phase == PHASE_MAKING)
            g->phase = PHASE_MADE;
    }
}

/* ---- guests that migrate ---- */

void provision_given(struct provision *m, const struct vi_id *guest)
{
    struct provision_guest *g = provision_guest_find(m, guest);
    m->due = 0;
    if (g && g->phase == PHASE_KEPT)
        (void)forget_given(m, g, 0); /* if it fails, the next step tries again */
}

/* ---- shown ---- */

bool provision_guest_next(const struct provision *m, unsigned *pos,
                          struct provision_guest_view *out)
{
    while (*pos < PROVISION_HERE) {
        const struct provision_guest *g = &m->guest[(*pos)++];
        if (!g->used || (g->phase != PHASE_KEPT && g->phase != PHASE_MADE &&
                         g->phase != PHASE_MAKING && g->phase != PHASE_DROPPING))
            continue;
        memset(out, 0, sizeof *out);
        out->uuid = g->uuid;
        out->env = g->env;
        out->number = g->number;
        out->head = g->head;
        out->run = g->phase != PHASE_KEPT || g->want == PROVISION_WANT_RUN;
        out->state = provision_state_word(provision_guest_state(m, g));
        out->why = g->why;
        (void)hv_description_decode(&out->description, g->description, g->len);
        return true;
    }
    return false;
}
