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

#include "tests/sim/membership/gossip_peers.h"

static const struct world_net good = {.delay_min = VI_MSEC, .delay_max = 20 * VI_MSEC};
static const struct world_net rough = {.delay_min = VI_MSEC,
                                       .delay_max = 60 * VI_MSEC,
                                       .loss = .05,
                                       .duplicate = .03,
                                       .reorder = .05,
                                       .reorder_delay = 150 * VI_MSEC};

static void run(struct peers *p, vi_time t)
{
    world_run_for(peers_world(p), t);
}

/* Runs until all agree, at most so long; how long it took, or -1. */
static vi_time settle(struct peers *p, vi_time most)
{
    vi_time begin = world_now(peers_world(p));

    while (world_now(peers_world(p)) - begin < most) {
        if (peers_agreed(p))
            return world_now(peers_world(p)) - begin;
        run(p, 250 * VI_MSEC);
    }
    return peers_agreed(p) ? most : -1;
}

static void start_all(struct peers *p, unsigned n)
{
    for (unsigned k = 0; k < n; k++) {
        world_start(peers_world(p), k);
        run(p, 100 * VI_MSEC);
    }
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
    vi_time took;

    start_all(p, n);
    CHECK(settle(p, 30 * VI_SEC) >= 0, "not all know all");
    run(p, 5 * VI_SEC);
    CHECK(peers_tally(p)->downs == 0, "%u removed though nothing had happened",
          peers_tally(p)->downs);
    world_crash(peers_world(p), who);
    took = settle(p, 30 * VI_SEC);
    CHECK(took >= 0 && took < 15 * VI_SEC, "crash known after %.1f s", (double)took / 1e6);
    CHECK(peers_tally(p)->wrong_downs == 0, "a healthy one was removed");
    CHECK(peers_thought_down(p, who) == n - 1, "not down for all");
    world_start(peers_world(p), who);
    took = settle(p, 30 * VI_SEC);
    CHECK(took >= 0, "restarted, not known to all");
    CHECK(peers_tally(p)->wrong_downs == 0, "a healthy one was removed");
    return true;
}

static bool rough_weather(struct peers *p, unsigned n, struct vi_rng *r)
{
    (void)r;
    *world_net(peers_world(p)) = rough;
    start_all(p, n);
    CHECK(settle(p, 60 * VI_SEC) >= 0, "not all know all");
    run(p, 120 * VI_SEC);
    CHECK(peers_tally(p)->wrong_downs == 0, "%u healthy ones removed at 5 %% loss",
          peers_tally(p)->wrong_downs);
    world_net(peers_world(p))->loss = .25;
    run(p, 60 * VI_SEC);
    world_net(peers_world(p))->loss = .05;
    CHECK(settle(p, 120 * VI_SEC) >= 0, "not healed after 25 %% loss");
    return true;
}

static bool partition(struct peers *p, unsigned n, struct vi_rng *r)
{
    bool side[64] = {false};
    unsigned in = 0;

    start_all(p, n);
    CHECK(settle(p, 30 * VI_SEC) >= 0, "not all know all");
    for (unsigned k = 0; k < n; k++)
        in += side[k] = vi_rng_below(r, 2);
    world_partition(peers_world(p), side);
    run(p, 60 * VI_SEC + (vi_time)vi_rng_below(r, 240) * VI_SEC);
    if (in > 0 && in < n)
        CHECK(peers_thought_down(p, 0) > 0, "nobody noticed the partition");
    world_heal(peers_world(p));
    CHECK(settle(p, 180 * VI_SEC) >= 0, "partition (%u of %u) doesn't heal", in, n);
    return true;
}

static bool one_way(struct peers *p, unsigned n, struct vi_rng *r)
{
    unsigned who = vi_rng_below(r, n);

    start_all(p, n);
    CHECK(settle(p, 30 * VI_SEC) >= 0, "not all know all");
    for (unsigned k = 0; k < n / 2; k++) /* half can't be heard by it, but hear it */
        if (k != who)
            world_cut(peers_world(p), k, who, true);
    run(p, 120 * VI_SEC);
    CHECK(peers_tally(p)->downs == 0, "a one-way block removed %u", peers_tally(p)->downs);
    world_heal(peers_world(p));
    CHECK(settle(p, 60 * VI_SEC) >= 0, "one-way block doesn't heal");
    return true;
}

