/* Names the protected guests of absent hosts. Some of them this host starts, but only at an order:
 * they are off, or their host may still run them, or the copy here may lack writes. */
#include "peer/daemon/protect/internal.h"

#include <stdio.h>
#include <string.h>

#include "peer/daemon/core/rpc_fields.h"

#define MEMBERS_KNOWN VI_MIN       /* after its start, this host knows who is there */
#define TAKEN_WITHIN  (8 * VI_SEC) /* after the lease */
#define LOOK_EVERY    (3 * VI_SEC)
#define DOUBT         200

bool protect_owner_is_absent(void *arg, const struct survive_entry *e)
{
    struct daemon *d = arg;
    if (daemon_now() - d->protect->opened < MEMBERS_KNOWN)
        return true;

    return !provision_env_gone(d, &e->env) && !net_is_alive(d, &e->owner.host);
}

/* ---- in words ---- */

/* What an operator must know before the guest is started from an `unsure` copy. */
static const char *doubt_of(const struct survive_view *v, char out[DOUBT])
{
    if (v->unfenced && v->entry->state != SURVIVE_KEPT &&
        (!v->entry->disks || survive_has_standby(v->entry)))
        snprintf(out, DOUBT, "its host couldn't arm a watchdog, so it may still run there");
    else if (!v->entry->disks)
        snprintf(out, DOUBT, "Violin was stopped on its host, where it may still run");
    else
        snprintf(out, DOUBT, "the copy of its disks here is of %s, and may lack all later writes",
                 LOCAL_TIME_OF(v->whole_at / VI_SEC, "%F %T %Z"));
    return out;
}

static void warn_of(struct daemon *d, const struct survive_view *v, unsigned more)
{
    const char *name = protected_name(d, &v->entry->guest);
    char host[CERT_NAME_MAX + 1], doubt[DOUBT], others[32] = "";

    envs_absent_name(d, &v->entry->owner.host, host);
    if (more)
        snprintf(others, sizeof others, " (%u more wait here)", more);

    if (v->unsure)
        daemon_warn(d, WARN_ABSENT,
                    "%s is on %s, which is absent%s; %s: if that host is off for good, `violin "
                    "guest start %s --yes` starts it here",
                    name, host, others, doubt_of(v, doubt), name);
    else
        daemon_warn(d, WARN_ABSENT,
                    "%s is off, and its host %s is absent%s: `violin guest start %s` starts it "
                    "here, and nothing is lost%s%s",
                    name, host, others, name, v->why[0] ? "; but " : "", v->why);
}

/* A witness knows neither the guest's name nor its state, but where to look. */
static bool warn_as_witness(struct daemon *d)
{
    const struct survive_entry *e;
    struct survive_view v;
    char host[CERT_NAME_MAX + 1];
    vi_time lease_until;

    for (unsigned pos = 0; (e = survive_witnessed(d->survive, &pos, &lease_until));) {
        const struct env *env = envs_by_id(d, &e->env);
        if (daemon_now() - lease_until < TAKEN_WITHIN || !env || !env->protection.on ||
            net_is_alive(d, &e->owner.host) || keyring_revoked(d->keyring, &e->owner.host) ||
            survive_find(d->survive, &e->guest, &v))
            continue;

        envs_absent_name(d, &e->owner.host, host);
        daemon_warn(d, WARN_ABSENT,
                    "a protected guest of %s is on %s, which is absent: `violin env start %s` "
                    "starts it on its standby if nothing is lost by that; else see `violin status` "
                    "there",
                    env->def.name, host, env->def.name);
        return true;
    }
    return false;
}

void protect_warn_of_absent(struct daemon *d, vi_time now)
{
    struct survive_view v, first = {0};
    unsigned n = 0;

    if (now < d->protect->next_absent)
        return;

    d->protect->next_absent = now + LOOK_EVERY;
    for (unsigned pos = 0; survive_next(d->survive, &pos, &v);)
        if (v.waits && !n++)
            first = v;

    if (n)
        warn_of(d, &first, n - 1);
    else if (!warn_as_witness(d))
        daemon_warn(d, WARN_ABSENT, NULL);
}

