/* The hosts of turns_world.h: what their cores ask and order, and what may happen to them. */
#ifndef TESTS_UNIT_TURNS_HOSTS_H
#define TESTS_UNIT_TURNS_HOSTS_H

#include <math.h>
#include <stdlib.h>

#include "policy/policy.h"
#include "policy/turns/turns.h"
#include "tests/sim/engine/tools.h"
#include "tests/unit/unit.h"

#define HOSTS_MOST   500
#define DOMAINS_MOST 3
#define JOBS_MOST    2000
#define NODES_MOST   16
#define GUESTS_MOST  128 /* of a host */
#define CPUS         8   /* of a host */
#define GIB          (UINT64_C(1) << 20)

#define PERIOD       (5 * VI_SEC)
#define LEASE        (4 * PERIOD)
#define GRAIN        (5 * VI_MSEC)   /* timers and messages are rounded up to this */
#define BEAT         (250 * VI_MSEC) /* the jobs go on in such steps */
#define MAKING_TAKES (3 * VI_SEC)
#define MOVING_TAKES (2 * VI_SEC)
#define MISSED_AFTER (8 * VI_SEC)  /* the others take a silent host for dead */
#define WRONG_FOR    (15 * VI_SEC) /* at most, while lost messages are repeated */
#define CALM_AFTER   (LEASE + 4 * PERIOD)

struct node {
    struct job *job;
    struct vi_id uuid;
    struct host *host, *goes_to;
    vi_time started_at, arrives_at;
    bool is_head, is_stopped, is_parked;
    bool is_held, is_saved, is_called;
    vi_time copied_at; /* when its save or its restore is complete; 0: none is under way */
    double cpu_s, denied_s;
};

enum stage { WAITS, IS_MADE, EXISTS, IS_OVER, IS_REFUSED };

struct job {
    /* What a test says. Zeros become the usual values. */
    unsigned nodes, vcpus, gib;
    uint32_t run_time_s, priority, shares;
    double need_s;
    unsigned asker; /* a host of its home */
    unsigned apart;
    bool anywhere, is_pinned, is_idle;
    uint32_t save_s; /* for each node, and as long to restore it; 0: it can't be saved */
    bool has_prepared_head;
    char owner;
    struct place_request needs;

    struct vi_id id;
    enum stage stage;
    struct turn_request request;
    struct turn_verdict verdict;
    bool is_refused_in_outage;
    struct host *leader; /* of its move to another domain */
    unsigned n;
    struct node node[NODES_MOST];

    vi_time ordered_at, made_at, ended_at, wrong_since;
    double done_s, parked_s;
    unsigned parkings, migrations, saves;
};

struct host {
    struct vi_id id;
    unsigned domain;
    struct policy *policy;
    struct turns *core; /* NULL: its daemon is dead */
    vi_time booted_at, evaluates_at, due_at, crowded_since;
    vi_time silent_since; /* it is dead or cut off; 0: it isn't */
    bool is_cut_off, observes, fails_to_save;
    bool is_mute; /* its messages about turns are lost, but it is known to live */
    uint32_t speed, cores;
    unsigned gib, n;
    struct node *guest[GUESTS_MOST];
};

struct datagram {
    vi_time at;
    struct host *from, *to;
    size_t len;
    uint8_t data[TURN_MESSAGE_MAX];
};

static struct world {
    struct vi_rng rng;
    unsigned seed;
    bool traces;
    vi_time now, beats_at, calm_at;
    double loss, failing_moves; /* 0 … 1 */
    bool are_strangers;         /* the two domains */
    struct place_limits limits;
    bool has_equal_turns; /* each domain promises these two to each other one */
    double promised_part;
    vi_time cooldown;

    unsigned n_hosts, n_jobs, n_flying;
    unsigned n_bystanders; /* further hosts, of which there are only summaries */
    unsigned sleeping_slots;
    struct host host[HOSTS_MOST];
    struct job job[JOBS_MOST];
    struct turn_guest listed[GUESTS_MOST];
    struct datagram *flying;
    void (*overhear)(const struct datagram *d); /* or NULL */
} w;

