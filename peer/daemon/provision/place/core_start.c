/* Places the stopped nodes of a START together, as if they were new, and lets them migrate there
 * with their disks. Pure; see core.h.
 *
 * The job has found its nodes. It waits while it is held, and for its turn. Meanwhile the queue may
 * tell it to claim those that run idle, or to join the job that has them all. Then it keeps only
 * the nodes that can migrate, chooses their hosts, and has each one sent. At last it looks again,
 * and starts the nodes wherever they are.
 *
 * If another domain doesn't take them all, the job begins anew without it, which brings the others
 * back. After any other failure they stay where they are. */
#include "peer/daemon/provision/core_internal.h"

#include <string.h>

#include "peer/base/amount.h"
#include "peer/base/fail.h"
#include "peer/base/text.h"

#define EACH_ITEM(j, t) for (t = (j)->item; t < (j)->item + (j)->n; t++)

static bool is_off(const struct provision_item *t)
{
    return !t->done && t->state != GUEST_RUNNING && t->state != GUEST_STARTING;
}

bool provision_is_off_node(const struct provision_item *t)
{
    return !t->head && is_off(t);
}

struct provision_terms provision_terms_of(const struct provision *m, const struct provision_job *j)
{
    struct provision_terms terms = {0};

    if (m->cfg.hooks.terms)
        m->cfg.hooks.terms(m->cfg.hooks.arg, &j->env, &terms);
    return terms;
}

/* ---- what holds it back ---- */

int provision_check_vcpus(const struct provision *m, struct provision_job *j, unsigned vcpus)
{
    unsigned most = provision_terms_of(m, j).most_vcpus;
    if (!most || !vcpus || j->running_vcpus + vcpus <= most)
        return 0;

    j->is_own_fault = true;
    return vi_fail(VI_EFULL, j->why, sizeof j->why, PROVISION_VCPUS_REFUSAL, j->name, most,
                   j->running_vcpus, vcpus);
}

bool provision_outlives_grant(struct provision *m, struct provision_job *j)
{
    if (!provision_terms_of(m, j).grant_has_ended)
        return false;

    j->is_own_fault = true;
    int err =
        vi_fail(VI_EAUTH, j->why, sizeof j->why, "the grant of %s has ended meanwhile", j->name);
    provision_job_over(m, j, err, j->why);
    return true;
}

/* Without `run-time`, nobody expects to wait. */
static bool may_wait_for_grant(const struct provision *m, const struct provision_job *j)
{
    return provision_takes_turns(m, j) && j->start.all_vcpus <= provision_terms_of(m, j).most_vcpus;
}

static bool is_rival(const struct provision_job *j, const struct provision_job *o)
{
    return o != j && o->used && o->phase != JOB_OVER && vi_id_equal(&o->env, &j->env);
}

/* A job has one wish at a time, and two starts without a turn would choose the same CPUs. */
static bool is_behind_another(const struct provision *m, const struct provision_job *j)
{
    for (const struct provision_job *o = m->jobs; o != j && !j->turn.job.serial; o = o->next) {
        bool wishes = o->turn.request.kind != TURN_WISH_NONE;
        bool has_begun = o->phase == JOB_SETTING && o->item[0].state != GUEST_STOPPED;

        if (is_rival(j, o) && !o->turn.job.serial &&
            (wishes || (o->kind == PROVISION_START && !has_begun)))
            return true;
    }
    return false;
}

/* A stop repeats its order until it has seen the node off, and would stop it again. */
static bool is_behind_stop(const struct provision *m, const struct provision_job *j)
{
    for (const struct provision_job *o = m->jobs; o; o = o->next)
        if (is_rival(j, o) && o->kind == PROVISION_STOP &&
            provision_set_of(&o->nodes) & j->start.numbers)
            return true;
    return false;
}

bool provision_is_lock_in_use(const struct provision *m, const struct provision_job *j)
{
    for (const struct provision_job *o = m->jobs; o; o = o->next)
        if (is_rival(j, o) && o->lock.n)
            return true;
    return false;
}

bool provision_may_count(struct provision *m, vi_time now, struct provision_job *j)
{
    bool has_lock = j->lock.held;
    bool needs_lock = j->phase == JOB_LOOKING && provision_terms_of(m, j).most_vcpus;

    if (needs_lock && !j->lock.n && provision_is_lock_in_use(m, j))
        return false;
    if ((has_lock || needs_lock) && !provision_lock(m, now, j))
        return false;
    if (needs_lock && !has_lock) { /* what it has counted so far may be outdated */
        j->err = 0;
        provision_order_look(now, j);
    }
    return true;
}

