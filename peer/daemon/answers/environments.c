/* The control socket's methods that list, show, create, limit and remove environments. */
#include "peer/daemon/answers/protection/protection.h"

#include <stdio.h>
#include <string.h>

#include "peer/base/err.h"
#include "peer/base/text.h"
#include "peer/daemon/core/rpc_fields.h"
#include "peer/daemon/envs/locks.h"
#include "peer/daemon/envs/lookup.h"
#include "peer/daemon/envs/named.h"
#include "peer/daemon/envs/receivers.h"
#include "peer/daemon/federation/abroad.h"
#include "peer/daemon/federation/allow.h"
#include "peer/daemon/owners/owners.h"
#include "peer/daemon/remote/remote.h"

/* The bridge that a new guest on this host belongs on. Returns out. */
static const char *bridge_here(const struct env *e, char out[ENV_BRIDGE_MAX])
{
    if (e->lan.proved && e->lan.bridge[0])
        return memcpy(out, e->lan.bridge, ENV_BRIDGE_MAX);
    return env_bridge_name(&e->def.id, out);
}

void answers_do_env_list(struct daemon *d, struct rpc_call *call)
{
    char bridge[ENV_BRIDGE_MAX];
    struct vi_writer *w = rpc_begin_array(call);
    for (const struct env *e = envs_first(d); e; e = envs_next(d, e)) {
        vi_open_map(w);
        put_text(w, "name", e->def.name);
        put_id(w, "id", &e->def.id);
        put_text(w, "bridge", bridge_here(e, bridge));
        put_text_if_any(w, "declared", e->def.bridge);
        put_uint(w, "shares", e->def.shares);
        put_text(w, "home", e->def.home);
        put_flag(w, "foreign", envs_is_foreign(d, e));
        put_uint(w, "hosts", e->n_participants + (e->local_guests ? 1 : 0));
        put_uint(w, "guests", e->local_guests);
        protection_write_order(w, e);
        put_flag(w, "starts_together", provision_starts_together(d, e));
        put_flag(w, "removed", e->removed);
        vi_close(w);
    }
    rpc_end(call);
}

static void write_env_people(struct daemon *d, struct vi_writer *w, const struct env *e)
{
    envs_write_hosts(d, w, e);
    put_array(w, "guests");
    for (const struct hv_guest *g = host_first(d); g; g = host_next(d, g))
        if (envs_has_guest(d, e, g))
            vi_write_str(w, g->name);
    vi_close(w);
}

/* s: how its protection stands; may be NULL. */
static void answer_env(struct daemon *d, struct rpc_call *call, const struct env *e,
                       const struct protection_survey *s)
{
    char bridge[ENV_BRIDGE_MAX], vif[64];
    snprintf(vif, sizeof vif, "vif = ['bridge=%s']", bridge_here(e, bridge));
    struct vi_writer *w = rpc_begin_map(call);
    put_flag(w, "removed", e->removed);
    put_text(w, "name", e->def.name);
    put_bool(w, "strict", e->def.strict);
    put_id(w, "id", &e->def.id);
    put_text(w, "bridge", bridge);
    put_text(w, "vif", env_is_cardless(&e->def) ? "vif = []" : vif);
    put_text_if_any(w, "declared", e->def.bridge);
    put_uint(w, "shares", e->def.shares);
    put_text(w, "home", e->def.home);
    put_flag(w, "foreign", envs_is_foreign(d, e));
    if (e->def.n_allowed)
        put_texts(w, "allowed", e->def.allowed, e->def.n_allowed);
    if (e->migration.max_pause_ms)
        put_number(w, "max_pause_s", e->migration.max_pause_ms / 1000.0);
    if (e->def.bandwidth)
        put_uint(w, "bandwidth_mib_s", e->def.bandwidth);
    if (e->migration.min_mib)
        put_uint(w, "min_mib", e->migration.min_mib);
    if (e->migration.run_time_s)
        put_uint(w, "run_time_s", e->migration.run_time_s);
    put_flag(w, "locked", envs_is_locked(e));
    put_bool(w, "packing", !e->migration.packing_off);
    put_bool(w, "sharing", !e->migration.sharing_off);
    put_flag(w, "all_cpu_features", e->migration.all_features);
    envs_write_receivers(d, w, e);
    write_env_people(d, w, e);
    owners_write_grant(w, e);
    places_rules_write(d, w, e);
    answers_switch_write_env(d, w, e);
    answers_datapath_write_env(d, w, e);
    ethernet_lan_write_env(d, w, e);
    provision_write_env(d, w, e);
    put_flag(w, "made", e->template.len || e->kept);
    protection_write_order(w, e);
    if (e->protection.on)
        put_uint(w, "witnesses", e->protection.witnesses);
    protection_write_choice(w, e, s);
    if (s) {
        vi_write_str(w, "protection");
        protection_write(w, s);
    }
    rpc_end(call);
}

