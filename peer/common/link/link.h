/* The agent link: messages between two processes of one host over a SOCK_SEQPACKET socket pair.
 *
 * Each packet has one msgpack value of at most LINK_MESSAGE_MAX bytes, and at most one descriptor
 * (SCM_RIGHTS):
 *   request       [0, id, method, params]
 *   response      [1, id, error, result]   error: nil, or [code, text]
 *   notification  [2, method, params]
 *
 * No message is ever left out: each arrives in its order, or the link ends at both sides.
 *
 * The agent treats what it reads as an enemy's message, so the decoder is bounded and allocates
 * nothing. Everything runs on one libuv loop. */
#ifndef PEER_LINK_H
#define PEER_LINK_H

#include <uv.h>

#include "peer/base/codec.h"

#define LINK_MESSAGE_MAX 65536
#define LINK_METHOD_MAX  24  /* with its NUL */
#define LINK_TEXT_MAX    256 /* an error's text, with its NUL */
/* What may wait until the other side reads. Only a side that has stopped reading for good gets
 * there, because calls and lists are bounded. */
#define LINK_QUEUE_BYTES (64 << 20)
#define LINK_QUEUE_FDS   512

enum link_kind { LINK_REQUEST, LINK_RESPONSE, LINK_NOTIFICATION };

struct link_message {
    enum link_kind kind;
    uint32_t id;                  /* requests and responses */
    char method[LINK_METHOD_MAX]; /* requests and notifications */
    int err;                      /* responses: 0 or a vi_err */
    char text[LINK_TEXT_MAX];     /* responses: a sentence for people; "" if err is 0 */
    struct vi_reader body;        /* params or result: exactly one complete value */
};

/* Decodes one packet. m->body points into data. Returns 0 or VI_EPROTO. Pure. */
int link_decode(struct link_message *m, const void *data, size_t len);

/* These begin a message. The caller then writes exactly one value: the params or the result, or nil
 * if there is none. */
void link_write_request(struct vi_writer *w, uint32_t id, const char *method);
void link_write_response(struct vi_writer *w, uint32_t id, int err, const char *text);
void link_write_notification(struct vi_writer *w, const char *method);

struct link;

/* Called for each message. m is valid until the callback returns. *fd is the message's descriptor,
 * or -1. It is closed afterwards, unless the callee keeps it and sets *fd to -1. The callee may
 * call link_close(). */
typedef void link_on_message(void *arg, const struct link_message *m, int *fd);
/* Called once when the other side has gone or broken the protocol, or when a message could neither
 * be sent nor queued. It is never called from inside link_send() or after link_close(). The owner
 * must still call link_close(). */
typedef void link_on_lost(void *arg, const char *why);

/* Makes a connected pair of sockets, both close-on-exec. Returns 0 or VI_EIO. */
int link_pair(int fds[2]);

/* Opens the link over fd, which belongs to the link from now on, also after a failure. NULL: out of
 * memory, or a bad descriptor. */
struct link *link_open(uv_loop_t *loop, int fd, link_on_message *on_message, link_on_lost *on_lost,
                       void *arg);
/* Sends the message, or queues it if the other side doesn't read. fd is a descriptor to send with
 * it, or -1; it is duplicated and stays the caller's. VI_EINVAL: the message is too long. VI_EIO:
 * the link is lost, perhaps because of this message, and on_lost tells so. */
int link_send(struct link *l, const void *data, size_t len, int fd);
/* These write a message, and send it as link_send() does. Its value is `body` by the table c.
 * Without a table, body is a text, or NULL for nil. l may be NULL, which is VI_EIO. */
int link_notify(struct link *l, const char *method, const struct codec *c, const void *body,
                int fd);
int link_respond(struct link *l, uint32_t id, int err, const char *text, const struct codec *c,
                 const void *body, int fd);
/* From now on, nothing is read while own messages are queued. So the other side can't ask faster
 * than it reads the answers. Only one side may do this, or each could wait for the other. */
void link_push_back(struct link *l);
/* Nothing is read while the link is held, but the other side's end is noticed. */
void link_hold(struct link *l, bool is_held);
/* Closes the link's descriptor and frees l through the loop. No callback comes after this call. l
 * may be NULL. */
void link_close(struct link *l);

#endif
