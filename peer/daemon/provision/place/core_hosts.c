/* Chooses a host for each guest of a job, as its turn says, or else as policy/place.h ranks them.
 * Only memory and rules keep a guest from a host. Pure; see core.h. */
#include "peer/daemon/provision/core_internal.h"

#include <stdio.h>
#include <string.h>

#include "peer/base/amount.h"
#include "peer/base/fail.h"
#include "peer/base/text.h"

static struct provision_job_host *host_of(struct provision_job *j, const struct vi_id *id)
{
    for (unsigned i = 0; i < j->n_hosts; i++)
        if (vi_id_equal(&j->host[i].h.id, id))
            return &j->host[i];
    return NULL;
}

static struct place_guest guest_of(const struct provision_job *j)
{
    return (struct place_guest){j->spec.kb, j->spec.vcpus};
}

static uint64_t left_kb(const struct provision_job *j, const struct provision_job_host *h)
{
    return vi_excess(h->h.is.free_kb, h->planned * j->spec.kb);
}

/* A head computes little. If it counted as a node, two nodes might share a host instead. */
static struct place_host with_planned(const struct provision_job *j,
                                      const struct provision_job_host *h)
{
    const struct provision_item *first = &j->item[0];
    struct place_host is = h->h.is;

    is.planned = h->planned;
    if (first->head && first->placed && vi_id_equal(&first->host, &h->h.id)) {
        is.planned--;
        is.free_kb = vi_excess(is.free_kb, j->spec.kb);
        is.claimed_pct += PROVISION_PCT_VCPU * j->spec.vcpus;
    }
    return is;
}

static bool is_better(const struct provision_job *j, const struct provision_job_host *h,
                      const struct provision_job_host *than)
{
    struct place_host a = with_planned(j, h), b = with_planned(j, than);
    struct place_guest g = guest_of(j);

    if (h->h.receives != than->h.receives)
        return than->h.receives;
    return place_is_better(&g, &a, &b);
}

/* Does the job's turn keep CPUs there for one more node? A head leaves the nodes their memory. */
static bool suits_turn(const struct provision_job *j, const struct provision_item *t,
                       const struct provision_job_host *h)
{
    const struct turn_place *p = provision_turn_place(j);
    if (!p)
        return false;

    uint64_t seats = vi_excess(turn_place_nodes_on(p, &h->h.id), with_planned(j, h).planned);
    return t->head ? left_kb(j, h) >= (seats + 1) * j->spec.kb : seats > 0;
}

static bool is_preferred(const struct provision_job *j, const struct provision_item *t,
                         const struct provision_job_host *h, const struct provision_job_host *to)
{
    bool suits = suits_turn(j, t, h);

    return suits == suits_turn(j, t, to) ? is_better(j, h, to) : suits;
}

/* Returns the rule that keeps the guest from that host, or NULL. Rules look at the places of this
 * job's guests first, and then at those of guests that exist. */
static const struct policy_rule *ruled_out(const struct provision *m, const struct provision_job *j,
                                           const struct provision_item *t, const struct vi_id *host)
{
    static struct policy_place at[POLICY_PLACES + PROVISION_GUESTS + 1];
    const struct policy_rules *r =
        m->cfg.hooks.rules ? m->cfg.hooks.rules(m->cfg.hooks.arg, &j->env) : NULL;
    struct policy_rules v;
    uint8_t tag[POLICY_RULE_TAG];
    if (!r || r->n == 0)
        return NULL;
    v = (struct policy_rules){.rule = r->rule, .n = r->n, .place = at};
    for (unsigned i = 0; i < j->n; i++)
        if (j->item[i].placed && &j->item[i] != t) {
            struct policy_place *p = &at[v.n_places++];
            *p = (struct policy_place){
                .env = j->env, .guest = j->item[i].uuid, .host = j->item[i].host};
            policy_rule_tag(&p->guest, p->tag);
        }
    for (unsigned i = 0; i <= PROVISION_GUESTS; i++)
        if (j->census.taken[i]) { /* a host without guests of it knows no places */
            struct policy_place *p = &at[v.n_places++];
            *p = (struct policy_place){
                .env = j->env, .guest = j->census.by[i].uuid, .host = j->census.by[i].host};
            policy_rule_tag(&p->guest, p->tag);
        }
    for (unsigned i = 0; i < r->n_places && i < POLICY_PLACES; i++)
        at[v.n_places++] = r->place[i];
    policy_rule_tag(&t->uuid, tag);
    return policy_rule_against(&v, &j->env, tag, host);
}