bool provision_is_held(const struct provision *m, struct provision_job *j)
{
    if (is_behind_stop(m, j))
        provision_say(j->why, "some of its nodes are just being stopped");
    else if (is_behind_another(m, j))
        provision_say(j->why, "an earlier start of other nodes comes first");
    else
        return may_wait_for_grant(m, j) && provision_check_vcpus(m, j, j->start.vcpus);
    return true;
}

/* ---- what it asks for ---- */

/* For a START, the census has the nodes that run. Those of other jobs may be anywhere. */
static bool is_joined(const struct provision_job *j, unsigned number)
{
    return j->census.taken[number] &&
           (!j->turn.job.serial || j->start.numbers & turn_node_bit(number));
}

const struct vi_id *provision_host_of_others(const struct provision *m,
                                             const struct provision_job *j)
{
    const struct vi_id *host = NULL;

    for (unsigned i = 1; i <= PROVISION_GUESTS; i++)
        if (is_joined(j, i) && (!host || provision_is_abroad(m, host)))
            host = &j->census.by[i].host;
    return host;
}

/* Returns whether a node that can't come to that domain is elsewhere. No domain can plan that. */
static bool is_split_for_good(const struct provision *m, const struct provision_job *j, bool stays,
                              const char *domain)
{
    char its[PROVISION_DOMAIN];

    for (const struct provision_item *t = j->item; t < j->item + j->n; t++) {
        bool is_bound = is_off(t) ? stays : j->turn.job.serial != 0;

        (void)provision_domain_is(m, &t->host, its);
        if (!t->head && !t->done && is_bound && strcmp(its, domain) != 0)
            return true;
    }
    return false;
}

static bool was_sent_there(const struct provision *m, const struct provision_terms *terms,
                           const struct vi_id *host)
{
    char domain[PROVISION_DOMAIN];

    return provision_domain_is(m, host, domain) && !strcmp(domain, terms->sent_to);
}

struct turn_request provision_start_request(const struct provision *m,
                                            const struct provision_job *j,
                                            char domain[PROVISION_DOMAIN])
{
    const struct provision_hooks *h = &m->cfg.hooks;
    const struct policy_rules *rules = h->rules ? h->rules(h->arg, &j->env) : NULL;
    const struct provision_terms terms = provision_terms_of(m, j);
    const struct vi_id *running = provision_host_of_others(m, j), *stopped = NULL;
    struct turn_request r = {TURN_WISH_START, .vcpus = 1, .kb = 1, .numbers = j->start.numbers};
    const struct provision_item *t;

    r.stays = j->start.stays || !terms.may_send || !terms.is_automatic || (rules && rules->n);
    EACH_ITEM(j, t)
    {
        if (t->head || t->done || r.nodes == TURN_NODES)
            continue;
        r.vcpus = (unsigned)vi_lesser(vi_greater(r.vcpus, t->vcpus), TURN_VCPUS);
        r.kb = vi_greater(r.kb, (uint64_t)t->mib * 1024);
        if (!is_off(t))
            continue;
        r.nodes++;
        r.disk_kb = vi_greater(r.disk_kb, (uint64_t)t->disk_mib * 1024);
        r.stays |= !t->may_leave;
        turn_place_add(&r.at, &t->host);
        stopped = stopped ? stopped : &t->host;
    }
    if (!stopped && !(j->turn.job.serial && running))
        return (struct turn_request){.kind = TURN_WISH_NONE};

    domain[0] = '\0';
    if (running || r.stays || was_sent_there(m, &terms, stopped))
        (void)provision_domain_is(m, running ? running : stopped, domain);
    return is_split_for_good(m, j, r.stays, domain) ? (struct turn_request){.kind = TURN_WISH_NONE}
                                                    : r;
}

/* ---- choosing ---- */

/* Nodes that are named leave a host without memory in any mode, as with `violin guest start`. */
static bool is_to_be_placed(const struct provision *m, const struct provision_job *j,
                            const struct provision_terms *terms, const struct provision_item *t)
{
    bool is_bound = j->start.stays || (j->turn.has_come && j->turn.request.stays);
    bool may_need = provision_has_list(&j->nodes) && !provision_is_abroad(m, &t->host);

    return provision_is_off_node(t) && t->may_leave && !is_bound && terms->may_send &&
           (terms->is_automatic || may_need);
}

