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
#include "peer/daemon/ethernet/ethernet.h"
#include "peer/daemon/guests/guests.h"
#include "peer/daemon/host/witness.h"
#include "xen/quiesce.h"

#define START_MOST (10 * VI_MIN)

struct recovered {
    struct vi_id uuid;
    char name[HV_NAME_MAX];
    struct vi_id point; /* zero: it is here already, or has `why` */
    struct point_label label;
    const char *point_state;
    vi_time age;
    bool starts;
    char why[REPLICA_WHY];
};

struct recovering {
    LIST_ENTRY(recovering) link;
    struct daemon *d;
    struct rpc_call *call;
    struct vi_id env;
    char name[DAEMON_NAME], only[DAEMON_NAME];
    uint64_t force, check, before;

    enum { ASKS, RESTORES, STARTS } phase;
    bool awaits;
    uint64_t epoch; /* of its claim; 0: it needs none */
    char running[REPLICA_WHY];
    unsigned n, next;
    struct recovered guest[HV_GUESTS_MAX];
    struct point_description description;
};

static struct claim *claim_of(const struct recovering *o)
{
    return apart_find(o->d, &o->env, o->epoch, o->d->me.cert.domain);
}

/* ---- the answer ---- */

static void write_guest(struct vi_writer *w, const struct recovering *o, const struct recovered *g)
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

static void answer(struct recovering *o)
{
    struct vi_writer *w = rpc_begin_map(o->call);

    put_text(w, "host", o->d->me.name);
    put_text_if_any(w, "running", o->running);
    put_array_of(w, "guests", o->n);
    for (unsigned i = 0; i < o->n; i++)
        write_guest(w, o, &o->guest[i]);
    LIST_REMOVE(o, link);
    rpc_end(o->call);
}

/* ---- choosing the points. After false the call has its error. ---- */

static const struct point *choose_point(const struct recovering *o, const struct replica *r)
{
    const struct point *p;

    for (unsigned pos = 0; (p = replica_next_point(o->d, r, &pos));) {
        bool is_too_new = o->before && vi_clock_wall() - point_age(p) > (vi_time)o->before * VI_SEC;
        if (!p->is.is_damaged && !is_too_new)
            break;
    }
    return p;
}

/* Was its guest recovered here since that point, and has it gone on to another member? A second
 * copy would be just as recovered, so neither would ever yield. */
static bool has_migrated_since(const struct recovering *o, const struct point *p)
{
    const struct guest_owner *owner = host_owner_find(o->d, &p->label.guest.uuid);

    if (!owner || vi_id_equal(&owner->host, &o->d->me.id) || !net_is_listed(o->d, &owner->host))
        return false;
    for (const struct claim *c = NULL; (c = apart_next(o->d, c));) {
        bool is_between = p->label.guest.epoch < c->is.epoch && c->is.epoch <= owner->epoch;
        if (c->is.is_own && vi_id_equal(&c->is.env, &o->env) && is_between)
            return true;
    }
    return false;
}

/* A guest that its home has removed comes back only by its name, or from a time when it existed. */
static bool is_meant(const struct recovering *o, const struct replica *r)
{
    struct vi_id uuid;

    if (o->only[0])
        return vi_id_parse(&uuid, o->only) ? !strcmp(r->name, o->only)
                                           : vi_id_equal(&uuid, &r->guest);
    return !r->gone_since || (o->before && (vi_time)o->before * VI_SEC < r->gone_since);
}

/* Of the guests that have had one name, only that with the latest point can get it. */
static bool has_later_namesake(const struct recovering *o, const struct replica *r)
{
    const struct point *own = choose_point(o, r);
    const struct replica *other;

    LIST_FOREACH (other, &r->of->replicas, link) {
        bool is_namesake = other != r && !strcmp(other->name, r->name) && is_meant(o, other);
        const struct point *its = is_namesake ? choose_point(o, other) : NULL;

        if (its && (!own || its->is.taken > own->is.taken))
            return true;
    }
    return false;
}

static void add_guest(struct recovering *o, const struct replica *r)
{
    const struct point *p = choose_point(o, r);
    struct recovered *g = &o->guest[o->n++];
    struct found_guest here;

    g->uuid = p ? p->label.guest.uuid : r->guest;
    strcpy(g->name, p ? p->label.guest.name : r->name);
    g->starts = p && p->label.guest.runs;
    if (host_find_by_id(o->d, &g->uuid, &here)) {
        g->starts &= apart_is_recovering(o->d, &o->env, &g->uuid);
    } else if (!p) {
        snprintf(g->why, sizeof g->why, "it has no such point: see `violin guest points %s`",
                 r->name);
    } else if (!o->only[0] && has_migrated_since(o, p)) {
        snprintf(g->why, sizeof g->why,
                 "it was recovered already, and has migrated: if it is lost again, use `--only %s`",
                 r->name);
    } else {
        g->point = p->is.id;
        g->label = p->label;
        g->point_state = point_state(o->d, p);
        g->age = point_age(p);
    }
}

