/* Finds a job the fewest and fastest hosts, on which it parks the fewest and latest jobs.
 *
 * It begins with the CPUs that no job has, and adds those of the jobs behind it, from the last one
 * on. Of the first few places that become possible in this way, it takes the cheapest. */
#include "policy/turns/internal.h"

#include <math.h>
#include <stdlib.h>

#include "peer/base/amount.h"
#include "policy/place/served.h"

#define CANDIDATES    6
#define SPARING_STEPS 4
#define PACKING_LOSS  3   /* a job may park so many times its own vCPUs without wasting them */
#define MOST_LOSS     0.9 /* of a job's pace, so that each place has a finite cost */

/* What a search offers the job on one host, beside its nodes that run there. */
struct offer {
    int cpus;
    int64_t kb;
};
typedef struct offer offer_fn(const struct turn_job *j, const struct turn_host *h);

int turn_cpus_for(const struct turn_job *j, const struct turn_host *h)
{
    return (int)vi_excess(h->is.cpus, j->is.at_home ? 0 : h->is.lent);
}

/* ---- what hosts offer ---- */

/* Returns how many nodes of the job's largest size fit, whatever the filter says. */
static unsigned seats_in(const struct turn_job *j, int cpus, int64_t kb)
{
    if (cpus <= 0 || kb <= 0)
        return 0;

    uint64_t by_cpus = (unsigned)cpus / j->shape.node_vcpus;
    return (unsigned)vi_lesser(vi_lesser(by_cpus, (uint64_t)kb / j->shape.node_kb), TURN_NODES);
}

unsigned turn_slots_in(const struct turn_job *j, const struct turn_host *h, int cpus, int64_t kb)
{
    if (!turn_has_unequal_nodes(j))
        return (unsigned)vi_lesser(seats_in(j, cpus, kb), h->permitted);

    const struct place_allocation a = turn_allocation_on(h, cpus, kb);
    return place_slots(&j->wish.request.needs, &a);
}

