/* Who may read the page: by the name that the browser asked for, the sender's address and
 * account, and the access token. Pure. */
#ifndef PEER_WEB_ACCESS_H
#define PEER_WEB_ACCESS_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/socket.h>

#define ACCESS_NAMES       33 /* CONFIG_LIST and this host's own */
#define ACCESS_TOKEN_LEAST 16 /* characters */
#define ACCESS_TOKEN_MOST  256

struct access {
    const char *name[ACCESS_NAMES]; /* host names under which the page may be asked for */
    unsigned n_names;
    const char *token; /* NULL: there is none */
    /* Addresses of proxies that have authenticated their users, as IPv6 addresses. */
    uint8_t proxy[ACCESS_NAMES][16];
    unsigned n_proxies;
};

enum access_sender {
    SENDER_AWAY,     /* it is on another machine */
    SENDER_STRANGER, /* an account of this host that the control socket refuses */
    SENDER_READER    /* one that may read there */
};

/* An IPv4 or IPv6 address as an IPv6 address (::ffff:a.b.c.d for IPv4). False: it is none. */
bool access_address(const char *text, uint8_t out[16]);

/* Is the header `Host` of this server? A page of another site can have its own name resolved to
 * this host's address ("DNS rebinding"), and would then read what the browser's user may read. Its
 * requests have that name, and never an address. host may be NULL. */
bool access_host(const struct access *a, const char *host);
/* May a request from this address with this header `Authorization` (or NULL) be answered? */
bool access_allowed(const struct access *a, const struct sockaddr *from, enum access_sender who,
                    const char *authorization);

#endif
