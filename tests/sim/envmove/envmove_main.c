/* Environment moves under random faults, in the world of world.h: two to four domains, one
 * or two environments told to move (or chosen, because hosts say that they are short), messages
 * lost and late, clocks 0.9 to 1.1 as fast as time, up to three faults at random points of it: a
 * peer crashes, a host is booted, the other side's representative dies, a domain is cut off, a disk
 * is full, a second representative acts.
 *
 * In every seventh seed domain 0 is hostile instead: it asks domain 1 for room without end, for
 * guests that don't exist.
 *
 * Always: no guest runs twice; no host has promised more than it has; no lease outlives its term;
 * when the first host of a move goes, all its leases are there; no guest is handed over whose lease
 * is gone; no domain has more foreign guests than it takes in. In the end: every guest runs
 * somewhere (but for a host's death with the only copy), nothing is open, no lease or grant is
 * left; and an operator's order to move what was left works where there is room.
 *
 * large.c has the largest environment.
 *
 * SEEDS=100, SEED=1 (the first); one seed alone, with what happens: SEED=n TRACE=1. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/err.h"
#include "tests/sim/engine/seeds.h"
#include "tests/sim/envmove/world.h"

static struct {
    unsigned moved, splits, refused, taken_over, shifts, undecided, struck[EW_FAULTS];
} sum;

/* Rooms and leases that domain 1 has for domain 0's environments. */
static void look_at_hostile(void)
{
    unsigned rooms = 0, leases = 0;
    for (unsigned n = 0; n < ew->n_hosts; n++) {
        struct envmove_view v;
        unsigned pos = 0, of_host = 0;
        while (ew->host[n].domain == 1 && ew_host(n)->moves &&
               envmove_next(ew_host(n)->moves, &pos, &v)) {
            leases += v.part == ENVMOVE_LEASE;
            of_host += v.part == ENVMOVE_ROOM && !v.over;
        }
        rooms = of_host > rooms ? of_host : rooms; /* of one that represents it; there may be two */
    }
    if (ew->forbidden && rooms + leases)
        ew_bad("a domain has room in an environment that may not be there");
    if (rooms > ENVMOVE_ROOMS_EACH)
        ew_bad("a domain has %u rooms kept for it", rooms);
    if (leases > 2 * ENVMOVE_ROOMS_EACH * ew->limits[1])
        ew_bad("a domain has %u leases and is let in with %u guests", leases, ew->limits[1]);
}

/* A representative of domain 0 asks for room again and again, for guests that don't exist, and
 * never says GO. */
static void hostile(void)
{
    static struct envmove_msg m;
    for (unsigned i = 0; i < 240; i++) {
        struct envmove_event ev = {.kind = ENVMOVE_EV_MESSAGE, .peer = ew_host(0)->who->id};
        uint8_t b[ENVMOVE_MESSAGE_MAX];
        int n;
        if (i % 20 == 0) { /* another one; those before are asked for no more */
            memset(&m, 0, sizeof m);
            m.kind = ENVMOVE_MSG_ASK;
            vi_rng_id(&ew->rng, &m.move);
            m.plan.env = ew->env[0].id;
            m.plan.n = 1 + vi_rng_below(&ew->rng, 16 /* so it fits into one datagram */);
            for (unsigned k = 0; k < m.plan.n; k++) {
                vi_rng_id(&ew->rng, &m.plan.g[k].uuid);
                m.plan.g[k].from = ew_host(0)->who->id;
                m.plan.g[k].kb = 1 + vi_rng_below(&ew->rng, 1 << 21);
                m.plan.g[k].pct = vi_rng_below(&ew->rng, 200);
            }
        }
        m.n++;
        n = encode_as(envmove_msg, &m, b, sizeof b);
        ev.data = b;
        ev.len = n > 0 ? (size_t)n : 0;
        (void)simhost_tell_moves(ew_host(ew->rep[1]), &ev);
        site_run(&ew->site, VI_SEC / 2);
        look_at_hostile();
    }
}

