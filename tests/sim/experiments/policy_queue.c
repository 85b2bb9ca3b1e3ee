/* Central batch queues on bare hosts. A job gets CPUs of its own in one domain, on the fastest and
 * fewest hosts, and begins a second later. None is killed for overrunning its `run-time`.
 *
 * A queue knows all hosts, their speeds and what communication costs, and decides in no time. It
 * plays the scenario's jobs by itself, and only leaves their ends in the world. */
#include <math.h>
#include <stdlib.h>

#include "peer/base/assert.h"
#include "tests/sim/engine/tools.h"
#include "tests/sim/experiments/policy_run.h"

#define START_S 1.0
/* Of plain Ethernet, as VXLAN's in `make bench-overlay`, and of shared memory. */
#define ROUND_TRIP_S      110e-6
#define NEAR_ROUND_TRIP_S 1e-6
#define DECIDES_EVERY_S   30 /* while jobs wait in a queue that preempts, since they age */
/* The part of its pace that a job gives up to leave an empty domain to the next one. */
#define PACKING 0.05

/* These are as in policy/turns/rank.c when the queues were compared with Slurm. */
#define LEAST_S       30.0
#define EXPECTED_PART 0.4
#define HALVED_AFTER  0.5
#define ABSOLUTE_S    3600.0

struct rules {
    enum {
        BACKFILLS, /* EASY (Lifka, "The ANL/IBM SP scheduling system", 1995) */
        FILLS,     /* without a reservation */
        SUSPENDS,  /* a job stops in place, and keeps its memory */
        REQUEUES   /* a job is killed, and later starts from its beginning */
    } kind;
    enum {
        BY_RUN_TIME,
        BY_AREA,      /* CPUs times `run-time` */
        BY_AREA_LEFT, /* which is halved as the job waits */
        BY_TIERS      /* as Slurm's partitions with time limits of 10, 30, 90 minutes and so on */
    } order;
    double packing;
    double sticky; /* a job that runs is only preempted by one that is so many times ahead */
};

static const struct rules rules_of[PW_SYSTEMS] = {
    [PW_QUEUE_SHORTEST] = {BACKFILLS, BY_RUN_TIME},
    [PW_QUEUE_AREA] = {BACKFILLS, BY_AREA},
    [PW_QUEUE_PACKED] = {BACKFILLS, BY_RUN_TIME, PACKING},
    [PW_QUEUE_GREEDY] = {FILLS, BY_RUN_TIME},
    [PW_QUEUE_SUSPEND] = {SUSPENDS, BY_AREA_LEFT, PACKING, 1.5},
    [PW_QUEUE_SUSPEND_TIERS] = {SUSPENDS, BY_TIERS, PACKING},
    [PW_QUEUE_REQUEUE] = {REQUEUES, BY_AREA_LEFT, PACKING, 8},
    [PW_QUEUE_REQUEUE_TIERS] = {REQUEUES, BY_TIERS, PACKING}};

struct place {
    int guests[PW_QUEUE_HOSTS];
};

struct capacity {
    int cpus[PW_QUEUE_HOSTS];
    int64_t kb[PW_QUEUE_HOSTS];
};

struct job {
    const struct pw_env *is;
    struct pw_env_state *result;
    double work_s, asked_s;
    bool is_placed, runs;
    bool ran; /* before the present decision */
    struct place at;
    double done_s, used_s, waited_s, began_s, key;
};

struct queue {
    const struct pw_world *w;
    struct rules rules;
    double now_s;
    struct job *job, **present, **scratch; /* `present` is in the queue's order */
    unsigned n_present;
};

#define EACH_HOST(q, h) for (unsigned h = 0; h < (q)->w->s->n_hosts; h++)
#define EACH_JOB(q, j)  for (struct job *j = (q)->job; j < (q)->job + (q)->w->s->n_envs; j++)
#define EACH_PRESENT(q, j)                                                                         \
    for (struct job **at_ = (q)->present, *j; at_ < (q)->present + (q)->n_present && (j = *at_);   \
         at_++)

/* ---- places ---- */

static struct capacity empty_hosts(const struct queue *q)
{
    struct capacity c = {0};

    EACH_HOST (q, h) {
        const struct pw_domain *d = &q->w->s->domain[q->w->host[h].domain];

        c.cpus[h] = (int)d->cpus;
        c.kb[h] = (int64_t)(d->kb + q->w->s->dom0_kb);
    }
    return c;
}

/* These three give back what the job has with a `sign` of -1. */
static void take_cpus(const struct queue *q, struct capacity *c, const struct job *j,
                      const struct place *p, int sign)
{
    EACH_HOST (q, h)
        c->cpus[h] -= sign * p->guests[h] * (int)j->is->vcpus;
}

