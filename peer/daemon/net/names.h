/* The addresses of host names. Each name is looked up in a thread of its own, because a name server
 * may take half a minute to say nothing.
 *
 * Whoever needs a name's addresses asks for them again and again, once a second, and gets what is
 * known. While somebody asks, the name is looked up anew at growing intervals: it may have other
 * addresses by now. */
#ifndef PEER_NAMES_H
#define PEER_NAMES_H

#include "overlay/overlay.h"

#define NAMES_TEXT      256 /* bytes of "host:port", with the NUL */
#define NAMES_ADDRESSES 8   /* of one name; further ones are ignored */

/* As netaddr_lookup(). It runs in any thread. */
typedef int names_lookup(struct mesh_addr *out, unsigned most, const char *text, char *why,
                         size_t cap);

struct names;
/* wake: an eventfd to which each thread writes when it has finished; it stays the caller's. */
struct names *names_new(names_lookup *lookup, int wake);
/* Doesn't wait for the threads: they end by themselves, or with the process. */
void names_free(struct names *n);

/* Returns how many addresses of "host:port" are known, and writes them to `out`. If there are none,
 * *why is NULL while the first lookup runs, and then says why it failed; it is valid until the next
 * call. An address in digits is known at once. */
unsigned names_find(struct names *n, vi_time now, const char *text,
                    struct mesh_addr out[NAMES_ADDRESSES], const char **why);

#endif
