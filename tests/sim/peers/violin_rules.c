/* A simulated peer and the rules of environments: where its guests may be, where others' are, how
 * often an environment moved. As peer/daemon/places/rules.c does; what hosts state of their guests
 * is known to the others at once. */
#include <stdlib.h>
#include <string.h>

#include "peer/base/err.h"
#include "tests/sim/balance/policy_talk.h"
#include "tests/sim/peers/violin_internal.h"

void vn_rules_open(struct violin *v)
{
    const struct pw_scenario *s = v->pw->s;

    v->epoch = zeroed(v->pw->n_guests, sizeof *v->epoch);
    for (unsigned i = 0; i < s->n_rules; i++) {
        const struct pw_rule *from = &s->rule[i];
        struct policy_rule *to = &v->rule[i];

        *to = (struct policy_rule){
            .env = v->env_id[from->env], .number = i + 1, .kind = from->kind, .n = from->n};
        if (from->kind == POLICY_RULE_PIN || from->kind == POLICY_RULE_NEVER)
            to->host = v->site.directory.of[from->host].id;
        for (unsigned k = 0; k < from->n; k++) {
            struct vi_id id;

            id = numbered_id('g', v->pw->env[from->env].first + from->guest[k]);
            policy_rule_tag(&id, to->guest[k]);
        }
    }
}

static bool has_of(const struct vn_host *h, unsigned env)
{
    for (unsigned k = 0; k < h->sim->n_copies; k++)
        if (h->v->pw->guest[h->sim->copy[k].guest].env == env)
            return true;
    return false;
}

/* Returns the first environment from that number on with a guest on the host, or PW_NOWHERE. */
static unsigned next_env(const struct vn_host *h, unsigned from)
{
    unsigned first = PW_NOWHERE;

    for (unsigned k = 0; k < h->sim->n_copies; k++) {
        unsigned env = h->v->pw->guest[h->sim->copy[k].guest].env;

        first = env >= from && env < first ? env : first;
    }
    return first;
}

static void place_of(const struct violin *v, unsigned guest, struct policy_place *p)
{
    const struct pw_guest *g = &v->pw->guest[guest];

    *p = (struct policy_place){.env = v->env_id[g->env],
                               .host = v->site.directory.of[g->host].id,
                               .epoch = v->epoch[guest] + 1};
    p->guest = numbered_id('g', guest);
    policy_rule_tag(&p->guest, p->tag);
}

void vn_rules_snapshot(struct vn_host *h, struct policy_snapshot *s)
{
    static struct policy_rule rules[PW_RULES];
    static struct policy_place places[POLICY_PLACES];
    const struct pw_world *w = h->v->pw;

    s->self = h->sim->who->id;
    s->rules = (struct policy_rules){.rule = rules, .place = places};
    for (unsigned i = 0; i < w->s->n_rules; i++)
        if (has_of(h, w->s->rule[i].env))
            rules[s->rules.n++] = h->v->rule[i];
    for (unsigned e = next_env(h, 0); e != PW_NOWHERE; e = next_env(h, e + 1)) {
        if (w->env[e].state != PW_RUNS || w->s->env[e].guests < 2)
            continue;
        for (unsigned k = 0; k < w->s->env[e].guests && s->rules.n_places < POLICY_PLACES; k++)
            if (w->guest[w->env[e].first + k].host != h->m.n)
                place_of(h->v, w->env[e].first + k, &places[s->rules.n_places++]);
    }
}

static void ring_talks(struct vn_host *h, unsigned env, struct policy_talk *talks, unsigned *n)
{
    struct pw_world *w = h->v->pw;
    const unsigned first = w->env[env].first;
    const double kbps = 2 * pw_exchange_kbps(w, env);

    for (unsigned a = first; kbps > 0 && a < first + w->s->env[env].guests && *n < POLICY_TALKS;
         a++) {
        struct pw_guest *g = &w->guest[a];
        unsigned b = pw_next_in_ring(w, a);

        g->was_apart |= g->host != w->guest[b].host;
        if (g->was_apart && (g->host == h->m.n || w->guest[b].host == h->m.n))
            talks[(*n)++] =
                (struct policy_talk){numbered_id('g', a), numbered_id('g', b), kbps * 1024};
    }
}

/* Whoever talks is counted where one of them is; what is known of two on one host is what was seen
 * before. */
