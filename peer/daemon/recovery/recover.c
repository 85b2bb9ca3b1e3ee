/* The method `env.recover`, on a host that has replicas.
 *
 *   it chooses a point for each guest, and asks who still runs the originals
 *   it stores its claim, so that the Ethernets are apart before any guest exists
 *   it restores one guest after the other, and starts them in their order
 *
 * One guest's failure doesn't stop the others, and a repetition does what is left. */
#include "peer/daemon/recovery/internal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "peer/base/text.h"
#include "peer/common/keeper/order.h"
#include "peer/daemon/envs/named.h"
#include "peer/daemon/ethernet/ethernet.h"
#include "peer/daemon/federation/abroad.h"
#include "peer/daemon/guests/guests.h"
#include "peer/daemon/host/witness.h"
#include "xen/quiesce.h"

#define START_MOST (10 * VI_MIN)

struct recovering {
    LIST_ENTRY(recovering) link;
    struct daemon *d;
    struct rpc_call *call;
    struct vi_id env;
    char name[DAEMON_NAME];
    uint64_t force, check;
    bool is_adopted; /* its guests go into its successor, which is apart without a claim */

    enum { ASKS, RESTORES, STARTS } phase;
    bool awaits;
    uint64_t epoch; /* of its claim; 0: it needs none */
    char running[REPLICA_WHY];
    unsigned next;
    struct plan plan;
    struct point_description description;
};

static struct claim *claim_of(const struct recovering *o)
{
    return apart_find(o->d, &o->env, o->epoch, o->d->me.cert.domain);
}

/* ---- the answer ---- */

static void write_guest(struct vi_writer *w, const struct recovering *o,
                        const struct planned_guest *g)
{
    const struct guest_status s = guest_status(o->d->keeper, &g->uuid);
    bool is_hindered = o->phase == STARTS && g->starts && s.kept && !s.view.running;

    vi_open_map(w);
    put_text(w, "guest", g->name);
    if (!vi_id_is_zero(&g->point)) {
        put_text(w, "point", g->label.name);
        put_text(w, "point_state", g->point_state);
        put_number(w, "age_s", (double)g->age / VI_SEC);
        put_text(w, "consistency", consistency_name(g->label.consistency));
    }
    put_text(w, "state", guest_state_name(s.state));
    if (g->why[0])
        put_text(w, "why", g->why);
    else if (is_hindered)
        put_text(w, "why", s.kept->why[0] ? s.kept->why : "it hasn't started");
    vi_close(w);
}

static void write_left_out(struct vi_writer *w, const struct plan *p)
{
    put_array(w, "left_out");
    for (const struct planned_guest *g = p->guest; g < p->guest + p->n; g++) {
        if (!g->left_out)
            continue;
        vi_open_map(w);
        put_text(w, "guest", g->name);
        put_text(w, "why", g->left_out);
        vi_close(w);
    }
    vi_close(w);
}

static bool has_interface_in(struct recovering *o, const struct planned_guest *g,
                             const struct env *e)
{
    struct manifest m;

    if (vi_id_is_zero(&g->point) ||
        point_describe(o->d, &(struct point){.is.id = g->point}, &o->description) ||
        manifest_decode(&m, o->description.manifest, strlen(o->description.manifest)))
        return false;
    for (unsigned i = 0; i < m.guest.n_vifs; i++)
        if (vi_id_equal(&m.guest.vifs[i].environment, &e->def.id))
            return true;
    return false;
}

/* The guests' networks that are LANs of another domain, and that no client here reaches yet. */
static void write_lans(struct vi_writer *w, struct recovering *o)
{
    put_array(w, "unattached");
    for (const struct env *e = envs_first(o->d); e; e = envs_next(o->d, e)) {
        bool is_used = false;

        if (!env_is_lan(&e->def) || abroad_is_ours(o->d, e) || e->attached || o->is_adopted)
            continue;
        for (unsigned i = 0; !is_used && i < o->plan.n; i++)
            is_used = has_interface_in(o, &o->plan.guest[i], e);
        if (is_used)
            vi_write_str(w, FULL_NAME_OF(e->def.name, e->def.home));
    }
    vi_close(w);
}

