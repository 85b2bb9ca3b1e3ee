/* Places the stopped nodes of a START together, as if they were new, and lets them migrate there
 * with their disks. Pure; see core.h.
 *
 * The job has found its nodes. It waits while it is held, and for its turn. Then it keeps only the
 * nodes that can migrate, chooses their hosts, and has each one sent. At last it looks again, and
 * starts the nodes wherever they are.
 *
 * If another domain doesn't take them all, the job begins anew without it, which brings the others
 * back. After any other failure they stay where they are. */
#include "peer/daemon/provision/core_internal.h"

#include <string.h>

#include "peer/base/amount.h"
#include "peer/base/fail.h"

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
    const struct provision_hooks *h = &m->cfg.hooks;
    bool is_job = j->run_time.stage == RUN_TIME_ORDERED ? j->run_time.seconds > 0
                                                        : h->is_job && h->is_job(h->arg, &j->env);

    return is_job && j->start.all_vcpus <= provision_terms_of(m, j).most_vcpus;
}

/* Two starts would choose the same CPUs. An environment has one wish at a time, and the jobs of a
 * host share its lock. */
static bool is_behind_another(const struct provision *m, const struct provision_job *j)
{
    for (const struct provision_job *o = m->jobs; o != j; o = o->next) {
        bool has_begun = o->phase == JOB_SETTING && o->turn.request.kind == TURN_WISH_NONE &&
                         o->item[0].state != GUEST_STOPPED && !o->lock.held;

        if (o->used && o->kind == PROVISION_START && o->phase != JOB_OVER && !has_begun &&
            vi_id_equal(&o->env, &j->env))
            return true;
    }
    return false;
}

bool provision_may_count(struct provision *m, vi_time now, struct provision_job *j)
{
    bool has_lock = j->lock.held;
    bool needs_lock =
        j->phase == JOB_LOOKING && provision_terms_of(m, j).most_vcpus && !is_behind_another(m, j);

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
    if (!is_behind_another(m, j))
        return may_wait_for_grant(m, j) && provision_check_vcpus(m, j, j->start.vcpus);

    provision_say(j->why, "an earlier start of other nodes comes first");
    return true;
}

/* ---- what it asks for ---- */

/* Returns a host with a node that runs: one at home if there is any. NULL: none runs. */
static const struct vi_id *host_of_running(const struct provision *m, const struct provision_job *j)
{
    const struct vi_id *host = NULL;

    for (unsigned i = 1; i <= PROVISION_GUESTS; i++)
        if (j->census.taken[i] && (!host || provision_is_abroad(m, host)))
            host = &j->census.by[i].host;
    return host;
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
    const struct vi_id *running = host_of_running(m, j), *stopped = NULL;
    struct turn_request r = {TURN_WISH_START, .vcpus = 1, .kb = 1};
    const struct provision_item *t;
    char its[PROVISION_DOMAIN];

    r.stays = j->start.stays || !terms.may_send || !terms.is_automatic || (rules && rules->n);
    EACH_ITEM(j, t)
    {
        if (!provision_is_off_node(t) || r.nodes == TURN_NODES)
            continue;
        r.nodes++;
        r.vcpus = (unsigned)vi_lesser(vi_greater(r.vcpus, t->vcpus), TURN_VCPUS);
        r.kb = vi_greater(r.kb, (uint64_t)t->mib * 1024);
        r.disk_kb = vi_greater(r.disk_kb, (uint64_t)t->disk_mib * 1024);
        r.stays |= !t->may_leave;
        turn_place_add(&r.at, &t->host);
        stopped = stopped ? stopped : &t->host;
    }
    if (!stopped)
        return (struct turn_request){.kind = TURN_WISH_NONE};

    domain[0] = '\0';
    if (running || r.stays || was_sent_there(m, &terms, stopped))
        (void)provision_domain_is(m, running ? running : stopped, domain);
    (void)provision_domain_is(m, stopped, its);

    bool is_split_for_good = r.stays && strcmp(its, domain) != 0; /* no domain can plan that */
    return is_split_for_good ? (struct turn_request){.kind = TURN_WISH_NONE} : r;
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

    s->nodes = s->vcpus = s->all_vcpus = 0;
    for (const struct provision_item *t = j->item; t < j->item + j->n; t++) {
        s->nodes += provision_is_off_node(t);
        s->vcpus += provision_is_off_node(t) ? t->vcpus : 0;
        s->all_vcpus += t->head || t->done ? 0 : t->vcpus;
    }
}

