/* Lets the order for an environment with a `run-time` wait for its turn (policy/turns/turns.h).
 *
 * A MAKE waits after its census, and a START after it has found the nodes. It has a record then,
 * and no lock. Anything may have happened by the time that its turn comes, so it begins again, and
 * passes this point. A START that is held back (core_start.c) waits here, too, without a wish.
 * The wish is repeated until the job is over, which keeps the CPUs for it. Pure;
 * see core.h. */
#include "peer/daemon/provision/core_internal.h"

#include <stdio.h>
#include <string.h>

#include "peer/base/amount.h"
#include "peer/base/assert.h"
#include "peer/base/err.h"
#include "peer/base/text.h"

#define WISH_EVERY     (200 * VI_MSEC)
#define CALM_EVERY     (2 * VI_SEC) /* well within the queue's lease */
#define DESCRIBE_EVERY (5 * VI_SEC) /* since rules and hosts may change */
#define COUNT_EVERY    (2 * VI_SEC)
#define NEVER_MOST     (30 * VI_SEC) /* later, the hosts that it would fit may only be away */
#define ANSWER_DUE     (5 * VI_SEC)  /* until then, a missing answer is worth no word */

/* Of a wish's datagram, for the hosts of stopped nodes and for the request. */
#define WISH_BYTES 810
#define HOST_BYTES 12

_Static_assert(PROVISION_GUESTS <= TURN_NODES && TURN_NODES <= PLACE_GUESTS,
               "a place has all nodes");

/* ---- who waits ---- */

/* Returns whether the nodes take a turn. A person's choice of a host is followed at once. */
static bool describe_making(const struct provision *m, const struct provision_job *j,
                            struct turn_request *r)
{
    *r = (struct turn_request){TURN_WISH_MAKE, .nodes = provision_count_nodes(j),
                               .vcpus = j->spec.vcpus, .kb = j->spec.kb};
    for (const struct provision_item *t = j->item + j->n - r->nodes; t < j->item + j->n; t++) {
        const struct place_guest g = provision_asks(m, j, t);

        r->apart =
            (unsigned)vi_greater(r->apart, policy_rule_widest_spread(&g.rules, &g.env, g.tag));
        r->numbers |= turn_node_bit(t->number);
    }
    return r->nodes && !j->item[j->n - 1].fixed;
}

/* New nodes are made in the domain of those that exist, unless that has refused them. */
static void find_domain_of_others(const struct provision *m, const struct provision_job *j,
                                  char domain[PROVISION_DOMAIN])
{
    const struct vi_id *host = provision_host_of_others(m, j);

    if (host && !provision_has_given_up(m, j, host))
        (void)provision_domain_is(m, host, domain);
}

static bool is_job(const struct provision *m, const struct provision_job *j)
{
    return m->cfg.hooks.is_job && m->cfg.hooks.is_job(m->cfg.hooks.arg, &j->env);
}

static void fail(struct provision *m, struct provision_job *j, const char *why)
{
    provision_job_over(m, j, VI_EREFUSED, why);
}

static void begin_waiting(struct provision *m, vi_time now, struct provision_job *j)
{
    struct provision_turn *t = &j->turn;

    if (t->tries++ == 0) {
        t->since = now;
        t->since_wall = m->cfg.hooks.wall(m->cfg.hooks.arg);
    }
    t->again = t->describe_at = j->since = now;
    t->counted_vcpus = j->running_vcpus;
    t->overlaps |= t->job.serial && j->start.all_vcpus > j->start.vcpus;
    t->has_overlapped |= t->overlaps;
    j->phase = JOB_WAITING;
    j->err = 0;
    j->why[0] = '\0';

    provision_unlock(m, j);
    if (provision_job_write(m, j))
        fail(m, j, "this host can't note in its state folder that it waits: is the disk full?");
    else
        provision_turn_tick(m, now, j);
}