static void answer(struct recovering *o)
{
    struct vi_writer *w = rpc_begin_map(o->call);

    put_text(w, "host", o->d->me.name);
    put_text_if_any(w, "running", o->running);
    put_array(w, "guests");
    for (unsigned i = 0; i < o->plan.n; i++)
        if (!o->plan.guest[i].left_out)
            write_guest(w, o, &o->plan.guest[i]);
    vi_close(w);
    write_left_out(w, &o->plan);
    write_lans(w, o);
    LIST_REMOVE(o, link);
    rpc_end(o->call);
}

/* ---- may it? After false the call has its error. ---- */

static bool choose_guests(struct recovering *o, const struct replication *all)
{
    char unknown[PLAN_LIST];
    unsigned meant = 0;

    plan_choose(&o->plan, o->d, all);
    for (unsigned i = 0; i < o->plan.n; i++)
        meant += !o->plan.guest[i].left_out;

    if (plan_misses_name(&o->plan, unknown))
        return rpc_refuse(o->call, VI_ENOTFOUND,
                          "%s has no guest `%s`: see `violin env replicas %s`", o->name, unknown,
                          o->name);
    return meant ||
           rpc_refuse(o->call, VI_ESTATE,
                      "there is no such guest to recover: see `violin env replicas %s`, and "
                      "name one that its home has removed with `--only`",
                      o->name);
}

static bool may_recover(const struct recovering *o, const struct env *e)
{
    const struct recovering *other;

    if (host_witness_only(o->d) || !recovery_knows_guests(o->d))
        return rpc_refuse(o->call, VI_ESTATE,
                          "%s has no hypervisor: write archives with `violin guest backup "
                          "GUEST@DOMAIN@latest FILE`, and restore them on a host that has one",
                          o->d->me.name);
    if (!e || e->removed)
        return rpc_refuse(
            o->call, VI_ESTATE,
            "%s was removed, or this host doesn't know it: use `violin env recover %s "
            "--adopt` first, which creates it in this domain",
            o->name, o->name);
    if (e->protection.on && !o->is_adopted)
        return rpc_refuse(o->call, VI_ESTATE,
                          "%s is protected, so its witnesses decide where it runs: use `violin env "
                          "unprotect %s --force` first",
                          o->name, o->name);

    LIST_FOREACH (other, &o->d->recovery->orders, link)
        if (vi_id_equal(&other->env, &o->env))
            return rpc_refuse(o->call, VI_EAGAIN, "%s is being recovered already: try again later",
                              o->name);
    return true;
}

/* ---- the claim ---- */

/* 0: no guest is restored. */
static uint64_t least_epoch(const struct recovering *o)
{
    uint64_t least = 0;

    for (const struct planned_guest *g = o->plan.guest; g < o->plan.guest + o->plan.n; g++)
        if (!vi_id_is_zero(&g->point))
            least = MAX(least, MIN(g->label.guest.epoch, INT64_MAX - 1) + 1);
    return least;
}

/* Further guests join the recovery that is under way. Any other would take them for its own. */
static struct claim *find_or_add_claim(const struct recovering *o, const struct env *e,
                                       uint64_t least)
{
    uint64_t epoch = MAX(least, (uint64_t)(vi_clock_wall() / VI_SEC));

    for (struct claim *c = NULL; (c = apart_next(o->d, c));) {
        if (!vi_id_equal(&c->is.env, &o->env) || !c->is.is_own)
            continue;

        recovery_read_facts(o->d, c, e);
        if (!c->is.is_closed && c->has_guests && c->is.epoch >= least)
            return c;
        c->is.is_closed |= !c->has_guests;
        epoch = MAX(epoch, c->is.epoch + 1);
    }
    return apart_add(o->d, &o->env, epoch, o->d->me.cert.domain);
}

static bool make_claim(struct recovering *o)
{
    struct env *e = envs_by_id(o->d, &o->env);
    struct claim *c = e ? find_or_add_claim(o, e, least_epoch(o)) : NULL;
    if (!c)
        return false;

    c->is.is_own = true;
    for (const struct planned_guest *g = o->plan.guest; g < o->plan.guest + o->plan.n; g++)
        if (!g->left_out)
            claim_set_former(&c->is, &g->uuid, &g->label.source);

    /* What other hosts have answered says nothing about these guests. */
    c->n_peers = 0;
    c->is.has_consent = false;
    recovery_read_facts(o->d, c, e);
    claim_weigh_consent(c);
    if (apart_store(o->d, c))
        return false;

    o->epoch = c->is.epoch;
    c->restores = true;
    ethernet_participants(o->d, e);
    return true;
}

