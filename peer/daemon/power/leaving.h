/* Decides what is done with each of Violin's guests while their host shuts down. Pure. */
#ifndef PEER_POWER_LEAVING_H
#define PEER_POWER_LEAVING_H

#include <stdbool.h>

#include "peer/base/clock.h"

/* The host is about to go off. The first half of the time is for migrations, and what is left of it
 * for guests that are saved or power off. */
struct leaving_time {
    vi_time since, until;
};

struct leaving_guest {
    bool migrating;
    bool hopeless; /* no other host takes it */
    bool running;
    bool saving; /* it is being saved */
    /* How long its save would take, behind those that are under way. 0: it can't be saved. */
    vi_time save_takes;
    /* It is the head of an environment that still has other guests here, which may need it while
     * they power off. */
    bool head;
    bool again;    /* it has powered off, and its on_poweroff has started it again */
    vi_time asked; /* when it was last asked to power off; 0: never */
};

enum leaving_step {
    LEAVING_WAIT,
    LEAVING_SAVE,
    LEAVING_POWER_OFF, /* ask it to power off */
    LEAVING_DESTROY
};

/* Until then guests wait for another host. */
vi_time leaving_half(const struct leaving_time *t);
enum leaving_step leaving_next(const struct leaving_time *t, vi_time now,
                               const struct leaving_guest *g);
/* Does the host wait for a guest that has powered off, and was last seen running at `ran`? Until
 * its domain is removed, its disks are open. But `on_poweroff = "preserve"` keeps a domain for
 * good. */
bool leaving_awaits_removal(const struct leaving_time *t, vi_time now, vi_time ran);

#endif
