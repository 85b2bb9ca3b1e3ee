/* Hosts with real policies and turns' cores on virtual time, a network that loses and reorders
 * their messages, and jobs that compute while they have CPUs. Each host has its own clock.
 *
 * The linker has turns_broken() asked after each step. watch() also judges from outside, by what
 * the nodes really get. SEED=n replays a run, and TRACE=1 prints what happens. */
#ifndef TESTS_UNIT_TURNS_WORLD_H
#define TESTS_UNIT_TURNS_WORLD_H

#include "tests/unit/policy/turns/turns_hosts.h"

/* ---- jobs ---- */

static inline void put(struct node *x, struct host *h)
{
    struct host *from = x->host;

    for (unsigned i = 0; from && i < from->n; i++)
        if (from->guest[i] == x)
            REMOVE(from->guest, from->n, &from->guest[i]);
    x->host = h;
    x->goes_to = NULL;
    if (from)
        tell_guests(from);
    if (!h)
        return;

    assert_true(h->n < GUESTS_MOST);
    h->guest[h->n++] = x;
    trace(h, x->job, "a node is here");
}

/* Without asking anybody. Its host learns of it at the next evaluation. */
static inline struct node *add_node(struct job *j, unsigned host)
{
    struct node *x = &j->node[j->n++];

    assert_true(j->n <= NODES_MOST);
    *x = (struct node){j, id_of('g', (size_t)(j - w.job) * NODES_MOST + j->n), .started_at = w.now};
    put(x, &w.host[host]);
    return x;
}

/* An environment without nodes. */
static inline struct job *define(struct job is)
{
    struct job *j = &w.job[w.n_jobs++];

    assert_true(w.n_jobs <= JOBS_MOST);
    *j = is;
    j->id = id_of('e', (size_t)(j - w.job));
    j->stage = EXISTS;
    j->nodes = is.nodes ? is.nodes : 1;
    j->vcpus = is.vcpus ? is.vcpus : CPUS;
    j->gib = is.gib ? is.gib : 1;
    j->priority = is.priority ? is.priority : 50;
    j->shares = is.shares ? is.shares : 100;
    j->need_s = is.need_s > 0 ? is.need_s : is.run_time_s ? is.run_time_s : (double)INFINITY;
    return j;
}

static inline void ask_for_turn(struct job *j, enum turn_wish_kind kind)
{
    trace(&w.host[j->asker], j, "it is ordered");
    j->stage = WAITS;
    j->ordered_at = w.now;
    j->request = (struct turn_request){kind,
                                       j->request.attempt + 1,
                                       .nodes = j->nodes,
                                       .vcpus = j->vcpus,
                                       .kb = j->gib * GIB,
                                       .apart = j->apart,
                                       .needs = j->needs};
    EACH_NODE (j, x)
        if (x->is_stopped || x->is_held)
            turn_place_add(&j->request.at, &x->host->id);
        else
            j->request.nodes--;
    wish(j);
}

static inline struct job *order(struct job is)
{
    struct job *j = define(is);

    ask_for_turn(j, TURN_WISH_MAKE);
    return j;
}

static inline void end_wish(struct job *j, enum stage next)
{
    j->stage = next;
    j->request.kind = TURN_WISH_NONE;
    wish(j);
}

static inline void end_job(struct job *j)
{
    EACH_NODE (j, x)
        put(x, NULL);
    trace(&w.host[j->asker], j, "it ends");
    j->n = 0;
    j->ended_at = w.now;
    j->leader = NULL;
    if (j->stage <= IS_MADE)
        end_wish(j, IS_OVER);
    j->stage = IS_OVER;
}

static inline bool is_place_usable(const struct job *j)
{
    unsigned nodes = 0;

    EACH_HOST (h) {
        unsigned here = turn_place_nodes_on(&j->verdict.place, &h->id);

        if (can_talk(h, &w.host[j->asker]) || h == &w.host[j->asker])
            nodes += here * j->gib * GIB <= free_kb(h) ? here : 0;
    }
    return nodes == j->request.nodes;
}

/* The asker does that, and not the core. */
static inline void send_stopped_nodes(struct job *j)
{
    unsigned h = 0, sent = 0;

    EACH_NODE (j, x) {
        if (!x->is_stopped)
            continue;
        while (sent == turn_place_nodes_on(&j->verdict.place, &w.host[h].id))
            h++, sent = 0;
        sent++;
        j->migrations += x->host != &w.host[h];
        put(x, &w.host[h]);
    }
}