/* ---- orders ---- */

static int order_failover(struct daemon *d, const struct survive_view *v, bool force)
{
    struct survive_event ev = {.kind = SURVIVE_EV_TAKE, .id = v->entry->guest, .force = force};
    const char *name = protected_name(d, &ev.id);
    char doubt[DOUBT];

    /* An owner that has dropped this copy falls silent, too, and still starts the guest itself. */
    if (!v->ordered && !v->waits && net_is_alive(d, &v->entry->owner.host))
        return VI_ESTATE;

    int err = v->ordered ? 0 : protect_step(d, &ev);
    if (!err && !v->ordered)
        daemon_history(d, daemon_event(d, EVENT_OF_PROTECT, name,
                                       "an operator wants %s started on %s%s%s", name, d->me.name,
                                       v->unsure ? ", though " : "",
                                       v->unsure ? doubt_of(v, doubt) : ""));
    return err;
}

static bool is_node_of(struct daemon *d, const struct survive_view *v, const struct vi_id *env)
{
    const struct protected_guest *pg = protected_find(d, &v->entry->guest);

    return pg && pg->recipe.description.kept && vi_id_equal(&v->entry->env, env);
}

void protect_start_waiting(struct daemon *d, const struct vi_id *env)
{
    struct survive_view v;

    for (unsigned pos = 0; survive_next(d->survive, &pos, &v);)
        if (is_node_of(d, &v, env))
            (void)order_failover(d, &v, false);
}

bool protect_say_orphaned_node(struct daemon *d, const struct vi_id *env, char *why, size_t cap)
{
    struct survive_view v;

    for (unsigned pos = 0; survive_next(d->survive, &pos, &v);) {
        if (!v.may_take || !keyring_revoked(d->keyring, &v.entry->owner.host) ||
            !is_node_of(d, &v, env))
            continue;

        snprintf(why, cap,
                 "%.63s has lost its host, but %.32s can start it: see `violin status` there",
                 protected_name(d, &v.entry->guest), d->me.name);
        return true;
    }
    return false;
}

/* A start lasts until the list of guests shows it. The wait in host/waiting.c isn't enough for
 * that: it has a limit, and other hosts' questions don't pass it. */
static bool is_starting(const struct daemon *d, const struct survive_view *v)
{
    struct guest_status s = guest_status(d->keeper, &v->entry->guest);
    return s.view.failover || s.reason == REASON_FAILOVER;
}

bool protect_starting_next(struct daemon *d, unsigned *pos, struct protect_report *out)
{
    struct survive_view v;

    while (survive_next(d->survive, pos, &v)) {
        if (!is_starting(d, &v))
            continue;

        *out = (struct protect_report){.guest = v.entry->guest, .env = v.entry->env};
        snprintf(out->name, sizeof out->name, "%s", protected_name(d, &out->guest));
        snprintf(out->missing, sizeof out->missing, "%s", v.why);
        return true;
    }
    return false;
}

/* No host runs it, and none counts as missing any more. */
static bool awaits_failover(struct daemon *d, const struct survive_view *v)
{
    return v->role == SURVIVE_STANDBY && v->may_take && !v->off && !v->free &&
           keyring_revoked(d->keyring, &v->entry->owner.host);
}

/* A migration's destination takes its guest as in a failover, but starts none that is off. */
static bool takes_over(const struct daemon *d, const struct survive_view *v)
{
    return is_starting(d, v) && (v->ordered || !handover_has_guest(d->handovers, &v->entry->guest));
}

bool protect_orphan_next(struct daemon *d, unsigned *pos, struct protect_report *out)
{
    struct survive_view v;
    struct found_guest g;

    while (survive_next(d->survive, pos, &v)) {
        if (!(awaits_failover(d, &v) || takes_over(d, &v)) ||
            host_find_by_id(d, &v.entry->guest, &g))
            continue;

        *out = (struct protect_report){.guest = v.entry->guest, .env = v.entry->env};
        snprintf(out->name, sizeof out->name, "%s", protected_name(d, &out->guest));
        return true;
    }
    return false;
}

