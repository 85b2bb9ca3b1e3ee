/* gossip: many peers, a hostile network, faults at random moments; many seeds.
 *
 *   gossip            30 seeds
 *   SEEDS=n gossip    n seeds
 *   SEED=n gossip     that one only, again; CASE=name of it only one case
 *   VERBOSE=1 gossip  a line a run
 *
 * Invariants: in the end all running peers know all running ones and agree on incarnations; nobody
 * healthy stays removed; incarnations never go back; a crash is known to all within a bound; queues
 * stay bounded; the same seed makes the same run. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/array.h"
#include "tests/sim/engine/seeds.h"
#include "tests/sim/membership/gossip_peers.h"

#define START_GAP (100 * VI_MSEC)
#define RECORD    200 /* bytes of one that is published */

static const struct world_net good = {.delay_min = VI_MSEC, .delay_max = 20 * VI_MSEC};
static const struct world_net rough = {.delay_min = VI_MSEC,
                                       .delay_max = 60 * VI_MSEC,
                                       .loss = .05,
                                       .duplicate = .03,
                                       .reorder = .05,
                                       .reorder_delay = 150 * VI_MSEC};

static bool declared_dead[64]; /* by any peer, since the case began */

static void notice(void *arg, unsigned at, unsigned about, const struct gossip_effect *fx)
{
    (void)arg, (void)at;
    declared_dead[about] |= fx->change == GOSSIP_DOWN;
}

static void run(struct peers *p, vi_time t)
{
    world_run_for(peers_world(p), t);
}

/* Runs until all agree. False: they don't after so long. */
static bool settle(struct peers *p, vi_time most)
{
    WORLD_AWAIT(peers_world(p), 250 * VI_MSEC, most, peers_agreed(p));
    return peers_agreed(p);
}

static bool sane(struct peers *p, unsigned n)
{
    const struct peers_tally *t = peers_tally(p);

    CHECK(t->back == 0, "an incarnation went back %u times", t->back);
    CHECK(t->most_effects <= 4096, "%u effects waited", t->most_effects);
    CHECK(t->most_rumours <= n, "%u rumours about %u members", t->most_rumours, n);
    return true;
}

/* ---- cases -------------------------------------------------------------------------------------
 */

static bool crash_known(struct peers *p, unsigned n, struct vi_rng *r)
{
    unsigned who = 1 + vi_rng_below(r, n - 1);

    run(p, 5 * VI_SEC);
    CHECK(peers_tally(p)->downs == 0, "%u removed though nothing had happened",
          peers_tally(p)->downs);
    world_crash(peers_world(p), who);
    CHECK(settle(p, 15 * VI_SEC - 250 * VI_MSEC), "a crash isn't known within 15 s");
    CHECK(peers_tally(p)->wrong_downs == 0, "a healthy one was removed");
    CHECK(peers_thought_down(p, who) == n - 1, "not down for all");
    world_start(peers_world(p), who);
    CHECK(settle(p, 30 * VI_SEC), "restarted, not known to all");
    CHECK(peers_tally(p)->wrong_downs == 0, "a healthy one was removed");
    return true;
}

static bool rough_weather(struct peers *p, unsigned n, struct vi_rng *r)
{
    (void)n, (void)r;
    run(p, 120 * VI_SEC);
    CHECK(peers_tally(p)->wrong_downs == 0, "%u healthy ones removed at 5 %% loss",
          peers_tally(p)->wrong_downs);
    world_net(peers_world(p))->loss = .25;
    run(p, 60 * VI_SEC);
    world_net(peers_world(p))->loss = .05;
    CHECK(settle(p, 120 * VI_SEC), "not healed after 25 %% loss");
    return true;
}

static bool partition(struct peers *p, unsigned n, struct vi_rng *r)
{
    bool side[64] = {false};
    unsigned in = 0;

    for (unsigned k = 0; k < n; k++)
        in += side[k] = vi_rng_below(r, 2);
    world_partition(peers_world(p), side);
    run(p, 60 * VI_SEC + (vi_time)vi_rng_below(r, 240) * VI_SEC);
    if (in > 0 && in < n)
        CHECK(peers_thought_down(p, 0) > 0, "nobody noticed the partition");
    world_heal(peers_world(p));
    CHECK(settle(p, 180 * VI_SEC), "partition (%u of %u) doesn't heal", in, n);
    return true;
}

