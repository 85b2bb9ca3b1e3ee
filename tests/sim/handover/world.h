/* The handover of one guest between two simulated hosts (0 is the source), over a network that
 * loses. What a fault does is done here, and what may come of it is noted when it strikes: `gone`
 * and `may_be_gone` below. */
#ifndef TESTS_SIM_HANDOVER_WORLD_H
#define TESTS_SIM_HANDOVER_WORLD_H

#include "tests/sim/host/host.h"

enum hw_fault {
    HW_NONE,
    HW_CRASH_S,
    HW_CRASH_D,
    HW_REBOOT_S,
    HW_REBOOT_D,
    HW_CUT,
    HW_CUT_FOR_GOOD,
    HW_DISK_S,
    HW_DISK_D,
    HW_XL_DESTROY_S,
    HW_XL_DESTROY_D,
    HW_XL_REBOOT_S,
    HW_XL_REBOOT_D,
    HW_XL_SHUTDOWN_S,
    HW_XL_SHUTDOWN_D,
    HW_PANIC_S,
    HW_PANIC_D,
    HW_XL_RENAME_S,
    HW_XL_RENAME_D,
    HW_CANCEL_S,
    HW_CANCEL_D,
    HW_FAULTS_DISKLESS, /* those before strike every guest, those after one whose disk moves with it
                         */
    HW_DISKS_CUT = HW_FAULTS_DISKLESS,
    HW_DISKS_STALL,
    HW_STORAGE_D,
    HW_FAULTS
};
extern const char *const hw_fault_names[HW_FAULTS];

#define HW_NAME    "g"
#define HW_RENAMED "g--migratedaway" /* by an operator */

/* A reboot or a shutdown is a request in xenstore: a guest that is paused or suspended takes it
 * once it runs. */
enum hw_request { HW_NOTHING, HW_REBOOT, HW_SHUTDOWN };

/* What is known of the guest at one host, beside its copy there. */
struct hw_host {
    char name[32];
    bool rebuilding;  /* `xl reboot`'s old domain has gone, its new one comes */
    bool has_devices; /* that a restore has added */
    enum hw_request request;
    bool moved, go, complete, owned; /* go: on the source's disk; the rest: on the destination's */
};

struct hw {
    struct site site;
    struct hw_host h[2];
    vi_time cut_until;
    bool gone;        /* somebody ended the guest: no copy may run in the end */
    bool cancelled;   /* while it could still be: the guest must not move */
    bool mended;      /* the destination can unpause the guest again */
    bool may_be_gone; /* a host died with what may have been the only copy */
};
extern struct hw *hw;
extern const struct vi_id hw_older;
/* What is asked of the worlds begun from now on. states: called with every STATE effect; NULL:
 * nobody is. refuses: the destination admits nobody. disk: the guest has one that moves with it;
 * back: to a host that has an old copy of it; stale: one too old. stuck: the destination can't
 * unpause it. large: its offer is the largest that there can be, and comes in parts. echoes:
 * every message comes once more, a little later. */
struct hw_options {
    void (*states)(const struct handover_effect *fx);
    bool refuses, disk, back, stale, stuck, large, echoes;
};
extern struct hw_options hw_options;

/* From the start: the guest runs at host 0 and is told to move to host 1. older: an earlier move of
 * it, to a host that never answered, is still in the journal, as hw_older. The caller closes
 * hw->site. */
void hw_begin(uint64_t seed, bool older, unsigned a, enum hw_fault fa, unsigned b,
              enum hw_fault fb);
/* The case fails if this is so. */
void hw_never(bool is, const char *what);
struct simhost *hw_host(int n);
enum copy_state hw_state(int n);
unsigned hw_running(void);
int hw_runs_at(void); /* -1: nowhere */

#endif
