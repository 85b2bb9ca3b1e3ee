/* Gives each claim its facts and the time, and says what an operator must know of it. */
#include "peer/daemon/recovery/internal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/fail.h"
#include "peer/base/text.h"
#include "peer/daemon/envs/receivers.h"
#include "peer/daemon/ethernet/ethernet.h"
#include "peer/daemon/federation/abroad.h"
#include "peer/daemon/host/witness.h"

#define LOOK_EVERY VI_SEC
#define AGES_EVERY (2 * VI_SEC)
#define CHOOSE     "use `violin env recover %s --choose recovered` or `--choose original`"
#define REMOVE_ONE "remove one copy of each, since neither yields"

int recovery_open(struct daemon *d, const struct rpc_entry *methods)
{
    if (!(d->recovery = calloc(1, sizeof *d->recovery)))
        return VI_ENOMEM;
    d->recovery->methods = methods;
    return 0;
}

void recovery_free(struct daemon *d)
{
    if (!d->recovery)
        return;
    recovery_orders_free(d);
    recovery_yields_free(d);
    recovery_searches_free(d);
    recovery_ages_free(d);
    recovery_adoptions_free(d);
    free(d->recovery);
}

/* ---- facts ---- */

bool recovery_knows_guests(const struct daemon *d)
{
    return host_witness_only(d) || (!host_guests_unknown(d) && host_recovered(d));
}

bool recovery_is_recovered(const struct daemon *d, const struct claim *c,
                           const struct found_guest *g)
{
    return host_owns(d, &g->uuid) && host_guest_epoch(d, &g->uuid) >= c->is.epoch;
}

static void note_absent(void *claim, const struct absent_host *h, const struct env *e)
{
    struct claim *c = claim;

    if (h->guests && vi_id_equal(&e->def.id, &c->is.env))
        c->is_whole = false;
}

void recovery_read_facts(struct daemon *d, struct claim *c, const struct env *e)
{
    struct found_guest g;

    c->at_home = !strcmp(e->def.home, d->me.cert.domain);
    c->may_recover = c->at_home && c->is.is_own && envs_may_recover(d, e, &d->me.id);
    c->has_guests = false;
    for (unsigned pos = 0; !c->has_guests && envs_find_guest(d, e, &pos, &g);)
        c->has_guests = recovery_is_recovered(d, c, &g);

    c->is_whole = true;
    if (envs_absent(d, note_absent, c))
        c->is_whole = false;
}

/* ---- what operators see ---- */

/* Hosts without guests of the environment lose nothing by being apart. */
static const struct claim_peer *peer_that_is(const struct claim *c, enum claim_standing standing)
{
    for (const struct claim_peer *p = c->peer; p < c->peer + c->n_peers; p++) {
        bool matters = p->takes_part || p->is_foreign || standing >= STANDING_SETTLES;
        if (p->standing == standing && matters && c->has_guests && claim_keeps_apart(c, &p->id))
            return p;
    }
    return NULL;
}

static bool withholds_guests(const struct claim *c)
{
    return c->has_guests && claim_withholds(c);
}

static bool needs_operator(struct daemon *d, const struct claim *c, const struct env *e,
                           char out[WARNING_TEXT])
{
    const char *name = e->def.name;
    const struct claim_peer *p;

    if (envs_successor(d, &e->def.id))
        return false;
    if (daemon_now() < c->undecided_until && c->at_home)
        return vi_fail(true, out, WARNING_TEXT,
                       "%s was recovered in %s, and is kept apart from the guests here: " CHOOSE,
                       name, c->is.domain, name);
    if ((p = peer_that_is(c, STANDING_CONTESTS)) || (p = peer_that_is(c, STANDING_UNDECIDED))) {
        out[0] = '\0';
        vi_text_add(out, WARNING_TEXT,
                    "%s was recovered, and is kept apart from %s%s: in %s, " CHOOSE, name,
                    net_member_name(d, &p->id),
                    p->standing == STANDING_CONTESTS ? ", which has the same guests" : "",
                    e->def.home, name);
        return true;
    }
    if (daemon_now() < c->twice_until)
        return vi_fail(
            true, out, WARNING_TEXT,
            "%s was recovered in %s, but a third domain has the same guests: " REMOVE_ONE, name,
            c->is.domain);
    if ((p = peer_that_is(c, STANDING_TWICE)))
        return vi_fail(true, out, WARNING_TEXT,
                       "%s was recovered, and is kept apart from %s, which knows of further copies "
                       "of its guests: " REMOVE_ONE,
                       name, net_member_name(d, &p->id));

    bool lacks_choice = withholds_guests(c) && !peer_that_is(c, STANDING_SETTLES);
    if (lacks_choice && abroad_is_ours(d, e))
        return vi_fail(true, out, WARNING_TEXT,
                       "%s was recovered here, and only this host commands those guests until you "
                       "choose: " CHOOSE,
                       name, name);
    return false;
}

