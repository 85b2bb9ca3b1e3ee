/* Finds a job the fewest and fastest hosts, on which it parks the fewest and latest jobs.
 *
 * It begins with the CPUs that no job has, and adds those of the jobs behind it, from the last one
 * on. Of the first few places that become possible in this way, it takes the cheapest. */
#include "policy/turns/internal.h"

#include <limits.h>
#include <math.h>

#include "peer/base/amount.h"
#include "policy/place/served.h"

#define CANDIDATES    6
#define SPARING_STEPS 4
#define MOST_LOSS     0.9 /* of a job's pace, so that each place has a finite cost */

#define EACH_HOST(b, h) for (h = (b)->host; h < (b)->host + (b)->n_hosts; h++)

/* How many nodes a host could have in the end. */
typedef unsigned seats_fn(const struct turn_job *j, const struct turn_host *h);

int turn_cpus_for(const struct turn_job *j, const struct turn_host *h)
{
    return (int)vi_excess(h->is.cpus, j->is.at_home ? 0 : h->is.lent);
}

static unsigned seats_in(const struct turn_job *j, int cpus, uint64_t by_memory)
{
    uint64_t by_cpus = cpus > 0 ? (unsigned)cpus / j->shape.node_vcpus : 0;

    return (unsigned)vi_lesser(vi_lesser(by_cpus, by_memory), TURN_NODES);
}

static uint64_t nodes_in(const struct turn_job *j, int64_t kb)
{
    return kb > 0 ? (uint64_t)kb / j->shape.node_kb : 0;
}

/* Returns the host's CPUs that the job can have if other jobs take so many. */
static int cpus_beside(const struct turn_job *j, const struct turn_host *h, int taken)
{
    int left = turn_cpus_for(j, h) - taken;

    return turn_has_share(j) && h->promised > left ? h->promised : left;
}

static int64_t free_kb_for(const struct turn_job *j, const struct turn_host *h)
{
    return h->free_kb - (turn_yields(j) ? h->awaited_kb : 0);
}

static bool is_closed_to(const struct turn_job *j, const struct turn_host *h)
{
    return h->closed_s > 0 && turn_believed_left_s(j) > h->closed_s;
}

static unsigned seats_beside(const struct turn_job *j, const struct turn_host *h, int taken)
{
    unsigned running = j->shape.running ? h->own : 0;

    if (!h->is.takes_nodes || is_closed_to(j, h) || h->is_avoided)
        return 0;
    return seats_in(j, cpus_beside(j, h, taken + h->spared),
                    running + nodes_in(j, free_kb_for(j, h)));
}

static unsigned seats_so_far(const struct turn_job *j, const struct turn_host *h)
{
    return seats_beside(j, h, h->ahead + h->behind - h->released);
}

static unsigned seats_by_rank(const struct turn_job *j, const struct turn_host *h)
{
    return seats_beside(j, h, h->ahead);
}

static unsigned seats_alone(const struct turn_job *j, const struct turn_host *h)
{
    return h->is.takes_nodes ? seats_in(j, turn_cpus_for(j, h), nodes_in(j, (int64_t)h->is.kb)) : 0;
}

struct tally {
    unsigned seats, hosts;
};

static void add_seats(struct tally *t, unsigned seats)
{
    t->seats += seats;
    t->hosts += seats > 0;
}

static bool is_enough(const struct turn_job *j, struct tally t)
{
    return t.seats >= j->shape.nodes && t.hosts >= j->shape.least_hosts;
}

static struct tally count_seats(const struct turn_book *b, const struct turn_job *j,
                                seats_fn *seats)
{
    const struct turn_host *h;
    struct tally t = {0};

    EACH_HOST (b, h)
        add_seats(&t, seats(j, h));
    return t;
}

/* ---- packing ---- */

static int free_cpus(const struct turn_job *j, const struct turn_host *h)
{
    return turn_cpus_for(j, h) - h->ahead - h->behind;
}

