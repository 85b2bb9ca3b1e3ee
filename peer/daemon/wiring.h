/* Connects the daemon's folders where a lower one must call a higher one. */
#ifndef PEER_WIRING_H
#define PEER_WIRING_H

struct daemon;

/* Makes each folder's state, and hands it its hooks: the functions of higher folders that it may
 * call. Returns 0 or VI_ENOMEM. */
int wire(struct daemon *d);

#endif