#define EACH_HOST(h)    for (struct host *h = w.host; h < w.host + w.n_hosts; h++)
#define EACH_JOB(j)     for (struct job *j = w.job; j < w.job + w.n_jobs; j++)
#define EACH_NODE(j, x) for (struct node *x = (j)->node; x < (j)->node + (j)->n; x++)

static inline struct vi_id id_of(char kind, size_t n)
{
    return (struct vi_id){{(uint8_t)kind, (uint8_t)(n >> 8), (uint8_t)n}};
}

static inline unsigned number_of(const struct vi_id *id)
{
    return (unsigned)id->b[1] << 8 | id->b[2];
}

static inline struct job *job_of(const struct vi_id *env)
{
    return env->b[0] == 'e' && number_of(env) < w.n_jobs ? &w.job[number_of(env)] : NULL;
}

static inline vi_time clock_of(const struct host *h)
{
    return w.now - h->booted_at;
}

static inline unsigned below(unsigned n)
{
    return vi_rng_below(&w.rng, n);
}

/* `j` may be NULL. */
static inline void trace(const struct host *h, const struct job *j, const char *what)
{
    if (w.traces)
        printf("%9.3f host %u, job %d: %s\n", in_seconds(w.now), number_of(&h->id),
               j ? (int)number_of(&j->id) : -1, what);
}

static inline bool happens(double chance)
{
    return chance > 0 && vi_rng_unit(&w.rng) < chance;
}

/* ---- what the cores ask ---- */

static inline bool takes_for_alive(const struct host *h, const struct host *other)
{
    vi_time after = MISSED_AFTER + (h - w.host) % 3 * VI_SEC;
    bool is_missed = other->silent_since && w.now > other->silent_since + after;
    bool misses_all = h->is_cut_off && w.now > h->silent_since + after;

    return h == other || !(is_missed || misses_all);
}

static inline struct host *representative_for(const struct host *h, unsigned domain)
{
    EACH_HOST (other)
        if (other->domain == domain && takes_for_alive(h, other))
            return other;
    return NULL;
}

static inline bool hook_representative(void *arg, const struct vi_id *domain, struct vi_id *peer)
{
    const struct host *h = arg,
                      *rep = representative_for(h, domain ? number_of(domain) : h->domain);

    if (rep)
        *peer = rep->id;
    return rep;
}

static inline enum envmove_kin hook_kin(void *arg, const struct vi_id *peer, struct vi_id *domain)
{
    const struct host *h = arg;
    if (peer->b[0] != 'h')
        return ENVMOVE_STRANGER;

    *domain = id_of('d', w.host[number_of(peer)].domain);
    if (number_of(domain) == h->domain)
        return ENVMOVE_OWN;
    return w.are_strangers ? ENVMOVE_STRANGER : ENVMOVE_FOREIGN;
}

static inline bool hook_env(void *arg, const struct vi_id *env, struct envmove_env *out)
{
    const struct job *j = job_of(env);
    const struct host *h = arg;
    if (!j)
        return false;

    unsigned home = w.host[j->asker].domain;
    *out = (struct envmove_env){.home = id_of('d', home),
                                .at_home = home == h->domain,
                                .allowed = home == h->domain || j->anywhere,
                                .limits = w.limits};
    return true;
}

static inline unsigned hook_domains(void *arg, const struct vi_id *env, uint64_t kb, double pct,
                                    struct vi_id *out, unsigned most)
{
    const struct host *h = arg;

    (void)kb, (void)pct, (void)most;
    out[0] = id_of('d', !h->domain);
    return job_of(env) && job_of(env)->anywhere;
}

