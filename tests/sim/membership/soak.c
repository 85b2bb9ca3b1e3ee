/* Random mixed faults, and invariants. See soak.h. */
#include "tests/sim/membership/soak.h"

#include <inttypes.h>
#include <stdio.h>

#include "tests/sim/membership/soak_hostile.h"

#define PER_ORIGIN 2048 /* records that gossip_config_domain() accepts from one peer */
#define PAYLOAD    120
#define PEERS_MAX  200
#define LOOK_EVERY (500 * VI_MSEC)

struct soak {
    char *failure;
    struct peers *p;
    struct world *w;
    struct vi_rng rng; /* the plan's, apart from what the network throws */
    unsigned n;
    bool crypto;
    bool alone;           /* the liar is the only fault */
    bool left[PEERS_MAX]; /* said good-bye, its process still there */
    struct hostile hostile;
    unsigned liar; /* n: nobody */
    bool lying;
    uint64_t evicted; /* others than the liar declared dead, where nobody else does wrong */
    unsigned evicted_one;
    double before; /* memory in use before the world was made */
    double memory; /* bytes a peer, at most */
};

static double chance(struct soak *s)
{
    return vi_rng_unit(&s->rng);
}

static vi_time upto(struct soak *s, vi_time most)
{
    return (vi_time)(chance(s) * (double)most);
}

static unsigned anybody(struct soak *s)
{
    return vi_rng_below(&s->rng, s->n);
}

/* ---- the invariants -------------------------------------------------------------------------- */

/* Of one peer, at any time. */
static bool bounded(struct soak *s, unsigned who)
{
    struct gossip *g = peers_core(s->p, who);
    unsigned members = 0;
    struct gossip_gauges now;
    struct gossip_member m;
    size_t pos = 0;

    if (!g)
        return true;
    gossip_gauges(g, &now);
    while (gossip_member_next(g, &pos, &m)) {
        members++;
        if (peers_index(s->p, &m.id) == s->n)
            return fail_once(s->failure, "%u has a member that nobody admitted", who);
    }
    if (now.rumours > s->n || now.suspects > s->n || now.summaries > s->n || members > s->n)
        return fail_once(s->failure,
                         "%u has %u rumours, %u suspects, %u summaries, %u members of %u", who,
                         now.rumours, now.suspects, now.summaries, members, s->n);
    if (now.relays > 256 || now.seeds > 256 || now.effects || now.records > s->n + PER_ORIGIN)
        return fail_once(s->failure, "%u has %u relays, %u seeds, %u effects, %u records", who,
                         now.relays, now.seeds, now.effects, now.records);
    return true;
}

/* What a peer may hold: its table, records, and the ring of its effects at its longest. */
static double memory_bound(const struct soak *s)
{
    return 1.5e6 + 4096.0 * s->n;
}

static bool sane(struct soak *s)
{
    const struct peers_tally *t = peers_tally(s->p);
    double memory;

    for (unsigned who = 0; who < s->n; who++)
        if (!bounded(s, who))
            return false;
    if (t->back)
        return fail_once(s->failure, "an incarnation went back %u times", t->back);
    if (t->most_effects > 4096 + 4 * s->n + 64)
        return fail_once(s->failure, "%u effects waited", t->most_effects);
    if (s->alone && s->evicted)
        return fail_once(s->failure, "one liar had %u declared dead, %llu verdicts in all",
                         s->evicted_one, (unsigned long long)s->evicted);
    memory = (heap_bytes() - s->before - (double)world_bytes(s->w)) / s->n;
    if (memory > s->memory)
        s->memory = memory;
    if (memory > memory_bound(s))
        return fail_once(s->failure, "%.0f bytes a peer, %.0f at most", memory, memory_bound(s));
    return true;
}

/* ---- what happens ---------------------------------------------------------------------------- */

static void notice(void *arg, unsigned at, unsigned about, const struct gossip_effect *fx)
{
    struct soak *s = arg;

    if (fx->change != GOSSIP_DOWN || about == s->liar || at == s->liar)
        return;
    s->evicted++;
    s->evicted_one = about;
}

static void heard(void *arg, unsigned at, const uint8_t *data, size_t len)
{
    struct soak *s = arg;

    if (at == s->liar)
        hostile_hears(&s->hostile, data, len);
}

static void lie(void *arg, struct world *w, uint64_t gap)
{
    struct soak *s = arg;

    if (!s->lying)
        return;
    hostile_lies(&s->hostile);
    world_at(w, world_now(w) + (vi_time)gap, lie, s, gap);
}