static bool one_way(struct peers *p, unsigned n, struct vi_rng *r)
{
    unsigned who = vi_rng_below(r, n);

    for (unsigned k = 0; k < n / 2; k++) /* half can't be heard by it, but hear it */
        if (k != who)
            world_cut(peers_world(p), k, who, true);
    run(p, 120 * VI_SEC);
    CHECK(peers_tally(p)->downs == 0, "a one-way block removed %u", peers_tally(p)->downs);
    world_heal(peers_world(p));
    CHECK(settle(p, 60 * VI_SEC), "one-way block doesn't heal");
    return true;
}

static bool stalls(struct peers *p, unsigned n, struct vi_rng *r)
{
    unsigned who = vi_rng_below(r, n);

    world_pause(peers_world(p), who);
    run(p, 30 * VI_SEC);
    CHECK(peers_thought_down(p, who) > 0, "30 s of standing still went unnoticed");
    peers_tally(p)->wrong_downs = peers_tally(p)->downs = 0;
    world_resume(peers_world(p), who);
    CHECK(settle(p, 60 * VI_SEC), "stalled one isn't back");
    CHECK(peers_tally(p)->downs == 0, "the stalled one, or others, removed %u healthy ones",
          peers_tally(p)->downs);
    world_mute(peers_world(p), who, true);
    run(p, 12 * VI_SEC); /* shorter than silence_most: it must not judge */
    for (unsigned k = 0; k < n; k++)
        if (k != who)
            CHECK(peers_knows(p, who, k) || peers_thought_down(p, k) == 0,
                  "the deaf one removed %u", k);
    world_mute(peers_world(p), who, false);
    CHECK(settle(p, 60 * VI_SEC), "deaf one isn't back");
    return true;
}

/* Runs for `span`. By then, only the last `faulty` of the `n` peers may have been declared dead. */
static bool spares_healthy(struct peers *p, unsigned n, unsigned faulty, vi_time span)
{
    run(p, span);
    for (unsigned k = 0; k < n - faulty; k++)
        CHECK(!declared_dead[k], "%u is healthy, and was removed", k);
    return true;
}

/* Two peers receive nothing for 20 s of every 40 (Rapid, USENIX ATC 2018, section 7). */
static bool flapping(struct peers *p, unsigned n, struct vi_rng *r)
{
    (void)r;
    for (unsigned half = 0; half < 10; half++) {
        for (unsigned k = n - 2; k < n; k++)
            world_node_loss(peers_world(p), k, half % 2 ? 0 : 1, 0);
        if (!spares_healthy(p, n, 2, 20 * VI_SEC))
            return false;
    }
    CHECK(settle(p, 30 * VI_SEC), "the flapping ones aren't back");
    return true;
}

/* The link of one peer loses four datagrams of five, both ways. */
static bool lossy_link(struct peers *p, unsigned n, struct vi_rng *r)
{
    (void)r;
    world_node_loss(peers_world(p), n - 1, .8, .8);
    run(p, 60 * VI_SEC);
    world_node_loss(peers_world(p), n - 1, 0, 0);
    CHECK(settle(p, 60 * VI_SEC), "the one behind a lossy link isn't back");
    return spares_healthy(p, n, 1, 10 * VI_SEC);
}

/* The sockets of four peers hang for a while (Lifeguard, section V). */
static bool blocked(struct peers *p, unsigned n, struct vi_rng *r)
{
    (void)r;
    for (unsigned k = n - 4; k < n; k++)
        world_block(peers_world(p), k, true);
    run(p, 8 * VI_SEC);
    for (unsigned k = n - 4; k < n; k++)
        world_block(peers_world(p), k, false);
    CHECK(settle(p, 30 * VI_SEC), "the blocked ones aren't back");
    return spares_healthy(p, n, 4, 10 * VI_SEC);
}

static bool leaving(struct peers *p, unsigned n, struct vi_rng *r)
{
    struct gossip_event ev = {.kind = GOSSIP_EV_LEAVE};
    unsigned who = 1 + vi_rng_below(r, n - 1);

    CHECK(peers_event(p, who, &ev) == 0, "may not leave");
    run(p, 2 * VI_SEC);
    CHECK(peers_tally(p)->gone == 1, "its good-byes have no end");
    CHECK(gossip_deadline(peers_core(p, who)) == VI_NEVER, "gone, but wants to be woken");
    world_crash(peers_world(p), who);
    CHECK(settle(p, 15 * VI_SEC), "its leaving isn't known");
    CHECK(peers_tally(p)->downs == 0, "it left, and was declared dead %u times",
          peers_tally(p)->downs);
    run(p, 60 * VI_SEC);
    CHECK(peers_agreed(p), "the ghost of one that left");
    world_start(peers_world(p), who);
    CHECK(settle(p, 30 * VI_SEC), "it left and can't come back");
    return true;
}

