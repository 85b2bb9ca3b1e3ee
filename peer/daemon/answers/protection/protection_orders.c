/* The control socket's methods that protect an environment, end its protection, and rehearse a
 * host's death. */
#include "peer/daemon/answers/protection/protection.h"

#include <stdio.h>
#include <string.h>

#include "peer/base/err.h"
#include "peer/base/text.h"
#include "peer/daemon/apart/apart.h"
#include "peer/daemon/remote/choosing.h"
#include "peer/daemon/remote/remote.h"

#define GUESTS_NAMED 2 /* in a refusal */

static void refuse_guests(const struct protection_survey *s, const struct env *e)
{
    char text[GUESTS_NAMED * (PROTECT_WHY + 2 * HV_NAME_MAX + 16)] = "";
    for (unsigned i = 0; i < s->n_guests && i < GUESTS_NAMED; i++) {
        const struct protection_guest *g = &s->guest[i];
        vi_text_add(text, sizeof text, ". %s on %s: %s", g->is.name,
                    net_member_name(s->d, &g->host), g->is.missing);
    }
    rpc_error(s->call, VI_EUNSUPPORTED, "%u guest(s) of %s can't be protected%s", s->n_guests,
              e->def.name, text);
}

/* Answers the call if a host of another domain takes part. It goes on doing so for some seconds
 * after its last guest has left, which a command waits for. */
static bool refuse_foreign(const struct roster *r, struct rpc_call *call, const struct env *e)
{
    struct daemon *d = r->arg;
    bool have_left = !r->n_rows && !roster_first_missing(r);

    for (unsigned i = 0; i < e->n_participants; i++)
        if (net_is_foreign(d, &e->participants[i])) {
            rpc_error(call, have_left ? VI_EAGAIN : VI_EUNSUPPORTED,
                      "%s can't be protected while it has guests in another domain, as on %s: use "
                      "`violin env move %s %s` there. If they have only just left, try again",
                      e->def.name, net_member_name(d, &e->participants[i]), e->def.name,
                      e->def.home);
            return true;
        }
    return false;
}

/* Witnesses know a guest by its UUID, so they would decide between its two copies. */
static bool refuse_undecided(struct daemon *d, struct rpc_call *call, const struct env *e)
{
    if (!apart_awaits_choice(d, &e->def.id))
        return false;

    rpc_error(call, VI_ESTATE,
              "%s can't be protected yet: it was recovered, and nobody has chosen the copies that "
              "go on. See `violin status`",
              e->def.name);
    return true;
}

/* What is promised of shared disks depends on the watchdogs of the hosts that have such guests. */
static void write_shared(struct vi_writer *w, const struct protection_survey *s)
{
    char unfenced[PROTECTION_LINE] = "";
    bool shared = false;

    for (const struct protection_host *h = s->host; h < s->host + s->n_hosts; h++) {
        shared |= h->shared;
        if (h->shared && !h->is.watchdog)
            (void)vi_text_item(unfenced, sizeof unfenced, ", ", "%s",
                               net_member_name(s->d, &h->id));
    }
    put_flag(w, "shared_disks", shared);
    put_text_if_any(w, "shared_without_watchdog", unfenced);
}

static void checked(const struct protection_survey *s)
{
    struct env *e = envs_by_id(s->d, &s->env);
    struct protection_verdict v;
    char why[300];
    int err;
    if (s->n_guests) {
        refuse_guests(s, e);
        return;
    }

    struct env_protection wanted = s->wanted;
    if (!s->chooses) /* another command may have chosen meanwhile */
        wanted.chosen = e->protection.chosen;
    err = envs_protect(s->d, e, &wanted, why, sizeof why);
    if (rpc_failed(s->call, err, why))
        return;
    if (s->chooses)
        envs_part_ordered(s->d, e, (struct env_value){.part = ENV_PART_CHOSEN});

    protection_judge(s, e, &v);
    struct vi_writer *w = rpc_begin_map(s->call);
    put_text(w, "name", e->def.name);
    protection_write_order(w, e);
    put_uint(w, "witnesses", e->protection.witnesses);
    protection_write_choice(w, e, NULL);
    protection_write_missing(w, &v);
    write_shared(w, s);
    rpc_end(s->call);
}

static void on_hosts_abroad(struct roster *r)
{
    const struct protection_survey *plan = r->call;
    const struct env *e = envs_by_id(plan->d, &plan->env);
    const struct roster_host *partly = roster_partly_known(r);

    if (plan->d->stopping)
        rpc_error(plan->call, VI_ECANCELED, "the peer is stopping");
    else if (!e)
        rpc_error(plan->call, VI_ENOTFOUND, "the environment was removed meanwhile");
    else if (partly && !e->protection.on)
        rpc_error(plan->call, VI_EAGAIN, "%s %s, and may have guests of it: try again in a moment",
                  partly->domain, roster_reply_text(partly->reply));
    else if (!refuse_foreign(r, plan->call, e))
        protection_survey(plan);
}