static void take_memory(const struct queue *q, struct capacity *c, const struct job *j,
                        const struct place *p, int sign)
{
    EACH_HOST (q, h)
        c->kb[h] -= sign * p->guests[h] * (int64_t)j->is->kb;
}

static void take(const struct queue *q, struct capacity *c, const struct job *j,
                 const struct place *p, int sign)
{
    take_cpus(q, c, j, p, sign);
    take_memory(q, c, j, p, sign);
}

static double pace_at(const struct queue *q, const struct job *j, const struct place *p)
{
    double speed = 1, waiting_s = j->is->round_trips * NEAR_ROUND_TRIP_S;
    unsigned hosts = 0;

    EACH_HOST (q, h)
        if (p->guests[h]) {
            speed = fmin(speed, pw_speed(q->w, h));
            hosts++;
        }
    if (hosts > 1)
        waiting_s = j->is->round_trips * ROUND_TRIP_S + 2 * j->is->exchange_kb / q->w->s->link_kbps;
    return 1 / (1 / speed + waiting_s);
}

/* Takes the fullest host that has room for all guests that are left, or else the emptiest. */
static bool pack_at_speed(const struct queue *q, const struct job *j, const struct pw_domain *d,
                          const struct capacity *c, double speed, struct place *out)
{
    int slots[PW_QUEUE_HOSTS] = {0};

    for (unsigned h = d->first; h < d->first + d->hosts; h++)
        if (pw_speed(q->w, h) >= speed)
            slots[h] =
                (int)fmin(c->cpus[h] / (int)j->is->vcpus, (double)(c->kb[h] / (int64_t)j->is->kb));

    *out = (struct place){0};
    for (int left = (int)j->is->guests; left > 0;) {
        unsigned best = d->first;

        for (unsigned h = d->first + 1; h < d->first + d->hosts; h++)
            if (slots[best] < left ? slots[h] > slots[best]
                                   : slots[h] >= left && slots[h] < slots[best])
                best = h;
        if (slots[best] <= 0)
            return false;
        out->guests[best] = slots[best] < left ? slots[best] : left;
        left -= out->guests[best];
        slots[best] = 0;
    }
    return true;
}

static bool pack(const struct queue *q, const struct job *j, const struct pw_domain *d,
                 const struct capacity *c, struct place *out)
{
    return pack_at_speed(q, j, d, c, 1, out) || (d->slow && pack_at_speed(q, j, d, c, 0, out));
}

/* Returns the k-th domain in which the job may run, from its home on, and NULL after the last. */
static const struct pw_domain *domain_for(const struct queue *q, const struct job *j, unsigned k)
{
    const struct pw_scenario *s = q->w->s;

    return k < (j->is->anywhere ? s->n_domains : 1) ? &s->domain[(j->is->domain + k) % s->n_domains]
                                                    : NULL;
}

/* Returns the part of a job's pace that counts as lost if it spoils the domain's free CPUs. */
static double spoiling(const struct queue *q, const struct pw_domain *d, const struct capacity *c)
{
    double cpus = 0;

    for (unsigned h = d->first; h < d->first + d->hosts; h++)
        cpus += fmax(0, c->cpus[h]);
    return q->rules.packing * (cpus / (d->hosts * d->cpus));
}

static bool find_place(const struct queue *q, const struct job *j, const struct capacity *c,
                       struct place *out)
{
    const struct pw_domain *d;
    struct place p;
    double best = 0;

    for (unsigned k = 0; (d = domain_for(q, j, k)); k++) {
        double worth = pack(q, j, d, c, &p) ? pace_at(q, j, &p) * (1 - spoiling(q, d, c)) : 0;

        if (worth > best) {
            best = worth;
            *out = p;
        }
    }
    return best > 0;
}

static void put(const struct queue *q, struct job *j, const struct place *p)
{
    j->at = *p;
    j->is_placed = true;
    j->began_s = q->now_s;
}

/* ---- the order ---- */

static double left_s(const struct job *j)
{
    return fmax(LEAST_S, j->used_s < j->asked_s ? j->asked_s - j->used_s : j->used_s);
}

static double length_s(const struct job *j)
{
    return fmax(LEAST_S, fmax(j->asked_s, j->used_s));
}

static double urgency(const struct job *j)
{
    return 1 / length_s(j) + 1 / ABSOLUTE_S;
}

/* Within a tier, jobs that run come first, then the suspended ones, and then the shortest. */
static double key_in_tiers(const struct job *j)
{
    double tier = j->asked_s > 600 ? ceil(log(j->asked_s / 600) / log(3)) : 0;

    return 1e9 * (3 * tier + !j->ran + !j->is_placed) + (j->is_placed ? j->began_s : j->asked_s);
}

