/* Connects to the VNC server of a guest's device model. */
#ifndef XEN_LIBXL_VNC_H
#define XEN_LIBXL_VNC_H

#include <stddef.h>
#include <sys/types.h>

/* A guest can write the port and the address that xenstore has. So this connects only to a TCP
 * socket at which that process itself listens with this port, wherever that is on this host.
 * Returns a socket that may still be connecting, or a vi_err with a sentence in why. */
int vnc_connect(pid_t device_model, int port, char *why, size_t cap);

#endif
