/* What the files of the bulk streams share. */
#ifndef OVERLAY_BULK_INTERNAL_H
#define OVERLAY_BULK_INTERNAL_H

#include <sys/queue.h>

#include "overlay/bulk/buffers.h"
#include "overlay/bulk/bulk.h"
#include "overlay/bulk/carrier.h"

#define HAND_BYTES 4096 /* read at once before a stream is open; most handshakes need one read */

struct bulk {
    LIST_ENTRY(bulk) link;
    struct bulk_server *server; /* NULL: we are the sender */
    struct bulk_server *awaits; /* sender: the server to which the receiver will connect */
    uv_tcp_t tcp;               /* until the stream is open */
    uv_timer_t timer;
    uv_connect_t connect;
    struct stream *stream;
    int fd;
    struct vi_id from; /* receiver: the peer that sends, once the stream is open */
    bool sending, open, writing, finished, connected;
    bool has_hello; /* the connection begins with a hello */
    bool peeking;   /* we don't know yet what this connection is for */
    uint8_t hello[BULK_HELLO], peek[BULK_HELLO];
    unsigned peeked;
    unsigned handles;
    int err;
    char why[128];
    vi_time began, open_within;
    bulk_done *done;
    void *arg;
    uint8_t in[HAND_BYTES];
    bool carried; /* the carrier has its thread */
    struct carrier carrier;
    struct buffers buffers;
    uv_poll_t over; /* the thread has ended, or its connection is broken */
    void (*broken)(void *arg);
    uint8_t token[STREAM_TOKEN]; /* of the stream's first connection */
    struct bulk *continues;      /* sender: this is only a new connection for that one */
};

LIST_HEAD(bulk_list, bulk);
LIST_HEAD(splice_list, splice);

struct bulk_server {
    uv_tcp_t tcp;
    uv_loop_t *loop;
    const struct mesh_config *cfg;
    struct vi_rng *rng;
    bulk_accept *accept;
    void *arg;
    struct bulk_list streams, awaiting;
    struct splice_list splices;
    unsigned n, n_splices; /* n: everything that needs the server to stay */
    bool closing;
};

/* bulk.c */
struct bulk *bulk_make(uv_loop_t *loop, const struct mesh_config *cfg, struct vi_rng *rng,
                       const uint8_t *x, const struct vi_id *peer, const void *purpose, size_t len);
struct bulk *bulk_make_sender(uv_loop_t *loop, const struct mesh_config *cfg, struct vi_rng *rng,
                              const uint8_t x[CERT_KEY], const struct vi_id *peer,
                              const void *purpose, size_t len, int fd, uint64_t bandwidth,
                              bulk_done *done, void *arg);
void bulk_connect(struct bulk *b, const struct mesh_addr *to, unsigned segment);
void bulk_connected(struct bulk *b);
/* The carrier has got a connection. */
void bulk_follow_rate(struct bulk *b);
/* A duplicate of the connection's descriptor, or -1 if there are no more descriptors. */
int bulk_copy_socket(const struct bulk *b);
/* Gives the stream up, or ends it after a failure. When this returns, nothing is sent or written
 * any more. */
void bulk_finish(struct bulk *b, int err, const char *why);

/* resume.c */
/* The connection is open. If it is a new one for an older stream, it ends here: returns true. */
bool bulk_resumed(struct bulk *b, const struct stream_event *ev);

/* server.c */
void bulk_server_left(struct bulk_server *s); /* one of server.n has ended */
/* An incoming connection has its first n bytes in b->in. Returns true if they begin a stream. */
bool bulk_server_peek(struct bulk *b, size_t n);
void bulk_hello_write(uint8_t out[BULK_HELLO], enum bulk_hello kind,
                      const uint8_t token[BULK_TOKEN]);

/* splice.c */
/* Takes a connection with this token, and ownership of `fd`. `rest` was read from it already.
 * Returns 0 or VI_ENOTFOUND. */
int splice_join(struct bulk_server *s, const uint8_t token[BULK_TOKEN], int fd, const uint8_t *rest,
                size_t len);
void splice_close_all(struct bulk_server *s);

#endif
