/* Stands between every test program and the cores of the policy, the moves and provisioning: after
 * each step a core is asked whether all holds that always must, and the program ends if it doesn't.
 * The Makefile names the functions (CHECKED). */
#include <stdio.h>
#include <stdlib.h>

#include "peer/daemon/provision/core.h"
#include "policy/policy.h"
#include "policy/turns/turns.h"
#include "tests/sim/engine/tools.h"
#include "tests/sim/invariants/invariants.h"

static void check(const char *broken)
{
    if (!broken)
        return;
    fprintf(stderr, "\nbroken invariant: %s\n", broken);
    abort();
}

STAND_IN(int, handovers_step, struct handovers *h, vi_time now, const struct handover_event *ev)
{
    int err = __real_handovers_step(h, now, ev);
    check(handovers_broken(h));
    return err;
}

STAND_IN(int, envmoves_step, struct envmoves *s, vi_time now, const struct envmove_event *ev)
{
    int err = __real_envmoves_step(s, now, ev);
    check(envmoves_broken(s));
    return err;
}

STAND_IN(void, policy_step, struct policy *p, vi_time now, const struct policy_event *ev)
{
    __real_policy_step(p, now, ev);
    check(policy_broken(p));
}

STAND_IN(void, turns_step, struct turns *s, vi_time now, const struct turns_event *ev)
{
    __real_turns_step(s, now, ev);
    check(turns_broken(s));
}

/* What begins a job, or brings a guest, is followed by a tick. */
STAND_IN(int, provision_asked, struct provision *m, vi_time now, const struct vi_id *from,
         const uint8_t *data, size_t len, uint8_t out[PROVISION_ANSWER_MAX])
{
    int result = __real_provision_asked(m, now, from, data, len, out);
    check(provision_broken(m));
    return result;
}

STAND_IN(void, provision_answered, struct provision *m, vi_time now, uint64_t token, int err,
         const uint8_t *data, size_t len)
{
    __real_provision_answered(m, now, token, err, data, len);
    check(provision_broken(m));
}

STAND_IN(void, provision_done, struct provision *m, vi_time now, const struct vi_id *guest,
         enum keeper_op op, int err, const char *why)
{
    __real_provision_done(m, now, guest, op, err, why);
    check(provision_broken(m));
}

STAND_IN(void, provision_tick, struct provision *m, vi_time now)
{
    __real_provision_tick(m, now);
    check(provision_broken(m));
}

STAND_IN(void, keeper_tick, struct keeper *k, vi_time now, vi_time wall)
{
    __real_keeper_tick(k, now, wall);
    check(keeper_broken(k));
}
