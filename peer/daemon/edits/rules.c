/* Lets rules follow a guest that `xl` has started with a new UUID, and warns of rules that stay
 * broken or cover nobody.
 *
 * A rule knows a guest by a hash of its UUID. So the hosts that have signed a rule or have one of
 * its guests store the guests' names. While such a guest runs nowhere, they ask all hosts. If it is
 * gone, and one other guest of the environment has its name, that takes its place in the rules. */
#include "peer/daemon/edits/internal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/daemon/federation/abroad.h"
#include "peer/daemon/places/ruled.h"
#include "peer/daemon/remote/remote.h"

#define LOOK_EVERY (2 * VI_SEC)
#define ASK_SOON   (10 * VI_SEC) /* after a change; then twice as long each time */
#define ASK_LATEST (5 * VI_MIN)
#define WARN_AFTER VI_MIN       /* `xl` may be starting the guest again */
#define MEND_TIME  (2 * VI_MIN) /* in which the policy may mend a rule */

struct rule_watch {
    LIST_ENTRY(rule_watch) link;
    struct vi_id env;
    uint64_t print; /* of the rules, and of the guests that run */
    bool asking;
    unsigned asked; /* since that has changed */
    vi_time ask_again;
    vi_time lapsed_at; /* since when `lapse` holds */
    char lapse[WARNING_TEXT];
};

/* ---- this host's guests ---- */

static bool is_tag_of(const uint8_t *tag, const struct vi_id *guest)
{
    uint8_t its[POLICY_RULE_TAG];

    policy_rule_tag(guest, its);
    return !memcmp(its, tag, sizeof its);
}

static void remember_own_guests(struct daemon *d, const struct env *e)
{
    uint8_t tag[POLICY_RULE_TAG];
    struct found_guest g;

    for (unsigned pos = 0; host_find_next(d, &pos, &g);) {
        policy_rule_tag(&g.uuid, tag);
        if (ruled_by(e, tag) && !(g.listed && g.listed->incoming))
            ruled_remember(d, e, tag, g.name);
    }
}

/* ---- what the hosts have said ---- */

static bool is_there(const struct roster *r, const struct roster_row *row)
{
    return vi_id_equal(&row->is.env, &r->question.env) &&
           (vi_id_is_zero(&row->is.gone_to) || row->in_transit);
}

static const struct roster_row *row_of(const struct roster *r, const uint8_t *tag)
{
    for (const struct roster_row *row = r->row; row < r->row + r->n_rows; row++)
        if (is_there(r, row) && is_tag_of(tag, &row->is.id))
            return row;
    return NULL;
}

/* A node never changes its UUID. NULL: there is none, or it isn't plain which one. */
static const struct roster_row *namesake_in(const struct roster *r, const char *name)
{
    const struct roster_row *found = NULL;

    for (const struct roster_row *row = r->row; row < r->row + r->n_rows; row++) {
        if (!is_there(r, row) || strcmp(row->is.name, name) != 0)
            continue;
        if (row->is.node || (found && !vi_id_equal(&found->is.id, &row->is.id)))
            return NULL;
        found = row;
    }
    return found;
}

/* Returns whether the rules cover a guest by this tag now. name: "" if it isn't known. */
static bool follow_guest(const struct roster *r, struct env *e, const uint8_t *tag,
                         char name[HV_NAME_MAX])
{
    struct daemon *d = r->arg;
    const struct roster_row *row = row_of(r, tag);
    uint8_t next[POLICY_RULE_TAG];
    char why[OBJECTION_TEXT];

    if (row && !row->in_transit)
        ruled_remember(d, e, tag, row->is.name);
    if (row || !ruled_recall(d, e, tag, name) || !(row = namesake_in(r, name)))
        return row != NULL;

    /* Without the right to sign, this host leaves that to another, and warns meanwhile. */
    if (places_rules_replace_guest(d, e, tag, &row->is.id, why, sizeof why) || ruled_by(e, tag))
        return false;

    policy_rule_tag(&row->is.id, next);
    ruled_remember(d, e, next, name);
    daemon_record(d, EVENT_OF_GUEST, name, "%s has a new UUID, and the rules of %s follow it", name,
                  e->def.name);
    return true;
}

/* Sets `lapse` if the rule has too few guests to have any effect. */
static void follow_rule(const struct roster *r, struct env *e, struct policy_rule rule,
                        char lapse[WARNING_TEXT])
{
    char name[HV_NAME_MAX], gone[HV_NAME_MAX] = "";
    unsigned covered = 0;

    for (unsigned i = 0; i < rule.n; i++)
        if (follow_guest(r, e, rule.guest[i], name))
            covered++;
        else if (name[0])
            strcpy(gone, name);

    if (!lapse[0] && covered < (rule.n > 1 ? 2U : 1U))
        snprintf(
            lapse, WARNING_TEXT,
            "rule %u (%s) of %s has no effect, because no host has %s by the UUID that it knows",
            rule.number, policy_rule_kind_text(rule.kind), e->def.name,
            gone[0] ? gone : "its guests");
}

static void on_roster(struct roster *r)
{
    struct daemon *d = r->arg;
    struct rule_watch *w = r->call;
    char lapse[WARNING_TEXT] = "";
    if (d->stopping)
        return;

    struct env *e = envs_by_id(d, &w->env);
    for (unsigned i = 0; e && !e->removed && i < e->n_rules; i++)
        follow_rule(r, e, e->rule[i], lapse);

    w->asking = false;
    if (roster_first_missing(r)) /* the guest may be there */
        lapse[0] = '\0';
    if (!w->lapse[0])
        w->lapsed_at = daemon_now();
    strcpy(w->lapse, lapse);
}