static inline void make_nodes(struct job *j)
{
    if (!is_place_usable(j)) {
        j->stage = WAITS;
        j->request.attempt++;
        wish(j);
        return;
    }

    for (unsigned h = 0; j->request.kind == TURN_WISH_MAKE && h < w.n_hosts; h++)
        for (unsigned n = turn_place_nodes_on(&j->verdict.place, &w.host[h].id); n > 0; n--)
            add_node(j, h);
    send_stopped_nodes(j);
    EACH_NODE (j, x) {
        x->is_stopped = false;
        x->started_at = w.now;
        tell_guests(x->host);
    }
    end_wish(j, EXISTS);
}

static inline void await_turn(struct job *j)
{
    const struct host *h = &w.host[j->asker];
    if (!h->core)
        return;

    turns_verdict(h->core, clock_of(h), &j->id, &j->verdict);
    if (j->verdict.is == TURN_NEVER_FITS) {
        j->is_refused_in_outage = w.now < w.calm_at;
        end_wish(j, IS_REFUSED);
    } else if (j->verdict.why == TURN_WHY_CHANGED && j->saves) {
        end_wish(j, EXISTS); /* it has named saved nodes, which run now */
    } else if (j->verdict.is == TURN_HAS_COME) {
        j->stage = IS_MADE;
        j->made_at = w.now + MAKING_TAKES;
    }
}

/* A node arrives without its cap. */
static inline void end_migration(struct node *x)
{
    struct host *from = x->host, *to = x->goes_to;
    bool fits = x->is_saved || x->job->gib * GIB <= free_kb(to);

    x->goes_to = NULL;
    if (!fits || !can_talk(from, to) || happens(w.failing_moves)) {
        trace(from, x->job, "a migration fails");
        step(from, (struct turns_event){TURNS_EV_STAYED, .env = x->job->id});
        return;
    }
    x->job->migrations++;
    x->is_parked = false;
    put(x, to);
    tell_guests(to);
}

static inline bool computes(const struct node *x)
{
    return !x->is_stopped && !x->is_parked && !x->is_saved && !x->copied_at && !x->is_head &&
           !x->job->is_idle;
}

static inline unsigned busy_cpus(const struct host *h)
{
    unsigned cpus = 0;

    for (unsigned i = 0; i < h->n; i++)
        cpus += computes(h->guest[i]) ? h->guest[i]->job->vcpus : 0;
    return cpus;
}

static inline unsigned parked_nodes(const struct job *j)
{
    unsigned n = 0;

    for (unsigned i = 0; i < j->n; i++)
        n += j->node[i].is_parked || j->node[i].is_saved || j->node[i].is_held;
    return n;
}

static inline bool migrates(struct job *j)
{
    EACH_NODE (j, x)
        if (x->goes_to)
            return true;
    return false;
}

/* A job is as fast as its slowest node. */
static inline void compute(struct job *j)
{
    double beat_s = in_seconds(BEAT), speed = j->n > 0;

    EACH_NODE (j, x) {
        double part = computes(x) ? fmin(1, (double)CPUS / busy_cpus(x->host)) : 0;

        x->cpu_s += part * j->vcpus * beat_s;
        x->denied_s += computes(x) ? (1 - part) * j->vcpus * beat_s : 0;
        speed = x->is_head ? speed : fmin(speed, part);
        if (x->is_parked && !x->host->core && w.now > x->host->silent_since + LEASE)
            x->is_parked = false; /* the hypervisor's side does that */
    }
    j->done_s += speed * beat_s;
    j->parked_s += parked_nodes(j) ? beat_s : 0;
    if (j->done_s >= j->need_s)
        end_job(j);
}

/* As the keeper does, it restores a node that isn't held as soon as there is memory. */
static inline void save_or_restore(struct node *x)
{
    if (x->is_saved && !x->is_held && !x->copied_at && !x->goes_to)
        x->copied_at = w.now + x->job->save_s * VI_SEC;
    if (!x->copied_at || w.now < x->copied_at ||
        (x->is_saved && !x->is_held && x->job->gib * GIB > free_kb(x->host)))
        return;

    x->copied_at = 0;
    if (x->is_saved)
        x->is_saved = x->is_held;
    else if (x->host->fails_to_save)
        x->is_held = false;
    else
        x->is_saved = true;
    x->is_parked &= !x->is_saved;
    trace(x->host, x->job, x->is_saved ? "a node is saved" : "a node has its memory");
    tell_guests(x->host);
}

static inline unsigned saved_nodes(const struct job *j)
{
    unsigned n = 0;

    for (unsigned i = 0; i < j->n; i++)
        n += j->node[i].is_saved;
    return n;
}

static inline bool is_swapped(const struct job *j)
{
    for (unsigned i = 0; i < j->n; i++)
        if (j->node[i].copied_at)
            return true;
    return false;
}

static inline void go_on(struct job *j)
{
    EACH_NODE (j, x)
        if (x->goes_to && w.now >= x->arrives_at)
            end_migration(x);
    EACH_NODE (j, x)
        save_or_restore(x);
    if (!migrates(j))
        j->leader = NULL;

    if (j->stage == WAITS)
        await_turn(j);
    else if (j->stage == IS_MADE && w.now >= j->made_at)
        make_nodes(j);
    else if (j->stage == EXISTS)
        compute(j);
}