static void surveyed(const struct protection_survey *s)
{
    answer_env(s->d, s->call, envs_by_id(s->d, &s->env), s);
}

static void show_env(struct daemon *d, struct rpc_call *call, const struct env *e)
{
    struct protection_survey plan = {.d = d, .call = call, .done = surveyed, .env = e->def.id};
    if (e->protection.on && protection_may_survey(d))
        protection_survey(&plan);
    else
        answer_env(d, call, e, NULL);
}

void answers_do_env_show(struct daemon *d, struct rpc_call *call)
{
    const struct env *e = envs_named(d, call);
    if (e)
        places_names_ask(d, call, e, show_env);
}

void answers_do_env_create(struct daemon *d, struct rpc_call *call)
{
    const char *name = rpc_text(call, "name");
    const char *bridge = rpc_text(call, "bridge");
    uint64_t shares = rpc_number_or(call, "shares", 100);
    bool strict = rpc_flag(call, "strict");
    uint64_t priority = rpc_number_or(call, "priority", ENV_PRIORITY);
    uint64_t run_time_s = rpc_number_or(call, "run_time_s", ENV_RUN_TIME_STAYS);
    char why[300] = "";
    struct allowed_domains allowed;
    int err;
    if (!federation_param_allow(d, call, &allowed))
        return;
    if (allowed.n && !strcmp(bridge, IFACE_NO_BRIDGE)) {
        rpc_error(call, VI_EUNSUPPORTED,
                  "guests without a network interface stay in their domain: leave out `allow`");
        return;
    }

    bool changes_it = priority != ENV_PRIORITY || allowed.n || run_time_s != ENV_RUN_TIME_STAYS;
    err = changes_it ? net_check_change_right(d, why, sizeof why) : 0;
    if (!err)
        err = envs_create_alike(d, name, (unsigned)shares, strict, bridge, why, sizeof why);
    if (!err && priority != ENV_PRIORITY)
        err = places_rules_priority(d, name, (unsigned)priority, why, sizeof why);
    if (!err)
        err = envs_set_run_time(d, envs_by_name(d, name), run_time_s, why, sizeof why);
    if (!err)
        err = federation_allow_all(d, name, &allowed, why, sizeof why);
    if (!err && bridge[0])
        envs_count_guests(d); /* it has guests at once */
    if (err)
        rpc_error(call, err, "%s", why[0] ? why : vi_strerror(err));
    else
        answer_env(d, call, envs_by_name(d, name), NULL);
}

void answers_do_env_limit(struct daemon *d, struct rpc_call *call)
{
    const char *name = rpc_text(call, "name");
    char why[300] = "";
    int err;
    err = envs_limit(d, name, ENV_PART_BANDWIDTH, (unsigned)rpc_number(call, "bandwidth_mib_s"),
                     why, sizeof why);
    if (!rpc_failed(call, err, why))
        answer_env(d, call, envs_by_name(d, name), NULL);
}

/* The set with this part if the call has that parameter, or the empty set. */
static uint64_t if_given(const struct rpc_call *call, const char *key, enum env_part part)
{
    return rpc_is_given(call, key) ? IS(part) : 0;
}

void answers_do_env_migration(struct daemon *d, struct rpc_call *call)
{
    struct env *e = envs_named(d, call);
    char why[300] = "";
    int err;
    if (!e)
        return;

    struct env_migration m = e->migration;
    m.max_pause_ms = (uint32_t)rpc_number_or(call, "max_pause_ms", m.max_pause_ms);
    m.packing_off = !rpc_number_or(call, "packing", !m.packing_off);
    m.sharing_off = !rpc_number_or(call, "sharing", !m.sharing_off);
    m.run_time_s = (uint32_t)rpc_number_or(call, "run_time_s", m.run_time_s);
    m.all_features = rpc_number_or(call, "all_cpu_features", m.all_features);

    uint64_t parts = if_given(call, "max_pause_ms", ENV_PART_MAX_PAUSE) |
                     if_given(call, "run_time_s", ENV_PART_RUN_TIME) |
                     if_given(call, "all_cpu_features", ENV_PART_ALL_FEATURES) |
                     if_given(call, "packing", ENV_PART_PACKING_OFF) |
                     if_given(call, "sharing", ENV_PART_SHARING_OFF);
    err = envs_set_migration(d, e, &m, parts, why, sizeof why);
    if (!rpc_failed(call, err, why))
        answer_env(d, call, e, NULL);
}

