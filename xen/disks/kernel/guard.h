/* A thread that looks at a disk's mirrors at once when the kernel reports an event, or the stream
 * to the other host ends. The copy's own thread may be waiting for a disk or for the line then. */
#ifndef XEN_DISK_GUARD_H
#define XEN_DISK_GUARD_H

#include <stdbool.h>

struct guard;

/* `look` is called for the events of other devices, too, and once a second. stream_ended stays
 * true once it was. NULL: no thread or descriptor is left. */
struct guard *guard_start(int stream, void (*look)(void *arg, bool stream_ended), void *arg);
/* Waits until `look` has returned. g may be NULL. */
void guard_stop(struct guard *g);

#endif