/* ---- what must hold, seen from outside ---- */

static inline unsigned nodes_on(const struct job *j, const struct host *h)
{
    unsigned n = 0;

    for (unsigned i = 0; i < j->n; i++)
        n += j->node[i].host == h && !j->node[i].is_head;
    return n;
}

static inline bool is_promised_twice(const struct host *h)
{
    const struct job *first = NULL;
    unsigned cpus = 0, shared[DOMAINS_MOST] = {0}; /* within each home's CPU share */
    bool has_several = false;

    for (unsigned i = 0; i < h->n; i++) {
        const struct job *j = h->guest[i]->job;
        if (!computes(h->guest[i]) || !j->run_time_s)
            continue;

        unsigned home = w.host[j->asker].domain;
        if (home != h->domain && shared[home] + j->vcpus <= w.promised_part * CPUS) {
            shared[home] += j->vcpus;
            continue;
        }
        first = first ? first : j;
        has_several |= j != first;
        cpus += j->vcpus;
    }
    return has_several && cpus > CPUS;
}

/* Guests without a `run-time`, heads and idle nodes count in full. */
static inline unsigned unused_cpus(const struct host *h)
{
    unsigned cpus = 0;

    for (unsigned i = 0; i < h->n; i++)
        cpus += h->guest[i]->is_parked || h->guest[i]->is_stopped || h->guest[i]->is_saved
                    ? 0
                    : h->guest[i]->job->vcpus;
    return cpus < CPUS ? CPUS - cpus : 0;
}

/* A host's policy keeps a little of the free memory back. */
static inline unsigned spare_gib(const struct host *h)
{
    unsigned gib = (unsigned)(free_kb(h) / GIB);

    return gib > 2 ? gib - 2 : 0;
}

static inline bool has_free_cpus(struct job *j)
{
    unsigned seats = 0;

    EACH_NODE (j, x)
        if (unused_cpus(x->host) < nodes_on(j, x->host) * j->vcpus)
            return false;
    for (const struct host *h = w.host; !j->n && h < w.host + w.n_hosts; h++)
        if (h->domain == w.host[j->asker].domain)
            seats += (unsigned)fmin(unused_cpus(h) / j->vcpus, spare_gib(h) / j->gib);
    return j->n || seats >= j->nodes;
}

static inline bool has_free_memory(struct job *j)
{
    EACH_NODE (j, x)
        if (nodes_on(j, x->host) * j->gib > spare_gib(x->host))
            return false;
    return true;
}

/* Returns whether the queue says that it keeps hosts for a job ahead of this one. */
static inline bool is_behind_reservation(const struct job *j)
{
    struct turn_row row;

    EACH_HOST (h)
        for (unsigned pos = 0; h->core && turns_next_row(h->core, &pos, &row);)
            if (vi_id_equal(&row.env, &j->id) && row.why == TURN_WHY_RESERVED)
                return true;
    return false;
}

/* `is_any_kept`: CPUs may look free because another job is on its way to them. */
static inline const char *what_is_wrong(struct job *j, bool is_any_kept)
{
    unsigned parked = parked_nodes(j), heads = j->n && j->node[j->n - 1].is_head;

    /* After a move that has failed halfway, each domain decides for its part. */
    EACH_NODE (j, x)
        if (x->host->domain != j->node[0].host->domain)
            return NULL;

    if (is_swapped(j))
        return NULL;
    if (saved_nodes(j) && saved_nodes(j) + heads < j->n)
        return "is only saved in part";
    if (is_behind_reservation(j))
        return NULL;
    if (saved_nodes(j))
        return j->is_idle || is_any_kept || !has_free_cpus(j) || !has_free_memory(j)
                   ? NULL
                   : "is saved while its CPUs and its memory are free";
    if (parked && parked + heads < j->n)
        return "is only parked in part";
    if (parked && !migrates(j) && has_free_cpus(j))
        return "is parked while its CPUs are free";
    if (j->stage == WAITS && !is_any_kept && has_free_cpus(j))
        return "waits while CPUs are free for it";
    return NULL;
}

static inline bool has_lasted(vi_time *since, bool is_so)
{
    *since = !is_so ? 0 : *since ? *since : w.now;
    return is_so && w.now - *since > WRONG_FOR;
}

