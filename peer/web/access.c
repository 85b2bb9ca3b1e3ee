/* Decides which requests are answered. See access.h. */
#include "peer/web/access.h"

#include <arpa/inet.h>
#include <netinet/in.h>
#include <sodium.h>
#include <string.h>
#include <strings.h>

#define NAME_MAX_BYTES 256

bool access_address(const char *text, uint8_t out[16])
{
    struct in_addr v4;
    memset(out, 0, 10);
    memset(out + 10, 0xff, 2);
    if (inet_pton(AF_INET, text, &v4) == 1) {
        memcpy(out + 12, &v4, 4);
        return true;
    }
    return inet_pton(AF_INET6, text, out) == 1;
}

static bool address_of(const struct sockaddr *a, uint8_t out[16])
{
    if (a && a->sa_family == AF_INET6)
        memcpy(out, &((const struct sockaddr_in6 *)a)->sin6_addr, 16);
    else if (a && a->sa_family == AF_INET) {
        memset(out, 0, 10);
        memset(out + 10, 0xff, 2);
        memcpy(out + 12, &((const struct sockaddr_in *)a)->sin_addr, 4);
    } else
        return false;
    return true;
}

/* Copies the host of "host:port" or "[address]:port". False: it is neither. */
static bool without_port(const char *host, char out[NAME_MAX_BYTES])
{
    const char *begin = host[0] == '[' ? host + 1 : host;
    size_t n = strcspn(begin, host[0] == '[' ? "]" : ":");
    const char *port = begin + n;
    if (host[0] == '[' && *port++ != ']')
        return false;
    if (*port && (*port != ':' || port[1 + strspn(port + 1, "0123456789")]))
        return false;
    if (n && host[0] != '[' && begin[n - 1] == '.')
        n--; /* the name with the root's dot is the same */
    if (n == 0 || n >= NAME_MAX_BYTES)
        return false;
    memcpy(out, begin, n);
    out[n] = 0;
    return true;
}

bool access_host(const struct access *a, const char *host)
{
    char name[NAME_MAX_BYTES];
    uint8_t address[16];
    if (!host || !without_port(host, name))
        return false;
    if (access_address(name, address) || !strcasecmp(name, "localhost"))
        return true;
    for (unsigned i = 0; i < a->n_names; i++)
        if (!strcasecmp(name, a->name[i]))
            return true;
    return false;
}

/* Compares in a time that doesn't depend on where they differ. */
static bool same(const char *a, size_t len, const char *token)
{
    uint8_t x[32], y[32];
    crypto_generichash(x, sizeof x, (const uint8_t *)a, len, NULL, 0);
    crypto_generichash(y, sizeof y, (const uint8_t *)token, strlen(token), NULL, 0);
    return sodium_memcmp(x, y, sizeof x) == 0;
}

/* `Bearer TOKEN` (RFC 6750), or `Basic` (RFC 7617) with the token as the password of any user. */
static bool has_token(const char *authorization, const char *token)
{
    char plain[ACCESS_TOKEN_MOST + 128];
    const char *password;
    size_t len;
    if (!authorization)
        return false;
    if (!strncasecmp(authorization, "Bearer ", 7)) {
        authorization += 7 + strspn(authorization + 7, " ");
        return same(authorization, strlen(authorization), token);
    }
    if (strncasecmp(authorization, "Basic ", 6) != 0)
        return false;
    authorization += 6 + strspn(authorization + 6, " ");
    if (sodium_base642bin((uint8_t *)plain, sizeof plain, authorization, strlen(authorization), " ",
                          &len, NULL, sodium_base64_VARIANT_ORIGINAL))
        return false;
    password = memchr(plain, ':', len);
    return password && same(password + 1, len - (size_t)(password + 1 - plain), token);
}

static bool is_proxy(const struct access *a, const struct sockaddr *from)
{
    uint8_t address[16];

    for (unsigned i = 0; i < a->n_proxies && address_of(from, address); i++)
        if (!memcmp(address, a->proxy[i], 16))
            return true;
    return false;
}

bool access_allowed(const struct access *a, const struct sockaddr *from, enum access_sender who,
                    const char *authorization)
{
    /* A proxy on this host shares its address with every account here. */
    if (is_proxy(a, from) && who != SENDER_STRANGER)
        return true;
    return a->token ? has_token(authorization, a->token) : who == SENDER_READER;
}
