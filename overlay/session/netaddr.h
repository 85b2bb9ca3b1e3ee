/* Converts addresses between the mesh's form, the system's, and text. */
#ifndef PEER_NETADDR_H
#define PEER_NETADDR_H

#include <sys/socket.h>

#include "overlay/session/mesh.h"

/* Returns the length of what it wrote to `to`. */
socklen_t netaddr_to_sockaddr(const struct mesh_addr *a, struct sockaddr_storage *to);
/* `from` is a struct sockaddr of any family, or NULL. An IPv4-mapped IPv6 address becomes IPv4. If
 * it is neither, the family becomes 0. */
void netaddr_from_sockaddr(struct mesh_addr *a, const void *from);
/* Can only this machine itself reach it: 127.0.0.0/8 or ::1? */
bool netaddr_is_loopback(const struct mesh_addr *a);
/* Reads "host:port" or "[v6]:port". A name is looked up, which blocks until the name servers have
 * answered. Returns how many addresses `out` got, at most `most`, those of the loopback last; or
 * VI_EINVAL or VI_ENOTFOUND with a reason in `why`. */
int netaddr_lookup(struct mesh_addr *out, unsigned most, const char *text, char *why, size_t cap);
/* The first of these addresses. Returns 0 or the error. */
int netaddr_resolve(struct mesh_addr *a, const char *text, char *why, size_t cap);

#endif