static double key_of(const struct queue *q, const struct job *j)
{
    double cpus = j->is->guests * j->is->vcpus;
    double halvings = fmin(100, j->waited_s / (HALVED_AFTER * length_s(j)));

    switch (q->rules.order) {
    case BY_RUN_TIME: return j->asked_s;
    case BY_AREA: return cpus * j->asked_s;
    case BY_AREA_LEFT: return cpus * left_s(j) * (exp2(-halvings) / (j->ran ? q->rules.sticky : 1));
    default: return key_in_tiers(j);
    }
}

/* Adds a job to a list of n that is sorted by keys, and then by the scenario's order. */
static void insert(struct job **list, unsigned n, struct job *j)
{
    for (; n > 0 && (j->key < list[n - 1]->key || (j->key == list[n - 1]->key && j < list[n - 1]));
         n--)
        list[n] = list[n - 1];
    list[n] = j;
}

/* ---- without preemption ---- */

/* Returns when the job is expected to start. `then` gets the CPUs that are free beside it. */
static double reserve(const struct queue *q, const struct job *first, struct capacity *then)
{
    struct place p;
    unsigned n = 0;

    EACH_PRESENT (q, j)
        if (j->is_placed) {
            j->key = j->began_s + j->asked_s;
            insert(q->scratch, n++, j);
        }
    for (struct job **j = q->scratch; j < q->scratch + n; j++) {
        take(q, then, *j, &(*j)->at, -1);
        if (find_place(q, first, then, &p)) {
            take(q, then, first, &p, 1);
            return (*j)->key;
        }
    }
    return INFINITY;
}

static void backfill(const struct queue *q)
{
    struct capacity free = empty_hosts(q), then = free;
    double reserved_from_s = INFINITY;
    bool may_reserve = q->rules.kind == BACKFILLS;
    struct place p;

    EACH_PRESENT (q, j)
        take(q, &free, j, &j->at, j->is_placed);

    EACH_PRESENT (q, j) {
        bool is_too_long = q->now_s + j->asked_s > reserved_from_s;
        struct capacity usable = free;
        if (j->is_placed)
            continue;

        EACH_HOST (q, h)
            if (is_too_long && then.cpus[h] < usable.cpus[h])
                usable.cpus[h] = then.cpus[h];
        if (find_place(q, j, &usable, &p)) {
            put(q, j, &p);
            take(q, &free, j, &p, 1);
            take(q, &then, j, &p, is_too_long);
            j->runs = true;
        } else if (may_reserve) {
            then = free;
            reserved_from_s = reserve(q, j, &then);
            may_reserve = false;
        }
    }
}

/* ---- with preemption ---- */

/* Takes what a job has only while it runs. */
static void take_turn(const struct queue *q, struct capacity *c, const struct job *j, int sign)
{
    take_cpus(q, c, j, &j->at, sign);
    take_memory(q, c, j, &j->at, q->rules.kind == REQUEUES ? sign : 0);
}

static bool can_run(const struct queue *q, const struct job *j, struct capacity c)
{
    take_turn(q, &c, j, 1);
    EACH_HOST (q, h)
        if (j->at.guests[h] && (c.cpus[h] < 0 || (q->rules.kind == REQUEUES && c.kb[h] < 0)))
            return false;
    return j->is_placed;
}

/* Returns what a place costs the job at `position` and the jobs that it preempts, from the last one
 * on. `unused` is what no job has. */
static double cost_of(const struct queue *q, unsigned position, const struct pw_domain *d,
                      const struct place *p, struct capacity unused)
{
    const struct job *j = q->present[position];
    double run_s = EXPECTED_PART * left_s(j) / pace_at(q, j, p);
    double cost = run_s * (1 + spoiling(q, d, &unused)) * urgency(j);

    take_cpus(q, &unused, j, p, 1);
    for (unsigned i = q->n_present; --i > position;) {
        const struct job *other = q->present[i];
        bool is_in_the_way = false;

        EACH_HOST (q, h)
            is_in_the_way |= other->at.guests[h] && p->guests[h] && unused.cpus[h] < 0;
        if (!other->ran || !is_in_the_way)
            continue;
        take_cpus(q, &unused, other, &other->at, -1);
        cost += (run_s + (q->rules.kind == REQUEUES ? other->done_s : 0)) * urgency(other);
    }
    return cost;
}

/* `free` is what the jobs ahead leave. The jobs behind give up their turns from the last one on,
 * and the cheapest place on that way is taken. */
