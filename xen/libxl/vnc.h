/* Connects to the VNC server of a guest's device model. */
#ifndef XEN_LIBXL_VNC_H
#define XEN_LIBXL_VNC_H

#include <stddef.h>
#include <sys/types.h>

/* The path of a screen's UNIX socket goes on with the guest's UUID. Only root can use it, like
 * libxl's own sockets in that directory. */
#define VNC_SOCKETS "/var/run/xen/violin-screen-"

/* A guest can write the port and the address that xenstore has. So this connects only to a socket
 * at which that process itself listens: with this TCP port, wherever that is on this host, or at a
 * path that begins with `path`. Returns a socket that may still be connecting, or a vi_err with a
 * sentence in why. */
int vnc_connect(pid_t device_model, int port, const char *path, char *why, size_t cap);

#endif
