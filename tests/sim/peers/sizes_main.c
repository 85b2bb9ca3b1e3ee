/* Whole peers on hosts of real size: 128 CPUs and 512 GiB, with guests of 2 to 256 GiB and
 * terabytes on their disks. */
#include <math.h>

#include "peer/base/array.h"
#include "tests/sim/engine/seeds.h"
#include "tests/sim/engine/tools.h"
#include "tests/sim/peers/violin.h"

#define HOSTS(domain, n) "domain " domain " hosts " #n " cpus 128 memory 512GB\n"
#define GUESTS(name, more, demand)                                                                 \
    "environment " name " in A guests " more "\nstage " name " demand " demand "\n"
/* It fills the first host for a moment, so that the guests after it are created on the second. */
#define BALLAST(memory)        GUESTS("ballast", "1 memory " memory, "1% for 1s")
#define SIX_BUSY(data)         GUESTS("busy", "6 vcpus 32 memory 8GB data " data, "100%")
#define THREE_BUSY(name, data) GUESTS(name, "3 vcpus 32 memory 8GB data " data, "100%")

#define CROWDED 1 /* the host */

struct story {
    const char *name, *scenario;
    unsigned quiet_min;  /* no copy begins before this */
    unsigned served_min; /* by then every guest has what it wants */
    unsigned moves;
    bool warns; /* meanwhile */
};

/* clang-format off */
static const struct story stories[] = {
    {"disks of 32 GiB, or sparse ones with as much data",
     HOSTS("A", 2) BALLAST("512GB") SIX_BUSY("32GB"),
     .served_min = 5, .moves = 2},
    {"full disks of 2 TiB",
     HOSTS("A", 2) BALLAST("512GB") SIX_BUSY("2048GB"),
     .quiet_min = 80, .served_min = 215, .moves = 2, .warns = true},
    {"a peak that is shorter than the copy",
     HOSTS("A", 2) BALLAST("512GB")
     GUESTS("busy", "6 vcpus 32 memory 8GB data 2048GB", "100% for 20m") "stage busy demand 10%\n",
     .served_min = 35, .warns = true},
    {"a guest of 128 GiB needs twice that",
     HOSTS("A", 2) BALLAST("512GB")
     GUESTS("db", "1 vcpus 16 memory 128GB maximum 256GB used 128GB data 1024GB", "50%")
     GUESTS("large", "1 vcpus 32 memory 256GB data 2048GB", "50%")
     GUESTS("other", "1 vcpus 32 memory 128GB data 2048GB", "50%"),
     .quiet_min = 30, .served_min = 150, .moves = 1, .warns = true},
    {"only small neighbours can make room",
     HOSTS("A", 2) BALLAST("512GB")
     GUESTS("db", "1 vcpus 16 memory 256GB maximum 320GB used 256GB", "50%")
     "rule db pin 1 on A 2\n"
     GUESTS("small", "8 vcpus 2 memory 32GB data 32GB", "50%"),
     .served_min = 20, .moves = 2, .warns = true},
    {"the large guests fit nowhere",
     HOSTS("A", 2) GUESTS("idle", "1 memory 384GB", "0%") BALLAST("128GB")
     GUESTS("large", "2 vcpus 64 memory 192GB", "100%")
     GUESTS("small", "2 vcpus 8 memory 2GB data 32GB", "100%"),
     .served_min = 20, .moves = 2, .warns = true},
    {"112 busy vCPUs on 64 cores with 128 threads spread to an empty host, and stay so",
     "domain A hosts 2 cpus 128 cores 64 memory 512GB\n" BALLAST("512GB")
     GUESTS("busy", "7 vcpus 16 memory 8GB", "100%"),
     .served_min = 60, .moves = 3},
    {"another domain has the room",
     HOSTS("B", 1) HOSTS("A", 1) THREE_BUSY("heavy", "2048GB") THREE_BUSY("light", "512GB"),
     .quiet_min = 30, .served_min = 120, .moves = 3, .warns = true},
};
/* clang-format on */

