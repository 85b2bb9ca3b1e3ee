/* The agent: the process that keeps root. It owns the hypervisor, the bridges and the TAPs, and
 * carries out the peer's requests. It checks each request as if an enemy had sent it:
 *   - It touches only guests that it has itself seen on a bridge vi-* or on a declared one, and
 *     never domain 0. A guest that it has suspended or restored may always be finished with.
 *   - Numbers must be within bounds. At most 16 streams run at once. Beyond 1,000 requests a
 *     second, or 512 at once, the peer's link isn't read.
 *   - A guest is received only into environments whose bridge is open.
 *   - A disk must be known to the agent and in the right state. Only devices and files in the
 *     folders of `disk-adopt` can be adopted.
 *   - Streams must be sockets.
 *
 * When the peer vanishes, the agent ends the streams and leaves the guests as they are, until
 * their tenures end (fence.md). */
#ifndef PEER_AGENT_H
#define PEER_AGENT_H

#include <stdbool.h>

#include "xen/allowed.h"

struct agent_options {
    const char *run_dir;       /* must exist; holds agent.lock */
    const char *hypervisor;    /* "libxl", "simulated" or "none" */
    const char *simulated_dir; /* for `simulated`: its folder, made if missing */
    /* for `simulated`: network namespace for migrating guests' interfaces; NULL: none */
    const char *simulated_limbo;
    /* The bridge for interfaces that lead out of the environment, of guests that are made here.
     * NULL: none. */
    const char *outside_bridge;
    const struct allowed *allowed; /* at the start */
    const char *config_file;       /* from which that is read again; NULL: it never changes */
    /* Folder of the guests' disks. NULL: `disks` in state_dir, or in simulated_dir for
     * `simulated`. */
    const char *disk_folder;
    /* The peer's user. With `libxl`, the stream check runs as it, or as `nobody` if it is NULL. */
    const char *user;
    /* For `libxl`: the agent's own folder, which the peer can't write. NULL: the configurations of
     * rebooting guests are not kept. */
    const char *state_dir;
    bool no_watchdog; /* the fence only pauses guests, and never has the host reset */
    /* Shell commands that put this host to sleep, and wake another one. NULL: that is refused. */
    const char *power_off, *power_on;
    bool arms_card; /* a network card may be made to listen for Wake-on-LAN */
    int control_fd; /* the supervisor's control channel (AGENT_CONTROL_FD) */
};

/* Runs `violin agent` until the control channel ends or SIGTERM comes. Returns the exit status: 0,
 * 75 if another agent has the lock (try again later), or 78 if the configuration can't work. */
int agent_main(const struct agent_options *o);

#endif