/* A host that takes all the nodes that are left is best, or else the one that takes most. */
static bool is_better(const struct turn_job *j, seats_fn *seats, unsigned left,
                      const struct turn_host *a, const struct turn_host *b)
{
    uint64_t on_a = vi_lesser(seats(j, a), left), on_b = vi_lesser(seats(j, b), left);
    int needs = (int)(on_a * j->shape.node_vcpus);
    int spare_a = free_cpus(j, a) - a->spared - needs,
        spare_b = free_cpus(j, b) - b->spared - needs;

    if (on_a != on_b)
        return on_a > on_b;
    if (seats == seats_alone) /* the choice must not change while jobs come and go */
        return false;
    if (vi_lesser(a->own, on_a) != vi_lesser(b->own, on_b))
        return a->own > b->own;
    if (spare_a < 0 || spare_b < 0)
        return spare_a > spare_b;
    if ((spare_a < (int)a->is.lent) != (spare_b < (int)b->is.lent))
        return spare_a >= (int)a->is.lent;
    return spare_a < spare_b; /* whole hosts are left to the next job */
}

static bool is_as_fast(const struct turn_host *h, uint32_t speed)
{
    return !speed || served_speed(h->is.speed, speed) >= 1;
}

/* The highest speed that enough hosts have. 0: any host will do. */
static uint32_t best_speed(const struct turn_book *b, const struct turn_job *j, seats_fn *seats)
{
    for (uint32_t speed = b->top_speed, next; speed; speed = next) {
        const struct turn_host *h;
        struct tally t = {0};

        next = 0;
        EACH_HOST (b, h)
            if (is_as_fast(h, speed))
                add_seats(&t, seats(j, h));
            else
                next = served_faster(next, h->is.speed);
        if (is_enough(j, t))
            return speed;
    }
    return 0;
}

/* Keeps the job off as many further threads as its nodes allow, so that cores come first. */
static void spare_threads(struct turn_book *b, const struct turn_job *j, seats_fn *seats)
{
    for (int step = SPARING_STEPS;; step--) {
        struct turn_host *h;
        bool spares = false;

        EACH_HOST (b, h) {
            h->spared = (int)h->is.threads * step / SPARING_STEPS;
            spares |= h->spared > 0;
        }
        if (!spares || is_enough(j, count_seats(b, j, seats)))
            return;
    }
}

/* Sets the hosts' `picks`. There must be enough seats. */
static void pack(struct turn_book *b, const struct turn_job *j, seats_fn *seats)
{
    struct turn_host *h;

    spare_threads(b, j, seats);
    uint32_t speed = best_speed(b, j, seats);
    EACH_HOST (b, h)
        h->picks = 0;
    for (unsigned left = j->shape.nodes, hosts = 1; left > 0; hosts++) {
        unsigned most = left - (unsigned)vi_excess(j->shape.least_hosts, hosts);
        struct turn_host *best = NULL;

        EACH_HOST (b, h)
            if (!h->picks && is_as_fast(h, speed) && seats(j, h) &&
                (!best || is_better(j, seats, most, h, best)))
                best = h;
        VI_ASSERT(best);
        best->picks = (unsigned)vi_lesser(seats(j, best), most);
        left -= best->picks;
    }
    EACH_HOST (b, h)
        h->spared = 0;
}

/* ---- quotes ---- */

void turn_quote_host(struct turn_quote *q, const struct turn_host *h, int vcpus)
{
    const struct turn_room *r = &h->is;
    const struct served_cores cores = {100.0 * (double)vi_excess(r->all_cpus, r->threads),
                                       100.0 * r->all_cpus, fmax(r->yield_pct, 1) / 100};
    double others = (double)vi_excess(r->all_cpus, r->cpus);

    q->speed = served_slower(q->speed, r->speed);
    q->sharing_loss = fmax(q->sharing_loss, 1 - served_sharing(&cores, 100 * (others + vcpus)));
}

static bool is_in_the_way(const struct turn_job *other)
{
    for (const struct turn_spot *x = other->spot; x < other->spot + other->n_spots; x++)
        if (turn_claim_at(other, x) && x->host->lacking > 0)
            return true;
    return false;
}

/* Of the hosts' `picks`. The last jobs are parked first. */
static struct turn_quote quote_of(struct turn_book *b, unsigned position)
{
    const struct turn_job *j = b->order[position];
    struct turn_quote q = {0};
    struct turn_host *h;

    EACH_HOST (b, h) {
        h->lacking = h->picks ? (int)(h->picks * j->shape.node_vcpus) - free_cpus(j, h) : 0;
        q.hosts += h->picks > 0;
        if (h->picks)
            turn_quote_host(&q, h, (int)(h->picks * j->shape.node_vcpus) + h->ahead + h->behind);
    }

