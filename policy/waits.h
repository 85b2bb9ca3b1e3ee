/* What a guest's programs wait for, from those counters of its agent by which the policy decides
 * nothing: holds, disks, and cgroups at their own limit. Pure. */
#ifndef POLICY_WAITS_H
#define POLICY_WAITS_H

#include "peer/base/clock.h"
#include "peer/base/pressure.h"

#define WAITS_TOLD_EVERY (10 * VI_MIN) /* at most, so that no guest floods the history */
#define WAITS_BURST_MOST (30 * VI_SEC) /* for which holds that go on put their event off */

struct guest_holds {
    uint64_t count, ms;
};

/* It begins with all zeros. */
struct guest_waits {
    bool measured; /* the next three, between two recent reports */
    double held_pct, io_stall_pct, capped_kb_s;
    vi_time held_at; /* when a hold was last noticed; 0: never */

    struct pressure was;
    uint64_t was_ms;
    struct guest_holds untold;
    vi_time untold_since, tells_after;
};

/* Takes a report, which may be hostile or the same as before. `ms` is its `seq`. */
void guest_waits_measure(struct guest_waits *w, vi_time now, uint64_t ms,
                         const struct pressure *is);
/* True: an event is due, about the holds since the last one. */
bool guest_waits_take_holds(struct guest_waits *w, vi_time now, struct guest_holds *out);

#endif
