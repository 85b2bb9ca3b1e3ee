/* Decides how much memory a guest gets when it is started again, and whether its balloon is at
 * rest. Pure.
 *
 * Xen knows only a guest's present memory target. Linux needs more memory while it boots than
 * later, for its own image, its initramfs, and page tables for the guest's maximum, so it often
 * can't boot with what a balloon has left. Therefore the memory that a guest was configured with is
 * kept in xenstore, and the guest starts with that. */
#ifndef XEN_GUEST_MEMORY_H
#define XEN_GUEST_MEMORY_H

#include <stdbool.h>

#include "peer/base/clock.h"

/* What is kept for one guest. */
struct guest_memory {
    uint32_t domid;     /* the domain that this was last true for */
    uint64_t boot_kb;   /* memory that the guest was configured with */
    uint64_t target_kb; /* its balloon target when Violin last looked */
};

#define GUEST_MEMORY_TEXT 64
void guest_memory_format(const struct guest_memory *m, char out[GUEST_MEMORY_TEXT]);
/* 0, or VI_EPROTO. text may be NULL. */
int guest_memory_parse(struct guest_memory *m, const char *text);

/* Reads exactly n numbers up to 2^40, with one space between them. text may be NULL. */
bool guest_numbers_parse(const char *text, uint64_t *v, unsigned n);
/* Parses two numbers with a space between them, the form of other notes about a guest. Returns 0,
 * or VI_EPROTO with both numbers 0. text may be NULL. */
int guest_pair_parse(const char *text, uint64_t *a, uint64_t *b);

/* The guest has a new domain that we didn't make, configured with `kb`. Did somebody start it again
 * with the size that its balloon had, as xl's own monitor does? If not, it has a new configuration.
 * libxl keeps back 1 MiB of an HVM guest's memory, which is allowed for. */
bool guest_memory_started_small(const struct guest_memory *m, uint64_t kb);

/* What is known of a guest that is to be started again. */
struct start_memory {
    uint64_t boot_kb; /* memory that it was configured with; 0: not known */
    uint64_t max_kb;
    uint64_t last_kb; /* its target when it ended */
    bool reports;     /* it sent a report before it ended */
    bool died_young;  /* it was started with last_kb, and ended soon and before its first report */
};

/* Memory that the guest should start with, if the host has room. */
uint64_t guest_start_wants(const struct start_memory *g);
/* Memory that the guest starts with if the host has free_kb.
 *
 * With `patient` the result is 0, which means to wait, if that is less than the guest should have:
 * the memory of its last domain may still be on its way back to the host. Without `patient` the
 * result is never less than the guest had last, even if the host seems to have a little too little,
 * because the hypervisor can often make the guest nevertheless. `refused`: the hypervisor couldn't
 * make the guest with more. */
uint64_t guest_start_with(const struct start_memory *g, uint64_t free_kb, bool patient,
                          bool refused);

/* A balloon is at rest if the guest's memory has equalled its target, without a change, for
 * BALLOON_REST. */
#define BALLOON_REST (3 * VI_SEC)
/* After this time without a change it counts as at rest in any case, because some guests can't give
 * back what they should, and some have no balloon. */
#define BALLOON_DEAF (15 * VI_SEC)
/* KiB by which the memory of a guest at rest may differ from its target. Some pages don't belong to
 * the balloon, and libxl tolerates the same difference. */
#define BALLOON_NEAR 1024
/* To stop a balloon, its target is set this many KiB below what the guest has. When the guest has
 * come down to that, it has noticed the new target, and Xen gives it nothing more. */
#define BALLOON_STOP (2 * BALLOON_NEAR)

struct balloon_watch {
    uint64_t kb;
    vi_time since; /* when the guest's memory became kb; 0: not known yet */
};
void balloon_seen(struct balloon_watch *b, vi_time now, uint64_t kb);
bool balloon_at_rest(const struct balloon_watch *b, vi_time now, uint64_t target_kb);
/* The target that stops the balloon of a guest that has kb. */
uint64_t balloon_stop(uint64_t kb);
/* Has a balloon with this target nothing more to do? */
bool balloon_arrived(uint64_t kb, uint64_t target_kb);

#endif
