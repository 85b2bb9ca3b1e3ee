/* The method `env.recover.adopt`: this domain becomes the home of guests whose own is gone for
 * good.
 *
 * An environment's id has its home in it, and all rights follow from that. So the guests get a
 * *successor*: a new environment, in which the former home and third domains have no part. The
 * command only creates that. Each member that hears of it, however late,
 *
 *   edits its guests to be in the successor, which ends the former home's power over them
 *   stops and starts those that run, since a domain keeps the bridge that it was started on
 *
 * Both steps follow from the records and the domains, so they go on after a restart of the peer.
 * Only a guest that is off at that very moment stays off. */
#include "peer/daemon/recovery/internal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/common/keeper/edited.h"
#include "peer/daemon/envs/named.h"
#include "peer/daemon/federation/abroad.h"
#include "peer/daemon/guests/guests.h"

#define WARN_AFTER   (2 * VI_MIN)
#define ASK_AGAIN    (2 * VI_SEC)
#define USUAL_SHARES 100

enum adoptee_step { MUST_STOP, MUST_START, IS_DONE };

/* A guest that was found running on the former environment's bridge. */
struct adoptee {
    LIST_ENTRY(adoptee) link;
    struct vi_id uuid;
    enum adoptee_step step;
    vi_time since, ask_at;
    bool is_seen, awaits;
    char problem[WARNING_TEXT];
};

/* ---- the command ---- */

/* A peer that has only just started hasn't heard of anybody. */
static bool may_be_alive(struct daemon *d, const char *domain)
{
    const struct federation_domain *f = federation_find(d, domain);

    return f && daemon_now() - (f->heard ? f->heard : d->started) <= FEDERATION_STALE;
}

/* The points of a host that was reinstalled have the definition, which nobody else may know. */
static bool find_definition(struct daemon *d, const char *name, struct env_definition *out)
{
    const struct replication *r = replicas_by_name(d, name);
    const struct env *named = envs_by_name(d, name);

    for (const struct env *e = envs_first(d); named && e; e = envs_next(d, e))
        if (e == named ? !abroad_is_ours(d, e) : envs_successor(d, &e->def.id) == named) {
            *out = e->def;
            return true;
        }

    for (const struct env *e = envs_first(d); e; e = envs_next(d, e))
        if (!strcmp(e->def.name, name) && apart_recovered_epoch(d, &e->def.id)) {
            *out = e->def;
            return true;
        }
    if (!r)
        return false;

    if (env_definition_decode(out, r->is.definition, r->is.definition_len) ||
        !vi_id_equal(&out->id, &r->is.env)) {
        *out = (struct env_definition){.id = r->is.env, .shares = USUAL_SHARES};
        memcpy(out->name, r->is.name, sizeof out->name);
        memcpy(out->home, r->is.home, sizeof out->home);
    }
    return true;
}

/* False: the call has its error. */
static bool may_adopt(struct daemon *d, struct rpc_call *call, const struct env_definition *def)
{
    const struct env *e = envs_by_id(d, &def->id);

    if (abroad_is_ours(d, e))
        return rpc_refuse(call, VI_ESTATE, "this domain is the home of %s already", def->name);
    if (!e || e->removed)
        return true;
    if (!apart_recovered_epoch(d, &def->id) && !replicas_of_env(d, &def->id))
        return rpc_refuse(call, VI_ESTATE,
                          "%s wasn't recovered in this domain: use the host that has its replicas",
                          def->name);
    return !may_be_alive(d, def->home) ||
           rpc_refuse(
               call, VI_ESTATE,
               "%s, the home of %s, hasn't been silent for a minute: only an environment whose "
               "home is lost can be adopted",
               def->home, def->name);
}

static bool create(struct daemon *d, struct rpc_call *call, const struct env_definition *former,
                   const char *name)
{
    char why[REPLICA_WHY];
    int err = envs_create_successor(d, former, name, why, sizeof why);

    if (err == VI_EEXIST)
        return rpc_refuse(call, err,
                          "this domain has an environment `%s` of its own: give the adopted one "
                          "another name with `--name`",
                          name);
    if (rpc_failed(call, err, why))
        return false;

    daemon_record(d, EVENT_OF_RECOVERY, name, "%s of %s is adopted, as %s of this domain",
                  former->name, former->home, name);
    d->recovery->next_look = 0;
    return true;
}

void recovery_do_adopt(struct daemon *d, struct rpc_call *call)
{
    const char *name = rpc_text(call, "name");
    const char *as = rpc_text(call, "as");
    struct env_definition former;

    if (envs_refuse_ambiguous(d, call, name))
        return;
    if (!find_definition(d, name, &former)) {
        rpc_error(call, VI_ENOTFOUND,
                  "%s knows no environment `%s` of another domain, and has no replicas of one",
                  d->me.name, name);
        return;
    }
    if (!envs_successor(d, &former.id) &&
        !(may_adopt(d, call, &former) && create(d, call, &former, as[0] ? as : former.name)))
        return;

    const struct env *successor = envs_successor(d, &former.id);
    if (rpc_failed(call, successor ? 0 : VI_ESTATE, "the new environment can't be used here"))
        return;

    struct vi_writer *w = rpc_begin_map(call);
    put_text(w, "environment", successor->def.name);
    put_text(w, "home", successor->def.home);
    put_text(w, "bridge", ENV_BRIDGE_OF(&successor->def.id));
    put_text(w, "former_home", former.home);
    if (envs_by_id(d, &former.id))
        put_text(w, "former_bridge", ENV_BRIDGE_OF(&former.id));
    rpc_end(call);
}