static bool lost_disk(struct peers *p, unsigned n, struct vi_rng *r)
{
    unsigned who = 1 + vi_rng_below(r, n - 1);

    world_start_all(peers_world(p), START_GAP);
    for (unsigned k = 0; k < 3; k++) {
        run(p, 10 * VI_SEC);
        world_crash(peers_world(p), who);
        run(p, (vi_time)vi_rng_below(r, 30) * VI_SEC);
        world_start(peers_world(p), who);
    }
    CHECK(settle(p, 60 * VI_SEC), "not all know all");
    world_crash(peers_world(p), who);
    peers_lose_disk(p, who);
    run(p, (vi_time)vi_rng_below(r, 30) * VI_SEC);
    world_start(peers_world(p), who);
    CHECK(settle(p, 60 * VI_SEC), "restarted without disk, it isn't accepted");
    return true;
}

static bool all_off(struct peers *p, unsigned n, struct vi_rng *r)
{
    for (unsigned k = 0; k < n; k++)
        world_crash(peers_world(p), k);
    run(p, 60 * VI_SEC);
    for (unsigned k = n; k > 0; k--) {
        world_start(peers_world(p), k - 1);
        run(p, (vi_time)vi_rng_below(r, 3000) * VI_MSEC);
    }
    CHECK(settle(p, 60 * VI_SEC), "a domain that was switched off isn't back");
    return true;
}

static bool records(struct peers *p, unsigned n, struct vi_rng *r)
{
    char why[FAILURE_TEXT] = "";

    for (unsigned version = 1; version <= 3; version++) {
        for (unsigned k = 0; k < n; k++)
            peers_publish(p, k, RECORD);
        WORLD_AWAIT(peers_world(p), 250 * VI_MSEC, 30 * VI_SEC,
                    peers_published(p, n, 30 * VI_SEC, NULL));
        CHECK(peers_published(p, n, 30 * VI_SEC, why), "version %u: %s", version, why);
    }
    CHECK(peers_tally(p)->records > 0, "records came unannounced");
    (void)r;
    return true;
}

#define OF_EACH    40     /* records: far more in all than a digest names */
#define STORE_MOST 9000.0 /* bytes a second, by a member that is told nothing new but summaries */

static void say_many(struct peers *p, unsigned k)
{
    uint8_t bytes[120];
    struct vi_id key;

    for (unsigned j = 0; j < OF_EACH; j++) {
        memset(bytes, (int)j, sizeof bytes);
        vi_id_hash(&key, "many", &j, sizeof j, peers_id(p, k)->b, VI_ID_SIZE);
        peers_say_record(p, k, (uint8_t)(1 + j % 3), &key, 1, bytes, sizeof bytes);
    }
}

static bool has_all(struct peers *p, unsigned n)
{
    for (unsigned k = 0; k < n; k++) {
        struct gossip_gauges g;

        gossip_gauges(peers_core(p, k), &g);
        if (g.records != n * OF_EACH || g.summaries != n)
            return false;
    }
    return true;
}

static void say_summaries(struct peers *p, unsigned n, uint64_t version)
{
    uint8_t bytes[40] = {(uint8_t)version};

    for (unsigned k = 0; k < n; k++)
        peers_say_summary(p, k, bytes, sizeof bytes);
}

/* Far more than a digest names: all have it all, who comes without any has it soon, and then it
 * costs no more than summaries do. */
