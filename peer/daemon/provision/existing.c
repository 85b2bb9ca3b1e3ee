/* Tells the core where guests may exist already, and who decides which host makes the next. */
#include "peer/daemon/provision/internal.h"

#include <string.h>

/* By rendezvous hashing, so that hosts whose lists of members differ still share most of them. */
unsigned provision_arbiters(void *daemon, const struct vi_id *key,
                            struct vi_id out[PROVISION_ARBITERS])
{
    struct daemon *d = daemon;
    struct {
        struct vi_id rank, host;
    } best[PROVISION_ARBITERS + 1];
    struct gossip_member m;
    unsigned n = 0;

    for (size_t pos = 0; gossip_member_next(d->gossip, &pos, &m);) {
        struct vi_id rank;
        unsigned at = n;
        if (!m.self && (!member_may_live(&m) || keyring_revoked(d->keyring, &m.id)))
            continue;

        vi_id_hash(&rank, "violin arbiter", key->b, VI_ID_SIZE, m.id.b, VI_ID_SIZE);
        for (; at > 0 && vi_id_compare(&rank, &best[at - 1].rank) < 0; at--)
            best[at] = best[at - 1];
        best[at].rank = rank;
        best[at].host = m.id;
        n += n < PROVISION_ARBITERS;
    }

    for (unsigned i = 0; i < n; i++)
        out[i] = best[i].host;
    return n;
}

bool provision_named(void *daemon, const struct vi_id *key)
{
    struct daemon *d = daemon;

    for (const struct env *e = envs_first(d); e; e = envs_next(d, e)) {
        struct vi_id its = provision_lock_key(e->def.name);
        if (!e->removed && vi_id_equal(&its, key) && !strcmp(e->def.home, d->me.cert.domain))
            return true;
    }
    return false;
}

static bool is_missed(struct daemon *d, const struct vi_id *host)
{
    return !vi_id_equal(host, &d->me.id) && !net_may_live(d, host) &&
           !keyring_revoked(d->keyring, host) && !host_member_sleeps(d, host);
}

/* A guest on a member keeps hosts that are cut off from making any, since they miss that member.
 * Before the first one, nothing tells a host that is cut off from one that is switched off, and
 * that must not stop the domain. The store still knows the members that the gossip has forgotten.
 */
void provision_warn_of_unasked(struct daemon *d, const char *env, const struct vi_id *silent,
                               struct objections *f)
{
    char name[CERT_NAME_MAX + 1];
    struct vi_id host = *silent;
    struct gossip_member m;

    for (size_t pos = 0; gossip_member_next(d->gossip, &pos, &m);)
        if (is_missed(d, &m.id))
            host = m.id;
    for (struct store_rows row = store_rows(d->store, STORE_PEER); store_next(&row);)
        if (is_missed(d, &row.key))
            host = row.key;
    if (vi_id_is_zero(&host))
        return;

    envs_absent_name(d, &host, name);
    objections_warn(f,
                    "%s can't be asked: if it has made guests of %s, too, `violin status` says so "
                    "when it is back",
                    name, env);
}

static void note_described(const struct hv_description *g, const struct vi_id *env,
                           struct vi_id out[PROVISION_GUESTS + 1])
{
    unsigned number = g->vifs[0].mac[5];

    if (g->kept && vi_id_equal(&g->vifs[0].environment, env) && number <= PROVISION_GUESTS)
        out[number] = g->uuid;
}

void provision_present(void *daemon, const struct vi_id *env,
                       struct vi_id out[PROVISION_GUESTS + 1])
{
    struct daemon *d = daemon;
    const struct hv_description *restored;
    struct hv_description moving;
    struct handover_view v;
    uint8_t mac[6];

    provision_mac(env, 0, mac);
    for (const struct hv_guest *g = host_first(d); g; g = host_next(d, g))
        if (g->n_vifs && !memcmp(g->vifs[0].mac, mac, 5) && g->vifs[0].mac[5] <= PROVISION_GUESTS)
            out[g->vifs[0].mac[5]] = g->uuid;

    for (unsigned pos = 0; handover_next(d->handovers, &pos, &v);) {
        /* It may wait long for the other host's last word, and the guest be removed meanwhile. */
        bool is_under_way = !v.over && handover_has_guest(d->handovers, &v.guest->uuid);

        if (is_under_way &&
            !hv_description_decode(&moving, v.guest->description, v.guest->description_len))
            note_described(&moving, env, out);
    }
    for (unsigned pos = 0; (restored = host_next_restored(d, &pos));)
        note_described(restored, env, out);
}
