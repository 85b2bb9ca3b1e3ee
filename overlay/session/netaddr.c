/* Converts addresses. See netaddr.h. */
#include "overlay/session/netaddr.h"
#include "overlay/session/token.h"

#include <netdb.h>
#include <netinet/in.h>
#include <stdio.h>
#include <string.h>

#include "peer/base/fail.h"

socklen_t netaddr_to_sockaddr(const struct mesh_addr *a, struct sockaddr_storage *to)
{
    memset(to, 0, sizeof *to);
    if (a->family == 6) {
        struct sockaddr_in6 *s = (struct sockaddr_in6 *)to;
        s->sin6_family = AF_INET6;
        s->sin6_port = htons(a->port);
        memcpy(&s->sin6_addr, a->ip, 16);
        return sizeof *s;
    }
    struct sockaddr_in *s = (struct sockaddr_in *)to;
    s->sin_family = AF_INET;
    s->sin_port = htons(a->port);
    memcpy(&s->sin_addr, a->ip, 4);
    return sizeof *s;
}

void netaddr_from_sockaddr(struct mesh_addr *a, const void *from)
{
    sa_family_t family = from ? ((const struct sockaddr *)from)->sa_family : AF_UNSPEC;

    memset(a, 0, sizeof *a);
    if (family == AF_INET) {
        const struct sockaddr_in *s = from;
        a->family = 4;
        a->port = ntohs(s->sin_port);
        memcpy(a->ip, &s->sin_addr, 4);
    } else if (family == AF_INET6) {
        const struct sockaddr_in6 *s = from;
        a->port = ntohs(s->sin6_port);
        if (IN6_IS_ADDR_V4MAPPED(&s->sin6_addr)) {
            a->family = 4;
            memcpy(a->ip, s->sin6_addr.s6_addr + 12, 4);
        } else {
            a->family = 6;
            memcpy(a->ip, &s->sin6_addr, 16);
        }
    }
}

bool netaddr_is_loopback(const struct mesh_addr *a)
{
    static const uint8_t one[16] = {[15] = 1};
    return a->family == 4 ? a->ip[0] == 127 : a->family == 6 && !memcmp(a->ip, one, sizeof one);
}

/* Takes the addresses that are of the loopback, or those that aren't. */
static unsigned take(struct mesh_addr *out, unsigned n, unsigned most, const struct addrinfo *found,
                     bool loopback)
{
    for (const struct addrinfo *i = found; i && n < most; i = i->ai_next) {
        unsigned k = 0;

        netaddr_from_sockaddr(&out[n], i->ai_addr);
        while (k < n && !mesh_addr_equal(&out[k], &out[n]))
            k++;
        n += out[n].family && k == n && netaddr_is_loopback(&out[n]) == loopback;
    }
    return n;
}

int netaddr_lookup(struct mesh_addr *out, unsigned most, const char *text, char *why, size_t cap)
{
    char host[SEED_ADDR_MAX + 1];
    const char *colon = strrchr(text, ':');
    struct addrinfo hints = {.ai_socktype = SOCK_DGRAM, .ai_flags = AI_ADDRCONFIG}, *found = NULL;
    unsigned n;
    int err;
    if (mesh_addr_parse(out, text) == 0)
        return 1;
    if (!colon || colon == text || (size_t)(colon - text) >= sizeof host)
        return vi_fail(VI_EINVAL, why, cap, "address `%s`: expected host:port", text);
    memcpy(host, text, (size_t)(colon - text));
    host[colon - text] = 0;
    err = getaddrinfo(host, colon + 1, &hints, &found);
    n = err ? 0 : take(out, take(out, 0, most, found, false), most, found, true);
    if (!n)
        snprintf(why, cap, "address `%s`: %s", text, gai_strerror(err ? err : EAI_NONAME));
    if (!err)
        freeaddrinfo(found);
    return n ? (int)n : VI_ENOTFOUND;
}

int netaddr_resolve(struct mesh_addr *a, const char *text, char *why, size_t cap)
{
    int n = netaddr_lookup(a, 1, text, why, cap);
    return n < 0 ? n : 0;
}