static bool stalls(struct peers *p, unsigned n, struct vi_rng *r)
{
    unsigned who = vi_rng_below(r, n);

    start_all(p, n);
    CHECK(settle(p, 30 * VI_SEC) >= 0, "not all know all");
    world_pause(peers_world(p), who);
    run(p, 30 * VI_SEC);
    CHECK(peers_thought_down(p, who) > 0, "30 s of standing still went unnoticed");
    peers_tally(p)->wrong_downs = peers_tally(p)->downs = 0;
    world_resume(peers_world(p), who);
    CHECK(settle(p, 60 * VI_SEC) >= 0, "stalled one isn't back");
    CHECK(peers_tally(p)->downs == 0, "the stalled one, or others, removed %u healthy ones",
          peers_tally(p)->downs);
    world_mute(peers_world(p), who, true);
    run(p, 12 * VI_SEC); /* shorter than silence_most: it must not judge */
    for (unsigned k = 0; k < n; k++)
        if (k != who)
            CHECK(peers_knows(p, who, k) || peers_thought_down(p, k) == 0,
                  "the deaf one removed %u", k);
    world_mute(peers_world(p), who, false);
    CHECK(settle(p, 60 * VI_SEC) >= 0, "deaf one isn't back");
    return true;
}

static bool leaving(struct peers *p, unsigned n, struct vi_rng *r)
{
    struct gossip_event ev = {.kind = GOSSIP_EV_LEAVE};
    unsigned who = 1 + vi_rng_below(r, n - 1);

    start_all(p, n);
    CHECK(settle(p, 30 * VI_SEC) >= 0, "not all know all");
    CHECK(peers_event(p, who, &ev) == 0, "may not leave");
    run(p, 2 * VI_SEC);
    CHECK(peers_tally(p)->gone == 1, "its good-byes have no end");
    CHECK(gossip_deadline(peers_core(p, who)) == VI_NEVER, "gone, but wants to be woken");
    world_crash(peers_world(p), who);
    CHECK(settle(p, 15 * VI_SEC) >= 0, "its leaving isn't known");
    CHECK(peers_tally(p)->downs == 0, "it left, and was declared dead %u times",
          peers_tally(p)->downs);
    run(p, 60 * VI_SEC);
    CHECK(peers_agreed(p), "the ghost of one that left");
    world_start(peers_world(p), who);
    CHECK(settle(p, 30 * VI_SEC) >= 0, "it left and can't come back");
    return true;
}

static bool lost_disk(struct peers *p, unsigned n, struct vi_rng *r)
{
    unsigned who = 1 + vi_rng_below(r, n - 1);

    start_all(p, n);
    for (unsigned k = 0; k < 3; k++) {
        run(p, 10 * VI_SEC);
        world_crash(peers_world(p), who);
        run(p, (vi_time)vi_rng_below(r, 30) * VI_SEC);
        world_start(peers_world(p), who);
    }
    CHECK(settle(p, 60 * VI_SEC) >= 0, "not all know all");
    world_crash(peers_world(p), who);
    peers_lose_disk(p, who);
    run(p, (vi_time)vi_rng_below(r, 30) * VI_SEC);
    world_start(peers_world(p), who);
    CHECK(settle(p, 60 * VI_SEC) >= 0, "restarted without disk, it isn't accepted");
    return true;
}

static bool all_off(struct peers *p, unsigned n, struct vi_rng *r)
{
    start_all(p, n);
    CHECK(settle(p, 30 * VI_SEC) >= 0, "not all know all");
    for (unsigned k = 0; k < n; k++)
        world_crash(peers_world(p), k);
    run(p, 60 * VI_SEC);
    for (unsigned k = n; k > 0; k--) {
        world_start(peers_world(p), k - 1);
        run(p, (vi_time)vi_rng_below(r, 3000) * VI_MSEC);
    }
    CHECK(settle(p, 60 * VI_SEC) >= 0, "a domain that was switched off isn't back");
    return true;
}