void answers_do_env_memory(struct daemon *d, struct rpc_call *call)
{
    struct env *e = envs_named(d, call);
    char why[300] = "";
    if (!e)
        return;

    uint64_t mib = rpc_number_or(call, "min_mib", e->migration.min_mib);

    struct env_migration m = e->migration;
    m.min_mib = (uint32_t)mib;
    uint64_t parts = if_given(call, "min_mib", ENV_PART_MIN_MEMORY);
    if (!rpc_failed(call, envs_set_migration(d, e, &m, parts, why, sizeof why), why))
        answer_env(d, call, e, NULL);
}

static void write_absent(void *arg, const struct absent_host *h, const struct env *e)
{
    struct vi_writer *w = arg;
    vi_open_map(w);
    put_text(w, "host", h->name);
    put_id(w, "id", &h->id);
    put_text(w, "environment", e->def.name);
    put_bool(w, "made", h->made);
    vi_close(w);
}

void answers_do_absent(struct daemon *d, struct rpc_call *call)
{
    struct vi_writer *w = rpc_begin_array(call);
    daemon_store_check(d, envs_absent(d, write_absent, w));
    rpc_end(call);
}

/* ---- removing ----
 *
 * A removal can't be taken back, and goes by what the gossip says about who takes part. After a
 * crash or a failover that may be stale, so the hosts are asked first. */

struct removal {
    struct daemon *d;
    struct rpc_call *call;
    char name[128];
    bool force;
};

/* An order to remove must name one environment. Answers the call if it doesn't. */
static bool names_one(struct daemon *d, struct rpc_call *call, const char *name)
{
    const struct env *e = envs_by_name(d, name), *other = e ? envs_same_name(d, e) : NULL;
    char bridge[2][ENV_BRIDGE_MAX];
    if (!other || !strcmp(name, env_bridge_name(&e->def.id, bridge[0])))
        return true;
    rpc_error(call, VI_EEXIST,
              "several environments are called %s: name the one that you mean by its bridge, such "
              "as %s or %s",
              e->def.name, bridge[0], env_bridge_name(&other->def.id, bridge[1]));
    return false;
}

static bool may_be_abroad(struct daemon *d, const struct env *e, char *why, size_t cap)
{
    struct abroad_host h;
    for (unsigned pos = 0; abroad_next(d, e, &pos, &h);)
        if (!h.given_up)
            return true;
    return abroad_say_silent(d, e, why, cap);
}

/* Only its home removes an environment, unless the federation has ended. */
static bool is_ours(const struct daemon *d, const struct env *e)
{
    return e && !envs_is_foreign(d, e);
}

/* To give up an existing bridge ends no guest. */
static bool waits_for_abroad(struct daemon *d, const struct env *e)
{
    char why[300];

    return is_ours(d, e) && !e->def.bridge[0] && may_be_abroad(d, e, why, sizeof why);
}

/* Only a guest's own host knows whether it is locked, or needs Violin to start. */
static bool refuse_absent(struct daemon *d, const struct removal *order, const struct env *e)
{
    char why[300];
    bool has_absent = is_ours(d, e) && envs_say_any_absent(d, e, why, sizeof why);

    if (has_absent)
        rpc_error(order->call, VI_ESTATE, "nothing of %s is removed: %s", e->def.name, why);
    return has_absent;
}

static void remove_env(struct daemon *d, const struct removal *order, bool has_nodes)
{
    const struct env *e = envs_by_name(d, order->name);
    char why[300] = "";
    if (e &&
        rpc_failed(order->call, host_job_admit_env_removal(d, &e->def.id, why, sizeof why), why))
        return;

    if (refuse_absent(d, order, e))
        return;

    int err = has_nodes || waits_for_abroad(d, e) ? VI_ESTATE
                                                  : envs_remove(d, order->name, why, sizeof why);
    if (err == VI_ESTATE) /* it has guests; those that Violin made are removed first */
        provision_remove(d, order->call, order->name, order->force);
    else if (err)
        rpc_error(order->call, err, "%s", why[0] ? why : vi_strerror(err));
    else
        rpc_answer_nothing(order->call);
}

/* A member that takes part, although the gossip hasn't said so yet; or NULL. */
static const struct roster_host *unknown_participant(const struct roster *r, const struct env *e)
{
    for (unsigned i = 0; e && i < r->n_hosts; i++) {
        const struct roster_host *h = &r->host[i];
        bool is_other_member = !h->domain[0] && !vi_id_equal(&h->id, &r->self);

        if (is_other_member && h->takes_part && !envs_has_host(e, &h->id))
            return h;
    }
    return NULL;
}

