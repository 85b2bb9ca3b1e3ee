/* Limits how much of this host's tables another domain can fill. internal.h has the numbers and the
 * reason. */
#include "peer/daemon/federation/internal.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

void federation_warn(struct daemon *d, const char *fmt, ...)
{
    char text[WARNING_TEXT];
    va_list ap;

    va_start(ap, fmt);
    vsnprintf(text, sizeof text, fmt, ap);
    va_end(ap);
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
                              const char *domain)
{
    struct gossip_record r;
    struct federation_presence p;
    struct cert c;
    unsigned all = 0, its = 0;
    size_t pos = 0;
    if (!strcmp(domain, d->me.cert.domain) || !is_new(g, FEDERATION_RECORD_PRESENCE, key))
        return true;
    while (gossip_record_next(g, &pos, &r)) {
        if (r.kind != FEDERATION_RECORD_PRESENCE ||
            decode_signed(federation_presence, &p, r.bytes, r.len) ||
            cert_decode(&c, p.cert, p.cert_len))
            continue;
        all += strcmp(c.domain, d->me.cert.domain) != 0;
        its += !strcmp(c.domain, domain);
    }
    if (its < FEDERATION_HOSTS_EACH && all < FEDERATION_HOSTS)
        return true;
    federation_warn(d,
                    "domain %s: too many of its hosts take part in environments (at most %d, and "
                    "%d of all domains); this host ignores the others",
                    domain, FEDERATION_HOSTS_EACH, FEDERATION_HOSTS);
    return false;
}

bool federation_room_definition(struct daemon *d, const struct gossip *g,
                                const struct env_definition *e)
{
    static struct env_definition other;
    struct gossip_record r;
    unsigned all = 0, its = 0, ever = 0;
    size_t pos = 0;
    if (!strcmp(e->home, d->me.cert.domain) || !is_new(g, ENV_RECORD_DEFINITION, &e->id))
        return true;
    while (gossip_record_next(g, &pos, &r)) {
        if (r.kind != ENV_RECORD_DEFINITION || env_definition_decode(&other, r.bytes, r.len) ||
            !strcmp(other.home, d->me.cert.domain))
            continue;
        all += !other.removed;
        its += !other.removed && !strcmp(other.home, e->home);
        ever += !strcmp(other.home, e->home);
    }
    if (ever < FEDERATION_ENVS_EVER &&
        (e->removed || (its < FEDERATION_ENVS_EACH && all < FEDERATION_ENVS)))
        return true;
    federation_warn(d,
                    "domain %s: too many of its environments may be here (at most %d, %d with "
                    "removed ones, and %d of all domains); this host ignores %s",
                    e->home, FEDERATION_ENVS_EACH, FEDERATION_ENVS_EVER, FEDERATION_ENVS, e->name);
    return false;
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