bool provision_awaits_turn(struct provision *m, vi_time now, struct provision_job *j)
{
    char domain[PROVISION_DOMAIN] = "";
    struct turn_request r = {.kind = TURN_WISH_NONE};
    bool is_held = j->kind == PROVISION_START && provision_is_held(m, j);

    if (j->kind == PROVISION_START && !is_held)
        r = provision_start_request(m, j, domain);
    else if (j->kind == PROVISION_MAKE)
        find_domain_of_others(m, j, domain);
    bool takes_turn = j->kind == PROVISION_MAKE ? describe_making(m, j, &r) : r.kind;

    if (!takes_turn || !is_job(m, j)) {
        provision_turn_end(m, j);
        r = (struct turn_request){.kind = TURN_WISH_NONE};
    }
    if (!is_held && (r.kind == TURN_WISH_NONE || j->turn.has_come))
        return false;

    j->turn.request = r;
    memcpy(j->turn.nodes_in, domain, sizeof domain);
    begin_waiting(m, now, j);
    return true;
}

/* ---- the wish ---- */

/* Nodes that start where they are need nothing but CPUs and memory there. */
static void describe_needs(const struct provision *m, struct provision_job *j)
{
    struct turn_request *r = &j->turn.request;
    size_t bytes =
        vi_greater(PLACE_REQUEST_LEAST, vi_excess(WISH_BYTES, HOST_BYTES * (size_t)r->at.n));
    struct place_guest nodes[PLACE_GUESTS];
    unsigned n = 0;

    for (const struct provision_item *t = j->item; t < j->item + j->n && n < r->nodes; t++) {
        if (j->kind == PROVISION_START ? !provision_is_off_node(t) || !t->mib : t->head)
            continue;

        struct place_guest *g = &nodes[n++];
        *g = provision_asks(m, j, t);
        g->rules.n = r->stays ? 0 : g->rules.n;
        g->disk_kb = r->stays ? 0 : (uint64_t)t->disk_mib * 1024;
        for (unsigned i = 0; j->kind == PROVISION_MAKE && i < j->spec.n_disks; i++)
            g->disk_kb += j->spec.sectors[i] / 2;
    }

    if (!n || n < r->nodes) /* all of a START's nodes run, or a restart has left only their size */
        r->needs.n_groups = 0;
    else if (m->cfg.hooks.request && !r->stays)
        m->cfg.hooks.request(m->cfg.hooks.arg, &j->env, nodes, n, bytes, &r->needs);
    else
        place_request_of(&r->needs, nodes, n, NULL, 0, bytes);
}

/* A MAKE waits again after it has given its place back, or another domain has let it down. */
static void wish(struct provision *m, vi_time now, struct provision_job *j)
{
    struct provision_turn *t = &j->turn;

    if (now >= t->describe_at) {
        t->describe_at = now + DESCRIBE_EVERY;
        describe_needs(m, j);
    }
    memcpy(&t->request.attempt, j->id.b, sizeof t->request.attempt);
    t->request.attempt += t->tries;
    t->request.serial = t->job.serial;
    t->request.run_time_s = t->job.run_time_s;
    t->request.was_refused =
        j->kind == PROVISION_MAKE ? t->tries > 1 && !t->has_returned : j->away.retries;
    t->request.waited_s = (uint32_t)((now - t->since) / VI_SEC);
    m->cfg.hooks.wish(m->cfg.hooks.arg, &j->env, &t->request, t->nodes_in);
}

void provision_turn_end(struct provision *m, struct provision_job *j)
{
    if (j->turn.request.kind == TURN_WISH_NONE)
        return;

    j->turn.request.kind = TURN_WISH_NONE;
    j->turn.request.serial = j->turn.job.serial;
    j->turn.has_come = false;
    m->cfg.hooks.wish(m->cfg.hooks.arg, &j->env, &j->turn.request, "");
}

/* ---- waiting ---- */

