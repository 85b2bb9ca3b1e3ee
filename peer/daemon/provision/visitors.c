/* Answers the jobs of another domain, which list, start, stop and remove its guests here. */
#include "peer/daemon/provision/internal.h"

#include "peer/base/fail.h"
#include "peer/daemon/core/audit.h"
#include "peer/daemon/envmove/quota.h"
#include "peer/daemon/federation/visitors.h"
#include "peer/daemon/provision/core_internal.h"

static const char *method_of(const struct provision_question *q)
{
    if (q->ask != PROVISION_ASK_SET)
        return q->ask == PROVISION_ASK_LIST ? "env.look" : "env.make";

    switch (q->want) {
    case WANT_RUN: return "env.start";
    case WANT_STOP:
    case WANT_KILL: return "env.stop";
    case WANT_REMOVE: return "env.remove";
    default: return "";
    }
}

/* Returns 0, CALL_LATER, or an error with why. */
static int judge(struct daemon *d, const struct vi_id *from, const struct provision_question *q,
                 char why[PROVISION_WHY])
{
    const struct env *e = envs_by_id(d, &q->env);
    const struct kept_guest *g = keeper_kept(d->keeper, &q->guest, ORIGIN_MADE);
    int err = visit_judge(d, from, visit_rule_of(method_of(q)), why, PROVISION_WHY);
    if (err || q->ask == PROVISION_ASK_LIST)
        return err;

    if (g ? visitor_env(d, &q->guest) != e
          : provision_making(d->provision->core, &q->guest) != NULL)
        return vi_fail(VI_EAUTH, why, PROVISION_WHY, "it is no guest of %s", e->def.name);
    return g && q->want == WANT_RUN ? quotas_may_start(d, &q->guest, why, PROVISION_WHY) : 0;
}

int provision_answer_home(struct daemon *d, const struct vi_id *from, const uint8_t *body,
                          size_t len, uint8_t *out)
{
    struct provision_answer refusal = {.state = GUEST_REFUSED};
    struct provision_question q;
    if (provision_question_decode(&q, body, len))
        return VI_EPROTO;
    if (!visit_from_home(d, from, envs_by_id(d, &q.env)))
        return VI_EAUTH;

    int err = judge(d, from, &q, refusal.why);
    if (err == CALL_LATER)
        return err;

    const char *guest = NULL,
               *change = provision_would_change(d->provision->core, body, len, &guest);
    if (change || err)
        audit_peer(d, from, change ? change : method_of(&q), guest, err);
    if (!err)
        return provision_asked(d->provision->core, daemon_now(), from, body, len, out);
    return provision_answer_encode(&refusal, out, PROVISION_ANSWER_MAX);
}
