/* Shares a full link among the environments whose heavy flows want it. Pure.
 *
 * The kernel's queue knows no environments, and gives more to one that has more flows. So an
 * environment that has lately sent more than another may put only little into that queue. Its other
 * frames wait in the fair queues (fair.h). What it may put there still fills the link, so a link
 * that nobody else uses isn't wasted. */
#ifndef OVERLAY_SHARES_H
#define OVERLAY_SHARES_H

#include <stddef.h>

#include "peer/base/clock.h"

#define SHARES_ENVS      32 /* a further one replaces the one that has been silent longest */
#define SHARES_HALF_LIFE (50 * VI_MSEC)
#define SHARES_ACTIVE    (100 * VI_MSEC) /* an environment that is silent for longer has no claim */
#define SHARES_LEAST     (64u << 10)     /* bytes that the kernel may always have */
/* A network interface reports late what it has sent, so a shorter queue isn't a full link. */
#define SHARES_QUEUE (2 * VI_MSEC)
#define SHARES_ANY   SIZE_MAX

/* Bytes, of which older ones count less. Set it to zero before use. */
struct recent {
    double bytes;
    vi_time at;
};
void recent_add(struct recent *u, vi_time now, size_t bytes);

struct shares { /* set it to zero before use */
    unsigned n;
    struct share {
        unsigned env;
        struct recent sent;
    } of[SHARES_ENVS];
};

/* The environment sends so many bytes. With 0 it only says that it has some to send. */
void shares_count(struct shares *s, vi_time now, unsigned env, size_t bytes);
/* Returns how many bytes the kernel may have for a peer when this environment adds to them, or
 * SHARES_ANY. `path` is what all environments have sent to that peer. */
size_t shares_allowance(const struct shares *s, vi_time now, unsigned env,
                        const struct recent *path);

#endif
