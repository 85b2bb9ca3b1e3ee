/* Chooses a host for each guest of a job, as its turn says, or else as the matcher
 * (policy/place/) ranks them. Busy CPUs keep no guest from a host. Pure; see core.h. */
#include "peer/daemon/provision/core_internal.h"

#include <stdio.h>
#include <string.h>

#include "peer/base/amount.h"
#include "peer/base/array.h"
#include "peer/base/assert.h"
#include "peer/base/fail.h"
#include "peer/base/text.h"

static struct provision_job_host *host_of(struct provision_job *j, const struct vi_id *id)
{
    for (unsigned i = 0; i < j->n_hosts; i++)
        if (vi_id_equal(&j->host[i].h.id, id))
            return &j->host[i];
    return NULL;
}

/* ---- the guests ---- */

static const struct vi_id *uuid_of_node(const struct provision_job *j, unsigned number)
{
    for (const struct provision_item *t = j->item; t < j->item + j->n; t++)
        if (t->number == number)
            return &t->uuid;
    return number <= PROVISION_GUESTS && j->census.taken[number] ? &j->census.by[number].uuid
                                                                 : NULL;
}

/* A file's `spread` or `together` may name a guest that is no node. The order has only that guest's
 * host, whose id then stands for the guest. */
static bool names_other_guest(const struct provision_rule *r)
{
    return r->kind != POLICY_RULE_PIN && r->kind != POLICY_RULE_NEVER && !vi_id_is_zero(&r->host);
}

/* A rule of the file has no number yet. */
static struct policy_rule rule_of_file(const struct provision_job *j,
                                       const struct provision_rule *r)
{
    struct policy_rule rule = {.env = j->env, .kind = r->kind, .host = r->host};

    for (unsigned i = 0; i < r->n; i++)
        if (uuid_of_node(j, r->number[i]))
            policy_rule_tag(uuid_of_node(j, r->number[i]), rule.guest[rule.n++]);
    if (names_other_guest(r) && rule.n < ARRAY_SIZE(rule.guest))
        policy_rule_tag(&r->host, rule.guest[rule.n++]);
    return rule;
}

static struct policy_place place_of(const struct provision_job *j, const struct vi_id *guest,
                                    const struct vi_id *host)
{
    struct policy_place p = {.env = j->env, .guest = *guest, .host = *host};

    policy_rule_tag(guest, p.tag);
    return p;
}

/* Returns the rules of the environment and of the file. They look at the guests that exist, and at
 * this job's that have a host or are pinned to one. */
static struct policy_rules rules_of(const struct provision *m, const struct provision_job *j)
{
    static struct policy_rule rule[POLICY_RULES + PROVISION_RULES];
    static struct policy_place at[POLICY_PLACES + PROVISION_RULES + 2 * (PROVISION_GUESTS + 1)];
    const struct policy_rules *known =
        m->cfg.hooks.rules ? m->cfg.hooks.rules(m->cfg.hooks.arg, &j->env) : NULL;
    struct policy_rules all = {.rule = rule, .place = at};

    VI_ASSERT(!known || (known->n <= POLICY_RULES && known->n_places <= POLICY_PLACES));
    for (unsigned i = 0; known && i < known->n; i++)
        rule[all.n++] = known->rule[i];
    for (unsigned i = 0; i < j->spec.n_rules; i++)
        rule[all.n++] = rule_of_file(j, &j->spec.rule[i]);
    if (!all.n)
        return all;

    for (const struct provision_item *t = j->item; t < j->item + j->n; t++) {
        struct policy_place p = place_of(j, &t->uuid, &t->host);
        const struct policy_rule *pin =
            t->placed ? NULL : policy_rule_pins(&all, &j->env, p.tag, NULL);

        p.host = pin ? pin->host : p.host;
        if (pin || t->placed)
            at[all.n_places++] = p;
    }
    for (unsigned i = 0; i <= PROVISION_GUESTS; i++)
        if (j->census.taken[i]) /* a host without guests of the environment knows no places */
            at[all.n_places++] = place_of(j, &j->census.by[i].uuid, &j->census.by[i].host);
    for (const struct provision_rule *r = j->spec.rule; r < j->spec.rule + j->spec.n_rules; r++)
        if (names_other_guest(r))
            at[all.n_places++] = place_of(j, &r->host, &r->host);
    for (unsigned i = 0; known && i < known->n_places; i++)
        at[all.n_places++] = known->place[i];
    return all;
}

/* A stopped node has its own size, and new guests that of their order. */
static struct place_guest size_of(const struct provision_job *j, const struct provision_item *t)
{
    if (j->kind == PROVISION_START)
        return (struct place_guest){.kb = (uint64_t)t->mib * 1024, .vcpus = t->vcpus};
    return (struct place_guest){.kb = j->spec.kb, .vcpus = j->spec.vcpus};
}

