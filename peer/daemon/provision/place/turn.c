/* Connects the jobs that wait (core_turn.c) with the domain's queue. The core knows other domains
 * by their names, and the queue by their keys. */
#include "peer/daemon/provision/internal.h"

#include <stdio.h>

#include "peer/daemon/queue/queue.h"

bool provision_is_job(void *daemon, const struct vi_id *env)
{
    const struct env *e = envs_by_id(daemon, env);

    return e && e->migration.run_time_s;
}

void provision_wish(void *daemon, const struct vi_id *env, const struct turn_request *r,
                    const char *domain)
{
    struct turn_request with_key = *r;

    if (domain[0])
        federation_domain_key(&with_key.domain, domain);
    queue_wish(daemon, env, &with_key);
}

/* A domain that isn't allowed any more gets no name, so the nodes are made at home. */
void provision_verdict(void *daemon, const struct vi_id *env, struct provision_verdict *out)
{
    const struct env *e = envs_by_id(daemon, env);
    struct vi_id key;

    queue_verdict(daemon, env, &out->is);
    out->why = out->is.why == TURN_WHY_NONE ? "" : queue_why(out->is.why);
    out->domain[0] = '\0';
    for (unsigned i = 0; e && !vi_id_is_zero(&out->is.domain) && i < e->def.n_allowed; i++) {
        federation_domain_key(&key, e->def.allowed[i]);
        if (vi_id_equal(&key, &out->is.domain))
            snprintf(out->domain, sizeof out->domain, "%s", e->def.allowed[i]);
    }
}

vi_time provision_wall(void *daemon)
{
    (void)daemon;
    return vi_clock_wall();
}
