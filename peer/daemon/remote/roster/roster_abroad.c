/* The part of a roster that other domains answer: whom to ask, and what to believe.
 *
 * Each domain in which guests may be has an entry of its own, for which its representative is
 * asked. Every answer says how many hosts of that domain take part. So a domain counts as missing
 * if none of its hosts answers, or if it has more than are known here. */
#include "peer/daemon/remote/internal.h"

#include <string.h>

#include "peer/daemon/federation/abroad.h"

static struct roster_host *add(struct roster *r, const struct vi_id *id, const char *domain,
                               enum roster_reply reply)
{
    struct roster_host *h = roster_add_host(r, id, reply);
    if (h)
        strcpy(h->domain, domain);
    return h;
}

static void add_domain(struct roster *r, const struct federation_domain *f)
{
    bool silent = !f->view.version || (f->heard && daemon_now() - f->heard > FEDERATION_STALE);
    struct vi_id representative;

    cert_peer_id(&representative, f->view.rep.ed);
    struct roster_host *h =
        add(r, &representative, f->trust.with.domain, silent ? ROSTER_ABSENT : ROSTER_SILENT);
    if (h)
        h->whole_domain = true;
}

void roster_add_abroad(struct roster *r)
{
    struct daemon *d = r->arg;
    const struct env *e = envs_by_id(d, &r->question.env);
    struct abroad_host h;
    if (r->question.disks || (!e && !vi_id_is_zero(&r->question.env)))
        return;

    for (unsigned pos = 0; abroad_next(d, e, &pos, &h);)
        (void)add(r, &h.id, h.domain, federation_find(d, h.domain) ? ROSTER_SILENT : ROSTER_ABSENT);
    for (unsigned i = 0; i < FEDERATION_DOMAINS && !r->question.is_routine; i++)
        if (abroad_may_be_in(d, e, federation_domain_at(d, i)))
            add_domain(r, federation_domain_at(d, i));
}

static enum roster_reply reply_of_domain(const struct roster *r, const struct roster_host *whole)
{
    unsigned known = 0, told = 0;
    bool heard = false;

    for (const struct roster_host *h = r->host; h < r->host + r->n_hosts; h++) {
        if (strcmp(h->domain, whole->domain))
            continue;
        known += h != whole;
        heard |= h->reply != ROSTER_SILENT && h->reply != ROSTER_ABSENT;
        told = h->hosting > told ? h->hosting : told;
    }
    return !heard ? ROSTER_SILENT : told > known ? ROSTER_PARTLY : ROSTER_ANSWERS;
}

bool roster_believes(const struct roster *r, unsigned host, const struct roster_entry *told)
{
    const struct roster_host *h = &r->host[host];
    if (!h->domain[0])
        return true;

    const struct env *e = envs_by_id(r->arg, &told->env);
    return abroad_is_ours(r->arg, e) &&
           (env_allows(&e->def, h->domain) ||
            (vi_id_is_zero(&told->gone_to) && abroad_has_host(r->arg, e, &h->id)));
}

void roster_judge_abroad(struct roster *r)
{
    for (struct roster_host *h = r->host; h < r->host + r->n_hosts; h++)
        if (h->whole_domain)
            h->reply = reply_of_domain(r, h);
        else if (h->domain[0] && h->reply == ROSTER_ANSWERS && !h->takes_part &&
                 vi_id_is_zero(&r->question.env))
            abroad_forget(r->arg, &h->id);
}
