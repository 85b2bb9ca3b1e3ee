/* Chooses the domain in which a job makes its nodes. They talk to each other, so all go to one: to
 * that of the nodes which exist, or else as place_domain() says. Pure; see core.h. */
#include "peer/daemon/provision/core_internal.h"

#include <string.h>

#include "peer/base/index/lists.h"

unsigned provision_count_nodes(const struct provision_job *j)
{
    return j->n - (j->n && j->item[0].head);
}

bool provision_domain_is(const struct provision *m, const struct vi_id *host,
                         char domain[PROVISION_DOMAIN])
{
    domain[0] = '\0';
    return m->cfg.hooks.is_abroad && m->cfg.hooks.is_abroad(m->cfg.hooks.arg, host, domain);
}

bool provision_is_abroad(const struct provision *m, const struct vi_id *host)
{
    char domain[PROVISION_DOMAIN];
    return provision_domain_is(m, host, domain);
}

static bool was_tried(const struct provision_job *j, const char *domain)
{
    return vi_row_among(j->away.tried, j->away.n_tried, domain);
}

bool provision_has_given_up(const struct provision *m, const struct provision_job *j,
                            const struct vi_id *host)
{
    char domain[PROVISION_DOMAIN];
    return provision_domain_is(m, host, domain) && was_tried(j, domain);
}

/* ---- by the nodes that exist ---- */

static unsigned count_existing(const struct provision *m, const struct provision_job *j,
                               const char *domain)
{
    char its[PROVISION_DOMAIN];
    unsigned n = 0;

    for (unsigned i = 1; i <= PROVISION_GUESTS; i++) {
        if (!j->census.taken[i] || !vi_id_is_zero(&j->surplus[i]))
            continue;
        (void)provision_domain_is(m, &j->census.by[i].host, its);
        n += !strcmp(its, domain);
    }
    return n;
}

/* Finds the domain that has most of them; NULL is the home. False: none has any. */
static bool find_existing(const struct provision *m, const struct provision_job *j,
                          const struct provision_domain *others, unsigned n,
                          const struct provision_domain **best)
{
    unsigned most = count_existing(m, j, "");

    *best = NULL;
    for (const struct provision_domain *d = others; d < others + n; d++) {
        unsigned there = count_existing(m, j, d->name);
        if (there > most) {
            most = there;
            *best = d;
        }
    }
    return most > 0;
}

/* ---- by capacity ---- */

_Static_assert(PROVISION_HOSTS <= PLACE_HOSTS, "a site has all hosts of a job");

static struct place_guest node_of(const struct provision_job *j)
{
    return (struct place_guest){.kb = j->spec.kb, .vcpus = j->spec.vcpus, .crowds = true};
}

static void take_hosts(const struct provision_job *j, struct place_site *site)
{
    for (site->n = 0; site->n < j->n_hosts; site->n++)
        site->host[site->n] = j->host[site->n].h;
}

/* A home that has the memory for the nodes, but not for the head beside them, can't take them. */
static struct place_home judge_home(const struct provision_job *j)
{
    const struct place_guest g = node_of(j);
    struct place_site site;

    take_hosts(j, &site);
    struct place_home home = place_at_home(&g, provision_count_nodes(j), &site);
    if (place_at_home(&g, j->n, &site).slowest <= 0)
        home.slowest = 0;
    return home;
}

/* NULL: the home. */
static const struct provision_domain *roomiest(const struct provision_job *j,
                                               const struct provision_domain *others, unsigned n)
{
    const struct place_guest g = node_of(j);
    struct place_domain all[PROVISION_DOMAINS] = {0};

    for (unsigned i = 0; i < n; i++)
        if (!was_tried(j, others[i].name))
            all[i] = others[i].is;

    unsigned best = place_domain(&g, provision_count_nodes(j), j->away.home, all, n);
    return best < n ? &others[best] : NULL;
}

static bool is_home_crowded(const struct provision_job *j)
{
    return j->away.home.slowest < SERVED_ENOUGH;
}