static bool names(const struct provision_rule *r, unsigned number)
{
    return memchr(r->number, (int)number, r->n);
}

/* Where that node is, or will be. NULL: that is open. */
static const struct vi_id *host_of_node(const struct provision_job *j, unsigned number)
{
    for (const struct provision_item *t = j->item; t < j->item + j->n; t++)
        if (t->number == number && t->placed)
            return &t->host;
    if (j->census.taken[number])
        return &j->census.by[number].host;

    for (const struct provision_rule *r = j->spec.rule; r < j->spec.rule + j->spec.n_rules; r++)
        if (r->kind == POLICY_RULE_PIN && names(r, number))
            return &r->host;
    return NULL;
}

static bool breaks(const struct provision_job *j, const struct provision_rule *r, unsigned number,
                   const struct vi_id *host)
{
    bool wants_same = r->kind == POLICY_RULE_PIN || r->kind == POLICY_RULE_TOGETHER;
    if (!names(r, number))
        return false;
    if (!vi_id_is_zero(&r->host) && vi_id_equal(&r->host, host) != wants_same)
        return true;

    for (unsigned i = 0; i < r->n && r->kind != POLICY_RULE_PIN && r->kind != POLICY_RULE_NEVER;
         i++) {
        const struct vi_id *other = r->number[i] == number ? NULL : host_of_node(j, r->number[i]);
        if (other && vi_id_equal(other, host) != wants_same)
            return true;
    }
    return false;
}

/* Returns the kind of the spec's rule that the guest would break there, or 0. `together` is only
 * returned if it is the only one. */
static unsigned kind_broken(const struct provision_job *j, const struct provision_item *t,
                            const struct vi_id *host)
{
    unsigned kind = 0;

    for (const struct provision_rule *r = j->spec.rule; r < j->spec.rule + j->spec.n_rules; r++)
        if ((!kind || kind == POLICY_RULE_TOGETHER) && breaks(j, r, t->number, host))
            kind = r->kind;
    return kind;
}

unsigned provision_widest_spread(const struct provision *m, const struct provision_job *j,
                                 const struct provision_item *t)
{
    const struct policy_rules *rules =
        m->cfg.hooks.rules ? m->cfg.hooks.rules(m->cfg.hooks.arg, &j->env) : NULL;
    uint8_t tag[POLICY_RULE_TAG];

    policy_rule_tag(&t->uuid, tag);
    unsigned n = rules ? policy_rule_widest_spread(rules, &j->env, tag) : 0;
    for (const struct provision_rule *r = j->spec.rule; r < j->spec.rule + j->spec.n_rules; r++)
        if (r->kind == POLICY_RULE_SPREAD && names(r, t->number) && r->n > n)
            n = r->n;
    return n;
}

/* A stopped node keeps its host unless it gains clearly, since its disks would be copied. */
static bool is_to_stay(const struct provision_job *j, const struct provision_item *t,
                       const struct provision_job_host *own, const struct provision_job_host *best)
{
    const struct place_guest g = guest_of(j);
    struct place_site site = {1, {with_planned(j, own)}};
    struct place_home here = place_at_home(&g, 1, &site);

    site.host[0] = with_planned(j, best);
    if (provision_turn_place(j))
        return suits_turn(j, t, own);
    return j->start.is_needy || !place_is_worth_leaving(&g, 1, here, &site);
}

/* Chooses a host for the guest. If there is none, returns NULL, and in `rule` the rule that keeps
 * it from a host with room, or "". */
static struct provision_job_host *choose(const struct provision *m, struct provision_job *j,
                                         const struct provision_item *t,
                                         char rule[POLICY_RULE_TEXT])
{
    struct provision_job_host *best = NULL, *own = NULL;
    bool best_parts = false;
    rule[0] = '\0';
    for (unsigned i = 0; i < j->n_hosts; i++) {
        struct provision_job_host *h = &j->host[i];
        const struct policy_rule *against;
        if (h->refused || t->refused >> i & 1 || left_kb(j, h) < j->spec.kb)
            continue;
        against = ruled_out(m, j, t, &h->h.id);
        if (against) {
            policy_rule_text(against, rule);
            continue;
        }

        own = vi_id_equal(&h->h.id, &t->from) ? h : own;
        unsigned broken = kind_broken(j, t, &h->h.id);
        bool parts = broken == POLICY_RULE_TOGETHER;
        if (broken && !parts) {
            snprintf(rule, POLICY_RULE_TEXT, "the file's rule `%s`", policy_rule_kind_text(broken));
        } else if (!best || (parts == best_parts ? is_preferred(j, t, h, best) : best_parts)) {
            best = h;
            best_parts = parts;
        }
    }
    return own && is_to_stay(j, t, own, best) ? own : best;
}

