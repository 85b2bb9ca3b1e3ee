/* See spread.h. */
#include "overlay/datapath/spread.h"

#include <math.h>

#include "peer/base/assert.h"

#define SUSPECT 4            /* lost probes more than chance explains */
#define HORIZON 200.0        /* probes after which one has faded: SUSPECT of them are 2 % */
#define CLEARED 5            /* losses that must fail to come before a lossy port is used again */
#define WATCHED (2 * VI_SEC) /* between the probes of a lossy port */

void spread_reset(struct spread *s, unsigned n)
{
    VI_ASSERT(n <= DATAPATH_PORTS);
    /* The rounds go on, so that an answer from before counts for nothing. */
    *s = (struct spread){.n = n, .round = s->round};
}

void spread_used(struct spread *s, uint32_t ports)
{
    s->doubted |= ports;
}

static bool needs_probe(const struct spread *s, unsigned port)
{
    return s->port[port].tries || (s->doubted | ~s->working) & spread_bit(port);
}

static void fail(struct spread *s, vi_time now, unsigned port)
{
    struct spread_port *p = &s->port[port];

    s->working &= ~spread_bit(port);
    p->tries = 0;
    p->rest = vi_backoff_next(p->rest, SPREAD_RETRY, SPREAD_RARELY);
    p->at = now + p->rest;
}

bool spread_poll(struct spread *s, vi_time now, unsigned *port, uint32_t *id)
{
    for (unsigned i = 1; i <= s->n; i++) {
        struct spread_port *p = &s->port[i];
        if (now < p->at || !needs_probe(s, i))
            continue;
        if (p->tries == SPREAD_TRIES) {
            fail(s, now, i);
            continue;
        }

        /* A dead link takes several ports with it. Flows must not move from one to the next. */
        if (p->tries == 1 && s->working & spread_bit(i))
            s->doubted = s->working;
        if (p->tries++ == 0)
            p->id = ++s->round;
        s->doubted &= ~spread_bit(i);
        p->at = now + SPREAD_TIMEOUT;
        *port = i;
        *id = p->id;
        return true;
    }
    return false;
}

unsigned spread_asker(const struct spread *s, uint32_t id)
{
    for (unsigned i = 1; id && i <= s->n; i++)
        if (s->port[i].id == id)
            return i;
    return SPREAD_MAIN;
}

static void count_probe(struct spread_loss *l, bool is_lost)
{
    l->probes += 1 - l->probes / HORIZON;
    l->lost += is_lost - l->lost / HORIZON;
    l->latest = l->latest << 1 | is_lost;
    l->in_a_row = is_lost ? 0 : l->in_a_row + 1;
    if (is_lost)
        l->rate = l->lost / l->probes;
}

/* What the best quarter of the working ports lose at most. All share that, as on a full link, and
 * answers that are lost or late. */
static double usual_losses(const struct spread *s)
{
    unsigned quarter = ((unsigned)__builtin_popcount(s->working) + 3) / 4;
    double usual = s->working ? HORIZON : 0;

    for (unsigned i = 1; i <= s->n; i++) {
        double most = s->port[i].loss.lost;
        unsigned n = 0;

        for (unsigned k = 1; k <= s->n; k++)
            n += s->working & spread_bit(k) && s->port[k].loss.lost <= most;
        if (n >= quarter && most < usual)
            usual = most;
    }
    return usual;
}

static void judge_loss(struct spread *s, unsigned port)
{
    struct spread_loss *l = &s->port[port].loss;
    double usual = usual_losses(s);

    if (!(s->lossy & spread_bit(port))) {
        if (l->lost >= 2 * usual + SUSPECT)
            s->lossy |= spread_bit(port);
    } else if (l->lost <= usual + 1 || l->in_a_row * l->rate >= CLEARED) {
        s->lossy &= ~spread_bit(port);
        l->lost = usual; /* else the old losses would condemn it again */
    }
}

void spread_answered(struct spread *s, vi_time now, unsigned port, bool unchanged)
{
    VI_ASSERT(port != SPREAD_MAIN && port <= s->n);
    struct spread_port *p = &s->port[port];
    uint32_t bit = spread_bit(port);

    for (unsigned i = 1; i < p->tries; i++)
        count_probe(&p->loss, true);
    count_probe(&p->loss, false);
    *p = (struct spread_port){.loss = p->loss};

    judge_loss(s, port);
    bool is_lossy = s->lossy & bit;
    s->working = unchanged && !is_lossy ? s->working | bit : s->working & ~bit;
    p->at = now + (!unchanged ? SPREAD_RARELY : is_lossy ? WATCHED : SPREAD_CONFIRM);
}

/* The latest probes show a sudden loss sooner than the fading counts. */
unsigned spread_loss_pct(const struct spread *s)
{
    double most = 0;

    for (unsigned i = 1; i <= s->n; i++) {
        const struct spread_loss *l = &s->port[i].loss;

        if (s->lossy & spread_bit(i))
            most = fmax(most, fmax(l->rate, __builtin_popcount(l->latest) / 32.0));
    }
    return (unsigned)ceil(100 * most);
}

vi_time spread_deadline(const struct spread *s, vi_time now)
{
    vi_time next = s->working ? now + SPREAD_CONFIRM : VI_NEVER; /* to learn which were used */

    for (unsigned i = 1; i <= s->n; i++)
        if (needs_probe(s, i) && s->port[i].at < next)
            next = s->port[i].at;
    return next;
}

/* Each flow goes through all ports in an order of its own, so those of a dead port don't all take
 * the same other one. An odd step meets every place, because their number is a power of two. */
unsigned spread_choose(uint32_t working, unsigned n, uint64_t flow)
{
    _Static_assert((DATAPATH_PORTS & (DATAPATH_PORTS - 1)) == 0, "a power of two");
    unsigned place = n ? (unsigned)(flow >> 40) % n : 0, step = (unsigned)(flow >> 32) | 1;

    for (unsigned i = 0; working && i < DATAPATH_PORTS; i++) {
        if (working & spread_bit(place + 1))
            return place + 1;
        place = (place + step) % DATAPATH_PORTS;
    }
    return SPREAD_MAIN;
}