static void say_record(struct peers *p, unsigned k, uint8_t kind, const struct vi_id *key,
                       uint64_t version, uint8_t *bytes, size_t len)
{
    struct gossip_event ev = {.kind = GOSSIP_EV_SET_RECORD,
                              .record = {.kind = kind,
                                         .key = *key,
                                         .origin = *peers_id(p, k),
                                         .version = version,
                                         .bytes = bytes,
                                         .len = len}};

    peers_record(p, k, kind, key, version, bytes, len);
    peers_event(p, k, &ev);
}

static void publish(struct peers *p, unsigned k, uint64_t version)
{
    uint8_t bytes[200] = {[100] = (uint8_t)k};
    struct gossip_event ev = {.kind = GOSSIP_EV_SET_SUMMARY,
                              .summary = {.bytes = bytes, .len = 20}};

    say_record(p, k, (uint8_t)(1 + k % 3), peers_id(p, k), version, bytes, sizeof bytes);
    peers_event(p, k, &ev);
}

static bool published(struct peers *p, unsigned n, uint64_t version)
{
    for (unsigned a = 0; a < n; a++) {
        struct gossip *g = peers_core(p, a);
        unsigned summaries = 0;
        struct gossip_summary s;
        size_t pos = 0;

        for (unsigned b = 0; b < n; b++) {
            struct gossip_record rec;

            if (!gossip_record_get(g, (uint8_t)(1 + b % 3), peers_id(p, b), &rec) ||
                rec.version != version)
                return false;
        }
        while (gossip_summary_next(g, world_now(peers_world(p)), &pos, &s))
            summaries += s.len == 20 && !memcmp(s.bytes, &version, 8) && s.age < 30 * VI_SEC;
        if (summaries != n)
            return false;
    }
    return true;
}