static void publish(struct soak *s, unsigned who)
{
    if (peers_core(s->p, who) && !s->left[who])
        peers_publish(s->p, who, PAYLOAD);
}

static void start(struct soak *s, unsigned who)
{
    if (s->left[who])
        world_crash(s->w, who); /* its process ends now */
    s->left[who] = false;
    if (!world_node(s->w, who) && chance(s) < .2)
        peers_lose_disk(s->p, who);
    world_start(s->w, who);
}

static void leave(struct soak *s, unsigned who)
{
    struct gossip_event ev = {.kind = GOSSIP_EV_LEAVE};

    if (peers_core(s->p, who) && !s->left[who])
        s->left[who] = !peers_event(s->p, who, &ev);
}

static void move(struct soak *s, unsigned who)
{
    struct gossip_event ev = {.kind = GOSSIP_EV_SET_SELF};
    struct gossip_addr addr = {.len = 12};

    if (!peers_core(s->p, who) || s->left[who])
        return;
    vi_rng_bytes(&s->rng, addr.b, addr.len);
    ev.self.addr = &addr;
    peers_event(s->p, who, &ev);
}

static void split(struct soak *s)
{
    bool side[PEERS_MAX] = {false};
    double share = chance(s);

    for (unsigned k = 0; k < s->n; k++)
        side[k] = chance(s) < share;
    world_partition(s->w, side);
}

static void one_way(struct soak *s)
{
    unsigned who = anybody(s);

    for (unsigned many = 1 + anybody(s); many; many--) {
        unsigned other = anybody(s);

        if (other == who)
            continue;
        if (chance(s) < .5)
            world_cut(s->w, who, other, true);
        else
            world_cut(s->w, other, who, true);
    }
}

static void weather(struct soak *s)
{
    *world_net(s->w) =
        (struct world_net){.delay_min = VI_MSEC / 5,
                           .delay_max = VI_MSEC + upto(s, 80 * VI_MSEC),
                           .loss = chance(s) < .2 ? .25 * chance(s) : .06 * chance(s),
                           .duplicate = .05 * chance(s),
                           .reorder = .08 * chance(s),
                           .reorder_delay = upto(s, 300 * VI_MSEC)};
}

static void act(struct soak *s)
{
    unsigned who = anybody(s);

    switch (vi_rng_below(&s->rng, 18)) {
    case 0:
    case 1:
        world_crash(s->w, who);
        s->left[who] = false;
        break;
    case 2:
    case 3:
    case 4: start(s, who); break;
    case 5: world_pause(s->w, who); break;
    case 6:
    case 7: world_resume(s->w, who); break;
    case 8: world_block(s->w, who, true); break;
    case 9: world_block(s->w, who, false); break;
    case 10: world_mute(s->w, who, chance(s) < .5); break;
    case 11:
        world_node_loss(s->w, who, chance(s) < .5 ? chance(s) : 0, chance(s) < .5 ? chance(s) : 0);
        break;
    case 12: one_way(s); break;
    case 13: split(s); break;
    case 14: weather(s); break;
    case 15:
        if (chance(s) < .5)
            leave(s, who);
        else
            move(s, who);
        break;
    case 16: world_heal(s->w); break;
    default: publish(s, who); break;
    }
}

/* All that is wrong is put right, but for some that stay dead or have left. */
static void peace(struct soak *s)
{
    s->lying = false;
    world_heal(s->w);
    *world_net(s->w) =
        (struct world_net){.delay_min = VI_MSEC / 5, .delay_max = 20 * VI_MSEC, .loss = .01};
    for (unsigned who = 0; who < s->n; who++) {
        world_node_loss(s->w, who, 0, 0);
        world_mute(s->w, who, false);
        world_block(s->w, who, false);
        world_resume(s->w, who);
        if (!s->alone && who > 1 && chance(s) < .15) {
            if (chance(s) < .5)
                leave(s, who);
            else
                world_crash(s->w, who);
        } else {
            start(s, who);
        }
    }
    world_run_for(s->w, 3 * VI_SEC);
    for (unsigned who = 0; who < s->n; who++)
        if (s->left[who])
            world_crash(s->w, who);
}

/* ---- one seed -------------------------------------------------------------------------------- */

static bool agree(struct soak *s, vi_time within)
{
    WORLD_AWAIT(s->w, LOOK_EVERY, within, peers_agreed(s->p));
    return peers_agreed(s->p);
}

