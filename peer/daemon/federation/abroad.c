/* See abroad.h. */
#include "peer/daemon/federation/abroad.h"

#include <stdio.h>
#include <string.h>

#include "peer/daemon/federation/internal.h"

bool abroad_is_ours(const struct daemon *d, const struct env *e)
{
    return e && !e->removed && !strcmp(e->def.home, d->me.cert.domain);
}

static bool is_given_up(struct daemon *d, const struct env *e, const char *domain)
{
    return !env_allows(&e->def, domain) || !federation_find(d, domain);
}

static bool may_have(struct daemon *d, const struct federation_host *h, const struct env *e)
{
    return abroad_is_ours(d, e) && presence_names(h->page, e) &&
           (!is_given_up(d, e, h->cert.domain) || h->version > e->migration.lost);
}

/* The first environment of which it may have guests, or NULL. */
static const struct env *hosted(struct daemon *d, const struct federation_host *h,
                                const struct env *only)
{
    if (only)
        return may_have(d, h, only) ? only : NULL;
    for (const struct env *e = envs_first(d); e; e = envs_next(d, e))
        if (may_have(d, h, e))
            return e;
    return NULL;
}

bool abroad_next(struct daemon *d, const struct env *e, unsigned *pos, struct abroad_host *out)
{
    while (*pos < d->federation->n_hosts) {
        const struct federation_host *h = &d->federation->hosts[(*pos)++];
        const struct env *of = hosted(d, h, e);
        if (!of)
            continue;

        *out = (struct abroad_host){.id = h->id, .absent = h->absent};
        memcpy(out->domain, h->cert.domain, sizeof out->domain);
        out->given_up = is_given_up(d, of, out->domain);
        return true;
    }
    return false;
}

bool abroad_has_host(struct daemon *d, const struct env *e, const struct vi_id *host)
{
    const struct federation_host *h = federation_host_of(d, host);
    return h && hosted(d, h, e);
}

bool abroad_by_name(struct daemon *d, const char *name, struct vi_id *id)
{
    unsigned found = 0;
    if (!vi_id_parse(id, name))
        return abroad_has_host(d, NULL, id);

    for (unsigned i = 0; i < d->federation->n_hosts; i++)
        if (!strcmp(federation_name(d, &d->federation->hosts[i].id), name) && !found++)
            *id = d->federation->hosts[i].id;
    return found == 1 && abroad_has_host(d, NULL, id);
}

void abroad_forget(struct daemon *d, const struct vi_id *host)
{
    struct federation_host *h = federation_host_of(d, host);

    for (unsigned page = 0; h && h->absent && page < FEDERATION_PAGES; page++)
        h->page[page].n = 0; /* federation_turn() drops it */
}

int abroad_lose(struct daemon *d, struct env *e, const char *domain, char *why, size_t cap)
{
    struct env_migration next = e->migration;

    for (unsigned i = 0; i < d->federation->n_hosts; i++) {
        const struct federation_host *h = &d->federation->hosts[i];
        if (!strcmp(h->cert.domain, domain) && may_have(d, h, e) && h->version > next.lost)
            next.lost = h->version;
    }
    return next.lost == e->migration.lost
               ? 0
               : envs_set_migration(d, e, &next, IS(ENV_PART_LOST), why, cap);
}

bool abroad_representative(struct daemon *d, const char *domain, struct vi_id *id)
{
    const struct federation_domain *f = federation_find(d, domain);
    if (!f || !f->view.version)
        return false;

    cert_peer_id(id, f->view.rep.ed);
    return true;
}

bool abroad_may_be_in(struct daemon *d, const struct env *e, const struct federation_domain *f)
{
    if (!f->used || f->trust.withdrawn)
        return false;
    for (const struct env *o = envs_first(d); o; o = envs_next(d, o))
        if ((!e || o == e) && abroad_is_ours(d, o) && env_allows(&o->def, f->trust.with.domain))
            return true;
    return false;
}

bool abroad_say_silent(struct daemon *d, const struct env *e, char *why, size_t cap)
{
    for (unsigned i = 0; i < FEDERATION_DOMAINS; i++) {
        const struct federation_domain *f = &d->federation->domain[i];
        if (!abroad_may_be_in(d, e, f) || !f->view.version ||
            (f->heard && daemon_now() - f->heard <= FEDERATION_STALE))
            continue;

        snprintf(why, cap,
                 "the domain %.40s is silent and may have guests of it: wait for it, or give them "
                 "up with `violin env deny --lost`",
                 f->trust.with.domain);
        return true;
    }
    return false;
}