static bool many(struct peers *p, unsigned n, struct vi_rng *r)
{
    double store = 0;

    for (unsigned k = 0; k < n; k++)
        say_many(p, k);
    say_summaries(p, n, 0);
    WORLD_AWAIT(peers_world(p), VI_SEC, 120 * VI_SEC, has_all(p, n));
    CHECK(has_all(p, n), "not all have all");
    world_crash(peers_world(p), 0);
    run(p, (vi_time)vi_rng_below(r, 5000) * VI_MSEC);
    world_start(peers_world(p), 0);
    CHECK(settle(p, 60 * VI_SEC), "not all know all again");
    say_summaries(p, n, 0);
    WORLD_AWAIT(peers_world(p), VI_SEC, 60 * VI_SEC, has_all(p, n));
    CHECK(has_all(p, n), "who forgot all doesn't have all again");
    for (unsigned k = 0; k < n; k++)
        peers_traffic(p, k)->store = 0;
    for (unsigned t = 0; t < 6; t++) {
        say_summaries(p, n, t + 1);
        run(p, 5 * VI_SEC);
    }
    for (unsigned k = 0; k < n; k++)
        store += (double)peers_traffic(p, k)->store;
    CHECK(store / n / 30 < STORE_MOST, "%.0f bytes a second", store / n / 30);
    return true;
}

#define MORTAL 9 /* a kind of record */
#define LIFE   (5 * VI_MIN)
#define KEEP   (10 * VI_MIN)

static void tune(struct gossip_config *c)
{
    c->mortal_kind = MORTAL;
    c->mortal_life = LIFE;
    c->dead_keep = KEEP;
}

static unsigned holders(struct peers *p, unsigned n, uint8_t kind, const struct vi_id *key)
{
    struct gossip_record rec;
    unsigned have = 0;

    for (unsigned k = 0; k < n; k++)
        have += peers_core(p, k) && gossip_record_get(peers_core(p, k), kind, key, &rec);
    return have;
}

static void say_mortal(struct peers *p, unsigned k, uint8_t kind, uint64_t version)
{
    uint8_t bytes[100] = {0};

    peers_say_record(p, k, kind, peers_id(p, k), version, bytes, sizeof bytes);
}

/* What is said again and again is forgotten everywhere once nobody says it any more, and nobody who
 * still has it brings it back; another kind stays. What a peer said of itself goes with it. */
static bool mortal(struct peers *p, unsigned n, struct vi_rng *r)
{
    struct gossip_event leave = {.kind = GOSSIP_EV_LEAVE};

    for (unsigned k = 0; k < 2; k++) {
        say_mortal(p, k, MORTAL, 1);
        say_mortal(p, k, 1, 1);
    }
    run(p, 2 * VI_MIN);
    CHECK(holders(p, n, MORTAL, peers_id(p, 0)) == n && holders(p, n, 1, peers_id(p, 0)) == n,
          "it isn't everywhere");
    say_mortal(p, 1, MORTAL, 2);
    peers_event(p, 0, &leave);
    run(p, 10 * VI_SEC);
    world_crash(peers_world(p), 0);
    run(p, 4 * VI_MIN + (vi_time)vi_rng_below(r, 1000) * VI_MSEC);
    CHECK(!holders(p, n, MORTAL, peers_id(p, 0)), "%u still have it",
          holders(p, n, MORTAL, peers_id(p, 0)));
    CHECK(holders(p, n, MORTAL, peers_id(p, 1)) == n - 1, "what was said again is gone");
    CHECK(holders(p, n, 1, peers_id(p, 0)) == n - 1, "another kind is gone");
    run(p, KEEP);
    CHECK(!holders(p, n, 1, peers_id(p, 0)), "its record didn't go with it");
    CHECK(holders(p, n, 1, peers_id(p, 1)) == n - 1, "a member's record went");
    return true;
}

/* Anything at any time, then peace. */
static bool chaos(struct peers *p, unsigned n, struct vi_rng *r)
{
    struct world *w = peers_world(p);

    for (unsigned k = 0; k < n; k++)
        world_clock_rate(w, k, 0.9 + 0.2 * vi_rng_unit(r));
    world_start_all(peers_world(p), START_GAP);
    for (unsigned k = 0; k < 60; k++) {
        unsigned who = vi_rng_below(r, n), other = vi_rng_below(r, n);
        bool side[64] = {false};

        switch (vi_rng_below(r, 9)) {
        case 0:
        case 1: world_crash(w, who); break;
        case 2:
        case 3: world_start(w, who); break;
        case 4: world_pause(w, who); break;
        case 5: world_resume(w, who); break;
        case 6: world_cut(w, who, other, true); break;
        case 7:
            for (unsigned j = 0; j < n; j++)
                side[j] = vi_rng_below(r, 2);
            world_partition(w, side);
            break;
        default: world_heal(w); break;
        }
        run(p, (vi_time)vi_rng_below(r, 6000) * VI_MSEC);
    }
    world_heal(w);
    for (unsigned k = 0; k < n; k++) {
        world_resume(w, k);
        world_start(w, k);
    }
    CHECK(settle(p, 240 * VI_SEC), "not healed after all was well again");
    return true;
}

