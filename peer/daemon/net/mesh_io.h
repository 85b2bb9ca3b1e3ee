/* Runs the mesh core, which makes the encrypted sessions, on real UDP sockets. */
#ifndef PEER_MESH_IO_H
#define PEER_MESH_IO_H

#include <uv.h>

#include "overlay/overlay.h"
#include "peer/daemon/net/echo.h"
#include "peer/daemon/net/twin.h"

#define MESH_CHANNEL_GOSSIP     1
#define MESH_CHANNEL_SWITCH     2
#define MESH_CHANNEL_HANDOVER   3
#define MESH_CHANNEL_CALL       4
#define MESH_CHANNEL_FEDERATION 7 /* the gossip between the domains' representatives */
#define MESH_CHANNEL_ENVMOVE    8
#define MESH_CHANNEL_SURVIVE    9 /* protected guests */

/* All of these are called from mesh_io_pump() or mesh_io_drain(), never from within a send. */
struct mesh_io_hooks {
    void *arg;
    void (*deliver)(void *arg, const struct vi_id *from, unsigned channel, const uint8_t *data,
                    size_t len);
    void (*up)(void *arg, const struct vi_id *peer, const struct cert *cert,
               const struct mesh_addr *addr);
    void (*down)(void *arg, const struct vi_id *peer, enum mesh_down why, int err);
    void (*keys)(void *arg, const struct mesh_keys *keys);
    /* A host wants to join with a token. */
    void (*admission)(void *arg, const struct mesh_effect *request);
    /* Another host has sent the bytes that it was asked for: echo.h. */
    void (*echo)(void *arg, const uint8_t nonce[ECHO_NONCE]);
    /* A machine with this host's keys has sent this: twin.h. */
    void (*twin)(void *arg, const struct mesh_addr *from, const uint8_t *data, size_t len);
    /* A data packet came through a relay, or joined to others; the data path takes it. */
    void (*data)(void *arg, const uint8_t *data, size_t len);
};

struct mesh_io;

/* fd and first are bound, non-blocking UDP sockets that stay the caller's. Messages from peers
 * without a session arrive at `first`, and only a few of them are read per turn, so that a
 * flood of them leaves time for everything else. cfg is mesh_new()'s. Returns NULL if there is
 * no memory. */
struct mesh_io *mesh_io_open(uv_loop_t *loop, int fd, int first, const struct mesh_config *cfg,
                             struct vi_rng *rng, const struct mesh_io_hooks *hooks);
/* The kernel may join datagrams for both sockets, as it does for the data path's. Otherwise it
 * would join none of a host whose datagrams it looks up here before they are sorted: see udp.h. */
void mesh_io_joined(struct mesh_io *m);
/* Frees m when the loop has closed its handles, in one of its next iterations. */
void mesh_io_close(struct mesh_io *m);

struct mesh *mesh_io_core(struct mesh_io *m);
/* Reads what waits at the sessions' socket, up to a bound. The caller does this before timers run,
 * so that no peer is held dead while its answer waits here. */
void mesh_io_drain(struct mesh_io *m);
/* Runs the core's timers that are due, sends its datagrams, and calls the hooks. */
void mesh_io_pump(struct mesh_io *m, vi_time now);
vi_time mesh_io_deadline(const struct mesh_io *m);

/* Sends a control message. VI_ENOTFOUND: the mesh doesn't know the peer yet. */
int mesh_io_send(struct mesh_io *m, const struct vi_id *to, unsigned channel, const void *data,
                 size_t len);
/* Tells the mesh a peer's static key x and its address. Either may be NULL if it is known. */
int mesh_io_connect(struct mesh_io *m, const struct vi_id *peer, const uint8_t *x,
                    const struct mesh_addr *addr);
/* From now on nothing is sent, and of what arrives the mesh gets nothing; hooks.twin does. */
void mesh_io_mute(struct mesh_io *m);
/* Sends an echo: echo.h. */
void mesh_io_echo(struct mesh_io *m, const struct mesh_addr *to, const uint8_t nonce[ECHO_NONCE]);
void mesh_io_forget(struct mesh_io *m, const struct vi_id *peer);
/* The same for a peer that is still trusted. If it uses the session, it is told to make a new one.
 */
void mesh_io_release(struct mesh_io *m, const struct vi_id *peer);
/* Takes a datagram that arrived at the data path's sockets and isn't for it. */
void mesh_io_datagram(struct mesh_io *m, const struct mesh_addr *from, const void *data,
                      size_t len);

#endif
