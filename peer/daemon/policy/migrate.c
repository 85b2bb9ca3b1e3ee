/* Migrates a guest because an operator orders it, or the policy core has decided so. */
#include "peer/daemon/policy/internal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/err.h"

struct ordering {
    struct daemon *d;
    struct vi_id guest, peer;
    bool ruled;
    struct handover_wish wish;
    struct rpc_call *call;
};

static void on_told(void *arg, int err, const uint8_t *body, size_t len)
{
    struct ordering *o = arg;
    char why[HANDOVER_WHY] = "";
    (void)body;
    (void)len;
    (void)err; /* a host that doesn't know this question knows no rules either */
    err = handover_start(o->d, &o->guest, &o->peer,
                         o->ruled ? "ordered by an operator, against a rule"
                                  : "ordered by an operator, who insisted",
                         &o->wish, o->call, why, sizeof why);
    if (err)
        rpc_error(o->call, err, "%s", why[0] ? why : vi_strerror(err));
    free(o);
}

/* Migrates the guest against a rule, or to a host whose CPU is short: the destination must hear
 * first that an operator orders it, or it would refuse the guest. Answers the call, unless it
 * returns an error. */
static int announce_order_to_destination(struct daemon *d, const struct policy_choosing *c,
                                         const struct vi_id *peer, bool ruled)
{
    struct ordering *o = malloc(sizeof *o);
    int err;
    if (!o)
        return VI_ENOMEM;
    *o = (struct ordering){
        .d = d, .guest = c->guest, .peer = *peer, .ruled = ruled, .wish = c->wish, .call = c->call};
    err = calls_ask(d->calls, daemon_now(), peer, CALL_TAKE_IN, c->guest.b, VI_ID_SIZE, on_told, o);
    if (err)
        free(o);
    return err;
}

static void begin_migration(struct daemon *d, const struct policy_choosing *c,
                            const struct vi_id *peer)
{
    const struct vi_id *guest = &c->guest;
    struct rpc_call *call = c->call;
    char rule[POLICY_RULE_TEXT], why[HANDOVER_WHY] = "";
    const struct hv_guest *g = host_guest(d, guest);
    const struct env *e = g ? envs_of_guest(d, g) : NULL;
    bool ruled = e && places_rules_against(d, e, guest, peer, rule);
    int err;
    if (ruled && !c->force) {
        rpc_error(call, VI_EREFUSED, "%s may not migrate to %s: %s; use `--force` to do it anyway",
                  g->name, net_member_name(d, peer), rule);
        return;
    }
    err = c->force ? announce_order_to_destination(d, c, peer, ruled)
                   : handover_start(d, guest, peer, "ordered by an operator", &c->wish, call, why,
                                    sizeof why);
    if (err)
        rpc_error(call, err, "%s", why[0] ? why : vi_strerror(err));
}

/* ---- without a destination ----
 * What other hosts tell by themselves is some seconds old, and an operator may just have made room.
 * So if none has room, they are asked, and again for a moment. */

#define CHOOSE_FOR   (3 * VI_SEC)
#define CHOOSE_AGAIN (500 * VI_MSEC)

/* The policy may not know a new guest yet, or that its arrival is over. */
static bool may_pass(int err)
{
    return err == VI_EFULL || err == VI_ENOTFOUND || err == VI_EAGAIN;
}

static bool wait_to_ask(struct daemon *d, const struct policy_choosing *c)
{
    vi_time now = daemon_now();
    for (unsigned i = 0; i < CHOOSINGS && now < c->until; i++)
        if (!d->orders->choosing[i].call) {
            d->orders->choosing[i] = *c;
            d->orders->choose_again = now + CHOOSE_AGAIN;
            return true;
        }
    return false;
}

/* The policy's view of the guest is some seconds old. */
static bool is_movable_now(struct daemon *d, const struct policy_choosing *c)
{
    const struct hv_guest *g = host_guest(d, &c->guest);
    struct guest_status s = guest_status(d->keeper, &c->guest);

    return g && g->movable && !host_pinned(d, &g->uuid, g->name) && !guest_is_ending(&s);
}

