/* Bulk streams over TCP. They carry a guest's memory, for example, from a local descriptor to a
 * descriptor on another host, encrypted, and no faster than the slower side.
 *
 * They use TCP on the same port number as UDP. A stream's first record is its purpose. The
 * accepting side provides a descriptor for it, or refuses. At most a few MiB wait on each side:
 * while the connection is full, nothing is read from the descriptor, and while the descriptor is
 * full, nothing is read from the connection. */
#ifndef OVERLAY_BULK_H
#define OVERLAY_BULK_H

#include <uv.h>

#include "overlay/bulk/stream.h"
#include "overlay/pack/packer.h"
#include "overlay/pack/unpacker.h"

#define BULK_STREAMS_MAX 64
#define BULK_LASTING_MAX 192 /* further incoming streams, for those that stay open for good */
#define BULK_SILENCE     (60 * VI_SEC) /* a stream is given up if nothing has moved for this long */
#define BULK_SILENCE_MAX (35 * VI_MIN) /* the same at a relay, which can't tell streams apart */
#define BULK_HANDSHAKE   (10 * VI_SEC)

/* If the sender can't connect, the receiver connects to it. If that fails too, both connect to a
 * relay, which passes on what it can't read. Such a connection begins with a hello, and then the
 * stream follows.
 *
 *   "Violin\1" 7 bytes, kind 1, token 16
 *
 * The sender has made the token and told it to the others through the mesh. A stream without a
 * hello begins with the length of its first message, which is never as large as these bytes. */
#define BULK_TOKEN       16
#define BULK_HELLO       24
#define BULK_SPLICES_MAX 64
/* within this time both ends must have connected to the relay */
#define BULK_MEET (20 * VI_SEC)
enum bulk_hello { BULK_REVERSE = 1, BULK_JOIN = 2 };
/* Returns 0 and sets kind and token, VI_EAGAIN if more bytes are needed, or VI_EPROTO. */
int bulk_hello_read(const uint8_t *data, size_t len, enum bulk_hello *kind,
                    uint8_t token[BULK_TOKEN]);

struct bulk_server;
struct bulk;

/* Makes two connected sockets: one end for a stream, and one for whoever has or wants its bytes.
 * They hold as much as the system allows, which saves half of the time that a stream takes on a
 * busy host. Returns 0 or VI_EIO. */
int bulk_pair(int fd[2]);

/* Called once when a stream has ended, but never from inside a bulk_ function. The bulk is freed
 * afterwards. `err` is 0 if everything was transferred and both sides ended the stream, else a
 * vi_err. `bytes` counts plaintext. */
typedef void bulk_done(void *arg, int err, const char *why, uint64_t bytes);

/* Called when a peer has opened a stream with this purpose. Returns the socket to write it to,
 * which the bulk then owns, and sets `done` and its argument. Returns -1 to refuse. */
typedef int bulk_accept(void *arg, const struct vi_id *peer, const uint8_t *purpose, size_t len,
                        bulk_done **done, void **done_arg);

/* Starts to listen. `cfg` (the mesh's) and `rng` must stay valid. Returns NULL and sets `why` if
 * that fails. */
struct bulk_server *bulk_listen(uv_loop_t *loop, const char *listen, uint16_t port,
                                const struct mesh_config *cfg, struct vi_rng *rng,
                                bulk_accept *accept, void *arg, char *why, size_t cap);
void bulk_server_close(struct bulk_server *s);
/* Gives up all streams that come from this peer. */
void bulk_server_drop(struct bulk_server *s, const struct vi_id *peer);

/* Connects and sends everything that can be read from the socket `fd`. Takes ownership of `fd`.
 * `bandwidth` is in KiB/s; 0: no limit. `segment` is the most payload of a TCP segment on this
 * path, in both directions; 0: what the network interface allows. Returns NULL if there is no
 * memory; `fd` is closed then, too. */
struct bulk *bulk_send(uv_loop_t *loop, const struct mesh_config *cfg, struct vi_rng *rng,
                       const struct mesh_addr *to, unsigned segment, const uint8_t x[CERT_KEY],
                       const struct vi_id *peer, const void *purpose, size_t len, int fd,
                       uint64_t bandwidth, bulk_done *done, void *arg);
/* The same, but over a connection that the receiver makes to this server. It must say this
 * token. */