/* ---- the guests' records ---- */

/* False: no interface is in an adopted environment. */
static bool move_interfaces(const struct daemon *d, struct hv_description *desc)
{
    bool has_moved = false;

    for (unsigned i = 0; i < desc->n_vifs; i++) {
        const struct env *e = envs_successor(d, &desc->vifs[i].environment);
        if (!e)
            continue;

        desc->vifs[i].environment = e->def.id;
        if (i == 0)
            guest_set_hosts_own(desc->options, false);
        has_moved = true;
    }
    return has_moved;
}

static void edit_record(struct daemon *d, const struct found_guest *g)
{
    struct hv_description desc;

    if (!guest_described(&g->kept->is, &desc) || !move_interfaces(d, &desc))
        return;
    if (g->listed && !guest_edit_is_pending(&g->kept->is) &&
        !guest_add_fact(desc.options, FACT_PENDING))
        return;
    if (keeper_change(d->keeper, g->kept,
                      &(struct guest_change){GUEST_DESCRIBE, .description = &desc}))
        return;

    provision_guests_changed(d);
    daemon_record(d, EVENT_OF_RECOVERY, g->name, "%s is adopted by this domain", g->name);
}

/* ---- their domains ---- */

static bool is_on_former_bridge(struct daemon *d, const struct hv_guest *g)
{
    for (unsigned i = 0; i < g->n_vifs; i++) {
        const struct env *e = envs_by_bridge(d, g->vifs[i].bridge);

        if (e && envs_successor(d, &e->def.id))
            return true;
    }
    return false;
}

static struct adoptee *find_adoptee(const struct daemon *d, const struct vi_id *uuid)
{
    struct adoptee *a;

    LIST_FOREACH (a, &d->recovery->adoptees, link)
        if (vi_id_equal(&a->uuid, uuid))
            return a;
    return NULL;
}

/* NULL: out of memory. */
static struct adoptee *add_adoptee(struct daemon *d, const struct found_guest *g, vi_time now)
{
    struct adoptee *a = malloc(sizeof *a);
    if (!a)
        return NULL;

    *a = (struct adoptee){.uuid = g->uuid, .since = now};
    snprintf(a->problem, sizeof a->problem,
             "%s still runs on the Ethernet of an environment that this domain has adopted: %s",
             g->name, g->kept ? "stop it, and start it again" : "give it the new one's bridge");
    LIST_INSERT_HEAD(&d->recovery->adoptees, a, link);
    return a;
}

static void on_asked(void *adoptee, int err, const void *bytes, size_t len)
{
    struct adoptee *a = adoptee;

    a->awaits = false;
    if (!err) {
        a->step = a->step == MUST_STOP ? MUST_START : IS_DONE;
        return;
    }

    a->ask_at = daemon_now() + ASK_AGAIN;
    snprintf(a->problem, sizeof a->problem, "an adopted guest can't be restarted: %.*s", (int)len,
             (const char *)bytes);
}

static void ask(struct daemon *d, struct adoptee *a, const char *method)
{
    const struct rpc_entry *e = rpc_find(d->recovery->methods, method);

    const struct packed_params p = PACKED(P_UUID("guest", &a->uuid));
    a->awaits = true;
    rpc_run(e, d, p.bytes, p.len, on_asked, a);
}

static void adopt(struct daemon *d, const struct found_guest *g, vi_time now)
{
    const bool is_left_behind = g->listed && is_on_former_bridge(d, g->listed);
    struct adoptee *a = find_adoptee(d, &g->uuid);

    if (g->kept && !g->kept->busy && !host_is_moving(d, &g->uuid))
        edit_record(d, g);
    if (!a && is_left_behind)
        a = add_adoptee(d, g, now);
    if (!a)
        return;

    a->is_seen = is_left_behind || (!g->listed && a->step == MUST_START);
    if (!a->is_seen || !g->kept || a->awaits || now < a->ask_at)
        return;
    if (a->step == MUST_STOP && guest_edit_is_pending(&g->kept->is))
        ask(d, a, "guest.stop");
    else if (a->step == MUST_START && !g->listed)
        ask(d, a, "guest.start");
}

/* ---- the turn ---- */

static bool has_adopted_any(const struct daemon *d)
{
    for (const struct env *e = envs_first(d); e; e = envs_next(d, e))
        if (!abroad_is_ours(d, e) && envs_successor(d, &e->def.id))
            return true;
    return false;
}

const char *recovery_adoptions_turn(struct daemon *d, vi_time now)
{
    const bool has_work = has_adopted_any(d);
    const char *problem = NULL;
    struct found_guest g;

    for (unsigned pos = 0; has_work && host_find_next(d, &pos, &g);)
        if (host_owns(d, &g.uuid) && !(g.listed && g.listed->incoming))
            adopt(d, &g, now);

    for (struct adoptee *a = LIST_FIRST(&d->recovery->adoptees), *next; a; a = next) {
        next = LIST_NEXT(a, link);
        if (a->is_seen || a->awaits) {
            a->is_seen = false;
            problem = now - a->since > WARN_AFTER ? a->problem : problem;
        } else {
            LIST_REMOVE(a, link);
            free(a);
        }
    }
    return problem;
}

void recovery_adoptions_free(struct daemon *d)
{
    for (struct adoptee *a = LIST_FIRST(&d->recovery->adoptees), *next; a; a = next) {
        next = LIST_NEXT(a, link);
        free(a);
    }
}