static inline bool hook_terms(void *arg, const struct vi_id *env, struct turn_terms *out)
{
    const struct job *j = job_of(env);

    (void)arg;
    if (j)
        *out = (struct turn_terms){.run_time_s = j->run_time_s,
                                   .priority = j->priority,
                                   .shares = j->shares,
                                   .account = {{(uint8_t)j->owner}},
                                   .has_equal_turns = w.has_equal_turns,
                                   .promised_part = w.promised_part};
    return j;
}

static inline enum turn_unsaved obstacle_of(const struct node *x)
{
    if (x->is_head)
        return x->job->has_prepared_head ? TURN_UNSAVED_NONE : TURN_UNSAVED_HEAD;
    return x->job->save_s ? TURN_UNSAVED_NONE : TURN_UNSAVED_PROTECTED;
}

static inline void hook_needs(void *arg, const struct vi_id *env, size_t bytes,
                              struct place_request *out)
{
    (void)arg, (void)bytes;
    *out = job_of(env)->needs;
}

static inline unsigned hook_guests(void *arg, const struct turn_guest **out)
{
    const struct host *h = arg;
    unsigned n = 0;

    for (unsigned i = 0; i < h->n; i++) {
        const struct node *x = h->guest[i];

        if (!x->is_stopped)
            w.listed[n++] = (struct turn_guest){.uuid = x->uuid,
                                                .env = x->job->id,
                                                .is_of_job = x->job->run_time_s,
                                                .is_head = x->is_head,
                                                .is_parked = x->is_parked,
                                                .is_migrating = x->goes_to,
                                                .is_movable = !x->job->is_pinned,
                                                .is_new = w.now - x->started_at < 2 * PERIOD,
                                                .vcpus = x->job->vcpus,
                                                .kb = x->is_head ? 0 : x->job->gib * GIB,
                                                .is_held = x->is_held,
                                                .is_called = x->is_called,
                                                .is_saved = x->is_saved,
                                                .obstacle = obstacle_of(x),
                                                .save_s = x->job->save_s,
                                                .restore_s = x->job->save_s};
    }
    *out = w.listed;
    return n;
}

static inline bool hook_next_peer(void *arg, vi_time now, size_t *pos, struct place_host *out)
{
    const struct host *h = arg;

    (void)now;
    while (*pos < w.n_hosts) {
        const struct host *other = &w.host[(*pos)++];

        if (other != h && other->domain == h->domain && takes_for_alive(h, other)) {
            *out = (struct place_host){other->id, *policy_own_load(other->policy), .age = VI_SEC};
            return true;
        }
    }
    if (*pos >= w.n_hosts + w.n_bystanders)
        return false;

    *out = (struct place_host){.id = id_of('b', (*pos)++), .age = VI_SEC};
    return true;
}

static inline unsigned hook_sleeping_slots(void *arg, unsigned vcpus, uint64_t kb)
{
    (void)arg, (void)vcpus, (void)kb;
    return w.sleeping_slots;
}

static inline bool hook_may_wish(void *arg, const struct vi_id *host)
{
    (void)arg, (void)host;
    return true;
}

static inline bool hook_leads_move(void *arg, const struct vi_id *env)
{
    return job_of(env)->leader == arg;
}

/* ---- what they order ---- */

static inline bool can_talk(const struct host *a, const struct host *b)
{
    return !a->silent_since && !b->silent_since;
}

static inline struct node *node_on(const struct host *h, const struct vi_id *uuid)
{
    for (unsigned i = 0; i < h->n; i++)
        if (vi_id_equal(&h->guest[i]->uuid, uuid))
            return h->guest[i];
    fail_msg("a core names a guest that its host doesn't have");
    abort();
}

static inline void send_datagram(struct host *h, const struct turns_effect *fx)
{
    struct host *to = &w.host[number_of(&fx->peer)];
    if (!can_talk(h, to) || h->is_mute || to->is_mute || happens(w.loss))
        return;

    struct datagram *d = APPEND(w.flying, w.n_flying);
    d->at = w.now + (1 + below(4)) * GRAIN;
    d->from = h;
    d->to = to;
    d->len = fx->len;
    memcpy(d->data, fx->data, fx->len);
    if (w.overhear)
        w.overhear(d);
}

