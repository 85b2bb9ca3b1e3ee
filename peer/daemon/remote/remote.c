/* The folder's life, and the right to change something on another host. */
#include "peer/daemon/remote/internal.h"

#include <stdio.h>
#include <stdlib.h>

#include "peer/base/fail.h"
#include "peer/daemon/core/rpc_check.h"

#define SWEEP_EVERY (5 * VI_SEC)

bool remote_may_operate(const struct daemon *d, const uint8_t key[CERT_KEY])
{
    return caps_operate(keyring_caps(d->keyring, key, vi_clock_wall()));
}

void remote_say_no_right(const char *host, char *out, size_t cap)
{
    snprintf(out, cap,
             "%s may look at other hosts, but not change them. To allow it, use `violin delegate "
             "%s operate` on the host with the authority's key; add the capabilities that it has, "
             "which `violin cert` shows",
             host, host);
}

int remote_open(struct daemon *d, char *why, size_t cap)
{
    rpc_calls_are_checked_by(remote_check_namesake);
    rpc_requests_are_followed_by(remote_follow);

    d->remote = calloc(1, sizeof *d->remote);
    if (!d->remote)
        return vi_fail(VI_ENOMEM, why, cap, "out of memory");

    vi_rng_id(&d->rng, &d->remote->run);
    TAILQ_INIT(&d->remote->followed);
    return 0;
}

void remote_free(struct daemon *d)
{
    if (!d->remote)
        return;

    remote_follow_end(d);
    remote_tunnels_free(d);
    outcomes_sweep(&d->remote->outcomes, VI_NEVER);
    free(d->remote);
}

void remote_turn(struct daemon *d, vi_time now)
{
    remote_follow_turn(d);
    remote_calls_turn(d, now);
    remote_tunnels_turn(d, now);
    seen_turn(d, now);
    if (now < d->remote->next_sweep)
        return;

    d->remote->next_sweep = now + SWEEP_EVERY;
    outcomes_sweep(&d->remote->outcomes, now);
}