/* ---- each environment with rules ---- */

static struct rule_watch *watch_of(struct daemon *d, const struct env *e)
{
    struct rule_watch *w;

    LIST_FOREACH (w, &d->edits->rule_watches, link)
        if (vi_id_equal(&w->env, &e->def.id))
            return w;

    if ((w = calloc(1, sizeof *w))) {
        w->env = e->def.id;
        LIST_INSERT_HEAD(&d->edits->rule_watches, w, link);
    }
    return w;
}

static bool is_placed(const struct policy_rules *known, const uint8_t *tag)
{
    for (unsigned i = 0; i < known->n_places; i++)
        if (!memcmp(known->place[i].tag, tag, POLICY_RULE_TAG))
            return true;
    return false;
}

/* The sum doesn't depend on the order, nor on where a guest runs. */
static uint64_t print_of(struct daemon *d, const struct env *e, const struct policy_rules *known)
{
    uint64_t sum = 1;

    for (const struct policy_rule *r = e->rule; r < e->rule + e->n_rules; r++)
        sum += vi_bucket(r->guest, r->n * sizeof *r->guest);
    for (unsigned i = 0; i < known->n_places; i++)
        sum += vi_bucket(&known->place[i].guest, sizeof known->place[i].guest);
    for (const struct hv_guest *g = host_first(d); g; g = host_next(d, g))
        sum += envs_of_guest(d, g) == e ? vi_bucket(g->name, strlen(g->name)) : 0;
    return sum;
}

/* Only few hosts ask, however many take part. */
static bool has_question(struct daemon *d, const struct env *e, const struct policy_rules *known)
{
    char name[HV_NAME_MAX];

    for (unsigned i = 0; i < e->n_rules; i++) {
        const bool is_signer = places_rules_signed_here(d, e, i);

        for (unsigned k = 0; k < e->rule[i].n; k++) {
            const uint8_t *tag = e->rule[i].guest[k];
            const bool knows_name = ruled_recall(d, e, tag, name);

            if (is_placed(known, tag) ? is_signer && !knows_name : is_signer || knows_name)
                return true;
        }
    }
    return false;
}

static void look_at(struct daemon *d, vi_time now, const struct env *e, struct rule_watch *w)
{
    const struct policy_rules *known = places_rules_of(d, &e->def.id);
    const struct roster_question q = {.env = e->def.id, .remembered = true};
    const uint64_t print = print_of(d, e, known);

    if (print != w->print) {
        w->print = print;
        w->asked = 0;
        w->ask_again = now;
        remember_own_guests(d, e);
        ruled_sweep(d, &w->env, e);
    }
    if (w->asking || now < w->ask_again)
        return;

    w->ask_again = now + vi_backoff(w->asked++, ASK_SOON, ASK_LATEST);
    if (!has_question(d, e, known)) {
        w->lapse[0] = '\0';
        return;
    }

    w->asking = true;
    if (!remote_ask_roster(d, &q, on_roster, w))
        w->asking = false;
}

static bool is_watched(struct daemon *d, const struct env *e)
{
    return e && e->n_rules && !e->removed && abroad_is_ours(d, e);
}

/* Only the hosts warn whose guests break it. */
static const char *broken_rule(struct daemon *d, vi_time now, char out[WARNING_TEXT])
{
    out[0] = '\0';
    for (const struct env *e = envs_first(d); e; e = envs_next(d, e))
        for (const struct policy_rule *r = e->rule; r < e->rule + e->n_rules && !out[0]; r++)
            if (is_watched(d, e) && places_rules_broken(d, e, r))
                snprintf(out, WARNING_TEXT,
                         "a guest of %s on this host breaks %s: see `violin env rule %s`",
                         e->def.name, RULE_TEXT_OF(r), e->def.name);

    if (!out[0] || !d->edits->broken_since)
        d->edits->broken_since = out[0] ? now : 0;
    return out[0] && now - d->edits->broken_since >= MEND_TIME ? out : NULL;
}

void edits_rules_turn(struct daemon *d, vi_time now)
{
    char broken[WARNING_TEXT];
    struct rule_watch *w, *next;
    if (now < d->edits->next_rule_look || !host_recovered(d) || host_polls_wait(d))
        return;

    d->edits->next_rule_look = now + LOOK_EVERY;
    for (const struct env *e = envs_first(d); e; e = envs_next(d, e))
        if (is_watched(d, e) && (w = watch_of(d, e)))
            look_at(d, now, e, w);

    const char *lapse = broken_rule(d, now, broken);
    for (w = LIST_FIRST(&d->edits->rule_watches); w; w = next) {
        next = LIST_NEXT(w, link);
        if (is_watched(d, envs_by_id(d, &w->env))) {
            lapse = w->lapse[0] && now - w->lapsed_at > WARN_AFTER ? w->lapse : lapse;
        } else if (!w->asking) {
            ruled_sweep(d, &w->env, NULL);
            LIST_REMOVE(w, link);
            free(w);
        }
    }
    daemon_warn(d, WARN_RULE, lapse ? "%s" : NULL, lapse);
}

void edits_rules_free(struct daemon *d)
{
    for (struct rule_watch *w; (w = LIST_FIRST(&d->edits->rule_watches));) {
        LIST_REMOVE(w, link);
        free(w);
    }
}
