/* The UDP sockets of the program's one port. The kernel distributes datagrams among them
 * (SO_REUSEPORT with a classic BPF program that reads the unencrypted header).
 *
 * One socket gets control datagrams. Another one gets the first messages of handshakes, and answers
 * them, so that a flood of them only fills its own buffer. That buffer is small, because what waits
 * there long is of no use. The others get data packets by the sender's queue. So each thread of the
 * data path has a descriptor of its own, and gets all packets of a queue.
 *
 * But a network card's driver may join datagrams of one host (GRO) before the program runs, which
 * then sees only the first one's header. So each reader looks at each datagram, and hands on what
 * isn't for it. And whether datagrams are joined depends on a socket that the kernel chooses by a
 * hash, so all of them have UDP_GRO. */
#ifndef OVERLAY_UDP_H
#define OVERLAY_UDP_H

#include "overlay/session/mesh.h"

#define UDP_DATA_MAX 16

struct udp_sockets {
    int control, first;
    int data[UDP_DATA_MAX];
    unsigned n; /* number of data sockets; packets of queue q come to data[(q - 1) % n] */
};

/* Binds the sockets, with n (1 … UDP_DATA_MAX) for data, all non-blocking. Control and first
 * messages pass data in the host's own queues (SO_PRIORITY). `listen` is "0.0.0.0", "::" (which
 * includes IPv4) or one address. Returns 0, or VI_EIO with a sentence in `why` that says what to do
 * (port in use, address not on this host). */
int udp_open(struct udp_sockets *s, const char *listen, uint16_t port, unsigned n, char *why,
             size_t cap);
void udp_close(struct udp_sockets *s);

/* Opens a non-blocking socket that only sends, at the address of the socket `like`. It takes *port,
 * or any free one if that is 0 or in use, and sets *port. Its datagrams have a queue of their own
 * in fq_codel. Returns -1 if it can't. */
int udp_open_sender(int like, uint16_t *port);
/* Opens a further one at the address and port of such a socket, or returns -1. */
int udp_open_twin(int sender);
/* The network must never fragment this socket's datagrams. Probes find out what a path carries. */
void udp_never_fragment(int fd);
/* Bytes of this socket that the kernel hasn't put on the link yet, with the kernel's overhead. */
size_t udp_unsent(int fd);

#endif
