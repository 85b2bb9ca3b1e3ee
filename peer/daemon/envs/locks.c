/* See locks.h. */
#include "peer/daemon/envs/locks.h"

#include <string.h>

#include "peer/base/fail.h"
#include "peer/daemon/envs/internal.h"
#include "peer/daemon/envs/lookup.h"
#include "peer/daemon/envs/named.h"

bool envs_is_locked(const struct env *e)
{
    return e->migration.lock % 2 == 1;
}

/* After the end of a federation, nobody could unlock the other domain's environment here. */
static int check_env(struct daemon *d, const struct env *e, char *why, size_t cap)
{
    if (!e || !envs_is_locked(e))
        return 0;

    bool is_own = !strcmp(e->def.home, d->me.cert.domain);
    if (!is_own && !d->envs->hooks->foreign.known(d, e->def.home))
        return 0;
    return vi_fail(VI_EREFUSED, why, cap, LOCKED_REFUSAL, e->def.name, "env", e->def.name);
}

int envs_check_guest_lock(struct daemon *d, const struct vi_id *guest, char *why, size_t cap)
{
    struct found_guest g;
    if (!host_find_by_id(d, guest, &g) || (g.kept && g.kept->is.want == WANT_REMOVE))
        return 0;

    if (g.kept && g.kept->settings.locked)
        return vi_fail(VI_EREFUSED, why, cap, LOCKED_REFUSAL, g.name, "guest",
                       GUEST_TYPED(d, guest, g.name));
    return check_env(d, envs_of_found(d, &g), why, cap);
}

int envs_check_locks(struct daemon *d, const struct vi_id *env, char *why, size_t cap)
{
    const struct env *e = envs_by_id(d, env);
    struct found_guest g;
    int err = check_env(d, e, why, cap);

    for (unsigned pos = 0; e && !err && envs_find_guest(d, e, &pos, &g);)
        err = envs_check_guest_lock(d, &g.uuid, why, cap);
    return err;
}

static void set_lock(struct daemon *d, struct rpc_call *call, bool locked)
{
    struct env *e = envs_named(d, call);
    char why[300] = "";
    if (!e)
        return;

    /* By the clock, so that the later of two commands counts if hosts haven't heard each other. */
    struct env_migration m = e->migration;
    uint64_t now = (uint64_t)(vi_clock_wall() / VI_MSEC), next = m.lock / 2 + 1;
    m.lock = 2 * (now > next ? now : next) + locked;
    if (rpc_failed(call, envs_set_migration(d, e, &m, 0, why, sizeof why), why))
        return;

    struct vi_writer *w = rpc_begin_map(call);
    put_text(w, "name", e->def.name);
    put_bool(w, "locked", locked);
    rpc_end(call);
}

void envs_do_lock(struct daemon *d, struct rpc_call *call)
{
    set_lock(d, call, true);
}

void envs_do_unlock(struct daemon *d, struct rpc_call *call)
{
    set_lock(d, call, false);
}