static inline void set_cap(struct node *x, bool on)
{
    assert_true(!on || (x->job->run_time_s && !x->is_head && !x->host->observes));
    x->job->parkings += on && !x->is_parked && x == x->job->node;
    x->is_parked = on;
    trace(x->host, x->job, on ? "a node is parked" : "a node resumes");
}

/* A save that is under way is completed, also if the node is ordered back meanwhile. */
static inline void hold(struct node *x, bool on)
{
    assert_true(!on || (x->job->save_s && !x->is_head && !x->goes_to && !x->is_held));
    trace(x->host, x->job, on ? "a node is to be saved" : "a node is to be restored");
    x->job->saves += on && x == x->job->node;
    x->is_held = on;
    if (on && !x->is_saved && !x->copied_at)
        x->copied_at = w.now + x->job->save_s * VI_SEC;
}

static inline void begin_migration(struct node *x, struct host *to)
{
    assert_true(!x->goes_to && !x->is_head && !x->job->is_pinned && to != x->host);
    trace(to, x->job, "a node is sent here");
    x->goes_to = to;
    x->arrives_at = w.now + MOVING_TAKES;
}

/* As in a real move, the lender's representative says where the nodes go. */
static inline void begin_move(struct host *h, struct job *j, unsigned domain)
{
    const struct host *rep = representative_for(h, domain);
    struct vi_id planned[TURN_NODES];
    int n = rep && rep->core && can_talk(h, rep) ? turns_planned(rep->core, &j->id, planned) : 0;

    trace(h, j, "it begins a move to the other domain");
    EACH_NODE (j, x)
        if (n > 0 && !x->goes_to && x->host->domain == h->domain) {
            begin_migration(x, &w.host[number_of(&planned[--n])]);
            j->leader = h;
        }
}

static inline void step(struct host *h, struct turns_event ev)
{
    if (!h->core)
        return;

    turns_step(h->core, clock_of(h), &ev);
    for (const struct turns_effect *fx; (fx = turns_effect(h->core));)
        if (fx->kind == TURNS_FX_SEND)
            send_datagram(h, fx);
        else if (fx->kind == TURNS_FX_PARK)
            set_cap(node_on(h, &fx->guest), fx->on);
        else if (fx->kind == TURNS_FX_SAVE)
            hold(node_on(h, &fx->guest), fx->on);
        else if (fx->kind == TURNS_FX_MIGRATE)
            begin_migration(node_on(h, &fx->guest), &w.host[number_of(&fx->peer)]);
        else if (fx->kind == TURNS_FX_LEAVE)
            begin_move(h, job_of(&fx->env), number_of(&fx->peer));

    vi_time deadline = turns_deadline(h->core);
    assert_true(deadline > clock_of(h)); /* or a daemon would spin */
    h->due_at = deadline == VI_NEVER ? VI_NEVER : deadline + h->booted_at;
}

/* ---- hosts ---- */

static inline void tell_guests(struct host *h)
{
    step(h, (struct turns_event){.kind = TURNS_EV_GUESTS});
}

static inline void wish(struct job *j)
{
    j->request.waited_s = (uint32_t)((w.now - j->ordered_at) / VI_SEC);
    step(&w.host[j->asker],
         (struct turns_event){TURNS_EV_WISH, .env = j->id, .request = &j->request});
}

static inline bool has_memory(const struct node *x)
{
    return !x->is_stopped && !x->is_saved && !x->is_head;
}

static inline uint64_t free_kb(const struct host *h)
{
    uint64_t gib = h->gib - 1;

    for (unsigned i = 0; i < h->n; i++)
        gib -= !has_memory(h->guest[i]) || gib < h->guest[i]->job->gib ? 0 : h->guest[i]->job->gib;
    return gib * GIB;
}