static void on_hosts(struct places_hosts *v)
{
    static struct place_host peers[VIEWS_MOST];
    const struct policy_choosing *c = v->arg;
    char why[HANDOVER_WHY] = "";
    struct vi_id peer;
    unsigned n = 0;
    int err;
    if (!host_guest(v->d, &c->guest)) { /* the repeated call finds it off, or elsewhere */
        rpc_error(c->call, VI_EAGAIN, "the guest is gone: try again");
        return;
    }

    for (unsigned i = 0; i < v->n; i++)
        if (!vi_id_equal(&v->view[i].id, &v->d->me.id))
            peers[n++] = places_host_of(v->d, &v->view[i]);
    err = policy_operator_choice_of(v->d->policy, &c->guest, is_movable_now(v->d, c), peers, n,
                                    &peer, why, sizeof why);
    if (!err)
        begin_migration(v->d, c, &peer);
    else if (err == VI_ENOTFOUND && daemon_now() >= c->until) /* the next evaluation finds it */
        rpc_error(c->call, VI_EAGAIN, "%s has only just started: try again in a moment",
                  host_guest(v->d, &c->guest)->name);
    else if (!may_pass(err) || !wait_to_ask(v->d, c))
        rpc_error(c->call, err, "%s", why);
}

static void ask_hosts_for_room(struct daemon *d, const struct policy_choosing *c)
{
    int err = places_hosts_ask(d, NULL, on_hosts, c, sizeof *c);
    if (err == VI_EFULL)
        rpc_busy(c->call);
    else if (err)
        rpc_error(c->call, err, "the other hosts can't be asked for room just now; try again soon");
}

static void choose(struct daemon *d, const struct policy_choosing *c)
{
    char why[HANDOVER_WHY] = "";
    struct vi_id peer;
    int err = policy_operator_choice(d->policy, daemon_now(), &c->guest, &peer, why, sizeof why);
    const struct hv_guest *g = host_guest(d, &c->guest);
    const struct host_pin *pin = g ? host_pinned(d, &g->uuid, g->name) : NULL;

    if (pin) /* the policy may not know that yet */
        rpc_error(c->call, VI_EUNSUPPORTED, "%s can't move: %s", g->name, pin->why);
    else if (may_pass(err) || (err == VI_EUNSUPPORTED && is_movable_now(d, c)))
        ask_hosts_for_room(d, c);
    else if (err)
        rpc_error(c->call, err, "%s", why);
    else
        begin_migration(d, c, &peer);
}

void policy_migrate_turn(struct daemon *d, vi_time now)
{
    for (unsigned i = 0; i < CHOOSINGS && now >= d->orders->choose_again; i++) {
        struct policy_choosing c = d->orders->choosing[i];
        d->orders->choosing[i].call = NULL;
        if (c.call)
            ask_hosts_for_room(d, &c);
    }
}

/* ---- a guest that isn't here ---- */

struct missing {
    struct rpc_call *call;
    char guest[128], to[128];
};

static void say_missing(struct rpc_call *call, const char *guest)
{
    rpc_error_for(
        call, VI_GUEST_NOT_HERE, VI_ENOTFOUND,
        "there is no guest `%s` of an environment on this host; `violin guests` shows them", guest);
}

static void on_found(struct places_hosts *v)
{
    const struct missing *m = v->arg;
    for (unsigned i = 0; i < v->n; i++)
        for (unsigned k = 0; v->view[i].known && k < v->view[i].n; k++)
            if (!strcmp(v->view[i].guest[k].name, m->guest)) {
                bool is_there = !strcmp(v->view[i].name, m->to);

                rpc_error_for(m->call, is_there ? VI_BY_CODE : VI_GUEST_NOT_HERE, VI_ENOTFOUND,
                              is_there ? "%s is on %s already"
                                       : "%s is on %s: use the command there",
                              m->guest, v->view[i].name);
                return;
            }
    say_missing(m->call, m->guest);
}

/* It may have migrated a moment ago. */
static void not_here(struct daemon *d, struct rpc_call *call, const char *guest, const char *to)
{
    struct missing m = {.call = call};
    snprintf(m.guest, sizeof m.guest, "%s", guest);
    snprintf(m.to, sizeof m.to, "%s", to);
    if (places_hosts_ask(d, NULL, on_found, &m, sizeof m))
        say_missing(call, guest);
}

static void say_not_kept(struct daemon *d, struct rpc_call *call, const char *name,
                         const char *host)
{
    struct found_guest g;

    if (host_find_by_name(d, name, &g) && found_is_left_to_xl(&g))
        rpc_error(call, VI_ENOTFOUND, GUEST_LEFT_TO_XL, g.name, d->me.name);
    else
        not_here(d, call, name, host);
}

static bool may_begin(struct daemon *d, struct rpc_call *call, const struct vi_id *guest)
{
    struct job_request r = job_for_guest(JOB_MIGRATE, guest);

    r.ignores = JOB_BIT(JOB_MIGRATE); /* the command may join that one */
    return host_job_may_begin(d, call, r);
}

