/* Describes guests for the matcher, and remembers the hosts that have refused them. */
#include "peer/daemon/places/internal.h"

#include <stdlib.h>

#include "peer/base/assert.h"
#include "peer/base/log.h"
#include "peer/base/text.h"
#include "peer/daemon/places/peers.h"
#include "peer/common/keeper/saved.h"

#define REFUSED_FOR     (10 * VI_MIN) /* a host may be upgraded, or get storage, meanwhile */
#define IMAGE_LACKS_FOR (2 * VI_MIN)  /* a fetch may fail by chance */

static struct exclusions list;

/* ---- refusals ---- */

/* Returns the entry about this pair, or else the one that ends first. */
static struct refusal *entry_for(struct places *p, const struct vi_id *of, const struct vi_id *host)
{
    struct refusal *oldest = p->refusals;

    for (struct refusal *r = p->refusals; r < p->refusals + p->n_refusals; r++) {
        if (vi_id_equal(&r->of, of) && vi_id_equal(&r->is.host, host))
            return r;
        oldest = r->until < oldest->until ? r : oldest;
    }

    if (oldest->until > daemon_now() && p->n_refusals == PLACES_REFUSALS)
        vi_log(VI_LOG_WARN, "policy",
               "hosts have refused guests over %d times lately, so the first is tried again",
               PLACES_REFUSALS);
    else if (oldest->until > daemon_now() || !p->n_refusals)
        return &p->refusals[p->n_refusals++];
    return oldest;
}

void places_exclude(struct daemon *d, const struct vi_id *guest_or_env, const struct vi_id *host,
                    enum place_reason reason, const char *text)
{
    VI_ASSERT(place_is_lasting(reason));
    struct refusal *r = entry_for(d->places, guest_or_env, host);
    vi_time lasts = reason == PLACE_IMAGE ? IMAGE_LACKS_FOR : REFUSED_FOR;

    *r = (struct refusal){*guest_or_env, daemon_now() + lasts, {*host, .reason = reason}};
    (void)vi_text_add(r->is.text, sizeof r->is.text, "%s", text);
}

void places_forget_exclusions(struct daemon *d)
{
    d->places->n_refusals = 0;
}

static void list_refusals(const struct places *p, const struct vi_id *of)
{
    for (const struct refusal *r = p->refusals; r < p->refusals + p->n_refusals; r++)
        if (vi_id_equal(&r->of, of) && daemon_now() < r->until)
            list.of[list.n++] = r->is;
}

/* ---- one guest ---- */

unsigned places_exclusions(void *daemon, const struct vi_id *guest,
                           const struct place_exclusion **out)
{
    struct daemon *d = daemon;
    const struct hv_guest *g = host_guest(d, guest);

    list.n = 0;
    list_refusals(d->places, guest);
    if (g)
        places_exclude_cpus(d, g, &list);
    *out = list.of;
    return list.n;
}

unsigned places_exclusions_of_new(struct daemon *d, const struct place_host *from, bool is_levelled,
                                  const struct place_exclusion **out)
{
    list.n = 0;
    places_exclude_cpus_of_new(d, from->load.cpu, is_levelled, &list);
    *out = list.of;
    return list.n;
}

static struct place_guest with_rules(struct daemon *d, const struct vi_id *env,
                                     const struct vi_id *guest)
{
    const struct policy_rules *rules = places_rules_of(d, env);
    struct place_guest asks = {.env = *env, .rules = rules ? *rules : (struct policy_rules){0}};

    policy_rule_tag(guest, asks.tag);
    return asks;
}

struct place_guest places_asks(struct daemon *d, const struct vi_id *env, const struct vi_id *guest,
                               const char *name)
{
    struct place_guest asks = with_rules(d, env, guest);

    list.n = 0;
    list_refusals(d->places, guest);
    places_exclude_cpus_of_saved(d, guest, &list);
    asks.exclusion = list.of;
    asks.n_exclusions = list.n;
    asks.receiver = host_only_receiver(d, env, guest, name);
    return asks;
}

