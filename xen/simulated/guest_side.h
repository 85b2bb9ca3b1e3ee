/* What a simulated guest does at its console and its screen. Each function serves a blocking socket
 * until that ends. */
#ifndef XEN_SIMULATED_GUEST_SIDE_H
#define XEN_SIMULATED_GUEST_SIDE_H

#include <stdint.h>

/* Greets, echoes, and answers each line. `seq N` prints the numbers up to N. */
void sim_serve_console(int fd, const char *name, uint32_t domid);
/* A VNC server (RFC 6143, version 3.3) without a password. Its picture has one colour, and its
 * title is the guest's name. */
void sim_serve_screen(int fd, const char *name);

#endif