bool provision_is_worth_leaving(const struct provision_job *j)
{
    const struct place_guest g = node_of(j);
    struct place_site site;

    take_hosts(j, &site);
    return j->away.site.kind == SITE_JOINED || j->turn.has_come ||
           place_is_worth_visiting(&g, provision_count_nodes(j), j->away.home, &site);
}

/* ---- the choice ---- */

static bool may_leave(const struct provision *m, const struct provision_job *j)
{
    return m->cfg.hooks.domains && provision_count_nodes(j) && !j->item[j->n - 1].fixed &&
           !j->start.is_needy && j->away.n_tried < PROVISION_DOMAINS;
}

static void follow_turn(struct provision_job *j)
{
    const char *domain = j->turn.verdict.domain;
    bool joins_others = j->kind == PROVISION_MAKE && j->turn.nodes_in[0];

    memcpy(j->away.site.domain, domain, PROVISION_DOMAIN);
    j->away.site.kind = !domain[0] ? SITE_HOME : joins_others ? SITE_JOINED : SITE_ROOMIER;
    j->away.stage = domain[0] ? AWAY_CHOSEN : AWAY_NOT;
}

void provision_choose_domain(struct provision *m, struct provision_job *j)
{
    struct provision_domain others[PROVISION_DOMAINS];
    unsigned n = may_leave(m, j) ? m->cfg.hooks.domains(m->cfg.hooks.arg, &j->env, others) : 0;
    struct provision_site *site = &j->away.site;
    const struct provision_domain *best;

    j->away.stage = AWAY_NOT;
    if (j->turn.has_come)
        follow_turn(j);
    if (n == 0 || j->turn.has_come)
        return;

    j->away.home = judge_home(j);
    if (find_existing(m, j, others, n, &best)) {
        best = best && !was_tried(j, best->name) ? best : NULL;
        site->kind = best ? SITE_JOINED : SITE_HOME;
    } else {
        /* The machines of a LAN are at home, so only a move weighs the way to them. */
        best = j->spec.on_lan ? NULL : roomiest(j, others, n);
        site->kind = best                                    ? SITE_ROOMIER
                     : is_home_crowded(j) && !j->spec.on_lan ? SITE_CROWDED
                                                             : SITE_HOME;
    }
    if (!best)
        return;

    memcpy(site->domain, best->name, sizeof site->domain);
    j->away.stage = AWAY_CHOSEN;
}

void provision_domain_failed(struct provision_job *j)
{
    struct provision_away *a = &j->away;
    char domain[PROVISION_DOMAIN];

    memcpy(domain, a->site.domain, sizeof domain);
    a->retries = a->stage >= AWAY_SOUGHT;
    a->has_made = j->phase == JOB_MAKING;
    a->stage = AWAY_UNDECIDED;
    a->site.kind = SITE_HOME;
    a->site.domain[0] = '\0';
    if (!a->retries)
        return;

    if (a->n_tried < PROVISION_DOMAINS && !was_tried(j, domain)) /* a turn may lead there again */
        memcpy(a->tried[a->n_tried++], domain, sizeof domain);
    memcpy(a->site.refuser, domain, sizeof domain);
    provision_say(a->site.refusal, j->why);
}

/* ---- images ---- */

static bool is_made_from(const struct provision_spec *s, const uint8_t hash[HV_HASH_SIZE])
{
    const uint8_t *images[PROVISION_IMAGES];

    for (unsigned i = provision_spec_images(s, images); i--;)
        if (!memcmp(images[i], hash, HV_HASH_SIZE))
            return true;
    return false;
}

bool provision_orders_image(const struct provision *m, const struct vi_id *host,
                            const uint8_t hash[HV_HASH_SIZE])
{
    for (const struct provision_job *j = m->jobs; j; j = j->next) {
        bool is_ordering = j->used && (j->phase == JOB_PLACING || j->phase == JOB_MAKING);

        for (const struct provision_item *t = j->item; is_ordering && t < j->item + j->n; t++)
            if (t->placed && vi_id_equal(&t->host, host) && is_made_from(&j->spec, hash))
                return true;
    }
    return false;
}