static struct pw_scenario scenario;
static struct pw_world *world;
static struct violin *peers;

/* As on a real host, the policy knows only what the network interface tells: 25 Gbit/s. Streams
 * reach a fifth of that. */
static void tune(struct policy_config *c)
{
    struct policy_config defaults;

    policy_config_init(&defaults);
    c->bandwidth_kbps = defaults.bandwidth_kbps;
    c->uplink_bytes_s = 25e9 / 8;
}

static bool begin(const char *lines, unsigned seed)
{
    struct violin_config c;
    struct words_error err;
    char text[1024];

    snprintf(text, sizeof text, "name sizes\nrun 1440m\nlink 5Gb/s\n%s", lines);
    CHECK(pw_parse(&scenario, text, strlen(text), &err), "line %u: %s", err.line, err.text);
    violin_config_init(&c, seed);
    c.tune = tune;
    world = pw_new(&scenario, false);
    peers = must_have(violin_new(&c, world));
    return true;
}

static void end(void)
{
    violin_free(peers);
    pw_free(world);
    pw_scenario_free(&scenario);
    peers = NULL;
    world = NULL;
}

static bool all_are_served(void)
{
    for (unsigned i = 0; i < world->n_guests; i++) {
        const struct pw_guest *g = &world->guest[i];
        const char *name = scenario.env[g->env].name;

        CHECK(g->use >= 0.99 * pw_guest_demand(world, i), "%s gets %.1f CPUs", name, g->use);
        CHECK(10 * world->env[g->env].used_kb < 9 * g->kb, "%s lacks memory", name);
    }
    return true;
}

static bool is_relieved(const struct story *s)
{
    struct policy_shortage shortage;
    bool warns = false, warned = false;
    unsigned moves = 0;

    for (unsigned minute = 1; minute <= s->served_min; minute++) {
        violin_run(peers, minute * VI_MIN);
        CHECK(minute > s->quiet_min || !world->n_moving, "a copy runs in minute %u", minute);
        warns = policy_unrelieved(violin_policy(peers, CROWDED), &shortage);
        warned |= warns;
    }
    for (unsigned i = 0; i < world->n_notes; i++)
        moves += world->note[i].kind == PW_LEAVES;

    CHECK(moves == s->moves, "%u migrations instead of %u", moves, s->moves);
    CHECK(warned == s->warns, "there was %s warning", warned ? "a" : "no");
    CHECK(!warns, "the warning stays: %s", shortage.why);
    return all_are_served();
}

/* Three environments have equal shares. The small guests want less than a third, and the other two
 * halve the rest. */
static bool shares_hold(unsigned seed)
{
    static const double cpus_of_each[] = {2, 54, 54.0 / 8};

    if (!begin(HOSTS("A", 1) GUESTS("small", "10 vcpus 2 memory 2GB", "100%")
                   GUESTS("wide", "1 vcpus 128 memory 256GB", "100%")
                       GUESTS("narrow", "8 vcpus 8 memory 16GB", "100%"),
               seed))
        return false;
    violin_run(peers, 2 * VI_MIN);

    for (const struct pw_guest *g = world->guest; g < world->guest + world->n_guests; g++)
        CHECK(fabs(g->use / cpus_of_each[g->env] - 1) < 0.05, "%s gets %.2f CPUs instead of %.2f",
              scenario.env[g->env].name, g->use, cpus_of_each[g->env]);
    return true;
}

static uint64_t play(unsigned seed)
{
    tally(shares_hold(seed), "SEED=%u: shares of guests with 2 to 128 vCPUs", seed);
    end();
    for (const struct story *s = stories; s < stories + ARRAY_SIZE(stories); s++) {
        tally(begin(s->scenario, seed) && is_relieved(s), "SEED=%u: %s", seed, s->name);
        end();
    }
    return 0;
}

int main(void)
{
    play_seeds(1, 0, play);
    return tally_end("sizes");
}
