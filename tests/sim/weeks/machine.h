/* The machines of a week: hosts of ../orders/, whose daemons and hypervisors the test looks into.
 *
 * The week is a task of the lab, so a function here may let time pass. */
#ifndef TESTS_SIM_MACHINE_H
#define TESTS_SIM_MACHINE_H

#include "peer/base/array.h"
#include "peer/daemon/core/daemon.h"
#include "tests/sim/orders/orders.h"
#include "xen/simulated/model.h"

#define MACHINES       5
#define MACHINE_PATH   (HOST_PATH + 16)
#define MACHINE_OUTPUT 4096

struct machine {
    struct host *host;
    unsigned n;
    const char *name;
    char dir[MACHINE_PATH];   /* its `state-dir` */
    struct daemon *d;         /* valid while machine_is_up() */
    struct sim_model *guests; /* NULL: its agent doesn't run */
    unsigned started;         /* how often its daemon has */
    int ended_with;           /* status of the last daemon that ended by itself */
};

extern struct machine machines[MACHINES];

/* Makes the machines, without power and without keys, in folders below `dir`. */
void machines_open(const char *dir);
/* Stops Violin on all machines. Returns false if it had to be killed on one. */
bool machines_close(void);

/* Powers the machine on if need be, and starts its daemon unless that runs. */
void machine_start(struct machine *m);
/* The machine's guests are gone afterwards. */
void machine_power_off(struct machine *m);
/* Does its daemon run, and answer commands? */
bool machine_is_up(const struct machine *m);
/* Returns NULL if the machine is off, or lacks this guest. */
const struct sim_guest *machine_guest(const struct machine *m, const struct vi_id *uuid);

/* Replaces the files of the folder `to` by those of `from`. No daemon may run in `to`. */
void machine_copy_disk(const char *from, const char *to);
void machine_wipe_disk(const char *dir);

/* Runs `violin WORDS` to its end, and returns true if it succeeds. `output` may be NULL. */
bool machine_violin(struct machine *m, char output[MACHINE_OUTPUT], const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* Does what `xl` would, by a command of xen/simulated/simulated.h. Returns true if it succeeds. */
bool machine_xl(struct machine *m, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* Called when a daemon starts a guest. The week defines it. */
void machine_starts_guest(const struct machine *m, const struct hv_description *guest);

#endif
