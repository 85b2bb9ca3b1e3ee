/* The door between the two units under systemd: violin-agent.service runs the supervisor with the
 * agent, and violin.service the peer child, which systemd can confine by itself. The peer child
 * connects to the supervisor's socket, and gets its link to the agent there. */
#ifndef PEER_SUPERVISOR_DOOR_H
#define PEER_SUPERVISOR_DOOR_H

#include <uv.h>

struct door;

/* Somebody who may be the peer child has connected. fd belongs to the callee. */
typedef void door_on_peer(void *arg, int fd);

/* Listens in run_dir. NULL, with the reason logged, if that fails. */
struct door *door_open(uv_loop_t *loop, const char *run_dir, door_on_peer *on_peer, void *arg);
void door_close(struct door *d); /* d may be NULL */

#endif