static const char *state_of(struct daemon *d, const struct claim *c, const struct env *e)
{
    char unused[WARNING_TEXT];
    bool has_met_home = c->at_home;

    if (envs_successor(d, &e->def.id))
        return "adopted";
    if (needs_operator(d, c, e, unused))
        return "undecided";
    if (peer_that_is(c, STANDING_SETTLES) || !LIST_EMPTY(&d->recovery->yields))
        return "yielding";

    for (const struct claim_peer *p = c->peer; p < c->peer + c->n_peers; p++)
        has_met_home |= p->is_foreign && !claim_keeps_apart(c, &p->id);
    return has_met_home && !withholds_guests(c) ? "joined" : "apart";
}

void recovery_write_status(struct daemon *d, struct vi_writer *w)
{
    recovery_write_ages(d, w);
    replicas_write_served(d, w);
    put_array(w, "recoveries");
    for (const struct claim *c = NULL; (c = apart_next(d, c));) {
        const struct env *e = envs_by_id(d, &c->is.env);
        if (!e || c->is.is_closed)
            continue;

        vi_open_map(w);
        put_text(w, "environment", e->def.name);
        put_text(w, "domain", c->is.domain);
        put_text(w, "state", state_of(d, c, e));
        vi_close(w);
    }
    vi_close(w);
}

/* ---- the turn ---- */

static void tend(struct daemon *d, struct claim *c, struct env *e, vi_time now)
{
    recovery_read_facts(d, c, e);
    claim_tick(c, now);
    (void)apart_store(d, c);
    ethernet_participants(d, e);
    if (claim_asks(c) && !c->restores && now >= c->next_survey)
        recovery_ask(d, c, e);
}

static void look_at_claims(struct daemon *d, vi_time now)
{
    const char *late = recovery_adoptions_turn(d, now);
    const char *warning = late ? late : recovery_yield_problem(d);
    char text[WARNING_TEXT];

    for (struct claim *c = apart_next(d, NULL), *next; c; c = next) {
        struct env *e = envs_by_id(d, &c->is.env);

        next = apart_next(d, c);
        if (!e && provision_env_gone(d, &c->is.env)) {
            apart_forget(d, c);
        } else if (e && !c->is.is_closed) {
            tend(d, c, e, now);
            if (!warning && needs_operator(d, c, e, text))
                warning = text;
        }
    }
    if (!warning && LIST_EMPTY(&d->recovery->yields))
        warning = recovery_hold_warning(d, text);
    daemon_warn(d, WARN_RECOVERY, warning ? "%s" : NULL, warning);
}

void recovery_turn(struct daemon *d, vi_time now)
{
    struct recovery *r = d->recovery;

    if (now >= r->next_ages) {
        r->next_ages = now + AGES_EVERY;
        recovery_watch_ages(d);
    }
    recovery_orders_turn(d, now);
    if (!recovery_knows_guests(d))
        return;

    recovery_holds_turn(d, now);
    recovery_yields_turn(d, now);
    recovery_searches_turn(d, now);
    if (now >= r->next_look) {
        r->next_look = now + LOOK_EVERY;
        look_at_claims(d, now);
    }
}