void vn_rules_talks(struct vn_host *h, struct policy_snapshot *s)
{
    static struct policy_talk talks[POLICY_TALKS];
    const struct pw_world *w = h->v->pw;

    s->talks = talks;
    for (unsigned i = 0; i < w->s->n_talks; i++) {
        const struct pw_talk *t = &w->s->talk[i];
        unsigned a = w->env[t->env].first + t->a, b = w->env[t->env].first + t->b;
        struct policy_talk *to = &talks[s->n_talks];

        if (w->env[t->env].state != PW_RUNS ||
            (w->guest[a].host != h->m.n && w->guest[b].host != h->m.n))
            continue;
        to->a = numbered_id('g', a);
        to->b = numbered_id('g', b);
        to->bytes_s = t->kbps * 1024;
        s->n_talks++;
    }
    for (unsigned e = next_env(h, 0); e != PW_NOWHERE; e = next_env(h, e + 1))
        ring_talks(h, e, talks, &s->n_talks);
}

const struct policy_rules *vn_rules_all(void *arg)
{
    static struct policy_rules all;
    struct vn_host *h = vn_of(arg);

    all = (struct policy_rules){.rule = h->v->rule, .n = h->v->pw->s->n_rules};
    return &all;
}

/* Its own guests, and those that are on their way here: nobody knows these as well. */
bool vn_rules_refuse(struct vn_host *h, const struct handover_guest *g, char why[POLICY_RULE_TEXT])
{
    struct policy_place here[PW_GUESTS];
    struct policy_rules v = {.rule = h->v->rule, .n = h->v->pw->s->n_rules, .place = here};
    unsigned guest = vn_guest_of(h->v, &g->uuid);
    const struct policy_rule *against;
    uint8_t tag[POLICY_RULE_TAG];

    for (unsigned k = 0; k < h->sim->n_copies && v.n_places < PW_GUESTS; k++)
        if (h->sim->copy[k].guest != guest &&
            vi_id_equal(&h->v->env_id[h->v->pw->guest[h->sim->copy[k].guest].env], &g->env)) {
            place_of(h->v, h->sim->copy[k].guest, &here[v.n_places]);
            here[v.n_places++].host = h->sim->who->id;
        }
    policy_rule_tag(&g->uuid, tag);
    against = policy_rule_against(&v, &g->env, tag, &h->sim->who->id);
    if (against)
        policy_rule_text(against, why);
    return against;
}

/* ---- the budget and the history: who gets a guest asks where it came from ---- */

static void on_moves(void *arg, int err, const uint8_t *body, size_t len)
{
    struct vn_probing *p = arg; /* peer: the environment */

    p->used = false;
    if (!err)
        (void)policy_moves_heard(p->h->policy, vn_now(p->h), &p->peer, body, len);
}

static void on_history(void *arg, int err, const uint8_t *body, size_t len)
{
    struct vn_probing *p = arg;

    p->used = false;
    if (!err)
        (void)policy_history_heard(p->h->policy, vn_now(p->h), &p->guest, &p->peer, body, len);
}

void vn_rules_came(struct vn_host *h, const struct handover_guest *g, const struct vi_id *from)
{
    unsigned n = vn_host_of(h->v, from), guest = vn_guest_of(h->v, &g->uuid);
    uint8_t moves[POLICY_MOVES], history[POLICY_HISTORY];

    if (guest != PW_NOWHERE)
        h->v->epoch[guest]++;
    if (n == PW_NOWHERE || h->v->pw->host[n].domain != h->m.domain)
        return; /* another domain's hosts aren't asked */
    vn_ask((struct vn_probing){true, h, g->env, g->uuid}, from, CALL_MOVES, moves,
           (size_t)policy_moves_ask(&g->env, moves), on_moves);
    vn_ask((struct vn_probing){true, h, *from, g->uuid}, from, CALL_HISTORY, history,
           (size_t)policy_history_ask(&g->uuid, history), on_history);
}

int vn_rules_moves(struct vn_host *h, const struct vi_id *from, const uint8_t *body, size_t len,
                   uint8_t *out)
{
    unsigned n = vn_host_of(h->v, from);

    if (n == PW_NOWHERE || h->v->pw->host[n].domain != h->m.domain)
        return VI_EREFUSED;
    return policy_moves_tell(h->policy, vn_now(h), body, len, out);
}