struct place_guest provision_asks(const struct provision *m, const struct provision_job *j,
                                  const struct provision_item *t)
{
    struct place_guest g = size_of(j, t);

    g.crowds = true;
    g.receiver = provision_terms_of(m, j).receiver;
    g.env = j->env;
    g.exclusion = j->turn.excluded;
    g.n_exclusions = t->head ? 0 : j->turn.n_excluded;
    g.rules = rules_of(m, j);
    policy_rule_tag(&t->uuid, g.tag);
    return g;
}

/* ---- the hosts ---- */

static bool is_on(const struct provision_item *t, const struct place_host *h)
{
    return t->placed && vi_id_equal(&t->host, &h->id);
}

/* Returns the host with the job's guests that it is to get, as guest `g` finds it. A head computes
 * little. If it counted as a node, two nodes might share a host instead. */
static struct place_host with_planned(const struct provision_job *j, const struct place_guest *g,
                                      struct place_host h)
{
    for (const struct provision_item *t = j->item; t < j->item + j->n; t++) {
        if (!is_on(t, &h))
            continue;

        const struct place_guest size = size_of(j, t);
        if (!t->head && size.kb == g->kb && size.vcpus == g->vcpus) {
            h.planned++;
        } else {
            h.load.free_kb = vi_excess(h.load.free_kb, size.kb);
            h.load.dormant_pct += (t->head ? PROVISION_PCT_VCPU : 100) * size.vcpus;
        }
    }
    return h;
}

/* Returns whether the job's turn keeps CPUs there for one more node. A head leaves the nodes their
 * memory. Without a turn, every host suits. */
static bool suits_turn(const struct provision_job *j, const struct provision_item *t,
                       const struct place_host *h)
{
    const struct turn_place *p = provision_turn_place(j);
    if (!p)
        return true;

    uint64_t slots = turn_place_nodes_on(p, &h->id);
    for (const struct provision_item *o = j->item; o < j->item + j->n; o++)
        slots -= slots && !o->head && is_on(o, h);
    return t->head ? h->load.free_kb >= (h->planned + slots + 1) * j->spec.kb : slots > 0;
}

/* Which hosts a guest tries. Each wish is given up in turn. */
enum wish { WITH_COMPANIONS, IN_TURN, ANYWHERE };

/* A node leaves its turn's place only if that can't be given back any more, and only for CPUs that
 * no guest claims. */
static bool may_leave_place(const struct provision_job *j, const struct provision_item *t,
                            const struct place_host *h)
{
    unsigned free_cpus = place_whole_cpus(&h->load, place_claimed_pct(&h->load));

    return t->head ||
           (j->turn.returns == PROVISION_RETURNS && free_cpus >= (h->planned + 1) * j->spec.vcpus);
}

static unsigned list_hosts(const struct provision_job *j, const struct provision_item *t,
                           const struct place_guest *g, enum wish wish, struct place_host *out)
{
    unsigned n = 0;

    for (unsigned i = 0; i < j->n_hosts; i++) {
        const struct place_host h = with_planned(j, g, j->host[i].h);

        if (!j->host[i].refused && !(t->refused >> i & 1) &&
            (suits_turn(j, t, &h) || (wish > IN_TURN && may_leave_place(j, t, &h))) &&
            (wish > WITH_COMPANIONS || policy_rule_companions(&g->rules, &g->env, g->tag, &h.id)))
            out[n++] = h;
    }
    return n;
}

/* A stopped node keeps its host unless it gains clearly, since its disks would be copied. */
static bool is_to_stay(const struct provision_job *j, const struct provision_item *t,
                       const struct place_guest *g, const struct provision_job_host *own,
                       const struct place_host *best)
{
    const struct place_host here = with_planned(j, g, own->h);

    if (own->refused || t->refused >> (own - j->host) & 1 || !place_fits(g, &here))
        return false;
    if (provision_turn_place(j))
        return suits_turn(j, t, &here);
    return j->start.is_needy || !place_is_worth_leaving(g, &here, best);
}

/* Chooses a host for the guest. If there is none, returns NULL, and in `rule` the rule that keeps
 * the guest from a host with room, or "". */
static struct provision_job_host *choose(const struct provision *m, struct provision_job *j,
                                         const struct provision_item *t, char rule[PLACE_TEXT])
{
    static struct place_host hosts[PROVISION_HOSTS];
    const struct place_guest g = provision_asks(m, j, t);
    struct provision_job_host *own = host_of(j, &t->from);
    struct place_choice c = {0};

    for (enum wish wish = WITH_COMPANIONS; !c.host && wish <= ANYWHERE; wish++)
        c = place_choose(&g, hosts, list_hosts(j, t, &g, wish, hosts), place_by_pace);

    rule[0] = '\0';
    if (c.host)
        return own && is_to_stay(j, t, &g, own, c.host) ? own : host_of(j, &c.host->id);
    if (c.obstacle.rule)
        (void)place_text(c.obstacle, rule);
    return NULL;
}