/* ---- who runs the originals? ---- */

static void on_heard(struct rival_survey *s, unsigned host, int err, const struct claim_answer *a,
                     const struct claim_guest *guests, unsigned n)
{
    struct recovering *o = s->arg;

    if (err == VI_EAGAIN)
        vi_text_item(o->running, sizeof o->running, ", ",
                     "%s can't reach its hypervisor, where originals may run",
                     net_member_name(o->d, &s->host[host].id));
    for (unsigned i = 0; !err && i < n; i++)
        for (const struct planned_guest *g = o->plan.guest; g < o->plan.guest + o->plan.n; g++)
            if (a->running & 1U << i && vi_id_equal(&g->uuid, &guests[i].uuid))
                vi_text_item(o->running, sizeof o->running, ", ", "%s runs on %s", g->name,
                             net_member_name(o->d, &s->host[host].id));
}

static void on_asked(struct rival_survey *s)
{
    struct recovering *o = s->arg;

    if (o->running[0] && !o->force) {
        LIST_REMOVE(o, link);
        rpc_error(o->call, VI_EREFUSED,
                  "nothing is recovered, because %s. Stop the originals, recover one that is lost "
                  "with `--only`, or add `--force`",
                  o->running);
    } else if (o->check) {
        plan_rehearse(&o->plan, o->d);
        answer(o);
    } else if (least_epoch(o) && !o->is_adopted && !make_claim(o)) {
        LIST_REMOVE(o, link);
        rpc_error(o->call, VI_EIO, "the recovery can't be written down: see `violin status`");
    } else {
        o->phase = RESTORES;
    }
}

static void ask_for_originals(struct recovering *o, const struct env *e)
{
    struct rival_survey *s = rivals_new(o->d, e);
    if (!s) {
        rpc_busy(o->call);
        return;
    }

    rivals_add_participants(s, e, true);
    for (const struct planned_guest *g = o->plan.guest; g < o->plan.guest + o->plan.n; g++) {
        if (vi_id_is_zero(&g->point))
            continue;
        rivals_add_guest(s,
                         (struct claim_guest){g->uuid, g->label.guest.likeness, g->label.source});
        if (!o->is_adopted)
            rivals_add_host(s, &g->label.source);
    }
    s->heard = on_heard;
    s->done = on_asked;
    s->arg = o;
    LIST_INSERT_HEAD(&o->d->recovery->orders, o, link);
    rivals_begin(s);
}

void recovery_do_recover(struct daemon *d, struct rpc_call *call)
{
    struct recovering *o = rpc_state(call, sizeof *o);

    if (!o || !rpc_copy_text(call, "name", o->name, sizeof o->name) ||
        !rpc_copy_text(call, "guest", o->plan.only, sizeof o->plan.only) ||
        !rpc_copy_text(call, "without", o->plan.without, sizeof o->plan.without))
        return;

    o->plan.before = rpc_number(call, "before");
    o->force = rpc_flag(call, "force");
    o->check = rpc_flag(call, "check");

    if (envs_refuse_ambiguous(d, call, o->name))
        return;

    const struct replication *all = replicas_by_name(d, o->name);
    if (!all && replicas_are_known(d)) {
        rpc_error(
            call, VI_ENOTFOUND,
            "%s has no replicas of `%s`: use the host on which `violin env replicas` shows them",
            d->me.name, o->name);
        return;
    }
    if (!all || !replicas_are_known(d)) {
        rpc_error(call, VI_EAGAIN, "%s is reading its points: try again in a moment", d->me.name);
        return;
    }

    o->d = d;
    o->call = call;
    o->env = all->is.env;
    const struct env *successor = envs_successor(d, &o->env);
    const struct env *e = successor ? successor : envs_by_id(d, &o->env);
    o->is_adopted = successor != NULL;
    if (may_recover(o, e) && choose_guests(o, all))
        ask_for_originals(o, e);
}

