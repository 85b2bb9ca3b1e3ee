/* federation: several domains, faults at random moments; many seeds.
 *
 *   federation            40 seeds
 *   SEEDS=n federation    n seeds
 *   SEED=n federation     that one only, again
 *
 * Invariants: every domain's running members agree in the end and have one representative; the
 * representatives know exactly each other and have fresh summaries; a part that is cut off has a
 * representative of its own, one, while it is; the same seed makes the same run. */

#include "tests/sim/engine/seeds.h"
#include "tests/sim/membership/federation.h"

#define NODES_MAX 64
#define START_GAP (100 * VI_MSEC)

static void trouble(struct federation *f, unsigned n, struct vi_rng *r)
{
    struct world *w = federation_world(f);
    unsigned who = vi_rng_below(r, n);
    bool side[NODES_MAX];

    switch (vi_rng_below(r, 7)) {
    case 0:
    case 1: world_crash(w, who); break;
    case 2:
    case 3: world_start(w, who); break;
    case 4: world_pause(w, who); break;
    case 5:
        for (unsigned k = 0; k < n; k++)
            side[k] = vi_rng_below(r, 2);
        world_partition(w, side);
        break;
    default:
        world_heal(w);
        for (unsigned k = 0; k < n; k++)
            world_resume(w, k);
        break;
    }
    world_run_for(w, (vi_time)vi_rng_below(r, 8000) * VI_MSEC);
}

/* One domain of the others cut in two: each half that is large enough has one representative. */
static bool halves(struct federation *f, unsigned members, unsigned n)
{
    struct world *w = federation_world(f);
    bool side[NODES_MAX] = {false};
    unsigned acting[2] = {0}, who = 0;

    for (unsigned k = 0; k < members / 2; k++)
        side[k] = true;
    world_partition(w, side);
    world_run_for(w, 120 * VI_SEC);
    for (unsigned k = 0; k < members; k++)
        acting[side[k]] += federation_acts(f, k);
    CHECK(acting[0] == 1 && acting[1] == 1, "%u and %u represent the halves of a domain", acting[0],
          acting[1]);
    for (unsigned d = 1; d < n / members; d++)
        CHECK(federation_acting(f, d, &who) == 1,
              "domain %u lost its representative by another's cut", d);
    world_heal(w);
    return true;
}

static bool holds(struct federation *f, unsigned members, unsigned n)
{
    struct world *w = federation_world(f);

    world_start_all(w, START_GAP);
    CHECK(federation_settle(f, 300 * VI_SEC), "they don't find each other");
    if (!halves(f, members, n))
        return false;
    for (unsigned k = 0; k < 40; k++)
        trouble(f, n, world_rng(w));

    world_heal(w);
    world_start_all(w, START_GAP);
    CHECK(federation_settle(f, 400 * VI_SEC), "not healed after all was well again");
    world_run_for(w, 60 * VI_SEC);
    CHECK(federation_summaries(f, 60 * VI_SEC) >= .999, "only %.0f %% of the summaries are fresh",
          100 * federation_summaries(f, 60 * VI_SEC));
    return true;
}

static uint64_t play(unsigned seed)
{
    struct federation_config c = {.seed = seed,
                                  .domains = 2 + seed % 5,
                                  .members = 3 + seed % 6,
                                  .net = {.delay_min = VI_MSEC,
                                          .delay_max = 40 * VI_MSEC,
                                          .loss = .02,
                                          .duplicate = .02,
                                          .reorder = .02,
                                          .reorder_delay = 100 * VI_MSEC}};
    struct federation *f = federation_new(&c);
    uint64_t hash;

    tally(holds(f, c.members, c.domains * c.members), "SEED=%u has failed", seed);
    hash = world_hash(federation_world(f));
    federation_free(f);
    return hash;
}

int main(void)
{
    play_seeds(40, 1, play);
    return tally_end("federation");
}
