/* The policy sends the largest environment away and brings it back, with each fault at each step of
 * either way. Nobody orders anything, but for undecided handovers.
 *
 * One in eight of those cases is played, or all with PAIRS=all. CASE=n plays one, and TRACE=1 shows
 * it. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/array.h"
#include "policy/envmove/internal.h"
#include "tests/sim/engine/seeds.h"
#include "tests/sim/engine/tools.h"
#include "tests/sim/envmove/world.h"

enum { HOME, ABROAD };

static const struct {
    const char *point;
    unsigned times; /* that a move reaches it at least */
} steps[] = {
    {"envmove.grant.sent", 4},    {"envmove.grant.journalled", 4}, {"envmove.granted.sent", 4},
    {"envmove.ask.sent", 2},      {"envmove.lease.sent", 64},      {"envmove.lease.journalled", 64},
    {"envmove.leased.sent", 64},  {"envmove.room.sent", 1},        {"envmove.go.sent", 4},
    {"envmove.go.journalled", 4}, {"envmove.held.sent", 64},       {"handover.", 400}};

#define FAULT_CASES (2 * ARRAY_SIZE(steps) * (EW_FAULTS - 1))

/* Without the head, which is guest 0. */
static unsigned running_in(unsigned domain)
{
    unsigned n = 0;
    int where;

    for (unsigned g = 1; g < ew->n_guests; g++)
        n += ew_running(g, &where) && ew->host[where].domain == domain;
    return n;
}

static bool warns(void)
{
    const struct envmoves *s = ew_host(ew->rep[HOME])->moves;
    return s && envmove_split_next(s, &(unsigned){0}, &(struct envmove_split){0});
}

static bool is_whole_in(unsigned domain)
{
    for (unsigned g = 0; g < ew->n_guests; g++)
        if (!ew_running(g, NULL) && !ew->guest[g].may_be_gone)
            return false;
    return running_in(domain) && !running_in(!domain) && !warns();
}

static void crowd_home(bool on)
{
    ew->taken_pct = on ? ew->host[0].capacity_pct - 100 : 0;
}

static void pass(vi_time span)
{
    for (; span > 0; span -= 5 * VI_SEC)
        if (ew->taken_pct > 0 && !running_in(ABROAD))
            ew_say_short();
        else
            site_run(&ew->site, 5 * VI_SEC);
}

static void await_whole_in(unsigned domain)
{
    for (unsigned i = 1; i <= 720 && !is_whole_in(domain); i++) {
        pass(10 * VI_SEC);
        if (i % 180 == 0)
            (void)ew_decide();
    }
    if (!is_whole_in(domain))
        ew_bad("%u guests are in domain %u, and %u are not", running_in(domain), domain,
               running_in(!domain));
}

static void stays_in(unsigned domain, vi_time span)
{
    for (; span > 0; span -= 5 * VI_SEC) {
        pass(5 * VI_SEC);
        if (running_in(!domain) || warns())
            ew_bad("it should stay in domain %u, without a warning", domain);
    }
}

static void send_to(unsigned domain)
{
    crowd_home(domain == ABROAD);
    await_whole_in(domain);
}

/* ---- stories ---- */

static void there_and_back(void)
{
    send_to(ABROAD);
    send_to(HOME);
    stays_in(HOME, 30 * VI_SEC);
    if (ew->moved != 2 || ew->splits)
        ew_bad("it took %u moves, and was split %u times", ew->moved, ew->splits);
}

static void capacity_must_last(void)
{
    send_to(ABROAD);
    for (unsigned i = 0; i < 6; i++) {
        crowd_home(i % 2);
        stays_in(ABROAD, 90 * VI_SEC);
    }
    for (unsigned n = 0; n < ew->n_hosts; n++) {
        simhost_crash(ew_host(n));
        ew->host[n].represents = false;
    }
    send_to(HOME);
}

static void all_or_none(void)
{
    crowd_home(true);
    ew->limits[ABROAD]--;
    stays_in(HOME, 3 * VI_MIN);
    ew->limits[ABROAD]++;
    simhost_copy(ew_host(1), 1)->is = COPY_PAUSED;
    stays_in(HOME, 10 * VI_MIN);
    if (ew->refused < 3)
        ew_bad("it was refused only %u times", ew->refused);
}

static void await_warning(void)
{
    ew->unwanted = 7;
    for (unsigned i = 0; i < 200 && !warns(); i++)
        pass(5 * VI_SEC);
    if (!warns() || running_in(HOME) != 1)
        ew_bad("nobody warns of one guest that was left");
}

static void an_order_is_completed_and_lasts(void)
{
    (void)ew_order(0, ABROAD);
    await_warning();
    ew->unwanted = 0;
    await_whole_in(ABROAD);
    stays_in(ABROAD, 10 * VI_MIN);
}

static void all_return_to_one_that_cant_leave(void)
{
    crowd_home(true);
    await_warning();
    send_to(HOME);
}

/* The other domain still remembers the first attempt. */
static void a_second_attempt_gets_room(void)
{
    struct envmove_lead *l = ew_host(ew->rep[HOME])->moves->lead;
    const struct envmove_room *r = ew_host(ew->rep[ABROAD])->moves->room;

    (void)ew_order(0, ABROAD);
    for (unsigned i = 0; i < 60000 && !r->used; i++)
        site_run(&ew->site, VI_MSEC);
    l->host[0].granted = false;

    await_whole_in(ABROAD);
    if (l->attempts != 1 || ew->refused)
        ew_bad("it was repeated %u times, and refused %u times", l->attempts, ew->refused);
}

static const struct {
    void (*play)(void);
    unsigned hosts;
} stories[] = {{there_and_back, 1},
               {there_and_back, 65},
               {capacity_must_last, 4},
               {all_or_none, 4},
               {an_order_is_completed_and_lasts, 4},
               {all_return_to_one_that_cant_leave, 4},
               {a_second_attempt_gets_room, 4}};

static void with_fault(unsigned n)
{
    unsigned step = n / (EW_FAULTS - 1) / 2, way = n / (EW_FAULTS - 1) % 2;
    struct site_fault *f = ew->site.fault;

    if (way == HOME)
        send_to(ABROAD);
    ew->site.only_points = steps[step].point;
    f->what = 1 + (int)(n % (EW_FAULTS - 1));
    f->at = ew->site.points + vi_rng_below(&ew->rng, steps[step].times);
    send_to(way);
    if (f->at >= ew->site.points)
        ew_bad("%s wasn't reached", steps[step].point);
    send_to(HOME);
}

void ew_play_large(void)
{
    const char *only = getenv("CASE"), *pairs = getenv("PAIRS");
    unsigned most = pairs && !strcmp(pairs, "all") ? FAULT_CASES : sample_of(FAULT_CASES / 8);

    for (unsigned n = 0; n < FAULT_CASES + ARRAY_SIZE(stories); n++) {
        bool story = n >= FAULT_CASES;
        if (only ? strtoul(only, NULL, 10) != n : !story && n * 65 % FAULT_CASES >= most)
            continue;

        ew_begin(n, story ? stories[n - FAULT_CASES].hosts : 4);
        ew->trace = getenv("TRACE");
        if (story)
            stories[n - FAULT_CASES].play();
        else
            with_fault(n);
        tally(!ew->site.failure[0], "CASE=%u: %s", n, ew->site.failure);
        site_close(&ew->site);
    }
}
