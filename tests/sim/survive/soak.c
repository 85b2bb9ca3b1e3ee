/* A large domain on bad lines, in which no host dies: no guest may be taken over. */
#include <stdio.h>

#include "tests/sim/survive/play.h"

#define LOSS       0.1
#define SPELL      (10 * VI_SEC) /* for so long one host's line is much worse */
#define SPELL_LOSS 0.3           /* more, each way */
#define OUTAGE     (4 * VI_SEC)  /* and another host's is cut */

static void bad_spell(struct sv_world *w)
{
    unsigned lossy = vi_rng_below(w->rng, SV_HOSTS), g = vi_rng_below(w->rng, SV_GUESTS);
    struct sv_host *cut = &w->host[vi_rng_below(w->rng, SV_HOSTS)], *from = w->guest[g].at;
    world_node_loss(w->engine, lossy, SPELL_LOSS, SPELL_LOSS);
    sv_migrate(from, g, &w->host[vi_rng_below(w->rng, SV_HOSTS)]);
    sv_touch(from);
    sv_strike(cut, SV_CUT);
    sv_run(w, OUTAGE);
    sv_mend(cut, SV_CUT);
    sv_run(w, SPELL - OUTAGE);
    world_node_loss(w->engine, lossy, 0, 0);
}

bool sv_soak(unsigned seed, unsigned minutes)
{
    struct sv_world *w = sv_new(seed, SV_HOSTS, SV_GUESTS, true);
    unsigned restarts = 0, pauses = 0, looks = 0, held = 0;
    bool good;
    w->lives_apart = true;
    *world_net(w->engine) = (struct world_net){VI_MSEC, 80 * VI_MSEC, LOSS, 0.02, 0.02, VI_SEC, 0};
    for (unsigned g = 0; g < SV_GUESTS; g++) {
        sv_apply(&w->host[g % SV_HOSTS]);
        w->guest[g].wanted = true;
        sv_create(&w->host[g % SV_HOSTS], g, g < SV_HOSTS);
    }
    sv_run(w, 2 * SPELL);
    for (vi_time t = 0; t < minutes * VI_MIN; t += SPELL) {
        bad_spell(w);
        for (unsigned g = 0; g < SV_GUESTS; g++, looks++)
            held += sv_is_protected(w, g);
    }
    for (unsigned g = 0; g < SV_GUESTS; g++) {
        restarts += w->guest[g].starts - 1;
        pauses += w->guest[g].pauses;
    }
    good = !w->broken[0] && !restarts && !w->resets && held > looks * 0.9;
    printf("soak%s: %d hosts, %d guests, %u minutes, %.0f %% loss: %u takeovers, %u pauses, "
           "%u resets; protected %.1f %% of the time; %.1f datagrams a second and host %s\n",
           good ? "" : " fails", SV_HOSTS, SV_GUESTS, minutes, 100 * LOSS, restarts, pauses,
           w->resets, 100.0 * held / looks,
           (double)w->datagrams * VI_SEC / (double)sv_now(w) / SV_HOSTS, w->broken);
    sv_free(w);
    return good;
}