/* cue: what the queue has told it to do instead of waiting, if that is why. */
static void stop_waiting(struct provision *m, vi_time now, struct provision_job *j, bool has_come,
                         enum turn_why cue)
{
    j->why[0] = '\0';
    j->turn.has_no_room = provision_jobs_at_work(m, true) >= PROVISION_JOBS;
    if (j->turn.has_no_room) {
        j->turn.again = now + WISH_EVERY;
        provision_say(j->why, "this host is making or starting other jobs' nodes");
        return;
    }

    if (j->kind == PROVISION_MAKE) {
        provision_job_anew(now, j);
    } else {
        /* From here on, the order's operation repeats it after a restart. A deputy has none. */
        if (!provision_is_taken_over(m, j))
            provision_job_forget(m, j);
        provision_order_look(now, j);
        j->away.retries = false;
    }
    if (has_come)
        provision_deposit_end(m, j);
    j->turn.has_come = has_come;
    j->turn.cue = cue;
    j->turn.has_returned = false;
}

static void heed_verdict(struct provision *m, vi_time now, struct provision_job *j)
{
    struct provision_turn *t = &j->turn;
    const struct turn_verdict *v = &t->verdict.is;
    char why[PROVISION_WHY];

    m->cfg.hooks.verdict(m->cfg.hooks.arg, &j->env, t->job.serial, &t->verdict);
    if (v->is == TURN_HAS_COME || v->why > TURN_WHY_UNANSWERED)
        t->overlaps = v->why == TURN_WHY_OVERLAP;
    t->has_overlapped |= t->overlaps;

    if (v->is == TURN_HAS_COME || v->why == TURN_WHY_CHANGED || v->why == TURN_WHY_JOINED ||
        v->why == TURN_WHY_UNCLAIMED) {
        stop_waiting(m, now, j, v->is == TURN_HAS_COME, v->why);
    } else if (v->is == TURN_NEVER_FITS && !t->is_resumed && now - t->since < NEVER_MOST) {
        snprintf(why, sizeof why, "%s can never have its turn: %s", j->name, t->verdict.why);
        provision_undo_run_time(m, j);
        j->is_own_fault = true;
        fail(m, j, why);
    } else if (v->why != TURN_WHY_UNANSWERED || now - j->since > ANSWER_DUE) {
        provision_say(j->why, t->verdict.why);
    }
}

/* The survey counts the vCPUs that run. If those have changed, they may be the START's own. */
static void await_release(struct provision *m, vi_time now, struct provision_job *j)
{
    if (now >= j->search.began + COUNT_EVERY && provision_terms_of(m, j).most_vcpus)
        provision_survey(m, now, j);
    if (j->running_vcpus != j->turn.counted_vcpus || !provision_is_held(m, j))
        stop_waiting(m, now, j, false, TURN_WHY_NONE);
}

/* A job has one wish. An order can meet another one's after a deputy has taken either over. */
static bool is_behind_same_wish(const struct provision *m, const struct provision_job *j)
{
    for (const struct provision_job *o = m->jobs; o && o != j; o = o->next)
        if (o->used && o->phase != JOB_OVER && o->turn.request.kind != TURN_WISH_NONE &&
            vi_id_equal(&o->env, &j->env) && o->turn.job.serial == j->turn.job.serial)
            return true;
    return false;
}

bool provision_waits_calmly(const struct provision_job *j, vi_time now)
{
    return j->phase == JOB_WAITING && j->turn.request.kind != TURN_WISH_NONE &&
           j->turn.verdict.is.is == TURN_MUST_WAIT &&
           j->turn.verdict.is.why > TURN_WHY_UNANSWERED && !j->turn.has_no_room &&
           now - j->since > ANSWER_DUE;
}

