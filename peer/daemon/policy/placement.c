/* Warns if members of the domain have different modes or settings of `placement`, and says when a
 * host that packs is empty and can be switched off. */
#include "peer/daemon/policy/internal.h"

#include <string.h>

#include "peer/daemon/core/rpc_fields.h"
#include "peer/daemon/host/mode.h"
#include "peer/daemon/host/witness.h"

#define LOOK_EVERY (30 * VI_SEC) /* at the other members' settings */
#define MODE_GRACE (2 * VI_MIN)  /* an operator may change the hosts one after another */

bool policy_packs(const struct daemon *d)
{
    return !strcmp(d->cfg.placement, "pack");
}

/* Nothing runs here, not even what isn't violin's, and nobody has room kept here. A host that is
 * emptied for an operator says that itself. */
static bool empty(const struct daemon *d)
{
    const struct policy_load *l = policy_own_load(d->policy);
    uint64_t kb;
    double pct;
    return policy_packs(d) && !d->orders->drain_until && l->total_kb && !host_guests(d)->n &&
           !l->arrivals && !host_promised(d, HOST_BY_ANY, &kb, &pct) && !kb;
}

/* Without a mode of the domain, the majority's counts. Of two halves, the one that observes warns.
 * Other hosts see no difference between observing and a pause. */
static void warn_of_mode(struct daemon *d, vi_time now, unsigned acting, unsigned observing)
{
    const char *ordered = host_mode_of_domain(d);
    bool acts = !strcmp(d->cfg.mode, "auto");
    bool is_outnumbered = acts ? observing > acting + 1 : acting > observing;
    bool differs =
        !host_witness_only(d) && (ordered ? strcmp(ordered, d->cfg.mode) != 0 : is_outnumbered);

    if (!differs || !d->orders->mode_differs_since)
        d->orders->mode_differs_since = differs ? now : 0;
    if (differs && now - d->orders->mode_differs_since >= MODE_GRACE)
        daemon_warn(d, WARN_MODE,
                    "the mode is `%s` here, but the domain %s: `violin mode --domain %s` gives "
                    "all hosts the same",
                    d->cfg.mode, acts ? "observes or is paused" : "is in `auto`",
                    acts ? "observe" : "auto");
    else
        daemon_warn(d, WARN_MODE, NULL);
}

static void look_at_others(struct daemon *d, vi_time now)
{
    struct gossip_summary s;
    struct policy_load l;
    size_t pos = 0;
    unsigned others = 0, acting = 0, observing = 0;

    while (gossip_summary_next(d->gossip, now, &pos, &s)) {
        if (vi_id_equal(&s.id, &d->me.id) || policy_summary_decode(&l, s.bytes, s.len))
            continue;
        others += l.packs != policy_packs(d);
        acting += !l.observes;
        observing += l.observes;
    }
    warn_of_mode(d, now, acting, observing);

    if (others && !host_witness_only(d))
        daemon_warn(d, WARN_PLACEMENT,
                    "placement is `%s` here, and different on %u other member(s) of the domain: "
                    "set the same on all",
                    d->cfg.placement, others);
    else
        daemon_warn(d, WARN_PLACEMENT, NULL);
}

void policy_placement_evaluated(struct daemon *d, vi_time now)
{
    bool is_empty = empty(d);
    if (now >= d->orders->placement_again) {
        d->orders->placement_again = now + LOOK_EVERY;
        look_at_others(d, now);
    }
    if (is_empty && !d->orders->said_empty)
        daemon_tell(d, EVENT_OF_MODE, d->me.name, "this host is empty: it can be switched off");
    d->orders->said_empty = is_empty;
}

void policy_placement_write(const struct daemon *d, struct vi_writer *w)
{
    put_text(w, "placement", d->cfg.placement);
    if (empty(d))
        put_text(w, "empty", "can be switched off");
}