struct bulk *bulk_send_await(struct bulk_server *s, const uint8_t token[BULK_TOKEN],
                             const uint8_t x[CERT_KEY], const struct vi_id *peer,
                             const void *purpose, size_t len, int fd, uint64_t bandwidth,
                             bulk_done *done, void *arg);
/* The same through a relay, which joins this connection to another one with the same token. */
struct bulk *bulk_send_through(uv_loop_t *loop, const struct mesh_config *cfg, struct vi_rng *rng,
                               const struct mesh_addr *relay, unsigned segment,
                               const uint8_t token[BULK_TOKEN], const uint8_t x[CERT_KEY],
                               const struct vi_id *peer, const void *purpose, size_t len, int fd,
                               uint64_t bandwidth, bulk_done *done, void *arg);
/* Call this at once after bulk_send…(). The stream is packed if the receiver knows how. With
 * `broken` it also outlives its connection: that is called with done()'s argument twice a second,
 * until there is a new one or the stream has given up. */
void bulk_pack(struct bulk *b, const struct pack_options *o, void (*broken)(void *arg));
/* For the receiver, from within bulk_accept, once that has set done()'s argument. */
void bulk_server_unpack(struct bulk_server *s, const void *done_arg,
                        const struct unpack_options *o);

/* As those two, for a stream that may be silent for another time than BULK_SILENCE. TCP's keepalive
 * then notices a host that has vanished. */
void bulk_allow_silence(struct bulk *b, vi_time span);
void bulk_server_allow_silence(struct bulk_server *s, const void *done_arg, vi_time span);

/* A new connection for a broken stream is made like a stream of its own, with this purpose, and
 * then given to bulk_continues(). Its done() gets 0 when the old one has taken it
 * over. Cancel it at the latest in the old one's done(). */
#define BULK_RESUME_PURPOSE (8 + STREAM_TOKEN)
void bulk_resume_purpose(const struct bulk *old, uint8_t purpose[BULK_RESUME_PURPOSE]);
void bulk_continues(struct bulk *b, struct bulk *old);
/* Ends a broken stream with the cause of its break. */
void bulk_stays_broken(struct bulk *b);
/* Is this the purpose of a new connection for a stream that comes from this peer? */
bool bulk_server_resumes(const struct bulk_server *s, const struct vi_id *peer,
                         const uint8_t *purpose, size_t len);

/* Gives the stream up if it isn't open after this time. Without this call it is BULK_HANDSHAKE. */
void bulk_open_within(struct bulk *b, vi_time span);
/* Has the other side answered? Nothing is read from the descriptor before that. This may also be
 * called from within done(). */
bool bulk_opened(const struct bulk *b);
/* Connects for a stream that is to come: to its sender (BULK_REVERSE) or to a relay (BULK_JOIN).
 * What then arrives is handled like any incoming stream. A second call with the same token does
 * nothing. Returns 0 or VI_ENOMEM. */
int bulk_server_dial(struct bulk_server *s, const struct mesh_addr *to, unsigned segment,
                     enum bulk_hello kind, const uint8_t token[BULK_TOKEN]);
/* Acts as a relay: joins the two connections that will say this token. `bandwidth` is in KiB/s in
 * each direction; 0: no limit. Returns 0 (also if called again), VI_EFULL or VI_ENOMEM. */
int bulk_server_splice(struct bulk_server *s, const uint8_t token[BULK_TOKEN], uint64_t bandwidth);
/* Gives the stream up. Its done() is called later with VI_ECANCELED. */
void bulk_cancel(struct bulk *b);
uint64_t bulk_bytes(const struct bulk *b);
struct bulk_figures {
    uint64_t bytes;     /* taken from the descriptor */
    uint64_t delivered; /* of those: known to be at the other host */
    uint64_t sent;      /* what they have cost on the line */
    vi_time round_trip; /* of the empty line; 0: not known */
};
/* Of a stream that this host sends. This may also be called from within done(). */
void bulk_figures(const struct bulk *b, struct bulk_figures *f);
/* When they last grew; 0: never. */
vi_time bulk_carried_at(const struct bulk *b);
/* Changes the limit, in KiB/s; 0: no limit. */
void bulk_limit(struct bulk *b, uint64_t bandwidth);
/* Gives up an incoming stream. It is found by the argument that bulk_accept has set for its
 * done(). */
void bulk_server_cancel(struct bulk_server *s, const void *done_arg);
uint64_t bulk_server_bytes(const struct bulk_server *s, const void *done_arg);
vi_time bulk_server_carried_at(const struct bulk_server *s, const void *done_arg);

#endif
