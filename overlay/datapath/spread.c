/* See spread.h. */
#include "overlay/datapath/spread.h"

#include "peer/base/assert.h"

#define SUSPECT 4            /* lost probes more than chance explains */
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

static unsigned losses(const struct spread *s, unsigned port)
{
    return (unsigned)__builtin_popcount(s->port[port].lost);
}

/* What the best quarter of the working ports lose at most. All share that, as on a full link, and
 * answers that are lost or late. */
static unsigned usual_losses(const struct spread *s)
{
    unsigned quarter = ((unsigned)__builtin_popcount(s->working) + 3) / 4, most = 0;

    for (;; most++) {
        unsigned n = 0;
        for (unsigned i = 1; i <= s->n; i++)
            n += s->working & spread_bit(i) && losses(s, i) <= most;
        if (n >= quarter)
            return most;
    }
}

void spread_answered(struct spread *s, vi_time now, unsigned port, bool unchanged)
{
    VI_ASSERT(port != SPREAD_MAIN && port <= s->n);
    struct spread_port *p = &s->port[port];
    uint32_t bit = spread_bit(port), lost = p->lost;

    for (unsigned i = 1; i < p->tries; i++)
        lost = lost << 1 | 1;
    *p = (struct spread_port){.lost = lost << 1};

    unsigned usual = usual_losses(s);
    bool is_lossy =
        s->lossy & bit ? losses(s, port) > usual + 1 : losses(s, port) >= 2 * usual + SUSPECT;
    s->lossy = is_lossy ? s->lossy | bit : s->lossy & ~bit;
    s->working = unchanged && !is_lossy ? s->working | bit : s->working & ~bit;
    p->at = now + (!unchanged ? SPREAD_RARELY : is_lossy ? WATCHED : SPREAD_CONFIRM);
}

unsigned spread_loss_pct(const struct spread *s)
{
    unsigned most = 0;

    for (unsigned i = 1; i <= s->n; i++)
        if (s->lossy & spread_bit(i) && losses(s, i) > most)
            most = losses(s, i);
    return 100 * most / SPREAD_HISTORY;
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