/* False: no node can migrate. The others follow one that stays, as they follow one that runs. */
static bool keep_nodes_to_place(const struct provision *m, struct provision_job *j)
{
    const struct provision_terms terms = provision_terms_of(m, j);
    struct provision_item *t;
    unsigned n = 0;

    j->spec = (struct provision_spec){.weight = 1, .no_kernel = true, .on_lan = terms.on_lan};
    EACH_ITEM(j, t)
    {
        bool is_placed = is_to_be_placed(m, j, &terms, t);

        if (provision_is_off_node(t) && (!is_placed || was_sent_there(m, &terms, &t->host))) {
            j->census.taken[t->number] = true;
            j->census.by[t->number].uuid = t->uuid;
            j->census.by[t->number].host = t->host;
        }
        if (!is_placed)
            continue;

        j->spec.vcpus = (uint32_t)vi_greater(j->spec.vcpus, t->vcpus);
        j->spec.kb = j->spec.max_kb = vi_greater(j->spec.kb, (uint64_t)t->mib * 1024);
        t->from = t->host;
        t->placed = false;
        j->item[n++] = *t;
    }

    j->n = n ? n : j->n;
    j->start.is_needy = !terms.is_automatic;
    return n > 0;
}

static void count_nodes(struct provision_job *j)
{
    struct provision_start *s = &j->start;

    s->numbers = s->nodes = s->vcpus = s->all_vcpus = 0;
    for (const struct provision_item *t = j->item; t < j->item + j->n; t++) {
        s->nodes += provision_is_off_node(t);
        s->vcpus += provision_is_off_node(t) ? t->vcpus : 0;
        s->all_vcpus += t->head || t->done ? 0 : t->vcpus;
        s->numbers |= t->done ? 0 : turn_node_bit(t->number);
    }
}

/* Returns an error with the job's `why` if the grant refuses the start, which then doesn't wait. */
static int check_grant(const struct provision *m, struct provision_job *j)
{
    unsigned most = provision_terms_of(m, j).most_vcpus;
    if (!most || !j->start.vcpus || j->start.all_vcpus <= most)
        return may_wait_for_grant(m, j) ? 0 : provision_check_vcpus(m, j, j->start.vcpus);

    j->is_own_fault = true;
    return vi_fail(VI_EREFUSED, j->why, sizeof j->why,
                   "the grant of %s lets %u vCPUs run, but these nodes have %u: start fewer, or "
                   "have `--max-running-vcpus` raised",
                   j->name, most, j->start.all_vcpus);
}

/* A job starts whole or not at all. Returns its error if it has failed to find some nodes. */
static int check_whole(const struct provision *m, struct provision_job *j)
{
    bool has_node = false;

    for (const struct provision_item *t = j->item; t < j->item + j->n; t++)
        has_node |= provision_is_off_node(t);
    if (!j->err || !provision_takes_turns(m, j))
        return 0;

    if (has_node)
        (void)vi_text_add(j->why, sizeof j->why, "; a job starts whole, so no node was started");
    return j->err;
}

static void begin_moving(struct provision *m, vi_time now, struct provision_job *j)
{
    j->phase = JOB_MOVING;
    j->since = now;
    provision_start_tick(m, now, j);
}

/* Does what the queue has asked for. Returns whether the START's nodes run in the job it joins. */
static bool follow_cue(struct provision *m, vi_time now, struct provision_job *j)
{
    const enum turn_why cue = j->turn.cue;
    struct provision_item *t;

    j->turn.cue = TURN_WHY_NONE;
    j->turn.joins = cue == TURN_WHY_JOINED && !j->start.nodes;
    if (j->turn.joins) {
        provision_turn_end(m, j);
    } else if (cue == TURN_WHY_UNCLAIMED) {
        EACH_ITEM(j, t)
        t->done |= t->head;
        j->start.stage = START_CLAIMING;
        begin_moving(m, now, j);
    }
    return j->turn.joins;
}

/* No domain can give a turn to nodes in two, and the start would take them from their jobs. */
static int check_one_domain(struct provision *m, struct provision_job *j)
{
    char domain[PROVISION_DOMAIN];
    const bool adds_to_running = j->start.vcpus && j->start.all_vcpus > j->start.vcpus;

    if (!j->turn.job.serial || !adds_to_running ||
        provision_start_request(m, j, domain).kind != TURN_WISH_NONE)
        return 0;

    provision_undo_run_time(m, j);
    return vi_fail(VI_EREFUSED, j->why, sizeof j->why,
                   "these nodes of %s are in two domains, and some run: stop those first", j->name);
}

