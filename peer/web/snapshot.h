/* What the peer knows, asked at most every SNAPSHOT_FRESH seconds however many browsers wait for
 * it, and not at all while nobody does. Each question has a thread and an age of its own, so one
 * that waits for a silent host holds up no other. */
#ifndef PEER_WEB_SNAPSHOT_H
#define PEER_WEB_SNAPSHOT_H

#include <stddef.h>

#define SNAPSHOT_FRESH 2 /* seconds */

enum snapshot_part {
    SNAPSHOT_NOW,     /* JSON: the present, and the migrations and jobs of the last minutes */
    SNAPSHOT_DAY,     /* JSON: the past day and the guests' details, up to a minute old */
    SNAPSHOT_METRICS, /* Prometheus' text format */
    SNAPSHOT_PARTS
};

struct snapshot;
/* socket: path of the peer's control socket, which must stay. NULL: no memory, or no thread. */
struct snapshot *snapshot_new(const char *socket);
/* Renews the answers that are due, and waits for those that usually come at once. Returns a text
 * with the latest ones, which the caller frees. NULL: there is no memory, or the peer takes too
 * long. */
char *snapshot_get(struct snapshot *s, enum snapshot_part part, size_t *len);

#endif