/* A guest reaches another domain's host before the news of that host comes home. */
static void ask_abroad(const struct protection_survey *plan, const struct env *e)
{
    struct protection_survey *kept = rpc_state(plan->call, sizeof *kept);
    if (!kept)
        return;

    *kept = *plan;
    if (!remote_ask_abroad(plan->d, e, on_hosts_abroad, kept))
        rpc_busy(plan->call);
}

static void protect(struct daemon *d, struct rpc_call *call, const struct guest_choice *chosen)
{
    bool disks = rpc_flag(call, "disks");
    struct protection_survey plan = {
        .d = d, .call = call, .done = checked, .chooses = chosen != NULL};
    const struct env *e = envs_named(d, call);
    char why[300];
    if (!e)
        return;

    uint64_t witnesses = rpc_number_or(call, "witnesses",
                                       e->protection.on ? e->protection.witnesses : ENV_WITNESSES);
    plan.ask = disks ? PROTECTION_CHECK_DISKS : PROTECTION_CHECK;
    plan.env = e->def.id;
    plan.wanted =
        (struct env_protection){.on = true, .disks = disks, .witnesses = (unsigned)witnesses};
    plan.wanted.chosen = chosen ? *chosen : e->protection.chosen;

    if (!env_witnesses_valid(witnesses))
        rpc_error(call, VI_EINVAL, "`%u` is not a number of witnesses: use 3 or 5",
                  (unsigned)witnesses);
    else if (envs_may_protect(d, e, why, sizeof why))
        rpc_error(call, VI_EAUTH, "%s", why);
    else if (!refuse_undecided(d, call, e))
        ask_abroad(&plan, e);
}

void answers_do_env_protect(struct daemon *d, struct rpc_call *call)
{
    const struct env *e = envs_named(d, call);

    if (e)
        remote_choose(d, call, e, &e->protection.chosen, protect);
}

void answers_do_env_unprotect(struct daemon *d, struct rpc_call *call)
{
    bool force = rpc_flag(call, "force");
    struct env *e = envs_named(d, call);
    char why[PROTECT_WHY] = "";
    int result;
    if (!e)
        return;
    result = envs_protect(d, e, &(struct env_protection){.on = false}, why, sizeof why);
    /* The hosts that may sign can be among those that are gone for good. */
    if (force && (!result || result == VI_EAUTH))
        result = protect_release(d, &e->def.id, why);
    if (result < 0) {
        rpc_error(call, result, "%s", why);
        return;
    }

    struct vi_writer *w = rpc_begin_map(call);
    put_text(w, "name", e->def.name);
    protection_write_order(w, e);
    put_uint(w, "released", (unsigned)result);
    rpc_end(call);
}

static void rehearses(const struct protection_survey *s)
{
    enum protection_reply reply = s->n_hosts ? s->host[0].reply : PROTECTION_SILENT;
    const char *host = net_member_name(s->d, &s->only);
    if (reply == PROTECTION_SILENT)
        rpc_error(
            s->call, VI_ETIMEDOUT,
            "%s doesn't answer: `violin env protection` shows whether the rehearsal has begun",
            host);
    else if (s->host[0].refusal[0])
        rpc_error(s->call, VI_EREFUSED, "%s doesn't rehearse its death: %s", host,
                  s->host[0].refusal);
    else {
        struct vi_writer *w = rpc_begin_map(s->call);
        put_text(w, "host", host);
        protection_write_guests(w, s);
        rpc_end(s->call);
    }
}

void answers_do_env_rehearse(struct daemon *d, struct rpc_call *call)
{
    const char *host = rpc_text(call, "host");
    struct protection_survey plan = {
        .d = d, .call = call, .done = rehearses, .ask = PROTECTION_REHEARSE, .only = d->me.id};
    const struct env *e = envs_named(d, call);
    if (!e || (host[0] && net_member_by_name(d, call, host, &plan.only)))
        return;
    plan.env = e->def.id;
    if (e->protection.on)
        protection_survey(&plan);
    else
        rpc_error(call, VI_ESTATE, "%s is not protected: use `violin env protect %s` first",
                  e->def.name, e->def.name);
}

static void takes_over(const struct protection_survey *s)
{
    struct vi_writer *w = rpc_begin_map(s->call);
    protection_write_guests(w, s);
    rpc_end(s->call);
}

void answers_do_env_takeover(struct daemon *d, struct rpc_call *call)
{
    struct protection_survey plan = {
        .d = d, .call = call, .done = takes_over, .ask = PROTECTION_TAKE};
    const struct env *e = envs_named(d, call);
    if (!e)
        return;

    plan.env = e->def.id;
    if (e->protection.on)
        protection_survey(&plan);
    else
        takes_over(&plan);
}
