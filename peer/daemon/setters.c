/* See setters.h. A description has only what an operator sets, and nothing that changes by itself.
 * Methods that know better, such as `guest.edit`, write `changed` themselves. */
#include "peer/daemon/setters.h"

#include <string.h>

#include "peer/daemon/answers/answers.h"
#include "peer/daemon/envs/locks.h"
#include "peer/daemon/host/mode.h"
#include "peer/daemon/replicas/replicas.h"

/* ---- environments ---- */

static void describe_limit(struct daemon *d, const char *name, struct vi_writer *w)
{
    const struct env *e = envs_by_name(d, name);

    vi_write_uint(w, e ? e->def.bandwidth : 0);
}

static void describe_settings(struct daemon *d, const char *name, struct vi_writer *w)
{
    const struct env *e = envs_by_name(d, name);
    if (!e)
        return;

    vi_write_uint(w, e->migration.max_pause_ms);
    vi_write_bool(w, e->migration.packing_off);
    vi_write_bool(w, e->migration.sharing_off);
    vi_write_bool(w, e->migration.all_features);
    vi_write_uint(w, e->migration.min_mib);
    vi_write_uint(w, e->migration.run_time_s);
    vi_write_bool(w, envs_is_locked(e));
    vi_write_uint(w, e->priority);
    vi_write_uint(w, e->def.shares);
}

static void describe_rules(struct daemon *d, const char *name, struct vi_writer *w)
{
    const struct env *e = envs_by_name(d, name);

    for (unsigned i = 0; e && i < e->n_rules; i++)
        vi_write_uint(w, e->rule[i].number);
}

static void describe_choice(const struct guest_choice *c, struct vi_writer *w)
{
    vi_write_uint(w, c->kind);
    vi_write_bin(w, c->guest, c->n * sizeof c->guest[0]);
}

static void describe_protection(struct daemon *d, const char *name, struct vi_writer *w)
{
    const struct env *e = envs_by_name(d, name);
    if (!e || !e->protection.on)
        return;

    vi_write_bool(w, e->protection.disks);
    vi_write_uint(w, e->protection.witnesses);
    describe_choice(&e->protection.chosen, w);
}

static void describe_domains(struct daemon *d, const char *name, struct vi_writer *w)
{
    const struct env *e = envs_by_name(d, name);
    if (!e)
        return;

    for (unsigned i = 0; i < e->def.n_allowed; i++)
        vi_write_str(w, e->def.allowed[i]);
    for (unsigned i = 0; i < e->migration.n_receivers; i++) {
        vi_write_id(w, &e->migration.receiver[i].who);
        vi_write_uint(w, e->migration.receiver[i].may);
    }
    vi_write_uint(w, e->migration.lost);
}

static void describe_grant(struct daemon *d, const char *name, struct vi_writer *w)
{
    const struct env *e = envs_by_name(d, name);
    if (!e || !e->grant.owner[0])
        return;

    const struct env_grant *g = &e->grant;
    vi_write_str(w, g->owner);
    vi_write_bin(w, g->key, g->n_keys * sizeof g->key[0]);
    vi_write_uint(w, g->max_guests);
    vi_write_bin(w, &g->max, sizeof g->max);
    vi_write_uint(w, g->until);
    vi_write_bool(w, g->guests.only_named);
    vi_write_bin(w, g->guests.named, g->guests.n * sizeof g->guests.named[0]);
    vi_write_bool(w, g->may_rebuild);
    vi_write_uint(w, g->max_snapshots);
    vi_write_uint(w, g->max_running_vcpus);
    vi_write_uint(w, g->run_time_s);
    vi_write_uint(w, g->max_run_time_s);
}

static void describe_replicas(struct daemon *d, const char *name, struct vi_writer *w)
{
    const struct replication *r = replicas_by_name(d, name);
    if (!r)
        return;

    vi_write_uint(w, r->is.every_s);
    vi_write_bin(w, &r->is.keep, sizeof r->is.keep);
    vi_write_uint(w, r->is.quota);
    vi_write_bool(w, r->is.skips_check);
    vi_write_bool(w, r->is.is_stopped);
    describe_choice(&r->is.chosen, w);
}

/* ---- guests ---- */