/* Hosts that aren't known here may have guests, or one is between two hosts. */
static bool has_loose_end(const struct roster *r)
{
    for (const struct roster_row *row = r->row; row < r->row + r->n_rows; row++)
        if (row->in_transit)
            return true;
    return roster_partly_known(r) != NULL;
}

/* A silent host to which a guest has migrated, or NULL. */
static const struct roster_host *silent_destination(const struct roster *r)
{
    for (const struct roster_host *h = r->host; h < r->host + r->n_hosts; h++)
        if (h->ends_trail)
            return h;
    return NULL;
}

static unsigned count_nodes(const struct roster *r)
{
    unsigned n = 0;

    for (const struct roster_row *row = r->row; row < r->row + r->n_rows; row++)
        n += row->is.node > 0;
    return n;
}

/* Nodes are removed. Other guests stay on the bridge, but those that Violin keeps have no file of
 * `xl` on their hosts. */
static void give_up_bridge(const struct roster *r, const struct removal *order, const struct env *e)
{
    char kept[VI_SENTENCE / 2] = "", why[300];
    const struct roster_host *silent = NULL;
    const unsigned nodes = count_nodes(r);
    /* Then nobody is left to miss the LAN, even on a host that lacks it. */
    const bool removes_all = nodes && nodes == r->n_rows && e->lan.near && !e->protection.on;

    for (const struct roster_row *row = r->row; row < r->row + r->n_rows; row++)
        if (row->is.needs_release || row->in_transit || row->is.status == STATUS_MIGRATING)
            vi_text_item(kept, sizeof kept, ", ", "%s", row->is.name);
    for (const struct roster_host *h = r->host; h < r->host + r->n_hosts; h++)
        if (h->reply == ROSTER_SILENT && (h->ends_trail || envs_has_host(e, &h->id)))
            silent = h;

    if (!removes_all && envs_may_undeclare(order->d, e, why, sizeof why))
        rpc_error(order->call, VI_EREFUSED, "%s", why);
    else if (kept[0])
        rpc_error(order->call, VI_ESTATE, "nothing of %s is removed: " ENVS_RELEASE_FIRST,
                  order->name, kept);
    else if (silent)
        rpc_error(order->call, VI_EAGAIN, "%s %s, and may have guests of %s: try again",
                  ROSTER_HOST_NAME(r, silent), roster_reply_text(silent->reply), order->name);
    else
        remove_env(order->d, order, nodes > 0);
}

static void on_roster(struct roster *r)
{
    struct daemon *d = r->arg;
    const struct removal *order = r->call;
    if (rpc_failed(order->call, d->stopping ? VI_ECANCELED : 0, "the peer is stopping"))
        return;

    const struct env *e = envs_by_id(d, &r->question.env);
    const struct roster_host *h = unknown_participant(r, e);
    if (e && e->def.bridge[0])
        give_up_bridge(r, order, e);
    else if (h)
        rpc_error(order->call, VI_EAGAIN,
                  "%s has only just told of its guests of %s: try again in a moment",
                  ROSTER_HOST_NAME(r, h), order->name);
    else if ((h = silent_destination(r)) && h->reply == ROSTER_ABSENT)
        rpc_error(order->call, VI_ESTATE,
                  "nothing of %s is removed: %s %s, and has got a guest of it", order->name,
                  ROSTER_HOST_NAME(r, h), roster_reply_text(h->reply));
    else if (h || has_loose_end(r))
        provision_remove(d, order->call, order->name, order->force);
    else
        remove_env(d, order, false);
}

static void ask_hosts(struct removal *order)
{
    struct daemon *d = order->d;
    const struct env *e = envs_by_name(d, order->name);

    if (refuse_absent(d, order, e))
        return;
    if (!is_ours(d, e) || waits_for_abroad(d, e))
        remove_env(d, order, false);
    else if (!remote_ask_roster(d, &(struct roster_question){.env = e->def.id}, on_roster, order))
        rpc_busy(order->call);
}

void answers_do_env_remove(struct daemon *d, struct rpc_call *call)
{
    bool force = rpc_flag(call, "force");
    struct removal *order = rpc_state(call, sizeof *order);
    if (!order || !rpc_copy_text(call, "name", order->name, sizeof order->name) ||
        envs_refuse_ambiguous(d, call, order->name) || !names_one(d, call, order->name))
        return;

    const struct env *e = envs_by_name(d, order->name);
    char why[300];
    if (rpc_failed(call, envs_may_remove(d, e, why, sizeof why), why))
        return;

    order->d = d;
    order->call = call;
    order->force = force;

    if (is_ours(d, e) && net_awaits_members(d))
        rpc_error(call, VI_EAGAIN,
                  "%s has only just started, and hasn't heard all hosts yet: try again",
                  d->me.name);
    else
        ask_hosts(order);
}