/* ---- restoring and starting ---- */

static void note_failure(void *guest, int err, const void *bytes, size_t len)
{
    struct planned_guest *g = guest;

    if (err)
        snprintf(g->why, sizeof g->why, "%.*s", (int)len, (const char *)bytes);
}

static void on_restored(void *arg, int err, const void *bytes, size_t len)
{
    struct recovering *o = arg;
    struct planned_guest *g = &o->plan.guest[o->next++];

    o->awaits = false;
    note_failure(g, err, bytes, len);
    if (!err)
        daemon_record(o->d, EVENT_OF_RECOVERY, o->name, "%s is recovered from its point %s",
                      g->name, g->label.name);
}

static void restore(struct recovering *o, struct planned_guest *g)
{
    const struct point_restore order = {.point = g->point,
                                        .manifest = o->description.manifest,
                                        .file = o->description.file,
                                        .epoch = o->epoch,
                                        .recovers = true,
                                        .minds_members = o->is_adopted};

    o->awaits = true;
    struct rpc_call *call = rpc_call_new(on_restored, o);
    if (call && point_describe(o->d, &(struct point){.is.id = g->point}, &o->description))
        rpc_error(call, VI_EIO, "its point was pruned meanwhile, or can't be read");
    else if (call)
        backup_restore_point(o->d, call, &order);
}

static void start_all(struct recovering *o)
{
    for (struct planned_guest *g = o->plan.guest; g < o->plan.guest + o->plan.n; g++) {
        struct kept_guest *kept = keeper_find(o->d->keeper, &g->uuid);

        g->starts &= kept && !g->why[0] && kept->settings.start.autostart != AUTOSTART_NO;
        struct rpc_call *call = g->starts ? rpc_call_new(note_failure, g) : NULL;
        if (!call)
            continue;
        guests_start(o->d, call, &g->uuid);
        keeper_queue_start(kept);
    }
}

static void restore_next(struct recovering *o)
{
    struct replication *replicas = replicas_of_env(o->d, &o->env);
    struct claim *c = claim_of(o);

    while (o->next < o->plan.n && vi_id_is_zero(&o->plan.guest[o->next].point))
        o->next++;
    if (o->next < o->plan.n) {
        restore(o, &o->plan.guest[o->next]);
        return;
    }
    if (host_hypervisor_there(o->d) && !host_guests_are_current(o->d))
        return;

    start_all(o);
    o->phase = STARTS;
    if (replicas) /* its guests have a host again */
        replication_reschedule(o->d, replicas);
    if (c) {
        c->restores = false;
        c->has_guests = true;
    }
}

/* A guest that is merely slow loses its turn, but hasn't failed. */
static bool is_under_way(const struct kept_guest *g, vi_time now)
{
    bool is_unhindered = g->reason == REASON_NONE || g->reason == REASON_START_ORDER ||
                         g->reason == REASON_ASKING_HOSTS;

    return (g->busy || is_unhindered) && now - g->turn.began < START_MOST;
}

static bool is_starting(const struct recovering *o, vi_time now)
{
    bool has_queue =
        host_hypervisor_there(o->d) && keeper_front(o->d->keeper, now) != START_RANK_NONE;

    for (const struct planned_guest *g = o->plan.guest; g < o->plan.guest + o->plan.n; g++) {
        const struct guest_status s = guest_status(o->d->keeper, &g->uuid);

        if (g->starts && s.start_pending && (has_queue || is_under_way(s.kept, now)))
            return true;
    }
    return false;
}

void recovery_orders_turn(struct daemon *d, vi_time now)
{
    for (struct recovering *o = LIST_FIRST(&d->recovery->orders), *next; o; o = next) {
        next = LIST_NEXT(o, link);
        if (o->phase == RESTORES && !o->awaits)
            restore_next(o);
        else if (o->phase == STARTS && !is_starting(o, now))
            answer(o);
    }
}

void recovery_orders_free(struct daemon *d)
{
    for (struct recovering *o; (o = LIST_FIRST(&d->recovery->orders));) {
        LIST_REMOVE(o, link);
        rpc_error(o->call, VI_ECANCELED, "the peer has stopped");
    }
}