/* A setting that only repeats what the guest was created with is no change. */
static void describe_guest(struct daemon *d, const char *name, struct vi_writer *w)
{
    struct hv_description is;
    struct found_guest g;
    if (!host_find_by_name(d, name, &g) || !g.kept || !guest_described(&g.kept->is, &is))
        return;

    const struct guest_settings *s = &g.kept->settings;
    const char *online = hv_option(is.options, "vcpus=");
    vi_write_str(w, is.name);
    vi_write_uint(w, is.target_kb);
    vi_write_uint(w, is.max_kb);
    vi_write_uint(w, s->min_mib);
    vi_write_uint(w, is.vcpus);
    vi_write_strn(w, online ? online : "", online ? strcspn(online, "\n") : 0);
    vi_write_uint(w, is.on_crash);
    vi_write_bin(w, &s->start, sizeof s->start);
    vi_write_bool(w, s->locked);
    vi_write_bool(w, guest_has_disc(&is));
}

static bool guest_runs(struct daemon *d, const char *name)
{
    struct found_guest g;

    return host_find_by_name(d, name, &g) && g.listed && g.listed->state != HV_SHUTDOWN;
}

static void describe_saved(struct daemon *d, const char *name, struct vi_writer *w)
{
    struct found_guest g;
    if (!host_find_by_name(d, name, &g) || !g.kept)
        return;

    vi_write_uint(w, g.kept->is.saved.phase);
    vi_write_uint(w, g.kept->is.saved.by);
}

static bool guest_is_off(struct daemon *d, const char *name)
{
    struct found_guest g;

    return host_find_by_name(d, name, &g) && !g.listed;
}

/* ---- the host and the domain ---- */

static void describe_mode(struct daemon *d, const char *unused, struct vi_writer *w)
{
    (void)unused;
    vi_write_str(w, d->cfg.mode);
    vi_write_str(w, host_mode_of_domain(d));
    vi_write_bool(w, host_paused(d));
}

const struct rpc_setter setters[] = {
    {.method = "env.create"},
    {.method = "env.make"},
    {.method = "env.remove"},
    {"env.limit", "name", .describe = describe_limit},
    {"env.migration", "name", .describe = describe_settings},
    {"env.memory", "name", .describe = describe_settings},
    {"env.lock", "name", .describe = describe_settings},
    {"env.unlock", "name", .describe = describe_settings},
    {"env.priority", "name", .describe = describe_settings},
    {"env.rule", "name", .describe = describe_rules},
    {"env.rule.remove", "name", .describe = describe_rules},
    {"env.protect", "name", .describe = describe_protection},
    {"env.unprotect", "name", .describe = describe_protection},
    {"env.allow", "name", .describe = describe_domains},
    {"env.receiver", "name", .describe = describe_domains},
    {"env.grant", "name", .describe = describe_grant},
    {"env.ungrant", "name", .describe = describe_grant},
    {"env.replicate", "env", .describe = describe_replicas},
    {"env.replicate.stop", "env", .describe = describe_replicas},
    {.method = "env.replicate.remove"},

    {.method = "guest.create"},
    {.method = "guest.remove"},
    {.method = "guest.forget"},
    {"guest.set", "guest", .describe = describe_guest},
    {"guest.lock", "guest", .describe = describe_guest},
    {"guest.unlock", "guest", .describe = describe_guest},
    {"guest.rename", "guest", .describe = describe_guest},
    {"guest.eject", "guest", .describe = describe_guest},
    {"guest.start", "guest", .is_done_already = guest_runs},
    {"guest.stop", "guest", .describe = describe_saved, .is_done_already = guest_is_off},

    {.method = "image.add"},
    {.method = "image.remove"},
    {.method = "disk.create"},
    {.method = "disk.adopt"},
    {.method = "disk.remove"},
    {.method = "disk.move"},
    {.method = "disk.attach"},
    {.method = "disk.detach"},

    {"mode.set", .describe = describe_mode},
    {"mode.domain", .describe = describe_mode},
    {"resume", .describe = describe_mode},
    {.method = "pause"},    /* a repetition moves its end */
    {.method = "delegate"}, /* the same */
    {.method = "revoke"},
    {.method = "unfederate"},
    {.method = NULL}};