    for (unsigned i = b->n_jobs; --i > position;) {
        const struct turn_job *other = b->order[i];
        if (!other->has_turn || !is_in_the_way(other))
            continue;

        /* A job that yields costs the others only what its CPU share takes from their pace. */
        if (turn_yields(other) == turn_yields(j))
            q.harm += turn_urgency(other);
        else
            q.sharing_loss = fmax(q.sharing_loss, fmin(other->terms.promised_part, MOST_LOSS));
        for (const struct turn_spot *x = other->spot; x < other->spot + other->n_spots; x++)
            x->host->lacking -= turn_claim_at(other, x);
    }
    return q;
}

struct turn_quote turn_ideal(const struct turn_book *b, const struct turn_job *j)
{
    unsigned each = (unsigned)vi_greater(1, seats_in(j, (int)b->widest, TURN_NODES));
    uint64_t hosts = vi_greater((j->shape.nodes + each - 1) / each, j->shape.least_hosts);

    return (struct turn_quote){.speed = b->top_speed, .hosts = (unsigned)hosts};
}

static void begin_quote(struct turn_book *b, const struct turn_job *j)
{
    struct turn_host *h;

    EACH_HOST (b, h) {
        h->released = 0;
        h->picks = 0;
        h->own = turn_job_starts_nodes(j) ? turn_place_nodes_on(&j->wish.request.at, &h->id) : 0;
    }
    for (const struct turn_spot *x = j->spot; j->shape.running && x < j->spot + j->n_spots; x++)
        x->host->own = x->is.running;
}

/* Adds another job's CPUs to those that this one may take. */
static void release(const struct turn_job *j, const struct turn_job *other, struct tally *t)
{
    for (const struct turn_spot *x = other->spot; x < other->spot + other->n_spots; x++) {
        unsigned before = seats_so_far(j, x->host);

        x->host->released += turn_claim_at(other, x);

        unsigned gained = seats_so_far(j, x->host) - before;
        t->seats += gained;
        t->hosts += gained && !before;
    }
}

/* The jobs ahead only take more as a decision goes on, so a count stays a bound. That spares a long
 * queue a look at all hosts for each job. */
static bool lacks_cpus(struct turn_book *b, const struct turn_job *j)
{
    int *most = &b->most_nodes[j->shape.node_vcpus];
    const struct turn_host *h;

    if (*most < 0 || *most >= (int)j->shape.nodes) {
        *most = 0;
        EACH_HOST (b, h)
            if (h->is.takes_nodes && (int)h->is.cpus > h->ahead)
                *most += ((int)h->is.cpus - h->ahead) / (int)j->shape.node_vcpus;
    }
    return *most < (int)j->shape.nodes;
}

/* Returns whether the jobs to which a visitor yields keep it out, by their CPUs or by the memory
 * for which they wait. */
static bool is_kept_out_by_lender(const struct turn_book *b, const struct turn_job *j)
{
    const struct turn_host *h;
    struct tally with = {0}, without = {0};

    EACH_HOST (b, h) {
        if (!h->is.takes_nodes || h->is_avoided)
            continue;
        add_seats(&with,
                  seats_in(j, cpus_beside(j, h, h->lenders), nodes_in(j, free_kb_for(j, h))));
        add_seats(&without, seats_in(j, turn_cpus_for(j, h), nodes_in(j, h->free_kb)));
    }
    return is_enough(j, without) && !is_enough(j, with);
}

static enum turn_why why_not(const struct turn_book *b, const struct turn_job *j)
{
    const struct turn_host *h;
    struct tally beside_jobs = {0}, alone = {0};
    if (turn_yields(j) && is_kept_out_by_lender(b, j))
        return TURN_WHY_LENDER;

    EACH_HOST (b, h) {
        if (!h->is.takes_nodes)
            continue;
        if (h->closed_s <= 0)
            add_seats(&beside_jobs, seats_in(j, cpus_beside(j, h, h->ahead), UINT_MAX));
        add_seats(&alone, seats_in(j, turn_cpus_for(j, h), UINT_MAX));
    }
    if (is_enough(j, beside_jobs))
        return TURN_WHY_MEMORY;
    return is_enough(j, alone) ? TURN_WHY_JOBS : TURN_WHY_GUESTS;
}

/* Releases the jobs from `*last` upwards until there are more seats. False: none is left. */
static bool gain_seats(struct turn_book *b, unsigned position, unsigned *last, struct tally *t)
{
    const unsigned before = t->seats;

    while (*last > position + 1) {
        const struct turn_job *other = b->order[--*last];

        if (other->has_turn)
            release(b->order[position], other, t);
        if (t->seats > before)
            return true;
    }
    return false;
}

