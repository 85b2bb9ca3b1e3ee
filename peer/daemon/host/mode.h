/* The mode that the domain has set for all of its hosts. */
#ifndef PEER_HOST_MODE_H
#define PEER_HOST_MODE_H

struct daemon;

/* NULL: each host has its own. */
const char *host_mode_of_domain(const struct daemon *d);

#endif
