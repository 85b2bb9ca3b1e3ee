/* Proposes witnesses and standbys among the living members. Each environment and each guest has its
 * own order of hosts (rendezvous hashing), which all hosts agree on, and which spreads the work. */
#include "peer/daemon/protect/internal.h"

#include <sodium.h>

/* How well a host suits; it counts more than the hash. */
enum merit {
    MERIT_NONE,
    MERIT_POOR,
    MERIT_LOSES_SNAPSHOTS,
    MERIT_UNKNOWN,
    MERIT_HAS_ONLY_REPLICA,
    MERIT_LACKS_CPUS,
    MERIT_GOOD,
    MERIT_HAS_COPY
};

/* load is NULL if the host's summary isn't known. */
typedef enum merit judge_host(struct daemon *d, const struct protected_guest *pg,
                              const struct vi_id *host, const struct policy_load *load);

static uint64_t score_of(const struct vi_id *key, const struct vi_id *host, enum merit merit)
{
    uint8_t hash[crypto_shorthash_BYTES];
    uint64_t score = merit;

    crypto_shorthash(hash, host->b, sizeof host->b, key->b);
    for (unsigned i = 1; i < sizeof hash; i++)
        score = score << 8 | hash[i];
    return score;
}

static enum merit best_merit(const struct protected_guest *pg, const struct vi_id *host)
{
    return pg && vi_id_equal(host, &pg->former_standby) ? MERIT_HAS_COPY : MERIT_GOOD;
}

static enum merit merit_of(struct daemon *d, const struct protected_guest *pg,
                           const struct gossip_member *m, judge_host *judge)
{
    struct gossip_summary s;
    struct policy_load load;
    bool known;

    if (m->state != GOSSIP_ALIVE)
        return MERIT_NONE;

    known = gossip_summary_get(d->gossip, daemon_now(), &m->id, &s);
    if (known && policy_summary_decode(&load, s.bytes, s.len))
        load = (struct policy_load){0}; /* it has no hypervisor */
    return judge(d, pg, &m->id, known ? &load : NULL);
}

static unsigned best_hosts(struct daemon *d, const struct vi_id *key,
                           const struct protected_guest *pg, judge_host *judge, struct vi_id *out)
{
    uint64_t scores[SURVIVE_CANDIDATES];
    struct gossip_member m;
    unsigned n = 0;
    size_t pos = 0;

    while (gossip_member_next(d->gossip, &pos, &m)) {
        uint64_t least = n == SURVIVE_CANDIDATES ? scores[n - 1] : 0, score;
        enum merit merit = score_of(key, &m.id, best_merit(pg, &m.id)) > least
                               ? merit_of(d, pg, &m, judge)
                               : MERIT_NONE;
        unsigned at;

        if (merit == MERIT_NONE || (score = score_of(key, &m.id, merit)) <= least)
            continue;

        n += n < SURVIVE_CANDIDATES;
        for (at = n - 1; at > 0 && scores[at - 1] < score; at--) {
            scores[at] = scores[at - 1];
            out[at] = out[at - 1];
        }

        scores[at] = score;
        out[at] = m.id;
    }
    return n;
}

static enum merit as_witness(struct daemon *d, const struct protected_guest *pg,
                             const struct vi_id *host, const struct policy_load *load)
{
    (void)d, (void)pg, (void)host;
    return load && load->draining ? MERIT_POOR : MERIT_GOOD;
}

/* Such a disk may get a snapshot at any time. */
static bool has_disk_in_pool(const struct protected_guest *pg)
{
    for (unsigned i = 0; i < pg->recipe.n_disks; i++) {
        const struct disk_info *k = host_disk(pg->d, &pg->recipe.disk[i].id);

        if (k && k->volume[0])
            return true;
    }
    return false;
}

/* A guest that boots uses all its vCPUs, and visitors give way to it. */
static bool has_free_cpus(const struct protected_guest *pg, const struct policy_load *load)
{
    struct place_guest asks = {.pct = 100.0 * pg->recipe.description.vcpus};
    const struct place_host cpus = {.load = {.capacity_pct = place_capacity_pct(load),
                                             .demand_pct = load->demand_pct - load->yielding_pct}};

    policy_add_limits(pg->d->policy, policy_own_load(pg->d->policy)->capacity_pct, &asks);
    return place_fits(&asks, &cpus);
}

bool protect_lacks_cpus(void *arg, const struct vi_id *guest)
{
    struct daemon *d = arg;
    const struct protected_guest *pg = protected_find(d, guest);

    return pg && !has_free_cpus(pg, policy_own_load(d->policy));
}

/* A host without room is still better than none: its copy keeps the guest's data. */
static enum merit as_standby(struct daemon *d, const struct protected_guest *pg,
                             const struct vi_id *host, const struct policy_load *load)
{
    const struct env *e = envs_by_id(d, &pg->recipe.description.vifs[0].environment);

    if (!e || vi_id_equal(host, &d->me.id) || (load && !load->total_kb))
        return MERIT_NONE;
    if (!load)
        return MERIT_UNKNOWN;

    struct place_guest asks = places_asks(d, &e->def.id, &pg->guest, pg->recipe.description.name);
    const struct place_host h = {.id = *host, .load = *load};
    asks.kb = pg->recipe.kb;
    asks.crowds = true;
    if (!place_fits(&asks, &h))
        return MERIT_POOR;
    if (!load->has_pool && has_disk_in_pool(pg))
        return MERIT_LOSES_SNAPSHOTS;
    if (vi_id_equal(&asks.receiver, host))
        return MERIT_HAS_ONLY_REPLICA;

    const enum merit merit = best_merit(pg, host);
    return merit == MERIT_GOOD && !has_free_cpus(pg, load) ? MERIT_LACKS_CPUS : merit;
}

unsigned protect_witnesses(void *arg, const struct vi_id *env, struct vi_id *out)
{
    return best_hosts(arg, env, NULL, as_witness, out);
}

unsigned protect_standbys(void *arg, const struct vi_id *guest, struct vi_id *out)
{
    const struct protected_guest *pg = protected_find(arg, guest);
    const struct hv_guest *g = host_guest(arg, guest);

    /* A guest that has just come gets a new recipe, for which its disks would be copied again. */
    if (pg && g && g->state == HV_RUNNING && pg->domid != g->domid && !pg->why[0] &&
        pg->recipe.n_disks)
        return 0;
    return pg ? best_hosts(arg, guest, pg, as_standby, out) : 0;
}