static bool records(struct peers *p, unsigned n, struct vi_rng *r)
{
    *world_net(peers_world(p)) = rough;
    start_all(p, n);
    CHECK(settle(p, 60 * VI_SEC) >= 0, "not all know all");
    for (uint64_t version = 1; version <= 3; version++) {
        vi_time begin = world_now(peers_world(p));

        for (unsigned k = 0; k < n; k++)
            publish(p, k, version);
        while (!published(p, n, version) && world_now(peers_world(p)) - begin < 30 * VI_SEC)
            run(p, 250 * VI_MSEC);
        CHECK(published(p, n, version), "version %u isn't everywhere", (unsigned)version);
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
        say_record(p, k, (uint8_t)(1 + j % 3), &key, 1, bytes, sizeof bytes);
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
    struct gossip_event ev = {.kind = GOSSIP_EV_SET_SUMMARY};
    uint8_t bytes[40] = {(uint8_t)version};

    ev.summary.bytes = bytes;
    ev.summary.len = sizeof bytes;
    for (unsigned k = 0; k < n; k++)
        if (peers_core(p, k))
            peers_event(p, k, &ev);
}

/* Far more than a digest names: all have it all, who comes without any has it soon, and then it
 * costs no more than summaries do. */
static bool many(struct peers *p, unsigned n, struct vi_rng *r)
{
    double store = 0;
    vi_time begin;

    *world_net(peers_world(p)) = rough;
    start_all(p, n);
    CHECK(settle(p, 60 * VI_SEC) >= 0, "not all know all");
    for (unsigned k = 0; k < n; k++)
        say_many(p, k);
    say_summaries(p, n, 0);
    for (begin = world_now(peers_world(p));
         !has_all(p, n) && world_now(peers_world(p)) - begin < 120 * VI_SEC;)
        run(p, VI_SEC);
    CHECK(has_all(p, n), "not all have all");
    world_crash(peers_world(p), 0);
    run(p, (vi_time)vi_rng_below(r, 5000) * VI_MSEC);
    world_start(peers_world(p), 0);
    CHECK(settle(p, 60 * VI_SEC) >= 0, "not all know all again");
    say_summaries(p, n, 0);
    for (begin = world_now(peers_world(p));
         !has_all(p, n) && world_now(peers_world(p)) - begin < 60 * VI_SEC;)
        run(p, VI_SEC);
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

    say_record(p, k, kind, peers_id(p, k), version, bytes, sizeof bytes);
}

/* What is said again and again is forgotten everywhere once nobody says it any more, and nobody who
 * still has it brings it back; another kind stays. What a peer said of itself goes with it. */
static bool mortal(struct peers *p, unsigned n, struct vi_rng *r)
{
    struct gossip_event leave = {.kind = GOSSIP_EV_LEAVE};

    *world_net(peers_world(p)) = rough;
    start_all(p, n);
    CHECK(settle(p, 60 * VI_SEC) >= 0, "not all know all");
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
    *world_net(w) = rough;
    start_all(p, n);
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
    CHECK(settle(p, 240 * VI_SEC) >= 0, "not healed after all was well again");
    return true;
}

/* One peer that knows nobody grows nothing. */
static bool lonely(struct peers *p, unsigned n, struct vi_rng *r)
{
    struct gossip_gauges g;

    (void)n, (void)r;
    world_start(peers_world(p), 0);
    for (unsigned k = 0; k < 600; k++) {
        publish(p, 0, k + 1);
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

static const struct {
    const char *name;
    bool (*fn)(struct peers *p, unsigned n, struct vi_rng *r);
} cases[] = {
    {"crash", crash_known},   {"rough", rough_weather}, {"partition", partition},
    {"one-way", one_way},     {"stalls", stalls},       {"leave", leaving},
    {"lost-disk", lost_disk}, {"all-off", all_off},     {"records", records},
    {"chaos", chaos},         {"lonely", lonely},       {"mortal", mortal},
    {"many", many},
};
#define CASES (sizeof cases / sizeof cases[0])

static bool one(uint64_t seed, size_t c, uint64_t *hash)
{
    struct peers_config cfg = {.seed = seed,
                               .n = 16 + (unsigned)(seed % 9),
                               .net = good,
                               .crypto = seed % 10 == 0,
                               .tune = tune};
    struct peers *p = peers_new(&cfg);
    bool ok;

    ok = cases[c].fn(p, cfg.n, world_rng(peers_world(p))) && sane(p, cfg.n);
    *hash = world_hash(peers_world(p));
    if (getenv("VERBOSE"))
        printf("%-10s seed %3llu: %u peers, %7.1f s, %8llu events%s\n", cases[c].name,
               (unsigned long long)seed, cfg.n, (double)world_now(peers_world(p)) / 1e6,
               (unsigned long long)world_events(peers_world(p)), ok ? "" : ", failed");
    if (!ok) {
        peers_print(p);
        printf("FAILED %s: SEED=%llu CASE=%s replays it\n", cases[c].name, (unsigned long long)seed,
               cases[c].name);
    }
    peers_free(p);
    return ok;
}

int main(void)
{
    const char *only = getenv("SEED"), *which = getenv("CASE");
    uint64_t first = setting("SEED", 1), n = only ? 1 : setting("SEEDS", 30);
    unsigned passed = 0, failed = 0;

    for (uint64_t s = first; s < first + n; s++) {
        for (size_t c = 0; c < CASES; c++) {
            uint64_t hash, again;
            bool ok;

            /* each seed runs chaos and two of the others; one seed alone runs all */
            if (which ? strcmp(which, cases[c].name) != 0
                      : !only && strcmp(cases[c].name, "chaos") != 0 && (s + c) % 4 != 0)
                continue;
            ok = one(s, c, &hash);
            if (ok && s == first && !strcmp(cases[c].name, "crash")) {
                ok = one(s, c, &again) && again == hash;
                if (!ok)
                    printf("FAILED: seed %llu ran differently the second time\n",
                           (unsigned long long)s);
            }
            passed += ok;
            failed += !ok;
        }
    }
    printf("seeds %llu to %llu\n", (unsigned long long)first, (unsigned long long)(first + n - 1));
    printf("gossip: %u passed, %u failed\n", passed, failed);
    return failed != 0;
}