void policy_do_migrate(struct daemon *d, struct rpc_call *call)
{
    const char *name = rpc_text(call, "guest");
    const char *host = rpc_text(call, "host");
    bool force = rpc_flag(call, "force");
    bool salvage = rpc_flag(call, "salvage");
    bool drops = rpc_flag(call, "drop_snapshots");
    uint64_t max_pause_ms = rpc_number_or(call, "max_pause_ms", UINT64_MAX);
    const struct hv_guest *g;
    const struct kept_guest *off;
    struct vi_id peer;
    struct policy_choosing c;
    g = host_guest_named(d, name);
    if (!g && host_guests_unknown(d)) {
        rpc_error(call, VI_EAGAIN, "%s", host_guests_unknown(d));
        return;
    }
    off = g ? NULL : guests_unlisted_named(d, name);
    if (!g && !off) {
        say_not_kept(d, call, name, host);
        return;
    }
    if (g && guests_is_being_built(d, g)) {
        rpc_error(call, VI_EAGAIN, "%s is still being started on %s", g->name, d->me.name);
        return;
    }
    if (g && envs_is_unmanaged(d, g)) {
        char why[HOSTVIEW_WHY];
        rpc_error(call, VI_ENOTFOUND, "Violin doesn't manage %s: %s", g->name,
                  envs_why_unmanaged(g, why, sizeof why));
        return;
    }
    if (!may_begin(d, call, g ? &g->uuid : &off->is.uuid))
        return;
    if (host[0] && net_member_by_name(d, call, host, &peer))
        return;
    if (host[0] && vi_id_equal(&peer, &d->me.id) && g && g->incoming &&
        host_is_moving(d, &g->uuid)) {
        /* So the command goes to the source, and follows that migration. */
        rpc_error(call, VI_ESTATE, "%s is migrating already: see `violin handover list`", name);
        return;
    }
    if (host[0] && vi_id_equal(&peer, &d->me.id)) {
        rpc_error(call, VI_EINVAL, "%s is on %s already", name, host);
        return;
    }

    c = (struct policy_choosing){
        .call = call,
        .guest = g ? g->uuid : off->is.uuid,
        .force = force,
        .wish = {.ordered = true, .salvage = salvage, .forced = force, .keeps_thin = true},
        .until = daemon_now() + CHOOSE_FOR};
    c.wish.crowds = host_draining(d);
    c.wish.drops_snapshots = drops;
    c.wish.has_limit = max_pause_ms != UINT64_MAX;
    c.wish.limit = c.wish.has_limit ? (vi_time)max_pause_ms * VI_MSEC : 0;
    if (!salvage && handover_join(d, &c.guest, host[0] ? &peer : NULL, call)) {
        if (c.wish.has_limit)
            handover_change_limit(d, &c.guest, c.wish.limit);
        return; /* a drain or the policy was faster */
    }
    if (off)
        policy_off_migrate(d, &c, host[0] ? &peer : NULL);
    else if (host[0])
        begin_migration(d, &c, &peer);
    else
        choose(d, &c);
}

/* ---- by a decision of the policy or a drain ---- */

/* Returns the policy's latest decision to migrate the guest. */
static const struct policy_decision *move_of(struct daemon *d, const struct vi_id *guest)
{
    static const struct policy_decision forgotten = {.text = "the policy's decision"};
    const struct policy_decision *dec;
    unsigned pos = 0;
    while (policy_decision_next(d->policy, guest, &pos, &dec))
        if (dec->kind == POLICY_MOVE)
            return dec;
    return &forgotten;
}

void policy_send_guest(struct daemon *d, const struct policy_effect *fx)
{
    const struct policy_decision *dec = move_of(d, &fx->guest);
    struct handover_wish wish = {.ordered = host_draining(d), /* also for a shutdown */
                                 .crowds = host_draining(d) && fx->needs.crowds,
                                 .outlook = dec->outlook};
    char why[HANDOVER_WHY] = "";

    const struct host_pin *pin = host_pinned(d, &fx->guest, dec->name);
    if (pin) /* since the policy's last snapshot */
        policy_guest_moved(d, &fx->guest, &fx->peer, VI_EREFUSED, pin->why, false);
    else if (handover_start(d, &fx->guest, &fx->peer, dec->text, &wish, NULL, why, sizeof why))
        policy_guest_moved(d, &fx->guest, &fx->peer, VI_EREFUSED, why, false);
}