void provision_verdicts_changed(struct provision *m, vi_time now)
{
    for (struct provision_job *j = m->jobs; j; j = j->next)
        if (j->used && provision_waits_calmly(j, now) && j->turn.again > now + WISH_EVERY) {
            j->turn.again = j->turn.ticked_at + WISH_EVERY;
            m->due = j->turn.again < m->due ? j->turn.again : m->due;
        }
}

void provision_turn_tick(struct provision *m, vi_time now, struct provision_job *j)
{
    bool wishes = j->turn.request.kind != TURN_WISH_NONE;
    if (now < j->turn.again)
        return;

    /* All orders that only wait are due together, so that the daemon wakes once for them. */
    j->turn.again =
        provision_waits_calmly(j, now) ? now - now % CALM_EVERY + CALM_EVERY : now + WISH_EVERY;
    j->turn.ticked_at = now;
    if (j->phase == JOB_WAITING)
        provision_deposit(m, now, j);
    if (j->deputy.may_have_gone_on ||
        (wishes && j->phase == JOB_WAITING && is_behind_same_wish(m, j)))
        return;

    if (wishes)
        wish(m, now, j);
    if (j->phase != JOB_WAITING || provision_outlives_grant(m, j))
        return;

    if (provision_has_lost_env(m, now, j))
        fail(m, j, "the environment was removed meanwhile");
    else if (wishes && is_job(m, j))
        heed_verdict(m, now, j);
    else if (!m->cfg.hooks.env_open(m->cfg.hooks.arg, &j->env))
        return;
    else if (wishes)
        stop_waiting(m, now, j, false, TURN_WHY_NONE); /* its `run-time` was taken off */
    else
        await_release(m, now, j);
}

void provision_turn_resume(struct provision *m, vi_time now, struct provision_job *j)
{
    vi_time waited = m->cfg.hooks.wall(m->cfg.hooks.arg) - j->turn.since_wall;

    j->turn.since = now - (waited > 0 ? waited : 0);
    j->turn.is_noted = j->turn.is_resumed = true;
    j->deputy.may_have_gone_on = !vi_id_is_zero(&j->deputy.host);
    j->start.numbers = j->turn.request.numbers;
    if (j->kind == PROVISION_MAKE)
        (void)describe_making(m, j, &j->turn.request);
    else if (j->turn.request.nodes || j->turn.request.numbers)
        j->turn.request.kind = TURN_WISH_START;
}

/* ---- its place ---- */

const struct turn_place *provision_turn_place(const struct provision_job *j)
{
    return j->turn.has_come && j->turn.verdict.is.place.n ? &j->turn.verdict.is.place : NULL;
}

/* Returns how many nodes the hosts could hold without other guests, but for the excluded ones. */
static uint64_t count_slots(const struct provision_job *j)
{
    const struct place_guest g = {.exclusion = j->turn.excluded,
                                  .n_exclusions = j->turn.n_excluded};
    uint64_t slots = 0;

    for (const struct provision_job_host *h = j->host; h < j->host + j->n_hosts; h++)
        if (!place_permits(&g, &h->h).reason)
            slots += vi_lesser(place_whole_cpus(&h->h.load, 0) / j->spec.vcpus,
                               h->h.load.total_kb / j->spec.kb);
    return slots;
}

void provision_return_place(struct provision_job *j, const struct vi_id *culprit,
                            enum place_reason reason)
{
    struct provision_turn *t = &j->turn;

    VI_ASSERT(j->kind == PROVISION_MAKE && j->phase == JOB_DROPPING);
    if (!provision_turn_place(j) || j->away.retries || t->returns == PROVISION_RETURNS)
        return;

    t->returns++;
    if (culprit) {
        struct place_exclusion *x = &t->excluded[t->n_excluded++];

        *x = (struct place_exclusion){*culprit, .reason = reason};
        (void)vi_text_add(x->text, sizeof x->text, "%s", j->why);
    }
    j->away.retries = t->has_returned = count_slots(j) >= provision_count_nodes(j);
}