static unsigned seats(const struct turn_job *j, const struct turn_host *h, offer_fn *offer)
{
    const struct offer o = offer(j, h);

    return turn_slots_in(j, h, o.cpus, o.kb);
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

/* Returns an offer of so much, or of less if the job would delay the one that the host is kept for.
 */
static struct offer within_reservation(const struct turn_job *j, const struct turn_host *h,
                                       struct offer o)
{
    if (!turn_outlasts_reservation(j, h))
        return o;
    return (struct offer){o.cpus < h->spare_cpus ? o.cpus : h->spare_cpus,
                          o.kb < h->spare_kb ? o.kb : h->spare_kb};
}

static struct offer offer_beside(const struct turn_job *j, const struct turn_host *h, int taken)
{
    struct offer o = {cpus_beside(j, h, taken + h->spared), free_kb_for(j, h)};
    if (o.cpus <= 0 || !h->is.takes_nodes || h->is_avoided)
        return (struct offer){0};

    o = within_reservation(j, h, o);
    if (j->shape.running && !j->saving.is_ordered)
        o.kb = (o.kb > 0 ? o.kb : 0) + turn_kb_of(j, h->running);
    return o;
}

static struct offer offer_so_far(const struct turn_job *j, const struct turn_host *h)
{
    return offer_beside(j, h, h->ahead + h->behind - h->released);
}

static struct offer offer_by_rank(const struct turn_job *j, const struct turn_host *h)
{
    return offer_beside(j, h, h->ahead);
}

static struct offer offer_alone(const struct turn_job *j, const struct turn_host *h)
{
    return (struct offer){h->is.takes_nodes ? turn_cpus_for(j, h) : 0, (int64_t)h->is.kb};
}

static struct offer offer_later(const struct turn_job *j, const struct turn_host *h)
{
    (void)j;
    return (struct offer){h->is.takes_nodes ? h->later_cpus : 0, h->later_kb};
}

/* Returns what the host would offer without any guest. */
static struct offer offer_empty(const struct turn_job *j, const struct turn_host *h)
{
    (void)j;
    return (struct offer){(int)h->most_cpus, (int64_t)h->is.all_kb};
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
                                offer_fn *offer)
{
    const struct turn_host *h;
    struct tally t = {0};

    EACH_BOOKED_HOST(b, h)
    add_seats(&t, seats(j, h, offer));
    return t;
}

/* ---- packing ---- */

static int free_cpus(const struct turn_job *j, const struct turn_host *h)
{
    return turn_cpus_for(j, h) - h->ahead - h->behind;
}

/* A host that takes all the nodes that are left is best, or else the one that takes most. */
static bool is_better(const struct turn_job *j, offer_fn *offer, unsigned left,
                      const struct turn_host *a, const struct turn_host *b)
{
    uint64_t on_a = vi_lesser(a->seats, left), on_b = vi_lesser(b->seats, left);
    int needs = (int)(on_a * j->shape.node_vcpus);
    int spare_a = free_cpus(j, a) - a->spared - needs,
        spare_b = free_cpus(j, b) - b->spared - needs;

    if (a->summary.load.has_failed != b->summary.load.has_failed)
        return b->summary.load.has_failed;
    if (on_a != on_b)
        return on_a > on_b;
    if (offer == offer_alone || offer == offer_later) /* it mustn't change as jobs come and go */
        return offer == offer_later && a->is.all_cpus - a->is.cpus < b->is.all_cpus - b->is.cpus;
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
    return !speed || h->is.speed == speed || served_speed(h->is.speed, speed) >= 1;
}

/* Sets each host's `seats`, lists those that have any in `with_seats`, and returns their number. */
static unsigned list_hosts_with_seats(struct turn_book *b, const struct turn_job *j,
                                      offer_fn *offer)
{
    struct turn_host *h;
    unsigned n = 0;

    EACH_BOOKED_HOST(b, h)
    {
        h->picks = 0;
        h->seats = seats(j, h, offer);
        if (h->seats)
            b->with_seats[n++] = h;
    }
    return n;
}

/* The highest speed that enough hosts have. 0: any host will do. */
static uint32_t best_speed(const struct turn_book *b, const struct turn_job *j)
{
    for (uint32_t speed = b->top_speed, next; speed; speed = next) {
        const struct turn_host *h;
        struct tally t = {0};

        next = 0;
        EACH_BOOKED_HOST(b, h)
        if (is_as_fast(h, speed))
            add_seats(&t, h->seats);
        else
            next = served_faster(next, h->is.speed);
        if (is_enough(j, t))
            return speed;
    }
    return 0;
}

/* Keeps the job off as many further threads as its nodes allow, so that cores come first. */
static void spare_threads(struct turn_book *b, const struct turn_job *j, offer_fn *offer)
{
    for (int step = SPARING_STEPS;; step--) {
        struct turn_host *h;
        bool spares = false;

        EACH_BOOKED_HOST(b, h)
        {
            h->spared = (int)h->is.threads * step / SPARING_STEPS;
            spares |= h->spared > 0;
        }
        if (!spares || is_enough(j, count_seats(b, j, offer)))
            return;
    }
}

/* Orders allocations by the `guests` that they could take, and then as the hosts stand in the book.
 */
static int by_most_guests(const void *a, const void *b)
{
    const struct place_allocation *x = a, *y = b;

    if (x->host->load.has_failed != y->host->load.has_failed)
        return x->host->load.has_failed ? 1 : -1;
    if (x->guests != y->guests)
        return x->guests > y->guests ? -1 : 1;
    return (x->host > y->host) - (x->host < y->host);
}

static struct turn_host *booked_host(struct turn_book *b, const struct place_allocation *a)
{
    return &b->host[id_index_find(&b->hosts, &a->host->id)];
}

/* Lets the matcher assign nodes that aren't alike, since their seats don't add up. */
static bool pack_unequal(struct turn_book *b, const struct turn_job *j, offer_fn *offer)
{
    const struct place_request *needs = &j->wish.request.needs;
    struct turn_host *h;
    unsigned n = 0;

    EACH_BOOKED_HOST(b, h)
    {
        const struct offer o = offer(j, h);
        struct place_allocation a = turn_allocation_on(h, o.cpus, o.kb);

        h->picks = 0;
        if (h->used && (a.guests = place_slots(needs, &a)))
            b->allocation[n++] = a;
    }
    qsort(b->allocation, n, sizeof *b->allocation, by_most_guests);
    if (!place_assign(needs, b->allocation, n))
        return false;

    for (const struct place_allocation *a = b->allocation; a < b->allocation + n; a++)
        booked_host(b, a)->picks = a->guests;
    return true;
}

/* Returns whether the hosts of the running nodes that can't migrate offer them their CPUs. */
static bool keeps_pinned_nodes(const struct turn_job *j, offer_fn *offer)
{
    const struct turn_spot *x;

    EACH_SPOT (j, x)
        if (j->shape.is_pinned && offer != offer_empty && seats(j, x->host, offer) < x->is.running)
            return false;
    return true;
}

/* Picks those hosts, and fills them first. Returns how many nodes are left. */
static unsigned pick_pinned_hosts(const struct turn_job *j, offer_fn *offer)
{
    unsigned left = j->shape.nodes - j->shape.running;
    const struct turn_spot *x;

    EACH_SPOT (j, x) {
        uint64_t free_slots =
            x->is.running ? vi_excess(seats(j, x->host, offer), x->is.running) : 0;
        unsigned further = (unsigned)vi_lesser(free_slots, left);

        x->host->picks = x->is.running + further;
        left -= further;
    }
    return left;
}

/* Sets the hosts' `picks`. There must be enough seats. False: unequal or pinned nodes still don't
 * fit. */
static bool pack(struct turn_book *b, const struct turn_job *j, offer_fn *offer)
{
    struct turn_host *h;
    if (turn_has_unequal_nodes(j))
        return pack_unequal(b, j, offer);
    if (!keeps_pinned_nodes(j, offer))
        return false;

    spare_threads(b, j, offer);
    const unsigned n = list_hosts_with_seats(b, j, offer);
    const uint32_t speed = best_speed(b, j);
    unsigned left = j->shape.is_pinned ? pick_pinned_hosts(j, offer) : j->shape.nodes;
    for (unsigned hosts = 1; left > 0; hosts++) {
        unsigned most = left - (unsigned)vi_excess(j->shape.least_hosts, hosts);
        struct turn_host *best = NULL;

        for (unsigned i = 0; i < n; i++) {
            h = b->with_seats[i];
            if (!h->picks && is_as_fast(h, speed) && (!best || is_better(j, offer, most, h, best)))
                best = h;
        }
        VI_ASSERT(best);
        best->picks = (unsigned)vi_lesser(best->seats, most);
        left -= best->picks;
    }
    EACH_BOOKED_HOST(b, h)
    h->spared = 0;
    return true;
}

static bool pack_if_enough(struct turn_book *b, const struct turn_job *j, offer_fn *offer)
{
    return is_enough(j, count_seats(b, j, offer)) && pack(b, j, offer);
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

/* Returns the CPUs that the job's `picks` take on a host. */
static int picked_cpus(const struct turn_job *j, const struct turn_host *h)
{
    int cpus = turn_cpus_of(j, h->picks), offered = turn_cpus_for(j, h) - h->ahead;

    return turn_has_unequal_nodes(j) && offered > 0 && offered < cpus ? offered : cpus;
}

static void count_lacking(struct turn_book *b, const struct turn_job *j)
{
    struct turn_host *h;

    EACH_BOOKED_HOST(b, h)
    h->lacking = h->picks ? picked_cpus(j, h) - free_cpus(j, h) : 0;
}

static void take_cpus_of(const struct turn_job *other)
{
    const struct turn_spot *x;

    EACH_SPOT (other, x)
        x->host->lacking -= turn_claim_at(other, x);
}

/* Jobs behind that want CPUs will use those that this one leaves, so only the rest is wasted. */
const struct turn_job *turn_wasted_by(struct turn_book *b, unsigned position, unsigned vcpus)
{
    const struct turn_job *j = b->order[position], *first = NULL;
    uint64_t freed = 0, wanted = 0;

    count_lacking(b, j);
    for (unsigned i = b->n_jobs; --i > position;) {
        const struct turn_job *other = b->order[i];

        if (other->has_turn && (other->saving.is_chosen || is_in_the_way(other))) {
            take_cpus_of(other);
            freed += other->shape.vcpus;
            first = other;
        } else if (!other->has_turn && other->wish.is_firm && !other->hindrance.is_stuck) {
            wanted += other->shape.vcpus;
        }
    }

    uint64_t size =
        vi_excess(freed, wanted) > PACKING_LOSS * (uint64_t)vcpus ? freed - wanted : vcpus;
    bool is_larger = size > j->shape.vcpus;
    return first && is_larger && !turn_outranks_as(j, (unsigned)size, first) ? first : NULL;
}

/* Jobs are parked from the last one on. */
struct turn_quote turn_quote_picks(struct turn_book *b, unsigned position)
{
    const struct turn_job *j = b->order[position];
    struct turn_quote q = {0};
    struct turn_host *h;

    count_lacking(b, j);
    EACH_BOOKED_HOST(b, h)
    {
        q.hosts += h->picks > 0;
        if (h->picks)
            turn_quote_host(&q, h, picked_cpus(j, h) + h->ahead + h->behind);
    }

    for (unsigned i = b->n_jobs; --i > position;) {
        const struct turn_job *other = b->order[i];
        if (!other->has_turn || !(other->saving.is_chosen || is_in_the_way(other)))
            continue;

        /* A job that yields costs the others only what its CPU share takes from their pace. */
        if (turn_yields(other) == turn_yields(j))
            q.harm += turn_urgency(other);
        else
            q.sharing_loss = fmax(q.sharing_loss, fmin(other->terms.promised_part, MOST_LOSS));
        take_cpus_of(other);
    }
    return q;
}

struct turn_quote turn_ideal(const struct turn_book *b, const struct turn_job *j)
{
    unsigned each = (unsigned)vi_greater(1, seats_in(j, (int)b->widest, TURN_AMPLE_KB));
    uint64_t hosts = vi_greater((j->shape.nodes + each - 1) / each, j->shape.least_hosts);

    return (struct turn_quote){.speed = b->top_speed, .hosts = (unsigned)hosts};
}

static void begin_quote(struct turn_book *b, const struct turn_job *j)
{
    struct turn_host *h;

    turn_match_hosts(b, j);
    EACH_BOOKED_HOST(b, h)
    {
        h->released = 0;
        h->picks = 0;
    }
}

void turn_pick_own(struct turn_book *b, const struct turn_job *j)
{
    const struct turn_spot *x;
    struct turn_host *h;

    EACH_BOOKED_HOST(b, h)
    h->picks = 0;
    EACH_SPOT (j, x)
        x->host->picks = x->is.running;
}

/* Adds another job's CPUs to those that this one may take. */
static void release(const struct turn_job *j, const struct turn_job *other, struct tally *t)
{
    for (const struct turn_spot *x = other->spot; x < other->spot + other->n_spots; x++) {
        unsigned before = seats(j, x->host, offer_so_far);

        x->host->released += turn_claim_at(other, x);

        unsigned gained = seats(j, x->host, offer_so_far) - before;
        t->seats += gained;
        t->hosts += gained && !before;
    }
}

static int count_nodes(const struct turn_book *b, const struct turn_job *j, bool beside_jobs)
{
    const struct turn_host *h;
    int nodes = 0;

    EACH_BOOKED_HOST(b, h)
    {
        int cpus = (int)h->is.cpus - (beside_jobs ? h->ahead : 0);

        nodes += h->is.takes_nodes && cpus > 0 ? cpus / (int)j->shape.node_vcpus : 0;
    }
    return nodes;
}

/* Returns why too few CPUs are left for the job, or TURN_WHY_NONE. It reuses the last count, which
 * can only have fallen, so a long queue is spared a look at all hosts for each job. */
static enum turn_why lacks_cpus(struct turn_book *b, const struct turn_job *j)
{
    int *most = &b->most_nodes[j->shape.node_vcpus], *alone = &b->most_alone[j->shape.node_vcpus];
    if (turn_yields(j) || turn_has_unequal_nodes(j))
        return TURN_WHY_NONE;

    if (*most < 0 || *most >= (int)j->shape.nodes)
        *most = count_nodes(b, j, true);
    if (*most >= (int)j->shape.nodes)
        return TURN_WHY_NONE;

    if (*alone < 0)
        *alone = count_nodes(b, j, false);
    return *alone < (int)j->shape.nodes ? TURN_WHY_GUESTS : TURN_WHY_JOBS;
}

/* Returns whether the jobs to which a visitor yields keep it out, by their CPUs or by the memory
 * for which they wait. */
static bool is_kept_out_by_lender(const struct turn_book *b, const struct turn_job *j)
{
    const struct turn_host *h;
    struct tally with = {0}, without = {0};

    EACH_BOOKED_HOST(b, h)
    {
        if (!h->is.takes_nodes || h->is_avoided)
            continue;
        add_seats(&with, turn_slots_in(j, h, cpus_beside(j, h, h->lenders), free_kb_for(j, h)));
        add_seats(&without, turn_slots_in(j, h, turn_cpus_for(j, h), h->free_kb));
    }
    return is_enough(j, without) && !is_enough(j, with);
}

/* Notes a host that has room for a node, and that the filter has left out. */
static void note_unsuited(const struct turn_book *b, const struct turn_job *j, offer_fn *offer,
                          struct turn_hindrance *out)
{
    const struct turn_host *h;

    EACH_BOOKED_HOST(b, h)
    {
        const struct offer o = offer(j, h);
        if (h->permitted > h->own || seats_in(j, o.cpus, o.kb) <= h->own)
            continue;

        out->reason = turn_reason_against(j, h);
        if (out->reason) {
            out->host = h->id;
            return;
        }
    }
}

static struct offer offer_unreserved(const struct turn_job *j, const struct turn_host *h)
{
    return (struct offer){h->is.takes_nodes ? cpus_beside(j, h, h->ahead) : 0, free_kb_for(j, h)};
}

static struct offer offer_cpus(const struct turn_job *j, const struct turn_host *h)
{
    return (struct offer){offer_unreserved(j, h).cpus, TURN_AMPLE_KB};
}

static struct offer offer_cpus_alone(const struct turn_job *j, const struct turn_host *h)
{
    return (struct offer){offer_alone(j, h).cpus, TURN_AMPLE_KB};
}

static bool would_fit(struct turn_book *b, const struct turn_job *j, offer_fn *offer)
{
    return is_enough(j, count_seats(b, j, offer)) && keeps_pinned_nodes(j, offer) &&
           (!turn_has_unequal_nodes(j) || pack_unequal(b, j, offer));
}

static enum turn_why why_not(struct turn_book *b, const struct turn_job *j)
{
    if (turn_yields(j) && is_kept_out_by_lender(b, j))
        return TURN_WHY_LENDER;
    if (b->has_reserved_hosts && would_fit(b, j, offer_unreserved))
        return TURN_WHY_RESERVED;
    if (would_fit(b, j, offer_cpus))
        return TURN_WHY_MEMORY;
    return would_fit(b, j, offer_cpus_alone) ? TURN_WHY_JOBS : TURN_WHY_GUESTS;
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
    enum turn_why why = lacks_cpus(b, j);
    if (why) {
        j->why = why;
        return false;
    }

    begin_quote(b, j);
    note_unsuited(b, j, offer_by_rank, &j->hindrance);
    if (!would_fit(b, j, offer_by_rank)) {
        j->why = why_not(b, j);
        return false;
    }

    const struct turn_quote ideal = turn_ideal(b, j);
    struct tally tally = count_seats(b, j, offer_so_far);
    unsigned last = b->n_jobs, best_last = 0, tried = 0;
    do {
        if (!is_enough(j, tally) || !pack(b, j, offer_so_far))
            continue;

        struct turn_quote q = turn_quote_picks(b, position);
        if (!tried++ || turn_cost(b, j, &q, 0) < turn_cost(b, j, out, 0)) {
            *out = q;
            best_last = last;
        }
    } while (tried < CANDIDATES &&
             !(tried && turn_cost(b, j, out, 0) <= turn_cost(b, j, &ideal, 0)) &&
             gain_seats(b, position, &last, &tally));

    /* Unequal nodes can gain a place from CPUs that add no seat. */
    if (!tried) {
        bool has_packed = pack(b, j, offer_by_rank);

        VI_ASSERT(has_packed);
        *out = turn_quote_picks(b, position);
        return true;
    }

    if (best_last != last) {
        begin_quote(b, j);
        for (unsigned i = best_last; i < b->n_jobs; i++)
            if (b->order[i]->has_turn)
                release(j, b->order[i], &tally);
        (void)pack(b, j, offer_so_far);
    }
    return true;
}

static enum turn_why why_not_in_place(const struct turn_job *j, const struct turn_host *h,
                                      bool stay)
{
    uint64_t vcpus = (uint64_t)turn_cpus_of(j, h->own);
    int needs = (int)(stay ? vi_lesser(vcpus, h->is.all_cpus) : vcpus);
    int64_t kb = turn_kb_of(j, h->own - h->running);

    if (turn_has_unequal_nodes(j)) /* it isn't known which of them are there */
        kb = (int64_t)vi_lesser((uint64_t)kb, h->is.kb);

    if (turn_yields(j) && h->lenders && needs > cpus_beside(j, h, h->lenders))
        return TURN_WHY_LENDER;
    if (needs > cpus_beside(j, h, h->ahead))
        return h->ahead ? TURN_WHY_JOBS : TURN_WHY_GUESTS;
    if (kb && kb > free_kb_for(j, h))
        return kb > h->free_kb ? TURN_WHY_MEMORY : TURN_WHY_LENDER;

    const struct offer allowed = within_reservation(j, h, (struct offer){needs, kb});
    if (allowed.cpus < needs || (kb && allowed.kb < kb))
        return TURN_WHY_RESERVED;
    return !stay && h->permitted < h->own ? TURN_WHY_GUESTS : TURN_WHY_NONE;
}

bool turn_fit_in_place(struct turn_book *b, unsigned position, bool stay, struct turn_quote *out)
{
    struct turn_job *j = b->order[position];
    enum turn_why why = TURN_WHY_NONE;
    struct turn_host *h;
    unsigned found = 0;

    begin_quote(b, j);
    EACH_BOOKED_HOST(b, h)
    {
        h->picks = h->own;
        found += h->own;
        if (h->own && !why)
            why = why_not_in_place(j, h, stay);
    }
    if (found < (stay ? 1 : j->shape.nodes))
        why = TURN_WHY_GUESTS;

    if (why && (stay || !j->why))
        j->why = why;
    *out = turn_quote_picks(b, position);
    return !why;
}

bool turn_fit_alone(struct turn_book *b, const struct turn_job *j)
{
    turn_match_hosts(b, j);
    return pack_if_enough(b, j, offer_alone);
}

bool turn_fit_later(struct turn_book *b, const struct turn_job *j)
{
    return pack_if_enough(b, j, offer_later);
}

unsigned turn_lacking_slots(struct turn_book *b, const struct turn_job *j, bool are_empty)
{
    turn_match_hosts(b, j);

    const struct tally t = count_seats(b, j, are_empty ? offer_empty : offer_by_rank);
    return (unsigned)vi_greater(vi_excess(j->shape.nodes, t.seats),
                                vi_excess(j->shape.least_hosts, t.hosts));
}

/* Returns whether the domain's size is what the job's nodes lack. */
static enum turn_why why_too_large(const struct turn_book *b, const struct turn_job *j)
{
    const struct turn_host *h;
    struct tally by_cpus = {0}, by_both = {0};

    EACH_BOOKED_HOST(b, h)
    {
        if (!h->is.all_kb)
            continue;
        add_seats(&by_cpus, seats_in(j, (int)h->most_cpus, TURN_AMPLE_KB));
        add_seats(&by_both, seats_in(j, (int)h->most_cpus, (int64_t)h->is.all_kb));
    }
    if (by_cpus.seats < j->shape.nodes)
        return TURN_WHY_TOO_MANY_CPUS;
    if (!is_enough(j, by_cpus))
        return TURN_WHY_TOO_MANY_HOSTS;
    return is_enough(j, by_both) ? TURN_WHY_NONE : TURN_WHY_TOO_MUCH_MEMORY;
}

enum turn_why turn_never_fits(struct turn_book *b, struct turn_job *j)
{
    j->never_for = (struct turn_hindrance){0};
    turn_match_hosts(b, j);
    if (would_fit(b, j, offer_empty))
        return TURN_WHY_NONE;

    enum turn_why why = why_too_large(b, j);
    if (!why)
        note_unsuited(b, j, offer_empty, &j->never_for);
    return why ? why : TURN_WHY_UNSUITED;
}