/* Assigns the guest to the host. Returns false if `h` is NULL. */
static bool place(struct provision_item *t, struct provision_job_host *h)
{
    if (!h)
        return false;

    t->host = h->h.id;
    t->placed = true;
    t->since = 0;
    return true;
}

/* They come first, or others would take their CPUs. So does one whose host hasn't told its load. */
static void place_those_that_stay(const struct provision *m, struct provision_job *j)
{
    char rule[PLACE_TEXT], domain[PROVISION_DOMAIN];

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
static void no_room(const struct provision_job *j, const struct provision_item *t, char *why,
                    size_t cap)
{
    const struct place_guest g = size_of(j, t);
    uint64_t most_kb = 0;

    for (unsigned i = 0; i < j->n_hosts; i++) {
        const struct place_host h = with_planned(j, &g, j->host[i].h);

        most_kb = vi_greater(most_kb, vi_excess(h.load.free_kb, h.planned * g.kb));
    }
    if (j->n_hosts == 0)
        snprintf(
            why, cap,
            "no host has room for it: none has said yet how much it has; see `violin members`");
    else
        snprintf(why, cap,
                 "no host has room for it: it needs %llu MiB, the most that one has left is %llu "
                 "MiB; see `violin members`",
                 (unsigned long long)(g.kb / 1024), (unsigned long long)(most_kb / 1024));
}

static int has_no_host(const struct provision_job *j, const struct provision_item *t,
                       const char *rule, char out[PROVISION_WHY])
{
    char name[HV_NAME_MAX], why[PROVISION_WHY];

    if (j->away.stage == AWAY_FOUND && !rule[0])
        return vi_fail(VI_EFULL, out, PROVISION_WHY, "%s",
                       last_said(j, t)[0] ? last_said(j, t) : "its hosts lack the memory");

    if (rule[0])
        snprintf(why, sizeof why, "%.110s keeps it from the hosts where there is room", rule);
    else if (!last_said(j, t)[0] && j->turn.n_excluded)
        return vi_fail(VI_EFULL, out, PROVISION_WHY, "%s",
                       j->turn.excluded[j->turn.n_excluded - 1].text);
    else if (!last_said(j, t)[0] && provision_turn_place(j) && !t->head)
        snprintf(why, sizeof why, "the hosts of its turn have no room for it any more");
    else if (!last_said(j, t)[0])
        no_room(j, t, why, sizeof why);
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
    static struct place_host h[PROVISION_HOSTS];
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
    return 0;
}

static int place_guest(struct provision *m, struct provision_job *j, struct provision_item *t,
                       char why[PROVISION_WHY])
{
    char rule[PLACE_TEXT] = "";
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
    unsigned n = provision_count_nodes(j), host[PROVISION_GUESTS];
    struct provision_item *node = j->item + j->n - n;
    if (rules_of(m, j).n)
        return;

    for (unsigned i = 0; i < n; i++)
        host[i] = (unsigned)(host_of(j, &node[i].host) - j->host);
    place_in_blocks(host, n);
    for (unsigned i = 0; i < n; i++)
        node[i].host = j->host[host[i]].h.id;
}

/* Returns a number that is the lower, the less choice the guest has. The head's is 0. */
static uint64_t freedom_of(const struct provision *m, const struct provision_job *j,
                           const struct provision_item *t)
{
    const struct place_guest g = provision_asks(m, j, t);
    uint64_t hosts = 0;

    for (const struct provision_job_host *h = j->host; h < j->host + j->n_hosts; h++)
        hosts += suits_turn(j, t, &h->h) && !place_permits(&g, &h->h).reason;

    bool is_spread = policy_rule_spreads(&g.rules, &g.env, g.tag);
    return t->head ? 0 : 1 + 4 * hosts + (is_spread ? 0 : 2) + (g.kb < j->spec.kb);
}

/* Guests with little choice go first, since the others might take the last room of a host. */
static int place_all(struct provision *m, struct provision_job *j, char why[PROVISION_WHY])
{
    bool is_first_try = j->kind == PROVISION_MAKE && !has_placed_nodes(j);
    int err = 0;

    if (j->kind == PROVISION_START)
        place_those_that_stay(m, j);

    uint64_t freedom[PROVISION_GUESTS + 1], most = 0;
    for (unsigned i = 0; i < j->n; i++)
        most = vi_greater(most, freedom[i] = j->item[i].placed ? 0 : freedom_of(m, j, &j->item[i]));
    for (uint64_t level = 0; level <= most; level++)
        for (unsigned i = 0; !err && i < j->n; i++)
            err = freedom[i] == level ? place_guest(m, j, &j->item[i], why) : 0;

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
