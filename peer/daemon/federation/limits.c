/* Limits how much of this host's tables another domain can fill. internal.h has the numbers and the
 * reason. */
#include "peer/daemon/federation/internal.h"

#include <stdio.h>
#include <string.h>

#include "peer/base/text.h"

#define QUOTED(n) #n
#define DIGITS(n) QUOTED(n)

void federation_warn(struct daemon *d, const char *fmt, ...)
{
    char text[WARNING_TEXT];

    VI_FORMAT_ARGUMENTS(text, sizeof text, fmt);
    daemon_warn(d, WARN_FEDERATION, "%s", text);
    daemon_warning_lapses(d, WARN_FEDERATION);
}

bool federation_version_sane(uint64_t version)
{
    return version <= (uint64_t)(vi_clock_wall() + FEDERATION_AHEAD);
}

static bool is_new(const struct gossip *g, unsigned kind, const struct vi_id *key)
{
    struct gossip_record r;
    return !gossip_record_get(g, (uint8_t)kind, key, &r);
}

bool federation_room_presence(struct daemon *d, const struct gossip *g, const struct vi_id *key,
                              unsigned page, const char *domain)
{
    const unsigned times = page ? FEDERATION_MORE_PAGES : 1;
    struct gossip_record r;
    struct federation_presence p;
    struct cert c;
    unsigned all = 0, its = 0;
    size_t pos = 0;
    if (!strcmp(domain, d->me.cert.domain) || !is_new(g, FEDERATION_RECORD_PRESENCE, key))
        return true;
    while (gossip_record_next(g, &pos, &r)) {
        if (r.kind != FEDERATION_RECORD_PRESENCE ||
            decode_signed(federation_presence, &p, r.bytes, r.len) || !p.page != !page ||
            cert_decode(&c, p.cert, p.cert_len))
            continue;
        all += strcmp(c.domain, d->me.cert.domain) != 0;
        its += !strcmp(c.domain, domain);
    }
    if (its < times * FEDERATION_HOSTS_EACH && all < times * FEDERATION_HOSTS)
        return true;
    federation_warn(d,
                    "domain %s: too many of its hosts take part in environments (at most %d, and "
                    "%d of all domains); this host ignores the others",
                    domain, FEDERATION_HOSTS_EACH, FEDERATION_HOSTS);
    return false;
}

struct definitions {
    unsigned all, its; /* of other domains, and of one of them */
    unsigned removed;
    struct gossip_record oldest; /* of those */
};

/* The domain's own gossip keeps its own removals for longer. */
static struct definitions count_definitions(struct daemon *d, const struct gossip *g,
                                            const char *home)
{
    static struct env_definition e;
    struct definitions n = {0};
    struct gossip_record r;

    for (size_t pos = 0; gossip_record_next(g, &pos, &r);) {
        if (r.kind != ENV_RECORD_DEFINITION || env_definition_decode(&e, r.bytes, r.len))
            continue;

        bool is_foreign = strcmp(e.home, d->me.cert.domain) != 0;
        n.all += !e.removed && is_foreign;
        n.its += !e.removed && !strcmp(e.home, home);
        if (!e.removed || (!is_foreign && g == d->gossip))
            continue;
        if (!n.removed++ || r.age > n.oldest.age)
            n.oldest = r;
    }
    return n;
}

static const char *limit_met(struct definitions n)
{
    if (n.its >= FEDERATION_ENVS_EACH)
        return "a domain takes at most " DIGITS(FEDERATION_ENVS_EACH) " environments of one other";
    if (n.all >= FEDERATION_ENVS)
        return "a domain takes at most " DIGITS(FEDERATION_ENVS) " environments of all others";
    return NULL;
}

const char *federation_env_limit_met(void *daemon, const struct vi_id *domain)
{
    struct daemon *d = daemon;
    const struct federation_domain *f = federation_find_key(d, domain);

    return f ? limit_met(count_definitions(d, d->gossip, f->trust.with.domain)) : NULL;
}

bool federation_room_definition(struct daemon *d, const struct gossip *g,
                                const struct env_definition *e)
{
    bool is_own = !strcmp(e->home, d->me.cert.domain);
    if ((is_own && g == d->gossip) || !is_new(g, ENV_RECORD_DEFINITION, &e->id))
        return true;

    const struct definitions n = count_definitions(d, g, e->home);
    if (e->removed) /* one that is known here has a place; the others only keep old news out */
        return n.removed < FEDERATION_REMOVALS || envs_by_id(d, &e->id);
    if (is_own || !limit_met(n))
        return true;

    federation_warn(
        d, "domain %s: too many of its environments may be here (%s); this host ignores %s",
        e->home, limit_met(n), e->name);
    return false;
}

void federation_forget_removed(struct daemon *d, struct gossip *g)
{
    struct gossip_record r;
    if (!g || !federation_any(d))
        return;

    for (struct definitions n; (n = count_definitions(d, g, "")).removed > FEDERATION_REMOVALS;)
        gossip_record_drop(g, ENV_RECORD_DEFINITION, &n.oldest.key);

    for (size_t pos = 0; gossip_record_next(g, &pos, &r);)
        if (envs_is_orphaned(d, &r) && (g != d->gossip || !net_is_listed(d, &r.origin)))
            gossip_record_drop(g, r.kind, &r.key);
}

bool federation_room_representative(struct daemon *d, const struct vi_id *id, const char *domain)
{
    struct gossip_member m;
    struct cert c;
    unsigned n = 0;
    size_t pos = 0;
    while (d->federation->gossip && gossip_member_next(d->federation->gossip, &pos, &m))
        n += member_may_live(&m) && !vi_id_equal(&m.id, id) &&
             !cert_decode(&c, m.cert, m.cert_len) && !strcmp(c.domain, domain);
    if (n >= FEDERATION_REPRESENT_EACH)
        federation_warn(d,
                        "domain %s: more than %d of its hosts claim to represent it; this host "
                        "ignores the others",
                        domain, FEDERATION_REPRESENT_EACH);
    return n < FEDERATION_REPRESENT_EACH;
}

unsigned federation_sessions(struct daemon *d, const struct vi_id *but, const char *domain)
{
    struct mesh_peer_info p;
    unsigned n = 0;
    size_t pos = 0;
    while (d->mesh && mesh_peer_next(mesh_io_core(d->mesh), &pos, &p))
        n += p.up && p.cert && !vi_id_equal(&p.id, but) &&
             (domain ? !strcmp(p.cert->domain, domain)
                     : strcmp(p.cert->domain, d->me.cert.domain) != 0) &&
             !federation_takes_part(d, &p.id);
    return n;
}