static bool find_cheapest_place(const struct queue *q, unsigned position, struct capacity free,
                                struct place *out)
{
    const struct job *j = q->present[position];
    const struct pw_domain *d;
    double best = INFINITY;
    struct place p;

    for (unsigned i = position + 1; i < q->n_present; i++)
        take_turn(q, &free, q->present[i], q->present[i]->ran);

    const struct capacity unused = free;
    for (unsigned last = q->n_present; last > position; last--) {
        if (last < q->n_present && !q->present[last]->ran)
            continue;
        if (last < q->n_present)
            take_turn(q, &free, q->present[last], -1);

        for (unsigned k = 0; (d = domain_for(q, j, k)); k++) {
            double cost = pack(q, j, d, &free, &p) ? cost_of(q, position, d, &p, unused) : INFINITY;

            if (cost < best - 1e-12) {
                best = cost;
                *out = p;
            }
        }
    }
    return isfinite(best);
}

static void preempt(const struct queue *q)
{
    const bool requeues = q->rules.kind == REQUEUES;
    struct capacity free = empty_hosts(q);
    struct place p;

    EACH_PRESENT (q, j)
        take_memory(q, &free, j, &j->at, j->is_placed && !requeues);

    for (unsigned i = 0; i < q->n_present; i++) {
        struct job *j = q->present[i];

        if (!j->is_placed && find_cheapest_place(q, i, free, &p)) {
            put(q, j, &p);
            take_memory(q, &free, j, &p, !requeues);
        }
        j->runs = can_run(q, j, free);
        take_turn(q, &free, j, j->runs);
    }

    EACH_PRESENT (q, j) {
        if (j->ran && !j->runs && requeues) {
            j->is_placed = false;
            j->done_s = j->used_s = 0;
        } else if (j->ran && !j->runs) {
            j->done_s -= PW_RESUME_S;
        }
        if (requeues && !j->is_placed && find_place(q, j, &free, &p)) {
            put(q, j, &p);
            take(q, &free, j, &p, 1);
            j->runs = true;
        }
    }
}

/* ---- time ---- */

static void decide(struct queue *q)
{
    q->n_present = 0;
    EACH_JOB (q, j)
        if (in_seconds(j->is->start) <= q->now_s && j->result->state != PW_ENDED) {
            j->ran = j->runs;
            j->key = key_of(q, j);
            insert(q->present, q->n_present++, j);
        }
    if (q->rules.kind >= SUSPENDS)
        preempt(q);
    else
        backfill(q);
}

/* Goes on to the next decision. False: there is none within the scenario. */
static bool advance(struct queue *q)
{
    double then_s = INFINITY;

    EACH_JOB (q, j)
        if (in_seconds(j->is->start) > q->now_s)
            then_s = fmin(then_s, in_seconds(j->is->start));
    EACH_PRESENT (q, j)
        if (j->runs)
            then_s = fmin(then_s, q->now_s + (j->work_s - j->done_s) / pace_at(q, j, &j->at));
        else if (q->rules.kind >= SUSPENDS)
            then_s = fmin(then_s, q->now_s + DECIDES_EVERY_S);
    if (then_s > in_seconds(q->w->s->length))
        return false;

    EACH_PRESENT (q, j) {
        j->done_s += j->runs ? pace_at(q, j, &j->at) * (then_s - q->now_s) : 0;
        *(j->runs ? &j->used_s : &j->waited_s) += then_s - q->now_s;
        if (j->done_s >= j->work_s - 1e-6) {
            j->result->state = PW_ENDED;
            j->result->ended = llround(then_s * VI_SEC);
        }
    }
    q->now_s = then_s;
    return true;
}

void policy_queue_play(struct pw_world *w, enum pw_system system)
{
    const struct pw_scenario *s = w->s;
    struct queue q = {w, rules_of[system], .job = zeroed(s->n_envs, sizeof *q.job),
                      .present = zeroed(s->n_envs, sizeof(struct job *)),
                      .scratch = zeroed(s->n_envs, sizeof(struct job *))};

    VI_ASSERT(system >= PW_QUEUE_SHORTEST && s->n_hosts <= PW_QUEUE_HOSTS);
    for (unsigned e = 0; e < s->n_envs; e++) {
        const struct pw_env *is = &s->env[e];

        q.job[e] = (struct job){is, &w->env[e], START_S, .asked_s = in_seconds(is->run_time)};
        for (const struct pw_stage *x = is->stage; x < is->stage + is->n_stages; x++)
            q.job[e].work_s += x->demand > 0 ? x->work / x->demand : x->work;
    }
    do
        decide(&q);
    while (advance(&q));

    free(q.job);
    free(q.present);
    free(q.scratch);
}