bool provision_may_start(struct provision *m, vi_time now, struct provision_job *j)
{
    if (j->start.was_stopped) {
        provision_job_over(m, j, VI_ECANCELED, PROVISION_WITHDRAWN);
        return false;
    }
    if (provision_outlives_grant(m, j))
        return false;

    int err = check_whole(m, j);
    if (!err && j->start.stage == START_PLACED)
        return true;

    count_nodes(j);
    if (err || (err = check_grant(m, j)) || (err = provision_choose_job(m, j)) ||
        (err = check_one_domain(m, j))) {
        provision_job_over(m, j, err, j->why);
        return false;
    }
    if (j->run_time.stage == RUN_TIME_ORDERED) /* it has no node, so nothing waits */
        return true;

    bool claims = j->turn.cue == TURN_WHY_UNCLAIMED;
    if (follow_cue(m, now, j))
        return true;
    if (claims || provision_awaits_turn(m, now, j))
        return false;
    if (!keep_nodes_to_place(m, j))
        return true;

    begin_moving(m, now, j);
    return false;
}

/* ---- migrating ---- */

static void begin_anew(vi_time now, struct provision_job *j, const char *why)
{
    bool was_bound_there = j->away.site.kind == SITE_JOINED || j->turn.nodes_in[0];

    provision_say(j->why, why);
    provision_domain_failed(j);
    j->start = (struct provision_start){.stays = !j->away.retries || was_bound_there};
    j->turn.has_come = false;
    j->why[0] = '\0';
    j->err = 0;
    provision_order_look(now, j);
}

static void choose_hosts(struct provision *m, vi_time now, struct provision_job *j)
{
    char why[PROVISION_WHY] = "the hosts didn't say in time whether they have room";
    int err = provision_place(m, now, j, why);
    struct provision_item *t;

    if (err && (err != VI_EAGAIN || now - j->since > PROVISION_PLACING_MOST))
        begin_anew(now, j, why);
    if (err)
        return;

    j->start.stage = START_MIGRATING;
    EACH_ITEM(j, t)
    t->done = vi_id_equal(&t->host, &t->from);
}

/* Across domains, two hosts only know each other while both take part in the environment. */
static void send_node(struct provision *m, vi_time now, struct provision_job *j,
                      struct provision_item *t)
{
    const struct provision_question q = {PROVISION_ASK_SEND, j->id, t->uuid, j->env, .to = t->host};
    struct provision_answer unheard = {0};
    bool is_abroad = provision_is_abroad(m, &t->from) || provision_is_abroad(m, &q.to);

    if (is_abroad && vi_id_equal(&q.to, &m->cfg.self))
        provision_guest_asked(m, now, &m->cfg.self, &q, &unheard);
    else if (is_abroad)
        (void)provision_ask(m, &q.to, ++m->next_token, &q);

    t->host = t->from;
    provision_job_put(m, now, j, t, &q);
    t->host = q.to;
}

static void claim_node(struct provision *m, vi_time now, struct provision_job *j,
                       struct provision_item *t)
{
    const struct provision_question q = {PROVISION_ASK_ASSIGN, j->id, t->uuid, j->env,
                                         .node_job = j->turn.job};

    provision_job_put(m, now, j, t, &q);
}

static void end_claim(struct provision *m, vi_time now, struct provision_job *j,
                      const struct provision_item *failed)
{
    j->start.stage = START_UNPLACED;
    if (failed)
        provision_job_over(m, j, VI_EREFUSED, failed->why);
    else
        provision_order_look(now, j);
}

void provision_start_answered(vi_time now, struct provision_item *t, enum provision_state state)
{
    t->again = now + PROVISION_SOON;
    t->has_failed = state == GUEST_REFUSED;
    t->done = state != GUEST_MOVING;
}

void provision_start_tick(struct provision *m, vi_time now, struct provision_job *j)
{
    const struct provision_item *failed = NULL;
    struct provision_item *t;
    unsigned asking = 0, left = 0;

    if (j->start.stage == START_UNPLACED)
        choose_hosts(m, now, j);
    if (j->start.stage != START_MIGRATING && j->start.stage != START_CLAIMING)
        return;

    EACH_ITEM(j, t)
    asking += t->token != 0;
    EACH_ITEM(j, t)
    {
        if (!t->done && !t->token && t->again <= now && asking < PROVISION_AT_ONCE) {
            (j->start.stage == START_CLAIMING ? claim_node : send_node)(m, now, j, t);
            asking += t->token != 0;
        }
        left += !t->done;
        failed = t->has_failed ? t : failed;
    }

    if (left)
        return;
    if (j->start.stage == START_CLAIMING) {
        end_claim(m, now, j, failed);
        return;
    }
    if (failed) {
        begin_anew(now, j, failed->why);
        return;
    }
    if (j->away.site.kind == SITE_ROOMIER && !provision_host_of_others(m, j))
        m->cfg.hooks.made_abroad(m->cfg.hooks.arg, &j->id, &j->env, j->away.site.domain,
                                 j->n * j->spec.vcpus);
    j->start.stage = START_PLACED;
    j->err = 0; /* it is found again */
    provision_order_look(now, j);
    provision_survey(m, now, j);
}