/* ---- the control socket ---- */

/* A replica outlasts its protection for a while, and the guest may have come here since. */
static bool stands_by(const struct daemon *d, const struct survive_view *v)
{
    const struct kept_guest *kept = keeper_find(d->keeper, &v->entry->guest);

    return v->role == SURVIVE_STANDBY && !(kept && guests_is_unlisted(d, kept));
}

/* False: the name means none of the guests that this host stands by for or is taking over. */
static bool find_named(struct daemon *d, const char *name, struct survive_view *v)
{
    const struct hv_guest *listed = host_guest_named(d, name);
    struct vi_id id;
    bool by_id = !vi_id_parse(&id, name);

    if (listed) /* a takeover makes its domain paused */
        return guest_status(d->keeper, &listed->uuid).reason == REASON_FAILOVER &&
               survive_find(d->survive, &listed->uuid, v);

    for (unsigned pos = 0; survive_next(d->survive, &pos, v);)
        if ((is_starting(d, v) ? takes_over(d, v) : stands_by(d, v)) &&
            (by_id ? vi_id_equal(&id, &v->entry->guest)
                   : !strcmp(name, protected_name(d, &v->entry->guest))))
            return true;
    return false;
}

static void answer(struct daemon *d, struct rpc_call *call, const struct survive_view *v,
                   bool starting)
{
    struct guest_status s = guest_status(d->keeper, &v->entry->guest);

    struct vi_writer *w = rpc_begin_map(call);
    put_text(w, "name", protected_name(d, &v->entry->guest));
    put_text(w, "uuid", UUID_TEXT_OF(&v->entry->guest));
    put_text(w, "state", starting ? "starting" : "elsewhere");
    host_put_status(w, s.state, s.reason, s.view.age);
    if (starting)
        put_bool(w, "starting", true);
    if (v->why[0])
        put_text(w, "why_off", v->why);
    rpc_end(call);
}

void protect_do_guest_start(struct daemon *d, struct rpc_call *call)
{
    const char *name = rpc_text(call, "guest");
    bool yes = rpc_flag(call, "yes");
    char doubt[DOUBT];
    struct survive_view v;
    int err;

    if (!find_named(d, name, &v)) {
        policy_do_guest_start(d, call);
        return;
    }

    struct protected_guest *pg = protected_find(d, &v.entry->guest);
    char owner[CERT_NAME_MAX + 1];

    envs_absent_name(d, &v.entry->owner.host, owner);
    err = is_starting(d, &v) ? 0 : order_failover(d, &v, yes);
    if (pg && !err)
        pg->ordered_at = daemon_now();
    if (!err)
        answer(d, call, &v, true);
    else if (err == VI_EREFUSED)
        rpc_error(call, err,
                  "%s isn't started: %s. Make sure that its host is off, then add `--yes`", name,
                  doubt_of(&v, doubt));
    else
        rpc_error_for(call, err == VI_ESTATE ? VI_GUEST_NOT_HERE : VI_BY_CODE, err,
                      "%s belongs to %s: start it there"
                      ". If that host is gone, `violin status` says "
                      "after %.0f s which host can start it",
                      name, owner, (double)v.entry->lease / VI_SEC);
}

void protect_do_guest_stop(struct daemon *d, struct rpc_call *call)
{
    const char *name = rpc_text(call, "guest");
    struct survive_view v;

    bool is_to_start =
        find_named(d, name, &v) &&
        (awaits_failover(d, &v) || (v.ordered && !net_is_alive(d, &v.entry->owner.host)));
    if (is_to_start && !host_guest(d, &v.entry->guest))
        rpc_error(call, VI_EAGAIN, "%s is just being started on %s: stop it when it runs",
                  protected_name(d, &v.entry->guest), d->me.name);
    else
        guests_do_stop(d, call);
}

void protect_do_guest_show(struct daemon *d, struct rpc_call *call)
{
    struct survive_view v;

    if (find_named(d, rpc_text(call, "guest"), &v))
        answer(d, call, &v, is_starting(d, &v));
    else
        guests_do_show(d, call);
}
