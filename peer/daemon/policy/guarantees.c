/* What an operator has promised a guest: finds its `min-memory`, shows it, restores it for guests
 * that have left their environment, and warns of guests that don't have what is theirs. */
#include "peer/daemon/policy/internal.h"

#include <string.h>

#include "peer/base/text.h"
#include "peer/common/keeper/settings.h"
#include "peer/daemon/apart/apart.h"

#define NEARLY_KB 8192 /* a balloon at rest may be so far from what it should have */
#define PATIENCE  3    /* evaluations in which the policy may put things right */
#define NAMED     2    /* guests in the warning */

uint64_t policy_min_kb(const struct daemon *d, const struct hv_guest *g, const struct env *e)
{
    const struct kept_guest *kept = keeper_find(d->keeper, &g->uuid);
    struct hv_description desc;
    struct guest_settings set;

    if (kept && guest_described(&kept->is, &desc) && guest_settings_read(&set, desc.options) &&
        set.min_mib)
        return (uint64_t)set.min_mib * 1024;

    /* Until somebody chooses, a home can't have a recovered guest lend more than its host would. */
    uint64_t of_env = e->migration.min_mib, of_host = (uint64_t)d->cfg.min_memory;
    bool env_lends_more = !of_host || of_env < of_host;
    bool env_counts = of_env && !(env_lends_more && apart_withholds(d, &g->uuid));
    return (env_counts ? of_env : of_host) * 1024;
}

void policy_write_guarantees(struct daemon *d, struct vi_writer *w, const struct hv_guest *g)
{
    const struct env *e = envs_of_guest(d, g);
    uint64_t min_kb = e ? policy_min_kb(d, g, e) : 0;

    put_number(w, "configured_mib", (double)g->own_kb / 1024);
    if (min_kb)
        put_uint(w, "min_mib", min_kb / 1024);
    put_uint(w, "configured_weight", g->own_weight);
}

/* False: it has what is its own, or may lend it. */
static bool lacks(struct daemon *d, const struct hv_guest *g, char *out, size_t cap)
{
    struct policy_view v;
    bool managed = policy_view(d->policy, daemon_now(), &g->uuid, &v);
    bool visits = policy_visit(d->policy, &g->uuid).is;
    bool weighed = managed && (visits || host_paused(d) || !strcmp(d->cfg.mode, "auto"));
    uint64_t due = managed ? v.guaranteed_kb : g->own_kb,
             has = v.stuck ? g->current_kb : g->target_kb;

    out[0] = '\0';
    if (has + NEARLY_KB < due)
        vi_text_add(out, cap, "%llu of its %llu MiB", (unsigned long long)has / 1024,
                    (unsigned long long)due / 1024);
    if (!weighed && g->weight != g->own_weight)
        vi_text_item(out, cap, " and ", "CPU weight %u instead of %u", g->weight, g->own_weight);
    return out[0] && !g->incoming && g->state != HV_SHUTDOWN && !host_is_moving(d, &g->uuid);
}

static void restore(struct daemon *d, const struct hv_guest *g, uint64_t *given_kb)
{
    struct hypervisor *h = host_hypervisor(d);
    uint64_t lent_kb = g->target_kb + NEARLY_KB < g->own_kb ? g->own_kb - g->target_kb : 0;
    char why[POLICY_REASON];

    if (g->weight != g->own_weight)
        (void)h->ops->set_sched(h, g->domid, &g->uuid, g->own_weight, g->cap, hv_ignore, NULL);
    if (lent_kb && g->own_kb <= g->max_kb &&
        !host_has_memory(d, HOST_BY_ANY, lent_kb, *given_kb, why, sizeof why) &&
        !h->ops->set_memory(h, g->domid, &g->uuid, g->own_kb, hv_ignore, NULL))
        *given_kb += lent_kb;
}

void policy_restore_unmanaged(struct daemon *d)
{
    uint64_t given_kb = 0;
    if (host_paused(d) || !host_recalled(d))
        return;

    for (const struct hv_guest *g = host_first(d); g; g = host_next(d, g))
        if (g->state == HV_RUNNING && !g->incoming && !g->unread && !g->visits &&
            envs_is_unmanaged(d, g) && !host_is_moving(d, &g->uuid))
            restore(d, g, &given_kb);
}

void policy_warn_of_guarantees(struct daemon *d, vi_time now)
{
    char text[WARNING_TEXT] = "", what[80];
    unsigned n = 0;

    for (const struct hv_guest *g = host_first(d); g; g = host_next(d, g))
        if (lacks(d, g, what, sizeof what) && n++ < NAMED)
            vi_text_item(text, sizeof text, ", ", "%s has %s", g->name, what);
    if (n > NAMED)
        vi_text_add(text, sizeof text, ", and %u more", n - NAMED);

    if (!n || !d->orders->lacking_since)
        d->orders->lacking_since = n ? now : 0;
    if (!n)
        daemon_warn(d, WARN_GUARANTEE, NULL);
    else if (now - d->orders->lacking_since >= PATIENCE * d->cfg.evaluation_period * VI_SEC)
        daemon_warn(d, WARN_GUARANTEE, "what was configured can't be restored yet: %s", text);
}
