/* What is still on a host that has been drained: all that doesn't leave by a drain, and is out of
 * reach while the host is off. */
#include "peer/daemon/policy/internal.h"

#include <stdio.h>
#include <string.h>

void policy_drain_add(struct drainword *w, const char *name, const char *why)
{
    w->guests++;
    if (w->n == DRAINWORD_GUESTS)
        return;

    snprintf(w->guest[w->n].name, sizeof w->guest[w->n].name, "%s", name);
    snprintf(w->guest[w->n].why, sizeof w->guest[w->n].why, "%s", why);
    w->n++;
}

void policy_drain_left(struct daemon *d, struct drainword *w)
{
    const struct host_disks *disks = host_disks(d);
    const struct kept_guest *kept;
    char why[DRAINWORD_WHY];
    unsigned pos = 0;
    memset(w, 0, sizeof *w);
    for (const struct hv_guest *g = host_first(d); g; g = host_next(d, g)) {
        char reason[HOSTVIEW_WHY];
        snprintf(why, sizeof why, "a guest that Violin doesn't manage: %s",
                 envs_why_unmanaged(g, reason, sizeof reason));
        if (envs_is_unmanaged(d, g))
            policy_drain_add(w, g->name, why);
    }

    while ((kept = keeper_next(d->keeper, &pos))) {
        const char *stays = guests_is_unlisted(d, kept) ? policy_off_stays(d, kept) : NULL;
        snprintf(why, sizeof why, "a guest that is off%s%s", stays ? ": " : "", stays ? stays : "");
        if (guests_is_unlisted(d, kept))
            policy_drain_add(w, kept->is.name, why);
    }

    for (const struct env *e = envs_first(d); e; e = envs_next(d, e))
        if (e->lan.near && e->lan.others_lack && !e->lan.others_have)
            policy_drain_add(w, e->def.name,
                             "a LAN that guests on other hosts reach only through this one");

    for (unsigned i = 0; i < disks->n; i++)
        if (disks->disk[i].record.kind == DISK_TRUE)
            policy_drain_add(w, disks->disk[i].record.name, "the true copy of a disk");
}
