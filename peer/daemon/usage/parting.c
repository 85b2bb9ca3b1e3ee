/* The methods `revoke` and `unfederate`. After them, the other side can't be asked any more, so
 * they copy its hours first. It may be hostile, and gets only seconds for that. */
#include "peer/daemon/usage/internal.h"

#include <stdio.h>
#include <string.h>

#include "peer/base/err.h"
#include "peer/daemon/authority/authority.h"
#include "peer/daemon/federation/abroad.h"

#define HOST_WAIT   (3 * VI_SEC)
#define DOMAIN_WAIT (8 * VI_SEC)

struct parting {
    struct daemon *d;
    struct rpc_call *call;
    char who[128], reason[256];
    bool copied, was_in_reports;
    struct usage_row source;
};

static struct parting *begin(struct daemon *d, struct rpc_call *call, const char *key)
{
    struct parting *p = rpc_state(call, sizeof *p);
    if (!p)
        return NULL;

    *p = (struct parting){.d = d, .call = call};
    return rpc_copy_text(call, key, p->who, sizeof p->who) ? p : NULL;
}

static void note_source(struct parting *p, const struct pull_order *o)
{
    p->source = usage_source_of(p->d, o);
    p->was_in_reports = !usage_is_retired(p->d, &p->source);
}

/* Only a report can tell whether another host has a whole copy. */
static void note_retirement(const struct parting *p)
{
    struct usage_receipt r = {.retired = (uint32_t)(vi_clock_wall() / USAGE_DAY)};

    if (p->was_in_reports && !p->copied)
        usage_keep_receipt(p->d, &p->source, r);
}

/* peer: NULL for a domain. */
static void answer(const struct parting *p, const struct vi_id *peer)
{
    struct vi_writer *w = rpc_begin_map(p->call);
    char warning[1][WARNING_TEXT];

    snprintf(
        warning[0], sizeof warning[0],
        "%s hasn't told all of its usage now, so `violin usage` has what was copied from it before",
        p->who);
    if (peer)
        put_id(w, "peer", peer);
    if (!p->copied)
        put_texts(w, "warnings", warning, 1);
    rpc_end(p->call);
}

static bool is_too_late(const struct parting *p)
{
    return rpc_failed(p->call, p->d->stopping ? VI_ECANCELED : 0, "the peer is stopping");
}

/* ---- a host ---- */

static void revoke_host(void *arg, bool copied)
{
    struct parting *p = arg;
    struct vi_id peer;
    char why[400] = "";

    p->copied = copied;
    if (is_too_late(p) ||
        rpc_failed(p->call, authority_revoke(p->d, p->who, p->reason, &peer, why, sizeof why), why))
        return;

    note_retirement(p);
    answer(p, &peer);
}

void usage_do_revoke(struct daemon *d, struct rpc_call *call)
{
    struct parting *p = begin(d, call, "host");
    struct pull_order o = {.until = daemon_now() + HOST_WAIT, .done = revoke_host, .arg = p};
    if (!p || !rpc_copy_text(call, "why", p->reason, sizeof p->reason))
        return;

    bool is_other = authority_find_host(d, p->who, &o.host) && !vi_id_equal(&o.host, &d->me.id);
    if (is_other)
        note_source(p, &o);
    if (!is_other || !net_is_alive(d, &o.host) || !usage_pull(d, &o))
        revoke_host(p, false);
}

/* ---- a domain ---- */

static bool has_no_guest_there(const struct roster *r, const struct env *e, const char *domain)
{
    for (const struct roster_host *h = r->host; h < r->host + r->n_hosts; h++)
        if (!strcmp(h->domain, domain) && h->reply != ROSTER_ANSWERS)
            return false;

    for (const struct roster_row *row = r->row; row < r->row + r->n_rows; row++)
        if (!strcmp(r->host[row->host].domain, domain) && vi_id_equal(&row->is.env, &e->def.id))
            return false;
    return !r->unasked;
}

/* abroad_lose() would give those up, too. */
static bool misses_hosts_elsewhere(struct daemon *d, const struct env *e, const char *domain)
{
    struct abroad_host h;

    for (unsigned pos = 0; abroad_next(d, e, &pos, &h);)
        if ((h.given_up || h.absent) && strcmp(h.domain, domain))
            return true;
    return false;
}

/* Its hosts take part in an environment for a while after the last guest has left, and could never
 * take that back. r: what they really have, or NULL. */
static void unfederate(struct parting *p, const struct roster *r)
{
    char why[400] = "";
    if (is_too_late(p) ||
        rpc_failed(p->call, federation_unfederate(p->d, p->who, why, sizeof why), why))
        return;

    for (struct env *e = envs_first(p->d); e && r; e = envs_next(p->d, e))
        if (abroad_is_ours(p->d, e) && has_no_guest_there(r, e, p->who) &&
            !misses_hosts_elsewhere(p->d, e, p->who))
            (void)abroad_lose(p->d, e, p->who, why, sizeof why); /* else a resize says what to do */
    note_retirement(p);
    answer(p, NULL);
}

static void on_roster(struct roster *r)
{
    unfederate(r->call, r);
}

static void on_domain_copied(void *arg, bool copied)
{
    struct parting *p = arg;

    p->copied = copied;
    if (p->d->stopping || !remote_ask_roster(p->d, &(struct roster_question){0}, on_roster, p))
        unfederate(p, NULL);
}

void usage_do_unfederate(struct daemon *d, struct rpc_call *call)
{
    struct parting *p = begin(d, call, "domain");
    struct pull_order o = {.until = daemon_now() + DOMAIN_WAIT, .done = on_domain_copied, .arg = p};
    if (!p)
        return;

    bool is_known = usage_address_domain(federation_find(d, p->who), &o);
    if (is_known)
        note_source(p, &o);
    if (!is_known || !usage_pull(d, &o))
        unfederate(p, NULL);
}