/* False for NULL. */
static bool place(struct provision_item *t, struct provision_job_host *h)
{
    if (!h)
        return false;

    h->planned++;
    t->host = h->h.id;
    t->placed = true;
    t->since = 0;
    return true;
}

/* They come first, or others would take their CPUs. So does one whose host hasn't told its load. */
static void place_those_that_stay(const struct provision *m, struct provision_job *j)
{
    char rule[POLICY_RULE_TEXT], domain[PROVISION_DOMAIN];

    for (struct provision_item *t = j->item; t < j->item + j->n; t++) {
        struct provision_job_host *own = host_of(j, &t->from);

        (void)provision_domain_is(m, &t->from, domain);
        if (own && own == choose(m, j, t, rule))
            (void)place(t, own);
        else if (!own && !provision_turn_place(j) && !strcmp(domain, j->away.site.domain))
            t->placed = true;
    }
}

/* A host that has no room for one guest has none for the others, as all but the head are alike. */
void provision_place_refused(struct provision_job *j, struct provision_item *t, const char *why)
{
    struct provision_job_host *h = host_of(j, &t->host);
    provision_say(t->why, why);
    t->state = GUEST_NONE;
    t->placed = false;
    if (!h)
        return;
    h->planned -= h->planned > 0;
    t->refused |= UINT64_C(1) << (h - j->host);
    if (!t->head)
        h->refused = true;
}

/* ---- why a guest has no host ---- */

/* Returns why a host has refused this guest or another one like it; "" if none was asked. */
static const char *last_said(const struct provision_job *j, const struct provision_item *t)
{
    for (unsigned i = 0; i < j->n && !t->why[0]; i++)
        if (j->item[i].why[0] && !j->item[i].head)
            return j->item[i].why;
    return t->why;
}

/* No host has told of enough memory, so none was asked for a lease. */
static void no_room(const struct provision_job *j, char *why, size_t cap)
{
    uint64_t most_kb = 0;

    for (unsigned i = 0; i < j->n_hosts; i++)
        most_kb = vi_greater(most_kb, left_kb(j, &j->host[i]));
    if (j->n_hosts == 0)
        snprintf(
            why, cap,
            "no host has room for it: none has said yet how much it has; see `violin members`");
    else
        snprintf(why, cap,
                 "no host has room for it: it needs %llu MiB, the most that one has left is %llu "
                 "MiB; see `violin members`",
                 (unsigned long long)(j->spec.kb / 1024), (unsigned long long)(most_kb / 1024));
}

static int has_no_host(const struct provision_job *j, const struct provision_item *t,
                       const char *rule, char out[PROVISION_WHY])
{
    char name[HV_NAME_MAX], why[PROVISION_WHY];

    if (j->away.stage == AWAY_FOUND && !rule[0])
        return vi_fail(VI_EFULL, out, PROVISION_WHY, "%s",
                       last_said(j, t)[0] ? last_said(j, t) : "its hosts lack the memory");

    if (rule[0])
        snprintf(why, sizeof why, "%s keeps it from the hosts where there is room", rule);
    else if (!last_said(j, t)[0])
        no_room(j, why, sizeof why);
    else
        snprintf(why, sizeof why, "%s%.100s",
                 t->fixed ? "the host that you chose doesn't take it: "
                          : "no host takes it; the last one said: ",
                 last_said(j, t));

    provision_guest_name(j->name, t->number, name);
    out[0] = '\0';
    vi_text_add(out, PROVISION_WHY, "%s: %s", name, why);
    return VI_EFULL;
}

/* ---- all guests ---- */

/* Hosts are looked at only once, so the guests would crowd the others, or find no room. */
static bool awaits_newcomers(const struct provision *m, vi_time now, const struct provision_job *j)
{
    const struct provision_hooks *h = &m->cfg.hooks;

    return now - j->since < PROVISION_NEWCOMER && h->newcomers && h->newcomers(h->arg);
}