static inline struct policy_guest describe(const struct node *x)
{
    uint64_t kb = x->job->gib * GIB;

    return (struct policy_guest){.uuid = x->uuid,
                                 .env = x->job->id,
                                 .domid = 1 + number_of(&x->uuid),
                                 .vcpus = x->job->vcpus,
                                 .weight = 256,
                                 .own_weight = 256,
                                 .cpu_time_ns = (uint64_t)(x->cpu_s * 1e9),
                                 .steal_ms = (uint64_t)(x->denied_s * 1e3),
                                 .current_kb = kb,
                                 .target_kb = kb,
                                 .max_kb = kb,
                                 .own_kb = kb,
                                 .running = true};
}

static inline void evaluate(struct host *h)
{
    struct policy_guest guests[GUESTS_MOST];
    struct policy_snapshot s = {.cpus = CPUS,
                                .cores = h->cores,
                                .speed = h->speed,
                                .total_kb = h->gib * GIB,
                                .free_kb = free_kb(h),
                                .dom0_kb = GIB,
                                .guests = guests};

    h->evaluates_at = w.now + PERIOD;
    if (!h->core)
        return;

    for (unsigned i = 0; i < h->n; i++)
        if (!h->guest[i]->is_stopped && !h->guest[i]->is_saved)
            guests[s.n_guests++] = describe(h->guest[i]);
    policy_step(h->policy, clock_of(h), &(struct policy_event){POLICY_EV_EVALUATE, .snapshot = s});
    while (policy_effect(h->policy))
        continue;

    tell_guests(h);
    EACH_JOB (j)
        if (j->stage <= IS_MADE && &w.host[j->asker] == h)
            wish(j);
}

/* From now on, watch() waits until the hosts have had the time to notice. */
static inline void disturb(void)
{
    w.calm_at = w.now + CALM_AFTER;
}

/* Its clock begins anew, as after a boot. */
static inline void start_daemon(struct host *h)
{
    struct policy_config policy;

    h->booted_at = w.now - (1 + below(100)) * VI_SEC;
    h->silent_since = h->is_cut_off ? h->silent_since : 0;
    policy_config_init(&policy);
    policy.automatic = !h->observes;
    policy_free(h->policy);
    h->policy = must_have(policy_new(&policy, &w.rng, clock_of(h)));

    const struct envmove_hooks domains = {.arg = h,
                                          .kin = hook_kin,
                                          .representative = hook_representative,
                                          .env = hook_env,
                                          .domains = hook_domains};
    const struct turns_hooks hooks = {domains,        hook_terms,    hook_guests,
                                      hook_next_peer, hook_may_wish, hook_leads_move,
                                      NULL,           hook_needs,    hook_sleeping_slots};
    h->core = must_have(turns_new(
        &(struct turns_config){h->id, h->policy, PERIOD, GIB, hooks, .cooldown = w.cooldown}));
    trace(h, NULL, "its daemon starts");
    evaluate(h);
    disturb();
}

static inline void kill_daemon(struct host *h)
{
    trace(h, NULL, "its daemon dies");
    turns_free(h->core);
    h->core = NULL;
    h->due_at = VI_NEVER;
    h->silent_since = h->silent_since ? h->silent_since : w.now;
    EACH_JOB (j)
        if (j->stage == IS_MADE && &w.host[j->asker] == h) {
            j->stage = WAITS;
            j->request.attempt++;
        }
}

static inline void cut_off(struct host *h, bool on)
{
    trace(h, NULL, on ? "it is cut off" : "it is connected");
    h->is_cut_off = on;
    if (h->core)
        h->silent_since = on ? w.now : 0;
    disturb();
}

static inline void set_observing(struct host *h, bool on)
{
    trace(h, NULL, on ? "mode observe" : "mode auto");
    policy_set_automatic(h->policy, !on);
    h->observes = false; /* the core only learns it in this evaluation */
    evaluate(h);
    h->observes = on;
    disturb();
}

#endif