/* One peer that knows nobody grows nothing. */
static bool lonely(struct peers *p, unsigned n, struct vi_rng *r)
{
    struct gossip_gauges g;

    (void)n, (void)r;
    world_start(peers_world(p), 0);
    for (unsigned k = 0; k < 600; k++) {
        peers_publish(p, 0, RECORD);
        run(p, VI_SEC);
    }
    gossip_gauges(peers_core(p, 0), &g);
    CHECK(g.rumours == 0 && g.relays == 0 && g.summaries == 1 && g.records == 1 && g.effects == 0,
          "a lone peer keeps %u rumours, %u summaries, %u records", g.rumours, g.summaries,
          g.records);
    CHECK(gossip_counters(peers_core(p, 0))->tx < 100, "a lone peer sent %u datagrams",
          (unsigned)gossip_counters(peers_core(p, 0))->tx);
    return true;
}

/* ---- running --------------------------------------------------------------------------------- */

static const struct gossip_case {
    const char *name;
    bool (*play)(struct peers *p, unsigned n, struct vi_rng *r);
    const struct world_net *net;
    vi_time formed; /* all are started first, and must agree within so long; 0: it starts them */
} cases[] = {
    {"crash", crash_known, &good, 30 * VI_SEC},
    {"rough", rough_weather, &rough, 60 * VI_SEC},
    {"partition", partition, &good, 30 * VI_SEC},
    {"one-way", one_way, &good, 30 * VI_SEC},
    {"stalls", stalls, &good, 30 * VI_SEC},
    {"leave", leaving, &good, 30 * VI_SEC},
    {"lost-disk", lost_disk, &good, 0},
    {"all-off", all_off, &good, 30 * VI_SEC},
    {"records", records, &rough, 60 * VI_SEC},
    {"chaos", chaos, &rough, 0},
    {"lonely", lonely, &good, 0},
    {"mortal", mortal, &rough, 60 * VI_SEC},
    {"many", many, &rough, 60 * VI_SEC},
    {"flapping", flapping, &good, 30 * VI_SEC},
    {"lossy-link", lossy_link, &rough, 60 * VI_SEC},
    {"blocked", blocked, &good, 30 * VI_SEC},
};

static bool form(struct peers *p, vi_time most)
{
    world_start_all(peers_world(p), START_GAP);
    CHECK(settle(p, most), "not all know all");
    return true;
}

static uint64_t play_case(unsigned seed, const struct gossip_case *c)
{
    struct peers_config cfg = {.seed = seed,
                               .n = 16 + seed % 9,
                               .net = *c->net,
                               .crypto = seed % 10 == 0,
                               .tune = tune,
                               .notice = notice};
    struct peers *p = peers_new(&cfg);
    struct world *w = peers_world(p);

    memset(declared_dead, 0, sizeof declared_dead);
    bool ok =
        (!c->formed || form(p, c->formed)) && c->play(p, cfg.n, world_rng(w)) && sane(p, cfg.n);
    uint64_t hash = world_hash(w);

    if (getenv("VERBOSE"))
        printf("%-10s seed %3u: %u peers, %7.1f s, %8llu events\n", c->name, seed, cfg.n,
               in_seconds(world_now(w)), (unsigned long long)world_events(w));
    if (!tally(ok, "SEED=%u CASE=%s has failed", seed, c->name))
        peers_print(p);
    peers_free(p);
    return hash;
}

/* Each seed plays chaos and one in four of the others; a seed that is named plays all. */
static uint64_t play(unsigned seed)
{
    const char *which = getenv("CASE");
    uint64_t hash = 0;

    for (size_t c = 0; c < ARRAY_SIZE(cases); c++)
        if (which ? strcmp(which, cases[c].name) == 0
                  : getenv("SEED") || cases[c].play == chaos || (seed + c) % 4 == 0)
            hash ^= play_case(seed, &cases[c]);
    return hash;
}

int main(void)
{
    play_seeds(30, 1, play);
    return tally_end("gossip");
}
