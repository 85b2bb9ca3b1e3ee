/* All reasons why this host must stay awake. Whatever other hosts may need of it without warning
 * belongs here, and into the list in deploy/doc/balancing.md. */
#include "peer/daemon/sleep/internal.h"

#include <string.h>

#include "peer/base/array.h"
#include "peer/base/index/lists.h"
#include "peer/daemon/protect/protect.h"

bool sleep_is_on(const struct daemon *d)
{
    return strcmp(d->cfg.sleep, "off") != 0 && !strcmp(d->cfg.placement, "pack");
}

bool sleep_is_automatic(const struct daemon *d)
{
    return !strcmp(d->cfg.mode, "auto") && !host_paused(d) && !net_is_copy(d);
}

static const char *by_operator(struct daemon *d)
{
    if (!sleep_is_on(d))
        return strcmp(d->cfg.sleep, "off") != 0 ? "`placement` is not `pack`" : "`sleep` is off";

    if (vi_row_among(d->cfg.sleep_exempt, d->cfg.n_sleep_exempt, d->me.name))
        return "`sleep-exempt` names it";
    if (!strcmp(d->cfg.hypervisor, "none"))
        return "it is only there to be a witness";
    if (!sleep_is_automatic(d))
        return "its policy only observes, or is paused";
    if (!config_power_off(&d->cfg))
        return "a simulated host needs a `power-off` command";
    if (d->sleep->closed ? policy_drain_ordered(d) : host_draining(d))
        return "an operator has drained it";
    return NULL;
}

static const char *by_guests(struct daemon *d)
{
    struct provision_job_view job;
    struct handover_view v;
    uint64_t kb;
    double pct;

    if (host_guests_unknown(d) || !host_recovered(d) || !policy_own_load(d->policy)->total_kb)
        return "its hypervisor has not told which guests it has";
    if (host_guests(d)->n)
        return "it has guests";
    if (host_promised(d, HOST_BY_ANY, &kb, &pct) || kb)
        return "it has promised room to guests that are to come";

    for (unsigned pos = 0; handover_next(d->handovers, &pos, &v);)
        if (!v.over)
            return "a migration is not finished";

    for (unsigned pos = 0; provision_job_next(provision_core(d), &pos, &job);)
        if (!job.over)
            return "it carries out an order for an environment";
    return NULL;
}

static const char *by_environments(struct daemon *d)
{
    const struct kept_guest *g;
    for (unsigned pos = 0; (g = keeper_next(d->keeper, &pos));)
        if (g->is.origin != ORIGIN_XL &&
            guest_status(d->keeper, &g->is.uuid).state != STATUS_ABSENT)
            return "it keeps stopped guests of an environment";

    for (const struct env *e = envs_first(d); e; e = envs_next(d, e)) {
        if (e->attached || e->lan.carries)
            return "it joins a LAN to an environment";
        for (unsigned k = 0; k < e->n_rules; k++)
            if (e->rule[k].kind == POLICY_RULE_PIN && vi_id_equal(&e->rule[k].host, &d->me.id))
                return "a rule pins a guest to it";
    }
    return protect_needs_host(d);
}

static const char *by_data(struct daemon *d)
{
    for (unsigned i = 0; i < host_disks(d)->n; i++)
        if (host_disks(d)->disk[i].record.kind != DISK_OLD)
            return "it has the true or the standby copy of a disk";
    if (host_carries_backups(d))
        return "a backup or a restore is under way, or it receives replicas";
    return images_any_added(d) ? "an operator has added an image on it" : NULL;
}

static const char *by_domain(struct daemon *d)
{
    if (net_caps_of(d, &d->me.id) & CERT_CAPS_ALL)
        return "it admits hosts, or renews or revokes their certificates";
    if (federation_any(d) && federation_represents(d))
        return "it represents the domain to other domains";
    if (vi_clock_wall() >= authority_renew_at(d))
        return "its certificate must be renewed";
    return NULL;
}

const char *sleep_needed(struct daemon *d)
{
    static const char *(*const reasons[])(struct daemon *) = {by_operator, by_guests,
                                                              by_environments, by_data, by_domain};
    const char *why = NULL;

    for (unsigned i = 0; !why && i < ARRAY_SIZE(reasons); i++)
        why = reasons[i](d);
    return why;
}