/* If a person has chosen the head's host, that one has less room for the other guests. */
static int look_at_hosts(struct provision *m, struct provision_job *j, const char *domain,
                         char why[PROVISION_WHY])
{
    static struct provision_host h[PROVISION_HOSTS];
    struct turn_place present = {0};

    for (unsigned i = 0; j->kind == PROVISION_START && i < j->n; i++)
        turn_place_add(&present, &j->item[i].from);

    const struct turn_place *p = provision_turn_place(j);
    const struct provision_search s = {
        j->id, j->env, &j->spec, provision_count_nodes(j), domain, p || !present.n ? p : &present};
    int n = m->cfg.hooks.candidates(m->cfg.hooks.arg, &s, h, why);
    if (n < 0)
        return n;

    j->n_hosts = (unsigned)n;
    for (unsigned i = 0; i < j->n_hosts; i++)
        j->host[i] = (struct provision_job_host){.h = h[i]};
    for (unsigned i = 0; i < j->n; i++) {
        struct provision_job_host *at = j->item[i].placed ? host_of(j, &j->item[i].host) : NULL;
        if (at)
            at->planned++;
    }
    return 0;
}

static int place_guest(struct provision *m, struct provision_job *j, struct provision_item *t,
                       char why[PROVISION_WHY])
{
    char rule[POLICY_RULE_TEXT] = "";
    bool is_bound = t->fixed || (t->head && j->away.stage == AWAY_FOUND);

    if (!t->placed && (is_bound || !place(t, choose(m, j, t, rule))))
        return has_no_host(j, t, rule, why);
    return 0;
}

static bool has_placed_nodes(const struct provision_job *j)
{
    for (const struct provision_item *t = j->item; t < j->item + j->n; t++)
        if (!t->head && (t->placed || t->refused))
            return true;
    return false;
}

/* The nodes are alike unless a rule names them, so they can exchange their hosts. */
static void number_in_blocks(const struct provision *m, struct provision_job *j)
{
    const struct policy_rules *r =
        m->cfg.hooks.rules ? m->cfg.hooks.rules(m->cfg.hooks.arg, &j->env) : NULL;
    unsigned n = provision_count_nodes(j), host[PROVISION_GUESTS];
    struct provision_item *node = j->item + j->n - n;
    if ((r && r->n) || j->spec.n_rules)
        return;

    for (unsigned i = 0; i < n; i++)
        host[i] = (unsigned)(host_of(j, &node[i].host) - j->host);
    place_in_blocks(host, n);
    for (unsigned i = 0; i < n; i++)
        node[i].host = j->host[host[i]].h.id;
}

/* Nodes that must be apart go before the others, which might take the last room of a host. */
static int place_all(struct provision *m, struct provision_job *j, char why[PROVISION_WHY])
{
    bool is_first_try = j->kind == PROVISION_MAKE && !has_placed_nodes(j);
    int err = 0;

    if (j->kind == PROVISION_START)
        place_those_that_stay(m, j);
    for (struct provision_item *t = j->item; !err && t < j->item + j->n; t++)
        if (t->head || provision_widest_spread(m, j, t))
            err = place_guest(m, j, t, why);
    for (struct provision_item *t = j->item; !err && t < j->item + j->n; t++)
        err = place_guest(m, j, t, why);

    if (!err && is_first_try)
        number_in_blocks(m, j);
    return err;
}

/* The head stays at home, so it has its lease before the job's hosts become another domain's. */
static int look_abroad(struct provision *m, vi_time now, struct provision_job *j,
                       char why[PROVISION_WHY])
{
    if (j->away.stage == AWAY_CHOSEN && j->item[0].head && !j->item[0].done)
        return place_guest(m, j, j->item, why) ? VI_EFULL : VI_EAGAIN;

    j->away.stage = AWAY_SOUGHT;
    j->since = now; /* the search has its own bounds */
    int err = look_at_hosts(m, j, j->away.site.domain, why);
    if (err)
        return err;

    j->away.stage = AWAY_FOUND;
    if (provision_is_worth_leaving(j))
        return 0;
    return vi_fail(VI_EFULL, why, PROVISION_WHY, "its hosts have no more capacity than those here");
}

int provision_place(struct provision *m, vi_time now, struct provision_job *j,
                    char why[PROVISION_WHY])
{
    if (j->away.stage == AWAY_UNDECIDED) {
        if ((j->kind == PROVISION_MAKE && awaits_newcomers(m, now, j)) ||
            look_at_hosts(m, j, "", why))
            return VI_EAGAIN;
        provision_choose_domain(m, j);
    }

    bool seeks = j->away.stage == AWAY_CHOSEN || j->away.stage == AWAY_SOUGHT;
    int err = seeks ? look_abroad(m, now, j, why) : 0;
    return err ? err : place_all(m, j, why);
}
