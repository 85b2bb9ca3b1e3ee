/* Opens a bulk stream to a peer, also where a NAT or firewall is between them. Three ways are tried
 * one after another: this host connects to the peer; the peer connects to this host, after a
 * question over the mesh; both connect to a relay. Nothing is read from the sender's descriptor
 * before one of them works. */
#ifndef PEER_DAEMON_DIAL_H
#define PEER_DAEMON_DIAL_H

#include "overlay/overlay.h"

struct daemon;
struct dial;

/* Sends what fd gives to the peer, as bulk_send(). fd belongs to the dial from now on, in every
 * case. bandwidth is in KiB/s; 0: no limit. done is called exactly once, never before this function
 * returns, and the dial is gone then. Returns NULL, with a sentence in why, if the peer isn't known
 * or there is no memory. */
struct dial *net_dial(struct daemon *d, const struct vi_id *peer, const void *purpose, size_t len,
                      int fd, uint64_t bandwidth, bulk_done *done, void *arg, char *why,
                      size_t cap);
/* Call this at once after net_dial(). The stream is packed if the peer knows how. If it `resumes`,
 * a connection that breaks is made again, by the same way. */
void net_dial_pack(struct dial *l, const struct pack_options *o, bool resumes);
/* Call this at once, too: see bulk_allow_silence(). */
void net_dial_allow_silence(struct dial *l, vi_time span);
/* Ends the stream; done is called later, with VI_ECANCELED. */
void net_dial_cancel(struct dial *l);
/* Bytes taken from the descriptor so far. */
uint64_t net_dial_bytes(const struct dial *l);
void net_dial_figures(const struct dial *l, struct bulk_figures *f);
vi_time net_dial_carried_at(const struct dial *l);
/* Would a new stream take the network of `advertise`, which this one doesn't? */
bool net_dial_strays(const struct dial *l);
/* Changes the bandwidth of a running stream, in KiB/s. */
void net_dial_limit(struct dial *l, uint64_t bandwidth);
/* Answer other peers' questions CALL_CONNECT ("connect to me, or to that relay, for a stream of
 * mine") and CALL_SPLICE ("join the two connections that will show this token"). Each returns the
 * answer's length or a vi_err. */
int net_dial_connect(struct daemon *d, const struct vi_id *from, const uint8_t *body, size_t len);
int net_dial_splice(struct daemon *d, const struct vi_id *from, const uint8_t *body, size_t len);

#endif
