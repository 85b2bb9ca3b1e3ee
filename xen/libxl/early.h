/* Keeps work out of a migrating guest's downtime. */
#ifndef XEN_LIBXL_EARLY_H
#define XEN_LIBXL_EARLY_H

#include "xen/libxl/internal.h"

/* ---- early.c: the devices of a restore, in the order of the calls */
/* Takes those out of op->config that can be added early. `pipe` is the end of libxl's pipe that
 * the stream checker writes to. Returns the checker's gate, which the caller closes, or -1. */
int backend_early_choose(struct backend_op *op, int pipe);
/* libxl has made the domain. `then` runs when the disks' hotplug scripts have ended, and again
 * after those of the interfaces. */
void backend_early_add(struct backend_op *op, uint32_t domid, backend_step *then);
/* Adds the interfaces if it is their turn. True: scripts are under way, so `then` will run again.
 */
bool backend_early_continue(struct backend_op *op);
/* The kind of device that could not be added, or NULL. */
const char *backend_early_failure(const struct backend_op *op);
/* libxl has restored the guest. Completes its stored configuration, and scans the domains. */
bool backend_early_finish(struct backend_op *op);
void backend_early_free(struct backend_op *op);

/* ---- early_taps.c: emulated network interfaces */
/* Makes the TAP that the device model will open, and adds to that program's arguments. */
bool backend_tap_make(struct backend *lx, uint32_t domid, const libxl_device_nic *nic,
                      libxl_string_list *arguments);
/* Removes those whose domains are gone. */
void backend_taps_sweep(struct backend *lx);

/* ---- downtime.c */
/* For some seconds, no configuration is read again merely because of its age. */
void backend_downtime_begins(struct backend *lx);
/* A restored guest has been unpaused. Runs `then` when it has reconnected its devices. */
void backend_reconnected_then(struct backend_op *op, backend_step *then);

#endif