/* Returns an error with the job's `why` if the grant refuses the start, which then doesn't wait. */
static int check_grant(const struct provision *m, struct provision_job *j)
{
    unsigned most = provision_terms_of(m, j).most_vcpus;
    if (!most || !j->start.vcpus || j->start.all_vcpus <= most)
        return may_wait_for_grant(m, j) ? 0 : provision_check_vcpus(m, j, j->start.vcpus);

    j->is_own_fault = true;
    return vi_fail(VI_EFULL, j->why, sizeof j->why,
                   "the grant of %s lets %u vCPUs run, but these nodes have %u: start fewer, or "
                   "have `--max-running-vcpus` raised",
                   j->name, most, j->start.all_vcpus);
}

/* A start of which no node exists changes nothing. */
static int give_run_time(struct provision *m, struct provision_job *j)
{
    const struct provision_hooks *h = &m->cfg.hooks;
    bool has_node = false;

    for (const struct provision_item *t = j->item; t < j->item + j->n; t++)
        has_node |= !t->has_failed;
    if (j->run_time.stage != RUN_TIME_ORDERED || !has_node)
        return 0;

    j->run_time.stage = RUN_TIME_GIVEN;
    j->run_time.former = provision_terms_of(m, j).run_time_s;
    return h->set_run_time(h->arg, &j->env, j->run_time.seconds, j->why, sizeof j->why);
}

void provision_undo_run_time(struct provision *m, struct provision_job *j)
{
    const struct provision_hooks *h = &m->cfg.hooks;
    char why[PROVISION_WHY];

    if (j->run_time.stage == RUN_TIME_GIVEN &&
        provision_terms_of(m, j).run_time_s == j->run_time.seconds)
        (void)h->set_run_time(h->arg, &j->env, j->run_time.former, why, sizeof why);
}

bool provision_may_start(struct provision *m, vi_time now, struct provision_job *j)
{
    if (j->start.was_stopped) {
        provision_job_over(m, j, VI_ECANCELED, "it was stopped while it waited for its turn");
        return false;
    }
    if (provision_outlives_grant(m, j))
        return false;
    if (j->start.stage == START_PLACED)
        return true;

    count_nodes(j);
    int err = check_grant(m, j);
    if (err || (err = give_run_time(m, j))) {
        provision_job_over(m, j, err, j->why);
        return false;
    }
    if (j->run_time.stage == RUN_TIME_ORDERED) /* it has no node, and needn't wait to fail */
        return true;
    if (provision_awaits_turn(m, now, j))
        return false;
    if (!keep_nodes_to_place(m, j))
        return true;

    j->phase = JOB_MOVING;
    j->since = now;
    provision_start_tick(m, now, j);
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
    if (j->start.stage != START_MIGRATING)
        return;

    EACH_ITEM(j, t)
    asking += t->token != 0;
    EACH_ITEM(j, t)
    {
        if (!t->done && !t->token && t->again <= now && asking < PROVISION_AT_ONCE) {
            send_node(m, now, j, t);
            asking += t->token != 0;
        }
        left += !t->done;
        failed = t->has_failed ? t : failed;
    }

    if (left)
        return;
    if (failed) {
        begin_anew(now, j, failed->why);
        return;
    }
    if (j->away.site.kind == SITE_ROOMIER && !host_of_running(m, j))
        m->cfg.hooks.made_abroad(m->cfg.hooks.arg, &j->id, &j->env, j->away.site.domain,
                                 j->n * j->spec.vcpus);
    j->start.stage = START_PLACED;
    j->err = 0; /* it is found again */
    provision_order_look(now, j);
    provision_survey(m, now, j);
}
