/* A machine's fence: the agent's own decisions on the machine's sim_model. It outlives the daemon.
 * This agent never hangs, so its watchdog only checks that it is never due. */
#include <assert.h>
#include <stdlib.h>

#include "peer/root/agent/tenures.h"
#include "tests/sim/machines/machine.h"

struct machine_fence {
    struct fencing host; /* first */
    struct machine *m;
    vi_time turn; /* the next one, by the engine's clock */
    struct tenures tenures;
};

static vi_time now(void *arg)
{
    const struct machine_fence *f = arg;
    return machine_boottime(f->m);
}

static int save(void *arg)
{
    (void)arg;
    return 0;
}

static int list_domains(struct fencing *host, struct fencing_domain out[FENCING_DOMAINS_MAX])
{
    return sim_model_domains(((struct machine_fence *)host)->m->guests, out);
}

static int set_paused(struct fencing *host, const struct fencing_domain *d, bool pause)
{
    struct machine *m = ((struct machine_fence *)host)->m;
    struct sim_guest *g = sim_model_find(m->guests, d->domid, &d->uuid);
    sim_model_advance(m->guests, world_now(m->all->w));
    (void)(pause ? sim_model_pause : sim_model_unpause)(m->guests, g);
    return 0;
}

static int set_watchdog(struct fencing *host, unsigned id, unsigned seconds)
{
    const struct tenures *t = &((struct machine_fence *)host)->tenures;
    assert(id ? !t->fires_by || now(host) < t->fires_by : seconds > 0);
    return 1;
}

static void turn(void *arg, struct world *w, uint64_t unused);

static void plan_turn(struct machine_fence *f)
{
    struct world *w = f->m->all->w;
    vi_time at = tenures_deadline(&f->tenures);
    f->turn = at == VI_NEVER ? at : world_now(w) + at - now(f);
    if (at != VI_NEVER)
        world_at(w, f->turn, turn, f->m, 0);
}

static void turn(void *arg, struct world *w, uint64_t unused)
{
    struct machine_fence *f = ((struct machine *)arg)->fence;
    (void)unused;
    if (!f || world_now(w) < f->turn)
        return;
    tenures_enforce(&f->tenures);
    plan_turn(f);
}

int machine_fence(struct machine *m, uint64_t life, const struct fence_tenure *list, unsigned n,
                  struct fence_facts *facts)
{
    if (!m->fence && !(m->fence = calloc(1, sizeof *m->fence)))
        return VI_ENOMEM;
    struct machine_fence *f = m->fence;
    f->host = (struct fencing){m->boot, list_domains, set_paused, set_watchdog};
    f->m = m;
    f->tenures.host = &f->host;
    f->tenures.now = now;
    f->tenures.save = save;
    f->tenures.arg = f;
    f->tenures.use_watchdog = true;
    int err = tenures_replace(&f->tenures, life, list, n);
    tenures_facts(&f->tenures, facts);
    plan_turn(f);
    return err;
}

bool machine_fence_allows(struct machine *m, const struct vi_id *guest, bool run)
{
    if (!m->fence)
        return true;
    if (!run)
        tenures_keep_paused(&m->fence->tenures, guest);
    else if (tenures_start(&m->fence->tenures, guest))
        tenures_started(&m->fence->tenures, guest);
    else
        return false;
    return true;
}
