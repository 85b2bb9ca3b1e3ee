/* What is still on a host that has been drained: all that doesn't leave by a drain, and is out of
 * reach while the host is off. */
#include "peer/daemon/policy/internal.h"

#include <stdio.h>
#include <string.h>

#include "peer/base/phrases.h"

void policy_drain_add(struct drainword *w, const char *name, const char *why)
{
    w->guests++;
    if (w->n == DRAINWORD_GUESTS)
        return;

    snprintf(w->guest[w->n].name, sizeof w->guest[w->n].name, "%s", name);
    snprintf(w->guest[w->n].why, sizeof w->guest[w->n].why, "%s", why);
    w->n++;
}

static void add_guest(struct daemon *d, struct drainword *w, const struct found_guest *g)
{
    char why[DRAINWORD_WHY], reason[HOSTVIEW_WHY];

    if (g->listed && envs_is_unmanaged(d, g->listed)) {
        snprintf(why, sizeof why, PHRASE_UNMANAGED ": %s",
                 envs_why_unmanaged(g->listed, reason, sizeof reason));
        policy_drain_add(w, g->name, why);
    } else if (g->kept && guests_is_unlisted(d, g->kept)) {
        const char *stays = policy_off_stays(d, g->kept);

        snprintf(why, sizeof why, PHRASE_GUEST_IS_OFF "%s%s", stays ? ": " : "",
                 stays ? stays : "");
        policy_drain_add(w, g->name, why);
    }
}

void policy_drain_left(struct daemon *d, struct drainword *w)
{
    const struct host_disks *disks = host_disks(d);
    const char *replicated;
    struct found_guest g;

    memset(w, 0, sizeof *w);
    for (unsigned pos = 0; host_find_next(d, &pos, &g);)
        add_guest(d, w, &g);

    for (const struct env *e = envs_first(d); e; e = envs_next(d, e))
        if (e->lan.near && e->lan.others_lack && !e->lan.others_have)
            policy_drain_add(w, e->def.name, PHRASE_ONLY_WAY_TO_LAN);

    for (unsigned i = 0; i < disks->n; i++)
        if (disks->disk[i].record.kind == DISK_TRUE)
            policy_drain_add(w, disks->disk[i].record.name, "the primary copy of a disk");

    for (unsigned pos = 0; (replicated = host_next_replicated(d, &pos));)
        policy_drain_add(w, replicated,
                         "restore points: `violin env replicate` on another host makes new ones");
    if (identity_authority(d->cfg.state_dir) == AUTHORITY_UNSAVED)
        policy_drain_add(w, "authority",
                         "the only copy of the authority's key: `violin authority export FILE` "
                         "saves it");
}
