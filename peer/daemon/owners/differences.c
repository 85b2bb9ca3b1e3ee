/* Says in what a grant differs from the one before it: to the operator, and in the audit. */
#include "peer/daemon/owners/granting.h"

#include <stdio.h>
#include <string.h>

#include "peer/base/text.h"
#include "peer/daemon/core/audit.h"

struct telling {
    struct granting *g;
    const struct env *e;
    struct vi_writer *w;
};

__attribute__((format(printf, 2, 3))) static void tell(const struct telling *t, const char *fmt,
                                                       ...)
{
    char text[OBJECTION_TEXT];

    VI_FORMAT_ARGUMENTS(text, sizeof text, fmt);

    vi_write_str(t->w, text);
    audit_outcome(t->g->d, rpc_caller(t->g->call), "env.grant", t->e->def.name, 0, text);
}

/* Of those that only `has` has. Returns their number. */
static unsigned tell_keys(const struct telling *t, const struct env_grant *has,
                          const struct env_grant *lacks, const char *what)
{
    char fingerprint[FINGERPRINT_TEXT];
    unsigned n = 0;

    for (unsigned i = 0; i < has->n_keys; i++)
        if (!grant_has_key(lacks, has->key[i])) {
            tell(t, "the %skey %s is %s", grant_is_start_key(has->key[i]) ? "start " : "",
                 grant_fingerprint(has->key[i], fingerprint), what);
            n++;
        }
    return n;
}

static void tell_count(const struct telling *t, const char *name, unsigned was, unsigned is)
{
    if (was != is && t->g->before.owner[0])
        tell(t, "%s goes from %u to %u", name, was, is);
}

static void tell_limit(const struct telling *t, const char *name, const char *unit, uint32_t was,
                       uint32_t is)
{
    if (was && !is)
        tell(t, "%s of %u%s is removed", name, was, unit);
    else if (is && !was)
        tell(t, "%s is %u%s now", name, is, unit);
    else if (was != is)
        tell(t, "%s goes from %u to %u%s", name, was, is, unit);
}

static void tell_end(const struct telling *t, const struct env_grant *was,
                     const struct env_grant *is)
{
    char date[GRANT_DATE_TEXT];

    if (was->until && !is->until)
        tell(t, "the end date %s is removed", grant_date(was->until, date));
    else if (was->until != is->until)
        tell(t, "the end date is %s now", grant_date(is->until, date));

    if (grant_has_ended(was, vi_clock_wall()) && !grant_has_ended(is, vi_clock_wall()))
        objections_warn(&t->g->found,
                        "the grant had ended, so its guests stay off until `violin env start %s`, "
                        "or the owner's `start`",
                        t->e->def.name);
}

void grant_tell_changes(struct granting *g, const struct env *e, struct vi_writer *w)
{
    const struct env_grant *was = &g->before, *is = &g->is;
    const struct telling t = {g, e, w};
    bool same_owner = !strcmp(was->owner, is->owner);

    put_array(w, "changes");
    if (!same_owner && was->owner[0])
        tell(&t, "the owner %s is replaced by %s", was->owner, is->owner);
    tell_keys(&t, is, was, "added");
    if (tell_keys(&t, was, is, "removed") && same_owner)
        objections_warn(
            &g->found,
            "`--ssh-key` replaces all keys: `--add-ssh-key` brings one back, and keeps the others");

    tell_count(&t, "max-guests", was->max_guests, is->max_guests);
    tell_limit(&t, "max-memory", " MiB", was->max.memory_mib, is->max.memory_mib);
    tell_limit(&t, "max-vcpus", "", was->max.vcpus, is->max.vcpus);
    tell_limit(&t, "max-running-vcpus", "", was->max_running_vcpus, is->max_running_vcpus);
    tell_limit(&t, "run-time", " s", was->run_time_s, is->run_time_s);
    tell_limit(&t, "max-run-time", " s", was->max_run_time_s, is->max_run_time_s);
    tell_limit(&t, "max-disk", " MiB", was->max.disk_mib, is->max.disk_mib);
    tell_count(&t, "max-snapshots", was->max_snapshots, is->max_snapshots);
    tell_end(&t, was, is);

    if (was->may_rebuild != is->may_rebuild)
        tell(&t, "the owner may %s rebuild nodes", is->may_rebuild ? "now" : "no longer");
    if (was->owner[0] && !grant_guests_equal(&was->guests, &is->guests))
        tell(&t, "the list of further guests is replaced");
    if (g->reseeded)
        tell(&t, "new nodes get the keys of this grant");
    if (g->user_data[0])
        tell(&t, "new nodes get this user data");
    vi_close(w);
}