static inline void watch(void)
{
    bool is_any_kept = false;

    EACH_HOST (h)
        if (h->silent_since || h->is_mute || h->observes)
            disturb();
    EACH_JOB (j)
        is_any_kept |= j->stage == IS_MADE || migrates(j) || is_swapped(j);

    bool is_calm = w.now >= w.calm_at;
    EACH_HOST (h)
        if (has_lasted(&h->crowded_since, is_calm && is_promised_twice(h)))
            fail_msg("SEED=%u, %.0f s: jobs share the CPUs of host %u", w.seed, in_seconds(w.now),
                     number_of(&h->id));
    EACH_JOB (j) {
        const char *wrong = is_calm && j->stage < IS_OVER ? what_is_wrong(j, is_any_kept) : NULL;

        if (has_lasted(&j->wrong_since, wrong))
            fail_msg("SEED=%u, %.0f s: job %u %s", w.seed, in_seconds(w.now), number_of(&j->id),
                     wrong);
    }
}

/* ---- time ---- */

static inline void deliver(void)
{
    for (unsigned i = 0; i < w.n_flying;) {
        if (w.flying[i].at > w.now) {
            i++;
            continue;
        }

        const struct datagram d = w.flying[i];
        w.flying[i] = w.flying[--w.n_flying];
        step(d.to,
             (struct turns_event){TURNS_EV_MESSAGE, d.from->id, .data = d.data, .len = d.len});
    }
}

static inline void advance(void)
{
    vi_time next = w.beats_at;

    EACH_HOST (h)
        next = sooner(next, sooner(h->due_at, h->evaluates_at));
    w.now = w.n_flying || next <= w.now ? w.now + GRAIN : (next + GRAIN - 1) / GRAIN * GRAIN;

    deliver();
    EACH_HOST (h)
        if (w.now >= h->evaluates_at)
            evaluate(h);
        else if (w.now >= h->due_at)
            step(h, (struct turns_event){.kind = TURNS_EV_TICK});
    if (w.now < w.beats_at)
        return;

    w.beats_at += BEAT;
    EACH_JOB (j)
        go_on(j);
    if (w.beats_at % VI_SEC == 0)
        watch();
}

static inline void run_for(vi_time span)
{
    for (vi_time end = w.now + span; w.now < end;)
        advance();
}

/* Fails unless that becomes true within the span. */
#define RUN_UNTIL(is_so, span)                                                                     \
    do {                                                                                           \
        for (vi_time end_ = w.now + (span); !(is_so) && w.now < end_;)                             \
            advance();                                                                             \
        assert_true(is_so);                                                                        \
    } while (0)

static inline int close_world(void **unused)
{
    (void)unused;
    EACH_HOST (h) {
        turns_free(h->core);
        policy_free(h->policy);
    }
    free(w.flying);
    memset(&w, 0, sizeof w);
    return 0;
}

/* The hosts of a second domain come after those at home. One datagram in twenty is lost. */
static inline void open_world_with(unsigned seed, unsigned at_home, unsigned away)
{
    close_world(NULL);
    vi_rng_seed(&w.rng, w.seed = seed);
    w.now = w.beats_at = VI_HOUR;
    w.traces = setting("TRACE", 0);
    w.loss = 0.05;
    w.limits = (struct place_limits){1000, 1000 * GIB, 1e6};
    w.n_hosts = at_home + away;
    for (unsigned i = 0; i < w.n_hosts; i++)
        w.host[i] = (struct host){id_of('h', i), i >= at_home, .speed = 2000, .gib = 64};

    /* A representative reads the others' summaries at once. */
    for (unsigned i = w.n_hosts; i-- > 0;) {
        start_daemon(&w.host[i]);
        w.host[i].evaluates_at = w.now + below(PERIOD);
    }
    run_for(CALM_AFTER);
}

static inline void open_world(unsigned at_home, unsigned away)
{
    open_world_with(setting("SEED", 1), at_home, away);
}

/* ---- for assertions ---- */

static inline bool runs(const struct job *j)
{
    return j->stage == EXISTS && !parked_nodes(j);
}

static inline bool is_parked(const struct job *j)
{
    return j->stage == EXISTS && parked_nodes(j) >= j->nodes;
}

/* Orders a job, and waits until it runs. */
static inline struct job *begin(struct job is)
{
    struct job *j = order(is);

    RUN_UNTIL(runs(j), 4 * PERIOD);
    return j;
}

static inline unsigned hosts_of(const struct job *j)
{
    unsigned n = 0;

    EACH_HOST (h)
        n += nodes_on(j, h) > 0;
    return n;
}

static inline double turnaround_s(const struct job *j)
{
    return in_seconds(j->ended_at - j->ordered_at);
}

/* As that host lists it. The row has no nodes if it doesn't. */
static inline struct turn_row row_at(unsigned host, const struct job *j)
{
    struct turn_row row;

    for (unsigned pos = 0; turns_next_row(w.host[host].core, &pos, &row);)
        if (vi_id_equal(&row.env, &j->id))
            return row;
    return (struct turn_row){0};
}

#define WORLD_TEST(f) cmocka_unit_test_teardown(f, close_world)

#endif