static bool choose_guests(struct recovering *o, const struct replication *all)
{
    const struct replica *sorted[REPLICAS_MAX];

    for (unsigned i = 0, n = replicas_sorted(all, sorted); i < n; i++) {
        const struct replica *r = sorted[i];
        if (is_meant(o, r) && !has_later_namesake(o, r) && o->n < HV_GUESTS_MAX)
            add_guest(o, r);
    }
    return o->n ||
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
                          "GUEST@latest FILE`, and restore them on a host that has one",
                          o->d->me.name);
    if (!e || e->removed)
        return rpc_refuse(o->call, VI_ESTATE,
                          "%s was removed: create an environment, and use `violin guest restore "
                          "GUEST@POINT --env ENV`",
                          o->name);
    if (e->protection.on)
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

    for (const struct recovered *g = o->guest; g < o->guest + o->n; g++)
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
    for (const struct recovered *g = o->guest; g < o->guest + o->n; g++)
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

    for (unsigned i = 0; !err && i < n; i++)
        for (const struct recovered *g = o->guest; g < o->guest + o->n; g++)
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
        answer(o);
    } else if (least_epoch(o) && !make_claim(o)) {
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
    for (const struct recovered *g = o->guest; g < o->guest + o->n; g++) {
        if (vi_id_is_zero(&g->point))
            continue;
        rivals_add_guest(s,
                         (struct claim_guest){g->uuid, g->label.guest.likeness, g->label.source});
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

    if (!o || !rpc_param_text(call, "name", true, o->name, sizeof o->name) ||
        !rpc_param_name(call, "guest", o->only, sizeof o->only) ||
        !rpc_param_uint(call, "before", UINT32_MAX, &o->before) ||
        !rpc_param_uint(call, "force", 1, &o->force) ||
        !rpc_param_uint(call, "check", 1, &o->check))
        return;

    const struct replication *all = replicas_by_name(d, o->name);
    if (!all) {
        rpc_error(
            call, VI_ENOTFOUND,
            "%s has no replicas of `%s`: use the host on which `violin env replicas` shows them",
            d->me.name, o->name);
        return;
    }
    if (!replicas_are_known(d)) {
        rpc_error(call, VI_EAGAIN, "%s is reading its points: try again in a moment", d->me.name);
        return;
    }

    o->d = d;
    o->call = call;
    o->env = all->is.env;
    const struct env *e = envs_by_id(d, &o->env);
    if (may_recover(o, e) && choose_guests(o, all))
        ask_for_originals(o, e);
}

/* ---- restoring and starting ---- */

static void note_failure(void *guest, int err, const void *bytes, size_t len)
{
    struct recovered *g = guest;

    if (err)
        snprintf(g->why, sizeof g->why, "%.*s", (int)len, (const char *)bytes);
}

static void on_restored(void *arg, int err, const void *bytes, size_t len)
{
    struct recovering *o = arg;
    struct recovered *g = &o->guest[o->next++];

    o->awaits = false;
    note_failure(g, err, bytes, len);
    if (!err)
        daemon_record(o->d, EVENT_OF_RECOVERY, o->name, "%s is recovered from its point %s",
                      g->name, g->label.name);
}

static void restore(struct recovering *o, struct recovered *g)
{
    const struct point_restore order = {.point = g->point,
                                        .manifest = o->description.manifest,
                                        .file = o->description.file,
                                        .epoch = o->epoch,
                                        .recovers = true};

    o->awaits = true;
    struct rpc_call *call = rpc_call_new(on_restored, o);
    if (call && point_describe(o->d, &(struct point){.is.id = g->point}, &o->description))
        rpc_error(call, VI_EIO, "its point was pruned meanwhile, or can't be read");
    else if (call)
        backup_restore_point(o->d, call, &order);
}

static void start_all(struct recovering *o)
{
    for (struct recovered *g = o->guest; g < o->guest + o->n; g++) {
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
    struct claim *c = claim_of(o);

    while (o->next < o->n && vi_id_is_zero(&o->guest[o->next].point))
        o->next++;
    if (o->next < o->n) {
        restore(o, &o->guest[o->next]);
        return;
    }
    if (host_hypervisor_there(o->d) && !host_guests_are_current(o->d))
        return;

    start_all(o);
    o->phase = STARTS;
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

    for (const struct recovered *g = o->guest; g < o->guest + o->n; g++) {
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
