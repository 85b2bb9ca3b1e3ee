/* What other folders tell pins.c. host.h has host_pinned(). */
#ifndef PEER_HOST_PINS_H
#define PEER_HOST_PINS_H

struct daemon;

/* The host shuts down. Lifts the pins that would cost a guest its power. */
void host_pins_shut_down(struct daemon *d);

#endif