bool turn_fit(struct turn_book *b, unsigned position, struct turn_quote *out)
{
    struct turn_job *j = b->order[position];
    if (!turn_yields(j) && lacks_cpus(b, j)) {
        j->why = j->shape.vcpus > b->cpus ? TURN_WHY_GUESTS : TURN_WHY_JOBS;
        return false;
    }

    begin_quote(b, j);
    if (!is_enough(j, count_seats(b, j, seats_by_rank))) {
        j->why = why_not(b, j);
        return false;
    }

    const struct turn_quote ideal = turn_ideal(b, j);
    struct tally seats = count_seats(b, j, seats_so_far);
    unsigned last = b->n_jobs, best_last = 0, tried = 0;
    do {
        if (!is_enough(j, seats))
            continue;

        pack(b, j, seats_so_far);
        struct turn_quote q = quote_of(b, position);
        if (!tried++ || turn_cost(b, j, &q, 0) < turn_cost(b, j, out, 0)) {
            *out = q;
            best_last = last;
        }
    } while (tried < CANDIDATES &&
             !(tried && turn_cost(b, j, out, 0) <= turn_cost(b, j, &ideal, 0)) &&
             gain_seats(b, position, &last, &seats));
    VI_ASSERT(tried);

    if (best_last != last) {
        begin_quote(b, j);
        for (unsigned i = best_last; i < b->n_jobs; i++)
            if (b->order[i]->has_turn)
                release(j, b->order[i], &seats);
        pack(b, j, seats_so_far);
    }
    return true;
}

static enum turn_why why_not_in_place(const struct turn_job *j, const struct turn_host *h,
                                      bool stay)
{
    unsigned vcpus = h->own * j->shape.node_vcpus;
    int needs = (int)(stay ? vi_lesser(vcpus, h->is.all_cpus) : vcpus);
    int64_t kb = (int64_t)(h->own * j->shape.node_kb);

    if (turn_yields(j) && h->lenders && needs > cpus_beside(j, h, h->lenders))
        return TURN_WHY_LENDER;
    if (needs > cpus_beside(j, h, h->ahead))
        return h->ahead ? TURN_WHY_JOBS : TURN_WHY_GUESTS;
    if (kb > free_kb_for(j, h))
        return kb > h->free_kb ? TURN_WHY_MEMORY : TURN_WHY_LENDER;
    return is_closed_to(j, h) ? TURN_WHY_JOBS : TURN_WHY_NONE;
}

bool turn_fit_in_place(struct turn_book *b, unsigned position, bool stay, struct turn_quote *out)
{
    struct turn_job *j = b->order[position];
    enum turn_why why = TURN_WHY_NONE;
    struct turn_host *h;
    unsigned found = 0;

    begin_quote(b, j);
    EACH_HOST (b, h) {
        h->picks = h->own;
        found += h->own;
        if (h->own && !why)
            why = why_not_in_place(j, h, stay);
    }
    if (found < (stay ? 1 : j->shape.nodes))
        why = TURN_WHY_GUESTS;

    if (why && (stay || !j->why))
        j->why = why;
    *out = quote_of(b, position);
    return !why;
}

bool turn_fit_alone(struct turn_book *b, const struct turn_job *j)
{
    if (!is_enough(j, count_seats(b, j, seats_alone)))
        return false;

    pack(b, j, seats_alone);
    return true;
}

enum turn_why turn_never_fits(const struct turn_book *b, const struct turn_job *j)
{
    const struct turn_host *h;
    struct tally by_cpus = {0}, by_both = {0};

    EACH_HOST (b, h) {
        if (!h->is.all_kb)
            continue;
        add_seats(&by_cpus, seats_in(j, (int)h->most_cpus, UINT_MAX));
        add_seats(&by_both, seats_in(j, (int)h->most_cpus, nodes_in(j, (int64_t)h->is.all_kb)));
    }
    if (by_cpus.seats < j->shape.nodes)
        return TURN_WHY_TOO_MANY_CPUS;
    if (!is_enough(j, by_cpus))
        return TURN_WHY_TOO_MANY_HOSTS;
    return is_enough(j, by_both) ? TURN_WHY_NONE : TURN_WHY_TOO_MUCH_MEMORY;
}