static void look_for_open_ones(unsigned n)
{
    const struct simhost *h = ew_host(n);
    struct handover_view hv;
    struct envmove_view v;
    if (!h->moves) {
        ew_bad("a peer is not back");
        return;
    }

    for (unsigned pos = 0; handover_next(h->handovers, &pos, &hv);)
        if (!hv.over && !hv.undecided)
            ew_bad("a handover of host %u is open: %s", n, handover_state_text(hv.state));
    for (unsigned pos = 0; envmove_next(h->moves, &pos, &v);)
        if (!v.over)
            ew_bad("host %u has part %d of a move open: %s", n, (int)v.part,
                   envmove_phase_text(v.phase));
    for (unsigned i = 0; i < h->records.n; i++)
        if (h->records.all[i].kind == RECORD_MOVE)
            ew_bad("a grant or a lease is left in a journal");
}

static void judge(void)
{
    for (unsigned n = 0; n < ew->n_hosts; n++)
        look_for_open_ones(n);
    for (unsigned g = 0; g < ew->n_guests; g++) {
        unsigned runs = ew_running(g, NULL), copies = 0;
        for (unsigned n = 0; n < ew->n_hosts; n++)
            copies += simhost_state(ew_host(n), g) != COPY_ABSENT;
        if (runs != 1 && !(runs == 0 && ew->guest[g].may_be_gone))
            ew_bad("guest %u: %u copies run", g, runs);
        if (copies != runs)
            ew_bad("guest %u: %u copies beside the one that runs", g, copies - runs);
    }
}

/* What is left in domain 0 of environment 0 is moved by an operator, now that all is well again. */
static void resolve(unsigned domain)
{
    memset(ew->site.fault, 0, sizeof ew->site.fault);
    if (ew_order(0, domain))
        ew_bad("an order isn't taken");
    site_run(&ew->site, 900 * VI_SEC);
    for (unsigned g = 0; g < ew->n_guests; g++) {
        int where = -1;
        if (ew->guest[g].env == 0 && !ew->guest[g].pinned && ew_running(g, &where) == 1 &&
            ew->host[where].domain == ew->env[0].home)
            ew_bad("a guest is still where it was, though there is room and nothing disturbs");
    }
    judge();
}

static void play(uint64_t seed)
{
    unsigned to;
    ew_begin(seed, 0);
    ew->trace = getenv("TRACE");
    to = 1 + vi_rng_below(&ew->rng, ew->n_domains - 1);
    site_run(&ew->site, 2 * VI_SEC);
    ew->forbidden = seed % 21 == 10;
    if (seed % 7 == 3)
        hostile();
    else if (seed % 5 == 4)
        for (unsigned i = 0; i < 12; i++)
            ew_say_short();
    else {
        (void)ew_order(0, to);
        if (seed % 2)
            (void)ew_order(
                1, to != ew->env[1].home ? to : 0); /* to the same domain, if that isn't its own */
    }
    site_run(&ew->site, 1800 * VI_SEC);
    sum.undecided += ew_decide();
    site_run(&ew->site, 1000 * VI_SEC);
    judge();
    if (ew->roomy && !ew->site.failure[0])
        resolve(to);
}

static uint64_t one(unsigned seed)
{
    play(seed);
    tally(!ew->site.failure[0], "SEED=%u: %s", seed, ew->site.failure);
    for (const struct site_fault *f = ew->site.fault; f < ew->site.fault + SITE_FAULTS; f++) {
        if (ew->site.failure[0] && f->what)
            printf("    %s at point %u of %u\n", ew_fault_names[f->what], f->at, ew->site.points);
        sum.struck[f->what] += f->at < ew->site.points;
    }
    sum.moved += ew->moved;
    sum.splits += ew->splits;
    sum.refused += ew->refused;
    sum.taken_over += ew->taken_over;
    sum.shifts += ew->shifts;
    site_close(&ew->site);
    return 0;
}

int main(void)
{
    if (!getenv("SEED"))
        ew_play_large();

    unsigned n = getenv("CASE") ? 0 : play_seeds(100, 0, one);
    printf("faults that struck:");
    for (unsigned f = 1; f < EW_FAULTS; f++)
        printf(" %s %u%s", ew_fault_names[f], sum.struck[f], f + 1 < EW_FAULTS ? "," : "\n");
    printf("moves: %u whole, %u split, %u refused, %u taken over, %u guests made room, %u "
           "undecided handovers\n",
           sum.moved, sum.splits, sum.refused, sum.taken_over, sum.shifts, sum.undecided);
    if (n >= 100)
        tally(sum.moved && sum.refused && sum.taken_over && sum.shifts,
              "something never happened in %u seeds", n);
    return tally_end("envmove");
}