static bool aftermath(struct soak *s)
{
    peace(s);
    if (!sane(s))
        return false;
    if (!agree(s, 300 * VI_SEC))
        return fail_once(s->failure, "not all agree 300 s after all was well again");
    for (unsigned who = 0; who < s->n; who++)
        publish(s, who);
    WORLD_AWAIT(s->w, LOOK_EVERY, 120 * VI_SEC, peers_published(s->p, s->liar, VI_NEVER, NULL));
    if (!peers_published(s->p, s->liar, VI_NEVER, s->failure))
        return false;
    world_run_for(s->w, 30 * VI_SEC);
    /* a peer that has just come back may still be going beyond its own old numbers */
    if (!agree(s, 30 * VI_SEC))
        return fail_once(s->failure, "all agreed, and don't any more");
    return sane(s);
}

static bool play(struct soak *s)
{
    unsigned actions = 15 + vi_rng_below(&s->rng, 30);

    if (!s->alone && chance(s) < .5)
        for (unsigned who = 0; who < s->n; who++)
            world_clock_rate(s->w, who, .9 + .2 * chance(s));
    if (!s->alone)
        weather(s);
    for (unsigned who = 0; who < s->n; who++) {
        world_start(s->w, who);
        world_run_for(s->w, upto(s, 20 * VI_SEC / s->n));
    }
    world_run_for(s->w, upto(s, 20 * VI_SEC));
    if (s->alone) {
        if (!agree(s, 120 * VI_SEC))
            return fail_once(s->failure, "not all agree at the beginning");
        s->evicted = 0;
    }
    if (s->liar < s->n) {
        vi_time gap = 10 * VI_MSEC + upto(s, 200 * VI_MSEC);

        s->lying = true;
        world_at(s->w, world_now(s->w), lie, s, (uint64_t)gap);
    }
    for (unsigned k = 0; k < actions; k++) {
        if (s->alone)
            publish(s, anybody(s));
        else
            act(s);
        world_run_for(s->w, upto(s, 5 * VI_SEC));
        if (!sane(s))
            return false;
    }
    return aftermath(s);
}

static unsigned size_of(struct soak *s)
{
    unsigned kind = vi_rng_below(&s->rng, 100);

    return kind < 85   ? 3 + vi_rng_below(&s->rng, 16)
           : kind < 98 ? 19 + vi_rng_below(&s->rng, 30)
                       : 49 + vi_rng_below(&s->rng, 152);
}

static void open_soak(struct soak *s, uint64_t seed)
{
    struct peers_config cfg = {.seed = seed,
                               .net = {.delay_min = VI_MSEC, .delay_max = 10 * VI_MSEC},
                               .notice = notice,
                               .heard = heard,
                               .arg = s};

    vi_rng_seed(&s->rng, seed * UINT64_C(0x9e3779b97f4a7c15) + 7);
    s->before = heap_bytes();
    s->n = size_of(s);
    cfg.n = s->n;
    s->crypto = cfg.crypto = seed % 8 == 0 && s->n <= 64;
    s->liar = s->n;
    if (s->n >= 4 && chance(s) < .4) {
        s->alone = chance(s) < .4;
        s->liar = 2 + vi_rng_below(&s->rng, s->n - 2);
    }
    s->p = peers_new(&cfg);
    s->w = peers_world(s->p);
    if (s->liar < s->n)
        hostile_init(&s->hostile, s->p, s->n, s->liar, seed);
}

uint64_t soak_one(uint64_t seed, bool verbose, char failure[FAILURE_TEXT])
{
    struct soak s = {.failure = failure};
    uint64_t hash;

    failure[0] = 0;
    open_soak(&s, seed);
    if (!play(&s) && s.n <= 32)
        peers_print(s.p);
    hash = world_hash(s.w);
    if (verbose)
        printf("seed %" PRIu64 ": %u peers%s%s%s, %.1f s, %" PRIu64 " events, trace %016" PRIx64
               ", %.0f bytes a peer\n",
               seed, s.n, s.crypto ? ", Ed25519" : "", s.liar < s.n ? ", a liar" : "",
               s.alone ? " alone" : "", in_seconds(world_now(s.w)), world_events(s.w), hash,
               s.memory);

    peers_free(s.p);
    if (heap_bytes() > s.before + 524288) /* what malloc keeps at hand is less */
        fail_once(failure, "%.0f bytes are never given back", heap_bytes() - s.before);
    return hash;
}