/* ---- an environment's nodes ---- */

/* Gives all nodes the exclusions in `list`, and those of their environment. */
static void request_of(struct daemon *d, const struct vi_id *env, struct place_guest *nodes,
                       unsigned n, size_t bytes, struct place_request *out)
{
    bool is_unconstrained = true;

    list_refusals(d->places, env);
    for (unsigned i = 0; i < n; i++) {
        nodes[i].exclusion = list.of;
        nodes[i].n_exclusions = list.n;
        is_unconstrained &= !list.n && !nodes[i].rules.n;
    }
    if (is_unconstrained) {
        place_request_of(out, nodes, n, NULL, 0, bytes);
        return;
    }

    struct place_host other;
    size_t most = 1 + d->places->n_refusals, pos = 0;

    while (places_next_peer(d, daemon_now(), &pos, &other))
        most++;

    struct place_host *hosts = calloc(most, sizeof *hosts);
    unsigned n_hosts = 0;

    if (hosts)
        hosts[n_hosts++] = (struct place_host){.id = d->me.id, .load.cpu = places_cpu_digest(d)};
    for (pos = 0;
         hosts && n_hosts < most && places_next_peer(d, daemon_now(), &pos, &hosts[n_hosts]);)
        n_hosts++;
    for (unsigned i = 0; hosts && i < list.n && n_hosts < most; i++)
        if (!list.of[i].cpu && !net_is_member(d, &list.of[i].host))
            hosts[n_hosts++] = (struct place_host){.id = list.of[i].host}; /* of another domain */

    place_request_of(out, nodes, n, hosts, n_hosts, bytes);
    for (unsigned k = 0; !hosts && k < out->n_groups; k++)
        out->group[k].unlisted = PLACE_UNLISTED;
    free(hosts);
}

void places_request(void *daemon, const struct vi_id *env, struct place_guest *nodes, unsigned n,
                    size_t bytes, struct place_request *out)
{
    VI_ASSERT(n > 0 && nodes->n_exclusions <= PLACE_GUESTS);
    for (list.n = 0; list.n < nodes->n_exclusions; list.n++)
        list.of[list.n] = nodes->exclusion[list.n];
    request_of(daemon, env, nodes, n, bytes, out);
}

void places_request_running(struct daemon *d, const struct vi_id *env, size_t bytes,
                            struct place_request *out)
{
    struct place_guest nodes[PLACE_GUESTS];
    unsigned n = 0;

    list.n = 0;
    for (const struct hv_guest *g = host_first(d); g && n < PLACE_GUESTS; g = host_next(d, g)) {
        const struct env *e = envs_of_guest(d, g);
        if (!e || !vi_id_equal(&e->def.id, env) || g->incoming || g->state == HV_SHUTDOWN)
            continue;

        const struct kept_guest *kept = keeper_find(d->keeper, &g->uuid);
        if (kept && kept->is.head)
            continue;

        nodes[n] = with_rules(d, env, &g->uuid);
        nodes[n].vcpus = g->vcpus;
        nodes[n].kb = g->target_kb;
        nodes[n++].disk_kb = host_disk_space_kb(d, g->disks, g->n_disks);
        list_refusals(d->places, &g->uuid);
        places_exclude_cpus(d, g, &list);
    }

    const struct kept_guest *saved;
    for (unsigned pos = 0; n < PLACE_GUESTS && (saved = keeper_next(d->keeper, &pos));)
        if (guest_awaits_turn(&saved->is) && vi_id_equal(&saved->is.env, env) &&
            !host_guest(d, &saved->is.uuid)) {
            nodes[n] = with_rules(d, env, &saved->is.uuid);
            nodes[n++].kb = saved->is.saved.kb;
            list_refusals(d->places, &saved->is.uuid);
        }
    request_of(d, env, nodes, n, bytes, out);
}
